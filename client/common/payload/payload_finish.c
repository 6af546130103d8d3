#include "client/common/payload/payload_finish.h"

#include <stdlib.h>

#include "client/common/payload/payload_time.h"
#include "client/common/payload/payload_type.h"
#include "storage/base/check.h"

enum { FEW_FIELDS = 8, FEW_ROWS = 64 };

struct finish {
    struct payload *payload;
    bool overwrites;
    int64_t untimed; /* The next free nanosecond after the arrival; 0: it is not known yet. */
};

/* Whether the time is one of the nanoseconds that a message takes after its arrival. */
static bool follows_arrival(struct payload_time time)
{
    return !time.is_own && time.ns >= 0 && time.ns < 2 * PAYLOAD_VALUES_MAX;
}

static int64_t take_untimed(struct finish *finish)
{
    const struct payload *payload = finish->payload;

    if (finish->untimed == 0) {
        for (const struct payload_draft *row = payload->rows;
             row < payload->rows + payload->row_count; row++) {
            if (row->count > 0 && follows_arrival(row->time) && row->time.ns >= finish->untimed)
                finish->untimed = row->time.ns + 1;
        }
    }
    return finish->untimed++;
}

static bool is_same_value(const struct line_field *left, const struct line_field *right)
{
    return left->type == right->type &&
           (left->type == FIELD_STRING ? slice_equal(left->text, right->text)
                                       : left->bits == right->bits);
}

static void append(struct payload *payload, struct payload_draft *row, uint32_t value)
{
    *(row->count++ == 0 ? &row->first : &payload->values[row->last].next) = value;
    row->last = value;
}

/* ---- Names --------------------------------------------------------------------------------- */

/* The distinct names of one row. */
struct names {
    uint32_t count, mask;
    uint32_t values[LINE_FIELDS_MAX];
    uint16_t repeats[LINE_FIELDS_MAX];   /* How many values of the name have moved. */
    uint16_t slots[4 * LINE_FIELDS_MAX]; /* By hash: 1 + an index. Used if there is a mask. */
};

/* Returns names->count if the name is new. */
static uint32_t find_name(const struct payload *payload, struct names *names, struct slice name)
{
    uint32_t at = 0;

    if (names->mask == 0) {
        while (at < names->count &&
               !slice_equal_short(payload->values[names->values[at]].field.name, name))
            at++;
        return at;
    }
    for (at = (uint32_t)key_hash(name.data, name.size);; at++) {
        uint16_t *slot = &names->slots[at & names->mask];

        if (*slot == 0) {
            *slot = (uint16_t)(names->count + 1);
            return names->count;
        }
        if (slice_equal_short(payload->values[names->values[*slot - 1]].field.name, name))
            return *slot - 1u;
    }
}

/* Move a value to the row `to`, which is created if it is the next one. */
static enum err move_value(struct finish *finish, uint32_t from, uint32_t to, uint32_t value)
{
    struct payload *payload = finish->payload;

    if (to == payload->row_count) {
        struct payload_time time = payload->rows[from].time;
        enum err err;

        if (follows_arrival(time))
            time.ns = take_untimed(finish);
        else if (!time.is_own &&
                 __builtin_add_overflow(time.ns, 1 + take_untimed(finish), &time.ns))
            return err_set(ERR_INVALID, "its time is out of range");
        payload->series = payload->rows[from].series;
        if ((err = payload_build_row(payload, time, &to)) != ERR_OK)
            return err;
        payload->rows[to].is_shared = true;
    }
    append(payload, &payload->rows[to], value);
    return ERR_OK;
}

