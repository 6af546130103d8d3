/*
 * How far this node has applied the site's documents (node/worker/live_settings.h), in status and
 * metrics. Values of settings, paths of rule files and addresses of clients are for admins.
 */
#include <string.h>

#include "node/api/status/status_internal.h"
#include "node/rules/schedule/ruler_status.h"
#include "node/settings/stored_settings.h"
#include "node/worker/open_writers.h"
#include "node/worker/report_table.h"
#include "storage/base/metric.h"

static json_t *errors_json(const struct node *node, bool is_admin)
{
    json_t *list = json_array();
    char text[ERR_DETAIL_MAX];

    for (enum live_subject subject = 0; subject < LIVE_SUBJECTS; subject++) {
        bool is_rules = subject == LIVE_RULES;

        if (!live_settings_problem(node, subject, text))
            continue;
        /* A parser's error can quote the document. */
        if (!is_admin && (is_rules || subject == LIVE_DOCUMENT))
            (void)snprintf(text, sizeof text, "it is skipped; an admin's status says why");
        (void)json_array_append_new(list, json_pack("{s:s, s:o}", "document",
                                                    is_rules ? "rules" : "settings", "error",
                                                    status_text_json(text)));
    }
    return list;
}

/* Append texts that each end with a NUL. */
static json_t *add_texts(json_t *list, const struct bytes *texts)
{
    for (size_t at = 0; at < texts->size; at += strlen((const char *)texts->data + at) + 1)
        (void)json_array_append_new(list, status_text_json((const char *)texts->data + at));
    return list;
}

static json_t *ignored_json(const struct live_settings *settings)
{
    json_t *list = json_array();

    for (uint32_t key = 0; key < stored_settings_count(); key++) {
        if (settings->ignored >> key & 1)
            (void)json_array_append_new(list, json_string(stored_settings_path(key)));
    }
    return list;
}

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
                            status_text_json(value.failed ? "" : (const char *)value.data),
                            "source", source_of(settings, key, own), "own",
                            own[0] != '\0' ? status_text_json(own) : json_null()));
        bytes_fini(&value);
    }
    return list;
}

static json_t *rule_digests_json(const struct rule_set *set)
{
    struct reader reader = reader_on(set->file_digests.data, set->file_digests.size);
    json_t *list = json_array();

    while (reader_left(&reader) > 0)
        (void)json_array_append_new(list, json_integer(reader_u32(&reader)));
    return list;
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

json_t *status_documents_faults_json(const struct worker *worker, bool is_admin)
{
    static const struct bytes none;
    struct rule_set *set = ruler_status_take_set();
    json_t *json = json_pack("{s:o, s:o}", "errors", errors_json(worker->node, is_admin), "ignored",
                             add_texts(ignored_json(worker->settings),
                                       set != NULL && is_admin ? &set->replaced_files : &none));

    rule_set_unref(set);
    return json;
}

json_t *status_documents_json(const struct worker *worker, bool is_admin)
{
    static const struct bytes none;
    const struct live_settings *settings = worker->settings;
    /* The version comes first, so that the errors are at least as new. */
    json_t *json =
        json_pack("{s:I, s:b, s:b}", "version", (json_int_t)live_settings_applied(worker->node),
                  "skipped", settings->is_skipping, "behind", settings->is_behind);
    struct rule_set *set = ruler_status_take_set();

    (void)json_object_update_new(json, status_documents_faults_json(worker, is_admin));
    if (is_admin) {
        (void)json_object_set_new(json, "settings", settings_json(settings));
        (void)json_object_set_new(json, "rule_files",
                                  add_texts(json_array(), set != NULL ? &set->files : &none));
        (void)json_object_set_new(json, "rule_file_digests",
                                  set != NULL ? rule_digests_json(set) : json_array());
        (void)json_object_set_new(json, "open_writers", writers_json());
    }
    rule_set_unref(set);
    return json;
}

void status_documents_metrics(const struct node *node, struct bytes *out)
{
    char text[ERR_DETAIL_MAX];
    uint64_t errors = 0;

    for (enum live_subject subject = 0; subject < LIVE_SUBJECTS; subject++)
        errors += live_settings_problem(node, subject, text);
    metric_put_gauge(
        out, "millrace_documents_version",
        "Version of the site's stored settings and documents that this node has applied",
        live_settings_applied(node));
    metric_put_gauge(out, "millrace_documents_errors",
                     "Stored settings and rule files that this node could not apply", errors);
}
