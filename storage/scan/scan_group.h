/*
 * scan_group.h - put a series, and its last values, into its group of an aggregate.
 *
 * Thread   That of the aggregate.
 */
#ifndef STORAGE_SCAN_SCAN_GROUP_H
#define STORAGE_SCAN_SCAN_GROUP_H

#include "storage/last_values/last_cache.h"
#include "storage/scan/scan.h"

/** Find or add the group of a series. ERR_CORRUPT, ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err scan_group_find(const struct catalog_view *view, const struct query *query,
                                    uint32_t id, struct aggregate *into, uint32_t *ret_group);

/** Whether the query skips this value, so that an older one counts. */
bool scan_group_skips(const struct query *query, const struct last_value *value);

/** Add a value to an aggregate of QUERY_LAST. ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err scan_group_add_last(struct aggregate *into, uint32_t group, uint32_t field,
                                        const struct last_value *value);

#endif
