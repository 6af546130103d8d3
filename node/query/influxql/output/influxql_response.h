/*
 * influxql_response.h - writes the results of statements, in a form that the caller chooses.
 *
 *     response = { result }, end       result = { series }, result       series = series, { row }
 *
 * A *form* implements these calls for one output format, such as JSON or CSV. Subqueries and SELECT
 * INTO have forms too, which store the rows instead.
 *
 * Each call only appends to `out`, so its owner may remove the bytes between any two calls. JSON
 * output is valid whatever the strings contain. A failed allocation sets `out->failed`.
 *
 * Thread   One at a time.
 */
#ifndef NODE_QUERY_INFLUXQL_OUTPUT_INFLUXQL_RESPONSE_H
#define NODE_QUERY_INFLUXQL_OUTPUT_INFLUXQL_RESPONSE_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/query/points.h"
#include "storage/text/time_zone.h"

/** The type of a cell is one of these, or an enum field_type, whose values lie between them. */
enum { INFLUXQL_CELL_NULL = 0, INFLUXQL_CELL_TIME = FIELD_TYPE_END };

/** A NaN is written as null, and so is an infinity in the forms that cannot express it. */
struct influxql_cell {
    uint32_t type;
    int32_t offset_s; /* For a time: its zone's offset from UTC at that moment. */
    union {
        uint64_t bits; /* As in struct column. A time is in ns. */
        struct slice text;
    };
};

struct influxql_series {
    struct slice name;      /* It may be empty. */
    const struct tag *tags; /* Sorted by name. */
    uint32_t tag_count;
    const char *const *columns; /* The list ends with NULL. */
};

/** Rows of a series as columns, of which the first is the time. Everything is borrowed. */
struct influxql_run {
    uint32_t count;
    const int64_t *times_ns;
    const struct time_zone *zone; /* The zone in which times are shown, or NULL for UTC. */
    const struct points *values;
    const uint32_t *terms;       /* For each column after the time, its index in `values`. */
    size_t out_max;              /* No further row is written once `out` has this size. */
    struct influxql_cell *cells; /* Scratch space for one row. */
};

/** What all series of a SELECT will look like. */
struct influxql_shape {
    bool several_tables;        /* FROM has a regular expression, or more than one source. */
    const char *const *tags;    /* The list ends with NULL. */
    const char *const *columns; /* The list ends with NULL. */
    const uint8_t *types;       /* For each column, the type of its cells or INFLUXQL_COLUMN_TAG. */
};

enum { INFLUXQL_COLUMN_TAG = INFLUXQL_CELL_TIME + 1 };

enum { INFLUXQL_WARNINGS_MAX = 4 };

struct influxql_response;

/** An output format. Its first four functions implement those of the same names below. */
struct influxql_form {
    void (*series)(struct influxql_response *response, const struct influxql_series *series);
    void (*row)(struct influxql_response *response, const struct influxql_cell *cells);
    void (*result)(struct influxql_response *response, enum err code, const char *error);
    void (*end)(struct influxql_response *response);
    void (*fini)(struct influxql_response *response); /* Frees `own`. It may be NULL. */
    /* A result can be retracted by truncating `out` and setting `series` to 0. */
    bool can_retract;
    bool encodes; /* The size of `out` says little about the number of its cells. */
    /* Called before the first series of a SELECT, and again if that restarts. It may be NULL. */
    void (*shape)(struct influxql_response *response, const struct influxql_shape *shape);
    /* Implements influxql_response_run(). If it is NULL or takes no row, `row` gets one. */
    uint32_t (*run)(struct influxql_response *response, const struct influxql_run *run,
                    uint32_t first);
};

/** The output options that the client chooses. */
struct influxql_style {
    const struct influxql_form *form;
    bool pretty;
    /* The most rows in one JSON object. With 0, all results form one object. */
    uint32_t chunk_rows;
    int64_t epoch_ns; /* The unit of timestamps. 0 means RFC 3339 in JSON, and ns in CSV. */
};

/** To start a response, set the first two members and zero the rest. */
struct influxql_response {
    struct influxql_style style;
    struct bytes *out; /* Borrowed. */
    bool is_short;     /* The series of the open result share a chunk. */
    /* These describe the state before the current call of the form: */
    uint32_t results;
    uint64_t series; /* The number of series begun in the open result. */
    uint32_t warning_count;
    char warnings[INFLUXQL_WARNINGS_MAX][ERR_DETAIL_MAX]; /* The warnings of the open result. */
    /* The number of columns in the current series. */
    uint32_t column_count;
    void *own; /* Private to the form. */
};

void influxql_response_fini(struct influxql_response *response);

/** Begin a series, which is written even if no row follows. Nothing stays borrowed. */
void influxql_response_series(struct influxql_response *response,
                              const struct influxql_series *series);
/** Go on with a series that an earlier response began. This writes nothing. */
static inline void influxql_response_continue(struct influxql_response *response,
                                              uint32_t column_count)
{
    response->column_count = column_count;
    response->series++;
}
/** Add a row, with one cell for each column. */
static inline void influxql_response_row(struct influxql_response *response,
                                         const struct influxql_cell *cells)
{
    response->style.form->row(response, cells);
}
/** Add rows of a run, from row `first` on: at least one, and as many more as the form chooses.
 * Returns the row after the last one that it took. */
uint32_t influxql_response_run(struct influxql_response *response, const struct influxql_run *run,
                               uint32_t first);
/** Put one row of a run into run->cells. */
void influxql_response_cells(const struct influxql_response *response,
                             const struct influxql_run *run, uint32_t row);
/** The offset from UTC with which a time of a run is shown. */
int32_t influxql_response_offset_s(const struct influxql_response *response,
                                   const struct influxql_run *run, int64_t time_ns);
/** Add a warning to the open result, unless it is a duplicate or there are already
 * INFLUXQL_WARNINGS_MAX. */
void influxql_response_warn(struct influxql_response *response, const char *format, ...)
    PRINTF_LIKE(2, 3);
/** End the result of a statement. With ERR_OK, `error` is "". */
void influxql_response_result(struct influxql_response *response, enum err code, const char *error);
void influxql_response_end(struct influxql_response *response);

static inline struct influxql_cell influxql_response_text(struct slice text)
{
    return (struct influxql_cell){.type = FIELD_STRING, .text = text};
}

#endif
