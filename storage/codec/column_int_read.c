/*
 * column_int_read.c - reads chunks of integers from untrusted bytes.
 */
#include <assert.h>
#include <string.h>

#include "storage/base/varint.h"
#include "storage/codec/column_int.h"
#include "storage/codec/column_int_form.h"
#include "storage/codec/pack.h"
#include "storage/codec/simd.h"
#include "storage/codec/simd_dense.h"

/* From this many values on, a chunk in sequence is read faster by rearranging it into lanes. */
enum { REARRANGE_COUNT_MIN = 128 };

/* The head of a chunk. Its patches have not been read yet. */
struct chunk {
    struct simd_model model;
    uint32_t count;
    unsigned width;
    bool in_lanes;
    bool is_dense;    /* In lanes, five in a byte. */
    uint32_t skipped; /* Numbers at the start that are not packed. */
    uint64_t patches;
    const uint8_t *packed;
};

/* ---- Head ---------------------------------------------------------------------------------- */

/* How many bytes the packed numbers take. */
static size_t packed_size(const struct chunk *chunk)
{
    if (chunk->is_dense)
        return simd_dense_size(chunk->count);
    if (chunk->in_lanes)
        return simd_size(simd_rows(chunk->count), chunk->width);
    return pack_size(chunk->count - chunk->skipped, chunk->width);
}

/* As reader_varint(), but inlined. A query for a few rows mostly reads heads and patches. */
static inline uint64_t next_varint(struct reader *reader)
{
    uint64_t value = 0;
    const uint8_t *after;

    if (reader->at < reader->end && *reader->at < 0x80)
        return *reader->at++;
    after = varint_get(reader->at, reader->end, &value);
    reader->bad |= after == NULL;
    reader->at = after != NULL ? after : reader->end;
    return value;
}

/* False: the head is corrupt, and *chunk is undefined. */
static bool read_head(struct reader *reader, uint32_t count, struct chunk *chunk)
{
    struct reader rest = *reader;
    unsigned head, order;
    bool patched;

    reader->bad = true;
    if (reader_left(&rest) < 2)
        return false;
    head = *rest.at++;
    order = head & COLUMN_INT_ORDER;
    patched = (head & COLUMN_INT_PATCHED) != 0;
    chunk->count = count;
    chunk->width = *rest.at++;
    chunk->in_lanes = (head & COLUMN_INT_LANES) != 0;
    chunk->is_dense = (head & COLUMN_INT_DENSE) != 0;
    chunk->skipped = column_int_skipped(order, chunk->in_lanes);
    if (head >= 2 * COLUMN_INT_DENSE || chunk->width > 64 ||
        (chunk->is_dense && (!chunk->in_lanes || chunk->width != COLUMN_INT_DENSE_WIDTH)) ||
        (order != SIMD_LINE && order >= count) || (patched && chunk->width == 64))
        return false;
    chunk->patches = patched ? next_varint(&rest) : 0;
    chunk->model.order = order;
    chunk->model.before = order == 1 || order == 2 ? unzigzag(next_varint(&rest)) : 0;
    chunk->model.step = order >= 2 ? unzigzag(next_varint(&rest)) : 0;
    chunk->model.base = unzigzag(next_varint(&rest));
    chunk->packed = rest.at;
    if (rest.bad || packed_size(chunk) > reader_left(&rest))
        return false;
    *reader = (struct reader){rest.at + packed_size(chunk), rest.end, false};
    return true;
}

/* Whether the chunk is unpacked by the kernels for lanes. */
static bool uses_lanes(const struct chunk *chunk)
{
    return chunk->in_lanes || chunk->count >= REARRANGE_COUNT_MIN;
}

/* ---- In sequence --------------------------------------------------------------------------- */

