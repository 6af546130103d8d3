#include "client/uplink/target/http/http_post.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#define ZLIB_CONST
#include <zlib.h>

#include "client/common/http/http_transfer.h"
#include "storage/base/clk.h"

#define MS_NS UINT64_C(1000000)

enum {
    POLL_MS_MAX = 60000,
    GZIP_WINDOW = 15 + 16,
    GZIP_MEMORY = 8,
    HEADERS_COST = 200, /* Bytes of a request besides its URL, credentials and body. */
    MESSAGE_MAX = 156,  /* With the server and the status, this fills an error text. */
    /* No more of a response is read. An error may quote the whole request. */
    RESPONSE_MAX = 1024 * 1024,
    RETRY_AFTER_MAX_S = 3600,
    SECRETS_MAX = 32,
};

struct http_post {
    struct target *target;
    struct pace *pace;
    struct http_transfer_pool *pool; /* Owned. It keeps the connection open. */
    char server[64]; /* The host and port, for messages. The rest of the URL may hold a password. */
    atomic_bool interrupted;

    /* Secrets that a server may echo, and that no message may show. The first one is the token. */
    char token[TARGET_TOKEN_SIZE];
    struct http_transfer_url url;
    char proxy[PROXY_URL_MAX]; /* Empty if there is none. */
    char *address;             /* Owned: the URL that is requested. */
    struct slice secrets[SECRETS_MAX];
    size_t secret_count;

    /* The remaining members describe the request in flight. */
    struct http_transfer *transfer; /* NULL once it has ended. */
    struct bytes body;
    bool paused; /* The body waits for the cap. */
    uint64_t progress_ns;
    struct err_note result;
    struct http_post_response response;
};

/* ---- Counting ------------------------------------------------------------------------------ */

static void charge(struct http_post *post, uint64_t size)
{
    post->progress_ns = clk_now_ns();
    pace_spend(post->pace, size, post->progress_ns);
    post->target->state.bytes_sent += size;
    target_note_progress(post->target);
}

static size_t pace_body(void *ctx, size_t size)
{
    struct http_post *post = ctx;

    post->paused = clk_now_ns() < pace_due_ns(post->pace);
    if (post->paused)
        return 0;
    size = size < pace_piece(post->pace) ? size : (size_t)pace_piece(post->pace);
    charge(post, size);
    return size;
}

static enum err receive(void *ctx, size_t size, bool is_body)
{
    struct http_post *post = ctx;

    (void)is_body;
    post->progress_ns = clk_now_ns();
    post->target->state.bytes_received += size;
    target_note_progress(post->target);
    return ERR_OK;
}

/* ---- Requests ------------------------------------------------------------------------------ */

void http_post_interrupt(struct http_post *post)
{
    atomic_store(&post->interrupted, true);
    http_transfer_wake(post->pool);
}

static enum err poll_until(struct http_post *post, uint64_t until_ns)
{
    uint64_t now_ns = clk_now_ns();
    uint64_t wait_ms = until_ns > now_ns ? (until_ns - now_ns) / MS_NS + 1 : 0;

    if (!atomic_load(&post->interrupted))
        http_transfer_run(post->pool, wait_ms < POLL_MS_MAX ? (int)wait_ms : POLL_MS_MAX);
    return atomic_exchange(&post->interrupted, false)
               ? err_set(ERR_CANCELED, "the uplink was interrupted")
               : ERR_OK;
}

enum err http_post_sleep(struct http_post *post, uint64_t until_ns)
{
    enum err err;

    do
        err = poll_until(post, until_ns);
    while (err == ERR_OK && clk_now_ns() < until_ns);
    return err;
}

