#include "client/common/payload/payload.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/common/formats/line_text.h"
#include "client/common/payload/payload_account.h"
#include "client/common/payload/payload_doubt.h"
#include "client/common/payload/payload_edgex.h"
#include "client/common/payload/payload_finish.h"
#include "client/common/payload/payload_json.h"
#include "client/common/payload/payload_lines.h"
#include "client/common/payload/payload_senml.h"
#include "client/common/payload/payload_sparkplug.h"
#include "client/common/payload/payload_type.h"
#include "client/common/payload/sparkplug.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/utf8.h"

struct payload *payload_new(void)
{
    struct payload *payload = calloc(1, sizeof *payload);

    if (payload != NULL)
        payload->json.memory = payload->inner.memory = &payload->memory;
    return payload;
}

void payload_rest(struct payload *payload)
{
    payload_build_reset(payload);
    bytes_fini(&payload->renamed);
    bytes_fini(&payload->spare);
    payload->renamed = payload->spare = (struct bytes){0};
}

void payload_free(struct payload *payload)
{
    if (payload == NULL)
        return;
    payload_rest(payload);
    payload_cache_fini(&payload->cache);
    free(payload->rows);
    free(payload->values);
    free(payload->json.nodes);
    free(payload->inner.nodes);
    free(payload->line);
    free(payload);
}

void payload_limit(struct payload *payload, payload_hold_fn hold, void *ctx)
{
    payload->memory = (struct payload_memory){.hold = hold, .ctx = ctx};
}

void payload_explain(struct payload *payload, void (*note)(void *ctx, const char *text), void *ctx)
{
    payload->note = note;
    payload->note_ctx = ctx;
}

/* ---- The topic ----------------------------------------------------------------------------- */

static struct slice first_level(struct slice topic)
{
    size_t start = 0, end;

    while (start < topic.size && topic.data[start] == '/')
        start++;
    for (end = start; end < topic.size && topic.data[end] != '/';)
        end++;
    return (struct slice){topic.data + start, end - start};
}

/* A built-in rule may have a tag of that name, which identifies the device better. */
static void add_client_tag(struct payload *payload)
{
    for (uint32_t i = 0; i < payload->tag_count; i++) {
        if (slice_equal(payload->tags[i].name, payload->rule->client_tag))
            return;
    }
    if (payload->message->client.size > 0)
        payload->tags[payload->tag_count++] =
            (struct tag){payload->rule->client_tag, payload->message->client};
}

/* The fields of a device share a series, so the level that names one is no part of its tag. */
static enum err add_topic_tag(struct payload *payload)
{
    struct slice topic = payload->message->topic, field = payload->field;
    enum err err = ERR_OK;

    if (payload->rule->has_tags && field.size > 0 && field.size + 1 < topic.size) {
        size_t start = (size_t)(field.data - topic.data), end = start + field.size;

        if (end == topic.size)
            topic.size = start - 1;
        else
            err = payload_build_join(payload, (struct slice){topic.data, start},
                                     (struct slice){topic.data + end + 1, topic.size - end - 1},
                                     PAYLOAD_TEXT(""), &topic);
    }
    /* It comes last, so that line protocol can drop it. */
    payload->tags[payload->tag_count++] = (struct tag){PAYLOAD_SLICE("topic"), topic};
    return err;
}

/* Set the table, the tags and the field from the rule and the topic. */
static enum err apply_topic(struct payload *payload)
{
    const char *pattern = payload->rule->rule.topic;
    struct slice rest = payload->message->topic;
    struct tag level;

    payload->table = payload->rule->table;
    payload->field = (struct slice){0};
    payload->tag_count = 0;
    while (payload_rule_next_name(&pattern, &rest, &level)) {
        if (payload->rule->has_long_prefix)
            level.value = payload_rule_long_prefix(payload->message->topic);
        if (level.name.data[0] == '_')
            *(level.name.data[1] == 't' ? &payload->table : &payload->field) = level.value;
        else if (level.value.size > 0)
            payload->tags[payload->tag_count++] = level;
    }
    if (payload->rule->client_tag.size > 0)
        add_client_tag(payload);
    payload->has_table = payload->table.size > 0;
    if (!payload->has_table)
        payload->table = first_level(payload->message->topic);
    return payload->rule->omits_topic ? ERR_OK : add_topic_tag(payload);
}

