/*
 * simd_samples.h - the loops of simd.h over the decoded samples of one series. Private to
 * simd_kernels.c, which is compiled for each level of CPU.
 *
 * Each search first tests a block of adjacent samples at a time, using operations that every vector
 * unit has. It then continues sample by sample from the first block that may contain a hit.
 */
#ifndef STORAGE_CODEC_SIMD_SAMPLES_H
#define STORAGE_CODEC_SIMD_SAMPLES_H

#include <math.h>

#include "storage/base/types.h"
#include "storage/codec/simd.h"
#include "storage/codec/simd_registers.h"

enum { SAMPLES_BLOCK = 32 };

/* The start of the block that contains position `at`. The last block overlaps the previous one. */
INLINE size_t block_start(uint32_t at, uint32_t count)
{
    return count - at >= SAMPLES_BLOCK ? at : count - SAMPLES_BLOCK;
}

static void fill_times(int64_t first, int64_t step, uint32_t count, int64_t *ret_times)
{
    uint64_t time = (uint64_t)first;

    for (size_t i = 0; i < count; i++, time += (uint64_t)step)
        ret_times[i] = (int64_t)time;
}

static uint32_t count_regular(const int64_t *signed_times, uint32_t count)
{
    const uint64_t *times = (const uint64_t *)signed_times;
    uint64_t step = times[1] - times[0];
    uint32_t at = 0, steps = count - 1;

    if (count > 2 && times[2] - times[1] != step) /* With jitter, a search ends at once. */
        return 2;
    for (; at < steps && steps >= SAMPLES_BLOCK; at += SAMPLES_BLOCK) {
        const uint64_t *block = times + block_start(at, steps);
        uint64_t differs = 0;

        for (size_t i = 0; i < SAMPLES_BLOCK; i++)
            differs |= (block[i + 1] - block[i]) ^ step;
        if (differs != 0)
            break;
    }
    while (at < steps && times[at + 1] - times[at] == step)
        at++;
    return at < steps ? at + 1 : count;
}

static uint32_t count_rising(const double *values, uint32_t count)
{
    uint32_t at = 0, steps = count - 1;

    for (; at < steps && steps >= SAMPLES_BLOCK; at += SAMPLES_BLOCK) {
        const double *block = values + block_start(at, steps);
        uint64_t signs = 0;

        for (size_t i = 0; i < SAMPLES_BLOCK; i++)
            signs |= float_to_bits(block[i + 1] - block[i]);
        if (signs >> 63 != 0)
            break;
    }
    while (at < steps && !(values[at + 1] < values[at]))
        at++;
    return at < steps ? at + 1 : count;
}

static uint32_t count_finite(const double *values, uint32_t count)
{
    uint32_t at = 0;

    for (; at < count && count >= SAMPLES_BLOCK; at += SAMPLES_BLOCK) {
        const double *block = values + block_start(at, count);
        uint64_t carries = 0;

        for (size_t i = 0; i < SAMPLES_BLOCK; i++) /* Only an exponent of all ones carries. */
            carries |= (float_to_bits(block[i]) & INT64_MAX) + (UINT64_C(1) << 52);
        if (carries >> 63 != 0)
            break;
    }
    while (at < count && isfinite(values[at]))
        at++;
    return at < count ? at : count;
}

INLINE bool scale_each(struct simd_changes changes, size_t shift, double *restrict ret_changes)
{
    uint64_t signs = 0;

    for (size_t i = 0; i < changes.count; i++) {
        double first = changes.firsts[i * shift], change = changes.lasts[i * shift] - first;

        ret_changes[i] = change * changes.factor;
        signs |= float_to_bits(changes.first_weight * first - changes.change_weight * change);
    }
    return signs >> 63 != 0;
}

static bool scale_changes(const struct simd_changes *changes, double *ret_changes)
{
    /* With a constant shift of 1, adjacent values are loaded as whole registers. */
    return changes->shift == 1 ? scale_each(*changes, 1, ret_changes)
                               : scale_each(*changes, changes->shift, ret_changes);
}

static void add_compensated(const double *restrict values, uint32_t count, double *restrict sums,
                            double *restrict errors)
{
    for (size_t i = 0; i < count; i++) {
        double sum = sums[i] + values[i], taken = sum - sums[i];

        errors[i] += (sums[i] - (sum - taken)) + (values[i] - taken);
        sums[i] = sum;
    }
}

#endif
