/*
 * ingest_run.h - adds runs of rows to the columns of their blocks.
 *
 * Most rows resemble the one before: their series is known, and they have the same numbers under
 * the same names. Checking the request, the types and the space in the block for each of them would
 * cost several times as much as storing it. So a *run* checks these once:
 *
 *     ingest_run_begin()            the request's state, and the times that it accepts
 *     ingest_run_set_number() ...   the row's fields, as the series cache knows them
 *     ingest_run_set_count()        other fields than before: `serial` changes
 *     ingest_run_put()              the first row in each shard checks that block for the others
 *
 * ingest_put() ends in the same code, so a lone row is a run of one. Nothing is rejected here: a
 * row that the run does not take goes to ingest_put(), which knows what is wrong with it.
 *
 * MIXED    A row of another table has other names, and so ends the run. If many tables share their
 *          layout (series_cache.h), their rows make a run of their own in a mixed section instead.
 *          A series stays in its table's section once it is there, since that is read last.
 * Memory   Each ingest has one run. It lasts until ingest_put() is called, or until other code
 *          runs on the worker.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_INGEST_INGEST_RUN_H
#define NODE_WRITE_INGEST_INGEST_RUN_H

#include "node/write/ingest/ingest_decoder.h"

struct ingest_run {
    struct ingest_request *request; /* Borrowed: the one that has added rows last. */
    struct block_sender *senders;   /* Borrowed from the ingest. */
    /* Changes with the request, and with the names in `numbers`. */
    uint64_t serial;
    /* Identifies the run of a mixed section, like `serial`. It is for this layout; 0: none. */
    uint64_t mixed_serial, layout_serial;
    int64_t oldest_ns, newest_ns; /* The times that the request accepts. */
    const int64_t *cutoffs_ns;    /* Borrowed: the oldest time for each shard; NULL: none. */
    /* The first fields of the current row, as far as they are numbers or booleans that the cache
     * knows. The names are those in the cache, so that builders recognize them by their addresses.
     * Each table has its own, so equal addresses also mean the same table. */
    uint32_t count;
    struct block_number numbers[LINE_FIELDS_MAX];
    /* The fields of the last row without a timestamp, and the `serial` of their names; 0: none. */
    uint64_t undated_serial;
    struct stamps_fields undated;
};

/** Begin a run, after ingest_begin_rows(). NULL: the next row of the request needs ingest_put(). */
struct ingest_run *ingest_run_begin(struct ingest_request *request);
/** No more rows follow in this run. `number` is that of its last one. */
void ingest_run_end(struct ingest_run *run, uint32_t number);

/** Set field `at` of the next row. `field` is of that row's table, and is no string. */
static inline void ingest_run_set_number(struct ingest_run *run, uint32_t at,
                                         const struct cached_field *field, uint64_t bits)
{
    if (__builtin_expect(run->numbers[at].name.data != field->name, 0))
        run->serial++;
    run->numbers[at] =
        (struct block_number){{field->name, field->name_size}, (enum field_type)field->type, bits};
}

/** The next row has the first `count` of those fields. */
static inline void ingest_run_set_count(struct ingest_run *run, uint32_t count)
{
    if (__builtin_expect(run->count != count, 0)) {
        run->count = count;
        run->serial++;
    }
}

/* The part of ingest_run_time() for a row that is unlike the last one (ingest_time.c). */
int64_t ingest_time_of_run(struct ingest_run *run, const struct cached_series *series,
                           uint32_t number);

/** Assign a time to the row whose fields were just set. `number` is as for ingest_put(). */
static inline int64_t ingest_run_time(struct ingest_run *run, const struct cached_series *series,
                                      uint32_t number)
{
    int64_t time_ns;

    if (run->undated_serial == run->serial &&
        stamps_try(&run->request->stamps, series->tag, &run->undated, &time_ns))
        return time_ns;
    return ingest_time_of_run(run, series, number);
}

/* The series' number in the builder, or the one that it would get. */
static inline uint32_t ingest_run_handle(const struct block_sender *sender,
                                         const struct cached_series *series)
{
    return series->round == sender->round ? series->handle : sender->series_count;
}

/* Append the row if it continues the run in its shard's block. */
static inline __attribute__((always_inline)) bool
ingest_run_continues(struct ingest_run *run, struct cached_series *series, int64_t time_ns)
{
    struct block_sender *sender = &run->senders[series->shard];
    uint32_t handle = ingest_run_handle(sender, series);

    if (!block_sender_run_takes(sender, run->serial, handle))
        return false;
    series->handle = handle;
    series->round = sender->round;
    run->request->uncharged_rows++;
    block_sender_run_row(sender, handle,
                         (struct block_series){series->tag, series->id, series->key_size}, time_ns,
                         run->numbers, run->count);
    return true;
}

/* The part of ingest_run_put() for a row that does not. */
MUST_CHECK bool ingest_run_put_first(struct ingest_run *run, struct cached_series *series,
                                     int64_t time_ns, uint32_t number);

/** Add the row whose fields were just set. Its series has an ID, and `number` is as for
 * ingest_put(). False: the row is not stored, and the run has ended. */
static inline __attribute__((always_inline)) bool ingest_run_put(struct ingest_run *run,
                                                                 struct cached_series *series,
                                                                 int64_t time_ns, uint32_t number)
{
    if (time_ns < run->oldest_ns || time_ns > run->newest_ns ||
        (run->cutoffs_ns != NULL && time_ns < run->cutoffs_ns[series->shard]))
        return false;
    return ingest_run_continues(run, series, time_ns) ||
           ingest_run_put_first(run, series, time_ns, number);
}

#endif
