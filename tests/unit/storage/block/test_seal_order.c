#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "storage/block/entry.h"
#include "storage/block/seal_order.h"

enum { CLEANS_SIZE = 4 + 2 * 16 }; /* Bytes of the clean segments, at the end of `all`. */

static const struct seal_database databases[] = {
    {{"a", 1}, SEAL_WINDOW_MIN_NS, INT64_MIN, 0, 0},
    {{"plant", 5}, SEAL_WINDOW_DEFAULT_NS, -7, 12, 0},
};

static const struct seal_compaction compactions[] = {{3, {7, 5, 258}}, {1, {9}}};

static const struct seal_clean cleans[] = {{3, 17}, {258, 97}};

static const struct seal_content all = {.databases = databases,
                                        .database_count = 2,
                                        .compactions = compactions,
                                        .compaction_count = 2,
                                        .cleans = cleans,
                                        .clean_count = 2};

Test(seal_order, comes_back_as_it_was)
{
    struct buf *entry = seal_order_entry(3, 99, &all);
    struct entry_header header;
    struct seal_compaction compaction;
    struct seal_clean clean;
    struct seal_database database;
    struct seal_order order;

    cr_assert_eq(entry_check(entry->bytes, entry->size, &header), ERR_OK, "%s", err_detail());
    cr_assert_eq(header.kind, ENTRY_SEAL);
    cr_assert_eq(header.shard, 3);
    cr_assert_eq(seal_order_read(entry, &order), ERR_OK, "%s", err_detail());
    cr_assert_eq(order.upto, 99);
    for (size_t i = 0; i < 2; i++) {
        cr_assert(seal_order_next(&order, &database));
        cr_assert_eq(database.name.size, databases[i].name.size);
        cr_assert_eq(memcmp(database.name.data, databases[i].name.data, database.name.size), 0);
        cr_assert_eq(database.window_ns, databases[i].window_ns);
        cr_assert_eq(database.cutoff_ns, databases[i].cutoff_ns);
        cr_assert_eq(database.drop, databases[i].drop);
    }
    cr_assert_not(seal_order_next(&order, &database));
    for (size_t i = 0; i < 2; i++) {
        cr_assert(seal_order_compaction(&order, &compaction));
        cr_assert_eq(compaction.count, compactions[i].count);
        cr_assert_arr_eq(compaction.inputs, compactions[i].inputs, compaction.count * 8);
    }
    cr_assert_not(seal_order_compaction(&order, &compaction));
    for (size_t i = 0; i < 2; i++) {
        cr_assert(seal_order_clean(&order, &clean));
        cr_assert_eq(clean.number, cleans[i].number);
        cr_assert_eq(clean.index, cleans[i].index);
    }
    cr_assert_not(seal_order_clean(&order, &clean));
    buf_unref(entry);
}

Test(seal_order, has_the_bytes_of_the_specification)
{
    static const uint8_t body[] = {
        9, 0, 0, 0, 0, 0,    0, 0, 1, 0, 0, 0, 1, 'a', 0, 0x58, 0x47, 0xf8, 0x0d, 0, 0, 0, 0, 0,
        0, 0, 0, 0, 0, 0x80, 0, 0, 0, 0, 0, 0, 0, 0,   0, 1,    0,    0,    0,    3, 0, 0, 0, 7,
        0, 0, 0, 0, 0, 0,    0, 5, 0, 0, 0, 0, 0, 0,   0, 2,    1,    0,    0,    0, 0, 0, 0};
    struct buf *entry = seal_order_entry(0, 9,
                                         &(struct seal_content){.databases = databases,
                                                                .database_count = 1,
                                                                .compactions = compactions,
                                                                .compaction_count = 1});

    cr_assert_eq(entry->size, sizeof(struct entry_header) + sizeof body);
    cr_assert_arr_eq(entry->bytes + sizeof(struct entry_header), body, sizeof body);
    buf_unref(entry);
}

Test(seal_order, has_clean_segments_after_everything_else)
{
    static const uint8_t end[] = {0, 0, 0, 0, 2, 0, 0, 0, 3, 0, 0, 0, 0,  0, 0, 0, 17, 0, 0, 0,
                                  0, 0, 0, 0, 2, 1, 0, 0, 0, 0, 0, 0, 97, 0, 0, 0, 0,  0, 0, 0};
    struct buf *entry =
        seal_order_entry(0, 9, &(struct seal_content){.cleans = cleans, .clean_count = 2});

    cr_assert_arr_eq(entry->bytes + entry->size - sizeof end, end, sizeof end);
    buf_unref(entry);
}

