#include "client/common/net/tls_stream.h"

#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "client/common/net/tls_tickets.h"
#include "storage/base/check.h"

enum {
    RECORD_BYTES = 16 * 1024,
    RECORD_EXTRA_MAX = 64, /* More than any record has besides its content. */
};

/* ---- The memory as OpenSSL sees it --------------------------------------------------------- */

static int read_cb(BIO *bio, char *room, int size)
{
    struct tls_stream *stream = BIO_get_data(bio);
    size_t take = (size_t)size < stream->in_size ? (size_t)size : stream->in_size;

    BIO_clear_retry_flags(bio);
    if (stream->updates > TLS_STREAM_UPDATES_MAX)
        return -1;
    if (take == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(room, stream->in, take);
    stream->in += take;
    stream->in_size -= take;
    return (int)take;
}

static int write_cb(BIO *bio, const char *bytes, int size)
{
    struct tls_stream *stream = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    bytes_put(&stream->out, bytes, (size_t)size);
    return stream->out.failed ? -1 : size;
}

static long ctrl_cb(BIO *bio, int command, long number, void *arg)
{
    (void)bio;
    (void)number;
    (void)arg;
    return command == BIO_CTRL_FLUSH;
}

static void message_cb(int sent, int version, int type, const void *bytes, size_t size,
                       SSL *session, void *arg)
{
    struct tls_stream *stream = arg;

    (void)version;
    (void)session;
    if (!sent && type == SSL3_RT_HANDSHAKE && size > 0 &&
        *(const uint8_t *)bytes == SSL3_MT_KEY_UPDATE)
        stream->updates++;
}

static BIO_METHOD *method;

static void make_method(void)
{
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "millrace");
    if (method == NULL)
        return;
    (void)BIO_meth_set_read(method, read_cb);
    (void)BIO_meth_set_write(method, write_cb);
    (void)BIO_meth_set_ctrl(method, ctrl_cb);
}

/* ---- Life ---------------------------------------------------------------------------------- */

enum err tls_stream_open(struct tls_stream *stream, struct tls_keys *keys, enum tls_side side)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    BIO *bio;
    enum err err;

    *stream = (struct tls_stream){.keys = keys};
    (void)pthread_once(&once, make_method);
    err = tls_keys_session(keys, side, &stream->session);
    if (err != ERR_OK)
        return err;
    bio = method == NULL ? NULL : BIO_new(method);
    if (bio == NULL)
        return err_set(ERR_NO_MEMORY, "a TLS session");
    SSL_set_msg_callback(stream->session, message_cb);
    (void)SSL_set_msg_callback_arg(stream->session, stream);
    BIO_set_data(bio, stream);
    BIO_set_init(bio, 1);
    SSL_set_bio(stream->session, bio, bio); /* Owns it from now on. */
    return ERR_OK;
}

void tls_stream_close(struct tls_stream *stream)
{
    SSL_free(stream->session);
    tls_keys_unref(stream->keys);
    bytes_fini(&stream->out);
    free(stream->ended_detail);
    *stream = (struct tls_stream){0};
}

/* ---- Reading ------------------------------------------------------------------------------- */

void tls_stream_give(struct tls_stream *stream, const uint8_t *bytes, size_t size)
{
    CHECK(stream->in_size == 0);
    stream->in = bytes;
    stream->in_size = size;
}

bool tls_stream_waits(const struct tls_stream *stream)
{
    return stream->in_size > 0 || stream->has_plaintext || stream->ended != ERR_OK;
}

/* SSL_get_error() also sees what this thread's other sessions have left. Nearly always that is
 * nothing, and checking is cheaper than clearing. */
static void clear_errors(void)
{
    if (ERR_peek_error() != 0)
        ERR_clear_error();
}

/* OpenSSL keeps both keys of the key exchange, which take 4 KiB with a NIST curve, although only a
 * handshake uses them. Setting the type of a key releases its contents. */
static void release_exchange_keys(SSL *session)
{
    EVP_PKEY *keys[2] = {NULL, NULL};

    (void)SSL_get_tmp_key(session, &keys[0]);
    (void)SSL_get_peer_tmp_key(session, &keys[1]);
    for (unsigned i = 0; i < 2; i++) {
        if (keys[i] != NULL)
            (void)EVP_PKEY_set_type(keys[i], EVP_PKEY_EC);
        EVP_PKEY_free(keys[i]);
    }
}

static enum err finish_handshake(struct tls_stream *stream)
{
    if (tls_keys_admit(stream->keys, stream->session) != ERR_OK)
        return ERR_IO;
    if (!tls_tickets_issue(stream->session))
        return tls_keys_explain(stream->keys, stream->session, "TLS");
    release_exchange_keys(stream->session);
    return ERR_OK;
}

