/*
 * Queries for changes, against real stores. The property is that a reader misses nothing, whatever
 * rewrites the segments between its pages, and whichever replica serves them.
 */
#include "storage/scan/scan_changes.h"

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/store_compact.h"
#include "storage/store_last.h"
#include "tests/support/scan_rows.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

#define STEP_NS (SEAL_WINDOW_MIN_NS / 4)

enum { TABLES = 2, HOSTS = 3, TIMES = 12, FIELDS = 2, STEPS = 150 };

static const char *const tables[TABLES] = {"a", "b"}, *const hosts[HOSTS] = {"0", "1", "2"};
static const char *const fields[FIELDS] = {"x", "y"};
static const struct scan_limits roomy = {
    .memory_bytes = 1 << 20, .result_bytes = 1 << 26, .page_bytes = 1 << 20};

static struct store_rig rigs[2];

static void set_up(void)
{
    for (int i = 0; i < 2; i++) {
        store_rig_init(&rigs[i]);
        cr_assert_eq(store_rig_open(&rigs[i]), ERR_OK, "%s", err_detail());
    }
}

static void tear_down(void)
{
    store_rig_fini(&rigs[0]);
    store_rig_fini(&rigs[1]);
}

TestSuite(scan_changes, .init = set_up, .fini = tear_down);

static struct query changes(const char *table, uint64_t since, uint64_t upto)
{
    return (struct query){.database = "db",
                          .table = table,
                          .about = table[0] == '\0' ? QUERY_TABLES : QUERY_ROWS,
                          .from_ns = INT64_MIN,
                          .to_ns = INT64_MAX,
                          .consistency = QUERY_LINEARIZABLE,
                          .page = {.on = true, .series_last = UINT32_MAX},
                          .changes = {.on = true, .since = since, .upto = upto}};
}

static struct query_place run(struct store_rig *rig, const struct query *query,
                              const struct scan_limits *limits, scan_batch_cb take, void *arg)
{
    struct snapshot *snapshot = store_snapshot(rig->store, query);
    struct query_place next = {.series = QUERY_PLACE_END};
    enum err err = scan_load(snapshot, query, limits);

    if (err == ERR_OK && query->about == QUERY_TABLES)
        err = scan_changes_tables(snapshot, query, limits, take, arg);
    else if (err == ERR_OK)
        err = scan_page(snapshot, query, limits, take, arg, &next);
    cr_assert_eq(err, ERR_OK, "%s", err_detail());
    snapshot_free(snapshot);
    return next;
}

static enum err append(void *arg, const struct columns *batch)
{
    return columns_append(arg, batch);
}

static struct columns result_of(struct store_rig *rig, struct query query)
{
    struct columns columns = {0};

    cr_assert_eq(run(rig, &query, &roomy, append, &columns).series, QUERY_PLACE_END);
    return columns;
}

static uint32_t rows_of(struct query query)
{
    struct columns columns = result_of(&rigs[0], query);
    uint32_t rows = columns.rows;

    columns_fini(&columns);
    return rows;
}

static char first_letter(const struct column *column, uint32_t row)
{
    return (char)column->text.data[(uint32_t)column->values[row]];
}

static uint64_t write_one(const char *table, const char *host, int64_t time_ns)
{
    struct entries_value value = {table, host, time_ns, "x", FIELD_INT, 1, NULL, 0};

    store_rig_write(&rigs[0], &(struct entries_from){0}, &value, 1);
    return rigs[0].log_count;
}

/* ---- Which sources ------------------------------------------------------------------------- */

Test(scan_changes, reads_only_the_blocks_and_segments_between_the_indexes)
{
    uint64_t first = write_one("a", "0", 1), second = write_one("a", "0", 2), sealed, third, fourth;

    cr_assert_eq(rows_of(changes("a", first, 0)), 1);
    cr_assert_eq(rows_of(changes("a", 0, first)), 1);
    cr_assert_eq(store_rig_seal(&rigs[0]), ERR_OK);
    sealed = rigs[0].log_count;
    cr_assert_eq(rows_of(changes("a", first, second)), 2, "a segment comes whole");
    third = write_one("a", "0", 3);
    cr_assert_eq(store_rig_seal(&rigs[0]), ERR_OK);
    fourth = write_one("a", "0", 4);
    cr_assert_eq(rows_of(changes("a", 0, sealed)), 2);
    cr_assert_eq(rows_of(changes("a", sealed, third)), 1);
    cr_assert_eq(rows_of(changes("a", sealed, 0)), 2);
    cr_assert_eq(rows_of(changes("a", fourth, 0)), 0);
}

