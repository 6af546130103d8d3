#include "client/uplink/uplink_journal.h"

#include <criterion/criterion.h>

#include "storage/base/clk.h"
#include "storage/base/rand.h"

#define HOUR_NS (3600 * NS_PER_S)
#define DAY_NS  (24 * HOUR_NS)

static struct uplink_journal journal;

static void send_row(uint64_t stamp, const char *table, int64_t time_ns, int64_t edge_ns)
{
    struct uplink_journal_entry page = {stamp, 10 * stamp, .tables = uplink_journal_table(table)};

    cr_assert_eq(uplink_journal_note(&journal, page, &time_ns, 1, edge_ns), time_ns < edge_ns);
}

static bool is_repeated(uint64_t receipt, int64_t edge_ns, const char *table, int64_t time_ns,
                        uint64_t index)
{
    struct uplink_journal_entry lost[UPLINK_JOURNAL_LATE_MAX + 1];
    uint32_t count = uplink_journal_after(&journal, receipt, edge_ns, lost);

    for (uint32_t i = 0; i < count; i++) {
        if (lost[i].first_ns <= time_ns && time_ns <= lost[i].last_ns && lost[i].since < index &&
            uplink_journal_has_table(lost[i].tables, table))
            return true;
    }
    return false;
}

Test(uplink_journal, every_row_after_a_receipt_is_repeated_however_much_is_merged)
{
    static const char *const tables[] = {"a", "b", "c"};
    static int64_t times_ns[600];
    struct bytes bytes = {0};
    struct reader reader;
    struct rand random;

    rand_init(&random, 1);
    for (uint32_t i = 0; i < 600; i++) {
        times_ns[i] = (int64_t)rand_below(&random, 400) * DAY_NS;
        send_row(1 + i / 3, tables[i % 3], times_ns[i], i / 3 * DAY_NS);
    }
    uplink_journal_put(&journal, &bytes);
    cr_assert_lt(bytes.size, 600);
    reader = reader_on(bytes.data, bytes.size);
    journal = (struct uplink_journal){0};
    uplink_journal_get(&reader, &journal);
    cr_assert(reader_done(&reader));
    for (uint32_t receipt = 0; receipt < 200; receipt++) {
        for (uint32_t i = 3 * receipt; i < 600; i++)
            cr_assert(is_repeated(receipt, receipt * DAY_NS, tables[i % 3], times_ns[i],
                                  10 * (1 + i / 3) + 1));
    }
    bytes_fini(&bytes);
}

/* A year is imported. Then come a month of live rows, with a daily rollup and one correction. */
Test(uplink_journal, history_from_before_a_receipt_is_not_repeated)
{
    for (int64_t hour = -24 * 365; hour < 0; hour++)
        send_row(1, "oven", hour * HOUR_NS, 0);
    for (int64_t hour = 1; hour <= 24 * 30; hour++) {
        send_row(1 + (uint64_t)hour, "oven", hour * HOUR_NS, (hour - 1) * HOUR_NS);
        send_row(1 + (uint64_t)hour, "daily", hour / 24 * DAY_NS, (hour - 1) * HOUR_NS);
        if (hour == 24 * 29)
            send_row(1 + (uint64_t)hour, "oven", -100 * DAY_NS, (hour - 1) * HOUR_NS);
    }
    for (int64_t day = -365; day < 23; day++)
        cr_assert_eq(is_repeated(24 * 23, 23 * DAY_NS, "oven", day * DAY_NS, UINT64_MAX),
                     day == -100, "day %d", (int)day);
    cr_assert_not(is_repeated(24 * 30 + 1, 30 * DAY_NS, "oven", 30 * DAY_NS, UINT64_MAX));
}
