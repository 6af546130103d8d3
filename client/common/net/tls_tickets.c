#include "client/common/net/tls_tickets.h"

#include <pthread.h>
#include <string.h>

#include <openssl/core_names.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"

enum { NAME_BYTES = 16, IV_BYTES = 16, KEY_BYTES = 32, KEYS = 2 };
enum { TICKET_FAILED = -1, TICKET_NONE, TICKET_OK }; /* What OpenSSL expects of key_cb(). */

struct ticket_key {
    uint64_t period; /* The number of the period in which it issues tickets; 0: it is erased. */
    uint8_t name[NAME_BYTES], cipher[KEY_BYTES], mac[KEY_BYTES];
};

struct tls_tickets {
    pthread_mutex_t lock;
    struct ticket_key keys[KEYS]; /* Indexed by period. Under the lock. */
};

/* Under the lock: erase expired keys, and return the current one. NULL: there is no entropy. */
static const struct ticket_key *rotate(struct tls_tickets *tickets)
{
    uint64_t period = 1 + clk_boot_ns() / NS_PER_S / TLS_TICKETS_LIFETIME_S;
    struct ticket_key *current = &tickets->keys[period % KEYS];

    for (unsigned i = 0; i < KEYS; i++) {
        if (tickets->keys[i].period + KEYS <= period)
            explicit_bzero(&tickets->keys[i], sizeof tickets->keys[i]);
    }
    if (current->period == 0 && (RAND_bytes(current->name, NAME_BYTES) != 1 ||
                                 RAND_priv_bytes(current->cipher, KEY_BYTES) != 1 ||
                                 RAND_priv_bytes(current->mac, KEY_BYTES) != 1))
        return NULL;
    current->period = period;
    return current;
}

static const struct ticket_key *find(const struct tls_tickets *tickets, const uint8_t *name)
{
    for (unsigned i = 0; i < KEYS; i++) {
        if (tickets->keys[i].period != 0 && memcmp(tickets->keys[i].name, name, NAME_BYTES) == 0)
            return &tickets->keys[i];
    }
    return NULL;
}

/* Copy the key with this name, or for NULL the current one. False: there is none. */
static bool copy_key(struct tls_tickets *tickets, const uint8_t *name, struct ticket_key *ret_key)
{
    const struct ticket_key *key;

    (void)pthread_mutex_lock(&tickets->lock);
    key = rotate(tickets);
    if (name != NULL)
        key = find(tickets, name);
    if (key != NULL)
        *ret_key = *key;
    (void)pthread_mutex_unlock(&tickets->lock);
    return key != NULL;
}

static int key_cb(SSL *session, uint8_t *name, uint8_t *iv, EVP_CIPHER_CTX *cipher,
                  EVP_MAC_CTX *mac, int issues)
{
    struct tls_tickets *tickets = SSL_CTX_get_app_data(SSL_get_SSL_CTX(session));
    char digest[] = "SHA256";
    const OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                                 OSSL_PARAM_construct_end()};
    struct ticket_key key;
    bool is_ready;

    /* TLS 1.2 promises a ticket before it sees the certificate, and then sends an empty one. */
    if (issues && SSL_get0_peer_certificate(session) != NULL)
        return TICKET_NONE;
    if (!copy_key(tickets, issues ? NULL : name, &key))
        return issues ? TICKET_FAILED : TICKET_NONE;
    if (issues)
        memcpy(name, key.name, NAME_BYTES);
    is_ready = (!issues || RAND_bytes(iv, IV_BYTES) == 1) &&
               EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), NULL, key.cipher, iv, issues) == 1 &&
               EVP_MAC_init(mac, key.mac, KEY_BYTES, params) == 1;
    explicit_bzero(&key, sizeof key);
    return is_ready ? TICKET_OK : TICKET_FAILED;
}

struct tls_tickets *tls_tickets_new(SSL_CTX *context)
{
    struct tls_tickets *tickets = OPENSSL_zalloc(sizeof *tickets);

    if (tickets == NULL || SSL_CTX_set_app_data(context, tickets) != 1) {
        OPENSSL_free(tickets);
        return NULL;
    }
    (void)pthread_mutex_init(&tickets->lock, NULL);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    (void)SSL_CTX_set_num_tickets(context, 0);
    (void)SSL_CTX_set_timeout(context, TLS_TICKETS_LIFETIME_S);
    (void)SSL_CTX_set_tlsext_ticket_key_evp_cb(context, key_cb);
    return tickets;
}

void tls_tickets_free(struct tls_tickets *tickets)
{
    if (tickets == NULL)
        return;
    (void)pthread_mutex_destroy(&tickets->lock);
    OPENSSL_clear_free(tickets, sizeof *tickets);
}

void tls_tickets_allow(SSL *session, enum tls_side side)
{
    uint8_t scope = (uint8_t)side;

    CHECK(!tls_keys_is_with_node(side));
    CHECK(SSL_set_session_id_context(session, &scope, sizeof scope) == 1);
    (void)SSL_clear_options(session, SSL_OP_NO_TICKET);
}

bool tls_tickets_issue(SSL *session)
{
    /* With TLS 1.2, the ticket was a part of the handshake. */
    if ((SSL_get_options(session) & SSL_OP_NO_TICKET) != 0 ||
        SSL_version(session) < TLS1_3_VERSION || SSL_get0_peer_certificate(session) != NULL)
        return true;
    return SSL_new_session_ticket(session) == 1 && SSL_do_handshake(session) == 1;
}
