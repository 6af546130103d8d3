#include "storage/base/trie.h"

#include <stdlib.h>

#include "storage/base/check.h"

enum { ALL_NIBBLES = 0xffff, NO_DIFFERENCE = 2 * TRIE_KEY_MAX };

struct branch {
    struct trie_node node;
    struct trie_node *children[]; /* Owned. At least two: one for each bit of node.nibbles. */
};

static bool is_branch(const struct trie_node *node)
{
    return node != NULL && node->nibbles != 0;
}

static struct trie_node **children_of(const struct trie_node *node)
{
    return ((struct branch *)(void *)node)->children;
}

static unsigned child_count(const struct trie_node *node)
{
    return (unsigned)__builtin_popcount(node->nibbles);
}

/* A key continues with zeros after its end. */
static unsigned nibble_of(struct slice key, unsigned at)
{
    unsigned byte = at / 2 < key.size ? (uint8_t)key.data[at / 2] : 0;

    return at % 2 == 0 ? byte >> 4 : byte & 15;
}

static bool has_child(const struct trie_node *node, unsigned nibble)
{
    return (node->nibbles & 1u << nibble) != 0;
}

/* The number of children for lower nibbles. The upper branches of a large trie are full. */
static unsigned rank_of(const struct trie_node *node, unsigned nibble)
{
    return node->nibbles == ALL_NIBBLES
               ? nibble
               : (unsigned)__builtin_popcount(node->nibbles & ((1u << nibble) - 1));
}

/* The child for a key. If there is none, any child has as long a prefix in common with it. */
static inline struct trie_node **child_for(const struct trie_node *node, struct slice key)
{
    unsigned nibble = nibble_of(key, node->nibble_at);

    return &children_of(node)[has_child(node, nibble) ? rank_of(node, nibble) : 0];
}

/* ---- References ---------------------------------------------------------------------------- */

void trie_ref(const void *item)
{
    struct trie_node *node = (struct trie_node *)item;

    if (node != NULL)
        (void)atomic_fetch_add_explicit(&node->refs, 1, memory_order_relaxed);
}

void trie_unref(const void *item)
{
    struct trie_node *node = (struct trie_node *)item;

    /* The release pairs with the acquire of the last holder, here or in make_private(). */
    if (node == NULL || atomic_fetch_sub_explicit(&node->refs, 1, memory_order_acq_rel) > 1)
        return;
    for (unsigned i = child_count(node); i > 0; i--)
        trie_unref(children_of(node)[i - 1]);
    free(node);
}

struct trie trie_share(const struct trie *trie)
{
    trie_ref(trie->root);
    return *trie;
}

void trie_fini(struct trie *trie)
{
    trie_unref(trie->root);
    trie->root = NULL;
}

/* ---- Reading ------------------------------------------------------------------------------- */

/* An item whose key has the longest prefix in common with this one. */
static const void *nearest_item(const struct trie_node *node, struct slice key)
{
    while (is_branch(node))
        node = *child_for(node, key);
    return node;
}

static const void *first_item(const struct trie_node *node)
{
    while (is_branch(node))
        node = children_of(node)[0];
    return node;
}

/* The position of the first nibble in which two keys differ, or NO_DIFFERENCE. */
static unsigned first_difference(struct slice a, struct slice b)
{
    unsigned at = slice_equal(a, b) ? NO_DIFFERENCE : 0;

    CHECK(a.size <= TRIE_KEY_MAX);
    CHECK(b.size <= TRIE_KEY_MAX);
    while (at < NO_DIFFERENCE && nibble_of(a, at) == nibble_of(b, at))
        at++;
    return at;
}

const void *trie_find(const struct trie *trie, trie_key_of key_of, struct slice key)
{
    const void *item = nearest_item(trie->root, key);

    return item != NULL && slice_equal_short(key_of(item), key) ? item : NULL;
}

const void *trie_first(const struct trie *trie)
{
    return first_item(trie->root);
}

const void *trie_next(const struct trie *trie, trie_key_of key_of, struct slice key)
{
    const struct trie_node *node = trie->root, *higher = NULL;
    struct slice nearest;
    unsigned differs_at;

    if (node == NULL)
        return NULL;
    nearest = key_of(nearest_item(node, key));
    differs_at = first_difference(key, nearest);
    for (; is_branch(node) && node->nibble_at <= differs_at; node = *child_for(node, key)) {
        unsigned above = nibble_of(key, node->nibble_at) + 1;

        if (node->nibbles >> above != 0)
            higher = children_of(node)[rank_of(node, above)];
        if (node->nibble_at == differs_at)
            return first_item(higher);
    }
    /* All keys below this node compare to `key` as the nearest one does. */
    return first_item(slice_compare(key, nearest) < 0 ? node : higher);
}

