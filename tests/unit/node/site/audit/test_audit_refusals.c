#include <criterion/criterion.h>

#include "node/site/audit/audit_refusals.h"

Test(audit_refusals, a_flood_takes_a_fixed_number_of_rows_and_is_counted_exactly)
{
    static struct audit_refusals refusals;
    uint64_t total = 0;

    for (unsigned i = 0; i < 10000; i++) {
        struct audit_origin origin = {0};

        AUDIT_FORMAT(origin.source, "10.0.0.%u", i % 200);
        AUDIT_FORMAT(origin.port, "%s", i % 2 == 0 ? "http" : "mqtt");
        audit_refusals_add(&refusals, &origin);
    }
    cr_assert_eq(refusals.count, AUDIT_REFUSALS_NAMED + 2);
    cr_assert_str_eq(refusals.rows[0].origin.source, "10.0.0.0");
    cr_assert_eq(refusals.rows[0].refused, 50);
    cr_assert_str_eq(refusals.rows[AUDIT_REFUSALS_NAMED].origin.source, "other");
    for (uint32_t i = 0; i < refusals.count; i++)
        total += refusals.rows[i].refused;
    cr_assert_eq(total, 10000);
}

Test(audit_refusals, the_ration_allows_a_burst_and_then_one_in_each_interval)
{
    const uint64_t day_ms = 24 * 3600 * 1000;
    uint64_t spent_ms = 0, admitted = 0;

    for (uint64_t now_ms = 0; now_ms <= day_ms; now_ms += 1000)
        admitted += audit_refusals_admit(&spent_ms, now_ms);
    cr_assert_eq(admitted, AUDIT_REFUSALS_BURST + day_ms / AUDIT_REFUSALS_INTERVAL_MS);
}
