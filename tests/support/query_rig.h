/*
 * query_rig.h - a site that runs query jobs in one thread, without Raft or sockets.
 *
 * Each shard is a real store on a disk in memory (store_rig.h), and the schema is the node's own
 * schema map. The rig stands in for node/query/executor and node/cluster/routing: it serves a job's
 * requests at once, and passes queries and results through their wire encodings. It has no
 * permissions and no time limit, and it cannot create, alter or drop a database.
 *
 * Errors    Every function aborts on what a test does not expect, such as an invalid line.
 * Thread    One at a time.
 */
#ifndef TESTS_SUPPORT_QUERY_RIG_H
#define TESTS_SUPPORT_QUERY_RIG_H

#include "node/query/core/job.h"
#include "storage/block/mark.h"

struct query_rig;
struct store_rig;

struct query_rig *query_rig_new(uint32_t shards);
void query_rig_free(struct query_rig *rig);
/** One of its shards, borrowed. */
struct store_rig *query_rig_shard(struct query_rig *rig, uint32_t shard);

/** Switch off the rule of this fault point, such as "rule.pushdown", in all rigs. The slower way
 * that remains is the reference for a test. With NULL, all rules apply. */
void query_rig_without(const char *rule);
/** From now on, deletes leave only their condition in the marks, as in release 0.6.0. */
void query_rig_record_no_removals(struct query_rig *rig);
/** Whether the deletes of jobs are local from now on. */
void query_rig_delete_locally(struct query_rig *rig, bool is_local);

/** From now on, end each job at its first piece that has a place, which replaces the contents of
 * `place` instead of being output. NULL ends that. */
void query_rig_stop_at_place(struct query_rig *rig, struct bytes *place);

/** Write line protocol with timestamps in ns. The database is created if it does not exist. The
 * float -999.25 stands for a staleness marker, and -999.5 for an ordinary NaN. */
void query_rig_write(struct query_rig *rig, const char *database, struct slice lines);
/** Move all rows from the heads to segments. */
void query_rig_seal(struct query_rig *rig);

/** Set the retention that jobs see of a database. The rig removes no rows because of it. */
void query_rig_retain(struct query_rig *rig, const char *database, uint64_t retention_ns,
                      uint64_t retention_bytes);
/** Remove the rows of a database before a time from one shard, as retention does. With `reopens`,
 * move its cutoff back instead. */
void query_rig_cut(struct query_rig *rig, uint32_t shard, const char *database, int64_t cutoff_ns,
                   bool reopens);
/** Save a mark in all shards. */
void query_rig_mark(struct query_rig *rig, const struct mark *mark);
/** Store a state in the site's registry of uplinks. */
void query_rig_register(struct query_rig *rig, const char *database, const char *name,
                        struct slice state);
/** The entries in the logs of all shards, and the marks that they have. */
uint64_t query_rig_entries(const struct query_rig *rig);
uint32_t query_rig_marks(const struct query_rig *rig);

/** Called before each request of a job is served. It may use the rig, also to run other jobs. An
 * error is given to the job in place of the response. */
typedef enum err (*query_rig_hook)(void *ctx, struct job_env *env, enum job_next request);
/** As query_rig_run(), with a hook. */
MUST_CHECK enum err query_rig_run_with(struct query_rig *rig, struct job *job, int64_t now_ns,
                                       query_rig_hook hook, void *ctx, struct bytes *out);

/** Run a job to its end at the time `now_ns`, append its response to `out`, and free the job.
 * Returns the job's error. Aborts if the job has not refunded all of its memory. */
MUST_CHECK enum err query_rig_run(struct query_rig *rig, struct job *job, int64_t now_ns,
                                  struct bytes *out);

/** Spell the floats of a response that ends with a NUL as InfluxDB does: 6.0 as 6. Returns it. */
const char *query_rig_trim_floats(struct bytes *json);

#endif
