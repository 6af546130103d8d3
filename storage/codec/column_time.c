#include "storage/codec/column_time.h"

#include <string.h>

#include "storage/base/check.h"
#include "storage/codec/column.h"
#include "storage/codec/column_int.h"
#include "storage/codec/simd.h"

enum {
    CODEC = COLUMN_CODEC_PLAIN,
    CODEC_MINUTES = COLUMN_CODEC_GRIDS,
    SECONDS_PER_MINUTE = 60,
    UNIT = 3,
    WHOLE = 4, /* Added to the unit in the second form. */

    WHOLE_BITS_GOOD = 5, /* If a time takes at most 5 bits, differences are not tried. */
    WHOLE_RUN_MIN =
        128, /* In runs that are shorter on average, the jumps between them cost more. */
};

static const int64_t units_ns[UNIT + 1] = {1, 1000, 1000000, 1000000000};

/* ---- Writing ------------------------------------------------------------------------------- */

static uint32_t chunk_at(uint32_t at, uint32_t rows)
{
    return rows - at < COLUMN_CHUNK ? rows - at : COLUMN_CHUNK;
}

/* The largest unit that divides one time. Constant divisors are much faster than variable ones. */
static unsigned unit_of(int64_t time_ns)
{
    if (time_ns % units_ns[2] == 0)
        return time_ns % units_ns[3] == 0 ? 3 : 2;
    return time_ns % units_ns[1] == 0 ? 1 : 0;
}

/* Convert the times to the largest unit that divides all of them, and return that unit. */
static unsigned divide(const int64_t *times_ns, uint32_t rows, uint64_t *ret_times)
{
    for (unsigned unit = unit_of(times_ns[0]); unit > 0; unit--)
        if (simd_kernels()->divide_times(times_ns, rows, unit, (int64_t *)ret_times))
            return unit;
    memcpy(ret_times, times_ns, rows * sizeof *times_ns);
    return 0;
}

/* Append the first time of each run. */
static void put_firsts(const uint64_t *times, const uint64_t *counts, uint32_t runs,
                       struct bytes *out)
{
    uint64_t firsts[COLUMN_CHUNK];

    for (uint32_t at = 0; at < runs; at += COLUMN_CHUNK) {
        uint32_t count = chunk_at(at, runs);

        for (uint32_t i = 0; i < count; times += counts[at + i++])
            firsts[i] = *times;
        column_int_put_chunk(firsts, count, out);
    }
}

/* Append the differences within each run, which overwrite `times`. */
static void put_differences(uint64_t *times, const uint64_t *counts, uint32_t runs,
                            struct bytes *out)
{
    const uint64_t *from = times;
    uint64_t *to = times;

    for (uint32_t run = 0; run < runs; run++) {
        const uint64_t *end = from + counts[run];

        for (uint64_t before = *from++; from < end; from++) {
            uint64_t time = *from;

            *to++ = time - before;
            before = time;
        }
    }
    column_int_put(times, (uint32_t)(to - times), out);
}

void column_time_put(const int64_t *times_ns, const uint64_t *counts, uint32_t runs,
                     uint64_t *scratch, struct bytes *out)
{
    uint32_t rows = 0;
    unsigned unit;
    size_t start, middle;

    for (uint32_t run = 0; run < runs; run++)
        rows += (uint32_t)counts[run];
    CHECK(rows > 0);
    unit = divide(times_ns, rows, scratch);
    bytes_put_u8(out, CODEC);
    start = out->size;
    if (rows / runs >= WHOLE_RUN_MIN) {
        bytes_put_u8(out, (uint8_t)(unit + WHOLE));
        column_int_put(scratch, rows, out);
        /* With a single run, column_int.h tries differences anyway: order 1. */
        if (runs == 1 || (out->size - start) * 8 <= (size_t)rows * WHOLE_BITS_GOOD)
            return;
    }
    middle = out->size;
    bytes_put_u8(out, (uint8_t)unit);
    if (rows == runs) {
        column_int_put(scratch, rows, out);
        return;
    }
    put_firsts(scratch, counts, runs, out);
    put_differences(scratch, counts, runs, out);
    if (middle == start || out->failed)
        return;
    if (out->size - middle < middle - start) {
        memmove(out->data + start, out->data + middle, out->size - middle);
        out->size -= middle - start;
    } else {
        out->size = middle;
    }
}

