#include "node/api/status/status_hold.h"

#include <assert.h>
#include <stdio.h>

#include "node/api/status/status_tasks.h"

enum { KEY_SIZE = 1024 };

static_assert((int)STATUS_HOLD_FORMER_MS > (int)STATUS_TASKS_VALID_MS, "a report has expired");

void status_hold_fini(struct status_hold *hold)
{
    json_decref(hold->listed);
    json_decref(hold->proofs);
    *hold = (struct status_hold){0};
}

void status_hold_begin(struct status_hold *hold, uint64_t term, uint64_t now_ms)
{
    if (hold->listed == NULL)
        hold->listed = json_object();
    json_decref(hold->proofs);
    hold->proofs = json_object();
    if (term != hold->term || term == 0)
        hold->term_ms = now_ms;
    if (term != hold->term && hold->term != 0)
        hold->former_term = hold->term;
    hold->term = term;
}

void status_hold_note(struct status_hold *hold, const struct flow *flow)
{
    bool proves = flow->state == FLOW_IDLE ||
                  (flow->state == FLOW_WORKING && flow->has_succeeded && !flow_has_stopped(flow));
    char key[KEY_SIZE];

    if (flow->part[0] != '\0' || json_object_size(hold->listed) == 0)
        return;
    (void)snprintf(key, sizeof key, "%s %s\n%s", flow_kind_name(flow->kind), flow->name,
                   flow->database);
    (void)json_object_set_new(hold->proofs, key,
                              json_boolean(proves || problem_flag(hold->proofs, key)));
}

/* Whether a problem may be missing only because the leader has changed since it was last listed. */
static bool awaits_leader(const struct status_hold *hold, const json_t *entry, uint64_t now_ms)
{
    return now_ms < hold->term_ms + STATUS_HOLD_ELECTION_MS &&
           (uint64_t)problem_integer(entry, "term") != hold->term;
}

/* Whether a problem has lasted since the time of an earlier leader. */
static bool is_inherited(const struct status_hold *hold, const json_t *entry, uint64_t now_ms)
{
    return awaits_leader(hold, entry, now_ms) || problem_flag(entry, "inherited");
}

void status_hold_add(struct status_hold *hold, json_t *findings, uint64_t now_ms)
{
    const char *id;
    json_t *entry;
    void *next;

    json_object_foreach_safe(hold->listed, next, id, entry)
    {
        const json_t *finding = json_object_get(entry, "finding"), *proof;
        json_t *found = problem_find(findings, id);
        char key[KEY_SIZE];

        (void)snprintf(key, sizeof key, "%s\n%s", problem_string(finding, "subject"),
                       problem_string(finding, "database"));
        proof = json_object_get(hold->proofs, key);
        if (found != NULL && is_inherited(hold, entry, now_ms))
            (void)json_object_del(found, "grace_s");
        if (found != NULL || !problem_is(finding, PROBLEM_FLOW_STOPPED))
            continue;
        if (json_is_true(proof))
            (void)json_object_del(hold->listed, id);
        else if (proof != NULL || awaits_leader(hold, entry, now_ms))
            (void)json_array_append_new(findings, json_deep_copy(finding));
    }
}

/* The last report of a former leader is still valid for some seconds of the next term. It may even
 * be the first to show a problem, if that leader failed right after finding it. */
static uint64_t term_of_finding(const struct status_hold *hold, const json_t *old, uint64_t now_ms)
{
    if (old != NULL)
        return awaits_leader(hold, old, now_ms) ? (uint64_t)problem_integer(old, "term")
                                                : hold->term;
    return hold->former_term != 0 && now_ms < hold->term_ms + STATUS_HOLD_FORMER_MS
               ? hold->former_term
               : hold->term;
}

static void remember(struct status_hold *hold, const json_t *finding, uint64_t now_ms)
{
    const char *id = problem_string(finding, "id");
    json_t *copy = json_deep_copy(finding);
    const json_t *old = json_object_get(hold->listed, id);

    (void)json_object_set_new(copy, "held", json_true());
    (void)json_object_del(copy, "grace_s");
    (void)json_object_set_new(hold->listed, id,
                              json_pack("{s:o, s:I, s:I, s:b}", "finding", copy, "ms",
                                        (json_int_t)now_ms, "term",
                                        (json_int_t)term_of_finding(hold, old, now_ms), "inherited",
                                        old != NULL && is_inherited(hold, old, now_ms)));
}

/* The ledger remembers the losses, and each node finds its own problems. */
static bool needs_leader(const json_t *finding)
{
    if (problem_is(finding, PROBLEM_BACKUP))
        return true;
    return problem_integer(finding, "server") == 0 &&
           (problem_is(finding, PROBLEM_FLOW_STOPPED) ||
            problem_is(finding, PROBLEM_FLOW_WARNING) || problem_is(finding, PROBLEM_TOKEN) ||
            problem_is(finding, PROBLEM_SITE_SILENT));
}

void status_hold_end(struct status_hold *hold, const json_t *findings, uint64_t now_ms)
{
    const char *id;
    json_t *entry;
    void *next;

    for (size_t at = 0; at < json_array_size(findings); at++) {
        const json_t *finding = json_array_get(findings, at);

        if (needs_leader(finding) && !problem_flag(finding, "held"))
            remember(hold, finding, now_ms);
    }
    json_object_foreach_safe(hold->listed, next, id, entry)
    {
        if (now_ms >= (uint64_t)problem_integer(entry, "ms") + STATUS_HOLD_MS ||
            (problem_find(findings, id) == NULL && !awaits_leader(hold, entry, now_ms)))
            (void)json_object_del(hold->listed, id);
    }
}

json_t *status_hold_save(const struct status_hold *hold)
{
    return json_pack("{s:O, s:I, s:I}", "listed", hold->listed, "term", (json_int_t)hold->term,
                     "term_ms", (json_int_t)hold->term_ms);
}

void status_hold_bridge(const json_t *saved, uint64_t term, json_t *findings, uint64_t now_ms)
{
    bool is_same_term = term != 0 && term == (uint64_t)problem_integer(saved, "term");
    uint64_t term_ms = is_same_term ? (uint64_t)problem_integer(saved, "term_ms") : now_ms;
    const char *id;
    json_t *entry;

    json_object_foreach(json_object_get(saved, "listed"), id, entry)
    {
        json_t *finding = json_object_get(entry, "finding");
        uint64_t wait_ms = problem_is(finding, PROBLEM_FLOW_STOPPED) ? STATUS_HOLD_REPORT_MS
                                                                     : STATUS_HOLD_LEARN_MS;

        if ((uint64_t)problem_integer(entry, "term") != term && now_ms < term_ms + wait_ms &&
            now_ms < (uint64_t)problem_integer(entry, "ms") + STATUS_HOLD_ELECTION_MS &&
            problem_find(findings, id) == NULL)
            (void)json_array_append_new(findings, json_deep_copy(finding));
    }
}
