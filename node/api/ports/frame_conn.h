/*
 * frame_conn.h - one accepted connection that speaks frames: whole frames in, and answers out.
 *
 *    conn.h --bytes--> frame_reader.h --> frame()
 *    frame_conn_send() -> queue -> frame_conn_flush() at the end of the turn: one write for all
 *
 * LIMITS   Nothing is read while more than FRAME_CONN_OUT_MAX bytes wait to be sent, or while its
 *          user holds it: a client that does not take its answers is asked for no more requests.
 * MEMORY   A frame that finds the budget of frames used up is answered with ERR_BUSY and passed
 *          over. So is one that takes FRAME_CONN_HOARD_MS to come while others want the memory. A
 *          client that leaves its answers lying for as long, while others want that, is closed.
 * ERRORS   A wrong magic or checksum closes the connection. A payload of more than
 *          reader.payload_max bytes is answered with ERR_TOO_LARGE and passed over.
 * Owner    The struct is embedded by its user, who may free it in closed(), not before.
 * Thread   The worker's.
 */
#ifndef NODE_API_PORTS_FRAME_CONN_H
#define NODE_API_PORTS_FRAME_CONN_H

#include <stdbool.h>

#include "client/common/net/conn.h"
#include "client/common/net/frame_reader.h"
#include "storage/base/buf.h"
#include "storage/base/bytes.h"

enum { FRAME_CONN_OUT_MAX = 8 * 1024 * 1024, FRAME_CONN_HOARD_MS = 10000 };

struct frame_conn;

struct frame_conn_events {
    /* Takes a whole frame that was checked. `payload` is borrowed: take a reference to keep it. May
     * close `frames`. */
    void (*frame)(struct frame_conn *frames, const struct frame_header *header,
                  struct buf *payload);
    /* The connection was closed by either side, and its own memory is freed. `why` is NULL after a
     * clean end. */
    void (*closed)(struct frame_conn *frames, const char *why);
    /* The others may be NULL. This one is offered each frame first, where it lies. False: frame()
     * gets it. */
    bool (*in_place)(struct frame_conn *frames, const struct frame_header *header,
                     const uint8_t *payload);
    /* No more bytes will come, as in end() of conn.h. The connection is closed next. */
    void (*ends)(struct frame_conn *frames, enum err err);
    /* All frames of one read were handed out. */
    void (*read_ends)(struct frame_conn *frames);
    /* The first frame since the last frame_conn_flush() was queued. */
    void (*queued)(struct frame_conn *frames);
};

struct frame_out {
    struct frame_header header;
    struct buf *payload; /* Counted; NULL: none. */
};

struct frame_conn {
    struct conn conn;
    struct frame_conn_events events;
    /* Its payload_max is FRAME_PAYLOAD_MAX, unless the user sets less. */
    struct frame_reader reader;
    struct frame_out *out; /* Owned: the frames that the next flush sends. */
    uint32_t out_count, out_capacity;
    uint64_t out_bytes;       /* Bytes in `out`, and in writes that the socket has not taken yet. */
    uint64_t in_bytes;        /* What `reader` has of the budget of frames. */
    uint64_t in_ms, out_ms;   /* Since when others wait for those bytes; 0: from the next tick. */
    bool held;                /* The user takes no frames for now. */
    char why[ERR_DETAIL_MAX]; /* Why it was closed; "": a clean end. */
};

/** Accept the connection that waits at `listener`. After an error closed() is called later. */
MUST_CHECK enum err frame_conn_accept(struct frame_conn *frames, struct listener *listener,
                                      const struct frame_conn_events *events);
/** Queue a frame. Takes a reference to `payload`; NULL: it is empty. Does nothing if the connection
 * is being closed. */
void frame_conn_send(struct frame_conn *frames, uint16_t type, uint64_t request,
                     struct buf *payload);
/** As frame_conn_send(), with a copy of the bytes. Frees them. */
void frame_conn_send_bytes(struct frame_conn *frames, uint16_t type, uint64_t request,
                           struct bytes *bytes);
void frame_conn_flush(struct frame_conn *frames);
/** A frame got the error in err_detail(), and was not read. A ROWS frame holds an unknown number of
 * requests that would never get a response, so it ends the connection. Others do not. */
void frame_conn_skipped(struct frame_conn *frames, const struct frame_header *header);
/** Every 100 ms: see MEMORY. */
void frame_conn_tick(struct frame_conn *frames, uint64_t now_ms);
/** Stop reading, or go on: this is how the user holds back a client that asks for too much. */
void frame_conn_hold(struct frame_conn *frames, bool hold);
/** Close the connection, and drop what is queued. `why` is copied; NULL: a clean end. */
void frame_conn_close(struct frame_conn *frames, const char *why);

#endif
