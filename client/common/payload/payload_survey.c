#include "client/common/payload/payload_survey.h"

#include <stdlib.h>

#include "storage/base/check.h"

enum {
    ROWS_MAX = 1 << 16,
    BYTES_MAX = 8 * 1024 * 1024, /* Of all surveys. Their buffers may be twice as large. */
};

struct value {
    uint64_t series; /* See payload_history_tags_hash(). */
    struct payload_ties_cell cell;
};

static uint64_t table_of(const struct payload_history *history)
{
    return payload_history_hash(history->database, slice_from_text(history->table));
}

static bool may_serve(const struct payload_history *history)
{
    return !history->is_forgotten && !history->is_review && history->query_to_ns == INT64_MAX;
}

static struct payload_survey *find(struct payload_surveys *all,
                                   const struct payload_history *history)
{
    uint64_t table = table_of(history);

    for (struct payload_survey *each = all->of; each < all->of + PAYLOAD_SURVEYS_MAX; each++) {
        if (each->source == history->source.number && each->table == table)
            return each;
    }
    return NULL;
}

static void clear(struct payload_survey *survey)
{
    bytes_fini(&survey->values);
    *survey = (struct payload_survey){0};
}

void payload_surveys_expire(struct payload_surveys *all, uint64_t now_ms)
{
    for (struct payload_survey *each = all->of; each < all->of + PAYLOAD_SURVEYS_MAX; each++) {
        if (each->source != 0 && each->state != PAYLOAD_SURVEY_RUNNING &&
            each->expires_ms <= now_ms)
            clear(each);
    }
}

/* ---- Serving reads -------------------------------------------------------------------------- */

static size_t first_of(const struct value *values, size_t count, uint64_t series)
{
    size_t low = 0;

    while (low < count) {
        size_t middle = (low + count) / 2;

        if (values[middle].series < series)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

bool payload_surveys_serve(struct payload_surveys *all, struct payload_history *history)
{
    const struct payload_survey *survey = may_serve(history) ? find(all, history) : NULL;
    struct payload_ties_range range = {
        .until_ns = INT64_MAX, .arrival_ns = history->arrival_ns, .is_old = true};
    const struct value *values;
    struct bytes cells = {0};
    uint64_t series = history->tags_hash;
    bool is_served;
    size_t count;

    if (survey == NULL || survey->state != PAYLOAD_SURVEY_READY ||
        history->from_ns < survey->from_ns)
        return false;
    values = (const void *)survey->values.data;
    count = survey->values.size / sizeof *values;
    for (size_t i = first_of(values, count, series); i < count && values[i].series == series; i++)
        bytes_put(&cells, &values[i].cell, sizeof values[i].cell);
    range.from_ns = survey->from_ns;
    range.cells = (void *)cells.data;
    range.count = (uint32_t)(cells.size / sizeof *range.cells);
    is_served = !cells.failed && range.count <= PAYLOAD_TIES_GROUP_MAX &&
                payload_ties_learn(&history->source, history->series, &range) == ERR_OK;
    bytes_fini(&cells);
    return is_served;
}

/* ---- Surveying ----------------------------------------------------------------------------- */

/* Replace the entry with the fewest reads, so that devices with one series displace each other. */
static struct payload_survey *add(struct payload_surveys *all,
                                  const struct payload_history *history, uint64_t now_ms)
{
    struct payload_survey *least = NULL;

    for (struct payload_survey *each = all->of; each < all->of + PAYLOAD_SURVEYS_MAX; each++) {
        if (each->state != PAYLOAD_SURVEY_RUNNING && (least == NULL || each->reads < least->reads))
            least = each;
    }
    if (least == NULL)
        return NULL;
    clear(least);
    least->source = history->source.number;
    least->table = table_of(history);
    least->expires_ms = now_ms + PAYLOAD_SURVEY_MS;
    return least;
}

struct payload_survey *payload_surveys_count(struct payload_surveys *all,
                                             const struct payload_history *history, uint64_t now_ms)
{
    struct payload_survey *survey;
    size_t bytes = 0;

    if (!may_serve(history))
        return NULL;
    if ((survey = find(all, history)) == NULL && (survey = add(all, history, now_ms)) == NULL)
        return NULL;
    CHECK(survey->state != PAYLOAD_SURVEY_RUNNING);
    if (++survey->reads <= (uint64_t)PAYLOAD_SURVEY_AFTER << survey->attempts ||
        survey->state == PAYLOAD_SURVEY_FAILED)
        return NULL;
    bytes_fini(&survey->values);
    for (const struct payload_survey *each = all->of; each < all->of + PAYLOAD_SURVEYS_MAX; each++)
        bytes += each->state == PAYLOAD_SURVEY_RUNNING ? each->bytes_max : each->values.size;
    survey->bytes_max = (BYTES_MAX - bytes) / 2;
    survey->state = PAYLOAD_SURVEY_RUNNING;
    survey->attempts++;
    survey->expires_ms = now_ms + PAYLOAD_SURVEY_MS;
    survey->from_ns = history->from_ns;
    survey->rows = 0;
    return survey;
}

void payload_survey_query(const struct payload_history *history, struct query *ret_query)
{
    payload_history_query(history, ret_query);
    ret_query->where_count = 0;
    ret_query->from_ns = history->from_ns;
    ret_query->limit = ROWS_MAX;
}

void payload_survey_add(struct payload_survey *survey, const struct columns *columns)
{
    const struct column *first = columns->columns;

    if (columns->count == 0 || first->kind != COLUMN_TIME)
        return;
    survey->rows += columns->rows;
    for (uint32_t row = 0; row < columns->rows && survey->rows < ROWS_MAX; row++) {
        struct value value = {.series = payload_history_tags_hash(columns, row)};

        for (const struct column *column = first; column < first + columns->count; column++) {
            if (column->kind != COLUMN_FIELD || !column->present[row])
                continue;
            value.cell = payload_history_cell(column, row, (int64_t)first->values[row]);
            if (survey->values.size + sizeof value <= survey->bytes_max)
                bytes_put(&survey->values, &value, sizeof value);
            else
                survey->rows = ROWS_MAX;
        }
    }
}

static int compare_values(const void *left, const void *right)
{
    const struct value *a = left, *b = right;

    return a->series < b->series ? -1 : a->series > b->series;
}

void payload_survey_end(struct payload_survey *survey, bool is_whole)
{
    CHECK(survey->state == PAYLOAD_SURVEY_RUNNING);
    is_whole = is_whole && survey->rows < ROWS_MAX && !survey->values.failed;
    survey->state = is_whole ? PAYLOAD_SURVEY_READY : PAYLOAD_SURVEY_FAILED;
    if (!is_whole)
        bytes_fini(&survey->values);
    else if (survey->values.size > 0)
        qsort(survey->values.data, survey->values.size / sizeof(struct value), sizeof(struct value),
              compare_values);
}
