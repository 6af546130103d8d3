#include "node/settings/budget.h"

#include "client/common/net/admission.h"
#include "node/settings/options.h"
#include "storage/base/integers.h"

#define KIB UINT64_C(1024)
#define MIB (KIB * 1024)

enum {
    PROGRAM_MIB = 12,  /* Code, stacks, and the buffers of log, links and scrub. */
    KERNEL_PARTS = 16, /* A control group counts sockets, page tables and unwritten pages too. */
    CONNECTION_BYTES = 8 * 1024,
    TLS_CONNECTION_BYTES = ADMISSION_TLS_BYTES,
    /* Budgets with 28% of the limit keep their sizes, so the others have to shrink by more. */
    SHRINK_PERCENT = 140,
    SERIES_BYTES = 8,    /* The memory that a catalog merge needs for each series. */
    SEAL_SMALL_MIB = 16, /* A smaller seal costs noticeably more for each row. */
};

static const struct {
    const char *name;
    uint32_t percent;
    const char *what;
} budgets[BUDGETS] = {
    [BUDGET_CONNECTIONS] = {"connections", 4, "open connections"},
    [BUDGET_FRAMES] = {"frames", 3, "partially received native requests"},
    [BUDGET_INGEST] = {"ingest", 10, "text and rows of HTTP requests"},
    [BUDGET_INFLIGHT] = {"inflight", 5, "writes in flight"},
    [BUDGET_UNAPPLIED] = {"unapplied", 4, "entries that a follower has not yet applied"},
    [BUDGET_HEADS] = {"heads", 22, "unsealed rows and new series"},
    [BUDGET_CATALOG] = {"catalog", 8, "per-shard indexes of all series"},
    [BUDGET_SERIES_CACHE] = {"series_cache", 9, "series recently seen in writes"},
    [BUDGET_LAST_VALUES] = {"last_values", 3, "cached last values"},
    [BUDGET_SEGMENTS] = {"segments", 2, "indexes of open segments"},
    [BUDGET_RESULTS] = {"answers", 10, "results that clients have not yet read"},
    [BUDGET_AGGREGATES] = {"aggregates", 5, "aggregates waiting for other shards"},
    [BUDGET_POOL] = {"pool", 11, "running seals and scans"},
    [BUDGET_COMPACTION] = {"compaction", 4, "segment compaction"},
};

uint32_t budget_connection_bytes(const struct options *options)
{
    return options_has_tls(options) ? TLS_CONNECTION_BYTES : CONNECTION_BYTES;
}

uint64_t budget_divided(const struct options *options)
{
    uint64_t limit = options->memory.limit;

    return limit - min_u64(options->memory.connections, limit - BUDGET_LIMIT_MIN);
}

/* What connections may take without any effect on the other budgets. */
static uint64_t reserved_bytes(const struct options *options)
{
    uint64_t limit = budget_divided(options);

    return budget_bytes(limit, BUDGET_CONNECTIONS) + (options->memory.limit - limit);
}

uint64_t budget_connections_max(const struct options *options)
{
    uint64_t reserved = reserved_bytes(options);
    uint64_t spare = (budget_divided(options) - BUDGET_LIMIT_MIN) * 100 / SHRINK_PERCENT;

    return max_u64(reserved, min_u64(options->memory.limit / 2, reserved + spare));
}

uint64_t budget_available(const struct options *options, uint64_t connections)
{
    uint64_t limit = budget_divided(options), used = connections * budget_connection_bytes(options);
    uint64_t excess = used - min_u64(used, reserved_bytes(options));

    return limit - min_u64(excess * SHRINK_PERCENT / 100, limit - BUDGET_LIMIT_MIN);
}

uint64_t budget_bytes(uint64_t limit, enum budget budget)
{
    uint64_t whole = limit == 0 ? BUDGET_LIMIT_MAX : limit;
    uint64_t shared = whole - whole / KERNEL_PARTS - PROGRAM_MIB * MIB;

    return shared / 100 * budgets[budget].percent / (64 * KIB) * (64 * KIB);
}

