/* A node presents a long chain only to the clients that need it. */
#include "client/common/net/ca_chain.h"

#include <criterion/criterion.h>
#include <openssl/ssl.h>

#include "client/common/net/tls_keys.h"
#include "tests/support/rotating_site.h"

static struct rotating_site site;
static struct tls_keys *node;

static void start_node(uint32_t ca)
{
    struct bytes key = {0}, chain = {0};
    struct site_ca_request request = {.site = "hq", .node = 1, .names = "localhost"};

    cr_assert_eq(key_pair_make(&key), ERR_OK);
    request.node_key = bytes_slice(&key);
    cr_assert_eq(site_ca_issue(&site.key, bytes_slice(&site.records[ca]), &request, &chain),
                 ERR_OK);
    cr_assert_eq(
        tls_keys_make(&(struct tls_managed){.key = request.node_key, .chain = bytes_slice(&chain)},
                      &node),
        ERR_OK);
    bytes_fini(&chain);
    bytes_wipe(&key);
}

static void teardown(void)
{
    tls_keys_unref(node);
    rotating_site_fini(&site);
}

TestSuite(ca_chain, .fini = teardown);

/* The number of CAs that the node has presented to a client of `ca`; 0 if that has refused it. */
static int handshake(uint32_t ca, enum tls_side side, bool announces)
{
    struct site_directory trusted = rotating_site_directory(&site, ca, 1);
    struct tls_keys *keys;
    SSL *client, *server;
    BIO *near, *far;
    int count = 0;

    cr_assert_eq(tls_keys_trust(trusted.ca, "spiffe://millrace/site/hq", &keys), ERR_OK);
    cr_assert_eq(tls_keys_session(keys, TLS_TO_NODE, &client), ERR_OK);
    cr_assert_eq(tls_keys_session(node, side, &server), ERR_OK);
    if (!announces)
        SSL_set0_CA_list(client, sk_X509_NAME_new_null());
    cr_assert_eq(BIO_new_bio_pair(&near, 65536, &far, 65536), 1);
    SSL_set_bio(client, near, near);
    SSL_set_bio(server, far, far);
    (void)SSL_do_handshake(client);
    (void)SSL_do_handshake(server);
    if (SSL_do_handshake(client) == 1) {
        count = sk_X509_num(SSL_get_peer_cert_chain(client)) - 1;
        cr_assert_eq(tls_keys_check(keys, client), ERR_OK, "%s", err_detail());
    }
    SSL_free(server);
    SSL_free(client);
    tls_keys_unref(keys);
    return count;
}

Test(ca_chain, a_client_gets_the_path_back_to_its_ca_and_no_more)
{
    static const uint32_t gaps[] = {0, 3, 4, 5, SITE_CA_CROSS_KEPT};
    const uint32_t newest = ROTATING_SITE_CAS_MAX - 1;

    rotating_site_init(&site, ROTATING_SITE_CAS_MAX);
    start_node(newest);
    for (size_t i = 0; i < sizeof gaps / sizeof *gaps; i++)
        cr_assert_eq(handshake(newest - gaps[i], TLS_FROM_CLIENT, true),
                     gaps[i] > SITE_CA_CROSS_MAX ? (int)gaps[i] : SITE_CA_CROSS_MAX, "%u", gaps[i]);
    cr_assert_eq(handshake(newest - SITE_CA_CROSS_KEPT - 1, TLS_FROM_CLIENT, true), 0);
}

Test(ca_chain, other_clients_and_ports_get_three)
{
    rotating_site_init(&site, 6);
    start_node(5);
    cr_assert_eq(handshake(2, TLS_FROM_CLIENT, false), SITE_CA_CROSS_MAX);
    cr_assert_eq(handshake(1, TLS_FROM_CLIENT, false), 0);
    cr_assert_eq(handshake(2, TLS_FROM_HTTP, true), SITE_CA_CROSS_MAX);
    cr_assert_eq(handshake(1, TLS_FROM_HTTP, true), 0);
}

Test(ca_chain, a_client_of_a_later_ca_refuses_the_node)
{
    rotating_site_init(&site, 6);
    start_node(4);
    cr_assert_eq(handshake(5, TLS_FROM_CLIENT, true), 0);
}