/* Nearly all rows have distinct names, which their sizes and outer bytes can usually show. */
static bool may_repeat_names(const struct payload *payload, const struct payload_draft *row)
{
    uint64_t seen = 0;

    for (uint32_t i = 0, value = row->first; i < row->count; i++) {
        struct slice name = payload->values[value].field.name;
        uint64_t bit;

        DCHECK(name.size > 0);
        bit = UINT64_C(1) << ((name.size * 5 + (size_t)name.data[0] * 3 +
                               (size_t)name.data[name.size - 1]) &
                              63);
        if ((seen & bit) != 0)
            return true;
        seen |= bit;
        value = payload->values[value].next;
    }
    return false;
}

static enum err make_distinct(struct finish *finish, uint32_t row)
{
    struct payload *payload = finish->payload;
    struct payload_draft draft = payload->rows[row];
    uint32_t first_new = payload->row_count, next = draft.first;
    uint32_t to = row; /* Where the current record is. */
    struct names names;
    enum err err = ERR_OK;

    names.count = 0;
    names.mask = draft.count > FEW_FIELDS ? UINT32_MAX >> (__builtin_clz(draft.count - 1) - 1) : 0;
    if (names.mask != 0)
        memset(names.slots, 0, (names.mask + 1) * sizeof *names.slots);
    for (uint32_t i = 0; i < draft.count && err == ERR_OK; i++) {
        uint32_t value = next;
        const struct line_field *field = &payload->values[value].field;
        enum payload_place place = payload->values[value].place;
        uint32_t at;

        next = i + 1 < draft.count ? payload->values[value].next : 0;
        if (place == PAYLOAD_FOLLOWS && to != row) {
            append(payload, &payload->rows[to], value);
            continue;
        }
        to = row;
        at = find_name(payload, &names, field->name);
        if (at == names.count) {
            names.repeats[names.count] = 0;
            names.values[names.count++] = value;
        } else if (finish->overwrites ||
                   (place != PAYLOAD_LEADS &&
                    is_same_value(field, &payload->values[names.values[at]].field))) {
            names.values[at] = value;
        } else if (draft.is_shared) {
            uint32_t other = first_new + names.repeats[at]++;

            to = place == PAYLOAD_LEADS ? other : row;
            err = move_value(finish, row, other, value);
        } else {
            payload_build_leave_out(payload, field->name, "a later value has the same name");
            names.values[at] = value;
        }
    }
    if (names.count < draft.count) {
        payload->rows[row].count = 0;
        for (uint32_t i = 0; i < names.count; i++)
            append(payload, &payload->rows[row], names.values[i]);
    }
    return err;
}

/* ---- Times --------------------------------------------------------------------------------- */

static const struct line_field *find_field(const struct payload *payload,
                                           const struct payload_draft *row, struct slice name)
{
    for (uint32_t i = 0, value = row->first; i < row->count; i++) {
        value = i > 0 ? payload->values[value].next : value;
        if (slice_equal_short(payload->values[value].field.name, name))
            return &payload->values[value].field;
    }
    return NULL;
}

static enum err use_arrival(struct finish *finish, uint32_t at)
{
    struct payload *payload = finish->payload;
    struct payload_draft *row = &payload->rows[at];
    struct line_field field = {
        .name = PAYLOAD_SLICE("time_ns"), .type = FIELD_INT, .bits = (uint64_t)row->time.ns};

    if (payload->result.implausible_times++ == 0)
        payload_build_remark(payload, "the timestamp is the field \"time_ns\"",
                             PAYLOAD_IMPLAUSIBLE);
    row->time = (struct payload_time){.ns = take_untimed(finish)};
    if (row->count < LINE_FIELDS_MAX && find_field(payload, row, field.name) == NULL)
        return payload_build_value(payload, at, &field);
    payload_build_leave_out(payload, field.name, "the row has no room for its unused timestamp");
    return ERR_OK;
}

/* Whether two rows share a field name. To bound the work, wide rows are assumed to. */
static bool overlap(const struct payload *payload, const struct payload_draft *left,
                    const struct payload_draft *right)
{
    if (left->count * right->count > 4096)
        return true;
    for (uint32_t i = 0, value = left->first; i < left->count; i++) {
        value = i > 0 ? payload->values[value].next : value;
        if (find_field(payload, right, payload->values[value].field.name) != NULL)
            return true;
    }
    return false;
}

