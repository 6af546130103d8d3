#include "client/cli/admin/cli_mqtt_earlier.h"

#include <stdlib.h>

#include "client/cli/admin/cli_mqtt_erase.h"
#include "client/cli/admin/cli_mqtt_letters.h"
#include "client/common/payload/payload_clock.h"
#include "client/common/payload/payload_rule.h"
#include "client/lib/client.h"
#include "client/lib/query.h"

/* A set of hashes. */
struct set {
    struct bytes hashes;
    size_t sorted; /* Its size when it was last sorted. */
};

struct old_row {
    uint64_t series;
    int64_t time_ns;
    size_t texts_at; /* Its table, and the name and value of each tag, all with a NUL. */
    size_t first;    /* The index of its first value. */
    uint32_t value_count, tag_count;
    uint32_t sure_count; /* The later values are empty texts, which may not have been stored. */
    uint32_t owner;
    bool has_time; /* It has a timestamp of its own, which other messages may have too. */
    bool is_moved; /* The new rows have all its values, in whatever place. */
    bool is_found;
};

struct cli_mqtt_earlier {
    struct payload *payload;
    struct payload_rules *rules; /* Owned: the old rule of the last letter; NULL: it had none. */
    struct bytes rows, values, texts;
    struct cli_mqtt_erase *erase;
    struct set given, kept;      /* The place_of() of the old and of the new values. */
    struct set current, sources; /* For one letter: its new place_of() and source_of(). */
    struct line row;
};

struct cli_mqtt_earlier *cli_mqtt_earlier_new(void)
{
    struct cli_mqtt_earlier *earlier = calloc(1, sizeof *earlier);

    if (earlier != NULL && ((earlier->payload = payload_new()) == NULL ||
                            (earlier->erase = cli_mqtt_erase_new()) == NULL)) {
        cli_mqtt_earlier_free(earlier);
        return NULL;
    }
    return earlier;
}

void cli_mqtt_earlier_free(struct cli_mqtt_earlier *earlier)
{
    if (earlier == NULL)
        return;
    payload_free(earlier->payload);
    payload_rules_free(earlier->rules);
    bytes_fini(&earlier->rows);
    bytes_fini(&earlier->values);
    bytes_fini(&earlier->texts);
    bytes_fini(&earlier->given.hashes);
    bytes_fini(&earlier->kept.hashes);
    bytes_fini(&earlier->current.hashes);
    bytes_fini(&earlier->sources.hashes);
    cli_mqtt_erase_free(earlier->erase);
    free(earlier);
}

bool cli_mqtt_earlier_is_empty(const struct cli_mqtt_earlier *earlier)
{
    return earlier->rows.size == 0;
}

/* ---- Old rows ------------------------------------------------------------------------------ */

/* It does not depend on the order of the tags. */
static uint64_t series_of(const struct line *row)
{
    uint64_t hash = key_hash(row->table.data, row->table.size);

    for (const struct tag *tag = row->tags; tag < row->tags + row->tag_count; tag++) {
        uint64_t pair[] = {key_hash(tag->name.data, tag->name.size),
                           key_hash(tag->value.data, tag->value.size)};

        hash += key_hash(pair, sizeof pair);
    }
    return hash;
}

static uint64_t place_of(uint64_t series, struct payload_ties_cell cell)
{
    return series + key_hash(&cell, sizeof cell);
}

static void set_add(struct set *set, uint64_t hash)
{
    bytes_put(&set->hashes, &hash, sizeof hash);
}

static void set_cut(struct set *set, size_t size)
{
    set->hashes.size = size;
    set->sorted = 0;
}

static bool set_has(struct set *set, uint64_t hash)
{
    size_t count = set->hashes.size / sizeof hash;

    if (count == 0)
        return false;
    if (set->sorted != set->hashes.size)
        qsort(set->hashes.data, count, sizeof hash, array_compare_u64);
    set->sorted = set->hashes.size;
    return bsearch(&hash, set->hashes.data, count, sizeof hash, array_compare_u64) != NULL;
}

