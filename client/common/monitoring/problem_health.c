#include "client/common/monitoring/problem_health.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"

enum {
    LINKS_LISTED_MAX = 32,
    TEXT_SIZE = 400,

    /* A node that dies is still heard for 1.5 s, and a report says so for CURRENT_MS more. That
     * ends before CUT_S, so a dead node never passes for a cut link. */
    CURRENT_MS = 2500,
    CUT_S = 5,
    SILENT_S = 10, /* A peer that is connected may be merely busy, so it gets longer. */

    /* For the last minute. One incident, such as a replugged cable, stays below each of these. */
    OUTAGES_MIN = 3,
    BAD_SECONDS_MIN = 15,
    STALLS_MIN = 4,
    STALLED_MS_MIN = 4000,

    STALL_FACTOR = 5,            /* A node must lose this many times as much time as most others. */
    STALL_WINDOW_MS_MIN = 10000, /* A node that has run for less is not compared. */
};

/* Later ones say more about the cause: if one end cannot connect, the other gets no response. */
enum fault { FAULT_NONE, FAULT_UNRELIABLE, FAULT_SILENT, FAULT_UNCONNECTED };

/* The worse of what the two ends of a link have observed. */
struct verdict {
    enum fault fault;
    uint64_t from, to;
    const struct survey_link *link; /* Borrowed. */
};

/* ---- Nodes --------------------------------------------------------------------------------- */

static bool is_current(const struct survey_node *node)
{
    return node->report.age_ms <= CURRENT_MS;
}

bool problem_health_runs(const struct survey *survey, uint64_t server)
{
    for (size_t at = 0; at < survey->count; at++) {
        const struct survey_node *node = &survey->nodes[at];

        for (size_t i = 0; is_current(node) && i < node->report.heard_count; i++) {
            if (node->report.heard[i] == server)
                return true;
        }
    }
    return false;
}

/* A single stall is no problem, however long it is. */
static double repeated_stall_ms(const struct survey_node *node)
{
    return (double)node->report.stalled_ms - (double)node->report.longest_stall_ms;
}

/* The share of its time in which a node did not run; negative if that is not known. */
static double stalled_share(const struct survey_node *node)
{
    return node->is_up && node->report.window_ms >= STALL_WINDOW_MS_MIN
               ? repeated_stall_ms(node) / (double)node->report.window_ms
               : -1;
}

static bool stalls(const struct survey *survey, const struct survey_node *node)
{
    size_t others = 0, better = 0;

    if (node->report.stalls < STALLS_MIN || repeated_stall_ms(node) < (double)STALLED_MS_MIN)
        return false;
    for (size_t at = 0; at < survey->count; at++) {
        double share = stalled_share(&survey->nodes[at]);

        if (&survey->nodes[at] == node || share < 0)
            continue;
        others++;
        better += share * (double)STALL_FACTOR < stalled_share(node);
    }
    return 2 * better > others;
}

static void add_stalls(json_t *list, const struct survey_node *node)
{
    (void)problem_add(
        list,
        (struct problem){.kind = PROBLEM_STALLS,
                         .server = (int64_t)node->server,
                         .remedy = "check its machine for other load, swapping, a CPU limit, "
                                   "overheating, or a hypervisor that pauses it"},
        "it stalls or is starved of CPU time: it did not run for %.0f s of the last %.0f s, far "
        "longer than the other nodes",
        (double)node->report.stalled_ms / 1000, (double)node->report.window_ms / 1000);
}

/* ---- Links --------------------------------------------------------------------------------- */

/* NULL: the node reports no trouble with that link. */
static const struct survey_link *link_of(const struct survey_node *from, uint64_t to)
{
    for (size_t at = 0; at < from->report.link_count && from->server != to; at++) {
        if (from->report.links[at].server == to)
            return &from->report.links[at];
    }
    return NULL;
}

