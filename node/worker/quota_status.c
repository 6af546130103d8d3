#include "node/worker/quota_status.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/worker/node.h"
#include "node/worker/report_table.h"
#include "storage/base/log_line.h"

enum { LINE_MS = 10000 };

static struct quota_usage usage_of(uint32_t group)
{
    struct quota_usage usage = {0};

    (void)report_table_get(REPORT_QUOTA, group, 0, sizeof usage, &usage);
    return usage;
}

const char *quota_status_name(enum quota_status_kind kind)
{
    return kind == QUOTA_STATUS_NAMES ? "names" : "series";
}

void quota_status_publish(uint32_t group, const struct quota_usage *usage)
{
    uint32_t before = usage_of(group).percent;

    report_table_put((struct report_slot){.kind = REPORT_QUOTA, .key = group}, usage,
                     sizeof *usage);
    if (usage->percent == 100 && before < 100)
        log_every(LINE_MS, LOG_WARN, "%s have reached their quota", usage->group);
    else if (usage->percent >= QUOTA_WARN_PERCENT && before < QUOTA_WARN_PERCENT)
        log_every(LINE_MS, LOG_WARN, "%s use %" PRIu32 "%% of their quota", usage->group,
                  usage->percent);
}

struct quota_usage quota_status_highest(const struct node *node, enum quota_status_kind kind)
{
    uint32_t first = kind == QUOTA_STATUS_NAMES ? META_GROUP : group_of_shard(0);
    uint32_t end = kind == QUOTA_STATUS_NAMES ? META_GROUP + 1 : node->groups;
    struct quota_usage highest = {0};

    for (uint32_t group = first; group < end; group++) {
        struct quota_usage usage = usage_of(group);

        if (node_hosts(node, group) && usage.percent > highest.percent)
            highest = usage;
    }
    return highest;
}

void quota_status_warn(const struct node *node, char *note, size_t capacity)
{
    for (enum quota_status_kind kind = 0; kind < QUOTA_STATUS_KINDS; kind++) {
        uint32_t percent = quota_status_highest(node, kind).percent;
        size_t size = strlen(note);

        if (percent >= QUOTA_WARN_PERCENT)
            (void)snprintf(note + size, capacity - size,
                           "%ssimilar %s use %" PRIu32 "%% of their quota", size > 0 ? "; " : "",
                           quota_status_name(kind), percent);
    }
}
