#include "client/common/payload/payload_reading.h"

#include "client/common/payload/payload_account.h"
#include "client/common/payload/payload_json.h"
#include "client/common/payload/payload_time.h"
#include "storage/text/quote.h"

struct payload_time payload_reading_enter(struct payload *payload, uint32_t parent)
{
    const struct payload_series *series = payload->rows[parent].series;

    payload->series = series;
    payload->table = series->table;
    payload->tag_count = series->tag_count;
    memcpy(payload->tags, series->tags, series->tag_count * sizeof *series->tags);
    return payload->rows[parent].time;
}

static bool is_taken(const struct payload *payload, struct slice name)
{
    for (uint32_t i = 0; i < payload->tag_count; i++) {
        if (slice_equal(payload->tags[i].name, name))
            return true;
    }
    return slice_equal(name, PAYLOAD_TEXT("time"));
}

enum err payload_reading_tag(struct payload *payload, struct slice name, struct json_node *value)
{
    const char *fault;
    enum err err = ERR_OK;

    if (value == NULL || value->kind != JSON_KIND_SCALAR)
        return ERR_OK;
    value->is_used = value->is_placed = true;
    while (err == ERR_OK && is_taken(payload, name))
        err = payload_build_join(payload, name, PAYLOAD_TEXT("_"), PAYLOAD_TEXT(""), &name);
    if (err == ERR_OK && (fault = payload_build_name_fault(name)) != NULL)
        return err_set(ERR_INVALID, "the tag name \"%s\" %s; set flatten: true in a rule",
                       quote(name).text, fault);
    return err == ERR_OK ? payload_build_tag(payload, name, value->field.text) : err;
}

void payload_reading_time(struct payload *payload, struct json_node *node,
                          struct payload_time *time)
{
    struct payload_time own;
    const char *why;

    if (node == NULL || node->kind != JSON_KIND_SCALAR)
        return;
    why = payload_time_read(payload->rule, node, &own);
    node->is_used = node->is_placed = why == NULL;
    if (slice_equal(payload->rule->time, PAYLOAD_TEXT("arrival")))
        return;
    if (why == NULL) {
        *time = own;
    } else if (payload->rule->time.size == 0 && payload_member_is(node, "t")) {
        return;
    } else if (payload_time_classify(payload->rule, node, &own) == PAYLOAD_TIME_LOCAL) {
        node->is_wanted = true; /* Even if the rule selects other fields, it needs the time. */
        payload_build_doubt(payload, PAYLOAD_DOUBT_LIKELY, node->field.name, why);
    } else {
        payload->result.implausible_times++;
        payload_build_remark(payload, "the time of a record is not used", why);
    }
}

enum err payload_reading_row(struct payload *payload, struct payload_time time, uint32_t *ret_row)
{
    enum err err = payload_build_series(payload);

    return err == ERR_OK ? payload_build_shared_row(payload, time, ret_row) : err;
}

enum err payload_reading_name(struct payload *payload, struct slice prefix, struct slice name,
                              struct slice *ret_name)
{
    if (prefix.size > 0 && name.size > 0)
        return payload_build_join(payload, prefix, PAYLOAD_TEXT("_"), name, ret_name);
    *ret_name = prefix.size > 0 ? prefix : name;
    return ERR_OK;
}

/* ---- Formats ------------------------------------------------------------------------------- */

/* Siemens Industrial Edge has 0 for bad, 1 for uncertain, and 2 and 3 for good. Other sources use
 * `qc` with other codes, so it counts only beside `id` and `val`. */
static struct json_node *find_siemens_code(const struct payload_members *members)
{
    const struct json_node *value = members->of[PAYLOAD_ROLE_VALUE];
    struct json_node *code;

    if (members->others == 0 || value == NULL || members->of[PAYLOAD_ROLE_OWNER] == NULL ||
        !slice_equal(value->field.name, PAYLOAD_TEXT("val")))
        return NULL;
    code = json_tree_find(members->record, PAYLOAD_TEXT("qc"));
    return code != NULL && code->kind == JSON_KIND_SCALAR && code->field.text.size == 1 &&
                   code->field.text.data[0] >= '0' && code->field.text.data[0] <= '3'
               ? code
               : NULL;
}

/* Kepware's standard template has exactly `id`, `v`, `q` and `t`. */
static struct json_node *find_kepware_flag(struct json_node *record)
{
    struct json_node *flag = NULL;
    unsigned count = 0;

    JSON_TREE_EACH (member, record) {
        struct slice name = member->field.name;

        if (slice_is(name, "q") && member->field.type == FIELD_BOOL)
            flag = member;
        else if (!slice_is(name, "id") && !slice_is(name, "v") && !slice_is(name, "t"))
            return NULL;
        count++;
    }
    return count == 4 && flag != NULL && flag->kind == JSON_KIND_SCALAR ? flag : NULL;
}

static bool is_from_opcua(struct json_node *record)
{
    JSON_TREE_EACH (member, record) {
        if (member->field.name.size >= strlen("sourcetimestamp") &&
            (payload_member_is(member, "sourcetimestamp") ||
             payload_member_is(member, "servertimestamp")))
            return true;
    }
    return false;
}

