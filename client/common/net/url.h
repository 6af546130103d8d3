/*
 * url.h - connection strings: where a site is and how to log in, in one line.
 *
 *     millrace://HOST[:PORT],.../DATABASE[/POLICY]?NAME=VALUE&...
 *
 * Every part is optional and may be percent-encoded. A string can contain a token, and a typing
 * error can move it anywhere. So no error quotes the string, and a token in any other place than
 * its parameter is rejected before another module can print it as a host or a path.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_URL_H
#define CLIENT_COMMON_NET_URL_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/err.h"

enum url_part {
    URL_NODES,
    URL_DATABASE,
    URL_TLS_CA,
    URL_TLS_CERT,
    URL_TLS_KEY,
    URL_TOKEN,
    URL_TOKEN_FILE,
    URL_TIMEOUT, /* From here on the parts are numbers. Durations are in milliseconds. */
    URL_CONNECT_TIMEOUT,
    URL_LINGER,
    URL_BUFFER,
    URL_PARTS
};

/** Zeroed, it has no parts. */
struct url {
    char *texts[URL_PARTS];      /* Owned and decoded; NULL: the part is not given. */
    uint32_t numbers[URL_PARTS]; /* 0: the part is not given. */
};

/** Whether `text` is meant as a connection string, even a mistyped one, and not as addresses. */
bool url_is_meant(const char *text);

/** Add those parts of `text` that `url` does not have yet. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err url_add(struct url *url, const char *text);
void url_fini(struct url *url);

/** Undo percent-encoding in place. False: an escape is incomplete, or stands for NUL. */
bool url_decode(char *text);

#endif
