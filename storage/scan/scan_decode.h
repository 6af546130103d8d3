/*
 * scan_decode.h - go through a snapshot's sections, and find the rows of a region in them.
 *
 *     series  hi |          .---------.
 *                |          | region  |        one step of a scan: some of the matching series,
 *             lo |          '---------'        some of the time
 *                '------------------------- time
 *                          from     last
 *
 * The caller is called for each section (section.h) that overlaps the region, in log order. It may
 * look at what the index says, ask for the runs of rows that are in the region, and decode their
 * times and fields. The run of a chunk with one series is known from the index, without decoding. A
 * section is decoded once for each region, so a scan makes regions as large as its memory allows.
 *
 * STRIDES   Where rows come at fixed intervals, their runs are found from strides (column_time.h),
 *           and the time of each row is only computed if the caller needs it.
 * MARKERS   A later reading must overwrite a marker, so a marker field (marker.h) is read as false
 *           where its field has a reading. Callers drop those values once rows are merged, as they
 *           do with NaNs.
 * COLUMNS   Fields have the same number during the whole scan: their position in the query's list,
 *           or the order in which they are found. A digest reads all tables, so there a column is a
 *           table, a name and a type.
 *
 * Thread    The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_DECODE_H
#define STORAGE_SCAN_SCAN_DECODE_H

#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/block/block_arena.h"
#include "storage/block/key_map.h"
#include "storage/catalog/catalog_deleted.h"
#include "storage/codec/column_time.h"
#include "storage/scan/scan.h"
#include "storage/scan/scan_match.h"
#include "storage/snapshot/section.h"

struct scan_region {
    uint32_t lo, hi;          /* Series: positions lo to hi - 1 in match->ids. */
    int64_t from_ns, last_ns; /* Times, both inclusive. */
    const bool *only;         /* By slot: only series with only[slot] == want. NULL: all series. */
    bool want;                /* See `only`. */
    const bool *pass;         /* By source of the snapshot: true to skip it. NULL: skip none. */
};

/** Rows of one series in the current section, their times strictly ascending. */
struct scan_run {
    uint32_t slot;  /* The series: ids[region.lo + slot]. */
    uint32_t start; /* The first row of the run in the section. */
    uint32_t rows;
    int64_t first_ns, last_ns; /* Times of its first and last row. */
};

struct scan_column {
    struct slice name;    /* Borrowed from the query or the arena. */
    enum field_type type; /* 0: the query lists it, but no section had it yet. */
    bool is_marker;       /* It is a marker field. */
};

#define SCAN_COLUMN_NONE UINT32_MAX

/** A field of the current section that the query asks for. */
struct scan_field {
    uint32_t field; /* The field's position in the section. */
    uint32_t
        column; /* Its position in `columns`; SCAN_COLUMN_NONE until it is seen with a value. */
    enum field_type type;
    uint32_t values;                   /* How many rows have it; 0: skip it. */
    const struct segment_stats *stats; /* Borrowed: what the index says of it in this section and
                                          those after it. NULL: there is no index. */
};

struct scan_decode {
    const struct snapshot *snapshot;  /* Borrowed. */
    const struct query *query;        /* Borrowed. NULL: all tables, all fields. */
    const struct scan_limits *limits; /* Borrowed. */
    const struct scan_match *match;   /* Borrowed. */

    struct scan_column *columns; /* Owned. */
    uint32_t column_count, column_capacity;
    bool has_markers;         /* One of the columns is a marker field. */
    uint32_t hidden_count;    /* So many columns at the end are read only for the filter. */
    struct block_arena arena; /* The memory of `names`. */
    struct key_map names;     /* Numbers of columns by name, or positions in `listed`. */
    uint32_t *listed; /* In the arena: the column of each name of a long list of fields, or NULL. */
    struct bytes name; /* For building a key of `names`. */

    struct catalog_deleted *deleted; /* Owned. NULL until a tombstone is met. */

    struct scan_region region;

    /* The current section, for the callback. */
    const struct snapshot_source *source;
    struct section_reader reader;
    uint32_t section_rows;
    uint32_t done; /* 1. The callback sets it to more if it has also dealt with later sections. */

    uint32_t rows_max; /* For how many rows there is room in the arrays below. */

    /* Set by scan_decode_runs(). The arrays are owned. */
    uint32_t kept; /* Rows of all runs together. */
    uint32_t run_count;
    struct scan_run *runs;
    uint32_t first_row, end_row; /* All runs are in rows first_row to end_row - 1. */
    uint32_t *ids, *counts;      /* By run of the section: its series, later its slot; its rows. */
    struct column_time_stride *strides; /* Exactly the rows of `runs`. Each `run` indexes `ids`. */
    uint32_t stride_count;              /* 0: the times are irregular, or have not been read. */