/* ---- The payload --------------------------------------------------------------------------- */

static enum err check_text(const char *what, struct slice text)
{
    size_t valid;
    const char *nul;

    if (line_text_plain(text.data, text.data + text.size) == text.data + text.size)
        return ERR_OK;
    valid = encoding_valid(text);
    nul = memchr(text.data, '\0', valid);
    valid = nul != NULL ? (size_t)(nul - text.data) : valid;
    if (valid == text.size)
        return ERR_OK;
    return err_set(ERR_INVALID, "the %s is not UTF-8 text: byte %zu is 0x%02X", what, valid + 1,
                   (unsigned char)text.data[valid]);
}

static enum err decode_text(struct payload *payload, struct slice text)
{
    struct json_node node = {.field = {.type = FIELD_STRING, .text = text},
                             .kind = JSON_KIND_SCALAR};

    node.field.is_inferred = payload->rule->format != PAYLOAD_TEXT_ONLY;
    return payload_json_scalar(payload, &node);
}

static bool has_paths(const struct payload_mapping *rule)
{
    return rule->fields.count > 0 || rule->tags.count > 0 || rule->time.size > 0 ||
           payload_rule_has_records(rule);
}

static enum err decode_json(struct payload *payload, struct slice text)
{
    const struct payload_mapping *rule = payload->rule;
    enum err err = payload_json_read(payload, text, &payload->json);

    if (err != ERR_OK)
        return err;
    if (rule->format == PAYLOAD_EDGEX)
        return payload_edgex_rows(payload);
    if (rule->format == PAYLOAD_AUTO && !has_paths(rule) && !rule->flattens &&
        (err = payload_edgex_detect(payload)) != ERR_NOT_FOUND)
        return err == ERR_OK ? payload_edgex_rows(payload) : err;
    if (rule->format == PAYLOAD_SENML || (rule->format == PAYLOAD_AUTO && !has_paths(rule) &&
                                          (payload->message->content == PAYLOAD_CONTENT_SENML ||
                                           payload_senml_detect(payload->json.nodes))))
        return payload_senml_rows(payload);
    err = payload_json_rows(payload);
    if (payload_edgex_is_envelope(payload->json.nodes))
        payload->form = PAYLOAD_FORM_OTHER;
    payload->has_members = payload->json.nodes->kind > JSON_KIND_SCALAR;
    if (err == ERR_OK && payload->has_members)
        payload_account_close(payload);
    return err;
}

/* A payload that is not JSON is a bare value, line protocol, or else text. */
static enum err decode_other(struct payload *payload, struct slice text)
{
    struct json_node node = {0};

    if (json_tree_word(text, &node)) {
        payload->form = PAYLOAD_FORM_BARE;
        return payload_json_scalar(payload, &node);
    }
    if (memchr(text.data, '=', text.size) != NULL) {
        enum err err = payload_lines_rows(payload, text);

        if (err != ERR_INVALID && (err != ERR_OK || payload->row_count > 0))
            return err;
        if (err == ERR_INVALID)
            payload_build_remark(payload, "it is stored as text, since it is not line protocol",
                                 err_detail());
        payload_build_reset(payload);
        if ((err = apply_topic(payload)) != ERR_OK)
            return err;
    } else if (payload->message->content == PAYLOAD_CONTENT_UNKNOWN) {
        payload->form = PAYLOAD_FORM_BARE;
    }
    if (payload->message->content != PAYLOAD_CONTENT_UNKNOWN)
        return decode_json(payload, text);
    return decode_text(payload, text);
}

static bool is_other(const struct payload *payload, struct slice text)
{
    return payload->rule->format == PAYLOAD_AUTO && text.data[0] != '{' && text.data[0] != '[';
}

