/*
 * The kernels of simd.h, compiled once for each level of CPU. SIMD_TABLE is the name of the table,
 * and the compiler's flags choose the instructions. WIDE lanes fill a register, so it takes 8 /
 * WIDE registers to work on all eight lanes.
 */
#include "storage/codec/simd.h"

#include <string.h>

#include "storage/base/varint.h"
#include "storage/codec/column_decimal.h"
#include "storage/codec/simd_dense_loops.h"
#include "storage/codec/simd_extremes.h"
#include "storage/codec/simd_registers.h"
#include "storage/codec/simd_samples.h"

extern const struct simd_kernels SIMD_TABLE;

/* ---- Looking at numbers -------------------------------------------------------------------- */

/* AVX2 has no minimum of 64-bit numbers, but one of eight 32-bit numbers. Distances from the first
 * number usually fit into 29 bits, and then their differences of both orders fit into 32. Returns
 * false if they do not fit, or are too few to gain from it. */
static bool find_narrow_spans(const uint64_t *numbers, uint32_t count,
                              struct simd_span ret_spans[3])
{
    enum { BITS = 29, COUNT_MIN = 64 };
    const uint64_t origin = numbers[0] - (UINT64_C(1) << (BITS - 1));
    int32_t narrow[SIMD_NUMBERS_MAX], min0, max0, min1, max1, min2 = INT32_MAX, max2 = INT32_MIN;
    uint64_t any = 0;

    if (count < COUNT_MIN || count > SIMD_NUMBERS_MAX ||
        ((numbers[count - 1] - origin) | (numbers[count / 2] - origin)) >> BITS != 0 ||
        (int64_t)origin > INT64_MAX - (INT64_C(1) << BITS)) /* The range would wrap around. */
        return false;
    for (size_t i = 0; i < count; i++) {
        any |= numbers[i] - origin;
        narrow[i] = (int32_t)(uint32_t)(numbers[i] - origin);
    }
    if (any >> BITS != 0)
        return false;
    min0 = narrow[0] < narrow[1] ? narrow[0] : narrow[1];
    max0 = narrow[0] > narrow[1] ? narrow[0] : narrow[1];
    min1 = max1 = narrow[1] - narrow[0];
    for (size_t i = 2; i < count; i++) {
        int32_t delta = narrow[i] - narrow[i - 1], second = delta - (narrow[i - 1] - narrow[i - 2]);

        min0 = narrow[i] < min0 ? narrow[i] : min0;
        max0 = narrow[i] > max0 ? narrow[i] : max0;
        min1 = delta < min1 ? delta : min1;
        max1 = delta > max1 ? delta : max1;
        min2 = second < min2 ? second : min2;
        max2 = second > max2 ? second : max2;
    }
    ret_spans[0] = (struct simd_span){(int64_t)origin + min0, (int64_t)origin + max0};
    ret_spans[1] = (struct simd_span){min1, max1};
    ret_spans[2] = (struct simd_span){min2, max2};
    return true;
}

static void find_spans(const uint64_t *numbers, uint32_t count, struct simd_span ret_spans[3])
{
    const struct simd_span nothing = {INT64_MAX, INT64_MIN};
    int64_t min0 = INT64_MAX, max0 = INT64_MIN;
    int64_t min1 = INT64_MAX, max1 = INT64_MIN;
    int64_t min2 = INT64_MAX, max2 = INT64_MIN;

    if (WIDE == 4 && count > 0 && find_narrow_spans(numbers, count, ret_spans))
        return;
    for (uint32_t i = 2; i < count; i++) {
        uint64_t delta = numbers[i] - numbers[i - 1];
        int64_t second = (int64_t)(delta - (numbers[i - 1] - numbers[i - 2]));

        min0 = lesser_one(min0, (int64_t)numbers[i]);
        max0 = greater_one(max0, (int64_t)numbers[i]);
        min1 = lesser_one(min1, (int64_t)delta);
        max1 = greater_one(max1, (int64_t)delta);
        min2 = lesser_one(min2, second);
        max2 = greater_one(max2, second);
    }
    for (uint32_t i = 0; i < count && i < 2; i++) {
        min0 = lesser_one(min0, (int64_t)numbers[i]);
        max0 = greater_one(max0, (int64_t)numbers[i]);
    }
    if (count > 1) {
        min1 = lesser_one(min1, (int64_t)(numbers[1] - numbers[0]));
        max1 = greater_one(max1, (int64_t)(numbers[1] - numbers[0]));
    }
    ret_spans[0] = (struct simd_span){min0, max0};
    ret_spans[1] = count > 1 ? (struct simd_span){min1, max1} : nothing;
    ret_spans[2] = count > 2 ? (struct simd_span){min2, max2} : nothing;
}

