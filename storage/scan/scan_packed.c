#include "storage/scan/scan_packed.h"

#include <inttypes.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/codec/column.h"
#include "storage/codec/column_aggregate.h"
#include "storage/codec/column_float.h"

enum {
    RUNS_MAX = BLOCK_ROWS_MAX + SCAN_PACKED_CHUNKS, /* Each chunk may cut a run in two. */
    FEW = 2, /* For up to this many runs, a chunk is unpacked once for each. */
};

/* The field that is being added. */
struct packed_field {
    struct aggregate *into;
    const struct section_reader *section;
    uint32_t agg;
    uint32_t at;    /* The field's position in the section. */
    uint32_t field; /* The field's number in `into`. */
    enum field_type type;
};

/* ---- Runs of chunks ------------------------------------------------------------------------- */

void scan_packed_fini(struct scan_packed *packed)
{
    free(packed->runs);
    *packed = (struct scan_packed){0};
}

/* The part of a run in the chunk of `count` rows that begins at row `start`; `before` is the part
 * before it. */
static struct simd_run cut(const struct aggregate_run *run, uint32_t start, uint32_t count,
                           uint32_t inverse, const struct simd_run *before)
{
    uint32_t first = run->start > start ? run->start - start : 0;
    uint32_t end = min_u32(run->start + run->rows - start, count);

    return (struct simd_run){
        .into = run->cell,
        .first = (uint16_t)first,
        .end = (uint16_t)end,
        .before = before->end == first ? before->last : column_int_place(count, inverse, first),
        .last = column_int_place(count, inverse, end),
        .window = simd_window(end - first),
    };
}

/* As cut() for a chunk in which each row is a run, as when many devices report once a block. */
static void cut_singles(const struct aggregate_run *runs, uint32_t count, struct simd_run *ret_runs)
{
    uint32_t inverse = column_int_inverse(count), lane_rows = simd_rows(count);
    uint16_t before = 0;

    for (uint32_t row = 0; row < count;) {
        uint16_t place = column_int_place(count, inverse, row + 1);

        for (uint32_t end = min_u32(row + lane_rows, count); row < end; row++) {
            ret_runs[row] = (struct simd_run){.into = runs[row].cell,
                                              .first = (uint16_t)row,
                                              .end = (uint16_t)(row + 1),
                                              .before = before,
                                              .last = place,
                                              .window = simd_window(1)};
            before = place;
            place += SIMD_LANES;
        }
    }
}

enum err scan_packed_begin(struct scan_packed *packed, const struct aggregate *into, uint32_t rows)
{
    uint32_t run_count, next = 0, made = 0;
    const struct aggregate_run *runs = aggregate_runs(into, &run_count);

    if (packed->runs == NULL)
        packed->runs = malloc(RUNS_MAX * sizeof *packed->runs);
    if (packed->runs == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for the runs of a chunk");
    packed->rows = rows;
    for (uint32_t chunk = 0, start = 0; start < rows; chunk++, start += COLUMN_CHUNK) {
        uint32_t count = min_u32(rows - start, COLUMN_CHUNK);
        uint32_t inverse = column_int_inverse(count);
        const struct simd_run none = {0}, *before = &none;

        if (run_count == rows) {
            cut_singles(runs + start, count, packed->runs + start);
            next = made = start + count;
        }
        while (next < run_count && runs[next].start < start + count) {
            CHECK(made < RUNS_MAX);
            packed->runs[made] = cut(&runs[next], start, count, inverse, before);
            before = &packed->runs[made++];
            if (runs[next].start + runs[next].rows > start + count)
                break; /* The next chunk has the rest. */
            next++;
        }
        packed->ends[chunk] = made;
    }
    packed->run_count = made;
    return ERR_OK;
}

/* ---- A chunk -------------------------------------------------------------------------------- */

static enum err corrupt(const struct packed_field *field)
{
    struct slice name = section_field(field->section, field->at).name;
    const struct snapshot_source *source = field->section->source;

