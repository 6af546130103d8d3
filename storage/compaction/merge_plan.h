/*
 * merge_plan.h - what is in the sources to merge, and how to cut it into slices that fit memory.
 *
 * Sources and segments name series by ID, but a merge indexes its arrays by their positions in the
 * catalog (catalog.h), which have no holes. All forgotten series share one more position after the
 * last, which never gets a row.
 *
 * Private to merge*.c.
 */
#ifndef STORAGE_COMPACTION_MERGE_PLAN_H
#define STORAGE_COMPACTION_MERGE_PLAN_H

#include "storage/base/key_index.h"
#include "storage/catalog/catalog_deleted.h"
#include "storage/compaction/merge.h"
#include "storage/snapshot/section.h"

enum { MERGE_MARK_OMITTED = UINT16_MAX }; /* The filter leaves the series' table out. */

struct merge_table {
    uint32_t number;
    uint16_t mark;   /* Differs from those of the other tables; 0: they are too many. */
    uint32_t layout; /* The plan's `layout_serial` when it last got rows of a mixed section. */
    uint64_t rows;
    uint64_t items; /* What its rows are copied as: themselves, or their values (merge_values.h). */
    /* Of the sections that have some of these rows: */
    uint64_t runs, section_rows, section_points;
    uint64_t text_bytes;          /* Bytes of all strings, roughly. */
    struct segment_field *fields; /* Owned, as their names are. */
    uint32_t field_count, field_capacity;
    struct key_index by_name; /* Owned: the places of all fields. It is empty if they are few. */
    /* The fewest fields, without strings, that all rows of one section have. */
    uint32_t shared_min;
    enum segment_form form; /* How its rows are copied. */
    uint32_t words;         /* How many words an item takes. */
    bool omits_fields;      /* Its rows are written without values: WIDE in merge.h. */
};

/** The source that is being read, and the runs of its current section. */
struct merge_source {
    struct section_reader reader;
    uint32_t *ids, *counts; /* Owned: series and rows of each run, for up to `runs_max` runs. */
    uint32_t runs_max;
    const uint32_t *positions; /* Those of `ids`. Borrows `found`, or `ids` if they are equal. */
    uint32_t *found;           /* Owned: like `ids`, but only used if the catalog has holes. */
    bool has_forgotten;        /* Some of the runs that were read are of forgotten series. */
    /* What is read of the section. Rows in random order put a part of every block into every slice,
     * and only that part is decoded. */
    struct block_part part;
    int64_t *times_ns; /* Owned: for each row of the section its time: merge_hidden.h. */
    uint8_t *deleted;  /* Owned: for each row of the section 1 if it is hidden: merge_hidden.h. */
    uint32_t rows_max; /* For how many rows there is room in both. */
    bool has_deleted;  /* Some row of the section may be hidden: `deleted` is filled in. */
    /* Owned, after merge_plan_reserve_present(): one field, and a number for each row. */
    struct column_present present;
    uint32_t *widths;
    uint32_t present_max; /* The rows that those arrays can take. */
};

struct merge_plan {
    const struct snapshot_source *sources; /* Borrowed, in log order. */
    uint32_t source_count;
    const struct catalog_view *series; /* Borrowed. */
    struct merge_filter filter;
    struct catalog_deleted *deleted; /* Owned: of the filter's tombstones. */
    size_t memory;                   /* Bytes for copied rows: merge.h. */
    uint64_t slice_bytes; /* A slice ends with this many, so that all are of about one size. */
    struct merge_control control;
    uint32_t *rows; /* Owned: by position, how many rows it has. */
    /* By position, how many items it has, or UINT32_MAX if more. Owned, unless it is `rows`. */
    uint32_t *items;
    /* Whether sources are read with their mixed sections (merge_mixed.h), and some has one. Deletes
     * and sparse tables need a section for each table. */
    bool keeps_mixed, has_mixed;
    /* The fields of the last mixed section, and a number that changes with them. */
    struct bytes layout;
    uint32_t layout_serial;
    uint32_t *order; /* Owned: positions with rows, in the order of (table, ID). */
    uint32_t order_count;
    /* Owned, only while rows are counted: by position, the `mark` of the table that the catalog
     * has confirmed; 0: none; MERGE_MARK_OMITTED. Rows in random order would
     * otherwise need a lookup each. */
    uint16_t *marks;
    uint32_t *table_at;          /* Owned: by table position, its place in `tables`. */
    struct merge_table **tables; /* Owned: those with rows, in the order of their numbers. */
    uint32_t table_count;
    uint32_t next;          /* Where in `order` the next slice begins. */
    struct merge_cut *cuts; /* Owned: how the series at `next` is cut, if it is too large. */
    uint32_t cut_count, cut_next, cut_capacity;
};

/** Series that are merged together: order[first] to order[end - 1] of the plan. */
struct merge_slice {
    uint32_t first, end;
    uint64_t items;
    int64_t from_ns, to_ns; /* Only rows from the first to the last time, both included. */
    bool cut;               /* The slice is a part of one series that is too large. */
};

MUST_CHECK enum err merge_plan_init(struct merge_plan *plan, const struct snapshot_source *sources,
                                    uint32_t count, const struct catalog_view *series,
                                    const struct merge_filter *filter, size_t memory,
                                    const struct merge_control *control);
void merge_plan_fini(struct merge_plan *plan);

/** Let the caller pause, and ask whether to go on. ERR_CANCELED: the merge was canceled. */
MUST_CHECK enum err merge_plan_go_on(const struct merge_plan *plan);

/** The memory that an item of a table takes in a slice. */
uint64_t merge_plan_item_bytes(const struct merge_table *table);

/** The next slice. ERR_END after the last. */
MUST_CHECK enum err merge_plan_next(struct merge_plan *plan, struct merge_slice *ret_slice);

/** The position of all forgotten series. */
static inline uint32_t merge_plan_forgotten(const struct merge_plan *plan)
{
    return plan->series->series;
}

/** The place in `tables` of a table that has one, by its number. */
uint32_t merge_plan_place(const struct merge_plan *plan, uint32_t table);
/** The same for the table of the series at a position, which has rows. */
uint32_t merge_plan_place_of(const struct merge_plan *plan, uint32_t position);

/** The place of a field in the table, or UINT32_MAX. `hint`: where to look first. */
uint32_t merge_plan_field(const struct merge_table *table, const struct segment_field *field,
                          uint32_t hint);

/* ---- Sources ------------------------------------------------------------------------------- */

/** Open a source in place of the one before. `verify`: also check the CRC of a block's body. */
MUST_CHECK enum err merge_plan_open(const struct merge_plan *plan,
                                    const struct snapshot_source *from, bool verify,
                                    struct merge_source *source);
/** Read at least the current section's runs of the series `id_min` to `id_max` into source->ids,
 * `positions`, `counts` and `part`. ERR_CORRUPT: the catalog has never had an id. */
MUST_CHECK enum err merge_plan_runs(const struct merge_plan *plan, struct merge_source *source,
                                    uint32_t id_min, uint32_t id_max);
/** Make source->present and source->widths large enough for the current section. ERR_NO_MEMORY. */
MUST_CHECK enum err merge_plan_reserve_present(struct merge_source *source);
/** Whether the source may have rows of the slice, whose ids are from id_min to id_max. */
bool merge_plan_has(const struct snapshot_source *source, const struct merge_slice *slice,
                    uint32_t id_min, uint32_t id_max);
/** Add to an error the source in which it was found. */
MUST_CHECK enum err merge_plan_wrap(enum err err, const struct merge_source *source);
void merge_plan_close(struct merge_source *source);

#endif
