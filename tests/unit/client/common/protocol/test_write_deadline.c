#include <criterion/criterion.h>

#include "client/common/protocol/write_deadline.h"
#include "tests/support/seed.h"

enum { CLOCK = 77, TIMEOUT_MS = 10000 };

Test(write_deadline, holds_only_on_the_clock_that_was_read)
{
    struct write_deadline deadline = {0};
    struct entry_header header = {0};

    cr_assert(write_deadline_allows(&header, (struct leader_time){CLOCK, 5}), "it has no deadline");
    write_deadline_set(&deadline, TIMEOUT_MS, &header);
    cr_assert_not(write_deadline_allows(&header, (struct leader_time){CLOCK, 5}));

    write_deadline_learn(&deadline, (struct leader_time){CLOCK, 5}, 1000);
    write_deadline_learn(&deadline, (struct leader_time){0}, 2000);
    write_deadline_set(&deadline, 1000 + TIMEOUT_MS, &header);
    cr_assert(write_deadline_allows(&header, (struct leader_time){CLOCK, 5 + 8900}));
    cr_assert_not(write_deadline_allows(&header, (struct leader_time){CLOCK + 1, 5}));

    write_deadline_set(&deadline, 999, &header);
    cr_assert_not(write_deadline_allows(&header, (struct leader_time){CLOCK, 5}));
}

/* Times are in microseconds of the sender's clock. The leader's is up to a twelfth slower. */
Test(write_deadline, has_passed_when_the_sender_times_out)
{
    uint64_t random = seed_of_run("write_deadline");

    for (int round = 0; round < 100000; round++) {
        uint64_t scale = UINT64_C(1) << (10 + seed_below(&random, 28));
        uint64_t leader_us = seed_below(&random, scale), read_us = seed_below(&random, scale);
        uint64_t heard_us = read_us + (round % 2 == 0 ? 0 : seed_below(&random, scale));
        uint64_t until_us = heard_us + seed_below(&random, scale), span_us = until_us - read_us;
        struct write_deadline deadline = {0};
        struct entry_header header = {0};

        write_deadline_learn(&deadline, (struct leader_time){CLOCK, leader_us / 1000},
                             heard_us / 1000);
        write_deadline_set(&deadline, until_us / 1000, &header);
        leader_us += span_us - span_us / 12;
        cr_assert_not(write_deadline_allows(&header, (struct leader_time){CLOCK, leader_us / 1000}),
                      "round %d", round);
    }
}
