#include "node/query/influxql/plan/influxql_needs.h"

#include "node/query/influxql/plan/influxql_from.h"
#include "node/query/influxql/plan/influxql_periods.h"
#include "storage/block/series_selector.h"
#include "storage/catalog/pattern.h"

/* ---- Permissions ----------------------------------------------------------------------------- */

struct listing {
    struct bytes *permissions;
    uint8_t roles;
};

static uint8_t roles_for(const struct influxql_statement *statement)
{
    if (influxql_statement_reads(statement) || statement->kind == INFLUXQL_SHOW_WATERMARKS)
        return ACCESS_READER;
    if (statement->kind < INFLUXQL_CREATE_DATABASE && statement->kind != INFLUXQL_SHOW_FROZEN)
        return ACCESS_READER | ACCESS_WRITER;
    /* Telegraf sends this at each start, with the token that it uses for writing. */
    if (statement->kind == INFLUXQL_CREATE_DATABASE && !statement->has_duration &&
        statement->name[0] == '\0')
        return ACCESS_WRITER;
    return ACCESS_ADMIN;
}

static enum err add_permission(void *ctx, const char *database, const char *policy,
                               const char *table)
{
    const struct listing *listing = ctx;
    struct reader listed = reader_on(listing->permissions->data, listing->permissions->size);
    struct slice name = {database, strlen(database)}, other;

    (void)policy, (void)table;
    while (reader_left(&listed) > 0) {
        uint8_t roles = reader_u8(&listed);

        other.data = reader_string(&listed, SIZE_MAX, &other.size);
        if (roles == listing->roles && slice_equal(name, other))
            return ERR_OK;
    }
    bytes_put_u8(listing->permissions, listing->roles);
    bytes_put_string(listing->permissions, name.data, name.size);
    return listing->permissions->failed ? err_set(ERR_NO_MEMORY, "no memory for a query") : ERR_OK;
}

enum err influxql_needs_permissions(const struct influxql_statement *statement,
                                    struct bytes *permissions)
{
    const struct influxql_source *into = statement->clauses.into;
    struct listing listing = {permissions, roles_for(statement)};
    enum err err = influxql_from_each(statement, add_permission, &listing);

    if (err != ERR_OK || into == NULL || statement->kind != INFLUXQL_SELECT)
        return err;
    listing.roles = ACCESS_WRITER;
    return add_permission(
        &listing, into->database[0] != '\0' ? into->database : statement->database, "", NULL);
}

/* ---- The schema ---------------------------------------------------------------------------- */

struct named {
    const char *database; /* NULL before the first source, and "" if there are several. */
    bool all_tables;      /* A source is a pattern, or there is none. */
    struct bytes tables;  /* A struct slice for each name. */
};

static enum err note_source(void *ctx, const char *database, const char *policy, const char *table)
{
    struct named *named = ctx;

    (void)policy;
    named->database =
        named->database == NULL || strcmp(named->database, database) == 0 ? database : "";
    if (table == NULL)
        named->all_tables = true;
    else
        bytes_put(&named->tables, &(struct slice){table, strlen(table)}, sizeof(struct slice));
    return named->tables.failed ? err_set(ERR_NO_MEMORY, "no memory for a query") : ERR_OK;
}

/* SELECT INTO compares its values with the types of the target. */
static enum err note_target(struct named *named, const struct influxql_statement *statement)
{
    const struct influxql_source *into = statement->clauses.into;
    const char *database = into->database[0] != '\0' ? into->database : statement->database;

    if (into->table != NULL)
        return note_source(named, database, into->policy, into->table->text);
    if (named->database != NULL && strcmp(named->database, database) != 0)
        named->database = "";
    return ERR_OK;
}

/* The statements that find and remove a table with too many fields must not need those fields. */
static bool needs_fields(const struct influxql_statement *statement)
{
    switch (statement->kind) {
    case INFLUXQL_SHOW_MEASUREMENTS:
    case INFLUXQL_DROP_MEASUREMENT:
        return false;
    case INFLUXQL_SHOW_TAG_KEYS:
    case INFLUXQL_DELETE:
    case INFLUXQL_DROP_SERIES:
        return statement->clauses.where != NULL || statement->clauses.fields != NULL;
    default:
        return true;
    }
}

enum err influxql_needs_tables(const struct influxql_statement *statement, struct bytes *names,
                               struct job_lookup *lookup)
{
    struct named named = {0};
    enum err err = influxql_from_each(statement, note_source, &named);

    if (err == ERR_OK && statement->kind == INFLUXQL_SELECT && statement->clauses.into != NULL)
        err = note_target(&named, statement);
    bytes_clear(names);
    if (err == ERR_OK && !named.all_tables) {
        struct slice *tables = (struct slice *)(void *)named.tables.data;
        uint32_t count = (uint32_t)(named.tables.size / sizeof *tables);

        series_selector_set_put(tables, series_selector_set_sort(tables, count), names);
    }
    bytes_fini(&named.tables);
    if (err != ERR_OK || names->failed)
        return err_set(ERR_NO_MEMORY, "no memory for a query");
    lookup->database = named.database;
    lookup->tables = (struct slice){(const char *)names->data, names->size};
    lookup->without_fields = !needs_fields(statement);
    return ERR_OK;
}

