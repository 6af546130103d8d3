/*
 * gateway_lease.h - which machine may poll a bus or run an uplink, and the site's time.
 *
 * Every machine runs the gateway with the same file. The site grants the lease of a name to one of
 * them at a time. A thread requests and renews all leases in the background, and connects to the
 * site whenever it has to, so no function here waits for the site.
 *
 * A lease belongs to a database, and the site grants it only to a client that may do the work.
 * The thread logs when a lease is denied, and when this gateway stands by. A lease for one machine
 * has no standby, so another holder means that two machines have the same name.
 *
 * Thread   The functions gateway_leases_*() on the main thread; the others on any.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_LEASE_H
#define CLIENT_GATEWAY_GATEWAY_LEASE_H

#include "client/common/protocol/flow.h"
#include "client/uplink/local_site.h"

enum { GATEWAY_LEASE_NAME_MAX = 255, GATEWAY_LEASES_MAX = 256 };

struct gateway_leases;

struct gateway_lease {
    const char *label;   /* For the log, such as "uplink=hq". If it is empty, nothing is logged. */
    const char *name;    /* This and `machine` have 1 to GATEWAY_LEASE_NAME_MAX bytes. */
    const char *machine; /* The only machine that may hold it, or NULL for any. */
    const char *database;
};

enum gateway_lease_state {
    GATEWAY_LEASE_HELD,
    GATEWAY_LEASE_KEPT,  /* The site is down, and this was the last holder; see lease_holder.h. */
    GATEWAY_LEASE_TAKEN, /* Another gateway does the work. */
    GATEWAY_LEASE_IDLE,  /* No gateway is known to do it. */
};

/** Begin to request `count` leases, which are numbered from 0. With none, only follow the site's
 * time. The arguments are copied. An unreachable site is no error. */
MUST_CHECK enum err gateway_leases_start(const struct local_site *site,
                                         const struct gateway_lease *all, uint32_t count,
                                         struct gateway_leases **ret_leases);
/** Replace the site and the leases, while no other thread uses their numbers. The time stays known,
 * and a lease that remains is not interrupted. The others expire. ERR_NO_MEMORY changes nothing. */
MUST_CHECK enum err gateway_leases_change(struct gateway_leases *leases,
                                          const struct local_site *site,
                                          const struct gateway_lease *all, uint32_t count);
/** Release all leases, end the thread, and free. NULL is allowed. */
void gateway_leases_stop(struct gateway_leases *leases);

/** Make a record for each lease of this process that it cannot get until an operator acts. `host`
 * names this gateway. */
void gateway_lease_flows(const char *host, flow_fn take, void *ctx);

/** Complete the record of the work that a lease covers, whose `quiet_ms` is this gateway's own. It
 * is on standby only while another gateway is known to hold the lease, and a success from
 * before that does not count. Returns its state. */
enum gateway_lease_state gateway_lease_describe(struct gateway_leases *leases, uint32_t at,
                                                struct flow *flow);

/** Whether this machine holds the lease now. Cheap enough to call before each request. */
bool gateway_lease_held(struct gateway_leases *leases, uint32_t at);
enum gateway_lease_state gateway_lease_state(struct gateway_leases *leases, uint32_t at);

/** Release a lease, and leave it to other machines for a few seconds before requesting it again.
 * gateway_lease_held() is false from this call on. */
void gateway_lease_release(struct gateway_leases *leases, uint32_t at);

/** Get the site's time, in ns since 1970. It keeps running while the site is unreachable. Returns
 * false if the site has not reported it yet. */
bool gateway_lease_time(struct gateway_leases *leases, int64_t *ret_ns);

#endif
