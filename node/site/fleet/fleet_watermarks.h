/*
 * fleet_watermarks.h - the meta leader's table of watermarks (client/common/protocol/watermarks.h).
 *
 * There is a row for each active source of the registry. It is closed when its source ceases to be
 * active, and removed once another source has its tag, which then starts from its time.
 *
 * TIMES    A reported watermark never goes back, since a range that is sent again is still there.
 *          Only one that is in doubt is replaced by whatever its site reports next.
 *          It never passes the center's own time, so a clock that is ahead hides no outage. A
 *          gateway that reports none gets an estimate: its last contact, less its lag.
 * WEAR     The table is stored when a row comes or goes, when a site has stopped reporting, and
 *          hourly. Writes pause as those of fleet_table.h do. A new leader starts from that list.
 * Memory   At most twice REGISTRY_SOURCES_MAX rows, and FLEET_WATERMARKS_UPSTREAM_MAX bytes of
 *          upstream watermarks. The earliest closed rows are removed first.
 * Thread   One at a time. It does no I/O, and reads no clock.
 */
#ifndef NODE_SITE_FLEET_FLEET_WATERMARKS_H
#define NODE_SITE_FLEET_FLEET_WATERMARKS_H

#include "client/common/meta/schema_map.h"
#include "client/common/protocol/fleet_wire.h"
#include "client/common/protocol/registry.h"
#include "client/common/protocol/watermarks.h"

enum {
    FLEET_WATERMARKS_UPSTREAM_MAX = 2 * 1024 * 1024,
    FLEET_WATERMARKS_GONE_MS = 5000, /* A site without a contact for this long has stopped. */
};

/** A zeroed struct is empty and valid. */
struct fleet_watermarks {
    struct fleet_watermark *rows; /* Owned, and sorted by ID. */
    uint32_t count, capacity;
    size_t upstream_size; /* That of all rows. */
    bool has_changed;     /* Rows have come or gone since the table was stored. */
    uint64_t stored_ms;
    uint64_t installation; /* The center's. */
};

void fleet_watermarks_fini(struct fleet_watermarks *table);

/** Replace the table with a stored list, which may be empty. Call fleet_watermarks_follow() next.
 * After ERR_CORRUPT or ERR_NO_MEMORY, the table is empty. */
MUST_CHECK enum err fleet_watermarks_start(struct fleet_watermarks *table, struct slice list,
                                           uint64_t installation, uint64_t now_ms);

/** Add, close and remove rows, after the registry or the databases may have changed. After
 * ERR_NO_MEMORY, some rows are missing. */
MUST_CHECK enum err fleet_watermarks_follow(struct fleet_watermarks *table,
                                            const struct registry *registry,
                                            const struct schema_map *map);

/** Take the contact of a source's latest claim. `time_ms` is the center's time, or 0. */
void fleet_watermarks_note(struct fleet_watermarks *table, const struct fleet_contact *contact,
                           uint64_t now_ms, int64_t time_ms);

/** Append the list for a database or, if `storage` is empty, for all. Upstream watermarks and then
 * whole rows are left out so that it has at most `size_max` bytes. */
void fleet_watermarks_put(const struct fleet_watermarks *table, struct slice storage,
                          size_t size_max, struct bytes *out);

bool fleet_watermarks_is_due(const struct fleet_watermarks *table, uint64_t now_ms);
/** The list of that time has been proposed. */
void fleet_watermarks_stored(struct fleet_watermarks *table, uint64_t now_ms);

#endif
