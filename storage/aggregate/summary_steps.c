/*
 * summary_steps.c - the states of a summary that add up the steps between the neighboring points of
 * each series: areas and increases.
 *
 * The previous point of a series is in its struct summary_line, which the caller keeps. A state has
 * only the sum, so the series of a group, and the parts of shards, simply add up. The records are:
 *
 *     areas       the float
 *     increases   as aggregate_sum_put() writes them
 */
#include <math.h>
#include <stdlib.h>

#include "storage/aggregate/aggregate_sum.h"
#include "storage/aggregate/summary_state.h"

/* ---- Areas: integral ----------------------------------------------------------------------- */

struct areas {
    bool has_area;
    double area;
};

static double width_of(const struct summary_slot *slot, int64_t from_ns, int64_t to_ns)
{
    return (double)((uint64_t)to_ns - (uint64_t)from_ns) / (double)slot->call.argument;
}

void summary_steps_extend(const struct summary_slot *slot, void *state, int64_t time_ns,
                          double value, int64_t to_ns)
{
    struct summary_line *line = summary_state_line(slot);
    struct areas *areas = state;
    double last = float_from_bits(line->bits);
    double part = (double)((uint64_t)to_ns - (uint64_t)line->time_ns);
    double whole = (double)((uint64_t)time_ns - (uint64_t)line->time_ns);

    if (to_ns != time_ns)
        value = last + (value - last) / whole * part;
    areas->area += (value + last) / 2 * width_of(slot, line->time_ns, to_ns);
    areas->has_area = true;
    *line = (struct summary_line){true, to_ns, float_to_bits(value), NULL};
}

static enum err add_areas(const struct summary_slot *slot, void *state,
                          const struct summary_run *run)
{
    struct summary_line *line = summary_state_line(slot);
    struct areas *areas = state;
    const int64_t *times_ns = run->times_ns;
    uint64_t buffer[SUMMARY_RUN_MAX], step_ns = 0;
    const uint64_t *numbers = summary_state_floats(slot->call.type, run, buffer);
    double last = points_number(slot->call.type, run->bits[0]), width = 0, area;

    if (line->has_point && line->time_ns < times_ns[0])
        summary_steps_extend(slot, state, times_ns[0], last, times_ns[0]);
    area = areas->area;
    for (uint32_t i = 1; i < run->count; i++) {
        double number = float_from_bits(numbers[i]);

        /* Most rows come at a fixed interval, which saves the division. */
        if ((uint64_t)times_ns[i] - (uint64_t)times_ns[i - 1] != step_ns) {
            step_ns = (uint64_t)times_ns[i] - (uint64_t)times_ns[i - 1];
            width = width_of(slot, times_ns[i - 1], times_ns[i]);
        }
        area += (number + last) / 2 * width;
        last = number;
    }
    *line = (struct summary_line){true, times_ns[run->count - 1], float_to_bits(last), NULL};
    /* As in InfluxDB, a line that ends where a window begins gives that window no result. */
    areas->has_area |= line->time_ns > slot->context->window_ns;
    areas->area = area;
    return ERR_OK;
}

static enum err put_areas(const struct summary_slot *slot, void *state)
{
    const struct areas *areas = state;
    enum err err;

    if (!areas->has_area)
        return ERR_OK;
    err = summary_state_record(slot->context);
    bytes_put_u64(&slot->context->part, float_to_bits(areas->area));
    return err;
}

static enum err merge_areas(const struct summary_slot *slot, void *state, struct reader *reader)
{
    struct areas *areas = state;

    (void)slot;
    areas->area += float_from_bits(reader_u64(reader));
    areas->has_area = true;
    return ERR_OK;
}

static enum err finish_areas(const struct summary_slot *slot, void *state)
{
    const struct areas *areas = state;

    return areas->has_area ? summary_state_emit(slot, 0, summary_state_float(areas->area)) : ERR_OK;
}

const struct summary_kind summary_steps_areas = {sizeof(struct areas), add_areas,    put_areas,
                                                 merge_areas,          finish_areas, NULL};

/* ---- Increases ----------------------------------------------------------------------------- */

