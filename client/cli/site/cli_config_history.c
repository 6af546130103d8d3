/*
 * cli_config_history.c - `millrace config history` and `undo`.
 *
 * An undo is a new change that reverts one earlier change, and keeps later ones. It reverts each
 * setting on its own. Whatever already has its earlier value is left alone, so `undo VERSION` can
 * be repeated. A repeated plain `undo` would pick its own first run, so the barrier of
 * config_wire.h stops it.
 */
#include <inttypes.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_config_settings.h"
#include "storage/text/quote.h"

/* ---- Describing ---------------------------------------------------------------------------- */

/* `body` may be NULL. A text that cannot be read completely has the settings before its fault. */
static json_t *settings_of(const struct slice *body)
{
    json_t *map = json_object();

    if (body != NULL && cli_config_settings_read(map, DOCUMENT_SETTINGS, *body) != ERR_OK)
        cli_error("config", 0, "warning: %s", err_detail());
    return map;
}

json_t *cli_config_history_describe(const char *name, const struct slice *before,
                                    const struct slice *after)
{
    json_t *change = json_pack("{s:s, s:s}", "document", name, "action",
                               before == NULL  ? "create"
                               : after == NULL ? "drop"
                                               : "replace");

    if (strcmp(name, DOCUMENT_SETTINGS) == 0) {
        json_t *old = settings_of(before), *new = settings_of(after);

        (void)json_object_set_new(change, "settings", cli_config_settings_compare(old, new));
        json_decref(old);
        json_decref(new);
    }
    return change;
}

void cli_config_history_print(const json_t *change, const char *indent)
{
    json_t *settings = json_object_get(change, "settings"), *values;
    const char *path;

    if (json_object_size(settings) == 0)
        printf("%s%s %s\n", indent, cli_json_string(change, "action"),
               cli_json_string(change, "document"));
    json_object_foreach(settings, path, values)
    {
        const char *before = cli_json_string(values, "before");
        const char *after = cli_json_string(values, "after");

        printf("%s%s %s%s%s", indent, after[0] != '\0' ? "set" : "unset", path,
               after[0] != '\0' ? "=" : "", after);
        if (before[0] != '\0')
            printf(" (was %s)", before);
        putchar('\n');
    }
}

/* ---- History ------------------------------------------------------------------------------- */

/* A document's bodies around a revision, and today. Each points into `texts`, or is NULL. */
struct bodies {
    const struct slice *before, *after, *now;
    struct slice texts[3];
};

static const struct slice *view(const struct buf *body, struct slice *text)
{
    if (body == NULL)
        return NULL;
    *text = (struct slice){(const char *)body->bytes, body->size};
    return text;
}

static void find_bodies(const struct documents *documents, uint32_t at, struct bodies *bodies)
{
    const struct document_revision *revision = &documents->history[at];
    const struct document *now = documents_find(documents, slice_from_text(revision->name));
    uint32_t next = at + 1;

    while (next < documents->history_count &&
           strcmp(documents->history[next].name, revision->name) != 0)
        next++;
    bodies->before = view(revision->before, &bodies->texts[0]);
    bodies->now = view(now == NULL ? NULL : now->body, &bodies->texts[1]);
    bodies->after = next == documents->history_count
                        ? bodies->now
                        : view(documents->history[next].before, &bodies->texts[2]);
}

static json_t *revision_json(const struct documents *documents, uint32_t at)
{
    const struct document_revision *revision = &documents->history[at];
    struct bodies bodies;
    json_t *change;

    find_bodies(documents, at, &bodies);
    change = cli_config_history_describe(revision->name, bodies.before, bodies.after);
    (void)json_object_set_new(change, "version", json_integer((json_int_t)revision->version));
    (void)json_object_set_new(change, "time", json_string(quote_time(revision->time_ns).text));
    (void)json_object_set_new(change, "client", json_string(revision->client));
    return change;
}

/* Secrets have no revisions, since those would keep the old values. */
static void note_secrets(const struct documents *documents)
{
    uint32_t count;
    const struct document *secrets = documents_with_prefix(documents, DOCUMENT_SECRETS, &count);

    (void)fflush(stdout);
    for (uint32_t i = 0; i < count; i++)
        cli_error("config", 0, "%s last changed in version %" PRIu64 "; secrets have no history",
                  secrets[i].name, secrets[i].version);
}

