/* cli_delete.c - `millrace delete`: delete rows or values. */
#include <string.h>

#include "client/cli/common/cli_select.h"
#include "client/cli/data/cli_data.h"
#include "client/cli/data/cli_filter.h"
#include "client/cli/data/cli_influxql.h"
#include "client/cli/data/cli_typo.h"
#include "client/cli/output/cli_centers.h"
#include "client/cli/output/cli_impact.h"
#include "client/cli/output/cli_loss.h"
#include "client/cli/output/cli_print.h"
#include "client/lib/client.h"
#include "client/lib/client_delete.h"
#include "storage/base/bytes.h"
#include "storage/text/quoted_text.h"

/* ---- Deletes by field or condition ----------------------------------------------------------- */

/*
 * `millrace delete --field` and `--if`, sent as an InfluxQL DELETE.
 *
 * Every name in the statement has a cast, so that a misspelt field is never taken for a tag.
 */

/* A zeroed struct is empty and valid. */
struct cli_delete_fields {
    const char *field;        /* Borrowed. If NULL, whole rows are deleted. */
    struct cli_filter filter; /* The --if options. */
    bool is_local;            /* No uplink or continuous query repeats the delete. */
};

/* ---- The statement ------------------------------------------------------------------------- */

static struct bytes statement_of(const struct millrace *m, const struct cli_select *rows,
                                 const struct cli_delete_fields *fields)
{
    struct bytes text = {0};

    bytes_put_text(&text, fields->is_local ? "DELETE LOCAL " : "DELETE ");
    if (fields->field != NULL) {
        bytes_put_text(&text, "FIELD ");
        quoted_text_influxql(&text, '"', slice_from_text(fields->field));
    }
    cli_impact_put_rows(&text, m, rows, bytes_text(&fields->filter.text));
    return text;
}

/* Carry out the delete. Returns an exit code, and prints what failed. */
static int cli_delete_fields_run(struct millrace *m, const struct cli_select *rows,
                                 const struct cli_delete_fields *fields)
{
    struct bytes text = statement_of(m, rows, fields);
    int code;

    bytes_put_u8(&text, 0);
    code = text.failed ? cli_error("delete", CLI_FAILED, "out of memory")
                       : cli_influxql_change("delete", m, (const char *)text.data);
    bytes_fini(&text);
    return code;
}

/* ---- The command ----------------------------------------------------------------------------- */

static const char usage[] =
    "millrace delete --table NAME [options] delete rows from a table\n"
    "\n" CLI_CONNECT_HELP "  --table NAME            table to delete from (required)\n"
    "  --where TAG=VALUE[,...] only series that match all conditions; TAG!=VALUE excludes a value\n"
    "  --if CONDITION          only rows whose field matches: v>1000, ok=false, state!='on'\n"
    "                          (repeatable; all must hold)\n"
    "  --field NAME            delete only this field's values\n"
    "  --from TIME             start of the time range, inclusive (default: unbounded)\n"
    "  --to TIME               end of the time range, exclusive (default: unbounded)\n"
    "  --zone NAME             default time zone: Europe/Berlin, +01:00, local (default: UTC)\n"
    "  --all                   required without --where, --if, --from and --to\n"
    "  --local                 delete at this site only: uplinks do not forward it, and rollups\n"
    "                          keep their values\n"
    "  --yes                   do not ask for confirmation; discard unread rows\n"
    "\n"
    "The command first reports what will be deleted, and asks for confirmation if standard input\n"
    "and standard error are terminals. No query that starts after the delete returns the rows.\n"
    "Rows written later are kept, even if they have the same timestamps. Series without rows are\n"
    "forgotten once the rows are erased. --all also resets the field types.\n"
    "\n"
    "A delete with only --to is pruning. Like retention, it leaves rollups alone, and also the\n"
    "center unless an uplink has deletes: forward. Other deletes reach both, except with --local.\n"
    "A center keeps the rows that have expired here, so the command says what each one keeps, and\n"
    "prints the command that deletes them there.\n"
    "\n"
    "TIME  now, -15m, 2026-01-31, 2026-01-31T12:00:00Z, 1700000000s, 1700000000000ms, ...\n"
    "\n"
    "Examples\n"
    "  millrace delete --table cpu --where host=a --from 2026-01-31 --to 2026-02-01\n"
    "  millrace delete --table boiler --if 'temp>1000'\n"
    "  millrace delete --table boiler --field temp --all\n"
    "  millrace delete --table trial --all\n"
    "\n" CLI_EXIT_HELP;

