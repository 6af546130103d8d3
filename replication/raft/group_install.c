/*
 * A replica that rejoins with a state that came from another server: its log was lost, or it fell
 * so far behind that no other log reaches back to it.
 *
 *     group_replay()   group_install()   group_start()                     entry `until`, or one of
 *          |                 |                |                            a later term, is durable
 *     old entries  ->  TERM, INSTALL   ->  non-voting: takes entries, -->  as any other
 *                      all void            neither votes nor campaigns
 *
 * Why non-voting: other servers may count on what this one promised before it lost its log.
 *
 * VOTES      Each vote went to a candidate that knows its term. So none was given in a term above
 *            until_term, and in until_term we vote for ourselves.
 * ENTRIES    Those that it acknowledged, and that can be committed, are in the log of the leader of
 *            until_term, at or below `until`: since it forgot them, it has helped to elect nobody.
 *
 * Once our log reaches `until`, or holds an entry of a later leader, which has those entries too, a
 * vote of ours is as safe as one of a server that never lost anything.
 */
#include <inttypes.h>
#include <string.h>

#include "replication/raft/configuration.h"
#include "replication/raft/guards.h"
#include "replication/raft/outbox.h"
#include "replication/raft/raft_wire.h"
#include "storage/base/check.h"

/* ---- Rejoining ----------------------------------------------------------------------------- */

static bool is_number(uint64_t value)
{
    return value > 0 && value <= GROUP_NUMBER_MAX;
}

enum err group_check_install(const struct group_install *install)
{
    if (!is_number(install->index) || !is_number(install->term) || !is_number(install->until) ||
        !is_number(install->until_term) || install->configuration_index == 0 ||
        install->configuration_index > install->index)
        return err_set(ERR_INVALID,
                       "snapshot %" PRIu64 " of term %" PRIu64 ", configuration %" PRIu64
                       ", until entry %" PRIu64 " of term %" PRIu64,
                       install->index, install->term, install->configuration_index, install->until,
                       install->until_term);
    return configuration_check(install->configuration, install->configuration_size);
}

static bool makes_void(const struct group *group, const struct group_install *install)
{
    return group->snapshot.index < install->index || guard_gap(group, install->index);
}

static enum err check_install(const struct group *group, const struct group_install *install)
{
    uint64_t known_term = group->raft.current_term;

    /* An empty group has acknowledged nothing in its term. It may be that of an election which it
     * lost before it was dropped, and which the others never heard of. */
    if (!group_is_empty(group) && makes_void(group, install) && known_term > install->until_term &&
        known_term > install->term)
        return err_set(ERR_INVALID,
                       "the log has seen term %" PRIu64 ", but the other nodes reported %" PRIu64
                       ": retry",
                       known_term, install->until_term);
    return group_check_install(install);
}

/* Takes over the configuration. */
static void write_install(struct group *group, const struct group_install *install,
                          struct buf *configuration)
{
    struct log_record record = {
        .group = group->options.number,
        .kind = LOG_INSTALL,
        .index = install->index,
        .term = install->term,
        .aux = install->configuration_index,
        .payload = buf_ref(configuration),
    };

    buf_unref(group->snapshot.configuration);
    group->snapshot = (struct group_snapshot){
        .index = record.index,
        .term = record.term,
        .configuration_index = record.aux,
        .configuration = configuration,
    };
    group_void_entries(group);
    group->install_stream = group_append(group, &record);
    group->gate = group->install_stream;
}

static void adopt_term(struct group *group, uint64_t term)
{
    if (term < group->raft.current_term)
        term = group->raft.current_term;
    group->raft.current_term = term;
    group->raft.voted_for = group->options.server;
    group_write_term(group, term, group->options.server);
}

/* The term is written first: if the log is torn after it, the same install is made again. */
static enum err rejoin(struct group *group, const struct group_install *install)
{
    struct buf *configuration = buf_new(install->configuration_size);

    if (configuration == NULL)
        return err_set(ERR_NO_MEMORY, "configuration of %" PRIu32 " bytes",
                       install->configuration_size);
    memcpy(configuration->bytes, install->configuration, install->configuration_size);
    configuration->size = install->configuration_size;
    adopt_term(group, install->term > install->until_term ? install->term : install->until_term);
    write_install(group, install, configuration);
    return ERR_OK;
}

enum err group_install(struct group *group, const struct group_install *install)
{
    enum err err = check_install(group, install);

    THREAD_OWNED(&group->owner);
    CHECK(!group->started);
    if (err == ERR_OK && makes_void(group, install))
        err = rejoin(group, install);
    else if (err == ERR_OK && group->raft.current_term < install->until_term)
        adopt_term(group, install->until_term); /* The entries are good, only the term is old. */
    if (err != ERR_OK)
        return err_wrap(err, "group %u: install", group->options.number);
    group->until = install->until;
    group->until_term = install->until_term;
    group->non_voting = true;
    CHECK(group->raft.current_term >= group->until_term);
    CHECK(group->snapshot.index >= install->index);
    return ERR_OK;
}

void group_void_entries(struct group *group)
{
    mirror_fini(&group->mirror);
    mirror_init(&group->mirror, group->snapshot.index + 1);
}

/* ---- Non-voting ---------------------------------------------------------------------------- */

bool group_may_vote(const struct group *group)
{
    THREAD_OWNED(&group->owner);
    return !group->non_voting;
}

void group_regain_vote(struct group *group)
{
    if (group->non_voting && group->durable >= group->install_stream && !guard_mute(group))
        group->non_voting = false;
}

/* ---- What other servers rejoin with -------------------------------------------------------- */

enum err group_snapshot_at(const struct group *group, uint64_t index, uint64_t *ret_term,
                           uint64_t *ret_configuration_index, struct buf **ret_configuration)
{
    uint64_t term = index == 0 ? 0 : group_term_at(group, index);
    uint64_t configuration_index;
    struct buf *configuration = group_configuration_at(group, index, &configuration_index);

    THREAD_OWNED(&group->owner);
    if (term == 0 || configuration == NULL || configuration_index > index)
        return err_set(ERR_NOT_FOUND,
                       "group %u: the log (entries %" PRIu64 " to %" PRIu64
                       ") no longer covers a snapshot at %" PRIu64,
                       group->options.number, group->mirror.first, group->mirror.last, index);
    *ret_term = term;
    *ret_configuration_index = configuration_index;
    *ret_configuration = buf_ref(configuration);
    return ERR_OK;
}

/* ---- A follower that the leader's log does not reach --------------------------------------- */

/* This is called again and again while the server is behind. One message in each heartbeat is
 * enough. */
void group_tell_behind(struct group *group, struct group_peer *peer)
{
    uint64_t now_ms = group_clock(group);
    struct group_message *message;

    if (peer->behind_ms != 0 && now_ms - peer->behind_ms < group->options.heartbeat_ms)
        return;
    message = group_message_new(GROUP_BEHIND, group->raft.current_term, 0);
    if (message == NULL)
        return; /* Like a lost message: it is sent again. */
    peer->behind_ms = now_ms;
    outbox_add(group, peer->server, message);
}

void group_hear_behind(struct group *group, uint64_t from, uint64_t term)
{
    const struct raft *raft = &group->raft;

    if (group->durable < group->install_stream)
        return; /* If we rejoined again now, we would count on a term that may yet be lost. */
    if (raft->state == RAFT_FOLLOWER && raft->current_term == term &&
        raft->follower_state.current_leader.id == from)
        group->lacks_term = term;
}
