/*
 * Rows become batches: the same ones, whether they went through the queue or not.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "client/lib/rows.h"
#include "client/lib/wave.h"
#include "storage/block/block.h"
#include "tests/support/seed.h"

enum { SHARDS = 3, SERIES = 900, TABLES = 300, FIELDS = 300, LINGER_NS = 1000, HOLD_NS = 50000 };

struct writer {
    struct names *names;
    struct rows *rows;
    struct batch_list batches;
    bool ticking;
    bool is_full[SHARDS];
};

static void on_batch(void *ctx, struct batch *batch)
{
    batch_list_add(&((struct writer *)ctx)->batches, batch);
}

static void on_rows(void *ctx)
{
    ((struct writer *)ctx)->ticking = true;
}

static bool has_room(void *ctx, uint32_t shard)
{
    return !((struct writer *)ctx)->is_full[shard];
}

static uint64_t now_ns = UINT64_C(1) << 40;

uint64_t uv_hrtime(void)
{
    return now_ns;
}

static struct batch_hints hints[SHARDS];

/* Every second series has an id. */
static void writer_init(struct writer *writer, uint32_t batch_rows)
{
    struct rows_options options = {.shards = SHARDS,
                                   .batch_rows = batch_rows,
                                   .linger_ns = LINGER_NS,
                                   .bytes_max = SIZE_MAX,
                                   .hints = hints,
                                   .hold_ns = HOLD_NS,
                                   .keep_tags = true,
                                   .on_batch = on_batch,
                                   .on_rows = on_rows,
                                   .has_room = has_room,
                                   .ctx = writer};

    *writer = (struct writer){0};
    cr_assert_eq(names_new((struct slice){"d", 1}, SHARDS, &writer->names), ERR_OK);
    cr_assert_eq(rows_new(&options, &writer->rows), ERR_OK);
    for (uint32_t i = 0, number = 0; i < SERIES; i++) {
        char text[16];
        struct tag tag = {{"n", 1}, {text + 3, 3}};

        snprintf(text, sizeof text, "%03u%03u", i % TABLES, i);
        cr_assert_eq(names_series(writer->names, (struct slice){text, 3}, &tag, 1, &number),
                     ERR_OK);
        cr_assert_eq(names_table_of(writer->names, i), names_table(writer->names, i % TABLES));
        if (i % 2 == 0)
            names_set_id(names_series_at(writer->names, i), 0, i);
    }
}

static void writer_fini(struct writer *writer)
{
    while (writer->batches.count > 0)
        batch_free(batch_list_take(&writer->batches));
    rows_free(writer->rows);
    names_free(writer->names);
}

/* The time of the row is in its first field. */
static enum err put(struct writer *writer, bool queued, uint32_t series,
                    const struct line_field *fields, size_t count)
{
    struct series *named = names_series_at(writer->names, series);
    struct table *table = names_table_of(writer->names, series);
    int64_t time_ns = (int64_t)fields[0].bits;
    struct batch_tag tag = {(void *)(uintptr_t)fields[0].bits, ~fields[0].bits};
    /* The tests vary only the count of fields and the last type. One table has no layouts. */
    uint64_t layout =
        named->table == 1
            ? 0
            : (named->table * (uint64_t)FIELDS + count) * FIELD_TYPE_END + fields[count - 1].type;

    if (!queued)
        return rows_add(writer->rows, named, table, time_ns, fields, count, tag);
    return rows_queue(writer->rows, named, table, time_ns, fields, count, layout, tag);
}

/* Returns the rows of the batches. */
static uint32_t take_same(struct writer *one, struct writer *other)
{
    uint32_t rows = 0;

    cr_assert_eq(one->batches.count, other->batches.count);
    while (one->batches.count > 0) {
        struct batch *a = batch_list_take(&one->batches), *b = batch_list_take(&other->batches);

        cr_assert_eq(a->entry->size, b->entry->size);
        cr_assert_eq(memcmp(a->entry->bytes, b->entry->bytes, a->entry->size), 0);
        cr_assert_eq(memcmp(a->tags, b->tags, a->rows * sizeof *a->tags), 0);
        cr_assert_eq(a->fresh_count, b->fresh_count);
        for (uint32_t i = 0; i < a->fresh_count; i++)
            cr_assert_eq(memcmp(a->fresh[i]->key, b->fresh[i]->key, a->fresh[i]->key_size), 0);
        for (uint32_t i = 0; i < a->rows; i++)
            cr_assert(a->tagged[i].time_ns == b->tagged[i].time_ns &&
                      b->tagged[i].number == ~(uint64_t)b->tagged[i].time_ns);
        rows += a->rows;
        batch_free(a);
        batch_free(b);
    }
    return rows;
}

