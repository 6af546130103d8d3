/*
 * influxql_schema.c - SHOW MEASUREMENTS, SERIES, FIELD KEYS, TAG KEYS and TAG VALUES, and their
 * cardinalities.
 *
 *     tables --[a list of their tags]--> a list (influxql_list.h) --> OFFSET, LIMIT, or a count
 *
 * The first list is needed only to match a pattern of keys, or to find the tag keys within a time
 * range. A table without series is not shown, even if the schema still has its types. WHERE may
 * refer only to tags and time.
 *
 * Thread   The job's.
 */
#include "node/query/influxql/run/influxql_run.h"

#include <stdlib.h>

#include "node/query/core/arena.h"
#include "node/query/influxql/plan/influxql_from.h"
#include "node/query/influxql/run/influxql_list.h"
#include "storage/catalog/pattern.h"

/*
 * The sieve selects tables by their tags, as SHOW MEASUREMENTS does in InfluxDB.
 *
 * Here a condition is about a table as a whole, not about one of its series:
 *
 *     tag = 'x', tag =~ /x/    some value of the tag matches; a missing tag has no value
 *     tag != 'x', tag !~ /x/   the table has the tag, and none of its values matches
 *     a AND b                  both hold, though perhaps for different series
 *
 * The condition is split into probes, each of which lists the tables that have a series
 * that meets it. Their results are then combined. Positive comparisons under one OR are one probe.
 *
 * Memory   A byte for each probe and table, in the job's account. Probes are in the tree.
 */

#define SIEVE_WHAT "the tables that meet the condition"

struct probe {
    struct influxql_where where;
    /* Owned, and set when the probe starts: for each table, whether a series meets `where`. */
    bool *found;
    struct probe *next;
};

/* The condition in terms of probes. A term without a probe is the AND or the OR of its operands. */
struct term {
    const struct probe *probe;
    const struct probe *unless; /* If not NULL, this probe must not have found the table. */
    bool is_or;
    struct term *first, *next;
};

struct sieve {
    const struct influxql_job *with;
    struct influxql_from *from;
    struct influxql_list_source *sources; /* Owned: the tables of `from`. */
    struct term root;
    struct probe *probes;
    struct probe *current;      /* The probe that is running, or NULL once all are done. */
    struct influxql_list *list; /* Owned: the list of `current`, or NULL before it starts. */
};

/* ---- Splitting the condition --------------------------------------------------------------- */

static bool compares_tag(const struct influxql_expr *expr)
{
    const struct influxql_expr *left = expr->first;

    return expr->kind == INFLUXQL_BINARY && expr->op < INFLUXQL_AND &&
           !influxql_where_compares_time(expr) && left->kind == INFLUXQL_NAME &&
           (left->cast == INFLUXQL_CAST_TAG || strcmp(left->text, "_name") != 0) &&
           (left->next->kind == INFLUXQL_TEXT || left->next->kind == INFLUXQL_PATTERN);
}

static bool is_negated(const struct influxql_expr *comparison)
{
    return comparison->op == INFLUXQL_NOT_EQUAL || comparison->op == INFLUXQL_NOT_MATCHES;
}

/* Whether it holds for a table as soon as it holds for one series. */
static bool is_one_probe(const struct influxql_expr *expr)
{
    if (!influxql_tree_is_op(expr, INFLUXQL_OR))
        return !influxql_tree_is_op(expr, INFLUXQL_AND) &&
               !(compares_tag(expr) && is_negated(expr));
    for (expr = expr->first; expr != NULL; expr = expr->next) {
        if (!is_one_probe(expr))
            return false;
    }
    return true;
}

static void *take(const struct influxql_job *with, size_t size)
{
    return influxql_tree_take(&with->statement->tree, size);
}

