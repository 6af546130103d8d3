#include "client/common/payload/payload_member.h"

#include <strings.h>

#include "client/common/payload/payload_type.h"

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* OPC UA and Ignition 8 have the severity of a status in the two highest of 32 bits. */
#define SEVERITY_MIN (INT64_C(1) << 30)

enum { WORD_MAX = 20, OPC_DA_GOOD = 192, TEMPERATURE_MAX = 1000 };

/* Of two members with one role, the one whose word comes first here wins. */
static const char *const *const words_of[PAYLOAD_ROLES] = {
    [PAYLOAD_ROLE_NAME] =
        WORDS("tagpath", "tagname", "name", "tag", "displayname", "resourcename", "key", "metric",
              "parameter", "param", "variable", "signal", "n", "path", "label", "topic"),
    [PAYLOAD_ROLE_KIND] = WORDS("type"),
    [PAYLOAD_ROLE_OWNER] = WORDS("device", "deviceid", "devicename", "sensor", "sensorid",
                                 "component", "nodeid", "tagid", "itemid", "id", "channel"),
    [PAYLOAD_ROLE_VALUE] = WORDS("value", "tagvalue", "val", "v", "measurementvalue", "payload"),
    [PAYLOAD_ROLE_TIME] =
        WORDS("sourcetimestamp", "timestamp", "tagtimestamp", "ts", "time", "servertimestamp", "t"),
    [PAYLOAD_ROLE_QUALITY] = WORDS("qualitycode", "quality", "tagquality", "statuscode", "q",
                                   "good", "valid", "isvalid", "status"),
    [PAYLOAD_ROLE_ERROR] = WORDS("error"),
    [PAYLOAD_ROLE_UNIT] = WORDS("unit", "units", "uom", "u"),
    [PAYLOAD_ROLE_SYNTAX] =
        WORDS("datatype", "valuetype", "msgid", "sourcepicoseconds", "serverpicoseconds"),
};

/* ---- Names --------------------------------------------------------------------------------- */

/* A name that is too long for any word becomes empty. */
static void normalize(struct slice name, char word[WORD_MAX + 1])
{
    size_t size = 0;

    for (size_t i = 0; name.size <= WORD_MAX && i < name.size; i++) {
        char c = name.data[i];

        if (c != '_')
            word[size++] = c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c == '\0' ? ' ' : c;
    }
    word[size] = '\0';
}

static int find_word(const char *word, const char *const *words)
{
    for (int at = 0; words[at] != NULL; at++) {
        if (words[at][0] == word[0] && words[at][1] == word[1] && strcmp(words[at], word) == 0)
            return at;
    }
    return -1;
}

int payload_member_among(struct slice name, const char *const *words)
{
    char word[WORD_MAX + 1];

    normalize(name, word);
    return find_word(word, words);
}

bool payload_member_is(const struct json_node *member, const char *word)
{
    return payload_member_among(member->field.name, WORDS(word)) == 0;
}

bool payload_member_is_word(const struct json_node *node)
{
    struct json_node number = {0};

    return node != NULL && node->kind == JSON_KIND_SCALAR && node->field.type == FIELD_STRING &&
           node->field.text.size > 0 &&
           !(json_tree_word(node->field.text, &number) && number.kind == JSON_KIND_SCALAR &&
             number.field.type != FIELD_BOOL);
}

bool payload_member_is_uuid(const struct json_node *node)
{
    struct slice text = node->field.text;

    return text.size == 36 && text.data[8] == '-' && text.data[13] == '-' && text.data[18] == '-' &&
           text.data[23] == '-';
}

/* ---- Roles --------------------------------------------------------------------------------- */

static bool is_data_type(struct slice text)
{
    while (text.size > 0 && text.data[text.size - 1] >= '0' && text.data[text.size - 1] <= '9')
        text.size--;
    return payload_member_among(text, WORDS("bool", "boolean", "bit", "byte", "char", "short",
                                            "int", "uint", "dint", "integer", "long", "word",
                                            "dword", "float", "real", "lreal", "double", "number",
                                            "numeric", "string", "text")) >= 0;
}

