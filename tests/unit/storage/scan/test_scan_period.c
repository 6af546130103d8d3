/*
 * Scans for first and last rows in a long history: their results equal those of a table of all
 * values, and they open few segments.
 */
#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "storage/last_values/last_cache.h"
#include "storage/query/order_key.h"
#include "storage/query/row_filter.h"
#include "storage/scan/scan_period.h"
#include "storage/scan/scan_slice.h"
#include "storage/segment/segment.h"
#include "storage/segment/segment_cache.h"
#include "storage/store_internal.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

enum { HOSTS = 8, FIELDS = 2, DAYS = 120, DAY_TICKS = 3, TICKS = DAYS * DAY_TICKS, VALUES = 100 };
#define TICK_NS (SEAL_WINDOW_DEFAULT_NS / DAY_TICKS)

static const char *const hosts[HOSTS] = {"a", "b", "c", "d", "e", "f", "g", "h"};
static const char *const fields[FIELDS] = {"v", "w"};
static const char absent[] = "absent";

struct cell {
    bool is_set;
    double value;
};

static struct cell model[HOSTS][TICKS][FIELDS];
static struct store_rig rig;
static struct scan_limits limits;
static uint64_t seed, drops;
static int cutoff;     /* In ticks. */
static bool has_texts; /* The first field has its values as strings of two digits. */

static void set_up(void)
{
    memset(model, 0, sizeof model);
    cutoff = 0;
    has_texts = false;
    limits = (struct scan_limits){.memory_bytes = 16 << 20, .result_bytes = 16 << 20};
    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    store_rig_fini(&rig);
}

TestSuite(scan_period, .init = set_up, .fini = tear_down);

static int below(int count)
{
    return (int)seed_below(&seed, (uint64_t)count);
}

/* ---- Histories ----------------------------------------------------------------------------- */

static struct entries_value values[HOSTS * DAY_TICKS * FIELDS];
static size_t value_count;

static void put(int host, int tick, int field, double value)
{
    if (tick < cutoff)
        return;
    values[value_count++] =
        (struct entries_value){"cpu",       hosts[host],          tick * TICK_NS, fields[field],
                               FIELD_FLOAT, float_to_bits(value), NULL,           0};
    if (has_texts && field == 0) {
        static char texts[VALUES][3];

        (void)snprintf(texts[(int)value], sizeof *texts, "%02u", (unsigned)value % VALUES);
        values[value_count - 1].type = FIELD_STRING;
        values[value_count - 1].text = texts[(int)value];
    }
    model[host][tick][field] = (struct cell){true, value};
}

static void write_block(void)
{
    if (value_count > 0)
        store_rig_write(&rig, &(struct entries_from){0}, values, value_count);
    value_count = 0;
}

static void seal(void)
{
    write_block();
    cr_assert_eq(store_rig_seal(&rig), ERR_OK, "%s", err_detail());
}

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&rig, entry, &outcome), ERR_OK, "%s", err_detail());
}

/* A host or a field of -1 stands for all. */
static void clear(int host, int field, int first, int last)
{
    for (int h = 0; h < HOSTS; h++)
        for (int tick = first; tick <= last && (host < 0 || h == host); tick++)
            for (int f = 0; f < FIELDS; f++)
                model[h][tick][f].is_set &= field >= 0 && f != field;
}

static void delete_rows(int today)
{
    int host = below(HOSTS + 1) - 1, field = below(3) == 0 ? below(FIELDS) : -1;
    int first = below(3) == 0 ? 0 : below(today + 1);
    int last = below(3) == 0 ? today : first + below(today + 1 - first) / 3;
    struct entries_part part = {.host = host < 0 ? NULL : hosts[host],
                                .field = field < 0 ? NULL : fields[field],
                                .first_ns = first * TICK_NS,
                                .last_ns = last * TICK_NS};

    apply(field < 0 ? entries_delete(0, 0, "cpu", part.host, part.first_ns, part.last_ns)
                    : entries_delete_part(&part));
    clear(host, field, first, last);
}

static void expire_or_drop(int today)
{
    struct seal_database database = {{"db", 2}, SEAL_WINDOW_DEFAULT_NS, INT64_MIN, 0, 0};

    if (below(6) == 0) {
        database.drop = ++drops;
        clear(-1, -1, 0, TICKS - 1);
    }
    cutoff += below(today + 1 - cutoff) / 3;
    database.cutoff_ns = cutoff * TICK_NS;
    apply(entries_drop(0, 0, &database, 1));
    clear(-1, -1, 0, cutoff - 1);
}

