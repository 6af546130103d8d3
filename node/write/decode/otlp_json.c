#include "node/write/decode/otlp_json.h"

#include <math.h>

#include "client/common/formats/protobuf.h"
#include "storage/base/types.h"
#include "storage/text/decimal.h"
#include "storage/text/quote.h"

/* ---- The messages -------------------------------------------------------------------------- */

enum kind { MESSAGE, STRING, BOOL, INT64, UINT64, SINT32, FIXED64, SFIXED64, DOUBLE, OTHER_SIGNAL };

struct otlp_json_field {
    struct slice name; /* Empty after the last field of a message. */
    uint8_t number;
    enum kind kind;
    bool is_list;
    const struct otlp_json_field *fields; /* Those of a MESSAGE. */
    bool is_hint; /* It only tells streams apart, so a wrong value is skipped. */
};

/* clang-format off */
#define ONE(name, number, kind)        {{name, sizeof name - 1}, number, kind, false, NULL, false}
#define LIST(name, number, kind)       {{name, sizeof name - 1}, number, kind, true, NULL, false}
#define OBJECT(name, number, of)       {{name, sizeof name - 1}, number, MESSAGE, false, of, false}
#define OBJECTS(name, number, of)      {{name, sizeof name - 1}, number, MESSAGE, true, of, false}
#define HINT(name, number, kind, of)   {{name, sizeof name - 1}, number, kind, false, of, true}
#define START                          HINT("startTimeUnixNano", 2, FIXED64, NULL)
#define END                            ONE("", 0, STRING)

static const struct otlp_json_field array[2], map[2];

/* Bytes become a label in base64, which is what JSON has already. */
static const struct otlp_json_field any[] = {
    ONE("stringValue", 1, STRING), ONE("boolValue", 2, BOOL), ONE("intValue", 3, INT64),
    ONE("doubleValue", 4, DOUBLE), OBJECT("arrayValue", 5, array), OBJECT("kvlistValue", 6, map),
    ONE("bytesValue", 1, STRING), END};
static const struct otlp_json_field pair[] = {ONE("key", 1, STRING), OBJECT("value", 2, any), END};
static const struct otlp_json_field array[2] = {OBJECTS("values", 1, any), END};
static const struct otlp_json_field map[2] = {OBJECTS("values", 1, pair), END};

static const struct otlp_json_field number_point[] = {
    OBJECTS("attributes", 7, pair), ONE("timeUnixNano", 3, FIXED64), ONE("asDouble", 4, DOUBLE),
    ONE("asInt", 6, SFIXED64), START, ONE("flags", 8, UINT64), END};
static const struct otlp_json_field histogram_point[] = {
    OBJECTS("attributes", 9, pair), ONE("timeUnixNano", 3, FIXED64), ONE("count", 4, FIXED64),
    ONE("sum", 5, DOUBLE), LIST("bucketCounts", 6, FIXED64), LIST("explicitBounds", 7, DOUBLE),
    START, ONE("flags", 10, UINT64), END};
static const struct otlp_json_field buckets[] = {
    ONE("offset", 1, SINT32), LIST("bucketCounts", 2, UINT64), END};
static const struct otlp_json_field exponential_point[] = {
    OBJECTS("attributes", 1, pair), ONE("timeUnixNano", 3, FIXED64), ONE("count", 4, FIXED64),
    ONE("sum", 5, DOUBLE), ONE("scale", 6, SINT32), ONE("zeroCount", 7, FIXED64),
    OBJECT("positive", 8, buckets), OBJECT("negative", 9, buckets), START,
    ONE("flags", 10, UINT64), END};
static const struct otlp_json_field quantile[] = {
    ONE("quantile", 1, DOUBLE), ONE("value", 2, DOUBLE), END};
static const struct otlp_json_field summary_point[] = {
    OBJECTS("attributes", 7, pair), ONE("timeUnixNano", 3, FIXED64), ONE("count", 4, FIXED64),
    ONE("sum", 5, DOUBLE), OBJECTS("quantileValues", 6, quantile), START,
    ONE("flags", 8, UINT64), END};

