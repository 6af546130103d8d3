#include "node/api/ports/frame_conn.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/net/conn.h"
#include "client/common/net/refusal.h"
#include "client/common/protocol/message.h"
#include "node/worker/memory.h"
#include "storage/base/check.h"

enum {
    SCRATCH_SIZE = 128 * 1024,
    /* Time after which the kernel checks an idle client, so that one that vanished gives its place
     * back. */
    PROBE_AFTER_S = 60,
    RETRY_MS = 100, /* When to send a frame again for which there was no memory. */
};

/* All connections of a thread read into the same memory, since what is read is used before the next
 * read. Only a few threads have connections, so each allocates it at its first read. */
static _Thread_local uint8_t *scratch;
static _Thread_local uint8_t small_scratch[512]; /* Used while there is no memory for `scratch`. */
static pthread_key_t scratch_key;                /* Frees `scratch` when its thread ends. */

static struct frame_conn *frames_of(struct conn *conn)
{
    return CONTAINER_OF(conn, struct frame_conn, conn);
}

static void update_reading(struct frame_conn *frames)
{
    conn_read(&frames->conn, !frames->held && frames->out_bytes < FRAME_CONN_OUT_MAX);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void make_scratch_key(void)
{
    CHECK(pthread_key_create(&scratch_key, free) == 0);
}

static void allocate_scratch(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, make_scratch_key);
    scratch = malloc(SCRATCH_SIZE);
    (void)pthread_setspecific(scratch_key, scratch);
}

static void room(struct conn *conn, uint8_t **ret_room, size_t *ret_size)
{
    if (frame_reader_room(&frames_of(conn)->reader, ret_room, ret_size))
        return;
    if (scratch == NULL)
        allocate_scratch();
    *ret_room = scratch != NULL ? scratch : small_scratch;
    *ret_size = scratch != NULL ? SCRATCH_SIZE : sizeof small_scratch;
}

static enum err take_frame(void *arg, const struct frame_header *header, const uint8_t *bytes,
                           struct buf *payload)
{
    struct frame_conn *frames = arg;

    if (frames->conn.closing)
        return ERR_CANCELED; /* The previous frame made its receiver close the connection. */
    frames->in_ms = 0;
    if (frames->events.in_place != NULL && frames->events.in_place(frames, header, bytes))
        return ERR_OK;
    payload = frame_reader_keep(header, bytes, payload);
    if (payload == NULL)
        return ERR_NO_MEMORY;
    frames->events.frame(frames, header, payload);
    buf_unref(payload);
    return ERR_OK;
}

void frame_conn_skipped(struct frame_conn *frames, const struct frame_header *header)
{
    char why[ERR_DETAIL_MAX];

    if (header->type != FRAME_ROWS)
        return;
    (void)snprintf(why, sizeof why, "%s", err_detail());
    frame_conn_flush(frames);
    frame_conn_close(frames, why);
}

/* Tell the sender why its frame is skipped. */
static void refuse(struct frame_conn *frames, const struct frame_header *header, enum err code,
                   uint32_t retry_ms)
{
    struct message_error message = {
        .code = code, .retry_ms = retry_ms, .text = {err_detail(), strlen(err_detail())}};
    struct bytes bytes = {0};

    message_put_error(&message, &bytes);
    frame_conn_send_bytes(frames, FRAME_ERROR, header->request, &bytes);
    frame_conn_skipped(frames, header);
}

static void refuse_payload(void *arg, const struct frame_header *header)
{
    refuse(arg, header, ERR_TOO_LARGE, 0);
}

static void drop_frame(struct frame_conn *frames)
{
    enum err err = memory_refuse(BUDGET_FRAMES);

    if (frame_reader_drop(&frames->reader))
        refuse(frames, &frames->reader.header, err, RETRY_MS);
    else
        frame_conn_close(frames, err_detail());
    memory_hold(BUDGET_FRAMES, &frames->in_bytes, 0);
}

