#include "client/uplink/uplink_watermark.h"

#include <criterion/criterion.h>

#include "client/common/protocol/fleet_wire.h"
#include "client/common/protocol/watermarks.h"
#include "storage/base/clk.h"

static struct uplink_watermark watermark;
static struct uplink_watermark_state state = {.every_ns = 10 * NS_PER_S};
static struct fleet_progress sent;
static struct bytes frame;

static void end(void)
{
    uplink_watermark_reset(&watermark);
    bytes_fini(&frame);
}

TestSuite(uplink_watermark, .fini = end);

/* Returns the seconds of the watermark that is sent at a second, or -1. */
static int64_t send_at(int64_t second)
{
    state.now_ms = (uint64_t)second * 1000;
    state.progress.watermark_ns = second / 10 * 10 * NS_PER_S;
    bytes_clear(&frame);
    if (!uplink_watermark_next(&watermark, &state, &frame))
        return -1;
    cr_assert_eq(fleet_wire_get_progress(bytes_text(&frame), &sent), ERR_OK);
    return sent.watermark_ms / 1000;
}

Test(uplink_watermark, it_is_sent_after_each_round_with_rows_and_otherwise_once_a_minute)
{
    uint32_t count = 0;

    cr_assert(send_at(0) == 0 && send_at(1) == -1 && send_at(10) == 10 && send_at(20) == -1);
    state.rows++;
    cr_assert(send_at(21) == 20 && send_at(22) == -1);
    for (int64_t second = 23; second < 23 + 3600; second++)
        count += send_at(second) > 0;
    cr_assert_eq(count, 3600 / 55);
}

Test(uplink_watermark, those_of_its_own_sites_wait_until_their_late_rows_are_sent)
{
    struct target_tag own = {"site", "north"};
    struct bytes list = {0}, tags = {0};
    struct watermark item;
    struct reader upstream;
    struct tag tag;

    watermarks_put_tag((struct tag){slice_from_text("site"), slice_from_text("a")}, &tags);
    watermarks_put_head(1, &list);
    watermarks_put_source(
        &(struct watermarks_source){
            1, slice_from_text("fleet"), {bytes_text(&tags), .time_ms = 4000}, {"", 0}},
        &list);
    state.has_sources = true;
    cr_assert(send_at(10) == 0 && uplink_watermark_needs_list(&watermark, &state));
    cr_assert_eq(uplink_watermark_take_list(&watermark, bytes_text(&list), &own, 11 * NS_PER_S),
                 ERR_OK);
    state.progress.written_ns = 10 * NS_PER_S;
    cr_assert(send_at(30) == -1 && !uplink_watermark_needs_list(&watermark, &state));
    state.progress.written_ns = 30 * NS_PER_S;
    cr_assert_eq(send_at(31), 30);
    upstream = reader_on(sent.upstream.data, sent.upstream.size);
    cr_assert(watermarks_next(&upstream, &item) && watermarks_next_tag(&item.tags, &tag));
    cr_assert(item.time_ms == 4000 && slice_is(tag.name, "site_") && slice_is(tag.value, "a"));
    bytes_fini(&list);
    bytes_fini(&tags);
}
