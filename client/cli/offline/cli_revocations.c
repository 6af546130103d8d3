#include "client/cli/offline/cli_revocations.h"

#include <dirent.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/offline/cli_carry.h"
#include "client/cli/offline/cli_state.h"
#include "client/common/net/site_ca.h"
#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/set_aside.h"
#include "client/common/protocol/watermarks.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"

/* The newest state of the site that is at hand. It may be a newer backup, or the data directory of
 * a node, which may have been set aside or may even be running. Two states are compared by their
 * logs, never by a clock. */
struct later {
    const struct cli_part *part;    /* Borrowed: the backup, and its state. */
    const struct cli_state *backup; /* Borrowed. */
    const char *to;                 /* Borrowed: the new data directory, which need not exist. */
    char dir[PATH_MAX];             /* Where the newest state is; empty: it is the backup's. */
    struct cli_state state;         /* Owned. It starts zeroed. */
};

struct job {
    const struct cli_revocations *options;
    struct cli_state state; /* The backup's, and then that of the restored site. */
    struct later later;
    struct cli_carry carry;
    struct restore_record record;
};

/* ---- Finding the newest state ---------------------------------------------------------------- */

static enum err check_site(const struct cli_part *backup, const char *dir)
{
    struct cli_part *part = malloc(sizeof *part);
    enum err err = part == NULL ? err_set(ERR_NO_MEMORY, "no memory to read %s", dir)
                                : cli_part_open(dir, part);

    if (err == ERR_OK && part->cluster == backup->cluster)
        err = cli_part_find_map(part);
    if (err == ERR_OK && (part->cluster != backup->cluster || part->map.site != backup->map.site))
        err = err_set(ERR_INVALID, "%s is not of the same site as %s", dir, backup->dir);
    free(part);
    return err;
}

enum err cli_revocations_check(const struct cli_revocations *revocations)
{
    enum err err = ERR_OK;

    for (size_t i = 0; i < revocations->from_count && err == ERR_OK; i++)
        err = check_site(revocations->backup, revocations->from[i]);
    return err;
}

/* Consider a directory, whoever owns it. ERR_INVALID: it is of another site; the errors of
 * cli_part_open() and cli_state_load(). */
static enum err take_dir(struct later *later, const char *dir)
{
    struct cli_state state;
    enum err err = check_site(later->part, dir);

    if (err == ERR_OK)
        err = cli_state_load(dir, true, &state);
    if (err != ERR_OK)
        return err;
    if (!cli_state_is_later(&state, later->dir[0] != '\0' ? &later->state : later->backup)) {
        cli_state_fini(&state);
        return ERR_OK;
    }
    cli_state_fini(&later->state);
    later->state = state;
    (void)snprintf(later->dir, sizeof later->dir, "%s", dir);
    return ERR_OK;
}

static bool is_owner(uid_t user, const char *dir)
{
    struct stat status;

    return stat(dir, &status) == 0 && status.st_uid == user;
}

/* Anyone may put a directory beside a backup in a shared folder. So one that was not named counts
 * only if root, this user, or the owner of the backup or of the new data directory owns it. The
 * last of these gets the restored files anyway. */
static bool is_trusted(const struct later *later, const char *dir)
{
    struct stat own;

    return stat(dir, &own) == 0 &&
           (own.st_uid == 0 || own.st_uid == geteuid() || is_owner(own.st_uid, later->part->dir) ||
            is_owner(own.st_uid, later->to));
}

static void consider(struct later *later, const char *dir)
{
    if (!cli_part_has_name(dir, "log") || check_site(later->part, dir) != ERR_OK)
        return;
    if (!is_trusted(later, dir))
        cli_error("restore", 0,
                  "warning: %s is of this site, but belongs to another user; to use its "
                  "revocations, restore again with --revocations-from",
                  dir);
    else if (take_dir(later, dir) != ERR_OK)
        cli_error("restore", 0, "warning: cannot look for later revocations in %s", err_detail());
}

static void each_child(struct later *later, const char *parent,
                       void (*visit)(struct later *later, const char *dir, const char *name))
{
    DIR *dir = opendir(parent);
    char path[PATH_MAX];

    if (dir == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
            snprintf(path, sizeof path, "%s/%s", parent, entry->d_name) < (int)sizeof path)
            visit(later, path, entry->d_name);
    (void)closedir(dir);
}

static void visit_inner(struct later *later, const char *dir, const char *name)
{
    if (text_starts_with(name, SET_ASIDE "-") || text_starts_with(name, "set-aside-"))
        consider(later, dir);
}

