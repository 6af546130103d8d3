/* The limit on failed requests to join. */
#include "node/site/invitations/join_limiter.h"

#include <criterion/criterion.h>
#include <string.h>

static struct join_limiter limiter;

static struct in6_addr address_of(uint32_t number)
{
    struct in6_addr address = {.s6_addr = {0xfd}};

    memcpy(address.s6_addr + 12, &number, sizeof number);
    return address;
}

/* Returns how many failures were allowed. */
static unsigned flood(uint32_t number, uint64_t now_ms)
{
    struct in6_addr address = address_of(number);
    unsigned count = 0;

    for (; count < 100 && join_limiter_allows(&limiter, &address, now_ms); count++)
        join_limiter_count_failure(&limiter, &address, now_ms);
    return count;
}

Test(join_limiter, an_address_gets_a_burst_and_then_one_failure_a_second)
{
    cr_assert_eq(flood(1, 5000), JOIN_LIMITER_BURST);
    cr_assert_eq(flood(1, 5999), 0);
    cr_assert_eq(flood(1, 6000), 1);
    cr_assert_eq(flood(1, 600000), JOIN_LIMITER_BURST);
}

Test(join_limiter, a_full_table_blocks_no_new_address)
{
    for (uint32_t number = 1; number < 4 * JOIN_LIMITER_SOURCES; number++)
        cr_assert_eq(flood(number, 5000), JOIN_LIMITER_BURST);
}

Test(join_limiter, single_failures_do_not_displace_a_flood)
{
    cr_assert_eq(flood(1, 5000), JOIN_LIMITER_BURST);
    for (uint32_t number = 2; number < 4 * JOIN_LIMITER_SOURCES; number++) {
        struct in6_addr address = address_of(number);

        join_limiter_count_failure(&limiter, &address, 5000);
    }
    cr_assert_eq(flood(1, 5000), 0);
}
