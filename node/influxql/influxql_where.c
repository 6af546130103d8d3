#include "node/influxql/influxql_where.h"

#include <ctype.h>

#include "client/wire/quote.h"
#include "node/influxql/influxql_time.h"
#include "node/query/arith.h"
#include "storage/query/row_filter.h"

#define PATTERN_SIGNS "\\.[](){}*+?^$|"

static struct slice slice_of(const char *text)
{
    return (struct slice){text, strlen(text)};
}

static bool is_op(const struct influxql_expr *expr, enum influxql_op op)
{
    return expr->kind == INFLUXQL_BINARY && expr->op == op;
}

/* ---- Time ---------------------------------------------------------------------------------- */

struct split {
    const struct influxql_job *with;
    const struct time_zone *zone;
    struct influxql_where where;
};

static enum err narrow(struct split *split, const struct influxql_expr *comparison)
{
    bool turned = !influxql_tree_is_time(comparison->first);
    enum influxql_op op = comparison->op;
    bool strict = op == INFLUXQL_LESS || op == INFLUXQL_GREATER;
    bool upper = (op == INFLUXQL_LESS || op == INFLUXQL_LESS_EQUAL) != turned;
    int64_t at_ns = 0, from_ns, to_ns;
    enum err err = influxql_time_of(turned ? comparison->first : comparison->first->next,
                                    split->with->env->now_ns, split->zone, &at_ns);

    if (err != ERR_OK)
        return err;
    if (op != INFLUXQL_EQUAL && (op < INFLUXQL_LESS || op > INFLUXQL_GREATER_EQUAL))
        return err_set(ERR_INVALID, "invalid time comparison operator: %s",
                       influxql_tree_op_name(op));
    from_ns = at_ns + (strict && at_ns < INT64_MAX);
    to_ns = at_ns + (!strict && at_ns < INT64_MAX);
    if ((op == INFLUXQL_EQUAL || !upper) && from_ns > split->where.from_ns)
        split->where.from_ns = from_ns;
    if ((op == INFLUXQL_EQUAL || upper) && to_ns < split->where.to_ns)
        split->where.to_ns = to_ns;
    return ERR_OK;
}

static enum err check_operand(const struct influxql_expr *expr)
{
    enum err err = ERR_OK;

    if (influxql_tree_is_time(expr))
        return err_set(ERR_INVALID, "time has to stand alone on its side, as in time > now() - 1h");
    if (expr->kind == INFLUXQL_WILDCARD || expr->kind == INFLUXQL_PATTERN)
        return err_set(ERR_INVALID, "invalid condition expression: %s",
                       influxql_tree_show(expr).text);
    if (expr->kind == INFLUXQL_CALL && arith_find(expr->text) != ARITH_OP_END &&
        strcmp(expr->text, "abs") != 0)
        return err_set(ERR_INVALID, "%s() is not supported in WHERE: compute it in a subquery",
                       expr->text);
    if (expr->kind == INFLUXQL_CALL &&
        (expr->count > 1 || strcmp(expr->text, expr->count == 0 ? "now" : "abs") != 0))
        return err_set(ERR_INVALID, "invalid function call in condition: %s",
                       influxql_tree_show(expr).text);
    if (is_op(expr, INFLUXQL_MATCHES) || is_op(expr, INFLUXQL_NOT_MATCHES))
        return check_operand(expr->first);
    for (expr = expr->first; expr != NULL && err == ERR_OK; expr = expr->next)
        err = check_operand(expr);
    return err;
}

/* `*rest` becomes a copy of the condition without times. It stays NULL if nothing is left. */
static enum err take_times(struct split *split, const struct influxql_expr *expr,
                           struct influxql_expr **rest)
{
    struct influxql_expr node = *expr, *last = NULL;
    enum err err = ERR_OK;

