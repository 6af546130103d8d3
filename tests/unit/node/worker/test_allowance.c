#include <criterion/criterion.h>
#include <string.h>

#include "node/worker/allowance.h"

#define MS UINT64_C(1000000)

static struct allowance allowance;

static void set(uint64_t rows, uint64_t series, uint64_t connections)
{
    allowance_set(&allowance, (const uint64_t[ACCESS_LIMITS]){rows, 0, series, connections});
}

/* The retry delay in ms; 0: some of the rate is left. */
static uint32_t wait_ms(enum access_limit rate, uint64_t now_ms)
{
    uint32_t retry_ms = 0;
    enum err err = allowance_check(&allowance, rate, now_ms * MS, &retry_ms);

    cr_assert_eq(err, retry_ms == 0 ? ERR_OK : ERR_BUSY);
    return retry_ms;
}

Test(allowance, keeps_the_average_whatever_the_size_of_a_batch)
{
    set(1000, 0, 0);
    for (uint64_t batch = 10; batch <= 10000; batch *= 10) {
        uint64_t start_ms = batch * 100000,
                 rows = 0; /* The long pause before it earns only one second's worth. */

        for (uint64_t ms = start_ms; ms < start_ms + 99000; ms++) {
            if (wait_ms(ACCESS_ROWS, ms) > 0)
                continue;
            allowance_charge(&allowance, ACCESS_ROWS, batch, ms * MS);
            rows += batch;
        }
        cr_assert_eq(rows, 100000);
    }
}

Test(allowance, names_the_limit_and_when_to_come_back)
{
    set(1, 60, 0);
    allowance_charge(&allowance, ACCESS_SERIES, 61, 0);
    cr_assert_eq(wait_ms(ACCESS_SERIES, 0), 1001);
    cr_assert_not_null(strstr(err_detail(), "series_per_minute limit of 60"));
    cr_assert_eq(wait_ms(ACCESS_SERIES, 1001), 0);
    cr_assert_eq(wait_ms(ACCESS_ROWS, 0), 0);
}

Test(allowance, forgives_a_debt_only_when_its_limit_changes)
{
    set(1, 0, 0);
    allowance_charge(&allowance, ACCESS_ROWS, UINT64_MAX, MS);
    set(1, 5, 0);
    cr_assert_eq(wait_ms(ACCESS_ROWS, 1), ALLOWANCE_RETRY_MS_MAX);
    set(2, 5, 0);
    cr_assert_eq(wait_ms(ACCESS_ROWS, 1), 0);
}

Test(allowance, counts_connections_from_before_their_limit)
{
    cr_assert_eq(allowance_enter(&allowance), ERR_OK);
    set(0, 0, 1);
    cr_assert_eq(allowance_enter(&allowance), ERR_BUSY);
    allowance_leave(&allowance);
    cr_assert_eq(allowance_enter(&allowance), ERR_OK);
}

Test(allowance, the_table_has_an_unused_allowance_for_each_slot)
{
    struct allowance *table = allowance_table_new();

    cr_assert_not_null(table);
    cr_assert_eq(allowance_enter(&table[ACCESS_SLOTS - 1]), ERR_OK);
    cr_assert_eq(atomic_load(&table[ACCESS_SLOTS - 1].connections), 1);
    allowance_table_free(table);
}
