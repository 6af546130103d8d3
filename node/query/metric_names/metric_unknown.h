/*
 * metric_unknown.h - says why no field has a metric name, and which name may have been meant.
 *
 *     temp       no metric is named "temp"; did you mean "ovens_temp"?
 *     esp_temp   "esp_temp" is the string field "temp" of table "esp", but PromQL reads ...
 *
 * Thread   Any.
 */
#ifndef NODE_QUERY_METRIC_NAMES_METRIC_UNKNOWN_H
#define NODE_QUERY_METRIC_NAMES_METRIC_UNKNOWN_H

#include "node/query/metric_names/metric_list.h"

/** Describe an unknown name, by the tables that the schema has of the scope's storage name. The
 * time is in proportion to the number of their fields. */
void metric_unknown_describe(const struct job_schema *schema, const struct metric_scope *scope,
                             const char *name, char text[ERR_DETAIL_MAX]);

#endif
