/*
 * cli_config_apply.c - takes a change from its plan to the nodes' results (cli_config.h).
 */
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_config_settings.h"

/* In each round of conflicts one editor succeeds, so this many can start at once. */
enum { ATTEMPTS_MAX = 64, PAUSE_MS_MAX = 100 };

/* ---- Plans --------------------------------------------------------------------------------- */

enum err cli_config_apply_edit(struct cli_config_plan *plan, const char *name,
                               const struct slice *body)
{
    struct config_edit item = {.edit = {.name = slice_from_text(name), .drop = body == NULL}};
    const struct document *old = documents_find(&plan->stored.documents, item.edit.name);
    struct bytes copy = {0};

    for (uint32_t i = 0; i < plan->count; i++)
        if (slice_equal(plan->edits[i].edit.name, item.edit.name))
            return err_set(ERR_INVALID, "the change names %s twice", name);
    if (body != NULL && body->size > 0)
        bytes_put(&copy, body->data, body->size);
    if (copy.failed || !ARRAY_GROW(plan->edits, plan->capacity, plan->count, 4)) {
        bytes_fini(&copy);
        return err_set(ERR_NO_MEMORY, "no memory for %s", name);
    }
    item.edit.body = bytes_slice(&copy);
    item.base = old == NULL ? 0 : old->version;
    plan->edits[plan->count++] = item;
    return ERR_OK;
}

static const struct document *stored_settings(const struct cli_config_plan *plan)
{
    return documents_find(&plan->stored.documents, slice_from_text(DOCUMENT_SETTINGS));
}

enum err cli_config_apply_stored(const struct cli_config_plan *plan, json_t *map)
{
    const struct document *stored = stored_settings(plan);

    return stored == NULL ? ERR_OK
                          : cli_config_settings_read(map, DOCUMENT_SETTINGS, document_body(stored));
}

enum err cli_config_apply_settings(struct cli_config_plan *plan, const json_t *map)
{
    json_t *before = json_object();
    struct bytes text = {0};
    struct slice body;
    enum err err = cli_config_apply_stored(plan, before);
    /* A text that `put` has stored keeps its layout and comments until a value changes. */
    bool stays = stored_settings(plan) != NULL && json_equal(before, map);

    cli_config_settings_write(map, &text);
    body = stays ? document_body(stored_settings(plan)) : bytes_text(&text);
    plan->wrote_settings = true;
    if (err == ERR_OK && text.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for the settings");
    if (err == ERR_OK)
        err = cli_config_apply_edit(plan, DOCUMENT_SETTINGS, stays || text.size > 0 ? &body : NULL);
    bytes_fini(&text);
    json_decref(before);
    return err;
}

static void plan_fini(struct cli_config_plan *plan)
{
    for (uint32_t i = 0; i < plan->count; i++) {
        struct slice body = plan->edits[i].edit.body;

        if (body.size > 0)
            explicit_bzero((void *)body.data, body.size); /* It may be a secret. */
        free((void *)body.data);
    }
    free(plan->edits);
    documents_fini(&plan->stored.documents);
    *plan = (struct cli_config_plan){0};
}

/* Only the leader can tell whether a secret changes, so call this once it has said so. */
static json_t *describe(const struct cli_config_plan *plan)
{
    json_t *changes = json_array();

    for (uint32_t i = 0; i < plan->count; i++) {
        const struct document_edit *edit = &plan->edits[i].edit;
        const struct document *old = documents_find(&plan->stored.documents, edit->name);
        struct slice before = old == NULL ? (struct slice){0} : document_body(old);

        if (old == NULL ? !edit->drop : edit->drop || !slice_equal(before, edit->body))
            (void)json_array_append_new(
                changes, cli_config_history_describe(edit->name.data, old == NULL ? NULL : &before,
                                                     edit->drop ? NULL : &edit->body));
    }
    return changes;
}

/* ---- Committing ---------------------------------------------------------------------------- */

static int refused(const struct cli_config_plan *plan, enum err err)
{
    const char *place = strstr(err_detail(), DOCUMENT_SETTINGS ":");

    if (err == ERR_INVALID && plan->wrote_settings && place != NULL && strchr(place, ' ') != NULL)
        return cli_error("config", CLI_FAILED, "%s", strchr(place, ' ') + 1);
    return cli_config_failed(err);
}

static unsigned flags_of(const struct cli_config *config, const struct cli_config_plan *plan)
{
    return (config->force ? CONFIG_FORCE : 0u) | (plan->undone != 0 ? CONFIG_UNDO : 0u);
}

static int check(const struct cli_config *config, const struct cli_config_plan *plan,
                 struct config_outcome *ret_outcome)
{
    struct bytes response = {0};
    enum err err = client_config_try(config->m, plan->edits, plan->count, flags_of(config, plan),
                                     &response, ret_outcome);
    int code = err == ERR_OK ? CLI_OK : refused(plan, err);

