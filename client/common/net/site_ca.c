#include "client/common/net/site_ca.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "client/common/net/ca_chain.h"
#include "client/common/net/identity.h"
#include "client/common/net/name_list.h"
#include "client/common/net/pem_chain.h"
#include "client/common/net/signature.h"
#include "storage/base/check.h"
#include "storage/text/quote.h"

#define ORGANIZATION "Millrace site CA"

enum {
    CERTIFICATES_MAX = 1 + SITE_CA_CROSS_KEPT,
    SERIAL_SIZE = 16,
    COMMON_NAME_MAX = 64, /* RFC 5280 */
};

/* A decoded record. A zeroed struct is empty, and all of it is owned. */
struct ca {
    struct slice encrypted_key; /* Borrowed from the record. */
    EVP_PKEY *key;              /* NULL until it is decrypted. */
    uint32_t count;
    X509 *certificates[CERTIFICATES_MAX];
};

static void ca_fini(struct ca *ca)
{
    EVP_PKEY_free(ca->key);
    for (uint32_t i = 0; i < CERTIFICATES_MAX; i++)
        X509_free(ca->certificates[i]);
    ERR_clear_error();
}

/* ---- Records ------------------------------------------------------------------------------- */

static uint8_t format_for(uint32_t count)
{
    return count <= 1 + SITE_CA_CROSS_MAX ? 1 : 2;
}

static enum err decode(struct slice record, struct ca *ca)
{
    struct reader reader = reader_on(record.data, record.size);
    uint8_t format = reader_u8(&reader);

    ca->encrypted_key = reader_slice(&reader, SITE_CA_RECORD_MAX);
    ca->count = reader_u8(&reader);
    reader.bad |= format != format_for(ca->count) || ca->count == 0 || ca->count > CERTIFICATES_MAX;
    for (uint32_t i = 0; i < ca->count && !reader.bad; i++) {
        struct slice der = reader_slice(&reader, SITE_CA_RECORD_MAX);
        const uint8_t *at = (const uint8_t *)der.data;

        ca->certificates[i] = d2i_X509(NULL, &at, (long)der.size);
        reader.bad |= ca->certificates[i] == NULL;
    }
    return reader_done(&reader) ? ERR_OK : err_set(ERR_CORRUPT, "the site's CA is malformed");
}

static enum err decode_with_key(const struct site_key *key, struct slice record, struct ca *ca)
{
    struct bytes der = {0};
    enum err err = decode(record, ca);

    if (err == ERR_OK)
        err = site_key_decrypt(key, slice_from_text(SITE_CA_DOCUMENT), ca->encrypted_key, &der);
    if (err != ERR_OK)
        return err;
    ca->key = key_pair_decode(bytes_slice(&der));
    bytes_wipe(&der);
    if (ca->key == NULL || X509_check_private_key(ca->certificates[0], ca->key) != 1)
        return err_set(ERR_CORRUPT, "the key of the site's CA does not fit its certificate");
    return ERR_OK;
}

static void put_der(const X509 *certificate, struct bytes *out)
{
    uint8_t *der = NULL;
    int size = i2d_X509(certificate, &der);

    if (size > 0)
        bytes_put_string(out, der, (size_t)size);
    else
        out->failed = true;
    OPENSSL_free(der);
}

static void put_pem(const X509 *certificate, struct bytes *out)
{
    BIO *memory = BIO_new(BIO_s_mem());
    char *text = NULL;
    long size = memory != NULL && PEM_write_bio_X509(memory, certificate) == 1
                    ? BIO_get_mem_data(memory, &text)
                    : 0;

    if (size > 0)
        bytes_put(out, text, (size_t)size);
    else
        out->failed = true;
    BIO_free(memory);
}

static enum err check_written(const struct bytes *out)
{
    return out->failed ? err_set(ERR_NO_MEMORY, "a certificate") : ERR_OK;
}

