#include "node/query/influxql/parse/influxql_tree.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "storage/text/quote.h"

enum { PIECE_SIZE = 4000 };

struct influxql_piece {
    struct influxql_piece *before; /* Owned. */
    size_t left;                   /* The number of unused words, which are at the start. */
    uint64_t words[];
};

/* ---- Memory -------------------------------------------------------------------------------- */

void influxql_tree_fini(struct influxql_tree *tree)
{
    while (tree->pieces != NULL) {
        struct influxql_piece *piece = tree->pieces;

        tree->pieces = piece->before;
        free(piece);
    }
    tree->size = 0;
}

void *influxql_tree_take(struct influxql_tree *tree, size_t size)
{
    struct influxql_piece *piece = tree->pieces;
    size_t words = (size + 7) / 8, capacity = size > PIECE_SIZE ? words * 8 : PIECE_SIZE;

    if (piece == NULL || piece->left < words) {
        if (capacity > INFLUXQL_TREE_SIZE_MAX - tree->size) {
            (void)err_set(ERR_LIMIT, "the parsed statement exceeds the limit of %d bytes",
                          (int)INFLUXQL_TREE_SIZE_MAX);
            return NULL;
        }
        piece = calloc(1, sizeof *piece + capacity);
        if (piece == NULL) {
            (void)err_set(ERR_LIMIT, "no memory for the statement");
            return NULL;
        }
        piece->before = tree->pieces;
        piece->left = capacity / 8;
        tree->pieces = piece;
        tree->size += capacity;
    }
    piece->left -= words;
    return piece->words + piece->left;
}

/* ---- Text ---------------------------------------------------------------------------------- */

const char *influxql_tree_op_name(enum influxql_op op)
{
    static const char *const names[INFLUXQL_OP_END] = {
        "+",  "-", "*",  "/", "%",  "&",  "|",  "^",   "=",
        "!=", "<", "<=", ">", ">=", "=~", "!~", "AND", "OR"};

    return names[op];
}

const char *influxql_tree_cast_name(unsigned cast)
{
    return cast == INFLUXQL_CAST_TAG     ? "tag"
           : cast == INFLUXQL_CAST_FIELD ? "field"
                                         : field_type_name(cast);
}

bool influxql_tree_is_time(const struct influxql_expr *expr)
{
    return expr->kind == INFLUXQL_NAME && strcasecmp(expr->text, "time") == 0;
}

PRINTF_LIKE(2, 3) static void put(struct influxql_shown *shown, const char *format, ...)
{
    size_t used = strlen(shown->text);
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(shown->text + used, sizeof shown->text - used, format, arguments);
    va_end(arguments);
}

static void put_between(struct influxql_shown *shown, const char *delimiter, const char *text)
{
    put(shown, "%s%s%s", delimiter, quote((struct slice){text, strlen(text)}).text, delimiter);
}

static void put_duration(struct influxql_shown *shown, int64_t amount)
{
    static const char *const units[] = {"ns", "u", "ms", "s", "m", "h", "d", "w"};
    static const int steps[] = {1000, 1000, 1000, 60, 60, 24, 7};
    size_t at = 0;

    while (at < sizeof steps / sizeof *steps && amount % steps[at] == 0)
        amount /= steps[at++];
    put(shown, "%" PRId64 "%s", amount, amount == 0 ? "s" : units[at]);
}

static void put_expr(struct influxql_shown *shown, const struct influxql_expr *expr, bool inside);

static void put_arguments(struct influxql_shown *shown, const struct influxql_expr *call)
{
    put(shown, "(");
    for (const struct influxql_expr *one = call->first; one != NULL; one = one->next) {
        put_expr(shown, one, false);
        put(shown, "%s", one->next != NULL ? ", " : "");
    }
    put(shown, ")");
}

static void put_expr(struct influxql_shown *shown, const struct influxql_expr *expr, bool inside)
{
    switch (expr->kind) {
    case INFLUXQL_INTEGER:
        put(shown, "%" PRId64, expr->integer);
        break;
    case INFLUXQL_UNSIGNED:
        put(shown, "%" PRIu64, expr->bits);
        break;
    case INFLUXQL_NUMBER:
        put(shown, "%.3f", expr->number);
        break;
    case INFLUXQL_DURATION:
        put_duration(shown, expr->integer);
        break;
    case INFLUXQL_MONTHS:
        put(shown, "%" PRId64 "mo", expr->integer);
        break;
    case INFLUXQL_BOOLEAN:
        put(shown, "%s", expr->integer != 0 ? "true" : "false");
        break;
    case INFLUXQL_TEXT:
    case INFLUXQL_PATTERN:
        put_between(shown, expr->kind == INFLUXQL_TEXT ? "'" : "/", expr->text);
        break;
    case INFLUXQL_NAME:
    case INFLUXQL_WILDCARD:
        put_between(shown, "", expr->kind == INFLUXQL_NAME ? expr->text : "*");
        if (expr->cast >= INFLUXQL_CAST_ROW)
            put_arguments(shown, expr);
        else if (expr->cast != INFLUXQL_CAST_NONE)
            put(shown, "::%s", influxql_tree_cast_name(expr->cast));
        break;
    case INFLUXQL_CALL:
        put(shown, "%s", expr->text);
        put_arguments(shown, expr);
        break;
    case INFLUXQL_BINARY:
        put(shown, "%s", inside ? "(" : "");
        for (const struct influxql_expr *one = expr->first; one != NULL; one = one->next) {
            put_expr(shown, one, true);
            if (one->next != NULL)
                put(shown, " %s ", influxql_tree_op_name(expr->op));
        }
        put(shown, "%s", inside ? ")" : "");
        break;
    }
}

struct influxql_shown influxql_tree_show(const struct influxql_expr *expr)
{
    struct influxql_shown shown = {""};

    put_expr(&shown, expr, false);
    return shown;
}
