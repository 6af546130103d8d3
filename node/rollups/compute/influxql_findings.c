#include "node/rollups/compute/influxql_findings.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "client/common/protocol/explain.h"
#include "storage/text/quote.h"

enum {
    WORST_MAX = INFLUXQL_WARNINGS_MAX - 1,
    /* A shard's new leader knows of no sender until the next report arrives, so a shorter lag does
     * not show that there is none. */
    UNREPORTED_MS = 2 * MARK_REPORT_EVERY_MS,
};

static struct influxql_cell text_cell(const char *text)
{
    return influxql_response_text(slice_from_text(text));
}

static void put_row(const struct influxql_findings *findings,
                    const struct influxql_finding *finding, const char *message)
{
    static const char *const columns[] = {"kind",        "name",    "policy", "effect",
                                          "unread_rows", "message", NULL};
    static const char *const kinds[] = {[MARK_POSITION] = "subscription",
                                        [MARK_UPLINK] = "uplink",
                                        [MARK_ROLLUP] = "continuous query"};
    static const char *const effects[] = {"keeps",   "changes", "changes", "keeps",
                                          "unknown", "misses",  "loses",   "refuses"};
    struct influxql_response *response = findings->with->response;

    if (findings->count == 0)
        influxql_response_series(
            response,
            &(struct influxql_series){.name = slice_from_text("readers"), .columns = columns});
    influxql_response_row(response,
                          (struct influxql_cell[]){text_cell(kinds[finding->kind]),
                                                   text_cell(finding->name),
                                                   text_cell(finding->policy),
                                                   text_cell(effects[finding->effect]),
                                                   {.type = FIELD_INT, .bits = finding->rows},
                                                   text_cell(message)});
}

/* The CLI of release 0.14.0 has no hint, but quotes each policy, and writes a retention in ns. */
bool influxql_findings_are_for_cli(const struct influxql_statement *statement)
{
    const char *text = statement->text.data;

    return text_starts_with(text, EXPLAIN_READERS) ||
           text_starts_with(text, "EXPLAIN DROP RETENTION POLICY \"") ||
           (text_starts_with(text, "EXPLAIN ALTER RETENTION POLICY \"") &&
            strcmp(text + strlen(text) - 2, "ns") == 0);
}

void influxql_findings_add(struct influxql_findings *findings,
                           const struct influxql_finding *finding, const char *format, ...)
{
    uint32_t at = findings->count < WORST_MAX ? findings->count : WORST_MAX;
    char message[ERR_DETAIL_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(message, sizeof message, format, args);
    va_end(args);
    if (findings->with->statement->explains)
        put_row(findings, finding, message);
    findings->count++;
    for (; at > 0 && findings->worst[at - 1].effect < finding->effect; at--) {
        if (at < WORST_MAX)
            findings->worst[at] = findings->worst[at - 1];
    }
    if (at < WORST_MAX) {
        findings->worst[at].effect = finding->effect;
        memcpy(findings->worst[at].text, message, sizeof message);
    }
}

struct influxql_findings_text influxql_findings_rows(const struct influxql_reader *reader,
                                                     const char *policy)
{
    struct influxql_findings_text rows;

    (void)snprintf(rows.text, sizeof rows.text,
                   "about %" PRIu64 " row%s of \"%s\", the oldest from %s", reader->rows,
                   reader->rows == 1 ? "" : "s", quote(slice_from_text(policy)).text,
                   quote_time(reader->oldest_ns).text);
    return rows;
}

/* Describe why an uplink will not send its rows in time. Returns NULL if it is sending with an
 * ordinary lag. */
static const char *trouble_of(const struct influxql_reader *uplink)
{
    if (uplink->is_failing)
        return "is failing";
    if (!uplink->has_sender && uplink->lag_ms >= UNREPORTED_MS)
        return "has no sender";
    return uplink->has_backlog || uplink->lag_ms >= INFLUXQL_BEHIND_MS ? "is far behind" : NULL;
}

const char *influxql_findings_target(const struct influxql_reader *uplink)
{
    return uplink->target[0] != '\0' ? uplink->target : "its center";
}

/* Pruning and local deletes are meant to leave the center alone, and a rollup's windows cannot be
 * selected by the condition of a delete. Neither therefore gets a command for the center. */
static void tell_of_center(struct influxql_findings *findings,
                           const struct influxql_unread_scope *scope,
                           const struct influxql_reader *uplink)
{
    struct influxql_finding finding = {uplink->is_reached ? INFLUXQL_CHANGES : INFLUXQL_KEEPS,
                                       MARK_UPLINK, uplink->name, scope->policy, 0};
    struct quote name = quote(slice_from_text(uplink->name));

    if (uplink->is_reached)
        influxql_findings_add(findings, &finding,
                              "uplink \"%s\" forwards %s to %.60s, for the tables that it sends; "
                              "the center keeps the rows that this site no longer has",
                              name.text, scope->only_lists ? "the changed rollups" : "this delete",
                              influxql_findings_target(uplink));
    else if (scope->only_lists)
        influxql_findings_add(findings, &finding,
                              "uplink \"%s\" ignores deletes, so the center keeps the rollups of "
                              "the windows that become empty",
                              name.text);
    else
        influxql_findings_add(findings, &finding,
                              "the center of uplink \"%s\" keeps the rows that it has received",
                              name.text);
}

void influxql_findings_reader(struct influxql_findings *findings,
                              const struct influxql_unread_scope *scope,
                              const struct influxql_reader *reader)
{
    struct influxql_finding finding = {INFLUXQL_MISSES, scope->kind, reader->name, scope->policy,
                                       reader->rows};
    const char *trouble = scope->kind == MARK_UPLINK ? trouble_of(reader) : NULL;
    struct quote name = quote(slice_from_text(reader->name));

    if (scope->kind == MARK_UPLINK && (scope->only_lists || scope->delete_flags != 0))
        tell_of_center(findings, scope, reader);
    if (reader->is_reached)
        return;
    if (reader->rows > 0 && trouble != NULL) {
        finding.effect = INFLUXQL_LOSES;
        influxql_findings_add(
            findings, &finding,
            "uplink \"%s\" has not sent %s; they will be lost, since uplink \"%s\" %s", name.text,
            influxql_findings_rows(reader, scope->policy).text, name.text, trouble);
    } else if (reader->rows > 0) {
        influxql_findings_add(findings, &finding,
                              "%s \"%s\" has not %s %s; it loses those that are removed first",
                              scope->kind == MARK_UPLINK ? "uplink" : "subscription", name.text,
                              scope->kind == MARK_UPLINK ? "sent" : "read",
                              influxql_findings_rows(reader, scope->policy).text);
    }
}

void influxql_findings_end(const struct influxql_findings *findings)
{
    struct influxql_response *response = findings->with->response;

    if (findings->with->statement->explains)
        return;
    for (uint32_t i = 0; i < findings->count && i < WORST_MAX; i++)
        influxql_response_warn(response, "%s", findings->worst[i].text);
    if (findings->count > WORST_MAX)
        influxql_response_warn(response,
                               "%" PRIu32
                               " more findings about uplinks, subscriptions and continuous "
                               "queries are not shown; EXPLAIN lists all before a statement runs",
                               findings->count - WORST_MAX);
}
