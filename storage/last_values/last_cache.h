/*
 * last_cache.h - the newest values of series that were asked for, in bounded memory.
 *
 *      id --ids--> | series 17, credit, 2 cells | --> | 2 more cells | --> ...
 *
 *      line: 64 bytes, one of the processor's cache lines
 *      cell: field, type, time, bits; or "there is no value"
 *
 * A cell has the newest value of one field of one series, as a scan of everything applied so far
 * would find it. It is put in after such a scan (store_last.h), and renewed while blocks are
 * applied (last_follow.h). A value without a cell is unknown, so any cell may be dropped at any
 * time.
 *
 * COMPLETE  A series is complete if it has a cell for each field with a value. Then a field without
 *           a cell is known to have no value.
 * CREDIT    A question gives a series LAST_CREDIT, and each block with rows of it takes 1 away. If
 *           no credit is left, the next block drops the series. So it costs nothing once the
 *           questions end.
 * BOUNDED   Lines and texts share the memory. When it is used up, a hand goes round the lines,
 *           takes credit away on its way, and drops the first series that has none.
 * FILTER    Each applied block has to find its cached series, which are usually few.
 *           A filter with a bit for each value of an ID's lowest bits rules out most others.
 *           IDs share bits, so dropping a series clears none; the filter is rebuilt when it fills.
 * FORGET    last_cache_forget() makes all values unknown at once, by beginning a new epoch.
 *
 * Thread    The worker's.
 */
#ifndef STORAGE_LAST_VALUES_LAST_CACHE_H
#define STORAGE_LAST_VALUES_LAST_CACHE_H

#include <stdbool.h>

#include "storage/base/attrs.h"
#include "storage/base/key_index.h"
#include "storage/base/types.h"
#include "storage/block/block.h"
#include "storage/block/block_arena.h"
#include "storage/block/key_map.h"

enum {
    LAST_CREDIT = 2,        /* Blocks to follow: each costs about as much as a new scan. */
    LAST_CELLS = 2,         /* Cells in a line. */
    LAST_FIELDS_MAX = 4096, /* Different names of fields. */
    LAST_TEXT_MAX = 256,    /* Bytes of a string value: longer ones stay unknown. */
};
#define LAST_NO_LINE  KEY_INDEX_NONE
#define LAST_NO_FIELD UINT32_MAX

enum last_answer {
    LAST_UNKNOWN, /* Only a scan can tell. */
    LAST_NONE,    /* The field has no value. */
    LAST_VALUE,   /* The value is known. */
};

struct last_value {
    int64_t time_ns;
    enum field_type type;
    uint64_t bits;     /* The value, unless it is a string. */
    struct slice text; /* The value if it is a string: borrowed until the cache changes. */
};

/** Some cells of one series. */
struct last_line {
    _Alignas(64) uint32_t id;  /* The series. BLOCK_ID_NONE: a free line, or not a series' first. */
    uint32_t next;             /* The line with more cells, or the next free line; LAST_NO_LINE. */
    uint32_t epoch;            /* Unless it is the cache's, the series is unknown: FORGET. */
    uint8_t count;             /* Cells in use. */
    uint8_t credit;            /* Blocks that it will still follow: CREDIT. */
    bool complete;             /* COMPLETE, above. */
    uint8_t types[LAST_CELLS]; /* enum field_type; 0: the field has no value. */
    uint16_t fields[LAST_CELLS]; /* Numbers of last_cache_field(). */
    int64_t times_ns[LAST_CELLS];
    uint64_t bits[LAST_CELLS]; /* The value; of a string a pointer to an owned copy. */
};
static_assert(sizeof(struct last_line) == 64, "one cache line");

struct last_cache {
    uint64_t bytes_max;      /* 0: nothing is kept. */
    struct last_line *lines; /* Owned; NULL until the first series comes. */
    uint32_t line_count;     /* Lines that there is memory for. */
    uint32_t begun;          /* Lines that were ever used: the first ones. */
    uint32_t first_free;     /* The first of the lines that are free again; LAST_NO_LINE. */
    uint32_t used;           /* Lines in use. */
    uint32_t hand;           /* The line that was looked at last for one to drop. */
    uint32_t kept;           /* A line that must not be dropped now; LAST_NO_LINE. */
    uint32_t series;
    uint32_t epoch;           /* Counted up by last_cache_forget(). */
    struct key_index ids;     /* Series id to line. */
    uint64_t *filter;         /* Owned: FILTER, above. NULL until the first series comes. */
    uint32_t filter_bits;     /* Its size: a power of two, or 0. */
    uint32_t filter_marks;    /* Series that were marked in it, including those dropped since. */
    uint64_t text_bytes;      /* Memory of strings. */
    struct block_arena arena; /* Memory of `names`. */
    struct key_map names;     /* Names of fields, by their numbers. */
};