#define TOP_BIT (1ull << 63)

/* `position` is slope * i with its top bit flipped. Returns slope * i >> 16 as a signed shift,
 * which not every CPU has for registers. */
#define LINE_AT(position) (((position) >> SIMD_SLOPE_BITS) - (TOP_BIT >> SIMD_SLOPE_BITS))

static void find_line_span(const uint64_t *numbers, uint32_t count, uint64_t slope,
                           struct simd_span *ret_span)
{
    int64_t min = INT64_MAX, max = INT64_MIN;
    uint64_t position = TOP_BIT;

    for (uint32_t i = 0; i < count; i++) {
        int64_t rest = (int64_t)(numbers[i] - LINE_AT(position));

        min = lesser_one(min, rest);
        max = greater_one(max, rest);
        position += slope;
    }
    *ret_span = (struct simd_span){min, max};
}

static void find_packed(const uint64_t *numbers, uint32_t count, const struct simd_model *model,
                        uint64_t *ret_packed)
{
    uint64_t base = model->base;
    uint64_t position = TOP_BIT;

    switch (model->order) {
    case 0:
        for (uint32_t i = 0; i < count; i++)
            ret_packed[i] = numbers[i] - base;
        return;
    case 1:
        ret_packed[0] = 0;
        for (uint32_t i = 1; i < count; i++)
            ret_packed[i] = numbers[i] - numbers[i - 1] - base;
        return;
    case 2:
        ret_packed[0] = 0;
        ret_packed[1] = 0;
        for (uint32_t i = 2; i < count; i++)
            ret_packed[i] = numbers[i] - 2 * numbers[i - 1] + numbers[i - 2] - base;
        return;
    default:
        for (uint32_t i = 0; i < count; i++) {
            ret_packed[i] = numbers[i] - LINE_AT(position) - base;
            position += model->step;
        }
        return;
    }
}

/* The leading zeros of a number, 0 to 64, without a branch. */
INLINE size_t zeros_of(uint64_t number)
{
#if defined(__LZCNT__)
    return _lzcnt_u64(number);
#else
    return (size_t)__builtin_clzll(number | 1) + (number == 0);
#endif
}

static void count_widths(const uint64_t *numbers, uint32_t count, uint32_t *ret_counts)
{
    enum { WIDTHS = 65, TABLES = 4 }; /* Four tables: adding to one counter twice in a row waits. */
    uint16_t tables[TABLES][WIDTHS] = {{0}}; /* By leading zeros. */
    uint64_t zigzags[SIMD_NUMBERS_MAX];
    size_t i = 0;

    for (size_t k = 0; k < count; k++)
        zigzags[k] = zigzag(numbers[k]);
    for (; i + TABLES <= count; i += TABLES)
        for (size_t k = 0; k < TABLES; k++)
            tables[k][zeros_of(zigzags[i + k])]++;
    for (; i < count; i++)
        tables[0][zeros_of(zigzags[i])]++;
    for (size_t zeros = 0; zeros < WIDTHS; zeros++)
        ret_counts[64 - zeros] =
            (uint32_t)(tables[0][zeros] + tables[1][zeros] + tables[2][zeros] + tables[3][zeros]);
}

static uint32_t find_wide(const uint64_t *numbers, uint32_t count, unsigned width,
                          uint16_t *ret_places)
{
    uint64_t high = width == 64 ? 0 : UINT64_MAX << width;
    uint32_t found = 0;
    uint32_t i = 0;

    for (; i + SIMD_LANES <= count; i += SIMD_LANES)
        for (unsigned which = which_of_eight(numbers + i, high); which != 0; which &= which - 1)
            ret_places[found++] = (uint16_t)(i + (unsigned)__builtin_ctz(which));
    for (; i < count; i++)
        if ((numbers[i] & high) != 0)
            ret_places[found++] = (uint16_t)i;
    return found;
}

