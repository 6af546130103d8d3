/*
 * segment.h - an immutable file of sorted rows in packed columns. Sealing the head makes them.
 *
 *     NNNNNNNN.mrs   header (64) | group | group | ... | directory | footer (96)
 *
 *     group    up to 64 chunks of one table:
 *              frame of runs | frame of times | frame of field 0 | ... | index
 *     chunk    up to 1024 rows, which are packed together and have an entry in the index
 *     frame    one column of all chunks of the group, back to back, compressed by LZ4 if that helps
 *     index    never compressed: for each chunk its series, times and rows (segment_chunk); for
 *              each field of each chunk count, min, max, sum, first, last (segment_stats)
 *     directory  the tables with their fields, then the groups (segment_group)
 *
 * SPARSE    From version 5 on, a chunk has columns only for its frequent fields: segment_list.h.
 * ROWS      They are sorted by (table number, series id, time), and no two have the same series and
 *           time. Groups and chunks are in that order too, so binary search finds the series of a
 *           query.
 * CHECKSUMS A CRC-32C covers every byte: there is one for the header, for each frame and each piece
 *           of an index, for the directory and for the footer. Those of frames and pieces include
 *           their offset in the file, so that one at a wrong place is noticed.
 * HASH      XXH3-64 of everything that does not depend on LZ4: packed columns, indexes, tables. Two
 *           replicas' segments have the same contents if and only if their hashes are equal.
 * MEMORY    A held segment (segment.h) keeps its directory: 64 bytes for up to 65536 rows.
 *           Indexes and frames are read and checked when a scan needs them (segment_cursor.h).
 * DAMAGE    It is reported as ERR_CORRUPT, with file and offset. docs/internals/formats.md has the
 *           details.
 *
 * Thread    One at a time for a writer. Any number may read a segment. It is reference-counted, and
 *           dropping the last reference closes the file.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_H
#define STORAGE_SEGMENT_SEGMENT_H

#include <assert.h>
#include <stdbool.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/disk/file.h"

#define SEGMENT_MAGIC        0x3153524du /* "MRS1" */
#define SEGMENT_FOOTER_MAGIC 0x3146524du /* "MRF1" */

enum {
    SEGMENT_VERSION = 5,
    SEGMENT_VERSION_GRIDS = 4,  /* Written below feature level 12. It has no field lists. */
    SEGMENT_VERSION_DENSE = 3,  /* Written below feature level 7. It has no codecs 4 and 5. */
    SEGMENT_VERSION_OLDEST = 2, /* The oldest version that can be read. It has no codec 3. */
    SEGMENT_CHUNK_ROWS = 1024,
    SEGMENT_GROUP_CHUNKS = 64,
    /* With fewer values in a chunk, a field's index entry would be a large part of their size. */
    SEGMENT_COLUMN_VALUES_MIN = 64,
    SEGMENT_SPARSE_VALUES_MAX = SEGMENT_COLUMN_VALUES_MIN * SEGMENT_GROUP_CHUNKS, /* Of a field. */
    SEGMENT_SPARSE_GROUP_MAX = 1 << 21,   /* The values of all sparse columns of a group. */
    SEGMENT_FIELDS_MAX = 65535,           /* Fields of one table. */
    SEGMENT_FRAME_MAX = 64 * 1024 * 1024, /* Bytes, decompressed. Limits what a reader allocates. */
    SEGMENT_NAME_SIZE = 32,
    SEGMENT_NAME_WRAP = 100000000, /* Up to 0.8.1, a name has the number modulo this. */
};

struct segment_header {
    uint32_t magic;       /*  0 */
    uint32_t crc;         /*  4: CRC-32C of bytes 8 to 63 */
    uint16_t version;     /*  8 */
    uint16_t zero16;      /* 10 */
    uint32_t shard;       /* 12 */
    uint64_t number;      /* 16: of the segment in its shard, from 1 */
    uint64_t first_index; /* 24: its rows are from log indexes first_index to last_index */
    uint64_t last_index;  /* 32 */
    uint8_t zero[24];     /* 40 */
};
static_assert(sizeof(struct segment_header) == 64, "stored on disk: the size cannot change");

