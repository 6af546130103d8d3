#include "node/query/influxql/plan/influxql_unknown.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/text/nearest_name.h"
#include "storage/text/quote.h"

/* The fields of one SELECT that get a warning. The others are left for warnings of other kinds. */
enum { FIELDS_MAX = INFLUXQL_WARNINGS_MAX / 2 };
enum { SUBJECT_SIZE = QUOTE_MAX + 32 };

static enum err describe(const char *subject, const char *what, const char *name, const char *meant)
{
    char suggestion[QUOTE_MAX + 32] = "";

    if (meant != NULL)
        (void)snprintf(suggestion, sizeof suggestion, "; did you mean \"%s\"?",
                       quote(slice_from_text(meant)).text);
    return err_set(ERR_INVALID, "%s no %s \"%s\"%s", subject, what,
                   quote(slice_from_text(name)).text, suggestion);
}

/* ---- Tables -------------------------------------------------------------------------------- */

static bool find_table(const struct influxql_job *with, const struct influxql_source *source,
                       struct influxql_unknown_table *ret_table)
{
    for (; source != NULL; source = source->next) {
        const struct job_database *database;
        bool is_unknown;

        if (source->subquery != NULL && find_table(with, source->subquery->sources, ret_table))
            return true;
        if (source->subquery != NULL || source->table->kind != INFLUXQL_NAME ||
            influxql_site_read(
                with->site,
                slice_from_text(source->database[0] != '\0' ? source->database
                                                            : with->statement->database),
                slice_from_text(source->policy[0] != '\0' ? source->policy : with->policy),
                &database, &is_unknown) != ERR_OK ||
            job_schema_table(with->env->schema, database->info.name.data, source->table->text) !=
                NULL)
            continue;
        ret_table->name = source->table->text;
        (void)snprintf(ret_table->database, sizeof ret_table->database, "%s",
                       database->info.name.data);
        return true;
    }
    return false;
}

bool influxql_unknown_find_table(const struct influxql_job *with,
                                 struct influxql_unknown_table *ret_table)
{
    return find_table(with, with->statement->clauses.sources, ret_table);
}

enum err influxql_unknown_report_table(const struct influxql_job *with,
                                       const struct influxql_unknown_table *table)
{
    struct nearest_name nearest = nearest_name_of(slice_from_text(table->name));
    uint32_t count = 0;
    const struct job_table *tables = job_schema_tables(with->env->schema, table->database, &count);
    const char *meant = NULL;
    bool writes = with->statement->clauses.into != NULL;
    char subject[SUBJECT_SIZE];
    enum err err;

    for (uint32_t i = 0; i < count; i++) {
        if (strcmp(tables[i].name, table->name) == 0 && !writes)
            return ERR_OK; /* It has just been created. */
        if (nearest_name_offer(&nearest, slice_from_text(tables[i].name)))
            meant = tables[i].name;
    }
    (void)snprintf(subject, sizeof subject, "database \"%s\" has",
                   quote(slice_from_text(table->database)).text);
    err = describe(subject, "table", table->name, meant);
    if (writes)
        return err_wrap(err, "nothing was written");
    influxql_response_warn(with->response, "%s", err_detail());
    return ERR_OK;
}

/* ---- Fields -------------------------------------------------------------------------------- */

struct check {
    const struct influxql_keys *keys;
    uint32_t left; /* The warnings that may still be given. */
};

static int compare_key(const void *name, const void *key)
{
    return strcmp(name, ((const struct influxql_key *)key)->name);
}

/* The first key of a name, or NULL. A field comes before a tag. */
static const struct influxql_key *find_key(const struct influxql_keys *keys, const char *name)
{
    const struct influxql_key *key =
        keys->count > 0 ? bsearch(name, keys->keys, keys->count, sizeof *key, compare_key) : NULL;

    return key != NULL && key > keys->keys && compare_key(name, key - 1) == 0 ? key - 1 : key;
}

/* Fail with the nearest other key, or the nearest tag. */
static enum err describe_key(const struct influxql_keys *keys, const char *name, bool is_tag)
{
    const struct influxql_plan *plan = keys->plan;
    struct nearest_name nearest = nearest_name_of(slice_from_text(name));
    char subject[SUBJECT_SIZE] = "the tables have";
    const char *meant = NULL;