    if (source->segment == NULL) /* scan_decode.c adds which block it is. */
        return err_set(ERR_CORRUPT, "bad values of field %.*s", (int)name.size, name.data);
    return err_set(ERR_CORRUPT,
                   "%s: group %" PRIu32 ", chunk %" PRIu32 ": bad values of field %.*s",
                   segment_path(source->segment), source->group, field->section->at, (int)name.size,
                   name.data);
}

/* Unpack the values and add them one by one. That works for all values. */
static enum err add_values(const struct packed_field *field, struct reader *values, uint32_t count,
                           const struct simd_run *runs, uint32_t run_count)
{
    uint64_t bits[COLUMN_CHUNK];

    if (field->type == FIELD_FLOAT)
        column_float_get_chunk(values, count, bits);
    else
        column_int_get_chunk(values, count, bits);
    return values->bad ? corrupt(field)
                       : aggregate_add_values(field->into, field->field, runs, run_count, bits);
}

static enum err add_sums(const struct packed_field *field, struct reader *values, uint32_t count,
                         const struct simd_run *runs, uint32_t run_count)
{
    struct column_int_sums sums;
    uint8_t exponent;

    return column_aggregate_sums(values, field->type, count, runs, run_count, &exponent, &sums)
               ? aggregate_add_sums(field->into, field->field, exponent, runs, run_count, &sums)
               : add_values(field, values, count, runs, run_count);
}

/* Find the minimum or maximum of each of a few runs by unpacking the chunk for each of them. */
static void find_few(const struct packed_field *field, struct reader *values, uint32_t count,
                     const struct simd_run *runs, uint32_t run_count, uint64_t *ret_bits)
{
    struct reader rest = *values;

    for (uint32_t i = 0; i < run_count && !rest.bad; i++) {
        struct column_aggregate totals = {0};

        rest = *values;
        column_aggregate_chunk(&rest, field->type, count, runs[i].first, runs[i].end, &totals);
        ret_bits[i] = field->agg == QUERY_MIN ? totals.min : totals.max;
        if (field->type == FIELD_FLOAT && totals.exact && !rest.bad)
            ret_bits[i] = column_aggregate_float(ret_bits[i], totals.exponent);
    }
    *values = rest;
}

static enum err add_extremes(const struct packed_field *field, struct reader *values,
                             uint32_t count, const struct simd_run *runs, uint32_t run_count)
{
    uint64_t bits[COLUMN_CHUNK];

    if (run_count <= FEW)
        find_few(field, values, count, runs, run_count, bits);
    else if (!column_aggregate_extremes(values, field->type, count, field->agg == QUERY_MIN, runs,
                                        run_count, bits))
        return add_values(field, values, count, runs, run_count);
    return values->bad ? corrupt(field)
                       : aggregate_add_extremes(field->into, field->field, runs, run_count, bits);
}

/* -------------------------------------------------------------------------------------------- */

enum err scan_packed_add(struct scan_packed *packed, struct aggregate *into,
                         struct section_reader *reader, uint32_t agg, uint32_t at, uint32_t field,
                         bool *ret_done)
{
    const struct packed_field of = {into, reader, agg, at, field, section_field(reader, at).type};
    bool is_sum = agg == QUERY_SUM || agg == QUERY_MEAN;
    struct reader values;
    uint32_t run = 0;
    enum err err;

    *ret_done = false;
    if (at == SECTION_ROW_FIELD)
        return ERR_OK;
    if (!is_sum && (of.type == FIELD_STRING || (agg != QUERY_MIN && agg != QUERY_MAX)))
        return ERR_OK;
    err = section_packed(reader, at, &values);
    if (err != ERR_OK || reader_left(&values) == 0)
        return err;
    *ret_done = true;
    column_open_values(&values);
    if (values.bad)
        return corrupt(&of);
    for (uint32_t start = 0, chunk = 0; start < packed->rows && err == ERR_OK; chunk++) {
        uint32_t count = min_u32(packed->rows - start, COLUMN_CHUNK);
        uint32_t run_count = packed->ends[chunk] - run;
        const struct simd_run *runs = packed->runs + run;

        if (run == packed->run_count)
            break; /* No run reaches into the later chunks. */
        if (run_count == 0) {
            column_aggregate_skip(&values, of.type, count);
            err = values.bad ? corrupt(&of) : ERR_OK;
        } else {
            err = is_sum ? add_sums(&of, &values, count, runs, run_count)
                         : add_extremes(&of, &values, count, runs, run_count);
        }
        run = packed->ends[chunk];
        start += count;
    }
    return err;
}
