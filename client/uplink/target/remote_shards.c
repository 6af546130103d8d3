/* remote_shards.c - tracks the blocks on their way to the shards of the center, until each is
 * stored or its values are refused. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/forgotten_ids.h"
#include "client/common/protocol/message.h"
#include "client/uplink/target/remote_internal.h"
#include "client/uplink/target/target_page.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/block/block_builder.h"
#include "storage/block/block_reader.h"

#define CUTOFF_NS UINT64_C(60000000000) /* How long a cutoff is trusted. Retention may change. */

enum { WINDOW = 64 }; /* Blocks in flight for one shard. */

struct flight {
    struct sender_item item; /* Must be first, so that a pointer to it can be cast to the flight. */
    struct batch *batch;     /* Owned. */
    uint64_t page;           /* The first page whose rows the block may contain. */
    uint64_t request;        /* 0 while no response is awaited. */
    uint32_t bytes;          /* As counted in flight_bytes. */
    struct pace_stamp stamp;
};

static struct flight *flight_of(struct sender_item *item)
{
    return (struct flight *)item;
}

static enum err fenced(uint32_t shard)
{
    return err_set(ERR_SEQUENCE,
                   "another sender has claimed this uplink at the center, or shard %u there has "
                   "forgotten it after a pause",
                   shard);
}

/* ---- The previous claim -------------------------------------------------------------------- */

/* Prepare a request that stores an empty block in the epoch of the receipt. A shard refuses it if
 * it lacks the preceding entry, and otherwise takes it as the next entry or as a duplicate. */
static enum err prepare_probe(const struct remote_receipt *receipt, uint32_t shard,
                              uint64_t sequence, struct remote_call *call)
{
    struct entry_header header = {.kind = ENTRY_BLOCK,
                                  .producer = receipt->producer,
                                  .epoch = receipt->epoch,
                                  .shard = shard,
                                  .sequence = sequence};
    struct buf *entry = NULL;
    enum err err = block_builder_empty(sizeof header, &entry);

    bytes_fini(&call->request);
    bytes_fini(&call->response);
    *call = (struct remote_call){.type = FRAME_WRITE, .tolerated = ERR_SEQUENCE};
    if (err == ERR_OK)
        err = entry_write_header(&entry, &header);
    if (err == ERR_OK)
        bytes_put(&call->request, entry->bytes, entry->size);
    buf_unref(entry);
    return err;
}

/* A shard that refuses the successor of its last acknowledged entry has lost entries, has forgotten
 * the producer, or has seen a later claim. Only in the first case does it accept number 2. */
static enum err probe_shards(struct remote *remote, struct remote_call *calls)
{
    const struct remote_receipt *receipt = remote->receipt;
    uint32_t count = 0, refused = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < receipt->shard_count && err == ERR_OK; i++)
        if (receipt->sequences[i] > 1)
            err = prepare_probe(receipt, i, receipt->sequences[i] + 1, &calls[count++]);
    if (err == ERR_OK)
        err = remote_connection_call(remote->conn, calls, count);
    for (uint32_t i = 0, at = 0; i < receipt->shard_count && err == ERR_OK; i++)
        if (receipt->sequences[i] > 1 && calls[at++].was_refused)
            err = prepare_probe(receipt, i, 2, &calls[refused++]);
    if (err == ERR_OK)
        err = remote_connection_call(remote->conn, calls, refused);
    for (uint32_t i = 0; i < refused; i++)
        remote->target.state.has_lost_pages |= calls[i].done && !calls[i].was_refused;
    return err;
}

enum err remote_shards_check_receipt(struct remote *remote)
{
    const struct remote_receipt *receipt = remote->receipt;
    struct remote_call *calls;
    enum err err;

    /* The marks themselves show it if the center is another one. */
    if (receipt == NULL || receipt->producer != remote->producer ||
        receipt->shard_count != remote->shard_count)
        return ERR_OK;
    calls = calloc(receipt->shard_count, sizeof *calls);
    if (calls == NULL)
        return err_set(ERR_NO_MEMORY, "%u shards", receipt->shard_count);
    err = probe_shards(remote, calls);
    for (uint32_t i = 0; i < receipt->shard_count; i++) {
        bytes_fini(&calls[i].request);
        bytes_fini(&calls[i].response);
    }
    free(calls);
    return err;
}

/* ---- Opening and closing ------------------------------------------------------------------- */