struct segment_group {
    uint64_t offset;       /*  0: of its first frame in the file */
    uint64_t index_offset; /*  8 */
    uint32_t table;        /* 16: place in the directory's list of tables */
    uint32_t chunks;       /* 20 */
    uint32_t rows;         /* 24 */
    uint32_t points;       /* 28 */
    uint32_t series_min;   /* 32: the smallest series id */
    uint32_t series_max;   /* 36 */
    int64_t time_min_ns;   /* 40 */
    int64_t time_max_ns;   /* 48 */
    uint32_t list_size;    /* 56: bytes of its field list; 0: it has none */
    uint32_t index_size;   /* 60: bytes of its whole index if it has a field list, otherwise 0 */
};
static_assert(sizeof(struct segment_group) == 64, "stored on disk: the size cannot change");

struct segment_chunk {
    uint32_t rows;       /*  0 */
    uint32_t runs;       /*  4: series that have rows in it */
    uint32_t series_min; /*  8: the smallest series id */
    uint32_t series_max; /* 12 */
    int64_t time_min_ns; /* 16 */
    int64_t time_max_ns; /* 24 */
    uint32_t runs_end;   /* 32: end of its runs in their frame; a single run takes no bytes there */
    uint32_t times_end;  /* 36: end of its times in their frame */
    uint32_t points;     /* 40 */
    uint32_t zero;       /* 44 */
};
static_assert(sizeof(struct segment_chunk) == 48, "stored on disk: the size cannot change");

enum {
    SEGMENT_SUM_DECIMAL_MAX =
        12,                 /* With sum_form 0 to 12 the sum is exactly `sum` / 10^sum_form. */
    SEGMENT_SUM_NONE = 255, /* With this sum_form, a reader has to add up the values. */
};

/** One field of one chunk. Without values, sum_form is SEGMENT_SUM_NONE and all but `end` is 0. */
struct segment_stats {
    uint16_t count;   /*  0: values */
    uint8_t sum_form; /*  2: for integers 0 if the sum fits into `sum`; floats: aggregate_sum.h */
    uint8_t zero;     /*  3 */
    uint32_t end;     /*  4: end of its column in the field's frame */
    uint64_t min;     /*  8: bits of the smallest value; NaN only if all are. Strings: 0 */
    uint64_t max;     /* 16: bits of the largest value; NaN only if all are. Strings: 0 */
    int64_t sum;      /* 24: see sum_form. Strings: 0 */
    uint64_t first;   /* 32: bits of the first value. Strings: 0 */
    uint64_t last;    /* 40: bits of the last value. Strings: 0 */
};
static_assert(sizeof(struct segment_stats) == 48, "stored on disk: the size cannot change");

struct segment_footer {
    uint32_t magic;            /*  0 */
    uint32_t crc;              /*  4: CRC-32C of bytes 8 to 95 */
    uint16_t version;          /*  8 */
    uint16_t zero16;           /* 10 */
    uint32_t groups;           /* 12 */
    uint64_t directory_offset; /* 16 */
    uint32_t directory_crc;    /* 24 */
    uint32_t tables;           /* 28 */
    uint64_t number;           /* 32: as in the header */
    uint64_t rows;             /* 40 */
    uint64_t points;           /* 48 */
    int64_t time_min_ns;       /* 56 */
    int64_t time_max_ns;       /* 64 */
    uint64_t hash;             /* 72: of the contents */
    uint64_t size;             /* 80: bytes of the file */
    uint64_t zero;             /* 88 */
};
static_assert(sizeof(struct segment_footer) == 96, "stored on disk: the size cannot change");

