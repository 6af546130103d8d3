#include "client/common/net/proxy.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/formats/base64.h"
#include "client/common/net/url.h"
#include "client/common/protocol/invitation.h"

#define DIGITS "0123456789"

enum { STATUS_AT = sizeof "HTTP/1.1 " - 1, STATUS_DIGITS = 3, PORT_DIGITS = 5 };

/* ---- The URL ------------------------------------------------------------------------------- */

static bool take_address(char *text, struct proxy *proxy)
{
    char *colon = strrchr(text, ':');
    size_t digits = colon != NULL ? strspn(colon + 1, DIGITS) : 0;
    unsigned long port = digits > 0 && digits <= PORT_DIGITS ? strtoul(colon + 1, NULL, 10) : 0;
    bool has_brackets = text[0] == '[';

    if (port == 0 || port > UINT16_MAX || colon[1 + digits] != '\0' ||
        (has_brackets ? colon[-1] != ']' : strchr(text, ':') != colon))
        return false;
    *(colon - has_brackets) = '\0';
    text += has_brackets;
    if (strlen(text) >= sizeof proxy->host || !invitation_is_host(text))
        return false;
    memcpy(proxy->host, text, strlen(text) + 1);
    proxy->port = (uint16_t)port;
    return true;
}

/* The login's buffer first holds the whole URL after its scheme. */
enum err proxy_parse(struct slice url, struct proxy *ret_proxy)
{
    char *text = ret_proxy->login, *at;
    bool is_good = slice_take(&url, "http://") && url.size > 0 && url.size < PROXY_URL_MAX;

    *ret_proxy = (struct proxy){0};
    url.size -= is_good && url.data[url.size - 1] == '/';
    for (size_t i = 0; is_good && i < url.size; i++) {
        is_good = isgraph((unsigned char)url.data[i]) && strchr("/?#", url.data[i]) == NULL;
        text[i] = url.data[i];
    }
    at = strrchr(text, '@');
    if (is_good && take_address(at != NULL ? at + 1 : text, ret_proxy)) {
        *(at != NULL ? at : text) = '\0';
        ret_proxy->has_password = strchr(text, ':') != NULL;
        if (text[0] != '\0' && !ret_proxy->has_password)
            memcpy(at, ":", sizeof ":");
        if (url_decode(text))
            return ERR_OK;
    }
    return err_set(ERR_INVALID, "expected http://[USER:PASSWORD@]HOST:PORT, in which a password is "
                                "percent-encoded");
}

/* ---- The tunnel ---------------------------------------------------------------------------- */

enum err proxy_put_request(const struct proxy *proxy, const char *host, uint16_t port,
                           struct bytes *out)
{
    char server[PROXY_HOST_MAX + sizeof "[]:65535"];

    if (strlen(host) >= PROXY_HOST_MAX || !invitation_is_host(host))
        return err_set(ERR_IO, PROXY_TEXT " needs a host name or an IP address");
    (void)snprintf(server, sizeof server, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host,
                   port);
    bytes_put_text(out, "CONNECT ");
    bytes_put_text(out, server);
    bytes_put_text(out, " HTTP/1.1\r\nHost: ");
    bytes_put_text(out, server);
    bytes_put_text(out, "\r\nUser-Agent: millrace");
    if (proxy->login[0] != '\0') {
        bytes_put_text(out, "\r\nProxy-Authorization: Basic ");
        base64_encode(slice_from_text(proxy->login), out);
    }
    bytes_put_text(out, "\r\n\r\n");
    return out->failed ? err_set(ERR_NO_MEMORY, "a request to " PROXY_TEXT) : ERR_OK;
}

static enum err explain_status(int status, const struct proxy *proxy, uint16_t port)
{
    if (status == 407 && proxy->login[0] == '\0')
        return err_set(ERR_IO, PROXY_TEXT " requires a user and a password (407): add them to its "
                                          "URL");
    if (status == 407 || status == 401)
        return err_set(ERR_IO,
                       PROXY_TEXT " rejects the login (%d): check the user and the password, and "
                                  "that it offers basic authentication",
                       status);
    if (status == 403 && port != 443)
        return err_set(ERR_IO,
                       PROXY_TEXT " denies the tunnel (403): allow this machine and the port there "
                                  "(Squid: acl SSL_ports port %u), or reach the center at port 443",
                       port);
    if (status == 403)
        return err_set(ERR_IO, PROXY_TEXT " denies the tunnel (403): allow this machine and that "
                                          "host there");
    if (status >= 500)
        return err_set(ERR_IO,
                       PROXY_TEXT " cannot reach that address (%d): check that it resolves the "
                                  "name, and that the port is open to it",
                       status);
    return err_set(ERR_IO, PROXY_TEXT " responded with status %d: check its address and port",
                   status);
}

static enum err take_status(struct proxy_reply *reply, const struct proxy *proxy, uint16_t port)
{
    const char *digits = reply->start + STATUS_AT;

    if (!text_starts_with(reply->start, "HTTP/1.") || digits[-1] != ' ' ||
        strspn(digits, DIGITS) != STATUS_DIGITS || digits[0] == '0')
        return err_set(ERR_IO,
                       PROXY_TEXT " does not respond with HTTP: check its address and port");
    reply->status = (int)strtol(digits, NULL, 10);
    return reply->status < 300 ? ERR_END : explain_status(reply->status, proxy, port);
}

static enum err take_byte(struct proxy_reply *reply, const struct proxy *proxy, uint16_t port,
                          char byte)
{
    bool ends_head = byte == '\n' && reply->line_size == 0;

    if (++reply->size > PROXY_REPLY_MAX)
        return err_set(ERR_IO, PROXY_TEXT " has sent over %d bytes of headers", PROXY_REPLY_MAX);
    if (reply->status == 0) {
        reply->start[reply->line_size++] = byte;
        return reply->line_size == sizeof reply->start - 1 ? take_status(reply, proxy, port)
                                                           : ERR_END;
    }
    reply->line_size = byte == '\n' ? 0 : reply->line_size + (byte != '\r');
    if (ends_head && reply->status < 200)
        reply->status = 0; /* The final response follows. */
    return ends_head && reply->status != 0 ? ERR_OK : ERR_END;
}

enum err proxy_take_reply(struct proxy_reply *reply, const struct proxy *proxy, uint16_t port,
                          struct slice bytes)
{
    enum err err = ERR_END;
    size_t at = 0;

    while (err == ERR_END && at < bytes.size)
        err = take_byte(reply, proxy, port, bytes.data[at++]);
    if (err == ERR_OK && at < bytes.size)
        return err_set(ERR_IO, "what is behind " PROXY_TEXT " is no Millrace node: check its "
                               "address and port, and that the proxy does not inspect the tunnel");
    return err;
}
