#include "storage/aggregate/counter.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/rand.h"

enum { READINGS_MAX = 3 * COUNTER_REPEATS };

/* Reading number i has the time i. */
static int64_t times_ns[READINGS_MAX];
static uint64_t readings[READINGS_MAX];
static int64_t steps[READINGS_MAX];
static uint32_t count;

static void append(uint64_t reading, uint32_t repeats)
{
    for (; repeats > 0; repeats--, count++) {
        times_ns[count] = count;
        readings[count] = reading;
    }
}

static void append_text(const char *text)
{
    for (char *end; *text != '\0'; text = end)
        append(strtoull(text, &end, 10), 1);
}

static enum err take(const void *arg, const struct counter_step *step)
{
    const struct counter *counter = arg;

    steps[step->time_ns] +=
        (int64_t)(step->to - step->from) + (step->rolls_over ? (int64_t)counter->modulus : 0);
    return ERR_OK;
}

/* Add the readings from `start` to `end`, so many at a time. */
static enum err run(struct counter counter, uint32_t start, uint32_t end, uint32_t width)
{
    struct counter_sink sink = {take, &counter};
    enum err err = ERR_OK;

    counter.type = FIELD_INT;
    counter.name = "m,id=a";
    counter.to_ns = counter.to_ns != 0 ? counter.to_ns : INT64_MAX;
    memset(steps, 0, count * sizeof *steps);
    for (uint32_t at = start; at < end && err == ERR_OK; at += width)
        err = counter_add(&counter, times_ns + at, readings + at,
                          end - at < width ? end - at : width, sink);
    return err == ERR_OK ? counter_end(&counter, sink) : err;
}

static int64_t total(void)
{
    int64_t sum = 0;

    for (uint32_t i = 0; i < count; i++)
        sum += steps[i];
    return sum;
}

/* `wanted` has the step at each reading after the first, or is "refused". */
static void expect_with(double modulus, const char *text, const char *wanted)
{
    char found[256] = "refused";
    size_t size = 0;
    enum err err;

    count = 0;
    append_text(text);
    err = run((struct counter){.modulus = modulus}, 0, count, 1);
    for (uint32_t i = 1; i < count && err == ERR_OK; i++)
        size += (size_t)snprintf(found + size, sizeof found - size, i > 1 ? " %lld" : "%lld",
                                 (long long)steps[i]);
    cr_expect_str_eq(found, wanted, "%s gives %s", text, found);
}

static void expect(const char *text, const char *wanted)
{
    expect_with(0, text, wanted);
}

Test(counter, a_new_counter_counts_from_0_unless_that_is_false)
{
    expect("0 5 10", "5 5");
    expect("0 0 5", "0 5");
    expect("0 13000 13001 13002", "0 1 1");
}

Test(counter, jitter_and_dropouts_count_nothing)
{
    expect("100 90 105", "0 5");
    expect("100 101 100 101 100 102", "1 0 0 0 1");
    expect("100 0 103", "0 3");
    expect("10 20 0 30 40", "10 0 10 10");
    expect("13000 13001 5 13003", "1 0 2");
    expect("13000 13001 3 3 5 2 13001 13002", "1 0 0 0 0 0 1");
    expect("13000 13001 12100 870 4300 8700 10200 13009", "1 0 0 0 0 0 8");
    expect("13000 13001 6500 6501 6502 13005", "1 0 0 0 4");
    expect("13000 13001 8700", "1 0");
}

Test(counter, a_restart_counts_from_0_at_the_times_of_its_readings)
{
    expect("100 110 4", "10 4");
    expect("5900 5980 0 0 5 40", "80 0 0 5 35");
    expect("98 99 1 2 3 4 5 6 7 8 9", "1 1 1 1 1 1 1 1 1 1");
    expect("900 950 30 60 59 60 90", "50 30 30 0 0 30");
    expect("990 1000 10 20 30 10 20", "10 10 10 10 10 10");
    expect("8 16 24 8 16 24 8 16 25", "8 8 8 8 8 8 8 9");
    expect("9 10 0 1 4 9 14 15", "1 0 1 3 5 5 1");
}

Test(counter, another_meter_counts_from_its_first_reading)
{
    expect("50000 50001 1200 1201 1203", "1 0 1 2");
    expect("50000 50001 0 30000 30001", "1 0 0 1");
}

