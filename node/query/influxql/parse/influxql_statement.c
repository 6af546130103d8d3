#include "node/query/influxql/parse/influxql_statement.h"

#include <stdio.h>
#include <strings.h>

#include "node/query/influxql/parse/influxql_parse.h"
#include "storage/base/check.h"

static void read_select(struct influxql_parser *parser, struct influxql_clauses *clauses);

typedef struct influxql_expr *(*item_cb)(struct influxql_parser *parser);

static const struct influxql_expr *read_list(struct influxql_parser *parser, item_cb read_item)
{
    struct influxql_expr *first = read_item(parser), *last = first;

    while (token_take(parser->token, ",")) {
        struct influxql_expr *item = read_item(parser);

        last->next = item;
        last = item;
    }
    return first;
}

/* ---- Sources ------------------------------------------------------------------------------- */

static void read_subquery(struct influxql_parser *parser, struct influxql_source *source)
{
    struct influxql_clauses *inner = influxql_parse_take(parser, sizeof *inner);

    if (++parser->subqueries > INFLUXQL_SUBQUERY_DEPTH_MAX)
        influxql_parse_fail(parser, "exceeded the limit of %d levels of nested subqueries",
                            (int)INFLUXQL_SUBQUERY_DEPTH_MAX);
    influxql_parse_need(parser, "SELECT");
    if (!parser->failed)
        read_select(parser, inner);
    influxql_parse_need(parser, ")");
    parser->subqueries--;
    source->subquery = inner;
}

/* Parse the dotted names of a source. Returns false if the table's position holds a pattern or
 * :MEASUREMENT, which is then the next token. */
static bool read_names(struct influxql_parser *parser, bool is_target,
                       struct influxql_source *source)
{
    for (int dots = 0; is_target ? dots == 0 || !token_is(parser->token, ":")
                                 : !influxql_parse_at_pattern(parser);
         dots++) {
        bool left_out = dots == 1 && token_is(parser->token, ".");

        if (!left_out)
            source->table = influxql_parse_name(parser);
        if (!token_take(parser->token, "."))
            return true;
        if (dots == 2)
            influxql_parse_fail(
                parser, "too many segments in a source: put a name with dots in double quotes");
        source->database = source->policy;
        source->policy = left_out ? "" : source->table->text;
    }
    return false;
}

/* Returns NULL if the parser has failed. */
static struct influxql_source *new_source(struct influxql_parser *parser)
{
    struct influxql_source *source = influxql_parse_take(parser, sizeof *source);

    if (source != NULL)
        source->database = source->policy = "";
    return source;
}

static const struct influxql_source *read_sources(struct influxql_parser *parser, bool subqueries)
{
    const struct influxql_source *first = NULL, **link = &first;

    do {
        struct influxql_source *source;

        if (++parser->sources > INFLUXQL_SOURCES_MAX)
            influxql_parse_fail(
                parser, "exceeded the limit of %d sources in a statement: use a regular expression",
                (int)INFLUXQL_SOURCES_MAX);
        source = new_source(parser);
        if (source == NULL)
            break;
        if (subqueries && token_take(parser->token, "("))
            read_subquery(parser, source);
        else if (!read_names(parser, false, source))
            source->table = influxql_parse_expr(parser);
        *link = source;
        link = &source->next;
    } while (token_take(parser->token, ","));
    return first;
}

/* ---- Clauses that several statements share --------------------------------------------------- */

static void read_where(struct influxql_parser *parser, struct influxql_clauses *clauses)
{
    if (token_take(parser->token, "WHERE"))
        clauses->where = influxql_parse_expr(parser);
}

/* An empty dashboard variable yields "". No series has that tag, so it is dropped from the
 * groups. */
static void read_groups(struct influxql_parser *parser, struct influxql_clauses *clauses)
{
    const struct influxql_expr **link = &clauses->groups;

    influxql_parse_need(parser, "BY");
    do {
        struct influxql_expr *group = influxql_parse_expr(parser);

        if (group->kind != INFLUXQL_NAME || group->text[0] != '\0') {
            *link = group;
            link = &group->next;
        }
    } while (token_take(parser->token, ","));
}

