/*
 * Different readings with one timestamp are all kept, and none is kept twice.
 */
#include "client/common/payload/payload_ties.h"

#include "storage/base/rand.h"
#include "tests/support/seed.h"
#include "tests/support/ties_rig.h"

TestSuite(payload_ties, .init = store_open, .fini = store_close);

Test(payload_ties, later_readings_follow_the_first_in_their_order)
{
    int64_t second_ns;

    cr_assert_eq(send_at("t", 0, "\"a\":1,\"b\":9"), 0);
    second_ns = send_at("t", 0, "\"a\":2");
    cr_assert_eq(second_ns / 1000, 1);
    cr_assert_eq(send_at("t", 0, "\"a\":3,\"c\":1") / 1000, 2);
    cr_assert_eq(send_at("t", 0, "\"c\":2") / 1000, 3);
    cr_assert_eq(send_at("t", 0, "\"a\":2"), second_ns);
    cr_assert_eq(send_at("t", 0, "\"b\":9,\"a\":1"), 0);
    cr_assert_eq(send_at("t", 1, "\"a\":2"), 0);
    cr_assert_eq(send_at("u", 0, "\"a\":2"), 0);
    cr_assert(store.count == 6 && store.reads == 2);
}

Test(payload_ties, a_value_that_returns_in_a_new_message_is_the_last)
{
    store.source.is_new = true;
    for (int i = 0; i < 5; i++) {
        cr_assert_eq(send_at("t", 0, "\"a\":%d", 1 + i % 2) / 1000, i);
        cr_assert_eq(send_at("t", 0, "\"a\":%d", 1 + i % 2) / 1000, i);
    }
    cr_assert_eq(send_at("t", 0, "\"a\":2,\"b\":1") / 1000, 5);
    store.source.is_new = false;
    cr_assert_eq(send_at("t", 0, "\"a\":1"), 0);
    reconnect();
    store.source.is_new = true;
    for (int i = 0; i < 5; i++)
        cr_assert_eq(send_at("t", 0, "\"a\":%d", 1 + i % 2) / 1000, i % 2);
    cr_assert_eq(store.count, 6);
}

/* A backlog that arrives newest first fills the cache of its series from the wrong end. */
Test(payload_ties, readings_that_a_backlog_displaces_from_the_cache_are_not_overwritten)
{
    enum { ROWS = 7000 };

    cr_assert_eq(send_at("t", -ROWS, "\"a\":1"), 0);
    for (int i = 0; i < ROWS; i++)
        cr_assert_eq(send_at("t", -i, "\"a\":1,\"b\":2,\"c\":3"), 0);
    for (int i = 0; i < ROWS; i += ROWS / 10) {
        cr_assert_eq(send_at("t", -i, "\"a\":4") / 1000, 1);
        cr_assert_eq(send_at("t", -i, "\"a\":1"), 0);
    }
    cr_assert_eq(store.count, 1 + ROWS + 10);
}

Test(payload_ties, readings_that_do_not_conflict_share_a_row)
{
    cr_assert_eq(send_at("t", 0, "\"a\":1,\"c\":7"), 0);
    cr_assert_eq(send_at("t", 0, "\"b\":2,\"c\":7"), 0);
    cr_assert_neq(send_at("t", 0, "\"b\":3"), 0);
}

Test(payload_ties, line_protocol_and_rules_that_say_so_overwrite)
{
    use_rules("[{topic: old, overwrite: true}]");
    cr_assert(send_at("old", 0, "\"a\":1") == 0 && send_at("old", 0, "\"a\":2") == 0);
    cr_assert(send_text("t", "t a=1 1799999000") == T && send_text("t", "t a=2 1799999000") == T);
    cr_assert_eq(store.reads, 0);
}

Test(payload_ties, a_value_is_recognized_after_a_type_conflict)
{
    struct line_field sent = {.name = {"temp", 4}, .type = FIELD_FLOAT, .bits = float_to_bits(-7)};
    struct line_field kept = {
        .name = {"temp_integer", 12}, .type = FIELD_INT, .bits = (uint64_t)-7};
    struct line_field text = {.name = {"temp", 4}, .type = FIELD_STRING, .text = {"-7 K", 4}};
    struct line_field quoted = {.name = {"temp", 4}, .type = FIELD_STRING, .text = {"-7.0", 4}};
    struct payload_ties_cell cells[] = {payload_ties_cell(&sent, 0), payload_ties_cell(&kept, 0),
                                        payload_ties_cell(&text, 0), payload_ties_cell(&quoted, 0)};

    cr_assert(cells[0].name == cells[1].name && cells[0].value == cells[1].value);
    cr_assert_neq(cells[0].name, cells[2].name);
    cr_assert(cells[0].name == cells[3].name && cells[0].value == cells[3].value);
}

