/*
 * result.h - the answer of a query: gathered batch by batch, then put in order, then read through
 * millrace.h.
 *
 * Thread   The I/O thread's while it is gathered, then the caller's.
 */
#ifndef CLIENT_LIB_RESULT_H
#define CLIENT_LIB_RESULT_H

#include "client/millrace.h"
#include "storage/query/columns.h"
#include "storage/query/query.h"

struct millrace_result {
    struct columns columns; /* The rows in the order in which they came. */
    uint32_t *rows;         /* Owned: places of rows in `columns`, in the order of the result. */
    uint32_t row_count;
    uint32_t *order; /* Owned: numbers of columns, in the order of the result. */
    uint64_t stale_ms;
    struct query_state state; /* Zeroed unless query_tells_state(). */
};

/** Add the columns of one batch. ERR_LIMIT: the result would have too many rows; ERR_INVALID. */
MUST_CHECK enum err result_add(struct millrace_result *result, const uint8_t *bytes, size_t size);

/** The same, but a field becomes a float if it is one in any batch, as a sum of integers does that
 * exceeds 64 bits. */
MUST_CHECK enum err result_add_sums(struct millrace_result *result, const uint8_t *bytes,
                                    size_t size);

/** Drop all rows so far. */
void result_clear(struct millrace_result *result);

/**
 * Order rows by tags (absent first, then by bytes), then by time; columns by kind, tags by name,
 * fields as asked for or by name. Keeps `limit` rows, 0: all. ERR_NO_MEMORY.
 */
MUST_CHECK enum err result_order(struct millrace_result *result, const char *const *fields,
                                 size_t field_count, uint64_t limit);
/** Order only the columns. Rows stay in the order in which they came. It may be called again after
 * the columns have been replaced. ERR_NO_MEMORY. */
MUST_CHECK enum err result_keep(struct millrace_result *result, const char *const *fields,
                                size_t field_count);

/* These are for a result that is in order. */

/** Turn the order round if `descending`, then keep `limit` rows; 0: all. */
void result_cut(struct millrace_result *result, bool descending, uint64_t limit);
/** False: there is no such column. */
bool result_find(const struct millrace_result *result, enum column_kind kind, const char *name,
                 size_t *ret_column);
/** A tag or string, borrowed; empty if the row has none. */
struct slice result_text(const struct millrace_result *result, size_t row, size_t column);
/** The time of a row; 0 if it has none. */
int64_t result_time_ns(const struct millrace_result *result, size_t row);

/** Free what the result owns, and leave it empty. */
void result_fini(struct millrace_result *result);

#endif
