#include "node/rules/evaluate/rule_table.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/rules/evaluate/rule_rows.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"

/* ---- Sets ---------------------------------------------------------------------------------- */

static void forget_group(struct rule_table *table, uint32_t at)
{
    const struct rule_group *group = &table->set->groups[at];

    for (uint32_t i = group->first; i < group->first + group->count; i++) {
        table->bytes -= table->rules[i].state.size;
        bytes_fini(&table->rules[i].state);
        free(table->rules[i].warnings);
        free(table->rules[i].no_data);
        free(table->rules[i].holds);
        table->rules[i] = (struct rule_run){.known_ms = 0};
    }
    table->groups[at] = (struct rule_group_run){.slot_ms = 0};
}

void rule_table_reset(struct rule_table *table)
{
    for (uint32_t i = 0; table->set != NULL && i < table->set->group_count; i++)
        forget_group(table, i);
    memset(table->running, 0, sizeof table->running);
}

void rule_table_fini(struct rule_table *table)
{
    rule_table_reset(table);
    free(table->groups);
    free(table->rules);
    rule_set_unref(table->set);
}

static bool has_moved(const struct rule_set *old, uint32_t from, const struct rule_set *set,
                      uint32_t to)
{
    return strcmp(rule_set_database(old, from), rule_set_database(set, to)) != 0;
}

/* Whether the values that an alarm only remembers still mean the same. */
static bool compares_alike(const struct alarm *a, const struct alarm *b)
{
    return a->limit.kind == b->limit.kind && slice_equal(a->limit.text, b->limit.text) &&
           a->deadband.number == b->deadband.number && slice_equal(a->dismissed, b->dismissed);
}

/* Move the states from `old` to the same groups and rules in `table`. */
static void carry_over(struct rule_table *old, struct rule_table *table)
{
    for (uint32_t to = 0; to < table->set->group_count; to++) {
        const struct rule_group *group = &table->set->groups[to];
        uint32_t from = rule_set_find(old->set, RULE_KEY_GROUP, group->id);

        if (from == RULE_NONE || old->groups[from].left > 0 ||
            has_moved(old->set, from, table->set, to) ||
            old->set->groups[from].interval_ms != group->interval_ms)
            continue;
        table->groups[to].slot_ms = old->groups[from].slot_ms;
        table->groups[to].next_ms = old->groups[from].next_ms;
        table->groups[to].duration_ns = old->groups[from].duration_ns;
    }
    for (uint32_t to = 0; to < table->set->rule_count; to++) {
        uint32_t from = rule_set_find(old->set, RULE_KEY_RULE, table->set->rules[to].id);

        if (from == RULE_NONE || has_moved(old->set, old->set->rules[from].group, table->set,
                                           table->set->rules[to].group))
            continue;
        table->rules[to] = old->rules[from];
        table->rules[to].is_settled = false;
        if (!compares_alike(&old->set->rules[from].alarm, &table->set->rules[to].alarm))
            table->rules[to].search_ms = 0;
        table->bytes += old->rules[from].state.size;
        old->bytes -= old->rules[from].state.size;
        old->rules[from] = (struct rule_run){.known_ms = 0};
    }
}

bool rule_table_use(struct rule_table *table, struct rule_set *set)
{
    struct rule_table old = *table;
    struct rule_group_run *groups = calloc(set->group_count + 1, sizeof *groups);
    struct rule_run *rules = calloc(set->rule_count + 1, sizeof *rules);

    if (groups == NULL || rules == NULL) {
        free(groups);
        free(rules);
        return false;
    }
    table->set = rule_set_ref(set);
    table->groups = groups;
    table->rules = rules;
    table->bytes = 0;
    memset(table->running, 0, sizeof table->running);
    if (old.set != NULL)
        carry_over(&old, table);
    rule_table_fini(&old);
    return true;
}

void rule_table_resend(struct rule_table *table)
{
    for (uint32_t i = 0; table->set != NULL && i < table->set->rule_count; i++) {
        struct rule_run *run = &table->rules[i];

        free(run->holds);
        run->holds = NULL;
        run->unsent |= run->firing > 0 ? UINT8_MAX : 0;
        run->notified_ms = 0;
    }
}

/* ---- Memory -------------------------------------------------------------------------------- */

/* The rule with the largest state, other than `except`. There must be one. */
static uint32_t find_largest(const struct rule_table *table, uint32_t except)
{
    uint32_t largest = RULE_NONE;

    for (uint32_t i = 0; i < table->set->rule_count; i++) {
        if (i != except &&
            (largest == RULE_NONE || table->rules[i].state.size > table->rules[largest].state.size))
            largest = i;
    }
    CHECK(largest != RULE_NONE);
    return largest;
}

