#include "client/common/protocol/access_register.h"

#include <criterion/criterion.h>

static struct access site = {.keeps_revoked = true};

static void finish(void)
{
    access_fini(&site);
}

TestSuite(access_register, .fini = finish);

static void change(struct access_order request, const char *name)
{
    request.name = slice_from_text(name);
    cr_assert_eq(access_apply(&site, &request), ERR_OK, "%s", err_detail());
}

/* The result for one token, whose hash is a letter; -1 if the request fails. */
static int offer(struct access_order request, const char *name, char letter)
{
    const char hash[ACCESS_HASH_SIZE] = {letter};
    struct bytes batch = {0}, results = {0};
    int result = -1;

    bytes_put_slice(&batch, slice_from_text(name));
    bytes_put(&batch, hash, sizeof hash);
    request.batch = bytes_text(&batch);
    request.roles = ACCESS_WRITER;
    if (access_apply(&site, &request) == ERR_OK) {
        access_register_put_results(&site, &request, &results);
        cr_assert_eq(results.size, 1);
        result = results.data[0];
    }
    bytes_fini(&batch);
    bytes_fini(&results);
    return result;
}

static const struct access_order first = {.op = ACCESS_REGISTER},
                                 next = {.op = ACCESS_REGISTER_NEXT};

Test(access_register, a_token_that_was_revoked_replaced_or_has_expired_stays_out)
{
    cr_assert_eq(offer(first, "pump", 'a'), ACCESS_REGISTER_VALID);
    cr_assert_eq(offer(first, "pump", 'a'), ACCESS_REGISTER_VALID);
    cr_assert_eq(offer(first, "fan", 'a'), ACCESS_REGISTER_TAKEN);
    cr_assert_eq(offer(first, "pump", 'b'), ACCESS_REGISTER_REPLACED);
    cr_assert_eq(offer(next, "pump", 'b'), ACCESS_REGISTER_VALID);
    cr_assert_eq(offer(next, "pump", 'c'), ACCESS_REGISTER_REPLACED);
    change((struct access_order){.op = ACCESS_DROP_NEWER}, "pump");
    cr_assert_eq(offer(next, "pump", 'b'), ACCESS_REGISTER_REVOKED);
    cr_assert_eq(offer(first, "pump", 'a'), ACCESS_REGISTER_VALID);
    change((struct access_order){.op = ACCESS_DROP}, "pump");
    cr_assert_eq(offer(first, "pump", 'a'), ACCESS_REGISTER_REVOKED);
    cr_assert_eq(site.count, 0);
    cr_assert_eq(
        offer((struct access_order){ACCESS_REGISTER, .lifetime_s = 5, .time_s = 100}, "fan", 'd'),
        ACCESS_REGISTER_VALID);
    cr_assert_eq(offer((struct access_order){ACCESS_REGISTER, .time_s = 105}, "fan", 'd'),
                 ACCESS_REGISTER_EXPIRED);
}

Test(access_register, a_client_keeps_its_restrictions_and_must_have_the_roles)
{
    change((struct access_order){ACCESS_SET, .roles = ACCESS_ADMIN}, "boss");
    change((struct access_order){ACCESS_SET, .roles = ACCESS_WRITER, .tag = {"site=x", 6}}, "x");
    cr_assert_eq(offer(first, "boss", 'a'), -1);
    cr_assert_eq(offer((struct access_order){ACCESS_REGISTER, .limits = {5}}, "x", 'a'), -1);
    cr_assert_eq(offer(first, "x", 'a'), ACCESS_REGISTER_VALID);
    cr_assert_str_eq(access_by_name(&site, slice_from_text("x"))->tag, "site=x");
}
