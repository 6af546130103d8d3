#include "node/query/influxql/plan/influxql_slips.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/query/influxql/plan/influxql_from.h"
#include "node/query/influxql/plan/influxql_spared.h"
#include "node/query/influxql/plan/influxql_terms.h"
#include "node/query/influxql/plan/influxql_where.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/block/series_selector.h"
#include "storage/catalog/pattern.h"
#include "storage/text/epoch.h"
#include "storage/text/nearest_name.h"
#include "storage/text/quote.h"

#define WHAT      "the check of the conditions"
#define MODERN_NS (EPOCH_1990_S * (int64_t)NS_PER_S)

/* The different names that are checked in a read. A delete checks all that can widen it. */
enum { DOUBTS_MAX = 32 };
enum { SEEN_SLOTS = 1024, SEEN_PERIOD_S = 10 };

enum doubt_kind {
    AS_TAG,     /* It must be a tag, and is refused if it is a field instead. */
    AS_MISSING, /* It selects missing tags, and is also refused if it looks like another name. */
    AS_NEGATED, /* It is refused if no table has it. */
    AS_STRING,  /* Likewise. It stands where a string usually does, as in id != "1". */
    AS_NUMBER,  /* It is compared with a number, and is refused if it is a tag. */
    AS_QUOTED,  /* It is a string, as in 'state' != 'ok', and is refused if it is a name. */
};

/* The known name that a name was probably meant to be. */
struct meant {
    struct quote name; /* Empty if there is none. */
    bool is_field;
    bool is_slip; /* It differs at most in its case and, without ::tag, in one letter. */
};

struct doubt {
    const struct influxql_expr *comparison, *name;
    enum doubt_kind kind;
    uint32_t first, end;           /* The parts whose tables the comparison applies to. */
    const struct job_table *table; /* One with series that lacks the name, or NULL. */
    struct meant meant;            /* In that table. */
    bool is_settled;
};

/* The tables of a statement, or of one of its subqueries. */
struct part {
    const struct influxql_clauses *clauses; /* NULL for a request. */
    struct influxql_from from;
};

enum waits { FOR_NOTHING, FOR_TAGS, FOR_SERIES, FOR_MODERN, FOR_EARLY };

struct slips {
    struct job job;
    const struct influxql_expr *removal; /* The condition of a delete that may widen, or NULL. */
    bool removes, takes_fields, is_request, is_probe, lists_values;
    struct influxql_spared spared;
    struct doubt doubts[DOUBTS_MAX];
    uint32_t doubt_count;
    struct part *parts; /* Owned. Each is followed by those of its subqueries. */
    uint32_t part_count;

    bool doubts_time, reaches_modern;
    int64_t doubted_ns;
    bool has_modern, has_early; /* A table has rows from 1990 on, or before. */

    uint32_t part, table; /* The current table. */
    uint64_t period;      /* The present one of SEEN_PERIOD_S. */
    enum waits waits;
    bool has_lacked; /* A table has lacked a name, or had no series. */
    struct job_request request;
};

/* ---- Comparisons ----------------------------------------------------------------------------- */

/* Whether a comparison with a string or a pattern holds if its name has this value. */
static enum err holds(const struct slips *slips, const struct influxql_expr *comparison,
                      const char *value, bool *ret_holds)
{
    const struct influxql_expr *left = comparison->first;
    const struct influxql_expr *other = left->kind == INFLUXQL_NAME ? left->next : left;
    bool fits = strcmp(other->text, value) == 0;
    enum err err = ERR_OK;

    if (other->kind == INFLUXQL_PATTERN) {
        struct pattern *pattern = NULL;

        err =
            pattern_new(slice_from_text(other->text),
                        slips->is_request ? PATTERN_WHOLE : PATTERN_ANYWHERE, left->text, &pattern);
        if (err == ERR_OK)
            err = pattern_test(pattern, slice_from_text(value), &fits);
        pattern_free(pattern);
    }
    *ret_holds = fits != influxql_terms_is_negation(comparison);
    return err;
}

/* ---- Finding the doubts ---------------------------------------------------------------------- */

static bool begins_name(const char *start, const char *name)
{
    size_t size = strlen(start);

    return size > 0 && strncmp(start, name, size) == 0 && (name[size] == '\0' || name[size] == '_');
}

static bool names_column(const struct influxql_expr *expr, const char *name)
{
    for (; expr != NULL; expr = expr->next) {
        if ((expr->alias != NULL && begins_name(expr->alias, name)) ||
            ((expr->kind == INFLUXQL_NAME || expr->kind == INFLUXQL_CALL) &&
             begins_name(expr->text, name)) ||
            names_column(expr->first, name))
            return true;
    }
    return false;
}

