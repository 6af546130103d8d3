/*
 * Recovery. The log's records of this group come in log order, then one START tells the core
 * everything: term, vote, snapshot, entries.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "replication/raft/configuration.h"
#include "replication/raft/guards.h"
#include "replication/raft/raft_wire.h"
#include "storage/base/check.h"

/* ---- Records ------------------------------------------------------------------------------- */

uint32_t group_record_servers(const struct log_record *record,
                              uint64_t ret_servers[GROUP_SERVERS_MAX])
{
    struct raft_configuration configuration;
    uint32_t count;

    if ((record->kind == LOG_ENTRY && record->type != GROUP_CHANGE) ||
        configuration_decode(record->payload, &configuration) != ERR_OK)
        return 0;
    count = configuration.n;
    for (uint32_t i = 0; i < count; i++)
        ret_servers[i] = configuration.servers[i].id;
    raft_configuration_close(&configuration);
    return count;
}

static enum err replay_entry(struct group *group, const struct log_record *record)
{
    struct mirror *mirror = &group->mirror;
    struct mirror_slot slot = {
        .term = record->term,
        .position = record->position,
        .size = record->payload != NULL ? record->payload->size : 0,
        .type = record->type,
    };

    if (record->index == 0 || record->term == 0 || record->payload == NULL ||
        record->type < GROUP_COMMAND || record->type > GROUP_CHANGE)
        return err_set(ERR_CORRUPT, "entry %" PRIu64 " of term %" PRIu64 ", type %u", record->index,
                       record->term, record->type);
    if (mirror_count(mirror) > 0 && record->index > mirror->last + 1)
        return err_set(ERR_CORRUPT, "entry %" PRIu64 " follows entry %" PRIu64, record->index,
                       mirror->last);
    if (record->type == GROUP_CHANGE) {
        enum err err = configuration_check(record->payload->bytes, record->payload->size);

        if (err != ERR_OK)
            return err_wrap(ERR_CORRUPT, "entry %" PRIu64, record->index);
    }

    /* It replaces the entries that we had from its index on. Older ones may be gone with their
     * file: then it is the first. */
    if (mirror_count(mirror) > 0 && record->index > mirror->first) {
        mirror_cut(mirror, record->index);
    } else {
        mirror_cut(mirror, mirror->first);
        mirror->first = record->index;
        mirror->last = record->index - 1;
        mirror->evicted = record->index - 1;
    }
    if (record->type == GROUP_CHANGE || record->index > group->snapshot.index)
        /* The payloads of older entries are in the store. */
        slot.payload = buf_ref(record->payload);
    return mirror_push(mirror, &slot);
}

/* A LOG_SNAPSHOT or a LOG_INSTALL. The latter counts whatever its index is, and makes all entries
 * before it void. */
static enum err replay_snapshot(struct group *group, const struct log_record *record)
{
    struct group_snapshot *snapshot = &group->snapshot;
    enum err err;

    if (record->payload == NULL || record->index == 0 || record->term == 0)
        return err_set(ERR_CORRUPT, "snapshot %" PRIu64 " of term %" PRIu64, record->index,
                       record->term);
    err = configuration_check(record->payload->bytes, record->payload->size);
    if (err != ERR_OK)
        return err_wrap(ERR_CORRUPT, "snapshot %" PRIu64, record->index);
    if (record->kind == LOG_SNAPSHOT && record->index < snapshot->index)
        return ERR_OK;
    buf_unref(snapshot->configuration);
    *snapshot = (struct group_snapshot){
        .index = record->index,
        .term = record->term,
        .configuration_index = record->aux,
        .configuration = buf_ref(record->payload),
    };
    if (record->kind == LOG_INSTALL)
        group_void_entries(group);
    else
        /* The store has these entries. */
        mirror_evict(&group->mirror, record->index, GROUP_CHANGE);
    return ERR_OK;
}

enum err group_replay(struct group *group, const struct log_record *record)
{
    enum err err = ERR_OK;

    THREAD_OWNED(&group->owner);
    CHECK(!group->started);
    switch (record->kind) {
    case LOG_ENTRY:
        err = replay_entry(group, record);
        break;
    case LOG_TERM:
        group->raft.current_term = record->term;
        group->raft.voted_for = record->aux;
        break;
    case LOG_SNAPSHOT:
    case LOG_INSTALL:
        err = replay_snapshot(group, record);
        break;
    case LOG_DROP:
        group_forget_log(group);
        break;
    default:
        err = err_set(ERR_CORRUPT, "record of kind %u", record->kind);
        break;
    }
    return err == ERR_OK ? ERR_OK : err_wrap(err, "group %u", group->options.number);
}

enum err group_replay_sealed(struct group *group, const struct log_record *record)
{
    enum err err = group_replay(group, record);