#define TEMPORALITY ONE("aggregationTemporality", 2, UINT64)

static const struct otlp_json_field gauge[] = {OBJECTS("dataPoints", 1, number_point), END};
static const struct otlp_json_field sum[] = {
    OBJECTS("dataPoints", 1, number_point), TEMPORALITY, ONE("isMonotonic", 3, BOOL), END};
static const struct otlp_json_field histogram[] = {
    OBJECTS("dataPoints", 1, histogram_point), TEMPORALITY, END};
static const struct otlp_json_field exponential[] = {
    OBJECTS("dataPoints", 1, exponential_point), TEMPORALITY, END};
static const struct otlp_json_field summary[] = {OBJECTS("dataPoints", 1, summary_point), END};

static const struct otlp_json_field metric[] = {
    ONE("name", 1, STRING), ONE("unit", 3, STRING), OBJECT("gauge", 5, gauge),
    OBJECT("sum", 7, sum), OBJECT("histogram", 9, histogram),
    OBJECT("exponentialHistogram", 10, exponential), OBJECT("summary", 11, summary), END};
static const struct otlp_json_field scope[] = {
    HINT("name", 1, STRING, NULL), HINT("version", 2, STRING, NULL), END};
static const struct otlp_json_field scope_metrics[] = {
    HINT("scope", 1, MESSAGE, scope), OBJECTS("metrics", 2, metric), END};
static const struct otlp_json_field resource[] = {OBJECTS("attributes", 1, pair), END};
static const struct otlp_json_field resource_metrics[] = {
    OBJECT("resource", 1, resource), OBJECTS("scopeMetrics", 2, scope_metrics), END};
static const struct otlp_json_field request[] = {
    OBJECTS("resourceMetrics", 1, resource_metrics), ONE("resourceLogs", 0, OTHER_SIGNAL),
    ONE("resourceSpans", 0, OTHER_SIGNAL), END};
/* clang-format on */

static bool is_snake_case_of(struct slice name, struct slice camel)
{
    size_t at = 0;

    for (size_t i = 0; i < camel.size; i++) {
        bool is_upper = camel.data[i] < 'a';

        if (is_upper && (at == name.size || name.data[at++] != '_'))
            return false;
        if (at == name.size || name.data[at++] != (camel.data[i] | 0x20))
            return false;
    }
    return at == name.size;
}

static const struct otlp_json_field *find_field(const struct otlp_json_field *fields,
                                                struct slice name)
{
    for (const struct otlp_json_field *field = fields; field->name.size > 0; field++) {
        if (slice_equal_short(field->name, name))
            return field;
    }
    for (const struct otlp_json_field *field = fields; field->name.size > 0; field++) {
        if (is_snake_case_of(name, field->name))
            return field;
    }
    return NULL;
}

/* ---- Scalars ------------------------------------------------------------------------------- */

static bool read_double(struct slice word, double *ret_value)
{
    struct decimal decimal;

    if (decimal_read(word.data, word.data + word.size, &decimal) == word.data + word.size)
        return decimal_to_float(&decimal, ret_value);
    *ret_value = slice_is(word, "NaN") ? NAN : slice_is(word, "Infinity") ? INFINITY : -INFINITY;
    return slice_is(word, "NaN") || slice_is(word, "Infinity") || slice_is(word, "-Infinity");
}

/* A whole number may be written as a float, such as 5.0 or 1.7e18. */
static bool read_integer(struct slice word, bool is_signed, uint64_t *ret_number)
{
    struct decimal decimal;
    int64_t whole = 0;
    double value;

    if (decimal_read(word.data, word.data + word.size, &decimal) != word.data + word.size)
        return false;
    if (!decimal.fraction && !is_signed)
        return decimal_to_uint(&decimal, ret_number);
    if (!decimal.fraction) {
        if (!decimal_to_int(&decimal, &whole))
            return false;
    } else if (decimal_to_float(&decimal, &value) && value == floor(value) && value < 0x1p63 &&
               value >= (is_signed ? -0x1p63 : 0)) {
        whole = (int64_t)value;
    } else {
        return false;
    }
    *ret_number = (uint64_t)whole;
    return true;
}

