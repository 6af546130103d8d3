/*
 * cli_init.c - `millrace init`: makes this machine the first node of a managed site.
 *
 * The data directory may be empty, belong to a single node with rows, come from a backup, or be
 * that of an earlier run. The node itself founds the site, when it finds keys/founder (keyring.h).
 */
#include <arpa/inet.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/admin/cli_invite.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/common/cli_changes.h"
#include "client/cli/offline/cli_part.h"
#include "client/cli/setup/cli_running.h"
#include "client/cli/setup/cli_setup.h"
#include "client/cli/setup/cli_setup_commands.h"
#include "client/cli/setup/cli_uses.h"
#include "client/common/net/site_ca.h"
#include "client/common/net/tls_keys.h"
#include "storage/base/integers.h"
#include "storage/base/types.h"
#include "storage/text/plural.h"

#define PACKAGED_URI "spiffe://localhost/site/alone/node/1" /* node/package/first-certs.sh */

static const char usage[] =
    "millrace init --name NAME [options]   make this machine the first node of a site\n"
    "\n"
    "  --name NAME             the site's name: letters, digits, '-', '_' and '.'\n"
    "  --nodes N               print a token with which the site grows to N nodes (default: 1)\n"
    "  --host HOST             the address at which others reach this machine (default: its only\n"
    "                          one)\n"
    "  --shards N              the number of shards, which only a restore changes\n"
    "                          (default: one for each of --nodes, and at least 4)\n"
    "  --site-key FILE         after millrace restore: the copy of the old site's site.key\n"
    "  --yes                   do not ask before converting a node that has data\n"
    "  --force                 even if that cuts off clients that write without a token or TLS\n"
    "  --set-aside             start afresh, and move the node's files into a subfolder\n"
    "  --config FILE           the node's configuration (default: /etc/millrace/millraced.yaml)\n"
    "  --no-start              do not use systemd; with another --config, root is not needed\n"
    "  --timeout DURATION      how long to wait while nothing advances (default: 1m)\n"
    "\n"
    "The site requires TLS and authentication, and makes its own certificates. The command starts\n"
    "the node, and the gateway if that is installed. It never deletes rows. If it is interrupted,\n"
    "run it again. A repeat with --nodes cancels the earlier token. A repeat that finds nothing "
    "to\n"
    "do restarts nothing, and ends with the line \"Nothing was changed.\"\n"
    "\n"
    "After millrace restore with several --nodes, it prints a token for those that have yet to\n"
    "join, even without --nodes.\n"
    "\n"
    "Examples\n"
    "  sudo millrace init --name plant-7 --nodes 3\n"
    "  sudo millrace init --name plant-7b --site-key /mnt/safe/site.key\n"
    "\n" CLI_EXIT_HELP;

struct init {
    struct cli_setup setup;
    const char *name, *site_key_path;
    uint64_t nodes, shards;
    bool yes, force, sets_aside;
    struct site_key site_key; /* From `site_key_path`. */
};

struct made_keys {
    bool are_new; /* A running node does not have them yet. */
    struct cli_files_site site;
};

/* ---- Checks ---------------------------------------------------------------------------------- */

/* The certificate is its own CA here, since tls/ca.crt loses the package's with the first setup. */
static bool has_own_certificate(const struct cli_machine_settings *settings)
{
    const struct tls_files files = {settings->tls_cert, settings->tls_key, settings->tls_cert,
                                    .deny = NULL};
    struct tls_keys *keys;
    bool is_own;

    if (settings->tls_cert[0] == '\0')
        return false;
    if (tls_keys_load(&files, &keys) != ERR_OK)
        return access(settings->tls_cert, F_OK) == 0;
    is_own = strcmp(keys->own.uri, PACKAGED_URI) != 0;
    tls_keys_unref(keys);
    return is_own;
}

static int check_writers(const struct cli_machine *machine, const json_t *writers)
{
    for (size_t i = 0; i < json_array_size(writers); i++) {
        const json_t *writer = json_array_get(writers, i);
        const char *client = cli_json_string(writer, "client");

        cli_error("init", 0,
                  "this cuts off %s%s%s, which wrote over %s without %s, %" PRId64 " s ago", client,
                  client[0] != '\0' ? " at " : "", cli_json_string(writer, "source"),
                  cli_json_string(writer, "protocol"),
                  cli_json_flag(writer, "anonymous") ? "a token" : "TLS",
                  cli_json_integer(writer, "age_s"));
    }
    if (json_array_size(writers) == 0)
        return CLI_OK;
    return CLI_MACHINE_FAIL(machine,
                            "nothing was changed; give each a token (millrace token add NAME "
                            "--role writer --node %s), and then add --force",
                            machine->settings.socket);
}

