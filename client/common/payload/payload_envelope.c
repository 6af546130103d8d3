#include "client/common/payload/payload_envelope.h"

#include <strings.h>

#include "client/common/payload/payload_account.h"
#include "client/common/payload/payload_json.h"

enum { PAIR_TAGS_MAX = 32 };

static struct json_node *get(struct json_node *object, const char *name, enum json_kind kind)
{
    struct json_node *node = json_tree_find(object, slice_from_text(name));

    return node != NULL && node->kind == kind ? node : NULL;
}

/* ---- InfluxDB ------------------------------------------------------------------------------ */

static bool is_flat(struct json_node *object)
{
    JSON_TREE_EACH (member, object) {
        if (member->kind > JSON_KIND_SCALAR)
            return false;
    }
    return object->kind == JSON_KIND_OBJECT;
}

/* Return the member that names a point's table, or NULL if the object is not a point. */
static struct json_node *table_of_point(struct json_node *point)
{
    static const char *const names[] = {"measurement", "name", "tags", "fields",
                                        "timestamp",   "time", NULL};
    struct json_node *table = NULL;

    if (get(point, "fields", JSON_KIND_OBJECT) == NULL)
        return NULL;
    JSON_TREE_EACH (member, point) {
        int at = payload_member_among(member->field.name, names);

        if (at < 0 || (at <= 1 && table != NULL) || (at == 2 && !is_flat(member)))
            return NULL;
        table = at <= 1 ? member : table;
    }
    /* Telegraf always writes the tags. Without them, `name` is more likely that of a device. */
    if (table != NULL && payload_member_is(table, "name") &&
        get(point, "tags", JSON_KIND_OBJECT) == NULL)
        return NULL;
    return payload_member_is_word(table) ? table : NULL;
}

static enum err add_tagged(struct payload *payload, struct payload_time time,
                           struct json_node *fields, struct json_node *tags)
{
    uint32_t row = 0, first = payload->value_count;
    enum err err = ERR_OK;

    for (uint32_t i = 1; tags != NULL && i < tags->span && err == ERR_OK; i++)
        err = payload_reading_tag(payload, tags[i].field.name, &tags[i]);
    if (err == ERR_OK)
        err = payload_reading_row(payload, time, &row);
    if (err == ERR_OK)
        err = payload_json_members(payload, row, payload->field, fields);
    if (err == ERR_OK)
        payload_build_record(payload, row, first);
    return err;
}

static enum err add_point(struct payload *payload, uint32_t parent, struct json_node *point)
{
    struct payload_time time = payload_reading_enter(payload, parent);
    struct payload_members members = payload_member_scan(point);
    struct json_node *stamp = members.of[PAYLOAD_ROLE_TIME];
    struct json_node *table = table_of_point(point);

    table->is_placed = true; /* Or the rule overrides it. */
    if (!payload->has_table)
        payload->table = table->field.text;
    if (!members.is_time_used)
        payload_reading_time(payload, stamp, &time);
    if (stamp != NULL && !stamp->is_used && stamp->kind != JSON_KIND_NULL)
        payload_build_leave_out(payload, stamp->field.name,
                                members.is_time_used ? "its point has another timestamp"
                                                     : "it is not a usable time");
    return add_tagged(payload, time, get(point, "fields", JSON_KIND_OBJECT),
                      get(point, "tags", JSON_KIND_OBJECT));
}

/* Whether a member says where values come from, as "room", "sensorId" and "tag1" do. */
static bool names_origin(struct slice name)
{
    static const char *const words[] = {
        "area",     "asset",   "building", "channel", "device", "floor", "host",   "id",   "line",
        "location", "machine", "meter",    "name",    "node",   "plant", "region", "room", "sensor",
        "serial",   "site",    "source",   "station", "tag",    "zone",  NULL};

    while (name.size > 0 && name.data[name.size - 1] >= '0' && name.data[name.size - 1] <= '9')
        name.size--;
    if (name.size > 2 && strncasecmp(name.data + name.size - 2, "id", 2) == 0)
        name.size -= 2;
    else if (name.size > 4 && strncasecmp(name.data + name.size - 4, "name", 4) == 0)
        name.size -= 4;
    return payload_member_among(name, words) >= 0;
}

