#include "client/common/payload/payload_build.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/payload/payload_type.h"
#include "storage/text/encoding.h"
#include "storage/text/number_text.h"
#include "storage/text/quote.h"

enum {
    CHUNK_SIZE = 128 * 1024,
    FEW_FIELDS = 8,
    HEAD_BYTES_MAX = 64 * 1024 * 1024,
    /* The bytes of a key that are reserved for the database and the sizes. */
    KEY_RESERVE = NAME_SIZE_MAX + 16,
};

struct payload_chunk {
    struct payload_chunk *next;
    _Alignas(8) char bytes[];
};

/* ---- Memory -------------------------------------------------------------------------------- */

#define SHRINK(array, capacity)                 \
    do {                                        \
        if ((capacity) > PAYLOAD_MEMORY_KEPT) { \
            free(array);                        \
            (array) = NULL;                     \
            (capacity) = 0;                     \
        }                                       \
    } while (0)

void payload_build_reset(struct payload *payload)
{
    while (payload->chunks != NULL) {
        struct payload_chunk *chunk = payload->chunks;

        payload->chunks = chunk->next;
        free(chunk);
    }
    SHRINK(payload->rows, payload->row_capacity);
    SHRINK(payload->values, payload->value_capacity);
    SHRINK(payload->json.nodes, payload->json.capacity);
    SHRINK(payload->inner.nodes, payload->inner.capacity);
    payload_memory_release(&payload->memory);
    payload->free_at = payload->scratch;
    payload->free_end = payload->scratch + sizeof payload->scratch;
    payload->chunk_bytes = payload->head_bytes = 0;
    payload->row_count = payload->value_count = payload->tag_count = 0;
    payload->table = payload->field = (struct slice){0};
    payload->series = NULL;
    payload->has_buckets = payload->is_verbatim = payload->has_shapes = false;
    payload->has_members = false;
    payload->local_time = NULL;
    payload->form = PAYLOAD_FORM_OTHER;
}

static enum err add_chunk(struct payload *payload, size_t size)
{
    struct payload_chunk *chunk;
    enum err err;

    size = size > CHUNK_SIZE ? size : CHUNK_SIZE;
    if (size > PAYLOAD_TEXT_MAX - payload->chunk_bytes)
        return err_set(ERR_LIMIT, "its names and tags take more than %d MiB; split the message",
                       PAYLOAD_TEXT_MAX >> 20);
    if ((err = payload_memory_take(&payload->memory, size)) != ERR_OK)
        return err;
    chunk = malloc(sizeof *chunk + size);
    if (chunk == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the names of a message");
    chunk->next = payload->chunks;
    payload->chunks = chunk;
    payload->chunk_bytes += size;
    payload->free_at = chunk->bytes;
    payload->free_end = chunk->bytes + size;
    return ERR_OK;
}

enum err payload_build_alloc(struct payload *payload, size_t size, void **ret_memory)
{
    size = (size + 7) & ~(size_t)7;
    if (size > (size_t)(payload->free_end - payload->free_at)) {
        enum err err = add_chunk(payload, size);

        if (err != ERR_OK)
            return err;
    }
    *ret_memory = payload->free_at;
    payload->free_at += size;
    return ERR_OK;
}

enum err payload_build_utf8(struct payload *payload, struct slice *text)
{
    void *memory = NULL;
    enum err err;

    if (encoding_valid(*text) == text->size)
        return ERR_OK;
    err = payload_build_alloc(payload, encoding_to_utf8(*text, NULL), &memory);
    if (err == ERR_OK)
        *text = (struct slice){memory, encoding_to_utf8(*text, memory)};
    return err;
}

static char *put(char *at, struct slice text)
{
    return text.size > 0 ? mempcpy(at, text.data, text.size) : at;
}

enum err payload_build_join(struct payload *payload, struct slice first, struct slice second,
                            struct slice third, struct slice *ret_text)
{
    size_t size = first.size + second.size + third.size;
    void *memory = NULL;
    enum err err = payload_build_alloc(payload, size, &memory);