/* ---- Packing ------------------------------------------------------------------------------- */

INLINE void pack_part(const uint64_t *numbers, uint32_t rows, unsigned width, uint8_t *out)
{
    vec word = {0};
    unsigned fill = 0; /* Bits of `word` in use: 0 to 63. */

    for (uint32_t row = 0; row < rows; row += WIDE) {
        vec r[WIDE];

        for (unsigned lane = 0; lane < WIDE; lane++)
            r[lane] = load(numbers + lane * rows + row);
        transpose(r);
        for (unsigned k = 0; k < WIDE; k++) {
            word |= r[k] << fill;
            fill += width;
            if (fill < 64)
                continue;
            store(out, word);
            out += SIMD_LANES * sizeof(uint64_t);
            fill -= 64;
            word = fill == 0 ? (vec){0} : r[k] >> (width - fill);
        }
    }
    if (fill > 0)
        store(out, word);
}

static void pack(const uint64_t *numbers, uint32_t rows, unsigned width, uint8_t *out)
{
    for (unsigned lane = 0; lane < SIMD_LANES && width > 0; lane += WIDE)
        pack_part(numbers + lane * rows, rows, width, out + lane * sizeof(uint64_t));
}

INLINE void unpack_part(const uint8_t *in, uint32_t rows, unsigned width, uint64_t *ret_rows,
                        uint64_t *ret_sum, uint64_t *ret_prefix)
{
    vec mask = all(width == 64 ? UINT64_MAX : (1ull << width) - 1);
    vec sum = {0}, prefix = {0};
    vec word = load(in);
    unsigned at = 0; /* Bits of `word` that have been read: 0 to 63. */

    for (uint32_t row = 0; row < rows; row++) {
        vec number = word >> at;

        at += width;
        if (at >= 64) {
            at -= 64;
            in += SIMD_LANES * sizeof(uint64_t);
            if (at > 0) {
                word = load(in);
                number |= word << (width - at);
            } else if (row + 1 < rows) {
                word = load(in);
            }
        }
        number &= mask;
        sum += number;
        prefix += sum;
        store(ret_rows + row * SIMD_LANES, number);
    }
    store(ret_sum, sum);
    store(ret_prefix, prefix);
}

static void unpack(const uint8_t *in, uint32_t rows, unsigned width, uint64_t *ret_rows,
                   struct simd_sums *ret_sums)
{
    if (width == 0) {
        memset(ret_rows, 0, (size_t)rows * SIMD_LANES * sizeof *ret_rows);
        memset(ret_sums, 0, sizeof *ret_sums);
        return;
    }
    for (unsigned lane = 0; lane < SIMD_LANES; lane += WIDE)
        unpack_part(in + lane * sizeof(uint64_t), rows, width, ret_rows + lane,
                    ret_sums->sum + lane, ret_sums->prefix + lane);
}

/* ---- From packed to numbers ---------------------------------------------------------------- */

/* What the model says at the start of each lane; see struct simd_model. */
struct starts {
    uint64_t before[SIMD_LANES];
    uint64_t step[SIMD_LANES];
};

static void find_starts(uint32_t rows, const struct simd_model *model, const struct simd_sums *sums,
                        struct starts *ret_starts)
{
    uint64_t before = model->before, step = model->step;

    if (model->order == SIMD_LINE) {
        for (unsigned lane = 0; lane < SIMD_LANES; lane++) {
            ret_starts->before[lane] = step * lane * rows + TOP_BIT;
            ret_starts->step[lane] = step;
        }
        return;
    }
    for (unsigned lane = 0; lane < SIMD_LANES; lane++) {
        ret_starts->before[lane] = before;
        ret_starts->step[lane] = step;
        if (model->order == 1) {
            before += sums->sum[lane] + rows * model->base;
        } else {
            before +=
                sums->prefix[lane] + rows * step + (uint64_t)rows * (rows + 1) / 2 * model->base;
            step += sums->sum[lane] + rows * model->base;
        }
    }
}