/* Whether a subquery may make a column of this name, such as "mean" or "last_state". */
static bool is_computed(const struct slips *slips, const struct doubt *doubt)
{
    for (uint32_t i = doubt->first + 1; i < doubt->end; i++) {
        if (names_column(slips->parts[i].clauses->fields, doubt->name->text))
            return true;
    }
    return false;
}

static void add_doubt(struct slips *slips, struct doubt doubt)
{
    const struct influxql_expr *name = doubt.name;

    if (slips->doubt_count == DOUBTS_MAX || influxql_terms_is_table_name(name) ||
        is_computed(slips, &doubt) || (slips->lists_values && influxql_where_has_value(name)))
        return;
    for (uint32_t i = 0; i < slips->doubt_count; i++) {
        const struct doubt *known = &slips->doubts[i];

        if (known->kind == doubt.kind && known->first == doubt.first &&
            known->name->cast == name->cast && strcmp(known->name->text, name->text) == 0)
            return;
    }
    slips->doubts[slips->doubt_count++] = doubt;
}

/* A delete refuses every comparison of two tags by itself. */
static void doubt_two_names(struct slips *slips, struct doubt doubt)
{
    const struct influxql_expr *left = doubt.comparison->first, *right = left->next;

    if (slips->removes || left->kind != INFLUXQL_NAME || influxql_tree_is_time(left) ||
        !influxql_terms_may_be_tag(right) || right->cast != INFLUXQL_CAST_NONE)
        return;
    doubt.name = right;
    doubt.kind = AS_STRING;
    add_doubt(slips, doubt);
    doubt.name = left;
    doubt.kind = AS_NEGATED;
    if (influxql_terms_is_negation(doubt.comparison) && left->cast == INFLUXQL_CAST_NONE)
        add_doubt(slips, doubt);
}

/* Doubt a comparison whose result is the same for all rows. A delete refuses those by itself, but
 * knows no name to suggest. */
static void doubt_constant(struct slips *slips, struct doubt doubt)
{
    const struct influxql_expr *left = doubt.comparison->first;

    doubt.name = left;
    doubt.kind = left->kind == INFLUXQL_TEXT ? AS_QUOTED : AS_NUMBER;
    if (doubt.kind == AS_QUOTED
            ? left->next->kind != INFLUXQL_NAME && left->text[0] != '\0'
            : influxql_terms_may_be_tag(left) && left->next->kind <= INFLUXQL_NUMBER)
        add_doubt(slips, doubt);
}

/* Add the doubts about the condition of the first of some parts. */
static enum err find_doubts(struct slips *slips, const struct influxql_expr *expr, uint32_t first,
                            uint32_t end, bool *widens)
{
    struct doubt doubt = {expr, influxql_terms_compared_name(expr), AS_TAG, .first = first,
                          .end = end};
    bool holds_if_missing = false;
    enum err err = ERR_OK;

    if (influxql_tree_is_list(expr)) {
        for (expr = expr->first; expr != NULL && err == ERR_OK; expr = expr->next)
            err = find_doubts(slips, expr, first, end, widens);
        return err;
    }
    if (doubt.name == NULL) {
        if (influxql_terms_is_equality(expr))
            doubt_two_names(slips, doubt);
        if (expr->kind == INFLUXQL_BINARY && expr->op >= INFLUXQL_EQUAL)
            doubt_constant(slips, doubt);
        return ERR_OK;
    }
    if (slips->removes || expr->op != INFLUXQL_MATCHES ||
        !influxql_terms_matches_all(doubt.name->next->text))
        err = holds(slips, expr, "", &holds_if_missing);
    *widens |= holds_if_missing && !influxql_terms_is_table_name(doubt.name);
    if (slips->removes && expr->op == INFLUXQL_NOT_EQUAL &&
        !influxql_terms_is_table_name(doubt.name))
        influxql_spared_add(&slips->spared, doubt.name->text,
                            (doubt.name == expr->first ? doubt.name->next : expr->first)->text);
    if (slips->is_probe)
        doubt.kind = AS_MISSING;
    if (holds_if_missing && !slips->removes)
        doubt.kind = influxql_terms_is_negation(expr) &&
                             (slips->is_request || doubt.name->cast == INFLUXQL_CAST_NONE)
                         ? AS_NEGATED
                         : AS_MISSING;
    if (doubt.kind != AS_TAG || !slips->takes_fields || doubt.name->cast == INFLUXQL_CAST_TAG)
        add_doubt(slips, doubt);
    return err;
}

static bool is_field_somewhere(const struct slips *slips, const struct doubt *doubt)
{
    for (uint32_t i = doubt->first; i < doubt->end; i++) {
        const struct influxql_from *from = &slips->parts[i].from;

        for (uint32_t t = 0; t < from->count; t++) {
            if (job_schema_field(from->tables[t], doubt->name->text) != NULL)
                return true;
        }
    }
    return false;
}

