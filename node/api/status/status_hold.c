#include "node/api/status/status_hold.h"

#include <stdio.h>

enum { KEY_SIZE = 1024 };

void status_hold_fini(struct status_hold *hold)
{
    json_decref(hold->stopped);
    json_decref(hold->proofs);
    *hold = (struct status_hold){0};
}

void status_hold_begin(struct status_hold *hold, uint64_t term, uint64_t now_ms)
{
    if (hold->stopped == NULL)
        hold->stopped = json_object();
    json_decref(hold->proofs);
    hold->proofs = json_object();
    if (term != hold->term || term == 0)
        hold->term_ms = now_ms;
    hold->term = term;
}

void status_hold_note(struct status_hold *hold, const struct flow *flow)
{
    bool proves = flow->state == FLOW_IDLE ||
                  (flow->state == FLOW_WORKING && flow->has_succeeded && !flow_has_stopped(flow));
    char key[KEY_SIZE];

    if (flow->part[0] != '\0' || json_object_size(hold->stopped) == 0)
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

void status_hold_add(struct status_hold *hold, json_t *findings, uint64_t now_ms)
{
    const char *id;
    json_t *entry;
    void *next;

    json_object_foreach_safe(hold->stopped, next, id, entry)
    {
        const json_t *finding = json_object_get(entry, "finding"), *proof;
        char key[KEY_SIZE];

        (void)snprintf(key, sizeof key, "%s\n%s", problem_string(finding, "subject"),
                       problem_string(finding, "database"));
        proof = json_object_get(hold->proofs, key);
        if (problem_find(findings, id) != NULL)
            continue;
        if (json_is_true(proof))
            (void)json_object_del(hold->stopped, id);
        else if (proof != NULL || awaits_leader(hold, entry, now_ms))
            (void)json_array_append_new(findings, json_deep_copy(finding));
    }
}

static void remember(struct status_hold *hold, const json_t *finding, uint64_t now_ms)
{
    const char *id = problem_string(finding, "id");
    json_t *copy = json_deep_copy(finding);
    const json_t *old = json_object_get(hold->stopped, id);
    /* The last report of a former leader is still valid for some seconds of the next term. */
    bool keeps_term = old != NULL && awaits_leader(hold, old, now_ms);

    (void)json_object_set_new(copy, "held", json_true());
    (void)json_object_del(copy, "grace_s");
    (void)json_object_set_new(
        hold->stopped, id,
        json_pack("{s:o, s:I, s:I}", "finding", copy, "ms", (json_int_t)now_ms, "term",
                  (json_int_t)(keeps_term ? (uint64_t)problem_integer(old, "term") : hold->term)));
}

void status_hold_end(struct status_hold *hold, const json_t *findings, uint64_t now_ms)
{
    const char *id;
    json_t *entry;
    void *next;

    for (size_t at = 0; at < json_array_size(findings); at++) {
        const json_t *finding = json_array_get(findings, at);

        if (problem_is(finding, PROBLEM_FLOW_STOPPED) && problem_integer(finding, "server") == 0 &&
            !problem_flag(finding, "held"))
            remember(hold, finding, now_ms);
    }
    json_object_foreach_safe(hold->stopped, next, id, entry)
    {
        if (now_ms >= (uint64_t)problem_integer(entry, "ms") + STATUS_HOLD_MS ||
            (problem_find(findings, id) == NULL && !awaits_leader(hold, entry, now_ms)))
            (void)json_object_del(hold->stopped, id);
    }
}
