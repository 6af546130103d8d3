/*
 * problem.h - the site's list of problems, as JSON. docs/operate/monitoring.md has its members.
 *
 *    a node's facts ----- node/api/status/problem_status.h --.
 *                                                            +--> findings --> the list
 *    records of flows --- node/api/status/problem_flow.h ----'
 *
 * A *finding* is a problem as its observer sees it, before the site has added what it remembers:
 * earlier losses, and acknowledgments (config_ledger.h). It may have these further members:
 *
 *    private    only admins, and the readers of its database, may see its texts
 *    grace_s    it is routine for this long, as during an election, and is not listed until then
 *    process    `count` is the total of a counter in that process, or in the site if this is "0"
 *    age_s      with `process`: the seconds since that counter has grown
 *
 * INVARIANT  The ID depends on what a problem is about, and not on its texts or its observer.
 * Memory     Texts are copied. They become valid UTF-8 without control characters.
 * Thread     Any, with a list of its own.
 */
#ifndef CLIENT_COMMON_MONITORING_PROBLEM_H
#define CLIENT_COMMON_MONITORING_PROBLEM_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"

enum { PROBLEM_ID_DIGITS = 8 };

enum problem_kind {
    PROBLEM_NODE_DOWN,
    PROBLEM_NO_LEADER,
    PROBLEM_WRITES_STOPPED,
    PROBLEM_NOT_READY,
    PROBLEM_DISK,
    PROBLEM_CLOCK,
    PROBLEM_CERTIFICATE,
    PROBLEM_SETTINGS,
    PROBLEM_LIMIT,
    PROBLEM_CORRUPT_FILE,
    PROBLEM_RECOVERY,
    PROBLEM_FLOW_STOPPED,
    PROBLEM_FLOW_LOSS,
    PROBLEM_FLOW_WARNING,
    PROBLEM_BACKUP,
    PROBLEM_TOKEN,
    PROBLEM_SITE_SILENT,
    PROBLEM_LINK,
    PROBLEM_STALLS,
    PROBLEM_METADATA,
    PROBLEM_KINDS
};

/** Each text may be NULL. */
struct problem {
    /* The ID is a hash of these. */
    enum problem_kind kind;
    int64_t server;      /* 0: it is not about one node. Otherwise "node N" begins the subject. */
    const char *subject; /* Every reader of the status may see it. */
    const char *part, *database;
    const char *key; /* It is not shown, and tells apart problems that are alike in the above. */

    bool is_critical, is_private;
    int64_t count; /* 0 counts as 1. */
    const char *remedy;
};

/** Append a problem, with its cause. Returns it, borrowed from the list; NULL: no memory. */
json_t *problem_add(json_t *list, struct problem problem, const char *format, ...)
    PRINTF_LIKE(3, 4);

/** The ID of the problem of another kind that has the same subject and database, and no part. */
void problem_id_of_whole(const json_t *problem, enum problem_kind kind,
                         char ret_id[PROBLEM_ID_DIGITS + 1]);

/** The problem of a list with this ID, borrowed; NULL: there is none. */
json_t *problem_find(const json_t *list, const char *id);

bool problem_is(const json_t *problem, enum problem_kind kind);
/** Whether it comes from the record of a flow. */
bool problem_is_of_flow(const json_t *problem);
/** Whether it is critical and not acknowledged, which makes `millrace status` fail. */
bool problem_fails(const json_t *problem);

/** Remove the members that only a finding has. */
void problem_strip(json_t *finding);

/** Sort a list: those that fail, other unacknowledged ones, and the rest; each by their start. */
void problem_sort(json_t *list);

/** A JSON string for a text that need not be UTF-8. NULL: no memory. */
json_t *problem_text(const char *text);

/* A member that is missing reads as 0, false or "". */

static inline int64_t problem_integer(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static inline bool problem_flag(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

static inline const char *problem_string(const json_t *object, const char *key)
{
    const char *value = json_string_value(json_object_get(object, key));

    return value != NULL ? value : "";
}

/** Without memory, the member stays as it was. */
static inline void problem_set(json_t *object, const char *key, int64_t value)
{
    (void)json_object_set_new(object, key, json_integer(value));
}

#endif
