/*
 * port_flows.h - the records (client/common/protocol/flow.h) of the ways in which rows reach this
 * node.
 *
 * A port waits for its clients, so silence is no problem. What it must not hide is input that it
 * could not store as it came. Each protocol and database has two kinds of records:
 *
 *    a warning   the sender was told, or the input was kept; it is shown for PORT_FLOWS_WARNING_MS
 *    a loss      the sender believes that the values are stored, and they are not
 *
 * A sender that fails often must not hide one that fails rarely. So the first PORT_FLOWS_SENDERS
 * senders each keep a warning of their own while they go on failing, and only later ones share one.
 *
 * Thread   Any. The records are reports (report_table.h), so report a request, not each row.
 */
#ifndef NODE_WORKER_PORT_FLOWS_H
#define NODE_WORKER_PORT_FLOWS_H

#include "client/common/protocol/flow.h"

enum { PORT_FLOWS_WARNING_MS = 10 * 60 * 1000, PORT_FLOWS_SENDERS = 8 };

enum port_flows_protocol {
    PORT_FLOWS_NATIVE,
    PORT_FLOWS_HTTP,
    PORT_FLOWS_REMOTE_WRITE,
    PORT_FLOWS_OTLP,
    PORT_FLOWS_MQTT,
    PORT_FLOWS_TCP,
    PORT_FLOWS_UDP,
    PORT_FLOWS_PROTOCOLS
};

/** The static word for a protocol in the status. */
const char *port_flows_name(enum port_flows_protocol protocol);

/** Record a warning. `text` says what happened and what to do. `database` may be empty.
 * `sender` is printable, such as an address, and is "" for the port itself. */
void port_flows_warn(enum port_flows_protocol protocol, struct slice database, const char *sender,
                     const char *text);

/** Record a loss of `count` values, rows or messages, in one record for all senders. */
void port_flows_lose(enum port_flows_protocol protocol, struct slice database, uint64_t count,
                     const char *text);

/** Keep a record about a port until the node stops. */
void port_flows_keep(const struct flow *flow);

/** Pass each record to `take`, which must not call report_table.h. */
void port_flows_each(flow_fn take, void *ctx);

#endif