Test(rows, makes_the_same_batches_as_early_with_the_queue)
{
    static const uint32_t sizes[] = {1, 7, 64, 200};
    static struct line_field fields[FIELDS];
    static char names[FIELDS][8];

    for (uint32_t f = 0; f < FIELDS; f++) {
        snprintf(names[f], sizeof names[f], "%03u", f);
        fields[f] = (struct line_field){.name = {names[f], 3}, .type = FIELD_INT, .bits = f};
    }
    for (size_t s = 0; s < sizeof sizes / sizeof *sizes; s++) {
        struct writer both[2];
        uint32_t rows = 0;

        writer_init(&both[0], sizes[s]);
        writer_init(&both[1], sizes[s]);
        for (uint32_t row = 1; row <= 3000; row++) {
            size_t count = row % 149 == 0 ? row / 10 : 1 + row % 3;

            fields[0].bits = row;
            for (int w = 0; w < 2; w++) {
                cr_assert_eq(
                    put(&both[w], w && row % 211 != 0, row * (row + 1) / 2 % SERIES, fields, count),
                    ERR_OK);
                cr_assert(both[w].ticking);
                if (row % 997 == 0)
                    both[w].ticking = rows_linger(both[w].rows, UINT64_MAX);
                if (row % 701 == 0 || row == 3000)
                    cr_assert_eq(rows_cut_all(both[w].rows), ERR_OK);
            }
            rows += take_same(&both[0], &both[1]);
        }
        cr_assert_eq(rows, 3000);
        writer_fini(&both[0]);
        writer_fini(&both[1]);
    }
}

/* Queued rows that resemble the previous one take a shortcut, which the others must not take. */
Test(rows, makes_the_same_batches_of_rows_that_are_mostly_alike)
{
    uint64_t state = seed_of_run("rows");
    struct line_field fields[] = {{.name = {"a", 1}, .type = FIELD_INT},
                                  {.name = {"b", 1}, .type = FIELD_INT}};

    for (int turn = 0; turn < 12; turn++) {
        uint32_t batch_rows = 1 + (uint32_t)seed_below(&state, 700), table = 0;
        struct writer both[2];

        writer_init(&both[0], batch_rows);
        writer_init(&both[1], batch_rows);
        for (uint32_t row = 0; row < 4000; row++) {
            size_t count = seed_below(&state, 200) == 0 ? 1 : 2;
            uint32_t series;

            if (seed_below(&state, 30u << turn % 6) == 0)
                table = (uint32_t)seed_below(&state, 4);
            series = table + TABLES * (uint32_t)seed_below(&state, SERIES / TABLES);
            fields[0].bits = seed_below(&state, 1000);
            fields[1].type = seed_below(&state, 1500) == 0 ? FIELD_UINT : FIELD_INT;
            for (int w = 0; w < 2; w++)
                cr_assert_eq(put(&both[w], w == 1, series, fields, count), ERR_OK);
        }
        for (int w = 0; w < 2; w++)
            cr_assert_eq(rows_cut_all(both[w].rows), ERR_OK);
        cr_assert_eq(take_same(&both[0], &both[1]), 4000);
        writer_fini(&both[0]);
        writer_fini(&both[1]);
    }
}

Test(rows, lets_a_row_linger_that_came_after_the_tick_began)
{
    struct line_field field = {.name = {"v", 1}, .type = FIELD_INT};
    struct writer writer;

    writer_init(&writer, 100);
    cr_assert_eq(put(&writer, true, 0, &field, 1), ERR_OK);
    cr_assert(rows_linger(writer.rows, 0));
    cr_assert_eq(writer.batches.count, 0);
    writer_fini(&writer);
}

