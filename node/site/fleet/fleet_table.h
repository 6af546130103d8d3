/*
 * fleet_table.h - what the meta leader knows of the sites that send to this one. It does no I/O.
 *
 * There is a row for each source in the registry, unless that is superseded. Reports are only in
 * memory. What a new leader needs in order to miss a site is also in a *record*, which is stored.
 *
 * EXPECTED A site that has never connected has no source. So there is also a row for each client
 *          that is bound to the tag `site`, whose value no source has, and none of whose tokens was
 *          ever used. Other bound clients, and those of dismissed sites, have used theirs.
 * SILENCE  It is measured with the leader's steady clock, and the record has its length so far. So
 *          neither a wrong clock nor the time in which the center was down counts. A new leader
 *          goes on reporting the silent sites, and waits before it reports another, since uplinks
 *          need some time to reconnect.
 * WEAR     The record is stored when a version changes or a site falls silent or returns, and four
 *          times on the way to that, or hourly. A center with N sites pauses for N seconds, up to
 *          half an hour, between two writes.
 * BYTES    See "Fleet" in docs/internals/formats.md.
 * Memory   At most FLEET_SUMMARY_MAX bytes and a row for each of REGISTRY_SOURCES_MAX sources.
 * Thread   One at a time. It reads no clock.
 */
#ifndef NODE_SITE_FLEET_FLEET_TABLE_H
#define NODE_SITE_FLEET_FLEET_TABLE_H

#include "client/common/protocol/access.h"
#include "client/common/protocol/fleet_wire.h"
#include "client/common/protocol/registry.h"
#include "node/settings/options.h"

enum {
    FLEET_TABLE_VERSION = 1,
    FLEET_TABLE_CONNECTED_MS = 10000, /* A contact shows a connection for this long. */
    /* An uplink retries at least once a minute, and may need a timeout to notice a failover. */
    FLEET_TABLE_RECONNECT_MS = 120000,
};

struct fleet_site {
    uint64_t id;
    /* Borrowed until the registry changes. It is NULL for an expected site. */
    const struct registry_source *source;
    const struct access_client *client; /* Borrowed from the table's clients; else NULL. */
    uint64_t counter;                   /* That of the source's last claim. */
    int64_t contact_s;                  /* The site's time at its last frame; 0: unknown. */
    int64_t heard_ms; /* The steady time at which its silence began, which may be negative. */
    uint64_t connected_until_ms;
    uint64_t patience_ms;
    bool is_silent;
    uint8_t version_size;
    char version[FLEET_WORD_MAX];
    bool has_lag;
    int64_t lag_s, backlog_rows;
    struct bytes summary; /* Owned, and valid. Empty: there is none. */
    struct {
        int64_t contact_s, quiet_ms;
        bool is_silent, is_current;
    } stored; /* What the record has. `is_current`: it has this site and its version. */
};

/** A zeroed struct is empty and valid. */
struct fleet_table {
    struct fleet_site *sites; /* Owned, and sorted by ID. */
    uint32_t count, capacity;
    uint64_t started_ms, stored_ms;
    struct access clients; /* Owned: the snapshot that the table has followed. */
};

void fleet_table_fini(struct fleet_table *table);

/** Replace the table with a record, which may be empty. Call fleet_table_follow() next. After
 * ERR_CORRUPT, ERR_VERSION or ERR_NO_MEMORY, the table is empty. */
MUST_CHECK enum err fleet_table_start(struct fleet_table *table, struct slice record,
                                      uint64_t now_ms);

/** Add and remove rows, after the registry or the clients may have changed. A new claim counts as a
 * contact. After ERR_NO_MEMORY, some rows are missing. */
MUST_CHECK enum err fleet_table_follow(struct fleet_table *table, const struct registry *registry,
                                       const struct access *clients, uint64_t now_ms);

/** Take a contact, unless its source has no row. `time_s` is the site's time, or 0. */
void fleet_table_note(struct fleet_table *table, const struct fleet_contact *contact,
                      uint64_t now_ms, int64_t time_s);

/** Decide which sites are silent. Returns whether the record should be stored now. */
bool fleet_table_check(struct fleet_table *table, const struct options_fleet *options,
                       uint64_t now_ms);

void fleet_table_put_record(const struct fleet_table *table, uint64_t now_ms, struct bytes *out);
/** The record of that time has been proposed. */
void fleet_table_stored(struct fleet_table *table, uint64_t now_ms);

/** The name of a site: the value of its tag, or else its gateway's host. It is borrowed. */
struct slice fleet_table_name(const struct fleet_site *site);

static inline bool fleet_table_is_refused(const struct fleet_site *site)
{
    return site->source != NULL && site->source->state != REGISTRY_ACTIVE;
}

static inline bool fleet_table_is_connected(const struct fleet_site *site, uint64_t now_ms)
{
    return now_ms < site->connected_until_ms;
}

#endif
