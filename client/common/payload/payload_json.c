#include "client/common/payload/payload_json.h"

#include "client/common/payload/payload_account.h"
#include "client/common/payload/payload_radio.h"
#include "client/common/payload/payload_reading.h"
#include "client/common/payload/payload_record.h"
#include "client/common/payload/payload_shape.h"
#include "client/common/payload/payload_time.h"
#include "client/common/payload/payload_type.h"
#include "storage/base/utf8.h"
#include "storage/text/epoch.h"
#include "storage/text/number_text.h"

/* Firmware often sends the NUL of a C string, or all of a zeroed buffer. */
struct slice payload_json_trim(struct slice text)
{
    if (text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0)
        text = (struct slice){text.data + 3, text.size - 3};
    while (text.size > 0 &&
           (ascii_is_blank(text.data[text.size - 1]) || text.data[text.size - 1] == 0))
        text.size--;
    while (text.size > 0 && ascii_is_blank(text.data[0]))
        text = (struct slice){text.data + 1, text.size - 1};
    return text;
}

enum err payload_json_read(struct payload *payload, struct slice text, struct json_tree *tree)
{
    void *scratch = payload->scratch; /* Without escapes, nothing is written there. */
    enum err err = ERR_OK;

    if (memchr(text.data, '\\', text.size) != NULL)
        err = payload_build_alloc(payload, text.size, &scratch);
    return err == ERR_OK ? json_tree_read(tree, text, scratch) : err;
}

/* ---- Timestamps ---------------------------------------------------------------------------- */

/* The number has been converted already, and with at most 15 digits that was exact. */
static bool take_whole_epoch(const struct json_node *node, int64_t *ret_ns)
{
    double value = float_from_bits(node->field.bits);
    int64_t whole, unit_ns;

    if (node->field.type != FIELD_FLOAT || node->field.text.size > 15 ||
        !(value > 0 && value < 1e15))
        return false;
    whole = (int64_t)value;
    if ((double)whole != value || (unit_ns = epoch_likely_unit(whole)) == 0)
        return false;
    *ret_ns = whole * unit_ns;
    return true;
}

bool payload_json_epoch(const struct json_node *node, int64_t unit_ns, int64_t *ret_ns)
{
    char digits[NUMBER_TEXT_CAPACITY];
    enum err err;

    if (node->kind != JSON_KIND_SCALAR)
        return false;
    if (unit_ns == 0 && take_whole_epoch(node, ret_ns))
        return true;
    err = epoch_read(node->field.text, unit_ns, ret_ns);
    if (err == ERR_NOT_FOUND && node->field.type == FIELD_FLOAT) { /* As in 1.7698608e+09. */
        char *end = number_text_float(digits, node->field.bits, false);

        err = epoch_read((struct slice){digits, (size_t)(end - digits)}, unit_ns, ret_ns);
    }
    return err == ERR_OK;
}

/* ---- Fields -------------------------------------------------------------------------------- */

static enum err add_scalar(struct payload *payload, uint32_t row, struct slice name,
                           const struct json_node *node)
{
    struct line_field field = node->field;

    if (node->kind == JSON_KIND_NULL) {
        payload_build_note(payload, name, "it has no value");
        return ERR_OK;
    }
    field.name = name;
    return payload_build_value(payload, row, &field);
}

static enum err add_child(struct payload *payload, uint32_t row, struct slice prefix,
                          struct json_node *child, uint32_t position)
{
    char digits[NUMBER_TEXT_CAPACITY];
    struct slice name = child->field.name;
    enum err err = ERR_OK;

    if (name.data == NULL)
        name = (struct slice){digits, (size_t)(number_text_uint(digits, position) - digits)};
    if (prefix.size > 0 || name.data == digits)
        err =
            payload_build_join(payload, prefix, (struct slice){"_", prefix.size > 0}, name, &name);
    return err == ERR_OK ? payload_json_flatten(payload, row, name, child) : err;
}

enum err payload_json_flatten(struct payload *payload, uint32_t row, struct slice name,
                              struct json_node *node)
{
    enum err err;

    if (node->kind <= JSON_KIND_SCALAR) {
        node->is_placed = true;
        return add_scalar(payload, row, name, node);
    }
    err = payload->has_shapes ? payload_shape_add(payload, row, name, node, false) : ERR_END;
    return err == ERR_END ? payload_json_members(payload, row, name, node) : err;
}

enum err payload_json_members(struct payload *payload, uint32_t row, struct slice name,
                              struct json_node *node)
{
    uint32_t position = 0;

    if (name.size > NAME_SIZE_MAX) {
        payload_build_leave_out(payload, name, "its name is too long");
        return ERR_OK;
    }
    JSON_TREE_EACH (child, node) {
        enum err err = ERR_OK;

        if (!child->is_used && name.size == 0 && node->kind == JSON_KIND_OBJECT &&
            child->kind == JSON_KIND_SCALAR) {
            child->is_placed = true;
            err = payload_build_value(payload, row, &child->field);
        } else if (!child->is_used) {
            err = add_child(payload, row, name, child, position);
        }
        if (err != ERR_OK)
            return err;
        position++;
    }
    return ERR_OK;
}