/* Read the next patch, whose place is at least `next`. False: there is none, or it is damaged. */
static inline bool next_patch(struct reader *reader, const struct chunk *chunk, uint64_t next,
                              uint64_t *ret_at, uint64_t *ret_difference)
{
    uint64_t distance = next_varint(reader);

    *ret_difference = unzigzag(next_varint(reader));
    *ret_at = next + distance;
    if (reader->bad || distance >= chunk->count - next) {
        reader->bad = true;
        return false;
    }
    return true;
}

static void restore(uint64_t *values, uint32_t count, const struct simd_model *model)
{
    uint64_t value = model->before, step = model->step, base = model->base, position = 0;

    switch (model->order) {
    case 0:
        for (uint32_t i = 0; i < count; i++)
            values[i] += base;
        return;
    case 1:
        for (uint32_t i = 0; i < count; i++)
            values[i] = value += values[i] + base;
        return;
    case 2:
        for (uint32_t i = 0; i < count; i++) {
            step += values[i] + base;
            values[i] = value += step;
        }
        return;
    default:
        for (uint32_t i = 0; i < count; i++, position += step)
            values[i] += column_int_line(position) + base;
        return;
    }
}

static void get_plain(struct reader *reader, const struct chunk *chunk, uint64_t *ret_values)
{
    uint64_t next = 0, at, difference;

    if (chunk->skipped > 0) /* It is 1 or 2. A loop would become a call of memset(). */
        ret_values[0] = ret_values[chunk->skipped - 1] = 0;
    pack_get(chunk->packed, chunk->count - chunk->skipped, chunk->width,
             ret_values + chunk->skipped);
    for (uint64_t left = chunk->patches; left > 0; left--, next = at + 1) {
        if (!next_patch(reader, chunk, next, &at, &difference))
            return;
        ret_values[at] = difference;
    }
    restore(ret_values, chunk->count, &chunk->model);
}

/* ---- In lanes ------------------------------------------------------------------------------ */

/* Copy the packed numbers of a chunk in sequence into lanes, 64 bits at a time. The numbers that
 * the chunk leaves out, before and after its own, become zeros. */
static void rearrange(const struct chunk *chunk, uint64_t *ret_words)
{
    enum { MARGIN = 2 }; /* Words that two skipped numbers, or a read past the last lane, take. */
    uint64_t padded[MARGIN + SIMD_NUMBERS_MAX + MARGIN];
    uint32_t lane_bits = simd_rows(chunk->count) * chunk->width, words = (lane_bits + 63) / 64;
    size_t size = packed_size(chunk);

    memset(padded, 0, MARGIN * sizeof *padded);
    memset(mempcpy(padded + MARGIN, chunk->packed, size), 0,
           lane_bits * SIMD_LANES / 8 + MARGIN * sizeof *padded - size);
    for (uint32_t lane = 0; lane < SIMD_LANES; lane++) {
        uint32_t bit = MARGIN * 64 + lane * lane_bits - chunk->skipped * chunk->width;
        const uint64_t *from = padded + bit / 64;

        for (uint32_t word = 0; word < words; word++)
            ret_words[word * SIMD_LANES + lane] =
                from[word] >> bit % 64 | from[word + 1] << 1 << (63 - bit % 64);
    }
}

/* The packed numbers in lanes: the chunk's own bytes, or a copy in `room`. It is not dense. */
static const uint8_t *packed_lanes(const struct chunk *chunk, uint64_t *room)
{
    if (chunk->in_lanes)
        return chunk->packed;
    rearrange(chunk, room);
    return (const uint8_t *)room;
}

/* Unpack the numbers by rows, and apply the patches. False: a patch is damaged. */
static bool unpack_lanes(struct reader *reader, const struct chunk *chunk, uint64_t *ret_rows,
                         struct simd_sums *ret_sums)
{
    uint32_t rows = simd_rows(chunk->count);
    uint64_t room[SIMD_NUMBERS_MAX], next = 0, at, difference;

