#include "node/api/http/alarm_json.h"

#include <inttypes.h>

#include "node/query/promql/promql_json.h"
#include "node/query/promql/series/promql_labels.h"
#include "node/rules/template/template_value.h"
#include "storage/base/integers.h"
#include "storage/text/json_text.h"
#include "storage/text/quote.h"
#include "storage/text/quoted_text.h"

/* ---- Reading ------------------------------------------------------------------------------- */

static enum err read_text(struct json_text *json, struct slice *ret_text)
{
    return json_text_peek(json) == '"' ? json_text_scalar(json, ret_text)
                                       : err_set(ERR_INVALID, "expected a string");
}

static enum err read_limit(struct json_text *json, struct alarm_limit *limit)
{
    bool is_quoted = json_text_peek(json) == '"';
    struct slice text;
    enum err err = json_text_scalar(json, &text);

    if (err != ERR_OK || (!is_quoted && slice_is(text, "null")))
        return err;
    *limit = alarm_limit_of(text, is_quoted);
    return is_quoted || limit->kind != ALARM_LIMIT_TEXT
               ? ERR_OK
               : err_set(ERR_INVALID, "expected a finite number, a boolean or a string");
}

static enum err read_ms(struct json_text *json, int64_t *ret_ms)
{
    struct alarm_limit number = {.kind = ALARM_LIMIT_NONE};

    if (read_limit(json, &number) != ERR_OK || number.kind != ALARM_LIMIT_NUMBER ||
        !number.is_integer || number.integer < 0 || number.integer > ALARM_MS_MAX)
        return err_set(ERR_INVALID, "expected a whole number of milliseconds, 0 or more");
    *ret_ms = number.integer;
    return ERR_OK;
}

static enum err read_condition(struct json_text *json, enum alarm_condition *ret_condition)
{
    struct slice text = {"", 0};
    enum err err = read_text(json, &text);

    for (enum alarm_condition each = ALARM_ABOVE; err == ERR_OK && each <= ALARM_SILENT; each++) {
        if (slice_is(text, alarm_condition_name(each))) {
            *ret_condition = each;
            return ERR_OK;
        }
    }
    return err_set(ERR_INVALID, "expected one of above, below, equal and silent");
}

/* Read the value of a tag, or a list of them. */
static enum err read_choice(struct json_text *json, struct slice previous, struct tag tag,
                            struct bytes *out)
{
    bool is_list = json_text_peek(json) == '[', first = true;
    enum err err = is_list ? json_text_element(json, &first) : ERR_OK;
    uint32_t count = 0;

    for (; err == ERR_OK && (err = read_text(json, &tag.value)) == ERR_OK; count++) {
        alarm_put_tag(out, tag);
        err = is_list ? json_text_element(json, &first) : ERR_END;
    }
    return err == ERR_END ? alarm_check_choice(previous, tag.name, count) : err;
}

static enum err read_choices(struct json_text *json, struct bytes *out)
{
    struct slice previous = {"", 0};
    bool first = true;
    struct tag tag = {.value = {"", 0}};
    enum err err;

    while ((err = json_text_member(json, &first, &tag.name)) == ERR_OK &&
           (err = read_choice(json, previous, tag, out)) == ERR_OK)
        previous = tag.name;
    return err == ERR_END ? ERR_OK : err;
}

static enum err read_pairs(struct json_text *json, struct bytes *out)
{
    bool first = true;
    struct tag pair;
    enum err err;

    while ((err = json_text_member(json, &first, &pair.name)) == ERR_OK &&
           (err = read_text(json, &pair.value)) == ERR_OK)
        rule_set_label(out, pair.name, pair.value);
    return err == ERR_END ? ERR_OK : err;
}

static enum err read_dismissal(struct json_text *json, int64_t now_ms, struct bytes *out)
{
    struct bytes labels = {0};
    int64_t time_ms = now_ms;
    bool first = true;
    struct slice name;
    enum err err;

    while ((err = json_text_member(json, &first, &name)) == ERR_OK) {
        err = slice_is(name, "labels")    ? read_pairs(json, &labels)
              : slice_is(name, "time_ms") ? read_ms(json, &time_ms)
                                          : err_set(ERR_INVALID, "expected labels and time_ms");
        if (err != ERR_OK)
            break;
    }
    bytes_put_slice(out, bytes_text(&labels));
    bytes_put_varint(out, (uint64_t)min_i64(time_ms, now_ms));
    out->failed |= labels.failed;
    bytes_fini(&labels);
    return err == ERR_END ? ERR_OK : err;
}

static enum err read_dismissed(struct json_text *json, int64_t now_ms, struct bytes *out)
{
    bool first = true;
    enum err err = ERR_OK;

