/*
 * Sparse rows and many tables, from the block to the compacted segment. A store that gets mixed
 * sections and segments of version 5 must show what one without them shows.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/scan/scan.h"
#include "storage/store_compact.h"
#include "storage/verify/shard_check.h"
#include "tests/support/admit.h"
#include "tests/support/scan_digest.h"
#include "tests/support/scan_rows.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

enum { NAMES = 5000, VALUES_MAX = 40000, SMALL_TABLES = 12, HOSTS = 4 };
enum { OLD, NEW, TIGHT, STORES }; /* The last has hardly any memory for its merges. */

static const struct scan_limits ample = {.memory_bytes = 64 << 20, .result_bytes = 64 << 20};
static const char *const hosts[HOSTS] = {"a", "b", "c", "d"};
static char names[NAMES][8], small_tables[SMALL_TABLES][16];
static struct entries_value values[VALUES_MAX];
static size_t value_count;
static struct store_rig rigs[STORES];

static void set_up(void)
{
    for (unsigned i = 0; i < NAMES; i++)
        (void)snprintf(names[i], sizeof names[i], "f%u", i);
    for (unsigned i = 0; i < SMALL_TABLES; i++)
        (void)snprintf(small_tables[i], sizeof small_tables[i], "%sm%u", i < 10 ? "" : "other/", i);
    for (unsigned i = 0; i < STORES; i++) {
        store_rig_init(&rigs[i]);
        if (i == TIGHT)
            rigs[i].options.compact_memory = 20000;
        cr_assert_eq(store_rig_open(&rigs[i]), ERR_OK, "%s", err_detail());
    }
}

static void tear_down(void)
{
    for (unsigned i = 0; i < STORES; i++)
        store_rig_fini(&rigs[i]);
}

TestSuite(sparse, .init = set_up, .fini = tear_down);

/* ---- Writing ------------------------------------------------------------------------------- */

static void add(const char *table, const char *host, int64_t time_ns, unsigned field,
                uint64_t number)
{
    static const char *const texts[] = {"", "on", "off", "a longer text"};
    enum field_type type = (enum field_type)(1 + field % 5);
    uint64_t bits = type == FIELD_FLOAT  ? float_to_bits((double)(number % 4000) / 4)
                    : type == FIELD_BOOL ? number % 2
                                         : number % 1000;

    cr_assert_lt(value_count, VALUES_MAX);
    values[value_count++] = (struct entries_value){table, host, time_ns,           names[field],
                                                   type,  bits, texts[number % 4], 0};
}

static void apply(struct store_rig *rig, struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(rig, entry, &outcome), ERR_OK, "%s", err_detail());
}

static void write_block(void)
{
    for (unsigned i = 0; i < STORES; i++) {
        struct buf *entry = (i == OLD ? entries_block : entries_mixed_block)(
            &(struct entries_from){0}, values, value_count);
        bool is_duplicate;

        cr_assert_eq(store_admit(rigs[i].store, entry, 1, &is_duplicate), ERR_OK, "%s",
                     err_detail());
        apply(&rigs[i], entry);
    }
    value_count = 0;
}

static void seal(struct seal_content content)
{
    for (unsigned i = 0; i < STORES; i++) {
        content.upgrades = content.extended = true;
        content.sparse = i != OLD;
        apply(&rigs[i], seal_order_entry(0, rigs[i].log_count, &content));
        cr_assert_eq(store_rig_compact(&rigs[i]), ERR_OK, "%s", err_detail());
    }
}

static void compact(void)
{
    struct compact_rules rules = {.fanout = 2,
                                  .bytes_max = 1 << 30,
                                  .now_ns = INT64_MAX,
                                  .quiet_index = UINT64_MAX,
                                  .extended = true};
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    uint32_t count = 0;

    cr_assert_eq(store_plan_compactions(rigs[NEW].store, &rules, compactions, &count), ERR_OK);
    seal((struct seal_content){.compactions = compactions, .compaction_count = count});
}

/* The table "cpu" has a few frequent fields and many rare ones, "wide" has more than a block takes,
 * and the small tables have one field or two. Times repeat, and are out of order. */
