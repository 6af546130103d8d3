#include "replication/raft/group_alone.h"

#include "replication/raft/configuration.h"
#include "replication/raft/group_internal.h"
#include "storage/base/check.h"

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
    const struct raft_server *member = group_server(group, server);

    return member != NULL && member->role != RAFT_VOTER;
}

void group_take_in(struct group *group)
{
    const struct raft_configuration *configuration = &group->raft.configuration;

    if (group->managed || !group_is_ready(group))
        return;
    for (unsigned i = configuration->n; i-- > 0;) {
        const struct raft_server *server = &configuration->servers[i];

        if (server->role != RAFT_VOTER && group_has_caught_up(group, server->id) &&
            group_change(group, GROUP_PROMOTE, server->id) == ERR_OK)
            return;
    }
}
