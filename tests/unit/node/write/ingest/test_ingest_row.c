/*
 * The typed row interface, through the smallest decoder that works: each input byte is the value of
 * one row, and also names its table. No text is involved.
 */
#include "tests/unit/node/write/ingest/ingest_fake.h"

enum { AS_FLOAT = 100 }; /* From this value on, the row has the wrong type. */

static const char *const tables[] = {"a", "b", "c"};

static void fill(struct line *row, uint8_t value)
{
    row->head = row->table = (struct slice){tables[value % 3], 1};
    row->tag_count = 0;
    row->field_count = 1;
    row->fields[0] = (struct line_field){
        .name = {"v", 1}, .type = value >= AS_FLOAT ? FIELD_FLOAT : FIELD_INT, .bits = value};
    row->has_time = true;
    row->time_ns = value;
}

static void declare_ahead(struct ingest_request *request, size_t from)
{
    struct ingest_ahead ahead;
    bool wanted = ingest_ahead_begin(request, &ahead);

    for (size_t at = from; wanted && at < request->input.size; at++) {
        fill(request->row, request->input.data[at]);
        wanted = ingest_ahead_row(request, &ahead, request->row);
    }
}

static void resume(struct ingest_request *request)
{
    size_t at = request->state.now == INGEST_FAILED ? request->input.size : 0;

    ingest_begin_rows(request);
    for (; at < request->input.size; at++) {
        uint8_t value = request->input.data[at];
        enum err err;

        fill(request->row, value);
        err = ingest_put(request, request->row, NULL, value);
        if (err == ERR_END) {
            declare_ahead(request, at + 1);
            break;
        }
        if (err != ERR_OK)
            ingest_reject(request, value, err, err_detail(), request->row->table, 1);
    }
    ingest_consume(request, at);
}

static void input(struct ingest_request *request, struct slice piece, bool last)
{
    if (ingest_admit(request, piece.size, last))
        ingest_keep(request, piece);
}

static void release(struct ingest_request *request)
{
    ingest_hold(request, 0);
}

static struct ingest_request *put_values(const char *values, size_t count)
{
    static const struct ingest_decoder decoder = {
        .size = sizeof(struct ingest_request), .input = input, .resume = resume, .close = release};
    struct ingest_options options = {.database = "db"};
    struct ingest_request *request = NULL;

    cr_assert_eq(ingest_begin(ingest, &decoder, &options, done_cb, NULL, &request), ERR_OK);
    ingest_input(request, values, count, true);
    return request;
}

Test(ingest_row, typed_rows_are_stored_once_and_their_tables_declared_together)
{
    open_ingest();
    know(&(struct schema_database){.retention_ns = 0});
    (void)put_values((const char[]){0, 1, 2, 3, 4, 5}, 6);
    cr_assert_eq(asked_count, 3);
    settle();
    cr_assert_eq(ask_total, 3);
    cr_assert_eq(result.accepted, 6);
    expect_stored(0, 6);
    close_ingest();
}

Test(ingest_row, errors_are_listed_by_the_numbers_of_their_rows)
{
    open_ingest();
    (void)put_values((const char[]){0, AS_FLOAT + 5, 1, AS_FLOAT + 2, 2}, 5);
    settle();
    cr_assert_eq(result.rejected, 2);
    cr_assert_eq(errors[0].line, AS_FLOAT + 2);
    cr_assert_eq(errors[1].line, AS_FLOAT + 5);
    cr_assert_eq(errors[0].code, ERR_TYPE_CONFLICT);
    cr_assert_str_eq(errors[0].original, "a");
    expect_stored(0, 3);
    close_ingest();
}

Test(ingest_row, an_abandoned_request_releases_its_input_and_what_it_holds)
{
    struct ingest_request *request;

    open_ingest();
    request = put_values((const char[]){0, 1}, 2);
    ingest_hold(request, 1000);
    cr_assert_eq(ingest->carried, 1002);
    ingest_abandon(request);
    settle();
    cr_assert_eq(ingest->carried, 0);
    cr_assert_eq(done_count, 0);
    expect_stored(0, 0);
    close_ingest();
}

Test(ingest_row, a_block_ends_when_the_cache_that_has_its_field_names_is_emptied)
{
    struct ingest_request *request;
    uint32_t rows = 0;

    open_ingest();
    answer_at_once = true;
    request = begin(false);
    give(request, "t v=0i,w=0i 0\n", false);
    turn();
    give(request, "t v=1i 1\nt v=2i 2\n", false);
    worker.schema.forgets++;
    give(request, "t w=3i 3\nt w=4i 4\n", true); /* The name may now be where "v" was. */
    for (uint32_t i = 0; i < SHARDS; i++)
        rows += block_builder_rows(ingest->senders[i].builder);
    cr_assert_eq(rows, 2);
    settle();
    cr_assert_eq(result.accepted, 5);
    for (unsigned value = 0; value < 5; value++)
        cr_assert_eq(stored[value], value < 3);
    close_ingest();
}

