#include "client/common/net/pinned_conn.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "client/common/net/ca_pin.h"
#include "client/common/net/connect_limits.h"
#include "client/common/net/key_pair.h"
#include "client/common/net/networks.h"
#include "client/common/protocol/frame.h"
#include "client/common/protocol/message.h"
#include "storage/base/integers.h"

/* ---- The socket ------------------------------------------------------------------------------ */

static void begin_step(struct pinned_conn *conn, const char *name, uint32_t limit_ms)
{
    conn->step.name = name;
    conn->step.limit_ms = limit_ms;
    conn->step.deadline_ns = clk_now_ns() + limit_ms * (uint64_t)NS_PER_MS;
}

static enum err wait_for(const struct pinned_conn *conn, short events)
{
    struct pollfd poll_fd = {.fd = conn->fd, .events = events};

    for (uint64_t now_ns = clk_now_ns(); now_ns < conn->step.deadline_ns; now_ns = clk_now_ns()) {
        int ready = poll(&poll_fd, 1, (int)((conn->step.deadline_ns - now_ns) / NS_PER_MS) + 1);

        if (ready > 0)
            return ERR_OK;
        if (ready < 0 && errno != EINTR)
            return err_set(ERR_IO, "%s", strerror(errno));
    }
    return err_set(ERR_IO, "no response to %s within %g s", conn->step.name,
                   conn->step.limit_ms / 1e3);
}

static enum err connect_socket(struct pinned_conn *conn, const struct addrinfo *to)
{
    struct sockaddr_storage local = {0};
    socklen_t error_size = sizeof(int), local_size = sizeof local;
    struct in6_addr address;
    int error = 0;

    conn->fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (conn->fd < 0 ||
        (connect(conn->fd, to->ai_addr, to->ai_addrlen) < 0 && errno != EINPROGRESS))
        return err_set(ERR_IO, "%s", strerror(errno));
    if (wait_for(conn, POLLOUT) != ERR_OK)
        return ERR_IO;
    if (getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &error, &error_size) < 0 ||
        getsockname(conn->fd, (struct sockaddr *)&local, &local_size) < 0)
        error = errno;
    if (error != 0)
        return err_set(ERR_IO, "%s", strerror(error));
    address = networks_address(&local);
    (void)networks_format(&address, conn->local_host);
    return ERR_OK;
}

/* A name may have several addresses, of which the node listens on one. */
static enum err connect_host(struct pinned_conn *conn, const char *host, uint16_t port)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *list;
    char service[8];
    enum err err = ERR_IO;
    int code;

    (void)snprintf(service, sizeof service, "%u", port);
    code = getaddrinfo(host, service, &hints, &list);
    if (code != 0)
        return err_set(ERR_IO, "cannot resolve the hostname: %s", gai_strerror(code));
    for (const struct addrinfo *to = list; to != NULL && err != ERR_OK; to = to->ai_next) {
        pinned_conn_close(conn);
        begin_step(conn, "the TCP handshake",
                   to->ai_next != NULL ? min_u32(conn->step_ms, CONNECT_LIMIT_TCP_MS)
                                       : conn->step_ms);
        err = connect_socket(conn, to);
    }
    freeaddrinfo(list);
    return err;
}

static enum err send_all(const struct pinned_conn *conn, struct slice bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        ssize_t sent;

        if (wait_for(conn, POLLOUT) != ERR_OK)
            return ERR_IO;
        sent = send(conn->fd, bytes.data + at, bytes.size - at, MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN && errno != EINTR)
            return err_set(ERR_IO, "%s", strerror(errno));
        at += sent > 0 ? (size_t)sent : 0;
    }
    return ERR_OK;
}

static enum err await_tunnel(const struct pinned_conn *conn, uint16_t port)
{
    struct proxy_reply reply = {0};
    enum err err = ERR_END;

    while (err == ERR_END) {
        char bytes[1024];
        ssize_t got;

        if (wait_for(conn, POLLIN) != ERR_OK)
            return ERR_IO;
        got = recv(conn->fd, bytes, sizeof bytes, 0);
        if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR))
            return err_set(ERR_IO, PROXY_TEXT " closed the connection");
        if (got > 0)
            err = proxy_take_reply(&reply, conn->proxy, port, (struct slice){bytes, (size_t)got});
    }
    return err;
}

