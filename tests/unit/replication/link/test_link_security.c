#include <criterion/criterion.h>
#include <string.h>

#include "replication/link/link_security.h"

/* The numbers below 12 are all combinations of settings. */
static struct link_security numbered(unsigned number)
{
    return (struct link_security){7, LINK_ACCESS_OPEN + number % 2, LINK_TLS_OFF + number / 2 % 3,
                                  number >= 6};
}

Test(link_security, only_a_blank_node_with_a_weaker_setting_is_refused)
{
    for (unsigned i = 0; i < 12 * 12; i++) {
        struct link_security node = numbered(i / 12), peer = numbered(i % 12), read;
        bool is_weaker = node.access < peer.access || node.tls < peer.tls;
        char text[LINK_SECURITY_TEXT_MAX];

        link_security_print(&node, text);
        link_security_parse(slice_from_text(text), 7, &read);
        cr_assert_eq(link_security_check(&read, &peer),
                     node.is_blank && is_weaker ? ERR_DENIED : ERR_OK, "%s", text);
    }
}

Test(link_security, a_peer_that_reports_no_settings_counts_as_blank_and_open)
{
    struct slice agent = slice_from_text("millrace 0.15.0 start=5 begun=1 level 13");
    struct link_security old, open = numbered(0), closed = numbered(1);

    link_security_parse(agent, 4, &old);
    cr_assert_eq(link_security_check(&old, &open), ERR_OK);
    cr_assert_eq(link_security_check(&old, &closed), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "node 4, set access.required: true"));
}
