#include "client/common/protocol/mark_status.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/integers.h"
#include "storage/base/metric.h"
#include "storage/base/types.h"
#include "storage/base/utf8.h"

/* ---- Summing up ---------------------------------------------------------------------------- */

/* One uplink, summed over all shards. Its texts borrow from the lists. */
struct sum {
    struct mark_key key;
    struct mark_backlog backlog;
    struct mark_report report;
    struct mark_gap refused, overflow, lost;
    struct slice refusal;
    uint32_t deletes, shards;
};

struct sums {
    struct sum *items; /* Owned, ascending by key. */
    uint32_t count, capacity;
};

static struct sum empty_sum(struct mark_key key)
{
    return (struct sum){.key = key, .backlog = {.oldest_ns = INT64_MAX, .expires_ms = MARK_NEVER}};
}

/* Find or insert the sum for a key. Returns NULL if there is no memory. */
static struct sum *sum_of(struct sums *sums, const struct mark_key *key)
{
    uint32_t at = 0;

    while (at < sums->count && mark_key_compare(&sums->items[at].key, key) < 0)
        at++;
    if (at < sums->count && mark_key_compare(&sums->items[at].key, key) == 0)
        return &sums->items[at];
    if (!ARRAY_GROW(sums->items, sums->capacity, sums->count, 4))
        return NULL;
    memmove(sums->items + at + 1, sums->items + at, (sums->count++ - at) * sizeof *sums->items);
    sums->items[at] = empty_sum(*key);
    return &sums->items[at];
}

static void add_gap(struct mark_gap *sum, const struct mark_gap *gap)
{
    mark_gap_add(sum, gap->count, gap->first_ns, gap->last_ns);
}

static void add_item(struct sum *sum, const struct mark_item *item)
{
    const struct mark *mark = &item->mark;
    /* Each shard has a copy of every delete, so those are not added up. */
    uint64_t overflows = max_u64(sum->overflow.count, mark->overflow.count);

    sum->shards++;
    sum->backlog.rows += item->backlog.rows;
    sum->backlog.bytes += item->backlog.bytes;
    sum->backlog.lag_ms =
        max_u64(sum->backlog.lag_ms, max_u64(item->backlog.lag_ms, item->report.lag_ms));
    if (item->backlog.oldest_ns < sum->backlog.oldest_ns)
        sum->backlog.oldest_ns = item->backlog.oldest_ns;
    if (item->backlog.expires_ms < sum->backlog.expires_ms)
        sum->backlog.expires_ms = item->backlog.expires_ms;
    if (item->report.sender.size > 0)
        sum->report = item->report;
    if (mark->refused.count > 0 &&
        (sum->refused.count == 0 || mark->refused.last_ns > sum->refused.last_ns))
        sum->refusal = mark->refusal;
    add_gap(&sum->refused, &mark->refused);
    add_gap(&sum->lost, &mark->lost);
    add_gap(&sum->overflow, &mark->overflow);
    sum->overflow.count = overflows;
    sum->deletes = (uint32_t)max_u64(sum->deletes, mark->delete_count);
}

/* Add the marks of one shard. Returns false if there is no memory. */
static bool add_list(struct sums *sums, const struct bytes *list)
{
    struct mark_response response;
    struct mark_item item;

    if (mark_request_get_response(list->data, list->size, &response) != ERR_OK)
        return true;
    while (mark_request_next(&response, &item)) {
        struct sum *sum = sum_of(sums, &item.mark.key);

        if (sum == NULL)
            return false;
        add_item(sum, &item);
    }
    return true;
}

/* ---- JSON ---------------------------------------------------------------------------------- */

/* Texts come from clients and may have been cut inside a character, so invalid bytes and control
 * characters become '?'. */
