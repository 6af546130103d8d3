#include "client/common/payload/payload_doubt.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/payload/payload_json.h"
#include "client/common/payload/payload_member.h"
#include "client/common/payload/payload_time.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/utf8.h"
#include "storage/text/quote.h"

#define OFF_NS   (120 * NS_PER_S) /* A time that is this close is as good as the arrival. */
#define PACE_NS  (2 * NS_PER_S)   /* The shortest span that shows the pace of a clock. */
#define GAIN_NS  (600 * NS_PER_S) /* A time that catches up this much is that of a backlog. */
#define RETRY_NS (60 * NS_PER_S)  /* A message this far behind the last one is decoded again. */

enum {
    PROBES = 4,
    PAIRS_MAX = 64, /* These two bound the work for one message. */
    FIELDS_MAX = 64,
    RETURN_SCORE = 3, /* A text that stays the same takes 1 off. */
    DOUBT_SCORE = 4 * RETURN_SCORE,
    SCORE_MAX = 6 * RETURN_SCORE,
    SPLIT_RATIO =
        4, /* A number is this much nearer to the last of its text than to that of the last row. */
    SPLITS_POSSIBLE = 4, /* A return without that takes 2 off. */
    SPLITS_LIKELY = 8,
    SPLITS_MAX = 16,
    CALM_ROWS = 8, /* A time that has repeated is that of an event, for so many changes. */
};

/* A field is the first member of its value. NULL: it is the last of its row. */
static inline const struct line_field *next_field(const struct payload *payload,
                                                  const struct payload_draft *row,
                                                  const struct line_field *field)
{
    const struct payload_value *value = (const struct payload_value *)field;

    return value == &payload->values[row->last] ? NULL : &payload->values[value->next].field;
}

#define EACH_FIELD(name, payload, row)                                                         \
    for (const struct line_field *name = &(payload)->values[(row)->first].field; name != NULL; \
         name = next_field(payload, row, name))

/* ---- Advice -------------------------------------------------------------------------------- */

/* Where a member is, in the terms of a rule. */
struct location {
    char rows[128], path[128];
    struct json_node *record, *node;
};

static void append(char *text, size_t capacity, const char *joint, const char *part)
{
    size_t size = strlen(text);

    (void)snprintf(text + size, capacity - size, "%s%s", size > 0 ? joint : "", part);
}

static struct location locate(const struct payload *payload, struct json_node *node)
{
    struct location at = {.record = payload->json.nodes, .node = node};

    for (struct json_node *parent = at.record, *child; parent != node; parent = child) {
        char position[16];
        unsigned count = 0;

        for (child = parent + 1; child + child->span <= node; child += child->span)
            count++;
        (void)snprintf(position, sizeof position, "%u", count);
        if (parent->kind == JSON_KIND_ARRAY && child->kind > JSON_KIND_SCALAR) {
            append(at.rows, sizeof at.rows, ".*.", at.path);
            at.path[0] = '\0';
            at.record = child;
        } else {
            append(at.path, sizeof at.path, ".",
                   parent->kind == JSON_KIND_ARRAY ? position : quote(child->field.name).text);
        }
    }
    return at;
}

/* The member that a field is from. NULL: there is none that a rule should name, since it is the
 * value of a named record, or describes one. */
static struct json_node *member_of(struct payload *payload, const struct line_field *field)
{
    if (payload->json.count == 0) { /* It has a known layout, so it is valid and its nodes fit. */
        enum err err =
            payload_json_read(payload, payload_json_trim(payload->message->bytes), &payload->json);

        CHECK(err == ERR_OK);
    }
    for (uint32_t i = 1; i < payload->json.count; i++) {
        struct json_node *node = &payload->json.nodes[i];
        enum payload_role role;

        if (node->field.text.data != field->text.data)
            continue;
        role = payload_member_role(node);
        return role < PAYLOAD_ROLE_VALUE || role == PAYLOAD_ROLE_TIME || role == PAYLOAD_ROLES
                   ? node
                   : NULL;
    }
    return NULL;
}