    if (is_op(expr, INFLUXQL_AND) || is_op(expr, INFLUXQL_OR)) {
        node.count = 0;
        for (expr = expr->first; expr != NULL && err == ERR_OK; expr = expr->next) {
            struct influxql_expr *kept = NULL;

            err = take_times(split, expr, &kept);
            if (kept == NULL)
                continue;
            *(last == NULL ? &node.first : &last->next) = kept;
            last = kept;
            node.count++;
        }
        if (node.count < 2) {
            *rest = last;
            return err;
        }
    } else if (expr->kind == INFLUXQL_BINARY) {
        if (influxql_tree_is_time(expr->first) || influxql_tree_is_time(expr->first->next))
            return narrow(split, expr);
        err = check_operand(expr);
    } else if (expr->kind != INFLUXQL_BOOLEAN) {
        err =
            err_set(ERR_INVALID, "invalid condition expression: %s", influxql_tree_show(expr).text);
    }
    if (err != ERR_OK)
        return err;
    *rest = influxql_tree_take(&split->with->statement->tree, sizeof node);
    if (*rest == NULL)
        return ERR_LIMIT;
    node.next = NULL;
    **rest = node;
    return ERR_OK;
}

enum err influxql_where_split(const struct influxql_job *with,
                              const struct influxql_expr *condition, const struct time_zone *zone,
                              struct influxql_where *ret_where)
{
    struct split split = {with, zone, {INT64_MIN, INT64_MAX, NULL}};
    struct influxql_expr *rest = NULL;
    enum err err = condition == NULL ? ERR_OK : take_times(&split, condition, &rest);

    split.where.rest = rest;
    if (err == ERR_OK)
        *ret_where = split.where;
    return err;
}

/* ---- Names --------------------------------------------------------------------------------- */

static bool is_field(const struct influxql_expr *expr, const struct job_table *table)
{
    return expr->kind == INFLUXQL_NAME && expr->cast != INFLUXQL_CAST_TAG &&
           (expr->cast != INFLUXQL_CAST_NONE || job_schema_field(table, expr->text) != NULL);
}

static bool is_tag(const struct influxql_expr *expr, const struct job_table *table)
{
    return expr->kind == INFLUXQL_NAME && !is_field(expr, table) && expr->text[0] != '\0' &&
           (expr->cast == INFLUXQL_CAST_TAG || strcmp(expr->text, "_name") != 0);
}

bool influxql_where_has_field(const struct influxql_expr *expr, const struct job_table *table)
{
    if (expr == NULL)
        return false;
    for (const struct influxql_expr *one = expr->first; one != NULL; one = one->next) {
        if (influxql_where_has_field(one, table))
            return true;
    }
    return is_field(expr, table);
}

/* ---- Conditions on one tag ----------------------------------------------------------------- */

struct builder {
    const struct influxql_job *with;
    const struct job_table *table;
    struct query *query;
    struct bytes values; /* Those of query->where in their order, each with its NUL. */
    struct bytes filter;
};

/* Whether it compares a tag with a text or a pattern. */
static bool is_match(const struct influxql_expr *expr, const struct job_table *table,
                     struct query_match *ret_match)
{
    bool finds = is_op(expr, INFLUXQL_MATCHES) || is_op(expr, INFLUXQL_NOT_MATCHES);
    const struct influxql_expr *tag, *value;

    if (!finds && !is_op(expr, INFLUXQL_EQUAL) && !is_op(expr, INFLUXQL_NOT_EQUAL))
        return false;
    tag = expr->first->kind == INFLUXQL_NAME ? expr->first : expr->first->next;
    value = tag == expr->first ? tag->next : expr->first;
    if (!is_tag(tag, table) ||
        (!finds && (value->kind != INFLUXQL_TEXT || strlen(value->text) > NAME_SIZE_MAX)))
        return false;
    *ret_match = (struct query_match){tag->text, value->text, finds ? QUERY_FINDS : QUERY_EQUAL};
    if (expr->op == INFLUXQL_NOT_EQUAL || expr->op == INFLUXQL_NOT_MATCHES)
        ret_match->op = finds ? QUERY_NOT_FINDS : QUERY_NOT_EQUAL;
    return true;
}

