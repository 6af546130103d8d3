#include "storage/aggregate/aggregate_cell.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "storage/aggregate/aggregate_order.h"
#include "storage/codec/column_int.h"

enum { SHORT_RUN = 256 };

/* ---- Rules of types ------------------------------------------------------------------------ */

bool aggregate_cell_takes(enum query_agg agg, enum field_type type)
{
    bool summed = agg == QUERY_SUM || agg == QUERY_MEAN;
    bool ordered = agg == QUERY_MIN || agg == QUERY_MAX;

    if (type == FIELD_STRING)
        return !summed && !ordered;
    return type != FIELD_BOOL || !summed;
}

enum field_type aggregate_cell_type(enum query_agg agg, enum field_type type, bool exact)
{
    if (agg == QUERY_COUNT)
        return FIELD_UINT;
    if (agg == QUERY_MEAN || (agg == QUERY_SUM && !exact))
        return FIELD_FLOAT;
    return type;
}

bool aggregate_cell_is_exact(enum query_agg agg, enum field_type type,
                             const struct aggregate_cell *cell)
{
    if (agg != QUERY_SUM || cell->count == 0)
        return true;
    if (type == FIELD_INT)
        return int128_fits_int64(cell->as.sum);
    if (type == FIELD_UINT)
        return int128_high(cell->as.sum) == 0;
    return true;
}

static double sum_as_float(enum field_type type, const struct aggregate_cell *cell)
{
    struct aggregate_sum sum = {cell->as.sum, cell->bins};

    return type == FIELD_FLOAT ? aggregate_sum_value(&sum) : int128_to_double(cell->as.sum);
}

uint64_t aggregate_cell_bits(enum query_agg agg, enum field_type type, bool exact,
                             const struct aggregate_cell *cell)
{
    switch (agg) {
    case QUERY_COUNT:
        return cell->count;
    case QUERY_MEAN:
        return float_to_bits(sum_as_float(type, cell) / (double)cell->count);
    case QUERY_SUM:
        if (type == FIELD_FLOAT || !exact)
            return float_to_bits(sum_as_float(type, cell));
        return int128_low(cell->as.sum);
    default:
        return cell->as.bits;
    }
}

/* ---- Sums of a run ------------------------------------------------------------------------- */

/* Eight bytes of 0 or 1 are added at a time: their sum is the top byte of the product. */
static uint64_t count_present(const uint8_t *present, uint32_t rows)
{
    uint64_t count = 0;
    uint32_t i = 0;

    for (; i + 8 <= rows; i += 8) {
        uint64_t eight;

        memcpy(&eight, present + i, sizeof eight);
        count += (eight * 0x0101010101010101) >> 56;
    }
    for (; i < rows; i++)
        count += present[i];
    return count;
}

/* Both halves are added up separately, so neither sum overflows 64 bits within 2^31 rows. */
static struct int128 sum_integers(const uint64_t *bits, uint32_t rows, bool has_sign)
{
    uint64_t low = 0, high = 0, negative = 0;

    for (uint32_t i = 0; i < rows; i++) {
        low += bits[i] & 0xffffffff;
        high += bits[i] >> 32;
        negative += bits[i] >> 63;
    }
    /* Each negative number was added as an unsigned one, which is 2^64 too much. */
    return int128_add(int128_of_words(has_sign ? -negative : 0, low),
                      int128_of_words(high >> 32, high << 32));
}

/* ---- Minima of a run ----------------------------------------------------------------------- */

/* The minimum or maximum of a run in which all rows have a value. The compiler turns each choice
 * into one instruction. NaNs lose every comparison, so if all are NaNs, the result is an
 * infinity. */
static double extreme_of_floats(const uint64_t *bits, uint32_t rows, bool want_min)
{
    /* Eight results that do not depend on each other, so that the CPU need not wait. */
    double lanes[SIMD_LANES], found = want_min ? INFINITY : -INFINITY;
    uint32_t i = 0;

    if (rows < 2 * SIMD_LANES) { /* For few rows, combining eight results takes longer. */
        for (; i < rows; i++) {
            double value = float_from_bits(bits[i]);
            found = (want_min ? value < found : value > found) ? value : found;
        }
        return found;
    }
    for (uint32_t lane = 0; lane < SIMD_LANES; lane++)
        lanes[lane] = found;
    if (want_min) {
        for (; i + SIMD_LANES <= rows; i += SIMD_LANES) {
            for (uint32_t lane = 0; lane < SIMD_LANES; lane++) {
                double value = float_from_bits(bits[i + lane]);
                lanes[lane] = value < lanes[lane] ? value : lanes[lane];
            }
        }
    } else {
        for (; i + SIMD_LANES <= rows; i += SIMD_LANES) {
            for (uint32_t lane = 0; lane < SIMD_LANES; lane++) {
                double value = float_from_bits(bits[i + lane]);
                lanes[lane] = value > lanes[lane] ? value : lanes[lane];
            }
        }
    }
    for (; i < rows; i++) {
        double value = float_from_bits(bits[i]);
        lanes[0] = (want_min ? value < lanes[0] : value > lanes[0]) ? value : lanes[0];
    }
    for (uint32_t lane = 0; lane < SIMD_LANES; lane++)
        found = (want_min ? lanes[lane] < found : lanes[lane] > found) ? lanes[lane] : found;
    return found;
}

