/*
 * Names with NULs: shown within the limit for names, and found as they are shown.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "storage/base/shown_name.h"

Test(shown_name, fits_and_is_found_with_any_number_of_nuls)
{
    static const char padded[NAME_SIZE_MAX] = "a";

    for (size_t size = 2; size <= sizeof padded; size++) {
        char room[NAME_SIZE_MAX + 1] = "";
        struct slice stored = {padded, size}, shown = shown_name(stored, room);

        cr_assert_eq(strlen(room), size <= 342 ? 3 * size - 2 : size);
        cr_assert(shown_name_has_sign(room) && shown_name_is(stored, shown));
        cr_assert_not(shown_name_is((struct slice){padded, size - 1}, shown));
    }
}