    if (err != ERR_OK)
        return err;
    (void)put(put(put(memory, first), second), third);
    *ret_text = (struct slice){memory, size};
    return ERR_OK;
}

/* ---- Series -------------------------------------------------------------------------------- */

static inline bool has_control(struct slice text)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t word, found = 0;
    uint32_t halves[2];

    if (text.size < 4)
        return ((text.data[0] & 0xe0) == 0) | ((text.data[text.size / 2] & 0xe0) == 0) |
               ((text.data[text.size - 1] & 0xe0) == 0);
    for (size_t at = 0; at + 8 < text.size; at += 8) {
        memcpy(&word, text.data + at, sizeof word);
        found |= (word - ones * ' ') & ~word;
    }
    /* The last word may overlap the others, and its halves each other. */
    memcpy(&halves[0], text.data + (text.size < 8 ? 0 : text.size - 8), sizeof *halves);
    memcpy(&halves[1], text.data + text.size - 4, sizeof *halves);
    word = (uint64_t)halves[1] << 32 | halves[0];
    return ((found | ((word - ones * ' ') & ~word)) & ones << 7) != 0;
}

/* Return why a name or a tag value could not be exported as line protocol, or NULL. */
static inline const char *fault_of(struct slice text, size_t size_max)
{
    if (text.size == 0)
        return "is empty";
    if (text.size > size_max)
        return "is too long";
    if (has_control(text))
        return "has a control character";
    return text.data[text.size - 1] == '\\' ? "ends with a backslash" : NULL;
}

const char *payload_build_name_fault(struct slice name)
{
    return fault_of(name, NAME_SIZE_MAX);
}

enum err payload_build_tag(struct payload *payload, struct slice name, struct slice value)
{
    uint32_t at = 0;

    while (at < payload->tag_count && !slice_equal(payload->tags[at].name, name))
        at++;
    if (value.size == 0) {
        if (at < payload->tag_count)
            payload->tags[at] = payload->tags[--payload->tag_count];
        return ERR_OK;
    }
    if (at == TAG_COUNT_MAX)
        return err_set(ERR_LIMIT, "a row has more than %d tags", TAG_COUNT_MAX);
    payload->tags[at] = (struct tag){name, value};
    payload->tag_count += at == payload->tag_count;
    return ERR_OK;
}

static enum err check_series(const struct payload *payload)
{
    const char *fault = fault_of(payload->table, NAME_SIZE_MAX);

    if (fault != NULL || payload->table.data[0] == '#')
        return err_set(ERR_INVALID, "the table name \"%s\" %s; set table in a rule",
                       quote(payload->table).text, fault != NULL ? fault : "begins with #");
    for (uint32_t i = 0; i < payload->tag_count; i++) {
        fault = fault_of(payload->tags[i].value, TAG_VALUE_SIZE_MAX);
        if (fault != NULL)
            return err_set(ERR_INVALID, "the value of tag \"%s\" %s",
                           quote(payload->tags[i].name).text, fault);
    }
    return ERR_OK;
}

/* A long topic with many short rows must not keep the thread busy. */
static enum err charge_head(struct payload *payload, size_t size)
{
    payload->head_bytes += size;
    if (payload->head_bytes > HEAD_BYTES_MAX)
        return err_set(ERR_LIMIT, "it has too many rows for tags this long; split the message");
    return ERR_OK;
}

static char *put_sized(char *at, struct slice text)
{
    uint16_t size = (uint16_t)text.size;

    return put(mempcpy(at, &size, sizeof size), text);
}

/* The head is NUL, 'P', and then the table and each tag's name and value, all with their sizes. */
enum err payload_build_series(struct payload *payload)
{
    size_t size = 4 + payload->table.size, tags_size = payload->tag_count * sizeof(struct tag);
    /* A line may use all of a key, as on other ports, and the ingest has the last word. */
    size_t size_max =
        payload->is_verbatim ? KEY_SIZE_MAX + KEY_RESERVE : KEY_SIZE_MAX - KEY_RESERVE;
    struct payload_series *series;
    struct tag *tags;
    void *memory = NULL;
    char *head, *at;
    enum err err = payload->is_verbatim ? ERR_OK : check_series(payload);

