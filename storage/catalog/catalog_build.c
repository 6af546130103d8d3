#include "storage/catalog/catalog_build.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/block/key_map.h"
#include "storage/block/radix.h"
#include "storage/catalog/catalog_writer.h"

enum { SERIES_A_CHECK = 4096 }; /* How many series are done between two looks at `cancel`. */

/* The parts of the new keys. Each gets a number when it first appears. */
struct draft {
    const struct catalog_view *view;
    uint32_t first, end;
    const atomic_bool *cancel;
    struct block_arena arena; /* The memory of all maps here. */
    struct key_map names;
    struct key_map *values; /* Owned: for each name, its values. */
    uint32_t values_room;
    struct key_map shapes; /* The key of a shape: u32 table, then a u32 name for each tag. */
    struct bytes codes;    /* For each series: u32 shape, then a u32 value for each tag. */
    uint32_t *name_ranks;  /* Owned: for each name, its rank. */
    uint32_t **ranks;      /* Owned: for each name, the ranks of its values. */
};

static enum err no_memory(const struct draft *draft)
{
    return err_set(ERR_NO_MEMORY, "a catalog of %u new series", draft->end - draft->first);
}

static void draft_fini(struct draft *draft)
{
    for (uint32_t i = 0; draft->ranks != NULL && i < draft->names.count; i++)
        free(draft->ranks[i]);
    free(draft->ranks);
    free(draft->name_ranks);
    free(draft->values);
    bytes_fini(&draft->codes);
    block_arena_fini(&draft->arena);
}

/* ---- Taking keys apart --------------------------------------------------------------------- */

/* Find the number of a text, or give it the next one. KEY_MAP_NONE: no memory. */
static uint32_t number_of(struct draft *draft, struct key_map *map, const void *text, size_t size)
{
    uint64_t hash = key_hash(text, size);
    uint32_t number = key_map_find(map, hash, text, size);

    if (number != KEY_MAP_NONE)
        return number;
    return key_map_add(map, &draft->arena, hash, text, size) ? map->count - 1 : KEY_MAP_NONE;
}

static uint32_t number_name(struct draft *draft, struct slice name)
{
    uint32_t number = number_of(draft, &draft->names, name.data, name.size);

    if (number != KEY_MAP_NONE && number >= draft->values_room &&
        !ARRAY_RESERVE_ZEROED(draft->values, draft->values_room, number < 8 ? 16 : 2 * number))
        return KEY_MAP_NONE;
    return number;
}

static enum err take_key(struct draft *draft, uint32_t id)
{
    char room[CATALOG_KEY_ROOM];
    struct slice key = catalog_view_key(draft->view, id, room);
    uint32_t shape[1 + TAG_COUNT_MAX];
    uint32_t codes[1 + TAG_COUNT_MAX];
    struct key_parts parts;
    bool failed = false;

    if (key_parse(key.data, key.size, &parts) != 0)
        return err_set(ERR_CORRUPT, "series %u has no canonical key", id);
    shape[0] = catalog_view_table(draft->view, id);
    for (size_t i = 0; i < parts.tag_count && !failed; i++) {
        struct slice value = parts.tags[i].value;

        shape[1 + i] = number_name(draft, parts.tags[i].name);
        failed = shape[1 + i] == KEY_MAP_NONE;
        if (!failed)
            codes[1 + i] = number_of(draft, &draft->values[shape[1 + i]], value.data, value.size);
        failed = failed || codes[1 + i] == KEY_MAP_NONE;
    }
    if (!failed)
        codes[0] = number_of(draft, &draft->shapes, shape, (1 + parts.tag_count) * sizeof shape[0]);
    if (failed || codes[0] == KEY_MAP_NONE)
        return no_memory(draft);
    bytes_put(&draft->codes, codes, (1 + parts.tag_count) * sizeof codes[0]);
    return draft->codes.failed ? no_memory(draft) : ERR_OK;
}

static enum err take_keys(struct draft *draft)
{
    enum err err = ERR_OK;

    for (uint32_t id = draft->first; id < draft->end && err == ERR_OK; id++) {
        if (id % SERIES_A_CHECK == 0 && draft->cancel != NULL && atomic_load(draft->cancel))
            return err_set(ERR_CANCELED, "the catalog of a seal");
        err = take_key(draft, id);
    }
    return err;
}

/* ---- Sorting ------------------------------------------------------------------------------- */

struct sorted {
    struct slice text;
    uint32_t number;
};

static int compare(const void *a, const void *b)
{
    return slice_compare(((const struct sorted *)a)->text, ((const struct sorted *)b)->text);
}

