/*
 * cli_join_node.c - joins a site as a node, an arbiter or a replacement.
 *
 *    new key and token, in joining-ID/ --> JOIN --> the site's key and map, also there
 *      --> stop the node --> set its files aside --> rename keys/ into place --> cli_setup.h
 *
 * Before that rename, a repeat sends the same JOIN again, which spends nothing. After it, the
 * machine is a member, and a repeat does not need the invitation.
 *
 * A directory that `millrace restore` has made for one of several nodes is kept. The JOIN describes
 * it, and the site admits the machine as that node, or not at all.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/admin/cli_invite.h"
#include "client/cli/common/cli_changes.h"
#include "client/cli/offline/cli_target.h"
#include "client/cli/setup/cli_running.h"
#include "client/cli/setup/cli_setup.h"
#include "client/common/net/site_ca.h"
#include "storage/disk/file.h"

#define TOKEN_FILE "token"

struct joiner {
    const struct invitation_token *token;
    struct site_recovery_share share; /* Zeroed: the node joins without data. */
};

struct admission {
    struct member_file member;
    struct cli_files_site site;
};

/* ---- JOIN ------------------------------------------------------------------------------------ */

/* The key is saved before the token, so a token means that a request may have been sent. */
static enum err prepare_request(const char *staging, struct join_request *request, bool *ret_is_new)
{
    struct bytes saved = {0};
    enum err err = cli_directory_make(staging);

    if (err == ERR_OK)
        err = keyring_node_key(staging, request->key);
    if (err == ERR_OK)
        err = cli_machine_read(cli_machine_path(staging, TOKEN_FILE).text, &saved);
    *ret_is_new = err == ERR_OK && saved.size != TOKEN_SIZE;
    if (err == ERR_OK && !*ret_is_new)
        memcpy(request->token, saved.data, TOKEN_SIZE);
    else if (err == ERR_OK && (err = token_make(request->token)) == ERR_OK)
        err = disk_replace(disk_system(), staging, TOKEN_FILE, request->token, TOKEN_SIZE);
    bytes_wipe(&saved);
    return err;
}

static enum err save_response(const char *staging, const struct join_response *response,
                              struct admission *admission)
{
    const struct site_node *node = site_map_node(&response->map, response->node);
    struct member_file *member = &admission->member;
    struct site_key key;
    struct bytes map = {0};
    enum err err;

    if (node == NULL)
        return err_set(ERR_INVALID, "the site's map lacks the new node");
    member->node = *node;
    member->shards = response->settings.shards;
    member->producers_max = response->settings.producers_max;
    (void)snprintf(member->cluster, sizeof member->cluster, "%s", response->cluster_id);
    memcpy(admission->site.ca, response->ca, sizeof admission->site.ca);
    memcpy(key.bytes, response->site_key, sizeof key.bytes);
    site_map_encode(&response->map, &map);
    err = map.failed ? err_set(ERR_NO_MEMORY, "no memory for the site map")
                     : cli_directory_save_member(staging, member);
    if (err == ERR_OK)
        err = keyring_join(staging, &key, bytes_text(&map));
    explicit_bzero(&key, sizeof key);
    bytes_fini(&map);
    return err == ERR_OK ? ERR_OK
                         : err_wrap(err, "the site has admitted this node; to finish, run the same "
                                         "command again after fixing this");
}

static int redeem(const struct cli_machine *machine, const void *input, void *result)
{
    static struct cli_redeemed redeemed; /* It is large. */
    const struct joiner *joiner = input;
    const struct invitation_token *token = joiner->token;
    struct admission *admission = result;
    struct cli_machine_path staging = cli_directory_staging(machine, cli_redeem_id(token));
    struct join_request request = {.node = machine->settings.node, .restored = joiner->share};
    bool is_new = false;
    enum err err = cli_directory_make(machine->settings.data_dir);

    if (err == ERR_OK)
        err = prepare_request(staging.text, &request, &is_new);
    if (err != ERR_OK)
        return cli_machine_report(machine, err);
    if (machine->options.host != NULL)
        (void)snprintf(request.node.host, sizeof request.node.host, "%s", machine->options.host);
    err = cli_redeem(token, &request, machine->options.timeout_ms, &redeemed);
    if (err != ERR_OK) {
        cli_error("join", 0, "%s", err_detail());
        if (err != ERR_TIMEOUT && is_new)
            cli_target_remove(staging.text);
        return err == ERR_IO || err == ERR_TIMEOUT ? CLI_UNREACHABLE : CLI_FAILED;
    }
    admission->member.invitation = cli_redeem_id(token);
    err = save_response(staging.text, &redeemed.response, admission);
    explicit_bzero(&redeemed, sizeof redeemed);
    return cli_machine_report(machine, err);
}