static enum err open_epoch(struct remote *remote, struct remote_call *calls)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < remote->shard_count && err == ERR_OK; i++) {
        struct sender *sender = &remote->shards[i].sender;
        struct buf *entry = NULL;

        sender_init(sender, WINDOW);
        sender->epoch = remote->epoch;
        sender->opened = true;
        calls[i].type = FRAME_WRITE;
        err = sender_opening(sender, remote->producer, i, &entry);
        if (err == ERR_OK)
            bytes_put(&calls[i].request, entry->bytes, entry->size);
        buf_unref(entry);
    }
    return err == ERR_OK ? remote_connection_call(remote->conn, calls, remote->shard_count) : err;
}

enum err remote_shards_open(struct remote *remote)
{
    struct remote_call *calls = calloc(remote->shard_count, sizeof *calls);
    enum err err;

    CHECK(remote->shards == NULL);
    remote->shards = calloc(remote->shard_count, sizeof *remote->shards);
    free(remote->receipt);
    remote->receipt = calloc(1, sizeof *remote->receipt + remote->shard_count * sizeof(uint64_t));
    if (calls == NULL || remote->shards == NULL || remote->receipt == NULL) {
        free(calls);
        return err_set(ERR_NO_MEMORY, "%u shards", remote->shard_count);
    }
    *remote->receipt = (struct remote_receipt){
        .producer = remote->producer, .epoch = remote->epoch, .shard_count = remote->shard_count};
    err = open_epoch(remote, calls);
    for (uint32_t i = 0; i < remote->shard_count; i++) {
        bytes_fini(&calls[i].request);
        bytes_fini(&calls[i].response);
    }
    free(calls);
    return err == ERR_SEQUENCE ? err_wrap(err, "another sender has claimed this uplink") : err;
}

static void free_flight(struct remote *remote, struct flight *flight)
{
    remote->flight_bytes -= flight->bytes;
    batch_free(flight->batch);
    free(flight);
}

void remote_shards_close(struct remote *remote)
{
    for (uint32_t i = 0; remote->shards != NULL && i < remote->shard_count; i++) {
        struct sender_item *next;

        for (struct sender_item *item = remote->shards[i].sender.first; item; item = next) {
            next = item->next;
            free_flight(remote, flight_of(item));
        }
    }
    CHECK(remote->flight_bytes == 0);
    free(remote->shards);
    remote->shards = NULL;
    remote->flights_sent = 0;
    remote->failure.code = ERR_OK;
}

uint64_t remote_shards_sequence(const struct remote *remote, uint32_t shard)
{
    /* The entry that opens the epoch is number 1. */
    return remote->shards[shard].sender.stored + 1;
}

/* ---- Sending ------------------------------------------------------------------------------- */

void remote_shards_add(void *ctx, struct batch *batch)
{
    struct remote *remote = ctx;
    struct flight *flight = batch->entry == NULL ? NULL : calloc(1, sizeof *flight);

    if (flight == NULL) {
        if (batch->entry == NULL)
            remote->failure = batch->failed;
        else
            err_save(&remote->failure, err_set(ERR_NO_MEMORY, "a block for the center"));
        batch_free(batch);
        return;
    }
    flight->batch = batch;
    flight->page = remote->collected_page;
    flight->bytes = batch->entry->size + (uint32_t)sizeof(struct frame_header);
    remote->flight_bytes += flight->bytes;
    sender_add(&remote->shards[batch->shard].sender, &flight->item);
}

void remote_shards_settle(struct remote *remote)
{
    struct target_state *state = &remote->target.state;
    uint64_t open = remote->collected_page != 0 ? remote->collected_page : state->written + 1;

    if (remote->failure.code != ERR_OK) /* A block was lost, and it is unknown of which page. */
        return;
    for (uint32_t i = 0; i < remote->shard_count; i++) {
        struct sender_item *first = remote->shards[i].sender.first;

        if (first != NULL && flight_of(first)->page < open)
            open = flight_of(first)->page;
    }
    CHECK(open > state->settled);
    state->settled = open - 1;
}

static enum err send_flight(struct remote *remote, struct flight *flight, uint64_t now_ns)
{
    struct batch *batch = flight->batch;
    struct entry_header header = {.kind = ENTRY_BLOCK,
                                  .producer = remote->producer,
                                  .epoch = remote->epoch,
                                  .shard = batch->shard,
                                  .sequence = sender_sequence(&flight->item)};
    enum err err = entry_write_header(&batch->entry, &header);

