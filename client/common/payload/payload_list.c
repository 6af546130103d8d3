#include "client/common/payload/payload_list.h"

#include "client/common/payload/payload_doubt.h"
#include "client/common/payload/payload_json.h"
#include "client/common/payload/payload_time.h"

/* These say nothing about the values in a list, so they are no prefix of its fields. */
static const char *const plain_names[] = {
    "values",   "vals",         "tags",    "metrics", "data",   "items",
    "readings", "measurements", "samples", "records", "points", "datapoints",
    "history",  "telemetry",    "payload", "value",   NULL};

/* A summary of the records of a list. */
struct survey {
    uint32_t count;
    uint32_t gaps;     /* Records that are null. */
    uint32_t readings; /* Records with a name and a value. */
    uint32_t named;    /* Records that a text identifies. */
    uint32_t stamped;  /* Records with a time member, even if a wrong clock has set it. */
    uint32_t timed;    /* Records whose time differs from that of the previous one. */
    bool has_date;     /* The time of some record is a text, which may lack a UTC offset. */
    bool has_owner;    /* Some record has an id, and so may be a channel. */
    bool is_doubtful;  /* Some record seems to have a name. */
};

/* ---- Records ------------------------------------------------------------------------------- */

static struct json_node *owner_of(const struct payload_members *members)
{
    struct json_node *owner = members->of[PAYLOAD_ROLE_OWNER];

    return owner != NULL && !payload_member_is_uuid(owner) ? owner : NULL;
}

/* The member that names the value of a record. NULL: there is none. */
static struct json_node *name_of(const struct payload_members *members)
{
    if (members->of[PAYLOAD_ROLE_NAME] != NULL)
        return members->of[PAYLOAD_ROLE_NAME];
    return members->of[PAYLOAD_ROLE_KIND] != NULL ? members->of[PAYLOAD_ROLE_KIND]
                                                  : owner_of(members);
}

/* The text that identifies a record without a value. NULL: there is none. */
static struct json_node *identity_of(const struct payload_members *members)
{
    struct json_node *owner = owner_of(members);

    return owner != NULL && owner->field.type == FIELD_STRING ? owner
                                                              : members->of[PAYLOAD_ROLE_NAME];
}

/* In a list with a plain name, a reading that has failed may lack its value. Elsewhere, an error or
 * a bad status without a value is the state of a machine or a connection, and is stored. */
static bool is_reading(const struct payload_members *members, bool is_plain)
{
    struct json_node *mark = members->of[PAYLOAD_ROLE_QUALITY];

    if (name_of(members) == NULL)
        return false;
    if (members->of[PAYLOAD_ROLE_VALUE] != NULL || (is_plain && payload_member_has_error(members)))
        return true;
    return members->others == 0 && mark != NULL &&
           payload_member_quality(mark) == PAYLOAD_QUALITY_BAD;
}

/* A number is written as id7, so that it cannot be taken for a position. */
static enum err field_name(struct payload *payload, struct slice prefix,
                           const struct json_node *label, struct slice *ret_name)
{
    struct slice name = label->field.text;
    enum err err = ERR_OK;

    if (label->field.type != FIELD_STRING)
        err = payload_build_join(payload, label->field.name, name, PAYLOAD_TEXT(""), &name);
    return err == ERR_OK ? payload_reading_name(payload, prefix, name, ret_name) : err;
}

static bool has_unused_value(struct json_node *record)
{
    JSON_TREE_EACH (member, record) {
        if (!member->is_used && member->kind != JSON_KIND_NULL &&
            (member->kind == JSON_KIND_SCALAR ? member->field.text.size > 0 : member->span > 1))
            return true;
    }
    return false;
}

