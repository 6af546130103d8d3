#include "client/cli/data/cli_typo.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/query.h"
#include "storage/text/nearest_name.h"
#include "storage/text/quote.h"

enum {
    LOOKUP_MS = 5000,
    NAMED_MAX = 8,
    VALUES_MAX = 200000, /* The values of a tag that are searched for the nearest one. */
    SERIES_MAX = 1000,   /* The series whose fields are searched. */
};

struct lookup {
    const char *command;
    struct query_requester requester;
    struct query table; /* A query for all rows of the table. */
    struct millrace_result known;
};

/* ---- The nearest name ---------------------------------------------------------------------- */

/* Return name number `at` of a result: a field's name if it has rows of a table, and otherwise the
 * text of a row. It is empty after the last name. */
static struct slice name_at(const struct millrace_result *known, size_t at)
{
    size_t count = known->columns.count;

    if (count == 1 && at < known->row_count)
        return result_text(known, at, 0);
    for (size_t i = 0; i < count; i++)
        if (millrace_result_kind(known, i) == MILLRACE_FIELD && at-- == 0)
            return slice_from_text(millrace_result_name(known, i));
    return slice_from_text("");
}

static bool is_known(const struct lookup *lookup, const char *typed)
{
    struct slice name;

    for (size_t i = 0; (name = name_at(&lookup->known, i)).size > 0; i++)
        if (slice_equal(name, slice_from_text(typed)))
            return true;
    return false;
}

static void say(const struct lookup *lookup, const char *kind, const char *owner, const char *what,
                const char *typed)
{
    struct slice name, nearest = {"", 0};
    struct nearest_name search = nearest_name_of(slice_from_text(typed));
    size_t count = 0;

    fprintf(stderr, "millrace %s: %s \"%s\" has no %s \"%s\"", lookup->command, kind, owner, what,
            typed);
    for (; (name = name_at(&lookup->known, count)).size > 0; count++) {
        if (count < NAMED_MAX)
            fprintf(stderr, "%s\"%s\"", count == 0 ? "; it has " : ", ", quote(name).text);
        if (nearest_name_offer(&search, name))
            nearest = name;
    }
    fputs(count > NAMED_MAX ? ", ..." : "", stderr);
    if (count == 0)
        fprintf(stderr, "; it has none%s", strcmp(what, "table") == 0 ? " (millrace db list)" : "");
    if (nearest.size > 0)
        fprintf(stderr, "; did you mean \"%s\"?", quote(nearest).text);
    fputc('\n', stderr);
}

/* ---- What the site knows ------------------------------------------------------------------- */

/* Fill lookup->known. `name` is a field or a tag, or NULL. Returns false if the request fails. */
static bool learn(struct lookup *lookup, enum query_about about, const char *name, uint64_t limit)
{
    struct query query = lookup->table;

    query.about = about;
    query.table = about == QUERY_TABLES ? "" : query.table;
    query.last = about == QUERY_ROWS;
    query.fields[0] = name;
    query.field_count = name != NULL;
    query.limit = limit;
    return query_fetch(&lookup->requester, &query, &lookup->known) == ERR_OK;
}

static bool check_table(struct lookup *lookup)
{
    if (!learn(lookup, QUERY_TABLES, NULL, 0))
        return false;
    if (is_known(lookup, lookup->table.table))
        return true;
    say(lookup, "database", lookup->table.database, "table", lookup->table.table);
    return false;
}

static bool check_tag(struct lookup *lookup, const char *tag)
{
    if (!learn(lookup, QUERY_LABELS, NULL, 0))
        return false;
    if (is_known(lookup, tag))
        return true;
    say(lookup, "table", lookup->table.table, "tag", tag);
    return false;
}

/* The node refuses an unknown tag in a condition that would hold without it. */
static void check_condition(struct lookup *lookup, const struct query_match *match)
{
    struct query query = lookup->table;

    if (*match->value == '\0' || match->op == QUERY_NOT_MATCHES ||
        (match->op != QUERY_NOT_EQUAL && !check_tag(lookup, match->name)) ||
        match->op == QUERY_MATCHES)
        return;
    query.about = QUERY_SERIES;
    query.where[query.where_count++] = (struct query_match){match->name, match->value, QUERY_EQUAL};
    query.limit = 1;
    if (query_fetch(&lookup->requester, &query, &lookup->known) != ERR_OK ||
        lookup->known.row_count > 0)
        return;
    if (learn(lookup, QUERY_VALUES, match->name, VALUES_MAX))
        say(lookup, "tag", match->name, "value", match->value);
    else
        fprintf(stderr, "millrace %s: tag \"%s\" has no value \"%s\"\n", lookup->command,
                match->name, match->value);
}

static void check_field(struct lookup *lookup, const char *field)
{
    if (learn(lookup, QUERY_ROWS, field, 1) && lookup->known.row_count == 0 &&
        learn(lookup, QUERY_ROWS, NULL, SERIES_MAX) && lookup->known.row_count > 0)
        say(lookup, "table", lookup->table.table, "field", field);
}

/* Whether the result has a value of this tag or field. A field may be named "AGG_name". */
static bool shows(const struct millrace_result *result, enum column_kind kind, const char *name,
                  bool prefixed)
{
    for (uint32_t i = 0; result != NULL && result->row_count > 0 && i < result->columns.count;
         i++) {
        const struct column *column = &result->columns.columns[i];
        const char *mark = prefixed ? strchr(column->name, '_') : NULL;

        if (column->kind == kind && strcmp(mark ? mark + 1 : column->name, name) == 0 &&
            memchr(column->present, 1, result->columns.rows) != NULL)
            return true;
    }
    return false;
}

static void check_names(struct lookup *lookup, const struct query *query,
                        const struct millrace_result *result, bool prefixed)
{
    bool empty = result == NULL || result->row_count == 0;

    if (empty && !check_table(lookup))
        return;
    for (uint32_t i = 0; i < query->where_count; i++)
        if (empty || query->where[i].op == QUERY_NOT_EQUAL)
            check_condition(lookup, &query->where[i]);
    for (uint32_t i = 0; i < query->group_count; i++)
        if (!shows(result, COLUMN_TAG, query->group_by[i], false))
            (void)check_tag(lookup, query->group_by[i]);
    for (uint32_t i = 0; i < query->field_count; i++) {
        if (query->about == QUERY_VALUES && empty)
            (void)check_tag(lookup, query->fields[i]);
        if (query->about == QUERY_ROWS && !shows(result, COLUMN_FIELD, query->fields[i], prefixed))
            check_field(lookup, query->fields[i]);
    }
}

void cli_typo_note(const char *command, struct millrace *m, const struct millrace_query *from,
                   const struct millrace_result *result, bool prefixed)
{
    struct lookup lookup = {.command = command, .requester = {.m = m, .timeout_ms = LOOKUP_MS}};
    struct query *query;

    if (query_make(m, from, &query) != ERR_OK)
        return;
    lookup.table = (struct query){.database = query->database,
                                  .table = query->table,
                                  .from_ns = INT64_MIN,
                                  .to_ns = INT64_MAX,
                                  .consistency = query->consistency};
    check_names(&lookup, query, result, prefixed);
    result_fini(&lookup.known);
    free(query);
}
