/*
 * cli_segment.c - `millrace segment`: look into segment files, without a node.
 */
#include "client/cli/offline/cli_segment.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/offline/cli_damage.h"
#include "client/cli/offline/cli_offline.h"
#include "client/cli/output/cli_rows.h"
#include "storage/base/clk.h"
#include "storage/disk/dry_disk.h"
#include "storage/text/plural.h"
#include "storage/text/zone.h"
#include "storage/verify/segment_check.h"

static const char usage[] =
    "millrace segment COMMAND [options] FILE...   inspect segment files without a running node\n"
    "\n"
    "  info      show tables, fields, row counts, time range, and bytes per column and per value\n"
    "  cat       print the rows\n"
    "  verify    verify all checksums, the hash, the index and the order of rows\n"
    "  salvage   print the intact rows of a corrupt segment as line protocol, and report what was\n"
    "            skipped on standard error\n"
    "  discard   give up a corrupt segment and its rows, on the stopped node that has the only\n"
    "            replica of its shard; it reports what is lost, and keeps the file in discarded/\n"
    "\n"
    "  --json            info, verify: print JSON\n"
    "  --catalog DIR     read series names from this shard directory (default: the file's own);\n"
    "                    without a catalog, rows show series=N\n"
    "  --format NAME     cat, salvage: lp (line protocol, the default), jsonl; cat: csv\n"
    "  --raw             cat, csv: do not escape text that a spreadsheet would run as a formula\n"
    "  --db NAME         cat, salvage: only this database\n"
    "  --table NAME      cat, salvage: only this table; required for csv if there are several\n"
    "  --from TIME       cat, salvage: start of the time range, inclusive\n"
    "  --to TIME         cat, salvage: end of the time range, exclusive\n"
    "  --zone ZONE       time zone of the range: Europe/Berlin, +01:00, local (default: UTC)\n"
    "  --limit ROWS      cat, salvage: print at most this many rows\n"
    "  --out FILE        cat, salvage: write to this new file instead of standard output\n"
    "  --yes             discard: do not ask for confirmation on a terminal\n"
    "  --node HOST:PORT  discard: another node of the site (default: those in the site map); all\n"
    "                    others must be running, to confirm that they have no "
    "replica\n" CLI_LOGIN_HELP "\n"
    "Except by discard, files are only read, so they may belong to a running node. A segment "
    "holds\n"
    "only part of a shard: newer segments may have different values for the same rows.\n"
    "\n"
    "Examples\n"
    "  millrace segment info data/shard-0/*.mrs\n"
    "  millrace segment verify data/shard-*/*.mrs\n"
    "  millrace segment cat --table cpu --from 2026-01-31 --format csv data/shard-0/00000001.mrs\n"
    "  millrace segment salvage --db plant data/shard-0/00000007.mrs | millrace write --db plant\n"
    "\n"
    "Exit codes: 0 success, 1 corruption or failure, 2 usage error\n";

static const char advice[] =
    "What to do: keep the file. A running node repairs it from another replica. If there is none,\n"
    "`millrace segment salvage` prints the intact rows, and `millrace segment discard` gives up\n"
    "the file; see docs/operate/repair.md.\n";

/* ---- verify -------------------------------------------------------------------------------- */

static int verify_file(const struct cli_segment_options *options, const char *path,
                       struct cli_damage *printer)
{
    struct segment *segment = NULL;
    uint64_t before = printer->sink.count;
    uint32_t shard;
    enum err err = segment_open_alone(options->disk, path, false, &shard, &segment);

    if (err == ERR_NOT_FOUND || err == ERR_NO_MEMORY)
        return cli_error(options->command, CLI_FAILED, "%s: %s", err_name(err), err_detail());
    if (err != ERR_OK)
        damage_report_error(&printer->sink, path);
    else
        err = segment_check(segment, NULL, false, &printer->sink);
    if (segment != NULL && err == ERR_OK && printer->sink.count == before && !options->json)
        printf("%s: good: segment %" PRIu64 " of shard %" PRIu32 ", %s, %s, hash %016" PRIx64 "\n",
               path, segment_info(segment)->number, shard,
               plural(segment_info(segment)->rows, "row").text,
               plural(segment_info(segment)->points, "value").text, segment_info(segment)->hash);
    segment_unref(segment);
    if (err == ERR_NO_MEMORY)
        return cli_error(options->command, CLI_FAILED, "%s", err_detail());
    return printer->sink.count == before ? CLI_OK : CLI_FAILED;
}

