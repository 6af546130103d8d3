#include "node/rules/notify/notifier_http.h"

#include <ctype.h>
#include <stdlib.h>

#include "node/settings/secret_file.h"
#include "storage/base/utf8.h"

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

/* ---- Requests ------------------------------------------------------------------------------ */

void notifier_http_wipe(struct notifier_request *request)
{
    struct bytes *all[] = {&request->headers,  &request->body,  &request->url,  &request->user,
                           &request->password, &request->token, &request->proxy};

    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        bytes_wipe(all[i]);
}

enum err notifier_http_check_memory(const struct notifier_request *request)
{
    return request->headers.failed || request->body.failed || request->url.failed ||
                   request->user.failed || request->password.failed || request->token.failed ||
                   request->proxy.failed
               ? err_set(ERR_NO_MEMORY, "no memory for a request")
               : ERR_OK;
}

static enum err put_credentials(const struct options_alertmanager *options,
                                struct notifier_request *request)
{
    char text[NOTIFIER_SECRET_MAX + 1];
    bool is_basic = options->user[0] != '\0';
    enum err err;

    if (is_basic != (options->password_file[0] != '\0') ||
        (is_basic && options->token_file[0] != '\0'))
        return err_set(ERR_INVALID, "set either user and password_file, or token_file");
    if (!is_basic && options->token_file[0] == '\0')
        return ERR_OK;
    if (is_basic)
        bytes_put(&request->user, options->user, strlen(options->user) + 1);
    err = secret_file_read(is_basic ? options->password_file : options->token_file, text,
                           NOTIFIER_SECRET_MAX);
    if (err == ERR_OK)
        bytes_put(is_basic ? &request->password : &request->token, text, strlen(text) + 1);
    explicit_bzero(text, sizeof text);
    return err;
}

enum err notifier_http_prepare(const struct options_alertmanager *options,
                               const struct notifier_url *url, struct notifier_request *request)
{
    enum err err = put_credentials(options, request);

    bytes_put_text(&request->url, url->tls ? "https://" : "http://");
    bytes_put(&request->url, url->authority.data, url->authority.size + url->path.size);
    bytes_put_text(&request->url, request->is_get ? "/api/v2/status" : "/api/v2/alerts");
    bytes_put_u8(&request->url, 0);
    bytes_put_text(&request->headers, "User-Agent: millraced/" MILLRACE_VERSION_TEXT "\r\n"
                                      "Content-Type: application/json\r\n");
    return err == ERR_OK ? notifier_http_check_memory(request) : err;
}

/* ---- Responses ----------------------------------------------------------------------------- */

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

enum err notifier_http_check(const struct http_transfer_response *response)
{
    struct slice location = http_headers_find(response->head, "Location");
    const char *query = memchr(location.data, '?', location.size); /* It may have a secret. */
    int status = response->status;
    char line[ERR_DETAIL_MAX];

    if (status / 100 == 2) {
        if ((response->body.size == 0 && !response->is_cut) ||
            slice_starts_with_any_case(http_headers_find(response->head, "Content-Type"),
                                       "application/json"))
            return ERR_OK;
        return err_set(ERR_IO,
                       "HTTP status %d with a body, which Alertmanager does not send; check the "
                       "URL, and whether a proxy asks for a login: %.80s",
                       status, printable(response->body, line));
    }
    if (status / 100 == 3 && location.size > 0) {
        location.size = query != NULL ? (size_t)(query - location.data) : location.size;
        return err_set(ERR_IO, "HTTP status %d: redirects are not followed; this one is to %s",
                       status, printable(location, line));
    }
    return err_set(status == 400 || status == 422 ? ERR_INVALID : ERR_IO, "HTTP status %03d%s%s",
                   status, response->body.size > 0 ? ": " : "", printable(response->body, line));
}
