#include "client/common/protocol/flow.h"

#include <stdarg.h>
#include <stdio.h>

#include "storage/base/check.h"

void flow_init(struct flow *flow, enum flow_kind kind, const char *database, const char *name)
{
    CHECK(kind < FLOW_KINDS);
    *flow = (struct flow){.kind = kind};
    (void)snprintf(flow->database, sizeof flow->database, "%s", database);
    (void)snprintf(flow->name, sizeof flow->name, "%s", name);
}

void flow_set_text(char text[FLOW_TEXT_MAX + 1], const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, FLOW_TEXT_MAX + 1, format, arguments);
    va_end(arguments);
}

bool flow_has_stopped(const struct flow *flow)
{
    if (flow->state == FLOW_IDLE || flow->state == FLOW_STANDBY)
        return false;
    return flow->state != FLOW_WORKING || flow->patience_ms == 0 ||
           flow->quiet_ms > flow->patience_ms;
}

const char *flow_kind_name(enum flow_kind kind)
{
    static const char *const names[FLOW_KINDS] = {
        [FLOW_GATEWAY] = "gateway", [FLOW_BUS] = "bus",
        [FLOW_OPCUA] = "opcua",     [FLOW_SCRAPE] = "scrape",
        [FLOW_COAP] = "coap",       [FLOW_UPLINK] = "uplink",
        [FLOW_PORT] = "port",       [FLOW_BROKER] = "broker",
        [FLOW_ROLLUP] = "rollup",   [FLOW_RULE] = "rule",
        [FLOW_WEBHOOK] = "webhook", [FLOW_ALERTMANAGER] = "alertmanager",
        [FLOW_AUDIT] = "audit"};

    CHECK(kind < FLOW_KINDS);
    return names[kind];
}
