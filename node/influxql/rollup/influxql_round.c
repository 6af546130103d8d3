#include "node/influxql/rollup/influxql_round.h"

#include <assert.h>
#include <stdlib.h>

#include "client/wire/frame.h"
#include "client/wire/quote.h"
#include "node/influxql/plan/influxql_from.h"
#include "node/influxql/rollup/influxql_clear.h"
#include "node/influxql/rollup/influxql_round_internal.h"
#include "storage/base/check.h"
#include "storage/base/metric.h"

/* Each delete in a target makes every shard seal, so a round takes only so many from a mark. */
enum { DELETES_MAX = 16, DELETES_SIZE_MAX = 1024 * 1024 };

static_assert((int)ROLLUP_STATE_SIZE_MAX <= (int)MARK_STATE_MAX, "the state fits into a mark");

static int64_t later(int64_t a_ns, int64_t b_ns)
{
    return a_ns > b_ns ? a_ns : b_ns;
}

/* ---- Requests for marks -------------------------------------------------------------------- */

struct mark_request influxql_round_request_for(const struct round *round, uint32_t shard,
                                               enum mark_op op)
{
    struct mark_key key = {slice_from_text(round->source), MARK_ROLLUP,
                           slice_from_text(ROLLUP_MARK_NAME)};

    return (struct mark_request){.shard = shard, .op = op, .mark = mark_initial(key)};
}

enum err influxql_round_send(const struct mark_request *request, struct bytes *message,
                             struct job_env *env)
{
    bytes_clear(message);
    mark_request_put(request, message);
    env->order = (struct job_order){.frame = FRAME_MARK,
                                    .group = request->shard + 1,
                                    .message = rollup_list_of(message),
                                    .database = request->mark.key.database};
    return message->failed ? err_set(ERR_NO_MEMORY, "no memory for a mark") : ERR_OK;
}

enum err influxql_round_receive(const struct job_env *env, struct mark_response *ret_response,
                                struct mark *ret_mark)
{
    struct mark_response rest;
    struct mark_item item = {0};
    enum err err = err_restore(&env->order.outcome);

    if (err == ERR_OK)
        err = mark_request_get_response(env->order.response.data, env->order.response.size, &rest);
    if (err != ERR_OK)
        return err;
    if (rest.conflict)
        return err_set(ERR_SEQUENCE, "another node has taken over the continuous queries");
    *ret_response = rest;
    (void)mark_request_next(&rest, &item);
    *ret_mark = item.mark;
    return ERR_OK;
}

/* ---- Reading the marks --------------------------------------------------------------------- */

/* Every shard has a copy of most deletes. False: the round has enough. */
static bool add_delete(struct round *round, struct slice bytes)
{
    struct reader list = reader_on(round->deletes.data, round->deletes.size);
    struct slice known;

    while (tombstones_next(&list, NULL, &known)) {
        if (slice_equal(known, bytes))
            return true;
    }
    if (round->deletes.size > DELETES_SIZE_MAX)
        return false;
    tombstones_add(&round->deletes, 1, bytes);
    return true;
}

static enum err take_deletes(struct round *round, const struct mark *mark,
                             struct round_shard *shard)
{
    struct reader list = reader_on(mark->deletes.data, mark->deletes.size);
    struct tombstone deleted;
    struct slice bytes;

    for (uint32_t count = 0; !round->deletes.failed && tombstones_next(&list, &deleted, &bytes);
         count++) {
        if (count == DELETES_MAX || !add_delete(round, bytes)) {
            round->more_deletes = true;
            break;
        }
        shard->deletes_upto = deleted.index;
    }
    if (mark->overflow.count > 0 && !round->deletes.failed) {
        struct bytes key = {0}, all = {0}; /* Only their times are known. */

        bytes_put_string(&key, round->source, strlen(round->source));
        tombstone_put(&(struct tombstone){.table_key = rollup_list_of(&key),
                                          .first_ns = mark->overflow.first_ns,
                                          .last_ns = mark->overflow.last_ns},
                      &all);
        if (key.failed || all.failed)
            round->deletes.failed = true;
        else if (add_delete(round, rollup_list_of(&all)))
            shard->overflow_upto = mark->overflow.index;
        else
            round->more_deletes = true;
        bytes_fini(&key);
        bytes_fini(&all);
    }
    return round->deletes.failed ? err_set(ERR_NO_MEMORY, "no memory for deletes") : ERR_OK;
}

