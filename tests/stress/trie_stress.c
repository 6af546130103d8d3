/*
 * One thread changes a trie while others read and release its snapshots. Each snapshot must hold a
 * window of consecutive numbers, whether the writer has copied its branches or reused them.
 */
#include <endian.h>
#include <pthread.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/trie.h"

enum { READERS = 3, SNAPSHOTS = 600, CHANGES = 20, WINDOW = 100 };

struct item {
    struct trie_node node;
    uint32_t number; /* Big-endian. */
};

static struct slice key_of(const void *item)
{
    return (struct slice){(const char *)&((const struct item *)item)->number, sizeof(uint32_t)};
}

static void add(struct trie *trie, uint32_t number)
{
    struct item *item = malloc(sizeof *item);

    CHECK(item != NULL);
    *item = (struct item){TRIE_ITEM, htobe32(number)};
    CHECK(trie_put(trie, key_of, item) == ERR_OK);
    trie_unref(item);
}

static void *read_snapshot(void *snapshot)
{
    const struct item *item = trie_first(snapshot);
    uint32_t first = be32toh(item->number), count = 0;

    for (; item != NULL; item = trie_next(snapshot, key_of, key_of(item)), count++)
        CHECK(be32toh(item->number) == first + count);
    CHECK(count == WINDOW);
    trie_fini(snapshot);
    return NULL;
}

int main(void)
{
    struct trie trie = {0}, snapshots[READERS];
    pthread_t threads[READERS];
    uint32_t next = 0;

    while (next < WINDOW)
        add(&trie, next++);
    for (unsigned i = 0; i < SNAPSHOTS; i++) {
        unsigned at = i % READERS;

        if (i >= READERS)
            CHECK(pthread_join(threads[at], NULL) == 0);
        snapshots[at] = trie_share(&trie);
        CHECK(pthread_create(&threads[at], NULL, read_snapshot, &snapshots[at]) == 0);
        for (unsigned change = 0; change < CHANGES; change++) {
            CHECK(trie_remove(&trie, key_of, trie_first(&trie)) == ERR_OK);
            add(&trie, next++);
        }
    }
    trie_fini(&trie);
    for (unsigned at = 0; at < READERS; at++)
        CHECK(pthread_join(threads[at], NULL) == 0);
    return 0;
}
