#include "node/query/influxql/parse/token.h"

#include <strings.h>

#include "storage/base/clk.h"
#include "storage/base/utf8.h"
#include "storage/text/amount.h"
#include "storage/text/quote.h"

#define MICRO "\xc2\xb5"

/* ---- Scanning ------------------------------------------------------------------------------ */

static bool is_in_duration(char c)
{
    return ascii_is_word(c) || c == MICRO[0] || c == MICRO[1];
}

static bool is_in_line(char c)
{
    return c != '\n' && c != '\r';
}

static bool continues_character(char c)
{
    return (c & 0xc0) == 0x80;
}

static const char *skip(const char *at, const char *end, bool (*belongs)(char c))
{
    while (at < end && belongs(*at))
        at++;
    return at;
}

static bool begins(const char *at, const char *end, const char *text)
{
    return (size_t)(end - at) >= strlen(text) && memcmp(at, text, strlen(text)) == 0;
}

/* Skip white space and comments. This stops at an unterminated comment. */
static const char *skip_comments(const char *at, const char *end)
{
    for (;;) {
        const char *close;

        at = skip(at, end, ascii_is_blank);
        close = begins(at, end, "/*") ? memmem(at + 2, (size_t)(end - at - 2), "*/", 2) : NULL;
        if (close != NULL)
            at = close + 2;
        else if (begins(at, end, "--"))
            at = skip(at, end, is_in_line);
        else
            return at;
    }
}

static const char *cut_quoted(const char *at, const char *end, enum token_kind *ret_kind)
{
    char delimiter = *at++;

    for (; at < end && *at != '\n'; at++) {
        if (*at == delimiter) {
            *ret_kind = delimiter == '"' ? TOKEN_NAME : TOKEN_TEXT;
            return at + 1;
        }
        if (*at == '\\' && at + 1 < end)
            at++;
    }
    *ret_kind = TOKEN_BAD;
    return at;
}

static const char *cut_number(const char *at, const char *end, enum token_kind *ret_kind)
{
    at = skip(at, end, ascii_is_digit);
    if (begins(at, end, ".")) {
        *ret_kind = TOKEN_NUMBER;
        return skip(at + 1, end, ascii_is_digit);
    }
    *ret_kind = at < end && is_in_duration(*at) ? TOKEN_DURATION : TOKEN_INTEGER;
    return skip(at, end, is_in_duration);
}

static const char *cut_sign(const char *at, const char *end)
{
    static const char *const pairs[] = {"!=", "<>", "<=", ">=", "=~", "!~", "::"};

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        if (begins(at, end, pairs[i]))
            return at + 2;
    }
    return skip(at + 1, end, continues_character);
}

void token_next(struct token *token)
{
    const char *end = token->query.data + token->query.size;
    const char *at = skip_comments(token->text.data + token->text.size, end), *after = end;

    if (at == end) {
        token->kind = TOKEN_END;
    } else if (begins(at, end, "/*")) {
        token->kind = TOKEN_BAD;
    } else if (*at == '"' || *at == '\'') {
        after = cut_quoted(at, end, &token->kind);
    } else if (begins(at, end, "$\"")) {
        after = cut_quoted(at + 1, end, &token->kind);
        token->kind = token->kind == TOKEN_BAD ? TOKEN_BAD : TOKEN_PARAMETER;
    } else if (*at == '$') {
        token->kind = TOKEN_PARAMETER;
        after = skip(at + 1, end, ascii_is_word);
    } else if (ascii_is_digit(*at) || (*at == '.' && at + 1 < end && ascii_is_digit(at[1]))) {
        after = cut_number(at, end, &token->kind);
    } else if (ascii_is_word(*at)) {
        token->kind = TOKEN_WORD;
        after = skip(at, end, ascii_is_word);
    } else {
        token->kind = TOKEN_SIGN;
        after = cut_sign(at, end);
    }
    token->text = (struct slice){at, (size_t)(after - at)};
}

struct token token_first(struct slice query)
{
    struct token token = {.text = {query.data, 0}, .query = query};

    if (begins(query.data, query.data + query.size, "\xef\xbb\xbf")) /* A byte order mark. */
        token.text.size = 3;
    token_next(&token);
    return token;
}

/* ---- Taking -------------------------------------------------------------------------------- */

bool token_is(const struct token *token, const char *word)
{
    /* The parser tries dozens of words for each token. Cases differ only in the bit 0x20. */
    if (token->text.size > 0 && (token->text.data[0] | 0x20) != (word[0] | 0x20))
        return false;
    return slice_is_any_case(token->text, word);
}

bool token_take(struct token *token, const char *word)
{
    if (!token_is(token, word))
        return false;
    token_next(token);
    return true;
}

enum err token_take_name(struct token *token, char name[NAME_SIZE_MAX + 1])
{
    size_t delimiter = token->kind == TOKEN_NAME, size = 0;

