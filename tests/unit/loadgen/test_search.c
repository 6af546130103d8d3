/* The search against sites whose highest rate is known. */
#include "loadgen/search.h"

#include <criterion/criterion.h>

enum { FULL_SPEED = 1000000, LIMIT_MS = 10 };

/* Above `highest` the site fails in that way. */
static uint64_t find(uint64_t highest, enum search_outcome way)
{
    static struct result result = {.plan = {.duration_s = 1, .p99_ms = LIMIT_MS}};
    struct search search = {0};

    do {
        uint64_t rows = result.plan.rate == 0 ? FULL_SPEED : result.plan.rate;
        enum search_outcome outcome = rows > highest ? way : SEARCH_KEPT;

        result.acknowledged = outcome == SEARCH_BEHIND ? rows * 9 / 10 : rows;
        result.tally = (struct tally){
            .seconds = 1,
            .counts = {.rows = result.acknowledged, .errors = outcome == SEARCH_ERRORS}};
        histogram_record(&result.tally.latency, LIMIT_MS * 1000000u + (outcome == SEARCH_SLOW));
        cr_assert_eq(search_add(&search, &result)->outcome,
                     result.plan.rate == 0 ? SEARCH_FULL_SPEED : outcome);
        result.plan.rate = search_next(&search);
    } while (result.plan.rate != 0);
    cr_assert_leq(search.count, 16);
    return search.best;
}

Test(search, comes_within_five_percent_and_never_above)
{
    static const uint64_t rates[] = {0, 7, 12345, 999999, FULL_SPEED, 5432100, PLAN_RATE_MAX};

    for (size_t i = 0; i < sizeof rates / sizeof *rates; i++) {
        for (int way = SEARCH_SLOW; way <= SEARCH_ERRORS; way++) {
            uint64_t best = find(rates[i], (enum search_outcome)way);

            cr_assert_leq(best, rates[i]);
            cr_assert_geq(best, rates[i] - rates[i] / 20);
        }
    }
}
