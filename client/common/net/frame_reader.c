#include "client/common/net/frame_reader.h"

#include <inttypes.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/crc32c.h"
#include "storage/base/integers.h"

/* For less than this, copying is cheaper than a separate read into the payload. */
enum { ROOM_MIN = 16 * 1024 };
/* The checksum covers a frame from this offset on. */
enum { SUMMED_AT = offsetof(struct frame_header, size) };

static struct buf *new_payload(uint32_t capacity)
{
    struct buf *payload = buf_new(capacity);

    if (payload == NULL)
        (void)err_set(ERR_NO_MEMORY, "frame of %" PRIu32 " bytes", capacity);
    return payload;
}

/* ---- Pieces -------------------------------------------------------------------------------- */

static bool continues(const struct frame_reader *reader, const struct frame_header *header)
{
    return reader->pieces != NULL && header->type == reader->pieces_type &&
           header->request == reader->pieces_request;
}

static enum err add_piece(struct frame_reader *reader, const struct frame_header *header,
                          const uint8_t *bytes)
{
    uint32_t have = reader->pieces == NULL ? 0 : reader->pieces->size;
    uint32_t need = have + header->size; /* Cannot overflow: both are at most payload_max. */

    if (need > reader->payload_max)
        return err_set(ERR_TOO_LARGE, "fragmented frame of type %u exceeds %" PRIu32 " bytes",
                       (unsigned)header->type, reader->payload_max);
    if (reader->pieces == NULL || need > reader->pieces->capacity) {
        uint64_t wanted = have == 0 ? need : 2 * (uint64_t)need;
        struct buf *grown =
            new_payload(wanted < reader->payload_max ? (uint32_t)wanted : reader->payload_max);

        if (grown == NULL)
            return ERR_NO_MEMORY;
        if (have > 0)
            memcpy(grown->bytes, reader->pieces->bytes, have);
        grown->size = have;
        buf_unref(reader->pieces);
        reader->pieces = grown;
    }
    if (header->size > 0)
        memcpy(reader->pieces->bytes + have, bytes, header->size);
    reader->pieces->size = need;
    reader->pieces_type = header->type;
    reader->pieces_request = header->request;
    return ERR_OK;
}

static enum err last_piece(struct frame_reader *reader, frame_reader_cb frame, void *arg)
{
    struct buf *whole = reader->pieces;
    struct frame_header header = reader->header;
    enum err err;

    header.size = whole->size;
    reader->pieces = NULL;
    err = frame(arg, &header, whole->bytes, whole);
    buf_unref(whole);
    return err;
}

static enum err deliver(struct frame_reader *reader, const uint8_t *bytes, struct buf *payload,
                        frame_reader_cb frame, void *arg)
{
    const struct frame_header *header = &reader->header;
    bool more = (header->flags & FRAME_MORE) != 0;
    enum err err = frame_check_payload(header, bytes);

    if (err != ERR_OK)
        return err;
    if (!more && !continues(reader, header))
        return frame(arg, header, bytes, payload);
    if (reader->pieces != NULL && !continues(reader, header))
        return err_set(ERR_INVALID, "fragmented frame of type %u begins inside another one",
                       (unsigned)header->type);
    if (more && header->size == 0)
        return err_set(ERR_INVALID, "frame of type %u has an empty fragment",
                       (unsigned)header->type);
    err = add_piece(reader, header, bytes);
    return err != ERR_OK || more ? err : last_piece(reader, frame, arg);
}

/* ---- Bytes --------------------------------------------------------------------------------- */

/* The header is complete: check it, and decide whether to take its payload. */
static enum err take_header(struct frame_reader *reader, void *arg)
{
    struct frame_header *header = &reader->header;
    enum err err = frame_check_header(reader->head, header);

    if (err == ERR_TOO_LARGE)
        memcpy(header, reader->head, sizeof *header);
    else if (err != ERR_OK)
        return err;
    if (reader->wants != NULL && !reader->wants(arg, header)) {
        reader->head_size = 0;
        reader->skip = header->size;
        return ERR_OK;
    }
    if (header->size <= reader->payload_max)
        return ERR_OK;
    err = err_set(ERR_TOO_LARGE,
                  "a frame of type %u has %" PRIu32 " bytes; at most %" PRIu32 " are accepted here",
                  (unsigned)header->type, header->size, reader->payload_max);
    if (reader->too_large == NULL)
        return err;
    reader->head_size = 0;
    reader->skip = header->size;
    reader->too_large(arg, header);
    return ERR_OK;
}

/* Collect the bytes of a header. When it is complete, it is in reader->header. */
static enum err take_head(struct frame_reader *reader, const uint8_t *bytes, size_t size, void *arg)
{
    memcpy(reader->head + reader->head_size, bytes, size);
    reader->head_size += (uint32_t)size;
    return reader->head_size < sizeof reader->head ? ERR_OK : take_header(reader, arg);
}