Test(scan_changes, lists_the_tables_with_an_estimate_and_their_times)
{
    struct entries_value mixed[] = {{"b", "0", 50, "x", FIELD_INT, 1, NULL, 0},
                                    {"b", "0", 50, "y", FIELD_INT, 1, NULL, 0},
                                    {"other/c", "0", 50, "x", FIELD_INT, 1, NULL, 0},
                                    {"other/c", "0", 50, "y", FIELD_INT, 1, NULL, 0}};
    struct query query = changes("", 0, 0);
    struct columns list;
    uint64_t sealed;

    for (int64_t time_ns = 10; time_ns < 20; time_ns++)
        write_one("a", "0", time_ns);
    cr_assert_eq(store_rig_seal(&rigs[0]), ERR_OK);
    sealed = rigs[0].log_count;
    store_rig_write(&rigs[0], &(struct entries_from){0}, mixed, 4);
    query.from_ns = 15;
    list = result_of(&rigs[0], query);
    cr_assert_eq(list.rows, 2, "the table of another database is left out");
    cr_assert_eq(first_letter(&list.columns[0], 0), 'a');
    cr_assert_eq(list.columns[1].values[0], 5);
    cr_assert_eq(list.columns[2].values[0], 15);
    cr_assert_eq(list.columns[3].values[0], 19);
    cr_assert_eq(list.columns[1].values[1], 2);
    columns_fini(&list);
    cr_assert_eq(rows_of(changes("", sealed, 0)), 1);
    query.to_ns = 50;
    cr_assert_eq(rows_of(query), 1);
}

Test(scan_changes, looks_only_at_the_series_of_new_blocks)
{
    struct query query;
    struct snapshot *snapshot;
    struct scan_match match;

    for (int i = 0; i < HOSTS; i++)
        write_one("a", hosts[i], 1);
    query = changes("a", rigs[0].log_count, 0);
    write_one("a", "0", 2);
    write_one("b", "1", 2);
    write_one("a", "2", 2);
    snapshot = store_snapshot(rigs[0].store, &query);
    cr_assert_eq(scan_changes_match(snapshot, &query, &roomy, &match), ERR_OK);
    cr_assert_eq(match.count, 2);
    cr_assert_eq(match.ids[1], 2);
    scan_match_fini(&match);
    snapshot_free(snapshot);
}

Test(scan_changes, finds_the_series_of_a_block_that_is_too_large_to_list)
{
    enum { MANY = 17000 };
    struct entries_value *values = calloc(MANY, sizeof *values);
    char(*names)[8] = calloc(MANY, sizeof *names);
    uint64_t since = write_one("a", "old", 1);

    for (int i = 0; i < MANY; i++) {
        (void)snprintf(names[i], sizeof names[i], "%d", i);
        values[i] = (struct entries_value){"a", names[i], 1, "x", FIELD_INT, 1, NULL, 0};
    }
    store_rig_write(&rigs[0], &(struct entries_from){0}, values, MANY);
    cr_assert_eq(rows_of(changes("a", since, 0)), MANY);
    free(names);
    free(values);
}

