#include "node/query/influxql/run/influxql_into_check.h"

#include <stdio.h>

#include "client/common/formats/field_fit.h"
#include "node/query/influxql/plan/influxql_tables.h"
#include "node/query/influxql/plan/influxql_unknown.h"
#include "node/query/influxql/run/influxql_subquery.h"
#include "storage/base/check.h"
#include "storage/base/rand.h"
#include "storage/text/quote.h"

enum { SLOTS_MIN = 16 };

/* Both ends are inclusive. */
struct time_span {
    int64_t first_ns, last_ns;
};

static const struct time_span no_times = {INT64_MAX, INT64_MIN};

struct influxql_span {
    uint64_t key;             /* 0 in an empty slot. */
    uint64_t source_hash;     /* The source table that has written last. */
    struct time_span own;     /* The times of that table. */
    struct time_span earlier; /* Those of the tables before it. */
};

static struct quote quoted(const char *name)
{
    return quote(slice_from_text(name));
}

static uint64_t hash_name(const char *name)
{
    return key_hash(name, strlen(name));
}

static bool has_kind(const struct influxql_expr *list, enum influxql_expr_kind kind)
{
    while (list != NULL && list->kind != kind)
        list = list->next;
    return list != NULL;
}

/* ---- Ranges of time ------------------------------------------------------------------------ */

static bool is_within(struct time_span span, int64_t time_ns)
{
    return span.first_ns <= time_ns && time_ns <= span.last_ns;
}

static void widen(struct time_span *span, struct time_span other)
{
    span->first_ns = other.first_ns < span->first_ns ? other.first_ns : span->first_ns;
    span->last_ns = other.last_ns > span->last_ns ? other.last_ns : span->last_ns;
}

/* The slot of a key, or else the empty one that it would get. */
static struct influxql_span *slot_of(const struct influxql_spans *spans, uint64_t key)
{
    size_t at = (size_t)(key >> 1) & (spans->capacity - 1);

    DCHECK(spans->count < spans->capacity);
    while (spans->slots[at].key != 0 && spans->slots[at].key != (key | 1))
        at = (at + 1) & (spans->capacity - 1);
    return &spans->slots[at];
}

static bool grow_spans(struct influxql_spans *spans, struct job_memory *memory)
{
    struct influxql_spans old = *spans;
    size_t capacity = old.capacity > 0 ? 2 * old.capacity : SLOTS_MIN;
    struct influxql_span *slots =
        job_memory_take(memory, capacity, sizeof *slots, "comparing the series of the result");

    if (slots == NULL)
        return false;
    *spans = (struct influxql_spans){slots, old.count, capacity};
    for (size_t i = 0; i < old.capacity; i++) {
        if (old.slots[i].key != 0)
            *slot_of(spans, old.slots[i].key) = old.slots[i];
    }
    job_memory_free(memory, old.slots);
    return true;
}

/* Find or add a key. Returns NULL if the account refuses the memory. */
static struct influxql_span *span_of(struct influxql_spans *spans, uint64_t key,
                                     struct job_memory *memory)
{
    struct influxql_span *span;

    if (4 * spans->count >= 3 * spans->capacity && !grow_spans(spans, memory))
        return NULL;
    span = slot_of(spans, key);
    if (span->key == 0) {
        *span = (struct influxql_span){.key = key | 1, .own = no_times, .earlier = no_times};
        spans->count++;
    }
    return span;
}

void influxql_into_check_init(struct influxql_into_check *check, const struct influxql_job *with,
                              const struct job_database *target)
{
    const struct influxql_clauses *clauses = &with->statement->clauses;
    uint64_t retention_ns = target->info.retention_ns;

    check->with = with;
    check->target = target;
    if (retention_ns == 0 || with->pin != NULL ||
        __builtin_sub_overflow(with->env->now_ns, retention_ns, &check->oldest_ns))
        check->oldest_ns = INT64_MIN;
    check->merges_tables =
        clauses->into->table != NULL && influxql_subquery_has_several_tables(clauses->sources);
}