/* The result says whether the node keeps track of who writes without a token. */
static int check_clients(const struct cli_machine *machine, const void *input, void *result)
{
    const struct init *init = input;
    json_t *status;
    const json_t *writers;
    int code;

    if (!machine->has_member_file && has_own_certificate(&machine->settings))
        return CLI_MACHINE_FAIL(
            machine,
            "%s is not the package's certificate, and clients that trust its CA "
            "would be cut off; to give it up, remove the section tls from %s",
            machine->settings.tls_cert, machine->config);
    if (init->sets_aside || !init->setup.directory.is_running)
        return CLI_OK;
    status = cli_running_status(machine);
    writers = json_object_get(json_object_get(status, "documents"), "open_writers");
    *(bool *)result = writers != NULL;
    code = init->force ? CLI_OK : check_writers(machine, writers);
    json_decref(status);
    return code;
}

struct key_trial {
    const struct site_key *key;
    bool has_ca, may_fit;
};

static void try_key(void *arg, struct slice ca)
{
    struct key_trial *trial = arg;

    trial->has_ca = true;
    trial->may_fit |= site_ca_check_key(trial->key, ca) != ERR_DENIED;
}

/* Refuse a key that decrypts none of the CAs on disk. In doubt, the node decides once it runs. */
static int check_site_key(const struct cli_machine *machine, const void *input, void *result)
{
    const struct init *init = input;
    struct key_trial trial = {.key = &init->site_key};
    enum err err =
        cli_part_each_body(machine->settings.data_dir, SITE_CA_DOCUMENT, try_key, &trial);

    (void)result;
    if (err != ERR_OK || !trial.has_ca || trial.may_fit)
        return CLI_OK;
    return CLI_MACHINE_FAIL(
        machine,
        "the key in %s is not that of the restored site, so nothing was changed; "
        "run millrace init again, with the right --site-key or with none",
        init->site_key_path);
}

static int confirm(const struct init *init, bool knows_writers)
{
    const struct cli_setup *setup = &init->setup;
    char reply[8] = "";

    fprintf(stderr,
            "%s has data, which is kept. This cannot be undone: it finalizes any upgrade, and all\n"
            "clients then need a token, and the new CA in %s/tls/ca.crt.\n",
            setup->machine.settings.data_dir, setup->machine.folder);
    if (!knows_writers)
        fputs("The node cannot tell who writes without a token, since it is stopped or runs an "
              "older release.\n",
              stderr);
    if (setup->directory.is_restored || setup->machine.has_member_file)
        fputs(
            "Without --site-key, a managed site that was restored loses its CA and its secrets.\n",
            stderr);
    if (init->yes)
        return CLI_OK;
    if (!isatty(STDIN_FILENO))
        return CLI_MACHINE_FAIL(&setup->machine, "nothing was changed; add --yes to continue");
    fputs("Continue? [y/N] ", stderr);
    if (fgets(reply, sizeof reply, stdin) != NULL && (reply[0] == 'y' || reply[0] == 'Y'))
        return CLI_OK;
    return CLI_MACHINE_FAIL(&setup->machine, "nothing was changed");
}

static int check_alone(const struct init *init)
{
    const struct cli_machine *machine = &init->setup.machine;
    const struct cli_directory *directory = &init->setup.directory;

    if (init->sets_aside)
        return CLI_OK;
    if (directory->share.node != 0)
        return CLI_MACHINE_FAIL(machine,
                                "this machine was restored as node %" PRIu64 ". Run millrace init "
                                "on node %" PRIu64 ", which has the site's metadata, and then "
                                "millrace join here",
                                directory->share.node, directory->first_node);
    if (machine->has_member_file && !directory->has_log && directory->keys == KEYRING_NONE)
        return CLI_MACHINE_FAIL(machine,
                                "this machine belongs to a site, but %s is empty. Mount its disk, "
                                "or join with a token of millrace cluster invite --replace ID. To "
                                "found a new site, add --set-aside",
                                machine->settings.data_dir);
    /* A founder has passed this check before. Its map may still be that of the backup. */
    if (directory->is_restored || directory->keys == KEYRING_FOUNDER)
        return CLI_OK;
    /* A single node may have cluster.join too, so the file counts only if there is no map. */
    if (directory->node_count > 1 ||
        (directory->node_count == 0 && machine->settings.lists_others && !machine->has_member_file))
        return CLI_MACHINE_FAIL(machine,
                                "this node belongs to a site of several nodes, which cannot become "
                                "managed. Restore a backup, or add --set-aside to "
                                "found a new site");
    return CLI_OK;
}