/* Merge some consecutive segments. If those include a late one, the result spans many days. */
static void compact(void)
{
    struct seal_compaction compaction = {0};
    uint32_t count = rig.store->segment_count;

    for (uint32_t at = (uint32_t)below((int)count); at < count && compaction.count < 4; at++)
        compaction.inputs[compaction.count++] = segment_info(rig.store->segments[at])->number;
    if (compaction.count > 1)
        apply(entries_compact(0, 0, &compaction, 1));
    cr_assert_eq(store_rig_compact(&rig), ERR_OK, "%s", err_detail());
}

static double any_value(bool has_nans)
{
    return has_nans && below(4) == 0 ? (double)NAN : (double)below(VALUES);
}

/* The days on which each field of each host is written. */
static struct {
    int first, last;
} lives[HOSTS][FIELDS];

/* If `is_shared`, no host has the second field outside of the first host's days. */
static void choose_lives(bool is_shared)
{
    for (int i = 0; i < HOSTS * FIELDS; i++) {
        int first = below(2) == 0 ? 0 : below(DAYS);

        lives[i / FIELDS][i % FIELDS].first = first;
        lives[i / FIELDS][i % FIELDS].last = below(2) == 0 ? DAYS : first + below(DAYS - first);
        if (i % FIELDS > 0 && is_shared)
            lives[i / FIELDS][i % FIELDS] = lives[0][i % FIELDS];
        else if (i % FIELDS > 0 && below(2) == 0)
            lives[i / FIELDS][i % FIELDS] = lives[i / FIELDS][0];
    }
}

static void live_a_day(int day, bool has_nans)
{
    int today = day * DAY_TICKS + DAY_TICKS - 1;

    for (int host = 0; host < HOSTS; host++)
        for (int tick = day * DAY_TICKS; tick <= today; tick++)
            for (int f = 0; f < FIELDS; f++)
                if (day >= lives[host][f].first && day <= lives[host][f].last && below(4) > 0)
                    put(host, tick, f, any_value(has_nans));
    write_block();
    while (below(4) == 0) { /* A late row, an overwrite, or a clock that is ahead. */
        put(below(HOSTS / 2), below(below(20) > 0 ? today + 1 : TICKS), below(FIELDS),
            any_value(has_nans));
        write_block();
    }
    if (below(5) > 0)
        seal();
    if (below(30) == 0)
        delete_rows(today);
    if (below(80) == 0)
        expire_or_drop(today);
    if (below(10) == 0)
        compact();
}

/* ---- Queries ------------------------------------------------------------------------------- */

struct request {
    struct query query;
    int host;        /* -1: all. */
    int first, last; /* Ticks. */
    int fields[FIELDS];
    int columns; /* How many of these it selects. */
    int least;   /* The filter is w >= least. -1: there is none. */
};

static struct request request_of(uint32_t agg, int host)
{
    return (struct request){.query = {.database = "db",
                                      .table = "cpu",
                                      .fields = {fields[0]},
                                      .field_count = 1,
                                      .where = {{"host", hosts[host < 0 ? 0 : host], QUERY_EQUAL}},
                                      .where_count = host >= 0,
                                      .group_by = {"host"},
                                      .from_ns = INT64_MIN,
                                      .to_ns = INT64_MAX,
                                      .agg = agg,
                                      .times = agg != QUERY_RAW},
                            .host = host,
                            .last = TICKS - 1,
                            .columns = 1,
                            .least = -1};
}

static struct request any_request(uint32_t agg, struct bytes *filter)
{
    struct request request = request_of(agg, below(4) == 0 ? below(HOSTS) : -1);
    struct query *query = &request.query;