enum err site_ca_describe(struct slice record, struct site_ca_info *ret_info)
{
    struct ca ca = {0};
    enum err err = decode(record, &ca);

    if (err == ERR_OK && !key_pair_hash_public(X509_get0_pubkey(ca.certificates[0]), ret_info->pin))
        err = err_set(ERR_CORRUPT, "the site's CA has no public key");
    if (err == ERR_OK)
        ret_info->cross_count = ca.count <= SITE_CA_CROSS_MAX ? ca.count - 1 : SITE_CA_CROSS_MAX;
    ca_fini(&ca);
    return err;
}

enum err site_ca_list_formers(struct slice record, struct site_ca_formers *ret_formers)
{
    struct ca ca = {0};
    enum err err = decode(record, &ca);

    for (uint32_t i = 1; err == ERR_OK && i < ca.count; i++)
        ret_formers->ids[i - 1] = ca_chain_id(X509_get_issuer_name(ca.certificates[i]));
    if (err == ERR_OK)
        ret_formers->count = ca.count - 1;
    ca_fini(&ca);
    return err;
}

enum err site_ca_check_key(const struct site_key *key, struct slice record)
{
    struct ca ca = {0};
    enum err err = decode_with_key(key, record, &ca);

    ca_fini(&ca);
    return err;
}

enum err site_ca_put_pem(struct slice record, struct bytes *out)
{
    struct ca ca = {0};
    enum err err = decode(record, &ca);

    if (err == ERR_OK)
        put_pem(ca.certificates[0], out);
    ca_fini(&ca);
    return err == ERR_OK ? check_written(out) : err;
}

bool site_ca_is_one(const X509 *certificate)
{
    char text[sizeof ORGANIZATION + 1];

    return X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_organizationName, text,
                                     sizeof text) > 0 &&
           strcmp(text, ORGANIZATION) == 0;
}

/* node/package/first-certs.sh gives it this subject. */
bool site_ca_is_packaged(struct slice pem)
{
    STACK_OF(X509) * chain;
    char subject[1024] = "";

    (void)pem_chain_read(pem, &chain);
    if (sk_X509_num(chain) > 0)
        (void)X509_NAME_oneline(X509_get_subject_name(sk_X509_value(chain, 0)), subject,
                                sizeof subject);
    pem_chain_free(chain);
    return strcmp(subject, "/O=Millrace/CN=ca") == 0;
}

/* ---- Signing ------------------------------------------------------------------------------- */

static bool add_to_subject(X509 *certificate, int field, const char *text)
{
    return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), field, MBSTRING_ASC,
                                      (const uint8_t *)text, -1, -1, 0) == 1;
}

/* Begin an undated certificate for a key. RFC 5280 reserves the end date for this purpose.
 * `common_name` may be NULL. */
static X509 *begin(EVP_PKEY *key, const char *common_name)
{
    X509 *certificate = X509_new();
    bool done = certificate != NULL &&
                ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1) == 1 &&
                X509_set_version(certificate, X509_VERSION_3) == 1 &&
                X509_set_pubkey(certificate, key) == 1 &&
                (common_name == NULL || add_to_subject(certificate, NID_commonName, common_name)) &&
                ASN1_TIME_set_string(X509_getm_notBefore(certificate), "700101000000Z") == 1 &&
                ASN1_TIME_set_string(X509_getm_notAfter(certificate), "99991231235959Z") == 1;

    if (done)
        return certificate;
    X509_free(certificate);
    return NULL;
}

static bool add_extension(X509 *certificate, X509 *issuer, int kind, const char *value)
{
    X509V3_CTX context = {0};
    X509_EXTENSION *extension;
    bool done;

    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    extension = X509V3_EXT_nconf_nid(NULL, &context, kind, value);
    done = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return done;
}

/* Browsers refuse two certificates with one issuer and serial number, so it is a hash of the rest.
 * Its first bits make it positive, and fix its length. */
