/* cli_query.c - `millrace query`: builds a query from the options, and prints its result. */
#include <string.h>

#include "client/cli/common/cli_select.h"
#include "client/cli/data/cli_data.h"
#include "client/cli/data/cli_influxql.h"
#include "client/cli/data/cli_typo.h"
#include "client/cli/output/cli_plot.h"
#include "client/cli/output/cli_print.h"
#include "client/lib/query.h"
#include "storage/base/clk.h"
#include "storage/text/zone.h"

static const char usage[] =
    "millrace query --table NAME [options]  query rows, aggregates or latest values of a table\n"
    "millrace query STATEMENTS [options]    run InfluxQL statements: SELECT, SHOW, DROP, ...\n"
    "millrace query --promql EXPR [options] evaluate a PromQL expression\n"
    "\n" CLI_CONNECT_HELP "  --table NAME            table to query (required without STATEMENTS)\n"
    "  --field NAME[,...]      only these fields (repeatable; default: all)\n"
    "  --where TAG=VALUE[,...] only series matching all conditions; also TAG!=VALUE, TAG=~PATTERN\n"
    "                          and TAG!~PATTERN (a regular expression for the whole value).\n"
    "                          Escape a comma or backslash in a value as \\, or \\\\\n"
    "  --from TIME             start of the time range, inclusive (default: unbounded)\n"
    "  --to TIME               end of the time range, exclusive (default: unbounded)\n"
    "  --zone NAME             time zone for times without one, for windows and for the output:\n"
    "                          Europe/Berlin, +01:00 or local (default: UTC)\n"
    "  --agg NAME[,...]        none, count, min, max, sum, mean, first, last (default: none);\n"
    "                          NAME:FIELD aggregates one field. Several yield columns NAME_FIELD\n"
    "  --every DURATION        aggregate over windows of this width; also calendar months and\n"
    "                          years: 1mo, 3mo, 1y\n"
    "  --offset DURATION       shift the windows later by this much wall-clock time: 6h, 4d, 3mo\n"
    "  --group-by TAG[,...]    aggregate separately for each combination of these tags\n"
    "  --last                  return only the latest value of each series\n"
    "  --series                list the matching series, regardless of the time range\n"
    "  --labels                list their tag keys\n"
    "  --values TAG            list their values of this tag\n"
    "  --limit ROWS            return at most this many rows, ordered by tags and then by time\n"
    "  --desc                  reverse the order: last series first, newest row first\n"
    "  --promql EXPR           evaluate EXPR at --to (default: now), or from --from in steps of\n"
    "                          --every (default: 1/250 of the range, in whole seconds)\n"
    "  --consistency NAME      leader, linearizable, any (default: leader)\n"
    "  --timeout DURATION      time limit (default: 30s; for statements, 32s per response part)\n"
    "  --format NAME           table, csv, json, plot (default: table)\n"
    "  --raw                   csv: do not escape text that a spreadsheet would run as a formula\n"
    "  --json                  same as --format json\n"
    "  --width N, --height N   plot: width in columns, height of a panel in lines\n"
    "\n"
    "TIME      now, -15m, 2026-01-31, 2026-01-31T12:00:00Z, 1700000000s, 1700000000000ms, ...\n"
    "DURATION  100ms, 1m, 1h30m, 1d; a number alone is in seconds\n"
    "\n"
    "Pass STATEMENTS as a single argument. Of the options from --table to --desc, only --zone\n"
    "applies to statements, for the timestamps in the output. DROP and DELETE do not ask for\n"
    "confirmation.\n"
    "\n"
    "Examples\n"
    "  millrace query 'SHOW MEASUREMENTS'\n"
    "  millrace query 'SELECT max(used) FROM mem WHERE time > now() - 1h GROUP BY time(1m), host'\n"
    "  millrace query --promql 'rate(net_bytes_recv[5m])' --from -1h --every 1m\n"
    "  millrace query --table cpu --last\n"
    "  millrace query --table cpu --field usage_user --where 'host=a,cpu!=cpu-total' --from -1h\n"
    "  millrace query --table cpu --agg mean --every 1m --group-by host --from -1d --format csv\n"
    "  millrace query --table meter --agg sum:kwh,max:kw --every 1d --zone Europe/Berlin\n"
    "  millrace query --table cpu --values host --where 'dc=~eu-.*'\n"
    "  millrace query --table mem --field used_percent --from -15m --format plot\n"
    "\n" CLI_EXIT_HELP;

#define CALENDAR_WIDTH_MAX_NS INT64_C(316224000000000000) /* Ten years. */

