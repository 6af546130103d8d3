#include "client/uplink/target/http/http_post.h"

#include <curl/curl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#define ZLIB_CONST
#include <zlib.h>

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
    CURLM *multi;               /* Owned. It keeps the connection open. */
    CURL *easy;                 /* Owned. */
    struct curl_slist *headers; /* Owned. */
    char server[64]; /* The host and port, for messages. The rest of the URL may hold a password. */
    uint64_t headers_size;
    atomic_bool interrupted;

    /* Secrets that a server may echo, and that no message may show. The first one is the token. */
    char token[TARGET_TOKEN_SIZE];
    char *password, *query, *decoded_query; /* Owned parts of the URL; NULL if absent. */
    struct slice secrets[SECRETS_MAX];
    size_t secret_count;

    /* The remaining members describe the request in flight. */
    struct bytes body;
    size_t body_at;
    bool paused; /* The body waits for the cap. */
    uint64_t progress_ns;
    size_t received;
    struct bytes message; /* The body of the response. */
    char error[CURL_ERROR_SIZE];
};

/* ---- Callbacks of libcurl ------------------------------------------------------------------ */

static void charge(struct http_post *post, uint64_t size)
{
    post->progress_ns = clk_now_ns();
    pace_spend(post->pace, size, post->progress_ns);
    post->target->state.bytes_sent += size;
}

static size_t read_cb(char *out, size_t one, size_t capacity, void *ctx)
{
    struct http_post *post = ctx;
    size_t size = post->body.size - post->body_at;

    (void)one;
    post->paused = size > 0 && clk_now_ns() < pace_due_ns(post->pace);
    if (post->paused)
        return CURL_READFUNC_PAUSE;
    size = size < capacity ? size : capacity;
    size = size < pace_piece(post->pace) ? size : (size_t)pace_piece(post->pace);
    memcpy(out, post->body.data + post->body_at, size);
    post->body_at += size;
    charge(post, size);
    return size;
}

/* libcurl rewinds the body if it finds that the server has closed the idle connection. */
static int seek_cb(void *ctx, curl_off_t offset, int origin)
{
    struct http_post *post = ctx;

    if (origin != SEEK_SET || offset < 0 || (uint64_t)offset > post->body.size)
        return CURL_SEEKFUNC_FAIL;
    post->body_at = (size_t)offset;
    return CURL_SEEKFUNC_OK;
}

static size_t header_cb(char *bytes, size_t one, size_t size, void *ctx)
{
    struct http_post *post = ctx;

    (void)bytes;
    (void)one;
    post->progress_ns = clk_now_ns();
    post->target->state.bytes_received += size;
    post->received += size;
    return post->received > RESPONSE_MAX ? 0 : size;
}

static size_t write_cb(char *bytes, size_t one, size_t size, void *ctx)
{
    struct http_post *post = ctx;

    bytes_put(&post->message, bytes, size);
    return header_cb(bytes, one, size, ctx);
}

/* ---- Requests ------------------------------------------------------------------------------ */

void http_post_interrupt(struct http_post *post)
{
    atomic_store(&post->interrupted, true);
    (void)curl_multi_wakeup(post->multi);
}

static enum err poll_until(struct http_post *post, uint64_t until_ns)
{
    uint64_t now_ns = clk_now_ns();
    uint64_t wait_ms = until_ns > now_ns ? (until_ns - now_ns) / MS_NS + 1 : 0;
    CURLMcode code = CURLM_OK;

    if (!atomic_load(&post->interrupted))
        code = curl_multi_poll(post->multi, NULL, 0,
                               wait_ms < POLL_MS_MAX ? (int)wait_ms : POLL_MS_MAX, NULL);
    if (atomic_exchange(&post->interrupted, false))
        return err_set(ERR_CANCELED, "the uplink was interrupted");
    return code == CURLM_OK ? ERR_OK : err_set(ERR_UNAVAILABLE, "%s", curl_multi_strerror(code));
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

static enum err transfer_failure(const struct http_post *post, CURLcode code)
{
    char why[MESSAGE_MAX + 1];

    quote_text(post, slice_from_text(post->error[0] ? post->error : curl_easy_strerror(code)), why);
    return err_set(ERR_UNAVAILABLE, "%s: %s", post->server, why);
}

static enum err transfer(struct http_post *post)
{
    uint64_t timeout_ns = post->target->options.timeout_ns;
    enum err err = ERR_OK;

