/*
 * cli_write.c - `millrace write`: line protocol from files or a pipe.
 */
#include "client/cli/common/cli.h"
#include "client/cli/data/cli_data.h"
#include "client/cli/data/cli_store.h"

static const char usage[] =
    "millrace write [options] [FILE|-]...   write line protocol (default: from standard input)\n"
    "\n" CLI_CONNECT_HELP "  --precision UNIT        unit of the timestamps: ns, us, ms, s, m, h "
    "(default: ns)\n" CLI_STORE_ENCODING_HELP
    "  --timeout DURATION      fail after this long without a response (default: 30s)\n"
    "  --json                  print the summary as JSON on standard output\n"
    "\n"
    "Each line is TABLE[,TAG=VALUE...] FIELD=VALUE[,FIELD=VALUE...] [TIME]. A line without a\n"
    "timestamp gets the current time, and replaces no other line. Without --precision, a\n"
    "timestamp that is plainly in another unit is invalid. Input may be compressed with gzip.\n"
    "When the command returns, all stored rows are on disk on a quorum of replicas. Invalid lines\n"
    "are reported and skipped, the others are stored, and the exit code is 1.\n"
    "\n"
    "Examples\n"
    "  echo 'cpu,host=a usage_user=1.5,usage_system=0.3' | millrace write\n"
    "  millrace write --db plant --precision s readings.lp\n"
    "\n" CLI_EXIT_HELP;

int cli_write(int argc, char **argv)
{
    struct cli_store_options store = {
        .command = "write", .connect = {.timeout_ms = 30000}, .format = CLI_ROW_LINE};
    const struct cli_option options[] = {CLI_STORE_OPTIONS(&store), {0}};
    int code = cli_option_parse("write", usage, options, &argc, &argv);

    return code == CLI_OK ? cli_store(&store, argv, argc) : code;
}