/* The next number of each lane. For a line, `before` is the position on it. */
INLINE vec advance(unsigned order, vec packed, vec base, vec *before, vec *step)
{
    switch (order) {
    case 0:
        return packed + base;
    case 1:
        *before += packed + base;
        return *before;
    case 2:
        *step += packed + base;
        *before += *step;
        return *before;
    default:
        packed += LINE_AT(*before) + base;
        *before += *step;
        return packed;
    }
}

/* Run `call` with the order as a constant, so that the compiler removes the choice from its
 * loop. */
#define WITH_ORDER(order, call) \
    switch (order) {            \
    case 0:                     \
        call(0);                \
        break;                  \
    case 1:                     \
        call(1);                \
        break;                  \
    case 2:                     \
        call(2);                \
        break;                  \
    default:                    \
        call(SIMD_LINE);        \
        break;                  \
    }

INLINE void restore_part(unsigned order, const uint64_t *packed_rows, uint32_t rows, uint64_t base,
                         const uint64_t *before_of, const uint64_t *step_of, uint64_t *ret_numbers)
{
    vec before = load(before_of), step = load(step_of);

    for (uint32_t row = 0; row < rows; row += WIDE) {
        vec r[WIDE];

        for (unsigned k = 0; k < WIDE; k++)
            r[k] = advance(order, load(packed_rows + (row + k) * SIMD_LANES), all(base), &before,
                           &step);
        transpose(r);
        for (unsigned lane = 0; lane < WIDE; lane++)
            store(ret_numbers + lane * rows + row, r[lane]);
    }
}

static void restore(const uint64_t *packed_rows, uint32_t rows, const struct simd_model *model,
                    const struct simd_sums *sums, uint64_t *ret_numbers)
{
    struct starts starts;

    find_starts(rows, model, sums, &starts);
#define RESTORE(order)                                                               \
    for (unsigned lane = 0; lane < SIMD_LANES; lane += WIDE)                         \
    restore_part(order, packed_rows + lane, rows, model->base, starts.before + lane, \
                 starts.step + lane, ret_numbers + lane * rows)
    WITH_ORDER(model->order, RESTORE)
}

/* ---- Sums and totals ----------------------------------------------------------------------- */

INLINE vec accumulate_part(unsigned order, const uint64_t *packed_rows, uint32_t rows,
                           uint64_t base, const uint64_t *before_of, const uint64_t *step_of,
                           uint64_t bias, uint64_t *ret_rows)
{
    vec before = load(before_of), step = load(step_of), sum = {0}, any = {0};

    for (uint32_t row = 0; row < rows; row++) {
        vec number =
            advance(order, load(packed_rows + row * SIMD_LANES), all(base), &before, &step);

        any |= number + bias;
        sum += number;
        store(ret_rows + row * SIMD_LANES, sum);
    }
    return any;
}

static uint64_t accumulate(const uint64_t *packed_rows, uint32_t rows,
                           const struct simd_model *model, const struct simd_sums *sums,
                           uint64_t bias, uint64_t *ret_rows)
{
    struct starts starts;
    uint64_t found = 0;
    vec any = {0};

    find_starts(rows, model, sums, &starts);
#define ACCUMULATE(order)                                                                      \
    for (unsigned lane = 0; lane < SIMD_LANES; lane += WIDE)                                   \
    any |= accumulate_part(order, packed_rows + lane, rows, model->base, starts.before + lane, \
                           starts.step + lane, bias, ret_rows + lane)
    WITH_ORDER(model->order, ACCUMULATE)
    for (unsigned k = 0; k < WIDE; k++)
        found |= any[k];
    return found;
}

/* Narrow numbers are summed in 32 bits, so a register has twice as many lanes. */
enum { NARROW = WIDE > 2 ? SIMD_LANES : 2 * WIDE };

typedef uint32_t narrow_vec __attribute__((vector_size(NARROW * sizeof(uint32_t))));