    while (err == ERR_OK) {
        const CURLMsg *done;
        CURLMcode code;
        int count;

        if (post->paused && clk_now_ns() >= pace_due_ns(post->pace)) {
            post->paused = false;
            (void)curl_easy_pause(post->easy, CURLPAUSE_CONT); /* A failure ends the transfer. */
        }
        code = curl_multi_perform(post->multi, &count);
        if (code != CURLM_OK)
            return err_set(ERR_UNAVAILABLE, "%s: %s", post->server, curl_multi_strerror(code));
        done = curl_multi_info_read(post->multi, &count);
        if (done != NULL && (done->data.result == CURLE_OK ||
                             (post->received > RESPONSE_MAX && post->message.size > 0)))
            return ERR_OK;
        if (done != NULL)
            return transfer_failure(post, done->data.result);
        if (!post->paused && clk_now_ns() - post->progress_ns >= timeout_ns)
            return err_set(ERR_TIMEOUT, "%s: no response within %" PRIu64 " ms", post->server,
                           timeout_ns / MS_NS);
        err = poll_until(post,
                         post->paused ? pace_due_ns(post->pace) : post->progress_ns + timeout_ns);
    }
    return err;
}

/* Return a header of the response, or NULL if it is absent. The result is valid until the next
 * call. */
static const char *header_of(const struct http_post *post, const char *name)
{
    struct curl_header *header;

    return curl_easy_header(post->easy, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK
               ? header->value
               : NULL;
}

/* Infer the dialect from the headers. X-Influxdb-Version does not identify InfluxDB, because
 * VictoriaMetrics sends it too. */
static enum line_dialect dialect_of(const struct http_post *post)
{
    const char *version = header_of(post, "X-Influxdb-Version");

    if (version != NULL && strstr(version, "millrace") != NULL)
        return LINE_MILLRACE;
    if (header_of(post, "X-Influxdb-Build") != NULL)
        return LINE_INFLUXDB;
    return header_of(post, "X-Server-Hostname") != NULL ? LINE_VICTORIA : LINE_PORTABLE;
}

static void obey_retry_after(struct http_post *post)
{
    curl_off_t seconds = 0;

    if (curl_easy_getinfo(post->easy, CURLINFO_RETRY_AFTER, &seconds) != CURLE_OK || seconds <= 0)
        return;
    seconds = seconds < RETRY_AFTER_MAX_S ? seconds : RETRY_AFTER_MAX_S;
    post->target->state.retry_ns = clk_now_ns() + (uint64_t)seconds * 1000 * MS_NS;
}

static void read_response(struct http_post *post, struct http_post_response *response)
{
    struct slice body = {(const char *)post->message.data, post->message.size};
    bool forwards = header_of(post, "Location") != NULL || header_of(post, "Refresh") != NULL;
    const char *location, *joint = ": ";
    char why[MESSAGE_MAX + 1] = "it is no acknowledgment, but perhaps a login page: check the "
                                "network and the path of the URL";

    *response =
        (struct http_post_response){.body_size = post->body.size, .dialect = dialect_of(post)};
    (void)curl_easy_getinfo(post->easy, CURLINFO_RESPONSE_CODE, &response->status);
    response->reply =
        http_reply_read(response->status, forwards, header_of(post, "X-Millrace-Reason"), body);
    if (response->reply.kind == HTTP_REPLY_FAILED)
        obey_retry_after(post);
    location = header_of(post, "Location");
    if (response->reply.kind == HTTP_REPLY_PAGE) {
        joint = " and a page; ";
    } else if (response->status / 100 == 3 && location != NULL) {
        joint = ", a redirect to ";
        quote_text(post, slice_from_text(location), why);
    } else {
        quote_text(post, body, why);
    }
    (void)snprintf(response->text, sizeof response->text, "%.55s responded with status %hd%s%s",
                   post->server, (short)response->status, why[0] != '\0' ? joint : "", why);
}

enum err http_post_send(struct http_post *post, struct slice text,
                        struct http_post_response *ret_response)
{
    enum err err = compress_text(text, &post->body);

    if (err != ERR_OK)
        return err;
    post->body_at = post->received = 0;
    bytes_clear(&post->message);
    post->paused = false;
    post->error[0] = '\0';
    if (curl_easy_setopt(post->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)post->body.size) !=
            CURLE_OK ||
        curl_multi_add_handle(post->multi, post->easy) != CURLM_OK)
        return err_set(ERR_NO_MEMORY, "an HTTP request");
    charge(post, post->headers_size);
    err = transfer(post);
    (void)curl_multi_remove_handle(post->multi, post->easy);
    if (err == ERR_OK && post->message.failed)
        return err_set(ERR_NO_MEMORY, "an HTTP response");
    if (err == ERR_OK)
        read_response(post, ret_response);
    return err;
}

/* ---- Options ------------------------------------------------------------------------------- */

static bool add_header(struct http_post *post, const char *line)
{
    struct curl_slist *headers = curl_slist_append(post->headers, line);

    if (headers != NULL)
        post->headers = headers;
    return headers != NULL;
}

enum err http_post_log_in(struct http_post *post)
{
    const struct target_options *options = &post->target->options;
    char token[TARGET_TOKEN_SIZE], line[TARGET_TOKEN_SIZE + 32];
    enum err err = target_read_token(options, token);
    bool ok;

