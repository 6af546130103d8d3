/*
 * uplink_delete.h - what a site's tombstone means for the center.
 *
 * A delete cannot simply be replayed: each shard applies it at its own moment, and the center may
 * already have rows that were written after it. So the center deletes, and a *refill* then sends
 * the rows that match now, from all shards. Usually there are none.
 *
 * RANGE    It begins no earlier than retention has ever reached at the site. The site cannot refill
 *          older rows, and a delete there must not remove the years that only the center keeps.
 * TABLES   Those that the uplink does not send are left out.
 * ROWS     A set of rows, from a delete with conditions on fields, names series by the ids of one
 *          shard. The plan has their tags, so that the center deletes exactly those rows.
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
    bool only_refills;          /* The site knows none of its series. */
    bool is_partial;            /* Or not all, so the center keeps their rows. */
    struct tombstone tombstone; /* For target_delete(). Its tables and times are the refill's. */
    struct columns series;      /* With a set of rows: the tags of each of its series. */
    /* The refill reads the rows that pass `filter`, and these fields; none: all. Both may select
     * more than the center has deleted, but never less. */
    struct bytes filter;
    const char *fields[QUERY_FIELDS_MAX];
    uint32_t field_count;
    struct bytes original;            /* The site's tombstone. */
    struct bytes tables, rows, names; /* What the other members borrow from. */
};

/** Replace `plan` with that for a valid tombstone. The errors of the source; ERR_NO_MEMORY. */
MUST_CHECK enum err uplink_delete_plan(struct uplink_delete *plan, struct slice tombstone,
                                       const struct uplink_config *config,
                                       struct uplink_source *source, int64_t cutoff_ns);
void uplink_delete_fini(struct uplink_delete *plan);

bool uplink_delete_has_table(const struct uplink_delete *plan, const char *table);

#endif