/* The minimum or maximum of a run of integers. With `flip`, signed ones compare as unsigned. */
static uint64_t extreme_of_integers(const uint64_t *bits, uint32_t rows, uint64_t flip,
                                    bool want_min)
{
    uint64_t found = want_min ? UINT64_MAX : 0;

    if (want_min) {
        for (uint32_t i = 0; i < rows; i++)
            found = (bits[i] ^ flip) < found ? bits[i] ^ flip : found;
    } else {
        for (uint32_t i = 0; i < rows; i++)
            found = (bits[i] ^ flip) > found ? bits[i] ^ flip : found;
    }
    return found ^ flip;
}

/* `present` is NULL if all rows have a value. At least one has. */
static uint64_t extreme_of_run(enum query_agg agg, enum field_type type, const uint8_t *present,
                               const uint64_t *bits, uint32_t rows)
{
    uint64_t best = 0;
    bool found = false;

    if (type == FIELD_FLOAT && present == NULL) {
        double extreme = extreme_of_floats(bits, rows, agg == QUERY_MIN);

        if (!isinf(extreme) && extreme != 0)
            return float_to_bits(extreme);
        /* There may be only NaNs, or zeros of both signs: the slow loop below decides. */
    }
    if (type != FIELD_FLOAT && present == NULL)
        return extreme_of_integers(bits, rows, aggregate_order(type, 0), agg == QUERY_MIN);
    for (uint32_t i = 0; i < rows; i++) {
        if ((present == NULL || present[i]) &&
            (!found || aggregate_order_better(agg, type, bits[i], best))) {
            best = bits[i];
            found = true;
        }
    }
    return best;
}

uint64_t aggregate_cell_extreme(enum query_agg agg, enum field_type type, const uint64_t *bits,
                                uint32_t count)
{
    return extreme_of_run(agg, type, NULL, bits, count);
}

struct int128 aggregate_cell_sum(enum field_type type, const uint64_t *bits, uint32_t count)
{
    return sum_integers(bits, count, type == FIELD_INT);
}

/* ---- Combining ----------------------------------------------------------------------------- */

/* Whether `from` replaces `into` as first or last value. */
static bool is_nearer(enum query_agg agg, enum field_type type, const struct aggregate_cell *from,
                      const struct aggregate_cell *into)
{
    if (from->time_ns != into->time_ns)
        return (from->time_ns < into->time_ns) == (agg == QUERY_FIRST);
    if (type == FIELD_STRING)
        return slice_compare(from->as.text, into->as.text) > 0;
    return from->as.bits > into->as.bits;
}

static enum err replace(enum field_type type, struct aggregate_cell *into,
                        const struct aggregate_cell *from, uint64_t *memory)
{
    if (type == FIELD_STRING) {
        size_t old = into->count > 0 ? into->as.text.size : 0;
        char *text = malloc(from->as.text.size + 1);

        if (text == NULL)
            return err_set(ERR_NO_MEMORY, "aggregate: no memory for a string of %zu bytes",
                           from->as.text.size);
        memcpy(text, from->as.text.data, from->as.text.size);
        if (into->count > 0)
            free((char *)(uintptr_t)into->as.text.data);
        into->as.text = (struct slice){text, from->as.text.size};
        *memory = *memory - old + from->as.text.size;
    } else {
        into->as.bits = from->as.bits;
    }
    into->time_ns = from->time_ns;
    return ERR_OK;
}

