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

enum {
    SIGNS_LIKELY = 5, /* A sender gives up on a message after fewer attempts, or flags them. */
    DRIFT_PARTS = 8,  /* A backlog that gains less than one part of the time looks like a clock. */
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

static bool continues(const struct payload_clock_row *first, const struct payload_clock_row *row)
{
    int64_t elapsed_ns = row->arrival_ns - first->arrival_ns;
    int64_t advanced_ns = row->time_ns - first->time_ns;
    bool has_minutes = first->time_ns % MINUTE_NS == 0 && row->time_ns % MINUTE_NS == 0;

    return advanced_ns == 0 || (advanced_ns > 0 && llabs(advanced_ns - elapsed_ns) <=
                                                       (has_minutes ? MINUTE_NS : JITTER_NS) +
                                                           elapsed_ns / DRIFT_PARTS);
}

enum payload_doubt payload_clock_follow(struct payload_clock *clock,
                                        const struct payload_clock_row *row)
{
    bool has_run = clock->last_ns != 0 && clock->first.newest_ns == row->newest_ns;
    int64_t overdue_ns;

    DCHECK(row->time_ns > 0);
    DCHECK(row->arrival_ns > 0);
    if (has_run && row->arrival_ns - clock->last_ns < TOGETHER_NS)
        return clock->doubt;
    if (!has_run || !continues(&clock->first, row))
        *clock = (struct payload_clock){.first = *row};
    clock->last_ns = row->arrival_ns;
    /* A clock that was ahead, and is right now, harms nothing where it finds no earlier row. */
    if (!row->is_taken && row->arrival_ns - row->time_ns < 2 * MINUTE_NS)
        return clock->doubt = PAYLOAD_DOUBT_NONE;
    clock->count += clock->count < SIGNS_LIKELY;
    overdue_ns = row->arrival_ns - clock->first.arrival_ns -
                 (row->time_ns == clock->first.time_ns ? patience_ns(&clock->first) : JITTER_NS);
    return clock->doubt = overdue_ns < 0 ? PAYLOAD_DOUBT_NONE
                          : overdue_ns < LASTING_NS || clock->count < SIGNS_LIKELY
                              ? PAYLOAD_DOUBT_POSSIBLE
                              : PAYLOAD_DOUBT_LIKELY;
}
