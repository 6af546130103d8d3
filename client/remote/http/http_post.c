#include "client/remote/http/http_post.h"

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
    MESSAGE_MAX = 156,  /* With the server and the status, it fills an error. */
    RESPONSE_MAX = 1024 * 1024,
};

struct http_post {
    struct target *target;
    struct pace *pace;
    CURLM *multi;               /* Owned: it keeps the connection. */
    CURL *easy;                 /* Owned. */
    struct curl_slist *headers; /* Owned. */
    char server[64];            /* For messages: the rest of the URL may hold a password. */
    uint64_t headers_size;
    atomic_bool interrupted;

    /* The request in flight. */
    struct bytes body;
    size_t body_at;
    bool paused; /* The body waits for the cap. */
    uint64_t progress_ns;
    size_t received, message_size;
    char message[MESSAGE_MAX + 1];
    char error[CURL_ERROR_SIZE];
};

/* ---- Callbacks of libcurl ------------------------------------------------------------------ */

static void charge(struct http_post *post, uint64_t size)
{
    post->progress_ns = clk_now_ns();
    pace_spend(post->pace, size, post->progress_ns);
    post->target->state.bytes_sent += size;
}

static size_t read_cb(char *out, size_t one, size_t room, void *ctx)
{
    struct http_post *post = ctx;
    size_t size = post->body.size - post->body_at;

    (void)one;
    post->paused = size > 0 && clk_now_ns() < pace_due_ns(post->pace);
    if (post->paused)
        return CURL_READFUNC_PAUSE;
    size = size < room ? size : room;
    size = size < pace_piece(post->pace) ? size : (size_t)pace_piece(post->pace);
    memcpy(out, post->body.data + post->body_at, size);
    post->body_at += size;
    charge(post, size);
    return size;
}

/* A connection that the server has closed meanwhile makes libcurl start over. */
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

    for (size_t i = 0; i < size && post->message_size < MESSAGE_MAX; i++)
        post->message[post->message_size++] =
            (char)(bytes[i] >= ' ' && bytes[i] <= '~' ? bytes[i] : ' ');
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

static enum err pack(struct slice text, struct bytes *out)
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

static enum err transfer(struct http_post *post)
{
    uint64_t patience_ns = post->target->options.patience_ns;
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
        if (done != NULL && done->data.result == CURLE_OK)
            return ERR_OK;
        if (done != NULL)
            return err_set(ERR_UNAVAILABLE, "%s: %s", post->server,
                           post->error[0] ? post->error : curl_easy_strerror(done->data.result));
        if (!post->paused && clk_now_ns() - post->progress_ns >= patience_ns)
            return err_set(ERR_TIMEOUT, "%s: no response within %" PRIu64 " ms", post->server,
                           patience_ns / MS_NS);
        err = poll_until(post,
                         post->paused ? pace_due_ns(post->pace) : post->progress_ns + patience_ns);
    }
    return err;
}

enum err http_post_send(struct http_post *post, struct slice text,
                        struct http_post_response *ret_response)
{
    enum err err = pack(text, &post->body);

    if (err != ERR_OK)
        return err;
    post->body_at = post->received = post->message_size = 0;
    post->paused = false;
    post->error[0] = '\0';
    if (curl_easy_setopt(post->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)post->body.size) !=
            CURLE_OK ||
        curl_multi_add_handle(post->multi, post->easy) != CURLM_OK)
        return err_set(ERR_NO_MEMORY, "an HTTP request");
    charge(post, post->headers_size);
    err = transfer(post);
    (void)curl_multi_remove_handle(post->multi, post->easy);
    if (err != ERR_OK)
        return err;
    while (post->message_size > 0 && post->message[post->message_size - 1] == ' ')
        post->message_size--;
    post->message[post->message_size] = '\0';
    *ret_response = (struct http_post_response){.body_size = post->body.size};
    (void)curl_easy_getinfo(post->easy, CURLINFO_RESPONSE_CODE, &ret_response->status);
    (void)snprintf(ret_response->text, sizeof ret_response->text, "%s responded with status %d%s%s",
                   post->server, (int)ret_response->status, post->message_size > 0 ? ": " : "",
                   post->message);
    return ERR_OK;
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
    char token[TARGET_TOKEN_ROOM], line[TARGET_TOKEN_ROOM + 32];
    enum err err = target_read_token(options, token);
    bool ok;

    if (err != ERR_OK)
        return err;
    curl_slist_free_all(post->headers);
    post->headers = NULL;
    /* Without the last one, libcurl spends a round trip on asking whether it may send. */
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

static enum err check_url(struct http_post *post, const struct target_options *options)
{
    CURLU *url = curl_url();
    char *host = NULL, *port = NULL, *query = NULL;
    CURLUcode code = url ? curl_url_set(url, CURLUPART_URL, options->to, 0) : CURLUE_OUT_OF_MEMORY;
    enum err err;

    if (code == CURLUE_OK)
        code = curl_url_get(url, CURLUPART_HOST, &host, 0);
    if (code == CURLUE_OK)
        code = curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT);
    if (code == CURLUE_OK) {
        (void)snprintf(post->server, sizeof post->server, "%s:%s", host, port);
        (void)curl_url_get(url, CURLUPART_QUERY, &query, 0);
        err = check_precision(query);
    } else {
        err = err_set(ERR_INVALID, "invalid URL: %s", curl_url_strerror(code));
    }
    curl_free(host);
    curl_free(port);
    curl_free(query);
    curl_url_cleanup(url);
    if (err == ERR_OK && strncmp(options->to, "https:", 6) != 0 &&
        (options->tls_ca != NULL || options->tls_cert != NULL))
        return err_set(ERR_INVALID, "tls_ca and tls_cert require a URL that begins with https://");
    return err;
}

static bool set_options(struct http_post *post, const struct target_options *options)
{
    long patience_ms = (long)(options->patience_ns / MS_NS);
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
    if (options->tls_ca != NULL) { /* In place of the system's authorities. */
        SET(CAINFO, options->tls_ca);
        SET(CAPATH, (const char *)NULL);
    }
#undef SET
    return ok;
}

/* ---- Life ---------------------------------------------------------------------------------- */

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
    curl_global_cleanup();
    bytes_fini(&post->body);
    free(post);
}