/* For each text a number that sorts as it does, or is equal: eight bytes after those that all texts
 * begin with. */
static void find_starts(const struct key_map *map, uint64_t *ret_starts)
{
    size_t common = map->count > 0 ? map->keys[0].size : 0;

    for (uint32_t i = 1; i < map->count; i++) {
        common = map->keys[i].size < common ? map->keys[i].size : common;
        while (common > 0 && memcmp(map->keys[i].data, map->keys[0].data, common) != 0)
            common--;
    }
    for (uint32_t i = 0; i < map->count; i++) {
        struct slice text = map->keys[i];
        uint64_t start = 0;

        for (size_t at = common; at < common + sizeof start; at++)
            start = start << 8 | (at < text.size ? (uint8_t)text.data[at] : 0u);
        ret_starts[i] = start;
    }
}

/* Only texts with equal starts are compared. `order` is scratch. False: no memory. */
static bool sort_texts(const struct key_map *map, uint32_t *order, struct sorted *ret_sorted)
{
    uint64_t *starts = malloc(((size_t)map->count + 1) * sizeof *starts);
    uint32_t *spare = malloc(((size_t)map->count + 1) * sizeof *spare);

    if (starts == NULL || spare == NULL) {
        free(starts);
        free(spare);
        return false;
    }
    find_starts(map, starts);
    for (uint32_t i = 0; i < map->count; i++)
        order[i] = i;
    radix_sort(starts, map->count, order, spare);
    free(spare);
    for (uint32_t first = 0, end = 0; first < map->count; first = end) {
        for (; end < map->count && starts[order[end]] == starts[order[first]]; end++)
            ret_sorted[end] = (struct sorted){map->keys[order[end]], order[end]};
        if (end - first > 1)
            qsort(ret_sorted + first, end - first, sizeof *ret_sorted, compare);
    }
    free(starts);
    return true;
}

/* Sort the texts of a map. ret_ranks gives the rank of each text by its number. The caller frees
 * both. NULL: no memory. */
static struct sorted *sort(const struct key_map *map, uint32_t **ret_ranks)
{
    struct sorted *sorted = malloc(((size_t)map->count + 1) * sizeof *sorted);
    uint32_t *ranks = malloc(((size_t)map->count + 1) * sizeof *ranks);

    if (sorted == NULL || ranks == NULL || !sort_texts(map, ranks, sorted)) {
        free(sorted);
        free(ranks);
        return NULL;
    }
    for (uint32_t i = 0; i < map->count; i++)
        ranks[sorted[i].number] = i;
    *ret_ranks = ranks;
    return sorted;
}

static enum err write_values(struct draft *draft, uint32_t name, struct catalog_writer *writer)
{
    const struct key_map *values = &draft->values[name];
    struct sorted *sorted = sort(values, &draft->ranks[name]);

    if (sorted == NULL)
        return no_memory(draft);
    catalog_writer_name(writer, draft->names.keys[name], values->count);
    for (uint32_t i = 0; i < values->count; i++)
        catalog_writer_value(writer, sorted[i].text);
    free(sorted);
    return ERR_OK;
}

static enum err write_names(struct draft *draft, struct catalog_writer *writer)
{
    struct sorted *sorted = sort(&draft->names, &draft->name_ranks);
    enum err err = ERR_OK;

    if (sorted == NULL)
        return no_memory(draft);
    draft->ranks = calloc((size_t)draft->names.count + 1, sizeof(uint32_t *));
    if (draft->ranks == NULL)
        err = no_memory(draft);
    for (uint32_t i = 0; i < draft->names.count && err == ERR_OK; i++)
        err = write_values(draft, sorted[i].number, writer);
    free(sorted);
    return err;
}

static uint32_t u32_at(const void *words, size_t at)
{
    uint32_t word;

    memcpy(&word, (const char *)words + at * sizeof word, sizeof word);
    return word;
}

/* The numbers of all tables that have a shape, ascending, each once. free() it. NULL: no memory. */
static uint32_t *list_tables(const struct draft *draft, uint32_t *ret_count)
{
    uint32_t *tables = malloc(((size_t)draft->shapes.count + 1) * sizeof *tables);
    uint32_t count = 0;

    if (tables == NULL)
        return NULL;
    for (uint32_t i = 0; i < draft->shapes.count; i++)
        tables[i] = u32_at(draft->shapes.keys[i].data, 0);
    if (draft->shapes.count > 1)
        qsort(tables, draft->shapes.count, sizeof *tables, array_compare_u32);
    for (uint32_t i = 0; i < draft->shapes.count; i++)
        if (count == 0 || tables[count - 1] != tables[i])
            tables[count++] = tables[i];
    *ret_count = count;
    return tables;
}