/* ---- Founding -------------------------------------------------------------------------------- */

/* The log has only the hash of cluster.id, so a site with data keeps the one that it has. */
static int keep_identity(struct init *init)
{
    const struct cli_setup *setup = &init->setup;
    const struct cli_directory *directory = &setup->directory;
    const char *known[] = {setup->member.name, directory->member.cluster,
                           setup->machine.settings.cluster};
    struct member_file *member = &init->setup.member;

    if (init->shards != 0 && init->shards != directory->shards)
        return CLI_MACHINE_FAIL(&setup->machine, "the data has %s; omit --shards",
                                plural(directory->shards, "shard").text);
    member->node.id = directory->node;
    member->shards = directory->shards;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (key_hash(known[i], strlen(known[i])) == directory->cluster_hash) {
            memcpy(member->cluster, known[i], sizeof member->cluster);
            return CLI_OK;
        }
    }
    return CLI_MACHINE_FAIL(&setup->machine,
                            "the data in %s is of a site with another name. After a restore, "
                            "--name must be what --cluster was",
                            setup->machine.settings.data_dir);
}

/* With a shard for each node, all nodes store equally much. Further shards would only cost time. */
static uint32_t choose_shards(const struct init *init)
{
    enum { SHARDS_MIN = 4 };
    uint32_t configured = init->setup.machine.settings.shards;

    if (init->shards != 0)
        return (uint32_t)init->shards;
    return configured != 0 ? configured : max_u32((uint32_t)init->nodes, SHARDS_MIN);
}

static int choose_member(struct init *init)
{
    struct cli_setup *setup = &init->setup;
    const struct cli_machine *machine = &setup->machine;
    struct member_file *member = &setup->member;
    bool keeps_data = !init->sets_aside && setup->directory.node != 0;
    int code;

    if (init->name == NULL)
        return cli_usage("init", "expected --name NAME");
    if (!init->sets_aside && !keeps_data && setup->directory.has_rows)
        return CLI_MACHINE_FAIL(machine, "cannot read the log in %s; run millrace fsck on it",
                                machine->settings.data_dir);
    if (init->site_key_path != NULL && !keeps_data)
        return CLI_MACHINE_FAIL(machine, "--site-key needs data; first run millrace restore");
    *member = (struct member_file){.node = machine->settings.node, .shards = choose_shards(init)};
    (void)snprintf(member->name, sizeof member->name, "%s", init->name);
    memcpy(member->cluster, member->name, sizeof member->cluster);
    code = keeps_data ? keep_identity(init) : CLI_OK;
    return code == CLI_OK ? cli_machine_choose_host(machine, member->node.host) : code;
}

static bool has_site_key(const char *dir, const struct site_key *key)
{
    struct keyring keyring;
    bool has;

    if (keyring_load(dir, &keyring) != ERR_OK)
        return false;
    has = keyring.founder.size == 0 && memcmp(&keyring.site_key, key, sizeof *key) == 0;
    keyring_fini(&keyring);
    return has;
}

static enum err read_ca(const char *dir, struct cli_files_site *site)
{
    struct keyring keyring;
    struct bytes pem = {0};
    enum err err = keyring_load(dir, &keyring);

    if (err != ERR_OK)
        return err;
    if (keyring.founder.size > 0)
        err = site_ca_put_pem(bytes_slice(&keyring.founder), &pem);
    (void)snprintf(site->ca, sizeof site->ca, "%.*s", (int)pem.size, bytes_text(&pem).data);
    bytes_fini(&pem);
    keyring_fini(&keyring);
    return err;
}