static void read_order(struct influxql_parser *parser, struct influxql_clauses *clauses)
{
    struct token *token = parser->token;
    bool by_time = true;

    influxql_parse_need(parser, "BY");
    if (!token_is(token, "ASC") && !token_is(token, "DESC"))
        by_time = influxql_tree_is_time(
            influxql_parse_leaf(parser, INFLUXQL_NAME, "identifier, ASC, DESC"));
    clauses->has_order = true;
    clauses->descending = !token_take(token, "ASC") && token_take(token, "DESC");
    if (!by_time || token_is(token, ","))
        influxql_parse_fail(parser, "only ORDER BY time supported at this time");
}

static uint64_t read_count(struct influxql_parser *parser, const char *word)
{
    const struct influxql_expr *count;

    if (!token_take(parser->token, word))
        return 0;
    count = influxql_parse_leaf(parser, INFLUXQL_INTEGER, "integer");
    if (count->integer < 0)
        influxql_parse_fail(parser, "%s must be >= 0", word);
    return count->bits;
}

static void read_tail(struct influxql_parser *parser, bool of_series,
                      struct influxql_clauses *clauses)
{
    if (token_take(parser->token, "ORDER"))
        read_order(parser, clauses);
    clauses->limit = read_count(parser, "LIMIT");
    clauses->offset = read_count(parser, "OFFSET");
    if (of_series) {
        clauses->series_limit = read_count(parser, "SLIMIT");
        clauses->series_offset = read_count(parser, "SOFFSET");
    }
}

/* ---- SELECT -------------------------------------------------------------------------------- */

static const struct influxql_expr *find_condition(const struct influxql_expr *expr)
{
    const struct influxql_expr *found = NULL;

    if (expr->kind == INFLUXQL_BINARY && expr->op >= INFLUXQL_EQUAL)
        return expr;
    for (expr = expr->first; expr != NULL && found == NULL; expr = expr->next)
        found = find_condition(expr);
    return found;
}

static struct influxql_expr *read_field(struct influxql_parser *parser)
{
    struct token place = *parser->token;
    const struct influxql_expr *condition;
    struct influxql_expr *field;

    parser->in_field = true;
    field = influxql_parse_expr(parser);
    parser->in_field = false;
    condition = parser->failed ? NULL : find_condition(field);
    if (condition != NULL) {
        (void)err_set(ERR_INVALID, "invalid operator %s in SELECT clause",
                      influxql_tree_op_name(condition->op));
        (void)token_fail(&place, err_detail());
        influxql_parse_fail(parser, "%s; operator is intended for WHERE clause", err_detail());
    }
    if (token_take(parser->token, "AS"))
        field->alias = influxql_parse_name(parser)->text;
    return field;
}

static bool is_word(const struct influxql_expr *expr, const char *word)
{
    return expr->kind == INFLUXQL_NAME && strcasecmp(expr->text, word) == 0;
}

static void read_lookback(struct influxql_parser *parser, const struct influxql_expr *lookback,
                          struct influxql_clauses *clauses)
{
    clauses->fill = INFLUXQL_FILL_CARRY;
    if (is_word(lookback, "inf"))
        clauses->lookback_ns = INT64_MAX;
    else if (lookback->kind == INFLUXQL_DURATION && lookback->integer > 0)
        clauses->lookback_ns = lookback->integer;
    else
        influxql_parse_fail(parser, "the lookback of fill(previous) must be a positive duration, "
                                    "such as 30d, or INF");
}