    request.fields[0] = below(FIELDS);
    request.fields[1] = 1 - request.fields[0];
    request.columns = 1 + below(FIELDS);
    query->field_count = (uint32_t)request.columns;
    for (int i = 0; i < FIELDS; i++)
        query->fields[i] = fields[request.fields[i]];
    if (below(4) == 0)
        query->fields[query->field_count++] = absent;
    else if (request.columns == FIELDS && below(2) == 0)
        query->field_count = 0;
    query->group_count = (uint32_t)below(2);
    if (below(3) == 0) {
        request.first = below(TICKS);
        query->from_ns = request.first * TICK_NS;
    }
    if (below(3) == 0) {
        request.last = below(TICKS);
        query->to_ns = request.last * TICK_NS + 1 + below(2) * (TICK_NS - 1);
    }
    if (filter != NULL && below(3) == 0) {
        request.least = VALUES - 1 - below(below(2) == 0 ? 3 : VALUES);
        row_filter_put_text(filter, ROW_FILTER_FIELD, slice_from_text("w"));
        row_filter_put_bits(filter, ROW_FILTER_INT, (uint64_t)request.least);
        row_filter_put(filter, ROW_FILTER_GREATER_EQUAL);
        query->filter = bytes_slice(filter);
    }
    return request;
}

/* The value of a column of the query, or NULL if the query does not select one. */
static const double *selected(const struct request *request, int host, int tick, uint32_t column)
{
    const struct cell *row = model[host][tick], *cell = &row[request->fields[column]];

    if ((request->host >= 0 && host != request->host) || tick < request->first ||
        tick > request->last || !cell->is_set || (request->query.skip_nan && isnan(cell->value)))
        return NULL;
    return request->least < 0 || (row[1].is_set && row[1].value >= request->least) ? &cell->value
                                                                                   : NULL;
}

static struct snapshot *load(const struct query *query)
{
    struct snapshot *snapshot = store_snapshot(rig.store, query);

    cr_assert_not_null(snapshot);
    cr_assert_eq(scan_load(snapshot, query, &limits), ERR_OK, "%s", err_detail());
    return snapshot;
}

static const struct column *find_column(const struct columns *columns, const char *name,
                                        enum column_kind kind)
{
    for (uint32_t i = 0; i < columns->count; i++)
        if (columns->columns[i].kind == kind && strcmp(columns->columns[i].name, name) == 0)
            return &columns->columns[i];
    return NULL;
}

/* `value` is NULL if the row has none. */
static void expect_value(const struct columns *columns, uint32_t row, const char *field,
                         const double *value)
{
    const struct column *column = find_column(columns, field, COLUMN_FIELD);

    cr_assert_lt(row, columns->rows);
    cr_assert_eq(column != NULL && column->present[row], value != NULL);
    if (value != NULL && has_texts && field == fields[0]) {
        struct slice text = columns_text(column, row);

        cr_assert_eq(text.size, 2);
        cr_assert_eq(10 * (text.data[0] - '0') + text.data[1] - '0', (int)*value);
    } else if (value != NULL) {
        cr_assert_eq(column->values[row], float_to_bits(*value));
    }
}

static int host_of(const struct columns *columns, uint32_t row)
{
    return columns_text(find_column(columns, "host", COLUMN_TAG), row).data[0] - 'a';
}

/* The first or last value of one host, or of all (-1). Of several at one time, the largest wins. */
static const double *find_end(const struct request *request, int group, uint32_t column,
                              int *ret_tick)
{
    const double *best = NULL;

    for (int i = 0; i < TICKS && best == NULL; i++) {
        *ret_tick = request->query.agg == QUERY_FIRST ? i : TICKS - 1 - i;
        for (int host = 0; host < HOSTS; host++) {
            const double *value =
                group < 0 || host == group ? selected(request, host, *ret_tick, column) : NULL;

            if (value != NULL && (best == NULL || *value > *best))
                best = value;
        }
    }
    return best;
}

static bool has_end(const struct request *request, int group)
{
    int tick;

    return find_end(request, group, 0, &tick) != NULL ||
           (request->columns > 1 && find_end(request, group, 1, &tick) != NULL);
}

static void expect_ends(const struct request *request, const struct columns *result, bool by_host)
{
    const struct query *query = &request->query;
    uint32_t groups = 0;

    for (int group = by_host ? 0 : -1; group < (by_host ? HOSTS : 0); group++)
        groups += has_end(request, group);
    cr_assert_eq(result->rows, groups);
    for (uint32_t row = 0; row < result->rows; row++) {
        for (uint32_t i = 0; i < (uint32_t)request->columns; i++) {
            int tick;
            const double *value = find_end(request, by_host ? host_of(result, row) : -1, i, &tick);

            expect_value(result, row, query->fields[i], value);
            if (value != NULL && query->times)
                cr_assert_eq(find_column(result, query->fields[i], COLUMN_TIME)->values[row],
                             (uint64_t)(tick * TICK_NS));
        }
    }
}

