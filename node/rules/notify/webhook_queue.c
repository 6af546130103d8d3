#include "node/rules/notify/webhook_queue.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/rule_state.h"
#include "storage/base/backoff.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"

enum {
    EPISODE_BYTES = 48, /* At least what an encoded episode has besides its texts. */
    RETRY_MS = 250,
    RETRY_MS_MAX = 30000,
};

#define TIME_MS_MAX INT64_C(9000000000000) /* In nanoseconds, it fits 63 bits. */

/* ---- Episodes ------------------------------------------------------------------------------ */

static size_t size_of(const struct webhook_episode *episode)
{
    return EPISODE_BYTES + episode->labels.size + episode->annotations.size;
}

static int compare(const struct webhook_episode *episode, uint64_t rule, struct slice labels)
{
    if (episode->rule != rule)
        return episode->rule < rule ? -1 : 1;
    return slice_compare(episode->labels, labels);
}

/* Whether the episode at an index exists, and is of the same alert as the one before it. */
static bool follows(const struct webhook_queue *queue, uint32_t at)
{
    return at > 0 && at < queue->count &&
           compare(&queue->episodes[at - 1], queue->episodes[at].rule,
                   queue->episodes[at].labels) == 0;
}

static uint32_t count_messages(const struct webhook_episode *episode)
{
    uint32_t known = episode->resolved_ms != 0 ? 2 : 1;

    return known - (uint32_t)episode->stage;
}

/* Insert an episode with a copy of its texts. Returns false if there is no memory. */
static bool insert(struct webhook_queue *queue, uint32_t at, struct webhook_episode episode)
{
    episode.texts = malloc(size_of(&episode));
    if (episode.texts == NULL || !ARRAY_GROW(queue->episodes, queue->capacity, queue->count, 16)) {
        free(episode.texts);
        return false;
    }
    if (episode.labels.size > 0)
        memcpy(episode.texts, episode.labels.data, episode.labels.size);
    if (episode.annotations.size > 0)
        memcpy(episode.texts + episode.labels.size, episode.annotations.data,
               episode.annotations.size);
    episode.labels.data = episode.texts;
    episode.annotations.data = episode.texts + episode.labels.size;
    episode.id = ++queue->last_id;
    memmove(queue->episodes + at + 1, queue->episodes + at, (queue->count - at) * sizeof episode);
    queue->episodes[at] = episode;
    queue->count++;
    queue->bytes += size_of(&episode);
    return true;
}

/* Removing takes two steps, so that many episodes cost only one pass. */
static void release(struct webhook_queue *queue, struct webhook_episode *episode)
{
    queue->bytes -= size_of(episode);
    free(episode->texts);
    episode->texts = NULL;
}

static void remove_released(struct webhook_queue *queue)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < queue->count; i++) {
        if (queue->episodes[i].texts != NULL)
            queue->episodes[kept++] = queue->episodes[i];
    }
    queue->count = kept;
}

void webhook_queue_fini(struct webhook_queue *queue)
{
    for (uint32_t i = 0; i < queue->count; i++)
        free(queue->episodes[i].texts);
    free(queue->episodes);
    free(queue->rules);
    *queue = (struct webhook_queue){.count = 0};
}

static struct webhook_rule *find_rule(const struct webhook_queue *queue, uint64_t id)
{
    for (uint32_t i = 0; i < queue->rule_count; i++) {
        if (queue->rules[i].id == id)
            return &queue->rules[i];
    }
    return NULL;
}

/* Without memory for the record, alerts are repeated. */
static void put_rule(struct webhook_queue *queue, struct webhook_rule rule)
{
    struct webhook_rule *found = find_rule(queue, rule.id);
    bool is_needed = rule.resolved_ms != 0 || rule.dropped_ms != 0;

    if (found != NULL)
        *found = is_needed ? rule : queue->rules[--queue->rule_count];
    else if (is_needed && ARRAY_GROW(queue->rules, queue->rule_capacity, queue->rule_count, 16))
        queue->rules[queue->rule_count++] = rule;
}

static struct webhook_rule get_rule(const struct webhook_queue *queue, uint64_t id)
{
    const struct webhook_rule *found = find_rule(queue, id);

