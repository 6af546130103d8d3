/*
 * journal.h - what a power cut can take back. power.py reads these files.
 *
 * SIMULATION_DIR/undo-INODE belongs to a file that a host has changed. All numbers have 64 bits:
 *
 *     the file's size at its last sync | the position of the first record after that sync
 *     offset | size | the bytes that a write or a truncation has replaced there      (repeated)
 *
 * SIMULATION_DIR/names-INODE belongs to a directory, and has a hard link to each file that it had
 * at its last sync. Without these, a file or a directory counts as synced.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_JOURNAL_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_JOURNAL_H

#include <stdint.h>
#include <sys/stat.h>

/* How far a sync makes a file durable. */
struct journal_mark {
    int64_t file_size;
    int64_t position;
};

/** Save a range of a regular file, which is about to change. The range may go beyond its end. */
void journal_save(int fd, const struct stat *file, int64_t offset, int64_t size);

/** Return what a sync of a regular file that begins now will cover. */
struct journal_mark journal_mark(const struct stat *file);

/** Record that such a sync has ended. */
void journal_commit(const struct stat *file, struct journal_mark mark);

/** Record the present names of a directory as durable. */
void journal_commit_names(int fd, const struct stat *directory);

#endif