/* As programs wrote them that knew nothing of clean segments. */
Test(seal_order, may_end_before_its_clean_segments)
{
    struct seal_content content = all;
    struct seal_order order;
    struct seal_clean clean;
    struct buf *entry;

    content.clean_count = 0;
    entry = seal_order_entry(0, 99, &content);
    cr_assert_eq(seal_order_read(entry, &order), ERR_OK, "%s", err_detail());
    cr_assert_not(seal_order_clean(&order, &clean));
    cr_assert_eq(order.compactions_left, 2);
    buf_unref(entry);
}

Test(seal_order, refuses_every_cut_and_what_makes_no_sense)
{
    struct buf *entry = seal_order_entry(0, 99, &all);
    uint8_t *body = entry->bytes + sizeof(struct entry_header);
    uint32_t size = entry->size;
    struct seal_order order;

    for (entry->size = 0; entry->size < size; entry->size++)
        cr_assert_eq(seal_order_read(entry, &order),
                     entry->size == size - CLEANS_SIZE ? ERR_OK : ERR_INVALID, "%u bytes",
                     entry->size);
    cr_assert_eq(seal_order_read(entry, &order), ERR_OK);
    body[8] = 1; /* One database, and bytes after it. */
    cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
    body[8] = 2;
    body[12] = 0; /* No name. */
    cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
    body[12] = 1;
    body[11] = 0x80; /* Two thousand million databases. */
    cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
    body[11] = 0;
    body[18] = 0; /* A window of a split second. */
    cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
    body[18] = 0x0d;
    body[entry->size - sizeof(struct entry_header) - CLEANS_SIZE + 1] = 2; /* 514 of them. */
    cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
    buf_unref(entry);
}

Test(seal_order, ends_with_the_version_of_segments_with_or_without_a_delete)
{
    for (int deletes = 0; deletes < 2; deletes++) {
        struct seal_content content = {.deletion = {.on = deletes}, .upgrades = true};
        struct buf *entry = seal_order_entry(0, 1, &content);
        struct seal_order order;

        cr_assert_eq(entry->bytes[entry->size - 1], 4);
        cr_assert_eq(seal_order_read(entry, &order), ERR_OK, "%s", err_detail());
        cr_assert(order.upgrades && order.deletion.on == deletes);
        entry->bytes[entry->size - 1] = 5;
        cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
        buf_unref(entry);
    }
}

static struct buf *extended_entry(bool deletes)
{
    static const uint64_t empties[] = {7, 300};

    return seal_order_entry(0, 1,
                            &(struct seal_content){.deletion = {.on = deletes},
                                                   .upgrades = true,
                                                   .extended = true,
                                                   .empties = empties,
                                                   .empty_count = 2});
}

Test(seal_order, has_empty_segments_after_the_version)
{
    static const char end[] = "\4\2\0\0\0\7\0\0\0\0\0\0\0\x2c\1\0\0\0\0\0\0";

    for (int deletes = 0; deletes < 2; deletes++) {
        struct buf *entry = extended_entry(deletes);
        uint32_t size = entry->size, at = size - (uint32_t)(sizeof end - 1);
        struct seal_order order;
        uint64_t number;

        cr_assert_arr_eq(entry->bytes + at, end, sizeof end - 1);
        for (entry->size = at + 2; entry->size < size; entry->size++)
            cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID, "%u bytes", entry->size);
        cr_assert_eq(seal_order_read(entry, &order), ERR_OK, "%s", err_detail());
        cr_assert(order.upgrades && order.extended && order.deletion.on == deletes);
        cr_assert(seal_order_empty(&order, &number) && number == 7);
        cr_assert(seal_order_empty(&order, &number) && number == 300);
        cr_assert_not(seal_order_empty(&order, &number));
        entry->bytes[at + 4] = 0x20; /* So many would overflow a size of 32 bits. */
        cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
        buf_unref(entry);
    }
}

