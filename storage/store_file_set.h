/*
 * store_file_set.h - a set of a shard's files, searchable by name.
 *
 * Copying a shard compares each file of a folder or a manifest with other lists of files. A shard
 * can have a million files, so each lookup must take constant time.
 *
 * Thread    One at a time.
 */
#ifndef STORAGE_STORE_FILE_SET_H
#define STORAGE_STORE_FILE_SET_H

#include "storage/base/key_index.h"
#include "storage/store_damage.h"

struct store_file_item {
    struct store_file file; /* The owner may change its size. */
    char name[STORE_FILE_NAME_SIZE];
};

struct store_file_set {
    struct store_file_item *items; /* Owned, in the order in which they were added. */
    uint32_t count, capacity;
    struct key_index index; /* From a name to its item. */
};

void store_file_set_fini(struct store_file_set *set); /* A zeroed struct is empty and valid. */

/** Add a file, or replace the one that has its name. ERR_NO_MEMORY: the set is unchanged. */
MUST_CHECK enum err store_file_set_put(struct store_file_set *set, const struct store_file *file);
/** Add all files of a manifest, in the order of store_files_of(). ERR_NO_MEMORY. */
MUST_CHECK enum err store_file_set_put_all(struct store_file_set *set,
                                           const struct manifest *manifest);

/** The file with this name, or NULL. It is borrowed until the set changes. */
const struct store_file *store_file_set_find(const struct store_file_set *set, const char *name);
/** Likewise, the file with the name and the contents of `item`. */
const struct store_file *store_file_set_find_same(const struct store_file_set *set,
                                                  const struct store_file_item *item);

#endif
