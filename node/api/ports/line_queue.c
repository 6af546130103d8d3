#include "node/api/ports/line_queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/formats/line_protocol.h"
#include "node/query/executor/database_list.h"
#include "node/site/audit/audit_tally.h"
#include "node/worker/gate.h"
#include "node/worker/memory.h"
#include "node/worker/open_writers.h"
#include "node/write/decode/decode_lines.h"
#include "storage/base/check.h"

enum {
    BUDGET_PARTS = 8, /* A port's queued text may take 1 / BUDGET_PARTS of the ingest budget. */
    BYTES_MAX = 32 * 1024 * 1024,
    PAUSE_MS = 200,
    REFUSALS_MAX = 3,
    SLOTS_BYTES_MAX = 4 * 1024 * 1024,
};

struct line_piece {
    struct line_queue *queue;
    struct line_piece *next, **link; /* `link` is set once the piece is in the list `tried`. */
    struct line_source source;
    void *owner;
    struct ingest_request *request; /* Owned; NULL while no attempt is in flight. */
    /* A permanent error, with which the piece ends at the next tick. */
    enum err refused;
    uint32_t refusals;   /* How often a shard has rejected a block with its rows. */
    uint32_t slot_bytes; /* The memory of its ingest request. */
    uint64_t again_ms;   /* When to retry. */
    /* The times for its lines, reserved when it arrived. The count is 0 if the time was unknown. */
    int64_t first_time_ns;
    uint64_t time_count;
    size_t size;
    char text[];
};

static void count_memory(struct line_queue *queue)
{
    memory_hold(BUDGET_INGEST, &queue->counted, queue->bytes + queue->slot_bytes);
}

/* ---- One piece ----------------------------------------------------------------------------- */

/* Move the oldest waiting piece to the end of the list `tried`. */
static struct line_piece *give_slot(struct line_queue *queue)
{
    struct line_piece *piece = queue->waiting;

    queue->waiting = piece->next;
    if (queue->waiting == NULL)
        queue->waiting_end = &queue->waiting;
    piece->next = NULL;
    piece->link = queue->tried_end;
    *queue->tried_end = piece;
    queue->tried_end = &piece->next;
    return piece;
}

static void end_piece(struct line_piece *piece, enum err err)
{
    struct line_queue *queue = piece->queue;
    void *owner = piece->owner;

    *piece->link = piece->next;
    if (piece->next != NULL)
        piece->next->link = piece->link;
    else
        queue->tried_end = piece->link;
    queue->slot_bytes -= piece->slot_bytes;
    queue->bytes -= sizeof *piece + piece->size;
    free(piece);
    if (owner != NULL)
        queue->ended(owner, err);
}

static bool is_transient(enum err err)
{
    return err == ERR_BUSY || err == ERR_UNAVAILABLE || err == ERR_NOT_LEADER ||
           err == ERR_TIMEOUT || err == ERR_CANCELED || err == ERR_DISK_FULL ||
           err == ERR_NO_MEMORY || err == ERR_NO_FILES || err == ERR_IO;
}

static void pause_piece(struct line_piece *piece, const char *why)
{
    piece->again_ms = worker_now_ms() + PAUSE_MS;
    log_every(10000, LOG_WARN, "port=%s writes are delayed: %s",
              line_source_transport(piece->source.transport), why);
}

/* Whether a piece is a datagram without any valid line, as one sent to the wrong port. */
static bool is_stray(const struct line_queue *queue, const struct ingest_result *result)
{
    for (uint32_t i = 0; i < result->error_count; i++) {
        if (result->errors[i].code != ERR_INVALID)
            return false;
    }
    return queue->transport == LINE_UDP && result->accepted == 0;
}

static void try_waiting(struct line_queue *queue);

