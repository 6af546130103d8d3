/*
 * http_page.c - the web UI at /: one constant document, which the build makes of the folder `page`.
 *
 * It has no data, so it needs no permission. Its script requests /page/status, /query and /api/v1
 * by GET, for which a browser sends no `Origin` to the page's own node. So the rules of http_cors.c
 * have no exception for it, and it can change no data (docs/adr/web-ui.md). It saves documents
 * through routes of its own.
 *
 * A page from another origin must not change those through its visitor's browser. So a change needs
 * the header X-Requested-With, which such a page can send only after a preflight request that is
 * never granted. A page whose own name is made to point at the node needs no preflight request. It
 * has no token, and a node without authentication refuses it (http_cors.h).
 */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "node/api/http/http_internal.h"

void http_page_header(struct http_page *page, const char *field, const char *value)
{
    if ((field[0] | ' ') != 'a' && (field[0] | ' ') != 'x')
        return; /* This runs for every header of every write, so it returns early. */
    if (strcasecmp(field, "Accept") == 0)
        page->wanted = strstr(value, "text/html") != NULL;
    /* A weight could be 0, which forbids gzip. Plain text always works, so any weight selects
     * it. */
    else if (strcasecmp(field, "Accept-Encoding") == 0)
        page->takes_gzip = strstr(value, "gzip") != NULL && strchr(value, ';') == NULL;
    else if (strcasecmp(field, "X-Requested-With") == 0)
        page->from_script = strcmp(value, "millrace") == 0;
}

bool http_page_may_change(struct http_conn *conn, unsigned roles, const char *what)
{
    const struct http_page *page = &conn->request.page;

    if (!http_access_allows(conn, roles, (struct slice){"", 0}))
        return false;
    if (!page->from_script) {
        http_refuse(conn, HTTP_STATUS_FORBIDDEN,
                    "a change to %s needs the header \"X-Requested-With: millrace\"", what);
        return false;
    }
    return true;
}

void http_page_end(struct http_conn *conn)
{
    bool gzip = conn->request.page.takes_gzip;
    char headers[640];

    (void)snprintf(headers, sizeof headers,
                   "Content-Security-Policy: default-src 'none'; %s; connect-src 'self'; "
                   "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                   "require-trusted-types-for 'script'; trusted-types 'none'\r\n"
                   "X-Content-Type-Options: nosniff\r\nCache-Control: no-cache\r\n"
                   "Vary: Accept, Accept-Encoding\r\n%s",
                   http_page_text.allowed, gzip ? "Content-Encoding: gzip\r\n" : "");
    http_answer(conn, &(struct http_answer){
                          .status = HTTP_STATUS_OK,
                          .type = "text/html; charset=utf-8",
                          .headers = headers,
                          .body = gzip ? http_page_text.gzip : http_page_text.plain,
                      });
}
