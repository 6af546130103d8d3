/*
 * cli_site.h - a site of real nodes on this machine, kept in one directory.
 *
 *     DIR/site.json               the options of `millrace local up`, and the nodes added since
 *     DIR/settings.yaml           the user's, if any: further sections for all nodes
 *     DIR/nodeN/millraced.yaml    written at each start
 *     DIR/nodeN/millraced.log     what the node wrote to standard error
 *     DIR/nodeN/pid               process id, and when that process started
 *     DIR/nodeN/data/             the node's data
 *
 * Node N, from 0, has server id N + 1 and listens on loopback: base + 10 N native, + 1 HTTP,
 * + 2 peers, + 3 admin. A node that was removed from the site keeps its number and its directory.
 * Only the MQTT port can have another address.
 *
 * PIDS    A pid file outlives its process, and the number may be given to another one. So the file
 *         has the process' start time too (field 22 of /proc/PID/stat), and a process is signalled
 *         only if both agree.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_SITE_H
#define CLIENT_CLI_ADMIN_CLI_SITE_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

enum {
    CLI_SITE_FOUNDERS_MAX = 9,
    CLI_SITE_NODES_MAX = 100, /* Numbers that can be used, by members and by removed nodes. */
    CLI_SITE_PATH_MAX = 1024,
};

struct cli_site {
    char dir[CLI_SITE_PATH_MAX];     /* Absolute path of the site's directory. */
    char program[CLI_SITE_PATH_MAX]; /* Path of millraced. */
    uint32_t nodes;                  /* All that were created, with the removed ones. */
    uint32_t added;                  /* Those of them that came after the founding. */
    uint32_t shards, workers;
    uint16_t base_port;
    uint16_t mqtt_port;               /* That of node 0; 0: the nodes have none. */
    char mqtt_host[INET6_ADDRSTRLEN]; /* Empty: as the settings say, by default loopback. */
    bool removed[CLI_SITE_NODES_MAX];
};

/** A node's native port. Its HTTP, peer and admin ports follow. */
static inline unsigned cli_site_port(const struct cli_site *site, uint32_t node)
{
    return site->base_port + 10 * node;
}

/** A node's MQTT port; 0: it has none. */
static inline unsigned cli_site_mqtt_port(const struct cli_site *site, uint32_t node)
{
    return site->mqtt_port == 0 ? 0 : site->mqtt_port + 10 * node;
}

/** Make `dir` absolute and find millraced: from $MILLRACED, else next to this program.
 * ERR_NOT_FOUND. */
MUST_CHECK enum err cli_site_init(struct cli_site *site, const char *dir);
/** Write and read DIR/site.json. ERR_NOT_FOUND: there is no site in DIR; ERR_IO, ERR_INVALID. */
MUST_CHECK enum err cli_site_save(const struct cli_site *site);
MUST_CHECK enum err cli_site_load(struct cli_site *site);

/** Format the addresses of as many members as a client accepts: "127.0.0.1:7400,127.0.0.1:7410".
 * The text is empty if `only_running` leaves none. */
void cli_site_addresses(const struct cli_site *site, bool only_running,
                        char out[CLI_SITE_PATH_MAX]);

/** Start a node. ERR_BUSY: it runs already; ERR_IO. */
MUST_CHECK enum err cli_site_start(const struct cli_site *site, uint32_t node);
/** The node's process id; 0: it does not run. */
pid_t cli_site_pid(const struct cli_site *site, uint32_t node);
/** Send a signal to a node. ERR_NOT_FOUND: it does not run. */
MUST_CHECK enum err cli_site_signal(const struct cli_site *site, uint32_t node, int number);
/** Wait until the node has ended. False: it still runs after `timeout_ms`. */
bool cli_site_wait_gone(const struct cli_site *site, uint32_t node, uint32_t timeout_ms);

/** Get the path of a node's file, such as "millraced.log". */
void cli_site_path(const struct cli_site *site, uint32_t node, const char *name,
                   char out[CLI_SITE_PATH_MAX]);

/** Whether DIR/settings.yaml has changed since a node was last started. */
bool cli_site_has_old_settings(const struct cli_site *site, uint32_t node);

#endif
