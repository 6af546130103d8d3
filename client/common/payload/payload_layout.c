#include "client/common/payload/payload_layout.h"

#include <assert.h>

#include "client/common/payload/payload_doubt.h"
#include "client/common/payload/payload_time.h"
#include "client/common/payload/payload_type.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/utf8.h"
#include "storage/text/decimal.h"
#include "storage/text/epoch.h"

enum {
    NONE = UINT8_MAX,
    EXACT_DIGITS = 15, /* A float64 holds all numbers of so many digits. */
};

/* An epoch is a whole number that is the timestamp, and no field. It is read as nanoseconds. */
enum slot_kind { SLOT_NUMBER, SLOT_EPOCH, SLOT_BOOL, SLOT_STRING, SLOT_BARE_TEXT, SLOT_EMPTY };

/* What has become of the member that could be the timestamp. */
enum time_use { TIME_ABSENT, TIME_EPOCH, TIME_TAKEN, TIME_LOCAL, TIME_UNREADABLE };

struct slot {
    uint16_t literal_size; /* The bytes between the previous scalar and this one. */
    uint16_t name_size;    /* The name of its field. */
    uint8_t kind;          /* enum slot_kind */
    uint8_t value;         /* Where it is read to in payload->values. The row's fields are first. */
    uint8_t tag;           /* Its index among the tags of the series, or NONE. */
    uint8_t digits;        /* How many an epoch has. */
};

/* After the slots come the literal and the name of each, and then the last literal. */
struct payload_layout {
    const struct payload_mapping *rule;
    uint16_t last_size;
    uint8_t slot_count, field_count;
    uint8_t node_count;  /* 0: the message is a bare value. */
    uint8_t time_use;    /* enum time_use */
    uint8_t time_value;  /* The `value` of that member's slot. */
    uint8_t client_tag;  /* The index of the tag that has the sender's identifier, or NONE. */
    bool has_tags;       /* The topic alone does not give the series. */
    bool rematches_rule; /* The topic alone does not give the rule. */
    bool keeps_ties;
    struct slot slots[];
};

static_assert(sizeof(struct slot) == 8, "it has no padding, which would differ in equal layouts");
static_assert((int)PAYLOAD_LAYOUT_NODES_MAX <= (int)LINE_FIELDS_MAX,
              "a row has room for each slot");
static_assert((int)PAYLOAD_LAYOUT_NODES_MAX < NONE && (int)TAG_COUNT_MAX <= NONE,
              "an index fits a byte, and differs from NONE");

/* ---- Writing ------------------------------------------------------------------------------- */

struct writer {
    const struct payload *payload;
    struct payload_layout *layout;
    const char *from; /* The first byte of the message that the layout does not cover yet. */
    char *text, *text_end;
    uint8_t slot_count, field_count;
};

bool payload_layout_is_possible(const struct payload *payload)
{
    const struct payload_result *result = &payload->result;
    struct slice bytes = payload->message->bytes;

    return payload->form != PAYLOAD_FORM_OTHER && payload->row_count == 1 &&
           result->row_count == 1 && payload->rows->count == payload->value_count &&
           result->left_out + result->bad_quality == 0 && result->doubt == PAYLOAD_DOUBT_NONE &&
           bytes.size <= PAYLOAD_LAYOUT_MESSAGE_MAX &&
           (payload->form == PAYLOAD_FORM_BARE ||
            payload->json.count <= PAYLOAD_LAYOUT_NODES_MAX) &&
           memchr(bytes.data, '\\', bytes.size) == NULL;
}

static bool has_slot(const struct json_node *node)
{
    return node->kind == JSON_KIND_SCALAR;
}

static enum slot_kind kind_of(const struct json_node *node)
{
    if (node->field.text.size == 0) /* It has another meaning than any other text. */
        return SLOT_EMPTY;
    return node->field.type == FIELD_STRING ? SLOT_STRING
           : node->field.type == FIELD_BOOL ? SLOT_BOOL
                                            : SLOT_NUMBER;
}

