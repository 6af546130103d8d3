#include "client/embedded/millrace_sender.h"

#include <criterion/criterion.h>

#include "tests/support/flash_rig.h"

enum { FAILURE = 3, ROW_OK = 61 };

static struct rig rig;
static uint8_t responses[1024];
static size_t read_at, write_at;

static bool send_all(void *context, const void *data, size_t size)
{
    (void)context;
    return size > 24 && memcmp(data, "MRF1", 4) == 0;
}

static bool receive_all(void *context, void *data, size_t size)
{
    (void)context;
    if (read_at + size > write_at)
        return false;
    memcpy(data, responses + read_at, size);
    read_at += size;
    return true;
}

static struct millrace_sender sender = {.send = send_all, .receive = receive_all};

/* `value` is the code of an error, or a number of rows. */
static void respond(uint32_t type, uint32_t request, uint32_t value)
{
    uint32_t frame[14] = {0x3146524d, 0, type == FAILURE ? 29 : 4, type, request, 0, value};

    frame[1] = millrace_outbox_crc(0, frame + 2, 16 + frame[2]);
    memcpy(responses + write_at, frame, 24 + frame[2]);
    write_at += 24 + frame[2];
}

/* Begin anew with three rows. */
static void fill(void)
{
    rig_init(&rig, 256, 6, 4);
    millrace_outbox_set_time(&rig.box, RIG_TIME_MS);
    for (int i = 0; i < 3; i++)
        millrace_outbox_put(&rig.box, "t n=1", 5);
    read_at = write_at = sender.request = sender.stored = sender.rejected = 0;
    sender.site_keeps = 1;
}

static uint32_t rows_left(void)
{
    char line[MILLRACE_OUTBOX_LINE_SIZE];
    uint32_t id = 0, count = 0;
    size_t size;

    while (millrace_outbox_next(&rig.box, &id, line, &size) == MILLRACE_OUTBOX_OK)
        count++;
    return count;
}

Test(millrace_sender, rejected_row_leaves_only_if_the_site_keeps_it)
{
    for (uint32_t i = 2 * 2; i < 2 * 22; i++) {
        uint32_t code = i / 2, keeps = i % 2;
        bool dropped = keeps && (code == 5 || code == 12 || code == 14 || code == 18);

        fill();
        sender.site_keeps = keeps;
        respond(ROW_OK, 2, 2);
        respond(FAILURE, 1, code);
        cr_assert_eq(millrace_sender_drain(&sender, &rig.box),
                     dropped ? MILLRACE_OUTBOX_OK : MILLRACE_OUTBOX_REFUSED);
        cr_assert(sender.stored == 2 && sender.rejected == dropped && sender.error == code);
        cr_assert_eq(rows_left(), !dropped);
    }
}

Test(millrace_sender, row_at_a_limit_is_kept_and_holds_up_no_other)
{
    fill();
    rig_init(&rig, 256, 16, 4);
    millrace_outbox_set_time(&rig.box, RIG_TIME_MS);
    millrace_outbox_put(&rig.box, "limited n=1", 11);
    for (uint32_t round = 1; round <= 10; round++) {
        for (int i = 0; i < 10; i++)
            cr_assert_eq(millrace_outbox_put(&rig.box, "t n=1", 5), MILLRACE_OUTBOX_OK);
        read_at = write_at = 0;
        respond(FAILURE, sender.request + 1, 13);
        respond(ROW_OK, sender.request + 2, 7);
        respond(ROW_OK, sender.request + 9, 3);
        cr_assert_eq(millrace_sender_drain(&sender, &rig.box), MILLRACE_OUTBOX_REFUSED);
        cr_assert(sender.stored == 10 * round && sender.rejected == 0 && rows_left() == 1);
    }
}

Test(millrace_sender, marks_that_fail_hold_up_no_row)
{
    fill();
    rig.no_program = 1 << 1;
    respond(ROW_OK, 2, 2);
    respond(ROW_OK, 1, 1);
    cr_assert_eq(millrace_sender_drain(&sender, &rig.box), MILLRACE_OUTBOX_FLASH);
    cr_assert(sender.stored == 3 && rows_left() == 0);
}

Test(millrace_sender, wrong_response_acknowledges_nothing)
{
    static const uint32_t wrong[][3] = {
        {ROW_OK, 1, 1}, {ROW_OK, 2, 3}, {ROW_OK, 4, 1}, {ROW_OK, 2, 0}, {59, 2, 1}};

    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        fill();
        respond(ROW_OK, 1, 1);
        respond(wrong[i][0], wrong[i][1], wrong[i][2]);
        respond(ROW_OK, 2, 2);
        cr_assert_eq(millrace_sender_drain(&sender, &rig.box), MILLRACE_OUTBOX_NETWORK);
        cr_assert_eq(rows_left(), 2);
    }
    fill();
    respond(ROW_OK, 1, 3);
    responses[4] ^= 1;
    cr_assert_eq(millrace_sender_drain(&sender, &rig.box), MILLRACE_OUTBOX_NETWORK);
    cr_assert_eq(rows_left(), 3);
}