/* The next two append a value. If they return false, the caller takes it away again. */

/* ^word$, as Grafana writes a variable with one value. */
static bool put_word(const char *pattern, struct bytes *out)
{
    if (strlen(pattern) > NAME_SIZE_MAX || *pattern++ != '^')
        return false;
    for (; strcmp(pattern, "$") != 0; pattern++) {
        if (*pattern == '\\' && ispunct((unsigned char)pattern[1]))
            pattern++;
        else if (*pattern == '\0' || strchr(PATTERN_SIGNS, *pattern) != NULL)
            return false;
        bytes_put(out, pattern, 1);
    }
    return true;
}

/* a = 'x' OR a = 'y', and a != 'x' AND a != 'y', as a pattern that shards take as a set. */
static bool put_list(const struct influxql_expr *expr, const struct job_table *table,
                     struct bytes *out, struct query_match *list)
{
    bool any = is_op(expr, INFLUXQL_OR);
    size_t start = out->size;
    struct query_match match;

    if (!any && !is_op(expr, INFLUXQL_AND))
        return false;
    bytes_put(out, "^", 1);
    for (const struct influxql_expr *one = expr->first; one != NULL; one = one->next) {
        if (!is_match(one, table, &match) || match.op != (any ? QUERY_EQUAL : QUERY_NOT_EQUAL) ||
            (one != expr->first && strcmp(match.name, list->name) != 0))
            return false;
        list->name = match.name;
        bytes_put(out, one == expr->first ? "(" : "|", 1);
        for (const char *at = match.value; *at != '\0'; at++) {
            if (strchr(PATTERN_SIGNS, *at) != NULL)
                bytes_put(out, "\\", 1);
            bytes_put(out, at, 1);
        }
    }
    bytes_put(out, ")$", 2);
    list->op = any ? QUERY_FINDS : QUERY_NOT_FINDS;
    return out->size - start <= QUERY_PATTERN_MAX;
}

static bool add_match(struct builder *builder, const struct influxql_expr *expr)
{
    struct bytes *values = &builder->values;
    size_t start = values->size;
    struct query_match match = {"", "", QUERY_EQUAL};

    if (builder->query->where_count == QUERY_TAGS_MAX)
        return false;
    if (!is_match(expr, builder->table, &match)) {
        if (!put_list(expr, builder->table, values, &match)) {
            values->size = start;
            return false;
        }
    } else if (query_op_has_pattern(match.op) && put_word(match.value, values)) {
        match.op = match.op == QUERY_FINDS ? QUERY_EQUAL : QUERY_NOT_EQUAL;
    } else {
        values->size = start;
        bytes_put(values, match.value, strlen(match.value));
    }
    bytes_put_u8(values, 0);
    builder->query->where[builder->query->where_count++] = match;
    return true;
}

/* ---- The filter ---------------------------------------------------------------------------- */

static void put_expr(struct builder *builder, const struct influxql_expr *expr);

static void put_field(struct bytes *filter, const struct job_field *field, unsigned cast)
{
    bool typed = cast != INFLUXQL_CAST_NONE && cast != INFLUXQL_CAST_FIELD;

    if (field == NULL ||
        (typed && cast != field->type && (cast > FIELD_UINT || field->type > FIELD_UINT))) {
        /* A misfit gives nothing, as a field does that a row lacks. */
        row_filter_put_bits(filter, ROW_FILTER_BOOL, 0);
        row_filter_put(filter, ROW_FILTER_ABS);
        return;
    }
    row_filter_put_text(filter, ROW_FILTER_FIELD, slice_of(field->name));
    if (typed && cast != FIELD_FLOAT && field->type == FIELD_FLOAT) { /* x - x % 1 */
        row_filter_put_text(filter, ROW_FILTER_FIELD, slice_of(field->name));
        row_filter_put_bits(filter, ROW_FILTER_INT, 1);
        row_filter_put(filter, ROW_FILTER_MODULO);
        row_filter_put(filter, ROW_FILTER_SUBTRACT);
    }
}