/* Word w of a lane is words[w * 8 + lane]. `at_once` numbers fit into 32 bits. */
INLINE void sum_narrow_part(unsigned at_once, const uint32_t *words, uint32_t rows, unsigned width,
                            uint32_t *ret_rows)
{
    const uint32_t mask = (1u << width) - 1;
    narrow_vec sum = {0}, prefix = {0};

    for (uint32_t row = 0, bit = 0; row < rows; row += at_once, bit += at_once * width) {
        narrow_vec low, high, numbers;

        memcpy(&low, words + bit / 32 * SIMD_LANES, sizeof low);
        memcpy(&high, words + (bit / 32 + 1) * SIMD_LANES, sizeof high);
        numbers = low >> bit % 32 | high << 1 << (31 - bit % 32);
        for (unsigned k = 0; k < at_once; k++, ret_rows += SIMD_LANES) {
            sum += numbers & mask;
            prefix += sum;
            memcpy(ret_rows, &prefix, sizeof prefix);
            numbers >>= width;
        }
    }
}

static void sum_narrow(const uint8_t *in, uint32_t rows, unsigned width, uint32_t *ret_rows)
{
    _Alignas(64) uint32_t words[(SIMD_ROWS_MAX * SIMD_NARROW_MAX / 32 + 2) * SIMD_LANES];
    size_t count = simd_size(rows, width) / sizeof *words;

    for (size_t at = 0; at < count; at += 2 * SIMD_LANES) {
        uint32_t halves[2 * SIMD_LANES];

        memcpy(halves, in + at * sizeof *words, sizeof halves);
        for (size_t lane = 0; lane < SIMD_LANES; lane++) {
            words[at + lane] = halves[2 * lane];
            words[at + SIMD_LANES + lane] = halves[2 * lane + 1];
        }
    }
    memset(words + count, 0, 2 * SIMD_LANES * sizeof *words); /* They are loaded, and masked out. */
    for (unsigned lane = 0; lane < SIMD_LANES; lane += NARROW) {
        if (width <= 4)
            sum_narrow_part(8, words + lane, rows, width, ret_rows + lane);
        else if (width <= 8)
            sum_narrow_part(4, words + lane, rows, width, ret_rows + lane);
        else
            sum_narrow_part(2, words + lane, rows, width, ret_rows + lane);
    }
}

#if defined(__AVX2__)

struct part_totals {
    vec sum, min, max;
};

/* If `some`, only rows `first` to `end` - 1 of each lane are included. */
INLINE void reduce_part(unsigned order, bool some, const uint64_t *packed_rows, uint32_t rows,
                        uint64_t base, const struct starts *starts, unsigned lane, vec first,
                        vec end, struct part_totals *totals)
{
    vec before = load(starts->before + lane), step = load(starts->step + lane);
    struct part_totals t = *totals;

    for (uint32_t row = 0; row < rows; row++) {
        vec number =
            advance(order, load(packed_rows + row * SIMD_LANES + lane), all(base), &before, &step);

        if (some) {
            vec mask = (vec)((signed_vec)first <= (signed_vec)all(row)) &
                       (vec)((signed_vec)all(row) < (signed_vec)end);

            t.sum += number & mask;
            t.min = lesser(t.min, choose(mask, number, all(INT64_MAX)));
            t.max = greater(t.max, choose(mask, number, all(TOP_BIT)));
        } else {
            t.sum += number;
            t.min = lesser(t.min, number);
            t.max = greater(t.max, number);
        }
    }
    *totals = t;
}

/* The row in `lane` of number `at` of the chunk: 0 if it is in a lane before, `rows` if after. */
static uint64_t row_in_lane(uint32_t at, unsigned lane, uint32_t rows)
{
    uint32_t start = lane * rows;

    if (at <= start)
        return 0;
    return at - start < rows ? at - start : rows;
}

static void reduce(const uint64_t *packed_rows, uint32_t rows, const struct simd_model *model,
                   const struct simd_sums *sums, uint32_t first, uint32_t end,
                   struct simd_totals *ret_totals)
{
    bool some = first > 0 || end < rows * SIMD_LANES;
    struct part_totals totals = {all(0), all(INT64_MAX), all(TOP_BIT)};
    struct starts starts;