    if (err != ERR_OK)
        return err;
    flight->request = (batch->shard + 1) * REMOTE_CONNECTION_OWNED + ++remote->requests;
    flight->stamp = pace_stamp(&remote->pace, remote->flights_sent++ == 0, now_ns);
    remote_connection_send(remote->conn, FRAME_WRITE, flight->request, batch->entry->bytes,
                           batch->entry->size);
    return ERR_OK;
}

/* Whether a shard's first block has timed out. The connection's own timeout cannot detect that,
 * because the responses of the other shards count as progress. */
static bool hangs(const struct remote *remote, struct sender_item *first)
{
    return first != NULL && flight_of(first)->request != 0 &&
           remote->newest_ns > flight_of(first)->stamp.sent_ns + remote->target.options.timeout_ns;
}

enum err remote_shards_turn(void *ctx, uint64_t *wake_ns, bool *awaits)
{
    struct remote *remote = ctx;
    uint64_t now_ns = clk_now_ns();
    enum err err = remote->failure.code == ERR_OK ? ERR_OK : err_restore(&remote->failure);

    for (uint32_t i = 0; remote->shards != NULL && i < remote->shard_count && err == ERR_OK; i++) {
        struct sender *sender = &remote->shards[i].sender;
        struct sender_item *item;

        while (err == ERR_OK && (item = sender_next(sender, now_ns)) != NULL)
            err = send_flight(remote, flight_of(item), now_ns);
        if (sender->first != NULL && sender->sent == 0 && sender->retry_at < *wake_ns)
            *wake_ns = sender->retry_at;
        if (hangs(remote, sender->first))
            err = err_set(ERR_TIMEOUT, "shard %u of the center does not respond", i);
    }
    *awaits |= remote->flights_sent > 0;
    return err;
}

/* ---- Rows that the center does not take ---------------------------------------------------- */

/* Which rows of a block are refused: either those up to `last_ns`, or those of some new series. */
struct refused {
    int64_t last_ns;
    /* A flag for each new series of the block; NULL if the rows are chosen by time. */
    const bool *fresh;
    uint32_t known; /* The number of series that come before the new ones. */
};

/* Set a flag for each refused row of a section. */
static enum err find_refused(struct block *block, uint32_t at, const struct refused *refused,
                             const int64_t *times_ns, bool *ret_flags)
{
    const struct block_section *section = block_section(block, at);
    uint32_t *places = calloc(2 * (size_t)section->runs + 1, sizeof *places), *counts;
    enum err err;

    if (places == NULL)
        return err_set(ERR_NO_MEMORY, "rows that were refused");
    counts = places + section->runs;
    err = block_read_runs(block, at, places, counts);
    for (uint32_t run = 0, row = 0; run < section->runs && err == ERR_OK; run++) {
        for (uint32_t end = row + counts[run]; row < end; row++)
            ret_flags[row] =
                refused->fresh == NULL
                    ? times_ns[row] <= refused->last_ns
                    : places[run] >= refused->known && refused->fresh[places[run] - refused->known];
    }
    free(places);
    return err;
}

/* Report the refused values of a section. */
static enum err refuse_section(struct remote *remote, struct block *block, uint32_t at,
                               const struct refused *refused, struct target_refusal refusal)
{
    const struct block_section *section = block_section(block, at);
    struct reader key = reader_on(section->table_key, section->table_key_size);
    int64_t *times_ns = calloc(section->rows + 1, sizeof *times_ns);
    uint64_t *values = calloc(section->rows + 1, sizeof *values);
    uint8_t *present = calloc(section->rows + 1, 1);
    bool *flags = calloc(section->rows + 1, sizeof *flags);
    const char *strings;
    enum err err = times_ns && values && present && flags
                       ? block_read_times(block, at, times_ns)
                       : err_set(ERR_NO_MEMORY, "rows that were refused");

    if (err == ERR_OK && times_ns && flags)
        err = find_refused(block, at, refused, times_ns, flags);
    for (uint32_t field = 0;
         field < section->fields && present && times_ns && flags && err == ERR_OK; field++) {
        err = block_read_field(block, at, field, present, values, &strings);
        for (uint32_t row = 0; row < section->rows && err == ERR_OK; row++)
            if (present[row] && flags[row] &&
                target_page_is_value(block_field(block, at, field)->type, values[row]))
                target_page_widen(&refusal, times_ns[row], 1);
    }
    (void)reader_slice(&key, NAME_SIZE_MAX);
    refusal.table = reader_slice(&key, NAME_SIZE_MAX);
    if (err == ERR_OK && refusal.values > 0)
        target_refuse(&remote->target, &refusal);
    free(times_ns);
    free(values);
    free(present);
    free(flags);
    return err;
}