    for (uint32_t i = 0; i < keys->count; i++) {
        if ((!is_tag || keys->keys[i].type == INFLUXQL_CAST_TAG) &&
            strcmp(keys->keys[i].name, name) != 0 &&
            nearest_name_offer(&nearest, slice_from_text(keys->keys[i].name)))
            meant = keys->keys[i].name;
    }
    if (plan->clauses->sources->subquery != NULL)
        (void)snprintf(subject, sizeof subject, "the subquery has");
    else if (plan->table_count == 1)
        (void)snprintf(subject, sizeof subject, "table \"%s\" has",
                       quote(slice_from_text(plan->tables[0]->name)).text);
    return describe(subject, is_tag ? "tag" : "field", name, meant);
}

static void check_name(struct check *check, const struct influxql_expr *expr, bool needs_field)
{
    const struct influxql_keys *keys = check->keys;
    const struct influxql_job *with = keys->plan->with;
    const struct influxql_key *key;
    enum err err;

    if (check->left == 0 || expr->kind != INFLUXQL_NAME || expr->cast == INFLUXQL_CAST_TAG ||
        expr->cast >= INFLUXQL_CAST_ROW || influxql_tree_is_time(expr))
        return;
    key = find_key(keys, expr->text);
    if (key != NULL && (!needs_field || key->type != INFLUXQL_CAST_TAG))
        return;
    check->left--;
    err = describe_key(keys, expr->text, false);
    if (with->loss != NULL)
        err_save(with->loss, err);
    else
        influxql_response_warn(with->response, "%s", err_detail());
}

/* The first argument of a function must be a field, unless a subquery has made a column of it. */
static void check_selected(struct check *check, const struct influxql_expr *expr, bool needs_field)
{
    bool reads_tables = check->keys->plan->clauses->sources->subquery == NULL;

    for (; expr != NULL; expr = expr->next, needs_field = false) {
        check_name(check, expr, needs_field);
        check_selected(check, expr->first, reads_tables && expr->kind == INFLUXQL_CALL);
    }
}

/* A name that is compared with anything but a number may be a tag, and those are not all known. */
static void check_condition(struct check *check, const struct influxql_expr *expr)
{
    for (; expr != NULL; expr = expr->next) {
        if (influxql_tree_is_list(expr))
            check_condition(check, expr->first);
        else if (expr->kind == INFLUXQL_BINARY && expr->first->next->kind <= INFLUXQL_NUMBER)
            check_name(check, expr->first, false);
    }
}

void influxql_unknown_warn_of_fields(const struct influxql_keys *keys)
{
    const struct influxql_plan *plan = keys->plan;
    const struct influxql_source *source = plan->clauses->sources;
    struct check check = {keys, plan->with->loss != NULL ? 1 : FIELDS_MAX};

    /* The columns of a subquery without rows are unknown, so one of several proves nothing. */
    if (source->subquery != NULL && (source->next != NULL || plan->with->loss == NULL))
        return;
    /* A continuous query may be created before its fields, and runs without a reader. */
    if (plan->table_count == 0 || keys->count == 0 || plan->with->pin != NULL ||
        plan->with->statement->kind != INFLUXQL_SELECT)
        return;
    check_selected(&check, plan->clauses->fields, false);
    check_condition(&check, plan->clauses->where);
}

/* ---- Tags ---------------------------------------------------------------------------------- */

static bool has_tag(const struct influxql_keys *keys, const char *name)
{
    const struct influxql_key *key = find_key(keys, name);

    return key != NULL && (key->type == INFLUXQL_CAST_TAG ||
                           (key + 1 < keys->keys + keys->count && compare_key(name, key + 1) == 0));
}

enum err influxql_unknown_check_tags(const struct influxql_keys *keys)
{
    const struct influxql_clauses *clauses = keys->plan->clauses;

    for (const struct influxql_expr *at = clauses->groups; at != NULL; at = at->next) {
        if (at->kind == INFLUXQL_NAME && at->text[0] != '\0' && !has_tag(keys, at->text))
            return describe_key(keys, at->text, true);
    }
    for (const struct influxql_expr *at = clauses->fields; at != NULL; at = at->next) {
        if (at->kind == INFLUXQL_NAME && at->cast == INFLUXQL_CAST_TAG && !has_tag(keys, at->text))
            return describe_key(keys, at->text, true);
    }
    return ERR_OK;
}
