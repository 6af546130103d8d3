/*
 * merge_mixed.h - copies the rows of a mixed section (storage/block/block_mixed.h) straight into
 * the stages of their tables, so that a table costs nothing beyond its rows.
 *
 * Private to merge*.c.
 */
#ifndef STORAGE_COMPACTION_MERGE_MIXED_H
#define STORAGE_COMPACTION_MERGE_MIXED_H

#include "storage/compaction/merge_stage.h"

/** Copy the current section's rows that are in the slice. The runs and times of source->part have
 * been read, and the plan keeps mixed sections. ERR_CORRUPT, ERR_NO_MEMORY.
 *
 * scratch   for the decoded fields */
MUST_CHECK enum err merge_mixed_copy(const struct merge_slice *slice, struct merge_stages *stages,
                                     struct merge_source *source, struct huge_scratch *scratch);

#endif