/* Settle the doubts that need no request. Returns whether anything is left to check. */
static bool settle_by_fields(struct slips *slips)
{
    bool is_open = slips->removal != NULL || slips->doubts_time;

    for (uint32_t i = 0; i < slips->doubt_count; i++) {
        struct doubt *doubt = &slips->doubts[i];

        doubt->is_settled = is_field_somewhere(slips, doubt)
                                ? slips->takes_fields && doubt->name->cast == INFLUXQL_CAST_NONE &&
                                      doubt->kind != AS_QUOTED
                                : doubt->kind == AS_TAG;
        is_open |= !doubt->is_settled;
    }
    return is_open;
}

/* ---- The names of one table ------------------------------------------------------------------ */

static const struct job_table *current_table(const struct slips *slips)
{
    return slips->parts[slips->part].from.tables[slips->table];
}

/* The number of the current table's tags, which the shards may list several times. */
static uint32_t tag_count(const struct slips *slips)
{
    const struct columns *tags = &slips->request.columns;

    return slips->waits == FOR_TAGS && tags->count > 0 ? tags->rows : 0;
}

static struct slice tag_at(const struct slips *slips, uint32_t at)
{
    return columns_text(&slips->request.columns.columns[0], at);
}

static bool has_tag(const struct slips *slips, const char *name)
{
    for (uint32_t i = 0; i < tag_count(slips); i++) {
        if (slice_equal(tag_at(slips, i), slice_from_text(name)))
            return true;
    }
    return false;
}

static struct meant find_meant(const struct slips *slips, const struct influxql_expr *expr)
{
    const char *name = expr->text;
    const struct job_table *table = current_table(slips);
    struct nearest_name nearest = nearest_name_of(slice_from_text(name));
    uint32_t tags = tag_count(slips);
    struct meant meant = {0};

    if (job_schema_field(table, name) != NULL)
        return (struct meant){quote(nearest.typed), true, true};
    for (uint32_t i = 0; i < tags + table->field_count; i++) {
        struct slice known =
            i < tags ? tag_at(slips, i) : slice_from_text(table->fields[i - tags].name);

        if (nearest_name_offer(&nearest, known))
            meant = (struct meant){quote(known), i >= tags,
                                   expr->cast == INFLUXQL_CAST_TAG
                                       ? nearest_name_distance(nearest.typed, known, 0) == 0
                                       : nearest_name_is_slip(nearest.typed, known)};
    }
    return meant;
}

/* ---- Tags that were seen recently ------------------------------------------------------------ */

/* Listing the tags of a table can take time for each series, too long for every panel of a
 * dashboard. Each slot has the hash of a table, one of its tags and the period in which that was
 * seen. A slot orders no other memory. */
static _Atomic uint64_t seen[SEEN_SLOTS];

static uint64_t hash_seen(const struct slips *slips, const struct doubt *doubt)
{
    const struct job_table *table = current_table(slips);
    uint64_t parts[] = {key_hash(table->database, strlen(table->database)),
                        key_hash(table->name, strlen(table->name)),
                        key_hash(doubt->name->text, strlen(doubt->name->text)), slips->period};

    return key_hash(parts, sizeof parts);
}

static void note_seen(const struct slips *slips, const struct doubt *doubt)
{
    uint64_t hash = hash_seen(slips, doubt);

    atomic_store_explicit(&seen[hash % SEEN_SLOTS], hash, memory_order_relaxed);
}

static bool was_seen(const struct slips *slips, const struct doubt *doubt)
{
    uint64_t hash = hash_seen(slips, doubt);

    return atomic_load_explicit(&seen[hash % SEEN_SLOTS], memory_order_relaxed) == hash;
}

/* ---- Refusals -------------------------------------------------------------------------------- */

/* The cast ::tag is left out, since the CLI and the libraries add it. */
static struct influxql_shown show(const struct doubt *doubt)
{
    struct influxql_expr comparison = *doubt->comparison, left = *comparison.first;

    left.cast = left.cast == INFLUXQL_CAST_TAG ? INFLUXQL_CAST_NONE : left.cast;
    comparison.first = &left;
    return influxql_tree_show(&comparison);
}

static const char *advice_for(const struct slips *slips)
{
    if (slips->removes)
        return ". Check the name, or name only the tables that have it. If its series may have "
               "gone, write (tag != 'a' OR tag = '')";
    return slips->is_request ? ": correct the name, or leave the condition out"
                             : ": correct the name, or append ::tag if the tag is yet to come";
}

static enum err refuse(const struct slips *slips, const struct doubt *doubt)
{
    struct quote name = quote(slice_from_text(doubt->name->text));
    struct quote table = quote(slice_from_text(doubt->table->name));
    struct quote policy = quote(slice_from_text(doubt->table->database));
    char effect[160] = "", suggestion[QUOTE_MAX + 40];

