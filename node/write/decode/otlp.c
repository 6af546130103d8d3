#include "node/write/decode/otlp.h"

#include "node/write/decode/otlp_name.h"
#include "node/write/decode/protobuf_fields.h"
#include "storage/base/clk.h"

enum {
    REQUEST_RESOURCES = PROTOBUF_BYTES(1),
    RESOURCES_RESOURCE = PROTOBUF_BYTES(1),
    RESOURCES_SCOPE = PROTOBUF_BYTES(2),
    RESOURCE_ATTRIBUTE = PROTOBUF_BYTES(1),
    SCOPE_IDENTITY = PROTOBUF_BYTES(1),
    IDENTITY_NAME = PROTOBUF_BYTES(1),
    IDENTITY_VERSION = PROTOBUF_BYTES(2),
    SCOPE_METRIC = PROTOBUF_BYTES(2),
    METRIC_NAME = PROTOBUF_BYTES(1),
    METRIC_UNIT = PROTOBUF_BYTES(3),
    DATA_POINT = PROTOBUF_BYTES(1),
    DATA_TEMPORALITY = PROTOBUF_VARINT(2),
    DATA_IS_MONOTONIC = PROTOBUF_VARINT(3),
};

enum { DELTA = 1, CUMULATIVE = 2 };

static uint64_t hash_two(uint64_t first, uint64_t second)
{
    uint64_t parts[] = {first, second};

    return key_hash(parts, sizeof parts);
}

static uint64_t hash_texts(struct slice first, struct slice second)
{
    return hash_two(key_hash(first.data, first.size), key_hash(second.data, second.size));
}

/* ---- Checking the structure ---------------------------------------------------------------- */

static bool is_data(uint64_t key)
{
    return key == PROTOBUF_BYTES(OTLP_GAUGE) || key == PROTOBUF_BYTES(OTLP_SUM) ||
           key == PROTOBUF_BYTES(OTLP_HISTOGRAM) || key == PROTOBUF_BYTES(OTLP_EXPONENTIAL) ||
           key == PROTOBUF_BYTES(OTLP_SUMMARY);
}

enum level { REQUEST, RESOURCES, SCOPE, METRIC, DATA };

static enum err check_level(struct slice message, enum level level)
{
    static const char *const names[] = {"the request", "a resource", "a scope", "a metric",
                                        "a list of data points"};
    static const uint8_t children[] = {REQUEST_RESOURCES, RESOURCES_SCOPE, SCOPE_METRIC};
    struct reader rest = protobuf_on(message);
    struct protobuf_field field;
    bool has_child = false;

    while (protobuf_next(&rest, &field)) {
        if (level == DATA || !(level == METRIC ? is_data(field.key) : field.key == children[level]))
            continue;
        if (level == METRIC && has_child) /* The points of one would be lost unnoticed. */
            return err_set(ERR_INVALID, "a metric has more than one list of data points");
        has_child = true;
        if (check_level(field.bytes, level + 1) != ERR_OK)
            return ERR_INVALID;
    }
    if (rest.bad)
        return err_set(ERR_INVALID, "%s is not valid OTLP protobuf, or is truncated", names[level]);
    return ERR_OK;
}

enum err otlp_check(struct slice message)
{
    return check_level(message, REQUEST);
}

void otlp_init(struct otlp *otlp, struct slice message, const char *promote, const char *ranges)
{
    otlp->resources = protobuf_on(message);
    otlp->scopes = otlp->metrics = otlp->points = (struct reader){0};
    otlp->promote = promote;
    otlp->ranges = ranges;
    otlp->info.count = 0;
    otlp->info.is_due = false;
    otlp->time_ns = -1;
}

/* ---- Resources ----------------------------------------------------------------------------- */

static bool is_identity(struct slice key)
{
    return slice_is(key, "service.name") || slice_is(key, "service.namespace") ||
           slice_is(key, "service.instance.id");
}

/* The text of an attribute, which is empty if the attribute is absent. */
static enum err find_text(const struct otlp_attributes *attributes, const char *key,
                          struct otlp_labels *labels, struct slice *ret_text)
{
    for (uint32_t i = 0; i < attributes->count; i++) {
        if (slice_is(attributes->items[i].name, key))
            return otlp_labels_value(labels, attributes->items[i].value, ret_text);
    }
    *ret_text = (struct slice){"", 0};
    return ERR_OK;
}

static enum err read_identity(struct otlp *otlp, const struct otlp_attributes *attributes)
{
    struct otlp_labels *labels = &otlp->resource.labels;
    struct slice job = {0}, space = {0}, instance = {0};
    enum err err = find_text(attributes, "service.name", labels, &job);

