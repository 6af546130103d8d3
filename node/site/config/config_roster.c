#include "node/site/config/config_roster.h"

#include <stdio.h>

/* In a rolling update, the new container starts up to this long before the old one stops. */
enum { OVERLAP_MS = 60000 };

static void forget(struct config_roster *roster, uint32_t at)
{
    roster->all[at] = roster->all[--roster->count];
}

void config_roster_note(struct config_roster *roster, const struct gateway_report *report,
                        uint64_t now_ms)
{
    struct config_roster_entry *entry;
    uint64_t first_ms = now_ms;
    uint32_t oldest = 0;
    bool has_predecessor = false;

    for (uint32_t i = roster->count; i-- > 0;) {
        if (roster->all[i].process == report->process) {
            first_ms = roster->all[i].first_ms;
            has_predecessor = roster->all[i].has_predecessor;
            forget(roster, i);
        }
    }
    if (!report->has_sources)
        return;
    for (uint32_t i = 1; i < roster->count; i++)
        oldest = roster->all[i].last_ms < roster->all[oldest].last_ms ? i : oldest;
    entry = &roster->all[roster->count < CONFIG_ROSTER_MAX ? roster->count++ : oldest];
    *entry =
        (struct config_roster_entry){report->process, first_ms, now_ms, .sources = report->sources,
                                     .has_predecessor = has_predecessor};
    memcpy(entry->host, report->host, sizeof entry->host);
    memcpy(entry->database, report->database, sizeof entry->database);
    memcpy(entry->example, report->example, sizeof entry->example);
}

static bool may_follow(const struct config_roster_entry *next,
                       const struct config_roster_entry *old)
{
    return next->first_ms + OVERLAP_MS >= old->last_ms && next->first_ms > old->first_ms;
}

/* Whether a gateway is the restart of one with the same sources, which may not be silent yet. */
static bool is_restart(const struct config_roster *roster, const struct config_roster_entry *next)
{
    for (const struct config_roster_entry *at = roster->all; at < roster->all + roster->count;
         at++) {
        if (at != next && at->sources == next->sources && at->last_ms <= next->first_ms)
            return true;
    }
    return false;
}

static bool seems_to_succeed(const struct config_roster *roster,
                             const struct config_roster_entry *next,
                             const struct config_roster_entry *old, bool needs_example)
{
    bool has_example =
        strcmp(next->example, old->example) == 0 && strcmp(next->database, old->database) == 0;

    return !next->has_predecessor &&
           (needs_example ? has_example && may_follow(next, old)
                          : next->first_ms >= old->last_ms && strcmp(next->host, old->host) == 0) &&
           !is_restart(roster, next);
}

/* The reasons to take a gateway for a successor, from the strongest. */
enum evidence { SAME_SOURCES, SAME_EXAMPLE, SAME_HOST, EVIDENCES };

static bool find_successor(struct config_roster *roster, const struct config_roster_entry *old,
                           enum evidence evidence)
{
    bool is_found = false;

    for (struct config_roster_entry *at = roster->all; at < roster->all + roster->count; at++) {
        if (at == old || at->last_ms < old->last_ms)
            continue;
        if (evidence == SAME_SOURCES && at->sources == old->sources) {
            at->has_predecessor |= may_follow(at, old);
            is_found = true;
        } else if (evidence != SAME_SOURCES &&
                   seems_to_succeed(roster, at, old, evidence == SAME_EXAMPLE)) {
            at->has_predecessor = true;
            return true;
        }
    }
    return is_found;
}

void config_roster_sweep(struct config_roster *roster, uint64_t now_ms)
{
    for (enum evidence evidence = SAME_SOURCES; evidence < EVIDENCES; evidence++) {
        for (uint32_t i = roster->count; i-- > 0;) {
            const struct config_roster_entry *old = &roster->all[i];

            if (config_roster_is_silent(old, now_ms) &&
                (now_ms >= old->last_ms + CONFIG_ROSTER_FORGET_MS ||
                 find_successor(roster, old, evidence)))
                forget(roster, i);
        }
    }
}
