/* The parser keeps state for one command per process, and Criterion runs each test in its own. */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdlib.h>

#include "client/cli/common/cli.h"

static struct millrace_options connection;
static struct cli_list fields;
static uint64_t limit;
static int64_t every_ns;
static bool json;
static int operand_count;
static char **operands;

/* Parse a command line whose arguments are separated by spaces. Returns the exit code. */
static int parse(const char *line)
{
    static char text[256], *argv[32];
    const struct cli_option options[] = {
        CLI_SITE_OPTIONS(&connection, "it covers the site"),
        {"timeout", .seconds_ms = &connection.timeout_ms},
        {"limit", .number = &limit, .min = 1, .max = 9},
        {"every", .duration_ns = &every_ns, .min = 1000, .complaint = "expected 1us or more"},
        {"field", .list = &fields},
        {"json", .flag = &json},
        {0},
    };
    char *rest = text;
    int code;

    (void)snprintf(text, sizeof text, "try %s", line);
    for (operands = argv; rest != NULL; operand_count++)
        argv[operand_count] = strsep(&rest, " ");
    code = cli_option_take_login("try", &operand_count, argv);
    if (code == CLI_OK)
        code = cli_option_parse("try", "the usage\n", options, &operand_count, &operands);
    return code;
}

static void redirect(void)
{
    cr_redirect_stdout();
    cr_redirect_stderr();
}

TestSuite(cli_option, .init = redirect);

Test(cli_option, stores_each_kind_of_value_and_leaves_the_operands)
{
    cr_assert_eq(parse("a --no=n:1 --field x,y --l 9 b --ev 1ms --f z --j -- --limit"), CLI_OK);
    cr_assert_str_eq(connection.nodes, "n:1");
    cr_assert(limit == 9 && every_ns == 1000000 && json);
    cr_assert_eq(fields.count, 3);
    cr_assert_str_eq(fields.items[2], "z");
    cr_assert_eq(operand_count, 3);
    cr_assert_str_eq(operands[0], "a");
    cr_assert_str_eq(operands[2], "--limit");
}

Test(cli_option, credentials_do_not_compete_for_abbreviations)
{
    cr_assert_eq(parse("--token secret --t 2"), CLI_OK);
    cr_assert_str_eq(getenv("MILLRACE_TOKEN"), "secret");
    cr_assert_eq(connection.timeout_ms, 2000);
}

Test(cli_option, a_connection_string_overrides_the_default_timeout)
{
    connection.timeout_ms = 30000;
    cr_assert_eq(parse("--node millrace://n:1?timeout=1500ms"), CLI_OK);
    cr_assert_eq(connection.timeout_ms, 1500);
}

Test(cli_option, a_command_without_a_timeout_option_uses_that_of_the_environment)
{
    const struct cli_option options[] = {CLI_NODE_OPTION(&connection), {0}};
    char name[] = "try", *words[] = {name, NULL}, **argv = words;
    int argc = 1;

    connection.timeout_ms = 5000;
    cr_assert_eq(setenv("MILLRACE_NODE", "millrace://n:1?timeout=1m", 1), 0);
    cr_assert_eq(cli_option_parse("try", "", options, &argc, &argv), CLI_OK);
    cr_assert_eq(connection.timeout_ms, 60000);
}

Test(cli_option, the_timeout_option_overrides_a_connection_string)
{
    cr_assert_eq(parse("--timeout 2 --node millrace://n:1?timeout=1500ms"), CLI_OK);
    cr_assert_eq(connection.timeout_ms, 2000);
}

Test(cli_option, help_ends_the_command_with_success)
{
    cr_assert_eq(parse("-h --limit 0"), CLI_HELPED);
    cr_assert_eq(cli_end("try", CLI_HELPED), CLI_OK);
    (void)fflush(stdout);
    cr_assert_stdout_eq_str("the usage\n");
}

Test(cli_option, the_first_error_ends_the_parse)
{
    cr_assert_eq(parse("--limit 10 --json --help"), CLI_USAGE);
    cr_assert_not(json);
    cr_assert_stderr_eq_str(
        "millrace try: --limit 10: expected a number from 1 to 9; see millrace try --help\n");
}

Test(cli_option, a_duration_without_a_unit_is_in_seconds)
{
    cr_assert_eq(parse("--every 30 --timeout 1m500ms"), CLI_OK);
    cr_assert_eq(every_ns, INT64_C(30000000000));
    cr_assert_eq(connection.timeout_ms, 60500);
}

Test(cli_option, a_duration_below_the_minimum_gets_the_complaint)
{
    cr_assert_eq(parse("--every 999ns"), CLI_USAGE);
    cr_assert_stderr_eq_str(
        "millrace try: --every 999ns: expected 1us or more; see millrace try --help\n");
}

Test(cli_option, a_command_can_refuse_options_that_were_given)
{
    cr_assert_eq(parse("--limit 1 --field a --json --field b"), CLI_OK);
    cr_assert_str_eq(cli_option_given("json limit "), "limit");
    cr_assert_null(cli_option_given("every node "));
    cr_assert_eq(cli_option_forbid("try", "every node ", "never"), CLI_OK);
    cr_assert_eq(cli_option_exclude("try", "every node "), CLI_OK);
    cr_assert_eq(cli_option_exclude("try", "every field "), CLI_OK);
    cr_assert_eq(cli_option_forbid("try", "every json ", "it is for list"), CLI_USAGE);
    cr_assert_eq(cli_option_exclude("try", "json limit "), CLI_USAGE);
    cr_assert_stderr_eq_str(
        "millrace try: --json does not apply: it is for list; see millrace try --help\n"
        "millrace try: --limit cannot be combined with --json; see millrace try --help\n");
}

Test(cli_option, a_repeated_option_is_a_usage_error_also_if_it_is_abbreviated)
{
    cr_assert_eq(parse("--limit 1 --json --lim=2"), CLI_USAGE);
    cr_assert_stderr_eq_str(
        "millrace try: --limit may be given only once; see millrace try --help\n");
}

Test(cli_option, a_repeated_credential_is_a_usage_error)
{
    cr_assert_eq(parse("--token a --token=b"), CLI_USAGE);
}

Test(cli_option, a_command_for_the_whole_site_refuses_a_database)
{
    cr_assert_eq(parse("--db d"), CLI_USAGE);
    cr_assert_stderr_eq_str(
        "millrace try: --db does not apply: it covers the site; see millrace try --help\n");
}