    if (err == ERR_OK)
        err = find_text(attributes, "service.namespace", labels, &space);
    if (err == ERR_OK && job.size > 0 && space.size > 0)
        err = otlp_labels_join(labels, space, '/', job, &job);
    if (err == ERR_OK)
        err = find_text(attributes, "service.instance.id", labels, &instance);
    /* Without an instance, the series of two machines would overwrite each other. */
    if (err == ERR_OK && instance.size == 0)
        err = find_text(attributes, "host.name", labels, &instance);
    otlp->resource.identity[0] = (struct tag){slice_from_text("job"), job};
    otlp->resource.identity[1] = (struct tag){slice_from_text("instance"), instance};
    return err;
}

static enum err read_resource(struct otlp *otlp)
{
    struct otlp_attributes all, promoted;
    enum err err = otlp_labels_attributes(otlp->resource.message, RESOURCE_ATTRIBUTE, &all);

    promoted.count = 0;
    otlp->resource.hash = 0;
    for (uint32_t i = 0; i < all.count; i++) {
        otlp->resource.hash += hash_texts(all.items[i].name, all.items[i].value);
        if (metric_name_is_plain(otlp->promote, all.items[i].name))
            promoted.items[promoted.count++] = all.items[i];
    }
    if (err == ERR_OK)
        err = otlp_labels_convert(&otlp->resource.labels, &promoted);
    if (err == ERR_OK)
        err = read_identity(otlp, &all);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "the resource");
}

static void begin_resource(struct otlp *otlp, struct slice message)
{
    struct reader rest = protobuf_on(message);
    enum err err;

    otlp->scopes = rest;
    if (!protobuf_fields_next(&rest, RESOURCES_RESOURCE, &otlp->resource.message))
        otlp->resource.message = (struct slice){"", 0};
    otlp->resource.error.code = ERR_OK;
    otlp->info.is_empty = false;
    if ((err = read_resource(otlp)) != ERR_OK)
        err_save(&otlp->resource.error, err);
}

/* Add the resource's identity to the labels, and give them to the point. */
static enum err finish_labels(const struct otlp *otlp, struct otlp_labels *labels,
                              struct classic_point *point)
{
    enum err err = otlp_labels_reserve(labels, slice_from_text("__name__"));

    for (uint32_t i = 0; i < 2 && err == ERR_OK; i++) {
        if (otlp->resource.identity[i].value.size > 0)
            err = otlp_labels_impose(labels, otlp->resource.identity[i]);
    }
    for (uint32_t i = 0; i < labels->count && err == ERR_OK; i++)
        err = classic_point_label(point, labels->items[i]);
    return err;
}

/* ---- target_info --------------------------------------------------------------------------- */

static void note_time(struct otlp *otlp, int64_t time_ns)
{
    const int64_t minute_ns = 60 * (int64_t)NS_PER_S;
    int64_t start_ns = time_ns - time_ns % minute_ns;

    for (uint32_t i = otlp->info.count; i-- > 0;) {
        struct otlp_minute *minute = &otlp->info.minutes[i];

        if (minute->first_ns >= start_ns && minute->first_ns - start_ns < minute_ns) {
            minute->first_ns = time_ns < minute->first_ns ? time_ns : minute->first_ns;
            minute->last_ns = time_ns > minute->last_ns ? time_ns : minute->last_ns;
            return;
        }
    }
    otlp->info.minutes[otlp->info.count++] = (struct otlp_minute){time_ns, time_ns};
    otlp->info.is_due = otlp->info.count == OTLP_MINUTES_MAX;
}

/* Remove one of the times that were noted, and return it. */
static int64_t take_time(struct otlp *otlp)
{
    struct otlp_minute *minute = &otlp->info.minutes[otlp->info.count - 1];
    int64_t time_ns = minute->first_ns;

    if (time_ns == minute->last_ns)
        otlp->info.count--;
    minute->first_ns = minute->last_ns;
    otlp->info.is_due = otlp->info.count > 0;
    return time_ns;
}

/* The point gets no row if it would say nothing, or could not be joined with other series. */
static enum err read_target_info(struct otlp *otlp, struct classic_point *point)
{
    const struct tag *identity = otlp->resource.identity;
    struct otlp_attributes attributes;
    struct otlp_labels labels;
    uint32_t kept = 0;
    enum err err = otlp_labels_attributes(otlp->resource.message, RESOURCE_ATTRIBUTE, &attributes);

