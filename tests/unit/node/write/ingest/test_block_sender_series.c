/*
 * Blocks that the shard rejects because of some of their series.
 */
#include "tests/unit/node/write/ingest/block_sender_rig.h"

/* Reject the oldest block in flight. The shard has the series whose tags have a bit in `known`. */
static void reject_at_limit(unsigned known, int64_t fitting, const char *database)
{
    struct write_request *request = sent[0];
    struct block_view view = view_of(request->entry);
    struct slice key;
    size_t at = 0;

    request->ids = calloc(view.header.fresh, sizeof *request->ids);
    while (block_view_next_key(&view, &at, &key.data, &key.size)) {
        unsigned tag = (unsigned)(key.data[key.size - 1] - 'a');

        request->ids[request->id_count++] = (known >> tag & 1) != 0 ? 70 + tag : BLOCK_ID_NONE;
    }
    request->route.answer.fitting = fitting;
    if (database != NULL) {
        request->route.answer.reason = REASON_DATABASE_FULL;
        request->route.answer.about = key_hash(database, strlen(database));
    }
    respond(0, ERR_LIMIT);
}

Test(block_sender_series, at_a_series_limit_only_rows_of_new_series_are_rejected)
{
    open_sender();
    cr_assert_eq(try_row(0, 5), ERR_OK);
    for (unsigned i = 0; i < 6; i++)
        cr_assert_eq(try_row(1 + i % 3, BLOCK_ID_NONE), ERR_OK);
    flush_later(0);
    reject_at_limit(1 << 2, 0, NULL);
    cr_assert_eq(rejected_tags, 1 << 1 | 1 << 3);
    cr_assert_eq(learnt[2], 72);
    flush_later(0);
    expect_sent(0, 1, 1); /* At once, and with its number. */
    cr_assert_eq(view_of(sent[0]->entry).header.rows, 3);
    respond(0, ERR_OK);
    for (unsigned i = 0; i < request_count; i++) {
        expect_told(i, ERR_OK);
        cr_assert_eq(requests[i].rejected, i > 0 && i % 3 != 2, "request %u", i);
    }
    cr_assert_eq(block_sender_bytes(&sender), block_builder_bytes(sender.builder));
    block_sender_fini(&sender);
}

Test(block_sender_series, new_series_that_fit_stay_and_a_block_may_be_trimmed_again)
{
    open_sender();
    for (unsigned tag = 0; tag < 5; tag++)
        cr_assert_eq(try_row(tag, BLOCK_ID_NONE), ERR_OK);
    flush_later(0);
    reject_at_limit(0, 3, "db");
    flush_later(0);
    cr_assert_eq(view_of(sent[0]->entry).header.fresh, 3);
    reject_at_limit(0, 1, "db"); /* Another writer has taken some of the space. */
    flush_later(0);
    cr_assert_eq(view_of(sent[0]->entry).header.fresh, 1);
    cr_assert_eq(__builtin_popcountll(rejected_tags), 4);
    respond(0, ERR_OK);
    for (unsigned tag = 0; tag < 5; tag++)
        cr_assert_eq(requests[tag].rejected, rejected_tags >> tag & 1);
    block_sender_fini(&sender);
}

Test(block_sender_series, a_full_database_does_not_cost_another_its_new_series)
{
    open_sender();
    cr_assert_eq(try_row(0, BLOCK_ID_NONE), ERR_OK);
    flush_later(0);
    reject_at_limit(0, 0, "other");
    flush_later(0);
    respond(0, ERR_OK);
    expect_told(0, ERR_OK);
    cr_assert_eq(rejected_tags, 0);
    block_sender_fini(&sender);
}

Test(block_sender_series, a_block_of_rejected_rows_alone_is_not_sent_again_and_delays_nobody)
{
    open_sender();
    cr_assert_eq(try_row(0, BLOCK_ID_NONE), ERR_OK);
    flush_later(0);
    add_rows(1);
    reject_at_limit(0, 0, NULL);
    expect_told(0, ERR_OK);
    cr_assert_eq(requests[0].rejected, 1);
    flush_later(0);
    expect_sent(0, 1, 1);
    respond(0, ERR_OK);
    expect_told(1, ERR_OK);
    block_sender_fini(&sender);
}