/* Whatever a scan leaves for the cache of last values has to be all of them. */
static void expect_found(const struct request *request, const struct last_found *found)
{
    struct request with_nans = *request;
    uint32_t count = 0;
    int tick;

    with_nans.query.skip_nan = false;
    for (int host = 0; host < HOSTS; host++)
        for (uint32_t i = 0; i < (uint32_t)request->columns; i++)
            count += find_end(&with_nans, host, i, &tick) != NULL;
    cr_assert(found->failed || found->cell_count == count);
}

static void check_aggregate(const struct request *request)
{
    const struct query *query = &request->query;
    struct snapshot *snapshot = load(query);
    bool learns = query->agg == QUERY_LAST && request->least < 0;
    struct last_found found = {0};
    struct aggregate *aggregate;
    struct columns result = {0};

    cr_assert_eq(aggregate_new(query, 1 << 20, &aggregate), ERR_OK);
    cr_assert_eq(scan_aggregate_found(snapshot, query, &limits, aggregate, learns ? &found : NULL),
                 ERR_OK, "%s", err_detail());
    cr_assert_eq(aggregate_finish(aggregate, &result), ERR_OK);
    expect_ends(request, &result, query->group_count > 0 && query->group_by[0][0] == 'h');
    if (learns)
        expect_found(request, &found);
    last_found_fini(&found);
    columns_fini(&result);
    aggregate_free(aggregate);
    snapshot_free(snapshot);
}

static enum err take_batch(void *arg, const struct columns *batch)
{
    return columns_append(arg, batch);
}

static void check_last_rows(struct request *request)
{
    struct columns result = {0};
    struct snapshot *snapshot;
    struct query_place next;

    request->query.last = true;
    request->query.group_count = 0;
    snapshot = load(&request->query);
    cr_assert_eq(scan_found(snapshot, &request->query, &limits, take_batch, &result, &next, NULL),
                 ERR_OK, "%s", err_detail());
    expect_ends(request, &result, true);
    columns_fini(&result);
    snapshot_free(snapshot);
}

/* Rows come by series, in the order of their IDs. The model does not know those, but a scan without
 * a limit does not use periods. */
static void check_first_rows(struct request *request, uint64_t limit)
{
    struct columns results[2] = {0};
    struct query_place next;

    request->query.group_count = 0;
    for (int i = 0; i < 2; i++) {
        struct snapshot *snapshot;

        request->query.limit = i == 0 ? 0 : limit;
        snapshot = load(&request->query);
        cr_assert_eq(
            scan_found(snapshot, &request->query, &limits, take_batch, &results[i], &next, NULL),
            ERR_OK, "%s", err_detail());
        snapshot_free(snapshot);
    }
    cr_assert_eq(results[1].rows, results[0].rows < limit ? results[0].rows : limit);
    for (uint32_t row = 0; row < results[1].rows; row++) {
        uint64_t time_ns = results[1].columns[0].values[row];
        int host = host_of(&results[1], row);

        cr_assert_eq(time_ns, results[0].columns[0].values[row]);
        cr_assert_eq(host, host_of(&results[0], row));
        for (uint32_t i = 0; i < (uint32_t)request->columns; i++)
            expect_value(&results[1], row, request->query.fields[i],
                         selected(request, host, (int)(time_ns / TICK_NS), i));
    }
    columns_fini(&results[0]);
    columns_fini(&results[1]);
}

/* Compare the rows of one host, or of all (-1), from *row on. */
static void expect_group(const struct request *request, int group, const struct columns *result,
                         uint32_t *row)
{
    const struct query *query = &request->query;
    uint64_t left = query->limit;

    for (int i = 0; i < TICKS * HOSTS && left > 0; i++) {
        int at = query->slice.descending ? TICKS * HOSTS - 1 - i : i;
        int tick = at / HOSTS, host = at % HOSTS;

        if ((group >= 0 && host != group) ||
            (selected(request, host, tick, 0) == NULL &&
             (request->columns == 1 || selected(request, host, tick, 1) == NULL)))
            continue;
        for (uint32_t column = 0; column < (uint32_t)request->columns; column++)
            expect_value(result, *row, query->fields[column],
                         selected(request, host, tick, column));
        cr_assert_eq(result->columns[ORDER_TIME].values[*row], (uint64_t)(tick * TICK_NS));
        ++*row;
        left--;
    }
}