static int install_keys(const struct cli_machine *machine, const void *input, void *result)
{
    const struct joiner *joiner = input;
    const char *dir = machine->settings.data_dir;
    struct cli_machine_path staging = cli_directory_staging(machine, cli_redeem_id(joiner->token));
    enum err err = joiner->share.node != 0 ? cli_directory_forget_site(machine)
                                           : cli_directory_set_aside(machine);

    (void)result;
    if (err == ERR_OK && rename(cli_machine_path(staging.text, KEYRING_FOLDER).text,
                                cli_machine_path(dir, KEYRING_FOLDER).text) != 0)
        err = err_set(ERR_IO, "%s/" KEYRING_FOLDER ": %s", dir, strerror(errno));
    if (err == ERR_OK)
        err = disk_system()->sync_dir(disk_system()->ctx, dir);
    if (err == ERR_OK)
        cli_directory_drop_stagings(machine);
    return cli_machine_report(machine, err);
}

/* ---- The command ----------------------------------------------------------------------------- */

static bool keeps_share(const struct cli_setup *setup)
{
    const struct cli_directory *directory = &setup->directory;

    return directory->share.node != 0 && !setup->machine.options.set_aside &&
           !directory->is_half_aside && !directory->is_running && directory->keys == KEYRING_NONE;
}

static int check_directory(const struct cli_setup *setup)
{
    const struct cli_directory *directory = &setup->directory;

    if (setup->machine.options.set_aside || directory->is_half_aside || keeps_share(setup) ||
        (!directory->has_rows && directory->node_count <= 1))
        return CLI_OK;
    if (directory->is_restored && directory->share.node == 0 && directory->keys == KEYRING_NONE)
        return CLI_MACHINE_FAIL(&setup->machine,
                                "%s has the metadata of a restored site, so nothing was changed. "
                                "Run millrace init here, or add --set-aside to move its files into "
                                "a subfolder, and join without them",
                                setup->machine.settings.data_dir);
    return CLI_MACHINE_FAIL(&setup->machine,
                            "%s %s, so nothing was changed. With --set-aside, its files are moved "
                            "into a subfolder, and the node joins without them",
                            setup->machine.settings.data_dir,
                            directory->node_count > 1 ? "belongs to a site of several nodes"
                                                      : "has rows");
}

static int enter(struct cli_setup *setup, const struct invitation_token *token)
{
    static struct admission admission; /* It is large. */
    const struct cli_machine *machine = &setup->machine;
    struct joiner joiner = {.token = token};
    int code = check_directory(setup);

    if (keeps_share(setup))
        joiner.share = setup->directory.share;
    if (code == CLI_OK)
        code = cli_setup_check(setup, true);
    if (code == CLI_OK)
        code = cli_machine_run(machine, redeem, &joiner, &admission, sizeof admission);
    if (code != CLI_OK)
        return code;
    cli_changes_note();
    setup->member = admission.member;
    setup->site = admission.site;
    setup->has_new_keys = true;
    code = cli_setup_disable(setup);
    return code == CLI_OK ? cli_machine_run(machine, install_keys, &joiner, NULL, 0) : code;
}

/* A restored site has the ID of the original, and may have its CA, so the name tells them apart,
 * or else check_inviter(). A member that has lost its name gets an error of its own later. */
static bool is_of_site(const struct cli_directory *directory, const struct invitation_site *site)
{
    char uri[sizeof "spiffe://" SITE_CA_DOMAIN "/site/" + SITE_HOST_MAX];
    uint8_t hash[TOKEN_HASH_SIZE];

    (void)snprintf(uri, sizeof uri, "spiffe://" SITE_CA_DOMAIN "/site/%s",
                   directory->member.cluster);
    return directory->site == site->id &&
           (directory->member.cluster[0] == '\0' || token_hash(uri, strlen(uri), hash) != ERR_OK ||
            memcmp(hash, site->name_hash, sizeof site->name_hash) == 0);
}

static bool has_used(const struct member_file *member, const struct invitation_token *token)
{
    return strcmp(member->invitation.text, cli_redeem_id(token).text) == 0;
}

