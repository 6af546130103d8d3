#include "storage/aggregate/counter.h"

#include <math.h>

#include "storage/text/quote.h"

/* Multiples of the pace. A step between LIKELY and UNLIKELY is ambiguous. */
enum { USUAL = 2, LIKELY = 10, UNLIKELY = 100, ABSURD = 1000 };
enum {
    SMALL = 20,           /* This part of a reading is a small step, or a value near 0. */
    PACE_RISES = 3,       /* After so many rises, the pace does not depend on earlier readings. */
    DIPS_MAX = 3,         /* More readings than these are no jitter among the held ones. */
    RESTART_READINGS = 3, /* Fewer do not show a restart if another fall follows. */
};
#define JITTER 0.9 /* A fall to this share of a reading, or more, is never a restart. */

static double value_of(const struct counter *counter, uint64_t bits)
{
    return points_number(counter->type, bits);
}

static double span_of(int64_t from_ns, int64_t to_ns)
{
    return (double)((uint64_t)to_ns - (uint64_t)from_ns);
}

/* ---- Steps and the pace -------------------------------------------------------------------- */

static struct counter_rise rise_of(const struct counter *counter, struct counter_point from,
                                   struct counter_point to)
{
    double size = value_of(counter, points_minus(counter->type, to.bits, from.bits));

    if (counter->type == FIELD_INT && exact_overflows(ROW_FILTER_SUBTRACT, to.bits, from.bits))
        size = value_of(counter, to.bits) - value_of(counter, from.bits);
    return (struct counter_rise){size, span_of(from.time_ns, to.time_ns)};
}

/* What the counter would count in a gap between two readings, going by one rise. */
static double scale(struct counter_rise rise, double gap_ns)
{
    return gap_ns > rise.span_ns && rise.size > 0 ? rise.size * (gap_ns / rise.span_ns) : rise.size;
}

/* It is 0 if the counter has not risen yet. */
static double pace_of(const struct counter *counter, double gap_ns)
{
    return fmax(scale(counter->rises[0], gap_ns), scale(counter->rises[1], gap_ns));
}

static void trust(struct counter *counter, struct counter_point point)
{
    counter->trusted = (struct counter_level){point.bits, point.time_ns, point.time_ns, 1};
    counter->before = point.bits;
    counter->held_count = 0;
    counter->is_leap = counter->was_idle = false;
}

static bool is_inside(const struct counter *counter, int64_t time_ns)
{
    return time_ns >= counter->from_ns && time_ns < counter->to_ns;
}

static enum err pass_step(const struct counter *counter, struct counter_step step,
                          struct counter_sink sink)
{
    return is_inside(counter, step.time_ns) ? sink.take(sink.arg, &step) : ERR_OK;
}

static void note_rise(struct counter *counter, struct counter_point to)
{
    struct counter_point from = {counter->trusted.bits, counter->trusted.first_ns};

    counter->rises[1] = counter->rises[0];
    counter->rises[0] = rise_of(counter, from, to);
    counter->rise_count += counter->rise_count < PACE_RISES;
    counter->unproven -= counter->unproven > 0;
    trust(counter, to);
    counter->before = from.bits;
}

static enum err count_rise(struct counter *counter, struct counter_point to,
                           struct counter_sink sink)
{
    struct counter_step step = {
        .time_ns = to.time_ns, .from = counter->trusted.bits, .to = to.bits};

    note_rise(counter, to);
    return pass_step(counter, step, sink);
}

static enum err doubt(const struct counter *counter, uint64_t from, struct counter_point to)
{
    return err_set(ERR_INVALID,
                   "increase() of %s cannot tell if the change from %.10g to %.10g at %s is real: "
                   "delete false readings, exclude them in WHERE, or tag a new meter",
                   counter->name, value_of(counter, from), value_of(counter, to.bits),
                   quote_time(to.time_ns).text);
}

/* Give up on the held readings. If they lie outside the range, go on from the latest one. */
static enum err refuse(struct counter *counter)
{
    if (counter->first.time_ns < counter->to_ns && counter->latest.last_ns >= counter->from_ns)
        return doubt(counter, counter->trusted.bits, counter->first);
    trust(counter, (struct counter_point){counter->latest.bits, counter->latest.first_ns});
    counter->rises[0] = counter->rises[1] = (struct counter_rise){0};
    return ERR_OK;
}

