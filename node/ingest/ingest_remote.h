/*
 * ingest_remote.h - a request whose body is a message of Prometheus's remote write.
 *
 * The body is kept until its end and unpacked. Then each sample goes the way of a line. In the
 * result, `rejected` counts samples, and the one error has the number of a series as its `line` and
 * the name of its metric as `original`.
 *
 * TYPES    Each metric is a table, and a new sender brings thousands. While one waits for its type,
 *          those after it are asked for too, so that hundreds share a commit.
 * TURNS    A large message is stored over several turns of the loop, and waits for its own blocks
 *          while memory is short.
 * ERRORS   Nothing is stored after ERR_INVALID: it is no such message; ERR_TOO_LARGE: it will never
 *          fit; ERR_BUSY: it does not fit now.
 * Memory   The message and its symbols count as `carried`.
 * Thread   The worker's.
 */
#ifndef NODE_INGEST_INGEST_REMOTE_H
#define NODE_INGEST_INGEST_REMOTE_H

struct ingest_request;

/** Store as much as can be. Unless the request waits afterwards, for the end of its body or for
 * types, it holds no memory. */
void ingest_remote_go_on(struct ingest_request *request);
/** Free the message, if there is one. */
void ingest_remote_drop(struct ingest_request *request);

#endif