    if (chunk->is_dense)
        simd_kernels()->unpack_dense(chunk->packed, chunk->count, ret_rows, ret_sums);
    else
        simd_kernels()->unpack(packed_lanes(chunk, room), rows, chunk->width, ret_rows, ret_sums);
    for (uint64_t left = chunk->patches; left > 0; left--, next = at + 1) {
        uint32_t lane, row;

        if (!next_patch(reader, chunk, next, &at, &difference))
            return false;
        lane = (uint32_t)at / rows;
        row = (uint32_t)at % rows;
        difference -= ret_rows[row * SIMD_LANES + lane];
        ret_rows[row * SIMD_LANES + lane] += difference;
        ret_sums->sum[lane] += difference;
        ret_sums->prefix[lane] += difference * (rows - row);
    }
    return true;
}

static void get_lanes(struct reader *reader, const struct chunk *chunk, bool roomy,
                      uint64_t *ret_values)
{
    _Alignas(64) uint64_t packed[SIMD_NUMBERS_MAX];
    uint32_t rows = simd_rows(chunk->count);
    struct simd_sums sums;

    if (!unpack_lanes(reader, chunk, packed, &sums))
        return;
    if (roomy || chunk->count == rows * SIMD_LANES) {
        simd_kernels()->restore(packed, rows, &chunk->model, &sums, ret_values);
    } else {
        _Alignas(64) uint64_t values[SIMD_NUMBERS_MAX];

        simd_kernels()->restore(packed, rows, &chunk->model, &sums, values);
        memcpy(ret_values, values, chunk->count * sizeof *values);
    }
}

/* Read a chunk of equal values, which has the head 0, the width 0 and a base. The row counts and
 * timestamps of a scrape are such chunks. False: it has another form, and nothing was read. */
static inline bool get_constant(struct reader *reader, uint32_t count, uint64_t *ret_values)
{
    uint64_t value;

    if (count == 0 || reader_left(reader) < 2 || reader->at[0] != 0 || reader->at[1] != 0)
        return false;
    reader->at += 2;
    value = unzigzag(next_varint(reader));
    for (uint32_t i = 0; i < count; i++)
        ret_values[i] = value;
    return true;
}

static void get_chunk(struct reader *reader, uint32_t count, bool roomy, uint64_t *ret_values)
{
    struct chunk chunk;

    if (!read_head(reader, count, &chunk))
        return;
    if (uses_lanes(&chunk))
        get_lanes(reader, &chunk, roomy, ret_values);
    else
        get_plain(reader, &chunk, ret_values);
}

void column_int_get_chunk(struct reader *reader, uint32_t count, uint64_t *ret_values)
{
    if (!get_constant(reader, count, ret_values))
        get_chunk(reader, count, false, ret_values);
}

void column_int_get_roomy(struct reader *reader, uint32_t count, uint64_t *ret_values)
{
    get_chunk(reader, count, true, ret_values);
}

void column_int_skip_chunk(struct reader *reader, uint32_t count)
{
    struct chunk chunk;

    if (!read_head(reader, count, &chunk))
        return;
    for (uint64_t left = chunk.patches; left > 0 && !reader->bad; left--) {
        (void)next_varint(reader);
        (void)next_varint(reader);
    }
}

void column_int_get_some(struct reader *reader, uint32_t count, uint32_t first, uint32_t end,
                         uint64_t *ret_values)
{
    for (uint32_t at = 0; at < end && !reader->bad; at += COLUMN_CHUNK) {
        uint32_t size = count - at < COLUMN_CHUNK ? count - at : COLUMN_CHUNK;

        if (at + size > first)
            column_int_get_chunk(reader, size, ret_values + at);
        else
            column_int_skip_chunk(reader, size);
    }
}

void column_int_get(struct reader *reader, uint32_t count, uint64_t *ret_values)
{
    if (count >= 1 && count <= COLUMN_CHUNK)
        column_int_get_chunk(reader, count, ret_values);
    else
        column_int_get_some(reader, count, 0, count, ret_values);
}

/* ---- One of many --------------------------------------------------------------------------- */

