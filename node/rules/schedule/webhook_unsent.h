/*
 * webhook_unsent.h - leaves a trace of the notifications that are only in memory.
 *
 * A queue that the meta group cannot store dies with its node or that node's leadership, and no
 * successor knows what it held. So the node lists those notifications in a file of its data
 * directory, unsent-alerts-TIME.txt, and removes it once they are delivered or stored. A file that
 * is left behind is reported until the operator removes it.
 *
 * Each line has a webhook's name, a status, a time and an alert's labels, separated by spaces.
 *
 * Thread   That of worker 0. The files are read and written in the pool.
 */
#ifndef NODE_RULES_SCHEDULE_WEBHOOK_UNSENT_H
#define NODE_RULES_SCHEDULE_WEBHOOK_UNSENT_H

#include "node/rules/notify/webhook_queue.h"
#include "node/rules/schedule/ruler_status.h"
#include "node/worker/worker.h"

enum { WEBHOOK_UNSENT_NAME_SIZE = 48 };

/** A zeroed struct is valid. */
struct webhook_unsent {
    bool is_busy;                /* The pool has the job. */
    bool is_abandoned;           /* The next job must not touch the last one's file. */
    bool has_searched;           /* For files that are left behind. */
    uint64_t due_ms;             /* No file is rewritten or searched for before this time. */
    struct ruler_webhook report; /* The first webhook of such a file: `name`, `lost` and `loss`. */

    /* These belong to the pool while it has the job. */
    struct pool_job job;
    char file[WEBHOOK_UNSENT_NAME_SIZE]; /* The name of the current list, or "". */
    struct bytes list;                   /* Owned. */
    struct ruler_webhook found;          /* The next `report`. */
};

/** Free the memory, after the worker has exited. */
void webhook_unsent_fini(struct webhook_unsent *unsent);

/** Count the waiting messages of a queue that came after its stored revision `saved`, and append
 * their lines to `list` unless that is NULL. */
uint32_t webhook_unsent_list(const char *name, const struct webhook_queue *queue, uint64_t saved,
                             struct bytes *list);
/** Whether webhook_unsent_save() should be called now, given that so many messages are unsent. */
bool webhook_unsent_is_due(const struct webhook_unsent *unsent, uint32_t count, uint64_t now_ms);
/** Replace the file by a list, which this takes over, or remove it if the list is empty. */
void webhook_unsent_save(struct webhook_unsent *unsent, struct worker *worker, struct bytes list,
                         uint64_t now_ms);
/** A queue that has listed messages is about to be forgotten, so leave the file behind. */
void webhook_unsent_abandon(struct webhook_unsent *unsent);

#endif
