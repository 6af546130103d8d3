#include "node/rules/evaluate/rule_state.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/types.h"

/* In the byte that has `left`. */
enum { HAS_TRACK = 0x80, IS_SAVED = 0x40, IS_OWED = 0x20, LEFT_MASK = 3 };

/* Walks over two states, and pairs the alerts that have the same labels. */
struct pairs {
    struct slice rest[2];
    struct rule_alert alerts[2];
    bool has[2]; /* The current pair has that alert. */
};

/* ---- Lists --------------------------------------------------------------------------------- */

void rule_state_put(struct bytes *out, const struct rule_alert *alert)
{
    bytes_put_string(out, alert->labels.data, alert->labels.size);
    bytes_put_string(out, alert->annotations.data, alert->annotations.size);
    bytes_put_u64(out, float_to_bits(alert->value));
    for (int i = 0; i < RULE_TIMES; i++)
        bytes_put_varint(out, (uint64_t)alert->ms[i]);
    bytes_put_u8(out, (uint8_t)(alert->left | (alert->is_saved ? IS_SAVED : 0) |
                                (alert->owed != 0 ? IS_OWED : 0) |
                                (alert->track.seen_ns != 0 ? HAS_TRACK : 0)));
    if (alert->owed != 0)
        bytes_put_u8(out, alert->owed);
    if (alert->track.seen_ns == 0)
        return;
    bytes_put_u64(out, (uint64_t)alert->track.seen_ns);
    bytes_put_varint(out, (uint64_t)alert->track.since_ms);
    bytes_put_varint(out, (uint64_t)alert->track.paused_ms);
    bytes_put_varint(out, (uint64_t)alert->track.resumed_ms);
    bytes_put_varint(out, (uint64_t)alert->track.began_ms);
    bytes_put_varint(out, (uint64_t)alert->track.ended_ms);
    bytes_put_varint(out, (uint64_t)alert->track.arrived_ms);
    bytes_put_u8(out, (uint8_t)alert->track.phase);
    bytes_put_u8(out, alert->track.is_unknown);
    bytes_put_u8(out, alert->track.is_gone);
    bytes_put_u8(out, alert->track.is_late);
}

bool rule_state_next(struct slice *state, struct rule_alert *ret_alert)
{
    struct reader reader = reader_on(state->data, state->size);
    uint8_t left;

    if (state->size == 0)
        return false;
    ret_alert->labels = reader_slice(&reader, SIZE_MAX);
    ret_alert->annotations = reader_slice(&reader, SIZE_MAX);
    ret_alert->value = float_from_bits(reader_u64(&reader));
    for (int i = 0; i < RULE_TIMES; i++)
        ret_alert->ms[i] = (int64_t)reader_varint(&reader);
    left = reader_u8(&reader);
    ret_alert->left = (enum rule_phase)(left & LEFT_MASK);
    ret_alert->is_saved = (left & IS_SAVED) != 0;
    ret_alert->owed = (left & IS_OWED) != 0 ? reader_u8(&reader) : 0;
    ret_alert->track = (struct alarm_track){.seen_ns = 0};
    if (left & HAS_TRACK) {
        ret_alert->track.seen_ns = (int64_t)reader_u64(&reader);
        ret_alert->track.since_ms = (int64_t)reader_varint(&reader);
        ret_alert->track.paused_ms = (int64_t)reader_varint(&reader);
        ret_alert->track.resumed_ms = (int64_t)reader_varint(&reader);
        ret_alert->track.began_ms = (int64_t)reader_varint(&reader);
        ret_alert->track.ended_ms = (int64_t)reader_varint(&reader);
        ret_alert->track.arrived_ms = (int64_t)reader_varint(&reader);
        ret_alert->track.phase = (enum alarm_phase)reader_u8(&reader);
        ret_alert->track.is_unknown = reader_bool(&reader);
        ret_alert->track.is_gone = reader_bool(&reader);
        ret_alert->track.is_late = reader_bool(&reader);
    }
    DCHECK(!reader.bad);
    *state = (struct slice){(const char *)reader.at, reader_left(&reader)};
    return true;
}

static int compare_encoded(const void *left, const void *right)
{
    const struct slice *a = left, *b = right;
    struct reader one = reader_on(a->data, a->size), other = reader_on(b->data, b->size);

    return slice_compare(reader_slice(&one, SIZE_MAX), reader_slice(&other, SIZE_MAX));
}

enum err rule_state_sort(struct bytes *list)
{
    struct slice rest = {(const char *)list->data, list->failed ? 0 : list->size}, *each = NULL;
    struct bytes sorted = {.failed = list->failed};
    struct rule_alert alert;
    uint32_t count = 0, capacity = 0;
    bool has_duplicates = false;