static void add_places(struct set *set, const struct line *row)
{
    uint64_t series = series_of(row);

    for (uint32_t i = 0; i < row->field_count; i++)
        set_add(set, place_of(series, payload_ties_cell(&row->fields[i], row->time_ns)));
}

/* What identifies a value under any rule: where the message has its text, or else its content. */
static uint64_t source_of(struct slice message, const struct line_field *field)
{
    uintptr_t at = (uintptr_t)field->text.data - (uintptr_t)message.data;

    return at < message.size ? key_hash(&at, sizeof at) : payload_ties_cell(field, 0).value;
}

static void note_current(struct cli_mqtt_earlier *earlier, const struct dead_letter *letter,
                         const struct payload *current, uint32_t count, bool is_moved)
{
    struct line *row = &earlier->row;
    struct line_field name = {.name = {"", 0}, .type = FIELD_STRING};

    set_cut(&earlier->current, 0);
    set_cut(&earlier->sources, 0);
    for (uint32_t at = 0; at < count; at++) {
        if (letter->is_retained && !payload_row_has_time(current, at))
            continue;
        payload_row(current, at, letter->arrival_ns, row);
        if (!is_moved)
            add_places(&earlier->current, row);
        for (uint32_t i = 0; i < row->tag_count; i++) {
            name.text = row->tags[i].value;
            set_add(&earlier->sources, source_of(letter->payload, &name));
        }
        for (uint32_t i = 0; i < row->field_count; i++) {
            name.text = row->fields[i].name;
            set_add(&earlier->sources, source_of(letter->payload, &name));
            set_add(&earlier->sources, source_of(letter->payload, &row->fields[i]));
        }
    }
}

static void put_string(struct bytes *texts, struct slice text)
{
    bytes_put(texts, text.data, text.size);
    bytes_put_u8(texts, 0);
}

/* Move the empty texts of a row behind its other values. Returns how many those are. */
static uint32_t put_empty_texts_last(struct line *row)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < row->field_count; i++) {
        struct line_field field = row->fields[i];

        if (field.type == FIELD_STRING && field.text.size == 0)
            continue;
        row->fields[i] = row->fields[count];
        row->fields[count++] = field;
    }
    return count;
}

/* Note `earlier->row`. Returns whether the new rows have all its values. */
static bool note_row(struct cli_mqtt_earlier *earlier, uint32_t owner, struct slice message,
                     bool has_time)
{
    const struct line *row = &earlier->row;
    struct old_row old = {.series = series_of(row),
                          .time_ns = row->time_ns,
                          .texts_at = earlier->texts.size,
                          .first = earlier->values.size / sizeof(struct payload_ties_cell),
                          .value_count = row->field_count,
                          .tag_count = row->tag_count,
                          .sure_count = put_empty_texts_last(&earlier->row),
                          .owner = owner,
                          .has_time = has_time,
                          .is_moved = true};
    bool is_current = true;

    put_string(&earlier->texts, row->table);
    for (uint32_t i = 0; i < row->tag_count; i++) {
        put_string(&earlier->texts, row->tags[i].name);
        put_string(&earlier->texts, row->tags[i].value);
    }
    for (uint32_t i = 0; i < row->field_count; i++) {
        struct payload_ties_cell cell = payload_ties_cell(&row->fields[i], row->time_ns);

        is_current &= set_has(&earlier->current, place_of(old.series, cell));
        old.is_moved &= set_has(&earlier->sources, source_of(message, &row->fields[i]));
        bytes_put(&earlier->values, &cell, sizeof cell);
    }
    add_places(&earlier->given, row);
    bytes_put(&earlier->rows, &old, sizeof old);
    return is_current;
}

static enum err use_rule(struct cli_mqtt_earlier *earlier, struct slice text)
{
    const struct payload_rule *last = payload_rules_at(earlier->rules, 0);

