#include "storage/scan/scan_pick.h"

#include <stdlib.h>

enum {
    CHECK_EVERY = 4096,                          /* Series between two looks at the clock. */
    PICK_SIZE = sizeof(struct scan_picked) + 32, /* With its pointer, and what malloc() adds. */
};

static void keep_first(struct scan_pick *pick, uint32_t count)
{
    while (pick->count > count) {
        pick->bytes -= PICK_SIZE + pick->series[--pick->count]->key.size;
        free(pick->series[pick->count]);
    }
}

void scan_pick_fini(struct scan_pick *pick)
{
    keep_first(pick, 0);
    free(pick->series);
}

static enum err read_key(struct scan_pick *pick, uint32_t at, struct order_key *ret_key)
{
    enum err err = at % CHECK_EVERY == 0 ? scan_check(pick->kept->decode->limits) : ERR_OK;

    return err == ERR_OK ? scan_kept_key(pick->kept, pick->all->ids[at], ret_key) : err;
}

static enum err add(struct scan_pick *pick, uint32_t id, struct order_key key)
{
    struct scan_picked *picked;

    if (pick->count == pick->capacity) {
        uint32_t capacity = 2 * pick->capacity + 64;
        struct scan_picked **series = realloc(pick->series, capacity * sizeof(void *));

        if (series == NULL)
            return err_set(ERR_NO_MEMORY, "scan: no memory to sort %u series", capacity);
        pick->series = series;
        pick->capacity = capacity;
    }
    picked = malloc(sizeof *picked + key.size);
    if (picked == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory to sort %u series", pick->count);
    *picked = (struct scan_picked){.id = id, .key = key};
    picked->key.data = memcpy(picked->text, key.data, key.size);
    pick->series[pick->count++] = picked;
    pick->bytes += PICK_SIZE + key.size;
    return ERR_OK;
}

static int compare(const void *left, const void *right, void *direction)
{
    struct scan_picked *const *a = left, *const *b = right;

    return *(int *)direction * order_key_compare((*a)->key, (*b)->key);
}

/* Sort the series, of which there are some, and keep those that fit. Returns the last one. */
static const struct scan_picked *settle(struct scan_pick *pick)
{
    qsort_r(pick->series, pick->count, sizeof(void *), compare, &pick->kept->direction);
    while (pick->count > 1 && (pick->count > pick->count_max || pick->bytes > pick->bytes_max)) {
        keep_first(pick, pick->count - 1);
        pick->more = true;
    }
    return pick->series[pick->count - 1];
}

/* Add the series whose group is behind that of `start`, or the same if `inclusive`. */
static enum err add_all(struct scan_pick *pick, struct order_key start, bool inclusive)
{
    const struct scan_picked *last = NULL;
    int direction = pick->kept->direction;

    for (uint32_t i = 0; i < pick->all->count; i++) {
        /* Series are often made in the order of their names: then the first ones stay. */
        uint32_t at = direction > 0 ? i : pick->all->count - 1 - i;
        struct order_key key;
        enum err err = read_key(pick, at, &key);

        if (err != ERR_OK)
            return err;
        if (start.size > 0 && direction * order_key_compare_groups(key, start) < !inclusive)
            continue;
        if (last != NULL && pick->more && direction * order_key_compare(key, last->key) > 0)
            continue;
        err = add(pick, pick->all->ids[at], key);
        if (err != ERR_OK)
            return err;
        if (pick->count / 2 >= pick->count_max || pick->bytes / 2 >= pick->bytes_max)
            last = settle(pick);
    }
    return ERR_OK;
}

enum err scan_pick_next(struct scan_pick *pick)
{
    struct scan_picked *before = pick->count > 0 ? pick->series[--pick->count] : NULL;
    const struct scan_picked *last;
    uint32_t whole;
    enum err err;

    keep_first(pick, 0);
    pick->bytes = 0;
    pick->more = pick->partial = false;
    err = add_all(pick, before != NULL ? before->key : pick->kept->after, before == NULL);
    free(before);
    if (err != ERR_OK || pick->count == 0)
        return err;
    last = settle(pick);
    whole = pick->count;
    while (pick->more && whole > 0 &&
           order_key_compare_groups(pick->series[whole - 1]->key, last->key) == 0)
        whole--;
    pick->partial = whole == 0;
    if (whole > 0)
        keep_first(pick, whole);
    return ERR_OK;
}

enum err scan_pick_rest(struct scan_pick *pick, struct scan_match *rest)
{
    struct order_key last = pick->series[pick->count - 1]->key;

    rest->count = 0;
    for (uint32_t i = 0; i < pick->all->count; i++) {
        struct order_key key;
        enum err err = read_key(pick, i, &key);

        if (err != ERR_OK)
            return err;
        if (order_key_compare_groups(key, last) == 0 &&
            pick->kept->direction * order_key_compare(key, last) > 0)
            rest->ids[rest->count++] = pick->all->ids[i];
    }
    return ERR_OK;
}
