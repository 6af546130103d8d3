#include "storage/catalog/catalog_sort.h"

#include <stdlib.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/radix.h"
#include "storage/catalog/catalog_parts.h"
#include "storage/catalog/catalog_run.h"

enum {
    CHECK_EVERY = 1024,        /* The number of keys between two calls of scan_check(). */
    SORT_BYTES_MAX = 1 << 30,  /* Offsets into a block's keys have 32 bits. */
    SORT_SERIES_MAX = 1 << 19, /* One radix sort of this many takes a few milliseconds. */
    DIGIT_BYTES = 4,
};

/* A key of the block that is being sorted. */
struct block_key {
    uint32_t offset, size, group_size;
};

/* Keys that share their first `depth` bytes, and still have to be sorted. */
struct tie {
    uint32_t first, count, depth;
};

/* A key that stays valid while others are read. */
struct held_key {
    struct bytes text;
    struct order_key key; /* It borrows from `text`. */
};

/* Sorted series that remain to be merged. The arrays are borrowed. */
struct block {
    const uint32_t *ids, *groups;
    uint32_t at, count;
    struct held_key head; /* The key of series `at`. */
};

struct sorter {
    const struct catalog_view *view;
    const struct query *query;
    const struct scan_limits *limits;
    uint64_t work; /* The keys that were read or moved since scan_check(). */

    struct bytes text, keys, ties; /* For one block. The last two are arrays. */

    struct block *blocks; /* Owned. During the merge, the first `live` are a min-heap. */
    uint32_t block_count, block_capacity, live;
    struct held_key last, probe; /* The last key that was merged, and one to compare. */
    char buffer[ORDER_KEY_MAX];
};

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory to sort series");
}

void catalog_sort_fini(struct catalog_sorted *sorted)
{
    free(sorted->ids);
    free(sorted->groups);
    *sorted = (struct catalog_sorted){0};
}

static bool allocate(struct catalog_sorted *sorted, uint32_t count)
{
    sorted->ids = reallocarray(NULL, count, sizeof *sorted->ids);
    sorted->groups = reallocarray(NULL, count, sizeof *sorted->groups);
    return sorted->ids != NULL && sorted->groups != NULL;
}

/* ---- Keys ---------------------------------------------------------------------------------- */

enum err catalog_sort_key(const struct catalog_view *view, const struct query *query, uint32_t id,
                          char buffer[ORDER_KEY_MAX], struct order_key *ret_key)
{
    char canonical[CATALOG_KEY_ROOM];
    struct slice key = catalog_view_key(view, id, canonical);
    struct key_parts parts;

    if (key_parse(key.data, key.size, &parts) != 0)
        return err_set(ERR_CORRUPT, "series %u has no canonical key", id);
    *ret_key = order_key_write(&parts, query, buffer);
    return ERR_OK;
}

void catalog_sort_prefetch(const struct catalog_view *view, uint32_t id)
{
    uint32_t slot = 0;
    const struct catalog_part *part = catalog_parts_locate(view->parts, id, &slot);

    if (part != NULL && part->run != NULL)
        catalog_run_prefetch(part->run, slot);
}

static enum err count_work(struct sorter *sorter, uint32_t keys)
{
    sorter->work += keys;
    if (sorter->work < CHECK_EVERY)
        return ERR_OK;
    sorter->work = 0;
    return scan_check(sorter->limits);
}

/* Append the key of a series to `text`, from which *ret_key then borrows. */
static enum err read_key(struct sorter *sorter, uint32_t id, struct bytes *text,
                         struct order_key *ret_key)
{
    enum err err = count_work(sorter, 1);

    if (err == ERR_OK)
        err = catalog_sort_key(sorter->view, sorter->query, id, sorter->buffer, ret_key);
    if (err != ERR_OK)
        return err;
    bytes_put(text, ret_key->data, ret_key->size);
    if (text->failed)
        return no_memory();
    ret_key->data = (const char *)text->data + text->size - ret_key->size;
    return ERR_OK;
}

/* ---- Blocks -------------------------------------------------------------------------------- */

static struct order_key key_at(const struct sorter *sorter, uint32_t at)
{
    const struct block_key *key = (const struct block_key *)(void *)sorter->keys.data + at;

    return (struct order_key){(const char *)sorter->text.data + key->offset, key->size,
                              key->group_size};
}

/* Read the keys of as many series as fit into one block, and at least two if there are two. */
static enum err read_block(struct sorter *sorter, const uint32_t *ids, uint32_t count,
                           uint32_t *ret_count)
{
    /* Besides its key, a series takes two pairs and half a tie. The arrays grow by doubling. */
    enum {
        SERIES_BYTES = sizeof(struct block_key) + 2 * sizeof(uint64_t) + sizeof(struct tie) / 2
    };
    uint64_t bytes_max = min_u64(sorter->limits->memory_bytes / 2, SORT_BYTES_MAX);
    uint32_t at = 0;

    bytes_clear(&sorter->text);
    bytes_clear(&sorter->keys);
    for (count = min_u32(count, SORT_SERIES_MAX); at < count; at++) {
        uint32_t offset = (uint32_t)sorter->text.size;
        struct order_key key = {0};
        enum err err;

        if (at >= 2 && offset + (uint64_t)at * SERIES_BYTES >= bytes_max)
            break;
        err = read_key(sorter, ids[at], &sorter->text, &key);
        if (err != ERR_OK)
            return err;
        bytes_put(&sorter->keys, &(struct block_key){offset, key.size, key.group_size},
                  sizeof(struct block_key));
    }
    *ret_count = at;
    return sorter->keys.failed ? no_memory() : ERR_OK;
}

