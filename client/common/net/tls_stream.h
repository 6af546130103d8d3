/*
 * tls_stream.h - one TLS session between two pieces of memory: no sockets, no waiting.
 *
 *     tls_stream_give() bytes from the socket --> tls_stream_greet(), then tls_stream_read()
 *     tls_stream_write(), tls_stream_end()    --> `out`: bytes for the socket
 *
 * Each call may leave bytes in `out`, reads too. The user sends them, and takes the memory over or
 * clears it.
 *
 * PARTS    Small parts are put together to records of 16 KiB, large ones are encrypted where they
 *          lie. What is written stands in `out` as a whole, 22 bytes larger for each record.
 * KEYS     Are renewed every TLS_STREAM_KEY_BYTES, long before they wear out.
 * ENDS     Only an announced end is one (ERR_END). Bytes that stop without it may have been cut off
 *          by somebody else.
 * Thread   One at a time.
 */
#ifndef CLIENT_COMMON_NET_TLS_STREAM_H
#define CLIENT_COMMON_NET_TLS_STREAM_H

#include <uv.h>

#include "client/common/net/tls_keys.h"
#include "storage/base/bytes.h"

/* AES-GCM allows 2^24.5 records with one key (RFC 8446, 5.5): 379 GiB of full ones, less of small
 * ones. */
#define TLS_STREAM_KEY_BYTES (UINT64_C(16) << 30)

/* Key updates in a row that the other side may send without data. Each one costs time. */
enum { TLS_STREAM_UPDATES_MAX = 32 };

struct tls_stream {
    struct ssl_st *session;
    struct tls_keys *keys; /* Owned: a count. */
    const uint8_t *in;     /* Borrowed: bytes from the socket that are not taken yet. */
    size_t in_size;
    struct bytes out;     /* Owned. */
    uint64_t keyed_bytes; /* How many bytes were written with the current key. */
    uint32_t updates;     /* Key updates of the other side since data last went either way. */
    bool has_plaintext;   /* OpenSSL holds the rest of a decrypted record. */
    enum err ended;       /* Why nothing more can be read; ERR_OK: more may come. */
    char *ended_detail;   /* Owned; may be NULL. */
};

/** Begin a session. Takes over one count of `keys`, after an error too. ERR_NO_MEMORY. */
MUST_CHECK enum err tls_stream_open(struct tls_stream *stream, struct tls_keys *keys,
                                    enum tls_side side);
void tls_stream_close(struct tls_stream *stream);

/** Give it bytes from the socket, borrowed until they are taken. The ones before have been. */
void tls_stream_give(struct tls_stream *stream, const uint8_t *bytes, size_t size);

/** Whether tls_stream_read() has work: bytes that were given or are decrypted, or the end. */
bool tls_stream_waits(const struct tls_stream *stream);

/** Go on with the greeting. *ret_done: both sides know each other; otherwise it wants more bytes.
 * ERR_IO: they do not get together, and `out` has what to tell the other side. */
MUST_CHECK enum err tls_stream_greet(struct tls_stream *stream, bool *ret_done);

/** Read what there is. *ret_size 0: it wants more bytes. ERR_END, ERR_IO. */
MUST_CHECK enum err tls_stream_read(struct tls_stream *stream, uint8_t *room, size_t size,
                                    size_t *ret_size);

/** Encrypt the parts, in order. ERR_NO_MEMORY, ERR_IO: the session is of no use any more. */
MUST_CHECK enum err tls_stream_write(struct tls_stream *stream, const uv_buf_t *parts,
                                     unsigned count);

/** Announce the end. Reading goes on. */
void tls_stream_end(struct tls_stream *stream);

#endif
