/*
 * log_writer.h - the thread that writes the shared log, and what each worker sees of it.
 *
 *    worker 0 --list of records--> ring --.                     .--> ring --positions--> worker 0
 *    worker 1 --list of records--> ring --+--> one write, one --+--> ring --positions--> worker 1
 *                                              sync for all
 *                                              |
 *                    a second thread makes the next file and releases old ones
 *
 * BATCHES   While one write is under way, the workers' lists grow. The next write takes them all,
 *           up to about 1 MiB: a disk writes larger ones no faster. But it takes a list of every
 *           worker that has one, and a list ends at about 4 MiB: no worker waits for the backlog
 *           of another.
 * STREAM    A worker's records have stream numbers 1, 2, ... in the order of its appends. They
 *           become durable in this order.
 * ERRORS    An I/O error of the log ends the process with one line in its log and exit code 74
 *           (EX_IOERR). Nothing is acknowledged after it. A disk that fills up is noticed before:
 *           log_writer_is_short(). If a write finds no space all the same, it waits for some.
 */
#ifndef REPLICATION_LOG_LOG_WRITER_H
#define REPLICATION_LOG_LOG_WRITER_H

#include "replication/log/log.h"

struct log_writer;
struct log_port; /* One worker's end. */

/**
 * Start the writing thread and the one that makes files. Until log_writer_stop() others may only
 * make the calls of log.h that are for any thread. The caller closes the log after that.
 *
 * ports   one for each worker
 * wake    called on the writing thread when records of that port became durable: must make its
 *         worker call log_port_collect() soon, as uv_async_send() does
 * Errors  ERR_NO_MEMORY, ERR_UNAVAILABLE: no thread
 */
MUST_CHECK enum err log_writer_start(struct log *log, uint32_t ports,
                                     void (*wake)(void *arg, uint32_t port), void *arg,
                                     struct log_writer **ret_writer);
/** Write and sync what is queued, then end the threads. After the workers have ended. Frees the
 * ports. */
void log_writer_stop(struct log_writer *writer);

/** The disk is short of space: refuse new rows (ERR_DISK_FULL). There is still space for terms,
 * votes and what is under way. False again within a second after space was freed. Any thread. */
bool log_writer_is_short(const struct log_writer *writer);

struct log_delay {
    uint64_t last_ns;    /* The time of the last write with its sync; 0: there was none. */
    uint64_t running_ns; /* For how long one is under way; 0: none is. */
};
/** How fast the disk is. Any thread. */
struct log_delay log_writer_delay(const struct log_writer *writer);
/** Measure that again, even if there is nothing to write. Any thread. */
void log_writer_probe(struct log_writer *writer);

/** The port of one worker, borrowed until log_writer_stop(). */
struct log_port *log_writer_port(struct log_writer *writer, uint32_t port);

/* ---- The worker's thread: one at a time, debug builds check it ------------------------------- */

/** Another thread goes on with the port: its next caller. */
void log_port_change_thread(struct log_port *port);
/** Queue a copy of the record. Takes over its payload. Returns its stream number. Without memory
 * the process ends. */
uint64_t log_port_append(struct log_port *port, const struct log_record *record);
/** Hand everything that was queued to the writing thread: at the end of each turn of the loop. */
void log_port_flush(struct log_port *port);
/** As log_keep_after(). The files are released within a second. */
void log_port_keep_after(struct log_port *port, uint32_t group, uint64_t index);

struct log_done {
    uint64_t stream; /* The record's stream number. */
    uint32_t group;
    uint8_t kind;
    uint64_t index;
    uint64_t position; /* Where the record is in the log. */
};
/** Call `each` for every record that became durable since the last call, in the order of their
 * stream numbers. Returns the last such number of all. `each` may append. */
uint64_t log_port_collect(struct log_port *port,
                          void (*each)(void *arg, const struct log_done *done), void *arg);
/** Bytes that were queued and are not durable yet. */
uint64_t log_port_pending(const struct log_port *port);

#endif
