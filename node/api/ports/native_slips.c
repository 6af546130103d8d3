#include "node/api/ports/native_slips.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/level.h"
#include "client/common/protocol/message.h"
#include "client/common/protocol/policy.h"
#include "client/common/protocol/verbatim.h"
#include "node/query/executor/query_task.h"
#include "node/query/influxql/plan/influxql_slips.h"
#include "node/worker/node.h"
#include "node/worker/router_request.h"
#include "storage/block/tombstone.h"
#include "storage/text/epoch.h"

enum {
    CONFIRMED_MS = 10000,
    HELD_BYTES = 1024, /* What a waiting request counts in addition to its payload. */
};

struct held {
    struct held *next;
    struct native_frame header;
    struct buf *payload; /* One reference. */
    native_audit_handler handler;
    struct native_audited *audited; /* Owned, or NULL. */
    uint64_t selection;             /* The hash of what the check depends on. */
};

struct native_slips {
    struct held *first, *last;
    struct query_task *task; /* Owned. It checks the selection of `first`; NULL: none runs. */
    bool is_passing;         /* A handler runs for a request that has passed. */
    uint64_t confirmed, confirmed_until_ms; /* A selection that needs no check until then. */
};

/* ---- Verdicts -------------------------------------------------------------------------------- */

/* Give a request to its handler, or refuse it. Its audit entry is current meanwhile. */
static void release(struct native_conn *conn, struct held *held, const struct err_note *refusal)
{
    uint32_t size = held->payload->size + HELD_BYTES;

    conn->audited = held->audited;
    if (refusal == NULL || refusal->code == ERR_OK) {
        conn->slips->is_passing = refusal != NULL;
        held->handler(conn, &held->header, held->payload);
        conn->slips->is_passing = false;
    } else {
        native_refuse(
            conn, held->header.request, err_restore(refusal),
            refusal->code == ERR_BUSY || refusal->code == ERR_UNAVAILABLE ? NATIVE_RETRY_MS : 0);
    }
    buf_unref(held->payload);
    free(held);
    native_request_ends(conn, size);
}

/* End the check. The requests with other selections start over, so the first of them starts the
 * next check. */
static void wake(void *ctx)
{
    struct native_conn *conn = ctx;
    struct native_slips *slips = conn->slips;
    struct held *held = slips->first;
    uint64_t selection = held->selection;
    struct job_piece piece;
    struct err_note verdict;
    enum err err = query_task_peek(slips->task, &piece);

    if (err == ERR_END)
        return;
    err_save(&verdict, err);
    if (err == ERR_OK && piece.bytes.size > 0) {
        slips->confirmed = selection;
        slips->confirmed_until_ms = worker_now_ms() + CONFIRMED_MS;
    }
    query_task_free(slips->task);
    slips->task = NULL;
    slips->first = slips->last = NULL;
    for (struct held *next; held != NULL; held = next) {
        next = held->next;
        release(conn, held, held->selection == selection ? &verdict : NULL);
    }
}

void native_slips_end(struct native_conn *conn)
{
    static const struct answer left = {.code = ERR_IO,
                                       .text = "the client left before the action began"};
    struct native_slips *slips = conn->slips;

    if (slips == NULL)
        return;
    if (slips->task != NULL)
        query_task_free(slips->task);
    for (struct held *held = slips->first, *next; held != NULL; held = next) {
        next = held->next;
        native_audit_end(held->audited, &left);
        native_request_ends(conn, held->payload->size + HELD_BYTES);
        buf_unref(held->payload);
        free(held);
    }
    free(slips);
    conn->slips = NULL;
}

/* ---- Holding a request back ------------------------------------------------------------------ */

static uint64_t mix(uint64_t hash, uint64_t more)
{
    return key_hash((uint64_t[]){hash, more}, 2 * sizeof hash);
}

static uint64_t mix_text(uint64_t hash, const char *text)
{
    return mix(hash, key_hash(text, strlen(text)));
}