    return found != NULL ? *found : (struct webhook_rule){.id = id};
}

/* Unless the queue has lost some, it has had all alerts that fired before this time. */
static int64_t complete_ms(const struct webhook_queue *queue, struct webhook_rule rule)
{
    return queue->lost == 0 && rule.dropped_ms == 0 ? rule.resolved_ms : 0;
}

int64_t webhook_queue_resolved_ms(const struct webhook_queue *queue, uint64_t rule)
{
    return complete_ms(queue, get_rule(queue, rule));
}

/* ---- Abandoning ---------------------------------------------------------------------------- */

void webhook_queue_lose(struct webhook_queue *queue, uint64_t count)
{
    queue->lost += count;
    queue->revision++;
    (void)snprintf(queue->loss, sizeof queue->loss, "%s", err_detail());
}

static struct slice name_of(const struct webhook_episode *episode)
{
    return promql_labels_get(episode->labels, slice_from_text("alertname"));
}

/* An open episode also loses the resolution that is yet to come. */
static void drop(struct webhook_queue *queue, const struct webhook_episode *episode)
{
    struct webhook_rule rule = get_rule(queue, episode->rule);

    if (episode->resolved_ms == 0 && episode->fired_ms > rule.dropped_ms) {
        rule.dropped_ms = episode->fired_ms;
        put_rule(queue, rule);
    }
    (void)err_set(ERR_LIMIT, "the queue was full, mostly of %s: %s", quote(name_of(episode)).text,
                  episode->resolved_ms == 0
                      ? "too many of its alerts fire at once, so aggregate that rule"
                      : "its alerts ended before the receiver took them, so check the receiver, or "
                        "give that rule keep_firing_for or a deadband");
    webhook_queue_lose(queue, WEBHOOK_FINISHED - episode->stage);
}

/* The lower, the sooner an episode gives way. What is over and was never told goes first, oldest
 * first. Alerts that the receiver shows as firing go last, since it would show them for ever. */
static int64_t worth_of(const struct webhook_episode *episode)
{
    if (episode->stage == WEBHOOK_RESOLVED)
        return 3 * TIME_MS_MAX + episode->fired_ms;
    return episode->resolved_ms != 0 ? episode->fired_ms : 3 * TIME_MS_MAX - episode->fired_ms;
}

struct rank {
    int64_t key;
    uint32_t at;
};

static int compare_ranks(const void *left, const void *right)
{
    const struct rank *a = left, *b = right;

    if (a->key != b->key)
        return a->key < b->key ? -1 : 1;
    return (a->at > b->at) - (a->at < b->at);
}

/* Sort the episodes of one rule by worth. The key of each is then the bytes up to its end. */
static void rank_rule(const struct webhook_queue *queue, struct rank *ranks, uint32_t count)
{
    int64_t bytes = 0;

    qsort(ranks, count, sizeof *ranks, compare_ranks);
    for (uint32_t i = 0; i < count; i++) {
        bytes += (int64_t)size_of(&queue->episodes[ranks[i].at]);
        ranks[i].key = bytes;
    }
}

/* Flag the episodes that do not fit into so many bytes: the least worthy ones of the rules that use
 * the most. A finished episode is not encoded, so it does not count. The caller frees the result,
 * which is NULL if there is no memory. */
static bool *find_excess(const struct webhook_queue *queue, size_t bytes_max)
{
    struct rank *ranks = calloc(queue->count + 1, sizeof *ranks);
    bool *excess = ranks != NULL ? calloc(queue->count + 1, sizeof *excess) : NULL;
    uint32_t count = 0, first = 0;
    size_t bytes = 0;

    for (uint32_t i = 0; excess != NULL && i < queue->count; i++) {
        const struct webhook_episode *each = &queue->episodes[i];

        if (each->stage != WEBHOOK_FINISHED)
            ranks[count++] = (struct rank){-worth_of(each), i};
        if (i + 1 == queue->count || each[1].rule != each->rule) {
            rank_rule(queue, ranks + first, count - first);
            first = count;
        }
    }
    if (count > 0)
        qsort(ranks, count, sizeof *ranks, compare_ranks);
    for (uint32_t i = 0; i < count; i++) {
        bytes += size_of(&queue->episodes[ranks[i].at]);
        excess[ranks[i].at] = bytes > bytes_max;
    }
    free(ranks);
    return excess;
}

