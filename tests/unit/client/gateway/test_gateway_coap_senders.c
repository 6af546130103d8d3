#include <criterion/criterion.h>

#include "client/gateway/gateway_coap_senders.h"

static struct gateway_coap_senders senders;

static void count_stop(void *count, const struct flow *flow)
{
    cr_assert(flow_has_stopped(flow) && strstr(flow->cause, "not JSON") != NULL);
    cr_assert_str_eq(flow->part, "the sender at ::1");
    cr_assert_str_eq(flow->database, "plant");
    ++*(int *)count;
}

static int stops_at(uint64_t now_ms)
{
    int count = 0;

    gateway_coap_senders_flows(&senders, "gw", now_ms, count_stop, &count);
    return count;
}

Test(gateway_coap_senders, only_a_device_that_has_delivered_stops_and_until_it_delivers_again)
{
    gateway_coap_senders_note(&senders, &in6addr_loopback, "plant", NULL, 1000);
    for (uint64_t now_ms = 2000; now_ms <= 12000; now_ms += 1000) {
        cr_assert_eq(stops_at(now_ms), 0);
        gateway_coap_senders_note(&senders, &in6addr_loopback, "default", "not JSON", now_ms);
        gateway_coap_senders_note(&senders, &in6addr_any, "default", "not JSON", now_ms);
    }
    cr_assert_eq(stops_at(12000), 1);
    cr_assert_eq(stops_at(100000), 0, "it no longer tries");
    gateway_coap_senders_note(&senders, &in6addr_loopback, "plant", NULL, 13000);
    cr_assert_eq(stops_at(13000), 0);
}