Test(rows, of_a_full_shard_gather_in_one_batch_until_it_drains_or_they_are_overdue)
{
    for (int turn = 0; turn < 4; turn++) {
        struct line_field field = {.name = {"v", 1}, .type = FIELD_INT};
        bool queued = turn % 2 == 1, drains = turn / 2 == 1;
        uint64_t overdue_ns = now_ns + LINGER_NS + HOLD_NS;
        uint32_t shard, other = 1;
        struct writer writer;

        writer_init(&writer, 100);
        shard = names_series_at(writer.names, 0)->shard;
        while (names_series_at(writer.names, other)->shard == shard)
            other++;
        writer.is_full[shard] = true;
        cr_assert_eq(put(&writer, queued, other, &field, 1), ERR_OK);
        for (int row = 0; row < 10; row++) {
            cr_assert_eq(put(&writer, queued, 0, &field, 1), ERR_OK);
            cr_assert(rows_linger(writer.rows, now_ns += LINGER_NS));
            cr_assert_eq(writer.batches.count, 1, "only the other shard's row has left");
        }
        cr_assert(rows_linger(writer.rows, overdue_ns - 1));
        writer.is_full[shard] = !drains;
        cr_assert_not(rows_linger(writer.rows, drains ? overdue_ns - 1 : overdue_ns));
        cr_assert(writer.batches.count == 2 && writer.batches.last->rows == 10);
        writer_fini(&writer);
    }
}

Test(rows, that_fill_a_batch_or_are_flushed_are_not_held)
{
    struct line_field field = {.name = {"v", 1}, .type = FIELD_INT};
    struct writer writer;

    writer_init(&writer, 10);
    writer.is_full[names_series_at(writer.names, 0)->shard] = true;
    for (int row = 0; row < 11; row++)
        cr_assert_eq(put(&writer, true, 0, &field, 1), ERR_OK);
    cr_assert_eq(writer.batches.count, 1);
    cr_assert_eq(rows_cut_all(writer.rows), ERR_OK);
    cr_assert_eq(writer.batches.count, 2);
    writer_fini(&writer);
}

Test(rows, takes_a_row_whatever_those_before_have_left_in_its_block)
{
    enum { LONG = 6 << 20 };
    char *text = calloc(1, LONG);
    struct line_field field = {.name = {"v", 1}, .type = FIELD_INT};
    struct line_field large[] = {{.name = {"a", 1}, .type = FIELD_STRING, .text = {text, LONG}},
                                 {.name = {"b", 1}, .type = FIELD_STRING, .text = {text, LONG}},
                                 {.name = {"c", 1}, .type = FIELD_STRING, .text = {text, LONG}}};
    struct writer writer;

    writer_init(&writer, 100);
    cr_assert_eq(put(&writer, false, 0, large, 3), ERR_TOO_LARGE);
    cr_assert_eq(put(&writer, true, 0, &field, 1), ERR_OK);
    field.type = FIELD_FLOAT;
    cr_assert_eq(put(&writer, true, 0, &field, 1), ERR_OK);
    cr_assert_eq(rows_cut_all(writer.rows), ERR_OK);
    cr_assert_eq(writer.batches.count, 2);
    writer_fini(&writer);
    free(text);
}

Test(rows, ends_a_batch_early_enough_for_all_its_ids_to_be_replaced_by_keys)
{
    enum { COUNT = 1500, VALUE_SIZE = 8000 };
    static char value[VALUE_SIZE];
    static uint32_t ids[COUNT];
    struct line_field field = {.name = {"f", 1}, .type = FIELD_INT};
    struct writer writer;
    struct batch *batch;
    uint32_t rows = 0;

    writer_init(&writer, BLOCK_ROWS_MAX);
    for (uint32_t i = 0, number = 0; rows < COUNT; i++) {
        struct tag tag = {{"n", 1}, {memset(value, 'v', VALUE_SIZE), VALUE_SIZE}};
        struct series *series;

        value[snprintf(value, VALUE_SIZE, "%u", i)] = 'v';
        cr_assert_eq(names_series(writer.names, (struct slice){"t", 1}, &tag, 1, &number), ERR_OK);
        series = names_series_at(writer.names, number);
        if (series->shard != 0)
            continue;
        names_set_id(series, 0, ids[rows] = rows);
        cr_assert_eq(rows_queue(writer.rows, series, names_table_of(writer.names, number), rows++,
                                &field, 1, 0, (struct batch_tag){0}),
                     ERR_OK);
    }
    cr_assert_eq(rows_cut_all(writer.rows), ERR_OK);
    for (rows = 0; (batch = batch_list_take(&writer.batches)) != NULL; batch_free(batch)) {
        cr_assert_eq(batch_replace_ids(batch, ids + rows, batch->rows), ERR_OK, "%s", err_detail());
        cr_assert_eq(batch->fresh_count, batch->rows);
        cr_assert_eq(batch->fresh[0]->id, BLOCK_ID_NONE);
        rows += batch->rows;
    }
    cr_assert_eq(rows, COUNT);
    rows_free(writer.rows);
    names_free(writer.names);
}

