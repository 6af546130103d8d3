/*
 * Which variables are left out as too large, and when they are tried again.
 */
#include "client/gateway/opcua/opcua_items.h"

#include "tests/unit/client/gateway/opcua/collector_rig.h"

TestSuite(opcua_items, .init = start, .fini = finish);

Test(opcua_items, a_server_that_delivers_no_value_blames_none)
{
    run_until(2);
    plc.hangs = true;
    plc.read_error = ERR_UNAVAILABLE;
    for (int i = 0; i < 50; i++)
        cr_assert_eq(opcua_collector_step(collector), ERR_UNAVAILABLE);
    plc.hangs = false;
    plc.read_error = ERR_OK;
    run_until(5);
    expect_survey(VARIABLES, "");
    cr_assert_eq(stored[5], VARIABLES);
}

Test(opcua_items, a_value_that_alone_cannot_be_read_is_retried_after_a_growing_pause)
{
    const struct opcua_variable *image;

    run_until(2);
    image = &collector->series.variables[0];
    plc.hangs = plc.has_image = true;
    for (int i = 0; i < 10 && image->state == OPCUA_MONITORED; i++)
        (void)(opcua_collector_step(collector) == ERR_OK);
    expect_survey(VARIABLES - 1, "v0: " OPCUA_TOO_LARGE);
    plc.hangs = false;
    plc.last_change = 1;
    run_until(63);
    cr_assert(image->state == OPCUA_REFUSED && image->oversize_pause_ns == 120 * NS_PER_S);
    plc.has_image = false;
    run_until(180);
    cr_assert_eq(image->state, OPCUA_REFUSED);
    run_until(185);
    expect_survey(VARIABLES, "");
}
