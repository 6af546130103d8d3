#include "client/common/payload/payload_radio.h"

#include <strings.h>

static struct json_node *find_scalar(struct json_node *root, struct slice name)
{
    JSON_TREE_EACH (member, root) {
        if (slice_equal_short(member->field.name, name) && member->kind == JSON_KIND_SCALAR)
            return member;
    }
    return NULL;
}

static bool names_program(struct slice topic)
{
    for (const char *at = topic.data, *end = at + topic.size; end - at >= 6; at++) {
        if (strncasecmp(at, "rtl433", 6) == 0 ||
            (end - at >= 7 && strncasecmp(at, "rtl", 3) == 0 && memcmp(at + 4, "433", 3) == 0))
            return true;
    }
    return false;
}

/* The program always sends `time`. */
static bool has_typical_member(struct json_node *root)
{
    static const char *const names[] = {"mic", "battery_ok", "temperature_C", "temperature_F"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (find_scalar(root, slice_from_text(names[i])) != NULL)
            return find_scalar(root, PAYLOAD_TEXT("time")) != NULL;
    }
    return false;
}

static bool ends_in(struct slice topic, const struct json_node *id)
{
    const char *slash = memrchr(topic.data, '/', topic.size);

    return id != NULL && slash != NULL &&
           slice_equal((struct slice){slash + 1, (size_t)(topic.data + topic.size - slash) - 1},
                       id->field.text);
}

static bool has_tag(const struct payload *payload, struct slice name)
{
    for (uint32_t i = 0; i < payload->tag_count; i++) {
        if (slice_equal(payload->tags[i].name, name))
            return true;
    }
    return false;
}

enum err payload_radio_tags(struct payload *payload)
{
    static const char *const names[] = {"model", "id", "channel"};
    struct json_node *root = payload->json.nodes;
    const struct json_node *model = find_scalar(root, PAYLOAD_TEXT("model"));
    struct slice topic = payload->message->topic;
    uint32_t others = 0;
    enum err err = ERR_OK;

    if (model == NULL || model->field.type != FIELD_STRING ||
        (!names_program(topic) && !has_typical_member(root)))
        return ERR_OK;
    payload->form = PAYLOAD_FORM_OTHER;
    if (ends_in(topic, find_scalar(root, PAYLOAD_TEXT("id"))))
        return ERR_OK;
    JSON_TREE_EACH (member, root) {
        bool identifies = false;

        for (size_t i = 0; i < sizeof names / sizeof *names; i++)
            identifies |= slice_equal(member->field.name, slice_from_text(names[i]));
        if (identifies && member->kind == JSON_KIND_SCALAR && err == ERR_OK &&
            !has_tag(payload, member->field.name)) {
            member->is_used = member->is_placed = true;
            err = payload_build_tag(payload, member->field.name, member->field.text);
        } else {
            others += member->kind != JSON_KIND_NULL &&
                      !slice_equal(member->field.name, PAYLOAD_TEXT("time"));
        }
    }
    /* A doorbell sends nothing but its identity, and a row needs a field. */
    JSON_TREE_EACH (member, root)
        member->is_used &= others > 0 || member != model;
    return err;
}