/* Return the member that the format of a record defines as its quality, or NULL. */
static struct json_node *find_defined(const struct payload_members *members, bool *ret_is_good)
{
    struct json_node *mark = members->of[PAYLOAD_ROLE_QUALITY];
    enum payload_quality quality;

    if (mark == NULL) {
        mark = find_siemens_code(members);
        *ret_is_good = mark != NULL && mark->field.text.data[0] >= '2';
        return mark;
    }
    if (mark == find_kepware_flag(members->record)) {
        *ret_is_good = mark->field.bits != 0;
        return mark;
    }
    if (!payload_member_is(mark, "statuscode") || !is_from_opcua(members->record))
        return NULL;
    quality = payload_member_status(mark);
    *ret_is_good = quality == PAYLOAD_QUALITY_GOOD;
    return quality != PAYLOAD_QUALITY_UNKNOWN ? mark : NULL;
}

/* The Modbus nodes of Node-RED add a dozen members that say where the register is, and its OPC UA
 * nodes several that describe the encoding. */
static void ignore_descriptions(struct payload *payload, const struct payload_members *members)
{
    struct json_node *record = members->record;
    bool is_register = json_tree_find(record, PAYLOAD_TEXT("addressStart")) != NULL &&
                       json_tree_find(record, PAYLOAD_TEXT("addressOffset")) != NULL;

    if (!is_register && !is_from_opcua(record))
        return;
    JSON_TREE_EACH (member, record) {
        if (member == members->of[PAYLOAD_ROLE_VALUE] || member->is_used ||
            !(is_register || payload_member_role(member) == PAYLOAD_ROLE_SYNTAX ||
              payload_member_is(member, "servertimestamp")))
            continue;
        member->is_used = true;
        payload_account_ignore(member);
        payload_build_note(payload, member->field.name, "it only describes the value");
    }
}

/* ---- Values -------------------------------------------------------------------------------- */

void payload_reading_count_doubtful(struct payload *payload, struct slice name)
{
    payload->result.bad_quality++;
    payload_build_doubt(payload, PAYLOAD_DOUBT_NONE, name,
                        "it seems to be marked as bad, so its field ends in _doubtful; if that is "
                        "no quality, set flatten: true in a rule");
}

enum err payload_reading_doubtful_name(struct payload *payload, struct slice name,
                                       struct slice *ret_name)
{
    return payload_reading_name(payload, name, PAYLOAD_TEXT("doubtful"), ret_name);
}

enum payload_reading_fate payload_reading_assess(struct payload *payload, struct slice name,
                                                 const struct payload_members *members)
{
    const struct json_node *value = members->of[PAYLOAD_ROLE_VALUE];
    enum payload_quality quality;
    bool is_good = false;
    struct json_node *mark = find_defined(members, &is_good);

    if (mark != NULL) {
        mark->is_used = true;
        payload_account_ignore(is_good ? mark : members->record);
        if (!is_good)
            payload_build_bad_quality(payload, name, PAYLOAD_BAD_QUALITY);
        return is_good ? PAYLOAD_READING_STORED : PAYLOAD_READING_IGNORED;
    }
    mark = members->of[PAYLOAD_ROLE_QUALITY];
    quality = mark != NULL ? payload_member_quality(mark) : PAYLOAD_QUALITY_UNKNOWN;
    if (value == NULL || value->kind == JSON_KIND_NULL) {
        payload->result.bad_quality +=
            quality == PAYLOAD_QUALITY_BAD || payload_member_has_error(members);
        return PAYLOAD_READING_STORED;
    }
    /* Among other numbers, `q` is more likely a reactive power. */
    if (quality == PAYLOAD_QUALITY_GOOD || quality == PAYLOAD_QUALITY_UNKNOWN ||
        (mark->field.type == FIELD_FLOAT && members->others > 0 && payload_member_is(mark, "q")))
        return PAYLOAD_READING_STORED;
    if (quality == PAYLOAD_QUALITY_BAD)
        payload_reading_count_doubtful(payload, name);
    else
        payload_build_doubt(payload, PAYLOAD_DOUBT_LIKELY, name,
                            "its quality is 0, which is bad for some sources and good for others; "
                            "set rows, name, quality and good in a rule");
    return PAYLOAD_READING_DOUBTFUL;
}

enum err payload_reading_add(struct payload *payload, uint32_t row, struct slice name,
                             const struct payload_members *members, enum payload_reading_fate fate)
{
    struct json_node *value = members->of[PAYLOAD_ROLE_VALUE];
    uint32_t first = payload->value_count;
    struct slice field = name;
    enum err err = ERR_OK;

    ignore_descriptions(payload, members);
    if (fate == PAYLOAD_READING_DOUBTFUL)
        err = payload_reading_doubtful_name(payload, name, &field);
    if (err == ERR_OK && value != NULL) {
        value->is_used = true;
        err = payload_json_flatten(payload, row, field, value);
    }
    if (err == ERR_OK)
        err = payload_json_members(payload, row, name, members->record);
    payload_build_record(payload, row, first);
    return err;
}
