/*
 * influxql_round_scan.c - finds the windows with rows that were written after the marks.
 *
 *     each shard --> its changed tables, with their time ranges --> each query that reads one
 *                                                                   '--> a count by window
 *
 * It is always correct to make a table's whole range of changed times pending. Counting the changed
 * rows by window only spares the windows between a late row and the live ones, so it is skipped
 * where it would save nothing or take too long.
 *
 * Each shard gets two passes. The first finds the changes after its mark. The second covers all
 * rows of the shard, for the queries that are new or have to start over.
 */
#include "node/rollups/compute/influxql_round_internal.h"

#include "node/query/core/series_set.h"
#include "storage/base/clk.h"

enum { COUNTED_VALUES_MAX = 20 * 1000 * 1000, COUNTING_MS_MAX = 5000 };

enum err influxql_round_table(const struct columns *tables, uint32_t row, struct round_table *ret)
{
    static const char *const names[] = {"table", "values", "time_min", "time_max"};
    const struct column *found[4] = {0};

    for (uint32_t i = 0; i < 4; i++) {
        for (uint32_t at = 0; at < tables->count; at++) {
            if (strcmp(tables->columns[at].name, names[i]) == 0)
                found[i] = &tables->columns[at];
        }
        if (found[i] == NULL || (i == 0 && found[i]->type != FIELD_STRING))
            return err_set(ERR_INVALID, "a shard listed its changed tables without %s", names[i]);
    }
    *ret = (struct round_table){series_set_text(found[0], row), found[1]->values[row],
                                (int64_t)found[2]->values[row], (int64_t)found[3]->values[row]};
    return ERR_OK;
}

static void add_times(struct round *round, struct round_query *query, int64_t first_ns,
                      int64_t last_ns)
{
    struct rollup_progress *progress = &query->progress;
    struct rollup_range range = rollup_windows_around(&query->parsed.windows, first_ns, last_ns);

    if (rollup_windows_is_empty(range))
        return;
    /* A delete clears nothing before `seen`. If that range grows backward, the marks must say so
     * before any row is written there. */
    round->saves_first |=
        rollup_windows_is_empty(progress->seen) || range.from_ns < progress->seen.from_ns;
    progress->seen = rollup_windows_span(progress->seen, range);
    rollup_windows_add(&progress->pending, range);
    if (!round->scan.for_new)
        rollup_windows_add(&query->changed, range);
}

static enum job_next request_changes(struct round *round, struct job_env *env,
                                     struct job_request *request)
{
    const struct round_shard *shard = &round->shards[round->scan.shard];

    request->query.database = round->source;
    request->query.from_ns = INT64_MIN;
    request->query.to_ns = INT64_MAX;
    request->query.page =
        (struct query_page){.on = true, .shard = round->scan.shard, .series_last = UINT32_MAX};
    request->query.changes = (struct query_changes){
        .on = true, .since = round->scan.for_new ? 0 : shard->since, .upto = shard->applied};
    env->requests = request;
    env->request_count = 1;
    return JOB_REQUEST;
}

/* ---- The tables of one shard --------------------------------------------------------------- */

static bool is_in_pass(const struct round *round, const struct round_query *query)
{
    const struct round_listing *listing = &query->listings[round->scan.shard];

    return round->scan.for_new ? listing->reads_all : listing->is_listed;
}

static bool is_worth_counting(const struct round *round, const struct round_query *query,
                              const struct round_table *table)
{
    const struct windows *windows = &query->parsed.windows;

    return !round->scan.for_new && table->values <= COUNTED_VALUES_MAX &&
           table->name.size <= NAME_SIZE_MAX &&
           clk_now_ns() - round->scan.began_ns < COUNTING_MS_MAX * NS_PER_MS &&
           windows_next(windows, table->first_ns) < windows_start(windows, table->last_ns);
}

static void take_counts(struct round *round, struct round_query *query,
                        const struct round_table *table)
{
    const struct job_request *counts = &round->scan.counts;
    const struct column *times = counts->columns.columns;

    if (counts->outcome.code != ERR_OK ||
        (counts->columns.rows > 0 && times->kind != COLUMN_TIME)) {
        add_times(round, query, table->first_ns, table->last_ns);
        return;
    }
    for (uint32_t row = 0; row < counts->columns.rows; row++) {
        int64_t first_ns = (int64_t)times->values[row];

        add_times(round, query, first_ns, windows_shift(first_ns, 1, counts->query.every_ns - 1));
    }
}

