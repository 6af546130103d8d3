/*
 * summary.h - partial results of the functions that need all points, by group and window.
 *
 *     shard 0: columns --add--> summary --encode--.
 *     shard 1: columns --add--> summary --encode--+--merge--> summary --next--> results
 *                        or sorted slices of rows ----add-------^
 *
 * A *cell* is one group in one window. It has a *state* for each field and kind of function, which
 * calls of that kind share:
 *
 *     stddev               the count, the mean and the sum of squared deviations
 *     integral, increase   the sum of the steps between the neighboring points of each series
 *     median, percentile   all values, packed as in a block
 *     distinct, mode       the distinct values
 *     other selectors      the best rows so far
 *
 * Rows and parts may arrive in any order. That changes only the last digits of a deviation or an
 * area. Ties are broken as in InfluxDB 1.x: by time, and then by the sort keys of the series.
 *
 * Steps are the exception: the rows of each series must then come in the order of time, with the
 * series' *lines*, which remember its previous points. An increase gives a step to the window of
 * its later point. An integral splits it at the edges of windows, and has no step across a marker.
 *
 * Memory   All of it is counted, and reserved through a callback.
 * Errors   Those of the callbacks, and ERR_NO_MEMORY. After one, only summary_free() is allowed.
 * Thread   One at a time.
 */
#ifndef STORAGE_AGGREGATE_SUMMARY_H
#define STORAGE_AGGREGATE_SUMMARY_H

#include "storage/aggregate/counter.h"
#include "storage/aggregate/summary_plan.h"
#include "storage/query/order_key.h"
#include "storage/query/points.h"

struct summary;

struct summary_memory {
    uint64_t limit; /* In bytes. Buffers that only save time take a small part of it. */
    uint64_t
        reserved; /* The bytes that reserve() has granted. The owner refunds them at the end. */
    enum err (*reserve)(struct summary_memory *memory, uint64_t bytes);
};

/** Create an empty summary. The plan and the account are borrowed until summary_free(). */
MUST_CHECK enum err summary_new(const struct summary_plan *plan, struct summary_memory *memory,
                                struct summary **ret_summary);
void summary_free(struct summary *summary); /* NULL is allowed. */
/** The memory in use, in bytes. */
uint64_t summary_bytes(const struct summary *summary);

/* ---- Adding rows --------------------------------------------------------------------------- */

/** Find or add a group. Groups are finished in the byte order of their keys. */
MUST_CHECK enum err summary_group(struct summary *summary, struct slice key, uint32_t *ret_group);

/** What is needed of a series only when one of its rows is kept. */
struct summary_series {
    struct slice key;              /* Breaks ties. Equal keys leave that to the order of arrival. */
    const struct order_tags *tags; /* May be NULL if no auxiliary column is a tag. */
};

/** What a call that adds up steps remembers of one series. */
struct summary_line {
    /* For an integral: the previous point, whose value is a float. A zeroed struct has none. */
    bool has_point;
    int64_t time_ns;
    uint64_t bits;
    struct counter *counter; /* Borrowed. For an increase. */
};

/** Rows of one group, in ascending order of time. None of their values is NaN. */
struct summary_rows {
    uint32_t group;
    uint32_t start, count; /* The rows' position in the arrays. */
    const int64_t *times_ns;
    const struct points *fields; /* One for each field of the query, with presence codes 0 and 1. */
    /* If a call adds up steps, the rows are those of one series, and this has its line for each
     * call. Otherwise they may belong to several series, unless an auxiliary column is a tag. */
    struct summary_line *lines;
    /* Describe the series. The result is borrowed until summary_add() returns. */
    enum err (*describe)(void *arg, struct summary_series *ret_series);
    void *arg;
};

/** Add rows, of which nothing stays borrowed. An increase has the errors of counter.h. */
MUST_CHECK enum err summary_add(struct summary *summary, const struct summary_rows *rows);
/** End the counter of an increase, which is the plan's call number `call`, with the readings that
 * follow the time range. They decide the steps that it still holds. */
MUST_CHECK enum err summary_end_counter(struct summary *summary, uint32_t group, uint32_t call,
                                        struct counter *counter, const struct counter_level *after,
                                        uint32_t after_count);

/** Remove all that has been added to the window of a time, in one group. */
void summary_remove(struct summary *summary, uint32_t group, int64_t time_ns);

/** Whether the plan only selects the largest or smallest values, so that summary_excludes() can
 * save work. */
bool summary_can_exclude(const struct summary *summary);
/** If so: whether no row in this time range can be selected, given the bits of the smallest and the
 * largest of their values, which have the call's type. */
bool summary_excludes(struct summary *summary, uint32_t group, int64_t first_ns, int64_t last_ns,
                      uint64_t min, uint64_t max);

/* ---- Parts --------------------------------------------------------------------------------- */

/** Takes a part, which is borrowed and not empty. It has about 256 KiB, unless a row is larger. */
typedef enum err (*summary_part_cb)(void *arg, struct slice part);

/** Encode all cells as parts, and remove them. Groups keep their numbers. */
MUST_CHECK enum err summary_encode(struct summary *summary, summary_part_cb take, void *arg);
/** Add an untrusted part of a summary with the same plan. ERR_INVALID. */
MUST_CHECK enum err summary_merge(struct summary *summary, struct slice part);

/* ---- Results ------------------------------------------------------------------------------- */

struct summary_value {
    unsigned type; /* enum field_type, or 0 if the value is null. */
    uint64_t bits;
    struct slice text; /* The value of a string. */
};

/** A result of a call in a cell. All of it is borrowed. */
struct summary_result {
    struct slice group; /* The group's key. */
    struct summary_window window;
    uint32_t call;
    struct summary_value value;      /* A sum of integers that overflows is a float. */
    int64_t time_ns;                 /* The selected row's, where the plan provides for it. */
    const struct summary_value *aux; /* One for each auxiliary column. */
};

typedef enum err (*summary_result_cb)(void *arg, const struct summary_result *result);

/**
 * Pass on the results of the next cell, in the order of groups and windows. Several rows of one
 * call come in the order of time.
 *
 * work     Increased by about the number of values that were examined.
 * Errors   ERR_END after the last cell. The summary then has no cells, and rows may be added again.
 *          ERR_INVALID if a part was malformed.
 */
MUST_CHECK enum err summary_next(struct summary *summary, summary_result_cb take, void *arg,
                                 uint64_t *work);

#endif
