#include <criterion/criterion.h>

#include "client/common/net/admission.h"
#include "client/common/net/tls_loop.h"

enum { MAX = 10000, FULL = MAX - 2 * 128 + 1 };

static uint32_t handshakes;
static uint64_t delay_ms;

uint32_t tls_loop_handshakes(void)
{
    return handshakes;
}

uint64_t conn_delay_ms(const struct conn *conn)
{
    (void)conn;
    return delay_ms;
}

/* How many of `count` connections of one age a sweep closes. */
static uint32_t closed(uint32_t open, uint32_t count, uint64_t age_ms)
{
    struct admission sweep = admission_begin(open, MAX);
    uint32_t late = 0;

    while (count-- > 0)
        late += admission_is_late(&sweep, NULL, age_ms);
    return late;
}

Test(admission, a_crowd_that_fits_is_not_hurried)
{
    cr_assert_eq(closed(FULL - 1, FULL - 1, ADMISSION_MS), 0);
    cr_assert_eq(closed(1, 1, ADMISSION_MS + 1), 1);
}

Test(admission, a_full_node_closes_all_but_the_newest_first)
{
    cr_assert_eq(closed(FULL, 1000, ADMISSION_FULL_MS), 0);
    cr_assert_eq(closed(FULL, 1000, ADMISSION_FULL_MS + 1), 1000 - ADMISSION_NEWEST);
    cr_assert_eq(closed(FULL, 1000, ADMISSION_HURRIED_MS + 1), 1000);
}

Test(admission, handshakes_are_hurried_when_they_exceed_the_memory_for_connections)
{
    handshakes = MAX / 3;
    cr_assert_eq(closed(handshakes, 1000, ADMISSION_MS), 0);
    handshakes++;
    cr_assert_eq(closed(handshakes, 1000, ADMISSION_HURRIED_MS), 0);
    cr_assert_eq(closed(handshakes, 1000, ADMISSION_HURRIED_MS + 1), 1000);
}

Test(admission, a_low_limit_on_descriptors_is_no_lack_of_memory)
{
    handshakes = MAX / 2;
    admission_set_memory((uint64_t)3 * handshakes * ADMISSION_TLS_BYTES);
    cr_assert_eq(closed(handshakes, 1000, ADMISSION_MS), 0);
    handshakes++;
    cr_assert_eq(closed(handshakes, 1000, ADMISSION_MS), 1000);
}

Test(admission, the_wait_for_the_node_does_not_count)
{
    delay_ms = 60000;
    cr_assert_eq(closed(FULL, 1000, delay_ms + ADMISSION_HURRIED_MS), 0);
    cr_assert_eq(closed(1, 1, delay_ms + ADMISSION_MS + 1), 1);
}

Test(admission, spare_connections_leave_one_for_a_client)
{
    for (uint32_t max = 1; max < 100; max++)
        cr_assert_lt(2 * admission_spare(max), max);
    cr_assert_eq(admission_spare(UINT32_MAX), 128);
}

Test(admission, handshakes_get_the_free_memory_and_never_stop)
{
    admission_set_memory((uint64_t)MAX * ADMISSION_TLS_BYTES);
    cr_assert_gt(admission_handshakes_max(0), MAX / 2);
    cr_assert_eq(admission_handshakes_max(MAX), MAX / 16);
    cr_assert_eq(admission_handshakes_max(2 * MAX), MAX / 16);
    admission_set_memory(0);
    cr_assert_gt(admission_handshakes_max(1), 0);
}
