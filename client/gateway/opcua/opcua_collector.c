#include "client/gateway/opcua/opcua_collector.h"

#include <stdlib.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* The other work continues after this long, even if the live samples have not caught up. */
#define STARVED_NS (5 * NS_PER_S)
/* Without repeats, constant values are still read this often, to find the items that are dead. */
#define CONFIRM_NS (60 * NS_PER_S)
/* A server takes a few seconds to reach a device, after its own start or after one failure. */
#define FAILED_NS (20 * NS_PER_S)

enum {
    WORK_MS = 1000,
    /* A server that has just started may not have all of its nodes yet. */
    BROWSE_SOON_MS = 5000,
    BROWSE_AGAIN_MS = 60000,
    BROWSE_PAUSE_MAX_MS = 3600000,
    FAILURES_LASTING = 3, /* A link that connects rarely fails so many Publish requests in a row. */
    EXCUSES_MAX = 16, /* The server may hold some messages with a value that is left out by now. */
};

struct opcua_collector *opcua_collector_new(const struct opcua_server *server,
                                            struct opcua_host host)
{
    struct opcua_collector *collector = calloc(1, sizeof *collector);

    if (collector == NULL)
        return NULL;
    collector->session.server = server;
    collector->session.host = host;
    collector->series.session = &collector->session;
    collector->publish.series = &collector->series;
    return collector;
}

static void clear_problems(struct opcua_collector *collector)
{
    while (collector->problem_count > 0)
        free(collector->problems[--collector->problem_count].path);
}

static void restart_repeats(struct opcua_collector *collector)
{
    collector->series.slot_ns = collector->confirmed_ns = 0;
    collector->confirmation = (struct opcua_confirmation){0};
}

void opcua_collector_close(struct opcua_collector *collector)
{
    struct opcua_series *series = &collector->series;

    opcua_session_close(&collector->session);
    for (uint32_t i = 0; i < series->variable_count; i++)
        opcua_series_retire(series, &series->variables[i]);
    restart_repeats(collector);
    opcua_types_fini(&series->types);
    opcua_tree_fini(&collector->tree);
    opcua_history_restart(&collector->history, collector->publish.gap_ns, true);
    clear_problems(collector);
    collector->publish = (struct opcua_publish){.series = series};
    collector->began_ns = 0;
    collector->has_tree = collector->is_monitoring = false;
    collector->browse_ms = collector->browse_pause_ms = 0;
}

void opcua_collector_free(struct opcua_collector *collector)
{
    if (collector == NULL)
        return;
    opcua_collector_close(collector);
    opcua_series_fini(&collector->series);
    free(collector->problems);
    free(collector);
}

/* ---- Gaps ---------------------------------------------------------------------------------- */

void opcua_collector_succeed(struct opcua_collector *collector, int64_t collected_ns,
                             int64_t offset_s)
{
    struct opcua_clock *clock = &collector->session.clock;

    collected_ns = min_i64(collected_ns, opcua_session_now_ns(&collector->session));
    /* Both must round the offset alike, or the samples that both have stored would be doubled. */
    if (collector->session.client == NULL || llabs(offset_s - clock->offset_s) <= 2)
        clock->offset_s = clock->previous_s = offset_s;
    /* The other gateway has taken over the gap of this one, as it did all that came after. */
    if (!collector->publish.is_enabled && collected_ns > opcua_collector_collected(collector)) {
        opcua_history_fini(&collector->history);
        collector->collected_ns = collected_ns;
    } else if (collector->publish.is_enabled && collector->began_ns == 0) {
        collector->collected_ns = max_i64(collector->collected_ns, collected_ns);
    } else if (collector->publish.is_enabled && collected_ns < collector->began_ns) {
        opcua_history_restart(&collector->history, collected_ns, true);
    }
}

int64_t opcua_collector_collected(const struct opcua_collector *collector)
{
    return collector->history.since_ns != 0 ? collector->history.since_ns : collector->collected_ns;
}

static void plan_repeats(struct opcua_collector *collector, int64_t through_ns)
{
    int64_t repeat_ns = collector->session.server->repeat_ns;
    int64_t period_ns = repeat_ns > 0 ? repeat_ns : CONFIRM_NS;
    int64_t slot_ns = opcua_series_due(through_ns, period_ns);

    if (collector->confirmation.period_ns != 0 || slot_ns == collector->confirmed_ns)
        return;
    if (collector->confirmed_ns == 0)
        opcua_series_repeat(&collector->series, through_ns); /* It only notes the first slot. */
    else
        collector->confirmation = (struct opcua_confirmation){
            .slot_ns = slot_ns, .period_ns = period_ns, .through_ns = through_ns};
    collector->confirmed_ns = slot_ns;
}