static enum err open_tunnel(struct pinned_conn *conn, const struct invitation_address *address)
{
    const struct proxy *proxy = conn->proxy;
    struct bytes request = {0};
    enum err err = connect_host(conn, proxy->host, proxy->port);

    if (err != ERR_OK)
        return err_wrap(err, PROXY_TEXT " %s:%u", proxy->host, proxy->port);
    begin_step(conn, "the request to " PROXY_TEXT, CONNECT_LIMIT_TUNNEL_MS);
    err = proxy_put_request(proxy, address->host, address->port, &request);
    if (err == ERR_OK)
        err = send_all(conn, bytes_text(&request));
    bytes_wipe(&request);
    return err == ERR_OK ? await_tunnel(conn, address->port) : err;
}

/* ---- TLS ------------------------------------------------------------------------------------- */

/* OpenSSL writes to memory, because its own writes to a socket would raise SIGPIPE. */
static enum err flush(struct pinned_conn *conn)
{
    BIO *out = SSL_get_wbio(conn->session);
    char *bytes;
    size_t size = (size_t)BIO_get_mem_data(out, &bytes);

    if (send_all(conn, (struct slice){bytes, size}) != ERR_OK)
        return ERR_IO;
    (void)BIO_reset(out);
    return ERR_OK;
}

/* An operation of OpenSSL has returned `result`. ERR_OK: it can be tried again now. */
static enum err resume(struct pinned_conn *conn, int result)
{
    int error = SSL_get_error(conn->session, result);
    const char *reason = ERR_reason_error_string(ERR_get_error());

    ERR_clear_error();
    if (error != SSL_ERROR_WANT_READ)
        return err_set(ERR_IO, "TLS: %s", reason != NULL ? reason : "the connection was closed");
    return flush(conn) == ERR_OK ? wait_for(conn, POLLIN) : ERR_IO;
}

static enum err verify_key(const uint8_t *key, X509_STORE_CTX *presented)
{
    uint8_t hash[KEY_PAIR_HASH_SIZE];

    if (!key_pair_hash_public(X509_get0_pubkey(X509_STORE_CTX_get0_cert(presented)), hash) ||
        memcmp(hash, key, sizeof hash) != 0)
        return err_set(ERR_DENIED, "it has another key");
    return ERR_OK;
}

/* OpenSSL calls this in place of its own check. */
static int verify_cb(X509_STORE_CTX *presented, void *arg)
{
    struct pinned_conn *conn = arg;

    err_save(&conn->verdict, conn->site != NULL ? ca_pin_verify(conn->site, presented, &conn->node)
                                                : verify_key(conn->key, presented));
    return conn->verdict.code == ERR_OK;
}

static enum err new_session(struct pinned_conn *conn)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    BIO *in = BIO_new_socket(conn->fd, BIO_NOCLOSE), *out = BIO_new(BIO_s_mem());

    if (context != NULL && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1) {
        (void)SSL_CTX_set_max_cert_list(context, TLS_CHAIN_BYTES_MAX);
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
        SSL_CTX_set_cert_verify_callback(context, verify_cb, conn);
        conn->session = SSL_new(context);
    }
    SSL_CTX_free(context);
    if (conn->session == NULL || in == NULL || out == NULL) {
        BIO_free(in);
        BIO_free(out);
        return err_set(ERR_NO_MEMORY, "a TLS session");
    }
    SSL_set_bio(conn->session, in, out);
    return ERR_OK;
}

static enum err shake_hands(struct pinned_conn *conn, const struct invitation_address *address)
{
    enum err err = conn->proxy != NULL ? open_tunnel(conn, address)
                                       : connect_host(conn, address->host, address->port);
    int result;

    begin_step(conn, "the TLS handshake", conn->step_ms);
    if (err == ERR_OK)
        err = new_session(conn);
    while (err == ERR_OK && (result = SSL_connect(conn->session)) != 1)
        err = resume(conn, result);
    return conn->verdict.code != ERR_OK ? err_restore(&conn->verdict) : err;
}

