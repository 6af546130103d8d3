/*
 * http_cors.h - what a web page may request through its visitor's browser.
 *
 * Without authentication, whoever reaches a port is an admin, and a browser runs scripts from
 * anywhere. So on every route, such a node serves no page but its own. It refuses a request
 *
 *   - whose Origin is not its Host, or that a browser marks as a part of another site's page;
 *   - from a browser, if its Host is a name that anybody could have made point at the node (DNS
 *     rebinding). Addresses, local names and listen.browser_names are safe, and so is any name over
 *     TLS, where the browser has checked the certificate. Other programs may use any name.
 *
 * With authentication, these rules apply to a request that has an Origin:
 *
 *   writes, /ping, /health, /settings   Any page may send them and read the response.
 *   /query                              It requires a token that the page itself presents. A
 *                                       browser adds certificates and Basic passwords for any page,
 *                                       so they prove nothing.
 *   other routes, and the admin port    The browser hides the response from the page.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_CORS_H
#define NODE_API_HTTP_HTTP_CORS_H

#include <stdbool.h>

struct http_conn;

/** What the headers of the current request have shown. It is zeroed between requests. */
struct http_cors {
    char host[128]; /* HOST[:PORT] of the first Host or Origin; "": it is too long or malformed. */
    bool has_host;
    bool is_mixed;                   /* Another Host or Origin differs from it. */
    bool is_mozilla;                 /* By User-Agent. */
    bool has_language;               /* There is an Accept-Language. */
    bool keeps_alive;                /* By Connection, in the spelling of browsers. */
    bool is_cross_site, is_document; /* By Sec-Fetch-Site and Sec-Fetch-Dest. */
};

/** Note what a header shows. `value` is empty if it is too long. */
void http_cors_header(struct http_cors *cors, const char *field, const char *value);
/** Whether pages may read responses at the request's path. */
bool http_cors_is_open(const struct http_conn *conn);
/** Headers for any response to the request, each with \r\n. Static; "": none. */
const char *http_cors_headers(const struct http_conn *conn);
/** Why the request of a page is refused, after its key was checked. Static; NULL: it is not. */
const char *http_cors_objection(const struct http_conn *conn);

#endif
