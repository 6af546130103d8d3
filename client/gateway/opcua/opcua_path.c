#include "client/gateway/opcua/opcua_path.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/utf8.h"
#include "storage/text/hex.h"

enum { MATCHES = 1, CONTINUES = 2 };

void opcua_path_set(struct opcua_path *path, struct slice text)
{
    CHECK(text.size <= OPCUA_PATH_MAX);
    memcpy(path->text, text.data, text.size);
    path->size = text.size;
}

static bool append(struct opcua_path *path, const void *data, size_t size)
{
    if (size > OPCUA_PATH_MAX - path->size)
        return false;
    memcpy(path->text + path->size, data, size);
    path->size += size;
    return true;
}

bool opcua_path_add(struct opcua_path *path, struct slice name)
{
    bool fits =
        (path->size == 0 || append(path, "/", 1)) && (name.size > 0 || append(path, "%", 1));

    for (size_t at = 0; fits && at < name.size;) {
        const uint8_t *next = (const uint8_t *)name.data + at;
        size_t size = utf8_size(next, name.size - at);
        char escape[4];

        if (size == 0 || *next < ' ' || *next == 0x7f || strchr("/%\\", *next) != NULL) {
            (void)snprintf(escape, sizeof escape, "%%%02X", *next);
            fits = append(path, escape, 3);
            at++;
        } else {
            fits = append(path, next, size);
            at += size;
        }
    }
    return fits;
}

/* Take one byte of a name, which may be escaped. */
static long take_byte(const char **at, const char *end)
{
    const char *text = (*at)++;

    if (*text != '%' || end - text < 3 || hex_byte(text + 1) < 0)
        return (uint8_t)*text;
    *at += 2;
    return hex_byte(text + 1);
}

static bool is_same_name(const char *a, const char *a_end, const char *b, const char *b_end)
{
    while (a < a_end && b < b_end) {
        if (take_byte(&a, a_end) != take_byte(&b, b_end))
            return false;
    }
    return a == a_end && b == b_end;
}

static int compare(const char *pattern, struct slice path)
{
    const char *at = path.data, *end = at + path.size;

    while (*pattern != '#') {
        const char *pattern_end = strchrnul(pattern, '/');
        const char *slash = memchr(at, '/', (size_t)(end - at));

        if (*pattern != '+' && *pattern != '{' &&
            !is_same_name(pattern, pattern_end, at, slash != NULL ? slash : end))
            return 0;
        if (*pattern_end == '\0')
            return slash == NULL ? MATCHES : 0;
        pattern = pattern_end + 1;
        if (slash == NULL && *pattern != '#')
            return CONTINUES;
        at = slash != NULL ? slash + 1 : end;
    }
    return MATCHES | CONTINUES;
}

static const char *find(const struct opcua_patterns *patterns, struct slice path, int outcome)
{
    for (uint32_t i = 0; i < patterns->count; i++) {
        if ((compare(patterns->all[i], path) & outcome) != 0)
            return patterns->all[i];
    }
    return NULL;
}

const char *opcua_path_match(const struct opcua_patterns *patterns, struct slice path)
{
    return find(patterns, path, MATCHES);
}

bool opcua_path_continues(const struct opcua_patterns *patterns, struct slice path)
{
    return find(patterns, path, CONTINUES) != NULL;
}

uint64_t opcua_path_progress(const struct opcua_patterns *patterns, struct slice path,
                             uint64_t seed)
{
    uint64_t depth = 1;

    for (size_t i = 0; i < path.size; i++)
        depth += path.data[i] == '/';
    for (uint32_t i = 0; i < patterns->count; i++) {
        int outcome = compare(patterns->all[i], path);
        /* The depth no longer matters to a pattern that has reached its #. */
        uint64_t parts[] = {seed, i, outcome == (MATCHES | CONTINUES) ? 0 : depth};

        if (outcome != 0)
            seed = key_hash(parts, sizeof parts);
    }
    return seed + 1;
}
