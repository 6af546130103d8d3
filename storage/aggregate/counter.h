/*
 * counter.h - turns the readings of one counter into the steps that it has counted.
 *
 * A reading at or above the last *trusted* one is trusted too, and its step is the difference. A
 * lower one is *held*, since only the readings after it show what has happened:
 *
 *     100  101  |  0  40  3  |  103       It returns in a leap: a dropout, which counts nothing.
 *     100  101  |  1  2  3  4  5 ...      It counts on from near 0: a restart, or a rollover.
 *     100  101  |  70000  70001 ...       A leap that the counter's pace cannot explain is refused.
 *
 * The *pace* is the size of the steps nearby. A step keeps the time of its later reading, even if
 * it is passed on later. The manual's page on SELECT lists the rules.
 *
 * The state depends on nothing before COUNTER_RISES rises in a row, or before COUNTER_REPEATS equal
 * readings, and either of those decides all that is held. So a time range needs the readings on
 * both sides of it only up to such a place.
 *
 * Memory   The struct, which owns nothing.
 * Errors   Those of the sink. ERR_INVALID if readings in the range are ambiguous or exceed the
 *          modulus, and ERR_END as struct counter describes. The counter is then unusable.
 * Thread   One at a time.
 */
#ifndef STORAGE_AGGREGATE_COUNTER_H
#define STORAGE_AGGREGATE_COUNTER_H

#include "storage/query/points.h"

enum {
    COUNTER_HELD = 8, /* So many rising readings prove that the counter has moved. */
    COUNTER_RISES = 2 * COUNTER_HELD + 4,
    COUNTER_REPEATS = 100000,
    COUNTER_CHANGES = 256, /* A fall that is undecided after so many changes is refused. */
};

/** Equal readings in a row. */
struct counter_level {
    uint64_t bits;
    int64_t first_ns, last_ns;
    uint64_t count;
};

struct counter_step {
    int64_t time_ns;
    uint64_t from, to; /* The bits of two readings. `from` is 0 after a restart. */
    bool rolls_over;   /* The modulus is to be added. */
    /* If set, the step is negative, and corrects the one at `spike_ns`. The sink returns
     * ERR_INVALID if that lies in another window. */
    bool corrects;
    int64_t spike_ns;
};

/** Gets the steps whose time is in the range. */
struct counter_sink {
    enum err (*take)(const void *arg, const struct counter_step *step);
    const void *arg;
};

struct counter_rise {
    double size, span_ns;
};

/** The caller sets the first members, and zeroes the others. */
struct counter {
    unsigned type;  /* enum field_type: that of a number. */
    double modulus; /* 0 if there is none. */
    int64_t from_ns, to_ns;
    const char *name; /* Borrowed: that of the series, for errors. */
    /* The readings before or after the range will not be given. ERR_END if they matter. */
    bool lacks_before, lacks_after;

    bool is_leap;      /* The held reading is above the trusted one. */
    bool was_idle;     /* What came before the trusted reading is forgotten. */
    bool has_doubt;    /* Held readings were dropped that may have been a restart. */
    uint32_t unproven; /* For so many more rises, the counter may yet return to `former`. */
    uint32_t dips;     /* Readings in a row that are slightly below the highest held one. */
    uint32_t rise_count, held_count;
    uint32_t changes; /* Those since the first held reading. */
    double former, lowest;
    uint64_t before; /* The reading from which the trusted one has risen, or else that one. */
    struct counter_level latest, trusted;
    struct counter_rise rises[2]; /* The latest ones, newest first. */
    /* The first reading that is still undecided, and the rising ones since the last fall. */
    struct counter_point {
        uint64_t bits;
        int64_t time_ns;
    } first, held[COUNTER_HELD];
};

/** Add the next readings, none of which is NaN. Negative and infinite ones are skipped. The steps
 * of several may be passed on as one, so they must all belong to one window of the range. */
MUST_CHECK enum err counter_add(struct counter *counter, const int64_t *times_ns,
                                const uint64_t *bits, uint32_t count, struct counter_sink sink);
/** Add the next readings from outside the range, which are finite and not negative. */
MUST_CHECK enum err counter_add_levels(struct counter *counter, const struct counter_level *levels,
                                       uint32_t count, struct counter_sink sink);
/** Decide what is held, since no reading follows. */
MUST_CHECK enum err counter_end(struct counter *counter, struct counter_sink sink);

/** Whether a counter that `lacks_before`, and begins with this one's latest reading, passes on the
 * same steps from there. */
bool counter_is_plain(const struct counter *counter);
/** Whether later readings can give the held ones other steps than counter_end() would. */
bool counter_may_revise(const struct counter *counter);

#endif
