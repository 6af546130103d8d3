/* Each number gets one response, which returns the row that was sent under it. */
#include "loadgen/flight.h"

#include <criterion/criterion.h>

#include "tests/support/seed.h"

Test(flight, agrees_with_a_plain_list)
{
    enum { MOST = 5, FIRST = 40, STEPS = 20000 };
    static bool open[STEPS + 2 * FIRST];
    uint64_t chance = seed_of_run("flight"), next = FIRST, count = 0;
    struct flight_message message;
    struct flight flight;

    cr_assert(flight_init(&flight, MOST, FIRST));
    for (int i = 0; i < STEPS; i++) {
        uint64_t number = next + 20 - seed_below(&chance, 50);

        cr_assert_eq(flight_take(&flight, number, 1, &message), open[number]);
        cr_assert(!open[number] || message.row == 7 * number);
        count -= open[number];
        open[number] = false;
        cr_assert_eq(flight_is_empty(&flight), count == 0);
        if (flight_available(&flight) > 0) {
            cr_assert_eq(flight.next, next);
            flight_add(&flight, (struct flight_message){7 * next, 1}, 1);
            open[next++] = true;
            cr_assert_leq(++count, MOST);
        }
    }
    cr_assert_gt(next, 500);
    flight_fini(&flight);
}

static void expect_taken(struct flight *flight, uint64_t number, uint32_t count_max, uint32_t count,
                         uint64_t row)
{
    struct flight_message first = {0};

    cr_assert_eq(flight_take(flight, number, count_max, &first), count);
    cr_assert_eq(first.row, row);
}

Test(flight, takes_messages_together_while_their_rows_and_their_start_continue)
{
    struct flight flight;

    cr_assert(flight_init(&flight, 16, 30)); /* The ring wraps around at number 32. */
    flight_add(&flight, (struct flight_message){100, 1}, 6);
    flight_add(&flight, (struct flight_message){106, 2}, 3); /* Another start. */
    flight_add(&flight, (struct flight_message){200, 2}, 4); /* A gap in the rows. */
    expect_taken(&flight, 30, 0, 0, 0);
    expect_taken(&flight, 33, 1, 1, 103);
    expect_taken(&flight, 30, UINT32_MAX, 3, 100);
    cr_assert_eq(flight.oldest, 34);
    expect_taken(&flight, 33, UINT32_MAX, 0, 0);
    expect_taken(&flight, 36, UINT32_MAX, 3, 106);
    expect_taken(&flight, 34, UINT32_MAX, 2, 104);
    expect_taken(&flight, 39, UINT32_MAX, 4, 200);
    cr_assert(flight_is_empty(&flight));
    cr_assert_eq(flight_available(&flight), 16);
    flight_fini(&flight);
}
