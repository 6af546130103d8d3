#include "node/worker/report_table.h"

#include <pthread.h>
#include <stdalign.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "client/common/protocol/site_map.h"
#include "node/worker/node.h"
#include "storage/base/check.h"
#include "storage/base/list.h"
#include "storage/base/log_line.h"

enum { BUCKETS_MIN = 8 };

struct entry {
    struct list age;
    struct entry *next; /* In its bucket. */
    uint64_t key, until_ms;
    size_t size;
    alignas(max_align_t) uint8_t record[];
};

#define KIND(...)                              \
    {                                          \
        PTHREAD_MUTEX_INITIALIZER, __VA_ARGS__ \
    }

static struct kind {
    pthread_mutex_t lock;
    const char *what;
    uint32_t count_max;
    bool is_sample; /* It has the latest ones, and no problem is missed without the others. */

    _Atomic uint32_t count; /* It is also read without the lock, and publishes nothing. */
    uint32_t bucket_count;  /* A power of two; 0 before the first report. */
    struct entry **buckets; /* Owned, like the entries. */
    struct list by_age;     /* The last written one is last. */
    uint64_t lost_until_ms; /* Until then, the last loss of a report is shown. */
} kinds[REPORT_KINDS] = {
    [REPORT_FUTURE_ROWS] = KIND(.what = "databases with future rows", .count_max = 64),
    [REPORT_DISCARD] =
        KIND(.what = "readers of dropped databases", .count_max = 32, .is_sample = true),
    [REPORT_QUOTA] = KIND(.what = "quotas", .count_max = NODE_GROUPS_MAX),
    [REPORT_OPEN_WRITER] =
        KIND(.what = "writers without a login or TLS", .count_max = 32, .is_sample = true),
    [REPORT_PORT_WARNING] = KIND(.what = "warnings of ports", .count_max = 64),
    [REPORT_PORT_LOSS] = KIND(.what = "losses of ports", .count_max = 256),
    [REPORT_PORT_FAULT] = KIND(.what = "faults of ports", .count_max = 8),
    [REPORT_SENDER] =
        KIND(.what = "senders", .count_max = REPORT_TABLE_SENDERS_MAX, .is_sample = true),
    [REPORT_SENDER_ALIAS] =
        KIND(.what = "tokens and addresses", .count_max = 65536, .is_sample = true),
    [REPORT_SENDER_REFUSED] = KIND(.what = "refused senders", .count_max = 1024),
    [REPORT_SENDER_DEFERRED] =
        KIND(.what = "deferred senders", .count_max = 256, .is_sample = true),
    [REPORT_SENDER_BATCH] = KIND(.what = "rejected batches", .count_max = 1024, .is_sample = true),
    [REPORT_SENDER_WANTED] =
        KIND(.what = "senders to look up", .count_max = 256, .is_sample = true),
    [REPORT_SENDER_REQUESTED] =
        KIND(.what = "senders to share", .count_max = 256, .is_sample = true),
    [REPORT_UNKNOWN] = KIND(.what = "addresses of unknown senders", .count_max = 32),
    [REPORT_UNKNOWN_ATTEMPT] = KIND(.what = "refused logins", .count_max = 256, .is_sample = true),
    [REPORT_CLONE] = KIND(.what = "replaced MQTT sessions", .count_max = 256, .is_sample = true),
    [REPORT_MQTT_BLOCKED] = KIND(.what = "blocked MQTT clients", .count_max = 8, .is_sample = true),
    [REPORT_MQTT_DISCARD] = KIND(.what = "discarded MQTT messages", .count_max = 1),
    [REPORT_MQTT_STALL] = KIND(.what = "stalled Sparkplug connections", .count_max = 1024),
    [REPORT_BROKER] = KIND(.what = "MQTT brokers", .count_max = OPTIONS_BROKERS_MAX),
    [REPORT_FOLLOWER] = KIND(.what = "late scans", .count_max = SITE_NODES_MAX, .is_sample = true),
    [REPORT_RULER] = KIND(.what = "rules", .count_max = 2),
    [REPORT_RULE_FLOWS] = KIND(.what = "rule groups", .count_max = 1),
    [REPORT_ROLLUPS] = KIND(.what = "continuous queries", .count_max = 1),
    [REPORT_UPLINKS] = KIND(.what = "uplinks", .count_max = NODE_GROUPS_MAX),
    [REPORT_RATES] = KIND(.what = "rates", .count_max = 1),
    [REPORT_FINDINGS] = KIND(.what = "flows", .count_max = 3),
    [REPORT_NODE] = KIND(.what = "other nodes", .count_max = SITE_NODES_MAX + 1),
    [REPORT_HEALTH] = KIND(.what = "links of other nodes", .count_max = SITE_NODES_MAX + 1),
    [REPORT_LEDGER] = KIND(.what = "earlier losses", .count_max = 1),
    [REPORT_BACKUPS] = KIND(.what = "scheduled backups", .count_max = 1),
};

static struct kind *lock_kind(enum report_kind number)
{
    struct kind *kind;

    CHECK(number < REPORT_KINDS);
    kind = &kinds[number];
    CHECK(kind->count_max > 0);
    (void)pthread_mutex_lock(&kind->lock);
    if (kind->bucket_count == 0)
        list_init(&kind->by_age);
    return kind;
}

/* ---- Entries ------------------------------------------------------------------------------- */

/* The link that points to a key's entry, or else the end of its bucket. */
static struct entry **link_of(const struct kind *kind, uint64_t key)
{
    struct entry **link = &kind->buckets[key & (kind->bucket_count - 1)];