static enum err compress_text(struct slice text, struct bytes *out)
{
    z_stream stream = {.next_in = (const Bytef *)text.data, .avail_in = (uInt)text.size};
    int status = deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW, GZIP_MEMORY,
                              Z_DEFAULT_STRATEGY);

    bytes_clear(out);
    if (status == Z_OK) {
        stream.avail_out = (uInt)deflateBound(&stream, text.size);
        stream.next_out = bytes_add(out, stream.avail_out);
        status = stream.next_out == NULL ? Z_MEM_ERROR : deflate(&stream, Z_FINISH);
        out->size = stream.total_out;
        (void)deflateEnd(&stream);
    }
    return status == Z_STREAM_END ? ERR_OK
                                  : err_set(ERR_NO_MEMORY, "compressing %zu bytes", text.size);
}

static void quote_text(const struct http_post *post, struct slice text, char out[MESSAGE_MAX + 1])
{
    http_reply_quote(text, post->secrets, post->secret_count, out, MESSAGE_MAX + 1);
}

/* Infer the dialect from the headers. X-Influxdb-Version does not identify InfluxDB, because
 * VictoriaMetrics sends it too. */
static enum line_dialect dialect_of(struct slice head)
{
    if (slice_contains(http_headers_find(head, "X-Influxdb-Version"), "millrace"))
        return LINE_MILLRACE;
    if (http_headers_has(head, "X-Influxdb-Build"))
        return LINE_INFLUXDB;
    return http_headers_has(head, "X-Server-Hostname") ? LINE_VICTORIA : LINE_PORTABLE;
}

static void obey_retry_after(struct http_post *post, struct slice head)
{
    uint64_t seconds = http_headers_retry_after_s(head);

    seconds = seconds < RETRY_AFTER_MAX_S ? seconds : RETRY_AFTER_MAX_S;
    if (seconds > 0)
        post->target->state.retry_ns = clk_now_ns() + seconds * 1000 * MS_NS;
}

static void read_response(struct http_post *post, const struct http_transfer_response *received)
{
    struct http_post_response *response = &post->response;
    struct slice head = received->head, body = received->body;
    bool forwards = http_headers_has(head, "Location") || http_headers_has(head, "Refresh");
    struct slice code = http_headers_find(head, "X-Millrace-Reason");
    const char *joint = ": ";
    char reason[64];
    char why[MESSAGE_MAX + 1] = "it is no acknowledgment, but perhaps a login page: check the "
                                "network and the path of the URL";

    (void)snprintf(reason, sizeof reason, "%.*s", (int)code.size, code.data);
    *response = (struct http_post_response){
        .status = received->status, .body_size = post->body.size, .dialect = dialect_of(head)};
    response->reply =
        http_reply_read(response->status, forwards, code.size > 0 ? reason : NULL, body);
    if (response->reply.kind == HTTP_REPLY_FAILED)
        obey_retry_after(post, head);
    if (response->reply.kind == HTTP_REPLY_PAGE) {
        joint = " and a page; ";
    } else if (response->status / 100 == 3 && http_headers_has(head, "Location")) {
        joint = ", a redirect to ";
        quote_text(post, http_headers_find(head, "Location"), why);
    } else {
        quote_text(post, body, why);
    }
    (void)snprintf(response->text, sizeof response->text, "%.55s responded with status %hd%s%s",
                   post->server, (short)response->status, why[0] != '\0' ? joint : "", why);
}

static void transferred(void *ctx, enum err err, const struct http_transfer_response *response)
{
    struct http_post *post = ctx;
    char why[MESSAGE_MAX + 1];

    post->transfer = NULL;
    if (err == ERR_OK || err == ERR_TOO_LARGE) {
        read_response(post, response);
        err = ERR_OK;
    } else if (err == ERR_IO) {
        quote_text(post, slice_from_text(response->report), why);
        err = err_set(ERR_UNAVAILABLE, "%s: %s", post->server, why);
    }
    err_save(&post->result, err);
}

static enum err start(struct http_post *post)
{
    static const struct http_transfer_ops ops = {
        .done = transferred, .pace = pace_body, .receive = receive};
    const struct target_options *options = &post->target->options;
    bool has_token = options->user == NULL && post->token[0] != '\0';
    char headers[TARGET_TOKEN_SIZE + HEADERS_COST];