static void done_cb(void *ctx, const struct ingest_result *result)
{
    struct line_piece *piece = ctx;
    struct line_queue *queue = piece->queue;

    piece->request = NULL;
    /* A shard rejects a whole block because of one row, which may be another sender's. By the next
     * attempt, the ingest has learned which lines to leave out. */
    if (is_transient(result->code) || ((result->code == ERR_LIMIT || result->code == ERR_TOO_OLD ||
                                        result->code == ERR_TYPE_CONFLICT) &&
                                       ++piece->refusals < REFUSALS_MAX)) {
        pause_piece(piece, result->text);
        return;
    }
    line_source_add(&piece->source, LINE_ROWS, result->accepted);
    line_source_add(&piece->source, LINE_REJECTED, result->rejected);
    if (result->code != ERR_OK)
        line_source_drop(&piece->source, piece->size, result->text);
    else if (result->error_count > 0)
        line_source_report(&piece->source, is_stray(queue, result) ? 0 : result->rejected,
                           "refused=%" PRIu64 " '%s': %s", result->rejected,
                           result->errors[0].original, result->errors[0].text);
    if (result->code == ERR_OK && result->accepted > 0)
        line_source_deliver(&piece->source);
    end_piece(piece, result->code);
    try_waiting(queue);
}

static enum err check_access(const struct line_queue *queue, struct allowance **ret_allowance)
{
    const struct worker *worker = queue->worker;
    const char *database = queue->options->database;
    enum err err;

    if (!worker_options(worker)->access.required)
        return ERR_OK;
    err =
        gate_check(worker, &queue->key, ACCESS_WRITER, (struct slice){database, strlen(database)});
    if (err != ERR_OK)
        return err_wrap(err, "grant the port permission with \"millrace role set %s writer\"",
                        queue->key.name);
    *ret_allowance = &worker->node->allowances[access_find(&worker->access, &queue->key)->slot];
    return ERR_OK;
}

static void count_slot(struct line_piece *piece)
{
    piece->queue->slot_bytes -= piece->slot_bytes;
    piece->slot_bytes = ingest_request_bytes(piece->request);
    piece->queue->slot_bytes += piece->slot_bytes;
}

/* Each attempt gives a line the same time, so that it is not stored twice. */
static void reserve_times(struct line_piece *piece)
{
    uint64_t count = 2 + piece->size / (sizeof "t v=1\n" - 1);

    if (ingest_reserve_times(piece->queue->ingest, count, &piece->first_time_ns))
        piece->time_count = count;
}

/* Begin an attempt to store a piece. A permanent error is only noted here, because the owner must
 * not be called back from inside line_queue_add(). */
static void try_piece(struct line_piece *piece)
{
    struct line_queue *queue = piece->queue;
    const char *precision = queue->options->precision;
    struct ingest_options options = {
        .database = queue->options->database,
        .time_unit_ns = strcmp(precision, "auto") == 0
                            ? LINE_TIME_GUESSED
                            : line_time_unit(precision, strlen(precision)),
        .is_stream = queue->transport == LINE_TCP,
    };
    struct policy_storage storage;
    enum err err = check_access(queue, &options.allowance);

    DCHECK(piece->request == NULL);
    if (err == ERR_OK)
        err = live_settings_check_applied(queue->worker->settings);
    if (err == ERR_OK && open_writers_is_due(queue->worker, &queue->note_ms))
        open_writers_note(queue->worker, line_source_transport(queue->transport), NULL,
                          &queue->key);
    if (err == ERR_OK)
        err = database_list_resolve(
            queue->worker, (struct slice){options.database, strlen(options.database)}, &storage);
    options.database = storage.text;
    if (piece->time_count == 0)
        reserve_times(piece);
    options.first_time_ns = piece->first_time_ns;
    options.time_count = piece->time_count;
    if (err == ERR_OK)
        err = decode_lines_begin(queue->ingest, &options, done_cb, piece, &piece->request);
    if (err == ERR_OK) {
        ingest_input(piece->request, piece->text, piece->size, true);
    } else if (is_transient(err)) {
        pause_piece(piece, err_detail());
    } else {
        line_source_drop(&piece->source, piece->size, err_detail());
        piece->refused = err;
    }
    count_slot(piece);
}

/* ---- The queue ------------------------------------------------------------------------------ */

