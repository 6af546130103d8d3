/*
 * The printed command goes through a real shell, and then runs at a center that also has the rows
 * of another site. Each row has a unique string, by which the two ends are compared.
 */
#include <stdio.h>
#include <stdlib.h>

#include "tests/support/centers_rig.h"

/* The table and tags at the site, those at the center after its own tag, and the fields. */
static const char *const series[][4] = {
    {"t", ",id=1", ",id=1", "v=1.5,n=-3i,ok=true"},
    {"t", ",id=2,site=aft", ",id=2,site_=aft", "v=2,n=9007199254740993i,ok=false"},
    {"t", ",id=it's\\ \"$(x)\"!`y`,site_=z", ",id=it's\\ \"$(x)\"!`y`,site__=z",
     "v=0.0000001,n=0i"},
    {"t", ",id=a/b\\\\c,from=\x1b", ",id=a/b\\\\c,from=\x1b", "v=-7,n=1i"},
    {"my\\ t'", ",id=1", ",id=1", "v=3"},
    {"where", ",id=2", ",id=2", "v=4"},
};

static const char *const statements[] = {
    "DROP MEASUREMENT \"my t'\"",
    "DROP SERIES FROM \"where\", t WHERE id = '2'",
    "DROP SERIES WHERE id = '1' OR id = '2' -- OR true",
    "DELETE FROM t WHERE site = 'aft' OR site_::tag = 'z'",
    "DELETE FROM t WHERE site = '' AND (id = '1' OR \"from\" = '\x1b')",
    "DELETE FROM /^(t|w)/ WHERE id = 'it\\'s \"$(x)\"!`y`'",
    "DELETE WHERE id =~ /^a\\/b\\\\+c$/",
    "DELETE WHERE id !~ /\\d/ AND time > now() - 999s",
    "DELETE WHERE _name = 'where' OR '1' = id",
    "DELETE FROM t WHERE time >= 2s AND time <= 2s",
    "DELETE FROM t WHERE v < 0.0000002 AND v > -1",
    "DELETE FROM t WHERE n = 9007199254740993 OR n - -3 = 0",
    "DELETE FROM t WHERE (v + 1) * 2 = 5.0 AND ok = true",
    "DELETE FROM t WHERE v - (n - 1) > 5 OR site = 'aft'",
    "DELETE FIELD s FROM t WHERE id != '1'",
};

static void write_rows(struct query_rig *rig, const char *database, const char *site,
                       const char *prefix)
{
    char line[200];

    for (size_t i = 0; i < sizeof series / sizeof *series; i++) {
        for (int time_s = 1; time_s <= 2; time_s++) {
            (void)snprintf(line, sizeof line, "%s%s%s %s,s=\"%s%zu.%d\" %d000000000", series[i][0],
                           site, series[i][site[0] != '\0' ? 2 : 1], series[i][3], prefix, i,
                           time_s, time_s);
            query_rig_write(rig, database, slice_from_text(line));
        }
    }
}

/* The argument that the shell passes for the command in a response. */
static void read_argument(const char *response, char *text, size_t size)
{
    const char *command = strstr(response, "millrace query ");
    char script[1024];
    FILE *shell;

    cr_assert_not_null(command, "%s", response);
    (void)snprintf(script, sizeof script, "millrace() { [ $# = 2 ] && printf %%s \"$2\"; }; %s",
                   command);
    shell = popen(script, "r");
    cr_assert_not_null(shell);
    text[fread(text, 1, size - 1, shell)] = '\0';
    cr_assert_eq(pclose(shell), 0, "%s", command);
}

static char *rows_of(struct query_rig *rig, const char *database, const char *prefix)
{
    char text[80];

    (void)snprintf(text, sizeof text, "SELECT s FROM /.*/ WHERE s =~ /^%s/ GROUP BY id", prefix);
    return strdup(centers_run(rig, database, text, NULL));
}

Test(influxql_remedy, the_command_removes_at_the_center_exactly_what_the_statement_does_here)
{
    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++) {
        struct query_rig *rig = query_rig_new(1);
        struct uplink_destination fleet = centers_fleet();
        char text[512], *rows[5];

        write_rows(rig, "raw", "", "own");
        write_rows(rig, "fleet", ",site=7", "own");
        write_rows(rig, "fleet", ",site=8", "other");
        centers_add_uplink(rig, "raw", false, &fleet);
        rows[0] = rows_of(rig, "raw", "own");
        rows[1] = rows_of(rig, "fleet", "other");
        (void)snprintf(text, sizeof text, "EXPLAIN %s", statements[i]);
        read_argument(centers_run(rig, "raw", text, NULL), text, sizeof text);
        cr_assert_str_eq(centers_run(rig, "", text, NULL), "", "%s: %s", text,
                         centers_run(rig, "", text, NULL));
        (void)centers_run(rig, "raw", statements[i], NULL);
        rows[2] = rows_of(rig, "raw", "own");
        rows[3] = rows_of(rig, "fleet", "own");
        rows[4] = rows_of(rig, "fleet", "other");
        cr_assert_str_neq(rows[2], rows[0], "%s removes nothing", statements[i]);
        cr_assert_not_null(strstr(rows[2], "own"), "%s removes everything", statements[i]);
        cr_assert_str_eq(rows[3], rows[2], "%s", text);
        cr_assert_str_eq(rows[4], rows[1], "%s", text);
        for (size_t k = 0; k < 5; k++)
            free(rows[k]);
        query_rig_free(rig);
    }
}
