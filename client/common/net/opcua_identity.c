#include "client/common/net/opcua_identity.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/base/rand.h"
#include "storage/text/hex.h"

enum { KEY_BITS = 2048, KEY_BITS_MAX = 4096, VALID_DAYS = 20 * 365, SECONDS_PER_DAY = 86400 };

struct opcua_fingerprint opcua_identity_fingerprint(struct slice chain)
{
    struct opcua_fingerprint fingerprint = {""};
    const uint8_t *first = (const uint8_t *)chain.data, *end = first;
    X509 *cert = chain.size > 0 ? d2i_X509(NULL, &end, (long)chain.size) : NULL;
    uint8_t hash[OPCUA_SHA256_DIGITS / 2];

    if (cert != NULL && EVP_Digest(first, (size_t)(end - first), hash, NULL, EVP_sha256(), NULL))
        (void)hex_encode(hash, sizeof hash, fingerprint.text);
    X509_free(cert);
    ERR_clear_error();
    return fingerprint;
}

/* ---- Creating ------------------------------------------------------------------------------ */

/* These are the extensions that OPC 10000-6 requires of a self-signed application certificate. */
static bool add_extensions(X509 *cert)
{
    static const char *const extensions[][2] = {
        {"basicConstraints", "critical,CA:FALSE"},
        {"keyUsage", "critical,digitalSignature,nonRepudiation,keyEncipherment,dataEncipherment,"
                     "keyCertSign"},
        {"extendedKeyUsage", "clientAuth,serverAuth"},
        {"subjectAltName", "URI:urn:millrace:gateway,DNS:millrace-gateway"},
        {"subjectKeyIdentifier", "hash"},
        {"authorityKeyIdentifier", "keyid:always"}};
    X509V3_CTX ctx;
    bool ok = true;

    X509V3_set_ctx(&ctx, cert, cert, NULL, NULL, 0);
    for (size_t i = 0; ok && i < sizeof extensions / sizeof *extensions; i++) {
        X509_EXTENSION *one = X509V3_EXT_nconf(NULL, &ctx, extensions[i][0], extensions[i][1]);

        ok = one != NULL && X509_add_ext(cert, one, -1);
        X509_EXTENSION_free(one);
    }
    return ok;
}

/* The clock of a PLC is often unset, so the certificate is valid from 1970. */
static bool sign(X509 *cert, EVP_PKEY *key)
{
    X509_NAME *name = X509_get_subject_name(cert);
    uint64_t serial;

    rand_entropy(&serial, sizeof serial);
    return X509_set_version(cert, X509_VERSION_3) &&
           ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial | 1) &&
           X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC, (const uint8_t *)"Millrace", -1, -1,
                                      0) &&
           X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)"millrace-gateway",
                                      -1, -1, 0) &&
           X509_set_issuer_name(cert, name) &&
           ASN1_TIME_set(X509_getm_notBefore(cert), SECONDS_PER_DAY) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(cert), VALID_DAYS, 0, NULL) != NULL &&
           X509_set_pubkey(cert, key) && add_extensions(cert) && X509_sign(cert, key, EVP_sha256());
}

/* The service runs as another user than root, who usually makes the key. It belongs to the group of
 * the configuration's folder. */
static bool share_with_service(int fd, const char *path)
{
    char copy[PATH_MAX];
    struct stat folder;

    (void)snprintf(copy, sizeof copy, "%s", path);
    return geteuid() != 0 || stat(dirname(copy), &folder) != 0 || folder.st_gid == 0 ||
           (fchown(fd, 0, folder.st_gid) == 0 && fchmod(fd, 0640) == 0);
}

/* Write the certificate, or the key if there is none. */
static enum err write_file(const char *path, const X509 *cert, const EVP_PKEY *key)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, cert != NULL ? 0644 : 0600);
    BIO *file = fd >= 0 ? BIO_new_fd(fd, BIO_NOCLOSE) : NULL;
    bool ok = file != NULL &&
              (cert != NULL ? i2d_X509_bio(file, cert)
                            : share_with_service(fd, path) &&
                                  PEM_write_bio_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL)) &&
              fsync(fd) == 0;
    enum err err = ok ? ERR_OK : err_set(ERR_IO, "cannot write %s: %s", path, strerror(errno));

    BIO_free(file);
    if (fd >= 0)
        (void)close(fd);
    if (fd >= 0 && !ok)
        (void)unlink(path);
    return err;
}

static enum err write_files(const struct opcua_identity *identity)
{
    EVP_PKEY *key = EVP_RSA_gen(KEY_BITS);
    X509 *cert = X509_new();
    enum err err = key != NULL && cert != NULL && sign(cert, key)
                       ? write_file(identity->key_path, NULL, key)
                       : err_set(ERR_IO, "OpenSSL cannot make a certificate");

