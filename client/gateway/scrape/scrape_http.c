#include "client/gateway/scrape/scrape_http.h"

#include <curl/curl.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zlib.h>

#include "storage/base/bytes.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"
#include "storage/text/secret_text.h"

#define ACCEPT \
    "Accept: text/plain;version=1.0.0;escaping=allow-utf-8,text/plain;version=0.0.4;q=0.9"

enum { REDIRECTS_MAX = 3, BODIES_MAX = 2 * SCRAPE_BODY_MAX, INFLATE_STEP = 16384 };
enum { TOKEN_SIZE_MAX = 16384, TLS_LIFETIME_S = 300 };

struct request {
    struct request *next;
    struct scrape_http *http;
    const struct scrape_job *job;
    scrape_http_cb done;
    void *ctx;
    CURL *easy;                 /* Owned. */
    struct curl_slist *headers; /* Owned. */
    struct bytes url, body;     /* Owned. */
    size_t origin_size;         /* The bytes of `url` before its path. */
    uint64_t start_ns, end_ns;
    uint32_t redirects;
    struct err_note refusal; /* Why on_data() has ended the transfer. */
    char error[CURL_ERROR_SIZE];
};

struct scrape_http {
    CURLM *multi;             /* Owned. */
    struct request *requests; /* Owned: those in flight. */
    size_t bytes;             /* The size of their bodies. */
};

/* ---- Requests ------------------------------------------------------------------------------ */

static enum err too_large(const struct scrape_job *job)
{
    return err_set(ERR_TOO_LARGE, "the response has more than %zu bytes; raise body_max",
                   job->body_max);
}

