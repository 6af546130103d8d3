/*
 * Blocks that the shard has rejected because of some of their series. They are rewritten and sent
 * again, so that the other rows are not affected.
 */
#include <stdlib.h>

#include "client/common/protocol/series_limit.h"
#include "node/worker/mail_queue.h"
#include "node/write/ingest/block_sender_internal.h"

/* Take over the fresh series of a copy of the block, and overwrite the copy's list of them. Keys
 * that replace IDs get no tag, so the cache learns their new IDs from a later block. */
static void take_fresh(struct sent_block *block, const struct block_trimmed *copy)
{
    CHECK(copy->fresh_count <= block->series_count);
    for (uint32_t i = 0; i < copy->fresh_count; i++)
        copy->fresh[i] = copy->fresh[i] < block->fresh_count ? block->handles[copy->fresh[i]]
                                                             : block->series_count;
    for (uint32_t i = 0; i < copy->fresh_count; i++) {
        block->handles[i] = copy->fresh[i];
        block->fresh[i] =
            copy->fresh[i] < block->series_count ? block->series[copy->fresh[i]].cache_tag : 0;
    }
    block->fresh_count = copy->fresh_count;
}

/* ---- Series above a limit ------------------------------------------------------------------ */

/* Report the rows of the series that have `rejected` set, and keep the series of `rest`. ERR_END:
 * one of them had an ID at first, so it is not known which rows are its own. */
static enum err reject_series(struct sent_block *block, const bool *rejected,
                              const struct block_trimmed *rest, const struct answer *response)
{
    const struct fresh_row *rows = (const void *)block->fresh_rows.data;
    size_t row_count = block->share_count > 0 ? block->fresh_rows.size / sizeof *rows : 0;
    bool *is_rejected = calloc(block->series_count + 1u, sizeof *is_rejected);

    if (is_rejected == NULL)
        return err_set(ERR_NO_MEMORY, "%u series of a block", block->series_count);
    for (uint32_t i = 0; i < block->fresh_count; i++)
        is_rejected[block->handles[i]] |= rejected[i];
    if (is_rejected[block->series_count]) {
        free(is_rejected);
        return ERR_END;
    }
    for (size_t i = 0; i < row_count; i++) {
        struct block_share *share = &block->shares[rows[i].share];

        if (!is_rejected[rows[i].handle])
            continue;
        share->rows--;
        block->sender->rejected(share->request, rows[i].line,
                                block->series[rows[i].handle].cache_tag, response);
    }
    take_fresh(block, rest);
    free(is_rejected);
    return ERR_OK;
}

/* The rest goes again without a pause, since other requests wait for it. */
bool block_sender_trim(struct sent_block *block, const struct write_request *request)
{
    const struct answer *response = &request->route.answer;
    struct series_limit limit = {request->ids, request->id_count, response->fitting,
                                 response->reason, response->about};
    struct block_trimmed rest;
    bool *rejected;
    enum err err = series_limit_trim(&limit, block->entry, &rejected, &rest);

    if (err != ERR_OK)
        return false;
    err = reject_series(block, rejected, &rest, response);
    free(rejected);
    free(rest.fresh);
    if (err != ERR_OK) {
        buf_unref(rest.buf);
    } else if (rest.rows == 0) {
        block_sender_withdraw(block, &(struct answer){.code = ERR_OK});
    } else {
        block_sender_replace_entry(block, rest.buf);
        sender_answered(&block->sender->sender, &block->item, SENDER_LATER, 0);
    }
    return err == ERR_OK;
}

/* ---- Forgotten series ---------------------------------------------------------------------- */

struct missing_key {
    uint64_t cache_tag; /* First, for array_compare_u64(). */
    uint32_t at;        /* The position of its ID in the list. */
};

