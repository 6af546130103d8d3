/* Compares filters, origins, `but`, `times` and skip_nan with a model, which is an array of what
 * was written. The store has whole chunks, rows in memory that overwrite sealed ones, and deleted
 * rows. */
#include "storage/scan/scan_filter.h"

#include <criterion/criterion.h>
#include <math.h>
#include <string.h>

#include "storage/aggregate/aggregate.h"
#include "storage/store_last.h"
#include "tests/support/scan_rows.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

enum { HOSTS = 3, TIMES = 2200, BOOL = 0, FLOAT, INT, TEXT, FIELDS, TESTS_MAX = 4 };

static const char *const hosts[HOSTS] = {"a", "b", "c"};
static const char *const names[FIELDS] = {"b", "f", "i", "s"};
static const enum field_type types[FIELDS] = {FIELD_BOOL, FIELD_FLOAT, FIELD_INT, FIELD_STRING};
static const struct scan_limits ample = {.memory_bytes = 1 << 24, .result_bytes = 1 << 26};

/* NaN means no value. A string is represented by its index in `hosts`. */
static double model[HOSTS][TIMES][FIELDS];
static struct store_rig replica;
static uint64_t chance;

static int below(int count)
{
    return (int)seed_below(&chance, (uint64_t)count);
}

static struct slice slice(const char *text)
{
    return (struct slice){text, strlen(text)};
}

static uint64_t bits_of(int field, double number)
{
    return field == FLOAT ? (struct scan_value){.number = number}.bits : (uint64_t)(int64_t)number;
}

/* Few values, so that there are many ties. */
static double any_value(int field)
{
    return field == BOOL ? below(2) : field == TEXT ? below(HOSTS) : below(9) - 6;
}

/* ---- The rows ------------------------------------------------------------------------------ */

static void write_rows(int host, int from, int to, bool sparse)
{
    static struct entries_value values[TIMES * FIELDS];
    int nans = below(4); /* Of three floats. */
    size_t count = 0;

    for (int t = from; t < to; t++) {
        for (int f = 0; f < FIELDS; f++) {
            double value = f == FLOAT && below(3) < nans ? (double)NAN : any_value(f);

            if (sparse && count > 0 && below(2) == 0)
                continue;
            model[host][t][f] = value;
            values[count++] = (struct entries_value){"t",
                                                     hosts[host],
                                                     t,
                                                     names[f],
                                                     types[f],
                                                     bits_of(f, value),
                                                     f == TEXT ? hosts[(int)value] : NULL,
                                                     0};
        }
    }
    store_rig_write(&replica, &(struct entries_from){0}, values, count);
}

static void change_store(int round)
{
    int host = below(HOSTS), from = below(2) ? below(TIMES - 50) : TIMES - 50;
    enum store_outcome outcome;

    for (int h = 0; h < HOSTS && round == 0; h++)
        write_rows(h, 0, TIMES, false);
    if (round > 0)
        write_rows(host, from, from + 50, true);
    if (round % 3 == 0)
        cr_assert_eq(store_rig_seal(&replica), ERR_OK, "%s", err_detail());
    if (round != 4)
        return;
    cr_assert_eq(store_rig_apply(
                     &replica, entries_delete(0, replica.log_count, "t", hosts[host], from, TIMES),
                     &outcome),
                 ERR_OK);
    memset(model[host][from], 0xff, (size_t)(TIMES - from) * sizeof model[0][0]);
}

/* ---- The query ----------------------------------------------------------------------------- */

/* tests[0] join (tests[1] join (...)) */
static struct test {
    int field; /* FIELDS: the tag. */
    enum row_filter_op op, join;
    double value;
} tests[TESTS_MAX];
static int test_count;

static void make_test(struct test *test, struct bytes *program)
{
    static const enum row_filter_op pushes[] = {ROW_FILTER_BOOL, ROW_FILTER_FLOAT, ROW_FILTER_INT};
    int f = below(3) == 0 ? FIELDS : below(FIELDS),
        kind = f == FLOAT || f == INT ? 1 + below(2) : 0;

    *test =
        (struct test){f, (enum row_filter_op)(ROW_FILTER_EQUAL + below(kind > 0 ? 6 : 2)),
                      below(2) ? ROW_FILTER_AND : ROW_FILTER_OR, any_value(f < TEXT ? f : TEXT)};
    row_filter_put_text(program, f < FIELDS ? ROW_FILTER_FIELD : ROW_FILTER_TAG,
                        slice(f < FIELDS ? names[f] : "host"));
    if (f >= TEXT && below(2) == 0) {
        row_filter_put_text(program,
                            test->op == ROW_FILTER_EQUAL ? ROW_FILTER_FINDS : ROW_FILTER_NOT_FINDS,
                            slice(hosts[(int)test->value]));
        return;
    }
    if (f >= TEXT)
        row_filter_put_text(program, ROW_FILTER_TEXT, slice(hosts[(int)test->value]));
    else
        row_filter_put_bits(program, pushes[kind], bits_of(kind, test->value));
    row_filter_put(program, test->op);
}

