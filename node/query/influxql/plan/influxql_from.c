#include "node/query/influxql/plan/influxql_from.h"

#include <stdlib.h>

#include "storage/base/clk.h"
#include "storage/base/dead_letter_key.h"
#include "storage/catalog/pattern.h"

enum { MATCH_MS_MAX = 250, NAMES_A_CHECK = 64 };

static const char *or_else(const char *name, const char *other)
{
    return name[0] != '\0' ? name : other;
}

static enum err visit_each(const struct influxql_source *source, const char *database,
                           influxql_from_cb visit, void *ctx)
{
    enum err err = ERR_OK;

    for (; source != NULL && err == ERR_OK; source = source->next) {
        if (source->subquery != NULL)
            err = visit_each(source->subquery->sources, database, visit, ctx);
        else
            err = visit(ctx, or_else(source->database, database), source->policy,
                        source->table->kind == INFLUXQL_NAME ? source->table->text : NULL);
    }
    return err;
}

enum err influxql_from_each(const struct influxql_statement *statement, influxql_from_cb visit,
                            void *ctx)
{
    if (statement->clauses.sources == NULL)
        return visit(ctx, statement->database, "", NULL);
    return visit_each(statement->clauses.sources, statement->database, visit, ctx);
}

/* ---- Policies ------------------------------------------------------------------------------ */

enum err influxql_from_policy(const struct influxql_job *with, const struct influxql_source *source,
                              const struct job_database **ret_database)
{
    struct slice d = slice_from_text(or_else(source->database, with->statement->database));
    const struct job_database *database = NULL;
    bool is_alias = false;
    enum err err;

    if (d.size == 0)
        return err_set(ERR_INVALID, "database name required");
    err = influxql_site_read(with->site, d, slice_from_text(or_else(source->policy, with->policy)),
                             &database, &is_alias);
    if (err == ERR_OK && is_alias && source->policy[0] != '\0')
        return err_set(ERR_NOT_FOUND, "retention policy not found: %s.%s", d.data, source->policy);
    if (err == ERR_OK)
        *ret_database = database;
    return err;
}

enum err influxql_from_stored(const struct influxql_site *site, struct slice name,
                              const struct job_database **ret_database)
{
    const struct job_database *database = influxql_site_find(site, name);

    if (database == NULL || database->info.policies.first_dropped)
        return err_set(
            ERR_NOT_FOUND,
            "the retention policy \"%.*s\" was dropped: create it again, or drop the query",
            (int)name.size, name.data);
    *ret_database = database;
    return ERR_OK;
}

enum err influxql_from_target(const struct influxql_job *with,
                              const struct job_database **ret_database)
{
    return with->pin != NULL
               ? influxql_from_stored(with->site, with->pin->target, ret_database)
               : influxql_from_policy(with, with->statement->clauses.into, ret_database);
}

/* ---- Finding ------------------------------------------------------------------------------- */

struct search {
    const struct influxql_job *with;
    bool *selected;          /* For each table of the schema, whether it is selected. */
    uint32_t count;          /* The number of selected tables. */
    const char *name;        /* The current source's table, or NULL for any. */
    struct pattern *pattern; /* The current source's pattern, or NULL. */
    uint64_t tested;         /* The number of names tested against patterns. */
    int64_t start_ms;
};

/* Limit the time spent on patterns. This counts the thread's CPU time, so a busy machine does not
 * cause errors. */
static enum err check_time(struct search *search)
{
    int64_t now_ms;

    if (search->tested++ % NAMES_A_CHECK != 0)
        return ERR_OK;
    now_ms = clk_thread_ms();
    if (search->tested == 1)
        search->start_ms = now_ms;
    if (now_ms - search->start_ms > MATCH_MS_MAX)
        return err_set(
            ERR_LIMIT,
            "matching table names exceeded the limit of %d ms: simplify the regular expressions",
            (int)MATCH_MS_MAX);
    return ERR_OK;
}

static enum err select_tables(struct search *search, const struct job_database *database)
{
    const struct job_schema *schema = search->with->env->schema;
    const char *name = database->info.name.data;
    uint32_t count = 1;
    const struct job_table *tables = search->name != NULL
                                         ? job_schema_table(schema, name, search->name)
                                         : job_schema_tables(schema, name, &count);
    enum err err = ERR_OK;

    for (uint32_t i = 0; tables != NULL && i < count && err == ERR_OK; i++) {
        bool *is_selected = &search->selected[tables + i - schema->tables];

        if (*is_selected)
            continue;
        if (search->pattern == NULL)
            *is_selected = true;
        else if ((err = check_time(search)) == ERR_OK)
            err = pattern_test(search->pattern, slice_from_text(tables[i].name), is_selected);
        search->count += *is_selected;
    }
    return err;
}

static bool removes_rows(const struct influxql_statement *statement)
{
    return statement->kind == INFLUXQL_DELETE || statement->kind == INFLUXQL_DROP_SERIES ||
           statement->kind == INFLUXQL_DROP_MEASUREMENT;
}

