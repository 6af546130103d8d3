#include "node/site/fleet/fleet_watermarks.h"

#include "tests/unit/node/site/fleet/fleet_rig.h"

#define START_MS (START_S * INT64_C(1000))

static struct fleet_watermarks marks;
static struct schema_map map;

static void end(void)
{
    fleet_watermarks_fini(&marks);
    schema_map_fini(&map);
    finish();
}

TestSuite(fleet_watermarks, .fini = end);

static void follow_sources(void)
{
    cr_assert_eq(fleet_watermarks_follow(&marks, &registry, &map), ERR_OK);
}

static void begin(void)
{
    cr_assert_eq(schema_map_add_database(&map, slice_from_text("fleet")), ERR_OK);
    add_source(1);
    follow_sources();
}

/* The times are relative to the start. */
static void report(uint64_t id, int64_t watermark_ms, int64_t center_ms)
{
    struct fleet_contact contact = {.id = id, .nonce = id, .has_progress = true};
    struct bytes bytes = {0};

    fleet_wire_put_progress(&(struct fleet_progress){START_MS + watermark_ms, {"", 0}}, &bytes);
    contact.progress = bytes_text(&bytes);
    fleet_watermarks_note(&marks, &contact, now_ms, START_MS + center_ms);
    bytes_fini(&bytes);
}

static struct watermark only_watermark(void)
{
    struct watermarks_source source;
    struct reader reader;

    bytes_clear(&record);
    fleet_watermarks_put(&marks, (struct slice){"", 0}, 4096, &record);
    reader = watermarks_open(bytes_text(&record));
    cr_assert(watermarks_next_source(&reader, &source) && reader_done(&reader));
    source.own.time_ms -= START_MS;
    return source.own;
}

Test(fleet_watermarks, a_report_replaces_the_estimate_and_neither_goes_back_nor_ahead)
{
    struct fleet_contact old = {1, 1, 5, .reporting = FLEET_REPORTED, .report.lag_s = 20};

    begin();
    cr_assert(only_watermark().is_estimated && only_watermark().time_ms == 0);
    fleet_watermarks_note(&marks, &old, now_ms, START_MS + 60000);
    cr_assert(only_watermark().is_estimated && only_watermark().time_ms == 35000);
    report(1, -500, 60000);
    cr_assert(!only_watermark().is_estimated && only_watermark().time_ms == -500);
    report(1, -9000, 60000);
    cr_assert_eq(only_watermark().time_ms, -500);
    report(1, 3600000, 61000);
    cr_assert_eq(only_watermark().time_ms, 61000);
    registry.entries[0].source.nonce++;
    follow_sources();
    report(1, 70000, 70000);
    cr_assert_eq(only_watermark().time_ms, 61000, "that connection was replaced");
}

Test(fleet_watermarks, it_is_stored_when_a_site_stops_and_otherwise_hourly)
{
    uint32_t count = 0;

    begin();
    for (int64_t second = 0; second < 2 * HOUR_S + 60; second++, now_ms += 1000) {
        if (second < 2 * HOUR_S + 30)
            report(1, second * 1000, second * 1000);
        if (fleet_watermarks_is_due(&marks, now_ms)) {
            (void)only_watermark();
            fleet_watermarks_stored(&marks, now_ms);
            count++;
        }
    }
    cr_assert_eq(count, 4);
    cr_assert_eq(fleet_watermarks_start(&marks, bytes_text(&record), 0, now_ms), ERR_OK);
    follow_sources();
    cr_assert_eq(only_watermark().time_ms, (2 * HOUR_S + 29) * 1000);
}

Test(fleet_watermarks, a_dismissed_source_is_closed_until_another_one_has_its_tag)
{
    struct registry_source next;

    begin();
    report(1, 5000, 5000);
    next = registry.entries[0].source;
    next.id = next.nonce = 2;
    next.state = REGISTRY_REFUSED;
    cr_assert_eq(registry_store_source(&registry, &next), ERR_OK);
    registry_remove_source(&registry, 1);
    follow_sources();
    cr_assert(only_watermark().is_closed && only_watermark().time_ms == 5000);
    registry.entries[0].source.state = REGISTRY_ACTIVE;
    follow_sources();
    report(2, 0, 9000);
    cr_assert(!only_watermark().is_closed && only_watermark().time_ms == 5000);
}

Test(fleet_watermarks, after_a_restore_it_is_in_doubt_until_its_site_reports_even_an_earlier_one)
{
    begin();
    report(1, 5000, 5000);
    for (int failover = 0; failover < 2; failover++) {
        (void)only_watermark();
        cr_assert_eq(fleet_watermarks_start(&marks, bytes_text(&record), 2, now_ms), ERR_OK);
        follow_sources();
        report(1, -START_MS, 9000);
        cr_assert(only_watermark().is_in_doubt && only_watermark().time_ms == 5000);
    }
    report(1, 3000, 9000);
    cr_assert(!only_watermark().is_in_doubt && only_watermark().time_ms == 3000);
}