    (void)snprintf(headers, sizeof headers,
                   "User-Agent: millrace-gateway\r\nContent-Type: text/plain; charset=utf-8\r\n"
                   "Content-Encoding: gzip\r\n%s%s",
                   has_token ? "Authorization: Token " : "", has_token ? post->token : "");
    post->paused = false;
    charge(post, HEADERS_COST + strlen(options->to) + strlen(post->token));
    return http_transfer_start(
        post->pool,
        &(struct http_transfer_request){.ops = &ops,
                                        .ctx = post,
                                        .url = post->address,
                                        .headers = slice_from_text(headers),
                                        .is_post = true,
                                        .body = bytes_text(&post->body),
                                        .user = options->user,
                                        .password = post->token,
                                        .proxy = post->proxy[0] != '\0' ? post->proxy : NULL,
                                        .obeys_proxy_variables = true,
                                        .tls_ca = options->tls_ca,
                                        .tls_cert = options->tls_cert,
                                        .tls_key = options->tls_key,
                                        .body_max = RESPONSE_MAX},
        &post->transfer);
}

static enum err wait_for_response(struct http_post *post)
{
    uint64_t timeout_ns = post->target->options.timeout_ns;

    for (;;) {
        enum err err = poll_until(post, post->paused ? pace_due_ns(post->pace)
                                                     : post->progress_ns + timeout_ns);

        if (err != ERR_OK || post->transfer == NULL)
            return err != ERR_OK ? err : err_restore(&post->result);
        if (post->paused && clk_now_ns() >= pace_due_ns(post->pace)) {
            post->paused = false;
            post->progress_ns = clk_now_ns();
            http_transfer_resume(post->transfer);
        } else if (!post->paused && clk_now_ns() - post->progress_ns >= timeout_ns) {
            err = err_set(ERR_TIMEOUT, "%s: no response within %" PRIu64 " ms", post->server,
                          timeout_ns / MS_NS);
            return http_transfer_name_step(post->transfer, err);
        }
    }
}

enum err http_post_send(struct http_post *post, struct slice text,
                        struct http_post_response *ret_response)
{
    enum err err = compress_text(text, &post->body);

    if (err == ERR_OK)
        err = start(post);
    if (err == ERR_OK)
        err = wait_for_response(post);
    if (post->transfer != NULL)
        http_transfer_cancel(post->transfer);
    post->transfer = NULL;
    if (err == ERR_OK)
        *ret_response = post->response;
    return err;
}

/* ---- Options ------------------------------------------------------------------------------- */

enum err http_post_log_in(struct http_post *post)
{
    char token[TARGET_TOKEN_SIZE];
    struct proxy proxy;
    enum err err = target_read_proxy(&post->target->options, post->proxy, &proxy);

    explicit_bzero(&proxy, sizeof proxy);
    if (err == ERR_OK)
        err = target_read_token(&post->target->options, token);
    if (err == ERR_OK) {
        memcpy(post->token, token, strlen(token) + 1);
        post->secrets[0] = slice_from_text(post->token);
    }
    return err;
}

/* Timestamps are sent in nanoseconds, which is what every server assumes. */
static enum err check_precision(const char *query)
{
    static const char name[] = "precision=";

    for (const char *at = query; at != NULL && *at != '\0'; at += strspn(at, "&")) {
        struct slice pair = {at, strcspn(at, "&")};

        if (strncmp(at, name, sizeof name - 1) == 0 && at[sizeof name - 1] != 'n')
            return err_set(ERR_INVALID,
                           "the URL has %.*s, but an uplink sends nanoseconds: remove it",
                           (int)pair.size, pair.data);
        at += pair.size;
    }
    return ERR_OK;
}

/* Reject paths that respond with success but store nothing. Under /api/v1/import, VictoriaMetrics
 * expects other formats, and only logs the lines that it cannot parse. */
static enum err check_path(const char *path)
{
    static const char *const ends[] = {"/ping", "/health", "/ready", "/query", "/metrics"};
    bool wrong = path[strspn(path, "/")] == '\0' || strstr(path, "/api/v1/import") != NULL;

