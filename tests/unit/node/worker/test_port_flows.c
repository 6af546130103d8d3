/*
 * Which senders the warnings of a port name.
 */
#include "node/worker/port_flows.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static char listed[4096];

static void append(void *ctx, const struct flow *flow)
{
    size_t size = strlen(listed);

    (void)ctx;
    (void)snprintf(listed + size, sizeof listed - size, "%s=%s;", flow->part, flow->warning);
}

static const char *warn(const char *sender, const char *text)
{
    port_flows_warn(PORT_FLOWS_MQTT, slice_from_text("plant"), sender, text);
    listed[0] = '\0';
    port_flows_each(append, NULL);
    return listed;
}

Test(port_flows, no_sender_hides_another_and_a_crowd_shares_one_warning)
{
    char sender[16];

    cr_assert_str_eq(warn("camera", "a"), "=a;");
    cr_assert_str_eq(warn("scale", "b"), "=a;scale=b;");
    cr_assert_str_eq(warn("camera", "c"), "=c;scale=b;");
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(sender, sizeof sender, "%d", i);
        (void)warn(sender, sender);
    }
    cr_assert_str_eq(listed, "=c;scale=b;0=0;1=1;2=2;3=3;4=4;5=5;further senders=999;");
}
