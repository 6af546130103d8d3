#include "client/common/payload/payload_opcua.h"

#include "client/common/payload/payload_account.h"
#include "client/common/payload/payload_json.h"
#include "client/common/payload/payload_type.h"

/* The built-in types that need more than their JSON value (Part 6, 5.1.2). */
enum ua_type {
    UA_OTHER = 0,
    UA_INT64 = 8,
    UA_UINT64 = 9,
    UA_FLOAT = 10,
    UA_DOUBLE = 11,
    UA_STRING = 12,
    UA_STATUS_CODE = 19
};

enum part { VALUE, BODY, TYPE, STATUS, SOURCE_TIME, SERVER_TIME, PARTS };

/* The members of a Variant, a DataValue or an ExtensionObject. */
struct wrapper {
    struct json_node *of[PARTS];
};

static struct json_node *get(struct json_node *object, const char *name)
{
    return json_tree_find(object, slice_from_text(name));
}

static bool has_text(const struct json_node *node, const char *start)
{
    return node != NULL && node->kind == JSON_KIND_SCALAR &&
           node->field.text.size >= strlen(start) &&
           memcmp(node->field.text.data, start, strlen(start)) == 0;
}

static bool is_bad(struct json_node *status)
{
    return status != NULL && payload_member_status(status) == PAYLOAD_QUALITY_BAD;
}

/* ---- Values -------------------------------------------------------------------------------- */

/* False: the node is a structure of the user's, or no object. */
static bool read_wrapper(struct json_node *node, struct wrapper *ret_wrapper)
{
    static const char *const names[] = {"value", "body", "uatype", "status", "sourcetimestamp",
                                        "servertimestamp",
                                        /* Other spellings: */
                                        "statuscode", "code", "type", "datatype",
                                        /* These are not needed: */
                                        "symbol", "dimensions", "arraytype", "typeid", "encoding",
                                        "sourcepicoseconds", "serverpicoseconds", NULL};
    static const enum part parts[] = {VALUE,       BODY,   TYPE,   STATUS, SOURCE_TIME,
                                      SERVER_TIME, STATUS, STATUS, TYPE,   TYPE};
    struct wrapper wrapper = {0};
    struct json_node **of = wrapper.of;

    if (node->kind != JSON_KIND_OBJECT)
        return false;
    JSON_TREE_EACH (member, node) {
        int at = payload_member_among(member->field.name, names);

        if (at < 0)
            return false;
        if ((size_t)at < sizeof parts / sizeof *parts)
            of[parts[at]] = member;
    }
    if ((of[STATUS] != NULL && payload_member_status(of[STATUS]) == PAYLOAD_QUALITY_UNKNOWN) ||
        (of[BODY] != NULL && of[VALUE] != NULL) ||
        (of[TYPE] != NULL && of[BODY] == NULL && payload_member_is(of[TYPE], "type")))
        return false;
    of[VALUE] = of[BODY] != NULL ? of[BODY] : of[VALUE];
    *ret_wrapper = wrapper;
    return of[VALUE] != NULL || of[TYPE] != NULL || of[SOURCE_TIME] != NULL ||
           of[SERVER_TIME] != NULL || is_bad(of[STATUS]);
}

static enum ua_type type_of(const struct json_node *node)
{
    static const char *const names[] = {"8",          "int64",  "9",      "uint64", "19",
                                        "statuscode", "12",     "string", "10",     "float",
                                        "11",         "double", NULL};
    static const enum ua_type types[] = {UA_INT64,  UA_UINT64, UA_STATUS_CODE,
                                         UA_STRING, UA_FLOAT,  UA_DOUBLE};
    int at = node != NULL ? payload_member_among(node->field.text, names) : -1;

    return at >= 0 ? types[at / 2] : UA_OTHER;
}