static void hold(struct counter *counter, struct counter_point point)
{
    counter->first = counter->held[0] = point;
    counter->held_count = 1;
    counter->changes = counter->dips = 0;
    counter->has_doubt = false;
    counter->lowest = value_of(counter, point.bits);
    counter->is_leap = point.bits > counter->trusted.bits;
}

/* ---- Leaps --------------------------------------------------------------------------------- */

/* The largest step to a reading that a pace explains. */
static double leap_limit(const struct counter *counter, struct counter_point to, double pace)
{
    double value = value_of(counter, to.bits);
    bool returns =
        counter->unproven > 0 && value >= counter->former && JITTER * value <= counter->former;

    return pace * (returns ? LIKELY : counter->trusted.bits == 0 ? UNLIKELY : ABSURD);
}

static enum err take_rise(struct counter *counter, struct counter_point to,
                          struct counter_sink sink)
{
    double last = value_of(counter, counter->trusted.bits),
           size = value_of(counter, to.bits) - last;
    double pace = pace_of(counter, span_of(counter->trusted.last_ns, to.time_ns));

    if (size <= last / SMALL || size <= leap_limit(counter, to, pace))
        return count_rise(counter, to, sink);
    hold(counter, to);
    return ERR_OK;
}

/* Check a leap against the step after it, which is empty if the counter falls or ends there. */
static enum err end_leap(struct counter *counter, struct counter_rise next,
                         struct counter_sink sink)
{
    struct counter_point to = counter->first;
    double size = value_of(counter, to.bits) - value_of(counter, counter->trusted.bits);
    double pace = scale(next, span_of(counter->trusted.last_ns, to.time_ns));
    bool is_new = pace_of(counter, 0) == 0 && !counter->was_idle;

    if (size <= leap_limit(counter, to, pace) || (pace == 0 && pace_of(counter, 0) == 0))
        return count_rise(counter, to, sink);
    if (!is_new || counter->trusted.bits != 0 || size < ABSURD * pace)
        return refuse(counter);
    trust(counter, to); /* An old meter has reported a false 0 first. */
    return ERR_OK;
}

/* ---- Falls --------------------------------------------------------------------------------- */

/* What the held readings look like, apart from a 0 before them. */
struct climb {
    uint32_t count;
    bool has_zero;
    double top;     /* The trusted reading. */
    double start;   /* The first of them, or 0. */
    double largest; /* The largest step between them. */
    double pace;    /* That for the time in which `start` would have been counted. */
    double wrap;    /* The step to `start` if it is a rollover, and otherwise infinite. */
};

static struct climb climb_of(const struct counter *counter)
{
    const struct counter_point *held = counter->held;
    uint32_t at = held->bits == 0 && counter->held_count > 1;
    double gap_ns = span_of(counter->trusted.last_ns, held[at].time_ns);
    struct climb climb = {.count = counter->held_count - (held->bits == 0 ? 1 : 0),
                          .has_zero = held->bits == 0,
                          .top = value_of(counter, counter->trusted.bits),
                          .start = value_of(counter, held[at].bits),
                          .pace = pace_of(counter, gap_ns),
                          .wrap = INFINITY};

    for (at++; at < counter->held_count; at++) {
        struct counter_rise rise = rise_of(counter, held[at - 1], held[at]);

        climb.largest = fmax(climb.largest, rise.size);
        climb.pace = fmax(climb.pace, scale(rise, gap_ns));
    }
    if (counter->modulus > 0 && climb.top >= 0.75 * counter->modulus)
        climb.wrap = counter->modulus - climb.top + climb.start;
    return climb;
}

static bool is_jitter(const struct counter *counter)
{
    return counter->lowest >= JITTER * value_of(counter, counter->trusted.bits);
}

static bool is_near_zero(const struct climb *climb)
{
    return climb->start <= climb->top / SMALL;
}

/* Whether readings that are too few for a proof rise as a counter does. */
static bool is_steady(const struct counter *counter, const struct climb *climb)
{
    double pace = pace_of(counter, 0);

    return climb->largest <= (pace > 0 ? LIKELY * pace : climb->top / UNLIKELY) ||
           (is_near_zero(climb) && climb->largest <= climb->top / 2);
}

