/*
 * gateway_opcua.h - collects from the OPC UA servers, each on a thread of its own.
 *
 *     gateway_lease.h --> opcua/opcua_collector.h --> rows, and opcua_servers --> gateway_writer.h
 *
 * HOLDER    The holder of the lease opcua/NAME collects until the site names another. Samples have
 *           the server's timestamps, so two gateways that overlap write the same rows. A holder
 *           that keeps failing offers the lease to the others, but goes on trying.
 * STANDBY   With `standby`, another gateway holds opcua/NAME/standby, and lets the server queue
 *           samples for it. The remaining gateways leave the main lease to it.
 * PRESSURE  While the writer is full, nothing is requested or acknowledged, so the samples wait
 *           in the server's queues.
 * FLOW      A server succeeds whenever it responds, since constant values send nothing. It fails
 *           while it cannot be used, a selected variable is left out, or no variable has a value.
 *           If only some have stopped, they are its part "variables", so that acknowledging a
 *           broken sensor hides no failure of the server.
 * RELOAD    A server whose settings have not changed keeps its session, and loses no sample.
 * Thread    See gateway_source.h.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_OPCUA_H
#define CLIENT_GATEWAY_GATEWAY_OPCUA_H

#include "client/gateway/gateway_opcua_status.h"
#include "client/gateway/gateway_source.h"

struct gateway_opcua;

extern const struct gateway_source_ops gateway_opcua_ops;

/** Get the status of a server. Returns false if there are no more. Any thread may call it, but not
 * during a change. */
bool gateway_opcua_status(struct gateway_opcua *opcua, uint32_t at,
                          struct gateway_opcua_status *ret_status);

#endif