/* node-opcua writes a 64-bit integer as its two halves. */
static void join_halves(struct json_node *pair, enum field_type type)
{
    struct line_field high, low;

    if (pair->kind != JSON_KIND_ARRAY || pair->span != 3 || pair[1].kind != JSON_KIND_SCALAR ||
        pair[2].kind != JSON_KIND_SCALAR)
        return;
    high = pair[1].field;
    low = pair[2].field;
    if (!payload_type_convert(&high, FIELD_INT) || !payload_type_convert(&low, FIELD_INT))
        return;
    payload_account_ignore(pair);  /* Both halves are in the value. */
    pair->kind = JSON_KIND_SCALAR; /* Its span stays, so that its parent skips the halves. */
    pair->field.type = type;
    pair->field.is_inferred = false;
    pair->field.bits = high.bits << 32 | (uint32_t)low.bits;
}

/* JSON has 64-bit integers, NaN and the infinities as strings (Part 6, 5.4.2.3 and 5.4.2.4). */
static void convert(struct json_node *value, const struct json_node *declared)
{
    static const char *const no_numbers[] = {"nan", "infinity", "-infinity", NULL};
    enum ua_type type = type_of(declared);
    enum field_type whole = type == UA_INT64 ? FIELD_INT : FIELD_UINT;
    bool is_wide = type == UA_INT64 || type == UA_UINT64;

    for (struct json_node *node = value; node < value + value->span; node++) {
        if (node->field.type == FIELD_STRING ? type == UA_STRING
                                             : type == UA_FLOAT || type == UA_DOUBLE)
            node->field.is_inferred = false;
        if (is_wide && payload_member_is(declared, "datatype"))
            join_halves(node, whole);
        if (node->kind != JSON_KIND_SCALAR || type == UA_STRING)
            continue;
        if (is_wide)
            (void)payload_type_convert(&node->field, whole);
        else if (payload_member_among(node->field.text, no_numbers) >= 0)
            node->kind = JSON_KIND_NULL;
    }
}

/* An absent time may be written as the smallest DateTime, in the year 1 or 1601. */
static struct json_node *time_of(const struct wrapper *wrapper)
{
    for (enum part part = SOURCE_TIME; part <= SERVER_TIME; part++) {
        struct json_node *node = wrapper->of[part];

        if (node != NULL && node->kind == JSON_KIND_SCALAR && !has_text(node, "0001-") &&
            !has_text(node, "1601-"))
            return node;
    }
    return NULL;
}

/* The format defines all members beside the content. A time that is read, and turns out to be
 * unusable, counts again. */
static void ignore_header(struct json_node *object, const struct json_node *content)
{
    JSON_TREE_EACH (member, object) {
        if (member != content)
            payload_account_ignore(member);
    }
}

static enum err add_field(struct payload *payload, struct payload_time time, struct slice name,
                          struct json_node *node, const struct json_node *type);

