/*
 * series_cache.h - the series and tables that a worker has seen in write requests.
 *
 * A line's head (its table and tags as written) leads to the canonical key, its shard, and
 * the id that the shard's leader gave. So a line of a known series costs one look-up, and its block
 * carries 4 bytes instead of the key. A table leads to its fields and their types in the order of
 * the last line, so the next line finds each field where it expects it.
 *
 * Several heads may name one series, such as with tags in another order. They all lead to the same
 * `struct cached_series`, so a block needs no search to list each series only once.
 *
 * Collectors send their series in the same order each time. While they do, the next series is tried
 * first, which needs no hash and reads memory in order.
 *
 * LAYOUTS   Tables of one database that have the same few numeric fields share a *layout*, whose
 *           rows can go into one mixed section (storage/block/block_mixed.h). It is kept like a
 *           table, under the key of that section. A table only moves on to larger layouts.
 * EVICTION  Entries fill chunks in the order of their arrival, and a full cache evicts one chunk at
 *           a time. Evicting the oldest would remove just the series that a collector sends next.
 *           So the victim is usually a recent chunk, and only every 16th is the oldest, which
 *           clears out series that have ended (ADR 157). A table leaves with its last series.
 * IN USE    The owner says which series are in use, such as those in an unfinished block. Eviction
 *           avoids them. If one is removed nevertheless, `generation` changes.
 * LEAVING   Blocks in flight may have the ID of a series that is removed. The owner is told first,
 *           so that it can keep the key.
 * Memory    About bytes_max, which is checked for each new chunk. A pointer from the cache is valid
 *           until the next series_cache_add(), series_cache_limit() or series_cache_follow(). To
 *           refer to a series for longer, keep its tag. While the tag is found, the series, its
 *           table and the names of its fields have not moved.
 * Thread    The worker's.
 */
#ifndef NODE_WRITE_INGEST_SERIES_CACHE_H
#define NODE_WRITE_INGEST_SERIES_CACHE_H

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/key_index.h"
#include "storage/base/types.h"

struct cached_field {
    char *name; /* Owned. It keeps its address as long as its table is cached. */
    uint32_t name_size;
    uint8_t type;   /* enum field_type */
    bool is_text;   /* The name is UTF-8 without control characters and backslashes. */
    bool is_plain;  /* It is such text, and line protocol has it without escapes. */
    uint8_t number; /* How many fields its table had before it. Unlike its place, this is fixed. */
};

struct cached_table {
    struct cached_table *next;   /* The next table whose key has the same hash. */
    char *key;                   /* Owned: the table key. */
    struct slice database, name; /* Borrowed from `key`. */
    uint32_t key_size;
    uint32_t entry_count; /* The entries that point to this table, or the tables to this layout. */
    struct cached_table *layout; /* Counted. NULL: it has none, or is one. */
    uint64_t serial; /* Of a layout: 0 until series_cache_use_layout(), and then unique. */
    uint32_t field_count;
    uint32_t field_capacity;
    struct cached_field *fields; /* Owned. */
    /* Owned: a hash table of the fields' places plus 1. NULL while they are few. */
    uint16_t *slots;
};

#define CACHE_HANDLE_MIXED UINT32_MAX

struct cached_series {
    /* Identifies the series: the serial number of a chunk, and the place of its first entry.
     * It is never 0, and is not used again after an eviction. */
    uint64_t tag;
    char *head; /* In the entry's chunk, where the key follows it. */
    uint32_t head_size;
    uint32_t key_size;
    struct cached_table *table;
    uint32_t shard;
    uint32_t id; /* Id of the series in its shard; BLOCK_ID_NONE: the leader has not told it yet. */
    /* Number of the series in the current block, or CACHE_HANDLE_MIXED if that has it only in mixed
     * sections. Valid only if `round` is the sender's. */
    uint32_t handle;
    /* While there is no id: 1 + the slot of the client that wrote it last; 0: none. That client is
     * charged for a new series if the id turns out to be `new_from` or higher. */
    uint32_t payer, new_from;
    bool had_id;    /* It has or had an id, so blocks may lack its key. */
    uint64_t round; /* The sender's round in which `handle` was given. */
};

/** One allocation, which entries fill from the front, and their heads and keys from the back. */
struct cached_chunk {
    struct cached_series
        *entries; /* Owned. NULL: the chunk is free, and the other members are 0. */
    uint64_t serial;
    uint32_t count;
    uint32_t size;    /* Of the allocation, in bytes. */
    uint32_t text_at; /* The offset at which the heads and keys begin. */
};

enum {
    /* An entry's place is the number of its chunk times this, plus its index in the chunk. */
    CACHE_CHUNK = 512,
    CACHE_CHUNKS_MAX = 65536,
    CACHE_PLACES = CACHE_CHUNK * CACHE_CHUNKS_MAX,
    CACHE_INDEX_PARTS = 64, /* An index grows in parts, so that no step delays the worker. */
    CACHE_TABLE_LISTS = 4096,
    /* Limit for the fields of a table. Others are looked up in the schema each time. */
    CACHE_FIELDS_MAX = 256,
    CACHE_RUN_MAX = 64,
};