/* Convert a word to the number that protobuf has for it. */
static bool read_number(struct slice word, enum kind kind, uint64_t *number)
{
    double value = 0;
    bool is_valid;

    switch (kind) {
    case BOOL:
        *number = slice_is(word, "true");
        return *number != 0 || slice_is(word, "false");
    case DOUBLE:
        is_valid = read_double(word, &value);
        *number = float_to_bits(value);
        return is_valid;
    case SINT32:
        is_valid = read_integer(word, true, number) && (int64_t)*number == (int32_t)*number;
        *number = *number << 1 ^ -(*number >> 63);
        return is_valid;
    default:
        return read_integer(word, kind == INT64 || kind == SFIXED64, number);
    }
}

static enum err wrong_value(const struct otlp_json *json, const char *at,
                            const struct otlp_json_field *field)
{
    static const char *const wanted[] = {[MESSAGE] = "an object",
                                         [STRING] = "a string",
                                         [BOOL] = "true or false",
                                         [INT64] = "an integer of 64 bits",
                                         [UINT64] = "an unsigned integer",
                                         [SINT32] = "an integer of 32 bits",
                                         [FIXED64] = "an unsigned integer",
                                         [SFIXED64] = "an integer of 64 bits",
                                         [DOUBLE] = "a number"};

    return err_set(ERR_INVALID, "JSON: %s must be %s at byte %zu, not %s", field->name.data,
                   wanted[field->kind], (size_t)(at - json->text.start) + 1,
                   quote((struct slice){at, (size_t)(json->text.end - at)}).text);
}

static enum err put_scalar(struct otlp_json *json, const struct otlp_json_field *field,
                           struct bytes *out)
{
    char first = json_text_peek(&json->text);
    const char *at = json->text.at;
    uint64_t number = 0;
    struct slice word;

    if (first == '{' || first == '[' || (field->kind == STRING && first != '"'))
        return wrong_value(json, at, field);
    if (json_text_scalar(&json->text, &word) != ERR_OK)
        return ERR_INVALID;
    if (field->kind == STRING) {
        protobuf_put_bytes(out, (uint8_t)PROTOBUF_BYTES(field->number), word);
    } else if (!read_number(word, field->kind, &number)) {
        return wrong_value(json, at, field);
    } else if (field->kind == FIXED64 || field->kind == SFIXED64 || field->kind == DOUBLE) {
        bytes_put_u8(out, (uint8_t)PROTOBUF_FIXED64(field->number));
        bytes_put_u64(out, number);
    } else {
        protobuf_put(out, (uint8_t)PROTOBUF_VARINT(field->number), number);
    }
    return ERR_OK;
}

/* ---- Objects ------------------------------------------------------------------------------- */

/* The size of a message is not known yet, so it gets one byte, which is enough for most. */
static enum err put_value(struct otlp_json *json, const struct otlp_json_field *field,
                          struct bytes *out)
{
    if (field->kind != MESSAGE)
        return put_scalar(json, field, out);
    if (json_text_peek(&json->text) != '{')
        return wrong_value(json, json->text.at, field);
    if (json->depth == OTLP_JSON_DEPTH_MAX)
        return err_set(ERR_INVALID, "JSON: objects are nested more than %d levels deep",
                       OTLP_JSON_DEPTH_MAX);
    bytes_put_u16(out, (uint16_t)PROTOBUF_BYTES(field->number));
    json->objects[json->depth++] =
        (struct otlp_json_object){.fields = field->fields, .start = out->size, .is_first = true};
    return ERR_OK;
}

static enum err end_object(struct otlp_json *json, struct bytes *out)
{
    size_t start = json->objects[--json->depth].start, size = out->size - start;
    size_t more = protobuf_varint_size(size) - 1;