/* Listing the series of the new blocks would omit the one that has no new row. */
Test(scan_changes, a_reader_of_one_series_does_not_list_all_that_have_changed)
{
    for (int sealed = 0; sealed < 2; sealed++) {
        struct query query;
        struct snapshot *snapshot;
        struct scan_match match;

        write_one("a", "quiet", 1);
        if (sealed)
            cr_assert_eq(store_rig_seal(&rigs[0]), ERR_OK);
        query = changes("a", rigs[0].log_count, 0);
        for (int i = 0; i < 100; i++) {
            char host[8];

            (void)snprintf(host, sizeof host, "%d", i);
            write_one("a", host, 2);
        }
        query.where[query.where_count++] = (struct query_match){"host", "quiet", QUERY_EQUAL};
        snapshot = store_snapshot(rigs[0].store, &query);
        cr_assert_eq(scan_changes_match(snapshot, &query, &roomy, &match), ERR_OK);
        cr_assert(match.count == 1 && match.ids[0] == 0);
        scan_match_fini(&match);
        snapshot_free(snapshot);
        cr_assert_eq(rows_of(query), 0);
        query.where[0].value = "70";
        cr_assert_eq(rows_of(query), 1);
    }
}

Test(scan_changes, bypasses_the_cache_of_last_values)
{
    struct query query = changes("a", 1, 0);

    query.agg = QUERY_LAST;
    cr_assert_not(store_last_serves(&query));
    query.changes.on = false;
    cr_assert(store_last_serves(&query));
}

/* ---- Wide tables --------------------------------------------------------------------------- */

static enum err sum_fields(void *arg, const struct columns *batch)
{
    uint64_t *sum = arg;

    cr_assert_leq(batch->count, 1 + FIELD_COUNT_MAX);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct column *column = &batch->columns[i];

        for (uint32_t row = 0; row < batch->rows; row++) {
            cr_assert(column->kind == COLUMN_FIELD || column->present[row]);
            *sum += column->kind == COLUMN_FIELD && column->present[row] ? column->values[row] : 0;
        }
    }
    return ERR_OK;
}

Test(scan_changes, reads_a_table_with_more_fields_than_a_result_has_columns)
{
    enum { BLOCKS = 3, EACH = 750, ALL = BLOCKS * EACH };
    static struct entries_value values[2 * EACH];
    static char names[ALL][8];
    struct scan_limits limits = roomy;
    struct query query = changes("a", 0, 0);
    struct query_place next;
    uint64_t sum = 0;

    for (uint32_t i = 0; i < ALL; i++) {
        (void)snprintf(names[i], sizeof names[i], "f%u", i);
        values[i % EACH] = (struct entries_value){"a", "0", 1, names[i], FIELD_INT, i, NULL, 0};
        values[EACH + i % EACH] =
            (struct entries_value){"a", "0", 2, names[i], FIELD_INT, 1, NULL, 0};
        if (i % EACH == EACH - 1)
            store_rig_write(&rigs[0], &(struct entries_from){0}, values, 2 * EACH);
    }
    limits.memory_bytes = 16 << 20;
    limits.page_bytes = 100;
    next = run(&rigs[0], &query, &limits, sum_fields, &sum);
    cr_assert_eq(sum, ALL * (ALL - 1) / 2, "a page never ends within a row");
    query.from_ns = next.time_ns;
    (void)run(&rigs[0], &query, &roomy, sum_fields, &sum);
    cr_assert_eq(sum, ALL * (ALL - 1) / 2 + ALL);
}

/* ---- Nothing is missed --------------------------------------------------------------------- */

/* A value is the log index of its write. 0: there is none. */
struct model {
    uint64_t seed, chance;
    uint64_t stored[TABLES][HOSTS][TIMES][FIELDS], read[TABLES][HOSTS][TIMES][FIELDS];
    int cutoff; /* The first time that retention keeps. */
    uint64_t drops;
    /* The reader. */
    uint64_t since, upto;
    bool listed[TABLES];
    int table;
    struct query_place place;
};

static int below(struct model *model, int count)
{
    return (int)seed_below(&model->chance, (uint64_t)count);
}

static void replicate(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&rigs[1], entries_copy(entry), &outcome), ERR_OK, "%s",
                 err_detail());
}

static void order(struct buf *entry)
{
    enum store_outcome outcome;

    replicate(entry);
    cr_assert_eq(store_rig_apply(&rigs[0], entry, &outcome), ERR_OK, "%s", err_detail());
}