static enum err add_sum(enum field_type type, struct aggregate_cell *into,
                        const struct aggregate_cell *from, uint64_t *memory)
{
    struct aggregate_sum sum = {into->as.sum, into->bins};
    const struct aggregate_sum more = {from->as.sum, from->bins};
    enum err err;

    if (type != FIELD_FLOAT) {
        if (int128_add_overflows(&into->as.sum, from->as.sum))
            return err_set(ERR_INVALID, "aggregate: a sum of integers overflows 128 bits");
        return ERR_OK;
    }
    err = aggregate_sum_combine(&sum, &more, memory);
    into->as.sum = sum.decimals;
    into->bins = sum.bins;
    return err;
}

enum err aggregate_cell_combine(enum query_agg agg, enum field_type type,
                                struct aggregate_cell *into, const struct aggregate_cell *from,
                                uint64_t *memory)
{
    enum err err = ERR_OK;
    uint64_t count;

    if (from->count == 0)
        return ERR_OK;
    if (__builtin_add_overflow(into->count, from->count, &count))
        return err_set(ERR_INVALID, "aggregate: a count overflows 64 bits");

    switch (agg) {
    case QUERY_SUM:
    case QUERY_MEAN:
        err = add_sum(type, into, from, memory);
        break;
    case QUERY_MIN:
    case QUERY_MAX:
        if (into->count == 0 || aggregate_order_better(agg, type, from->as.bits, into->as.bits))
            into->as.bits = from->as.bits;
        break;
    case QUERY_FIRST:
    case QUERY_LAST:
        if (into->count == 0 || is_nearer(agg, type, from, into))
            err = replace(type, into, from, memory);
        break;
    default:
        break;
    }
    if (err == ERR_OK)
        into->count = count;
    return err;
}

/* ---- Adding runs --------------------------------------------------------------------------- */

static enum err pick_of_run(enum query_agg agg, enum field_type type, struct aggregate_cell *into,
                            const struct aggregate_run *run, const struct aggregate_column *column,
                            uint64_t *memory)
{
    const uint8_t *present = column->present;
    struct aggregate_cell cell = {.count = 1};
    uint32_t at = agg == QUERY_FIRST ? run->start : run->start + run->rows - 1;

    while (present != NULL && !present[at])
        at = agg == QUERY_FIRST ? at + 1 : at - 1;
    cell.time_ns = column->times_ns[at];
    if (type == FIELD_STRING) {
        cell.as.text.data = column->text + (uint32_t)column->bits[at];
        cell.as.text.size = (size_t)(column->bits[at] >> 32);
    } else {
        cell.as.bits = column->bits[at];
    }
    if (into->count > 0 && !is_nearer(agg, type, &cell, into))
        return ERR_OK;
    return replace(type, into, &cell, memory);
}

/* Rows without a value have the bits of 0.0, which changes no sum. */
static enum err add_floats(struct aggregate_cell *into, const uint64_t *bits, uint32_t rows,
                           uint64_t *memory)
{
    struct aggregate_sum sum = {into->as.sum, into->bins};
    enum err err = aggregate_sum_add(&sum, bits, rows, memory);

    into->as.sum = sum.decimals;
    into->bins = sum.bins;
    return err;
}

static enum err add_run(enum query_agg agg, enum field_type type, struct aggregate_cell *into,
                        const struct aggregate_run *run, const struct aggregate_column *column,
                        uint64_t *memory)
{
    const uint64_t *bits = agg == QUERY_COUNT ? NULL : column->bits + run->start;
    const uint8_t *present = column->present == NULL ? NULL : column->present + run->start;
    uint64_t count = present == NULL ? run->rows : count_present(present, run->rows);
    enum err err = ERR_OK;

    if (count == 0)
        return ERR_OK;
    switch (agg) {
    case QUERY_SUM:
    case QUERY_MEAN: /* An empty cell is all zeros, so there is nothing to set first. */
        if (type == FIELD_FLOAT)
            err = add_floats(into, bits, run->rows, memory);
        else
            into->as.sum =
                int128_add(into->as.sum, sum_integers(bits, run->rows, type == FIELD_INT));
        break;
    case QUERY_MIN:
    case QUERY_MAX: {
        uint64_t extreme =
            extreme_of_run(agg, type, count == run->rows ? NULL : present, bits, run->rows);

        if (into->count == 0 || aggregate_order_better(agg, type, extreme, into->as.bits))
            into->as.bits = extreme;
        break;
    }
    case QUERY_FIRST:
    case QUERY_LAST:
        err = pick_of_run(agg, type, into, run, column, memory);
        break;
    default: /* For QUERY_COUNT, the count is enough. */
        break;
    }
    into->count += count;
    return err;
}

