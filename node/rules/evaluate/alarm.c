#include "node/rules/evaluate/alarm.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>

#include "client/common/formats/field_fit.h"
#include "client/common/payload/payload_placeholder.h"
#include "node/query/promql/series/promql_labels.h"
#include "node/rules/template/template_value.h"
#include "storage/base/check.h"
#include "storage/query/points.h"
#include "storage/query/query.h"
#include "storage/text/decimal.h"
#include "storage/text/encoding.h"
#include "storage/text/number_text.h"

const char *alarm_condition_name(enum alarm_condition condition)
{
    static const char *const names[] = {"", "above", "below", "equal", "silent"};

    return names[condition];
}

bool alarm_is_late(struct slice labels)
{
    return promql_labels_get(labels, ALARM_LATE_LABEL).size > 0;
}

/* ---- Numbers in text ----------------------------------------------------------------------- */

static struct alarm_limit parse(struct slice text)
{
    struct alarm_limit result = {.kind = ALARM_LIMIT_TEXT, .text = text, .number = NAN};
    struct decimal decimal;
    uint64_t bits;

    text = field_fit_trim(text);
    if (slice_is_any_case(text, "true") || slice_is_any_case(text, "false")) {
        result.kind = ALARM_LIMIT_BOOL;
        result.number = slice_is_any_case(text, "true");
    } else if (field_fit_read(text, &decimal) && field_fit_decimal(&decimal, FIELD_FLOAT, &bits)) {
        result.kind = ALARM_LIMIT_NUMBER;
        result.number = float_from_bits(bits);
        result.is_integer = decimal_to_int(&decimal, &result.integer);
    }
    return result;
}

struct alarm_limit alarm_limit_of(struct slice text, bool is_quoted)
{
    struct alarm_limit limit = parse(text);

    if (is_quoted)
        limit.kind = ALARM_LIMIT_TEXT;
    return limit;
}

/* ---- Lists --------------------------------------------------------------------------------- */

static void put_name(struct bytes *out, struct slice name)
{
    bytes_put_slice(out, name);
    bytes_put_u8(out, 0);
}

void alarm_put_tag(struct bytes *tags, struct tag tag)
{
    put_name(tags, tag.name);
    put_name(tags, tag.value);
}

bool alarm_next_tag(struct slice *tags, struct tag *ret_tag)
{
    struct reader reader = reader_on(tags->data, tags->size);

    if (tags->size == 0)
        return false;
    ret_tag->name = reader_slice(&reader, SIZE_MAX);
    (void)reader_u8(&reader);
    ret_tag->value = reader_slice(&reader, SIZE_MAX);
    (void)reader_u8(&reader);
    CHECK(!reader.bad);
    *tags = (struct slice){(const char *)reader.at, reader_left(&reader)};
    return true;
}

bool alarm_next_choice(struct slice *tags, struct alarm_choice *ret_choice)
{
    struct alarm_choice choice = {.entries = *tags, .count = 1};
    struct tag tag;

    if (!alarm_next_tag(tags, &choice.first))
        return false;
    for (struct slice rest = *tags;
         alarm_next_tag(&rest, &tag) && slice_equal(tag.name, choice.first.name); choice.count++)
        *tags = rest;
    choice.entries.size -= tags->size;
    *ret_choice = choice;
    return true;
}

bool alarm_next_dismissed(struct slice *dismissed, struct slice *ret_labels, int64_t *ret_time_ms)
{
    struct reader reader = reader_on(dismissed->data, dismissed->size);

    if (dismissed->size == 0)
        return false;
    *ret_labels = reader_slice(&reader, SIZE_MAX);
    *ret_time_ms = (int64_t)reader_varint(&reader);
    CHECK(!reader.bad);
    *dismissed = (struct slice){(const char *)reader.at, reader_left(&reader)};
    return true;
}

/* ---- Validation ---------------------------------------------------------------------------- */

