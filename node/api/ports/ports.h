/*
 * ports.h - the table of the ports on which a node serves clients.
 *
 * Each row names a function that every worker calls once at startup, in the order of the table. If
 * the port is enabled on that worker, the function creates the port's state, starts listening, and
 * registers the state as a part (node/worker/part.h). Otherwise it does nothing. From then on, the
 * worker calls the port only through its hooks. On a large node, the workers that own shards listen
 * only for administrators (node_takes_clients()).
 *
 * Errors   ERR_IO, which names the address and reason, and ERR_NO_MEMORY. The node then fails to
 *          start.
 * Thread   The worker's.
 */
#ifndef NODE_API_PORTS_PORTS_H
#define NODE_API_PORTS_PORTS_H

#include "node/worker/worker.h"

#define PORT_TABLE(X)                                                                     \
    X(native_open)          /* listen.native_port, and listen.admin_socket on worker 0 */ \
    X(http_port_open)       /* listen.http_port */                                        \
    X(http_port_open_admin) /* listen.admin_port, on worker 0 */                          \
    X(line_udp_open)        /* udp.port, on the last worker */                            \
    X(line_tcp_open)        /* tcp.port */                                                \
    X(mqtt_port_open)       /* mqtt.port (node/write/mqtt/mqtt_port.h) */

#define PORT_DECLARATION(open) MUST_CHECK enum err open(struct worker *worker);
PORT_TABLE(PORT_DECLARATION)

#endif
