/*
 * cli_export.c - `millrace export`: the rows of a site or a backup as text, table by table.
 *
 * A FILE gets its name only when all of it is on the disk: what is cut off is not taken for whole.
 */
#include "client/cli/data/cli_export.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/common/cli_progress.h"
#include "client/cli/common/cli_select.h"
#include "client/cli/data/cli_policies.h"
#include "client/cli/data/cli_typo.h"
#include "client/cli/output/cli_file.h"
#include "client/cli/output/cli_rows.h"
#include "client/lib/client.h"
#include "client/lib/query.h"
#include "client/millrace.h"
#include "storage/base/bytes.h"
#include "storage/base/clk.h"
#include "storage/query/query.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace export [options] [FILE|-]     export a database as text that millrace import reads\n"
    "                                       (default: standard output)\n"
    "\n" CLI_CONNECT_HELP
    "  --backup DIR            read this backup instead of a site; it is not changed\n"
    "  --table NAME            only this table (default: all; csv requires a single table)\n"
    "  --where TAG=VALUE[,...] only series with these tags, as in millrace query\n"
    "  --from TIME             start of the time range, inclusive (default: unbounded)\n"
    "  --to TIME               end of the time range, exclusive (default: unbounded)\n"
    "  --zone ZONE             zone of the range: Europe/Berlin, +01:00, local (default: UTC)\n"
    "  --format NAME           lp (line protocol), csv, jsonl (default: from the file extension,\n"
    "                          also .tsv, or .json for an array; otherwise lp); .gz is compressed\n"
    "  --raw                   csv: do not escape text that a spreadsheet would run as a formula\n"
    "  --consistency NAME      leader, linearizable, any (default: leader)\n"
    "  --again DURATION        retry an unanswered request after this time, on another node if\n"
    "                          possible; the interval doubles with each retry (default: 10s)\n"
    "  --timeout DURATION      fail if no node sends rows for this long (default: 120s)\n"
    "\n"
    "An export holds one retention policy. If the database has several, or with --table if\n"
    "another than the default one has that table, name each in turn with --db DATABASE/POLICY.\n"
    "\n"
    "Rows are ordered by table, series and time. The order of the series can differ between\n"
    "sites, so sort two exports before you compare them. Every row that exists for the whole\n"
    "duration of the export appears exactly once; rows that are written, changed or deleted\n"
    "during the export may or may not appear. Memory use stays low regardless of the number of\n"
    "rows. The output is written to FILE.tmp and renamed to FILE when it is complete, replacing\n"
    "any existing file.\n"
    "\n"
    "Line protocol cannot represent NaN, infinities or names with control characters. They are\n"
    "skipped and counted, and the exit code is 1. Staleness markers become comments, which only\n"
    "millrace import and millrace write read. csv and jsonl can represent all data.\n"
    "\n"
    "TIME  now, -15m, 2026-01-31, 2026-01-31T12:00:00Z, 1700000000s, 1700000000000ms, ...\n"
    "\n"
    "Examples\n"
    "  millrace export --db plant plant.jsonl.gz\n"
    "  millrace export --table cpu --where host=a --from -1d cpu.csv\n"
    "  millrace export --backup /mnt/monday --db plant plant.jsonl.gz\n"
    "  millrace export | zstd > all.lp.zst\n"
    "\n" CLI_EXIT_HELP;

struct export
{
    struct cli_select select; /* select.table may be NULL: all tables. */
    struct millrace_query query;
    const char *path; /* NULL: standard output. */

    const char *backup; /* NULL: the rows come from a site. */
    const struct cli_export_backups *backups;

    struct millrace *m;           /* Either this is open, */
    struct cli_reader *reader;    /* or this. */
    struct continuity continuity; /* All tables must come from the same site. */
    struct cli_row_printer printer;
    struct cli_rows parts;
    uint64_t rows, started_ns;
    bool progress;  /* Show the progress on the terminal. */
    bool no_memory; /* The export ended early, because there was no memory. */
    bool has_gaps;  /* A table has failed. */
};

/* ---- A site or a backup -------------------------------------------------------------------- */

static const char *database_of(const struct export *export)
{
    return export->select.connect.database ? export->select.connect.database : "default";
}

/* For a backup, err_detail() has the reason. */
static enum millrace_code code_of(enum err err)
{
    return (enum millrace_code)err_public(err);
}

