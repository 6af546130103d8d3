/*
 * cli_config_adopt.c - `millrace config adopt`: stores one node's own settings and rule files.
 *
 * What is stored already stays, since the node ignores its own version of that.
 */
#include "client/cli/admin/cli_json.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_config_settings.h"
#include "client/lib/client.h"

#define RULE_FILES "rules.files"

struct adoption {
    json_t *node;  /* Owned. Its status. */
    json_t *rules; /* Owned. From the name of each document to the path of its file. */
};

static bool is_wanted(const struct cli_config *config, const char *path)
{
    for (int i = 0; i < config->count; i++)
        if (cli_config_settings_selects(config->words[i], path))
            return true;
    /* The other nodes could not listen on this one's address. */
    return config->count == 0 && strcmp(path, "mqtt.host") != 0;
}

static enum err adopt_settings(const struct cli_config *config, const json_t *node,
                               struct cli_config_plan *plan)
{
    const json_t *settings = cli_config_nodes_list(node, "settings");
    json_t *map = json_object();
    enum err err = cli_config_apply_stored(plan, map);

    for (size_t i = 0; i < json_array_size(settings) && err == ERR_OK; i++) {
        const json_t *setting = json_array_get(settings, i);
        const char *path = cli_json_string(setting, "path"), *own = cli_json_string(setting, "own");

        if (is_wanted(config, path) && own[0] != '\0' && json_object_get(map, path) == NULL &&
            strcmp(own, cli_json_string(setting, "value")) == 0)
            err = cli_config_settings_add(map, path, "status", slice_from_text(own));
    }
    if (err == ERR_OK)
        err = cli_config_apply_settings(plan, map);
    json_decref(map);
    return err;
}

static enum err adopt_file(const char *name, const char *path, struct cli_config_plan *plan)
{
    struct bytes text = {0};
    enum err err = cli_config_load(path, &text);
    struct slice body = bytes_text(&text);

    err = err == ERR_OK ? cli_config_apply_edit(plan, name, &body) : err_wrap(err, "%s", path);
    bytes_fini(&text);
    return err;
}

static enum err plan_adopt(const struct cli_config *config, void *ctx, struct cli_config_plan *plan)
{
    const struct adoption *adoption = ctx;
    enum err err = adopt_settings(config, adoption->node, plan);
    const char *name;
    json_t *path;

    plan->adopted = adoption->node;
    json_object_foreach(adoption->rules, name, path)
    {
        if (err == ERR_OK && documents_find(&plan->stored.documents, slice_from_text(name)) == NULL)
            err = adopt_file(name, json_string_value(path), plan);
    }
    return err;
}

static enum err name_rule_files(struct adoption *adoption)
{
    const json_t *files = cli_config_nodes_list(adoption->node, "rule_files");

    for (size_t i = 0; i < json_array_size(files); i++) {
        json_t *file = json_array_get(files, i);
        const char *path = json_is_string(file) ? json_string_value(file) : "";
        char name[CLI_CONFIG_NAME_SIZE];

        cli_config_nodes_rule_name(path, name);
        if (documents_check_name(slice_from_text(name)) != ERR_OK)
            return err_wrap(ERR_INVALID, "rename %s", path);
        if (json_object_get(adoption->rules, name) != NULL)
            return err_set(ERR_INVALID, "two rule files would become %s; rename %s", name, path);
        if (json_object_set(adoption->rules, name, file) != 0)
            return err_set(ERR_NO_MEMORY, "no memory for %s", name);
    }
    return ERR_OK;
}

int cli_config_adopt(struct cli_config *config)
{
    struct adoption adoption = {0};
    struct cli_config_planner planner = {"", .plan = plan_adopt, .ctx = &adoption};
    int code = cli_config_connect(config);
    enum err err;

    if (code != CLI_OK)
        return code;
    if (!io_is_local(&config->m->io->options))
        return cli_usage("config", "adopt reads a node's files: run it on that node's machine, "
                                   "with --node /PATH/admin.sock");
    adoption.rules = json_object();
    err = cli_config_nodes_status(config, false, &adoption.node);
    for (int i = 0; i < config->count && err == ERR_OK; i++)
        if (strcmp(config->words[i], RULE_FILES) != 0)
            err = cli_config_nodes_check_path(adoption.node, config->words[i]);
    if (err == ERR_OK && is_wanted(config, RULE_FILES))
        err = name_rule_files(&adoption);
    code = err == ERR_OK ? cli_config_apply(config, &planner) : cli_config_failed(err);
    json_decref(adoption.rules);
    json_decref(adoption.node);
    return code;
}