/** A field of a table. The same name with another type is another field. */
struct segment_field {
    struct slice name;
    enum field_type type;
};

struct segment_table {
    uint32_t number; /* catalog.h */
    uint32_t field_count;
    const struct segment_field *fields;
};

/** "NNNNNNNN.mrs", with more digits if the number needs them. */
void segment_name(uint64_t number, char ret_name[SEGMENT_NAME_SIZE]);
/** Like segment_name(), but returns the wrapped name if the segment's file in `dir` still has it.
 * A missing file is no error. Errors: those of open and read. */
MUST_CHECK enum err segment_name_on_disk(const struct disk *disk, const char *dir, uint64_t number,
                                         char ret_name[SEGMENT_NAME_SIZE]);

/** What the manifest records about a segment. All of it except the size depends only on the log,
 * so it is the same on all replicas. */
struct segment_info {
    uint64_t number;
    uint64_t first_index, last_index; /* Log indexes that its rows are from, both inclusive. */
    /* No row in it is hidden by a delete or drop up to this log index. For an open segment this may
     * have grown since: segment_clean_index(). */
    uint64_t clean_index;
    uint32_t database; /* Number of the database that all its rows are of. */
    /** The segment's window of time, both ends inclusive. */
    int64_t window_first_ns, window_last_ns;
    uint64_t size; /* Bytes of the file. */
    uint64_t rows, points;
    int64_t time_min_ns, time_max_ns; /* The earliest and the latest time of its rows. */
    /* The latest time of the rows that it was made of: time_max_ns, or later if rows were erased. A
     * database's cutoff above it drops the segment. */
    int64_t bound_ns;
    uint64_t hash; /* The hash of the contents: segment.h. */
    uint32_t groups;
};

/* ---- Opening ------------------------------------------------------------------------------- */

struct segment;

/**
 * Open DIR/NAME and check its header, footer and directory against `info`, which is from the
 * manifest. The caller gets one reference.
 *
 * Errors  ERR_CORRUPT, ERR_NOT_FOUND, ERR_VERSION, ERR_IO, ERR_NO_MEMORY, ERR_NO_FILES
 */
MUST_CHECK enum err segment_open(const struct disk *disk, const char *dir, uint32_t shard,
                                 const struct segment_info *info, struct segment **ret_segment);

/**
 * Open a file of any name without a manifest, for tools.
 *
 * salvage    also open it if only the checksums of header, footer or directory are wrong: frames
 *            and indexes have their own
 * ret_shard  the shard that the header names
 * Errors     those of segment_open()
 */
MUST_CHECK enum err segment_open_alone(const struct disk *disk, const char *path, bool salvage,
                                       uint32_t *ret_shard, struct segment **ret_segment);

/** Like segment_open(), for a file of any name. The file stays open, so no other thread ever calls
 * `disk` to close it. */
MUST_CHECK enum err segment_open_at(const struct disk *disk, const char *path, uint32_t shard,
                                    const struct segment_info *info, struct segment **ret_segment);

/** Open the file again to read all of it once, without filling the page cache: what was not in
 * there before does not stay. Any thread. The errors of segment_open(). */
MUST_CHECK enum err segment_open_again(const struct segment *segment, struct segment **ret_segment);

/** Take one more reference. Returns `segment`. Any thread. */
struct segment *segment_ref(struct segment *segment);
/** Drop a reference; dropping the last one closes the file. NULL is allowed. Any thread. */
void segment_unref(struct segment *segment);

/* ---- Reading ------------------------------------------------------------------------------- */

const struct segment_info *segment_info(const struct segment *segment);
uint32_t segment_groups(const struct segment *segment);
/** False only for a held segment that was opened for salvage: its names and types may be wrong. */
bool segment_has_intact_directory(const struct segment *segment);
/** A group of a held segment. Borrowed while it is held. */
const struct segment_group *segment_group(const struct segment *segment, uint32_t at);
/** The table of a group. Borrowed while the segment is held. */
const struct segment_table *segment_table(const struct segment *segment, uint32_t group);

