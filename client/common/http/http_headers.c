#include "client/common/http/http_headers.h"

#include <ctype.h>
#include <time.h>

#include "storage/base/clk.h"

bool http_headers_next(struct slice *rest, struct slice *ret_line)
{
    const char *end = rest->size > 0 ? memchr(rest->data, '\n', rest->size) : NULL;
    size_t size = end != NULL ? (size_t)(end - rest->data) : rest->size;

    if (rest->size == 0)
        return false;
    *ret_line = (struct slice){rest->data, size - (size > 0 && rest->data[size - 1] == '\r')};
    size += end != NULL;
    *rest = (struct slice){rest->data + size, rest->size - size};
    return true;
}

static bool find(struct slice headers, const char *name, struct slice *ret_value)
{
    size_t at = strlen(name);
    struct slice line;

    while (http_headers_next(&headers, &line)) {
        if (line.size <= at || line.data[at] != ':' || !slice_starts_with_any_case(line, name))
            continue;
        for (at++; at < line.size && isblank((unsigned char)line.data[at]);)
            at++;
        while (line.size > at && isblank((unsigned char)line.data[line.size - 1]))
            line.size--;
        *ret_value = (struct slice){line.data + at, line.size - at};
        return true;
    }
    return false;
}

struct slice http_headers_find(struct slice headers, const char *name)
{
    struct slice value;

    return find(headers, name, &value) ? value : (struct slice){"", 0};
}

bool http_headers_has(struct slice headers, const char *name)
{
    return find(headers, name, &(struct slice){0});
}

/* The seconds since 1970 of a date such as "Fri, 31 Dec 1999 23:59:59 GMT", or `otherwise`. */
static int64_t date_of(struct slice text, int64_t otherwise)
{
    char date[32] = "";
    struct tm parts = {0};

    memcpy(date, text.data, text.size < sizeof date ? text.size : sizeof date - 1);
    return strptime(date, "%a, %d %b %Y %H:%M:%S GMT", &parts) != NULL ? timegm(&parts) : otherwise;
}

int64_t http_headers_date_s(struct slice headers)
{
    return date_of(http_headers_find(headers, "Date"), 0);
}

uint32_t http_headers_retry_after_s(struct slice headers)
{
    struct slice value = http_headers_find(headers, "Retry-After");
    int64_t now_s = date_of(http_headers_find(headers, "Date"), clk_wall_ns() / NS_PER_S);
    int64_t wait_s = date_of(value, now_s) - now_s;

    for (size_t i = 0; i < value.size && isdigit((unsigned char)value.data[i]); i++)
        wait_s = wait_s < UINT32_MAX ? 10 * wait_s + (value.data[i] - '0') : wait_s;
    return wait_s < 0 ? 0 : wait_s > UINT32_MAX ? UINT32_MAX : (uint32_t)wait_s;
}
