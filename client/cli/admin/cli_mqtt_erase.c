#include "client/cli/admin/cli_mqtt_erase.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "client/cli/data/cli_influxql.h"
#include "client/common/payload/payload_ties.h"
#include "client/lib/client.h"
#include "storage/text/number_text.h"
#include "storage/text/quoted_text.h"

enum {
    RUN_ROWS_MAX = 1024, /* With the next two, this keeps a statement within InfluxQL's limits. */
    RUN_BYTES_MAX = 48 * 1024,
    TERM_TEXT_MAX = 1024,
    SLOTS = 128 * 1024,
    TIMEOUT_MS = 120000, /* A delete may wait a minute for earlier ones. */
};

/* What one statement deletes. */
struct run {
    int64_t first_ns, last_ns;
    uint64_t first_row;
    uint32_t count;
    uint32_t rows;      /* Those that no other run counts. */
    struct bytes field; /* Owned. Empty: it deletes whole rows. */
    struct bytes terms; /* Owned: its condition on fields. Empty: it has a single timestamp. */
};

/* The latest rows with the values of one hash. A collision only ends a run early. */
struct slot {
    uint64_t stays, is_term;
};

struct cli_mqtt_erase {
    const char *table;
    const struct millrace_condition *tags;
    uint32_t tag_count;
    bool is_nameable, has_failed;
    uint64_t row;          /* The number of the current one, over all series. */
    struct run whole;      /* The open run of rows. */
    struct bytes fields;   /* The open runs of fields. */
    struct bytes ended;    /* The other runs. */
    struct bytes selector; /* The condition on tags. */
    struct slot slots[SLOTS];
};

static void clear_runs(struct bytes *runs)
{
    for (size_t at = 0; at < runs->size / sizeof(struct run); at++) {
        bytes_fini(&((struct run *)(void *)runs->data)[at].field);
        bytes_fini(&((struct run *)(void *)runs->data)[at].terms);
    }
    bytes_clear(runs);
}

static void end_run(struct cli_mqtt_erase *erase, struct run *run)
{
    if (run->count > 0)
        bytes_put(&erase->ended, run, sizeof *run);
    erase->has_failed |= run->field.failed || run->terms.failed || erase->ended.failed;
    if (run->count == 0 || erase->ended.failed) {
        bytes_fini(&run->field);
        bytes_fini(&run->terms);
    }
    *run = (struct run){0};
}

static void end_runs(struct cli_mqtt_erase *erase)
{
    struct run *fields = (void *)erase->fields.data;

    end_run(erase, &erase->whole);
    for (size_t at = 0; at < erase->fields.size / sizeof *fields; at++)
        end_run(erase, &fields[at]);
    erase->has_failed |= erase->fields.failed;
    bytes_clear(&erase->fields);
}

struct cli_mqtt_erase *cli_mqtt_erase_new(void)
{
    return calloc(1, sizeof(struct cli_mqtt_erase));
}

void cli_mqtt_erase_free(struct cli_mqtt_erase *erase)
{
    if (erase == NULL)
        return;
    end_runs(erase);
    clear_runs(&erase->ended);
    bytes_fini(&erase->fields);
    bytes_fini(&erase->ended);
    bytes_fini(&erase->selector);
    free(erase);
}

/* ---- Conditions ---------------------------------------------------------------------------- */

static bool is_quotable(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if ((unsigned char)text.data[i] < ' ' && text.data[i] != '\n')
            return false;
    }
    return true;
}

/* In a condition, InfluxQL takes these for the timestamp and the table. */
static bool is_nameable(struct slice name)
{
    return is_quotable(name) && !slice_is(name, "_name") &&
           (name.size != 4 || strncasecmp(name.data, "time", 4) != 0);
}

/* Large integers may be compared as floats, and an empty text is like a missing one. */
static bool is_term(const struct line_field *field)
{
    const uint64_t exact = UINT64_C(1) << 53;

    if (!is_nameable(field->name))
        return false;
    if (field->type == FIELD_STRING)
        return field->text.size > 0 && field->text.size <= TERM_TEXT_MAX &&
               is_quotable(field->text);
    if (field->type == FIELD_INT)
        return field->bits + exact < 2 * exact;
    return field->type != FIELD_UINT || field->bits < exact;
}