/* The name of a path's end. An array position alone would be a poor one, so a.b.0 gives b_0. */
static enum err last_name(struct payload *payload, const struct payload_item *item,
                          const struct json_node *node, struct slice *ret_name)
{
    const char *end = item->path.data + item->path.size;
    const char *dot = memrchr(item->path.data, '.', item->path.size), *start;

    *ret_name = node->field.name;
    if (ret_name->data != NULL)
        return ERR_OK;
    if (dot == NULL)
        return payload_build_join(payload, PAYLOAD_TEXT("value"), PAYLOAD_TEXT("_"), item->path,
                                  ret_name);
    start = memrchr(item->path.data, '.', (size_t)(dot - item->path.data));
    start = start != NULL ? start + 1 : item->path.data;
    return payload_build_join(payload, (struct slice){start, (size_t)(dot - start)},
                              PAYLOAD_TEXT("_"), (struct slice){dot + 1, (size_t)(end - dot) - 1},
                              ret_name);
}

/* Whether a node that a path has selected is, or is within, a value that is marked as bad. */
static bool is_marked_bad(struct json_node *from, const struct json_node *node)
{
    while (from != node) {
        struct payload_members members = payload_member_scan(from);
        struct json_node *child = from + 1;

        while (child + child->span <= node)
            child += child->span;
        if (child == payload_member_bad_value(&members))
            return true;
        from = child;
    }
    return false;
}

static enum err add_listed(struct payload *payload, uint32_t row, struct json_node *record,
                           const struct payload_item *item)
{
    struct json_node *node = json_tree_find(record, item->path);
    struct slice name = payload->field;
    enum err err = ERR_OK;

    if (node == NULL) {
        payload_build_note(payload, item->path, "the rule's field is not in the message");
        return ERR_OK;
    }
    payload_account_want(node);
    /* {_field} names the only listed value, and is the prefix of several. */
    if (node->kind != JSON_KIND_OBJECT && (name.size == 0 || payload->rule->fields.count > 1)) {
        err = last_name(payload, item, node, &name);
        if (err == ERR_OK && payload->field.size > 0)
            err = payload_build_join(payload, payload->field, PAYLOAD_TEXT("_"), name, &name);
    }
    if (err == ERR_OK && payload->has_hints && is_marked_bad(record, node)) {
        payload_reading_count_doubtful(payload, item->path);
        err = payload_reading_doubtful_name(payload, name, &name);
    }
    if (err == ERR_OK)
        err = payload_json_flatten(payload, row, name, node);
    return err;
}

static bool is_listed(const struct payload_list *fields, struct slice name)
{
    for (uint32_t i = 0; i < fields->count; i++) {
        struct slice path = fields->items[i].path;

        if (path.size >= name.size && memcmp(path.data, name.data, name.size) == 0 &&
            (path.size == name.size || path.data[name.size] == '.'))
            return true;
    }
    return false;
}

static void note_unlisted(struct payload *payload, struct json_node *record)
{
    JSON_TREE_EACH (member, record) {
        if (!member->is_used && !is_listed(&payload->rule->fields, member->field.name))
            payload_build_note(payload, member->field.name, "it is not among the rule's fields");
    }
}

enum err payload_json_fields(struct payload *payload, uint32_t row, struct json_node *record)
{
    const struct payload_list *fields = &payload->rule->fields;
    struct slice name = payload->field;
    enum err err = ERR_OK;

    if (name.size == 0 && record->kind == JSON_KIND_ARRAY)
        name = PAYLOAD_TEXT("value");
    if (fields->count == 0)
        return payload_json_flatten(payload, row, name, record);
    if (payload->note != NULL && record->kind == JSON_KIND_OBJECT)
        note_unlisted(payload, record);
    for (uint32_t i = 0; i < fields->count && err == ERR_OK; i++)
        err = add_listed(payload, row, record, &fields->items[i]);
    return err;
}

/* The user has not chosen the fields of a built-in rule, so a message without them is a loss. An
 * uplink that had no bytes to decode is none. */
static void check_measurements(struct payload *payload, uint32_t row, struct json_node *record)
{
    struct slice path = payload->rule->fields.items[0].path;
    const struct json_node *found = json_tree_find(record, path);
    const struct json_node *raw = json_tree_find(record, payload->rule->raw);

    if (found != NULL && found->kind != JSON_KIND_NULL)
        return;
    if (raw != NULL && raw->kind == JSON_KIND_SCALAR && raw->field.text.size > 0)
        payload_build_leave_out(payload, payload->rule->raw,
                                "it is not decoded; give the device a payload decoder in its "
                                "network server, or list this path in a rule's fields");
    else if (payload->rows[row].count == 0 && record->span > 1)
        payload_build_leave_out(
            payload, path, "the built-in rule finds no measurements; add a rule for the topic");
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static enum err take_tags(struct payload *payload, struct json_node *record)
{
    const struct payload_list *tags = &payload->rule->tags;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < tags->count && err == ERR_OK; i++) {
        struct json_node *node = json_tree_find(record, tags->items[i].path);
        bool found = node != NULL && node->kind == JSON_KIND_SCALAR;

        if (found)
            node->is_used = node->is_placed = true;
        else
            payload_build_note(payload, tags->items[i].path, "the rule's tag has no value");
        err = payload_build_tag(payload, tags->items[i].name,
                                found ? node->field.text : (struct slice){0});
    }
    return err;
}

