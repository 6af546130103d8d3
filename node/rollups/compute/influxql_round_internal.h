/*
 * influxql_round_internal.h - the state that the files of a round share.
 *
 *     influxql_round.c           the phases and the marks
 *     influxql_round_deletes.c   freezes or clears the windows of deleted rows
 *     influxql_round_scan.c      finds the windows that have changed
 *     influxql_round_compute.c   computes pending windows
 *
 * A round is a sequence of phases. The function of a phase is called again and again until it
 * leaves its result at JOB_DONE. It returns JOB_MORE only to let other work run, because the task
 * then checks its time limit, which only a command or a schema lookup restarts.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_ROUND_INTERNAL_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_ROUND_INTERNAL_H

#include "client/common/protocol/level.h"
#include "node/rollups/compute/continuous_query.h"
#include "node/rollups/compute/influxql_clear.h"
#include "node/rollups/compute/influxql_round.h"
#include "node/rollups/compute/rollup_tables.h"
#include "node/rollups/state/rollup_state.h"
#include "storage/block/mark_request.h"

struct round_shard {
    uint64_t version; /* The version of the shard's mark; 0 if it has none. */
    uint64_t since;   /* The mark's log index, until the scan advances it. */
    /* The shard's applied index when the mark was read. The scan reads up to here. */
    uint64_t applied;
    int64_t cutoff_ns;
    struct slice state;  /* The mark's state as it was read, copied to the round's arena. */
    struct slice frozen; /* The frozen rows in that state. */
    /* The log indexes up to which this round handles the mark's deletes and overflow; 0 if it
     * handles none. */
    uint64_t deletes_upto, overflow_upto;
    struct mark_gap unread; /* Rows that were removed unread since the last round. */
};

/** What the mark of one shard says about a query. */
struct round_listing {
    bool is_listed; /* The query has read up to the mark's log index. */
    bool reads_all; /* It is not listed, or its results may be missing, as after a restore. */
};

struct round_query {
    struct continuous_query parsed;
    struct rollup_progress progress;
    struct round_listing *listings; /* One for each shard, in the round's arena. */
    bool starts_over;               /* The query reads all rows of every shard. */
    bool clears; /* A delete has removed rows from windows that the query has computed. */
    struct rollup_windows lost; /* The windows that this round has found to have missed a change. */
    /* The windows that are known to have changed since the query last computed them. If it starts
     * over, the others are pending too, but have missed nothing. */
    struct rollup_windows changed;
    struct influxql_round_report report;
};

/** A table with changes in one shard (scan_changes.h). */
struct round_table {
    struct slice name;
    uint64_t values;
    int64_t first_ns, last_ns;
};

struct round_scan {
    uint32_t shard;
    bool for_new;                /* This pass serves the queries that read all rows of the shard. */
    uint32_t table_at, query_at; /* The table and the query to examine next. */
    bool had_rows;               /* A pass over this shard has found changed rows. */
    uint64_t began_ns;           /* When the scan began, by clk_now_ns(). */
    enum { SCAN_NOTHING, SCAN_TABLES, SCAN_COUNTS } awaits;
    struct job_request tables, counts;
    char table[NAME_SIZE_MAX + 1];
};

struct round_compute {
    uint32_t query_at;
    enum {
        COMPUTE_NEXT,
        COMPUTE_LOOKUP,
        COMPUTE_SELECTING,
        COMPUTE_CONFIRMING,
        COMPUTE_WRITING
    } state;
    /* When the query's turn and its current step began, by clk_now_ns(). */
    uint64_t turn_ns, step_ns;
    uint64_t width; /* The most windows that a step may have; 0 before the query's turn begins. */
    /* The number of shards whose cutoff has been requested for the next write. */
    uint32_t confirmed;
    struct bytes tables; /* The names of the tables whose schema is looked up. */
    /* The steps of this turn in which a limit of the target has rejected rows, or which have
     * left out a table. They become pending again when the turn ends. */
    struct rollup_windows limited;
    bool is_extended; /* The turn has skipped to older windows. The others are in `limited`. */
    struct rollup_tables chosen;

    /* The steps of an increase depend on the readings around them. So the pending windows of a step
     * are done only after the *following* ones, which have such readings, on either side. */
    struct rollup_range pending;
    struct rollup_windows following;
    bool is_following; /* The current step is for some of those. */
    struct collect_rollup rollup;

    /* The remaining members describe the SELECT INTO of the current step. */
    struct rollup_range range;
    bool met_limit;
    /* Planning changes the syntax tree, so each step parses its own. */
    struct influxql_statement statement;
    struct influxql_pin pin;
    struct err_note loss; /* Why the step leaves out or rounds values, if it does. */
    struct influxql_site site;
    struct influxql_response response; /* Used only to collect warnings. */
    struct influxql_job with;
    struct job *into; /* Owned. */
};

