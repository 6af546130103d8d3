#include "client/common/net/identity.h"

#include <string.h>

#include <openssl/x509v3.h>

#include "storage/text/quote.h"

/* ---- The URI ------------------------------------------------------------------------------- */

/* Take one name of 1 to `max` bytes, up to a '/' or the end. Names of dots alone would be steps in
 * a path. */
static bool take_name(struct slice *rest, size_t max, struct slice *ret_name)
{
    size_t size = 0;
    bool dots = true;

    for (; size < rest->size && rest->data[size] != '/'; size++) {
        char c = rest->data[size];

        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
              c == '.' || c == '-' || c == '_'))
            return false;
        dots = dots && c == '.';
    }
    *ret_name = (struct slice){rest->data, size};
    rest->data += size;
    rest->size -= size;
    return size > 0 && size <= max && !dots;
}

/* A node's number is written in one way only: 1 to 65535, without leading zeros. */
static bool parse_node(struct slice name, uint64_t *ret_node)
{
    uint64_t node = 0;

    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < '0' || name.data[i] > '9' || i == 5)
            return false;
        node = node * 10 + (uint64_t)(name.data[i] - '0');
    }
    if (name.data[0] == '0' || node > UINT16_MAX)
        return false;
    *ret_node = node;
    return true;
}

enum err identity_parse(const char *uri, size_t size, struct identity *ret_identity)
{
    struct identity identity = {0};
    struct slice rest = {uri, size}, domain, site, name;
    bool node = false;

    if (!slice_take(&rest, "spiffe://") || !take_name(&rest, IDENTITY_DOMAIN_MAX, &domain) ||
        !slice_take(&rest, "/site/") || !take_name(&rest, IDENTITY_NAME_MAX, &site) ||
        !((node = slice_take(&rest, "/node/")) || slice_take(&rest, "/client/")) ||
        !take_name(&rest, IDENTITY_NAME_MAX, &name) || rest.size > 0 ||
        (node && !parse_node(name, &identity.node)))
        return err_set(ERR_INVALID,
                       "\"%s\" does not match spiffe://DOMAIN/site/SITE/node/N or .../client/NAME",
                       quote((struct slice){uri, size}).text);
    memcpy(identity.uri, uri, size);
    identity.site_at = (uint32_t)(site.data - uri);
    identity.site_size = (uint32_t)site.size;
    identity.name_at = (uint32_t)(name.data - uri);
    *ret_identity = identity;
    return ERR_OK;
}

/* ---- The certificate ----------------------------------------------------------------------- */

static enum err check_uses(X509 *certificate)
{
    const uint32_t both = XKU_SSL_SERVER | XKU_SSL_CLIENT;
    uint32_t flags = X509_get_extension_flags(certificate);
    uint32_t uses = X509_get_key_usage(certificate);

    if ((flags & EXFLAG_INVALID) != 0)
        return err_set(ERR_INVALID, "the certificate has an invalid extension");
    if ((flags & EXFLAG_CA) != 0)
        return err_set(ERR_INVALID, "the certificate is a CA certificate");
    if ((flags & EXFLAG_KUSAGE) == 0 || (uses & KU_DIGITAL_SIGNATURE) == 0)
        return err_set(ERR_INVALID, "the certificate's key usage lacks digitalSignature");
    if ((uses & (KU_KEY_CERT_SIGN | KU_CRL_SIGN)) != 0)
        return err_set(ERR_INVALID,
                       "the certificate's key usage must not allow signing certificates");
    if ((flags & EXFLAG_XKUSAGE) == 0 || (X509_get_extended_key_usage(certificate) & both) != both)
        return err_set(ERR_INVALID, "the certificate's extended key usage lacks serverAuth or "
                                    "clientAuth");
    return ERR_OK;
}

static enum err find_uri(const GENERAL_NAMES *names, struct identity *ret_identity)
{
    const ASN1_IA5STRING *uri = NULL;

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

        if (name->type != GEN_URI)
            continue;
        if (uri != NULL)
            return err_set(ERR_INVALID, "the certificate has more than one URI");
        uri = name->d.uniformResourceIdentifier;
    }
    if (uri == NULL)
        return err_set(ERR_INVALID, "the certificate has no SPIFFE ID");
    return identity_parse((const char *)ASN1_STRING_get0_data(uri), (size_t)ASN1_STRING_length(uri),
                          ret_identity);
}

enum err identity_of(X509 *certificate, struct identity *ret_identity)
{
    GENERAL_NAMES *names;
    enum err err = check_uses(certificate);

    if (err != ERR_OK)
        return err;
    names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    err = find_uri(names, ret_identity); /* NULL has no names. */
    GENERAL_NAMES_free(names);
    return err;
}

bool identity_same_site(const struct identity *a, const struct identity *b)
{
    size_t size = a->site_at + a->site_size + 1; /* With the '/' that ends it. */

    return size == b->site_at + b->site_size + 1 && memcmp(a->uri, b->uri, size) == 0;
}

struct slice identity_site(const struct identity *identity)
{
    return (struct slice){identity->uri + identity->site_at, identity->site_size};
}