enum { WIDTH_MIN = 40, WIDTH_MAX = 1000, HEIGHT_MIN = 2, HEIGHT_MAX = 100 };
enum { PROMQL_STEPS = 250 }; /* The steps of a range query without --every. */

struct arguments {
    struct cli_select select;
    struct millrace_query query;
    struct cli_list fields, groups, aggregates;
    struct query_options options;
    const char *statements; /* NULL if the options describe the query. */
    const char *promql;     /* The PromQL expression, or NULL. */
    const char *format;
    bool raw;
    /* The size of a plot in characters and lines, or 0 to fit the terminal. */
    uint64_t width, height;
};

/* ---- Options ------------------------------------------------------------------------------- */

static int parse_aggregates(const struct cli_option *option, char *value)
{
    struct cli_list *list = option->ctx;

    if (!cli_list_add(list, value))
        return cli_option_refuse(option, value, "expected a comma-separated list of names");
    return CLI_OK;
}

/* One of the results is 0. */
static int parse_span(const char *name, const char *text, int32_t *months, int64_t *span_ns)
{
    *span_ns = *months = 0;
    if (!windows_read_months((struct slice){text, strlen(text)}, months) &&
        !cli_option_duration(text, span_ns))
        return cli_usage("query", "--%s %s: %s; for calendar months and years, write 1mo or 1y",
                         name, text, err_detail());
    return CLI_OK;
}

static int parse_every(const struct cli_option *option, char *text)
{
    struct windows *window = option->ctx;

    if (parse_span("every", text, &window->months, &window->every_ns) != CLI_OK)
        return CLI_USAGE;
    window->every_ns += window->months * MONTHS_AVERAGE_NS;
    if (window->every_ns == 0)
        return cli_usage("query", "--every %s: expected a duration above 0", text);
    if (window->months > 0 && window->every_ns > CALENDAR_WIDTH_MAX_NS)
        return cli_usage("query", "--every %s: a calendar window is at most 10y", text);
    return CLI_OK;
}

static int parse_offset(const struct cli_option *option, char *value)
{
    struct windows *window = option->ctx;

    return parse_span("offset", value, &window->offset_months, &window->offset_ns);
}

static int check_aggregates(const struct cli_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        const char *item = list->items[i], *colon = strchr(item, ':');

        if (colon != NULL && colon[1] == '\0')
            return cli_usage("query", "--agg %s: expected a field after the colon", item);
        if (strncmp(item, "none", 4) == 0 && (list->count > 1 || colon != NULL))
            return cli_usage("query", "--agg none cannot be combined with other aggregates");
    }
    return CLI_OK;
}

static bool offset_fits(const struct windows *window)
{
    if (window->months > 0)
        return window->offset_months < window->months &&
               window->offset_ns < window->months * MONTHS_SHORTEST_NS;
    return window->offset_months == 0 &&
           (window->offset_ns == 0 || window->offset_ns < window->every_ns);
}

static int check_format(const char *format)
{
    if (strcmp(format, "table") != 0 && strcmp(format, "csv") != 0 && strcmp(format, "json") != 0 &&
        strcmp(format, "plot") != 0)
        return cli_usage("query", "--format %s: expected table, csv, json or plot", format);
    return CLI_OK;
}

static int check_output(const char *format)
{
    int code = cli_option_exclude("query", "json format ");

    if (code == CLI_OK)
        code = cli_option_exclude("query", "series labels values ");
    if (code == CLI_OK && strcmp(format, "plot") != 0)
        code = cli_option_forbid("query", "width height ", "it is for --format plot");
    if (code == CLI_OK && strcmp(format, "csv") != 0)
        code = cli_option_forbid("query", "raw ", "it is for --format csv");
    return code;
}

static int check_promql(struct arguments *arguments)
{
    const struct cli_select *select = &arguments->select;
    struct millrace_query *query = &arguments->query;
    const char *other = cli_option_given("table where field agg offset group-by last series labels "
                                         "values limit desc ");

    if (other != NULL)
        return cli_usage("query", "--promql cannot be combined with --%s", other);
    if (arguments->statements != NULL)
        return cli_usage("query", "unexpected argument \"%s\": put the expression in quotes",
                         arguments->statements);
    query->to_ns = select->has_to ? select->to_ns : clk_wall_ns();
    query->from_ns = select->has_from ? select->from_ns : query->to_ns;
    query->every_ns = arguments->options.windows.every_ns;
    if (arguments->options.windows.months > 0)
        return cli_usage("query", "--every: a step of PromQL cannot be months or years");
    if (query->every_ns > 0 && !select->has_from)
        return cli_usage("query", "--every requires --from");
    if (query->from_ns > query->to_ns)
        return cli_usage("query", "--from must not be after --to");
    if (select->has_from && query->every_ns == 0) {
        int64_t step_s = (query->to_ns / NS_PER_S - query->from_ns / NS_PER_S) / PROMQL_STEPS;

        query->every_ns = (step_s > 0 ? step_s : 1) * NS_PER_S;
    }
    return check_format(arguments->format);
}

