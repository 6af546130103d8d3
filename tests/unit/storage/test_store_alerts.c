#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/store_alerts.h"
#include "tests/support/admit.h"
#include "tests/support/store_rig.h"

enum { SERIES_MAX = 10, RULES = 77 };

static struct store_rig replica;
static uint64_t sequence;

static uint64_t series_max(void *ctx, struct slice name)
{
    (void)ctx;
    (void)name;
    return SERIES_MAX;
}

static void set_up(void)
{
    store_rig_init(&replica);
    replica.options.database_series_max = series_max;
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    store_alerts_set_producer(replica.store, RULES);
}

static void tear_down(void)
{
    store_rig_fini(&replica);
}

TestSuite(store_alerts, .init = set_up, .fini = tear_down);

/* Try to add series to a table, and return how many are admitted. */
static unsigned add(uint64_t producer, const char *table, unsigned count)
{
    static unsigned next_id;
    unsigned admitted = 0;

    for (unsigned i = 0; i < count; i++) {
        struct entries_from from = {.producer = producer,
                                    .epoch = producer != 0,
                                    .sequence = producer != 0 ? sequence + 1 : 0};
        struct entries_value value = {table, NULL, 1, "value", FIELD_INT, 1, NULL, 0};
        enum store_outcome outcome;
        struct buf *entry;
        bool duplicate;
        char host[16];

        (void)snprintf(host, sizeof host, "%u", next_id++);
        value.host = host;
        entry = entries_block(&from, &value, 1);
        if (store_admit(replica.store, entry, 1, &duplicate) != ERR_OK) {
            buf_unref(entry);
            continue;
        }
        cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK);
        sequence += producer != 0;
        admitted++;
    }
    return admitted;
}

Test(store_alerts, only_a_checkpoint_with_its_two_tags_is_own)
{
    struct tag tags[] = {
        {{"alert", 5}, {"a", 1}}, {{"rule", 4}, {"1", 1}}, {{"site", 4}, {"x", 1}}};
    char key[100];

    for (size_t count = 1; count <= 3; count++) {
        size_t size = key_write(slice_from_text("db"), slice_from_text("ALERTS_CHECKPOINT"), tags,
                                count, key, sizeof key);

        cr_assert_eq(store_alerts_kind_of((struct slice){key, size}),
                     count == 2 ? STORE_ALERTS_CHECKPOINT : STORE_ALERTS_NONE);
    }
    cr_assert_eq(store_alerts_kind_of((struct slice){"\377", 1}), STORE_ALERTS_NONE);
}

Test(store_alerts, the_alerts_of_clients_count)
{
    cr_assert_eq(add(0, "ALERTS", 4) + add(0, "ALERTS_CHECKPOINT", 4), 8);
    cr_assert_eq(add(0, "cpu", 5), SERIES_MAX - 8);
    cr_assert_eq(add(0, "ALERTS_FOR_STATE", 1), 0);
}

Test(store_alerts, rules_store_their_alerts_in_a_full_database_but_nothing_else)
{
    cr_assert_eq(add(0, "cpu", 20), SERIES_MAX);
    cr_assert_eq(add(RULES, "ALERTS", 20), 20);
    cr_assert_eq(add(RULES, "recorded", 1), 0);
}