/* Build `tag != ''` for the tag of a comparison. NULL means ERR_LIMIT. */
static struct influxql_expr *has_tag(const struct influxql_job *with,
                                     const struct influxql_expr *comparison)
{
    struct influxql_expr *nodes = take(with, 3 * sizeof *nodes);

    if (nodes == NULL)
        return NULL;
    nodes[0] = (struct influxql_expr){
        .kind = INFLUXQL_BINARY, .op = INFLUXQL_NOT_EQUAL, .count = 2, .first = &nodes[1]};
    nodes[1] = *comparison->first;
    nodes[1].next = &nodes[2];
    nodes[2] = (struct influxql_expr){.kind = INFLUXQL_TEXT, .text = ""};
    return nodes;
}

static enum err matches_empty(const struct influxql_expr *value, bool *ret_matches)
{
    struct pattern *pattern = NULL;
    enum err err;

    if (value->kind == INFLUXQL_TEXT) {
        *ret_matches = value->text[0] == '\0';
        return ERR_OK;
    }
    err = pattern_new((struct slice){value->text, strlen(value->text)}, PATTERN_ANYWHERE, "a tag",
                      &pattern);
    if (err == ERR_OK)
        err = pattern_test(pattern, (struct slice){"", 0}, ret_matches);
    pattern_free(pattern);
    return err;
}

/* Add `AND tag != ''` to a copy of a comparison, if a series without the tag would meet it. */
static enum err require_tag(const struct influxql_job *with, struct influxql_expr *copy)
{
    struct influxql_expr *match;
    bool matches = false;
    enum err err = matches_empty(copy->first->next, &matches);

    if (err != ERR_OK || matches == is_negated(copy))
        return err;
    match = take(with, sizeof *match);
    if (match == NULL)
        return ERR_LIMIT;
    *match = *copy;
    match->next = has_tag(with, copy);
    *copy = (struct influxql_expr){
        .kind = INFLUXQL_BINARY, .op = INFLUXQL_AND, .count = 2, .first = match};
    return match->next == NULL ? ERR_LIMIT : ERR_OK;
}

static enum err copy_requiring_tags(const struct influxql_job *with,
                                    const struct influxql_expr *expr, struct influxql_expr *copy)
{
    const struct influxql_expr **link = &copy->first;
    enum err err = ERR_OK;

    *copy = *expr;
    copy->next = NULL;
    if (!influxql_tree_is_op(expr, INFLUXQL_OR) && !influxql_tree_is_op(expr, INFLUXQL_AND))
        return compares_tag(expr) ? require_tag(with, copy) : ERR_OK;
    for (expr = expr->first; expr != NULL && err == ERR_OK; expr = expr->next) {
        struct influxql_expr *operand = take(with, sizeof *operand);

        if (operand == NULL)
            return ERR_LIMIT;
        err = copy_requiring_tags(with, expr, operand);
        *link = operand;
        link = &operand->next;
    }
    return err;
}

/* Copy a condition into the statement's tree, so that no comparison holds for a series that lacks
 * its tag. ERR_LIMIT, and the errors of pattern.h. */
static enum err sieve_require_tags(const struct influxql_job *with,
                                   const struct influxql_expr *condition,
                                   const struct influxql_expr **ret_condition)
{
    struct influxql_expr *copy = take(with, sizeof *copy);
    enum err err = copy == NULL ? ERR_LIMIT : copy_requiring_tags(with, condition, copy);

    if (err == ERR_OK)
        *ret_condition = copy;
    return err;
}

/* Add a probe. A NULL result means ERR_LIMIT, and so does a NULL `condition`. */
static const struct probe *add_probe(struct sieve *sieve, const struct influxql_expr *condition)
{
    struct probe *probe = condition == NULL ? NULL : take(sieve->with, sizeof *probe);

    if (probe == NULL)
        return NULL;
    probe->where =
        (struct influxql_where){.from_ns = INT64_MIN, .to_ns = INT64_MAX, .rest = condition};
    probe->next = sieve->probes;
    sieve->probes = sieve->current = probe;
    return probe;
}

/* Translate a condition into terms. A negated comparison takes two probes: one finds the tables
 * that have the tag, and one those where a value matches. */
static enum err split(struct sieve *sieve, const struct influxql_expr *expr, struct term *term)
{
    enum err err = ERR_OK;