/* Values of one name may still differ in their device or their kind, so those become tags. */
static enum err add_reading(struct payload *payload, struct payload_time time, struct slice prefix,
                            const struct payload_members *members)
{
    struct json_node *label = name_of(members), *owner = owner_of(members);
    struct json_node *kind = members->of[PAYLOAD_ROLE_KIND];
    enum payload_reading_fate fate;
    struct slice name = {0};
    uint32_t row = 0;
    enum err err = field_name(payload, prefix, label, &name);

    if (err != ERR_OK ||
        (fate = payload_reading_assess(payload, name, members)) == PAYLOAD_READING_IGNORED)
        return err;
    label->is_used = label->is_placed = true;
    /* A numeric id beside a name may count the readings. */
    if (owner != NULL && owner != label &&
        (owner->field.type == FIELD_STRING || !payload_member_is(owner, "id")))
        err = payload_reading_tag(payload, owner->field.name, owner);
    if (err == ERR_OK && kind != NULL && kind != label)
        err = payload_reading_tag(payload, kind->field.name, kind);
    payload_reading_time(payload, members->of[PAYLOAD_ROLE_TIME], &time);
    if (members->of[PAYLOAD_ROLE_VALUE] == NULL && !has_unused_value(members->record))
        label->is_used = false; /* It has no value to name, so it is one itself. */
    if (err == ERR_OK)
        err = payload_reading_row(payload, time, &row);
    if (err != ERR_OK)
        return err;
    return payload_reading_add(payload, row, name, members, fate);
}

/* Add a record as a row of its own, with the tag `tag` unless that is empty. */
static enum err add_row(struct payload *payload, struct payload_time time, struct slice prefix,
                        struct slice tag, struct json_node *record)
{
    struct payload_members members = payload_member_scan(record);
    struct json_node *identity = tag.size > 0 ? identity_of(&members) : NULL;
    uint32_t row = 0, first = payload->value_count;
    enum err err = payload_reading_tag(payload, tag, identity);

    payload_reading_time(payload, members.of[PAYLOAD_ROLE_TIME], &time);
    /* The record of an alarm or a badge may be nothing but a name, and a row needs a field. */
    if (identity != NULL && !has_unused_value(record))
        identity->is_used = false;
    if (err == ERR_OK)
        err = payload_reading_row(payload, time, &row);
    if (err == ERR_OK)
        err = payload_json_flatten(payload, row, prefix, record);
    if (err == ERR_OK)
        payload_build_record(payload, row, first);
    return err;
}

/* ---- Lists --------------------------------------------------------------------------------- */

/* Whether a record that is not understood looks as if something in it names its numbers: it begins
 * with a text, or has a text and a single number. */
static bool seems_named(struct json_node *record, const struct payload_members *members,
                        uint32_t position)
{
    const struct json_node *owner = members->of[PAYLOAD_ROLE_OWNER];
    uint32_t words = 0, numbers = 0, switches = 0;
    bool has_text = false, begins_with_word = false;

    if (owner != NULL && owner->field.type == FIELD_FLOAT) { /* Channels count from 0 or 1. */
        double number = float_from_bits(owner->field.bits);

        return number != position && number != position + 1;
    }
    JSON_TREE_EACH (member, record)
        has_text |= member->field.type == FIELD_STRING;
    if (!has_text && owner == NULL)
        return false;
    JSON_TREE_EACH (member, record) {
        enum payload_role role = payload_member_role(member);
        bool is_word = payload_member_is_word(member);

        if (role > PAYLOAD_ROLE_VALUE && role < PAYLOAD_ROLES)
            continue;
        begins_with_word |= is_word && words + numbers == 0;
        words += is_word;
        numbers += !is_word;
        switches += member->field.type == FIELD_BOOL;
    }
    return owner != NULL || members->of[PAYLOAD_ROLE_NAME] != NULL ||
           (begins_with_word && words + numbers > 1) ||
           (words > 0 && numbers == 1 && switches == 0);
}

/* Pairs such as ["temp",21.5] and [1769860800,21.5]. */
static bool seems_keyed(const struct payload *payload, const struct json_node *element)
{
    struct payload_time time;

    return element->kind == JSON_KIND_ARRAY && element->span > 2 &&
           (payload_member_is_word(element + 1)
                ? !payload_member_is_word(element + 2)
                : payload_time_read(payload->rule, element + 1, &time) == NULL);
}

static struct survey survey_of(const struct payload *payload, struct json_node *list, bool is_plain)
{
    struct survey survey = {0};
    struct payload_time last = {0}, time;

