/*
 * cli_config_nodes.c - reads the member "documents" of the nodes' status, and waits for their
 * results.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_config_settings.h"
#include "client/lib/client.h"
#include "storage/base/clk.h"

/* A change of access or TLS closes connections, so a node may miss a poll although it is up. */
enum { POLL_MS = 50, MISSED_POLLS_MAX = 2 };

/* ---- Status -------------------------------------------------------------------------------- */

enum err cli_config_nodes_status(const struct cli_config *config, bool all, json_t **ret_status)
{
    enum millrace_code code = client_status(config->m, all, ret_status);

    if (code != MILLRACE_OK)
        return err_set((enum err)code, "%s", millrace_last_error(config->m));
    return ERR_OK;
}

json_t *cli_config_nodes_list(const json_t *node, const char *name)
{
    return json_object_get(json_object_get(node, "documents"), name);
}

enum err cli_config_nodes_check_path(const json_t *node, const char *word)
{
    const json_t *settings = cli_config_nodes_list(node, "settings");
    json_t *paths;

    if (settings == NULL)
        return err_set(ERR_DENIED, "only an admin can see the settings");
    paths = json_object();
    for (size_t i = 0; i < json_array_size(settings); i++) {
        const char *path = cli_json_string(json_array_get(settings, i), "path");

        if (word == NULL || cli_config_settings_selects(word, path)) {
            json_decref(paths);
            return ERR_OK;
        }
        (void)json_object_set_new(paths, path, json_null());
    }
    (void)err_set(ERR_INVALID, "%.64s is not a setting that can be stored%s",
                  word == NULL ? "" : word, word == NULL ? "" : cli_config_suggest(paths, word));
    json_decref(paths);
    return ERR_INVALID;
}

void cli_config_nodes_rule_name(const char *path, char name[CLI_CONFIG_NAME_SIZE])
{
    const char *slash = strrchr(path, '/');

    (void)snprintf(name, CLI_CONFIG_NAME_SIZE, CLI_CONFIG_RULES "%.255s",
                   slash == NULL ? path : slash + 1);
}

bool cli_config_nodes_same_rules(const json_t *node, const json_t *other)
{
    return cli_json_integer(node, "server") == cli_json_integer(other, "server") ||
           json_equal(json_object_get(json_object_get(node, "rules"), "digest"),
                      json_object_get(json_object_get(other, "rules"), "digest"));
}

/* ---- Results ------------------------------------------------------------------------------- */

/* An error names the settings, or a kind. A secret takes effect through the settings. */
static bool concerns(const struct cli_config_plan *plan, const char *document)
{
    for (uint32_t i = 0; i < plan->count; i++) {
        struct slice name = plan->edits[i].edit.name;

        if (slice_starts_with(name, document) ||
            (slice_starts_with(name, DOCUMENT_SECRETS) && strcmp(document, DOCUMENT_SETTINGS) == 0))
            return true;
    }
    return false;
}

static json_t *result_of(const struct cli_config_plan *plan, const json_t *node, uint64_t version)
{
    const json_t *documents = json_object_get(node, "documents");
    const json_t *all = json_object_get(documents, "errors");
    bool is_pending = (uint64_t)cli_json_integer(documents, "version") < version;
    json_t *errors = json_array();
    const char *state;

    for (size_t i = 0; i < json_array_size(all) && !is_pending; i++) {
        const json_t *error = json_array_get(all, i);

        if (concerns(plan, cli_json_string(error, "document")))
            (void)json_array_append(errors, json_object_get(error, "error"));
    }
    state = is_pending                            ? "pending"
            : json_array_size(errors) > 0         ? "failed"
            : cli_json_flag(documents, "skipped") ? "skipped"
                                                  : "applied";
    return json_pack("{s:I, s:s, s:o}", "server", (json_int_t)cli_json_integer(node, "server"),
                     "state", state, "errors", errors);
}

static void insert_by_server(json_t *results, json_t *result)
{
    size_t at = json_array_size(results);

    while (at > 0 && cli_json_integer(json_array_get(results, at - 1), "server") >
                         cli_json_integer(result, "server"))
        at--;
    (void)json_array_insert_new(results, at, result);
}

