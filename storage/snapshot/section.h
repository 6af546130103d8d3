/*
 * section.h - rows of one table as columns, from a block in memory or from a segment.
 *
 *     head block --> its sections                   not sorted, rows may be there twice
 *     group      --> its chunks                     sorted, each row once, with an index
 *
 * Scans and merges read sources only through this: they open a source, go to a section, look at
 * what is known of it, and decode the columns that they need. The index of a group is read when the
 * group is opened, that of a field when it is asked for. A frame is read once, for all chunks of
 * the group.
 *
 * MIXED    A block may have sections with rows of many tables (storage/block/block_mixed.h). The
 *          function that opens it decides how they appear.
 * MASK     Values that a delete hides count as absent once the section is masked: section_mask.h.
 * ROWS     Besides its stored fields, each section has SECTION_ROW_FIELD, which needs no reading.
 * TRUST    All that is read is checked before it is used. ERR_CORRUPT says what is wrong.
 * Thread   One at a time for each reader.
 */
#ifndef STORAGE_SNAPSHOT_SECTION_H
#define STORAGE_SNAPSHOT_SECTION_H

#include "storage/block/block_reader.h"
#include "storage/segment/segment_cursor.h"
#include "storage/snapshot/snapshot.h"

/** The number of a boolean field that is true in every row, even in those that a mask hides. It is
 * not among section.fields, and has no packed form. */
#define SECTION_ROW_FIELD UINT32_MAX

/** This plus the number of a float field is a boolean field with the same rows, which tells whether
 * each value is a staleness marker. It has no name, no index and no packed form. */
#define SECTION_MARKERS (UINT32_C(1) << 31)

static inline bool section_is_markers(uint32_t field)
{
    return field >= SECTION_MARKERS && field != SECTION_ROW_FIELD;
}

/** What is known of a section before anything of it is decoded. */
struct section {
    struct slice table_key; /* Borrowed from the block or the catalog. */
    uint32_t rows, runs, fields;
    uint32_t series_min, series_max; /* All its ids are in this range. */
    int64_t time_min_ns, time_max_ns;
    /* Each series is there once, by ascending id, with strictly ascending times. Both ranges are
     * exact. */
    bool is_sorted;
    bool is_mixed; /* It may have rows of any table of its database. */
};

struct section_reader {
    const struct catalog_view *series; /* Borrowed, as the source. */
    const struct snapshot_source *source;
    uint32_t count; /* Sections of the open source. */
    uint32_t at;    /* The current section: see section_go(). */
    struct section section;
    const void *table; /* The same for all sections of a group. NULL: the source is a block. */

    /* If the source is a block: */
    struct block *block; /* Owned. */
    struct block_view view;
    struct slice only_key; /* Borrowed: the key of the one table that is wanted; or empty. */

    struct segment_cursor cursor;  /* If the source is a group. */
    struct segment_cursor *parked; /* Owned: those of other segments. See section_keep_open(). */
    uint32_t parked_count;

    struct section_mask *mask; /* Owned: section_mask.h. NULL until one is applied. */
    uint32_t masked;           /* The section that `mask` is for, plus 1; 0: none. */

    struct slice row_name; /* Borrowed. A caller that reads SECTION_ROW_FIELD sets its name. */
    /* The index of that field in the open group. It is made when it is first needed. */
    struct segment_stats row_stats[SEGMENT_GROUP_CHUNKS];
    bool has_row_stats;
};

/** A zeroed struct is valid. */
void section_fini(struct section_reader *reader);

/** Keep the last group of up to `segments` segments open, at least one, so that opening it again
 * reads nothing. Call it before the first open, and open nothing after an error. False: there is no
 * memory, and groups are read again. */
bool section_keep_open(struct section_reader *reader, uint32_t segments);

/** False: none of these series, whose ids ascend, is in the source. Nothing is unpacked for it. */
bool section_may_have(const struct snapshot_source *source, const uint32_t *ids, uint32_t count);
/** Start fetching the memory that section_may_have() will look at. */
void section_prefetch(const struct snapshot_source *source);

