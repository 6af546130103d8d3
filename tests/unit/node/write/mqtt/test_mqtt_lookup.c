/*
 * Inboxes that wait for the lookup of a series.
 */
#include "client/common/payload/payload_survey.h"
#include "node/query/executor/database_list.h"
#include "node/worker/memory.h"
#include "node/write/mqtt/mqtt_inbox.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"
#include "tests/unit/node/write/mqtt/lookup_fake.h"

enum { INBOXES = MQTT_LOOKUPS_MAX + 2 };

static struct mqtt_inbox_context context = {.worker = &worker};
static struct mqtt_inbox inboxes[INBOXES];

enum err database_list_resolve(struct worker *of, struct slice name, struct policy_storage *ret)
{
    (void)of;
    ret->size = (size_t)snprintf(ret->text, sizeof ret->text, "%.*s", (int)name.size, name.data);
    return ERR_OK;
}

static void progress(struct mqtt_inbox *inbox, enum err err)
{
    (void)inbox;
    cr_assert_eq(err, ERR_OK, "%s", err_detail());
}

static void start(void)
{
    static const struct mqtt_inbox_events events = {.progress = progress};

    open_ingest();
    answer_at_once = holds_queries = worker.access_current = true;
    node.time.offset_ns = 1800000000 * (int64_t)NS_PER_S - (int64_t)clk_boot_ns();
    context = (struct mqtt_inbox_context){.worker = &worker,
                                          .ingest = ingest,
                                          .payload = payload_new(),
                                          .events = &events,
                                          .lookups = mqtt_lookups_new(&worker)};
    for (unsigned i = 0; i < INBOXES; i++)
        inboxes[i] =
            (struct mqtt_inbox){.context = &context, .database = "db", .key.kind = ACCESS_TRUSTED};
}

static void commit(void)
{
    for (unsigned i = 0; i < 20; i++) {
        turn();
        while (sent_count > 0)
            answer_block();
    }
}

static void stop(void)
{
    for (unsigned i = 0; i < INBOXES; i++)
        mqtt_inbox_fini(&inboxes[i]);
    settle();
    mqtt_lookups_free(context.lookups);
    payload_free(context.payload);
    close_ingest();
}

TestSuite(mqtt_lookup, .init = start, .fini = stop);

static void publish(unsigned at, const char *topic, const char *payload)
{
    struct mqtt_publish message = {.topic = slice_from_text(topic),
                                   .payload = slice_from_text(payload)};

    cr_assert(mqtt_inbox_add(&inboxes[at], &message, MQTT_INBOX_MESSAGE));
    mqtt_inbox_run(&inboxes[at]);
}

static uint64_t rows(void)
{
    return mqtt_stats_get(NULL).of[MQTT_COUNT_ROWS];
}

static void retry_after(uint64_t ms)
{
    now_ms += ms;
    commit();
    mqtt_inbox_tick(inboxes, now_ms);
}

Test(mqtt_lookup, a_message_is_finished_after_its_lookup_and_all_its_rows)
{
    publish(0, "t", "[{\"x\":1},{\"ts\":1799999000,\"x\":2}]");
    publish(0, "t", "{\"ts\":1799999000,\"x\":3}");
    commit();
    cr_assert(query_count == 1 && inboxes->finished == 0);
    end_query(&queries[0], ERR_OK);
    cr_assert_eq(inboxes->finished, 0);
    commit();
    cr_assert(query_count == 1 && inboxes->finished == 2 && rows() == 3);
}

Test(mqtt_lookup, ties_count_toward_their_budget_once_there_are_any)
{
    uint64_t before = memory_used(BUDGET_SERIES_CACHE);

    mqtt_lookups_tick(context.lookups);
    cr_assert_eq(memory_used(BUDGET_SERIES_CACHE), before);
    publish(0, "t", "{\"ts\":1799999000,\"x\":1}");
    before = memory_used(BUDGET_SERIES_CACHE);
    mqtt_lookups_tick(context.lookups);
    cr_assert_gt(memory_used(BUDGET_SERIES_CACHE), before);
}

