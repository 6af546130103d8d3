/* The delivery rule of webhooks: in a model with failovers, and at each of its limits. */
#include "node/rules/notify/webhook_queue.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/rule_state.h"
#include "tests/support/boundaries.h"
#include "tests/support/seed.h"

static struct webhook_queue queue;
static struct bytes state, document;
static uint64_t clock_ms;
static const char *summary = "too hot"; /* Of the alerts that observe() makes. */

static const char *long_text(void)
{
    static char text[WEBHOOK_ANNOTATION_MAX];

    return memset(text, 'x', sizeof text - 1);
}

static void release(void)
{
    webhook_queue_fini(&queue);
    bytes_fini(&state);
    bytes_fini(&document);
    clock_ms = 0;
    summary = "too hot";
}

TestSuite(webhook_queue, .fini = release);

static void put_alert(struct bytes *out, unsigned number, int64_t fired_ms, int64_t resolved_ms,
                      const char *text)
{
    struct bytes labels = {0}, annotations = {0};
    char name[16];

    (void)snprintf(name, sizeof name, "A%05u", number);
    promql_labels_put(&labels, slice_from_text("alertname"), slice_from_text(name));
    promql_labels_put(&annotations, slice_from_text("summary"), slice_from_text(text));
    rule_state_put(out, &(struct rule_alert){.labels = bytes_text(&labels),
                                             .annotations = bytes_text(&annotations),
                                             .value = 1.5,
                                             .ms = {[RULE_ACTIVE] = resolved_ms == 0,
                                                    [RULE_FIRED] = fired_ms,
                                                    [RULE_RESOLVED] = resolved_ms}});
    bytes_fini(&labels);
    bytes_fini(&annotations);
}

static void store(void)
{
    bytes_clear(&document);
    webhook_queue_put(&queue, &document);
    webhook_queue_stored(&queue, queue.revision);
}

static void reload(void)
{
    webhook_queue_fini(&queue);
    cr_assert_eq(webhook_queue_get(bytes_text(&document), &queue), ERR_OK, "%s", err_detail());
}

/* Observe a rule that has `count` alerts with the same times. */
static void observe(uint64_t rule, unsigned count, int64_t fired_ms, int64_t resolved_ms,
                    int64_t now_ms)
{
    bytes_clear(&state);
    for (unsigned i = 0; i < count; i++)
        put_alert(&state, i, fired_ms, resolved_ms, summary);
    webhook_queue_observe(&queue, rule, bytes_text(&state), now_ms);
}

/* End all messages that can be sent. Returns the number of them, and in `told` the first ones. */
static char told[64];
static unsigned drain(void)
{
    const struct webhook_episode *next;
    unsigned count = 0;

    told[0] = '\0';
    for (; (next = webhook_queue_choose(&queue, true, UINT64_MAX)) != NULL ||
           (store(), next = webhook_queue_choose(&queue, true, UINT64_MAX)) != NULL;
         count++) {
        (void)snprintf(told + strlen(told), sizeof told - strlen(told), "%c%d ", "FR"[next->stage],
                       (int)(next->stage == WEBHOOK_FIRING ? next->fired_ms : next->resolved_ms));
        webhook_queue_end(&queue, next->id, WEBHOOK_DELIVERED, 0);
    }
    return count;
}

/* ---- Cases --------------------------------------------------------------------------------- */

Test(webhook_queue, an_alert_that_has_vanished_is_resolved_unless_it_is_pending_again)
{
    observe(1, 1, 10, 0, 10);
    observe(1, 1, 0, 0, 20);
    cr_assert(drain() == 1 && strcmp(told, "F10 ") == 0, "%s", told);
    reload();
    observe(1, 0, 0, 0, 30);
    cr_assert(drain() == 1 && strcmp(told, "R30 ") == 0, "%s", told);
    observe(1, 1, 40, 0, 40);
    webhook_queue_keep_rules(&queue, &(struct rule_set){.rule_count = 0}, 50);
    cr_assert(drain() == 2 && strcmp(told, "F40 R50 ") == 0, "%s", told);
}

