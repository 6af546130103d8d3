/*
 * arrow_write.h - reads record batches as rows, for millrace_write_arrow() and arrow_import.c.
 *
 *     arrow_write_new() --> arrow_write_schema() --> arrow_write_visit() for each batch
 *
 * A batch may be visited any number of times. Visiting stores nothing, unless the visitor does.
 *
 * Owner    The table's name and the schema are borrowed until arrow_write_free().
 * Thread   The one that uses the client.
 */
#ifndef CLIENT_LIB_ARROW_ARROW_WRITE_H
#define CLIENT_LIB_ARROW_ARROW_WRITE_H

#include "client/lib/arrow/arrow_input.h"

enum { ARROW_WRITE_FIELDS_MAX = 8192 };

struct arrow_write {
    struct millrace *m;
    const char *table;
    /* The unit of a numeric time column. If 0, the column must hold int64 nanoseconds. */
    int64_t unit_ns;
    struct arrow_input *inputs; /* Owned: one for each column. */
    size_t count;
    const struct arrow_input *time, *tags[TAG_COUNT_MAX], *fields[ARROW_WRITE_FIELDS_MAX];
    size_t tag_count, field_count;
    /* Owned: maps the dictionary indexes of a row's tags to its series plus 1; NULL if unused. */
    uint32_t *known;
    uint64_t taken; /* Rows that the client has accepted. */

    /* The following members describe the row that is being visited. */
    uint64_t row; /* Its number in the stream. The caller may rewind it. */
    uint32_t series;
    int64_t time_ns;
    size_t value_count;
    struct millrace_value values[ARROW_WRITE_FIELDS_MAX];
    uint16_t places[ARROW_WRITE_FIELDS_MAX]; /* The index of each value in `fields`. */
};

typedef enum err (*arrow_write_visitor)(struct arrow_write *writing, void *ctx);

/** Returns ERR_INVALID if the layout is incomplete or the stream is released, or ERR_NO_MEMORY. */
MUST_CHECK enum err arrow_write_new(struct millrace *m, const struct millrace_layout *layout,
                                    const struct ArrowArrayStream *stream,
                                    struct arrow_write **ret_writing);
/** Free `writing`, which may be NULL, and turn the outcome into that of a public function. */
enum millrace_code arrow_write_free(struct millrace *m, struct arrow_write *writing, enum err err,
                                    uint64_t *ret_rows);

/** Give each column its role. ERR_INVALID, ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err arrow_write_schema(struct arrow_write *writing,
                                       const struct millrace_layout *layout,
                                       const struct ArrowSchema *schema);

/** Bind the inputs to a batch, as a visit does. Returns ERR_INVALID if it does not match the
 * schema. */
MUST_CHECK enum err arrow_write_bind(struct arrow_write *writing, const struct ArrowArray *batch);
/** Visit each row that has a value. Without `reads_values`, visit each row that has a timestamp.
 * Errors have the row's number: ERR_INVALID, ERR_CANCELED, and those of the visitor. */
MUST_CHECK enum err arrow_write_visit(struct arrow_write *writing, const struct ArrowArray *batch,
                                      bool reads_values, arrow_write_visitor visitor, void *ctx);
/** The visitor that passes the row to millrace_write(), in pieces if it has too many values. */
MUST_CHECK enum err arrow_write_row(struct arrow_write *writing, void *ctx);

/** Return ERR_IO for a call of the stream that failed with the errno `number`. */
enum err arrow_write_stream_error(struct ArrowArrayStream *stream, int number);

#endif