/* Packed number `at` of a dense chunk. */
static uint64_t dense_one(const struct chunk *chunk, uint32_t at)
{
    uint32_t rows = simd_rows(chunk->count), lane = at / rows, row = at % rows;
    uint32_t byte = row / SIMD_DENSE, rest = simd_dense_bytes(chunk->count % rows);
    /* Each full lane has this byte. The lane after them has only `rest` bytes. */
    const uint8_t *place = chunk->packed + (size_t)byte * (chunk->count / rows) + lane;
    unsigned product = place[byte < rest ? byte : rest] * 3u;

    for (uint32_t k = row % SIMD_DENSE; k > 0; k--)
        product = product % 256 * 3;
    return product / 256;
}

/* Packed number `at`, without patches. */
static uint64_t packed_one(const struct chunk *chunk, uint32_t at)
{
    uint32_t count = chunk->count - chunk->skipped, first;
    uint64_t some[8]; /* Eight numbers start and end with whole bytes. */

    if (chunk->width == 0 || at < chunk->skipped)
        return 0;
    if (chunk->is_dense)
        return dense_one(chunk, at);
    if (chunk->in_lanes) {
        uint32_t rows = simd_rows(chunk->count), bit = at % rows * chunk->width;
        const uint8_t *word = chunk->packed + ((size_t)bit / 64 * SIMD_LANES + at / rows) * 8;
        uint64_t low, high = 0;

        memcpy(&low, word, sizeof low);
        bit %= 64;
        if (bit + chunk->width > 64)
            memcpy(&high, word + SIMD_LANES * sizeof high, sizeof high);
        low = low >> bit | (bit > 0 ? high << (64 - bit) : 0);
        return chunk->width == 64 ? low : low & ((1ull << chunk->width) - 1);
    }
    at -= chunk->skipped;
    first = at / 8 * 8;
    pack_get(chunk->packed + (size_t)first / 8 * chunk->width,
             count - first < 8 ? count - first : 8, chunk->width, some);
    return some[at - first];
}

/* Number `at` after the patches are applied. */
static uint64_t patched_one(struct reader *reader, const struct chunk *chunk, uint32_t at)
{
    uint64_t value = packed_one(chunk, at), next = 0, place, difference;

    for (uint64_t left = chunk->patches; left > 0; left--, next = place + 1) {
        if (!next_patch(reader, chunk, next, &place, &difference))
            return 0;
        if (place == at)
            value = difference;
    }
    return value;
}

/* All values of a chunk whose head has been read. */
static void get_opened(struct reader *reader, const struct chunk *chunk, uint64_t *ret_values)
{
    if (uses_lanes(chunk))
        get_lanes(reader, chunk, true, ret_values);
    else
        get_plain(reader, chunk, ret_values);
}

uint64_t column_int_get_one_of_chunk(struct reader *reader, uint32_t count, uint32_t at)
{
    uint64_t values[SIMD_NUMBERS_MAX], steps = (uint64_t)at + 1;
    struct simd_model model;
    struct chunk chunk;

    if (!read_head(reader, count, &chunk))
        return 0;
    model = chunk.model;
    if (model.order == 0)
        return model.base + patched_one(reader, &chunk, at);
    if (model.order == SIMD_LINE)
        return column_int_line(model.step * at) + model.base + patched_one(reader, &chunk, at);
    if (chunk.width == 0 && chunk.patches == 0) /* Every difference is the base. */
        return model.order == 1
                   ? model.before + steps * model.base
                   : model.before + steps * model.step + steps * (steps + 1) / 2 * model.base;
    get_opened(reader, &chunk, values);
    return reader->bad ? 0 : values[at];
}

static uint32_t chunk_size(uint32_t count, uint32_t at)
{
    return count - at < COLUMN_CHUNK ? count - at : COLUMN_CHUNK;
}

uint64_t column_int_get_one(struct reader *reader, uint32_t count, uint32_t at)
{
    uint32_t first = at / COLUMN_CHUNK * COLUMN_CHUNK;

    column_int_skip(reader, first);
    return reader->bad ? 0
                       : column_int_get_one_of_chunk(reader, chunk_size(count, first), at - first);
}

