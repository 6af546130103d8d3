/*
 * Fuzzes the state that an uplink keeps in its mark. The input is the number of ranges minus one, a
 * byte for each range that says whether it has a pass, and then the state. It must be possible to
 * plan, rewind, encode and decode an accepted state.
 */
#include "client/uplink/send/uplink_plan.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct uplink_spans spans;
    struct reader input = reader_on(data, size);
    struct mark mark = {.range_count = 1 + reader_u8(&input) % MARK_RANGES_MAX};
    int64_t time_ns = (int64_t)(size % 32) * 10 * NS_PER_S;
    struct bytes state = {0};

    for (uint32_t i = 0; i < mark.range_count; i++) {
        uint8_t choice = reader_u8(&input);

        mark.ranges[i] = (struct mark_range){i == 0 ? INT64_MIN : i * 20 * NS_PER_S, choice / 2,
                                             choice % 2 == 1 ? choice : 0};
    }
    mark.state = (struct slice){(const char *)input.at, reader_left(&input)};
    if (uplink_spans_read(&spans, &mark) != ERR_OK)
        return 0;
    (void)uplink_plan_split(&spans, time_ns, NS_PER_S);
    uplink_spans_rewind(&spans, time_ns / 3, time_ns / 2);
    uplink_spans_repeat(&spans, (struct uplink_range){time_ns / 4, time_ns, 1, false}, size % 8);
    (void)uplink_plan_join(&spans, time_ns, NS_PER_S);
    CHECK(uplink_spans_write(&spans, &mark, &state) == ERR_OK);
    CHECK(state.size <= MARK_STATE_MAX);
    CHECK(uplink_spans_read(&spans, &mark) == ERR_OK);
    for (uint32_t i = 1; i < spans.count; i++)
        CHECK(spans.span[i - 1].from_ns < spans.span[i].from_ns);
    bytes_fini(&state);
    return 0;
}
