/*
 * cli_tail.c - `millrace tail`: prints a change feed (millrace_changes.h).
 *
 * A position is saved only after the rows before it have been written out, and synced if the
 * output is a file.
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/common/cli_select.h"
#include "client/cli/data/cli_data.h"
#include "client/cli/data/cli_influxql.h"
#include "client/cli/output/cli_print.h"
#include "client/cli/output/cli_rows.h"
#include "client/millrace_changes.h"
#include "storage/base/clk.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace tail [options]                print rows as they are written\n"
    "millrace tail --list [--json]          list the saved positions of a database\n"
    "millrace tail --drop NAME              remove a saved position\n"
    "\n" CLI_CONNECT_HELP
    "  --table NAME            only this table (default: all; csv requires a single table)\n"
    "  --where TAG=VALUE[,...] only series with these tags, as in millrace query\n"
    "  --name NAME             save the position in the site under this name, and resume from it\n"
    "  --all                   begin with the rows that are already stored (default: new rows\n"
    "                          only); a saved position takes precedence\n"
    "  --once                  exit after catching up\n"
    "  --format NAME           lp (line protocol), csv or jsonl, as in millrace export\n"
    "                          (default: lp)\n"
    "  --raw                   csv: do not escape text that a spreadsheet would run as a formula\n"
    "  --every DURATION        how often to check for new rows (default: 100ms)\n"
    "\n"
    "Every value is printed at least once, in its last version, including late rows and\n"
    "overwrites. Deletes are not printed. Rows of different series are in no particular order.\n"
    "While the site is unavailable, the command keeps retrying, unless --once is given.\n"
    "\n"
    "Examples\n"
    "  millrace tail --db plant --table pump --where line=3\n"
    "  millrace tail --db plant --name archive --all --once --format jsonl >> plant.jsonl\n"
    "\n" CLI_EXIT_HELP;

enum { COMMIT_EVERY_MS = 1000, RETRY_MS = 1000, SLEEP_MS_MAX = 100, TABLE_CHECK_MS = 5000 };

struct tail {
    struct cli_select select;
    const char *name, *drop;
    bool all, once, list, json;
    int64_t every_ns;

    struct millrace *m;
    struct millrace_feed *feed;
    struct cli_row_printer printer;
    struct cli_rows parts;
    uint64_t committed_ns;
    bool unsynced;  /* Rows were printed since the output was last synced. */
    bool no_memory; /* Printing failed for another reason than the output. */
    bool retrying;  /* The last call failed, and that was reported. */
    bool skipped;   /* Line protocol could not represent something, and that was reported. */
    bool lost;      /* Unread rows were removed, and that was reported. */
    uint32_t interruptions; /* Those of the feed that were reported. */
};

static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    (void)number;
    stopping = 1;
}

/* ---- Following ----------------------------------------------------------------------------- */

static int print_part(void *ctx, const char *table, const struct millrace_result *part)
{
    struct tail *tail = ctx;
    const char *database = tail->select.connect.database;

    tail->no_memory =
        !cli_rows_print(&tail->parts, &tail->printer, database ? database : "default", table, part);
    tail->unsynced = true;
    if (!tail->skipped && tail->printer.unsaid_rows + tail->printer.unsaid_values > 0) {
        tail->skipped = true;
        cli_error("tail", 0,
                  "skipping what line protocol cannot represent (NaN, infinities, names with "
                  "control characters); use --format jsonl");
    }
    return tail->no_memory || ferror(stdout);
}

static int flush_output(struct tail *tail, bool syncs)
{
    struct stat status;
    bool failed = fflush(stdout) != 0 || ferror(stdout);

    if (!failed && syncs && tail->unsynced) {
        failed = fstat(STDOUT_FILENO, &status) == 0 && S_ISREG(status.st_mode) &&
                 fdatasync(STDOUT_FILENO) != 0;
        tail->unsynced = false;
    }
    if (failed)
        return cli_error("tail", CLI_FAILED, "standard output cannot be written: %s",
                         strerror(errno));
    if (tail->no_memory)
        return cli_error("tail", CLI_FAILED, "out of memory, or more than %d tag keys",
                         CLI_ROW_TAGS_MAX);
    return CLI_OK;
}

static bool is_temporary(enum millrace_code code)
{
    return code == MILLRACE_UNAVAILABLE || code == MILLRACE_TIMEOUT || code == MILLRACE_BUSY ||
           code == MILLRACE_NOT_LEADER;
}

static void pause_for(int64_t wait_ns)
{
    for (int64_t left_ms = wait_ns / NS_PER_MS; left_ms > 0 && !stopping; left_ms -= SLEEP_MS_MAX)
        cli_sleep_ms((uint32_t)(left_ms < SLEEP_MS_MAX ? left_ms : SLEEP_MS_MAX));
}