uint64_t budget_part(uint64_t limit, enum budget budget, uint32_t parts, uint64_t most)
{
    uint64_t part = budget_bytes(limit, budget) / (parts == 0 ? 1 : parts);

    return part < most ? part : most;
}

uint32_t budget_series(uint64_t limit, uint32_t most)
{
    return (uint32_t)budget_part(limit, BUDGET_CATALOG, SERIES_BYTES, most);
}

const char *budget_name(enum budget budget)
{
    return budgets[budget].name;
}

static void lower(uint64_t *setting, uint64_t most)
{
    if (*setting > most)
        *setting = most;
}

/* A shard seals when it has used a quarter of its share of the heads, so that it can accept rows
 * during the seal. If memory.limit would make that seal small, the shard waits for up to half. */
static void lower_seals(struct options *options, uint64_t heads)
{
    uint64_t share = options->storage.head_bytes_max / options->cluster.shards;
    uint64_t most = share / 4;

    if (options->storage.head_bytes_max >= heads && most < SEAL_SMALL_MIB * MIB) {
        most = heads / options->cluster.shards / 2;
        lower(&most, SEAL_SMALL_MIB * MIB);
    }
    lower(&options->storage.seal_bytes, most > 64 * KIB ? most : 64 * KIB);
    lower(&options->storage.seal_bytes, share / 2);
}

static void lower_heads(struct options *options)
{
    uint64_t heads = budget_bytes(budget_divided(options), BUDGET_HEADS);
    /* This minimum keeps both settings in their valid ranges. Shards still respect the budget. */
    uint64_t least = options->cluster.shards < 64 ? 8 * MIB : 128 * KIB * options->cluster.shards;

    lower(&options->storage.head_bytes_max, heads > least ? heads : least);
    lower_seals(options, heads);
}

/* Packets of 1 MiB are accepted with any memory.limit. */
uint32_t budget_packet_max(const struct options *options)
{
    uint64_t bytes = 16 * MIB, most = options->limits.inflight_bytes / 4;

    lower(&bytes, most > MIB ? most : MIB);
    return (uint32_t)bytes;
}

void budget_apply(struct options *options)
{
    struct options_limits *limits = &options->limits;
    uint64_t limit, connections = limits->connections;

    lower(&options->memory.connections, options->memory.limit - BUDGET_LIMIT_MIN);
    limit = budget_divided(options);
    lower_heads(options);
    options->storage.series_max = budget_series(limit, options->storage.series_max);
    lower(&options->storage.last_bytes, budget_bytes(limit, BUDGET_LAST_VALUES));
    lower(&options->storage.compact_memory, budget_bytes(limit, BUDGET_COMPACTION));
    lower(&connections, budget_connections_max(options) / budget_connection_bytes(options));
    limits->connections = (uint32_t)connections;
    lower(&limits->inflight_bytes, budget_bytes(limit, BUDGET_INFLIGHT));
    lower(&limits->body_bytes, limits->inflight_bytes);
    if (options->mqtt.packet_bytes > budget_packet_max(options))
        options->mqtt.packet_bytes = budget_packet_max(options);
    lower(&limits->query_bytes,
          budget_bytes(limit, BUDGET_RESULTS) + budget_bytes(limit, BUDGET_AGGREGATES));
}

void budget_print(uint64_t limit, FILE *out)
{
    (void)fprintf(
        out, "\n# How memory.limit is divided into budgets. Settings above are lowered to fit.\n");
    for (enum budget budget = 0; budget < BUDGETS; budget++)
        (void)fprintf(out, "#   %-12s %9.1f MiB  %s\n", budgets[budget].name,
                      (double)budget_bytes(limit, budget) / (double)MIB, budgets[budget].what);
}
