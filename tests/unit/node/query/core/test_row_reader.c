/*
 * The reader over real stores, with tiny slices, against a plain sort.
 */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/query/core/row_reader.h"
#include "storage/base/check.h"
#include "storage/block/block_builder.h"
#include "storage/scan/scan.h"
#include "storage/scan/scan_slice.h"
#include "tests/support/admit.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

enum { SHARDS = 3, TAGS = 3, VALUES = 5, SERIES = 125, TIMES = 24, MIB = 1 << 20 };

static const struct slice NAMES[TAGS] = {{"a", 1}, {"ab", 2}, {"\xfe", 1}};
/* Ascending. The first stands for a missing tag. */
static const struct slice TEXTS[VALUES] = {{"", 0}, {"\1", 1}, {"x", 1}, {"x\0", 2}, {"x\xff", 2}};
static const char *const FIELDS[] = {"n", "s"};

struct site {
    uint64_t chance;
    struct store_rig shards[SHARDS];
    int64_t times_ns[TIMES];
    uint32_t time_count;
    uint8_t fields[SERIES * TIMES]; /* For each row, a bit for each field that it has. */
};

static uint32_t below(struct site *site, uint32_t count)
{
    return (uint32_t)seed_below(&site->chance, count);
}

static int value_of(uint32_t row, uint32_t tag)
{
    return (int)(row / TIMES / (tag == 0 ? VALUES * VALUES : tag == 1 ? VALUES : 1) % VALUES);
}

static void add_row(struct site *site, struct block_builder *builder, uint32_t row)
{
    struct tag tags[TAGS];
    char key[256];
    size_t count = 0, size;
    uint32_t series;
    bool is_text = below(site, 4) == 0;

    for (uint32_t i = 0; i < TAGS; i++) {
        if (value_of(row, i) > 0)
            tags[count++] = (struct tag){NAMES[i], TEXTS[value_of(row, i)]};
    }
    size = key_write((struct slice){"db", 2}, (struct slice){"t", 1}, tags, count, key, sizeof key);
    CHECK(block_builder_series(builder, key, size, key_table_size(key, size), key_hash(key, size),
                               BLOCK_ID_NONE, &series) == ERR_OK);
    CHECK(block_builder_row(builder, series, site->times_ns[row % TIMES]) == ERR_OK);
    CHECK((is_text ? block_builder_string(builder, "s", 1, (char *)&row, row % 3)
                   : block_builder_value(builder, "n", 1, FIELD_INT, row)) == ERR_OK);
    site->fields[row] |= is_text ? 2 : 1;
}

static void write_block(struct site *site, uint32_t rows)
{
    uint32_t shard = below(site, SHARDS), first = below(site, TIMES), span = 1 + below(site, 9);
    struct store_rig *replica = &site->shards[shard];
    struct entry_header header = {.kind = ENTRY_BLOCK};
    struct block_builder *builder;
    enum store_outcome outcome;
    struct buf *entry;
    bool duplicate;

    CHECK(block_builder_new(&builder) == ERR_OK);
    while (rows-- > 0)
        add_row(site, builder,
                (below(site, SERIES / SHARDS) * SHARDS + shard) * TIMES +
                    (first + below(site, span)) % site->time_count);
    CHECK(block_builder_finish(builder, sizeof header, &entry, NULL) == ERR_OK);
    block_builder_free(builder);
    header.size = entry->size;
    entry_stamp(&header);
    memcpy(entry->bytes, &header, sizeof header);
    CHECK(store_admit(replica->store, entry, 1, &duplicate) == ERR_OK);
    CHECK(store_rig_apply(replica, entry, &outcome) == ERR_OK);
    if (below(site, 5) == 0)
        CHECK(store_rig_seal(replica) == ERR_OK);
}

