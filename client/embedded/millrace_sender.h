/*
 * millrace_sender.h - delivers an outbox to a site, over the native protocol on any byte stream.
 *
 * The firmware connects to a node, with or without TLS, and calls start, set_time and drain. Each
 * call blocks in the callbacks. After NETWORK or REFUSED, close the connection, wait, and try
 * another node. Calls must not overlap with each other, or with calls for the outbox.
 *
 * A row leaves the outbox only when the site has stored it, or has kept it among its rejected
 * messages. A row that the site can neither store nor keep, as at a limit or on a node before
 * 0.9.0, stays. It does not hold up the others until the outbox is full.
 */
#ifndef CLIENT_EMBEDDED_MILLRACE_SENDER_H
#define CLIENT_EMBEDDED_MILLRACE_SENDER_H

#include "millrace_outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Zero it, and set the callbacks. It can then serve one connection after another. */
struct millrace_sender {
    void *context; /* The first argument of each callback. */
    /* These transfer all bytes, or return false. Receiving should time out after 30 s. */
    bool (*send)(void *context, const void *data, size_t size);
    bool (*receive)(void *context, void *data, size_t size);
    /* Optional: gets each error that the node reports. A long message is cut. */
    void (*report)(void *context, uint32_t code, const char *message);

    uint32_t stored;   /* Rows that the site has acknowledged, including repeats. */
    uint32_t rejected; /* Rows that the site could not store, and has kept instead. */
    uint32_t error;    /* The code of the node's latest error, such as 19 for denied. */

    uint32_t site_keeps; /* Private: not 0 if the node keeps the rows that it rejects. */
    uint32_t request;    /* Private: the ID of the latest request. */
    uint32_t frame[6 + MILLRACE_OUTBOX_LINE_SIZE / 4]; /* Private: a header and its payload. */
};

/** Begin a new connection: authenticate, unless `token` is NULL, and select the database.
 *  Errors    NETWORK, REFUSED. INVALID: the database has over 127 bytes, or the token over 291. */
enum millrace_outbox_result millrace_sender_start(struct millrace_sender *sender,
                                                  const char *database, const char *token);

/** Set the outbox's time to that of the site. A device with its own clock does not need this.
 *  Errors    NETWORK, REFUSED, FLASH. NO_TIME: the site does not know the time either. */
enum millrace_outbox_result millrace_sender_set_time(struct millrace_sender *sender,
                                                     struct millrace_outbox *box);

/** Send rows, eight at a time. OK means that the outbox is empty.
 *  Errors    NETWORK, REFUSED, FLASH, NO_TIME. After a limit or FLASH, the other rows are sent. */
enum millrace_outbox_result millrace_sender_drain(struct millrace_sender *sender,
                                                  struct millrace_outbox *box);

#ifdef __cplusplus
}
#endif

#endif
