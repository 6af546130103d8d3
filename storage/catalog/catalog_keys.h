/*
 * catalog_keys.h - writes out the keys of many series, one after the other.
 *
 * A run stores a key as the ranks of its values, and looking up each value takes most of the time
 * for a key. Series with nearby IDs come from the same sender, so they mostly differ in few tags.
 * This reader copies the others from the previous key. The series may come in any order.
 *
 * Memory   The reader is large, so only catalog_keys_init() has to prepare it. It owns nothing.
 * Thread   One at a time.
 */
#ifndef STORAGE_CATALOG_CATALOG_KEYS_H
#define STORAGE_CATALOG_CATALOG_KEYS_H

#include "storage/catalog/catalog.h"
#include "storage/catalog/catalog_run.h"

/** The members are private. */
struct catalog_keys {
    const struct catalog_run *run; /* Borrowed from the view: that of `group`, or NULL. */
    uint32_t group_at;
    struct catalog_group group;

    /* The previous key, unless its shape is NULL. */
    struct catalog_codes codes;
    uint32_t sizes[CATALOG_RUN_TAGS]; /* The bytes of each of its tags, with their names. */
    bool side;                        /* Which of the buffers has it. */
    char buffers[2][CATALOG_KEY_ROOM];
};

void catalog_keys_init(struct catalog_keys *keys);

/** As catalog_view_key(). The key is borrowed until the next call. All calls use one view. */
struct slice catalog_keys_get(struct catalog_keys *keys, const struct catalog_view *view,
                              uint32_t id);

#endif