/* There is no gap, so the next one begins after the rows that the variables have now. */
static void settle(struct opcua_collector *collector)
{
    for (uint32_t i = 0; i < collector->series.variable_count; i++) {
        struct opcua_variable *variable = &collector->series.variables[i];

        if (variable->has_sample &&
            collector->publish.subscriptions[variable->subscription].resumed_ns == 0)
            variable->settled_ns = max_i64(variable->last.time_ns, variable->last.repeated_ns);
    }
}

static void follow_progress(struct opcua_collector *collector)
{
    struct opcua_publish *publish = &collector->publish;
    int64_t through_ns = opcua_publish_through(publish);

    if (!publish->is_enabled || collector->began_ns == 0)
        return;
    if (publish->gap_ns != 0)
        opcua_history_restart(&collector->history, publish->gap_ns, publish->is_gap_total);
    publish->gap_ns = 0;
    publish->is_gap_total = false;
    if (collector->collected_ns != 0 && collector->collected_ns < collector->began_ns)
        opcua_history_restart(&collector->history, collector->collected_ns, true);
    if (collector->history.since_ns == 0 && through_ns > collector->collected_ns)
        settle(collector);
    collector->collected_ns = max_i64(through_ns, collector->began_ns);
    if (!publish->has_doubts)
        plan_repeats(collector, through_ns);
}

/* ---- Connections --------------------------------------------------------------------------- */

/* The server has discarded a session that was not used for this long. */
static bool has_expired(const struct opcua_collector *collector)
{
    return clk_coarse_ms() - collector->connected_ms > UINT64_C(2000) * OPCUA_SESSION_TIMEOUT_S;
}

static enum err reconnect(struct opcua_collector *collector)
{
    struct opcua_session *session = &collector->session;
    enum err err = opcua_session_connect(session);

    if (err != ERR_OK || !session->is_replaced)
        return err;
    err = has_expired(collector) ? err_set(ERR_NOT_FOUND, "the session has expired")
                                 : opcua_publish_transfer(&collector->publish);
    session->is_replaced = err != ERR_OK;
    return err;
}

/* Check all suspects. A probe may end the connection, which then is no failure of the server. */
static enum err probe(struct opcua_collector *collector)
{
    uint32_t left_out = 0;
    enum err err = ERR_OK;

    while (err == ERR_OK) {
        if (!collector->session.is_connected)
            err = reconnect(collector);
        else
            err = opcua_items_probe(&collector->publish,
                                    collector->publish_failures >= FAILURES_LASTING, &left_out);
    }
    if (left_out > 0)
        collector->excuses = EXCUSES_MAX;
    return err == ERR_END ? ERR_OK : err;
}

/* Publish has failed with `err`. Returns ERR_OK if a value that is too large explains that. The
 * usual failure of a link is a timeout, which should cost no probes. */
static enum err explain_failure(struct opcua_collector *collector, enum err err)
{
    bool lasts = ++collector->publish_failures >= FAILURES_LASTING;
    struct err_note note;

    if (err != ERR_UNAVAILABLE && err != ERR_INVALID)
        return err;
    err_save(&note, err);
    if (lasts || collector->session.status != UA_STATUSCODE_BADTIMEOUT)
        opcua_items_suspect(&collector->series);
    if (collector->series.has_suspects && (err = probe(collector)) != ERR_OK)
        return err;
    if (collector->excuses == 0)
        return err_restore(&note);
    collector->excuses--;
    return ERR_OK;
}

/* ---- Browsing and monitoring --------------------------------------------------------------- */

static enum err add_problem(struct opcua_collector *collector, const char *path, const char *reason)
{
    char *copy = NULL;

    if (!ARRAY_GROW(collector->problems, collector->problem_capacity, collector->problem_count,
                    16) ||
        (copy = strdup(path)) == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to browse the server");
    collector->problems[collector->problem_count++] = (struct opcua_problem){copy, reason};
    return ERR_OK;
}

static bool selects_any(const struct opcua_tree *tree, const char *pattern)
{
    struct opcua_patterns one = {&pattern, 1};

    for (uint32_t i = 0; i < tree->count; i++) {
        if (tree->nodes[i].matches &&
            opcua_path_match(&one, slice_from_text(tree->nodes[i].path)) != NULL)
            return true;
    }
    return false;
}

/* A typo in one pattern, or a renamed folder, would go unnoticed while the others match. */
static enum err keep_problems(struct opcua_collector *collector)
{
    const struct opcua_patterns *paths = &collector->session.server->paths;
    const struct opcua_tree *tree = &collector->tree;
    enum err err = ERR_OK;

