/*
 * http_status.h - the names of response statuses, and which status an error gets.
 *
 * Thread   Any.
 */
#ifndef NODE_API_HTTP_HTTP_STATUS_H
#define NODE_API_HTTP_HTTP_STATUS_H

#include "storage/base/err.h"

/** The reason phrase of the status line, such as "Not Found". Static; never NULL. */
const char *http_status_reason(unsigned status);
/** The "code" member of a JSON error, such as "invalid" or "not found". Static; never NULL. */
const char *http_status_code(unsigned status);
/** The status for an error of a write on any route, or of a Prometheus read. */
unsigned http_status_of(enum err code);

#endif