int cli_config_history(struct cli_config *config)
{
    struct config_listing listing;
    int code = cli_config_read(config, config->count > 0 ? config->words[0] : "", true, &listing);
    json_t *changes, *result;
    int64_t last = 0;

    if (code != CLI_OK)
        return code;
    changes = json_array();
    for (uint32_t at = 0; at < listing.documents.history_count; at++)
        (void)json_array_append_new(changes, revision_json(&listing.documents, at));
    for (size_t i = 0; i < json_array_size(changes) && !config->json; i++) {
        const json_t *change = json_array_get(changes, i);
        const char *client = cli_json_string(change, "client");

        if (cli_json_integer(change, "version") != last)
            printf("version %" PRId64 ", %s, by %s\n", cli_json_integer(change, "version"),
                   cli_json_string(change, "time"),
                   client[0] != '\0' ? client : "the admin socket");
        last = cli_json_integer(change, "version");
        cli_config_history_print(change, "  ");
    }
    result = json_pack("{s:o}", "changes", changes);
    if (config->json)
        cli_json_print(result);
    else
        note_secrets(&listing.documents);
    json_decref(result);
    documents_fini(&listing.documents);
    return CLI_OK;
}

/* ---- Undo ---------------------------------------------------------------------------------- */

static bool is_same_body(const struct slice *a, const struct slice *b)
{
    return a == NULL || b == NULL ? a == b : slice_equal(*a, *b);
}

static enum err refuse_later(const char *what, uint64_t version)
{
    return err_set(ERR_INVALID,
                   "%s has changed again since version %" PRIu64
                   "; --force reverts it anyway, and discards the later value",
                   what, version);
}

static enum err revert_settings(const struct bodies *bodies, uint64_t version, bool force,
                                struct cli_config_plan *plan)
{
    json_t *before = settings_of(bodies->before), *after = settings_of(bodies->after);
    json_t *map = settings_of(bodies->now), *changes = cli_config_settings_compare(before, after);
    json_t *values;
    const char *path;
    enum err err = ERR_OK;

    json_object_foreach(changes, path, values)
    {
        const char *now = cli_json_string(map, path);

        if (!force && strcmp(now, cli_json_string(before, path)) != 0 &&
            strcmp(now, cli_json_string(after, path)) != 0)
            err = refuse_later(path, version);
        else if (json_object_get(before, path) == NULL)
            (void)json_object_del(map, path);
        else if (json_object_set(map, path, json_object_get(before, path)) != 0)
            err = err_set(ERR_NO_MEMORY, "no memory for %s", path);
    }
    if (err == ERR_OK)
        err = cli_config_apply_settings(plan, map);
    json_decref(changes);
    json_decref(map);
    json_decref(after);
    json_decref(before);
    return err;
}

static enum err revert(uint32_t at, bool force, struct cli_config_plan *plan)
{
    const struct document_revision *revision = &plan->stored.documents.history[at];
    struct bodies bodies;

    find_bodies(&plan->stored.documents, at, &bodies);
    if (!is_same_body(bodies.now, bodies.after) && !is_same_body(bodies.now, bodies.before)) {
        if (strcmp(revision->name, DOCUMENT_SETTINGS) == 0)
            return revert_settings(&bodies, revision->version, force, plan);
        if (!force)
            return refuse_later(revision->name, revision->version);
    }
    return cli_config_apply_edit(plan, revision->name, bodies.before);
}

/* ERR_END: the last change is an undo. */
static enum err pick_last(const struct config_listing *stored, uint64_t *ret_version)
{
    const struct documents *documents = &stored->documents;
    uint64_t last = documents->history_count == 0
                        ? 0
                        : documents->history[documents->history_count - 1].version;

    if (last == 0)
        return err_set(ERR_NOT_FOUND, "the history has no change to undo");
    if (stored->barrier < last) {
        *ret_version = last;
        return ERR_OK;
    }
    return err_set(stored->barrier_is_undo ? ERR_END : ERR_INVALID,
                   "the last change %s; to revert another, find its version with millrace config "
                   "history, and run undo VERSION",
                   stored->barrier_is_undo ? "is already an undo"
                                           : "concerns a secret, which has no history");
}

/* `ctx` is the version. If it is 0, the first attempt sets it for all later ones. */
static enum err plan_undo(const struct cli_config *config, void *ctx, struct cli_config_plan *plan)
{
    const struct documents *documents = &plan->stored.documents;
    uint64_t *version = ctx;
    enum err err = *version == 0 ? pick_last(&plan->stored, version) : ERR_OK;

    plan->undone = *version;
    if (err == ERR_END) {
        cli_error("config", 0, "note: %s", err_detail());
        return ERR_OK;
    }
    for (uint32_t at = 0; at < documents->history_count && err == ERR_OK; at++)
        if (documents->history[at].version == *version)
            err = revert(at, config->force, plan);
    if (err == ERR_OK && plan->count == 0)
        return err_set(ERR_NOT_FOUND,
                       "the history has no version %" PRIu64 "; see millrace config history",
                       *version);
    return err;
}

int cli_config_history_undo(struct cli_config *config)
{
    uint64_t version = 0;
    struct cli_config_planner planner = {"", true, plan_undo, &version};

    if (config->count > 0 && !cli_number(config->words[0], 1, INT64_MAX, &version))
        return cli_usage("config", "expected undo VERSION, with a number from the history");
    return cli_config_apply(config, &planner);
}