/* What follows host = "a" in the filter. Two tags that a series lacks are not equal. */
static void end_two_names(struct builder *builder, const struct influxql_expr *expr)
{
    const struct influxql_expr *left = expr->first, *right = left->next;
    struct quote name = quote(slice_of(right->text));

    if (right->cast == INFLUXQL_CAST_NONE)
        influxql_answer_warn(
            builder->with->answer,
            "\"%s\" is read as the name of a tag: for a text write '%s', in single quotes",
            name.text, name.text);
    if (expr->op == INFLUXQL_EQUAL) {
        put_expr(builder, right);
        row_filter_put_text(&builder->filter, ROW_FILTER_TEXT, slice_of(""));
        row_filter_put(&builder->filter, ROW_FILTER_NOT_EQUAL);
        row_filter_put(&builder->filter, ROW_FILTER_AND);
    }
}

static void put_binary(struct builder *builder, const struct influxql_expr *expr)
{
    static const enum row_filter_op steps[INFLUXQL_OP_END] = {
        [INFLUXQL_ADD] = ROW_FILTER_ADD,
        [INFLUXQL_SUBTRACT] = ROW_FILTER_SUBTRACT,
        [INFLUXQL_MULTIPLY] = ROW_FILTER_MULTIPLY,
        [INFLUXQL_DIVIDE] = ROW_FILTER_DIVIDE,
        [INFLUXQL_MODULO] = ROW_FILTER_MODULO,
        [INFLUXQL_BIT_AND] = ROW_FILTER_BIT_AND,
        [INFLUXQL_BIT_OR] = ROW_FILTER_BIT_OR,
        [INFLUXQL_BIT_XOR] = ROW_FILTER_BIT_XOR,
        [INFLUXQL_EQUAL] = ROW_FILTER_EQUAL,
        [INFLUXQL_NOT_EQUAL] = ROW_FILTER_NOT_EQUAL,
        [INFLUXQL_LESS] = ROW_FILTER_LESS,
        [INFLUXQL_LESS_EQUAL] = ROW_FILTER_LESS_EQUAL,
        [INFLUXQL_GREATER] = ROW_FILTER_GREATER,
        [INFLUXQL_GREATER_EQUAL] = ROW_FILTER_GREATER_EQUAL,
        [INFLUXQL_MATCHES] = ROW_FILTER_FINDS,
        [INFLUXQL_NOT_MATCHES] = ROW_FILTER_NOT_FINDS,
        [INFLUXQL_AND] = ROW_FILTER_AND,
        [INFLUXQL_OR] = ROW_FILTER_OR,
    };

    put_expr(builder, expr->first);
    for (const struct influxql_expr *one = expr->first->next; one != NULL; one = one->next) {
        if (row_filter_has_pattern(steps[expr->op])) {
            row_filter_put_text(&builder->filter, steps[expr->op], slice_of(one->text));
            continue;
        }
        put_expr(builder, one);
        row_filter_put(&builder->filter, steps[expr->op]);
        if ((expr->op == INFLUXQL_EQUAL || expr->op == INFLUXQL_NOT_EQUAL) &&
            expr->first->kind == INFLUXQL_NAME && is_tag(one, builder->table))
            end_two_names(builder, expr);
    }
}