/* Without memory, this is left to the next observation. */
static void trim(struct webhook_queue *queue)
{
    bool *excess = queue->bytes > WEBHOOK_QUEUE_MEMORY_MAX
                       ? find_excess(queue, WEBHOOK_QUEUE_MEMORY_MAX)
                       : NULL;

    if (excess == NULL)
        return;
    for (uint32_t at = 0; at < queue->count; at++) {
        if (!excess[at])
            continue;
        drop(queue, &queue->episodes[at]);
        if (follows(queue, at + 1)) /* It must not overtake what a successor would still send. */
            queue->episodes[at + 1].revision = queue->revision;
        release(queue, &queue->episodes[at]);
    }
    remove_released(queue);
    free(excess);
}

/* ---- Observing ----------------------------------------------------------------------------- */

/* One pass over a rule's alerts and its episodes, which are sorted alike. */
struct observation {
    struct webhook_queue *queue;
    struct webhook_rule before; /* The rule's record when the pass began. */
    int64_t now_ms;
    uint32_t at;     /* The next episode. */
    size_t added;    /* Bytes of new episodes. */
    bool is_partial; /* The alerts that it skips have not vanished. */
};

static void resolve(struct webhook_queue *queue, struct webhook_episode *episode, int64_t time_ms)
{
    if (episode->resolved_ms != 0)
        return;
    episode->resolved_ms = time_ms > episode->fired_ms ? time_ms : episode->fired_ms;
    queue->revision++;
    if (episode->stage == WEBHOOK_RESOLVED)
        episode->revision = queue->revision;
}

static void put_shortened(struct slice annotations, struct bytes *out)
{
    struct tag each;

    while (promql_labels_next(&annotations, &each)) {
        const char *end = each.value.size > WEBHOOK_ANNOTATION_MAX ? "..." : "";

        if (end[0] != '\0')
            each.value.size =
                encoding_valid((struct slice){each.value.data, WEBHOOK_ANNOTATION_MAX});
        bytes_put_slice(out, each.name);
        bytes_put_varint(out, each.value.size + strlen(end));
        bytes_put(out, each.value.data, each.value.size);
        bytes_put_text(out, end);
    }
}

static void add(struct observation *pass, const struct rule_alert *alert)
{
    struct webhook_queue *queue = pass->queue;
    struct bytes annotations = {0};
    struct webhook_episode episode = {.rule = pass->before.id,
                                      .labels = alert->labels,
                                      .value = alert->value,
                                      .fired_ms = alert->ms[RULE_FIRED],
                                      .resolved_ms = alert->ms[RULE_RESOLVED],
                                      .revision = ++queue->revision};

    put_shortened(alert->annotations, &annotations);
    episode.annotations = bytes_text(&annotations);
    if (!annotations.failed && pass->added + size_of(&episode) <= WEBHOOK_QUEUE_MEMORY_MAX &&
        insert(queue, pass->at, episode)) {
        pass->added += size_of(&episode);
        pass->at++;
    } else {
        drop(queue, &episode);
    }
    bytes_fini(&annotations);
}

/* Advance past the episodes of an alert, and return the open one, or NULL. The alerts of the
 * episodes before them have vanished. Without `labels`, advance past all of the rule. */
static struct webhook_episode *advance_to(struct observation *pass, const struct slice *labels)
{
    struct webhook_episode *open = NULL;

    for (; pass->at < pass->queue->count; pass->at++) {
        struct webhook_episode *each = &pass->queue->episodes[pass->at];
        int order = labels != NULL ? slice_compare(each->labels, *labels) : -1;

        if (each->rule < pass->before.id)
            continue;
        if (each->rule > pass->before.id || order > 0)
            break;
        if (order < 0 && !pass->is_partial)
            resolve(pass->queue, each, pass->now_ms);
        else if (order == 0 && each->resolved_ms == 0)
            open = each;
    }
    return open;
}

