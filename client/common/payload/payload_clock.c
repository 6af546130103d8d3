#include "client/common/payload/payload_clock.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

#define MINUTE_NS   (60 * NS_PER_S)
#define HOUR_NS     (60 * MINUTE_NS)
#define TOGETHER_NS (NS_PER_S / 2) /* Rows that arrive within this time count as one. */
#define JITTER_NS   (2 * NS_PER_S) /* A clock with whole seconds and the network cause this much. */
#define LASTING_NS  (30 * NS_PER_S)
#define PACED_NS    (8 * NS_PER_S) /* Resends do not keep their original pace for this long. */

enum {
    SIGNS_LIKELY = 5,    /* A sender gives up on a message after fewer attempts, or flags them. */
    SIGNS_PACED = 3,     /* These are enough if they are repeats that keep such a pace. */
    REPEATS_LIKELY = 20, /* Of one timestamp, at any pace. */
    DRIFT_PARTS = 8, /* A backlog that gains less than one part of the time looks like a clock. */
};

/* How long a working device may keep a timestamp. A round one may name a whole period, and a longer
 * step than an hour is usually an outage. */
static int64_t patience_ns(const struct payload_clock_row *row)
{
    int64_t period_ns = row->time_ns % (5 * MINUTE_NS) == 0 ? HOUR_NS
                        : row->time_ns % MINUTE_NS == 0     ? MINUTE_NS
                                                            : JITTER_NS;

    return max_i64(period_ns, 2 * min_i64(row->step_ns, HOUR_NS));
}

static bool continues(const struct payload_clock *clock, const struct payload_clock_row *row)
{
    const struct payload_clock_row *first = &clock->first;
    int64_t elapsed_ns = row->arrival_ns - first->arrival_ns;
    int64_t advanced_ns = row->time_ns - first->time_ns;
    bool has_minutes = first->time_ns % MINUTE_NS == 0 && row->time_ns % MINUTE_NS == 0;

    if (advanced_ns == 0) /* A logger that uploads its records again returns to the first. */
        return !clock->has_others;
    return advanced_ns > 0 && llabs(advanced_ns - elapsed_ns) <=
                                  (has_minutes ? MINUTE_NS : JITTER_NS) + elapsed_ns / DRIFT_PARTS;
}

static void begin_run(struct payload_clock *clock, const struct payload_clock_row *row)
{
    bool was_short = clock->last_ns - clock->first.arrival_ns < LASTING_NS;
    uint32_t usual = was_short && clock->repeats > clock->usual ? clock->repeats : clock->usual;

    *clock = (struct payload_clock){.first = *row, .usual = usual};
}

/* The doubt from the time that the run has lasted. */
static enum payload_doubt pace_doubt(const struct payload_clock *clock,
                                     const struct payload_clock_row *row)
{
    bool stands = row->time_ns == clock->first.time_ns;
    int64_t overdue_ns = clock->last_ns - clock->first.arrival_ns -
                         (stands ? patience_ns(&clock->first) : JITTER_NS);

    if (overdue_ns < 0)
        return PAYLOAD_DOUBT_NONE;
    if (!stands && overdue_ns >= PACED_NS && clock->repeats >= SIGNS_PACED)
        return PAYLOAD_DOUBT_LIKELY;
    return overdue_ns >= LASTING_NS && clock->signs >= SIGNS_LIKELY ? PAYLOAD_DOUBT_LIKELY
                                                                    : PAYLOAD_DOUBT_POSSIBLE;
}

/* The doubt from the number of repeats, which is all that a backlog shows. */
static enum payload_doubt repeats_doubt(const struct payload_clock *clock,
                                        const struct payload_clock_row *row)
{
    if (clock->has_others || clock->repeats < SIGNS_LIKELY || clock->repeats / 2 <= clock->usual ||
        row->arrival_ns - row->time_ns < patience_ns(&clock->first) + LASTING_NS)
        return PAYLOAD_DOUBT_NONE;
    return clock->repeats < REPEATS_LIKELY ? PAYLOAD_DOUBT_POSSIBLE : PAYLOAD_DOUBT_LIKELY;
}

enum payload_doubt payload_clock_follow(struct payload_clock *clock,
                                        const struct payload_clock_row *row)
{
    bool has_run = clock->last_ns != 0 && clock->first.newest_ns == row->newest_ns;
    enum payload_doubt by_pace, by_repeats;

    DCHECK(row->time_ns > 0);
    DCHECK(row->arrival_ns > 0);
    if (!has_run || row->arrival_ns - clock->last_ns >= TOGETHER_NS) {
        if (!has_run || !continues(clock, row))
            begin_run(clock, row);
        clock->last_ns = row->arrival_ns;
    }
    clock->has_others |= row->time_ns != clock->first.time_ns;
    /* A clock that was ahead, and is right now, harms nothing where it finds no earlier row. */
    if (!row->is_taken && row->arrival_ns - row->time_ns < 2 * MINUTE_NS)
        return PAYLOAD_DOUBT_NONE;
    if (row->may_repeat && row->arrival_ns > clock->repeat_ns) {
        clock->repeat_ns = row->arrival_ns;
        clock->repeats += clock->repeats < UINT32_MAX;
    }
    if ((row->may_repeat || clock->has_others) && clock->sign_ns != clock->last_ns) {
        clock->sign_ns = clock->last_ns;
        clock->signs += clock->signs < SIGNS_LIKELY;
    }
    by_pace = pace_doubt(clock, row);
    by_repeats = repeats_doubt(clock, row);
    return by_pace > by_repeats ? by_pace : by_repeats;
}
