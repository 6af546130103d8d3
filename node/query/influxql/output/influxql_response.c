#include "node/query/influxql/output/influxql_response.h"

#include <stdarg.h>
#include <stdio.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/codec/column_string.h"

void influxql_response_fini(struct influxql_response *response)
{
    if (response->own != NULL && response->style.form->fini != NULL)
        response->style.form->fini(response);
    response->own = NULL;
}

void influxql_response_series(struct influxql_response *response,
                              const struct influxql_series *series)
{
    response->column_count = 0;
    while (series->columns[response->column_count] != NULL)
        response->column_count++;
    response->style.form->series(response, series);
    response->series++;
}

int32_t influxql_response_offset_s(const struct influxql_response *response,
                                   const struct influxql_run *run, int64_t time_ns)
{
    if (run->zone == NULL || response->style.epoch_ns != 0)
        return 0;
    return time_zone_offset_s(run->zone, floor_divide(time_ns, NS_PER_S));
}

void influxql_response_cells(const struct influxql_response *response,
                             const struct influxql_run *run, uint32_t row)
{
    run->cells[0] = (struct influxql_cell){
        .type = INFLUXQL_CELL_TIME,
        .offset_s = influxql_response_offset_s(response, run, run->times_ns[row]),
        .bits = (uint64_t)run->times_ns[row]};
    for (uint32_t i = 1; i < response->column_count; i++) {
        const struct points *points = &run->values[run->terms[i - 1]];
        struct influxql_cell *cell = &run->cells[i];
        uint64_t bits = points->bits[row];

        cell->type = points->present[row] ? points_type(points->type, points->present[row])
                                          : INFLUXQL_CELL_NULL;
        if (cell->type != FIELD_STRING)
            cell->bits = bits;
        else if (column_string_size(bits) == 0)
            cell->text = (struct slice){"", 0};
        else
            cell->text =
                (struct slice){points->text + column_string_offset(bits), column_string_size(bits)};
    }
}

uint32_t influxql_response_run(struct influxql_response *response, const struct influxql_run *run,
                               uint32_t first)
{
    const struct influxql_form *form = response->style.form;
    uint32_t next = form->run != NULL ? form->run(response, run, first) : first;

    if (next > first)
        return next;
    influxql_response_cells(response, run, first);
    influxql_response_row(response, run->cells);
    return first + 1;
}

void influxql_response_warn(struct influxql_response *response, const char *format, ...)
{
    va_list args;
    char *text;

    if (response->warning_count == INFLUXQL_WARNINGS_MAX)
        return;
    text = response->warnings[response->warning_count];
    va_start(args, format);
    (void)vsnprintf(text, ERR_DETAIL_MAX, format, args);
    va_end(args);
    for (uint32_t i = 0; i < response->warning_count; i++) {
        if (strcmp(response->warnings[i], text) == 0)
            return;
    }
    response->warning_count++;
}

void influxql_response_result(struct influxql_response *response, enum err code, const char *error)
{
    response->style.form->result(response, code, error);
    response->results++;
    response->series = 0;
    response->warning_count = 0;
    response->is_short = false;
}

void influxql_response_end(struct influxql_response *response)
{
    response->style.form->end(response);
}
