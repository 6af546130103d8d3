/*
 * Parses the same bytes as a template, a rule file, a request for rules, the labels of a
 * checkpoint, the JSON of an alarm, the URL and the response of a receiver, and the settings and
 * the queue of a webhook.
 */
#include <stdlib.h>

#include "node/api/http/alarm_json.h"
#include "node/rules/evaluate/rule_file.h"
#include "node/rules/evaluate/rule_json.h"
#include "node/rules/evaluate/rule_rows.h"
#include "node/rules/notify/notifier_clock.h"
#include "node/rules/notify/webhook_config.h"
#include "node/rules/notify/webhook_form.h"
#include "node/rules/notify/webhook_queue.h"
#include "node/rules/template/template.h"
#include "storage/base/check.h"
#include "tests/support/http_response.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { RULES_MAX = 8 };

static const struct slice labels = {"\4host\7a.b:910\4size\0042048", 23};

static enum err query(void *arg, struct slice text, struct template_value *ret_samples)
{
    const struct template_sample *samples = arg;

    *ret_samples = (struct template_value){
        .kind = TEMPLATE_SAMPLES, .samples = samples, .count = text.size % 4};
    return ERR_OK;
}

static void expand(struct slice text)
{
    struct template_sample samples[] = {{labels, 1}, {{0}, 2}, {labels, 3}};
    struct template_data data = {
        .labels = labels, .value = 1234.5, .query = query, .query_arg = samples};
    struct bytes out = {0};
    enum err err = template_check(text);

    CHECK(err == ERR_OK || err == ERR_INVALID || err == ERR_LIMIT);
    CHECK(template_expand(text, &data, &out) != ERR_END);
    CHECK(out.size <= TEMPLATE_OUTPUT_MAX);
    CHECK(err == ERR_OK || (out.size > 0 && out.data[0] == '<'));
    bytes_fini(&out);
}

static void restore(const struct rule_set *set, struct slice text)
{
    struct bytes own = {0}, state = {0};
    struct promql_series series = {.values = (double[]){5}, .count = 1};
    struct promql_set found = {.grid.start_ms = 9, .series = &series, .count = 1};
    int64_t latest_ms = 0;

    promql_labels_put(&own, PROMQL_NAME_LABEL, slice_from_text("ALERTS_CHECKPOINT_evaluated"));
    promql_labels_put(&own, slice_from_text("alert"), text);
    series.labels = bytes_slice(&own);
    CHECK(rule_rows_restore(set, &(struct rule){.is_alert = true}, 0, &found, &latest_ms, &state) ==
          ERR_OK);
    bytes_fini(&own);
    bytes_fini(&state);
}

static void describe(struct rule_set *set, struct slice text)
{
    struct rule_table table = {.resend_ms = 1};
    const struct documents stored = {0};
    struct bytes out = {0};
    enum err err;

    CHECK(rule_table_use(&table, set));
    for (uint32_t i = 0; i < set->rule_count && i < RULES_MAX; i++)
        (void)(rule_rows_label(set, &set->rules[i], labels, 1, &(struct rule_labeling){0}, &out) ==
               ERR_OK);
    bytes_clear(&out);
    err = rule_json_describe(&table, &stored, (struct slice){"\0\1d\0\0\0", 6}, &out);
    CHECK(err == ERR_OK || err == ERR_LIMIT);
    err = rule_json_describe(&table, &stored, text, &out);
    CHECK(err == ERR_OK || err == ERR_LIMIT || err == ERR_INVALID);
    bytes_fini(&out);
    rule_table_fini(&table);
}