    if (token->kind != TOKEN_WORD && token->kind != TOKEN_NAME)
        return token_expected(token, token->kind == TOKEN_END ? "identifier"
                                                              : "identifier (in double quotes)");
    for (size_t at = delimiter; at < token->text.size - delimiter; at++) {
        bool escaped = token->text.data[at] == '\\';
        char c;

        at += escaped;
        c = token->text.data[at];
        if (c == '\0')
            return token_fail(token, "the name contains a NUL");
        if (escaped && strchr("n\\\"'", c) == NULL)
            return token_fail(token, "a backslash in a name must be doubled");
        if (size == NAME_SIZE_MAX) {
            (void)err_set(ERR_INVALID, "a name exceeds %d bytes", (int)NAME_SIZE_MAX);
            return token_fail(token, err_detail());
        }
        name[size++] = (char)(escaped && c == 'n' ? '\n' : c);
    }
    name[size] = '\0';
    token_next(token);
    return ERR_OK;
}

enum err token_take_parameter(struct token *token, char name[NAME_SIZE_MAX + 1])
{
    if (token->text.size == 1)
        return err_set(ERR_INVALID, "empty bound parameter");
    token->text = (struct slice){token->text.data + 1, token->text.size - 1};
    token->kind = token->text.data[0] == '"' ? TOKEN_NAME : TOKEN_WORD;
    return token_take_name(token, name);
}

enum err token_cut_pattern(struct token *token)
{
    const char *after =
        cut_quoted(token->text.data, token->query.data + token->query.size, &token->kind);

    if (token->kind == TOKEN_BAD)
        return token_fail(token, "unterminated regular expression");
    token->kind = TOKEN_PATTERN;
    token->text.size = (size_t)(after - token->text.data);
    return ERR_OK;
}

enum err token_take_text(struct token *token, char *buffer)
{
    for (size_t at = 1; at < token->text.size - 1; at++) {
        bool escaped = token->text.data[at] == '\\';
        char c;

        at += escaped;
        c = token->text.data[at];
        if (c == '\0')
            return token_fail(token, "the string contains a NUL");
        if (escaped && token->kind == TOKEN_PATTERN && c != '/')
            *buffer++ = '\\';
        if (escaped && token->kind == TOKEN_TEXT && strchr("n\\\"'", c) == NULL)
            return token_fail(token, "a backslash in a string must be doubled");
        *buffer++ = (char)(escaped && token->kind == TOKEN_TEXT && c == 'n' ? '\n' : c);
    }
    *buffer = '\0';
    token_next(token);
    return ERR_OK;
}

const char *token_unit(const struct token *token)
{
    static const char *const names[] = {"ns", "ms", "u", MICRO, "s", "m", "h", "d", "w"};

    for (size_t i = 0; i < sizeof names / sizeof *names && token->kind == TOKEN_DURATION; i++) {
        size_t size = strlen(names[i]);

        if (token->text.size > size &&
            memcmp(token->text.data + token->text.size - size, names[i], size) == 0)
            return strcmp(names[i], MICRO) == 0 ? "u" : names[i];
    }
    return "";
}

enum err token_take_duration(struct token *token, uint64_t *ret_ns)
{
    static const struct amount_unit units[] = {{"ns", 1},
                                               {"u", 1000},
                                               {MICRO, 1000},
                                               {"ms", NS_PER_MS},
                                               {"s", NS_PER_S},
                                               {"m", 60 * NS_PER_S},
                                               {"h", 3600 * NS_PER_S},
                                               {"d", 86400 * NS_PER_S},
                                               {"w", 604800 * NS_PER_S},
                                               {NULL, 0}};
    int64_t ns;

    if (token->kind != TOKEN_DURATION)
        return token_expected(token, "duration");
    if (!amount_sum(token->text, units, false, &ns))
        return token_fail(token, "invalid duration (up to 292 years, in ns u ms s m h d w)");
    token_next(token);
    *ret_ns = (uint64_t)ns;
    return ERR_OK;
}

/* ---- Errors -------------------------------------------------------------------------------- */

enum err token_fail(const struct token *token, const char *what)
{
    unsigned line = 1, column = 1;

    for (const char *at = token->query.data; at < token->text.data; at++) {
        line += *at == '\n';
        column = *at == '\n' ? 1 : column + !continues_character(*at);
    }
    /* InfluxDB counts the end as a character. */
    return err_set(ERR_INVALID, "%s at line %u, char %u", what, line,
                   column + (token->kind == TOKEN_END));
}

enum err token_expected(const struct token *token, const char *what)
{
    struct quote found = quote(token->text);

    if (token->kind == TOKEN_BAD)
        return token_fail(token, "unterminated quote or comment");
    (void)err_set(ERR_INVALID, "found %s, expected %s",
                  token->kind == TOKEN_END ? "EOF" : found.text, what);
    return token_fail(token, err_detail());
}
