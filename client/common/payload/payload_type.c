#include "client/common/payload/payload_type.h"

#include <math.h>
#include <stdatomic.h>

#include "client/common/formats/field_fit.h"
#include "client/common/payload/json_tree.h"
#include "client/common/payload/payload_build.h"
#include "client/common/payload/payload_placeholder.h"
#include "client/common/payload/payload_rule.h"
#include "storage/base/log_line.h"
#include "storage/text/decimal.h"
#include "storage/text/quote.h"

enum { SPLITS_REMEMBERED = 1024, SPLIT_LOG_EVERY_MS = 1000 };

static _Atomic uint64_t split_count, split_hashes[SPLITS_REMEMBERED];

/* ---- Conversions --------------------------------------------------------------------------- */

static double as_float(const struct line_field *field)
{
    if (field->type == FIELD_FLOAT)
        return float_from_bits(field->bits);
    return field->type == FIELD_INT ? (double)(int64_t)field->bits : (double)field->bits;
}

bool payload_type_unquote(struct line_field *field)
{
    struct json_node node = {.field = *field};
    struct slice text = field->text;
    struct decimal decimal;

    /* A bare payload is not read as JSON, so it still has its quotes. */
    if (text.size > 2 && text.data[0] == '"' && text.data[text.size - 1] == '"')
        text = (struct slice){text.data + 1, text.size - 2};
    if (!field_fit_read(text, &decimal) ||
        !json_tree_word((struct slice){decimal.text, (size_t)(decimal.end - decimal.text)},
                        &node) ||
        node.kind != JSON_KIND_SCALAR)
        return false;
    /* No type holds a whole number beyond 64 bits, such as that of a SIM card. */
    if (!decimal.fraction && node.field.type == FIELD_FLOAT &&
        fabs(as_float(&node.field)) > (double)FIELD_FIT_WHOLE_MAX)
        return false;
    *field = node.field;
    return true;
}

/* Read a string as a number or a boolean. */
static bool read_string(struct line_field *field)
{
    static const char *const words[] = {"off", "on", "no", "yes"};
    struct slice text = field_fit_trim(field->text);
    struct json_node node = {.field = *field};

    for (unsigned i = 0; i < sizeof words / sizeof *words; i++) {
        if (slice_is_any_case(text, words[i])) {
            field->type = FIELD_BOOL;
            field->bits = i % 2;
            return true;
        }
    }
    if (text.size == 0 || !json_tree_word(text, &node))
        return false;
    field->type = node.kind == JSON_KIND_NULL ? FIELD_FLOAT : node.field.type;
    field->bits = node.kind == JSON_KIND_NULL ? float_to_bits(NAN) : node.field.bits;
    return true;
}

bool payload_type_convert(struct line_field *field, enum field_type type)
{
    struct line_field value = *field;

    if (value.type == FIELD_STRING && !read_string(&value))
        return false;
    if (value.type == FIELD_BOOL)
        value.type = FIELD_UINT;
    if (type == FIELD_FLOAT || isnan(as_float(&value))) {
        value.bits = float_to_bits(as_float(&value));
        value.type = FIELD_FLOAT;
    } else if (type == FIELD_BOOL) {
        if (!field_fit_cast(&value, FIELD_UINT) || value.bits > 1)
            return false;
        value.type = FIELD_BOOL;
    } else if (!field_fit_cast(&value, type)) {
        return false;
    }
    *field = value;
    field->is_inferred = false;
    return true;
}

/* ---- The field of a value ------------------------------------------------------------------ */

/* Firmware that writes 7.0 has a float, and will write 7.5 next. */
static bool is_inferred_whole(const struct line_field *field)
{
    if (!field->is_inferred || !field_type_is_number(field->type))
        return false;
    for (size_t i = 0; i < field->text.size; i++) {
        if (field->text.data[i] == '.' || (field->text.data[i] | 0x20) == 'e')
            return false;
    }
    return true;
}

enum payload_type_match payload_type_match(struct line_field *field, enum field_type type)
{
    if (field->type == FIELD_FLOAT && type != FIELD_FLOAT) {
        /* JSON's whole numbers are floats up to and including 2^53, and none was rounded. */
        bool fits = is_inferred_whole(field) &&
                    fabs(as_float(field)) <= (double)FIELD_FIT_WHOLE_MAX &&
                    field_fit_cast(field, type);

        return fits ? PAYLOAD_TYPE_FITS : PAYLOAD_TYPE_CONFLICT;
    }
    if (type == FIELD_FLOAT && (field->type == FIELD_INT || field->type == FIELD_UINT)) {
        bool is_negative = field->type == FIELD_INT && field->bits > INT64_MAX;

        /* Some of these would fit, but NAME_TYPE would then have gaps. */
        if ((is_negative ? -field->bits : field->bits) > FIELD_FIT_WHOLE_MAX) {
            field->bits = float_to_bits(as_float(field));
            field->type = FIELD_FLOAT;
            return PAYLOAD_TYPE_ROUNDED;
        }
    }
    return field_fit_value(field, type) ? PAYLOAD_TYPE_FITS : PAYLOAD_TYPE_CONFLICT;
}