static int check(struct arguments *arguments)
{
    struct millrace_query *query = &arguments->query;
    struct cli_select *select = &arguments->select;
    bool aggregates = arguments->aggregates.count > 0;
    const char *describing = cli_option_given("table where from to field agg every offset group-by "
                                              "last series labels values limit desc ");

    arguments->options.aggregates = arguments->aggregates.items;
    arguments->options.aggregate_count = arguments->aggregates.count;
    arguments->options.windows.zone = select->has_zone ? zone_rules() : NULL;
    query->every_ns = arguments->options.windows.every_ns;
    query->table = select->table;
    query->from_ns = select->has_from || !select->has_to ? select->from_ns : INT64_MIN;
    query->to_ns = select->has_to || !select->has_from ? select->to_ns : INT64_MAX;
    if (arguments->statements && describing)
        return cli_usage("query",
                         "unexpected argument \"%s\": a statement cannot be combined with --%s",
                         arguments->statements, describing);
    if (!query->table && !arguments->statements)
        return cli_usage("query", "--table or a statement such as 'SHOW MEASUREMENTS' is required");
    if (check_format(arguments->format) != CLI_OK)
        return CLI_USAGE;
    if (query->every_ns > 0 && !aggregates)
        return cli_usage("query", "--every requires --agg");
    if (!offset_fits(&arguments->options.windows))
        return cli_usage("query", "--offset must be less than the shortest window of --every, and "
                                  "may be in months only if --every is");
    if (arguments->groups.count > 0 && !aggregates)
        return cli_usage("query", "--group-by requires --agg");
    if (query->last && aggregates)
        return cli_usage("query", "--last and --agg are mutually exclusive");
    if ((select->has_from || select->has_to) && query->from_ns >= query->to_ns)
        return cli_usage("query", "--from must be before --to");
    if (check_aggregates(&arguments->aggregates) != CLI_OK)
        return CLI_USAGE;
    if (query->about != NULL &&
        cli_option_forbid("query", "from to field ",
                          "series, tags and tag values are listed for all times and fields") !=
            CLI_OK)
        return CLI_USAGE;
    query->fields = arguments->fields.items;
    query->field_count = arguments->fields.count;
    query->group_by = arguments->groups.items;
    query->group_count = arguments->groups.count;
    query->where = select->where;
    query->where_count = select->conditions.count;
    return cli_select_conditions(select, true);
}

/* ---- Running ------------------------------------------------------------------------------- */

static struct cli_plot_options plot_options(const struct arguments *arguments)
{
    struct cli_plot_options plot = {
        .width = arguments->width ? (unsigned)arguments->width : cli_width(stdout),
        .height = arguments->height ? (unsigned)arguments->height : 8,
        .colours = cli_colours(stdout),
        .table = arguments->query.table,
        .of_statement = arguments->statements != NULL || arguments->promql != NULL,
    };

    if (plot.width < WIDTH_MIN)
        plot.width = WIDTH_MIN;
    return plot;
}

/* Returns false if memory is short. */
static bool print(const struct arguments *arguments, struct millrace_result *result)
{
    struct cli_plot_options plot = plot_options(arguments);
    struct cli_print_run run = {.verbatim = arguments->raw, .colours = plot.colours};

    if (strcmp(arguments->format, "plot") != 0)
        return cli_print_result(stdout, arguments->format, result, &run);
    result_cut(result, arguments->options.descending, 0); /* Time runs from left to right. */
    cli_plot(stdout, result, &plot);
    return true;
}

static void note_typos(struct millrace *m, const struct arguments *arguments,
                       const struct millrace_result *result)
{
    const struct cli_list *aggregates = &arguments->aggregates;
    struct millrace_query query = arguments->query;
    struct cli_list fields = arguments->fields;

    for (size_t i = 0; i < aggregates->count && fields.count < CLI_LIST_MAX; i++) {
        const char *colon = strchr(aggregates->items[i], ':');

        if (colon != NULL)
            fields.items[fields.count++] = colon + 1;
    }
    query.fields = fields.items;
    query.field_count = fields.count;
    cli_typo_note("query", m, &query, result,
                  aggregates->count > 1 || fields.count > arguments->fields.count);
}