static void read_fill(struct influxql_parser *parser, struct influxql_clauses *clauses)
{
    static const char *const words[] = {[INFLUXQL_FILL_NULL] = "null",
                                        [INFLUXQL_FILL_NONE] = "none",
                                        [INFLUXQL_FILL_PREVIOUS] = "previous",
                                        [INFLUXQL_FILL_LINEAR] = "linear"};
    const struct influxql_expr *call = influxql_parse_expr(parser), *value = call->first;

    if (call->kind != INFLUXQL_CALL)
        influxql_parse_fail(parser, "fill must be a function call");
    if (!parser->failed && call->count == 2 && is_word(value, "previous")) {
        read_lookback(parser, value->next, clauses);
        return;
    }
    if (call->count != 1)
        influxql_parse_fail(parser,
                            "fill requires an argument, e.g.: 0, null, none, previous, linear");
    if (parser->failed)
        return;
    for (unsigned i = 0; i < sizeof words / sizeof *words; i++) {
        clauses->fill = (enum influxql_fill)i;
        if (words[i] != NULL && is_word(value, words[i]))
            return;
    }
    if (value->kind != INFLUXQL_INTEGER && value->kind != INFLUXQL_NUMBER)
        influxql_parse_fail(parser, "expected number argument in fill()");
    clauses->fill = INFLUXQL_FILL_NUMBER;
    clauses->fill_value = value;
}

static void read_zone(struct influxql_parser *parser, struct influxql_clauses *clauses)
{
    const struct influxql_expr *call = influxql_parse_expr(parser);

    if (call->kind != INFLUXQL_CALL)
        influxql_parse_fail(parser, "tz must be a function call");
    else if (call->count != 1)
        influxql_parse_fail(parser, "tz requires exactly one argument");
    else if (call->first->kind != INFLUXQL_TEXT)
        influxql_parse_fail(parser, "expected string argument in tz()");
    else
        clauses->zone = call->first->text;
}

static const struct influxql_source *read_target(struct influxql_parser *parser)
{
    struct influxql_source *target;

    if (parser->subqueries > 0)
        influxql_parse_fail(parser, "a subquery cannot have INTO: move it to the outer SELECT");
    target = new_source(parser);
    if (target != NULL && !read_names(parser, true, target)) {
        influxql_parse_need(parser, ":");
        influxql_parse_need(parser, "MEASUREMENT");
        target->table = NULL;
    }
    return target;
}

static void read_select(struct influxql_parser *parser, struct influxql_clauses *clauses)
{
    struct token *token = parser->token;

    clauses->fields = read_list(parser, read_field);
    if (token_take(token, "INTO"))
        clauses->into = read_target(parser);
    influxql_parse_need(parser, "FROM");
    clauses->sources = read_sources(parser, true);
    read_where(parser, clauses);
    if (token_take(token, "GROUP"))
        read_groups(parser, clauses);
    if (token_is(token, "fill"))
        read_fill(parser, clauses);
    read_tail(parser, true, clauses);
    if (token_is(token, "tz"))
        read_zone(parser, clauses);
}

/* ---- CREATE CONTINUOUS QUERY ------------------------------------------------------------- */

static uint64_t read_resample(struct influxql_parser *parser, const char *word)
{
    const struct influxql_expr *duration;

    if (!token_take(parser->token, word))
        return 0;
    duration = influxql_parse_leaf(parser, INFLUXQL_DURATION, "duration");
    return duration->integer > 0 ? duration->bits : 0;
}

static void read_continuous(struct influxql_parser *parser, struct influxql_statement *statement)
{
    struct token *token = parser->token;

    parser->params = NULL; /* The text is stored, and later runs without parameters. */
    (void)snprintf(statement->name, sizeof statement->name, "%s",
                   influxql_parse_name(parser)->text);
    influxql_parse_need(parser, "ON");
    (void)snprintf(statement->database, sizeof statement->database, "%s",
                   influxql_parse_name(parser)->text);
    if (token_take(token, "RESAMPLE")) {
        if (!token_is(token, "EVERY") && !token_is(token, "FOR"))
            influxql_parse_expected(parser, "EVERY, FOR");
        statement->duration_ns = read_resample(parser, "EVERY");
        (void)read_resample(parser, "FOR"); /* FOR is ignored: late rows are always found. */
    }
    influxql_parse_need(parser, "BEGIN");
    influxql_parse_need(parser, "SELECT");
    read_select(parser, &statement->clauses);
    if (statement->clauses.into == NULL)
        influxql_parse_fail(parser,
                            "a continuous query needs INTO, as in SELECT mean(v) INTO t FROM");
    statement->text.size = (size_t)(token->text.data + token->text.size - statement->text.data);
    influxql_parse_need(parser, "END");
}

