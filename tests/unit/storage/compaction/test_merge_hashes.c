/*
 * During a rolling upgrade, replicas of two releases seal and compact the same rows, and compare
 * the hashes of their segments. The hashes in this file are those that release 0.12.8 computes.
 * They must never change, and so the rows do not depend on $SEED.
 */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "storage/base/cpu.h"
#include "storage/compaction/merge.h"
#include "tests/support/entries.h"
#include "tests/support/mem_disk.h"
#include "tests/support/seed.h"

enum { BLOCKS = 24, PARTS = 3, FIELDS_MAX = 1500, SOURCES_MAX = 64 };

struct load {
    const char *name;
    uint32_t series, block_rows, fields;
    uint32_t delay_max; /* A row is up to this many steps late, so times repeat. */
    int64_t step_ns;
    uint32_t gap_one_in;        /* One value of so many is left out. 0: none is. */
    uint64_t sealed, compacted; /* The expected hashes. */
};

/* Each row has `fields` of so many names. */
struct sparse_load {
    struct load load;
    uint32_t names;
    uint64_t sealed_5, compacted_5; /* The hashes in version 5, which release 0.13.0 computes. */
};

static const struct load loads[] = {
    {"in order", 7, 700, 1, 0, 1000000, 0, 0x9915ef8e6f13dedb, 0x313168f741a50323},
    {"slightly late", 30, 500, 1, 3, 8, 0, 0xd4dc100b9006aec6, 0xb881823d537650a4},
    {"very late", 5, 500, 1, 900, 1000, 0, 0xc9c8f3847b3bb97d, 0x3163c6c654f89198},
    {"late by centuries", 20, 200, 2, 5, INT64_C(1) << 54, 0, 0x58a4b7c567751948,
     0x2fcba256c763ee40},
    {"eleven fields", 5, 251, 11, 0, 1, 0, 0xe29cceab6db88038, 0xf42d5106d15d5b96},
    {"ten late fields", 40, 101, 10, 4, 60000000000, 0, 0x9c2449d6b492f059, 0xeb1b1d5fefcb2e5a},
    {"rare gaps", 9, 300, 3, 2, 1, 5000, 0xa507000a28b6bc6e, 0xc3d1c60bd4296c90},
    {"many gaps", 9, 100, 13, 6, 1, 3, 0x9461def04c1adf18, 0x4e1e9d84863649dd},
    {"wide", 3, 9, 70, 2, 1, 0, 0x3fb66d70d572e448, 0x549992bcafa2bd1d},
    {"buckets", 9000, 900, 1, 2, 1, 0, 0xb84a1981fc878eb0, 0xe31446d1e90ca09a},
    {"buckets of two fields", 6000, 500, 2, 2, 1, 0, 0x25d34c8d8e9b9679, 0x63a08b8cf97881e5},
};

static const struct sparse_load sparse_loads[] = {
    {{"three of 200", 10, 300, 3, 2, 1000, 0, 0x2e2aba2506950d0c, 0x95948a8ec84b5d17},
     200,
     0xe20c96b38f06dfdc,
     0xae4f71a76a9765e0},
    {{"two of 1500", 2, 250, 2, 3, 1, 0, 0x5965676a071751b8, 0xbcd7c910258b023b},
     1500,
     0x7760d70dfca60693,
     0xa3e927aade83659d},
    {{"five of 60", 3, 400, 5, 0, 1, 4, 0xe7bb85d4ea85f779, 0xfd2063bb9fdc9d59},
     60,
     0xda3f7c80cf2cbfe6,
     0x057e969a56ed1508},
};

struct fixture {
    uint32_t names; /* Those of a sparse load; 0: each row has all fields. */
    uint16_t version;
    struct mem_disk *disk;
    struct catalog *catalog;
    struct head head;
};

