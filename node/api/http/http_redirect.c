#include "node/api/http/http_redirect.h"

#include <stdio.h>

#include "storage/base/check.h"

#define DIGITS "0123456789"
#define NAME   DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"
#define IPV6   DIGITS "abcdefABCDEF:."

enum { HOST_MAX = 253 + sizeof ":65535" - 1 };

/* The value of a header in a complete line; empty if there is none. `name` has its colon. */
static struct slice find_header(struct slice rest, const char *name)
{
    const char *end;

    while ((end = memmem(rest.data, rest.size, "\r\n", 2)) != NULL && end > rest.data) {
        struct slice line = {rest.data, (size_t)(end - rest.data)};

        if (slice_starts_with_any_case(line, name)) {
            const char *value = line.data + strlen(name);

            while (value < end && *value == ' ')
                value++;
            return (struct slice){value, (size_t)(end - value)};
        }
        rest = (struct slice){end + 2, rest.size - line.size - 2};
    }
    return (struct slice){"", 0};
}

/* What follows the name or address, or NULL if there is none. */
static const char *skip_host(const char *text)
{
    size_t size = text[0] == '[' ? strspn(text + 1, IPV6) : strspn(text, NAME);

    if (size == 0 || text[0] != '[')
        return size == 0 ? NULL : text + size;
    return text[1 + size] == ']' ? text + size + 2 : NULL;
}

size_t http_redirect_format(struct slice request, char response[HTTP_REDIRECT_MAX])
{
    char host[HOST_MAX + 1];
    struct slice given;
    const char *port;
    int size;

    if (!slice_starts_with(request, "GET ") ||
        !slice_starts_with(find_header(request, "accept:"), "text/html,application/xhtml+xml"))
        return 0;
    given = find_header(request, "host:");
    (void)snprintf(host, sizeof host, "%.*s", (int)given.size, given.data);
    port = strlen(host) == given.size ? skip_host(host) : NULL;
    if (port == NULL || (*port != '\0' && (*port != ':' || port[1] == '\0' ||
                                           port[1 + strspn(port + 1, DIGITS)] != '\0')))
        return 0;
    /* Without a port, the browser has used 80, and would now use 443. */
    size = snprintf(response, HTTP_REDIRECT_MAX,
                    "HTTP/1.1 307 Temporary Redirect\r\nLocation: https://%s%s/\r\n"
                    "Cache-Control: no-store\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
                    host, *port == '\0' ? ":80" : "");
    CHECK(size > 0 && size < HTTP_REDIRECT_MAX);
    return (size_t)size;
}
