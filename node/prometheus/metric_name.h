/*
 * metric_name.h - the names under which rows appear as metrics.
 *
 *     cpu,host-name=a usage=1        cpu_usage{host_name="a"}
 *     up,job=a value=1               up{job="a"}
 *     prometheus,job=a go_threads=1  go_threads{job="a"}          a plain table
 *
 * storage/range/range_labels.h defines *classic* names, and turns tags into labels.
 *
 * Thread   Any.
 */
#ifndef NODE_PROMETHEUS_METRIC_NAME_H
#define NODE_PROMETHEUS_METRIC_NAME_H

#include "storage/range/range_labels.h"

/** The classic name of a field. `plain_tables` are names between commas or spaces. */
void metric_name_of(const char *table, const char *field, const char *plain_tables,
                    char name[RANGE_NAME_ROOM]);
/** Whether `label` is the classic name of a tag. */
bool metric_name_is_label(struct slice tag, const char *label);

#endif
