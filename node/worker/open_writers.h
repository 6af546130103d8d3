/*
 * open_writers.h - the clients that have lately written without credentials, or without TLS.
 *
 * Before the site becomes stricter, `millrace config` names the clients that this would cut off.
 *
 * Memory   Each is a REPORT_OPEN_WRITER (report_table.h), which has the latest.
 * Thread   Any, or the worker that is passed.
 */
#ifndef NODE_WORKER_OPEN_WRITERS_H
#define NODE_WORKER_OPEN_WRITERS_H

#include "node/worker/worker.h"

struct conn;

enum { OPEN_WRITERS_MS = 3600 * 1000, OPEN_WRITERS_NOTE_MS = 1000 };

struct open_writer {
    const char *protocol; /* Static. */
    char source[48];      /* Its IP address; empty if the protocol has no connections of clients. */
    char client[ACCESS_NAME_MAX + 1]; /* Empty: it has shown no known credential. */
    bool is_anonymous;                /* access.required would cut it off. */
    bool is_plaintext;                /* tls.mode: demand would. */
    uint64_t at_ms;                   /* When it last wrote (worker_now_ms()). */
};

/** Whether it is time to note a writer again. It updates `*due_ms`, which starts as 0. */
static inline bool open_writers_is_due(const struct worker *worker, uint64_t *due_ms)
{
    uint64_t now_ms = uv_now(&worker->loop);

    if (now_ms < *due_ms)
        return false;
    *due_ms = now_ms + OPEN_WRITERS_NOTE_MS;
    return true;
}

/** Note a write, unless the strictest settings would allow it. `key` is what the client has shown,
 * even if nothing is required. `conn` is NULL where tls.mode does not apply. */
void open_writers_note(const struct worker *worker, const char *protocol, const struct conn *conn,
                       const struct access_key *key);

#endif
