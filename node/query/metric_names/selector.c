#include "node/query/metric_names/selector.h"

#include <stdio.h>

#include "storage/base/clk.h"
#include "storage/base/utf8.h"
#include "storage/catalog/pattern.h"
#include "storage/text/quote.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_"
#define DIGITS  "0123456789"

/* ---- Matchers ------------------------------------------------------------------------------ */

void selector_fini(struct selector *selector, struct job_memory *memory)
{
    while (selector->count > 0)
        job_memory_free(memory, selector->texts[--selector->count]);
}

const char *selector_name(const struct selector *selector)
{
    for (uint32_t i = 0; i < selector->count; i++) {
        const struct query_match *matcher = &selector->matchers[i];

        if (matcher->op == QUERY_EQUAL && strcmp(matcher->name, SELECTOR_NAME) == 0)
            return matcher->value;
    }
    return "";
}

enum err selector_pattern(const struct query_match *matcher, struct pattern **ret_pattern)
{
    return pattern_new((struct slice){matcher->value, strlen(matcher->value)},
                       matcher->op >= QUERY_FINDS ? PATTERN_ANYWHERE : PATTERN_WHOLE, matcher->name,
                       ret_pattern);
}

bool selector_patterns_are_trivial(const char *text)
{
    for (const char *at = text; (at = strchr(at, '~')) != NULL; at++) {
        size_t size = at[1] == '"' ? strcspn(at + 2, "\"\\") : 0;

        if (at[1] != '"' || at[2 + size] != '"' ||
            !pattern_is_trivial((struct slice){at + 2, size}, PATTERN_WHOLE))
            return false;
    }
    return true;
}

/* Whether a regular expression has to match by characters. Literal text, .* and .+ mean the same
 * over bytes, where the shards match them faster. */
static bool needs_characters(struct slice pattern)
{
    for (size_t at = 0; at < pattern.size; at++) {
        char sign = pattern.data[at];
        int next = at + 1 < pattern.size ? pattern.data[at + 1] : ' ';

        if (sign == '\\' ? strchr(LETTERS DIGITS, next) == NULL
                         : sign == '.' && (next == '*' || next == '+'))
            at++;
        else if (strchr("\\.[{?*+", sign) != NULL)
            return true;
    }
    return false;
}

enum err selector_add(struct selector *selector, struct job_memory *memory, struct slice name,
                      uint64_t op, struct slice value)
{
    bool has_pattern = op >= QUERY_MATCHES, anchors = has_pattern && needs_characters(value);
    size_t most = has_pattern ? pattern_text_max() : TAG_VALUE_SIZE_MAX;
    size_t capacity = value.size + sizeof "^(?s:)$";
    struct pattern *pattern = NULL;
    char *text;
    enum err err;

    if (op > QUERY_NOT_MATCHES || name.size == 0)
        return err_set(ERR_INVALID, "a matcher has no name, or an unknown operator");
    if (memchr(name.data, '\0', name.size) != NULL || memchr(value.data, '\0', value.size) != NULL)
        return err_set(ERR_INVALID,
                       "the matcher for \"%s\" contains a NUL: write \\x00 in a regular expression",
                       quote(name).text);
    if (name.size > NAME_SIZE_MAX || value.size > most)
        return err_set(ERR_LIMIT, "the matcher for \"%s\" exceeds %zu bytes%s", quote(name).text,
                       value.size > most ? most : NAME_SIZE_MAX,
                       has_pattern && value.size > most ? "; " PATTERN_ADVICE : "");
    if (selector->count == QUERY_TAGS_MAX)
        return err_set(ERR_LIMIT, "a selector has more than %d matchers", QUERY_TAGS_MAX);
    text = job_memory_take(memory, name.size + 1 + capacity, 1, "the matchers");
    if (text == NULL)
        return memory->refused;
    memcpy(text, name.data, name.size);
    (void)snprintf(text + name.size + 1, capacity, anchors ? "^(?s:%.*s)$" : "%.*s",
                   (int)value.size, value.data);
    if (anchors)
        op = op == QUERY_MATCHES ? QUERY_FINDS : QUERY_NOT_FINDS;
    selector->texts[selector->count] = text;
    selector->matchers[selector->count++] =
        (struct query_match){text, text + name.size + 1, (uint32_t)op};
    if (!has_pattern)
        return ERR_OK;
    /* Validate the expression without the anchors, whose parentheses would let `a)|(b` pass. */
    err = pattern_new(value, anchors ? PATTERN_ANYWHERE : PATTERN_WHOLE, text, &pattern);
    pattern_free(pattern);
    return err;
}

/* ---- Texts --------------------------------------------------------------------------------- */

static bool take_digits(char **at, unsigned count, unsigned base, uint32_t *number)
{
    static const char digits[] = DIGITS "abcdef";

    for (*number = 0; count > 0; count--, ++*at) {
        const char *digit = memchr(digits, **at >= 'A' ? **at | 0x20 : **at, base);

        if (digit == NULL)
            return false;
        *number = *number * base + (uint32_t)(digit - digits);
    }
    return true;
}

