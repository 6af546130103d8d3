/* The frames are those of docs/internals/protocol.md. */
#include "millrace_sender.h"

#define FRAME_MAGIC 0x3146524du /* MRF1 */

enum { MAGIC, CRC, SIZE, TYPE, REQUEST, REQUEST_HIGH, PAYLOAD }; /* The words of a frame. */
enum { HELLO = 1, FAILURE = 3, AUTH = 30, USE = 58, ROW = 60, ROW_OK = 61, LEASE = 98 };
enum { INVALID = 5, TYPE_CONFLICT = 12, TOO_LARGE = 14, TOO_OLD = 18 };
enum { WINDOW = 8, PAYLOAD_MAX = MILLRACE_OUTBOX_LINE_SIZE - 1, RESPONSE_MAX = 16384 };
enum { MESSAGE_AT = 24 }; /* In an error: a varint size, and the text. */

static char *payload_of(struct millrace_sender *sender)
{
    return (char *)sender->frame + PAYLOAD * 4;
}

/* Copy text into the payload from `at` on. Returns its end, which is too large if it was cut. */
static uint32_t put_text(struct millrace_sender *sender, uint32_t at, const char *text)
{
    while (at <= PAYLOAD_MAX && *text != '\0')
        payload_of(sender)[at++] = *text++;
    return at;
}

static bool send_frame(struct millrace_sender *sender, uint32_t type, uint32_t size)
{
    uint32_t *frame = sender->frame;

    frame[MAGIC] = FRAME_MAGIC;
    frame[SIZE] = size;
    frame[TYPE] = type;
    frame[REQUEST] = ++sender->request;
    frame[REQUEST_HIGH] = 0;
    frame[CRC] = millrace_outbox_crc(0, frame + SIZE, 16 + size);
    return sender->send(sender->context, frame, PAYLOAD * 4 + size);
}

/* Receive a frame, and report it if it is an error. The end of a long payload is only checked. */
static bool receive_frame(struct millrace_sender *sender)
{
    uint32_t *frame = sender->frame, crc, kept;
    char *payload = payload_of(sender), *message = payload + MESSAGE_AT, extra;

    if (!sender->receive(sender->context, frame, PAYLOAD * 4) || frame[MAGIC] != FRAME_MAGIC ||
        frame[SIZE] > RESPONSE_MAX)
        return false;
    kept = frame[SIZE] < PAYLOAD_MAX ? frame[SIZE] : PAYLOAD_MAX;
    if (kept > 0 && !sender->receive(sender->context, payload, kept))
        return false;
    crc = millrace_outbox_crc(0, frame + SIZE, 16 + kept);
    for (uint32_t i = kept; i < frame[SIZE]; i++) {
        if (!sender->receive(sender->context, &extra, 1))
            return false;
        crc = millrace_outbox_crc(crc, &extra, 1);
    }
    if (crc != frame[CRC] || (frame[TYPE] == FAILURE && kept < MESSAGE_AT + 2))
        return false;
    if (frame[TYPE] == FAILURE) {
        sender->error = frame[PAYLOAD];
        payload[kept] = '\0'; /* The count of series after a shorter message ends it already. */
        if (sender->report != NULL)
            sender->report(sender->context, sender->error, message + 1 + ((uint8_t)*message >> 7));
    }
    return true;
}

static enum millrace_outbox_result call(struct millrace_sender *sender, uint32_t type,
                                        uint32_t size)
{
    if (size > PAYLOAD_MAX)
        return MILLRACE_OUTBOX_INVALID;
    if (!send_frame(sender, type, size) || !receive_frame(sender))
        return MILLRACE_OUTBOX_NETWORK;
    if (sender->frame[TYPE] == FAILURE)
        return MILLRACE_OUTBOX_REFUSED;
    return sender->frame[TYPE] == type + 1 && sender->frame[REQUEST] == sender->request
               ? MILLRACE_OUTBOX_OK
               : MILLRACE_OUTBOX_NETWORK;
}

/* HELLO and LEASE both begin with two ones among zeros. `second` is the word of the second. */
static void put_ones(struct millrace_sender *sender, uint32_t second)
{
    for (uint32_t i = 0; i < 7; i++)
        sender->frame[PAYLOAD + i] = i == 0 || i == second;
}

