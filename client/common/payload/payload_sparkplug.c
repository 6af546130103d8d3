#include "client/common/payload/payload_sparkplug.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "client/common/payload/sparkplug.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "storage/text/epoch.h"

enum {
    LOG_EVERY_MS = 60000,
    /* The specification has only 0 (bad), 192 (good) and 500 (stale). Edge nodes also pass on the
     * codes of OPC DA, in which the low six bits of a good one give details. */
    QUALITY_GOOD = 192,
    QUALITY_GOOD_MAX = 255,
    QUALITY_STALE = 500,
};

struct metric {
    struct sparkplug_metric is;
    struct protobuf_field value; /* Key 0: it has none. */
    struct slice properties;
    uint64_t time;
    bool is_null, is_transient;
};

/* What a first pass finds in a message. */
struct summary {
    struct payload_time time;
    uint64_t session;
    uint32_t count; /* Of metrics, with the members of templates. */
};

/* What the payload, or an instance of a template, passes on to its metrics. */
struct parent {
    struct slice name; /* Empty for the payload. */
    struct payload_time time;
    uint32_t quality;
    unsigned depth;
};

/* The second pass. */
struct walk {
    struct payload *payload;
    const struct sparkplug_birth *birth; /* For data; may be NULL. */
    struct sparkplug_metric *named;      /* For a birth: its metrics so far. Otherwise NULL. */
    uint32_t named_count;
    bool has_missed; /* A value is lost for lack of a birth. */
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
        case SPARKPLUG_METRIC_PROPERTIES:
            metric->properties = field.bytes;
            break;
        default:
            if (field.key >= SPARKPLUG_METRIC_INT && field.key <= SPARKPLUG_METRIC_EXTENSION)
                metric->value = field;
        }
    }
    return !reader.bad;
}

static_assert(SPARKPLUG_TEMPLATE_METRIC == SPARKPLUG_PAYLOAD_METRIC, "next_metric() reads both");

/* False: the payload or the template has ended, or the metric is corrupt. */
static bool next_metric(struct reader *reader, struct metric *metric)
{
    struct protobuf_field field;

    while (protobuf_next(reader, &field)) {
        if (field.key == SPARKPLUG_PAYLOAD_METRIC)
            return read_metric(field.bytes, metric);
    }
    return false;
}

/* False: the template, or one of its own members, is corrupt. */
static bool read_template(struct slice bytes, bool *ret_is_definition)
{
    struct reader reader = protobuf_on(bytes);
    struct protobuf_field field;
    struct metric member;

    *ret_is_definition = false;
    while (protobuf_next(&reader, &field)) {
        if (field.key == SPARKPLUG_TEMPLATE_IS_DEFINITION)
            *ret_is_definition = field.number != 0;
        if (field.key == SPARKPLUG_TEMPLATE_METRIC && !read_metric(field.bytes, &member))
            return false;
    }
    return !reader.bad;
}

/* Count the members of an instance, and theirs. */
static uint32_t count_members(const struct metric *metric, unsigned depth)
{
    struct reader reader = protobuf_on(metric->value.bytes);
    struct metric member;
    uint32_t count = 0;
    bool is_definition;

    if (metric->value.key != SPARKPLUG_METRIC_TEMPLATE || depth == PAYLOAD_SPARKPLUG_DEPTH_MAX ||
        !read_template(metric->value.bytes, &is_definition) || is_definition)
        return 0;
    while (next_metric(&reader, &member))
        count += 1 + count_members(&member, depth + 1);
    return count;
}

