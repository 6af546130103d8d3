/*
 * rejoin_heard.c - which other nodes this one has never heard of: kept in the file "unheard".
 *
 * A node that finds its log empty is new, or has lost its disk. Only in the second case are there
 * votes and acknowledgements that it has forgotten, and the nodes that got them know of it. So a
 * node that starts for the first time writes down, before its groups start, which others it has
 * never heard of. It takes one off that list, durably, before the first message from that one
 * counts. Without the file all others were heard. So were all that cluster.nodes does not list,
 * since only founders start without being added. rejoin_first.c in node/cluster/repair asks them.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/fetch.h"
#include "node/cluster/repair/state/membership_file.h"
#include "node/cluster/repair/state/rejoin_state.h"
#include "node/worker/worker.h"
#include "storage/base/crc32c.h"
#include "storage/base/log_line.h"
#include "storage/base/rand.h"

#define UNHEARD_FILE "unheard"

enum {
    /* Pause between two lines in the log about a file that cannot be written. */
    TELL_MS = 60000,
    UNHEARD_SIZE_MAX = 1024, /* Bytes of the file: a line for each node, and the checksum. */
    SUM_SIZE = 10,           /* Bytes of the checksum's line. */
    PATH_SIZE = 4096,
};

static_assert(OPTIONS_NODES_MAX < 64, "a bit for each");

/* Unlike a slot, it never passes to another node while this one runs. */
int rejoin_heard_index(const struct rejoin *rejoin, uint64_t server)
{
    const struct options *options = &rejoin->node->options;

    for (uint32_t i = 0; i < options->cluster.node_count; i++)
        if (options->cluster.nodes[i].id == server)
            return (int)i;
    return -1;
}

/* ---- The file ------------------------------------------------------------------------------ */

/* Make the last line, which has the checksum of the lines before it, such as "1\n3\n". */
static void put_sum(const char *text, size_t size, char ret_sum[SUM_SIZE + 1])
{
    (void)snprintf(ret_sum, SUM_SIZE + 1, "x%08" PRIx32 "\n", crc32c(0, text, size));
}

/* If the file is damaged, assume that all other nodes were heard: that is the safe side. */
static uint64_t bits_of(const struct rejoin *rejoin, const char *text, size_t size)
{
    char sum[SUM_SIZE + 1];
    const char *at = text;
    uint64_t bits = 0;

    if (size < SUM_SIZE)
        return 0;
    put_sum(text, size - SUM_SIZE, sum);
    if (strcmp(sum, text + size - SUM_SIZE) != 0)
        return 0;
    while (at < text + size - SUM_SIZE) {
        char *end;
        int index = rejoin_heard_index(rejoin, strtoull(at, &end, 10));

        if (index >= 0)
            bits |= UINT64_C(1) << index;
        at = end + 1;
    }
    return bits;
}

enum err rejoin_heard_open(struct rejoin *rejoin)
{
    const struct node *node = rejoin->node;
    char path[PATH_SIZE];
    uint8_t *bytes;
    size_t size;
    enum err err;

    do
        rand_entropy(&rejoin->first.start, sizeof rejoin->first.start);
    while (rejoin->first.start == 0);
    (void)snprintf(path, sizeof path, "%s/" UNHEARD_FILE, node->options.node.data_dir);
    err = disk_read_all(node->disk, path, UNHEARD_SIZE_MAX, &bytes, &size);
    if (err == ERR_OK) {
        atomic_store(&rejoin->first.unheard, bits_of(rejoin, (const char *)bytes, size));
        free(bytes);
    } else if (err != ERR_NO_MEMORY && err != ERR_NO_FILES) {
        if (err != ERR_NOT_FOUND)
            log_warn("failed to read the list of nodes not yet seen; assuming that all have run "
                     "before: %s",
                     err_detail());
        err = ERR_OK;
    }
    return err;
}

static enum err save_unheard(const struct node *node, uint64_t bits)
{
    const struct disk *disk = node->disk;
    const char *dir = node->options.node.data_dir;
    char text[UNHEARD_SIZE_MAX] = "", path[PATH_SIZE];
    size_t used = 0;
    enum err err;

