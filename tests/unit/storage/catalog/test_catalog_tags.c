/* Tags that are read from a key, against those of the parsed key. */
#include "storage/catalog/catalog_tags.h"

#include <criterion/criterion.h>

#include "tests/support/seed.h"

Test(catalog_tags, finds_what_the_parsed_key_has)
{
    static const struct slice stored[] = {{"\0z", 2}, {"a", 1}, {"a\0", 2}, {"ab", 2}, {"b", 1}};
    static const char *const names[] = {
        "", "a", "ab", "abc", "b", "c", "a\xe2\x90\x80", "\xe2\x90\x80z"};
    static const size_t sizes[] = {0, 1, 127, 128, 300};
    uint64_t seed = seed_of_run("catalog_tags");
    char text[300], key[KEY_SIZE_MAX];

    memset(text, 'a', sizeof text);
    for (int round = 0; round < 1000; round++) {
        struct slice table = {text, 1 + seed_below(&seed, 200)};
        struct key_parts parts;
        struct tag tags[5];
        size_t count = 0, size;

        for (size_t i = 0; i < 5; i++) {
            if (seed_below(&seed, 2) == 0)
                tags[count++] = (struct tag){stored[i], {text, sizes[seed_below(&seed, 5)]}};
        }
        size = key_write(slice_from_text("a"), table, tags, count, key, sizeof key);
        cr_assert_eq(key_parse(key, size, &parts), 0);
        for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
            struct slice found = catalog_tags_find((struct slice){key, size}, names[i]);
            struct slice cut = {key, seed_below(&seed, size)};

            cr_assert(slice_equal(found, key_tag(&parts, names[i])), "round %d", round);
            found = catalog_tags_find(cut, names[i]);
            cr_assert(found.size == 0 || found.data + found.size <= key + cut.size);
        }
    }
}