static void find_evicted(const struct block_sender *sender, struct missing_key *missing,
                         uint32_t count, struct forgotten_ids *list)
{
    struct slice key;
    uint64_t tag;
    size_t at = 0;

    qsort(missing, count, sizeof *missing, array_compare_u64);
    while (evicted_keys_next(&sender->evicted, &at, &tag, &key)) {
        const struct missing_key *found =
            bsearch(&tag, missing, count, sizeof *missing, array_compare_u64);

        if (found != NULL)
            forgotten_ids_set_key(list, found->at, key);
    }
}

/* Add the keys of those series that are listed, and stop using their IDs. */
static void find_keys(struct block_sender *sender, const struct block_series *series,
                      uint32_t count, struct forgotten_ids *list)
{
    struct missing_key *missing = malloc((count + 1u) * sizeof *missing);
    uint32_t missing_count = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = forgotten_ids_find(list, series[i].id);
        struct slice key;

        if (at == list->count || series[i].cache_tag == 0)
            continue;
        key = sender->forget_id(sender->ctx, series[i].cache_tag, series[i].id);
        if (key.data != NULL)
            forgotten_ids_set_key(list, at, key);
        else if (missing != NULL)
            missing[missing_count++] = (struct missing_key){series[i].cache_tag, at};
    }
    if (missing_count > 0)
        find_evicted(sender, missing, missing_count, list);
    free(missing);
}

/* The search for the keys of a block's forgotten IDs. It belongs to the worker that has it. */
struct key_search {
    struct sent_block *block;
    struct forgotten_ids list;
    struct block_batch *batch; /* The batch whose worker has the search. */
    uint32_t batches_done;
};

/* The requests can retry, because their series now have no IDs in the cache. */
static void fail_search(struct sent_block *block)
{
    struct answer response = {0};

    answer_set(&response, ERR_UNAVAILABLE, 0, 1000);
    block_sender_withdraw(block, &response);
}

static void finish_search(struct key_search *search)
{
    struct sent_block *block = search->block;
    struct block_sender *sender = block->sender;
    struct block_trimmed copy;

    if (forgotten_ids_replace(&search->list, block->entry, &copy) == ERR_OK) {
        take_fresh(block, &copy);
        free(copy.fresh);
        block_sender_replace_entry(block, copy.buf);
        sender_answered(&sender->sender, &block->item, SENDER_LATER, 0);
    } else {
        fail_search(block);
    }
    forgotten_ids_fini(&search->list);
    free(search);
    sender->worker->requests--;
    block_sender_free_left(sender);
}

static void search_batch(struct worker *worker, void *arg);

/* A closing worker may return the batches meanwhile, but that mail arrives after the search. */
static void continue_search(struct worker *worker, void *arg)
{
    struct key_search *search = arg;

    search->batch = search->block->gathered;
    for (uint32_t i = 0; i < search->batches_done && search->batch != NULL; i++)
        search->batch = search->batch->next;
    if (search->batch == NULL)
        finish_search(search);
    else
        mail_queue_add(worker, search->batch->origin->worker, search_batch, search);
}

/* On the worker that the batch is from. */
static void search_batch(struct worker *worker, void *arg)
{
    struct key_search *search = arg;
    struct block_batch *batch = search->batch;

    CHECK(batch->is_in_flight);
    find_keys(batch->origin, batch->series, batch->series_count, &search->list);
    search->batches_done++;
    mail_queue_add(worker, search->block->sender->worker, continue_search, search);
}

void block_sender_find_keys(struct sent_block *block, const struct write_request *request)
{
    struct block_sender *sender = block->sender;
    struct key_search *search = calloc(1, sizeof *search);
    enum err err = search == NULL
                       ? err_set(ERR_NO_MEMORY, "no memory for the keys of forgotten series")
                       : forgotten_ids_init(&search->list, request->ids, request->id_count);

    if (search == NULL || err != ERR_OK) {
        free(search);
        fail_search(block);
        return;
    }
    search->block = block;
    sender->worker->requests++;
    find_keys(sender, block->series, block->series_count, &search->list);
    continue_search(sender->worker, search);
}
