/*
 * Groups that rejoin (node/cluster/repair/state/rejoin.h): what a replica serves to another node
 * that does, and what it does when it has to rejoin itself.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/fetch.h"
#include "node/cluster/membership/move.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/cluster/replica/replica_internal.h"
#include "replication/raft/group_alone.h"
#include "storage/base/check.h"
#include "storage/base/types.h"

enum {
    OFFER_MS = 20000, /* How long an offered snapshot is kept after its last request. */
    /* How long to wait before rejoining if the leader's log begins too late, since the next
     * leader's log may not. */
    LACKS_MS = 2000,
};

/* ---- Serving other nodes ------------------------------------------------------------------- */

/* Make a new offer. ERR_NOT_FOUND: the log no longer knows the term of the saved state's last
 * entry. */
static enum err make_offer(struct replica *replica)
{
    struct fetch_snapshot snapshot = {0};
    struct buf *configuration = NULL;
    struct bytes state = {0}, bytes = {0};
    enum err err = replica->ops->encode(replica->machine, &state, &snapshot.index);

    if (snapshot.index == 0)
        /* Entry 1 is the first configuration, which does not change the state. */
        snapshot.index = 1;
    if (err == ERR_OK)
        err = group_snapshot_at(replica->group, snapshot.index, &snapshot.term,
                                &snapshot.configuration_index, &configuration);
    if (err == ERR_OK) {
        snapshot.configuration =
            (struct slice){(const char *)configuration->bytes, configuration->size};
        snapshot.state = (struct slice){(const char *)state.data, state.size};
        fetch_put_snapshot(&snapshot, &bytes);
        err = bytes.failed ? err_set(ERR_NO_MEMORY, "a snapshot of %zu bytes", state.size) : ERR_OK;
    }
    buf_unref(configuration);
    bytes_fini(&state);
    if (err != ERR_OK) {
        bytes_fini(&bytes);
        return err;
    }
    bytes_fini(&replica->offer.bytes);
    replica->offer.bytes = bytes;
    replica->offer.hash = key_hash(bytes.data, bytes.size);
    return ERR_OK;
}

static enum err respond_with(struct piece_request *request, const void *bytes, uint32_t size)
{
    request->bytes = buf_new(size);
    if (request->bytes == NULL)
        return err_set(ERR_NO_MEMORY, "%" PRIu32 " bytes of an answer", size);
    memcpy(request->bytes->bytes, bytes, size);
    request->bytes->size = size;
    return ERR_OK;
}

/* Whether the entry can be read: its record is in a log file that still exists, or is not written
 * yet. */
static bool is_readable(const struct replica *replica, uint64_t index, uint64_t saved,
                        uint32_t file)
{
    uint64_t position = group_position(replica->group, index);

    /* The upper half of a position is the number of its file. */
    return position != 0 ? position >> 32 >= file : index > saved;
}

/* A server that needs entries also has to be told the term of the entry before. That is known for
 * entries in the log, and for the last one of the snapshot. */
