/*
 * catalog_merge.c - merge several runs into one (catalog_build.h).
 *
 * A run refers to its names, values, tables and shapes by number. The new run numbers them again,
 * so an array for each list translates old numbers into new ones. The series keep their order:
 * their columns are copied, with translated numbers.
 *
 * If series are forgotten, a first pass finds the names, values, tables and shapes that the others
 * use. The rest is UNUSED_NUMBER in those arrays, and is left out.
 */
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/key_map.h"
#include "storage/catalog/catalog_build.h"
#include "storage/catalog/catalog_writer.h"

#define UNUSED_NUMBER UINT32_MAX

/* One of the runs to merge. Its arrays translate its own numbers into those of the new run. */
struct source {
    const struct catalog_run *run;
    uint32_t *names;  /* Owned: by name, its number in the new run. */
    uint32_t **ranks; /* Owned: by name and rank of a value, its new rank. */
    uint32_t *tables;
    uint32_t *shapes;
    uint32_t *table_series;           /* Owned: by table, how many of its series remain. */
    uint32_t *name_values;            /* Owned: by name, how many of its values remain. */
    struct catalog_values_walk *walk; /* Owned: goes through the values of `name`. */
    struct slice value;               /* The next value to merge, if `has_value`. */
    uint32_t name;                    /* The name that is merged now or next. */
    uint32_t rank;                    /* The rank of `value` in this run. */
    bool has_value;
};

struct merge {
    struct source *sources;
    uint32_t count;
    struct catalog_writer *writer;
    const struct catalog_merge *plan;
    bool forgets;             /* The view has pending series. */
    struct block_arena arena; /* The memory of `shapes`. */
    struct key_map shapes;
};

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "merging runs of the catalog");
}

static enum err is_damaged(const struct source *source)
{
    return err_set(
        ERR_CORRUPT, "the catalog run of series %u to %u is corrupt, although its checksums match",
        source->run->header.first, source->run->header.first + source->run->header.count - 1);
}

/* An array of `count` numbers, all unused or all used. NULL: no memory. */
static uint32_t *numbers_new(uint32_t count, bool unused)
{
    uint32_t *numbers = malloc(((size_t)count + 1) * sizeof *numbers);

    if (numbers != NULL)
        memset(numbers, unused ? 0xff : 0, ((size_t)count + 1) * sizeof *numbers);
    return numbers;
}

static enum err source_init(struct source *source, const struct catalog_run *run, bool forgets)
{
    const struct catalog_run_header *header = &run->header;

    source->run = run;
    source->names = numbers_new(header->names, false);
    source->name_values = numbers_new(header->names, false);
    source->ranks = calloc((size_t)header->names + 1, sizeof(uint32_t *));
    source->tables = numbers_new(header->tables, false);
    source->table_series = numbers_new(header->tables, false);
    source->shapes = numbers_new(header->shapes, forgets);
    source->walk = malloc(sizeof *source->walk);
    if (source->names == NULL || source->name_values == NULL || source->ranks == NULL ||
        source->tables == NULL || source->table_series == NULL || source->shapes == NULL ||
        source->walk == NULL)
        return no_memory();
    for (uint32_t i = 0; i < header->names; i++) {
        source->ranks[i] = numbers_new(run->names[i].values.count, forgets);
        if (source->ranks[i] == NULL)
            return no_memory();
        source->name_values[i] = forgets ? 0 : run->names[i].values.count;
    }
    for (uint32_t i = 0; i < header->tables && !forgets; i++)
        source->table_series[i] = run->tables[i].series;
    return ERR_OK;
}

static void source_fini(struct source *source)
{
    for (uint32_t i = 0; source->ranks != NULL && i < source->run->header.names; i++)
        free(source->ranks[i]);
    free(source->names);
    free(source->ranks);
    free(source->tables);
    free(source->shapes);
    free(source->table_series);
    free(source->name_values);
    free(source->walk);
}

/* ---- What remains ---------------------------------------------------------------------------- */