    for (uint32_t i = 0; i < payload->tag_count; i++)
        size += 4 + payload->tags[i].name.size + payload->tags[i].value.size;
    if (err == ERR_OK && size > size_max)
        err = err_set(ERR_LIMIT, "the table and tags are too long for a series (%zu bytes)", size);
    if (err == ERR_OK)
        err = charge_head(payload, size);
    if (err == ERR_OK)
        err = payload_build_alloc(payload, sizeof *series + tags_size + size, &memory);
    if (err != ERR_OK)
        return err;
    series = memory;
    tags = (struct tag *)(series + 1);
    head = (char *)(tags + payload->tag_count);
    at = put_sized(mempcpy(head, "\0P", 2), payload->table);
    for (uint32_t i = 0; i < payload->tag_count; i++) {
        tags[i] = payload->tags[i];
        at = put_sized(put_sized(at, tags[i].name), tags[i].value);
    }
    *series = (struct payload_series){payload->table, {head, size}, tags, payload->tag_count};
    if (payload->series != NULL && slice_equal(payload->series->head, series->head))
        payload->free_at = memory;
    else
        payload->series = series;
    return ERR_OK;
}

/* The text of `size` bytes that follows another one in a head. */
static struct slice next_sized(struct slice before, size_t size)
{
    return (struct slice){before.data + before.size + sizeof(uint16_t), size};
}

struct payload_series payload_build_copy_series(const struct payload_series *series,
                                                struct tag *tags, char *head)
{
    struct slice table = next_sized((struct slice){head, 2}, series->table.size);

    memcpy(head, series->head.data, series->head.size);
    for (uint32_t i = 0; i < series->tag_count; i++) {
        tags[i].name = next_sized(i > 0 ? tags[i - 1].value : table, series->tags[i].name.size);
        tags[i].value = next_sized(tags[i].name, series->tags[i].value.size);
    }
    return (struct payload_series){table, {head, series->head.size}, tags, series->tag_count};
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static enum err too_many(void)
{
    return err_set(ERR_LIMIT, "it has more than %d rows or values; split the message",
                   PAYLOAD_VALUES_MAX);
}

enum err payload_build_row(struct payload *payload, struct payload_time time, uint32_t *ret_row)
{
    enum err err = payload->row_count == PAYLOAD_VALUES_MAX
                       ? too_many()
                       : charge_head(payload, payload->series->head.size);

    if (err == ERR_OK && payload->row_count == payload->row_capacity)
        err = payload_memory_grow(&payload->memory, &payload->rows, &payload->row_capacity,
                                  sizeof *payload->rows);
    if (err != ERR_OK)
        return err;
    payload->rows[payload->row_count] =
        (struct payload_draft){.series = payload->series, .time = time};
    *ret_row = payload->row_count++;
    return ERR_OK;
}

/* A full row is not shared further: a Sparkplug birth can have thousands of metrics. */
static bool is_row_of(const struct payload_draft *row, const struct payload_series *series,
                      struct payload_time time)
{
    return row->is_shared && row->time.ns == time.ns && row->time.is_own == time.is_own &&
           row->count < LINE_FIELDS_MAX &&
           (row->series == series || slice_equal(row->series->head, series->head));
}

static uint32_t *bucket_of(struct payload *payload, const struct payload_series *series,
                           struct payload_time time)
{
    uint64_t key[2] = {key_hash(series->head.data, series->head.size), (uint64_t)time.ns};