/* The sum of values `first` to `end` - 1 of a chunk. */
static uint64_t sum_chunk(struct reader *reader, uint32_t count, uint32_t first, uint32_t end)
{
    uint64_t values[SIMD_NUMBERS_MAX], sum = 0;
    struct chunk chunk;

    if (!read_head(reader, count, &chunk))
        return 0;
    if (chunk.model.order == 0 && chunk.width == 0 && chunk.patches == 0)
        return (end - first) * chunk.model.base;
    get_opened(reader, &chunk, values);
    for (uint32_t i = first; i < end && !reader->bad; i++)
        sum += values[i];
    return sum;
}

uint64_t column_int_get_sum(struct reader *reader, uint32_t count, uint32_t first, uint32_t end)
{
    uint32_t at = first / COLUMN_CHUNK * COLUMN_CHUNK;
    uint64_t sum = 0;

    column_int_skip(reader, at);
    for (; at < end && !reader->bad; at += COLUMN_CHUNK) {
        uint32_t size = chunk_size(count, at);

        sum +=
            sum_chunk(reader, size, first > at ? first - at : 0, end - at < size ? end - at : size);
    }
    return sum;
}

void column_int_skip(struct reader *reader, uint32_t count)
{
    for (uint32_t at = 0; at < count && !reader->bad; at += COLUMN_CHUNK)
        column_int_skip_chunk(reader, chunk_size(count, at));
}

/* ---- Strides ------------------------------------------------------------------------------- */

/* Whether the values between two patches are on a straight line. */
static bool is_straight(const struct chunk *chunk)
{
    const struct simd_model *model = &chunk->model;

    return chunk->width == 0 && (model->order < 2 || (model->order == 2 && model->base == 0));
}

/* Each patch starts a stride. With order 0, so does the value after it. */
static uint32_t strides_of_patches(struct reader *reader, const struct chunk *chunk,
                                   struct column_int_stride *ret_strides)
{
    const struct simd_model *model = &chunk->model;
    uint64_t step = model->order == 0 ? 0 : model->order == 1 ? model->base : model->step;
    uint64_t first = model->order == 0 ? model->base : model->before + step;
    uint64_t start = 0, next = 0, at, difference;
    uint32_t made = 0;

    if (chunk->patches >= COLUMN_INT_STRIDES_MAX / 2)
        return 0;
    for (uint64_t left = chunk->patches; left > 0; left--, next = at + 1) {
        if (!next_patch(reader, chunk, next, &at, &difference))
            return 0;
        if (at > start)
            ret_strides[made++] = (struct column_int_stride){(uint32_t)(at - start), first, step};
        if (model->order == 0) {
            ret_strides[made++] = (struct column_int_stride){1, first + difference, 0};
            start = at + 1;
            continue;
        }
        first += (at - start) * step + difference;
        step += model->order == 2 ? difference : 0;
        start = at;
    }
    if (chunk->count > start)
        ret_strides[made++] =
            (struct column_int_stride){(uint32_t)(chunk->count - start), first, step};
    return made;
}

static uint32_t strides_of_values(const uint64_t *values, uint32_t count,
                                  struct column_int_stride *ret_strides)
{
    uint32_t made = 0;

    for (uint32_t start = 0, end; start < count; start = end) {
        uint64_t step = start + 1 < count ? values[start + 1] - values[start] : 0;

        if (made == COLUMN_INT_STRIDES_MAX)
            return 0;
        for (end = start + 1; end < count && values[end] - values[end - 1] == step;)
            end++;
        ret_strides[made++] = (struct column_int_stride){end - start, values[start], step};
    }
    return made;
}

uint32_t column_int_get_strides(struct reader *reader, uint32_t count, bool may_unpack,
                                struct column_int_stride ret_strides[COLUMN_INT_STRIDES_MAX])
{
    uint64_t values[SIMD_NUMBERS_MAX];
    struct chunk chunk;

