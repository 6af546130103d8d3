#include "node/query/influxql/parse/influxql_parse.h"

#include <stdarg.h>
#include <stdio.h>

#include "storage/catalog/pattern.h"
#include "storage/text/decimal.h"
#include "storage/text/quote.h"
#include "storage/text/windows.h"

#define ANY_LEAF "identifier, string, number, bool"

/* ---- Errors and memory --------------------------------------------------------------------- */

bool influxql_parse_ok(struct influxql_parser *parser, enum err err)
{
    struct token *token = parser->token;

    if (err != ERR_OK) {
        parser->failed = true;
        token->kind = TOKEN_END;
        token->text = (struct slice){token->query.data + token->query.size, 0};
    }
    return !parser->failed;
}

void influxql_parse_fail(struct influxql_parser *parser, const char *format, ...)
{
    char text[ERR_DETAIL_MAX];
    va_list arguments;

    if (parser->failed)
        return;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    influxql_parse_ok(parser, err_set(ERR_INVALID, "%s", text));
}

static void fail_at_limit(struct influxql_parser *parser, int limit, const char *of_what)
{
    if (parser->failed)
        return;
    (void)err_set(ERR_INVALID, "exceeded the limit of %d %s", limit, of_what);
    influxql_parse_ok(parser, token_fail(parser->token, err_detail()));
}

/* The reserved word that a token is, in capitals, or NULL. */
static const char *reserved(const struct token *token)
{
    static const char *const words[] = {"AND",   "AS",    "ASC",   "BY",     "DESC",   "DISTINCT",
                                        "FALSE", "FROM",  "GROUP", "INTO",   "LIMIT",  "OFFSET",
                                        "ON",    "OR",    "ORDER", "SELECT", "SLIMIT", "SOFFSET",
                                        "TRUE",  "WHERE", "WITH"};

    for (size_t i = 0; token->kind == TOKEN_WORD && i < sizeof words / sizeof *words; i++) {
        if (token_is(token, words[i]))
            return words[i];
    }
    return NULL;
}

bool influxql_parse_needs_quotes(struct slice name)
{
    struct token token = token_first(name);

    return token.kind != TOKEN_WORD || token.text.size != name.size || reserved(&token) != NULL;
}

void influxql_parse_expected(struct influxql_parser *parser, const char *what)
{
    struct token place = *parser->token;
    size_t delimiter = place.kind == TOKEN_TEXT || place.kind == TOKEN_NAME;
    struct quote found =
        quote((struct slice){place.text.data + delimiter, place.text.size - 2 * delimiter});
    const char *word = place.kind == TOKEN_END ? "EOF" : reserved(&place);

    if (parser->failed)
        return;
    if (place.kind == TOKEN_BAD) {
        influxql_parse_ok(parser, token_expected(&place, what));
        return;
    }
    /* Report InfluxDB's position. It places a string one character early, and the end one character
     * late only after a word. */
    if (place.kind == TOKEN_TEXT)
        place.text.data--;
    if (place.kind == TOKEN_END &&
        strchr("()=<>+-*/%,.'\"~0123456789", place.text.data[-1]) != NULL)
        place.kind = TOKEN_SIGN;
    (void)err_set(ERR_INVALID, "found %s, expected %s", word != NULL ? word : found.text, what);
    influxql_parse_ok(parser, token_fail(&place, err_detail()));
}

void influxql_parse_need(struct influxql_parser *parser, const char *word)
{
    if (!token_take(parser->token, word))
        influxql_parse_expected(parser, word);
}

void *influxql_parse_take(struct influxql_parser *parser, size_t size)
{
    void *memory = parser->failed ? NULL : influxql_tree_take(parser->tree, size);

    influxql_parse_ok(parser, memory == NULL ? ERR_LIMIT : ERR_OK);
    return memory;
}

static struct influxql_expr *new_node(struct influxql_parser *parser, enum influxql_expr_kind kind)
{
    struct influxql_expr *node;

