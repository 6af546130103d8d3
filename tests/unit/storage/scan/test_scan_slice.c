/*
 * Slices of thousands of series. test_row_reader.c compares all kinds of small ones with a model.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/block_builder.h"
#include "storage/query/order_key.h"
#include "storage/scan/scan_slice.h"
#include "storage/store_orders.h"
#include "tests/support/admit.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

enum { SERIES = 5000, LATE_EVERY = 50, LATE_NS = 1000000 };

/* All series have a row at time 0, and a few have one much later. The value is the number of the
 * series, in the order of the keys. */
static void write_rows(struct store_rig *rig, bool late)
{
    struct entry_header header = {.kind = ENTRY_BLOCK};
    struct block_builder *builder;
    enum store_outcome outcome;
    struct buf *entry;
    bool duplicate;

    CHECK(block_builder_new(&builder) == ERR_OK);
    for (uint32_t i = 0; i < SERIES; i++) {
        uint32_t number = i * 2999 % SERIES, series;
        char value[16], key[64];
        struct tag tag = {{"id", 2},
                          {value, (size_t)snprintf(value, sizeof value, "%05u", number)}};
        size_t size =
            key_write((struct slice){"db", 2}, (struct slice){"t", 1}, &tag, 1, key, sizeof key);

        if (late && number % LATE_EVERY != 0)
            continue;
        CHECK(block_builder_series(builder, key, size, key_table_size(key, size),
                                   key_hash(key, size), BLOCK_ID_NONE, &series) == ERR_OK);
        CHECK(block_builder_row(builder, series, late ? LATE_NS : 0) == ERR_OK);
        CHECK(block_builder_value(builder, "n", 1, FIELD_INT, number) == ERR_OK);
    }
    CHECK(block_builder_finish(builder, sizeof header, &entry, NULL) == ERR_OK);
    block_builder_free(builder);
    header.size = entry->size;
    entry_stamp(&header);
    memcpy(entry->bytes, &header, sizeof header);
    CHECK(store_admit(rig->store, entry, 1, &duplicate) == ERR_OK);
    CHECK(store_rig_apply(rig, entry, &outcome) == ERR_OK);
}

struct reading {
    struct query query;
    char after[64];
    uint32_t numbers[2 * SERIES], count;
};

static void take_slice(struct reading *reading, const struct columns *slice)
{
    const struct column *columns = slice->columns;
    uint32_t last = slice->rows - 1;
    struct slice key = columns_text(&columns[ORDER_KEY], columns[ORDER_SERIES].values[last]);

    for (uint32_t row = 0; row < slice->rows; row++)
        reading->numbers[reading->count++] = (uint32_t)columns[ORDER_FIELDS].values[row];
    (void)snprintf(reading->after, sizeof reading->after, "%.*s", (int)key.size, key.data);
    reading->query.slice.after_ns = (int64_t)columns[ORDER_TIME].values[last];
}

static void begin(struct reading *reading, int64_t from_ns, uint32_t bytes)
{
    *reading = (struct reading){.query = {.database = "db",
                                          .table = "t",
                                          .from_ns = from_ns,
                                          .to_ns = INT64_MAX,
                                          .slice = {.on = true, .bytes = bytes}}};
    reading->query.slice.after = reading->after;
    /* Every request of a row_reader has this page. */
    reading->query.page = (struct query_page){.on = true, .series_last = QUERY_PLACE_END - 1};
}

/* Returns false after the last slice. */
static bool read_slice(struct store_rig *rig, struct reading *reading)
{
    struct scan_limits limits = {.memory_bytes = 200000, .result_bytes = 1 << 20};
    struct snapshot *snapshot = store_snapshot(rig->store, &reading->query);
    struct query_place next = {0};
    struct columns slice;

    CHECK(scan_load(snapshot, &reading->query, &limits) == ERR_OK);
    CHECK(scan_slice(snapshot, &reading->query, &limits, &slice, &next) == ERR_OK);
    if (slice.rows > 0)
        take_slice(reading, &slice);
    columns_fini(&slice);
    snapshot_free(snapshot);
    return next.series != QUERY_PLACE_END;
}

/* Returns the number of slices. */
static uint32_t read_from(struct store_rig *rig, int64_t from_ns, struct reading *reading)
{
    uint32_t slices = 1;

    begin(reading, from_ns, 20000);
    while (read_slice(rig, reading))
        slices++;
    return slices;
}

Test(scan_slice, divides_one_timestamp_and_skips_idle_series)
{
    static struct reading reading;
    struct store_rig rig;

    store_rig_init(&rig);
    CHECK(store_rig_open(&rig) == ERR_OK);
    write_rows(&rig, false);
    CHECK(store_rig_seal(&rig) == ERR_OK);
    write_rows(&rig, true);

    cr_assert_eq(read_from(&rig, 1, &reading), 1);
    cr_assert_eq(reading.count, SERIES / LATE_EVERY);
    for (uint32_t i = 0; i < reading.count; i++)
        CHECK(reading.numbers[i] == i * LATE_EVERY);

    cr_assert_leq(read_from(&rig, INT64_MIN, &reading), 16, "slices are nearly full");
    cr_assert_eq(reading.count, SERIES + SERIES / LATE_EVERY);
    for (uint32_t i = 0; i < reading.count; i++)
        CHECK(reading.numbers[i] == (i < SERIES ? i : (i - SERIES) * LATE_EVERY));
    store_rig_fini(&rig);
}