Test(counter, a_spike_is_dropped_or_corrected)
{
    expect("100 101 70000 102 103", "1 0 1 1");
    expect("979 1000 980 981 982 983 984 985 986 987", "21 -20 1 1 1 1 1 1 1");
    cr_expect_eq(run((struct counter){.to_ns = 2}, 0, count, 1), ERR_INVALID);
    cr_expect_eq(run((struct counter){.from_ns = 2}, 0, count, 1), ERR_INVALID);
    cr_expect_eq(run((struct counter){.from_ns = 3}, 0, count, 1), ERR_OK);
    expect("999 1000 980 981 982 983 984 985 986 987", "refused");
}

Test(counter, a_rollover_is_told_from_a_restart_and_a_dropout)
{
    expect_with(65536, "65520 65530 0 4", "10 6 4");
    expect_with(65536, "60000 60001 1 2", "1 1 1");
    expect_with(65536, "65520 65530 0 65532", "10 0 2");
    expect_with(100, "60 85 10 35 60 85 10", "25 25 25 25 25 25");
}

Test(counter, what_is_ambiguous_is_refused)
{
    expect("0 1 0 1", "refused");                /* Two events, or a dropout. */
    expect("5000 5001 40 41 42", "refused");     /* A restart, or another meter. */
    expect("0 500 501", "refused");              /* A burst, or a false 0. */
    expect("100 101 500 102 103", "refused");    /* A spike, or another meter. */
    expect("990 1000 10 20 0 30 40", "refused"); /* Two restarts, or one and a dropout. */
    expect("13000 13001 870 8700", "refused");   /* The next readings will tell. */
    expect("100 101 70000 70001", "refused");    /* Another meter, or a burst. */
    cr_expect_str_eq(err_detail(),
                     "increase() of m,id=a cannot tell if the change from 101 to 70000 at "
                     "1970-01-01T00:00:00Z is real: delete false readings, exclude them in WHERE, "
                     "or tag a new meter");
    cr_expect_eq(run((struct counter){.to_ns = 2}, 0, count, 1), ERR_OK);
    cr_expect_eq(total(), 1);
}

Test(counter, a_dropout_that_is_too_long_to_remember_is_refused)
{
    for (uint32_t i = 0; i < 4; i++) {
        count = 0;
        append_text("13000 13001");
        append(i % 2 * 3, COUNTER_REPEATS - 1 + i / 2);
        append_text("13005 13006");
        cr_expect_eq(run((struct counter){0}, 0, count, 1000), i < 2 ? ERR_OK : ERR_INVALID);
        cr_expect(i >= 2 || total() == 6);
    }
}

Test(counter, readings_outside_the_range_are_missed_only_if_they_matter)
{
    append_text("1000 1001 1002 1003 0 1005 7");
    cr_expect_eq(run((struct counter){.lacks_before = true, .lacks_after = true}, 0, 6, 1), ERR_OK);
    cr_expect_eq(run((struct counter){.lacks_before = true}, 2, 6, 1), ERR_END);
    cr_expect_eq(run((struct counter){.lacks_after = true}, 0, 5, 1), ERR_OK);
    cr_expect_eq(run((struct counter){.lacks_after = true}, 0, 7, 1), ERR_END);
}

/* Whatever came before, and however the readings are divided. */
Test(counter, enough_rises_end_the_influence_of_earlier_readings)
{
    static int64_t wanted[256];
    struct rand rand;
    uint32_t results = 0;

    rand_init(&rand, 1);
    for (uint32_t round = 0; round < 20000; round++) {
        uint64_t value = 0, pace = 1 + rand_below(&rand, 50);
        uint32_t start = (uint32_t)rand_below(&rand, 30), end = start + COUNTER_RISES + 1;
        struct counter counter = {.from_ns = end};
        int64_t sum;
        enum err err;

        for (count = 0; count < end + 10; append(value, 1)) {
            if ((count <= start || count >= end) && rand_below(&rand, count <= start ? 3 : 20) == 0)
                value = rand_below(&rand, 2) ? value * 19 / 20
                                             : rand_below(&rand, 1 << rand_below(&rand, 16));
            else
                value += 1 + rand_below(&rand, pace);
        }
        err = run(counter, 0, count, 1);
        memcpy(wanted, steps, count * sizeof *steps);
        cr_assert_eq(run(counter, start, count, 1), err, "round %u", round);
        cr_assert_arr_eq(steps, wanted, count * sizeof *steps, "round %u", round);
        if (err != ERR_OK || run((struct counter){0}, start, count, 1) != ERR_OK)
            continue;
        results++;
        sum = total();
        cr_assert_eq(run((struct counter){0}, start, count, 7), ERR_OK, "round %u", round);
        cr_assert_eq(total(), sum, "round %u", round);
    }
    cr_expect_gt(results, 10000);
}