static struct query make_query(struct bytes *program, int *ret_field)
{
    static const int64_t widths[] = {0, 0, 0, 7, 1500};
    struct query query = {.database = "db", .table = "t", .to_ns = INT64_MAX, .skip_nan = true};
    bool sums, extreme;

    query.agg = below(5) == 0 ? QUERY_LAST : (uint32_t)below(QUERY_DIGEST);
    sums = query.agg == QUERY_SUM || query.agg == QUERY_MEAN;
    extreme = query.agg == QUERY_MIN || query.agg == QUERY_MAX;
    *ret_field = below(2) ? FLOAT : sums ? INT : below(extreme ? TEXT : FIELDS);
    query.fields[0] = names[*ret_field];
    query.field_count = below(4) > 0;
    query.from_ns = below(3) == 0 ? below(TIMES) : INT64_MIN;
    query.to_ns = below(3) == 0 ? below(TIMES) : INT64_MAX;
    if (query.agg != QUERY_RAW) {
        query.every_ns = widths[below(5)];
        query.origin_ns = below(10000) - 5000;
        query.times = query.agg >= QUERY_FIRST || (extreme && below(2));
        query.but = below(2);
        query.group_by[0] = "host";
        query.group_count = (uint32_t)below(2);
    }
    test_count = below(2) * (1 + below(TESTS_MAX));
    for (int i = 0; i < test_count; i++)
        make_test(&tests[i], program);
    for (int i = test_count - 2; i >= 0; i--)
        row_filter_put(program, tests[i].join);
    query.filter = (struct slice){(const char *)program->data, program->size};
    return query;
}

/* ---- The model's result -------------------------------------------------------------------- */

static bool passes(int host, int t)
{
    bool result = true;

    for (int i = test_count - 1; i >= 0; i--) {
        double x = tests[i].field < FIELDS ? model[host][t][tests[i].field] : host,
               y = tests[i].value;
        bool all[] = {x == y, x < y || y < x, x < y, x <= y, y < x, y <= x};
        bool holds = all[tests[i].op - ROW_FILTER_EQUAL];

        result = i < test_count - 1 && tests[i].join == ROW_FILTER_OR ? holds || result
                                                                      : holds && result;
    }
    return result;
}

struct cell {
    int count, time;
    double value;
};

/* Values come in order of time. */
static void take(const struct query *query, int field, struct cell *cell, int t, double value)
{
    bool tie =
        t == cell->time &&
        (query->agg == QUERY_FIRST && field == BOOL ? value < cell->value : value > cell->value);

    if (query->agg == QUERY_SUM || query->agg == QUERY_MEAN || query->agg == QUERY_COUNT)
        cell->value += query->agg == QUERY_COUNT ? 1 : value;
    else if (cell->count == 0 || (query->agg == QUERY_MIN && value < cell->value) ||
             (query->agg == QUERY_MAX && value > cell->value) ||
             (query->agg >= QUERY_FIRST && tie) || (query->agg == QUERY_LAST && t > cell->time))
        *cell = (struct cell){cell->count, t, value};
    cell->count++;
}

static struct cell cell_of(const struct query *query, int field, int host, int from, int to)
{
    struct cell cell = {0};

    for (int t = from < 0 ? 0 : from; t < to && t < TIMES && t < query->to_ns; t++)
        for (int h = 0; h < HOSTS && t >= query->from_ns; h++)
            if ((host < 0 || h == host) && !isnan(model[h][t][field]) && passes(h, t))
                take(query, field, &cell, t, model[h][t][field]);
    if (query->agg == QUERY_MEAN && cell.count > 0)
        cell.value /= cell.count;
    return cell;
}