/* Times are a nanosecond or years apart. */
static void open_site(struct site *site, uint64_t seed, uint32_t time_count)
{
    *site = (struct site){.chance = seed, .time_count = time_count};
    site->times_ns[0] = below(site, 2) ? INT64_MIN : -1000;
    for (uint32_t i = 1; i < TIMES; i++)
        site->times_ns[i] = site->times_ns[i - 1] + (1ll << 29 * below(site, 3));
    if (below(site, 2))
        site->times_ns[TIMES - 1] = INT64_MAX;
    for (uint32_t i = 0; i < SHARDS; i++) {
        store_rig_init(&site->shards[i]);
        CHECK(store_rig_open(&site->shards[i]) == ERR_OK);
    }
    for (uint32_t i = 0; i < 15; i++)
        write_block(site, 1 + below(site, 60));
}

/* As a slice from another node. */
static void encode_and_decode(struct columns *slice)
{
    struct bytes bytes = {0};

    columns_encode(slice, &bytes);
    columns_fini(slice);
    cr_assert_eq(columns_decode(bytes.data, bytes.size, slice), ERR_OK);
    bytes_fini(&bytes);
}

static void serve(struct site *site, struct job_env *env, struct job_request *request)
{
    struct scan_limits limits = {.memory_bytes = 3000 << 4 * below(site, 3), .result_bytes = MIB};
    struct snapshot *snapshot =
        store_snapshot(site->shards[request->query.page.shard].store, &request->query);

    CHECK(scan_load(snapshot, &request->query, &limits) == ERR_OK);
    cr_assert_eq(scan_slice(snapshot, &request->query, &limits, &request->columns, &request->next),
                 ERR_OK, "%s", err_detail());
    if (request->query.page.shard % 2 == 1)
        encode_and_decode(&request->columns);
    cr_assert_leq(request->columns.rows, request->query.slice.bytes / (4 * 9) + 1);
    snapshot_free(snapshot);
    request->charged = columns_bytes(&request->columns);
    CHECK(job_memory_charge(&env->memory, request->charged, "") == ERR_OK);
}

/* ---- The plain sort ------------------------------------------------------------------------ */

struct trial {
    struct query query;
    uint32_t grouped; /* A bit for each tag. */
    uint32_t field_count;
    uint32_t skip_after; /* Skip a group after this many rows, or never if it is 0. */
    bool writes;
};

static struct trial random_trial(struct site *site)
{
    struct trial q = {
        .query = {.database = "db", .table = "t", .from_ns = INT64_MIN, .to_ns = INT64_MAX}};

    q.grouped = below(site, 3) ? below(site, 1 << TAGS) : 0;
    q.field_count = 1 + below(site, 2);
    q.skip_after = below(site, 4) ? 0 : below(site, 9);
    q.query.but = below(site, 4) == 0;
    q.query.limit = below(site, 2) ? 0 : 1 + below(site, 1u << below(site, 7));
    q.query.slice.descending = below(site, 2);
    q.query.slice.bytes = 30u << below(site, 11);
    for (uint32_t i = 0; i < TAGS; i++) {
        if ((q.grouped >> i & 1) != q.query.but)
            q.query.group_by[q.query.group_count++] = NAMES[i].data;
    }
    if (below(site, 3) == 0)
        q.query.from_ns = site->times_ns[below(site, TIMES / 2)];
    if (below(site, 3) == 0)
        q.query.to_ns = site->times_ns[TIMES / 2 + below(site, TIMES / 2)];
    return q;
}

static int compare_tags(uint32_t a, uint32_t b, uint32_t tags)
{
    for (uint32_t i = 0; i < TAGS; i++) {
        if ((tags >> i & 1) && value_of(a, i) != value_of(b, i))
            return value_of(a, i) - value_of(b, i);
    }
    return 0;
}

static int compare_rows(const void *left, const void *right, void *arg)
{
    const struct trial *q = arg;
    uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
    int order = compare_tags(a, b, q->grouped);

    if (order == 0)
        order = (int)(a % TIMES) - (int)(b % TIMES);
    if (order == 0)
        order = compare_tags(a, b, UINT32_MAX);
    return q->query.slice.descending ? -order : order;
}

