/*
 * frame_reader.h - makes whole frames of the bytes that a connection receives.
 *
 *     bytes --> 24 of header --> payload, where it lies if all of it is there,
 *                                else in a buf of its own, which the socket then fills directly
 *           --> pieces (FRAME_MORE) put together
 *
 * PIECES   Between two pieces of one frame there may be whole frames of another type or request,
 *          but no pieces of another frame.
 * LIMITS   A size is checked before memory is taken for it. At most one payload and one frame in
 *          pieces are held, each of payload_max bytes. A larger frame is an error. With too_large()
 *          it is skipped instead, and its sender can be told.
 * ERRORS   Bytes that are not a frame, and wrong checksums, end the stream, since the start of the
 *          next frame is not known.
 * Thread   One at a time.
 */
#ifndef CLIENT_COMMON_NET_FRAME_READER_H
#define CLIENT_COMMON_NET_FRAME_READER_H

#include <stdbool.h>

#include "client/common/protocol/frame.h"
#include "storage/base/buf.h"
#include "storage/base/slice.h"

struct frame_reader {     /* Valid when zeroed, with payload_max set. */
    uint32_t payload_max; /* Limit for a frame's payload in bytes. It may change between frames. */
    /* Called for a frame that exceeds payload_max, and is skipped. err_detail() has the sizes.
     * NULL: such a frame is an error. */
    void (*too_large)(void *arg, const struct frame_header *header);
    /* Asked for each header, before its size is judged. False: the payload is skipped unseen. NULL:
     * all frames are wanted. */
    bool (*wants)(void *arg, const struct frame_header *header);
    struct frame_header header;
    uint8_t head[sizeof(struct frame_header)];
    uint32_t head_size;  /* How many bytes of `head` have come. */
    uint32_t skip;       /* How many bytes of a skipped payload are still to come. */
    struct buf *payload; /* Owned: the payload that is being filled. */
    struct buf *pieces;  /* Owned: the pieces so far of a frame that comes in several. */
    uint16_t pieces_type;
    uint64_t pieces_request;
    const uint8_t *at, *end; /* During frame_reader_feed(): the bytes that it has not used yet. */
};

/**
 * A whole frame, checked. An error ends frame_reader_feed() with it.
 *
 * bytes    header->size of them, borrowed
 * payload  the buf that holds them, or NULL; to keep them longer, call frame_reader_keep()
 */
typedef enum err (*frame_reader_cb)(void *arg, const struct frame_header *header,
                                    const uint8_t *bytes, struct buf *payload);

/**
 * Take in bytes and call `frame` for each frame that they complete.
 *
 * bytes   may be those that frame_reader_room() pointed to: then nothing is copied
 * Errors  ERR_INVALID, ERR_TOO_LARGE, ERR_CORRUPT, ERR_NO_MEMORY, or the callback's: the reader is
 *         of no use any more
 */
MUST_CHECK enum err frame_reader_feed(struct frame_reader *reader, const uint8_t *bytes,
                                      size_t size, frame_reader_cb frame, void *arg);

/**
 * Once from inside the callback, take the frames that continue the one that it was given: they are
 * complete and intact, and have its type and the following request IDs. Neither `wants` nor the
 * callback sees them.
 *
 * ret_payloads  borrowed until the callback returns
 * Returns       their number, which is at most `count_max`
 */
uint32_t frame_reader_take_run(struct frame_reader *reader, struct slice *ret_payloads,
                               uint32_t count_max);

/** Get the memory where the next bytes of a large payload belong. False: read them into any other
 * memory. */
bool frame_reader_room(const struct frame_reader *reader, uint8_t **ret_room, size_t *ret_size);

/** Bytes that have come of frames that are not whole yet. */
size_t frame_reader_held(const struct frame_reader *reader);
/** Free the payload that is being filled, and skip the rest of it. Its header stays in
 * reader->header. False, and nothing is done: there is none, or a frame comes in pieces. */
bool frame_reader_drop(struct frame_reader *reader);

/** Get a reference to the payload of the frame that was just handed out: to `payload` itself, or to
 * a copy. NULL: there is no memory, and the error's detail says so. */
struct buf *frame_reader_keep(const struct frame_header *header, const uint8_t *bytes,
                              struct buf *payload);

void frame_reader_fini(struct frame_reader *reader);

#endif
