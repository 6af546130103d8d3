/*
 * Text becomes rows, whatever way it comes in, and every request ends once. What becomes of a line
 * is in test_decode_lines.c.
 */
#include "node/worker/memory.h"
#include "tests/support/seed.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"

/* ---- Text ---------------------------------------------------------------------------------- */

Test(ingest, stores_rows_and_counts_them)
{
    open_ingest();
    give(begin(false), "t,k=a v=0i 1\nt,k=b v=1i,w=2.5 2\nt,k=a v=2i,s=\"x\" 3", true);
    cr_assert_eq(done_count, 0, "not from within ingest_input()");
    settle();
    cr_assert_eq(done_count, 1);
    cr_assert_eq(result.code, ERR_OK);
    cr_assert_eq(result.accepted, 3);
    cr_assert_eq(result.rejected, 0);
    expect_stored(0, 3);
    close_ingest();
}

/* A turn in which no time passes. Returns the time for which the worker would set its timer. */
static uint64_t turn_now(void)
{
    worker.wake_ms = UINT64_MAX;
    parts_flush(&worker.parts);
    return worker.wake_ms;
}

/* Leaves a request whose first row is in a builder, and whose body has not ended. */
static struct ingest_request *begin_a_body(void)
{
    struct ingest_request *request;

    answer_at_once = true;
    open_ingest();
    give(begin(false), "t v=0i 1", true);
    settle();
    request = begin(false);
    give(request, "t v=1i 2\n", false);
    cr_assert_eq(turn_now(), now_ms + BLOCK_DUE_BODY_MS);
    cr_assert_eq(sent_count, 0);
    return request;
}

static void end_the_body(struct ingest_request *request)
{
    give(request, "", true);
    settle();
    cr_assert_eq(result.code, ERR_OK);
    close_ingest();
}

Test(ingest, the_pieces_of_a_body_share_a_block)
{
    struct ingest_request *request = begin_a_body();

    give(request, "t v=2i 3\n", false);
    (void)turn_now();
    cr_assert_eq(sent_count, 0);
    give(request, "t v=3i 4\n", true);
    (void)turn_now();
    cr_assert_eq(sent_count, 1);
    answer_block();
    (void)turn_now();
    cr_assert_eq(result.accepted, 3);
    close_ingest();
}

Test(ingest, rows_of_a_slow_body_wait_for_a_limited_time)
{
    struct ingest_request *request = begin_a_body();

    now_ms += BLOCK_DUE_BODY_MS;
    (void)turn_now();
    cr_assert_eq(sent_count, 1);
    end_the_body(request);
}

Test(ingest, a_slow_body_does_not_delay_other_requests)
{
    struct ingest_request *request = begin_a_body();

    give(begin(false), "t v=2i 3", true);
    (void)turn_now();
    cr_assert_eq(sent_count, 1);
    end_the_body(request);
}

Test(ingest, paced_rows_wait_for_the_release_or_for_a_bulk_request)
{
    char text[1024] = "";

    for (int i = 0; i < WRITE_BUDGET_BULK_ROWS; i++)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), "t v=%di %d\n", i, i);
    answer_at_once = true;
    open_ingest();
    worker.pacing = (struct pacing){.schedule.interval_ms = 1000000, .released_at_ms = now_ms};
    for (int round = 0; round < 2; round++) {
        now_ms++;
        give(begin(false), "t v=0i 1", true);
        cr_assert_eq(turn_now(), worker.pacing.released_at_ms + 1000000);
        cr_assert_eq(sent_count, 0);
        give(begin(false), text, true);
        (void)turn_now();
        cr_assert_eq(sent_count, 1);
        settle();
    }
    close_ingest();
}

/* Leaves one block of each shard in flight, and rows for each in the builders. */
static void send_a_wave(bool has_prompt_writers)
{
    char text[1024] = "";

    for (int i = 0; i < 40; i++)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), "t,k=%d v=%di 1\n", i, i);
    answer_at_once = true;
    open_ingest();
    give(begin(false), text, true);
    settle();
    ingest->writers.until_ms = has_prompt_writers ? now_ms : 0;
    give(begin(false), text, true);
    cr_assert_eq(turn_now(), UINT64_MAX);
    cr_assert_eq(sent_count, SHARDS);
    give(begin(false), text, true);
}

Test(ingest, without_prompt_writers_no_shard_waits_for_another)
{
    send_a_wave(false);
    answer_block();
    cr_assert_eq(turn_now(), UINT64_MAX);
    cr_assert_eq(sent_count, SHARDS);
    settle();
    close_ingest();
}

