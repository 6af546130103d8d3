#include "client/postgresql/rows.h"

#include <catalog/pg_type.h>
#include <utils/builtins.h>
#include <utils/float.h>
#include <utils/memutils.h>

#include "client/postgresql/cells.h"

/* The columns of the current batch that one output is made from. */
struct binding {
    const struct output *output;
    struct places places;
    struct cells value, count;
    bool is_time;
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
    remote_start_several(rows->source->remote, statement->text, statement->params,
                         statement_count(statement));
    rows->statement = statement;
}

/* ---- Batches ---- */

static struct cells bind_place(const struct rows *rows, const struct output *output, int place,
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
        index = cells_find(remote, output->column->name, 1, first_item);
    else if (place >= 0)
        index = first_item + place;
    cells = cells_bind(remote, index);
    if (cells.type == InvalidOid || cells.type == (place == PLACE_TIME ? TIMESTAMPTZOID : type))
        return cells;
    if (output->column == NULL)
        elog(ERROR, "a formula has a result of the wrong type in Millrace");
    source_fail_type(rows->source, output->column);
}

static bool is_time(const struct output *output)
{
    return output->kind >= PARTIAL_FIRST_TIME ||
           (output->kind != PARTIAL_COUNT && output->column != NULL &&
            output->column->kind == COLUMN_TIME);
}

/* Returns the type in which the value of an output arrives. */
static Oid sent_type(const struct output *output)
{
    if (output->kind == PARTIAL_TEST)
        return InvalidOid;
    if (output->kind == PARTIAL_COUNT || is_time(output))
        return INT8OID;
    if (output->kind == PARTIAL_SUM && partial_operand_type(output) != FLOAT8OID)
        return TEXTOID; /* An exact sum has digits. */
    return partial_operand_type(output);
}

static struct binding bind_output(const struct rows *rows, const struct output *output,
                                  struct places places)
{
    return (struct binding){.output = output,
                            .places = places,
                            .value = bind_place(rows, output, places.value, sent_type(output)),
                            .count = bind_place(rows, output, places.count, INT8OID),
                            .is_time = is_time(output),
                            .from_ns = rows->statement->from_ns};
}

/* Read a batch of the current statement, or of one that follows it. */
static bool fetch_batch(struct rows *rows)
{
    while (rows->statement != NULL && !remote_next(rows->source->remote)) {
        rows->statement = rows->statement->next;
        if (rows->statement != NULL)
            remote_next_result(rows->source->remote);
    }
    return rows->statement != NULL;
}

static bool next_batch(struct rows *rows)
{
    MemoryContext outer;
    ListCell *cell;

    if (!fetch_batch(rows)) {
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

/* The first bin can start before the range, and even before a clock change that its width does not
 * respect. Its buckets must be evaluated within the range. */
static Datum read_time(const struct binding *binding, int64 row)
{
    const struct output *output = binding->output;
    int64 ns = Max(cells_integer(&binding->value, row), binding->from_ns);

    if (output->kind < PARTIAL_FIRST_TIME && output->column->type == INT8OID)
        return Int64GetDatum(ns);
    return TimestampTzGetDatum(nanos_to_timestamp(ns));
}

static Datum read_value(const struct binding *binding, int64 row)
{
    if (binding->is_time)
        return read_time(binding, row);
    if (binding->output->kind != PARTIAL_SUM || binding->value.type != TEXTOID)
        return cells_value(&binding->value, row);
    return DirectFunctionCall3(numeric_in, CStringGetDatum(cells_string(&binding->value, row)),
                               ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));
}

/* Returns whether an output has a value although its cell has none. */
static bool read_implied(const struct binding *binding, int64 row, Datum *value)
{
    if (binding->places.value == PLACE_TRUE || binding->places.value == PLACE_FALSE) {
        *value = BoolGetDatum(binding->places.value == PLACE_TRUE);
        return true;
    }
    /* If there are floats but no sum, it was that of both infinities. */
    if (!cells_is_null(&binding->count, row) && cells_integer(&binding->count, row) > 0) {
        *value = Float8GetDatum(get_float8_nan());
        return true;
    }
    *value = 0;
    return false;
}

bool rows_next(struct rows *rows, Datum *values, bool *nulls)
{
    if (rows->row == rows->row_count && !next_batch(rows))
        return false;
    for (int i = 0; i < rows->binding_count; i++) {
        const struct binding *binding = &rows->bindings[i];
        int at = binding->output->position;

        if (cells_is_null(&binding->value, rows->row)) {
            nulls[at] = !read_implied(binding, rows->row, &values[at]);
        } else {
            nulls[at] = false;
            values[at] = read_value(binding, rows->row);
        }
    }
    rows->row++;
    return true;
}