static enum err take_mark(struct round *round, struct job_env *env, struct round_shard *shard)
{
    struct mark_response response;
    struct mark mark;
    enum err err = influxql_round_receive(env, &response, &mark);

    if (err != ERR_OK)
        return err;
    *shard = (struct round_shard){.version = mark.version,
                                  .since = mark.ranges[0].since,
                                  .applied = response.applied_index,
                                  .cutoff_ns = response.cutoff_ns};
    if (mark.version == 0) { /* Until the mark exists, a delete would go unnoticed. */
        round->saves_first = true;
        return ERR_OK;
    }
    if (mark.state.size > 0)
        shard->state = (struct slice){arena_copy(&round->arena, mark.state), mark.state.size};
    return mark.state.size > 0 && shard->state.data == NULL ? env->memory.refused
                                                            : take_deletes(round, &mark, shard);
}

static enum err read_marks(struct round *round, struct job_env *env, enum job_next *next)
{
    struct mark_request request;
    enum err err = ERR_OK;

    if (round->shards == NULL) {
        round->outcome.began_ns = env->now_ns;
        round->arena = (struct arena){.memory = &env->memory, .what = "the continuous queries"};
        round->shards = arena_take(&round->arena, env->shards, sizeof *round->shards);
        if (round->shards == NULL)
            return env->memory.refused;
    }
    if (round->awaits)
        err = take_mark(round, env, &round->shards[round->at++]);
    if (err != ERR_OK || round->at == env->shards)
        return err;
    request = influxql_round_request_for(round, round->at, MARK_GET);
    *next = JOB_ORDER;
    return influxql_round_send(&request, &round->message, env);
}

/* ---- Loading the queries ------------------------------------------------------------------- */

static enum err load_progress(struct round *round, struct job_env *env, struct round_query *query)
{
    struct rollup_progress *progress = &query->progress;

    *progress = (struct rollup_progress){.id = query->rule.stored.id, .horizon_ns = INT64_MIN};
    query->is_listed = arena_take(&round->arena, env->shards, sizeof *query->is_listed);
    if (query->is_listed == NULL)
        return env->memory.refused;
    for (uint32_t i = 0; i < env->shards; i++) {
        enum err err = rollup_state_merge(round->shards[i].state, progress);

        if (err != ERR_OK && err != ERR_END)
            return err;
        query->is_listed[i] =
            err == ERR_OK && rollup_state_producer(round->shards[i].state) == round->producer;
    }
    if (progress->horizon_ns > env->now_ns) /* It is from a time when the clocks were ahead. */
        progress->horizon_ns = env->now_ns;
    for (uint32_t i = 0; i < env->shards; i++)
        progress->horizon_ns = later(progress->horizon_ns, round->shards[i].cutoff_ns);
    return ERR_OK;
}

static enum err load_query(struct round *round, struct job_env *env, const struct rollup *stored)
{
    struct round_query *query = &round->queries[round->query_count++];
    enum err err = influxql_rule_init(&query->rule, stored, env);

    query->report = (struct influxql_round_report){.id = stored->id, .ran = true};
    for (uint32_t i = 0; i < round->resting_count; i++)
        query->report.ran &= round->resting[i] != stored->id;
    if (err == ERR_OK)
        err = influxql_rule_load(&query->rule, env);
    return err == ERR_OK ? load_progress(round, env, query)
                         : err_wrap(err, "continuous query \"%s\"", quote(stored->name).text);
}

/* Ingest rejects rows by their age, also where no shard has had a reason to move its cutoff. */
static void set_ages(struct round *round, const struct message_database_info *source,
                     int64_t now_ns)
{
    struct windows segments = {.every_ns = (int64_t)source->window_ns};
    int64_t oldest_ns = now_ns - (int64_t)source->retention_ns;

    round->expired_ns = round->safe_ns = INT64_MIN;
    if (source->retention_ns == 0)
        return;
    round->expired_ns = windows_start(&segments, oldest_ns);
    round->safe_ns = oldest_ns + segments.every_ns;
}

/* Retention by size cannot be foreseen, but it takes the segments at the cutoff next. */
static void spare_next_segments(struct round *round, const struct message_database_info *source,
                                uint32_t shards)
{
    for (uint32_t i = 0; i < shards && source->retention_bytes > 0; i++) {
        int64_t cutoff_ns = round->shards[i].cutoff_ns;

        if (cutoff_ns != INT64_MIN)
            round->safe_ns =
                later(round->safe_ns, windows_shift(cutoff_ns, 1, (int64_t)source->window_ns));
    }
}

