#include <criterion/criterion.h>

#include "storage/compaction/manifest.h"
#include "storage/store_file_set.h"

enum { SEGMENTS = 5000 };

static struct store_file segment_file(uint64_t number, uint64_t hash)
{
    return (struct store_file){.kind = STORE_FILE_SEGMENT, .number = number, .hash = hash};
}

Test(store_file_set, has_the_files_of_a_manifest_in_their_order)
{
    static struct segment_info infos[SEGMENTS];
    struct manifest manifest = {.segments = infos, .segment_count = SEGMENTS};
    struct store_file_set set = {0};
    char name[STORE_FILE_NAME_SIZE];

    cr_assert_null(store_file_set_find(&set, "00000002.mrs"));
    for (uint32_t i = 0; i < SEGMENTS; i++)
        infos[i] = (struct segment_info){.number = 2 * (SEGMENTS - i), .hash = i};
    cr_assert_eq(store_file_set_put_all(&set, &manifest), ERR_OK);
    cr_assert_eq(set.count, SEGMENTS);
    for (uint32_t i = 0; i < SEGMENTS; i++) {
        segment_name(infos[i].number, name);
        cr_assert_eq(store_file_set_find(&set, name), &set.items[i].file);
        cr_assert_eq(set.items[i].file.hash, i);
        segment_name(infos[i].number + 1, name);
        cr_assert_null(store_file_set_find(&set, name));
    }
    cr_assert_null(store_file_set_find(&set, "00000002.mrs.tmp"));
    cr_assert_null(store_file_set_find(&set, "2.mrs"));
    store_file_set_fini(&set);
}

Test(store_file_set, a_file_replaces_one_with_its_name_and_other_contents)
{
    struct store_file_item first = {segment_file(7, 1), "00000007.mrs"};
    struct store_file_item second = {segment_file(7, 2), "00000007.mrs"};
    struct store_file_set set = {0};

    cr_assert_eq(store_file_set_put(&set, &first.file), ERR_OK);
    cr_assert_not_null(store_file_set_find_same(&set, &first));
    cr_assert_null(store_file_set_find_same(&set, &second));
    cr_assert_eq(store_file_set_put(&set, &second.file), ERR_OK);
    cr_assert_eq(set.count, 1);
    cr_assert_null(store_file_set_find_same(&set, &first));
    cr_assert_not_null(store_file_set_find_same(&set, &second));
    store_file_set_fini(&set);
}
