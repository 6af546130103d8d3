/*
 * gateway_lease.h - which machine may poll a bus or run an uplink, and the site's time.
 *
 * Every machine runs the gateway with the same file. The site grants the lease of a name to one of
 * them at a time. A thread requests and renews all leases in the background, and connects to the
 * site whenever it has to, so no function here waits for the site.
 *
 * Thread   gateway_leases_start() and gateway_leases_stop() on the main thread; the others on any.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_LEASE_H
#define CLIENT_GATEWAY_GATEWAY_LEASE_H

#include "client/gateway/config/gateway_site.h"

enum { GATEWAY_LEASE_NAME_MAX = 255, GATEWAY_LEASES_MAX = 256 };

struct gateway_leases;

/** Begin to request `count` leases, which are numbered from 0. With none, only follow the site's
 * time. `site` and the names are borrowed until the stop. An unreachable site is no error. */
MUST_CHECK enum err gateway_leases_start(const struct gateway_site *site, const char *const *names,
                                         uint32_t count, struct gateway_leases **ret_leases);
/** Release all leases, end the thread, and free. NULL is allowed. */
void gateway_leases_stop(struct gateway_leases *leases);

/** Whether this machine holds the lease now. Cheap enough to call before each request. */
bool gateway_lease_held(struct gateway_leases *leases, uint32_t at);

/** Release a lease, and leave it to other machines for a few seconds before requesting it again.
 * gateway_lease_held() is false from this call on. */
void gateway_lease_release(struct gateway_leases *leases, uint32_t at);

/** The site's time, in ns since 1970. It keeps running while the site is unreachable. False: the
 * site has not told it yet. */
bool gateway_lease_time(struct gateway_leases *leases, int64_t *ret_ns);

#endif