Test(ingest, small_blocks_of_all_shards_leave_together)
{
    send_a_wave(true);
    for (unsigned left = SHARDS - 1; left > 0; left--) {
        answer_block();
        (void)turn_now();
        cr_assert_eq(sent_count, left);
    }
    answer_block();
    (void)turn_now();
    cr_assert_eq(sent_count, SHARDS);
    settle();
    close_ingest();
}

Test(ingest, a_shard_that_does_not_respond_delays_the_others_only_once)
{
    struct write_request *stuck;

    send_a_wave(true);
    stuck = sent[--sent_count];
    while (sent_count > 0)
        answer_block();
    cr_assert_eq(turn_now(), now_ms + BLOCK_DUE_WAVE_MS);
    cr_assert_eq(sent_count, 0);
    now_ms += BLOCK_DUE_WAVE_MS;
    (void)turn_now();
    cr_assert_eq(sent_count, SHARDS - 1);
    while (sent_count > 0)
        answer_block();

    give(begin(false), "t,k=0 v=0i 1\nt,k=1 v=1i 1\nt,k=2 v=2i 1\nt,k=3 v=3i 1\n", true);
    cr_assert_eq(turn_now(), UINT64_MAX);
    cr_assert_gt(sent_count, 0);
    sent[sent_count++] = stuck;
    settle();
    close_ingest();
}

Test(ingest, a_wave_waits_for_a_prompt_writer_but_not_for_long)
{
    for (int returns = 0; returns < 2; returns++) {
        struct writer_timing writer = {0};
        struct ingest_options options = {.database = "db", .time_unit_ns = 1, .writer = &writer};
        struct ingest_request *request = NULL;

        answer_at_once = true;
        open_ingest();
        cr_assert_eq(decode_lines_begin(ingest, &options, done_cb, NULL, &request), ERR_OK);
        writer.streak = WRITERS_STREAK;
        give(request, "t v=0i 1", true);
        (void)turn_now();
        give(begin(false), "t v=1i 2", true);
        answer_block();
        cr_assert_leq(turn_now(), now_ms + WRITERS_EXPECT_MS_MAX);
        cr_assert_eq(sent_count, 0);

        if (returns) {
            cr_assert_eq(decode_lines_begin(ingest, &options, done_cb, NULL, &request), ERR_OK);
            give(request, "t v=2i 3", true);
        } else {
            now_ms += WRITERS_EXPECT_MS_MAX;
        }
        (void)turn_now();
        cr_assert_eq(sent_count, 1);
        settle();
        close_ingest();
    }
}

Test(ingest, an_empty_request_is_done_at_once)
{
    open_ingest();
    ingest_input(begin(false), NULL, 0, true);
    parts_flush(&worker.parts);
    cr_assert_eq(done_count, 1);
    cr_assert_eq(result.code, ERR_OK);
    cr_assert_eq(result.accepted, 0);
    close_ingest();
}

/* Many tables and fields nobody has declared, a bad line now and then. */
static char *make_text(uint64_t *chance, unsigned rows, unsigned *ret_bad)
{
    struct bytes text = {0};
    unsigned bad = 0;
    char line[160];

    for (unsigned i = 0; i < rows; i++) {
        unsigned table = (unsigned)seed_below(chance, 30);

        (void)snprintf(line, sizeof line, "t%u,k=%u,l=%u v=%ui,f%u=1 %u\n", table,
                       (unsigned)seed_below(chance, 50), table, i, (unsigned)seed_below(chance, 20),
                       i + 1);
        bytes_put(&text, line, strlen(line));
        if (seed_below(chance, 40) == 0) {
            const char *wrong = seed_below(chance, 2) == 0 ? "t1,k=1 v= 3\n" : "t1,k=1 v=\"s\" 3\n";

            bytes_put(&text, wrong, strlen(wrong));
            bad++;
        }
    }
    bytes_put_u8(&text, '\0');
    *ret_bad = bad;
    return (char *)text.data;
}

static void give_in_pieces(uint64_t *chance, struct ingest_request *request, const char *text)
{
    size_t size = strlen(text);

    while (size > 0) {
        size_t part = (size_t)seed_below(chance, seed_below(chance, 8) == 0 ? 5000 : 100) + 1;
        char *copy;

        part = part < size ? part : size;
        copy = malloc(part);
        memcpy(copy, text, part);
        ingest_input(request, copy, part, part == size && seed_below(chance, 2) == 0);
        if (part == size) /* Said once more if it was said: the end may come alone. */
            ingest_input(request, NULL, 0, true);
        free(copy);
        text += part;
        size -= part;
        if (seed_below(chance, 3) == 0)
            turn();
        if (asked_count > 0 && seed_below(chance, 3) == 0) {
            if (seed_below(chance, 4) == 0)
                refuse_types(ERR_UNAVAILABLE);
            else
                decide(asked[--asked_count]);
        }
        if (sent_count > 0 && seed_below(chance, 3) == 0)
            answer_block();
    }
}

