#include "client/gateway/scrape/scrape_http.h"

#include <stdio.h>
#include <stdlib.h>
#define ZLIB_CONST
#include <zlib.h>

#include "client/common/http/http_transfer.h"
#include "client/common/protocol/gateway_flows.h"
#include "storage/base/bytes.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"
#include "storage/text/secret_text.h"

#define HEADERS                                                                             \
    "Accept: text/plain;version=1.0.0;escaping=allow-utf-8,text/plain;version=0.0.4;q=0.9," \
    "*/*;q=0.1\r\nAccept-Encoding: gzip\r\nUser-Agent: millrace-gateway\r\n"                \
    "X-Prometheus-Scrape-Timeout-Seconds: %.3f\r\n"

enum { REDIRECTS_MAX = 3, BODIES_MAX = 2 * SCRAPE_BODY_MAX, INFLATE_STEP = 16384 };
enum { TOKEN_SIZE_MAX = 16384 };

struct request {
    struct request *next;
    struct scrape_http *http;
    const struct scrape_job *job;
    scrape_http_cb done;
    void *ctx;
    struct bytes url;   /* Owned. */
    size_t origin_size; /* The bytes of `url` before its path. */
    size_t received;    /* Bytes of the body. */
    uint64_t start_ns, end_ns;
    uint32_t redirects;
};

struct scrape_http {
    struct http_transfer_pool *pool; /* Owned. */
    struct request *requests;        /* Owned: those in flight. */
    size_t bytes;                    /* The size of their bodies. */
};

static void transferred(void *ctx, enum err err, const struct http_transfer_response *response);

/* ---- Requests ------------------------------------------------------------------------------ */

static enum err receive(void *ctx, size_t size, bool is_body)
{
    struct request *request = ctx;

    if (!is_body)
        return ERR_OK;
    if (size > BODIES_MAX - request->http->bytes)
        return err_set(ERR_BUSY, "the responses in flight exceed %d MiB; lower body_max",
                       BODIES_MAX >> 20);
    request->received += size;
    request->http->bytes += size;
    return ERR_OK;
}

/* Send the request, with the time that is left. While the token's file is missing or empty, as it
 * may be during a rotation, the token of the last reload is sent. */
static enum err send_to(struct request *request, const char *url)
{
    static const struct http_transfer_ops ops = {.done = transferred, .receive = receive};
    const struct scrape_job *job = request->job;
    char token[TOKEN_SIZE_MAX + 1], headers[sizeof HEADERS + 32];
    bool is_read =
        job->token_file != NULL &&
        secret_text_read(job->token_file, SECRET_TEXT_FIRST_WORD, TOKEN_SIZE_MAX, token) == ERR_OK;
    uint64_t now_ns = clk_now_ns();
    uint64_t left_ns = now_ns < request->end_ns ? request->end_ns - now_ns : 0;
    struct http_transfer *transfer;

    (void)snprintf(headers, sizeof headers, HEADERS,
                   (double)(request->end_ns - request->start_ns) / (double)NS_PER_S);
    return http_transfer_start(
        request->http->pool,
        &(struct http_transfer_request){.ops = &ops,
                                        .ctx = request,
                                        .url = url,
                                        .headers = slice_from_text(headers),
                                        .token = is_read ? token : job->token,
                                        .tls_ca = job->tls_ca,
                                        .tls_cert = job->tls_cert,
                                        .tls_key = job->tls_key,
                                        .timeout_ms = left_ns / NS_PER_MS + 1,
                                        .body_max = job->body_max},
        &transfer);
}

static void free_request(struct request *request)
{
    struct request **link = &request->http->requests;

    while (*link != request)
        link = &(*link)->next;
    *link = request->next;
    bytes_fini(&request->url);
    free(request);
}