/* Return the most bytes that a rule's state may have. It may use what is free, or else displace a
 * state that is larger than itself. */
static size_t state_limit_of(const struct rule_table *table, uint32_t rule)
{
    size_t others = table->bytes - table->rules[rule].state.size;
    size_t unused = table->bytes_max - others, largest;

    DCHECK(table->bytes <= table->bytes_max);
    if (others <= unused)
        return unused;
    largest = table->rules[find_largest(table, rule)].state.size;
    return largest > unused ? largest - 1 : unused;
}

static enum err too_large(size_t size)
{
    return err_set(ERR_LIMIT,
                   "its result of %zu bytes was the largest when the rules had used up their share "
                   "of memory.limit: select fewer series, or raise that limit",
                   size);
}

/* The rule keeps its stored state, and restores it at its next evaluation. */
static void discard_state(struct rule_table *table, uint32_t rule)
{
    struct rule_run *run = &table->rules[rule];

    table->bytes -= run->state.size;
    bytes_fini(&run->state);
    run->known_ms = run->search_ms = 0;
    run->pending = run->firing = 0;
    run->unsent = run->sending = 0;
}

/* Discard the largest states until the others fit. Fails with ERR_LIMIT if the state of the rule
 * `own` was among them. */
static enum err evict_states(struct rule_table *table, uint32_t own)
{
    size_t own_size = 0;

    while (table->bytes > table->bytes_max) {
        uint32_t rule = find_largest(table, RULE_NONE);
        struct rule_run *run = &table->rules[rule];

        if (rule == own) {
            own_size = run->state.size;
        } else {
            (void)too_large(run->state.size);
            (void)snprintf(run->error, sizeof run->error, "%s", err_detail());
            run->is_heavy = true;
            table->failures++;
            log_warn("rules: %s failed: %s", table->set->rules[rule].name.data, run->error);
        }
        discard_state(table, rule);
    }
    return own_size > 0 ? too_large(own_size) : ERR_OK;
}

/* ---- Turns --------------------------------------------------------------------------------- */

/* Begin the group's next evaluation, if it is due. */
static void wake_group(struct rule_table *table, uint32_t at, int64_t now_ms)
{
    const struct rule_group *group = &table->set->groups[at];
    struct rule_group_run *run = &table->groups[at];
    int64_t slot_ms = rule_set_slot(group, table->site, now_ms);

    if (now_ms < run->slot_ms - RULE_AHEAD_MS) /* The clock was set back. */
        forget_group(table, at);
    if (run->left > 0 || slot_ms <= run->slot_ms)
        return;
    if (run->slot_ms != 0 && slot_ms - run->slot_ms > group->interval_ms)
        table->missed += (uint64_t)((slot_ms - run->slot_ms) / group->interval_ms - 1);
    run->slot_ms = slot_ms;
    run->next_ms = slot_ms + group->interval_ms;
    run->woken_ms = now_ms;
    run->left = group->count;
    run->retries = 0;
    run->running_ns = 0;
}

static bool is_within(int64_t now_ms, int64_t from_ms, int64_t span_ms)
{
    return now_ms >= from_ms && now_ms < from_ms + span_ms;
}

static enum rule_run_kind kind_for(const struct rule_table *table, const struct rule_run *run)
{
    if (!run->is_heavy)
        return RULE_RUN_QUICK;
    return table->running[RULE_RUN_HEAVY] < table->heavy_max ? RULE_RUN_HEAVY : RULE_RUN_PROBE;
}

static bool can_start(const struct rule_table *table, uint32_t at, int64_t now_ms)
{
    const struct rule_group *group = &table->set->groups[at];
    const struct rule_group_run *run = &table->groups[at];
    const struct rule_run *next;

    if (run->left == 0 || is_within(now_ms, run->retry_ms - RULE_RETRY_MS, RULE_RETRY_MS))
        return false;
    next = &table->rules[group->first + group->count - run->left];
    if (next->observation > table->queued)
        return false;
    return kind_for(table, next) != RULE_RUN_PROBE ||
           (table->running[RULE_RUN_PROBE] == 0 && !is_within(now_ms, next->cut_ms, RULE_PROBE_MS));
}

/* Whether the site may have been unable to take rows since a rule's last evaluation. A slow group
 * skips evaluations without that. */
