/*
 * Which series of queued messages a preview adds, and where it ends.
 */
#include "client/common/payload/payload_preview.h"

#include "tests/support/ties_rig.h"

TestSuite(payload_preview, .init = store_open, .fini = store_close);

/* Message n is for the series t/(n % series). The first one waits. */
struct trial {
    uint64_t messages, series;
    bool is_forgotten;
    size_t bytes_max; /* 0: there is no limit. */
    struct slice database;
};

static bool peek(void *ctx, uint64_t number, struct payload_message *ret_message)
{
    static char topic[32];
    const struct trial *trial = ctx;

    (void)snprintf(topic, sizeof topic, "t/%" PRIu64, number % trial->series);
    *ret_message = (struct payload_message){.topic = slice_from_text(topic),
                                            .bytes = slice_from_text("{\"ts\":1799999000,\"a\":1}"),
                                            .arrival_ns = rig.arrival_ns};
    return number < trial->messages;
}

static void expect_chain(struct trial trial, uint64_t end, uint32_t histories)
{
    struct payload_preview_queue queue = {.peek = peek, .ctx = &trial, .database = trial.database};
    struct payload_preview *preview = payload_preview_new();
    struct payload_history *history =
        history_at("t/0", 0, trial.is_forgotten ? PAYLOAD_TIES_FORGOTTEN : PAYLOAD_TIES_UNKNOWN);
    size_t bytes_max = trial.bytes_max != 0 ? trial.bytes_max : SIZE_MAX;
    uint32_t count = 0;

    cr_assert_eq(payload_preview_extend(preview, history, &queue, 1, bytes_max), end);
    for (const struct payload_history *each = history; each != NULL; each = each->next)
        count++;
    cr_assert_eq(count, histories);
    payload_history_free(history);
    payload_preview_free(preview);
}

Test(payload_preview, it_adds_each_unknown_series_of_the_database_once)
{
    (void)send_at("t/3", 0, "\"a\":1");
    expect_chain((struct trial){.messages = 30, .series = 10}, 30, 9);
    expect_chain((struct trial){.messages = 30, .series = 10, .database = {"other", 5}}, 30, 1);
}

Test(payload_preview, its_work_and_memory_are_limited)
{
    expect_chain((struct trial){.messages = 9999, .series = 10}, 10 + PAYLOAD_PREVIEW_IDLE_MAX, 10);
    expect_chain((struct trial){.messages = 9999, .series = 9999}, PAYLOAD_PREVIEW_MAX,
                 PAYLOAD_PREVIEW_MAX);
    expect_chain((struct trial){.messages = 9999, .series = 9999, .bytes_max = 1}, 2, 2);
}

Test(payload_preview, a_forgotten_series_is_not_read_while_writes_may_be_in_flight)
{
    for (int second = 0; second < 1000; second++)
        (void)send_at("t/3", second, "\"a\":1");
    expect_chain((struct trial){.messages = 10, .series = 10}, 3, 3);
    expect_chain((struct trial){.messages = 10, .series = 10, .is_forgotten = true}, 10, 10);
}