    classic_point_init(point, slice_from_text("target_info"));
    point->time_ns = take_time(otlp);
    for (uint32_t i = 0; i < attributes.count; i++) {
        if (!is_identity(attributes.items[i].name))
            attributes.items[kept++] = attributes.items[i];
    }
    attributes.count = kept;
    if (err != ERR_OK || kept == 0 || identity[0].value.size + identity[1].value.size == 0)
        return err;
    if ((err = otlp_labels_convert(&labels, &attributes)) != ERR_OK)
        return err;
    classic_point_add(point, CLASSIC_VALUE, float_to_bits(1));
    return finish_labels(otlp, &labels, point);
}

static enum err next_target_info(struct otlp *otlp, struct classic_point *point, uint64_t *work)
{
    enum err err = read_target_info(otlp, point);

    *work += otlp->resource.message.size;
    if (err != ERR_OK || point->row_count == 0) { /* It would be the same at any other time. */
        otlp->info.count = 0;
        otlp->info.is_due = false;
        otlp->info.is_empty = true;
    }
    return err;
}

/* ---- Metrics ------------------------------------------------------------------------------- */

/* A part of a scope may be promoted by the name of its attribute or of its label. */
static struct tag scope_label(const struct otlp *otlp, const char *key, const char *label,
                              struct slice value)
{
    if (!metric_name_is_plain(otlp->promote, slice_from_text(key)) &&
        !metric_name_is_plain(otlp->promote, slice_from_text(label)))
        value.size = 0;
    return (struct tag){slice_from_text(label), value};
}

static void begin_scope(struct otlp *otlp, struct slice message)
{
    struct reader rest = protobuf_on(message);
    struct slice identity, name = {"", 0}, version = {"", 0};
    struct protobuf_fields fields;

    otlp->metrics = rest;
    otlp->scope_hash = 0;
    if (protobuf_fields_next(&rest, SCOPE_IDENTITY, &identity) &&
        protobuf_fields_read(&fields, identity)) {
        name = protobuf_fields_bytes(&fields, IDENTITY_NAME);
        version = protobuf_fields_bytes(&fields, IDENTITY_VERSION);
        otlp->scope_hash = hash_texts(name, version);
    }
    otlp->scope[0] = scope_label(otlp, "otel.scope.name", "otel_scope_name", name);
    otlp->scope[1] = scope_label(otlp, "otel.scope.version", "otel_scope_version", version);
}

static enum err read_metric(struct otlp *otlp, struct slice message)
{
    struct reader rest = protobuf_on(message);
    struct slice unit = {"", 0}, data = {"", 0};
    enum otlp_name_type name_type = OTLP_NAME_OTHER;
    enum otlp_type type = OTLP_GAUGE;
    struct protobuf_fields fields;
    struct protobuf_field field;
    uint64_t temporality = CUMULATIVE;

    otlp->metric.name = (struct slice){"", 0};
    while (protobuf_next(&rest, &field)) {
        if (field.key == METRIC_NAME) {
            otlp->metric.name = field.bytes;
        } else if (field.key == METRIC_UNIT) {
            unit = field.bytes;
        } else if (is_data(field.key)) {
            type = (enum otlp_type)(field.key >> 3);
            data = field.bytes;
        }
    }
    if (type == OTLP_GAUGE) {
        name_type = OTLP_NAME_GAUGE;
    } else if (type != OTLP_SUMMARY && protobuf_fields_read(&fields, data)) {
        temporality = protobuf_fields_number(&fields, DATA_TEMPORALITY);
        if (type == OTLP_SUM && temporality == CUMULATIVE &&
            protobuf_fields_number(&fields, DATA_IS_MONOTONIC) != 0)
            name_type = OTLP_NAME_COUNTER;
    }
    otlp->points = protobuf_on(data);
    otlp->metric.hash = hash_two(otlp->resource.hash + otlp->scope_hash,
                                 key_hash(otlp->metric.name.data, otlp->metric.name.size));
    otlp->metric.type = type;
    otlp->metric.is_delta = temporality == DELTA;
    if (temporality != DELTA && temporality != CUMULATIVE)
        return err_set(ERR_INVALID, "aggregationTemporality must be 1 (delta) or 2 (cumulative)");
    return otlp_name_of(otlp->metric.name, unit, name_type, otlp->metric.buffer,
                        &otlp->metric.name);
}

static void begin_metric(struct otlp *otlp, struct slice message)
{
    enum err err = read_metric(otlp, message);

    otlp->metric.error.code = ERR_OK;
    if (err != ERR_OK)
        err_save(&otlp->metric.error, err);
}