    if (is_one_probe(expr) || compares_tag(expr)) {
        struct influxql_expr positive = *expr;
        const struct influxql_expr *condition = NULL;

        if (!is_one_probe(expr))
            positive.op = expr->op == INFLUXQL_NOT_EQUAL ? INFLUXQL_EQUAL : INFLUXQL_MATCHES;
        err = sieve_require_tags(sieve->with, &positive, &condition);
        if (err != ERR_OK)
            return err;
        term->probe = add_probe(sieve, condition);
        if (term->probe != NULL && !is_one_probe(expr)) {
            term->unless = term->probe;
            term->probe = add_probe(sieve, has_tag(sieve->with, expr));
        }
        return term->probe == NULL ? ERR_LIMIT : ERR_OK;
    }
    term->is_or = expr->op == INFLUXQL_OR;
    for (expr = expr->first; expr != NULL && err == ERR_OK; expr = expr->next) {
        struct term *operand = take(sieve->with, sizeof *operand);

        if (operand == NULL)
            return ERR_LIMIT;
        operand->next = term->first;
        term->first = operand;
        err = split(sieve, expr, operand);
    }
    return err;
}

/* NULL is allowed. */
static void sieve_free(struct sieve *sieve)
{
    struct job_memory *memory;

    if (sieve == NULL)
        return;
    memory = &sieve->with->env->memory;
    influxql_list_free(sieve->list);
    for (const struct probe *probe = sieve->probes; probe != NULL; probe = probe->next)
        job_memory_free(memory, probe->found);
    job_memory_free(memory, sieve->sources);
    job_memory_free(memory, sieve);
}

/* Create a sieve. `condition` must not compare time. It and `from` are borrowed until the sieve is
 * freed. The errors are those of job_memory.h and pattern.h. */
static enum err sieve_new(const struct influxql_job *with, const struct influxql_expr *condition,
                          struct influxql_from *from, struct sieve **ret_sieve)
{
    struct job_memory *memory = &with->env->memory;
    struct sieve *sieve = job_memory_take(memory, 1, sizeof *sieve, SIEVE_WHAT);
    enum err err;

    if (sieve == NULL)
        return memory->refused;
    sieve->with = with;
    sieve->from = from;
    sieve->sources = job_memory_take(memory, from->count, sizeof *sieve->sources, SIEVE_WHAT);
    for (uint32_t i = 0; sieve->sources != NULL && i < from->count; i++)
        sieve->sources[i] = (struct influxql_list_source){from->tables[i], ""};
    err = sieve->sources == NULL ? memory->refused : split(sieve, condition, &sieve->root);
    if (err != ERR_OK) {
        sieve_free(sieve);
        return err;
    }
    *ret_sieve = sieve;
    return ERR_OK;
}

/* ---- Running the probes, and combining their results ----------------------------------------- */

static bool holds(const struct term *term, uint32_t table)
{
    if (term->probe != NULL)
        return term->probe->found[table] && (term->unless == NULL || !term->unless->found[table]);
    for (const struct term *operand = term->first; operand != NULL; operand = operand->next) {
        if (holds(operand, table) == term->is_or)
            return term->is_or;
    }
    return !term->is_or;
}

static void keep_tables(const struct sieve *sieve)
{
    struct influxql_from *from = sieve->from;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < from->count; i++) {
        if (holds(&sieve->root, i))
            from->tables[kept++] = from->tables[i];
    }
    from->count = kept;
}

static enum err start_probe(struct sieve *sieve)
{
    struct job_memory *memory = &sieve->with->env->memory;
    struct probe *probe = sieve->current;
    struct influxql_list_plan plan = {sieve->with,    &probe->where,      INFLUXQL_LIST_ANY,
                                      sieve->sources, sieve->from->count, 0};

    probe->found = job_memory_take(memory, plan.count, sizeof *probe->found, SIEVE_WHAT);
    return probe->found == NULL ? memory->refused : influxql_list_new(&plan, &sieve->list);
}

/* Run one step, as a job does. After JOB_DONE, `from` has only the tables that meet the condition.
 * The errors are those of influxql_list_next(). */