/* Leaves `quality` as it is if the properties have none. False: they are corrupt. */
static bool read_quality(struct slice properties, uint32_t *quality)
{
    struct reader reader = protobuf_on(properties), values = reader, value;
    struct protobuf_field field, found;

    /* Keys and values are two lists, which a sender may interleave or not. */
    while (protobuf_next(&reader, &field)) {
        if (field.key != SPARKPLUG_PROPERTIES_KEY)
            continue;
        do {
            found.key = 0;
        } while (protobuf_next(&values, &found) && found.key != SPARKPLUG_PROPERTIES_VALUE);
        if (!slice_equal(field.bytes, PAYLOAD_TEXT("Quality")))
            continue;
        if (values.bad || found.key != SPARKPLUG_PROPERTIES_VALUE)
            return false;
        for (value = protobuf_on(found.bytes); protobuf_next(&value, &field);) {
            if (field.key == SPARKPLUG_PROPERTY_INT || field.key == SPARKPLUG_PROPERTY_LONG)
                *quality = (uint32_t)field.number;
        }
        return !value.bad;
    }
    return !reader.bad;
}

/* The specification says milliseconds, but devices with other units or an unset clock exist. For
 * lack of a better time, an unset one is passed on, so that payload_finish.h accounts for it. */
static struct payload_time time_of(const struct payload_mapping *rule, uint64_t number,
                                   struct payload_time otherwise)
{
    int64_t unit_ns = number <= INT64_MAX ? epoch_likely_unit((int64_t)number) : 0;

    if (unit_ns == 0 && number > 0 && number <= INT64_MAX / 1000000 && !rule->trusts_time &&
        epoch_likely_unit(otherwise.ns) != 1)
        unit_ns = 1000000;
    return unit_ns > 0 ? (struct payload_time){.ns = (int64_t)number * unit_ns, .is_own = true}
                       : otherwise;
}