    if (json->depth == 0) {
        if (json_text_peek(&json->text) == '\0' && json->text.at == json->text.end)
            return ERR_END;
        return err_set(ERR_INVALID, "JSON: expected the end of the request at byte %zu",
                       (size_t)(json->text.at - json->text.start) + 1);
    }
    if (more > 0 && bytes_add(out, more) != NULL) {
        memmove(out->data + start + more, out->data + start, size);
        json->moved += size;
    }
    if (!out->failed)
        (void)varint_put(out->data + start - 1, size);
    return ERR_OK;
}

static enum err read_element(struct otlp_json *json, struct otlp_json_object *object,
                             struct bytes *out)
{
    enum err err = json_text_element(&json->text, &object->is_first_element);

    if (err != ERR_END)
        return err == ERR_OK ? put_value(json, object->list, out) : err;
    object->list = NULL;
    return ERR_OK;
}

static enum err skip_unknown(struct otlp_json *json, struct slice name, const struct bytes *out)
{
    const char *start = json->text.at;
    struct slice value;
    bool has_points;

    if (json_text_skip(&json->text) != ERR_OK)
        return ERR_INVALID;
    value = (struct slice){start, (size_t)(json->text.at - start)};
    has_points = (slice_contains(value, "\"timeUnixNano\"") ||
                  slice_contains(value, "\"time_unix_nano\"")) &&
                 !slice_is(name, "exemplars");
    if (json->ignored.code == ERR_OK &&
        (has_points || (out->size == 0 && json_text_peek(&json->text) == '}')))
        err_save(&json->ignored,
                 err_set(ERR_INVALID,
                         "JSON: \"%s\" before byte %zu is not part of OTLP metrics, so its "
                         "contents were ignored: check its spelling and its place",
                         quote(name).text, (size_t)(start - json->text.start) + 1));
    return ERR_OK;
}

static enum err read_member(struct otlp_json *json, struct otlp_json_object *object,
                            struct bytes *out)
{
    const struct otlp_json_field *field;
    struct slice name, rest;
    enum err err = json_text_member(&json->text, &object->is_first, &name);

    if (err != ERR_OK)
        return err == ERR_END ? end_object(json, out) : err;
    field = find_field(object->fields, name);
    rest = (struct slice){json->text.at, (size_t)(json->text.end - json->text.at)};
    if (slice_starts_with(rest, "null"))
        return json_text_skip(&json->text);
    if (field == NULL)
        return skip_unknown(json, name, out);
    if (field->kind == OTHER_SIGNAL)
        return err_set(ERR_INVALID, "the request has %s, but only metrics are stored",
                       field->name.data);
    if (field->is_hint) {
        if (put_value(json, field, out) == ERR_OK)
            return ERR_OK;
        json->text.at = rest.data;
        return skip_unknown(json, field->name, out);
    }
    if (!field->is_list)
        return put_value(json, field, out);
    object->list = field;
    object->is_first_element = true;
    return ERR_OK;
}

void otlp_json_init(struct otlp_json *json, struct slice text, char *scratch)
{
    json->text = (struct json_text){text.data, text.data, text.data + text.size, scratch,
                                    .keeps_surrogates = true};
    json->scratch = scratch;
    json->depth = 1;
    json->ignored.code = ERR_OK;
    json->objects[0] = (struct otlp_json_object){.fields = request, .is_first = true};
}

enum err otlp_json_step(struct otlp_json *json, size_t size, struct bytes *out)
{
    enum { MOVES_PER_BYTE = 32 }; /* Moving is so much faster than parsing. */
    const char *start = json->text.at;
    enum err err = ERR_OK;

    json->moved = 0;
    while (err == ERR_OK && (size_t)(json->text.at - start) + json->moved / MOVES_PER_BYTE < size) {
        struct otlp_json_object *object = &json->objects[json->depth - 1];

        json->text.scratch = json->scratch;
        err =
            object->list != NULL ? read_element(json, object, out) : read_member(json, object, out);
    }
    return out->failed ? err_set(ERR_NO_MEMORY, "no memory to decode the JSON") : err;
}