static bool put_text(struct writer *writer, struct slice text, uint16_t *ret_size)
{
    if (text.size > (size_t)(writer->text_end - writer->text))
        return false;
    writer->text = mempcpy(writer->text, text.data, text.size);
    *ret_size = (uint16_t)text.size;
    return true;
}

static bool put_literal(struct writer *writer, const char *end, uint16_t *ret_size)
{
    return put_text(writer, (struct slice){writer->from, (size_t)(end - writer->from)}, ret_size);
}

/* Find the tag whose value is borrowed from `text`, or NONE. False: there are several. */
static bool find_tag(struct writer *writer, struct slice text, uint8_t *tag)
{
    const struct payload_series *series = writer->payload->rows->series;

    *tag = NONE;
    for (uint32_t i = 0; i < series->tag_count; i++) {
        if (series->tags[i].value.data != text.data)
            continue;
        if (*tag != NONE)
            return false;
        *tag = (uint8_t)i;
        writer->layout->has_tags = true;
    }
    return true;
}

static bool put_slot(struct writer *writer, struct slice text, enum slot_kind kind)
{
    const struct payload *payload = writer->payload;
    struct slot *slot = &writer->layout->slots[writer->slot_count];

    *slot = (struct slot){.kind = (uint8_t)kind};
    slot->value = (uint8_t)(payload->value_count + writer->slot_count++ - writer->field_count);
    if (!put_literal(writer, text.data, &slot->literal_size) || !find_tag(writer, text, &slot->tag))
        return false;
    writer->from = text.data + text.size;
    for (uint32_t i = 0; i < payload->value_count; i++) {
        /* Fields are usually in the order of the message. */
        uint32_t at = (writer->field_count + i) % payload->value_count;

        if (payload->values[at].field.text.data == text.data) {
            slot->value = (uint8_t)at;
            writer->field_count++;
            return put_text(writer, payload->values[at].field.name, &slot->name_size);
        }
    }
    return true;
}

static bool put_bare(struct writer *writer)
{
    const struct payload *payload = writer->payload;
    struct slice text = payload->values->field.text;
    struct json_node node = {0};

    writer->text = (char *)(writer->layout->slots + 1);
    if (json_tree_word(text, &node))
        return put_slot(writer, text, kind_of(&node));
    /* With `types`, or if it is a quoted number, the content of a text can choose its field. */
    node.field.text = text;
    return text.size == payload->message->bytes.size && payload->rule->types.count == 0 &&
           !payload_type_unquote(&node.field) && put_slot(writer, text, SLOT_BARE_TEXT);
}

static bool put_time_use(struct writer *writer)
{
    const struct payload *payload = writer->payload;
    const struct json_node *member = payload->time_member;
    struct payload_time time;

    if (member == NULL || !has_slot(member) || kind_of(member) == SLOT_EMPTY)
        writer->layout->time_use = TIME_ABSENT;
    else if (payload->rows->time.is_own)
        writer->layout->time_use = TIME_TAKEN;
    else if (payload->local_time != NULL)
        writer->layout->time_use = TIME_LOCAL;
    else if (payload_time_classify(payload->rule, member, &time) > PAYLOAD_TIME_LOCAL)
        writer->layout->time_use = TIME_UNREADABLE;
    else
        return false;
    return true;
}

static void mark_time(struct payload_layout *layout, struct slot *slot, struct slice text)
{
    layout->time_value = slot->value;
    if (layout->time_use != TIME_TAKEN || slot->kind != SLOT_NUMBER || slot->name_size > 0 ||
        text.size < 10 || text.size > 19 || text.size % 3 != 1)
        return;
    for (size_t i = 0; i < text.size; i++) {
        if (!ascii_is_digit(text.data[i]))
            return;
    }
    slot->kind = SLOT_EPOCH;
    slot->digits = (uint8_t)text.size;
    layout->time_use = TIME_EPOCH;
}

