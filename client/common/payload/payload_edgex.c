#include "client/common/payload/payload_edgex.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "client/common/formats/base64.h"
#include "client/common/payload/payload_json.h"
#include "client/common/payload/payload_type.h"

/* A list of envelopes with base64 has the most levels above its events. */
enum { DEPTH_MAX = 4 };

/* The string that is a member of `object`; empty if there is none. */
static struct slice text_of(struct json_node *object, struct slice name)
{
    const struct json_node *node = json_tree_find(object, name);

    if (node == NULL || node->kind != JSON_KIND_SCALAR || node->field.type != FIELD_STRING)
        return PAYLOAD_TEXT("");
    return node->field.text;
}

/* ---- Readings ------------------------------------------------------------------------------ */

/* The type of a value, or of the elements of an array. */
static enum field_type type_of(struct slice value_type)
{
    if (slice_starts_with_any_case(value_type, "Uint64"))
        return FIELD_UINT;
    if (slice_starts_with_any_case(value_type, "Int") ||
        slice_starts_with_any_case(value_type, "Uint"))
        return FIELD_INT;
    if (slice_starts_with_any_case(value_type, "Float"))
        return FIELD_FLOAT;
    return slice_starts_with_any_case(value_type, "Bool") ? FIELD_BOOL : FIELD_STRING;
}

/* A number that is NaN or overflows its scale comes as one of these, with the type String. */
static bool is_marker(struct slice text)
{
    return slice_is(text, "NaN") || slice_is(text, "overflow");
}

/* A value that is not of its declared type stays as it is. */
static void convert(struct json_node *node, struct slice value_type)
{
    enum field_type type = type_of(value_type);
    double value;

    node->field.is_inferred &=
        !slice_starts_with_any_case(value_type, "String") || is_marker(node->field.text);
    if (node->kind != JSON_KIND_SCALAR || type == FIELD_STRING ||
        !payload_type_convert(&node->field, type) ||
        !slice_starts_with_any_case(value_type, "Float32"))
        return;
    value = float_from_bits(node->field.bits);
    if (fabs(value) <= FLT_MAX)
        node->field.bits = float_to_bits(payload_build_widen((float)value));
}

static enum err add_value(struct payload *payload, uint32_t row, struct slice name,
                          struct json_node *value, struct slice value_type)
{
    struct slice text = value->field.text;

    /* An array is JSON inside a string. Old releases wrote arrays of strings without quotes. */
    if (value_type.size > 5 &&
        slice_starts_with_any_case((struct slice){value_type.data + value_type.size - 5, 5},
                                   "Array") &&
        slice_starts_with_any_case(text, "[")) {
        enum err err = payload_json_read(payload, text, &payload->inner);

        if (err != ERR_OK && err != ERR_INVALID)
            return err;
        value = err == ERR_OK ? payload->inner.nodes : value;
    }
    for (uint32_t i = 0; i < value->span; i++)
        convert(&value[i], value_type);
    return payload_json_flatten(payload, row, name, value);
}

/* A reading may leave out what its event says. */
static struct slice inherited(struct json_node *event, struct json_node *reading, struct slice name)
{
    struct slice own = text_of(reading, name);

    return own.size > 0 ? own : text_of(event, name);
}

static enum err set_rule_tag(struct payload *payload, struct json_node *event,
                             struct json_node *reading, const struct payload_item *tag)
{
    const struct json_node *node = json_tree_find(reading, tag->path);

    if (node == NULL || node->kind != JSON_KIND_SCALAR)
        node = json_tree_find(event, tag->path);
    if (node != NULL && node->kind == JSON_KIND_SCALAR)
        return payload_build_tag(payload, tag->name, node->field.text);
    payload_build_note(payload, tag->path, "the rule's tag has no value");
    return payload_build_tag(payload, tag->name, (struct slice){0});
}

static enum err set_series(struct payload *payload, struct json_node *event,
                           struct json_node *reading)
{
    const struct payload_list *tags = &payload->rule->tags;
    struct slice profile = inherited(event, reading, PAYLOAD_TEXT("profileName"));
    struct slice table = payload->table;
    enum err err = payload_build_tag(payload, PAYLOAD_TEXT("device"),
                                     inherited(event, reading, PAYLOAD_TEXT("deviceName")));

