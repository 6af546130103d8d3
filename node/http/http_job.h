/*
 * http_job.h - answers a request with what a job writes.
 *
 * An answer of one piece has a length. A longer one goes out in chunks, as fast as it is read; for
 * HTTP/1.0 it ends with the connection. After an error the last chunk is missing.
 *
 * LEAVING  A client that has closed looks like one that has only stopped sending, until it is sent
 *          something. So while no piece is ready it gets the one byte that comes next in any case,
 *          and the job ends if that resets the connection. A job that changes something goes on.
 * Thread   The worker's.
 */
#ifndef NODE_HTTP_HTTP_JOB_H
#define NODE_HTTP_HTTP_JOB_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/err.h"

struct http_conn;
struct job;

struct http_job_reply {
    const char *type, *headers; /* Static. As in struct http_answer. */
    /* Answers an error before the first byte. Its detail is set. */
    void (*refuse)(struct http_conn *conn, enum err err);
    uint64_t bytes;       /* As in struct job_task. */
    uint32_t consistency; /* enum query_consistency */
};

/** A part of the current request. */
struct http_job {
    struct query_task *task; /* Owned; NULL: none runs. */
    struct http_job_reply reply;
    bool streams; /* The head of the answer is sent. */
    bool writes;  /* The socket has not taken all of `out`. */
    bool probed;  /* The first byte of the head, or of the next chunk, is sent. */
};

/** For end() of a route, which is not called again. Takes the job over. */
void http_job_start(struct http_conn *conn, struct job *job, const struct http_job_reply *reply);
/** End the job, if one runs. */
void http_job_stop(struct http_conn *conn);

/* ---- From http_conn.c ---------------------------------------------------------------------- */

/** Begin `out` with the head of an answer of 200 whose length is not known. */
void http_conn_begin_stream(struct http_conn *conn, const char *type, const char *headers);
/** Send `out` as the end of that answer. */
void http_conn_end_stream(struct http_conn *conn);
/** Whether the request is older than HTTP/1.1. */
bool http_conn_is_old(const struct http_conn *conn);

#endif
