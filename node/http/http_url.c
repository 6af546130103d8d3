/* http_url.c - the target of a request: its path and its parameters. */
#include <string.h>
#include <strings.h>

#include "node/http/http_internal.h"

void http_url_drop_host(struct http_request *request)
{
    char *url = request->url;
    size_t at = strncasecmp(url, "http://", 7) == 0    ? 7
                : strncasecmp(url, "https://", 8) == 0 ? 8
                                                       : 0;

    if (at == 0)
        return;
    at += strcspn(url + at, "/?");
    if (url[at] != '/')
        url[--at] = '/';
    request->url_size -= (uint32_t)at;
    memmove(url, url + at, request->url_size + 1);
}

static int hex_value(char c)
{
    if ('0' <= c && c <= '9')
        return c - '0';
    c = (char)(c | 0x20);
    return 'a' <= c && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Decode %41 and + in place. False: a % is not followed by two hexadecimal digits, or there is a
 * NUL. */
static bool decode(char *text)
{
    char *out = text;

    for (const char *at = text; *at != '\0'; at++) {
        if (*at == '%') {
            int high = hex_value(at[1]);
            int low = high < 0 ? -1 : hex_value(at[2]);

            if (low < 0 || high * 16 + low == 0)
                return false;
            *out++ = (char)(high * 16 + low);
            at += 2;
        } else {
            *out++ = (char)(*at == '+' ? ' ' : *at);
        }
    }
    *out = '\0';
    return true;
}

bool http_parameter(const struct http_conn *conn, const char *name, char value[HTTP_URL_MAX + 1])
{
    const char *at = strchr(conn->request.url, '?');
    size_t name_size = strlen(name);

    value[0] = '\0';
    while (at != NULL) {
        size_t size = strcspn(++at, "&#");

        if (size > name_size && at[name_size] == '=' && memcmp(at, name, name_size) == 0) {
            memcpy(value, at + name_size + 1, size - name_size - 1);
            value[size - name_size - 1] = '\0';
            return decode(value);
        }
        at = at[size] == '&' ? at + size : NULL;
    }
    return true;
}
