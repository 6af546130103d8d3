/*
 * notifier_clock.h - follows the clock of an Alertmanager by the Date of its responses.
 *
 * An Alertmanager compares the end of an alert with its own clock, so the site sends its times
 * shifted by the difference. That clock is kept relative to a monotonic one, so a step of the
 * site's clock needs no new response. A Date has whole seconds and an unknown age, so it corrects
 * the estimate only if it contradicts it. Sites with a good clock thus send their exact times.
 *
 * Thread   Any. There is no I/O.
 */
#ifndef NODE_RULES_NOTIFY_NOTIFIER_CLOCK_H
#define NODE_RULES_NOTIFY_NOTIFIER_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

enum {
    NOTIFIER_CLOCK_SLACK_MS = 2000,    /* A smaller difference is ignored. */
    NOTIFIER_CLOCK_WARNING_MS = 60000, /* A larger one is a problem. */
};

/** One moment on the two clocks of this node. */
struct notifier_moment {
    int64_t site_ms;
    uint64_t steady_ms; /* It is monotonic. */
};

/** A zeroed struct takes the receiver's clock for that of the site. */
struct notifier_clock {
    bool has_date;
    int64_t base_ms; /* The receiver's clock minus the monotonic one. */
};

/** How far the receiver's clock is ahead of the site's, in milliseconds that make whole seconds. */
int64_t notifier_clock_shift(const struct notifier_clock *clock, struct notifier_moment now);

/** Take the Date of a response, in seconds since 1970, to a request that was built at `built_ms` on
 * the monotonic clock. It is ignored unless it is positive. Returns whether it shows that the
 * request had wrong times. */
bool notifier_clock_take(struct notifier_clock *clock, int64_t date_s, uint64_t built_ms,
                         struct notifier_moment now);

#endif