static void draw_block(uint64_t *chance, int64_t from_ns)
{
    unsigned first = (unsigned)seed_below(chance, 3) * 600;

    for (unsigned row = 0; row < 400; row++) {
        const char *host = hosts[seed_below(chance, 2) * seed_below(chance, HOSTS)];
        int64_t time_ns = from_ns + (int64_t)seed_below(chance, 900);
        unsigned kind = (unsigned)seed_below(chance, 4),
                 table = (unsigned)seed_below(chance, SMALL_TABLES);

        if (kind <= 1)
            add("cpu", host, time_ns, (unsigned)seed_below(chance, 5), seed_next(chance));
        for (unsigned i = 0; i < 2 && kind <= 2; i++)
            add(kind <= 1 ? "cpu" : "wide", host, time_ns,
                kind <= 1 ? (unsigned)seed_below(chance, 150)
                          : first + (unsigned)seed_below(chance, 700),
                seed_next(chance));
        for (unsigned i = 0; i <= table % 2 && kind == 3; i++)
            add(small_tables[table], host, time_ns + row * 1000, table % 3 + i, seed_next(chance));
    }
    write_block();
}

static void delete_something(uint64_t *chance, int64_t end_ns)
{
    int64_t first_ns = (int64_t)seed_below(chance, (uint64_t)end_ns);
    const char *host = hosts[seed_below(chance, HOSTS)];
    const char *const tables[] = {"cpu", "wide", small_tables[seed_below(chance, SMALL_TABLES)]};
    uint64_t kind = seed_below(chance, 5), field = seed_below(chance, 12);

    for (unsigned i = 0; i < STORES; i++)
        apply(&rigs[i], kind < 3 ? entries_delete(0, rigs[i].log_count, tables[kind], host,
                                                  first_ns, kind == 2 ? INT64_MAX : first_ns + 500)
                                 : entries_delete_part(&(struct entries_part){
                                       host, names[field], {"", 0}, first_ns, first_ns + 2000}));
}

/* ---- Reading ------------------------------------------------------------------------------- */

/* What a query has returned. */
struct result {
    uint64_t rows, values, hash; /* The hash does not depend on the order of columns. */
};

static enum err take_rows(void *arg, const struct columns *batch)
{
    struct result *result = arg;

    for (const struct column *column = batch->columns; column < batch->columns + batch->count;
         column++) {
        uint64_t name = key_hash(column->name, strlen(column->name));

        for (uint32_t row = 0; row < batch->rows; row++) {
            uint64_t cell[] = {name, result->rows + row, column->values[row]};

            if (!column->present[row])
                continue;
            if (column->type == FIELD_STRING && (cell[2] >>= 32) > 0)
                cell[2] =
                    key_hash(column->text.data + (uint32_t)column->values[row], (size_t)cell[2]);
            result->values += column->kind == COLUMN_FIELD;
            result->hash += key_hash(cell, sizeof cell);
        }
    }
    result->rows += batch->rows;
    return ERR_OK;
}

static struct result run(struct store *store, const struct query *query)
{
    struct snapshot *snapshot = contents_snapshot(store);
    struct aggregate *aggregate = NULL;
    struct result result = {0};
    struct columns columns;

    if (query->agg == QUERY_RAW) {
        cr_assert_eq(scan_rows(snapshot, query, &ample, take_rows, &result), ERR_OK, "%s",
                     err_detail());
    } else {
        cr_assert_eq(aggregate_new(query, 64 << 20, &aggregate), ERR_OK);
        cr_assert_eq(scan_aggregate(snapshot, query, &ample, aggregate), ERR_OK, "%s",
                     err_detail());
        cr_assert_eq(aggregate_finish(aggregate, &columns), ERR_OK, "%s", err_detail());
        (void)take_rows(&result, &columns);
        columns_fini(&columns);
        aggregate_free(aggregate);
    }
    snapshot_free(snapshot);
    return result;
}

