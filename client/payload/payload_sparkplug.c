#include "client/payload/payload_sparkplug.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/parse/epoch.h"
#include "client/payload/sparkplug.h"
#include "storage/base/log_line.h"

enum { LOG_EVERY_MS = 60000 };

struct metric {
    struct sparkplug_metric is;
    struct protobuf_field value; /* Key 0: it has none. */
    uint64_t time;
    bool is_null, is_transient;
};

/* What a first pass finds in a message. */
struct summary {
    struct payload_time time;
    uint64_t session;
    uint32_t count; /* Of metrics. */
};

/* ---- Reading ------------------------------------------------------------------------------- */

/* False: it is corrupt. */
static bool read_metric(struct slice bytes, struct metric *metric)
{
    struct reader reader = protobuf_on(bytes);
    struct protobuf_field field;

    *metric = (struct metric){.is.name = {"", 0}};
    while (protobuf_next(&reader, &field)) {
        switch (field.key) {
        case SPARKPLUG_METRIC_NAME:
            metric->is.name = field.bytes;
            break;
        case SPARKPLUG_METRIC_ALIAS:
            metric->is.alias = field.number;
            metric->is.has_alias = true;
            break;
        case SPARKPLUG_METRIC_TIME:
            metric->time = field.number;
            break;
        case SPARKPLUG_METRIC_TYPE:
            metric->is.type = (uint32_t)field.number;
            break;
        case SPARKPLUG_METRIC_IS_TRANSIENT:
            metric->is_transient = field.number != 0;
            break;
        case SPARKPLUG_METRIC_IS_NULL:
            metric->is_null = field.number != 0;
            break;
        default:
            if (field.key >= SPARKPLUG_METRIC_INT && field.key <= SPARKPLUG_METRIC_EXTENSION)
                metric->value = field;
        }
    }
    return !reader.bad;
}

/* For a message that summarize() has accepted. */
static bool next_metric(struct reader *reader, struct metric *metric)
{
    struct protobuf_field field;

    while (protobuf_next(reader, &field)) {
        if (field.key == SPARKPLUG_PAYLOAD_METRIC)
            return read_metric(field.bytes, metric);
    }
    return false;
}

/* The specification says milliseconds, but devices with other units or an unset clock exist. */
static struct payload_time time_of(uint64_t number, struct payload_time otherwise)
{
    int64_t unit_ns = number <= INT64_MAX ? epoch_likely_unit((int64_t)number) : 0;

    return unit_ns > 0 ? (struct payload_time){.ns = (int64_t)number * unit_ns, .is_own = true}
                       : otherwise;
}

static enum err summarize(struct slice bytes, struct summary *summary)
{
    struct reader reader = protobuf_on(bytes);
    struct protobuf_field field;
    struct metric metric;

    *summary = (struct summary){.session = SPARKPLUG_NO_SESSION};
    while (protobuf_next(&reader, &field)) {
        if (field.key == SPARKPLUG_PAYLOAD_TIME)
            summary->time = time_of(field.number, summary->time);
        if (field.key == SPARKPLUG_PAYLOAD_UUID &&
            slice_equal(field.bytes, PAYLOAD_TEXT("SPBV1.0_COMPRESSED")))
            return err_set(ERR_INVALID, "Sparkplug: compressed payloads are not supported; turn "
                                        "compression off in the edge node");
        if (field.key != SPARKPLUG_PAYLOAD_METRIC)
            continue;
        if (++summary->count > PAYLOAD_VALUES_MAX)
            return err_set(ERR_LIMIT, "Sparkplug: it has more than %d metrics", PAYLOAD_VALUES_MAX);
        if (!read_metric(field.bytes, &metric))
            return err_set(ERR_INVALID, "Sparkplug: metric %u is corrupt", summary->count);
        if (slice_equal(metric.is.name, PAYLOAD_TEXT("bdSeq")))
            summary->session = metric.value.number;
    }
    if (reader.bad)
        return err_set(ERR_INVALID, "Sparkplug: the payload is not valid Protocol Buffers");
    return ERR_OK;
}

/* ---- Values -------------------------------------------------------------------------------- */

static bool begins(struct slice text, struct slice start)
{
    return text.size >= start.size && memcmp(text.data, start.data, start.size) == 0;
}