/* The bytes of a key from `depth` on as a number. It is padded with NULs, which no key contains. */
static uint32_t digit_of(struct order_key key, uint32_t depth)
{
    uint32_t digit = 0;

    if (depth + DIGIT_BYTES <= key.size) {
        memcpy(&digit, key.data + depth, DIGIT_BYTES);
        return __builtin_bswap32(digit);
    }
    for (uint32_t at = depth; at < depth + DIGIT_BYTES; at++)
        digit = digit << 8 | (at < key.size ? (uint8_t)key.data[at] : 0);
    return digit;
}

/* Sort the keys of a tie by their next digit, and list the ties that remain. */
static void break_tie(struct sorter *sorter, struct tie tie, uint64_t *all, uint64_t *spare)
{
    uint64_t *pairs = all + tie.first;

    for (uint32_t i = 0; i < tie.count; i++) {
        uint32_t at = (uint32_t)pairs[i];

        pairs[i] = radix_pair(digit_of(key_at(sorter, at), tie.depth), at);
    }
    if (radix_sort_pairs(pairs, tie.count, spare) != pairs)
        memcpy(pairs, spare, tie.count * sizeof *pairs);
    for (uint32_t first = 0, end = 1; first < tie.count; first = end++) {
        bool has_ended = (uint8_t)(pairs[first] >> 32) == 0;

        while (end < tie.count && pairs[end] >> 32 == pairs[first] >> 32)
            end++;
        if (end - first > 1 && !has_ended)
            bytes_put(&sorter->ties,
                      &(struct tie){tie.first + first, end - first, tie.depth + DIGIT_BYTES},
                      sizeof tie);
    }
}

/* Sort the series whose keys have been read, and append them to `into`. */
static enum err sort_block(struct sorter *sorter, const uint32_t *ids, uint32_t count,
                           struct catalog_sorted *into)
{
    uint64_t *pairs = reallocarray(NULL, count, 2 * sizeof *pairs);
    struct tie tie = {0, count, 0};
    enum err err = ERR_OK;

    if (pairs == NULL)
        return no_memory();
    for (uint32_t i = 0; i < count; i++)
        pairs[i] = i;
    bytes_put(&sorter->ties, &tie, sizeof tie);
    while (sorter->ties.size > 0 && !sorter->ties.failed && err == ERR_OK) {
        sorter->ties.size -= sizeof tie;
        memcpy(&tie, sorter->ties.data + sorter->ties.size, sizeof tie);
        break_tie(sorter, tie, pairs, pairs + count);
        err = count_work(sorter, 1 + tie.count / 16);
    }
    for (uint32_t i = 0, group = 0; i < count; i++) {
        group += i > 0 && order_key_compare_groups(key_at(sorter, (uint32_t)pairs[i - 1]),
                                                   key_at(sorter, (uint32_t)pairs[i])) != 0;
        into->ids[into->count] = ids[(uint32_t)pairs[i]];
        into->groups[into->count++] = group;
    }
    into->key_bytes += sorter->text.size;
    free(pairs);
    return err == ERR_OK && sorter->ties.failed ? no_memory() : err;
}

/* List the series from `first` on as a block to merge. */
static enum err add_block(struct sorter *sorter, const struct catalog_sorted *sorted,
                          uint32_t first)
{
    if (!ARRAY_GROW(sorter->blocks, sorter->block_capacity, sorter->block_count, 4))
        return no_memory();
    sorter->blocks[sorter->block_count++] = (struct block){.ids = sorted->ids + first,
                                                           .groups = sorted->groups + first,
                                                           .count = sorted->count - first};
    return ERR_OK;
}

static enum err sort_blocks(struct sorter *sorter, const uint32_t *ids, uint32_t count,
                            struct catalog_sorted *into)
{
    enum err err = allocate(into, count) ? ERR_OK : no_memory();

    while (err == ERR_OK && into->count < count) {
        uint32_t first = into->count, more = 0;

        err = read_block(sorter, ids + first, count - first, &more);
        if (err == ERR_OK)
            err = sort_block(sorter, ids + first, more, into);
        if (err == ERR_OK)
            err = add_block(sorter, into, first);
    }
    bytes_fini(&sorter->text);
    bytes_fini(&sorter->keys);
    bytes_fini(&sorter->ties);
    return err;
}

/* ---- Merging ------------------------------------------------------------------------------- */

static enum err hold_key(struct sorter *sorter, uint32_t id, struct held_key *held)
{
    bytes_clear(&held->text);
    return read_key(sorter, id, &held->text, &held->key);
}

static void swap_keys(struct held_key *a, struct held_key *b)
{
    struct held_key held = *a;

    *a = *b;
    *b = held;
}

