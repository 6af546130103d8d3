/*
 * http_post.h - sends gzipped POST requests to one URL, one at a time (http_transfer.h).
 *
 * The connection is kept open between requests, and the proxy variables apply. Bodies are sent no
 * faster than the cap allows (pace.h). A Retry-After header postpones the target's next claim. No
 * message contains the URL's query or a credential.
 *
 * Thread   The target's, except for http_post_interrupt().
 */
#ifndef CLIENT_UPLINK_TARGET_HTTP_HTTP_POST_H
#define CLIENT_UPLINK_TARGET_HTTP_HTTP_POST_H

#include "client/common/formats/line_write.h"
#include "client/uplink/target/http/http_reply.h"
#include "client/uplink/target/pace.h"
#include "client/uplink/target/target.h"

struct http_post;

struct http_post_response {
    long status;
    struct http_reply reply;
    enum line_dialect dialect; /* The server's dialect, as its headers reveal it. */
    size_t body_size;          /* The compressed size of the request's body. */
    char text[ERR_DETAIL_MAX]; /* The server, the status, and the start of its message. */
};

/** Create the client. It borrows `target` and `pace`, and counts bytes in the target's state.
 * Errors: ERR_INVALID for a bad URL or option; ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err http_post_new(struct target *target, struct pace *pace,
                                  struct http_post **ret_post);
void http_post_free(struct http_post *post); /* NULL is allowed. */

/** Read the credentials, which must precede the first request. Errors: those of
 * target_read_token(). */
MUST_CHECK enum err http_post_log_in(struct http_post *post);

/** Compress and send a text, and wait for a response of any status. Errors: ERR_UNAVAILABLE,
 * ERR_TIMEOUT, ERR_CANCELED, ERR_NO_MEMORY. */
MUST_CHECK enum err http_post_send(struct http_post *post, struct slice text,
                                   struct http_post_response *ret_response);

/** Sleep until `until_ns`. Errors: ERR_CANCELED. */
MUST_CHECK enum err http_post_sleep(struct http_post *post, uint64_t until_ns);

/** Implements target_interrupt(). */
void http_post_interrupt(struct http_post *post);

#endif
