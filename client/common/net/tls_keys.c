#include "client/common/net/tls_keys.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "client/common/net/ca_chain.h"
#include "client/common/net/pem_chain.h"
#include "client/common/net/site_ca.h"
#include "client/common/net/tls_choice.h"
#include "client/common/net/tls_keys_loan.h"
#include "client/common/net/tls_peers.h"
#include "client/common/net/tls_tickets.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/text/number_text.h"
#include "storage/text/quote.h"

#define CIPHERS "ECDHE+AESGCM:ECDHE+CHACHA20"

/* ---- Errors -------------------------------------------------------------------------------- */

/* The reason that OpenSSL gave first: what follows it only says where it was noticed. */
static const char *reason(void)
{
    unsigned long code = ERR_get_error();
    const char *text = ERR_reason_error_string(code);

    ERR_clear_error();
    if (ERR_SYSTEM_ERROR(code))
        return strerror(ERR_GET_REASON(code));
    return text != NULL ? text : "no reason given";
}

static enum tls_side side_of(const SSL *session)
{
    return (enum tls_side)(uintptr_t)SSL_get_app_data(session);
}

/* Whether the other side is trusted for its key alone, whatever the issuer or the dates. */
static bool is_managed_peer(const struct tls_keys *keys, const SSL *session)
{
    return keys->is_managed && tls_keys_is_with_node(side_of(session));
}

/* 0: the certificate is missing, or is not that of a node. */
static uint64_t node_of(X509 *certificate)
{
    struct identity identity;

    return certificate != NULL && identity_of(certificate, &identity) == ERR_OK ? identity.node : 0;
}

/* Whether the node that we connected to has sent one of the alerts that OpenSSL sends for a
 * certificate outside its validity period. If so, this sets the error detail. */
static bool rejected_our_period(const struct tls_keys *keys, const SSL *session)
{
    int alert = ERR_GET_REASON(ERR_peek_error());
    bool expired = alert == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED;
    char begins[NUMBER_TEXT_SIZE], ends[NUMBER_TEXT_SIZE];
    uint64_t node;

    if (side_of(session) != TLS_TO_NODE || keys->own.uri[0] == '\0' ||
        (!expired && alert != SSL_R_SSLV3_ALERT_BAD_CERTIFICATE))
        return false;
    node = node_of(SSL_get0_peer_certificate(session));
    if (node == 0)
        return false;
    number_text_utc(keys->period.begins_s, 0, begins);
    number_text_utc(keys->period.ends_s, 0, ends);
    (void)err_set(ERR_IO, "node %llu rejects our certificate as %s: it is valid from %s to %s",
                  (unsigned long long)node, expired ? "expired" : "not yet valid or unusable",
                  begins, ends);
    tls_peers_failed(node, TLS_PEER_REJECTS_OURS);
    return true;
}

enum err tls_keys_explain(const struct tls_keys *keys, const SSL *session, const char *what)
{
    long verified = SSL_get_verify_result(session);

    if (keys->is_managed && !keys->serves_clients && !tls_keys_is_with_node(side_of(session))) {
        ERR_clear_error();
        return err_set(ERR_IO, "%s: this node does not have the site's CA yet", what);
    }
    if (verified == X509_V_ERR_APPLICATION_VERIFICATION ||
        verified == X509_V_ERR_CERT_HAS_EXPIRED || verified == X509_V_ERR_CERT_NOT_YET_VALID ||
        rejected_our_period(keys, session)) {
        ERR_clear_error();
        return err_wrap(ERR_IO, "%s", what); /* Our own checks have set the detail. */
    }
    if (verified != X509_V_OK) {
        ERR_clear_error();
        return err_set(ERR_IO, "%s: its certificate: %s", what,
                       X509_verify_cert_error_string(verified));
    }
    return err_set(ERR_IO, "%s: %s", what, reason());
}

/* ---- The deny list ------------------------------------------------------------------------- */

/* Write a serial number as OpenSSL does. False: the text is none. */
static bool put_serial(struct bytes *out, const char *text)
{
    BIGNUM *number = NULL;
    int digits = BN_hex2bn(&number, text);
    char *hex = digits > 0 && text[digits] == '\0' ? BN_bn2hex(number) : NULL;

    if (hex != NULL)
        bytes_put(out, hex, strlen(hex));
    OPENSSL_free(hex);
    BN_free(number);
    return hex != NULL;
}

