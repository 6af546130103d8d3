#include "client/common/payload/payload_history.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/payload/payload_build.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

#define LOOK_BACK_NS (300 * NS_PER_S)

enum {
    ROWS_MAX = 2048,   /* A millisecond can have a timestamp and a moved row in each microsecond. */
    UNSORTED_MAX = 64, /* Longer messages are sorted by time (payload_finish.h). */
    CHAIN_MAX = 256,
    SHARED_LOG_EVERY_MS = 10000,
    CELLS_MAX = PAYLOAD_TIES_GROUP_MAX + LINE_FIELDS_MAX,
};

static _Atomic uint64_t shared_count;

/* ---- The query ----------------------------------------------------------------------------- */

static const char *put_text(char **at, struct slice text)
{
    char *start = *at;

    *at = mempcpy(start, text.data, text.size);
    *(*at)++ = '\0';
    return start;
}

/* A short batch may have its newest record first, and must not need a query for each. */
static int64_t earliest_needed(const struct payload_history_row *row)
{
    const struct payload *payload = row->payload;
    int64_t time_ns = row->line->time_ns;

    for (uint32_t i = row->at + 1; i < payload->result.row_count && i <= row->at + UNSORTED_MAX;
         i++) {
        const struct payload_draft *other = &payload->rows[i];

        if (other->time.is_own && other->time.ns > 0 && other->time.ns < time_ns &&
            slice_equal(other->series->head, row->line->head))
            time_ns = other->time.ns;
    }
    return time_ns;
}

/* Extend the query, so that it finds rows that other nodes have stored recently. */
static void look_back(struct payload_history *history, const struct line *line)
{
    history->rival.time_ns = line->time_ns;
    for (uint32_t i = 0; i < line->field_count && i < PAYLOAD_TIES_NAMES; i++)
        history->rival.names[i] = payload_ties_cell(&line->fields[i], 0).name;
    history->query_from_ns -= LOOK_BACK_NS;
}

struct payload_history *payload_history_new(const struct payload_ties_source *source,
                                            const struct payload_history_row *row,
                                            enum payload_ties_verdict verdict)
{
    const struct line *line = row->line;
    uint32_t where_count = line->tag_count < QUERY_TAGS_MAX ? line->tag_count : QUERY_TAGS_MAX;
    /* A head has two bytes beside each text. */
    size_t size = sizeof(struct payload_history) + where_count * sizeof(struct query_match) +
                  row->database.size + 1 + line->head.size;
    struct payload_history *history = calloc(1, size);
    char key[KEY_SIZE_MAX], *at;

    if (history == NULL)
        return NULL;
    history->key_hash = key_hash(
        key, key_write(row->database, line->table, line->tags, line->tag_count, key, sizeof key));
    history->is_forgotten = verdict == PAYLOAD_TIES_FORGOTTEN;
    history->is_review = verdict == PAYLOAD_TIES_WATCHED;
    history->source = *source;
    history->series = payload_ties_series(row->database, line);
    history->needed_ns = line->time_ns;
    history->cut_ns = INT64_MAX;
    history->arrival_ns = row->arrival_ns;
    history->size = (uint32_t)size;
    history->where_count = where_count;
    at = (char *)(history->where + where_count);
    history->database = put_text(&at, row->database);
    history->table = put_text(&at, line->table);
    for (uint32_t i = 0; i < line->tag_count; i++) {
        const char *name = put_text(&at, line->tags[i].name);

        history->tags_hash += payload_history_hash(name, line->tags[i].value);
        if (i < where_count)
            history->where[i] =
                (struct query_match){name, put_text(&at, line->tags[i].value), QUERY_EQUAL};
    }
    history->query_from_ns = history->from_ns = earliest_needed(row);
    history->query_to_ns = INT64_MAX;
    if (source->watches && !history->is_forgotten && line->time_ns % NS_PER_S == 0)
        look_back(history, line);
    return history;
}

void payload_history_look_ahead(struct payload_history *history,
                                const struct payload_history_row *row)
{
    uint32_t rows = row->payload->result.row_count, count = 1;
    struct payload_history_row later = *row;

    while (++later.at < rows && count < CHAIN_MAX) {
        struct payload_history *last = history;
        enum payload_ties_verdict verdict;
        uint64_t series;

        if (!payload_ties_concern(row->payload, later.at))
            continue;
        payload_row(row->payload, later.at, row->arrival_ns, row->line);
        series = payload_ties_series(row->database, row->line);
        while (last->series != series && last->next != NULL)
            last = last->next;
        if (last->series == series)
            continue;
        verdict = payload_ties_check(&history->source, series, row->arrival_ns, row->line->time_ns);
        if (verdict == PAYLOAD_TIES_PLACED)
            continue;
        if ((last->next = payload_history_new(&history->source, &later, verdict)) == NULL)
            return;
        history->is_forgotten |= last->next->is_forgotten;
        count++;
    }
}