    JSON_TREE_EACH (record, list) {
        struct payload_members members;
        const struct json_node *stamp;

        survey.count++;
        survey.gaps += record->kind == JSON_KIND_NULL;
        if (record->kind != JSON_KIND_OBJECT) {
            survey.is_doubtful |= seems_keyed(payload, record);
            continue;
        }
        members = payload_member_scan(record);
        stamp = members.of[PAYLOAD_ROLE_TIME];
        survey.readings += is_reading(&members, is_plain);
        survey.named += identity_of(&members) != NULL;
        if (survey.readings > 0) /* That decides it. */
            break;
        survey.is_doubtful |= seems_named(record, &members, survey.count - 1);
        survey.stamped += stamp != NULL;
        survey.has_date |= payload_member_is_word(stamp);
        survey.has_owner |= members.of[PAYLOAD_ROLE_OWNER] != NULL;
        if (stamp != NULL && payload_time_read(payload->rule, stamp, &time) == NULL) {
            survey.timed += time.ns != last.ns;
            last = time;
        }
    }
    return survey;
}

/* In [{"type":"AI","value":3},{"type":"AI","value":4}], only positions tell the values apart. */
static bool has_channels(struct json_node *list)
{
    struct slice last = {0};

    JSON_TREE_EACH (record, list) {
        struct payload_members members = payload_member_scan(record);
        const struct json_node *kind = members.of[PAYLOAD_ROLE_KIND];

        if (kind == NULL || kind != name_of(&members) || members.others > 0 ||
            members.of[PAYLOAD_ROLE_OWNER] != NULL || members.of[PAYLOAD_ROLE_TIME] != NULL)
            return false;
        if (last.size > 0 && slice_equal(kind->field.text, last))
            return true;
        last = kind->field.text;
    }
    return false;
}

/* The layout must not change when two samples fall into one second, or when the clock is set. */
static bool has_samples(const struct survey *survey)
{
    uint32_t records = survey->count - survey->gaps;

    return !survey->is_doubtful && survey->stamped == records && survey->timed > 0 &&
           (survey->timed == records || !survey->has_owner);
}