static enum err add_denied(struct bytes *out, char *line, const char *path, unsigned number)
{
    struct identity identity;

    if (strncmp(line, "\xff\xfe", 2) == 0 || strncmp(line, "\xfe\xff", 2) == 0)
        return err_set(ERR_INVALID, "%s is UTF-16: save it as UTF-8", path);
    if (strncmp(line, "\xef\xbb\xbf", 3) == 0)
        line += 3;
    line[strcspn(line, "#\r\n")] = '\0';
    line += strspn(line, " \t");
    line[strcspn(line, " \t")] = '\0';
    if (*line == '\0')
        return ERR_OK;
    if (identity_parse(line, strlen(line), &identity) == ERR_OK)
        bytes_put(out, line, strlen(line));
    else if (!put_serial(out, line))
        return err_set(ERR_INVALID,
                       "%s:%u: \"%s\" is neither a serial number in hex nor a SPIFFE ID", path,
                       number, quote((struct slice){line, strlen(line)}).text);
    bytes_put(out, "\n", 1);
    return ERR_OK;
}

static enum err read_denied(const char *path, char **ret_denied)
{
    FILE *file = fopen(path, "re");
    struct bytes out = {0};
    char line[1024];
    unsigned number = 0;
    enum err err = ERR_OK;

    if (file == NULL)
        return err_set(ERR_IO, "%s: %s", path, strerror(errno));
    bytes_put(&out, "\n", 1);
    while (err == ERR_OK && fgets(line, sizeof line, file) != NULL) {
        err = add_denied(&out, line, path, ++number);
        if (err == ERR_OK && out.size > TLS_DENY_BYTES_MAX)
            err = err_set(ERR_LIMIT, "%s: more than %d bytes", path, TLS_DENY_BYTES_MAX);
    }
    if (err == ERR_OK && ferror(file))
        err = err_set(ERR_IO, "%s: %s", path, strerror(errno));
    (void)fclose(file);
    bytes_put(&out, "", 1);
    if (err == ERR_OK && out.failed)
        err = err_set(ERR_NO_MEMORY, "%s", path);
    if (err == ERR_OK)
        *ret_denied = (char *)out.data;
    else
        bytes_fini(&out);
    return err;
}

static bool is_denied(const struct tls_keys *keys, const char *text)
{
    size_t size = strlen(text);

    for (const char *at = keys->denied; at != NULL && *at != '\0'; at = strchr(at + 1, '\n')) {
        if (strncmp(at + 1, text, size) == 0 && at[1 + size] == '\n')
            return true;
    }
    return false;
}

/* ---- Validity periods ---------------------------------------------------------------------- */

static int ignore_dates_cb(int ok, X509_STORE_CTX *chain)
{
    int error = X509_STORE_CTX_get_error(chain);

    if (ok || (error != X509_V_ERR_CERT_HAS_EXPIRED && error != X509_V_ERR_CERT_NOT_YET_VALID))
        return ok;
    X509_STORE_CTX_set_error(chain, X509_V_OK);
    return 1;
}

/* Verify everything but the dates, which the caller must check. OpenSSL still gets a time, to
 * choose between an old and a renewed certificate of one CA. */
static bool verify_chain(X509_STORE_CTX *chain, struct tls_period *ret_period)
{
    /* An OpenSSL that was built with a 32-bit time_t reads the low word of this last argument. */
    X509_STORE_CTX_set_time(chain, 0, (time_t)tls_time_now().unix_s);
    X509_STORE_CTX_set_verify_cb(chain, ignore_dates_cb);
    if (X509_verify_cert(chain) != 1)
        return false;
    *ret_period = pem_chain_period(X509_STORE_CTX_get0_chain(chain));
    return true;
}

/* `node`: whose certificate it is; 0: a client's. Sets the error detail unless it is valid. */
static enum tls_verdict check_period(const struct tls_keys *keys, enum tls_side side, uint64_t node,
                                     struct tls_period period)
{
    bool is_peer = node != 0 && keys->host == NULL && tls_keys_is_with_node(side);
    enum tls_verdict verdict =
        is_peer ? tls_time_check_peer(keys->period, period) : tls_time_check(period);

