#include "client/cli/admin/cli_mqtt_earlier.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/cli/admin/cli_mqtt_letters.h"
#include "client/cli/data/cli_influxql.h"
#include "client/cli/output/cli_impact.h"
#include "client/common/payload/payload_ties.h"
#include "client/lib/client.h"
#include "storage/text/number_text.h"

enum {
    RUN_ROWS_MAX = 1024, /* With the next, this keeps a statement within InfluxQL's limits. */
    RUN_BYTES_MAX = 48 * 1024,
    TIMEOUT_MS = 120000, /* A delete may wait a minute for earlier ones. */
};

struct old_value {
    struct payload_ties_cell cell;
    bool is_current; /* The new rows have it in the same place. */
};

struct old_row {
    uint64_t series;
    int64_t time_ns;
    size_t texts_at; /* Its table, and the name and value of each tag, all with a NUL. */
    size_t first;    /* The index of its first value. */
    uint32_t value_count, tag_count;
    bool has_time; /* It has a timestamp of its own, which other messages may have too. */
    bool is_found;
};

struct cli_mqtt_earlier {
    struct payload *payload;
    struct payload_rules *rules; /* Owned: the old rule of the last letter; NULL: it had none. */
    struct bytes rows, values, texts;
    struct bytes current; /* The sorted place_of() of the new values of one letter. */
    struct line row;
};

struct cli_mqtt_earlier *cli_mqtt_earlier_new(void)
{
    struct cli_mqtt_earlier *earlier = calloc(1, sizeof *earlier);

