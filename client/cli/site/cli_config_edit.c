/*
 * cli_config_edit.c - the planners of `millrace config set`, `unset`, `put` and `drop`.
 */
#include <unistd.h>

#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_config_rules.h"
#include "client/cli/site/cli_config_settings.h"
#include "client/common/protocol/dashboard.h"
#include "storage/text/quote.h"

static const char *file_name(const char *file)
{
    return strcmp(file, "-") == 0 ? "standard input" : file;
}

/* A failed export leaves an empty file, which must not replace what is stored. */
static enum err load_file(const char *file, struct bytes *text)
{
    enum err err = cli_config_load(file, text);

    if (err == ERR_OK && text->size == 0)
        return err_set(ERR_INVALID, "%s is empty; unset and drop remove what is stored",
                       file_name(file));
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s", file_name(file));
}

/* ---- Settings ------------------------------------------------------------------------------ */

static enum err plan_set(const struct cli_config *config, void *given, struct cli_config_plan *plan)
{
    json_t *map = json_object();
    enum err err = cli_config_apply_stored(plan, map);

    (void)config;
    if (err == ERR_OK && json_object_update(map, given) != 0)
        err = err_set(ERR_NO_MEMORY, "no memory for the settings");
    if (err == ERR_OK)
        err = cli_config_apply_settings(plan, map);
    json_decref(map);
    return err;
}

/* `path` is NULL for a file with sections. */
static enum err take_file(const char *file, const char *path, json_t *given)
{
    struct bytes text = {0};
    enum err err = load_file(file, &text);

    if (err == ERR_OK && path != NULL)
        err = cli_config_settings_add(given, path, file_name(file), bytes_text(&text));
    else if (err == ERR_OK)
        err = cli_config_settings_read(given, file_name(file), bytes_text(&text));
    bytes_fini(&text);
    return err;
}

static int take_settings(const struct cli_config *config, json_t *given)
{
    const char *path_of_file = NULL;
    enum err err = ERR_OK;

    if (config->count == 0 && config->file == NULL)
        return cli_usage("config", "expected set SETTING=VALUE..., or set --file FILE");
    for (int i = 0; i < config->count && err == ERR_OK; i++) {
        char *word = config->words[i], *equals = strchr(word, '=');

        if (equals == NULL && (config->file == NULL || path_of_file != NULL))
            return cli_usage("config", "expected SETTING=VALUE, not \"%s\"",
                             quote(slice_from_text(word)).text);
        if (equals == NULL) {
            path_of_file = word;
            continue;
        }
        *equals = '\0';
        err = cli_config_settings_add(given, word, NULL, slice_from_text(equals + 1));
    }
    if (err == ERR_OK && config->file != NULL)
        err = take_file(config->file, path_of_file, given);
    return err == ERR_OK ? CLI_OK : cli_config_failed(err);
}

int cli_config_edit_set(struct cli_config *config)
{
    json_t *given = json_object();
    struct cli_config_planner planner = {DOCUMENT_SETTINGS, .plan = plan_set, .ctx = given};
    int code = take_settings(config, given);

    if (code == CLI_OK)
        code = cli_config_apply(config, &planner);
    json_decref(given);
    return code;
}

/* Return whether the map had the setting, or one of the section. */
static bool remove_settings(json_t *map, const char *word)
{
    size_t count = json_object_size(map);
    const char *path;
    json_t *value;
    void *next;

    json_object_foreach_safe(map, next, path, value)
    {
        if (cli_config_settings_selects(word, path))
            (void)json_object_del(map, path);
    }
    return json_object_size(map) < count;
}

/* A stored setting can be removed even if the nodes do not know it. Any other may be a typo. */
static enum err plan_unset(const struct cli_config *config, void *ctx, struct cli_config_plan *plan)
{
    json_t *map = json_object(), *node = NULL;
    enum err err = cli_config_apply_stored(plan, map);

