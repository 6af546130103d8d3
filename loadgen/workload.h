/*
 * workload.h - rows as a function of their number, so that what was written can be checked later
 * without keeping it.
 *
 * A writer owns the series with `series % writers == writer`, and numbers its rows 0, 1, 2, ...
 * Row k of writer w has the slot k * writers + w, and the time
 *
 *     start_ns + slot * step_ns + jitter - band * WORKLOAD_BAND_NS
 *
 * Jitter is below a step; only late rows have a band other than 0. So no two rows of a run have the
 * same time, and the time of a row that is read back tells its writer and number. Everything else
 * follows from seed, w and k.
 *
 * Times do not run ahead of the clock, so a run finds no rows of earlier ones among its own. Late
 * rows would: they have the tag "run", which also makes new series new.
 *
 * Independent devices (plan_is_independent()) choose the series and read the clock themselves. The
 * number of such a row consists of the two, and its values follow from that number as usual.
 *
 * Remote write has only milliseconds, so the rows of `metrics` share their times. A writer owns a
 * range of series there, and its nth round over them has the time start_ns + n ms. Series s is the
 * table of metric `s % metrics` for the device `s / metrics`.
 *
 * The fields of a sparse table are numbered, and workload_row_field() tells those of a row.
 */
#ifndef LOADGEN_WORKLOAD_H
#define LOADGEN_WORKLOAD_H

#include <stdbool.h>
#include <stdint.h>

#include "loadgen/plan.h"

#define WORKLOAD_BAND_NS       INT64_C(600000000000)
#define WORKLOAD_RUN_TAG       "run"
#define WORKLOAD_METRIC_PREFIX "load_metric_"
#define WORKLOAD_JOB           "load" /* The tag "job" of the series of `metrics`. */
#define WORKLOAD_SPARSE_PREFIX "m"

struct workload {
    enum plan_workload kind;
    uint32_t series;
    uint32_t fields;
    uint32_t metrics;
    uint32_t writers;
    uint64_t seed;
    int64_t start_ns;
    uint32_t step_ns;
    uint32_t bands;
    char run[16]; /* The value of WORKLOAD_RUN_TAG; "": series do not have it. */
    /* Rows are JSON messages, whose only tag is their topic. A workload with other tags is not. */
    bool as_json;
};

enum {
    WORKLOAD_TAGS_MAX = 10,
    WORKLOAD_TEXT_MAX = 40,
    WORKLOAD_WHOLE_MAX = 100, /* No value of a field has a larger whole part. */
    WORKLOAD_SERIES_BITS = 27,
    WORKLOAD_METRIC_DIGITS = 5, /* The names of `metrics` have leading zeros. */
    WORKLOAD_DEVICE_DIGITS = 8,
};

struct workload_tag {
    const char *name;
    char value[WORKLOAD_TEXT_MAX];
};

void workload_init(struct workload *workload, const struct plan *plan, int64_t start_ns);
/** As workload_init(), for the run after one that has used so many slots. */
void workload_renew(struct workload *workload, const struct plan *plan, int64_t start_ns,
                    uint64_t slots);

/** The name of the table, or the prefix of the tables of `metrics`. */
const char *workload_table(const struct workload *workload);
/** The number of fields that a table has. Only a sparse one has more than each of its rows. */
uint32_t workload_table_fields(const struct workload *workload);
/** Name of a field. Static, or written to `room`, which has 16 bytes. */
const char *workload_field(const struct workload *workload, uint32_t field, char *room);
/** Whether fields are integers. If not, they are floats with two decimals. */
bool workload_is_integer(const struct workload *workload);
/** The tags of a series, by name. Returns their number, at most WORKLOAD_TAGS_MAX. */
uint32_t workload_tags(const struct workload *workload, uint32_t series,
                       struct workload_tag *ret_tags);
/** Find the series for which workload_series_tag() has this value, or the device of `metrics`. -1:
 * there is none. */
int64_t workload_series_of(const struct workload *workload, const char *tag_value);
/** The name of the tag whose value has the number of the series. */
const char *workload_series_tag(const struct workload *workload);

/** The row that an independent device sends for a series, `after_ms` after start_ns. */
static inline uint64_t workload_device_row(uint32_t series, uint64_t after_ms)
{
    return after_ms << WORKLOAD_SERIES_BITS | series;
}

uint32_t workload_row_series(const struct workload *workload, uint32_t writer, uint64_t row);
int64_t workload_time(const struct workload *workload, uint32_t writer, uint64_t row);
/** The number of rows that a writer has; UINT64_MAX: they do not end. */
uint64_t workload_rows(const struct workload *workload, uint32_t writer);
/** The first time of a slot in a band. */
static inline int64_t workload_slot_ns(const struct workload *workload, uint32_t band,
                                       uint64_t slot)
{
    return workload->start_ns + (int64_t)(slot * workload->step_ns) - band * WORKLOAD_BAND_NS;
}
/** The number of the nth field of a row. It grows with `nth`, which is below `fields`. */
uint32_t workload_row_field(const struct workload *workload, uint32_t series, uint64_t row,
                            uint32_t nth);
/** The value of a field in a row: in hundredths for floats, else the integer itself. */
int64_t workload_value(const struct workload *workload, uint32_t series, uint64_t row,
                       uint32_t field);

/** Find the row of a series of `metrics` that has this time. False: none has. */
bool workload_locate_sample(const struct workload *workload, uint32_t series, int64_t time_ns,
                            uint32_t *ret_writer, uint64_t *ret_row);
/** Find the row that has this time. False: none has. Not for independent devices or `metrics`. */
bool workload_locate(const struct workload *workload, int64_t time_ns, uint32_t *ret_writer,
                     uint64_t *ret_row);

/* ---- Batches --------------------------------------------------------------------------------- */

enum { WORKLOAD_BATCH_MAX = 256 };

/** Rows that are computed together, which saves most of the divisions. It is too large for the
 * stack, and is emptied by setting `count` to 0. */
struct workload_batch {
    uint32_t count;
    uint32_t series[WORKLOAD_BATCH_MAX];
    int64_t times_ns[WORKLOAD_BATCH_MAX];
    /* What workload_value() returns, for all fields of one row after those of another. */
    int16_t values[WORKLOAD_BATCH_MAX * PLAN_FIELDS_MAX];
    uint16_t fields[WORKLOAD_BATCH_MAX * PLAN_FIELDS_MAX]; /* Their fields, in sparse rows. */
};

/** Append `count` rows of a writer, from number `row` on. The batch must have space for them. */
void workload_batch_add(const struct workload *workload, uint32_t writer, uint64_t row,
                        uint32_t count, struct workload_batch *batch);

#endif
