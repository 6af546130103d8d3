#include "client/postgresql/statement.h"

#include <catalog/pg_type.h>

#include "client/postgresql/strings.h"

enum { GROUP_TAGS_MAX = 32 }; /* InfluxQL's limit; "*" may stand for more. */

struct draft {
    struct source *source;
    const struct request *request;
    List *items, *tags; /* Strings: the SELECT list, and the tags of GROUP BY. */
    bool has_every_row; /* An item has a value in every row or group. */
};

/* Returns the index of the string. */
static int add_unique(List **strings, const char *string)
{
    ListCell *cell;

    foreach (cell, *strings) {
        if (strcmp(lfirst(cell), string) == 0)
            return foreach_current_index(cell);
    }
    *strings = lappend(*strings, (char *)string);
    return list_length(*strings) - 1;
}

/* ---- Items ---- */

/* Rows are cheapest series by series. An order or a limit across series makes the node merge. */
static bool is_merged(const struct request *request)
{
    return !request->is_aggregated && !request->by_series &&
           (request->direction != 0 || request->limit != 0);
}

/* Select a column, or a function of it. For the time, that is a function of row(). */
static int add_item(struct draft *draft, const char *function, const struct column *column)
{
    bool is_row = column->kind == COLUMN_TIME;
    const char *name = is_row ? "row()" : source_reference(draft->source, column);

    draft->has_every_row |= is_row || bms_is_member(column->number, draft->request->where->present);
    return add_unique(&draft->items, function != NULL ? psprintf("%s(%s)", function, name) : name);
}

static int place_column(struct draft *draft, const struct column *column)
{
    if (column->kind == COLUMN_TIME)
        return PLACE_TIME;
    if (column->kind == COLUMN_FIELD || is_merged(draft->request))
        return add_item(draft, NULL, column);
    source_check(draft->source, column);
    (void)add_unique(&draft->tags, strings_quote_name(column->name));
    return PLACE_GROUP;
}

static struct places place_field_aggregate(struct draft *draft, const struct output *output)
{
    struct places places = {PLACE_NONE, PLACE_NONE, PLACE_NONE};
    const struct column *field = output->column;
    bool is_first = output->kind == PARTIAL_FIRST;

    if (output->kind == PARTIAL_MIN || output->kind == PARTIAL_MAX) {
        places.value = add_item(draft, output->kind == PARTIAL_MIN ? "min" : "max", field);
    } else if (is_first || output->kind == PARTIAL_LAST) {
        places.value = add_item(draft, is_first ? "first" : "last", field);
        places.time = add_item(draft, is_first ? "first_time" : "last_time", field);
    } else {
        if (output->kind != PARTIAL_COUNT)
            places.value = add_item(draft, field->type == FLOAT8OID ? "sum" : "exact_sum", field);
        places.count = add_item(draft, "count", field);
    }
    return places;
}

static struct places place_output(struct draft *draft, const struct output *output)
{
    struct places places = {PLACE_NONE, PLACE_NONE, PLACE_TIME};
    const struct column *column = output->column;

    if (!draft->request->is_aggregated || output->kind == PARTIAL_NONE) {
        places.value = place_column(draft, column);
        return places;
    }
    if (column->kind == COLUMN_FIELD)
        return place_field_aggregate(draft, output);
    if (column->kind == COLUMN_TIME && output->kind != PARTIAL_COUNT)
        places.value =
            add_item(draft, output->kind == PARTIAL_MIN ? "first_time" : "last_time", column);
    else
        places.value = place_column(draft, column);
    if (output->kind == PARTIAL_COUNT)
        places.count = add_item(draft, "count", &table_time);
    return places;
}

static void keep_every_row(struct draft *draft)
{
    const char *function = draft->request->is_aggregated ? "count" : NULL;
    int present = bms_next_member(draft->request->where->present, -1);
    ListCell *cell;

    if (draft->has_every_row)
        return;
    if (present > 0) {
        (void)add_item(draft, function, &draft->source->table->columns[present]);
    } else if (draft->source->has_rows) {
        (void)add_item(draft, function, &table_time);
    } else {
        foreach (cell, draft->source->fields) {
            if (pg_strcasecmp(lfirst(cell), "time") != 0)
                (void)add_item(draft, NULL,
                               &(struct column){.kind = COLUMN_FIELD, .name = lfirst(cell)});
        }
    }
}

/* ---- Clauses ---- */

/* Windows would end at now() without an upper bound. */
static void append_where(StringInfo out, const struct request *request)
{
    List *terms = NIL;

    if (request->range.from_ns != PG_INT64_MIN || request->bin_us != 0)
        terms = lappend(terms, psprintf("time >= " INT64_FORMAT, request->range.from_ns));
    if (request->range.to_ns != PG_INT64_MAX || request->bin_us != 0)
        terms = lappend(terms, psprintf("time < " INT64_FORMAT, request->range.to_ns));
    terms = list_concat(terms, request->where->terms);
    if (terms != NIL)
        appendStringInfo(out, " WHERE %s", strings_join(terms, " AND "));
}

static void append_groups(StringInfo out, const struct draft *draft)
{
    int64 bin_us = draft->request->bin_us;
    List *keys = list_length(draft->tags) > GROUP_TAGS_MAX ? list_make1(pstrdup("*")) : draft->tags;

    if (bin_us % USECS_PER_SEC != 0)
        keys = lappend(keys, psprintf("time(" INT64_FORMAT "u)", bin_us));
    else if (bin_us != 0)
        keys = lappend(keys, psprintf("time(" INT64_FORMAT "s)", bin_us / USECS_PER_SEC));
    if (keys != NIL)
        appendStringInfo(out, " GROUP BY %s", strings_join(keys, ", "));
    appendStringInfoString(out, " fill(none)");
}

static char *write_text(const struct draft *draft)
{
    const struct request *request = draft->request;
    StringInfoData out;

    initStringInfo(&out);
    appendStringInfo(&out, "SELECT %s FROM %s", strings_join(draft->items, ", "),
                     strings_quote_name(draft->source->table->name));
    append_where(&out, request);
    if (request->is_aggregated)
        append_groups(&out, draft);
    else if (!is_merged(request))
        appendStringInfoString(&out, " GROUP BY *");
    if (request->direction < 0)
        appendStringInfoString(&out, " ORDER BY time DESC");
    if (request->limit != 0)
        appendStringInfo(&out, " LIMIT %d", request->limit);
    return out.data;
}

struct statement *statement_write(struct source *source, const struct request *request)
{
    struct statement *statement = palloc0(sizeof *statement);
    struct draft draft = {.source = source, .request = request};
    ListCell *cell;

    statement->outputs = request->outputs;
    statement->from_ns = request->range.from_ns;
    statement->is_aggregated = request->is_aggregated;
    statement->places = palloc((size_t)list_length(request->outputs) * sizeof *statement->places);
    foreach (cell, request->outputs)
        statement->places[foreach_current_index(cell)] = place_output(&draft, lfirst(cell));
    keep_every_row(&draft);
    statement->item_count = list_length(draft.items);
    statement->text = write_text(&draft);
    if (request->where->params != NIL)
        statement->params = psprintf("{%s}", strings_join(request->where->params, ","));
    return statement;
}