    if (verdict == TLS_VALID)
        return verdict;
    if (keys->host != NULL) {
        (void)err_set(ERR_INVALID, "the certificate of %s %s", keys->host, err_detail());
        return verdict;
    }
    if (node == 0)
        (void)err_set(ERR_INVALID, "the client's certificate %s", err_detail());
    else
        (void)err_set(ERR_INVALID, "node %llu's certificate %s", (unsigned long long)node,
                      err_detail());
    if (side == TLS_TO_NODE) /* On an incoming connection, anybody can present a copy. */
        tls_peers_failed(node, verdict == TLS_EXPIRED ? TLS_PEER_EXPIRED : TLS_PEER_NOT_YET_VALID);
    return verdict;
}

/* A peer sends its certificate only after it has accepted ours. If ours has expired by our time,
 * that contradicts our time, but only once the peer has proved that it holds its key. */
static bool may_contradict_us(const struct tls_keys *keys, const SSL *session)
{
    return side_of(session) == TLS_FROM_NODE &&
           tls_time_check_peer(keys->period, keys->period) == TLS_EXPIRED;
}

/* ---- The other side's certificate ---------------------------------------------------------- */

static void write_serial(X509 *certificate, char *out, size_t room)
{
    BIGNUM *number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), NULL);
    char *hex = number == NULL ? NULL : BN_bn2hex(number);

    (void)snprintf(out, room, "%s", hex == NULL ? "" : hex);
    OPENSSL_free(hex);
    BN_free(number);
}

/* Check what X.509 knows nothing of: whose certificate it is. */
static enum err check_peer(const struct tls_keys *keys, enum tls_side side, X509 *certificate)
{
    struct identity identity;
    char serial[sizeof keys->serial];
    enum err err;

    if (keys->host != NULL) /* The name was verified with the chain. */
        return ERR_OK;
    err = identity_of(certificate, &identity);
    if (err != ERR_OK)
        return err;
    write_serial(certificate, serial, sizeof serial);
    if (is_denied(keys, serial) || is_denied(keys, identity.uri))
        return err_set(ERR_INVALID, "certificate %s of %s is denied", serial, identity.uri);
    if (identity.node == 0 && tls_keys_is_with_node(side))
        return err_set(ERR_INVALID, "%s does not identify a node", identity.uri);
    if (identity.node != 0 && keys->is_managed && !tls_keys_is_with_node(side))
        return err_set(ERR_INVALID, "%s does not identify a client", identity.uri);
    if (keys->own.uri[0] != '\0' && !identity_same_site(&identity, &keys->own))
        return err_set(ERR_INVALID, "%s belongs to a different site than %s", identity.uri,
                       keys->own.uri);
    if (keys->expected.uri[0] != '\0' && !identity_same_site(&identity, &keys->expected))
        return err_set(ERR_INVALID, "%s is not a node of %.*s", identity.uri,
                       (int)(keys->expected.site_at + keys->expected.site_size),
                       keys->expected.uri);
    return ERR_OK;
}

/* Every node has the key of its site's CA, so that CA must not vouch for a client, even if one of
 * the clients' CAs has signed it in turn. */
static enum err check_client_cas(STACK_OF(X509) * certificates)
{
    for (int i = 0; i < sk_X509_num(certificates); i++)
        if (site_ca_is_one(sk_X509_value(certificates, i)))
            return err_set(ERR_INVALID, "the CA of a managed site cannot vouch for clients, since "
                                        "every node has its key");
    return ERR_OK;
}

/* OpenSSL calls this in place of its own check. */
static int verify_cb(X509_STORE_CTX *chain, void *arg)
{
    const struct tls_keys *keys = arg;
    const SSL *session = X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx());
    X509 *certificate = X509_STORE_CTX_get0_cert(chain);
    struct tls_period period = {0};
    enum tls_verdict verdict;

    if (!is_managed_peer(keys, session) && !verify_chain(chain, &period))
        return 0;
    if (check_peer(keys, side_of(session), certificate) != ERR_OK ||
        (keys->is_managed && !tls_keys_is_with_node(side_of(session)) &&
         check_client_cas(X509_STORE_CTX_get0_chain(chain)) != ERR_OK)) {
        X509_STORE_CTX_set_error(chain, X509_V_ERR_APPLICATION_VERIFICATION);
        return 0;
    }
    if (is_managed_peer(keys, session))
        return 1;
    if (may_contradict_us(keys, session))
        return 1; /* tls_keys_admit() checks the period. */
    verdict = check_period(keys, side_of(session), node_of(certificate), period);
    if (verdict != TLS_VALID) /* The error decides which alert the other side gets. */
        X509_STORE_CTX_set_error(chain, verdict == TLS_EXPIRED ? X509_V_ERR_CERT_HAS_EXPIRED
                                                               : X509_V_ERR_CERT_NOT_YET_VALID);
    return verdict == TLS_VALID;
}

