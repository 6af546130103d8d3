/*
 * line_queue.h - holds the text of UDP and TCP senders until the site has stored it.
 *
 * These senders get no response, so they cannot retry. The queue retries for them:
 *
 *     line_queue_add() --> waiting --> in a slot: being ingested --> stored, or rejected for good
 *                                          ^-- pause <-- transient error --'
 *
 * PIECES  A piece consists of whole lines from one source. It keeps its arrival time, so a retry
 *         produces the same rows, even from lines without a timestamp.
 * ACCESS  With access.required, each attempt is checked as a write of the client "udp" or "tcp".
 * MEMORY  Pieces and their requests count toward the ingest budget. The caller stays within
 *         line_queue_space(), which leaves most of that budget to the rows. Otherwise queued text
 *         could fill the budget, and could then never be ingested.
 * Thread  The worker's.
 */
#ifndef NODE_API_PORTS_LINE_QUEUE_H
#define NODE_API_PORTS_LINE_QUEUE_H

#include "client/common/net/networks.h"
#include "node/api/status/line_source.h"
#include "node/worker/worker.h"

struct ingest;
struct line_piece;

struct line_queue {
    struct worker *worker;
    struct ingest *ingest;
    enum line_transport transport;
    const struct options_lines *options; /* Borrowed from the node. */
    struct networks allowed;
    struct access_key key;
    uint64_t note_ms; /* For open_writers_is_due(). */
    /* Called when a piece that has an owner has ended. `err` is ERR_OK even if some lines were
     * invalid, or else says why the piece was dropped. It is not called from inside
     * line_queue_add(). */
    void (*ended)(void *owner, enum err err);
    struct line_piece *waiting, **waiting_end; /* Owned, oldest first. */
    /* Owned: the pieces that have a slot, oldest first. */
    struct line_piece *tried, **tried_end;
    uint64_t slot_bytes, slot_bytes_max; /* The memory of their requests, and its limit. */
    uint64_t bytes, bytes_max;           /* The memory of all pieces, and its limit. */
    uint64_t counted;                    /* What memory_hold() has counted. */
};

/** Initialize a queue. The port's memory is divided among `parts` workers. */
void line_queue_init(struct line_queue *queue, struct worker *worker, enum line_transport transport,
                     uint32_t parts);
/** Drop all pieces. They end with ERR_CANCELED. */
void line_queue_fini(struct line_queue *queue);

/** Whether an address is allowed to send. A rejection is counted and logged. */
bool line_queue_admits(const struct line_queue *queue, const struct sockaddr_storage *from,
                       struct line_source *ret_source);
/** How many more bytes of text the caller may add now. */
uint64_t line_queue_space(const struct line_queue *queue);
/** Add a piece that is a copy of `head` followed by `tail`. `owner` may be NULL. Returns false if
 * the piece was dropped for lack of memory. */
bool line_queue_add(struct line_queue *queue, const struct line_source *source, struct slice head,
                    struct slice tail, void *owner);
/** Retry the pieces whose pause is over. Call this several times a second. */
void line_queue_tick(struct line_queue *queue, uint64_t now_ms);

#endif