static json_t *text_json(struct slice text)
{
    const uint8_t *bytes = (const uint8_t *)text.data;
    char printable[NAME_SIZE_MAX];
    size_t size = text.size < sizeof printable ? text.size : sizeof printable;

    for (size_t at = 0, step; at < size; at += step) {
        step = bytes[at] < ' ' || bytes[at] == 0x7f ? 0 : utf8_size(bytes + at, size - at);
        memcpy(printable + at, bytes + at, step);
        if (step == 0)
            printable[at + step++] = '?';
    }
    return json_stringn(size == 0 ? "" : printable, size);
}

static json_t *count_json(uint64_t count)
{
    return json_integer(count > INT64_MAX ? INT64_MAX : (json_int_t)count);
}

static json_t *gap_json(const struct mark_gap *gap)
{
    if (gap->count == 0)
        return json_null();
    return json_pack("{s:o, s:I, s:I}", "count", count_json(gap->count), "first_ns",
                     (json_int_t)gap->first_ns, "last_ns", (json_int_t)gap->last_ns);
}

static const char *state_of(const struct mark_report *report)
{
    if (report->sender.size == 0)
        return "no sender";
    return report->error.size > 0 ? "failing" : "sending";
}

static json_t *sum_json(const struct sum *sum, uint32_t shards, int64_t now_ns)
{
    const struct mark_backlog *backlog = &sum->backlog;
    const struct mark_report *report = &sum->report;
    bool has_sender = report->sender.size > 0;
    uint64_t age_ns =
        backlog->oldest_ns < now_ns ? (uint64_t)now_ns - (uint64_t)backlog->oldest_ns : 0;
    const struct {
        const char *key;
        json_t *value;
    } members[] = {
        {"name", text_json(sum->key.name)},
        {"database", text_json(sum->key.database)},
        {"state", json_string(state_of(report))},
        {"sender", text_json(report->sender)},
        {"target", text_json(report->target)},
        {"error", text_json(report->error)},
        {"notice", text_json(report->notice)},
        {"lag_s", json_real((double)backlog->lag_ms / 1000)},
        {"backlog_rows", count_json(backlog->rows)},
        {"backlog_bytes", count_json(backlog->bytes)},
        {"backlog_oldest_ns", backlog->rows > 0 ? json_integer(backlog->oldest_ns) : json_null()},
        {"backlog_age_s", count_json(age_ns / 1000000000)},
        {"expires_s",
         backlog->expires_ms == MARK_NEVER ? json_null() : count_json(backlog->expires_ms / 1000)},
        {"lost", gap_json(&sum->lost)},
        {"refused", gap_json(&sum->refused)},
        {"refusal", text_json(sum->refusal)},
        {"deletes_waiting", count_json(sum->deletes)},
        {"deletes_skipped", gap_json(&sum->overflow)},
        {"sent_rows", has_sender ? count_json(report->sent_rows) : json_null()},
        {"sent_bytes", has_sender ? count_json(report->sent_bytes) : json_null()},
        {"errors", has_sender ? count_json(report->errors) : json_null()},
        {"shards_missing", count_json(shards > sum->shards ? shards - sum->shards : 0)},
    };
    json_t *object = json_object();
    bool failed = false;

    for (size_t i = 0; i < sizeof members / sizeof *members; i++)
        failed |= json_object_set_new(object, members[i].key, members[i].value) != 0;
    if (!failed)
        return object;
    json_decref(object);
    return NULL;
}

json_t *mark_status_json(const struct bytes *lists, uint32_t shards, int64_t now_ns)
{
    struct sums sums = {0};
    json_t *array = json_array();
    bool good = true;

    for (uint32_t i = 0; i < shards && good; i++)
        good = add_list(&sums, &lists[i]);
    for (uint32_t i = 0; i < sums.count && good; i++)
        good = json_array_append_new(array, sum_json(&sums.items[i], shards, now_ns)) == 0;
    free(sums.items);
    if (good)
        return array;
    json_decref(array);
    return NULL;
}