    if (doubt->kind == AS_QUOTED)
        return err_set(ERR_INVALID, "'%s' is read as a string in %s: write \"%s\" for the name",
                       name.text, show(doubt).text, name.text);
    if (doubt->kind == AS_NUMBER && doubt->is_settled)
        return err_set(ERR_INVALID,
                       "\"%s\" is a tag of table \"%s\", so %s would match no row: compare it with "
                       "a string in single quotes, or with a regular expression",
                       name.text, table.text, show(doubt).text);
    if (job_schema_field(doubt->table, doubt->name->text) != NULL)
        return err_set(ERR_INVALID, "\"%s\" is a field of table \"%s\", and not a tag: %s",
                       name.text, table.text,
                       slips->removes        ? "use millrace delete --if, or ::field in a DELETE"
                       : slips->takes_fields ? "leave out ::tag"
                                             : "filter by fields with SELECT ... WHERE");
    if (doubt->kind == AS_STRING)
        return err_set(ERR_INVALID,
                       "\"%s\" is read as a name, but table \"%s\" has no such tag or field: for a "
                       "string, write '%s' in single quotes",
                       name.text, table.text, name.text);
    if (slips->removes && doubt->name->cast == INFLUXQL_CAST_NONE &&
        is_field_somewhere(slips, doubt))
        return err_set(ERR_INVALID, INFLUXQL_SLIPS_PARTLY_FIELD, name.text, table.text,
                       policy.text);
    if (doubt->kind == AS_NEGATED)
        (void)snprintf(effect, sizeof effect, ", so %s would %s", show(doubt).text,
                       slips->removes ? "spare no row" : "match every row");
    (void)snprintf(suggestion, sizeof suggestion, "; did you mean the %s \"%s\"?",
                   doubt->meant.is_field ? "field" : "tag", doubt->meant.name.text);
    return err_set(ERR_INVALID, "table \"%s\" in \"%s\" has no %s \"%s\"%s%s", table.text,
                   policy.text, doubt->kind == AS_NUMBER ? "field" : "tag", name.text, effect,
                   doubt->meant.name.text[0] != '\0' ? suggestion : advice_for(slips));
}

static enum err refuse_time(const struct slips *slips)
{
    int64_t unit_ns = epoch_likely_unit(slips->doubted_ns);
    char advice[128] = "for a time before now, write now() - 30d; otherwise a date in quotes";

    if (slips->is_request && unit_ns == 0)
        (void)snprintf(advice, sizeof advice, "add the present time to it");
    else if (slips->is_request)
        (void)snprintf(advice, sizeof advice,
                       "if it is in %s, multiply it by %" PRId64
                       "; InfluxQL takes any time with the suffix ns",
                       epoch_unit_name(unit_ns), unit_ns);
    return err_set(ERR_INVALID,
                   "the time %" PRId64 " ns is %s, but the selected tables have %s 1990: %s",
                   slips->doubted_ns, quote_time(slips->doubted_ns).text,
                   slips->has_early ? "rows after" : "only rows after", advice);
}

/* ---- Verdicts -------------------------------------------------------------------------------- */

/* Whether a condition may hold for a series of the current table. If it may, `*culprit` gets a
 * comparison that contributes to that only because the table lacks its name, unless it has one. */
static enum err find_culprit(const struct slips *slips, const struct influxql_expr *expr,
                             bool *ret_may_hold, const struct influxql_expr **culprit)
{
    const struct influxql_expr *name = influxql_terms_compared_name(expr), *found = NULL;
    const struct job_table *table = current_table(slips);
    bool may_hold = expr->kind != INFLUXQL_BOOLEAN || expr->integer != 0;
    enum err err = ERR_OK;

    if (influxql_tree_is_list(expr)) {
        const struct influxql_expr *list = expr;
        bool all = expr->op == INFLUXQL_AND;

        may_hold = all;
        for (expr = expr->first; expr != NULL && err == ERR_OK; expr = expr->next) {
            bool own = false;

            err = find_culprit(slips, expr, &own, &found);
            may_hold = all ? may_hold && own : may_hold || own;
            if (!all && found == expr &&
                influxql_terms_expects_missing(list, influxql_terms_compared_name(found)->text) &&
                !find_meant(slips, influxql_terms_compared_name(found)).is_slip)
                found = NULL;
        }
    } else if (name != NULL && influxql_terms_is_table_name(name)) {
        err = holds(slips, expr, table->name, &may_hold);
    } else if (name != NULL && !has_tag(slips, name->text) &&
               (name->cast == INFLUXQL_CAST_TAG || job_schema_field(table, name->text) == NULL)) {
        err = holds(slips, expr, "", &may_hold);
        found = expr;
    }
    if (may_hold && *culprit == NULL)
        *culprit = found;
    *ret_may_hold = may_hold;
    return err;
}