Test(rows, can_wait_only_while_earlier_rows_of_their_shard_are_in_flight)
{
    for (int queued = 0; queued < 2; queued++) {
        struct line_field field = {.name = {"a", 1}, .type = FIELD_INT};
        uint32_t shard, other = 1;
        struct writer writer;

        writer_init(&writer, 4096);
        rows_send_in_waves(writer.rows);
        shard = names_series_at(writer.names, 0)->shard;
        while (names_series_at(writer.names, other)->shard == shard)
            other++;
        for (int row = 0; row < 10; row++)
            cr_assert_eq(put(&writer, queued, 0, &field, 1), ERR_OK);
        cr_assert_eq(writer.batches.count, 1);
        cr_assert_eq(writer.batches.last->rows, 1);
        cr_assert_eq(put(&writer, queued, other, &field, 1), ERR_OK);
        cr_assert_eq(writer.batches.count, 2);
        cr_assert_eq(put(&writer, queued, 0, &field, 1), ERR_OK);
        rows_completed(writer.rows, shard, 1);
        cr_assert_eq(writer.batches.count, 3);
        cr_assert_eq(writer.batches.last->rows, 10);

        /* A batch may complete in parts. */
        cr_assert_eq(put(&writer, queued, 0, &field, 1), ERR_OK);
        rows_completed(writer.rows, shard, 4);
        cr_assert_eq(writer.batches.count, 3);
        rows_completed(writer.rows, shard, 6);
        cr_assert_eq(writer.batches.count, 4);
        writer_fini(&writer);
    }
}

static void complete_all(struct writer *writer)
{
    for (struct batch *batch; (batch = batch_list_take(&writer->batches)); batch_free(batch))
        rows_completed(writer->rows, batch->shard, batch->rows);
}

Test(rows, of_a_busy_caller_leave_together_and_a_lone_one_at_once_afterward)
{
    for (int queued = 0; queued < 2; queued++) {
        struct line_field field = {.name = {"a", 1}, .type = FIELD_INT};
        struct writer writer;
        uint32_t row = 0;

        writer_init(&writer, 4096);
        rows_send_in_waves(writer.rows);
        for (; row < WAVE_BUSY_ROWS - 1; row++)
            cr_assert_eq(put(&writer, queued, row % SERIES, &field, 1), ERR_OK);
        cr_assert_eq(writer.batches.count, SHARDS); /* The first row of each. */
        cr_assert_eq(put(&writer, queued, 0, &field, 1), ERR_OK);
        cr_assert_eq(writer.batches.count, 2 * SHARDS);

        /* While the wave is in flight, the result of a whole shard releases no row. */
        for (row = 0; row < SERIES; row++)
            cr_assert_eq(put(&writer, queued, row, &field, 1), ERR_OK);
        rows_completed(writer.rows, writer.batches.last->shard, writer.batches.last->rows + 1);
        cr_assert_eq(writer.batches.count, 2 * SHARDS);
        for (struct batch *batch = writer.batches.first; batch; batch = batch->next)
            batch->rows = batch->shard == writer.batches.last->shard ? 0 : batch->rows;

        /* A pause releases them, long before the linger time. */
        cr_assert(rows_linger(writer.rows, 0));
        cr_assert_eq(writer.batches.count, 2 * SHARDS);
        cr_assert(rows_linger(writer.rows, WAVE_PAUSE_NS));
        cr_assert_eq(writer.batches.count, 2 * SHARDS + 1);

        complete_all(&writer);
        cr_assert_not(rows_linger(writer.rows, WAVE_PAUSE_NS));
        cr_assert_eq(put(&writer, queued, 0, &field, 1), ERR_OK);
        cr_assert_eq(writer.batches.count, 1);
        writer_fini(&writer);
    }
}

/* A new site has given ID 0 to another series, while a batch with the old ID 0 was collected. */
Test(rows, that_wait_for_a_result_leave_when_the_holder_of_the_lock_releases_it)
{
    struct line_field field = {.name = {"v", 1}, .type = FIELD_INT};
    struct writer writer;

    writer_init(&writer, 100);
    rows_send_in_waves(writer.rows);
    rows_set_locked(writer.rows, true);
    rows_lock(writer.rows);
    cr_assert_eq(put(&writer, true, 0, &field, 1), ERR_OK);
    cr_assert_eq(put(&writer, true, 0, &field, 1), ERR_OK);
    rows_completed(writer.rows, names_series_at(writer.names, 0)->shard, 1);
    cr_assert_eq(writer.batches.count, 1);
    rows_unlock(writer.rows);
    cr_assert_eq(writer.batches.count, 2);
    writer_fini(&writer);
}

