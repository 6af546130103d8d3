#include "storage/store_guard.h"

#include <stdlib.h>

#include "storage/block/entry.h"
#include "storage/store_internal.h"

struct guarded_run {
    uint32_t series; /* It comes first, for array_compare_u32(). */
    uint32_t first, count;
};

struct store_guard {
    struct guarded_run *runs; /* Owned, sorted by series. New series have none. */
    int64_t *times_ns;        /* Owned. */
    uint32_t run_count;
    int64_t time_min_ns, time_max_ns;
    bool has_conflict;
};

/* The runs and times of one section. */
struct guard_section {
    uint32_t *places, *counts;
    int64_t *times_ns;
};

static void guard_section_fini(struct guard_section *section)
{
    free(section->places);
    free(section->counts);
    free(section->times_ns);
}

static enum err guard_section_read(struct block *block, uint32_t at, struct guard_section *section)
{
    const struct block_section *head = block_section(block, at);
    enum err err;

    section->places = calloc((size_t)head->runs + 1, sizeof *section->places);
    section->counts = calloc((size_t)head->runs + 1, sizeof *section->counts);
    section->times_ns = calloc((size_t)head->rows + 1, sizeof *section->times_ns);
    if (section->places == NULL || section->counts == NULL || section->times_ns == NULL)
        return err_set(ERR_NO_MEMORY, "the guard of a write");
    err = block_read_runs(block, at, section->places, section->counts);
    return err == ERR_OK ? block_read_times(block, at, section->times_ns) : err;
}

/* ---- The guarded block --------------------------------------------------------------------- */

static void find_guarded_ids(const struct store *store, const struct block_view *view,
                             uint32_t *ids)
{
    uint32_t place = view->header.known;
    const char *key;
    size_t at = 0, size;

    block_view_ids(view, 0, place, ids);
    while (block_view_next_key(view, &at, &key, &size))
        ids[place++] = catalog_find(store->catalog, key, size, key_hash(key, size));
}

static enum err list_guarded_rows(struct store_guard *guard, struct block *block,
                                  const uint32_t *ids)
{
    uint32_t rows = 0;
    enum err err = ERR_OK;

    for (uint32_t at = 0; at < block_sections(block) && err == ERR_OK; at++) {
        const struct block_section *head = block_section(block, at);
        struct guard_section section;

        err = guard_section_read(block, at, &section);
        if (err == ERR_OK)
            memcpy(guard->times_ns + rows, section.times_ns, head->rows * sizeof(int64_t));
        for (uint32_t run = 0; run < head->runs && err == ERR_OK; rows += section.counts[run++])
            if (ids[section.places[run]] != CATALOG_NONE)
                guard->runs[guard->run_count++] =
                    (struct guarded_run){ids[section.places[run]], rows, section.counts[run]};
        guard_section_fini(&section);
    }
    qsort(guard->runs, guard->run_count, sizeof *guard->runs, array_compare_u32);
    return err;
}

static enum err load_guard(struct store_guard *guard, const struct store *store,
                           struct block *block)
{
    const struct block_view *view = block_viewed(block);
    uint32_t *ids = calloc((size_t)view->header.known + view->header.fresh + 1, sizeof *ids);
    size_t runs = 1, rows = 1;
    enum err err;

    for (uint32_t at = 0; at < block_sections(block); at++) {
        runs += block_section(block, at)->runs;
        rows += block_section(block, at)->rows;
    }
    guard->runs = calloc(runs, sizeof *guard->runs);
    guard->times_ns = calloc(rows, sizeof *guard->times_ns);
    guard->time_min_ns = view->header.time_min_ns;
    guard->time_max_ns = view->header.time_max_ns;
    if (ids == NULL || guard->runs == NULL || guard->times_ns == NULL) {
        free(ids);
        return err_set(ERR_NO_MEMORY, "the guard of a write");
    }
    find_guarded_ids(store, view, ids);
    err = list_guarded_rows(guard, block, ids);
    free(ids);
    return err;
}

enum err store_guard_new(const struct store *store, struct block *block, uint64_t since,
                         struct store_guard **ret_guard)
{
    struct store_guard *guard = calloc(1, sizeof *guard);
    const struct head_block *later = NULL;
    uint32_t count = head_after(&store->head, since, &later);
    enum err err;

    if (guard == NULL)
        return err_set(ERR_NO_MEMORY, "the guard of a write");
    guard->has_conflict = since < store->frozen_index || since > store->applied_index ||
                          count > STORE_GUARD_BLOCKS_MAX;
    err = guard->has_conflict ? ERR_OK : load_guard(guard, store, block);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = store_guard_add(guard, later[i].entry);
    if (err != ERR_OK) {
        store_guard_free(guard);
        return err;
    }
    *ret_guard = guard;
    return ERR_OK;
}

void store_guard_free(struct store_guard *guard)
{
    if (guard == NULL)
        return;
    free(guard->runs);
    free(guard->times_ns);
    free(guard);
}

/* ---- Later blocks -------------------------------------------------------------------------- */

static const struct guarded_run *find_guarded(const struct store_guard *guard, uint32_t series)
{
    return bsearch(&series, guard->runs, guard->run_count, sizeof *guard->runs, array_compare_u32);
}

static bool guards_time(const struct store_guard *guard, const struct guarded_run *run,
                        int64_t time_ns)
{
    const int64_t *times_ns = guard->times_ns + run->first;

    return run->count > 0 && time_ns >= times_ns[0] && time_ns <= times_ns[run->count - 1] &&
           bsearch(&time_ns, times_ns, run->count, sizeof time_ns, array_compare_i64) != NULL;
}

static enum err compare_section(struct store_guard *guard, struct block *block, uint32_t at)
{
    struct guard_section section;
    enum err err = guard_section_read(block, at, &section);
    const int64_t *times_ns = section.times_ns;

    for (uint32_t i = 0; err == ERR_OK && i < block_section(block, at)->runs; i++) {
        const struct guarded_run *run =
            find_guarded(guard, block_view_id(block_viewed(block), section.places[i]));

        for (uint32_t row = 0; run != NULL && row < section.counts[i]; row++)
            guard->has_conflict |= guards_time(guard, run, times_ns[row]);
        times_ns += section.counts[i];
    }
    guard_section_fini(&section);
    return err;
}

enum err store_guard_add(struct store_guard *guard, const struct buf *entry)
{
    struct block_view view = block_view_again(entry->bytes + sizeof(struct entry_header),
                                              entry->size - sizeof(struct entry_header));
    struct block *block = NULL;
    bool shares_series = false;
    enum err err;

    if (guard->has_conflict || view.header.rows == 0 ||
        view.header.time_min_ns > guard->time_max_ns ||
        view.header.time_max_ns < guard->time_min_ns)
        return ERR_OK;
    for (uint32_t place = 0; place < view.header.known + view.header.fresh && !shares_series;
         place++)
        shares_series = find_guarded(guard, block_view_id(&view, place)) != NULL;
    if (!shares_series)
        return ERR_OK;
    err = block_load(&view, &block);
    for (uint32_t at = 0; err == ERR_OK && at < block_sections(block); at++)
        err = compare_section(guard, block, at);
    block_free(block);
    return err;
}

bool store_guard_has_conflict(const struct store_guard *guard)
{
    return guard->has_conflict;
}