static enum err add_members(struct payload *payload, struct payload_time time, struct slice prefix,
                            struct json_node *object)
{
    JSON_TREE_EACH (member, object) {
        struct slice name = {0};
        enum err err = payload_reading_name(payload, prefix, member->field.name, &name);

        if (payload_member_is(member, "uatypeid"))
            payload_account_ignore(member);
        else if (err == ERR_OK && !member->is_used)
            err = add_field(payload, time, name, member, NULL);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* The rows are those of payload->series. `type` is the member that declares it, or NULL. */
static enum err add_field(struct payload *payload, struct payload_time time, struct slice name,
                          struct json_node *node, const struct json_node *type)
{
    struct wrapper wrapper = {0};
    bool is_wrapped = read_wrapper(node, &wrapper);
    uint32_t row = 0;
    enum err err;

    /* A publisher replaces the value of a field that is bad with its status (Part 14). */
    if (is_wrapped ? is_bad(wrapper.of[STATUS]) : type_of(type) == UA_STATUS_CODE && is_bad(node)) {
        payload_account_ignore(node);
        payload_build_bad_quality(payload, name, PAYLOAD_BAD_QUALITY);
        return ERR_OK;
    }
    if (is_wrapped && wrapper.of[VALUE] == NULL) {
        payload_account_ignore(node);
        payload_build_note(payload, name, "it has no value");
        return ERR_OK;
    }
    if (is_wrapped) {
        ignore_header(node, wrapper.of[VALUE]);
        payload_reading_time(payload, time_of(&wrapper), &time);
        return add_field(payload, time, name, wrapper.of[VALUE], wrapper.of[TYPE]);
    }
    if (node->kind == JSON_KIND_OBJECT)
        return add_members(payload, time, name, node);
    convert(node, type);
    err = payload_build_shared_row(payload, time, &row);
    return err == ERR_OK ? payload_json_flatten(payload, row, name, node) : err;
}

/* ---- Messages ------------------------------------------------------------------------------ */

static struct json_node *either(struct json_node *object, const char *name, const char *other)
{
    struct json_node *node = get(object, name);

    return node != NULL && node->kind == JSON_KIND_SCALAR ? node : get(object, other);
}

/* The status of a message applies to all its fields. But OPC Publisher repeats there the status of
 * the first field that is not good, and then the others are still good. */
static bool has_bad_field(struct json_node *fields)
{
    JSON_TREE_EACH (field, fields) {
        struct wrapper wrapper;

        if (read_wrapper(field, &wrapper) && is_bad(wrapper.of[STATUS]))
            return true;
    }
    return false;
}

static enum err add_data_set(struct payload *payload, uint32_t parent, struct slice prefix,
                             struct json_node *publisher, struct json_node *message)
{
    struct payload_time time = payload_reading_enter(payload, parent);
    struct json_node *fields = get(message, "Payload"), *own = get(message, "PublisherId");
    enum err err;

    if (message->kind != JSON_KIND_OBJECT || (fields != NULL && fields->kind == JSON_KIND_ARRAY)) {
        payload_build_leave_out(payload, PAYLOAD_TEXT("Messages"),
                                "it is no OPC UA DataSetMessage");
        return ERR_OK;
    }
    if (fields == NULL && get(message, "DataSetWriterId") == NULL &&
        get(message, "SequenceNumber") == NULL && !has_text(get(message, "MessageType"), "ua-"))
        fields = message; /* It has no header. */
    if (fields != message)
        ignore_header(message, fields);
    if (fields == NULL || fields->kind == JSON_KIND_NULL) {
        payload_build_note(payload, PAYLOAD_TEXT("Payload"), "it is an OPC UA keep-alive");
        return ERR_OK;
    }
    if (fields != message && is_bad(get(message, "Status")) && !has_bad_field(fields)) {
        payload_account_ignore(fields);
        JSON_TREE_EACH (field, fields)
            payload_build_bad_quality(payload, field->field.name, PAYLOAD_BAD_QUALITY);
        return ERR_OK;
    }
    if (fields != message)
        payload_reading_time(payload, get(message, "Timestamp"), &time);
    err = payload_reading_tag(payload, PAYLOAD_TEXT("publisher"), own != NULL ? own : publisher);
    if (err == ERR_OK)
        err = payload_reading_tag(payload, PAYLOAD_TEXT("writer"),
                                  either(message, "DataSetWriterName", "DataSetWriterId"));
    if (err == ERR_OK)
        err = payload_build_series(payload);
    if (err == ERR_OK && fields->kind == JSON_KIND_SCALAR)
        return add_field(payload, time, PAYLOAD_TEXT("Payload"), fields, NULL);
    return err == ERR_OK ? add_members(payload, time, prefix, fields) : err;
}

static enum err add_network_message(struct payload *payload, uint32_t parent, struct slice prefix,
                                    struct json_node *object, struct json_node *messages)
{
    struct json_node *publisher = get(object, "PublisherId");

    ignore_header(object, messages);
    if (messages->kind != JSON_KIND_ARRAY)
        return add_data_set(payload, parent, prefix, publisher, messages);
    JSON_TREE_EACH (message, messages) {
        enum err err = add_data_set(payload, parent, prefix, publisher, message);

        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* Display names need not be unique, so the node id is a tag beside them. Members beyond
 * the header are the user's, and become NAME_MEMBER. */
static enum err add_sample(struct payload *payload, uint32_t parent, struct slice prefix,
                           struct json_node *sample)
{
    static const char *const header[] = {"NodeId",        "DisplayName", "ApplicationUri",
                                         "EndpointUrl",   "Timestamp",   "Status",
                                         "SequenceNumber"};
    struct payload_time time = payload_reading_enter(payload, parent);
    struct json_node *value = get(sample, "Value");
    struct json_node *id = get(sample, "NodeId"), *label = get(sample, "DisplayName");
    struct slice name = {0};
    enum err err = payload_reading_tag(payload, PAYLOAD_TEXT("publisher"),
                                       either(sample, "ApplicationUri", "EndpointUrl"));

    for (size_t i = 0; i < sizeof header / sizeof *header; i++) {
        struct json_node *member = get(sample, header[i]);

        payload_account_ignore(member);
        if (member != NULL)
            member->is_used = true;
    }
    label = payload_member_is_word(label) ? label : id;
    payload_reading_time(payload, get(sample, "Timestamp"), &time);
    if (err == ERR_OK && label != id)
        err = payload_reading_tag(payload, PAYLOAD_TEXT("node_id"), id);
    if (err == ERR_OK)
        err = payload_reading_name(payload, prefix, label->field.text, &name);
    if (err == ERR_OK)
        err = payload_build_series(payload);
    if (err == ERR_OK && is_bad(get(sample, "Status"))) {
        payload_account_ignore(sample);
        payload_build_bad_quality(payload, name, PAYLOAD_BAD_QUALITY);
        return ERR_OK;
    }
    value->is_used = true;
    if (err == ERR_OK)
        err = add_field(payload, time, name, value, NULL);
    return err == ERR_OK ? add_members(payload, time, name, sample) : err;
}

static bool is_data_set(struct json_node *object, const struct json_node *type)
{
    struct json_node *fields = get(object, "Payload");

    if (fields == NULL)
        return has_text(type, "ua-keepalive");
    return fields->kind == JSON_KIND_OBJECT &&
           (has_text(type, "ua-") || get(object, "DataSetWriterId") != NULL ||
            get(object, "DataSetWriterName") != NULL || get(object, "MetaDataVersion") != NULL);
}

static bool is_data_value(struct json_node *node, struct wrapper *ret_wrapper)
{
    return read_wrapper(node, ret_wrapper) &&
           (ret_wrapper->of[SOURCE_TIME] != NULL || ret_wrapper->of[SERVER_TIME] != NULL);
}

enum err payload_opcua_add(struct payload *payload, uint32_t parent, struct slice name,
                           struct json_node *object)
{
    struct json_node *type = get(object, "MessageType"), *messages = get(object, "Messages");
    struct json_node *value = get(object, "Value"), *id = get(object, "NodeId");
    struct wrapper wrapper;

    if (has_text(type, "ua-data") && messages != NULL)
        return add_network_message(payload, parent, name, object, messages);
    if (has_text(type, "ua-metadata") || has_text(type, "ua-application") ||
        has_text(type, "ua-endpoints") || has_text(type, "ua-connection")) {
        payload_account_ignore(object);
        payload_build_note(payload, type->field.text, "it only describes an OPC UA publisher");
        return ERR_OK;
    }
    if (is_data_set(object, type))
        return add_data_set(payload, parent, name, NULL, object);
    if (value != NULL && value->kind == JSON_KIND_OBJECT && payload_member_is_word(id) &&
        !id->is_used)
        return add_sample(payload, parent, name, object);
    if (!is_data_value(object, &wrapper))
        return ERR_END;
    return add_field(payload, payload_reading_enter(payload, parent),
                     name.size > 0 ? name : PAYLOAD_TEXT("value"), object, NULL);
}

bool payload_opcua_is_results(struct json_node *array)
{
    struct wrapper wrapper;

    return array->span > 1 && is_data_value(array + 1, &wrapper) && wrapper.of[VALUE] != NULL &&
           get(wrapper.of[VALUE], "dataType") != NULL;
}
