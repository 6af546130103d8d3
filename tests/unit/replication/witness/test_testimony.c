#include <criterion/criterion.h>
#include <stdlib.h>

#include "replication/witness/testimony.h"

static const struct testimony sample = {
    .start = 1,
    .serial = 2,
    .epoch = 3,
    .sure = true,
    .led = true,
    .old_by = 9,
    .entries = 4,
    .whole_s = 5,
    .plan = TESTIMONY_GO_ALONE,
    .era = {.number = 1, .founder = 9, .id = 6},
    .next_era = {.number = 2, .founder = 7, .id = 8},
    .count = 2,
    .servers = {7, 9},
    .lineages = {{1, 2, {{10, 11}, {12, 13}}}, {3, 0, {{0}}}},
};

Test(testimony, the_golden_bytes_are_of_this_format)
{
    struct bytes made = {0}, again = {0};
    struct testimony read;
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/testimony_v1.bin", TESTIMONY_PAGE,
                               &golden, &size),
                 ERR_OK);
    cr_assert_eq(testimony_decode(golden, size, &read), ERR_OK, "%s", err_detail());
    testimony_encode(&sample, &made);
    testimony_encode(&read, &again);
    cr_assert(made.size == size && again.size == size);
    cr_assert_arr_eq(made.data, golden, size);
    cr_assert_arr_eq(again.data, golden, size);
    for (size_t at = 0; at < size; at++) {
        cr_assert_eq(testimony_decode(golden, at, &read), ERR_CORRUPT);
        golden[at] ^= 1;
        cr_assert_eq(testimony_decode(golden, size, &read), ERR_CORRUPT);
        golden[at] ^= 1;
    }
    bytes_fini(&made);
    bytes_fini(&again);
    free(golden);
}

Test(testimony, of_nine_nodes_fits_a_page)
{
    struct testimony full = {.count = TESTIMONY_V1_SERVERS_MAX};
    struct bytes bytes = {0};

    for (uint32_t i = 0; i < full.count; i++) {
        full.servers[i] = i + 1;
        full.lineages[i].length = 1000;
    }
    testimony_encode(&full, &bytes);
    cr_assert_leq(bytes.size, TESTIMONY_PAGE);
    cr_assert_eq(testimony_decode(bytes.data, bytes.size, &full), ERR_OK);
    bytes_fini(&bytes);
}
