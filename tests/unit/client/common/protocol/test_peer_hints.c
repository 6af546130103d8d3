/*
 * The addresses of `millrace join --peer`.
 */
#include "client/common/protocol/peer_hints.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/disk/file.h"

Test(peer_hints, reads_the_golden_file)
{
    struct peer_hints hints;
    uint8_t *text;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/peer_hints_v1.txt", PEER_HINTS_SIZE_MAX,
                               &text, &size),
                 ERR_OK);
    cr_assert_eq(peer_hints_parse((struct slice){(const char *)text, size}, &hints), ERR_OK);
    cr_assert_eq(hints.count, 3);
    cr_assert_str_eq(hints.hosts[0], "10.0.1.7");
    cr_assert_str_eq(hints.hosts[1], "fd00::7");
    cr_assert_str_eq(hints.hosts[2], "node-2.example");
    free(text);
}

Test(peer_hints, refuses_ports_gaps_and_too_much)
{
    static const char *const texts[] = {
        "",
        ",",
        "a,",
        ",a",
        "a,,b",
        "a b",
        "10.0.1.7:7402",
        "[::1]",
        "a,b,c,d,e,f,g,h,i",
        "0123456789012345678901234567890123456789012345678901234567890123"};
    struct peer_hints hints;

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        cr_assert_eq(peer_hints_parse(slice_from_text(texts[i]), &hints), ERR_INVALID, "%s",
                     texts[i]);
    cr_assert_eq(peer_hints_parse((struct slice){"a\0b", 3}, &hints), ERR_INVALID);
    cr_assert_eq(peer_hints_parse(slice_from_text("a,b,c,d,e,f,g,h"), &hints), ERR_OK);
}