Test(webhook_queue, a_restored_state_adds_what_has_just_fired_and_resolves_nothing)
{
    struct bytes first = {0};
    struct rule_alert alert;

    observe(1, 1, 10, 0, 10);
    cr_assert_eq(drain(), 1);
    put_alert(&first, 1, 20, 0, "");
    cr_assert(rule_state_next(&(struct slice){(char *)first.data, first.size}, &alert));
    alert.ms[RULE_EVALUATED] = 20;
    bytes_clear(&state);
    rule_state_put(&state, &alert);
    put_alert(&state, 2, 5, 6, "");
    bytes_fini(&first);
    for (int i = 0; i < 2; i++)
        webhook_queue_recover(&queue, 1, bytes_text(&state), 20);
    cr_assert(drain() == 1 && strcmp(told, "F20 ") == 0, "%s", told);
}

Test(webhook_queue, an_outdated_checkpoint_counts_only_if_its_alert_still_fires)
{
    struct bytes stored = {0};
    struct rule_alert alert;

    observe(1, 1, 10, 0, 10);
    cr_assert(rule_state_next(&(struct slice){(char *)state.data, state.size}, &alert));
    alert.ms[RULE_EVALUATED] = 10;
    rule_state_put(&stored, &alert);
    observe(1, 1, 10, 20, 20);
    observe(1, 0, 0, 0, 30);
    cr_assert_eq(drain(), 2);
    reload();
    cr_assert_eq(webhook_queue_resolved_ms(&queue, 1), 20);
    webhook_queue_recover(&queue, 1, bytes_text(&stored), 10);
    bytes_fini(&stored);
    observe(1, 1, 10, 40, 40);
    cr_assert_eq(drain(), 0, "%s", told);
    observe(1, 1, 10, 0, 50);
    cr_assert_eq(drain(), 1);
}

Test(webhook_queue, a_resolution_hides_nothing_after_a_loss_or_a_clock_that_is_set_back)
{
    observe(1, 1, 90, 100, 100);
    cr_assert_eq(drain(), 2);
    observe(1, 0, 0, 0, 10);
    cr_assert_eq(drain(), 0);
    reload();
    observe(1, 1, 20, 30, 30);
    cr_assert_eq(drain(), 2);
    webhook_queue_lose(&queue, 1);
    cr_assert_eq(webhook_queue_resolved_ms(&queue, 1), 0);
    observe(1, 1, 25, 40, 40);
    cr_assert_eq(drain(), 2);
}

Test(webhook_queue, the_records_of_quiet_rules_are_limited)
{
    for (uint64_t rule = 1; rule <= 2 * WEBHOOK_RULES_KEPT; rule++) {
        observe(rule, 1, 10, 20, 20);
        observe(rule, 0, 0, 0, 30);
    }
    cr_assert_eq(queue.rule_count, WEBHOOK_RULES_KEPT);
}

Test(webhook_queue, a_new_webhook_gets_what_fires_but_not_what_is_over)
{
    queue.since_ms = 100;
    observe(1, 1, 10, 20, 110);
    observe(2, 1, 30, 0, 110);
    cr_assert(drain() == 1 && strcmp(told, "F30 ") == 0, "%s", told);
}