/* Two readings of a batch would share a name, or the second would have a number too. Devices also
 * send each value in an object of its own, as in [{"x":1},{"state":"ok"}]. So a message that is a
 * single pair needs a tag with a typical name. */
bool payload_envelope_is_pair(const struct payload *payload, struct json_node *node)
{
    struct slice topic = payload->message->topic;
    struct json_node *fields = node + 1, *tags;
    bool has_origin = node != payload->json.nodes;

    if (node->kind != JSON_KIND_ARRAY || node->span < 5 || !is_flat(fields) ||
        (topic.size > 11 && memcmp(topic.data, "v1/devices/", 11) == 0))
        return false;
    tags = fields + fields->span;
    if (tags == node + node->span || tags + tags->span != node + node->span || tags->span == 1 ||
        tags->span > 1 + PAIR_TAGS_MAX || !is_flat(tags))
        return false;
    JSON_TREE_EACH (tag, tags) {
        if (tag->field.type != FIELD_STRING || payload_member_role(tag) == PAYLOAD_ROLE_TIME ||
            json_tree_find(fields, tag->field.name) != NULL)
            return false;
        has_origin |= names_origin(tag->field.name);
    }
    return has_origin && fields->span > 1;
}

static enum err add_pair(struct payload *payload, uint32_t parent, struct json_node *pair)
{
    struct payload_time time = payload_reading_enter(payload, parent);
    struct json_node *fields = pair + 1;

    payload_reading_time(payload, payload_member_scan(fields).of[PAYLOAD_ROLE_TIME], &time);
    return add_tagged(payload, time, fields, fields + fields->span);
}

static enum err add_batch(struct payload *payload, uint32_t parent, struct json_node *batch)
{
    bool is_root = batch == payload->json.nodes;
    enum err err = ERR_END;

    if (is_root && payload_envelope_is_pair(payload, batch))
        return add_pair(payload, parent, batch);
    JSON_TREE_EACH (element, batch) {
        if (table_of_point(element) == NULL &&
            !(is_root && payload_envelope_is_pair(payload, element)))
            return ERR_END;
    }
    JSON_TREE_EACH (element, batch) {
        err = element->kind == JSON_KIND_OBJECT ? add_point(payload, parent, element)
                                                : add_pair(payload, parent, element);
        if (err != ERR_OK)
            break;
    }
    return err;
}

/* ---- ThingsBoard --------------------------------------------------------------------------- */

/* An entry without a time may have its values at the top. */
static enum err add_entry(struct payload *payload, uint32_t parent, struct slice device,
                          struct json_node *entry)
{
    struct payload_time time = payload_reading_enter(payload, parent);
    struct json_node name = {.field.text = device, .kind = JSON_KIND_SCALAR};
    struct json_node *values = get(entry, "values", JSON_KIND_OBJECT);
    uint32_t row = 0;
    enum err err = payload_reading_tag(payload, PAYLOAD_TEXT("device"), &name);

    payload_reading_time(payload, get(entry, "ts", JSON_KIND_SCALAR), &time);
    if (err == ERR_OK)
        err = payload_reading_row(payload, time, &row);
    if (err == ERR_OK && values != NULL) {
        values->is_used = true;
        err = payload_json_members(payload, row, payload->field, values);
    }
    return err == ERR_OK ? payload_json_members(payload, row, payload->field, entry) : err;
}

static enum err add_gateway(struct payload *payload, uint32_t parent, struct json_node *root)
{
    JSON_TREE_EACH (device, root) {
        if (device->kind != JSON_KIND_ARRAY)
            continue;
        device->is_used = true;
        JSON_TREE_EACH (entry, device) {
            enum err err = ERR_OK;

            if (entry->kind == JSON_KIND_OBJECT)
                err = add_entry(payload, parent, device->field.name, entry);
            else
                payload_build_leave_out(payload, device->field.name, "an entry is not an object");
            if (err != ERR_OK)
                return err;
        }
    }
    return payload_json_members(payload, parent, payload->field, root);
}

/* ---- Sources that share a topic ------------------------------------------------------------ */