Test(payload_ties, a_settled_source_reads_nothing_for_new_timestamps)
{
    rig.arrival_ns += 100 * SECOND;
    cr_assert_eq(send_at("t", 1090, "\"a\":1"), 0);
    cr_assert_neq(send_at("t", 1090, "\"a\":2"), 0);
    cr_assert_eq(store.reads, 0);
    reconnect();
    cr_assert_eq(send_at("t", 1101, "\"a\":1"), 0);
    cr_assert_eq(store.reads, 1);
}

Test(payload_ties, a_full_millisecond_loses_nothing)
{
    for (int round = 0; round < 2; round++) {
        for (int i = 1; i <= 1500; i++)
            cr_assert_lt(send_at("t", 0, "\"a\":%d", i), SECOND);
        cr_assert_eq(store.count, 1500);
        restart(1 << 24);
    }
}

Test(payload_ties, memory_follows_the_series_up_to_the_limit)
{
    enum { SERIES = 20000, ROUNDS = 10 };

    (void)send_at("t", 0, "\"a\":1");
    for (uint64_t limit = 1 << 20; limit <= 1 << 30; limit <<= 10) {
        struct payload_ties_source source = payload_ties_begin(payload_ties_new((size_t)limit), 0);
        uint32_t placed = 0, known = 0;

        cr_assert_eq(payload_ties_bytes(source.ties), 0);
        for (uint32_t i = 0; i < SERIES * ROUNDS; i++) {
            uint64_t series = key_hash(&(uint32_t){i % SERIES}, sizeof i);

            rig.row.time_ns = T + i * SECOND;
            placed +=
                payload_ties_place(&source, series, INT64_MAX, &rig.row) == PAYLOAD_TIES_PLACED;
        }
        cr_assert_eq(placed, SERIES * ROUNDS);
        cr_assert_lt(payload_ties_bytes(source.ties), limit == 1 << 20 ? limit + 4096 : 9 << 20);
        for (uint32_t i = 0; i < SERIES; i++)
            known +=
                payload_ties_check(&source, key_hash(&i, sizeof i), INT64_MAX,
                                   T + (SERIES * (ROUNDS - 1) + i) * SECOND) == PAYLOAD_TIES_PLACED;
        cr_assert_eq(known == SERIES, limit == 1 << 30);
        payload_ties_free(source.ties);
    }
}

/* ---- Two nodes ----------------------------------------------------------------------------- */

static struct payload_ties_source waiting; /* That of the node whose turn it is not. */

static void switch_nodes(void)
{
    struct payload_ties_source source = waiting;

    waiting = store.source;
    store.source = source;
}

static void open_nodes(void)
{
    store_open();
    waiting = payload_ties_begin(payload_ties_new(1 << 24), rig.arrival_ns);
    waiting.watches = store.source.watches = true;
}

static void close_nodes(void)
{
    payload_ties_free(waiting.ties);
    store_close();
}

static void reconnect_watching(void)
{
    reconnect();
    store.source.watches = true;
}

/* The value 1 goes through this node, and then 2 through the other. */
static void send_in_turn(int from, int until)
{
    for (int second = from; second < until; second++) {
        for (int value = 1; value <= 2; value++) {
            (void)send_at("t", second, "\"a\":%d", value);
            switch_nodes();
        }
    }
}

TestSuite(payload_ties_nodes, .init = open_nodes, .fini = close_nodes);

Test(payload_ties_nodes, devices_that_take_turns_keep_all_values_once)
{
    send_in_turn(0, 400);
    cr_assert(store.count == 800 && store.reads == 5 && payload_history_shared_count() == 1);
    reconnect_watching(); /* Each device sends everything again, to the other node. */
    switch_nodes();
    reconnect_watching();
    send_in_turn(0, 400);
    cr_assert_eq(store.count, 800);
}

Test(payload_ties_nodes, a_newcomer_that_is_always_first_loses_one_value)
{
    cr_assert(send_at("t", -2, "\"a\":2") == 0 && send_at("t", -1, "\"a\":2") == 0);
    switch_nodes();
    send_in_turn(0, 50);
    cr_assert_eq(store.count, 2 + 100 - 1);
    reconnect_watching();
    send_in_turn(50, 400);
    cr_assert(store.count == 2 + 800 - 1 && payload_history_shared_count() == 1);
}

Test(payload_ties_nodes, devices_that_begin_at_once_lose_one_value)
{
    cr_assert_eq(send_at("t", 0, "\"a\":1"), 0);
    switch_nodes();
    store.count = 0; /* The row was still in flight, and is replaced. */
    cr_assert_eq(send_at("t", 0, "\"a\":2"), 0);
    switch_nodes();
    send_in_turn(1, 50);
    cr_assert(store.count == 100 - 1 && payload_history_shared_count() == 1);
}

