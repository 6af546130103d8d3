#include <criterion/criterion.h>

#include "node/worker/report_table.h"

static void put(enum report_kind kind, uint64_t key, uint64_t now_ms, uint64_t valid_ms)
{
    report_table_put((struct report_slot){kind, key, now_ms, valid_ms}, &key, sizeof key);
}

static void append_digit(void *digits, uint64_t key, const void *record, size_t size)
{
    cr_assert(size == sizeof key && memcmp(record, &key, size) == 0);
    *(uint64_t *)digits = *(uint64_t *)digits * 10 + key;
}

static uint64_t keys_at(uint64_t now_ms)
{
    uint64_t digits = 0;

    (void)report_table_each(REPORT_PORT_WARNING, now_ms, append_digit, &digits);
    return digits;
}

Test(report_table, a_report_counts_until_it_expires_or_is_removed)
{
    put(REPORT_PORT_WARNING, 1, 100, 10);
    put(REPORT_PORT_WARNING, 2, 100, 0);
    put(REPORT_PORT_WARNING, 3, 100, 10);
    put(REPORT_PORT_WARNING, 1, 105, 10);
    cr_assert_eq(keys_at(109), 231);
    cr_assert_eq(keys_at(110), 21);
    cr_assert_eq(keys_at(UINT64_MAX - 1), 2);
    report_table_remove(REPORT_PORT_WARNING, 2);
    cr_assert(report_table_is_empty(REPORT_PORT_WARNING));
}

static void increment(void *ctx, void *record)
{
    (void)ctx;
    ++*(uint64_t *)record;
}

Test(report_table, an_update_begins_anew_after_the_expiry)
{
    static const uint64_t times_ms[] = {0, 9, 18, 28}, expected[] = {1, 2, 3, 1};
    uint64_t count;

    for (size_t i = 0; i < 4; i++) {
        report_table_update((struct report_slot){REPORT_QUOTA, 7, times_ms[i], 10}, sizeof count,
                            increment, NULL);
        cr_assert(report_table_get(REPORT_QUOTA, 7, times_ms[i], sizeof count, &count));
        cr_assert_eq(count, expected[i]);
    }
    cr_assert_not(report_table_get(REPORT_QUOTA, 7, 38, sizeof count, &count));
}

Test(report_table, a_flood_displaces_only_its_own_kind_and_is_reported)
{
    uint64_t key;

    put(REPORT_PORT_WARNING, 1, 0, 0);
    for (uint64_t i = 0; i < 1000; i++)
        put(REPORT_FUTURE_ROWS, i, i, 1);
    cr_assert_null(report_table_lost(REPORT_FUTURE_ROWS, 1000), "those had expired");
    for (uint64_t i = 0; i < 1000; i++) {
        put(REPORT_FUTURE_ROWS, i, 1000, 0);
        put(REPORT_OPEN_WRITER, i, 1000, 0);
    }
    cr_assert_eq(report_table_each(REPORT_FUTURE_ROWS, 1000, NULL, NULL), 64);
    cr_assert(report_table_get(REPORT_FUTURE_ROWS, 1000 - 64, 1000, sizeof key, &key));
    cr_assert_eq(keys_at(1000), 1);
    cr_assert_str_eq(report_table_lost(REPORT_FUTURE_ROWS, 1000), "databases with future rows");
    cr_assert_null(report_table_lost(REPORT_FUTURE_ROWS, 1000 + REPORT_TABLE_LOSS_SHOWN_MS));
    cr_assert_null(report_table_lost(REPORT_PORT_WARNING, 1000));
    cr_assert_null(report_table_lost(REPORT_OPEN_WRITER, 1000), "it is a sample");
}
