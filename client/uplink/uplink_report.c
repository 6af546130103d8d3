#include "client/uplink/uplink_report.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/problem.h"
#include "storage/base/integers.h"

enum {
    TEXTS_EVERY_MS = 3600 * 1000,
    /* With a cap, a summary delays the rows by at most this long, unless it has the least size. */
    SUMMARY_CAP_S = 4,
    SUMMARY_MIN = 512,
    /* Smaller changes are noise, as are those of less than a quarter. */
    LAG_STEP_S = 5,
    BACKLOG_STEP_ROWS = 10000,
};

static struct slice text_of(const json_t *object, const char *key)
{
    return slice_from_text(problem_string(object, key));
}

/* ---- Disclosure ---------------------------------------------------------------------------- */

/* The kinds are listed, so that a new one is withheld until someone decides otherwise. */
static bool is_of_nodes(const json_t *problem)
{
    static const enum problem_kind kinds[] = {
        PROBLEM_NODE_DOWN, PROBLEM_NO_LEADER,   PROBLEM_WRITES_STOPPED, PROBLEM_DISK,
        PROBLEM_CLOCK,     PROBLEM_CERTIFICATE, PROBLEM_LINK,           PROBLEM_STALLS};

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (problem_is(problem, kinds[i]))
            return true;
    }
    return false;
}

static bool may_disclose(const json_t *problem, const struct uplink_config *config,
                         const char *storage)
{
    const char *database = problem_string(problem, "database");
    const char *subject = problem_string(problem, "subject");

    if (database[0] == '\0')
        return is_of_nodes(problem);
    if (strcmp(database, storage) != 0 && strcmp(database, config->target.database) != 0)
        return false;
    return config->table_count == 0 ||
           (text_starts_with(subject, "uplink ") &&
            strcmp(subject + strlen("uplink "), config->target.name) == 0);
}

/* ---- Summaries ----------------------------------------------------------------------------- */

/* A summary, and the memory that it borrows beside the status. */
struct draft {
    struct fleet_summary summary;
    char subjects[FLEET_PROBLEMS_MAX][FLEET_SUBJECT_MAX + 2]; /* With a byte that may be cut. */
    uint64_t news;
};

static void add_news(struct draft *draft, struct slice text, uint64_t number)
{
    uint64_t words[] = {draft->news, key_hash(text.data, text.size), number};

    draft->news = key_hash(words, sizeof words);
}

static void add_problem(struct draft *draft, const json_t *json, bool discloses)
{
    char *subject = draft->subjects[draft->summary.count];
    struct fleet_problem *problem = &draft->summary.problems[draft->summary.count++];
    const char *part = problem_string(json, "part");
    uint64_t magnitude = 0;

    *problem =
        (struct fleet_problem){.kind = text_of(json, "kind"),
                               .is_critical = !slice_is(text_of(json, "severity"), "warning"),
                               .is_acknowledged = problem_flag(json, "acknowledged"),
                               .since_s = problem_integer(json, "since_unix_s"),
                               .count = problem_integer(json, "count")};
    for (int64_t count = problem->count; count > 1; count /= 2)
        magnitude++;
    add_news(draft, text_of(json, "id"),
             magnitude << 2 | (uint64_t)problem->is_critical << 1 | problem->is_acknowledged);
    if (!discloses)
        return;
    (void)snprintf(subject, sizeof *draft->subjects, "%s%s%s", problem_string(json, "subject"),
                   part[0] != '\0' ? ": " : "", part);
    problem->subject = slice_from_text(subject);
    problem->cause = text_of(json, "cause");
    problem->remedy = text_of(json, "remedy");
}

/* An empty list would pass for a healthy site. */
static void add_unknown(struct draft *draft)
{
    draft->summary.problems[draft->summary.count++] =
        (struct fleet_problem){.kind = slice_from_text("flow_warning"),
                               .subject = slice_from_text("gateway"),
                               .cause = slice_from_text("it cannot read the problems of its site"),
                               .remedy = slice_from_text("run millrace status at the site"),
                               .count = 1};
    add_news(draft, slice_from_text("unknown"), 0);
}

