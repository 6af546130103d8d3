/*
 * compactions.h - merged segments that were ordered and that this replica has not made yet.
 *
 *     segments   1 --.
 *                2 --+--> 5 ----.          5 and 8 were ordered, and are not made yet. Readers read
 *                3 -------------+--> 8     1, 2, 3, 6 and 7. A later order may name 7 and 8.
 *                6 -------------'
 *                7
 *
 * An order names the inputs, and so decides the number, the place and the rows of the new segment.
 * Each replica makes it when it can. An input may itself be an ordered segment: they are made in
 * the order of their numbers.
 *
 * A segment that turns out to have no rows gets no file. It stays in the list, without inputs,
 * until it is dropped or becomes an input: so all replicas go on to see the same segments.
 *
 * Thread    One at a time for each list.
 */
#ifndef STORAGE_COMPACTION_COMPACTIONS_H
#define STORAGE_COMPACTION_COMPACTIONS_H

#include "storage/segment/segment.h"

struct compaction {
    /** The segment to be made. Its times are those of the inputs together; size, rows, points, hash
     * and groups are not known yet, and 0. */
    struct segment_info info;
    int64_t cutoff_ns;    /* Rows before it are left out; INT64_MIN: none are. */
    bool exact_fields;    /* It was requested at level 10: FIELDS in merge.h. */
    uint32_t input_count; /* 0: the segment was made, and has no rows. */
    uint64_t *inputs;     /* Owned: the numbers of the inputs, in log order. */
};

struct compactions {
    struct compaction *items; /* Owned; their numbers ascend. */
    uint32_t count, capacity;
    /* Segments from this number on have version 4, whenever a replica builds them. It is 0 until
     * the first seal command with that version, and never changes afterwards. */
    uint64_t upgraded_from;
};

/** Whether the segment with this number, built or not, has version 4. */
static inline bool compactions_is_upgraded(const struct compactions *list, uint64_t number)
{
    return list->upgraded_from != 0 && number >= list->upgraded_from;
}

void compactions_fini(struct compactions *list); /* A zeroed struct is valid. */

/** Append a compaction with a higher number than all before. Takes over its inputs, on an error
 * too. ERR_NO_MEMORY. */
MUST_CHECK enum err compactions_add(struct compactions *list, const struct compaction *compaction);
/** Append copies of all of `from`, and copy `upgraded_from`. ERR_NO_MEMORY. */
MUST_CHECK enum err compactions_copy(const struct compactions *from, struct compactions *to);
/** The compaction with that number, or NULL. */
struct compaction *compactions_find(const struct compactions *list, uint64_t number);
/** Remove the compaction with that number, if there is one. */
void compactions_remove(struct compactions *list, uint64_t number);
/** The next compaction to make, or NULL. */
const struct compaction *compactions_next(const struct compactions *list);

/** The numbers of everything that becomes part of a compaction, ascending: its inputs, and the
 * inputs of those that are not made yet. free() the array. ERR_NO_MEMORY. */
MUST_CHECK enum err compactions_parts(const struct compactions *list,
                                      const struct compaction *compaction, uint64_t **ret_numbers,
                                      uint32_t *ret_count);
/** The numbers of all inputs of all compactions, ascending. free() the array. ERR_NO_MEMORY. */
MUST_CHECK enum err compactions_inputs(const struct compactions *list, uint64_t **ret_numbers,
                                       uint32_t *ret_count);

/** Put numbers in ascending order, as compactions_have() needs them. */
void compactions_sort(uint64_t *numbers, uint32_t count);
/** Whether a number is among ascending ones. */
bool compactions_have(const uint64_t *numbers, uint32_t count, uint64_t number);

#endif