static enum err check_text(const char *what, struct slice text, size_t size_min)
{
    if (text.size >= size_min && text.size <= NAME_SIZE_MAX && encoding_valid(text) == text.size &&
        (text.size == 0 || memchr(text.data, 0, text.size) == NULL))
        return ERR_OK;
    return err_set(ERR_INVALID, "%s: expected %zu to %d bytes of UTF-8, without NUL", what,
                   size_min, NAME_SIZE_MAX);
}

enum err alarm_check_choice(struct slice previous, struct slice name, uint32_t count)
{
    if (name.size > 0 && slice_equal(previous, name))
        return err_set(ERR_INVALID, "tags: a name is given twice");
    return count > 0 ? ERR_OK : err_set(ERR_INVALID, "tags: a list needs at least one value");
}

static enum err check_tags(struct slice tags)
{
    enum err err = ERR_OK;
    struct alarm_choice choice;
    struct tag tag;

    for (uint32_t count = 0; err == ERR_OK && alarm_next_choice(&tags, &choice); count++) {
        if (count == QUERY_TAGS_MAX)
            return err_set(ERR_INVALID, "tags: an alarm can select by at most %d", QUERY_TAGS_MAX);
        /* They become a pattern, in which each byte may need an escape. */
        if (choice.entries.size > QUERY_PATTERN_MAX / 2)
            return err_set(ERR_INVALID, "tags: a list is too long; divide it among several alarms");
        if (choice.count > 1 && slice_is(choice.first.name, "<<"))
            return err_set(ERR_INVALID, "tags: YAML would merge a list for <<; give it one value");
        err = check_text("tags", choice.first.name, 1);
        for (struct slice rest = tags; err == ERR_OK && alarm_next_tag(&rest, &tag);)
            err = alarm_check_choice(choice.first.name, tag.name, 1);
        while (err == ERR_OK && alarm_next_tag(&choice.entries, &tag))
            err = check_text("tags", tag.value, 0);
    }
    return err;
}

static enum err check_condition(const struct alarm *alarm, int64_t for_ms)
{
    if (alarm->condition == ALARM_NONE)
        return err_set(ERR_INVALID, "condition: expected one of above, below, equal and silent");
    if (for_ms < 0 || for_ms > ALARM_MS_MAX)
        return err_set(ERR_INVALID, "the duration is out of range");
    if (alarm->deadband.kind != ALARM_LIMIT_NONE &&
        (alarm->deadband.kind != ALARM_LIMIT_NUMBER || alarm->deadband.number < 0))
        return err_set(ERR_INVALID, "deadband: expected a number, 0 or more");
    if (alarm->deadband.kind != ALARM_LIMIT_NONE && alarm->condition != ALARM_ABOVE &&
        alarm->condition != ALARM_BELOW)
        return err_set(ERR_INVALID, "deadband: only the conditions above and below can have one");
    if (alarm->condition == ALARM_SILENT && alarm->limit.kind != ALARM_LIMIT_NONE)
        return err_set(ERR_INVALID, "limit: an alarm for silence has only a duration");
    if (alarm->condition == ALARM_SILENT)
        return for_ms >= ALARM_SILENCE_MS_MIN
                   ? ERR_OK
                   : err_set(ERR_INVALID, "an alarm for silence needs a duration of at least 1s");
    if (alarm->condition != ALARM_EQUAL && alarm->limit.kind != ALARM_LIMIT_NUMBER)
        return err_set(ERR_INVALID, "limit: %s needs a number",
                       alarm_condition_name(alarm->condition));
    if (alarm->limit.kind == ALARM_LIMIT_NONE)
        return err_set(ERR_INVALID, "limit: equal needs a number, a boolean or a text");
    return check_text("limit", alarm->limit.text, 0);
}

enum err alarm_check(const struct alarm *alarm, int64_t for_ms)
{
    enum err err = check_text("table", alarm->table, 1);

    if (err == ERR_OK)
        err = check_text("field", alarm->field, 1);
    if (err == ERR_OK)
        err = check_text("policy", alarm->policy, 0);
    if (err == ERR_OK)
        err = check_tags(alarm->tags);
    return err == ERR_OK ? check_condition(alarm, for_ms) : err;
}