static bool put_object(struct writer *writer)
{
    const struct payload *payload = writer->payload;
    const struct json_node *root = payload->json.nodes, *end = root + payload->json.count;
    struct payload_layout *layout = writer->layout;
    uint32_t count = 0;

    if (!put_time_use(writer))
        return false;
    for (const struct json_node *node = root + 1; node < end; node++) {
        /* The advice for a doubt about a record of a list needs the marks in its nodes. */
        if (node->kind > JSON_KIND_SCALAR && node->field.name.data == NULL &&
            !payload->rule->flattens)
            return false;
        count += has_slot(node);
    }
    layout->node_count = (uint8_t)payload->json.count;
    writer->text = (char *)(layout->slots + count);
    for (const struct json_node *node = root + 1; node < end; node++) {
        if (!has_slot(node))
            continue;
        if (!put_slot(writer, node->field.text, kind_of(node)))
            return false;
        if (node == payload->time_member)
            mark_time(layout, &layout->slots[writer->slot_count - 1], node->field.text);
    }
    return true;
}

size_t payload_layout_write(const struct payload *payload, struct payload_layout *layout)
{
    const struct payload_message *message = payload->message;
    struct writer writer = {.payload = payload,
                            .layout = layout,
                            .from = message->bytes.data,
                            .text_end = (char *)layout + PAYLOAD_LAYOUT_SIZE_MAX};

    DCHECK(payload_layout_is_possible(payload));
    memset(layout, 0, sizeof *layout);
    layout->rule = payload->rule;
    layout->rematches_rule = payload_rule_needs_payload(message->topic);
    layout->keeps_ties = payload->result.keeps_ties;
    layout->client_tag = NONE;
    if (payload->rule->client_tag.size > 0 &&
        (!find_tag(&writer, message->client, &layout->client_tag) || layout->client_tag == NONE))
        return 0;
    if (!(payload->form == PAYLOAD_FORM_BARE ? put_bare(&writer) : put_object(&writer)) ||
        writer.field_count != payload->value_count ||
        !put_literal(&writer, message->bytes.data + message->bytes.size, &layout->last_size))
        return 0;
    layout->slot_count = writer.slot_count;
    layout->field_count = writer.field_count;
    return (size_t)(writer.text - (char *)layout);
}

/* ---- Scalars ------------------------------------------------------------------------------- */

/* Each read_X() returns the end of the scalar at `at`, which is before `end`, or NULL if there is
 * none of its kind. The literal that has to follow shows that the scalar was read whole. */

static inline const char *read_digits(const char *at, const char *end, uint64_t *digits)
{
    for (unsigned digit; at < end && (digit = (unsigned char)*at - (unsigned)'0') <= 9; at++)
        *digits = *digits * 10 + digit;
    return at;
}

static __attribute__((noinline)) const char *read_any_number(const char *at, const char *end,
                                                             struct line_field *field)
{
    struct json_node node = {0};
    struct decimal decimal;

    end = decimal_read(at, end, &decimal);
    if (end == NULL || !json_tree_word((struct slice){at, (size_t)(end - at)}, &node) ||
        node.kind != JSON_KIND_SCALAR)
        return NULL;
    field->type = node.field.type;
    field->bits = node.field.bits;
    return end;
}

static inline const char *read_number(const char *start, const char *end, struct line_field *field)
{
    static const double powers[EXACT_DIGITS] = {1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6, 1e7,
                                                1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14};
    const char *first = start + (*start == '-'), *at = first, *point;
    uint64_t digits = 0;
    double value;

    at = point = read_digits(at, end, &digits);
    if (at < end && *at == '.')
        at = read_digits(at + 1, end, &digits);
    if (point == first || at - first > EXACT_DIGITS || (at < end && (*at | 0x20) == 'e'))
        return read_any_number(start, end, field);
    value = (double)(int64_t)digits;
    if (at > point) /* Both operands are exact, so the result is rounded only once. */
        value /= powers[at - point - 1];
    field->type = FIELD_FLOAT;
    field->bits = float_to_bits(first > start ? -value : value);
    return at;
}