/* Whether the counter has only come back from a spike, which has been counted. */
static bool follows_spike(const struct counter *counter, const struct climb *climb)
{
    double spike = counter->rises[0].size;

    return !climb->has_zero && spike < climb->top && climb->start >= climb->top - spike &&
           spike > LIKELY * fmax(counter->rises[1].size, climb->largest);
}

/* The counter goes on from just below the trusted reading, which was therefore too high. */
static enum err correct(const struct counter *counter, struct counter_sink sink)
{
    struct counter_point spike = {counter->trusted.bits, counter->trusted.first_ns};
    struct counter_step step = {counter->held->time_ns, spike.bits, counter->held->bits,
                                .corrects = true, .spike_ns = spike.time_ns};
    enum err err = is_inside(counter, spike.time_ns) == is_inside(counter, step.time_ns)
                       ? pass_step(counter, step, sink)
                       : ERR_INVALID;

    return err == ERR_INVALID ? doubt(counter, counter->before, spike) : err;
}

/* Take the held readings as true: as a rollover, a restart, or those of another meter. */
static enum err move(struct counter *counter, bool is_proven, struct counter_sink sink)
{
    struct climb climb = climb_of(counter);
    /* A 0 makes a restart more likely. */
    double pace = climb.pace * (climb.has_zero && (is_proven || is_near_zero(&climb)) ? LIKELY : 1);
    struct counter_step step = {.time_ns = counter->held->time_ns, .to = counter->held->bits};
    uint32_t count = counter->held_count, at = 0;
    bool counts;
    enum err err = ERR_OK;

    step.rolls_over = isfinite(climb.wrap) && (pace == 0 || climb.wrap <= LIKELY * climb.pace);
    counts = step.rolls_over || (pace > 0 ? climb.start <= LIKELY * pace : is_near_zero(&climb));
    if (is_jitter(counter) ? step.to < counter->before
                           : counter->has_doubt || follows_spike(counter, &climb) ||
                                 (!step.rolls_over && climb.wrap < UNLIKELY * climb.pace) ||
                                 (!counts && (pace == 0 || climb.start < UNLIKELY * pace)))
        return refuse(counter);
    step.from = step.rolls_over ? counter->trusted.bits : 0;
    if (is_jitter(counter))
        err = correct(counter, sink);
    else if (counts)
        err = pass_step(counter, step, sink);
    else
        at = climb.has_zero && count > 1;
    trust(counter, counter->held[at]);
    for (at++; at < count && err == ERR_OK; at++)
        err = count_rise(counter, counter->held[at], sink);
    counter->former = climb.top;
    counter->unproven = is_proven ? 0 : COUNTER_HELD;
    return err;
}

/* The counter is back at the trusted reading or above. It may also have counted up to there. */
static enum err take_return(struct counter *counter, struct counter_point point,
                            struct counter_sink sink)
{
    struct climb climb = climb_of(counter);
    double beyond = value_of(counter, point.bits) - climb.top;
    double last = rise_of(counter, counter->held[counter->held_count - 1], point).size;
    double others = fmax(climb.largest, isfinite(climb.wrap) ? climb.wrap : climb.start);
    double largest = fmax(others, last), pace = fmax(pace_of(counter, 0), beyond);
    bool is_false = last > LIKELY * fmax(others, pace) || (pace > 0 && largest >= UNLIKELY * pace);
    bool is_from_zero = climb.has_zero || is_near_zero(&climb);

    if (climb.count < 2 && beyond <= climb.top) {
        bool is_bare = !counter->has_doubt && climb.count + climb.has_zero == 1;

        is_false |= largest > (is_bare ? USUAL : LIKELY) * pace_of(counter, 0);
    }
    if (is_false || is_jitter(counter)) {
        counter->held_count = 0;
        return ERR_OK;
    }
    if (climb.count < 2 || (!is_from_zero && largest > (climb.count > 3 ? LIKELY : USUAL) * pace))
        return refuse(counter);
    return move(counter, true, sink);
}

/* Take a reading below the trusted one. It is left to the caller if nothing is held afterward. */
static enum err take_low(struct counter *counter, struct counter_point point,
                         struct counter_sink sink)
{
    uint64_t highest = counter->held[counter->held_count - 1].bits;
    double value = value_of(counter, point.bits);