static bool ends_with(struct slice text, struct slice end)
{
    return text.size >= end.size &&
           memcmp(text.data + text.size - end.size, end.data, end.size) == 0;
}

/* EdgeX sends "overflow" for a number. It is no placeholder for alarms, since it can be a state. */
static bool may_replace_number(struct slice text)
{
    return payload_placeholder_is(text) || slice_is(text, "overflow");
}

bool payload_type_is_tentative(const struct line_field *field)
{
    if (!field->is_inferred || field_type_is_number(field->type))
        return false;
    return payload_type_is_blank(field) || slice_equal(field->name, PAYLOAD_TEXT("value")) ||
           (field->type == FIELD_STRING && may_replace_number(field->text) &&
            !ends_with(field->name, PAYLOAD_TEXT("_string")));
}

bool payload_type_is_open(const struct line_field *field)
{
    return field_type_is_number(field->type) ? is_inferred_whole(field) : field->is_inferred;
}

/* The fields whose types decide where the tentative values of a row go, and are not known. */
struct unknown {
    struct slice names[LINE_FIELDS_MAX];
    uint32_t count;
};

static void add_unknown(struct unknown *unknown, struct slice name)
{
    if (unknown->count < LINE_FIELDS_MAX && name.size <= NAME_SIZE_MAX)
        unknown->names[unknown->count++] = name;
}

static __attribute__((noinline)) enum err defer_tentative(struct payload *payload, struct line *row,
                                                          payload_type_fn type_of,
                                                          payload_type_look_up_fn look_up,
                                                          payload_split_fn split, void *ctx)
{
    static const char suffix[] = "_string";
    const struct line_field *end = row->fields + row->field_count;
    struct unknown unknown;
    bool moves = false;
    size_t size = 1;
    enum err err;
    char *at;

    for (const struct line_field *f = row->fields; f < end; f++)
        size += payload_type_is_blank(f) ? f->name.size + strlen(suffix) : 0;
    bytes_clear(&payload->spare);
    if ((at = (char *)bytes_add(&payload->spare, size)) == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the names of a row");
    unknown.count = 0;
    for (const struct line_field *f = row->fields; f < end; f++) {
        struct slice other = {at, f->name.size + strlen(suffix)};
        unsigned type;

        if (f->type < FIELD_BOOL || !payload_type_is_tentative(f))
            continue;
        if ((type = type_of(ctx, f->name)) == 0)
            add_unknown(&unknown, f->name);
        if (!payload_type_is_blank(f) || type == FIELD_STRING)
            continue;
        moves = true;
        at = mempcpy(mempcpy(at, f->name.data, f->name.size), suffix, strlen(suffix));
        if (type_of(ctx, other) == 0)
            add_unknown(&unknown, other);
    }
    if (unknown.count == 0 && !moves)
        return ERR_OK;
    err = unknown.count > 0 ? look_up(ctx, unknown.names, unknown.count) : ERR_OK;
    if (err == ERR_OK)
        err = payload_retype(payload, row, type_of, split, ctx);
    return err == ERR_TYPE_CONFLICT ? ERR_OK : err;
}

enum err payload_type_defer(struct payload *payload, struct line *row, payload_type_fn type_of,
                            payload_type_look_up_fn look_up, payload_split_fn split, void *ctx)
{
    for (const struct line_field *f = row->fields; f < row->fields + row->field_count; f++) {
        if (f->type >= FIELD_BOOL && payload_type_is_tentative(f))
            return defer_tentative(payload, row, type_of, look_up, split, ctx);
    }
    return ERR_OK;
}

/* ---- Reports ------------------------------------------------------------------------------- */

#define SPLIT_LINE                                                                            \
    "database=%s table=%s values of \"%s\" that do not fit or may not decide its type go to " \
    "the new field \"%s\" (NAME_TYPE)"

/* Several rows may wait for one new field, and a quota may refuse it for every message. */
void payload_type_report_split(struct slice database, struct slice table, struct slice name,
                               struct slice split)
{
    uint64_t parts[] = {key_hash(database.data, database.size), key_hash(table.data, table.size),
                        key_hash(split.data, split.size)};
    uint64_t hash = key_hash(parts, sizeof parts);

    if (atomic_exchange(&split_hashes[hash % SPLITS_REMEMBERED], hash) == hash)
        return;
    if (atomic_fetch_add(&split_count, 1) < SPLITS_REMEMBERED)
        log_warn(SPLIT_LINE, quote(database).text, quote(table).text, quote(name).text,
                 quote(split).text);
    else
        log_every(SPLIT_LOG_EVERY_MS, LOG_WARN, SPLIT_LINE, quote(database).text, quote(table).text,
                  quote(name).text, quote(split).text);
}

uint64_t payload_type_split_count(void)
{
    return atomic_load(&split_count);
}
