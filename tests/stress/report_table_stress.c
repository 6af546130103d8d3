/*
 * Threads write, remove and read reports of all kinds at once, and flood each. No update may be
 * lost, and no record may be torn.
 */
#include "node/worker/report_table.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "tests/support/threads.h"

enum { TURNS = 20000, KEYS = 100, RECORD_MAX = 64, COUNTED = REPORT_QUOTA };

static void check_record(void *ctx, uint64_t key, const void *record, size_t size)
{
    (void)ctx, (void)key;
    for (size_t i = 0; i < size; i++)
        CHECK(((const uint8_t *)record)[i] == size);
}

static void increment(void *ctx, void *record)
{
    (void)ctx;
    ++*(uint64_t *)record;
}

static void run(uint32_t number)
{
    for (uint64_t turn = 0; turn < TURNS; turn++) {
        uint64_t random = key_hash(&(uint64_t){turn * THREADS + number}, sizeof random);
        enum report_kind kind = (enum report_kind)(random % REPORT_KINDS);
        uint64_t key = (random >> 16) % KEYS;
        size_t size = 1 + (size_t)(random >> 32) % RECORD_MAX;
        uint8_t record[RECORD_MAX];

        report_table_update((struct report_slot){.kind = REPORT_QUOTA}, sizeof turn, increment,
                            NULL);
        if ((int)kind == COUNTED)
            continue;
        report_table_put((struct report_slot){kind, key, turn, TURNS / 10},
                         memset(record, (int)size, size), size);
        if (report_table_get(kind, key, turn, sizeof record, record))
            check_record(NULL, key, record, record[0]);
        if (turn % 16 == 0 && !report_table_is_empty(kind))
            CHECK(report_table_each(kind, turn, check_record, NULL) <= KEYS);
        if (turn % 4 == 0 && report_table_lost(kind, turn) != NULL)
            report_table_remove(kind, key);
    }
}

int main(void)
{
    uint64_t count;

    log_line_set_level(LOG_ERROR);
    threads_run(run);
    CHECK(report_table_get(REPORT_QUOTA, 0, 0, sizeof count, &count));
    CHECK(count == (uint64_t)THREADS * TURNS);
    return 0;
}