/* NaN: there is none. */
static double read_at(const struct columns *columns, enum column_kind kind, const char *name,
                      uint32_t row)
{
    for (uint32_t i = 0; i < columns->count && row < columns->rows; i++) {
        const struct column *column = &columns->columns[i];
        struct scan_value value = {.bits = column->values[row]};

        if (column->kind != kind || strcmp(column->name, name) != 0 || !column->present[row])
            continue;
        if (column->type == FIELD_STRING)
            return column->text.data[(uint32_t)value.bits] - 'a';
        if (column->type == FIELD_FLOAT && isnan(value.number))
            cr_assert_fail("a NaN in row %u", row);
        return column->type == FIELD_FLOAT ? value.number : (double)(int64_t)value.bits;
    }
    return (double)NAN;
}

static uint32_t next_row(const struct query *query, const struct columns *found, uint32_t row)
{
    while (query->field_count == 0 && row < found->rows &&
           isnan(read_at(found, COLUMN_FIELD, query->fields[0], row)))
        row++;
    return row;
}

static void compare(const struct query *query, int field, const struct columns *found)
{
    bool raw = query->agg == QUERY_RAW, by_host = raw || query->but != (query->group_count > 0);
    int every = raw ? 1 : (int)query->every_ns, width = every > 0 ? every : TIMES;
    uint32_t row = next_row(query, found, 0);

    for (int host = by_host ? 0 : -1; host < (by_host ? HOSTS : 0); host++) {
        for (int t = every > 0 ? (int)query->origin_ns % every - every : 0; t < TIMES; t += width) {
            struct cell cell = cell_of(query, field, host, t, t + width);

            if (cell.count == 0)
                continue;
            if (read_at(found, COLUMN_FIELD, names[field], row) != cell.value ||
                (by_host && read_at(found, COLUMN_TAG, "host", row) != host) ||
                (every > 0 && read_at(found, COLUMN_TIME, "time", row) != t) ||
                (query->times && read_at(found, COLUMN_TIME, names[field], row) != cell.time))
                cr_assert_fail("aggregate %u of %s, %d tests: row %u is not %g of host %d at %d",
                               query->agg, names[field], test_count, row, cell.value, host, t);
            row = next_row(query, found, row + 1);
        }
    }
    cr_assert_eq(row, found->rows);
    if (row > 0 && query->field_count == 1)
        cr_assert_eq((int)found->count, 1 + by_host + (every > 0) + query->times);
}

/* ---- The store's result -------------------------------------------------------------------- */

static enum err append(void *arg, const struct columns *batch)
{
    return columns_append(arg, batch);
}

/* Run the query as a node does. Returns true if the result came from the cache. */
static bool aggregate(const struct snapshot *snapshot, const struct query *query,
                      const struct scan_limits *limits, struct columns *ret_columns)
{
    struct aggregate *part, *whole;
    struct last_found found = {0};
    struct bytes bytes = {0};
    bool known;

    cr_assert_eq(store_last_aggregate(replica.store, query, &ample, &bytes, &known), ERR_OK);
    if (!known) {
        cr_assert_eq(aggregate_new(query, UINT64_MAX, &part), ERR_OK);
        store_last_begin(replica.store, query, &found);
        cr_assert_eq(scan_aggregate_found(snapshot, query, limits, part, &found), ERR_OK, "%s",
                     err_detail());
        store_last_learn(replica.store, query, &found);
        last_found_fini(&found);
        aggregate_encode(part, &bytes);
        aggregate_free(part);
    }
    cr_assert_eq(aggregate_new(query, UINT64_MAX, &whole), ERR_OK);
    cr_assert_eq(aggregate_merge(whole, bytes.data, bytes.size), ERR_OK, "%s", err_detail());
    cr_assert_eq(aggregate_finish(whole, ret_columns), ERR_OK);
    aggregate_free(whole);
    bytes_fini(&bytes);
    return known;
}

Test(scan_filter, any_query_has_the_result_of_the_model)
{
    int from_memory = 0, per_change = seed_rounds(200);

    chance = seed_of_run("scan_filter");
    store_rig_init(&replica);
    replica.options.last_bytes = 1 << 20;
    cr_assert_eq(store_rig_open(&replica), ERR_OK);
    for (int i = 0; i < 7 * per_change; i++) {
        struct scan_limits limits = {.memory_bytes = 32000u << below(6), .result_bytes = 1 << 26};
        struct bytes program = {0};
        struct columns found = {0};
        struct snapshot *snapshot;
        int field;
        struct query query = make_query(&program, &field);

        if (i % per_change == 0)
            change_store(i / per_change);
        snapshot = contents_snapshot(replica.store);
        if (query.agg == QUERY_RAW)
            cr_assert_eq(scan_rows(snapshot, &query, &limits, append, &found), ERR_OK);
        else
            from_memory += aggregate(snapshot, &query, &limits, &found);
        compare(&query, field, &found);
        snapshot_free(snapshot);
        columns_fini(&found);
        bytes_fini(&program);
    }
    cr_assert_gt(from_memory, 0);
    store_rig_fini(&replica);
}

