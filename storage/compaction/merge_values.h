/*
 * merge_values.h - copies the rows of a sparse table value by value (SEGMENT_FORM_VALUES).
 *
 * A row with a word for each field would take 40 KB for three of 5,000 tags. The stage of such a
 * table has a struct segment_value for each value instead, and one for each row without values. The
 * values of a row follow each other. Until they are written, strings are places in the stage's
 * first text.
 *
 * Private to merge*.c.
 */
#ifndef STORAGE_COMPACTION_MERGE_VALUES_H
#define STORAGE_COMPACTION_MERGE_VALUES_H

#include "storage/compaction/merge_stage.h"

/** Find how many items each row of the current section takes, as source->widths. Its mask must have
 * been applied (merge_hidden.h). */
MUST_CHECK enum err merge_values_count(struct merge_source *source);

/** Copy the current section's rows that are in the slice. The runs and times of source->part have
 * been read. ERR_CORRUPT, ERR_IO, ERR_NO_MEMORY, ERR_LIMIT. */
MUST_CHECK enum err merge_values_copy(const struct merge_slice *slice, struct merge_stages *stages,
                                      struct merge_stage *stage, struct merge_source *source);

/**
 * Prepare the values of a series, sorted by time and then by log order, for the writer: keep the
 * last value of each field in each row, and make the places of strings pointers.
 *
 * slots    a number for each field of the table, which may be any at first
 * Returns  the number of values that are left
 */
uint32_t merge_values_join(const struct merge_stage *stage, struct segment_value *values,
                           uint32_t count, uint32_t *slots);

#endif