Test(webhook_queue, a_rejected_message_is_abandoned_only_for_the_next_of_its_alert)
{
    uint32_t failed;

    observe(1, 1, 10, 0, 10);
    store();
    for (int i = 0; i < 3 * WEBHOOK_REJECTIONS_MAX; i++, clock_ms += 60000) {
        webhook_queue_end(&queue, webhook_queue_choose(&queue, true, clock_ms)->id,
                          WEBHOOK_REJECTED, clock_ms);
        cr_assert_null(webhook_queue_choose(&queue, true, clock_ms));
    }
    cr_assert(webhook_queue_waiting(&queue, &failed) == 1 && failed == 1 && queue.lost == 0);
    observe(2, 1, 15, 0, 15);
    observe(1, 1, 10, 20, 20);
    store();
    cr_assert_eq(webhook_queue_choose(&queue, true, clock_ms)->rule, 2);
    webhook_queue_end(&queue, webhook_queue_choose(&queue, true, clock_ms)->id, WEBHOOK_REJECTED,
                      clock_ms);
    cr_assert(drain() == 1 && strcmp(told, "R20 ") == 0, "%s", told);
    cr_assert(queue.lost == 1 && strstr(queue.loss, "A00000") != NULL);
}

/* Doubt every message that is due within so many seconds. Returns their number. */
static unsigned doubt_for(unsigned seconds)
{
    const struct webhook_episode *next;
    unsigned count = 0;

    for (; seconds > 0; seconds--, clock_ms += 1000) {
        store();
        if ((next = webhook_queue_choose(&queue, true, clock_ms)) == NULL)
            continue;
        webhook_queue_end(&queue, next->id, WEBHOOK_DOUBTED, clock_ms);
        count++;
    }
    return count;
}

Test(webhook_queue, a_doubted_message_is_repeated_for_an_hour_and_then_reported_as_lost)
{
    observe(1, 1, 10, 0, 10);
    cr_assert(doubt_for(3600) == WEBHOOK_DOUBTS_MAX - 1 && queue.lost == 0);
    cr_assert(doubt_for(20000) == 1 && queue.lost == 1 && strstr(queue.loss, "expect") != NULL);
    observe(1, 1, 10, 20, 20);
    cr_assert(drain() == 1 && strcmp(told, "R20 ") == 0, "%s", told);
}

Test(webhook_queue, a_doubted_message_does_not_hold_back_its_resolution)
{
    observe(1, 1, 10, 0, 10);
    cr_assert_eq(doubt_for(60), WEBHOOK_REJECTIONS_MAX + 1);
    webhook_queue_wake(&queue);
    cr_assert_eq(doubt_for(60), 1);
    observe(1, 1, 10, 20, 20);
    cr_assert(doubt_for(1) == 1 && queue.lost == 1);
    store();
    cr_assert_eq(webhook_queue_choose(&queue, false, clock_ms)->stage, WEBHOOK_RESOLVED);
}

Test(webhook_queue, rules_take_turns)
{
    observe(UINT64_MAX, 4, 10, 0, 10);
    observe(7, 1, 30, 0, 30);
    observe(3, 2, 20, 0, 30);
    cr_assert(drain() == 7 && strcmp(told, "F20 F30 F10 F20 F10 F10 F10 ") == 0, "%s", told);
}

Test(webhook_queue, messages_that_go_together_have_one_rule_and_status_and_were_not_rejected)
{
    const struct webhook_episode *first, *each;
    uint32_t at = 0, count = 0;

    observe(1, 2, 10, 0, 10);
    cr_assert_eq(drain(), 2);
    observe(1, 6, 20, 0, 20); /* The first two must be resolved before they fire again. */
    observe(2, 3, 20, 0, 20);
    store();
    queue.turn = 1;
    first = webhook_queue_choose(&queue, true, 0);
    cr_assert(first->rule == 1 && first->stage == WEBHOOK_RESOLVED);
    cr_assert_eq(webhook_queue_choose_alike(&queue, first, &at)->stage, WEBHOOK_RESOLVED);
    cr_assert_null(webhook_queue_choose_alike(&queue, first, &at));

    queue.turn = 1;
    webhook_queue_end(&queue, webhook_queue_choose(&queue, true, 0)->id, WEBHOOK_REJECTED, 0);
    queue.turn = 1;
    first = webhook_queue_choose(&queue, true, 0);
    for (at = 0; (each = webhook_queue_choose_alike(&queue, first, &at)) != NULL; count++)
        cr_assert(each->rule == 1 && each->stage == WEBHOOK_FIRING);
    cr_assert_eq(count, 2);
}

