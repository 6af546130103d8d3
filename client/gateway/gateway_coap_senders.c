#include "client/gateway/gateway_coap_senders.h"

#include <stdio.h>

#include "client/common/net/networks.h"

enum { REFUSALS_MIN = 3, REPEATED_MS = 10000, CEASED_MS = 60000 };

void gateway_coap_senders_note(struct gateway_coap_senders *senders, const struct in6_addr *address,
                               const char *database, const char *cause, uint64_t now_ms)
{
    struct gateway_coap_sender *set =
        senders->all[key_hash(address, sizeof *address) % GATEWAY_COAP_SENDERS_SETS];
    struct gateway_coap_sender *own = NULL, *oldest = set;

    for (struct gateway_coap_sender *at = set; at < set + GATEWAY_COAP_SENDERS_WAYS; at++) {
        if (at->delivered_ms != 0 && IN6_ARE_ADDR_EQUAL(&at->address, address))
            own = at;
        oldest = at->delivered_ms < oldest->delivered_ms ? at : oldest;
    }
    if (own == NULL && cause == NULL) {
        own = oldest;
        *own = (struct gateway_coap_sender){*address, .delivered_ms = now_ms};
    }
    if (cause == NULL) {
        uint64_t gap_ms = now_ms - own->delivered_ms;

        own->interval_ms = gap_ms > own->interval_ms / 2 ? gap_ms : own->interval_ms / 2;
        own->delivered_ms = now_ms;
        own->refusals = 0;
        own->database = database;
    } else if (own != NULL) {
        own->first_ms = own->refusals++ == 0 ? now_ms : own->first_ms;
        own->last_ms = now_ms;
        (void)snprintf(own->cause, sizeof own->cause, "%s", cause);
    }
}

static bool has_stopped(const struct gateway_coap_sender *sender, uint64_t now_ms)
{
    uint64_t span_ms = sender->last_ms - sender->first_ms;

    return sender->refusals >= REFUSALS_MIN && span_ms >= REPEATED_MS &&
           now_ms > sender->delivered_ms + sender->interval_ms * 3 / 2 &&
           now_ms <= sender->last_ms + 3 * span_ms / (sender->refusals - 1) + CEASED_MS;
}

void gateway_coap_senders_flows(const struct gateway_coap_senders *senders, const char *name,
                                uint64_t now_ms, flow_fn take, void *ctx)
{
    for (uint32_t i = 0; i < GATEWAY_COAP_SENDERS_SETS * GATEWAY_COAP_SENDERS_WAYS; i++) {
        const struct gateway_coap_sender *sender =
            &senders->all[i / GATEWAY_COAP_SENDERS_WAYS][i % GATEWAY_COAP_SENDERS_WAYS];
        char address[INET6_ADDRSTRLEN];
        struct flow flow;

        if (!has_stopped(sender, now_ms))
            continue;
        flow_init(&flow, FLOW_COAP, sender->database, name);
        (void)snprintf(flow.part, sizeof flow.part, "the sender at %s",
                       networks_format(&sender->address, address));
        flow.state = FLOW_FAILING;
        flow.has_succeeded = true;
        flow.quiet_ms = now_ms - sender->first_ms;
        flow_set_text(flow.cause, "it has delivered before, but now it is refused: %s",
                      sender->cause);
        take(ctx, &flow);
    }
}