void influxql_into_check_clear(struct influxql_into_check *check)
{
    job_memory_free(&check->with->env->memory, check->read.slots);
    job_memory_free(&check->with->env->memory, check->written.slots);
    check->read = check->written = (struct influxql_spans){0};
}

void influxql_into_check_fini(struct influxql_into_check *check)
{
    influxql_into_check_clear(check);
    job_memory_free(&check->with->env->memory, check->tags.slots);
}

/* ---- The tags of the target ---------------------------------------------------------------- */

static uint64_t hash_tag(struct slice table, struct slice tag)
{
    return rand_mix(key_hash(table.data, table.size)) + key_hash(tag.data, tag.size);
}

static bool compares_with_text(const struct influxql_expr *expr)
{
    for (; expr != NULL; expr = expr->next) {
        if (influxql_tree_is_op(expr, INFLUXQL_EQUAL) ? has_kind(expr->first, INFLUXQL_TEXT)
                                                      : compares_with_text(expr->first))
            return true;
    }
    return false;
}

static bool may_fix_tag(const struct influxql_clauses *clauses)
{
    for (const struct influxql_source *at = clauses->sources; at != NULL; at = at->next) {
        if (at->subquery != NULL && may_fix_tag(at->subquery))
            return true;
    }
    return compares_with_text(clauses->where);
}

bool influxql_into_check_query(const struct influxql_into_check *check, struct query *ret_query)
{
    const struct influxql_clauses *clauses = &check->with->statement->clauses;
    const struct influxql_expr *named = clauses->into->table;
    bool keeps_all =
        clauses->sources->subquery == NULL && has_kind(clauses->groups, INFLUXQL_WILDCARD);

    if (keeps_all || !may_fix_tag(clauses))
        return false;
    *ret_query = (struct query){.database = check->target->info.name.data,
                                .table = named != NULL ? named->text : "",
                                .from_ns = INT64_MIN,
                                .to_ns = INT64_MAX,
                                .about = QUERY_LABELS};
    return true;
}

enum err influxql_into_check_take_tags(struct influxql_into_check *check,
                                       const struct columns *list)
{
    const struct influxql_expr *named = check->with->statement->clauses.into->table;
    const struct column *tags = influxql_tables_texts(list, COLUMN_TAG);
    const struct column *tables = influxql_tables_texts(list, COLUMN_FIELD);
    struct job_memory *memory = &check->with->env->memory;

    for (uint32_t row = 0; tags != NULL && (named != NULL || tables != NULL) && row < list->rows;
         row++) {
        struct slice table =
            named != NULL ? slice_from_text(named->text) : columns_text(tables, row);

        if (span_of(&check->tags, hash_tag(table, columns_text(tags, row)), memory) == NULL)
            return memory->refused;
    }
    return ERR_OK;
}

/* ---- Plans --------------------------------------------------------------------------------- */

static bool reads_target(const struct influxql_into_check *check, const struct influxql_plan *plan)
{
    const struct influxql_expr *named = check->with->statement->clauses.into->table;

    for (uint32_t i = 0; i < plan->table_count; i++) {
        const char *alone[] = {plan->tables[i]->database, NULL};
        const char *const *database = plan->databases[i] != NULL ? plan->databases[i] : alone;

        if (named != NULL && strcmp(named->text, plan->tables[i]->name) != 0)
            continue;
        for (; *database != NULL; database++) {
            if (strcmp(*database, check->target->info.name.data) == 0)
                return true;
        }
    }
    return false;
}

static bool has_name(const struct influxql_expr *list, const char *name)
{
    while (list != NULL && (list->kind != INFLUXQL_NAME || strcmp(list->text, name) != 0))
        list = list->next;
    return list != NULL;
}