static uint32_t id_of(struct catalog *catalog, const char *host)
{
    struct key_parts parts;
    char key[256];
    size_t size = entries_key("cpu", host, key);
    uint64_t hash = key_hash(key, size);
    uint32_t id = catalog_find(catalog, key, size, hash);

    if (id != CATALOG_NONE)
        return id;
    cr_assert_eq(key_parse(key, size, &parts), 0);
    cr_assert_eq(catalog_add(catalog, (struct slice){key, size}, parts.table_key_size, hash),
                 ERR_OK);
    catalog_confirm(catalog);
    return catalog_count(catalog) - 1;
}

/* Each field has a kind of values that takes another way through the codec and the index. */
static void draw_value(uint64_t *chance, uint32_t field, struct entries_value *value)
{
    int64_t noise = (int64_t)seed_below(chance, 2001) - 1000;
    const double floats[] = {
        (double)(noise + 5000) / 100,
        (double)(noise - 900) / 1000,
        (double)noise / 3,
        noise == 0 ? -0.0 : (double)noise / 10,
        noise == 1 ? NAN : (double)(noise % 2),
        (double)((INT64_C(1) << 51) - 1000 + noise),
        (double)(noise + 1000 - (INT64_C(1) << 51)) / 100,
        (double)noise / 1e12,
        (double)(noise + INT64_C(225179981368000)) / 10,
        0,
    };

    value->type = field == 10 ? FIELD_INT : field == 11 ? FIELD_BOOL : FIELD_FLOAT;
    value->bits = field == 10   ? (uint64_t)noise
                  : field == 11 ? (uint64_t)(noise > 0)
                                : float_to_bits(floats[field % 10]);
}

static void add_block(struct fixture *fixture, const struct load *load, uint64_t *chance)
{
    struct entries_value *values = calloc(load->block_rows * load->fields, sizeof *values);
    char(*hosts)[16] = calloc(load->block_rows, sizeof *hosts), names[FIELDS_MAX][16];
    uint32_t first = fixture->head.count * load->block_rows, count = 0;
    struct head_block block;
    struct block_view view;
    struct buf *entry;

    for (uint32_t field = 0; field < load->fields || field < fixture->names; field++)
        (void)snprintf(names[field], sizeof names[field], "f%u", field);
    for (uint32_t row = 0; row < load->block_rows; row++) {
        int64_t step = (first + row) / load->series;
        struct entries_value value = {.table = "cpu", .host = hosts[row]};

        (void)snprintf(hosts[row], sizeof hosts[row], "h%u", (first + row) * 7919 % load->series);
        value.id = id_of(fixture->catalog, hosts[row]) + 1;
        value.time_ns = (step - (int64_t)seed_below(chance, load->delay_max + 1)) * load->step_ns;
        for (uint32_t field = 0; field < load->fields; field++) {
            uint32_t name =
                fixture->names > 0 ? (uint32_t)seed_below(chance, fixture->names) : field;

            value.field = names[name];
            draw_value(chance, fixture->names > 0 ? name % 12 : field, &value);
            if (seed_below(chance, load->gap_one_in) != 1)
                values[count++] = value;
        }
    }
    entry = entries_block(&(struct entries_from){0}, values, count);
    cr_assert_eq(block_view(entry->bytes + sizeof(struct entry_header),
                            entry->size - sizeof(struct entry_header), true, &view),
                 ERR_OK);
    block = head_summarize(entry, fixture->head.count + 1, &view, fixture->catalog);
    cr_assert_eq(head_add(&fixture->head, &block), ERR_OK);
    buf_unref(entry);
    free(hosts);
    free(values);
}

/* Merge the blocks, or the groups if there are no blocks. */
static struct segment *merge(const struct fixture *fixture, uint64_t number,
                             const struct head_block *blocks, const struct snapshot_source *groups,
                             uint32_t count, size_t memory)
{
    struct segment_info info = {.number = number, .first_index = 1, .last_index = 99};
    enum column_codec codec = blocks != NULL ? COLUMN_CODEC_GRIDS : COLUMN_CODEC_DICTIONARIES;
    const struct disk *disk = mem_disk_table(fixture->disk);
    struct catalog_view view = catalog_view(fixture->catalog);
    struct segment_writer *writer;
    struct segment *segment;
    enum err err;

    cr_assert_eq(segment_writer_new(disk, "data", 0, &info, fixture->version, codec, &writer),
                 ERR_OK);
    err = blocks != NULL ? merge_blocks(blocks, count, &view, NULL, memory, NULL, writer)
                         : merge_sources(groups, count, &view, NULL, memory, NULL, writer);
    cr_assert_eq(err, ERR_OK, "%s", err_detail());
    cr_assert_eq(segment_writer_finish(writer, &info), ERR_OK, "%s", err_detail());
    segment_writer_free(writer);
    catalog_view_fini(&view);
    cr_assert_eq(segment_open(disk, "data", 0, &info, &segment), ERR_OK, "%s", err_detail());
    return segment;
}

