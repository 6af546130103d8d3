/*
 * Shared settings that differ between nodes (node/cluster/health/peer_settings.h), in status and
 * metrics.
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

static json_t *difference_json(uint32_t setting, const uint64_t *servers, uint32_t count)
{
    const char *name = shared_settings_name(setting);
    char ids[STATUS_NODES_TEXT_SIZE], detail[sizeof ids + 256];
    json_t *nodes = json_array();

    status_name_nodes(servers, count, ids);
    for (uint32_t i = 0; i < count; i++)
        (void)json_array_append_new(nodes, json_integer((json_int_t)servers[i]));
    if (setting == SHARED_ACCESS)
        (void)snprintf(detail, sizeof detail,
                       "the site is open to clients without credentials through %s: give all nodes "
                       "the same %s",
                       ids, name);
    else if (setting == SHARED_TLS)
        (void)snprintf(detail, sizeof detail,
                       "the site is open to connections without TLS through %s: give all nodes a "
                       "certificate and the same %s",
                       ids, name);
    else
        (void)snprintf(detail, sizeof detail, "%s differs on %s: give all nodes the same value",
                       name, ids);
    return json_pack("{s:s, s:o, s:b, s:s}", "setting", name, "nodes", nodes, "open",
                     setting <= SHARED_TLS, "detail", detail);
}

json_t *status_settings_json(const struct node *node)
{
    json_t *list = json_array();

    for (uint32_t setting = 0; setting < SHARED_SETTINGS; setting++) {
        uint64_t servers[MEMBERS_MAX];
        uint32_t count = peer_settings_outliers(node, setting, servers);

        if (count > 0)
            (void)json_array_append_new(list, difference_json(setting, servers, count));
    }
    return list;
}

void status_settings_metrics(const struct node *node, struct bytes *out)
{
    metric_put_header(out, "millrace_setting_differs", "gauge",
                      "1 for each node that differs in a setting that must be equal on all nodes");
    for (uint32_t setting = 0; setting < SHARED_SETTINGS; setting++) {
        uint64_t servers[MEMBERS_MAX];
        uint32_t count = peer_settings_outliers(node, setting, servers);

        for (uint32_t i = 0; i < count; i++)
            metric_put_sample(out,
                              "millrace_setting_differs{setting=\"%s\",server=\"%" PRIu64 "\"} 1\n",
                              shared_settings_name(setting), servers[i]);
    }
}