static void write_some(struct model *model)
{
    struct entries_value values[4];
    int count = 1 + below(model, 4), host = below(model, HOSTS);

    for (int i = 0; i < count; i++) {
        int table = below(model, TABLES), field = below(model, FIELDS);
        int time = model->cutoff + below(model, TIMES - model->cutoff);

        host = (host + 1) % HOSTS; /* So that each value is a row of its own. */
        model->stored[table][host][time][field] = rigs[0].log_count + 1;
        values[i] = (struct entries_value){
            tables[table], hosts[host],           time * STEP_NS, fields[field],
            FIELD_INT,     rigs[0].log_count + 1, NULL,           0};
    }
    store_rig_write(&rigs[0], &(struct entries_from){0}, values, (size_t)count);
    replicate(rigs[0].log[rigs[0].log_count - 1]);
}

/* The width of windows varies, as after a change of the retention, and so do the cuts. */
static void seal(struct model *model)
{
    struct seal_database database = {.name = {"db", 2},
                                     .window_ns = SEAL_WINDOW_MIN_NS * (1 + below(model, 8) / 6),
                                     .cutoff_ns = INT64_MIN};
    struct seal_cuts cuts = {.database = {"db", 2}, .count = 1, .indexes = {model->since + 1}};
    struct seal_content content = {.databases = &database, .database_count = 1};
    struct bytes encoded = {0};

    if (below(model, 8) == 0 && model->cutoff < TIMES / 2)
        database.cutoff_ns = ++model->cutoff * STEP_NS;
    for (int i = 0; i < TABLES * HOSTS; i++)
        memset(model->stored[i / HOSTS][i % HOSTS], 0,
               (size_t)model->cutoff * sizeof ***model->stored);
    if (below(model, 40) == 0) {
        database.drop = ++model->drops;
        memset(model->stored, 0, sizeof model->stored);
    }
    cuts.indexes[0] -= model->since > 0 && below(model, 4) > 0;
    if (below(model, 2) == 0)
        seal_order_put_cuts(&cuts, &encoded);
    content.cuts = (struct slice){(const char *)encoded.data, encoded.size};
    order(seal_order_entry(0, rigs[0].log_count, &content));
    bytes_fini(&encoded);
}

static void delete_some(struct model *model)
{
    int table = below(model, TABLES), host = below(model, HOSTS), first = below(model, TIMES);
    int last = first + below(model, TIMES - first);

    for (int time = first; time <= last; time++)
        memset(model->stored[table][host][time], 0, sizeof model->stored[table][host][time]);
    order(entries_delete(0, rigs[0].log_count, tables[table], hosts[host], first * STEP_NS,
                         last * STEP_NS));
}

/* Each replica executes compactions at a different time. */
static void order_compactions(struct model *model)
{
    struct compact_rules rules = {.fanout = 2,
                                  .bytes_max = 1 << 20,
                                  .now_ns = below(model, 2) == 0 ? INT64_MAX : 0,
                                  .quiet_index = rigs[0].log_count};
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    uint32_t count = 0;

    cr_assert_eq(store_rig_prove(&rigs[0], rigs[0].log_count), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_plan_compactions(rigs[0].store, &rules, compactions, &count), ERR_OK);
    if (count > 0)
        order(entries_compact(0, rigs[0].log_count, compactions, count));
}

static enum err take_rows(void *arg, const struct columns *batch)
{
    struct model *model = arg;

    for (uint32_t row = 0; row < batch->rows; row++) {
        int64_t time = (int64_t)batch->columns[0].values[row] / STEP_NS;
        int host = first_letter(&batch->columns[1], row) - '0';

        for (uint32_t i = 2; i < batch->count; i++) {
            int field = batch->columns[i].name[0] - 'x';

            if (!batch->columns[i].present[row])
                continue;
            cr_assert_neq(model->stored[model->table][host][time][field], 0,
                          "seed %" PRIu64 ": a value that is gone was read", model->seed);
            model->read[model->table][host][time][field] = batch->columns[i].values[row];
        }
    }
    return ERR_OK;
}

