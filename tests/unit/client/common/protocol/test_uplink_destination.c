#include "client/common/protocol/uplink_destination.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/disk/file.h"

Test(uplink_destination, the_golden_one_is_read_and_written_and_corruption_is_refused)
{
    struct uplink_destination destination;
    struct bytes bytes = {0};
    struct slice golden;
    uint8_t *data;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/uplink_destination_v1.bin", 4096, &data,
                               &golden.size),
                 ERR_OK);
    golden.data = (char *)data;
    cr_assert_eq(uplink_destination_get(golden, &destination), ERR_OK);
    cr_assert(destination.is_site && destination.guarded_ns == 100);
    cr_assert(slice_equal(destination.into, slice_from_text("fleet")));
    cr_assert(slice_equal(destination.tag, slice_from_text("site=7")));
    cr_assert(slice_equal(destination.tables, slice_from_text("\4pump\4tank")));
    uplink_destination_put(&destination, &bytes);
    cr_assert(slice_equal(bytes_text(&bytes), golden));
    cr_assert_eq(uplink_destination_get((struct slice){"", 0}, &destination), ERR_INVALID);
    cr_assert_eq(uplink_destination_get((struct slice){golden.data, golden.size - 1}, &destination),
                 ERR_INVALID);
    bytes.data[bytes.size - 1] = 0;
    cr_assert_eq(uplink_destination_get(bytes_text(&bytes), &destination), ERR_INVALID);
    bytes.data[0]++;
    cr_assert_eq(uplink_destination_get(bytes_text(&bytes), &destination), ERR_VERSION);
    bytes_fini(&bytes);
    free(data);
}

Test(uplink_destination, a_list_of_tables_is_stored_whole_or_not_at_all)
{
    struct uplink_destination destination = {.into = {"d", 1}, .tag = {"", 0}};
    struct bytes tables = {0}, bytes = {0};

    while (tables.size < REGISTRY_STATE_MAX)
        bytes_put_slice(&tables, slice_from_text("pump"));
    destination.tables = bytes_text(&tables);
    uplink_destination_put(&destination, &bytes);
    cr_assert_eq(uplink_destination_get(bytes_text(&bytes), &destination), ERR_OK);
    cr_assert_eq(destination.tables.size, 0);
    bytes_fini(&tables);
    bytes_fini(&bytes);
}