static uint32_t sort_plainly(const struct site *site, struct trial *q, uint32_t *rows)
{
    uint32_t count = 0, kept = 0, given = 0;

    for (uint32_t row = 0; row < SERIES * TIMES; row++) {
        int64_t time_ns = site->times_ns[row % TIMES];

        if ((site->fields[row] & ((1 << q->field_count) - 1)) && time_ns >= q->query.from_ns &&
            (time_ns < q->query.to_ns || q->query.to_ns == INT64_MAX))
            rows[count++] = row;
    }
    qsort_r(rows, count, sizeof *rows, compare_rows, q);
    for (uint32_t i = 0; i < count; i++) {
        given = kept > 0 && compare_tags(rows[kept - 1], rows[i], q->grouped) == 0 ? given + 1 : 1;
        if ((q->query.limit == 0 || given <= q->query.limit) &&
            (q->skip_after == 0 || given <= q->skip_after))
            rows[kept++] = rows[i];
    }
    return kept;
}

/* ---- The reader ---------------------------------------------------------------------------- */

static struct slice text_of(const struct points *points, uint32_t row)
{
    return (struct slice){points->text + column_string_offset(points->bits[row]),
                          column_string_size(points->bits[row])};
}

/* Identify a row by its tags and timestamp, and check its values. The columns are the tags, then
 * the fields, and then the first field as a float. */
static uint32_t row_of(const struct site *site, const struct trial *q, struct row_reader *reader,
                       const struct row_run *run, uint32_t in_run)
{
    const struct points *n = &run->columns[TAGS], *as_float = n + q->field_count;
    uint32_t row = 0, at;

    for (uint32_t i = 0; i < TAGS; i++) {
        struct slice tag = order_key_tag(row_reader_series_tags(reader, in_run), NAMES[i]);

        for (at = 0; !slice_equal(tag, TEXTS[at]);)
            CHECK(++at < VALUES);
        CHECK(run->columns[i].present[in_run] == (at > 0));
        CHECK(at == 0 || slice_equal(text_of(&run->columns[i], in_run), tag));
        row = row * VALUES + at;
    }
    for (at = 0; site->times_ns[at] != run->times_ns[in_run];)
        CHECK(++at < TIMES);
    row = row * TIMES + at;
    for (uint32_t i = 0; i < q->field_count; i++)
        CHECK(q->writes || n[i].present[in_run] == (site->fields[row] >> i & 1));
    CHECK(n->present[in_run] == as_float->present[in_run]);
    CHECK(!n->present[in_run] ||
          (n->bits[in_run] == row && as_float->bits[in_run] == float_to_bits(row)));
    CHECK(q->field_count < 2 || !n[1].present[in_run] ||
          slice_equal(text_of(&n[1], in_run), (struct slice){(char *)&row, row % 3}));
    return row;
}

static struct row_reader *new_reader(struct site *site, const struct trial *q, struct job_env *env)
{
    struct row_column columns[TAGS + 3] = {[TAGS] = {NULL, 0, FIELD_INT}, {NULL, 1, FIELD_STRING}};
    struct row_reader *reader;

    for (uint32_t i = 0; i < TAGS; i++)
        columns[i] = (struct row_column){NAMES[i].data, ROW_NO_FIELD, FIELD_STRING};
    columns[TAGS + q->field_count] = (struct row_column){NULL, 0, FIELD_FLOAT};
    CHECK(row_reader_new(env, &q->query, FIELDS, q->field_count, &reader) == ERR_OK);
    CHECK(row_reader_select(reader, env, columns, TAGS + q->field_count + 1,
                            1u << below(site, 8)) == ERR_OK);
    return reader;
}

