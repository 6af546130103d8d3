#include "node/cluster/membership/peer_map.h"

#include <inttypes.h>

/* Whether `later` accounts for every node of `earlier`, and keeps its retired ones retired. That
 * cannot be checked once the list of retired nodes has overflowed. */
static bool descends_from(const struct site_map *later, const struct site_map *earlier)
{
    bool has_forgotten = later->retired_count == SITE_RETIRED_MAX;

    for (uint32_t at = 0; at < earlier->node_count && !has_forgotten; at++) {
        uint64_t id = earlier->nodes[at].id;

        if (site_map_node(later, id) == NULL && !site_map_is_retired(later, id))
            return false;
    }
    for (uint32_t at = 0; at < earlier->retired_count && !has_forgotten; at++) {
        if (!site_map_is_retired(later, earlier->retired[at]))
            return false;
    }
    return true;
}

/* Whether `later` lists a key that `earlier` has dropped. A revoked node stays in the map until its
 * replicas have moved, so its id does not show that. */
static bool revives_key(const struct site_map *later, const struct site_map *earlier)
{
    for (uint32_t at = 0; at < later->node_count; at++)
        if (site_map_had_key(earlier, later->nodes[at].key))
            return true;
    return false;
}

enum err peer_map_compare(const struct peer_map_own *own, const struct site_map *theirs,
                          enum peer_map_verdict *ret_verdict)
{
    const struct site_map *ours = own->map;

    if (theirs->group_count != ours->group_count)
        return err_set(ERR_INVALID, "it has %" PRIu32 " shards, but cluster.shards is %" PRIu32,
                       theirs->group_count - 1, ours->group_count - 1);
    if (own->site != 0 && theirs->site != own->site)
        return err_set(ERR_INVALID, "it is of site %016" PRIx64 ", but this node of %016" PRIx64,
                       theirs->site, own->site);
    /* A site of one node makes its first map itself, so no peer can have it first. */
    if (own->site == 0 && own->has_data && (ours->node_count == 1 || !descends_from(theirs, ours)))
        return err_set(ERR_INVALID, "this node has the data of a site with other founders");
    if (site_map_is_retired(theirs, own->server))
        *ret_verdict = PEER_MAP_RETIRED;
    else if (theirs->version <= ours->version)
        *ret_verdict = PEER_MAP_STALE;
    else if (ours->version != 0 && (!descends_from(theirs, ours) || revives_key(theirs, ours)))
        *ret_verdict = PEER_MAP_DIVERGED;
    else
        *ret_verdict = PEER_MAP_TAKE;
    return ERR_OK;
}

enum err peer_map_check_claim(const struct peer_map_own *own, uint64_t from, uint64_t their_site,
                              uint64_t their_version)
{
    const struct site_map *ours = own->map;
    bool is_impostor;

    if (ours->node_count > 1 || !own->has_data || their_site == 0 ||
        site_map_is_retired(ours, from))
        return ERR_OK;
    /* A node with an older map of the same site adopts the newer one, and its restart history then
     * tells whether it is stale. An established site is not stopped on the word of another site. */
    if (own->site == their_site)
        is_impostor = their_version <= ours->version;
    else
        is_impostor = own->site == 0 || own->founding;
    if (!is_impostor)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "this node runs as a site of its own, but node %" PRIu64
                   " has it as a member of site %016" PRIx64
                   ". Move the data directory away, and start with cluster.join: true",
                   from, their_site);
}
