#include "client/common/http/http_transfer.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "client/common/http/libcurl.h"
#include "client/common/net/connect_limits.h"
#include "client/common/net/tls.h"
#include "client/common/net/tls_keys_loan.h"
#include "storage/base/bytes.h"

#define CALL(function) (libcurl_get()->function)

enum { HEADERS_BYTES_MAX = 256 * 1024, TLS_LIFETIME_S = 300, EVENTS_MAX = 256 };

struct http_transfer_pool {
    CURLM *multi;  /* Owned. It has the connections. */
    CURLSH *share; /* Owned. It has the TLS sessions. */
    int epoll_fd;  /* It watches libcurl's sockets, and the next two. */
    int timer_fd, wake_fd;
    struct http_transfer *transfers; /* Owned. */
};

struct http_transfer {
    struct http_transfer *next;
    struct http_transfer_pool *pool;
    const struct http_transfer_ops *ops;
    void *ctx;
    CURL *easy;                 /* Owned. */
    struct curl_slist *headers; /* Owned. */
    struct tls_keys_loan loan;
    struct slice sent; /* The body of the request. */
    size_t sent_at;

    struct bytes head, body; /* Of the response. */
    size_t head_bytes;       /* With those of interim responses and trailers. */
    size_t body_max;
    bool has_socket;         /* The lookup is over. */
    bool is_connected;       /* The request can be written. */
    bool has_head;           /* Its empty line has arrived. */
    struct err_note refusal; /* Why a callback has ended the transfer. */
    char report[CURL_ERROR_SIZE];
};

/* ---- Callbacks of a transfer --------------------------------------------------------------- */

static bool goes_on(struct http_transfer *transfer, enum err err)
{
    if (err != ERR_OK)
        err_save(&transfer->refusal, err);
    return err == ERR_OK;
}

static CURLcode tls_cb(CURL *easy, void *context, void *ctx)
{
    struct http_transfer *transfer = ctx;

    (void)easy;
    return goes_on(transfer, tls_keys_loan_apply(&transfer->loan, context)) ? CURLE_OK
                                                                            : CURLE_SSL_CERTPROBLEM;
}

static void ignore(void *ctx, enum err err, const struct http_transfer_response *response)
{
    (void)ctx, (void)err, (void)response;
}

/* For a transfer that has no owner, and ends after its lookup. */
static const struct http_transfer_ops lookup_ops = {.done = ignore};