static int verify(const struct cli_segment_options *options, char **paths, int count)
{
    struct cli_damage printer;
    int code = CLI_OK;

    cli_damage_init(&printer, stdout, options->json);
    if (options->json)
        fputs("{\"faults\": [", stdout);
    for (int i = 0; i < count; i++)
        if (verify_file(options, paths[i], &printer) != CLI_OK)
            code = CLI_FAILED;
    if (options->json)
        printf("%s], \"files\": %d, \"good\": %s}\n", printer.sink.count > 0 ? "\n" : "", count,
               code == CLI_OK ? "true" : "false");
    else if (printer.sink.count > 0)
        fputs(advice, stderr);
    return code;
}

/* ---- info, cat, salvage -------------------------------------------------------------------- */

static int info(const struct cli_segment_options *options, char **paths, int count)
{
    int code = CLI_OK;
    bool first = true;

    fputs(options->json ? "[" : "", stdout);
    for (int i = 0; i < count; i++) {
        if (cli_segment_info(options, paths[i], first) == CLI_OK)
            first = false;
        else
            code = CLI_FAILED;
    }
    fputs(options->json ? "\n]\n" : "", stdout);
    return code;
}

static int cat(struct cli_segment_options *options, char **paths, int count)
{
    FILE *out = options->out == NULL ? stdout : fopen(options->out, "wx");
    int code = CLI_OK;

    if (out == NULL)
        return cli_error(options->command, CLI_FAILED, "cannot create %s: %s", options->out,
                         strerror(errno));
    for (int i = 0; i < count && options->limit > 0; i++) {
        int one = cli_segment_cat(options, paths[i], out);

        code = one == CLI_OK ? code : one;
        if (code == CLI_USAGE || ferror(out))
            break;
    }
    if (fflush(out) != 0 || ferror(out))
        code = cli_error(options->command, CLI_FAILED, "%s cannot be written",
                         options->out == NULL ? "standard output" : options->out);
    if (out != stdout)
        (void)fclose(out);
    return code;
}

/* ---- discard ------------------------------------------------------------------------------- */

static int discard(const struct cli_segment_options *options, char **paths, int count)
{
    if (options->database != NULL || options->table != NULL || options->from_ns != INT64_MIN ||
        options->to_ns != INT64_MAX || options->limit != UINT64_MAX || count > 1)
        return cli_usage("segment", "discard gives up all rows of exactly one FILE");
    if (cli_option_forbid("segment", "json zone format raw out ", "discard prints no rows") !=
        CLI_OK)
        return CLI_USAGE;
    return cli_segment_discard(options, paths[0]);
}

/* ---- Options ------------------------------------------------------------------------------- */

static int parse_zone(const struct cli_option *option, char *value)
{
    return zone_set(value) == ERR_OK ? CLI_OK : cli_option_refuse(option, value, err_detail());
}

static int check_options(const struct cli_segment_options *options, const char *command)
{
    if (cli_option_forbid("segment", "yes node " CLI_LOGIN_NAMES, "it is for discard") != CLI_OK)
        return CLI_USAGE;
    if (strcmp(command, "info") == 0 || strcmp(command, "verify") == 0)
        return cli_option_forbid("segment", "db table from to zone limit format raw out ",
                                 "it is for cat and salvage");
    if (options->raw && options->format != CLI_ROW_CSV)
        return cli_usage("segment", "--raw applies only to --format csv");
    return cli_option_forbid("segment", "json ", "it is for info and verify");
}

static int run(struct cli_segment_options *options, const char *command, char **paths, int count)
{
    static char name[32];

    (void)snprintf(name, sizeof name, "segment %.16s", command);
    options->command = name;
    if (count == 0)
        return cli_usage("segment", "%s requires a FILE", command);
    if (strcmp(command, "discard") == 0)
        return discard(options, paths, count);
    if (check_options(options, command) != CLI_OK)
        return CLI_USAGE;
    if (strcmp(command, "info") == 0)
        return info(options, paths, count);
    if (strcmp(command, "verify") == 0)
        return verify(options, paths, count);
    if (strcmp(command, "cat") == 0)
        return cat(options, paths, count);
    if (strcmp(command, "salvage") == 0) {
        if (options->format == CLI_ROW_CSV)
            return cli_usage("segment", "salvage prints only line protocol or --format jsonl");
        options->salvage = true;
        return cat(options, paths, count);
    }
    return cli_usage("segment", "unknown command \"%s\"", command);
}

