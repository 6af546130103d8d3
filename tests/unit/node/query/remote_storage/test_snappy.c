/*
 * Each kind of element in a block, and each way in which a block can be malformed.
 */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/query/remote_storage/snappy.h"
#include "tests/support/seed.h"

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
        {BYTES("\1\xfc\xff\xff\xff\xff\0x"), NULL},
        {BYTES("\xff\xff\xff\xff\7\0x"), NULL},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        size_t size = 0;
        enum err err = snappy_size(cases[i].block, &size);
        char *out = calloc(1, size + 1);

        cr_assert_leq(size, 22 * cases[i].block.size);
        if (err == ERR_OK)
            err = snappy_unpack(cases[i].block, out);
        cr_assert_eq(err, cases[i].text != NULL ? ERR_OK : ERR_INVALID, "case %zu", i);
        cr_assert(err != ERR_OK || strcmp(out, cases[i].text) == 0, "case %zu: %s", i, out);
        free(out);
    }
}

/* Append a random element to `block`, and what it stands for to `text`. Returns false if it is a
 * copy from before the start. */
static bool draw_element(uint64_t *seed, struct bytes *block, struct bytes *text)
{
    size_t kind = text->size == 0 ? 0 : (size_t)seed_below(seed, 4);
    size_t size =
        (size_t)(kind == 1 ? 4 + seed_below(seed, 8) : 1 + seed_below(seed, kind ? 64 : 24));
    bool is_valid = kind == 0 || seed_below(seed, 200) > 0;
    size_t distance = 1 + (is_valid ? (size_t)seed_below(seed, text->size) : text->size);

    bytes_put_u8(block,
                 (uint8_t)((kind == 1 ? distance >> 8 << 3 | (size - 4) : size - 1) << 2 | kind));
    bytes_put(block, &distance, kind == 3 ? 4 : kind);
    for (size_t i = 0; i < size; i++) {
        uint8_t byte =
            kind > 0 && is_valid ? text->data[text->size - distance] : (uint8_t)seed_next(seed);

        bytes_put_u8(text, byte);
        if (kind == 0)
            bytes_put_u8(block, byte);
    }
    return is_valid;
}

/* Both buffers have their exact sizes, so that a sanitizer notices any access beyond them. */
static void expect_unpacked(const struct bytes *elements, size_t size, const uint8_t *expected)
{
    struct bytes block = {0};
    char *in, *out = malloc(size);

    bytes_put_varint(&block, size);
    bytes_put(&block, elements->data, elements->size);
    in = memcpy(malloc(block.size), block.data, block.size);
    cr_assert_eq(snappy_unpack((struct slice){in, block.size}, out),
                 expected ? ERR_OK : ERR_INVALID);
    cr_assert(expected == NULL || memcmp(out, expected, size) == 0);
    bytes_fini(&block);
    free(in);
    free(out);
}

Test(snappy, random_elements_give_their_text_at_any_distance_from_the_ends)
{
    uint64_t seed = seed_of_run("snappy");

    for (size_t size = 2; size < 2000; size++) {
        struct bytes block = {0}, text = {0};
        bool is_valid = true;

        while (text.size < size)
            is_valid &= draw_element(&seed, &block, &text);
        expect_unpacked(&block, text.size, is_valid ? text.data : NULL);
        expect_unpacked(&block, 1 + (size_t)seed_below(&seed, text.size - 1), NULL);
        block.size = (size_t)seed_below(&seed, block.size);
        expect_unpacked(&block, text.size, NULL);
        bytes_fini(&block);
        bytes_fini(&text);
    }
}