/* site.key marks the folder as complete, so member.json comes before it. */
static int make_keys(const struct cli_machine *machine, const void *input, void *result)
{
    const struct init *init = input;
    const char *dir = machine->settings.data_dir;
    struct made_keys *made = result;
    uint8_t hash[KEY_PAIR_HASH_SIZE];
    enum err err = cli_directory_make(dir);

    made->are_new = init->site_key_path == NULL || !has_site_key(dir, &init->site_key);
    if (err == ERR_OK && init->sets_aside)
        err = cli_directory_set_aside(machine);
    if (err == ERR_OK)
        err = keyring_node_key(dir, hash);
    if (err == ERR_OK)
        err = cli_directory_save_member(dir, &init->setup.member);
    /* A running node may finish founding at any moment, so a repeated command leaves its keys. */
    if (err == ERR_OK && made->are_new)
        err = keyring_found(dir, init->name, init->site_key_path != NULL ? &init->site_key : NULL);
    return cli_machine_report(machine, err == ERR_OK ? read_ca(dir, &made->site) : err);
}

static int found(struct init *init)
{
    static struct made_keys made; /* It is large. */
    struct cli_setup *setup = &init->setup;
    const struct cli_machine *machine = &setup->machine;
    bool knows_writers = false;
    int code = check_alone(init);

    if (code == CLI_OK)
        code = choose_member(init);
    if (code == CLI_OK && init->site_key_path != NULL)
        code = cli_machine_report(machine,
                                  keyring_read_site_key(init->site_key_path, &init->site_key));
    if (code == CLI_OK && init->site_key_path != NULL)
        code = cli_machine_run(machine, check_site_key, init, NULL, 0);
    if (code == CLI_OK)
        code = cli_machine_run(machine, check_clients, init, &knows_writers, sizeof knows_writers);
    if (code == CLI_OK)
        code = cli_setup_check(setup, init->sets_aside);
    if (code == CLI_OK && !init->sets_aside && setup->directory.node != 0 &&
        init->site_key_path == NULL)
        code = confirm(init, knows_writers);
    if (code == CLI_OK && init->sets_aside)
        code = cli_setup_disable(setup);
    else if (code == CLI_OK && setup->directory.runs_managed) /* It must not found meanwhile. */
        code = cli_machine_systemctl(machine, "stop", CLI_MACHINE_NODE_UNIT);
    if (code == CLI_OK)
        code = cli_machine_run(machine, make_keys, init, &made, sizeof made);
    cli_changes_note();
    setup->has_new_keys = made.are_new;
    setup->site = made.site;
    return code;
}

/* Until the node has accepted a restored site's key, the operator may give another one. */
static bool has_founded(const struct init *init)
{
    const struct cli_directory *directory = &init->setup.directory;

    return !init->sets_aside &&
           (directory->keys == KEYRING_MEMBER ||
            (directory->keys == KEYRING_FOUNDER && directory->has_new_ca &&
             init->setup.machine.has_member_file && init->site_key_path == NULL));
}

/* ---- Repeats --------------------------------------------------------------------------------- */

/* A member that has lost its name gets an error of its own from cli_setup_resume(). */
static int refuse_unless(const struct init *init, bool is_same)
{
    const struct member_file *member = &init->setup.directory.member;

    if (is_same || member->cluster[0] == '\0')
        return CLI_OK;
    return CLI_MACHINE_FAIL(&init->setup.machine,
                            "this machine is already node %" PRIu64
                            " of %.63s, with %s. To found a new site, add --set-aside",
                            member->node.id, member->name[0] ? member->name : member->cluster,
                            plural(member->shards, "shard").text);
}

static int verify_name(const void *ctx)
{
    const struct init *init = ctx;

    return refuse_unless(init, strcmp(init->name, init->setup.directory.member.name) == 0);
}

static int verify_shards(const void *ctx)
{
    const struct init *init = ctx;

    return refuse_unless(init, init->shards == init->setup.directory.member.shards);
}

static int compare_site_key(const struct cli_machine *machine, const void *key, void *result)
{
    struct keyring keyring;
    enum err err = keyring_load(machine->settings.data_dir, &keyring);

    if (err != ERR_OK)
        return cli_machine_report(machine, err);
    *(bool *)result = memcmp(&keyring.site_key, key, sizeof keyring.site_key) == 0;
    keyring_fini(&keyring);
    return CLI_OK;
}