static enum err add_readings(struct payload *payload, uint32_t parent, struct slice name,
                             struct slice prefix, struct json_node *list)
{
    JSON_TREE_EACH (record, list) {
        struct payload_members members = payload_member_scan(record);
        enum err err = ERR_OK;

        if (name_of(&members) != NULL)
            err = add_reading(payload, payload_reading_enter(payload, parent), prefix, &members);
        else if (record->span > 1 || record->kind == JSON_KIND_SCALAR)
            payload_build_leave_out(payload, name, "a value of this list has no name");
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

static enum err add_rows(struct payload *payload, uint32_t parent, struct slice prefix,
                         struct slice tag, struct json_node *list)
{
    JSON_TREE_EACH (record, list) {
        enum err err = ERR_OK;

        if (record->kind != JSON_KIND_NULL)
            err = add_row(payload, payload_reading_enter(payload, parent), prefix, tag, record);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* A rule that takes a tag or the time from a position relies on the positions. */
static bool is_claimed(const struct json_node *list)
{
    for (uint32_t i = 1; i < list->span; i++) {
        if (list[i].is_used)
            return true;
    }
    return false;
}

enum err payload_list_add(struct payload *payload, uint32_t parent, struct slice name,
                          struct json_node *list)
{
    bool is_plain = payload_member_among(list->field.name, plain_names) >= 0;
    struct slice prefix = is_plain && slice_equal(name, list->field.name) ? PAYLOAD_TEXT("") : name;
    struct survey survey;
    bool is_series;

    if (list->span == 1 || is_claimed(list))
        return ERR_END;
    survey = survey_of(payload, list, is_plain);
    if (survey.readings > 0 && has_channels(list))
        survey = (struct survey){.count = survey.count, .is_doubtful = true};
    if (survey.readings > 0)
        return add_readings(payload, parent, name, prefix, list);
    /* A tag `tags` or `values` would be a poor one. */
    if (survey.named > 0 && survey.named + survey.gaps == survey.count)
        return add_rows(payload, parent, prefix, prefix.size > 0 ? prefix : PAYLOAD_TEXT("item"),
                        list);
    if (is_plain && has_samples(&survey))
        return add_rows(payload, parent, prefix, PAYLOAD_TEXT(""), list);
    if (survey.count > PAYLOAD_LIST_POSITIONS_MAX) {
        payload_build_leave_out(payload, name,
                                "it is too long for a field at each position; set rows in a rule");
        return ERR_OK;
    }
    is_series = survey.timed > 1 ||
                (is_plain && (survey.is_doubtful || survey.timed > 0 || survey.has_date));
    if (!payload_doubt_list(payload, list) && (is_series || survey.is_doubtful))
        payload_build_doubt(
            payload,
            is_series ? PAYLOAD_DOUBT_LIKELY : payload_doubt_positions(payload, name, list), name,
            "its records seem to have names or times, but are stored by "
            "position; set rows and name in a rule, or flatten: true");
    return ERR_END;
}

/* ---- Objects ------------------------------------------------------------------------------- */

/* In {"id":"s1","value":4}, the id may be that of a device. Such a record keeps its fields, and a
 * tag tells the ids apart. */
static enum err add_owned(struct payload *payload, struct payload_time time, struct slice prefix,
                          struct json_node *record, struct json_node *owner)
{
    uint32_t row = 0;
    enum err err = payload_reading_tag(payload, PAYLOAD_TEXT("item"), owner);

    owner->is_used = false;
    if (err == ERR_OK)
        err = payload_build_series(payload);
    if (err == ERR_OK)
        err = payload_build_row(payload, time, &row);
    return err == ERR_OK ? payload_json_members(payload, row, prefix, record) : err;
}

/* A device may add a `status` to only some records, which must not change their layout. */
static bool has_quality(const struct payload_members *members)
{
    struct json_node *mark = members->of[PAYLOAD_ROLE_QUALITY];

    return mark != NULL && !payload_member_is(mark, "status");
}

/* payload_time_find() has looked for the timestamp of an array's element, and has explained the
 * common names that it could not use. If `stamp` replaced a timestamp that it found, no row would
 * show that one. Only OPC UA defines that its timestamps precede those of the message. */
static bool is_time_settled(const struct json_node *stamp, struct payload_time found)
{
    static const char *const common[] = {"time", "timestamp", "ts", NULL};
    static const char *const opcua[] = {"sourcetimestamp", "servertimestamp", NULL};

    return payload_member_among(stamp->field.name, common) >= 0 ||
           (found.is_own && payload_member_among(stamp->field.name, opcua) < 0);
}

enum err payload_list_add_object(struct payload *payload, uint32_t parent, struct slice name,
                                 struct json_node *object, bool is_element)
{
    struct payload_members members = payload_member_scan(object);
    const struct json_node *stamp = members.of[PAYLOAD_ROLE_TIME];
    struct json_node *label = name_of(&members), *value = members.of[PAYLOAD_ROLE_VALUE];
    bool is_opcua = stamp != NULL && payload_member_is(stamp, "sourcetimestamp");
    struct payload_time time;

    /* An array of records with `n` gets here only if a rule has turned SenML off. */
    if (!is_reading(&members, false) || members.is_name_used || !(is_element || is_opcua) ||
        payload_member_is(label, "n")) {
        enum err err = ERR_OK;

        if (payload_member_bad_value(&members) != NULL) {
            payload_reading_count_doubtful(payload, value->field.name);
            err = payload_reading_doubtful_name(payload, value->field.name, &value->field.name);
        }
        return err == ERR_OK ? ERR_END : err;
    }
    time = payload_reading_enter(payload, parent);
    if (label == members.of[PAYLOAD_ROLE_OWNER] && !has_quality(&members) && !is_opcua &&
        value != NULL && (stamp == NULL || !payload_member_is(stamp, "t"))) {
        /* A numeric id may count the records, and would give each a series. */
        if (label->field.type != FIELD_STRING && payload_member_is(label, "id"))
            return ERR_END;
        return add_owned(payload, time, name, object, label);
    }
    if (is_element && stamp != NULL && is_time_settled(stamp, time))
        members.of[PAYLOAD_ROLE_TIME] = NULL;
    /* The records of an array are a nanosecond apart, but different names can share a row. */
    return add_reading(payload, time.is_own ? time : (struct payload_time){0}, name, &members);
}
