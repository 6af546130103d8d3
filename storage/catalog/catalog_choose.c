#include "storage/catalog/catalog_choose.h"

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/block/series_selector.h"
#include "storage/catalog/catalog_run.h"
#include "storage/catalog/catalog_young.h"

/* One node of the selector, translated to the numbers of one run. Its operands follow it. */
struct test {
    uint8_t kind;        /* The kind of the selector. */
    bool has_empty;      /* The set contains "". */
    uint32_t size;       /* The number of tests in this subtree, including this one. */
    uint32_t name;       /* The number of the tag; header.names if the run does not have it. */
    uint32_t first, end; /* Its part of `ranks`. */
    struct slice tables; /* The set, if the condition is on the table's name. */
};

struct chooser {
    const struct tombstone *tombstone;
    const struct catalog_run *run;
    struct bytes tests; /* An array of struct test. */
    struct bytes ranks; /* An array of uint32_t, ascending for each test. */
    struct catalog_group group;
    const struct catalog_run_shape *shape; /* The shape of the series that are being tested. */
};

/* ---- From values to ranks ------------------------------------------------------------------ */

static struct test begin_set(const struct chooser *chooser, uint8_t kind, struct slice tag)
{
    const struct catalog_run *run = chooser->run;
    struct test test = {.kind = kind, .size = 1};

    test.first = test.end = (uint32_t)(chooser->ranks.size / sizeof(uint32_t));
    while (test.name < run->header.names && !slice_equal(run->names[test.name].name, tag))
        test.name++;
    return test;
}

static void add_value(struct chooser *chooser, struct test *test, struct slice text)
{
    const struct catalog_values *values;
    struct catalog_values_walk walk;
    struct slice found;
    uint32_t rank;

    test->has_empty |= text.size == 0;
    if (test->name == chooser->run->header.names)
        return;
    values = &chooser->run->names[test->name].values;
    rank = catalog_values_lower_bound(values, text, &walk);
    found = catalog_values_get(values, rank, &walk);
    if (found.data != NULL && slice_equal(found, text)) {
        bytes_put(&chooser->ranks, &rank, sizeof rank);
        test->end++;
    }
}

static void add_selector(struct chooser *chooser, struct reader *reader)
{
    struct series_selector_part part = series_selector_next(reader);
    struct test test = {.kind = part.kind, .size = 1, .tables = part.set};
    struct bytes *tests = &chooser->tests;
    size_t start = tests->size;

    if (part.tag.size > 0) {
        test = begin_set(chooser, part.kind, part.tag);
        for (uint32_t i = 0; i < series_selector_set_count(part.set); i++)
            add_value(chooser, &test, series_selector_set_text(part.set, i));
    }
    bytes_put(tests, &test, sizeof test);
    while (part.kind >= SERIES_SELECTOR_ALL && reader_left(&part.operands) > 0)
        add_selector(chooser, &part.operands);
    test.size = (uint32_t)((tests->size - start) / sizeof test);
    if (!tests->failed)
        memcpy(tests->data + start, &test, sizeof test);
}

static void add_conditions(struct chooser *chooser)
{
    const struct tombstone *tombstone = chooser->tombstone;
    struct test test = {.kind = SERIES_SELECTOR_ALL, .size = 1 + tombstone->condition_count};

    bytes_put(&chooser->tests, &test, sizeof test);
    for (uint32_t i = 0; i < tombstone->condition_count; i++) {
        test = begin_set(
            chooser, tombstone->conditions[i].negate ? SERIES_SELECTOR_NOT_IN : SERIES_SELECTOR_IN,
            tombstone->conditions[i].tag);
        add_value(chooser, &test, tombstone->conditions[i].value);
        bytes_put(&chooser->tests, &test, sizeof test);
    }
}

static enum err prepare(struct chooser *chooser)
{
    struct slice selector = chooser->tombstone->choice;

    if (selector.size > 0) {
        struct reader reader = reader_on(selector.data, selector.size);

        add_selector(chooser, &reader);
    } else {
        add_conditions(chooser);
    }
    if (chooser->tests.failed || chooser->ranks.failed)
        return err_set(ERR_NO_MEMORY, "the conditions of a delete");
    return ERR_OK;
}

/* ---- Groups. Each function returns the `candidates` that pass. ------------------------------- */

static uint32_t lower_bound(const uint32_t *ranks, uint32_t first, uint32_t end, uint64_t rank)
{
    while (first < end) {
        uint32_t middle = first + (end - first) / 2;

        if (ranks[middle] < rank)
            first = middle + 1;
        else
            end = middle;
    }
    return first;
}

/* The base and the width of a column bound its ranks, so first narrow the set to that range. For
 * most groups nothing remains, and no value is unpacked. */
static uint64_t in_ranks(const struct chooser *chooser, const struct test *test, uint32_t column,
                         uint64_t candidates)
{
    const struct catalog_group *group = &chooser->group;
    const uint32_t *ranks = (const void *)chooser->ranks.data;
    uint64_t base = group->base[column], found = 0;
    uint32_t first = lower_bound(ranks, test->first, test->end, base);
    uint32_t end =
        lower_bound(ranks, first, test->end, base + (UINT64_C(1) << group->width[column]));

    for (; first < end && candidates != 0; candidates &= candidates - 1) {
        uint32_t at = (uint32_t)__builtin_ctzll(candidates);
        uint32_t rank = catalog_group_value(group, column, at);

        if (rank - ranks[first] <= ranks[end - 1] - ranks[first] &&
            ranks[lower_bound(ranks, first, end - 1, rank)] == rank)
            found |= UINT64_C(1) << at;
    }
    return found;
}

