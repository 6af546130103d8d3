/*
 * scrape_http.h - requests the metrics of many targets at once (http_transfer.h).
 *
 * Connections stay open between scrapes, and no proxy is used. A response may be gzipped.
 *
 * ROTATION   The token's file is read for each request.
 * REDIRECTS  Only those to the same scheme, host and port are followed, so that neither the token
 *            nor the request goes anywhere else.
 * Memory     A body has at most the job's `body_max` after decompression. All bodies in flight have
 *            at most twice SCRAPE_BODY_MAX, besides the one that is being decompressed.
 * Errors     No message contains a token or the query of a URL.
 * Thread     One at a time, except for scrape_http_wake().
 */
#ifndef CLIENT_GATEWAY_SCRAPE_SCRAPE_HTTP_H
#define CLIENT_GATEWAY_SCRAPE_SCRAPE_HTTP_H

#include "client/gateway/scrape/scrape_series.h"

struct scrape_http;

/** The end of a request. The response has no `time_ns`, and is borrowed for the call. */
typedef void (*scrape_http_cb)(void *ctx, struct scrape_response *response);

/** Returns NULL if memory or descriptors are short, or if http_transfer_load() fails. */
struct scrape_http *scrape_http_new(void);
/** Requests in flight end without a call. NULL is allowed. */
void scrape_http_free(struct scrape_http *http);

/** Begin a request. `done` is called once, from scrape_http_poll() or from here. The job and the
 * target are borrowed until then. */
void scrape_http_start(struct scrape_http *http, const struct scrape_job *job,
                       const struct scrape_target *target, int64_t timeout_ns, scrape_http_cb done,
                       void *ctx);

/** Wait for the network, for at most `ms`, and advance the requests. */
void scrape_http_poll(struct scrape_http *http, int ms);
/** End the wait of the current or next scrape_http_poll(). */
void scrape_http_wake(struct scrape_http *http);

#endif