/* Copy bytes into the payload that is being filled. */
static enum err take_payload(struct frame_reader *reader, const uint8_t *bytes, size_t size,
                             frame_reader_cb frame, void *arg)
{
    struct buf *payload = reader->payload;
    enum err err;

    if (bytes != payload->bytes + payload->size)
        memcpy(payload->bytes + payload->size, bytes, size);
    payload->size += (uint32_t)size;
    if (payload->size < payload->capacity)
        return ERR_OK;
    reader->payload = NULL;
    reader->head_size = 0;
    err = deliver(reader, payload->bytes, payload, frame, arg);
    buf_unref(payload);
    return err;
}

/* Use up the next `size` bytes, or fewer if there are no more. Returns their number. */
static size_t take_bytes(struct frame_reader *reader, size_t size)
{
    size = min_size(size, (size_t)(reader->end - reader->at));
    reader->at += size;
    return size;
}

enum err frame_reader_feed(struct frame_reader *reader, const uint8_t *bytes, size_t size,
                           frame_reader_cb frame, void *arg)
{
    enum err err = ERR_OK;

    CHECK(reader->payload_max <= FRAME_PAYLOAD_MAX);
    reader->at = bytes;
    reader->end = bytes + size;
    while (reader->at < reader->end && err == ERR_OK) {
        bytes = reader->at;
        if (reader->skip > 0) {
            reader->skip -= (uint32_t)take_bytes(reader, reader->skip);
            continue;
        }
        if (reader->payload != NULL) {
            size = take_bytes(reader, reader->payload->capacity - reader->payload->size);
            err = take_payload(reader, bytes, size, frame, arg);
            continue;
        }
        size = take_bytes(reader, sizeof reader->head - reader->head_size);
        err = take_head(reader, bytes, size, arg);
        if (err != ERR_OK || reader->head_size < sizeof reader->head)
            continue;
        if (reader->header.size <= (size_t)(reader->end - reader->at)) {
            bytes = reader->at;
            reader->at += reader->header.size;
            reader->head_size = 0;
            err = deliver(reader, bytes, NULL, frame, arg);
        } else {
            reader->payload = new_payload(reader->header.size);
            err = reader->payload == NULL ? ERR_NO_MEMORY : ERR_OK;
        }
    }
    return err;
}

uint32_t frame_reader_take_run(struct frame_reader *reader, struct slice *ret_payloads,
                               uint32_t count_max)
{
    const uint8_t *at = reader->at, *end = reader->end;
    uint64_t request = reader->header.request;
    struct frame_header header;
    uint32_t count = 0;

    if (reader->pieces != NULL) /* One of the frames might be its last fragment. */
        return 0;
    for (; count < count_max && (size_t)(end - at) >= sizeof header; count++) {
        memcpy(&header, at, sizeof header);
        if (header.magic != FRAME_MAGIC || header.type != reader->header.type ||
            header.flags != 0 || header.request != ++request || request == 0 ||
            header.size > reader->payload_max || header.size > (size_t)(end - at) - sizeof header ||
            crc32c(0, at + SUMMED_AT, sizeof header - SUMMED_AT + header.size) != header.crc)
            break;
        ret_payloads[count] = (struct slice){(const char *)at + sizeof header, header.size};
        at += sizeof header + header.size;
    }
    reader->at = at;
    return count;
}

bool frame_reader_room(const struct frame_reader *reader, uint8_t **ret_room, size_t *ret_size)
{
    struct buf *payload = reader->payload;

    if (payload == NULL || payload->capacity - payload->size < ROOM_MIN)
        return false;
    *ret_room = payload->bytes + payload->size;
    *ret_size = payload->capacity - payload->size;
    return true;
}

size_t frame_reader_held(const struct frame_reader *reader)
{
    return (size_t)(reader->payload == NULL ? 0 : reader->payload->size) +
           (reader->pieces == NULL ? 0 : reader->pieces->size);
}

bool frame_reader_drop(struct frame_reader *reader)
{
    if (reader->payload == NULL || reader->pieces != NULL ||
        (reader->header.flags & FRAME_MORE) != 0)
        return false;
    reader->skip = reader->payload->capacity - reader->payload->size;
    reader->head_size = 0;
    buf_unref(reader->payload);
    reader->payload = NULL;
    return true;
}

struct buf *frame_reader_keep(const struct frame_header *header, const uint8_t *bytes,
                              struct buf *payload)
{
    if (payload != NULL)
        return buf_ref(payload);
    payload = new_payload(header->size);
    if (payload == NULL)
        return NULL;
    if (header->size > 0)
        memcpy(payload->bytes, bytes, header->size);
    payload->size = header->size;
    return payload;
}

void frame_reader_fini(struct frame_reader *reader)
{
    buf_unref(reader->payload);
    buf_unref(reader->pieces);
    reader->payload = NULL;
    reader->pieces = NULL;
}