    if (bits == 0) {
        (void)snprintf(path, sizeof path, "%s/" UNHEARD_FILE, dir);
        err = disk->remove(disk->ctx, path);
        /* An attempt before may have removed it, and failed to sync. */
        return err == ERR_OK || err == ERR_NOT_FOUND ? disk->sync_dir(disk->ctx, dir) : err;
    }
    for (uint32_t i = 0; i < node->options.cluster.node_count; i++)
        if ((bits >> i & 1) != 0)
            used += (size_t)snprintf(text + used, sizeof text - used, "%" PRIu64 "\n",
                                     node->options.cluster.nodes[i].id);
    put_sum(text, used, text + used);
    return disk_replace(disk, dir, UNHEARD_FILE, text, used + SUM_SIZE);
}

static bool is_unheard(const struct rejoin *rejoin, int at)
{
    return at >= 0 && (atomic_load(&rejoin->first.unheard) >> at & 1) != 0;
}

/* The worker waits for the disk here, but only once for each other node. */
bool rejoin_hear(struct rejoin *rejoin, uint64_t server)
{
    int at;
    enum err err = ERR_OK;

    if (atomic_load_explicit(&rejoin->first.unheard, memory_order_relaxed) == 0)
        return true;
    at = rejoin_heard_index(rejoin, server);
    if (!is_unheard(rejoin, at))
        return true;
    (void)pthread_mutex_lock(&rejoin->lock);
    if (is_unheard(rejoin, at)) {
        uint64_t bits = atomic_load(&rejoin->first.unheard) & ~(UINT64_C(1) << at);

        err = save_unheard(rejoin->node, bits);
        if (err == ERR_OK)
            atomic_store(&rejoin->first.unheard, bits);
    }
    (void)pthread_mutex_unlock(&rejoin->lock);
    if (err != ERR_OK)
        log_every(TELL_MS, LOG_ERROR,
                  "ignoring messages from node %" PRIu64
                  " until its first contact can be saved to disk: %s",
                  server, err_detail());
    return err == ERR_OK;
}

struct fetch_known rejoin_known(struct rejoin *rejoin, uint64_t server, uint64_t start)
{
    int at = rejoin_heard_index(rejoin, server);
    struct fetch_known known = {.start = rejoin->first.start};

    if (atomic_load(&rejoin->first.abstains))
        return (struct fetch_known){0};
    (void)pthread_mutex_lock(&rejoin->lock);
    known.begins =
        rejoin_holds(rejoin) || (at >= 0 && start != 0 && rejoin->first.with[at] == start);
    known.knows = !rejoin_holds(rejoin) && !is_unheard(rejoin, at);
    (void)pthread_mutex_unlock(&rejoin->lock);
    return known;
}

/* ---- The first start ------------------------------------------------------------------------- */

void rejoin_hold(struct rejoin *rejoin, bool has_state)
{
    const struct node *node = rejoin->node;

    rejoin->first.has_state = has_state;
    rejoin->first.joins = !has_state && (node->options.cluster.join || node->site_id != 0);
    rejoin->first.recalled = rejoin->first.joins && node->site_id == 0 &&
                             membership_file_load(node->disk, &node->options) == MEMBERSHIP_MEMBER;
    atomic_store(&rejoin->first.abstains, rejoin->first.joins);
    atomic_store(&rejoin->first.holds, true);
    rejoin->first.begin_ms = worker_now_ms();
    (void)snprintf(rejoin->first.what, sizeof rejoin->first.what, "the log is empty");
}

bool rejoin_holds(const struct rejoin *rejoin)
{
    return atomic_load(&rejoin->first.holds);
}

enum err rejoin_check_held(struct rejoin *rejoin)
{
    enum err err;

    if (!rejoin_holds(rejoin))
        return ERR_OK;
    (void)pthread_mutex_lock(&rejoin->lock);
    err = err_set(ERR_UNAVAILABLE, "%s", rejoin->first.what);
    (void)pthread_mutex_unlock(&rejoin->lock);
    return err;
}

enum err rejoin_heard_begin(struct rejoin *rejoin, const uint64_t with[OPTIONS_NODES_MAX])
{
    const struct node *node = rejoin->node;
    uint64_t all = (UINT64_C(1) << node->options.cluster.node_count) - 1;
    uint64_t others = all & ~(UINT64_C(1) << rejoin_heard_index(rejoin, node->server));
    enum err err;

    (void)pthread_mutex_lock(&rejoin->lock);
    err = save_unheard(node, others);
    if (err == ERR_OK) {
        memcpy(rejoin->first.with, with, sizeof rejoin->first.with);
        atomic_store(&rejoin->first.unheard, others);
        atomic_store(&rejoin->first.holds, false);
    }
    (void)pthread_mutex_unlock(&rejoin->lock);
    return err;
}