static void put_term(struct bytes *out, const struct line_field *field)
{
    char text[NUMBER_TEXT_CAPACITY + 2], *end;

    quoted_text_influxql(out, '"', field->name);
    bytes_put_text(out, "::field = ");
    if (field->type == FIELD_STRING) {
        quoted_text_influxql(out, '\'', field->text);
        return;
    }
    end = number_text_as(text, field->type, field->bits, NUMBER_PLAIN);
    if (field->type == FIELD_FLOAT && memchr(text, '.', (size_t)(end - text)) == NULL)
        end = mempcpy(end, ".0", 2);
    bytes_put(out, text, (size_t)(end - text));
}

static void select_tag(struct cli_mqtt_erase *erase, struct slice name, struct slice value)
{
    struct bytes *out = &erase->selector;
    size_t start = out->size;

    erase->is_nameable &= is_nameable(name) && is_quotable(value);
    bytes_put_text(out, " AND ");
    quoted_text_influxql(out, '"', name);
    bytes_put_text(out, "::tag = ");
    quoted_text_influxql(out, '\'', value);
    if (!out->failed && memmem(out->data, start, out->data + start, out->size - start) != NULL)
        out->size = start;
}

void cli_mqtt_erase_begin(struct cli_mqtt_erase *erase, const char *table,
                          const struct millrace_condition *tags, uint32_t tag_count)
{
    end_runs(erase);
    clear_runs(&erase->ended);
    bytes_clear(&erase->selector);
    erase->table = table;
    erase->tags = tags;
    erase->tag_count = tag_count;
    erase->is_nameable = is_quotable(slice_from_text(table));
    for (uint32_t i = 0; i < tag_count; i++)
        select_tag(erase, slice_from_text(tags[i].tag), slice_from_text(tags[i].value));
}

void cli_mqtt_erase_other(struct cli_mqtt_erase *erase, const struct line *row)
{
    for (const struct tag *tag = row->tags; tag < row->tags + row->tag_count; tag++) {
        bool is_own = false;

        for (uint32_t i = 0; i < erase->tag_count; i++)
            is_own |= slice_is(tag->name, erase->tags[i].tag);
        if (!is_own)
            select_tag(erase, tag->name, slice_from_text(""));
    }
}

/* ---- Runs ---------------------------------------------------------------------------------- */

static struct slot *slot_of(struct cli_mqtt_erase *erase, const struct line_field *field)
{
    struct payload_ties_cell cell = payload_ties_cell(field, 0);

    return &erase->slots[key_hash(&cell, sizeof cell) % SLOTS];
}

/* Add the current row to a run. `name` is empty for that of whole rows, and `term` may be NULL. */
static void extend_run(struct cli_mqtt_erase *erase, struct run *run, struct slice name,
                       int64_t time_ns, const struct line_field *term, bool counts)
{
    if (term == NULL || run->count == RUN_ROWS_MAX || run->terms.size > RUN_BYTES_MAX)
        end_run(erase, run);
    if (run->count++ == 0) {
        run->first_ns = time_ns;
        run->first_row = erase->row;
        if (name.size > 0)
            bytes_put(&run->field, name.data, name.size);
    } else {
        bytes_put_text(&run->terms, " OR ");
    }
    run->last_ns = time_ns;
    run->rows += counts;
    if (term != NULL)
        put_term(&run->terms, term);
    else
        end_run(erase, run);
}

/* Add a row by the value that has stayed least lately. Of equals, a text is the rarest. False: it
 * has no value for a condition. */
static bool take_whole(struct cli_mqtt_erase *erase, const struct line *row)
{
    const struct line_field *term = NULL;
    struct slot *best = NULL;

    for (const struct line_field *field = row->fields; field < row->fields + row->field_count;
         field++) {
        struct slot *slot = slot_of(erase, field);

        if (is_term(field) && (best == NULL || slot->stays < best->stays ||
                               (slot->stays == best->stays && field->type == FIELD_STRING))) {
            term = field;
            best = slot;
        }
    }
    if (best == NULL)
        return false;
    if (best->stays >= erase->whole.first_row)
        end_run(erase, &erase->whole);
    best->is_term = erase->row;
    extend_run(erase, &erase->whole, slice_from_text(""), row->time_ns, term, true);
    return true;
}