    if (!read_head(reader, count, &chunk))
        return 0;
    if (is_straight(&chunk))
        return strides_of_patches(reader, &chunk, ret_strides);
    if (!may_unpack)
        return 0;
    get_opened(reader, &chunk, values);
    return reader->bad ? 0 : strides_of_values(values, count, ret_strides);
}

/* ---- Totals -------------------------------------------------------------------------------- */

/* Totals of values of any size. Their halves are added up separately, so neither sum overflows. */
static void total(const uint64_t *values, uint32_t count, bool has_sign,
                  struct column_int_totals *ret_totals)
{
    const uint64_t flip = has_sign ? 1ull << 63 : 0; /* Makes signed numbers compare as unsigned. */
    uint64_t low = 0, high = 0, negative = 0;
    uint64_t min = UINT64_MAX, max = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t value = values[i] ^ flip;

        low += values[i] & UINT32_MAX;
        high += values[i] >> 32;
        negative += values[i] >> 63;
        min = value < min ? value : min;
        max = value > max ? value : max;
    }
    high += low >> 32; /* Still below 2^43. */
    ret_totals->min = min ^ flip;
    ret_totals->max = max ^ flip;
    ret_totals->sum_low = high << 32 | (low & UINT32_MAX);
    /* Each negative number was added as an unsigned one, which is 2^64 too much. */
    ret_totals->sum_high = (int64_t)(high >> 32) - (has_sign ? (int64_t)negative : 0);
}

void column_int_get_totals(struct reader *reader, uint32_t count, uint32_t first, uint32_t end,
                           bool has_sign, struct column_int_totals *ret_totals)
{
    const int64_t limit = (int64_t)1 << 52; /* The sum of 1024 such numbers is below 2^63. */
    _Alignas(64) uint64_t packed[SIMD_NUMBERS_MAX], values[SIMD_NUMBERS_MAX];
    uint32_t rows = simd_rows(count);
    struct simd_totals totals;
    struct simd_sums sums;
    struct chunk chunk;

    if (!read_head(reader, count, &chunk))
        return;
    if (!uses_lanes(&chunk)) {
        get_plain(reader, &chunk, values);
        if (!reader->bad)
            total(values + first, end - first, has_sign, ret_totals);
        return;
    }
    if (!unpack_lanes(reader, &chunk, packed, &sums))
        return;
    simd_kernels()->reduce(packed, rows, &chunk.model, &sums, first, end, &totals);
    if (totals.min >= (has_sign ? -limit : 0) && totals.max <= limit) {
        *ret_totals = (struct column_int_totals){
            .min = (uint64_t)totals.min,
            .max = (uint64_t)totals.max,
            .sum_low = totals.sum,
            .sum_high = (int64_t)totals.sum < 0 ? -1 : 0,
        };
        return;
    }
    simd_kernels()->restore(packed, rows, &chunk.model, &sums, values);
    total(values + first, end - first, has_sign, ret_totals);
}

/* ---- Sums of a few runs -------------------------------------------------------------------- */

/*
 * Sums are linear, so the seed, the base, the packed numbers and the patches of a chunk can be
 * summed separately. Only the packed numbers need a loop, in 32 bits if they are narrow. The other
 * parts are added where a run begins or ends. With order 1, for example, the first n values sum to
 *
 *     n * before + n (n + 1) / 2 * base + the sum of (n - i) * number i, for each i below n
 */

enum { NARROW_RUN_MIN = 16 }; /* For shorter runs, computing every running sum is faster. */

/* Within these magnitudes, no value of a chunk can reach 2^50. */
#define NARROW_START_MAX (INT64_C(1) << 48)
#define NARROW_STEP_MAX  (INT64_C(1) << 38)

