#include "client/postgresql/rows.h"

#include <catalog/pg_type.h>
#include <utils/builtins.h>
#include <utils/float.h>
#include <utils/memutils.h>
#include <utils/numeric.h>

#include "client/postgresql/cells.h"

/* The columns of the current batch that one output is made from. */
struct binding {
    const struct output *output;
    struct places places;
    struct cells value, count, time;
    int64 from_ns; /* That of the statement. */
};

struct rows {
    struct source *source;
    const struct statement *statement; /* NULL if none is running. */
    MemoryContext batch_memory;
    struct binding *bindings; /* One for each output, in `batch_memory`. */
    int binding_count;
    int64 row, row_count; /* The next row of the current batch, and how many it has. */
};

struct rows *rows_new(struct source *source)
{
    struct rows *rows = palloc0(sizeof *rows);

    rows->source = source;
    rows->batch_memory =
        AllocSetContextCreate(CurrentMemoryContext, "Millrace batch", ALLOCSET_DEFAULT_SIZES);
    return rows;
}

void rows_stop(struct rows *rows)
{
    remote_stop(rows->source->remote);
    rows->statement = NULL;
    rows->row = rows->row_count = 0;
}

void rows_start(struct rows *rows, const struct statement *statement)
{
    rows_stop(rows);
    remote_start(rows->source->remote, statement->text, statement->params);
    rows->statement = statement;
}

/* ---- Batches ---- */

static bool is_sum(const struct output *output)
{
    return output->kind == PARTIAL_SUM || output->kind == PARTIAL_MEAN;
}

static struct cells bind_place(const struct rows *rows, const struct column *column, int place,
                               Oid type)
{
    const struct remote *remote = rows->source->remote;
    int first_item = (int)remote->schema.n_children - rows->statement->item_count, index = -1;
    struct cells cells;

    if (first_item < 1)
        elog(ERROR, "the result of Millrace has too few columns");
    if (place == PLACE_TIME)
        index = 0;
    else if (place == PLACE_GROUP)
        index = cells_find(remote, column->name, 1, first_item);
    else if (place != PLACE_NONE)
        index = first_item + place;
    cells = cells_bind(remote, index);
    if (cells.type != InvalidOid && cells.type != (place == PLACE_TIME ? TIMESTAMPTZOID : type))
        source_fail_type(rows->source, column);
    return cells;
}

static struct binding bind_output(const struct rows *rows, const struct output *output,
                                  struct places places)
{
    const struct column *column = output->column;
    Oid type = column->kind == COLUMN_TIME ? INT8OID : column->type;

    if (rows->statement->is_aggregated && is_sum(output) && type != FLOAT8OID)
        type = TEXTOID; /* An exact sum arrives as digits. */
    return (struct binding){.output = output,
                            .places = places,
                            .value = bind_place(rows, column, places.value, type),
                            .count = bind_place(rows, column, places.count, INT8OID),
                            .time = bind_place(rows, column, places.time, INT8OID),
                            .from_ns = rows->statement->from_ns};
}

static bool next_batch(struct rows *rows)
{
    MemoryContext outer;
    ListCell *cell;

    if (rows->statement == NULL || !remote_next(rows->source->remote)) {
        rows_stop(rows);
        return false;
    }
    MemoryContextReset(rows->batch_memory);
    outer = MemoryContextSwitchTo(rows->batch_memory);
    rows->binding_count = list_length(rows->statement->outputs);
    rows->bindings = palloc((size_t)rows->binding_count * sizeof *rows->bindings);
    foreach (cell, rows->statement->outputs) {
        int at = foreach_current_index(cell);

        rows->bindings[at] = bind_output(rows, lfirst(cell), rows->statement->places[at]);
    }
    MemoryContextSwitchTo(outer);
    rows->row = 0;
    rows->row_count = rows->source->remote->batch.length;
    return true;
}

/* ---- Values ---- */

static Datum read_value(const struct binding *binding, int64 row)
{
    const struct column *column = binding->output->column;
    int64 ns;

    if (column->kind != COLUMN_TIME)
        return cells_value(&binding->value, row);
    /* The first bin can start before the range, and even before a clock change that its width does
     * not respect. Its buckets must be evaluated within the range. */
    ns = Max(cells_integer(&binding->value, row), binding->from_ns);
    return Int64GetDatum(column->type == INT8OID ? ns : nanos_to_timestamp(ns));
}

static Datum read_sum(const struct binding *binding, int64 row)
{
    if (binding->value.type == INT8OID)
        return NumericGetDatum(int64_to_numeric(cells_integer(&binding->value, row)));
    if (binding->value.type != TEXTOID)
        return cells_value(&binding->value, row);
    return DirectFunctionCall3(numeric_in, CStringGetDatum(cells_string(&binding->value, row)),
                               ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));
}

/* Returns false if there are no values. PostgreSQL skips a state that is null, even in count(). */
static bool read_partial(const struct binding *binding, int64 row, struct partial *partial)
{
    const struct output *output = binding->output;

    *partial = (struct partial){.count = 1};
    if (binding->places.count != PLACE_NONE)
        partial->count =
            cells_is_null(&binding->count, row) ? 0 : cells_integer(&binding->count, row);
    if (partial->count == 0 || binding->places.value == PLACE_NONE)
        return partial->count != 0;
    if (cells_is_null(&binding->value, row)) {
        /* If there are floats but no sum, it was that of both infinities. */
        partial->value = Float8GetDatum(get_float8_nan());
        return binding->places.count != PLACE_NONE && output->column->type == FLOAT8OID;
    }
    partial->value = is_sum(output) ? read_sum(binding, row) : read_value(binding, row);
    if (!cells_is_null(&binding->time, row))
        partial->time = nanos_to_timestamp(cells_integer(&binding->time, row));
    return true;
}

bool rows_next(struct rows *rows, Datum *values, bool *nulls)
{
    if (rows->row == rows->row_count && !next_batch(rows))
        return false;
    for (int i = 0; i < rows->binding_count; i++) {
        const struct binding *binding = &rows->bindings[i];
        int at = binding->output->position;
        struct partial partial;

        if (binding->output->kind == PARTIAL_NONE) {
            nulls[at] = cells_is_null(&binding->value, rows->row);
            values[at] = nulls[at] ? 0 : read_value(binding, rows->row);
        } else {
            nulls[at] = !read_partial(binding, rows->row, &partial);
            values[at] = nulls[at] ? 0 : partial_state(binding->output, &partial);
        }
    }
    rows->row++;
    return true;
}
