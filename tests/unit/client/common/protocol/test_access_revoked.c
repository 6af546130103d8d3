#include "client/common/protocol/access_revoked.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/disk/file.h"
#include "tests/support/many_clients.h"

enum { CLIENTS = 1000 };

static void replace_tokens(struct access *access, uint32_t count, char prefix)
{
    struct access_order request;
    struct bytes bytes = {0};

    many_clients_put(ACCESS_REENROLL, 0, count, prefix, &bytes);
    cr_assert_eq(access_get_order(bytes.data, bytes.size, &request), ERR_OK);
    cr_assert_eq(access_apply(access, &request), ERR_OK);
    bytes_fini(&bytes);
}

static bool has(const struct access *access, const char *text)
{
    uint8_t hash[ACCESS_HASH_SIZE] = {0};

    memcpy(hash, text, strlen(text) + 1);
    return access_revoked_has(access, hash);
}

Test(access_revoked, nothing_is_remembered_below_the_level)
{
    struct access access = {0};

    replace_tokens(&access, 1, 'a');
    replace_tokens(&access, 1, 'b');
    cr_assert_eq(access.revoked_count, 0);
    access_fini(&access);
}

Test(access_revoked, a_restarted_replica_forgets_the_same_oldest_tokens)
{
    struct access steady = {.keeps_revoked = true}, restarted = steady;
    struct bytes saved = {0}, expected = {0};

    for (const char *prefix = "abcdefg"; *prefix != '\0'; prefix++) {
        struct reader reader;

        replace_tokens(&steady, CLIENTS, *prefix);
        replace_tokens(&restarted, CLIENTS, *prefix);
        bytes_clear(&saved);
        access_put(&restarted, &saved);
        access_fini(&restarted);
        reader = reader_on(saved.data, saved.size);
        cr_assert(access_get(&reader, &restarted) == ERR_OK && reader_done(&reader));
        restarted.keeps_revoked = true;
    }
    access_put(&steady, &expected);
    cr_assert(slice_equal(bytes_text(&saved), bytes_text(&expected)));
    cr_assert_eq(steady.revoked_count, CLIENTS + ACCESS_REVOKED_SPARE);
    cr_assert(!has(&steady, "a903") && has(&steady, "a904") && has(&steady, "f999"));
    cr_assert(!has(&steady, "g0"));
    access_fini(&steady);
    access_fini(&restarted);
    bytes_fini(&saved);
    bytes_fini(&expected);
}

Test(access_revoked, the_golden_clients_are_read_and_written_but_no_part_of_them)
{
    struct access made = {.keeps_revoked = true}, read;
    struct bytes saved = {0};
    struct reader reader;
    uint8_t *golden;
    size_t size;

    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/access_revoked_v1.bin", 999, &golden, &size),
        ERR_OK);
    replace_tokens(&made, 1, 'a');
    replace_tokens(&made, 1, 'b');
    access_put(&made, &saved);
    cr_assert(slice_equal(bytes_text(&saved), (struct slice){(const char *)golden, size}));
    reader = reader_on(golden, size);
    cr_assert(access_get(&reader, &read) == ERR_OK && has(&read, "a0") && !has(&read, "b0"));
    access_fini(&read);
    while (size-- > 0) {
        reader = reader_on(golden, size);
        cr_assert_eq(access_get(&reader, &read), ERR_CORRUPT);
    }
    access_fini(&made);
    bytes_fini(&saved);
    free(golden);
}