/* The keys that make the records around a member rows, each followed by a comma. */
static void put_rows(const struct location *at, char *text, size_t capacity)
{
    struct payload_members members = payload_member_scan(at->record);
    const struct json_node *name = members.of[PAYLOAD_ROLE_NAME];

    text[0] = '\0';
    if (at->rows[0] == '\0')
        return;
    if (name != NULL && name != at->node && members.of[PAYLOAD_ROLE_VALUE] != NULL)
        (void)snprintf(text, capacity, "rows: \"%s\", name: \"%s\", ", at->rows,
                       quote(name->field.name).text);
    else
        (void)snprintf(text, capacity, "rows: \"%s\", ", at->rows);
}

static void doubt_identity(struct payload *payload, enum payload_doubt doubt,
                           const struct line_field *field)
{
    char rows[200], why[512];
    struct json_node *member = doubt > payload->result.doubt ? member_of(payload, field) : NULL;
    struct location at;

    if (member == NULL)
        return;
    at = locate(payload, member);
    put_rows(&at, rows, sizeof rows);
    (void)snprintf(why, sizeof why,
                   "it seems to tell apart devices that share a series; set %stags: [\"%s\"] in a "
                   "rule, or else types: {\"%s\": %s}",
                   rows, at.path, quote(field->name).text, field_type_name(field->type));
    payload_build_doubt(payload, doubt, field->name, why);
}

static void doubt_time(struct payload *payload, enum payload_doubt doubt, struct json_node *member,
                       bool is_local)
{
    struct location at = locate(payload, member);
    char rows[200], why[512];

    put_rows(&at, rows, sizeof rows);
    (void)snprintf(why, sizeof why,
                   "it is a time, but not the timestamp of its values; if it should be, set "
                   "%stime: \"%s\"%s in a rule",
                   rows, at.path, is_local ? " and zone" : "");
    payload_build_doubt(payload, doubt, slice_from_text(at.path), why);
}

/* ---- Memory -------------------------------------------------------------------------------- */

/* Find the history of a field, or else begin it. `ret_is_seen`: it has had this row already. */
static struct payload_trail *follow(struct payload *payload, struct slice head, uint32_t row,
                                    struct slice name, bool *ret_is_seen)
{
    uint64_t key = key_hash(head.data, head.size) * 31 + key_hash(name.data, name.size);
    int64_t order = payload->message->arrival_ns + payload->message->sequence;
    struct payload_trail *trail = NULL;

    for (uint64_t i = 0; i < PROBES && (trail == NULL || trail->key != key); i++) {
        struct payload_trail *each = &payload->trails[(key + i) % PAYLOAD_TRAILS];

        if (trail == NULL || each->key == key || each->order < trail->order)
            trail = each;
    }
    if (trail->key != key)
        *trail = (struct payload_trail){.key = key};
    *ret_is_seen = order == trail->order ? row <= trail->row
                                         : order < trail->order && order > trail->order - RETRY_NS;
    if (!*ret_is_seen) {
        trail->order = order;
        trail->row = row;
    }
    return trail;
}

/* ---- Identities ---------------------------------------------------------------------------- */

static bool is_number(const struct line_field *field)
{
    return field_type_is_number(field->type) ||
           (field->type == FIELD_STRING && !payload_member_is_word(&(struct json_node){
                                               .field = *field, .kind = JSON_KIND_SCALAR}));
}

static const struct line_field *find_field(const struct payload *payload,
                                           const struct payload_draft *row, struct slice name)
{
    EACH_FIELD (field, payload, row) {
        if (slice_equal_short(field->name, name))
            return field;
    }
    return NULL;
}

static bool collides(const struct payload *payload, const struct payload_draft *left,
                     const struct payload_draft *right)
{
    if (left->time.is_own != right->time.is_own ||
        (left->time.is_own
             ? left->time.ns / PAYLOAD_TIE_UNIT_NS != right->time.ns / PAYLOAD_TIE_UNIT_NS
             : payload->result.implausible_times > 0) ||
        left->count > FIELDS_MAX || right->count > FIELDS_MAX ||
        !slice_equal(left->series->head, right->series->head))
        return false;
    EACH_FIELD (field, payload, right) {
        if (is_number(field) && find_field(payload, left, field->name) != NULL)
            return true;
    }
    return false;
}

static bool may_identify(const struct payload *payload, const struct line_field *field)
{
    struct json_node node = {.field = *field, .kind = JSON_KIND_SCALAR};
    struct payload_time time;

    return field->is_inferred && payload_member_is_word(&node) && !payload_member_is_uuid(&node) &&
           payload_time_classify(payload->rule, &node, &time) == PAYLOAD_TIME_OTHER;
}

