/*
 * webhook_response.h - recognizes responses that deny a delivery although their status is 2xx.
 *
 * A captive portal responds to any request with its login page, and some chat services report
 * errors in JSON. No standard says what success looks like, so both functions only guess, and may
 * cause only a few repeats (WEBHOOK_DOUBTED in webhook_queue.h). Plain text is never interpreted.
 * A webhook's `expect` replaces the guess.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_NOTIFY_WEBHOOK_RESPONSE_H
#define NODE_RULES_NOTIFY_WEBHOOK_RESPONSE_H

#include "client/common/http/http_transfer.h"

/** Whether the response is a web page, or sends a browser to one. */
bool webhook_response_is_page(const struct http_transfer_response *response);

/** Whether the body is JSON that reports an error. Receivers such as Node-RED echo the
 * alert, so a sign that the body of the `request` has too does not count. */
bool webhook_response_is_error(const struct http_transfer_response *response, struct slice request);

#endif
