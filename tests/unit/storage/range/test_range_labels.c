/* Encoded labels. */
#include <criterion/criterion.h>

#include "storage/range/range_labels.h"
#include "tests/support/seed.h"

/* Texts that are prefixes of each other, with sizes of one and of two bytes. */
static void make_labels(uint64_t *seed, struct range_labels *labels)
{
    static const size_t sizes[] = {1, 2, 127, 128, 256};
    static char text[257];

    memset(text, 'a', sizeof text);
    text[256] = '\xe4';
    labels->count = (uint32_t)seed_below(seed, 4);
    for (uint32_t i = 0; i < labels->count; i++) {
        size_t size = sizes[seed_below(seed, 5)];

        labels->labels[i].name = (struct slice){&"abcdef"[2 * i + (seed_below(seed, 8) == 0)], 1};
        labels->labels[i].value =
            (struct slice){seed_below(seed, 4) > 0 ? text : text + sizeof text - size, size};
    }
}

static int compare_each(const struct range_labels *one, const struct range_labels *other)
{
    int order = 0;

    for (uint32_t i = 0; order == 0 && i < one->count && i < other->count; i++) {
        order = slice_compare(one->labels[i].name, other->labels[i].name);
        if (order == 0)
            order = slice_compare(one->labels[i].value, other->labels[i].value);
    }
    return order != 0 ? order : (int)one->count - (int)other->count;
}

Test(range_labels, encoded_labels_are_valid_and_sort_like_their_texts)
{
    static struct range_labels labels[2];
    uint64_t seed = seed_of_run("range_labels");

    for (int round = 0; round < 3000; round++) {
        struct bytes encoded[2] = {{0}};
        int got, want;

        for (int i = 0; i < 2; i++) {
            make_labels(&seed, &labels[i]);
            range_labels_encode(&labels[i], &encoded[i]);
            cr_assert(range_labels_are_valid(bytes_text(&encoded[i])));
        }
        got = range_labels_compare(bytes_text(&encoded[0]), bytes_text(&encoded[1]));
        want = compare_each(&labels[0], &labels[1]);
        cr_assert((got < 0) == (want < 0) && (got > 0) == (want > 0), "round %d", round);
        if (encoded[0].size > 0)
            cr_assert_not(range_labels_are_valid(
                (struct slice){(char *)encoded[0].data, encoded[0].size - 1}));
        bytes_fini(&encoded[0]);
        bytes_fini(&encoded[1]);
    }
}

Test(range_labels, sorting_agrees_with_comparing)
{
    enum { COUNT_MAX = 200 };
    static struct range_labels labels;
    uint64_t seed = seed_of_run("range_labels");

    for (uint32_t count = 0; count < COUNT_MAX; count++) {
        struct bytes encoded[COUNT_MAX] = {{0}};
        struct slice sorted[COUNT_MAX];

        for (uint32_t i = 0; i < count; i++) {
            make_labels(&seed, &labels);
            range_labels_encode(&labels, &encoded[i]);
            sorted[i] = bytes_text(&encoded[i]);
        }
        cr_assert(range_labels_sort(sorted, count));
        for (uint32_t i = 0; i < count; i++) {
            uint32_t at = 0;

            while (at < count && sorted[at].data != bytes_text(&encoded[i]).data)
                at++;
            cr_assert_lt(at, count, "an item is lost");
            cr_assert(i == 0 || range_labels_compare(sorted[i - 1], sorted[i]) <= 0);
        }
        for (uint32_t i = 0; i < count; i++)
            bytes_fini(&encoded[i]);
    }
}

Test(range_labels, a_plain_key_gives_the_labels_of_its_tags)
{
    static const char *const names[] = {"A", "__a", "__name__", "__name__2", "b.c", "z\xff"};
    static const char *const values[] = {"x", "metric", "a longer value", "\xe4", ""};
    static struct range_labels labels;
    uint64_t seed = seed_of_run("range_labels");
    unsigned plain = 0;

    for (int round = 0; round < 3000; round++) {
        struct bytes expected = {0}, found = {0};
        struct tag tags[6];
        uint32_t count = 0;
        char key[256];
        size_t size;

        for (size_t i = 0; i < 6; i++) {
            if (seed_below(&seed, 3) == 0)
                tags[count++] = (struct tag){slice_from_text(names[i]),
                                             slice_from_text(values[seed_below(&seed, 5)])};
        }
        size = key_write(slice_from_text("d"), slice_from_text("t"), tags, count, key, sizeof key);
        range_labels_of("metric", tags, count, false, &labels);
        range_labels_encode(&labels, &expected);
        if (range_labels_encode_plain("metric", (struct slice){key, size}, &found)) {
            cr_assert(slice_equal(bytes_text(&found), bytes_text(&expected)), "round %d", round);
            plain += count > 1;
        } else {
            cr_assert_eq(found.size, 0);
        }
        bytes_fini(&expected);
        bytes_fini(&found);
    }
    cr_assert_gt(plain, 0);
}
