/*
 * fleet_view.h - the table of a fleet for people: the response to FLEET, and the silent sites as
 * problems of the center.
 *
 * TEXTS    A site chooses its texts. Here they become valid UTF-8, without the characters that
 *          control a terminal or the direction of a line.
 * PRIVACY  Any reader sees the subject of a problem, so that names only the ID of the source.
 * Thread   One at a time. The table must have followed the present registry.
 */
#ifndef NODE_SITE_FLEET_FLEET_VIEW_H
#define NODE_SITE_FLEET_FLEET_VIEW_H

#include "client/common/monitoring/problem.h"
#include "node/site/fleet/fleet_table.h"

enum {
    FLEET_VIEW_PAGE_BYTES = 256 * 1024, /* A page ends with the site that exceeds this. */
    FLEET_VIEW_SILENT_MAX = 32,         /* Further silent sites are one problem. */
};

/** Append the sites whose IDs follow `after`, as {"sites": [...], "next": ID or null}. */
void fleet_view_put_page(const struct fleet_table *table, uint64_t after, uint64_t now_ms,
                         struct bytes *out);

/** Add a finding for each of the sites that have fallen silent last, and one for the others. */
void fleet_view_add_findings(const struct fleet_table *table, json_t *list);

#endif
