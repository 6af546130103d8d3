/*
 * catalog_run.h - a part of a shard's series that does not change any more: a mapped file with a
 * dictionary of names and values, the keys coded with it, and a hash table.
 *
 *     header (128) | ids | values | names, tables, shapes | groups | their places | hash table
 *
 *     series -> group of 64: columns  | shape | 1st tag | 2nd tag | ...    packed ranks, a few bits
 *               shape 3 = table 0, tags (2, 5, 7)      tag 5 = "host", its values: sorted, ranks
 *
 *     hash   -> bucket of about 12 -> tags (8 bits of hash), series      verified by its key
 *
 * NUMBERS   A series is its slot in the run, from 0; its id is `first` plus that. Only a run whose
 *           range of ids has holes lists its ids.
 * COLUMNS   A key's tags are in the order of their names. The columns of a group are the first,
 *           second, ... tag of each key. A series with fewer tags has 0 in the other columns.
 * TRUST     The file's checksum is verified before it is opened as a run. Even if the bytes
 *           are wrong, no function reads outside of them, and series that make no sense are not
 *           found. No more memory is allocated than the size of the file can justify.
 * Thread    Any. Counted: the last catalog_run_unref() unmaps.
 */
#ifndef STORAGE_CATALOG_CATALOG_RUN_H
#define STORAGE_CATALOG_CATALOG_RUN_H

#include <assert.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "storage/base/err.h"
#include "storage/catalog/catalog_values.h"
#include "storage/disk/file.h"

#define CATALOG_RUN_MAGIC 0x3143524du /* "MRC1" */
#define CATALOG_RUN_NONE  0xffffffffu

enum {
    CATALOG_RUN_VERSION = 3,
    CATALOG_RUN_VERSION_HOLES = 4, /* Only once the shard has forgotten a series. */
    CATALOG_GROUP = 64,            /* Series of a group. */
    CATALOG_BUCKET = 12,           /* Series of a bucket, on average. */
    CATALOG_COLUMN_SIZE = 5,       /* Bytes of a column's head in a group. */
    CATALOG_RUN_TAGS = TAG_COUNT_MAX,
    CATALOG_RUN_BATCH = 32, /* Keys that are looked for at once: more than a core can fetch. */
};

struct catalog_run_header {
    uint32_t magic;     /*  0 */
    uint32_t crc;       /*  4: CRC-32C of bytes 8 to 127 */
    uint16_t version;   /*  8 */
    uint16_t zero16;    /* 10 */
    uint32_t shard;     /* 12 */
    uint32_t first;     /* 16: the first id of its range */
    uint32_t count;     /* 20: series, at least 1 */
    uint64_t size;      /* 24: bytes of the file */
    uint32_t body_crc;  /* 32: CRC-32C of bytes 128 to the end */
    uint32_t names;     /* 36 */
    uint32_t tables;    /* 40 */
    uint32_t shapes;    /* 44 */
    uint32_t buckets;   /* 48 */
    uint32_t holes;     /* 52: forgotten ids in its range; 0 in version 3 */
    uint64_t words_at;  /* 56: names, tables, shapes */
    uint64_t groups_at; /* 64 */
    uint64_t places_at; /* 72: u64 offset of each group and of the end, from groups_at */
    uint64_t table_at;  /* 80: u32 start of each bucket and the end; the buckets */
    uint8_t zero[40];   /* 88 */
};
static_assert(sizeof(struct catalog_run_header) == 128, "stored on disk: the size cannot change");

struct catalog_ranks;

struct catalog_run_name {
    struct slice name;
    struct slice coded; /* The name with its size in front, as in a key. */
    struct catalog_values values;
    /* Whether escapes keep the order of the values, as scan_series.c finds out; 0 until then. */
    atomic_uchar text_order;
    atomic_uint passes; /* How often all series were compared to find one value. */
    _Atomic(struct catalog_ranks *) ranks; /* Owned. NULL until catalog_ranks.h needs them. */
};

struct catalog_run_table {
    uint32_t number;   /* The table's number in the shard: catalog.h. */
    uint32_t series;   /* How many of the run's series it has. */
    uint32_t database; /* Its number. CATALOG_RUN_NONE in version 3, where the order implies it. */
    struct slice key;
};

struct catalog_run_shape {
    uint32_t table;        /* Index in the run's `tables`. */
    uint32_t tags;         /* How many tags a series of this shape has. */
    const uint32_t *names; /* The names of its tags: indexes in the run's `names`, ascending. */
};

struct label_index; /* storage/catalog/label_index.h */

struct catalog_run {
    atomic_uint references;
    const struct disk *disk; /* The disk that mapped `bytes`. NULL: they were malloc'ed. */
    const uint8_t *bytes;    /* Owned: the whole file. */
    struct catalog_run_header header;
    struct catalog_run_name *names;   /* Owned. Slices borrow from `bytes`. */
    struct catalog_run_table *tables; /* Owned. Slices borrow from `bytes`. */
    struct catalog_run_shape *shapes; /* Owned. */
    uint32_t *shape_names;            /* Owned: the names of all shapes. */
    const uint8_t *groups;            /* Borrowed from `bytes`: the groups. */
    /** Borrowed from `bytes`: where each group starts, as u64 offsets from `groups`. */
    const uint8_t *places;
    /** Borrowed from `bytes`: where each bucket starts, as u32 counted in series. */
    const uint8_t *buckets;
    const uint8_t *entries;       /* Borrowed from `bytes`: the buckets. */
    uint64_t groups_size;         /* Bytes of all groups. */
    struct label_index *postings; /* Owned. */
    const uint32_t *ids; /* Borrowed from `bytes`: the id of each series. NULL without holes. */
    /** Owned, with `ids`: for each stretch of 2^id_shift ids, how many series come before it. */
    uint32_t *id_starts;
    uint32_t id_shift;
};

