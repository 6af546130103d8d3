#include "node/site/fleet/fleet_view.h"

#include <inttypes.h>
#include <string.h>

#include "storage/base/utf8.h"

#define ID "%016" PRIx64
#define GIVE_PATIENCE                                                                             \
    "if it is often offline, raise fleet.patience_by_site; if it is gone for good, run millrace " \
    "uplink dismiss "

struct text {
    char text[REGISTRY_TAG_MAX + 1];
};

/* C0 and C1 controls, the separators of lines, and the embeddings, overrides and isolates of the
 * direction. */
static bool is_control(const uint8_t *bytes, size_t size)
{
    if (size == 1)
        return bytes[0] < ' ' || bytes[0] == 0x7f;
    if (size == 2)
        return bytes[0] == 0xc2 && bytes[1] < 0xa0;
    return size == 3 && bytes[0] == 0xe2 &&
           ((bytes[1] == 0x80 && bytes[2] >= 0xa8 && bytes[2] <= 0xae) ||
            (bytes[1] == 0x81 && bytes[2] >= 0xa6 && bytes[2] <= 0xa9));
}

static struct text printable(struct slice slice)
{
    const uint8_t *bytes = (const uint8_t *)slice.data;
    struct text result;
    size_t size = slice.size < sizeof result.text ? slice.size : sizeof result.text - 1, used = 0;

    for (size_t at = 0, step; at<size; at += step> 0 ? step : 1) {
        step = utf8_size(bytes + at, size - at);
        if (step == 0 || is_control(bytes + at, step)) {
            result.text[used++] = '?';
        } else {
            memcpy(result.text + used, bytes + at, step);
            used += step;
        }
    }
    result.text[used] = '\0';
    return result;
}

/* ---- Pages --------------------------------------------------------------------------------- */

static json_t *text_json(struct slice text)
{
    return json_string(printable(text).text);
}

static json_t *number_json(bool is_known, int64_t number)
{
    return is_known ? json_integer(number) : json_null();
}

static json_t *problems_json(const struct fleet_summary *summary)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < summary->count; i++) {
        const struct fleet_problem *problem = &summary->problems[i];
        json_t *json = json_pack(
            "{s:o, s:s, s:o, s:o, s:o, s:I, s:I, s:b}", "kind", text_json(problem->kind),
            "severity", problem->is_critical ? "critical" : "warning", "subject",
            text_json(problem->subject), "cause", text_json(problem->cause), "remedy",
            text_json(problem->remedy), "since_unix_s", (json_int_t)problem->since_s, "count",
            (json_int_t)problem->count, "acknowledged", problem->is_acknowledged);

        if (json_array_append_new(list, json) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

static const char *state_of(const struct fleet_site *site, uint64_t now_ms)
{
    if (fleet_table_is_refused(site))
        return "refused";
    if (site->is_silent)
        return "silent";
    return fleet_table_is_connected(site, now_ms) ? "connected" : "disconnected";
}

static json_t *site_json(const struct fleet_site *site, uint64_t now_ms)
{
    static const struct registry_source none;
    const struct registry_source *source = site->source != NULL ? site->source : &none;
    struct slice version = {site->version, site->version_size};
    struct fleet_summary summary;
    bool has_summary = site->summary.size > 0 &&
                       fleet_wire_get_summary(bytes_text(&site->summary), &summary) == ERR_OK;

    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:I, s:s*}", "id",
                     json_sprintf(ID, site->id), "site", text_json(fleet_table_name(site)),
                     "uplink", text_json(source->name), "database", text_json(source->storage),
                     "sender", text_json(source->host), "state", state_of(site, now_ms), "version",
                     version.size > 0 ? text_json(version) : json_null(), "last_contact_unix_s",
                     number_json(site->contact_s > 0, site->contact_s), "lag_s",
                     number_json(site->has_lag, site->lag_s), "backlog_rows",
                     number_json(site->has_lag, site->backlog_rows), "problems",
                     has_summary ? problems_json(&summary) : json_null(), "problems_omitted",
                     (json_int_t)(has_summary ? summary.omitted : 0), "expected_client",
                     site->client != NULL ? site->client->name : NULL);
}