static bool is_whole_number(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!ascii_is_digit(text.data[i]))
            return false;
    }
    return text.size > 0;
}

static enum payload_role role_of(struct payload *payload, const struct line_field *field)
{
    const struct json_node *member = member_of(payload, field);

    return member != NULL ? payload_member_role(member) : PAYLOAD_ROLE_VALUE;
}

/* Whether a field has another whole number in each record, beside another number. */
static bool numbers_records(const struct payload *payload, const struct payload_draft **rights,
                            uint32_t count, const struct line_field *field, bool must_rise)
{
    bool has_number = false;

    for (uint32_t i = 0; i < count; i++) {
        const struct line_field *left = find_field(payload, rights[i] - 1, field->name);
        const struct line_field *right = find_field(payload, rights[i], field->name);

        if (left == NULL || right == NULL || !is_whole_number(left->text) ||
            !is_whole_number(right->text) || slice_equal(left->text, right->text) ||
            (must_rise && (left->text.size != right->text.size
                               ? left->text.size > right->text.size
                               : memcmp(left->text.data, right->text.data, left->text.size) > 0)))
            return false;
    }
    EACH_FIELD (other, payload, rights[0])
        has_number |= other != field && is_number(other);
    return has_number;
}

/* The numbers of devices are the same in the next message, while those of samples count on. */
static void check_numbering(struct payload *payload, const struct payload_draft **rights,
                            uint32_t count)
{
    const struct payload_draft *row = rights[0];
    const struct line_field *key = NULL;
    struct payload_trail *trail;
    bool is_owner = false, is_seen;

    EACH_FIELD (field, payload, row) {
        if (is_owner || !field->is_inferred)
            continue;
        is_owner =
            payload_member_role(&(struct json_node){.field = *field, .kind = JSON_KIND_SCALAR}) ==
                PAYLOAD_ROLE_OWNER &&
            numbers_records(payload, rights, count, field, false);
        if (is_owner || (field == &payload->values[row->first].field &&
                         numbers_records(payload, rights, count, field, true) &&
                         role_of(payload, field) == PAYLOAD_ROLES))
            key = field;
    }
    if (key == NULL)
        return;
    trail = follow(payload, row->series->head, 0, PAYLOAD_TEXT(""), &is_seen);
    if (!is_seen) {
        uint64_t text = key_hash(key->text.data, key->text.size) ^ trail->key;
        struct payload_text *known = &payload->texts[text % PAYLOAD_TEXTS];

        if (known->hash == (uint32_t)(text >> 32))
            trail->doubt = is_owner ? PAYLOAD_DOUBT_LIKELY : PAYLOAD_DOUBT_POSSIBLE;
        else
            trail->doubt = trail->value == 0 ? PAYLOAD_DOUBT_POSSIBLE : PAYLOAD_DOUBT_NONE;
        trail->value = (int64_t)text;
        known->hash = (uint32_t)(text >> 32);
    }
    doubt_identity(payload, trail->doubt, key);
}

static __attribute__((noinline)) void check_collisions(struct payload *payload)
{
    const struct payload_draft *rights[PAIRS_MAX];
    const struct line_field *best = NULL;
    uint32_t count = 0, best_votes = 0;

    for (uint32_t i = 1; i < payload->result.row_count && count < PAIRS_MAX; i++) {
        if (collides(payload, &payload->rows[i - 1], &payload->rows[i]))
            rights[count++] = &payload->rows[i];
    }
    if (count == 0)
        return;
    EACH_FIELD (field, payload, rights[0]) {
        uint32_t votes = 0;

        if (!may_identify(payload, field))
            continue;
        for (uint32_t i = 0; i < count; i++) {
            const struct line_field *left = find_field(payload, rights[i] - 1, field->name);
            const struct line_field *right = find_field(payload, rights[i], field->name);

            votes += left != NULL && right != NULL && !slice_equal(left->text, right->text);
        }
        if (votes > best_votes && member_of(payload, field) != NULL) {
            best = field;
            best_votes = votes;
        }
    }
    if (best != NULL && best_votes > count / 2)
        doubt_identity(payload, PAYLOAD_DOUBT_LIKELY, best);
    else
        check_numbering(payload, rights, count);
}

