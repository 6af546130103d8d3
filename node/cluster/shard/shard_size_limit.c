/*
 * Enforces the size limits of databases on a shard's leader.
 *
 * Segments keep replaced and deleted rows until a compaction removes them. Eviction is final, so
 * bytes that may be dead do not count against a limit. They are compacted early instead, and those
 * that turn out to be live count afterwards.
 */
#include "node/cluster/shard/shard_internal.h"
#include "node/worker/report_table.h"
#include "storage/base/integers.h"
#include "storage/compaction/reclaim.h"
#include "storage/store_proof.h"

enum {
    /* Constant deletes or a failing compaction could suspend a limit forever. After this time, the
     * bytes that do not count are at most as many as the limit. */
    RECLAIM_TIMEOUT_MS = 60 * 60 * 1000,
    FUTURE_PART = 2,        /* Future rows are reported once they take this fraction of a limit. */
    FUTURE_SHOWN_MS = 3500, /* They are reported every second. */
};

uint64_t shard_size_limit(const struct worker *worker, const struct schema_database *database)
{
    if (database == NULL || database->dropped || database->retention_bytes == 0)
        return UINT64_MAX;
    return database->retention_bytes / worker->node->shards;
}

static bool is_disk_short(const struct shard *shard)
{
    const struct disk_state *state = &shard->worker->node->disk_state;

    return shard->compact_err == ERR_DISK_FULL || atomic_load(&state->full) ||
           atomic_load(&state->group_full[group_of_shard(shard->id)]);
}

static enum err estimate_dead(const struct shard *shard, uint32_t number, uint64_t limit,
                              uint64_t *ret_bytes)
{
    uint64_t bytes_max = shard->worker->node->options.storage.segment_bytes_max;
    uint64_t replaced = 0, deleted = 0;
    enum err err = store_replaced_bytes(shard->store, number, limit, bytes_max, &replaced);

    if (err == ERR_OK)
        err = store_deleted_bytes(shard->store, number, &deleted);
    if (err == ERR_OK)
        *ret_bytes = replaced + deleted;
    return err;
}

/* The cutoff for a database that exceeds its limit, and has `dead` bytes that may not count. */
static enum err find_cutoff(const struct shard *shard, uint32_t number, uint64_t limit,
                            uint64_t dead, int64_t *ret_cutoff_ns)
{
    int64_t now_ns = site_time_now(&shard->worker->node->time);

    if (is_disk_short(shard))
        dead = 0;
    if (shard->reclaim_overdue)
        dead = min_u64(dead, limit);
    return store_cutoff_for(shard->store, number, limit + dead, now_ns + SITE_CLOCK_NEAR_NS,
                            ret_cutoff_ns);
}

static uint64_t digest_of(const struct shard *shard)
{
    return shard_idle_digest(shard) + is_disk_short(shard);
}

int64_t shard_size_limit_cutoff(const struct shard *shard, const struct schema_database *database,
                                uint32_t number, uint64_t stored_bytes)
{
    uint64_t limit = shard_size_limit(shard->worker, database), dead = 0;
    int64_t cutoff_ns = INT64_MIN;
    enum err err = ERR_OK;

    if (stored_bytes <= limit ||
        (!shard->idle.evicts && shard->idle.limits_digest == digest_of(shard)))
        return INT64_MIN;
    if (!is_disk_short(shard))
        err = estimate_dead(shard, number, limit, &dead);
    if (err == ERR_OK)
        err = find_cutoff(shard, number, limit, dead, &cutoff_ns);
    return err == ERR_OK ? cutoff_ns : INT64_MIN; /* Without memory, the next check retries. */
}

/* A database can stay above its limit for good, so the outcome is saved in `shard->idle`. */
static void check_excess(struct shard *shard, uint32_t number, uint64_t limit)
{
    struct store_database stored;
    int64_t cutoff_ns = INT64_MIN;
    uint64_t dead = 0;

    store_database(shard->store, number, &stored);
    if (stored.bytes <= limit)
        return;
    if (estimate_dead(shard, number, limit, &dead) != ERR_OK ||
        find_cutoff(shard, number, limit, dead, &cutoff_ns) != ERR_OK)
        shard->idle.limits_digest = 0; /* Without memory, the next check retries. */
    shard->idle.evicts |= cutoff_ns != INT64_MIN;
    shard->idle.reclaims |= dead > limit / RECLAIM_SLACK_PART;
}

bool shard_size_limit_tick(struct shard *shard, uint64_t now_ms)
{
    const struct schema_map *schema = &shard->worker->schema;
    int64_t now_ns = site_time_now(&shard->worker->node->time);
    uint64_t digest = digest_of(shard);
    bool changed = digest != shard->idle.limits_digest, reclaims;

    shard->idle.limits_digest = digest;
    if (changed)
        shard->idle.evicts = shard->idle.reclaims = false;
    for (uint32_t i = 0; i < schema_map_live_count(schema); i++) {
        const struct schema_database *database = schema_map_live(schema, i);
        uint64_t limit = shard_size_limit(shard->worker, database);
        uint32_t number;

        if (limit == UINT64_MAX)
            continue;
        number = store_database_find(shard->store, slice_from_text(database->name));
        if (number == UINT32_MAX)
            continue;
        if (changed)
            check_excess(shard, number, limit);
        if (now_ns > SITE_TIME_UNKNOWN &&
            store_bytes_after(shard->store, number, now_ns + SITE_CLOCK_NEAR_NS) >
                limit / FUTURE_PART)
            report_table_put(
                report_table_name(REPORT_FUTURE_ROWS, database->name, now_ms, FUTURE_SHOWN_MS),
                database->name, strlen(database->name) + 1);
    }
    reclaims = shard->idle.reclaims;
    if (!reclaims)
        shard->reclaim_ms = 0;
    else if (shard->reclaim_ms == 0)
        shard->reclaim_ms = now_ms;
    shard->reclaim_overdue = reclaims && now_ms - shard->reclaim_ms >= RECLAIM_TIMEOUT_MS;
    return reclaims;
}
