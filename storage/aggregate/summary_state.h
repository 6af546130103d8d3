/*
 * summary_state.h - the interface between a summary and the kinds of its states. It is private to
 * the files of summary.h.
 *
 * A zeroed state is empty. States move in memory, so none points to itself. On the wire, a state is
 * any number of *records*, each of which can be merged on its own:
 *
 *     varint size of the group's key plus 1, or 0 for the previous group | the key |
 *     i64 start of the window | varint number of the state | what its kind writes
 *
 * Thread   The summary's.
 */
#ifndef STORAGE_AGGREGATE_SUMMARY_STATE_H
#define STORAGE_AGGREGATE_SUMMARY_STATE_H

#include "storage/aggregate/aggregate_order.h"
#include "storage/aggregate/summary.h"
#include "storage/base/rand.h"

enum { SUMMARY_RUN_MAX = 1024 };

/** A growing array whose memory is counted. A zeroed struct is empty. */
struct summary_buffer {
    uint8_t *data; /* Owned. */
    uint32_t size, capacity;
};

/** What all states of a summary share. */
struct summary_context {
    const struct summary_plan *plan;
    struct summary_memory *memory;
    uint64_t used; /* In bytes. */
    struct rand rand;
    uint64_t arrivals;    /* Numbers the rows that are kept, to break the last ties. */
    struct bytes scratch; /* For one row or one piece. It is not counted. */
    struct summary_buffer keys, candidates; /* For selecting values by their rank. */

    /* While rows are added: */
    const struct summary_rows *rows;
    int64_t window_ns; /* For an integral: the start of the window that gets the run. */
    bool has_series;
    struct summary_series series;

    /* While cells are encoded. `head` begins each record of the current state. */
    struct bytes part, head;
    struct slice group;
    bool has_group; /* The previous record of `part` has this group. */
    summary_part_cb take_part;

    /* While cells are finished: */
    struct summary_result result;
    struct summary_value *aux; /* Owned: the auxiliary values of `result`. */
    summary_result_cb take_result;
    void *arg;
    uint64_t work;
};

/** The values of one field in one cell: 1 to SUMMARY_RUN_MAX, none of them null. */
struct summary_run {
    uint32_t count;
    const int64_t *times_ns;
    const uint64_t *bits;
    const char *text;
    const uint32_t *rows; /* The row of each value, or NULL if they follow `start` without gaps. */
    uint32_t start;
};

/** One of the states that each cell has. */
struct summary_slot {
    const struct summary_kind *kind;
    struct summary_call call; /* The first of the calls that share it. */
    const uint32_t *calls;    /* The positions of all of them in the plan. */
    uint32_t call_count;
    size_t offset; /* Of the state in a cell. */
    struct summary_context *context;
};

struct summary_kind {
    size_t size;
    enum err (*add)(const struct summary_slot *slot, void *state, const struct summary_run *run);
    /* Write records, each of which begins with summary_state_record(). */
    enum err (*put)(const struct summary_slot *slot, void *state);
    /* Merge one record. If that is malformed, it sets reader->bad. */
    enum err (*merge)(const struct summary_slot *slot, void *state, struct reader *reader);
    /* Pass the results of all calls to summary_state_emit(). Only fini() may follow. */
    enum err (*finish)(const struct summary_slot *slot, void *state);
    void (*fini)(const struct summary_slot *slot, void *state); /* May be NULL. */
};

extern const struct summary_kind summary_sums_totals, summary_sums_moments;
extern const struct summary_kind summary_steps_areas, summary_steps_increases;
extern const struct summary_kind summary_ranks_kind, summary_tally_kind, summary_best_kind;

/** summary_excludes() for a state of summary_best_kind. */
bool summary_best_excludes(const struct summary_slot *slot, const void *state, int64_t first_ns,
                           uint64_t min, uint64_t max);

/** For a state of summary_steps_areas: draw the series' line toward a later point, up to
 * `to_ns`. */