/* Such as an address or "sensor-7". States are words, quantities are digits before a unit, and
 * times of day have no letter. */
static bool is_identifier(struct slice text)
{
    size_t digits = 0, leading = 0, letters = 0;

    if (text.size < 5 || text.size > 64)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        char c = text.data[i];
        bool is_digit = ascii_is_digit(c), is_word = ascii_is_word(c);

        if (!is_word && c != ':' && (c != '-' || i == 0))
            return false;
        leading += is_digit && leading == i;
        digits += is_digit;
        letters += is_word && !is_digit;
    }
    return leading >= 8 || (digits > leading && letters > 0);
}

/* Such as "Pump 1", "101" or an IP address, but no quantity or time. */
static inline bool is_label(struct slice text)
{
    size_t dots = 0;

    if (text.size < 2 || text.size > 64 || !ascii_is_digit(text.data[text.size - 1]))
        return false;
    if (!ascii_is_digit(text.data[0]))
        return (unsigned char)text.data[0] >= 'A';
    for (size_t i = 1; i < text.size; i++) {
        if (text.data[i] != '.' && !ascii_is_digit(text.data[i]))
            return false;
        dots += text.data[i] == '.';
    }
    return dots != 1;
}

/* Get the first numbers of a row that are not in quotes. Returns how many there are. */
static uint32_t read_numbers(const struct payload *payload, uint32_t row,
                             float numbers[PAYLOAD_COLUMNS])
{
    uint32_t count = 0;

    EACH_FIELD (field, payload, &payload->rows[row]) {
        double number = float_from_bits(field->bits);

        if (field->type != FIELD_FLOAT)
            continue;
        numbers[count++] = fabs(number) < 1e30 ? (float)number : 0;
        if (count == PAYLOAD_COLUMNS)
            break;
    }
    return count;
}

/* A text has returned. Note which numbers have returned with it. */
static void score_splits(struct payload_trail *trail, const struct payload_text *now,
                         const struct payload_text *own, const struct payload_text *last)
{
    for (unsigned i = 0; i < PAYLOAD_COLUMNS; i++) {
        float drift = fabsf(now->numbers[i] - own->numbers[i]);

        if ((float)SPLIT_RATIO * drift < fabsf(now->numbers[i] - last->numbers[i])) {
            trail->splits[i] = (uint8_t)(trail->splits[i] + (trail->splits[i] < SPLITS_MAX));
            trail->drifts |= (uint8_t)((drift > 0) << i);
        } else {
            trail->splits[i] = (uint8_t)(trail->splits[i] > 2 ? trail->splits[i] - 2 : 0);
        }
    }
}

static void follow_text(struct payload *payload, struct payload_trail *trail, uint32_t row,
                        struct slice value)
{
    uint64_t text = key_hash(value.data, value.size) ^ trail->key;
    struct payload_text now = {.hash = (uint32_t)(text >> 32)};
    struct payload_text *known = &payload->texts[text % PAYLOAD_TEXTS];

    if ((int64_t)text == trail->value && trail->score == 0)
        return;
    (void)read_numbers(payload, row, now.numbers);
    if ((int64_t)text == trail->value) {
        trail->score--;
    } else if (known->hash == now.hash) {
        trail->score = (uint8_t)(trail->score + (trail->score < SCORE_MAX ? RETURN_SCORE : 0));
        score_splits(trail, &now, known, &payload->texts[(uint64_t)trail->value % PAYLOAD_TEXTS]);
    }
    trail->value = (int64_t)text;
    *known = now;
}

/* A number that always has one value for a text may only be its code, like that of a color. */
static enum payload_doubt doubt_of_splits(const struct payload_trail *trail)
{
    enum payload_doubt doubt = PAYLOAD_DOUBT_NONE;

    for (unsigned i = 0; i < PAYLOAD_COLUMNS; i++) {
        if (trail->splits[i] >= SPLITS_LIKELY && (trail->drifts >> i & 1) != 0)
            return PAYLOAD_DOUBT_LIKELY;
        if (trail->splits[i] >= SPLITS_POSSIBLE)
            doubt = PAYLOAD_DOUBT_POSSIBLE;
    }
    return doubt;
}