static json_t *results_of(const struct cli_config_plan *plan, const json_t *site, uint64_t version)
{
    const json_t *nodes = json_object_get(site, "nodes");
    const json_t *unreachable = json_object_get(site, "unreachable");
    json_t *results = json_array();

    for (size_t i = 0; i < json_array_size(nodes); i++)
        insert_by_server(results, result_of(plan, json_array_get(nodes, i), version));
    for (size_t i = 0; i < json_array_size(unreachable); i++)
        insert_by_server(results,
                         json_pack("{s:O, s:s, s:[]}", "server", json_array_get(unreachable, i),
                                   "state", "unreachable", "errors"));
    return results;
}

static size_t count_state(const json_t *results, const char *state)
{
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(results); i++)
        count += strcmp(cli_json_string(json_array_get(results, i), "state"), state) == 0;
    return count;
}

static void print_result(const json_t *result)
{
    static const char *const texts[][2] = {
        {"applied", "applied"},
        {"pending", "not applied yet; millrace config show tells when it is"},
        {"skipped", "not applied, since the node runs with --skip-documents"},
        {"unreachable", "unreachable; it applies the change when it returns"},
    };
    const json_t *errors = json_object_get(result, "errors");
    int64_t server = cli_json_integer(result, "server");

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (strcmp(cli_json_string(result, "state"), texts[i][0]) == 0)
            printf("node %" PRId64 ": %s\n", server, texts[i][1]);
    for (size_t i = 0; i < json_array_size(errors); i++)
        printf("node %" PRId64 ": failed: %s\n", server,
               json_string_value(json_array_get(errors, i)));
}

/* Without this note, a user who has forced a weaker value would think that it is in effect. */
static void note_stricter(const json_t *site, const json_t *changed)
{
    const json_t *nodes = json_object_get(site, "nodes");

    for (size_t at = 0; at < json_array_size(nodes); at++) {
        const json_t *settings = cli_config_nodes_list(json_array_get(nodes, at), "settings");

        for (size_t i = 0; i < json_array_size(settings); i++) {
            const json_t *setting = json_array_get(settings, i);
            const char *path = cli_json_string(setting, "path");

            if (cli_json_string(json_object_get(changed, path), "after")[0] != '\0' &&
                strcmp(cli_json_string(setting, "source"), "file") == 0)
                cli_error("config", 0, "note: node %" PRId64 " keeps its own %s: %s",
                          cli_json_integer(json_array_get(nodes, at), "server"), path,
                          cli_json_string(setting, "value"));
        }
    }
}

int cli_config_nodes_wait(const struct cli_config *config, const struct cli_config_plan *plan,
                          json_t *report)
{
    uint64_t version = (uint64_t)cli_json_integer(report, "version");
    uint64_t deadline_ns = clk_now_ns() + (uint64_t)config->wait_ms * NS_PER_MS;
    const json_t *changes = json_object_get(report, "changes");
    json_t *site = NULL, *results;

    for (unsigned missed = 0;; cli_sleep_ms(POLL_MS)) {
        if (cli_config_nodes_status(config, true, &site) != ERR_OK)
            return cli_error("config", CLI_CONFIG_INCOMPLETE,
                             "the change is stored, but the nodes' results are unknown: %s",
                             err_detail());
        results = results_of(plan, site, version);
        (void)json_object_set(report, "nodes", results);
        missed += count_state(results, "unreachable") > 0;
        if (clk_now_ns() >= deadline_ns ||
            (count_state(results, "pending") == 0 &&
             (count_state(results, "unreachable") == 0 || missed >= MISSED_POLLS_MAX)))
            break;
        json_decref(results);
        json_decref(site);
    }
    json_decref(results); /* The report keeps them. */
    results = json_object_get(report, "nodes");
    for (size_t i = 0; i < json_array_size(results) && !config->json; i++)
        print_result(json_array_get(results, i));
    (void)fflush(stdout);
    for (size_t i = 0; i < json_array_size(changes); i++)
        note_stricter(site, json_object_get(json_array_get(changes, i), "settings"));
    json_decref(site);
    if (count_state(results, "applied") == json_array_size(results))
        return CLI_OK;
    return cli_error("config", CLI_CONFIG_INCOMPLETE,
                     "the change is stored, but not in effect on every node");
}
