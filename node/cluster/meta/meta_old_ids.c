#include "node/cluster/meta/meta_old_ids.h"

#include "client/common/protocol/level.h"
#include "node/cluster/meta/meta_internal.h"
#include "node/cluster/meta/meta_service.h"
#include "node/worker/old_ids.h"
#include "storage/base/fault.h"
#include "storage/base/log_line.h"

#define NAME   DOCUMENT_SITE "old-ids"
#define DAY_NS (INT64_C(86400) * 1000000000)

/* A use may be up to a day later than the time in the document. */
enum { KEEP_DAYS = 7 + 1, LOG_MS = 600 * 1000 };

static const struct document *find(const struct meta *meta)
{
    return documents_find(&meta->state.documents, slice_from_text(NAME));
}

enum err meta_old_ids_begin(struct meta *meta)
{
    struct document_edit edit = {.name = slice_from_text(NAME), .body = {"", 0}};
    struct documents_change change = {
        .base = meta->state.documents.version, .client = {"", 0}, .edits = &edit, .count = 1};
    enum err err;

    if (meta->state.map.database_count == 0)
        return ERR_OK;
    err = documents_apply(&meta->state.documents, &change);
    if (err == ERR_OK)
        meta_service_notify(meta);
    return err;
}

void meta_old_ids_publish(const struct meta *meta)
{
    old_ids_publish(meta->state.level >= LEVEL_FORGETTING && find(meta) == NULL);
}

/* `used_ns` 0 drops the document. */
static void store(struct meta *meta, int64_t used_ns)
{
    struct document_edit edit = {.name = slice_from_text(NAME), .body = {"", 0}, .drop = true};
    enum err err;

    if (used_ns != 0)
        edit = (struct document_edit){edit.name, {(const char *)&used_ns, sizeof used_ns}, false};
    err = meta_service_commit(meta, &(struct meta_change){.edits = &edit, .edit_count = 1}, NULL);
    if (err == ERR_OK && edit.drop)
        log_info("series from before the upgrade can now be forgotten once they have no rows");
    else if (err != ERR_OK && err != ERR_BUSY && err != ERR_NOT_LEADER)
        log_every(LOG_MS, LOG_WARN, "failed to record the use of old series IDs: %s", err_detail());
}

/* The time is that of retention, which a clock that jumps ahead does not advance. */
void meta_old_ids_tick(struct meta *meta, bool are_used)
{
    const struct node *node = meta->replica->worker->node;
    const struct document *document = find(meta);
    int64_t now_ns = site_time_before(&node->time, 0), used_ns;
    struct answer refusal;
    struct reader reader;

    if (document == NULL || !replica_can_propose(meta->replica, &refusal))
        return;
    /* A site that no other release has run on has never given IDs to an older library. */
    if (atomic_load(&node->founding.active) || (!are_used && FAULT("old_ids.expire"))) {
        store(meta, 0);
        return;
    }
    if (now_ns <= 0)
        return;
    reader = reader_on(document->body->bytes, document->body->size);
    used_ns = (int64_t)reader_u64(&reader);
    if (used_ns <= 0 || used_ns - now_ns > DAY_NS || (are_used && now_ns - used_ns > DAY_NS))
        store(meta, now_ns);
    else if (now_ns - used_ns > KEEP_DAYS * DAY_NS)
        store(meta, 0);
}
