#include <criterion/criterion.h>
#include <stdio.h>

#include "client/common/protocol/dead_letter_budget.h"

enum { BOUND = 1000000, SIZE = 1000 };

static struct dead_letter_budget budget;
static struct dead_letter_space space;
static uint64_t bound = BOUND, now_ms = 5;

/* Offer twice as much as the process may keep. A name that `numbers` is new in each letter.
 * Returns how many thousandths of the bound were taken. */
static unsigned flood(const char *client, bool numbers_client, const char *topic,
                      bool numbers_topic)
{
    static char payload[SIZE];
    unsigned taken = 0;

    memset(payload, 'x', sizeof payload);
    for (unsigned i = 0; i < 2 * DEAD_LETTER_BUDGET_CLIENTS * BOUND / SIZE; i++) {
        char source[32], name[32];
        struct dead_letter letter = {.payload = {payload, 0}};

        (void)snprintf(source, sizeof source, "%s%u", client, 10000000 + numbers_client * i);
        (void)snprintf(name, sizeof name, "%s/%u", topic, 10000000 + numbers_topic * i);
        letter.source = slice_from_text(source);
        letter.topic = slice_from_text(name);
        letter.payload.size = SIZE - dead_letter_size(&letter);
        taken += dead_letter_budget_take(&budget, space, bound, "it", &letter, now_ms) == ERR_OK;
    }
    return taken;
}

Test(dead_letter_budget, each_topic_leaves_half_of_the_rest)
{
    cr_assert_eq(flood("hall", false, "pump", false), 500);
    cr_assert_eq(flood("hall", false, "valve", false), 250);
    cr_assert_eq(flood("hall", false, "motor", false), 125);
    cr_assert_eq(flood("yard", false, "pump", false), 500);
}

Test(dead_letter_budget, an_id_in_the_topic_starves_no_other_topic)
{
    cr_assert_eq(flood("hall", false, "job", true), 750);
    cr_assert_eq(flood("hall", false, "valve", false), 125);
}

Test(dead_letter_budget, an_id_in_the_identifier_starves_no_other_client)
{
    unsigned taken = flood("random", true, "pump", false);

    cr_assert(taken > 11900 && taken <= 12000, "%u", taken);
    cr_assert_geq(flood("hall", false, "pump", false), 450); /* The counters are shared. */
    cr_assert_leq(flood("other", true, "pump", false), 3000);
    cr_assert_leq(budget.total, (uint64_t)DEAD_LETTER_BUDGET_CLIENTS * BOUND);
}

Test(dead_letter_budget, it_starts_anew_after_a_day)
{
    cr_assert_eq(flood("hall", false, "pump", false), 500);
    now_ms += DEAD_LETTER_BUDGET_DAY_MS - 1;
    cr_assert_eq(flood("hall", false, "pump", false), 0);
    now_ms++;
    cr_assert_eq(flood("hall", false, "pump", false), 500);
}

Test(dead_letter_budget, shares_apply_in_the_second_half_of_the_space_and_nothing_fits_beyond)
{
    bound = DEAD_LETTER_BUDGET_BOUND;
    space.bound = 20 * (uint64_t)BOUND;
    cr_assert_eq(flood("hall", false, "pump", false), 10000 + bound / 2 / SIZE);
    cr_assert_eq(flood("yard", false, "pump", false), bound / 2 / SIZE);
    cr_assert_eq(flood("shop", false, "pump", false), 10000 - 2 * (bound / 2 / SIZE));
    cr_assert(strstr(err_detail(), "smallest disk") != NULL, "%s", err_detail());
    space.bytes = space.bound - 3 * (uint64_t)SIZE; /* They are sealed, and a little smaller. */
    cr_assert_eq(flood("farm", false, "pump", false), 3);
    space.bytes = 0;
    cr_assert_eq(flood("hall", false, "pump", false), 10000);
}

Test(dead_letter_budget, a_lowered_bound_applies_in_an_empty_space)
{
    space.bound = 1000 * (uint64_t)BOUND;
    cr_assert_eq(flood("hall", false, "pump", false), 500);
    bound = 0;
    cr_assert_eq(flood("yard", false, "pump", false), 0);
}