static enum fault fault_of(const struct survey *survey, const struct survey_link *link,
                           const struct survey_node *from, const struct survey_node *to)
{
    bool to_runs = problem_health_runs(survey, to->server);
    uint64_t silent_s = is_current(from) && to_runs ? link->silent_s : 0;

    if (!link->is_connected && silent_s >= CUT_S)
        return FAULT_UNCONNECTED;
    if (silent_s >= SILENT_S && !stalls(survey, from) && !stalls(survey, to))
        return FAULT_SILENT;
    /* The same process was there after each outage, so these count even if it seems down now. */
    if (link->outages >= OUTAGES_MIN)
        return FAULT_UNRELIABLE;
    if ((link->lossy_s >= BAD_SECONDS_MIN || link->slow_s >= BAD_SECONDS_MIN) &&
        (from->is_up || problem_health_runs(survey, from->server)) && (to->is_up || to_runs))
        return FAULT_UNRELIABLE;
    return FAULT_NONE;
}

static struct verdict observed(const struct survey *survey, size_t from_at, size_t to_at)
{
    const struct survey_node *from = &survey->nodes[from_at], *to = &survey->nodes[to_at];
    const struct survey_link *link = link_of(from, to->server);

    return (struct verdict){link != NULL ? fault_of(survey, link, from, to) : FAULT_NONE,
                            from->server, to->server, link};
}

static struct verdict worse(struct verdict first, struct verdict second)
{
    return second.fault > first.fault ? second : first;
}

static struct verdict check_link(const struct survey *survey, size_t a, size_t b)
{
    return worse(observed(survey, a, b), observed(survey, b, a));
}

static size_t count_bad_links(const struct survey *survey, size_t node)
{
    size_t count = 0;

    for (size_t at = 0; at < survey->count; at++)
        count += check_link(survey, node, at).fault != FAULT_NONE;
    return count;
}

/* The index of the node whose network is the problem, or else the number of nodes. */
static size_t find_bad_host(const struct survey *survey)
{
    size_t host = survey->count, most = 1;

    for (size_t at = 0; at < survey->count; at++) {
        size_t count = count_bad_links(survey, at);

        if (count >= most)
            host = count > most ? at : survey->count;
        most = count > most ? count : most;
    }
    return 2 * most >= survey->count ? host : survey->count;
}

static void describe_symptoms(const struct verdict *verdict, char ret_text[TEXT_SIZE])
{
    const struct survey_link *link = verdict->link;
    char outages[TEXT_SIZE / 4] = "", losses[TEXT_SIZE / 4] = "", delays[TEXT_SIZE / 4] = "";

    if (link->outages >= OUTAGES_MIN)
        (void)snprintf(outages, sizeof outages, "; it was interrupted %" PRIu32 " times",
                       link->outages);
    if (link->lossy_s >= BAD_SECONDS_MIN)
        (void)snprintf(losses, sizeof losses,
                       "; it lost %" PRIu32 "%% of its packets for %" PRIu32 " s",
                       link->loss_percent, link->lossy_s);
    if (link->slow_s >= BAD_SECONDS_MIN)
        (void)snprintf(delays, sizeof delays,
                       "; it delayed data for %" PRIu32 " s, by up to %" PRIu32 " ms", link->slow_s,
                       link->delay_ms);
    (void)snprintf(ret_text, TEXT_SIZE,
                   "the connection from node %" PRIu64 " to node %" PRIu64
                   " was unreliable in the last minute%s%s%s",
                   verdict->from, verdict->to, outages, losses, delays);
}

static void add_link(json_t *list, struct problem problem, const char *preface,
                     const struct verdict *verdict)
{
    const char *error = verdict->link->error;
    char text[TEXT_SIZE];

    problem.kind = PROBLEM_LINK;
    problem.is_critical = verdict->fault != FAULT_UNRELIABLE;
    problem.key = problem.is_critical ? "cut" : "unreliable";
    problem.remedy = problem.is_critical
                         ? "check the firewalls for the peer port in both directions, and the "
                           "cables, routes, addresses and MTU"
                         : "check the cables, switch ports, bandwidth and MTU, and that no other "
                           "machine has the same address";
    if (verdict->fault == FAULT_UNRELIABLE)
        describe_symptoms(verdict, text);
    else
        (void)snprintf(text, sizeof text,
                       "node %" PRIu64 " %s node %" PRIu64 ", which is running%s%s", verdict->from,
                       verdict->fault == FAULT_SILENT ? "gets no responses from"
                                                      : "cannot connect to",
                       verdict->to, error[0] != '\0' ? ": " : "", error);
    (void)problem_add(list, problem, "%s%s", preface, text);
}

