#include "node/write/decode/otlp_labels.h"

#include <stdlib.h>

#include "client/common/formats/base64.h"
#include "node/write/decode/otlp_name.h"
#include "node/write/decode/protobuf_fields.h"
#include "storage/text/encoding.h"
#include "storage/text/number_text.h"
#include "storage/text/quote.h"
#include "storage/text/quoted_text.h"

enum {
    PAIR_KEY = PROTOBUF_BYTES(1),
    PAIR_VALUE = PROTOBUF_BYTES(2),
    ANY_STRING = PROTOBUF_BYTES(1),
    ANY_BOOL = PROTOBUF_VARINT(2),
    ANY_INT = PROTOBUF_VARINT(3),
    ANY_DOUBLE = PROTOBUF_FIXED64(4),
    ANY_ARRAY = PROTOBUF_BYTES(5),
    ANY_MAP = PROTOBUF_BYTES(6),
    ANY_BYTES = PROTOBUF_BYTES(7),
    LIST_ITEM = PROTOBUF_BYTES(1), /* In an array or a map. */
};

static enum err malformed(void)
{
    return err_set(ERR_INVALID, "an attribute is not valid protobuf, or is truncated");
}

static enum err too_large(void)
{
    return err_set(ERR_LIMIT, "the attributes exceed %d bytes in total", KEY_SIZE_MAX);
}

/* Take `size` bytes of the labels' text. NULL: it is full. */
static char *take_text(struct otlp_labels *labels, size_t size)
{
    if (size > sizeof labels->text - labels->text_size)
        return NULL;
    labels->text_size += size;
    return labels->text + labels->text_size - size;
}

/* ---- Attributes ---------------------------------------------------------------------------- */

enum err otlp_labels_attributes(struct slice message, unsigned key,
                                struct otlp_attributes *attributes)
{
    struct reader rest = protobuf_on(message);
    struct protobuf_fields fields;
    struct slice pair;

    attributes->count = 0;
    while (protobuf_fields_next(&rest, key, &pair)) {
        if (attributes->count == OTLP_ATTRIBUTES_MAX)
            return err_set(ERR_LIMIT, "there are more than %d attributes", OTLP_ATTRIBUTES_MAX);
        if (!protobuf_fields_read(&fields, pair))
            return malformed();
        attributes->items[attributes->count++] = (struct tag){
            protobuf_fields_bytes(&fields, PAIR_KEY), protobuf_fields_bytes(&fields, PAIR_VALUE)};
    }
    return rest.bad ? malformed() : ERR_OK;
}

static int compare_attributes(const void *left, const void *right)
{
    const struct tag *a = left, *b = right;
    int order = slice_compare(a->name, b->name);

    return order != 0 ? order : slice_compare(a->value, b->value);
}

static void sort(struct otlp_attributes *attributes)
{
    qsort(attributes->items, attributes->count, sizeof *attributes->items, compare_attributes);
}

/* ---- Values -------------------------------------------------------------------------------- */

/* A field with another wire type is an unknown one, and must not replace the value. */
static inline bool is_value(uint64_t key)
{
    return key == ANY_STRING || key == ANY_BOOL || key == ANY_INT || key == ANY_DOUBLE ||
           key == ANY_ARRAY || key == ANY_MAP || key == ANY_BYTES;
}

/* Find the field that an AnyValue has set. Its key is 0 if there is none. */
static inline enum err read_any(struct slice any, struct protobuf_field *ret_field)
{
    struct reader rest = protobuf_on(any);
    struct protobuf_field field, found = {0};

    while (protobuf_next(&rest, &field)) {
        if (is_value(field.key))
            found = field;
    }
    *ret_field = found;
    return rest.bad ? malformed() : ERR_OK;
}

static enum err put_value(struct bytes *out, struct slice any, unsigned depth);

static enum err put_string(struct bytes *out, struct slice text)
{
    quoted_text_json(out, text);
    return encoding_check("an attribute", text);
}