void column_time_put_dense(const int64_t *times_ns, const uint64_t *counts, uint32_t runs,
                           uint64_t *scratch, struct bytes *out)
{
    const int64_t minute_ns = SECONDS_PER_MINUTE * units_ns[UNIT];
    int64_t shrunk_ns[COLUMN_CHUNK]; /* Each minute becomes a second. */
    size_t start = out->size;
    uint32_t rows = 0, whole = 0;

    for (uint32_t run = 0; run < runs; run++)
        rows += (uint32_t)counts[run];
    CHECK(rows <= COLUMN_CHUNK);
    column_time_put(times_ns, counts, runs, scratch, out);
    if (out->failed || (out->size - start) * 8 <= rows) /* The times are regular. */
        return;
    for (; whole < rows && times_ns[whole] % minute_ns == 0; whole++)
        shrunk_ns[whole] = times_ns[whole] / SECONDS_PER_MINUTE;
    if (whole < rows)
        return;
    out->size = start;
    column_time_put(shrunk_ns, counts, runs, scratch, out);
    if (!out->failed)
        out->data[start] = CODEC_MINUTES;
}

/* ---- Reading ------------------------------------------------------------------------------- */

struct form {
    bool is_whole;
    unsigned unit;   /* An index of units_ns. */
    int64_t unit_ns; /* That unit, or a minute. */
};

/* Sets reader->bad. */
static inline struct form read_form(struct reader *reader)
{
    uint8_t codec = reader_u8(reader), unit = reader_u8(reader);
    struct form form = {(unit & WHOLE) != 0, unit & UNIT, units_ns[unit & UNIT]};

    if (codec == CODEC_MINUTES && form.unit == UNIT)
        form.unit_ns *= SECONDS_PER_MINUTE;
    else if (codec != CODEC)
        reader->bad = true;
    reader->bad |= unit > UNIT + WHOLE;
    return form;
}

/* Convert up to COLUMN_CHUNK times to ns. False: one of them overflows. */
static bool multiply(int64_t *times, uint32_t count, struct form form)
{
    bool overflows = false;

    if (form.unit_ns == units_ns[form.unit])
        return form.unit == 0 || simd_kernels()->multiply_times(times, count, form.unit);
    for (uint32_t i = 0; i < count; i++)
        overflows |= __builtin_mul_overflow(times[i], form.unit_ns, &times[i]);
    return !overflows;
}

/* The rows of runs `first` to `end` - 1: `start` to `after` - 1. */
struct some {
    uint32_t first, end;
    uint32_t start, after;
};

static struct some find_rows(const uint64_t *counts, uint32_t first, uint32_t end)
{
    struct some some = {first, end, 0, 0};

    for (uint32_t run = 0; run < first; run++)
        some.start += (uint32_t)counts[run];
    some.after = some.start;
    for (uint32_t run = first; run < end; run++)
        some.after += (uint32_t)counts[run];
    return some;
}

static void get_whole(struct reader *reader, const uint64_t *counts, const struct some *some,
                      uint32_t rows, struct form form, int64_t *ret_times_ns)
{
    for (uint32_t at = 0; at < some->after && !reader->bad; at += COLUMN_CHUNK) {
        uint32_t count = chunk_at(at, rows);

        if (at + count <= some->start) {
            column_int_skip_chunk(reader, count);
            continue;
        }
        column_int_get_chunk(reader, count, (uint64_t *)ret_times_ns + at);
        if (!reader->bad && !multiply(ret_times_ns + at, count, form))
            reader->bad = true;
    }
    ret_times_ns += some->start;
    for (uint32_t run = some->first; run < some->end && !reader->bad; run++) {
        reader->bad =
            counts[run] > 1 && !simd_kernels()->times_ascend(ret_times_ns, (uint32_t)counts[run]);
        ret_times_ns += counts[run];
    }
}