Test(rows, a_batch_has_the_ids_of_one_generation)
{
    struct line_field field = {.name = {"v", 1}, .type = FIELD_INT};
    struct series *series[2];
    struct writer writer;
    uint32_t other = 1;

    writer_init(&writer, 100);
    series[0] = names_series_at(writer.names, 0);
    while (names_series_at(writer.names, other)->shard != series[0]->shard)
        other++;
    series[1] = names_series_at(writer.names, other);
    for (uint32_t generation = 0; generation < 2; generation++) {
        struct batch *batch;

        for (int i = 0; i < 2; i++) {
            cr_assert_eq(rows_add(writer.rows, series[i],
                                  names_table(writer.names, series[i]->table), 1, &field, 1,
                                  (struct batch_tag){0}),
                         ERR_OK);
            hints[series[0]->shard].generation = 1;
            names_set_id(series[1], 1, 0);
        }
        cr_assert_eq(rows_cut_all(writer.rows), ERR_OK);
        batch = batch_list_take(&writer.batches);
        cr_assert_eq(batch->generation, generation);
        cr_assert_eq(batch->fresh_count, 1);
        cr_assert_eq(batch->fresh[0], series[1 - generation]);
        cr_assert_eq(batch_drop_ids(batch, 2), ERR_OK);
        cr_assert_eq(batch->fresh_count, 2);
        cr_assert_eq(batch->rows, 2);
        batch_free(batch);
        names_set_id(series[0], 0, 0);
        names_set_id(series[1], 1, 0);
    }
    writer_fini(&writer);
}

enum { TIMES = 8, SOME_SERIES = 30 };

/* Check that rows of one series and time come in the order of their numbers, and count them. */
static uint32_t take_in_order(struct writer *writer, uint64_t last[SOME_SERIES][TIMES],
                              uint32_t *suspects)
{
    uint32_t rows = 0;

    for (struct batch *batch; (batch = batch_list_take(&writer->batches)); batch_free(batch)) {
        for (const struct batch_row *row = batch->tagged; row < batch->tagged + batch->rows;
             row++) {
            uint64_t *before = &last[row->series - names_series_at(writer->names, 0)][row->time_ns];

            cr_assert_gt(row->number, *before);
            *before = row->number;
        }
        rows += batch->rows;
        *suspects += batch->is_suspect ? batch->rows : 0;
    }
    return rows;
}

Test(rows, of_one_series_and_time_keep_their_order_however_the_hints_change)
{
    enum { ROWS = 100000 };
    static uint64_t last[SOME_SERIES][TIMES];
    struct line_field field = {.name = {"v", 1}, .type = FIELD_INT};
    uint64_t seed = seed_of_run("rows");
    uint32_t rows = 0, suspects = 0;
    struct writer writer;

    writer_init(&writer, 20);
    for (uint64_t number = 1; number <= ROWS; number++) {
        uint32_t at = (uint32_t)seed_below(&seed, SOME_SERIES);
        struct series *series = names_series_at(writer.names, at);

        if (seed_below(&seed, 10) == 0) {
            hints[series->shard].cutoff_ns = (int64_t)seed_below(&seed, TIMES / 2);
            hints[series->shard].is_full = seed_below(&seed, 2) == 0;
            names_set_id(series, 0, seed_below(&seed, 4) == 0 ? BLOCK_ID_NONE : at);
        }
        cr_assert_eq(rows_queue(writer.rows, series, names_table_of(writer.names, at),
                                (int64_t)seed_below(&seed, TIMES), &field, 1, 0,
                                (struct batch_tag){.number = number}),
                     ERR_OK);
        if (number == ROWS || seed_below(&seed, 300) == 0)
            cr_assert_eq(rows_cut_all(writer.rows), ERR_OK);
        rows += take_in_order(&writer, last, &suspects);
    }
    cr_assert_eq(rows, ROWS);
    cr_assert(suspects > ROWS / 10 && suspects < ROWS / 2, "%u", suspects);
    writer_fini(&writer);
}
