#include "storage/catalog/pattern.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "storage/base/clk.h"
#include "storage/block/key_map.h"

enum {
    STEPS_MAX = 100000,   /* Steps that one match may take: about a millisecond. */
    MATCH_KIB_MAX = 1024, /* Memory that one match may take. */
    /* PCRE2 counts steps anew from each place of a value. So a search tries this many places at a
     * time, and may take SEARCH_MS_MAX of its thread's time. */
    PLACES_AT_ONCE = 64,
    SEARCH_MS_MAX = 250,
    SHOWN_MAX = 60, /* Bytes of a name or a value in an error. */
};

struct pattern {
    char what[SHOWN_MAX + 1];
    struct block_arena arena; /* The memory of `words`. */
    struct key_map words;
    pcre2_code *code; /* NULL: the pattern is the set `words`. */
    bool anchored;    /* It can match only from the start. */
    pcre2_match_data *data;
    pcre2_match_context *context;
};

static enum err no_memory(const char *what)
{
    return err_set(ERR_NO_MEMORY, "the pattern for %.60s", what);
}

/* ---- Sets ---------------------------------------------------------------------------------- */

static bool strip(struct slice *text, const char *start, char end)
{
    size_t size = strlen(start);

    if (text->size <= size || memcmp(text->data, start, size) != 0 ||
        text->data[text->size - 1] != end)
        return false;
    *text = (struct slice){text->data + size, text->size - size - 1};
    return true;
}

/* Whether the pattern is a list of plain words, one of which must be the whole value. */
static bool is_list(struct slice text, enum pattern_kind kind, struct slice *ret_list)
{
    bool anchored = strip(&text, "^", '$');
    bool enclosed = strip(&text, "(?:", ')') || strip(&text, "(", ')');

    if (kind == PATTERN_ANYWHERE && !anchored)
        return false;
    for (size_t at = 0; at < text.size; at++) {
        char c = text.data[at];

        if (c == '\\' && at + 1 < text.size && ispunct((unsigned char)text.data[at + 1]))
            at++;
        else if (strchr("\\.[](){}*+?^$", c) != NULL || (c == '|' && anchored && !enclosed))
            return false;
    }
    *ret_list = text;
    return true;
}

static bool has_word(const struct pattern *pattern, struct slice word)
{
    return key_map_find(&pattern->words, key_hash(word.data, word.size), word.data, word.size) !=
           KEY_MAP_NONE;
}

static enum err make_set(struct pattern *pattern, struct slice list)
{
    char *word = malloc(list.size + 1);
    size_t size = 0;
    bool ok = word != NULL;

    for (size_t at = 0; at <= list.size && ok; at++) {
        if (at < list.size && list.data[at] != '|') {
            at += list.data[at] == '\\';
            word[size++] = list.data[at];
            continue;
        }
        word[size] = '\0';
        ok = has_word(pattern, (struct slice){word, size}) ||
             key_map_add(&pattern->words, &pattern->arena, key_hash(word, size), word, size);
        size = 0;
    }
    free(word);
    return ok ? ERR_OK : no_memory(pattern->what);
}

/* ---- All others ---------------------------------------------------------------------------- */

static enum err compile(struct pattern *pattern, struct slice text, enum pattern_kind kind)
{
    uint32_t options = kind == PATTERN_WHOLE
                           ? PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_DOTALL | PCRE2_NEVER_UTF
                           : PCRE2_UTF | PCRE2_MATCH_INVALID_UTF | PCRE2_DOLLAR_ENDONLY |
                                 PCRE2_NEVER_BACKSLASH_C | PCRE2_USE_OFFSET_LIMIT;
    PCRE2_SIZE at = 0;
    PCRE2_UCHAR reason[120] = "";
    int code = 0;