/* A line of a log, such as "[D][sensor:094]: ready", goes on after a word in brackets. */
static bool is_log_line(const struct payload *payload, struct slice text)
{
    size_t end = 1;

    if (text.data[0] != '[' || payload->rule->format != PAYLOAD_AUTO ||
        payload->message->content != PAYLOAD_CONTENT_UNKNOWN)
        return false;
    while (end < text.size && ascii_is_word(text.data[end]) && !ascii_is_digit(text.data[end]))
        end++;
    return end > 1 && end + 1 < text.size && text.data[end] == ']';
}

static enum err decode_utf8(struct payload *payload, struct slice text)
{
    if (payload->rule->format == PAYLOAD_LINE)
        return payload_lines_rows(payload, text);
    if (payload->rule->format == PAYLOAD_TEXT_ONLY || is_log_line(payload, text))
        return decode_text(payload, text);
    return is_other(payload, text) ? decode_other(payload, text) : decode_json(payload, text);
}

/* Whether bytes can be text: they have no control characters but tabs and line breaks. */
static bool can_be_text(struct slice bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        unsigned char c = (unsigned char)bytes.data[i];

        if (c < ' ' && c != '\t' && c != '\n' && c != '\r')
            return false;
    }
    return true;
}

/* A few binary bytes can look like Latin-1, so they count as text only if a syntax or a rule says
 * so. */
static enum err decode_latin1(struct payload *payload, struct slice bytes)
{
    struct slice text = bytes;
    enum err err = payload_build_utf8(payload, &text);

    if (err != ERR_OK)
        return err;
    if (!is_other(payload, text))
        return decode_utf8(payload, text);
    err = payload_lines_rows(payload, text);
    if (err != ERR_INVALID && (err != ERR_OK || payload->row_count > 0))
        return err;
    err = check_text("payload", bytes);
    return err_set(err, "%s; if it is Latin-1, set format: text in a rule", err_detail());
}

/* An empty payload clears a bare text. It also clears a retained message on any topic, so it is
 * never rejected. */
static enum err decode_empty(struct payload *payload)
{
    const struct payload_mapping *rule = payload->rule;
    enum err err;

    if ((rule->format != PAYLOAD_AUTO && rule->format != PAYLOAD_TEXT_ONLY) || has_paths(rule) ||
        payload->message->content != PAYLOAD_CONTENT_UNKNOWN)
        return ERR_OK;
    err = decode_text(payload, PAYLOAD_TEXT(""));
    payload->result.left_out = 0;
    return err == ERR_NO_MEMORY ? err : ERR_OK;
}

static enum err decode(struct payload *payload)
{
    enum payload_format format = payload->rule->format;
    struct slice text = payload_json_trim(payload->message->bytes);
    enum err err;

    if (payload->message->topic.size == 0)
        return err_set(ERR_INVALID, "the topic is empty");
    if ((err = check_text("topic", payload->message->topic)) != ERR_OK)
        return err;
    if (payload->rule->client_tag.size > 0 && payload->message->client.size > 0 &&
        (err = check_text("client identifier", payload->message->client)) != ERR_OK)
        return err;
    if ((err = apply_topic(payload)) != ERR_OK)
        return err;
    if (format == PAYLOAD_SPARKPLUG)
        return payload_sparkplug_rows(payload);
    if (text.size == 0)
        return decode_empty(payload);
    err = check_text("payload", text);
    if (err == ERR_OK)
        return decode_utf8(payload, text);
    if (payload_edgex_is_cbor(text))
        err = payload_edgex_refuse_cbor();
    else if (can_be_text(text))
        err = decode_latin1(payload, text);
    payload->form = PAYLOAD_FORM_OTHER; /* Its scalars are not those in the message. */
    return err;
}

/* A rule for EdgeX's events is not meant for the rest of its bus, which would be kept as
 * rejected. */
static bool is_ignored(const struct payload_mapping *rule, struct slice topic)
{
    return rule->ignore || (rule->format == PAYLOAD_EDGEX && payload_rule_is_edgex_bus(topic)) ||
           (rule->format == PAYLOAD_SPARKPLUG && sparkplug_topic(topic).kind == SPARKPLUG_CONTROL);
}