/* Since 2001, seconds have ten digits. So the size gives the unit that epoch.h finds likely. */
static inline const char *read_epoch(const char *at, const char *end, size_t size,
                                     struct line_field *field)
{
    static const uint32_t units_ns[] = {[10] = 1000000000, [13] = 1000000, [16] = 1000, [19] = 1};
    uint64_t first, rest;

    if ((size_t)(end - at) < size ||
        decimal_non_digits(first = decimal_last_digits(at + 8, 8)) != 0 ||
        !decimal_short_integer(at + 8, at + size, &rest))
        return NULL;
    first = decimal_eight_value(first) * UINT64_C(100); /* In seconds. */
    field->bits = first * NS_PER_S + rest * units_ns[size];
    return first >= EPOCH_1990_S && first < EPOCH_2100_S ? at + size : NULL;
}

/* Python writes True and False. */
static const char *read_bool(const char *at, const char *end, struct line_field *field)
{
    field->type = FIELD_BOOL;
    field->bits = (*at | 0x20) == 't';
    if (field->bits != 0)
        return end - at >= 4 && memcmp(at + 1, "rue", 3) == 0 ? at + 4 : NULL;
    return (*at | 0x20) == 'f' && end - at >= 5 && memcmp(at + 1, "alse", 4) == 0 ? at + 5 : NULL;
}

/* Return the end of the UTF-8 before a quote, a backslash or a control character. NULL: it is empty
 * or invalid. */
static const char *skip_text(const char *start, const char *end)
{
    const char *at = start;
    unsigned all = 0;
    size_t size;

    for (; at < end && (unsigned char)*at >= ' ' && *at != '"' && *at != '\\'; at++)
        all |= (unsigned char)*at;
    size = (size_t)(at - start);
    return size > 0 && (all < 0x80 || encoding_valid((struct slice){start, size}) == size) ? at
                                                                                           : NULL;
}

/* Whether a payload needs no trimming, and is neither JSON, line protocol nor another scalar. */
static __attribute__((noinline)) bool is_bare_text(struct slice text)
{
    struct json_node node;

    return (unsigned char)text.data[0] < 0x80 && ascii_is_word(text.data[0]) &&
           text.data[text.size - 1] != ' ' && memchr(text.data, '=', text.size) == NULL &&
           !json_tree_word(text, &node);
}

static inline const char *read_scalar(const struct slot *slot, const char *at, const char *end,
                                      struct line_field *field)
{
    enum slot_kind kind = slot->kind;

    if (kind == SLOT_NUMBER)
        return read_number(at, end, field);
    if (kind == SLOT_EPOCH)
        return read_epoch(at, end, slot->digits, field);
    if (kind == SLOT_BOOL)
        return read_bool(at, end, field);
    if (kind == SLOT_BARE_TEXT && !is_bare_text((struct slice){at, (size_t)(end - at)}))
        return NULL;
    field->type = FIELD_STRING;
    field->bits = 0;
    return kind == SLOT_EMPTY ? at : skip_text(at, end);
}

/* ---- Applying ------------------------------------------------------------------------------ */

/* Where a message and the text of its layout are being read. */
struct cursor {
    const char *at, *end, *text;
};

static inline struct cursor cursor_on(const struct payload_layout *layout, struct slice bytes)
{
    return (struct cursor){bytes.data, bytes.data + bytes.size,
                           (const char *)(layout->slots + layout->slot_count)};
}

/* Read the literal before a scalar, and the scalar. False: the message has another layout. */
static inline bool read_slot(struct cursor *cursor, const struct slot *slot,
                             struct line_field *field)
{
    size_t size = slot->literal_size;
    const char *start;

