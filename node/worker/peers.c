#include "node/worker/peers.h"

#include "replication/link/link_book.h"

struct charter peers_charter(const struct options *options)
{
    struct charter charter = {.shards = options->cluster.shards,
                              .producers_max = options->storage.producers_max};

    for (uint32_t i = 0; i < options->cluster.node_count; i++)
        charter_add_node(&charter, options->cluster.nodes[i].id);
    return charter;
}

uint32_t peers_refused(const struct node *node, bool begun)
{
    uint32_t count = 0;

    for (uint32_t i = 0; node->book != NULL && i < node->options.cluster.node_count; i++) {
        struct link_difference difference;

        if (!link_book_differs(node->book, node->options.cluster.nodes[i].id, &difference) ||
            (begun && !difference.begun))
            continue;
        (void)err_set(ERR_INVALID, "%s", difference.text);
        count++;
    }
    return count;
}
