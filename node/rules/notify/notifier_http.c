#include "node/rules/notify/notifier_http.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

#include "node/rules/template/template_value.h"
#include "node/settings/secret_file.h"
#include "storage/base/clk.h"
#include "storage/base/utf8.h"
#include "storage/text/base64.h"

enum err notifier_http_url(struct slice text, struct notifier_url *ret_url)
{
    struct notifier_url url = {.tls = text.size > 8 && memcmp(text.data, "https://", 8) == 0};
    size_t start = url.tls ? 8 : 7, size;
    char copy[NOTIFIER_URL_MAX] = "", *host = copy + start, *end;
    unsigned long port = url.tls ? 443 : 80;
    bool is_good = text.size < sizeof copy;

    for (size_t i = 0; is_good && i < text.size; i++) {
        copy[i] = text.data[i];
        is_good = isgraph((unsigned char)copy[i]) && strchr("@?#", copy[i]) == NULL;
    }
    url.authority.size = strcspn(host, "/");
    size = *host == '[' ? strcspn(++host, "]/") : strcspn(host, ":/");
    end = host + size;
    if (host != copy + start && *end++ != ']')
        is_good = false;
    if (is_good && *end == ':')
        port = isdigit((unsigned char)end[1]) ? strtoul(end + 1, &end, 10) : 0;
    if (!is_good || (!url.tls && strncmp(copy, "http://", 7) != 0) || size == 0 || port == 0 ||
        port > UINT16_MAX || end != copy + start + url.authority.size)
        return err_set(ERR_INVALID,
                       "expected http[s]://HOST[:PORT][/PATH] of less than %d bytes, without a "
                       "user or password",
                       NOTIFIER_URL_MAX);
    memcpy(url.host, host, size);
    url.port = (uint16_t)port;
    url.authority.data = text.data + start;
    url.path = (struct slice){url.authority.data + url.authority.size, strlen(end)};
    url.path.size -= url.path.size > 0 && text.data[text.size - 1] == '/';
    *ret_url = url;
    return ERR_OK;
}

static enum err put_credentials(const struct options_alertmanager *options, struct bytes *out)
{
    char text[OPTIONS_PATH_MAX + NOTIFIER_SECRET_MAX + 8] = "";
    bool is_basic = options->user[0] != '\0';
    enum err err;

    if (is_basic != (options->password_file[0] != '\0') ||
        (is_basic && options->token_file[0] != '\0'))
        return err_set(ERR_INVALID, "set either user and password_file, or token_file");
    if (!is_basic && options->token_file[0] == '\0')
        return ERR_OK;
    if (is_basic)
        (void)snprintf(text, sizeof text, "%s:", options->user);
    err = secret_file_read(is_basic ? options->password_file : options->token_file,
                           text + strlen(text), NOTIFIER_SECRET_MAX);
    if (err == ERR_OK) {
        bytes_put_text(out, is_basic ? "Authorization: Basic " : "Authorization: Bearer ");
        if (is_basic)
            base64_encode(slice_from_text(text), out);
        else
            bytes_put_text(out, text);
        bytes_put_text(out, "\r\n");
    }
    explicit_bzero(text, sizeof text);
    return err;
}

enum err notifier_http_head(const struct options_alertmanager *options,
                            const struct notifier_url *url, size_t body_size, struct bytes *out)
{
    enum err err;

    template_value_put(out,
                       "POST %.*s/api/v2/alerts HTTP/1.1\r\nHost: %.*s\r\n"
                       "User-Agent: millraced/" MILLRACE_VERSION_TEXT "\r\n"
                       "Content-Type: application/json\r\nContent-Length: %zu\r\n"
                       "Connection: close\r\n",
                       (int)url->path.size, url->path.data, (int)url->authority.size,
                       url->authority.data, body_size);
    err = put_credentials(options, out);
    bytes_put_text(out, "\r\n");
    return err == ERR_OK && out->failed ? err_set(ERR_NO_MEMORY, "no memory for a request") : err;
}