    for (const char *start = rest.data; !sorted.failed && rule_state_next(&rest, &alert);
         start = rest.data) {
        if (ARRAY_GROW(each, capacity, count, 16))
            each[count++] = (struct slice){start, (size_t)(rest.data - start)};
        else
            sorted.failed = true;
    }
    if (count > 1)
        qsort(each, count, sizeof *each, compare_encoded);
    for (uint32_t i = 0; i < count; i++) {
        has_duplicates |= i > 0 && compare_encoded(&each[i - 1], &each[i]) == 0;
        bytes_put(&sorted, each[i].data, each[i].size);
    }
    free(each);
    bytes_fini(list);
    *list = sorted;
    if (sorted.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the result of a rule");
    return has_duplicates
               ? err_set(ERR_INVALID, "the result has series with the same labels after the "
                                      "rule's labels are applied")
               : ERR_OK;
}

/* Advance to the next label set of either state. An alert that one state lacks is zeroed there. */
static bool next_pair(struct pairs *pairs)
{
    struct slice after[2] = {pairs->rest[0], pairs->rest[1]};
    int order = 0;

    for (int i = 0; i < 2; i++) {
        pairs->alerts[i] = (struct rule_alert){.value = 0};
        pairs->has[i] = rule_state_next(&after[i], &pairs->alerts[i]);
    }
    if (pairs->has[0] && pairs->has[1])
        order = slice_compare(pairs->alerts[0].labels, pairs->alerts[1].labels);
    if (order != 0) {
        pairs->has[order < 0] = false;
        pairs->alerts[order < 0] = (struct rule_alert){.value = 0};
    }
    for (int i = 0; i < 2; i++)
        pairs->rest[i] = pairs->has[i] ? after[i] : pairs->rest[i];
    return pairs->has[0] || pairs->has[1];
}

/* For assertions: whether the labels of a state ascend, which next_pair() relies on. */
__attribute__((unused)) static bool is_sorted(struct slice state)
{
    struct rule_alert before, alert;

    for (bool has_next = rule_state_next(&state, &before);
         has_next && rule_state_next(&state, &alert); before = alert) {
        if (slice_compare(before.labels, alert.labels) >= 0)
            return false;
    }
    return true;
}

/* ---- Decisions ----------------------------------------------------------------------------- */

/* The alert is in the result of this evaluation. */
static void stay(struct rule_alert *alert, const struct rule_timing *timing)
{
    int64_t *ms = alert->ms;

    ms[RULE_MISSING] = 0;
    if (ms[RULE_ACTIVE] == 0)
        ms[RULE_ACTIVE] = timing->now_ms;
    if (rule_state_phase(alert) == RULE_PENDING &&
        timing->now_ms - ms[RULE_ACTIVE] >= timing->for_ms) {
        ms[RULE_FIRED] = timing->now_ms;
        ms[RULE_RESOLVED] = 0;
    }
}

/* The alert is missing from the result of this evaluation. */
static void vanish(struct rule_alert *alert, const struct rule_timing *timing)
{
    int64_t *ms = alert->ms;

    if (rule_state_phase(alert) == RULE_FIRING) {
        if (ms[RULE_MISSING] == 0)
            ms[RULE_MISSING] = timing->now_ms;
        if (timing->now_ms - ms[RULE_MISSING] < timing->keep_firing_ms)
            return;
        ms[RULE_RESOLVED] = timing->now_ms;
    }
    ms[RULE_ACTIVE] = ms[RULE_MISSING] = 0;
}

bool rule_state_advance(struct slice before, struct slice result, const struct rule_timing *timing,
                        struct bytes *out)
{
    struct pairs pairs = {.rest = {before, result}};
    bool has_transition = false;

    DCHECK(is_sorted(before));
    DCHECK(is_sorted(result));
    while (next_pair(&pairs)) {
        struct rule_alert alert = pairs.alerts[0];
        enum rule_phase was = rule_state_phase(&alert), is;

        if (pairs.has[1]) {
            alert.labels = pairs.alerts[1].labels;
            alert.annotations = pairs.alerts[1].annotations;
            alert.value = pairs.alerts[1].value;
        }
        /* What was decided for this time may have been sent already, so it stands. */
        if (alert.ms[RULE_EVALUATED] < timing->now_ms) {
            (pairs.has[1] ? stay : vanish)(&alert, timing);
            alert.ms[RULE_EVALUATED] = timing->now_ms;
        }
        if (alert.ms[RULE_RESOLVED] != 0 &&
            timing->now_ms - alert.ms[RULE_RESOLVED] > RULE_RESOLVED_KEPT_MS)
            alert.ms[RULE_FIRED] = alert.ms[RULE_RESOLVED] = 0;
        is = rule_state_phase(&alert);
        alert.left = is != was ? was : RULE_INACTIVE;
        has_transition |= (is == RULE_FIRING) != (was == RULE_FIRING);
        if (rule_state_has_rows(&alert) || alert.ms[RULE_RESOLVED] != 0)
            rule_state_put(out, &alert);
    }
    return has_transition;
}

void rule_state_merge(struct slice known, int64_t known_ms, struct slice stored,
                      const struct rule_timing *timing, struct bytes *out)
{
    struct pairs pairs = {.rest = {known, stored}};

    DCHECK(is_sorted(known));
    DCHECK(is_sorted(stored));
    while (next_pair(&pairs)) {
        struct rule_alert *found = &pairs.alerts[1];
        int64_t gap_ms = timing->now_ms - found->ms[RULE_EVALUATED];

        /* Skip a stored alert that is older than the known state. At equal times, a known alert
         * wins, but a stored one that this node does not know is adopted. An alert that is known
         * from a webhook's queue has only the time at which it fired. */
        if (!pairs.has[1] || found->ms[RULE_EVALUATED] < known_ms + pairs.has[0] ||
            found->ms[RULE_EVALUATED] < pairs.alerts[0].ms[RULE_FIRED]) {
            if (pairs.has[0])
                rule_state_put(out, &pairs.alerts[0]);
            continue;
        }
        if (rule_state_phase(found) == RULE_PENDING && gap_ms > RULE_GAP_MS &&
            gap_ms > 3 * timing->interval_ms)
            found->ms[RULE_ACTIVE] += gap_ms - timing->interval_ms;
        rule_state_put(out, found);
    }
}
