#include "replication/raft/group_alone.h"

#include "replication/raft/configuration.h"
#include "replication/raft/group_internal.h"
#include "storage/base/check.h"

/* Commits wait for a new voter, so it may lack only so many entries. */
enum { LACKS_MAX = 256 };

enum err group_go_alone(struct group *group, struct log *log)
{
    const struct group_options *options = &group->options;
    uint64_t last = mirror_count(&group->mirror) > 0 ? group->mirror.last : group->snapshot.index;
    /* The first entry has term 1, even if a crash kept that term from being written. */
    struct log_record term = {.group = options->number,
                              .kind = LOG_TERM,
                              .term = group->raft.current_term + 2,
                              .aux = options->server};
    struct log_record entry = {.group = options->number,
                               .kind = LOG_ENTRY,
                               .type = GROUP_CHANGE,
                               .index = last + 1,
                               .term = term.term};
    struct log_record *const records[] = {&term, &entry};
    uint32_t voting = 0;
    enum err err;

    CHECK(!group->started);
    for (uint32_t i = 0; i < options->voter_count; i++)
        voting |= (uint32_t)(options->voters[i] == options->server) << i;
    err = configuration_encode_some(options->voters, options->voter_count, voting, &entry.payload);
    if (err == ERR_OK)
        err = log_write(log, records, 2);
    if (err == ERR_OK)
        err = group_replay(group, &term);
    if (err == ERR_OK)
        err = group_replay(group, &entry);
    buf_unref(entry.payload);
    return err;
}

bool group_stands_by(const struct group *group, uint64_t server)
{
    const struct raft_configuration *configuration = &group->raft.configuration;

    for (unsigned i = 0; i < configuration->n; i++) {
        if (configuration->servers[i].id == server)
            return configuration->servers[i].role != RAFT_VOTER;
    }
    return false;
}

static bool has_caught_up(struct group *group, uint64_t server)
{
    const struct group_peer *peer = group_peer(group, server);
    raft_index match = 0;

    (void)raft_match_index(&group->raft, server, &match);
    return peer != NULL && !peer->non_voting && peer->forgot == 0 &&
           group_clock(group) - peer->heard_ms < group->options.election_ms &&
           match >= group->own_first && match + LACKS_MAX >= group->commit;
}

static void submit_change(struct group *group, struct buf *encoded)
{
    struct raft_entry entry = {.term = group->raft.current_term,
                               .type = RAFT_CHANGE,
                               .buf = {encoded->bytes, encoded->size},
                               .batch = encoded->bytes};
    struct raft_event event = {.type = RAFT_SUBMIT, .submit = {.entries = &entry, .n = 1}};

    (void)group_step(group, &event); /* If the core refuses, the next tick tries again. */
}

/* One server at a time, and only after an entry of our own term is committed: then the majorities
 * of any two configurations that are in use overlap. */
void group_take_in(struct group *group)
{
    const struct raft_configuration *configuration = &group->raft.configuration;
    uint64_t servers[GROUP_SERVERS_MAX];
    uint32_t voting = 0, next = 0;
    struct buf *encoded;

    if (!group_is_ready(group) || group->transfer_to != 0 ||
        group->raft.configuration_uncommitted_index != 0)
        return;
    for (unsigned i = 0; i < configuration->n; i++) {
        servers[i] = configuration->servers[i].id;
        if (configuration->servers[i].role == RAFT_VOTER)
            voting |= 1u << i;
        else if (has_caught_up(group, servers[i]))
            next = 1u << i;
    }
    if (next == 0 ||
        configuration_encode_some(servers, configuration->n, voting | next, &encoded) != ERR_OK)
        return;
    submit_change(group, encoded);
    buf_unref(encoded);
}
