/*
 * The log writer with a budget. The tests count the writes that waited; none measures a time.
 */
#include <criterion/criterion.h>
#include <semaphore.h>

#include "replication/log/log_pace.h"
#include "tests/unit/replication/log/log_fixture.h"

#define SHORT_INTERVALS UINT64_C(48000000000) /* A write every 10 ms. */
#define LONG_INTERVALS  UINT64_C(1000000)     /* A write every second; it earns 9 bytes in one. */

enum { FILE_BYTES = 1024 * 1024, PAGE = 4096 };

static struct fixture *fixture;
static struct log_writer *writer;
static struct log_port *port;
static sem_t woken;
static uint64_t last_index;

static void wake(void *arg, uint32_t number)
{
    (void)arg;
    (void)number;
    (void)sem_post(&woken);
}

static void start(uint64_t bytes_per_day, uint64_t burst_bytes)
{
    fixture = fixture_new(FILE_BYTES);
    cr_assert_eq(sem_init(&woken, 0, 0), 0);
    cr_assert_eq(fixture_open(fixture), ERR_OK);
    cr_assert_eq(log_writer_start(fixture->log, 1, wake, NULL, &writer), ERR_OK);
    log_pace_enable(writer, bytes_per_day, burst_bytes, true);
    port = log_writer_port(writer, 0);
}

/* Every record must be in the log afterward. */
static void stop(void)
{
    log_writer_stop(writer);
    mem_disk_crash(fixture->disk, MEM_DISK_POWER, 1);
    fixture_close(fixture);
    cr_assert_eq(fixture_open(fixture), ERR_OK);
    cr_assert_eq(fixture->replayed_count, last_index);
    fixture_free(fixture);
}

static void append(uint32_t size)
{
    struct log_record record = {.group = 1, .kind = LOG_ENTRY, .index = ++last_index, .term = 1};

    record.payload = fixture_payload(&record, size);
    (void)log_port_append(port, &record);
}

static void ignore(void *arg, const struct log_done *done)
{
    (void)arg;
    (void)done;
}

static void commit(void)
{
    log_port_flush(port);
    while (log_port_collect(port, ignore, NULL) < last_index)
        (void)sem_wait(&woken);
}

Test(log_pace, small_writes_wait_once_the_bucket_is_empty)
{
    start(SHORT_INTERVALS, 0);
    for (uint64_t i = 1; i <= 5; i++) {
        append(100);
        commit();
        cr_assert_eq(log_pace_state(writer).paced_writes, i);
    }
    stop();
}

Test(log_pace, another_file_empties_the_bucket_without_debt)
{
    start(LONG_INTERVALS, 100 * PAGE);
    log_pace_charge_file(writer, 40 * PAGE);
    cr_assert_eq(log_pace_state(writer).left_bytes / PAGE, 60);
    log_pace_charge_file(writer, 4000 * PAGE);
    cr_assert_lt(log_pace_state(writer).left_bytes, PAGE);
    cr_assert_not(log_pace_state(writer).exceeded);
    stop();
}

Test(log_pace, a_small_write_costs_a_page_and_bulk_costs_nothing)
{
    uint64_t left_bytes;

    start(LONG_INTERVALS, 100 * PAGE);
    append(100);
    commit();
    left_bytes = log_pace_state(writer).left_bytes;
    cr_assert_eq(left_bytes / PAGE, 99);

    append(100);
    log_pace_mark_bulk(port);
    commit();
    append(WRITE_BUDGET_BULK_BYTES);
    commit();
    cr_assert_geq(log_pace_state(writer).left_bytes, left_bytes);
    cr_assert_eq(log_pace_state(writer).paced_writes, 0);
    stop();
}

Test(log_pace, an_urgent_record_does_not_wait_and_its_mark_does_not_last)
{
    start(SHORT_INTERVALS, 0);
    for (int i = 0; i < 20; i++) {
        append(100);
        append(100);
        log_pace_mark_urgent(port);
        cr_assert(log_pace_is_marked(port));
        commit();
        cr_assert_not(log_pace_is_marked(port));
    }
    cr_assert_eq(log_pace_state(writer).paced_writes, 0);
    append(100);
    commit();
    cr_assert_eq(log_pace_state(writer).paced_writes, 1);
    stop();
}

/* A mark or a bulk block may coincide with a scheduled write, but not most of the time. */
Test(log_pace, a_mark_ends_a_wait_that_has_begun)
{
    enum { ROUNDS = 20 };

    start(LONG_INTERVALS, 0);
    for (int i = 0; i < ROUNDS; i++) {
        append(100);
        log_port_flush(port);
        if (i >= ROUNDS / 2) {
            append(100);
            log_pace_mark_bulk(port);
        } else {
            log_pace_mark_urgent(port);
        }
        commit();
    }
    cr_assert_lt(log_pace_state(writer).paced_writes, ROUNDS / 2);
    stop();
}

Test(log_pace, a_stop_writes_what_is_waiting)
{
    start(LONG_INTERVALS, 0);
    append(100);
    log_port_flush(port);
    stop();
}
