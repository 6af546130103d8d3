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
    /* Segments from these numbers on have at least version 4, and version 5, whenever a replica
     * builds them. Each is 0 until the first seal command with such a version, and never changes
     * afterwards. */
    uint64_t upgraded_from, sparse_from;
};

/** The version of the segment with this number, built or not. Those before version 4 count as 3. */
static inline uint16_t compactions_version(const struct compactions *list, uint64_t number)
{
    if (list->sparse_from != 0 && number >= list->sparse_from)
        return SEGMENT_VERSION;
    return list->upgraded_from != 0 && number >= list->upgraded_from ? SEGMENT_VERSION_GRIDS
                                                                     : SEGMENT_VERSION_DENSE;
}

void compactions_fini(struct compactions *list); /* A zeroed struct is valid. */

/** Append a compaction with a higher number than all before. Takes over its inputs, on an error
 * too. ERR_NO_MEMORY. */
MUST_CHECK enum err compactions_add(struct compactions *list, const struct compaction *compaction);
/** Append copies of all of `from`, and the versions. ERR_NO_MEMORY. */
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
