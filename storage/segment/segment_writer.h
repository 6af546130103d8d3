/*
 * segment_writer.h - write a segment from rows that come in its order.
 *
 *     table --> series --> rows --> chunk (segment_pack.h) --> group --> file
 *
 * CHUNKS   A series with half a chunk of rows or more gets chunks of its own, of about equal size,
 *          so that the index can answer questions about it. Smaller series share chunks, and are
 *          not split.
 * MEMORY   A group is written as soon as it has 64 chunks or some MiB of columns. Only 64
 *          bytes for each group and the names of fields are kept for the directory.
 * CACHE    The file is synced at intervals, and synced bytes leave the page cache, so that a seal
 *          does not evict what queries use.
 *
 * Thread   One at a time. Blocks on the disk.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_WRITER_H
#define STORAGE_SEGMENT_SEGMENT_WRITER_H

#include <string.h>

#include "storage/codec/column.h"
#include "storage/segment/segment.h"

struct segment_writer;

/** Start DIR/NAME.tmp, in a `version` from 3 on. Only number, first_index and last_index of `info`
 * are used. `codec`, 3 to 5, is the highest one to try if the version has it. ERR_IO,
 * ERR_DISK_FULL, ERR_NO_MEMORY. */
MUST_CHECK enum err segment_writer_new(const struct disk *disk, const char *dir, uint32_t shard,
                                       const struct segment_info *info, uint16_t version,
                                       enum column_codec codec, struct segment_writer **ret_writer);
void segment_writer_free(struct segment_writer *writer); /* NULL is allowed. */

/** How the writer gets the rows of a table: see below. The file is the same for each form. */
enum segment_form {
    SEGMENT_FORM_BITS,     /* For up to SEGMENT_BITS_FIELDS_MAX fields. */
    SEGMENT_FORM_COMPLETE, /* For 1 to SEGMENT_COMPLETE_FIELDS_MAX fields, none of them a string. */
    SEGMENT_FORM_VALUES,
};

/** Begin a table, whose number is higher than all before. Its fields are borrowed until it ends.
 * ERR_LIMIT: it has more than SEGMENT_FIELDS_MAX fields; ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY. */
MUST_CHECK enum err segment_writer_table(struct segment_writer *writer,
                                         const struct segment_table *table, enum segment_form form);
/** End the current table, if there is one. ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY. */
MUST_CHECK enum err segment_writer_end_table(struct segment_writer *writer);

/**
 * Begin a series, whose id is higher than all before in the table. Calling it again with the same
 * id changes nothing.
 *
 * rows     how many rows it has, or a few more. It decides where chunks end
 * Errors   ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY
 */
MUST_CHECK enum err segment_writer_series(struct segment_writer *writer, uint32_t id,
                                          uint64_t rows);

/**
 * Add rows of the series. Each has a later time than all before it.
 *
 * rows   `count` rows in sequence, in the form described below
 * texts  for each field of the table that is a FIELD_STRING, the text that its values point into
 */
MUST_CHECK enum err segment_writer_rows(struct segment_writer *writer, const uint64_t *rows,
                                        const char *const *texts, uint32_t count);

/** A value of a row in SEGMENT_FORM_VALUES. */
struct segment_value {
    int64_t time_ns;
    uint32_t field; /* SEGMENT_NO_FIELD: this stands for a row without values. */
    uint32_t size;  /* The bytes of a string. */
    union {
        uint64_t bits;
        const char *text; /* Borrowed: those bytes. */
    };
};

#define SEGMENT_NO_FIELD UINT32_MAX

/** As segment_writer_rows(), for SEGMENT_FORM_VALUES. Values with the same time are one row, and
 * have different fields. A call has whole rows. */
MUST_CHECK enum err segment_writer_values(struct segment_writer *writer,
                                          const struct segment_value *values, uint32_t count);

/** Rows so far. A segment without rows cannot be finished. */
uint64_t segment_writer_count(const struct segment_writer *writer);

/** Write directory and footer, sync, rename the file and sync the folder. *ret_info gets all that
 * the file decides. After an error the file may exist under either name. */
MUST_CHECK enum err segment_writer_finish(struct segment_writer *writer,
                                          struct segment_info *ret_info);

/* ---- Rows ------------------------------------------------------------------------------------ */

/*
 * The writer takes each row as 64-bit words.
 *
 *     time | bits: which fields it has, 64 a word | values: a word a field, in the table's order
 *
 * A value is its bits; for a string, its place in a text that is kept separately (column_string.h).
 * If the row does not have the field, the word is undefined. A row is in one piece because rows are
 * moved one by one into the order of series: that touches one or two cache lines for each row, not
 * one for each field.
 *
 * A *complete* row has every field, and so needs no bits. With one field, that saves a third.
 *
 *     time | values
 *
 * Both take a word for each field of the table. Rows that have only a few of them are therefore
 * given as a list of their values: struct segment_value.
 */

enum { SEGMENT_COMPLETE_FIELDS_MAX = 64, SEGMENT_BITS_FIELDS_MAX = 1024 };

/** Words that have the bits. */
static inline uint32_t segment_row_bits(uint32_t fields)
{
    return (fields + 63) / 64;
}

/** Words of a whole row. */
static inline uint32_t segment_row_words(uint32_t fields)
{
    return 1 + segment_row_bits(fields) + fields;
}

/** The word that has the value of a field. */
static inline uint32_t segment_row_at(uint32_t fields, uint32_t field)
{
    return 1 + segment_row_bits(fields) + field;
}

/** Copy two words of each of two rows into two columns, or the reverse: a[0] and b[0] go to
 * `ret_first`, a[1] and b[1] to `ret_second`. */
static inline void segment_row_turn(const uint64_t *a, const uint64_t *b, uint64_t *ret_first,
                                    uint64_t *ret_second)
{
    uint64_t __attribute__((vector_size(2 * sizeof(uint64_t)))) x, y, first, second;

    memcpy(&x, a, sizeof x);
    memcpy(&y, b, sizeof y);
    first = (__typeof__(x)){x[0], y[0]};
    second = (__typeof__(x)){x[1], y[1]};
    memcpy(ret_first, &first, sizeof first);
    memcpy(ret_second, &second, sizeof second);
}

static inline bool segment_row_has(const uint64_t *row, uint32_t field)
{
    return row[1 + field / 64] >> field % 64 & 1;
}

static inline void segment_row_set(uint64_t *row, uint32_t field)
{
    row[1 + field / 64] |= (uint64_t)1 << field % 64;
}

#endif