    (void)ctx;
    for (int i = 0; i < config->count && err == ERR_OK; i++) {
        if (remove_settings(map, config->words[i]))
            continue;
        if (node == NULL)
            err = cli_config_nodes_status(config, false, &node);
        if (err == ERR_OK)
            err = cli_config_nodes_check_path(node, config->words[i]);
    }
    if (err == ERR_OK)
        err = cli_config_apply_settings(plan, map);
    json_decref(node);
    json_decref(map);
    return err;
}

int cli_config_edit_unset(struct cli_config *config)
{
    return cli_config_apply(config,
                            &(struct cli_config_planner){DOCUMENT_SETTINGS, .plan = plan_unset});
}

/* ---- Documents ----------------------------------------------------------------------------- */

static enum err plan_put(const struct cli_config *config, void *body, struct cli_config_plan *plan)
{
    enum err err = cli_config_apply_edit(plan, config->words[0], body);

    if (err == ERR_OK && config->base != CONFIG_ANY_BASE)
        plan->edits[0].base = config->base;
    return err;
}

/* The error does not name the file, since the user may have put the secret in its place. */
static enum err load_secret(const char *file, struct bytes *text)
{
    char *typed;

    if (strcmp(file, "-") == 0 && isatty(STDIN_FILENO) && (typed = getpass("Secret: ")) != NULL) {
        bytes_put_text(text, typed);
        explicit_bzero(typed, strlen(typed));
        return text->failed ? err_set(ERR_NO_MEMORY, "no memory for the secret") : ERR_OK;
    }
    if (cli_config_load(file, text) != ERR_OK)
        return err_wrap(ERR_IO, "a secret comes from a file, or from standard input with -");
    /* Editors and `echo` add a line end. */
    text->size -= text->size > 0 && text->data[text->size - 1] == '\n';
    text->size -= text->size > 0 && text->data[text->size - 1] == '\r';
    return ERR_OK;
}

int cli_config_edit_put(struct cli_config *config)
{
    const char *name = config->words[0], *file = config->words[1];
    struct bytes text = {0};
    struct slice body;
    struct cli_config_planner planner = {name, .plan = plan_put, .ctx = &body};
    enum err err = documents_check_name(slice_from_text(name));
    int code;

    if (err == ERR_OK && text_starts_with(name, DOCUMENT_SECRETS))
        err = load_secret(file, &text);
    else if (err == ERR_OK)
        err = load_file(file, &text);
    body = bytes_text(&text);
    code = err == ERR_OK ? cli_config_apply(config, &planner) : cli_config_failed(err);
    if (code == CLI_OK && text_starts_with(name, CLI_CONFIG_RULES))
        cli_config_rules_check(config, body);
    bytes_wipe(&text);
    return code;
}

static enum err plan_drop(const struct cli_config *config, void *ctx, struct cli_config_plan *plan)
{
    enum err err = ERR_OK;

    (void)ctx;
    for (int i = 0; i < config->count && err == ERR_OK; i++) {
        const char *name = config->words[i];

        err = documents_check_name(slice_from_text(name));
        if (err == ERR_OK && cli_config_show_find(&plan->stored.documents, name) == NULL)
            cli_error("config", 0, "note: %s", err_detail());
        if (err == ERR_OK)
            err = cli_config_apply_edit(plan, name, NULL);
    }
    return err;
}

int cli_config_edit_drop(struct cli_config *config)
{
    /* A plain listing omits what a reader may not see, which would seem not to be stored. One with
     * the history is refused instead. */
    struct cli_config_planner planner = {"", .needs_history = true, .plan = plan_drop};

    /* An editor may list all dashboards and drop one, but may not read the history. */
    if (config->count == 1 && text_starts_with(config->words[0], DASHBOARD_PREFIX))
        planner = (struct cli_config_planner){DASHBOARD_PREFIX, .plan = plan_drop};
    return cli_config_apply(config, &planner);
}