Test(webhook_queue, a_storm_that_cannot_be_stored_whole_is_delivered_from_memory)
{
    enum { STORM = 200 };

    summary = long_text();
    observe(1, STORM, 10, 0, 10);
    cr_assert(webhook_queue_check_size(&queue) == ERR_LIMIT && strstr(err_detail(), "A0") != NULL);
    cr_assert_eq(drain(), STORM);
    observe(1, STORM, 10, 20, 20);
    cr_assert_eq(drain(), STORM);
    cr_assert_eq(webhook_queue_check_size(&queue), ERR_OK);
    reload();
    cr_assert(queue.count == 0 && queue.lost == 0);
}

Test(webhook_queue, a_successor_reports_the_rest_of_a_storm_and_sends_what_still_fires)
{
    enum { STORM = 200 };

    summary = long_text();
    observe(1, STORM, 10, 0, 10);
    observe(2, 1, 15, 0, 15);
    store();
    reload();
    cr_assert(queue.lost > 0 && queue.lost == 2 * (STORM + 1 - queue.count));
    cr_assert(queue.episodes[queue.count - 1].rule == 2 && strstr(queue.loss, "ALERTS") != NULL);
    observe(1, STORM, 10, 0, 20);
    cr_assert_eq(drain(), STORM + 1);
}

Test(webhook_queue, a_flood_is_counted_once_and_displaces_no_other_rule)
{
    enum { FLOOD = 300 };
    unsigned delivered;

    summary = long_text();
    observe(1, 1, 5, 0, 5);
    observe(2, FLOOD, 10, 0, 10);
    observe(3, 1, 15, 0, 15);
    cr_assert_leq(queue.bytes, WEBHOOK_QUEUE_MEMORY_MAX);
    cr_assert(queue.episodes[0].rule == 1 && queue.episodes[queue.count - 1].rule == 3);
    cr_assert(strstr(queue.loss, "aggregate") != NULL && strstr(queue.loss, "receiver") == NULL);
    delivered = drain();
    observe(2, FLOOD, 10, 0, 20);
    observe(2, FLOOD, 10, 30, 30);
    delivered += drain();
    cr_assert(queue.lost > 0 && delivered + queue.lost == 2 * FLOOD + 2);
    reload();
    observe(2, FLOOD, 10, 30, 35);
    observe(2, 1, 40, 0, 40);
    cr_assert_eq(drain(), 1);
}

Test(webhook_queue, an_alert_that_flaps_through_a_long_outage_keeps_its_latest_episodes)
{
    enum { FLAPS = 300 };

    summary = long_text();
    for (int64_t ms = 2; ms <= 2 * FLAPS; ms += 2) {
        observe(1, 1, ms, 0, ms);
        observe(1, 1, ms, ms + 1, ms + 1);
    }
    cr_assert_eq(queue.lost, 2 * (FLAPS - queue.count));
    cr_assert(queue.lost > 0 && queue.episodes[0].fired_ms == (int64_t)queue.lost + 2);
    cr_assert_not_null(strstr(queue.loss, "receiver"));
    store();
    reload();
}

Test(webhook_queue, a_long_annotation_is_cut_between_characters)
{
    static char text[3 * WEBHOOK_ANNOTATION_MAX + 1];
    struct slice kept;

    for (size_t i = 0; i + 3 < sizeof text; i += 3)
        memcpy(text + i, "\xe6\xb3\xb5", 4);
    put_alert(&state, 0, 1, 0, text);
    webhook_queue_observe(&queue, 1, bytes_text(&state), 1);
    kept = promql_labels_get(queue.episodes[0].annotations, slice_from_text("summary"));
    cr_assert_eq(kept.size, WEBHOOK_ANNOTATION_MAX / 3 * 3 + 3);
    cr_assert(memcmp(kept.data + kept.size - 4, "\xb5...", 4) == 0);
}

