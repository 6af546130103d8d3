#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/access.h"
#include "tests/support/many_clients.h"

#define SLICE(text) ((struct slice){text, sizeof(text) - 1})

#define NAMED(text) \
    access_find(&book, &(struct access_key){.kind = ACCESS_CERTIFICATE, .name = text})

static struct access book;

static enum err apply(uint8_t op, const char *name, uint8_t roles, struct slice databases,
                      const char *token)
{
    char hash[ACCESS_HASH_SIZE] = {0};
    struct access_order order = {
        .op = op, .name = {name, strlen(name)}, .roles = roles, .databases = databases};

    if (token != NULL) {
        memcpy(hash, token, strlen(token));
        order.token = (struct slice){hash, sizeof hash};
    }
    return access_apply(&book, &order);
}

static const struct access_client *by_token(const char *token)
{
    uint8_t hash[ACCESS_HASH_SIZE] = {0};

    memcpy(hash, token, strlen(token));
    return access_by_token(&book, hash);
}

/* press-7 writes to plant and shop, and has a token; boss is an admin. */
static void fill(void)
{
    cr_assert_eq(apply(ACCESS_SET, "press-7", ACCESS_WRITER, SLICE("\5plant\4shop"), NULL), ERR_OK);
    cr_assert_eq(apply(ACCESS_SET, "boss", ACCESS_ADMIN, SLICE(""), NULL), ERR_OK);
    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "press-7", 0, SLICE(""), "old"), ERR_OK);
}

Test(access, a_token_changes_without_a_gap)
{
    fill();
    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "press-7", 0, SLICE(""), "new"), ERR_OK);
    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "press-7", 0, SLICE(""), "new"), ERR_OK, "a retry");
    cr_assert_str_eq(by_token("old")->name, "press-7");
    cr_assert_str_eq(by_token("new")->name, "press-7");
    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "press-7", 0, SLICE(""), "third"), ERR_LIMIT);
    cr_assert_eq(apply(ACCESS_DROP_TOKEN, "press-7", 0, SLICE(""), NULL), ERR_OK);
    cr_assert_null(by_token("old"));
    cr_assert_str_eq(by_token("new")->name, "press-7");
    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "boss", 0, SLICE(""), "new"), ERR_INVALID);
    cr_assert_eq(apply(ACCESS_SET, "press-7", ACCESS_READER, SLICE(""), NULL), ERR_OK);
    cr_assert_str_eq(by_token("new")->name, "press-7", "new rights, the same token");
    cr_assert_eq(apply(ACCESS_DROP, "press-7", 0, SLICE(""), NULL), ERR_OK);
    cr_assert_null(by_token("new"));
    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "press-7", 0, SLICE(""), "x"), ERR_NOT_FOUND);
    cr_assert_eq(apply(ACCESS_DROP_TOKEN, "boss", 0, SLICE(""), NULL), ERR_NOT_FOUND);
    access_fini(&book);
}

static void count_cb(void *ctx, const void *client)
{
    (void)client;
    ++*(unsigned *)ctx;
}

Test(access, a_snapshot_keeps_its_clients_and_differs_only_by_the_changes)
{
    struct access snapshot;
    unsigned changed = 0;

    many_clients_add(&book, 0, 3000);
    snapshot = access_share(&book);
    cr_assert_eq(apply(ACCESS_DROP, "d7", 0, SLICE(""), NULL), ERR_OK);
    cr_assert_eq(apply(ACCESS_SET, "d8", ACCESS_READER, SLICE(""), NULL), ERR_OK);
    access_each_changed(&book, &snapshot, count_cb, &changed);
    cr_assert_eq(changed, 1);
    cr_assert(by_token("t7") == NULL && by_token("t8")->slot == 8);
    cr_assert_eq(access_next(&book, NAMED("d6")), NAMED("d8"));
    access_fini(&book);
    book = snapshot;
    cr_assert(by_token("t7") != NULL && by_token("t8")->roles == ACCESS_WRITER);
    access_fini(&book);
}