Test(block_sender_series, an_error_that_may_be_about_another_request_lets_all_retry)
{
    const enum err codes[] = {ERR_LIMIT, ERR_NOT_FOUND, ERR_TYPE_CONFLICT};

    open_sender();
    for (unsigned i = 0; i < sizeof codes / sizeof *codes; i++) {
        cr_assert_eq(try_row(0, BLOCK_ID_NONE), ERR_OK);
        flush_later(100);
        respond(0, codes[i]);
        expect_told(i, ERR_UNAVAILABLE);
    }
    cr_assert_eq(rejected_tags, 0);
    block_sender_fini(&sender);
}

Test(block_sender_series, where_a_row_is_too_old_the_others_are_to_come_again)
{
    open_sender();
    cr_assert_eq(try_row(0, 5), ERR_OK);
    flush_later(0);
    respond(0, ERR_TOO_OLD);
    expect_told(0, ERR_UNAVAILABLE);
    add_rows(1);
    flush_later(100);
    expect_sent(0, 1, 1); /* Its number was not used up. */
    respond(0, ERR_OK);
    block_sender_fini(&sender);
}

/* Send a row of each of the series with tags 1 to 3, whose IDs are 11 to 13. */
static void send_known_rows(void)
{
    for (unsigned tag = 1; tag <= 3; tag++)
        cr_assert_eq(try_row(tag, 10 + tag), ERR_OK);
    flush_later(0);
}

/* Reject the oldest block in flight, since the shard has forgotten the IDs 11 and 13. */
static void reject_forgotten(void)
{
    sent[0]->ids = calloc(2, sizeof *sent[0]->ids);
    sent[0]->ids[0] = 11;
    sent[0]->ids[1] = 13;
    sent[0]->id_count = 2;
    sent[0]->route.answer.reason = REASON_FORGOTTEN;
    respond(0, ERR_NOT_FOUND);
    flush_later(0);
}

static void expect_keys_and_store(void)
{
    struct block_view view;
    struct slice key;
    size_t at = 0;

    expect_sent(0, 1, 1); /* At once, and with its number. */
    view = view_of(sent[0]->entry);
    cr_assert_eq(view.header.rows, 3);
    cr_assert_eq(view.header.known, 1);
    cr_assert_eq(block_view_id(&view, 0), 12);
    for (unsigned tag = 1; tag <= 3; tag += 2) {
        cr_assert(block_view_next_key(&view, &at, &key.data, &key.size));
        cr_assert(slice_equal(key, key_of(tag)));
    }
    respond(0, ERR_OK);
    for (unsigned i = 0; i < 3; i++)
        expect_told(i, ERR_OK);
}

Test(block_sender_series, sends_the_keys_of_forgotten_series_and_tells_no_request)
{
    open_sender();
    send_known_rows();
    reject_forgotten();
    cr_assert_eq(forgotten_tags, 1 << 1 | 1 << 3);
    expect_keys_and_store();
    cr_assert_eq(sender.worker->requests, 0);
    block_sender_fini(&sender);
}

Test(block_sender_series, keeps_a_key_that_leaves_the_cache_until_its_block_is_done)
{
    open_sender();
    send_known_rows();
    evicted_tags = 1 << 3;
    block_sender_keep_key(&sender, 3, key_of(3), sender.round - 1);
    flush_later(0);
    reject_forgotten();
    expect_keys_and_store();
    flush_later(0);
    block_sender_keep_key(&sender, 1, key_of(1), sender.round - 1);
    cr_assert_eq(block_sender_bytes(&sender), block_builder_bytes(sender.builder));
    block_sender_fini(&sender);
}

Test(block_sender_series, lets_requests_retry_if_the_key_of_a_forgotten_series_is_lost)
{
    open_sender();
    send_known_rows();
    evicted_tags = 1 << 3;
    reject_forgotten();
    for (unsigned i = 0; i < 3; i++)
        expect_told(i, ERR_UNAVAILABLE);
    cr_assert_eq(sent_count, 0);
    block_sender_fini(&sender);
}

Test(block_sender_series, never_acknowledges_a_returning_series_that_a_limit_rejects)
{
    open_sender();
    send_known_rows();
    reject_forgotten();
    reject_at_limit(0, 1, NULL);
    for (unsigned i = 0; i < 3; i++)
        expect_told(i, ERR_UNAVAILABLE);
    cr_assert_eq(forgotten_tags, 1 << 1 | 1 << 3, "the retry has keys, and gets exact errors");
    block_sender_fini(&sender);
}

Test(block_sender_series, settles_what_is_left_when_it_ends)
{
    open_sender();
    fill_window();
    add_rows(5);
    while (sent_count > 0)
        respond(0, ERR_BUSY);
    block_sender_fini(&sender);
    for (unsigned i = 0; i < request_count; i++)
        expect_told(i, ERR_CANCELED);
}
