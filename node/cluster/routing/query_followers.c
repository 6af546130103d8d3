#include "node/cluster/routing/query_followers.h"

#include "node/worker/report_table.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"

enum {
    REMEMBERED_MS = 5 * 60 * 1000,
    WAIT_FACTOR = 3,
    /* A follower that was merely busy is soon back, and one that is repaired after 32 s. */
    SKIP_FIRST_MS = 2000,
    SKIP_DOUBLINGS_MAX = 4,
};

static struct query_followers_record record_of(uint64_t follower, uint64_t now_ms)
{
    struct query_followers_record record = {0};

    (void)report_table_get(REPORT_FOLLOWER, follower, now_ms, sizeof record, &record);
    return record;
}

static bool is_skipped(const struct query_followers_record *record, uint64_t now_ms)
{
    return record->losses > 0 &&
           now_ms < record->lost_ms + ((uint64_t)SKIP_FIRST_MS
                                       << min_u32(record->losses - 1, SKIP_DOUBLINGS_MAX));
}

uint64_t query_followers_wait_ms(uint64_t follower, uint64_t now_ms)
{
    struct query_followers_record record = record_of(follower, now_ms);

    if (is_skipped(&record, now_ms))
        return 0;
    return min_u64(QUERY_FOLLOWERS_WAIT_MS_MIN + WAIT_FACTOR * record.leader_ms,
                   QUERY_FOLLOWERS_WAIT_MS_MAX);
}

static void learn(void *ctx, void *bytes)
{
    const struct query_followers_scan *scan = ctx;
    struct query_followers_record *record = bytes;
    uint64_t leader_ms = scan->raced_ms != 0 ? scan->ended_ms - scan->raced_ms : 0;

    /* A race that the leader has won gives its whole time, and any other only a lower bound. */
    record->leader_ms = scan->is_lost ? leader_ms : max_u64(record->leader_ms, leader_ms);
    if (scan->began_ms <= record->lost_ms)
        return;
    record->losses = scan->is_lost ? record->losses + 1 : 0;
    if (scan->is_lost)
        record->lost_ms = scan->ended_ms;
}

void query_followers_record(struct query_followers_scan scan)
{
    CHECK(scan.follower != 0);
    CHECK(scan.raced_ms <= scan.ended_ms);
    CHECK(scan.raced_ms != 0 || !scan.is_lost);
    /* Ordinary results do not renew the report, so that a long wait expires. */
    if (scan.raced_ms == 0 && record_of(scan.follower, scan.ended_ms).losses == 0)
        return;
    report_table_update(
        (struct report_slot){REPORT_FOLLOWER, scan.follower, scan.ended_ms, REMEMBERED_MS},
        sizeof(struct query_followers_record), learn, &scan);
}
