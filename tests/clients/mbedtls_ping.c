/*
 * mbedtls_ping.c - connects as a device with Mbed TLS does. It exits with 0 after a handshake.
 *
 *     mbedtls_ping CA_FILE ADDRESS PORT EXPECTED_NAME
 */
#include <stdio.h>

#include <mbedtls/ctr_drbg.h>
#include <mbedtls/entropy.h>
#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <psa/crypto.h>

int main(int argc, char **argv)
{
    static mbedtls_entropy_context entropy;
    static mbedtls_ctr_drbg_context generator;
    static mbedtls_x509_crt ca;
    static mbedtls_ssl_config config;
    static mbedtls_ssl_context session;
    static mbedtls_net_context connection;

    mbedtls_entropy_init(&entropy);
    mbedtls_ctr_drbg_init(&generator);
    mbedtls_x509_crt_init(&ca);
    mbedtls_ssl_config_init(&config);
    mbedtls_ssl_init(&session);
    mbedtls_net_init(&connection);
    if (argc != 5 || psa_crypto_init() != PSA_SUCCESS ||
        mbedtls_ctr_drbg_seed(&generator, mbedtls_entropy_func, &entropy, NULL, 0) != 0 ||
        mbedtls_x509_crt_parse_file(&ca, argv[1]) != 0 ||
        mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
                                    MBEDTLS_SSL_PRESET_DEFAULT) != 0)
        return 2;
    mbedtls_ssl_conf_authmode(&config, MBEDTLS_SSL_VERIFY_REQUIRED);
    mbedtls_ssl_conf_ca_chain(&config, &ca, NULL);
    mbedtls_ssl_conf_rng(&config, mbedtls_ctr_drbg_random, &generator);
    if (mbedtls_ssl_setup(&session, &config) != 0 ||
        mbedtls_ssl_set_hostname(&session, argv[4]) != 0 ||
        mbedtls_net_connect(&connection, argv[2], argv[3], MBEDTLS_NET_PROTO_TCP) != 0)
        return 2;
    mbedtls_ssl_set_bio(&session, &connection, mbedtls_net_send, mbedtls_net_recv, NULL);
    if (mbedtls_ssl_handshake(&session) == 0)
        return 0;
    printf("verification flags: %#x\n", (unsigned)mbedtls_ssl_get_verify_result(&session));
    return 1;
}