    mirror_evict(&group->mirror, record->index, GROUP_CHANGE);
    return err;
}

/* ---- Start --------------------------------------------------------------------------------- */

/* The entry is written before the term, so a torn tail cannot leave a term without an entry. No
 * message leaves before both are durable: after a crash the same bytes are written again. */
static enum err bootstrap(struct group *group)
{
    struct log_record record = {
        .group = group->options.number,
        .kind = LOG_ENTRY,
        .type = GROUP_CHANGE,
        .index = 1,
        .term = 1,
    };
    struct mirror_slot slot = {.term = 1, .type = GROUP_CHANGE};
    enum err err;

    if (guard_founder(group))
        return err_set(ERR_NOT_FOUND, "group %u: this node has no replica, and needs a snapshot",
                       group->options.number);
    err = configuration_encode(group->options.voters, group->options.voter_count, &slot.payload);
    if (err != ERR_OK)
        return err;
    slot.size = slot.payload->size;
    record.payload = buf_ref(slot.payload);
    slot.stream = group_append(group, &record);
    return mirror_push(&group->mirror, &slot);
}

/* The log and the store have to agree. */
static enum err check_recovered(const struct group *group, uint64_t applied)
{
    const struct mirror *mirror = &group->mirror;

    if (mirror_count(mirror) > 0 && mirror->first > group->snapshot.index + 1)
        return err_set(ERR_CORRUPT,
                       "group %u: the log begins at entry %" PRIu64
                       ", the snapshot ends at %" PRIu64,
                       group->options.number, mirror->first, group->snapshot.index);
    if (mirror->last < group->snapshot.index)
        return err_set(ERR_CORRUPT,
                       "group %u: the log ends at entry %" PRIu64
                       ", before its snapshot at %" PRIu64,
                       group->options.number, mirror->last, group->snapshot.index);
    if (applied < group->snapshot.index || applied > mirror->last)
        return err_set(ERR_CORRUPT,
                       "group %u: the store holds entries up to %" PRIu64
                       ", but the log has a snapshot at %" PRIu64 " and ends at %" PRIu64
                       ": one of the two is stale",
                       group->options.number, applied, group->snapshot.index, mirror->last);
    return ERR_OK;
}

/* The entry at the snapshot's index may be gone; the snapshot still knows its term, until the next
 * snapshot replaces it. But a follower whose last entry is this one can only be sent the next ones
 * by a leader that knows this term. So the entry gets a slot, without payload, which keeps the term
 * as long as somebody may need it. It is never sent itself, since the term of the entry before it
 * is not known. Entry 1 has none before it and would be sent, so it gets no slot. */
static enum err keep_snapshot_term(struct group *group)
{
    const struct mirror_slot slot = {.term = group->snapshot.term, .type = GROUP_BARRIER};

    if (group->snapshot.index <= 1 || group->mirror.first != group->snapshot.index + 1)
        return ERR_OK;
    return mirror_put_first(&group->mirror, &slot);
}

/* The term and vote to start with. A term is written before its entries, so it is not older than
 * the last entry's. Only bootstrap() writes an entry first. */
static void choose_term(struct group *group, bool sole, uint64_t *ret_term, uint64_t *ret_vote)
{
    uint64_t term = group->raft.current_term, vote = group->raft.voted_for;
    uint64_t last_term = group_term_at(group, group->mirror.last);

    if (term < last_term) {
        term = last_term;
        vote = 0;
    }
    if (sole) {
        term++;
        vote = group->options.server;
    }
    if (term != group->raft.current_term || vote != group->raft.voted_for)
        group_write_term(group, term, vote);
    *ret_term = term;
    *ret_vote = vote;
}

/* The configuration that the core starts with. */
struct newest {
    uint64_t index;
    struct buf *encoded; /* Counted. It need not be what the log has at `index`: guard ALONE. */
    bool sole;           /* The core will elect this server at once. */
};

static enum err choose_configuration(const struct group *group, struct newest *ret_newest)
{
    struct buf *encoded = group_configuration_at(group, group->mirror.last, &ret_newest->index);
    struct raft_configuration configuration;
    uint64_t servers[GROUP_SERVERS_MAX];
    enum err err = configuration_decode(encoded, &configuration);

    if (err != ERR_OK)
        return err_wrap(err, "group %u", group->options.number);
    if (guard_alone(group, &configuration)) {
        for (unsigned i = 0; i < configuration.n; i++)
            servers[i] = configuration.servers[i].id;
        err = configuration_encode_some(servers, configuration.n, 0, &ret_newest->encoded);
    } else {
        ret_newest->encoded = buf_ref(encoded);
        ret_newest->sole = guard_sole(group, &configuration);
    }
    raft_configuration_close(&configuration);
    return err;
}

