/*
 * gateway_modbus.h - polls the Modbus buses, each on a thread of its own.
 *
 *     gateway_schedule.h --> gateway_poll.h <--> gateway_connection.h
 *                                  '--> a row, and a row of modbus_status --> gateway_writer.h
 *
 * ONE POLLER  A TCP bus is polled while this machine holds its lease, or keeps it because the site
 *             is down. That is checked before each request and before the row is queued. A holder
 *             that reaches no device, or cannot queue a row, releases it: another machine may do
 *             better. A serial bus has a file lock instead.
 * GAPS        A takeover counts the slots since some gateway was last known to poll the bus.
 * TIME        A row has the time of its slot, by the site's clock. So two pollers that overlap
 *             write the same row. Nothing is polled until the site has told its time once.
 * STATUS      A device gets a row in modbus_status when its state changes, after a takeover, with
 *             the first poll after a minute, and after five minutes without a poll. If its first
 *             slot is not imminent, it is polled for its status alone, so a fault shows at once.
 * RECORDS     A bus has to end polls. A device that fills too few slots (gateway_share.h) is a part
 *             of it, unless the bus is unreachable. The lease of a dead bus rotates, so a gateway
 *             still reports what it has found for 20 s after its last poll.
 *             A device with `may_be_off` does not fail by being silent.
 * RELOAD      A bus and a device that remain keep their lease, schedule and counters.
 * Thread      See gateway_source.h.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_MODBUS_H
#define CLIENT_GATEWAY_GATEWAY_MODBUS_H

#include "client/gateway/gateway_source.h"

struct gateway_modbus;

extern const struct gateway_source_ops gateway_modbus_ops;

struct gateway_modbus_counts {
    const struct gateway_bus *bus;
    bool polling;
    uint64_t polls, failed, partial;
    uint64_t missed, backed_off; /* See gateway_schedule.h. */
};

/** Get the counters of one of this machine's buses. Returns false if there are no more. Any thread
 * may call it, but not during a change. */
bool gateway_modbus_counts(struct gateway_modbus *modbus, uint32_t at,
                           struct gateway_modbus_counts *ret_counts);

#endif
