/*
 * A feed on one shard, which is faked below changes_reader.h and mark_call.h. Each row is a series
 * of its own, whose id is the row's log index, and a page has one row.
 */
#include "client/millrace_changes.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/lib/changes/changes_reader.h"
#include "client/lib/client.h"
#include "client/lib/client_policy.h"
#include "client/lib/mark_call.h"
#include "client/lib/query.h"
#include "storage/snapshot/marks.h"

static char database[] = "db";
static struct io io;
static struct millrace m = {.io = &io, .database = database};
static struct millrace_feed *feed;
static struct marks marks;
static uint32_t rows, delivered, stop_at, saves;
static bool loses_response;
static bool is_interrupted; /* The next call finds that all connections were lost. */

static void tear_down(void)
{
    millrace_changes_close(feed);
    marks_fini(&marks);
}

TestSuite(changes_feed, .fini = tear_down);

uint32_t io_shards(struct io *of)
{
    (void)of;
    return 1;
}

enum millrace_code client_fail(struct millrace *client, enum err err)
{
    (void)client;
    return (enum millrace_code)err;
}

enum err client_policy_resolve(struct millrace *client, const char *name,
                               struct policy_storage *ret_storage)
{
    (void)client;
    cr_assert(policy_join(slice_from_text(name), slice_from_text(""), ret_storage));
    return ERR_OK;
}

enum err query_make(struct millrace *client, const struct millrace_query *from,
                    struct query **ret_query)
{
    *ret_query = calloc(1, sizeof **ret_query);
    cr_assert_not_null(*ret_query);
    **ret_query = (struct query){.database = client->database, .table = from->table, .to_ns = 1};
    return ERR_OK;
}

enum err query_check(struct millrace *client, const struct millrace_query *from)
{
    (void)client;
    cr_assert_eq(from->where_count, 0);
    return ERR_OK;
}

static bool breaks(struct continuity *continuity)
{
    continuity->is_broken |= is_interrupted;
    is_interrupted = false;
    return continuity->is_broken;
}

enum err changes_reader_tables(struct millrace *client, const struct changes_range *range,
                               struct changes_tables *tables)
{
    static struct changes_table pump = {.name = "pump", .values = 7};

    (void)client;
    if (breaks(range->continuity))
        return ERR_UNAVAILABLE;
    *tables = (struct changes_tables){&pump, range->since < rows, .state.applied_index = rows};
    return ERR_OK;
}

void changes_reader_fini(struct changes_tables *tables)
{
    (void)tables;
}

enum err changes_reader_page(struct millrace *client, const struct changes_range *range,
                             const struct changes_page *page, struct query_place *place)
{
    uint32_t row = place->series > range->since ? place->series : (uint32_t)range->since + 1;

    (void)client;
    if (breaks(range->continuity))
        return ERR_UNAVAILABLE;
    if (row == stop_at)
        return ERR_TIMEOUT;
    cr_assert_eq(page->on_part(page->ctx, &(struct millrace_result){.row_count = row}), 0);
    place->series = row < range->upto ? row + 1 : QUERY_PLACE_END;
    return ERR_OK;
}

enum err mark_call_within(struct millrace *client, struct continuity *continuity,
                          const struct mark_request *request, struct mark_reply *reply)
{
    enum marks_verdict verdict = MARKS_SAME;
    const struct marks_item *item;

    (void)client;
    if (breaks(continuity))
        return ERR_UNAVAILABLE;
    if (request->op == MARK_SET)
        verdict = marks_check_request(&marks, request, rows);
    if (verdict == MARKS_CHANGE)
        cr_assert_eq(marks_change(&marks, request, ++saves, 0), ERR_OK);
    if (request->op == MARK_SET && loses_response)
        return ERR_TIMEOUT;
    item = marks_find(&marks, &request->mark.key);
    reply->mark = item != NULL ? item->mark : mark_initial(request->mark.key);
    reply->response.conflict = verdict == MARKS_CONFLICT;
    return reply->response.conflict ? ERR_SEQUENCE : ERR_OK;
}

void mark_call_fini(struct mark_reply *reply)
{
    (void)reply;
}

static int take_rows(void *ctx, const char *table, const struct millrace_result *part)
{
    (void)ctx, (void)table;
    delivered = 10 * delivered + part->row_count;
    return 0;
}

/* Returns the rows that one call delivers, as the digits of a number. */
static uint32_t next(enum millrace_code code)
{
    delivered = 0;
    cr_assert_eq(millrace_changes(feed, take_rows, NULL), code);
    return delivered;
}

static enum millrace_code reopen(const char *table, bool from_now)
{
    struct millrace_feed_options options = {
        .size = sizeof options, .name = "billing", .table = table, .from_now = from_now};

    millrace_changes_close(feed);
    feed = NULL;
    return millrace_changes_open(&m, &options, &feed);
}

