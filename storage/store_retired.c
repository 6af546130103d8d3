/* Maintains the set of retired series (snapshot/retired.h), which depends only on the log. */
#include "storage/store_retired.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/block/entry.h"
#include "storage/block/retire_command.h"
#include "storage/block/seal_order.h"
#include "storage/catalog/catalog_choose.h"
#include "storage/store_internal.h"

/* How many positions the set has to cover. */
static uint32_t count_positions(const struct store *store)
{
    struct catalog_view view = catalog_view(store->catalog);
    uint32_t series = view.series;

    catalog_view_fini(&view);
    return series;
}

static void set_bit(uint8_t *bits, uint32_t at)
{
    bits[at / 8] |= (uint8_t)(1u << at % 8);
}

/* Copy the set if necessary, so that it has `size` bytes and no snapshot or seal shares it. */
static enum err own(struct store_retired *retired, uint32_t size)
{
    struct buf *old = retired->ids, *ids;

    if (old != NULL && old->size == size && atomic_load(&old->refs) == 1)
        return ERR_OK;
    ids = buf_new(size);
    if (ids == NULL)
        return err_set(ERR_NO_MEMORY, "%u bytes for retired series", size);
    ids->size = size;
    memset(ids->bytes, 0, size);
    if (old != NULL)
        memcpy(ids->bytes, old->bytes, old->size < size ? old->size : size);
    buf_unref(old);
    retired->ids = ids;
    return ERR_OK;
}

static void count_all(struct store *store)
{
    struct store_retired *retired = &store->retired;
    struct catalog_view view = catalog_view(store->catalog);

    for (uint32_t position = 0; position < view.series; position++) {
        uint32_t database;

        if (!retired_has(retired->ids, position))
            continue;
        database = catalog_database(store->catalog, catalog_view_id(&view, position));
        if (database < retired->databases) /* A corrupt run may name no table. */
            retired->counts[database]++;
        retired->total++;
    }
    catalog_view_fini(&view);
}

/* Allocate a count for each database. */
static enum err reserve_counts(struct store *store)
{
    struct store_retired *retired = &store->retired;
    uint32_t *counts;

    if (retired->databases >= store->databases.count)
        return ERR_OK;
    counts = reallocarray(retired->counts, store->databases.count, sizeof *counts);
    if (counts == NULL)
        return err_set(ERR_NO_MEMORY, "retired series of %u databases", store->databases.count);
    retired->counts = counts;
    while (retired->databases < store->databases.count)
        counts[retired->databases++] = 0;
    return ERR_OK;
}

/* Allocate those, and a bit for each series. */
static enum err reserve(struct store *store)
{
    enum err err = reserve_counts(store);

    return err == ERR_OK ? own(&store->retired, count_positions(store) / 8 + 1) : err;
}

/* Add 1 or -1 to the counts that include a series. */
static void count_series(struct store *store, uint32_t id, int change)
{
    struct store_retired *retired = &store->retired;
    uint32_t database = catalog_database(store->catalog, id);

    if (database < retired->databases)
        retired->counts[database] += (uint32_t)change;
    retired->total += (uint32_t)change;
}

enum err store_retired_load(struct store *store, struct buf *ids)
{
    enum err err = ids != NULL ? reserve_counts(store) : ERR_OK;

    if (ids == NULL || err != ERR_OK)
        return err;
    store->retired.ids = buf_ref(ids);
    count_all(store);
    return ERR_OK;
}

void store_retired_forget(struct store *store, const struct catalog_tally *tally)
{
    struct store_retired *retired = &store->retired;
    const struct catalog_view *view = &tally->view;

    CHECK(tally->count <= retired->total);
    for (uint32_t at = 0; at < view->tables; at++) {
        uint32_t database = catalog_view_database(view, catalog_view_table_number(view, at));

        /* A run that was corrupt when the series was retired may have named another database. */
        if (database < retired->databases)
            retired->counts[database] -= min_u32(retired->counts[database], tally->of_table[at]);
    }
    retired->total -= tally->count;
}

void store_retired_fini(struct store *store)
{
    buf_unref(store->retired.ids);
    free(store->retired.counts);
    store->retired = (struct store_retired){0};
}