/** Whether the owner needs a series to stay in the cache. It must not change the cache. */
typedef bool (*series_cache_in_use_cb)(const void *ctx, const struct cached_series *series);

/** A series that has had an id is about to be removed. It must not change the cache. */
typedef void (*series_cache_leaves_cb)(void *ctx, const struct cached_series *series);

struct series_cache {
    struct cached_chunk *chunks; /* Owned. */
    /* Owned: the numbers of all chunks. The first `live_count` have entries, the oldest first. */
    uint32_t *by_age;
    uint32_t chunk_count, live_count, chunk_capacity, by_age_capacity;
    uint32_t count;   /* Of entries. */
    uint32_t next_at; /* The place after the series that was found last. */
    bool in_turn;     /* That series was at `next_at` itself. */
    uint64_t bytes;
    uint64_t bytes_max;
    uint64_t serial;        /* That of the newest chunk. */
    uint64_t layout_serial; /* That of the newest layout in use. */
    uint32_t overflows;     /* Counts the chunks that were evicted for new entries. */
    uint32_t removals;      /* Changes whenever series leave. Those that return get new tags. */
    uint32_t generation;    /* Changes when the cache is emptied, or loses what is in use. */
    uint64_t forgets;       /* That of the schema from which the types are. */
    series_cache_in_use_cb in_use;
    series_cache_leaves_cb leaves;
    void *ctx;
    struct key_index by_head[CACHE_INDEX_PARTS]; /* The places of all entries. */
    struct key_index by_key[CACHE_INDEX_PARTS];  /* The place of each series' first entry. */
    /* Owned. Lists of tables, by the hash of their keys. */
    struct cached_table *tables[CACHE_TABLE_LISTS];
};

/** `ctx` is passed to both callbacks, and is borrowed until series_cache_fini(). */
void series_cache_init(struct series_cache *cache, uint64_t bytes_max,
                       series_cache_in_use_cb in_use, series_cache_leaves_cb leaves, void *ctx);
void series_cache_fini(struct series_cache *cache);
/** Change bytes_max. If that is lowered, evict the oldest entries that no longer fit, for a few
 * milliseconds at most. Returns false if another call has to evict more. */
bool series_cache_limit(struct series_cache *cache, uint64_t bytes_max);
/** Empty the cache if the schema has forgotten types since the last call. */
void series_cache_follow(struct series_cache *cache, uint64_t forgets);

static inline const char *cached_series_key(const struct cached_series *series)
{
    return series->head + series->head_size;
}

/** Find a series by its database and the head of a line. NULL: it is not in the cache. */
struct cached_series *series_cache_find(struct series_cache *cache, struct slice database,
                                        struct slice head);

/** Find the series of up to CACHE_RUN_MAX heads as series_cache_find() does, but together, so that
 * their cache misses overlap. An empty head has no series. */
void series_cache_find_run(struct series_cache *cache, struct slice database,
                           const struct slice *heads, uint32_t count,
                           struct cached_series **ret_series);

/** While this number stays the same, series_cache_add() and series_cache_follow() have left all
 * pointers valid. */
static inline uint32_t series_cache_version(const struct series_cache *cache)
{
    return cache->generation + cache->overflows;
}

/** Find a series by its tag. NULL: it is no longer in the cache. */
static inline struct cached_series *series_cache_by_tag(const struct series_cache *cache,
                                                        uint64_t tag)
{
    uint32_t number = (uint32_t)(tag % CACHE_PLACES / CACHE_CHUNK);

    if (number >= cache->chunk_count || cache->chunks[number].serial != tag / CACHE_PLACES ||
        tag % CACHE_CHUNK >= cache->chunks[number].count)
        return NULL;
    return &cache->chunks[number].entries[tag % CACHE_CHUNK];
}

/** Add a head, and its series unless another head names it. Checks the limits of names and tags.
 * ERR_INVALID, ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err series_cache_add(struct series_cache *cache, struct slice database,
                                     struct slice head, struct slice table, const struct tag *tags,
                                     size_t tag_count, uint32_t shards,
                                     struct cached_series **ret_series);

static inline __attribute__((always_inline)) bool cached_field_is(const struct cached_field *field,
                                                                  struct slice name)
{
    return slice_equal_short((struct slice){field->name, field->name_size}, name);
}

/** Find a field by its name. NULL: it is not in the cache. */
const struct cached_field *series_cache_search_field(const struct cached_table *table,
                                                     struct slice name);

/** The same, but try `guess` first, which is the field's place in its line. */
static inline __attribute__((always_inline)) const struct cached_field *
series_cache_find_field(const struct cached_table *table, uint32_t guess, struct slice name)
{
    if (guess < table->field_count && cached_field_is(&table->fields[guess], name))
        return &table->fields[guess];
    return series_cache_search_field(table, name);
}

/** Note that a block has the names of a layout, so that `generation` changes when it is freed. */
static inline void series_cache_use_layout(struct series_cache *cache, struct cached_table *layout)
{
    if (layout->serial == 0)
        layout->serial = ++cache->layout_serial;
}

/** Add a field and its type, at the place `guess` if possible. */
MUST_CHECK enum err series_cache_add_field(struct series_cache *cache, struct cached_table *table,
                                           uint32_t guess, struct slice field,
                                           enum field_type type);

#endif