/* The list is read after the marks, so it has every query that they know of. */
static enum err load_queries(struct round *round, struct job_env *env, enum job_next *next)
{
    const struct job_schema *schema = env->schema;
    struct influxql_site site = {.databases = schema->databases, .count = schema->database_count};
    struct slice name = slice_from_text(round->source);
    struct reader list = rollup_list_open(schema->rollups);
    const struct job_database *source = NULL;
    struct rollup stored;
    enum err err;

    if (!round->awaits) {
        env->look = (struct job_look){.fresh = true, .rollups = true};
        *next = JOB_LOOK;
        return ERR_OK;
    }
    err = influxql_from_stored(&site, name, &source);
    if (err != ERR_OK)
        return err;
    set_ages(round, &source->info, env->now_ns);
    spare_next_segments(round, &source->info, env->shards);
    round->queries = arena_take(&round->arena, rollup_list_readers(schema->rollups, name),
                                sizeof *round->queries);
    if (round->queries == NULL)
        return env->memory.refused;
    while (err == ERR_OK && rollup_list_next(&list, &stored))
        err = slice_equal(stored.source, name) ? load_query(round, env, &stored) : ERR_OK;
    return err;
}

void influxql_round_expire(const struct round *round, struct round_query *query)
{
    uint64_t skipped = rollup_windows_expire(&query->progress.pending, &query->rule.windows,
                                             later(query->progress.horizon_ns, round->expired_ns));

    query->report.skipped += skipped;
    metric_add(METRIC_ROLLUP_SKIPPED, skipped);
}

/* ---- Deletes ------------------------------------------------------------------------------- */

/* The windows of a delete that a query may have computed, and that begin at `from_ns` or later. A
 * round that failed may have written windows after `seen`. */
static struct rollup_range windows_of(const struct round_query *query,
                                      const struct tombstone *deleted, int64_t from_ns)
{
    const struct rollup_progress *progress = &query->progress;
    const struct windows *windows = &query->rule.windows;

    if (rollup_windows_is_empty(progress->seen) || !influxql_clear_applies(&query->rule, deleted))
        return (struct rollup_range){0};
    from_ns = later(later(from_ns, progress->horizon_ns), progress->seen.from_ns);
    return rollup_windows_common(
        rollup_windows_around(windows, deleted->first_ns, deleted->last_ns),
        (struct rollup_range){rollup_windows_first_whole(windows, from_ns), ROLLUP_END_NS});
}

/* What a query has not seen yet is found by the scan. */
static void compute_again(const struct round *round, struct round_query *query,
                          struct rollup_range range)
{
    const struct windows *windows = &query->rule.windows;
    int64_t from_ns = later(query->progress.horizon_ns, round->expired_ns);

    range = rollup_windows_common(rollup_windows_around(windows, range.from_ns, range.to_ns - 1),
                                  query->progress.seen);
    range.from_ns = later(range.from_ns, rollup_windows_first_whole(windows, from_ns));
    rollup_windows_add(&query->progress.pending, range);
    query->report.ran = true;
}

/* Clearing also removes what other queries have written to the same fields. */
static enum err note_deletes(struct round *round, struct job_env *env, enum job_next *next)
{
    struct reader list = reader_on(round->deletes.data, round->deletes.size);
    const struct round_query *own;
    struct rollup_range all = {0};
    struct tombstone deleted;

    (void)env;
    if (round->deletes.size == 0 || round->at == round->query_count)
        return ERR_OK;
    own = &round->queries[round->at++];
    while (tombstones_next(&list, &deleted, NULL)) {
        struct rollup_range range = windows_of(own, &deleted, round->expired_ns);

        if (!rollup_windows_is_empty(range))
            compute_again(round, &round->queries[round->at - 1], range);
        all = rollup_windows_span(all, range);
    }
    for (uint32_t i = 0; i < round->query_count && !rollup_windows_is_empty(all); i++) {
        round->saves_first = true;
        if (&round->queries[i] != own &&
            influxql_rule_collides(&own->rule, &round->queries[i].rule))
            compute_again(round, &round->queries[i], all);
    }
    *next = JOB_MORE;
    return ERR_OK;
}