    if (++parser->nodes > INFLUXQL_NODES_MAX)
        fail_at_limit(parser, INFLUXQL_NODES_MAX, "names, values and operators in a statement");
    node = influxql_parse_take(parser, sizeof *node);
    if (node == NULL)
        node = &parser->spare;
    *node = (struct influxql_expr){.kind = kind, .text = ""};
    return node;
}

/* Append an operand after `last`, which is NULL for the first. Returns the new operand. */
static struct influxql_expr *add_operand(struct influxql_parser *parser, struct influxql_expr *node,
                                         struct influxql_expr *last, struct influxql_expr *operand)
{
    if (operand->depth >= INFLUXQL_DEPTH_MAX)
        fail_at_limit(parser, INFLUXQL_DEPTH_MAX, "levels of nesting in an expression");
    if (parser->failed)
        return operand;
    *(last == NULL ? &node->first : &last->next) = operand;
    node->count++;
    if (node->depth <= operand->depth)
        node->depth = (uint16_t)(operand->depth + 1);
    return operand;
}

static const char *copy(struct influxql_parser *parser, const char *text)
{
    char *buffer = influxql_parse_take(parser, strlen(text) + 1);

    return buffer == NULL ? "" : memcpy(buffer, text, strlen(text) + 1);
}

/* ---- Leaves -------------------------------------------------------------------------------- */

static enum err take_parameter(struct token *token, const struct influxql_params *params,
                               struct influxql_expr *ret_leaf)
{
    char name[NAME_SIZE_MAX + 1];
    enum err err = token_take_parameter(token, name);

    return err != ERR_OK ? err : influxql_params_find(params, name, ret_leaf);
}

bool influxql_parse_at_pattern(const struct influxql_parser *parser)
{
    struct token token = *parser->token;
    struct influxql_expr leaf;

    if (token.kind != TOKEN_PARAMETER)
        return token_is(&token, "/");
    return take_parameter(&token, parser->params, &leaf) == ERR_OK && leaf.kind == INFLUXQL_PATTERN;
}

static void read_parameter(struct influxql_parser *parser, struct influxql_expr *leaf)
{
    if (!influxql_parse_ok(parser, take_parameter(parser->token, parser->params, leaf)))
        return;
    leaf->text = leaf->text == NULL ? "" : copy(parser, leaf->text);
    parser->token->bound_size += strlen(leaf->text);
    if (parser->token->bound_size > INFLUXQL_BOUND_SIZE_MAX)
        fail_at_limit(parser, INFLUXQL_BOUND_SIZE_MAX, "bytes that parameters add to a query");
    if (leaf->kind == INFLUXQL_NAME && strlen(leaf->text) > NAME_SIZE_MAX)
        fail_at_limit(parser, NAME_SIZE_MAX, "bytes in a name");
}

static void read_number(struct influxql_parser *parser, struct influxql_expr *leaf)
{
    struct token *token = parser->token;
    struct decimal decimal;
    bool good =
        decimal_read(token->text.data, token->text.data + token->text.size, &decimal) != NULL;

    if (token->kind == TOKEN_NUMBER) {
        good = good && decimal_to_float(&decimal, &leaf->number);
        leaf->kind = INFLUXQL_NUMBER;
    } else {
        good = good && decimal_to_uint(&decimal, &leaf->bits);
        leaf->kind = leaf->bits > INT64_MAX ? INFLUXQL_UNSIGNED : INFLUXQL_INTEGER;
    }
    if (!good)
        influxql_parse_ok(parser, token_fail(token, token->kind == TOKEN_NUMBER
                                                        ? "unable to parse number"
                                                        : "unable to parse integer"));
    token_next(token);
}

static void read_text(struct influxql_parser *parser, struct influxql_expr *leaf)
{
    char *buffer = influxql_parse_take(parser, parser->token->text.size);

    leaf->kind = parser->token->kind == TOKEN_TEXT ? INFLUXQL_TEXT : INFLUXQL_PATTERN;
    if (buffer != NULL && influxql_parse_ok(parser, token_take_text(parser->token, buffer)))
        leaf->text = buffer;
}