/* Returns the number of its values. */
static uint64_t expect_same_result(uint64_t *chance)
{
    const char *const tables[] = {"cpu", "cpu", "wide", small_tables[seed_below(chance, 10)]};
    struct query query = {.database = "db",
                          .table = tables[seed_below(chance, 4)],
                          .from_ns =
                              seed_below(chance, 2) ? INT64_MIN : (int64_t)seed_below(chance, 3000),
                          .to_ns = INT64_MAX,
                          .agg = (uint32_t)seed_below(chance, QUERY_DIGEST)};
    struct result expected, found;

    query.last = query.agg == QUERY_RAW && seed_below(chance, 2) == 0;
    query.every_ns = query.agg == QUERY_RAW ? 0 : (int64_t)seed_below(chance, 2) * 1000;
    for (uint64_t count = seed_below(chance, 4); count > 0; count--) /* Numbers only. */
        query.fields[query.field_count++] = names[count * 5 * seed_below(chance, 2) + count - 1];
    if (seed_below(chance, 2) == 0)
        query.where[query.where_count++] = (struct query_match){.name = "host", .value = "a"};
    expected = run(rigs[OLD].store, &query);
    found = run(rigs[NEW].store, &query);
    cr_assert(found.rows == expected.rows && found.values == expected.values &&
                  found.hash == expected.hash,
              "aggregate %u of %u fields of %s", query.agg, query.field_count, query.table);
    return found.values;
}

static uint64_t digest_of_store(struct store *store)
{
    struct snapshot *snapshot = contents_snapshot(store);
    uint64_t rows, digest = 0;

    cr_assert_eq(scan_digest(snapshot, &ample, &digest, &rows), ERR_OK, "%s", err_detail());
    snapshot_free(snapshot);
    return digest;
}

static void report(void *arg, const struct damage *fault)
{
    (void)arg;
    cr_assert_fail("%s", fault->what);
}

static struct shard_check check_files(const struct store_rig *rig)
{
    struct damage_sink sink = {.report = report};
    struct shard_check found;

    cr_assert_eq(shard_check_run(rig->options.disk, "data", 0, &sink, &found), ERR_OK);
    return found;
}

/* The manifest has the hash of each segment. */
static void expect_same_manifest(const struct store_rig *one, const struct store_rig *other)
{
    size_t size = 0, other_size = 0;
    uint8_t *bytes = mem_disk_get(one->disk, "data/manifest.mrm", &size);
    uint8_t *other_bytes = mem_disk_get(other->disk, "data/manifest.mrm", &other_size);

    cr_assert_eq(size, other_size);
    cr_assert_arr_eq(bytes, other_bytes, size);
    free(bytes);
    free(other_bytes);
}

/* ---- Tests --------------------------------------------------------------------------------- */

Test(sparse, shows_the_same_values_in_either_format)
{
    uint64_t chance = seed_of_run("sparse"), returned = 0;
    struct contents expected, found;

    for (unsigned step = 0; step < 18; step++) {
        draw_block(&chance, step * 250);
        if (step % 6 == 3)
            seal((struct seal_content){0});
        else if (step % 6 == 5)
            delete_something(&chance, step * 250);
        if (step % 9 == 8)
            compact();
        for (int i = 0; i < seed_rounds(4); i++)
            returned += expect_same_result(&chance);
        cr_assert_eq(digest_of_store(rigs[NEW].store), digest_of_store(rigs[OLD].store));
    }
    cr_assert_eq(store_rig_read(&rigs[OLD], &expected), ERR_OK);
    cr_assert_eq(store_rig_read(&rigs[NEW], &found), ERR_OK);
    cr_assert(returned > 100 && found.count > 5000 && contents_equal(&found, &expected));
    cr_assert_eq(check_files(&rigs[NEW]).points, check_files(&rigs[OLD]).points);
    expect_same_manifest(&rigs[NEW], &rigs[TIGHT]);
    contents_fini(&expected);
    contents_fini(&found);
}

/* Only sparse tables and deletes make a seal split mixed sections. */
Test(sparse, mixed_sections_are_sealed_as_those_of_their_tables)
{
    uint64_t chance = seed_of_run("mixed");
    struct contents expected, found;

    for (unsigned block = 0; block < 8; block++) {
        for (unsigned row = 0; row < 300; row++) {
            unsigned table = (unsigned)seed_below(&chance, SMALL_TABLES);
            int64_t time_ns = (int64_t)seed_below(&chance, 400) * (SEAL_WINDOW_DEFAULT_NS / 300);

            /* Some tables have other fields in each block. */
            for (unsigned i = 0; i <= table % 2; i++)
                add(small_tables[table], hosts[row % HOSTS], time_ns,
                    i + (table < 4 ? block % 3 : 0), seed_next(&chance));
        }
        write_block();
    }
    cr_assert_eq(store_rig_read(&rigs[OLD], &expected), ERR_OK);
    for (unsigned i = 0; i < STORES; i++)
        apply(&rigs[i], entries_seal(0, rigs[i].log_count));
    cr_assert_eq(store_rig_read(&rigs[NEW], &found), ERR_OK);
    cr_assert(contents_equal(&found, &expected));
    expect_same_manifest(&rigs[NEW], &rigs[TIGHT]);
    for (unsigned number = 1; number <= 4; number++) {
        size_t size = 0, old_size = 0;
        uint8_t *bytes, *old_bytes;
        char path[32];

        (void)snprintf(path, sizeof path, "data/%08u.mrs", number);
        bytes = mem_disk_get(rigs[NEW].disk, path, &size);
        old_bytes = mem_disk_get(rigs[OLD].disk, path, &old_size);
        cr_assert(size == old_size && memcmp(bytes, old_bytes, size) == 0, "%s", path);
        free(bytes);
        free(old_bytes);
    }
    contents_fini(&expected);
    contents_fini(&found);
}