void summary_steps_extend(const struct summary_slot *slot, void *state, int64_t time_ns,
                          double value, int64_t to_ns);

/** For a state of summary_steps_increases: add a step. */
MUST_CHECK enum err summary_steps_count(const struct summary_slot *slot, void *state,
                                        const struct counter_step *step);
/** Gives each step of a counter to the window of its time, which may move all states. */
struct counter_sink summary_state_sink(const struct summary_slot *slot);

/* ---- Memory -------------------------------------------------------------------------------- */

MUST_CHECK enum err summary_state_charge(struct summary_context *context, uint64_t bytes);
/** Raise *charged to `owned`, after an exact sum has grown, which it does by 1 KiB at most. */
MUST_CHECK enum err summary_state_own(struct summary_context *context, uint64_t *charged,
                                      uint64_t owned);
/** Like realloc(), for an array of `size` bytes or NULL. `array` is the address of the pointer. */
MUST_CHECK enum err summary_state_resize(struct summary_context *context, void *array, size_t size,
                                         uint64_t new_size);
void summary_state_free(struct summary_context *context, void *array, size_t size);

/** Make sure that `more` bytes can be appended. ERR_LIMIT if the buffer would exceed 4 GiB. */
MUST_CHECK enum err summary_state_reserve(struct summary_context *context,
                                          struct summary_buffer *buffer, uint64_t more);
MUST_CHECK enum err summary_state_append(struct summary_context *context,
                                         struct summary_buffer *buffer, const void *data,
                                         size_t size);
/** Free a buffer, which is then empty. */
void summary_state_drop(struct summary_context *context, struct summary_buffer *buffer);
/** ERR_NO_MEMORY if an allocation for `bytes` has failed. */
MUST_CHECK enum err summary_state_check(const struct bytes *bytes);

/* ---- Rows ---------------------------------------------------------------------------------- */

/** The values of a run as the bits of floats. They are in `buffer` if they had to be converted. */
const uint64_t *summary_state_floats(unsigned type, const struct summary_run *run,
                                     uint64_t *buffer);

/** The previous point of the series whose rows are being added. */
static inline struct summary_line *summary_state_line(const struct summary_slot *slot)
{
    return &slot->context->rows->lines[slot->calls[0]];
}

/** Set context->series for the rows that are being added. */
MUST_CHECK enum err summary_state_describe(struct summary_context *context);
/** After that: append the auxiliary values of value `at` of a run. Each is a bool that says whether
 * it is present, and then a u64 or a string. */
void summary_state_put_aux(const struct summary_context *context, const struct summary_run *run,
                           uint32_t at, struct bytes *out);
/** Read the first `count` of such values into context->aux. Sets reader->bad. */
void summary_state_get_aux(struct summary_context *context, struct reader *reader, uint32_t count);

/** A string of a run or a column. Its data is never NULL. */
struct slice summary_state_text(const char *text, uint64_t place);

/** The inverse of aggregate_order(). */
static inline uint64_t summary_state_bits(unsigned type, uint64_t rank)
{
    const uint64_t sign = UINT64_C(1) << 63;

    if (type == FIELD_FLOAT && (rank & sign) == 0)
        return ~rank;
    return type == FIELD_FLOAT || type == FIELD_INT ? rank ^ sign : rank;
}

/* ---- Output -------------------------------------------------------------------------------- */

/** Begin a record, whose content the caller appends to context->part. */
MUST_CHECK enum err summary_state_record(struct summary_context *context);
/** Pass on the current part, if there is one. */
MUST_CHECK enum err summary_state_flush(struct summary_context *context);
/** Pass on context->result, with this value, for call `at` of the slot. */
MUST_CHECK enum err summary_state_emit(const struct summary_slot *slot, uint32_t at,
                                       struct summary_value value);

static inline struct summary_value summary_state_float(double number)
{
    return (struct summary_value){.type = FIELD_FLOAT, .bits = float_to_bits(number)};
}

#endif
