/*
 * list_page.h - reads a sorted list of tag values or series from the shards, a page at a time.
 *
 *     shard 0   a c f (more)
 *     shard 1   a b d g (more)    -->   a b c d e f, and the next page follows f
 *     shard 2   e
 *
 * Each shard returns its first items after the previous page. Their union is complete up to the
 * earliest item at which a shard has stopped, so the page ends there.
 *
 * Memory   A page takes up to about a quarter of what the job has left.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_LIST_PAGE_H
#define NODE_QUERY_CORE_LIST_PAGE_H

#include "node/query/core/arena.h"
#include "node/query/core/job.h"

/** A zeroed struct is at the start of an ascending list. */
struct list_page {
    bool descending;
    struct slice *texts; /* The items, distinct. They borrow from the results and the arena. */
    uint32_t count;
    bool has_more; /* Another page follows. */

    bool resumes;       /* This is not the first page. */
    struct bytes after; /* Owned: the last item of the previous page. */
    uint32_t shrinks;   /* How often a page was too large. */
};

/** Free the page's memory, and return to the start of a list. */
void list_page_reset(struct list_page *page);

/** Make a query for values or series request the page, if the site supports that. The query is one
 * of `queries` that run together. Only `wanted` items are needed, or all if that is 0. */
void list_page_request(const struct list_page *page, const struct job_env *env, uint32_t queries,
                       uint64_t wanted, struct query *query);

/** Merge the results into the page. The errors are their outcomes, and those of job_memory.h. */
MUST_CHECK enum err list_page_merge(struct list_page *page, const struct job_request *requests,
                                    uint32_t count, struct arena *arena);

/** After ERR_LIMIT, make pages smaller. Returns false if that cannot help this query. */
bool list_page_shrink(struct list_page *page, const struct query *query);

/** Go on to the page after the item `last`. ERR_NO_MEMORY. */
MUST_CHECK enum err list_page_resume(struct list_page *page, struct slice last);

#endif
