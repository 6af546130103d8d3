/*
 * libcurl.h - loads libcurl when it is first needed.
 *
 * With the thirty libraries that it links, libcurl adds 7 MB to the resident memory of a process.
 * A node without webhooks and Alertmanagers should not pay that (docs/adr/rules.md). It is never
 * unloaded.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_HTTP_LIBCURL_H
#define CLIENT_COMMON_HTTP_LIBCURL_H

#include <curl/curl.h>

#include "storage/base/err.h"

/* clang-format off */
#define LIBCURL_FUNCTIONS(X) \
    X(global_init) X(version_info) X(free) X(slist_append) X(slist_free_all) \
    X(easy_init) X(easy_cleanup) X(easy_setopt) X(easy_getinfo) X(easy_pause) X(easy_strerror) \
    X(multi_init) X(multi_cleanup) X(multi_setopt) X(multi_add_handle) X(multi_remove_handle) \
    X(multi_socket_action) X(multi_info_read) X(share_init) X(share_cleanup) X(share_setopt) \
    X(url) X(url_cleanup) X(url_set) X(url_get) X(url_strerror)
/* clang-format on */

struct libcurl {
#define LIBCURL_MEMBER(name) __typeof__(curl_##name) *(name);
    LIBCURL_FUNCTIONS(LIBCURL_MEMBER)
#undef LIBCURL_MEMBER
    bool shares_openssl; /* It uses the same OpenSSL as this program. */
};

/** Load and initialize the library, unless that is done. ERR_IO, after which it may be retried. */
MUST_CHECK enum err libcurl_load(void);
/** Its functions, after libcurl_load() has succeeded. */
const struct libcurl *libcurl_get(void);

#endif