/* With the bytes as an annotation, the headers must still have no empty line. */
static void post(const struct rule_set *set, struct slice settings, struct slice text)
{
    struct webhook_message message = {.receiver = "w", .secrets_dir = "/nonexistent", .set = set};
    struct http_transfer_response response = http_response_of(text);
    struct notifier_request request = {.url = {0}};
    struct bytes annotations = {0};
    struct webhook_target target;
    struct notifier_url url;

    if (webhook_config_read("w", settings, &target) != ERR_OK)
        return;
    webhook_message_make_test(&message, false, 1);
    promql_labels_put(&annotations, slice_from_text("summary"), text);
    message.annotations = bytes_text(&annotations);
    if (webhook_message_put(&target, &message, &request, &url) == ERR_OK)
        CHECK(!slice_contains(bytes_text(&request.headers), "\r\n\r\n"));
    CHECK(webhook_message_check(&target, bytes_text(&request.headers), &response) != ERR_OK ||
          response.status / 100 == 2 || target.keys[WEBHOOK_EXPECT] != NULL);
    CHECK(notifier_http_check(&response) != ERR_OK || response.status / 100 == 2);
    (void)http_headers_retry_after_s(response.head);
    (void)notifier_clock_take(&(struct notifier_clock){0}, http_headers_date_s(response.head), 0,
                              (struct notifier_moment){1, 1});
    yaml_tree_fini(&target.tree);
    bytes_fini(&annotations);
    notifier_http_wipe(&request);
}

/* Whatever was decoded can be used, and is decoded again after that. */
static void deliver(struct slice text)
{
    const struct webhook_episode *next;
    struct webhook_queue queue;
    struct bytes out = {0};

    if (webhook_queue_get(text, &queue) != ERR_OK)
        return;
    if (queue.count > 0)
        webhook_queue_observe(&queue, queue.episodes[0].rule, (struct slice){0}, 5);
    while ((next = webhook_queue_choose(&queue, true, 0)) != NULL) {
        promql_labels_print(&out, next->labels);
        promql_labels_print(&out, next->annotations);
        webhook_queue_end(&queue, next->id, WEBHOOK_DELIVERED, 0);
    }
    bytes_clear(&out);
    webhook_queue_put(&queue, &out);
    webhook_queue_fini(&queue);
    CHECK(webhook_queue_get(bytes_text(&out), &queue) == ERR_OK);
    webhook_queue_fini(&queue);
    bytes_fini(&out);
}

/* A form is recognized in its document. */
static void fill_in(struct slice text)
{
    char *scratch = malloc(text.size + 1);
    struct webhook_form form, found;
    struct bytes document = {0};

    CHECK(scratch != NULL);
    if (webhook_form_read(text, scratch, &form) == ERR_OK) {
        webhook_form_put("a", &form, &document);
        CHECK(webhook_form_find("a", bytes_text(&document), &found) == ERR_OK);
        CHECK(found.format == form.format && found.login == form.login);
    }
    bytes_fini(&document);
    free(scratch);
}

/* The document that is written for an alarm is read as that same alarm. */
static void store_alarm(struct slice text)
{
    struct alarm_json form = {.document.set = NULL};
    struct alarm_document read;
    struct bytes document = {0};

    if (alarm_json_read(&form, text, 1) == ERR_OK &&
        alarm_document_put("rules/a.alarm", &form.document, &document) == ERR_OK &&
        alarm_document_read("rules/a.alarm", bytes_text(&document), &read) == ERR_OK) {
        CHECK(!read.is_customized);
        CHECK(alarm_identity(&read.alarm) == alarm_identity(&form.document.alarm));
        alarm_json_put(&read, &document);
        alarm_document_fini(&read);
    }
    bytes_fini(&document);
    alarm_json_fini(&form);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct options_rules options = {.database = "d", .interval_ms = 1000};
    struct slice text = {size > 0 ? (const char *)data : "", size};
    struct notifier_url url;
    struct rule_set *set;

    expand(text);
    CHECK(notifier_http_url(text, &url) != ERR_OK || (url.port > 0 && url.host[0] != '\0'));
    CHECK(webhook_message_check_proxy(text) != ERR_OK || slice_starts_with(text, "http://"));
    CHECK(rule_set_new(&options, &set) == ERR_OK);
    restore(set, text);
    post(set, text, text);
    post(set, slice_from_text("{url: 'http://h', headers: {A: '{{ $annotations.summary }}'}}"),
         text);
    deliver(text);
    fill_in(text);
    store_alarm(text);
    if (rule_file_read(set, "r.yml", text) == ERR_OK)
        describe(set, text);
    else
        CHECK(strncmp(err_detail(), "r.yml:", 6) == 0);
    rule_set_unref(set);
    return 0;
}