enum err store_retire(struct store *store, struct slice database)
{
    uint32_t number = database_map_find(&store->databases, database);
    enum err err = number != DATABASE_NONE ? reserve(store) : ERR_OK;
    struct catalog_view view;

    if (number == DATABASE_NONE || err != ERR_OK)
        return err;
    view = catalog_view(store->catalog);
    for (uint32_t position = 0; position < view.series; position++) {
        uint32_t id = catalog_view_id(&view, position);

        if (!retired_has(store->retired.ids, position) &&
            catalog_database(store->catalog, id) == number) {
            set_bit(store->retired.ids->bytes, position);
            count_series(store, id, 1);
        }
    }
    catalog_view_fini(&view);
    return ERR_OK;
}

static bool retires(struct slice bytes, struct tombstone *tombstone)
{
    return bytes.size > 0 && tombstone_get(bytes.data, bytes.size, tombstone) == ERR_OK &&
           tombstone_is_wide(tombstone) && !tombstone_is_partial(tombstone) &&
           tombstone_has_all_times(tombstone);
}

static void note(void *ctx, uint32_t first, uint64_t mask)
{
    for (; mask != 0; mask &= mask - 1)
        set_bit(ctx, first + (uint32_t)__builtin_ctzll(mask));
}

/* Continue the search for a delete's series. No entry is applied between two calls for one delete,
 * so the series stay the same. But a seal may end, and change their positions. */
static enum err search(struct store *store, const struct tombstone *tombstone, uint64_t *left_ns)
{
    struct store_retiring *retiring = &store->retiring;
    struct catalog_view view = catalog_view(store->catalog);
    enum err err = ERR_OK;

    if (retiring->ids == NULL || retiring->index != store->applied_index + 1 ||
        retiring->layout != catalog_view_layout(&view)) {
        free(retiring->ids);
        *retiring = (struct store_retiring){.index = store->applied_index + 1,
                                            .layout = catalog_view_layout(&view),
                                            .ids = calloc(view.series / 8 + 1, 1)};
    }
    if (retiring->ids == NULL)
        err = err_set(ERR_NO_MEMORY, "a delete among %u series", view.series);
    while (err == ERR_OK && retiring->next < view.series && *left_ns != 0) {
        uint64_t start_ns = clk_now_ns(), took_ns;

        err = catalog_choose(&view, tombstone, *left_ns, note, retiring->ids, &retiring->next);
        took_ns = clk_now_ns() - start_ns;
        *left_ns -= took_ns < *left_ns ? took_ns : *left_ns;
    }
    if (err == ERR_OK && retiring->next < view.series)
        err = ERR_TIMEOUT;
    catalog_view_fini(&view);
    return err;
}

enum err store_retired_prepare(struct store *store, const struct buf *entry, uint64_t *left_ns)
{
    struct tombstone tombstone;
    struct seal_order command;

    if (entry == NULL || entry->size < sizeof(struct entry_header) ||
        entry->bytes[offsetof(struct entry_header, kind)] != ENTRY_SEAL)
        return ERR_OK;
    if (*left_ns == 0)
        return ERR_TIMEOUT; /* Even parsing the command takes time. */
    if (seal_order_read(entry, &command) != ERR_OK || !retires(command.tombstone, &tombstone))
        return ERR_OK;
    return search(store, &tombstone, left_ns);
}

/* Retire the series that have a bit in `ids`. They are all of that database. */
static enum err retire_chosen(struct store *store, const uint8_t *ids, struct slice database)
{
    struct store_retired *retired = &store->retired;
    uint32_t size = count_positions(store) / 8 + 1, more = 0;
    uint32_t old_size = retired->ids == NULL ? 0 : retired->ids->size;
    enum err err;

    for (uint32_t i = 0; i < size; i++)
        if (ids[i] != 0)
            more += (uint32_t)__builtin_popcount(ids[i] &
                                                 ~(i < old_size ? retired->ids->bytes[i] : 0u));
    if (more == 0)
        return ERR_OK;
    err = reserve(store);
    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < size; i++)
        retired->ids->bytes[i] |= ids[i];
    retired->counts[database_map_find(&store->databases, database)] += more;
    retired->total += more;
    return ERR_OK;
}