static bool has_node(const struct trie *trie, trie_key_of key_of, const struct trie_node *wanted)
{
    struct slice key = key_of(first_item(wanted));
    const struct trie_node *node = trie->root;

    while (node != wanted && is_branch(node))
        node = *child_for(node, key);
    return node == wanted;
}

void trie_each_new(const struct trie *trie, const struct trie *older, trie_key_of key_of,
                   trie_visit visit, void *ctx)
{
    const struct trie_node *node = trie->root;

    if (node == NULL || has_node(older, key_of, node))
        return;
    if (!is_branch(node))
        visit(ctx, node);
    for (unsigned i = 0, count = child_count(node); i < count; i++)
        trie_each_new(&(struct trie){children_of(node)[i]}, older, key_of, visit, ctx);
}

/* ---- Changing ------------------------------------------------------------------------------ */

static size_t branch_size(unsigned count)
{
    return sizeof(struct branch) + count * sizeof(struct trie_node *);
}

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "a branch of an index");
}

/* Copy the branch at *link if a snapshot can reach it. The branches above it are not shared. */
static bool make_private(struct trie_node **link)
{
    struct trie_node *node = *link;
    struct branch *copy;
    unsigned count;

    /* The acquire pairs with the release in trie_unref(), so all readers have finished. */
    if (atomic_load_explicit(&node->refs, memory_order_acquire) == 1)
        return true;
    count = child_count(node);
    copy = malloc(branch_size(count));
    if (copy == NULL)
        return false;
    copy->node = (struct trie_node){1, node->nibble_at, node->nibbles};
    for (unsigned i = 0; i < count; i++) {
        copy->children[i] = children_of(node)[i];
        trie_ref(copy->children[i]);
    }
    *link = &copy->node;
    trie_unref(node);
    return true;
}

/* Make space in the branch at *link for one more child. Returns its link, or NULL. */
static struct trie_node **widen(struct trie_node **link, unsigned nibble)
{
    unsigned count = child_count(*link), at = rank_of(*link, nibble);
    struct branch *branch = make_private(link) ? realloc(*link, branch_size(count + 1)) : NULL;

    if (branch == NULL)
        return NULL;
    CHECK(!has_child(&branch->node, nibble));
    for (unsigned i = count; i > at; i--)
        branch->children[i] = branch->children[i - 1];
    branch->node.nibbles |= (uint16_t)(1u << nibble);
    *link = &branch->node;
    return &branch->children[at];
}

/* Insert a branch above *link, whose keys have `present` at this position. Returns the link for the
 * child with `added`, or NULL. */
static struct trie_node **split(struct trie_node **link, unsigned at, unsigned present,
                                unsigned added)
{
    struct branch *branch = malloc(branch_size(2));

    if (branch == NULL)
        return NULL;
    branch->node = (struct trie_node){1, (uint16_t)at, (uint16_t)(1u << present | 1u << added)};
    branch->children[present > added] = *link;
    *link = &branch->node;
    return &branch->children[added > present];
}

enum err trie_put(struct trie *trie, trie_key_of key_of, const void *item)
{
    struct slice key = key_of(item);
    struct slice nearest = trie->root == NULL ? key : key_of(nearest_item(trie->root, key));
    unsigned at = first_difference(key, nearest);
    struct trie_node **link = &trie->root, *replaced = NULL;

    CHECK(!is_branch(item));
    for (; is_branch(*link) && (*link)->nibble_at < at; link = child_for(*link, key))
        if (!make_private(link))
            return no_memory();
    if (at == NO_DIFFERENCE)
        replaced = *link;
    else if (is_branch(*link) && (*link)->nibble_at == at)
        link = widen(link, nibble_of(key, at));
    else
        link = split(link, at, nibble_of(nearest, at), nibble_of(key, at));
    if (link == NULL)
        return no_memory();
    *link = (struct trie_node *)item;
    trie_ref(item);
    trie_unref(replaced);
    return ERR_OK;
}

/* Take a child out of the branch at *link, which is not shared. A last child takes its place. */
static void narrow(struct trie_node **link, unsigned nibble)
{
    struct trie_node *node = *link, **children = children_of(node);
    unsigned count = child_count(node) - 1;

    for (unsigned i = rank_of(node, nibble); i < count; i++)
        children[i] = children[i + 1];
    node->nibbles &= (uint16_t) ~(1u << nibble);
    if (count == 1) {
        *link = children[0];
        free(node);
    }
}

enum err trie_remove(struct trie *trie, trie_key_of key_of, const void *item)
{
    struct trie_node **link = &trie->root, **parent = NULL;
    struct slice key = key_of(item);

    for (; is_branch(*link); link = child_for(*link, key)) {
        if (!make_private(link))
            return no_memory();
        parent = link;
    }
    CHECK(*link == item);
    if (parent == NULL)
        trie->root = NULL;
    else
        narrow(parent, nibble_of(key, (*parent)->nibble_at));
    trie_unref(item);
    return ERR_OK;
}