static void separate_ties(struct payload *payload)
{
    const struct payload_draft *first = payload->rows;
    int64_t count = 0;

    for (struct payload_draft *row = payload->rows + 1;
         row < payload->rows + payload->result.row_count; row++) {
        if (row->time.ns != first->time.ns || row->series != first->series) {
            first = row;
            count = 0;
        } else if (row->time.is_own && row->time.ns % PAYLOAD_TIE_UNIT_NS != 0 &&
                   row->time.ns < INT64_MAX - PAYLOAD_VALUES_MAX &&
                   (overlap(payload, row, first) || overlap(payload, row, row - 1))) {
            row->time.ns += ++count;
        }
    }
}

/* ---- Lines without timestamps -------------------------------------------------------------- */

/* A slot has the high bits of the hash of a series and a field, and in its low bits the first
 * nanosecond after the arrival at which that field has no value. */
#define SLOT_TIME ((uint64_t)2 * PAYLOAD_VALUES_MAX - 1)

static uint64_t *find_slot(uint64_t *slots, uint32_t mask, uint64_t series, struct slice name)
{
    uint64_t hash = (series * 31 + key_hash(name.data, name.size)) | UINT64_C(1) << 63;
    uint32_t at = (uint32_t)hash & mask;

    while (slots[at] != 0 && (slots[at] ^ hash) > SLOT_TIME)
        at = (at + 1) & mask;
    slots[at] |= hash & ~SLOT_TIME;
    return &slots[at];
}

/* Lines of one series all get the arrival time, so a buffered batch would leave only its last. */
static enum err separate_lines(struct payload *payload)
{
    uint32_t mask = UINT32_MAX >> (__builtin_clz(payload->value_count - 1) - 1);
    uint64_t *slots = NULL, *own[LINE_FIELDS_MAX];

    for (struct payload_draft *row = payload->rows; row < payload->rows + payload->row_count;
         row++) {
        void *memory = NULL;
        uint64_t series, ns = 0;
        enum err err;

        if (row->time.is_own)
            continue;
        if (slots == NULL) {
            if ((err = payload_build_alloc(payload, (mask + 1) * sizeof *slots, &memory)) != ERR_OK)
                return err;
            slots = memset(memory, 0, (mask + 1) * sizeof *slots);
        }
        series = key_hash(row->series->head.data, row->series->head.size);
        for (uint32_t i = 0, value = row->first; i < row->count; i++) {
            value = i > 0 ? payload->values[value].next : value;
            own[i] = find_slot(slots, mask, series, payload->values[value].field.name);
            ns = (*own[i] & SLOT_TIME) > ns ? *own[i] & SLOT_TIME : ns;
        }
        for (uint32_t i = 0; i < row->count; i++)
            *own[i] = (*own[i] & ~SLOT_TIME) | (ns + 1);
        row->time.ns = (int64_t)ns;
    }
    return ERR_OK;
}

/* ---- Empty texts --------------------------------------------------------------------------- */

/* Whether a value gives its table a field of text for its name, whatever that table has. */
static bool makes_text_field(struct line_field field)
{
    return field.type == FIELD_STRING && !payload_type_is_tentative(&field) &&
           !(field.is_inferred && payload_type_unquote(&field));
}

static bool has_blank(const struct payload *payload)
{
    for (uint32_t i = 0; i < payload->value_count; i++) {
        if (payload_type_is_blank(&payload->values[i].field))
            return true;
    }
    return false;
}

/* An empty text is a value if another row makes its field one of text, even if that row is written
 * later. The first pass marks the slots of those fields, and the second reads them. */
static enum err declare_blanks(struct payload *payload)
{
    uint32_t mask = UINT32_MAX >> (__builtin_clz(payload->value_count - 1) - 1);
    void *slots = NULL;
    enum err err = payload_build_alloc(payload, (mask + 1) * sizeof(uint64_t), &slots);

