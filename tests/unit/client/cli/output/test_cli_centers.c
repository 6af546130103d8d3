#include "client/cli/output/cli_centers.h"

#include <criterion/criterion.h>
#include <criterion/redirect.h>

#include "client/common/protocol/explain.h"
#include "client/common/protocol/statement.h"
#include "storage/base/clk.h"

#define LINE "millrace rewrite: to finish, run at the center of uplink \"hq\": millrace rewrite "

static struct cli_centers centers;
static struct cli_select rows = {.table = "my meter",
                                 .conditions.count = 2,
                                 .where = {{"site", "=", "aft"}, {"id", "!=", "7,8"}}};
static const struct cli_centers_change changes[] = {{"set-tag", "site=fore"}, {"scale", "site=2"}};

static void put_text(uint32_t kind, const char *name, const char *text)
{
    statement_put_item(&(struct statement_item){kind, .name = slice_from_text(name),
                                                .text = slice_from_text(text)},
                       &centers.items);
}

static void put_time(int64_t time_s)
{
    statement_put_item(&(struct statement_item){time_s != 0 ? STATEMENT_TIME : STATEMENT_NULL,
                                                .bits = (uint64_t)(time_s * NS_PER_S)},
                       &centers.items);
}

static void put_center(const char *keeps, int64_t cutoff_s, int64_t guarded_s)
{
    cli_centers_fini(&centers);
    put_text(STATEMENT_SERIES, EXPLAIN_CENTERS, "");
    put_text(STATEMENT_TAG, "uplink", "hq");
    put_text(FIELD_STRING, "", "fleet");
    put_text(FIELD_STRING, "", "site=ship-7");
    put_text(FIELD_STRING, "", keeps);
    put_time(cutoff_s);
    put_time(guarded_s);
    put_text(FIELD_STRING, "", "");
}

static void end(void)
{
    cli_centers_fini(&centers);
}

TestSuite(cli_centers, .init = cr_redirect_stderr, .fini = end);

Test(cli_centers, a_rewrite_at_the_center_has_its_names_and_ends_where_the_site_began)
{
    put_center("none", 0, 0);
    cli_centers_tell_rewrite(&centers, &rows, INT64_MIN, changes, 2, false);
    put_center("older", 20, 0);
    cli_centers_tell_rewrite(&centers, &rows, 10 * NS_PER_S, changes, 2, false);
    cr_assert_stderr_eq_str(LINE "--db fleet --table 'my meter' --where "
                                 "'site=ship-7,site_=aft,id!=7\\,8' --to 1970-01-01T00:00:10Z "
                                 "--set-tag site_=fore --scale site=2\n");
}

Test(cli_centers, only_a_move_is_repeated_for_all_times_and_guarded_rows_are_the_centers)
{
    rows = (struct cli_select){.table = "t"};
    put_center("all", 20, 0);
    cli_centers_tell_rewrite(&centers, &rows, INT64_MIN, NULL, 0, true);
    cli_centers_tell_rewrite(&centers, &rows, INT64_MIN, NULL, 0, false);
    put_center("older", 20, 30);
    cli_centers_tell_rewrite(&centers, &rows, 25 * NS_PER_S, NULL, 0, false);
    cr_assert_stderr_eq_str(
        LINE "--db fleet --table t --where site=ship-7 --again\n" LINE
             "--db fleet --table t --where site=ship-7 --to 1970-01-01T00:00:20Z\n" LINE
             "--db fleet --table t --where site=ship-7 --to 1970-01-01T00:00:30Z\n");
}

Test(cli_centers, an_uplink_without_a_command_still_counts_as_ignoring)
{
    static const char *const findings[][2] = {
        {"continuous query", "keeps"}, {"uplink", "changes"}, {"uplink", "keeps"}};

    put_text(STATEMENT_SERIES, "readers", "");
    for (size_t i = 0; i < 3; i++) {
        cr_assert_not(cli_centers_ignoring(&centers));
        for (int column = 0; column < EXPLAIN_COLUMNS; column++)
            put_text(FIELD_STRING, "", findings[i][column == EXPLAIN_READER_EFFECT]);
    }
    cr_assert(cli_centers_ignoring(&centers));
}
