/*
 * dashboard_job.h - the job that reads or changes dashboards, by a FRAME_CONFIG to the meta leader.
 *
 *     a read     {"may_edit": true, "dashboards": [{"name": "a", "version": 7, "dashboard": {}}]}
 *     a change   {"changed": true}
 *
 * PERMISSIONS  Whoever may do what an admin does may change dashboards, which on a site without
 *              authentication is everybody. The job calls the leader as a privileged client then,
 *              so it never names a document outside DASHBOARD_PREFIX. The leader checks an editor's
 *              change. An editor of only some databases also reads them, as "editable_databases".
 * ERRORS       ERR_SEQUENCE: the dashboard has another version. ERR_DENIED, transient errors, and
 *              those of config_dashboard.h.
 * Thread       One at a time.
 */
#ifndef NODE_API_HTTP_DASHBOARD_JOB_H
#define NODE_API_HTTP_DASHBOARD_JOB_H

#include "node/query/core/job.h"

struct dashboard_request {
    enum { DASHBOARD_READ, DASHBOARD_PUT, DASHBOARD_DROP } op;
    const char *name; /* Without the prefix. A read of "" gets all dashboards. */
    uint64_t base;    /* The version that a change replaces; 0: there is none. */
    struct slice body;
};

/** Create the job, which copies the request, and has allocated `*ret_bytes` outside its account.
 * ERR_INVALID: the name is invalid; ERR_NO_MEMORY. */
MUST_CHECK enum err dashboard_job_new(const struct dashboard_request *request, uint64_t *ret_bytes,
                                      struct job **ret_job);

#endif