static bool applies(const struct slips *slips, const struct doubt *doubt)
{
    return !doubt->is_settled && doubt->first <= slips->part && slips->part < doubt->end;
}

/* Take in the current table, which has series. */
static enum err take_names(struct slips *slips)
{
    struct doubt widening = {.kind = AS_NEGATED, .end = 1, .table = current_table(slips)};
    bool may_hold;
    enum err err;

    for (uint32_t i = 0; i < slips->doubt_count; i++) {
        struct doubt *doubt = &slips->doubts[i];
        struct meant meant;

        if (!applies(slips, doubt))
            continue;
        doubt->is_settled = has_tag(slips, doubt->name->text);
        if (doubt->kind == AS_QUOTED)
            doubt->is_settled |= job_schema_field(widening.table, doubt->name->text) != NULL ||
                                 strcmp(doubt->name->text, "time") == 0;
        if (doubt->kind >= AS_NUMBER && doubt->is_settled) {
            doubt->table = widening.table;
            return refuse(slips, doubt);
        }
        if (doubt->kind == AS_QUOTED || (doubt->kind == AS_NUMBER && !slips->removes))
            continue;
        if (doubt->is_settled)
            note_seen(slips, doubt);
        if (doubt->is_settled || doubt->meant.is_slip)
            continue;
        meant = find_meant(slips, doubt->name);
        if (doubt->kind == AS_TAG ? job_schema_field(widening.table, doubt->name->text) != NULL
                                  : doubt->table == NULL || meant.name.text[0] != '\0') {
            doubt->table = widening.table;
            doubt->meant = meant;
        }
    }
    if (slips->removal == NULL)
        return ERR_OK;
    err = find_culprit(slips, slips->removal, &may_hold, &widening.comparison);
    slips->has_lacked |= !may_hold;
    if (err != ERR_OK || widening.comparison == NULL)
        return err;
    widening.name = influxql_terms_compared_name(widening.comparison);
    widening.meant = find_meant(slips, widening.name);
    return refuse(slips, &widening);
}

static enum err conclude(struct slips *slips)
{
    for (uint32_t i = 0; i < slips->doubt_count; i++) {
        const struct doubt *doubt = &slips->doubts[i];

        if (!doubt->is_settled && doubt->table != NULL &&
            (doubt->kind == AS_MISSING ? doubt->meant.is_slip
                                       : doubt->kind != AS_NUMBER || doubt->meant.is_field))
            return refuse(slips, doubt);
        slips->has_lacked |= !doubt->is_settled;
    }
    if (slips->has_modern && (!slips->has_early || slips->reaches_modern))
        return refuse_time(slips);
    return ERR_OK;
}

/* ---- The job --------------------------------------------------------------------------------- */

/* Settle the doubts about tags that the current table had recently. Returns whether its tags must
 * still be listed, as they always are for a delete that may widen. */
static bool settle_by_seen(struct slips *slips)
{
    bool is_open = slips->removal != NULL;

    for (uint32_t i = 0; i < slips->doubt_count; i++) {
        struct doubt *doubt = &slips->doubts[i];

        if (applies(slips, doubt)) {
            doubt->is_settled = doubt->kind < AS_NUMBER && was_seen(slips, doubt);
            is_open |= !doubt->is_settled;
        }
    }
    return is_open;
}

/* What to request of the current table after the present result. FOR_NOTHING: it is done. */
static enum waits next_request(struct slips *slips)
{
    if (slips->waits == FOR_NOTHING && settle_by_seen(slips))
        return FOR_TAGS;
    if (slips->waits == FOR_TAGS && tag_count(slips) == 0)
        return FOR_SERIES;
    if (slips->waits < FOR_MODERN && slips->doubts_time && !slips->has_modern)
        return FOR_MODERN;
    if (slips->waits == FOR_EARLY || !slips->doubts_time || slips->has_early)
        return FOR_NOTHING;
    /* The only table of a statement passes if it has no modern rows. */
    return slips->has_modern || slips->is_request || slips->part_count > 1 ||
                   slips->parts[0].from.count > 1
               ? FOR_EARLY
               : FOR_NOTHING;
}

static enum err take_result(struct slips *slips)
{
    bool has_rows = slips->request.columns.rows > 0;

    if (slips->waits == FOR_NOTHING)
        return ERR_OK;
    if (slips->request.outcome.code != ERR_OK)
        return err_restore(&slips->request.outcome);
    slips->has_modern |= slips->waits == FOR_MODERN && has_rows;
    slips->has_early |= slips->waits == FOR_EARLY && has_rows;
    slips->has_lacked |= slips->waits == FOR_SERIES;
    return slips->waits <= FOR_SERIES && has_rows ? take_names(slips) : ERR_OK;
}

