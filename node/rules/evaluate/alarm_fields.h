/*
 * alarm_fields.h - the fields that an alarm reads as one.
 *
 * A field keeps the type of its first value, and the site stores a value of another type in
 * NAME_TYPE (payload_type.h). So an alarm on `temp` also reads `temp_string`, `temp_integer` and so
 * on. Each scan looks for them anew, since they appear with their first value.
 *
 * A user may have a field with such a name. It is ignored if the site would not have put a value
 * of its type there, and in each row that has the watched field.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_FIELDS_H
#define NODE_RULES_EVALUATE_ALARM_FIELDS_H

#include "node/query/core/job_schema.h"
#include "node/rules/evaluate/alarm.h"

/* One field of each type, and that of the markers. */
enum { ALARM_FIELDS_MAX = FIELD_TYPE_END };

/** Zero it before use. It must not move, because `all` points into it. */
struct alarm_fields {
    struct job_field all[ALARM_FIELDS_MAX]; /* Of those that a row has, the first counts. */
    uint32_t count;
    bool has_own;  /* The first is the watched field. */
    bool has_text; /* One has the type FIELD_STRING. */
    char names[ALARM_FIELDS_MAX][NAME_SIZE_MAX + 1];
};

/** Find the fields in the alarm's table. There may be none. With `has_markers`, the last may be a
 * marker field (marker.h). */
void alarm_fields_find(struct alarm_fields *fields, const struct alarm *alarm,
                       const struct job_table *table);

/** Append a filter (row_filter.h) for the rows in which one of them has a known value. */
void alarm_fields_put_filter(const struct alarm_fields *fields, struct bytes *out);

#endif