Test(access, slots_are_reused_oldest_first_and_stay_few)
{
    for (unsigned i = 0; i < 3 * ACCESS_SLOTS_SPARE; i++) {
        cr_assert_eq(apply(ACCESS_SET, "c", ACCESS_READER, SLICE("\1x"), NULL), ERR_OK);
        cr_assert_eq(NAMED("c")->slot, i % ACCESS_SLOTS_SPARE);
        cr_assert_eq(book.text_bytes, 3);
        cr_assert_eq(apply(ACCESS_DROP, "c", 0, SLICE(""), NULL), ERR_OK);
    }
    access_fini(&book);
}

/* The clients get tokens that begin with `prefix`. */
static enum err enroll(uint8_t op, uint32_t first, uint32_t count, char prefix)
{
    struct bytes bytes = {0};
    struct access_order order;
    enum err err;

    many_clients_put(op, first, count, prefix, &bytes);
    err = access_get_order(bytes.data, bytes.size, &order);
    if (err == ERR_OK)
        err = access_apply(&book, &order);
    bytes_fini(&bytes);
    return err;
}

Test(access, a_full_site_changes_its_clients_but_gets_no_more)
{
    fill();
    book.count = ACCESS_CLIENTS_MAX - 1;
    cr_assert_eq(enroll(ACCESS_ENROLL, 0, 2, 't'), ERR_LIMIT);
    book.count = ACCESS_CLIENTS_MAX;
    book.text_bytes = ACCESS_TEXT_BYTES;
    cr_assert_eq(apply(ACCESS_SET, "boss", ACCESS_READER, SLICE("\1x"), NULL), ERR_LIMIT);
    cr_assert_eq(apply(ACCESS_SET, "press-7", ACCESS_READER, SLICE(""), NULL), ERR_OK);
    cr_assert_eq(apply(ACCESS_SET, "more", ACCESS_READER, SLICE(""), NULL), ERR_LIMIT);
    access_fini(&book);
}

Test(access, a_batch_is_atomic_and_can_be_repeated)
{
    cr_assert_eq(enroll(ACCESS_ENROLL, 0, 0, 't'), ERR_INVALID);
    cr_assert_eq(enroll(ACCESS_ENROLL, 0, ACCESS_BATCH_MAX + 1, 't'), ERR_INVALID);
    cr_assert_eq(enroll(ACCESS_ENROLL, 5, 5, 't'), ERR_OK);
    cr_assert_eq(enroll(ACCESS_ENROLL, 5, 5, 't'), ERR_OK);
    cr_assert_eq(enroll(ACCESS_ENROLL, 0, 6, 'u'), ERR_INVALID);
    cr_assert(book.count == 5 && by_token("u0") == NULL && by_token("t5")->token_count == 1);

    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "d5", 0, SLICE(""), "u20"), ERR_OK);
    cr_assert_eq(enroll(ACCESS_ENROLL, 20, 1, 'u'), ERR_INVALID, "the token is another client's");
    cr_assert_eq(enroll(ACCESS_REENROLL, 0, 6, 'u'), ERR_OK);
    cr_assert(book.count == 10 && by_token("t5") == NULL && by_token("u20") == NULL);
    cr_assert_str_eq(by_token("u5")->name, "d5");
    access_fini(&book);
}

Test(access, a_batch_gives_no_token_to_a_client_with_other_permissions)
{
    struct access_order others[] = {{.roles = ACCESS_ADMIN},
                                    {.roles = ACCESS_WRITER, .databases = SLICE("\1x")},
                                    {.roles = ACCESS_WRITER, .limits = {[ACCESS_CONNECTIONS] = 1}},
                                    {.roles = ACCESS_WRITER, .tag = SLICE("a=b")}};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        others[i].op = ACCESS_SET;
        others[i].name = SLICE("d0");
        cr_assert_eq(access_apply(&book, &others[i]), ERR_OK);
        cr_assert_eq(enroll(ACCESS_ENROLL, 0, 1, 't'), ERR_INVALID);
        cr_assert_eq(enroll(ACCESS_REENROLL, 0, 1, 't'), ERR_INVALID);
    }
    cr_assert_eq(apply(ACCESS_SET, "d0", ACCESS_WRITER, SLICE(""), NULL), ERR_OK);
    cr_assert_eq(enroll(ACCESS_ENROLL, 0, 1, 't'), ERR_OK);
    access_fini(&book);
}

