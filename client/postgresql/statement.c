#include "client/postgresql/statement.h"

#include <catalog/pg_type.h>

#include "client/postgresql/strings.h"

enum { GROUP_TAGS_MAX = 32 }; /* InfluxQL's limit; "*" may stand for more. */

struct draft {
    struct source *source;
    const struct request *request;
    List *items, *tags; /* Strings: the SELECT list, and the tags of GROUP BY. */
    List *columns;      /* Strings: the SELECT list of the subquery, if there is one. */
    bool has_every_row; /* An item has a value in every row or group. */
};

/* ---- Items ---- */

/* Rows are cheapest series by series. An order or a limit across series makes the node merge. */
static bool is_merged(const struct request *request)
{
    return !request->is_aggregated && !request->by_series &&
           (request->direction != 0 || request->limit != 0);
}

/* Select a function of a field or a formula, through the subquery. */
static int add_computed(struct draft *draft, const char *function, const char *value)
{
    int number = strings_add_unique(&draft->columns, value);

    return strings_add_unique(&draft->items, psprintf("%s(c%d::field)", function, number));
}

/* Select a column, or a function of it. For the time, that is a function of row(). Shards cannot
 * compute row() in a subquery, so a field that all rows have takes its place there. */
static int add_item(struct draft *draft, const char *function, const struct column *column)
{
    const struct column *operand = draft->request->operand;
    bool is_row = column->kind == COLUMN_TIME;
    const char *name;

    draft->has_every_row |= is_row || bms_is_member(column->number, draft->request->where->present);
    if (operand != NULL)
        return add_computed(draft, function,
                            source_reference(draft->source, is_row ? operand : column));
    name = is_row ? "row()" : source_reference(draft->source, column);
    return strings_add_unique(&draft->items,
                              function != NULL ? psprintf("%s(%s)", function, name) : name);
}

static int place_column(struct draft *draft, const struct column *column)
{
    if (column->kind == COLUMN_TIME)
        return PLACE_TIME;
    if (column->kind == COLUMN_FIELD && draft->request->is_aggregated)
        return PLACE_NONE;
    if (column->kind == COLUMN_FIELD || is_merged(draft->request))
        return add_item(draft, NULL, column);
    source_check(draft->source, column);
    (void)strings_add_unique(&draft->tags, strings_quote_name(column->name));
    return PLACE_GROUP;
}

static int place_aggregate(struct draft *draft, const char *function, const struct output *output)
{
    if (output->formula == NULL)
        return add_item(draft, function, output->column);
    if (draft->request->operand == NULL)
        return PLACE_NONE;
    draft->has_every_row = true;
    return add_computed(draft, function, output->formula->text);
}

static struct places place_output(struct draft *draft, const struct output *output)
{
    static const char *const functions[] = {[PARTIAL_COUNT] = "count",
                                            [PARTIAL_SUM] = "exact_sum",
                                            [PARTIAL_MIN] = "min",
                                            [PARTIAL_MAX] = "max",
                                            [PARTIAL_FIRST] = "first",
                                            [PARTIAL_LAST] = "last",
                                            [PARTIAL_FIRST_TIME] = "first_time",
                                            [PARTIAL_LAST_TIME] = "last_time"};
    struct places places = {PLACE_NONE, PLACE_NONE};
    enum partial_kind kind = output->kind;

    if (kind == PARTIAL_NONE)
        return (struct places){place_column(draft, output->column), PLACE_NONE};
    if (!draft->request->is_aggregated)
        return places;
    if (kind == PARTIAL_TEST) {
        places.value =
            bms_is_member(output->position, draft->request->outcome) ? PLACE_TRUE : PLACE_FALSE;
    } else if (kind == PARTIAL_SUM && partial_operand_type(output) == FLOAT8OID) {
        places.value = place_aggregate(draft, "sum", output);
        places.count = place_aggregate(draft, "count", output);
    } else {
        if (output->column != NULL && output->column->kind == COLUMN_TIME && kind != PARTIAL_COUNT)
            kind = kind == PARTIAL_MIN ? PARTIAL_FIRST_TIME : PARTIAL_LAST_TIME;
        places.value = place_aggregate(draft, functions[kind], output);
    }
    return places;
}

static void keep_every_row(struct draft *draft)
{
    const char *function = draft->request->is_aggregated ? "count" : NULL;
    int present = bms_next_member(draft->request->where->present, -1);

    if (!draft->has_every_row)
        (void)add_item(draft, function,
                       present > 0 ? &draft->source->table->columns[present] : &table_time);
}

/* ---- Clauses ---- */

static bool selects_last(const struct request *request)
{
    ListCell *cell;

    foreach (cell, request->outputs) {
        enum partial_kind kind = ((const struct output *)lfirst(cell))->kind;

        if (kind == PARTIAL_LAST || kind == PARTIAL_LAST_TIME)
            return true;
    }
    return false;
}

/* Without an upper bound, windows would end at now(), and last() could skip rows that are ahead. */
static List *list_bounds(const struct request *request)
{
    List *terms = NIL;

    if (request->range.from_ns != PG_INT64_MIN || request->bin_us != 0)
        terms = lappend(terms, psprintf("time >= %s", strings_time(request->range.from_ns)));
    if (request->range.to_ns != PG_INT64_MAX || request->bin_us != 0 || selects_last(request))
        terms = lappend(terms, psprintf("time < %s", strings_time(request->range.to_ns)));
    return terms;
}

static void append_where(StringInfo out, List *terms)
{
    if (terms != NIL)
        appendStringInfo(out, " WHERE %s", strings_join(terms, " AND "));
}

/* A subquery inherits the time range and the tags of GROUP BY. */
static void append_source(StringInfo out, const struct draft *draft)
{
    const struct request *request = draft->request;
    const char *table = strings_quote_name(draft->source->table->name);
    List *terms = list_concat_copy(request->where->terms, request->terms), *columns = NIL;
    ListCell *cell;

    if (draft->columns == NIL) {
        appendStringInfoString(out, table);
        append_where(out, list_concat(list_bounds(request), terms));
        return;
    }
    foreach (cell, draft->columns)
        columns = lappend(columns, psprintf("%s AS c%d", (const char *)lfirst(cell),
                                            foreach_current_index(cell)));
    appendStringInfo(out, "(SELECT %s FROM %s", strings_join(columns, ", "), table);
    append_where(out, terms);
    appendStringInfoChar(out, ')');
    append_where(out, list_bounds(request));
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
    appendStringInfo(&out, "SELECT %s FROM ", strings_join(draft->items, ", "));
    append_source(&out, draft);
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

struct statement *statement_combine(List *statements)
{
    struct statement *first = linitial(statements);
    List *texts = NIL;
    ListCell *cell;

    foreach (cell, statements) {
        struct statement *statement = lfirst(cell);
        const ListCell *next = lnext(statements, cell);

        statement->next = next != NULL ? lfirst(next) : NULL;
        texts = lappend(texts, statement->text);
    }
    first->text = psprintf("WITH SNAPSHOT %s", strings_join(texts, "; "));
    return first;
}

int statement_count(const struct statement *statement)
{
    int count = 0;

    for (; statement != NULL; statement = statement->next)
        count++;
    return count;
}
