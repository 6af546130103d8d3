#include "client/cli/rewrite/rewrite_delete.h"

#include <stdlib.h>

#include "client/cli/rewrite/rewrite_write.h"
#include "client/common/protocol/sender.h"
#include "client/lib/call.h"
#include "client/lib/client.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"
#include "storage/text/quote.h"

/* Such a delete needs a producer whose epoch is open. All rewrites share one: "rewrite!". */
#define DELETE_PRODUCER UINT64_C(0x7265777269746521)

enum {
    DELETE_EPOCH = 1,
    DELETE_ROWS_MAX = 1 << 24, /* The shard compares them within one request. */
    DELETE_KEY_BYTES = 256 * 1024,
    DELETE_TIMEOUT_S = 600, /* A shard with many tombstones erases rows first. */
    /* The record of one delete takes up to about a quarter of what a mark holds. */
    WAITING_DELETES_MIN = 2,
    WAITING_BYTES_MAX = MARK_REMOVALS_SIZE_MAX / 2,
    WAIT_POLL_MS = 100,
    WAIT_QUIET_POLLS = 20,
};

void rewrite_delete_fini(struct rewrite_delete *deletion)
{
    bytes_fini(&deletion->key);
    bytes_fini(&deletion->series);
    free(deletion->spans);
}

/* ---- Spans --------------------------------------------------------------------------------- */

static void end_series(struct rewrite_delete *deletion)
{
    const struct removal_span *spans = deletion->spans;

    if (deletion->span_count > 0) {
        removal_put_series(0, bytes_slice(&deletion->key), spans, deletion->span_count,
                           &deletion->series);
        deletion->rows.first_ns = min_i64(deletion->rows.first_ns, spans[0].first_ns);
        deletion->rows.last_ns =
            max_i64(deletion->rows.last_ns, spans[deletion->span_count - 1].last_ns);
    }
    deletion->span_count = 0;
    deletion->is_open = false;
}

enum err rewrite_delete_series(struct rewrite_delete *deletion, struct slice key)
{
    if (slice_equal(key, bytes_text(&deletion->key)))
        return ERR_OK;
    end_series(deletion);
    bytes_clear(&deletion->key);
    bytes_put(&deletion->key, key.data, key.size);
    return deletion->key.failed ? err_set(ERR_NO_MEMORY, "a delete") : ERR_OK;
}

static enum err begin_span(struct rewrite_delete *deletion, int64_t time_ns, uint64_t digest)
{
    enum err err = ERR_OK;

    if (deletion->total_spans == ROW_SET_RUNS_MAX || deletion->series.size > DELETE_KEY_BYTES ||
        deletion->rows.count >= DELETE_ROWS_MAX)
        err = rewrite_delete_flush(deletion);
    if (err != ERR_OK)
        return err;
    if (!ARRAY_GROW(deletion->spans, deletion->span_capacity, deletion->span_count, 16))
        return err_set(ERR_NO_MEMORY, "a delete");
    if (deletion->total_spans++ == 0)
        deletion->rows = (struct mark_gap){.first_ns = time_ns, .last_ns = time_ns};
    deletion->spans[deletion->span_count++] =
        (struct removal_span){.first_ns = time_ns, .last_ns = time_ns, .rows = 1, .digest = digest};
    deletion->rows.count++;
    deletion->is_open = true;
    return ERR_OK;
}

enum err rewrite_delete_add(struct rewrite_delete *deletion, int64_t time_ns, uint64_t digest)
{
    struct removal_span *span;
    uint64_t gap_ns;

    if (!deletion->is_open)
        return begin_span(deletion, time_ns, digest);
    span = &deletion->spans[deletion->span_count - 1];
    gap_ns = (uint64_t)time_ns - (uint64_t)span->last_ns;
    if (span->rows == deletion->span_rows ||
        (span->rows > 1 && gap_ns != span->gap_ns && deletion->job->request->filter.size > 0))
        return begin_span(deletion, time_ns, digest);
    span->last_ns = time_ns;
    span->gap_ns = max_u64(span->gap_ns, gap_ns);
    span->digest += digest;
    span->rows++;
    deletion->rows.count++;
    return ERR_OK;
}

/* ---- Deleting ------------------------------------------------------------------------------ */

/* Find a reader of this kind whose mark is half full of deletes, and set its name. */
static enum err find_slow_reader(const struct rewrite_delete *deletion, enum mark_kind kind,
                                 struct mark_reply *reply, struct quote *name)
{
    struct mark_key key = {deletion->job->progress.entry.storage, kind, {"", 0}};
    struct mark_request request = {
        .shard = deletion->shard, .op = MARK_LIST, .mark = mark_initial(key)};
    struct mark_reply whole = {0};
    struct mark_item item;
    enum err err = mark_call(deletion->job->m, &request, reply);