static void swap_blocks(struct block *a, struct block *b)
{
    struct block block = *a;

    *a = *b;
    *b = block;
}

/* The child of a block in the heap that has the smaller key, or NULL. */
static struct block *least_child(const struct sorter *sorter, size_t at)
{
    struct block *child;

    if (2 * at + 1 >= sorter->live)
        return NULL;
    child = &sorter->blocks[2 * at + 1];
    if (2 * at + 2 < sorter->live && order_key_compare(child[1].head.key, child->head.key) < 0)
        child++;
    return child;
}

static void sift_down(struct sorter *sorter, size_t at)
{
    for (struct block *child = least_child(sorter, at);
         child != NULL && order_key_compare(child->head.key, sorter->blocks[at].head.key) < 0;
         child = least_child(sorter, at)) {
        swap_blocks(child, &sorter->blocks[at]);
        at = (size_t)(child - sorter->blocks);
    }
}

/* Find how far the first block goes before another has a smaller key, with steps that double and
 * then by bisection. The last key before *ret_end becomes `last`, and the key there the head. */
static enum err gallop(struct sorter *sorter, uint32_t *ret_end)
{
    struct block *block = sorter->blocks;
    const struct block *other = least_child(sorter, 0);
    uint32_t low = block->at, high = block->count;

    swap_keys(&sorter->last, &block->head);
    for (uint64_t step = 1; low + 1 < high;) {
        uint32_t at = low + (uint32_t)min_u64(step, (high - low) / 2);
        enum err err = hold_key(sorter, block->ids[at], &sorter->probe);

        if (err != ERR_OK)
            return err;
        if (other == NULL || order_key_compare(sorter->probe.key, other->head.key) <= 0) {
            swap_keys(&sorter->last, &sorter->probe);
            step = at - block->at;
            low = at;
        } else {
            swap_keys(&block->head, &sorter->probe);
            high = at;
        }
    }
    *ret_end = high;
    return ERR_OK;
}

/* Move the next series of the first block to `into`. */
static enum err merge_some(struct sorter *sorter, struct catalog_sorted *into)
{
    struct block *block = sorter->blocks;
    uint32_t group = 0, end = 0;
    enum err err;

    if (into->count > 0)
        group = into->groups[into->count - 1] +
                (order_key_compare_groups(sorter->last.key, block->head.key) != 0);
    err = gallop(sorter, &end);
    if (err != ERR_OK)
        return err;
    for (uint32_t at = block->at; at < end; at++) {
        into->ids[into->count] = block->ids[at];
        into->groups[into->count++] = group + (block->groups[at] - block->groups[block->at]);
    }
    block->at = end;
    if (end == block->count)
        swap_blocks(block, &sorter->blocks[--sorter->live]);
    sift_down(sorter, 0);
    return ERR_OK;
}

static enum err merge(struct sorter *sorter, uint32_t count, struct catalog_sorted *into)
{
    enum err err = allocate(into, count) ? ERR_OK : no_memory();

    sorter->live = sorter->block_count;
    for (uint32_t i = sorter->live; i-- > 0 && err == ERR_OK;) {
        err = hold_key(sorter, sorter->blocks[i].ids[0], &sorter->blocks[i].head);
        if (err == ERR_OK)
            sift_down(sorter, i);
    }
    while (sorter->live > 0 && err == ERR_OK)
        err = merge_some(sorter, into);
    return err;
}

static void free_sorter(struct sorter *sorter)
{
    for (uint32_t i = 0; i < sorter->block_count; i++)
        bytes_fini(&sorter->blocks[i].head.text);
    free(sorter->blocks);
    bytes_fini(&sorter->last.text);
    bytes_fini(&sorter->probe.text);
    free(sorter);
}

enum err catalog_sort(const struct catalog_view *view, const struct query *query,
                      const struct scan_limits *limits, const uint32_t *ids, uint32_t count,
                      const struct catalog_sorted *earlier, struct catalog_sorted *ret_sorted)
{
    struct sorter *sorter = malloc(sizeof *sorter);
    struct catalog_sorted sorted = {0};
    enum err err;

    CHECK(count > 0);
    if (sorter == NULL)
        return no_memory();
    memset(sorter, 0, offsetof(struct sorter, buffer));
    sorter->view = view;
    sorter->query = query;
    sorter->limits = limits;
    err = sort_blocks(sorter, ids, count, &sorted);
    if (err == ERR_OK && earlier != NULL && earlier->count > 0) {
        err = add_block(sorter, earlier, 0);
        count += earlier->count;
        sorted.key_bytes += earlier->key_bytes;
    }
    if (err == ERR_OK && sorter->block_count > 1) {
        struct catalog_sorted blocks = sorted;

        sorted = (struct catalog_sorted){.key_bytes = blocks.key_bytes};
        err = merge(sorter, count, &sorted);
        catalog_sort_fini(&blocks);
    }
    free_sorter(sorter);
    if (err != ERR_OK) {
        catalog_sort_fini(&sorted);
        return err;
    }
    *ret_sorted = sorted;
    return ERR_OK;
}
