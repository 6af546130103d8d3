/*
 * log_restore.h - puts back the files of the log that another program has removed or replaced.
 *
 * A cleanup job or a log rotation takes NNNNNNNN.log for a text log. Writes to the open file still
 * succeed, but the next start would not find them. The log keeps every file open that it needs, so
 * their records are still there, and it copies them into new files of the same names.
 *
 * LOST     A file is lost if its path does not lead to its inode, whatever the reason. Once it is
 *          restored, the same holds for the copy, which stays open until the file is released.
 * WRITES   The writing thread restores the files, so nothing is acknowledged meanwhile. It then
 *          leaves a lost file for the next one. Readers keep the old descriptors, whose space is
 *          free only once the file is released.
 * CUT      A file that was truncated has lost its records. It is corrupt, and is left to the scrub.
 * Memory   One window of LOG_WINDOW_BYTES during a copy.
 */
#ifndef REPLICATION_LOG_LOG_RESTORE_H
#define REPLICATION_LOG_LOG_RESTORE_H

#include "replication/log/log.h"

/** Whether any file is lost. It opens nothing. Any thread, but not during log_restore_all(). */
bool log_restore_is_needed(struct log *log);

/**
 * Restore the files that are lost, and their directory.
 *
 * Errors  those of the disk and of log_write(), after which the log must not be written.
 *         A full disk is waited for, as log_wait_for_room() says.
 * Thread  the writing one, after log_sync()
 */
MUST_CHECK enum err log_restore_all(struct log *log);

/** Whether a file that has records was truncated. It reads one page. Any thread. */
bool log_restore_is_cut(struct log *log, uint32_t number);

/** Return how many files were restored since the start, and the number of the last. Any thread. */
uint32_t log_restore_count(struct log *log, uint32_t *ret_number);

#endif