    int64_t *times_ns; /* Owned: by row of the section, for the runs' rows. */
    bool has_times;    /* Whether `times_ns` is read. */
    uint8_t *present;  /* Owned: for the callback, to read a field into. */
    uint64_t *bits;    /* Owned: for the callback, to read a field into. */

    struct scan_field *asked; /* Owned: scan_decode_fields() sets their `values` and `stats`. */
    uint32_t asked_count, asked_capacity;
    const void
        *asked_of; /* The reader's `table` for which `asked` was made; NULL: make it again. */
};

/** Called once for each section that overlaps the region and has fields that are asked for. */
typedef enum err (*scan_decode_cb)(void *arg, struct scan_decode *decode);

/** `match` is what scan_match_find() found for `query`. ERR_NO_MEMORY. */
MUST_CHECK enum err scan_decode_init(struct scan_decode *decode, const struct snapshot *snapshot,
                                     const struct query *query, const struct scan_limits *limits,
                                     const struct scan_match *match);
void scan_decode_fini(struct scan_decode *decode);

/** The column of a field with this stored name. SCAN_COLUMN_NONE: the query does not read it, or
 * lists no fields and has not met it yet. The query must not be NULL. */
uint32_t scan_decode_column(const struct scan_decode *decode, struct slice name);

/** After scan_decode_fields(), for rows that need no merging: set `values` to 0 for each marker
 * field whose index rules out a NaN. *ret_has_values tells whether any field is left to read. */
MUST_CHECK enum err scan_decode_skip_markers(struct scan_decode *decode, bool *ret_has_values);

/** Whether a source and a region may have rows in common, by their series, times and tables. */
bool scan_decode_overlaps(const struct scan_decode *decode, const struct scan_region *region,
                          const struct snapshot_source *source);

/**
 * Call `section` for all sections that overlap.
 *
 * Errors  those of `section`; ERR_CORRUPT and ERR_IO naming the source; ERR_CANCELED, ERR_TIMEOUT;
 *         ERR_TYPE_CONFLICT; ERR_NO_MEMORY
 */
MUST_CHECK enum err scan_decode_region(struct scan_decode *decode, const struct scan_region *region,
                                       scan_decode_cb section, void *arg);

/** Whether the scan still needs a source that overlaps. */
typedef bool (*scan_decode_needs)(void *arg, const struct scan_decode *decode,
                                  const struct snapshot_source *source);

/** As scan_decode_region(), but from the newest source to the oldest, and only for sources that are
 * needed. */
MUST_CHECK enum err scan_decode_backwards(struct scan_decode *decode,
                                          const struct scan_region *region, scan_decode_needs needs,
                                          scan_decode_cb section, void *arg);

/** In the callback: whether the section has an index, and all its times are in the region. Then
 * what the index says of a series is true of its rows in the region. */
bool scan_decode_is_whole(const struct scan_decode *decode);

/** In the callback: whether a delete may hide rows of the section. */
bool scan_decode_has_hidden(const struct scan_decode *decode);

/** In the callback: find the rows that are in the region. ERR_CORRUPT, ERR_IO. */
MUST_CHECK enum err scan_decode_runs(struct scan_decode *decode);

/** In the callback: the slot of a series; region.hi - region.lo if it is not in the region. */
uint32_t scan_decode_slot(const struct scan_decode *decode, uint32_t id);

/** The first of `rows` ascending times that is at least `time_ns`; `rows` if there is none. */
uint32_t scan_decode_find_time(const int64_t *times_ns, uint32_t rows, int64_t time_ns);

/** In the callback: read the times of all runs as strides if they are regular, and otherwise as
 * scan_decode_times() does. ERR_CORRUPT, ERR_IO. */
MUST_CHECK enum err scan_decode_strides(struct scan_decode *decode);

/** In the callback: decode the times of all runs, unless they are there. ERR_CORRUPT, ERR_IO. */
MUST_CHECK enum err scan_decode_times(struct scan_decode *decode);

/** In the callback: find the column of each field, and how many values it has, for `sections`
 * sections from the current one on. More than one section needs an index. ERR_TYPE_CONFLICT,
 * ERR_CORRUPT, ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err scan_decode_fields(struct scan_decode *decode, uint32_t sections);

#endif