enum err tls_keys_admit(const struct tls_keys *keys, const SSL *session)
{
    uint64_t node;

    if (side_of(session) != TLS_FROM_NODE || keys->is_managed)
        return ERR_OK;
    node = node_of(SSL_get0_peer_certificate(session));
    if (may_contradict_us(keys, session))
        tls_time_contradicted(tls_peers_accepted_us(node));
    if (check_period(keys, TLS_FROM_NODE, node,
                     pem_chain_period(SSL_get0_verified_chain(session))) != TLS_VALID)
        return err_wrap(ERR_IO, "TLS");
    return ERR_OK;
}

/* Whether our CAs vouch for the certificate. `purpose`: its use, as OpenSSL names it. */
static enum err check_chain(const struct tls_keys *keys, X509 *certificate, STACK_OF(X509) * others,
                            const char *purpose, struct tls_period *ret_period)
{
    X509_STORE_CTX *chain = X509_STORE_CTX_new();
    enum err err = ERR_OK;

    if (chain == NULL || X509_STORE_CTX_init(chain, SSL_CTX_get_cert_store(keys->context),
                                             certificate, others) != 1) {
        err = err_set(ERR_NO_MEMORY, "a chain of certificates");
    } else {
        X509_VERIFY_PARAM *param = X509_STORE_CTX_get0_param(chain);

        (void)X509_STORE_CTX_set_default(chain, purpose);
        (void)X509_VERIFY_PARAM_set1(param, SSL_CTX_get0_param(keys->context));
        X509_VERIFY_PARAM_set_auth_level(param, SSL_CTX_get_security_level(keys->context));
        if (!verify_chain(chain, ret_period))
            err = err_set(ERR_INVALID, "the certificate: %s",
                          X509_verify_cert_error_string(X509_STORE_CTX_get_error(chain)));
    }
    X509_STORE_CTX_free(chain);
    ERR_clear_error();
    return err;
}

enum err tls_keys_check(const struct tls_keys *keys, const SSL *session)
{
    X509 *certificate = SSL_get0_peer_certificate(session);
    struct tls_period period = {0};
    enum err err;

    if (is_managed_peer(keys, session))
        return ERR_OK;
    if (certificate == NULL)
        return ERR_OK; /* A client without one. Others are not let in without it. */
    err = check_chain(keys, certificate, SSL_get_peer_cert_chain(session),
                      SSL_is_server(session) ? "ssl_client" : "ssl_server", &period);
    if (err == ERR_OK)
        err = check_peer(keys, side_of(session), certificate);
    if (err == ERR_OK &&
        check_period(keys, side_of(session), node_of(certificate), period) != TLS_VALID)
        err = ERR_INVALID;
    return err;
}

enum err tls_keys_check_end(const struct tls_keys *keys, const SSL *session, uint64_t node)
{
    const X509 *certificate = SSL_get0_peer_certificate(session);
    struct tls_period period;

    if (certificate == NULL || is_managed_peer(keys, session))
        return ERR_OK;
    period = pem_chain_period_of(certificate);
    /* A clock that is set back to before the start does not close a connection. */
    return check_period(keys, side_of(session), node, period) == TLS_EXPIRED ? ERR_INVALID : ERR_OK;
}

int64_t tls_keys_peer_ends_s(const SSL *session)
{
    const X509 *certificate = SSL_get0_peer_certificate(session);

    return certificate == NULL ? INT64_MAX : pem_chain_period_of(certificate).ends_s;
}

void tls_keys_peer(const SSL *session, struct identity *ret_identity)
{
    X509 *certificate = SSL_get0_peer_certificate(session);

    if (certificate == NULL || identity_of(certificate, ret_identity) != ERR_OK ||
        !key_pair_hash_public(X509_get0_pubkey(certificate), ret_identity->key))
        ret_identity->uri[0] = '\0';
}

/* ---- Our own ------------------------------------------------------------------------------- */

static enum err file_failed(const char *path)
{
    return err_set(ERR_INVALID, "%s: %s", path, reason());
}

