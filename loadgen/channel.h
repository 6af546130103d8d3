/*
 * channel.h - one blocking connection to an HTTP port, with or without TLS.
 *
 * LIMITS   Each call of the socket waits for 20 s at most.
 * ERRORS   After an error the channel has to be closed.
 * Owner    Its user embeds it, and does not move it while it is open.
 * Thread   One.
 */
#ifndef LOADGEN_CHANNEL_H
#define LOADGEN_CHANNEL_H

#include "client/net/tls.h"
#include "client/net/tls_stream.h"

enum { CHANNEL_READ_BYTES = 16 * 1024 };

/** A zeroed one is closed. */
struct channel {
    bool open;
    int fd;
    struct tls_stream stream;           /* Without a session, bytes go as they are. */
    uint8_t sealed[CHANNEL_READ_BYTES]; /* What the stream reads from. */
};

/** Connect, and greet unless `tls` is NULL. ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err channel_open(struct channel *channel, const char *host, uint16_t port,
                                 struct tls *tls);
/** Does nothing if it is closed. */
void channel_close(struct channel *channel);
/** Send all bytes. ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err channel_send(struct channel *channel, void *bytes, size_t size);
/** Wait for at least one byte. ERR_END, ERR_IO. */
MUST_CHECK enum err channel_receive(struct channel *channel, void *room, size_t size,
                                    size_t *ret_size);
/** Whether the files of `tls` have changed since it was opened, so that a node may soon cut it. */
bool channel_is_outdated(const struct channel *channel, struct tls *tls);
/** Whether the node has closed it. HTTP clients look before they use a connection again. */
bool channel_has_ended(const struct channel *channel);

#endif