    while (*link != NULL && (*link)->key != key)
        link = &(*link)->next;
    return link;
}

static struct entry *find(const struct kind *kind, uint64_t key)
{
    return kind->bucket_count > 0 ? *link_of(kind, key) : NULL;
}

static void drop(struct kind *kind, struct entry *entry)
{
    *link_of(kind, entry->key) = entry->next;
    list_remove(&entry->age);
    kind->count--;
    free(entry);
}

static void insert(struct kind *kind, struct entry *entry)
{
    entry->next = NULL;
    *link_of(kind, entry->key) = entry;
}

/* Without memory, the buckets only get longer. */
static void grow(struct kind *kind)
{
    uint32_t count = kind->bucket_count > 0 ? 2 * kind->bucket_count : BUCKETS_MIN;
    struct entry **buckets = calloc(count, sizeof(struct entry *));

    if (buckets == NULL)
        return;
    free(kind->buckets);
    kind->buckets = buckets;
    kind->bucket_count = count;
    for (struct list *at = kind->by_age.next; at != &kind->by_age; at = at->next)
        insert(kind, CONTAINER_OF(at, struct entry, age));
}

static void note_loss(struct kind *kind, uint64_t now_ms)
{
    if (now_ms >= kind->lost_until_ms && kind->is_sample)
        log_info("the status keeps only the latest reports on %s", kind->what);
    else if (now_ms >= kind->lost_until_ms)
        log_warn("the status had no space for a report on %s", kind->what);
    kind->lost_until_ms = now_ms + REPORT_TABLE_LOSS_SHOWN_MS;
}

/* A zeroed entry, which takes the place of `old` unless that is NULL. NULL: no memory. */
static struct entry *add(struct kind *kind, struct report_slot slot, size_t size, struct entry *old)
{
    struct entry *entry;

    if (kind->count >= kind->bucket_count)
        grow(kind);
    entry = kind->bucket_count > 0 ? calloc(1, sizeof *entry + size) : NULL;
    if (entry == NULL) {
        note_loss(kind, slot.now_ms);
        return NULL;
    }
    if (old == NULL && kind->count == kind->count_max) {
        CHECK(!list_is_empty(&kind->by_age));
        old = CONTAINER_OF(kind->by_age.next, struct entry, age);
        if (slot.now_ms < old->until_ms)
            note_loss(kind, slot.now_ms);
    }
    if (old != NULL)
        drop(kind, old);
    entry->key = slot.key;
    entry->size = size;
    insert(kind, entry);
    list_append(&kind->by_age, &entry->age);
    kind->count++;
    CHECK(kind->count <= kind->count_max);
    return entry;
}

/* ---- Writing ------------------------------------------------------------------------------- */

void report_table_update(struct report_slot slot, size_t size,
                         void (*change)(void *ctx, void *record), void *ctx)
{
    struct kind *kind = lock_kind(slot.kind);
    struct entry *entry = find(kind, slot.key);

    if (entry == NULL || entry->size != size || slot.now_ms >= entry->until_ms)
        entry = add(kind, slot, size, entry);
    if (entry != NULL) {
        entry->until_ms = slot.valid_ms > 0 ? slot.now_ms + slot.valid_ms : UINT64_MAX;
        list_remove(&entry->age);
        list_append(&kind->by_age, &entry->age);
        change(ctx, entry->record);
    }
    (void)pthread_mutex_unlock(&kind->lock);
}

static void overwrite(void *ctx, void *record)
{
    const struct slice *bytes = ctx;

    if (bytes->size > 0)
        memcpy(record, bytes->data, bytes->size);
}

void report_table_put(struct report_slot slot, const void *record, size_t size)
{
    report_table_update(slot, size, overwrite, &(struct slice){record, size});
}

void report_table_remove(enum report_kind number, uint64_t key)
{
    struct kind *kind = lock_kind(number);
    struct entry *entry = find(kind, key);

    if (entry != NULL)
        drop(kind, entry);
    (void)pthread_mutex_unlock(&kind->lock);
}

/* ---- Reading ------------------------------------------------------------------------------- */

bool report_table_get(enum report_kind number, uint64_t key, uint64_t now_ms, size_t capacity,
                      void *ret_record)
{
    struct kind *kind = lock_kind(number);
    const struct entry *entry = find(kind, key);
    bool is_valid = entry != NULL && now_ms < entry->until_ms;

    if (is_valid) {
        CHECK(entry->size <= capacity);
        memcpy(ret_record, entry->record, entry->size);
    }
    (void)pthread_mutex_unlock(&kind->lock);
    return is_valid;
}

uint32_t report_table_each(enum report_kind number, uint64_t now_ms, report_table_fn visit,
                           void *ctx)
{
    struct kind *kind = lock_kind(number);
    uint32_t count;

    for (struct list *at = kind->by_age.next; at != &kind->by_age;) {
        struct entry *entry = CONTAINER_OF(at, struct entry, age);

        at = at->next;
        if (now_ms >= entry->until_ms)
            drop(kind, entry);
        else if (visit != NULL)
            visit(ctx, entry->key, entry->record, entry->size);
    }
    count = kind->count;
    (void)pthread_mutex_unlock(&kind->lock);
    return count;
}

bool report_table_is_empty(enum report_kind number)
{
    return atomic_load_explicit(&kinds[number].count, memory_order_relaxed) == 0;
}

const char *report_table_lost(enum report_kind number, uint64_t now_ms)
{
    struct kind *kind = lock_kind(number);
    bool is_shown = now_ms < kind->lost_until_ms && !kind->is_sample;

    (void)pthread_mutex_unlock(&kind->lock);
    return is_shown ? kind->what : NULL;
}