/* The factor makes the order of the texts count. */
static uint64_t mix(uint64_t hash, struct slice text)
{
    return hash * 31 + key_hash(text.size > 0 ? text.data : "", text.size);
}

uint64_t alarm_identity(const struct alarm *alarm)
{
    uint64_t hash = (uint64_t)alarm->created_ms * 8 + alarm->condition;
    struct tag tag;

    hash = mix(mix(mix(hash, alarm->policy), alarm->table), alarm->field);
    for (struct slice rest = alarm->tags; alarm_next_tag(&rest, &tag);)
        hash += mix(0, tag.name) * (mix(0, tag.value) | 1); /* The order of tags does not count. */
    return hash;
}

uint32_t alarm_condition_hash(const struct alarm *alarm, int64_t for_ms)
{
    return (uint32_t)mix(mix((uint64_t)for_ms, alarm->limit.text), alarm->deadband.text);
}

/* ---- Values -------------------------------------------------------------------------------- */

static struct alarm_limit number_of(struct scan_value value)
{
    struct line_field whole = {.type = value.type, .bits = value.bits};

    if (value.type == FIELD_STRING)
        return parse((struct slice){value.text, value.size});
    return (struct alarm_limit){.number = points_number(value.type, value.bits),
                                .is_integer =
                                    value.type != FIELD_FLOAT && field_fit_value(&whole, FIELD_INT),
                                .integer = (int64_t)value.bits};
}

/* Floats cannot tell large integers apart, such as status words. */
static int compare(const struct alarm_limit *a, const struct alarm_limit *b)
{
    if (a->is_integer && b->is_integer)
        return (a->integer > b->integer) - (a->integer < b->integer);
    return (a->number > b->number) - (a->number < b->number);
}

/* `sign` is 1 for an upper limit, and -1 for a lower one. The edge of the deadband is outside it,
 * although 0.3 - 0.1 is a little less than 0.2 in binary. */
static bool is_near(const struct alarm *alarm, double number, int sign)
{
    double width = alarm->deadband.number, limit = alarm->limit.number;

    return alarm->deadband.kind == ALARM_LIMIT_NUMBER && width > 0 &&
           sign * (limit - number) < width - DBL_EPSILON * (fabs(limit) + width);
}

/* What MQTT wills say. These are no placeholders, because they rightly make a field one of text. */
static const char *const wills[] = {"offline", "disconnected", "lost", "connection lost"};

/* `is_state`: the text is compared as one, or is a sign of life in a field of text. Then an empty
 * one is a value, as when a PLC clears a fault. */
static bool is_unknown(struct slice text, bool is_state)
{
    text = field_fit_trim(text);
    for (size_t i = 0; i < sizeof wills / sizeof *wills; i++) {
        if (slice_is_any_case(text, wills[i]))
            return true;
    }
    return text.size == 0 ? !is_state : payload_placeholder_is(text);
}

void alarm_put_unknown_pattern(bool is_own, struct bytes *out)
{
    bytes_put_text(out, "^[\\x00- ]*(?:");
    payload_placeholder_put_pattern(out);
    for (size_t i = 0; i < sizeof wills / sizeof *wills; i++)
        template_value_put(out, "|(?i:%s)", wills[i]);
    bytes_put_text(out, is_own ? ")[\\x00- ]*$" : ")?[\\x00- ]*$");
}