/* ---- SHOW and RELEASE FROZEN WINDOWS ------------------------------------------------------- */

static bool is_about_frozen(enum influxql_kind kind)
{
    return kind == INFLUXQL_SHOW_FROZEN || kind == INFLUXQL_RELEASE_FROZEN;
}

static void read_frozen(struct influxql_parser *parser, struct influxql_statement *statement)
{
    struct influxql_source *source = new_source(parser);

    if (source == NULL)
        return;
    influxql_parse_need(parser, "ON");
    (void)snprintf(statement->database, sizeof statement->database, "%s",
                   influxql_parse_name(parser)->text);
    if (token_take(parser->token, "."))
        (void)snprintf(statement->name, sizeof statement->name, "%s",
                       influxql_parse_name(parser)->text);
    if (statement->kind == INFLUXQL_SHOW_FROZEN)
        return;
    if (token_take(parser->token, "FROM")) {
        source->table = influxql_parse_name(parser);
        statement->clauses.sources = source;
    }
    read_where(parser, &statement->clauses);
}

/* ---- SHOW ---------------------------------------------------------------------------------- */

static void read_keys(struct influxql_parser *parser, struct influxql_clauses *clauses)
{
    struct token *token = parser->token;

    influxql_parse_need(parser, "WITH");
    influxql_parse_need(parser, "KEY");
    clauses->keys_negated = token_is(token, "!=") || token_is(token, "<>") || token_is(token, "!~");
    if (token_take(token, "IN")) {
        influxql_parse_need(parser, "(");
        clauses->keys = read_list(parser, influxql_parse_name);
        influxql_parse_need(parser, ")");
    } else if (token_take(token, "=") || token_take(token, "!=") || token_take(token, "<>")) {
        clauses->keys = influxql_parse_name(parser);
    } else if (token_take(token, "=~") || token_take(token, "!~")) {
        clauses->keys = influxql_parse_leaf(parser, INFLUXQL_PATTERN, "regex");
    } else {
        influxql_parse_expected(parser, "IN, =, =~");
    }
}

static void read_cardinality(struct influxql_parser *parser, struct influxql_statement *statement)
{
    /* CARDINALITY is optional after SERIES and VALUES. It is required after the singular words
     * MEASUREMENT and KEY. */
    bool needed = statement->title[strlen(statement->title) - 1] != 'S';

    if (!needed && statement->kind != INFLUXQL_SHOW_SERIES &&
        statement->kind != INFLUXQL_SHOW_TAG_VALUES)
        return;
    statement->exact = token_take(parser->token, "EXACT");
    statement->cardinality = token_take(parser->token, "CARDINALITY");
    if ((needed || statement->exact) && !statement->cardinality)
        influxql_parse_expected(parser, statement->exact ? "CARDINALITY" : "EXACT, CARDINALITY");
}

static void read_show(struct influxql_parser *parser, struct influxql_statement *statement)
{
    struct influxql_clauses *clauses = &statement->clauses;
    struct token *token = parser->token;
    enum influxql_kind kind = statement->kind;

    read_cardinality(parser, statement);
    if (token_take(token, "ON"))
        (void)snprintf(statement->database, sizeof statement->database, "%s",
                       influxql_parse_name(parser)->text);
    if (kind == INFLUXQL_SHOW_MEASUREMENTS && token_take(token, "WITH")) {
        influxql_parse_need(parser, "MEASUREMENT");
        if (!token_take(token, "=") && !token_take(token, "=~"))
            influxql_parse_expected(parser, "=, =~");
        clauses->sources = read_sources(parser, false);
    } else if (token_take(token, "FROM")) {
        clauses->sources = read_sources(parser, false);
    }
    if (kind == INFLUXQL_SHOW_TAG_VALUES ||
        (kind == INFLUXQL_SHOW_TAG_KEYS && token_is(token, "WITH")))
        read_keys(parser, clauses);
    if (kind != INFLUXQL_SHOW_FIELD_KEYS || statement->cardinality)
        read_where(parser, clauses);
    if (statement->cardinality && token_take(token, "GROUP"))
        read_groups(parser, clauses);
    read_tail(parser, kind == INFLUXQL_SHOW_TAG_KEYS, clauses);
}

