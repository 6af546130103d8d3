/*
 * log.h - the shared log: one sequence of records for all Raft groups of a node.
 *
 * It is the node's only write-ahead log. One thread at a time uses a struct log: the log writer's.
 * Debug builds check it. Some calls are for any thread, and say so.
 *
 *     DIR/00000001.log, 00000002.log, ...   preallocated, zeroed, recycled under a new number
 *     file header (4096) | group of records, padded to 4096 | group | ... | zeros
 *     record: header (72) | payload | to 8               docs/internals/log-format.md
 *
 * POSITION   Where a record is: file number << 32 | offset. Later records have higher positions.
 * SYNCED     Each record says up to which position everything was on the disk when it was written.
 *            If recovery finds a bad record, it looks at the valid ones after it. If one of them
 *            says that the bad one was synced, the log is corrupt. If not, the bad record is a torn
 *            tail: it was being written when the power failed. A log that cannot be read is corrupt
 *            too (ERR_CORRUPT): the node rejoins from the others.
 * LIFE       Each start of the log is a new life. It first writes and syncs a state with its
 *            number, so that recovery can tell the records that an earlier life left after a torn
 *            tail.
 * FILES      A new file begins with one LOG_STATE record for each group: term, vote, snapshot. So
 *            an older file may go as soon as no group needs an entry in it. The next file is made
 *            before it is needed: a full disk still has space for terms and votes.
 * SIZES      Files start at file_bytes_min and follow the load up to file_bytes (log_sizing.h). A
 *            log that keeps LOG_SMALL_FILES_MAX files, as it does for a follower that is down,
 *            adds only files of the full size, since each one takes a descriptor.
 * ERRORS     After a failed write or sync the log takes no more: the kernel may have dropped what
 *            it could not write, so a second try proves nothing. Every later call returns the
 *            error. Only a write that found no space may be repeated, whole: log_wait_for_room().
 */
#ifndef REPLICATION_LOG_LOG_H
#define REPLICATION_LOG_LOG_H

#include "storage/base/buf.h"
#include "storage/base/err.h"
#include "storage/disk/file.h"

enum { LOG_SMALL_FILES_MAX = 32 };

enum log_kind {
    LOG_ENTRY = 1, /* index, term, type; payload: the entry. Replaces the group's entries from index
                      on. */
    LOG_TERM = 2,  /* term, aux: vote (server id or 0) */
    LOG_SNAPSHOT = 3, /* index, term, aux: the configuration's index; payload: the configuration, at
                         most 64 KiB. The store holds everything up to index: a start does not need
                         these entries. */
    LOG_STATE = 4,    /* Written by the log itself: the group's newest LOG_TERM and LOG_SNAPSHOT (or
                         LOG_INSTALL) in one. Replayed as those two if they are gone. */
    LOG_INSTALL = 5, /* As LOG_SNAPSHOT, for a state that came from another server. The entries that
                        the group had are void; its next one is index + 1. */
    LOG_DROP = 6, /* The replica is deleted. The group's entries and snapshot are void; its term and
                     vote stay. Written from feature level 6 on. */
};

struct log_record {
    uint32_t group;
    uint8_t kind;
    uint8_t type; /* raft's entry type; LOG_ENTRY only */
    uint64_t index;
    uint64_t term;
    uint64_t aux;
    struct buf *payload; /* Counted, for the owner of the record. NULL: none. */
    uint64_t position;   /* Set by log_write(). */
};

/** Files that hold space, to be given back when the disk is full. */
enum log_ballast {
    LOG_BALLAST_LOG,   /* For the log itself, where overwriting needs space, and for small files. */
    LOG_BALLAST_DROPS, /* For seals that drop rows: they write before they remove. */
    LOG_BALLASTS
};

struct log_options {
    const struct disk *disk;
    const char *dir;
    uint64_t node; /* Server id: a file of another node is refused. */
    uint64_t cluster;
    uint32_t groups;     /* Group numbers are below it. */
    uint64_t file_bytes; /* Full size of files: a multiple of 4096 from 64 KiB to 1 GiB. A record
                            has at most 3/4 of it, so the product needs 2 * ENTRY_SIZE_MAX. */
    uint64_t file_bytes_min; /* Size of files under a low load, likewise; 0: file_bytes. */
    uint64_t bytes_max; /* Of all files. Above it the oldest ones go once this node's store holds
                            their entries, even if a follower still lacks them. */
    uint64_t reserve_bytes; /* log_prepare() returns ERR_DISK_FULL while less space is free. */
    uint64_t ballast_bytes[LOG_BALLASTS]; /* Parts of the reserve that files hold; 0: none. */
    bool read_ahead; /* At a start, another thread reads the files ahead of the replay. */
};

struct log;

/** Called for each record that recovery finds, in the order of the log. The payload is borrowed:
 * take a reference to keep it. log_open() ends with the error that this returns. */
typedef enum err (*log_replay_cb)(void *arg, const struct log_record *record);