    while (err == ERR_OK && (err = json_text_element(json, &first)) == ERR_OK)
        err = read_dismissal(json, now_ms, out);
    return err == ERR_END ? ERR_OK : err;
}

static enum err read_member(struct alarm_json *form, struct json_text *json, struct slice name,
                            int64_t now_ms)
{
    struct alarm_document *document = &form->document;
    struct alarm *alarm = &document->alarm;
    struct slice *text = slice_is(name, "name")       ? &document->name
                         : slice_is(name, "database") ? &document->database
                         : slice_is(name, "policy")   ? &alarm->policy
                         : slice_is(name, "table")    ? &alarm->table
                         : slice_is(name, "field")    ? &alarm->field
                                                      : NULL;

    if (text != NULL)
        return read_text(json, text);
    if (slice_is(name, "tags"))
        return read_choices(json, &form->tags);
    if (slice_is(name, "condition"))
        return read_condition(json, &alarm->condition);
    if (slice_is(name, "limit"))
        return read_limit(json, &alarm->limit);
    if (slice_is(name, "deadband"))
        return read_limit(json, &alarm->deadband);
    if (slice_is(name, "duration_ms"))
        return read_ms(json, &document->for_ms);
    if (slice_is(name, "dismissed"))
        return read_dismissed(json, now_ms, &form->dismissed);
    return err_set(ERR_INVALID, "an alarm has no such member");
}

enum err alarm_json_read(struct alarm_json *form, struct slice text, int64_t now_ms)
{
    struct json_text json = {.start = text.data,
                             .at = text.data,
                             .end = text.data + text.size,
                             .scratch = (char *)bytes_add(&form->strings, text.size + 1)};
    bool first = true;
    struct slice name;
    enum err err;

    if (json.scratch == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for an alarm");
    while ((err = json_text_member(&json, &first, &name)) == ERR_OK) {
        if ((err = read_member(form, &json, name, now_ms)) != ERR_OK)
            return err_wrap(err, "%s", quote(name).text);
    }
    if (err != ERR_END)
        return err_wrap(err, "the alarm");
    if (json_text_peek(&json) != 0 || json.at != json.end)
        return err_set(ERR_INVALID, "the alarm: expected nothing after its JSON object");
    if (form->tags.failed || form->dismissed.failed)
        return err_set(ERR_NO_MEMORY, "no memory for an alarm");
    form->document.alarm.tags = bytes_text(&form->tags);
    form->document.alarm.dismissed = bytes_text(&form->dismissed);
    return ERR_OK;
}

void alarm_json_fini(struct alarm_json *form)
{
    bytes_fini(&form->strings);
    bytes_fini(&form->tags);
    bytes_fini(&form->dismissed);
}

/* ---- Writing ------------------------------------------------------------------------------- */

static void put_text(struct bytes *out, const char *before, struct slice text)
{
    bytes_put_text(out, before);
    quoted_text_json(out, text.size > 0 ? text : (struct slice){"", 0});
}

void alarm_json_put(const struct alarm_document *document, struct bytes *out)
{
    const struct alarm *alarm = &document->alarm;
    const char *separator = "";
    struct slice rest, labels;
    struct alarm_choice choice;
    int64_t time_ms;

    put_text(out, "{\"name\":", document->name);
    put_text(out, ",\"database\":", document->database);
    put_text(out, ",\"policy\":", alarm->policy);
    put_text(out, ",\"table\":", alarm->table);
    put_text(out, ",\"field\":", alarm->field);
    bytes_put_text(out, ",\"tags\":{");
    for (rest = alarm->tags; alarm_next_choice(&rest, &choice); separator = ",") {
        put_text(out, separator, choice.first.name);
        alarm_put_choice(&choice, put_text, out);
    }
    put_text(out, "},\"condition\":", slice_from_text(alarm_condition_name(alarm->condition)));
    if (alarm->limit.kind == ALARM_LIMIT_TEXT) {
        put_text(out, ",\"limit\":", alarm->limit.text);
    } else if (alarm->limit.kind != ALARM_LIMIT_NONE) {
        bytes_put_text(out, ",\"limit\":");
        alarm_put_number(&alarm->limit, out);
    }
    if (alarm->deadband.kind != ALARM_LIMIT_NONE) {
        bytes_put_text(out, ",\"deadband\":");
        alarm_put_number(&alarm->deadband, out);
    }
    template_value_put(out, ",\"duration_ms\":%" PRId64 ",\"dismissed\":[", document->for_ms);
    separator = "";
    for (rest = alarm->dismissed; alarm_next_dismissed(&rest, &labels, &time_ms); separator = ",") {
        template_value_put(out, "%s{\"time_ms\":%" PRId64 ",\"labels\":", separator, time_ms);
        promql_json_labels(out, labels);
        bytes_put_u8(out, '}');
    }
    bytes_put_text(out, "]}");
}