/* ---- Responses ----------------------------------------------------------------------------- */

struct response {
    struct slice head, body; /* The body is only its first chunk, if it has chunks. */
    bool is_chunked;
    bool has_size; /* Its end is not simply that of the connection. */
    bool is_whole; /* No more of that body is to come. */
};

/* Take what precedes `separator` off `rest`. Returns false if there is no separator. */
static bool take_until(struct slice *rest, const char *separator, struct slice *ret_taken)
{
    size_t size = strlen(separator);

    for (size_t at = 0; at + size <= rest->size; at++) {
        if (memcmp(rest->data + at, separator, size) == 0) {
            *ret_taken = (struct slice){rest->data, at};
            *rest = (struct slice){rest->data + at + size, rest->size - at - size};
            return true;
        }
    }
    return false;
}

/* `name` ends with its colon. The value is empty if there is no such header. */
static struct slice header_of(struct slice head, const char *name)
{
    struct slice line;

    while (take_until(&head, "\r\n", &line)) {
        size_t at = strlen(name);

        if (!slice_starts_with_any_case(line, name))
            continue;
        while (at < line.size && (line.data[at] == ' ' || line.data[at] == '\t'))
            at++;
        return (struct slice){line.data + at, line.size - at};
    }
    return (struct slice){"", 0};
}

/* The number at the start of a text, or `otherwise`. */
static uint32_t number_of(struct slice text, int base, uint32_t otherwise)
{
    char digits[8] = "", *end;
    unsigned long number;

    while (text.size > 1 && text.data[0] == '0' && isxdigit((unsigned char)text.data[1]))
        text = (struct slice){text.data + 1, text.size - 1}; /* Some proxies pad chunk sizes. */
    memcpy(digits, text.data, text.size < sizeof digits ? text.size : sizeof digits - 1);
    number = strtoul(digits, &end, base);
    return end != digits && isxdigit((unsigned char)digits[0]) ? (uint32_t)number : otherwise;
}

/* The seconds since 1970 of a date such as "Fri, 31 Dec 1999 23:59:59 GMT", or `otherwise`. */
static int64_t date_of(struct slice text, int64_t otherwise)
{
    char date[32] = "";
    struct tm parts = {0};

    memcpy(date, text.data, text.size < sizeof date ? text.size : sizeof date - 1);
    return strptime(date, "%a, %d %b %Y %H:%M:%S GMT", &parts) != NULL ? timegm(&parts) : otherwise;
}

/* Retry-After is a number of seconds or a date. The server's clock may differ from this one. */
static uint32_t wait_of(struct slice head)
{
    struct slice value = header_of(head, "Retry-After:");
    int64_t now_s = date_of(header_of(head, "Date:"), clk_wall_ns() / NS_PER_S);
    int64_t wait_s = date_of(value, now_s) - now_s;

    return number_of(value, 10,
                     wait_s < 0            ? 0
                     : wait_s > UINT32_MAX ? UINT32_MAX
                                           : (uint32_t)wait_s);
}

/* A proxy may send responses with a status of 1xx before the final one (RFC 9110, 15.2). */
static struct slice skip_interim(struct slice text)
{
    struct slice head;

    while (slice_starts_with_any_case(text, "HTTP/1.1 1") && take_until(&text, "\r\n\r\n", &head))
        continue;
    return text;
}

/* Split a response into head and body. Returns false if the head is incomplete. */
static bool split(struct slice text, struct response *ret_response)
{
    struct response response = {.body = text};
    struct slice line;
    uint32_t size;

    if (!take_until(&response.body, "\r\n\r\n", &response.head))
        return false;
    response.head.size += strlen("\r\n");
    size = number_of(header_of(response.head, "Content-Length:"), 10, UINT32_MAX);
    response.is_chunked =
        slice_starts_with_any_case(header_of(response.head, "Transfer-Encoding:"), "chunked");
    response.has_size = response.is_chunked || size != UINT32_MAX;
    if (response.is_chunked)
        size = take_until(&response.body, "\r\n", &line) ? number_of(line, 16, UINT32_MAX)
                                                         : UINT32_MAX;
    response.is_whole = response.body.size >= size;
    if (response.is_whole)
        response.body.size = size;
    *ret_response = response;
    return true;
}