static enum payload_role role_of(const struct json_node *member, int *ret_rank)
{
    bool is_scalar = member->kind == JSON_KIND_SCALAR;
    enum payload_role role = PAYLOAD_ROLE_NAME;
    char word[WORD_MAX + 1];

    normalize(member->field.name, word);
    while (role < PAYLOAD_ROLES && (*ret_rank = find_word(word, words_of[role])) < 0)
        role++;
    switch (role) {
    case PAYLOAD_ROLE_NAME:
        return is_scalar && member->field.type == FIELD_STRING && member->field.text.size > 0
                   ? role
                   : PAYLOAD_ROLES;
    case PAYLOAD_ROLE_KIND:
        if (!payload_member_is_word(member))
            return PAYLOAD_ROLES;
        return is_data_type(member->field.text) ? PAYLOAD_ROLE_SYNTAX : role;
    case PAYLOAD_ROLE_OWNER:
        return is_scalar && member->field.type != FIELD_BOOL && member->field.text.size > 0
                   ? role
                   : PAYLOAD_ROLES;
    default:
        return role;
    }
}

enum payload_role payload_member_role(const struct json_node *member)
{
    int rank = 0;

    return role_of(member, &rank);
}

/* Meters and batteries write `v` for a voltage. It stands beside a current, a power, or a `t` that
 * is a temperature. */
static bool is_voltage(const struct payload_members *members)
{
    const struct json_node *value = members->of[PAYLOAD_ROLE_VALUE];
    const struct json_node *stamp = members->of[PAYLOAD_ROLE_TIME];

    if (value == NULL || value->field.name.size != 1)
        return false;
    if (stamp != NULL && stamp->field.name.size == 1 && members->of[PAYLOAD_ROLE_QUALITY] == NULL &&
        members->of[PAYLOAD_ROLE_NAME] == NULL && stamp->kind == JSON_KIND_SCALAR &&
        stamp->field.type == FIELD_FLOAT && float_from_bits(stamp->field.bits) != 0 &&
        float_from_bits(stamp->field.bits) < (double)TEMPERATURE_MAX)
        return true;
    if (members->others == 0)
        return false;
    JSON_TREE_EACH (member, members->record) {
        if (payload_member_among(member->field.name, WORDS("i", "a", "p", "w", "pf", "hz")) >= 0)
            return true;
    }
    return false;
}

struct payload_members payload_member_scan(struct json_node *record)
{
    struct payload_members members = {.record = record};
    int ranks[PAYLOAD_ROLES] = {0};

    JSON_TREE_EACH (member, record) {
        int rank = 0;
        enum payload_role role = role_of(member, &rank);

        if (member->is_used) {
            members.is_name_used |= role == PAYLOAD_ROLE_NAME;
            members.is_time_used |= role == PAYLOAD_ROLE_TIME;
        } else if (role == PAYLOAD_ROLES) {
            members.others++;
        } else if (members.of[role] == NULL || rank < ranks[role]) {
            members.of[role] = member;
            ranks[role] = rank;
        }
    }
    if (is_voltage(&members)) {
        members.of[PAYLOAD_ROLE_VALUE] = NULL;
        members.others++;
    }
    return members;
}

/* ---- Quality ------------------------------------------------------------------------------- */

static bool read_code(const struct json_node *node, int64_t *ret_code)
{
    struct line_field code = node->field;

    if (node->kind != JSON_KIND_SCALAR || code.type == FIELD_BOOL || payload_member_is_word(node) ||
        !payload_type_convert(&code, FIELD_INT))
        return false;
    *ret_code = (int64_t)code.bits;
    return true;
}

