/*
 * token.h - the lexer of InfluxQL: it splits a query into words, names, numbers and symbols.
 *
 *     CREATE DATABASE "my \"db\"" WITH DURATION 1h30m ;   -- a comment
 *     word   word     name        word word     duration sign
 *
 * The lexer makes one pass, allocates nothing and never fails: malformed input becomes a TOKEN_BAD,
 * which the parser reports. No word is reserved at this level. Both kinds of SQL comment are
 * skipped.
 *
 * Thread   Any.
 */
#ifndef NODE_QUERY_INFLUXQL_PARSE_TOKEN_H
#define NODE_QUERY_INFLUXQL_PARSE_TOKEN_H

#include <stdint.h>

#include "storage/base/err.h"
#include "storage/base/types.h"

enum token_kind {
    TOKEN_END,
    TOKEN_WORD,      /* ASCII letters, digits and _, not starting with a digit. */
    TOKEN_NAME,      /* In double quotes. */
    TOKEN_TEXT,      /* In single quotes. */
    TOKEN_INTEGER,   /* Digits. */
    TOKEN_NUMBER,    /* Digits with a point. */
    TOKEN_DURATION,  /* Digits, then letters and digits. */
    TOKEN_SIGN,      /* One of != <> <= >= =~ !~ ::, or any other character. */
    TOKEN_PARAMETER, /* $, then letters and digits, or a name. */
    TOKEN_PATTERN,   /* Between slashes. Only token_cut_pattern() makes one. */
    TOKEN_BAD,       /* An unterminated quote or comment. */
};

struct token {
    enum token_kind kind;
    struct slice text;  /* The token's part of `query`. It is empty only at the end. */
    struct slice query; /* Borrowed. */
    /* The parser's counts up to this token, for its limits on a whole query: */
    size_t patterns;   /* Number of patterns. */
    size_t bound_size; /* Bytes of the values of parameters. */
};

/** Get the first token of a query, whose data must not be NULL. */
struct token token_first(struct slice query);
/** Advance to the next token. At the end, this does nothing. */
void token_next(struct token *token);

/** Whether the token is this word, in any case, or this symbol. */
bool token_is(const struct token *token, const char *word);
/** Like token_is(), but consume the token if it matches. */
bool token_take(struct token *token, const char *word);

/** Take a word or a name, without its quotes and escapes. ERR_INVALID. */
MUST_CHECK enum err token_take_name(struct token *token, char name[NAME_SIZE_MAX + 1]);
/** Take a TOKEN_PARAMETER, and give its name. ERR_INVALID. */
MUST_CHECK enum err token_take_parameter(struct token *token, char name[NAME_SIZE_MAX + 1]);
/** Read the current / as the start of a regular expression. Only the parser can tell that from a
 * division. ERR_INVALID. */
MUST_CHECK enum err token_cut_pattern(struct token *token);
/** Take a string or a regular expression, without its delimiters and escapes. `buffer` must have
 * `text.size` bytes. ERR_INVALID. */
MUST_CHECK enum err token_take_text(struct token *token, char *buffer);
/** Take a duration of up to INT64_MAX ns. ERR_INVALID. */
MUST_CHECK enum err token_take_duration(struct token *token, uint64_t *ret_ns);
/** The static name of the last unit of a duration, or "" for another token. */
const char *token_unit(const struct token *token);

/** Returns ERR_INVALID: "WHAT at line 1, char 8". */
enum err token_fail(const struct token *token, const char *what);
/** Returns ERR_INVALID: "found x, expected WHAT at line 1, char 8". */
enum err token_expected(const struct token *token, const char *what);

#endif