/* Keys with a passphrase are refused, since nobody is there to type it. OpenSSL then reports only
 * "bad decrypt", so `arg`, unless NULL, points to a flag that records the request. */
static int no_passphrase_cb(char *out, int room, int writing, void *arg)
{
    (void)out;
    (void)room;
    (void)writing;
    if (arg != NULL)
        *(bool *)arg = true;
    return 0;
}

static enum err check_own(struct tls_keys *keys, const struct tls_files *files)
{
    X509 *certificate = SSL_CTX_get0_certificate(keys->context);
    STACK_OF(X509) *others = NULL;
    enum err err;

    (void)SSL_CTX_get0_chain_certs(keys->context, &others);
    err = identity_of(certificate, &keys->own);
    if (err == ERR_OK)
        err = check_chain(keys, certificate, others, "ssl_server", &keys->period);
    if (err != ERR_OK)
        return err_wrap(err, "%s", files->cert);
    write_serial(certificate, keys->serial, sizeof keys->serial);
    keys->expires_s = pem_chain_period_of(certificate).ends_s;
    /* Without a chain, OpenSSL would build and verify one in every handshake. */
    if (others == NULL)
        (void)SSL_CTX_build_cert_chain(keys->context, SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
    ERR_clear_error();
    return ERR_OK;
}

static enum err load_private_key(SSL_CTX *context, const char *path)
{
    bool has_passphrase = false, is_loaded;

    SSL_CTX_set_default_passwd_cb_userdata(context, &has_passphrase);
    is_loaded = SSL_CTX_use_PrivateKey_file(context, path, SSL_FILETYPE_PEM) == 1;
    SSL_CTX_set_default_passwd_cb_userdata(context, NULL);
    if (is_loaded)
        return ERR_OK;
    if (!has_passphrase)
        return file_failed(path);
    ERR_clear_error();
    return err_set(ERR_INVALID,
                   "%s: the key has a passphrase, which is not supported; decrypt it with "
                   "openssl pkey",
                   path);
}

static enum err load_own(struct tls_keys *keys, const struct tls_files *files)
{
    enum err err;

    if (SSL_CTX_use_certificate_chain_file(keys->context, files->cert) != 1)
        return file_failed(files->cert);
    err = load_private_key(keys->context, files->key);
    if (err != ERR_OK)
        return err;
    /* A key of another algorithm is taken as that of a second certificate, which is missing. */
    if (SSL_CTX_get0_certificate(keys->context) == NULL)
        return err_set(ERR_INVALID, "%s: key type mismatch", files->key);
    if (keys->host == NULL)
        return check_own(keys, files);
    keys->period = pem_chain_period_of(SSL_CTX_get0_certificate(keys->context));
    return ERR_OK;
}

static enum err expect_host(struct tls_keys *keys, const char *host)
{
    X509_VERIFY_PARAM *param = SSL_CTX_get0_param(keys->context);

    keys->host = strdup(host);
    keys->host_is_address = X509_VERIFY_PARAM_set1_ip_asc(param, host) == 1;
    X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    if (keys->host == NULL ||
        (!keys->host_is_address && X509_VERIFY_PARAM_set1_host(param, host, 0) != 1))
        return err_set(ERR_NO_MEMORY, "TLS");
    ERR_clear_error();
    return ERR_OK;
}

static enum err load_cas(struct tls_keys *keys, const char *path)
{
    if (path == NULL && keys->host != NULL)
        return SSL_CTX_set_default_verify_paths(keys->context) == 1
                   ? ERR_OK
                   : file_failed("the CAs of the system");
    return SSL_CTX_load_verify_file(keys->context, path) == 1 ? ERR_OK : file_failed(path);
}

/* A gRPC client offers only HTTP/2, and hangs up without a word unless that is selected. Once it
 * is, the client sends its preface, and the HTTP port can report it and say what to do. */
static int select_protocol_cb(SSL *session, const unsigned char **ret_name, unsigned char *ret_size,
                              const unsigned char *offered, unsigned size, void *arg)
{
    const unsigned char *h2 = NULL;

    (void)arg;
    for (unsigned at = 0; at < size; at += 1U + offered[at]) { /* OpenSSL has checked the sizes. */
        struct slice name = {(const char *)offered + at + 1, offered[at]};

        if (slice_starts_with(name, "http/1"))
            return SSL_TLSEXT_ERR_NOACK;
        h2 = slice_is(name, "h2") ? offered + at + 1 : h2;
    }
    if (h2 == NULL || side_of(session) != TLS_FROM_HTTP)
        return SSL_TLSEXT_ERR_NOACK;
    *ret_name = h2;
    *ret_size = 2;
    return SSL_TLSEXT_ERR_OK;
}

static enum err set_up(SSL_CTX *context, struct tls_keys *keys)
{
    SSL_CTX_set_security_level(context, 2);
    SSL_CTX_set_default_passwd_cb(context, no_passphrase_cb);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    (void)SSL_CTX_set_max_cert_list(context, TLS_CHAIN_BYTES_MAX);
    SSL_CTX_set_verify_depth(context, TLS_DEPTH_MAX);
    /* A site's CA is trusted by itself, without the one that signed it. */
    (void)X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_cert_verify_callback(context, verify_cb, keys);
    SSL_CTX_set_alpn_select_cb(context, select_protocol_cb, NULL);
    if (SSL_CTX_set_cipher_list(context, CIPHERS) != 1)
        return err_set(ERR_INVALID, "TLS: %s", reason());
    keys->tickets = tls_tickets_new(context);
    return keys->tickets != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "TLS");
}