static void try_waiting(struct line_queue *queue)
{
    while (queue->waiting != NULL && queue->slot_bytes < queue->slot_bytes_max)
        try_piece(give_slot(queue));
    count_memory(queue);
}

void line_queue_init(struct line_queue *queue, struct worker *worker, enum line_transport transport,
                     uint32_t parts)
{
    const struct options *options = &worker->node->options;
    uint64_t bytes = budget_part(memory_limit(), BUDGET_INGEST, BUDGET_PARTS, BYTES_MAX) / parts;

    *queue = (struct line_queue){
        .worker = worker,
        .ingest = ingest_of(worker),
        .transport = transport,
        .options = transport == LINE_UDP ? &options->udp : &options->tcp,
        .key.kind = ACCESS_CERTIFICATE, /* The port is a client that is identified by its name. */
        .waiting_end = &queue->waiting,
        .tried_end = &queue->tried,
        .slot_bytes_max = bytes / 4 < SLOTS_BYTES_MAX ? bytes / 4 : SLOTS_BYTES_MAX,
        .bytes_max = bytes - bytes / 4,
    };
    (void)snprintf(queue->key.name, sizeof queue->key.name, "%s", line_source_transport(transport));
    CHECK(networks_parse(queue->options->allow, &queue->allowed));
}

void line_queue_fini(struct line_queue *queue)
{
    uint64_t bytes = 0;

    while (queue->waiting != NULL)
        (void)give_slot(queue);
    for (struct line_piece *piece = queue->tried, *next; piece != NULL; piece = next) {
        next = piece->next;
        if (piece->request != NULL)
            ingest_abandon(piece->request);
        bytes += piece->size;
        end_piece(piece, ERR_CANCELED);
    }
    DCHECK(queue->bytes == 0);
    DCHECK(queue->slot_bytes == 0);
    count_memory(queue);
    if (bytes > 0)
        log_warn("port=%s %" PRIu64 " bytes may not have been stored: the node is shutting down",
                 line_source_transport(queue->transport), bytes);
}

bool line_queue_admits(const struct line_queue *queue, const struct sockaddr_storage *from,
                       struct line_source *ret_source)
{
    struct in6_addr address = networks_address(from);

    if (!networks_have(&queue->allowed, &address)) {
        struct audit_peer peer = {.port = line_source_transport(queue->transport),
                                  .address = address};
        struct audit_origin origin = audit_origin_of(&peer, "");

        audit_tally_count(&origin);
        line_source_forbid(queue->transport, &address);
        return false;
    }
    *ret_source = line_source_of(queue->transport, &address, queue->options->database);
    return true;
}

uint64_t line_queue_space(const struct line_queue *queue)
{
    return queue->bytes < queue->bytes_max ? queue->bytes_max - queue->bytes : 0;
}

bool line_queue_add(struct line_queue *queue, const struct line_source *source, struct slice head,
                    struct slice tail, void *owner)
{
    size_t size = head.size + tail.size;
    struct line_piece *piece = malloc(sizeof *piece + size);

    if (piece == NULL) {
        line_source_drop(source, size, "no memory");
        return false;
    }
    *piece = (struct line_piece){.queue = queue, .source = *source, .owner = owner, .size = size};
    reserve_times(piece);
    if (head.size > 0)
        memcpy(piece->text, head.data, head.size);
    if (tail.size > 0)
        memcpy(piece->text + head.size, tail.data, tail.size);
    *queue->waiting_end = piece;
    queue->waiting_end = &piece->next;
    queue->bytes += sizeof *piece + size;
    try_waiting(queue);
    return true;
}

void line_queue_tick(struct line_queue *queue, uint64_t now_ms)
{
    for (struct line_piece *piece = queue->tried, *next; piece != NULL; piece = next) {
        next = piece->next;
        if (piece->refused != ERR_OK)
            end_piece(piece, piece->refused);
        else if (piece->request == NULL && piece->again_ms <= now_ms)
            try_piece(piece);
    }
    try_waiting(queue);
}