    if (err == ERR_OK && (err = write_file(identity->cert_path, cert, NULL)) != ERR_OK)
        (void)unlink(identity->key_path);
    X509_free(cert);
    EVP_PKEY_free(key);
    return err;
}

enum err opcua_identity_create(const struct opcua_identity *identity, bool *ret_is_new)
{
    bool has_cert = access(identity->cert_path, F_OK) == 0;
    enum err err;

    if (has_cert != (access(identity->key_path, F_OK) == 0))
        return err_set(ERR_INVALID, "%s exists, but %s does not: restore it, or remove the other",
                       has_cert ? identity->cert_path : identity->key_path,
                       has_cert ? identity->key_path : identity->cert_path);
    err = has_cert ? ERR_OK : write_files(identity);
    if (err == ERR_OK)
        *ret_is_new = !has_cert;
    return err;
}

/* ---- Loading ------------------------------------------------------------------------------- */

static enum err open_file(const char *path, BIO **ret_file)
{
    *ret_file = BIO_new_file(path, "rbe");
    if (*ret_file != NULL)
        return ERR_OK;
    return err_set(ERR_IO, "cannot read %s: %s; %s", path, strerror(errno),
                   errno == ENOENT ? "copy it from another gateway of the site, or run "
                                     "millrace-gateway identity"
                                   : "the gateway's user must be able to read it");
}

static void copy_uri(const X509 *cert, char uri[OPCUA_IDENTITY_URI_MAX])
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);

    for (int i = 0; i < sk_GENERAL_NAME_num(names) && uri[0] == '\0'; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

        if (name->type == GEN_URI && name->d.ia5->length < OPCUA_IDENTITY_URI_MAX)
            memcpy(uri, name->d.ia5->data, (size_t)name->d.ia5->length);
    }
    GENERAL_NAMES_free(names);
}

static enum err take(struct opcua_identity *identity, const X509 *cert, const EVP_PKEY *key)
{
    uint8_t *cert_at = identity->cert, *key_at = identity->key;

    if (cert == NULL || i2d_X509(cert, NULL) > OPCUA_IDENTITY_DER_MAX)
        return err_set(ERR_INVALID, "%s is not a certificate in DER or PEM, of at most %d bytes",
                       identity->cert_path, OPCUA_IDENTITY_DER_MAX);
    if (key == NULL || !EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_get_bits(key) < KEY_BITS ||
        EVP_PKEY_get_bits(key) > KEY_BITS_MAX || i2d_PrivateKey(key, NULL) > OPCUA_IDENTITY_DER_MAX)
        return err_set(ERR_INVALID, "%s is not an RSA key of %d to %d bits without a password",
                       identity->key_path, KEY_BITS, KEY_BITS_MAX);
    if (!X509_check_private_key(cert, key))
        return err_set(ERR_INVALID, "%s is not the key of %s; copy both from the same gateway",
                       identity->key_path, identity->cert_path);
    copy_uri(cert, identity->uri);
    if (identity->uri[0] == '\0')
        return err_set(ERR_INVALID, "%s has no URI in its subjectAltName, which OPC UA requires",
                       identity->cert_path);
    if (i2d_X509(cert, &cert_at) <= 0 || i2d_PrivateKey(key, &key_at) <= 0)
        return err_set(ERR_IO, "OpenSSL cannot encode %s or its key", identity->cert_path);
    identity->cert_size = (size_t)(cert_at - identity->cert);
    identity->key_size = (size_t)(key_at - identity->key);
    identity->fingerprint = opcua_identity_fingerprint(
        (struct slice){(const char *)identity->cert, identity->cert_size});
    return ERR_OK;
}

enum err opcua_identity_load(struct opcua_identity *identity)
{
    BIO *cert_file = NULL, *key_file = NULL;
    char password[] = ""; /* Without one, OpenSSL would prompt for it. */
    enum err err = open_file(identity->cert_path, &cert_file);

    if (err == ERR_OK)
        err = open_file(identity->key_path, &key_file);
    if (err == ERR_OK) {
        X509 *cert = PEM_read_bio_X509(cert_file, NULL, NULL, password);
        EVP_PKEY *key = PEM_read_bio_PrivateKey(key_file, NULL, NULL, password);

        if (cert == NULL && BIO_reset(cert_file) == 0)
            cert = d2i_X509_bio(cert_file, NULL);
        if (key == NULL && BIO_reset(key_file) == 0)
            key = d2i_PrivateKey_bio(key_file, NULL);
        err = take(identity, cert, key);
        X509_free(cert);
        EVP_PKEY_free(key);
    }
    BIO_free(cert_file);
    BIO_free(key_file);
    ERR_clear_error();
    return err;
}