size_t payload_history_bytes(const struct payload_history *history)
{
    size_t bytes = 0;

    for (; history != NULL; history = history->next)
        bytes += history->size + history->cells.capacity;
    return bytes;
}

void payload_history_free(struct payload_history *history)
{
    while (history != NULL) {
        struct payload_history *next = history->next;

        bytes_fini(&history->cells);
        free(history);
        history = next;
    }
}

void payload_history_unwatch(struct payload_history *history)
{
    if (history->is_review)
        return;
    history->rival = (struct payload_ties_rival){0};
    history->query_from_ns = history->from_ns;
}

void payload_history_query(const struct payload_history *history, struct query *ret_query)
{
    /* It is linearizable, because a new leader may not have applied all rows yet. */
    *ret_query = (struct query){.database = history->database,
                                .table = history->table,
                                .where_count = history->where_count,
                                .from_ns = history->query_from_ns,
                                .to_ns = history->query_to_ns,
                                .consistency = QUERY_LINEARIZABLE};
    memcpy(ret_query->where, history->where, history->where_count * sizeof *history->where);
}

/* ---- The response -------------------------------------------------------------------------- */

struct slice payload_history_text(const struct column *column, uint32_t row)
{
    uint64_t place = column->present[row] ? column->values[row] : 0;

    if (place >> 32 == 0)
        return (struct slice){"", 0};
    return (struct slice){(const char *)column->text.data + (uint32_t)place, (size_t)(place >> 32)};
}

struct payload_ties_cell payload_history_cell(const struct column *column, uint32_t row,
                                              int64_t time_ns)
{
    struct line_field field = {
        .name = slice_from_text(column->name), .type = column->type, .bits = column->values[row]};

    if (field.type == FIELD_STRING)
        field.text = payload_history_text(column, row);
    return payload_ties_cell(&field, time_ns);
}

uint64_t payload_history_hash(const char *name, struct slice value)
{
    uint64_t parts[] = {key_hash(name, strlen(name)), key_hash(value.data, value.size)};

    return key_hash(parts, sizeof parts);
}

uint64_t payload_history_tags_hash(const struct columns *columns, uint32_t row)
{
    uint64_t hash = 0;

    for (const struct column *column = columns->columns; column < columns->columns + columns->count;
         column++) {
        if (column->kind == COLUMN_TAG && payload_history_text(column, row).size > 0)
            hash += payload_history_hash(column->name, payload_history_text(column, row));
    }
    return hash;
}

static void add_row(struct payload_history *history, const struct columns *columns, uint32_t row)
{
    for (const struct column *column = columns->columns; column < columns->columns + columns->count;
         column++) {
        struct payload_ties_cell cell;

        if (column->kind != COLUMN_FIELD || !column->present[row])
            continue;
        cell = payload_history_cell(column, row, history->last_ns);
        if (cell.time_ns >= history->from_ns ||
            (history->is_review && payload_ties_competes(&history->rival, &cell)))
            bytes_put(&history->cells, &cell, sizeof cell);
        else if (payload_ties_competes(&history->rival, &cell))
            history->rival.before_ns = cell.time_ns;
    }
}

void payload_history_add_rows(struct payload_history *history, const struct columns *columns,
                              uint32_t first, uint32_t end)
{
    for (uint32_t row = first; row < end && history->cut_ns == INT64_MAX; row++) {
        int64_t time_ns = (int64_t)columns->columns[0].values[row];

        if (time_ns < history->query_from_ns)
            continue;
        history->last_ns = time_ns;
        if (history->cells.size / sizeof(struct payload_ties_cell) >= CELLS_MAX)
            history->cut_ns = time_ns;
        else
            add_row(history, columns, row);
    }
}

void payload_history_add(struct payload_history *history, const struct columns *columns)
{
    if (columns->count == 0 || columns->columns[0].kind != COLUMN_TIME)
        return;
    /* The conditions also match series that have further tags. */
    for (uint32_t row = 0; row < columns->rows && history->cut_ns == INT64_MAX; row++) {
        if (payload_history_tags_hash(columns, row) == history->tags_hash)
            payload_history_add_rows(history, columns, row, row + 1);
    }
}

