#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "loadgen/run.h"
#include "storage/base/audit_key.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum { SHARDS_MAX = 4096, SETTLE_MS = 250, SETTLE_TRIES = 80 };
enum { READINGS_MAX = 5 };

#define AHEAD_MAX_NS (600 * NS_PER_S)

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
static enum err read_status(struct run *run, uint64_t *ret_rows, uint64_t *ret_cpu_ms,
                            size_t *ret_missing)
{
    uint8_t leaders[SHARDS_MAX] = {0};
    size_t shards = 0, at;
    const json_t *node;
    char *text = NULL;
    json_t *root;

    if (millrace_status(run->client, 1, &text) != MILLRACE_OK)
        return err_set(ERR_UNAVAILABLE, "%s", millrace_last_error(run->client));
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
    /* The request succeeds even if it lists every node as unreachable. */
    if (shards == 0)
        return err_set(ERR_UNAVAILABLE, "no node responds; check the site with millrace status");
    return ERR_OK;
}

enum err verify_status(struct run *run, uint64_t *ret_rows, uint64_t *ret_cpu_ms)
{
    const struct timespec settle = {.tv_nsec = SETTLE_MS * 1000000};
    size_t missing = 0;

    for (int i = 0; i < SETTLE_TRIES; i++) {
        enum err err;

        /* A node's figures of its shards are up to 100 ms old. */
        (void)nanosleep(&settle, NULL);
        err = read_status(run, ret_rows, ret_cpu_ms, &missing);
        if (err != ERR_OK || missing == 0)
            return err;
    }
    fprintf(stderr, "millrace-loadgen: %zu shards have no leader that is ready\n", missing);
    return err_set(ERR_UNAVAILABLE, "a shard has no leader; check the site with millrace status");
}

/* ---- Reading back -------------------------------------------------------------------------- */

/* What one scan reads. A result cannot have all fields of a sparse table, so such a table takes
 * several passes, and a row counts as read in the pass that has its first field. */
struct pass {
    struct run *run;
    struct run_verdict *verdict;
    char table[WORKLOAD_TEXT_MAX];
    uint32_t metric; /* That of the table, with the workload `metrics`. */
    uint32_t first_field, field_count;
    uint64_t values; /* Those of acknowledged rows that this and the earlier passes have found. */
};

struct places {
    size_t time, tag;
    size_t fields[PLAN_FIELDS_MAX]; /* From first_field on; 0, the time's, if there is none. */
};

static bool find_columns(const struct pass *pass, const struct millrace_result *result,
                         struct places *ret_places)
{
    const struct workload *workload = &pass->run->workload;
    bool is_sparse = plan_is_sparse(workload->kind);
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
        for (uint32_t f = 0; kind == MILLRACE_FIELD && f < pass->field_count; f++) {
            if (strcmp(name, workload_field(workload, pass->first_field + f, room)) == 0) {
                ret_places->fields[f] = c;
                found += !is_sparse;
                break;
            }
        }
    }
    return found == (is_sparse ? 0 : workload->fields) + 2;
}

/* Rows arrive by series, so most have the tag of the row before. */
struct last_series {
    struct slice tag; /* Borrowed from the result. */
    int64_t series;
};