static uint64_t in_set(const struct chooser *chooser, const struct test *test, uint64_t candidates)
{
    const struct catalog_run_shape *shape = chooser->shape;

    if (test->tables.size > 0) {
        struct slice key = chooser->run->tables[shape->table].key;
        struct key_parts parts;
        bool has = key_parse(key.data, key.size, &parts) == 0 &&
                   series_selector_set_has(test->tables, parts.table);

        return has ? candidates : 0;
    }
    for (uint32_t tag = 0; tag < shape->tags; tag++)
        if (shape->names[tag] == test->name)
            return in_ranks(chooser, test, 1 + tag, candidates);
    return test->has_empty ? candidates : 0;
}

static uint64_t passes(const struct chooser *chooser, const struct test *test, uint64_t candidates)
{
    uint64_t open = candidates; /* No operand has decided these series yet. */

    if (test->kind == SERIES_SELECTOR_IN)
        return in_set(chooser, test, candidates);
    if (test->kind == SERIES_SELECTOR_NOT_IN)
        return candidates & ~in_set(chooser, test, candidates);
    for (uint32_t at = 1; at < test->size && open != 0; at += test[at].size) {
        uint64_t passed = passes(chooser, &test[at], open);

        open &= test->kind == SERIES_SELECTOR_ALL ? passed : ~passed;
    }
    return test->kind == SERIES_SELECTOR_ALL ? open : candidates & ~open;
}

static uint64_t of_shape(const struct catalog_group *group, uint32_t shape, uint64_t candidates)
{
    uint64_t found = 0;

    if (group->width[0] == 0)
        return candidates;
    for (; candidates != 0; candidates &= candidates - 1) {
        uint32_t at = (uint32_t)__builtin_ctzll(candidates);

        found |= (uint64_t)(catalog_group_value(group, 0, at) == shape) << at;
    }
    return found;
}

/* ---- Parts --------------------------------------------------------------------------------- */

/* Test `count` series from `at` on, which are in one group, and set their bits. False: the run is
 * corrupt. */
static bool choose_coded(struct chooser *chooser, uint32_t at, uint32_t count, uint64_t *mask)
{
    const struct catalog_run *run = chooser->run;
    uint64_t left = UINT64_MAX >> (CATALOG_GROUP - count) << at % CATALOG_GROUP;

    if (!catalog_run_group(run, at / CATALOG_GROUP, &chooser->group))
        return false;
    while (left != 0) {
        uint32_t shape = catalog_group_value(&chooser->group, 0, (uint32_t)__builtin_ctzll(left));
        uint64_t alike = of_shape(&chooser->group, shape, left);

        if (shape >= run->header.shapes || run->shapes[shape].tags > chooser->group.columns)
            return false;
        chooser->shape = &run->shapes[shape];
        if (tombstone_has_table(chooser->tombstone, run->tables[chooser->shape->table].key))
            *mask |=
                passes(chooser, (const void *)chooser->tests.data, alike) >> at % CATALOG_GROUP;
        left &= ~alike;
    }
    return true;
}

static uint64_t choose_young(const struct catalog_young *young, const struct tombstone *tombstone,
                             uint32_t at, uint32_t count)
{
    uint64_t mask = 0;

    for (uint32_t i = 0; i < count; i++) {
        /* A series key begins with its table key. */
        struct slice key = catalog_young_key(young, at + i);

        if (tombstone_has_table(tombstone, key) && tombstone_matches(tombstone, key))
            mask |= UINT64_C(1) << i;
    }
    return mask;
}

enum err catalog_choose(const struct catalog_view *view, const struct tombstone *tombstone,
                        uint64_t time_ns, catalog_choose_cb chosen, void *ctx, uint32_t *next)
{
    struct chooser chooser = {.tombstone = tombstone};
    uint32_t parts, end = view->series;
    const struct catalog_part *part = catalog_view_parts(view, &parts);
    uint64_t start_ns;
    enum err err;

    CHECK(*next < view->series);
    for (part += parts - 1; part->position > *next; part--)
        end = part->position;
    chooser.run = part->run;
    err = part->run == NULL ? ERR_OK : prepare(&chooser);
    start_ns = clk_now_ns();
    while (err == ERR_OK && *next < end) {
        uint32_t at = *next - part->position, count = CATALOG_GROUP - at % CATALOG_GROUP;
        uint64_t mask = 0;

        if (count > end - *next)
            count = end - *next;
        if (part->run == NULL) {
            mask = choose_young(part->young, tombstone, at, count);
        } else if (!choose_coded(&chooser, at, count, &mask)) {
            err = err_set(ERR_CORRUPT, "the catalog is corrupt at series %u",
                          catalog_part_id(part, at));
            break;
        }
        if (mask != 0)
            chosen(ctx, *next, mask);
        *next += count;
        if (clk_now_ns() - start_ns >= time_ns)
            break;
    }
    bytes_fini(&chooser.tests);
    bytes_fini(&chooser.ranks);
    return err;
}
