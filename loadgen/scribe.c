#include "loadgen/scribe.h"

#include <stdio.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"

#define SET_PIECE(piece, ...) \
    ((piece)->size = (uint8_t)snprintf((piece)->text, sizeof(piece)->text, __VA_ARGS__))

static uint32_t tags_count(const struct workload *workload)
{
    return workload->series / workload->writers + 1;
}

static void set_fields(struct scribe *scribe)
{
    const struct workload *workload = scribe->workload;
    char buffer[16];

    for (uint32_t f = 0; f < workload->fields; f++) {
        const char *name = workload_field(workload, f, buffer);

        if (workload->as_json)
            SET_PIECE(&scribe->fields[f], "%c\"%s\":", f == 0 ? '{' : ',', name);
        else
            SET_PIECE(&scribe->fields[f], "%c%s=", f == 0 ? ' ' : ',', name);
        CHECK(scribe->fields[f].size + sizeof "-100.00" <= SCRIBE_FIELD_MAX);
    }
    for (uint32_t i = 0; i <= WORKLOAD_WHOLE_MAX; i++)
        SET_PIECE(&scribe->wholes[i], "%u%c", i, scribe->is_integer ? 'i' : '.');
    for (uint32_t i = 0; i < 100; i++)
        (void)snprintf(scribe->hundredths[i], sizeof scribe->hundredths[i], "%02u", i);
}

bool scribe_init(struct scribe *scribe, const struct workload *workload)
{
    *scribe = (struct scribe){.workload = workload,
                              .row_size_max = SCRIBE_SERIES_MAX +
                                              workload->fields * SCRIBE_FIELD_MAX + SCRIBE_TIME_MAX,
                              .field_count = workload->fields,
                              .is_integer = workload_is_integer(workload),
                              .is_independent = plan_is_independent(workload->kind),
                              .row_end = workload->as_json ? '}' : '\n'};
    set_fields(scribe);
    if (workload->kind == WORKLOAD_TSBS) {
        SET_PIECE(&scribe->before, "%s", workload_table(workload));
        scribe->tags = calloc(tags_count(workload), sizeof *scribe->tags);
        return scribe->tags != NULL;
    }
    SET_PIECE(&scribe->before, "%s%s", workload_table(workload),
              workload->as_json ? "/d" : ",device=d");
    if (workload->run[0] != '\0')
        SET_PIECE(&scribe->after, "," WORKLOAD_RUN_TAG "=%s", workload->run);
    return true;
}

void scribe_fini(struct scribe *scribe)
{
    for (uint32_t i = 0; scribe->tags != NULL && i < tags_count(scribe->workload); i++)
        free(scribe->tags[i]);
    free(scribe->tags);
}

char *scribe_put_tags(struct scribe *scribe, uint32_t series, char *out)
{
    char **known = &scribe->tags[series / scribe->workload->writers];
    struct workload_tag tags[WORKLOAD_TAGS_MAX];
    const char *start = out;
    uint32_t count;

    if (*known != NULL)
        return stpcpy(out, *known);
    count = workload_tags(scribe->workload, series, tags);
    for (uint32_t i = 0; i < count; i++) {
        *out++ = ',';
        out = stpcpy(out, tags[i].name);
        *out++ = '=';
        out = stpcpy(out, tags[i].value);
    }
    *known = strndup(start, (size_t)(out - start)); /* Without memory it is made again. */
    return out;
}

/* A device that sends one message at a time gets here for each, so this avoids snprintf(). */
void scribe_set_time(struct scribe *scribe, uint64_t time_ns)
{
    uint64_t shared = scribe->is_independent ? time_ns / NS_PER_MS : time_ns / SCRIBE_EIGHT_DIGITS;
    char *at = stpcpy(scribe->time.text, scribe->workload->as_json ? ",\"ts\":" : " ");

    if (shared >= SCRIBE_EIGHT_DIGITS)
        at = scribe_put_digits(at, (uint32_t)(shared / SCRIBE_EIGHT_DIGITS), 1);
    at = scribe_put_digits(at, (uint32_t)(shared % SCRIBE_EIGHT_DIGITS),
                           shared >= SCRIBE_EIGHT_DIGITS ? 8 : 1);
    scribe->time.size = (uint8_t)(at - scribe->time.text);
    scribe->time_span_ns = scribe->is_independent ? NS_PER_MS : SCRIBE_EIGHT_DIGITS;
    scribe->time_ns = shared * scribe->time_span_ns;
}

static char *put_metric_line(struct scribe *scribe, const struct workload_batch *batch, uint32_t at,
                             char *out)
{
    uint32_t series = batch->series[at], metrics = scribe->workload->metrics;

    out = scribe_put_digits(stpcpy(out, WORKLOAD_METRIC_PREFIX), series % metrics,
                            WORKLOAD_METRIC_DIGITS);
    out = scribe_put_digits(stpcpy(out, ",device=d"), series / metrics, WORKLOAD_DEVICE_DIGITS);
    return scribe_put_values(scribe, batch, at, stpcpy(out, ",job=" WORKLOAD_JOB));
}

static char *put_sparse_line(struct scribe *scribe, const struct workload_batch *batch, uint32_t at,
                             char *out)
{
    uint32_t first = at * scribe->field_count;

    out = scribe_put_series(scribe, batch->series[at], out);
    for (uint32_t i = first; i < first + scribe->field_count; i++) {
        *out++ = i == first ? ' ' : ',';
        out = scribe_put_digits(stpcpy(out, WORKLOAD_SPARSE_PREFIX), batch->fields[i], 1);
        *out++ = '=';
        out = scribe_put_value(scribe, batch->values[i], out);
    }
    return scribe_put_time(scribe, (uint64_t)batch->times_ns[at], out);
}

void scribe_put_lines(struct scribe *scribe, const struct workload_batch *batch, struct bytes *out)
{
    char *at = (char *)bytes_add(out, batch->count * scribe->row_size_max);

    if (at == NULL)
        return;
    if (scribe->workload->kind == WORKLOAD_METRICS) {
        for (uint32_t i = 0; i < batch->count; i++)
            at = put_metric_line(scribe, batch, i, at);
    } else if (plan_is_sparse(scribe->workload->kind)) {
        for (uint32_t i = 0; i < batch->count; i++)
            at = put_sparse_line(scribe, batch, i, at);
    } else {
        for (uint32_t i = 0; i < batch->count; i++)
            at = scribe_put_values(scribe, batch, i,
                                   scribe_put_series(scribe, batch->series[i], at));
    }
    out->size = (size_t)(at - (char *)out->data);
}