static void end_pass(struct model *model)
{
    const uint64_t *stored = (const void *)model->stored, *read = (const void *)model->read;

    for (int i = 0; i < TABLES * HOSTS * TIMES * FIELDS; i++)
        if (stored[i] != 0 && stored[i] <= model->upto)
            cr_assert_eq(read[i], stored[i],
                         "seed %" PRIu64 ": the pass (%" PRIu64 ", %" PRIu64 "] left %" PRIu64
                         " in place of %" PRIu64,
                         model->seed, model->since, model->upto, read[i], stored[i]);
    model->since = model->upto;
    model->upto = 0;
}

static void begin_pass(struct model *model, struct store_rig *rig)
{
    struct columns list = result_of(rig, changes("", model->since, 0));

    memset(model->listed, 0, sizeof model->listed);
    for (uint32_t row = 0; row < list.rows; row++)
        model->listed[first_letter(&list.columns[0], row) - 'a'] = true;
    columns_fini(&list);
    model->upto = store_applied_index(rig->store);
    model->table = 0;
    model->place = (struct query_place){0, INT64_MIN};
}

static void read_page(struct model *model, struct store_rig *rig)
{
    struct query query = changes(tables[model->table], model->since, model->upto);
    struct query_place next = {.series = QUERY_PLACE_END};
    struct scan_limits limits = roomy;
    bool is_rest = model->place.time_ns != INT64_MIN;

    limits.page_bytes = 1 + (uint64_t)below(model, 600);
    query.page.series_first = model->place.series;
    query.page.series_last = is_rest ? model->place.series : UINT32_MAX;
    query.from_ns = model->place.time_ns;
    if (model->listed[model->table])
        next = run(rig, &query, &limits, take_rows, model);
    if (next.series == QUERY_PLACE_END)
        next = (struct query_place){is_rest ? model->place.series + 1 : 0, INT64_MIN};
    if (next.series == 0 && next.time_ns == INT64_MIN)
        model->table++;
    model->place = next;
}

static void read_step(struct model *model, struct store_rig *rig)
{
    if (model->upto == 0)
        begin_pass(model, rig);
    else if (model->table < TABLES)
        read_page(model, rig);
    if (model->table == TABLES)
        end_pass(model);
}

/* A pass over any range of indexes, as after a position that is old or was set back. */
static void probe(struct model *model, struct store_rig *rig)
{
    struct model other = *model;
    const uint64_t *stored = (const void *)other.stored;
    uint64_t *read = (void *)other.read;

    other.since = seed_below(&model->chance, rig->log_count);
    for (int i = 0; i < TABLES * HOSTS * TIMES * FIELDS; i++)
        read[i] = stored[i] <= other.since ? stored[i] : 0;
    begin_pass(&other, rig);
    other.upto = other.since + 1 + seed_below(&model->chance, rig->log_count - other.since);
    while (other.upto != 0)
        read_step(&other, rig);
}

static void step(struct model *model)
{
    struct store_rig *rig = &rigs[below(model, 2)];
    int what = below(model, 100);

    if (what < 30) {
        write_some(model);
    } else if (what < 40) {
        seal(model);
    } else if (what < 43) {
        delete_some(model);
    } else if (what < 49) {
        order_compactions(model);
    } else if (what < 57) {
        cr_assert_eq(store_rig_compact(rig), ERR_OK, "%s", err_detail());
    } else if (what < 59) { /* A restart, or a copy of the files after a move, repair or restore. */
        store_rig_close(rig);
        cr_assert_eq(store_rig_open(rig), ERR_OK, "%s", err_detail());
    } else if (what < 67) {
        probe(model, rig);
    } else {
        read_step(model, rig);
    }
}

Test(scan_changes, a_reader_misses_nothing_and_keeps_nothing_stale)
{
    uint64_t seed = seed_of_run("scan_changes");

    for (int i = 0; i < seed_rounds(30); i++, seed++) {
        struct model model = {.seed = seed, .chance = seed};

        write_some(&model);
        for (int k = 0; k < STEPS; k++)
            step(&model);
        while (model.since < rigs[0].log_count)
            read_step(&model, &rigs[below(&model, 2)]);
        tear_down();
        set_up();
    }
}