static struct block_view view_of(const struct batch *batch)
{
    return block_view_again(batch->entry->bytes + sizeof(struct entry_header),
                            batch->entry->size - sizeof(struct entry_header));
}

/* Replace a batch with an empty block. It cannot just be dropped, because later blocks depend on
 * its sequence number. */
static enum err empty(struct batch *batch)
{
    struct buf *entry;
    enum err err = block_builder_empty(sizeof(struct entry_header), &entry);

    if (err != ERR_OK)
        return err;
    buf_unref(batch->entry);
    batch->entry = entry;
    batch->fresh_count = batch->rows = batch->points = 0;
    return ERR_OK;
}

/* Report the refused rows of a block, with this thread's error as the text. */
static enum err report_rows(struct remote *remote, const struct block_view *view,
                            const struct refused *refused, enum target_reason reason)
{
    struct block *block = NULL;
    struct err_note why;
    enum err err;

    err_save(&why, ERR_INVALID);
    err = block_load(view, &block);
    for (uint32_t i = 0; err == ERR_OK && i < block_sections(block); i++)
        err = refuse_section(remote, block, i, refused,
                             (struct target_refusal){.reason = reason, .text = why.detail});
    block_free(block);
    return err;
}

/* Report the rows up to `last_ns` with this thread's error, and take them out of the batch. */
static enum err refuse_rows(struct remote *remote, struct batch *batch, int64_t last_ns)
{
    struct block_view view = view_of(batch);
    struct batch *old = NULL;
    enum err err;

    if (view.header.rows == 0 || view.header.time_min_ns > last_ns)
        return err_wrap(ERR_INVALID, "the block has no such rows");
    err = report_rows(remote, &view, &(struct refused){.last_ns = last_ns}, TARGET_TOO_OLD);
    if (err != ERR_OK)
        return err;
    if (view.header.time_max_ns <= last_ns)
        return empty(batch);
    err = batch_split(batch, last_ns + 1, &old);
    batch_free(old);
    return err;
}

/* Report and take out the new series of a group that has reached its quota. Waiting for the quota
 * would let one device stop the rows of all others. */
static enum err refuse_group(struct remote *remote, struct batch *batch,
                             const struct message_error *error)
{
    struct series_limit limit = {error->ids, error->id_count, error->fitting, error->reason,
                                 error->about};
    struct block_view view = view_of(batch);
    struct batch *part = NULL;
    struct block_trimmed rest;
    bool *fresh;
    enum err err = series_limit_trim(&limit, batch->entry, &fresh, &rest);

    if (err != ERR_OK)
        return err == ERR_END ? ERR_LIMIT : err;
    err = report_rows(remote, &view, &(struct refused){.fresh = fresh, .known = view.header.known},
                      TARGET_REJECTED);
    if (err == ERR_OK)
        err = rest.rows == 0 ? empty(batch) : batch_split_at_limit(batch, &limit, &part);
    batch_free(part);
    buf_unref(rest.buf);
    free(rest.fresh);
    free(fresh);
    return err;
}

/* ---- Responses ----------------------------------------------------------------------------- */

/* Decide when to retry a block, or return the error that ends the claim. The error's detail is
 * already set. */
static enum err postpone(struct remote *remote, struct remote_shard *shard,
                         const struct message_error *error, enum err code, uint64_t *ret_retry_ns)
{
    uint64_t now_ns = clk_now_ns();

    if (sender_answer_of(code, error->retry_ms) == SENDER_REFUSED || code == ERR_DISK_FULL) {
        remote->types_changed |= code == ERR_TYPE_CONFLICT;
        return code;
    }
    if (sender_is_paused(&shard->sender)) /* Blocks that fail together count as one failure. */
        return ERR_OK;
    if (shard->failures++ == 0)
        shard->failing_ns = now_ns;
    /* A rate limit says when to retry. Backing off further would leave the whole allowance to the
     * other shards. */
    *ret_retry_ns =
        now_ns + remote_connection_delay_ns(
                     error->reason == REASON_CLIENT_LIMIT ? 1 : shard->failures, error->retry_ms);
    return now_ns - shard->failing_ns > remote->target.options.timeout_ns ? code : ERR_OK;
}