static void observe_alert(struct observation *pass, const struct rule_alert *alert)
{
    struct webhook_episode *open = advance_to(pass, &alert->labels);
    int64_t fired_ms = alert->ms[RULE_FIRED], resolved_ms = alert->ms[RULE_RESOLVED];

    /* An alert that has lost its state in an outage is pending again, but is not over. */
    if (fired_ms == 0 && rule_state_phase(alert) == RULE_PENDING)
        return;
    if (open != NULL && open->fired_ms == fired_ms) {
        if (resolved_ms != 0)
            resolve(pass->queue, open, resolved_ms);
        return;
    }
    if (open != NULL)
        resolve(pass->queue, open, fired_ms != 0 ? fired_ms : pass->now_ms);
    /* The checkpoint of its resolution was lost. It counts only if it is found firing again. */
    if (fired_ms < complete_ms(pass->queue, pass->before) && (resolved_ms != 0 || pass->is_partial))
        return;
    if (fired_ms > pass->before.dropped_ms &&
        (resolved_ms == 0 ||
         (resolved_ms > pass->before.resolved_ms && resolved_ms >= pass->queue->since_ms)))
        add(pass, alert);
}

void webhook_queue_observe(struct webhook_queue *queue, uint64_t rule, struct slice state,
                           int64_t now_ms)
{
    struct observation pass = {.queue = queue, .before = get_rule(queue, rule), .now_ms = now_ms};
    struct webhook_rule after;
    struct rule_alert alert;
    int64_t resolved_ms = 0;
    bool has_fired = false;

    if (pass.before.dropped_ms > now_ms) { /* The clock was set back. */
        pass.before.dropped_ms = 0;
        put_rule(queue, pass.before);
    }
    if (pass.before.resolved_ms > now_ms) { /* Likewise. */
        pass.before.resolved_ms = now_ms;
        put_rule(queue, pass.before);
        queue->revision++;
    }
    while (rule_state_next(&state, &alert)) {
        observe_alert(&pass, &alert);
        has_fired |= alert.ms[RULE_FIRED] != 0;
        resolved_ms = alert.ms[RULE_RESOLVED] > resolved_ms ? alert.ms[RULE_RESOLVED] : resolved_ms;
    }
    (void)advance_to(&pass, NULL);
    trim(queue);
    after = get_rule(queue, rule);
    after.resolved_ms = resolved_ms > after.resolved_ms ? resolved_ms : after.resolved_ms;
    if (!has_fired)
        after.dropped_ms = 0;
    if (!has_fired && queue->rule_count > WEBHOOK_RULES_KEPT)
        after.resolved_ms = 0;
    put_rule(queue, after);
}

void webhook_queue_recover(struct webhook_queue *queue, uint64_t rule, struct slice state,
                           int64_t now_ms)
{
    struct observation pass = {
        .queue = queue, .before = get_rule(queue, rule), .now_ms = now_ms, .is_partial = true};
    struct rule_alert alert;

    while (rule_state_next(&state, &alert)) {
        if (rule_state_has_just_fired(&alert))
            observe_alert(&pass, &alert);
    }
    trim(queue);
}

void webhook_queue_keep_rules(struct webhook_queue *queue, const struct rule_set *set,
                              int64_t now_ms)
{
    for (uint32_t i = 0; i < queue->count; i++) {
        if (rule_set_find(set, RULE_KEY_RULE, queue->episodes[i].rule) == RULE_NONE)
            resolve(queue, &queue->episodes[i], now_ms);
    }
    for (uint32_t i = queue->rule_count; i-- > 0;) {
        if (rule_set_find(set, RULE_KEY_RULE, queue->rules[i].id) == RULE_NONE)
            queue->rules[i] = queue->rules[--queue->rule_count];
    }
}

/* ---- Sending ------------------------------------------------------------------------------- */

/* The differences wrap around, so the rules below the turn come last. */
static bool goes_before(const struct webhook_episode *a, const struct webhook_episode *b,
                        uint64_t turn)
{
    if (a->rule != b->rule)
        return a->rule - turn < b->rule - turn;
    if (a->retry_ms != b->retry_ms)
        return a->retry_ms < b->retry_ms;
    return (a->stage == WEBHOOK_FIRING ? a->fired_ms : a->resolved_ms) <
           (b->stage == WEBHOOK_FIRING ? b->fired_ms : b->resolved_ms);
}