Test(mqtt_lookup, lookups_take_turns_and_may_be_dropped)
{
    for (unsigned i = 0; i < INBOXES; i++)
        publish(i, (char[]){(char)('a' + i), 0}, "{\"ts\":1799999000,\"x\":1}");
    cr_assert_eq(query_count, MQTT_LOOKUPS_MAX);
    mqtt_inbox_fini(&inboxes[0]);
    mqtt_inbox_fini(&inboxes[INBOXES - 2]);
    mqtt_lookups_tick(context.lookups);
    cr_assert_eq(query_count, MQTT_LOOKUPS_MAX + 1);
    for (unsigned i = 1; i < query_count; i++)
        end_query(&queries[i], ERR_OK);
    commit();
    cr_assert(rows() == INBOXES - 2 && inboxes[INBOXES - 1].finished == 1);
}

Test(mqtt_lookup, a_busy_shard_delays_a_row_but_does_not_block_it)
{
    publish(0, "t", "{\"ts\":1799999000,\"x\":1}");
    end_query(&queries[0], ERR_BUSY);
    retry_after(TIME_LIMIT_MQTT_RETRY_MS / 2);
    end_query(&queries[1], ERR_UNAVAILABLE);
    retry_after(100);
    cr_assert(query_count == 3 && rows() == 0);
    end_query(&queries[2], ERR_TIMEOUT);
    commit();
    cr_assert(rows() == 1 && inboxes->finished == 1);
}

Test(mqtt_lookup, forgotten_rows_are_committed_before_they_are_read)
{
    holds_queries = false;
    for (unsigned i = 0; i < 1000; i++) {
        char text[64];

        (void)snprintf(text, sizeof text, "{\"ts\":%u,\"x\":1}", 1799990000 + i);
        publish(0, "t", text);
        if (i % 20 == 0)
            commit();
    }
    publish(0, "t", "{\"ts\":1799990000,\"x\":2}");
    cr_assert_eq(query_count, 1);
    commit();
    cr_assert(query_count == 2 && inboxes->finished == 1001);
}

/* ---- Batches ------------------------------------------------------------------------------- */

/* Add a message for a series of the table t, without running the inbox. */
static void add_series(unsigned at, unsigned series)
{
    struct mqtt_publish message = {.payload = slice_from_text("{\"ts\":1799999000,\"x\":1}")};
    char topic[16];

    (void)snprintf(topic, sizeof topic, "t/%u", series);
    message.topic = slice_from_text(topic);
    cr_assert(mqtt_inbox_add(&inboxes[at], &message, MQTT_INBOX_MESSAGE));
}

static void publish_series(unsigned at, unsigned series)
{
    add_series(at, series);
    mqtt_inbox_run(&inboxes[at]);
}

/* End all queries, including those that start meanwhile. Returns how many series they have read. */
static unsigned end_all(void)
{
    unsigned series = 0;

    for (unsigned i = 0; i < query_count; i++) {
        if (queries[i].sink.end != NULL) {
            series += queries[i].series;
            end_query(&queries[i], ERR_OK);
            commit();
        }
    }
    return series;
}

/* Make inboxes 1 to 3 wait for query 1, which is a batch of the series t/1 to t/3. */
static void start_batch(void)
{
    node.shards = 1;
    for (unsigned i = 0; i <= 3; i++)
        publish_series(i, i);
    node.shards = SHARDS;
    end_query(&queries[0], ERR_OK);
    commit();
    cr_assert(query_count == 2 && queries[1].series == 3 && rows() == 1);
}

static void respond_with_row(const struct query_run *run, const char *topic)
{
    struct columns columns = {0};
    struct bytes bytes = {0};
    struct buf *buf;
    uint32_t at;

    cr_assert_eq(columns_column(&columns, slice_from_text("time"), COLUMN_TIME, FIELD_INT, &at),
                 ERR_OK);
    cr_assert_eq(columns_column(&columns, slice_from_text("topic"), COLUMN_TAG, FIELD_STRING, &at),
                 ERR_OK);
    cr_assert_eq(columns_row(&columns), ERR_OK);
    columns_set(&columns, 0, 1799999000 * (uint64_t)NS_PER_S);
    cr_assert_eq(columns_set_string(&columns, at, topic, strlen(topic)), ERR_OK);
    columns_encode(&columns, &bytes);
    buf = buf_from(&bytes);
    run->sink.batch(run->sink.ctx, buf);
    buf_unref(buf);
    bytes_fini(&bytes);
    columns_fini(&columns);
}