/** One group of series, as columns. Column 0 has their shapes, column 1 their first tags. */
struct catalog_group {
    uint32_t columns;                            /* How many columns have tags: all but column 0. */
    uint32_t base[1 + CATALOG_RUN_TAGS];         /* The smallest value of each column. */
    uint8_t width[1 + CATALOG_RUN_TAGS];         /* Bits of a packed value. */
    const uint8_t *packed[1 + CATALOG_RUN_TAGS]; /* The values less the base. */
};

/** What the key of one series is coded as. */
struct catalog_codes {
    const struct catalog_run_shape *shape; /* Borrowed from the run. */
    /** By tag: the rank of its value among all values of the name. */
    uint32_t ranks[CATALOG_RUN_TAGS];
};

/**
 * Open the bytes of a whole file as a run.
 *
 * bytes    taken over, also on failure
 * disk     unmaps the bytes when the run is freed. NULL: free() does
 * Errors   ERR_CORRUPT, ERR_VERSION (the caller adds the file's name); ERR_NO_MEMORY
 */
MUST_CHECK enum err catalog_run_open(const uint8_t *bytes, uint64_t size, uint32_t shard,
                                     const struct disk *disk, struct catalog_run **ret_run);
struct catalog_run *catalog_run_ref(struct catalog_run *run);
void catalog_run_unref(struct catalog_run *run); /* NULL is allowed. */

/** Check a header alone: magic, sum, version, shard, size. ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK enum err catalog_run_check(const struct catalog_run_header *header, uint64_t size,
                                      uint32_t shard);

/** Verify the checksums again, before the run's contents go into another file. ERR_CORRUPT. */
MUST_CHECK enum err catalog_run_verify(const struct catalog_run *run);

/** The id after the range of a run. */
static inline uint32_t catalog_run_end(const struct catalog_run_header *header)
{
    return header->first + header->count + header->holes;
}

/** The id of series `at`. */
static inline uint32_t catalog_run_id(const struct catalog_run *run, uint32_t at)
{
    return run->ids != NULL ? run->ids[at] : run->header.first + at;
}

/** The first series whose id is at least `id`; header.count if there is none. */
uint32_t catalog_run_seek(const struct catalog_run *run, uint32_t id);

/** The series of a key, or CATALOG_RUN_NONE. `hash` is key_hash() of it. */
uint32_t catalog_run_find(const struct catalog_run *run, struct slice key, uint64_t hash);
/** As catalog_run_find(), for up to CATALOG_RUN_BATCH keys, whose memory is fetched at the same
 * time. Keys whose `series` is set already, to another value than CATALOG_RUN_NONE, are skipped. */
void catalog_run_find_batch(const struct catalog_run *run, const struct slice *keys,
                            const uint64_t *hashes, uint32_t count, uint32_t *series);
/** Whether series `at` has this key. False if there is no such series. */
bool catalog_run_has(const struct catalog_run *run, uint32_t at, struct slice key);
/** Write the key of a series. Returns its size; 0 if the bytes are wrong. Room: KEY_SIZE_MAX. */
size_t catalog_run_key(const struct catalog_run *run, uint32_t at, char *room);
/** Write the key of a series whose codes are known. Returns as catalog_run_key(). */
size_t catalog_run_key_of(const struct catalog_run *run, const struct catalog_codes *codes,
                          char *room);
/** The table of series `at`: its number in the shard. CATALOG_RUN_NONE if the bytes are wrong. */
uint32_t catalog_run_table(const struct catalog_run *run, uint32_t at);
/** The codes of series `at`, all of whose ranks exist. False if the bytes are wrong. */
bool catalog_run_codes(const struct catalog_run *run, uint32_t at, struct catalog_codes *ret_codes);
/** Start fetching the memory that has the codes of a series, which need not exist. */
void catalog_run_prefetch(const struct catalog_run *run, uint32_t series);
/** Group `at` of the run. False if the bytes are wrong. */
bool catalog_run_group(const struct catalog_run *run, uint32_t at, struct catalog_group *ret_group);

/** The bucket of a hash, for the writer of a run and for its reader. */
static inline uint32_t catalog_run_bucket(uint64_t hash, uint32_t buckets)
{
    return (uint32_t)(((hash & 0xffffffffu) * buckets) >> 32);
}

/** Eight bits of the hash, to tell the series of a bucket apart. They are from the middle: the high
 * bits choose the shard, and the low half chooses the bucket. */
static inline uint8_t catalog_run_tag(uint64_t hash)
{
    return (uint8_t)(hash >> 32);
}

/** Value `at` (below CATALOG_GROUP) of a column. */
static inline uint32_t catalog_group_value(const struct catalog_group *group, uint32_t column,
                                           uint32_t at)
{
    uint32_t bit = at * group->width[column];
    uint64_t word;

    __builtin_memcpy(&word, group->packed[column] + bit / 8, sizeof word);
    word = word >> bit % 8 & ((UINT64_C(1) << group->width[column]) - 1);
    return group->base[column] + (uint32_t)word;
}

#endif