/* Whether a tag of the plan's tables is still one in the statement's result. */
static bool stays_tag(const struct influxql_plan *plan, const char *tag)
{
    bool stays = false;

    for (uint32_t i = 0; i < plan->group_count && !stays; i++)
        stays = strcmp(plan->groups[i], tag) == 0;
    for (plan = plan->outer; plan != NULL && stays; plan = plan->outer)
        stays = has_kind(plan->clauses->groups, INFLUXQL_WILDCARD) ||
                has_name(plan->clauses->groups, tag);
    return stays;
}

bool influxql_into_check_is_listed(const struct influxql_expr *field, const char *column)
{
    for (; field != NULL; field = field->next) {
        if (field->kind != INFLUXQL_CALL || field->count <= 2)
            continue;
        for (const struct influxql_expr *at = field->first->next; at->next != NULL; at = at->next) {
            if (strcmp(at->text, column) == 0)
                return true;
        }
    }
    return false;
}

/* Find the comparison by which a condition, which may be NULL, allows only one value of a tag.
 * Returns NULL if there is none. */
static const struct influxql_expr *fixing_of(const struct influxql_expr *condition, const char *tag)
{
    const struct influxql_expr *found = NULL;

    if (condition == NULL)
        return NULL;
    if (influxql_tree_is_op(condition, INFLUXQL_EQUAL) && has_name(condition->first, tag) &&
        has_kind(condition->first, INFLUXQL_TEXT))
        return condition;
    if (!influxql_tree_is_op(condition, INFLUXQL_AND))
        return NULL;
    for (condition = condition->first; condition != NULL && found == NULL;
         condition = condition->next)
        found = fixing_of(condition, tag);
    return found;
}

/* Note a tag that the result loses, if a condition fixes it to a value other than none. */
static void note_if_fixed(struct influxql_into_check *check, const struct influxql_plan *plan,
                          const char *tag)
{
    const struct influxql_expr *fixing = NULL, *name, *value;
    uint32_t at = 0;

    for (; plan != NULL && fixing == NULL; plan = plan->outer)
        fixing = fixing_of(plan->clauses->where, tag);
    if (fixing == NULL ||
        influxql_into_check_is_listed(check->with->statement->clauses.fields, tag))
        return;
    name = fixing->first->kind == INFLUXQL_NAME ? fixing->first : fixing->first->next;
    value = name == fixing->first ? name->next : fixing->first;
    while (at < check->fixed_count && strcmp(check->fixed[at], tag) != 0)
        at++;
    if (value->text[0] != '\0' && at == check->fixed_count && at < QUERY_TAGS_MAX)
        check->fixed[check->fixed_count++] = name->text;
}

/* Whether the statement shows that its author has thought of the tag, or has chosen other tags. */
static bool gives_up_tag(const struct influxql_plan *plan, const char *tag)
{
    const struct influxql_expr *groups = plan->with->statement->clauses.groups;

    if (groups != NULL && !has_kind(groups, INFLUXQL_WILDCARD))
        return true;
    for (; plan != NULL; plan = plan->outer) {
        if (has_name(plan->clauses->fields, tag) || fixing_of(plan->clauses->where, tag) != NULL)
            return true;
    }
    return false;
}

static enum err check_tags(const struct influxql_keys *keys, bool is_in_place)
{
    const char *where = keys->plan->outer != NULL ? " to each SELECT" : "";

    for (const struct influxql_plan *plan = keys->plan; plan != NULL; plan = plan->outer) {
        if (!plan->raw)
            return ERR_OK;
    }
    for (uint32_t i = 0; i < keys->count; i++) {
        const char *tag = keys->keys[i].name;

        if (keys->keys[i].type != INFLUXQL_CAST_TAG || stays_tag(keys->plan, tag))
            continue;
        if (is_in_place)
            return err_set(ERR_INVALID,
                           "the rows would lose their tag \"%s\", and be added beside those that "
                           "they should change: add GROUP BY *%s",
                           quoted(tag).text, where);
        if (!gives_up_tag(keys->plan, tag))
            return err_set(ERR_INVALID,
                           "the rows would lose their tag \"%s\", which merges their series: add "
                           "GROUP BY *%s, or group by the tags to keep",
                           quoted(tag).text, where);
    }
    return ERR_OK;
}

