/*
 * Each kind of element in a block, and each way in which a block can be malformed.
 */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/query/remote_storage/snappy.h"

#define BYTES(text)            \
    {                          \
        text, sizeof(text) - 1 \
    }

Test(snappy, a_block_is_unpacked_whole_or_refused)
{
    static const struct {
        struct slice block;
        const char *text; /* NULL: refused. */
    } cases[] = {
        {BYTES("\0"), ""},
        {BYTES("\2\xf0\1xy"), "xy"},
        {BYTES("\7\4xy\5\2"), "xyxyxyx"},
        {BYTES("\6\4xy\6\1\0\7\4\0\0\0"), "xyyyxy"},
        {BYTES("\x35\x40ghijklmnopqrstuvw\x4e\x11\0\x3e\1\0"),
         "ghijklmnopqrstuvwghijklmnopqrstuvwghiiiiiiiiiiiiiiiii"},
        {BYTES(""), NULL},
        {BYTES("\3\4xy"), NULL},
        {BYTES("\1\4xy"), NULL},
        {BYTES("\2\4x"), NULL},
        {BYTES("\7\4xy\5\3"), NULL},
        {BYTES("\7\4xy\5\0"), NULL},
        {BYTES("\6\4xy\5\2"), NULL},
        {BYTES("\7\4xy\5"), NULL},
        {BYTES("\1\xfc\xfe\xff\xff\xff\0x"), NULL},
        {BYTES("\xff\xff\xff\xff\7\0x"), NULL},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        size_t size = 0;
        enum err err = snappy_size(cases[i].block, &size);
        char *out = calloc(1, size + 1);

        cr_assert_leq(size, 22 * cases[i].block.size);
        if (err == ERR_OK)
            err = snappy_unpack(cases[i].block, out, size);
        cr_assert_eq(err, cases[i].text != NULL ? ERR_OK : ERR_INVALID, "case %zu", i);
        cr_assert(err != ERR_OK || strcmp(out, cases[i].text) == 0, "case %zu: %s", i, out);
        free(out);
    }
}
