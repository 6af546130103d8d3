#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/write/decode/otlp_seen.h"

Test(otlp_seen, conflicts_are_found_among_more_points_than_slots)
{
    size_t size = otlp_seen_size(0);
    struct otlp_seen seen;

    otlp_seen_init(&seen, malloc(size), size);
    for (int64_t time_ns = 0; time_ns < 1000; time_ns++) {
        cr_assert_eq(otlp_seen_add(&seen, 7, time_ns, 1), ERR_OK);
        cr_assert_eq(otlp_seen_add(&seen, 7, time_ns, 1), ERR_OK);
        cr_assert_eq(otlp_seen_add(&seen, 7, time_ns, 2), ERR_INVALID);
    }
    free(seen.slots);
}
