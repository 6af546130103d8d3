#include <criterion/criterion.h>

#include "node/rules/evaluate/alarm_progress.h"

Test(alarm_progress, a_successor_continues_from_before_the_last_evaluation)
{
    struct alarm_position written[12] = {[0] = {0, 7}, [11] = {40, 90}};
    struct bytes state = {0};

    alarm_progress_put(
        &(struct alarm_progress){.unchecked_ms = 3, .shards = 12, .positions = written}, 5000, true,
        &state);
    for (int restores = 0; restores < 2; restores++) {
        struct alarm_position found[12] = {{0}};
        struct alarm_progress progress = {.shards = 12, .positions = found};
        struct rule_alert entry;

        for (struct slice rest = bytes_slice(&state); rule_state_next(&rest, &entry);) {
            cr_assert(alarm_progress_is_entry(&entry) && rule_state_has_rows(&entry));
            cr_assert_eq(rule_state_phase(&entry), RULE_INACTIVE);
            if (restores)
                alarm_progress_restore(&entry);
            alarm_progress_take(&progress, &entry);
        }
        cr_assert(progress.watched_ms == 5000 && progress.unchecked_ms == 3);
        cr_assert_eq(progress.due_ms, 5000 + ALARM_PROGRESS_MS);
        cr_assert(found[0].before == 7 && found[1].before == 0);
        cr_assert_eq(found[11].before, restores ? 40 : 90);
    }
    bytes_fini(&state);
}