static void check_alternation(struct payload *payload, uint32_t row, const struct line_field *field,
                              bool stands_out)
{
    bool is_seen, has_number = false;
    float numbers[PAYLOAD_COLUMNS];
    struct payload_trail *trail;
    enum payload_doubt doubt;

    /* A device that quotes all its numbers has no label that could stand out. */
    if (!stands_out && read_numbers(payload, row, numbers) == 0)
        return;
    trail = follow(payload, payload->rows[row].series->head, row, field->name, &is_seen);
    if (!is_seen)
        follow_text(payload, trail, row, field->text);
    if (trail->score < DOUBT_SCORE || payload->result.doubt == PAYLOAD_DOUBT_LIKELY)
        return;
    doubt = doubt_of_splits(trail);
    EACH_FIELD (other, payload, &payload->rows[row])
        has_number |= other != field && is_number(other);
    if (doubt == PAYLOAD_DOUBT_NONE && has_number && payload->result.doubt == PAYLOAD_DOUBT_NONE &&
        (stands_out || role_of(payload, field) == PAYLOAD_ROLE_OWNER))
        doubt = PAYLOAD_DOUBT_POSSIBLE;
    doubt_identity(payload, doubt, field);
}

/* Names that keep their positions mix up no values, as in a schedule. */
enum payload_doubt payload_doubt_positions(struct payload *payload, struct slice name,
                                           struct json_node *list)
{
    bool is_seen;
    struct payload_trail *trail = follow(payload, payload->message->topic, 0, name, &is_seen);
    uint64_t names = 1;

    JSON_TREE_EACH (record, list) {
        if (record->span > 1 && payload_member_is_word(record + 1))
            names = names * 31 + key_hash(record[1].field.text.data, record[1].field.text.size);
    }
    if (!is_seen) {
        if (trail->value == 0 || trail->value == (int64_t)names)
            trail->score = (uint8_t)(trail->score - (trail->score > 0));
        else if (trail->score < SCORE_MAX)
            trail->score += RETURN_SCORE;
        trail->value = (int64_t)names;
    }
    return trail->score >= DOUBT_SCORE ? PAYLOAD_DOUBT_LIKELY : PAYLOAD_DOUBT_POSSIBLE;
}

/* ---- Times --------------------------------------------------------------------------------- */

/* This spares nearly all values the attempt to read them as times. */
static inline bool may_be_time(const struct line_field *field)
{
    if (field->text.size < 10)
        return false;
    if (field->type == FIELD_FLOAT)
        return float_from_bits(field->bits) > 1e9;
    return field->type != FIELD_STRING ||
           (field->text.data[0] >= '1' && field->text.data[0] <= '2');
}

/* Whether a node is a time that a recent reading may have. */
static bool read_recent(const struct payload *payload, const struct json_node *node,
                        int64_t *ret_ns, bool *ret_is_local)
{
    struct payload_time time = {0};
    enum payload_time_kind kind = node->kind == JSON_KIND_SCALAR && may_be_time(&node->field)
                                      ? payload_time_classify(payload->rule, node, &time)
                                      : PAYLOAD_TIME_OTHER;

    *ret_ns = time.ns;
    *ret_is_local = kind == PAYLOAD_TIME_LOCAL;
    return kind <= PAYLOAD_TIME_LOCAL &&
           payload_time_is_in_range(time.ns, payload->message->arrival_ns);
}

bool payload_doubt_list(struct payload *payload, struct json_node *list)
{
    struct json_node *first = list + 1, *second = first + first->span;

    if (second >= list + list->span || payload->rule->fields.count > 0)
        return false;
    for (uint32_t i = 1; i < first->span && i < second->span; i++) {
        int64_t first_ns, second_ns;
        bool is_local;

        if (!slice_equal(first[i].field.name, second[i].field.name) ||
            !read_recent(payload, &first[i], &first_ns, &is_local) ||
            !read_recent(payload, &second[i], &second_ns, &is_local) || first_ns == second_ns)
            continue;
        doubt_time(payload, PAYLOAD_DOUBT_LIKELY, &first[i], is_local);
        return true;
    }
    return false;
}