/* A member spends nothing of another token for its own site, unless it is to start afresh. A copy
 * of a member may be given the token that the original has used. */
static bool has_joined(const struct cli_setup *setup, const struct invitation_token *token)
{
    const struct cli_directory *directory = &setup->directory;

    if (directory->keys != KEYRING_MEMBER || !is_of_site(directory, &token->site))
        return false;
    if (setup->machine.options.set_aside)
        return has_used(&directory->member, token) && !cli_clone_is_suspected(&setup->clone);
    return has_used(&directory->member, token) || token->kind == INVITATION_NODE;
}

static int resume(struct cli_setup *setup, const struct invitation_token *token)
{
    const struct cli_directory *directory = &setup->directory;
    int code = CLI_OK;

    if (token != NULL && directory->member.cluster[0] != '\0' &&
        !has_used(&directory->member, token) && !cli_clone_is_suspected(&setup->clone))
        code = cli_clone_check_token(&setup->machine, directory, token);
    return code == CLI_OK ? cli_setup_resume(setup, token == NULL) : code;
}

static bool lists_invitation(struct slice list, struct invitation_id id)
{
    struct reader reader = reader_on(list.data, list.size);
    struct invitation invitation;

    while (reader_left(&reader) > 0 &&
           invitation_get(reader_slice(&reader, list.size), &invitation) == ERR_OK)
        if (strcmp(invitation_id(invitation.secret_hash).text, id.text) == 0)
            return true;
    return false;
}

/* A site that was restored under the original's name differs from it only in its invitations. */
static int check_inviter(const struct cli_machine *machine, const void *token, void *result)
{
    const struct invitation_request request = {.op = INVITATION_LIST};
    struct bytes list = {0};
    struct millrace *m;
    int code = cli_running_connect(machine, &m);

    (void)result;
    if (code != CLI_OK)
        return code;
    code = cli_invite_send(machine->command, m, &request, &list);
    if (code == CLI_OK && !lists_invitation(bytes_text(&list), cli_redeem_id(token)))
        code = CLI_MACHINE_FAIL(machine,
                                "this node stays in its site, which does not know the invitation. "
                                "If that is from a restored site of the same name, add --set-aside "
                                "to move the node's files into a subfolder, and join without them");
    bytes_fini(&list);
    millrace_close(m);
    return code;
}

static int wait_replicas(const struct cli_machine *machine, const void *input, void *result)
{
    (void)result;
    return cli_running_wait_replicas(machine, input);
}

int cli_join_node(const struct invitation_token *token, const struct cli_machine_options *options,
                  const char *peers)
{
    static struct cli_setup setup; /* It is large. */
    const struct cli_machine *machine = &setup.machine;
    int code = cli_setup_open(&setup, "join", options);

    if (code != CLI_OK)
        return code;
    setup.peers = peers;
    if (token == NULL && setup.directory.keys == KEYRING_NONE)
        return CLI_MACHINE_FAIL(machine,
                                "%s has no keys of a site. If its disk is not mounted, mount it. "
                                "Otherwise join with a token of millrace cluster invite, with "
                                "--replace ID if this node is still a member",
                                machine->settings.data_dir);
    if (token == NULL && setup.directory.keys == KEYRING_FOUNDER && !machine->has_member_file)
        return CLI_MACHINE_FAIL(machine, "millrace init has not finished; run it again");
    code =
        token == NULL || has_joined(&setup, token) ? resume(&setup, token) : enter(&setup, token);
    if (code == CLI_OK)
        code = cli_setup_activate(&setup);
    if (setup.is_serving && token != NULL && !has_used(&setup.member, token))
        code = cli_machine_run(machine, check_inviter, token, NULL, 0);
    if (setup.is_serving && code == CLI_OK)
        code = cli_machine_run(machine, wait_replicas, &setup.member, NULL, 0);
    return code;
}

/* A member may have lost member.yaml, or have moved to a new machine with only its disk. Whether
 * the data directory has keys is all that root learns from it. */
bool cli_join_node_is_member(const struct cli_machine_options *options)
{
    static struct cli_machine machine; /* It is large. */

    (void)snprintf(machine.config, sizeof machine.config, "%s",
                   cli_machine_config(options->config));
    return cli_machine_is_member(machine.config) ||
           (cli_machine_settings_read(&machine) == ERR_OK &&
            keyring_state(machine.settings.data_dir) == KEYRING_MEMBER);
}