bool payload_is_ignored(const struct payload_rules *rules, struct slice topic, struct slice bytes)
{
    const struct payload_mapping *rule = payload_rules_match(rules, topic, bytes);

    return is_ignored(rule, topic) &&
           !(rule->format == PAYLOAD_EDGEX && bytes.size > 0 &&
             memmem(bytes.data, bytes.size, "\"readings\"", strlen("\"readings\"")) != NULL);
}

/* Whether a message that its rule ignores is an event of EdgeX, and is stored after all.
 * ERR_NOT_FOUND: it is not. */
static enum err find_exception(struct payload *payload)
{
    struct slice text = payload_json_trim(payload->message->bytes);
    enum err err;

    if (payload->rule->format != PAYLOAD_EDGEX || text.size == 0 ||
        encoding_valid(text) != text.size)
        return ERR_NOT_FOUND;
    err = payload_json_read(payload, text, &payload->json);
    if (err == ERR_OK)
        return payload_edgex_detect(payload);
    return err == ERR_INVALID ? ERR_NOT_FOUND : err;
}

static __attribute__((noinline)) enum err decode_anew(struct payload *payload,
                                                      const struct payload_rules *rules)
{
    const struct payload_message *message = payload->message;
    enum err err = ERR_OK;

    payload->rule = payload_rules_match(rules, message->topic, message->bytes);
    payload->result = (struct payload_result){.verdict = PAYLOAD_IGNORED,
                                              .rule = &payload->rule->rule,
                                              .reason = "",
                                              .left_out_reason = "",
                                              .doubt_reason = ""};
    if (is_ignored(payload->rule, message->topic))
        err = find_exception(payload);
    if (err == ERR_NOT_FOUND)
        err = ERR_OK;
    else if (err == ERR_OK && (err = decode(payload)) == ERR_OK)
        err = payload_finish_rows(payload);
    if (err == ERR_OK)
        payload_cache_learn(payload, rules);
    return err;
}

/* A known layout takes so little work that calls would add much to it. */
__attribute__((flatten)) enum err payload_decode(struct payload *payload,
                                                 const struct payload_rules *rules,
                                                 const struct payload_message *message,
                                                 struct payload_result *ret_result)
{
    enum err err = ERR_OK;

    payload_build_reset(payload);
    payload->message = message;
    if (!payload_cache_apply(payload, rules))
        err = decode_anew(payload, rules);
    if (err == ERR_OK && payload->has_members)
        payload_doubt_rows(payload);
    if (err == ERR_NO_MEMORY)
        return err;
    if (err != ERR_OK) {
        struct slice detail = slice_from_text(err_detail());

        (void)snprintf(payload->reason, sizeof payload->reason, "%.*s", (int)encoding_valid(detail),
                       detail.data);
        payload->result.verdict = PAYLOAD_REJECTED;
        payload->result.reason = payload->reason;
    }
    *ret_result = payload->result;
    return ERR_OK;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

bool payload_row_has_time(const struct payload *payload, uint32_t at)
{
    CHECK(at < payload->result.row_count);
    return payload->rows[at].time.is_own;
}

static int64_t resolve(struct payload_time time, int64_t arrival_ns)
{
    int64_t repeat_ns = time.repeat_s * NS_PER_S, sum;

    if (!time.is_own)
        return __builtin_add_overflow(arrival_ns, time.ns, &sum) ? arrival_ns : sum;
    return arrival_ns > time.ns + repeat_ns / 2 ? time.ns + repeat_ns : time.ns;
}

void payload_row(const struct payload *payload, uint32_t at, int64_t arrival_ns,
                 struct line *ret_row)
{
    const struct payload_draft *row;

