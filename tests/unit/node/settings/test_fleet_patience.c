#include <criterion/criterion.h>

#include "node/settings/fleet_patience.h"

Test(fleet_patience, the_first_name_that_matches_applies)
{
    static const struct options_fleet fleet = {900000, "ship-7=1h30m, ship-*=14d,lab=0"};

    cr_assert_eq(fleet_patience_check(fleet.patience_by_site), ERR_OK);
    cr_assert_eq(fleet_patience_of(&fleet, "ship-7"), 5400000);
    cr_assert_eq(fleet_patience_of(&fleet, "ship-70"), UINT64_C(14) * 86400000);
    cr_assert_eq(fleet_patience_of(&fleet, "lab"), 0);
    cr_assert_eq(fleet_patience_of(&fleet, "lab-2"), 900000);
}

Test(fleet_patience, an_entry_needs_a_name_and_a_duration_with_a_unit)
{
    static const char *const invalid[] = {"ship", "=1d", "ship=", "ship=14", "a=1d,b", "a=-1d"};

    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        cr_assert_eq(fleet_patience_check(invalid[i]), ERR_INVALID, "%s", invalid[i]);
}