static int put_piece(const char *text, size_t size, void *out)
{
    bytes_put(out, text, size);
    return 0;
}

void fleet_view_put_page(const struct fleet_table *table, uint64_t after, uint64_t now_ms,
                         struct bytes *out)
{
    char end[sizeof "],\"next\":\"0123456789abcdef\"}"] = "],\"next\":null}";
    size_t start = out->size;
    uint32_t at = 0;

    while (at < table->count && table->sites[at].id <= after)
        at++;
    bytes_put_text(out, "{\"sites\":[");
    for (uint32_t first = at; at < table->count && out->size - start < FLEET_VIEW_PAGE_BYTES;
         at++) {
        json_t *site = site_json(&table->sites[at], now_ms);

        bytes_put_text(out, at > first ? "," : "");
        out->failed |= json_dump_callback(site, put_piece, out, JSON_COMPACT) != 0;
        json_decref(site);
    }
    if (at < table->count)
        (void)snprintf(end, sizeof end, "],\"next\":\"" ID "\"}", table->sites[at - 1].id);
    bytes_put_text(out, end);
}

/* ---- Problems ------------------------------------------------------------------------------ */

static void add_never_heard(json_t *list, const struct fleet_site *site)
{
    char subject[sizeof "source 0123456789abcdef"];

    (void)snprintf(subject, sizeof subject, "source " ID, site->id);
    (void)problem_add(
        list,
        (struct problem){.kind = PROBLEM_SITE_SILENT,
                         .subject = subject,
                         .is_critical = true,
                         .is_private = true,
                         .remedy =
                             "check millrace status at the site, and the firewall here; if it "
                             "is not installed yet, raise fleet.patience_by_site; if it is "
                             "not needed, remove its client with millrace role drop"},
        "site %s was never heard: its client %s has not connected",
        printable(fleet_table_name(site)).text, site->client->name);
}

static void add_silent(json_t *list, const struct fleet_site *site)
{
    char subject[sizeof "source 0123456789abcdef"], remedy[256];
    json_t *finding;

    (void)snprintf(subject, sizeof subject, "source " ID, site->id);
    (void)snprintf(remedy, sizeof remedy, "check the site and its link; " GIVE_PATIENCE ID,
                   site->id);
    finding =
        problem_add(list,
                    (struct problem){.kind = PROBLEM_SITE_SILENT,
                                     .subject = subject,
                                     .is_critical = true,
                                     .is_private = true,
                                     .remedy = remedy},
                    "site %s is silent: its uplink %s has lost contact",
                    printable(fleet_table_name(site)).text, printable(site->source->name).text);
    problem_set(finding, "since_unix_s", site->contact_s);
}

/* The latest ones are named, so that old and acknowledged ones cannot hide them. */
void fleet_view_add_findings(const struct fleet_table *table, json_t *list)
{
    const struct fleet_site *latest[FLEET_VIEW_SILENT_MAX + 1];
    uint32_t count = 0, others = 0;

    for (uint32_t i = 0; i < table->count; i++) {
        const struct fleet_site *site = &table->sites[i];
        uint32_t at = count;

        if (!site->is_silent)
            continue;
        for (; at > 0 && latest[at - 1]->heard_ms < site->heard_ms; at--)
            latest[at] = latest[at - 1];
        latest[at] = site;
        if (count < FLEET_VIEW_SILENT_MAX)
            count++;
        else
            others++;
    }
    for (uint32_t i = 0; i < count; i++)
        (latest[i]->source != NULL ? add_silent : add_never_heard)(list, latest[i]);
    if (others > 0)
        (void)problem_add(
            list,
            (struct problem){.kind = PROBLEM_SITE_SILENT,
                             .subject = "sources",
                             .is_critical = true,
                             .count = others,
                             .remedy = "check the center's network, and each site that millrace "
                                       "fleet lists; " GIVE_PATIENCE "ID"},
            "%" PRIu32 " further sites are silent", others);
}
