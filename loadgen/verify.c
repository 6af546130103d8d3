#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "loadgen/run.h"

enum { SLICE_ROWS = 100000, SHARDS_MAX = 4096, SETTLE_MS = 250, SETTLE_TRIES = 80 };
enum { READINGS_MAX = 5 };

/* ---- Status -------------------------------------------------------------------------------- */

/* Only count what a shard's leader says, once it has applied everything that was committed before.
 * The other replicas may be behind. */
static void add_ready_shards(const json_t *shards, uint8_t *leaders, uint64_t *rows)
{
    const json_t *shard;
    size_t at;

    json_array_foreach(shards, at, shard)
    {
        if (at >= SHARDS_MAX || !json_is_true(json_object_get(shard, "ready")))
            continue;
        *rows += (uint64_t)json_integer_value(json_object_get(shard, "rows"));
        leaders[at]++;
    }
}

/* *ret_missing is the number of shards without exactly one ready leader: while leadership moves
 * there may be none, or two. */
static bool read_status(struct run *run, uint64_t *ret_rows, uint64_t *ret_cpu_ms,
                        size_t *ret_missing)
{
    uint8_t leaders[SHARDS_MAX] = {0};
    size_t shards = 0, at;
    const json_t *node;
    char *text = NULL;
    json_t *root;

    if (millrace_status(run->client, 1, &text) != MILLRACE_OK)
        return false;
    root = json_loads(text, 0, NULL);
    free(text);
    *ret_rows = 0;
    *ret_missing = 0;
    json_array_foreach(json_object_get(root, "nodes"), at, node)
    {
        const json_t *list = json_object_get(node, "shards");

        roster_update(&run->roster, node);
        shards = json_array_size(list) > shards ? json_array_size(list) : shards;
        add_ready_shards(list, leaders, ret_rows);
    }
    json_decref(root);
    *ret_cpu_ms = (uint64_t)(run->roster.cpu_s * 1000);
    for (size_t i = 0; i < shards && i < SHARDS_MAX; i++)
        *ret_missing += leaders[i] != 1;
    return shards > 0;
}

bool verify_status(struct run *run, uint64_t *ret_rows, uint64_t *ret_cpu_ms)
{
    const struct timespec settle = {.tv_nsec = SETTLE_MS * 1000000};
    size_t missing = 0;

    for (int i = 0; i < SETTLE_TRIES; i++) {
        /* A node's figures of its shards are up to 100 ms old. */
        (void)nanosleep(&settle, NULL);
        if (!read_status(run, ret_rows, ret_cpu_ms, &missing))
            return false; /* No node answers: the client's error says why. */
        if (missing == 0)
            return true;
    }
    fprintf(stderr, "millrace-loadgen: %zu shards have no leader that is ready\n", missing);
    return false;
}

/* ---- Reading back -------------------------------------------------------------------------- */

struct places {
    size_t time, tag;
    size_t fields[PLAN_FIELDS_MAX];
};

static bool find_columns(const struct run *run, const struct millrace_result *result,
                         struct places *ret_places)
{
    const struct workload *workload = &run->workload;
    size_t columns = millrace_result_columns(result);
    uint32_t found = 0;

    for (size_t c = 0; c < columns; c++) {
        const char *name = millrace_result_name(result, c);
        enum millrace_kind kind = millrace_result_kind(result, c);
        char room[16];

        if (kind == MILLRACE_TIME) {
            ret_places->time = c;
            found++;
        } else if (kind == MILLRACE_TAG && strcmp(name, workload_series_tag(workload)) == 0) {
            ret_places->tag = c;
            found++;
        }
        for (uint32_t f = 0; kind == MILLRACE_FIELD && f < workload->fields; f++) {
            if (strcmp(name, workload_field(workload, f, room)) == 0) {
                ret_places->fields[f] = c;
                found++;
            }
        }
    }
    return found == workload->fields + 2;
}

static int64_t series_at(const struct run *run, const struct millrace_result *result, size_t row,
                         size_t column)
{
    struct millrace_value value;
    char text[WORKLOAD_TEXT_MAX];

    if (!millrace_result_get(result, row, column, &value) || value.as.s.size >= sizeof text)
        return -1;
    memcpy(text, value.as.s.data, value.as.s.size);
    text[value.as.s.size] = '\0';
    return workload_series_of(&run->workload, text);
}

static bool is_expected(const struct workload *workload, const struct millrace_value *value,
                        int64_t expected)
{
    double number = (double)expected / 100.0;

    if (workload_is_integer(workload))
        return value->type == MILLRACE_INT_TYPE && value->as.i == expected;
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): the very bits must come back. */
    return value->type == MILLRACE_FLOAT_TYPE && memcmp(&value->as.f, &number, sizeof number) == 0;
}

static void check_row(struct run *run, const struct millrace_result *result,
                      const struct places *places, size_t row, struct run_verdict *verdict)
{
    const struct workload *workload = &run->workload;
    struct millrace_value value = {0};
    int64_t series = series_at(run, result, row, places->tag);
    uint32_t writer = 0;
    uint64_t number = 0;
    bool good = millrace_result_get(result, row, places->time, &value) &&
                workload_locate(workload, value.as.i, &writer, &number) &&
                number < run->writers[writer].sent &&
                series == (int64_t)workload_row_series(workload, writer, number);
    int64_t time_ns = value.as.i;

    for (uint32_t f = 0; good && f < workload->fields; f++)
        good = millrace_result_get(result, row, places->fields[f], &value) &&
               is_expected(workload, &value, workload_value(workload, (uint32_t)series, number, f));
    if (!good) {
        if (verdict->invented++ == 0 && verdict->first[0] == '\0')
            (void)snprintf(verdict->first, sizeof verdict->first,
                           "unexpected row: series %" PRId64 " at %" PRId64
                           " ns does not match what was written",
                           series, time_ns);
        return;
    }
    if (!ledger_read(&run->writers[writer].ledger, number)) {
        if (verdict->doubled++ == 0 && verdict->first[0] == '\0')
            (void)snprintf(verdict->first, sizeof verdict->first,
                           "duplicate row: series %" PRId64 " at %" PRId64 " ns was returned twice",
                           series, time_ns);
    }
}

