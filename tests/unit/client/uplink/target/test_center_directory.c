/* The gateways of a site agree on the members and the CA of an uplink's center. */
#include "client/uplink/target/center_directory.h"

#include <criterion/criterion.h>

#include "client/common/net/site_directory.h"
#include "tests/support/rotating_site.h"

static struct rotating_site site;
static struct center_directory *sender, *standby;
static struct site_directory trusted;
static struct bytes text;

static struct center_directory *invite(const char *invitation)
{
    struct site_directory first = rotating_site_directory(&site, 0, 1);
    struct center_directory *center;

    cr_assert_eq(center_directory_new(invitation, "hq:7400", first.ca, &center), ERR_OK);
    return center;
}

static void setup(void)
{
    rotating_site_init(&site, 3);
    sender = invite("a");
    standby = invite("a");
    center_directory_get(sender, &trusted);
}

static void teardown(void)
{
    center_directory_free(sender);
    center_directory_free(standby);
    rotating_site_fini(&site);
    bytes_fini(&text);
}

TestSuite(center_directory, .init = setup, .fini = teardown);

static enum err learn(struct site_directory *connection, uint32_t ca, uint32_t version)
{
    struct site_directory offered = rotating_site_directory(&site, ca, version);
    struct bytes sent = {0};
    enum err err;

    site_directory_put(&offered, &sent);
    err = center_directory_learn(sender, connection, bytes_text(&sent));
    bytes_fini(&sent);
    return err;
}

static enum center_unsaved unsaved(struct center_directory *center)
{
    bytes_clear(&text);
    return center_directory_unsaved(center, &text);
}

static const char *nodes_of(struct center_directory *center)
{
    static struct site_directory present;

    center_directory_get(center, &present);
    return present.nodes;
}

Test(center_directory, one_connection_follows_several_rotations_and_a_standby_gets_them)
{
    cr_assert_eq(unsaved(sender), CENTER_SAVED);
    cr_assert_eq(learn(&trusted, 0, 1), ERR_OK);
    cr_assert_eq(unsaved(sender), CENTER_UNSAVED_MEMBERS);
    cr_assert_eq(learn(&trusted, 1, 1), ERR_OK);
    cr_assert_eq(learn(&trusted, 2, 2), ERR_OK);
    cr_assert_eq(unsaved(sender), CENTER_UNSAVED_CA);
    center_directory_restore(sender, bytes_text(&text));
    center_directory_restore(standby, bytes_text(&text));
    cr_assert_str_eq(nodes_of(standby), "node-2:7400");
    cr_assert_eq(unsaved(sender), CENTER_SAVED);
    cr_assert_eq(unsaved(standby), CENTER_SAVED);
}

Test(center_directory, a_connection_of_a_replaced_ca_must_end)
{
    struct site_directory other = trusted;

    cr_assert_eq(learn(&trusted, 1, 1), ERR_OK);
    cr_assert_eq(learn(&other, 2, 2), ERR_UNAVAILABLE);
    cr_assert_str_eq(nodes_of(sender), "node-1:7400");
}

Test(center_directory, an_earlier_copy_or_one_of_another_invitation_changes_nothing)
{
    cr_assert_eq(learn(&trusted, 0, 1), ERR_OK);
    cr_assert_eq(unsaved(sender), CENTER_UNSAVED_MEMBERS);
    cr_assert_eq(learn(&trusted, 1, 2), ERR_OK);
    center_directory_restore(sender, bytes_text(&text));
    cr_assert_str_eq(nodes_of(sender), "node-2:7400");
    cr_assert_eq(unsaved(sender), CENTER_UNSAVED_CA);

    center_directory_free(standby);
    standby = invite("b");
    center_directory_restore(standby, bytes_text(&text));
    cr_assert_str_eq(nodes_of(standby), "");
}