bool influxql_from_names_policy(const struct influxql_job *with,
                                const struct influxql_source *source)
{
    if (source->policy[0] != '\0' || with->statement->kind == INFLUXQL_SELECT)
        return true;
    return removes_rows(with->statement) &&
           (source->database[0] != '\0' || with->policy[0] != '\0');
}

static enum err select_policies(struct search *search, const struct influxql_source *source)
{
    const struct influxql_job *with = search->with;
    const struct influxql_site *site = with->site;
    struct slice d =
        policy_unalias(influxql_site_policies(site),
                       slice_from_text(or_else(source->database, with->statement->database)));
    const char *policy = or_else(source->policy, with->policy);
    const struct job_database *database = NULL;
    bool deletes = with->statement->kind == INFLUXQL_DELETE, is_alias = false;
    enum err err = ERR_OK;

    if (with->pin != NULL) {
        err = influxql_from_stored(site, with->pin->source, &database);
        return err != ERR_OK ? err : select_tables(search, database);
    }
    if (d.size == 0)
        return err_set(ERR_INVALID, "database name required");
    if (influxql_from_names_policy(with, source)) {
        err = influxql_site_read(site, d, slice_from_text(policy), &database, &is_alias);
        if (err == ERR_OK && is_alias && removes_rows(with->statement))
            return err_set(ERR_NOT_FOUND, "retention policy not found: %s", policy);
        /* A policy lists itself as its own autogen, which is not the autogen of its database. */
        if (err == ERR_OK && policy[0] != '\0' && database->is_policy &&
            slice_equal(database->info.name, d) && removes_rows(with->statement))
            return err_set(ERR_INVALID,
                           "both \"%s\" and \"%s\" name a retention policy: name only one", d.data,
                           policy);
        return err != ERR_OK ? err : select_tables(search, database);
    }
    if (influxql_site_find(site, d) == NULL &&
        influxql_site_named(site, policy_owner(d), policy_suffix(d)) == NULL)
        return err_set(ERR_NOT_FOUND, "database not found: %s", d.data);
    for (uint32_t i = 0; i < site->count && err == ERR_OK; i++) {
        struct slice name = site->databases[i].info.name;

        /* Hide the policy of dead letters. Programs query the tables that SHOW lists in the default
         * policy, which lacks this one. */
        if (!deletes && dead_letter_key_is_policy(name) && !slice_equal(name, d))
            continue;
        if (influxql_site_holds(site, d, &site->databases[i]))
            err = select_tables(search, &site->databases[i]);
    }
    return err;
}

static enum err select_source(struct search *search, const struct influxql_source *source)
{
    const struct influxql_expr *table = source->table;
    enum err err = ERR_OK;

    search->name = table != NULL && table->kind == INFLUXQL_NAME ? table->text : NULL;
    search->pattern = NULL;
    /* The usual way to name all tables needs no matching, which takes long with many tables. */
    if (table != NULL && table->kind == INFLUXQL_PATTERN && strcmp(table->text, ".*") != 0)
        err =
            pattern_new(slice_from_text(table->text), PATTERN_ANYWHERE, "tables", &search->pattern);
    if (err == ERR_OK)
        err = select_policies(search, source);
    pattern_free(search->pattern);
    return err;
}

static int by_name(const void *a, const void *b)
{
    const struct job_table *const *one = a, *const *other = b;
    int order = strcmp((*one)->name, (*other)->name);

    return order != 0 ? order : strcmp((*one)->database, (*other)->database);
}

static enum err list_selected(const struct search *search, struct influxql_from *ret_from)
{
    struct job_env *env = search->with->env;
    struct influxql_from from = {
        .tables = job_memory_take(&env->memory, search->count, sizeof(void *), "the tables")};

    if (from.tables == NULL)
        return env->memory.refused;
    for (uint32_t i = 0; from.count < search->count; i++) {
        if (search->selected[i])
            from.tables[from.count++] = &env->schema->tables[i];
    }
    /* The tables of one database are sorted already. */
    if (from.count > 1 &&
        strcmp(from.tables[0]->database, from.tables[from.count - 1]->database) != 0)
        qsort(from.tables, from.count, sizeof(void *), by_name);
    *ret_from = from;
    return ERR_OK;
}

enum err influxql_from_find(const struct influxql_job *with, const struct influxql_source *sources,
                            struct influxql_from *ret_from)
{
    static const struct influxql_source all = {.database = "", .policy = ""};
    struct job_memory *memory = &with->env->memory;
    struct search search = {.with = with};
    enum err err = ERR_OK;

    search.selected =
        job_memory_take(memory, with->env->schema->table_count, sizeof(bool), "the tables");
    if (search.selected == NULL)
        return memory->refused;
    for (sources = sources != NULL ? sources : &all; sources != NULL && err == ERR_OK;
         sources = sources->next) {
        if (sources->subquery == NULL)
            err = select_source(&search, sources);
    }
    if (err == ERR_OK)
        err = list_selected(&search, ret_from);
    job_memory_free(memory, search.selected);
    return err;
}

void influxql_from_fini(struct influxql_from *from, struct job_env *env)
{
    job_memory_free(&env->memory, from->tables);
    *from = (struct influxql_from){0};
}