static enum err put_array(struct bytes *out, struct slice message, unsigned depth)
{
    struct reader rest = protobuf_on(message);
    struct slice item;
    enum err err = ERR_OK;

    bytes_put_text(out, "[");
    for (bool first = true; err == ERR_OK && protobuf_fields_next(&rest, LIST_ITEM, &item);
         first = false) {
        bytes_put_text(out, first ? "" : ",");
        err = put_value(out, item, depth);
    }
    bytes_put_text(out, "]");
    return rest.bad ? malformed() : err;
}

/* The order of a map has no meaning, so it must not decide the series. */
static enum err put_map(struct bytes *out, struct slice message, unsigned depth)
{
    struct otlp_attributes members;
    enum err err = otlp_labels_attributes(message, LIST_ITEM, &members);

    sort(&members);
    bytes_put_text(out, "{");
    for (uint32_t i = 0; i < members.count && err == ERR_OK; i++) {
        bytes_put_text(out, i == 0 ? "" : ",");
        err = put_string(out, members.items[i].name);
        bytes_put_text(out, ":");
        if (err == ERR_OK)
            err = put_value(out, members.items[i].value, depth);
    }
    bytes_put_text(out, "}");
    return err;
}

/* Append a value as JSON. Bytes get quotes only inside an array or a map. */
static enum err put_value(struct bytes *out, struct slice any, unsigned depth)
{
    char number[NUMBER_TEXT_CAPACITY], *end = number;
    struct protobuf_field field;

    if (depth > OTLP_NESTING_MAX)
        return err_set(ERR_LIMIT, "an attribute is nested more than %d levels deep",
                       OTLP_NESTING_MAX);
    if (read_any(any, &field) != ERR_OK)
        return ERR_INVALID;
    switch (field.key) {
    case ANY_STRING:
        return put_string(out, field.bytes);
    case ANY_ARRAY:
        return put_array(out, field.bytes, depth + 1);
    case ANY_MAP:
        return put_map(out, field.bytes, depth + 1);
    case ANY_BOOL:
        bytes_put_text(out, field.number != 0 ? "true" : "false");
        break;
    case ANY_INT:
        end = number_text_int(number, (int64_t)field.number);
        break;
    case ANY_DOUBLE:
        end = number_text_float(number, field.number, true);
        break;
    case ANY_BYTES:
        bytes_put_text(out, depth > 0 ? "\"" : "");
        base64_encode(field.bytes, out);
        bytes_put_text(out, depth > 0 ? "\"" : "");
        break;
    default:
        bytes_put_text(out, depth > 0 ? "null" : "");
    }
    bytes_put(out, number, (size_t)(end - number));
    return ERR_OK;
}

static enum err format_value(struct otlp_labels *labels, struct slice any, struct slice *ret_text)
{
    struct bytes out = {0};
    /* No text that fits has an encoding of more than four times its size. */
    enum err err = any.size > 4 * KEY_SIZE_MAX ? too_large() : put_value(&out, any, 0);
    char *text = NULL;

    if (err == ERR_OK && out.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for an attribute");
    if (err == ERR_OK && (text = take_text(labels, out.size)) == NULL)
        err = too_large();
    if (text != NULL)
        *ret_text = (struct slice){memcpy(text, bytes_text(&out).data, out.size), out.size};
    bytes_fini(&out);
    return err;
}

enum err otlp_labels_value(struct otlp_labels *labels, struct slice any, struct slice *ret_text)
{
    struct protobuf_field field;

    if (read_any(any, &field) != ERR_OK || field.key != ANY_STRING)
        return format_value(labels, any, ret_text);
    *ret_text = field.bytes;
    return ERR_OK;
}

enum err otlp_labels_join(struct otlp_labels *labels, struct slice left, char separator,
                          struct slice right, struct slice *ret_text)
{
    char *text = take_text(labels, left.size + 1 + right.size);

