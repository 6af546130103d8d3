#include "client/cli/sql/cli_sql.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/read/cell.h"
#include "client/lib/login.h"

#define PYTHON "/usr/bin/python3"
#define SOCKET "/run/millrace/admin.sock"

static const char usage[] =
    "millrace sql [options] [-- PSQL_OPTIONS]   query a database with psql\n"
    "millrace sql serve [options]               serve a database to BI tools (as root)\n"
    "millrace sql refresh                       add new tables and fields to all that is served\n"
    "millrace sql stop                          stop serving, and erase nothing\n"
    "\n" CLI_CONNECT_HELP
    "  -c, --command SQL       run this instead of showing a prompt; may be repeated\n"
    "  -f, --file FILE         run this file; may be repeated\n"
    "  --dir DIR               folder of the private PostgreSQL server, with your own tables\n"
    "                          (default: ~/.local/state/millrace/sql; root: "
    "/var/lib/millrace-sql)\n"
    "  --listen ADDRESS        serve: listen on this address (default: as before, or localhost)\n"
    "  --port PORT             serve: listen on this port (default: as before, or a free one)\n"
    "\n"
    "The command needs the package postgresql-NN-millrace. If no node is named, it uses\n" SOCKET
    " where it may open that. Once psql runs, the exit code is psql's.\n"
    "\n"
    "serve needs an admin of the site, to create a reader whose token the server keeps. It prints\n"
    "the settings for a BI tool, and is safe to repeat.\n"
    "\n"
    "Examples\n"
    "  millrace sql --db plant\n"
    "  millrace sql --db plant -c 'SELECT device, avg(temp) FROM sensor GROUP BY 1' -- --csv\n"
    "  sudo millrace sql serve --db plant --listen 10.0.0.1\n"
    "\n" CLI_EXIT_HELP;

enum { PSQL_WORDS_MAX = 1024, OWN_WORDS_MAX = 16 };

struct request {
    struct millrace_options connect;
    const char *action, *dir, *listen;
    uint64_t port;                    /* 0: it was not given. */
    const char *psql[PSQL_WORDS_MAX]; /* The arguments of psql, in the order given. */
    size_t psql_count;
};

/* ---- Options ------------------------------------------------------------------------------- */

static int add_psql(struct request *request, const char *word)
{
    if (request->psql_count == PSQL_WORDS_MAX)
        return cli_usage("sql", "more than %d arguments for psql; use -f FILE", PSQL_WORDS_MAX);
    request->psql[request->psql_count++] = word;
    return CLI_OK;
}

static int pass_to_psql(const struct cli_option *option, char *value)
{
    int code = add_psql(option->ctx, strcmp(option->name, "file") == 0 ? "-f" : "-c");

    return code != CLI_OK ? code : add_psql(option->ctx, value);
}

/* The shared parser knows only long options. Returns the number of arguments before "--". */
static int expand_short_options(int argc, char **argv)
{
    static char command[] = "--command", file[] = "--file";
    int at = 1;

    for (; at < argc && strcmp(argv[at], "--") != 0; at++) {
        if (strcmp(argv[at], "-c") == 0)
            argv[at] = command;
        else if (strcmp(argv[at], "-f") == 0)
            argv[at] = file;
    }
    return at;
}

static int take_action(struct request *request, int count, char **operands)
{
    if (count > 1 ||
        (count == 1 && !cell_among(slice_from_text(operands[0]), "serve refresh stop ")))
        return cli_usage("sql", "expected serve, refresh or stop; a statement needs -c");
    request->action = count == 1 ? operands[0] : "psql";
    if (count == 1 && (request->psql_count > 0 || request->dir != NULL))
        return cli_usage("sql", "%s takes neither --dir nor options for psql", request->action);
    if (strcmp(request->action, "serve") == 0)
        return CLI_OK;
    if (cli_option_given("listen port ") != NULL)
        return cli_usage("sql", "--listen and --port belong to millrace sql serve");
    if (count == 1 && cli_option_given("db node ") != NULL)
        return cli_usage("sql", "%s applies to all served databases, so it takes no --db or --node",
                         request->action);
    return CLI_OK;
}