static int verify_site_key(const void *ctx)
{
    const struct init *init = ctx;
    const struct cli_machine *machine = &init->setup.machine;
    struct site_key key;
    bool is_same = false;
    int code = cli_machine_report(machine, keyring_read_site_key(init->site_key_path, &key));

    if (code == CLI_OK)
        code = cli_machine_run(machine, compare_site_key, &key, &is_same, sizeof is_same);
    explicit_bzero(&key, sizeof key);
    if (code != CLI_OK || is_same)
        return code;
    return CLI_MACHINE_FAIL(machine,
                            "this site was founded with another key than that in %s, so nothing "
                            "was changed. To get the CA and the secrets of a backup, restore it "
                            "into an empty directory, and run millrace init --site-key there",
                            init->site_key_path);
}

enum { FOUND = 1, REPEAT = 2 };

static const struct cli_use rows[] = {
    {"config", FOUND | REPEAT, NULL},
    {"host", FOUND | REPEAT, NULL},
    {"no-start", FOUND | REPEAT, NULL},
    {"timeout", FOUND | REPEAT, NULL},
    {"nodes", FOUND | REPEAT, NULL},
    {"yes", FOUND | REPEAT, NULL}, /* Like --force, it only permits what a repeat need not do. */
    {"force", FOUND | REPEAT, NULL},
    {"set-aside", FOUND, NULL},
    {"name", FOUND, verify_name},
    {"shards", FOUND, verify_shards},
    {"site-key", FOUND, verify_site_key},
    {0},
};

/* Only the first node has the site's name. */
static int resume(struct init *init)
{
    int code = refuse_unless(init, init->setup.directory.member.name[0] != '\0');

    return code == CLI_OK ? cli_setup_resume(&init->setup, false) : code;
}

/* ---- The result ------------------------------------------------------------------------------ */

static int cancel_invitation(const struct cli_machine *machine, struct millrace *m,
                             const struct invitation *invitation)
{
    const struct invitation_request request = {.op = INVITATION_CANCEL,
                                               .id = invitation_id(invitation->secret_hash)};
    struct bytes response = {0};
    int code = cli_invite_send(machine->command, m, &request, &response);

    cli_changes_note();
    if (code == CLI_OK)
        printf("The site needs no more nodes, so invitation %s is canceled.\n", request.id.text);
    bytes_fini(&response);
    return code;
}

/* The token of an earlier run would let the site grow beyond --nodes. */
static int cancel_earlier(const struct cli_machine *machine)
{
    const struct invitation_request request = {.op = INVITATION_LIST};
    struct invitation invitation;
    struct bytes list = {0};
    struct reader reader;
    struct millrace *m;
    int code = cli_running_connect(machine, &m);

    if (code != CLI_OK)
        return code;
    code = cli_invite_send(machine->command, m, &request, &list);
    reader = reader_on(list.data, list.size);
    while (code == CLI_OK && reader_left(&reader) > 0 &&
           invitation_get(reader_slice(&reader, list.size), &invitation) == ERR_OK)
        if (invitation.from_init && invitation.state == INVITATION_OPEN)
            code = cancel_invitation(machine, m, &invitation);
    bytes_fini(&list);
    millrace_close(m);
    return code;
}

static int invite_nodes(const struct cli_machine *machine, uint32_t count)
{
    const struct invitation invitation = {INVITATION_NODE, .period_ns = INVITATION_PERIOD_DEFAULT,
                                          .uses_max = count, .from_init = true};
    struct cli_invite_made made;
    struct millrace *m;
    int code = cli_running_connect(machine, &m);

    if (code != CLI_OK)
        return code;
    cli_changes_note();
    code = cli_invite_create("init", m, &invitation, NULL, &made);
    if (code == CLI_OK)
        printf("On %" PRIu32 " more machine%s, run within 24 hours:\n  %s join %s%s\n", count,
               count == 1 ? "" : "s",
               machine->is_image ? "docker run OPTIONS IMAGE" : "sudo millrace", made.token,
               machine->is_image ? " --host ITS_ADDRESS" : "");
    millrace_close(m);
    return code;
}