    find_starts(rows, model, sums, &starts);
    for (unsigned lane = 0; lane < SIMD_LANES; lane += WIDE) {
        vec firsts = {0}, ends = {0};

        for (unsigned k = 0; k < WIDE && some; k++) {
            firsts[k] = row_in_lane(first, lane + k, rows);
            ends[k] = row_in_lane(end, lane + k, rows);
        }
#define REDUCE(order)                                                                              \
    do {                                                                                           \
        if (some)                                                                                  \
            reduce_part(order, true, packed_rows, rows, model->base, &starts, lane, firsts, ends,  \
                        &totals);                                                                  \
        else                                                                                       \
            reduce_part(order, false, packed_rows, rows, model->base, &starts, lane, firsts, ends, \
                        &totals);                                                                  \
    } while (false)
        WITH_ORDER(model->order, REDUCE)
    }
    *ret_totals = (struct simd_totals){0, INT64_MAX, INT64_MIN};
    for (unsigned k = 0; k < WIDE; k++) {
        ret_totals->sum += totals.sum[k];
        ret_totals->min = lesser_one(ret_totals->min, (int64_t)totals.min[k]);
        ret_totals->max = greater_one(ret_totals->max, (int64_t)totals.max[k]);
    }
}

#else

/* Where registers cannot compare 64-bit numbers, it is faster to take the minimum one by one. */
static void reduce(const uint64_t *packed_rows, uint32_t rows, const struct simd_model *model,
                   const struct simd_sums *sums, uint32_t first, uint32_t end,
                   struct simd_totals *ret_totals)
{
    struct simd_totals totals = {0, INT64_MAX, INT64_MIN};
    uint64_t numbers[SIMD_NUMBERS_MAX];

    restore(packed_rows, rows, model, sums, numbers);
    for (uint32_t i = first; i < end; i++) {
        totals.sum += numbers[i];
        totals.min = lesser_one(totals.min, (int64_t)numbers[i]);
        totals.max = greater_one(totals.max, (int64_t)numbers[i]);
    }
    *ret_totals = totals;
}

#endif

/* ---- Decimals and times -------------------------------------------------------------------- */

static uint64_t to_integers(const uint64_t *bits, uint32_t count, unsigned exponent,
                            uint64_t *ret_integers)
{
    struct column_decimal decimal = column_decimal(exponent);
    uint64_t misses = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t miss;

        ret_integers[i] = column_decimal_integer(bits[i], decimal, &miss);
        misses |= miss;
    }
    return misses;
}

static uint64_t to_floats(uint64_t *values, uint32_t count, unsigned exponent)
{
    struct column_decimal decimal = column_decimal(exponent);
    uint64_t outside = 0;

    for (uint32_t i = 0; i < count; i++) {
        outside |= column_decimal_outside(values[i]);
        values[i] = column_decimal_bits(values[i], decimal);
    }
    return outside;
}

/* Before AVX-512, registers find the lesser of two floats much faster than that of two integers.
 * With COLUMN_DECIMAL_MAGIC_BITS added, the integers are floats in the same order. */
static void reduce_integers(const uint64_t *integers, uint32_t count,
                            struct simd_totals *ret_totals)
{
    enum { PARTS = 4 }; /* Registers that do not wait for each other. */
    const vec magic = all(COLUMN_DECIMAL_MAGIC_BITS), first = all(integers[0]) + magic;
    vec sum = {0}, min[PARTS] = {first, first, first, first}, max[PARTS];
    struct simd_totals totals = {0, INT64_MAX, INT64_MIN};
    size_t i = 0;

    memcpy(max, min, sizeof max);
    for (; i + PARTS * WIDE <= count; i += PARTS * WIDE)
        for (size_t part = 0; part < PARTS; part++) {
            vec some = load(integers + i + part * WIDE);

            sum += some;
            min[part] = lesser_floats(min[part], some + magic);
            max[part] = greater_floats(max[part], some + magic);
        }
    for (size_t part = 1; part < PARTS; part++) {
        min[0] = lesser_floats(min[0], min[part]);
        max[0] = greater_floats(max[0], max[part]);
    }
    for (unsigned k = 0; k < WIDE; k++) {
        totals.sum += sum[k];
        totals.min = lesser_one(totals.min, (int64_t)(min[0][k] - COLUMN_DECIMAL_MAGIC_BITS));
        totals.max = greater_one(totals.max, (int64_t)(max[0][k] - COLUMN_DECIMAL_MAGIC_BITS));
    }
    for (; i < count; i++) {
        totals.sum += integers[i];
        totals.min = lesser_one(totals.min, (int64_t)integers[i]);
        totals.max = greater_one(totals.max, (int64_t)integers[i]);
    }
    *ret_totals = totals;
}