static int failed(const struct export *export, enum millrace_code code)
{
    return export->backup ? cli_error("export", CLI_FAILED, "%s: %s", export->backup, err_detail())
                          : cli_failed("export", export->m, code);
}

static int open_source(struct export *export)
{
    enum err err;

    if (!export->backup)
        return cli_open("export", &export->select.connect, &export->m);
    err = export->backups->open(export->backup, database_of(export), &export->reader);
    return err == ERR_OK ? CLI_OK : failed(export, code_of(err));
}

static int check_policies(const struct export *export)
{
    struct cli_policies policies = {.database = database_of(export), .table = export->select.table};
    struct millrace_query options = {.consistency = export->query.consistency,
                                     .timeout_ms = export->query.timeout_ms};
    enum err err = ERR_OK;
    int code;

    if (export->backup)
        export->backups->policies(export->reader, &policies);
    else
        err = cli_policies_fetch(&policies, export->m, &options);
    code = cli_policies_end(&policies);
    return err == ERR_OK ? code : cli_error("export", CLI_FAILED, "%s", err_detail());
}

static enum millrace_code query_source(const struct export *export,
                                       const struct millrace_query *query,
                                       struct millrace_result **ret_result)
{
    return export->backup ? code_of(export->backups->query(export->reader, query, ret_result))
                          : millrace_query(export->m, query, ret_result);
}

static enum millrace_code scan_source(struct export *export, millrace_part_cb on_part)
{
    return export->backup
               ? code_of(export->backups->scan(export->reader, &export->query, on_part, export))
               : query_scan(export->m, &export->continuity, &export->query, on_part, export);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static int take_part(void *ctx, const struct millrace_result *part)
{
    struct export *export = ctx;

    export->no_memory = !cli_rows_print(&export->parts, &export->printer, database_of(export),
                                        export->query.table, part);
    export->rows += millrace_result_rows(part);
    cli_progress_show(export->printer.bytes, export->rows);
    return export->no_memory || ferror(export->printer.out);
}

/* ---- Tables -------------------------------------------------------------------------------- */

/* For CSV, find out the columns in advance, so that one header is enough. */
static enum millrace_code expect_tags(struct export *export)
{
    struct millrace_query labels = export->query;
    struct millrace_result *result;
    enum millrace_code code;

    labels.about = "labels";
    code = query_source(export, &labels, &result);
    if (code != MILLRACE_OK)
        return code;
    for (size_t row = 0; row < millrace_result_rows(result); row++) {
        struct millrace_value label;

        if (millrace_result_get(result, row, 0, &label) &&
            !cli_row_expect_tag(&export->printer, (struct slice){label.as.s.data, label.as.s.size}))
            export->no_memory = true;
    }
    millrace_result_free(result);
    return MILLRACE_OK;
}

static int expect_fields_of(void *ctx, const struct millrace_result *result)
{
    struct export *export = ctx;

    for (size_t column = 0; column < millrace_result_columns(result); column++) {
        const char *name = millrace_result_name(result, column);

        if (millrace_result_kind(result, column) == MILLRACE_FIELD &&
            !cli_row_expect_field(&export->printer, (struct slice){name, strlen(name)},
                                  (enum field_type)millrace_result_type(result, column)))
            export->no_memory = true;
    }
    return export->no_memory;
}

/* The newest value of each field shows its name and its type. If those are too many for a result,
 * only a scan can list them. */
static enum millrace_code expect_fields(struct export *export)
{
    struct millrace_query newest = export->query;
    struct millrace_result *result;
    enum millrace_code code;

    newest.agg = "last";
    code = query_source(export, &newest, &result);
    if (code != MILLRACE_OK)
        return code == MILLRACE_LIMIT ? scan_source(export, expect_fields_of) : code;
    (void)expect_fields_of(export, result);
    millrace_result_free(result);
    return MILLRACE_OK;
}

static enum millrace_code scan_table(struct export *export)
{
    bool is_csv = export->printer.format == CLI_ROW_CSV;
    enum millrace_code got = is_csv ? expect_tags(export) : MILLRACE_OK;

