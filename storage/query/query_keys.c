#include "storage/query/query_keys.h"

#include <assert.h>
#include <string.h>

#include "storage/base/types.h"

static_assert(QUERY_TAGS_MAX - 1 <= TAG_COUNT_MAX, "all conditions fit into a key");

static const char special[] = "\\.[](){}*+?^$|";

/* ---- Writing ------------------------------------------------------------------------------- */

void query_keys_put_word(struct bytes *list, const char *value)
{
    if (list->size > 0)
        list->data[list->size - 1] = '|';
    for (const char *stop; (stop = strpbrk(value, special)) != NULL; value = stop + 1) {
        bytes_put(list, value, (size_t)(stop - value));
        bytes_put(list, (char[]){'\\', *stop}, 2);
    }
    bytes_put(list, value, strlen(value) + 1);
}

size_t query_keys_word_size(const char *value)
{
    size_t size = strlen(value) + 1;

    for (; (value = strpbrk(value, special)) != NULL; value++)
        size++;
    return size;
}

void query_keys_add_hint(struct query *query)
{
    if (query->where_count < QUERY_TAGS_MAX)
        query->where[query->where_count++] =
            (struct query_match){QUERY_KEYS_TAG, "1", QUERY_NOT_EQUAL};
}

/* ---- Reading ------------------------------------------------------------------------------- */

struct cursor {
    uint32_t count;
    const char *lists[QUERY_TAGS_MAX]; /* The rest of each; NULL: the tag has one value. */
    struct tag tags[QUERY_TAGS_MAX];
    bool has_more, has_ended; /* Whether any list continues, and whether any does not. */
    size_t size;
    char words[KEY_SIZE_MAX]; /* The values that `tags` has from lists. */
};

static bool begin(struct cursor *cursor, const struct query *query)
{
    if (query->where_count == 0 || !query->page.on || query->about != QUERY_ROWS ||
        query->agg != QUERY_RAW || query->last || query_has_tail(query))
        return false;
    cursor->count = query->where_count - 1;
    if (strcmp(query->where[cursor->count].name, QUERY_KEYS_TAG) != 0 ||
        strcmp(query->where[cursor->count].value, "1") != 0 ||
        query->where[cursor->count].op != QUERY_NOT_EQUAL)
        return false;
    for (uint32_t i = 0; i < cursor->count; i++) {
        const struct query_match *where = &query->where[i];

        if (where->op != QUERY_EQUAL && where->op != QUERY_MATCHES)
            return false;
        cursor->lists[i] = where->op == QUERY_MATCHES ? where->value : NULL;
        cursor->tags[i] = (struct tag){slice_from_text(where->name), slice_from_text(where->value)};
    }
    return true;
}

/* Give a tag the next word of its list. False: it is not plain, or too long. */
static bool take_word(struct cursor *cursor, uint32_t tag)
{
    const char *at = cursor->lists[tag];
    size_t start = cursor->size;

    for (size_t escaped = 0;; escaped = 1, at++) {
        size_t size = escaped + strcspn(at + escaped, special);

        if (size > sizeof cursor->words - cursor->size)
            return false;
        memcpy(cursor->words + cursor->size, at, size);
        cursor->size += size;
        at += size;
        if (at[0] != '\\' || at[1] == '\0' || strchr(special, at[1]) == NULL)
            break;
    }
    cursor->tags[tag].value = (struct slice){cursor->words + start, cursor->size - start};
    cursor->lists[tag] = at + 1;
    cursor->has_more |= *at == '|';
    cursor->has_ended |= *at == '\0';
    return *at == '|' || *at == '\0';
}

static bool take_series(struct cursor *cursor)
{
    cursor->size = 0;
    cursor->has_more = cursor->has_ended = false;
    for (uint32_t i = 0; i < cursor->count; i++) {
        if (cursor->lists[i] != NULL && !take_word(cursor, i))
            return false;
        if (cursor->tags[i].value.size == 0) /* That selects series without the tag. */
            return false;
    }
    return !cursor->has_more || !cursor->has_ended;
}

bool query_keys_each(const struct query *query, void (*visit)(void *ctx, struct slice key),
                     void *ctx)
{
    struct cursor cursor;
    char key[KEY_SIZE_MAX];

    if (!begin(&cursor, query))
        return false;
    for (uint32_t i = 0; i < QUERY_KEYS_MAX && take_series(&cursor); i++) {
        size_t size = key_write(slice_from_text(query->database), slice_from_text(query->table),
                                cursor.tags, cursor.count, key, sizeof key);

        if (size == 0)
            return false;
        visit(ctx, (struct slice){key, size});
        if (!cursor.has_more)
            return true;
    }
    return false;
}