static enum err sieve_step(struct sieve *sieve, enum job_next *ret_next)
{
    struct influxql_list_item item;
    enum err err;

    if (sieve->current == NULL) {
        keep_tables(sieve);
        *ret_next = JOB_DONE;
        return ERR_OK;
    }
    err = sieve->list == NULL ? start_probe(sieve) : ERR_OK;
    if (err == ERR_OK)
        err = influxql_list_next(sieve->list, &item, ret_next);
    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; item.sources != NULL && i < item.count; i++)
        sieve->current->found[item.sources + i - sieve->sources] = true;
    if (*ret_next == JOB_DONE) {
        influxql_list_free(sieve->list);
        sieve->list = NULL;
        sieve->current = sieve->current->next;
        *ret_next = JOB_MORE;
    }
    return ERR_OK;
}

/* ---- The state ------------------------------------------------------------------------------- */

#define WHAT "the tables and tags"

/* The most items in one step. Tags have a lower limit, because each may be tested against a slow
 * pattern. */
enum { ITEMS_A_STEP = 8192, TAGS_A_STEP = 32 };

struct sources {
    struct influxql_list_source *all; /* Owned. */
    uint32_t count, capacity;
};

struct show {
    struct job job;
    const struct influxql_job *with;
    const struct influxql_statement *statement;
    struct influxql_from from;
    uint32_t from_at; /* The tables before this index sort no later than the last item. */
    struct influxql_where where;
    struct sieve *sieve;     /* NULL unless the sieve is running. */
    struct pattern *pattern; /* The pattern of WITH KEY, or NULL. */
    struct arena names;      /* Holds the names in `tags`. */
    struct sources tables, tags;
    struct influxql_list *list;
    enum influxql_list_kind listed;
    bool finds_tags;           /* The list fills `tags` for a second one. */
    struct job_request totals; /* For the number of all series. */
    const char *name;          /* The name of the response's open series, or NULL. */
    uint64_t series,
        /* The series found so far and the rows of the open one, including those that are not
         * shown. */
        rows;
};

/* ---- The response ---------------------------------------------------------------------------- */

/* InfluxDB estimates these, and says so in the name of the column. */
static bool is_estimation(const struct influxql_statement *statement)
{
    const struct influxql_clauses *clauses = &statement->clauses;

    return statement->cardinality && !statement->exact && statement->kind <= INFLUXQL_SHOW_SERIES &&
           clauses->sources == NULL && clauses->where == NULL && clauses->limit == 0 &&
           clauses->offset == 0;
}

static bool is_one_series(const struct influxql_statement *statement)
{
    return statement->kind == INFLUXQL_SHOW_MEASUREMENTS ||
           (statement->kind == INFLUXQL_SHOW_SERIES && !statement->cardinality);
}

/* Whether item number `count`, counted from 1, is within OFFSET and LIMIT. */
static bool is_within(uint64_t count, uint64_t offset, uint64_t limit)
{
    return count > offset && (limit == 0 || count - offset <= limit);
}

static void put_count(const struct show *show, const char *name, uint64_t count)
{
    const char *columns[] = {is_estimation(show->statement) ? "cardinality estimation" : "count",
                             NULL};

    influxql_response_series(
        show->with->response,
        &(struct influxql_series){.name = slice_from_text(name), .columns = columns});
    influxql_response_row(show->with->response,
                          &(struct influxql_cell){.type = FIELD_INT, .bits = count});
}

static void end_series(const struct show *show)
{
    if (show->name != NULL && show->statement->cardinality && show->statement->clauses.offset == 0)
        put_count(show, show->name, show->rows);
}