static void check_pattern(struct influxql_parser *parser, const char *text, struct token place)
{
    struct pattern *pattern = NULL;

    if (++parser->token->patterns > INFLUXQL_PATTERNS_MAX)
        fail_at_limit(parser, INFLUXQL_PATTERNS_MAX, "regular expressions in a query");
    if (!parser->failed && pattern_new((struct slice){text, strlen(text)}, PATTERN_ANYWHERE,
                                       "a name or a value", &pattern) != ERR_OK) {
        struct err_note why;

        err_save(&why, ERR_INVALID);
        (void)token_fail(&place, "error parsing regexp");
        influxql_parse_fail(parser, "%s: %s", err_detail(), why.detail);
    }
    pattern_free(pattern);
}

static struct influxql_expr *read_leaf(struct influxql_parser *parser, const char *what)
{
    struct influxql_expr *leaf = new_node(parser, INFLUXQL_NAME);
    struct token *token = parser->token, place = *token;
    char name[NAME_SIZE_MAX + 1];
    int32_t months;

    if (token_is(token, "/"))
        influxql_parse_ok(parser, token_cut_pattern(token));
    if (token->kind == TOKEN_PARAMETER) {
        read_parameter(parser, leaf);
    } else if (token->kind == TOKEN_INTEGER || token->kind == TOKEN_NUMBER) {
        read_number(parser, leaf);
    } else if (token->kind == TOKEN_TEXT || token->kind == TOKEN_PATTERN) {
        read_text(parser, leaf);
    } else if (token->kind == TOKEN_DURATION && parser->takes_months &&
               windows_read_months(token->text, &months)) {
        leaf->kind = INFLUXQL_MONTHS;
        leaf->integer = months;
        token_next(token);
    } else if (token->kind == TOKEN_DURATION) {
        leaf->kind = INFLUXQL_DURATION;
        leaf->text = token_unit(token);
        influxql_parse_ok(parser, token_take_duration(token, &leaf->bits));
    } else if (token_is(token, "TRUE") || token_is(token, "FALSE")) {
        leaf->kind = INFLUXQL_BOOLEAN;
        leaf->integer = token_is(token, "TRUE");
        token_next(token);
    } else if (token->kind != TOKEN_NAME &&
               (token->kind != TOKEN_WORD || reserved(token) != NULL)) {
        influxql_parse_expected(parser, what);
    } else if (influxql_parse_ok(parser, token_take_name(token, name))) {
        leaf->text = copy(parser, name);
    }
    if (leaf->kind == INFLUXQL_PATTERN)
        check_pattern(parser, leaf->text, place);
    return leaf;
}

static void expected_at(struct influxql_parser *parser, struct token place, const char *what)
{
    if (!parser->failed)
        *parser->token = place;
    influxql_parse_expected(parser, what);
}

struct influxql_expr *influxql_parse_leaf(struct influxql_parser *parser,
                                          enum influxql_expr_kind kind, const char *what)
{
    struct token place = *parser->token;
    struct influxql_expr *leaf;

    if (kind != INFLUXQL_PATTERN && token_is(&place, "/"))
        influxql_parse_expected(parser, what);
    leaf = read_leaf(parser, what);
    if (leaf->kind != kind)
        expected_at(parser, place, what);
    return leaf;
}

struct influxql_expr *influxql_parse_name(struct influxql_parser *parser)
{
    return influxql_parse_leaf(parser, INFLUXQL_NAME, "identifier");
}

/* ---- Operands ------------------------------------------------------------------------------ */

static struct influxql_expr *read_operand(struct influxql_parser *parser);

static void read_cast(struct influxql_parser *parser, struct influxql_expr *node)
{
    bool all = node->kind == INFLUXQL_WILDCARD;

    if (!token_take(parser->token, "::"))
        return;
    for (unsigned cast = all ? INFLUXQL_CAST_FIELD : FIELD_FLOAT; cast <= INFLUXQL_CAST_TAG;
         cast++) {
        node->cast = (uint16_t)cast;
        if (token_take(parser->token, influxql_tree_cast_name(cast)))
            return;
    }
    influxql_parse_expected(parser, all ? "field, tag"
                                        : "float, integer, unsigned, string, boolean, field, tag");
}