/* Litmus separates its levels with dots. */
static bool is_level(struct slice topic, struct slice text)
{
    for (size_t at = 0, end = text.size; end <= topic.size; at++, end++) {
        if ((at == 0 || topic.data[at - 1] == '/' || topic.data[at - 1] == '.') &&
            (end == topic.size || topic.data[end] == '/' || topic.data[end] == '.') &&
            slice_equal((struct slice){topic.data + at, text.size}, text))
            return true;
    }
    return false;
}

/* All drivers may share a topic, and then only a tag keeps their values apart. */
static enum err add_origin(struct payload *payload, struct slice name, const struct json_node *node)
{
    struct json_node copy = *node; /* The member stays a field. */

    if (is_level(payload->message->topic, node->field.text))
        return ERR_OK;
    return payload_reading_tag(payload, name, &copy);
}

static enum err add_neuron(struct payload *payload, uint32_t parent, struct slice name,
                           struct json_node *root)
{
    struct json_node *node = get(root, "node", JSON_KIND_SCALAR);
    struct json_node *group = get(root, "group", JSON_KIND_SCALAR);
    struct json_node *errors = get(root, "errors", JSON_KIND_OBJECT);
    struct payload_time time;
    uint32_t row = 0;
    enum err err;

    if (node == NULL || group == NULL || get(root, "timestamp", JSON_KIND_SCALAR) == NULL ||
        (get(root, "values", JSON_KIND_OBJECT) == NULL &&
         get(root, "tags", JSON_KIND_ARRAY) == NULL))
        return ERR_END;
    if (errors != NULL) /* Their codes are fields of their own. */
        payload->result.bad_quality += errors->span - 1;
    time = payload_reading_enter(payload, parent);
    err = add_origin(payload, PAYLOAD_TEXT("device"), node);
    if (err == ERR_OK)
        err = add_origin(payload, PAYLOAD_TEXT("device_group"), group);
    if (err == ERR_OK)
        err = payload_reading_row(payload, time, &row);
    return err == ERR_OK ? payload_json_members(payload, row, name, root) : err;
}

static bool is_litmus(const struct payload *payload, struct json_node *record)
{
    return payload->has_hints && get(record, "registerId", JSON_KIND_SCALAR) != NULL;
}

static enum err add_litmus(struct payload *payload, uint32_t parent, struct slice name,
                           struct json_node *record)
{
    struct json_node *device = get(record, "deviceName", JSON_KIND_SCALAR);
    struct json_node *tag = get(record, "tagName", JSON_KIND_SCALAR);
    struct json_node *success = get(record, "success", JSON_KIND_SCALAR);
    struct json_node *value = json_tree_find(record, PAYLOAD_TEXT("value"));
    struct payload_time time;
    uint32_t row = 0, first = payload->value_count;
    enum err err;

    if (device == NULL || tag == NULL || success == NULL)
        return ERR_END;
    if (value != NULL && slice_equal(success->field.text, PAYLOAD_TEXT("false"))) {
        value->is_used = true;
        payload_account_ignore(value);
        payload_build_bad_quality(payload, tag->field.text, PAYLOAD_BAD_QUALITY);
    }
    time = payload_reading_enter(payload, parent);
    err = add_origin(payload, PAYLOAD_TEXT("device"), device);
    if (err == ERR_OK)
        err = add_origin(payload, PAYLOAD_TEXT("item"), tag);
    if (err == ERR_OK)
        err = payload_reading_row(payload, time, &row);
    if (err == ERR_OK)
        err = payload_json_members(payload, row, name, record);
    if (err == ERR_OK)
        payload_build_record(payload, row, first);
    return err;
}

/* The topic names the gateway, which forwards the packets of all nodes that it hears. */
static enum err add_meshtastic(struct payload *payload, uint32_t parent, struct slice name,
                               struct json_node *root)
{
    struct json_node *from = get(root, "from", JSON_KIND_SCALAR);
    struct json_node *sender = get(root, "sender", JSON_KIND_SCALAR);
    struct payload_time time;
    uint32_t row = 0;
    enum err err;

    if (from == NULL || sender == NULL || sender->field.text.size == 0 ||
        sender->field.text.data[0] != '!' || get(root, "channel", JSON_KIND_SCALAR) == NULL ||
        json_tree_find(root, PAYLOAD_TEXT("payload")) == NULL)
        return ERR_END;
    time = payload_reading_enter(payload, parent);
    err = add_origin(payload, PAYLOAD_TEXT("device"), from);
    if (err == ERR_OK)
        err = payload_reading_row(payload, time, &row);
    return err == ERR_OK ? payload_json_members(payload, row, name, root) : err;
}

