#include "node/api/http/alarm_preview.h"

#include <inttypes.h>
#include <stdlib.h>

#include "node/api/http/alarm_json.h"
#include "node/query/promql/promql_json.h"
#include "node/rules/evaluate/alarm_state.h"
#include "node/rules/template/template_value.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/quoted_text.h"

#define DOCUMENT_NAME RULE_FILE_DOCUMENTS "preview" ALARM_DOCUMENT_SUFFIX

struct episode {
    struct slice labels; /* Borrowed from the scan. */
    int64_t start_ms, end_ms;
    bool has_ended;
};

struct preview {
    struct job job;
    int64_t start_ms, end_ms;
    struct bytes json;
    struct alarm_document document;
    struct alarm_scan *scan; /* Owned. */
    bool is_writing, is_truncated;
    uint32_t count, written;
    struct episode episodes[ALARM_PREVIEW_EPISODES_MAX];
};

/* `user` is the number of the series' open episode, counted from 1. */
static void note_change(void *ctx, struct alarm_series *series, int64_t time_ms)
{
    struct preview *self = ctx;

    if (series->alert.track.phase != ALARM_FIRING) {
        if (series->user > 0) {
            self->episodes[series->user - 1].end_ms = time_ms;
            self->episodes[series->user - 1].has_ended = true;
        }
        series->user = 0;
    } else if (self->count == ALARM_PREVIEW_EPISODES_MAX) {
        self->is_truncated = true;
    } else {
        self->episodes[self->count++] = (struct episode){
            .labels = series->alert.labels, .start_ms = max_i64(time_ms, self->start_ms)};
        series->user = self->count;
    }
}

static enum err begin(struct preview *self, struct job_env *env)
{
    struct alarm_json form = {.document.name = slice_from_text("preview")};
    struct alarm_task task = {.from_ms = self->start_ms,
                              .to_ms = min_i64(self->end_ms, max_i64(env->now_ns / NS_PER_MS, 0)),
                              .changed = note_change,
                              .ctx = self};
    struct bytes text = {0};
    enum err err = alarm_json_read(&form, bytes_text(&self->json), task.to_ms);

    if (err == ERR_OK)
        err = alarm_document_put(DOCUMENT_NAME, &form.document, &text);
    if (err == ERR_OK)
        err = alarm_document_read(DOCUMENT_NAME, bytes_text(&text), &self->document);
    bytes_fini(&text);
    alarm_json_fini(&form);
    if (err != ERR_OK)
        return err;
    if (task.from_ms > task.to_ms)
        return err_set(ERR_INVALID,
                       "parameter start: expected a time before end, and not in the future");
    task.rule = self->document.set->rules;
    task.database = self->document.database.data;
    return alarm_scan_new(env, &task, &self->scan);
}

static void write_head(struct preview *self, struct bytes *out)
{
    const struct alarm_result *result = alarm_scan_result(self->scan);

    template_value_put(out, "{\"series\":%" PRIu32 ",\"truncated\":%s", result->count,
                       self->is_truncated ? "true" : "false");
    if (result->no_data[0] != '\0') {
        bytes_put_text(out, ",\"no_data\":");
        quoted_text_json(out, slice_from_text(result->no_data));
    }
    bytes_put_text(out, ",\"episodes\":[");
    self->is_writing = true;
}

static enum job_next write_episodes(struct preview *self, struct job_env *env)
{
    struct bytes labels = {0}, *out = &env->out;

    for (; self->written < self->count && !job_is_full(env); self->written++) {
        const struct episode *episode = &self->episodes[self->written];

        bytes_clear(&labels);
        alarm_state_series_labels(self->document.set->rules, episode->labels, &labels);
        out->failed |= labels.failed;
        bytes_put_text(out, self->written > 0 ? ",{\"labels\":" : "{\"labels\":");
        promql_json_labels(out, labels.failed ? (struct slice){"", 0} : bytes_text(&labels));
        template_value_put(out, ",\"start_ms\":%" PRId64, episode->start_ms);
        if (episode->has_ended)
            template_value_put(out, ",\"end_ms\":%" PRId64 "}", episode->end_ms);
        else
            bytes_put_text(out, ",\"end_ms\":null}");
    }
    bytes_fini(&labels);
    if (self->written < self->count)
        return JOB_MORE;
    bytes_put_text(out, "]}\n");
    return JOB_DONE;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct preview *self = (struct preview *)job;
    enum err err = self->scan == NULL ? begin(self, env) : ERR_OK;

    if (err == ERR_OK && !self->is_writing) {
        err = alarm_scan_step(self->scan, env, ret_next);
        if (err == ERR_OK && *ret_next == JOB_DONE)
            write_head(self, &env->out);
    }
    if (self->is_writing)
        *ret_next = write_episodes(self, env);
    return err;
}

static void free_job(struct job *job, struct job_env *env)
{
    struct preview *self = (struct preview *)job;

    alarm_scan_free(self->scan, env);
    alarm_document_fini(&self->document);
    bytes_fini(&self->json);
    free(self);
}

enum err alarm_preview_new(struct slice json, int64_t start_ms, int64_t end_ms, uint64_t *ret_bytes,
                           struct job **ret_job)
{
    struct preview *self = calloc(1, sizeof *self);

    if (self != NULL)
        bytes_put(&self->json, json.data, json.size);
    if (self == NULL || self->json.failed) {
        free(self);
        return err_set(ERR_NO_MEMORY, "no memory for a request");
    }
    self->job = (struct job){.step = step, .free = free_job};
    self->start_ms = start_ms;
    self->end_ms = end_ms;
    *ret_bytes = sizeof *self + 2 * self->json.capacity; /* The document has the texts again. */
    *ret_job = &self->job;
    return ERR_OK;
}
