#include "client/cli/data/cli_result.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/query_first.h"
#include "storage/base/clk.h"
#include "storage/text/zone.h"

#define TIME_MAX INT64_C(7258118400000000000) /* The year 2200. Its negative is 1740. */

/* ---- Windows of a zone --------------------------------------------------------------------- */

/* A sum of integers that exceeds 64 bits is returned as a float. The column must then be a float in
 * all windows. */
static void widen_like(struct columns *columns, const struct column *other)
{
    for (uint32_t i = 0; i < columns->count && other->type == FIELD_FLOAT; i++) {
        struct column *column = &columns->columns[i];

        if (column->kind != COLUMN_FIELD || strcmp(column->name, other->name) != 0 ||
            (column->type != FIELD_INT && column->type != FIELD_UINT))
            continue;
        for (uint32_t row = 0; row < columns->rows; row++) {
            uint64_t bits = column->values[row];
            double number = column->type == FIELD_INT ? (double)(int64_t)bits : (double)bits;

            memcpy(&column->values[row], &number, sizeof number);
        }
        column->type = FIELD_FLOAT;
    }
}

static enum err add_time(struct columns *columns, int64_t time_ns)
{
    uint32_t at = 0;
    enum err err = columns_column(columns, (struct slice){"time", 4}, COLUMN_TIME, FIELD_INT, &at);

    for (uint32_t row = 0; err == ERR_OK && row < columns->rows; row++) {
        columns->columns[at].present[row] = 1;
        columns->columns[at].values[row] = (uint64_t)time_ns;
    }
    return err;
}

struct stretch {
    int64_t from_ns, to_ns;
    bool utc; /* It is a run of windows that match those of UTC, not a single window. */
};

static enum err fetch_stretch(struct query_requester *requester, const struct query *query,
                              struct stretch stretch, struct millrace_result *result)
{
    struct millrace_result response = {0};
    struct query part = *query;
    enum err err;

    part.from_ns = stretch.from_ns > query->from_ns ? stretch.from_ns : query->from_ns;
    part.to_ns = stretch.to_ns < query->to_ns ? stretch.to_ns : query->to_ns;
    part.every_ns = stretch.utc ? query->every_ns : 0;
    part.origin_ns = stretch.utc ? query->origin_ns : 0;
    if (part.from_ns >= part.to_ns)
        return ERR_OK;
    err = query_first(requester, &part, false, &response);
    if (err == ERR_OK && !stretch.utc)
        err = add_time(&response.columns, stretch.from_ns);
    for (uint32_t i = 0; query->agg == QUERY_SUM && i < response.columns.count; i++)
        widen_like(&result->columns, &response.columns.columns[i]);
    for (uint32_t i = 0; query->agg == QUERY_SUM && i < result->columns.count; i++)
        widen_like(&response.columns, &result->columns.columns[i]);
    if (err == ERR_OK)
        err = result_append(result, &response);
    result_fini(&response);
    return err;
}

/* Request the zone's windows. `used` lists the UTC windows that have rows, and only windows that
 * overlap those are requested. Consecutive windows that match those of UTC share one request. */
static enum err fetch_windows(struct query_requester *requester, const struct query *query,
                              struct windows windows, const struct millrace_result *used,
                              struct millrace_result *result)
{
    struct stretch open = {INT64_MIN, INT64_MIN, false};
    int64_t every_ns = query->every_ns;
    enum err err = ERR_OK;

    if (used->row_count == 0)
        return ERR_OK;
    windows.zone = zone_rules();
    windows.splits_at_jumps = true;
    for (uint32_t row = 0; row < used->row_count && err == ERR_OK; row++) {
        int64_t time_ns = result_time_ns(used, row), start_ns;

        if (time_ns < -TIME_MAX || time_ns > TIME_MAX || every_ns > CLI_RESULT_WIDTH_MAX)
            return err_set(ERR_LIMIT,
                           "calendar windows and windows in a time zone must be at most ten years "
                           "wide and lie between 1740 and 2200: narrow --every, --from or --to");
        start_ns = time_ns <= open.to_ns ? open.to_ns : windows_start(&windows, time_ns);
        for (; start_ns < time_ns + every_ns && err == ERR_OK; start_ns = open.to_ns) {
            int64_t next_ns = windows_next(&windows, start_ns);
            bool utc = windows.months == 0 && start_ns == time_ns && next_ns == time_ns + every_ns;

            if (!utc || !open.utc) {
                err = fetch_stretch(requester, query, open, result);
                open = (struct stretch){.from_ns = start_ns, .utc = utc};
            }
            open.to_ns = next_ns;
        }
    }
    return err == ERR_OK ? fetch_stretch(requester, query, open, result) : err;
}