json_t *mark_status_unstarted(struct mark_key key, uint32_t shards)
{
    struct sum sum = empty_sum(key);

    return sum_json(&sum, shards, 0);
}

/* ---- Metrics ------------------------------------------------------------------------------- */

enum reading {
    AS_NUMBER, /* A null has no sample. */
    AS_GAP,    /* Its count; 0 for a null. */
    AS_IS_SET, /* Whether a text is not empty. */
};

static const struct {
    const char *name, *type, *member;
    enum reading reading;
    const char *help;
} metrics[] = {
    {"millrace_uplink_has_sender", "gauge", "sender", AS_IS_SET,
     "1 if a gateway has reported for the uplink in the last 30 seconds"},
    {"millrace_uplink_failing", "gauge", "error", AS_IS_SET,
     "1 if the uplink's gateway reports that it cannot send"},
    {"millrace_uplink_lag_seconds", "gauge", "lag_s", AS_NUMBER,
     "How long live rows have waited to be sent"},
    {"millrace_uplink_backlog_rows", "gauge", "backlog_rows", AS_NUMBER,
     "Estimated rows that the uplink has yet to send"},
    {"millrace_uplink_backlog_bytes", "gauge", "backlog_bytes", AS_NUMBER,
     "Estimated stored size of the rows that the uplink has yet to send"},
    {"millrace_uplink_backlog_age_seconds", "gauge", "backlog_age_s", AS_NUMBER,
     "Age of the earliest timestamp among the unsent rows"},
    {"millrace_uplink_expires_seconds", "gauge", "expires_s", AS_NUMBER,
     "Time until retention by age can remove an unsent row; absent if it cannot"},
    {"millrace_uplink_losses_total", "counter", "lost", AS_GAP,
     "Times that retention removed unsent rows from a shard"},
    {"millrace_uplink_refused_rows_total", "counter", "refused", AS_GAP,
     "Rows that the target can never accept, and deletes that were not fully forwarded"},
    {"millrace_uplink_deletes_waiting", "gauge", "deletes_waiting", AS_NUMBER,
     "Deletes that the uplink has yet to forward"},
    {"millrace_uplink_deletes_skipped", "gauge", "deletes_skipped", AS_GAP,
     "Deletes that will not be forwarded because too many were waiting"},
    {"millrace_uplink_sent_rows_total", "counter", "sent_rows", AS_NUMBER,
     "Rows that the current gateway has sent"},
    {"millrace_uplink_sent_bytes_total", "counter", "sent_bytes", AS_NUMBER,
     "Bytes that the current gateway has sent"},
    {"millrace_uplink_errors_total", "counter", "errors", AS_NUMBER,
     "Errors after which the current gateway had to retry"},
};

static double read_member(const json_t *member, enum reading reading)
{
    if (reading == AS_IS_SET)
        return json_string_length(member) > 0;
    return json_number_value(reading == AS_GAP ? json_object_get(member, "count") : member);
}

void mark_status_metrics(const json_t *uplinks, struct bytes *out)
{
    for (size_t m = 0; m < sizeof metrics / sizeof *metrics; m++) {
        metric_put_header(out, metrics[m].name, metrics[m].type, metrics[m].help);
        for (size_t i = 0; i < json_array_size(uplinks); i++) {
            const json_t *uplink = json_array_get(uplinks, i);
            const json_t *member = json_object_get(uplink, metrics[m].member);

            if (metrics[m].reading == AS_NUMBER && json_is_null(member))
                continue;
            bytes_put_text(out, metrics[m].name);
            metric_put_label(out, "{uplink=",
                             slice_from_text(json_string_value(json_object_get(uplink, "name"))));
            metric_put_label(
                out, ",database=",
                slice_from_text(json_string_value(json_object_get(uplink, "database"))));
            metric_put_sample(out, "} %.15g\n", read_member(member, metrics[m].reading));
        }
    }
}
