/*
 * gateway_modbus.h - polls the Modbus buses, each on a thread of its own.
 *
 *     gateway_schedule.h --> gateway_poll.h <--> gateway_link.h
 *                                  '--> a row, and a row of modbus_status --> gateway_writer.h
 *
 * ONE POLLER  A TCP bus is polled while this machine holds its lease, which is checked before each
 *             request and before the row is queued. A holder that reaches no device
 *             releases it, since another machine may have a better connection. A serial bus has a
 *             file lock instead, so its polling goes on while the site is unreachable.
 * TIME        A row has the time of its slot, by the site's clock. So two pollers that overlap
 *             write the same row. Nothing is polled until the site has told its time once.
 * STATUS      A device gets a row in modbus_status when its state changes, after a takeover, and
 *             with the first poll after a minute.
 * Thread      The main one.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_MODBUS_H
#define CLIENT_GATEWAY_GATEWAY_MODBUS_H

#include "client/gateway/gateway_bus.h"
#include "client/gateway/gateway_writer.h"

struct gateway_modbus;

/** Start the threads. The arguments are borrowed until the stop. An unreachable site or bus is no
 * error. */
MUST_CHECK enum err gateway_modbus_start(const struct gateway_buses *buses,
                                         const struct gateway_site *site,
                                         struct gateway_writer *writer,
                                         struct gateway_modbus **ret_modbus);
/** Wait for the requests in flight, release the leases, and free. NULL is allowed. */
void gateway_modbus_stop(struct gateway_modbus *modbus);

/** Log a line for each bus, with its counters. */
void gateway_modbus_log(struct gateway_modbus *modbus);

#endif
