/*
 * Fuzzes MQTT payloads and the rules that decode them.
 *
 *      [RULES 0x01] TOPIC ' ' PAYLOAD
 *
 * Accepted rules must be unchanged after they are printed and parsed again. If the input has no
 * rules, the topics of `fixed` and of the built-in rules lead to each decoder. Every row must be
 * valid for storage. Decoding a message again must give the same rows, because that is how a caller
 * resumes. A Sparkplug payload is then decoded as each message type, so that data follows births.
 */
#include <string.h>

#include "client/common/formats/line_write.h"
#include "client/common/payload/payload_build.h"
#include "client/common/payload/payload_ties.h"
#include "client/common/payload/sparkplug.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char fixed[] =
    "- {topic: 'j/{a}/{_field}', format: json, types: {f: float, i: integer, b: boolean}}\n"
    "- {topic: 'p/{_table}', fields: [a, b.0, c.d], tags: {t: t.u}, time: w, zone: '+01:00'}\n"
    "- {topic: s, format: senml, types: {s: string, u: unsigned}}\n"
    "- {topic: 'l/{a}', format: line}\n"
    "- {topic: r, rows: 'a.*.b', name: n, value: x, time: w, quality: g, good: [1], tags: [t]}\n"
    "- {topic: 'n/{_field}', rows: a, name: k, types: {'*': integer}, client_tag: c}\n"
    "- {topic: w, rows: a, quality: g}\n"
    "- {topic: f, flatten: true}\n"
    "- {topic: e, format: edgex}\n";

static void check_note(void *ctx, const char *text)
{
    (void)ctx;
    CHECK(strchr(text, '\n') == NULL);
}

static unsigned type_of(void *ctx, struct slice field)
{
    (void)ctx;
    return field.size < 24 ? (unsigned)(key_hash(field.data, field.size) % FIELD_TYPE_END) : 0;
}

static void check_text(struct slice text, size_t size_max)
{
    CHECK(text.size > 0 && text.size <= size_max);
    CHECK(encoding_valid(text) == text.size);
}

static void check_row(const struct line *row)
{
    static char key[2 * KEY_SIZE_MAX];

    check_text(row->table, NAME_SIZE_MAX);
    CHECK(key_write(slice_from_text("d"), row->table, row->tags, row->tag_count, key, sizeof key) >
          0);
    for (uint32_t i = 0; i < row->tag_count; i++)
        check_text(row->tags[i].value, TAG_VALUE_SIZE_MAX);
    CHECK(row->field_count > 0);
    for (uint32_t i = 0; i < row->field_count; i++) {
        const struct line_field *field = &row->fields[i];

        check_text(field->name, NAME_SIZE_MAX);
        CHECK(field->type != FIELD_STRING || encoding_valid(field->text) == field->text.size);
        CHECK(field->type != FIELD_FLOAT || (field->bits >> 52 & 0x7ff) != 0x7ff);
        CHECK(i == 0 || !slice_equal(field->name, row->fields[0].name));
    }
}

/* A row moves by at most a second, and goes to the same time when it is sent again. */
static void check_ties(struct payload_ties_source *source, struct line *row)
{
    uint64_t series = payload_ties_series((struct slice){"", 0}, row);
    int64_t own_ns = row->time_ns, placed_ns;

    if (payload_ties_place(source, series, INT64_MAX, row) != PAYLOAD_TIES_PLACED)
        return;
    placed_ns = row->time_ns;
    CHECK(placed_ns >= own_ns && placed_ns - own_ns <= 1000000000);
    row->time_ns = own_ns;
    CHECK(payload_ties_place(source, series, INT64_MAX, row) == PAYLOAD_TIES_PLACED);
    CHECK(row->time_ns == placed_ns);
}

