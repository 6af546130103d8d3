#include "client/common/uplink/uplink_document.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/common/net/proxy.h"
#include "client/common/net/tls_keys.h"
#include "client/common/protocol/invitation.h"

enum { ADDRESSES_MAX = 16 };

/* Whether a text is HOST or HOST:PORT, with an IPv6 address in brackets. */
static bool is_address(struct slice text)
{
    char copy[SITE_HOST_MAX + sizeof "[]:65535"], *end, *port;
    bool has_brackets = slice_starts_with(text, "[");
    unsigned long number;

    if (text.size >= sizeof copy)
        return false;
    (void)snprintf(copy, sizeof copy, "%.*s", (int)text.size, text.data);
    end = copy + strcspn(copy, has_brackets ? "]" : ":");
    if (has_brackets && *end == '\0')
        return false;
    port = end + has_brackets;
    if (*port != '\0') {
        size_t digits = strspn(port + 1, "0123456789");

        number = digits <= 5 ? strtoul(port + 1, NULL, 10) : 0;
        if (*port != ':' || port[1 + digits] != '\0' || number == 0 || number > UINT16_MAX)
            return false;
    }
    *end = '\0';
    return invitation_is_host(copy + has_brackets);
}

/* The value is not quoted in an error, because a URL may contain a password. */
static const char *read_addresses(struct yaml_value value)
{
    const char *text = yaml_config_text(value, ""), *at = text;

    for (uint32_t count = 1;; count++, at += strspn(at + 1, " ") + 1) {
        struct slice address = {at, strcspn(at, ",")};

        if (count > ADDRESSES_MAX || !is_address(address))
            yaml_config_fail(value, "expected up to %d HOST:PORT with commas between them",
                             ADDRESSES_MAX);
        at += address.size;
        if (*at == '\0' || yaml_config_failed(value.yaml))
            return text;
    }
}

static void read_secret(struct yaml_value token, char ret_name[DOCUMENT_NAME_MAX + 1])
{
    const char *name;
    int size;

    if (yaml_config_is_scalar(token))
        yaml_config_fail(token, "expected {secret: " UPLINK_DOCUMENT_SECRET "NAME}");
    yaml_config_keys(token, "secret");
    name = yaml_config_text(yaml_config_need(token, "secret"), "");
    size = snprintf(ret_name, DOCUMENT_NAME_MAX + 1, DOCUMENT_SECRETS "%s", name);
    if (size > DOCUMENT_NAME_MAX || !text_starts_with(name, UPLINK_DOCUMENT_SECRET) ||
        documents_check_name(slice_from_text(ret_name)) != ERR_OK)
        yaml_config_fail(token,
                         "expected the name of a secret that begins with " UPLINK_DOCUMENT_SECRET);
}

const char *uplink_document_read_proxy(struct yaml_value value, const char *instead)
{
    const char *url = yaml_config_text(value, NULL);
    struct proxy proxy;

    if (url != NULL && strchr(url, '@') != NULL)
        yaml_config_fail(value, "backups have this text, so a URL with a login belongs in %s",
                         instead);
    else if (url != NULL && proxy_parse(slice_from_text(url), &proxy) != ERR_OK)
        yaml_config_fail(value, "expected http://HOST:PORT");
    return url;
}

static void read_proxy(struct yaml_value value, struct uplink_document *uplink)
{
    if (yaml_config_has(value) && !yaml_config_is_scalar(value))
        read_secret(value, uplink->proxy_secret);
    else
        uplink->proxy =
            uplink_document_read_proxy(value, "{secret: " UPLINK_DOCUMENT_SECRET "NAME}");
}

/* Gateways and backups get the whole text, so it must not contain a key. */
static const char *read_ca(struct yaml_value value)
{
    const char *text = yaml_config_is_scalar(value) ? value.node->text.data : "";

    if (strstr(text, "-----BEGIN CERTIFICATE-----") == NULL || strstr(text, "PRIVATE KEY") != NULL)
        yaml_config_fail(value, "expected the text of the center's CA certificate, and no key");
    return text;
}

enum err uplink_document_parse(struct yaml_config *yaml, const char *name, struct slice body,
                               struct uplink_document *ret_uplink)
{
    struct uplink_document uplink = {0};
    const char *own = name + strlen(UPLINK_DOCUMENT_PREFIX);
    char *copy = yaml_config_alloc(yaml, strlen(own) + 1, 1);
    enum err err;

    if (uplink_keys_check_name(own) != ERR_OK)
        return err_wrap(ERR_INVALID, "the name of an uplink");
    uplink.name = copy != NULL ? memcpy(copy, own, strlen(own) + 1) : "";
    uplink.root = yaml_config_parse(yaml, name, body);
    yaml_config_keys(uplink.root, "database, tables, to, into, tag, center, ca, token, invitation, "
                                  "every, bytes_per_second, deletes, proxy");
    uplink_keys_read(uplink.root, UPLINK_DELETES_EXCEPT_PRUNING, &uplink.keys);
    uplink.to = read_addresses(yaml_config_need(uplink.root, "to"));
    uplink.center = yaml_config_text(yaml_config_need(uplink.root, "center"), "");
    uplink.ca = read_ca(yaml_config_need(uplink.root, "ca"));
    read_secret(yaml_config_need(uplink.root, "token"), uplink.secret);
    read_proxy(yaml_config_get(uplink.root, "proxy"), &uplink);
    uplink.invitation = yaml_config_text(yaml_config_get(uplink.root, "invitation"), "");
    err = yaml_config_error(yaml);
    if (err == ERR_OK)
        *ret_uplink = uplink;
    return err;
}

enum err uplink_document_check(const char *name, struct slice body)
{
    struct yaml_config *yaml = yaml_config_new();
    struct uplink_document uplink = {0};
    struct tls_keys *keys = NULL;
    enum err err;

    if (yaml == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to check %s", name);
    err = uplink_document_parse(yaml, name, body, &uplink);
    if (err == ERR_OK && (err = tls_keys_trust(uplink.ca, uplink.center, &keys)) != ERR_OK)
        err = err_wrap(err, "%s", name);
    tls_keys_unref(keys);
    yaml_config_free(yaml);
    return err;
}

void uplink_document_secrets(const struct documents *all, const struct document *uplink,
                             const struct document *ret_secrets[UPLINK_DOCUMENT_SECRETS])
{
    struct yaml_config *yaml = yaml_config_new();
    struct uplink_document parsed;

    ret_secrets[0] = ret_secrets[1] = NULL;
    if (yaml != NULL &&
        uplink_document_parse(yaml, uplink->name, document_body(uplink), &parsed) == ERR_OK) {
        ret_secrets[0] = documents_find(all, slice_from_text(parsed.secret));
        ret_secrets[1] = documents_find(all, slice_from_text(parsed.proxy_secret));
    }
    yaml_config_free(yaml);
}

bool uplink_document_shares(const struct documents *all, const struct document *except,
                            const char *secret)
{
    uint32_t count;
    const struct document *uplinks = documents_with_prefix(all, UPLINK_DOCUMENT_PREFIX, &count);
    bool is_shared = false;

    for (uint32_t i = 0; i < count && !is_shared; i++) {
        struct yaml_config *yaml = yaml_config_new();
        struct uplink_document other;

        is_shared = &uplinks[i] != except &&
                    (yaml == NULL ||
                     uplink_document_parse(yaml, uplinks[i].name, document_body(&uplinks[i]),
                                           &other) != ERR_OK ||
                     strcmp(other.secret, secret) == 0 || strcmp(other.proxy_secret, secret) == 0);
        yaml_config_free(yaml);
    }
    return is_shared;
}
