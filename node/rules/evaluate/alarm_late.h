/*
 * alarm_late.h - checks the rows that came too late for the track of their series.
 *
 * A track only moves forward, but an uplink sends new rows before its backlog, and a clock can step
 * back. Such rows raise a second alert of their series, its *late alert*, which has the label
 * `rule_late`. It leaves the first one to say how the series is now.
 *
 *     collect   the rows written since the last evaluation that the tracks will not take
 *               (here the scan advances the tracks)
 *     seeds     the last value before each replay
 *     replay    all stored rows around the late ones that are bad, as a preview would
 *     reported  the checkpoints since then, which have the times of what has fired before
 *
 * ONCE     An excursion is new unless it overlaps one in a checkpoint. So rows can be read again,
 *          after a resend or a failover, without a second notification. All new ones of a series
 *          make its late alert fire once, for one interval.
 * PAST     No checkpoint has the excursions from before the alarm had its condition. A successor
 *          gets their rows if a compaction has joined them with rows after its stored position. So
 *          it ignores the bad rows of that time if they all are in segments that straddle it.
 * CLOCKS   The rows of a clock that has stepped back lie between older ones, so a replay would
 *          chop their excursion up. If a series gets only late rows, and their timestamps advance
 *          at the pace of the site's clock, the track of its late alert follows them alone. It
 *          then fires until a good value, or until the series has a newer row.
 * Limits   Rows of the last ALARM_HORIZON_MS, ALARM_BACKLOG_MAX values in a replay, and
 *          ALARM_EXCURSIONS_MAX excursions. What is left out sets the progress's `unchecked_ms`.
 * Memory   The job's account.
 * Thread   The job's.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_LATE_H
#define NODE_RULES_EVALUATE_ALARM_LATE_H

#include "node/query/core/job.h"

enum { ALARM_HORIZON_DAYS = 31, ALARM_EXCURSIONS_MAX = 1 << 16 };

#define ALARM_HORIZON_MS (ALARM_HORIZON_DAYS * INT64_C(86400000))

struct alarm_late;
struct alarm_scan;

/** `scan` is borrowed, and has the series of the previous state. The errors of all functions are
 * those of alarm_scan_step(). */
MUST_CHECK enum err alarm_late_new(struct alarm_scan *scan, struct job_env *env,
                                   struct alarm_late **ret_late);
/** Run one step of collecting, as a job does. It must precede the reads of the tracks, or a row
 * that arrives between the two could escape both. It may be left out. */
MUST_CHECK enum err alarm_late_collect(struct alarm_late *late, struct job_env *env,
                                       enum job_next *ret_next);
/** Run one step of the rest, once the tracks have advanced. */
MUST_CHECK enum err alarm_late_check(struct alarm_late *late, struct job_env *env,
                                     enum job_next *ret_next);
void alarm_late_free(struct alarm_late *late, struct job_env *env); /* NULL is allowed. */

#endif
