/*
 * gateway_link.h - the connection to one Modbus bus, through libmodbus. It can only read.
 *
 * It connects when a request needs it, and has one request in flight at a time.
 *
 * LATE     A late response must not pass for that of the next request.
 *          TCP   After a timeout or an invalid response, the connection is closed.
 *          RTU   Frames have no transaction id. The link waits for another timeout, and flushes
 *                its input before each request. It also discards the first response of a unit
 *                after one that did not arrive, waits once more, and repeats the request.
 * SILENCE  libmodbus leaves none between frames, so the link waits 3.5 characters plus `pause`.
 * RETRY    A request is repeated once after an invalid response, or if the device had closed an
 *          idle connection. It is not repeated after a timeout.
 * LOCK     A serial port is locked with flock() while it is open.
 * Thread   One at a time. Calls block.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_LINK_H
#define CLIENT_GATEWAY_GATEWAY_LINK_H

#include "client/gateway/gateway_poll.h"

struct gateway_link;

/** Called before each request. Wait until clk_now_ns() reaches `until_ns`, and then say whether the
 * request may be sent. */
typedef bool (*gateway_link_gate_fn)(void *ctx, uint64_t until_ns);

/** `bus` is borrowed until gateway_link_free(). NULL: there is no memory. */
struct gateway_link *gateway_link_new(const struct gateway_bus *bus, gateway_link_gate_fn gate,
                                      void *ctx);
/** NULL is allowed. */
void gateway_link_free(struct gateway_link *link);

/** A gateway_read_fn, whose context is the link. */
enum gateway_outcome gateway_link_read(void *ctx, uint8_t unit,
                                       const struct gateway_request *request, uint16_t *ret_words);

/** Close the connection, if there is one. Many devices accept only a few. */
void gateway_link_close(struct gateway_link *link);

#endif