    return &payload->buckets[key_hash(key, sizeof key) >> (64 - PAYLOAD_BUCKET_BITS)];
}

static void link_row(struct payload *payload, uint32_t at)
{
    struct payload_draft *row = &payload->rows[at];
    uint32_t *bucket = bucket_of(payload, row->series, row->time);

    row->next = *bucket;
    *bucket = at + 1;
}

/* Returns 1 + the row; 0: there is none. The search is short even if hashes collide: two rows of
 * one series and time are merged by the store anyway. */
static uint32_t find_row(struct payload *payload, struct payload_time time)
{
    enum { SEARCH_MAX = 32 };
    uint32_t at = payload->row_count;

    if (!payload->has_buckets && at > SEARCH_MAX) {
        memset(payload->buckets, 0, sizeof payload->buckets);
        for (uint32_t i = 0; i < payload->row_count; i++)
            link_row(payload, i);
        payload->has_buckets = true;
    }
    if (payload->has_buckets)
        at = *bucket_of(payload, payload->series, time);
    for (unsigned steps = 0; at > 0 && steps < SEARCH_MAX; steps++) {
        if (is_row_of(&payload->rows[at - 1], payload->series, time))
            return at;
        at = payload->has_buckets ? payload->rows[at - 1].next : at - 1;
    }
    return 0;
}

enum err payload_build_shared_row(struct payload *payload, struct payload_time time,
                                  uint32_t *ret_row)
{
    uint32_t found = find_row(payload, time);
    enum err err;

    if (found > 0) {
        *ret_row = found - 1;
        return charge_head(payload, payload->series->head.size);
    }
    err = payload_build_row(payload, time, ret_row);
    if (err != ERR_OK)
        return err;
    payload->rows[*ret_row].is_shared = true;
    if (payload->has_buckets)
        link_row(payload, *ret_row);
    return ERR_OK;
}

/* ---- Values -------------------------------------------------------------------------------- */

void payload_build_remark(struct payload *payload, const char *what, const char *why)
{
    char text[2 * ERR_DETAIL_MAX];

    if (payload->note == NULL)
        return;
    (void)snprintf(text, sizeof text, "%s: %s", what, why);
    payload->note(payload->note_ctx, text);
}

void payload_build_note(struct payload *payload, struct slice name, const char *why)
{
    char what[QUOTE_MAX + 32];

    if (payload->note == NULL)
        return;
    (void)snprintf(what, sizeof what, "left out \"%s\"", quote(name).text);
    payload_build_remark(payload, what, why);
}

void payload_build_leave_out(struct payload *payload, struct slice name, const char *why)
{
    char *reason = payload->left_out_reason;

    if (payload->result.left_out++ == 0) {
        (void)snprintf(reason, sizeof payload->left_out_reason, "left out \"%s\": %s",
                       quote(name).text, why);
        reason[encoding_valid(slice_from_text(reason))] = '\0'; /* It may have been cut. */
        payload->result.left_out_reason = reason;
    }
    payload_build_note(payload, name, why);
}

void payload_build_doubt(struct payload *payload, enum payload_doubt doubt, struct slice name,
                         const char *why)
{
    char *reason = payload->doubt_reason, what[QUOTE_MAX + 32];

    if (doubt <= payload->result.doubt && payload->note == NULL)
        return;
    (void)snprintf(what, sizeof what, "check \"%s\"", quote(name).text);
    payload_build_remark(payload, what, why);
    if (doubt <= payload->result.doubt)
        return;
    (void)snprintf(reason, sizeof payload->doubt_reason, "%s: %s", what, why);
    reason[encoding_valid(slice_from_text(reason))] = '\0';
    payload->result.doubt = doubt;
    payload->result.doubt_reason = reason;
}

void payload_build_bad_quality(struct payload *payload, struct slice name, const char *why)
{
    payload->result.bad_quality++;
    payload_build_note(payload, name, why);
}

static enum err to_string(struct payload *payload, struct line_field *field)
{
    char text[NUMBER_TEXT_CAPACITY], *end;
    enum field_type type = field->type;