/* Of the times, only their likely units matter. */
static uint64_t hash_selection(const struct influxql_slips_request *request)
{
    uint64_t hash = mix_text(mix_text(request->removes + 2U * request->is_probe +
                                          4U * influxql_slips_doubts_start(request),
                                      request->database),
                             request->table);

    for (uint32_t i = 0; i < request->where_count; i++) {
        const struct query_match *match = &request->where[i];

        hash = mix(mix_text(hash, match->name), match->op);
        hash = request->removes || query_op_has_pattern(match->op)
                   ? mix_text(hash, match->value)
                   : mix(hash, match->value[0] == '\0');
    }
    return mix(mix(hash, (uint64_t)epoch_likely_unit(request->from_ns)),
               (uint64_t)epoch_likely_unit(request->to_ns));
}

static bool names_field(const struct worker *worker, const struct influxql_slips_request *request)
{
    char key[KEY_SIZE_MAX];
    size_t size = request->where_count == 0
                      ? 0
                      : key_write_table(slice_from_text(request->database),
                                        slice_from_text(request->table), key, sizeof key);

    for (uint32_t i = 0; i < request->where_count && size > 0; i++) {
        if (schema_map_find(&worker->schema, (struct slice){key, size},
                            slice_from_text(request->where[i].name)) != 0)
            return true;
    }
    return false;
}

static enum err start(struct native_conn *conn, const struct influxql_slips_request *request,
                      uint32_t consistency)
{
    struct job_task with = {
        .key = conn->key, .consistency = consistency, .wake = wake, .ctx = conn};
    enum err err = influxql_slips_of_request(request, &with.bytes, &with.job);

    return err != ERR_OK ? err : query_task_new(conn->server->worker, &with, &conn->slips->task);
}

static bool hold(struct native_conn *conn, struct held wanted,
                 const struct influxql_slips_request *request, uint32_t consistency)
{
    struct native_slips *slips = conn->slips;
    struct held *held;
    enum err err = ERR_OK;

    if (conn->uplink || (slips != NULL && slips->is_passing) ||
        (!influxql_slips_doubts(request) && !names_field(conn->server->worker, request) &&
         !policy_is_missing(schema_map_policies(&conn->server->worker->schema),
                            slice_from_text(request->database))))
        return false;
    wanted.selection = hash_selection(request);
    if (slips != NULL && slips->confirmed == wanted.selection &&
        worker_now_ms() < slips->confirmed_until_ms)
        return false;
    if (slips == NULL)
        slips = conn->slips = calloc(1, sizeof *slips);
    held = slips != NULL ? malloc(sizeof *held) : NULL;
    if (held == NULL)
        err = err_set(ERR_NO_MEMORY, "no memory for the check of the conditions");
    else if (slips->task == NULL)
        err = start(conn, request, consistency);
    if (held == NULL || err != ERR_OK) {
        free(held);
        native_refuse(conn, wanted.header.request, err, NATIVE_RETRY_MS);
        return true;
    }
    *held = wanted;
    held->payload = buf_ref(wanted.payload);
    held->audited = native_audit_take(conn);
    *(slips->last != NULL ? &slips->last->next : &slips->first) = held;
    slips->last = held;
    native_request_begins(conn, held->payload->size + HELD_BYTES);
    return true;
}

bool native_slips_hold_query(struct native_conn *conn, const struct native_frame *header,
                             struct buf *payload, const struct query *query,
                             native_audit_handler handler)
{
    struct influxql_slips_request request = {
        .database = query->database,
        .table = query->table,
        .where = query->where,
        .where_count = query->where_count,
        .from_ns = query->from_ns,
        .to_ns = query->to_ns,
        .is_probe =
            query->limit == 1 && (query->about == QUERY_SERIES || query->about == QUERY_TABLES)};

    /* Programs of 0.14 cannot mark their own lookups as verbatim. */
    if (slice_starts_with(slice_from_text(conn->release), "0.14."))
        return false;
    if (query->page.on || query->agg == QUERY_DIGEST || query->about == QUERY_DATABASES ||
        slice_equal(query->filter, verbatim_filter()))
        return false;
    return hold(conn, (struct held){.header = *header, .payload = payload, .handler = handler},
                &request, query->consistency);
}