/* `second` is for the statements with two columns. */
static void put_row(struct show *show, const char *table, struct slice first, struct slice second)
{
    static const char *const columns[][3] = {
        [INFLUXQL_SHOW_MEASUREMENTS] = {"name"},
        [INFLUXQL_SHOW_SERIES] = {"key"},
        [INFLUXQL_SHOW_FIELD_KEYS] = {"fieldKey", "fieldType"},
        [INFLUXQL_SHOW_TAG_KEYS] = {"tagKey"},
        [INFLUXQL_SHOW_TAG_VALUES] = {"key", "value"},
    };
    const struct influxql_statement *statement = show->statement;
    const struct influxql_clauses *clauses = &statement->clauses;
    struct influxql_cell cells[] = {influxql_response_text(first), influxql_response_text(second)};
    const char *name = is_one_series(statement) ? "" : table;

    if (show->name == NULL || strcmp(show->name, name) != 0) {
        end_series(show);
        show->name = name;
        show->series++;
        show->rows = 0;
    }
    show->rows++;
    if (statement->cardinality || !is_within(show->rows, clauses->offset, clauses->limit) ||
        !is_within(show->series, clauses->series_offset, clauses->series_limit))
        return;
    if (statement->kind == INFLUXQL_SHOW_MEASUREMENTS)
        name = "measurements";
    if (show->rows == clauses->offset + 1)
        influxql_response_series(show->with->response,
                                 &(struct influxql_series){.name = slice_from_text(name),
                                                           .columns = columns[statement->kind]});
    influxql_response_row(show->with->response, cells);
}

/* Whether the open series takes no more rows. */
static bool is_full(const struct show *show)
{
    const struct influxql_clauses *clauses = &show->statement->clauses;

    return !show->statement->cardinality && clauses->limit > 0 &&
           show->rows >= clauses->offset + clauses->limit;
}

/* ---- Tables and fields --------------------------------------------------------------------- */

static int by_field(const void *a, const void *b)
{
    const struct job_field *one = a, *other = b;
    int order = strcmp(one->name, other->name);

    return order != 0 ? order : (int)one->type - (int)other->type;
}

/* A field may have another type in each policy. */
static enum err put_fields(struct show *show, const struct job_table **tables, uint32_t table_count)
{
    struct job_memory *memory = &show->with->env->memory;
    struct job_field *fields;
    size_t count = 0, at = 0;

    for (uint32_t i = 0; i < table_count; i++)
        count += tables[i]->field_count;
    fields = job_memory_take(memory, count, sizeof *fields, "the fields");
    if (fields == NULL)
        return memory->refused;
    for (uint32_t i = 0; i < table_count; at += tables[i++]->field_count)
        memcpy(fields + at, tables[i]->fields, tables[i]->field_count * sizeof *fields);
    qsort(fields, count, sizeof *fields, by_field);
    for (at = 0; at < count; at++) {
        if (at == 0 || by_field(&fields[at - 1], &fields[at]) != 0)
            put_row(show, tables[0]->name, slice_from_text(fields[at].name),
                    slice_from_text(field_type_name(fields[at].type)));
    }
    job_memory_free(memory, fields);
    return ERR_OK;
}

/* Show a table that has series, if it is one of the sources. */
static enum err put_table(struct show *show, struct slice name)
{
    const struct job_table **tables = show->from.tables;
    uint32_t count = 0;

    while (show->from_at < show->from.count &&
           slice_compare(slice_from_text(tables[show->from_at]->name), name) <= 0)
        count += slice_equal(slice_from_text(tables[show->from_at++]->name), name);
    if (show->statement->kind == INFLUXQL_SHOW_FIELD_KEYS)
        return put_fields(show, tables + show->from_at - count, count);
    if (count > 0)
        put_row(show, "", name, name);
    return ERR_OK;
}

/* ---- Lists --------------------------------------------------------------------------------- */

static enum err add_source(struct show *show, struct sources *sources,
                           const struct job_table *table, const char *tag)
{
    struct job_memory *memory = &show->with->env->memory;

    if (sources->count == sources->capacity) {
        uint32_t capacity = 2 * sources->capacity + 16;
        void *all = job_memory_resize(memory, sources->all, capacity, sizeof *sources->all, WHAT);

        if (all == NULL)
            return memory->refused;
        sources->all = all;
        sources->capacity = capacity;
    }
    sources->all[sources->count++] = (struct influxql_list_source){table, tag};
    return ERR_OK;
}

