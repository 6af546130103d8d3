#include "client/cli/offline/cli_revocations.h"

#include <time.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/offline/cli_carry.h"
#include "client/cli/offline/cli_later.h"
#include "client/common/net/site_ca.h"
#include "client/common/protocol/config_wire.h"
#include "storage/base/clk.h"

struct job {
    const struct cli_revocations *options;
    struct cli_state state; /* The backup's, and then that of the restored site. */
    struct cli_later later;
    struct cli_carry carry;
    struct restore_record record;
};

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

    job->later =
        (struct cli_later){.part = options->backup, .backup = &job->state, .to = options->to};
    if (!options->ignores && options->backup->map.version != 0) {
        cli_later_search(&job->later, options->backup->dir);
        cli_later_search(&job->later, options->to);
    }
    for (size_t i = 0; i < options->from_count && err == ERR_OK; i++)
        err = cli_later_take(&job->later, options->from[i]);
    return err;
}

/* After a recovery, the newest state can lack a revocation that a lost node has. So the clients are
 * also narrowed by each state that the operator has named. */
static enum err carry_named(struct job *job)
{
    enum err err = ERR_OK;

    for (size_t i = 0; i < job->options->from_count && err == ERR_OK; i++) {
        struct cli_later named = {
            .part = job->options->backup, .backup = &job->state, .to = job->options->to};

        err = cli_later_take(&named, job->options->from[i]);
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

    if (job->later.dir[0] != '\0')
        cli_error("restore", 0,
                  is_carried ? "%s has a later state of the site, whose revocations stay in force"
                             : "warning: %s has a later state of the site, but only a restore with "
                               "--nodes can keep its revocations in force",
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
    if (err == ERR_OK && job.carry.entries.size > 0 && !revocations->is_replicated)
        err = cli_copy_log_append(revocations->copy, dir, job.state.end,
                                  bytes_slice(&job.carry.entries));
    if (err == ERR_OK && has_meta && (had_credentials || job.carry.entries.size > 0))
        print_result(&job);
    if (err == ERR_OK && has_meta)
        print_gateways(&job.state);
    cli_carry_fini(&job.carry);
    cli_state_fini(&job.later.state);
    cli_state_fini(&job.state);
    return err;
}
