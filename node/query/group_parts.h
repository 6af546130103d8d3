/*
 * group_parts.h - cuts the groups of a query into parts that fit memory, in their order.
 *
 *     all  -->  dc = a|b   dc = c|d  -->  dc = c, host = 1|2|3   dc = c, host = 4|5   dc = d
 *
 * At first all groups are one part. A part that is too large is cut by the values of the first tag,
 * which the shards list. If one value is too large, it is cut by the next tag. A part is a few more
 * conditions, so the shards find it by their index.
 *
 * Memory   The values of each tag that is cut by.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_GROUP_PARTS_H
#define NODE_QUERY_GROUP_PARTS_H

#include "node/query/arena.h"
#include "node/query/job.h"

struct group_parts_cut {
    struct arena arena;
    struct slice *values; /* In the order of the parts. One is "", for series without the tag. */
    uint32_t count;
    uint32_t at, taken; /* Those of the current part. */
    uint32_t width;     /* The most of a part. */
    char *pattern;      /* The condition for them. */
    size_t pattern_room;
};

/** Zeroed, but for the first three members, it is at the only part. */
struct group_parts {
    struct query *query;     /* Borrowed. Conditions are put behind those that it has. */
    const char *const *tags; /* Borrowed: all that it groups by, then NULL. */
    bool descending;

    struct group_parts_cut cuts[QUERY_TAGS_MAX];
    uint32_t depth;
    struct job_ask list;
};

/** Free its memory, and take its conditions back. It is at the only part again. */
void group_parts_reset(struct group_parts *parts, struct job_env *env);

/** Whether group_parts_cut() may be called. */
bool group_parts_can_cut(const struct group_parts *parts);
/** Whether it would need no further list of values. */
bool group_parts_can_narrow(const struct group_parts *parts);
/** Keep only the start of the part. JOB_MORE: done; JOB_ASK: call group_parts_take() next. */
enum job_next group_parts_cut(struct group_parts *parts, struct job_env *env);
/** ERR_LIMIT: the values do not fit; ERR_BUSY, ERR_NO_MEMORY. */
MUST_CHECK enum err group_parts_take(struct group_parts *parts, struct job_env *env);

/** Go to the next part, after one whose points took `bytes`. False: none; it is reset. */
bool group_parts_next(struct group_parts *parts, uint64_t bytes);

#endif
