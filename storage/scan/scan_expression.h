/*
 * scan_expression.h - evaluates a program of row_filter.h, a column at a time.
 *
 *     host = 'a' OR usage > 90   --series of a-->  true
 *                                --series of b-->  false OR usage > 90   --columns-->  a vector
 *
 * The parts that depend only on tags are folded into constants for each series. What remains is its
 * *variant* of the program. Most series share a few variants, which are remembered, so that the
 * rows of many series can be evaluated together.
 *
 * Each step then runs over up to SCAN_VECTOR_ROWS rows (scan_vector.h). If the left side of an AND
 * or OR decides all of them, the right side is skipped, and its fields are not requested. The same
 * steps can run on the bounds of the fields instead, which decides many chunks without decoding.
 *
 * Memory   A scan_vector_buffer for each level of the program's stack. With both tags and fields,
 *          also a byte for each series of the shard.
 * Time     It calls scan_check() as its work adds up, and returns its errors.
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_EXPRESSION_H
#define STORAGE_SCAN_SCAN_EXPRESSION_H

#include "storage/catalog/catalog.h"
#include "storage/query/scan_limits.h"
#include "storage/scan/scan_vector.h"

struct scan_expression;

/** For how many rows an expression is true. SOME also stands for "unknown". */
enum scan_filter_rows { SCAN_FILTER_NONE, SCAN_FILTER_SOME, SCAN_FILTER_ALL };

/** Stands for the rows' timestamps in place of a position in scan_expression_fields(). */
#define SCAN_EXPRESSION_TIME UINT32_MAX

/** Compile a program, which is untrusted. It and `limits` are borrowed until the expression is
 * freed. Errors: those of row_filter_check() and pattern_new(); ERR_LIMIT: it has more than
 * QUERY_FIELDS_MAX fields. */
MUST_CHECK enum err scan_expression_new(struct slice program, const struct scan_limits *limits,
                                        struct scan_expression **ret_expression);
void scan_expression_free(struct scan_expression *expression); /* NULL is allowed. */

/** The fields that the program names, each once and NUL-terminated. They are borrowed. */
const struct slice *scan_expression_fields(const struct scan_expression *expression,
                                           uint32_t *ret_count);

/** Whether the program has only operators that are cheap and read no timestamps, so that it does no
 * harm to evaluate rows that nobody needs. */
bool scan_expression_is_plain(const struct scan_expression *expression);

/* ---- Series -------------------------------------------------------------------------------- */

/** Select the series that the functions below evaluate, and report what its tags alone decide. A
 * program without tags needs no selection. ERR_CORRUPT, ERR_NO_MEMORY; those of pattern_test(). */
MUST_CHECK enum err scan_expression_series(struct scan_expression *expression,
                                           const struct catalog_view *view, uint32_t id,
                                           enum scan_filter_rows *ret_rows);

/** Whether a series is known to have the variant of the selected one. CATALOG_NONE: all have. */
bool scan_expression_covers(const struct scan_expression *expression, uint32_t id);

/* ---- Rows ---------------------------------------------------------------------------------- */

/** Provides a field for the rows that are being evaluated: as SCAN_VECTOR_VALUES, or as a constant
 * null. For SCAN_EXPRESSION_TIME, only `bits` has to be set. The arrays are borrowed for as long as
 * the result. */
typedef enum err (*scan_expression_cb)(void *arg, uint32_t field, struct scan_vector *ret_vector);

/**
 * Compute the values of 1 to SCAN_VECTOR_ROWS rows. The result is borrowed until the next call for
 * this expression. It may have any form: scan_vector_at() reads one value, and
 * scan_vector_truth() makes it a mask.
 *
 * Errors   those of `load` and pattern_test()
 */
MUST_CHECK enum err scan_expression_run(struct scan_expression *expression, uint32_t rows,
                                        scan_expression_cb load, void *arg,
                                        struct scan_vector *ret_vector);

/* ---- Bounds -------------------------------------------------------------------------------- */

/** What is known about a field in some rows, without decoding it. */
struct scan_bounds {
    uint32_t type;     /* An enum field_type; 0: no row has the field. */
    bool has_extremes; /* Whether `min` and `max` are set. They do not cover NaNs. */
    bool may_be_null, may_be_nan;
    uint64_t min, max;
};

typedef struct scan_bounds (*scan_expression_bounds_cb)(void *arg, uint32_t field);

/** For how many rows within these bounds the expression is true. */
MUST_CHECK enum err scan_expression_bound(struct scan_expression *expression,
                                          scan_expression_bounds_cb bounds, void *arg,
                                          enum scan_filter_rows *ret_rows);

#endif