    if (text == NULL)
        return too_large();
    memcpy(text, left.data, left.size);
    text[left.size] = separator;
    memcpy(text + left.size + 1, right.data, right.size);
    *ret_text = (struct slice){text, left.size + 1 + right.size};
    return ERR_OK;
}

/* ---- Labels -------------------------------------------------------------------------------- */

static enum err make_name(struct otlp_labels *labels, struct slice key, struct slice *ret_name)
{
    enum { PREFIX_SIZE = 4 };
    char *text = take_text(labels, PREFIX_SIZE + key.size), *name;
    size_t prefix = 0;
    bool has_word = false;

    if (text == NULL)
        return too_large();
    name = text + PREFIX_SIZE;
    for (size_t i = 0; i < key.size; i++) {
        bool keeps = otlp_name_keeps(key.data[i]);

        name[i] = keeps ? key.data[i] : '_';
        has_word |= keeps;
    }
    if (!has_word)
        return err_set(ERR_INVALID, "the attribute key \"%s\" has no letter or digit",
                       quote(key).text);
    if (name[0] >= '0' && name[0] <= '9')
        prefix = strlen("key_");
    else if (name[0] == '_' && name[1] != '_')
        prefix = strlen("key");
    if (prefix > 0)
        memcpy(name - prefix, "key_", prefix);
    *ret_name = (struct slice){name - prefix, prefix + key.size};
    return ERR_OK;
}

static inline struct tag *find(struct otlp_labels *labels, struct slice name)
{
    for (uint32_t i = 0; i < labels->count; i++) {
        if (slice_equal_short(labels->items[i].name, name))
            return &labels->items[i];
    }
    return NULL;
}

static inline enum err append(struct otlp_labels *labels, struct tag label)
{
    if (labels->count == TAG_COUNT_MAX)
        return err_set(ERR_LIMIT, "the series has more than %d labels", TAG_COUNT_MAX);
    labels->items[labels->count++] = label;
    return ERR_OK;
}

static enum err convert(struct otlp_labels *labels, const struct otlp_attributes *attributes)
{
    enum err err = ERR_OK;

    labels->count = 0;
    labels->text_size = 0;
    for (uint32_t i = 0; i < attributes->count && err == ERR_OK; i++) {
        struct tag label = {{"", 0}, {"", 0}}, *same;

        err = make_name(labels, attributes->items[i].name, &label.name);
        if (err == ERR_OK)
            err = otlp_labels_value(labels, attributes->items[i].value, &label.value);
        if (err != ERR_OK)
            break;
        same = find(labels, label.name);
        err = same != NULL ? otlp_labels_join(labels, same->value, ';', label.value, &same->value)
                           : append(labels, label);
    }
    return err;
}

enum err otlp_labels_convert(struct otlp_labels *labels, struct otlp_attributes *attributes)
{
    enum err err = convert(labels, attributes);

    if (err != ERR_OK || labels->count == attributes->count)
        return err;
    /* The order matters only for values that are joined, which is rare. */
    sort(attributes);
    return convert(labels, attributes);
}

enum err otlp_labels_offer(struct otlp_labels *labels, struct tag label)
{
    return find(labels, label.name) != NULL ? ERR_OK : append(labels, label);
}

enum err otlp_labels_reserve(struct otlp_labels *labels, struct slice name)
{
    struct tag *taken = find(labels, name);
    enum err err = ERR_OK;

    if (taken == NULL)
        return ERR_OK;
    while (err == ERR_OK && find(labels, name) != NULL)
        err = otlp_labels_join(labels, slice_from_text("exported"), '_', name, &name);
    taken->name = name;
    return err;
}

enum err otlp_labels_impose(struct otlp_labels *labels, struct tag label)
{
    const struct tag *taken = find(labels, label.name);
    enum err err;

    if (taken != NULL && slice_equal(taken->value, label.value))
        return ERR_OK;
    err = taken != NULL ? otlp_labels_reserve(labels, label.name) : ERR_OK;
    return err == ERR_OK ? append(labels, label) : err;
}