/* OpenSSL would tidy up at exit(), while other threads may still use it. */
static void prepare_library(void)
{
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    ERR_clear_error();
}

/* NULL: there is no memory. */
static struct tls_keys *new_keys(void)
{
    struct tls_keys *keys;

    prepare_library();
    keys = calloc(1, sizeof *keys);
    if (keys == NULL || (keys->context = SSL_CTX_new(TLS_method())) == NULL) {
        free(keys);
        return NULL;
    }
    atomic_init(&keys->owners, 1);
    return keys;
}

enum err tls_keys_load(const struct tls_files *files, struct tls_keys **ret_keys)
{
    struct tls_keys *keys = new_keys();
    enum err err;

    if (keys == NULL)
        return err_set(ERR_NO_MEMORY, "TLS");
    err = set_up(keys->context, keys);
    if (err == ERR_OK && files->host != NULL)
        err = expect_host(keys, files->host);
    if (err == ERR_OK)
        err = load_cas(keys, files->ca);
    if (err == ERR_OK && files->cert != NULL)
        err = load_own(keys, files);
    if (err == ERR_OK && files->host == NULL && keys->own.node == 0)
        err = ca_chain_announce(keys->context);
    if (err == ERR_OK && files->deny != NULL)
        err = read_denied(files->deny, &keys->denied);
    if (err == ERR_OK)
        *ret_keys = keys;
    else
        tls_keys_unref(keys);
    return err;
}

struct tls_keys *tls_keys_ref(struct tls_keys *keys)
{
    (void)atomic_fetch_add_explicit(&keys->owners, 1, memory_order_relaxed);
    return keys;
}

void tls_keys_unref(struct tls_keys *keys)
{
    if (keys == NULL || atomic_fetch_sub_explicit(&keys->owners, 1, memory_order_acq_rel) > 1)
        return;
    SSL_CTX_free(keys->context);
    tls_tickets_free(keys->tickets);
    tls_choice_free(keys->choice);
    X509_free(keys->dated);
    pem_chain_free(keys->older);
    free(keys->denied);
    free(keys->host);
    free(keys);
}

/* ---- Managed nodes ------------------------------------------------------------------------- */

static STACK_OF(X509) * read_all(struct slice pem)
{
    STACK_OF(X509) * all;

    (void)pem_chain_read(pem, &all);
    return all;
}

enum err tls_keys_check_client_cas(struct slice pem)
{
    STACK_OF(X509) *all = read_all(pem);
    enum err err = sk_X509_num(all) > 0 ? check_client_cas(all)
                                        : err_set(ERR_INVALID, "it has no PEM certificate");

    pem_chain_free(all);
    return err;
}

static enum err use_chain(struct tls_keys *keys, const struct tls_managed *managed)
{
    STACK_OF(X509) *chain = read_all(managed->chain), *dated = read_all(managed->dated);
    EVP_PKEY *key = key_pair_decode(managed->key);
    X509 *own = sk_X509_shift(chain);
    enum err err;