void scrape_http_start(struct scrape_http *http, const struct scrape_job *job,
                       const struct scrape_target *target, int64_t timeout_ns, scrape_http_cb done,
                       void *ctx)
{
    struct request *request = malloc(sizeof *request);
    struct scrape_response failure = {0};
    enum err err = err_set(ERR_NO_MEMORY, "no memory for a request");

    if (request != NULL) {
        *request = (struct request){.next = http->requests,
                                    .http = http,
                                    .job = job,
                                    .done = done,
                                    .ctx = ctx,
                                    .start_ns = clk_now_ns()};
        request->end_ns = request->start_ns + (uint64_t)timeout_ns;
        http->requests = request;
        bytes_put_text(&request->url, job->has_tls ? "https://" : "http://");
        bytes_put_text(&request->url, target->address);
        request->origin_size = request->url.size;
        bytes_put(&request->url, job->path, strlen(job->path) + 1);
        if (!request->url.failed)
            err = send_to(request, (const char *)request->url.data);
        if (err == ERR_OK)
            return;
        free_request(request);
    }
    err_save(&failure.result, err);
    done(ctx, &failure);
}

/* ---- Responses ----------------------------------------------------------------------------- */

static enum err too_large(const struct scrape_job *job)
{
    return err_set(ERR_TOO_LARGE, "the response has more than %zu bytes; raise body_max",
                   job->body_max);
}

/* Returns ERR_END if the request is in flight again. */
static enum err follow(struct request *request, const char *location)
{
    enum err err;

    if (strncasecmp(location, (const char *)request->url.data, request->origin_size + 1) != 0)
        return err_set(ERR_INVALID,
                       "a redirect to another server is not followed; if it is right, list it as "
                       "the target: %s",
                       strchr(location, '@') != NULL
                           ? "its URL may contain a password"
                           : quote((struct slice){location, strcspn(location, "?")}).text);
    if (request->redirects++ == REDIRECTS_MAX)
        return err_set(ERR_LIMIT, "more than %d redirects; check path", REDIRECTS_MAX);
    err = send_to(request, location);
    return err == ERR_OK ? ERR_END : err;
}

/* libcurl would accept a gzip stream that ends early, and refuse one of several members. */
static enum err decompress(const struct scrape_job *job, struct slice body, struct bytes *plain)
{
    z_stream stream = {.next_in = (const Bytef *)body.data, .avail_in = (uInt)body.size};
    int code = inflateInit2(&stream, 16 + MAX_WBITS); /* 16 selects the header of gzip. */

    while (code == Z_OK && !plain->failed && plain->size <= job->body_max) {
        Bytef part[INFLATE_STEP];

        stream.next_out = part;
        stream.avail_out = sizeof part;
        code = inflate(&stream, Z_NO_FLUSH);
        bytes_put(plain, part, sizeof part - stream.avail_out);
        if (code == Z_STREAM_END && stream.avail_in > 0)
            code = inflateReset(&stream);
    }
    (void)inflateEnd(&stream);
    if (plain->failed || code == Z_MEM_ERROR)
        return err_set(ERR_NO_MEMORY, "no memory for the response");
    if (plain->size > job->body_max)
        return too_large(job);
    if (code != Z_STREAM_END)
        return err_set(ERR_IO, "the gzip response is %s; check the target and any proxy",
                       code == Z_BUF_ERROR ? "truncated" : "corrupt");
    return ERR_OK;
}

/* If only the end of the connection delimits a body, a last line of "x 12" may have been
 * "x 1234". */
static bool may_be_truncated(const struct http_transfer_response *response)
{
    return response->body.size > 0 && response->body.data[response->body.size - 1] != '\n' &&
           !http_headers_has(response->head, "Content-Length") &&
           !http_headers_has(response->head, "Transfer-Encoding");
}