static enum err start_list(struct show *show, enum influxql_list_kind kind,
                           const struct sources *sources)
{
    static const struct influxql_where all = {.from_ns = INT64_MIN, .to_ns = INT64_MAX};
    const struct influxql_clauses *clauses = &show->statement->clauses;
    struct influxql_list_plan plan = {show->with,   &show->where,   kind,
                                      sources->all, sources->count, 0};

    if (!show->statement->cardinality && clauses->limit > 0)
        plan.limit = clauses->offset + clauses->limit;
    /* A condition on `value` has a meaning only once the keys are known. */
    if (kind == INFLUXQL_LIST_TAGS && show->statement->kind == INFLUXQL_SHOW_TAG_VALUES &&
        influxql_where_has_value(show->where.rest))
        plan.where = &all;
    influxql_list_free(show->list);
    show->list = NULL;
    show->listed = kind;
    return influxql_list_new(&plan, &show->list);
}

static enum err take_tag(struct show *show, const struct influxql_list_item *item)
{
    const struct influxql_clauses *clauses = &show->statement->clauses;
    bool fits = clauses->keys == NULL;
    const char *tag;
    enum err err = ERR_OK;

    if (show->pattern != NULL)
        err = pattern_test(show->pattern, item->text, &fits);
    for (const struct influxql_expr *key = clauses->keys; key != NULL && !fits; key = key->next)
        fits = key->kind == INFLUXQL_NAME && slice_equal(slice_from_text(key->text), item->text);
    if (err != ERR_OK || fits == clauses->keys_negated)
        return err;
    if (!show->finds_tags) {
        put_row(show, item->sources->table->name, item->text, item->text);
        return ERR_OK;
    }
    tag = arena_copy(&show->names, item->text);
    if (tag == NULL)
        return show->with->env->memory.refused;
    for (uint32_t i = 0; i < item->count && err == ERR_OK; i++)
        err = add_source(show, &show->tags, item->sources[i].table, tag);
    return err;
}

static enum err take_item(struct show *show, const struct influxql_list_item *item)
{
    const char *table = item->sources->table->name;

    switch (show->listed) {
    case INFLUXQL_LIST_TABLES:
        return put_table(show, item->text);
    case INFLUXQL_LIST_ANY:
        return put_table(show, slice_from_text(table));
    case INFLUXQL_LIST_TAGS:
        return take_tag(show, item);
    case INFLUXQL_LIST_VALUES:
        put_row(show, table, slice_from_text(item->sources->tag), item->text);
        if (is_full(show) || show->statement->kind == INFLUXQL_SHOW_TAG_KEYS)
            influxql_list_skip(show->list);
        return ERR_OK;
    default:
        put_row(show, table, item->text, item->text);
        return ERR_OK;
    }
}

static enum err step_list(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct show *show = (struct show *)job;
    uint32_t left = show->listed == INFLUXQL_LIST_TAGS ? TAGS_A_STEP : ITEMS_A_STEP;
    enum job_next next = JOB_MORE;

    for (; left > 0 && next == JOB_MORE && !job_is_full(env); left--) {
        struct influxql_list_item item;
        enum err err = influxql_list_next(show->list, &item, &next);

        if (err == ERR_OK && item.sources != NULL)
            err = take_item(show, &item);
        if (err == ERR_OK && next == JOB_DONE && show->finds_tags) {
            show->finds_tags = false;
            next = JOB_MORE;
            err = start_list(show, INFLUXQL_LIST_VALUES, &show->tags);
        }
        if (err != ERR_OK)
            return err;
        if (is_full(show) && is_one_series(show->statement))
            next = JOB_DONE;
    }
    if (next == JOB_DONE)
        end_series(show);
    *ret_next = next;
    return ERR_OK;
}

/* ---- The number of all series, which shards know without a list ---------------------------- */

static bool has_database(const struct sources *sources, struct slice name)
{
    for (uint32_t i = 0; i < sources->count; i++) {
        if (slice_equal(slice_from_text(sources->all[i].table->database), name))
            return true;
    }
    return false;
}