static void add_host(json_t *list, const struct survey *survey, size_t host)
{
    struct verdict worst = {0};
    char preface[TEXT_SIZE];

    for (size_t at = 0; at < survey->count; at++)
        worst = worse(worst, check_link(survey, host, at));
    CHECK(worst.link != NULL);
    (void)snprintf(preface, sizeof preface, "%zu of its %" PRIu32 " links are bad; for example, ",
                   count_bad_links(survey, host), survey->count - 1);
    add_link(list,
             (struct problem){.server = (int64_t)survey->nodes[host].server, .subject = "network"},
             preface, &worst);
}

/* Cut links come first, so that warnings cannot displace them. */
static void add_links(json_t *list, const struct survey *survey, size_t host, bool are_cut,
                      size_t size_max)
{
    for (size_t a = 0; a < survey->count; a++) {
        for (size_t b = a + 1; a != host && b < survey->count; b++) {
            struct verdict verdict = check_link(survey, a, b);
            char subject[TEXT_SIZE];

            if (b == host || verdict.fault == FAULT_NONE ||
                (verdict.fault != FAULT_UNRELIABLE) != are_cut || json_array_size(list) >= size_max)
                continue;
            (void)snprintf(subject, sizeof subject, "link between nodes %" PRIu64 " and %" PRIu64,
                           min_u64(verdict.from, verdict.to), max_u64(verdict.from, verdict.to));
            add_link(list, (struct problem){.subject = subject}, "", &verdict);
        }
    }
}

/* ---- Results ------------------------------------------------------------------------------- */

void problem_health_add(json_t *list, const struct survey *survey)
{
    size_t host = find_bad_host(survey), size_max = json_array_size(list) + LINKS_LISTED_MAX;

    if (host < survey->count)
        add_host(list, survey, host);
    add_links(list, survey, host, true, size_max);
    add_links(list, survey, host, false, size_max);
    for (size_t at = 0; at < survey->count; at++) {
        if (stalls(survey, &survey->nodes[at]))
            add_stalls(list, &survey->nodes[at]);
    }
}

json_t *problem_health_add_down(json_t *list, uint64_t server, const char *why)
{
    struct problem problem = {
        .kind = PROBLEM_NODE_DOWN,
        .server = (int64_t)server,
        .is_critical = true,
        .remedy = "start it or check its network; if it is gone for good, replace or remove it"};

    return problem_add(list, problem, "it is down or cannot be reached%s%s",
                       why[0] != '\0' ? ": " : "", why);
}

static size_t index_of(const struct survey *survey, uint64_t server)
{
    size_t at = 0;

    while (at < survey->count && survey->nodes[at].server != server)
        at++;
    return at;
}

static bool has_bad_link(const struct survey *survey, uint64_t server)
{
    size_t at = index_of(survey, server);

    return at < survey->count && count_bad_links(survey, at) > 0;
}

bool problem_health_is_cut_off(const struct survey *survey, uint64_t server)
{
    return problem_health_runs(survey, server) && has_bad_link(survey, server);
}

bool problem_health_is_silent(const struct survey *survey, uint64_t server)
{
    size_t own = index_of(survey, survey->server);
    const struct survey_link *link =
        own < survey->count ? link_of(&survey->nodes[own], server) : NULL;

    return link != NULL && link->silent_s >= SILENT_S && !has_bad_link(survey, server);
}

bool problem_health_is_symptom(const struct survey *survey, const json_t *finding)
{
    uint64_t server = (uint64_t)problem_integer(finding, "server");
    const char *cause = problem_string(finding, "cause");
    bool lacks_majority = problem_is(finding, PROBLEM_RECOVERY)
                              ? strstr(cause, "may be missing here") != NULL ||
                                    strstr(cause, "millrace node recover") != NULL
                              : problem_is(finding, PROBLEM_CLOCK) &&
                                    strcmp(cause, PROBLEM_HEALTH_RETENTION_WAITS) == 0;

    return lacks_majority && server != survey->server && survey->is_ready &&
           has_bad_link(survey, server);
}
