#include <stdio.h>

#include <criterion/criterion.h>
#include <openssl/x509v3.h>

#include "client/common/net/keyring.h"
#include "client/common/net/pem_chain.h"
#include "client/common/net/site_ca.h"

static struct site_key key;
static struct bytes record;

static void read_golden_ca(void)
{
    uint8_t bytes[SITE_CA_RECORD_MAX];
    FILE *file = fopen(GOLDEN_DIR "/site_ca_v1.bin", "rb");

    cr_assert_not_null(file);
    bytes_put(&record, bytes, fread(bytes, 1, sizeof bytes, file));
    (void)fclose(file);
    cr_assert_eq(keyring_read_site_key(GOLDEN_DIR "/site_key_v1.txt", &key), ERR_OK);
}

static void free_ca(void)
{
    bytes_fini(&record);
}

TestSuite(site_ca, .init = read_golden_ca, .fini = free_ca);

/* Frees the text. */
static STACK_OF(X509) * parse(struct bytes *pem)
{
    STACK_OF(X509) * chain;

    cr_assert(pem_chain_read(bytes_slice(pem), &chain));
    bytes_fini(pem);
    return chain;
}

static STACK_OF(X509) * issue(const char *names, bool is_narrow)
{
    static const char der[] = "\x30\x31\x02\x01\x01\x04\x20"
                              "the private key of the test node"
                              "\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07";
    const struct site_ca_request request = {
        {der, sizeof der - 1}, "plant-7", 2, names, .is_narrow = is_narrow};
    struct bytes pem = {0};

    cr_assert_eq(site_ca_issue(&key, bytes_slice(&record), &request, &pem), ERR_OK, "%s",
                 err_detail());
    return parse(&pem);
}

static STACK_OF(X509) * browser_ca(const char *text)
{
    struct browser_names names;
    struct bytes pem = {0};

    cr_assert_eq(browser_names_parse(text, &names), ERR_OK, "%s", err_detail());
    cr_assert_eq(site_ca_put_browser_pem(&key, bytes_slice(&record), &names, &pem), ERR_OK);
    return parse(&pem);
}

/* Frees the chain. */
static void expect_fingerprint(STACK_OF(X509) * chain, const char *expected)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    char hex[33];

    cr_assert_eq(X509_digest(sk_X509_value(chain, 0), EVP_sha256(), hash, NULL), 1);
    cr_assert_eq(OPENSSL_buf2hexstr_ex(hex, sizeof hex, NULL, hash, 16, '\0'), 1);
    cr_expect_str_eq(hex, expected, "%s", hex);
    pem_chain_free(chain);
}

/* If these change, an upgrade ends the exceptions that browsers have stored. */
Test(site_ca, the_same_inputs_give_the_same_bytes_in_every_release)
{
    expect_fingerprint(issue("10.0.0.2,edge-2,localhost,::1", false),
                       "5FABD197D45CDA52786568716CB912AD");
    expect_fingerprint(issue("::1,localhost,10.0.0.2,edge-2,10.0.0.2", false),
                       "5FABD197D45CDA52786568716CB912AD");
    expect_fingerprint(issue("10.0.0.2", true), "AA316CE7E29BEA18E9427570892AA9A6");
    expect_fingerprint(browser_ca("10.0.0.0/24,edge-2"), "3CE2F1DBD9B62F203BEF3D140707D639");
}

Test(site_ca, other_names_give_another_serial_number)
{
    STACK_OF(X509) *one = issue("a", false), *other = issue("b", false);

    cr_assert_neq(X509_issuer_and_serial_cmp(sk_X509_value(one, 0), sk_X509_value(other, 0)), 0);
    pem_chain_free(other);
    pem_chain_free(one);
}

Test(site_ca, an_ipv4_address_is_also_a_dns_name_except_for_browsers)
{
    for (int is_narrow = 0; is_narrow < 2; is_narrow++) {
        STACK_OF(X509) *chain = issue("10.0.0.2", is_narrow);
        X509 *own = sk_X509_value(chain, 0);

        cr_assert_eq(X509_check_ip_asc(own, "10.0.0.2", 0), 1);
        cr_assert_eq(pem_chain_has_host(own, slice_from_text("10.0.0.2"), false), !is_narrow);
        pem_chain_free(chain);
    }
}

static bool verifies(STACK_OF(X509) * trusted, const char *name)
{
    STACK_OF(X509) *chain = issue(name, true);
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    bool is_valid;

    cr_assert_eq(X509_STORE_CTX_init(context, NULL, sk_X509_value(chain, 0), chain), 1);
    X509_STORE_CTX_set0_trusted_stack(context, trusted);
    cr_assert_eq(X509_STORE_CTX_set_purpose(context, X509_PURPOSE_SSL_SERVER), 1);
    is_valid = X509_verify_cert(context) == 1;
    X509_STORE_CTX_free(context);
    pem_chain_free(chain);
    return is_valid;
}

Test(site_ca, the_browsers_ca_vouches_for_just_the_names_that_a_node_takes_as_permitted)
{
    static const struct {
        const char *setting;
        const char *results; /* For each name below, '+' if it is permitted. */
    } cases[] = {{"10.0.0.77/24", "+--------"},
                 {"10.0.0.0/23, fd00::/64", "+++------"},
                 {"Plant.example", "---++----"},
                 {"dev 10.0.1.2", "-+----+--"}};
    static const char *const names[] = {"10.0.0.2",      "10.0.1.2",        "fd00::2",
                                        "plant.example", "a.plant.example", "aplant.example",
                                        "dev",           "bank.dev",        "bank.example"};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        STACK_OF(X509) *trusted = browser_ca(cases[i].setting);
        struct browser_names permitted;

        cr_assert_eq(browser_names_parse(cases[i].setting, &permitted), ERR_OK);
        for (size_t k = 0; k < sizeof names / sizeof *names; k++) {
            bool expected = cases[i].results[k] == '+';

            cr_expect_eq(verifies(trusted, names[k]), expected, "%zu %s", i, names[k]);
            cr_expect_eq(browser_names_permit(&permitted, slice_from_text(names[k])), expected);
        }
        pem_chain_free(trusted);
    }
}

Test(site_ca, the_browsers_ca_lasts_for_as_many_rotations_as_the_chain_has_cross_certificates)
{
    STACK_OF(X509) *trusted = browser_ca("10.0.0.0/24");

    for (int rotations = 1; rotations <= SITE_CA_CROSS_MAX + 1; rotations++) {
        struct bytes next = {0};

        cr_assert_eq(site_ca_make(&key, "plant-7", bytes_slice(&record), &next), ERR_OK);
        bytes_fini(&record);
        record = next;
        cr_assert_eq(verifies(trusted, "10.0.0.2"), rotations <= SITE_CA_CROSS_MAX);
        cr_assert_not(verifies(trusted, "bank.example"));
    }
    pem_chain_free(trusted);
}
