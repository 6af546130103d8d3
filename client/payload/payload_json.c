#include "client/payload/payload_json.h"

#include <strings.h>

#include "client/parse/calendar.h"
#include "client/parse/epoch.h"
#include "storage/text/number_text.h"

#define SECOND INT64_C(1000000000)

enum { DAY_S = 86400 };

enum err payload_json_read(struct payload *payload, struct slice text, struct json_tree *tree)
{
    void *room = payload->room; /* Without escapes, nothing is written there. */
    enum err err = ERR_OK;

    if (memchr(text.data, '\\', text.size) != NULL)
        err = payload_build_alloc(payload, text.size, &room);
    return err == ERR_OK ? json_tree_read(tree, text, room) : err;
}

/* ---- Timestamps ---------------------------------------------------------------------------- */

bool payload_json_epoch(const struct json_node *node, int64_t unit_ns, int64_t *ret_ns)
{
    char digits[NUMBER_TEXT_ROOM];
    enum err err;

    if (node->kind != JSON_KIND_SCALAR)
        return false;
    err = epoch_read(node->field.text, unit_ns, ret_ns);
    if (err == ERR_NOT_FOUND && node->field.type == FIELD_FLOAT) { /* As in 1.7698608e+09. */
        char *end = number_text_float(digits, node->field.bits, false);

        err = epoch_read((struct slice){digits, (size_t)(end - digits)}, unit_ns, ret_ns);
    }
    return err == ERR_OK;
}

static struct payload_time from_wall(const struct time_zone *zone, int64_t wall_ns)
{
    int64_t wall_s = wall_ns / SECOND;
    /* No zone is a day away from UTC, and none changes twice in two days. */
    int32_t before_s = time_zone_offset_s(zone, wall_s - DAY_S);
    int32_t after_s = time_zone_offset_s(zone, wall_s + DAY_S);
    bool by_old = time_zone_offset_s(zone, wall_s - before_s) == before_s;
    bool by_new = time_zone_offset_s(zone, wall_s - after_s) == after_s;

    return (struct payload_time){wall_ns - (by_old || !by_new ? before_s : after_s) * SECOND, true,
                                 by_old && by_new ? before_s - after_s : 0};
}

/* Returns why the node is not the row's timestamp, or NULL. */
static const char *read_time(const struct payload_mapping *rule, const struct json_node *node,
                             struct payload_time *time)
{
    bool has_offset = true;
    int64_t ns;

    if (!payload_json_epoch(node, 0, &ns) &&
        (node->kind != JSON_KIND_SCALAR || node->field.type != FIELD_STRING ||
         !calendar_read_wall(node->field.text, &ns, &has_offset) ||
         epoch_likely_unit(ns / SECOND) != SECOND))
        return "it is not a time from 1990 to 2099, so it is not the row's timestamp";
    if (!has_offset && rule->zone == NULL)
        return "it has no UTC offset, so it is not the row's timestamp; set zone in a rule";
    *time = has_offset ? (struct payload_time){ns, true, 0} : from_wall(rule->zone, ns);
    return NULL;
}

static bool is_time_name(struct slice name)
{
    return (name.size == 2 || name.size == 4 || name.size == 9) && (name.data[0] | 0x20) == 't' &&
           strncasecmp(name.data, name.size == 2 ? "ts" : "timestamp", name.size) == 0;
}

static void take_time(struct payload *payload, struct json_node *node, struct payload_time *time)
{
    const char *why = read_time(payload->rule, node, time);

    node->is_used = true;
    if (why != NULL)
        payload_build_note(payload, node->field.name, why);
}

/* Leaves `time` as it is if the record has none. */
static void find_time(struct payload *payload, struct json_node *record, struct payload_time *time)
{
    struct slice path = payload->rule->time;
    struct json_node *named = path.size > 0 ? json_tree_find(record, path) : NULL;

    if (named != NULL)
        take_time(payload, named, time);
    else if (path.size > 0 && !slice_equal(path, PAYLOAD_TEXT("arrival")))
        payload_build_note(payload, path, "the rule's time is not in the message");
    JSON_TREE_EACH (member, record) {
        if (member == named || !is_time_name(member->field.name))
            continue;
        if (path.size == 0)
            take_time(payload, member, time);
        else if (payload->rule->fields.count == 0)
            payload_build_note(payload, member->field.name, "the rule takes the time elsewhere");
        member->is_used = true;
    }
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
    char digits[NUMBER_TEXT_ROOM];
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
    uint32_t position = 0;

    if (node->kind <= JSON_KIND_SCALAR)
        return add_scalar(payload, row, name, node);
    if (name.size > NAME_SIZE_MAX) {
        payload_build_leave_out(payload, name, "its name is too long");
        return ERR_OK;
    }
    JSON_TREE_EACH (child, node) {
        enum err err = ERR_OK;

        if (!child->is_used)
            err =
                name.size == 0 && node->kind == JSON_KIND_OBJECT && child->kind == JSON_KIND_SCALAR
                    ? payload_build_value(payload, row, &child->field)
                    : add_child(payload, row, name, child, position);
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
    /* {_field} names the only listed value, and is the prefix of several. */
    if (node->kind != JSON_KIND_OBJECT && (name.size == 0 || payload->rule->fields.count > 1)) {
        err = last_name(payload, item, node, &name);
        if (err == ERR_OK && payload->field.size > 0)
            err = payload_build_join(payload, payload->field, PAYLOAD_TEXT("_"), name, &name);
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

/* ---- Rows ---------------------------------------------------------------------------------- */

static enum err take_tags(struct payload *payload, struct json_node *record)
{
    const struct payload_list *tags = &payload->rule->tags;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < tags->count && err == ERR_OK; i++) {
        struct json_node *node = json_tree_find(record, tags->items[i].path);
        bool found = node != NULL && node->kind == JSON_KIND_SCALAR;

        if (found)
            node->is_used = true;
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
    const struct payload_list *fields = &payload->rule->fields;
    struct payload_time time = {.ns = *untimed};
    struct slice name = payload->field;
    uint32_t row = 0;
    enum err err = take_tags(payload, record);

    find_time(payload, record, &time);
    *untimed += !time.is_own;
    if (err == ERR_OK && (payload->series == NULL || payload->rule->tags.count > 0))
        err = payload_build_series(payload);
    if (err == ERR_OK)
        err = payload_build_row(payload, time, &row);
    if (err != ERR_OK)
        return err;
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

enum err payload_json_rows(struct payload *payload)
{
    struct json_node *root = payload->json.nodes;
    int64_t untimed = 0;
    enum err err = ERR_OK;

    if (root->kind <= JSON_KIND_SCALAR)
        return payload_json_scalar(payload, root);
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

static struct slice scalar_name(const struct payload *payload, enum field_type type)
{
    const struct payload_list *types = &payload->rule->types;

    if (payload->field.size > 0)
        return payload->field;
    for (uint32_t i = 0; i < types->count; i++) {
        if (slice_equal(types->items[i].name, PAYLOAD_TEXT("value")))
            return types->items[i].name;
    }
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
        err = add_scalar(payload, row, scalar_name(payload, node->field.type), node);
    return err;
}