    if (++counter->changes > COUNTER_CHANGES && !is_jitter(counter))
        return refuse(counter);
    counter->dips = point.bits < highest ? counter->dips + 1 : 0;
    if (point.bits > highest) {
        counter->held[counter->held_count++] = point;
        return counter->held_count == COUNTER_HELD ? move(counter, true, sink) : ERR_OK;
    }
    if (!is_jitter(counter)) {
        struct climb climb = climb_of(counter);

        if (value >= JITTER * value_of(counter, highest) && counter->dips <= DIPS_MAX)
            return ERR_OK;
        if (climb.count >= RESTART_READINGS && is_steady(counter, &climb))
            return move(counter, false, sink);
        counter->has_doubt |= climb.count > 1 || is_near_zero(&climb) ||
                              fmin(climb.start, climb.wrap) <= LIKELY * climb.pace;
    }
    counter->lowest = fmin(counter->lowest, value);
    counter->held[0] = point;
    counter->held_count = 1;
    counter->dips = 0;
    return ERR_OK;
}

/* ---- Readings ------------------------------------------------------------------------------ */

static enum err settle(struct counter *counter, struct counter_sink sink)
{
    struct climb climb;

    if (counter->is_leap)
        return end_leap(counter, (struct counter_rise){0}, sink);
    if (counter->held_count == 0 || is_jitter(counter))
        return ERR_OK;
    climb = climb_of(counter);
    return is_steady(counter, &climb) ? move(counter, false, sink) : refuse(counter);
}

/* Go on from the latest reading as if the series began there. */
static void forget(struct counter *counter)
{
    trust(counter, (struct counter_point){counter->latest.bits, counter->latest.last_ns});
    counter->rises[0] = counter->rises[1] = (struct counter_rise){0};
    counter->unproven = 0;
}

static enum err take_change(struct counter *counter, struct counter_point point,
                            struct counter_sink sink)
{
    enum err err = ERR_OK;

    if (counter->is_leap && point.bits < counter->first.bits &&
        point.bits >= counter->trusted.bits && counter->trusted.bits != 0 &&
        pace_of(counter, 0) > 0) { /* The leap was a spike. */
        counter->is_leap = false;
        counter->held_count = 0;
    }
    if (counter->is_leap)
        err = end_leap(counter,
                       point.bits > counter->first.bits ? rise_of(counter, counter->first, point)
                                                        : (struct counter_rise){0},
                       sink);
    else if (counter->held_count > 0)
        err = (point.bits < counter->trusted.bits ? take_low : take_return)(counter, point, sink);
    if (err != ERR_OK || counter->held_count > 0 || point.bits == counter->trusted.bits)
        return err;
    if (point.bits > counter->trusted.bits)
        return take_rise(counter, point, sink);
    hold(counter, point);
    return ERR_OK;
}

/* Readings that are not negative sort as their bits, whatever their type. */
static enum err take_level(struct counter *counter, struct counter_level level,
                           struct counter_sink sink)
{
    enum err err = ERR_OK;

    if (counter->latest.count == 0) {
        counter->latest = counter->trusted = level;
        counter->before = level.bits;
    } else if (level.bits == counter->latest.bits) {
        counter->latest.last_ns = level.last_ns;
        counter->latest.count += level.count;
    } else {
        if (counter->latest.count >= COUNTER_REPEATS) {
            err = settle(counter, sink);
            forget(counter);
            counter->was_idle = true;
        }
        /* A refusal goes by the time of the change. */
        counter->latest = (struct counter_level){level.bits, level.first_ns, level.first_ns, 1};
        if (err == ERR_OK)
            err = take_change(counter, (struct counter_point){level.bits, level.first_ns}, sink);
        counter->latest = level;
    }
    if (counter->held_count == 0)
        counter->trusted.last_ns = level.last_ns;
    return err;
}

static uint64_t largest_reading(const struct counter *counter)
{
    if (counter->modulus > 0)
        return points_cast(FIELD_FLOAT, counter->type, float_to_bits(counter->modulus));
    if (counter->type == FIELD_FLOAT)
        return float_to_bits(INFINITY) - 1;
    return counter->type == FIELD_INT ? INT64_MAX : UINT64_MAX;
}

enum err counter_add_levels(struct counter *counter, const struct counter_level *levels,
                            uint32_t count, struct counter_sink sink)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        if (levels[i].bits <= largest_reading(counter))
            err = take_level(counter, levels[i], sink);
    }
    return err;
}