    keys->older = ca_chain_split(chain);
    err = own != NULL && key != NULL &&
                  SSL_CTX_use_cert_and_key(keys->context, own, key, chain, 1) == 1
              ? identity_of(own, &keys->own)
              : err_set(ERR_INVALID, "the node's certificate: %s", reason());
    if (err == ERR_OK) {
        write_serial(own, keys->serial, sizeof keys->serial);
        keys->period = pem_chain_period_of(own);
        keys->expires_s = keys->period.ends_s;
        keys->serves_clients = sk_X509_num(chain) > 0;
        keys->dated = sk_X509_shift(dated);
    }
    X509_free(own);
    EVP_PKEY_free(key);
    pem_chain_free(dated);
    pem_chain_free(chain);
    return err;
}

static enum err use_client_cas(struct tls_keys *keys, struct slice pem)
{
    STACK_OF(X509) *all = read_all(pem);
    enum err err = tls_keys_check_client_cas(pem);

    for (int i = 0; err == ERR_OK && i < sk_X509_num(all); i++)
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(keys->context), sk_X509_value(all, i)) != 1)
            err = err_set(ERR_NO_MEMORY, "the CAs of clients");
    keys->has_client_cas = true;
    pem_chain_free(all);
    return err;
}

enum err tls_keys_make(const struct tls_managed *managed, struct tls_keys **ret_keys)
{
    struct tls_keys *keys = new_keys();
    enum err err;

    if (keys == NULL) {
        tls_choice_free(managed->choice);
        return err_set(ERR_NO_MEMORY, "TLS");
    }
    keys->is_managed = true;
    keys->choice = managed->choice;
    err = set_up(keys->context, keys);
    if (err == ERR_OK)
        err = use_chain(keys, managed);
    if (err == ERR_OK && managed->client_cas.size > 0)
        err = use_client_cas(keys, managed->client_cas);
    if (err == ERR_OK)
        *ret_keys = keys;
    else
        tls_keys_unref(keys);
    return err;
}

/* ---- Clients of one site ------------------------------------------------------------------- */

static enum err expect_site(struct tls_keys *keys, const char *site)
{
    char node[IDENTITY_URI_MAX + 1];
    int size = snprintf(node, sizeof node, "%s/node/1", site);

    if (size >= (int)sizeof node || identity_parse(node, (size_t)size, &keys->expected) != ERR_OK)
        return err_set(ERR_INVALID, "expected a site as spiffe://DOMAIN/site/SITE, not \"%s\"",
                       quote(slice_from_text(site)).text);
    return ERR_OK;
}

/* A restore renames a managed site, and keeps its CA. That CA signs for no other site, so it
 * identifies the site without the name. */
static bool ca_identifies_site(STACK_OF(X509) * cas, const char *site)
{
    static const char managed[] = "spiffe://" SITE_CA_DOMAIN "/";

    for (int i = 0; i < sk_X509_num(cas); i++)
        if (!site_ca_is_one(sk_X509_value(cas, i)))
            return false;
    return strncmp(site, managed, sizeof managed - 1) == 0;
}

enum err tls_keys_trust(const char *ca, const char *site, struct tls_keys **ret_keys)
{
    struct tls_keys *keys = new_keys();
    STACK_OF(X509) * all;
    enum err err;

    if (keys == NULL)
        return err_set(ERR_NO_MEMORY, "TLS");
    all = read_all(slice_from_text(ca));
    err = sk_X509_num(all) > 0 ? set_up(keys->context, keys)
                               : err_set(ERR_INVALID, "the CA is not a PEM certificate");
    for (int i = 0; err == ERR_OK && i < sk_X509_num(all); i++)
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(keys->context), sk_X509_value(all, i)) != 1)
            err = err_set(ERR_NO_MEMORY, "TLS");
    if (err == ERR_OK)
        err = ca_chain_announce(keys->context);
    if (err == ERR_OK)
        err = expect_site(keys, site);
    if (err == ERR_OK && ca_identifies_site(all, site))
        keys->expected = (struct identity){0};
    pem_chain_free(all);
    if (err == ERR_OK)
        *ret_keys = keys;
    else
        tls_keys_unref(keys);
    return err;
}

/* ---- Sessions ------------------------------------------------------------------------------ */

/* A client that resumes does not see our certificate, so it would not notice its expiry. */
static bool may_resume(const struct tls_keys *keys, enum tls_side side)
{
    bool is_dated = side == TLS_FROM_HTTP && keys->dated != NULL;

    return !tls_keys_is_with_node(side) &&
           tls_time_check(is_dated ? pem_chain_period_of(keys->dated) : keys->period) == TLS_VALID;
}