/* Decode the escape after a backslash. The result is never longer, so this works in place. */
static bool take_escape(char **at, char **to)
{
    static const char signs[] = "abfnrtv\\\"'", meanings[] = "\a\b\f\n\r\t\v\\\"'";
    char kind = **at;
    const char *sign = memchr(signs, kind, sizeof signs - 1);
    uint32_t code;

    *at += sign != NULL || kind == 'x' || kind == 'u' || kind == 'U';
    if (sign != NULL) {
        *(*to)++ = meanings[sign - signs];
    } else if (kind == 'u' || kind == 'U') {
        if (!take_digits(at, kind == 'u' ? 4 : 8, 16, &code) || code > 0x10ffff)
            return false;
        *to += utf8_encode(code, *to);
    } else {
        if (!take_digits(at, kind == 'x' ? 2 : 3, kind == 'x' ? 16 : 8, &code) || code > 0xff)
            return false;
        *(*to)++ = (char)code;
    }
    return true;
}

static enum err expected(const char *what, const char *at)
{
    return err_set(ERR_INVALID, "expected %s at \"%s\", in a selector such as up{job=\"a\"}", what,
                   quote((struct slice){at, strlen(at)}).text);
}

/* Skip blanks, and then `signs` if they follow. Returns whether they did. */
static bool take(char **at, const char *signs)
{
    *at += strspn(*at, " \t\r\n");
    if (strncmp(*at, signs, strlen(signs)) != 0)
        return false;
    *at += strlen(signs);
    return true;
}

enum err selector_take_text(char **at, struct slice *ret_text)
{
    char mark, *start, *to;

    if (!take(at, "\"") && !take(at, "'") && !take(at, "`"))
        return expected("a quoted string", *at);
    start = to = *at;
    mark = start[-1];
    while (**at != mark) {
        char sign = **at;

        if (sign == '\0')
            return expected("a closing quote", *at);
        ++*at;
        if (sign != '\\' || mark == '`')
            *to++ = sign;
        else if (!take_escape(at, &to))
            return expected("an escape sequence or a second backslash", *at);
    }
    ++*at;
    *ret_text = (struct slice){start, (size_t)(to - start)};
    return ERR_OK;
}

/* ---- Selectors ----------------------------------------------------------------------------- */

static const struct slice name_label = {SELECTOR_NAME, sizeof SELECTOR_NAME - 1};

static struct slice take_word(char **at)
{
    struct slice word;

    (void)take(at, "");
    word = (struct slice){*at, strspn(*at, DIGITS) > 0 ? 0 : strspn(*at, LETTERS DIGITS ":")};
    *at += word.size;
    return word;
}

static enum err take_matcher(struct selector *selector, struct job_memory *memory, char **at)
{
    static const char *const signs[] = {"=", "!=", "=~", "!~"}; /* By enum query_op. */
    struct slice name = take_word(at), value = {"", 0};
    bool quoted = name.size == 0;

    if (quoted && selector_take_text(at, &name) != ERR_OK)
        return ERR_INVALID;
    for (unsigned op = QUERY_NOT_MATCHES + 1; op-- > 0;) {
        if (take(at, signs[op]))
            return selector_take_text(at, &value) != ERR_OK
                       ? ERR_INVALID
                       : selector_add(selector, memory, name, op, value);
    }
    return quoted ? selector_add(selector, memory, name_label, QUERY_EQUAL, name)
                  : expected("=, !=, =~ or !~", *at);
}

enum err selector_parse(struct selector *selector, struct job_memory *memory, char *text)
{
    struct slice name = take_word(&text);
    bool braces = take(&text, "{");
    enum err err = ERR_OK;

    if (name.size > 0)
        err = selector_add(selector, memory, name_label, QUERY_EQUAL, name);
    while (err == ERR_OK && braces && !take(&text, "}")) {
        err = take_matcher(selector, memory, &text);
        if (err == ERR_OK && !take(&text, ",") && *text != '}')
            err = expected("a comma or }", text);
    }
    if (err != ERR_OK)
        return err;
    (void)take(&text, "");
    if (selector->count == 0)
        return expected("a name or a matcher", text);
    return *text == '\0' ? ERR_OK : expected("the end", text);
}

enum err selector_parse_all(struct selector *selectors, uint32_t count, struct job_memory *memory,
                            char *texts, uint64_t deadline_ns)
{
    for (uint32_t i = 0; i < count; i++) {
        char *next = texts + strlen(texts) + 1;
        enum err err = selector_parse(&selectors[i], memory, texts);

        if (err == ERR_OK && deadline_ns != 0 && clk_now_ns() > deadline_ns)
            err = err_set(
                ERR_TIMEOUT,
                "parsing exceeded the time limit of the query: send fewer regular expressions");
        if (err != ERR_OK)
            return err_wrap(err, "match[] number %u", i + 1);
        texts = next;
    }
    return ERR_OK;
}
