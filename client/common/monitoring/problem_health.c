#include "client/common/monitoring/problem_health.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/site_map.h"
#include "storage/base/integers.h"

enum {
    NODES_MAX = SITE_NODES_MAX + 1,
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

/* The members of the site, in the order of the status. */
struct survey {
    size_t count;
    struct surveyed {
        int64_t server;
        const json_t *report; /* Borrowed; NULL: there is none. */
        bool is_up, runs, stalls;
    } nodes[NODES_MAX];
};

/* The worse of what the two ends of a link have observed. */
struct verdict {
    enum fault fault;
    int64_t from, to;
    const json_t *link; /* Borrowed. */
};

/* ---- Nodes --------------------------------------------------------------------------------- */

static const json_t *find_server(const json_t *array, int64_t server)
{
    for (size_t at = 0; at < json_array_size(array); at++) {
        if (problem_integer(json_array_get(array, at), "server") == server)
            return json_array_get(array, at);
    }
    return NULL;
}

static bool is_current(const json_t *report)
{
    return report != NULL && problem_integer(report, "age_ms") <= CURRENT_MS;
}

static bool is_heard(const struct survey *survey, int64_t server)
{
    for (size_t at = 0; at < survey->count; at++) {
        const json_t *report = survey->nodes[at].report;
        const json_t *heard = is_current(report) ? json_object_get(report, "hears") : NULL;

        for (size_t i = 0; i < json_array_size(heard); i++) {
            if (json_integer_value(json_array_get(heard, i)) == server)
                return true;
        }
    }
    return false;
}

/* A single stall is no problem, however long it is. */
static double repeated_stall_ms(const struct surveyed *node)
{
    return (double)problem_integer(node->report, "stalled_ms") -
           (double)problem_integer(node->report, "longest_stall_ms");
}

/* The share of its time in which a node did not run; negative if that is not known. */
static double stalled_share(const struct surveyed *node)
{
    int64_t window_ms = problem_integer(node->report, "window_ms");

    return node->is_up && window_ms >= STALL_WINDOW_MS_MIN
               ? repeated_stall_ms(node) / (double)window_ms
               : -1;
}

static bool stalls(const struct survey *survey, const struct surveyed *node)
{
    size_t others = 0, better = 0;

    if (problem_integer(node->report, "stalls") < STALLS_MIN ||
        repeated_stall_ms(node) < (double)STALLED_MS_MIN)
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

static void take_survey(const json_t *status, struct survey *survey)
{
    const json_t *nodes = json_object_get(status, "nodes");

    survey->count = min_size(json_array_size(nodes), NODES_MAX);
    for (size_t at = 0; at < survey->count; at++) {
        int64_t server = problem_integer(json_array_get(nodes, at), "server");

        survey->nodes[at] =
            (struct surveyed){.server = server,
                              .report = find_server(json_object_get(status, "health"), server),
                              .is_up = problem_flag(json_array_get(nodes, at), "up")};
    }
    for (size_t at = 0; at < survey->count; at++) {
        survey->nodes[at].runs = is_heard(survey, survey->nodes[at].server);
        survey->nodes[at].stalls = stalls(survey, &survey->nodes[at]);
    }
}

static void add_stalls(json_t *list, const struct surveyed *node)
{
    (void)problem_add(
        list,
        (struct problem){.kind = PROBLEM_STALLS,
                         .server = node->server,
                         .remedy = "check its machine for other load, swapping, a CPU limit, "
                                   "overheating, or a hypervisor that pauses it"},
        "it stalls or is starved of CPU time: it did not run for %.0f s of the last %.0f s, far "
        "longer than the other nodes",
        (double)problem_integer(node->report, "stalled_ms") / 1000,
        (double)problem_integer(node->report, "window_ms") / 1000);
}

/* ---- Links --------------------------------------------------------------------------------- */

static enum fault fault_of(const json_t *link, const struct surveyed *from,
                           const struct surveyed *to)
{
    bool is_connected = problem_flag(link, "connected");
    int64_t silent_s = is_current(from->report) && to->runs ? problem_integer(link, "silent_s") : 0;

    if (!is_connected && silent_s >= CUT_S)
        return FAULT_UNCONNECTED;
    if (silent_s >= SILENT_S && !from->stalls && !to->stalls)
        return FAULT_SILENT;
    /* The same process was there after each outage, so these count even if it seems down now. */
    if (problem_integer(link, "outages") >= OUTAGES_MIN)
        return FAULT_UNRELIABLE;
    if ((from->is_up || from->runs) && (to->is_up || to->runs) &&
        (problem_integer(link, "lossy_s") >= BAD_SECONDS_MIN ||
         problem_integer(link, "slow_s") >= BAD_SECONDS_MIN))
        return FAULT_UNRELIABLE;
    return FAULT_NONE;
}

static struct verdict observed(const struct surveyed *from, const struct surveyed *to)
{
    const json_t *link = find_server(json_object_get(from->report, "links"), to->server);

    return (struct verdict){link != NULL && from != to ? fault_of(link, from, to) : FAULT_NONE,
                            from->server, to->server, link};
}

static struct verdict worse(struct verdict first, struct verdict second)
{
    return second.fault > first.fault ? second : first;
}

static struct verdict check_link(const struct survey *survey, size_t a, size_t b)
{
    return worse(observed(&survey->nodes[a], &survey->nodes[b]),
                 observed(&survey->nodes[b], &survey->nodes[a]));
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
    const json_t *link = verdict->link;
    char outages[TEXT_SIZE / 4] = "", losses[TEXT_SIZE / 4] = "", delays[TEXT_SIZE / 4] = "";

    if (problem_integer(link, "outages") >= OUTAGES_MIN)
        (void)snprintf(outages, sizeof outages, "; it was interrupted %" PRId64 " times",
                       problem_integer(link, "outages"));
    if (problem_integer(link, "lossy_s") >= BAD_SECONDS_MIN)
        (void)snprintf(losses, sizeof losses,
                       "; it lost %" PRId64 "%% of its packets for %" PRId64 " s",
                       problem_integer(link, "loss_percent"), problem_integer(link, "lossy_s"));
    if (problem_integer(link, "slow_s") >= BAD_SECONDS_MIN)
        (void)snprintf(delays, sizeof delays,
                       "; it delayed data for %" PRId64 " s, by up to %" PRId64 " ms",
                       problem_integer(link, "slow_s"), problem_integer(link, "delay_ms"));
    (void)snprintf(ret_text, TEXT_SIZE,
                   "the connection from node %" PRId64 " to node %" PRId64
                   " was unreliable in the last minute%s%s%s",
                   verdict->from, verdict->to, outages, losses, delays);
}

static void add_link(json_t *list, struct problem problem, const char *preface,
                     const struct verdict *verdict)
{
    const char *error = problem_string(verdict->link, "error");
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
                       "node %" PRId64 " %s node %" PRId64 ", which is running%s%s", verdict->from,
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
    (void)snprintf(preface, sizeof preface, "%zu of its %zu links are bad; for example, ",
                   count_bad_links(survey, host), survey->count - 1);
    add_link(list, (struct problem){.server = survey->nodes[host].server, .subject = "network"},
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
            (void)snprintf(subject, sizeof subject, "link between nodes %" PRId64 " and %" PRId64,
                           min_i64(verdict.from, verdict.to), max_i64(verdict.from, verdict.to));
            add_link(list, (struct problem){.subject = subject}, "", &verdict);
        }
    }
}

/* ---- Results ------------------------------------------------------------------------------- */

void problem_health_add(json_t *list, const json_t *status)
{
    size_t host, size_max = json_array_size(list) + LINKS_LISTED_MAX;
    struct survey survey;

    take_survey(status, &survey);
    host = find_bad_host(&survey);
    if (host < survey.count)
        add_host(list, &survey, host);
    add_links(list, &survey, host, true, size_max);
    add_links(list, &survey, host, false, size_max);
    for (size_t at = 0; at < survey.count; at++) {
        if (survey.nodes[at].stalls)
            add_stalls(list, &survey.nodes[at]);
    }
}

static size_t index_of(const struct survey *survey, int64_t server)
{
    size_t at = 0;

    while (at < survey->count && survey->nodes[at].server != server)
        at++;
    return at;
}

bool problem_health_runs(const json_t *status, int64_t server)
{
    struct survey survey;

    take_survey(status, &survey);
    return is_heard(&survey, server);
}

bool problem_health_has_bad_link(const json_t *status, int64_t server)
{
    struct survey survey;
    size_t at;

    take_survey(status, &survey);
    at = index_of(&survey, server);
    return at < survey.count && count_bad_links(&survey, at) > 0;
}

bool problem_health_is_cut_off(const json_t *status, int64_t server)
{
    return problem_health_runs(status, server) && problem_health_has_bad_link(status, server);
}

bool problem_health_is_silent(const json_t *status, int64_t server)
{
    const json_t *own =
        find_server(json_object_get(status, "health"), problem_integer(status, "server"));
    const json_t *link = find_server(json_object_get(own, "links"), server);

    return problem_integer(link, "silent_s") >= SILENT_S &&
           !problem_health_has_bad_link(status, server);
}