static uint32_t read_all(struct site *site, struct trial *q, uint32_t *rows)
{
    struct job_env env = {.shards = SHARDS, .memory.limit = MIB};
    struct row_reader *reader = new_reader(site, q, &env);
    uint32_t count = 0, given = 0;
    enum row_next next;
    struct row_run run;

    for (;;) {
        CHECK(row_reader_read(reader, &env, &next, &run) == ERR_OK);
        if (next == ROW_END)
            break;
        if (next == ROW_REQUEST) {
            if (q->writes && below(site, 1 + 1000 / q->query.slice.bytes) == 0)
                write_block(site, 5);
            for (uint32_t i = 0; i < env.request_count; i++)
                serve(site, &env, &env.requests[i]);
            continue;
        }
        CHECK(run.count > 0);
        given = next == ROW_FIRST ? 0 : given;
        for (uint32_t i = 0; i < run.count && (q->skip_after == 0 || given < q->skip_after); i++) {
            rows[count] = row_of(site, q, reader, &run, i);
            CHECK(count == 0 || compare_rows(&rows[count - 1], &rows[count], q) < 0);
            CHECK((given++ == 0) ==
                  (count == 0 || compare_tags(rows[count - 1], rows[count], q->grouped) != 0));
            count++;
        }
        if (given == q->skip_after)
            row_reader_skip_group(reader);
    }
    row_reader_free(reader, &env);
    cr_assert_eq(env.memory.used, 0);
    return count;
}

static void close_site(struct site *site)
{
    for (uint32_t i = 0; i < SHARDS; i++)
        store_rig_fini(&site->shards[i]);
}

Test(row_reader, gives_what_a_plain_sort_gives)
{
    uint64_t seed = seed_of_run("row_reader");
    uint32_t expected[SERIES * TIMES], found[SERIES * TIMES];
    struct site site;

    for (uint32_t round = 0; round < 6; round++) {
        open_site(&site, seed + round, round == 0 ? 1 : TIMES);
        for (uint32_t i = 0; i < 30; i++) {
            struct trial q = random_trial(&site);
            uint32_t count = sort_plainly(&site, &q, expected);

            cr_assert_eq(read_all(&site, &q, found), count, "site %u, question %u", round, i);
            cr_assert_arr_eq(found, expected, count * sizeof *found);
        }
        close_site(&site);
    }
}

Test(row_reader, misses_and_repeats_nothing_while_rows_arrive)
{
    uint64_t seed = seed_of_run("row_reader");
    uint32_t before[SERIES * TIMES], found[SERIES * TIMES];
    struct site site;

    for (uint32_t round = 0; round < 8; round++) {
        uint32_t count, found_count, met = 0;
        struct trial q;

        open_site(&site, seed + round, TIMES);
        q = random_trial(&site);
        q.query.limit = q.skip_after = 0;
        q.writes = true;
        count = sort_plainly(&site, &q, before);
        found_count = read_all(&site, &q, found);
        for (uint32_t i = 0; i < found_count && met < count; i++)
            met += found[i] == before[met];
        cr_assert_eq(met, count);
        close_site(&site);
    }
}

Test(row_reader, refuses_a_result_that_is_no_slice)
{
    struct job_env env = {.shards = 1, .memory.limit = MIB};
    struct query query = {.database = "db", .table = "t", .from_ns = INT64_MIN, .to_ns = INT64_MAX};
    struct row_reader *reader;
    enum row_next next;
    struct row_run run;
    struct site site;

    open_site(&site, 1, TIMES);
    cr_assert_eq(row_reader_new(&env, &query, FIELDS, 2, &reader), ERR_OK);
    cr_assert_eq(row_reader_select(reader, &env, NULL, 0, 1), ERR_OK);
    cr_assert_eq(row_reader_read(reader, &env, &next, &run), ERR_OK);
    serve(&site, &env, env.requests);
    env.requests->columns.columns[ORDER_SERIES].values[0] = MIB;
    cr_assert_eq(row_reader_read(reader, &env, &next, &run), ERR_INVALID);
    row_reader_free(reader, &env);
    cr_assert_eq(env.memory.used, 0);
    close_site(&site);
}
