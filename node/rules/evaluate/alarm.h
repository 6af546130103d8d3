/*
 * alarm.h - the condition of an alarm: an alerting rule that watches one field, without PromQL.
 *
 * PromQL reads only numbers, forgets a value after the lookback, and takes a missing series for a
 * healthy one. An alarm instead classifies each stored value of its field (alarm_track.h).
 *
 * Owner    All texts are borrowed. A NUL follows each name.
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_H
#define NODE_RULES_EVALUATE_ALARM_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/scan/scan_value.h"

enum { ALARM_SILENCE_MS_MIN = 1000, ALARM_SERIES_MAX = 10000 };

/* No time or duration is larger, so each fits 63 bits in nanoseconds. */
#define ALARM_MS_MAX INT64_C(9000000000000)

/* The label of the second alert of a series, which its late rows raise (alarm_late.h). */
#define ALARM_LATE_LABEL slice_from_text("rule_late")

/* The numbers are part of the IDs of rules. */
enum alarm_condition { ALARM_NONE, ALARM_ABOVE, ALARM_BELOW, ALARM_EQUAL, ALARM_SILENT };

/** What one value says about the condition. ALARM_NEAR is a good one within the deadband. */
enum alarm_reading { ALARM_GOOD, ALARM_BAD, ALARM_UNKNOWN, ALARM_NEAR };

struct alarm_limit {
    enum { ALARM_LIMIT_NONE, ALARM_LIMIT_NUMBER, ALARM_LIMIT_BOOL, ALARM_LIMIT_TEXT } kind;
    struct slice text; /* As it was written. */
    double number;     /* NaN if the text is neither a number nor a boolean. */
    bool is_integer;   /* `integer` has the exact number. */
    int64_t integer;
};

struct alarm {
    enum alarm_condition condition; /* ALARM_NONE: the rule is not an alarm. */
    struct alarm_limit limit;
    /* How far a value must be from the limit to end the firing. Its kind is none or a number. */
    struct alarm_limit deadband;
    struct slice policy; /* Empty: the default policy. */
    struct slice table, field;
    struct slice tags; /* See alarm_put_tag(). */
    /* For each dismissed series, its labels (promql_labels.h) as a string and a varint time in ms.
     * Its values up to that time are ignored. */
    struct slice dismissed;
    int64_t created_ms; /* Only the last value before this time counts; 0: it is unknown. */
};

/** The values of which a series must have one in a tag. */
struct alarm_choice {
    struct tag first;
    struct slice entries; /* All of its entries, as a list for alarm_next_tag(). */
    uint32_t count;
};

/** "above", "below", "equal" or "silent". Static memory. */
const char *alarm_condition_name(enum alarm_condition condition);

/** Interpret the text of a limit. One that was in quotes is always text. */
struct alarm_limit alarm_limit_of(struct slice text, bool is_quoted);

/** Whether an alert with these labels (promql_labels.h) is one for late rows. */
bool alarm_is_late(struct slice labels);

/** Append a condition on a tag to a list. An empty value selects the series without that tag.
 * Adjacent entries with one name form a choice. */
void alarm_put_tag(struct bytes *tags, struct tag tag);
/** Check the name and the number of values of a choice that is being read, since its entries would
 * vanish or merge with those of the `previous` name. ERR_INVALID. */
MUST_CHECK enum err alarm_check_choice(struct slice previous, struct slice name, uint32_t count);
/** Take the next entry off a list. These return false at its end. */
bool alarm_next_tag(struct slice *tags, struct tag *ret_tag);
bool alarm_next_choice(struct slice *tags, struct alarm_choice *ret_choice);
bool alarm_next_dismissed(struct slice *dismissed, struct slice *ret_labels, int64_t *ret_time_ms);

/** Validate an alarm with its duration. ERR_INVALID names the member. */
MUST_CHECK enum err alarm_check(const struct alarm *alarm, int64_t for_ms);

/** A hash of what the alarm watches, which is equal on all machines and must never change. It
 * leaves out the limit, the deadband and the dismissals, so that editing those keeps the alerts. */
uint64_t alarm_identity(const struct alarm *alarm);
/** A hash of what an edit can change without changing the identity, except for dismissals. */
uint32_t alarm_condition_hash(const struct alarm *alarm, int64_t for_ms);

/** Classify a value that is not null. `is_own`: it is in the watched field itself (alarm_fields.h).
 * A text such as "offline" or "N/A" is unknown, unless it is the limit. *ret_number is the value as
 * a number, or NaN. */
enum alarm_reading alarm_classify(const struct alarm *alarm, struct scan_value value, bool is_own,
                                  double *ret_number);
/** Append a regular expression for the texts that are no sign of life. An empty one is a sign of
 * life only in the alarm's own field. */
void alarm_put_unknown_pattern(bool is_own, struct bytes *out);

/** Append an InfluxQL query for the values that the alarm watches, to be shown to people. */
void alarm_put_query(const struct alarm *alarm, struct bytes *out);
/** Append a colon and the value of a choice, or its values in brackets, for JSON or YAML. `put`
 * appends `before`, and then the text in quotes. */
void alarm_put_choice(const struct alarm_choice *choice,
                      void (*put)(struct bytes *out, const char *before, struct slice text),
                      struct bytes *out);
/** Append a duration as in rule files: 1h30m. */
void alarm_put_duration(int64_t ms, struct bytes *out);
/** Append a limit that is a number or a boolean, in a form that is valid in JSON and in YAML. */
void alarm_put_number(const struct alarm_limit *limit, struct bytes *out);

#endif