static bool follows_outage(const struct rule_group *group, const struct rule_group_run *group_run,
                           const struct rule_run *run)
{
    int64_t usual_ms = group->interval_ms + (int64_t)(group_run->duration_ns / NS_PER_MS);

    return run->attempted_ms == 0 || group_run->slot_ms - run->known_ms > 2 * usual_ms;
}

bool rule_table_choose(struct rule_table *table, int64_t now_ms, struct rule_request *request)
{
    const struct rule_group *group = NULL;
    struct rule_group_run *best = NULL;
    const struct rule_run *run;

    for (uint32_t i = 0; i < table->set->group_count; i++) {
        struct rule_group_run *each = &table->groups[i];

        if (each->is_running ||
            (each->left == 0 && now_ms >= each->slot_ms && now_ms < each->next_ms))
            continue;
        wake_group(table, i, now_ms);
        if (can_start(table, i, now_ms) && (best == NULL || each->turn < best->turn)) {
            best = each;
            group = &table->set->groups[i];
        }
    }
    if (best == NULL)
        return false;
    best->turn = ++table->turns;
    request->set = table->set;
    request->site = table->site;
    request->rule = group->first + group->count - best->left;
    run = &table->rules[request->rule];
    best->is_running = true;
    best->kind = kind_for(table, run);
    best->generation = table->generation;
    table->running[best->kind]++;
    DCHECK(table->running[RULE_RUN_HEAVY] <= table->heavy_max);
    DCHECK(table->running[RULE_RUN_PROBE] <= 1);
    request->timeout_ms = best->kind == RULE_RUN_HEAVY ? 0 : RULE_QUICK_MS;
    request->now_ms = best->slot_ms;
    request->state = bytes_slice(&run->state);
    request->known_ms = run->known_ms;
    request->restores = run->known_ms == 0 || run->generation != table->generation;
    request->is_settled = run->is_settled && !request->restores;
    request->follows_outage = follows_outage(group, best, run);
    request->searches = best->slot_ms >= run->search_ms;
    request->state_bytes_max = state_limit_of(table, request->rule);
    return true;
}

/* Take over the new state of a rule, and flag it for notification if that is due. Returns false if
 * there is no memory. */
static bool adopt(struct rule_table *table, uint32_t at, const struct rule_outcome *outcome,
                  struct slice state)
{
    struct rule_run *run = &table->rules[at];
    bool has_fired = false, was_restored = run->generation != table->generation;
    int64_t resend_ms = table->resend_ms;
    struct bytes copy = {.data = state.size > 0 ? malloc(state.size) : NULL};
    struct rule_alert alert;

    if (state.size > 0 && copy.data == NULL)
        return false;
    copy.capacity = state.size;
    bytes_put(&copy, state.data, state.size);
    table->bytes += copy.size - run->state.size;
    bytes_fini(&run->state);
    run->state = copy;
    for (uint32_t i = 0; run->holds != NULL && i < RULE_RECEIVERS_MAX; i++)
        alarm_hold_rewind(&run->holds[i], outcome->now_ms);
    run->known_ms = outcome->now_ms;
    run->is_settled = !outcome->only_restored;
    run->generation = table->groups[table->set->rules[at].group].generation;
    run->pending = run->firing = 0;
    while (table->set->rules[at].is_alert && rule_state_next(&state, &alert)) {
        run->pending += rule_state_phase(&alert) == RULE_PENDING;
        run->firing += rule_state_phase(&alert) == RULE_FIRING;
        has_fired |= alert.ms[RULE_FIRED] != 0;
        resend_ms = alert.owed != 0 ? min_i64(resend_ms, ALARM_HOLD_RESEND_MS) : resend_ms;
    }
    if (!has_fired)
        run->unsent = run->sending = 0;
    if (outcome->only_restored) { /* Its evaluation follows, and is sent in any case. */
        run->notified_ms = 0;
    } else if (has_fired && (outcome->has_transition || was_restored ||
                             outcome->now_ms - run->notified_ms >= resend_ms)) {
        run->unsent = UINT8_MAX;
        run->notified_ms = outcome->now_ms;
    }
    return true;
}

/* The rule's ID shortens the pause by up to a half, so that alarms take turns. */
static void plan_search(struct rule_run *run, uint64_t id, int64_t slot_ms, uint64_t duration_ns)
{
    int64_t pause_ms = (int64_t)(duration_ns / NS_PER_MS) * RULE_SEARCH_FACTOR;

    pause_ms = min_i64(max_i64(pause_ms, RULE_SEARCH_MS_MIN), RULE_SEARCH_MS_MAX);
    if (slot_ms >= run->search_ms)
        run->search_ms = slot_ms + pause_ms - (int64_t)(id % (uint64_t)(pause_ms / 2));
}