    CHECK(at < payload->result.row_count);
    row = &payload->rows[at];
    ret_row->table = row->series->table;
    ret_row->head = row->series->head;
    ret_row->tag_count = row->series->tag_count;
    for (uint32_t i = 0; i < ret_row->tag_count; i++)
        ret_row->tags[i] = row->series->tags[i];
    ret_row->has_time = true;
    ret_row->time_ns = resolve(row->time, arrival_ns);
    ret_row->field_count = row->count;
    for (uint32_t i = 0, value = row->first; i < row->count; i++) {
        value = i > 0 ? payload->values[value].next : value;
        ret_row->fields[i] = payload->values[value].field;
    }
}

/* ---- Types --------------------------------------------------------------------------------- */

struct retyping {
    struct line *row;
    payload_type_fn type_of;
    payload_split_fn split;
    void *ctx;
    uint32_t own_count; /* The later fields are the exact copies of rounded values. */
    bool changed;
};

/* Whether a value stays under its own name. It is converted if necessary. */
static bool stays(struct retyping *retyping, struct line_field *field, unsigned type)
{
    struct line *row = retyping->row;
    struct line_field converted;
    enum payload_type_match match;

    if (type == 0)
        return !payload_type_is_tentative(field);
    if (field->type == FIELD_STRING && field->is_inferred && field_type_is_number(type))
        retyping->changed |= payload_type_unquote(field);
    converted = *field;
    match = payload_type_match(&converted, (enum field_type)type);
    if (match == PAYLOAD_TYPE_ROUNDED && row->field_count < LINE_FIELDS_MAX &&
        field->name.size + 1 + strlen(field_type_name(field->type)) <= NAME_SIZE_MAX)
        row->fields[row->field_count++] = *field;
    else if (match != PAYLOAD_TYPE_FITS)
        return false;
    retyping->changed |= converted.type != field->type;
    *field = converted;
    return true;
}

/* Append the name of a field to `names` with the suffixes that it needs. Returns its size, or 0 if
 * it is an empty text for which the table has no field. */
static size_t rename_field(struct retyping *retyping, struct bytes *names, uint32_t at)
{
    struct line_field *field = &retyping->row->fields[at];
    size_t start = names->size, size = field->name.size, step;
    const char *suffix;

    bytes_put(names, field->name.data, size);
    if (at < retyping->own_count &&
        stays(retyping, field, retyping->type_of(retyping->ctx, field->name)))
        return size;
    suffix = field_type_name(field->type);
    step = 1 + strlen(suffix);
    while (size + step <= NAME_SIZE_MAX) {
        struct slice name;
        unsigned type;

        bytes_put_u8(names, '_');
        bytes_put_text(names, suffix);
        if (names->failed)
            break;
        size += step;
        retyping->changed = true;
        name = (struct slice){(const char *)names->data + start, size};
        type = retyping->type_of(retyping->ctx, name);
        if (type == 0 && payload_type_is_blank(field)) {
            names->size = start;
            return 0;
        }
        if (type == 0 && retyping->split != NULL)
            retyping->split(retyping->ctx, field->name, name);
        if (type == 0 || type == field->type)
            break;
    }
    return size;
}

enum err payload_retype(struct payload *payload, struct line *row, payload_type_fn type_of,
                        payload_split_fn split, void *ctx)
{
    struct retyping retyping = {row, type_of, split, ctx, row->field_count, false};
    /* The row may use names from the last call, so those must stay valid until all are copied. */
    struct bytes names = payload->spare;
    uint16_t sizes[LINE_FIELDS_MAX];
    uint32_t kept = 0;
    const char *at;

    bytes_clear(&names);
    for (uint32_t i = 0; i < row->field_count; i++)
        sizes[i] = (uint16_t)rename_field(&retyping, &names, i);
    payload->spare = names;
    if (names.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the names of a row");
    if (!retyping.changed)
        return ERR_TYPE_CONFLICT;
    payload->spare = payload->renamed;
    payload->renamed = names;
    at = (const char *)names.data;
    for (uint32_t i = 0; i < row->field_count; at += sizes[i++]) {
        row->fields[kept] = row->fields[i];
        row->fields[kept].name = (struct slice){at, sizes[i]};
        kept += sizes[i] > 0;
    }
    row->field_count = kept;
    payload_build_distinct(row);
    return ERR_OK;
}