Test(access, an_order_that_makes_no_sense_is_refused)
{
    static const struct access_order good[] = {
        {ACCESS_SET,
         {"a", 1},
         ACCESS_WRITER,
         {NULL, 0},
         {NULL, 0},
         {1, ACCESS_LIMIT_MAX, 3, 4},
         .tag = {0}},
        {ACCESS_SET, {"a.B-1_", 6}, ACCESS_READER | ACCESS_WRITER, {"\1x", 2}, .tag = {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_ADMIN, .tag = {0}},
        {ACCESS_DROP, {"a", 1}, 0, .tag = {0}},
        {ACCESS_ADD_TOKEN,
         {"a", 1},
         0,
         {NULL, 0},
         {"0123456789abcdef0123456789abcdef", 32},
         .tag = {0}},
        {ACCESS_PAGE, {NULL, 0}, 0, .tag = {0}},
    };
    static const struct access_order bad[] = {
        {ACCESS_SET,
         {"a", 1},
         ACCESS_WRITER,
         {NULL, 0},
         {NULL, 0},
         {0, ACCESS_LIMIT_MAX + 1},
         .tag = {0}},
        {ACCESS_DROP, {"a", 1}, 0, {NULL, 0}, {NULL, 0}, {1}, .tag = {0}},
        {0, {"a", 1}, 0, .tag = {0}},
        {ACCESS_SET_REVOKED + 1, {"a", 1}, 0, .tag = {0}},
        {ACCESS_SET, {"", 0}, ACCESS_READER, .tag = {0}},
        {ACCESS_SET, {"a b", 3}, ACCESS_READER, .tag = {0}},
        {ACCESS_SET, {"a\0b", 3}, ACCESS_READER, .tag = {0}},
        {ACCESS_SET, {"a", 1}, 0, .tag = {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_BOUND, .tag = {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_READER, {"\0", 1}, .tag = {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_READER, {"\5plan", 5}, .tag = {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_ADMIN, {"\1x", 2}, .tag = {0}},
        {ACCESS_DROP, {"a", 1}, ACCESS_READER, .tag = {0}},
        {ACCESS_ADD_TOKEN, {"a", 1}, 0, {NULL, 0}, {"short", 5}, .tag = {0}},
        {ACCESS_RETIRED, {"a", 1}, 0, .tag = {0}},
    };
    struct access_order back;
    struct bytes bytes = {0};

    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        bytes_clear(&bytes);
        access_put_order(&good[i], &bytes);
        cr_assert_eq(access_get_order(bytes.data, bytes.size, &back), ERR_OK, "%s", err_detail());
        cr_assert(back.op == good[i].op && back.roles == good[i].roles);
        cr_assert(slice_equal(back.name, good[i].name));
        cr_assert(slice_equal(back.databases, good[i].databases));
        cr_assert(slice_equal(back.token, good[i].token));
        cr_assert_arr_eq(back.limits, good[i].limits, sizeof back.limits);
        for (size_t size = 0; size < bytes.size; size++)
            cr_assert_eq(access_get_order(bytes.data, size, &back), ERR_INVALID);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        bytes_clear(&bytes);
        access_put_order(&bad[i], &bytes);
        cr_assert_eq(access_get_order(bytes.data, bytes.size, &back), ERR_INVALID, "%zu", i);
    }
    bytes_fini(&bytes);
}

Test(access, the_book_is_read_as_it_was_written)
{
    struct bytes bytes = {0}, again = {0};
    struct access back, copy;
    struct reader reader;

    fill();
    access_put(&book, &bytes);
    reader = reader_on(bytes.data, bytes.size);
    cr_assert_eq(access_get(&reader, &back), ERR_OK);
    cr_assert(reader_done(&reader));
    copy = access_share(&back);
    access_put(&copy, &again);
    cr_assert(again.size == bytes.size && memcmp(again.data, bytes.data, bytes.size) == 0);
    access_fini(&back);
    access_fini(&copy);
    for (size_t size = 0; size < bytes.size; size++) {
        reader = reader_on(bytes.data, size);
        cr_assert_eq(access_get(&reader, &back), ERR_CORRUPT, "%zu", size);
    }
    bytes_fini(&bytes);
    bytes_fini(&again);
    access_fini(&book);
}

/* ---- Bound tags ---------------------------------------------------------------------------- */

static enum err bind_ship(uint8_t roles, struct slice tag)
{
    struct access_order order = {
        .op = ACCESS_SET, .name = SLICE("ship"), .roles = roles, .databases = SLICE("\5fleet")};
    struct bytes bytes = {0};
    enum err err;

    order.tag = tag;
    access_put_order(&order, &bytes);
    err = access_get_order(bytes.data, bytes.size, &order);
    if (err == ERR_OK)
        err = access_apply(&book, &order);
    bytes_fini(&bytes);
    return err;
}

Test(access, a_bound_client_has_no_ordinary_role)
{
    struct access_key key = {.kind = ACCESS_CERTIFICATE, .name = "ship"};
    struct tag tag;

    cr_assert_eq(bind_ship(ACCESS_WRITER, SLICE("site=a=b")), ERR_OK);
    cr_assert(access_bound_tag(&book, &key, &tag));
    cr_assert(slice_equal(tag.name, SLICE("site")) && slice_equal(tag.value, SLICE("a=b")));
    cr_assert_eq(access_judge(&book, &key, ACCESS_ROLES, SLICE("fleet")), ERR_DENIED);
    cr_assert_eq(access_judge(&book, &key, ACCESS_BOUND, SLICE("fleet")), ERR_OK);
    cr_assert_eq(access_judge(&book, &key, ACCESS_BOUND, SLICE("plant")), ERR_DENIED);

    cr_assert_eq(bind_ship(ACCESS_WRITER, SLICE("")), ERR_OK);
    cr_assert_not(access_bound_tag(&book, &key, &tag));
    cr_assert_eq(access_judge(&book, &key, ACCESS_WRITER, SLICE("fleet")), ERR_OK);
    cr_assert_eq(access_judge(&book, &key, ACCESS_BOUND, SLICE("fleet")), ERR_DENIED);
    access_fini(&book);
}

Test(access, only_a_writer_is_bound_and_only_to_a_valid_tag)
{
    static const char *const wrong[] = {"site", "=a", "a=", "time=1", "a=b\n", "a\\=b", "a=b\\"};
    char long_tag[ACCESS_TAG_MAX + 3] = "a=";

    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_eq(bind_ship(ACCESS_WRITER, slice_from_text(wrong[i])), ERR_INVALID, "%zu", i);
    cr_assert_eq(bind_ship(ACCESS_WRITER | ACCESS_READER, SLICE("a=b")), ERR_INVALID);
    memset(long_tag + 2, 'x', sizeof long_tag - 2);
    cr_assert_eq(bind_ship(ACCESS_WRITER, (struct slice){long_tag, sizeof long_tag}), ERR_INVALID);
    cr_assert_eq(bind_ship(ACCESS_WRITER, (struct slice){long_tag, sizeof long_tag - 1}), ERR_OK);
    access_fini(&book);
}

Test(access, a_tag_is_saved_with_its_client)
{
    struct bytes saved = {0};
    FILE *file = fopen(GOLDEN_DIR "/clients_bound_v1.bin", "rb");
    struct reader reader;
    uint8_t golden[512];
    size_t size;

    cr_assert_eq(bind_ship(ACCESS_WRITER, SLICE("site=ship-7")), ERR_OK);
    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "ship", 0, SLICE(""), "key"), ERR_OK);
    cr_assert_eq(apply(ACCESS_SET, "boss", ACCESS_ADMIN, SLICE(""), NULL), ERR_OK);
    access_put(&book, &saved);
    access_fini(&book);
    cr_assert_not_null(file);
    size = fread(golden, 1, sizeof golden, file);
    cr_assert_eq(fclose(file), 0);
    cr_assert(size == saved.size && memcmp(golden, saved.data, size) == 0);
    reader = reader_on(golden, size);
    cr_assert_eq(access_get(&reader, &book), ERR_OK);
    cr_assert_str_eq(by_token("key")->tag, "site=ship-7");
    bytes_fini(&saved);
    access_fini(&book);
}
