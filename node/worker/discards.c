#include "node/worker/discards.h"

#include <stdatomic.h>
#include <stdio.h>

#include "node/worker/report_table.h"
#include "storage/base/check.h"

static _Atomic uint64_t total;

struct addition {
    const struct mark_key *key;
    uint32_t shard;
    const struct mark_backlog *backlog;
    bool is_new;
};

static void add(void *ctx, void *record)
{
    struct addition *addition = ctx;
    const struct mark_key *key = addition->key;
    uint8_t bit = (uint8_t)(1U << (addition->shard % 8));
    struct discard *discard = record;

    addition->is_new = (discard->shards[addition->shard / 8] & bit) == 0;
    if (!addition->is_new)
        return;
    if (discard->rows == 0 || addition->backlog->oldest_ns < discard->oldest_ns)
        discard->oldest_ns = addition->backlog->oldest_ns;
    discard->shards[addition->shard / 8] |= bit;
    discard->rows += addition->backlog->rows;
    discard->kind = key->kind;
    (void)snprintf(discard->database, sizeof discard->database, "%.*s", (int)key->database.size,
                   key->database.data);
    (void)snprintf(discard->name, sizeof discard->name, "%.*s", (int)key->name.size,
                   key->name.data);
}

bool discards_add(const struct mark_key *key, uint64_t drop, uint32_t shard,
                  const struct mark_backlog *backlog)
{
    const uint64_t words[] = {drop, key->kind, key_hash(key->name.data, key->name.size)};
    struct addition addition = {key, shard, backlog, true};

    CHECK(shard < DISCARDS_SHARDS_MAX);
    report_table_update(
        (struct report_slot){.kind = REPORT_DISCARD, .key = key_hash(words, sizeof words)},
        sizeof(struct discard), add, &addition);
    total += addition.is_new ? backlog->rows : 0;
    return addition.is_new;
}

uint64_t discards_total(void)
{
    return total;
}