/* Records without a time get consecutive ones, or they would replace each other. */
static enum err add_record(struct payload *payload, struct json_node *record, int64_t *untimed)
{
    struct payload_time time = {.ns = *untimed};
    uint32_t row = 0;
    enum err err = take_tags(payload, record);
    struct json_node *unused_time = payload_time_find(payload, record, &time);

    *untimed += !time.is_own;
    if (err == ERR_OK && (payload->series == NULL || payload->rule->tags.count > 0))
        err = payload_build_series(payload);
    if (err == ERR_OK)
        err = payload_build_row(payload, time, &row);
    if (err != ERR_OK)
        return err;
    if (payload->has_shapes && payload->rule->fields.count == 0 && record != payload->json.nodes) {
        err = payload_shape_add(payload, row, payload->field, record, true);
        return err == ERR_END ? payload_json_members(payload, row, payload->field, record) : err;
    }
    err = payload_json_fields(payload, row, record);
    if (err == ERR_OK && payload->rule->raw.size > 0)
        check_measurements(payload, row, record);
    if (err == ERR_OK && unused_time != NULL && unused_time->kind == JSON_KIND_SCALAR &&
        unused_time->field.name.size > 0 && payload->rows[row].count > 0)
        err = payload_json_flatten(payload, row, unused_time->field.name, unused_time);
    return err;
}

enum err payload_json_rows(struct payload *payload)
{
    struct json_node *root = payload->json.nodes;
    int64_t untimed = 0;
    enum err err = ERR_OK;

    if (root->kind <= JSON_KIND_SCALAR)
        return payload_json_scalar(payload, root);
    payload_shape_detect(payload);
    if (payload_rule_has_records(payload->rule))
        return payload_record_rows(payload);
    if (root->kind == JSON_KIND_OBJECT && !payload->has_shapes)
        payload->form = PAYLOAD_FORM_OBJECT;
    if (payload->has_shapes && payload_shape_is_one_record(payload))
        return add_record(payload, root, &untimed);
    if (root->kind == JSON_KIND_OBJECT && payload->rule->format == PAYLOAD_AUTO &&
        payload->rule->tags.count + payload->rule->fields.count == 0 &&
        (err = payload_radio_tags(payload)) != ERR_OK)
        return err;
    JSON_TREE_EACH (element, root) {
        if (root->kind == JSON_KIND_OBJECT || element->kind != JSON_KIND_OBJECT)
            return add_record(payload, root, &untimed);
    }
    JSON_TREE_EACH (element, root) {
        if ((err = add_record(payload, element, &untimed)) != ERR_OK)
            break;
    }
    return err;
}

static struct slice scalar_name(const struct payload *payload, const struct json_node *node)
{
    enum field_type type = node->field.type;
    const struct payload_list *types = &payload->rule->types;
    struct line_field number = node->field;

    if (payload->field.size > 0)
        return payload->field;
    for (uint32_t i = 0; i < types->count; i++) {
        if (slice_equal(types->items[i].name, PAYLOAD_TEXT("value")))
            return types->items[i].name;
        if (slice_equal(types->items[i].name, PAYLOAD_TEXT("*")) && type == FIELD_STRING &&
            !payload_member_is_word(node)) /* It becomes a number. */
            return PAYLOAD_TEXT("value");
    }
    /* A number in quotes is tentative there, so it reaches `value` only if that exists. */
    if (type == FIELD_STRING && number.is_inferred && payload_type_unquote(&number))
        return PAYLOAD_TEXT("value");
    /* So that the first message of a table does not decide what `value` means for all topics. */
    return type == FIELD_BOOL     ? PAYLOAD_TEXT("value_boolean")
           : type == FIELD_STRING ? PAYLOAD_TEXT("value_string")
                                  : PAYLOAD_TEXT("value");
}

enum err payload_json_scalar(struct payload *payload, const struct json_node *node)
{
    uint32_t row = 0;
    enum err err;

    if (node->kind == JSON_KIND_NULL)
        return ERR_OK;
    err = payload_build_series(payload);
    if (err == ERR_OK)
        err = payload_build_row(payload, (struct payload_time){0}, &row);
    if (err == ERR_OK)
        err = add_scalar(payload, row, scalar_name(payload, node), node);
    return err;
}