/**
 * Open the log, or make one, and replay all records but a torn tail.
 *
 * Errors  ERR_CORRUPT names file and offset: bytes are wrong, or cannot be read though the file
 *         could be opened; ERR_VERSION; ERR_IO; ERR_INVALID: it is of another node or cluster
 */
MUST_CHECK enum err log_open(const struct log_options *options, log_replay_cb replay, void *arg,
                             struct log **ret_log);
/**
 * Check and replay the log as log_open() does, then close it: for tools. Use a dry disk
 * (storage/disk/dry_disk.h) to change nothing.
 *
 * ret_end  the position where the last record ends
 * Errors   as log_open()
 */
MUST_CHECK enum err log_check(const struct log_options *options, log_replay_cb replay, void *arg,
                              uint64_t *ret_end);
/** Sync, and write down in DIR/end.mre where the log ends. The next start is quicker then, and does
 * not take damage for a torn tail. After it only log_close() is allowed. An error means that the
 * next start has to look for the end: those of log_sync(), ERR_DISK_FULL, ERR_IO. */
MUST_CHECK enum err log_finish(struct log *log);
/** Close without a sync: records since the last one may be lost. */
void log_close(struct log *log);

/** Another thread goes on with writing: the next one that does. */
void log_change_thread(struct log *log);
/** Write records, in order. They are durable after log_sync(). */
MUST_CHECK enum err log_write(struct log *log, struct log_record *const *records, size_t count);
MUST_CHECK enum err log_sync(struct log *log);

/** Neither the group nor its followers need entries up to `index`: log_prepare() may release their
 * files. It only rises, until a LOG_DROP resets it. Any thread. */
void log_keep_after(struct log *log, uint32_t group, uint64_t index);

/**
 * Release files that are no longer needed, and make the next file. Without this log_write() would
 * have to, and wait for the disk.
 *
 * Errors  ERR_DISK_FULL: there is no space for the next file, or less than reserve_bytes: refuse
 *         new rows and try again later; ERR_IO
 * Thread  one, beside the writing one
 */
MUST_CHECK enum err log_prepare(struct log *log);

/** Adapt the size of new files to the load. Call it before each log_prepare(), with the time of a
 * steady clock. Any thread. */
void log_adapt(struct log *log, uint64_t now_ms);

/** Whether so much was written after `position` that the entries there should be saved, so that
 * their file can be reused. Any thread. */
bool log_is_overdue(struct log *log, uint64_t position);

/** There is no next file yet: call log_prepare() before log_write() needs it. Any thread. */
bool log_lacks_next(struct log *log);

/** Read and check the payload of the LOG_ENTRY at `position`. The caller owns it. Any thread.
 * ERR_NOT_FOUND: its file is gone; ERR_CORRUPT; ERR_IO; ERR_NO_MEMORY. */
MUST_CHECK enum err log_read(struct log *log, uint64_t position, uint32_t group, uint64_t index,
                             struct buf **ret_payload);

/* ---- A full or slow disk ------------------------------------------------------------------- */

/** When a write finds no space, call `wait` on the writing thread, and try again if it returns
 * true. NULL, as at first: the log fails. Not while another thread writes. */
void log_wait_for_room(struct log *log, bool (*wait)(void *arg), void *arg);
/** Bytes that the log can still take without waiting for space, as of the last sync. Any thread. */
uint64_t log_room_bytes(struct log *log);
/** Remove a ballast; log_prepare() makes it again when the reserve is whole. False: it is gone
 * already. Any thread that may wait for the disk. */
bool log_give_ballast(struct log *log, enum log_ballast which);
/** Write a block that is no record, and sync: to learn how fast the disk is. As log_sync(). */
MUST_CHECK enum err log_probe(struct log *log);

/* ---- Damage on the disk. Any thread ------------------------------------------------------- */

/** The numbers of the oldest file and of the one that is being written. */
void log_range(struct log *log, uint32_t *ret_first, uint32_t *ret_current);
/**
 * Read and check everything in a file that was synced, through `disk`: records, and the zeros
 * between them. The file is not released meanwhile.
 *
 * Errors  ERR_CORRUPT names file and offset; ERR_NOT_FOUND: the file is gone; those of the disk
 */
MUST_CHECK enum err log_verify(struct log *log, const struct disk *disk, uint32_t number);
/** The file is damaged: write to the next one as soon as there is one, and remove this one instead
 * of recycling it. */
void log_condemn(struct log *log, uint32_t number);
/** The group's highest entry in this file and all older ones; 0: none. False: the file is still
 * being written, so it is not known yet. */
bool log_last_index(struct log *log, uint32_t group, uint32_t number, uint64_t *ret_index);

struct log_stats {
    uint64_t files, bytes;                  /* On the disk, spare files included. */
    uint64_t newest_bytes;                  /* Size of the newest file. */
    uint64_t written_bytes, records, syncs; /* From the start to the last sync. */
    uint64_t position;                      /* Everything before it is on the disk. */
    uint64_t opened_at;                     /* The position where it ended when it was opened. */
    bool direct;                            /* Files bypass the page cache (O_DIRECT). */
};
/** Any thread. */
void log_stats(struct log *log, struct log_stats *ret_stats);

#endif