Test(changes_feed, resumes_at_the_last_commit_even_within_a_pass)
{
    rows = 1;
    cr_assert_eq(reopen(NULL, true), MILLRACE_OK);
    rows = 5;
    stop_at = 4;
    cr_assert_eq(next(MILLRACE_TIMEOUT), 23);
    cr_assert_eq(millrace_changes_commit(feed), MILLRACE_OK);
    stop_at = 0;
    cr_assert_eq(next(MILLRACE_OK), 45);
    rows = 6;
    cr_assert_eq(reopen(NULL, true), MILLRACE_OK);
    cr_assert_eq(next(MILLRACE_OK), 45);
    cr_assert_eq(next(MILLRACE_END), 6);
    cr_assert_eq(reopen("pump", false), MILLRACE_INVALID);
}

Test(changes_feed, a_commit_whose_response_was_lost_is_no_conflict)
{
    rows = 1;
    cr_assert_eq(reopen(NULL, false), MILLRACE_OK);
    cr_assert_eq(next(MILLRACE_END), 1);
    loses_response = true;
    cr_assert_eq(millrace_changes_commit(feed), MILLRACE_TIMEOUT);
    loses_response = false;
    rows = 2;
    cr_assert_eq(next(MILLRACE_END), 2);
    cr_assert_eq(millrace_changes_commit(feed), MILLRACE_OK);
    cr_assert_eq(marks.items[0].mark.ranges[0].since, 2);

    marks.items[0].mark.version++; /* Another reader has saved it. */
    rows = 3;
    cr_assert_eq(next(MILLRACE_END), 3);
    cr_assert_eq(millrace_changes_commit(feed), MILLRACE_SEQUENCE);
}

Test(changes_feed, fails_once_the_log_or_the_generation_is_another)
{
    rows = 3;
    cr_assert_eq(reopen(NULL, true), MILLRACE_OK);
    rows = 2;
    cr_assert_eq(next(MILLRACE_SEQUENCE), 0);
    rows = 4;
    atomic_store(&io.site_era, 1);
    cr_assert_eq(next(MILLRACE_SEQUENCE), 0);
}

Test(changes_feed, a_new_position_says_what_it_skips)
{
    rows = 3;
    cr_assert_eq(reopen(NULL, true), MILLRACE_OK);
    cr_assert(millrace_changes_state(feed)->is_new);
    cr_assert_eq(millrace_changes_state(feed)->skipped_values, 7);
    cr_assert_eq(reopen(NULL, true), MILLRACE_OK);
    cr_assert_not(millrace_changes_state(feed)->is_new);
    cr_assert_eq(millrace_changes_state(feed)->skipped_values, 0);
    marks_fini(&marks);
    marks = (struct marks){0};
    cr_assert_eq(reopen("oven", true), MILLRACE_OK);
    cr_assert(millrace_changes_state(feed)->is_new);
    cr_assert_eq(millrace_changes_state(feed)->skipped_values, 0, "they are of another table");
}

Test(changes_feed, a_loss_is_reported_until_the_position_has_passed_it)
{
    cr_assert_eq(reopen(NULL, false), MILLRACE_OK);
    rows = 3;
    marks.items[0].mark.lost = (struct mark_gap){.count = 1, .index = 2};
    cr_assert_eq(next(MILLRACE_END), 123);
    cr_assert_not(millrace_changes_state(feed)->lost);
    cr_assert_eq(millrace_changes_commit(feed), MILLRACE_OK);
    cr_assert(millrace_changes_state(feed)->lost);
    cr_assert_eq(reopen(NULL, false), MILLRACE_OK);
    cr_assert_not(millrace_changes_state(feed)->lost);
    marks.items[0].mark.lost = (struct mark_gap){.count = 2, .index = 4};
    cr_assert_eq(reopen(NULL, false), MILLRACE_OK);
    cr_assert(millrace_changes_state(feed)->lost);
}

Test(changes_feed, an_interruption_returns_to_the_saved_position)
{
    rows = 1;
    is_interrupted = true;
    cr_assert_eq(reopen(NULL, true), MILLRACE_OK);
    rows = 3;
    cr_assert_eq(next(MILLRACE_END), 23);
    is_interrupted = true;
    cr_assert_eq(next(MILLRACE_END), 23);
    is_interrupted = true;
    cr_assert_eq(millrace_changes_commit(feed), MILLRACE_OK);
    cr_assert_eq(marks.items[0].mark.ranges[0].since, 1, "index 3 may now be that of another row");
    cr_assert_eq(next(MILLRACE_END), 23);
    cr_assert_eq(millrace_changes_state(feed)->interruptions, 2);
}

Test(changes_feed, an_interruption_finds_out_what_became_of_the_last_commit)
{
    rows = 1;
    cr_assert_eq(reopen(NULL, false), MILLRACE_OK);
    cr_assert_eq(next(MILLRACE_END), 1);
    loses_response = true;
    cr_assert_eq(millrace_changes_commit(feed), MILLRACE_TIMEOUT);
    is_interrupted = true;
    cr_assert_eq(next(MILLRACE_END), 0);
    cr_assert_eq(millrace_changes_state(feed)->version, 2);

    marks.items[0].mark.version = 1; /* The site was rolled back. */
    is_interrupted = true;
    cr_assert_eq(next(MILLRACE_SEQUENCE), 0);
    cr_assert_eq(millrace_changes_commit(feed), MILLRACE_SEQUENCE);
}