    if (earlier != NULL && (earlier->payload = payload_new()) == NULL) {
        free(earlier);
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
    bytes_fini(&earlier->current);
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

static int compare_places(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

static void note_current(struct cli_mqtt_earlier *earlier, const struct payload *current,
                         uint32_t count, int64_t arrival_ns)
{
    struct line *row = &earlier->row;

    bytes_clear(&earlier->current);
    for (uint32_t at = 0; at < count; at++) {
        uint64_t series;

        payload_row(current, at, arrival_ns, row);
        series = series_of(row);
        for (uint32_t i = 0; i < row->field_count; i++) {
            uint64_t place = place_of(series, payload_ties_cell(&row->fields[i], row->time_ns));

            bytes_put(&earlier->current, &place, sizeof place);
        }
    }
    if (earlier->current.size > 0)
        qsort(earlier->current.data, earlier->current.size / sizeof(uint64_t), sizeof(uint64_t),
              compare_places);
}

static void put_string(struct bytes *texts, struct slice text)
{
    bytes_put(texts, text.data, text.size);
    bytes_put_u8(texts, 0);
}

/* Note `earlier->row`. Returns whether the new rows have all its values. */
static bool note_row(struct cli_mqtt_earlier *earlier, bool has_time)
{
    const struct line *row = &earlier->row;
    struct old_row old = {.series = series_of(row),
                          .time_ns = row->time_ns,
                          .texts_at = earlier->texts.size,
                          .first = earlier->values.size / sizeof(struct old_value),
                          .value_count = row->field_count,
                          .tag_count = row->tag_count,
                          .has_time = has_time};
    bool is_current = true;

    bytes_put(&earlier->rows, &old, sizeof old);
    put_string(&earlier->texts, row->table);
    for (uint32_t i = 0; i < row->tag_count; i++) {
        put_string(&earlier->texts, row->tags[i].name);
        put_string(&earlier->texts, row->tags[i].value);
    }
    for (uint32_t i = 0; i < row->field_count; i++) {
        struct old_value value = {.cell = payload_ties_cell(&row->fields[i], row->time_ns)};
        uint64_t place = place_of(old.series, value.cell);

        value.is_current =
            earlier->current.size > 0 &&
            bsearch(&place, earlier->current.data, earlier->current.size / sizeof place,
                    sizeof place, compare_places) != NULL;
        is_current &= value.is_current;
        bytes_put(&earlier->values, &value, sizeof value);
    }
    return is_current;
}

static enum err use_rule(struct cli_mqtt_earlier *earlier, struct slice text)
{
    const struct payload_rule *last = payload_rules_at(earlier->rules, 0);

    if (last != NULL && slice_equal(last->text, text))
        return ERR_OK;
    payload_rules_free(earlier->rules);
    earlier->rules = NULL;
    return text.size > 0 ? payload_rules_read("its earlier rule", text, "", &earlier->rules)
                         : ERR_OK;
}

enum err cli_mqtt_earlier_add(struct cli_mqtt_earlier *earlier, const struct dead_letter *letter,
                              const struct payload_message *message, const struct payload *current,
                              uint32_t count)
{
    size_t rows = earlier->rows.size, values = earlier->values.size, texts = earlier->texts.size;
    struct payload_result old;
    bool is_current = true;
    enum err err = use_rule(earlier, letter->rule);

    if (err != ERR_OK ||
        (err = payload_decode(earlier->payload, earlier->rules, message, &old)) != ERR_OK)
        return err;
    note_current(earlier, current, old.row_count > 0 ? count : 0, letter->arrival_ns);
    for (uint32_t at = 0; at < old.row_count; at++) {
        bool has_time = payload_row_has_time(earlier->payload, at);

        payload_row(earlier->payload, at, letter->arrival_ns, &earlier->row);
        if (has_time || !letter->is_retained)
            is_current &= note_row(earlier, has_time);
    }
    if (earlier->rows.failed || earlier->values.failed || earlier->texts.failed ||
        earlier->current.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the earlier rows of a message");
    if (is_current) {
        earlier->rows.size = rows;
        earlier->values.size = values;
        earlier->texts.size = texts;
    }
    return ERR_OK;
}

/* ---- Stored rows --------------------------------------------------------------------------- */

/* Neighboring stored rows that are all to be deleted. */
struct run {
    int64_t first_ns, last_ns;
    size_t terms_at, terms_end; /* Its condition on fields. */
    uint32_t count;
};

/* The pass over the stored rows of one series. */
struct pass {
    struct cli_mqtt_earlier *earlier;
    struct cli_mqtt_earlier_counts *counts;
    struct old_row *at, *end; /* The old rows that later stored ones can still match. */
    uint64_t series;
    const char *table;
    struct millrace_condition where[TAG_COUNT_MAX];
    uint32_t tag_count;
    struct run open;
    struct bytes runs, terms;
    struct bytes others; /* Conditions that exclude the series which have further tags. */

    /* For the current stored row: */
    struct payload_ties_cell cells[LINE_FIELDS_MAX];
    bool is_claimed[LINE_FIELDS_MAX];
    uint32_t obsolete; /* A field that the new rows lack; UINT32_MAX: there is none. */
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
    const struct old_value *values = (const void *)pass->earlier->values.data;
    bool is_tie = old->has_time && old->time_ns % PAYLOAD_TIE_UNIT_NS == 0 &&
                  row->time_ns % PAYLOAD_TIE_UNIT_NS != 0;

    if (old->is_found || (row->time_ns != old->time_ns && !is_tie))
        return;
    values += old->first;
    for (uint32_t i = 0; i < old->value_count && old->has_time; i++) {
        uint32_t at = find_cell(pass, values[i].cell.name);

        if (at == row->field_count || pass->cells[at].value != values[i].cell.value)
            return;
    }
    for (uint32_t i = 0; i < old->value_count; i++) {
        uint32_t at = find_cell(pass, values[i].cell.name);

        if (at == row->field_count || pass->cells[at].value != values[i].cell.value)
            continue;
        pass->is_claimed[at] = true;
        /* A text, such as an unused time, is the least likely to be in another row. */
        if (!values[i].is_current &&
            (pass->obsolete == UINT32_MAX || row->fields[at].type == FIELD_STRING))
            pass->obsolete = at;
    }
    old->is_found = true;
}

static bool is_to_be_deleted(struct pass *pass)
{
    const struct line *row = &pass->earlier->row;
    bool is_whole = true;

    while (pass->at < pass->end && pass->at->time_ns <= row->time_ns - PAYLOAD_TIES_SPAN_NS)
        pass->at++;
    pass->obsolete = UINT32_MAX;
    for (uint32_t i = 0; i < row->field_count; i++) {
        pass->cells[i] = payload_ties_cell(&row->fields[i], 0);
        pass->is_claimed[i] = false;
    }
    for (struct old_row *old = pass->at; old < pass->end && old->time_ns <= row->time_ns; old++)
        claim(pass, old);
    for (uint32_t i = 0; i < row->field_count; i++)
        is_whole &= pass->is_claimed[i];
    if (pass->obsolete == UINT32_MAX)
        return false;
    pass->counts->spared += !is_whole;
    return is_whole;
}

static void put_term(struct bytes *out, const struct line_field *field)
{
    char text[NUMBER_TEXT_CAPACITY + 2], *end;

    cli_impact_quote(out, '"', field->name);
    bytes_put_text(out, "::field = ");
    if (field->type == FIELD_STRING) {
        cli_impact_quote(out, '\'', field->text);
        return;
    }
    if (field->type == FIELD_BOOL)
        end = stpcpy(text, field->bits != 0 ? "true" : "false");
    else if (field->type == FIELD_INT)
        end = number_text_int(text, (int64_t)field->bits);
    else if (field->type == FIELD_UINT)
        end = number_text_uint(text, field->bits);
    else
        end = number_text_float(text, field->bits, false);
    if (field->type == FIELD_FLOAT && memchr(text, '.', (size_t)(end - text)) == NULL)
        end = mempcpy(end, ".0", 2);
    bytes_put(out, text, (size_t)(end - text));
}

static void end_run(struct pass *pass)
{
    pass->open.terms_end = pass->terms.size;
    if (pass->open.count > 0)
        bytes_put(&pass->runs, &pass->open, sizeof pass->open);
    pass->open = (struct run){.terms_at = pass->terms.size};
}

static void extend_run(struct pass *pass)
{
    const struct line *row = &pass->earlier->row;

    if (pass->open.count == RUN_ROWS_MAX || pass->terms.size - pass->open.terms_at > RUN_BYTES_MAX)
        end_run(pass);
    if (pass->open.count++ == 0)
        pass->open.first_ns = row->time_ns;
    else
        bytes_put_text(&pass->terms, " OR ");
    pass->open.last_ns = row->time_ns;
    put_term(&pass->terms, &row->fields[pass->obsolete]);
}

static void put_tag(struct bytes *out, struct slice name, struct slice value)
{
    bytes_put_text(out, " AND ");
    cli_impact_quote(out, '"', name);
    bytes_put_text(out, "::tag = ");
    cli_impact_quote(out, '\'', value);
}

static void exclude_series(struct pass *pass, const struct line *row)
{
    for (const struct tag *tag = row->tags; tag < row->tags + row->tag_count; tag++) {
        size_t start = pass->others.size;
        bool is_own = false;

        for (uint32_t i = 0; i < pass->tag_count; i++)
            is_own |= slice_is(tag->name, pass->where[i].tag);
        if (is_own)
            continue;
        put_tag(&pass->others, tag->name, slice_from_text(""));
        if (!pass->others.failed && memmem(pass->others.data, start, pass->others.data + start,
                                           pass->others.size - start) != NULL)
            pass->others.size = start;
    }
}

static int take_part(void *ctx, const struct millrace_result *part)
{
    struct pass *pass = ctx;
    struct line *row = &pass->earlier->row;

    for (size_t at = 0; at < millrace_result_rows(part); at++) {
        cli_mqtt_letters_get_row(part, at, row);
        row->table = slice_from_text(pass->table);
        if (series_of(row) != pass->series)
            exclude_series(pass, row);
        else if (row->field_count < LINE_FIELDS_MAX && is_to_be_deleted(pass))
            extend_run(pass);
        else
            end_run(pass);
    }
    return 0;
}

/* ---- Deleting ------------------------------------------------------------------------------ */

static enum err delete_run(const struct pass *pass, struct millrace *m, const struct run *run)
{
    struct bytes text = {0}, items = {0};
    char times[96];
    enum err err;

    bytes_put_text(&text, "DELETE FROM ");
    cli_impact_quote(&text, '"', slice_from_text(m->database));
    bytes_put_text(&text, "..");
    cli_impact_quote(&text, '"', slice_from_text(pass->table));
    (void)snprintf(times, sizeof times, " WHERE time >= %" PRId64 " AND time <= %" PRId64,
                   run->first_ns, run->last_ns);
    bytes_put_text(&text, times);
    for (uint32_t i = 0; i < pass->tag_count; i++)
        put_tag(&text, slice_from_text(pass->where[i].tag), slice_from_text(pass->where[i].value));
    if (pass->others.size > 0)
        bytes_put(&text, pass->others.data, pass->others.size);
    bytes_put_text(&text, " AND (");
    bytes_put(&text, pass->terms.data + run->terms_at, run->terms_end - run->terms_at);
    bytes_put(&text, ")", 2);
    err = text.failed
              ? err_set(ERR_NO_MEMORY, "no memory for a statement")
              : cli_influxql_fetch(m, (const char *)text.data,
                                   &(struct millrace_query){.timeout_ms = TIMEOUT_MS}, &items);
    bytes_fini(&text);
    bytes_fini(&items);
    pass->counts->replaced += err == ERR_OK ? run->count : 0;
    return err;
}

static enum err remove_series(struct pass *pass, struct millrace *m)
{
    const char *text = (const char *)pass->earlier->texts.data + pass->at->texts_at;
    struct millrace_query query = {.table = text,
                                   .where = pass->where,
                                   .where_count = pass->at->tag_count,
                                   .from_ns = pass->at->time_ns,
                                   .consistency = "linearizable"};
    const struct run *runs;
    enum err err;

    if (__builtin_add_overflow(pass->end[-1].time_ns, PAYLOAD_TIES_SPAN_NS, &query.to_ns))
        query.to_ns = INT64_MAX;
    pass->table = text;
    pass->tag_count = pass->at->tag_count;
    for (uint32_t i = 0; i < pass->tag_count; i++) {
        pass->where[i].tag = text += strlen(text) + 1;
        pass->where[i].value = text += strlen(text) + 1;
    }
    if (query.where_count > QUERY_TAGS_MAX) /* The hash tells the series apart in any case. */
        query.where_count = QUERY_TAGS_MAX;
    err = (enum err)millrace_scan(m, &query, take_part, pass);
    if (err != ERR_OK)
        return err == ERR_NOT_FOUND ? ERR_OK : err;
    end_run(pass);
    if (pass->runs.failed || pass->terms.failed || pass->others.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the rows of a series");
    runs = (const void *)pass->runs.data;
    for (size_t i = 0; i < pass->runs.size / sizeof *runs && err == ERR_OK; i++)
        err = delete_run(pass, m, &runs[i]);
    return err;
}

static int compare_rows(const void *left, const void *right)
{
    const struct old_row *a = left, *b = right;

    if (a->series != b->series)
        return a->series < b->series ? -1 : 1;
    return (a->time_ns > b->time_ns) - (a->time_ns < b->time_ns);
}

enum err cli_mqtt_earlier_remove(struct cli_mqtt_earlier *earlier, struct millrace *m,
                                 struct cli_mqtt_earlier_counts *counts)
{
    struct old_row *rows = (void *)earlier->rows.data;
    size_t count = earlier->rows.size / sizeof *rows;
    enum err err = ERR_OK;

    if (count > 0)
        qsort(rows, count, sizeof *rows, compare_rows);
    for (size_t at = 0, end = 0; at < count && err == ERR_OK; at = end) {
        struct pass pass = {.earlier = earlier, .counts = counts, .series = rows[at].series};

        while (end < count && rows[end].series == pass.series)
            end++;
        pass.at = rows + at;
        pass.end = rows + end;
        err = remove_series(&pass, m);
        bytes_fini(&pass.runs);
        bytes_fini(&pass.terms);
        bytes_fini(&pass.others);
    }
    bytes_clear(&earlier->rows);
    bytes_clear(&earlier->values);
    bytes_clear(&earlier->texts);
    if (err == ERR_DENIED)
        return err_wrap(err,
                        "replacing the rows that messages gave before requires the role admin");
    return err == ERR_OK ? ERR_OK
                         : err_wrap(err, "cannot delete the rows that messages gave before");
}
