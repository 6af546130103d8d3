#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/write/decode/otlp_seen.h"

Test(otlp_seen, conflicts_are_found_among_more_points_than_slots)
{
    static struct classic_point point;
    size_t size = otlp_seen_size(0);
    struct otlp_seen seen;

    otlp_seen_init(&seen, malloc(size), size);
    classic_point_init(&point, slice_from_text("m"));
    classic_point_add(&point, CLASSIC_VALUE, 0);
    for (point.time_ns = 0; point.time_ns < 1000; point.time_ns++) {
        cr_assert_eq(otlp_seen_add(&seen, &point, 1), ERR_OK);
        cr_assert_eq(otlp_seen_add(&seen, &point, 1), ERR_OK);
        cr_assert_eq(otlp_seen_add(&seen, &point, 2), ERR_INVALID);
    }
    free(seen.slots);
}