static bool is_ready(const struct webhook_queue *queue, uint32_t at)
{
    const struct webhook_episode *episode = &queue->episodes[at];

    return count_messages(episode) > 0 && !episode->is_sending &&
           episode->revision <= queue->stored && !follows(queue, at);
}

/* Whether a later message of the same alert waits for this one. */
static bool holds_up(const struct webhook_queue *queue, uint32_t at)
{
    return count_messages(&queue->episodes[at]) > 1 || follows(queue, at + 1);
}

const struct webhook_episode *webhook_queue_choose(struct webhook_queue *queue, bool may_retry,
                                                   uint64_t now_ms)
{
    struct webhook_episode *best = NULL;

    for (uint32_t i = 0; i < queue->count; i++) {
        struct webhook_episode *each = &queue->episodes[i];
        bool is_due = now_ms >= each->retry_ms || (each->is_resting && holds_up(queue, i));

        if ((each->failures == 0 || (may_retry && is_due)) && is_ready(queue, i) &&
            (best == NULL || goes_before(each, best, queue->turn)))
            best = each;
    }
    if (best != NULL) {
        best->is_sending = true;
        queue->turn = best->rule + 1;
    }
    return best;
}

const struct webhook_episode *webhook_queue_choose_alike(struct webhook_queue *queue,
                                                         const struct webhook_episode *chosen,
                                                         uint32_t *at)
{
    while (*at < queue->count && chosen->rejections + chosen->doubts == 0) {
        struct webhook_episode *each = &queue->episodes[(*at)++];

        if (each->rule == chosen->rule && each->stage == chosen->stage &&
            each->rejections + each->doubts == 0 && is_ready(queue, *at - 1)) {
            each->is_sending = true;
            return each;
        }
    }
    return NULL;
}

void webhook_queue_wake(struct webhook_queue *queue)
{
    for (uint32_t i = 0; i < queue->count; i++) {
        if (queue->episodes[i].is_resting)
            queue->episodes[i].retry_ms = 0;
    }
}

static void next_stage(struct webhook_queue *queue, struct webhook_episode *episode)
{
    episode->stage++;
    episode->revision = ++queue->revision;
    episode->failures = episode->rejections = episode->doubts = 0;
    episode->retry_ms = 0;
    episode->is_resting = false;
}

/* Returns true, with the reason in err_detail(), if a failed message is to be abandoned. */
static bool is_hopeless(const struct webhook_queue *queue, uint32_t at,
                        enum webhook_outcome outcome)
{
    const struct webhook_episode *episode = &queue->episodes[at];

    if (outcome == WEBHOOK_REJECTED && episode->rejections >= WEBHOOK_REJECTIONS_MAX &&
        holds_up(queue, at)) {
        (void)err_set(ERR_INVALID,
                      "the receiver kept rejecting a message about %s: check the webhook's format, "
                      "or its body and headers",
                      quote(name_of(episode)).text);
        return true;
    }
    if (outcome != WEBHOOK_DOUBTED ||
        episode->doubts < (holds_up(queue, at) ? WEBHOOK_REJECTIONS_MAX : WEBHOOK_DOUBTS_MAX))
        return false;
    (void)err_set(ERR_IO,
                  "no response confirmed a message about %s: see one with millrace webhook test, "
                  "and if it means success, use millrace config to set expect",
                  quote(name_of(episode)).text);
    return true;
}

static void put_off(struct webhook_episode *episode, enum webhook_outcome outcome, uint64_t now_ms)
{
    uint64_t pause_ms = backoff_after(++episode->failures, RETRY_MS, RETRY_MS_MAX);

    episode->is_resting = outcome == WEBHOOK_DOUBTED && episode->doubts >= WEBHOOK_REJECTIONS_MAX;
    for (uint32_t i = WEBHOOK_REJECTIONS_MAX; episode->is_resting && i <= episode->doubts; i++)
        pause_ms = i == WEBHOOK_REJECTIONS_MAX ? RETRY_MS_MAX : 3 * pause_ms;
    episode->retry_ms = now_ms + (outcome == WEBHOOK_LIMITED ? 0 : pause_ms);
}