enum millrace_outbox_result millrace_sender_start(struct millrace_sender *sender,
                                                  const char *database, const char *token)
{
    enum millrace_outbox_result result;
    uint32_t end;

    sender->request = 0;
    put_ones(sender, 1); /* Version 1, a client, and no IDs. The agent has 14 bytes. */
    result = call(sender, HELLO, put_text(sender, 25, "\016outbox level 6"));
    if (result == MILLRACE_OUTBOX_OK && token != NULL)
        result = call(sender, AUTH, put_text(sender, 0, token));
    if (result != MILLRACE_OUTBOX_OK)
        return result;
    end = put_text(sender, 1, database);
    *payload_of(sender) = (char)(end - 1);
    return end > 128 ? MILLRACE_OUTBOX_INVALID : call(sender, USE, put_text(sender, end, "\002ms"));
}

enum millrace_outbox_result millrace_sender_set_time(struct millrace_sender *sender,
                                                     struct millrace_outbox *box)
{
    enum millrace_outbox_result result;
    uint64_t time;

    put_ones(sender, 2); /* Any holder and sequence number, and no leases. */
    result = call(sender, LEASE, 18);
    if (result != MILLRACE_OUTBOX_OK)
        return result;
    if (sender->frame[SIZE] < 8)
        return MILLRACE_OUTBOX_NETWORK;
    time = (uint64_t)sender->frame[PAYLOAD + 1] << 32 | sender->frame[PAYLOAD];
    millrace_outbox_divide(&time, 1000000);
    result = millrace_outbox_set_time(box, time);
    return result == MILLRACE_OUTBOX_INVALID ? MILLRACE_OUTBOX_NO_TIME : result;
}

/* A missing permission or database, or a limit, is not the row's fault, and can be corrected. */
static bool is_rejection(uint32_t code)
{
    return code == INVALID || code == TYPE_CONFLICT || code == TOO_LARGE || code == TOO_OLD;
}

/* Receive the responses to the latest `count` rows, in any order. `ids` is cleared on the way. */
static enum millrace_outbox_result
collect(struct millrace_sender *sender, struct millrace_outbox *box, uint32_t *ids, uint32_t count)
{
    enum millrace_outbox_result result = MILLRACE_OUTBOX_OK;
    const uint32_t *frame = sender->frame;

    for (uint32_t left = count; left > 0;) {
        uint32_t at, rows;

        if (!receive_frame(sender))
            return result == MILLRACE_OUTBOX_REFUSED ? result : MILLRACE_OUTBOX_NETWORK;
        at = frame[REQUEST] - (sender->request - count + 1);
        rows = frame[TYPE] == ROW_OK && frame[SIZE] >= 4 ? frame[PAYLOAD] : frame[TYPE] == FAILURE;
        if (at >= count || rows == 0 || rows > count - at)
            return frame[TYPE] == FAILURE ? MILLRACE_OUTBOX_REFUSED : MILLRACE_OUTBOX_NETWORK;
        for (; rows > 0; rows--, left--, ids[at++] = 0) {
            if (ids[at] == 0)
                return MILLRACE_OUTBOX_NETWORK;
            if (frame[TYPE] == FAILURE && !is_rejection(sender->error)) {
                result = MILLRACE_OUTBOX_REFUSED;
                continue;
            }
            ++*(frame[TYPE] == FAILURE ? &sender->rejected : &sender->stored);
            if (millrace_outbox_pop(box, ids[at]) != MILLRACE_OUTBOX_OK)
                result = MILLRACE_OUTBOX_FLASH;
        }
    }
    return result;
}

enum millrace_outbox_result millrace_sender_drain(struct millrace_sender *sender,
                                                  struct millrace_outbox *box)
{
    for (;;) {
        enum millrace_outbox_result result;
        uint32_t ids[WINDOW], id = 0, count = 0;
        size_t size;

        while ((result = millrace_outbox_next(box, &id, payload_of(sender), &size)) ==
               MILLRACE_OUTBOX_OK) {
            if (!send_frame(sender, ROW, (uint32_t)size))
                return MILLRACE_OUTBOX_NETWORK;
            ids[count++] = id;
            if (count == WINDOW)
                break;
        }
        if (count == 0)
            return result == MILLRACE_OUTBOX_EMPTY ? MILLRACE_OUTBOX_OK : result;
        result = collect(sender, box, ids, count);
        if (result != MILLRACE_OUTBOX_OK)
            return result;
    }
}