static bool remains(const struct merge *merge, const struct catalog_run *run, uint32_t at)
{
    const struct catalog_view *view = merge->plan->view;

    return !merge->forgets ||
           !catalog_view_is_forgotten(view, catalog_view_position(view, catalog_run_id(run, at)));
}

static enum err go_on(const struct merge *merge, uint32_t at)
{
    const atomic_bool *cancel = merge->plan->cancel;

    if (at % CATALOG_GROUP == 0 && cancel != NULL && atomic_load(cancel))
        return err_set(ERR_CANCELED, "merging runs of the catalog");
    return ERR_OK;
}

static enum err find_used(const struct merge *merge, struct source *source)
{
    const struct catalog_run *run = source->run;

    for (uint32_t at = 0; at < run->header.count; at++) {
        struct catalog_codes codes;
        enum err err = go_on(merge, at);

        if (err != ERR_OK)
            return err;
        if (!remains(merge, run, at))
            continue;
        if (!catalog_run_codes(run, at, &codes))
            return is_damaged(source);
        source->shapes[codes.shape - run->shapes] = 0;
        source->table_series[codes.shape->table]++;
        for (uint32_t i = 0; i < codes.shape->tags; i++) {
            uint32_t *rank = &source->ranks[codes.shape->names[i]][codes.ranks[i]];

            source->name_values[codes.shape->names[i]] += *rank == UNUSED_NUMBER;
            *rank = 0;
        }
    }
    return ERR_OK;
}

static void write_ids(const struct merge *merge)
{
    for (uint32_t i = 0; i < merge->count; i++) {
        const struct catalog_run *run = merge->sources[i].run;

        for (uint32_t at = 0; at < run->header.count; at++)
            if (remains(merge, run, at))
                catalog_writer_id(merge->writer, catalog_run_id(run, at));
    }
}

/* ---- Names and values ---------------------------------------------------------------------- */

/* Go to the first value from `rank` on that is used. */
static void next_value(struct source *source)
{
    const uint32_t *ranks = source->ranks[source->name];

    while ((source->has_value = catalog_values_next(source->walk, &source->value)) &&
           ranks[source->rank] == UNUSED_NUMBER)
        source->rank++;
}

/* The smallest name that is not merged yet, or NULL. */
static const struct slice *smallest_name(struct merge *merge)
{
    const struct slice *smallest = NULL;

    for (uint32_t i = 0; i < merge->count; i++) {
        struct source *source = &merge->sources[i];
        const struct slice *name;

        while (source->name < source->run->header.names && source->name_values[source->name] == 0)
            source->name++;
        if (source->name == source->run->header.names)
            continue;
        name = &source->run->names[source->name].name;
        if (smallest == NULL || slice_compare(*name, *smallest) < 0)
            smallest = name;
    }
    return smallest;
}

/* Start on the values of a name in each run that has it. Returns how many values these runs have,
 * equal ones counted in each. */
static uint64_t begin_name(struct merge *merge, struct slice name, uint32_t number)
{
    uint64_t values = 0;

    for (uint32_t i = 0; i < merge->count; i++) {
        struct source *source = &merge->sources[i];
        const struct catalog_run_name *own = &source->run->names[source->name];

        source->has_value = false;
        source->rank = 0;
        if (source->name == source->run->header.names || !slice_equal(own->name, name))
            continue;
        source->names[source->name] = number;
        values += source->name_values[source->name];
        catalog_values_seek(source->walk, &own->values, 0);
        next_value(source);
    }
    return values;
}

static const struct source *smallest_value(const struct merge *merge)
{
    const struct source *smallest = NULL;

    for (uint32_t i = 0; i < merge->count; i++) {
        const struct source *source = &merge->sources[i];

        if (source->has_value &&
            (smallest == NULL || slice_compare(source->value, smallest->value) < 0))
            smallest = source;
    }
    return smallest;
}

static void merge_values(struct merge *merge)
{
    const struct source *smallest;
    uint32_t rank = 0;

    for (; (smallest = smallest_value(merge)) != NULL; rank++) {
        uint32_t first = (uint32_t)(smallest - merge->sources);

        catalog_writer_value(merge->writer, smallest->value);
        for (uint32_t i = merge->count; i-- > first;) {
            struct source *source = &merge->sources[i];

            /* Run `first` moves on last, because the others are compared with its value. */
            if (source->has_value && (i == first || slice_equal(source->value, smallest->value))) {
                source->ranks[source->name][source->rank++] = rank;
                next_value(source);
            }
        }
    }
}