static void request(struct slips *slips, struct job_env *env)
{
    static const enum query_about abouts[] = {[FOR_TAGS] = QUERY_LABELS,
                                              [FOR_SERIES] = QUERY_SERIES,
                                              [FOR_MODERN] = QUERY_ROWS,
                                              [FOR_EARLY] = QUERY_ROWS};
    const struct job_table *table = current_table(slips);

    slips->request.query = (struct query){
        .database = table->database,
        .table = table->name,
        .from_ns = slips->waits == FOR_MODERN ? MODERN_NS : INT64_MIN,
        .to_ns = slips->waits == FOR_EARLY ? MODERN_NS : INT64_MAX,
        .about = abouts[slips->waits],
        .limit = slips->waits != FOR_TAGS,
    };
    if (slips->waits >= FOR_MODERN) { /* A whole row may have too many fields. */
        slips->request.query.row_field = true;
        slips->request.query.fields[slips->request.query.field_count++] = QUERY_ROW_FIELD;
    }
    env->requests = &slips->request;
    env->request_count = 1;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct slips *slips = (struct slips *)job;
    enum err err;

    slips->period = (uint64_t)(env->now_ns / (SEEN_PERIOD_S * NS_PER_S));
    err = take_result(slips);
    for (; err == ERR_OK && slips->part < slips->part_count; slips->part++, slips->table = 0) {
        for (; slips->table < slips->parts[slips->part].from.count; slips->table++) {
            slips->waits = next_request(slips);
            job_request_clear(env, &slips->request);
            if (slips->waits != FOR_NOTHING) {
                request(slips, env);
                *ret_next = JOB_REQUEST;
                return ERR_OK;
            }
        }
    }
    *ret_next = JOB_DONE;
    if (err == ERR_OK)
        err = conclude(slips);
    if (err == ERR_OK && slips->removal != NULL)
        err = influxql_spared_step(&slips->spared, &slips->parts[0].from, &slips->request, env,
                                   ret_next);
    return err;
}

/* A delete may compile its patterns for each table. */
static bool is_brief(const struct job *job)
{
    const struct slips *slips = (const struct slips *)job;

    return !slips->removes && slips->request.columns.rows <= JOB_BRIEF_NAMES;
}

static void slips_fini(struct slips *slips, struct job_env *env)
{
    job_request_clear(env, &slips->request);
    for (uint32_t i = 0; i < slips->part_count; i++)
        influxql_from_fini(&slips->parts[i].from, env);
    job_memory_free(&env->memory, slips->parts);
}

/* ---- Statements ------------------------------------------------------------------------------ */

static void free_for_statement(struct job *job, struct job_env *env)
{
    slips_fini((struct slips *)job, env);
    job_memory_free(&env->memory, job);
}

static uint32_t count_parts(const struct influxql_clauses *clauses, bool *has_condition)
{
    uint32_t count = 1;

    *has_condition |= clauses->where != NULL;
    for (const struct influxql_source *at = clauses->sources; at != NULL; at = at->next)
        count += at->subquery != NULL ? count_parts(at->subquery, has_condition) : 0;
    return count;
}

/* Doubt a bound that looks like a length of time, as in time > 30d. The lower bound of a delete can
 * cost all rows, so it is doubted in any unit but ns, and even in that if it is negative. */
static void doubt_times(struct slips *slips, const struct influxql_expr *expr)
{
    bool turned = expr->count > 0 && !influxql_tree_is_time(expr->first);
    const struct influxql_expr *bound;
    bool is_lower;
    int64_t at_ns;

    if (influxql_tree_is_list(expr)) {
        for (expr = expr->first; expr != NULL; expr = expr->next)
            doubt_times(slips, expr);
        return;
    }
    if (!influxql_where_compares_time(expr) || expr->op < INFLUXQL_LESS)
        return;
    bound = turned ? expr->first : expr->first->next;
    is_lower = (expr->op >= INFLUXQL_GREATER) != turned;
    if (!is_lower && !slips->removes) /* Programs read the first day of 1970 like this. */
        return;
    if (influxql_time_of(bound, 0, NULL, &at_ns) == ERR_OK &&
        influxql_time_check(bound, at_ns) == ERR_OK &&
        influxql_time_is_length(bound, is_lower && slips->removes, at_ns < 0) && at_ns != 0 &&
        at_ns > -MODERN_NS && at_ns < MODERN_NS) {
        slips->doubts_time = true;
        slips->doubted_ns = at_ns;
    }
}

static enum err add_parts(struct slips *slips, const struct influxql_clauses *clauses)
{
    uint32_t first = slips->part_count++;
    bool widens = false;
    enum err err = ERR_OK;

