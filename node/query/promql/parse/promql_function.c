#include "node/query/promql/parse/promql_function.h"

#include <strings.h>

#define SIGNATURE(id, name, result, arguments) \
    [PROMQL_FN_##id] = {name, (enum promql_type)(result), arguments},
static const struct promql_signature signatures[PROMQL_FN_END] = {PROMQL_FUNCTION_TABLE(SIGNATURE)};

static const char *const for_native_histograms[] = {"histogram_avg",    "histogram_count",
                                                    "histogram_stddev", "histogram_stdvar",
                                                    "histogram_sum",    NULL};

static const char *const experimental[] = {"double_exponential_smoothing",
                                           "end",
                                           "histogram_quantiles",
                                           "info",
                                           "limit_ratio",
                                           "limitk",
                                           "mad_over_time",
                                           "max_of",
                                           "min_of",
                                           "range",
                                           "sort_by_label",
                                           "sort_by_label_desc",
                                           "start",
                                           "start_timestamp",
                                           "step",
                                           "ts_of_first_over_time",
                                           "ts_of_last_over_time",
                                           "ts_of_max_over_time",
                                           "ts_of_min_over_time",
                                           NULL};

const struct promql_signature *promql_function_signature(enum promql_function function)
{
    return &signatures[function];
}

enum promql_function promql_function_find(struct slice name, bool in_duration)
{
    for (enum promql_function each = PROMQL_FN_NONE + 1; each < PROMQL_FN_END; each++) {
        const char *known = signatures[each].name;
        bool of_durations = each == PROMQL_FN_STEP || each == PROMQL_FN_RANGE ||
                            each == PROMQL_FN_MIN_OF || each == PROMQL_FN_MAX_OF;

        if (of_durations == in_duration && strlen(known) == name.size &&
            (in_duration ? strncasecmp : strncmp)(known, name.data, name.size) == 0)
            return each;
    }
    return PROMQL_FN_NONE;
}

const char *promql_function_refusal(struct slice name)
{
    if (slice_is_one_of(name, for_native_histograms))
        return "needs native histograms, which are not supported: use the series _bucket, _sum and "
               "_count of a classic histogram";
    if (slice_is_one_of(name, experimental))
        return "is experimental in Prometheus and not supported";
    if (slice_equal(name, slice_from_text("holt_winters")))
        return "was removed in Prometheus 3 and is not supported: use predict_linear or "
               "avg_over_time";
    return NULL;
}
