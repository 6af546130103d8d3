/*
 * How far this node has applied the site's documents (node/worker/live_settings.h), in facts,
 * status and metrics. Values of settings, paths of rule files and addresses of clients are for
 * admins.
 */
#include <string.h>

#include "node/api/status/status_internal.h"
#include "node/rules/schedule/ruler_status.h"
#include "node/settings/stored_settings.h"
#include "node/worker/open_writers.h"
#include "node/worker/report_table.h"

/* ---- Facts ----------------------------------------------------------------------------------- */

/* The offset of the next of several texts that each end with a NUL. */
static size_t after_text(const struct bytes *texts, size_t at)
{
    return at + strlen((const char *)texts->data + at) + 1;
}

static void add_ignored(struct status_facts *facts, const char *path)
{
    struct status_text ignored;

    STATUS_SET_TEXT(ignored.text, path);
    STATUS_ADD(facts, documents.ignored, ignored);
}

void status_documents_gather(const struct worker *worker, struct status_facts *facts)
{
    const struct live_settings *settings = worker->settings;
    struct rule_set *set;

    /* The version comes first, so that the rest is at least as new. */
    facts->documents.version = live_settings_applied(worker->node);
    facts->documents.is_skipping = settings->is_skipping;
    facts->documents.is_behind = settings->is_behind;
    for (enum live_subject subject = 0; subject < LIVE_SUBJECTS; subject++) {
        struct status_document_error error = {
            .document = subject == LIVE_RULES ? "rules" : "settings",
            .may_quote = subject == LIVE_RULES || subject == LIVE_DOCUMENT};

        if (live_settings_problem(worker->node, subject, error.error))
            STATUS_ADD(facts, documents.errors, error);
    }
    for (uint32_t key = 0; key < stored_settings_count(); key++) {
        if (settings->ignored >> key & 1)
            add_ignored(facts, stored_settings_path(key));
    }
    facts->documents.ignored_settings = facts->documents.ignored.count;
    set = ruler_status_take_set();
    for (size_t at = 0; set != NULL && at < set->replaced_files.size;
         at = after_text(&set->replaced_files, at))
        add_ignored(facts, (const char *)set->replaced_files.data + at);
    rule_set_unref(set);
}

/* ---- Details for admins ---------------------------------------------------------------------- */

static const char *source_of(const struct live_settings *settings, uint32_t key, const char *own)
{
    unsigned bit = stored_settings_policy_bit(key);
    bool is_own = own[0] != '\0' && !(settings->ignored >> key & 1);

    if (bit != 0 && is_own && (settings->policy & bit) == 0) /* The stricter value holds. */
        return "file";
    if (settings->stored >> key & 1)
        return "stored";
    if (is_own || (settings->policy & bit) == 0)
        return is_own ? "file" : "default";
    /* The policy also holds while the node skips the document. */
    return settings->options.tls.managed ? "managed" : "stored";
}

static json_t *settings_json(const struct live_settings *settings)
{
    const char *own = (const char *)settings->own_values.data;
    json_t *list = json_array();

    for (uint32_t key = 0; key < stored_settings_count(); key++, own += strlen(own) + 1) {
        struct bytes value = {0};

        stored_settings_format(&settings->options, key, &value);
        bytes_put_u8(&value, 0);
        (void)json_array_append_new(
            list, json_pack("{s:s, s:o, s:s, s:o}", "path", stored_settings_path(key), "value",
                            problem_text(value.failed ? "" : (const char *)value.data), "source",
                            source_of(settings, key, own), "own",
                            own[0] != '\0' ? problem_text(own) : json_null()));
        bytes_fini(&value);
    }
    return list;
}

static void add_rule_files(json_t *json)
{
    struct rule_set *set = ruler_status_take_set();
    json_t *paths = json_array(), *digests = json_array();

    if (set != NULL) {
        struct reader reader = reader_on(set->file_digests.data, set->file_digests.size);

        for (size_t at = 0; at < set->files.size; at = after_text(&set->files, at))
            (void)json_array_append_new(paths, problem_text((const char *)set->files.data + at));
        while (reader_left(&reader) > 0)
            (void)json_array_append_new(digests, json_integer(reader_u32(&reader)));
    }
    figure_set(json, "rule_files", paths);
    figure_set(json, "rule_file_digests", digests);
    rule_set_unref(set);
}

static void add_writer(void *list, uint64_t key, const void *record, size_t size)
{
    const struct open_writer *each = record;

    (void)key, (void)size;
    (void)json_array_append_new(
        list, json_pack("{s:s, s:s, s:s, s:b, s:b, s:I}", "protocol", each->protocol, "source",
                        each->source, "client", each->client, "anonymous", each->is_anonymous,
                        "plaintext", each->is_plaintext, "age_s",
                        (json_int_t)((worker_now_ms() - each->at_ms) / 1000)));
}

static json_t *writers_json(void)
{
    json_t *list = json_array();

    (void)report_table_each(REPORT_OPEN_WRITER, worker_now_ms(), add_writer, list);
    return list;
}

/* ---- Status and metrics ---------------------------------------------------------------------- */

static const struct figure documents_figures[] = {
    {FIGURE(struct status_documents, version), "version", "millrace_documents_version",
     "Version of the site's stored settings and documents that this node has applied"},
    {FIGURE(struct status_documents, is_skipping), "skipped"},
    {FIGURE(struct status_documents, is_behind), "behind"},
    {FIGURE(struct status_documents, errors.count), NULL, "millrace_documents_errors",
     "Stored settings and rule files that this node could not apply"},
    {0},
};

json_t *status_documents_json(const struct worker *worker, const struct status_facts *facts,
                              bool is_admin)
{
    const struct status_documents *documents = &facts->documents;
    uint32_t shown = is_admin ? documents->ignored.count : documents->ignored_settings;
    json_t *json = figure_json(documents_figures, documents);
    json_t *errors = json_array(), *ignored = json_array();

    STATUS_EACH (error, documents->errors) {
        const char *text = is_admin || !error->may_quote
                               ? error->error
                               : "it is skipped; an admin's status says why";

        (void)json_array_append_new(errors, json_pack("{s:s, s:o}", "document", error->document,
                                                      "error", problem_text(text)));
    }
    for (uint32_t at = 0; at < shown; at++)
        (void)json_array_append_new(ignored, problem_text(documents->ignored.items[at].text));
    figure_set(json, "errors", errors);
    figure_set(json, "ignored", ignored);
    if (is_admin) {
        figure_set(json, "settings", settings_json(worker->settings));
        figure_set(json, "open_writers", writers_json());
        add_rule_files(json);
    }
    return json;
}

void status_documents_metrics(const struct status_facts *facts, struct bytes *out)
{
    figure_metrics(documents_figures, &facts->documents, out);
}
