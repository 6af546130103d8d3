#include "storage/catalog/catalog_worth.h"

#include <stdlib.h>

#include "storage/catalog/catalog_run.h"
#include "storage/catalog/position_set.h"

/* What some parts have, and what they would lose. The weights count tables as series. */
struct tally {
    uint64_t weight, dead_weight;
    uint32_t dead;
};

/* `of_table` has a 0 for each position of a table, and is left so. */
static void add_part(const struct catalog_view *view, const struct catalog_part *part,
                     uint32_t size, const struct buf *set, uint32_t *of_table, struct tally *tally)
{
    const struct catalog_run *run = part->run;
    uint32_t end = part->position + size;

    tally->weight += size;
    for (uint32_t at = part->position; (at = position_set_next(set, at, end)) < end; at++) {
        uint32_t table =
            run == NULL
                ? CATALOG_NONE
                : catalog_view_table_position(view, catalog_run_table(run, at - part->position));

        if (table != CATALOG_NONE)
            of_table[table]++;
        tally->dead++;
        tally->dead_weight++;
    }
    for (uint32_t i = 0; run != NULL && i < run->header.tables; i++) {
        uint32_t table = catalog_view_table_position(view, run->tables[i].number);

        tally->weight += CATALOG_WORTH_TABLE;
        if (table == CATALOG_NONE)
            continue;
        if (of_table[table] == run->tables[i].series)
            tally->dead_weight += CATALOG_WORTH_TABLE;
        of_table[table] = 0;
    }
}

enum err catalog_worth_keep(const struct catalog_view *view, struct buf *positions,
                            uint32_t *ret_count)
{
    uint32_t *of_table = calloc((size_t)view->tables + 1, sizeof *of_table);
    uint32_t count = 0, first = view->series;
    const struct catalog_part *parts = catalog_view_parts(view, &count);
    struct tally tally = {0}, chosen = {0};

    if (of_table == NULL)
        return err_set(ERR_NO_MEMORY, "counting the series of %u tables", view->tables);
    for (uint32_t i = count; i-- > 0;) {
        add_part(view, &parts[i], catalog_view_part_size(view, i), positions, of_table, &tally);
        if (tally.dead_weight * CATALOG_WORTH_PART >= tally.weight) {
            chosen = tally;
            first = parts[i].position;
        }
    }
    free(of_table);
    if (chosen.dead_weight < CATALOG_WORTH_SERIES &&
        chosen.dead_weight * CATALOG_WORTH_ALL_PART < tally.weight) {
        chosen.dead = 0;
        first = view->series;
    }
    position_set_clear(positions, 0, first);
    *ret_count = chosen.dead;
    return ERR_OK;
}
