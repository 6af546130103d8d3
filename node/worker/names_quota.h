/*
 * names_quota.h - the quotas (storage/base/quota.h) for the names of tables and fields.
 *
 * The capacity is the budget of names_budget.h, or SCHEMA_FIELDS_MAX if the site is closer to that
 * limit.
 *
 * Memory   A census has a fixed size, and needs 48 KiB while it is taken. Without that memory, the
 *          previous census stays in force.
 * Thread   The one that owns the map of field types.
 */
#ifndef NODE_WORKER_NAMES_QUOTA_H
#define NODE_WORKER_NAMES_QUOTA_H

#include "client/common/meta/field_types.h"
#include "storage/base/quota.h"

struct node;

/** A zeroed struct is valid. */
struct names_quota {
    /* The state that the census describes, with `used` rounded down to a step. */
    struct quota_space basis;
    struct quota_census census;
    struct quota_usage usage;
};

/** Take a new census if the names have changed by a step. A census reads all names once. */
void names_quota_follow(struct names_quota *quota, const struct node *node,
                        const struct field_types *names);

/** Check that this field may be added. ERR_LIMIT: *ret_group is the group that is full. */
MUST_CHECK enum err names_quota_check(const struct names_quota *quota, struct slice table_key,
                                      struct slice field, uint64_t *ret_group);

#endif