    slips->parts[first].clauses = clauses;
    for (const struct influxql_source *at = clauses->sources; at != NULL && err == ERR_OK;
         at = at->next)
        err = at->subquery != NULL ? add_parts(slips, at->subquery) : ERR_OK;
    if (err == ERR_OK && clauses->where != NULL)
        err = find_doubts(slips, clauses->where, first, slips->part_count, &widens);
    if (clauses->where != NULL)
        doubt_times(slips, clauses->where);
    if (slips->removes && widens)
        slips->removal = clauses->where;
    return err;
}

static enum err prepare(struct slips *slips, const struct influxql_job *with, bool *ret_is_open)
{
    const struct influxql_clauses *clauses = &with->statement->clauses;
    struct influxql_where where = {0};
    enum err err = add_parts(slips, clauses);

    if (err == ERR_OK && with->statement->kind == INFLUXQL_DELETE) {
        err = influxql_where_split(with, clauses->where, NULL, &where);
        slips->reaches_modern = where.to_ns > MODERN_NS && where.from_ns < MODERN_NS;
    }
    if (err != ERR_OK || (slips->doubt_count == 0 && slips->removal == NULL && !slips->doubts_time))
        return err;
    for (uint32_t i = 0; i < slips->part_count && err == ERR_OK; i++)
        err = influxql_from_find(with, slips->parts[i].clauses->sources, &slips->parts[i].from);
    *ret_is_open = err == ERR_OK && settle_by_fields(slips);
    return err == ERR_NOT_FOUND ? ERR_OK : err; /* The statement decides whether that is one. */
}

enum err influxql_slips_new(const struct influxql_job *with, struct job **ret_job)
{
    const struct influxql_statement *statement = with->statement;
    struct job_memory *memory = &with->env->memory;
    bool has_condition = false, is_open = false;
    uint32_t count = count_parts(&statement->clauses, &has_condition);
    struct slips *slips;
    enum err err;

    *ret_job = NULL;
    if (!has_condition || with->place != NULL) /* A response that is resumed has passed. */
        return ERR_OK;
    slips = job_memory_take(memory, 1, sizeof *slips, WHAT);
    if (slips == NULL)
        return memory->refused;
    slips->job = (struct job){.step = step, .free = free_for_statement, .is_brief = is_brief};
    slips->removes = influxql_statement_removes(statement->kind);
    slips->takes_fields = statement->kind >= INFLUXQL_SELECT;
    slips->lists_values = statement->kind == INFLUXQL_SHOW_TAG_VALUES;
    slips->parts = job_memory_take(memory, count, sizeof *slips->parts, WHAT);
    err = slips->parts == NULL ? memory->refused : prepare(slips, with, &is_open);
    if (is_open)
        *ret_job = &slips->job;
    else
        free_for_statement(&slips->job, with->env);
    return err;
}

/* ---- Native requests ------------------------------------------------------------------------- */

struct request_slips {
    struct slips slips;
    const char *database;       /* In `texts`. */
    struct bytes texts, tables; /* The second is the set of tables for the lookup. */
    struct influxql_expr all, nodes[QUERY_TAGS_MAX][3];
    bool has_schema;
};

static bool is_in_other_unit(int64_t time_ns)
{
    return epoch_likely_unit(time_ns) > 1;
}

bool influxql_slips_doubts_start(const struct influxql_slips_request *request)
{
    return is_in_other_unit(request->from_ns) ||
           (request->removes && request->from_ns < 0 && request->from_ns > -MODERN_NS);
}

bool influxql_slips_doubts(const struct influxql_slips_request *request)
{
    for (uint32_t i = 0; i < request->where_count; i++) {
        const struct query_match *match = &request->where[i];

        if (request->is_probe || query_op_has_pattern(match->op) ||
            (match->op != QUERY_BETWEEN && (match->value[0] == '\0') == (match->op == QUERY_EQUAL)))
            return true;
    }
    return influxql_slips_doubts_start(request) || is_in_other_unit(request->to_ns);
}

static enum err find_tables(struct request_slips *own, struct job_env *env)
{
    struct slips *slips = &own->slips;
    uint32_t count = 0;
    const struct job_table *tables = job_schema_tables(env->schema, own->database, &count);
    struct influxql_from *from;

    slips->parts = job_memory_take(&env->memory, 1, sizeof *slips->parts, WHAT);
    if (slips->parts == NULL)
        return env->memory.refused;
    from = &slips->parts[slips->part_count++].from;
    from->tables = job_memory_take(&env->memory, count, sizeof(void *), WHAT);
    if (from->tables == NULL)
        return env->memory.refused;
    for (; from->count < count; from->count++)
        from->tables[from->count] = &tables[from->count];
    slips->has_lacked = count == 0;
    return ERR_OK;
}

