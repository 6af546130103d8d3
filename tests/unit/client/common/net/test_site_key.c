/* Secrets decrypt only with their key and their name, and only if no bit has changed. */
#include "client/common/net/site_key.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "storage/disk/file.h"

#define NAME slice_from_text("secrets/hall")

static struct site_key key;
static struct bytes encrypted, plain;

static void setup(void)
{
    memset(key.bytes, 7, sizeof key.bytes);
    cr_assert_eq(site_key_encrypt(&key, NAME, slice_from_text("sesame"), &encrypted), ERR_OK);
}

static void teardown(void)
{
    bytes_fini(&encrypted);
    bytes_wipe(&plain);
}

TestSuite(site_key, .init = setup, .fini = teardown);

Test(site_key, the_golden_file_decrypts)
{
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/secret_v1.bin", 4096, &golden, &size),
                 ERR_OK);
    cr_assert_eq(site_key_decrypt(&key, NAME, (struct slice){(char *)golden, size}, &plain),
                 ERR_OK);
    cr_assert_str_eq((char *)plain.data, "sesame");
    free(golden);
}

Test(site_key, equal_secrets_look_different_and_an_empty_one_works)
{
    size_t size = encrypted.size;

    cr_assert_eq(site_key_encrypt(&key, NAME, slice_from_text("sesame"), &encrypted), ERR_OK);
    cr_assert(memcmp(encrypted.data, encrypted.data + size, size) != 0);
    bytes_clear(&encrypted);
    cr_assert_eq(site_key_encrypt(&key, NAME, (struct slice){0}, &encrypted), ERR_OK);
    cr_assert_eq(site_key_decrypt(&key, NAME, bytes_slice(&encrypted), &plain), ERR_OK);
    cr_assert_eq(plain.size, 0);
}

Test(site_key, a_wrong_key_is_told_from_a_wrong_name)
{
    cr_assert_eq(
        site_key_decrypt(&key, slice_from_text("secrets/b"), bytes_slice(&encrypted), &plain),
        ERR_CORRUPT);
    key.bytes[0]++;
    cr_assert_eq(site_key_decrypt(&key, NAME, bytes_slice(&encrypted), &plain), ERR_DENIED);
}

Test(site_key, notices_every_flipped_bit_and_every_cut)
{
    for (size_t bit = 0; bit < 8 * encrypted.size; bit++) {
        encrypted.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        cr_assert(site_key_decrypt(&key, NAME, bytes_slice(&encrypted), &plain) != ERR_OK);
        encrypted.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    while (encrypted.size-- > 0)
        cr_assert_eq(site_key_decrypt(&key, NAME, bytes_slice(&encrypted), &plain), ERR_CORRUPT);
}