Test(webhook_queue, the_golden_queue_is_read_and_written)
{
    FILE *file = fopen(GOLDEN_DIR "/webhook_queue_v1.bin", "rb");
    char golden[256];
    size_t size;

    cr_assert_not_null(file);
    size = fread(golden, 1, sizeof golden, file);
    (void)fclose(file);
    cr_assert_eq(webhook_queue_get((struct slice){golden, size}, &queue), ERR_OK);
    cr_assert(queue.is_of_document && queue.since_ms == 5 && queue.lost == 2);
    cr_assert_str_eq(queue.loss, "full");
    cr_assert(queue.rules[0].id == 7 && queue.rules[0].resolved_ms == 20 &&
              queue.rules[0].dropped_ms == 3);
    cr_assert(queue.count == 2 && queue.episodes[1].value == 1.5);
    store();
    cr_assert(slice_equal(bytes_text(&document), (struct slice){golden, size}));
    cr_assert(drain() == 2 && strcmp(told, "R20 F30 ") == 0, "%s", told);
    cr_assert_eq(webhook_queue_get((struct slice){golden, size - 1}, &queue), ERR_CORRUPT);
    golden[0]++;
    cr_assert_eq(webhook_queue_get((struct slice){golden, size}, &queue), ERR_VERSION);
}

/* ---- The model ----------------------------------------------------------------------------- */

enum { ALERTS = 4, STEPS = 400, RUNS = 100 };

/* A leader can die at any step, also between an evaluation and the change that stores its messages.
 * So can its successors, any number of times in a row. */
static struct model {
    uint64_t seed;
    int64_t now_ms;
    bool is_true[ALERTS];
    int64_t fired_ms[ALERTS][STEPS]; /* Each time that the alert has fired. */
    unsigned episodes[ALERTS];
    unsigned received[ALERTS]; /* Distinct messages, which alternate between firing and resolved. */
    struct bytes proposed;
    uint64_t proposed_revision;
    bool is_new_leader; /* It has yet to restore the rule's state. */
    struct {
        uint64_t id;
        unsigned alert;
        int64_t fired_ms;
        enum webhook_stage stage;
    } sending[ALERTS];
    unsigned sending_count;
} model;

static void commit(void)
{
    if (model.proposed.size == 0)
        return;
    bytes_fini(&document);
    document = model.proposed;
    model.proposed = (struct bytes){0};
    webhook_queue_stored(&queue, model.proposed_revision);
}

static void evaluate(void)
{
    struct bytes result = {0}, after = {0};
    struct rule_alert alert;
    struct slice rest;

    if (model.is_new_leader)
        webhook_queue_recover(&queue, 1, bytes_text(&state), model.now_ms);
    model.is_new_leader = false;
    commit(); /* The evaluation waits for the queue. */
    store();
    model.now_ms += seed_below(&model.seed, 20) == 0 ? 2 * RULE_RESOLVED_KEPT_MS : 1000;
    for (unsigned i = 0; i < ALERTS; i++) {
        if (model.is_true[i])
            put_alert(&result, i, 0, 0, "");
    }
    (void)rule_state_advance(bytes_text(&state), bytes_text(&result),
                             &(struct rule_timing){.now_ms = model.now_ms, .interval_ms = 1000},
                             &after);
    bytes_fini(&result);
    bytes_fini(&state);
    state = after;
    for (rest = bytes_text(&state); rule_state_next(&rest, &alert);) {
        unsigned at = (unsigned)(alert.labels.data[alert.labels.size - 1] - '0');

        if (alert.ms[RULE_FIRED] == model.now_ms)
            model.fired_ms[at][model.episodes[at]++] = model.now_ms;
    }
    webhook_queue_observe(&queue, 1, bytes_text(&state), model.now_ms);
}

