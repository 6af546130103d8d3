/*
 * Fuzzes the stored ledger of problems, and the surveys and findings that go into the list. The
 * same bytes serve as each. An update must leave a ledger that can be read.
 */
#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/problem_health.h"
#include "node/site/config/config_ledger.h"
#include "storage/base/check.h"

enum { NOW_S = 1798500100 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static json_t *find(const json_t *status)
{
    struct survey *survey = survey_read(status);
    json_t *list = json_array();

    CHECK(survey != NULL);
    problem_health_add(list, survey);
    for (uint32_t at = 0; at < survey->count; at++) {
        uint64_t server = survey->nodes[at].server;

        if (problem_health_is_silent(survey, server) || !problem_health_is_cut_off(survey, server))
            (void)problem_health_add_down(list, server, "");
    }
    free(survey);
    (void)json_array_extend(list, json_object_get(status, "findings"));
    return list;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice bytes = {(const char *)data, size};
    json_t *status = json_loadb(bytes.data, size, 0, NULL), *findings = find(status);
    json_t *ledger = NULL, *again = NULL, *list;
    char *text;

    if (config_ledger_get(bytes, &ledger) != ERR_OK)
        ledger = config_ledger_new();
    config_ledger_update(ledger, findings, NOW_S);
    text = json_dumps(ledger, JSON_COMPACT);
    CHECK(config_ledger_get(slice_from_text(text), &again) == ERR_OK);
    CHECK(!config_ledger_is_urgent(ledger, again));
    list = config_ledger_list(ledger, findings);
    CHECK(list != NULL);
    json_decref(list);
    json_decref(again);
    json_decref(ledger);
    json_decref(findings);
    json_decref(status);
    free(text);
    return 0;
}