static void put_expr(struct builder *builder, const struct influxql_expr *expr)
{
    const struct job_table *table = builder->table;
    struct bytes *filter = &builder->filter;

    if (filter->size > ROW_FILTER_SIZE_MAX) /* It is refused in any case. */
        return;
    if (is_field(expr, table)) {
        put_field(filter, job_schema_field(table, expr->text), expr->cast);
    } else if (is_tag(expr, table)) {
        row_filter_put_text(filter, ROW_FILTER_TAG, slice_of(expr->text));
    } else if (expr->kind == INFLUXQL_NAME && expr->text[0] != '\0') {
        row_filter_put_text(filter, ROW_FILTER_TEXT, slice_of(table->name));
    } else if (expr->kind == INFLUXQL_NAME || expr->kind == INFLUXQL_TEXT) {
        row_filter_put_text(filter, ROW_FILTER_TEXT, slice_of(expr->text));
    } else if (expr->kind == INFLUXQL_BINARY) {
        put_binary(builder, expr);
    } else if (expr->kind == INFLUXQL_CALL && expr->count == 0) {
        row_filter_put_bits(filter, ROW_FILTER_INT, (uint64_t)builder->with->env->now_ns);
    } else if (expr->kind == INFLUXQL_CALL) {
        put_expr(builder, expr->first);
        row_filter_put(filter, ROW_FILTER_ABS);
    } else {
        row_filter_put_bits(filter,
                            expr->kind == INFLUXQL_NUMBER     ? ROW_FILTER_FLOAT
                            : expr->kind == INFLUXQL_UNSIGNED ? ROW_FILTER_UINT
                            : expr->kind == INFLUXQL_BOOLEAN  ? ROW_FILTER_BOOL
                                                              : ROW_FILTER_INT,
                            expr->bits);
    }
}

/* ---- The query ----------------------------------------------------------------------------- */

static void add_condition(struct builder *builder, const struct influxql_expr *expr)
{
    bool joins = builder->filter.size > 0;

    if (add_match(builder, expr))
        return;
    if (is_op(expr, INFLUXQL_AND)) {
        for (expr = expr->first; expr != NULL; expr = expr->next)
            add_condition(builder, expr);
        return;
    }
    put_expr(builder, expr);
    if (joins)
        row_filter_put(&builder->filter, ROW_FILTER_AND);
}

/* Move what was built into memory of the job, and let the query point there. */
static enum err keep(struct builder *builder, void **ret_memory)
{
    struct job_memory *memory = &builder->with->env->memory;
    struct slice filter = {(const char *)builder->filter.data, builder->filter.size};
    struct query *query = builder->query;
    bool has_fields;
    char *kept;
    enum err err = ERR_OK;

    if (filter.size > 0) {
        err = row_filter_check(filter, &has_fields);
        bytes_put(&builder->values, filter.data, filter.size);
    }
    if (builder->values.failed || builder->filter.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the conditions");
    if (err != ERR_OK)
        return err;
    kept = job_memory_take(memory, builder->values.size, 1, "the conditions");
    if (kept == NULL)
        return memory->refused;
    *ret_memory = memcpy(kept, builder->values.data, builder->values.size);
    for (uint32_t i = 0; i < query->where_count; i++) {
        query->where[i].value = kept;
        kept += strlen(kept) + 1;
    }
    query->filter = (struct slice){kept, filter.size};
    return ERR_OK;
}

enum err influxql_where_put(const struct influxql_job *with, const struct influxql_where *where,
                            const struct job_table *table, struct query *query, void **ret_memory)
{
    struct builder builder = {.with = with, .table = table, .query = query};
    enum err err;

    query->database = table->database;
    query->table = table->name;
    query->from_ns = where->from_ns;
    query->to_ns = where->to_ns;
    query->where_count = 0;
    query->filter = (struct slice){NULL, 0};
    if (where->rest == NULL) {
        *ret_memory = NULL;
        return ERR_OK;
    }
    add_condition(&builder, where->rest);
    err = keep(&builder, ret_memory);
    bytes_fini(&builder.values);
    bytes_fini(&builder.filter);
    return err;
}
