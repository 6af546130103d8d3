/*
 * scribe.h - formats the rows of one writer as line protocol or JSON, at little cost.
 *
 *                     scribe_put_series()      scribe_put_values()
 *    line protocol    load_rows,device=d17      f0=1.25,f1=0.50 1800000000000000000\n
 *    JSON             load_rows/d17            {"f0":1.25,"f1":0.50,"ts":1800000000000000000}
 *
 * Independent devices give their time in milliseconds. The generator shares its cores with the
 * nodes, so the parts of a row are inline, and each protocol has one loop over a batch. They write
 * beyond the end that they return, but all parts of a row stay within `row_size_max` bytes.
 *
 * Thread   That of the writer.
 */
#ifndef LOADGEN_SCRIBE_H
#define LOADGEN_SCRIBE_H

#include <stdlib.h>
#include <string.h>

#include "loadgen/workload.h"
#include "storage/base/bytes.h"
#include "storage/text/decimal.h"

enum {
    SCRIBE_SERIES_MAX = WORKLOAD_TAGS_MAX * 64, /* The space for scribe_put_series(). */
    SCRIBE_FIELD_MAX = 32,
    SCRIBE_TIME_MAX = 96,
    SCRIBE_ROW_MAX = SCRIBE_SERIES_MAX + PLAN_FIELDS_MAX * SCRIBE_FIELD_MAX + SCRIBE_TIME_MAX,
    SCRIBE_EIGHT_DIGITS = 100000000,
};

/** A short text, which is copied whole: that is faster than a copy of its size. */
struct scribe_piece {
    char text[31];
    uint8_t size;
};

/** The same for the whole part of a value, with the point or the "i" that follows it. */
struct scribe_number {
    char text[7];
    uint8_t size;
};

struct scribe {
    const struct workload *workload; /* Borrowed until scribe_fini(). */
    size_t row_size_max;
    uint32_t field_count;
    bool is_integer, is_independent;
    char row_end; /* A line feed, or the brace that ends an object. */
    /* Owned: the tags of each series of this writer, made on first use. It is NULL where series
     * differ only by their number, which then stands between `before` and `after`. */
    char **tags;
    struct scribe_piece before; /* The text with which all series begin. */
    struct scribe_piece after;
    struct scribe_piece fields[PLAN_FIELDS_MAX]; /* The text before each value. */
    struct scribe_number wholes[WORKLOAD_WHOLE_MAX + 1];
    char hundredths[100][4];
    /* Consecutive rows share most digits of their time, and those of independent devices all.
     * `time` is the text up to the end of these digits, for the `time_span_ns` from `time_ns`. */
    struct scribe_piece time;
    uint64_t time_ns, time_span_ns;
};

/** Returns false if memory is short. There is then nothing to free. */
bool scribe_init(struct scribe *scribe, const struct workload *workload);
void scribe_fini(struct scribe *scribe);

/** Append the rows of a batch as line protocol. Sets out->failed if memory is short. */
void scribe_put_lines(struct scribe *scribe, const struct workload_batch *batch, struct bytes *out);

/** The name of a field of line protocol. It is borrowed from the scribe. */
static inline struct slice scribe_field_name(const struct scribe *scribe, uint32_t field)
{
    return (struct slice){scribe->fields[field].text + 1, scribe->fields[field].size - 2u};
}

/* The rare cases of the inline functions. */
char *scribe_put_tags(struct scribe *scribe, uint32_t series, char *out);
void scribe_set_time(struct scribe *scribe, uint64_t time_ns);

static inline char *scribe_put_piece(char *out, const struct scribe_piece *piece)
{
    size_t size = piece->size;

    memcpy(out, piece, sizeof *piece);
    return out + size;
}

/* The eight digits of a value below SCRIBE_EIGHT_DIGITS, as bytes from 0 to 9 in the order of the
 * text. Each step splits all parts of the word at once: into fours, into pairs, into digits. The
 * products divide by 100 and by 10, exactly for parts of that size. */
static inline uint64_t scribe_eight_digits(uint32_t value)
{
    uint64_t word = value / 10000 | (uint64_t)(value % 10000) << 32;
    uint64_t high = word * 5243 >> 19 & 0x0000007f0000007fu;

    word = high | (word - high * 100) << 16;
    high = word * 103 >> 10 & 0x000f000f000f000fu;
    return high | (word - high * 10) << 8;
}

/* Write the digits of such a value without leading zeros, but at least `count_min` of them. */
static inline char *scribe_put_digits(char *out, uint32_t value, unsigned count_min)
{
    uint64_t digits = scribe_eight_digits(value);
    unsigned zeros = (unsigned)__builtin_ctzll(digits | UINT64_C(1) << (64 - 8 * count_min)) / 8;
    uint64_t text;

    zeros = count_min == 8 ? 0 : zeros; /* The compiler does not see this by itself. */
    text = (digits | DECIMAL_ZEROS) >> 8 * zeros;
    memcpy(out, &text, sizeof text);
    return out + sizeof text - zeros;
}

/** Write the number of a series, and return its end. */
static inline char *scribe_put_number(char *out, uint32_t series)
{
    static_assert((int)PLAN_SERIES_MAX <= (int)SCRIBE_EIGHT_DIGITS, "a series has eight digits");
    return scribe_put_digits(out, series, 1);
}

/** Write what follows `before` in the text of a series, and return its end. */
static inline char *scribe_put_series_rest(struct scribe *scribe, uint32_t series, char *out)
{
    if (scribe->tags != NULL)
        return scribe_put_tags(scribe, series, out);
    out = scribe_put_number(out, series);
    return scribe->after.size == 0 ? out : scribe_put_piece(out, &scribe->after);
}

/** Write the table and tags of a series, or its topic, and return the end. */
static inline char *scribe_put_series(struct scribe *scribe, uint32_t series, char *out)
{
    return scribe_put_series_rest(scribe, series, scribe_put_piece(out, &scribe->before));
}

static inline char *scribe_put_value(const struct scribe *scribe, int32_t value, char *out)
{
    uint32_t amount = (uint32_t)abs(value);
    bool is_integer = scribe->is_integer;
    const struct scribe_number *whole = &scribe->wholes[is_integer ? amount : amount / 100];
    size_t size = whole->size;

    if (value < 0)
        *out++ = '-';
    memcpy(out, whole, sizeof *whole);
    if (is_integer)
        return out + size;
    memcpy(out + size, scribe->hundredths[amount % 100], 2);
    return out + size + 2;
}

/** Write the time of a row, and return the end of the row. */
static inline __attribute__((always_inline)) char *scribe_put_time(struct scribe *scribe,
                                                                   uint64_t time_ns, char *out)
{
    if (time_ns - scribe->time_ns >= scribe->time_span_ns)
        scribe_set_time(scribe, time_ns);
    out = scribe_put_piece(out, &scribe->time);
    if (!scribe->is_independent)
        out = scribe_put_digits(out, (uint32_t)(time_ns - scribe->time_ns), 8);
    *out = scribe->row_end;
    return out + 1;
}

/** Write the fields and the time of row `at` of a batch, and return the end of the row. */
static inline __attribute__((always_inline)) char *
scribe_put_values(struct scribe *scribe, const struct workload_batch *batch, uint32_t at, char *out)
{
    uint32_t count = scribe->field_count;
    const int16_t *values = &batch->values[at * count];
    uint64_t time_ns = (uint64_t)batch->times_ns[at];

    for (uint32_t f = 0; f < count; f++)
        out = scribe_put_value(scribe, values[f], scribe_put_piece(out, &scribe->fields[f]));
    return scribe_put_time(scribe, time_ns, out);
}

#endif