static uint32_t tags_of(const struct draft *draft, uint32_t shape)
{
    return (uint32_t)(draft->shapes.keys[shape].size / sizeof(uint32_t)) - 1;
}

/* Count the series of each table. free() the result. NULL: no memory. */
static uint32_t *count_series(const struct draft *draft, const uint32_t *tables, uint32_t count)
{
    uint32_t *of_shape = calloc((size_t)draft->shapes.count + 1, sizeof *of_shape);
    uint32_t *series = calloc((size_t)count + 1, sizeof *series);

    if (of_shape == NULL || series == NULL) {
        free(of_shape);
        free(series);
        return NULL;
    }
    for (size_t at = 0; at < draft->codes.size / sizeof(uint32_t);) {
        uint32_t shape = u32_at(draft->codes.data, at);

        of_shape[shape]++;
        at += 1 + (size_t)tags_of(draft, shape);
    }
    for (uint32_t i = 0; i < draft->shapes.count; i++) {
        uint32_t table = u32_at(draft->shapes.keys[i].data, 0);
        const uint32_t *at = bsearch(&table, tables, count, sizeof table, array_compare_u32);

        series[at - tables] += of_shape[i];
    }
    free(of_shape);
    return series;
}

static enum err write_shapes(const struct draft *draft, struct catalog_writer *writer)
{
    uint32_t count = 0;
    uint32_t *tables = list_tables(draft, &count);
    uint32_t *series = tables == NULL ? NULL : count_series(draft, tables, count);

    if (series == NULL) {
        free(tables);
        return no_memory(draft);
    }
    for (uint32_t i = 0; i < count; i++)
        catalog_writer_table(writer, tables[i], catalog_view_table_key(draft->view, tables[i]),
                             series[i], catalog_view_database(draft->view, tables[i]));
    free(series);
    for (uint32_t i = 0; i < draft->shapes.count; i++) {
        struct slice shape = draft->shapes.keys[i];
        uint32_t tags = tags_of(draft, i);
        uint32_t table = u32_at(shape.data, 0);
        uint32_t names[TAG_COUNT_MAX];
        const uint32_t *at = bsearch(&table, tables, count, sizeof table, array_compare_u32);

        for (uint32_t t = 0; t < tags; t++)
            names[t] = draft->name_ranks[u32_at(shape.data, 1 + t)];
        catalog_writer_shape(writer, (uint32_t)(at - tables), names, tags);
    }
    free(tables);
    return ERR_OK;
}

static void write_series(const struct draft *draft, struct catalog_writer *writer)
{
    size_t at = 0;

    for (uint32_t id = draft->first; id < draft->end; id++) {
        char room[CATALOG_KEY_ROOM];
        struct slice key = catalog_view_key(draft->view, id, room);
        uint32_t number = u32_at(draft->codes.data, at++);
        struct slice shape = draft->shapes.keys[number];
        uint32_t tags = tags_of(draft, number);
        uint32_t ranks[TAG_COUNT_MAX];

        for (uint32_t t = 0; t < tags; t++)
            ranks[t] = draft->ranks[u32_at(shape.data, 1 + t)][u32_at(draft->codes.data, at++)];
        catalog_writer_series(writer, number, ranks, tags, key_hash(key.data, key.size));
    }
}

static enum err write_draft(struct draft *draft, struct catalog_writer *writer, uint32_t shard,
                            struct catalog_run **ret_run)
{
    struct catalog_run_header header;
    uint8_t *bytes = NULL;
    enum err err = take_keys(draft);

    if (err == ERR_OK)
        err = write_names(draft, writer);
    if (err == ERR_OK)
        err = write_shapes(draft, writer);
    if (err != ERR_OK)
        return err;
    write_series(draft, writer);
    err = catalog_writer_finish(writer, &header, &bytes);
    return err == ERR_OK ? catalog_run_open(bytes, header.size, shard, NULL, ret_run) : err;
}

enum err catalog_build(const struct catalog_view *view, uint32_t first, uint32_t end,
                       uint32_t shard, const atomic_bool *cancel, struct catalog_run **ret_run)
{
    struct draft draft = {.view = view, .first = first, .end = end, .cancel = cancel};
    struct catalog_writer *writer = NULL;
    enum err err;

    CHECK(first < end);
    CHECK(end <= view->count);
    err = catalog_writer_new(NULL, NULL, shard, first, end - first, &writer);
    if (err != ERR_OK)
        return err;
    err = write_draft(&draft, writer, shard, ret_run);
    catalog_writer_free(writer);
    draft_fini(&draft);
    return err;
}