/* The value of a row is its time. Hosts report at different rates, and some rows come late. */
Test(scan_slice, the_last_rows_are_the_same_however_many_blocks_back_they_are)
{
    enum { HOSTS = 4, TIMES = 1500 };
    static const char *const hosts[HOSTS] = {"0", "1", "2", "3"};
    static const char *const patterns[] = {"0", "1", "2", "3", "0|1", "0|2", "0|1|2|3", "none"};
    static const uint32_t masks[] = {1, 2, 4, 8, 3, 5, 15, 0};
    static struct reading reading;
    static bool has_row[HOSTS][TIMES];
    uint64_t seed = seed_of_run("scan_slice last rows");
    struct store_rig rig;

    store_rig_init(&rig);
    CHECK(store_rig_open(&rig) == ERR_OK);
    for (uint32_t now = 0; now < TIMES; now++) {
        uint32_t host = 0, time = now, which = (uint32_t)seed_below(&seed, 8), at = 0;
        struct query *query = &reading.query;

        while (host + 1 < HOSTS && seed_below(&seed, 8) == 0)
            host++;
        if (seed_below(&seed, 10) == 0)
            time = (uint32_t)seed_below(&seed, now + 1);
        has_row[host][time] = true;
        store_rig_write(
            &rig, &(struct entries_from){0},
            &(struct entries_value){"t", hosts[host], time, "v", FIELD_INT, .bits = time}, 1);
        if (now == TIMES / 8)
            CHECK(store_rig_seal(&rig) == ERR_OK);
        begin(&reading, (int64_t)seed_below(&seed, 2) * (int64_t)seed_below(&seed, now + 1), 20000);
        query->to_ns = seed_below(&seed, 2) == 0 ? TIMES : query->from_ns + 1 + now / 2;
        query->where[query->where_count++] =
            (struct query_match){"host", patterns[which], QUERY_MATCHES};
        query->slice.descending = true;
        query->but = seed_below(&seed, 2) == 0;
        query->limit = 1 + seed_below(&seed, 3);
        cr_assert_not(read_slice(&rig, &reading));
        for (uint32_t group = query->but ? HOSTS : 1; group-- > 0;) {
            uint32_t mask = masks[which] & (query->but ? 1U << group : 15);
            uint64_t left = query->limit;

            for (int64_t ns = min_i64(query->to_ns - 1, now); ns >= query->from_ns && left > 0;
                 ns--) {
                for (host = 0; host < HOSTS && left > 0; host++) {
                    if ((mask >> host & 1) != 0 && has_row[host][ns]) {
                        CHECK(reading.numbers[at++] == ns);
                        left--;
                    }
                }
            }
        }
        cr_assert_eq(reading.count, at);
    }
    store_rig_fini(&rig);
}

static uint64_t series_searched(struct store_rig *rig)
{
    return store_orders_trim(rig->store, UINT64_MAX).searched;
}

/* Select the series whose numbers end with a digit. */
static void begin_digit(struct reading *reading, const char *pattern, bool by_series)
{
    begin(reading, 0, 2000);
    reading->query.but = by_series;
    reading->query.where[0] = (struct query_match){"id", pattern, QUERY_MATCHES};
    reading->query.where_count = 1;
}

static void check_digit(const struct reading *reading, uint32_t digit)
{
    cr_assert_eq(reading->count, SERIES / 10);
    for (uint32_t i = 0; i < reading->count; i++)
        CHECK(reading->numbers[i] == 10 * i + digit);
}

Test(scan_slice, matches_the_series_once_for_all_slices)
{
    static struct reading reading, other;
    struct store_rig rig;

    store_rig_init(&rig);
    CHECK(store_rig_open(&rig) == ERR_OK);
    write_rows(&rig, false);
    cr_assert_geq(read_from(&rig, 0, &reading), 8);
    cr_assert_eq(series_searched(&rig), SERIES);
    CHECK(store_rig_seal(&rig) == ERR_OK);

    for (int by_series = 0; by_series <= 1; by_series++) {
        uint64_t before = series_searched(&rig);
        uint32_t slices = 1;

        begin_digit(&reading, ".*3", by_series);
        while (read_slice(&rig, &reading))
            slices++;
        check_digit(&reading, 3);
        cr_assert_geq(slices, 8);
        cr_assert_eq(series_searched(&rig) - before, SERIES / 10);

        /* Neither another query's selection nor an emptied cache changes the result. */
        begin_digit(&reading, ".*3", by_series);
        begin_digit(&other, ".*7", by_series);
        for (bool more = true, others = true; more || others; slices++) {
            more = more && read_slice(&rig, &reading);
            others = others && read_slice(&rig, &other);
            (void)store_orders_trim(rig.store, slices % 3 == 0 ? 0 : UINT64_MAX);
        }
        check_digit(&reading, 3);
        check_digit(&other, 7);
    }
    store_rig_fini(&rig);
}
