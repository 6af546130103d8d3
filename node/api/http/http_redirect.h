/*
 * http_redirect.h - sends a browser from http:// to https://, on a port that demands TLS.
 *
 * Only a GET that prefers HTML and XHTML, as the address bar of every browser does, is redirected.
 * Java's default also begins with text/html. A program gets an error instead, since it would follow
 * in silence and go on sending its token without TLS.
 *
 * The new address has the request's Host, which is untrusted, and so must have the form of a host
 * and a port. It has neither the path nor the query, which may hold a token. A browser keeps the
 * fragment, in which the web UI has its state.
 *
 * Thread   Any.
 */
#ifndef NODE_API_HTTP_HTTP_REDIRECT_H
#define NODE_API_HTTP_HTTP_REDIRECT_H

#include "storage/base/slice.h"

enum { HTTP_REDIRECT_MAX = 512 };

/** Write the response to the untrusted first bytes of a connection. Returns its size; 0: they are
 * not the request of a browser. */
size_t http_redirect_format(struct slice request, char response[HTTP_REDIRECT_MAX]);

#endif