Test(mqtt_lookup, connections_share_the_next_query_of_their_shard)
{
    for (unsigned i = 0; i < INBOXES; i++)
        publish_series(i, i);
    cr_assert_eq(end_all(), INBOXES);
    cr_assert(query_count <= 2 * SHARDS && rows() == INBOXES);
}

Test(mqtt_lookup, a_query_that_began_before_a_message_does_not_serve_it)
{
    publish_series(0, 7);
    publish_series(1, 7);
    end_query(&queries[0], ERR_OK);
    commit();
    cr_assert(query_count == 2 && inboxes[0].finished == 1 && inboxes[1].finished == 0);
}

Test(mqtt_lookup, the_queued_messages_of_a_connection_share_queries)
{
    for (unsigned i = 0; i < 1000; i++)
        add_series(0, i % 500);
    mqtt_inbox_run(inboxes);
    cr_assert_eq(end_all(), 500);
    cr_assert(query_count == SHARDS && rows() == 1000);
}

Test(mqtt_lookup, reads_that_found_no_leader_are_repeated_together)
{
    for (unsigned i = 0; i < 200; i++)
        add_series(0, i);
    mqtt_inbox_run(inboxes);
    for (unsigned i = 0; i < SHARDS; i++)
        end_query(&queries[i], ERR_UNAVAILABLE);
    retry_after(100);
    end_query(&queries[2 * SHARDS - 1], ERR_UNAVAILABLE); /* This one lacks the first read. */
    cr_assert_eq(end_all(), 200);
    cr_assert(query_count == 2 * SHARDS + 1 && rows() == 200);
}

Test(mqtt_lookup, a_batch_runs_while_any_connection_waits_for_it)
{
    start_batch();
    mqtt_inbox_fini(&inboxes[1]);
    mqtt_inbox_fini(&inboxes[3]);
    respond_with_row(&queries[1], "t/1");
    cr_assert(end_all() == 3 && inboxes[2].finished == 1);
}

Test(mqtt_lookup, a_batch_that_fails_makes_no_connection_guess)
{
    start_batch();
    end_query(&queries[1], ERR_INVALID);
    commit();
    cr_assert(query_count == 2 + 3 && rows() == 1);
    cr_assert(end_all() == 3 && rows() == 4);
}

Test(mqtt_lookup, a_full_page_serves_only_its_complete_series)
{
    start_batch();
    respond_with_row(&queries[1], "t/2");
    for (unsigned i = 1; i <= 2; i++) {
        respond_with_row(&queries[i], "t/3");
        queries[i].is_cut = true;
        end_query(&queries[i], ERR_OK);
        commit();
        cr_assert(inboxes[2].finished == 1 && rows() == 2);
    }
    cr_assert(queries[2].series == 2 && query_count == 3 + 2);
    cr_assert(end_all() == 2 && rows() == 4);
}

/* ---- Surveys ------------------------------------------------------------------------------- */

static void publish_one_by_one(unsigned count)
{
    holds_queries = false;
    for (unsigned i = 0; i < count; i++) {
        publish_series(0, i);
        commit();
    }
    holds_queries = true;
}

Test(mqtt_lookup, many_series_of_a_table_take_one_survey)
{
    publish_one_by_one(200);
    cr_assert(query_count == PAYLOAD_SURVEY_AFTER + 1 && rows() == 200);
}

Test(mqtt_lookup, a_survey_may_fail_or_be_dropped)
{
    for (unsigned round = 0; round < 2; round++) {
        publish_one_by_one(PAYLOAD_SURVEY_AFTER);
        publish_series(0, PAYLOAD_SURVEY_AFTER);
        if (round == 0) {
            mqtt_inbox_fini(inboxes);
            *inboxes = inboxes[1];
        }
    }
    end_query(&queries[query_count - 1], ERR_LIMIT);
    cr_assert_eq(query_count, 2 * (PAYLOAD_SURVEY_AFTER + 1) + 1, "the series is read alone");
    end_query(&queries[query_count - 1], ERR_OK);
    commit();
    cr_assert_eq(inboxes->finished, PAYLOAD_SURVEY_AFTER + 1);
}
