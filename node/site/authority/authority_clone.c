/*
 * authority_clone.c - keeps a copy of a node's disk from starting as a second site.
 *
 * A disk in other hardware is a copy, or has moved to the spare machine of an unattended site. Only
 * the original can tell these apart, by responding. If it does not, the node serves, and lists a
 * problem until an operator has run `millrace join`.
 */
#include <inttypes.h>
#include <stdio.h>

#include "client/common/net/clone_probe.h"
#include "client/common/net/hardware.h"
#include "node/site/authority/authority_internal.h"
#include "storage/base/log_line.h"

/* A copy that has started while the original was down has put its own address into its map. Then
 * only member.yaml still has that of the original. */
static bool find_original(const struct authority *authority, char ret_host[OPTIONS_NAME_MAX])
{
    const struct node *node = authority->node;
    const struct options *options = &node->options;
    const struct options_node *listed = &options->cluster.nodes[0];
    struct clone_probe probe = {.listen_host = options->listen.host,
                                .native_port = options->listen.native_port};
    struct site_node own = {0};

    memcpy(probe.key, authority->keyring.node_hash, sizeof probe.key);
    if (members_node(&node->members, node->server, &own) && strcmp(own.host, listed->host) != 0 &&
        clone_probe_finds(&probe, own.host, own.native_port)) {
        (void)snprintf(ret_host, OPTIONS_NAME_MAX, "%s", own.host);
        return true;
    }
    memcpy(ret_host, listed->host, sizeof listed->host);
    return clone_probe_finds(&probe, listed->host, listed->native_port);
}

enum err authority_clone_check(struct authority *authority)
{
    const struct node *node = authority->node;
    const struct options *options = &node->options;
    const struct hardware hardware = hardware_read("");
    enum hardware_match match = hardware_compare(&hardware, options->node.data_dir);
    char host[OPTIONS_NAME_MAX];

    if (match != HARDWARE_SAME && find_original(authority, host)) {
        /* systemd must not retry, or the copy would start as soon as the original restarts. */
        atomic_store(&authority->node->barred, true);
        return err_set(
            ERR_INVALID,
            "%s is a copy of the disk of node %" PRIu64 ", which is running at %s. Run "
            "millrace join TOKEN --set-aside, or millrace init --set-aside for a new site",
            options->node.data_dir, node->server, host);
    }
    if (match == HARDWARE_UNRECORDED &&
        hardware_record(&hardware, options->node.data_dir) != ERR_OK)
        log_warn("failed to record this machine's hardware; the next start retries: %s",
                 err_detail());
    authority->has_moved = match == HARDWARE_DIFFERENT;
    if (authority->has_moved)
        log_warn("%s was set up on another machine; if it has moved here, run millrace join",
                 options->node.data_dir);
    return ERR_OK;
}
