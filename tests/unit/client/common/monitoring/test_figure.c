#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/common/monitoring/figure.h"

struct queue {
    char name[8];
    uint32_t number;
    uint64_t sent;
    bool is_open;
    int64_t age_s;
    double share;
    const char *error;
};

static const struct figure readable[] = {
    {FIGURE(struct queue, name), "name", .label = "queue"},
    {FIGURE(struct queue, number), "number", .label = "number"},
    {FIGURE(struct queue, sent), "sent", "queue_sent_total", "Sent"},
    {FIGURE(struct queue, is_open), "open"},
    {0},
};

static const struct figure others[] = {
    {FIGURE(struct queue, age_s), "age_s", "queue_age_seconds", "Age"},
    {FIGURE(struct queue, share), NULL, "queue_ratio", "Share"},
    {FIGURE(struct queue, error), "error", "queue_failing", "Failing"},
    {0},
};

static const struct queue queues[] = {
    {"a\"", 1, UINT64_MAX, true, FIGURE_UNKNOWN, 0.25, "cut \xc3"}, {"b", 2, 7, false, -3, 1, ""}};

static void expect_json(json_t *json, const char *wanted)
{
    char *text = json_dumps(json, JSON_COMPACT);

    cr_assert_str_eq(text, wanted);
    free(text);
    json_decref(json);
}

static void expect_text(struct bytes *text, const char *wanted)
{
    bytes_put_u8(text, 0);
    cr_assert_str_eq((const char *)text->data, wanted);
    bytes_fini(text);
}

static bool is_open(const void *queue)
{
    return ((const struct queue *)queue)->is_open;
}

Test(figure, json_has_the_rows_with_a_key_and_is_always_valid)
{
    expect_json(figure_json(readable, &queues[0]),
                "{\"name\":\"a\\\"\",\"number\":1,\"sent\":9223372036854775807,\"open\":true}");
    expect_json(figure_list_json(others, FIGURE_LIST(queues, 2)),
                "[{\"age_s\":null,\"error\":\"cut \xef\xbf\xbd\"},{\"age_s\":-3,\"error\":\"\"}]");
}

Test(figure, metrics_have_labels_and_a_type_and_omit_what_is_unknown)
{
    struct figure_list list = FIGURE_LIST(queues, 2);
    struct bytes text = {0};

    list.is_shown = is_open;
    figure_list_metrics(readable, list, &text);
    expect_text(&text, "# HELP queue_sent_total Sent\n# TYPE queue_sent_total counter\n"
                       "queue_sent_total{queue=\"a\\\"\",number=\"1\"} 9223372036854775807\n");
    figure_metrics(others, &queues[0], &text);
    expect_text(&text,
                "# HELP queue_age_seconds Age\n# TYPE queue_age_seconds gauge\n"
                "# HELP queue_ratio Share\n# TYPE queue_ratio gauge\nqueue_ratio 0.25\n"
                "# HELP queue_failing Failing\n# TYPE queue_failing gauge\nqueue_failing 1\n");
}

Test(figure, reading_cuts_what_is_too_large_and_zeroes_what_is_wrong)
{
    json_t *json = json_loads(
        "{\"name\": \"far too long\", \"number\": 4294967296, \"sent\": -1, \"open\": 1}", 0, NULL);
    struct queue queue = queues[0];

    figure_read(readable, json, &queue);
    expect_json(figure_json(readable, &queue),
                "{\"name\":\"far too\",\"number\":4294967295,\"sent\":0,\"open\":false}");
    json_decref(json);
}