Test(seal_order, is_extended_as_the_golden_one)
{
    FILE *file = fopen(GOLDEN_DIR "/seal_extended_v1.bin", "rb");
    struct buf *entry = extended_entry(true);
    size_t size = entry->size - sizeof(struct entry_header);
    uint8_t golden[128];

    cr_assert_not_null(file);
    cr_assert_eq(fread(golden, 1, sizeof golden, file), size);
    cr_assert_eq(fclose(file), 0);
    cr_assert_arr_eq(entry->bytes + sizeof(struct entry_header), golden, size);
    buf_unref(entry);
}

Test(seal_order, has_many_compactions_only_if_it_is_extended)
{
    static struct seal_compaction many[SEAL_COMPACTIONS_PLAIN_MAX + 1];
    struct seal_content content = {.compactions = many, .upgrades = true, .extended = true};
    struct seal_order order;
    struct buf *entry;

    for (; content.compaction_count <= SEAL_COMPACTIONS_PLAIN_MAX; content.compaction_count++)
        many[content.compaction_count] = (struct seal_compaction){1, {content.compaction_count}};
    entry = seal_order_entry(0, 1, &content);
    cr_assert_eq(seal_order_read(entry, &order), ERR_OK, "%s", err_detail());
    entry->size -= 4;
    cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
    buf_unref(entry);
}

Test(seal_order, has_flags_only_if_some_are_set)
{
    struct seal_database two[] = {databases[0], databases[0]}, read;
    struct seal_content content = {.databases = two, .database_count = 2};
    struct buf *plain = seal_order_entry(0, 1, &content), *entry;
    struct seal_order order;

    two[1].flags = SEAL_REOPENS;
    entry = seal_order_entry(0, 1, &content);
    cr_assert_eq(entry->size, plain->size + 6);
    cr_assert_arr_eq(entry->bytes + plain->size, "\0\0\0\0\0\2", 6);
    cr_assert_eq(seal_order_read(entry, &order), ERR_OK);
    cr_assert(seal_order_next(&order, &read) && read.flags == 0);
    cr_assert(seal_order_next(&order, &read) && read.flags == SEAL_REOPENS);
    entry->bytes[entry->size - 1] = 4;
    cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
    buf_unref(entry);
    buf_unref(plain);
}

Test(seal_order, has_cuts_and_losses_after_the_flags)
{
    static const char end[] = "\0\0\0\0" /* Cleans. */
                              "\0"       /* Flags. */
                              "\x13\1a\2\5\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0"
                              "\x15\1a\2\1m\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0";
    struct seal_content content = {.databases = databases, .database_count = 1};
    struct buf *plain = seal_order_entry(0, 1, &content), *entry;
    struct seal_loss loss = {{{"a", 1}, MARK_UPLINK, {"m", 1}}, 3, 4};
    struct seal_cuts cuts = {{"a", 1}, 2, {5, 7}};
    struct bytes lists[2] = {0};
    struct seal_order order;
    uint32_t size;

    seal_order_put_cuts(&cuts, &lists[0]);
    seal_order_put_loss(&loss, &lists[1]);
    content.cuts = (struct slice){(const char *)lists[0].data, lists[0].size};
    content.losses = (struct slice){(const char *)lists[1].data, lists[1].size};
    entry = seal_order_entry(0, 1, &content);
    size = entry->size;
    cr_assert_eq(size, plain->size + sizeof end - 1);
    cr_assert_arr_eq(entry->bytes + plain->size, end, sizeof end - 1);
    for (entry->size = plain->size + 1; entry->size < size; entry->size++)
        cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID, "%u bytes", entry->size);
    cr_assert_eq(seal_order_read(entry, &order), ERR_OK);
    cr_assert(seal_order_cuts(&order, &cuts) && cuts.count == 2 && cuts.indexes[1] == 7);
    cr_assert(seal_order_loss(&order, &loss) && loss.first_ns == 3 && loss.last_ns == 4);
    cr_assert(!seal_order_cuts(&order, &cuts) && !seal_order_loss(&order, &loss));
    entry->bytes[plain->size + 9] = 7; /* The cuts do not ascend. */
    cr_assert_eq(seal_order_read(entry, &order), ERR_INVALID);
    bytes_fini(&lists[0]);
    bytes_fini(&lists[1]);
    buf_unref(entry);
    buf_unref(plain);
}