static bool compares_with_text(const struct influxql_expr *expr)
{
    const struct influxql_expr *left = expr->first;

    return expr->kind == INFLUXQL_BINARY && expr->op >= INFLUXQL_EQUAL && expr->op < INFLUXQL_AND &&
           left->kind == INFLUXQL_NAME && left->cast == INFLUXQL_CAST_NONE &&
           (left->next->kind == INFLUXQL_TEXT || left->next->kind == INFLUXQL_PATTERN);
}

static bool knows_names(const struct job_table *table, const struct influxql_expr *expr,
                        bool fields)
{
    for (; expr != NULL; expr = expr->next) {
        if (fields && (expr->kind == INFLUXQL_WILDCARD || expr->kind == INFLUXQL_PATTERN))
            return false;
        if (expr->kind == INFLUXQL_NAME && expr->cast != INFLUXQL_CAST_TAG &&
            expr->cast < INFLUXQL_CAST_ROW && !influxql_tree_is_time(expr) &&
            job_schema_field(table, expr->text) == NULL)
            return false;
        if (!compares_with_text(expr) && !knows_names(table, expr->first, fields))
            return false;
    }
    return true;
}

static const struct job_table *table_of(const struct influxql_job *with,
                                        const struct influxql_source *source)
{
    const char *database =
        source->database[0] != '\0' ? source->database : with->statement->database;
    const char *policy = source->policy[0] != '\0' ? source->policy : with->policy;
    const struct job_database *found;
    bool is_alias;

    /* An unknown policy may just have been created, so it needs a fresh schema. The exception is
     * "default", which older Grafana panels name and hardly anybody creates. */
    if (source->table->kind != INFLUXQL_NAME ||
        influxql_site_read(with->site, (struct slice){database, strlen(database)},
                           (struct slice){policy, strlen(policy)}, &found, &is_alias) != ERR_OK ||
        (is_alias && strcmp(policy, "default") != 0))
        return NULL;
    return job_schema_table(with->env->schema, found->info.name.data, source->table->text);
}

static bool knows(const struct influxql_job *with, const struct influxql_clauses *select)
{
    enum { SOURCES_MAX = 16 }; /* With more, the round trip is cheaper than the search. */
    const struct influxql_source *source = select->sources;
    const struct influxql_expr *run = influxql_periods_call(select);

    for (uint32_t i = 0; source != NULL && i < SOURCES_MAX; source = source->next, i++) {
        const struct job_table *table = source->subquery == NULL ? table_of(with, source) : NULL;

        if (source->subquery != NULL ? !knows(with, source->subquery)
                                     : table == NULL || !knows_names(table, select->fields, true) ||
                                           !knows_names(table, select->where, false) ||
                                           (run != NULL && !knows_names(table, run->first, true)))
            return false;
    }
    return source == NULL;
}

bool influxql_needs_all_tables(const struct influxql_statement *statement)
{
    const struct influxql_source *source = statement->clauses.sources;

    while (source != NULL && (source->subquery != NULL || source->table->kind == INFLUXQL_NAME))
        source = source->next;
    return source != NULL;
}

bool influxql_needs_fresh_schema(const struct influxql_job *with)
{
    return !knows(with, &with->statement->clauses);
}

/* ---- Time to plan -------------------------------------------------------------------------- */

static bool is_trivial(const struct influxql_expr *pattern)
{
    return pattern_is_trivial(slice_from_text(pattern->text), PATTERN_ANYWHERE);
}

/* `parent` is the expression that has these operands, or NULL. */
static bool is_simple(const struct influxql_expr *expr, const struct influxql_expr *parent)
{
    enum { COUNT_MAX = 1024 }; /* A moving average allocates memory for that many values. */
    bool is_argument = parent != NULL && parent->kind == INFLUXQL_CALL;
    bool is_matched = parent != NULL && (influxql_tree_is_op(parent, INFLUXQL_MATCHES) ||
                                         influxql_tree_is_op(parent, INFLUXQL_NOT_MATCHES));

    for (; expr != NULL; expr = expr->next) {
        if (expr->kind == INFLUXQL_PATTERN && !(is_matched && is_trivial(expr)))
            return false;
        if (expr->kind == INFLUXQL_WILDCARD ||
            (is_argument && expr->kind == INFLUXQL_INTEGER && expr->integer > COUNT_MAX) ||
            !is_simple(expr->first, expr))
            return false;
    }
    return true;
}

static bool reads_tables(enum influxql_kind kind)
{
    return kind == INFLUXQL_SELECT || kind == INFLUXQL_SHOW_MEASUREMENTS ||
           kind == INFLUXQL_SHOW_FIELD_KEYS || kind == INFLUXQL_SHOW_TAG_KEYS ||
           kind == INFLUXQL_SHOW_TAG_VALUES;
}

static bool has_simple_clauses(const struct influxql_clauses *select)
{
    if (select->zone != NULL || select->into != NULL)
        return false;
    for (const struct influxql_source *at = select->sources; at != NULL; at = at->next) {
        if (at->subquery != NULL ? !has_simple_clauses(at->subquery)
                                 : at->table->kind != INFLUXQL_NAME && !is_trivial(at->table))
            return false;
    }
    return is_simple(select->fields, NULL) && is_simple(select->where, NULL) &&
           is_simple(select->groups, NULL) && is_simple(select->keys, NULL);
}

bool influxql_needs_little(const struct influxql_statement *statement)
{
    return reads_tables(statement->kind) && has_simple_clauses(&statement->clauses);
}
