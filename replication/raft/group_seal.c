#include <inttypes.h>

#include "replication/raft/configuration.h"
#include "replication/raft/guards.h"
#include "storage/base/check.h"

/* ---- Trimming ------------------------------------------------------------------------------ */

/* The newest configuration in the log at or below `index`, else the snapshot's. */
struct buf *group_configuration_at(const struct group *group, uint64_t index, uint64_t *ret_index)
{
    /* The snapshot stands in for the entries that are only kept for other servers. */
    uint64_t known = index >= group->snapshot.index ? group->snapshot.index : 0;

    for (uint64_t at = index; at >= group->mirror.first && at > known; at--) {
        const struct mirror_slot *slot = mirror_at(&group->mirror, at);

        if (slot != NULL && slot->type == GROUP_CHANGE) {
            *ret_index = at;
            return slot->payload;
        }
    }
    *ret_index = group->snapshot.configuration_index;
    return group->snapshot.configuration;
}

enum err group_sealed(struct group *group, uint64_t index)
{
    struct group_snapshot sealing = {.index = index};
    struct log_record record;

    THREAD_OWNED(&group->owner);
    if (!group->started)
        return ERR_OK; /* This group may still rejoin, and then its log is void. */
    if (index > group->applied)
        return err_set(ERR_INVALID,
                       "group %u: sealed up to %" PRIu64 ", but applied only up to %" PRIu64,
                       group->options.number, index, group->applied);
    if (group->dead || index == 0 || index <= group->sealing.index ||
        guard_snapshot_stale(group, index))
        return ERR_OK;

    sealing.term = group_term_at(group, index);
    sealing.configuration = group_configuration_at(group, index, &sealing.configuration_index);
    if (sealing.term == 0 || sealing.configuration == NULL)
        return ERR_OK; /* The entry is gone, since a newer snapshot covers it. */
    record = (struct log_record){
        .group = group->options.number,
        .kind = LOG_SNAPSHOT,
        .index = index,
        .term = sealing.term,
        .aux = sealing.configuration_index,
        .payload = buf_ref(sealing.configuration),
    };
    buf_unref(group->sealing.configuration); /* The new snapshot covers the one under way. */
    group->sealing = sealing;
    buf_ref(sealing.configuration);
    group->sealing.stream = group_append(group, &record);
    return ERR_OK;
}

uint64_t group_all_have(struct group *group)
{
    const struct raft_configuration *configuration = &group->raft.configuration;
    /* This server counts too, since others may have more on disk than it has. */
    uint64_t all = group->raft.last_stored;

    if (!group_is_leader(group))
        return group->all_have;
    for (unsigned i = 0; i < configuration->n; i++) {
        const struct raft_server *server = &configuration->servers[i];
        raft_index match = 0; /* Stays 0 until the server has responded. */

        if (server->id == group->options.server || guard_dead(group, server))
            continue;
        (void)raft_match_index(&group->raft, server->id, &match);
        if (match < all)
            all = match;
        if (guard_retain(group, server, match) < group->all_have)
            group->all_have = guard_retain(group, server, match);
    }
    if (all > group->all_have)
        group->all_have = all;
    return group->all_have;
}

/* How many entries to keep up to a snapshot at `index`: those that some server lacks, and one more
 * for its term (keep_snapshot_term() in group_start.c says why). Every replica keeps them, since
 * any may lead tomorrow. */
static unsigned trailing(struct group *group, uint64_t index)
{
    uint64_t all_have = group_all_have(group);
    uint64_t lag = all_have < index ? index - all_have + 1 : 1;

    return (unsigned)(lag < group->options.lag_max ? lag : group->options.lag_max);
}

/* After a start the store may hold entries that are not known to be committed yet. Once their slots
 * are gone, their sizes cannot be taken off the bytes in flight any more. */
static void trim(struct group *group, uint64_t through)
{
    for (uint64_t index = group->commit + 1; index <= through; index++) {
        const struct mirror_slot *slot = mirror_at(&group->mirror, index);

        if (slot == NULL)
            continue;
        CHECK(group->uncommitted_bytes >= slot->size);
        group->uncommitted_bytes -= slot->size;
    }
    mirror_drop(&group->mirror, through);
}

void group_finish_seal(struct group *group)
{
    struct group_snapshot *sealing = &group->sealing;
    struct raft_event event = {.type = RAFT_SNAPSHOT};

    if (sealing->index == 0 || sealing->stream > group->durable)
        return;
    if (guard_snapshot_stale(group, sealing->index)) {
        buf_unref(sealing->configuration);
        *sealing = (struct group_snapshot){0};
        return;
    }
    /* After a start the store may be ahead of what the core knows to be committed. */
    if (group->raft.configuration_uncommitted_index != 0 &&
        group->raft.configuration_uncommitted_index <= sealing->index)
        group_report_configuration(group, group->raft.configuration_uncommitted_index);
    if (group->dead)
        return;
    if (configuration_decode(sealing->configuration, &event.snapshot.metadata.configuration) !=
        ERR_OK) {
        group_fail(group, err_detail());
        return;
    }
    CHECK(sealing->index <= group->applied);
    event.snapshot.metadata.index = sealing->index;
    event.snapshot.metadata.term = sealing->term;
    event.snapshot.metadata.configuration_index = sealing->configuration_index;
    event.snapshot.trailing = trailing(group, sealing->index);
    buf_unref(group->snapshot.configuration);
    group->snapshot = *sealing;
    *sealing = (struct group_snapshot){0};
    if (group_step(group, &event) == 0)
        trim(group, group->raft.trail.offset);
}

void group_evict(struct group *group, uint64_t index)
{
    THREAD_OWNED(&group->owner);
    mirror_evict(&group->mirror, index < group->applied ? index : group->applied, GROUP_CHANGE);
}

uint64_t group_keep_after(const struct group *group)
{
    uint64_t first = group->mirror.first;

    THREAD_OWNED(&group->owner);
    if (!group->started)
        return guard_keep(group);
    /* The entry at the snapshot's index is kept in memory for its term only. After a restart the
     * snapshot itself tells that: the log need not keep the entry. */
    if (first == group->snapshot.index)
        return first;
    /* Entries that a server lacked at the last seal stay in the mirror until the next one. An idle
     * group has no next seal, so it must not keep them in the log after that server has them. */
    if (first < group->snapshot.index && group->all_have >= group->snapshot.index)
        return group->snapshot.index;
    return first - 1;
}

uint64_t group_position(const struct group *group, uint64_t index)
{
    const struct mirror_slot *slot = mirror_at(&group->mirror, index);

    THREAD_OWNED(&group->owner);
    return slot != NULL ? slot->position : 0;
}