/* The open run of a field. Otherwise an unused one if `adds`, or else NULL. */
static struct run *run_of(struct cli_mqtt_erase *erase, struct slice name, bool adds)
{
    struct run *runs = (void *)erase->fields.data, *unused = NULL;
    size_t count = erase->fields.size / sizeof *runs;

    for (size_t at = 0; at < count; at++) {
        if (runs[at].count == 0)
            unused = &runs[at];
        else if (slice_equal((struct slice){(const char *)runs[at].field.data, runs[at].field.size},
                             name))
            return &runs[at];
    }
    if (!adds || unused != NULL)
        return adds ? unused : NULL;
    bytes_put(&erase->fields, &(struct run){0}, sizeof *runs);
    return erase->fields.failed ? NULL : (struct run *)(void *)erase->fields.data + count;
}

void cli_mqtt_erase_row(struct cli_mqtt_erase *erase, const struct line *row, const bool *goes)
{
    const struct line_field *staying = NULL;
    bool is_whole = true, is_first = true;

    erase->row++;
    for (uint32_t i = 0; i < row->field_count; i++) {
        is_whole &= goes[i];
        if (!goes[i] && staying == NULL && is_term(&row->fields[i]))
            staying = &row->fields[i];
    }
    if (is_whole && take_whole(erase, row))
        return;
    for (uint32_t i = 0; i < row->field_count; i++) {
        const struct line_field *field = &row->fields[i];
        struct slot *slot = slot_of(erase, field);
        struct run *run = run_of(erase, field->name, goes[i]);

        slot->stays = erase->row;
        if (slot->is_term >= erase->whole.first_row)
            end_run(erase, &erase->whole);
        if (run != NULL && goes[i])
            extend_run(erase, run, field->name, row->time_ns, is_term(field) ? field : staying,
                       is_first);
        else if (run != NULL)
            end_run(erase, run);
        is_first &= !goes[i];
    }
}

/* ---- Statements ---------------------------------------------------------------------------- */

static enum err delete_run(const struct cli_mqtt_erase *erase, struct millrace *m,
                           const struct run *run)
{
    struct bytes text = {0}, items = {0};
    char times[96];
    enum err err;

    bytes_put_text(&text, run->field.size > 0 ? "DELETE FIELD " : "DELETE");
    if (run->field.size > 0)
        quoted_text_influxql(&text, '"',
                             (struct slice){(const char *)run->field.data, run->field.size});
    bytes_put_text(&text, " FROM ");
    quoted_text_influxql(&text, '"', slice_from_text(m->database));
    bytes_put_text(&text, "..");
    quoted_text_influxql(&text, '"', slice_from_text(erase->table));
    (void)snprintf(times, sizeof times, " WHERE time >= %" PRId64 "ns AND time <= %" PRId64 "ns",
                   run->first_ns, run->last_ns);
    bytes_put_text(&text, times);
    if (erase->selector.size > 0)
        bytes_put(&text, erase->selector.data, erase->selector.size);
    if (run->terms.size > 0) {
        bytes_put_text(&text, " AND (");
        bytes_put(&text, run->terms.data, run->terms.size);
        bytes_put_u8(&text, ')');
    }
    bytes_put_u8(&text, 0);
    err = text.failed
              ? err_set(ERR_NO_MEMORY, "no memory for a statement")
              : cli_influxql_fetch(m, (const char *)text.data,
                                   &(struct millrace_query){.timeout_ms = TIMEOUT_MS}, &items);
    bytes_fini(&text);
    bytes_fini(&items);
    return err;
}

enum err cli_mqtt_erase_end(struct cli_mqtt_erase *erase, struct millrace *m, uint64_t *deleted,
                            uint64_t *spared)
{
    const struct run *runs;
    enum err err = ERR_OK;

    end_runs(erase);
    if (erase->has_failed || erase->selector.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the rows of a series");
    runs = (const void *)erase->ended.data;
    for (size_t i = 0; i < erase->ended.size / sizeof *runs && err == ERR_OK; i++) {
        if (!erase->is_nameable)
            *spared += runs[i].rows;
        else if ((err = delete_run(erase, m, &runs[i])) == ERR_OK)
            *deleted += runs[i].rows;
    }
    return err;
}