    if (err != ERR_OK)
        return err;
    curl_slist_free_all(post->headers);
    post->headers = NULL;
    memcpy(post->token, token, strlen(token) + 1);
    post->secrets[0] = slice_from_text(post->token);
    /* The empty Expect header saves the round trip in which libcurl would wait for 100 Continue. */
    ok = add_header(post, "Content-Type: text/plain; charset=utf-8") &&
         add_header(post, "Content-Encoding: gzip") && add_header(post, "Expect:");
    if (options->user != NULL) {
        ok = ok && curl_easy_setopt(post->easy, CURLOPT_USERNAME, options->user) == CURLE_OK &&
             curl_easy_setopt(post->easy, CURLOPT_PASSWORD, token) == CURLE_OK;
    } else if (token[0] != '\0') {
        (void)snprintf(line, sizeof line, "Authorization: Token %s", token);
        ok = ok && add_header(post, line);
    }
    ok &= curl_easy_setopt(post->easy, CURLOPT_HTTPHEADER, post->headers) == CURLE_OK;
    post->headers_size = HEADERS_COST + strlen(options->to) + strlen(token);
    return ok ? ERR_OK : err_set(ERR_NO_MEMORY, "the headers of an HTTP request");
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

static void find_secrets(struct http_post *post, CURLU *url)
{
    (void)curl_url_get(url, CURLUPART_PASSWORD, &post->password, CURLU_URLDECODE);
    (void)curl_url_get(url, CURLUPART_QUERY, &post->query, 0);
    (void)curl_url_get(url, CURLUPART_QUERY, &post->decoded_query, CURLU_URLDECODE);
    post->secret_count = 1;
    if (post->password != NULL)
        post->secrets[post->secret_count++] = slice_from_text(post->password);
    add_secrets(post, post->query);
    add_secrets(post, post->decoded_query);
}

static enum err check_url(struct http_post *post, const struct target_options *options)
{
    CURLU *url = curl_url();
    char *host = NULL, *port = NULL, *path = NULL;
    CURLUcode code = url ? curl_url_set(url, CURLUPART_URL, options->to, 0) : CURLUE_OUT_OF_MEMORY;
    enum err err;

    if (code == CURLUE_OK)
        code = curl_url_get(url, CURLUPART_HOST, &host, 0);
    if (code == CURLUE_OK)
        code = curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT);
    if (code == CURLUE_OK)
        code = curl_url_get(url, CURLUPART_PATH, &path, 0);
    if (code == CURLUE_OK) {
        (void)snprintf(post->server, sizeof post->server, "%s:%s", host, port);
        find_secrets(post, url);
        err = check_precision(post->query);
        err = err == ERR_OK ? check_path(path) : err;
    } else {
        err = err_set(ERR_INVALID, "invalid URL: %s", curl_url_strerror(code));
    }
    curl_free(host);
    curl_free(port);
    curl_free(path);
    curl_url_cleanup(url);
    if (err == ERR_OK && strncmp(options->to, "https:", 6) != 0 &&
        (options->tls_ca != NULL || options->tls_cert != NULL))
        return err_set(ERR_INVALID, "tls_ca and tls_cert require a URL that begins with https://");
    return err;
}

static bool set_options(struct http_post *post, const struct target_options *options)
{
    long patience_ms = (long)(options->timeout_ns / MS_NS);
    bool ok = true;

#define SET(option, value) (ok &= curl_easy_setopt(post->easy, CURLOPT_##option, value) == CURLE_OK)
    SET(URL, options->to);
    SET(PROTOCOLS_STR, "http,https");
    SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(USERAGENT, "millrace-gateway");
    SET(POST, 1L);
    SET(NOSIGNAL, 1L);
    SET(CONNECTTIMEOUT_MS, patience_ms);
    SET(ERRORBUFFER, post->error);
    SET(READFUNCTION, read_cb);
    SET(READDATA, post);
    SET(SEEKFUNCTION, seek_cb);
    SET(SEEKDATA, post);
    SET(HEADERFUNCTION, header_cb);
    SET(HEADERDATA, post);
    SET(WRITEFUNCTION, write_cb);
    SET(WRITEDATA, post);
    SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    SET(SSLCERT, options->tls_cert);
    SET(SSLKEY, options->tls_key);
    if (options->tls_ca != NULL) { /* It replaces the system's authorities. */
        SET(CAINFO, options->tls_ca);
        SET(CAPATH, (const char *)NULL);
    }
#undef SET
    return ok;
}

/* ---- Creating and freeing ------------------------------------------------------------------- */

enum err http_post_new(struct target *target, struct pace *pace, struct http_post **ret_post)
{
    struct http_post *post = calloc(1, sizeof *post);
    enum err err;

    if (post == NULL || curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        free(post);
        return err_set(ERR_NO_MEMORY, "an HTTP client");
    }
    post->target = target;
    post->pace = pace;
    post->multi = curl_multi_init();
    post->easy = curl_easy_init();
    err = check_url(post, &target->options);
    if (err == ERR_OK && (!post->multi || !post->easy || !set_options(post, &target->options)))
        err = err_set(ERR_NO_MEMORY, "an HTTP client");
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
    curl_easy_cleanup(post->easy);
    if (post->multi != NULL)
        (void)curl_multi_cleanup(post->multi);
    curl_slist_free_all(post->headers);
    curl_free(post->password);
    curl_free(post->query);
    curl_free(post->decoded_query);
    curl_global_cleanup();
    bytes_fini(&post->message);
    bytes_fini(&post->body);
    free(post);
}
