#include "client/common/monitoring/mark_status.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#define SECOND INT64_C(1000000000)

static struct bytes lists[3];

static void tear_down(void)
{
    for (size_t i = 0; i < 3; i++)
        bytes_fini(&lists[i]);
}

TestSuite(mark_status, .fini = tear_down);

static struct mark_item idle(const char *name)
{
    return (struct mark_item){
        .mark = mark_initial((struct mark_key){{"db", 2}, MARK_UPLINK, slice_from_text(name)}),
        .backlog = {.oldest_ns = INT64_MAX, .expires_ms = MARK_NEVER}};
}

static void add(uint32_t shard, struct mark_item item)
{
    if (lists[shard].size == 0)
        mark_request_put_response(&(struct mark_response){0}, &lists[shard]);
    mark_request_put_item(&item, &lists[shard]);
}

static void expect(const json_t *uplink, const char *key, const char *wanted)
{
    char *text = json_dumps(json_object_get(uplink, key), JSON_ENCODE_ANY | JSON_COMPACT);

    cr_assert_not_null(text, "no %s", key);
    cr_assert_str_eq(text, wanted, "%s is %s", key, text);
    free(text);
}

static struct mark_statuses sum(uint32_t shards, int64_t now_ns)
{
    struct mark_statuses sums;

    cr_assert(mark_status_sum(lists, shards, now_ns, &sums));
    return sums;
}

Test(mark_status, shards_are_added_up_and_deletes_count_once)
{
    struct mark_item first = idle("hq"), second = idle("hq");
    struct mark_statuses sums;
    const json_t *hq;
    json_t *uplinks;

    first.backlog = (struct mark_backlog){10, 100, 40 * SECOND, 1500, 9000};
    second.backlog = (struct mark_backlog){5, 50, 30 * SECOND, 500, 7000};
    first.mark.delete_count = second.mark.delete_count = 2;
    first.mark.overflow = second.mark.overflow = (struct mark_gap){3, 1, 2, 9};
    first.mark.refused = (struct mark_gap){1, 5, 9, 0};
    first.mark.refusal = slice_from_text("cut \xc3");
    second.mark.refused = (struct mark_gap){2, 3, 4, 0};
    second.mark.refusal = slice_from_text("older");
    first.report = (struct mark_report){
        .sender = slice_from_text("gw"), .error = slice_from_text("a\033b"), .lag_ms = 2500};
    add(0, first);
    add(1, idle("archive"));
    add(1, second);
    sums = sum(3, 100 * SECOND);
    uplinks = mark_status_json(&sums);
    free(sums.items);
    cr_assert_eq(json_array_size(uplinks), 2);
    expect(json_array_get(uplinks, 0), "state", "\"no sender\"");
    expect(json_array_get(uplinks, 0), "backlog_age_s", "0");
    hq = json_array_get(uplinks, 1);
    expect(hq, "state", "\"failing\"");
    expect(hq, "error", "\"a?b\"");
    expect(hq, "lag_s", "2.5");
    expect(hq, "backlog_rows", "15");
    expect(hq, "backlog_age_s", "70");
    expect(hq, "expires_s", "7");
    expect(hq, "deletes_waiting", "2");
    expect(hq, "deletes_skipped", "{\"count\":3,\"first_ns\":1,\"last_ns\":2}");
    expect(hq, "refused", "{\"count\":3,\"first_ns\":3,\"last_ns\":9}");
    expect(hq, "refusal", "\"cut ?\"");
    expect(hq, "lost", "null");
    expect(hq, "shards_missing", "1");
    json_decref(uplinks);
}

Test(mark_status, metrics_escape_labels_and_omit_what_is_unknown)
{
    struct bytes text = {0};
    struct mark_statuses sums;

    add(0, idle("a\"\\"));
    sums = sum(1, 0);
    mark_status_metrics(&sums, &text);
    bytes_put_u8(&text, 0);
    cr_assert_not_null(
        strstr((char *)text.data, "_has_sender{uplink=\"a\\\"\\\\\",database=\"db\"} 0\n"));
    cr_assert_not_null(strstr((char *)text.data, "\nmillrace_uplink_losses_total{"));
    cr_assert_null(strstr((char *)text.data, "\nmillrace_uplink_expires_seconds{"));
    cr_assert_null(strstr((char *)text.data, "\nmillrace_uplink_errors_total{"));
    bytes_fini(&text);
    free(sums.items);
}