static void get_differences(struct reader *reader, const uint64_t *counts, uint32_t runs,
                            const struct some *some, uint32_t rows, int64_t unit_ns,
                            uint64_t *scratch, int64_t *ret_times_ns)
{
    uint64_t *deltas = (uint64_t *)ret_times_ns + runs;
    uint64_t *delta = deltas + some->start - some->first;
    uint32_t at = some->start;
    uint32_t chunk_end = (some->end + COLUMN_CHUNK - 1) / COLUMN_CHUNK * COLUMN_CHUNK;

    column_int_get_some(reader, runs, some->first, some->end, scratch);
    column_int_skip(reader, chunk_end < runs ? runs - chunk_end : 0);
    /* The differences are at the end of the result. Each is read before its place is
     * overwritten. */
    column_int_get_some(reader, rows - runs, some->start - some->first, some->after - some->end,
                        deltas);
    for (uint32_t run = some->first; run < some->end && !reader->bad; run++) {
        uint32_t end = at + (uint32_t)counts[run];
        int64_t time;

        if (__builtin_mul_overflow((int64_t)scratch[run], unit_ns, &time))
            reader->bad = true;
        ret_times_ns[at] = time;
        for (at++; at < end; at++) {
            uint64_t step;

            if (__builtin_mul_overflow(*delta, (uint64_t)unit_ns, &step) ||
                step > (uint64_t)INT64_MAX - (uint64_t)time) {
                reader->bad = true;
                return;
            }
            delta++;
            time = (int64_t)((uint64_t)time + step);
            ret_times_ns[at] = time;
        }
    }
}

/* Runs of one row have no differences. */
static void get_singles(struct reader *reader, uint32_t rows, struct form form,
                        int64_t *ret_times_ns)
{
    column_int_get(reader, rows, (uint64_t *)ret_times_ns);
    for (uint32_t at = 0; at < rows && !reader->bad; at += COLUMN_CHUNK)
        reader->bad = !multiply(ret_times_ns + at, chunk_at(at, rows), form);
}

void column_time_get_some(struct reader *reader, const uint64_t *counts, uint32_t runs,
                          uint32_t rows, uint32_t first, uint32_t end, uint64_t *scratch,
                          int64_t *ret_times_ns)
{
    struct some some =
        runs == rows ? (struct some){first, end, first, end} : find_rows(counts, first, end);
    struct form form = read_form(reader);

    if (reader->bad)
        return;
    if (form.is_whole)
        get_whole(reader, counts, &some, rows, form, ret_times_ns);
    else if (runs == rows)
        get_singles(reader, rows, form, ret_times_ns);
    else
        get_differences(reader, counts, runs, &some, rows, form.unit_ns, scratch, ret_times_ns);
}

void column_time_get(struct reader *reader, const uint64_t *counts, uint32_t runs, uint32_t rows,
                     uint64_t *scratch, int64_t *ret_times_ns)
{
    column_time_get_some(reader, counts, runs, rows, 0, runs, scratch, ret_times_ns);
}

int64_t column_time_get_one(struct reader *reader, uint32_t runs, uint32_t rows, uint32_t run,
                            uint32_t start, uint32_t row)
{
    struct form form = read_form(reader);
    int64_t time = 0;

    if (reader->bad)
        return 0;
    if (form.is_whole) {
        time = (int64_t)column_int_get_one(reader, rows, row);
    } else {
        uint32_t chunk_end = (run / COLUMN_CHUNK + 1) * COLUMN_CHUNK;

        time = (int64_t)column_int_get_one(reader, runs, run);
        if (row > start) {
            column_int_skip(reader, chunk_end < runs ? runs - chunk_end : 0);
            time = (int64_t)((uint64_t)time +
                             column_int_get_sum(reader, rows - runs, start - run, row - run));
        }
    }
    if (__builtin_mul_overflow(time, form.unit_ns, &time))
        reader->bad = true;
    return time;
}

/* ---- Strides ------------------------------------------------------------------------------- */

/* Converts the strides of a column of integers to strides of times. */
struct strider {
    const struct column_time_part *part;
    int64_t unit_ns;

    struct reader reader;
    uint32_t left;    /* Integers in the chunks that have not been read. */
    uint32_t at, end; /* The elements of `chunk` that have not been taken. */
    struct column_int_stride *chunk;

    struct column_time_stride *strides;
    uint32_t count, most;
    int64_t last_ns; /* The last time of the last stride. */
};

/* Take the next 1 to `most` integers. False: they cannot be read as strides. */
static inline bool take(struct strider *strider, uint32_t most, struct column_int_stride *ret_taken)
{
    struct column_int_stride *next;

    if (strider->at == strider->end) {
        uint32_t size = chunk_at(0, strider->left);

        /* A chunk with a width usually means jitter, so it is only unpacked after regular ones. */
        strider->end =
            column_int_get_strides(&strider->reader, size, strider->end > 0, strider->chunk);
        strider->at = 0;
        strider->left -= size;
        if (strider->end == 0)
            return false;
    }
    next = &strider->chunk[strider->at];
    *ret_taken = *next;
    ret_taken->count = next->count < most ? next->count : most;
    next->count -= ret_taken->count;
    next->first += ret_taken->count * next->step;
    strider->at += next->count == 0;
    return true;
}