/* The site cannot tell a first run from one whose position has gone, so the user has to. */
static void report_new_position(const struct tail *tail)
{
    const struct millrace_feed_state *state = millrace_changes_state(tail->feed);

    if (state->is_new && state->skipped_values == 0)
        cli_error("tail", 0, "position \"%s\" is new, and skips no stored rows", tail->name);
    else if (state->is_new)
        cli_error("tail", 0,
                  "position \"%s\" is new, and skips about %s; if it existed before, it was "
                  "dropped, alone or with its "
                  "database: to get those values, --drop it and start again with --all",
                  tail->name, plural(state->skipped_values, "stored value").text);
}

/* The table may be yet to come, or be misspelled. A query then warns, and names a similar one. If
 * that query fails, the feed may still work, and reports its own errors. */
static void report_unknown_table(const struct tail *tail)
{
    const struct millrace_query options = {.timeout_ms = TABLE_CHECK_MS};
    char statement[CLI_INFLUXQL_NAME_SIZE + 64];

    (void)snprintf(statement, sizeof statement, "SELECT row() FROM %s ORDER BY time DESC LIMIT 1",
                   cli_influxql_name(tail->select.table).text);
    cli_influxql_warnings("tail", tail->m, statement, &options);
}

static void report_loss(struct tail *tail)
{
    if (tail->lost || !millrace_changes_state(tail->feed)->lost)
        return;
    tail->lost = true;
    cli_error("tail", 0, "rows were removed before position \"%s\" had passed them", tail->name);
}

/* A named position is stored with the rows, so it misses none. */
static void report_interruption(struct tail *tail)
{
    uint32_t interruptions = millrace_changes_state(tail->feed)->interruptions;

    if (tail->name == NULL && interruptions != tail->interruptions)
        cli_error("tail", 0,
                  "all connections to the site were interrupted; if its disks were rolled back "
                  "meanwhile, rows may be missing: use --name to rule that out");
    tail->interruptions = interruptions;
}

/* Print the next rows, and save the position if that is due. */
static int step(struct tail *tail, bool *ret_last)
{
    bool last = stopping;
    enum millrace_code got = last ? MILLRACE_END : millrace_changes(tail->feed, print_part, tail);
    bool caught_up = got == MILLRACE_END, commits;
    int code;

    last |= caught_up && tail->once;
    got = caught_up ? MILLRACE_OK : got;
    commits = got == MILLRACE_OK && tail->name != NULL &&
              (last || clk_now_ns() - tail->committed_ns >= COMMIT_EVERY_MS * NS_PER_MS);
    code = flush_output(tail, commits);
    if (code != CLI_OK)
        return code;
    if (commits) {
        got = millrace_changes_commit(tail->feed);
        tail->committed_ns = clk_now_ns();
    }
    report_loss(tail);
    if (got != MILLRACE_OK && (last || tail->once || !is_temporary(got)))
        return cli_failed("tail", tail->m, got);
    report_interruption(tail);
    if (got != MILLRACE_OK && !tail->retrying)
        cli_error("tail", 0, "%s; retrying", millrace_last_error(tail->m));
    tail->retrying = got != MILLRACE_OK;
    if (!last && (caught_up || tail->retrying))
        pause_for(tail->retrying ? RETRY_MS * NS_PER_MS : tail->every_ns);
    *ret_last = last;
    return CLI_OK;
}

static int follow(struct tail *tail)
{
    /* A second signal ends the process at once. */
    struct sigaction action = {.sa_handler = on_signal,
                               .sa_flags = (int)(SA_RESTART | SA_RESETHAND)};
    struct millrace_feed_options options = {.size = sizeof options,
                                            .name = tail->name,
                                            .table = tail->select.table,
                                            .where = tail->select.where,
                                            .where_count = tail->select.conditions.count,
                                            .from_now = !tail->all};
    enum millrace_code got = millrace_changes_open(tail->m, &options, &tail->feed);
    bool last = false;
    int code = CLI_OK;

    if (got != MILLRACE_OK)
        return cli_failed("tail", tail->m, got);
    report_new_position(tail);
    if (tail->select.table != NULL)
        report_unknown_table(tail);
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    tail->printer.out = stdout;
    cli_rows_buffer(stdout);
    tail->printer.cleans = isatty(STDOUT_FILENO);
    tail->committed_ns = clk_now_ns();
    while (code == CLI_OK && !last)
        code = step(tail, &last);
    if (code == CLI_OK && tail->skipped)
        code = cli_error("tail", CLI_FAILED, "%s and %s were skipped",
                         plural(tail->printer.unsaid_rows, "row").text,
                         plural(tail->printer.unsaid_values, "value").text);
    if (code == CLI_OK && tail->lost)
        code = cli_error("tail", CLI_FAILED,
                         "the output may lack the rows that were removed; the position is saved, "
                         "so the next run continues. To prevent this, read more often, or keep "
                         "rows for longer");
    millrace_changes_close(tail->feed);
    cli_rows_fini(&tail->parts);
    cli_row_fini(&tail->printer);
    return code;
}