    for (uint32_t i = 0; i < tags->count && err == ERR_OK; i++)
        err = set_rule_tag(payload, event, reading, &tags->items[i]);
    if (!payload->has_table && profile.size > 0)
        payload->table = profile;
    if (err == ERR_OK)
        err = payload_build_series(payload);
    payload->table = table;
    return err;
}

static void read_origin(const struct payload *payload, struct json_node *object,
                        struct payload_time *time)
{
    const struct json_node *origin = json_tree_find(object, PAYLOAD_TEXT("origin"));

    if (origin == NULL)
        return;
    if (payload_json_epoch(origin, 0, &time->ns))
        time->is_own = true;
    else if (!time->is_own && !payload->rule->trusts_time &&
             payload_json_epoch(origin, 1, &time->ns))
        time->is_own = time->ns != 0; /* The clock is unset, which payload_finish.h accounts for. */
}

static enum err add_reading(struct payload *payload, struct json_node *reading, struct slice name,
                            struct payload_time time)
{
    struct slice value_type = text_of(reading, PAYLOAD_TEXT("valueType"));
    struct json_node *value = json_tree_find(
        reading, slice_starts_with_any_case(value_type, "Object") ? PAYLOAD_TEXT("objectValue")
                                                                  : PAYLOAD_TEXT("value"));
    uint32_t row = 0;
    enum err err;

    if (name.size == 0)
        return err_set(ERR_INVALID, "EdgeX: a reading has no resourceName");
    if (slice_starts_with_any_case(value_type, "Binary")) {
        payload_build_leave_out(payload, name, "it is binary");
        return ERR_OK;
    }
    if (value == NULL) {
        payload_build_note(payload, name, "it has no value");
        return ERR_OK;
    }
    read_origin(payload, reading, &time);
    err = payload_build_shared_row(payload, time, &row);
    return err == ERR_OK ? add_value(payload, row, name, value, value_type) : err;
}

/* ---- Events -------------------------------------------------------------------------------- */

static struct json_node *readings_of(struct json_node *event)
{
    struct json_node *readings = json_tree_find(event, PAYLOAD_TEXT("readings"));

    return readings != NULL && readings->kind == JSON_KIND_ARRAY ? readings : NULL;
}

static enum err add_event(struct payload *payload, struct json_node *event)
{
    struct json_node *readings = readings_of(event);
    struct payload_time time = {0};
    enum err err = ERR_OK;

    if (readings == NULL)
        return err_set(ERR_INVALID, "EdgeX: expected an event with a list of readings");
    read_origin(payload, event, &time);
    JSON_TREE_EACH (reading, readings) {
        struct slice name = text_of(reading, PAYLOAD_TEXT("resourceName"));

        /* The only reading of an optimized event omits a name that equals that of its source. */
        if (name.size == 0 && reading->span + 1 == readings->span)
            name = text_of(event, PAYLOAD_TEXT("sourceName"));
        if ((err = set_series(payload, event, reading)) != ERR_OK ||
            (err = add_reading(payload, reading, name, time)) != ERR_OK)
            break;
    }
    return err;
}

/* Returns ERR_END for an event, and ERR_NOT_FOUND for anything else. */
static enum err check_event(struct payload *payload, struct json_node *event)
{
    struct json_node *readings = readings_of(event);

    (void)payload;
    if (readings == NULL || text_of(event, PAYLOAD_TEXT("deviceName")).size == 0)
        return ERR_NOT_FOUND;
    return (readings->span > 1 ? text_of(readings + 1, PAYLOAD_TEXT("valueType"))
                               : text_of(event, PAYLOAD_TEXT("sourceName")))
                       .size > 0
               ? ERR_END
               : ERR_NOT_FOUND;
}

/* ---- Envelopes and lists ------------------------------------------------------------------- */

typedef enum err (*event_fn)(struct payload *payload, struct json_node *event);

static enum err each_event(struct payload *payload, struct json_node *node, uint32_t depth,
                           event_fn take);

enum err payload_edgex_refuse_cbor(void)
{
    return err_set(ERR_VERSION,
                   "EdgeX: the event is CBOR, which is not read; give each binary resource a "
                   "command of its own and ignore that topic with a rule, and turn off "
                   "EDGEX_ENCODE_ALL_EVENTS_CBOR and EDGEX_MSG_CBOR_ENCODE");
}

