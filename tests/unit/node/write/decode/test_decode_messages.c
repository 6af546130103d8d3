/*
 * Rows that arrive one by one: each is stored or rejected alone, whatever its neighbors do.
 */
#include "node/write/decode/decode_messages.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"

static struct decode_messages rows;
static struct ingest_request *run;
static enum err codes[DECODE_MESSAGES_MAX];
static uint32_t retries_ms[DECODE_MESSAGES_MAX];

static void refused_cb(struct decode_messages *of, uint32_t at, enum err code, uint32_t retry_ms)
{
    cr_assert_eq(of, &rows);
    cr_assert_eq(codes[at], ERR_OK, "row %u is refused twice", at);
    codes[at] = code;
    retries_ms[at] = retry_ms;
}

static void begin_rows(void)
{
    struct ingest_options options = {.database = "db", .time_unit_ns = 1};

    memset(codes, 0, sizeof codes);
    rows = (struct decode_messages){.rejected = refused_cb};
    cr_assert_eq(decode_messages_begin(ingest, &options, &rows, done_cb, NULL, &run), ERR_OK);
}

static void add(const char *text)
{
    char *copy = strdup(text);

    cr_assert_eq(decode_messages_add(run, (struct slice[]){slice_from_text(copy)}, 1), 1);
    free(copy);
}

Test(decode_messages, a_bad_row_is_refused_alone_whether_it_waited_for_types_or_not)
{
    static const struct {
        const char *text;
        enum err code;
    } cases[] = {
        {"t v=0i 1", ERR_OK},
        {"t s=\"open", ERR_INVALID},
        {"t v=2i,s=\"a\nb\" 2\n", ERR_OK},
        {"t v=3.5 3", ERR_TYPE_CONFLICT},
        {"t v=4i 4\nt v=4i 5", ERR_INVALID},
        {"# t v=5i", ERR_INVALID},
        {"t v=6i 6\r\n", ERR_OK},
        {"", ERR_INVALID},
    };

    open_ingest();
    for (unsigned round = 1; round <= 2; round++) {
        begin_rows();
        for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
            add(cases[i].text);
        cr_assert_eq(ingest->carried > 0, round == 1, "rows are copied only while they wait");
        decode_messages_end(run);
        settle();
        cr_assert_eq(done_count, round);
        for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
            cr_assert_eq(codes[i], cases[i].code, "%s", cases[i].text);
            cr_assert_eq(retries_ms[i], 0);
            cr_assert_eq(stored[i], codes[i] == ERR_OK ? round : 0, "%s", cases[i].text);
        }
    }
    close_ingest();
}

Test(decode_messages, refused_types_fail_one_row_and_a_lost_response_fails_all_that_wait)
{
    open_ingest();
    for (unsigned i = 0; i < 2; i++) {
        begin_rows();
        add("wide v=0i 1");
        add("t v=1i 1");
        decode_messages_end(run);
        now_ms += i == 0 ? 0 : TIME_LIMIT_DECODE_MS;
        refuse_types(i == 0 ? ERR_LIMIT : ERR_TIMEOUT);
        settle();
        cr_assert_eq(codes[0], i == 0 ? ERR_LIMIT : ERR_UNAVAILABLE);
        cr_assert_eq(codes[1], i == 0 ? ERR_OK : ERR_UNAVAILABLE);
        cr_assert_eq(retries_ms[0] > 0, i == 1);
        expect_stored(1, 1);
    }
    close_ingest();
}

Test(decode_messages, a_block_that_fails_takes_only_its_own_rows)
{
    unsigned failed = 0;
    char text[64];

    open_ingest();
    begin_rows();
    add("t v=1000i 1");
    decode_messages_end(run);
    settle();
    begin_rows();
    for (unsigned i = 0; i < DECODE_MESSAGES_MAX; i++) {
        (void)snprintf(text, sizeof text, "t,id=%u v=%ui 1", i, i);
        add(text);
        for (unsigned shard = 0; shard < SHARDS && i % 100 == 99; shard++)
            cr_assert_eq(block_sender_cut(&ingest->senders[shard]), ERR_OK);
    }
    decode_messages_end(run);
    turn();
    answer_block();
    refuse = ERR_NOT_FOUND; /* The second of the three blocks of a shard. */
    answer_block();
    refuse = ERR_OK;
    settle();
    for (unsigned i = 0; i < DECODE_MESSAGES_MAX; i++) {
        cr_assert_eq(codes[i], stored[i] == 1 ? ERR_OK : ERR_UNAVAILABLE, "row %u", i);
        cr_assert_eq(retries_ms[i] > 0, stored[i] == 0);
        failed += stored[i] == 0;
    }
    cr_assert(failed > 0 && failed < 50, "%u", failed);
    close_ingest();
}

Test(decode_messages, nothing_is_said_of_rows_that_were_abandoned)
{
    open_ingest();
    begin_rows();
    add("t v=0i 1");
    add("bad");
    decode_messages_end(run);
    ingest_abandon(run);
    settle();
    cr_assert_eq(done_count + codes[0] + codes[1] + ingest->carried, 0);
    close_ingest();
}

Test(decode_messages, a_row_beyond_the_series_limit_is_rejected_without_a_retry)
{
    open_ingest();
    answer_at_once = true;
    begin_rows();
    add("bad");
    add("t v=0i 1");
    decode_messages_end(run);
    for (unsigned i = 0; i < 100 && sent_count == 0; i++)
        turn();
    cr_assert_eq(sent_count, 1);
    sent[0]->ids = malloc(sizeof *sent[0]->ids);
    cr_assert_not_null(sent[0]->ids);
    sent[0]->ids[0] = BLOCK_ID_NONE;
    sent[0]->id_count = 1;
    refuse = ERR_LIMIT;
    answer_block();
    refuse = ERR_OK;
    settle();
    cr_assert_eq(codes[0], ERR_INVALID);
    cr_assert_eq(codes[1], ERR_LIMIT);
    cr_assert_eq(rows.shards[1], DECODE_MESSAGES_REJECTED);
    cr_assert(retries_ms[1] == 0 && stored_rows == 0 && done_count == 1);
    close_ingest();
}