    while (err == ERR_OK && mark_request_next(&reply->response, &item)) {
        if (item.mark.delete_count < WAITING_DELETES_MIN)
            continue;
        err = mark_call_get(deletion->job->m, deletion->shard, item.mark.key, &whole);
        if (err == ERR_OK && whole.mark.removals.size + whole.mark.deletes.size > WAITING_BYTES_MAX)
            *name = quote(kind == MARK_UPLINK ? item.mark.key.name
                                              : slice_from_text("the continuous queries"));
    }
    mark_call_fini(&whole);
    return err;
}

/* Also return the shard's log index, which is higher than that of any earlier delete. */
static enum err wait_for_readers(const struct rewrite_delete *deletion, uint64_t *ret_index)
{
    struct mark_reply reply = {0};
    enum err err = ERR_OK;

    for (uint64_t polls = 0; err == ERR_OK; polls++) {
        struct quote name = {""};

        err = find_slow_reader(deletion, MARK_ROLLUP, &reply, &name);
        if (err == ERR_OK)
            err = find_slow_reader(deletion, MARK_UPLINK, &reply, &name);
        if (name.text[0] == '\0')
            break;
        if (polls == WAIT_QUIET_POLLS)
            cli_error("rewrite", 0,
                      "waiting for %s to handle the earlier deletes; see millrace status. You can "
                      "interrupt the command, and repeat it later",
                      name.text);
        cli_sleep_ms(WAIT_POLL_MS);
    }
    *ret_index = reply.response.applied_index;
    mark_call_fini(&reply);
    return err;
}

static enum err open_producer(const struct rewrite_delete *deletion)
{
    struct buf *entry = NULL;
    bool is_new;
    enum err err = sender_opening(&(struct sender){.epoch = DELETE_EPOCH}, DELETE_PRODUCER,
                                  deletion->shard, &entry);

    if (err == ERR_OK)
        err = rewrite_write_entry(deletion->job, deletion->shard, entry, &is_new);
    buf_unref(entry);
    return err;
}

static void put_removal(const struct rewrite_delete *deletion, uint64_t index, struct bytes *out)
{
    const struct rewrite_job *job = deletion->job;
    struct bytes database = {0}, tables = {0}, fields = {0};
    struct slice names[REWRITE_FIELDS_MAX];

    for (uint32_t i = 0; i < job->field_count; i++)
        names[i] = slice_from_text(job->fields[i]);
    if (job->field_count > 0)
        series_selector_set_put(names, series_selector_set_sort(names, job->field_count), &fields);
    series_selector_set_put(&job->progress.entry.table, 1, &tables);
    bytes_put_slice(&database, job->progress.entry.storage);
    message_put_delete(&(struct message_delete){.shard = deletion->shard,
                                                .tombstone = {"", 0},
                                                .fence = {DELETE_PRODUCER, DELETE_EPOCH, 0},
                                                .is_removal = true},
                       out);
    removal_put(
        &(struct removal){.time_ns = clk_wall_ns(),
                          .shard = deletion->shard,
                          .rows = deletion->rows,
                          .tombstone = {.table_key = bytes_text(&database),
                                        .first_ns = deletion->rows.first_ns,
                                        .last_ns = deletion->rows.last_ns,
                                        .tables = bytes_text(&tables),
                                        .fields = bytes_text(&fields),
                                        .index = index},
                          .series = reader_on(deletion->series.data, deletion->series.size)},
        out);
    out->failed |= database.failed || tables.failed || fields.failed || deletion->series.failed;
    bytes_fini(&database);
    bytes_fini(&tables);
    bytes_fini(&fields);
}

enum err rewrite_delete_flush(struct rewrite_delete *deletion)
{
    struct bytes request = {0}, response = {0};
    struct call call = {.type = FRAME_DELETE,
                        .prefers_leader = true,
                        .shard = deletion->shard,
                        .timeout_ns = DELETE_TIMEOUT_S * (uint64_t)NS_PER_S,
                        .response = &response};
    struct reader reader;
    uint64_t index;
    enum err err;

    end_series(deletion);
    if (deletion->total_spans == 0)
        return ERR_OK;
    err = open_producer(deletion);
    if (err == ERR_OK)
        err = wait_for_readers(deletion, &index);
    if (err != ERR_OK)
        return err;
    REWRITE_STEP();
    put_removal(deletion, index, &request);
    err = io_call_with(deletion->job->m->io, &call, &request, "a delete");
    reader = reader_on(response.data, response.size);
    deletion->kept += reader_u64(&reader);
    if (err == ERR_OK && !reader_done(&reader))
        err = err_set(ERR_INVALID, "the response to a delete is malformed");
    bytes_fini(&response);
    bytes_clear(&deletion->series);
    deletion->total_spans = 0;
    deletion->rows.count = 0;
    return err;
}
