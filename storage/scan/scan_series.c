#include "storage/scan/scan_series.h"

#include <inttypes.h>
#include <stdlib.h>

#include "storage/base/shown_name.h"
#include "storage/catalog/catalog_run.h"
#include "storage/scan/scan_filter.h"

enum {
    SERIES_A_CHECK = 2048,
    /* Checking the order of so many values takes about as long as writing one series. */
    VALUES_A_SERIES = 16,
};

/* A text as the ranks of the first `depth` tags of a shape. */
struct bound {
    uint32_t depth;
    bool is_below; /* A series with exactly these ranks follows the text. Otherwise it may not. */
    uint32_t ranks[CATALOG_RUN_TAGS];
};

struct shape_bounds {
    struct bound after, last;
    uint32_t cuts; /* The cuts of the page when `last` was translated. */
};

enum order { ORDER_UNKNOWN, ORDER_KEPT, ORDER_CHANGED };

struct search {
    const struct catalog_view *view;
    const struct catalog_run *run;
    struct scan_filter *filter; /* Borrowed, or NULL. */
    const struct scan_limits *limits;
    struct scan_texts *texts;
    uint32_t count;               /* Of the series to search. */
    struct shape_bounds **shapes; /* By shape, in `arena`. NULL until it is needed. */
    struct block_arena arena;
    struct bytes text;
};

static void put_tag(struct bytes *out, struct slice name, struct slice value)
{
    char buffer[NAME_SIZE_MAX];

    list_text_put_tag(out, (struct tag){shown_name(name, buffer), value});
}

/* ---- From texts to ranks --------------------------------------------------------------------- */

/* The first byte of the text that a value has from this position on. A comma ends the value. */
static uint8_t written_byte(struct slice value, size_t at)
{
    if (at == value.size)
        return ',';
    return list_text_is_escaped(value.data[at]) ? '\\' : (uint8_t)value.data[at];
}

/* Find out whether the texts of the values ascend as their ranks do, whatever follows them. Returns
 * false if the scan has to end. */
static bool find_order(const struct catalog_values *values, const struct scan_limits *limits,
                       unsigned char *ret_order)
{
    struct catalog_values_walk walk;
    char buffer[TAG_VALUE_SIZE_MAX];
    struct slice before = {buffer, 0}, value;

    *ret_order = ORDER_CHANGED;
    catalog_values_seek(&walk, values, 0);
    for (uint32_t rank = 0; rank < values->count; rank++) {
        size_t at = 0;

        if (rank % (VALUES_A_SERIES * SERIES_A_CHECK) == 0 && scan_check(limits) != ERR_OK)
            return false;
        if (!catalog_values_next(&walk, &value))
            return true;
        while (at < before.size && at < value.size && buffer[at] == value.data[at])
            at++;
        if (rank > 0 && written_byte(before, at) >= written_byte(value, at))
            return true;
        memcpy(buffer + at, value.data + at, value.size - at);
        before.size = value.size;
    }
    *ret_order = ORDER_KEPT;
    return true;
}

/* The result is kept in the run. Any thread would find the same, so the accesses are relaxed. */
static bool has_usable_ranks(const struct search *search, uint32_t number)
{
    struct catalog_run_name *name = &search->run->names[number];
    unsigned char order = atomic_load_explicit(&name->text_order, memory_order_relaxed);

    if (order == ORDER_UNKNOWN && name->values.count / VALUES_A_SERIES <= search->count) {
        if (!find_order(&name->values, search->limits, &order))
            return false;
        atomic_store_explicit(&name->text_order, order, memory_order_relaxed);
    }
    return order == ORDER_KEPT;
}

/* Compare a tag with the rest of a text. Returns 0 if the following tags decide, and leaves the tag
 * in search->text. */
static int compare_tag(struct search *search, const struct catalog_run_name *name, uint32_t rank,
                       bool is_last, struct slice rest)
{
    struct catalog_values_walk walk;
    struct bytes *text = &search->text;

    bytes_clear(text);
    put_tag(text, name->name, catalog_values_get(&name->values, rank, &walk));
    if (!is_last)
        bytes_put_u8(text, ',');
    if (!is_last && rest.size > text->size)
        rest.size = text->size;
    return slice_compare((struct slice){(const char *)text->data, text->size}, rest);
}

static void translate(struct search *search, const struct catalog_run_shape *shape,
                      struct slice rest, struct bound *bound)
{
    bound->is_below = false;
    for (bound->depth = 0; bound->depth < shape->tags && !bound->is_below; bound->depth++) {
        const struct catalog_run_name *name = &search->run->names[shape->names[bound->depth]];
        bool is_last = bound->depth + 1 == shape->tags;
        uint32_t low = 0, high = name->values.count;

        if (!has_usable_ranks(search, shape->names[bound->depth]))
            return;
        while (low < high) {
            uint32_t middle = low + (high - low) / 2;

            if (compare_tag(search, name, middle, is_last, rest) < 0)
                low = middle + 1;
            else
                high = middle;
        }
        bound->ranks[bound->depth] = low;
        bound->is_below = low == name->values.count ||
                          compare_tag(search, name, low, is_last, rest) != 0 || search->text.failed;
        /* The comma after the value also begins the next tag. */
        if (!bound->is_below && !is_last)
            rest = (struct slice){rest.data + search->text.size - 1,
                                  rest.size - (search->text.size - 1)};
    }
}