static enum err step_request(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct request_slips *own = (struct request_slips *)job;
    struct slips *slips = &own->slips;
    bool widens = false;
    enum err err = ERR_OK;

    if (!own->has_schema) {
        own->has_schema = true;
        env->lookup = (struct job_lookup){.database = own->database,
                                          .tables = bytes_slice(&own->tables),
                                          .fresh = slips->removes};
        *ret_next = JOB_LOOKUP;
        return ERR_OK;
    }
    if (slips->parts == NULL &&
        policy_is_missing(job_schema_policies(env->schema->databases, env->schema->database_count),
                          slice_from_text(own->database))) {
        if (env->lookup.fresh)
            return err_set(ERR_NOT_FOUND, "retention policy not found: %s", own->database);
        env->lookup.fresh = true; /* It may just have been created. */
        *ret_next = JOB_LOOKUP;
        return ERR_OK;
    }
    if (slips->parts == NULL) {
        err = find_tables(own, env);
        if (err == ERR_OK)
            err = find_doubts(slips, &own->all, 0, 1, &widens);
        slips->removal = slips->removes && widens ? &own->all : NULL;
        if (err == ERR_OK)
            (void)settle_by_fields(slips);
    }
    if (err == ERR_OK)
        err = step(job, env, ret_next);
    if (err == ERR_OK && *ret_next == JOB_DONE && !slips->has_lacked && !slips->spared.has_lacked &&
        (!slips->doubts_time || slips->has_early))
        bytes_put_u8(&env->out, 1);
    return err;
}

static void free_for_request(struct job *job, struct job_env *env)
{
    struct request_slips *own = (struct request_slips *)job;

    slips_fini(&own->slips, env);
    bytes_fini(&own->texts);
    bytes_fini(&own->tables);
    free(own);
}

static const char *next_text(const char **at)
{
    const char *text = *at;

    *at += strlen(text) + 1;
    return text;
}

/* Express the conditions in InfluxQL, with the strings from `at` on. */
static void build_condition(struct request_slips *own, const struct influxql_slips_request *request,
                            const char *at)
{
    const struct influxql_expr **link = &own->all.first;

    own->all = (struct influxql_expr){.kind = INFLUXQL_BINARY, .op = INFLUXQL_AND};
    for (uint32_t i = 0; i < request->where_count; i++) {
        uint32_t op = request->where[i].op;
        struct influxql_expr *nodes = own->nodes[i];
        bool has_pattern = query_op_has_pattern(op);

        nodes[0] = (struct influxql_expr){.kind = INFLUXQL_BINARY,
                                          .op = (has_pattern ? INFLUXQL_MATCHES : INFLUXQL_EQUAL) +
                                                query_op_is_negated(op),
                                          .count = 2,
                                          .first = &nodes[1]};
        nodes[1] = (struct influxql_expr){
            .kind = INFLUXQL_NAME, .cast = INFLUXQL_CAST_TAG, .text = next_text(&at)};
        nodes[1].next = &nodes[2];
        nodes[2] = (struct influxql_expr){.kind = has_pattern ? INFLUXQL_PATTERN : INFLUXQL_TEXT,
                                          .text = next_text(&at)};
        *link = nodes;
        link = &nodes->next;
    }
}

static void put_text(struct bytes *out, const char *text)
{
    bytes_put(out, text, strlen(text) + 1);
}

enum err influxql_slips_of_request(const struct influxql_slips_request *request,
                                   uint64_t *ret_bytes, struct job **ret_job)
{
    struct request_slips *own = calloc(1, sizeof *own);
    struct slice table = slice_from_text(request->table);
    struct slips *slips;

    CHECK(request->where_count <= QUERY_TAGS_MAX);
    if (own == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for " WHAT);
    put_text(&own->texts, request->database);
    for (uint32_t i = 0; i < request->where_count; i++) {
        put_text(&own->texts, request->where[i].name);
        put_text(&own->texts, request->where[i].value);
    }
    if (table.size > 0)
        series_selector_set_put(&table, 1, &own->tables);
    if (own->texts.failed || own->tables.failed) {
        bytes_fini(&own->texts);
        bytes_fini(&own->tables);
        free(own);
        return err_set(ERR_NO_MEMORY, "no memory for " WHAT);
    }
    own->database = (const char *)own->texts.data;
    build_condition(own, request, own->database + strlen(own->database) + 1);
    slips = &own->slips;
    slips->job = (struct job){.step = step_request, .free = free_for_request};
    slips->is_request = true;
    slips->removes = request->removes;
    slips->is_probe = request->is_probe;
    slips->doubted_ns = influxql_slips_doubts_start(request) ? request->from_ns : request->to_ns;
    slips->doubts_time = influxql_slips_doubts_start(request) || is_in_other_unit(request->to_ns);
    slips->reaches_modern = request->removes && request->to_ns > MODERN_NS;
    *ret_bytes = sizeof *own + own->texts.capacity + own->tables.capacity;
    *ret_job = &slips->job;
    return ERR_OK;
}