static void summarize(struct draft *draft, const struct uplink_config *config, const char *storage,
                      const json_t *status)
{
    const json_t *list = json_object_get(status, "problems");

    draft->summary.version = text_of(status, "version");
    add_news(draft, draft->summary.version, json_array_size(list));
    if (!json_is_array(list))
        add_unknown(draft);
    for (size_t at = 0; at < json_array_size(list); at++) {
        const json_t *problem = json_array_get(list, at);

        if (at < FLEET_PROBLEMS_MAX)
            add_problem(draft, problem, may_disclose(problem, config, storage));
        else
            draft->summary.omitted++;
    }
}

static size_t summary_size_max(const struct uplink_config *config)
{
    uint64_t cap = config->target.bytes_per_second;

    if (cap == 0 || cap > FLEET_SUMMARY_MAX / SUMMARY_CAP_S)
        return FLEET_SUMMARY_MAX;
    return (size_t)max_u64(cap * SUMMARY_CAP_S, SUMMARY_MIN);
}

/* ---- Reports ------------------------------------------------------------------------------- */

static void find_lag(const json_t *status, const char *name, const char *storage,
                     struct fleet_report *report)
{
    const json_t *uplinks = json_object_get(status, "uplinks");

    for (size_t at = 0; at < json_array_size(uplinks); at++) {
        const json_t *uplink = json_array_get(uplinks, at);
        double lag_s = json_number_value(json_object_get(uplink, "lag_s"));

        if (!slice_is(text_of(uplink, "name"), name) ||
            !slice_is(text_of(uplink, "database"), storage))
            continue;
        report->lag_s = lag_s > 0 && lag_s < UINT32_MAX ? (int64_t)lag_s : 0;
        report->backlog_rows = max_i64(problem_integer(uplink, "backlog_rows"), 0);
    }
}

static bool has_changed(int64_t before, int64_t now, int64_t step)
{
    return llabs(now - before) >= max_i64(step, before / 4);
}

/* Charge for a report, unless less than `reserve` bytes of the burst would be left. */
static bool afford(struct uplink_report *report, size_t size, size_t reserve, uint64_t now_ms)
{
    enum { MS_PER_BYTE = 1000 / UPLINK_REPORT_BYTES_PER_S };
    uint64_t paid_ms =
        max_u64(report->paid_ms, now_ms) + (uint64_t)(size + UPLINK_REPORT_OVERHEAD) * MS_PER_BYTE;

    if (paid_ms - now_ms > (uint64_t)(UPLINK_REPORT_BURST - reserve) * MS_PER_BYTE)
        return false;
    report->paid_ms = paid_ms;
    return true;
}

bool uplink_report_next(struct uplink_report *report, const struct uplink_config *config,
                        const char *storage, const json_t *status, uint64_t now_ms,
                        struct bytes *out)
{
    struct fleet_report next = {.lag_s = report->lag_s, .backlog_rows = report->backlog_rows};
    struct draft draft = {0};
    struct bytes summary = {0};
    bool has_news, is_due;
    uint64_t texts;

    summarize(&draft, config, storage, status);
    fleet_wire_put_summary(&draft.summary, summary_size_max(config), &summary);
    find_lag(status, config->target.name, storage, &next);
    texts = summary.failed ? 0 : key_hash(summary.data, summary.size);
    has_news = !report->is_sent || draft.news != report->news;
    if (has_news || (texts != report->texts && now_ms - report->texts_ms >= TEXTS_EVERY_MS))
        next.summary = bytes_text(&summary);
    is_due = next.summary.size > 0 || has_changed(report->lag_s, next.lag_s, LAG_STEP_S) ||
             has_changed(report->backlog_rows, next.backlog_rows, BACKLOG_STEP_ROWS);
    /* A restless lag must not use up the budget for the next problem. */
    is_due = is_due && !summary.failed &&
             afford(report, next.summary.size, has_news ? 0 : UPLINK_REPORT_BURST / 2, now_ms);
    if (is_due) {
        fleet_wire_put_report(&next, out);
        report->lag_s = next.lag_s;
        report->backlog_rows = next.backlog_rows;
    }
    if (is_due && next.summary.size > 0) {
        report->is_sent = true;
        report->news = draft.news;
        report->texts = texts;
        report->texts_ms = now_ms;
    }
    bytes_fini(&summary);
    return is_due;
}
