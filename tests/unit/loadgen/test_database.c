/* tests/integration/operate/test_loadgen.py has the checks that query a site. */
#include "loadgen/database.h"

#include <criterion/criterion.h>
#include <jansson.h>
#include <string.h>

Test(database, any_policy_of_a_database_that_an_uplink_sends_is_refused)
{
    json_t *status = json_pack("{s:[{s:s}, {s:s}]}", "uplinks", "database", "a", "database", "b/c");
    static const char *const names[] = {"a", "a/load", "b", "b/c"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        cr_assert_eq(database_check(NULL, names[i], status, &(bool){false}), ERR_INVALID);
        cr_assert_not_null(strstr(err_detail(), "an uplink sends"));
    }
    json_decref(status);
}