    if (is_csv && got == MILLRACE_OK)
        got = expect_fields(export);
    return got == MILLRACE_OK && !export->no_memory ? scan_source(export, take_part) : got;
}

/* Whether the other tables may well be read after this error. */
static bool concerns_one_table(enum millrace_code code)
{
    return code == MILLRACE_LIMIT || code == MILLRACE_TYPE_CONFLICT || code == MILLRACE_CORRUPT;
}

static int export_table(struct export *export, const char *table)
{
    enum millrace_code got;

    export->query.table = table;
    got = scan_table(export);
    if (export->no_memory)
        return cli_error("export", CLI_FAILED, "out of memory, or more than %d tag keys",
                         CLI_ROW_TAGS_MAX);
    if (ferror(export->printer.out))
        return cli_error("export", CLI_FAILED, "%s cannot be written: %s",
                         export->path ? export->path : "standard output", strerror(errno));
    if (got == MILLRACE_OK && export->select.table && export->rows == 0 && !export->backup)
        cli_typo_note("export", export->m, &export->query, NULL, false);
    if (!concerns_one_table(got))
        return got == MILLRACE_OK ? CLI_OK : failed(export, got);
    export->has_gaps = true;
    return cli_error("export", CLI_OK, "table \"%s\" is incomplete: %s", table,
                     export->backup ? err_detail() : millrace_last_error(export->m));
}

/* Export the table that was asked for, or all of them. */
static int export_tables(struct export *export, const struct millrace_result *tables)
{
    const char *database = database_of(export);
    size_t count = millrace_result_rows(tables), printed = 0;
    int code = CLI_OK;

    if (export->printer.format == CLI_ROW_CSV && !export->select.table && count > 1)
        return cli_usage(
            "export",
            "database \"%s\" has %zu tables, but csv can hold only one: choose it with --table",
            database, count);
    for (size_t row = 0; row < count && code == CLI_OK; row++) {
        struct millrace_value value;
        char table[NAME_SIZE_MAX + 1];

        if (!millrace_result_get(tables, row, 0, &value) || value.as.s.size > NAME_SIZE_MAX)
            continue;
        memcpy(table, value.as.s.data, value.as.s.size);
        table[value.as.s.size] = '\0';
        if (export->select.table && strcmp(export->select.table, table) != 0)
            continue;
        printed++;
        code = export_table(export, table);
        export->query.table = NULL;
    }
    if (count == 0)
        return cli_error("export", CLI_FAILED, "database \"%s\" has no tables%s", database,
                         export->backup ? " in this backup"
                                        : "; millrace db list shows the databases");
    if (code == CLI_OK && printed == 0)
        return cli_error("export", CLI_FAILED, "database \"%s\" has no table \"%s\"", database,
                         export->select.table);
    return export->has_gaps ? CLI_FAILED : code;
}

static int export_all(struct export *export)
{
    struct millrace_query all = {.about = "tables",
                                 .consistency = export->query.consistency,
                                 .timeout_ms = export->query.timeout_ms,
                                 .again_ms = export->query.again_ms};
    struct millrace_result *tables = NULL;
    struct millrace_query selection = export->query;
    enum millrace_code got;
    enum err err;
    int code;

    selection.table = export->select.table;
    err = export->backup ? ERR_OK : query_check(export->m, &selection);
    got = err != ERR_OK ? client_fail(export->m, err) : query_source(export, &all, &tables);
    if (got != MILLRACE_OK)
        return failed(export, got);
    code = check_policies(export);
    if (code != CLI_OK) {
        millrace_result_free(tables);
        return code;
    }
    export->continuity.allows_rollback = true;
    if (export->progress)
        cli_progress_start("export", "rows", 0);
    (void)fputs(export->printer.array ? "[" : "", export->printer.out);
    code = export_tables(export, tables);
    (void)fputs(export->printer.array ? "\n]\n" : "", export->printer.out);
    cli_progress_stop();
    millrace_result_free(tables);
    if (export->progress)
        fprintf(stderr, "%s, %.1f MB in %.1f s\n", plural(export->rows, "row").text,
                (double)export->printer.bytes / 1e6,
                (double)(clk_now_ns() - export->started_ns) / 1e9);
    return code;
}

/* At the end, report the values that line protocol cannot express. */
static int name_unsaid(const struct export *export, int code)
{
    uint64_t values = export->printer.unsaid_values;

    if (export->printer.raw && export->printer.format == CLI_ROW_CSV)
        cli_error("export", 0, "note: some text is not UTF-8: import it with --encoding bytes");
    if (code != CLI_OK || export->printer.unsaid_rows + values == 0)
        return code;
    return cli_error("export", CLI_FAILED,
                     "line protocol cannot represent %s (names with control characters) and %s "
                     "(NaN, infinite), which were skipped; use --format jsonl",
                     plural(export->printer.unsaid_rows, "row").text, plural(values, "value").text);
}

/* ---- Files --------------------------------------------------------------------------------- */

static int cannot(const char *path)
{
    return cli_error("export", CLI_FAILED, "%s cannot be written: %s", path, strerror(errno));
}

static int export_file(struct export *export)
{
    struct cli_output output;
    int code;

    if (cli_output_open(export->path, &output) != ERR_OK)
        return cli_error("export", CLI_FAILED, "%s", err_detail());
    export->printer.out = output.stream;
    cli_rows_buffer(output.stream);
    code = export_all(export);
    if (code != CLI_OK)
        cli_output_abort(&output);
    else if (cli_output_commit(&output) != ERR_OK)
        code = cli_error("export", CLI_FAILED, "%s", err_detail());
    else if (export->rows == 0)
        cli_error("export", 0, "note: no rows match, so %s contains no rows", export->path);
    return code;
}

static int run(struct export *export)
{
    int code = open_source(export);

    if (code != CLI_OK)
        return code;
    export->started_ns = clk_now_ns();
    export->progress = isatty(STDERR_FILENO) && (export->path || !isatty(STDOUT_FILENO));
    if (export->path) {
        code = export_file(export);
    } else {
        export->printer.out = stdout;
        cli_rows_buffer(stdout);
        code = export_all(export);
        if (fflush(stdout) != 0 && code == CLI_OK)
            code = cannot("standard output");
    }
    code = name_unsaid(export, code);
    cli_row_fini(&export->printer);
    cli_rows_fini(&export->parts);
    if (export->backup)
        export->backups->close(export->reader);
    else
        millrace_close(export->m);
    return code;
}

/* ---- Options ------------------------------------------------------------------------------- */

static int check(struct export *export)
{
    struct millrace_query *query = &export->query;
    struct cli_select *select = &export->select;

    query->from_ns = select->has_from ? select->from_ns : INT64_MIN;
    query->to_ns = select->has_to ? select->to_ns : INT64_MAX;
    if (query->from_ns >= query->to_ns)
        return cli_usage("export", "--from must be before --to");
    if (export->backup &&
        cli_option_forbid("export", "node consistency again timeout " CLI_LOGIN_NAMES,
                          "--backup reads no site") != CLI_OK)
        return CLI_USAGE;
    if (export->path && !cli_option_given("format ") &&
        cli_file_format(export->path, &export->printer.format)) {
        export->printer.tabs = cli_file_ends(export->path, ".tsv");
        export->printer.array = cli_file_ends(export->path, ".json");
    }
    if (export->printer.verbatim && export->printer.format != CLI_ROW_CSV)
        return cli_usage("export", "--raw applies only to --format csv");
    query->where = select->where;
    query->where_count = select->conditions.count;
    return cli_select_conditions(select, true);
}

int cli_export_run(int argc, char **argv, const struct cli_export_backups *backups)
{
    static struct export export;
    const struct cli_option options[] = {
        CLI_SELECT_OPTIONS(&export.select),
        {"backup", .text = &export.backup},
        {"format", .parse = cli_rows_parse_format, .ctx = &export.printer.format},
        {"raw", .flag = &export.printer.verbatim},
        {"consistency", .text = &export.query.consistency},
        {"again", .seconds_ms = &export.query.again_ms},
        {"timeout", .seconds_ms = &export.query.timeout_ms},
        {0},
    };
    int code;

    export.query = (struct millrace_query){.timeout_ms = 120000, .again_ms = 10000};
    export.backups = backups;
    cli_select_init(&export.select, "export");
    code = cli_option_parse("export", usage, options, &argc, &argv);
    if (code != CLI_OK)
        return code;
    if (argc > 1)
        return cli_usage("export", "unexpected argument \"%s\": expected one FILE", argv[1]);
    if (argc == 1 && strcmp(argv[0], "-") != 0)
        export.path = argv[0];
    code = check(&export);
    return code == CLI_OK ? run(&export) : code;
}
