/*
 * rewrite_job.h - one run of `millrace rewrite`: its connections, its record and its marks.
 *
 * The rewrite has a mark in each shard (storage/block/mark.h), whose `upto` is the log index at
 * which the present pass over that shard began, and whose `since` is that of the pass before. Seals
 * and compactions keep the rows on both sides of these indexes apart, so reading up to one of them
 * returns the values of that moment.
 *
 * INVARIANTS  That separation is not guaranteed, so no value may be lost or converted twice if a
 *             read returns later values too.
 * Thread      The main thread. All calls block.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_JOB_H
#define CLIENT_CLI_REWRITE_REWRITE_JOB_H

#include "client/cli/rewrite/rewrite_record.h"
#include "client/cli/rewrite/rewrite_request.h"
#include "client/common/protocol/policy.h"
#include "client/lib/changes/changes_reader.h"
#include "client/lib/mark_call.h"
#include "storage/base/fault.h"

#define REWRITE_MARK_NAME "millrace rewrite"

/** A point between two changes to the site, at which a test can kill or stop the process. */
#define REWRITE_STEP() ((void)FAULT("rewrite.step"))

/** Set `m` and `request`, and zero the rest. */
struct rewrite_job {
    struct millrace *m;                    /* Borrowed.  */
    const struct rewrite_request *request; /* Borrowed. */

    struct policy_storage storage; /* The storage name of the retention policy. */
    struct policy_storage policy; /* DATABASE/POLICY, which a change of the default leaves valid. */
    const struct millrace_database *limits; /* That policy, among `databases`. */
    struct millrace_database *databases;    /* Owned: all policies of the site. */
    size_t database_count;
    uint32_t shards;
    /* The selection, for the shards. The times are in `progress.entry`. */
    struct query_match where[QUERY_TAGS_MAX];
    const char *fields[REWRITE_FIELDS_MAX];
    uint32_t where_count, field_count; /* No fields means all. */
    int64_t pruned_ns;                 /* Pruning or retention may have removed rows before this. */
    int64_t floor_ns; /* Earlier rows cannot be written any more, so they are not read. */

    struct rewrite_records records;
    struct rewrite_progress progress;
    struct bytes options, conditions, scales; /* Owned. A new `progress.entry` borrows them. */

    struct names *names; /* Owned: the types of the targets that have been looked up. */
    uint64_t *seen;      /* Owned: for each shard, the log index that guards the next write. */
    struct continuity continuity;
    struct mark_reply mark;       /* The rewrite's mark in the present shard. */
    struct rewrite_cursor cursor; /* Its state. */

    uint64_t values;      /* How many this process has moved or converted. */
    uint64_t late_values; /* How many it has found to be written since it began. */
    uint64_t unmoved;     /* How many more have arrived, which it has not read. */
    uint64_t refused;     /* How many it has left, because they would not fit or replace another. */
    struct bytes why;     /* Owned: a sentence about the first of those. */
    bool is_unsettled; /* Some rows were overwritten in every pass, and are still to be deleted. */
};

/** Find the policy, load the site's records, and fill in `progress` as for a new rewrite. Errors:
 * ERR_NOT_FOUND if there is no such database; ERR_TOO_LARGE for the options; those of the site. */
MUST_CHECK enum err rewrite_job_open(struct rewrite_job *job);
void rewrite_job_close(struct rewrite_job *job);

/** The later of `floor_ns` and the oldest time that can be written now. */
int64_t rewrite_job_floor(const struct rewrite_job *job);
/** The selected times in one shard, for all log indexes. */
struct changes_range rewrite_job_range(struct rewrite_job *job, uint32_t shard);

/** Make a query that counts the selected values from `from_ns` up to `to_ns`, which the caller may
 * change. Returns NULL if there is no memory. */
struct query *rewrite_job_count_query(struct rewrite_job *job, int64_t from_ns, int64_t to_ns);
/** Run such a query in the shard of its page. `result` is as for query_fetch(). */
MUST_CHECK enum err rewrite_job_fetch(struct rewrite_job *job, const struct query *query,
                                      struct millrace_result *result);
/** The same, and add its counts to *count. */
MUST_CHECK enum err rewrite_job_add_count(struct rewrite_job *job, const struct query *query,
                                          uint64_t *count);
/** Run it in all shards, add up its counts, and free it. It may be NULL. */
MUST_CHECK enum err rewrite_job_count(struct rewrite_job *job, struct query *query,
                                      uint64_t *ret_count);

/** Save `progress`. The rest is as for rewrite_record_save(). */
MUST_CHECK enum err rewrite_job_save(struct rewrite_job *job, const char *event);

/** Make the marks of all shards this process's, which stops any other. Missing ones are created at
 * the first stage. ERR_NOT_FOUND: one is missing at a later stage. */
MUST_CHECK enum err rewrite_job_take_marks(struct rewrite_job *job);
/** Remove the marks of the rewrite in `progress`, whichever process has them. */
MUST_CHECK enum err rewrite_job_remove_marks(struct rewrite_job *job);

/* These three return ERR_SEQUENCE if another process has taken over. */

/** Load a shard's mark and its cursor. */
MUST_CHECK enum err rewrite_job_enter(struct rewrite_job *job, uint32_t shard);
/** Save `cursor` in the mark that was loaded last. */
MUST_CHECK enum err rewrite_job_save_cursor(struct rewrite_job *job, uint32_t shard);
/** Begin another pass over a shard. */
MUST_CHECK enum err rewrite_job_advance(struct rewrite_job *job, uint32_t shard);

/** What becomes of the values of a field. */
struct rewrite_target {
    const char *name;                  /* Borrowed from the request, or the field's own name. */
    enum field_type type;              /* The one that the site has, or else will get. */
    const struct rewrite_scale *scale; /* Borrowed. NULL if they are not scaled. */
};

MUST_CHECK enum err rewrite_job_target(struct rewrite_job *job, const char *name,
                                       enum field_type type, struct rewrite_target *ret_target);

/** List the new names of the job's `fields`, each once, and return their number. */
uint32_t rewrite_job_target_fields(const struct rewrite_job *job, const char **ret_names);

#endif
