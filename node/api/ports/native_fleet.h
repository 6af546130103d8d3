/*
 * native_fleet.h - tells the meta leader which uplinks are connected, and passes their reports on
 * (client/common/protocol/fleet_wire.h).
 *
 * A connection stands for the source that the registry has granted it last, so a site can report
 * only for itself. Any frame proves that it is alive, and an idle uplink pings. So
 * contact costs the link nothing, and the uplink never waits for the meta leader.
 *
 * LIMITS   Each worker sends one request every two seconds, with at most 1 MiB of summaries. A
 *          connection that ends before its summary was sent adds one.
 * Memory   Such a connection keeps its last summary and watermarks, since a new leader needs them.
 * Thread   The worker's.
 */
#ifndef NODE_API_PORTS_NATIVE_FLEET_H
#define NODE_API_PORTS_NATIVE_FLEET_H

#include "client/common/protocol/fleet_wire.h"

struct native_conn;
struct native_server;

/** A member of each server. A zeroed struct is valid. */
struct native_fleet {
    struct native_source *sources; /* Owned by their connections. */
    uint64_t epoch;                /* From the leader's last response. */
    uint64_t round_ms;             /* When the next request is due. */
    bool is_in_flight;
};

/** Keep the release that a client's agent string names. */
void native_fleet_handshake(struct native_conn *conn, struct slice agent);
/** The meta leader has responded to this FRAME_REGISTRY of an open connection. */
void native_fleet_registered(struct native_conn *conn, struct slice request, struct slice response);
/** A frame has arrived on a connection. */
void native_fleet_heard(struct native_conn *conn);
/** Serve SITE_REPORT, which gets a response only if it is refused. */
void native_fleet_report(struct native_conn *conn, uint64_t number, struct slice payload);
/** The same for PROGRESS. */
void native_fleet_progress(struct native_conn *conn, uint64_t number, struct slice payload);
/** Check a FLEET request. A reader may see the watermarks of its database. ERR_DENIED. */
MUST_CHECK enum err native_fleet_check(const struct native_conn *conn, struct slice payload);
/** Free the source of a connection, if it has one. */
void native_fleet_leave(struct native_conn *conn);
void native_fleet_tick(struct native_server *server, uint64_t now_ms);

#endif
