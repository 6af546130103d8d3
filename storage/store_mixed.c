#include "storage/store_mixed.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/store_internal.h"

enum {
    LAYOUTS = 32,      /* The sets of fields that are remembered. */
    PASSED = 8 * 1024, /* The tables that are remembered. */
};

struct store_mixed {
    uint64_t schema_version;
    /* A layout is the key of a section with the names and types of its fields. They are numbered
     * from 1, and the last few are kept, at their number modulo LAYOUTS. */
    struct bytes layouts[LAYOUTS];
    uint64_t layout_count;
    struct bytes wanted; /* The layout that is being looked up. */
    struct {
        uint64_t layout;
        uint32_t table;
    } passed[PASSED]; /* By table number, modulo PASSED. */
};

/* One call of store_mixed_check(). */
struct search {
    struct store_mixed *mixed;
    const struct block_view *view;
    struct catalog_view catalog;
    struct slice database;
    uint64_t layout;
    store_mixed_cb check;
    void *arg;
};

void store_mixed_free(struct store_mixed *mixed)
{
    if (mixed == NULL)
        return;
    for (uint32_t i = 0; i < LAYOUTS; i++)
        bytes_fini(&mixed->layouts[i]);
    bytes_fini(&mixed->wanted);
    free(mixed);
}

/* The number of a section's layout. 0: there is no memory. */
static uint64_t find_layout(struct store_mixed *mixed, const struct block *block, uint32_t at)
{
    const struct block_section *section = block_section(block, at);
    struct bytes *wanted = &mixed->wanted, replaced;

    bytes_clear(wanted);
    bytes_put(wanted, section->table_key, section->table_key_size);
    for (uint32_t i = 0; i < section->fields; i++) {
        bytes_put_slice(wanted, block_field(block, at, i)->name);
        bytes_put_u8(wanted, (uint8_t)block_field(block, at, i)->type);
    }
    if (wanted->failed)
        return 0;
    for (uint64_t number = mixed->layout_count;
         number > 0 && mixed->layout_count - number < LAYOUTS; number--)
        if (slice_equal(bytes_slice(&mixed->layouts[number % LAYOUTS]), bytes_slice(wanted)))
            return number;
    replaced = mixed->layouts[++mixed->layout_count % LAYOUTS];
    mixed->layouts[mixed->layout_count % LAYOUTS] = *wanted;
    *wanted = replaced;
    return mixed->layout_count;
}

static enum err check_table(const struct search *search, struct slice table_key)
{
    if (!slice_equal(database_map_name(table_key), search->database))
        return err_set(ERR_INVALID, "a mixed section has a series of another database");
    return search->check(search->arg, table_key);
}

static enum err check_known(const struct search *search, uint32_t id)
{
    uint32_t table =
        id < search->catalog.count ? catalog_view_table(&search->catalog, id) : CATALOG_NONE;
    uint32_t slot = table % PASSED;
    struct slice key;
    enum err err;

    if (table == CATALOG_NONE || (search->mixed->passed[slot].layout == search->layout &&
                                  search->mixed->passed[slot].table == table))
        return ERR_OK;
    key = catalog_view_table_key(&search->catalog, table);
    if (key.size == 0)
        return ERR_OK; /* The table is forgotten, and so is the series. */
    err = check_table(search, key);
    if (err == ERR_OK) {
        search->mixed->passed[slot].layout = search->layout;
        search->mixed->passed[slot].table = table;
    }
    return err;
}

/* `places` ascend, and so do the keys of the directory. */
static enum err check_places(const struct search *search, const uint32_t *places, uint32_t count)
{
    uint32_t run = 0, place = search->view->header.known;
    enum err err = ERR_OK;
    struct slice key;
    size_t at = 0;

    for (; run < count && places[run] < place && err == ERR_OK; run++)
        err = check_known(search, block_view_id(search->view, places[run]));
    while (run < count && err == ERR_OK &&
           block_view_next_key(search->view, &at, &key.data, &key.size)) {
        if (place++ != places[run])
            continue;
        err = check_table(search, (struct slice){key.data, key_table_size(key.data, key.size)});
        run++;
    }
    return err;
}

enum err store_mixed_check(struct store *store, struct block *block, uint32_t section,
                           uint64_t schema_version, store_mixed_cb check, void *arg)
{
    const struct block_section *own = block_section(block, section);
    struct search search = {
        .view = block_viewed(block),
        .database = database_map_name((struct slice){own->table_key, own->table_key_size}),
        .check = check,
        .arg = arg};
    uint32_t *places = malloc(2 * (size_t)own->runs * sizeof *places);
    enum err err;

    CHECK(section < block_mixed_sections(block));
    if (store->mixed != NULL && store->mixed->schema_version != schema_version) {
        store_mixed_free(store->mixed);
        store->mixed = NULL;
    }
    if (store->mixed == NULL && (store->mixed = calloc(1, sizeof *store->mixed)) != NULL)
        store->mixed->schema_version = schema_version;
    search.mixed = store->mixed;
    search.layout = search.mixed != NULL ? find_layout(search.mixed, block, section) : 0;
    if (places == NULL || search.layout == 0)
        err = err_set(ERR_NO_MEMORY, "a mixed section of %u series", own->runs);
    else
        err = block_read_runs(block, section, places, places + own->runs);
    if (err == ERR_OK) {
        search.catalog = catalog_view(store->catalog);
        err = check_places(&search, places, own->runs);
        catalog_view_fini(&search.catalog);
    } else if (err == ERR_CORRUPT) {
        err = err_wrap(ERR_INVALID, "section %u", section);
    }
    free(places);
    return err;
}