static void reduce_floats(const uint64_t *bits, uint32_t count,
                          struct simd_float_totals *ret_totals)
{
    double sums[SIMD_LANES] = {0};
    int64_t min = INT64_MAX, max = INT64_MIN;
    uint32_t i = 0;

    /* Compilers do not make vectors of a loop that has both extremes and sums. */
    for (size_t at = 0; at < count; at++) {
        min = lesser_one(min, simd_float_order(bits[at]));
        max = greater_one(max, simd_float_order(bits[at]));
    }
    for (; i + SIMD_LANES <= count; i += SIMD_LANES)
        for (size_t k = 0; k < SIMD_LANES; k++)
            sums[k] += float_from_bits(bits[i + k]);
    for (unsigned k = 0; i < count; i++, k++)
        sums[k] += float_from_bits(bits[i]);
    for (unsigned half = SIMD_LANES / 2; half > 0; half /= 2)
        for (unsigned k = 0; k < half; k++)
            sums[k] += sums[k + half];
    *ret_totals = (struct simd_float_totals){sums[0], min, max};
}

static const uint64_t units_ns[] = {1, 1000, 1000000, 1000000000};

/* 1000^unit is 8^unit times 125^unit, which is odd, so it has an inverse modulo 2^64. */
static bool divide_times(const int64_t *times_ns, uint32_t count, unsigned unit, int64_t *ret_times)
{
    static const uint64_t inverses[] = {1, 0x1cac083126e978d5, 0x790fb65668c26139,
                                        0x8e47ce423a2e9c6d};
    uint64_t inverse = inverses[unit], size = units_ns[unit], max = INT64_MAX / size;
    uint64_t bad = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t time = (uint64_t)times_ns[i];
        uint64_t quotient = (uint64_t)((int64_t)(time * inverse) >> 3 * unit);

        /* Modulo 2^64 every multiple of 8^unit passes the first test. If it is no multiple of
         * 125^unit, its quotient is out of range. */
        bad |= (quotient * size) ^ time;
        bad |= quotient + max > 2 * max;
        ret_times[i] = (int64_t)quotient;
    }
    return bad == 0;
}

static bool multiply_times(int64_t *times, uint32_t count, unsigned unit)
{
    uint64_t size = units_ns[unit], max = INT64_MAX / size;
    uint64_t bad = 0;

    for (uint32_t i = 0; i < count; i++) {
        bad |= (uint64_t)times[i] + max > 2 * max;
        times[i] = (int64_t)((uint64_t)times[i] * size);
    }
    return bad == 0;
}

static bool times_ascend(const int64_t *times, uint32_t count)
{
    uint64_t bad = 0;

    for (uint32_t i = 1; i < count; i++)
        bad |= times[i] < times[i - 1];
    return bad == 0;
}

const struct simd_kernels SIMD_TABLE = {
    .find_spans = find_spans,
    .find_line_span = find_line_span,
    .find_packed = find_packed,
    .count_widths = count_widths,
    .find_wide = find_wide,
    .pack = pack,
    .unpack = unpack,
    .pack_dense = pack_dense,
    .unpack_dense = unpack_dense,
    .restore = restore,
    .reduce = reduce,
    .accumulate = accumulate,
    .sum_narrow = sum_narrow,
    .find_extremes = find_extremes,
    .to_integers = to_integers,
    .to_floats = to_floats,
    .reduce_integers = reduce_integers,
    .reduce_floats = reduce_floats,
    .divide_times = divide_times,
    .multiply_times = multiply_times,
    .times_ascend = times_ascend,
    .fill_times = fill_times,
    .count_regular = count_regular,
    .count_rising = count_rising,
    .count_finite = count_finite,
    .scale_changes = scale_changes,
    .add_compensated = add_compensated,
};