static int run(const struct arguments *arguments)
{
    struct millrace_result *result;
    struct millrace *m;
    enum millrace_code got;
    int code = cli_open("query", &arguments->select.connect, &m);

    if (code != CLI_OK)
        return code;
    got = query_ordered(m, &arguments->query, &arguments->options, &result);
    if (got == MILLRACE_OK) {
        if (!cli_print_name_columns(result) || !print(arguments, result))
            code = cli_error("query", CLI_FAILED, "out of memory for the output");
        note_typos(m, arguments, result);
        if (millrace_result_stale_ms(result) == UINT64_MAX)
            cli_error("query", 0,
                      "rows of any age may be missing: this node has not caught up with a leader "
                      "since it started");
        else if (millrace_result_stale_ms(result) > 0)
            cli_error("query", 0, "the result may be stale by up to %llu ms",
                      (unsigned long long)millrace_result_stale_ms(result));
        millrace_result_free(result);
        if (fflush(stdout) != 0 || ferror(stdout))
            code = cli_error("query", CLI_FAILED, "standard output cannot be written");
    } else {
        code = cli_failed("query", m, got);
    }
    millrace_close(m);
    return code;
}

static int run_statements(const struct arguments *arguments)
{
    struct cli_sheet sheet = {.out = stdout,
                              .format = arguments->format,
                              .plot = plot_options(arguments),
                              .verbatim = arguments->raw};
    struct millrace *m;
    int code = cli_open("query", &arguments->select.connect, &m);

    if (code != CLI_OK)
        return code;
    if (arguments->promql != NULL)
        code = cli_influxql_promql(m, arguments->promql, &arguments->query, &sheet);
    else
        code = cli_influxql(m, arguments->statements, &arguments->query, &sheet);
    cli_sheet_fini(&sheet);
    millrace_close(m);
    return code;
}

int cli_query(int argc, char **argv)
{
    static struct arguments arguments = {.format = "table"};
    struct millrace_query *query = &arguments.query;
    bool last = false, json = false;
    bool lists; /* It is never read, because cli_option_given() tells these options apart. */
    int64_t timeout_ns = 0;
    const struct cli_option options[] = {
        CLI_SELECT_OPTIONS(&arguments.select),
        {"field", .list = &arguments.fields},
        {"agg", .parse = parse_aggregates, .ctx = &arguments.aggregates},
        {"every", .parse = parse_every, .ctx = &arguments.options.windows},
        {"offset", .parse = parse_offset, .ctx = &arguments.options.windows},
        {"group-by", .list = &arguments.groups},
        {"last", .flag = &last},
        {"series", .flag = &lists},
        {"labels", .flag = &lists},
        {"values", .list = &arguments.fields},
        {"limit", .number = &query->limit, .min = 1, .max = UINT64_MAX},
        {"desc", .flag = &arguments.options.descending},
        {"promql", .text = &arguments.promql},
        {"consistency", .text = &query->consistency},
        {"timeout", .duration_ns = &timeout_ns, .min = NS_PER_S, .max = 3600 * NS_PER_S,
         .complaint = "expected 1 to 3600 seconds"},
        {"format", .text = &arguments.format},
        {"raw", .flag = &arguments.raw},
        {"width", .number = &arguments.width, .min = WIDTH_MIN, .max = WIDTH_MAX},
        {"height", .number = &arguments.height, .min = HEIGHT_MIN, .max = HEIGHT_MAX},
        {"json", .flag = &json},
        {0},
    };
    int code;

    cli_select_init(&arguments.select, "query");
    code = cli_option_parse("query", usage, options, &argc, &argv);
    if (code != CLI_OK)
        return code;
    if (argc > 1)
        return cli_usage("query", "unexpected argument \"%s\": put the statement in quotes",
                         argv[1]);
    arguments.statements = argc > 0 ? argv[0] : NULL;
    query->last = last;
    query->timeout_ms = (uint32_t)(timeout_ns / NS_PER_MS);
    query->about = cli_option_given("series labels values ");
    if (json)
        arguments.format = "json";
    code = check_output(arguments.format);
    if (code == CLI_OK)
        code = arguments.promql != NULL ? check_promql(&arguments) : check(&arguments);
    if (code != CLI_OK)
        return code;
    return arguments.statements || arguments.promql ? run_statements(&arguments) : run(&arguments);
}
