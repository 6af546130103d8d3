#include "client/common/monitoring/survey.h"

#include <stdlib.h>

#include "client/common/monitoring/figure.h"
#include "storage/base/integers.h"

#define NODES   "nodes"
#define REPORTS "health"
#define HEARD   "hears"
#define LINKS   "links"

static const struct figure survey_figures[] = {
    {FIGURE(struct survey, server), "server"},
    {FIGURE(struct survey, is_ready), "ready"},
    {0},
};

static const struct figure node_figures[] = {
    {FIGURE(struct survey_node, server), "server"},
    {FIGURE(struct survey_node, host), "host"},
    {FIGURE(struct survey_node, native_port), "native_port"},
    {FIGURE(struct survey_node, http_port), "http_port"},
    {FIGURE(struct survey_node, is_up), "up"},
    {0},
};

static const struct figure report_figures[] = {
    {FIGURE(struct survey_report, server), "server"},
    {FIGURE(struct survey_report, age_ms), "age_ms"},
    {FIGURE(struct survey_report, window_ms), "window_ms"},
    {FIGURE(struct survey_report, stalled_ms), "stalled_ms"},
    {FIGURE(struct survey_report, longest_stall_ms), "longest_stall_ms"},
    {FIGURE(struct survey_report, stalls), "stalls"},
    {0},
};

static const struct figure link_figures[] = {
    {FIGURE(struct survey_link, server), "server"},
    {FIGURE(struct survey_link, is_connected), "connected"},
    {FIGURE(struct survey_link, error), "error"},
    {FIGURE(struct survey_link, silent_s), "silent_s"},
    {FIGURE(struct survey_link, outages), "outages"},
    {FIGURE(struct survey_link, lossy_s), "lossy_s"},
    {FIGURE(struct survey_link, loss_percent), "loss_percent"},
    {FIGURE(struct survey_link, slow_s), "slow_s"},
    {FIGURE(struct survey_link, delay_ms), "delay_ms"},
    {0},
};

struct survey *survey_new(size_t capacity)
{
    return calloc(1, sizeof(struct survey) + capacity * sizeof(struct survey_node));
}

/* ---- Writing --------------------------------------------------------------------------------- */

json_t *survey_report_json(const struct survey_report *report)
{
    json_t *json = figure_json(report_figures, report), *heard = json_array();

    for (uint32_t at = 0; at < report->heard_count; at++)
        (void)json_array_append_new(heard, json_integer((json_int_t)report->heard[at]));
    figure_set(json, HEARD, heard);
    figure_set(json, LINKS,
               figure_list_json(link_figures, FIGURE_LIST(report->links, report->link_count)));
    return json;
}

json_t *survey_json(const struct survey *survey)
{
    json_t *json = figure_json(survey_figures, survey), *reports = json_array();

    for (uint32_t at = 0; at < survey->count; at++) {
        if (survey->nodes[at].report.server != 0)
            (void)json_array_append_new(reports, survey_report_json(&survey->nodes[at].report));
    }
    figure_set(json, NODES,
               figure_list_json(node_figures, FIGURE_LIST(survey->nodes, survey->count)));
    figure_set(json, REPORTS, reports);
    return json;
}

/* ---- Reading --------------------------------------------------------------------------------- */

static uint32_t count_of(const json_t *array)
{
    return (uint32_t)min_size(json_array_size(array), SURVEY_NODES_MAX);
}

void survey_report_read(const json_t *json, struct survey_report *ret_report)
{
    const json_t *heard = json_object_get(json, HEARD), *links = json_object_get(json, LINKS);

    *ret_report =
        (struct survey_report){.heard_count = count_of(heard), .link_count = count_of(links)};
    figure_read(report_figures, json, ret_report);
    for (uint32_t at = 0; at < ret_report->heard_count; at++)
        ret_report->heard[at] = (uint64_t)json_integer_value(json_array_get(heard, at));
    for (uint32_t at = 0; at < ret_report->link_count; at++)
        figure_read(link_figures, json_array_get(links, at), &ret_report->links[at]);
}

struct survey *survey_read(const json_t *status)
{
    const json_t *nodes = json_object_get(status, NODES);
    const json_t *reports = json_object_get(status, REPORTS);
    struct survey *survey = survey_new(count_of(nodes));
    struct survey_report report;

    if (survey == NULL)
        return NULL;
    figure_read(survey_figures, status, survey);
    for (; survey->count < count_of(nodes); survey->count++)
        figure_read(node_figures, json_array_get(nodes, survey->count),
                    &survey->nodes[survey->count]);
    for (uint32_t i = 0; i < count_of(reports); i++) {
        survey_report_read(json_array_get(reports, i), &report);
        for (uint32_t at = 0; at < survey->count; at++) {
            if (survey->nodes[at].server == report.server)
                survey->nodes[at].report = report;
        }
    }
    return survey;
}