/* Only a node's directory, which has a lock, can have others inside. */
static void visit_neighbor(struct later *later, const char *dir, const char *name)
{
    if (text_has_suffix(name, "partial"))
        return;
    consider(later, dir);
    if (cli_part_has_name(dir, "lock"))
        each_child(later, dir, visit_inner);
}

/* Consider the directories beside `path`, which need not exist, and those that a node has set aside
 * in them. One of this site that cannot be read is skipped, with a warning. */
static void search_beside(struct later *later, const char *path)
{
    char whole[PATH_MAX];

    if (realpath(path, whole) == NULL)
        (void)snprintf(whole, sizeof whole, "%s", path);
    each_child(later, dirname(whole), visit_neighbor);
}

/* ---- Planning -------------------------------------------------------------------------------- */

static bool has_credentials(const struct cli_state *state)
{
    return state->access.count > 0 ||
           documents_find(&state->documents, slice_from_text(SITE_CA_DOCUMENT)) != NULL;
}

/* Without a map, a site has no ID, and cannot be told from another one of its name. */
static enum err find_later(struct job *job)
{
    const struct cli_revocations *options = job->options;
    enum err err = ERR_OK;

    job->later = (struct later){.part = options->backup, .backup = &job->state, .to = options->to};
    if (!options->ignores && options->backup->map.version != 0) {
        search_beside(&job->later, options->backup->dir);
        search_beside(&job->later, options->to);
    }
    for (size_t i = 0; i < options->from_count && err == ERR_OK; i++)
        err = take_dir(&job->later, options->from[i]);
    return err;
}

/* After a recovery, the newest state can lack a revocation that a lost node has. So the clients are
 * also narrowed by each state that the operator has named. */
static enum err carry_named(struct job *job)
{
    enum err err = ERR_OK;

    for (size_t i = 0; i < job->options->from_count && err == ERR_OK; i++) {
        struct later named = {
            .part = job->options->backup, .backup = &job->state, .to = job->options->to};

        err = take_dir(&named, job->options->from[i]);
        if (err == ERR_OK && named.dir[0] != '\0')
            err = cli_carry_clients(&job->carry, &job->state, &named.state);
        cli_state_fini(&named.state);
    }
    return err;
}

static enum err plan(struct job *job)
{
    const struct cli_state *later = job->later.dir[0] != '\0' ? &job->later.state : &job->state;
    uint64_t now_s = (uint64_t)time(NULL);
    enum err err;

    job->record.known_s =
        later != &job->state ? (uint64_t)cli_state_written_s(job->later.dir) : job->record.backup_s;
    job->record.restored_s = now_s > job->record.known_s ? now_s : job->record.known_s;
    if (!has_credentials(&job->state) && !has_credentials(later))
        return ERR_OK;
    err = later != &job->state ? cli_carry_clients(&job->carry, &job->state, later) : ERR_OK;
    if (err == ERR_OK)
        err = carry_named(job);
    cli_carry_name_missing(&job->carry, &job->state, later);
    return err == ERR_OK ? cli_carry_documents(&job->carry, &job->state, later, &job->record) : err;
}

/* Replicas of the meta group must be equal, so this node's cannot get entries of its own. */
static enum err check_carried(const struct job *job)
{
    const struct cli_carry_names *names = job->carry.names;

    if (!job->options->is_replicated ||
        names[CLI_CARRY_DROPPED].count + names[CLI_CARRY_REVOKED].count +
                names[CLI_CARRY_RESTRICTED].count + names[CLI_CARRY_DOCUMENT].count ==
            0)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "%s has a later state of the site, whose revocations this restore would undo: "
                   "restore all nodes with --nodes to keep them, or pass --ignore-revocations",
                   job->later.dir);
}

/* ---- The report ------------------------------------------------------------------------------ */

static void print_names(const char *what, const struct cli_carry_names *names)
{
    char more[32] = "";

    if (names->count > CLI_CARRY_NAMES_MAX)
        (void)snprintf(more, sizeof more, ", and %u more", names->count - CLI_CARRY_NAMES_MAX);
    if (names->count > 0)
        cli_error("restore", 0, "%s: %.*s%s", what, (int)names->text.size,
                  bytes_text(&names->text).data, more);
}

static void print_backup(const struct cli_state *state, uint64_t written_s)
{
    struct cli_carry_names admins = {0};
    char date[CLI_TIME_SIZE];

    cli_time_format((int64_t)written_s * NS_PER_S, date);
    cli_error("restore", 0, "the backup was written at %s", date);
    for (const struct access_client *client = access_next(&state->access, NULL); client != NULL;
         client = access_next(&state->access, client))
        if ((client->roles & ACCESS_ADMIN) != 0)
            cli_carry_add_name(&admins, client->name);
    print_names("its admins are", &admins);
    if (admins.count == 0 && has_credentials(state))
        cli_error("restore", 0, "it has no admins, apart from the admin socket");
    bytes_fini(&admins.text);
}