int cli_segment(int argc, char **argv)
{
    struct dry_disk dry;
    struct cli_segment_options options = {.disk = dry_disk_init(&dry, disk_system()),
                                          .from_ns = INT64_MIN,
                                          .to_ns = INT64_MAX,
                                          .limit = UINT64_MAX};
    const char *from = NULL, *to = NULL; /* Parsed when the zone is known. */
    const struct cli_option table[] = {
        {"json", .flag = &options.json},
        {"format", .parse = cli_rows_parse_format, .ctx = &options.format},
        {"yes", .flag = &options.yes},
        {"raw", .flag = &options.raw},
        {"db", .text = &options.database},
        {"table", .text = &options.table},
        {"from", .text = &from},
        {"to", .text = &to},
        {"zone", .parse = parse_zone},
        {"limit", .number = &options.limit, .min = 1, .max = UINT64_MAX,
         .complaint = "expected a positive integer"},
        {"catalog", .text = &options.catalog},
        {"out", .text = &options.out},
        {"node", .text = &options.nodes},
        {0},
    };
    int code = cli_option_parse("segment", usage, table, &argc, &argv);

    if (code == CLI_OK && from != NULL)
        code = cli_time_option("segment", "from", from, clk_wall_ns(), &options.from_ns);
    if (code == CLI_OK && to != NULL)
        code = cli_time_option("segment", "to", to, clk_wall_ns(), &options.to_ns);
    if (code == CLI_OK && options.from_ns >= options.to_ns)
        code = cli_usage("segment", "--from must be before --to");
    if (code == CLI_OK && argc == 0)
        code = cli_usage("segment", "expected info, cat, verify, salvage or discard");
    if (code != CLI_OK)
        return code;
    return run(&options, argv[0], argv + 1, argc - 1);
}

/* ---- Opening a file -------------------------------------------------------------------------- */

/*
 * A segment's file and the catalog that names its series, for `info`, `cat`
 * and `salvage`.
 */

bool cli_segment_open(const struct cli_segment_options *options, const char *path,
                      uint32_t *ret_shard, struct segment **ret_segment)
{
    enum err err =
        segment_open_alone(options->disk, path, options->salvage, ret_shard, ret_segment);

    if (err == ERR_OK)
        return true;
    cli_error(options->command, CLI_FAILED, "%s: %s", err_name(err), err_detail());
    return false;
}

bool cli_segment_catalog(const struct cli_segment_options *options, const char *path,
                         struct catalog_folder *ret_folder)
{
    char dir[4096];
    const char *slash = strrchr(path, '/');
    enum err err;

    if (options->catalog != NULL)
        (void)snprintf(dir, sizeof dir, "%s", options->catalog);
    else if (slash == NULL)
        (void)snprintf(dir, sizeof dir, ".");
    else
        (void)snprintf(dir, sizeof dir, "%.*s", (int)(slash - path) + (slash == path), path);
    *ret_folder = (struct catalog_folder){0};
    err = catalog_folder_open(options->disk, dir, ret_folder);
    if (err != ERR_OK && (err != ERR_NOT_FOUND || options->catalog != NULL))
        cli_error(options->command, 0, "series are shown by number only: %s", err_detail());
    return err == ERR_OK;
}

void cli_segment_table_name(const struct catalog_folder *folder, uint32_t table, char *room,
                            size_t size)
{
    struct slice key = catalog_folder_table_key(folder, table);
    struct key_parts parts;

    if (key.size > 0 && key_parse(key.data, key.size, &parts) == 0)
        (void)snprintf(room, size, "%.*s/%.*s", (int)parts.database.size, parts.database.data,
                       (int)parts.table.size, parts.table.data);
    else
        (void)snprintf(room, size, "table_%" PRIu32, table);
}
