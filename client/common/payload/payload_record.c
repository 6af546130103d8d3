#include "client/common/payload/payload_record.h"

#include <strings.h>

#include "client/common/payload/payload_account.h"
#include "client/common/payload/payload_json.h"
#include "client/common/payload/payload_reading.h"

/* Add the rule's tags that are in `node`, and take its time. */
static enum err read_context(struct payload *payload, struct json_node *node,
                             struct payload_time *time)
{
    const struct payload_mapping *rule = payload->rule;
    struct json_node *stamp = rule->time.size > 0 ? json_tree_find(node, rule->time) : NULL;

    for (uint32_t i = 0; i < rule->tags.count; i++) {
        struct json_node *value = json_tree_find(node, rule->tags.items[i].path);
        enum err err;

        if (value == NULL || value->kind != JSON_KIND_SCALAR)
            continue;
        value->is_used = value->is_placed = true;
        if ((err = payload_build_tag(payload, rule->tags.items[i].name, value->field.text)) !=
            ERR_OK)
            return err;
    }
    if (stamp == NULL)
        stamp = payload_member_scan(node).of[PAYLOAD_ROLE_TIME];
    payload_reading_time(payload, stamp, time);
    return ERR_OK;
}

/* ---- Records ------------------------------------------------------------------------------- */

static bool is_listed(const struct payload_list *good, struct slice text)
{
    for (uint32_t i = 0; i < good->count; i++) {
        struct slice word = good->items[i].path;

        if (word.size == text.size && strncasecmp(word.data, text.data, text.size) == 0)
            return true;
    }
    return false;
}

/* Sources such as OPC UA omit the quality of a good value. */
static bool is_good(struct payload *payload, struct slice name, struct json_node *record)
{
    const struct payload_mapping *rule = payload->rule;
    struct json_node *mark;
    enum payload_quality quality;

    if (rule->quality.size == 0 || (mark = json_tree_find(record, rule->quality)) == NULL)
        return true;
    mark->is_used = true;
    if (rule->good.count == 0) {
        struct json_node bare = *mark; /* The rule has said what it is, so its name does not. */

        bare.field.name = PAYLOAD_TEXT("");
        quality = mark->kind == JSON_KIND_SCALAR ? payload_member_quality(&bare)
                                                 : payload_member_status(mark);
    } else {
        quality =
            is_listed(&rule->good, mark->field.text) ? PAYLOAD_QUALITY_GOOD : PAYLOAD_QUALITY_BAD;
    }
    payload_account_ignore(quality == PAYLOAD_QUALITY_BAD ? record : mark);
    if (quality == PAYLOAD_QUALITY_BAD)
        payload_build_bad_quality(payload, name, PAYLOAD_BAD_QUALITY);
    else if (quality != PAYLOAD_QUALITY_GOOD)
        payload_build_leave_out(payload, name,
                                "its quality has no known meaning; list the good ones in the "
                                "rule's key good");
    return quality == PAYLOAD_QUALITY_GOOD;
}

static enum err add_named(struct payload *payload, struct payload_time time,
                          struct json_node *record, struct json_node *label)
{
    struct slice field = payload->field, name = {0};
    enum payload_reading_fate fate = PAYLOAD_READING_STORED;
    struct payload_members members;
    uint32_t row = 0, first = payload->value_count;
    enum err err = payload_reading_name(payload, field, label->field.text, &name);

    label->is_used = label->is_placed = true;
    members = payload_member_scan(record);
    if (err != ERR_OK || !is_good(payload, name, record))
        return err;
    if (payload->rule->quality.size == 0 && !payload->rule->flattens)
        fate = payload_reading_assess(payload, name, &members);
    if (fate == PAYLOAD_READING_IGNORED ||
        (err = payload_reading_row(payload, time, &row)) != ERR_OK)
        return err;
    if (payload->rule->fields.count == 0)
        return payload_reading_add(payload, row, name, &members, fate);
    if (fate == PAYLOAD_READING_DOUBTFUL) {
        members.of[PAYLOAD_ROLE_QUALITY]->is_used = true; /* It must not be assessed again. */
        if ((err = payload_reading_doubtful_name(payload, name, &name)) != ERR_OK)
            return err;
    }
    if (payload->rule->fields.count == 1 &&
        json_tree_find(record, payload->rule->fields.items[0].path) == NULL)
        payload_build_leave_out(payload, name, "its record lacks the rule's value");
    payload->field = name;
    err = payload_json_fields(payload, row, record);
    payload->field = field;
    payload_build_record(payload, row, first);
    return err;
}

