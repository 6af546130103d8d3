/*
 * aggregate_timed.h - cells of min, max, first and last that know the time of their row: what
 * query->times asks for, with its rules for ties. Private to this folder.
 *
 * Such a cell has the members and the bytes of one for QUERY_FIRST. Strings need nothing of this.
 *
 * Thread   Any; nothing is shared.
 */
#ifndef STORAGE_AGGREGATE_AGGREGATE_TIMED_H
#define STORAGE_AGGREGATE_AGGREGATE_TIMED_H

#include "storage/aggregate/aggregate_cell.h"

/** Offer a value to a cell. Its count is 1 from then on. */
void aggregate_timed_offer(enum query_agg agg, enum field_type type, struct aggregate_cell *cell,
                           uint64_t bits, int64_t time_ns);

/** As aggregate_cell_add(). The times of each run ascend. */
void aggregate_timed_add(enum query_agg agg, enum field_type type, struct aggregate_cell *cells,
                         const struct aggregate_run *runs, uint32_t run_count,
                         const struct aggregate_column *column);

#endif
