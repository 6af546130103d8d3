/*
 * fleet_rig.h - a registry, and the table of a meta leader that follows it. Source N has the ID and
 * the nonce N, and the tag site=ship-N.
 */
#ifndef TESTS_UNIT_NODE_SITE_FLEET_FLEET_RIG_H
#define TESTS_UNIT_NODE_SITE_FLEET_FLEET_RIG_H

#include <criterion/criterion.h>

#include "node/site/fleet/fleet_table.h"
#include "storage/base/clk.h"

enum { START_S = 1800000000, MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };

static struct registry registry;
static struct access clients;
static struct fleet_table table;
static struct options_fleet options = {.patience_ms = 15 * MINUTE_S * 1000};
static struct bytes record;
static uint64_t now_ms = 1000;
static uint32_t writes;

static inline void finish(void)
{
    fleet_table_fini(&table);
    registry_fini(&registry);
    access_fini(&clients);
    bytes_fini(&record);
}

static inline void follow(void)
{
    cr_assert_eq(fleet_table_follow(&table, &registry, &clients, now_ms), ERR_OK);
}

static inline void add_source(uint64_t id)
{
    char tag[32];
    struct registry_source source = {.into = slice_from_text("fleet"),
                                     .storage = slice_from_text("fleet"),
                                     .name = slice_from_text("hq"),
                                     .database = slice_from_text("plant"),
                                     .host = slice_from_text("edge"),
                                     .id = id,
                                     .nonce = id,
                                     .counter = 1,
                                     .seen_ns = START_S * NS_PER_S};

    (void)snprintf(tag, sizeof tag, "site=ship-%u", (unsigned)id);
    source.tag = slice_from_text(tag);
    cr_assert_eq(registry_store_source(&registry, &source), ERR_OK, "%s", err_detail());
}

/** A new leader starts from the last record. */
static inline void fail_over(void)
{
    now_ms = 1000;
    cr_assert_eq(fleet_table_start(&table, bytes_text(&record), now_ms), ERR_OK);
    follow();
}

static inline void note(uint64_t id, enum fleet_reporting reporting, struct slice summary)
{
    fleet_table_note(&table,
                     &(struct fleet_contact){.id = id,
                                             .nonce = id,
                                             .release = slice_from_text("0.10.0"),
                                             .reporting = reporting,
                                             .report = {.lag_s = 7, .summary = summary}},
                     now_ms, START_S + (int64_t)(now_ms / 1000));
}

/** Let time pass, in which the sources from 1 to `connected` are in contact. */
static inline void run(uint32_t seconds, uint32_t step_s, uint32_t connected)
{
    for (uint32_t passed = 0; passed < seconds; passed += step_s) {
        now_ms += step_s * UINT64_C(1000);
        for (uint32_t id = 1; id <= connected; id++)
            note(id, FLEET_NOT_YET, (struct slice){0});
        if (!fleet_table_check(&table, &options, now_ms))
            continue;
        bytes_clear(&record);
        fleet_table_put_record(&table, now_ms, &record);
        fleet_table_stored(&table, now_ms);
        writes++;
    }
}

#endif