/* ---- Positions ----------------------------------------------------------------------------- */

static void print_position(const struct millrace_position *position, bool json, bool first)
{
    double lag_seconds = (double)position->lag_ms / 1000;

    if (json) {
        printf("%s\n{\"name\":", first ? "" : ",");
        cli_print_json_string(stdout, position->name, strlen(position->name));
        printf(",\"backlog_rows\":%" PRIu64 ",\"lag_seconds\":%.3f,\"lost\":%s}",
               position->backlog_rows, lag_seconds, position->lost ? "true" : "false");
        return;
    }
    printf("%-24s  %12" PRIu64 "  %9.0fs%s\n", position->name, position->backlog_rows, lag_seconds,
           position->lost ? "  retention has removed unread rows" : "");
}

static int list(const struct tail *tail)
{
    struct millrace_position *positions;
    size_t count;
    enum millrace_code got = millrace_changes_list(tail->m, &positions, &count);

    if (got != MILLRACE_OK)
        return cli_failed("tail", tail->m, got);
    if (tail->json)
        fputs("[", stdout);
    else
        printf("%-24s  %12s  %10s\n", "NAME", "BACKLOG ROWS", "LAG");
    for (size_t i = 0; i < count; i++)
        print_position(&positions[i], tail->json, i == 0);
    fputs(tail->json ? "\n]\n" : "", stdout);
    free(positions);
    return CLI_OK;
}

static int drop(const struct tail *tail)
{
    enum millrace_code got = millrace_changes_drop(tail->m, tail->drop);

    return got == MILLRACE_OK ? CLI_OK : cli_failed("tail", tail->m, got);
}

/* ---- Options ------------------------------------------------------------------------------- */

static int check(struct tail *tail)
{
    const char *following = cli_option_given("table where name all once format raw every ");

    if (tail->list && tail->drop != NULL)
        return cli_usage("tail", "--list and --drop cannot be combined");
    if ((tail->list || tail->drop != NULL) && following != NULL)
        return cli_usage("tail", "--%s cannot be combined with --%s", following,
                         tail->list ? "list" : "drop");
    if (tail->json && !tail->list)
        return cli_usage("tail", "--json requires --list; for rows, use --format jsonl");
    if (tail->printer.format == CLI_ROW_CSV && tail->select.table == NULL)
        return cli_usage("tail", "csv can hold only one table: choose it with --table");
    if (tail->printer.verbatim && tail->printer.format != CLI_ROW_CSV)
        return cli_usage("tail", "--raw applies only to --format csv");
    if (tail->once && !tail->all && tail->name == NULL)
        return cli_usage("tail", "--once requires --name or --all: it would print nothing");
    return cli_select_conditions(&tail->select, true);
}

int cli_tail(int argc, char **argv)
{
    static struct tail tail;
    const struct cli_option options[] = {
        CLI_CONNECT_OPTIONS(&tail.select.connect),
        {"table", .text = &tail.select.table},
        {"where", .parse = cli_select_where, .repeats = true, .ctx = &tail.select},
        {"name", .text = &tail.name},
        {"all", .flag = &tail.all},
        {"once", .flag = &tail.once},
        {"format", .parse = cli_rows_parse_format, .ctx = &tail.printer.format},
        {"raw", .flag = &tail.printer.verbatim},
        {"every", .duration_ns = &tail.every_ns, .min = 10 * NS_PER_MS,
         .complaint = "expected a duration of at least 10ms, such as 1s"},
        {"list", .flag = &tail.list},
        {"json", .flag = &tail.json},
        {"drop", .text = &tail.drop},
        {0},
    };
    int code;

    tail.every_ns = 100 * NS_PER_MS;
    cli_select_init(&tail.select, "tail");
    code = cli_option_parse("tail", usage, options, &argc, &argv);
    if (code == CLI_OK && argc > 0)
        code = cli_usage("tail", "unexpected argument \"%s\"", argv[0]);
    if (code == CLI_OK)
        code = check(&tail);
    if (code == CLI_OK)
        code = cli_open("tail", &tail.select.connect, &tail.m);
    if (code != CLI_OK)
        return code;
    if (tail.drop != NULL)
        cli_limit_outage(tail.m);
    code = tail.list ? list(&tail) : tail.drop != NULL ? drop(&tail) : follow(&tail);
    millrace_close(tail.m);
    return code;
}
