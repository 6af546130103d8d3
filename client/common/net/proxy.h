/*
 * proxy.h - a tunnel through an HTTP proxy (CONNECT, RFC 9110), without any I/O.
 *
 *     connect to the proxy --> proxy_put_request() --> proxy_take_reply() --> TLS, end to end
 *
 * The proxy resolves the server's name. Only basic authentication is supported.
 *
 * SECRECY  No error quotes a URL or the proxy's reply, since either may contain the password.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_PROXY_H
#define CLIENT_COMMON_NET_PROXY_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"

#define PROXY_TEXT "the proxy" /* Every error of a tunnel has these words. */

/* The sizes of texts include their NUL. */
enum { PROXY_URL_MAX = 4096, PROXY_HOST_MAX = 256, PROXY_REPLY_MAX = 64 * 1024 };

/** Its owner erases it after use. */
struct proxy {
    char host[PROXY_HOST_MAX]; /* Without brackets. */
    uint16_t port;
    bool has_password;
    char login[PROXY_URL_MAX]; /* "USER:PASSWORD", decoded; empty if the URL has no user. */
};

/** Zeroed, it awaits the first byte. */
struct proxy_reply {
    char start[sizeof "HTTP/1.1 200"]; /* Of the status line. */
    uint32_t size;                     /* The bytes so far, with those of interim responses. */
    uint32_t line_size;                /* Of the current line, without CR. */
    int status;                        /* 0 while the status line is being read. */
};

/** Parse "http://[USER[:PASSWORD]@]HOST:PORT". ERR_INVALID, after which the result is undefined. */
MUST_CHECK enum err proxy_parse(struct slice url, struct proxy *ret_proxy);

/** Append the request for a tunnel. The caller wipes `out`. ERR_IO: `host` is no name or IP
 * address; ERR_NO_MEMORY. */
MUST_CHECK enum err proxy_put_request(const struct proxy *proxy, const char *host, uint16_t port,
                                      struct bytes *out);

/** Take the next bytes of the reply to the request for `port`, whose server must not send first.
 * ERR_OK: the tunnel is open; ERR_END: more bytes are needed; ERR_IO says what to do. Only after
 * ERR_END may it be called again. */
MUST_CHECK enum err proxy_take_reply(struct proxy_reply *reply, const struct proxy *proxy,
                                     uint16_t port, struct slice bytes);

#endif