struct narrow {
    const struct chunk *chunk;
    const uint32_t *local; /* From sum_narrow(), by column_int_place(), after two rows of zeros. */
    uint64_t once[SIMD_LANES];  /* The sum of the packed numbers before each lane. */
    uint64_t twice[SIMD_LANES]; /* The sum of their running sums. */
    uint32_t inverse;           /* For column_int_place(). */

    struct reader reader;    /* At the patch after the pending one. */
    uint64_t left;           /* The patches that have not been applied. */
    uint64_t at, difference; /* The pending patch, if one is left. */
    uint64_t changes;        /* The sum of what the applied patches add to their numbers. */
    uint64_t moments;        /* The same, with each change multiplied by its position. */
    int64_t lowest;          /* No value is below this, given the applied patches. */
};

static bool is_within(uint64_t number, int64_t max)
{
    return (int64_t)number >= -max && (int64_t)number <= max;
}

static bool is_narrow(const struct chunk *chunk)
{
    const struct simd_model *model = &chunk->model;

    return model->order <= 1 && chunk->width <= SIMD_NARROW_MAX && !chunk->is_dense &&
           uses_lanes(chunk) && is_within(model->before, NARROW_START_MAX) &&
           is_within(model->base, model->order == 0 ? NARROW_START_MAX : NARROW_STEP_MAX);
}

/* Apply the patches before position `end`. False: one is corrupt or too large. */
static inline bool apply_patches(struct narrow *narrow, uint32_t end)
{
    while (narrow->left > 0 && narrow->at < end) {
        const uint32_t *sum =
            narrow->local +
            column_int_place(narrow->chunk->count, narrow->inverse, (uint32_t)narrow->at + 1);
        uint32_t replaced = sum[0] - 2 * *(sum - SIMD_LANES) + *(sum - SIMD_LANES - SIMD_LANES);

        if (!is_within(narrow->difference, NARROW_STEP_MAX))
            return false;
        narrow->changes += narrow->difference - replaced;
        narrow->moments += (narrow->difference - replaced) * narrow->at;
        narrow->lowest += (int64_t)narrow->difference < 0 ? (int64_t)narrow->difference : 0;
        if (--narrow->left > 0 && !next_patch(&narrow->reader, narrow->chunk, narrow->at + 1,
                                              &narrow->at, &narrow->difference))
            return false;
    }
    return true;
}

/* Store the sum of the first `end` values at its place. False: as apply_patches(). */
static inline bool put_sum(struct narrow *narrow, uint64_t end, uint16_t place, uint64_t *inside)
{
    const struct simd_model *model = &narrow->chunk->model;
    const uint32_t *sum = narrow->local + place;
    unsigned lane = place % SIMD_LANES, rows = place / SIMD_LANES;

    if (!apply_patches(narrow, (uint32_t)end))
        return false;
    if (model->order == 0)
        inside[place] =
            end * model->base + narrow->once[lane] + (*sum - *(sum - SIMD_LANES)) + narrow->changes;
    else
        inside[place] = end * model->before + end * (end + 1) / 2 * model->base +
                        narrow->twice[lane] + rows * narrow->once[lane] + *sum +
                        end * narrow->changes - narrow->moments;
    return true;
}

/* False: the values may be out of range or corrupt, and the reader has not moved. */
static bool get_narrow_sums(struct reader *reader, const struct chunk *chunk, bool has_sign,
                            const struct simd_run *runs, uint32_t run_count,
                            struct column_int_sums *ret_sums)
{
    enum { ZEROS = 2 * SIMD_LANES };
    _Alignas(64) uint32_t local[ZEROS + SIMD_NUMBERS_MAX];
    uint64_t room[SIMD_NUMBERS_MAX * SIMD_NARROW_MAX / 64];
    uint32_t rows = simd_rows(chunk->count);
    const uint32_t *last = local + ZEROS + (size_t)(rows - 1) * SIMD_LANES;
    int64_t base = (int64_t)chunk->model.base;
    struct narrow narrow = {.chunk = chunk,
                            .local = local + SIMD_LANES,
                            .inverse = column_int_inverse(chunk->count),
                            .reader = *reader,
                            .left = chunk->patches,
                            .lowest = base};

