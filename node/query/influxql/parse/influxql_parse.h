/*
 * influxql_parse.h - parses InfluxQL expressions into a tree, for the parser of statements.
 *
 *     highest precedence    * / % &     + - | ^     = != <> < <= > >= =~ !~     AND     OR
 *
 * Only the keywords that structure a statement are reserved, so `name` and `user` need no quotes.
 *
 * Errors   Only the first error is reported. It moves the token to the end of the text, so that all
 *          loops end, and later calls return a dummy node. Callers therefore check `failed` only
 *          once, at the end.
 * Thread   Any.
 */
#ifndef NODE_QUERY_INFLUXQL_PARSE_INFLUXQL_PARSE_H
#define NODE_QUERY_INFLUXQL_PARSE_INFLUXQL_PARSE_H

#include "node/query/influxql/parse/influxql_params.h"
#include "node/query/influxql/parse/token.h"

/** To parse one statement, set the first three members and zero the rest. */
struct influxql_parser {
    struct token *token;
    const struct influxql_params *params;
    struct influxql_tree *tree;
    bool failed;
    bool takes_months; /* The call that is being read accepts 1mo and 1y. */
    bool in_field;     /* A field of SELECT is being read. */
    uint32_t nodes, sources, depth, subqueries;
    struct influxql_expr spare; /* The dummy node that is returned after an error. */
};

/** Fail with this thread's error detail unless `err` is ERR_OK. Returns false if the parser has
 * failed, now or earlier. */
bool influxql_parse_ok(struct influxql_parser *parser, enum err err);
void influxql_parse_fail(struct influxql_parser *parser, const char *format, ...) PRINTF_LIKE(2, 3);
/** Fail with "found x, expected WHAT at line 1, char 8". */
void influxql_parse_expected(struct influxql_parser *parser, const char *what);
/** Consume this keyword or symbol, or fail. */
void influxql_parse_need(struct influxql_parser *parser, const char *word);
/** Allocate zeroed memory in the tree. Returns NULL if the parser has failed. */
void *influxql_parse_take(struct influxql_parser *parser, size_t size);

/** Whether a regular expression comes next, as a literal or as a parameter. */
bool influxql_parse_at_pattern(const struct influxql_parser *parser);

/** Whether a name has to be written in double quotes. */
bool influxql_parse_needs_quotes(struct slice name);

/* None of these returns NULL. */

/** Parse a leaf of one kind, as a literal or as a parameter. `what` names the kind in the error. */
struct influxql_expr *influxql_parse_leaf(struct influxql_parser *parser,
                                          enum influxql_expr_kind kind, const char *what);
/** Parse a name without dots or a cast. */
struct influxql_expr *influxql_parse_name(struct influxql_parser *parser);
/** Parse an expression, or a regular expression on its own. */
struct influxql_expr *influxql_parse_expr(struct influxql_parser *parser);

#endif
