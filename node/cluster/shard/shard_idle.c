/*
 * Keeps a leader from repeating a search through all segments that has found nothing.
 *
 * The leader checks every second whether to compact or evict, and a shard can have a million
 * segments. Such a check saves a digest of its inputs when it finds no work, and is skipped for as
 * long as the digest stays the same. A rule that gains an input must add it here.
 */
#include "node/cluster/shard/shard_internal.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/rand.h"
#include "storage/store_marks.h"

static uint64_t mix(uint64_t digest, uint64_t value)
{
    return rand_mix(digest + value + 1);
}

/* The passing of time matters only where a window ends. Compactions use the node's clock, and size
 * limits use that of the site. */
static uint64_t mix_window(uint64_t digest, const int64_t clocks_ns[2], int64_t window_ns)
{
    digest = mix(digest, (uint64_t)floor_divide(clocks_ns[0], window_ns));
    return mix(digest, (uint64_t)floor_divide(clocks_ns[1], window_ns));
}

static uint64_t mix_databases(uint64_t digest, const struct worker *worker)
{
    const int64_t clocks_ns[2] = {clk_wall_ns(), site_time_now(&worker->node->time)};

    digest = mix_window(digest, clocks_ns, SEAL_WINDOW_DEFAULT_NS);
    for (uint32_t i = 0; i < schema_map_live_count(&worker->schema); i++) {
        const struct schema_database *database = schema_map_live(&worker->schema, i);

        digest = mix(mix(digest, database->retention_ns), database->retention_bytes);
        digest = mix_window(digest, clocks_ns, schema_map_window_ns(database->retention_ns));
    }
    return mix(digest, worker->schema.drop_max);
}

uint64_t shard_idle_digest(const struct shard *shard)
{
    const struct worker *worker = shard->worker;
    const uint64_t inputs[] = {
        store_changes(shard->store),
        store_marks_cuts_digest(shard->store),
        min_u64(shard->quiet.index, store_sealed_index(shard->store)),
        shard->reclaim_ms != 0,
        shard->reclaim_overdue,
        worker->access_current,
        worker->node->options.storage.segment_bytes_max,
        worker->node->options.log.writes_per_day,
    };

    return mix_databases(key_hash(inputs, sizeof inputs), worker);
}
