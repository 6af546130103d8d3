#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/access.h"

#define SLICE(text) ((struct slice){text, sizeof(text) - 1})

#define NAMED(text) \
    access_find(&clients, &(struct access_key){.kind = ACCESS_CERTIFICATE, .name = text})

static struct access clients;

static void apply(struct access_order request)
{
    cr_assert_eq(access_apply(&clients, &request), ERR_OK, "%s", err_detail());
}

static void set_up(void)
{
    apply((struct access_order){ACCESS_SET, SLICE("press-7"), ACCESS_WRITER,
                                .databases = SLICE("\5plant\4shop")});
    apply((struct access_order){ACCESS_SET, SLICE("boss"), .roles = ACCESS_ADMIN});
}

static void tear_down(void)
{
    access_fini(&clients);
}

TestSuite(access_permission, .init = set_up, .fini = tear_down);

Test(access_permission, a_client_has_its_roles_in_its_databases)
{
    const struct access_client *press, *boss;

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
}

static enum err check(enum access_kind kind, const char *name, unsigned roles, const char *database)
{
    struct access_key key = {.kind = (uint8_t)kind};

    (void)snprintf(key.name, sizeof key.name, "%s", name);
    return access_judge(&clients, &key, roles, (struct slice){database, strlen(database)});
}

Test(access_permission, a_denial_says_what_is_missing)
{
    cr_assert_eq(check(ACCESS_TRUSTED, "", ACCESS_ADMIN, "any"), ERR_OK);
    cr_assert_eq(check(ACCESS_NOBODY, "", ACCESS_READER, ""), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "provide a token or a client certificate"));
    cr_assert_eq(check(ACCESS_CERTIFICATE, "boss", ACCESS_READER, "any"), ERR_OK);
    cr_assert_eq(check(ACCESS_CERTIFICATE, "guest", ACCESS_READER, ""), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "does not recognize client guest"));
    cr_assert_eq(check(ACCESS_CERTIFICATE, "press-7", ACCESS_WRITER, "plant"), ERR_OK);
    cr_assert_eq(check(ACCESS_CERTIFICATE, "press-7", ACCESS_WRITER, "other"), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "press-7 has no permission for database \"other\""));
    cr_assert_eq(check(ACCESS_CERTIFICATE, "press-7", ACCESS_READER, "plant"), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "press-7 does not have the reader role"));
    cr_assert_eq(check(ACCESS_TOKEN, "", ACCESS_READER, ""), ERR_DENIED);
}

Test(access_permission, an_expired_token_is_denied_with_its_date)
{
    const struct access_key key = {.kind = ACCESS_TOKEN, .hash = {1}};

    apply((struct access_order){ACCESS_ADD_TOKEN, SLICE("boss"),
                                .token = {(const char *)key.hash, sizeof key.hash},
                                .lifetime_s = 60, .time_s = 1800000000});
    clients.now_s = 1800000059;
    cr_assert_eq(access_judge(&clients, &key, ACCESS_READER, SLICE("")), ERR_OK);
    clients.now_s++;
    cr_assert_eq(access_judge(&clients, &key, ACCESS_READER, SLICE("")), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "client boss expired at 2027-01-15T08:01:00Z"));
}
