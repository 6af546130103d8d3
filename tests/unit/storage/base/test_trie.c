#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/trie.h"
#include "tests/support/seed.h"

enum { KEYS = 300, KEY_SIZE = 6 };

struct item {
    struct trie_node node;
    char key[KEY_SIZE];
};

/* A trie, and what it should hold for each of the sorted keys. */
struct model {
    struct trie trie;
    const struct item *items[KEYS];
};

static char keys[KEYS][KEY_SIZE];
static unsigned key_reads;

static struct slice key_of(const void *item)
{
    key_reads++;
    return slice_from_text(((const struct item *)item)->key);
}

static const struct item *put(struct trie *trie, const char key[KEY_SIZE])
{
    struct item *item = malloc(sizeof *item);

    item->node = TRIE_ITEM;
    memcpy(item->key, key, KEY_SIZE);
    cr_assert_eq(trie_put(trie, key_of, item), ERR_OK);
    trie_unref(item);
    return item;
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* Single bytes fill branches. The other keys are often prefixes of each other. */
static void make_keys(uint64_t *seed)
{
    for (size_t count = 0; count < KEYS;) {
        char key[KEY_SIZE] = "";

        for (size_t i = seed_below(seed, KEY_SIZE); i > 0; i--)
            key[i - 1] = "abq\xf1"[seed_below(seed, 4)];
        if (seed_below(seed, 2) == 0)
            key[0] = (char)(1 + seed_below(seed, 255));
        if (bsearch(key, keys, count, KEY_SIZE, compare_keys) == NULL)
            memcpy(keys[count++], key, KEY_SIZE);
        qsort(keys, count, KEY_SIZE, compare_keys);
    }
}

static void expect_model(const struct model *model)
{
    const struct item *next = NULL;

    for (size_t i = KEYS; i-- > 0;) {
        cr_assert_eq(trie_find(&model->trie, key_of, slice_from_text(keys[i])), model->items[i]);
        cr_assert_eq(trie_next(&model->trie, key_of, slice_from_text(keys[i])), next);
        next = model->items[i] != NULL ? model->items[i] : next;
    }
    cr_assert_eq(trie_first(&model->trie), next);
}

static void collect(void *ctx, const void *item)
{
    const void ***end = ctx;

    *(*end)++ = item;
}

static void expect_new(const struct model *model, const struct model *older)
{
    const void *visited[KEYS] = {0}, **end = visited, **at = visited;

    trie_each_new(&model->trie, &older->trie, key_of, collect, &end);
    for (size_t i = 0; i < KEYS; i++)
        if (model->items[i] != NULL && model->items[i] != older->items[i])
            cr_assert_eq(*at++, model->items[i]);
    cr_assert_eq(at, end);
}

Test(trie, random_changes_match_a_model_and_leave_snapshots_alone)
{
    uint64_t seed = seed_of_run("trie");
    struct model model = {0};

    make_keys(&seed);
    for (unsigned round = 0; round < 200; round++) {
        struct model older = model;

        older.trie = trie_share(&model.trie);
        for (uint64_t changes = seed_below(&seed, 200); changes > 0; changes--) {
            size_t at = seed_below(&seed, KEYS);

            /* Phases without additions empty the trie. */
            if (round % 50 < 20 && seed_below(&seed, 4) > 0) {
                model.items[at] = put(&model.trie, keys[at]);
            } else if (model.items[at] != NULL) {
                cr_assert_eq(trie_remove(&model.trie, key_of, model.items[at]), ERR_OK);
                model.items[at] = NULL;
            }
        }
        expect_model(&model);
        expect_model(&older);
        expect_new(&model, &older);
        trie_fini(&older.trie);
    }
    trie_fini(&model.trie);
}

Test(trie, a_change_and_its_discovery_read_only_the_keys_along_one_path)
{
    const void *visited[1], **end = visited;
    struct trie trie = {0}, older;
    char key[KEY_SIZE];

    for (unsigned i = 0; i < 100000; i++) {
        (void)snprintf(key, sizeof key, "%05u", i);
        (void)put(&trie, key);
    }
    older = trie_share(&trie);
    key_reads = 0;
    (void)put(&trie, "54321");
    trie_each_new(&trie, &older, key_of, collect, &end);
    cr_assert_eq(end, visited + 1);
    cr_assert_lt(key_reads, 60, "five branches have ten children each");
    trie_fini(&trie);
    trie_fini(&older);
}