static bool derive_serial(X509 *certificate)
{
    uint8_t *contents = NULL, hash[EVP_MAX_MD_SIZE] = {0};
    int size = i2d_re_X509_tbs(certificate, &contents);
    bool done = size > 0 && EVP_Digest(contents, (size_t)size, hash, NULL, EVP_sha256(), NULL) == 1;

    OPENSSL_free(contents);
    hash[0] = (hash[0] & 0x3f) | 0x40;
    return done && ASN1_STRING_set(X509_get_serialNumber(certificate), hash, SERIAL_SIZE) == 1;
}

/* OpenSSL has no function that sets a signature, so this overwrites the one that it has. */
static bool replace_signature(X509 *certificate, EVP_PKEY *key)
{
    const ASN1_BIT_STRING *field = NULL;
    struct bytes signature = {0};
    uint8_t *contents = NULL;
    int size = i2d_re_X509_tbs(certificate, &contents);
    bool done;

    X509_get0_signature(&field, NULL, certificate);
    done =
        size > 0 &&
        signature_put(key, (struct slice){(const char *)contents, (size_t)size}, &signature) &&
        ASN1_STRING_set((ASN1_STRING *)(uintptr_t)field, signature.data, (int)signature.size) == 1;
    bytes_fini(&signature);
    OPENSSL_free(contents);
    return done;
}

/* Strict clients demand both key identifiers. X509_sign() serves to fill in the algorithm. */
static bool sign(X509 *certificate, X509 *issuer, EVP_PKEY *issuer_key)
{
    return X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
           add_extension(certificate, issuer, NID_subject_key_identifier, "hash") &&
           (issuer == certificate ||
            add_extension(certificate, issuer, NID_authority_key_identifier, "keyid:always")) &&
           X509_sign(certificate, issuer_key, EVP_sha256()) > 0 && derive_serial(certificate) &&
           replace_signature(certificate, issuer_key);
}

/* ---- A new CA ------------------------------------------------------------------------------ */

/* Append a certificate for a CA's key. Without an `issuer`, it is self-signed. Clients find issuers
 * by their subjects, so each CA has a part of its pin in its name. */
static void put_ca(EVP_PKEY *key, const char *name, const struct ca *issuer, struct bytes *out)
{
    char common_name[COMMON_NAME_MAX + 1];
    uint8_t pin[KEY_PAIR_HASH_SIZE];
    X509 *certificate = NULL;

    if (key_pair_hash_public(key, pin)) {
        (void)snprintf(common_name, sizeof common_name, "%.48s %02x%02x%02x%02x%02x%02x", name,
                       pin[0], pin[1], pin[2], pin[3], pin[4], pin[5]);
        certificate = begin(key, common_name);
    }
    if (certificate != NULL && add_to_subject(certificate, NID_organizationName, ORGANIZATION) &&
        add_extension(certificate, NULL, NID_basic_constraints, "critical,CA:TRUE") &&
        add_extension(certificate, NULL, NID_key_usage, "critical,keyCertSign") &&
        (issuer == NULL ? sign(certificate, certificate, key)
                        : sign(certificate, issuer->certificates[0], issuer->key)))
        put_der(certificate, out);
    else
        out->failed = true;
    X509_free(certificate);
}

enum err site_ca_make(const struct site_key *key, const char *name, struct slice previous,
                      struct bytes *out)
{
    return site_ca_rotate(key, name, previous, SITE_CA_CROSS_MAX, out);
}