/** Open a source and close the one before. Mixed sections are split by table, which takes as long
 * as encoding them. ERR_CORRUPT, ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err section_open(struct section_reader *reader,
                                 const struct snapshot_source *source,
                                 const struct catalog_view *series);
/** As section_open(), but mixed sections stay as they are. */
MUST_CHECK enum err section_open_mixed(struct section_reader *reader,
                                       const struct snapshot_source *source,
                                       const struct catalog_view *series);
/** As section_open_mixed(), for a caller that selects series of one table. Sections of other tables
 * may be left out, and mixed ones have the key of this table. CATALOG_NONE: section_open(). */
MUST_CHECK enum err section_open_table(struct section_reader *reader,
                                       const struct snapshot_source *source,
                                       const struct catalog_view *series, uint32_t table);

/** Make section `at` the current one. reader->section describes it; all functions below read it. */
void section_go(struct section_reader *reader, uint32_t at);

/** Name (borrowed until the next open) and type of a field. */
struct segment_field section_field(const struct section_reader *reader, uint32_t field);

/** Advance *field to the first stored field from there on that may have values. A loop over them
 * costs nothing for those that a chunk lacks. ERR_END: there is none. */
MUST_CHECK enum err section_next_field(struct section_reader *reader, uint32_t *field);

/** How many rows have a field. The errors of section_open(), as all that follow. */
MUST_CHECK enum err section_values(struct section_reader *reader, uint32_t field,
                                   uint32_t *ret_values);
/** What the index says of a field, for this section and, in the array, for those after it. NULL:
 * there is no index. Borrowed until the next open. */
MUST_CHECK enum err section_stats(struct section_reader *reader, uint32_t field,
                                  const struct segment_stats **ret_stats);

/** The runs of rows, in their order: the id of each series, and how many rows it has. Both arrays
 * have room for section.runs. */
MUST_CHECK enum err section_read_runs(struct section_reader *reader, uint32_t *ids,
                                      uint32_t *counts);
/** The times of all rows. The array has room for section.rows. */
MUST_CHECK enum err section_read_times(struct section_reader *reader, int64_t *times_ns);
/** Read only the times of runs `first` to `end` - 1, and put them where section_read_times()
 * would. */
MUST_CHECK enum err section_read_some_times(struct section_reader *reader, uint32_t first,
                                            uint32_t end, int64_t *times_ns);
/** Read the values of rows `first` to `end` - 1 in the same way. */
MUST_CHECK enum err section_read_some_values(struct section_reader *reader, uint32_t field,
                                             uint32_t first, uint32_t end, uint8_t *present,
                                             uint64_t *values, const char **ret_strings);
/** The times as column_time_put() packed them. Borrowed until the next open. */
MUST_CHECK enum err section_packed_times(struct section_reader *reader, struct reader *ret_times);
/** The values of a field as column_put_values() packed them. The field must have some. Hidden
 * values are among them. Borrowed until the next open. Empty if they are packed together with those
 * of other sections. */
MUST_CHECK enum err section_packed(struct section_reader *reader, uint32_t field,
                                   struct reader *ret_values);
/** The values of a field, in the form of block_read_field(). */
MUST_CHECK enum err section_read_field(struct section_reader *reader, uint32_t field,
                                       uint8_t *present, uint64_t *values,
                                       const char **ret_strings);

/** The values of a stored field, in the form of block_read_present(). */
MUST_CHECK enum err section_read_present(struct section_reader *reader, uint32_t field,
                                         struct column_present *present);

/** At least the runs of the series `id_min` to `id_max`: block_read_series(). */
MUST_CHECK enum err section_read_some_runs(struct section_reader *reader, uint32_t id_min,
                                           uint32_t id_max, uint32_t *ids, uint32_t *counts,
                                           struct block_part *ret_part);

#endif
