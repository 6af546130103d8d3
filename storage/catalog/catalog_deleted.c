#include "storage/catalog/catalog_deleted.h"

#include <stdlib.h>

#include "storage/block/row_set.h"
#include "storage/catalog/catalog_choose.h"

enum {
    /* Searching this many series of a run, or this many bytes of values, costs as much as one
     * key. */
    SERIES_A_KEY = 128,
    BYTES_A_KEY = 16,
    STEP_NS = 20 * 1000 * 1000,
    /* Keys that are parsed between two steps, so that the caller gets to check its limits. */
    KEYS_A_STEP = 64,
};

/* A node of a list of tombstones. Node 0 ends all lists. */
struct list_node {
    uint32_t tombstone;
    uint32_t searched; /* The tombstone that this list was last searched for. */
    bool has;          /* The result of that search. */
    uint16_t rest;     /* The next node of the list. */
    uint16_t longer;   /* The newest node whose `rest` is this one; 0: there is none. */
};

struct progress {
    uint64_t keys_left;   /* How many keys to parse before the next step of the search. */
    uint32_t known;       /* The lists are complete for the positions below this. */
    uint32_t first, last; /* The range of the positions that were found. */
};

struct catalog_deleted {
    const struct catalog_view *view;
    const struct tombstone *tombstones;
    uint16_t *lists;    /* Owned: for each position, the first node of its list. */
    struct bytes nodes; /* An array of struct list_node. */
    uint32_t sought;    /* The tombstone of the current step. */
    bool full;          /* No more nodes can be added. */
    struct progress progress[];
};

enum err catalog_deleted_new(const struct catalog_view *view, const struct tombstone *tombstones,
                             uint32_t count, struct catalog_deleted **ret_deleted)
{
    struct catalog_deleted *deleted = calloc(1, sizeof *deleted + count * sizeof(struct progress));
    uint32_t part_count, keys = view->series;
    const struct catalog_part *parts = catalog_view_parts(view, &part_count);

    if (deleted == NULL)
        return err_set(ERR_NO_MEMORY, "the series of %u deletes", count);
    deleted->view = view;
    deleted->tombstones = tombstones;
    for (uint32_t i = 0; i + 1 < part_count; i++) {
        uint32_t series = catalog_view_part_size(view, i);

        if (parts[i].run != NULL)
            keys -= series - series / SERIES_A_KEY;
    }
    for (uint32_t i = 0; i < count; i++)
        deleted->progress[i] = (struct progress){
            .keys_left = keys + tombstones[i].choice.size / BYTES_A_KEY, .first = UINT32_MAX};
    *ret_deleted = deleted;
    return ERR_OK;
}

void catalog_deleted_free(struct catalog_deleted *deleted)
{
    if (deleted == NULL)
        return;
    free(deleted->lists);
    bytes_fini(&deleted->nodes);
    free(deleted);
}

/* ---- Searching ------------------------------------------------------------------------------- */

static struct list_node *node_at(const struct catalog_deleted *deleted, uint16_t at)
{
    return (struct list_node *)(void *)deleted->nodes.data + at;
}

/* Returns the list with the sought tombstone in front, or the list itself if no node can be
 * added. */
static uint16_t lengthen(struct catalog_deleted *deleted, uint16_t list)
{
    struct list_node list_node = {deleted->sought, deleted->sought, true, list, 0};
    uint16_t longer = node_at(deleted, list)->longer;
    size_t count = deleted->nodes.size / sizeof list_node;

    if (longer != 0 && node_at(deleted, longer)->tombstone == deleted->sought)
        return longer;
    if (count <= UINT16_MAX)
        bytes_put(&deleted->nodes, &list_node, sizeof list_node);
    deleted->full = count > UINT16_MAX || deleted->nodes.failed;
    if (deleted->full)
        return list;
    node_at(deleted, list)->longer = (uint16_t)count;
    return (uint16_t)count;
}