static enum millrace_code read_slice(struct run *run, int64_t from_ns, int64_t to_ns,
                                     struct run_verdict *verdict)
{
    struct millrace_condition own = {.tag = WORKLOAD_RUN_TAG, .value = run->workload.run};
    struct millrace_query query = {.table = workload_table(&run->workload),
                                   .where = &own,
                                   .where_count = own.value[0] != '\0',
                                   .from_ns = from_ns,
                                   .to_ns = to_ns,
                                   .timeout_ms = 60000};
    struct millrace_result *result = NULL;
    struct places places = {0};
    enum millrace_code code = millrace_query(run->client, &query, &result);

    if (code != MILLRACE_OK)
        return code;
    if (millrace_result_rows(result) > 0 && !find_columns(run, result, &places)) {
        verdict->invented += millrace_result_rows(result);
        (void)snprintf(verdict->first, sizeof verdict->first,
                       "the columns of table \"%s\" differ from those that were written",
                       query.table);
    } else {
        for (size_t row = 0; row < millrace_result_rows(result); row++)
            check_row(run, result, &places, row, verdict);
    }
    millrace_result_free(result);
    return MILLRACE_OK;
}

/* Slices get smaller until their answers fit the memory of the nodes. */
static bool read_band(struct run *run, uint32_t band, struct run_verdict *verdict)
{
    /* Few slots of the late bands have a row. One more for each writer shows invented ones. */
    uint64_t rows = band == 0 ? SLICE_ROWS : 32 * SLICE_ROWS;
    uint64_t end = run->slots + run->plan.writers;

    for (uint64_t from = 0; from < end;) {
        uint64_t to = end - from > rows ? from + rows : end;
        enum millrace_code code = read_slice(run, workload_slot_ns(&run->workload, band, from),
                                             workload_slot_ns(&run->workload, band, to), verdict);

        if (code == MILLRACE_OK) {
            from = to;
        } else if (code == MILLRACE_LIMIT && rows > 1) {
            rows /= 2;
        } else {
            (void)snprintf(verdict->first, sizeof verdict->first, "reading back failed: %s",
                           millrace_last_error(run->client));
            return false;
        }
    }
    return true;
}

static bool read_back(struct run *run, struct run_verdict *verdict)
{
    *verdict = (struct run_verdict){0};
    for (uint32_t band = 0; band < run->workload.bands; band++) {
        if (!read_band(run, band, verdict))
            return false;
    }
    for (uint32_t w = 0; w < run->plan.writers; w++) {
        struct ledger_count count = ledger_count(&run->writers[w].ledger);

        ledger_rewind(&run->writers[w].ledger);
        verdict->acknowledged += count.acknowledged;
        verdict->read += count.read;
        verdict->unknown += count.unknown;
        if (count.lost > 0 && verdict->first[0] == '\0')
            (void)snprintf(verdict->first, sizeof verdict->first,
                           "lost: series %u at %" PRId64 " ns was acknowledged but is missing",
                           workload_row_series(&run->workload, w, count.first_lost),
                           workload_time(&run->workload, w, count.first_lost));
        verdict->lost += count.lost;
    }
    return true;
}

/* ---- The verdict --------------------------------------------------------------------------- */

static bool count_applied(struct run *run, struct run_verdict *verdict, uint64_t *ret_applied)
{
    uint64_t rows = 0, cpu_ms = 0, others = run->rows_before + run->strays;

    if (!verify_status(run, &rows, &cpu_ms)) {
        (void)snprintf(verdict->first, sizeof verdict->first, "status: %s",
                       millrace_last_error(run->client));
        return false;
    }
    *ret_applied = rows > others ? rows - others : 0;
    return true;
}

/*
 * A query returns equal rows only once, so the shards' own counts tell what was applied twice. But
 * rows of a request that failed may arrive at any time. Only what was applied before a reading
 * began has to be in it; and it is exact if nothing was applied while it ran.
 */
bool verify_run(struct run *run, struct run_verdict *ret_verdict)
{
    struct run_verdict *verdict = ret_verdict;
    uint64_t before = 0, after = 0, again = 0, excess;

    for (int reading = 0; reading < READINGS_MAX; reading++) {
        before = after;
        if (!read_back(run, verdict) || !count_applied(run, verdict, &after))
            return false;
        /* A fault stands, whatever another reading would find. */
        if (after <= verdict->read || after == before || verdict->first[0] != '\0')
            break;
    }
    for (uint32_t w = 0; w < run->plan.writers; w++)
        again += run->writers[w].messages.sent_again;
    excess = before > verdict->read ? before - verdict->read : 0;
    verdict->replaced = excess < again ? excess : again;
    if (excess > again) {
        verdict->doubled += excess - again;
        if (verdict->first[0] == '\0')
            (void)snprintf(verdict->first, sizeof verdict->first,
                           "duplicate rows: the shards applied %" PRIu64 " rows, but only %" PRIu64
                           " are distinct",
                           before, verdict->read);
    }
    verdict->done = true;
    return true;
}