static bool is_control(struct slice name)
{
    return slice_equal(name, PAYLOAD_TEXT("bdSeq")) ||
           begins(name, PAYLOAD_TEXT("Node Control/")) ||
           begins(name, PAYLOAD_TEXT("Device Control/"));
}

static bool is_integer(const struct metric *metric)
{
    return metric->value.key == SPARKPLUG_METRIC_INT || metric->value.key == SPARKPLUG_METRIC_LONG;
}

/* Senders extend the sign of a narrow integer to 32 bits, to 64 or not at all, and put UInt32 into
 * either field. So only the bits of the type count. */
static uint64_t extend(uint64_t bits, uint32_t type)
{
    static const uint8_t widths[] = {
        [SPARKPLUG_INT8] = 8,  [SPARKPLUG_INT16] = 16,  [SPARKPLUG_INT32] = 32,
        [SPARKPLUG_UINT8] = 8, [SPARKPLUG_UINT16] = 16, [SPARKPLUG_UINT32] = 32};
    uint64_t sign;

    if (type >= sizeof widths || widths[type] == 0)
        return bits;
    sign = UINT64_C(1) << (widths[type] - 1);
    bits &= 2 * sign - 1;
    return type <= SPARKPLUG_INT32 ? (bits ^ sign) - sign : bits;
}

/* Returns why the value cannot be stored, or NULL. */
static const char *read_value(const struct metric *metric, struct line_field *field)
{
    uint32_t narrow = (uint32_t)metric->value.number;
    float single;

    *field = (struct line_field){.name = metric->is.name, .bits = metric->value.number};
    if (encoding_valid(field->name) != field->name.size)
        return "its name is not UTF-8";
    switch (metric->value.key) {
    case SPARKPLUG_METRIC_INT:
    case SPARKPLUG_METRIC_LONG:
        field->type = metric->is.type == SPARKPLUG_UINT64 ? FIELD_UINT : FIELD_INT;
        field->bits = extend(field->bits, metric->is.type);
        return NULL;
    case SPARKPLUG_METRIC_FLOAT:
        memcpy(&single, &narrow, sizeof single);
        field->type = FIELD_FLOAT;
        field->bits = float_to_bits(payload_build_widen(single));
        return NULL;
    case SPARKPLUG_METRIC_DOUBLE:
        field->type = FIELD_FLOAT;
        return NULL;
    case SPARKPLUG_METRIC_BOOLEAN:
        field->type = FIELD_BOOL;
        field->bits = field->bits != 0;
        return NULL;
    case SPARKPLUG_METRIC_STRING:
        field->type = FIELD_STRING;
        field->text = metric->value.bytes;
        return encoding_valid(field->text) == field->text.size ? NULL : "it is not UTF-8";
    default:
        return "it is not a scalar";
    }
}

static enum err add_metric(struct payload *payload, const struct metric *metric,
                           struct payload_time time)
{
    struct line_field field;
    const char *fault;
    uint32_t row = 0;
    enum err err;

    fault = is_control(metric->is.name)                 ? "it is part of the protocol"
            : metric->is_transient                      ? "it is transient"
            : metric->is_null || metric->value.key == 0 ? "it has no value"
                                                        : NULL;
    if (fault != NULL) {
        payload_build_note(payload, metric->is.name, fault);
        return ERR_OK;
    }
    if ((fault = read_value(metric, &field)) != NULL) {
        payload_build_leave_out(payload, metric->is.name, fault);
        return ERR_OK;
    }
    err = payload_build_shared_row(payload, time_of(metric->time, time), &row);
    return err == ERR_OK ? payload_build_value(payload, row, &field) : err;
}

/* Add the name and the type from the birth, which may be NULL. False: the metric is left out. */
static bool complete(struct payload *payload, const struct sparkplug_birth *birth,
                     struct metric *metric)
{
    bool has_name = metric->is.name.size > 0;
    const struct sparkplug_metric *known;
    char alias[32];