/* ---- Values and limits --------------------------------------------------------------------- */

#define I(x)                                     \
    {                                            \
        .type = FIELD_INT, .bits = (uint64_t)(x) \
    }
#define U(x)                            \
    {                                   \
        .type = FIELD_UINT, .bits = (x) \
    }
#define F(x)                               \
    {                                      \
        .type = FIELD_FLOAT, .number = (x) \
    }
#define B(x)                            \
    {                                   \
        .type = FIELD_BOOL, .bits = (x) \
    }

Test(scan_filter, computes_by_the_rules_of_each_type)
{
    static const struct {
        enum row_filter_op op;
        struct scan_value a, b, result;
    } cases[] = {
        {ROW_FILTER_LESS, I(-1), U(UINT64_MAX), B(1)},
        {ROW_FILTER_EQUAL, I(INT64_MAX), I(INT64_MAX - 1), B(0)},
        {ROW_FILTER_NOT_EQUAL, B(1), I(0), B(0)},
        {ROW_FILTER_LESS, B(0), B(1), B(0)},
        {ROW_FILTER_ADD, I(INT64_MAX), I(1), F(0x1p63)},
        {ROW_FILTER_MULTIPLY, I(INT64_MIN), I(INT64_MIN), F(0x1p126)},
        {ROW_FILTER_ADD, B(1), I(1), {0}},
        {ROW_FILTER_SUBTRACT, I(1), F(1.5), F(-0.5)},
        {ROW_FILTER_MULTIPLY, U(3), I(2), U(6)},
        {ROW_FILTER_SUBTRACT, U(100), U(105), I(-5)},
        {ROW_FILTER_ADD, U(UINT64_MAX), I(-1), U(UINT64_MAX - 1)},
        {ROW_FILTER_ADD, U(UINT64_MAX), I(1), F(0x1p64)},
        {ROW_FILTER_DIVIDE, U(7), I(-2), I(-3)},
        {ROW_FILTER_DIVIDE, U(UINT64_MAX - 1), U(UINT64_MAX), U(0)},
        {ROW_FILTER_MODULO, I(-7), U(4), I(-3)},
        {ROW_FILTER_DIVIDE, I(1), I(2), F(0.5)},
        {ROW_FILTER_DIVIDE, F(1), F(-0.0), {0}},
        {ROW_FILTER_DIVIDE, U(1), U(0), {0}},
        {ROW_FILTER_MODULO, I(1), I(0), {0}},
        {ROW_FILTER_MODULO, I(-7), I(4), I(-3)},
        {ROW_FILTER_MODULO, I(INT64_MIN), I(-1), I(0)},
        {ROW_FILTER_BIT_AND, I(6), I(3), I(2)},
        {ROW_FILTER_BIT_XOR, B(1), B(1), B(0)},
        {ROW_FILTER_BIT_OR, F(1), I(1), {0}},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct scan_value found = scan_value_join(cases[i].op, cases[i].a, cases[i].b);

        cr_expect(found.type == cases[i].result.type && found.bits == cases[i].result.bits,
                  "case %zu", i);
    }
    cr_assert_eq(scan_value_abs(cases[0].a).bits, 1);
}

Test(scan_filter, names_the_limit_that_a_program_passes)
{
    static const struct {
        const char *step; /* Repeated behind one value. */
        int times;
        const char *error;
    } cases[] = {{"\2\1a", 128, "128 levels"}, {"\11", 8192, "8192 parts"},
                 {"\7\1a", 65, "64 patterns"}, {"\11", 1 << 21, "2097152 bytes"},
                 {"\12", 1, "lacks a value"},  {"\2\1a", 1, "malformed"},
                 {"\77", 1, "malformed"},      {"\7\1(", 1, "missing )"}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes program = {0};
        struct scan_filter *filter;

        row_filter_put_text(&program, ROW_FILTER_TAG, slice("host"));
        for (int n = 0; n < cases[i].times; n++)
            bytes_put(&program, cases[i].step, strlen(cases[i].step));
        cr_assert_neq(
            scan_filter_new((struct slice){(char *)program.data, program.size}, &ample, &filter),
            ERR_OK);
        cr_expect(strstr(err_detail(), cases[i].error), "%s", err_detail());
        bytes_fini(&program);
    }
}