    field->type = FIELD_STRING;
    if (field->text.size > 0) /* As the device wrote it. */
        return ERR_OK;
    end = number_text_as(text, type, field->bits, NUMBER_JSON);
    return payload_build_join(payload, (struct slice){text, (size_t)(end - text)}, PAYLOAD_TEXT(""),
                              PAYLOAD_TEXT(""), &field->text);
}

/* Whether it is a number, or a string with one. */
static bool is_numeric(const struct line_field *field)
{
    struct line_field number = *field;

    if (field->type != FIELD_STRING)
        return field->type != FIELD_BOOL;
    for (size_t i = 0; i < field->text.size; i++) {
        if (field->text.data[i] >= '0' && field->text.data[i] <= '9')
            return payload_type_convert(&number, FIELD_FLOAT);
    }
    return false; /* Words such as ON are converted only if a rule names their field. */
}

/* Return the type that the rule gives this value, or 0 if it gives none. */
static unsigned wanted_type(const struct payload_list *types, const struct line_field *field)
{
    const struct payload_item *any = NULL;

    for (uint32_t i = 0; i < types->count; i++) {
        if (slice_equal_short(types->items[i].name, field->name))
            return types->items[i].type;
        if (slice_equal_short(types->items[i].name, PAYLOAD_TEXT("*")))
            any = &types->items[i];
    }
    return any != NULL && is_numeric(field) ? any->type : 0;
}

static enum err apply_types(struct payload *payload, struct line_field *field)
{
    enum field_type type = (enum field_type)wanted_type(&payload->rule->types, field);

    field->is_inferred &= type == 0;
    if (type == 0 || type == field->type)
        return ERR_OK;
    if (type == FIELD_STRING)
        return to_string(payload, field);
    if (payload_type_convert(field, type))
        return ERR_OK;
    return payload_build_join(payload, field->name, PAYLOAD_TEXT("_"),
                              slice_from_text(field_type_name(field->type)), &field->name);
}

static inline bool is_reserved(const struct payload_series *series, struct slice name)
{
    for (uint32_t i = 0; i < series->tag_count; i++) {
        if (slice_equal_short(series->tags[i].name, name))
            return true;
    }
    return slice_equal_short(name, PAYLOAD_TEXT("time"));
}

/* An empty text is none if the rule says that its field is not one of text. */
static inline bool is_no_value(const struct payload *payload, const struct line_field *field)
{
    unsigned type;

    if (field->type == FIELD_FLOAT)
        return !number_text_is_finite(field->bits);
    if (field->type != FIELD_STRING || field->text.size > 0)
        return false;
    type = wanted_type(&payload->rule->types, field);
    return type != 0 && type != FIELD_STRING;
}

/* Prepare a field for storage. Returns ERR_END if it must be skipped. */
static __attribute__((noinline)) enum err
prepare(struct payload *payload, const struct payload_series *series, struct line_field *field)
{
    const char *fault;
    enum err err = is_no_value(payload, field) ? ERR_OK : apply_types(payload, field);

    if (err != ERR_OK || (payload->is_verbatim && field->type == FIELD_STRING))
        return err;
    if (is_no_value(payload, field)) {
        payload_build_note(payload, field->name, "it has no value");
        return ERR_END;
    }
    if (payload->is_verbatim)
        return ERR_OK;
    while (err == ERR_OK && is_reserved(series, field->name))
        err = payload_build_join(payload, field->name, PAYLOAD_TEXT("_"), PAYLOAD_TEXT(""),
                                 &field->name);
    fault = fault_of(field->name, NAME_SIZE_MAX);
    if (err == ERR_OK && fault != NULL) {
        char why[64];

        (void)snprintf(why, sizeof why, "its name %s", fault);
        payload_build_leave_out(payload, field->name, why);
        return ERR_END;
    }
    return err;
}

/* Free up a full row by moving its values to another row of the same series and time. The store
 * merges the two. */
static __attribute__((noinline)) enum err move_values(struct payload *payload, uint32_t row)
{
    const struct payload_series *current = payload->series;
    uint32_t other = 0;
    enum err err;

    payload->series = payload->rows[row].series;
    err = payload_build_row(payload, payload->rows[row].time, &other);
    payload->series = current;
    if (err != ERR_OK)
        return err;
    payload->rows[other] = payload->rows[row];
    payload->rows[other].next = 0;
    payload->rows[row].count = 0;
    return ERR_OK;
}

enum err payload_build_value(struct payload *payload, uint32_t row, const struct line_field *field)
{
    struct payload_draft *draft = &payload->rows[row];
    uint32_t at = payload->value_count;
    enum err err = ERR_OK;

