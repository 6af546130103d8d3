/*
 * alarm_job.h - the job that lists, stores or drops alarms, by requests to the meta leader.
 *
 *     a list     read the documents --> read the states (rule_json.h) --> write the alarms
 *     a change   read the document  --> store the new one, or drop it
 *
 * A change reads the old document for the time of its creation. It keeps that time as long as the
 * alarm watches the same series, and with it the ID of the rule and its alerts. Before it stores
 * one with another ID, it reads the states, and fails with ERR_INVALID if the alarm fires.
 *
 * PERMISSIONS  The job reads as a privileged client, and lists only the alarms of databases that
 *              its client may read. The leader decides whether the client may make a change.
 * ERRORS       ERR_SEQUENCE: the alarm has another version. ERR_DENIED, transient errors, and those
 *              of alarm_json.h and alarm_document.h.
 * Thread       One at a time.
 */
#ifndef NODE_API_HTTP_ALARM_JOB_H
#define NODE_API_HTTP_ALARM_JOB_H

#include "node/query/core/job.h"

struct alarm_request {
    enum { ALARM_LIST, ALARM_PUT, ALARM_DROP } op;
    const char *id; /* A list of "" has all alarms. */
    uint64_t base;  /* The version that a change replaces; 0: there is none. */
    struct slice body;
};

/** Create the job, which copies the request, and has allocated `*ret_bytes` outside its account.
 * ERR_INVALID: the ID is invalid; ERR_NO_MEMORY. */
MUST_CHECK enum err alarm_job_new(const struct alarm_request *request, uint64_t *ret_bytes,
                                  struct job **ret_job);

#endif