static enum err note_inputs(struct influxql_into_check *check, const struct influxql_plan *plan)
{
    struct job_memory *memory = &check->with->env->memory;

    for (uint32_t i = 0; i < plan->input_count; i++) {
        if (!plan->inputs[i].is_tag &&
            span_of(&check->read, hash_name(plan->inputs[i].name), memory) == NULL)
            return memory->refused;
    }
    return ERR_OK;
}

/* Whether a column after the time is just the stored field of its name. */
static bool is_unchanged(const struct influxql_plan *plan, uint32_t at)
{
    const struct formula_term *term = &plan->formula.terms[plan->terms[at]];

    return plan->raw && plan->clauses->sources->subquery == NULL && term->kind == FORMULA_INPUT &&
           plan->inputs[term->left].transform_count == 0 &&
           strcmp(plan->inputs[term->left].name, plan->columns[at + 1]) == 0;
}

static enum err check_columns(struct influxql_into_check *check, const struct influxql_plan *plan)
{
    for (uint32_t i = 0; i < plan->term_count && check->read.count > 0; i++) {
        const char *name = plan->columns[i + 1];

        if (slot_of(&check->read, hash_name(name))->key == 0 || is_unchanged(plan, i))
            continue;
        if (check->has_aggregates)
            return err_set(ERR_INVALID,
                           "aggregates would replace some of the values of field \"%s\" that they "
                           "are computed from: write them to another field, table or policy",
                           quoted(name).text);
        (void)snprintf(check->rewritten, sizeof check->rewritten, "%s", name);
        break;
    }
    return ERR_OK;
}

enum err influxql_into_check_plan(struct influxql_into_check *check,
                                  const struct influxql_keys *keys)
{
    const struct influxql_plan *plan = keys->plan;
    enum err err = ERR_OK;

    CHECK(check->with->pin == NULL);
    check->has_aggregates |= !plan->raw;
    if (plan->clauses->sources->subquery == NULL) {
        bool is_in_place = reads_target(check, plan);

        for (uint32_t i = 0; i < keys->count; i++) {
            if (keys->keys[i].type == INFLUXQL_CAST_TAG && !stays_tag(plan, keys->keys[i].name))
                note_if_fixed(check, plan, keys->keys[i].name);
        }
        /* A misspelled tag explains best why the real one is lost. */
        err = influxql_unknown_check_tags(keys);
        if (err != ERR_OK)
            err_save(&check->unknown_tag, err);
        err = err == ERR_OK ? check_tags(keys, is_in_place) : ERR_OK;
        if (err == ERR_OK && is_in_place)
            err = note_inputs(check, plan);
    }
    return err == ERR_OK && plan->outer == NULL ? check_columns(check, plan) : err;
}

/* ---- Values -------------------------------------------------------------------------------- */

/* Find a fixed tag that the current series must not lose, whatever its fields. */
static const char *find_lost_tag(const struct influxql_into_check *check)
{
    for (uint32_t i = 0; i < check->fixed_count; i++) {
        uint64_t key = hash_tag(slice_from_text(check->table), slice_from_text(check->fixed[i]));

        if (!check->has_aggregates ||
            (check->tags.count > 0 && slot_of(&check->tags, key)->key != 0))
            return check->fixed[i];
    }
    return NULL;
}

void influxql_into_check_series(struct influxql_into_check *check,
                                const struct influxql_series *series)
{
    const struct influxql_job *with = check->with;
    const struct influxql_expr *named = with->statement->clauses.into->table;
    const struct job_table *table;

    (void)snprintf(check->source, sizeof check->source, "%.*s", (int)series->name.size,
                   series->name.data);
    check->source_hash = hash_name(check->source);
    check->table = named != NULL ? named->text : check->source;
    check->lost_tag = find_lost_tag(check);
    table = job_schema_table(with->env->schema, check->target->info.name.data, check->table);
    for (uint32_t i = 0; series->columns[i] != NULL; i++) {
        const struct job_field *field =
            table != NULL ? job_schema_field(table, series->columns[i]) : NULL;

        CHECK(i <= INFLUXQL_COLUMNS_MAX);
        check->name_hashes[i] = rand_mix(hash_name(series->columns[i]));
        check->types[i] = field != NULL ? (uint8_t)field->type : 0;
    }
    if (!check->merges_tables && check->written.count > 0) {
        memset(check->written.slots, 0, check->written.capacity * sizeof *check->written.slots);
        check->written.count = 0;
    }
}