    if (last != NULL && slice_equal(last->text, text))
        return ERR_OK;
    payload_rules_free(earlier->rules);
    earlier->rules = NULL;
    return text.size > 0 ? payload_rules_read_kept(text, &earlier->rules) : ERR_OK;
}

static bool has_no_row(const struct dead_letter *letter)
{
    size_t size = sizeof PAYLOAD_CLOCK_NO_ROW - 1;

    return letter->reason.size >= size &&
           memcmp(letter->reason.data, PAYLOAD_CLOCK_NO_ROW, size) == 0;
}

/* With the same timestamp, such a letter would count as replayed, and still have no row. */
static enum err check_new_time(struct cli_mqtt_earlier *earlier, const struct dead_letter *letter,
                               const struct payload *current)
{
    int64_t old_ns;

    payload_row(earlier->payload, 0, letter->arrival_ns, &earlier->row);
    old_ns = earlier->row.time_ns;
    payload_row(current, 0, letter->arrival_ns, &earlier->row);
    return payload_ties_concern(current, 0) && earlier->row.time_ns == old_ns
               ? err_set(ERR_INVALID, "%s", PAYLOAD_CLOCK_REASON)
               : ERR_OK;
}

enum err cli_mqtt_earlier_add(struct cli_mqtt_earlier *earlier, uint32_t owner,
                              const struct dead_letter *letter,
                              const struct payload_message *message, const struct payload *current,
                              uint32_t count, bool is_moved)
{
    size_t rows = earlier->rows.size, values = earlier->values.size, texts = earlier->texts.size;
    size_t given = earlier->given.hashes.size;
    struct payload_result old;
    bool is_current = true;
    enum err err = use_rule(earlier, letter->rule);

    if (err != ERR_OK ||
        (err = payload_decode(earlier->payload, earlier->rules, message, &old)) != ERR_OK)
        return err;
    if (old.row_count > 0 && has_no_row(letter))
        return check_new_time(earlier, letter, current);
    note_current(earlier, letter, current, old.row_count > 0 ? count : 0, is_moved);
    for (uint32_t at = 0; at < old.row_count; at++) {
        bool has_time = payload_row_has_time(earlier->payload, at);

        payload_row(earlier->payload, at, letter->arrival_ns, &earlier->row);
        if (has_time || !letter->is_retained)
            is_current &= note_row(earlier, owner, letter->payload, has_time);
    }
    if (earlier->rows.failed || earlier->values.failed || earlier->texts.failed ||
        earlier->given.hashes.failed || earlier->current.hashes.failed ||
        earlier->sources.hashes.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the earlier rows of a message");
    if (is_current) {
        earlier->rows.size = rows;
        earlier->values.size = values;
        earlier->texts.size = texts;
        set_cut(&earlier->given, given);
    }
    return ERR_OK;
}

bool cli_mqtt_earlier_has(struct cli_mqtt_earlier *earlier, const struct line *row,
                          const struct payload_ties_cell *stored)
{
    return set_has(&earlier->given, place_of(series_of(row), *stored));
}

void cli_mqtt_earlier_keep(struct cli_mqtt_earlier *earlier, const struct line *row)
{
    if (!cli_mqtt_earlier_is_empty(earlier))
        add_places(&earlier->kept, row);
}

/* ---- Stored rows --------------------------------------------------------------------------- */

/* The pass over the stored rows of one series. */
struct pass {
    struct cli_mqtt_earlier *earlier;
    struct cli_mqtt_earlier_counts *counts;
    struct old_row *at, *end; /* The old rows that later stored ones can still match. */
    uint64_t series;
    const char *table;
    struct millrace_condition where[TAG_COUNT_MAX];

    /* For the current stored row: */
    struct payload_ties_cell cells[LINE_FIELDS_MAX];
    bool is_claimed[LINE_FIELDS_MAX];
    bool is_needed[LINE_FIELDS_MAX]; /* Another message may have given it too. */
};

static uint32_t find_cell(const struct pass *pass, uint64_t name)
{
    uint32_t at = 0;

    while (at < pass->earlier->row.field_count && pass->cells[at].name != name)
        at++;
    return at;
}

/* Claim the values of the stored row that an old row has given. Other messages can have the same
 * timestamp, so there it must have all of them. No other has the same arrival time. */
static void claim(struct pass *pass, struct old_row *old)
{
    const struct line *row = &pass->earlier->row;
    const struct payload_ties_cell *values = (const void *)pass->earlier->values.data;
    uint32_t needed = old->sure_count > 0 ? old->sure_count : old->value_count;
    bool is_tie = old->has_time && old->time_ns % PAYLOAD_TIE_UNIT_NS == 0 &&
                  row->time_ns % PAYLOAD_TIE_UNIT_NS != 0;

    if (old->is_found || (row->time_ns != old->time_ns && !is_tie))
        return;
    values += old->first;
    for (uint32_t i = 0; i < needed && old->has_time; i++) {
        uint32_t at = find_cell(pass, values[i].name);

        if (at == row->field_count || pass->cells[at].value != values[i].value)
            return;
    }
    for (uint32_t i = 0; i < old->value_count; i++) {
        uint32_t at = find_cell(pass, values[i].name);

        if (at == row->field_count || pass->cells[at].value != values[i].value)
            continue;
        pass->is_claimed[at] = true;
        pass->is_needed[at] |= old->has_time && !old->is_moved;
    }
    old->is_found = true;
}

/* The node adds this to a row from a broker's queue, so no decoding of its message has it. */
static bool is_estimate_flag(const struct pass *pass, uint32_t at)
{
    const struct line_field *field = &pass->earlier->row.fields[at];

    return !pass->is_claimed[at] && field->type == FIELD_BOOL &&
           slice_is(field->name, "time_estimated");
}

/* Decide which values of the stored row to delete. */
static void choose(struct pass *pass, bool *goes)
{
    const struct line *row = &pass->earlier->row;
    bool has_obsolete = false, has_kept = false, is_proven = row->field_count < LINE_FIELDS_MAX;
    uint32_t flag = row->field_count;

    while (pass->at < pass->end && pass->at->time_ns <= row->time_ns - PAYLOAD_TIES_SPAN_NS)
        pass->at++;
    for (uint32_t i = 0; i < row->field_count; i++) {
        pass->cells[i] = payload_ties_cell(&row->fields[i], row->time_ns);
        pass->is_claimed[i] = pass->is_needed[i] = false;
    }
    for (struct old_row *old = pass->at; old < pass->end && old->time_ns <= row->time_ns; old++)
        claim(pass, old);
    for (uint32_t i = 0; i < row->field_count; i++) {
        goes[i] = !set_has(&pass->earlier->kept, place_of(pass->series, pass->cells[i]));
        if (goes[i] && is_estimate_flag(pass, i)) {
            flag = i;
            continue;
        }
        has_kept |= !goes[i];
        has_obsolete |= goes[i] && pass->is_claimed[i];
        is_proven &= !goes[i] || (pass->is_claimed[i] && !pass->is_needed[i]);
    }
    if (flag < row->field_count)
        goes[flag] = has_obsolete && !has_kept;
    pass->counts->spared += has_obsolete && !is_proven;
    if (!is_proven)
        memset(goes, 0, row->field_count * sizeof *goes);
}

static int take_part(void *ctx, const struct millrace_result *part)
{
    struct pass *pass = ctx;
    struct line *row = &pass->earlier->row;
    bool goes[LINE_FIELDS_MAX];

    for (size_t at = 0; at < millrace_result_rows(part); at++) {
        cli_mqtt_letters_get_row(part, at, row);
        row->table = slice_from_text(pass->table);
        if (series_of(row) != pass->series) {
            cli_mqtt_erase_other(pass->earlier->erase, row);
        } else {
            choose(pass, goes);
            cli_mqtt_erase_row(pass->earlier->erase, row, goes);
        }
    }
    return 0;
}

/* ---- Deleting ------------------------------------------------------------------------------ */

static enum err remove_series(struct pass *pass, struct millrace *m)
{
    const char *text = (const char *)pass->earlier->texts.data + pass->at->texts_at;
    struct millrace_query query = {.table = text,
                                   .where = pass->where,
                                   .where_count = pass->at->tag_count,
                                   .from_ns = pass->at->time_ns,
                                   .consistency = "linearizable"};
    enum err err;

    if (__builtin_add_overflow(pass->end[-1].time_ns, PAYLOAD_TIES_SPAN_NS, &query.to_ns))
        query.to_ns = INT64_MAX;
    pass->table = text;
    for (uint32_t i = 0; i < pass->at->tag_count; i++) {
        pass->where[i].tag = text += strlen(text) + 1;
        pass->where[i].value = text += strlen(text) + 1;
    }
    cli_mqtt_erase_begin(pass->earlier->erase, pass->table, pass->where, pass->at->tag_count);
    if (query.where_count > QUERY_TAGS_MAX) /* The hash tells the series apart in any case. */
        query.where_count = QUERY_TAGS_MAX;
    err = (enum err)query_scan(m, &(struct continuity){.allows_rollback = true}, &query, take_part,
                               pass);
    if (err != ERR_OK)
        return err == ERR_NOT_FOUND ? ERR_OK : err;
    return cli_mqtt_erase_end(pass->earlier->erase, m, &pass->counts->replaced,
                              &pass->counts->spared);
}

static int compare_rows(const void *left, const void *right)
{
    const struct old_row *a = left, *b = right;

    if (a->series != b->series)
        return a->series < b->series ? -1 : 1;
    return (a->time_ns > b->time_ns) - (a->time_ns < b->time_ns);
}

/* Forget the rows of messages that are not stored. Returns how many are left. */
static size_t select_rows(struct cli_mqtt_earlier *earlier,
                          const struct cli_mqtt_earlier_owners *owners)
{
    struct old_row *rows = (void *)earlier->rows.data;
    size_t count = 0;

    for (size_t at = 0; at < earlier->rows.size / sizeof *rows; at++) {
        if (owners->is_stored(owners->ctx, rows[at].owner))
            rows[count++] = rows[at];
        else
            owners->on_stay(owners->ctx, rows[at].owner, ERR_OK);
    }
    return count;
}

enum err cli_mqtt_earlier_remove(struct cli_mqtt_earlier *earlier, struct millrace *m,
                                 const struct cli_mqtt_earlier_owners *owners,
                                 struct cli_mqtt_earlier_counts *counts)
{
    struct old_row *rows = (void *)earlier->rows.data;
    size_t count = select_rows(earlier, owners);
    enum err err =
        earlier->kept.hashes.failed ? err_set(ERR_NO_MEMORY, "no memory for the new rows") : ERR_OK;

    if (count > 0)
        qsort(rows, count, sizeof *rows, compare_rows);
    for (size_t at = 0, end = 0; at < count && err == ERR_OK; at = end) {
        struct pass pass = {.earlier = earlier, .counts = counts, .series = rows[at].series};

        while (end < count && rows[end].series == pass.series)
            end++;
        pass.at = rows + at;
        pass.end = rows + end;
        if ((err = remove_series(&pass, m)) == ERR_OK)
            continue;
        err = err_wrap(err, "the new rows are stored, but the earlier ones cannot be deleted%s",
                       err == ERR_DENIED ? " without the role admin" : "");
        if (err != ERR_DENIED && err != ERR_INVALID && err != ERR_LIMIT)
            break;
        for (size_t i = at; i < end; i++)
            owners->on_stay(owners->ctx, rows[i].owner, err);
        err = ERR_OK;
    }
    bytes_clear(&earlier->rows);
    bytes_clear(&earlier->values);
    bytes_clear(&earlier->texts);
    set_cut(&earlier->given, 0);
    set_cut(&earlier->kept, 0);
    return err;
}