enum err site_ca_rotate(const struct site_key *key, const char *name, struct slice previous,
                        uint32_t cross_max, struct bytes *out)
{
    struct ca old = {0}, new = {0};
    struct bytes der = {0}, encrypted = {0};
    enum err err = previous.size > 0 ? decode_with_key(key, previous, &old) : ERR_OK;

    CHECK(cross_max > 0 && cross_max <= SITE_CA_CROSS_KEPT);
    if (err == ERR_OK)
        err = key_pair_make(&der);
    if (err == ERR_OK)
        err =
            site_key_encrypt(key, slice_from_text(SITE_CA_DOCUMENT), bytes_slice(&der), &encrypted);
    if (err == ERR_OK) {
        new.key = key_pair_decode(bytes_slice(&der));
        new.count = 1 + (old.count < cross_max ? old.count : cross_max);
        bytes_put_u8(out, format_for(new.count));
        bytes_put_slice(out, bytes_slice(&encrypted));
        bytes_put_u8(out, (uint8_t) new.count);
        put_ca(new.key, name, NULL, out);
        if (old.count > 0)
            put_ca(new.key, name, &old, out);
        for (uint32_t i = 2; i < new.count; i++)
            put_der(old.certificates[i - 1], out);
        err = check_written(out);
    }
    bytes_wipe(&der);
    bytes_fini(&encrypted);
    ca_fini(&new);
    ca_fini(&old);
    return err;
}

/* ---- The CA for browsers ------------------------------------------------------------------- */

/* With the CA's subject and key, it vouches for what the CA has signed, within its constraints. */
static void put_constrained(const struct ca *ca, const char *constraints, struct bytes *out)
{
    X509 *certificate = begin(ca->key, NULL);

    if (certificate != NULL &&
        X509_set_subject_name(certificate, X509_get_subject_name(ca->certificates[0])) == 1 &&
        add_extension(certificate, NULL, NID_basic_constraints, "critical,CA:TRUE") &&
        add_extension(certificate, NULL, NID_key_usage, "critical,keyCertSign") &&
        add_extension(certificate, NULL, NID_ext_key_usage, "serverAuth") &&
        add_extension(certificate, NULL, NID_name_constraints, constraints) &&
        sign(certificate, certificate, ca->key))
        put_pem(certificate, out);
    else
        out->failed = true;
    X509_free(certificate);
}

enum err site_ca_put_browser_pem(const struct site_key *key, struct slice record,
                                 const struct browser_names *names, struct bytes *out)
{
    struct ca ca = {0};
    struct bytes constraints = {0};
    enum err err = decode_with_key(key, record, &ca);

    browser_names_put_constraints(names, &constraints);
    if (err == ERR_OK)
        err = check_written(&constraints);
    if (err == ERR_OK)
        put_constrained(&ca, (const char *)constraints.data, out);
    bytes_fini(&constraints);
    ca_fini(&ca);
    return err == ERR_OK ? check_written(out) : err;
}

/* ---- The certificates of nodes ------------------------------------------------------------- */

enum err site_ca_check_names(const char *names)
{
    struct in6_addr address;
    struct slice name;

    while (name_list_next(&names, &name))
        if (!name_list_address(name, &address) && !name_list_is_dns(name))
            return err_set(ERR_INVALID, "\"%s\" is neither a DNS name nor an IP address",
                           quote(name).text);
    return ERR_OK;
}

static bool add_name(GENERAL_NAMES *names, int kind, const char *text)
{
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, kind, text, 0);
    bool is_known = false;

    for (int i = 0; name != NULL && i < sk_GENERAL_NAME_num(names); i++)
        is_known |= GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0;
    if (name != NULL && !is_known && sk_GENERAL_NAME_push(names, name) > 0)
        return true;
    GENERAL_NAME_free(name);
    return is_known;
}

/* Mbed TLS 2 compares the address that it connects to only with DNS names, so an IPv4 address is
 * also one of those. OpenSSL's parser decides what is an address: it allows leading zeros. */
static bool add_host(GENERAL_NAMES *names, struct slice name, bool is_narrow)
{
    char text[NAME_LIST_NAME_MAX + 1];
    ASN1_OCTET_STRING *address;
    bool is_address;

    (void)snprintf(text, sizeof text, "%.*s", (int)name.size, name.data);
    address = a2i_IPADDRESS(text);
    is_address = address != NULL;
    ASN1_OCTET_STRING_free(address);
    return (!is_address || add_name(names, GEN_IPADD, text)) &&
           (!name_list_is_dns(name) || (is_address && is_narrow) || add_name(names, GEN_DNS, text));
}