/* ---- Data points --------------------------------------------------------------------------- */

static enum err read_labels(const struct otlp *otlp, struct slice message,
                            struct classic_point *point)
{
    const struct otlp_labels *promoted = &otlp->resource.labels;
    enum otlp_type type = otlp->metric.type;
    struct otlp_attributes attributes;
    struct otlp_labels labels;
    enum err err = otlp_labels_attributes(message, otlp_point_attributes_key(type), &attributes);

    if (err != ERR_OK || (err = otlp_labels_convert(&labels, &attributes)) != ERR_OK)
        return err;
    for (uint32_t i = 0; i < 2 && err == ERR_OK; i++) {
        if (otlp->scope[i].value.size > 0)
            err = otlp_labels_impose(&labels, otlp->scope[i]);
    }
    for (uint32_t i = 0; i < promoted->count && err == ERR_OK; i++)
        err = otlp_labels_offer(&labels, promoted->items[i]);
    if (err == ERR_OK && type != OTLP_GAUGE && type != OTLP_SUM)
        err =
            otlp_labels_reserve(&labels, slice_from_text(type == OTLP_SUMMARY ? "quantile" : "le"));
    if (err == ERR_OK && otlp->metric.is_delta)
        err = otlp_labels_impose(
            &labels, (struct tag){slice_from_text("temporality"), slice_from_text("delta")});
    return err == ERR_OK ? finish_labels(otlp, &labels, point) : err;
}

static enum err read_point(struct otlp *otlp, struct slice message, struct classic_point *point)
{
    const struct err_note *bad =
        otlp->resource.error.code != ERR_OK ? &otlp->resource.error : &otlp->metric.error;
    enum err err;

    classic_point_init(point, otlp->metric.name);
    otlp->content = otlp->resource.hash + key_hash(message.data, message.size);
    if (bad->code != ERR_OK)
        return err_set(bad->code, "%s", bad->detail);
    err = otlp_point_read(otlp->metric.type, message, otlp->ranges, point, &otlp->start_ns);
    if (err == ERR_OK)
        err = read_labels(otlp, message, point);
    if (err == ERR_OK)
        otlp->time_ns = point->time_ns;
    return err;
}

struct otlp_streams_point otlp_describe(const struct otlp *otlp, const struct classic_point *point,
                                        uint64_t series)
{
    /* Forked processes differ only in their start times. Those of gauges have no meaning. */
    uint64_t stream =
        hash_two(otlp->metric.hash, otlp->metric.type == OTLP_GAUGE ? 0 : otlp->start_ns);
    /* Deltas add up, so they may interleave, but even an equal one must not replace another. */
    uint64_t content = otlp->metric.is_delta ? stream : 0;

    /* The last rows have the value, or the count and the sum. */
    for (uint32_t i = point->row_count > 2 ? point->row_count - 2 : 0; i < point->row_count; i++)
        content = hash_two(content, point->rows[i].bits);
    return (struct otlp_streams_point){.series = series,
                                       .stream = otlp->metric.is_delta ? 0 : (uint32_t)stream,
                                       .content = (uint32_t)content,
                                       .time_ms = point->time_ns / (int64_t)NS_PER_MS};
}

enum err otlp_next(struct otlp *otlp, struct classic_point *point, enum otlp_item *item,
                   uint64_t *work)
{
    struct slice message;
    enum err err = ERR_OK;

    *item = OTLP_NOTHING;
    if (otlp->time_ns >= 0 && !otlp->info.is_empty)
        note_time(otlp, otlp->time_ns);
    otlp->time_ns = -1;
    if (otlp->info.is_due) {
        *item = OTLP_TARGET_INFO;
        err = next_target_info(otlp, point, work);
    } else if (protobuf_fields_next(&otlp->points, DATA_POINT, &message)) {
        *item = OTLP_DATA_POINT;
        err = read_point(otlp, message, point);
        *work += message.size + point->labels_size;
    } else if (protobuf_fields_next(&otlp->metrics, SCOPE_METRIC, &message)) {
        begin_metric(otlp, message);
        *work += message.size - reader_left(&otlp->points);
    } else if (protobuf_fields_next(&otlp->scopes, RESOURCES_SCOPE, &message)) {
        begin_scope(otlp, message);
    } else if (otlp->info.count > 0) {
        otlp->info.is_due = true;
    } else if (protobuf_fields_next(&otlp->resources, REQUEST_RESOURCES, &message)) {
        begin_resource(otlp, message);
        *work += otlp->resource.message.size;
    } else {
        err = ERR_END;
    }
    return err;
}
