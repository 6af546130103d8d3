/* The stored formats of a managed node's keys, and steps that are repeated after a crash. */
#include "client/common/net/keyring.h"

#include <criterion/criterion.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/net/site_ca.h"

static char dir[] = "/tmp/keyring.XXXXXX";
static struct keyring first, second;

static void setup(void)
{
    cr_assert_not_null(mkdtemp(dir));
    cr_assert_eq(keyring_found(dir, "plant", NULL), ERR_OK, "%s", err_detail());
    cr_assert_eq(keyring_load(dir, &first), ERR_OK);
}

static void teardown(void)
{
    keyring_fini(&first);
    keyring_fini(&second);
    cr_assert_eq(keyring_erase(dir), ERR_OK);
    cr_assert_eq(rmdir(dir), 0, "files are left");
}

TestSuite(keyring, .init = setup, .fini = teardown);

Test(keyring, founding_again_keeps_the_keys_and_is_refused_for_a_member)
{
    cr_assert_eq(keyring_state(dir), KEYRING_FOUNDER);
    cr_assert_eq(keyring_found(dir, "plant", NULL), ERR_OK);
    cr_assert_eq(keyring_load(dir, &second), ERR_OK);
    cr_assert(slice_equal(bytes_slice(&first.founder), bytes_slice(&second.founder)));
    cr_assert_arr_eq(first.node_hash, second.node_hash, sizeof first.node_hash);
    cr_assert_eq(keyring_end_founding(dir), ERR_OK);
    cr_assert_eq(keyring_state(dir), KEYRING_MEMBER);
    cr_assert_eq(keyring_found(dir, "plant", NULL), ERR_INVALID);
}

static void *end_founding(void *ret_err)
{
    *(enum err *)ret_err = keyring_end_founding(dir);
    return NULL;
}

Test(keyring, a_load_while_founding_ends_neither_fails_nor_brings_the_permission_back)
{
    for (int round = 0; round < 20; round++) {
        enum err ended;
        pthread_t node;

        cr_assert_eq(pthread_create(&node, NULL, end_founding, &ended), 0);
        cr_assert_eq(keyring_load(dir, &second), ERR_OK, "%s", err_detail());
        cr_assert_eq(pthread_join(node, NULL), 0);
        cr_assert_eq(ended, ERR_OK);
        cr_assert_eq(second.founds, second.founder.size > 0);
        cr_assert_eq(keyring_state(dir), KEYRING_MEMBER);
        keyring_fini(&second);
        cr_assert_eq(keyring_erase(dir), ERR_OK);
        cr_assert_eq(keyring_found(dir, "plant", NULL), ERR_OK);
    }
}

Test(keyring, a_ca_whose_key_was_never_saved_is_replaced)
{
    static const char *const names[] = {"site.key", "site.key.copy"};
    char path[64];

    for (size_t i = 0; i < 2; i++) {
        (void)snprintf(path, sizeof path, "%s/keys/%s", dir, names[i]);
        cr_assert_eq(unlink(path), 0);
    }
    cr_assert_eq(keyring_state(dir), KEYRING_NONE);
    cr_assert_eq(keyring_found(dir, "plant", NULL), ERR_OK);
    cr_assert_eq(keyring_load(dir, &second), ERR_OK);
    cr_assert_eq(site_ca_check_key(&second.site_key, bytes_slice(&second.founder)), ERR_OK);
    cr_assert_eq(site_ca_check_key(&second.site_key, bytes_slice(&first.founder)), ERR_DENIED);
}

Test(keyring, the_golden_files_hold_a_key_and_the_ca_that_it_decrypts)
{
    struct site_ca_info info;
    struct site_key key;
    uint8_t record[SITE_CA_RECORD_MAX];
    FILE *file = fopen(GOLDEN_DIR "/site_ca_v1.bin", "rb");
    struct slice ca = {(char *)record, 0};

    cr_assert_not_null(file);
    ca.size = fread(record, 1, sizeof record, file);
    (void)fclose(file);
    cr_assert_eq(keyring_read_site_key(GOLDEN_DIR "/site_key_v1.txt", &key), ERR_OK);
    cr_assert_eq(site_ca_check_key(&key, ca), ERR_OK, "%s", err_detail());
    while (ca.size-- > 0)
        cr_assert_eq(site_ca_describe(ca, &info), ERR_CORRUPT);
    cr_assert_eq(keyring_read_site_key(GOLDEN_DIR "/site_ca_v1.bin", &key), ERR_CORRUPT);
}