static void print_gateways(const struct cli_state *state)
{
    struct cli_carry_names names = {0};
    uint32_t count;
    const struct document *files = documents_with_prefix(&state->documents, CONFIG_FILES, &count);

    for (uint32_t i = 0; i < count; i++)
        cli_carry_add_name(&names, files[i].name + strlen(CONFIG_FILES));
    print_names("after init or join, millrace-gateway restore puts back the gateway.yaml of",
                &names);
    if (count == 0)
        cli_error("restore", 0,
                  "it has no gateway.yaml; if the site had one, put your own copy back");
    bytes_fini(&names.text);
}

/* A gateway that reports no watermark knows no receipts either. */
static void print_old_sites(const struct cli_state *state)
{
    const struct document *list =
        documents_find(&state->documents, slice_from_text(WATERMARKS_DOCUMENT));
    struct reader reader =
        watermarks_open(list != NULL ? document_body(list) : (struct slice){"", 0});
    struct cli_carry_names names = {0};
    struct watermarks_source source;

    while (watermarks_next_source(&reader, &source)) {
        struct tag tag = {.value = slice_from_text("one without a tag")};

        (void)watermarks_next_tag(&source.own.tags, &tag);
        if (source.own.is_estimated && !source.own.is_closed)
            cli_carry_add_name(&names, quote(tag.value).text);
    }
    print_names("warning: a gateway of release 0.14.0 overwrites the corrections that were made at "
                "this center; before it starts, upgrade or stop the gateways of these sites",
                &names);
    bytes_fini(&names.text);
}

static void print_result(const struct job *job)
{
    static const char *const effects[CLI_CARRY_EFFECTS] = {
        [CLI_CARRY_DROPPED] = "clients that were dropped since",
        [CLI_CARRY_REVOKED] = "clients whose tokens were revoked since",
        [CLI_CARRY_RESTRICTED] = "clients that were restricted since",
        [CLI_CARRY_DOCUMENT] = "documents that were replaced or dropped since",
        [CLI_CARRY_MISSING] = "warning: the restored site lacks these clients",
        [CLI_CARRY_MISSING_TOKEN] = "warning: it lacks the later tokens of these clients"};
    bool is_carried = job->later.dir[0] != '\0' && !job->options->is_replicated;
    char date[CLI_TIME_SIZE];

    if (is_carried)
        cli_error("restore", 0, "%s has a later state of the site, whose revocations stay in force",
                  job->later.dir);
    for (size_t i = 0; i < CLI_CARRY_EFFECTS; i++)
        print_names(effects[i], &job->carry.names[i]);
    if (job->later.dir[0] == '\0' || job->carry.names[CLI_CARRY_MISSING].count > 0 ||
        job->carry.names[CLI_CARRY_MISSING_TOKEN].count > 0)
        cli_error("restore", 0,
                  "tokens that were made after the backup are refused until you register them with "
                  "millrace role enroll FILE ROLE, where FILE has the columns name and token");
    cli_time_format((int64_t)(is_carried ? job->record.known_s : job->record.backup_s) * NS_PER_S,
                    date);
    cli_error("restore", 0,
              "warning: any token, role or CA that was revoked after %s is valid again; check "
              "millrace role list, and revoke it again",
              date);
}

enum err cli_revocations_apply(const struct cli_revocations *revocations, const char *dir)
{
    struct job job = {.options = revocations};
    bool has_meta = revocations->copy->from[0] != NULL, had_credentials;
    enum err err = cli_state_load(has_meta ? dir : revocations->backup->dir, false, &job.state);

    if (err != ERR_OK)
        return err;
    job.record.backup_s = (uint64_t)cli_state_written_s(revocations->backup->dir);
    had_credentials = has_credentials(&job.state);
    print_backup(&job.state, job.record.backup_s);
    if (has_meta)
        err = find_later(&job);
    if (err == ERR_OK && has_meta)
        err = plan(&job);
    if (err == ERR_OK)
        err = check_carried(&job);
    if (err == ERR_OK && job.carry.entries.size > 0 && !revocations->is_replicated)
        err = cli_copy_log_append(revocations->copy, dir, job.state.end,
                                  bytes_slice(&job.carry.entries));
    if (err == ERR_OK && has_meta && (had_credentials || job.carry.entries.size > 0))
        print_result(&job);
    if (err == ERR_OK && has_meta) {
        print_gateways(&job.state);
        print_old_sites(&job.state);
    }
    cli_carry_fini(&job.carry);
    cli_state_fini(&job.later.state);
    cli_state_fini(&job.state);
    return err;
}
