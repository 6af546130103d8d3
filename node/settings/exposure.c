#include "node/settings/exposure.h"

#include <string.h>
#include <unistd.h>

#include "client/common/net/local_addresses.h"

static bool has_file(const char *dir, const char *name)
{
    char path[OPTIONS_PATH_MAX + sizeof "/" EXPOSURE_FILE];

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

bool exposure_is_inherited(const char *data_dir)
{
    return has_file(data_dir, "epoch") && !has_file(data_dir, EXPOSURE_FILE);
}

/* The first host in cluster.nodes that is not on loopback, or NULL. */
static const char *find_network_host(const struct options *options)
{
    for (uint32_t i = 0; i < options->cluster.node_count; i++) {
        const char *host = options->cluster.nodes[i].host;

        if (local_addresses_kind(host) != LOCAL_ADDRESSES_LOOPBACK &&
            strcmp(host, "localhost") != 0)
            return host;
    }
    return NULL;
}

void exposure_choose(struct options *options, const struct options_node *own, bool declines_access,
                     bool is_inherited)
{
    const char *host = "0.0.0.0";

    if (options->access.required || (declines_access && find_network_host(options) != NULL)) {
        options->listen.exposure = OPTIONS_CHOSEN;
    } else if (is_inherited) {
        options->listen.exposure = OPTIONS_INHERITED;
    } else {
        options->listen.exposure = OPTIONS_LOOPBACK;
        host =
            local_addresses_kind(own->host) == LOCAL_ADDRESSES_LOOPBACK ? own->host : "127.0.0.1";
    }
    (void)snprintf(options->listen.host, sizeof options->listen.host, "%s", host);
}

enum err exposure_check(const struct options *options)
{
    const char *host = find_network_host(options);

    if (options->listen.exposure != OPTIONS_LOOPBACK || host == NULL)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "cluster.nodes lists %s, but a node without authentication listens only on "
                   "loopback; set access.required: true, or open all data to the network with "
                   "listen.host: 0.0.0.0",
                   host);
}

enum err exposure_save(const struct disk *disk, const struct options *options)
{
    const char *dir = options->node.data_dir;
    enum err err;

    if (options->listen.exposure == OPTIONS_INHERITED || has_file(dir, EXPOSURE_FILE))
        return ERR_OK;
    err = disk_replace(disk, dir, EXPOSURE_FILE, "", 0);
    /* An upgraded node must start on a full disk too. It has the file after a later start. */
    return err == ERR_DISK_FULL && has_file(dir, "epoch") ? ERR_OK : err;
}
