/*
 * Counters by source stay bounded.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "node/api/status/line_source.h"

Test(line_source, counts_late_sources_together_and_gives_forbidden_ones_no_place)
{
    struct bytes out = {0};

    for (unsigned i = 0; i < 2 * (LINE_SOURCES_MAX + 10); i++) {
        unsigned number = i % (LINE_SOURCES_MAX + 10);
        struct in6_addr address = {
            .s6_addr = {0xfd, [14] = (uint8_t)(number >> 8), (uint8_t)number}};
        struct line_source source = line_source_of(LINE_UDP, &address, "d");

        line_source_add(&source, LINE_ROWS, 1);
        line_source_forbid(LINE_TCP, &address);
    }
    line_source_metrics(&out);
    bytes_put_u8(&out, 0);
    cr_assert_not_null(
        strstr((char *)out.data, "rows_total{port=\"udp\",source=\"fd00::ff\"} 2\n"));
    cr_assert_not_null(strstr((char *)out.data, "rows_total{port=\"udp\",source=\"other\"} 20\n"));
    cr_assert_null(strstr((char *)out.data, "port=\"tcp\",source"));
    bytes_fini(&out);
}
