/*
 * Rows of several workers that share a block, and rows of quiet writers. One thread plays all
 * workers, and delivers their mail when the test says so. Worker 0 owns the only shard.
 */
#include "node/worker/mail_queue.h"
#include "tests/support/seed.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"

enum { WORKERS = 4, NOT_DONE = -1 };

static struct worker workers[WORKERS];
static struct mail_spill mail[WORKERS][WORKERS];
static int outcomes[VALUES_MAX]; /* Each request has one row, whose value is its number. */
static unsigned authors[VALUES_MAX], request_count;

static void note_outcome(void *ctx, const struct ingest_result *of)
{
    int *outcome = ctx;

    cr_assert_eq(*outcome, NOT_DONE);
    *outcome = (int)of->code;
}

static unsigned write_as(unsigned at, unsigned series, struct writer_timing *writer)
{
    struct ingest_options options = {.database = "db", .time_unit_ns = 1, .writer = writer};
    struct ingest_request *request = NULL;
    unsigned number = request_count++;
    char text[64];

    outcomes[number] = NOT_DONE;
    authors[number] = at;
    (void)snprintf(text, sizeof text, "t,k=%u v=%ui %u", series, number, number);
    cr_assert_eq(decode_lines_begin(ingest_of(&workers[at]), &options, note_outcome,
                                    &outcomes[number], &request),
                 ERR_OK);
    give(request, text, true);
    return number;
}

static unsigned write_on(unsigned at)
{
    return write_as(at, 0, NULL);
}

static void take_turn(unsigned at)
{
    for (unsigned from = 0; from < WORKERS; from++) {
        struct mail_spill *queue = &mail[from][at];

        for (uint32_t i = 0; i < queue->count; i++)
            queue->items[i].run(&workers[at], queue->items[i].arg);
        queue->count = 0;
    }
    workers[at].wake_ms = UINT64_MAX;
    if (workers[at].phase != WORKER_CLOSING)
        parts_flush(&workers[at].parts);
}

/* Often enough for mail to go there and back. */
static void take_turns(void)
{
    for (unsigned i = 1; i < 4 * WORKERS; i++)
        take_turn(i % WORKERS);
}

static struct block_header first_header(void)
{
    struct block_header header;

    cr_assert_gt(sent_count, 0);
    memcpy(&header, sent[0]->entry->bytes + sizeof(struct entry_header), sizeof header);
    return header;
}

/* The tests do not tell series apart, so all get the id 0. */
static void respond(enum err code)
{
    uint32_t fresh = first_header().fresh;

    sent[0]->id_count = fresh;
    sent[0]->ids = calloc(fresh + 1, sizeof *sent[0]->ids);
    refuse = code;
    answer_block();
}

static void store_all(void)
{
    do {
        while (sent_count > 0)
            respond(ERR_OK);
        now_ms += 100;
        take_turns();
    } while (sent_count > 0);
}

static void set_up(void)
{
    node.shards = 1;
    node.worker_count = WORKERS;
    node.workers = workers;
    node.options.limits.inflight_bytes = 64 << 20;
    node.options.limits.body_bytes = node.options.limits.line_bytes = 1 << 20;
    node.options.log.commit_delay_ms = 100;
    answer_at_once = true;
    for (unsigned at = 0; at < WORKERS; at++) {
        workers[at].node = &node;
        workers[at].number = at;
        workers[at].spill = mail[at];
        cr_assert_eq(ingest_open(&workers[at]), ERR_OK);
        (void)write_on(at);
    }
    store_all();
}

static void tear_down(void)
{
    for (unsigned at = 0; at < WORKERS; at++) {
        parts_free(&workers[at].parts);
        schema_map_fini(&workers[at].schema);
        for (unsigned to = 0; to < WORKERS; to++)
            free(mail[at][to].items);
    }
    schema_map_fini(&decided);
}

TestSuite(ingest_flush, .init = set_up, .fini = tear_down);

Test(ingest_flush, the_rows_of_all_workers_share_one_block)
{
    for (unsigned at = 0; at < WORKERS; at++)
        (void)write_on(at);
    take_turns();
    cr_assert_eq(sent_count, 1);
    cr_assert_eq(first_header().rows, WORKERS);
    cr_assert_eq(first_header().known, 1);
    for (unsigned i = WORKERS; i < request_count; i++)
        cr_assert_eq(outcomes[i], NOT_DONE);
    store_all();
    for (unsigned i = 0; i < request_count; i++)
        cr_assert_eq(outcomes[i], ERR_OK);
    expect_stored(0, request_count);
}

Test(ingest_flush, a_block_does_not_overtake_a_batch_that_has_timed_out)
{
    unsigned early = write_on(1), late;

    take_turns();
    now_ms += TIME_LIMIT_REQUEST_MS + 1;
    take_turns();
    cr_assert_eq(outcomes[early], ERR_TIMEOUT);
    late = write_as(1, 1, NULL);
    take_turns();
    cr_assert_eq(sent_count, 1);
    store_all();
    cr_assert_eq(outcomes[late], ERR_OK);
}