    if ((size_t)(cursor->end - cursor->at) <= size ||
        !slice_equal_short((struct slice){cursor->at, size}, (struct slice){cursor->text, size}))
        return false;
    start = cursor->at + size;
    if ((cursor->at = read_scalar(slot, start, cursor->end, field)) == NULL)
        return false;
    field->name = (struct slice){cursor->text + size, slot->name_size};
    field->text = (struct slice){start, (size_t)(cursor->at - start)};
    field->is_inferred = true;
    cursor->text += size + slot->name_size;
    return true;
}

static inline bool read_last_literal(struct cursor cursor, const struct payload_layout *layout)
{
    if (cursor.end - cursor.at != layout->last_size)
        return false;
    for (; cursor.at < cursor.end; cursor.at++) { /* This is rarely more than a brace. */
        if (*cursor.at != *cursor.text++)
            return false;
    }
    return true;
}

static bool read_slots(const struct payload_layout *layout, struct slice bytes,
                       struct payload_value *values)
{
    const struct slot *slot = layout->slots, *slots_end = slot + layout->slot_count;
    struct cursor cursor = cursor_on(layout, bytes);

    for (; slot < slots_end; slot++) {
        if (!read_slot(&cursor, slot, &values[slot->value].field))
            return false;
        values[slot->value].next = slot->value + 1u;
    }
    return read_last_literal(cursor, layout);
}

static bool replace_tag(struct tag *tag, struct slice value)
{
    bool differs = !slice_equal_short(tag->value, value);

    tag->value = value;
    return differs;
}

/* Devices that share a topic have the same tags, with other values. */
static __attribute__((noinline)) bool apply_tags(struct payload *payload,
                                                 const struct payload_layout *layout)
{
    const struct payload_series *series = payload->series;
    struct slice client = payload->message->client;
    bool differs = false;

    payload->table = series->table;
    payload->tag_count = series->tag_count;
    memcpy(payload->tags, series->tags, series->tag_count * sizeof *series->tags);
    if (layout->client_tag != NONE && replace_tag(&payload->tags[layout->client_tag], client)) {
        if (client.size == 0 || encoding_valid(client) != client.size)
            return false;
        differs = true;
    }
    for (const struct slot *slot = layout->slots; slot < layout->slots + layout->slot_count;
         slot++) {
        if (slot->tag != NONE)
            differs |=
                replace_tag(&payload->tags[slot->tag], payload->values[slot->value].field.text);
    }
    return !differs || payload_build_series(payload) == ERR_OK;
}

static __attribute__((noinline)) bool classify_time(struct payload *payload,
                                                    const struct payload_layout *layout)
{
    struct json_node node = {.field = payload->values[layout->time_value].field,
                             .kind = JSON_KIND_SCALAR};
    struct payload_time time = {0};
    enum payload_time_kind kind = payload_time_classify(payload->rule, &node, &time);

    if (layout->time_use == TIME_TAKEN) {
        payload->rows->time = time;
        return kind == PAYLOAD_TIME_KNOWN && payload_time_is_plausible(payload, time);
    }
    if (layout->time_use == TIME_UNREADABLE)
        return kind > PAYLOAD_TIME_LOCAL;
    payload->local_time = node.field.text.data;
    payload->local_ns = time.ns;
    return kind == PAYLOAD_TIME_LOCAL &&
           payload_time_is_in_range(time.ns, payload->message->arrival_ns);
}

static bool apply_time(struct payload *payload, const struct payload_layout *layout)
{
    if (layout->time_use != TIME_EPOCH)
        return layout->time_use == TIME_ABSENT || classify_time(payload, layout);
    payload->rows->time =
        (struct payload_time){(int64_t)payload->values[layout->time_value].field.bits, true, 0};
    return payload_time_is_plausible(payload, payload->rows->time);
}

/* False: a value cannot be converted, so that the row has other fields. */
static __attribute__((noinline)) bool apply_types(struct payload *payload,
                                                  const struct payload_layout *layout)
{
    payload->value_count = payload->rows->count = 0;
    for (uint32_t i = 0; i < layout->field_count; i++) {
        struct line_field field = payload->values[i].field;

        if (payload_build_value(payload, 0, &field) != ERR_OK ||
            payload->form == PAYLOAD_FORM_OTHER)
            return false;
    }
    return true;
}