/* Make a server's text fit for one line of the log. Unlike quote(), it keeps all that fits. */
static const char *printable(struct slice text, char ret_line[ERR_DETAIL_MAX])
{
    const uint8_t *bytes = (const uint8_t *)text.data;
    size_t size = text.size < ERR_DETAIL_MAX ? text.size : ERR_DETAIL_MAX - 1;

    while (size > 0 && isspace(bytes[size - 1]))
        size--;
    for (size_t at = 0, step; at < size; at += step) {
        step = bytes[at] < ' ' || bytes[at] == 0x7f ? 0 : utf8_size(bytes + at, size - at);
        memcpy(ret_line + at, bytes + at, step);
        if (step == 0)
            ret_line[at + step++] = '?';
    }
    ret_line[size] = '\0';
    return ret_line;
}

enum err notifier_http_parse(struct slice text, bool is_complete,
                             struct notifier_response *ret_response)
{
    struct response response;
    const char *code;

    text = skip_interim(text);
    if (text.size < strlen("HTTP/1.1 200"))
        return is_complete ? err_set(ERR_IO, "the connection was closed without a response")
                           : ERR_END;
    code = text.data + strlen("HTTP/1.1 ");
    if (memcmp(text.data, "HTTP/1.", 7) != 0 || !isdigit((unsigned char)code[0]) ||
        !isdigit((unsigned char)code[1]) || !isdigit((unsigned char)code[2]))
        return err_set(ERR_IO, "the response is not HTTP; check the URL's scheme and port");
    if (!split(text, &response))
        return is_complete ? err_set(ERR_IO, "HTTP status %.3s with incomplete headers", code)
                           : ERR_END;
    if (!response.is_whole && !is_complete && memcmp(code, "204", 3) != 0)
        return ERR_END;
    *ret_response =
        (struct notifier_response){.status = (int)number_of((struct slice){code, 3}, 10, 0),
                                   .type = header_of(response.head, "Content-Type:"),
                                   .location = header_of(response.head, "Location:"),
                                   .body = response.body,
                                   .is_chunked = response.is_chunked,
                                   .refreshes = header_of(response.head, "Refresh:").size > 0,
                                   .is_cut = response.has_size && !response.is_whole,
                                   .wait_s = code[0] != '2' ? wait_of(response.head) : 0};
    return ERR_OK;
}

static enum err check_status(const struct notifier_response *response)
{
    struct slice location = response->location, rest = location;
    int status = response->status;
    char line[ERR_DETAIL_MAX];

    if (status / 100 == 2) {
        if ((response->body.size == 0 && !response->is_cut) ||
            slice_starts_with_any_case(response->type, "application/json"))
            return ERR_OK;
        return err_set(ERR_IO,
                       "HTTP status %d with a body, which Alertmanager does not send; check the "
                       "URL, and whether a proxy asks for a login: %.80s",
                       status, printable(response->body, line));
    }
    if (status / 100 == 3 && location.size > 0) {
        (void)take_until(&rest, "?", &location); /* Its query may have a secret. */
        return err_set(ERR_IO, "HTTP status %d: redirects are not followed; this one is to %s",
                       status, printable(location, line));
    }
    return err_set(status == 400 || status == 422 ? ERR_INVALID : ERR_IO, "HTTP status %03d%s%s",
                   status, response->body.size > 0 ? ": " : "", printable(response->body, line));
}

enum err notifier_http_check(struct slice text, bool is_complete, uint32_t *ret_wait_s)
{
    struct notifier_response response = {.wait_s = 0};
    enum err err = notifier_http_parse(text, is_complete, &response);

    *ret_wait_s = response.wait_s;
    return err == ERR_OK ? check_status(&response) : err;
}
