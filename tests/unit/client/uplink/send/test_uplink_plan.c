#include "client/uplink/send/uplink_plan.h"

#include <criterion/criterion.h>

#include "storage/base/clk.h"

#define S NS_PER_S

static struct uplink_spans spans;

static void sent_at(int64_t sent_ns)
{
    uplink_spans_init(&spans);
    spans.span[0].since = 10;
    spans.span[0].sent_ns = sent_ns;
}

Test(uplink_plan, the_live_span_is_split_after_three_rounds_and_ten_seconds)
{
    sent_at(1000 * S);
    cr_assert_not(uplink_plan_split(&spans, 1010 * S, S));
    cr_assert_not(uplink_plan_split(&spans, 1180 * S, 60 * S));
    cr_assert(uplink_plan_split(&spans, 1011 * S, S));
    cr_assert(spans.count == 2 && spans.span[1].from_ns == 1010 * S && spans.span[1].since == 10);
    cr_assert_not(uplink_plan_split(&spans, 1015 * S, S), "the new span needs time to catch up");
    cr_assert_not(uplink_plan_join(&spans, 1015 * S, S), "the split would be undone");
    cr_assert(uplink_plan_split(&spans, 1022 * S, S));
}

Test(uplink_plan, the_oldest_span_that_is_behind_goes_first_and_joins_when_it_is_not)
{
    uint32_t at;

    sent_at(1000 * S);
    uplink_spans_split(&spans, 100 * S);
    uplink_spans_split(&spans, 200 * S);
    spans.span[2].since = 50;
    cr_assert(uplink_plan_backlog(&spans, &at) && at == 0);
    spans.span[0].since = 50;
    cr_assert(uplink_plan_backlog(&spans, &at) && at == 1);
    cr_assert_not(uplink_plan_join(&spans, 1001 * S, S));
    spans.span[1].since = 50;
    cr_assert_not(uplink_plan_backlog(&spans, &at));
    cr_assert(uplink_plan_join(&spans, 1001 * S, S));
    cr_assert(spans.count == 1 && spans.span[0].since == 50);
}

Test(uplink_plan, live_rows_stay_in_the_last_span_after_a_resend_into_the_future)
{
    sent_at(1000 * S);
    uplink_spans_rewind(&spans, 500 * S, 9000 * S);
    cr_assert(uplink_plan_join(&spans, 1001 * S, S));
    cr_assert(spans.count == 2 && spans.span[1].from_ns == 500 * S && spans.span[1].since == 0);
}

Test(uplink_plan, the_backlog_gets_a_fifth_of_a_full_link_whatever_it_had_before)
{
    struct uplink_share share = {0};
    uint64_t sent[2] = {0};

    for (int i = 0; i < 1000; i++)
        uplink_plan_count(&share, false, 400);
    for (int i = 0; i < 1000; i++) {
        bool live = !uplink_plan_is_owed(&share);

        uplink_plan_count(&share, live, live ? 6000 : 400);
        sent[live] += live ? 6000 : 400;
    }
    cr_assert(sent[false] * 1000 / (sent[false] + sent[true]) >= 195);
    cr_assert(sent[false] * 1000 / (sent[false] + sent[true]) <= 205);
}

Test(uplink_plan, pages_follow_the_capacity_within_limits)
{
    cr_assert_eq(uplink_plan_page_bytes(1, false), 4096);
    cr_assert_eq(uplink_plan_page_bytes(1, true), 65536);
    cr_assert_eq(uplink_plan_page_bytes(20000, false), 200000);
    cr_assert_eq(uplink_plan_page_bytes(UINT64_MAX, true), 1 << 20);
}

static struct uplink_progress progress_of_spans(void)
{
    struct uplink_progress progress = {INT64_MAX, INT64_MAX};

    uplink_plan_progress(&spans, &progress);
    return progress;
}

Test(uplink_plan, the_watermark_waits_for_a_backlog_but_not_for_late_rows)
{
    sent_at(1000 * S);
    cr_assert(uplink_plan_split(&spans, 2000 * S, S));
    spans.span[1].since = 50;
    spans.span[1].sent_ns = 2000 * S;
    cr_assert_eq(progress_of_spans().watermark_ns, 1000 * S);
    spans.span[0].since = 40;
    spans.span[0].sent_ns = 1999 * S;
    cr_assert(progress_of_spans().watermark_ns == 2000 * S &&
              progress_of_spans().written_ns == 1999 * S);
    uplink_spans_repeat(&spans, (struct uplink_range){300 * S, 400 * S, 1, false}, 5);
    cr_assert(progress_of_spans().watermark_ns == 300 * S && progress_of_spans().written_ns == 0);
}