/* Examine the current table for each remaining query. *next is left unchanged once the table is
 * done. */
static void scan_table(struct round *round, struct job_env *env, const struct round_table *table,
                       enum job_next *next)
{
    struct round_scan *scan = &round->scan;

    if (scan->awaits == SCAN_COUNTS) {
        take_counts(round, &round->queries[scan->query_at++], table);
        job_request_clear(env, &scan->counts);
        scan->awaits = SCAN_TABLES;
    }
    for (; scan->query_at < round->query_count; scan->query_at++) {
        struct round_query *query = &round->queries[scan->query_at];
        int64_t grain_ns = rollup_windows_grain_ns(&query->parsed.windows);

        if (!is_in_pass(round, query) || !continuous_query_reads(&query->parsed, table->name))
            continue;
        if (!is_worth_counting(round, query, table)) {
            add_times(round, query, table->first_ns, table->last_ns);
            continue;
        }
        memcpy(scan->table, table->name.data, table->name.size);
        scan->table[table->name.size] = '\0';
        scan->counts.query =
            (struct query){.table = scan->table,
                           .agg = QUERY_COUNT,
                           .every_ns = grain_ns,
                           .origin_ns = query->parsed.windows.offset_ns % grain_ns};
        scan->awaits = SCAN_COUNTS;
        *next = request_changes(round, env, &scan->counts);
        return;
    }
}

static enum err scan_tables(struct round *round, struct job_env *env, enum job_next *next)
{
    struct round_scan *scan = &round->scan;
    enum err err = err_restore(&scan->tables.outcome);

    for (; err == ERR_OK && scan->table_at < scan->tables.columns.rows; scan->table_at++) {
        struct round_table table = {0};

        err = influxql_round_table(&scan->tables.columns, scan->table_at, &table);
        if (err == ERR_OK)
            scan_table(round, env, &table, next);
        if (*next == JOB_REQUEST)
            break;
        scan->query_at = 0;
    }
    return err;
}

/* ---- All shards ---------------------------------------------------------------------------- */

static bool pass_has_queries(const struct round *round)
{
    for (uint32_t i = 0; i < round->query_count; i++) {
        if (is_in_pass(round, &round->queries[i]))
            return true;
    }
    return false;
}

/* Switch to the shard's second pass, or to the next shard. `since` advances only if there were
 * rows, whether read or lost: saving a mark is itself a log entry, so an idle source would
 * otherwise be saved in every round. */
static void end_pass(struct round *round, struct job_env *env)
{
    struct round_scan *scan = &round->scan;

    scan->had_rows |= scan->tables.columns.rows > 0;
    job_request_clear(env, &scan->tables);
    scan->awaits = SCAN_NOTHING;
    scan->table_at = 0;
    scan->for_new = !scan->for_new;
    if (scan->for_new)
        return;
    if (scan->had_rows || round->shards[scan->shard].unread.count > 0)
        round->shards[scan->shard].since = round->shards[scan->shard].applied;
    scan->had_rows = false;
    scan->shard++;
}

/* Whatever is pending or lost before the scan is due to an earlier change, a delete or
 * retention. */
static void begin_scan(struct round *round)
{
    round->scan.began_ns = clk_now_ns();
    for (uint32_t i = 0; i < round->query_count; i++) {
        struct round_query *query = &round->queries[i];

        query->changed = query->progress.pending;
        for (uint32_t at = 0; at < query->lost.count; at++)
            rollup_windows_add(&query->changed, query->lost.ranges[at]);
    }
}

enum err influxql_round_scan(struct round *round, struct job_env *env, enum job_next *ret_next)
{
    struct round_scan *scan = &round->scan;

    if (!round->awaits)
        begin_scan(round);
    for (; scan->shard < env->shards; end_pass(round, env)) {
        enum err err = ERR_OK;

        if (scan->awaits != SCAN_NOTHING) {
            err = scan_tables(round, env, ret_next);
        } else if (pass_has_queries(round)) {
            scan->tables.query = (struct query){.table = "", .about = QUERY_TABLES};
            scan->awaits = SCAN_TABLES;
            *ret_next = request_changes(round, env, &scan->tables);
        }
        if (err != ERR_OK || *ret_next == JOB_REQUEST)
            return err;
    }
    for (uint32_t i = 0; i < round->query_count; i++)
        influxql_round_expire(round, &round->queries[i]);
    return ERR_OK;
}