Test(ingest_row, the_last_value_of_a_field_counts_in_any_order_of_fields)
{
    open_ingest();
    give(begin(false),
         "t a=1,v=0i,s=\"x\" 0\n"
         "t a=1,v=1i,s=\"x\" 1\n"
         "t a=1,v=99i,v=2i 2\n"
         "t v=3i,a=1 3\n"
         "t a=1,v=99i,s=\"x\",v=4i 4\n"
         "t s=\"x\",v=5i 5\n"
         "t a=1,v=99.5 6\n",
         true);
    settle();
    cr_assert_eq(result.rejected, 1);
    cr_assert_eq(errors[0].code, ERR_TYPE_CONFLICT);
    expect_stored(0, 6);
    close_ingest();
}

Test(ingest_row, a_series_is_in_its_block_once_however_its_tags_are_written)
{
    uint32_t series = 0;

    open_ingest();
    answer_at_once = true;
    give(begin(false), "t,a=1,b=2 v=0i 0\nt,b=2,a=1 v=1i 1\nt,a=1,b=2 v=2i 2\n", true);
    turn();
    cr_assert_eq(ingest->cache.count, 2);
    cr_assert_eq(sent_count, 1);
    memcpy(&series,
           sent[0]->entry->bytes + sizeof(struct entry_header) +
               offsetof(struct block_header, fresh),
           sizeof series);
    cr_assert_eq(series, 1);
    settle();
    expect_stored(0, 3);
    close_ingest();
}

Test(ingest_row, a_block_ends_when_one_of_its_series_is_evicted)
{
    struct ingest_request *request;
    uint32_t rows = 0, count = 2;

    open_ingest();
    answer_at_once = true;
    request = begin(false);
    give(request, "t v=0i 0\n", false);
    turn();
    give(request, "t v=1i 1\n", false);
    cr_assert(series_cache_limit(&ingest->cache, 0));
    for (; ingest->cache.overflows == 0; count++) {
        char line[64];

        (void)snprintf(line, sizeof line, "t,k=%u v=%ui %u\n", count, count, count);
        give(request, line, false);
    }
    for (uint32_t i = 0; i < SHARDS; i++)
        rows += block_builder_rows(ingest->senders[i].builder);
    cr_assert_eq(rows, 1, "otherwise the next row of an evicted series would list it twice");
    give(request, "", true);
    settle();
    expect_stored(0, count);
    close_ingest();
}

/* Give one row to each of 100 series in each of the tables "a" and "b", in runs of ten. */
static void give_round(struct ingest_request *request, unsigned round)
{
    for (unsigned i = 0; i < 200; i++) {
        char line[64];

        (void)snprintf(line, sizeof line, "%c,k=%u v=%ui,w=1 %u\n", "ab"[i / 10 % 2], i,
                       round * 200 + i, round);
        give(request, line, false);
    }
}

Test(ingest_row, similar_rows_of_known_series_keep_their_series_and_table)
{
    struct ingest_request *request;
    uint32_t known = 0;

    open_ingest();
    answer_at_once = true;
    request = begin(false);
    give_round(request, 0);
    give(request, "", true);
    settle();
    for (uint32_t at = 0; at < ingest->cache.count; at++)
        ingest->cache.chunks[0].entries[at].id = at / 10 % 2 * 1000 + at;
    request = begin(false);
    give_round(request, 1);
    give_round(request, 2);
    give(request, "", true);
    turn();
    for (unsigned i = 0; i < sent_count; i++) {
        const struct buf *entry = sent[i]->entry;
        struct block_view view;
        struct block *block;
        uint32_t in_a = 0;

        cr_assert_eq(block_view(entry->bytes + sizeof(struct entry_header),
                                entry->size - sizeof(struct entry_header), true, &view),
                     ERR_OK);
        cr_assert_eq(block_load(&view, &block), ERR_OK);
        for (uint32_t place = 0; place < view.header.known; place++)
            in_a += block_view_id(&view, place) < 1000;
        cr_assert_eq(block_section(block, 0)->rows, 2 * in_a);
        cr_assert_eq(view.header.rows, 2 * view.header.known);
        known += view.header.known;
        block_free(block);
    }
    cr_assert_eq(known, 200);
    settle();
    expect_stored(0, 600);
    close_ingest();
}
