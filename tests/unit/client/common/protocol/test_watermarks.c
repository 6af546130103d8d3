#include "client/common/protocol/watermarks.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/base/clk.h"
#include "storage/disk/file.h"

static struct slice golden(void)
{
    static char buffer[512];
    uint8_t *bytes;
    size_t size;

    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/watermarks_v1.bin", sizeof buffer, &bytes, &size),
        ERR_OK);
    memcpy(buffer, bytes, size);
    free(bytes);
    return (struct slice){buffer, size};
}

/* The limit in milliseconds of a value at `value_ms`, or -1 if there is none. */
static int64_t limit_ms(const struct watermarks *index, const char *storage, const char *site,
                        const char *name, const char *value, int64_t value_ms)
{
    struct tag tags[] = {{slice_from_text(name), slice_from_text(value)},
                         {slice_from_text("site"), slice_from_text(site)}};
    struct watermarks_end end = WATERMARKS_NO_END;
    int64_t limit_ns;

    watermarks_find(index, storage, tags, 2, &end);
    limit_ns = watermarks_limit(end, value_ms * NS_PER_MS);
    return limit_ns == INT64_MAX ? -1 : limit_ns / NS_PER_MS;
}

Test(watermarks, the_golden_list_is_written_as_it_is_read)
{
    struct slice list = golden();
    struct reader reader = watermarks_open(list);
    struct watermarks_source source;
    struct watermarks *index;
    struct bytes out = {0};

    watermarks_put_head(77, &out);
    while (watermarks_next_source(&reader, &source))
        watermarks_put_source(&source, &out);
    cr_assert(!reader.bad && slice_equal(bytes_text(&out), list));
    cr_assert_eq(watermarks_new((struct slice){list.data, list.size - 1}, &index), ERR_INVALID);
    out.data[0]++;
    cr_assert_eq(watermarks_new(bytes_text(&out), &index), ERR_INVALID);
    bytes_fini(&out);
}

Test(watermarks, a_series_has_the_earliest_of_those_whose_tags_it_has)
{
    struct watermarks *index;
    uint32_t count;

    cr_assert_eq(watermarks_new(golden(), &index), ERR_OK);
    cr_assert(watermarks_entries(index, &count) != NULL && count == 6);
    cr_assert_eq(limit_ms(index, "fleet", "north", "id", "1", 0), 9000);
    cr_assert_eq(limit_ms(index, "fleet", "north", "site_", "a", 0), 4000);
    cr_assert_eq(limit_ms(index, "fleet", "north", "site_", "b", 0), 9000, "that of its center");
    cr_assert_eq(limit_ms(index, "fleet", "south", "site_", "a", 0), -1);
    cr_assert_eq(limit_ms(index, "other", "north", "site_", "a", 0), -1);
    cr_assert_eq(limit_ms(index, "fleet", "ship", "id", "1", 8000), 6000, "it has two uplinks");
    cr_assert_eq(limit_ms(index, "fleet", "", "hall", "x", 0), 3000, "its center has no tag");
    cr_assert_eq(limit_ms(index, "fleet", "north", "site_", "c", 999), 1000);
    cr_assert_eq(limit_ms(index, "fleet", "north", "site_", "c", 1000), 9000, "it is closed");
    cr_assert_eq(limit_ms(NULL, "fleet", "north", "id", "1", 0), -1);
    watermarks_unref(index);
}

Test(watermarks, those_that_another_installation_has_stored_let_nothing_hold)
{
    for (uint64_t installation = 77; installation <= 78; installation++) {
        struct watermarks *index;

        cr_assert_eq(watermarks_new_stored(golden(), installation, &index), ERR_OK);
        cr_assert_eq(limit_ms(index, "fleet", "north", "site_", "a", 0),
                     installation == 77 ? 4000 : 0);
        watermarks_unref(index);
    }
}
