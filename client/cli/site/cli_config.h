/*
 * cli_config.h - what the files of `millrace config` share.
 *
 *    read the documents --> plan --> dry run --> what would it break? --> commit --> wait for nodes
 *           ^                           |                                   |
 *           '--------- conflict --------'-----------------------------------'
 *
 * A command that changes something is a planner: a function from the stored documents to edits.
 * After a conflict it runs again on the new documents, so it keeps what the other editor stored.
 *
 * Errors   Functions that return an int have printed their error, and return an exit code.
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_SITE_CLI_CONFIG_H
#define CLIENT_CLI_SITE_CLI_CONFIG_H

#include <jansson.h>

#include "client/cli/common/cli.h"
#include "client/lib/client_config.h"

#define CLI_CONFIG_RULES "rules/"

/* The exit code for a change that is stored, but is not in effect on every node. */
enum { CLI_CONFIG_INCOMPLETE = 5 };
enum { CLI_CONFIG_NAME_SIZE = sizeof CLI_CONFIG_RULES + 255 }; /* For any file's name. */

struct cli_config {
    struct millrace_options connect;
    struct millrace *m; /* Owned; NULL until cli_config_connect(). */
    const char *file;
    uint64_t base; /* CONFIG_ANY_BASE: --base was not given. */
    uint32_t wait_ms;
    bool json, force, dry_run;
    int count; /* The operands after the subcommand. */
    char **words;
};

struct cli_config_plan {
    struct config_listing stored; /* Owned. */
    struct config_edit *edits;    /* Owned, with their bodies. Their names are borrowed. */
    uint32_t count, capacity;
    const json_t *adopted; /* Borrowed: the status of the node whose files it stores, or NULL. */
    uint64_t undone;       /* The version that it reverts; 0: it is no undo. */
    bool wrote_settings;   /* The user has not seen the text, so its line numbers are no help. */
};

struct cli_config_planner {
    const char *prefix; /* Of the documents that it needs. */
    bool needs_history;
    enum err (*plan)(const struct cli_config *config, void *ctx, struct cli_config_plan *plan);
    void *ctx;
};

/* ---- cli_config.c -------------------------------------------------------------------------- */

/** Connect for a command, to an admin socket if the user has one and no credentials. */
int cli_config_open(const char *command, struct millrace_options *connect, struct millrace **ret_m);
/** Connect, unless that is done. */
int cli_config_connect(struct cli_config *config);
/** Print this thread's error. */
int cli_config_failed(enum err err);
/** Connect and read. On success, the caller frees the documents. */
int cli_config_read(struct cli_config *config, const char *prefix, bool with_history,
                    struct config_listing *ret_listing);
/** Append a file, or standard input for "-", as UTF-8 without a byte order mark. */
MUST_CHECK enum err cli_config_load(const char *path, struct bytes *text);
/** Return "; did you mean KEY?" for the key of an object that is most like `name`, or "". The text
 * is valid until the next call. */
const char *cli_config_suggest(const json_t *object, const char *name);

/* ---- cli_config_apply.c -------------------------------------------------------------------- */

/** Add an edit with a copy of `body`, which is NULL to drop the document. ERR_NO_MEMORY. */
MUST_CHECK enum err cli_config_apply_edit(struct cli_config_plan *plan, const char *name,
                                          const struct slice *body);
/** Add an edit that turns the stored settings into `map` (cli_config_settings.h). */
MUST_CHECK enum err cli_config_apply_settings(struct cli_config_plan *plan, const json_t *map);
/** Add the stored settings to a map. */
MUST_CHECK enum err cli_config_apply_stored(const struct cli_config_plan *plan, json_t *map);
/** Run the steps above, and print the result. */
int cli_config_apply(struct cli_config *config, const struct cli_config_planner *planner);

/* ---- cli_config_history.c ------------------------------------------------------------------ */

/** Describe a change of one document, whose body is NULL while it does not exist:
 * {"document", "action", "settings"}. The caller owns the result. */
json_t *cli_config_history_describe(const char *name, const struct slice *before,
                                    const struct slice *after);
/** Print such a description, with `indent` before each line. */
void cli_config_history_print(const json_t *change, const char *indent);

/* ---- cli_config_nodes.c -------------------------------------------------------------------- */

/** Get the status of the connected node, or {"nodes", "unreachable"} of all. The caller owns it. */
MUST_CHECK enum err cli_config_nodes_status(const struct cli_config *config, bool all,
                                            json_t **ret_status);
/** A list in the member "documents" of a node's status, borrowed; NULL: it has none. */
json_t *cli_config_nodes_list(const json_t *node, const char *name);
/** Check that a node's status lists its settings, and that `word` is one of them, a section or
 * NULL. ERR_DENIED; ERR_INVALID, with a suggestion. */
MUST_CHECK enum err cli_config_nodes_check_path(const json_t *node, const char *word);
/** Get the name of the document that overrides a rule file. It may be invalid. */
void cli_config_nodes_rule_name(const char *path, char name[CLI_CONFIG_NAME_SIZE]);
/** Whether two nodes have loaded the same rule files. */
bool cli_config_nodes_same_rules(const json_t *node, const json_t *other);
/** Wait until the nodes have applied the "version" of a report. Add their results as "nodes", and
 * print them unless the output is JSON. */
int cli_config_nodes_wait(const struct cli_config *config, const struct cli_config_plan *plan,
                          json_t *report);

/* ---- cli_config_risk.c --------------------------------------------------------------------- */

/** Refuse a change that needs --force because of a node, given the outcome of its dry run. */
int cli_config_risk_check(const struct cli_config *config, const struct cli_config_plan *plan,
                          const struct config_outcome *trial);

/* ---- cli_config_show.c --------------------------------------------------------------------- */

/** As documents_find(). If it returns NULL, err_detail() says so, and suggests a similar name. */
const struct document *cli_config_show_find(const struct documents *documents, const char *name);

/* ---- The subcommands ----------------------------------------------------------------------- */

int cli_config_adopt(struct cli_config *config);
int cli_config_edit_set(struct cli_config *config);
int cli_config_edit_unset(struct cli_config *config);
int cli_config_edit_put(struct cli_config *config);
int cli_config_edit_drop(struct cli_config *config);
int cli_config_history(struct cli_config *config);
int cli_config_history_undo(struct cli_config *config);
int cli_config_show(struct cli_config *config);
int cli_config_show_get(struct cli_config *config);
int cli_config_show_list(struct cli_config *config);

#endif