/** Whether the segment may have a series in a range of IDs, which includes both ends. The segment
 * need not be held. This is true of any range until it has been held once. Any thread. */
bool segment_may_have_series(const struct segment *segment, uint32_t id_min, uint32_t id_max);

/** Read `size` bytes of the file. It is opened if need be: the errors of segment_open(). */
MUST_CHECK enum err segment_read(const struct segment *segment, uint64_t offset, void *ret_bytes,
                                 size_t size);
/** The file's path, for messages. */
const char *segment_path(const struct segment *segment);

/* ---- Corruption ---------------------------------------------------------------------------- */

/*
 * A reader that finds the file missing or corrupt fails, and flags the segment. The worker that
 * owns the shard sees the flag within a tick, and then starts no query that needs the segment
 * (store_damage.h). The flag is never cleared: a repaired file is opened as a new segment. Any
 * thread may set and read it.
 */

void segment_set_damaged(const struct segment *segment);
bool segment_is_damaged(const struct segment *segment);
/** Whether any segment of this process is flagged, which saves checking each of them. */
bool segment_any_damaged(void);

/* ---- Deletes ------------------------------------------------------------------------------- */

/*
 *     clean index    proof index      erase index       (of the log)
 *     ----'---------------'------------------'------>
 *     hide nothing    checked here      not due yet
 *
 * CLEAN     According to the manifest, deletes up to this log index hide no row of the segment. A
 *           new file is clean up to the order that created it. A later order may raise the index
 *           (proof.h) while readers have the segment open. Both values are correct for them,
 *           because no delete in between hides any of its rows.
 * PROOF     What this node has established on its own, before an order confirms it. It is lost when
 *           the segment is closed, and is then checked again.
 */

struct segment_proof {
    uint64_t index; /* Deletes up to this log index have been compared with the segment; 0: none. */
    bool hit;       /* Some of them hide rows, or may do so. */
    bool emptied;   /* They hide all of its rows. */
};

/** The segment's current clean index: that of its info, or a later one. Any thread. */
uint64_t segment_clean_index(const struct segment *segment);
/** Raise the clean index. Thread: the worker that owns the shard. */
void segment_set_clean_index(struct segment *segment, uint64_t index);

/** What has been checked so far. Thread: the worker that owns the shard. */
struct segment_proof segment_proof(const struct segment *segment);
/** Thread: the worker that owns the shard. */
void segment_set_proof(struct segment *segment, struct segment_proof proof);

/* ---- Holding a segment open ------------------------------------------------------------------ */

/*
 * Segments that take neither a descriptor nor their directory while nobody reads.
 *
 *     segment_new() --> idle --segment_hold()--> held: segment_group() and segment_table() work
 *                         ^---segment_release()----'
 *
 * The segments of a store are idle. A cursor holds the one that it reads. segment_open() returns a
 * segment with one hold, which may last until the last reference is dropped. What is not held stays
 * in the cache for a while: segment_cache.h.
 */

/** An idle segment with one reference, without a look at the disk. ERR_NO_MEMORY. */
MUST_CHECK enum err segment_new(const struct disk *disk, const char *dir, uint32_t shard,
                                const struct segment_info *info, struct segment **ret_segment);

/** As segment_open(), but the segment is idle. */
MUST_CHECK enum err segment_open_idle(const struct disk *disk, const char *dir, uint32_t shard,
                                      const struct segment_info *info,
                                      struct segment **ret_segment);

/** Keep the segment and its directory in memory. May block on the disk. The errors are those of
 * segment_open(); ERR_CORRUPT and ERR_IO flag it as damaged. */
MUST_CHECK enum err segment_hold(const struct segment *segment);
/** Once for each segment_hold() that worked. NULL is allowed. */
void segment_release(const struct segment *segment);

#endif