void webhook_queue_end(struct webhook_queue *queue, uint64_t id, enum webhook_outcome outcome,
                       uint64_t now_ms)
{
    struct webhook_episode *episode;
    uint32_t at = 0;

    while (at < queue->count && queue->episodes[at].id != id)
        at++;
    if (at == queue->count)
        return;
    episode = &queue->episodes[at];
    DCHECK(episode->is_sending);
    episode->is_sending = false;
    episode->rejections += outcome == WEBHOOK_REJECTED;
    episode->doubts += outcome == WEBHOOK_DOUBTED;
    if (outcome == WEBHOOK_DELIVERED) {
        next_stage(queue, episode);
    } else if (is_hopeless(queue, at, outcome)) {
        webhook_queue_lose(queue, 1);
        next_stage(queue, episode);
    } else if (outcome != WEBHOOK_CANCELED) {
        put_off(episode, outcome, now_ms);
    }
}

uint32_t webhook_queue_waiting(const struct webhook_queue *queue, uint32_t *ret_failed)
{
    uint32_t count = 0, failed = 0;

    for (uint32_t i = 0; i < queue->count; i++) {
        count += count_messages(&queue->episodes[i]);
        failed += queue->episodes[i].failures > 0;
    }
    *ret_failed = failed;
    return count;
}

/* ---- Storing ------------------------------------------------------------------------------- */

enum err webhook_queue_check_size(const struct webhook_queue *queue)
{
    const struct webhook_episode *largest = NULL;
    size_t most = 0, all = 0, bytes = 0;

    for (uint32_t i = 0; i < queue->count; i++) {
        const struct webhook_episode *each = &queue->episodes[i];
        size_t size = each->stage != WEBHOOK_FINISHED ? size_of(each) : 0;

        bytes = i > 0 && each->rule == each[-1].rule ? bytes + size : size;
        all += size;
        if (bytes > most) {
            most = bytes;
            largest = each;
        }
    }
    if (largest == NULL || all <= WEBHOOK_QUEUE_BYTES_MAX)
        return ERR_OK;
    return err_set(ERR_LIMIT,
                   "its queue is too long to be stored whole, mostly of %s, so a failover can lose "
                   "notifications: aggregate that rule",
                   quote(name_of(largest)).text);
}

/* A successor does not get the episodes that are left out, so to it they are lost. */
static void put_losses(const struct webhook_queue *queue, const bool *excess, struct bytes *out)
{
    uint64_t lost = queue->lost;

    for (uint32_t i = 0; excess != NULL && i < queue->count; i++)
        lost += excess[i] ? WEBHOOK_FINISHED - queue->episodes[i].stage : 0;
    bytes_put_varint(out, lost);
    bytes_put_slice(
        out, slice_from_text(lost == queue->lost
                                 ? queue->loss
                                 : "the queue was too long to be stored whole when its node "
                                   "stopped; alerts that still fire are sent again, and ALERTS has "
                                   "the others: aggregate the rule with the most"));
}

void webhook_queue_put(const struct webhook_queue *queue, struct bytes *out)
{
    bool is_long = queue->bytes > WEBHOOK_QUEUE_BYTES_MAX;
    bool *excess = is_long ? find_excess(queue, WEBHOOK_QUEUE_BYTES_MAX) : NULL;

    out->failed |= is_long && excess == NULL;
    bytes_put_u8(out, WEBHOOK_QUEUE_VERSION);
    bytes_put_u8(out, queue->is_of_document);
    bytes_put_varint(out, (uint64_t)queue->since_ms);
    put_losses(queue, excess, out);
    bytes_put_varint(out, queue->rule_count);
    for (uint32_t i = 0; i < queue->rule_count; i++) {
        bytes_put_u64(out, queue->rules[i].id);
        bytes_put_varint(out, (uint64_t)queue->rules[i].resolved_ms);
        bytes_put_varint(out, (uint64_t)queue->rules[i].dropped_ms);
    }
    for (uint32_t i = 0; i < queue->count; i++) {
        const struct webhook_episode *each = &queue->episodes[i];

        if (each->stage == WEBHOOK_FINISHED || (excess != NULL && excess[i]))
            continue;
        bytes_put_u64(out, each->rule);
        bytes_put_slice(out, each->labels);
        bytes_put_slice(out, each->annotations);
        bytes_put_u64(out, float_to_bits(each->value));
        bytes_put_varint(out, (uint64_t)each->fired_ms);
        bytes_put_varint(out, (uint64_t)each->resolved_ms);
        bytes_put_u8(out, (uint8_t)each->stage);
    }
    free(excess);
}

