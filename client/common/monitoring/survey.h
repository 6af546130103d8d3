/*
 * survey.h - the nodes of a site as one of them sees them, with what each has observed about its
 * links and its own machine. problem_health.h finds the problems in it.
 *
 * Reports travel between nodes as JSON, and the CLI reads a survey from a node's status. Both are
 * untrusted: a missing member reads as 0, false or "", and a list is cut at SURVEY_NODES_MAX.
 * docs/reference/status.md explains the members.
 *
 * Memory   A report takes about 10 KiB, and holds no pointers.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_MONITORING_SURVEY_H
#define CLIENT_COMMON_MONITORING_SURVEY_H

#include <jansson.h>

#include "client/common/protocol/site_map.h"

enum { SURVEY_NODES_MAX = SITE_NODES_MAX + 1 };

/** A link that has had trouble in the last minute. */
struct survey_link {
    uint64_t server;
    bool is_connected;
    char error[ERR_DETAIL_MAX];
    uint64_t silent_s;
    uint32_t outages, lossy_s, loss_percent, slow_s, delay_ms;
};

struct survey_report {
    uint64_t server; /* 0: there is no report. */
    uint64_t age_ms;
    uint64_t window_ms, stalled_ms, longest_stall_ms;
    uint32_t stalls, heard_count, link_count;
    uint64_t heard[SURVEY_NODES_MAX]; /* The peers whose frames arrive steadily. */
    struct survey_link links[SURVEY_NODES_MAX];
};

struct survey_node {
    uint64_t server;
    char host[SITE_HOST_MAX];
    uint32_t native_port, http_port;
    bool is_up; /* The surveying node is connected to it. */
    struct survey_report report;
};

struct survey {
    uint64_t server; /* The surveying node. */
    bool is_ready;
    uint32_t count;
    struct survey_node nodes[];
};

/** Make an empty survey with space for `capacity` nodes. The caller frees it. NULL: no memory. */
struct survey *survey_new(size_t capacity);

/** The members "server", "ready", "nodes" and "health" of a status. The caller owns the result. */
json_t *survey_json(const struct survey *survey);
/** Read those from a status, which may be NULL. The caller frees the result. NULL: no memory. */
struct survey *survey_read(const json_t *status);

/** The same for one report. */
json_t *survey_report_json(const struct survey_report *report);
void survey_report_read(const json_t *json, struct survey_report *ret_report);

#endif
