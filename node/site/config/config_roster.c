#include "node/site/config/config_roster.h"

#include <stdio.h>

/* In a rolling update, the new container starts up to this long before the old one stops. */
enum { OVERLAP_MS = 60000 };

static void forget(struct config_roster *roster, uint32_t at)
{
    roster->all[at] = roster->all[--roster->count];
}

void config_roster_note(struct config_roster *roster, uint64_t process,
                        const struct gateway_problem *running, uint64_t now_ms)
{
    struct config_roster_entry *entry;
    uint64_t first_ms = now_ms;
    uint32_t oldest = 0;

    for (uint32_t i = roster->count; i-- > 0;) {
        if (roster->all[i].process == process) {
            first_ms = roster->all[i].first_ms;
            forget(roster, i);
        }
    }
    if (running == NULL)
        return;
    for (uint32_t i = 1; i < roster->count; i++)
        oldest = roster->all[i].last_ms < roster->all[oldest].last_ms ? i : oldest;
    entry = &roster->all[roster->count < CONFIG_ROSTER_MAX ? roster->count++ : oldest];
    *entry = (struct config_roster_entry){process, first_ms, now_ms, .sources = running->count};
    (void)snprintf(entry->host, sizeof entry->host, "%.*s", (int)running->name.size,
                   running->name.data);
    (void)snprintf(entry->database, sizeof entry->database, "%.*s", (int)running->database.size,
                   running->database.data);
    (void)snprintf(entry->example, sizeof entry->example, "%.*s", (int)running->error.size,
                   running->error.data);
}

static bool succeeds(const struct config_roster_entry *next, const struct config_roster_entry *old)
{
    return next->sources == old->sources ||
           (next->first_ms >= old->last_ms && strcmp(next->host, old->host) == 0) ||
           (next->first_ms + OVERLAP_MS >= old->last_ms && next->first_ms > old->first_ms &&
            strcmp(next->example, old->example) == 0 && strcmp(next->database, old->database) == 0);
}

static bool is_obsolete(const struct config_roster *roster, const struct config_roster_entry *old,
                        uint64_t now_ms)
{
    for (const struct config_roster_entry *at = roster->all; at < roster->all + roster->count;
         at++) {
        if (at != old && at->last_ms >= old->last_ms && succeeds(at, old))
            return true;
    }
    return now_ms >= old->last_ms + CONFIG_ROSTER_FORGET_MS;
}

void config_roster_sweep(struct config_roster *roster, uint64_t now_ms)
{
    for (uint32_t i = roster->count; i-- > 0;) {
        if (config_roster_is_silent(&roster->all[i], now_ms) &&
            is_obsolete(roster, &roster->all[i], now_ms))
            forget(roster, i);
    }
}