Test(sparse, a_query_sees_no_field_of_another_table_in_a_mixed_section)
{
    struct query query = {
        .database = "db", .table = "text", .from_ns = INT64_MIN, .to_ns = INT64_MAX};

    add("m0", "a", 1, 0, 1);
    add("text", "a", 1, 4, 1);
    values[1].field = values[0].field;
    add("m1", "a", 1, 0, 1);
    write_block();
    cr_assert_eq(run(rigs[NEW].store, &query).values, 1);
    query.agg = QUERY_COUNT;
    cr_assert_eq(run(rigs[NEW].store, &query).values, 1);
}

/* Ten devices have 500 fields each, and report three of them at a time. */
static void write_devices(uint64_t *chance)
{
    static const char *const devices[] = {"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"};

    for (unsigned device = 0; device < 10; device++) {
        for (unsigned row = 0; row < 1000; row++) {
            for (unsigned i = 0; i < 3; i++) {
                add("plc", devices[device], row * INT64_C(10000000), 0, seed_next(chance));
                values[value_count - 1].field = names[device * 500 + seed_below(chance, 500)];
            }
        }
        write_block();
    }
}

static uint32_t plan_conversions(const struct store *store, bool is_sparse,
                                 struct seal_compaction *ret_compactions)
{
    struct compact_rules rules = {.fanout = 8,
                                  .bytes_max = 1 << 30,
                                  .now_ns = INT64_MAX,
                                  .quiet_index = UINT64_MAX,
                                  .convert_bytes = 2 << 20,
                                  .extended = true,
                                  .sparse = is_sparse};
    uint32_t count = 0;

    cr_assert_eq(store_plan_compactions(store, &rules, ret_compactions, &count), ERR_OK);
    return count;
}

Test(sparse, a_segment_follows_its_values_and_an_old_one_is_converted_once)
{
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    struct seal_content content = {.compactions = compactions,
                                   .compaction_count = 1,
                                   .upgrades = true,
                                   .extended = true,
                                   .sparse = true};
    uint64_t chance = seed_of_run("sparse size"), digest;
    struct shard_check old, new;

    write_devices(&chance);
    for (unsigned row = 0; row < 30000; row++) /* Those of another database are dense. */
        add("other/dense", "a", row, 0, seed_next(&chance));
    for (size_t i = 0; i < value_count; i++)
        values[i].bits = seed_next(&chance);
    write_block();
    seal((struct seal_content){0});
    old = check_files(&rigs[OLD]);
    new = check_files(&rigs[NEW]);
    cr_assert_gt(old.segment_bytes, 100 * old.points);
    cr_assert_lt(new.segment_bytes, 10 * new.points);
    digest = digest_of_store(rigs[OLD].store);
    cr_assert_eq(plan_conversions(rigs[NEW].store, true, compactions), 0);
    cr_assert_eq(plan_conversions(rigs[OLD].store, false, compactions), 0);
    cr_assert_eq(plan_conversions(rigs[OLD].store, true, compactions), 1);
    apply(&rigs[OLD], seal_order_entry(0, rigs[OLD].log_count, &content));
    cr_assert_eq(store_rig_compact(&rigs[OLD]), ERR_OK, "%s", err_detail());
    cr_assert_lt(check_files(&rigs[OLD]).segment_bytes, 10 * old.points);
    cr_assert_eq(digest_of_store(rigs[OLD].store), digest);
    cr_assert_eq(plan_conversions(rigs[OLD].store, true, compactions), 0);
}
