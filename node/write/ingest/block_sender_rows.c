/*
 * A sender's builder: it collects the rows of requests, and is cut into blocks.
 */
#include <stdlib.h>
#include <string.h>

#include "node/write/ingest/block_sender_internal.h"
#include "storage/base/integers.h"
#include "storage/block/block.h"

/* ---- Collecting ---------------------------------------------------------------------------- */

enum err block_sender_reserve_series(struct block_sender *sender)
{
    if (!ARRAY_GROW(sender->series, sender->series_capacity, sender->series_count, 1024))
        return err_set(ERR_NO_MEMORY, "%u series of a block", sender->series_count + 1);
    return ERR_OK;
}

enum err block_sender_series(struct block_sender *sender, const void *key, size_t key_size,
                             size_t table_key_size, uint32_t id, uint64_t cache_tag,
                             uint32_t *ret_handle)
{
    enum err err = block_sender_reserve_series(sender);

    if (err == ERR_OK)
        err = block_builder_add_series(sender->builder, key, key_size, table_key_size, id,
                                       ret_handle);
    if (err != ERR_OK)
        return err;
    CHECK(*ret_handle == sender->series_count); /* The builder numbers its series in order. */
    sender->series[sender->series_count++] =
        (struct block_series){cache_tag, id, (uint32_t)key_size};
    sender->key_bytes += (uint32_t)key_size;
    return ERR_OK;
}

void block_sender_resize(struct block_sender *sender, uint64_t now_ms)
{
    sender->cut_bytes = min_u64(throughput_block_bytes(&sender->throughput, sender->bytes, now_ms),
                                sender->cut_bytes_max);
}

enum err block_sender_make_space(struct block_sender *sender)
{
    sender->run.rows = 0;
    if (atomic_load_explicit(&sender->worker->node->disk_state.full, memory_order_relaxed))
        return err_set(ERR_DISK_FULL,
                       "this node's disk is full; free some space, or write to another node");
    if (sender->full)
        return err_set(ERR_DISK_FULL, "shard %u: the disk of a required replica is full",
                       sender->shard);
    if (block_builder_rows(sender->builder) < BLOCK_ROWS_MAX - 1 &&
        block_builder_bytes(sender->builder) < sender->cut_bytes &&
        sender->key_bytes < FORGOTTEN_IDS_KEY_BYTES)
        return ERR_OK;
    return block_sender_cut(sender);
}

static enum err reserve_share(struct block_sender *sender)
{
    if (!ARRAY_GROW(sender->shares, sender->share_capacity, sender->share_count, 16))
        return err_set(ERR_NO_MEMORY, "%u requests of a block", sender->share_count + 1);
    return ERR_OK;
}

static bool has_last_share(const struct block_sender *sender, const struct ingest_request *request)
{
    return sender->share_count > 0 && sender->shares[sender->share_count - 1].request == request;
}

/* Begin a share without rows, after reserve_share(). */
static void add_share(struct block_sender *sender, struct ingest_request *request, uint32_t line)
{
    if (!block_sender_has_rows(sender))
        sender->pending.since_ms = worker_now_ms();
    sender->read_ms = min_u64(sender->read_ms, sender->read_ms_of(request));
    sender->shares[sender->share_count++] =
        (struct block_share){.request = request, .shard = sender->shard, .first = line};
}

enum err block_sender_row(struct block_sender *sender, struct ingest_request *request,
                          uint32_t handle, uint32_t line)
{
    bool has_share = has_last_share(sender, request);
    uint32_t share = sender->share_count - has_share;

    if (!has_share && reserve_share(sender) != ERR_OK)
        return ERR_NO_MEMORY;
    if (block_sender_has_key(sender, handle)) {
        struct fresh_row row = {handle, share, line};

        bytes_put(&sender->fresh_rows, &row, sizeof row);
        if (sender->fresh_rows.failed) {
            sender->fresh_rows.failed = false;
            return err_set(ERR_NO_MEMORY, "rows of new series in a block");
        }
    }
    if (!has_share)
        add_share(sender, request, line);
    sender->shares[share].rows++;
    return ERR_OK;
}

/* About how many further rows of `count` numbers fill the block. It is at least 1. */
static uint64_t rows_until_cut(const struct block_sender *sender, uint32_t count)
{
    uint64_t bytes = min_u64(block_builder_bytes(sender->builder), sender->cut_bytes);

    return (sender->cut_bytes - bytes) / ((count + UINT64_C(1)) * sizeof(uint64_t)) + 1;
}