static enum err take_error(struct remote *remote, struct flight *flight, const uint8_t *payload,
                           size_t size)
{
    struct remote_shard *shard = &remote->shards[flight->batch->shard];
    enum sender_answer outcome = SENDER_LATER;
    struct message_error error;
    uint64_t retry_ns = 0;
    enum err err = message_get_error(payload, size, &error);

    if (err != ERR_OK)
        return err;
    err = remote_connection_error(&error);
    if (err == ERR_TOO_OLD && error.cutoff_ns > INT64_MIN) {
        shard->cutoff_ns = error.cutoff_ns;
        shard->cutoff_ends_ns = clk_now_ns() + CUTOFF_NS;
        err = refuse_rows(remote, flight->batch, error.cutoff_ns - 1);
    } else if (err == ERR_LIMIT && error.reason == REASON_QUOTA) {
        err = refuse_group(remote, flight->batch, &error);
    } else if (forgotten_ids_are_listed(err, error.reason)) {
        err = batch_replace_ids(flight->batch, error.ids, error.id_count);
    } else {
        outcome = sender_answer_of(err, error.retry_ms);
        err = postpone(remote, shard, &error, err, &retry_ns);
    }
    if (err != ERR_OK)
        return err;
    sender_answered(&shard->sender, &flight->item, outcome, retry_ns);
    return shard->sender.gap ? fenced(flight->batch->shard) : ERR_OK;
}

static enum err take_stored(struct remote *remote, struct flight *flight, const uint8_t *payload,
                            size_t size)
{
    struct batch *batch = flight->batch;
    struct remote_shard *shard = &remote->shards[batch->shard];
    struct message_write_ok ok;
    enum err err = message_get_write_ok(payload, size, &ok);

    if (err != ERR_OK)
        return err;
    if (ok.shard != batch->shard || ok.sequence != sender_sequence(&flight->item))
        return err_set(ERR_INVALID, "the center acknowledged another block than was sent");
    for (uint32_t i = 0; i < ok.id_count && ok.id_count == batch->fresh_count; i++) {
        uint32_t id;

        memcpy(&id, ok.ids + (size_t)i * sizeof id, sizeof id);
        names_set_id(batch->fresh[i], 0, id);
    }
    pace_acknowledged(&remote->pace, flight->stamp,
                      batch->entry->size + sizeof(struct frame_header), clk_now_ns());
    if (flight->stamp.sent_ns > remote->newest_ns)
        remote->newest_ns = flight->stamp.sent_ns;
    shard->failures = 0;
    if (ok.sequence > remote->receipt->sequences[batch->shard])
        remote->receipt->sequences[batch->shard] = ok.sequence;
    sender_answered(&shard->sender, &flight->item, SENDER_STORED, 0);
    return ERR_OK;
}

enum err remote_shards_take(void *ctx, const struct frame_header *header, const uint8_t *payload)
{
    struct remote *remote = ctx;
    uint64_t at = header->request / REMOTE_CONNECTION_OWNED - 1;
    struct sender *sender =
        remote->shards != NULL && at < remote->shard_count ? &remote->shards[at].sender : NULL;
    struct sender_item *item = sender != NULL ? sender->first : NULL;
    enum err err;

    while (item != NULL && flight_of(item)->request != header->request)
        item = item->next;
    if (item == NULL || (header->type != FRAME_WRITE_OK && header->type != FRAME_ERROR))
        return err_set(ERR_INVALID, "unexpected response of type %u to request %" PRIu64,
                       (unsigned)header->type, header->request);
    flight_of(item)->request = 0;
    remote->flights_sent--;
    err = header->type == FRAME_ERROR ? take_error(remote, flight_of(item), payload, header->size)
                                      : take_stored(remote, flight_of(item), payload, header->size);
    while ((item = sender_take_left(sender)) != NULL) {
        CHECK(item->stored);
        remote->target.state.values_stored += flight_of(item)->batch->points;
        free_flight(remote, flight_of(item));
    }
    remote_shards_settle(remote);
    return err;
}