static int check(struct cli_select *rows, const struct cli_delete_fields *fields, bool all)
{
    bool narrows = rows->has_from || rows->has_to || rows->conditions.count > 0 ||
                   fields->filter.steps.size > 0;
    int code;

    if (!rows->table)
        return cli_usage("delete", "--table is required");
    if (!narrows && !all && fields->field != NULL)
        return cli_usage("delete", "this deletes every value of field \"%s\": confirm with --all",
                         fields->field);
    if (!narrows && !all)
        return cli_usage("delete", "this deletes all rows of \"%s\": confirm with --all",
                         rows->table);
    if (narrows && all)
        return cli_usage("delete", "--all cannot be combined with --where, --if, --from or --to");
    if (!rows->has_from && rows->has_to)
        rows->from_ns = INT64_MIN;
    if (!rows->has_to && rows->has_from)
        rows->to_ns = INT64_MAX;
    /* To the library, 0 to 0 would mean all rows. */
    if (rows->has_from && rows->has_to && rows->from_ns >= rows->to_ns)
        return cli_error("delete", CLI_FAILED, "--from must be before --to");
    if (rows->has_to && !rows->has_from && rows->to[0] == '-' &&
        strcmp(rows->to + 1 + strspn(rows->to + 1, "0123456789"), "m") == 0)
        return cli_usage("delete",
                         "--to %s would keep only the last minutes: write %sin for that, or "
                         "give months in days",
                         rows->to, rows->to);
    code = cli_select_conditions(rows, false);
    for (size_t i = 0; code == CLI_OK && i < rows->conditions.count; i++) {
        if (strchr(rows->where[i].op, '~') != NULL)
            code =
                cli_usage("delete", "--where takes no regular expression: use DELETE in InfluxQL");
    }
    return code;
}

static void tell(struct millrace *m, const struct cli_select *rows,
                 const struct cli_delete_fields *fields)
{
    struct millrace_query query = {.table = rows->table,
                                   .fields = &fields->field,
                                   .field_count = fields->field != NULL,
                                   .where = rows->where,
                                   .where_count = rows->conditions.count,
                                   .from_ns = rows->from_ns,
                                   .to_ns = rows->to_ns};
    struct slice filter = {(const char *)fields->filter.steps.data, fields->filter.steps.size};
    char from[CLI_PRINT_CELL_MAX] = "the beginning", to[CLI_PRINT_CELL_MAX] = "the end";

    if (rows->has_from)
        cli_print_time(rows->from_ns, from);
    if (rows->has_to)
        cli_print_time(rows->to_ns, to);
    fprintf(stderr, "millrace delete: table \"%s\" of database \"%s\"", rows->table,
            rows->connect.database ? rows->connect.database : "default");
    if (fields->field != NULL)
        fprintf(stderr, ", field \"%s\"", fields->field);
    if (fields->filter.text.size > 0)
        fprintf(stderr, ", %.*s", (int)fields->filter.text.size, fields->filter.text.data);
    for (size_t i = 0; i < query.where_count; i++)
        fprintf(stderr, ", %s%s%s", rows->where[i].tag, rows->where[i].op, rows->where[i].value);
    fprintf(stderr, ", from %s to %s\n", from, to);
    /* A site that has refused the conditions, or could not count, gets no further request. */
    if (cli_loss_tell_filtered("delete", m, &query, filter))
        cli_typo_note("delete", m, &query, NULL, false);
}

static void tell_centers(struct millrace *m, const struct cli_select *rows,
                         const struct cli_delete_fields *fields)
{
    struct bytes statement = statement_of(m, rows, fields);

    cli_centers_tell("delete", m, &statement);
}

static int run(const struct cli_select *rows, const struct cli_delete_fields *fields, bool yes)
{
    struct millrace *m;
    struct bytes statement;
    enum millrace_code got = MILLRACE_OK;
    int code = cli_open_admin("delete", &rows->connect, &m);

    if (code != CLI_OK)
        return code;
    tell(m, rows, fields);
    statement = statement_of(m, rows, fields);
    code = cli_impact_confirm("delete", cli_impact_tell("delete", m, &statement, yes), yes);
    /* Rows may expire while the user reads the report, so the centers' commands come last. A
     * statement's own warnings have those that have changed by the time it ends. */
    if (code == CLI_OK && (fields->field != NULL || fields->filter.steps.size > 0)) {
        tell_centers(m, rows, fields);
        code = cli_delete_fields_run(m, rows, fields);
    } else if (code == CLI_OK) {
        got = (fields->is_local ? client_delete_local : millrace_delete)(
            m, rows->table, rows->where, rows->conditions.count, rows->from_ns, rows->to_ns);
        if (got == MILLRACE_OK)
            tell_centers(m, rows, fields);
    }
    if (got != MILLRACE_OK)
        code = cli_failed("delete", m, got);
    millrace_close(m);
    return code;
}

static int parse_condition(const struct cli_option *option, char *value)
{
    return cli_filter_add(option->ctx, "delete", value);
}

int cli_delete(int argc, char **argv)
{
    static struct cli_select rows;
    struct cli_delete_fields fields = {0};
    bool all = false, yes = false;
    const struct cli_option options[] = {
        CLI_SELECT_OPTIONS(&rows),
        {"field", .text = &fields.field},
        {"if", .parse = parse_condition, .repeats = true, .ctx = &fields.filter},
        {"local", .flag = &fields.is_local},
        {"all", .flag = &all},
        {"yes", .flag = &yes},
        {0},
    };
    int code;

    cli_select_init(&rows, "delete");
    code = cli_option_parse("delete", usage, options, &argc, &argv);
    if (code == CLI_OK && argc > 0)
        code = cli_usage("delete", "unexpected argument \"%s\"", argv[0]);
    if (code == CLI_OK)
        code = check(&rows, &fields, all);
    if (code == CLI_OK)
        code = run(&rows, &fields, yes);
    cli_filter_fini(&fields.filter);
    return code;
}
