/*
 * cli_config_risk.c - the rules of --force that need the status of every node: a change must not
 * silently override a node's own value or rule file, or cut off a client that wrote recently.
 *
 * Each risk is printed as it is found, so that one refusal names all of them.
 */
#include <inttypes.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_config_settings.h"
#include "client/lib/client.h"

#define ALERTMANAGER "alertmanager"

struct review {
    const struct cli_config_plan *plan;
    json_t *before, *after; /* Owned. The stored settings; `after` as the nodes write them. */
    uint8_t demands;
    unsigned risks;
};

static bool has_section(const json_t *map, const char *section)
{
    const char *path;
    json_t *value;

    json_object_foreach((json_t *)map, path, value)
    {
        if (cli_config_settings_selects(section, path))
            return true;
    }
    return false;
}

/* The section alertmanager is replaced as a whole. Of access and TLS, the stricter value holds. */
static bool overrides(const json_t *map, const char *path)
{
    if (strcmp(path, "access.required") == 0 || strcmp(path, "tls.mode") == 0)
        return false;
    return has_section(map, cli_config_settings_selects(ALERTMANAGER, path) ? ALERTMANAGER : path);
}

static void review_values(struct review *review, const json_t *node)
{
    const json_t *settings = cli_config_nodes_list(node, "settings");

    for (size_t i = 0; i < json_array_size(settings); i++) {
        const json_t *setting = json_array_get(settings, i);
        const char *path = cli_json_string(setting, "path"), *own = cli_json_string(setting, "own");
        json_t *map;

        if (own[0] == '\0' || overrides(review->before, path) || !overrides(review->after, path))
            continue;
        map = json_object();
        if (cli_config_settings_add(map, path, "status", slice_from_text(own)) != ERR_OK ||
            !json_equal(json_object_get(map, path), json_object_get(review->after, path))) {
            cli_error("config", 0, "this overrides node %" PRId64 "'s own %s: %s",
                      cli_json_integer(node, "server"), path, own);
            review->risks++;
        }
        json_decref(map);
    }
}

static void review_rule_files(struct review *review, const json_t *node)
{
    const struct cli_config_plan *plan = review->plan;
    const json_t *files = cli_config_nodes_list(node, "rule_files");
    const json_t *digests = cli_config_nodes_list(node, "rule_file_digests");

    if (plan->adopted != NULL && cli_config_nodes_same_rules(plan->adopted, node))
        return;
    for (size_t at = 0; at < json_array_size(files); at++) {
        const char *path = json_string_value(json_array_get(files, at));
        char name[CLI_CONFIG_NAME_SIZE];

        cli_config_nodes_rule_name(path == NULL ? "" : path, name);
        for (uint32_t i = 0; i < plan->count; i++) {
            const struct document_edit *edit = &plan->edits[i].edit;

            if (edit->drop || !slice_is(edit->name, name) ||
                documents_find(&plan->stored.documents, edit->name) != NULL ||
                json_integer_value(json_array_get(digests, at)) == documents_digest(edit->body))
                continue;
            cli_error("config", 0, "this overrides node %" PRId64 "'s own rule file %s",
                      cli_json_integer(node, "server"), path);
            review->risks++;
        }
    }
}

static void review_writers(struct review *review, const json_t *node)
{
    const json_t *writers = cli_config_nodes_list(node, "open_writers");

    for (size_t i = 0; i < json_array_size(writers); i++) {
        const json_t *writer = json_array_get(writers, i);
        const char *client = cli_json_string(writer, "client");
        bool lacks_token =
            (review->demands & CONFIG_DEMANDS_ACCESS) != 0 && cli_json_flag(writer, "anonymous");
        bool lacks_tls =
            (review->demands & CONFIG_DEMANDS_TLS) != 0 && cli_json_flag(writer, "plaintext");

        if (!lacks_token && !lacks_tls)
            continue;
        cli_error("config", 0,
                  "this cuts off %s%s%s, which wrote to node %" PRId64
                  " over %s without %s, %" PRId64 " s ago",
                  client, client[0] != '\0' ? " at " : "", cli_json_string(writer, "source"),
                  cli_json_integer(node, "server"), cli_json_string(writer, "protocol"),
                  lacks_token ? "credentials" : "TLS", cli_json_integer(writer, "age_s"));
        review->risks++;
    }
}

/* The leader has checked the certificates of the members to which it is connected. */
static void review_tls(struct review *review, const struct millrace *m, const json_t *unreachable)
{
    if ((review->demands & CONFIG_DEMANDS_TLS) == 0)
        return;
    for (size_t i = 0; i < json_array_size(unreachable); i++, review->risks++)
        cli_error("config", 0,
                  "node %" PRId64 " is unreachable; without a certificate, it could not return",
                  (int64_t)json_integer_value(json_array_get(unreachable, i)));
    if (m->tls == NULL && !io_is_local(&m->io->options)) {
        cli_error("config", 0, "this cuts off the command's own connection, which has no TLS");
        review->risks++;
    }
}

static bool concerns_nodes(const struct cli_config_plan *plan)
{
    for (uint32_t i = 0; i < plan->count; i++)
        if (slice_is(plan->edits[i].edit.name, DOCUMENT_SETTINGS) ||
            slice_starts_with(plan->edits[i].edit.name, CLI_CONFIG_RULES))
            return true;
    return false;
}

int cli_config_risk_check(const struct cli_config *config, const struct cli_config_plan *plan,
                          const struct config_outcome *trial)
{
    struct review review = {.plan = plan, .demands = trial->demands};
    json_t *site = NULL, *nodes;
    enum err err;

    if (config->force || !concerns_nodes(plan))
        return CLI_OK;
    review.before = json_object();
    review.after = json_object();
    if (cli_config_apply_stored(plan, review.before) != ERR_OK)
        (void)json_object_clear(review.before); /* The nodes do not apply it either. */
    err = cli_config_settings_read(review.after, "the leader's response", trial->settings);
    if (err == ERR_OK)
        err = cli_config_nodes_status(config, true, &site);
    nodes = json_object_get(site, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        review_values(&review, json_array_get(nodes, i));
        review_rule_files(&review, json_array_get(nodes, i));
        review_writers(&review, json_array_get(nodes, i));
    }
    review_tls(&review, config->m, json_object_get(site, "unreachable"));
    json_decref(site);
    json_decref(review.after);
    json_decref(review.before);
    if (err != ERR_OK)
        return cli_config_failed(err);
    return review.risks == 0 ? CLI_OK
                             : cli_error("config", CLI_FAILED,
                                         "nothing was changed; --force allows the change anyway");
}