bool block_sender_begin_run(struct block_sender *sender, struct ingest_request *request,
                            uint64_t serial, uint32_t handle, uint32_t id,
                            const struct block_number *numbers, uint32_t count, uint32_t line)
{
    bool has_share = has_last_share(sender, request);
    struct block_run run;

    if (handle == sender->series_capacity || block_sender_has_key(sender, handle) ||
        (!has_share && reserve_share(sender) != ERR_OK))
        return false;
    run = block_builder_begin_run(sender->builder, handle, id, numbers, count);
    if (run.rows == 0)
        return false;
    if (!has_share)
        add_share(sender, request, line);
    /* block_sender_make_space() cuts a block one row before its limit. */
    sender->run.rows = min_u32(run.rows, BLOCK_ROWS_MAX - 1 - block_builder_rows(sender->builder));
    sender->run.rows = (uint32_t)min_u64(sender->run.rows, rows_until_cut(sender, count));
    sender->run.series_end = min_u32(run.series_end, sender->series_capacity);
    sender->run_serial = serial;
    CHECK(block_sender_run_takes(sender, serial, handle));
    return true;
}

/* ---- Cutting ------------------------------------------------------------------------------- */

bool block_sender_has_converted(const struct block_sender *sender)
{
    for (const struct block_batch *batch = sender->gathered; batch != NULL; batch = batch->next) {
        if (batch->has_converted)
            return true;
    }
    for (uint32_t i = 0; i < sender->share_count; i++) {
        if (sender->has_converted(sender->shares[i].request))
            return true;
    }
    return false;
}

void block_sender_reset(struct block_sender *sender)
{
    CHECK(sender->gathered == NULL);
    block_builder_reset(sender->builder);
    sender->run.rows = 0;
    sender->share_count = 0;
    sender->shares_timed = 0;
    sender->pending = BLOCK_PENDING_NONE;
    sender->read_ms = UINT64_MAX;
    sender->series_count = sender->key_bytes = 0;
    bytes_fini(&sender->fresh_rows);
    sender->round++;
}

void block_sender_fail(struct block_sender *sender, const struct answer *response)
{
    block_sender_settle(sender, sender->shares, sender->share_count, response);
    block_sender_finish_batches(sender, &sender->gathered, response);
    block_sender_reset(sender);
}

static enum err make_block(struct block_sender *sender, struct sent_block *block)
{
    struct block_header header;
    enum err err = ERR_NO_MEMORY;

    block->fresh = malloc((sender->series_count + 1u) * sizeof *block->fresh);
    block->handles = malloc((sender->series_count + 1u) * sizeof *block->handles);
    block->series = malloc((sender->series_count + 1u) * sizeof *block->series);
    if (block->handles != NULL && block->fresh != NULL && block->series != NULL)
        err = block_builder_finish(sender->builder, sizeof(struct entry_header), &block->entry,
                                   block->handles);
    else
        err = err_set(ERR_NO_MEMORY, "%u series of a block", sender->series_count);
    if (err == ERR_OK) {
        memcpy(&header, block->entry->bytes + sizeof(struct entry_header), sizeof header);
        CHECK(header.fresh <= sender->series_count);
        block->points = header.points;
        block->fresh_count = header.fresh;
        block->series_count = sender->series_count;
        memcpy(block->series, sender->series, sender->series_count * sizeof *block->series);
        for (uint32_t i = 0; i < header.fresh; i++)
            block->fresh[i] = sender->series[block->handles[i]].cache_tag;
    }
    return err;
}

enum err block_sender_cut(struct block_sender *sender)
{
    struct sent_block *block;
    enum err err;

    if (block_builder_rows(sender->builder) == 0) {
        block_sender_reset(sender); /* Drops series whose rows were taken back. */
        return ERR_OK;
    }
    block = calloc(1, sizeof *block);
    err = block == NULL ? err_set(ERR_NO_MEMORY, "a block") : make_block(sender, block);
    if (err == ERR_OK) {
        block->sender = sender;
        block->round = sender->round;
        block->has_converted = block_sender_has_converted(sender);
        block->read_ms = sender->read_ms;
        sender->oldest_ms = min_u64(sender->oldest_ms, block->read_ms);
        block->shares = sender->shares;
        block->share_count = sender->share_count;
        block->fresh_rows = sender->fresh_rows;
        block->gathered = sender->gathered;
        sender->gathered = NULL;
        sender_add(&sender->sender, &block->item);
        sender->bytes += block->entry->size + block->fresh_rows.size;
        sender->fresh_rows = (struct bytes){0};
        sender->shares = NULL;
        sender->share_capacity = 0;
        block_sender_reset(sender);
        block_sender_resize(sender, worker_now_ms());
    } else {
        struct answer response = {.code = err, .retry_ms = 1000};

        memcpy(response.text, err_detail(), sizeof response.text);
        block_sender_fail(sender, &response);
        if (block != NULL)
            block_sender_free_block(block);
    }
    return err;
}