static const struct column *find_column(const struct columns *columns, const char *name,
                                        enum field_type type)
{
    for (uint32_t i = 0; i < columns->count; i++) {
        if (columns->columns[i].type == type && strcmp(columns->columns[i].name, name) == 0)
            return &columns->columns[i];
    }
    return NULL;
}

static enum err step_totals(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct show *show = (struct show *)job;
    struct job_request *request = &show->totals;
    const struct column *names = find_column(&request->columns, "database", FIELD_STRING);
    const struct column *series = find_column(&request->columns, "series", FIELD_UINT);

    if (request->query.database == NULL) {
        request->query = (struct query){.database = show->statement->database,
                                        .table = "",
                                        .about = QUERY_DATABASES,
                                        .from_ns = INT64_MIN,
                                        .to_ns = INT64_MAX};
        env->requests = request;
        env->request_count = 1;
        *ret_next = JOB_REQUEST;
        return ERR_OK;
    }
    if (request->outcome.code != ERR_OK)
        return err_restore(&request->outcome);
    for (uint32_t row = 0; names != NULL && series != NULL && row < request->columns.rows; row++) {
        if (names->present[row] && has_database(&show->tables, columns_text(names, row)))
            show->rows += series->values[row];
    }
    end_series(show);
    *ret_next = JOB_DONE;
    return ERR_OK;
}

/* ---- The plan ------------------------------------------------------------------------------ */

static enum err check_condition(const struct influxql_expr *expr)
{
    enum err err = ERR_OK;

    if (influxql_where_compares_time(expr))
        return ERR_OK;
    if (expr->kind == INFLUXQL_BINARY && expr->op != INFLUXQL_EQUAL &&
        expr->op != INFLUXQL_NOT_EQUAL && expr->op < INFLUXQL_MATCHES)
        return err_set(ERR_INVALID, "invalid tag comparison operator");
    if (expr->cast != INFLUXQL_CAST_NONE && expr->cast != INFLUXQL_CAST_TAG)
        return err_set(ERR_INVALID,
                       "SHOW supports conditions on tags and time only: use SELECT for %s",
                       influxql_tree_show(expr).text);
    for (expr = expr->first; expr != NULL && err == ERR_OK; expr = expr->next)
        err = check_condition(expr);
    return err;
}

static enum influxql_list_kind first_list(const struct show *show)
{
    const struct influxql_statement *statement = show->statement;
    const struct influxql_expr *key = statement->clauses.keys;

    switch (statement->kind) {
    case INFLUXQL_SHOW_SERIES:
        return is_estimation(statement) ? INFLUXQL_LIST_TABLES : INFLUXQL_LIST_SERIES;
    case INFLUXQL_SHOW_TAG_KEYS:
        return INFLUXQL_LIST_TAGS;
    case INFLUXQL_SHOW_TAG_VALUES:
        return key->kind == INFLUXQL_NAME && key->next == NULL && key->text[0] != '\0' &&
                       !statement->clauses.keys_negated
                   ? INFLUXQL_LIST_VALUES
                   : INFLUXQL_LIST_TAGS;
    default:
        return show->where.rest == NULL && !influxql_where_has_time(&show->where)
                   ? INFLUXQL_LIST_TABLES
                   : INFLUXQL_LIST_ANY;
    }
}

static enum err find_tables(struct show *show)
{
    const struct influxql_statement *statement = show->statement;
    enum err err = influxql_where_split(show->with, statement->clauses.where, NULL, &show->where);

    if (err == ERR_OK && show->where.rest != NULL)
        err = check_condition(show->where.rest);
    if (err == ERR_OK)
        err = influxql_from_find(show->with, statement->clauses.sources, &show->from);
    if (show->where.to_ns <= show->where.from_ns)
        show->from.count = 0;
    /* Grafana tests a data source with this statement, possibly before the first write has created
     * the database. */
    if (err == ERR_NOT_FOUND && statement->kind == INFLUXQL_SHOW_MEASUREMENTS) {
        influxql_response_warn(show->with->response, "%s", err_detail());
        return ERR_OK;
    }
    return err;
}