/* ---- DELETE and DROP ----------------------------------------------------------------------- */

static void read_delete(struct influxql_parser *parser, struct influxql_statement *statement)
{
    struct influxql_clauses *clauses = &statement->clauses;

    statement->is_local = statement->kind == INFLUXQL_DELETE && token_take(parser->token, "LOCAL");
    if (statement->kind == INFLUXQL_DELETE && token_take(parser->token, "FIELD")) {
        clauses->fields = influxql_parse_name(parser);
        if (!token_is(parser->token, "FROM"))
            influxql_parse_expected(parser, "FROM");
    }
    if (token_take(parser->token, "FROM"))
        clauses->sources = read_sources(parser, false);
    read_where(parser, clauses);
    if (clauses->sources == NULL && clauses->where == NULL)
        influxql_parse_expected(parser, "FROM, WHERE");
}

/* Read the clauses that follow the first words. An error is recorded in the parser. */
static void read_table_clauses(struct influxql_parser *parser, struct influxql_statement *statement)
{
    struct influxql_source *source;

    switch (statement->kind) {
    case INFLUXQL_SELECT:
        read_select(parser, &statement->clauses);
        break;
    case INFLUXQL_CREATE_CONTINUOUS:
        read_continuous(parser, statement);
        break;
    case INFLUXQL_SHOW_FROZEN:
    case INFLUXQL_RELEASE_FROZEN:
        read_frozen(parser, statement);
        break;
    case INFLUXQL_DELETE:
    case INFLUXQL_DROP_SERIES:
        read_delete(parser, statement);
        break;
    case INFLUXQL_DROP_MEASUREMENT:
        statement->clauses.sources = source = new_source(parser);
        if (source != NULL)
            source->table = influxql_parse_name(parser);
        break;
    default:
        read_show(parser, statement);
        break;
    }
    if (parser->token->kind != TOKEN_END && !token_is(parser->token, ";"))
        influxql_parse_expected(parser, ";");
}

/* ---- Statements ---------------------------------------------------------------------------- */

static const char by_role[] = "manage permissions with millrace role and millrace token";
static const char by_status[] = "use millrace status or /metrics";
static const char by_sender[] = "configure the sender to write to both destinations";

