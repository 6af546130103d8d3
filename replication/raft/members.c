#include "replication/raft/members.h"

#include "replication/raft/configuration.h"
#include "replication/raft/group_message.h"

uint32_t members_of(const struct log_record *record, uint64_t ret_servers[GROUP_SERVERS_MAX])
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
