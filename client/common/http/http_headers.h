/*
 * http_headers.h - reads the header lines of an HTTP message, which may follow its status line.
 *
 * Thread   Any. There is no I/O and no allocation.
 */
#ifndef CLIENT_COMMON_HTTP_HTTP_HEADERS_H
#define CLIENT_COMMON_HTTP_HTTP_HEADERS_H

#include <stdint.h>

#include "storage/base/slice.h"

/** Take the next line off `rest`, without its line end. Returns false at the end. */
bool http_headers_next(struct slice *rest, struct slice *ret_line);

/** The value of the first header of a name, without blanks around it; empty if there is none. */
struct slice http_headers_find(struct slice headers, const char *name);
bool http_headers_has(struct slice headers, const char *name);

/** The server's Date in seconds since 1970, or 0 if it is missing or malformed. */
int64_t http_headers_date_s(struct slice headers);
/** The delay of Retry-After in seconds, or 0. A date counts from the server's Date, since its
 * clock may differ from this one. */
uint32_t http_headers_retry_after_s(struct slice headers);

#endif