/* a.b is the name "a.b". */
static void read_dots(struct influxql_parser *parser, struct influxql_expr *node)
{
    char name[NAME_SIZE_MAX + 1];

    while (token_take(parser->token, ".")) {
        const char *more = influxql_parse_name(parser)->text;

        if (snprintf(name, sizeof name, "%s.%s", node->text, more) > NAME_SIZE_MAX)
            fail_at_limit(parser, NAME_SIZE_MAX, "bytes in a name");
        node->text = copy(parser, name);
    }
}

/* Elsewhere 1mo and 1y are invalid durations, as they are in InfluxDB. */
static bool takes_months(const char *function)
{
    return strcmp(function, "time") == 0 || strcmp(function, "elapsed") == 0 ||
           strcmp(function, "derivative") == 0 || strcmp(function, "non_negative_derivative") == 0;
}

static void read_call(struct influxql_parser *parser, struct influxql_expr *call)
{
    char *name = influxql_parse_take(parser, strlen(call->text) + 1);
    struct influxql_expr *last = NULL;

    if (name == NULL)
        return;
    for (size_t i = 0; call->text[i] != '\0'; i++)
        name[i] = (char)(call->text[i] | ('A' <= call->text[i] && call->text[i] <= 'Z' ? 0x20 : 0));
    call->kind = INFLUXQL_CALL;
    call->text = name;
    if (parser->in_field && strcmp(name, "stale") == 0) {
        call->kind = INFLUXQL_NAME;
        call->cast = INFLUXQL_CAST_STALE;
    }
    if (parser->in_field && strcmp(name, "duration") == 0) {
        struct influxql_expr *row = new_node(parser, INFLUXQL_NAME);

        row->text = "row";
        row->cast = INFLUXQL_CAST_ROW;
        last = add_operand(parser, call, NULL, row);
    }
    if (token_take(parser->token, ")")) {
        if (parser->in_field && strcmp(name, "row") == 0) {
            call->kind = INFLUXQL_NAME;
            call->cast = INFLUXQL_CAST_ROW;
        }
        return;
    }
    do {
        parser->takes_months = takes_months(name);
        last = add_operand(parser, call, last, influxql_parse_expr(parser));
    } while (token_take(parser->token, ","));
    parser->takes_months = false;
    influxql_parse_need(parser, ")");
}

/* Parse the operand of a unary + or -. The sign is folded into a literal, and anything else is
 * multiplied by 1 or -1. */
static struct influxql_expr *read_signed(struct influxql_parser *parser, int sign)
{
    static const char what[] = "identifier, number, duration, (";
    struct token place = *parser->token;
    struct influxql_expr *node, *factor, *product;

    if (place.kind == TOKEN_END || reserved(&place) != NULL ||
        (place.kind == TOKEN_SIGN && !token_is(&place, "(")))
        influxql_parse_expected(parser, what);
    node = read_operand(parser);
    if (node->kind == INFLUXQL_NUMBER) {
        node->number *= sign;
    } else if (node->kind == INFLUXQL_INTEGER || node->kind == INFLUXQL_DURATION ||
               node->kind == INFLUXQL_MONTHS) {
        node->bits *= (uint64_t)sign;
    } else if (node->kind == INFLUXQL_UNSIGNED) {
        if (sign < 0 && node->integer != INT64_MIN)
            influxql_parse_fail(parser, "constant -%s underflows int64",
                                influxql_tree_show(node).text);
        node->kind = sign < 0 ? INFLUXQL_INTEGER : INFLUXQL_UNSIGNED;
    } else if (node->kind != INFLUXQL_NAME && node->kind != INFLUXQL_CALL &&
               node->kind != INFLUXQL_BINARY) {
        expected_at(parser, place, what);
    } else {
        factor = new_node(parser, INFLUXQL_INTEGER);
        factor->integer = sign;
        product = new_node(parser, INFLUXQL_BINARY);
        product->op = INFLUXQL_MULTIPLY;
        add_operand(parser, product, add_operand(parser, product, NULL, factor), node);
        return product;
    }
    return node;
}

