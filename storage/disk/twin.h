/*
 * twin.h - a small file with a copy, so that if one of the two is damaged, the other one mends it.
 *
 *     twin_save()   replaces NAME, then NAME.copy: at any moment one of the two is complete
 *     twin_load()   returns NAME if it is good, else NAME.copy
 *                   If the other one is damaged, missing or older, it is written again.
 *
 * Do not remove files that only the old state names before twin_save() has returned. Until then
 * NAME.copy may have the old state, and twin_load() may return it.
 *
 * Thread    Any, but one at a time for each file. Blocks on the disk.
 */
#ifndef STORAGE_DISK_TWIN_H
#define STORAGE_DISK_TWIN_H

#include "storage/disk/spare.h"

#define TWIN_SUFFIX ".copy"

/** Check that the bytes are a complete file of this kind. ERR_CORRUPT, ERR_VERSION. */
typedef enum err (*twin_check)(const void *bytes, size_t size);

/** Replace file and copy. After an error one or both are still the old ones. ERR_IO,
 * ERR_DISK_FULL. */
MUST_CHECK enum err twin_save(const struct disk *disk, const char *dir, const char *name,
                              const void *bytes, size_t size);

/** As twin_save(), but write only the pages that have changed, through a spare for each of the two
 * files (spare.h). */
MUST_CHECK enum err twin_update(struct spare spares[2], const struct disk *disk, const char *dir,
                                const char *name, const void *bytes, size_t size);

/**
 * Read the good one of the two, and mend the other one if it is damaged, which is logged. If it
 * cannot be mended, because the disk is full for example, it stays as it is.
 *
 * Returns  *ret_bytes, as disk_read_all() does
 * Errors   ERR_NOT_FOUND: there is neither; ERR_CORRUPT: both are damaged; ERR_VERSION, ERR_IO,
 *          ERR_NO_MEMORY
 */
MUST_CHECK enum err twin_load(const struct disk *disk, const char *dir, const char *name,
                              size_t max, twin_check check, uint8_t **ret_bytes, size_t *ret_size);

/** Check that file and copy exist and are good. For scrubs; the owner of the file then saves it
 * again. ERR_CORRUPT: one is missing or damaged, and the detail names it; ERR_NOT_FOUND: there is
 * neither. */
MUST_CHECK enum err twin_verify(const struct disk *disk, const char *dir, const char *name,
                                size_t max, twin_check check);

#endif
