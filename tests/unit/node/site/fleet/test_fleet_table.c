/* Silence across failovers, and the wear of its record. */
#include <stdlib.h>

#include "client/common/protocol/documents.h"
#include "storage/disk/file.h"
#include "tests/support/seed.h"
#include "tests/unit/node/site/fleet/fleet_rig.h"

TestSuite(fleet_table, .fini = finish);

static void start_with(uint32_t count)
{
    for (uint32_t id = count; id > 0; id--)
        add_source(id);
    fail_over();
}

Test(fleet_table, a_site_is_silent_after_its_patience_and_until_it_returns)
{
    (void)snprintf(options.patience_by_site, sizeof options.patience_by_site, "*-3=2d, ship-4=0");
    start_with(4);
    run(15 * MINUTE_S - 1, 1, 1);
    cr_assert_not(table.sites[1].is_silent);
    run(1, 1, 1);
    cr_assert(!table.sites[0].is_silent && table.sites[1].is_silent && !table.sites[2].is_silent);
    run(2 * DAY_S, 5, 1);
    cr_assert(table.sites[2].is_silent && !table.sites[3].is_silent);
    run(1, 1, 2);
    cr_assert_not(table.sites[1].is_silent);
    registry_remove_source(&registry, 3);
    registry_find_source(&registry, 4)->state = REGISTRY_SUPERSEDED;
    follow();
    cr_assert_eq(table.count, 2);
}

Test(fleet_table, a_new_leader_keeps_the_silent_sites_and_waits_for_the_others)
{
    start_with(3);
    run(MINUTE_S, 1, 2);
    run(15 * MINUTE_S - 30, 1, 1);
    cr_assert(!table.sites[1].is_silent && table.sites[2].is_silent);
    fail_over();
    run(1, 1, 0);
    cr_assert(table.sites[2].is_silent);
    cr_assert(
        slice_is((struct slice){table.sites[1].version, table.sites[1].version_size}, "0.10.0"));
    cr_assert_eq(table.sites[1].contact_s, START_S + 1 + MINUTE_S);
    run(FLEET_TABLE_RECONNECT_MS / 1000 - 2, 1, 0);
    cr_assert(!table.sites[0].is_silent && !table.sites[1].is_silent);

    registry_find_source(&registry, 3)->counter++; /* It has returned, and that was not recorded. */
    fail_over();
    run(1, 1, 0);
    cr_assert_not(table.sites[2].is_silent);
}

Test(fleet_table, failovers_neither_hide_a_silent_ship_nor_report_one_early)
{
    uint64_t seed = seed_of_run("fleet_table");
    uint32_t silent_s = 0;

    options.patience_ms = 3 * DAY_S * 1000;
    start_with(2);
    while (!table.sites[1].is_silent) {
        uint32_t term_s = 3 * HOUR_S + 5 * (uint32_t)seed_below(&seed, HOUR_S);

        fail_over();
        run(term_s, 5, 1);
        silent_s += term_s;
        cr_assert_not(table.sites[0].is_silent);
        cr_assert_lt(silent_s, 5 * DAY_S);
    }
    cr_assert_geq(silent_s, 3 * DAY_S);
}

Test(fleet_table, a_healthy_fleet_is_stored_hourly_and_a_restless_one_with_pauses)
{
    start_with(100);
    run(DAY_S, 8, 100);
    cr_assert(writes >= 23 && writes <= 25, "%u", writes);
    writes = 0;
    for (uint32_t round = 0; round < 72; round++) {
        for (uint32_t connected = 100; connected > 0; connected--)
            run(12, 6, connected - 1);
    }
    cr_assert_leq(writes, DAY_S / 100);
}

Test(fleet_table, the_record_of_the_largest_fleet_fits_a_document)
{
    table.sites = calloc(REGISTRY_SOURCES_MAX, sizeof *table.sites);
    for (table.count = 0; table.count < REGISTRY_SOURCES_MAX; table.count++)
        table.sites[table.count] = (struct fleet_site){.id = table.count + 1,
                                                       .counter = UINT64_MAX,
                                                       .contact_s = INT64_MAX,
                                                       .version_size = FLEET_WORD_MAX};
    fleet_table_put_record(&table, now_ms, &record);
    cr_assert_leq(record.size, DOCUMENT_SIZE_MAX);
    cr_assert_eq(fleet_table_start(&table, bytes_text(&record), now_ms), ERR_OK);
    cr_assert_eq(table.count, REGISTRY_SOURCES_MAX);
}

