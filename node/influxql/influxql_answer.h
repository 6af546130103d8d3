/*
 * influxql_answer.h - results as InfluxDB 1.x writes them: JSON, JSON in chunks, or CSV.
 *
 *     answer = { result }, end       result = { series }, result       series = series, { row }
 *
 * Each call only appends to `out`, so its owner may take the bytes away between any two. JSON is
 * valid whatever the texts hold. A lack of memory shows in `out.failed`.
 *
 * Thread   One.
 */
#ifndef NODE_INFLUXQL_INFLUXQL_ANSWER_H
#define NODE_INFLUXQL_INFLUXQL_ANSWER_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

/** Zeroed, but for the first three members, it is ready for use. */
struct influxql_answer {
    bool csv, pretty;
    uint32_t chunk_rows; /* Rows in one object of JSON at most; 0: all results are one object. */
    struct bytes out;    /* The owner frees it. */
    uint32_t results;    /* Number of results that are complete. */
    /* The writer's own: */
    uint32_t depth;             /* Brackets that are open. */
    uint64_t rows;              /* Of the open series, in this chunk. */
    bool has_table;             /* CSV: a header was written. */
    struct slice name;          /* Of the open series. */
    const char *const *columns; /* Of the open series; NULL: the result has none yet. */
};

struct influxql_cell {
    struct slice text;
    bool bare; /* It is a number or a boolean, as JSON writes it. */
};

/** Begin a series. `name` may be empty; `columns` end with NULL, and are the same for all series of
 * a result. Both are borrowed until the result ends. */
void influxql_answer_series(struct influxql_answer *answer, struct slice name,
                            const char *const *columns);
/** Add a row: a cell for each column. */
void influxql_answer_row(struct influxql_answer *answer, const struct influxql_cell *cells);
/** End the result of a statement. "" stands for no warning, and for no error. */
void influxql_answer_result(struct influxql_answer *answer, const char *warning, const char *error);
void influxql_answer_end(struct influxql_answer *answer);

/** Replace all that is written by an error of the whole request. */
void influxql_answer_refuse(struct influxql_answer *answer, const char *error);

#endif