static uint64_t digest(struct payload *payload, const struct payload_rules *rules,
                       const struct payload_message *message)
{
    static struct line row;
    struct payload_result result;
    struct payload_ties_source source = payload_ties_begin(payload_ties_new(1 << 16), 0);
    struct bytes text = {0};
    uint64_t hash;

    CHECK(payload_decode(payload, rules, message, &result) == ERR_OK);
    CHECK((result.verdict == PAYLOAD_ROWS) == (result.row_count > 0));
    CHECK((result.verdict == PAYLOAD_REJECTED) == (result.reason[0] != '\0'));
    CHECK(encoding_valid(slice_from_text(result.reason)) == strlen(result.reason));
    CHECK((result.doubt != PAYLOAD_DOUBT_NONE) == (result.doubt_reason[0] != '\0'));
    CHECK(encoding_valid(slice_from_text(result.doubt_reason)) == strlen(result.doubt_reason));
    bytes_put_u32(&text, result.stamps);
    for (uint32_t at = 0; at < result.row_count; at++) {
        payload_row(payload, at, INT64_C(1800000000000000000), &row);
        check_row(&row);
        CHECK(payload_row_has_time(payload, at) || result.stamps > 0);
        if (payload_ties_concern(payload, at))
            check_ties(&source, &row);
        if (payload_retype(payload, &row, type_of, NULL, NULL) == ERR_OK)
            check_row(&row);
        bytes_put(&text, row.head.data, row.head.size);
        for (const struct line_field *f = row.fields; f < row.fields + row.field_count; f++)
            (void)line_write_field(false, f->name, f->type, f->bits, f->text, &text);
        line_write_time(row.time_ns, &text);
    }
    hash = key_hash(text.data, text.size);
    bytes_fini(&text);
    payload_ties_free(source.ties);
    return hash;
}

/* Returns NULL if the rules are invalid. */
static struct payload_rules *read_rules(struct slice text)
{
    struct payload_rules *rules = NULL, *again = NULL;

    if (payload_rules_read("fuzz", text, text.size > 0 && text.data[0] == 'm' ? "mqtt.rules" : "",
                           &rules) != ERR_OK)
        return NULL;
    CHECK(payload_rules_read("printed", slice_from_text(payload_rules_text(rules)), "", &again) ==
          ERR_OK);
    CHECK(strcmp(payload_rules_text(rules), payload_rules_text(again)) == 0);
    payload_rules_free(again);
    return rules;
}

/* Remove the text before the first `stop` from `rest`, and return it. It is empty if there is no
 * `stop`. */
static struct slice take(struct slice *rest, char stop)
{
    const char *found = rest->size > 0 ? memchr(rest->data, stop, rest->size) : NULL;
    struct slice part = {rest->data, found != NULL ? (size_t)(found - rest->data) : 0};

    if (found != NULL)
        *rest = (struct slice){found + 1, rest->size - part.size - 1};
    return part;
}

static void run_sparkplug(struct payload *payload, struct payload_message message)
{
    static const char *const topics[] = {
        "spBv1.0/g/DBIRTH/n/d", "spBv1.0/g/DDATA/n/d", "spBv1.0/g/NBIRTH/n", "spBv1.0/g/NDATA/n",
        "spBv1.0/g/DDEATH/n/d", "spBv1.0/g/NDEATH/n",  "spBv1.0/g/NDATA/n"};

    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) {
        struct slice topic, request;
        uint64_t first;

        message.topic = slice_from_text(topics[i]);
        first = digest(payload, NULL, &message);
        if (sparkplug_rebirth(message.sparkplug, i * 20000, 0, &topic, &request))
            CHECK(slice_equal(topic, slice_from_text("spBv1.0/g/NCMD/n")));
        CHECK(digest(payload, NULL, &message) == first);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct payload *payload;
    static struct payload_rules *standard;
    struct payload_message message = {.bytes = {(const char *)data, size},
                                      .arrival_ns = INT64_C(1800000000000000000)};
    struct slice text = take(&message.bytes, 1);
    struct payload_rules *own = text.size > 0 ? read_rules(text) : NULL;
    uint64_t first;

    if (payload == NULL) {
        payload = payload_new();
        standard = read_rules(slice_from_text(fixed));
        CHECK(payload != NULL && standard != NULL);
    }
    message.topic = take(&message.bytes, ' ');
    message.client = message.topic;
    message.sparkplug = sparkplug_new(2048, SIZE_MAX);
    CHECK(message.sparkplug != NULL);
    memset(&payload->tables, 0, sizeof payload->tables); /* An input must not depend on others. */
    memset(payload->trails, 0, sizeof payload->trails);
    memset(payload->texts, 0, sizeof payload->texts);
    payload_explain(payload, check_note, NULL);
    first = digest(payload, own != NULL ? own : standard, &message);
    payload_explain(payload, NULL, NULL);
    CHECK(digest(payload, own != NULL ? own : standard, &message) == first);
    if (sparkplug_topic(message.topic).kind != SPARKPLUG_FOREIGN)
        run_sparkplug(payload, message);
    sparkplug_free(message.sparkplug);
    payload_rules_free(own);
    return 0;
}