    pattern->code = pcre2_compile((PCRE2_SPTR)text.data, text.size, options | PCRE2_NO_AUTO_CAPTURE,
                                  &code, &at, NULL);
    if (pattern->code == NULL && code == PCRE2_ERROR_PATTERN_TOO_LARGE)
        return err_set(ERR_LIMIT,
                       "the pattern for %s is over the limit of 64 KiB once compiled: shorten it, "
                       "or list plain words as in ^(a|b)$",
                       pattern->what);
    if (pattern->code == NULL) {
        (void)pcre2_get_error_message(code, reason, sizeof reason);
        return err_set(ERR_INVALID, "the pattern for %s: %s, at its byte %zu", pattern->what,
                       (const char *)reason, (size_t)at);
    }
    (void)pcre2_pattern_info(pattern->code, PCRE2_INFO_ALLOPTIONS, &options);
    pattern->anchored = options & PCRE2_ANCHORED;
    /* Three times as fast. Where code cannot be made at run time, it is interpreted. */
    (void)pcre2_jit_compile(pattern->code, PCRE2_JIT_COMPLETE);
    pattern->data = pcre2_match_data_create(1, NULL);
    pattern->context = pcre2_match_context_create(NULL);
    if (pattern->data == NULL || pattern->context == NULL)
        return no_memory(pattern->what);
    (void)pcre2_set_match_limit(pattern->context, STEPS_MAX);
    (void)pcre2_set_heap_limit(pattern->context, MATCH_KIB_MAX);
    return ERR_OK;
}

enum err pattern_new(struct slice text, enum pattern_kind kind, const char *what,
                     struct pattern **ret_pattern)
{
    struct pattern *pattern;
    struct slice list;
    enum err err;

    if (text.size > QUERY_PATTERN_MAX)
        return err_set(ERR_LIMIT, "the pattern for %.60s is over the limit of %d bytes", what,
                       QUERY_PATTERN_MAX);
    pattern = calloc(1, sizeof *pattern);
    if (pattern == NULL)
        return no_memory(what);
    (void)snprintf(pattern->what, sizeof pattern->what, "%.60s", what);
    err = is_list(text, kind, &list) ? make_set(pattern, list) : compile(pattern, text, kind);
    if (err != ERR_OK) {
        pattern_free(pattern);
        return err;
    }
    *ret_pattern = pattern;
    return ERR_OK;
}

void pattern_free(struct pattern *pattern)
{
    if (pattern == NULL)
        return;
    block_arena_fini(&pattern->arena);
    pcre2_code_free(pattern->code);
    pcre2_match_data_free(pattern->data);
    pcre2_match_context_free(pattern->context);
    free(pattern);
}

/* ---- Testing ------------------------------------------------------------------------------- */

static enum err too_hard(const struct pattern *pattern, struct slice value, int limit,
                         const char *unit)
{
    return err_set(ERR_LIMIT, "the pattern for %s takes over %d %s for the value %.*s: simplify it",
                   pattern->what, limit, unit, value.size < SHOWN_MAX ? (int)value.size : SHOWN_MAX,
                   value.data);
}

/* Try the next places from *at on, and move it to the character behind them. */
static int try_places(struct pattern *pattern, struct slice value, size_t *at)
{
    size_t start = *at;

    *at = pattern->anchored ? value.size : start + PLACES_AT_ONCE;
    while (*at < value.size && ((uint8_t)value.data[*at] & 0xc0) == 0x80)
        ++*at;
    (void)pcre2_set_offset_limit(pattern->context, *at < value.size ? *at : PCRE2_UNSET);
    return pcre2_match(pattern->code, (PCRE2_SPTR)value.data, value.size, start, 0, pattern->data,
                       pattern->context);
}

enum err pattern_test(struct pattern *pattern, struct slice value, bool *ret_fits)
{
    uint64_t tick_ms = 0;
    int64_t began_ms = -1;
    size_t at = 0;
    int code;

    if (pattern->code == NULL) {
        *ret_fits = has_word(pattern, value);
        return ERR_OK;
    }
    while ((code = try_places(pattern, value, &at)) == PCRE2_ERROR_NOMATCH && at < value.size) {
        uint64_t before_ms = tick_ms;

        tick_ms = clk_coarse_ms();
        if (before_ms == 0 || tick_ms == before_ms)
            continue; /* The thread's clock costs a system call. */
        if (began_ms < 0)
            began_ms = clk_thread_ms();
        else if (clk_thread_ms() - began_ms > SEARCH_MS_MAX)
            return too_hard(pattern, value, SEARCH_MS_MAX, "ms");
    }
    if (code < 0 && code != PCRE2_ERROR_NOMATCH)
        return too_hard(pattern, value, STEPS_MAX, "steps");
    *ret_fits = code >= 0;
    return ERR_OK;
}