/* ---- Deletes --------------------------------------------------------------------------------- */

static void put_text(struct bytes *out, struct slice text)
{
    const char *end = text.size > 0 ? memchr(text.data, '\0', text.size) : NULL;

    bytes_put(out, text.data, end != NULL ? (size_t)(end - text.data) : text.size);
    bytes_put_u8(out, 0);
}

static const char *next_text(const char **at)
{
    const char *text = *at;

    *at += strlen(text) + 1;
    return text;
}

/* Express a tombstone of one table as a request, whose strings are in `texts`. */
static enum err describe(const struct tombstone *tombstone, struct bytes *texts,
                         struct query_match *where, struct influxql_slips_request *ret_request)
{
    struct reader key = reader_on(tombstone->table_key.data, tombstone->table_key.size);
    const char *at;

    static_assert((int)TOMBSTONE_CONDITIONS_MAX <= (int)QUERY_TAGS_MAX, "the conditions fit");
    put_text(texts, reader_slice(&key, NAME_SIZE_MAX));
    put_text(texts, tombstone_only_table(tombstone));
    for (uint32_t i = 0; i < tombstone->condition_count; i++) {
        put_text(texts, tombstone->conditions[i].tag);
        put_text(texts, tombstone->conditions[i].value);
    }
    if (texts->failed)
        return err_set(ERR_NO_MEMORY, "no memory for a delete");
    at = (const char *)texts->data;
    *ret_request = (struct influxql_slips_request){.where = where,
                                                   .where_count = tombstone->condition_count,
                                                   .from_ns = tombstone->first_ns,
                                                   .to_ns = tombstone->last_ns +
                                                            (tombstone->last_ns < INT64_MAX),
                                                   .removes = true};
    ret_request->database = next_text(&at);
    ret_request->table = next_text(&at);
    for (uint32_t i = 0; i < tombstone->condition_count; i++) {
        where[i].name = next_text(&at);
        where[i].value = next_text(&at);
        where[i].op = tombstone->conditions[i].negate ? QUERY_NOT_EQUAL : QUERY_EQUAL;
    }
    return ERR_OK;
}

void native_slips_delete(struct native_conn *conn, const struct native_frame *header,
                         struct buf *payload)
{
    struct held held = {.header = *header, .payload = payload, .handler = native_slips_delete};
    struct query_match where[TOMBSTONE_CONDITIONS_MAX];
    struct influxql_slips_request request;
    struct message_delete message;
    struct tombstone tombstone;
    struct bytes texts = {0};
    enum err err = message_get_delete(payload->bytes, payload->size, &message);

    /* The shard's leader may be of a release that knows no receipts for rows. */
    if (err == ERR_OK && message.receipt.source != 0 &&
        node_level(conn->server->worker->node) < LEVEL_RECEIPTS) {
        frame_conn_send(&conn->frames, FRAME_DELETE_OK, header->request, NULL);
        return;
    }
    /* Only uplinks send the other forms, and the shard rejects what is malformed. */
    if (err != ERR_OK || message.is_removal || message.receipt.source != 0 ||
        tombstone_get(message.tombstone.data, message.tombstone.size, &tombstone) != ERR_OK ||
        tombstone_is_wide(&tombstone)) {
        native_forward(conn, header, payload);
        return;
    }
    if (describe(&tombstone, &texts, where, &request) != ERR_OK)
        native_refuse(conn, header->request, ERR_NO_MEMORY, NATIVE_RETRY_MS);
    else if (!hold(conn, held, &request, QUERY_LINEARIZABLE))
        native_forward(conn, header, payload);
    bytes_fini(&texts);
}