static size_t on_data(char *data, size_t one, size_t size, void *ctx)
{
    struct request *request = ctx;
    size_t before = request->body.size;
    enum err err = ERR_OK;

    (void)one;
    if (size > request->job->body_max - before)
        err = too_large(request->job);
    else if (size > BODIES_MAX - request->http->bytes)
        err = err_set(ERR_BUSY, "the responses in flight exceed %d MiB; lower body_max",
                      BODIES_MAX >> 20);
    else
        bytes_put(&request->body, data, size);
    if (request->body.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for the response");
    request->http->bytes += request->body.size - before;
    err_save(&request->refusal, err);
    return err == ERR_OK ? size : 0;
}

#define SET(option, value) (curl_easy_setopt(request->easy, CURLOPT_##option, value) == CURLE_OK)

static bool add_header(struct request *request, const char *line)
{
    struct curl_slist *headers = curl_slist_append(request->headers, line);

    if (headers != NULL)
        request->headers = headers;
    return headers != NULL;
}

/* While the file is missing or empty, as it may be during a rotation, the token of the last reload
 * is sent. */
static bool set_token(struct request *request)
{
    const struct scrape_job *job = request->job;
    char token[TOKEN_SIZE_MAX + 1] = "";
    bool is_read =
        job->token_file != NULL &&
        secret_text_read(job->token_file, SECRET_TEXT_FIRST_WORD, TOKEN_SIZE_MAX, token) == ERR_OK;

    return SET(HTTPAUTH, CURLAUTH_BEARER) && SET(XOAUTH2_BEARER, is_read ? token : job->token);
}

/* libcurl would cache the CAs for a day, and a resumed session or a connection that never ends
 * would keep the certificates that it began with. */
static bool set_tls(struct request *request)
{
    const struct scrape_job *job = request->job;

    return SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && SET(SSLCERT, job->tls_cert) &&
           SET(SSLKEY, job->tls_key) && SET(SSL_SESSIONID_CACHE, 0L) &&
           SET(MAXLIFETIME_CONN, (long)TLS_LIFETIME_S) &&
           (job->tls_ca == NULL ||
            (SET(CAINFO, job->tls_ca) && SET(CAPATH, (char *)NULL) && SET(CA_CACHE_TIMEOUT, 0L)));
}

static bool set_options(struct request *request, int64_t timeout_ns)
{
    const struct scrape_job *job = request->job;
    char timeout[80];

    (void)snprintf(timeout, sizeof timeout, "X-Prometheus-Scrape-Timeout-Seconds: %.3f",
                   (double)timeout_ns / (double)NS_PER_S);
    /* Without QUICK_EXIT, a timeout would wait for a stuck DNS lookup, and delay all targets. */
    return add_header(request, ACCEPT ",*/*;q=0.1") && add_header(request, timeout) &&
           SET(HTTPHEADER, request->headers) && SET(USERAGENT, "millrace-gateway") &&
           SET(ACCEPT_ENCODING, "gzip") && SET(HTTP_CONTENT_DECODING, 0L) &&
           SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(PROTOCOLS_STR, "http,https") &&
           SET(PROXY, "") && SET(NOSIGNAL, 1L) && SET(QUICK_EXIT, 1L) &&
           SET(ERRORBUFFER, request->error) && SET(WRITEFUNCTION, on_data) &&
           SET(WRITEDATA, request) && SET(PRIVATE, request) &&
           (!job->has_tls || set_tls(request)) && (job->token == NULL || set_token(request));
}

/* Send the request, with the time that is left. */
static bool send_to(struct request *request, const char *url)
{
    uint64_t now_ns = clk_now_ns();
    long left_ms = now_ns < request->end_ns ? (long)((request->end_ns - now_ns) / NS_PER_MS) : 0;

    request->http->bytes -= request->body.size;
    bytes_clear(&request->body);
    return SET(URL, url) && SET(TIMEOUT_MS, left_ms + 1) &&
           curl_multi_add_handle(request->http->multi, request->easy) == CURLM_OK;
}

static void free_request(struct request *request)
{
    struct scrape_http *http = request->http;
    struct request **link = &http->requests;

    while (*link != request)
        link = &(*link)->next;
    *link = request->next;
    http->bytes -= request->body.size;
    (void)curl_multi_remove_handle(http->multi, request->easy);
    curl_easy_cleanup(request->easy);
    curl_slist_free_all(request->headers);
    bytes_fini(&request->url);
    bytes_fini(&request->body);
    free(request);
}

void scrape_http_start(struct scrape_http *http, const struct scrape_job *job,
                       const struct scrape_target *target, int64_t timeout_ns, scrape_http_cb done,
                       void *ctx)
{
    struct request *request = malloc(sizeof *request);
    struct scrape_response failure = {0};

    if (request != NULL) {
        *request = (struct request){.next = http->requests,
                                    .http = http,
                                    .job = job,
                                    .done = done,
                                    .ctx = ctx,
                                    .easy = curl_easy_init(),
                                    .start_ns = clk_now_ns()};
        request->end_ns = request->start_ns + (uint64_t)timeout_ns;
        http->requests = request;
        bytes_put_text(&request->url, job->has_tls ? "https://" : "http://");
        bytes_put_text(&request->url, target->address);
        request->origin_size = request->url.size;
        bytes_put(&request->url, job->path, strlen(job->path) + 1);
        if (request->easy != NULL && !request->url.failed && set_options(request, timeout_ns) &&
            send_to(request, (const char *)request->url.data))
            return;
        free_request(request);
    }
    err_save(&failure.result, err_set(ERR_NO_MEMORY, "no memory for a request"));
    done(ctx, &failure);
}

/* ---- Responses ----------------------------------------------------------------------------- */

/* The value of a header, or "". */
static const char *header_of(const struct request *request, const char *name)
{
    struct curl_header *header;

    return curl_easy_header(request->easy, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK
               ? header->value
               : "";
}

/* Returns ERR_END if the request is in flight again. */
static enum err follow(struct request *request, const char *location)
{
    char *copy;
    bool is_sent;

    if (strncasecmp(location, (const char *)request->url.data, request->origin_size + 1) != 0)
        return err_set(ERR_INVALID,
                       "a redirect to another server is not followed; if it is right, list it as "
                       "the target: %s",
                       strchr(location, '@') != NULL
                           ? "its URL may contain a password"
                           : quote((struct slice){location, strcspn(location, "?")}).text);
    if (request->redirects++ == REDIRECTS_MAX)
        return err_set(ERR_LIMIT, "more than %d redirects; check path", REDIRECTS_MAX);
    copy = strdup(location); /* The handle frees the original. */
    (void)curl_multi_remove_handle(request->http->multi, request->easy);
    is_sent = copy != NULL && send_to(request, copy);
    free(copy);
    return is_sent ? ERR_END : err_set(ERR_NO_MEMORY, "no memory to follow a redirect");
}

/* libcurl would accept a gzip stream that ends early, and refuse one of several members. */
static enum err decompress(struct request *request)
{
    z_stream stream = {.next_in = request->body.data, .avail_in = (uInt)request->body.size};
    struct bytes plain = {0};
    int code = inflateInit2(&stream, 16 + MAX_WBITS); /* 16 selects the header of gzip. */

    while (code == Z_OK && !plain.failed && plain.size <= request->job->body_max) {
        Bytef part[INFLATE_STEP];

        stream.next_out = part;
        stream.avail_out = sizeof part;
        code = inflate(&stream, Z_NO_FLUSH);
        bytes_put(&plain, part, sizeof part - stream.avail_out);
        if (code == Z_STREAM_END && stream.avail_in > 0)
            code = inflateReset(&stream);
    }
    (void)inflateEnd(&stream);
    request->http->bytes = request->http->bytes - request->body.size + plain.size;
    bytes_fini(&request->body);
    request->body = plain;
    if (plain.failed || code == Z_MEM_ERROR)
        return err_set(ERR_NO_MEMORY, "no memory for the response");
    if (plain.size > request->job->body_max)
        return too_large(request->job);
    if (code != Z_STREAM_END)
        return err_set(ERR_IO, "the gzip response is %s; check the target and any proxy",
                       code == Z_BUF_ERROR ? "truncated" : "corrupt");
    return ERR_OK;
}

/* If only the end of the connection delimits a body, a last line of "x 12" may have been
 * "x 1234". */
static bool may_be_truncated(const struct request *request)
{
    return request->body.size > 0 && request->body.data[request->body.size - 1] != '\n' &&
           header_of(request, "Content-Length")[0] == '\0' &&
           header_of(request, "Transfer-Encoding")[0] == '\0';
}

/* libcurl's messages say what has failed, but not what to do about it. */
static const char *remedy_for(const struct scrape_job *job, CURLcode code)
{
    if (code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_CONNECT)
        return "; check the address, and that the target runs";
    if (code == CURLE_OPERATION_TIMEDOUT)
        return "; check the target and the network, or raise timeout and every";
    if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
        return "; check tls_ca, and that the target's certificate is valid for this address";
    if (code == CURLE_SSL_CERTPROBLEM)
        return "; check tls_cert and tls_key";
    if (code == CURLE_SSL_CONNECT_ERROR)
        return "; if the target has no TLS, use scheme: http, and otherwise check tls_cert";
    if (code == CURLE_RECV_ERROR || code == CURLE_SEND_ERROR || code == CURLE_GOT_NOTHING ||
        code == CURLE_UNSUPPORTED_PROTOCOL)
        return job->has_tls ? "; check the port, and whether the target needs tls_cert"
                            : "; check the port, and whether the target needs scheme: https";
    return "";
}

static enum err check_response(struct request *request, CURLcode code)
{
    char *location = NULL;
    long status = 0;

    if (request->refusal.code != ERR_OK)
        return err_restore(&request->refusal);
    if (code != CURLE_OK)
        return err_set(ERR_IO, "%.170s%s",
                       request->error[0] ? request->error : curl_easy_strerror(code),
                       remedy_for(request->job, code));
    (void)curl_easy_getinfo(request->easy, CURLINFO_RESPONSE_CODE, &status);
    (void)curl_easy_getinfo(request->easy, CURLINFO_REDIRECT_URL, &location);
    if (status / 100 == 3 && location != NULL)
        return follow(request, location);
    if (status != 200)
        return err_set(ERR_IO, "HTTP status %ld%s", status,
                       status == 401 || status == 403 ? "; check the token or certificate"
                       : status == 404                ? "; check path"
                                                      : "");
    /* It looks like the text format, but its timestamps are in seconds. */
    if (strcasestr(header_of(request, "Content-Type"), "openmetrics") != NULL)
        return err_set(ERR_INVALID, "the target sends OpenMetrics; make it offer text/plain");
    if (strcasestr(header_of(request, "Content-Encoding"), "gzip") != NULL)
        return decompress(request);
    if (may_be_truncated(request))
        return err_set(ERR_IO, "the connection ended within a line");
    return ERR_OK;
}

void scrape_http_poll(struct scrape_http *http, int ms)
{
    const CURLMsg *message;
    int count;

    (void)curl_multi_poll(http->multi, NULL, 0, ms, NULL);
    (void)curl_multi_perform(http->multi, &count);
    while ((message = curl_multi_info_read(http->multi, &count)) != NULL) {
        struct scrape_response response = {0};
        struct request *request;
        char *own;

        (void)curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &own);
        request = (void *)own;
        err_save(&response.result, check_response(request, message->data.result));
        if (response.result.code == ERR_END)
            continue;
        response.duration_ns = clk_now_ns() - request->start_ns;
        response.body = bytes_text(&request->body);
        request->done(request->ctx, &response);
        free_request(request);
    }
}

void scrape_http_wake(struct scrape_http *http)
{
    (void)curl_multi_wakeup(http->multi);
}

/* ---- Creating and freeing ------------------------------------------------------------------ */

struct scrape_http *scrape_http_new(void)
{
    struct scrape_http *http = calloc(1, sizeof *http);

    if (http == NULL || curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        free(http);
        return NULL;
    }
    http->multi = curl_multi_init();
    if (http->multi == NULL || curl_multi_setopt(http->multi, CURLMOPT_MAXCONNECTS,
                                                 (long)SCRAPE_TARGETS_MAX) != CURLM_OK) {
        scrape_http_free(http);
        return NULL;
    }
    return http;
}

void scrape_http_free(struct scrape_http *http)
{
    if (http == NULL)
        return;
    while (http->requests != NULL)
        free_request(http->requests);
    (void)curl_multi_cleanup(http->multi);
    curl_global_cleanup();
    free(http);
}
