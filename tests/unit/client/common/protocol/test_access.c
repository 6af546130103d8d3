#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/access.h"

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

Test(access, a_client_has_its_roles_in_its_databases)
{
    const struct access_client *press, *boss;

    fill();
    press = NAMED("press-7");
    boss = NAMED("boss");
    cr_assert(access_allows(press, ACCESS_WRITER, SLICE("plant")));
    cr_assert(access_allows(press, ACCESS_WRITER | ACCESS_READER, SLICE("shop")));
    cr_assert(access_allows(press, ACCESS_ROLES, SLICE("")));
    cr_assert_not(access_allows(press, ACCESS_READER, SLICE("plant")));
    cr_assert_not(access_allows(press, ACCESS_WRITER, SLICE("plan")));
    cr_assert_not(access_allows(press, ACCESS_WRITER, SLICE("plants")));
    cr_assert(access_allows(boss, ACCESS_ADMIN, SLICE("anything")));
    cr_assert_null(NAMED("press"));
    access_fini(&book);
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

Test(access, there_are_so_many_clients)
{
    char name[8];

    for (unsigned i = 0; i < ACCESS_CLIENTS_MAX; i++) {
        (void)snprintf(name, sizeof name, "c%u", i);
        cr_assert_eq(apply(ACCESS_SET, name, ACCESS_READER, SLICE(""), NULL), ERR_OK);
    }
    cr_assert_eq(apply(ACCESS_SET, "more", ACCESS_READER, SLICE(""), NULL), ERR_LIMIT);
    cr_assert_eq(apply(ACCESS_SET, "c7", ACCESS_WRITER, SLICE(""), NULL), ERR_OK);
    cr_assert_eq(apply(ACCESS_DROP, "c7", 0, SLICE(""), NULL), ERR_OK);
    cr_assert_eq(apply(ACCESS_SET, "more", ACCESS_READER, SLICE(""), NULL), ERR_OK);
    cr_assert_eq(NAMED("more")->slot, 7);
    cr_assert_eq(NAMED("c8")->slot, 8);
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
         {0}},
        {ACCESS_SET, {"a.B-1_", 6}, ACCESS_READER | ACCESS_WRITER, {"\1x", 2}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_ADMIN, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_DROP, {"a", 1}, 0, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_ADD_TOKEN,
         {"a", 1},
         0,
         {NULL, 0},
         {"0123456789abcdef0123456789abcdef", 32},
         {0},
         {0}},
        {ACCESS_LIST, {NULL, 0}, 0, {NULL, 0}, {NULL, 0}, {0}, {0}},
    };
    static const struct access_order bad[] = {
        {ACCESS_SET, {"a", 1}, ACCESS_WRITER, {NULL, 0}, {NULL, 0}, {0, ACCESS_LIMIT_MAX + 1}, {0}},
        {ACCESS_DROP, {"a", 1}, 0, {NULL, 0}, {NULL, 0}, {1}, {0}},
        {0, {"a", 1}, 0, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_LIST + 1, {"a", 1}, 0, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"", 0}, ACCESS_READER, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"a b", 3}, ACCESS_READER, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"a\0b", 3}, ACCESS_READER, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"a", 1}, 0, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"a", 1}, 8, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_READER, {"\0", 1}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_READER, {"\5plan", 5}, {NULL, 0}, {0}, {0}},
        {ACCESS_SET, {"a", 1}, ACCESS_ADMIN, {"\1x", 2}, {NULL, 0}, {0}, {0}},
        {ACCESS_DROP, {"a", 1}, ACCESS_READER, {NULL, 0}, {NULL, 0}, {0}, {0}},
        {ACCESS_ADD_TOKEN, {"a", 1}, 0, {NULL, 0}, {"short", 5}, {0}, {0}},
        {ACCESS_LIST, {"a", 1}, 0, {NULL, 0}, {NULL, 0}, {0}, {0}},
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
    struct access_info info;
    struct reader reader;

    fill();
    access_put(&book, true, &bytes);
    reader = reader_on(bytes.data, bytes.size);
    cr_assert_eq(access_get(&reader, &back), ERR_OK);
    cr_assert(reader_done(&reader));
    cr_assert_eq(access_copy(&back, &copy), ERR_OK);
    access_put(&copy, true, &again);
    cr_assert(again.size == bytes.size && memcmp(again.data, bytes.data, bytes.size) == 0);
    access_fini(&back);
    access_fini(&copy);
    for (size_t size = 0; size < bytes.size; size++) {
        reader = reader_on(bytes.data, size);
        cr_assert_eq(access_get(&reader, &back), ERR_CORRUPT, "%zu", size);
    }

    bytes_clear(&bytes);
    access_put(&book, false, &bytes);
    cr_assert_null(memmem(bytes.data, bytes.size, "old", 3), "no hash is told");
    reader = reader_on(bytes.data, bytes.size);
    cr_assert_eq(reader_u32(&reader), 2);
    cr_assert_eq(access_get_info(&reader, &info), ERR_OK);
    cr_assert(slice_equal(info.name, SLICE("press-7")) && info.token_count == 1);
    bytes_fini(&bytes);
    bytes_fini(&again);
    access_fini(&book);
}