static int64_t series_at(const struct run *run, const struct millrace_result *result, size_t row,
                         size_t column, struct last_series *last)
{
    struct millrace_value value;
    char text[WORKLOAD_TEXT_MAX];

    if (!millrace_result_get(result, row, column, &value) || value.as.s.size >= sizeof text)
        return -1;
    if (slice_equal(last->tag, (struct slice){value.as.s.data, value.as.s.size}))
        return last->series;
    memcpy(text, value.as.s.data, value.as.s.size);
    text[value.as.s.size] = '\0';
    last->tag = (struct slice){value.as.s.data, value.as.s.size};
    last->series = workload_series_of(&run->workload, text);
    return last->series;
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

/* How many values a row has in this pass, or 0 unless they are exactly those that were written. */
static uint32_t count_values(const struct pass *pass, const struct millrace_result *result,
                             const struct places *places, size_t row, uint32_t series,
                             uint64_t number)
{
    const struct workload *workload = &pass->run->workload;
    uint32_t expected = 0, present = 0;
    struct millrace_value value;

    for (uint32_t nth = 0; nth < workload->fields; nth++) {
        uint32_t field = workload_row_field(workload, series, number, nth);
        uint32_t at = field - pass->first_field;

        if (field < pass->first_field || at >= pass->field_count)
            continue;
        if (places->fields[at] == 0 ||
            !millrace_result_get(result, row, places->fields[at], &value) ||
            !is_expected(workload, &value, workload_value(workload, series, number, field)))
            return 0;
        expected++;
    }
    for (uint32_t at = 0; plan_is_sparse(workload->kind) && at < pass->field_count; at++)
        present +=
            places->fields[at] != 0 && millrace_result_get(result, row, places->fields[at], &value);
    return present > expected ? 0 : expected;
}

static void count_unexpected(struct run_verdict *verdict, int64_t series, int64_t time_ns,
                             const char *why)
{
    if (verdict->invented++ == 0 && verdict->first[0] == '\0')
        (void)snprintf(verdict->first, sizeof verdict->first,
                       "unexpected row: series %" PRId64 " at %" PRId64 " ns %s", series, time_ns,
                       why);
}

static void count_duplicate(struct run_verdict *verdict, int64_t series, int64_t time_ns)
{
    if (verdict->doubled++ == 0 && verdict->first[0] == '\0')
        (void)snprintf(verdict->first, sizeof verdict->first,
                       "duplicate row: series %" PRId64 " at %" PRId64 " ns was returned twice",
                       series, time_ns);
}

static bool locate(const struct workload *workload, int64_t series, int64_t time_ns,
                   uint32_t *ret_writer, uint64_t *ret_number)
{
    if (workload->kind != WORKLOAD_METRICS)
        return workload_locate(workload, time_ns, ret_writer, ret_number);
    return series >= 0 && series < workload->series &&
           workload_locate_sample(workload, (uint32_t)series, time_ns, ret_writer, ret_number);
}

static void check_row(struct pass *pass, const struct millrace_result *result,
                      const struct places *places, size_t row, int64_t series)
{
    struct run *run = pass->run;
    struct run_verdict *verdict = pass->verdict;
    const struct workload *workload = &run->workload;
    struct millrace_value time = {0};
    uint32_t writer = 0;
    uint64_t number = 0;
    bool good = millrace_result_get(result, row, places->time, &time) &&
                locate(workload, series, time.as.i, &writer, &number) &&
                number < run->writers[writer].sent &&
                series == (int64_t)workload_row_series(workload, writer, number);
    uint32_t values = good ? count_values(pass, result, places, row, (uint32_t)series, number) : 0;

    if (ledger_is_acknowledged(&run->writers[writer].ledger, number))
        pass->values += values;
    if (values == 0)
        count_unexpected(verdict, series, time.as.i, "does not match what was written");
    else if (workload_row_field(workload, (uint32_t)series, number, 0) >= pass->first_field &&
             !ledger_read(&run->writers[writer].ledger, number))
        count_duplicate(verdict, series, time.as.i);
}

/* A node that mistakes a resent message for a new one stores it later in the same millisecond
 * (payload_ties.h). A row therefore counts for the start of its millisecond. */
static void check_device_row(struct pass *pass, const struct millrace_result *result,
                             const struct places *places, size_t row, int64_t series)
{
    struct run *run = pass->run;
    struct run_verdict *verdict = pass->verdict;
    const struct workload *workload = &run->workload;
    enum census_finding finding = CENSUS_NEVER_SENT;
    struct millrace_value time = {0};

    if (millrace_result_get(result, row, places->time, &time) && series >= 0 &&
        time.as.i >= workload->start_ns) {
        uint64_t after_ms = (uint64_t)(time.as.i - workload->start_ns) / NS_PER_MS;
        uint64_t number = workload_device_row((uint32_t)series, after_ms);

        if (count_values(pass, result, places, row, (uint32_t)series, number) > 0)
            finding = census_read(&run->census, (uint32_t)series, time.as.i - time.as.i % NS_PER_MS,
                                  verdict);
    }
    if (finding == CENSUS_NEVER_SENT)
        count_unexpected(verdict, series, time.as.i, "does not match what was written");
    else if (finding == CENSUS_DUPLICATE)
        count_duplicate(verdict, series, time.as.i);
    else if (time.as.i % NS_PER_MS != 0)
        count_unexpected(verdict, series, time.as.i, "was moved from its timestamp");
}

static int check_part_cb(void *arg, const struct millrace_result *result)
{
    struct pass *pass = arg;
    const struct run *run = pass->run;
    struct run_verdict *verdict = pass->verdict;
    size_t count = millrace_result_rows(result);
    struct last_series last = {.series = -1};
    struct places places = {0};

    if (count > 0 && !find_columns(pass, result, &places)) {
        verdict->invented += count;
        (void)snprintf(verdict->first, sizeof verdict->first,
                       "the columns of table \"%s\" differ from those that were written",
                       pass->table);
        return 0;
    }
    for (size_t row = 0; row < count; row++) {
        int64_t series = series_at(run, result, row, places.tag, &last);

        if (run->plan.workload == WORKLOAD_METRICS && series >= 0)
            series = series * run->plan.metrics + pass->metric;
        if (plan_is_independent(run->plan.workload))
            check_device_row(pass, result, &places, row, series);
        else
            check_row(pass, result, &places, row, series);
    }
    return 0;
}

/* Scan the run's rows in a range of time. A scan goes series by series, as the segments do, and so
 * reads each of them once. */
static bool scan(const struct pass *pass, int64_t from_ns, int64_t to_ns, millrace_part_cb on_part,
                 void *arg)
{
    const struct run *run = pass->run;
    char buffers[PLAN_FIELDS_MAX][16];
    const char *fields[PLAN_FIELDS_MAX];
    struct millrace_condition own = {.tag = WORKLOAD_RUN_TAG, .value = run->workload.run};
    struct millrace_query query = {.table = pass->table,
                                   .fields = fields,
                                   .field_count =
                                       plan_is_sparse(run->plan.workload) ? pass->field_count : 0,
                                   .where = &own,
                                   .where_count = own.value[0] != '\0',
                                   .from_ns = from_ns,
                                   .to_ns = to_ns,
                                   .timeout_ms = 60000};
    enum millrace_code code;

    for (uint32_t i = 0; i < query.field_count; i++)
        fields[i] = workload_field(&run->workload, pass->first_field + i, buffers[i]);
    code = millrace_scan(run->client, &query, on_part, arg);
    return code == MILLRACE_OK || code == MILLRACE_NOT_FOUND;
}

static struct pass first_pass(struct run *run, struct run_verdict *verdict)
{
    struct pass pass = {.run = run, .verdict = verdict};

    (void)snprintf(pass.table, sizeof pass.table, "%s", workload_table(&run->workload));
    return pass;
}

static bool check_range(struct pass *pass, int64_t from_ns, int64_t to_ns)
{
    uint32_t count = workload_table_fields(&pass->run->workload);

    for (pass->first_field = 0; pass->first_field < count; pass->first_field += PLAN_FIELDS_MAX) {
        pass->field_count = min_u32(count - pass->first_field, PLAN_FIELDS_MAX);
        if (!scan(pass, from_ns, to_ns, check_part_cb, pass)) {
            (void)snprintf(pass->verdict->first, sizeof pass->verdict->first,
                           "reading back failed: %s", millrace_last_error(pass->run->client));
            return false;
        }
    }
    return true;
}

static bool check_bands(struct pass *pass)
{
    const struct workload *workload = &pass->run->workload;
    /* One more slot for each writer shows invented rows. */
    uint64_t end = pass->run->slots + workload->writers;

    for (uint32_t band = 0; band < workload->bands; band++) {
        if (!check_range(pass, workload_slot_ns(workload, band, 0),
                         workload_slot_ns(workload, band, end)))
            return false;
    }
    return true;
}

static bool check_metrics(struct pass *pass)
{
    const struct workload *workload = &pass->run->workload;

    for (; pass->metric < workload->metrics; pass->metric++) {
        (void)snprintf(pass->table, sizeof pass->table, "%s%0*u", workload_table(workload),
                       WORKLOAD_METRIC_DIGITS, pass->metric);
        if (!check_range(pass, workload->start_ns, INT64_MAX))
            return false;
    }
    return true;
}

/* The ledger knows only that the first field of a sparse row was read. Each missing value counts as
 * a lost row, and each one too many as a duplicate. */
static void check_value_count(const struct pass *pass)
{
    struct run_verdict *verdict = pass->verdict;
    uint64_t expected = verdict->acknowledged * pass->run->plan.fields;

    if (pass->values == expected || verdict->first[0] != '\0')
        return;
    if (pass->values < expected)
        verdict->lost += expected - pass->values;
    else
        verdict->doubled += pass->values - expected;
    (void)snprintf(verdict->first, sizeof verdict->first,
                   "%s: the acknowledged rows have %" PRIu64 " values instead of %" PRIu64,
                   pass->values < expected ? "lost" : "duplicate values", pass->values, expected);
}

static bool read_back(struct run *run, struct run_verdict *verdict)
{
    struct pass pass = first_pass(run, verdict);

    if (!(run->plan.workload == WORKLOAD_METRICS ? check_metrics(&pass) : check_bands(&pass)))
        return false;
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
    check_value_count(&pass);
    return true;
}

/* ---- Independent devices ------------------------------------------------------------------- */

static int find_latest_cb(void *arg, const struct millrace_result *part)
{
    int64_t *latest_ns = arg;
    struct millrace_value time;

    for (size_t row = 0; row < millrace_result_rows(part); row++) {
        if (millrace_result_get(part, row, 0, &time))
            *latest_ns = max_i64(*latest_ns, time.as.i);
    }
    return 0;
}

bool verify_prepare(struct run *run)
{
    int64_t latest_ns = run->workload.start_ns - 1;
    struct pass pass = first_pass(run, NULL);

    if (!scan(&pass, run->workload.start_ns, INT64_MAX, find_latest_cb, &latest_ns)) {
        fprintf(stderr, "millrace-loadgen: --verify: %s\n", millrace_last_error(run->client));
        return false;
    }
    if (latest_ns - run->workload.start_ns > AHEAD_MAX_NS) {
        fprintf(stderr,
                "millrace-loadgen: --verify: the table %s has rows over 10 minutes ahead of the "
                "clock; delete them first\n",
                workload_table(&run->workload));
        return false;
    }
    workload_init(&run->workload, &run->plan, latest_ns);
    census_fini(&run->census);
    if (census_init(&run->census, run->plan.series))
        return true;
    fprintf(stderr, "millrace-loadgen: --verify: out of memory; use fewer --series\n");
    return false;
}

static bool read_devices_back(struct run *run, struct run_verdict *verdict)
{
    struct pass pass = first_pass(run, verdict);

    if (!check_range(&pass, run->workload.start_ns, INT64_MAX))
        return false;
    census_conclude(&run->census, verdict);
    return true;
}

/* ---- The verdict --------------------------------------------------------------------------- */

static bool count_applied(struct run *run, struct run_verdict *verdict, uint64_t *ret_applied)
{
    uint64_t rows = 0, cpu_ms = 0, others = run->rows_before + run->strays;

    if (verify_status(run, &rows, &cpu_ms) != ERR_OK) {
        (void)snprintf(verdict->first, sizeof verdict->first, "status: %s", err_detail());
        return false;
    }
    *ret_applied = rows > others ? rows - others : 0;
    return true;
}

/* Whether the site lists at most one name for `about`, apart from its audit trail. Each shard may
 * repeat it. A token that may not see the list gets false. */
static bool lists_one(struct run *run, const char *about)
{
    struct millrace_result *result = NULL;
    struct slice first = {0};
    bool is_one = millrace_query(run->client, &(struct millrace_query){.about = about}, &result) ==
                  MILLRACE_OK;

    for (size_t row = 0; is_one && row < millrace_result_rows(result); row++) {
        struct millrace_value value;
        struct slice name;

        if (!millrace_result_get(result, row, 0, &value))
            continue;
        name = (struct slice){value.as.s.data, value.as.s.size};
        if (audit_key_is_storage(name))
            continue;
        first = first.size == 0 ? name : first;
        is_one = slice_equal(first, name);
    }
    millrace_result_free(result);
    return is_one;
}

/* The shards count the rows of all clients together. So `count` rows that they have applied beyond
 * those of the run are known to be duplicates only if there is no other table to hold them. */
static void explain_excess(struct run *run, uint64_t count, uint64_t applied,
                           struct run_verdict *verdict)
{
    if (!lists_one(run, "databases") || !lists_one(run, "tables")) {
        verdict->surplus = count;
        return;
    }
    verdict->doubled += count;
    if (verdict->first[0] == '\0')
        (void)snprintf(verdict->first, sizeof verdict->first,
                       "duplicate rows: the shards applied %" PRIu64 " rows, but only %" PRIu64
                       " are distinct",
                       applied, verdict->read);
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
    bool has_devices = plan_is_independent(run->plan.workload);

    for (uint32_t w = 0; w < run->plan.writers; w++)
        again += run->writers[w].messages.sent_again;
    /* Resent messages are often applied twice. Counting first then saves a second reading. */
    if (again > 0 && !count_applied(run, verdict, &after))
        return false;
    for (int reading = 0; reading < READINGS_MAX; reading++) {
        before = after;
        *verdict = (struct run_verdict){0};
        if (!(has_devices ? read_devices_back(run, verdict) : read_back(run, verdict)) ||
            !count_applied(run, verdict, &after))
            return false;
        /* A fault stands, whatever another reading would find, and so does an excess. */
        if (after <= verdict->read || after == before || verdict->first[0] != '\0' ||
            before > verdict->read + again)
            break;
    }
    excess = before > verdict->read ? before - verdict->read : 0;
    verdict->replaced = excess < again ? excess : again;
    if (excess > again)
        explain_excess(run, excess - again, before, verdict);
    verdict->done = true;
    return true;
}