static struct raft_entry *list_entries(const struct group *group, const struct newest *newest)
{
    uint64_t count = mirror_count(&group->mirror);
    struct raft_entry *entries = calloc((size_t)count, sizeof *entries);

    if (entries == NULL)
        return NULL;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t index = group->mirror.first + i;
        const struct mirror_slot *slot = mirror_at(&group->mirror, index);
        struct buf *payload = index == newest->index ? newest->encoded : slot->payload;

        entries[i].term = slot->term;
        entries[i].type = (enum raft_entry_type)slot->type;
        if (slot->type == GROUP_CHANGE) /* The core only looks into configurations. */
            entries[i].buf = (struct raft_buffer){payload->bytes, payload->size};
    }
    return entries;
}

/* libraft prints the count of the entries, and the first and last index and term, into a buffer of
 * 64 bytes without checking its size. Other text takes 16 of them. */
static enum err check_digits(const struct group *group)
{
    enum { DIGITS_MAX = 48 };
    const struct mirror *mirror = &group->mirror;

    if (mirror_count(mirror) < 2 ||
        snprintf(NULL, 0, "%" PRIu64 "%" PRIu64 "%" PRIu64 "%" PRIu64 "%" PRIu64,
                 mirror_count(mirror), mirror->first, group_term_at(group, mirror->first),
                 mirror->last, group_term_at(group, mirror->last)) <= DIGITS_MAX)
        return ERR_OK;
    return err_set(
        ERR_LIMIT,
        "group %u cannot start, because log index %" PRIu64 " and term %" PRIu64
        " have too many digits for libraft; keep the data directory and report this error",
        group->options.number, mirror->last, group_term_at(group, mirror->last));
}

static enum err step_start(struct group *group, uint64_t term, uint64_t vote,
                           const struct newest *newest)
{
    struct raft_event event = {.type = RAFT_START};
    struct raft_snapshot_metadata metadata = {0};
    struct raft_entry *entries = list_entries(group, newest);
    enum err err = ERR_OK;
    int rv;

    if (entries == NULL)
        return err_set(ERR_NO_MEMORY, "group %u: %" PRIu64 " entries", group->options.number,
                       mirror_count(&group->mirror));
    if (group->snapshot.index > 0) {
        metadata.index = group->snapshot.index;
        metadata.term = group->snapshot.term;
        metadata.configuration_index = group->snapshot.configuration_index;
        err = configuration_decode(metadata.configuration_index == newest->index
                                       ? newest->encoded
                                       : group->snapshot.configuration,
                                   &metadata.configuration);
        event.start.metadata = &metadata; /* The core takes over the configuration. */
    }
    if (err == ERR_OK) {
        event.start.term = term;
        event.start.voted_for = vote;
        event.start.start_index = group->mirror.first;
        event.start.entries = entries;
        event.start.n_entries = (unsigned)mirror_count(&group->mirror);
        group->raft.current_term = 0;
        group->raft.voted_for = 0;
        rv = group_step(group, &event);
        if (rv != 0)
            err = err_set(ERR_CORRUPT, "group %u: libraft failed to start: %s",
                          group->options.number, raft_strerror(rv));
    }
    free(entries);
    return err;
}

enum err group_start(struct group *group, uint64_t applied)
{
    uint64_t term = 0, vote = 0;
    struct newest newest = {0};
    enum err err = ERR_OK;

    THREAD_OWNED(&group->owner);
    CHECK(!group->started);
    if (mirror_count(&group->mirror) == 0)
        mirror_init(&group->mirror, group->snapshot.index + 1);
    if (group->mirror.last == 0)
        err = bootstrap(group);
    if (err == ERR_OK)
        err = check_recovered(group, applied);
    if (err == ERR_OK)
        err = keep_snapshot_term(group);
    if (err == ERR_OK)
        err = check_digits(group);
    if (err == ERR_OK)
        err = choose_configuration(group, &newest);
    if (err != ERR_OK)
        return err;

    choose_term(group, newest.sole, &term, &vote);
    group->applied = applied;
    for (uint64_t index = group->mirror.first; index <= group->mirror.last; index++)
        group->uncommitted_bytes += mirror_at(&group->mirror, index)->size;
    group->commit = group->mirror.first - 1;
    mirror_evict(&group->mirror, applied, GROUP_CHANGE);
    err = step_start(group, term, vote, &newest);
    buf_unref(newest.encoded);
    if (err != ERR_OK)
        return err;
    CHECK(group->applied >= group->snapshot.index);
    group->started = true;
    group->started_term = group->raft.current_term;
    group->leader_heard_ms = group_clock(group);
    group_settle(group);
    return ERR_OK;
}