static enum err judge(enum access_kind kind, const char *name, unsigned roles, const char *database)
{
    struct access_key key = {.kind = (uint8_t)kind};

    (void)snprintf(key.name, sizeof key.name, "%s", name);
    return access_judge(&book, &key, roles, (struct slice){database, strlen(database)});
}

Test(access, judges_by_who_asks)
{
    fill();
    cr_assert_eq(judge(ACCESS_TRUSTED, "", ACCESS_ADMIN, "any"), ERR_OK);
    cr_assert_eq(judge(ACCESS_NOBODY, "", ACCESS_READER, ""), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "provide a token or a client certificate"));
    cr_assert_eq(judge(ACCESS_CERTIFICATE, "boss", ACCESS_READER, "any"), ERR_OK);
    cr_assert_eq(judge(ACCESS_CERTIFICATE, "stranger", ACCESS_READER, ""), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "does not recognize client stranger"));
    cr_assert_eq(judge(ACCESS_CERTIFICATE, "press-7", ACCESS_WRITER, "plant"), ERR_OK);
    cr_assert_eq(judge(ACCESS_CERTIFICATE, "press-7", ACCESS_WRITER, "other"), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "press-7 has no permission for database \"other\""));
    cr_assert_eq(judge(ACCESS_CERTIFICATE, "press-7", ACCESS_READER, "plant"), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "press-7 does not have the reader role"));
    cr_assert_eq(judge(ACCESS_TOKEN, "", ACCESS_READER, ""), ERR_DENIED);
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

Test(access, a_tag_is_saved_with_its_client_and_listed_after_the_last_one)
{
    struct bytes saved = {0}, list = {0};
    FILE *file = fopen(GOLDEN_DIR "/clients_bound_v1.bin", "rb");
    struct access_info info;
    struct reader reader;
    uint8_t golden[512];
    size_t size;

    cr_assert_eq(bind_ship(ACCESS_WRITER, SLICE("site=ship-7")), ERR_OK);
    cr_assert_eq(apply(ACCESS_ADD_TOKEN, "ship", 0, SLICE(""), "key"), ERR_OK);
    cr_assert_eq(apply(ACCESS_SET, "boss", ACCESS_ADMIN, SLICE(""), NULL), ERR_OK);
    access_put(&book, true, &saved);
    access_fini(&book);
    cr_assert_not_null(file);
    size = fread(golden, 1, sizeof golden, file);
    cr_assert_eq(fclose(file), 0);
    cr_assert(size == saved.size && memcmp(golden, saved.data, size) == 0);
    reader = reader_on(golden, size);
    cr_assert_eq(access_get(&reader, &book), ERR_OK);
    cr_assert_str_eq(by_token("key")->tag, "site=ship-7");

    access_put(&book, false, &list);
    reader = reader_on(list.data, list.size);
    for (uint32_t count = reader_u32(&reader); count > 0; count--) {
        struct slice tag;

        cr_assert_eq(access_get_info(&reader, &info), ERR_OK);
        tag = access_listed_tag((struct slice){(const char *)list.data, list.size}, info.name);
        cr_assert(slice_equal(tag, count == 2 ? SLICE("site=ship-7") : SLICE("")));
    }
    bytes_fini(&saved);
    bytes_fini(&list);
    access_fini(&book);
}