/* For short runs of floats: a decimal is n / 10^form. The numbers n are computed for many rows at
 * once, then each run adds up its own. */
struct numbers {
    uint32_t start, end; /* Rows `start` to `end` - 1. */
    bool found;          /* All of them are decimals: numbers[i] / 10^form. */
    unsigned form;
    int64_t numbers[AGGREGATE_SUM_AT_ONCE];
};

/* Add a run that is within `numbers`. False: its values are no decimals of the same form. */
static bool add_numbers(struct aggregate_cell *into, const struct aggregate_run *run,
                        const struct numbers *numbers, const uint8_t *present)
{
    struct aggregate_sum total = {into->as.sum, into->bins};
    uint32_t first = run->start - numbers->start;
    int64_t sum = 0;

    if (!numbers->found)
        return false;
    for (uint32_t i = first; i < first + run->rows; i++)
        sum += numbers->numbers[i];
    aggregate_sum_add_decimals(&total, numbers->form, sum);
    into->as.sum = total.decimals;
    into->count += present == NULL ? run->rows : count_present(present + run->start, run->rows);
    return true;
}

/* Compute the numbers of the first run, and of the runs that follow it without a gap. */
static void find_numbers(const struct aggregate_run *runs, uint32_t run_count,
                         const struct aggregate_column *column, struct numbers *numbers)
{
    uint32_t end = runs[0].start + runs[0].rows;

    for (uint32_t i = 1; i < run_count && runs[i].start == end; i++) {
        if (end + runs[i].rows - runs[0].start > AGGREGATE_SUM_AT_ONCE)
            break;
        end += runs[i].rows;
    }
    numbers->start = runs[0].start;
    numbers->end = end;
    numbers->found = aggregate_sum_numbers(column->bits + numbers->start, end - numbers->start,
                                           &numbers->form, numbers->numbers);
}