/* Each run that has the name moves on to its next one. ERR_CORRUPT: a run had fewer values than it
 * claims. */
static enum err end_name(struct merge *merge, struct slice name)
{
    for (uint32_t i = 0; i < merge->count; i++) {
        struct source *source = &merge->sources[i];
        const struct catalog_run_name *own = &source->run->names[source->name];

        if (source->name == source->run->header.names || !slice_equal(own->name, name))
            continue;
        if (source->rank != own->values.count)
            return is_damaged(source);
        source->name++;
    }
    return ERR_OK;
}

static enum err merge_names(struct merge *merge)
{
    const struct slice *smallest;
    enum err err = ERR_OK;

    for (uint32_t number = 0; err == ERR_OK && (smallest = smallest_name(merge)) != NULL;
         number++) {
        struct slice name = *smallest;

        catalog_writer_name(merge->writer, name, begin_name(merge, name, number));
        merge_values(merge);
        err = end_name(merge, name);
    }
    return err;
}

/* ---- Tables and shapes --------------------------------------------------------------------- */

/* How many series a table has in all runs. It is the next table of every run that has it. */
static uint32_t count_series(const struct merge *merge, uint32_t number)
{
    uint32_t series = 0;

    for (uint32_t i = 0; i < merge->count; i++) {
        const struct source *source = &merge->sources[i];

        if (source->name < source->run->header.tables &&
            source->run->tables[source->name].number == number)
            series += source->table_series[source->name];
    }
    return series;
}

/* Write every table that has series once, by ascending number. */
static void merge_tables(struct merge *merge)
{
    const struct catalog_view *view = merge->plan->view;
    uint32_t written = 0;

    for (uint32_t i = 0; i < merge->count; i++)
        merge->sources[i].name = 0; /* From here on, the next table of the run. */
    for (uint32_t series;; written += series > 0) {
        const struct catalog_run_table *smallest = NULL;

        for (uint32_t i = 0; i < merge->count; i++) {
            const struct source *source = &merge->sources[i];
            const struct catalog_run_table *table = &source->run->tables[source->name];

            if (source->name < source->run->header.tables &&
                (smallest == NULL || table->number < smallest->number))
                smallest = table;
        }
        if (smallest == NULL)
            return;
        series = count_series(merge, smallest->number);
        if (series > 0)
            catalog_writer_table(merge->writer, smallest->number, smallest->key, series,
                                 view != NULL ? catalog_view_database(view, smallest->number) : 0);
        for (uint32_t i = 0; i < merge->count; i++) {
            struct source *source = &merge->sources[i];

            if (source->name < source->run->header.tables &&
                source->run->tables[source->name].number == smallest->number)
                source->tables[source->name++] = written;
        }
    }
}

static enum err merge_shape(struct merge *merge, struct source *source, uint32_t at)
{
    const struct catalog_run_shape *shape = &source->run->shapes[at];
    uint32_t words[1 + CATALOG_RUN_TAGS];
    size_t size = (1 + (size_t)shape->tags) * sizeof words[0];
    uint64_t hash;

    if (source->shapes[at] == UNUSED_NUMBER)
        return ERR_OK;
    words[0] = source->tables[shape->table];
    for (uint32_t i = 0; i < shape->tags; i++)
        words[1 + i] = source->names[shape->names[i]];
    hash = key_hash(words, size);
    source->shapes[at] = key_map_find(&merge->shapes, hash, words, size);
    if (source->shapes[at] != KEY_MAP_NONE)
        return ERR_OK;
    source->shapes[at] = merge->shapes.count;
    catalog_writer_shape(merge->writer, words[0], words + 1, shape->tags);
    return key_map_add(&merge->shapes, &merge->arena, hash, words, size) ? ERR_OK : no_memory();
}

