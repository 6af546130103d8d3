/*
 * dead_letter.h - the row that keeps a device's message which was rejected or lost values.
 *
 *     d/_rejected   _messages,origin=node1.0   topic="a",payload="{",reason="...",...   ARRIVAL
 *
 * IDENTITY  The only tag names the thread that received the message, which never gives two messages
 *           one arrival time. So no message replaces another, a retried write replaces itself, and
 *           devices cannot add series. The fields are fixed, so they cannot add names either.
 * BYTES     A topic, client or payload that is not UTF-8, or has a NUL, is stored in hexadecimal,
 *           in the field NAME_hex. It thus survives JSON, CSV and an export.
 * RULE      The field `reason` has the user's rule as a second line, if there was one. A column of
 *           its own would keep an older meta leader from recognizing the table's declaration.
 * POLICY    The meta leader creates it with the first declaration of these rows, with the retention
 *           of its database (node/worker/dead_letter_retention.h).
 * Thread    Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_DEAD_LETTER_H
#define CLIENT_COMMON_PROTOCOL_DEAD_LETTER_H

#include "client/common/formats/line_protocol.h"
#include "client/common/protocol/policy.h"
#include "storage/base/bytes.h"
#include "storage/base/dead_letter_key.h"

#define DEAD_LETTER_TAG "origin"

/* A longer payload is truncated, so that the row fits into a block even in hexadecimal. */
enum { DEAD_LETTER_PAYLOAD_MAX = 2 * 1024 * 1024 };

/** The slices are borrowed. */
struct dead_letter {
    struct slice origin; /* Not empty. */
    int64_t arrival_ns;
    struct slice topic, payload;
    struct slice client; /* The sender's identifier, as the rules saw it. It may be empty. */
    struct slice source; /* For people: the client, the broker or the sender's address. */
    uint8_t content;     /* The `enum payload_content` that the sender declared. */
    bool is_coap;
    bool is_retained;  /* It is older than its arrival, so only rows with a timestamp count. */
    bool is_truncated; /* The payload is incomplete, and must not be decoded. */

    /* A replay changes these: */
    struct slice reason;
    struct slice rule; /* The `text` of the rule by which its rows were stored. It may be empty. */
    uint32_t left_out; /* Values that decoding has lost. It may be kept for a doubt alone. */
    bool is_rejected;  /* Otherwise all values but those are stored. */
    bool is_replayed;  /* Nothing is outstanding. */
};

/** The storage name for the dead letters of a database. ERR_LIMIT: the name is too long. */
MUST_CHECK enum err dead_letter_policy(struct slice database, struct policy_storage *ret_storage);
/** Whether the table has a field of this name and type. */
bool dead_letter_has_field(struct slice name, unsigned type);
/** About how many bytes its row takes before compression. */
size_t dead_letter_size(const struct dead_letter *letter);

/** Build the row, which borrows from the letter and from `scratch`. That is cleared first.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err dead_letter_row(const struct dead_letter *letter, struct bytes *scratch,
                                    struct line *ret_row);
/** The same with only the fields that a replay changes. */
MUST_CHECK enum err dead_letter_state_row(const struct dead_letter *letter, struct bytes *scratch,
                                          struct line *ret_row);

/**
 * Read a row. Absent fields are empty or false, and unknown ones are skipped.
 *
 * ret_letter  borrows from the row and from `scratch`, which is cleared first
 * Errors      ERR_INVALID: it has no origin, or invalid hexadecimal; ERR_NO_MEMORY
 */
MUST_CHECK enum err dead_letter_read(const struct line *row, struct bytes *scratch,
                                     struct dead_letter *ret_letter);

#endif
