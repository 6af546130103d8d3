/* The numbers of a log's files and starts pass their boundaries, or the log refuses to go on. */
#include <limits.h>

#include "replication/log/log_internal.h"
#include "tests/support/boundaries.h"
#include "tests/unit/replication/log/log_fixture.h"

enum { FILE_BYTES = 64 * 1024, ENTRY_BYTES = 40000 }; /* Each entry needs a file of its own. */

/* Open a new log, and renumber its only file while that is still empty. */
static struct fixture *open_at(uint32_t number)
{
    struct fixture *fixture = fixture_new(FILE_BYTES);
    const struct disk *disk = fixture->options.disk;
    _Alignas(LOG_ALIGN) uint8_t page[LOG_ALIGN];
    struct log_file_header header;
    struct log_part *part;
    char path[PATH_MAX];

    cr_assert_eq(fixture_open(fixture), ERR_OK);
    cr_assert_eq(fixture->log->file_count, 1);
    part = &fixture->log->current->part;
    cr_assert_eq(disk->read(part->file, 0, page, sizeof page), ERR_OK);
    cr_assert_eq(log_file_header_get(page, &header), ERR_OK);
    header.number = part->number = number;
    log_file_header_put(&header, page);
    cr_assert_eq(disk->write(part->file, 0, page, sizeof page), ERR_OK);
    log_files_path(fixture->log, number, "log", path);
    cr_assert_eq(disk->rename(disk->ctx, "log/00000001.log", path), ERR_OK);
    return fixture;
}

static enum err commit(struct fixture *fixture, uint64_t index, uint32_t size)
{
    enum err err;

    fixture_add(fixture, 0, LOG_ENTRY, 1, index, index, size);
    err = fixture_write(fixture, 1);
    return err == ERR_OK ? fixture_sync(fixture) : err;
}

static void restart(struct fixture *fixture)
{
    fixture_close(fixture);
    cr_assert_eq(fixture_open(fixture), ERR_OK, "%s", err_detail());
    fixture_check(fixture);
}

Test(log_counters, file_numbers_indexes_and_terms_pass_every_boundary)
{
    for (unsigned i = 0; i < BOUNDARIES_64; i++) {
        uint32_t number = (uint32_t)boundary(i % BOUNDARIES_32);
        struct fixture *fixture = open_at(number - 2);

        for (uint64_t index = boundary(i) - 2; index < boundary(i) + 2; index++)
            cr_assert_eq(commit(fixture, index, ENTRY_BYTES), ERR_OK, "%s", err_detail());
        restart(fixture);
        cr_assert_gt(fixture->log->current->part.number, number);
        cr_assert_eq(log_verify(fixture->log, fixture->options.disk, number), ERR_OK);
        fixture_free(fixture);
    }
}

Test(log_counters, a_write_after_the_last_file_is_refused_and_nothing_is_lost)
{
    struct fixture *fixture = open_at(UINT32_MAX - 2);

    cr_assert_eq(commit(fixture, 1, ENTRY_BYTES), ERR_OK);
    cr_assert_eq(commit(fixture, 2, ENTRY_BYTES), ERR_OK);
    cr_assert_eq(commit(fixture, 3, ENTRY_BYTES), ERR_LIMIT);
    cr_assert_not_null(strstr(err_detail(), "file numbers"));
    restart(fixture);
    fixture_free(fixture);
}

Test(log_counters, the_start_number_wraps)
{
    struct fixture *fixture = open_at(2);

    fixture->log->life = UINT16_MAX - 1;
    for (uint64_t index = 1; index <= 4; index++) {
        cr_assert_eq(commit(fixture, index, 100), ERR_OK);
        restart(fixture);
    }
    cr_assert_eq(fixture->log->life, 2);
    fixture_free(fixture);
}