static enum err take_reading(struct counter *counter, int64_t time_ns, uint64_t bits,
                             struct counter_sink sink)
{
    double value = value_of(counter, bits), last = value_of(counter, counter->latest.bits);

    bits = value == 0 ? 0 : bits;
    if (bits > largest_reading(counter) && (counter->modulus == 0 || isinf(value)))
        return ERR_OK;
    if (bits > largest_reading(counter))
        return err_set(
            ERR_INVALID,
            "increase() of %s found the reading %.15g, which is not between 0 and the modulus "
            "%.15g: correct the modulus, or delete such readings or exclude them in WHERE",
            counter->name, value, counter->modulus);
    if (counter->lacks_before && counter->rise_count < PACE_RISES && counter->latest.count > 0 &&
        (bits < counter->latest.bits || value - last > last / SMALL))
        return ERR_END;
    return take_level(counter, (struct counter_level){bits, time_ns, time_ns, 1}, sink);
}

/* How many of the readings repeat the trusted one, or rise from it by a small part in all. */
static uint32_t count_plain(const struct counter *counter, const uint64_t *bits, uint32_t count)
{
    uint64_t last = counter->trusted.bits, limit = last + last / (SMALL + 1);
    uint32_t at = 0;

    if (counter->latest.count == 0 || counter->held_count > 0 || counter->unproven > 0 ||
        counter->latest.count + count >= COUNTER_REPEATS)
        return 0;
    if (counter->type == FIELD_FLOAT)
        limit = float_to_bits(float_from_bits(last) * (1 + 1.0 / (SMALL + 1)));
    if (limit < last || limit > largest_reading(counter))
        limit = largest_reading(counter);
    for (; at < count && bits[at] >= last && bits[at] <= limit; at++)
        last = bits[at];
    return at;
}

/* Do what take_level() would for such readings. Only their last rises leave a trace. */
static enum err take_plain(struct counter *counter, const int64_t *times_ns, const uint64_t *bits,
                           uint32_t count, struct counter_sink sink)
{
    struct counter_step step = {
        .time_ns = times_ns[0], .from = counter->trusted.bits, .to = bits[count - 1]};
    uint32_t rises[PACE_RISES], found = 0;

    for (uint32_t at = count; found < PACE_RISES && at > 0 && bits[at - 1] != step.from;) {
        for (at--; at > 0 && bits[at - 1] == bits[at];)
            at--;
        rises[found++] = at;
    }
    for (uint32_t i = found; i-- > 0;)
        note_rise(counter, (struct counter_point){bits[rises[i]], times_ns[rises[i]]});
    if (found > 0)
        counter->latest = (struct counter_level){step.to, times_ns[rises[0]], 0, 0};
    counter->latest.count += found > 0 ? count - rises[0] : count;
    counter->latest.last_ns = counter->trusted.last_ns = times_ns[count - 1];
    return found > 0 ? pass_step(counter, step, sink) : ERR_OK;
}

enum err counter_add(struct counter *counter, const int64_t *times_ns, const uint64_t *bits,
                     uint32_t count, struct counter_sink sink)
{
    enum err err = ERR_OK;

    for (uint32_t at = 0; at < count && err == ERR_OK;) {
        uint32_t plain = count_plain(counter, bits + at, count - at);

        err = plain > 0 ? take_plain(counter, times_ns + at, bits + at, plain, sink)
                        : take_reading(counter, times_ns[at], bits[at], sink);
        at += plain > 0 ? plain : 1;
    }
    return err;
}

/* Zeros count nothing, whatever follows them, unless they end a rollover. */
static bool holds_only_zero(const struct counter *counter)
{
    return counter->modulus == 0 && counter->latest.bits == 0 && counter->changes == 0;
}

enum err counter_end(struct counter *counter, struct counter_sink sink)
{
    if (counter->lacks_after && counter->held_count > 0)
        return holds_only_zero(counter) ? ERR_OK : ERR_END;
    return settle(counter, sink);
}

bool counter_is_plain(const struct counter *counter)
{
    return counter->held_count == 0 ? counter->unproven == 0 : holds_only_zero(counter);
}

bool counter_may_revise(const struct counter *counter)
{
    if (counter->is_leap) /* Any other leap is refused, or stays counted. */
        return counter->trusted.bits == 0;
    return counter->held_count > 0 && !holds_only_zero(counter);
}
