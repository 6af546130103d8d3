/*
 * metric_name.h - the names under which rows appear as metrics.
 *
 *     cpu,host-name=a usage=1        cpu_usage{host_name="a"}
 *     up,job=a value=1               up{job="a"}
 *     prometheus,job=a go_threads=1  go_threads{job="a"}          a plain table
 *
 * A *classic* name is one that every Prometheus takes: letters, digits and _, in metrics also the
 * colon. Any other character becomes _, and a first digit gets one before it.
 *
 * Thread   Any.
 */
#ifndef NODE_PROMETHEUS_METRIC_NAME_H
#define NODE_PROMETHEUS_METRIC_NAME_H

#include "storage/base/types.h"

enum { METRIC_NAME_ROOM = 2 * NAME_SIZE_MAX + 3 };

/** The labels of a series, with __name__, in the order of their names. */
struct metric_labels {
    struct tag labels[TAG_COUNT_MAX + 1]; /* They borrow from `text`, the tags and the name. */
    uint32_t count;
    char text[3 * KEY_SIZE_MAX + TAG_COUNT_MAX * (TAG_COUNT_MAX + 2)];
};

/** The classic name of a field. `plain_tables` are names between commas or spaces. */
void metric_name_of(const char *table, const char *field, const char *plain_tables,
                    char name[METRIC_NAME_ROOM]);
/** Whether `label` is the classic name of a tag. */
bool metric_name_is_label(struct slice tag, const char *label);

/** Make labels of the tags of a key. A name that is taken already gets _ appended. A tag __name__
 * that repeats the name is left out. */
void metric_name_labels(const char *name, const struct tag *tags, uint32_t count, bool classic,
                        struct metric_labels *ret_labels);

#endif