/* The buffers are freed after a large message, and the general decoder allocates them again. With
 * enough nodes, payload_doubt_rows() can parse the message without failing. */
static bool has_buffers(const struct payload *payload, const struct payload_layout *layout)
{
    return payload->row_capacity > 0 && payload->value_capacity >= layout->slot_count &&
           (layout->node_count == 0 || payload->json.capacity > layout->node_count);
}

bool payload_layout_apply(struct payload *payload, const struct payload_layout *layout,
                          const struct payload_rules *rules, const struct payload_series *series)
{
    const struct payload_message *message = payload->message;

    DCHECK(payload->row_count == 0);
    if (!has_buffers(payload, layout) || !read_slots(layout, message->bytes, payload->values) ||
        (layout->rematches_rule &&
         payload_rules_match(rules, message->topic, message->bytes) != layout->rule))
        return false;
    payload->rule = layout->rule;
    payload->series = series;
    payload->has_members = layout->node_count > 0;
    payload->form = payload->has_members ? PAYLOAD_FORM_OBJECT : PAYLOAD_FORM_BARE;
    payload->json.count = 0;
    payload->row_count = 1;
    payload->value_count = layout->field_count;
    *payload->rows = (struct payload_draft){
        .series = series, .last = layout->field_count - 1u, .count = layout->field_count};
    if ((layout->has_tags && !apply_tags(payload, layout)) || !apply_time(payload, layout) ||
        (layout->rule->types.count > 0 && !apply_types(payload, layout))) {
        payload_build_reset(payload);
        return false;
    }
    payload->rows->series = payload->series;
    payload->result =
        (struct payload_result){.verdict = PAYLOAD_ROWS,
                                .rule = &layout->rule->rule,
                                .row_count = 1,
                                .stamps = !payload->rows->time.is_own,
                                .implausible_times = layout->time_use == TIME_UNREADABLE,
                                .keeps_ties = layout->keeps_ties,
                                .has_known_layout = true,
                                .reason = "",
                                .left_out_reason = "",
                                .doubt_reason = ""};
    return true;
}

/* ---- Plain messages ------------------------------------------------------------------------ */

bool payload_layout_is_plain(const struct payload_layout *layout, struct payload_plain *ret_plain)
{
    if (layout->has_tags || layout->rematches_rule || layout->time_use > TIME_EPOCH ||
        layout->rule->types.count > 0)
        return false;
    for (uint32_t i = 0; i < layout->slot_count; i++) {
        if (layout->slots[i].kind > SLOT_BOOL)
            return false;
    }
    *ret_plain = (struct payload_plain){.rule = &layout->rule->rule,
                                        .has_time = layout->time_use == TIME_EPOCH,
                                        .keeps_ties = layout->keeps_ties};
    return true;
}

__attribute__((flatten)) bool payload_layout_read_plain(const struct payload_layout *layout,
                                                        struct slice bytes, int64_t arrival_ns,
                                                        struct line *row)
{
    const struct slot *slot = layout->slots, *slots_end = slot + layout->slot_count;
    struct cursor cursor = cursor_on(layout, bytes);

    for (; slot < slots_end; slot++) {
        struct line_field *field = &row->fields[slot->value];

        if (!read_slot(&cursor, slot, field) ||
            (slot->kind != SLOT_EPOCH && field->text.size >= PAYLOAD_DOUBT_NUMBER_SIZE))
            return false;
    }
    row->field_count = layout->field_count;
    row->has_time = true;
    row->time_ns =
        layout->time_use == TIME_EPOCH ? (int64_t)row->fields[layout->time_value].bits : arrival_ns;
    return read_last_literal(cursor, layout) && payload_time_is_current(row->time_ns, arrival_ns);
}