static int compare_names_cb(const GENERAL_NAME *const *a, const GENERAL_NAME *const *b)
{
    int kind_a, kind_b;
    const ASN1_STRING *value_a = GENERAL_NAME_get0_value(*a, &kind_a);
    const ASN1_STRING *value_b = GENERAL_NAME_get0_value(*b, &kind_b);

    return kind_a != kind_b ? kind_a - kind_b : ASN1_STRING_cmp(value_a, value_b);
}

/* The names are sorted, since the order of a machine's interfaces can change with each boot. */
static bool add_names(X509 *certificate, const struct site_ca_request *request)
{
    GENERAL_NAMES *names = sk_GENERAL_NAME_new(compare_names_cb);
    char uri[IDENTITY_URI_MAX + 1];
    struct slice name;
    bool done;

    (void)snprintf(uri, sizeof uri, "spiffe://" SITE_CA_DOMAIN "/site/%s/node/%" PRIu64,
                   request->site, request->node);
    done = names != NULL && add_name(names, GEN_URI, uri);
    for (const char *list = request->names; done && name_list_next(&list, &name);)
        done = add_host(names, name, request->is_narrow);
    if (done)
        sk_GENERAL_NAME_sort(names);
    done = done && X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, 0) == 1;
    GENERAL_NAMES_free(names);
    return done;
}

/* The date is passed as text, because OpenSSL may have a 32-bit time_t although ours has 64. */
static bool set_date(ASN1_TIME *date, int64_t unix_s)
{
    char text[sizeof "YYYYMMDDHHMMSSZ"];
    struct tm parts;

    return gmtime_r(&(time_t){unix_s}, &parts) != NULL &&
           strftime(text, sizeof text, "%Y%m%d%H%M%SZ", &parts) > 0 &&
           ASN1_TIME_set_string_X509(date, text) == 1;
}

static bool describe_node(X509 *certificate, const struct site_ca_request *request)
{
    if (request->ends_s != 0 && (!set_date(X509_getm_notBefore(certificate), request->begins_s) ||
                                 !set_date(X509_getm_notAfter(certificate), request->ends_s)))
        return false;
    return add_extension(certificate, NULL, NID_basic_constraints, "critical,CA:FALSE") &&
           add_extension(certificate, NULL, NID_key_usage, "critical,digitalSignature") &&
           add_extension(certificate, NULL, NID_ext_key_usage, "serverAuth,clientAuth") &&
           add_names(certificate, request);
}

static enum err issue(const struct ca *ca, const struct site_ca_request *request, struct bytes *out)
{
    EVP_PKEY *key = key_pair_decode(request->node_key);
    char common_name[COMMON_NAME_MAX + 1];
    X509 *certificate;

    if (key == NULL)
        return err_set(ERR_CORRUPT, "the node's private key is corrupt");
    (void)snprintf(common_name, sizeof common_name, "node %" PRIu64, request->node);
    certificate = begin(key, common_name);
    if (certificate != NULL && describe_node(certificate, request) &&
        (ca->count == 0 ? sign(certificate, certificate, key)
                        : sign(certificate, ca->certificates[0], ca->key)))
        put_pem(certificate, out);
    else
        out->failed = true;
    /* A self-signed certificate would end the path before the cross-certificates. */
    for (uint32_t i = ca->count > 1 ? 1 : 0; i < ca->count; i++)
        put_pem(ca->certificates[i], out);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return check_written(out);
}

enum err site_ca_issue(const struct site_key *key, struct slice record,
                       const struct site_ca_request *request, struct bytes *out)
{
    struct ca ca = {0};
    enum err err = record.size > 0 ? decode_with_key(key, record, &ca) : ERR_OK;

    if (err == ERR_OK)
        err = issue(&ca, request, out);
    ca_fini(&ca);
    return err;
}
