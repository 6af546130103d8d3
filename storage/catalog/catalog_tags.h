/*
 * catalog_tags.h - reads some tags of a series without writing out its key.
 *
 * Most of the time for a key goes to the tag with the most values, such as a serial number. A query
 * that groups by another tag does not need it.
 *
 * Thread   Any.
 */
#ifndef STORAGE_CATALOG_CATALOG_TAGS_H
#define STORAGE_CATALOG_CATALOG_TAGS_H

#include "storage/catalog/catalog.h"

/** As key_tag(), but it reads the key only up to that tag, and does not validate it. The catalog
 * has done that when it added the series. */
struct slice catalog_tags_find(struct slice key, const char *name);

/**
 * Get the values that key_tag() finds for these names in the key of a series. They borrow from the
 * view, or from `buffer`, which has CATALOG_KEY_ROOM bytes.
 *
 * Errors   ERR_CORRUPT
 */
MUST_CHECK enum err catalog_tags_get(const struct catalog_view *view, uint32_t id,
                                     const char *const *names, uint32_t count, char *buffer,
                                     struct slice *values);

#endif
