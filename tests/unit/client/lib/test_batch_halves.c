/*
 * A batch is divided down to single rows, and each of them must be the row of its tag.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "client/lib/batch_halves.h"
#include "client/lib/rows.h"
#include "storage/block/block_reader.h"
#include "tests/support/seed.h"

enum { SERIES = 12, ROWS_MAX = 150 };

static struct names *names;
static struct batch_list batches;
static uint32_t series_of[ROWS_MAX];
static int64_t time_of[ROWS_MAX];
static unsigned seen[ROWS_MAX];

static void on_batch(void *ctx, struct batch *batch)
{
    (void)ctx;
    batch_list_add(&batches, batch);
}

static void on_rows(void *ctx)
{
    (void)ctx;
}

/* There are three tables. Some series have IDs, in another order than their numbers. */
static void make_names(uint64_t *seed)
{
    cr_assert_eq(names_new(slice_from_text("d"), 1, &names), ERR_OK);
    for (uint32_t i = 0, number = 0; i < SERIES; i++) {
        char table = (char)('a' + i % 3), value = (char)('a' + i);

        cr_assert_eq(names_series(names, (struct slice){&table, 1},
                                  &(struct tag){{"n", 1}, {&value, 1}}, 1, &number),
                     ERR_OK);
        if (seed_below(seed, 3) > 0)
            names_set_id(names_series_at(names, number), 0, number * 5 % SERIES);
    }
}

/* Row N has the value N. Few series and times make many rows that share both. */
static void make_batch(uint64_t *seed, uint32_t count)
{
    struct rows_options options = {.shards = 1,
                                   .batch_rows = ROWS_MAX,
                                   .bytes_max = SIZE_MAX,
                                   .keep_tags = true,
                                   .on_batch = on_batch,
                                   .on_rows = on_rows};
    uint64_t series_count = 1 + seed_below(seed, SERIES), time_count = 1 + seed_below(seed, 9);
    struct rows *rows;

    cr_assert_eq(rows_new(&options, &rows), ERR_OK);
    for (uint32_t n = 0; n < count; n++) {
        struct line_field fields[] = {{.name = {"n", 1}, .type = FIELD_INT, .bits = n},
                                      {.name = {"s", 1}, .type = FIELD_STRING, .text = {"x", 1}}};

        series_of[n] = (uint32_t)seed_below(seed, series_count);
        time_of[n] = (int64_t)seed_below(seed, time_count) - 4;
        seen[n] = 0;
        cr_assert_eq(rows_add(rows, names_series_at(names, series_of[n]),
                              names_table_of(names, series_of[n]), time_of[n], fields,
                              1 + seed_below(seed, 2), (struct batch_tag){&seen[n], n}),
                     ERR_OK);
    }
    cr_assert_eq(rows_cut_all(rows), ERR_OK);
    rows_free(rows);
}

static void check_only_row(const struct batch *batch)
{
    uint64_t number = batch->tagged[0].number, value = 0;
    struct series *series = names_series_at(names, series_of[number]);
    const char *strings = NULL;
    struct block_view view;
    struct block *block;
    struct slice key;
    int64_t time_ns = 0;
    uint8_t present = 0;
    size_t at = 0;

    cr_assert_eq(block_view(batch->entry->bytes + sizeof(struct entry_header),
                            batch->entry->size - sizeof(struct entry_header), true, &view),
                 ERR_OK);
    cr_assert_eq(view.header.rows, 1);
    cr_assert_eq(block_load(&view, &block), ERR_OK);
    cr_assert_eq(block_read_times(block, 0, &time_ns), ERR_OK);
    cr_assert_eq(block_read_field(block, 0, 0, &present, &value, &strings), ERR_OK);
    block_free(block);
    cr_assert(value == number && time_ns == time_of[number] && batch->tags[0] == &seen[number]);
    if (block_view_next_key(&view, &at, &key.data, &key.size))
        cr_assert(batch->fresh_count == 1 && batch->fresh[0] == series &&
                  slice_equal(key, (struct slice){(const char *)series->key, series->key_size}));
    else
        cr_assert_eq(block_view_id(&view, 0), series_of[number] * 5 % SERIES);
    seen[number]++;
}

static void divide_all(uint64_t *seed)
{
    for (struct batch *batch, *second; (batch = batch_list_take(&batches)) != NULL;) {
        uint32_t rows = batch->rows, points = batch->points;

        /* As after a failover. Each half must still know the series behind its IDs. */
        if (seed_below(seed, 20) == 0)
            cr_assert_eq(batch_drop_ids(batch, 1), ERR_OK, "%s", err_detail());
        if (rows == 1) {
            check_only_row(batch);
            batch_free(batch);
            continue;
        }
        cr_assert_eq(batch_halves_divide(batch, &second), ERR_OK, "%s", err_detail());
        cr_assert(batch->rows == rows / 2 && second->rows == rows - rows / 2);
        cr_assert_eq(batch->points + second->points, points);
        batch_list_add(&batches, batch);
        batch_list_add(&batches, second);
    }
}

Test(batch_halves, each_row_stays_with_its_tag)
{
    uint64_t seed = seed_of_run("batch_halves");

    for (int round = 0; round < 20; round++) {
        uint32_t count = 2 + (uint32_t)seed_below(&seed, ROWS_MAX - 2);

        make_names(&seed);
        make_batch(&seed, count);
        divide_all(&seed);
        for (uint32_t n = 0; n < count; n++)
            cr_assert_eq(seen[n], 1);
        names_free(names);
    }
}
