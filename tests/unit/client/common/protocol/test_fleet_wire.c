#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/fleet_wire.h"
#include "storage/disk/file.h"

#define TEXT(text)             \
    {                          \
        text, sizeof(text) - 1 \
    }

static const struct fleet_summary example = {
    TEXT("0.11.0"), .count = 2, .omitted = 3,
    .problems = {{TEXT("disk"), TEXT("node 1 disk"), TEXT("it is full"), TEXT("free some space"),
                  .is_critical = true, .since_s = 1800000000, .count = 1},
                 {TEXT("flow_loss"), .is_acknowledged = true, .count = 300}}};

Test(fleet_wire, writes_and_reads_the_golden_contact_and_no_part_of_it)
{
    struct fleet_contact contact = {1, 2, 40, TEXT("0.11.0"), FLEET_REPORTED, .report.lag_s = 7};
    struct bytes summary = {0}, bytes = {0};
    struct fleet_summary back;
    uint8_t *golden;
    size_t size;

    fleet_wire_put_summary(&example, FLEET_SUMMARY_MAX, &summary);
    contact.report.backlog_rows = 1000;
    contact.report.summary = bytes_text(&summary);
    fleet_wire_put_contact(&contact, &bytes);
    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/contacts_v1.bin", 4096, &golden, &size),
                 ERR_OK);
    cr_assert(slice_equal(bytes_text(&bytes), (struct slice){(char *)golden, size}));
    for (size_t cut = 0; cut <= size; cut++) {
        struct reader reader = reader_on(golden, cut);

        cr_assert_eq(fleet_wire_get_contact(&reader, &contact), cut < size ? ERR_INVALID : ERR_OK);
    }
    cr_assert_eq(fleet_wire_get_summary(contact.report.summary, &back), ERR_OK);
    cr_assert(back.count == 2 && back.omitted == 3 && back.problems[1].count == 300);
    cr_assert(back.problems[0].is_critical && slice_is(back.problems[0].cause, "it is full"));
    bytes_fini(&summary);
    bytes_fini(&bytes);
    free(golden);
}

Test(fleet_wire, cuts_a_text_between_characters_and_refuses_a_large_summary)
{
    static struct fleet_summary summary = {.count = 1};
    char text[2 * FLEET_CAUSE_MAX + 1] = "x";
    struct bytes bytes = {0};

    for (size_t at = 1; at + 1 < sizeof text; at += 2)
        memcpy(text + at, (const uint8_t[]){0xc3, 0xa4}, 2);
    summary.problems[0].cause = (struct slice){text, sizeof text};
    fleet_wire_put_summary(&summary, FLEET_SUMMARY_MAX, &bytes);
    cr_assert_eq(fleet_wire_get_summary(bytes_text(&bytes), &summary), ERR_OK);
    cr_assert_eq(summary.problems[0].cause.size, FLEET_CAUSE_MAX - 1);
    while (bytes.size < FLEET_SUMMARY_MAX)
        bytes_put_u8(&bytes, 0);
    cr_assert_eq(fleet_wire_get_summary(bytes_text(&bytes), &summary), ERR_OK, "a later release's");
    bytes_put_u8(&bytes, 0);
    cr_assert_eq(fleet_wire_get_summary(bytes_text(&bytes), &summary), ERR_INVALID);
    bytes_fini(&bytes);
}
