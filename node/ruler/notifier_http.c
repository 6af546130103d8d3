#include "node/ruler/notifier_http.h"

#include <ctype.h>
#include <stdlib.h>

#include "client/wire/quote.h"
#include "node/rules/template/template_value.h"
#include "node/settings/secret_file.h"
#include "storage/text/base64.h"

enum err notifier_http_url(struct slice text, struct notifier_url *ret_url)
{
    struct notifier_url url = {.tls = text.size > 8 && memcmp(text.data, "https://", 8) == 0};
    size_t start = url.tls ? 8 : 7, size;
    char copy[RULER_URL_MAX] = "", *host = copy + start, *end;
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
                       RULER_URL_MAX);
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

enum err notifier_http_judge(struct slice response)
{
    const char *code = response.data + strlen("HTTP/1.1 ");
    struct slice body = {0};
    bool is_final;

    if (response.size < strlen("HTTP/1.1 200"))
        return ERR_END;
    if (memcmp(response.data, "HTTP/1.", 7) != 0 || !isdigit((unsigned char)code[0]) ||
        !isdigit((unsigned char)code[1]) || !isdigit((unsigned char)code[2]))
        return err_set(ERR_IO, "the response is not HTTP; check the URL's scheme and port");
    if (code[0] == '2')
        return ERR_OK;
    for (size_t at = 4; at <= response.size && body.data == NULL; at++) {
        if (memcmp(response.data + at - 4, "\r\n\r\n", 4) == 0)
            body = (struct slice){response.data + at, response.size - at};
    }
    is_final = memcmp(code, "400", 3) == 0 || memcmp(code, "422", 3) == 0;
    return err_set(is_final ? ERR_INVALID : ERR_IO, "HTTP status %.3s%s%s", code,
                   body.size > 0 ? ": " : "", body.size > 0 ? quote(body).text : "");
}
