/*
 * http_transfer.h - the one HTTP client, on libcurl: for scraping, uplinks, webhooks and
 * Alertmanagers.
 *
 *     http_transfer_start() --> http_transfer_run(), again and again --> done()
 *
 * Transfers belong to a pool, which keeps their connections open. Nothing happens outside
 * http_transfer_run(). A thread either waits in that function, or calls it whenever the pool's
 * descriptor is readable.
 *
 * HTTP      Only HTTP/1.1, over TLS 1.2 or later for https. Redirects are not followed, because
 *           they could take the credentials or the body elsewhere. A body is not decompressed.
 * PROXIES   None is used unless the request says so.
 * LOOKUPS   A pool keeps addresses for a minute. If a lookup outlasts `timeout_ms`, it is repeated
 *           in the background, so that a later transfer need not wait for it.
 * ROTATION  TLS files are read for each connection, which serves new requests for at most five
 *           minutes. Their sessions are not resumed.
 * Memory    A response has at most 256 KiB of headers, and the request's `body_max`.
 * Thread    One at a time for each pool, except for http_transfer_wake(). SIGPIPE must be ignored.
 */
#ifndef CLIENT_COMMON_HTTP_HTTP_TRANSFER_H
#define CLIENT_COMMON_HTTP_HTTP_TRANSFER_H

#include "client/common/http/http_headers.h"
#include "storage/base/err.h"

struct http_transfer;
struct http_transfer_pool;
struct tls;

/** Where a transfer has failed, so that its owner can name the setting to check. */
enum http_transfer_fault {
    HTTP_TRANSFER_OTHER,
    HTTP_TRANSFER_ADDRESS, /* The name is unknown, or nothing takes the connection. */
    HTTP_TRANSFER_PROXY,   /* The proxy's name is unknown, or it has refused a tunnel. */
    HTTP_TRANSFER_TIMEOUT,
    HTTP_TRANSFER_TRUST, /* The server's certificate, or the CAs. */
    HTTP_TRANSFER_OWN_CERTIFICATE,
    HTTP_TRANSFER_HANDSHAKE,
    HTTP_TRANSFER_PROTOCOL, /* The server has hung up, or does not speak HTTP. */
};

/** All is borrowed for the call of done(). After an error, it has what has arrived. */
struct http_transfer_response {
    int status;        /* 0: the headers of a final response have not arrived whole. */
    struct slice head; /* The status line and the headers (http_headers.h), with the empty line. */
    struct slice body; /* All its chunks, joined. */
    bool is_cut;       /* The server has sent less than it announced. */
    const char *redirect; /* The absolute URL of its Location, or NULL. */
    enum http_transfer_fault fault;
    bool has_connected; /* A connection was made or reused. */
    const char *report; /* libcurl's own words on an ERR_IO, with host names and durations. */
};

struct http_transfer_ops {
    /* The transfer has ended, and is freed after the call, which may start others. ERR_IO;
     * ERR_TOO_LARGE: the body is cut off at `body_max`; ERR_NO_MEMORY; the error of a hook. */
    void (*done)(void *ctx, enum err err, const struct http_transfer_response *response);

    /* The other hooks may be NULL, and must not call this module. */

    /* The connection is ready, and the request is about to be written. */
    enum err (*may_send)(void *ctx);
    /* How many of the body's next `size` bytes may go now. 0 waits for http_transfer_resume(). */
    size_t (*pace)(void *ctx, size_t size);
    /* So many bytes of the headers or of the body have arrived. */
    enum err (*receive)(void *ctx, size_t size, bool is_body);
};

/** Texts are copied, and all but `url` may be NULL. */
struct http_transfer_request {
    const struct http_transfer_ops *ops; /* Static. */
    void *ctx;
    const char *url;
    struct slice headers; /* Lines of "Name: value". */
    bool is_post;
    struct slice body;           /* Borrowed until the transfer ends. */
    const char *user, *password; /* For basic authentication. */
    const char *token;           /* A bearer token. */
    const char *proxy;           /* http://[USER:PASSWORD@]HOST:PORT */
    bool obeys_proxy_variables;  /* Without `proxy`: http_proxy, https_proxy and no_proxy. */
    const char *tls_ca;          /* It replaces the system's CAs. */
    const char *tls_cert, *tls_key;
    /* A node gives keys for this host instead of files, so that the site's time decides whether a
     * certificate has expired (tls.h). Their connection serves only this request. */
    struct tls *tls;
    uint64_t timeout_ms; /* For the whole transfer; 0: the owner limits it. */
    size_t body_max;     /* Of the response. */
};

/** Load libcurl now, which takes milliseconds. Otherwise the first pool does. ERR_IO. */
MUST_CHECK enum err http_transfer_load(void);

/** Create a pool that keeps so many idle connections. ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err http_transfer_pool_new(uint32_t connections_max,
                                           struct http_transfer_pool **ret_pool);
/** Cancel its transfers, and free it. NULL is allowed. */
void http_transfer_pool_free(struct http_transfer_pool *pool);
/** A descriptor that is readable while http_transfer_run() has something to do. */
int http_transfer_pool_fd(const struct http_transfer_pool *pool);

/** Add a transfer, which the pool owns. ERR_NO_MEMORY; ERR_IO: libcurl cannot do what it needs. */
MUST_CHECK enum err http_transfer_start(struct http_transfer_pool *pool,
                                        const struct http_transfer_request *request,
                                        struct http_transfer **ret_transfer);
/** Free a transfer whose done() has not been called, without calling it. */
void http_transfer_cancel(struct http_transfer *transfer);
void http_transfer_resume(struct http_transfer *transfer);
/** Add to the detail of a timeout which step of connecting is late, if any is. Returns `err`. */
enum err http_transfer_name_step(const struct http_transfer *transfer, enum err err);

/** Wait for the network for at most `wait_ms`, and advance the transfers. */
void http_transfer_run(struct http_transfer_pool *pool, int wait_ms);
/** End the wait of the current or next http_transfer_run(). */
void http_transfer_wake(struct http_transfer_pool *pool);

/** The parts of a URL, as a transfer would read it. All are owned; the last three may be NULL. */
struct http_transfer_url {
    char *host, *port, *path;
    char *password, *query, *decoded_query;
};

/** Fill a zeroed struct, which needs http_transfer_url_fini() in any case. ERR_INVALID, whose
 * detail does not quote the URL; ERR_IO. */
MUST_CHECK enum err http_transfer_url_init(struct http_transfer_url *url, const char *text);
void http_transfer_url_fini(struct http_transfer_url *url);

#endif