enum err tls_stream_greet(struct tls_stream *stream, bool *ret_done)
{
    int result;

    clear_errors();
    result = SSL_do_handshake(stream->session);
    if (result != 1 && SSL_get_error(stream->session, result) != SSL_ERROR_WANT_READ)
        return tls_keys_explain(stream->keys, stream->session, "TLS");
    if (result == 1 && finish_handshake(stream) != ERR_OK)
        return ERR_IO;
    *ret_done = result == 1;
    return ERR_OK;
}

/* Why there was nothing to read. ERR_OK: it wants more bytes. */
static enum err nothing_read(struct tls_stream *stream)
{
    if (stream->updates > TLS_STREAM_UPDATES_MAX)
        return err_set(ERR_IO, "TLS: over %d key updates without data", TLS_STREAM_UPDATES_MAX);
    switch (SSL_get_error(stream->session, 0)) {
    case SSL_ERROR_WANT_READ:
        return ERR_OK;
    case SSL_ERROR_ZERO_RETURN:
        return err_set(ERR_END, "closed by the other side");
    default:
        return tls_keys_explain(stream->keys, stream->session, "TLS");
    }
}

enum err tls_stream_read(struct tls_stream *stream, uint8_t *room, size_t size, size_t *ret_size)
{
    size_t have = 0, got;
    enum err err = ERR_OK;

    if (stream->ended != ERR_OK)
        return err_set(stream->ended, "%s",
                       stream->ended_detail != NULL ? stream->ended_detail : "TLS has ended");
    clear_errors();
    while (have < size && tls_stream_waits(stream)) {
        if (SSL_read_ex(stream->session, room + have, size - have, &got) != 1) {
            err = nothing_read(stream);
            break;
        }
        have += got;
        stream->updates = 0;
        /* OpenSSL does not read ahead, so it holds at most what did not fit. */
        stream->has_plaintext = have == size && SSL_pending(stream->session) > 0;
    }
    if (err != ERR_OK && have > 0) { /* First what came before it. */
        stream->ended = err;
        stream->ended_detail = strdup(err_detail());
        err = ERR_OK;
    }
    if (err == ERR_OK)
        *ret_size = have;
    return err;
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum err put(struct tls_stream *stream, const void *bytes, size_t size)
{
    size_t written;

    if (size == 0 || SSL_write_ex(stream->session, bytes, size, &written) == 1)
        return ERR_OK;
    return stream->out.failed ? err_set(ERR_NO_MEMORY, "%zu bytes to encrypt", size)
                              : tls_keys_explain(stream->keys, stream->session, "TLS");
}

/* Take the memory for all records at once. */
static enum err make_room(struct tls_stream *stream, size_t size)
{
    size_t need = size + (size / RECORD_BYTES + 2) * RECORD_EXTRA_MAX;
    size_t before = stream->out.size;

    if (bytes_add(&stream->out, need) == NULL)
        return err_set(ERR_NO_MEMORY, "%zu bytes to encrypt", size);
    stream->out.size = before;
    return ERR_OK;
}

static void renew_key(struct tls_stream *stream, size_t size)
{
    stream->keyed_bytes += size;
    if (stream->keyed_bytes < TLS_STREAM_KEY_BYTES)
        return;
    stream->keyed_bytes = 0;
    if (SSL_version(stream->session) >= TLS1_3_VERSION)
        (void)SSL_key_update(stream->session, SSL_KEY_UPDATE_NOT_REQUESTED);
}

enum err tls_stream_write(struct tls_stream *stream, const uv_buf_t *parts, unsigned count)
{
    uint8_t record[RECORD_BYTES];
    size_t have = 0, size = 0;
    enum err err;

    for (unsigned i = 0; i < count; i++)
        size += parts[i].len;
    clear_errors();
    renew_key(stream, size);
    stream->updates = 0;
    err = make_room(stream, size);
    for (unsigned i = 0; i < count; i++) {
        const char *at = parts[i].base;
        size_t left = parts[i].len;

        while (left > 0 && err == ERR_OK) {
            size_t take = left < RECORD_BYTES - have ? left : RECORD_BYTES - have;

            if (have == 0 && left >= RECORD_BYTES) {
                take = left - left % RECORD_BYTES;
                err = put(stream, at, take);
            } else {
                memcpy(record + have, at, take);
                have += take;
            }
            if (have == RECORD_BYTES) {
                err = put(stream, record, have);
                have = 0;
            }
            at += take;
            left -= take;
        }
    }
    return err == ERR_OK ? put(stream, record, have) : err;
}

void tls_stream_end(struct tls_stream *stream)
{
    ERR_clear_error();
    (void)SSL_shutdown(stream->session);
}
