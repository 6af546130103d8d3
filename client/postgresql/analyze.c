#include "client/postgresql/analyze.h"

#include <access/htup_details.h>
#include <catalog/pg_type.h>
#include <common/pg_prng.h>
#include <utils/memutils.h>
#include <utils/rel.h>

#include "client/postgresql/cells.h"
#include "client/postgresql/rows.h"
#include "client/postgresql/strings.h"

enum { SLICES_MAX = 100 };

struct sample {
    struct source *source;
    struct rows *rows;
    struct where where;
    MemoryContext row_memory;
    TupleDesc descriptor;
    HeapTuple *tuples;
    int capacity;
    uint64 seen; /* The rows that were offered to `tuples`. */
};

/* What the whole table has. */
struct extent {
    double rows;
    struct range range;
};

static struct extent measure(struct sample *sample)
{
    static const struct column time_ns = {.kind = COLUMN_TIME, .name = "time", .type = INT8OID};
    struct output outputs[] = {{.position = 0, .kind = PARTIAL_COUNT, .column = &time_ns},
                               {.position = 1, .kind = PARTIAL_MIN, .column = &time_ns},
                               {.position = 2, .kind = PARTIAL_MAX, .column = &time_ns}};
    struct request request = {.outputs = list_make3(&outputs[0], &outputs[1], &outputs[2]),
                              .where = &sample->where,
                              .range = NANOS_ALL_TIME,
                              .is_aggregated = true};
    struct extent extent = {.range = {PG_INT64_MAX, PG_INT64_MIN}};
    Datum values[lengthof(outputs)];
    bool nulls[lengthof(outputs)];
    MemoryContext outer;

    rows_start(sample->rows, statement_write(sample->source, &request));
    outer = MemoryContextSwitchTo(sample->row_memory);
    while (rows_next(sample->rows, values, nulls)) {
        if (!nulls[0] && !nulls[1] && !nulls[2]) {
            extent.rows += (double)DatumGetInt64(values[0]);
            extent.range.from_ns = Min(extent.range.from_ns, DatumGetInt64(values[1]));
            extent.range.to_ns = Max(extent.range.to_ns, DatumGetInt64(values[2]) + 1);
        }
        MemoryContextReset(sample->row_memory);
    }
    MemoryContextSwitchTo(outer);
    return extent;
}

static int64 count_series(const struct source *source)
{
    struct remote *remote = source->remote;
    struct cells count;

    remote_start(
        remote,
        psprintf("SHOW SERIES EXACT CARDINALITY FROM %s", strings_quote_name(source->table->name)),
        NULL);
    if (!remote_next(remote))
        return 1;
    count = cells_bind(remote, (int)remote->schema.n_children - 1);
    return count.type == INT8OID && !cells_is_null(&count, 0) ? Max(cells_integer(&count, 0), 1)
                                                              : 1;
}

/* Reservoir sampling: each row that was offered is equally likely to be kept. */
static void offer(struct sample *sample, Datum *values, bool *nulls)
{
    uint64 at = sample->seen++;

    if (at >= (uint64)sample->capacity) {
        at = pg_prng_uint64_range(&pg_global_prng_state, 0, at);
        if (at >= (uint64)sample->capacity)
            return;
        heap_freetuple(sample->tuples[at]);
    }
    sample->tuples[at] = heap_form_tuple(sample->descriptor, values, nulls);
}

static void read_slice(struct sample *sample, const struct request *request)
{
    size_t count = (size_t)sample->descriptor->natts;
    Datum *values = palloc0(count * sizeof *values);
    bool *nulls = memset(palloc(count), true, count), has_row = true;

    rows_start(sample->rows, statement_write(sample->source, request));
    while (has_row) {
        MemoryContext outer = MemoryContextSwitchTo(sample->row_memory);

        has_row = rows_next(sample->rows, values, nulls);
        MemoryContextSwitchTo(outer);
        if (has_row)
            offer(sample, values, nulls);
        MemoryContextReset(sample->row_memory);
    }
}

static void read_slices(struct sample *sample, struct extent extent)
{
    int64 per_series = Max(sample->capacity / count_series(sample->source), 2);
    int64 slices = extent.rows <= sample->capacity ? 1 : Min(per_series, SLICES_MAX);
    int64 width_ns = extent.range.to_ns / slices - extent.range.from_ns / slices;
    struct request request = {.outputs = partial_all_columns(sample->source->table),
                              .where = &sample->where,
                              .range = extent.range,
                              .limit = slices > 1 ? (int)(per_series / slices) : 0,
                              .by_series = true};

    for (int64 i = 1; i <= slices; i++) {
        request.range.to_ns = i < slices ? request.range.from_ns + width_ns : extent.range.to_ns;
        if (request.range.from_ns < request.range.to_ns)
            read_slice(sample, &request);
        request.range.from_ns = request.range.to_ns;
    }
}

static int take_sample(Relation relation, int log_level, HeapTuple *tuples, int capacity,
                       double *ret_rows, double *ret_dead_rows)
{
    struct sample sample = {.source = source_open(table_describe(RelationGetRelid(relation)),
                                                  relation->rd_rel->relowner),
                            .row_memory = AllocSetContextCreate(
                                CurrentMemoryContext, "Millrace row", ALLOCSET_DEFAULT_SIZES),
                            .descriptor = RelationGetDescr(relation),
                            .tuples = tuples,
                            .capacity = capacity};
    struct extent extent = {0};
    int count;

    sample.rows = rows_new(sample.source);
    where_init(&sample.where, sample.source, NULL);
    if (sample.source->fields != NIL)
        extent = measure(&sample);
    if (extent.rows > 0)
        read_slices(&sample, extent);
    count = (int)Min(sample.seen, (uint64)capacity);
    *ret_rows = Max(extent.rows, count);
    *ret_dead_rows = 0;
    ereport(log_level, errmsg("\"%s\": table contains %.0f rows, %d rows in sample",
                              RelationGetRelationName(relation), *ret_rows, count));
    return count;
}

bool analyze_table(Relation relation, AcquireSampleRowsFunc *ret_sample, BlockNumber *ret_pages)
{
    (void)relation;
    *ret_sample = take_sample;
    *ret_pages = 1;
    return true;
}
