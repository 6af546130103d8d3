#include "client/gateway/gateway_writer.h"

#include <criterion/criterion.h>
#include <semaphore.h>

#include "storage/base/log_line.h"

/* No socket can have this path, so the site is unreachable. */
static const struct gateway_site site = {.nodes = "/dev/null/admin.sock",
                                         .login = {sizeof site.login, "", "", "", ""},
                                         .buffer_bytes = 4096};
static struct line row = {.table = {"t", 1},
                          .field_count = 1,
                          .fields = {{{"v", 1}, FIELD_INT, 1, {0}}},
                          .has_time = true};
static sem_t answered;
static enum err answer;

static void on_done(void *ctx, enum err err)
{
    (void)ctx;
    answer = err;
    sem_post(&answered);
}

Test(gateway_writer, without_a_site_kept_rows_wait_and_senders_are_answered)
{
    struct gateway_writer *writer = gateway_writer_new(&site);
    struct slice database = slice_from_text("a");
    struct gateway_writer_counts counts;
    uint64_t kept = 1;
    enum err err;

    log_line_set_level(LOG_ERROR);
    sem_init(&answered, 0, 0);
    cr_assert_eq(gateway_writer_put(writer, database, &row, NULL, NULL), ERR_OK);
    cr_assert_eq(gateway_writer_put(writer, database, &row, on_done, NULL), ERR_OK);
    sem_wait(&answered);
    cr_assert(answer != ERR_OK && !gateway_writer_is_rejection(answer));
    while ((err = gateway_writer_put(writer, database, &row, NULL, NULL)) == ERR_OK)
        cr_assert_lt(++kept, site.buffer_bytes / 16);
    cr_assert_eq(err, ERR_BUSY);
    counts = gateway_writer_counts(writer);
    cr_assert(counts.waiting == kept && counts.dropped == 2 && counts.stored == 0);

    /* Another database has its own room, and the shutdown answers too. */
    cr_assert_eq(gateway_writer_put(writer, slice_from_text("b"), &row, on_done, NULL), ERR_OK);
    gateway_writer_free(writer);
    cr_assert_eq(sem_trywait(&answered), 0);
    cr_assert_neq(sem_trywait(&answered), 0);
}