void last_cache_init(struct last_cache *cache, uint64_t bytes_max);
void last_cache_fini(struct last_cache *cache);
/** Memory, in bytes. */
uint64_t last_cache_bytes(const struct last_cache *cache);

/** The number of a field's name; LAST_NO_FIELD: it has none. */
uint32_t last_cache_field(const struct last_cache *cache, struct slice name);
/** As last_cache_field(), but gives the name a number if it has none. LAST_NO_FIELD: there are too
 * many fields, or there is no memory. */
uint32_t last_cache_add_field(struct last_cache *cache, struct slice name);

/** Whether a series may have a line: a cheap question to ask first. */
static inline bool last_cache_may_have(const struct last_cache *cache, uint32_t id)
{
    uint32_t bit = id & (cache->filter_bits - 1);

    return cache->filter != NULL && (cache->filter[bit / 64] >> bit % 64 & 1) != 0;
}

/** Begin to fetch what last_cache_find() will look at. */
void last_cache_prefetch(const struct last_cache *cache, uint32_t id);
/** The line of a series, or LAST_NO_LINE. */
uint32_t last_cache_find(struct last_cache *cache, uint32_t id);

/** The line of a series, added if need be. LAST_NO_LINE: there is no memory for it. */
uint32_t last_cache_add(struct last_cache *cache, uint32_t id);
/** Drop a series, by its line: its values are unknown. */
void last_cache_drop(struct last_cache *cache, uint32_t line);
/** All values are unknown from now on. */
void last_cache_forget(struct last_cache *cache);

/** What is known of a field of a series, by its line. */
enum last_answer last_cache_get(const struct last_cache *cache, uint32_t line, uint32_t field,
                                struct last_value *ret_value);
/**
 * Put in a value that comes later in the log than the known one: it replaces that one, unless its
 * time is earlier. NULL: the field has no value, unless one is known. False: there was no memory
 * for it, or the known value has another type; the series was dropped.
 */
bool last_cache_put(struct last_cache *cache, uint32_t line, uint32_t field,
                    const struct last_value *value);

/** Go through the cells of a series: start at {line, 0}. False: there are no more. */
struct last_cell_at {
    uint32_t line, at;
};
bool last_cache_next(const struct last_cache *cache, struct last_cell_at *at, uint32_t *ret_field,
                     enum last_answer *ret_answer, struct last_value *ret_value);

/* ---- Results of a scan ----------------------------------------------------------------------- */

/*
 * What a scan for last values has found, for the cache to keep.
 *
 *     worker: store_last_begin()   pool: the scan adds      worker: store_last_learn()
 *             notes the moment           what it hands out          keeps it if it still holds
 *
 * Only the values of a few series are worth keeping: with more than LAST_SERIES_MAX `failed` is
 * set.
 *
 * Thread    One at a time; it goes with the scan.
 */

enum { LAST_SERIES_MAX = 64 }; /* Series of one question. */

struct last_found_cell {
    uint32_t id;
    struct slice name;       /* The field's. The arena has it. */
    struct last_value value; /* The arena has its text. */
};

struct last_found {
    bool wanted;                   /* Set by store_last_begin(): this kind of query is kept. */
    bool failed;                   /* Something is missing here: keep nothing. */
    uint64_t index;                /* The log index up to which the scan has seen everything. */
    uint32_t epoch;                /* The epoch of the cache when the scan began. */
    uint32_t series;               /* How many series the shard had when the scan began. */
    uint32_t ids[LAST_SERIES_MAX]; /* The series that match the query, ascending. */
    uint32_t id_count;
    struct last_found_cell *cells; /* The arena has them. */
    uint32_t cell_count, cell_capacity;
    struct block_arena arena;
};

void last_found_fini(struct last_found *found); /* A zeroed struct is empty and valid. */

/** The series that match the query, ascending. */
void last_found_series(struct last_found *found, const uint32_t *ids, uint32_t count);
/** The newest value of a field of a series. Copies name and text. */
void last_found_add(struct last_found *found, uint32_t id, struct slice name,
                    const struct last_value *value);

#endif