static enum err add_unnamed(struct payload *payload, struct payload_time time,
                            struct json_node *record)
{
    struct slice name = payload->field.size > 0 ? payload->field : PAYLOAD_TEXT("value");
    uint32_t row = 0;
    enum err err;

    if (!is_good(payload, name, record))
        return ERR_OK;
    if ((err = payload_build_series(payload)) != ERR_OK ||
        (err = payload_build_row(payload, time, &row)) != ERR_OK)
        return err;
    return record->kind <= JSON_KIND_SCALAR ? payload_json_flatten(payload, row, name, record)
                                            : payload_json_fields(payload, row, record);
}

/* Records with neither a name nor a time are samples, which a nanosecond keeps apart. */
static enum err add_record(struct payload *payload, uint32_t parent, struct json_node *record,
                           int64_t position)
{
    struct slice path = payload->rule->name;
    struct payload_time time = payload_reading_enter(payload, parent);
    struct json_node *label;
    enum err err;

    time.ns += path.size == 0 ? position : 0;
    if ((err = read_context(payload, record, &time)) != ERR_OK)
        return err;
    if (path.size == 0)
        return add_unnamed(payload, time, record);
    label = json_tree_find(record, path);
    if (label != NULL && label->kind == JSON_KIND_SCALAR && label->field.text.size > 0)
        return add_named(payload, time, record, label);
    payload_build_leave_out(payload, path, "a record lacks the rule's name");
    return ERR_OK;
}

/* Sources that convert from XML write a single record without its array. */
static enum err add_records(struct payload *payload, uint32_t parent, struct json_node *list)
{
    int64_t position = 0;

    if (list->kind != JSON_KIND_ARRAY)
        return add_record(payload, parent, list, 0);
    JSON_TREE_EACH (record, list) {
        enum err err = add_record(payload, parent, record, position++);

        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* ---- The path of `rows` -------------------------------------------------------------------- */

/* Split a path at its first ".*.". Without one, the rest is empty. */
static struct slice split(struct slice path, struct slice *ret_rest)
{
    const char *star = memmem(path.data, path.size, ".*.", 3);

    *ret_rest = (struct slice){0};
    if (star == NULL)
        return path;
    *ret_rest = (struct slice){star + 3, path.size - (size_t)(star + 3 - path.data)};
    return (struct slice){path.data, (size_t)(star - path.data)};
}

static enum err add_scopes(struct payload *payload, uint32_t parent, struct json_node *list,
                           struct slice path);

static enum err add_scope(struct payload *payload, uint32_t parent, struct json_node *node,
                          struct slice path)
{
    struct payload_time time = payload_reading_enter(payload, parent);
    struct slice rest;
    struct json_node *list = json_tree_find(node, split(path, &rest));
    uint32_t row = 0;
    enum err err = read_context(payload, node, &time);

    if (err != ERR_OK || (err = payload_reading_row(payload, time, &row)) != ERR_OK)
        return err;
    if (list != NULL && list->kind != JSON_KIND_NULL) {
        list->is_used = true;
        err =
            rest.size > 0 ? add_scopes(payload, row, list, rest) : add_records(payload, row, list);
    } else if (payload->rule->fields.count > 0) {
        payload_build_leave_out(payload, path, "the rule's rows are not in the message");
    }
    if (err != ERR_OK || payload->rule->fields.count > 0)
        return err;
    return payload_json_flatten(payload, row,
                                node->kind == JSON_KIND_OBJECT || payload->field.size > 0
                                    ? payload->field
                                    : PAYLOAD_TEXT("value"),
                                node);
}

static enum err add_scopes(struct payload *payload, uint32_t parent, struct json_node *list,
                           struct slice path)
{
    if (list->kind == JSON_KIND_SCALAR)
        return add_scope(payload, parent, list, path);
    JSON_TREE_EACH (node, list) {
        enum err err = add_scope(payload, parent, node, path);

        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

enum err payload_record_rows(struct payload *payload)
{
    struct json_node *root = payload->json.nodes;
    struct slice path = payload->rule->rows;
    uint32_t row = 0;
    enum err err = payload_reading_row(payload, (struct payload_time){0}, &row);

    if (err != ERR_OK)
        return err;
    if (path.size == 0 || slice_equal(path, PAYLOAD_TEXT("*")))
        return add_records(payload, row, root);
    if (path.size > 2 && memcmp(path.data, "*.", 2) == 0)
        return add_scopes(payload, row, root, (struct slice){path.data + 2, path.size - 2});
    return root->kind == JSON_KIND_ARRAY ? add_scopes(payload, row, root, path)
                                         : add_scope(payload, row, root, path);
}