static void explain_web_ui(const struct member_file *member, const char *sudo)
{
    const char *host = member->node.host;
    struct in_addr address;
    bool is_v4 = inet_pton(AF_INET, host, &address) == 1, is_v6 = strchr(host, ':') != NULL;
    int kept = (int)(is_v4 ? (size_t)(strrchr(host, '.') - host) : strlen(host));

    printf("The web UI is at https://%s%s%s:%u/. For a token to sign in with, run:\n"
           "  %smillrace token add viewer --role reader\n"
           "To open it without a warning, run these, and import the file into the browser:\n"
           "  %smillrace config set tls.browser_names=%.*s%s\n"
           "  %smillrace ca show --browser > %s-browser.crt\n",
           is_v6 ? "[" : "", host, is_v6 ? "]" : "", member->node.http_port, sudo, sudo, kept, host,
           is_v4 ? ".0/24" : "", sudo, member->name);
}

static int announce(const struct cli_machine *machine, const void *input, void *result)
{
    const struct init *init = input;
    const struct member_file *member = &init->setup.member;
    const struct site_node *node = &member->node;
    json_t *status;
    size_t count, awaited;
    int code = cli_running_wait_ready(machine, &status);

    (void)result;
    if (code != CLI_OK)
        return code;
    count = json_array_size(json_object_get(json_object_get(status, "site"), "nodes"));
    awaited = cli_running_count_awaited(status);
    printf(
        "Node %" PRIu64 " of %s is serving at %s, with TLS and authentication. Open TCP ports %u, "
        "%u and %u.\nKeep a copy of %s/" KEYRING_FOLDER "/site.key: backups do not contain it.\n",
        node->id, member->name, node->host, node->native_port, node->http_port, node->peer_port,
        machine->settings.data_dir);
    explain_web_ui(member, cli_machine_sudo(machine));
    if (awaited > 0)
        cli_running_print_awaited(status);
    json_decref(status);
    if (init->nodes > count || awaited > 0)
        return invite_nodes(machine, (uint32_t)(max_u64(init->nodes, count) - count + awaited));
    if (count == 1)
        printf("This node has the only copy of the data. To add nodes, run %smillrace cluster "
               "invite.\n",
               cli_machine_sudo(machine));
    return init->nodes != 0 ? cancel_earlier(machine) : CLI_OK;
}

static int run(struct init *init, const struct cli_machine_options *options,
               const struct cli_option *table)
{
    const struct cli_uses uses = {"init", table, rows};
    struct cli_setup *setup = &init->setup;
    int code = cli_setup_open(setup, "init", options);

    init->sets_aside = options->set_aside || setup->directory.is_half_aside;
    if (code == CLI_OK)
        code = cli_uses_check(&uses, has_founded(init) ? REPEAT : FOUND, "a repeat", init);
    if (code == CLI_OK)
        code = has_founded(init) ? resume(init) : found(init);
    if (code == CLI_OK)
        code = cli_setup_activate(setup);
    if (setup->is_serving)
        code = cli_machine_run(&setup->machine, announce, init, NULL, 0);
    return code;
}

int cli_init(int argc, char **argv)
{
    static struct init init; /* It is large. */
    struct cli_machine_options machine = {.timeout_ms = CLI_MACHINE_TIMEOUT_MS};
    const struct cli_option options[] = {
        CLI_MACHINE_OPTIONS(&machine),
        {"name", .text = &init.name},
        {"nodes", .number = &init.nodes, .min = 1, .max = SITE_NODES_MAX},
        {"shards", .number = &init.shards, .min = 1, .max = SITE_GROUPS_MAX - 1},
        {"site-key", .text = &init.site_key_path},
        {"yes", .flag = &init.yes},
        {"force", .flag = &init.force},
        {0},
    };
    int code = cli_option_parse("init", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (argc > 0)
        return cli_usage("init", "unexpected argument %s; the site's name follows --name", argv[0]);
    if (init.name != NULL && (init.name[0] == '\0' || strlen(init.name) >= SITE_HOST_MAX ||
                              !invitation_is_name(init.name)))
        return cli_usage("init", "--name expects at most %d letters, digits, '-', '_' and '.'",
                         SITE_HOST_MAX - 1);
    code = cli_changes_begin("init");
    if (code == CLI_OK)
        code = cli_changes_end(run(&init, &machine, options));
    explicit_bzero(&init.site_key, sizeof init.site_key);
    return code;
}