bool pinned_conn_finds_key(const uint8_t *key, const struct invitation_address *address,
                           uint32_t step_ms)
{
    struct pinned_conn conn = {.fd = -1, .key = key, .step_ms = step_ms};
    bool is_found =
        shake_hands(&conn, address) == ERR_OK && SSL_get0_peer_certificate(conn.session) != NULL;

    pinned_conn_close(&conn);
    return is_found;
}

enum err pinned_conn_open(struct pinned_conn *conn, const struct invitation_site *site,
                          const struct invitation_address *address, const struct proxy *proxy,
                          uint32_t step_ms)
{
    enum err err;

    *conn = (struct pinned_conn){.fd = -1, .site = site, .proxy = proxy, .step_ms = step_ms};
    err = shake_hands(conn, address);
    if (err == ERR_OK && conn->node.node == 0)
        err = err_set(ERR_DENIED, "it has presented no certificate");
    if (err != ERR_OK)
        pinned_conn_close(conn);
    return err;
}

void pinned_conn_close(struct pinned_conn *conn)
{
    if (conn->session != NULL && SSL_is_init_finished(conn->session)) {
        struct err_note note;

        /* The node would log a connection that ends without notice. */
        err_save(&note, ERR_OK);
        (void)SSL_shutdown(conn->session);
        (void)flush(conn);
        (void)err_restore(&note);
    }
    ERR_clear_error();
    SSL_free(conn->session);
    if (conn->fd >= 0)
        (void)close(conn->fd);
    conn->session = NULL;
    conn->fd = -1;
}

/* ---- Frames ---------------------------------------------------------------------------------- */

static enum err send_frame(struct pinned_conn *conn, uint16_t type, const struct bytes *payload)
{
    struct frame_header header = {.type = type};
    size_t size;

    if (payload->failed)
        return err_set(ERR_NO_MEMORY, "a request");
    frame_seal(&header, payload->data, payload->size);
    if (SSL_write_ex(conn->session, &header, sizeof header, &size) != 1 ||
        SSL_write_ex(conn->session, payload->data, payload->size, &size) != 1)
        return err_set(ERR_IO, "TLS: the request could not be encrypted");
    return flush(conn);
}

static enum err read_exactly(struct pinned_conn *conn, uint8_t *ret_bytes, size_t size)
{
    enum err err = ERR_OK;

    for (size_t at = 0, got; at < size && err == ERR_OK; at += got) {
        got = 0;
        if (SSL_read_ex(conn->session, ret_bytes + at, size - at, &got) != 1)
            err = resume(conn, 0);
    }
    return err;
}

static enum err read_frame(struct pinned_conn *conn, uint16_t *ret_type, struct bytes *ret_payload)
{
    uint8_t head[sizeof(struct frame_header)];
    struct frame_header header;

    bytes_clear(ret_payload);
    if (read_exactly(conn, head, sizeof head) != ERR_OK ||
        frame_check_header(head, &header) != ERR_OK)
        return ERR_IO;
    if (header.size == 0 || header.size > PINNED_CONN_RESPONSE_MAX || header.flags != 0)
        return err_set(ERR_IO, "unexpected response of %u bytes", header.size);
    if (bytes_add(ret_payload, header.size) == NULL)
        return err_set(ERR_NO_MEMORY, "a response");
    if (read_exactly(conn, ret_payload->data, header.size) != ERR_OK ||
        frame_check_payload(&header, ret_payload->data) != ERR_OK)
        return ERR_IO;
    *ret_type = header.type;
    return ERR_OK;
}

enum err pinned_conn_call(struct pinned_conn *conn, uint16_t type, const struct bytes *request,
                          struct bytes *ret_payload)
{
    struct message_error error;
    uint16_t got = 0;
    enum err err;

    begin_step(conn, type == FRAME_HELLO ? "HELLO" : "the request", conn->step_ms);
    err = send_frame(conn, type, request);
    if (err == ERR_OK)
        err = read_frame(conn, &got, ret_payload);
    if (err != ERR_OK || got == type + 1)
        return err;
    if (got != FRAME_ERROR ||
        message_get_error(ret_payload->data, ret_payload->size, &error) != ERR_OK ||
        error.code == ERR_OK || error.code >= ERR_PUBLIC_COUNT)
        return err_set(ERR_IO, "unexpected response of type %u", got);
    return err_set((enum err)error.code, "%.*s", (int)error.text.size, error.text.data);
}