/* What has come counts, not what a header promises: pages take memory when they are filled. The
 * frame's own bytes do not count against it, so that one of any size gets through in the end. */
static void count_frame(struct frame_conn *frames)
{
    uint64_t others = memory_used(BUDGET_FRAMES) - frames->in_bytes;

    memory_hold(BUDGET_FRAMES, &frames->in_bytes, frame_reader_held(&frames->reader));
    if (frames->in_bytes > MEMORY_SMALL && others > memory_budget(BUDGET_FRAMES))
        drop_frame(frames);
}

static void read_bytes(struct conn *conn, const uint8_t *bytes, size_t size)
{
    struct frame_conn *frames = frames_of(conn);

    if (frame_reader_feed(&frames->reader, bytes, size, take_frame, frames) != ERR_OK)
        frame_conn_close(frames, err_detail());
    else
        count_frame(frames);
    if (frames->events.read_ends != NULL)
        frames->events.read_ends(frames);
}

static void end(struct conn *conn, enum err err)
{
    if (frames_of(conn)->events.ends != NULL)
        frames_of(conn)->events.ends(frames_of(conn), err);
    if (err == ERR_VERSION)
        refusal_send(conn);
    frame_conn_close(frames_of(conn), err == ERR_END ? NULL : err_detail());
}

void frame_conn_hold(struct frame_conn *frames, bool hold)
{
    frames->held = hold;
    update_reading(frames);
}

/* Whether `bytes` of a budget were kept from others for too long. */
static bool hoards(uint64_t *since_ms, uint64_t bytes, enum budget budget, uint64_t now_ms)
{
    if (*since_ms == 0 || bytes <= MEMORY_SMALL || !memory_is_wanted(budget))
        *since_ms = now_ms;
    return now_ms - *since_ms > FRAME_CONN_HOARD_MS;
}

void frame_conn_tick(struct frame_conn *frames, uint64_t now_ms)
{
    if (hoards(&frames->in_ms, frames->in_bytes, BUDGET_FRAMES, now_ms))
        drop_frame(frames);
    if (hoards(&frames->out_ms, frames->out_bytes, BUDGET_RESULTS, now_ms))
        frame_conn_close(
            frames, "the client is not reading its responses, and other clients need the memory");
}

/* ---- Opening and closing ------------------------------------------------------------------- */

static void drop_out(struct frame_out *out, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        buf_unref(out[i].payload);
    free(out);
}

static void closed(struct conn *conn)
{
    struct frame_conn *frames = frames_of(conn);

    drop_out(frames->out, frames->out_count);
    frame_reader_fini(&frames->reader);
    memory_hold(BUDGET_FRAMES, &frames->in_bytes, 0);
    frames->out = NULL;
    frames->events.closed(frames, frames->why[0] == '\0' ? NULL : frames->why);
}

void frame_conn_close(struct frame_conn *frames, const char *why)
{
    if (frames->conn.closing)
        return;
    (void)snprintf(frames->why, sizeof frames->why, "%s", why == NULL ? "" : why);
    conn_close(&frames->conn);
}

enum err frame_conn_accept(struct frame_conn *frames, struct listener *listener,
                           const struct frame_conn_events *events)
{
    static const struct conn_events conn_events = {.room = room,
                                                   .read = read_bytes,
                                                   .end = end,
                                                   .closed = closed,
                                                   .probe_after_s = PROBE_AFTER_S};
    enum err err;

    *frames = (struct frame_conn){
        .events = *events,
        .reader = {.payload_max = FRAME_PAYLOAD_MAX, .too_large = refuse_payload}};
    if (listener->local)
        conn_init_local(&frames->conn, listener->handle.loop, &conn_events);
    else
        conn_init(&frames->conn, listener->handle.loop, &conn_events);
    err = conn_accept(&frames->conn, listener);
    if (err != ERR_OK)
        frame_conn_close(frames, err_detail());
    update_reading(frames);
    return err;
}

/* ---- Writing ------------------------------------------------------------------------------- */