/* Deletes of sets of rows differ by shard, but mostly give the same tombstone for the target. */
static bool is_sent(struct round *round)
{
    struct reader sent = reader_on(round->clear.sent.data, round->clear.sent.size);

    while (reader_left(&sent) > 0) {
        if (slice_equal(reader_slice(&sent, SIZE_MAX), rollup_list_of(&round->message)))
            return true;
    }
    if (round->clear.sent.size < DELETES_SIZE_MAX)
        bytes_put_string(&round->clear.sent, round->message.data, round->message.size);
    if (round->clear.sent.failed)
        bytes_clear(&round->clear.sent);
    return false;
}

/* Put the next tombstone for a query's target into the round's message. ERR_END: there is none. */
static enum err next_clear(struct round *round, const struct round_query *query,
                           struct job_env *env)
{
    struct reader rest = round->clear.deletes;
    struct tombstone deleted;

    while (tombstones_next(&rest, &deleted, NULL)) {
        struct rollup_range range = windows_of(query, &deleted, round->safe_ns);
        enum err err = ERR_END;

        while (!rollup_windows_is_empty(range) &&
               (err = influxql_clear_next(&query->rule, &deleted, range, env->schema,
                                          &round->clear.table_at, &round->message)) == ERR_OK &&
               is_sent(round))
            ;
        if (err != ERR_END)
            return err;
        round->clear.deletes = rest;
        round->clear.table_at = 0;
    }
    return ERR_END;
}

static enum err clear_targets(struct round *round, struct job_env *env, enum job_next *next)
{
    if (round->in_effect && env->order.outcome.code != ERR_OK)
        return err_wrap(err_restore(&env->order.outcome), "clearing windows after a delete");
    round->in_effect = false;
    if (round->awaits) {
        const struct round_query *query = &round->queries[round->at];
        enum err err = next_clear(round, query, env);

        if (err == ERR_OK) {
            env->order = (struct job_order){.tombstone = rollup_list_of(&round->message),
                                            .database = query->rule.stored.target};
            round->in_effect = true;
            metric_add(METRIC_ROLLUP_CLEARS, 1);
            *next = JOB_ORDER;
        }
        if (err != ERR_END)
            return err;
        round->at++;
    }
    while (round->at < round->query_count && !round->queries[round->at].report.ran)
        round->at++;
    if (round->deletes.size == 0 || round->at == round->query_count)
        return ERR_OK;
    round->clear.deletes = reader_on(round->deletes.data, round->deletes.size);
    bytes_clear(&round->clear.sent);
    env->look = (struct job_look){.database = round->queries[round->at].rule.stored.target.data,
                                  .fresh = true};
    *next = JOB_LOOK;
    return ERR_OK;
}

static enum err forget_deletes(struct round *round, struct job_env *env, enum job_next *next)
{
    struct mark_request request;

    if (round->awaits && env->order.outcome.code != ERR_OK)
        return err_restore(&env->order.outcome);
    while (round->at < env->shards && round->shards[round->at].deletes_upto == 0 &&
           round->shards[round->at].overflow_upto == 0)
        round->at++;
    if (round->at == env->shards)
        return ERR_OK;
    request = influxql_round_request_for(round, round->at, MARK_CLEAR);
    request.deletes_upto = round->shards[round->at].deletes_upto;
    request.overflow_upto = round->shards[round->at++].overflow_upto;
    *next = JOB_ORDER;
    return influxql_round_send(&request, &round->message, env);
}

/* ---- Saving the marks ---------------------------------------------------------------------- */

/* A shard logs nothing for a mark that stays as it is, so an idle round writes nothing. */
static enum err save_marks(struct round *round, struct job_env *env, enum job_next *next)
{
    struct mark_request request;

    if (round->awaits) {
        struct mark_response response;
        struct mark mark;
        enum err err = influxql_round_receive(env, &response, &mark);

        if (err != ERR_OK)
            return err;
        round->shards[round->at++].version = mark.version;
    } else {
        bytes_clear(&round->state);
        rollup_state_begin(round->producer, round->epoch, &round->state);
        for (uint32_t i = 0; i < round->query_count; i++)
            rollup_state_put(&round->queries[i].progress, round->query_count, &round->state);
    }
    if (round->state.failed)
        return err_set(ERR_NO_MEMORY, "no memory for a mark");
    if (round->at == env->shards || round->query_count == 0)
        return ERR_OK;
    request = influxql_round_request_for(round, round->at, MARK_SET);
    request.mark.version = round->shards[round->at].version;
    request.mark.wants_deletes = true;
    request.mark.ranges[0].since = round->shards[round->at].since;
    request.mark.state = rollup_list_of(&round->state);
    *next = JOB_ORDER;
    return influxql_round_send(&request, &round->message, env);
}