/* Seal the blocks in three parts, and compact those. */
static void expect_hashes(const struct fixture *fixture, const struct load *load, size_t memory)
{
    struct snapshot_source groups[SOURCES_MAX];
    struct segment *parts[PARTS], *whole;
    uint64_t sealed = 0;
    uint32_t count = 0;

    for (uint32_t i = 0; i < PARTS; i++) {
        parts[i] = merge(fixture, i + 1, fixture->head.blocks + i * (BLOCKS / PARTS), NULL,
                         BLOCKS / PARTS, memory);
        sealed = sealed * 31 + segment_info(parts[i])->hash;
        cr_assert_leq(count + segment_groups(parts[i]), SOURCES_MAX);
        for (uint32_t group = 0; group < segment_groups(parts[i]); group++)
            groups[count++] = snapshot_group(parts[i], group);
    }
    whole = merge(fixture, PARTS + 1, NULL, groups, count, memory);
    cr_expect(sealed == load->sealed && segment_info(whole)->hash == load->compacted,
              "%s: 0x%016" PRIx64 ", 0x%016" PRIx64 " with %s and %zu bytes", load->name, sealed,
              segment_info(whole)->hash, cpu_level_name(cpu_level()), memory);
    segment_unref(whole);
    for (uint32_t i = 0; i < PARTS; i++)
        segment_unref(parts[i]);
}

static void expect_load(const struct load *load, uint64_t chance, uint32_t names, uint16_t version)
{
    struct fixture fixture = {.disk = mem_disk_new(), .names = names, .version = version};

    cr_assert_eq(mem_disk_table(fixture.disk)->make_dir(fixture.disk, "data"), ERR_OK);
    cr_assert_eq(catalog_new(&fixture.catalog), ERR_OK);
    while (fixture.head.count < BLOCKS)
        add_block(&fixture, load, &chance);
    for (enum cpu_level level = CPU_SCALAR; level <= cpu_level_max(); level++) {
        cr_assert_eq(cpu_use(cpu_level_name(level)), ERR_OK);
        expect_hashes(&fixture, load, 64 << 20);
    }
    expect_hashes(&fixture, load, 30000);
    head_fini(&fixture.head);
    catalog_free(fixture.catalog);
    mem_disk_free(fixture.disk);
}

Test(merge_hashes, are_those_of_earlier_releases)
{
    for (size_t i = 0; i < sizeof loads / sizeof *loads; i++)
        expect_load(&loads[i], i, 0, SEGMENT_VERSION_GRIDS);
}

Test(merge_hashes, of_sparse_rows_are_those_of_earlier_releases)
{
    for (size_t i = 0; i < sizeof sparse_loads / sizeof *sparse_loads; i++) {
        struct load load = sparse_loads[i].load;

        expect_load(&load, i, sparse_loads[i].names, SEGMENT_VERSION_GRIDS);
        load.sealed = sparse_loads[i].sealed_5;
        load.compacted = sparse_loads[i].compacted_5;
        expect_load(&load, i, sparse_loads[i].names, SEGMENT_VERSION);
    }
}

Test(merge_hashes, of_complete_rows_are_the_same_in_version_5)
{
    for (size_t i = 0; i < sizeof loads / sizeof *loads; i++)
        if (loads[i].gap_one_in == 0 && loads[i].series < 100)
            expect_load(&loads[i], i, 0, SEGMENT_VERSION);
}
