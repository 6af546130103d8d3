/*
 * stamps.h - assigns times to rows that have none, so that no row replaces a value of another.
 *
 * A process *reserves* ranges of nanoseconds, none of which it gives out twice. The rows of a
 * *batch*, such as a request, share the first time of a range. A row that repeats a field of its
 * series moves that series on by a nanosecond:
 *
 *     a x=1   T        b x=1   T        a y=1   T        a x=2   T+1      b x=2   T+1
 *
 * The same rows get the same times from the same range, as long as that has space for them. A batch
 * can therefore be retried.
 *
 * INVARIANT  No field of a series gets one time twice from a process, unless its clock is set back
 *            by over a second. Processes do not coordinate. Where their clocks are coarse, each
 *            fills in the missing digits at random.
 * Memory     Up to 200 bytes for each series of a batch, and 6 MiB in all. If that is used up or
 *            is not available, the rest of the batch gets a new common time. So nothing here fails.
 * Thread     Any for reserving. One at a time for a batch.
 */
#ifndef CLIENT_COMMON_FORMATS_STAMPS_H
#define CLIENT_COMMON_FORMATS_STAMPS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "storage/base/types.h"

/** Reserve `count` consecutive nanoseconds, at `now_ns` or as soon after it as they are free.
 * Returns the first. */
int64_t stamps_reserve(int64_t now_ns, uint64_t count);

/* ---- The fields of a row ------------------------------------------------------------------- */

/** A set of field numbers. Small and consecutive numbers are the cheapest. */
struct stamps_fields {
    uint64_t first; /* A bit for each number below 64. */
    uint32_t count; /* The used elements of `words`. */
    struct {
        uint32_t at; /* The numbers from 64 times this on. */
        uint64_t bits;
    } words[FIELD_COUNT_MAX];
};

static inline void stamps_fields_clear(struct stamps_fields *fields)
{
    fields->first = 0;
    fields->count = 0;
}

/** Add one of at most FIELD_COUNT_MAX fields. It has the same number in all rows of its series. */
static inline void stamps_fields_add(struct stamps_fields *fields, uint32_t number)
{
    uint64_t bit = UINT64_C(1) << number % 64;

    if (number < 64) {
        fields->first |= bit;
    } else if (fields->count > 0 && fields->words[fields->count - 1].at == number / 64) {
        fields->words[fields->count - 1].bits |= bit;
    } else {
        fields->words[fields->count].at = number / 64;
        fields->words[fields->count++].bits = bit;
    }
}

/* ---- Batches ------------------------------------------------------------------------------- */

/** The fields that a series has at its latest time. */
struct stamps_slot {
    uint64_t key; /* 0: the slot is free. */
    int64_t time_ns;
    uint64_t bits;
};

/** A zeroed structure is a batch that has not begun. */
struct stamps {
    int64_t common_ns;         /* The time of the first row of each series. */
    int64_t from_ns, end_ns;   /* The range that was reserved last. */
    struct stamps_slot *slots; /* Owned: a hash table, which is at most half full. */
    uint32_t capacity;         /* The number of slots: 0, or a power of two. */
    uint32_t space;            /* How many more of them may be used. */
};

enum { STAMPS_RANGE_MIN = 64 }; /* The length of a first range, if the batch's size is unknown. */

/** Begin a batch with a range that the caller has reserved, and forget any earlier one. */
void stamps_begin(struct stamps *stamps, int64_t first_ns, uint64_t count);
/** Free the memory. Afterward, the batch has not begun. */
void stamps_fini(struct stamps *stamps);

static inline bool stamps_has_begun(const struct stamps *stamps)
{
    return stamps->from_ns != stamps->end_ns;
}

/** Continue with a new common time, after series or fields may have got other numbers. */
void stamps_renew(struct stamps *stamps);

static inline size_t stamps_bytes(const struct stamps *stamps)
{
    return stamps->capacity * sizeof *stamps->slots;
}

/* The slot that has a key, or else the free one that would get it. */
static inline struct stamps_slot *stamps_find(const struct stamps *stamps, uint64_t key)
{
    size_t at = (size_t)((key * UINT64_C(0x9e3779b97f4a7c15) >> 32) * stamps->capacity >> 32);

    while (stamps->slots[at].key != 0 && stamps->slots[at].key != key)
        at = (at + 1) & (stamps->capacity - 1);
    return &stamps->slots[at];
}

/** The time of the next row of a series, whose number is not 0. The batch has begun. */
int64_t stamps_take(struct stamps *stamps, uint64_t series, const struct stamps_fields *fields);

/** The usual cases of stamps_take(), which need no memory. False: call that instead. */
static inline bool stamps_try(struct stamps *stamps, uint64_t series,
                              const struct stamps_fields *fields, int64_t *ret_time_ns)
{
    struct stamps_slot *slot;

    if (fields->count > 0 || stamps->space == 0)
        return false;
    slot = stamps_find(stamps, series);
    if (slot->key == 0) {
        *slot = (struct stamps_slot){series, stamps->common_ns, fields->first};
        stamps->space--;
    } else if ((slot->bits & fields->first) == 0) {
        slot->bits |= fields->first;
    } else if (slot->time_ns >= stamps->from_ns && slot->time_ns + 1 < stamps->end_ns) {
        slot->time_ns++;
        slot->bits = fields->first;
    } else {
        return false;
    }
    *ret_time_ns = slot->time_ns;
    return true;
}

/** For a batch of unrelated rows, instead of stamps_take(): the time of row `at`, which no other
 * row gets. The batch has begun. */
int64_t stamps_take_alone(const struct stamps *stamps, uint32_t at);

#endif