/* Only a good value ends an alarm, but an Alertmanager resolves alerts that are not repeated. */
static void repeat_firing(const struct rule_table *table, struct rule_run *run)
{
    if (run->firing > 0 && run->attempted_ms - run->notified_ms >= table->resend_ms) {
        run->unsent = UINT8_MAX;
        run->notified_ms = run->attempted_ms;
    }
}

/* Without memory for the warnings, they are still logged. */
static void keep_warnings(struct rule_table *table, uint32_t rule, const char *warnings)
{
    struct rule_run *run = &table->rules[rule];
    size_t size = 0;

    while (warnings[size] != '\0')
        size += strlen(warnings + size) + 1;
    if (size > 0 && run->warnings == NULL)
        log_warn("rules: %s has a warning: %s", table->set->rules[rule].name.data, warnings);
    free(run->warnings);
    run->warnings = size > 0 ? malloc(size + 1) : NULL;
    if (run->warnings != NULL)
        memcpy(run->warnings, warnings, size + 1);
}

bool rule_table_finish(struct rule_table *table, uint32_t rule, const struct rule_outcome *outcome,
                       struct slice state, int64_t now_ms, uint64_t duration_ns)
{
    struct rule_group_run *group = &table->groups[table->set->rules[rule].group];
    struct rule_run *run = &table->rules[rule];
    struct err_note error = outcome->error;
    bool was_healthy = run->error[0] == '\0';

    CHECK(group->is_running);
    DCHECK(group->left > 0);
    DCHECK(table->running[group->kind] > 0);
    group->is_running = false;
    table->running[group->kind]--;
    group->running_ns += duration_ns;
    if (outcome->is_decided && !adopt(table, rule, outcome, state)) {
        err_save(&error, err_set(ERR_NO_MEMORY, "no memory for the result of a rule"));
        run->generation = table->generation - 1; /* The stored state is newer. */
    }
    if (evict_states(table, rule) != ERR_OK)
        err_save(&error, ERR_LIMIT);
    if (outcome->only_restored && error.code == ERR_OK)
        return false;
    if (!outcome->is_decided && error.code == ERR_TIMEOUT && group->kind != RULE_RUN_HEAVY) {
        run->is_heavy = true;
        run->cut_ms = now_ms;
        return false;
    }
    if (!outcome->is_decided && rule_job_is_transient(error.code) &&
        group->retries < RULE_RETRIES_MAX) {
        group->retries++;
        group->retry_ms = now_ms + RULE_RETRY_MS;
        return false;
    }
    (void)snprintf(run->error, sizeof run->error, "%s", error.code == ERR_OK ? "" : error.detail);
    keep_warnings(table, rule, outcome->warnings);
    run->had_no_data = run->no_data != NULL;
    free(run->no_data);
    run->no_data = outcome->no_data[0] != '\0' ? strdup(outcome->no_data) : NULL;
    run->attempted_ms = group->slot_ms;
    if (rule_set_is_alarm(&table->set->rules[rule]) && error.code != ERR_OK)
        repeat_firing(table, run);
    if (outcome->is_decided && !outcome->only_restored && run->is_settled && run->known_ms != 0)
        plan_search(run, table->set->rules[rule].id, group->slot_ms, duration_ns);
    run->duration_ns = duration_ns;
    run->is_heavy = duration_ns / NS_PER_MS >= RULE_SLOW_MS || error.code == ERR_LIMIT ||
                    run->state.size > table->bytes_max / RULE_JOBS_MAX;
    table->evaluations++;
    table->failures += error.code != ERR_OK;
    if (--group->left == 0)
        group->duration_ns = group->running_ns;
    return was_healthy && error.code != ERR_OK;
}

bool rule_table_is_late(const struct rule_table *table, uint32_t group, int64_t now_ms)
{
    const struct rule_group_run *run = &table->groups[group];
    int64_t interval_ms = table->set->groups[group].interval_ms;
    int64_t allowed_ms = interval_ms > RULE_SLOW_MS ? interval_ms : RULE_SLOW_MS;

    return (int64_t)(run->duration_ns / NS_PER_MS) > allowed_ms ||
           (run->left > 0 && now_ms - run->woken_ms > allowed_ms);
}