struct round {
    struct job job;
    char source[NAME_SIZE_MAX + 1];
    /* The head to save. Its `frozen` is set only when the state is encoded. */
    struct rollup_head head;
    bool is_urgent;
    uint64_t resting[ROLLUPS_PER_SOURCE];
    uint32_t resting_count;
    struct influxql_round_outcome outcome;

    uint32_t phase;
    uint32_t at; /* The shard or query that the phase has reached. */
    bool awaits; /* The task has carried out a request of this phase. */
    /* That request was a write or a delete, and is not known to have succeeded yet. */
    bool in_effect;
    struct arena arena;
    struct round_shard *shards;  /* Allocated in the arena. */
    struct round_query *queries; /* Allocated in the arena. */
    uint32_t query_count;
    struct bytes message, state;

    int64_t aged_ns; /* Rows before this time are too old to be stored now. */
    /* What aged_ns was in an earlier round. Windows that begin at or after it have all of their
     * rows. */
    int64_t expired_ns;
    /* Retention is not expected to remove rows after this time before the round has read them. */
    int64_t safe_ns;
    bool saves_first; /* The marks have to be saved before anything is written. */

    struct bytes deletes; /* The deletes that this round handles, as a list for removals_next(). */
    /* The deletes that did not fit into the marks. Only their times are known. */
    struct mark_gap overflow;
    bool more_deletes;   /* Further deletes are left for the next round. */
    bool awaits_record;  /* A shard is still finding out which rows one of them has removed. */
    struct bytes frozen; /* The frozen rows of all marks, as a list of rollup_frozen.h. */
    struct influxql_clear clear; /* The rows to delete from the target of the current query. */
    struct round_scan scan;
    struct round_compute compute;
};

/* ---- influxql_round.c ---------------------------------------------------------------------- */

/** Build a request for the round's mark in one shard. */
struct mark_request influxql_round_request_for(const struct round *round, uint32_t shard,
                                               enum mark_op op);
/** Encode a request in `message`, and make it the job's next command. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err influxql_round_send(const struct mark_request *request, struct bytes *message,
                                        struct job_env *env);
/** Decode the response to that command. *ret_mark is its first mark, or has version 0 if there is
 * none. Both results are borrowed until the next command. A conflict is reported as
 * ERR_SEQUENCE. */
MUST_CHECK enum err influxql_round_receive(const struct job_env *env,
                                           struct mark_response *ret_response,
                                           struct mark *ret_mark);
/** Drop the pending windows of a query that retention has reached, and count them as lost. */
void influxql_round_expire(const struct round *round, struct round_query *query);
/** Count as lost those windows in `range` from which a shard has removed unread rows. */
void influxql_round_lose_unread(const struct round *round, struct round_query *query,
                                uint32_t shard, struct rollup_range range);

/* ---- influxql_round_deletes.c -------------------------------------------------------------- */

/** Add the deletes that wait in a shard's mark to those of the round. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err influxql_round_take_deletes(struct round *round, const struct mark *mark,
                                                struct round_shard *shard);
/** Whether a mark has pruning or a local delete that the round has not taken. */
bool influxql_round_misses_pruning(const struct mark *mark, const struct round_shard *shard);
/** Return the present, given the queries and the deletes of the round. */
struct rollup_present influxql_round_present(const struct round *round);
/** Add the pruning and the local deletes of the round to `frozen`. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err influxql_round_freeze(struct round *round);
/** Add the frozen windows of one series of a query's target to a set. `tags` are encoded as in
 * rollup_frozen.h, in any order. */
void influxql_round_frozen(const struct round *round, const struct round_query *query,
                           struct slice table, struct slice tags, struct rollup_windows *set);

/* The phases of this file, in the order in which they run. */
MUST_CHECK enum err influxql_round_note_deletes(struct round *round, struct job_env *env,
                                                enum job_next *ret_next);
MUST_CHECK enum err influxql_round_clear(struct round *round, struct job_env *env,
                                         enum job_next *ret_next);
MUST_CHECK enum err influxql_round_forget_deletes(struct round *round, struct job_env *env,
                                                  enum job_next *ret_next);

/* ---- The other phases ---------------------------------------------------------------------- */

/** Read one row from a shard's list of changed tables. The result borrows from that list. Errors:
 * ERR_INVALID. */
MUST_CHECK enum err influxql_round_table(const struct columns *tables, uint32_t row,
                                         struct round_table *ret);
MUST_CHECK enum err influxql_round_scan(struct round *round, struct job_env *env,
                                        enum job_next *ret_next);

MUST_CHECK enum err influxql_round_compute(struct round *round, struct job_env *env,
                                           enum job_next *ret_next);
/** Handle an error in the compute phase. Returns ERR_OK if the error concerns only one step or one
 * query, in which case the phase continues. */
MUST_CHECK enum err influxql_round_compute_fail(struct round *round, struct job_env *env,
                                                enum err err);
void influxql_round_compute_fini(struct round *round, struct job_env *env);

#endif
