/*
 * Which rows go into mixed sections, and that the last write of a value wins all the same.
 */
#include "tests/support/seed.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"

enum { TABLES = 24, TIMES = 3, FIELDS = 3 };

static uint64_t found[TABLES][TIMES][FIELDS]; /* By series ID, which is the number of its table. */
static uint32_t mixed_rows, own_rows;

static void take_section(const struct block_view *view, struct block *block, uint32_t at)
{
    static uint32_t places[VALUES_MAX], counts[VALUES_MAX];
    static int64_t times[VALUES_MAX];
    static uint64_t values[VALUES_MAX];
    static uint8_t present[VALUES_MAX];
    const struct block_section *section = block_section(block, at);
    bool is_mixed = at < block_mixed_sections(block);
    const char *text;

    *(is_mixed ? &mixed_rows : &own_rows) += section->rows;
    cr_assert_eq(block_read_runs(block, at, places, counts), ERR_OK);
    cr_assert_eq(block_read_times(block, at, times), ERR_OK);
    for (uint32_t field = 0; field < section->fields; field++) {
        int name = block_field(block, at, field)->name.data[0] - 'a';

        cr_assert_eq(block_read_field(block, at, field, present, values, &text), ERR_OK);
        for (uint32_t run = 0, row = 0; run < section->runs; run++) {
            uint32_t id = block_view_id(view, places[run]);

            cr_assert(is_mixed ||
                      section->table_key[section->table_key_size - 1] == 'A' + (char)id);
            for (uint32_t end = row + counts[run]; row < end; row++)
                if (present[row])
                    found[id][times[row]][name] = values[row];
        }
    }
}

/* End a request, and apply its blocks to `found`. */
static void finish(struct ingest_request *request)
{
    give(request, "", true);
    while (parts_have_writes(&worker.parts)) {
        turn();
        for (; sent_count > 0; answer_block()) {
            const struct buf *entry = sent[0]->entry;
            struct block_view view = block_view_again(entry->bytes + sizeof(struct entry_header),
                                                      entry->size - sizeof(struct entry_header));
            struct block *block;

            cr_assert_eq(block_load(&view, &block), ERR_OK, "%s", err_detail());
            for (uint32_t at = 0; at < block_sections(block); at++)
                take_section(&view, block, at);
            block_free(block);
        }
    }
    cr_assert_eq(result.rejected, 0);
}

static void give_tables(struct ingest_request *request, unsigned tables)
{
    for (unsigned table = 0; table < tables; table++) {
        char line[32];

        (void)snprintf(line, sizeof line, "%c a=0i 0\n", 'A' + table);
        give(request, line, false);
    }
}

/* Let the cache know one series in each of so many tables, with the field "a". */
static void open_with(unsigned tables)
{
    struct ingest_request *request;

    open_ingest();
    answer_at_once = true;
    request = begin(false);
    give_tables(request, tables);
    give(request, "", true);
    settle();
    for (uint32_t at = 0; at < tables; at++)
        ingest->cache.chunks[0].entries[at].id = at;
}

static void expect_mixed(unsigned tables, uint32_t rows)
{
    struct ingest_request *request;

    open_with(tables);
    request = begin(false);
    give_tables(request, tables);
    give_tables(request, tables);
    finish(request);
    cr_assert_eq(result.accepted, 2 * tables);
    cr_assert_eq(mixed_rows, rows);
    cr_assert_eq(own_rows, 2 * tables - rows);
    close_ingest();
}

Test(ingest_run, rows_of_many_tables_with_the_same_fields_are_mixed)
{
    expect_mixed(TABLES, 2 * TABLES);
}

Test(ingest_run, rows_of_a_few_tables_are_not_mixed)
{
    expect_mixed(7, 0);
}

/* Tables gain fields while their rows are in the builders, and rows lack some or reorder them. */
Test(ingest_run, the_last_write_wins_across_sections)
{
    static uint64_t written[TABLES][TIMES][FIELDS];
    uint64_t chance = seed_of_run("mixed rows"), serial = 0;

    open_with(TABLES);
    for (unsigned round = 0; round < 30; round++) {
        struct ingest_request *request = begin(false);
        struct bytes lines = {0};

        for (unsigned row = 0; row < 100; row++) {
            unsigned table = (unsigned)seed_below(&chance, TABLES);
            unsigned time = (unsigned)seed_below(&chance, TIMES);
            unsigned count = 1 + (round * 100 + row + table * 8) / 1100;
            bool is_odd = seed_below(&chance, 20) == 0;
            char text[32] = {(char)('A' + table)};

            bytes_put_text(&lines, text);
            for (unsigned i = 0, end = is_odd ? 1 + row % count : count; i < end; i++) {
                unsigned field = is_odd ? count - 1 - i : i;

                written[table][time][field] = ++serial;
                (void)snprintf(text, sizeof text, "%c%c=%ui", i == 0 ? ' ' : ',', 'a' + field,
                               (unsigned)serial);
                bytes_put_text(&lines, text);
            }
            (void)snprintf(text, sizeof text, " %u\n", time);
            bytes_put_text(&lines, text);
        }
        bytes_put_u8(&lines, 0);
        give(request, (const char *)lines.data, false);
        bytes_fini(&lines);
        finish(request);
        cr_assert_eq(result.accepted, 100);
        cr_assert_arr_eq(found, written, sizeof found, "round %u", round);
    }
    cr_assert(mixed_rows > 1500 && own_rows > 100, "%u and %u rows", mixed_rows, own_rows);
    close_ingest();
}