/* Whether a local time is at the offset from the arrival that it is known to have. */
static bool keeps_offset(struct payload_trail *trail, int64_t offset_ns, int64_t arrival_ns)
{
    int64_t elapsed_ns = arrival_ns - trail->probed_ns;

    if (trail->probed_ns == 0)
        trail->offset_ns = offset_ns;
    if (trail->probed_ns != 0 && elapsed_ns >= PACE_NS &&
        llabs(offset_ns - trail->probe_ns) <= min_i64(elapsed_ns / 2, OFF_NS)) {
        trail->offset_ns = offset_ns;
        trail->has_pace = true;
    }
    if (llabs(elapsed_ns) >= PACE_NS) {
        trail->probed_ns = arrival_ns;
        trail->probe_ns = offset_ns;
    }
    return llabs(offset_ns - trail->offset_ns) <= OFF_NS;
}

/* A single step of a local clock is only a possible doubt, since summer time has that too. */
static enum payload_doubt follow_clock(struct payload_trail *trail, int64_t time_ns,
                                       int64_t arrival_ns, bool is_local, bool is_named)
{
    bool is_off = is_local ? !keeps_offset(trail, time_ns - arrival_ns, arrival_ns)
                           : time_ns < arrival_ns - OFF_NS;
    bool is_changing = trail->value != 0 && trail->value != time_ns && trail->score == 0;
    bool was_off = trail->was_off, is_likely = was_off;

    trail->score =
        (uint8_t)(trail->value == time_ns ? CALM_ROWS : trail->score - (trail->score > 0));
    trail->value = time_ns;
    trail->was_off = is_off;
    if (!is_local) { /* One that always lags may be that of an event, or of a wrong clock. */
        trail->has_pace |= !is_off;
        if (!was_off || !is_changing)
            trail->offset_ns = time_ns - arrival_ns;
        is_likely = trail->has_pace || time_ns - arrival_ns - trail->offset_ns > GAIN_NS;
    }
    if (is_off && (is_named || is_changing))
        return is_likely ? PAYLOAD_DOUBT_LIKELY : PAYLOAD_DOUBT_POSSIBLE;
    return is_named && !trail->has_pace ? PAYLOAD_DOUBT_POSSIBLE : PAYLOAD_DOUBT_NONE;
}

/* False: the field is no time. */
static bool check_clock(struct payload *payload, uint32_t row, const struct line_field *field)
{
    struct json_node node = {.field = *field, .kind = JSON_KIND_SCALAR};
    bool is_named = field->text.data == payload->local_time, is_local = true, is_seen;
    struct payload_trail *trail;
    struct json_node *member;
    int64_t time_ns = payload->local_ns;

    if (!is_named && !read_recent(payload, &node, &time_ns, &is_local))
        return false;
    if (payload->rows[row].time.is_own || payload->rule->time.size > 0)
        return true;
    trail = follow(payload, payload->rows[row].series->head, row, field->name, &is_seen);
    if (!is_seen)
        trail->doubt =
            (uint8_t)follow_clock(trail, time_ns, payload->message->arrival_ns, is_local, is_named);
    if (trail->doubt <= payload->result.doubt && (payload->note == NULL || row > 0))
        return true; /* An explanation names any time of the first row. */
    if (is_named)
        payload_build_doubt(payload, trail->doubt, field->name, PAYLOAD_TIME_NO_OFFSET);
    else if ((member = member_of(payload, field)) != NULL)
        doubt_time(payload, trail->doubt, member, is_local);
    return true;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static __attribute__((noinline)) void check_field(struct payload *payload, uint32_t row,
                                                  const struct line_field *field)
{
    if ((may_be_time(field) && check_clock(payload, row, field)) || field->type != FIELD_STRING)
        return;
    if (is_identifier(field->text))
        check_alternation(payload, row, field, true);
    else if (is_label(field->text))
        check_alternation(payload, row, field, false);
}

void payload_doubt_rows(struct payload *payload)
{
    const struct payload_message *message = payload->message;

    if (payload->rule->flattens || payload->rule->raw.size > 0 || message->is_will ||
        message->arrival_ns <= 0)
        return;
    if (payload->result.row_count > 1 && payload->result.doubt != PAYLOAD_DOUBT_LIKELY)
        check_collisions(payload);
    for (uint32_t row = 0; row < payload->result.row_count; row++) {
        EACH_FIELD (field, payload, &payload->rows[row]) {
            if (field->text.size >= (field->type == FIELD_STRING ? 2 : PAYLOAD_DOUBT_NUMBER_SIZE) &&
                field->is_inferred)
                check_field(payload, row, field);
        }
    }
}