static enum err add_float_runs(enum query_agg agg, struct aggregate_cell *cells,
                               const struct aggregate_run *runs, uint32_t run_count,
                               const struct aggregate_column *column, uint64_t *memory)
{
    struct numbers numbers;

    numbers.start = numbers.end = 0;
    numbers.found = false;
    for (uint32_t i = 0; i < run_count; i++) {
        const struct aggregate_run *run = &runs[i];
        struct aggregate_cell *cell = &cells[run->cell];
        enum err err;

        if (run->rows <= SHORT_RUN) {
            if (run->start < numbers.start || run->start + run->rows > numbers.end)
                find_numbers(run, run_count - i, column, &numbers);
            if (add_numbers(cell, run, &numbers, column->present))
                continue;
        }
        err = add_run(agg, FIELD_FLOAT, cell, run, column, memory);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* The outer aggregate of a subquery often gets one row of each series for a window. */
static inline void add_single_extreme(enum query_agg agg, enum field_type type,
                                      struct aggregate_cell *into, uint64_t bits)
{
    if (into->count++ == 0 || aggregate_order_better(agg, type, bits, into->as.bits))
        into->as.bits = bits;
}

enum err aggregate_cell_add(enum query_agg agg, enum field_type type, struct aggregate_cell *cells,
                            const struct aggregate_run *runs, uint32_t run_count,
                            const struct aggregate_column *column, uint64_t *memory)
{
    bool is_dense_extreme = (agg == QUERY_MIN || agg == QUERY_MAX) && column->present == NULL;

    if (type == FIELD_FLOAT && (agg == QUERY_SUM || agg == QUERY_MEAN) && run_count > 1)
        return add_float_runs(agg, cells, runs, run_count, column, memory);
    for (uint32_t i = 0; i < run_count; i++) {
        enum err err = ERR_OK;

        if (is_dense_extreme && runs[i].rows == 1)
            add_single_extreme(agg, type, &cells[runs[i].cell], column->bits[runs[i].start]);
        else
            err = add_run(agg, type, &cells[runs[i].cell], &runs[i], column, memory);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

void aggregate_cell_add_sums(struct aggregate_cell *cells, const struct simd_run *runs,
                             uint32_t run_count, int64_t unit, const struct column_int_sums *sums)
{
    uint16_t place = 0;
    int64_t so_far =
        0; /* The sum at `place`, where the last run ended and the next mostly begins. */

    for (uint32_t i = 0; i < run_count; i++) {
        struct aggregate_cell *cell = &cells[runs[i].into];
        int64_t sum = column_int_sum(sums, runs[i].last);

        if (runs[i].before != place)
            so_far = column_int_sum(sums, runs[i].before);
        cell->as.sum = int128_add(cell->as.sum, int128_product(sum - so_far, unit));
        cell->count += (uint32_t)(runs[i].end - runs[i].first);
        so_far = sum;
        place = runs[i].last;
    }
}

/* Inlined with `agg` and `type` as constants, so that the loop has no choice to make. */
static inline __attribute__((always_inline)) void
add_extremes(enum query_agg agg, enum field_type type, struct aggregate_cell *cells,
             const struct simd_run *runs, uint32_t run_count, const uint64_t *bits)
{
    for (uint32_t i = 0; i < run_count; i++) {
        struct aggregate_cell *cell = &cells[runs[i].into];
        uint64_t old = cell->as.bits;

        cell->as.bits =
            cell->count == 0 || aggregate_order_better(agg, type, bits[i], old) ? bits[i] : old;
        cell->count += (uint32_t)(runs[i].end - runs[i].first);
    }
}

void aggregate_cell_add_extremes(enum query_agg agg, enum field_type type,
                                 struct aggregate_cell *cells, const struct simd_run *runs,
                                 uint32_t run_count, const uint64_t *bits)
{
    if (type == FIELD_FLOAT && agg == QUERY_MIN)
        add_extremes(QUERY_MIN, FIELD_FLOAT, cells, runs, run_count, bits);
    else if (type == FIELD_FLOAT)
        add_extremes(QUERY_MAX, FIELD_FLOAT, cells, runs, run_count, bits);
    else
        add_extremes(agg, type, cells, runs, run_count, bits);
}

void aggregate_cell_fini(enum query_agg agg, enum field_type type, struct aggregate_cell *cell)
{
    if (type == FIELD_STRING && cell->count > 0 && (agg == QUERY_FIRST || agg == QUERY_LAST))
        free((char *)(uintptr_t)cell->as.text.data);
    if (type == FIELD_FLOAT && (agg == QUERY_SUM || agg == QUERY_MEAN))
        free(cell->bins);
}

/* ---- As bytes ------------------------------------------------------------------------------ */

void aggregate_cell_put(enum query_agg agg, enum field_type type, const struct aggregate_cell *cell,
                        struct bytes *out)
{
    bytes_put_varint(out, cell->count);
    if (agg == QUERY_COUNT)
        return;
    if (agg == QUERY_FIRST || agg == QUERY_LAST)
        bytes_put_u64(out, (uint64_t)cell->time_ns);
    if (agg == QUERY_SUM || agg == QUERY_MEAN) {
        const struct aggregate_sum sum = {cell->as.sum, cell->bins};

        if (type == FIELD_FLOAT)
            aggregate_sum_put(&sum, out);
        else
            bytes_put(out, &cell->as.sum, sizeof cell->as.sum);
    } else if (type == FIELD_STRING) {
        bytes_put_string(out, cell->as.text.data, cell->as.text.size);
    } else {
        bytes_put_u64(out, cell->as.bits);
    }
}

static void get_sum(enum field_type type, struct reader *reader, union aggregate_room *room,
                    struct aggregate_cell *cell)
{
    struct aggregate_sum sum = {0};
    const uint8_t *bytes;

    if (type == FIELD_FLOAT) {
        aggregate_sum_get(reader, room, &sum);
        cell->as.sum = sum.decimals;
        cell->bins = sum.bins;
        return;
    }
    bytes = reader_take(reader, sizeof cell->as.sum);
    if (bytes != NULL)
        memcpy(&cell->as.sum, bytes, sizeof cell->as.sum);
}

void aggregate_cell_get(enum query_agg agg, enum field_type type, struct reader *reader,
                        union aggregate_room *room, struct aggregate_cell *ret_cell)
{
    struct aggregate_cell cell = {.count = reader_varint(reader)};

    if (cell.count == 0)
        reader->bad = true;
    if (agg == QUERY_FIRST || agg == QUERY_LAST)
        cell.time_ns = (int64_t)reader_u64(reader);
    if (agg == QUERY_SUM || agg == QUERY_MEAN) {
        get_sum(type, reader, room, &cell);
    } else if (agg != QUERY_COUNT && type == FIELD_STRING) {
        cell.as.text = reader_slice(reader, UINT32_MAX);
    } else if (agg != QUERY_COUNT) {
        cell.as.bits = reader_u64(reader);
        if (type == FIELD_BOOL && cell.as.bits > 1)
            reader->bad = true;
    }
    *ret_cell = cell;
}

/* ---- Cells with a timestamp ------------------------------------------------------------------ */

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