static enum err merge_shapes(struct merge *merge)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < merge->count; i++)
        for (uint32_t at = 0; at < merge->sources[i].run->header.shapes && err == ERR_OK; at++)
            err = merge_shape(merge, &merge->sources[i], at);
    return err;
}

/* ---- Series -------------------------------------------------------------------------------- */

static enum err copy_series(struct merge *merge, const struct source *source)
{
    const struct catalog_run *run = source->run;

    for (uint32_t at = 0; at < run->header.count; at++) {
        char key[CATALOG_KEY_ROOM];
        uint32_t ranks[CATALOG_RUN_TAGS];
        struct catalog_codes codes;
        size_t size;
        enum err err = go_on(merge, at);

        if (err != ERR_OK)
            return err;
        if (!remains(merge, run, at))
            continue;
        if (!catalog_run_codes(run, at, &codes))
            return is_damaged(source);
        size = catalog_run_key_of(run, &codes, key);
        if (size == 0)
            return is_damaged(source);
        for (uint32_t i = 0; i < codes.shape->tags; i++)
            ranks[i] = source->ranks[codes.shape->names[i]][codes.ranks[i]];
        catalog_writer_series(merge->writer, source->shapes[codes.shape - run->shapes], ranks,
                              codes.shape->tags, key_hash(key, size));
    }
    return ERR_OK;
}

/* Create the writer, once it is known which series remain. */
static enum err begin_run(struct merge *merge, const struct disk *disk, struct file *file)
{
    const struct catalog_merge *plan = merge->plan;
    uint32_t first = plan->runs[0]->header.first, end = first, series = 0;
    enum err err;

    for (uint32_t i = 0; i < merge->count; i++) {
        const struct catalog_run_header *header = &plan->runs[i]->header;

        CHECK(plan->view != NULL ? header->first >= end : header->first == end);
        end = catalog_run_end(header);
        for (uint32_t table = 0; table < header->tables; table++)
            series += merge->sources[i].table_series[table];
    }
    CHECK(series > 0);
    err = catalog_writer_new(disk, file, plan->shard, first, series, &merge->writer);
    if (err != ERR_OK || plan->view == NULL)
        return err;
    CHECK(end <= plan->view->count);
    catalog_writer_holes(merge->writer, end - first - series);
    if (end - first > series)
        write_ids(merge);
    return ERR_OK;
}

static enum err merge_all(struct merge *merge, const struct disk *disk, struct file *file,
                          struct catalog_run_header *ret_header)
{
    uint8_t *bytes = NULL;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < merge->count && err == ERR_OK; i++)
        err = source_init(&merge->sources[i], merge->plan->runs[i], merge->forgets);
    for (uint32_t i = 0; i < merge->count && err == ERR_OK && merge->forgets; i++)
        err = find_used(merge, &merge->sources[i]);
    if (err == ERR_OK)
        err = begin_run(merge, disk, file);
    if (err == ERR_OK)
        err = merge_names(merge);
    if (err == ERR_OK)
        merge_tables(merge);
    if (err == ERR_OK)
        err = merge_shapes(merge);
    for (uint32_t i = 0; i < merge->count && err == ERR_OK; i++)
        err = copy_series(merge, &merge->sources[i]);
    if (err == ERR_OK)
        err = catalog_writer_finish(merge->writer, ret_header, &bytes);
    return err;
}

enum err catalog_merge(const struct catalog_merge *plan, const struct disk *disk, struct file *file,
                       struct catalog_run_header *ret_header)
{
    struct merge merge = {.sources = calloc(plan->count, sizeof *merge.sources),
                          .count = plan->count,
                          .plan = plan,
                          .forgets = plan->view != NULL && catalog_view_pending(plan->view) > 0};
    enum err err;

    if (merge.sources == NULL)
        return no_memory();
    err = merge_all(&merge, disk, file, ret_header);
    catalog_writer_free(merge.writer);
    for (uint32_t i = 0; i < merge.count; i++)
        source_fini(&merge.sources[i]);
    free(merge.sources);
    block_arena_fini(&merge.arena);
    return err;
}
