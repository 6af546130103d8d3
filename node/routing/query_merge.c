#include "node/routing/query_merge.h"
#include "node/worker/query_pool.h"

#include <string.h>

#include "storage/base/check.h"

enum { AT_ONCE_BYTES = 32 * 1024 }; /* So much is merged and finished in about 0.1 ms. */

/* NULL: the list is empty. */
static struct buf *take_part(struct bytes *parts)
{
    struct buf *part = NULL;

    if (parts->size > 0) {
        parts->size -= sizeof(struct buf *);
        memcpy(&part, parts->data + parts->size, sizeof(struct buf *));
    }
    return part;
}

void query_merge_fini(struct query_merge *merge)
{
    CHECK(!merge->in_pool);
    while (merge->waiting.size > 0)
        buf_unref(take_part(&merge->waiting));
    bytes_fini(&merge->waiting);
    aggregate_free(merge->aggregate);
    columns_fini(&merge->result);
    bytes_fini(&merge->encoded);
}

enum err query_merge_add(struct query_merge *merge, struct buf *part)
{
    bytes_put(&merge->waiting, &part, sizeof(struct buf *));
    if (merge->waiting.failed)
        return err_set(ERR_NO_MEMORY, "a part of an aggregate");
    merge->bytes += buf_ref(part)->size;
    return ERR_OK;
}

static void work(struct pool_job *job)
{
    struct query_merge *merge = CONTAINER_OF(job, struct query_merge, job);
    struct buf *part;

    while ((part = take_part(&merge->merging)) != NULL) {
        if (merge->err == ERR_OK)
            merge->err = aggregate_merge(merge->aggregate, part->bytes, part->size);
        buf_unref(part);
    }
    bytes_fini(&merge->merging);
    if (merge->err == ERR_OK && merge->finishes)
        merge->err = aggregate_finish(merge->aggregate, &merge->result);
    if (merge->err != ERR_OK)
        err_save(&merge->note, merge->err);
    else if (!merge->finishes)
        return;
    aggregate_free(merge->aggregate);
    merge->aggregate = NULL;
    if (merge->encodes && merge->result.rows > 0)
        columns_encode(&merge->result, &merge->encoded);
}

static void worked(struct pool_job *job)
{
    struct query_merge *merge = CONTAINER_OF(job, struct query_merge, job);

    merge->in_pool = false;
    merge->wake(merge);
}

enum err query_merge_run(struct query_merge *merge, bool all)
{
    if (!merge->in_pool && merge->aggregate != NULL && (all || merge->waiting.size > 0)) {
        merge->merging = merge->waiting;
        merge->waiting = (struct bytes){0};
        merge->finishes = all;
        merge->job = (struct pool_job){.run = work, .done = worked};
        merge->in_pool = merge->bytes > AT_ONCE_BYTES;
        if (merge->in_pool)
            query_pool_run(merge->worker, QUERY_LANE_STEPS, &merge->job);
        else
            work(&merge->job);
    }
    return merge->in_pool || merge->err == ERR_OK ? ERR_OK : err_restore(&merge->note);
}