struct frame_write {
    struct conn_write write;
    struct frame_conn *frames;
    struct frame_out *out; /* Owned: the frames that this write sends. */
    uint32_t count;
};

void frame_conn_send(struct frame_conn *frames, uint16_t type, uint64_t request,
                     struct buf *payload)
{
    struct frame_out *frame;

    if (frames->conn.closing)
        return;
    if (!ARRAY_GROW(frames->out, frames->out_capacity, frames->out_count, 16)) {
        frame_conn_close(frames, "no memory for a response");
        return;
    }
    frame = &frames->out[frames->out_count++];
    frame->header = (struct frame_header){.type = type, .request = request};
    frame->payload = payload == NULL ? NULL : buf_ref(payload);
    frame_seal(&frame->header, payload == NULL ? NULL : payload->bytes,
               payload == NULL ? 0 : payload->size);
    frames->out_bytes += sizeof frame->header + frame->header.size;
    if (frames->out_count == 1 && frames->events.queued != NULL)
        frames->events.queued(frames);
}

void frame_conn_send_bytes(struct frame_conn *frames, uint16_t type, uint64_t request,
                           struct bytes *bytes)
{
    struct buf *buf = bytes->size > FRAME_PAYLOAD_MAX ? NULL : buf_from(bytes);

    if (buf == NULL)
        frame_conn_close(frames, "no memory for a response");
    else
        frame_conn_send(frames, type, request, buf);
    buf_unref(buf);
    bytes_fini(bytes);
}

static void written(struct conn_write *done, enum err err)
{
    struct frame_write *write = CONTAINER_OF(done, struct frame_write, write);
    struct frame_conn *frames = write->frames;

    CHECK(frames->out_bytes >= done->size);
    frames->out_bytes -= done->size;
    frames->out_ms = 0;
    drop_out(write->out, write->count);
    free(write);
    if (err != ERR_OK)
        frame_conn_close(frames, err_detail());
    else
        update_reading(frames);
}

/* Fill in the headers and payloads of all queued frames. Returns the number of parts. */
static unsigned fill_parts(const struct frame_conn *frames, uv_buf_t *parts)
{
    unsigned used = 0;

    for (uint32_t i = 0; i < frames->out_count; i++) {
        struct frame_out *frame = &frames->out[i];

        parts[used++] = uv_buf_init((char *)&frame->header, sizeof frame->header);
        if (frame->header.size > 0)
            parts[used++] = uv_buf_init((char *)frame->payload->bytes, frame->header.size);
    }
    return used;
}

/* ERR_OK: `write` owns the queued frames now. ERR_END: the socket has taken all of them. */
static enum err write_out(struct frame_conn *frames, struct frame_write *write, uv_buf_t *parts)
{
    unsigned count = fill_parts(frames, parts);

    frames->out_bytes -= conn_now_write(&frames->conn, parts, count);
    if (frames->out_bytes == 0)
        return ERR_END;
    write->frames = frames;
    write->out = frames->out;
    write->count = frames->out_count;
    return conn_write(&frames->conn, &write->write, parts, count, written);
}

void frame_conn_flush(struct frame_conn *frames)
{
    struct frame_write *write;
    uv_buf_t *parts;
    enum err err;

    if (frames->conn.closing || frames->out_count == 0)
        return;
    write = malloc(sizeof *write);
    parts = malloc(frames->out_count * 2 * sizeof *parts);
    if (write == NULL || parts == NULL)
        err = err_set(ERR_NO_MEMORY, "no memory for a response");
    else
        err = write_out(frames, write, parts);
    free(parts);
    if (err == ERR_END) {
        free(write);
        drop_out(frames->out, frames->out_count);
    } else if (err != ERR_OK) {
        free(write);
        frame_conn_close(frames, err_detail()); /* Drops the frames too. */
        return;
    }
    frames->out = NULL;
    frames->out_count = 0;
    frames->out_capacity = 0;
    update_reading(frames);
}