static int parse(struct request *request, int argc, char **argv)
{
    const struct cli_option options[] = {
        CLI_CONNECT_OPTIONS(&request->connect),
        {"command", .parse = pass_to_psql, .repeats = true, .ctx = request},
        {"file", .parse = pass_to_psql, .repeats = true, .ctx = request},
        {"dir", .text = &request->dir},
        {"listen", .text = &request->listen},
        {"port", .number = &request->port, .min = 1024, .max = 65535},
        {0},
    };
    const int own_count = expand_short_options(argc, argv);
    int count = own_count;
    char **operands = argv;
    int code = cli_option_parse("sql", usage, options, &count, &operands);

    for (int i = own_count + 1; code == CLI_OK && i < argc; i++)
        code = add_psql(request, argv[i]);
    return code != CLI_OK ? code : take_action(request, count, operands);
}

/* ---- Handing over -------------------------------------------------------------------------- */

/* Set every variable, so that an empty one means that there is no such value. */
static int export_connection(const struct millrace_options *connect)
{
    static const char *const variables[LOGIN_NAMES] = {
        [LOGIN_NODE] = "MILLRACE_NODE",         [LOGIN_TLS_CA] = "MILLRACE_TLS_CA",
        [LOGIN_TLS_CERT] = "MILLRACE_TLS_CERT", [LOGIN_TLS_KEY] = "MILLRACE_TLS_KEY",
        [LOGIN_TOKEN] = "MILLRACE_TOKEN",
    };
    struct login login;
    bool is_set = true;

    if (login_init_at(&login, NULL, connect->nodes) != ERR_OK)
        return cli_error("sql", CLI_USAGE, "%s", err_detail());
    if (login.values[LOGIN_NODE] == NULL)
        login.values[LOGIN_NODE] = access(SOCKET, W_OK) == 0 ? SOCKET : "127.0.0.1:7400";
    for (size_t i = 0; is_set && i < LOGIN_NAMES; i++)
        is_set = setenv(variables[i], login.values[i] != NULL ? login.values[i] : "", 1) == 0;
    login_fini(&login);
    return is_set ? CLI_OK : cli_error("sql", CLI_FAILED, "out of memory");
}

/* __main__.py names these arguments. */
static int execute(const struct request *request)
{
    char self[PATH_MAX], folder[PATH_MAX + 32], port[24], timeout_ms[24];
    const char *words[OWN_WORDS_MAX + PSQL_WORDS_MAX] = {
        PYTHON,
        "-IB",
        folder,
        self,
        request->action,
        request->connect.database != NULL ? request->connect.database : "default",
        timeout_ms,
        request->dir != NULL ? request->dir : "",
        request->listen != NULL ? request->listen : "",
        port,
    };
    size_t count = 0;

    if (realpath("/proc/self/exe", self) == NULL)
        return cli_error("sql", CLI_FAILED, "/proc/self/exe: %s", strerror(errno));
    (void)snprintf(folder, sizeof folder, "%.*s/../share/millrace/sql",
                   (int)(strrchr(self, '/') - self), self);
    if (access(folder, R_OK | X_OK) != 0)
        return cli_error("sql", CLI_FAILED, "%s: %s; install the whole package millrace", folder,
                         strerror(errno));
    (void)snprintf(port, sizeof port, "%u", (unsigned)request->port);
    (void)snprintf(timeout_ms, sizeof timeout_ms, "%u", (unsigned)request->connect.timeout_ms);
    while (words[count] != NULL)
        count++;
    memcpy(&words[count], request->psql, request->psql_count * sizeof *words);
    (void)execv(PYTHON, (char *const *)(void *)words);
    return cli_error("sql", CLI_FAILED,
                     PYTHON ": %s; install python3 and postgresql-NN-millrace, where NN is 15 on "
                            "Debian 12, 16 on Ubuntu 24.04 and 17 on Debian 13",
                     strerror(errno));
}

int cli_sql(int argc, char **argv)
{
    struct request request = {0};
    int code = parse(&request, argc, argv);

    if (code == CLI_OK)
        code = export_connection(&request.connect);
    return code != CLI_OK ? code : execute(&request);
}