Test(ingest, text_in_any_pieces_gives_the_same_rows)
{
    uint64_t chance = seed_of_run("ingest");

    open_ingest();
    give(begin(false), "t1,k=a v=0i 1", true); /* So that a string in it is wrong. */
    settle();
    for (unsigned round = 0; round < 6; round++) {
        unsigned bad;
        char *text = make_text(&chance, 1000, &bad);
        bool together = seed_below(&chance, 2) == 0;

        answer_at_once = round % 3 == 2;
        memset(stored, 0, sizeof stored);
        if (together) {
            struct ingest_request *request = begin(true);

            give(request, text, true);
            settle();
            cr_assert_eq(result.code, bad == 0 ? ERR_OK : ERR_INVALID);
            expect_stored(0, bad == 0 ? 1000 : 0);
        } else {
            give_in_pieces(&chance, begin(false), text);
            settle();
            cr_assert_eq(result.code, ERR_OK);
            cr_assert_eq(result.accepted, 1000);
            expect_stored(0, 1000);
        }
        cr_assert_eq(result.rejected, bad);
        free(text);
    }
    close_ingest();
}

Test(ingest, requests_side_by_side_do_not_mix)
{
    struct ingest_request *one, *two;

    open_ingest();
    one = begin(false);
    two = begin(false);
    give(one, "t,k=a v=0i 1\nt,k=a v=", false);
    give(two, "t,k=a v=1i 2\nu,k=a v=1", false);
    turn();
    give(one, "2i 3\n", true);
    give(two, "x 4\n", true);
    settle();
    cr_assert_eq(done_count, 2);
    expect_stored(0, 3);
    close_ingest();
}

/* ---- What is wrong ------------------------------------------------------------------------- */

Test(ingest, all_or_nothing_stores_nothing_of_a_text_with_a_bad_line)
{
    open_ingest();
    give(begin(true), "t,k=a v=0i 1\nt,k=a v=true 2\nt,k=a v=1i 3", true);
    settle();
    cr_assert_eq(result.code, ERR_INVALID);
    cr_assert_eq(result.accepted, 0);
    cr_assert_eq(result.rejected, 1);
    cr_assert_eq(errors[0].line, 2);
    expect_stored(0, 0);
    give(begin(true), "t,k=a v=0i 1\nt,k=a v=1i 3", true);
    settle();
    cr_assert_eq(result.code, ERR_OK);
    expect_stored(0, 2);
    close_ingest();
}

Test(ingest, refuses_a_database_that_was_dropped_until_it_is_made_again)
{
    const struct schema_database dropped = {.drop = 4, .dropped = true};
    const struct schema_database again = {.drop = 4};
    struct ingest_options options = {.database = "db", .time_unit_ns = 1};
    struct ingest_request *request;

    open_ingest();
    know(&dropped);
    /* Not for good while the node may not have heard all: writers drop their rows after 404. */
    cr_assert_eq(decode_lines_begin(ingest, &options, done_cb, NULL, &request), ERR_UNAVAILABLE);
    worker.access_current = true;
    cr_assert_eq(decode_lines_begin(ingest, &options, done_cb, NULL, &request), ERR_NOT_FOUND);
    know(&again);
    give(begin(false), "t,k=a v=0i 1\n", true);
    settle();
    expect_stored(0, 1);
    close_ingest();
}

/* ---- Abandoned ----------------------------------------------------------------------------- */

Test(ingest, an_abandoned_request_is_never_told)
{
    struct ingest_request *request;

    open_ingest();
    request = begin(false); /* It waits for types. */
    give(request, "t,k=a v=0i 1\nt,k=a v=1i 2\nt,k=", false);
    cr_assert_eq(asked_count, 1);
    ingest_abandon(request);
    decide(asked[--asked_count]);
    request = begin(false); /* Its question is to be asked again. */
    give(request, "u,k=a v=2i 1\n", true);
    refuse_types(ERR_BUSY);
    ingest_abandon(request);
    request = begin(false); /* Its rows are under way. */
    give(request, "t,k=a v=3i 1\n", true);
    turn();
    cr_assert_eq(sent_count, 1);
    ingest_abandon(request);
    request = begin(false); /* It is done, but not told. */
    give(request, "# nothing\n", true);
    ingest_abandon(request);
    ingest_abandon(begin(true));
    now_ms += 1000;
    settle();
    cr_assert_eq(done_count, 0);
    expect_stored(3, 1);
    close_ingest();
}