/* Append a slice, and make the query continue after it. False: it was the last. */
static bool read_slice(struct query *query, struct columns *result, char after[ORDER_KEY_MAX])
{
    struct snapshot *snapshot = load(query);
    struct columns slice = {0};
    struct query_place next;

    cr_assert_eq(scan_slice(snapshot, query, &limits, &slice, &next), ERR_OK, "%s", err_detail());
    for (uint32_t row = 0; row < slice.rows; row++) {
        struct slice key =
            columns_text(&slice.columns[ORDER_KEY], slice.columns[ORDER_SERIES].values[row]);

        if (order_key_compare_groups(order_key_of(key), order_key_of(slice_from_text(after))) != 0)
            query->slice.after_count = 0;
        query->slice.after_count++;
        query->slice.after_ns = (int64_t)slice.columns[ORDER_TIME].values[row];
        (void)snprintf(after, ORDER_KEY_MAX, "%.*s", (int)key.size, key.data);
    }
    query->slice.after = after;
    cr_assert_eq(columns_append(result, &slice), ERR_OK);
    columns_fini(&slice);
    snapshot_free(snapshot);
    return next.series != QUERY_PLACE_END;
}

static void check_slices(struct request *request, uint64_t limit, bool descending, uint32_t bytes)
{
    static char after[ORDER_KEY_MAX];
    struct query *query = &request->query;
    struct columns result = {0};
    uint32_t row = 0;

    after[0] = '\0';
    query->limit = limit;
    query->slice = (struct query_slice){.on = true, .descending = descending, .bytes = bytes};
    while (read_slice(query, &result, after))
        cr_assert_leq(result.rows, HOSTS * limit);
    for (int i = 0; i < HOSTS && query->group_count > 0; i++)
        expect_group(request, descending ? HOSTS - 1 - i : i, &result, &row);
    if (query->group_count == 0)
        expect_group(request, -1, &result, &row);
    cr_assert_eq(result.rows, row);
    columns_fini(&result);
}

static void check_any_query(bool has_nans)
{
    static const uint32_t aggregates[] = {QUERY_FIRST, QUERY_LAST, QUERY_RAW,
                                          QUERY_RAW,   QUERY_RAW,  QUERY_RAW};
    int kind = below(6);
    struct bytes filter = {0};
    struct request request = any_request(aggregates[kind], kind != 2 ? &filter : NULL);

    /* With so little memory, the last values of a few series are found at a time. */
    limits.memory_bytes =
        (kind == 2 || (kind == 1 && !has_nans && filter.size == 0)) && below(2) == 0 ? 200
                                                                                     : 16 << 20;
    if (kind < 2) {
        request.query.skip_nan = has_nans;
        request.query.group_by[0] = below(3) == 0 ? "absent" : "host";
        check_aggregate(&request);
    } else if (kind == 2) {
        check_last_rows(&request);
    } else if (kind == 3) {
        check_first_rows(&request, 1 + (uint64_t)below(below(2) == 0 ? TICKS : 3));
    } else {
        check_slices(&request, 1 + (uint64_t)below(below(3) == 0 ? 40 : 2), below(2) == 0,
                     below(3) == 0 ? 600 : 1 << 20);
    }
    bytes_fini(&filter);
}

Test(scan_period, first_and_last_rows_equal_those_of_a_table_of_all_values)
{
    seed = seed_of_run("scan_period");
    for (int round = 0; round < 8; round++) {
        tear_down();
        set_up();
        has_texts = round % 2 == 0 && round >= 4;
        choose_lives(round % 4 >= 2);
        for (int day = 0; day < DAYS; day++) {
            live_a_day(day, round % 2 == 1);
            for (int i = 0; i < seed_rounds(day / 10); i++)
                check_any_query(round % 2 == 1);
        }
    }
}

Test(scan_period, an_old_value_does_not_end_the_search_behind_the_nans_of_another_series)
{
    struct request request = request_of(QUERY_LAST, -1);

    put(0, 0, 0, 1);
    for (int day = 0; day < 30; day++) {
        put(1, day * DAY_TICKS, 0, day < 10 ? 2 : (double)NAN);
        seal();
    }
    request.query.skip_nan = true;
    check_aggregate(&request);
}

/* Each region has one series. That of host 1 loads the newest period without the segments of the
 * later hosts. */
