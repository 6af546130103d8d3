/*
 * cli_main.c - the `millrace` program: finds the command and runs it.
 */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/common/cli.h"
#include "client/cli/data/cli_data.h"
#include "client/cli/offline/cli_offline.h"
#include "client/cli/read/cell.h"
#include "client/cli/rewrite/cli_rewrite.h"
#include "client/cli/setup/cli_machine.h"
#include "client/cli/setup/cli_setup_commands.h"
#include "client/cli/site/cli_site_commands.h"
#include "client/cli/sql/cli_sql.h"
#include "storage/base/first_process.h"
#include "storage/base/huge.h"

static const struct {
    const char *name; /* NULL for a heading in the help. */
    int (*run)(int argc, char **argv);
    const char *summary;
} commands[] = {
    {.summary = "Set up a site"},
    {"local", cli_local, "run a site on this machine for evaluation and testing"},
    {"init", cli_init, "make this machine the first node of a site"},
    {"join", cli_join, "join a site with the token of an invitation"},
    {.summary = "Write and read data"},
    {"write", cli_write, "write line protocol from files or standard input"},
    {"import", cli_import, "import CSV, JSON or an export"},
    {"collect", cli_collect, "collect and store system metrics of this machine"},
    {"query", cli_query, "query or plot rows, aggregates and latest values"},
    {"sql", cli_sql, "query with SQL in psql, or serve BI tools through PostgreSQL"},
    {"tail", cli_tail, "print rows as they are written, and resume from a saved position"},
    {"export", cli_reader_export, "export a database as line protocol, CSV or JSON"},
    {"db", cli_db, "create, alter, drop and list databases, and set their retention"},
    {"delete", cli_delete, "delete rows from a table"},
    {"rewrite", cli_rewrite, "change the tags, names or units of stored rows"},
    {.summary = "Operate a site"},
    {"status", cli_status, "show the nodes, shards and problems of a site"},
    {"acknowledge", cli_acknowledge, "mark a loss or another problem as known"},
    {"cluster", cli_cluster, "add and remove nodes, check fault tolerance, finalize an upgrade"},
    {"node", cli_node, "manage one node: status, wait, drain, undrain, recover"},
    {"config", cli_config, "store settings, rule files, dashboards and secrets for all nodes"},
    {"mqtt", cli_mqtt, "try MQTT rules, or show brokers and rejections"},
    {"uplink", cli_uplink, "show, verify, rewind and remove the uplinks to a center"},
    {"fleet", cli_fleet, "list the sites that send to this one, with their lag and problems"},
    {"webhook", cli_webhook, "send a test alert to a webhook, or dismiss its lost notifications"},
    {"monitor", cli_monitor, "make a site store its own metrics, and alert on them"},
    {.summary = "Control access"},
    {"role", cli_role, "manage clients, their permissions and their rate limits"},
    {"token", cli_token, "create, list and revoke authentication tokens"},
    {"ca", cli_ca, "show or rotate the CA of a managed site"},
    {.summary = "Check, back up and repair"},
    {"doctor", cli_doctor, "check this machine and the health of its site"},
    {"scrub", cli_scrub, "verify and repair the files of all nodes now"},
    {"fsck", cli_fsck, "verify a stopped node's data directory"},
    {"segment", cli_segment, "inspect segment files: info, cat, verify, salvage, discard"},
    {"backup", cli_backup, "back up the data directory of a running or stopped node"},
    {"restore", cli_restore, "restore a backup to the nodes of a new site"},
};

static void help(FILE *out)
{
    fprintf(out, "millrace %s: command-line client for the Millrace time-series database\n",
            millrace_version());
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (commands[i].name == NULL)
            fprintf(out, "\n%s\n", commands[i].summary);
        else
            fprintf(out, "  millrace %-11s  %s\n", commands[i].name, commands[i].summary);
    }
    fputs("\n"
          "  millrace COMMAND --help   show the options and examples of a command\n"
          "  millrace --version\n"
          "\n"
          "Examples\n"
          "  millrace local up --nodes 3 --dir /tmp/site\n"
          "  echo 'cpu,host=a usage_user=1.5' | millrace write -\n"
          "  millrace query --table cpu --from -15m --agg mean --every 1m --format plot\n"
          "\n" CLI_EXIT_HELP,
          out);
}

/* cli_option_take_login() accepts the login options for every command. */
static int check_login(const char *command)
{
    static const char names[] = CLI_LOGIN_NAMES;
    struct slice name = {command, strlen(command)};

    if (cell_among(name, "local "))
        return cli_option_forbid(command, names, "a local site has neither TLS nor authentication");
    if (cell_among(name, "init "))
        return cli_option_forbid(command, names, "this command uses the admin socket");
    if (cell_among(name, "join "))
        return cli_option_forbid(command, names,
                                 "the invitation identifies the site and this machine");
    if (cell_among(name, "fsck restore "))
        return cli_option_forbid(command, names, "this command does not connect to a node");
    return CLI_OK;
}

/* Run the command argv[0] with its own arguments. -1: there is no such command. */
static int run(int argc, char **argv)
{
    static char name[32];
    int code;

    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (commands[i].name != NULL && strcmp(argv[0], commands[i].name) == 0) {
            /* getopt begins its messages with this name. */
            snprintf(name, sizeof name, "millrace %s", commands[i].name);
            argv[0] = name;
            code = cli_option_take_login(commands[i].name, &argc, argv);
            if (code == CLI_OK)
                code = check_login(commands[i].name);
            return cli_end(commands[i].name, code != CLI_OK ? code : commands[i].run(argc, argv));
        }
    }
    return -1;
}

/* A socket or file would otherwise get the number of a closed standard stream, and its output. The
 * substitute is open in the wrong direction, so that using the stream still fails. */
static void reserve_standard_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0)
            (void)open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
    }
}

static void (*suspend_huge_pages)(void) HUGE_AT_START = huge_suspend;

int main(int argc, char **argv)
{
    static char wants_help[] = "--help";
    int code;

    reserve_standard_streams();
    first_process_take_signals();
    cli_machine_prefer_own_node();
    if (argc < 2) {
        help(stderr);
        return CLI_USAGE;
    }
    if (strcmp(argv[1], "help") == 0 && argc > 2) { /* As in "millrace help query". */
        char *swapped[] = {argv[2], wants_help, NULL};

        code = run(2, swapped);
    } else if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0 ||
               strcmp(argv[1], "help") == 0) {
        help(stdout);
        return CLI_OK;
    } else if (strcmp(argv[1], "--version") == 0) {
        printf("millrace %s\n", millrace_version());
        return CLI_OK;
    } else {
        code = run(argc - 1, argv + 1);
    }
    if (code >= 0)
        return code;
    fprintf(stderr, "millrace: unknown command \"%s\"; see millrace --help\n",
            argv[strcmp(argv[1], "help") == 0 ? 2 : 1]);
    return CLI_USAGE;
}