/* libcurl's messages say what has failed, but not what to do about it. */
static const char *remedy_for(const struct scrape_job *job, enum http_transfer_fault fault)
{
    if (fault == HTTP_TRANSFER_ADDRESS)
        return "; check the address, and that the target runs";
    if (fault == HTTP_TRANSFER_TIMEOUT)
        return "; check the target and the network, or raise timeout and every";
    if (fault == HTTP_TRANSFER_TRUST)
        return "; check tls_ca, and that the target's certificate is valid for this address";
    if (fault == HTTP_TRANSFER_OWN_CERTIFICATE)
        return "; check tls_cert and tls_key";
    if (fault == HTTP_TRANSFER_HANDSHAKE)
        return "; if the target has no TLS, use scheme: http, and otherwise check tls_cert";
    if (fault == HTTP_TRANSFER_PROTOCOL)
        return job->has_tls ? "; check the port, and whether the target needs tls_cert"
                            : "; check the port, and whether the target needs scheme: https";
    return "";
}

static bool header_has(const struct http_transfer_response *response, const char *name,
                       const char *word)
{
    for (struct slice rest = http_headers_find(response->head, name); rest.size > 0;
         rest = (struct slice){rest.data + 1, rest.size - 1}) {
        if (slice_starts_with_any_case(rest, word))
            return true;
    }
    return false;
}

/* A target that accepts the connection and then hangs is not switched off. */
static bool is_unreachable(enum err err, const struct http_transfer_response *response)
{
    return err == ERR_IO &&
           (response->fault == HTTP_TRANSFER_ADDRESS ||
            (response->fault == HTTP_TRANSFER_TIMEOUT && !response->has_connected));
}

static enum err check_response(struct request *request, enum err err,
                               const struct http_transfer_response *response)
{
    int status = response->status;

    if (err == ERR_IO)
        return err_set(err, "%s%.155s%s",
                       is_unreachable(err, response) ? GATEWAY_FLOWS_UNREACHABLE ": " : "",
                       response->report, remedy_for(request->job, response->fault));
    if (err != ERR_OK)
        return err == ERR_TOO_LARGE ? too_large(request->job) : err;
    if (status / 100 == 3 && response->redirect != NULL)
        return follow(request, response->redirect);
    if (status != 200)
        return err_set(ERR_IO, "HTTP status %d%s", status,
                       status == 401 || status == 403 ? "; check the token or certificate"
                       : status == 404                ? "; check path"
                                                      : "");
    /* It looks like the text format, but its timestamps are in seconds. */
    if (header_has(response, "Content-Type", "openmetrics"))
        return err_set(ERR_INVALID, "the target sends OpenMetrics; make it offer text/plain");
    if (!header_has(response, "Content-Encoding", "gzip") && may_be_truncated(response))
        return err_set(ERR_IO, "the connection ended within a line");
    return ERR_OK;
}

static void transferred(void *ctx, enum err err, const struct http_transfer_response *response)
{
    struct request *request = ctx;
    struct scrape_response scraped = {.is_unreachable = is_unreachable(err, response),
                                      .body = response->body};
    struct bytes plain = {0};

    request->http->bytes -= request->received;
    request->received = 0;
    err = check_response(request, err, response);
    if (err == ERR_END)
        return;
    if (err == ERR_OK && header_has(response, "Content-Encoding", "gzip")) {
        err = decompress(request->job, response->body, &plain);
        scraped.body = bytes_text(&plain);
    }
    err_save(&scraped.result, err);
    scraped.duration_ns = clk_now_ns() - request->start_ns;
    request->done(request->ctx, &scraped);
    bytes_fini(&plain);
    free_request(request);
}

void scrape_http_poll(struct scrape_http *http, int ms)
{
    http_transfer_run(http->pool, ms);
}

void scrape_http_wake(struct scrape_http *http)
{
    http_transfer_wake(http->pool);
}

/* ---- Creating and freeing ------------------------------------------------------------------ */

struct scrape_http *scrape_http_new(void)
{
    struct scrape_http *http = calloc(1, sizeof *http);

    if (http != NULL && http_transfer_pool_new(SCRAPE_TARGETS_MAX, &http->pool) == ERR_OK)
        return http;
    free(http);
    return NULL;
}

void scrape_http_free(struct scrape_http *http)
{
    if (http == NULL)
        return;
    http_transfer_pool_free(http->pool);
    for (struct request *request = http->requests, *next; request != NULL; request = next) {
        next = request->next;
        free_request(request);
    }
    free(http);
}