    if (at == PAYLOAD_VALUES_MAX)
        return too_many();
    if (at == payload->value_capacity)
        err = payload_memory_grow(&payload->memory, &payload->values, &payload->value_capacity,
                                  sizeof *payload->values);
    if (err != ERR_OK)
        return err;
    payload->values[at].field = *field;
    payload->values[at].place = PAYLOAD_ALONE;
    if (payload->rule->types.count > 0 || is_no_value(payload, field) ||
        is_reserved(draft->series, field->name) || fault_of(field->name, NAME_SIZE_MAX) != NULL) {
        err = prepare(payload, draft->series, &payload->values[at].field);
        /* Whether a conversion renames or skips a value depends on that value. */
        if (payload->rule->types.count > 0 && !is_no_value(payload, field) &&
            (err != ERR_OK || payload->values[at].field.name.size != field->name.size))
            payload->form = PAYLOAD_FORM_OTHER;
        if (err != ERR_OK)
            return err == ERR_END ? ERR_OK : err;
    }
    if (draft->count == LINE_FIELDS_MAX) {
        if ((err = move_values(payload, row)) != ERR_OK)
            return err;
        draft = &payload->rows[row];
    }
    *(draft->count++ == 0 ? &draft->first : &payload->values[draft->last].next) = at;
    draft->last = at;
    payload->value_count++;
    return ERR_OK;
}

void payload_build_record(struct payload *payload, uint32_t row, uint32_t first)
{
    /* A single value that returns with the same timestamp is a repeat. */
    if (payload->value_count - first <= (payload->rows[row].time.is_own ? 1u : 0u))
        return;
    payload->values[first].place = PAYLOAD_LEADS;
    while (++first < payload->value_count) {
        if (payload->values[first].place == PAYLOAD_ALONE) /* Records may be nested. */
            payload->values[first].place = PAYLOAD_FOLLOWS;
    }
}

/* Find the slot of a name among `slots`, which hold 1 + the index of a field. */
static uint16_t *slot_of(const struct line *row, uint16_t *slots, uint32_t mask, struct slice name)
{
    uint32_t at = (uint32_t)key_hash(name.data, name.size) & mask;

    while (slots[at] != 0 && !slice_equal_short(row->fields[slots[at] - 1].name, name))
        at = (at + 1) & mask;
    return &slots[at];
}

void payload_build_distinct(struct line *row)
{
    uint16_t slots[4 * LINE_FIELDS_MAX];
    uint32_t kept = 0, mask = 0;

    if (row->field_count > FEW_FIELDS) {
        mask = UINT32_MAX >> (__builtin_clz(row->field_count - 1) - 1);
        memset(slots, 0, (mask + 1) * sizeof *slots);
    }
    for (uint32_t i = 0; i < row->field_count; i++) {
        struct slice name = row->fields[i].name;
        uint32_t at = 0;

        if (mask != 0) {
            uint16_t *slot = slot_of(row, slots, mask, name);

            *slot = *slot != 0 ? *slot : (uint16_t)(kept + 1);
            at = *slot - 1u;
        }
        while (at < kept && !slice_equal_short(row->fields[at].name, name))
            at++;
        if (at != i)
            row->fields[at] = row->fields[i];
        kept += at == kept;
    }
    row->field_count = kept;
}

double payload_build_widen(float value)
{
    char text[32];

    /* Six digits always survive a float32, so a shorter decimal is found with them too. */
    for (int digits = 6; digits <= 9 && isfinite(value); digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, (double)value);
        if (strtof(text, NULL) == value)
            return strtod(text, NULL);
    }
    return value;
}