/* Forms that start with the same words must be adjacent. */
static const struct form {
    const char *title;
    enum influxql_kind kind;
    const char *instead;
} forms[] = {
    {"SELECT", INFLUXQL_SELECT, NULL},
    {"DELETE", INFLUXQL_DELETE, NULL},
    {"SHOW CONTINUOUS QUERIES", INFLUXQL_SHOW_CONTINUOUS, NULL},
    {"SHOW DATABASES", INFLUXQL_SHOW_DATABASES, NULL},
    {"SHOW DIAGNOSTICS", INFLUXQL_REFUSED, by_status},
    {"SHOW FIELD KEY", INFLUXQL_SHOW_FIELD_KEYS, NULL},
    {"SHOW FIELD KEYS", INFLUXQL_SHOW_FIELD_KEYS, NULL},
    {"SHOW FROZEN WINDOWS", INFLUXQL_SHOW_FROZEN, NULL},
    {"SHOW GRANTS FOR", INFLUXQL_SHOW_GRANTS, NULL},
    {"SHOW MEASUREMENT", INFLUXQL_SHOW_MEASUREMENTS, NULL},
    {"SHOW MEASUREMENTS", INFLUXQL_SHOW_MEASUREMENTS, NULL},
    {"SHOW QUERIES", INFLUXQL_REFUSED, by_status},
    {"SHOW RETENTION POLICIES", INFLUXQL_SHOW_POLICIES, NULL},
    {"SHOW SERIES", INFLUXQL_SHOW_SERIES, NULL},
    {"SHOW SHARD GROUPS", INFLUXQL_REFUSED, by_status},
    {"SHOW SHARDS", INFLUXQL_REFUSED, by_status},
    {"SHOW STATS", INFLUXQL_REFUSED, by_status},
    {"SHOW SUBSCRIPTIONS", INFLUXQL_SHOW_SUBSCRIPTIONS, NULL},
    {"SHOW TAG KEY", INFLUXQL_SHOW_TAG_KEYS, NULL},
    {"SHOW TAG KEYS", INFLUXQL_SHOW_TAG_KEYS, NULL},
    {"SHOW TAG VALUES", INFLUXQL_SHOW_TAG_VALUES, NULL},
    {"SHOW USERS", INFLUXQL_SHOW_USERS, NULL},
    {"SHOW WATERMARKS", INFLUXQL_SHOW_WATERMARKS, NULL},
    {"CREATE CONTINUOUS QUERY", INFLUXQL_CREATE_CONTINUOUS, NULL},
    {"CREATE DATABASE", INFLUXQL_CREATE_DATABASE, NULL},
    {"CREATE USER", INFLUXQL_REFUSED, by_role},
    {"CREATE RETENTION POLICY", INFLUXQL_CREATE_POLICY, NULL},
    {"CREATE SUBSCRIPTION", INFLUXQL_REFUSED, by_sender},
    {"DROP CONTINUOUS QUERY", INFLUXQL_DROP_CONTINUOUS, NULL},
    {"DROP DATABASE", INFLUXQL_DROP_DATABASE, NULL},
    {"DROP MEASUREMENT", INFLUXQL_DROP_MEASUREMENT, NULL},
    {"DROP RETENTION POLICY", INFLUXQL_DROP_POLICY, NULL},
    {"DROP SERIES", INFLUXQL_DROP_SERIES, NULL},
    {"DROP SHARD", INFLUXQL_REFUSED, "delete rows with DELETE"},
    {"DROP SUBSCRIPTION", INFLUXQL_REFUSED, "Millrace has no subscriptions"},
    {"DROP USER", INFLUXQL_REFUSED, by_role},
    {"EXPLAIN", INFLUXQL_REFUSED,
     "it only checks statements that remove rows; send others without it"},
    {"GRANT", INFLUXQL_REFUSED, by_role},
    {"RELEASE FROZEN WINDOWS", INFLUXQL_RELEASE_FROZEN, NULL},
    {"REVOKE", INFLUXQL_REFUSED, by_role},
    {"ALTER RETENTION POLICY", INFLUXQL_ALTER_POLICY, NULL},
    {"SET PASSWORD", INFLUXQL_REFUSED, by_role},
    {"KILL QUERY", INFLUXQL_REFUSED, "a query is canceled when its client disconnects"},
};

/* ---- The first words ----------------------------------------------------------------------- */

enum { WORD_SIZE = 16 };

/* Copy the word that follows the first `known` bytes of a form's title. False: the form does not
 * share those bytes with `first`, or is past the last one. */
static bool next_word(const struct form *form, const struct form *first, size_t known,
                      char word[WORD_SIZE])
{
    size_t size;

    if (form == forms + sizeof forms / sizeof *forms ||
        strncmp(form->title, first->title, known) != 0)
        return false;
    size = strcspn(form->title + known, " ");
    CHECK(size < WORD_SIZE);
    memcpy(word, form->title + known, size);
    word[size] = '\0';
    return true;
}