static int opened_cb(void *ctx, curl_socket_t fd, curlsocktype purpose)
{
    struct http_transfer *transfer = ctx;

    (void)fd, (void)purpose;
    transfer->has_socket = true;
    return transfer->ops == &lookup_ops ? CURL_SOCKOPT_ERROR : CURL_SOCKOPT_OK;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl defines the signature. */
static int ready_cb(void *ctx, char *remote, char *local, int remote_port, int local_port)
{
    struct http_transfer *transfer = ctx;

    (void)remote, (void)local, (void)remote_port, (void)local_port;
    transfer->has_socket = transfer->is_connected = true;
    if (transfer->ops == &lookup_ops ||
        (transfer->ops->may_send != NULL &&
         !goes_on(transfer, transfer->ops->may_send(transfer->ctx))))
        return CURL_PREREQFUNC_ABORT;
    return CURL_PREREQFUNC_OK;
}

static size_t read_cb(char *out, size_t one, size_t capacity, void *ctx)
{
    struct http_transfer *transfer = ctx;
    size_t size = transfer->sent.size - transfer->sent_at;

    (void)one;
    if (size == 0)
        return 0;
    size = transfer->ops->pace(transfer->ctx, size < capacity ? size : capacity);
    memcpy(out, transfer->sent.data + transfer->sent_at, size);
    transfer->sent_at += size;
    return size > 0 ? size : CURL_READFUNC_PAUSE;
}

/* libcurl rewinds the body if it finds that the server has closed the idle connection. */
static int seek_cb(void *ctx, curl_off_t offset, int origin)
{
    struct http_transfer *transfer = ctx;

    if (origin != SEEK_SET || offset < 0 || (uint64_t)offset > transfer->sent.size)
        return CURL_SEEKFUNC_FAIL;
    transfer->sent_at = (size_t)offset;
    return CURL_SEEKFUNC_OK;
}

static enum err receive(const struct http_transfer *transfer, size_t size, bool is_body)
{
    if (transfer->head.failed || transfer->body.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the response");
    return transfer->ops->receive != NULL ? transfer->ops->receive(transfer->ctx, size, is_body)
                                          : ERR_OK;
}

/* libcurl passes whole lines. Interim responses precede the final one, and trailers follow it. */
static size_t header_cb(char *bytes, size_t one, size_t size, void *ctx)
{
    struct http_transfer *transfer = ctx;
    struct slice line = {bytes, size};
    enum err err;

    (void)one;
    if (transfer->has_head && transfer->body.size == 0 && slice_starts_with(line, "HTTP/")) {
        bytes_clear(&transfer->head);
        transfer->has_head = false;
    }
    if (!transfer->has_head) {
        bytes_put(&transfer->head, bytes, size);
        transfer->has_head = slice_is(line, "\r\n") || slice_is(line, "\n");
    }
    transfer->head_bytes += size;
    err = transfer->head_bytes > HEADERS_BYTES_MAX
              ? err_set(ERR_IO, "the response has more than %d KiB of headers",
                        HEADERS_BYTES_MAX >> 10)
              : receive(transfer, size, false);
    return goes_on(transfer, err) ? size : 0;
}

static size_t write_cb(char *bytes, size_t one, size_t size, void *ctx)
{
    struct http_transfer *transfer = ctx;
    size_t left = transfer->body_max - transfer->body.size, taken = size < left ? size : left;
    enum err err;

    (void)one;
    bytes_put(&transfer->body, bytes, taken);
    err = receive(transfer, taken, true);
    if (err == ERR_OK && taken < size)
        err = err_set(ERR_TOO_LARGE, "the response has more than %zu bytes", transfer->body_max);
    return goes_on(transfer, err) ? size : 0;
}

/* ---- Starting ------------------------------------------------------------------------------ */

#define SET(option, value) (CALL(easy_setopt)(transfer->easy, CURLOPT_##option, value) == CURLE_OK)

static bool add_header(struct http_transfer *transfer, struct slice line)
{
    char *text = strndup(line.data, line.size);
    struct curl_slist *all = text != NULL ? CALL(slist_append)(transfer->headers, text) : NULL;

    if (text != NULL)
        explicit_bzero(text, strlen(text));
    free(text);
    if (all != NULL)
        transfer->headers = all;
    return all != NULL;
}

/* An empty header keeps libcurl from adding its own. Expect would cost a round trip. */
static bool set_headers(struct http_transfer *transfer, struct slice headers)
{
    struct slice rest = headers, line;
    bool ok = true;

    while (ok && http_headers_next(&rest, &line))
        ok = line.size == 0 || add_header(transfer, line);
    return ok &&
           (http_headers_has(headers, "Expect") ||
            add_header(transfer, slice_from_text("Expect:"))) &&
           (http_headers_has(headers, "Content-Type") ||
            add_header(transfer, slice_from_text("Content-Type:"))) &&
           SET(HTTPHEADER, transfer->headers);
}

static bool set_body(struct http_transfer *transfer)
{
    if (!SET(POST, 1L) || !SET(POSTFIELDSIZE_LARGE, (curl_off_t)transfer->sent.size))
        return false;
    if (transfer->ops->pace == NULL)
        return SET(POSTFIELDS, transfer->sent.size > 0 ? transfer->sent.data : "");
    return SET(READFUNCTION, read_cb) && SET(READDATA, transfer) && SET(SEEKFUNCTION, seek_cb) &&
           SET(SEEKDATA, transfer);
}

static bool set_credentials(struct http_transfer *transfer,
                            const struct http_transfer_request *request)
{
    if (request->user != NULL)
        return SET(USERNAME, request->user) && SET(PASSWORD, request->password);
    return request->token == NULL ||
           (SET(HTTPAUTH, CURLAUTH_BEARER) && SET(XOAUTH2_BEARER, request->token));
}

static bool set_proxy(struct http_transfer *transfer, const struct http_transfer_request *request)
{
    if (!SET(SUPPRESS_CONNECT_HEADERS, 1L))
        return false;
    if (request->proxy == NULL && request->obeys_proxy_variables)
        return true;
    return SET(PROXY, request->proxy != NULL ? request->proxy : "") && SET(NOPROXY, "");
}

/* libcurl would cache the CAs for a day, and a resumed session or a connection that never ends
 * would keep the certificates that it began with. */
static bool set_tls(struct http_transfer *transfer, const struct http_transfer_request *request)
{
    if (!SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2))
        return false;
    if (request->tls == NULL && request->tls_ca == NULL && request->tls_cert == NULL)
        return SET(SHARE, transfer->pool->share);
    if (!SET(SSL_SESSIONID_CACHE, 0L) || !SET(MAXLIFETIME_CONN, (long)TLS_LIFETIME_S) ||
        !SET(SSLCERT, request->tls_cert) || !SET(SSLKEY, request->tls_key))
        return false;
    if (request->tls == NULL && request->tls_ca == NULL)
        return true;
    if (!SET(CAINFO, request->tls_ca) || !SET(CAPATH, (char *)NULL) || !SET(CA_CACHE_TIMEOUT, 0L))
        return false;
    if (request->tls == NULL)
        return true;
    tls_look(request->tls);
    transfer->loan.keys = tls_take(request->tls);
    return SET(SSL_CTX_FUNCTION, tls_cb) && SET(SSL_CTX_DATA, transfer) && SET(FRESH_CONNECT, 1L) &&
           SET(FORBID_REUSE, 1L);
}

/* Without QUICK_EXIT, ending a transfer would wait for a DNS lookup that is stuck. */
static bool set_options(struct http_transfer *transfer, const struct http_transfer_request *request)
{
    long timeout_ms = request->timeout_ms < INT_MAX ? (long)request->timeout_ms : INT_MAX;

    return SET(URL, request->url) && SET(PROTOCOLS_STR, "http,https") &&
           SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(NOSIGNAL, 1L) &&
           SET(QUICK_EXIT, 1L) && SET(TIMEOUT_MS, timeout_ms) && SET(PRIVATE, transfer) &&
           SET(ERRORBUFFER, transfer->report) && SET(HEADERFUNCTION, header_cb) &&
           SET(HEADERDATA, transfer) && SET(WRITEFUNCTION, write_cb) && SET(WRITEDATA, transfer) &&
           SET(SOCKOPTFUNCTION, opened_cb) && SET(SOCKOPTDATA, transfer) &&
           SET(PREREQFUNCTION, ready_cb) && SET(PREREQDATA, transfer) &&
           set_headers(transfer, request->headers) && (!request->is_post || set_body(transfer)) &&
           set_credentials(transfer, request) && set_proxy(transfer, request) &&
           set_tls(transfer, request);
}

enum err http_transfer_start(struct http_transfer_pool *pool,
                             const struct http_transfer_request *request,
                             struct http_transfer **ret_transfer)
{
    struct http_transfer *transfer;

    if (request->tls != NULL && !libcurl_get()->shares_openssl)
        return err_set(ERR_IO, "https needs a libcurl that is built with this program's OpenSSL");
    transfer = malloc(sizeof *transfer);
    if (transfer == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a request");
    *transfer = (struct http_transfer){.next = pool->transfers,
                                       .pool = pool,
                                       .ops = request->ops,
                                       .ctx = request->ctx,
                                       .easy = CALL(easy_init)(),
                                       .sent = request->body,
                                       .body_max = request->body_max};
    pool->transfers = transfer;
    if (transfer->easy == NULL || !set_options(transfer, request) ||
        CALL(multi_add_handle)(pool->multi, transfer->easy) != CURLM_OK) {
        http_transfer_cancel(transfer);
        return err_set(ERR_NO_MEMORY, "no memory for a request");
    }
    *ret_transfer = transfer;
    return ERR_OK;
}

void http_transfer_resume(struct http_transfer *transfer)
{
    (void)CALL(easy_pause)(transfer->easy, CURLPAUSE_CONT); /* A failure ends the transfer. */
}

/* ---- Ending -------------------------------------------------------------------------------- */

void http_transfer_cancel(struct http_transfer *transfer)
{
    struct http_transfer **link = &transfer->pool->transfers;

    while (*link != transfer)
        link = &(*link)->next;
    *link = transfer->next;
    if (transfer->easy != NULL) {
        (void)CALL(multi_remove_handle)(transfer->pool->multi, transfer->easy);
        CALL(easy_cleanup)(transfer->easy);
    }
    for (struct curl_slist *each = transfer->headers; each != NULL; each = each->next)
        explicit_bzero(each->data, strlen(each->data));
    CALL(slist_free_all)(transfer->headers);
    tls_keys_unref(transfer->loan.keys);
    bytes_fini(&transfer->head);
    bytes_fini(&transfer->body);
    free(transfer);
}

static long number_of(const struct http_transfer *transfer, CURLINFO what)
{
    long number = 0;

    return CALL(easy_getinfo)(transfer->easy, what, &number) == CURLE_OK ? number : 0;
}

enum err http_transfer_name_step(const struct http_transfer *transfer, enum err err)
{
    char detail[ERR_DETAIL_MAX];
    curl_off_t connect_us = 0;

    if (transfer->is_connected)
        return err;
    (void)CALL(easy_getinfo)(transfer->easy, CURLINFO_CONNECT_TIME_T, &connect_us);
    (void)snprintf(detail, sizeof detail, "%s", err_detail());
    return err_set(err, "%s, during %s", detail,
                   !transfer->has_socket ? "the DNS lookup"
                   : connect_us == 0     ? "the TCP handshake"
                                         : "the TLS handshake, or a proxy's");
}

static enum http_transfer_fault fault_of(CURLcode code)
{
    switch (code) {
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_CONNECT:
        return HTTP_TRANSFER_ADDRESS;
    case CURLE_COULDNT_RESOLVE_PROXY:
        return HTTP_TRANSFER_PROXY;
    case CURLE_OPERATION_TIMEDOUT:
        return HTTP_TRANSFER_TIMEOUT;
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
        return HTTP_TRANSFER_TRUST;
    case CURLE_SSL_CERTPROBLEM:
        return HTTP_TRANSFER_OWN_CERTIFICATE;
    case CURLE_SSL_CONNECT_ERROR:
        return HTTP_TRANSFER_HANDSHAKE;
    case CURLE_RECV_ERROR:
    case CURLE_SEND_ERROR:
    case CURLE_GOT_NOTHING:
    case CURLE_UNSUPPORTED_PROTOCOL:
        return HTTP_TRANSFER_PROTOCOL;
    default:
        return HTTP_TRANSFER_OTHER;
    }
}

/* Unlike libcurl's report, the detail stays the same from one attempt to the next. */
static enum err explain(const struct http_transfer *transfer, CURLcode code,
                        struct http_transfer_response *response)
{
    long tunnel = number_of(transfer, CURLINFO_HTTP_CONNECTCODE);
    int cause = (int)number_of(transfer, CURLINFO_OS_ERRNO);

    response->fault = fault_of(code);
    if (transfer->refusal.code != ERR_OK)
        return err_restore(&transfer->refusal);
    if (transfer->loan.refusal.code != ERR_OK) {
        response->fault = HTTP_TRANSFER_TRUST;
        return err_set(ERR_IO, "TLS: %s", transfer->loan.refusal.detail);
    }
    if (code == CURLE_OK)
        return response->status != 0 ? ERR_OK
                                     : err_set(ERR_IO, "the response has incomplete headers");
    if (transfer->report[0] != '\0')
        response->report = transfer->report;
    if (tunnel >= 300) {
        response->fault = HTTP_TRANSFER_PROXY;
        return err_set(ERR_IO, "the proxy responded with status %ld", tunnel);
    }
    if (code == CURLE_UNSUPPORTED_PROTOCOL)
        return err_set(ERR_IO, "the response is not HTTP");
    if (cause != 0 && code == CURLE_COULDNT_CONNECT)
        return err_set(ERR_IO, "%s: %s", CALL(easy_strerror)(code), strerror(cause));
    if (code == CURLE_SSL_CONNECT_ERROR || code == CURLE_RECV_ERROR) /* It names the TLS alert. */
        return err_set(ERR_IO, "%s",
                       response->report != NULL ? response->report : CALL(easy_strerror)(code));
    (void)err_set(ERR_IO, "%s", CALL(easy_strerror)(code));
    return code == CURLE_OPERATION_TIMEDOUT ? http_transfer_name_step(transfer, ERR_IO) : ERR_IO;
}

/* libcurl discards a late result, so a timeout below the resolver's would fail at every attempt. */
static bool repeat_lookup(struct http_transfer *transfer, CURLcode code)
{
    CURLM *multi = transfer->pool->multi;

    if (code != CURLE_OPERATION_TIMEDOUT || transfer->has_socket || transfer->ops == &lookup_ops)
        return false;
    transfer->ops = &lookup_ops;
    return CALL(multi_remove_handle)(multi, transfer->easy) == CURLM_OK &&
           SET(TIMEOUT_MS, (long)CONNECT_LIMIT_LOOKUP_MS) && SET(HTTPGET, 1L) &&
           CALL(multi_add_handle)(multi, transfer->easy) == CURLM_OK;
}

static void finish(struct http_transfer *transfer, CURLcode code)
{
    int status = (int)number_of(transfer, CURLINFO_RESPONSE_CODE);
    struct http_transfer_response response = {.status =
                                                  transfer->has_head && status >= 200 ? status : 0,
                                              .head = bytes_text(&transfer->head),
                                              .body = bytes_text(&transfer->body)};
    char *redirect = NULL;
    curl_off_t connect_us = 0;
    enum err err = explain(transfer, code, &response);

    if (response.report == NULL) {
        (void)snprintf(transfer->report, sizeof transfer->report, "%s",
                       err != ERR_OK ? err_detail() : "");
        response.report = transfer->report;
    }
    response.is_cut = err == ERR_IO && (http_headers_has(response.head, "Content-Length") ||
                                        http_headers_has(response.head, "Transfer-Encoding"));
    (void)CALL(easy_getinfo)(transfer->easy, CURLINFO_REDIRECT_URL, &redirect);
    response.redirect = redirect;
    (void)CALL(easy_getinfo)(transfer->easy, CURLINFO_CONNECT_TIME_T, &connect_us);
    response.has_connected = connect_us > 0 || number_of(transfer, CURLINFO_REQUEST_SIZE) > 0;
    transfer->ops->done(transfer->ctx, err, &response);
    if (!repeat_lookup(transfer, code))
        http_transfer_cancel(transfer);
}

/* ---- The pool ------------------------------------------------------------------------------ */

static bool watch(const struct http_transfer_pool *pool, int fd, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.fd = fd};

    return epoll_ctl(pool->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0 ||
           (errno == EEXIST && epoll_ctl(pool->epoll_fd, EPOLL_CTL_MOD, fd, &event) == 0);
}

/* A socket that cannot be watched lets its transfer time out. An error would end the whole pool. */
static int socket_cb(CURL *easy, curl_socket_t fd, int what, void *ctx, void *unused)
{
    const struct http_transfer_pool *pool = ctx;

    (void)easy, (void)unused;
    if (what == CURL_POLL_REMOVE || what == CURL_POLL_NONE)
        (void)epoll_ctl(pool->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    else
        (void)watch(pool, fd,
                    (what & CURL_POLL_IN ? EPOLLIN : 0U) | (what & CURL_POLL_OUT ? EPOLLOUT : 0U));
    return 0;
}

/* A negative time stops the timer. So would one of 0, without the extra nanosecond. */
static int timer_cb(CURLM *multi, long ms, void *ctx)
{
    const struct http_transfer_pool *pool = ctx;
    struct itimerspec when = {.it_value.tv_sec = 0};

    (void)multi;
    if (ms >= 0)
        when.it_value = (struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000 + 1};
    (void)timerfd_settime(pool->timer_fd, 0, &when, NULL);
    return 0;
}

static void handle(struct http_transfer_pool *pool, const struct epoll_event *event)
{
    int fd = event->data.fd, running;
    int what = (event->events & (EPOLLIN | EPOLLHUP) ? CURL_CSELECT_IN : 0) |
               (event->events & EPOLLOUT ? CURL_CSELECT_OUT : 0) |
               (event->events & EPOLLERR ? CURL_CSELECT_IN | CURL_CSELECT_OUT : 0);
    eventfd_t count;

    if (fd == pool->wake_fd || fd == pool->timer_fd) /* Both are read as one number. */
        (void)eventfd_read(fd, &count);
    if (fd == pool->timer_fd)
        (void)CALL(multi_socket_action)(pool->multi, CURL_SOCKET_TIMEOUT, 0, &running);
    else if (fd != pool->wake_fd)
        (void)CALL(multi_socket_action)(pool->multi, fd, what, &running);
}

void http_transfer_run(struct http_transfer_pool *pool, int wait_ms)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(pool->epoll_fd, events, EVENTS_MAX, wait_ms);
    const CURLMsg *message;

    for (int i = 0; i < count; i++)
        handle(pool, &events[i]);
    while ((message = CALL(multi_info_read)(pool->multi, &count)) != NULL) {
        char *transfer = NULL;

        if (CALL(easy_getinfo)(message->easy_handle, CURLINFO_PRIVATE, &transfer) == CURLE_OK)
            finish((void *)transfer, message->data.result);
    }
}

void http_transfer_wake(struct http_transfer_pool *pool)
{
    (void)eventfd_write(pool->wake_fd, 1);
}

int http_transfer_pool_fd(const struct http_transfer_pool *pool)
{
    return pool->epoll_fd;
}

enum err http_transfer_load(void)
{
    return libcurl_load();
}

static bool set_pool_options(struct http_transfer_pool *pool, uint32_t connections_max)
{
#define SET_POOL(option, value) \
    (CALL(multi_setopt)(pool->multi, CURLMOPT_##option, value) == CURLM_OK)
    return SET_POOL(MAXCONNECTS, (long)connections_max) && SET_POOL(SOCKETFUNCTION, socket_cb) &&
           SET_POOL(SOCKETDATA, pool) && SET_POOL(TIMERFUNCTION, timer_cb) &&
           SET_POOL(TIMERDATA, pool) &&
           CALL(share_setopt)(pool->share, CURLSHOPT_SHARE, CURL_LOCK_DATA_SSL_SESSION) ==
               CURLSHE_OK;
#undef SET_POOL
}

enum err http_transfer_pool_new(uint32_t connections_max, struct http_transfer_pool **ret_pool)
{
    struct http_transfer_pool *pool;
    enum err err = libcurl_load();

    if (err != ERR_OK)
        return err;
    pool = calloc(1, sizeof *pool);
    if (pool == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for an HTTP client");
    pool->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    pool->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    pool->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (pool->epoll_fd < 0 || pool->timer_fd < 0 || pool->wake_fd < 0 ||
        !watch(pool, pool->timer_fd, EPOLLIN) || !watch(pool, pool->wake_fd, EPOLLIN))
        err = err_set(ERR_IO, "cannot create an HTTP client: %s", strerror(errno));
    else if ((pool->multi = CALL(multi_init)()) == NULL ||
             (pool->share = CALL(share_init)()) == NULL || !set_pool_options(pool, connections_max))
        err = err_set(ERR_NO_MEMORY, "no memory for an HTTP client");
    if (err == ERR_OK)
        *ret_pool = pool;
    else
        http_transfer_pool_free(pool);
    return err;
}

static void close_if_open(int fd)
{
    if (fd >= 0)
        (void)close(fd);
}

void http_transfer_pool_free(struct http_transfer_pool *pool)
{
    if (pool == NULL)
        return;
    for (struct http_transfer *each = pool->transfers, *next; each != NULL; each = next) {
        next = each->next;
        http_transfer_cancel(each);
    }
    if (pool->multi != NULL)
        (void)CALL(multi_cleanup)(pool->multi);
    if (pool->share != NULL)
        (void)CALL(share_cleanup)(pool->share);
    close_if_open(pool->wake_fd);
    close_if_open(pool->timer_fd);
    close_if_open(pool->epoll_fd);
    free(pool);
}

/* ---- URLs ---------------------------------------------------------------------------------- */

enum err http_transfer_url_init(struct http_transfer_url *url, const char *text)
{
    enum err err = libcurl_load();
    CURLUcode code;
    CURLU *parsed;

    if (err != ERR_OK)
        return err;
    parsed = CALL(url)();
    code = parsed != NULL ? CALL(url_set)(parsed, CURLUPART_URL, text, 0) : CURLUE_OUT_OF_MEMORY;
    if (code == CURLUE_OK)
        code = CALL(url_get)(parsed, CURLUPART_HOST, &url->host, 0);
    if (code == CURLUE_OK)
        code = CALL(url_get)(parsed, CURLUPART_PORT, &url->port, CURLU_DEFAULT_PORT);
    if (code == CURLUE_OK)
        code = CALL(url_get)(parsed, CURLUPART_PATH, &url->path, 0);
    if (code == CURLUE_OK) {
        (void)CALL(url_get)(parsed, CURLUPART_PASSWORD, &url->password, CURLU_URLDECODE);
        (void)CALL(url_get)(parsed, CURLUPART_QUERY, &url->query, 0);
        (void)CALL(url_get)(parsed, CURLUPART_QUERY, &url->decoded_query, CURLU_URLDECODE);
    }
    CALL(url_cleanup)(parsed);
    return code == CURLUE_OK ? ERR_OK
                             : err_set(ERR_INVALID, "invalid URL: %s", CALL(url_strerror)(code));
}

void http_transfer_url_fini(struct http_transfer_url *url)
{
    char *parts[] = {url->host,     url->port,  url->path,
                     url->password, url->query, url->decoded_query};

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        if (parts[i] != NULL)
            CALL(free)(parts[i]);
    }
}