    if (chunk->model.order == 1)
        narrow.lowest = (int64_t)chunk->model.before + (base < 0 ? base * chunk->count : 0);
    if (narrow.left > 0 && !next_patch(&narrow.reader, chunk, 0, &narrow.at, &narrow.difference))
        return false;
    memset(local, 0, ZEROS * sizeof *local);
    simd_kernels()->sum_narrow(packed_lanes(chunk, room), rows, chunk->width, local + ZEROS);
    for (unsigned lane = 0; lane + 1 < SIMD_LANES; lane++) {
        narrow.once[lane + 1] = narrow.once[lane] + (last[lane] - (last - SIMD_LANES)[lane]);
        narrow.twice[lane + 1] = narrow.twice[lane] + rows * narrow.once[lane] + last[lane];
    }
    for (uint32_t i = 0; i < run_count; i++) {
        bool follows = i > 0 && runs[i].first == runs[i - 1].end;

        if ((!follows && !put_sum(&narrow, runs[i].first, runs[i].before, ret_sums->inside)) ||
            !put_sum(&narrow, runs[i].end, runs[i].last, ret_sums->inside))
            return false;
    }
    if (!apply_patches(&narrow, chunk->count) || (!has_sign && narrow.lowest < 0))
        return false;
    memset(ret_sums->before, 0, sizeof ret_sums->before);
    *reader = narrow.reader;
    return true;
}

/* ---- Running sums -------------------------------------------------------------------------- */

/* The running sums of a chunk whose values are not in lanes, in the places that lanes have. */
static uint64_t accumulate(const uint64_t *values, uint32_t count, uint64_t bias, uint64_t *inside)
{
    uint32_t rows = simd_rows(count);
    uint64_t sum = 0, any = 0;

    memset(inside, 0, COLUMN_CHUNK * sizeof *inside); /* The last lanes may be empty. */
    for (uint32_t at = 0, lane = 0, row = 0; at < count; at++) {
        sum += values[at];
        any |= values[at] + bias;
        inside[row * SIMD_LANES + lane] = sum;
        if (++row < rows)
            continue;
        row = 0;
        lane++;
        sum = 0;
    }
    return any;
}

bool column_int_get_sums(struct reader *reader, uint32_t count, bool has_sign,
                         const struct simd_run *runs, uint32_t run_count,
                         struct column_int_sums *ret_sums)
{
    const uint64_t limit = 1ull << 50; /* The sum of 1024 such numbers is below 2^63. */
    const uint64_t bias = has_sign ? limit : 0;
    uint32_t rows = simd_rows(count);
    uint64_t *inside = ret_sums->inside + SIMD_LANES;
    uint64_t values[COLUMN_CHUNK], any;
    struct simd_sums sums;
    struct chunk chunk;

    static_assert(SIMD_LANES == sizeof ret_sums->before / sizeof *ret_sums->before, "one a lane");
    if (!read_head(reader, count, &chunk))
        return false;
    if (run_count <= count / NARROW_RUN_MIN && is_narrow(&chunk) &&
        get_narrow_sums(reader, &chunk, has_sign, runs, run_count, ret_sums))
        return true;
    if (uses_lanes(&chunk)) {
        if (!unpack_lanes(reader, &chunk, inside, &sums))
            return false;
        any = simd_kernels()->accumulate(inside, rows, &chunk.model, &sums, bias, inside);
    } else {
        get_plain(reader, &chunk, values);
        if (reader->bad)
            return false;
        any = accumulate(values, count, bias, inside);
    }
    ret_sums->inside[0] = 0;
    ret_sums->before[0] = 0;
    for (uint32_t lane = 1; lane < SIMD_LANES; lane++)
        ret_sums->before[lane] =
            ret_sums->before[lane - 1] + inside[(rows - 1) * SIMD_LANES + lane - 1];
    return any < limit + bias;
}
