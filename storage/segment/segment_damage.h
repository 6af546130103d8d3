/*
 * segment_damage.h - segments whose files are damaged.
 *
 *     segment --its file is missing, or has wrong bytes--> damaged --a good file comes--> replaced
 *
 * FLAG         A reader that finds wrong bytes fails and flags the segment as damaged. The worker
 *              that owns the shard sees the flag within a tick. From then on no query starts that
 *              needs the segment (store_damage.h). A flag is never cleared: the repaired file is
 *              opened as a new segment.
 * Thread       Any.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_DAMAGE_H
#define STORAGE_SEGMENT_SEGMENT_DAMAGE_H

#include "storage/segment/segment.h"

/** Flag the segment: its file is damaged. */
void segment_set_damaged(const struct segment *segment);
bool segment_is_damaged(const struct segment *segment);
/** Whether any segment of this process is flagged. Spares a look at each of them. */
bool segment_any_damaged(void);

/** Like segment_open(), for a file of any name. The file stays open, so no other thread ever calls
 * `disk` to close it. */
MUST_CHECK enum err segment_open_at(const struct disk *disk, const char *path, uint32_t shard,
                                    const struct segment_info *info, struct segment **ret_segment);

#endif