/* Start at integer `first` of the `count` that the reader is at. */
static bool seek(struct strider *strider, uint32_t count, uint32_t first)
{
    uint32_t skipped = first - first % COLUMN_CHUNK;
    struct column_int_stride taken;

    column_int_skip(&strider->reader, skipped);
    strider->left = count - skipped;
    for (; skipped < first; skipped += taken.count)
        if (!take(strider, first - skipped, &taken))
            return false;
    return true;
}

/* Append a stride of times in the column's unit. False: it is not valid, or there is no room. */
static inline bool add_stride(struct strider *strider, uint32_t run, uint32_t start,
                              struct column_int_stride times)
{
    int64_t first_ns, step_ns, span_ns, last_ns;

    if (strider->count == strider->most ||
        __builtin_mul_overflow((int64_t)times.first, strider->unit_ns, &first_ns) ||
        __builtin_mul_overflow(times.count > 1 ? (int64_t)times.step : 1, strider->unit_ns,
                               &step_ns) ||
        __builtin_mul_overflow(step_ns, (int64_t)times.count - 1, &span_ns) ||
        __builtin_add_overflow(first_ns, span_ns, &last_ns))
        return false;
    if (step_ns <= 0 || first_ns < strider->part->min_ns || last_ns > strider->part->max_ns)
        return false;
    if (strider->count > 0 && strider->strides[strider->count - 1].run == run &&
        first_ns <= strider->last_ns)
        return false;
    strider->strides[strider->count++] =
        (struct column_time_stride){run, start, times.count, first_ns, step_ns};
    strider->last_ns = last_ns;
    return true;
}

static bool stride_whole(struct strider *strider)
{
    const struct column_time_part *part = strider->part;
    struct column_int_stride times;

    if (!seek(strider, part->rows, part->start))
        return false;
    for (uint32_t run = part->first, row = part->start; run < part->end; run++)
        for (uint32_t end = row + part->counts[run]; row < end; row += times.count)
            if (!take(strider, end - row, &times) || !add_stride(strider, run, row, times))
                return false;
    return true;
}

/* Equal differences form a stride. The first one of a run also includes the run's first row. */
static bool stride_run(struct strider *strider, uint32_t run, uint32_t start, uint64_t first)
{
    struct column_int_stride times = {1, first, 0}, differences;

    for (uint32_t left = strider->part->counts[run] - 1; left > 0; left -= differences.count) {
        if (!take(strider, left, &differences) || (differences.step != 0 && differences.count > 1))
            return false;
        if (times.count > 1 && times.step != differences.first) {
            if (!add_stride(strider, run, start, times))
                return false;
            start += times.count;
            times.first += (times.count - 1) * times.step + differences.first;
            times.count = 0;
        }
        times.count += differences.count;
        times.step = differences.first;
    }
    return add_stride(strider, run, start, times);
}

static bool stride_differences(struct strider *strider, uint64_t *firsts)
{
    const struct column_time_part *part = strider->part;
    struct reader of_firsts = strider->reader;

    column_int_skip(&strider->reader, part->runs);
    if (!seek(strider, part->rows - part->runs, part->start - part->first))
        return false;
    column_int_get_some(&of_firsts, part->runs, part->first, part->end, firsts);
    for (uint32_t run = part->first, row = part->start; run < part->end; row += part->counts[run++])
        if (of_firsts.bad || !stride_run(strider, run, row, firsts[run]))
            return false;
    return true;
}

uint32_t column_time_get_strides(struct reader reader, const struct column_time_part *part,
                                 uint64_t *scratch, uint32_t most,
                                 struct column_time_stride *ret_strides)
{
    struct column_int_stride chunk[COLUMN_INT_STRIDES_MAX];
    struct form form = read_form(&reader);
    struct strider strider = {.part = part,
                              .unit_ns = form.unit_ns,
                              .reader = reader,
                              .chunk = chunk,
                              .strides = ret_strides,
                              .most = most};

    if (reader.bad ||
        !(form.is_whole ? stride_whole(&strider) : stride_differences(&strider, scratch)))
        return 0;
    if (strider.reader.bad || (part->end == part->runs && !reader_done(&strider.reader)))
        return 0;
    return strider.count;
}
