#include "client/common/monitoring/mark_status.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/figure.h"
#include "storage/base/integers.h"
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

/* Texts come from clients and may have been cut inside a character, so invalid bytes and control
 * characters become '?'. */
static void set_text(struct slice text, char printable[NAME_SIZE_MAX + 1])
{
    const uint8_t *bytes = (const uint8_t *)text.data;
    size_t size = min_size(text.size, NAME_SIZE_MAX);

    for (size_t at = 0, step; at < size; at += step) {
        step = bytes[at] < ' ' || bytes[at] == 0x7f ? 0 : utf8_size(bytes + at, size - at);
        memcpy(printable + at, bytes + at, step);
        if (step == 0)
            printable[at + step++] = '?';
    }
    printable[size] = '\0';
}

static int64_t figure_if(bool is_known, uint64_t count)
{
    return is_known ? (int64_t)min_u64(count, INT64_MAX) : FIGURE_UNKNOWN;
}

static void describe(const struct sum *sum, uint32_t shards, int64_t now_ns,
                     struct mark_status *ret_status)
{
    const struct mark_backlog *backlog = &sum->backlog;
    const struct mark_report *report = &sum->report;
    bool has_sender = report->sender.size > 0;
    const char *sender_state = report->error.size > 0 ? "failing" : "sending";
    uint64_t age_ns =
        backlog->oldest_ns < now_ns ? (uint64_t)now_ns - (uint64_t)backlog->oldest_ns : 0;

    *ret_status = (struct mark_status){
        .state = has_sender ? sender_state : "no sender",
        .lag_s = (double)backlog->lag_ms / 1000,
        .backlog_rows = backlog->rows,
        .backlog_bytes = backlog->bytes,
        .backlog_age_s = age_ns / 1000000000,
        .backlog_oldest_ns = backlog->rows > 0 ? backlog->oldest_ns : FIGURE_UNKNOWN,
        .expires_s = figure_if(backlog->expires_ms != MARK_NEVER, backlog->expires_ms / 1000),
        .sent_rows = figure_if(has_sender, report->sent_rows),
        .sent_bytes = figure_if(has_sender, report->sent_bytes),
        .errors = figure_if(has_sender, report->errors),
        .lost = sum->lost,
        .refused = sum->refused,
        .deletes_skipped = sum->overflow,
        .deletes_waiting = sum->deletes,
        .shards_missing = shards - min_u32(sum->shards, shards)};
    set_text(sum->key.name, ret_status->name);
    set_text(sum->key.database, ret_status->database);
    set_text(sum->refusal, ret_status->refusal);
    set_text(report->sender, ret_status->sender);
    set_text(report->target, ret_status->target);
    set_text(report->error, ret_status->error);
    set_text(report->notice, ret_status->notice);
}

bool mark_status_sum(const struct bytes *lists, uint32_t shards, int64_t now_ns,
                     struct mark_statuses *ret_uplinks)
{
    struct sums sums = {0};
    struct mark_status *items = NULL;
    bool good = true;

    for (uint32_t i = 0; i < shards && good; i++)
        good = add_list(&sums, &lists[i]);
    if (good && sums.count > 0) {
        items = calloc(sums.count, sizeof *items);
        good = items != NULL;
    }
    for (uint32_t i = 0; i < sums.count && good; i++)
        describe(&sums.items[i], shards, now_ns, &items[i]);
    if (good)
        *ret_uplinks = (struct mark_statuses){items, sums.count};
    free(sums.items);
    return good;
}

/* ---- JSON and metrics ---------------------------------------------------------------------- */

#define UPLINK(member) FIGURE(struct mark_status, member)
static const struct figure uplink_figures[] = {
    {UPLINK(name), "name", .label = "uplink"},
    {UPLINK(database), "database", .label = "database"},
    {UPLINK(state), "state"},
    {UPLINK(sender), "sender", "millrace_uplink_has_sender",
     "1 if a gateway has reported for the uplink in the last 30 seconds"},
    {UPLINK(target), "target"},
    {UPLINK(error), "error", "millrace_uplink_failing",
     "1 if the uplink's gateway reports that it cannot send"},
    {UPLINK(notice), "notice"},
    {UPLINK(lag_s), "lag_s", "millrace_uplink_lag_seconds",
     "How long live rows have waited to be sent"},
    {UPLINK(backlog_rows), "backlog_rows", "millrace_uplink_backlog_rows",
     "Estimated rows that the uplink has yet to send"},
    {UPLINK(backlog_bytes), "backlog_bytes", "millrace_uplink_backlog_bytes",
     "Estimated stored size of the rows that the uplink has yet to send"},
    {UPLINK(backlog_oldest_ns), "backlog_oldest_ns"},
    {UPLINK(backlog_age_s), "backlog_age_s", "millrace_uplink_backlog_age_seconds",
     "Age of the earliest timestamp among the unsent rows"},
    {UPLINK(expires_s), "expires_s", "millrace_uplink_expires_seconds",
     "Time until retention by age can remove an unsent row; absent if it cannot"},
    {UPLINK(lost.count), NULL, "millrace_uplink_losses_total",
     "Times that retention removed unsent rows from a shard"},
    {UPLINK(refused.count), NULL, "millrace_uplink_refused_rows_total",
     "Rows that the target can never accept, and deletes that were not fully forwarded"},
    {UPLINK(refusal), "refusal"},
    {UPLINK(deletes_waiting), "deletes_waiting", "millrace_uplink_deletes_waiting",
     "Deletes that the uplink has yet to forward"},
    {UPLINK(deletes_skipped.count), NULL, "millrace_uplink_deletes_skipped",
     "Deletes that will not be forwarded because too many were waiting"},
    {UPLINK(sent_rows), "sent_rows", "millrace_uplink_sent_rows_total",
     "Rows that the current gateway has sent"},
    {UPLINK(sent_bytes), "sent_bytes", "millrace_uplink_sent_bytes_total",
     "Bytes that the current gateway has sent"},
    {UPLINK(errors), "errors", "millrace_uplink_errors_total",
     "Errors after which the current gateway had to retry"},
    {UPLINK(shards_missing), "shards_missing"},
    {0},
};

static json_t *gap_json(const struct mark_gap *gap)
{
    if (gap->count == 0)
        return json_null();
    return json_pack("{s:I, s:I, s:I}", "count", (json_int_t)figure_if(true, gap->count),
                     "first_ns", (json_int_t)gap->first_ns, "last_ns", (json_int_t)gap->last_ns);
}

static json_t *uplink_json(const struct mark_status *uplink)
{
    json_t *json = figure_json(uplink_figures, uplink);

    figure_set(json, "lost", gap_json(&uplink->lost));
    figure_set(json, "refused", gap_json(&uplink->refused));
    figure_set(json, "deletes_skipped", gap_json(&uplink->deletes_skipped));
    return json;
}

json_t *mark_status_json(const struct mark_statuses *uplinks)
{
    json_t *array = json_array();

    for (uint32_t i = 0; i < uplinks->count; i++) {
        if (json_array_append_new(array, uplink_json(&uplinks->items[i])) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

json_t *mark_status_unstarted(struct mark_key key, uint32_t shards)
{
    struct sum sum = empty_sum(key);
    struct mark_status uplink;

    describe(&sum, shards, 0, &uplink);
    return uplink_json(&uplink);
}

void mark_status_metrics(const struct mark_statuses *uplinks, struct bytes *out)
{
    figure_list_metrics(uplink_figures, FIGURE_LIST(uplinks->items, uplinks->count), out);
}