Test(fleet_table, a_replaced_connection_reports_nothing_and_a_new_one_keeps_the_report)
{
    struct bytes summary = {0};

    fleet_wire_put_summary(&(struct fleet_summary){.version = slice_from_text("0.11.0")},
                           FLEET_SUMMARY_MAX, &summary);
    start_with(2);
    registry_find_source(&registry, 2)->nonce = 9;
    note(1, FLEET_REPORTED, bytes_text(&summary));
    note(2, FLEET_REPORTED, bytes_text(&summary));
    note(3, FLEET_REPORTED, bytes_text(&summary));
    cr_assert(table.count == 2 && !table.sites[1].has_lag && table.sites[1].summary.size == 0);
    note(1, FLEET_NOT_YET, (struct slice){0});
    cr_assert(table.sites[0].summary.size == summary.size && table.sites[0].version[3] == '1');
    bytes_fini(&summary);
}

Test(fleet_table, writes_and_reads_the_golden_record)
{
    uint8_t *golden;
    size_t size;

    start_with(2);
    run(20 * MINUTE_S, 1, 1);
    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/fleet_v1.bin", 4096, &golden, &size),
                 ERR_OK);
    cr_assert(slice_equal(bytes_text(&record), (struct slice){(char *)golden, size}));
    cr_assert_eq(fleet_table_start(&table, (struct slice){(char *)golden, size}, 0), ERR_OK);
    cr_assert(table.count == 2 && table.sites[1].is_silent && table.sites[1].heard_ms == -900000);
    cr_assert_eq(fleet_table_start(&table, (struct slice){(char *)golden, size - 1}, 0),
                 ERR_CORRUPT);
    golden[0]++;
    cr_assert_eq(fleet_table_start(&table, (struct slice){(char *)golden, size}, 0), ERR_VERSION);
    cr_assert_eq(table.count, 0);
    free(golden);
}

/* The hash of its token is its name. */
static void add_client(const char *name, const char *tag, bool is_used)
{
    uint8_t hash[ACCESS_HASH_SIZE] = {0};
    struct access_order request = {ACCESS_SET, slice_from_text(name), ACCESS_WRITER,
                                   .tag = slice_from_text(tag)};
    struct bytes note = {0};

    memcpy(hash, name, strlen(name) + 1);
    cr_assert_eq(access_apply(&clients, &request), ERR_OK);
    request = (struct access_order){ACCESS_ADD_TOKEN, request.name,
                                    .token = {(const char *)hash, sizeof hash}, .time_s = START_S};
    cr_assert_eq(access_apply(&clients, &request), ERR_OK);
    access_put_note(&(struct access_note){hash, .used_s = is_used ? START_S : 0}, &note);
    request = (struct access_order){ACCESS_NOTE, .batch = bytes_text(&note), .time_s = START_S};
    cr_assert_eq(access_apply(&clients, &request), ERR_OK);
    bytes_fini(&note);
    follow();
}

Test(fleet_table, a_site_that_never_connects_is_missed_but_no_other_client)
{
    add_source(1);
    fail_over();
    add_client("spare", "site=ship-1", false);
    add_client("dismissed", "site=ship-9", true);
    add_client("press", "line=3", false);
    add_client("meter", "", false);
    cr_assert_eq(table.count, 1);
    add_client("uplink-2", "site=ship-2", false);
    run(10 * MINUTE_S, 5, 1);
    fail_over();
    cr_assert(table.count == 2 && slice_is(fleet_table_name(&table.sites[1]), "ship-2"));
    add_client("uplink-2", "site=ship-2", false);
    run(4 * MINUTE_S, 5, 1);
    cr_assert(!table.sites[1].is_silent);
    run(5 * MINUTE_S, 5, 1);
    cr_assert(table.count == 2 && table.sites[1].is_silent);
    add_source(2);
    follow();
    cr_assert(table.count == 2 && table.sites[1].id == 2 && !table.sites[1].is_silent);
}