static bool has_severity(int64_t code)
{
    return code >= SEVERITY_MIN || code <= -SEVERITY_MIN / 2;
}

enum payload_quality payload_member_status(struct json_node *status)
{
    struct slice text = status->field.text;
    int64_t code;

    if (status->kind == JSON_KIND_OBJECT) {
        JSON_TREE_EACH (member, status) {
            if (payload_member_among(member->field.name, WORDS("code", "value", "symbol")) >= 0)
                return payload_member_status(member);
        }
    }
    if (status->kind != JSON_KIND_SCALAR) /* Encoders omit the code 0. */
        return status->span == 1 ? PAYLOAD_QUALITY_GOOD : PAYLOAD_QUALITY_UNKNOWN;
    if (read_code(status, &code)) {
        if (has_severity(code))
            return PAYLOAD_QUALITY_BAD;
        /* The lower half of a status has only flags, which need bit 10 or a higher one. */
        return code == 0 || code >= 1 << 10 ? PAYLOAD_QUALITY_GOOD : PAYLOAD_QUALITY_UNKNOWN;
    }
    if (slice_starts_with_any_case(text, "bad") || slice_starts_with_any_case(text, "uncertain") ||
        slice_starts_with_any_case(text, "stale"))
        return PAYLOAD_QUALITY_BAD;
    return slice_starts_with_any_case(text, "good") ? PAYLOAD_QUALITY_GOOD
                                                    : PAYLOAD_QUALITY_UNKNOWN;
}

static enum payload_quality interpret_code(const struct json_node *member, int64_t code)
{
    /* Ignition and Siemens extend OPC DA's good codes, and only to this range. */
    if (payload_member_is(member, "qualitycode"))
        return code >= 128 && code <= 255 ? PAYLOAD_QUALITY_GOOD : PAYLOAD_QUALITY_BAD;
    if (has_severity(code))
        return PAYLOAD_QUALITY_BAD;
    if (code == 0)
        return PAYLOAD_QUALITY_ZERO;
    return code == OPC_DA_GOOD ? PAYLOAD_QUALITY_GOOD : PAYLOAD_QUALITY_UNKNOWN;
}

enum payload_quality payload_member_quality(struct json_node *member)
{
    struct slice text = member->field.text;
    enum payload_quality quality = payload_member_status(member);
    int64_t code;

    /* These are as often the state of a machine, or the verdict on a part. */
    if (payload_member_among(member->field.name, WORDS("status", "good", "valid", "isvalid")) >= 0)
        return PAYLOAD_QUALITY_UNKNOWN;
    if (member->kind != JSON_KIND_SCALAR || payload_member_is(member, "statuscode"))
        return quality;
    if (read_code(member, &code))
        return interpret_code(member, code);
    if (payload_member_among(text, WORDS("true", "ok", "valid")) >= 0)
        return PAYLOAD_QUALITY_GOOD;
    if (payload_member_among(text, WORDS("false", "invalid")) >= 0 ||
        slice_starts_with_any_case(text, "error"))
        return PAYLOAD_QUALITY_BAD;
    return quality;
}

bool payload_member_has_error(const struct payload_members *members)
{
    const struct json_node *error = members->of[PAYLOAD_ROLE_ERROR];
    int64_t code;

    if (error == NULL || members->others > 0)
        return false;
    return error->kind == JSON_KIND_OBJECT || payload_member_is_word(error) ||
           (read_code(error, &code) && code != 0);
}

struct json_node *payload_member_bad_value(const struct payload_members *members)
{
    struct json_node *mark = members->of[PAYLOAD_ROLE_QUALITY];

    if (mark == NULL || payload_member_among(mark->field.name, WORDS("qualitycode", "quality",
                                                                     "statuscode", "q")) < 0)
        return NULL;
    return payload_member_quality(mark) == PAYLOAD_QUALITY_BAD ? members->of[PAYLOAD_ROLE_VALUE]
                                                               : NULL;
}
