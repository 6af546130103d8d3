/*
 * query_audit.h - records in the audit trail what a task changes for a client.
 *
 * Every change of a job is a JOB_COMMAND, and the task executes none before its entry is safe. The
 * commands of one statement share the entry that the job announces (struct job_action). Any other
 * command gets an entry of its own, as if it had come over the native port.
 *
 * The site's own jobs have no connection, and are not recorded.
 *
 * Thread   The worker's, between the job's steps.
 */
#ifndef NODE_QUERY_EXECUTOR_QUERY_AUDIT_H
#define NODE_QUERY_EXECUTOR_QUERY_AUDIT_H

#include "node/query/core/job.h"
#include "node/query/core/job_task.h"
#include "node/site/audit/audit.h"
#include "node/site/audit/audit_origin.h"

struct query_audit {
    struct worker *worker;
    struct audit_peer peer; /* Its port is NULL if nothing is recorded. */
    char client[ACCESS_NAME_MAX + 1];
    struct audit_action *action; /* Owned: the present one, or NULL. */
    uint32_t number;             /* The last action that the job has announced. */
    bool is_routine;             /* As in struct job_action. */
    uint16_t frame;              /* If the action is one command, its frame type; otherwise 0. */
    bool has_begun;              /* ready() has been called, and has set `record`. */
    struct audit_record *record;
};

void query_audit_init(struct query_audit *audit, struct worker *worker,
                      const struct job_task *with);

/** After a step: end the action that is over, and take note of the next. `has_job` is false if the
 * job has ended, and `error` is then its outcome. */
void query_audit_stepped(struct query_audit *audit, struct job_env *env, bool has_job,
                         const struct err_note *error);

/** Before a command. ERR_OK: execute it. ERR_END: ready() is called when its entry is safe,
 * possibly at once; with ERR_OK it must call query_audit_ready(). ERR_NO_MEMORY. */
MUST_CHECK enum err query_audit_command(struct query_audit *audit,
                                        const struct job_command *command, audit_ready_cb ready,
                                        void *ctx);
void query_audit_ready(struct query_audit *audit, struct audit_record *record);
/** After a command. */
void query_audit_command_done(struct query_audit *audit, const struct job_command *command);

/** An action that is still in flight keeps the outcome "unknown". */
void query_audit_fini(struct query_audit *audit);

#endif