static int choose_cb(SSL *session, void *arg)
{
    const struct tls_keys *keys = arg;
    bool is_http = side_of(session) == TLS_FROM_HTTP;

    return tls_choice_by_name(
        keys->choice, session, is_http,
        is_http && keys->dated != NULL ? keys->dated : SSL_CTX_get0_certificate(keys->context));
}

enum err tls_keys_session(struct tls_keys *keys, enum tls_side side, SSL **ret_session)
{
    SSL *session = SSL_new(keys->context);
    bool allows_old = side == TLS_FROM_WEB || side == TLS_FROM_HTTP || keys->host != NULL;
    int verify = SSL_VERIFY_PEER;

    if (session == NULL)
        return err_set(ERR_NO_MEMORY, "a TLS session");
    /* A server with several names needs to know which one we want. */
    if ((keys->host != NULL && !keys->host_is_address &&
         SSL_set_tlsext_host_name(session, keys->host) != 1) ||
        (side == TLS_FROM_HTTP && keys->dated != NULL &&
         SSL_use_certificate(session, keys->dated) != 1)) {
        SSL_free(session);
        return err_set(ERR_NO_MEMORY, "a TLS session");
    }
    (void)SSL_set_app_data(session, (void *)(uintptr_t)side);
    (void)SSL_set_min_proto_version(session, allows_old ? TLS1_2_VERSION : TLS1_3_VERSION);
    if (keys->is_managed && !tls_keys_is_with_node(side)) {
        verify = keys->has_client_cas ? SSL_VERIFY_PEER : SSL_VERIFY_NONE;
        if (!keys->serves_clients)
            SSL_certs_clear(session); /* The handshake fails. */
    }
    if (side == TLS_FROM_NODE)
        verify |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_set_verify(session, verify, NULL);
    if (keys->choice != NULL && keys->serves_clients &&
        (side == TLS_FROM_HTTP || side == TLS_FROM_WEB))
        SSL_set_cert_cb(session, choose_cb, keys);
    if (side == TLS_FROM_CLIENT)
        ca_chain_offer(session, keys->older);
    if (may_resume(keys, side))
        tls_tickets_allow(session, side);
    if (side == TLS_TO_NODE)
        SSL_set_connect_state(session);
    else
        SSL_set_accept_state(session);
    *ret_session = session;
    return ERR_OK;
}

/* ---- Loans --------------------------------------------------------------------------------- */

const char *tls_keys_loan_prepare(void)
{
    prepare_library();
    return "OpenSSL/" OPENSSL_MSTR(OPENSSL_VERSION_MAJOR) ".";
}

static int verify_loan_cb(X509_STORE_CTX *chain, void *arg)
{
    struct tls_keys_loan *loan = arg;
    struct tls_period period = {0};
    enum err err = check_chain(loan->keys, X509_STORE_CTX_get0_cert(chain),
                               X509_STORE_CTX_get0_untrusted(chain), "ssl_server", &period);

    if (err == ERR_OK && check_period(loan->keys, TLS_TO_NODE, 0, period) != TLS_VALID)
        err = ERR_INVALID;
    if (err != ERR_OK)
        X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_REJECTED);
    err_save(&loan->refusal, err);
    return err == ERR_OK;
}

enum err tls_keys_loan_apply(struct tls_keys_loan *loan, SSL_CTX *context)
{
    SSL_CTX *own = loan->keys->context;
    X509 *certificate = SSL_CTX_get0_certificate(own);
    STACK_OF(X509) *chain = NULL;

    CHECK(loan->keys->host != NULL);
    SSL_CTX_set_security_level(context, SSL_CTX_get_security_level(own));
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_cert_verify_callback(context, verify_loan_cb, loan);
    (void)SSL_CTX_get0_chain_certs(own, &chain);
    if (SSL_CTX_set_cipher_list(context, CIPHERS) != 1 ||
        (certificate != NULL &&
         (SSL_CTX_set1_chain_cert_store(context, SSL_CTX_get_cert_store(own)) != 1 ||
          SSL_CTX_use_cert_and_key(context, certificate, SSL_CTX_get0_privatekey(own), chain, 1) !=
              1)))
        return err_set(ERR_INVALID, "TLS: %s", reason());
    return ERR_OK;
}