enum err store_retire_deleted(struct store *store, struct slice bytes)
{
    struct tombstone tombstone;
    enum err err;

    if (!retires(bytes, &tombstone)) {
        store_suspect_delete(store, store->applied_index + 1, bytes);
        return ERR_OK;
    }
    err = search(store, &tombstone, &(uint64_t){UINT64_MAX});
    if (err == ERR_OK)
        err = retire_chosen(store, store->retiring.ids, database_map_name(tombstone.table_key));
    free(store->retiring.ids);
    store->retiring.ids = NULL;
    return err;
}

/* Clear the bits of a block's series in `size` bytes that begin with the id `first`. */
static void clear_named(const struct block_view *view, uint32_t first, uint32_t size, uint8_t *bits)
{
    for (uint32_t place = 0; place < view->header.known + view->header.fresh; place++) {
        uint32_t id = block_view_id(view, place);

        if (id >= first && (id - first) / 8 < size)
            bits[(id - first) / 8] &= (uint8_t) ~(1u << id % 8);
    }
}

/* Clear the bits of the series that have appeared in a block since the command was created. */
static void spare_written(const struct store *store, const struct retire_command *command,
                          uint8_t *bits)
{
    const struct head_block *blocks;
    uint32_t count = head_after(&store->head, command->as_of, &blocks);

    for (uint32_t i = 0; i < count; i++) {
        struct block_view view =
            block_view_again(blocks[i].entry->bytes + sizeof(struct entry_header), blocks[i].size);

        clear_named(&view, command->first, command->size, bits);
    }
}

static enum err retire_listed(struct store *store, const struct retire_command *command)
{
    struct store_retired *retired = &store->retired;
    uint32_t end = catalog_count(store->catalog);
    uint8_t *bits = malloc(command->size);
    bool reserved = false;
    enum err err = ERR_OK;

    if (bits == NULL)
        return err_set(ERR_NO_MEMORY, "%u bytes for retired series", command->size);
    memcpy(bits, command->bits, command->size);
    spare_written(store, command, bits);
    for (uint32_t i = 0, id = command->first; i < 8 * command->size && id < end; i++, id++) {
        uint32_t position =
            (bits[i / 8] >> i % 8 & 1) != 0 ? catalog_position(store->catalog, id) : CATALOG_NONE;

        if (position == CATALOG_NONE || retired_has(retired->ids, position))
            continue;
        if (!reserved && (err = reserve(store)) != ERR_OK)
            break;
        reserved = true;
        set_bit(retired->ids->bytes, position);
        count_series(store, id, 1);
    }
    free(bits);
    return err;
}

enum err store_retire_ordered(struct store *store, const struct buf *entry,
                              enum store_outcome *ret_outcome)
{
    struct retire_command command;
    enum err err = ERR_OK;

    if (retire_command_read(entry, &command) != ERR_OK)
        *ret_outcome = STORE_REFUSED;
    else if (command.as_of >= store->frozen_index)
        err = retire_listed(store, &command);
    store_sweep_settle(store);
    return err;
}

enum err store_revive(struct store *store, const struct block_view *view)
{
    struct store_retired *retired = &store->retired;
    uint32_t places = view->header.known + view->header.fresh;
    struct catalog_view series;
    enum err err = ERR_OK;

    store_sweep_spare(store, view);
    if (retired->total == 0)
        return ERR_OK;
    series = catalog_view(store->catalog);
    for (uint32_t place = 0; place < places; place++) {
        uint32_t id = block_view_id(view, place), position = catalog_view_position(&series, id);

        if (!retired_has(retired->ids, position))
            continue;
        DCHECK(!catalog_view_is_forgotten(&series, position));
        if ((err = own(retired, retired->ids->size)) != ERR_OK)
            break;
        retired->ids->bytes[position / 8] ^= (uint8_t)(1u << position % 8);
        count_series(store, id, -1);
    }
    if (retired->total == 0 && catalog_view_pending(&series) == 0)
        store_retired_fini(store);
    catalog_view_fini(&series);
    return err;
}

uint32_t store_retired_of(const struct store *store, struct slice database)
{
    uint32_t number = database_map_find(&store->databases, database);

    return number < store->retired.databases ? store->retired.counts[number] : 0;
}
