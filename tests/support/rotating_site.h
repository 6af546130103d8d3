/*
 * rotating_site.h - the CAs of a managed site through many rotations, and its directories.
 *
 * Thread   The test's.
 */
#ifndef TESTS_SUPPORT_ROTATING_SITE_H
#define TESTS_SUPPORT_ROTATING_SITE_H

#include <stdio.h>

#include "client/common/net/site_directory.h"
#include "storage/base/check.h"

enum { ROTATING_SITE_CAS_MAX = SITE_CA_CROSS_KEPT + 2 };

struct rotating_site {
    struct site_key key;
    struct bytes records[ROTATING_SITE_CAS_MAX]; /* The oldest comes first. */
};

static inline void rotating_site_init(struct rotating_site *site, uint32_t ca_count)
{
    *site = (struct rotating_site){.key.bytes = {7}};
    for (uint32_t i = 0; i < ca_count; i++)
        CHECK(site_ca_rotate(&site->key, "hq",
                             i > 0 ? bytes_slice(&site->records[i - 1]) : (struct slice){0},
                             SITE_CA_CROSS_KEPT, &site->records[i]) == ERR_OK);
}

static inline void rotating_site_fini(struct rotating_site *site)
{
    for (uint32_t i = 0; i < ROTATING_SITE_CAS_MAX; i++)
        bytes_fini(&site->records[i]);
}

/** What a node sends that has CA number `ca`. In each version, the one member has another
 * address. */
static inline struct site_directory rotating_site_directory(const struct rotating_site *site,
                                                            uint32_t ca, uint32_t version)
{
    static struct site_map map = {.site = 1, .node_count = 1};
    struct site_directory directory;

    map.version = version;
    map.nodes[0] = (struct site_node){.id = 1, .native_port = 7400, .key = {1}};
    (void)snprintf(map.nodes[0].host, SITE_HOST_MAX, "node-%u", version);
    CHECK(site_directory_describe(&directory, bytes_slice(&site->records[ca])) == ERR_OK);
    site_directory_set_members(&directory, &map, 0);
    return directory;
}

#endif