    for (size_t i = 0; i < sizeof ends / sizeof *ends && !wrong; i++)
        wrong = strcmp(path, ends[i]) == 0 ||
                (strncmp(path, "/influx", 7) == 0 && strcmp(path + 7, ends[i]) == 0);
    return wrong ? err_set(ERR_INVALID,
                           "the path of the URL is %s, which stores no rows: use the server's path "
                           "for writes, such as /write?db=NAME or /api/v2/write?bucket=NAME",
                           path)
                 : ERR_OK;
}

/* Any parameter may be a credential, except for those that say where the rows go. */
static void add_secrets(struct http_post *post, const char *query)
{
    static const char *const plain[] = {
        "db=", "rp=", "bucket=", "org=", "precision=", "consistency="};

    for (const char *at = query; at != NULL && *at != '\0'; at += strspn(at, "&")) {
        size_t size = strcspn(at, "&"), name = strcspn(at, "=&") + 1;
        bool is_secret = name < size && post->secret_count < SECRETS_MAX;

        for (size_t i = 0; i < sizeof plain / sizeof *plain; i++)
            is_secret &= strncmp(at, plain[i], strlen(plain[i])) != 0;
        if (is_secret)
            post->secrets[post->secret_count++] = (struct slice){at + name, size - name};
        at += size;
    }
}

static enum err check_url(struct http_post *post, const struct target_options *options)
{
    struct http_transfer_url *url = &post->url;
    enum err err = http_transfer_url_init(url, options->to);

    if (err != ERR_OK)
        return err;
    (void)snprintf(post->server, sizeof post->server, "%s:%s", url->host, url->port);
    post->secret_count = 1;
    if (url->password != NULL)
        post->secrets[post->secret_count++] = slice_from_text(url->password);
    add_secrets(post, url->query);
    add_secrets(post, url->decoded_query);
    err = check_precision(url->query);
    err = err == ERR_OK ? check_path(url->path) : err;
    if (err == ERR_OK && strncmp(options->to, "https:", 6) != 0 &&
        (options->tls_ca != NULL || options->tls_cert != NULL))
        return err_set(ERR_INVALID, "tls_ca and tls_cert require a URL that begins with https://");
    return err;
}

/* Without a unit, a Millrace site refuses some times of 1970, and InfluxDB 3 moves them. */
static enum err name_precision(struct http_post *post, const char *to)
{
    const char *query = post->url.query;
    int size = (int)strcspn(to, "#");
    bool is_named = query != NULL &&
                    (strncmp(query, "precision=", 10) == 0 || strstr(query, "&precision=") != NULL);
    const char *pair =
        strstr(post->url.path, "/write_lp") != NULL ? "precision=nanosecond" : "precision=ns";

    if (asprintf(&post->address, "%.*s%s%s", size, to,
                 is_named                                ? ""
                 : memchr(to, '?', (size_t)size) != NULL ? "&"
                                                         : "?",
                 is_named ? "" : pair) >= 0)
        return ERR_OK;
    post->address = NULL;
    return err_set(ERR_NO_MEMORY, "a URL");
}

/* ---- Creating and freeing ------------------------------------------------------------------- */

enum err http_post_new(struct target *target, struct pace *pace, struct http_post **ret_post)
{
    struct http_post *post = calloc(1, sizeof *post);
    enum err err;

    if (post == NULL)
        return err_set(ERR_NO_MEMORY, "an HTTP client");
    post->target = target;
    post->pace = pace;
    err = check_url(post, &target->options);
    if (err == ERR_OK)
        err = name_precision(post, target->options.to);
    if (err == ERR_OK)
        err = http_transfer_pool_new(1, &post->pool);
    if (err != ERR_OK) {
        http_post_free(post);
        return err;
    }
    *ret_post = post;
    return ERR_OK;
}

void http_post_free(struct http_post *post)
{
    if (post == NULL)
        return;
    http_transfer_pool_free(post->pool);
    http_transfer_url_fini(&post->url);
    bytes_fini(&post->body);
    free(post->address);
    explicit_bzero(post->proxy, sizeof post->proxy);
    free(post);
}