static struct influxql_expr *read_operand(struct influxql_parser *parser)
{
    struct token *token = parser->token;
    struct influxql_expr *node;

    if (token_take(token, "-"))
        return read_signed(parser, -1);
    if (token_take(token, "+"))
        return read_signed(parser, 1);
    if (token_take(token, "(")) {
        node = influxql_parse_expr(parser);
        if (node->kind == INFLUXQL_BINARY)
            node->integer = 1;
        influxql_parse_need(parser, ")");
    } else if (token_take(token, "*")) {
        node = new_node(parser, INFLUXQL_WILDCARD);
        read_cast(parser, node);
    } else if (token_take(token, "DISTINCT")) {
        node = new_node(parser, INFLUXQL_CALL);
        node->text = "distinct";
        if (token_take(token, "("))
            read_call(parser, node);
        else
            add_operand(parser, node, NULL, influxql_parse_name(parser));
    } else {
        if (influxql_parse_at_pattern(parser))
            influxql_parse_expected(parser, ANY_LEAF);
        node = read_leaf(parser, ANY_LEAF);
        if (node->kind == INFLUXQL_NAME && token_take(token, "(")) {
            read_call(parser, node);
        } else if (node->kind == INFLUXQL_NAME) {
            read_dots(parser, node);
            read_cast(parser, node);
        }
    }
    return node;
}

/* ---- Operators ----------------------------------------------------------------------------- */

static enum influxql_op operator_at(const struct token *token)
{
    enum influxql_op op = INFLUXQL_ADD;

    while (op < INFLUXQL_OP_END && !token_is(token, influxql_tree_op_name(op)))
        op++;
    return token_is(token, "<>") ? INFLUXQL_NOT_EQUAL : op;
}

static int precedence(enum influxql_op op)
{
    if (op >= INFLUXQL_AND)
        return op == INFLUXQL_AND ? 2 : op == INFLUXQL_OR ? 1 : 0;
    if (op >= INFLUXQL_EQUAL)
        return 3;
    return INFLUXQL_MULTIPLY <= op && op <= INFLUXQL_BIT_AND ? 5 : 4;
}

/* Parse operands and the operators between them whose precedence is above `weaker` (precedence
 * climbing). Consecutive ANDs, or ORs, share one node. */
static struct influxql_expr *read_chain(struct influxql_parser *parser, int weaker)
{
    struct influxql_expr *left = read_operand(parser), *last = NULL;
    enum influxql_op op;

    while (precedence(op = operator_at(parser->token)) > weaker) {
        bool matches = op == INFLUXQL_MATCHES || op == INFLUXQL_NOT_MATCHES;

        token_next(parser->token);
        if (last == NULL || op < INFLUXQL_AND || op != left->op) {
            struct influxql_expr *node = new_node(parser, INFLUXQL_BINARY);

            node->op = op;
            last = add_operand(parser, node, NULL, left);
            left = node;
        }
        last = add_operand(parser, left, last,
                           matches ? influxql_parse_leaf(parser, INFLUXQL_PATTERN, "regex")
                                   : read_chain(parser, precedence(op)));
    }
    return left;
}

struct influxql_expr *influxql_parse_expr(struct influxql_parser *parser)
{
    struct influxql_expr *expr;

    if (++parser->depth > INFLUXQL_DEPTH_MAX)
        fail_at_limit(parser, INFLUXQL_DEPTH_MAX, "levels of nesting in an expression");
    expr = influxql_parse_at_pattern(parser) ? read_leaf(parser, "regex") : read_chain(parser, 0);
    parser->depth--;
    return expr;
}