static enum err save_if_needed(struct round *round, struct job_env *env, enum job_next *next)
{
    return round->saves_first ? save_marks(round, env, next) : ERR_OK;
}

/* ---- The job ------------------------------------------------------------------------------- */

/* Each leaves *next at JOB_DONE when its phase is over. */
static enum err (*const phases[])(struct round *, struct job_env *, enum job_next *) = {
    read_marks,    load_queries,           note_deletes, influxql_round_scan, save_if_needed,
    clear_targets, influxql_round_compute, save_marks,   forget_deletes};

enum { PHASES = sizeof phases / sizeof *phases };

static void write_reports(struct round *round, struct job_env *env)
{
    bytes_put(&env->out, &round->outcome, sizeof round->outcome);
    for (uint32_t i = 0; i < round->query_count; i++) {
        const struct round_query *query = &round->queries[i];
        const struct rollup_windows *pending = &query->progress.pending;
        struct influxql_round_report report = query->report;

        for (uint32_t at = 0; at < pending->count; at++)
            report.backlog += rollup_windows_count(&query->rule.windows, pending->ranges[at]);
        report.is_complete = report.ran && round->outcome.error.code == ERR_OK &&
                             report.error.code == ERR_OK && pending->count == 0 &&
                             !round->more_deletes;
        if (report.is_complete)
            report.next_ns = rollup_windows_next_round(
                &query->rule.windows, (int64_t)query->rule.statement.duration_ns, env->now_ns);
        bytes_put(&env->out, &report, sizeof report);
    }
}

static enum err fail(struct job *job, struct job_env *env, enum err err)
{
    struct round *round = (struct round *)job;

    if (round->phase == PHASES)
        return ERR_OK;
    if (phases[round->phase] == influxql_round_compute && !round->in_effect)
        err = influxql_round_compute_fail(round, env, err);
    if (err != ERR_OK) {
        err_save(&round->outcome.error, err);
        round->outcome.fence_lost = round->in_effect;
        round->phase = PHASES;
    }
    return ERR_OK;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct round *round = (struct round *)job;

    env->changes = true;
    while (round->phase < PHASES) {
        enum job_next next = JOB_DONE;
        enum err err = phases[round->phase](round, env, &next);

        if (err != ERR_OK) {
            (void)fail(job, env, err);
        } else if (next != JOB_DONE) {
            round->awaits = true;
            *ret_next = next;
            return ERR_OK;
        } else {
            round->phase++;
            round->at = 0;
            round->awaits = false;
        }
    }
    write_reports(round, env);
    *ret_next = JOB_DONE;
    return ERR_OK;
}

static void free_job(struct job *job, struct job_env *env)
{
    struct round *round = (struct round *)job;

    influxql_round_compute_fini(round, env);
    job_ask_clear(env, &round->scan.tables);
    job_ask_clear(env, &round->scan.counts);
    for (uint32_t i = 0; i < round->query_count; i++)
        influxql_rule_fini(&round->queries[i].rule);
    if (round->arena.memory != NULL)
        arena_fini(&round->arena);
    bytes_fini(&round->clear.sent);
    bytes_fini(&round->deletes);
    bytes_fini(&round->state);
    bytes_fini(&round->message);
    free(round);
}

enum err influxql_round_new(const struct influxql_round_request *request, struct job **ret_job)
{
    struct round *round = calloc(1, sizeof *round);

    CHECK(request->source.size <= NAME_SIZE_MAX);
    CHECK(request->resting_count <= ROLLUPS_PER_SOURCE);
    if (round == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a round of continuous queries");
    round->job = (struct job){.step = step, .free = free_job, .fail = fail};
    memcpy(round->source, request->source.data, request->source.size);
    round->producer = request->producer;
    round->epoch = request->epoch;
    for (; round->resting_count < request->resting_count; round->resting_count++)
        round->resting[round->resting_count] = request->resting[round->resting_count];
    *ret_job = &round->job;
    return ERR_OK;
}