    clear_problems(collector);
    for (uint32_t i = 0; i < tree->count && err == ERR_OK; i++) {
        if (tree->nodes[i].problem != NULL)
            err = add_problem(collector, tree->nodes[i].path, tree->nodes[i].problem);
    }
    for (uint32_t i = 0; i < paths->count && err == ERR_OK; i++) {
        if (!selects_any(tree, paths->all[i]))
            err = add_problem(collector, paths->all[i], OPCUA_NO_MATCH);
    }
    return err;
}

/* An error that opcua_items.h has returned leaves the session in an unknown state. */
static enum err close_after(struct opcua_collector *collector, enum err err)
{
    if (err != ERR_OK)
        opcua_collector_close(collector);
    return err;
}

static enum err browse(struct opcua_collector *collector)
{
    enum err err = opcua_tree_step(&collector->tree, &collector->session);

    if (err == ERR_OK)
        return ERR_OK;
    if (err == ERR_END &&
        (err = opcua_types_refresh(&collector->series.types, &collector->session)) == ERR_OK) {
        err = opcua_items_adopt(&collector->publish, &collector->tree);
        if (err == ERR_OK)
            err = keep_problems(collector);
        if (err != ERR_OK)
            return close_after(collector, err);
        collector->has_tree = collector->is_monitoring = true;
    }
    opcua_tree_fini(&collector->tree);
    collector->browse_pause_ms =
        min_u64(max_u64(2 * collector->browse_pause_ms, BROWSE_AGAIN_MS), BROWSE_PAUSE_MAX_MS);
    if (collector->has_tree)
        collector->browse_ms = clk_coarse_ms() + collector->browse_pause_ms;
    return err;
}

static void browse_soon(struct opcua_collector *collector)
{
    collector->browse_pause_ms = 0;
    collector->browse_ms = min_u64(collector->browse_ms, clk_coarse_ms() + BROWSE_SOON_MS);
}

static enum err monitor(struct opcua_collector *collector)
{
    enum err err = opcua_items_step(&collector->publish);

    if (err != ERR_END)
        return close_after(collector, err);
    collector->is_monitoring = false;
    if (collector->publish.count == 0)
        browse_soon(collector);
    else if (collector->began_ns == 0)
        collector->began_ns = opcua_session_now_ns(&collector->session);
    return ERR_OK;
}

/* If the values cannot be read, only a new subscription tells them. */
static enum err verify(struct opcua_collector *collector)
{
    enum err err = opcua_items_verify(&collector->publish);

    return err == ERR_INVALID ? close_after(collector, err) : err;
}

static enum err confirm(struct opcua_collector *collector)
{
    enum err err = opcua_items_confirm(&collector->publish, &collector->confirmation);

    collector->is_monitoring = collector->publish.has_pending;
    collector->publish.has_pending = false;
    if (err != ERR_END)
        return err;
    opcua_series_repeat(&collector->series, collector->confirmation.through_ns);
    collector->confirmation = (struct opcua_confirmation){0};
    return ERR_OK;
}

/* Do one piece of the work besides Publish. Returns ERR_END if there is none. */
static enum err work(struct opcua_collector *collector)
{
    if (collector->series.has_suspects && collector->has_tree)
        return probe(collector);
    if (collector->is_monitoring)
        return monitor(collector);
    if (collector->publish.has_doubts)
        return verify(collector);
    if (collector->confirmation.period_ns != 0)
        return confirm(collector);
    if (clk_coarse_ms() >= collector->browse_ms)
        return browse(collector);
    if (collector->publish.is_enabled && collector->began_ns != 0)
        return opcua_history_step(&collector->history, &collector->series);
    return ERR_END;
}

/* ---- Steps --------------------------------------------------------------------------------- */

static enum err run(struct opcua_collector *collector)
{
    struct opcua_publish *publish = &collector->publish;
    uint64_t end_ms = clk_coarse_ms() + WORK_MS;
    int64_t now_ns = opcua_session_now_ns(&collector->session);
    enum err err = ERR_OK;