    if (code == CLI_OK && ret_outcome->result == CONFIG_CHANGED)
        code = cli_config_risk_check(config, plan, ret_outcome);
    ret_outcome->settings = (struct slice){0};
    bytes_fini(&response);
    return code;
}

static int commit(const struct cli_config *config, const struct cli_config_plan *plan,
                  struct config_outcome *ret_outcome)
{
    enum err err = client_config_change(config->m, plan->edits, plan->count, flags_of(config, plan),
                                        ret_outcome);

    if (err == ERR_TIMEOUT && plan->undone != 0)
        return cli_error("config", CLI_UNREACHABLE,
                         "the change may or may not be stored; repeat it as undo %" PRIu64 ": %s",
                         plan->undone, err_detail());
    if (err == ERR_TIMEOUT)
        return cli_error("config", CLI_UNREACHABLE,
                         "the change may or may not be stored, and is safe to repeat: %s",
                         err_detail());
    if (err != ERR_OK)
        return refused(plan, err);
    /* The dry run found a difference, so this is the response to the library's retry. */
    if (ret_outcome->result == CONFIG_UNCHANGED)
        ret_outcome->result = CONFIG_CHANGED;
    return CLI_OK;
}

static int attempt(struct cli_config *config, const struct cli_config_planner *planner,
                   struct cli_config_plan *plan, struct config_outcome *ret_outcome)
{
    int code = cli_config_read(config, planner->prefix, planner->needs_history, &plan->stored);
    enum err err;

    if (code != CLI_OK)
        return code;
    err = planner->plan(config, planner->ctx, plan);
    code = err == ERR_OK ? check(config, plan, ret_outcome) : cli_config_failed(err);
    if (code != CLI_OK || ret_outcome->result != CONFIG_CHANGED || config->dry_run)
        return code;
    return commit(config, plan, ret_outcome);
}

/* ---- Reporting ----------------------------------------------------------------------------- */

static int report(const struct cli_config *config, const struct cli_config_plan *plan,
                  const struct config_outcome *outcome)
{
    bool changed = outcome->result == CONFIG_CHANGED;
    json_t *changes = changed ? describe(plan) : json_array();
    json_t *result =
        json_pack("{s:b, s:b, s:I, s:O}", "changed", changed, "dry_run", config->dry_run, "version",
                  (json_int_t)outcome->version, "changes", changes);
    int code = CLI_OK;

    for (size_t i = 0; i < json_array_size(changes) && !config->json; i++)
        cli_config_history_print(json_array_get(changes, i), "");
    if (!config->json && changed && !config->dry_run)
        printf("changed: stored as version %" PRIu64 "\n", outcome->version);
    else if (!config->json)
        puts(changed ? "would change: this was a dry run" : "unchanged");
    (void)fflush(stdout);
    /* A repeated command waits too, since its first run may not have seen the results. */
    if (!config->dry_run)
        code = cli_config_nodes_wait(config, plan, result);
    if (config->json)
        cli_json_print(result);
    json_decref(result);
    json_decref(changes);
    return code;
}

int cli_config_apply(struct cli_config *config, const struct cli_config_planner *planner)
{
    for (unsigned i = 0; i < ATTEMPTS_MAX; i++) {
        struct cli_config_plan plan = {0};
        struct config_outcome outcome = {0};
        int code = attempt(config, planner, &plan, &outcome);

        if (code == CLI_OK && outcome.result != CONFIG_CONFLICT)
            code = report(config, &plan, &outcome);
        plan_fini(&plan);
        if (code != CLI_OK || outcome.result != CONFIG_CONFLICT)
            return code;
        if (config->base != CONFIG_ANY_BASE)
            return cli_error("config", CLI_FAILED,
                             "%s does not have version %" PRIu64
                             " now; get it again, and repeat your edit",
                             planner->prefix, config->base);
        cli_sleep_ms((uint32_t)getpid() * (i + 1) % PAUSE_MS_MAX);
    }
    return cli_error("config", CLI_FAILED, "other changes came first %d times; try again later",
                     (int)ATTEMPTS_MAX);
}