enum alarm_reading alarm_classify(const struct alarm *alarm, struct scan_value value, bool is_own,
                                  double *ret_number)
{
    const struct alarm_limit *limit = &alarm->limit;
    struct alarm_limit own = number_of(value);
    bool is_text = value.type == FIELD_STRING, is_equal = alarm->condition == ALARM_EQUAL;
    bool wants_text = is_text && is_equal && limit->kind == ALARM_LIMIT_TEXT;
    bool is_state = wants_text || (is_own && (is_equal || alarm->condition == ALARM_SILENT));
    int wanted = (alarm->condition == ALARM_ABOVE) - (alarm->condition == ALARM_BELOW);

    DCHECK(value.type != 0);
    *ret_number = own.number;
    if (wants_text && slice_equal(field_fit_trim(own.text), field_fit_trim(limit->text)))
        return ALARM_BAD;
    if (is_text ? is_unknown(own.text, is_state) : isnan(own.number))
        return ALARM_UNKNOWN;
    if (alarm->condition == ALARM_SILENT || wants_text || isnan(limit->number))
        return ALARM_GOOD;
    /* A word is another state in a field of text, but a complaint in place of a number. */
    if (isnan(own.number))
        return is_equal && is_own ? ALARM_GOOD : ALARM_UNKNOWN;
    if (compare(&own, limit) == wanted)
        return ALARM_BAD;
    return is_near(alarm, own.number, wanted) ? ALARM_NEAR : ALARM_GOOD;
}

/* ---- Text ---------------------------------------------------------------------------------- */

static void put_quoted(struct bytes *out, const char *before, char mark, struct slice text)
{
    bytes_put_text(out, before);
    bytes_put_u8(out, (uint8_t)mark);
    for (size_t i = 0; i < text.size; i++) {
        char each = text.data[i];

        if (each == mark || each == '\\' || each == '\n')
            bytes_put_u8(out, '\\');
        bytes_put_u8(out, (uint8_t)(each == '\n' ? 'n' : each));
    }
    bytes_put_u8(out, (uint8_t)mark);
}

void alarm_put_query(const struct alarm *alarm, struct bytes *out)
{
    struct alarm_choice choice;
    struct tag tag;

    put_quoted(out, "SELECT ", '"', alarm->field);
    if (alarm->policy.size > 0)
        put_quoted(out, " FROM ", '"', alarm->policy);
    put_quoted(out, alarm->policy.size > 0 ? "." : " FROM ", '"', alarm->table);
    bytes_put_text(out, " WHERE time >= $from AND time < $to");
    for (struct slice rest = alarm->tags; alarm_next_choice(&rest, &choice);) {
        for (const char *before = choice.count > 1 ? " AND (" : " AND ";
             alarm_next_tag(&choice.entries, &tag); before = " OR ") {
            put_quoted(out, before, '"', tag.name);
            put_quoted(out, "::tag = ", '\'', tag.value);
        }
        bytes_put_text(out, choice.count > 1 ? ")" : "");
    }
    bytes_put_text(out, " GROUP BY *");
}

void alarm_put_choice(const struct alarm_choice *choice,
                      void (*put)(struct bytes *out, const char *before, struct slice text),
                      struct bytes *out)
{
    struct slice rest = choice->entries;
    struct tag tag;

    for (const char *before = choice->count > 1 ? ": [" : ": "; alarm_next_tag(&rest, &tag);
         before = ", ")
        put(out, before, tag.value);
    bytes_put_text(out, choice->count > 1 ? "]" : "");
}

void alarm_put_duration(int64_t ms, struct bytes *out)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};

    if (ms == 0)
        bytes_put_text(out, "0s");
    for (size_t i = 0; ms > 0; ms %= units[i++].ms) {
        if (ms >= units[i].ms)
            template_value_put(out, "%" PRId64 "%s", ms / units[i].ms, units[i].name);
    }
}

void alarm_put_number(const struct alarm_limit *limit, struct bytes *out)
{
    char text[NUMBER_TEXT_CAPACITY], *end;

    if (limit->kind == ALARM_LIMIT_BOOL) {
        bytes_put_text(out, limit->number != 0 ? "true" : "false");
        return;
    }
    /* Adding 0 turns -0 into 0, which is how it would be read back. */
    end = limit->is_integer ? number_text_int(text, limit->integer)
                            : number_text_float(text, float_to_bits(limit->number + 0.0), true);
    bytes_put(out, text, (size_t)(end - text));
}