/* The bounds of the page for a shape. NULL: there is no memory. */
static const struct shape_bounds *bounds_of(struct search *search, uint32_t number)
{
    const struct catalog_run_shape *shape = &search->run->shapes[number];
    const struct scan_texts *texts = search->texts;
    struct shape_bounds *bounds = search->shapes[number];

    if (bounds == NULL) {
        bounds = search->shapes[number] = block_arena_take(&search->arena, sizeof *bounds);
        if (bounds == NULL)
            return NULL;
        *bounds = (struct shape_bounds){0};
        if (texts->page.resumes)
            translate(search, shape, texts->page.after, &bounds->after);
    }
    if (bounds->cuts != texts->cuts)
        translate(search, shape, texts->last, &bounds->last);
    bounds->cuts = texts->cuts;
    return search->text.failed ? NULL : bounds;
}

/* Below or above 0 if a series certainly precedes or follows the bound. */
static int compare_ranks(const struct catalog_group *group, uint32_t at, const struct bound *bound)
{
    for (uint32_t tag = 0; tag < bound->depth; tag++) {
        uint32_t rank = catalog_group_value(group, 1 + tag, at);

        if (rank != bound->ranks[tag])
            return rank < bound->ranks[tag] ? -1 : 1;
    }
    return bound->is_below;
}

/* ---- Series ---------------------------------------------------------------------------------- */

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for a list of series");
}

static enum err corrupt(uint32_t id)
{
    return err_set(ERR_CORRUPT, "series %" PRIu32 " has no canonical key", id);
}

static enum err add_text(struct search *search)
{
    if (search->text.failed)
        return no_memory();
    return scan_texts_add(search->texts,
                          (struct slice){(const char *)search->text.data, search->text.size});
}

/* Whether a series passes the filter. If that fails, it does not, and *err is set. */
static bool passes(const struct search *search, uint32_t id, enum err *err)
{
    enum scan_filter_rows rows = SCAN_FILTER_NONE;

    if (search->filter == NULL)
        return true;
    *err = scan_filter_series(search->filter, search->view, id, &rows);
    return *err == ERR_OK && rows != SCAN_FILTER_NONE;
}

static enum err add_key(struct search *search, uint32_t id)
{
    char buffer[CATALOG_KEY_ROOM];
    struct slice key;
    struct key_parts parts;
    enum err err = ERR_OK;

    if (!passes(search, id, &err))
        return err;
    key = catalog_view_key(search->view, id, buffer);
    if (key_parse(key.data, key.size, &parts) != 0)
        return corrupt(id);
    bytes_clear(&search->text);
    for (size_t i = 0; i < parts.tag_count; i++)
        put_tag(&search->text, parts.tags[i].name, parts.tags[i].value);
    return add_text(search);
}

/* This is kept out of the loop over all series, which its large stack frame would slow down. */
static __attribute__((noinline)) enum err add_tags(struct search *search,
                                                   const struct catalog_run_shape *shape,
                                                   const struct catalog_group *group, uint32_t id,
                                                   uint32_t at)
{
    struct catalog_values_walk walk;
    enum err err = ERR_OK;

    if (!passes(search, id, &err))
        return err;
    bytes_clear(&search->text);
    for (uint32_t tag = 0; tag < shape->tags; tag++) {
        const struct catalog_run_name *name = &search->run->names[shape->names[tag]];
        struct slice value =
            catalog_values_get(&name->values, catalog_group_value(group, 1 + tag, at), &walk);

        if (value.data == NULL)
            return corrupt(id);
        put_tag(&search->text, name->name, value);
    }
    return add_text(search);
}

/* Add series `id`, which is number `at` of its group. */
static enum err add_coded(struct search *search, const struct catalog_group *group, uint32_t id,
                          uint32_t at)
{
    const struct catalog_run *run = search->run;
    uint32_t number = catalog_group_value(group, 0, at);
    const struct shape_bounds *bounds;

    if (number >= run->header.shapes || run->shapes[number].tags > group->columns)
        return corrupt(id);
    bounds = search->shapes[number];
    if (bounds == NULL || bounds->cuts != search->texts->cuts)
        bounds = bounds_of(search, number);
    if (bounds == NULL)
        return no_memory();
    if (compare_ranks(group, at, &bounds->last) > 0 || compare_ranks(group, at, &bounds->after) < 0)
        return ERR_OK;
    return add_tags(search, &run->shapes[number], group, id, at);
}

static enum err prepare(struct search *search)
{
    const struct catalog_run_header *header = &search->run->header;
    size_t size = header->shapes * sizeof(void *) + 1;

    search->shapes = block_arena_take(&search->arena, size);
    if (search->shapes == NULL)
        return no_memory();
    memset(search->shapes, 0, size);
    return ERR_OK;
}

enum err scan_series_add(const struct catalog_view *view, const struct catalog_part *part,
                         const uint32_t *ids, uint32_t count, struct scan_filter *filter,
                         const struct scan_limits *limits, struct scan_texts *texts)
{
    struct search search = {.view = view,
                            .run = part->run,
                            .filter = filter,
                            .limits = limits,
                            .texts = texts,
                            .count = count};
    struct catalog_group group;
    const struct catalog_part own = *part; /* A copy need not be loaded again for each series. */
    uint32_t opened = CATALOG_NONE;
    enum err err = part->run != NULL ? prepare(&search) : ERR_OK;

    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        uint32_t slot = own.ids == NULL ? ids[i] - own.first : catalog_part_slot(part, ids[i]);
        uint32_t number = slot / CATALOG_GROUP;

        if (own.run == NULL)
            err = add_key(&search, ids[i]);
        else if ((i > 0 && number == opened) || catalog_run_group(own.run, number, &group))
            err = add_coded(&search, &group, ids[i], slot % CATALOG_GROUP);
        else
            err = corrupt(ids[i]);
        opened = number;
        if (err == ERR_OK && i % SERIES_A_CHECK == 0)
            err = scan_check(limits);
    }
    bytes_fini(&search.text);
    block_arena_fini(&search.arena);
    return err;
}
