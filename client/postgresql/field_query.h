/*
 * field_query.h - InfluxQL statements about one field of each series, for millrace.held.
 *
 * The functions of markers.h and runs.h begin with the same four arguments: a foreign table, one of
 * its fields, the names of its tags, and for each tag the wanted value or null. Series whose tags
 * differ from those may be left out. The caller must be allowed to read all of these columns.
 */
#ifndef CLIENT_POSTGRESQL_FIELD_QUERY_H
#define CLIENT_POSTGRESQL_FIELD_QUERY_H

#include "client/postgresql/cells.h"
#include "client/postgresql/nanos.h"
#include "client/postgresql/source.h"

#include <funcapi.h>
#include <lib/stringinfo.h>

enum { FIELD_QUERY_ARGUMENTS = 4 };

struct site_ends;

struct field_query {
    struct source *source;
    const struct column *field;
    ReturnSetInfo *result;
    const struct site_ends *ends; /* The caller may set it for its callbacks. */

    /* The other members are private. */
    const struct column **tags;
    int tag_count;
    int series_count; /* The columns of the current batch that are tags, from column 1 on. */
    struct cells *series_cells;
    struct cells *tag_cells;     /* Those of the current batch. */
    StringInfoData from, params; /* The statement from FROM to its time range, and parameters. */
};

/** Read the four arguments, connect, and prepare the function's result. Returns false if the site
 * lacks the table. */
bool field_query_open(struct field_query *query, FunctionCallInfo fcinfo);

/** Called for each batch. Its first column has the times, and `columns` are the selected ones. */
typedef void (*field_query_cb)(const struct field_query *query, const struct cells *times,
                               const struct cells *columns);

/** Select `count` columns in a range, which may be empty. `rest` follows "GROUP BY *". The columns
 * need aliases that no tag can have. */
void field_query_run(struct field_query *query, const char *columns, int count, struct range range,
                     const char *rest, field_query_cb take);

/** The tags of a row of the current batch, as an array of text. A missing tag is null. */
Datum field_query_tags(const struct field_query *query, int64 row);

/** All tags of a row of the current batch, even those that the foreign table lacks, as names and
 * values in turn. This needs `ends`. */
List *field_query_series(const struct field_query *query, int64 row);

#endif