Test(scan_period, a_period_is_loaded_again_for_other_series)
{
    struct request request = request_of(QUERY_RAW, -1);

    for (int day = 0; day < 20; day++) {
        put(day == 0 ? 0 : 1, day * DAY_TICKS, 0, day);
        seal();
    }
    for (int host = 2; host < 4; host++) {
        put(host, 19 * DAY_TICKS, 0, host);
        seal();
    }
    limits.memory_bytes = 40;
    check_last_rows(&request);
}

Test(scan_period, periods_leave_no_nanosecond_out)
{
    struct timeline_range times = {INT64_MIN, INT64_MAX};

    cr_assert(scan_period_leave((struct timeline_range){10, INT64_MAX}, &times));
    cr_assert(scan_period_leave((struct timeline_range){INT64_MIN, 8}, &times));
    cr_expect_eq(times.from_ns, 9);
    cr_expect_eq(times.last_ns, 9);
    cr_expect_not(scan_period_leave(times, &times));
}

/* A compressed block with one row. */
static void write_padded(int host, int tick, int field)
{
    static char padding[4000];

    memset(padding, 'x', sizeof padding - 1);
    put(host, tick, field, tick);
    values[value_count++] = (struct entries_value){
        "cpu", hosts[host], tick * TICK_NS, "text", FIELD_STRING, 0, padding, 0};
    write_block();
}

/* The first period has four segments, and the second five, so the older block takes the place that
 * the newer one has had among the sources. */
Test(scan_period, head_blocks_of_two_periods_are_told_apart)
{
    struct request request = request_of(QUERY_RAW, -1);

    for (int day = 0; day < 9; day++) {
        put(0, day * DAY_TICKS, 0, day);
        put(1, day * DAY_TICKS, 1, day);
        seal();
    }
    write_padded(1, 1, 0);
    write_padded(0, 9 * DAY_TICKS, 1);
    check_last_rows(&request);
}

/* ---- The work ------------------------------------------------------------------------------ */

enum { STEADY = 0, ENDED = 1, LATE = 2, FEW = 8 };

/* One host writes every day, one only in the first half of the days, and one in the second. */
static void write_days(void)
{
    for (int day = 0; day < DAYS; day++) {
        put(STEADY, day * DAY_TICKS, 0, day);
        put(day < DAYS / 2 ? ENDED : LATE, day * DAY_TICKS + 1, 0, day);
        seal();
    }
}

/* Close all files, and return how often one has been opened. */
static uint64_t close_files(void)
{
    segment_cache_limit(SEGMENT_CACHE_DIRECTORIES, 0);
    (void)segment_cache_close_idle();
    return mem_disk_calls(rig.disk, MEM_DISK_OPEN);
}

/* Run a query with no file open, and count those that it opens. */
static uint64_t count_opened(uint32_t agg, int host, uint32_t group_count, bool descending)
{
    struct request request = request_of(agg, host);
    uint64_t before = close_files();

    request.query.group_count = group_count;
    if (agg == QUERY_RAW)
        check_slices(&request, 1, descending, 1 << 20);
    else
        check_aggregate(&request);
    return mem_disk_calls(rig.disk, MEM_DISK_OPEN) - before;
}

Test(scan_period, a_query_for_one_end_opens_only_the_segments_there)
{
    write_days();
    cr_expect_geq(count_opened(QUERY_FIRST, -1, 0, false), 1);
    cr_expect_leq(count_opened(QUERY_FIRST, -1, 0, false), FEW);
    cr_expect_leq(count_opened(QUERY_LAST, -1, 0, false), FEW);
    cr_expect_leq(count_opened(QUERY_RAW, -1, 0, false), FEW);
    cr_expect_leq(count_opened(QUERY_RAW, -1, 0, true), FEW);
    cr_expect_leq(count_opened(QUERY_LAST, LATE, 1, false), FEW);
    cr_expect_leq(count_opened(QUERY_FIRST, ENDED, 1, false), FEW);
}

Test(scan_period, segments_from_before_a_series_began_are_not_opened_again)
{
    write_days();
    cr_expect_leq(count_opened(QUERY_FIRST, -1, 1, false), 2 * FEW);
    cr_expect_leq(count_opened(QUERY_RAW, -1, 1, false), 2 * FEW);
    cr_expect_leq(count_opened(QUERY_FIRST, LATE, 0, false), FEW);
}