/* The error lists the same words as that of InfluxDB, which has no frozen windows or watermarks. */
static void expect_words(const struct token *token, const struct form *first, size_t known)
{
    char expected[ERR_DETAIL_MAX] = "", word[WORD_SIZE] = "", before[WORD_SIZE] = "";

    for (const struct form *form = first; next_word(form, first, known, word); form++) {
        size_t used = strlen(expected);

        if (strcmp(word, before) != 0 && form->kind != INFLUXQL_SHOW_WATERMARKS &&
            (form == first || !is_about_frozen(form->kind)))
            (void)snprintf(expected + used, sizeof expected - used, "%s%s", used > 0 ? ", " : "",
                           word);
        memcpy(before, word, sizeof word);
    }
    (void)token_expected(token, expected);
}

/* Among the forms that share the first `*known` bytes of `first`, find one that continues with this
 * token, and consume the token. Returns NULL, with the error's detail set, if none does. */
static const struct form *take_word(struct token *token, const struct form *first, size_t *known)
{
    char word[WORD_SIZE];

    for (const struct form *form = first; next_word(form, first, *known, word); form++) {
        if (token_take(token, word)) {
            *known += strlen(word);
            *known += form->title[*known] == ' ';
            return form;
        }
    }
    expect_words(token, first, *known);
    return NULL;
}

/* ---- The rest ------------------------------------------------------------------------------ */

static bool is_over(const struct token *token)
{
    return token->kind == TOKEN_END || token_is(token, ";");
}

static enum err read_duration(struct token *token, uint64_t *ret_ns)
{
    if (!token_take(token, "INF") && !token_take(token, "0"))
        return token_take_duration(token, ret_ns);
    *ret_ns = 0;
    return ERR_OK;
}

enum option { DURATION, REPLICATION, SHARD, NAME, DEFAULT, OPTIONS };

static enum err read_option(struct token *token, enum option option,
                            struct influxql_statement *statement)
{
    uint64_t ignored_ns;

    switch (option) {
    case DURATION:
        statement->has_duration = true;
        return read_duration(token, &statement->duration_ns);
    case REPLICATION:
        if (token->kind != TOKEN_INTEGER)
            return token_expected(token, "integer");
        token_next(token);
        return ERR_OK;
    case SHARD:
        return token_take(token, "DURATION") ? read_duration(token, &ignored_ns)
                                             : token_expected(token, "DURATION");
    case NAME:
        return token_take_name(token, statement->name);
    default:
        statement->is_default = true;
        return ERR_OK;
    }
}

static enum err read_options(struct token *token, struct influxql_statement *statement)
{
    static const char *const words[OPTIONS] = {"DURATION", "REPLICATION", "SHARD", "NAME",
                                               "DEFAULT"};
    bool of_database = statement->kind == INFLUXQL_CREATE_DATABASE, seen[OPTIONS] = {0};
    enum err err;

    do {
        enum option option = DURATION;

        while (option < OPTIONS && !token_is(token, words[option]))
            option++;
        if (option == OPTIONS || option == (of_database ? DEFAULT : NAME))
            return token_expected(token, of_database ? "DURATION, NAME, REPLICATION, SHARD"
                                                     : "DURATION, REPLICATION, SHARD, DEFAULT");
        if (seen[option]) {
            (void)err_set(ERR_INVALID, "found duplicate %s option", words[option]);
            return token_fail(token, err_detail());
        }
        seen[option] = true;
        token_next(token);
        err = read_option(token, option, statement);
    } while (err == ERR_OK && !is_over(token));
    return err;
}

static enum err read_policy(struct token *token, struct influxql_statement *statement)
{
    enum err err = token_take_name(token, statement->name);

    if (err != ERR_OK)
        return err;
    if (!token_take(token, "ON"))
        return token_expected(token, "ON");
    err = token_take_name(token, statement->database);
    if (err == ERR_OK && statement->kind < INFLUXQL_DROP_POLICY)
        err = read_options(token, statement);
    if (err == ERR_OK && statement->kind == INFLUXQL_CREATE_POLICY && !statement->has_duration)
        return token_expected(token, "DURATION");
    return err;
}

static enum err read_rest(struct token *token, struct influxql_statement *statement)
{
    enum err err;

