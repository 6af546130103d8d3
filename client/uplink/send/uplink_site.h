/*
 * uplink_site.h - the gateway's own site as the source of an uplink (uplink_source.h).
 *
 * After a restore or a recovery, the same log indexes refer to other entries. A source therefore
 * talks only to nodes that have the cluster ID and the recovery generation that it found when it
 * was opened. After such a change all of its requests fail, and it has to be opened again.
 *
 * A rollback of the site's disks changes neither. So the same applies once all connections to the
 * site were lost, which continuity.is_broken shows.
 *
 * Thread   One at a time.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_SITE_H
#define CLIENT_UPLINK_SEND_UPLINK_SITE_H

#include "client/common/protocol/policy.h"
#include "client/uplink/local_site.h"
#include "client/uplink/send/uplink_source.h"

struct uplink_site {
    struct uplink_source source;
    struct millrace *m; /* Owned; NULL while the site is closed. */
    struct continuity continuity;
    struct policy_storage storage;
    char host[REGISTRY_NAME_MAX + 1];
    int64_t offset_ns;     /* The site's time minus this machine's. The caller keeps it current. */
    uint64_t responded_ns; /* When a node last responded, by clk_now_ns(). */
};

/** Connect to the site, and find the storage name of `database`. Errors: ERR_UNAVAILABLE,
 * ERR_DENIED, ERR_TIMEOUT; ERR_NOT_FOUND if the database has no default retention policy. */
MUST_CHECK enum err uplink_site_open(struct uplink_site *site, const struct local_site *nodes,
                                     const char *database);
/** Close the site. It may be zeroed or closed already. */
void uplink_site_close(struct uplink_site *site);

/** Whether `database` now refers to another retention policy. Returns false if the site does not
 * respond. */
bool uplink_site_has_moved(struct uplink_site *site, const char *database);

/** Take note of the site's feature level, which a connection reports only when it is opened. */
void uplink_site_note_level(struct uplink_site *site, uint32_t level);

#endif