bool payload_edgex_is_cbor(struct slice bytes)
{
    enum { MAJOR_MAP = 5 };

    return bytes.size > 0 && (uint8_t)bytes.data[0] >> 5 == MAJOR_MAP &&
           memmem(bytes.data, bytes.size, "apiVersion", strlen("apiVersion")) != NULL;
}

/* The rows borrow from the decoded text, which outlasts its tree. */
static enum err each_in_base64(struct payload *payload, struct slice base64, uint32_t depth,
                               event_fn take)
{
    struct json_tree tree = {.memory = &payload->memory};
    void *scratch = NULL;
    struct slice text;
    enum err err = payload_build_alloc(payload, base64.size, &scratch);

    if (err != ERR_OK)
        return err;
    text = (struct slice){scratch, base64_decode(base64, scratch)};
    if (payload_edgex_is_cbor(text))
        return payload_edgex_refuse_cbor();
    if (text.size == 0 || encoding_valid(text) != text.size)
        return err_set(ERR_INVALID, "EdgeX: expected an event, or one as JSON in base64; CBOR and "
                                    "compression are not supported");
    err = payload_json_read(payload, text, &tree);
    err = err == ERR_OK ? each_event(payload, tree.nodes, depth, take)
                        : err_wrap(err, "EdgeX: the JSON in base64");
    free(tree.nodes);
    return err;
}

/* EdgeX 2 begins the names in an envelope with capitals. */
static struct json_node *member_of(struct json_node *envelope, struct slice name,
                                   struct slice old_name)
{
    struct json_node *member = json_tree_find(envelope, name);

    return member != NULL ? member : json_tree_find(envelope, old_name);
}

static struct json_node *content_of(struct json_node *envelope)
{
    return member_of(envelope, PAYLOAD_TEXT("payload"), PAYLOAD_TEXT("Payload"));
}

static enum err each_event(struct payload *payload, struct json_node *node, uint32_t depth,
                           event_fn take)
{
    struct json_node *content;
    enum err err = ERR_OK;

    if (depth == DEPTH_MAX || node->kind == JSON_KIND_NULL)
        return take(payload, node);
    if (node->kind == JSON_KIND_SCALAR)
        return each_in_base64(payload, node->field.text, depth + 1, take);
    if (node->kind == JSON_KIND_ARRAY) {
        JSON_TREE_EACH (element, node) {
            if ((err = each_event(payload, element, depth + 1, take)) != ERR_OK)
                break;
        }
        return err;
    }
    if ((content = content_of(node)) != NULL)
        return each_event(payload, content, depth + 1, take);
    content = json_tree_find(node, PAYLOAD_TEXT("event"));
    return take(payload, content != NULL ? content : node);
}

bool payload_edgex_is_envelope(struct json_node *node)
{
    return member_of(node, PAYLOAD_TEXT("correlationID"), PAYLOAD_TEXT("CorrelationID")) != NULL &&
           content_of(node) != NULL;
}

/* Other JSON often has a text named payload, or is a list of texts. Those are not decoded. */
static bool may_have_event(struct json_node *node)
{
    if (node->kind == JSON_KIND_ARRAY && node->span > 1)
        node++;
    if (node->kind == JSON_KIND_SCALAR) /* This is how {"apiVersion" begins in base64. */
        return slice_starts_with(node->field.text, "eyJhcGlWZXJzaW9u");
    return node->kind == JSON_KIND_OBJECT &&
           (content_of(node) == NULL || payload_edgex_is_envelope(node));
}

enum err payload_edgex_detect(struct payload *payload)
{
    enum err err = may_have_event(payload->json.nodes)
                       ? each_event(payload, payload->json.nodes, 0, check_event)
                       : ERR_NOT_FOUND;

    if (err == ERR_END || err == ERR_VERSION)
        return ERR_OK;
    return err == ERR_NO_MEMORY || err == ERR_LIMIT ? err : ERR_NOT_FOUND;
}

enum err payload_edgex_rows(struct payload *payload)
{
    /* The same event is to give the same series, on whichever topic it comes. */
    enum err err = payload->rule->omits_topic
                       ? ERR_OK
                       : payload_build_tag(payload, PAYLOAD_TEXT("topic"), (struct slice){0});

    return err == ERR_OK ? each_event(payload, payload->json.nodes, 0, add_event) : err;
}
