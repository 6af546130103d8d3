/*
 * cli_import.c - `millrace import`: exports, and the CSV and JSON of other programs, into a site.
 */
#include <string.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_list.h"
#include "client/cli/data/cli_data.h"
#include "client/cli/data/cli_store.h"
#include "client/cli/output/cli_file.h"
#include "client/cli/read/csv_header.h"
#include "client/cli/read/time_format.h"
#include "storage/text/zone.h"

static const char usage[] =
    "millrace import [options] [FILE|-]...  import CSV, JSON or a dump (default: stdin)\n"
    "\n" CLI_CONNECT_HELP
    "  --format NAME           lp (line protocol), csv, jsonl (also JSON arrays), promtool\n"
    "                          (default: from the file name; otherwise csv with --table, or lp;\n"
    "                          the texts of promtool are recognized)\n"
    "  --table NAME            table for rows that do not specify one\n"
    "  --tags NAME[,...]       tag columns, in addition to the table's existing tags; --tags ''\n"
    "                          lets the last of several rows with one series and timestamp win\n"
    "  --tag NAME=VALUE        add this tag to every row; may be repeated\n"
    "  --omit COLUMN[,...]     columns to leave out, by name or by number from 1\n"
    "  --time COLUMN[,...]     timestamp column, or its parts such as date and time of day, by\n"
    "                          name or number (default: the column that holds times)\n"
    "  --time-format PATTERN   how to read unusual timestamps, as in '%Y%m%d%H': %Y %y %m %b %d\n"
    "                          %j %H %I %p %M %S %f %z, and %* for text to ignore\n"
    "  --zone ZONE             time zone for timestamps without one: Europe/Berlin, +01:00, local\n"
    "                          (required for local times, unless their title has an offset)\n"
    "  --dates dmy|mdy|ymd     how to read 01/02/26 (default: inferred from other dates)\n"
    "  --decimal point|comma   how to read 1,234 and 1.234 (default: inferred from other numbers)\n"
    "  --precision UNIT        unit of numeric timestamps: ns, us, ms, s, m, h (default: ns for\n"
    "                          lp; otherwise the unit that yields a year from 1990 to "
    "2099)\n" CLI_STORE_ENCODING_HELP
    "  --replace               overwrite values that are stored, or in earlier lines of an export\n"
    "  --dry-run               print what was understood, and store nothing\n"
    "  --timeout DURATION      fail after this long without a response (default: 120s)\n"
    "  --json                  print the summary as JSON on standard output\n"
    "\n"
    "Reads files saved by spreadsheets, exports from InfluxDB and VictoriaMetrics, and the output\n"
    "of promtool tsdb dump and dump-openmetrics, with or without gzip. Files from Campbell\n"
    "(TOA5) and HOBO loggers are recognized.\n"
    "\n"
    "A dump from influx_inspect export keeps its databases and retention policies; --db renames\n"
    "its database if it has only one. Other rows are written to the database given by --db, which\n"
    "is created if it has never existed.\n"
    "\n"
    "The import prints the columns, types and times that it has understood. A value that does\n"
    "not fit its field is kept in another, such as NAME_string. Invalid lines are reported and\n"
    "skipped, the others are stored, and the exit code is 1.\n"
    "\n"
    "Without --replace, an import that would change a stored value stores nothing, and exits with\n"
    "2. A pipe is checked in batches, and stops before the first such batch. An import can be\n"
    "interrupted and repeated at any time: equal values are stored only once.\n"
    "\n"
    "Examples\n"
    "  millrace import --db plant plant.jsonl.gz\n"
    "  millrace import --table climate --tags room --zone Europe/Berlin readings.csv\n"
    "  millrace import --table power --tag meter=7 --time-format %Y%m%d%H --zone UTC 7.csv\n"
    "  promtool tsdb dump /var/lib/prometheus | millrace import --db metrics\n"
    "  millrace export --db plant | millrace import --node other:7400 --db plant\n"
    "\n" CLI_EXIT_HELP;

/* "A,B" is one column if the header has such a title, and otherwise the parts of a time. */
static int parse_time(const struct cli_option *option, char *value)
{
    static char title[NAME_SIZE_MAX + 1];
    static struct cli_list parts;
    struct intake_options *read = option->ctx;

    (void)snprintf(title, sizeof title, "%s", value);
    parts.count = 0;
    if (!cli_list_add(&parts, value) || parts.count > CSV_PARTS_MAX + 1)
        return cli_usage("import", "--time: expected one column, or up to %d with parts of a time",
                         CSV_PARTS_MAX + 1);
    read->time_title = title;
    read->parts = parts.items;
    read->part_count = parts.count - 1;
    read->time = parts.items[parts.count - 1];
    return CLI_OK;
}

static int parse_time_format(const struct cli_option *option, char *value)
{
    struct intake_options *read = option->ctx;

    read->time_format = value;
    return time_format_check(value) == ERR_OK ? CLI_OK
                                              : cli_option_refuse(option, value, err_detail());
}

