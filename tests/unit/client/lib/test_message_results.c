#include <criterion/criterion.h>
#include <poll.h>
#include <stdlib.h>

#include "client/lib/message_results.h"
#include "tests/support/seed.h"

enum { STEP_MAX = 100 };

static enum millrace_code code_of(uint64_t number)
{
    return number % 7 == 0 ? MILLRACE_LIMIT : MILLRACE_OK;
}

static void take_some(struct message_results *results, size_t count_max, uint64_t *next)
{
    struct message_result taken[STEP_MAX];
    size_t before = results->count, count = message_results_take(results, count_max, taken);

    cr_assert_eq(count, before < count_max ? before : count_max);
    for (size_t i = 0; i < count; i++, ++*next) {
        cr_assert(taken[i].number == *next && taken[i].code == code_of(*next));
        cr_assert(taken[i].code == MILLRACE_OK ? !taken[i].text : !strcmp(taken[i].text, "why"));
        free(taken[i].text);
    }
}

Test(message_results, keep_their_order_while_the_queue_grows_and_signal_until_it_is_empty)
{
    uint64_t seed = seed_of_run("message_results"), added = UINT64_MAX - 1000, next = added;
    struct message_results results;

    cr_assert_eq(message_results_init(&results), ERR_OK);
    for (int step = 0; step < 300 || results.count > 0; step++) {
        for (uint64_t n = step < 300 ? seed_below(&seed, STEP_MAX) : 0; n > 0; n--, added++) {
            if (results.count == results.capacity)
                cr_assert_eq(message_results_grow(&results), ERR_OK);
            message_results_add(&results, added, code_of(added), "why");
        }
        take_some(&results, seed_below(&seed, STEP_MAX), &next);
        cr_assert_eq(poll(&(struct pollfd){.fd = results.fd, .events = POLLIN}, 1, 0),
                     results.count > 0);
    }
    cr_assert_eq(next, added);
    message_results_fini(&results);
}