Test(scan_period, a_late_row_adds_only_its_own_segment)
{
    write_days();
    put(STEADY, 0, 0, -1);
    put(STEADY, TICKS / 2, 0, -2);
    seal();
    cr_expect_leq(count_opened(QUERY_FIRST, -1, 0, false), FEW);
    cr_expect_leq(count_opened(QUERY_LAST, -1, 0, false), FEW);
    cr_expect_leq(count_opened(QUERY_RAW, -1, 0, true), FEW);
}

/* The first and the last values, as aggregates and as rows. */
static void expect_few_opened(struct request request)
{
    uint64_t before = close_files();

    request.query.agg = QUERY_FIRST;
    check_aggregate(&request);
    cr_expect_leq(close_files() - before, 3 * FEW, "first");
    before = close_files();
    request.query.agg = QUERY_LAST;
    check_aggregate(&request);
    cr_expect_leq(close_files() - before, 3 * FEW, "last");
    before = close_files();
    request.query.agg = QUERY_RAW;
    request.query.times = false;
    check_last_rows(&request);
    cr_expect_leq(close_files() - before, 3 * FEW, "last rows");
}

Test(scan_period, a_search_skips_the_segments_without_the_fields_that_it_lacks)
{
    struct request request = request_of(QUERY_FIRST, -1);

    for (int day = 0; day < DAYS; day++) {
        put(STEADY, day * DAY_TICKS, 0, day);
        if (day == DAYS / 2)
            put(STEADY, day * DAY_TICKS, 1, -1);
        seal();
    }
    request.query.fields[1] = fields[1];
    request.query.fields[2] = absent;
    request.fields[1] = 1;
    request.columns = FIELDS;
    for (uint32_t count = 0; count <= FIELDS + 1; count += count == 0 ? FIELDS : 1) {
        request.query.field_count = count;
        expect_few_opened(request);
    }
}

Test(scan_period, rows_by_series_end_with_their_limit)
{
    struct request request = request_of(QUERY_RAW, -1);
    struct columns result = {0};
    struct snapshot *snapshot;
    struct query_place next;
    uint64_t before;

    write_days();
    before = close_files();
    request.query.limit = 3;
    snapshot = load(&request.query);
    cr_assert_eq(scan_found(snapshot, &request.query, &limits, take_batch, &result, &next, NULL),
                 ERR_OK);
    cr_expect_eq(result.rows, 3);
    snapshot_free(snapshot);
    cr_expect_leq(close_files() - before, FEW);
    columns_fini(&result);
}

/* The scan has to read the directory to learn whether the segment has the field. */
Test(scan_period, a_segment_that_cannot_be_examined_is_not_skipped)
{
    struct request request = request_of(QUERY_LAST, -1);
    struct aggregate *aggregate;
    struct snapshot *snapshot;
    const char *path;

    put(STEADY, 0, 1, -1);
    write_days();
    path = segment_path(rig.store->segments[0]);
    (void)close_files();
    cr_assert_eq(rig.store->options.disk->remove(rig.store->options.disk->ctx, path), ERR_OK);
    request.query.fields[0] = fields[1];
    snapshot = load(&request.query);
    cr_assert_eq(aggregate_new(&request.query, 1 << 20, &aggregate), ERR_OK);
    cr_expect_eq(scan_aggregate(snapshot, &request.query, &limits, aggregate), ERR_CORRUPT);
    cr_expect_not_null(strstr(err_detail(), path), "%s", err_detail());
    aggregate_free(aggregate);
    snapshot_free(snapshot);
}

Test(scan_period, a_snapshot_keeps_its_segments_through_a_drop)
{
    struct request request = request_of(QUERY_RAW, -1);
    struct seal_database database = {{"db", 2}, SEAL_WINDOW_DEFAULT_NS, INT64_MIN, 1, 0};
    struct columns result = {0};
    struct snapshot *snapshot;
    struct query_place next;

    write_days();
    request.query.last = true;
    snapshot = load(&request.query);
    cr_assert_eq(snapshot->segment_count + snapshot->source_count, 0);
    apply(entries_drop(0, 0, &database, 1));
    (void)segment_cache_close_idle();
    cr_assert_eq(scan_found(snapshot, &request.query, &limits, take_batch, &result, &next, NULL),
                 ERR_OK, "%s", err_detail());
    expect_ends(&request, &result, true);
    columns_fini(&result);
    snapshot_free(snapshot);
}