void webhook_queue_stored(struct webhook_queue *queue, uint64_t revision)
{
    queue->stored = revision > queue->stored ? revision : queue->stored;
    for (uint32_t i = 0; i < queue->count; i++) {
        if (queue->episodes[i].stage == WEBHOOK_FINISHED && queue->episodes[i].revision <= revision)
            release(queue, &queue->episodes[i]);
    }
    remove_released(queue);
}

static int64_t get_time(struct reader *reader)
{
    uint64_t time_ms = reader_varint(reader);

    reader->bad |= time_ms > TIME_MS_MAX;
    return reader->bad ? 0 : (int64_t)time_ms;
}

static struct slice get_labels(struct reader *reader)
{
    struct slice labels = reader_slice(reader, WEBHOOK_QUEUE_BYTES_MAX), last = {"", 0};
    struct reader each = reader_on(labels.data, labels.size);

    while (!reader->bad && !reader_done(&each)) {
        struct slice name = reader_slice(&each, labels.size);

        reader->bad = reader_slice(&each, labels.size).size == 0 || slice_compare(last, name) >= 0;
        last = name;
    }
    return labels;
}

/* Returns false if there is no memory. */
static bool get_episode(struct reader *reader, struct webhook_queue *queue)
{
    struct webhook_episode episode = {.rule = reader_u64(reader)};

    episode.labels = get_labels(reader);
    episode.annotations = get_labels(reader);
    episode.value = float_from_bits(reader_u64(reader));
    episode.fired_ms = get_time(reader);
    episode.resolved_ms = get_time(reader);
    episode.stage = reader_bool(reader) ? WEBHOOK_RESOLVED : WEBHOOK_FIRING;
    reader->bad |=
        episode.fired_ms == 0 || queue->bytes + size_of(&episode) > WEBHOOK_QUEUE_BYTES_MAX;
    if (queue->count > 0) {
        const struct webhook_episode *last = &queue->episodes[queue->count - 1];
        int order = compare(last, episode.rule, episode.labels);

        reader->bad |= order > 0 || (order == 0 && last->resolved_ms == 0);
    }
    return reader->bad || insert(queue, queue->count, episode);
}

enum err webhook_queue_get(struct slice bytes, struct webhook_queue *ret_queue)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct webhook_queue queue = {.count = 0};
    uint8_t version = reader_u8(&reader);
    bool has_memory;
    struct slice loss;
    uint64_t rules;

    if (!reader.bad && version != WEBHOOK_QUEUE_VERSION)
        return err_set(ERR_VERSION, "the stored queue has the unknown version %u", version);
    queue.is_of_document = reader_bool(&reader);
    queue.since_ms = get_time(&reader);
    queue.lost = reader_varint(&reader);
    loss = reader_slice(&reader, sizeof queue.loss - 1);
    memcpy(queue.loss, loss.data, loss.size);
    rules = reader_varint(&reader);
    reader.bad |= rules > reader_left(&reader);
    has_memory = reader.bad || ARRAY_RESERVE(queue.rules, queue.rule_capacity, (uint32_t)rules);
    while (has_memory && !reader.bad && queue.rule_count < rules) {
        struct webhook_rule *rule = &queue.rules[queue.rule_count++];

        rule->id = reader_u64(&reader);
        rule->resolved_ms = get_time(&reader);
        rule->dropped_ms = get_time(&reader);
    }
    while (has_memory && reader_left(&reader) > 0)
        has_memory = get_episode(&reader, &queue);
    if (has_memory && !reader.bad) {
        *ret_queue = queue;
        return ERR_OK;
    }
    webhook_queue_fini(&queue);
    return has_memory ? err_set(ERR_CORRUPT, "the stored queue is corrupt")
                      : err_set(ERR_NO_MEMORY, "no memory for the queue of a webhook");
}
