#include <criterion/criterion.h>
#include <openssl/evp.h>

#include "client/common/net/signature.h"

static void expect(const char *message, const char *hex)
{
    long key_size, size;
    uint8_t *der = OPENSSL_hexstr2buf(
        "30310201010420c9afa9d845ba75166b5c215767b1d6934e50c3db36e89b127b8a622b120f6721"
        "a00a06082a8648ce3d030107",
        &key_size);
    uint8_t *expected = OPENSSL_hexstr2buf(hex, &size);
    EVP_PKEY *key = key_pair_decode((struct slice){(char *)der, (size_t)key_size});
    struct bytes out = {0};

    cr_assert(signature_put(key, slice_from_text(message), &out));
    cr_assert(slice_equal(bytes_slice(&out), (struct slice){(char *)expected, (size_t)size}));
    bytes_fini(&out);
    EVP_PKEY_free(key);
    OPENSSL_free(expected);
    OPENSSL_free(der);
}

Test(signature, has_the_results_of_rfc_6979_appendix_a_2_5)
{
    expect("sample", "3046022100efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716"
                     "022100f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8");
    expect("test", "3045022100f1abb023518351cd71d881567b1ea663ed3efcf6c5132b354f28d3b0b7d38367"
                   "0220019f4113742a2b14bd25926b49c649155f267e60d3814b4c0cc84250e46f0083");
}

Test(signature, refuses_a_key_of_another_size)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-384");
    struct bytes out = {0};

    cr_assert_not(signature_put(key, slice_from_text("sample"), &out));
    cr_assert_eq(out.size, 0);
    EVP_PKEY_free(key);
}