Test(ingest, ends_with_requests_whose_question_was_to_be_asked_again)
{
    open_ingest();
    give(begin(false), "t,k=a v=0i 1\n", true);
    refuse_types(ERR_BUSY);
    close_ingest();
    cr_assert_eq(done_count, 0);
}

Test(ingest, ends_with_requests_that_have_rows_and_a_question)
{
    open_ingest();
    give(begin(false), "t,k=a v=0i 1\n", true);
    settle();
    cr_assert_eq(done_count, 1);
    give(begin(false), "t,k=a v=1i 2\nt,k=a w=1i 3\n", true); /* One row waits in the builder. */
    refuse_types(ERR_BUSY);
    close_ingest();
    cr_assert_eq(done_count, 1);
}

/* ---- Refusals of the site ------------------------------------------------------------------ */

Test(ingest, passes_on_what_the_shards_say)
{
    open_ingest();
    give(begin(false), "t,k=a v=0i 1\n", true);
    decide(asked[--asked_count]);
    turn();
    refuse = ERR_DISK_FULL;
    answer_block();
    turn();
    cr_assert_eq(done_count, 1);
    cr_assert_eq(result.code, ERR_DISK_FULL);
    cr_assert_eq(result.accepted, 0);
    give(begin(false), "t,k=a v=1i 1\n", true);
    turn();
    cr_assert_eq(done_count, 2, "the shard's disk is known to be full");
    cr_assert_eq(result.code, ERR_DISK_FULL);
    cr_assert_eq(result.rejected, 0);
    refuse = ERR_OK;
    now_ms += 5000;
    turn();
    answer_block();
    give(begin(false), "t,k=a v=1i 1\n", true);
    settle();
    cr_assert_eq(result.code, ERR_OK);
    cr_assert_eq(stored[1], 1);
    close_ingest();
}

Test(ingest, refuses_requests_when_too_many_bytes_wait)
{
    struct ingest_options options = {.database = "db", .time_unit_ns = 1};
    struct ingest_request *waiting, *request;
    char *text = malloc(300001);

    memset(text, '#', 300000);
    text[300000] = '\0';
    open_ingest();
    node.options.limits.inflight_bytes = 1 << 20;
    node.options.limits.body_bytes = 64 << 10;
    waiting = begin(false);
    give(waiting, "t,k=a v=0i 1\n", false); /* What follows is kept. */
    for (unsigned i = 0; i < 3; i++)
        give(waiting, text, false);
    cr_assert_eq(decode_lines_begin(ingest, &options, done_cb, NULL, &request), ERR_OK);
    ingest_abandon(request);
    give(waiting, text, false);
    cr_assert_eq(decode_lines_begin(ingest, &options, done_cb, NULL, &request), ERR_BUSY);
    give(waiting, text, false);
    give(waiting, text, true); /* No end of it: refused, too. */
    settle();
    cr_assert_eq(result.code, ERR_BUSY);
    cr_assert_eq(decode_lines_begin(ingest, &options, done_cb, NULL, &request), ERR_OK);
    ingest_abandon(request);
    settle();
    free(text);
    close_ingest();
}

Test(ingest, refuses_for_the_bytes_of_other_workers_and_goes_on_after_short_memory)
{
    struct ingest_options options = {.database = "db", .time_unit_ns = 1};
    struct ingest_request *request;
    uint64_t others = 0;

    open_ingest();
    request = begin(false);
    memory_hold(BUDGET_INGEST, &others, memory_budget(BUDGET_INGEST));
    give(request, "t,k=a v=0i 1\n", true);
    settle();
    cr_assert_eq(result.code, ERR_BUSY);
    memory_hold(BUDGET_INGEST, &others, 0);
    for (unsigned i = 0; i < 2; i++) {
        memory_set_pressure(MEMORY_SHORT);
        parts_flush(&worker.parts);
        cr_assert_eq(decode_lines_begin(ingest, &options, done_cb, NULL, &request), ERR_BUSY);
        memory_set_pressure(MEMORY_AMPLE);
        give(begin(false), "t,k=a v=0i 1\n", true);
        settle();
        cr_assert_eq(result.accepted, 1);
    }
    close_ingest();
    cr_assert_eq(memory_used(BUDGET_INGEST), 0);
}