Test(payload_ties_nodes, a_source_with_many_series_watches_few)
{
    for (int second = 0; second < 5; second++) {
        for (int i = 0; i < 1000; i++) {
            char topic[8];

            (void)snprintf(topic, sizeof topic, "t/%d", i);
            cr_assert_eq(send_at(topic, second, "\"a\":1"), 0);
        }
    }
    cr_assert(store.reads > 1000 && store.reads <= 1000 + 256, "%u", store.reads);
}

Test(payload_ties_nodes, a_series_is_exact_again_when_the_other_device_is_gone)
{
    send_in_turn(0, 10);
    switch_nodes();
    reconnect_watching();
    for (int second = 10; second < 300; second++)
        cr_assert_eq(send_at("t", second, "\"a\":2") == 0, second >= 10 + 256, "%d", second);
}

Test(payload_ties_nodes, a_device_that_moves_keeps_its_timestamps)
{
    for (int second = 0; second < 1000; second++) {
        if (second < 100 && second % 7 == 0) {
            switch_nodes();
            reconnect_watching();
        }
        store.reads = second == 400 ? 0 : store.reads;
        cr_assert_eq(send_at("t", second, "\"a\":%d", 1 + second), 0);
    }
    cr_assert(store.reads == 0 && payload_history_shared_count() == 0);
}

Test(payload_ties_nodes, devices_with_different_fields_share_rows)
{
    for (int second = 0; second < 20; second++) {
        cr_assert_eq(send_at("t", second, "\"a\":1"), 0);
        switch_nodes();
        cr_assert_eq(send_at("t", second, "\"b\":2"), 0);
        switch_nodes();
    }
    cr_assert(store.count == 20 && store.reads == 4);
}

Test(payload_ties_nodes, a_review_that_fails_moves_no_row)
{
    send_in_turn(0, 1);
    switch_nodes();
    store.refusal = ERR_BUSY;
    for (int second = 1; second < 1000; second++)
        cr_assert_eq(send_at("t", second, "\"a\":2"), 0);
    cr_assert_eq(store.reads, 2 + 5);
}

/* ---- Properties ---------------------------------------------------------------------------- */

/* Each message has a value of its own in `a`, so each needs a row. */
Test(payload_ties, each_message_is_stored_once_whatever_is_forgotten)
{
    enum { MESSAGES = 600, TOPICS = 40, SECONDS = 400 };
    static struct {
        char topic[8];
        int64_t second, moved_ns;
    } sent[MESSAGES];
    static bool is_taken[TOPICS][SECONDS];
    struct payload_ties *other = payload_ties_new(1 << 16);
    struct rand rand;

    rand_init(&rand, seed_of_run("ties"));
    for (uint32_t count = 0; count < MESSAGES;) {
        uint32_t event = (uint32_t)rand_below(&rand, 100), at = count;
        uint32_t topic = (uint32_t)rand_below(&rand, event % 2 ? 2 : TOPICS);

        if (event == 0) {
            restart((size_t)1 << rand_below(&rand, 20));
        } else if (event < 5) { /* The devices move to another node. */
            struct payload_ties *ties = other;

            other = store.source.ties;
            store.source = payload_ties_begin(ties, rig.arrival_ns);
        } else if (event < 40 && count > 0) {
            at = (uint32_t)rand_below(&rand, count);
            cr_assert_eq(send_at(sent[at].topic, sent[at].second, "\"a\":%u", at + 1),
                         sent[at].moved_ns);
        } else {
            (void)snprintf(sent[at].topic, sizeof sent[at].topic, "t%u", topic);
            sent[at].second = (int64_t)(event < 50 ? rand_below(&rand, SECONDS) : count / 20);
            sent[at].moved_ns = send_at(sent[at].topic, sent[at].second, "\"a\":%u", ++count);
            cr_assert_eq(sent[at].moved_ns != 0, is_taken[topic][sent[at].second]);
            is_taken[topic][sent[at].second] = true;
        }
        cr_assert_eq(store.count, count);
    }
    payload_ties_free(other);
}

Test(payload_ties_chance, only_a_clock_with_nanoseconds_has_round_timestamps_by_chance)
{
    const int64_t second = INT64_C(1700000000000000000);
    struct payload_ties_source source = {0};

    cr_assert_not(payload_ties_is_chance(&source, second + 1000), "nothing is known yet");
    for (int64_t ns = 1; ns < 1000; ns++)
        cr_assert_not(payload_ties_is_chance(&source, second + ns));
    cr_assert(payload_ties_is_chance(&source, second + 2000));
    cr_assert_not(payload_ties_is_chance(&source, second + 1000000), "a whole millisecond");
    cr_assert_not(payload_ties_is_chance(&source, second), "a whole second");
    for (int i = 0; i < 20; i++)
        (void)payload_ties_is_chance(&source, second + 3000);
    cr_assert_not(payload_ties_is_chance(&source, second + 4000), "a clock with microseconds");
}