/* First count the rows in UTC windows, so that empty periods cost no requests. */
static enum err fetch_zoned(struct query_requester *requester, const struct query *query,
                            const struct cli_result_options *options,
                            struct millrace_result *result)
{
    struct millrace_result used = {0};
    struct query other = *query;
    bool descending = options->descending;
    enum err err;

    other.agg = QUERY_COUNT;
    other.group_count = 0;
    other.limit = 0;
    err = query_fetch(requester, &other, &used);
    result->stale_ms = used.stale_ms;
    other = *query;
    other.limit = descending ? 0 : query->limit;
    if (err == ERR_OK)
        err = fetch_windows(requester, &other, options->window, &used, result);
    if (err == ERR_TIMEOUT && used.row_count > 0)
        err =
            err_wrap(err, "%u windows in a time zone require a longer --timeout or a shorter range",
                     used.row_count);
    result_fini(&used);
    if (err == ERR_OK)
        err = result_order(result, query->fields, query->field_count, 0);
    if (err == ERR_OK)
        result_cut(result, descending, query->limit);
    return err;
}

/* ---- Aggregates side by side --------------------------------------------------------------- */

static enum err fetch_one(struct query_requester *requester, struct millrace_query from,
                          const char *item, const struct cli_result_options *options,
                          struct millrace_result *result)
{
    const char *colon = strchr(item, ':'), *field = colon ? colon + 1 : NULL;
    struct query *query = NULL;
    char name[48];
    enum err err;

    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(item, ":"), item);
    from.agg = name;
    if (field != NULL) {
        from.fields = &field;
        from.field_count = 1;
    }
    err = query_make(requester->m, &from, &query);
    if (err != ERR_OK)
        return err;
    query->origin_ns = options->window.months == 0 ? options->window.offset_ns : 0;
    if ((options->zoned || options->window.months > 0) && query->every_ns > 0 &&
        query->agg != QUERY_RAW)
        err = fetch_zoned(requester, query, options, result);
    else
        err = query_first(requester, query, options->descending, result);
    free(query);
    return err;
}

/* Prefix the fields of `part` with their aggregate's name, and reserve their columns in
 * `result`. */
static enum err name_fields(struct millrace_result *part, const char *item,
                            struct millrace_result *result)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < part->columns.count && err == ERR_OK; i++) {
        struct column *column = &part->columns.columns[part->order[i]];
        uint32_t at;
        char *name;

        if (column->kind != COLUMN_FIELD)
            continue;
        if (asprintf(&name, "%.*s_%s", (int)strcspn(item, ":"), item, column->name) < 0)
            return err_set(ERR_NO_MEMORY, "the name of a column");
        free(column->name);
        column->name = name;
        err = columns_column(&result->columns, (struct slice){name, strlen(name)}, COLUMN_FIELD,
                             column->type, &at);
    }
    return err;
}

static enum err fetch_each(struct query_requester *requester, const struct millrace_query *query,
                           const struct cli_result_options *options, struct millrace_result *result)
{
    const char *fields[COLUMNS_MAX];
    size_t count = 0;
    enum err err = ERR_OK;

    for (size_t i = 0; i < options->aggregates.count && err == ERR_OK; i++) {
        struct millrace_result part = {0};

        err = fetch_one(requester, *query, options->aggregates.items[i], options, &part);
        if (err == ERR_OK)
            err = name_fields(&part, options->aggregates.items[i], result);
        if (err == ERR_OK)
            err = result_append(result, &part);
        result_fini(&part);
    }
    for (uint32_t i = 0; i < result->columns.count; i++)
        if (result->columns.columns[i].kind == COLUMN_FIELD)
            fields[count++] = result->columns.columns[i].name;
    if (err == ERR_OK)
        err = result_order(result, count > 0 ? fields : NULL, count, 0);
    if (err != ERR_OK)
        return err;
    result_fold(result);
    result_cut(result, options->descending, query->limit);
    return ERR_OK;
}

enum millrace_code cli_result(struct millrace *m, const struct millrace_query *query,
                              const struct cli_result_options *options,
                              struct millrace_result **ret_result)
{
    const char *first = options->aggregates.count > 0 ? options->aggregates.items[0] : "none";
    struct query_requester requester = {.m = m, .timeout_ms = query->timeout_ms};
    struct millrace_result *result = calloc(1, sizeof *result);
    enum err err;

    if (result == NULL)
        return client_fail(m, err_set(ERR_NO_MEMORY, "a result"));
    if (options->aggregates.count > 1 || strchr(first, ':') != NULL)
        err = fetch_each(&requester, query, options, result);
    else
        err = fetch_one(&requester, *query, first, options, result);
    if (err != ERR_OK) {
        millrace_result_free(result);
        return client_fail(m, err);
    }
    *ret_result = result;
    return MILLRACE_OK;
}