static enum err summarize(const struct payload_mapping *rule, struct slice bytes,
                          bool reads_templates, struct summary *summary)
{
    struct reader reader = protobuf_on(bytes);
    struct protobuf_field field;
    struct metric metric;

    *summary = (struct summary){.session = SPARKPLUG_NO_SESSION};
    while (protobuf_next(&reader, &field)) {
        if (field.key == SPARKPLUG_PAYLOAD_TIME)
            summary->time = time_of(rule, field.number, summary->time);
        if (field.key == SPARKPLUG_PAYLOAD_UUID &&
            slice_equal(field.bytes, PAYLOAD_TEXT("SPBV1.0_COMPRESSED")))
            return err_set(ERR_INVALID, "Sparkplug: compressed payloads are not supported; turn "
                                        "compression off in the edge node");
        if (field.key != SPARKPLUG_PAYLOAD_METRIC)
            continue;
        if (!read_metric(field.bytes, &metric))
            return err_set(ERR_INVALID, "Sparkplug: metric %u is corrupt", summary->count + 1);
        summary->count += 1 + (reads_templates ? count_members(&metric, 0) : 0);
        if (summary->count > PAYLOAD_VALUES_MAX)
            return err_set(ERR_LIMIT, "Sparkplug: it has more than %d metrics", PAYLOAD_VALUES_MAX);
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

/* False: it is not a scalar. */
static bool read_value(const struct metric *metric, struct line_field *field)
{
    uint32_t narrow = (uint32_t)metric->value.number;
    float single;

    *field = (struct line_field){.name = metric->is.name, .bits = metric->value.number};
    switch (metric->value.key) {
    case SPARKPLUG_METRIC_INT:
    case SPARKPLUG_METRIC_LONG:
        field->type = metric->is.type == SPARKPLUG_UINT64 ? FIELD_UINT : FIELD_INT;
        field->bits = extend(field->bits, metric->is.type);
        return true;
    case SPARKPLUG_METRIC_FLOAT:
        memcpy(&single, &narrow, sizeof single);
        field->type = FIELD_FLOAT;
        field->bits = float_to_bits(payload_build_widen(single));
        return true;
    case SPARKPLUG_METRIC_DOUBLE:
        field->type = FIELD_FLOAT;
        return true;
    case SPARKPLUG_METRIC_BOOLEAN:
        field->type = FIELD_BOOL;
        field->bits = field->bits != 0;
        return true;
    case SPARKPLUG_METRIC_STRING:
        field->type = FIELD_STRING;
        field->text = metric->value.bytes;
        return true;
    default:
        return false;
    }
}

static enum err add_scalar(struct payload *payload, const struct metric *metric,
                           const struct parent *own)
{
    struct line_field field;
    uint32_t row = 0;
    enum err err = ERR_OK;

    if (own->quality < QUALITY_GOOD || own->quality > QUALITY_GOOD_MAX) {
        payload_build_bad_quality(payload, metric->is.name,
                                  own->quality == QUALITY_STALE ? "its quality is stale"
                                                                : "its quality is bad");
        return ERR_OK;
    }
    if (!read_value(metric, &field)) {
        payload_build_leave_out(payload, metric->is.name, "it is not a scalar");
        return ERR_OK;
    }
    if (field.type == FIELD_STRING)
        err = payload_build_utf8(payload, &field.text);
    if (err == ERR_OK)
        err = payload_build_shared_row(payload, own->time, &row);
    return err == ERR_OK ? payload_build_value(payload, row, &field) : err;
}

/* ---- Metrics ------------------------------------------------------------------------------- */

static bool disables(const struct payload *payload, enum payload_disabled feature)
{
    return (payload->rule->disabled & feature) != 0;
}

/* Whether a metric that an alias has named can be the one that was sent inside `parent`. */
static bool belongs_to(const struct sparkplug_metric *known, const struct parent *parent)
{
    return parent->depth == 0 ||
           (known->is_member && known->name.size > parent->name.size &&
            begins(known->name, parent->name) && known->name.data[parent->name.size] == '/');
}

/* Add the name and the type from the birth. False: the metric is left out. */
static bool complete(const struct walk *walk, const struct parent *parent, struct metric *metric)
{
    bool has_name = metric->is.name.size > 0;
    const struct sparkplug_metric *known;
    char alias[32];

    if (has_name && (metric->is.type != SPARKPLUG_UNKNOWN || !is_integer(metric) ||
                     is_control(metric->is.name)))
        return true;
    known = walk->birth != NULL ? sparkplug_find(walk->birth, &metric->is) : NULL;
    if (known != NULL && (has_name || belongs_to(known, parent))) {
        metric->is.name = known->name;
        if (metric->is.type == SPARKPLUG_UNKNOWN)
            metric->is.type = known->type;
        if (metric->is.type != SPARKPLUG_UNKNOWN || !is_integer(metric))
            return true;
    }
    if (metric->is.name.size > 0) {
        payload_build_leave_out(walk->payload, metric->is.name, PAYLOAD_SPARKPLUG_NO_BIRTH "type");
    } else {
        (void)snprintf(alias, sizeof alias, "alias %" PRIu64, metric->is.alias);
        payload_build_leave_out(walk->payload, slice_from_text(metric->is.has_alias ? alias : ""),
                                PAYLOAD_SPARKPLUG_NO_BIRTH "name");
    }
    return false;
}

/* Give a metric that was sent with a name that of its field, and note it if this is a birth. */
static enum err take_name(struct walk *walk, const struct parent *parent, struct metric *metric)
{
    enum err err = payload_build_utf8(walk->payload, &metric->is.name);

    metric->is.is_member = parent->depth > 0;
    if (err == ERR_OK && metric->is.is_member)
        err = payload_build_join(walk->payload, parent->name, PAYLOAD_TEXT("/"), metric->is.name,
                                 &metric->is.name);
    if (err == ERR_OK && walk->named != NULL)
        walk->named[walk->named_count++] = metric->is;
    return err;
}

static enum err add_metrics(struct walk *walk, struct slice bytes, const struct parent *parent);

static enum err add_template(struct walk *walk, struct slice bytes, const struct parent *own)
{
    bool is_definition;

    if (own->depth > PAYLOAD_SPARKPLUG_DEPTH_MAX)
        payload_build_leave_out(walk->payload, own->name, "its templates are nested too deeply");
    else if (!read_template(bytes, &is_definition))
        payload_build_leave_out(walk->payload, own->name, "its template is corrupt");
    else if (is_definition)
        payload_build_note(walk->payload, own->name, "it is the definition of a template");
    else
        return add_metrics(walk, bytes, own);
    return ERR_OK;
}

static enum err add_metric(struct walk *walk, const struct parent *parent,
                           const struct metric *metric)
{
    struct payload *payload = walk->payload;
    struct parent own = {metric->is.name, parent->time, parent->quality, parent->depth + 1};
    const char *omitted = is_control(own.name)                        ? "it is part of the protocol"
                          : metric->is_transient                      ? "it is transient"
                          : metric->is_null || metric->value.key == 0 ? "it has no value"
                                                                      : NULL;

    if (omitted != NULL) {
        payload_build_note(payload, own.name, omitted);
        return ERR_OK;
    }
    if (metric->properties.size > 0 && !disables(payload, PAYLOAD_NO_QUALITY) &&
        !read_quality(metric->properties, &own.quality)) {
        payload_build_leave_out(payload, own.name, "its properties are corrupt");
        return ERR_OK;
    }
    own.time = time_of(payload->rule, metric->time, parent->time);
    if (metric->value.key == SPARKPLUG_METRIC_TEMPLATE && !disables(payload, PAYLOAD_NO_TEMPLATES))
        return add_template(walk, metric->value.bytes, &own);
    return add_scalar(payload, metric, &own);
}

/* `bytes` is a payload that summarize() has accepted, or a template that read_template() has. */
static enum err add_metrics(struct walk *walk, struct slice bytes, const struct parent *parent)
{
    struct reader reader = protobuf_on(bytes);
    struct metric metric;
    enum err err = ERR_OK;

    while (err == ERR_OK && next_metric(&reader, &metric)) {
        if (metric.is.name.size > 0 && (err = take_name(walk, parent, &metric)) != ERR_OK)
            break;
        if (complete(walk, parent, &metric))
            err = add_metric(walk, parent, &metric);
        else
            walk->has_missed = true;
    }
    return err;
}

/* ---- Births and deaths --------------------------------------------------------------------- */

static enum err set_device(struct payload *payload, struct slice device)
{
    enum err err = payload_build_tag(payload, PAYLOAD_TEXT("device"), device);

    return err == ERR_OK ? payload_build_series(payload) : err;
}

static enum err add_online(struct payload *payload, struct slice device, bool is_online)
{
    struct line_field field = {
        .name = PAYLOAD_SLICE("online"), .type = FIELD_BOOL, .bits = is_online};
    uint32_t row = 0;
    enum err err = set_device(payload, device);

    if (err == ERR_OK)
        err = payload_build_row(payload, (struct payload_time){0}, &row);
    return err == ERR_OK ? payload_build_value(payload, row, &field) : err;
}

static enum err add_offline(void *payload, struct slice device)
{
    struct slice copy;
    enum err err = payload_build_join(payload, device, PAYLOAD_TEXT(""), PAYLOAD_TEXT(""), &copy);

    return err == ERR_OK ? add_online(payload, copy, false) : err;
}

static enum err add_state(struct payload *payload, const struct sparkplug_topic *topic)
{
    struct sparkplug *source = payload->message->sparkplug;
    enum err err;

    if (disables(payload, PAYLOAD_NO_STATE))
        return ERR_OK;
    err = payload_build_join(payload, payload->table, PAYLOAD_TEXT("_state"), PAYLOAD_TEXT(""),
                             &payload->table);
    if (err == ERR_OK)
        err = add_online(payload, topic->device, topic->kind == SPARKPLUG_BIRTH);
    if (err == ERR_OK && source != NULL && topic->kind == SPARKPLUG_DEATH &&
        topic->device.size == 0)
        err = sparkplug_each_device(source, topic, add_offline, payload);
    return err;
}

static enum err remember(const struct walk *walk, const struct sparkplug_topic *topic,
                         uint64_t session)
{
    struct sparkplug *source = walk->payload->message->sparkplug;
    enum err err = sparkplug_remember(source, topic, session, walk->named, walk->named_count);

    if (err != ERR_LIMIT)
        return err;
    log_every(LOG_EVERY_MS, LOG_WARN,
              "mqtt: a birth was not remembered, so its aliases are unknown: %s; raise "
              "limits.inflight_bytes",
              err_detail());
    sparkplug_refuse(source, topic);
    return ERR_OK;
}

/* ---- Messages ------------------------------------------------------------------------------ */

static enum err add_payload(struct walk *walk, const struct sparkplug_topic *topic,
                            const struct summary *summary)
{
    struct parent root = {.time = summary->time, .quality = QUALITY_GOOD};
    enum err err = set_device(walk->payload, topic->device);

    return err == ERR_OK ? add_metrics(walk, walk->payload->message->bytes, &root) : err;
}

static enum err add_birth(struct payload *payload, const struct sparkplug_topic *topic,
                          const struct summary *summary)
{
    struct walk walk = {.payload = payload};
    void *memory = NULL;
    enum err err = ERR_OK;

    if (payload->message->sparkplug != NULL)
        err = payload_build_alloc(payload, summary->count * sizeof *walk.named, &memory);
    walk.named = memory;
    if (err == ERR_OK)
        err = add_payload(&walk, topic, summary);
    CHECK(walk.named_count <= summary->count);
    if (err == ERR_OK && walk.named != NULL)
        err = remember(&walk, topic, summary->session);
    return err == ERR_OK ? add_state(payload, topic) : err;
}

static enum err add_data(struct payload *payload, const struct sparkplug_topic *topic,
                         const struct summary *summary)
{
    struct sparkplug *source = payload->message->sparkplug;
    struct walk walk = {.payload = payload,
                        .birth = source != NULL ? sparkplug_data(source, topic) : NULL};
    enum err err = add_payload(&walk, topic, summary);

    if (walk.has_missed && source != NULL)
        sparkplug_miss(source, topic);
    return err;
}

static enum err set_node(struct payload *payload, const struct sparkplug_topic *topic)
{
    enum err err = payload_build_tag(payload, PAYLOAD_TEXT("group"), topic->group);

    if (!payload->has_table)
        payload->table = PAYLOAD_TEXT("sparkplug");
    return err == ERR_OK ? payload_build_tag(payload, PAYLOAD_TEXT("node"), topic->node) : err;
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
    /* Even a birth that is rejected may have given the old aliases to other metrics. */
    if (source != NULL && topic.kind == SPARKPLUG_BIRTH)
        sparkplug_forget(source, &topic);
    err = summarize(payload->rule, payload->message->bytes,
                    !disables(payload, PAYLOAD_NO_TEMPLATES), &summary);
    if (source != NULL && topic.kind == SPARKPLUG_DEATH &&
        !sparkplug_die(source, &topic, summary.session)) {
        payload_build_remark(payload, "the death is ignored", "its bdSeq is not that of the birth");
        return err;
    }
    if (err == ERR_OK)
        err = set_node(payload, &topic);
    if (err == ERR_OK)
        err = topic.kind == SPARKPLUG_DATA    ? add_data(payload, &topic, &summary)
              : topic.kind == SPARKPLUG_BIRTH ? add_birth(payload, &topic, &summary)
                                              : add_state(payload, &topic);
    if (err == ERR_LIMIT && source != NULL && topic.kind == SPARKPLUG_BIRTH)
        sparkplug_refuse(source, &topic);
    return err;
}

bool payload_sparkplug_minds_gaps(const struct payload_rules *rules, struct slice topic)
{
    return (payload_rules_match(rules, topic, PAYLOAD_TEXT(""))->disabled & PAYLOAD_NO_SEQUENCE) ==
           0;
}