static void note(void *ctx, uint32_t first, uint64_t mask)
{
    struct catalog_deleted *deleted = ctx;
    struct progress *progress = &deleted->progress[deleted->sought];

    for (; mask != 0; mask &= mask - 1) {
        uint32_t position = first + (uint32_t)__builtin_ctzll(mask);

        deleted->lists[position] = lengthen(deleted, deleted->lists[position]);
        progress->first = position < progress->first ? position : progress->first;
        progress->last = position;
    }
}

static enum err search(struct catalog_deleted *deleted, uint32_t at)
{
    uint32_t next = deleted->progress[at].known;
    enum err err;

    if (deleted->nodes.size == 0)
        bytes_put(&deleted->nodes, &(struct list_node){0}, sizeof(struct list_node));
    if (deleted->lists == NULL)
        deleted->lists = calloc(deleted->view->series, sizeof *deleted->lists);
    if (deleted->lists == NULL || deleted->nodes.failed)
        return err_set(ERR_NO_MEMORY, "the deletes of %u series", deleted->view->series);
    deleted->sought = at;
    err = catalog_choose(deleted->view, &deleted->tombstones[at], STEP_NS, note, deleted, &next);
    if (!deleted->full)
        deleted->progress[at].known = next;
    deleted->progress[at].keys_left = KEYS_A_STEP;
    return err;
}

/* ---- Lookups --------------------------------------------------------------------------------- */

static enum err match_key(struct catalog_deleted *deleted, uint32_t at, uint32_t id, bool *ret_has)
{
    char buffer[CATALOG_KEY_ROOM];
    struct slice key = catalog_view_key(deleted->view, id, buffer);
    enum err err = ERR_OK;

    if (key.size == 0)
        return err_set(ERR_CORRUPT, "series %u has no key", id);
    if (!deleted->full && deleted->progress[at].keys_left-- == 0)
        err = search(deleted, at);
    if (err == ERR_OK)
        *ret_has = tombstone_matches(&deleted->tombstones[at], key);
    return err;
}

static bool is_listed(const struct catalog_deleted *deleted, uint32_t at, uint16_t list)
{
    struct list_node *first = node_at(deleted, list);

    if (first->searched != at) {
        while (list != 0 && node_at(deleted, list)->tombstone != at)
            list = node_at(deleted, list)->rest;
        first->searched = at;
        first->has = list != 0;
    }
    return first->has;
}

enum err catalog_deleted_has(struct catalog_deleted *deleted, const struct tombstone *tombstone,
                             uint32_t id, bool *ret_has)
{
    uint32_t at = (uint32_t)(tombstone - deleted->tombstones);
    uint32_t position = catalog_view_position(deleted->view, id);

    if (tombstone->rows.size > 0)
        *ret_has = row_set_has_series(tombstone->rows, id, id);
    else if (position < deleted->progress[at].known)
        *ret_has = is_listed(deleted, at, deleted->lists[position]);
    else if (position == CATALOG_NONE ||
             (tombstone->condition_count == 0 && tombstone->choice.size == 0))
        *ret_has = true;
    else
        return match_key(deleted, at, id, ret_has);
    return ERR_OK;
}

bool catalog_deleted_spares(const struct catalog_deleted *deleted,
                            const struct tombstone *tombstone, uint32_t id_min, uint32_t id_max)
{
    const struct progress *progress = &deleted->progress[tombstone - deleted->tombstones];
    uint32_t first, last;

    if (tombstone->rows.size > 0)
        return !row_set_has_series(tombstone->rows, id_min, id_max);
    if (progress->known == 0)
        return false;
    first = catalog_view_position(deleted->view, id_min);
    last = catalog_view_position(deleted->view, id_max);
    /* The search cannot find forgotten series, whose hidden rows may lie in any hole. */
    if (first == CATALOG_NONE || last >= progress->known || last - first != id_max - id_min)
        return false;
    return last < progress->first || first > progress->last;
}