void payload_history_rewind(struct payload_history *history)
{
    history->last_ns = 0;
    history->cut_ns = INT64_MAX;
    bytes_fini(&history->cells);
}

static void report_shared(const struct payload_history *history)
{
    char tags[256] = "";
    size_t size = 0;

    for (uint32_t i = 0; i < history->where_count && size < sizeof tags; i++)
        size += (size_t)snprintf(tags + size, sizeof tags - size, ",%s=%s", history->where[i].name,
                                 history->where[i].value);
    shared_count++;
    log_every(SHARED_LOG_EVERY_MS, LOG_WARN,
              "mqtt: the series %s%s of database %s is also written through another node, so "
              "values with equal timestamps may have replaced each other. This node now stores "
              "its rows less than a millisecond later. Give each device its own series, for "
              "example with the rule key client_tag",
              history->table, tags, history->database);
}

uint64_t payload_history_shared_count(void)
{
    return shared_count;
}

enum err payload_history_end(struct payload_history *history, bool is_whole)
{
    int64_t end_ns = history->needed_ns + PAYLOAD_TIES_SPAN_NS;
    struct payload_ties_range range = {
        .from_ns = history->from_ns,
        .rival = history->rival.time_ns != 0 ? &history->rival : NULL,
        .until_ns = history->cut_ns,
        .arrival_ns = history->arrival_ns,
        .is_old = !history->is_forgotten,
        .cells = (void *)history->cells.data,
        .count = (uint32_t)(history->cells.size / sizeof *range.cells)};

    if (history->cells.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the rows of a series");
    if (history->is_review) {
        if (payload_ties_review(&history->source, history->series, &range))
            report_shared(history);
        return ERR_OK;
    }
    if (history->query_to_ns == end_ns)
        range.until_ns = end_ns;
    else if (!is_whole)
        range.until_ns = history->last_ns;
    if (range.until_ns >= end_ns)
        return payload_ties_learn(&history->source, history->series, &range);
    /* A query that has looked back is first tried without the earlier rows. */
    if (history->query_from_ns == history->from_ns) {
        history->from_ns = history->needed_ns;
        history->query_to_ns = end_ns;
    }
    history->query_from_ns = history->from_ns;
    payload_history_rewind(history);
    return ERR_END;
}

enum err payload_history_guess(struct payload_history *history)
{
    struct payload_ties_cell taken = {.time_ns = history->needed_ns};
    /* Timestamps usually rise, so an earlier source has not seen those after this one. */
    struct payload_ties_range range = {
        .from_ns = taken.time_ns,
        .until_ns = history->is_forgotten ? taken.time_ns + PAYLOAD_TIES_SPAN_NS : INT64_MAX,
        .arrival_ns = history->arrival_ns,
        .cells = &taken,
        .count = history->is_forgotten || taken.time_ns <= history->source.since_ns,
        .is_guess = true};

    if (history->is_review) {
        range = (struct payload_ties_range){.arrival_ns = history->arrival_ns,
                                            .rival = &history->rival};
        (void)payload_ties_review(&history->source, history->series, &range);
        return ERR_OK;
    }
    return payload_ties_learn(&history->source, history->series, &range);
}

/* ---- Blocking ------------------------------------------------------------------------------ */

static enum err read_all(struct payload_history *history, payload_history_read_fn read, void *ctx)
{
    enum err err;

    do {
        const struct columns *columns = NULL;
        struct query query;

        payload_history_query(history, &query);
        query.limit = query.to_ns == INT64_MAX ? ROWS_MAX : 0;
        err = read(ctx, &query, &columns);
        if (err != ERR_OK && !payload_history_finds_none(err))
            return payload_history_guess(history);
        if (err == ERR_OK)
            payload_history_add(history, columns);
        err = payload_history_end(history,
                                  err != ERR_OK || query.limit == 0 || columns->rows < query.limit);
    } while (err == ERR_END);
    return err;
}

enum err payload_history_place(struct payload_ties_source *source,
                               const struct payload_history_row *row, payload_history_read_fn read,
                               void *ctx)
{
    enum err err = ERR_OK;

    while (err == ERR_OK && payload_ties_concern(row->payload, row->at)) {
        enum payload_ties_verdict verdict = payload_ties_place(
            source, payload_ties_series(row->database, row->line), row->arrival_ns, row->line);
        struct payload_history *history;

        if (verdict == PAYLOAD_TIES_PLACED)
            break;
        history = payload_history_new(source, row, verdict);
        err = history != NULL ? read_all(history, read, ctx)
                              : err_set(ERR_NO_MEMORY, "no memory to read a series");
        payload_history_free(history);
    }
    return err;
}