static enum err check_fixed(const struct influxql_into_check *check, uint32_t column)
{
    const char *tag = check->lost_tag != NULL ? check->lost_tag : check->fixed[0];

    if (check->fixed_count == 0 || (check->lost_tag == NULL && check->types[column] != 0))
        return ERR_OK;
    return err_set(
        ERR_INVALID,
        "the rows would lose their tag \"%s\", so a copy for another of its values would "
        "overwrite them: add it to GROUP BY, or match it with =~ to drop it",
        quoted(tag).text);
}

static enum err check_type(struct influxql_into_check *check, int64_t time_ns, uint32_t column,
                           const struct line_field *value)
{
    enum field_type type = (enum field_type)check->types[column];

    if (check->types[column] == 0)
        check->types[column] = (uint8_t)value->type;
    else if (type != value->type && !field_fit_test(value, type))
        return err_set(ERR_TYPE_CONFLICT,
                       "field type conflict: the %s at %s does not fit the %s field \"%s\" of "
                       "table \"%s\": write it to a new field with AS%s",
                       field_type_name(value->type), quote_time(time_ns).text,
                       field_type_name(type), quote(value->name).text, quoted(check->table).text,
                       value->type == FIELD_FLOAT && field_type_is_number(type) ? ", or round() it"
                                                                                : "");
    return ERR_OK;
}

static enum err check_repeat(struct influxql_into_check *check, uint64_t key, int64_t time_ns,
                             struct slice field)
{
    struct job_memory *memory = &check->with->env->memory;
    struct influxql_span *span = span_of(&check->written, rand_mix(key), memory);

    if (span == NULL)
        return memory->refused;
    if (span->source_hash != check->source_hash) {
        widen(&span->earlier, span->own);
        span->own = no_times;
        span->source_hash = check->source_hash;
    }
    if (is_within(span->earlier, time_ns))
        return err_set(ERR_INVALID,
                       "table \"%s\" and another one both have field \"%s\" of one series around "
                       "%s, and would overwrite each other: give each a target of its own",
                       quoted(check->source).text, quote(field).text, quote_time(time_ns).text);
    if (is_within(span->own, time_ns))
        return err_set(ERR_INVALID,
                       "field \"%s\" of one series would get several values at %s, and keep only "
                       "one: add GROUP BY *, or use an aggregate with one result",
                       quote(field).text, quote_time(time_ns).text);
    widen(&span->own, (struct time_span){time_ns, time_ns});
    return ERR_OK;
}

enum err influxql_into_check_value(struct influxql_into_check *check, uint64_t head,
                                   int64_t time_ns, uint32_t column, const struct line_field *value)
{
    uint64_t key = head + check->name_hashes[column];
    enum err err;

    if (check->with->pin != NULL)
        return check_repeat(check, key + rand_mix((uint64_t)time_ns), time_ns, value->name);
    if (time_ns < check->oldest_ns)
        return err_set(ERR_TOO_OLD,
                       "the row at %s is beyond the retention of \"%s\", which now begins at %s: "
                       "select later rows with WHERE time, or lengthen that retention",
                       quote_time(time_ns).text, quote(check->target->info.name).text,
                       quote_time(check->oldest_ns).text);
    if (check->unknown_tag.code != ERR_OK)
        return err_restore(&check->unknown_tag);
    err = check_fixed(check, column);
    if (err == ERR_OK)
        err = check_type(check, time_ns, column, value);
    return err != ERR_OK ? err : check_repeat(check, key, time_ns, value->name);
}