static void start_request(void)
{
    const struct webhook_episode *next = webhook_queue_choose(&queue, true, clock_ms += 60000);

    if (next == NULL)
        return;
    cr_assert_lt(model.sending_count, ALERTS);
    model.sending[model.sending_count].id = next->id;
    model.sending[model.sending_count].alert =
        (unsigned)(next->labels.data[next->labels.size - 1] - '0');
    model.sending[model.sending_count].fired_ms = next->fired_ms;
    model.sending[model.sending_count++].stage = next->stage;
}

/* The receiver gets the next message of an alert, or the last one again. */
static void end_request(bool arrives, bool is_confirmed)
{
    unsigned at = (unsigned)seed_below(&model.seed, model.sending_count);
    unsigned alert = model.sending[at].alert, position = model.sending[at].stage;

    for (unsigned i = 0; model.fired_ms[alert][i] != model.sending[at].fired_ms; i++)
        position += 2;
    if (arrives) {
        cr_assert(position == model.received[alert] || position + 1 == model.received[alert]);
        model.received[alert] = position + 1;
    }
    webhook_queue_end(&queue, model.sending[at].id,
                      arrives && is_confirmed ? WEBHOOK_DELIVERED : WEBHOOK_FAILED, clock_ms);
    model.sending[at] = model.sending[--model.sending_count];
}

static void stay_down_for_hours(void)
{
    struct bytes kept = {0};
    struct rule_alert alert;

    for (struct slice rest = bytes_text(&state); rule_state_next(&rest, &alert);) {
        if (rule_state_has_just_fired(&alert))
            rule_state_put(&kept, &alert);
    }
    bytes_fini(&state);
    state = kept;
}

static void fail_over(void)
{
    while (model.sending_count > 0)
        end_request(seed_below(&model.seed, 2), false);
    if (seed_below(&model.seed, 2))
        commit();
    bytes_fini(&model.proposed);
    model.is_new_leader = true;
    if (seed_below(&model.seed, 4) == 0)
        stay_down_for_hours();
    reload();
}

static void step(void)
{
    uint64_t choice = seed_below(&model.seed, 16);

    if (choice < 2) {
        model.is_true[seed_below(&model.seed, ALERTS)] ^= true;
    } else if (choice < 4) {
        evaluate();
    } else if (choice < 6 && model.proposed.size == 0) {
        webhook_queue_put(&queue, &model.proposed);
        model.proposed_revision = queue.revision;
    } else if (choice < 8) {
        commit();
    } else if (choice < 12) {
        start_request();
    } else if (choice < 15 && model.sending_count > 0) {
        end_request(seed_below(&model.seed, 3) > 0, seed_below(&model.seed, 3) > 0);
    } else if (choice == 15) {
        fail_over();
    }
}

Test(webhook_queue, every_message_arrives_in_order_whatever_fails)
{
    uint64_t seed = seed_of_run("webhook_queue");

    for (int run = 0; run < RUNS; run++, release()) {
        model = (struct model){.seed = seed_next(&seed)};
        store();
        for (int i = 0; i < STEPS; i++)
            step();
        memset(model.is_true, 0, sizeof model.is_true);
        evaluate();
        for (int i = 0; i < 4 * STEPS && queue.count > 0; i++, store()) {
            start_request();
            if (model.sending_count > 0)
                end_request(true, true);
        }
        cr_assert(queue.count == 0 && queue.lost == 0);
        for (int i = 0; i < ALERTS; i++)
            cr_assert_eq(model.received[i], 2 * model.episodes[i]);
    }
}

Test(webhook_queue, ids_and_revisions_pass_every_boundary)
{
    for (unsigned i = 0; i < BOUNDARIES_64; i++) {
        queue.last_id = queue.revision = boundary(i) - 2;
        observe(1, 4, 10, 0, 10);
        cr_assert_eq(queue.last_id, boundary(i) + 2);
        cr_assert_eq(drain(), 4);
        reload();
        observe(1, 0, 0, 0, 30);
        cr_assert_eq(drain(), 4);
        cr_assert_str_eq(told, "R30 R30 R30 R30 ");
        release();
    }
}
