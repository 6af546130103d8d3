/*
 * Orders of seals from anybody: what is accepted is written again the same, and so is a tombstone.
 */
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/entry.h"
#include "storage/block/row_set.h"
#include "storage/block/seal_order.h"
#include "storage/block/tombstone.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_tombstone(struct slice bytes)
{
    struct tombstone tombstone;
    struct bytes again = {0};

    CHECK(tombstone_get(bytes.data, bytes.size, &tombstone) == ERR_OK);
    (void)tombstone_matches(&tombstone, tombstone.table_key);
    (void)tombstone_has_table(&tombstone, (struct slice){"\2db\3cpu", 7});
    (void)tombstone_matches(&tombstone, (struct slice){"\2db\3cpu\4host\1a", 14});
    if (tombstone.rows.size > 0) {
        int64_t first_ns, last_ns;

        row_set_times(tombstone.rows, &first_ns, &last_ns);
        CHECK(first_ns <= last_ns && row_set_has_series(tombstone.rows, 0, UINT32_MAX));
        (void)row_set_has(tombstone.rows, 0, tombstone.first_ns);
    }
    tombstone_put(&tombstone, &again);
    CHECK(tombstone_get(again.data, again.size, &tombstone) == ERR_OK);
    bytes_fini(&again);
}

static struct slice rest_of(struct reader reader)
{
    return (struct slice){(const char *)reader.at, reader_left(&reader)};
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct seal_database databases[SEAL_DATABASES_MAX];
    static struct seal_compaction compactions[SEAL_COMPACTIONS_MAX + 1];
    static struct seal_clean cleans[SEAL_CLEANS_MAX + 1];
    static uint64_t empties[SEAL_EMPTIES_MAX + 1];
    struct buf *entry = buf_new((uint32_t)(sizeof(struct entry_header) + size));
    struct seal_order order, twice;
    struct slice tombstone;
    struct buf *again;
    uint32_t count = 0, merged = 0, clean = 0, empty = 0;
    uint64_t upto;

    CHECK(entry != NULL);
    entry->size = (uint32_t)(sizeof(struct entry_header) + size);
    memset(entry->bytes, 0, sizeof(struct entry_header));
    if (size > 0)
        memcpy(entry->bytes + sizeof(struct entry_header), data, size);
    if (seal_order_read(entry, &order) == ERR_OK) {
        tombstone = order.tombstone;
        upto = order.upto;
        while (seal_order_next(&order, &databases[count]))
            count++;
        if (tombstone.size > 0)
            check_tombstone(tombstone);
        while (seal_order_compaction(&order, &compactions[merged]))
            merged++;
        while (seal_order_clean(&order, &cleans[clean]))
            clean++;
        while (seal_order_empty(&order, &empties[empty]))
            empty++;
        again = seal_order_entry(
            0, upto,
            &(struct seal_content){databases, count, tombstone, compactions, merged, cleans, clean,
                                   rest_of(order.cuts), rest_of(order.losses), order.deletion,
                                   order.upgrades, order.extended, order.sparse, empties, empty});
        CHECK(again != NULL);
        CHECK(seal_order_read(again, &twice) == ERR_OK);
        CHECK(twice.upto == upto && twice.left == count && twice.tombstone.size == tombstone.size &&
              twice.compactions_left == merged && twice.cleans_left == clean);
        CHECK(twice.upgrades == order.upgrades);
        CHECK(twice.sparse == order.sparse);
        CHECK(twice.extended == order.extended && twice.empties_left == empty);
        CHECK(slice_equal(rest_of(twice.cuts), rest_of(order.cuts)));
        CHECK(slice_equal(rest_of(twice.losses), rest_of(order.losses)));
        buf_unref(again);
    }
    buf_unref(entry);
    return 0;
}
