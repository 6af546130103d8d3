#include "storage/aggregate/aggregate_timed.h"

#include "storage/aggregate/aggregate_order.h"

static bool wins(enum query_agg agg, enum field_type type, const struct aggregate_cell *cell,
                 uint64_t bits, int64_t time_ns)
{
    if (agg == QUERY_MIN || agg == QUERY_MAX) {
        if (aggregate_order_better(agg, type, bits, cell->as.bits))
            return true;
        return time_ns < cell->time_ns && !aggregate_order_better(agg, type, cell->as.bits, bits);
    }
    if (time_ns != cell->time_ns)
        return (time_ns < cell->time_ns) == (agg == QUERY_FIRST);
    return aggregate_order_better(type == FIELD_BOOL && agg == QUERY_FIRST ? QUERY_MIN : QUERY_MAX,
                                  type, bits, cell->as.bits);
}

void aggregate_timed_offer(enum query_agg agg, enum field_type type, struct aggregate_cell *cell,
                           uint64_t bits, int64_t time_ns)
{
    if (cell->count == 0 || wins(agg, type, cell, bits, time_ns))
        *cell = (struct aggregate_cell){.count = 1, .time_ns = time_ns, .as.bits = bits};
}

/* The one row that can win, of a run in which all have a value. */
static uint32_t best_row(enum query_agg agg, enum field_type type, const struct aggregate_run *run,
                         const uint64_t *bits)
{
    uint32_t row = run->start;
    uint64_t extreme;

    if (agg == QUERY_FIRST || agg == QUERY_LAST)
        return agg == QUERY_FIRST ? row : row + run->rows - 1;
    extreme = aggregate_cell_extreme(agg, type, bits + row, run->rows);
    while (bits[row] != extreme)
        row++;
    return row;
}

void aggregate_timed_add(enum query_agg agg, enum field_type type, struct aggregate_cell *cells,
                         const struct aggregate_run *runs, uint32_t run_count,
                         const struct aggregate_column *column)
{
    for (uint32_t i = 0; i < run_count; i++) {
        uint32_t row = runs[i].start, end = row + runs[i].rows;

        if (column->present == NULL) {
            row = best_row(agg, type, &runs[i], column->bits);
            end = row + 1;
        }
        for (; row < end; row++)
            if (column->present == NULL || column->present[row])
                aggregate_timed_offer(agg, type, &cells[runs[i].cell], column->bits[row],
                                      column->times_ns[row]);
    }
}