static enum err plan_list(struct show *show)
{
    const struct influxql_statement *statement = show->statement;
    const struct influxql_expr *key = statement->clauses.keys;
    enum influxql_list_kind kind = first_list(show);
    const char *tag = kind == INFLUXQL_LIST_VALUES ? key->text : "";
    enum err err = ERR_OK;

    show->job.step = step_list;
    if (key != NULL && key->kind == INFLUXQL_PATTERN)
        err = pattern_new(slice_from_text(key->text), PATTERN_ANYWHERE, "keys", &show->pattern);
    for (uint32_t i = 0; i < show->from.count && err == ERR_OK; i++) {
        const struct job_table *table = show->from.tables[i];

        if (kind != INFLUXQL_LIST_TABLES ||
            !has_database(&show->tables, slice_from_text(table->database)))
            err = add_source(show, &show->tables, table, tag);
    }
    show->name = is_estimation(statement) ? "" : NULL; /* An estimate is shown even if it is 0. */
    if (is_estimation(statement) && statement->kind == INFLUXQL_SHOW_SERIES) {
        show->job.step = step_totals;
        return err;
    }
    show->finds_tags = kind == INFLUXQL_LIST_TAGS && (statement->kind == INFLUXQL_SHOW_TAG_VALUES ||
                                                      influxql_where_has_time(&show->where));
    return err != ERR_OK ? err : start_list(show, kind, &show->tables);
}

static enum err step_sieve(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct show *show = (struct show *)job;
    enum err err = sieve_step(show->sieve, ret_next);

    (void)env;
    if (err != ERR_OK || *ret_next != JOB_DONE)
        return err;
    sieve_free(show->sieve);
    show->sieve = NULL;
    show->where.rest = NULL;
    *ret_next = JOB_MORE;
    return plan_list(show);
}

/* Plan the statement. As in InfluxDB, SHOW MEASUREMENTS and SHOW TAG VALUES CARDINALITY have their
 * own rules for a tag that a series lacks. */
static enum err plan(struct show *show)
{
    const struct influxql_statement *statement = show->statement;
    struct influxql_where *where = &show->where;
    enum err err = find_tables(show);

    if (err != ERR_OK)
        return err;
    if (where->rest != NULL && statement->kind == INFLUXQL_SHOW_MEASUREMENTS &&
        !statement->cardinality && !influxql_where_has_time(where)) {
        show->job.step = step_sieve;
        return sieve_new(show->with, where->rest, &show->from, &show->sieve);
    }
    if (where->rest != NULL && statement->kind == INFLUXQL_SHOW_TAG_VALUES &&
        statement->cardinality)
        err = sieve_require_tags(show->with, where->rest, &where->rest);
    return err != ERR_OK ? err : plan_list(show);
}

/* A step works through what the job holds, and then has to request more. */
static bool is_brief(const struct job *job)
{
    const struct show *show = (const struct show *)job;

    return show->with->is_simple && show->sieve == NULL &&
           show->with->env->memory.used <= JOB_BRIEF_BYTES;
}

static void free_show(struct job *job, struct job_env *env)
{
    struct show *show = (struct show *)job;

    sieve_free(show->sieve);
    influxql_list_free(show->list);
    job_request_clear(env, &show->totals);
    job_memory_free(&env->memory, show->tags.all);
    job_memory_free(&env->memory, show->tables.all);
    arena_fini(&show->names);
    pattern_free(show->pattern);
    influxql_from_fini(&show->from, env);
    job_memory_free(&env->memory, show);
}

enum err influxql_schema_new(const struct influxql_job *with, struct job **ret_job)
{
    struct job_memory *memory = &with->env->memory;
    struct show *show = job_memory_take(memory, 1, sizeof *show, WHAT);
    enum err err;

    if (show == NULL)
        return memory->refused;
    *show = (struct show){.job = {.free = free_show, .is_brief = is_brief},
                          .with = with,
                          .statement = with->statement,
                          .names = {.memory = memory, .what = WHAT}};
    err = plan(show);
    if (err != ERR_OK) {
        free_show(&show->job, with->env);
        return err;
    }
    *ret_job = &show->job;
    return ERR_OK;
}