    if (publish->is_enabled != collector->is_active) {
        restart_repeats(collector);
        err = opcua_publish_enable(publish, collector->is_active, collector->collected_ns);
    }
    collector->is_monitoring |= opcua_items_retry(&collector->series);
    if (publish->count == 0 || opcua_publish_through(publish) >= collector->paused_ns ||
        llabs(now_ns - collector->paused_ns) > STARVED_NS) {
        while (err == ERR_OK && clk_coarse_ms() < end_ms)
            err = work(collector);
        collector->paused_ns = opcua_session_now_ns(&collector->session);
    }
    if ((err != ERR_OK && err != ERR_END) || publish->count == 0)
        return err;
    err = opcua_publish_step(publish);
    if (publish->has_vanished)
        browse_soon(collector);
    publish->has_vanished = false;
    if (err != ERR_OK)
        return explain_failure(collector, err);
    collector->publish_failures = collector->excuses = 0;
    follow_progress(collector);
    /* While a paused subscription has samples in its queues, open62541's server responds to each
     * Publish at once. Without a pause, a standby would keep itself and the server busy. */
    return publish->is_enabled ? ERR_OK : ERR_END;
}

enum err opcua_collector_step(struct opcua_collector *collector)
{
    enum err err = collector->session.is_connected ? ERR_OK : reconnect(collector);
    struct err_note note;

    if (err == ERR_OK)
        err = run(collector);
    if (err == ERR_OK || err == ERR_END) {
        collector->connected_ms = clk_coarse_ms();
        return err;
    }
    err_save(&note, err);
    if (err == ERR_NOT_FOUND || has_expired(collector))
        opcua_collector_close(collector);
    return err_restore(&note);
}

uint32_t opcua_collector_survey(const struct opcua_collector *collector, opcua_problem_fn take,
                                void *ctx)
{
    const struct opcua_series *series = &collector->series;
    uint32_t count = 0;

    for (uint32_t i = 0; i < collector->problem_count; i++) {
        const struct opcua_problem *problem = &collector->problems[i];

        take(ctx, problem->path[0] != '\0' ? problem->path : "Objects", problem->reason);
    }
    for (uint32_t i = 0; i < series->variable_count; i++) {
        const struct opcua_variable *variable = &series->variables[i];

        count += variable->state == OPCUA_MONITORED;
        if (variable->problem != NULL || variable->is_unreadable)
            take(ctx, opcua_series_path(series, variable),
                 variable->problem != NULL ? variable->problem : OPCUA_UNREADABLE);
    }
    return count;
}

static void add_to_tally(const struct opcua_series *series, struct opcua_tally *tally,
                         const struct opcua_variable *variable)
{
    const char *path = opcua_series_path(series, variable);

    tally->digest += key_hash(path, strlen(path));
    if (tally->count++ == 0)
        tally->first = variable;
}

static bool is_cut_off(UA_StatusCode status)
{
    return status >> 16 == UA_STATUSCODE_BADNOCOMMUNICATION >> 16 ||
           status >> 16 == UA_STATUSCODE_UNCERTAINNOCOMMUNICATIONLASTUSABLEVALUE >> 16;
}

struct opcua_health opcua_collector_health(const struct opcua_collector *collector)
{
    const struct opcua_series *series = &collector->series;
    const struct opcua_publish *publish = &collector->publish;
    int64_t due_ns = opcua_publish_through(publish) - FAILED_NS;
    struct opcua_health health = {0};
    bool has_value = false;

    for (uint32_t i = 0; i < series->variable_count; i++)
        has_value |=
            series->variables[i].state == OPCUA_MONITORED && series->variables[i].failed_ns == 0;
    for (uint32_t i = 0; i < series->variable_count && publish->is_enabled; i++) {
        const struct opcua_variable *variable = &series->variables[i];

        if (collector->has_tree && !variable->is_listed && variable->was_measured)
            add_to_tally(series, &health.removed, variable);
        if (variable->state != OPCUA_MONITORED)
            continue;
        if (variable->last.error_s != 0)
            add_to_tally(series, &health.mistimed, variable);
        if (variable->failed_ns != 0 && max_i64(variable->failed_ns, publish->enabled_ns) < due_ns)
            add_to_tally(series,
                         !has_value || variable->was_measured || is_cut_off(variable->last.status)
                             ? &health.stopped
                             : &health.unused,
                         variable);
    }
    return health;
}
