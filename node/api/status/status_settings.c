/*
 * Shared settings that differ between nodes (node/cluster/health/peer_settings.h), in facts,
 * status and metrics.
 */
#include <inttypes.h>
#include <stdio.h>

#include "node/api/status/status_internal.h"
#include "node/cluster/health/peer_settings.h"
#include "storage/base/metric.h"

void status_name_nodes(const uint64_t *servers, uint32_t count,
                       char ret_text[STATUS_NODES_TEXT_SIZE])
{
    const char *start = count > 1 ? "nodes" : "node";
    size_t size = 0;

    for (uint32_t i = 0; i < count; i++)
        size += (size_t)snprintf(ret_text + size, STATUS_NODES_TEXT_SIZE - size, "%s %" PRIu64,
                                 i == 0 ? start : ",", servers[i]);
}

static void explain(uint32_t setting, struct status_difference *difference)
{
    char ids[STATUS_NODES_TEXT_SIZE];

    status_name_nodes(difference->servers, difference->count, ids);
    if (setting == SHARED_ACCESS)
        (void)snprintf(difference->detail, sizeof difference->detail,
                       "the site is open to clients without credentials through %s: give all nodes "
                       "the same %s",
                       ids, difference->setting);
    else if (setting == SHARED_TLS)
        (void)snprintf(difference->detail, sizeof difference->detail,
                       "the site is open to connections without TLS through %s: give all nodes a "
                       "certificate and the same %s",
                       ids, difference->setting);
    else
        (void)snprintf(difference->detail, sizeof difference->detail,
                       "%s differs on %s: give all nodes the same value", difference->setting, ids);
}

void status_settings_gather(const struct node *node, struct status_facts *facts)
{
    for (uint32_t setting = 0; setting < SHARED_SETTINGS; setting++) {
        struct status_difference difference = {.setting = shared_settings_name(setting),
                                               .is_open = setting <= SHARED_TLS};

        difference.count = peer_settings_outliers(node, setting, difference.servers);
        if (difference.count == 0)
            continue;
        explain(setting, &difference);
        STATUS_ADD(facts, differences, difference);
    }
}

json_t *status_settings_json(const struct status_facts *facts)
{
    json_t *list = json_array();

    STATUS_EACH (difference, facts->differences) {
        json_t *nodes = json_array();

        for (uint32_t i = 0; i < difference->count; i++)
            (void)json_array_append_new(nodes, json_integer((json_int_t)difference->servers[i]));
        (void)json_array_append_new(
            list, json_pack("{s:s, s:o, s:b, s:s}", "setting", difference->setting, "nodes", nodes,
                            "open", difference->is_open, "detail", difference->detail));
    }
    return list;
}

void status_settings_metrics(const struct status_facts *facts, struct bytes *out)
{
    metric_put_header(out, "millrace_setting_differs", "gauge",
                      "1 for each node that differs in a setting that must be equal on all nodes");
    STATUS_EACH (difference, facts->differences) {
        for (uint32_t i = 0; i < difference->count; i++)
            metric_put_sample(out,
                              "millrace_setting_differs{setting=\"%s\",server=\"%" PRIu64 "\"} 1\n",
                              difference->setting, difference->servers[i]);
    }
}
