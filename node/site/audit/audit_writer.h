/*
 * audit_writer.h - writes rows to this node's series in one table of the audit trail.
 *
 * It does not use the ingest, which refuses these rows, and whose memory clients can use up. Its
 * blocks have no producer, since writing a row twice does no harm.
 *
 * Limits   One block is in flight. After a failure, the next one waits for up to a second.
 * Thread   The worker's.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_WRITER_H
#define NODE_SITE_AUDIT_AUDIT_WRITER_H

#include "node/worker/worker.h"

struct block_builder;

/** The user sets the first members, and zeroes the rest. */
struct audit_writer {
    struct worker *worker;
    const char *database, *table; /* Static. */
    /* Add the rows of the next block to this series. */
    enum err (*fill)(struct audit_writer *writer, struct block_builder *builder, uint32_t series);
    /* The block is stored, unless `failure` has an error. */
    void (*done)(struct audit_writer *writer);

    bool is_in_flight;
    struct err_note failure; /* That of the last block. */
    int64_t cutoff_ns;       /* After ERR_TOO_OLD: the shard accepts rows from this time on. */
    uint64_t pause_ms;       /* The last pause after a failure. */
    uint64_t retry_ms;       /* When it ends. */
};

/** Send a block, unless one is in flight or has just failed. done() may be called at once. */
void audit_writer_send(struct audit_writer *writer, uint64_t now_ms);

/** The site's time, or else this machine's. */
int64_t audit_writer_now_ns(const struct audit_writer *writer);

/**
 * Rows with one timestamp replace each other, and a clock may stand still or go back. So only the
 * milliseconds of a timestamp are the clock's, and the digits after them count the rows. Return the
 * timestamp of row `number` since this process started.
 */
int64_t audit_writer_stamp(const struct audit_writer *writer, int64_t time_ns, uint64_t number);

#endif