    if (err != ERR_OK)
        return err;
    memset(slots, 0, (mask + 1) * sizeof(uint64_t));
    for (uint32_t at = 0; at < 2 * payload->row_count; at++) {
        const struct payload_draft *row = &payload->rows[at % payload->row_count];
        uint64_t table = key_hash(row->series->table.data, row->series->table.size);

        for (uint32_t i = 0, value = row->first; i < row->count; i++) {
            struct line_field *field;

            value = i > 0 ? payload->values[value].next : value;
            field = &payload->values[value].field;
            if (at < payload->row_count && makes_text_field(*field))
                *find_slot(slots, mask, table, field->name) |= 1;
            else if (at >= payload->row_count && payload_type_is_blank(field))
                field->is_inferred = (*find_slot(slots, mask, table, field->name) & 1) == 0;
        }
    }
    return ERR_OK;
}

/* ---- The message --------------------------------------------------------------------------- */

/* Rows of one time keep their order, which is that of their values. */
static int compare_rows(const void *left, const void *right)
{
    const struct payload_draft *a = left, *b = right;

    if (a->time.is_own != b->time.is_own)
        return a->time.is_own ? 1 : -1;
    if (a->time.is_own && a->time.ns != b->time.ns)
        return a->time.ns < b->time.ns ? -1 : 1;
    return a->first < b->first ? -1 : a->first > b->first;
}

static void sort_rows(struct payload_draft *rows, uint32_t count)
{
    uint32_t at = 1;

    while (at < count && compare_rows(&rows[at - 1], &rows[at]) < 0)
        at++;
    if (at < count)
        qsort(rows, count, sizeof *rows, compare_rows);
}

static void drop_empty_rows(struct payload *payload)
{
    struct payload_result *result = &payload->result;

    for (uint32_t i = 0; i < payload->row_count; i++) {
        const struct payload_draft *row = &payload->rows[i];
        uint32_t stamps = follows_arrival(row->time) ? (uint32_t)row->time.ns + 1 : 1;

        if (row->count == 0)
            continue;
        if (!row->time.is_own && stamps > result->stamps)
            result->stamps = stamps;
        if (result->row_count++ != i)
            payload->rows[result->row_count - 1] = *row;
    }
}

enum err payload_finish_rows(struct payload *payload)
{
    struct finish finish = {payload, payload->is_verbatim || payload->rule->overwrites, 0};
    enum err err = ERR_OK;

    /* This includes the rows that it creates, where the names of two records may meet. */
    for (uint32_t i = 0; i < payload->row_count && err == ERR_OK; i++) {
        if (payload->rows[i].count > 1 && may_repeat_names(payload, &payload->rows[i]))
            err = make_distinct(&finish, i);
    }
    if (err == ERR_OK && payload->is_verbatim && !payload->rule->overwrites &&
        payload->row_count > 1 && payload->value_count > 1)
        err = separate_lines(payload);
    if (err == ERR_OK && payload->row_count > 1 && payload->value_count > 1 && has_blank(payload))
        err = declare_blanks(payload);
    for (uint32_t i = 0; i < payload->row_count && err == ERR_OK; i++) {
        if (payload->rows[i].count > 0 &&
            !payload_time_is_plausible(payload, payload->rows[i].time))
            err = use_arrival(&finish, i);
    }
    if (err != ERR_OK)
        return err;
    drop_empty_rows(payload);
    if (!finish.overwrites && payload->result.row_count > FEW_ROWS)
        sort_rows(payload->rows, payload->result.row_count);
    if (!finish.overwrites && payload->result.row_count > 1)
        separate_ties(payload);
    payload->result.keeps_ties = !finish.overwrites;
    payload->result.verdict = payload->result.row_count > 0 ? PAYLOAD_ROWS : PAYLOAD_NOTHING;
    return ERR_OK;
}