uint64_t replica_first_readable(const struct replica *replica, const struct group_state *group)
{
    uint64_t low = group->first, high = group->last + 1;
    uint64_t saved = replica_progress(replica).saved;
    uint32_t file, current;

    if (low > 1 && low < high && group->snapshot != low - 1)
        low++;
    log_range(replica->worker->node->log, &file, &current);
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;

        if (is_readable(replica, middle, saved, file))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

static enum err serve_state(struct replica *replica, struct piece_request *request)
{
    struct group_state group;
    struct fetch_state state;
    struct bytes bytes = {0};
    enum err err;

    group_state(replica->group, &group);
    state = (struct fetch_state){.term = group.term, .last = group.last};
    state.lost_log = rejoin_is_lost(replica->worker->node->rejoin, replica->number);
    state.has_map = members_version(&replica->worker->node->members) != 0;
    /* A new leader may need the very replica that is behind to commit its first entry. */
    state.leads = state.has_map && request->piece.number != FETCH_WANTS_ADMISSION ? group.leading
                                                                                  : group.ready;
    state.leads &= !replica->is_arbiter;
    if (replica_runs(replica))
        state.first = replica_first_readable(replica, &group);
    for (uint32_t i = 0; state.leads && !state.has_map && i < group.servers; i++) {
        if (group_stands_by(replica->group, group.peers[i].server))
            state.standing_by |= (uint16_t)(1u << members_rank(&replica->worker->node->members,
                                                               group.peers[i].server));
    }
    if (request->piece.number != FETCH_WANTS_STATE && state.leads) {
        DCHECK(request->piece.kind != FETCH_KIND_STATE ||
               request->piece.number != FETCH_WANTS_ADMISSION ||
               move_admits(&group, request->from));
        err = make_offer(replica);
        if (err != ERR_OK)
            return err;
        state.snapshot_size = replica->offer.bytes.size;
        state.snapshot_hash = replica->offer.hash;
        replica->offer.requested_ms = worker_now_ms();
    }
    fetch_put_state(&state, &bytes);
    err = bytes.failed ? err_set(ERR_NO_MEMORY, "a state")
                       : respond_with(request, bytes.data, (uint32_t)bytes.size);
    bytes_fini(&bytes);
    return err;
}

static enum err serve_snapshot(struct replica *replica, struct piece_request *request)
{
    const struct fetch_piece *piece = &request->piece;
    struct replica_offer *offer = &replica->offer;

    if (offer->bytes.size == 0 || piece->size != offer->bytes.size || piece->hash != offer->hash)
        return err_set(ERR_NOT_FOUND, "group %" PRIu32 " has no snapshot with hash %016" PRIx64,
                       replica->number, piece->hash);
    offer->requested_ms = worker_now_ms();
    return respond_with(request, offer->bytes.data + piece->offset, piece->length);
}

static enum err offer_sealed(struct replica *replica, struct piece_request *request)
{
    uint64_t index = request->piece.number;
    struct group_state state;

    group_state(replica->group, &state);
    if (!state.ready || replica->is_arbiter || index > state.last)
        return err_set(ERR_UNAVAILABLE, "node %" PRIu64 " does not lead, or lacks entry %" PRIu64,
                       state.server, index);
    if (replica_progress(replica).saved >= index)
        return serve_state(replica, request);
    if (index > replica->learner_needs)
        replica->learner_needs = index;
    return err_set(ERR_BUSY, "waiting for the leader, node %" PRIu64 ", to seal", state.server);
}

static enum err serve_known(struct replica *replica, struct piece_request *request)
{
    struct fetch_known known =
        rejoin_known(replica->worker->node->rejoin, request->from, request->piece.number);
    struct bytes bytes = {0};
    enum err err;

    fetch_put_known(&known, &bytes);
    err = bytes.failed ? err_set(ERR_NO_MEMORY, "an answer")
                       : respond_with(request, bytes.data, (uint32_t)bytes.size);
    bytes_fini(&bytes);
    return err;
}

static void respond(struct replica *replica, struct piece_request *request, enum err err)
{
    if (err == ERR_OK)
        router_answer(replica->worker, &request->route);
    else
        router_fail(replica->worker, &request->route, err, 0);
}

/* ---- Admitting a node that has no log ------------------------------------------------------- */

static void note_lost(struct replica *replica, uint64_t server)
{
    for (uint32_t i = 0; i < replica->lost_count; i++)
        if (replica->lost[i] == server)
            return;
    if (replica->lost_count < GROUP_SERVERS_MAX)
        replica->lost[replica->lost_count++] = server;
}

/* Check that this leader may offer its snapshot to a node without a log. If it may not yet, start
 * what is missing, and return ERR_BUSY. */
static enum err check_admission(struct replica *replica, uint64_t server)
{
    struct replica_progress progress = replica_progress(replica);
    struct group_state state;

    group_state(replica->group, &state);
    if (!move_admits(&state, server)) {
        if (replica_promiser(&state, server) != NULL)
            note_lost(replica, server);
        return err_set(ERR_BUSY,
                       "waiting for the leader, node %" PRIu64
                       ", to add this node as a new learner, which takes a quorum of the others",
                       state.server);
    }
    /* The snapshot must include the configuration that added the learner, since an older one may
     * list the node as a voter. A state machine that saves on its own offers what it has
     * applied. */
    if ((replica->ops->save != NULL ? progress.applied : progress.saved) >=
        state.configuration_index)
        return ERR_OK;
    if (replica->ops->save == NULL)
        replica->learner_needs = state.configuration_index;
    return err_set(ERR_BUSY, "waiting for the leader, node %" PRIu64 ", to seal", state.server);
}

struct admission {
    struct replica *replica;
    struct piece_request *request;
};

static void leader_confirmed(void *machine, void *arg, bool confirmed)
{
    struct admission admission = *(struct admission *)arg;
    enum err err = confirmed ? check_admission(admission.replica, admission.request->from)
                             : err_set(ERR_UNAVAILABLE, "leadership is not confirmed");

    (void)machine;
    free(arg);
    if (err == ERR_OK)
        err = serve_state(admission.replica, admission.request);
    respond(admission.replica, admission.request, err);
}

/* A deposed leader may still have the node as a learner after another one has promoted it. So a
 * quorum has to confirm this one, after the request has arrived. */
static void admit(struct replica *replica, struct piece_request *request)
{
    struct admission *admission = NULL;
    enum err err = check_admission(replica, request->from);

    if (err == ERR_OK && (admission = malloc(sizeof *admission)) == NULL)
        err = err_set(ERR_NO_MEMORY, "admitting a learner");
    if (err == ERR_OK) {
        *admission = (struct admission){replica, request};
        err = replica_read(replica, leader_confirmed, admission);
    }
    if (err == ERR_OK)
        return;
    free(admission);
    respond(replica, request, err);
}

void replica_serve_rejoin(struct replica *replica, struct piece_request *request)
{
    const struct fetch_piece *piece = &request->piece;

    if (piece->kind == FETCH_KIND_KNOWN)
        respond(replica, request, serve_known(replica, request));
    else if (piece->kind == FETCH_KIND_SEALED)
        respond(replica, request, offer_sealed(replica, request));
    else if (piece->kind != FETCH_KIND_STATE)
        respond(replica, request, serve_snapshot(replica, request));
    else if (piece->number != FETCH_WANTS_ADMISSION || !group_is_ready(replica->group) ||
             replica->is_arbiter)
        respond(replica, request, serve_state(replica, request));
    else if (replica->worker->phase == WORKER_CLOSING)
        respond(replica, request, err_set(ERR_CANCELED, "the node is shutting down"));
    else
        admit(replica, request);
}

/* ---- Rejoining on this node ---------------------------------------------------------------- */

/* A learner that is to become a voter has not caught up before it is one. */
static bool has_caught_up(const struct replica *replica, const struct site_map *map,
                          const struct group_state *state)
{
    return !state->non_voting ||
           (map != NULL && group_may_vote(replica->group) && state->leader != 0 &&
            (map->groups[replica->number].target & site_map_bit(map, state->server)) == 0);
}

void replica_rejoin_tick(struct replica *replica, const struct site_map *map,
                         const struct group_state *state, uint64_t now_ms)
{
    struct rejoin *rejoin = replica->worker->node->rejoin;

    if (replica->offer.bytes.size > 0 && now_ms - replica->offer.requested_ms > OFFER_MS)
        bytes_fini(&replica->offer.bytes);
    if (replica->installed && has_caught_up(replica, map, state)) {
        replica->installed = false;
        rejoin_done(rejoin, replica->number);
    }
    if (!state->lacks) {
        replica->lacks_ms = 0;
    } else if (replica->lacks_ms == 0) {
        replica->lacks_ms = now_ms;
    } else if (now_ms - replica->lacks_ms > LACKS_MS) {
        replica->lacks_ms = now_ms;
        /* Entries after the commit index may conflict with the leader's. */
        rejoin_behind(rejoin, replica->number, state->commit > 0 ? state->commit : 1);
    }
}

enum err replica_lose_state(struct replica *replica)
{
    replica->phase = REPLICA_STOPPED;
    return rejoin_lose_state(replica->worker->node->rejoin, replica->number);
}

/* A state that was never saved counts as the one after entry 1, which is the first configuration
 * and not a command. */
static enum err skip_first_entry(struct replica *replica, uint64_t *applied)
{
    struct group_state state;

    group_state(replica->group, &state);
    if (*applied != 0 || state.snapshot != 1 || replica->ops->skip_first_entry == NULL)
        return ERR_OK;
    *applied = 1;
    return replica->ops->skip_first_entry(replica->machine);
}

enum err replica_begin(struct replica *replica, uint64_t applied)
{
    struct group_install install;
    enum err err = ERR_OK;

    if (rejoin_install(replica->worker->node->rejoin, replica->number, &install)) {
        err = group_install(replica->group, &install);
        replica->installed = true;
    }
    if (replica->is_arbiter) /* Its state is the snapshot record, which an install replaces. */
        applied = replica_progress(replica).applied;
    if (err == ERR_OK)
        err = skip_first_entry(replica, &applied);
    command_history_reset(&replica->history, worker_now_ms());
    return err == ERR_OK ? group_start(replica->group, applied) : err;
}