    switch (statement->kind) {
    case INFLUXQL_REFUSED:
        while (!is_over(token))
            token_next(token);
        return ERR_OK;
    case INFLUXQL_SHOW_POLICIES:
    case INFLUXQL_SHOW_WATERMARKS:
        return token_take(token, "ON") ? token_take_name(token, statement->database) : ERR_OK;
    case INFLUXQL_SHOW_GRANTS:
        return token_take_name(token, statement->name);
    case INFLUXQL_CREATE_DATABASE:
        err = token_take_name(token, statement->database);
        return err == ERR_OK && token_take(token, "WITH") ? read_options(token, statement) : err;
    case INFLUXQL_DROP_DATABASE:
        return token_take_name(token, statement->database);
    case INFLUXQL_CREATE_POLICY:
    case INFLUXQL_ALTER_POLICY:
    case INFLUXQL_DROP_POLICY:
    case INFLUXQL_DROP_CONTINUOUS:
        return read_policy(token, statement);
    default:
        return ERR_OK;
    }
}

static void refuse(struct influxql_statement *statement, const char *title, const char *instead)
{
    statement->kind = INFLUXQL_REFUSED;
    statement->title = title;
    statement->instead = instead;
}

static enum err read_clauses(struct token *token, const struct influxql_params *params,
                             struct influxql_statement *statement)
{
    struct influxql_parser parser = {.token = token, .params = params, .tree = &statement->tree};

    read_table_clauses(&parser, statement);
    if (parser.failed) {
        influxql_statement_fini(statement);
        return ERR_INVALID;
    }
    if (statement->cardinality && statement->clauses.groups != NULL)
        refuse(statement, "CARDINALITY with GROUP BY", "query each group separately with WHERE");
    return ERR_OK;
}

static bool is_flux(struct token token)
{
    if (token_take(&token, "import"))
        return token.kind == TOKEN_NAME;
    return (token_take(&token, "from") || token_take(&token, "buckets")) && token_is(&token, "(");
}

void influxql_statement_fini(struct influxql_statement *statement)
{
    influxql_tree_fini(&statement->tree);
    statement->clauses = (struct influxql_clauses){0};
}

/* Consume the first words of a statement. Returns NULL, with the error's detail set, if they begin
 * none. */
static const struct form *take_form(struct token *token)
{
    const struct form *form = forms;
    size_t known = 0;

    while (form != NULL && form->title[known] != '\0')
        form = take_word(token, form, &known);
    return form;
}

/* Consume the first words after EXPLAIN. Returns NULL if they begin no statement that it
 * supports. */
static const struct form *take_explained(struct token *token)
{
    struct token rest = *token;
    const struct form *form = take_form(&rest);

    if (form == NULL || !influxql_statement_removes(form->kind))
        return NULL;
    *token = rest;
    return form;
}

enum err influxql_statement_read(struct token *token, const struct influxql_params *params,
                                 struct influxql_statement *statement)
{
    const struct form *form, *explained = NULL;
    const char *start;
    enum err err;

    while (token_is(token, ";"))
        token_next(token);
    if (token->kind == TOKEN_END)
        return ERR_END;
    if (is_flux(*token))
        return err_set(ERR_INVALID, "Flux is not supported: choose InfluxQL as the query language");
    start = token->text.data;
    form = take_form(token);
    if (form == NULL)
        return ERR_INVALID;
    if (strcmp(form->title, "EXPLAIN") == 0 && (explained = take_explained(token)) != NULL)
        form = explained;
    *statement = (struct influxql_statement){.kind = form->kind,
                                             .title = form->title,
                                             .instead = form->instead,
                                             .explains = explained != NULL,
                                             .text = {start, 0}};
    if (strcmp(form->title, "EXPLAIN") == 0)
        statement->title = "EXPLAIN of this statement";
    if (influxql_statement_reads(statement) || statement->kind >= INFLUXQL_DELETE ||
        is_about_frozen(statement->kind))
        return read_clauses(token, params, statement);
    err = read_rest(token, statement);
    return err != ERR_OK || is_over(token) ? err : token_expected(token, ";");
}
