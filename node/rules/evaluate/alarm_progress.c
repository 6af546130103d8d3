#include "node/rules/evaluate/alarm_progress.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/query/promql/series/promql_labels.h"
#include "storage/base/integers.h"

#define SHARD_LABEL slice_from_text("__shard__")

/* Every alert has the label alertname, so no tag can make one look like an entry. */
bool alarm_progress_is_entry(const struct rule_alert *entry)
{
    struct slice rest = entry->labels;
    struct tag label;

    return promql_labels_next(&rest, &label) && rest.size == 0 &&
           slice_equal(label.name, SHARD_LABEL);
}

void alarm_progress_take(struct alarm_progress *progress, const struct rule_alert *entry)
{
    struct slice digits = promql_labels_get(entry->labels, SHARD_LABEL);
    uint64_t index = (uint64_t)entry->track.seen_ns;
    uint32_t shard = 0;

    for (size_t i = 0; i < digits.size && shard < progress->shards; i++)
        shard = shard * 10 + (uint8_t)(digits.data[i] - '0');
    if (shard >= progress->shards)
        return;
    progress->positions[shard] = (struct alarm_position){index, index};
    progress->watched_ms = max_i64(progress->watched_ms, entry->ms[RULE_EVALUATED]);
    progress->due_ms = max_i64(progress->due_ms, entry->ms[RULE_MISSING]);
    if (entry->value > 0 && entry->value < (double)ALARM_MS_MAX)
        progress->unchecked_ms = max_i64(progress->unchecked_ms, (int64_t)entry->value);
    if (entry->track.began_ms > progress->began_ms) {
        progress->began_ms = entry->track.began_ms;
        progress->condition = (uint32_t)entry->track.ended_ms;
    }
}

void alarm_progress_begin(struct alarm_progress *progress, const struct alarm *alarm,
                          int64_t for_ms, int64_t now_ms)
{
    uint32_t condition = alarm_condition_hash(alarm, for_ms);

    if (progress->began_ms != 0 && progress->condition == condition)
        return;
    progress->began_ms = now_ms;
    progress->condition = condition;
    progress->due_ms = 0;
}

/* Anyone who may write to the database can add rows, which must not become active alerts. */
void alarm_progress_restore(struct rule_alert *entry)
{
    entry->ms[RULE_ACTIVE] = entry->ms[RULE_FIRED] = entry->ms[RULE_RESOLVED] = 0;
    if (entry->track.since_ms != 0)
        entry->track.seen_ns = entry->track.since_ms;
}

void alarm_progress_put(const struct alarm_progress *progress, int64_t now_ms, bool stores,
                        struct bytes *out)
{
    struct bytes labels = {0};

    for (uint32_t shard = 0; shard < progress->shards; shard++) {
        struct rule_alert entry = {
            .value = (double)progress->unchecked_ms,
            .ms = {[RULE_EVALUATED] = now_ms,
                   [RULE_MISSING] = stores ? now_ms + ALARM_PROGRESS_MS : progress->due_ms},
            .is_saved = stores,
            .track = {.seen_ns = (int64_t)progress->positions[shard].after,
                      .since_ms = (int64_t)progress->positions[shard].before,
                      .began_ms = progress->began_ms,
                      .ended_ms = progress->condition}};
        char digits[16];

        (void)snprintf(digits, sizeof digits, "%" PRIu32, shard);
        bytes_clear(&labels);
        promql_labels_put(&labels, SHARD_LABEL, slice_from_text(digits));
        out->failed |= labels.failed;
        entry.labels = bytes_text(&labels);
        rule_state_put(out, &entry);
    }
    bytes_fini(&labels);
}
