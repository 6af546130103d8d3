#include "node/cluster/membership/group_name.h"

#include <inttypes.h>
#include <stdio.h>

struct group_name group_name(uint32_t group)
{
    struct group_name name = {"the meta group"};

    if (group > 0)
        (void)snprintf(name.text, sizeof name.text, "shard %" PRIu32, group - 1);
    return name;
}