static int parse_format(const struct cli_option *option, char *value)
{
    struct cli_store_options *store = option->ctx;

    store->is_promtool = strcmp(value, "promtool") == 0;
    if (!store->is_promtool &&
        !cli_row_format(strcmp(value, "json") == 0 ? "jsonl" : value, &store->format))
        return cli_option_refuse(option, value, "expected lp, csv, jsonl or promtool");
    return CLI_OK;
}

static int parse_table(const struct cli_option *option, char *value)
{
    struct intake_options *read = option->ctx;

    read->table = value;
    return *value != '\0' ? CLI_OK : cli_usage("import", "--table requires a name");
}

static int parse_tags(const struct cli_option *option, char *value)
{
    static struct cli_list tags;
    struct intake_options *read = option->ctx;

    if (*value != '\0' && !cli_list_add(&tags, value))
        return cli_usage("import", "--tags: expected a comma-separated list of names");
    read->keeps_last |= *value == '\0';
    read->tags = tags.items;
    read->tag_count = tags.count;
    return CLI_OK;
}

/* Without an equals sign, it is the abbreviation of --tags that scripts may use. */
static int parse_tag(const struct cli_option *option, char *value)
{
    static struct tag constants[TAG_COUNT_MAX];
    struct intake_options *read = option->ctx;
    const char *equals = strchr(value, '=');
    struct tag tag;

    if (equals == NULL)
        return parse_tags(option, value);
    tag = (struct tag){{value, (size_t)(equals - value)}, slice_from_text(equals + 1)};
    if (tag.name.size == 0 || tag.value.size == 0 || read->constant_count == TAG_COUNT_MAX)
        return cli_option_refuse(option, value, "expected NAME=VALUE, up to 64 times");
    for (size_t i = 0; i < read->constant_count; i++)
        if (slice_equal(constants[i].name, tag.name))
            return cli_option_refuse(option, value,
                                     "a tag has one value for all files: import each file with a "
                                     "command of its own");
    constants[read->constant_count++] = tag;
    read->constants = constants;
    return CLI_OK;
}

static int parse_zone(const struct cli_option *option, char *value)
{
    struct intake_options *read = option->ctx;

    read->zone = value;
    return zone_set(value) == ERR_OK ? CLI_OK : cli_option_refuse(option, value, err_detail());
}

static int parse_dates(const struct cli_option *option, char *value)
{
    struct intake_options *read = option->ctx;

    if (strcmp(value, "dmy") != 0 && strcmp(value, "mdy") != 0 && strcmp(value, "ymd") != 0)
        return cli_option_refuse(option, value, "expected dmy, mdy or ymd");
    read->dates = *value == 'd' ? CALENDAR_DMY : *value == 'm' ? CALENDAR_MDY : CALENDAR_YMD;
    return CLI_OK;
}

static int parse_decimal(const struct cli_option *option, char *value)
{
    struct intake_options *read = option->ctx;

    if (strcmp(value, "point") != 0 && strcmp(value, "comma") != 0)
        return cli_option_refuse(option, value, "expected point or comma");
    read->decimal = *value == 'p' ? '.' : ',';
    return CLI_OK;
}

static int settle_format(struct cli_store_options *options, char **names, int count)
{
    const struct intake_options *read = &options->read;

    if (options->by_name && read->table != NULL)
        options->format = CLI_ROW_CSV;
    for (int i = 0; i == 0 || i < count; i++) {
        enum cli_row_format format = options->format;

        if (options->by_name && count > 0)
            (void)cli_file_format(names[i], &format);
        if (format == CLI_ROW_LINE && (read->table || read->tags || read->time))
            return cli_usage("import", "--table, --tags and --time require --format csv or jsonl: "
                                       "line protocol specifies its own");
    }
    return CLI_OK;
}

int cli_import(int argc, char **argv)
{
    struct cli_store_options store = {
        .command = "import", .connect = {.timeout_ms = 120000}, .is_import = true};
    struct cli_list omitted = {0};
    const struct cli_option options[] = {
        CLI_STORE_OPTIONS(&store),
        {"format", .parse = parse_format, .ctx = &store},
        {"table", .parse = parse_table, .ctx = &store.read},
        {"tags", .parse = parse_tags, .repeats = true, .ctx = &store.read},
        {"time", .parse = parse_time, .ctx = &store.read},
        {"tag", .parse = parse_tag, .repeats = true, .ctx = &store.read},
        {"omit", .list = &omitted},
        {"time-format", .parse = parse_time_format, .ctx = &store.read},
        {"replace", .flag = &store.read.replaces},
        {"dry-run", .flag = &store.dry_run},
        {"zone", .parse = parse_zone, .ctx = &store.read},
        {"dates", .parse = parse_dates, .ctx = &store.read},
        {"decimal", .parse = parse_decimal, .ctx = &store.read},
        {0},
    };
    int code = cli_option_parse("import", usage, options, &argc, &argv);

    store.read.has_local_zone = !zone_local_is_utc();
    store.read.checks_doubtful = !store.read.replaces && !store.dry_run;
    store.read.omitted = omitted.items;
    store.read.omitted_count = omitted.count;
    store.by_name = !cli_option_given("format ");
    if (code == CLI_OK)
        code = settle_format(&store, argv, argc);
    return code == CLI_OK ? cli_store(&store, argv, argc) : code;
}
