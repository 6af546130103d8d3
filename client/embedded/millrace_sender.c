/* The frames are those of docs/internals/protocol.md. */
#include "millrace_sender.h"

#define FRAME_MAGIC 0x3146524du /* MRF1 */

enum { MAGIC, CRC, SIZE, TYPE, REQUEST, REQUEST_HIGH, PAYLOAD }; /* The words of a frame. */
enum { HELLO = 1, FAILURE = 3, AUTH = 30, USE = 58, ROW = 60, ROW_OK = 61, LEASE = 98 };
enum { PENDING, STORED }; /* In place of the code of an error, which is never one of these. */
enum { INVALID = 5, TYPE_CONFLICT = 12, LIMIT = 13, TOO_LARGE = 14, TOO_OLD = 18 };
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
    uint32_t *frame = sender->frame, crc, kept = 0;
    char *payload = payload_of(sender), *message = payload + MESSAGE_AT;

    if (!sender->receive(sender->context, frame, PAYLOAD * 4) || frame[MAGIC] != FRAME_MAGIC ||
        frame[SIZE] > RESPONSE_MAX)
        return false;
    crc = millrace_outbox_crc(0, frame + SIZE, 16);
    for (uint32_t i = 0; i < frame[SIZE]; i++) {
        if (!sender->receive(sender->context, payload + kept, 1))
            return false;
        crc = millrace_outbox_crc(crc, payload + kept, 1);
        kept += kept < PAYLOAD_MAX;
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
    if (end > 128)
        return MILLRACE_OUTBOX_INVALID;
    result = call(sender, USE, put_text(sender, end, "\002ms"));
    sender->site_keeps = sender->frame[SIZE];
    return result;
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

/* The errors that concern one row, and with which a node says that the site has kept it. */
static bool is_rejection(uint32_t code)
{
    return code == INVALID || code == TYPE_CONFLICT || code == TOO_LARGE || code == TOO_OLD;
}

/* Receive the responses to the latest `count` rows, in any order. */
static enum millrace_outbox_result collect(struct millrace_sender *sender, uint32_t *codes,
                                           uint32_t count)
{
    const uint32_t *frame = sender->frame;

    for (uint32_t left = count; left > 0;) {
        uint32_t at, rows = 1, code = STORED;

        if (!receive_frame(sender))
            return MILLRACE_OUTBOX_NETWORK;
        at = frame[REQUEST] - (sender->request - count + 1);
        if (frame[TYPE] == FAILURE) {
            code = frame[PAYLOAD];
            if (at >= count || code <= STORED)
                return MILLRACE_OUTBOX_REFUSED;
        } else if (frame[TYPE] == ROW_OK && frame[SIZE] >= 4) {
            rows = frame[PAYLOAD];
        } else {
            return MILLRACE_OUTBOX_NETWORK;
        }
        if (at >= count || rows - 1 >= count - at)
            return MILLRACE_OUTBOX_NETWORK;
        for (; rows > 0; rows--, left--) {
            if (codes[at] != PENDING)
                return MILLRACE_OUTBOX_NETWORK;
            codes[at++] = code;
        }
    }
    return MILLRACE_OUTBOX_OK;
}

enum millrace_outbox_result millrace_sender_drain(struct millrace_sender *sender,
                                                  struct millrace_outbox *box)
{
    enum millrace_outbox_result result, at_end = MILLRACE_OUTBOX_OK;
    uint32_t id = 0;

    do {
        uint32_t ids[WINDOW], codes[WINDOW], count = 0;
        size_t size;

        for (; count < WINDOW; count++) {
            result = millrace_outbox_next(box, &id, payload_of(sender), &size);
            if (result != MILLRACE_OUTBOX_OK)
                break;
            if (!send_frame(sender, ROW, (uint32_t)size))
                return MILLRACE_OUTBOX_NETWORK;
            ids[count] = id;
            codes[count] = PENDING;
        }
        if (count == 0)
            return result == MILLRACE_OUTBOX_EMPTY ? at_end : result;
        result = collect(sender, codes, count);
        /* In order, because only the oldest row can leave the outbox if its mark fails. */
        for (uint32_t i = 0; i < count; i++) {
            if (is_rejection(codes[i]) && sender->site_keeps == 0)
                codes[i] = LIMIT;
            if (codes[i] == STORED || is_rejection(codes[i])) {
                ++*(codes[i] == STORED ? &sender->stored : &sender->rejected);
                if (millrace_outbox_pop(box, ids[i]) != MILLRACE_OUTBOX_OK)
                    at_end = MILLRACE_OUTBOX_FLASH;
            } else if (codes[i] == LIMIT) {
                at_end = MILLRACE_OUTBOX_REFUSED;
            } else if (codes[i] != PENDING) {
                result = MILLRACE_OUTBOX_REFUSED;
            }
        }
    } while (result == MILLRACE_OUTBOX_OK);
    return result;
}
