#include "client/common/net/url.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/clk.h"
#include "storage/base/slice.h"
#include "storage/text/amount.h"
#include "storage/text/hex.h"

#define SCHEME "millrace://"
#define HEX    "0123456789abcdefABCDEF"

enum { SECRET_DIGITS = 16 }; /* "mrt_" and this many digits are taken for a part of a token. */

static const char *const names[URL_PARTS] = {
    [URL_NODES] = "the list of nodes",
    [URL_DATABASE] = "the database",
    [URL_TLS_CA] = "tls-ca",
    [URL_TLS_CERT] = "tls-cert",
    [URL_TLS_KEY] = "tls-key",
    [URL_TOKEN] = "token",
    [URL_TOKEN_FILE] = "token-file",
    [URL_TIMEOUT] = "timeout",
    [URL_CONNECT_TIMEOUT] = "connect-timeout",
    [URL_LINGER] = "linger",
    [URL_BUFFER] = "buffer",
};

static bool has_token(const char *text)
{
    while ((text = strstr(text, "mrt_")) != NULL) {
        text += strlen("mrt_");
        if (strspn(text, HEX) >= SECRET_DIGITS)
            return true;
    }
    return false;
}

bool url_is_meant(const char *text)
{
    return text[0] != '/' &&
           (strstr(text, ":/") != NULL || strpbrk(text, "?=@") != NULL || has_token(text));
}

void url_fini(struct url *url)
{
    for (size_t i = 0; i < URL_PARTS; i++)
        free(url->texts[i]);
    *url = (struct url){0};
}

bool url_decode(char *text)
{
    char *out = text;

    for (; *text != '\0'; text++, out++) {
        *out = *text;
        if (*text != '%')
            continue;
        if (hex_byte(text + 1) <= 0)
            return false;
        *out = (char)hex_byte(text + 1);
        text += 2;
    }
    *out = '\0';
    return true;
}

static enum err read_number(struct url *url, enum url_part part)
{
    uint64_t number = 0;
    int64_t span_ns;

    if (part == URL_BUFFER) {
        if (amount_size(url->texts[part], &number) != ERR_OK || number < 64 * 1024 ||
            number > INT32_MAX)
            return err_set(ERR_INVALID, "buffer must be a size from 64KiB to under 2GiB");
    } else {
        if (amount_duration(url->texts[part], &span_ns) == ERR_OK)
            number = (uint64_t)(span_ns / NS_PER_MS);
        if (number == 0 || number > 24 * 3600 * 1000)
            return err_set(ERR_INVALID, "%s must be a duration from 1ms to 24h, such as 30s",
                           names[part]);
    }
    url->numbers[part] = (uint32_t)number;
    return ERR_OK;
}

static enum err set_part(struct url *url, enum url_part part, struct slice value)
{
    char *text;

    if (url->texts[part] != NULL)
        return err_set(ERR_INVALID, "%s is given twice", names[part]);
    text = url->texts[part] = strndup(value.data, value.size);
    if (text == NULL)
        return err_set(ERR_NO_MEMORY, "no memory");
    if (part == URL_NODES && strchr(text, '@') != NULL)
        return err_set(ERR_INVALID, "there is no USER:PASSWORD@: use ?token= or ?token-file=");
    if (strpbrk(text, "?&=") != NULL)
        return err_set(ERR_INVALID,
                       "%s contains ?, & or =: parameters follow one ? and are separated by &; "
                       "elsewhere write %%3F, %%26 or %%3D",
                       names[part]);
    if (!url_decode(text))
        return err_set(ERR_INVALID, "%s has an invalid %% escape: write %% as %%25", names[part]);
    if (part != URL_TOKEN && has_token(text))
        return err_set(ERR_INVALID, "%s contains a token: pass it as ?token=", names[part]);
    return part >= URL_TIMEOUT ? read_number(url, part) : ERR_OK;
}

static enum err read_parameter(struct url *url, struct slice text, unsigned number)
{
    const char *equals = memchr(text.data, '=', text.size);
    struct slice name = {text.data, equals == NULL ? 0 : (size_t)(equals - text.data)};

    for (enum url_part part = URL_TLS_CA; equals != NULL && part < URL_PARTS; part++) {
        if (slice_equal(name, slice_from_text(names[part])))
            return set_part(url, part, (struct slice){equals + 1, text.size - name.size - 1});
    }
    return err_set(ERR_INVALID,
                   "parameter %u is unknown: expected tls-ca, tls-cert, tls-key, token, "
                   "token-file, timeout, connect-timeout, linger or buffer, followed by =VALUE",
                   number);
}

/* Take the text after the separator at *at, up to one of `ends`. */
static struct slice next_part(const char **at, const char *ends)
{
    struct slice part = {*at + 1, strcspn(*at + 1, ends)};

    *at = part.data + part.size;
    return part;
}

static enum err parse(struct url *url, const char *text)
{
    const char *at;
    struct slice part;
    enum err err = ERR_OK;

    if (strncmp(text, SCHEME, strlen(SCHEME)) != 0)
        return err_set(ERR_INVALID, "expected " SCHEME "HOST:PORT,.../DATABASE?NAME=VALUE&...");
    at = text + strlen(SCHEME) - 1;
    if ((part = next_part(&at, "/?")).size > 0)
        err = set_part(url, URL_NODES, part);
    if (err == ERR_OK && *at == '/' && (part = next_part(&at, "?")).size > 0)
        err = set_part(url, URL_DATABASE, part);
    for (unsigned number = 1; err == ERR_OK && *at != '\0'; number++) {
        if ((part = next_part(&at, "&")).size > 0)
            err = read_parameter(url, part, number);
    }
    if (err == ERR_OK && url->texts[URL_TOKEN] != NULL && url->texts[URL_TOKEN_FILE] != NULL)
        return err_set(ERR_INVALID, "token and token-file are mutually exclusive");
    return err;
}

enum err url_add(struct url *url, const char *text)
{
    bool has_secret = url->texts[URL_TOKEN] != NULL || url->texts[URL_TOKEN_FILE] != NULL;
    struct url more = {0};
    enum err err = parse(&more, text);

    for (size_t i = 0; i < URL_PARTS && err == ERR_OK; i++) {
        if (url->texts[i] != NULL || (has_secret && (i == URL_TOKEN || i == URL_TOKEN_FILE)))
            continue;
        url->texts[i] = more.texts[i];
        url->numbers[i] = more.numbers[i];
        more.texts[i] = NULL;
    }
    url_fini(&more);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "connection string");
}