Test(ingest_flush, a_batch_does_not_overtake_a_block_that_waits_for_its_retry)
{
    unsigned late;

    (void)write_as(1, 1, NULL); /* A new series needs a block of its own. */
    take_turns();
    respond(ERR_BUSY);
    late = write_on(1);
    now_ms += 5000;
    take_turns();
    cr_assert_eq(sent_count, 1);
    cr_assert_eq(first_header().fresh, 1);
    store_all();
    cr_assert_eq(outcomes[late], ERR_OK);
}

Test(ingest_flush, all_workers_learn_of_a_full_disk_at_once)
{
    unsigned first = write_on(1), last;

    take_turns();
    (void)write_on(1);
    (void)write_on(2);
    respond(ERR_DISK_FULL);
    take_turns();
    for (unsigned i = first; i < request_count; i++)
        cr_assert_eq(outcomes[i], ERR_DISK_FULL, "request %u", i);
    store_all();
    last = write_on(1);
    store_all();
    cr_assert_eq(outcomes[last], ERR_OK);
}

Test(ingest_flush, a_worker_that_closes_returns_every_batch)
{
    unsigned first = write_on(1);

    take_turns();
    (void)write_on(2);
    take_turns();
    respond(ERR_CANCELED);
    workers[0].phase = WORKER_CLOSING;
    parts_close(&workers[0].parts);
    (void)write_on(3);
    take_turns();
    for (unsigned i = first; i < request_count; i++) {
        cr_assert_eq(outcomes[i], ERR_CANCELED);
        cr_assert_eq(workers[authors[i]].requests, 0);
    }
}

Test(ingest_flush, a_wave_waits_for_a_worker_with_prompt_writers)
{
    ingest_of(&workers[1])->writers.until_ms = now_ms;
    (void)write_on(1);
    take_turns();
    (void)write_on(2);
    respond(ERR_OK);
    take_turns();
    cr_assert_eq(sent_count, 0);
    cr_assert_eq(workers[0].wake_ms, now_ms + WRITERS_EXPECT_MS);
    (void)write_on(1);
    take_turns();
    cr_assert_eq(first_header().rows, 2);
    store_all();
}

Test(ingest_flush, a_quiet_write_waits_for_its_release_or_for_an_urgent_one)
{
    for (unsigned round = 0; round < 3; round++) {
        struct writer_timing writer = {.patience_ms = 100};
        unsigned at = round == 0;

        ingest_of(&workers[at])->writers.patient_per_s = 200;
        ingest_of(&workers[0])->writers.patient_per_s = 200;
        (void)write_as(at, 0, &writer);
        take_turns();
        cr_assert_eq(sent_count, 0);
        cr_assert(workers[0].wake_ms <= now_ms + 100 || workers[1].wake_ms <= now_ms + 100);
        if (round == 2)
            (void)write_on(2);
        else
            now_ms += 100;
        take_turns();
        cr_assert_eq(first_header().rows, round == 2 ? 2 : 1);
        store_all();
    }
}

/* Store the oldest block, none of whose rows may be older than a stored row of its worker. */
static void store_in_order(void)
{
    static unsigned before[VALUES_MAX];
    bool has_later[WORKERS] = {0};

    memcpy(before, stored, sizeof before);
    respond(ERR_OK);
    for (unsigned i = request_count; i-- > 0;) {
        if (stored[i] != before[i] && has_later[authors[i]])
            cr_assert_fail("row %u was overtaken", i);
        has_later[authors[i]] |= before[i] > 0;
    }
}

Test(ingest_flush, acknowledged_rows_are_stored_once_and_in_the_order_of_their_worker)
{
    static const enum err errors_of_shard[] = {ERR_TIMEOUT, ERR_NOT_LEADER, ERR_DISK_FULL,
                                               ERR_TOO_OLD};
    uint64_t chance = seed_of_run("ingest_flush");
    unsigned acknowledged = 0;

    while (request_count < 2000) {
        if (seed_below(&chance, 2) == 0)
            (void)write_as((unsigned)seed_below(&chance, WORKERS),
                           seed_below(&chance, 8) == 0 ? request_count : 0, NULL);
        now_ms += seed_below(&chance, 100) == 0 ? TIME_LIMIT_REQUEST_MS : 5;
        take_turn((unsigned)seed_below(&chance, WORKERS));
        if (sent_count > 0 && seed_below(&chance, 3) == 0)
            store_in_order();
        else if (sent_count > 0 && seed_below(&chance, 20) == 0)
            for (uint64_t which = seed_below(&chance, 4); sent_count > 0;)
                respond(errors_of_shard[which]);
    }
    store_all();
    for (unsigned i = 0; i < request_count; i++) {
        cr_assert_neq(outcomes[i], NOT_DONE);
        cr_assert(stored[i] == 1 || (stored[i] == 0 && outcomes[i] != ERR_OK), "row %u", i);
        acknowledged += outcomes[i] == ERR_OK;
    }
    cr_assert(acknowledged > request_count / 4 && acknowledged < request_count);
}