    if (has_name && (metric->is.type != SPARKPLUG_UNKNOWN || !is_integer(metric) ||
                     is_control(metric->is.name)))
        return true;
    known = birth != NULL ? sparkplug_find(birth, &metric->is) : NULL;
    if (known != NULL) {
        metric->is.name = known->name;
        if (metric->is.type == SPARKPLUG_UNKNOWN)
            metric->is.type = known->type;
        if (metric->is.type != SPARKPLUG_UNKNOWN || !is_integer(metric))
            return true;
    }
    if (metric->is.name.size > 0) {
        payload_build_leave_out(payload, metric->is.name, "no birth has given its type");
    } else {
        (void)snprintf(alias, sizeof alias, "alias %" PRIu64, metric->is.alias);
        payload_build_leave_out(payload, slice_from_text(metric->is.has_alias ? alias : ""),
                                "no birth has given its name");
    }
    return false;
}

/* ---- Messages ------------------------------------------------------------------------------ */

static enum err set_series(struct payload *payload, const struct sparkplug_topic *topic)
{
    enum err err = payload_build_tag(payload, PAYLOAD_TEXT("group"), topic->group);

    if (err == ERR_OK)
        err = payload_build_tag(payload, PAYLOAD_TEXT("node"), topic->node);
    if (err == ERR_OK)
        err = payload_build_tag(payload, PAYLOAD_TEXT("device"), topic->device);
    if (!payload->has_table)
        payload->table = PAYLOAD_TEXT("sparkplug");
    return err == ERR_OK ? payload_build_series(payload) : err;
}

static enum err add_metrics(struct payload *payload, const struct sparkplug_topic *topic,
                            struct payload_time time)
{
    struct sparkplug *source = topic->kind == SPARKPLUG_DATA ? payload->message->sparkplug : NULL;
    const struct sparkplug_birth *birth = source != NULL ? sparkplug_birth(source, topic) : NULL;
    struct reader reader = protobuf_on(payload->message->bytes);
    struct metric metric;
    bool has_missed = false;
    enum err err = ERR_OK;

    while (err == ERR_OK && next_metric(&reader, &metric)) {
        if (complete(payload, birth, &metric))
            err = add_metric(payload, &metric, time);
        else
            has_missed = true;
    }
    if (has_missed && source != NULL)
        sparkplug_miss(source, topic);
    return err;
}

static enum err remember(struct payload *payload, const struct sparkplug_topic *topic,
                         const struct summary *summary)
{
    struct reader reader = protobuf_on(payload->message->bytes);
    struct sparkplug_metric *metrics;
    struct metric metric;
    uint32_t count = 0;
    void *memory = NULL;
    enum err err = payload_build_alloc(payload, summary->count * sizeof *metrics, &memory);

    if (err != ERR_OK)
        return err;
    metrics = memory;
    while (next_metric(&reader, &metric)) {
        if (metric.is.name.size > 0)
            metrics[count++] = metric.is;
    }
    err = sparkplug_remember(payload->message->sparkplug, topic, summary->session, metrics, count);
    if (err != ERR_LIMIT)
        return err;
    log_every(LOG_EVERY_MS, LOG_WARN,
              "mqtt: a birth was not remembered, so its aliases are unknown: %s; raise "
              "limits.inflight_bytes",
              err_detail());
    return ERR_OK;
}

enum err payload_sparkplug_rows(struct payload *payload)
{
    struct sparkplug_topic topic = sparkplug_topic(payload->message->topic);
    struct sparkplug *source = payload->message->sparkplug;
    struct summary summary;
    enum err err;

    if (topic.kind == SPARKPLUG_FOREIGN)
        return err_set(ERR_INVALID, "Sparkplug: expected a topic such as spBv1.0/GROUP/NDATA/NODE "
                                    "or spBv1.0/GROUP/DDATA/NODE/DEVICE");
    err = summarize(payload->message->bytes, &summary);
    /* Even a birth that is rejected may have given the old aliases to other metrics. */
    if (source != NULL && topic.kind != SPARKPLUG_DATA)
        sparkplug_forget(source, &topic,
                         topic.kind == SPARKPLUG_DEATH ? summary.session : SPARKPLUG_NO_SESSION);
    if (err != ERR_OK || topic.kind == SPARKPLUG_DEATH)
        return err;
    err = set_series(payload, &topic);
    if (err == ERR_OK && source != NULL && topic.kind == SPARKPLUG_BIRTH)
        err = remember(payload, &topic, &summary);
    return err == ERR_OK ? add_metrics(payload, &topic, summary.time) : err;
}
