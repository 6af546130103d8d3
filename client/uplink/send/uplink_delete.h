/*
 * uplink_delete.h - what a site's tombstone means for the center.
 *
 * A delete cannot simply be replayed: each shard applies it at its own moment, and the center may
 * already have rows that were written after it. So the center deletes, and a *refill* then sends
 * the rows that match now, from all shards. Usually there are none.
 *
 * RANGE    It begins no earlier than the site's cutoff. The site cannot refill older rows, and a
 *          delete there must not remove the years that only the center keeps.
 * TABLES   Those that the uplink does not send are left out.
 * ROWS     A set of rows, from a delete with conditions on fields, names series by the ids of one
 *          shard. It is widened to its range of time, and to the series whose tags each have a
 *          value that one of those series has. The refill has to restore the rows in between, so
 *          the center spares those that are about to expire at the site.
 *
 * Thread   The sender's.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_DELETE_H
#define CLIENT_UPLINK_SEND_UPLINK_DELETE_H

#include "client/uplink/send/uplink_source.h"
#include "client/uplink/uplink_config.h"
#include "storage/block/tombstone.h"

/** Zeroed is empty and valid. */
struct uplink_delete {
    bool is_empty;              /* The center has nothing to delete; only `original` is valid. */
    bool only_refills;          /* All its series no longer exist, or all its times are spared. */
    bool is_widened;            /* It also deletes rows that the site has kept. */
    struct tombstone tombstone; /* For target_delete(). Its tables and end are the refill's. */
    int64_t first_ns;           /* Of the refill. From here to the tombstone, rows are spared. */
    /* The refill reads the rows that pass `filter`, and these fields; none: all. Both may select
     * more than the center has deleted, but never less. */
    struct bytes filter;
    const char *fields[QUERY_FIELDS_MAX];
    uint32_t field_count;
    struct bytes original;              /* The site's tombstone. */
    struct bytes tables, choice, names; /* What the other members borrow from. */
};

/** Replace `plan` with that for a valid tombstone. Rows before `lasting_ns` may expire before a
 * refill has sent them. The errors of the source; ERR_NO_MEMORY. */
MUST_CHECK enum err uplink_delete_plan(struct uplink_delete *plan, struct slice tombstone,
                                       const struct uplink_config *config,
                                       struct uplink_source *source, int64_t cutoff_ns,
                                       int64_t lasting_ns);
void uplink_delete_fini(struct uplink_delete *plan);

bool uplink_delete_has_table(const struct uplink_delete *plan, const char *table);

#endif