/*
 * counter.h finds the steps, and merges those of a plain rise. Their readings are summed exactly,
 * so the result does not depend on how the rows are divided, and 13000.3 - 13000.1 is 0.2.
 */
struct increases {
    bool has_rows;
    struct aggregate_sum sum; /* For integers, `decimals` is their plain sum. */
    uint64_t charged;         /* The bytes that `sum` owns. */
};

static enum err add_term(const struct summary_slot *slot, struct increases *increases,
                         uint64_t bits, bool is_negative)
{
    struct int128 *sum = &increases->sum.decimals;
    uint64_t owned = increases->charged;
    enum err err;

    if (slot->call.type != FIELD_FLOAT) {
        *sum = (is_negative ? int128_sub : int128_add)(*sum, int128_of_words(0, bits));
        return ERR_OK;
    }
    bits |= (uint64_t)is_negative << 63;
    err = aggregate_sum_add(&increases->sum, &bits, 1, &owned);
    return err == ERR_OK ? summary_state_own(slot->context, &increases->charged, owned) : err;
}

static enum err add_modulus(const struct summary_slot *slot, struct increases *increases)
{
    double modulus = float_from_bits(slot->call.argument);
    enum err err;

    if (slot->call.type == FIELD_FLOAT)
        return add_term(slot, increases, slot->call.argument, false);
    /* A modulus of 2^64 does not fit into one term. */
    err = add_term(slot, increases, (uint64_t)ceil(modulus / 2), false);
    return err == ERR_OK ? add_term(slot, increases, (uint64_t)(modulus / 2), false) : err;
}

enum err summary_steps_count(const struct summary_slot *slot, void *state,
                             const struct counter_step *step)
{
    struct increases *increases = state;
    enum err err = step->rolls_over ? add_modulus(slot, increases) : ERR_OK;

    increases->has_rows = true;
    if (err == ERR_OK)
        err = add_term(slot, increases, step->to, false);
    return err == ERR_OK && step->from != 0 ? add_term(slot, increases, step->from, true) : err;
}

static enum err add_increases(const struct summary_slot *slot, void *state,
                              const struct summary_run *run)
{
    ((struct increases *)state)->has_rows = true;
    return counter_add(summary_state_line(slot)->counter, run->times_ns, run->bits, run->count,
                       summary_state_sink(slot));
}

static enum err put_increases(const struct summary_slot *slot, void *state)
{
    const struct increases *increases = state;
    enum err err;

    if (!increases->has_rows)
        return ERR_OK;
    err = summary_state_record(slot->context);
    aggregate_sum_put(&increases->sum, &slot->context->part);
    return err;
}

static enum err merge_increases(const struct summary_slot *slot, void *state, struct reader *reader)
{
    struct increases *increases = state;
    uint64_t owned = increases->charged;
    union aggregate_room bins;
    struct aggregate_sum from;
    enum err err;

    aggregate_sum_get(reader, &bins, &from);
    if (reader->bad)
        return ERR_OK;
    increases->has_rows = true;
    err = aggregate_sum_combine(&increases->sum, &from, &owned);
    return err == ERR_OK ? summary_state_own(slot->context, &increases->charged, owned) : err;
}

static enum err finish_increases(const struct summary_slot *slot, void *state)
{
    const struct increases *increases = state;
    struct int128 sum = increases->sum.decimals;
    struct summary_value value = {.type = FIELD_INT, .bits = int128_low(sum)};

    if (!increases->has_rows)
        return ERR_OK;
    if (slot->call.type == FIELD_FLOAT)
        value = summary_state_float(aggregate_sum_value(&increases->sum));
    else if (!int128_fits_int64(sum))
        value = summary_state_float(int128_to_double(sum));
    return summary_state_emit(slot, 0, value);
}

static void fini_increases(const struct summary_slot *slot, void *state)
{
    struct increases *increases = state;

    free(increases->sum.bins);
    slot->context->used -= increases->charged;
}

const struct summary_kind summary_steps_increases = {
    sizeof(struct increases), add_increases,    put_increases,
    merge_increases,          finish_increases, fini_increases};