/* ---- Sources with times of their own ------------------------------------------------------- */

/* A phone queues its positions while it is offline. */
static enum err add_owntracks(struct payload *payload, uint32_t parent, struct slice name,
                              struct json_node *root)
{
    const struct json_node *type = get(root, "_type", JSON_KIND_SCALAR);
    const struct json_node *stamp = get(root, "tst", JSON_KIND_SCALAR);
    struct json_node copy; /* The member stays a field. */
    struct payload_time time;
    uint32_t row = 0;
    enum err err;

    if (type == NULL || stamp == NULL || payload->rule->time.size > 0 ||
        !slice_equal(type->field.text, PAYLOAD_TEXT("location")))
        return ERR_END;
    copy = *stamp;
    time = payload_reading_enter(payload, parent);
    payload_reading_time(payload, &copy, &time);
    err = payload_reading_row(payload, time, &row);
    return err == ERR_OK ? payload_json_members(payload, row, name, root) : err;
}

/* Two instruments may report the same path, so each source has a series. */
static enum err add_update(struct payload *payload, uint32_t parent, struct slice name,
                           struct json_node *update)
{
    struct payload_time time = payload_reading_enter(payload, parent);
    struct json_node *source = get(update, "$source", JSON_KIND_SCALAR);
    uint32_t row = 0;
    enum err err = payload_reading_tag(payload, PAYLOAD_TEXT("context"),
                                       get(payload->json.nodes, "context", JSON_KIND_SCALAR));

    if (source == NULL)
        source = get(update, "source.label", JSON_KIND_SCALAR);
    if (err == ERR_OK)
        err = payload_reading_tag(payload, PAYLOAD_TEXT("source"), source);
    payload_reading_time(payload, get(update, "timestamp", JSON_KIND_SCALAR), &time);
    if (err == ERR_OK)
        err = payload_reading_row(payload, time, &row);
    return err == ERR_OK ? payload_json_members(payload, row, name, update) : err;
}

static enum err add_signal_k(struct payload *payload, uint32_t parent, struct slice name,
                             struct json_node *root)
{
    struct json_node *updates = get(root, "updates", JSON_KIND_ARRAY);
    bool has_path = false;

    if (updates == NULL)
        return ERR_END;
    JSON_TREE_EACH (update, updates) {
        if (update->kind != JSON_KIND_OBJECT)
            return ERR_END;
        has_path |= get(update, "values.0.path", JSON_KIND_SCALAR) != NULL;
    }
    if (!has_path)
        return ERR_END;
    updates->is_used = true;
    JSON_TREE_EACH (update, updates) {
        enum err err = add_update(payload, parent, name, update);

        if (err != ERR_OK)
            return err;
    }
    (void)payload_reading_enter(payload, parent);
    return payload_json_members(payload, parent, name, root);
}

enum err payload_envelope_add(struct payload *payload, uint32_t parent, struct slice name,
                              struct json_node *node)
{
    enum err err;

    if (payload->rule->tags.count > 0)
        return ERR_END;
    if (node->kind == JSON_KIND_ARRAY)
        return add_batch(payload, parent, node);
    if (node->field.name.data == NULL && table_of_point(node) != NULL)
        return add_point(payload, parent, node);
    if (node != payload->json.nodes)
        return node->field.name.data == NULL && is_litmus(payload, node)
                   ? add_litmus(payload, parent, name, node)
                   : ERR_END;
    if (slice_equal(payload->message->topic, PAYLOAD_TEXT("v1/gateway/telemetry")))
        return add_gateway(payload, parent, node);
    err = add_signal_k(payload, parent, name, node);
    if (err != ERR_END || !payload->has_hints)
        return err;
    err = add_neuron(payload, parent, name, node);
    if (err == ERR_END && is_litmus(payload, node))
        err = add_litmus(payload, parent, name, node);
    if (err == ERR_END)
        err = add_meshtastic(payload, parent, name, node);
    return err == ERR_END ? add_owntracks(payload, parent, name, node) : err;
}
