#include "storage/catalog/catalog_tally.h"

#include <stdlib.h>

#include "storage/base/crc32c.h"
#include "storage/base/integers.h"
#include "storage/catalog/catalog_parts.h"
#include "storage/catalog/position_set.h"

enum err catalog_tally_init(struct catalog_tally *tally, const struct catalog *catalog,
                            const struct buf *positions)
{
    struct catalog_view view = catalog_view(catalog);
    uint32_t frozen = view.parts->parts[view.parts->count - 1].position;

    *tally = (struct catalog_tally){
        .view = view, .of_table = calloc((size_t)view.tables + 1, sizeof *tally->of_table)};
    if (tally->of_table == NULL ||
        position_set_copy(positions, frozen, &tally->positions) != ERR_OK) {
        catalog_tally_fini(tally);
        return err_set(ERR_NO_MEMORY, "forgetting series of %u tables", view.tables);
    }
    tally->positions->bytes[frozen / 8] &= (uint8_t)((1u << frozen % 8) - 1);
    position_set_subtract(tally->positions, view.parts->forgotten);
    return ERR_OK;
}

void catalog_tally_fini(struct catalog_tally *tally)
{
    catalog_view_fini(&tally->view);
    buf_unref(tally->positions);
    free(tally->of_table);
    *tally = (struct catalog_tally){0};
}

static uint64_t body_size(const struct catalog_run *run)
{
    return run != NULL ? run->header.size - sizeof run->header : 0;
}

static enum err verify_some(struct catalog_tally *tally, const struct catalog_run *run)
{
    size_t size = (size_t)min_u64(body_size(run) - tally->verified, CATALOG_TALLY_STEP_BYTES);

    tally->crc = crc32c(tally->crc, run->bytes + sizeof run->header + tally->verified, size);
    tally->verified += size;
    if (tally->verified == body_size(run) && tally->crc != run->header.body_crc)
        return err_set(ERR_CORRUPT, "the catalog run of series %u to %u has a bad checksum",
                       run->header.first, catalog_run_end(&run->header) - 1);
    return ERR_OK;
}

static enum err count_some(struct catalog_tally *tally, const struct catalog_part *part)
{
    uint32_t end = tally->next + min_u32(part[1].position - tally->next, CATALOG_TALLY_STEP_SERIES);

    for (uint32_t at = tally->next; (at = position_set_next(tally->positions, at, end)) < end;
         at++) {
        uint32_t table = catalog_view_table_position(&tally->view,
                                                     catalog_part_table(part, at - part->position));

        if (table == CATALOG_NONE)
            return err_set(ERR_CORRUPT, "the catalog is corrupt at series %u",
                           catalog_part_id(part, at - part->position));
        tally->of_table[table]++;
        tally->count++;
    }
    tally->next = end;
    return ERR_OK;
}

enum err catalog_tally_step(struct catalog_tally *tally)
{
    const struct catalog_parts *parts = tally->view.parts;

    for (; tally->part + 1 < parts->count; tally->part++) {
        const struct catalog_part *part = &parts->parts[tally->part];

        tally->next = position_set_next(tally->positions, tally->next, part[1].position);
        if (tally->next < part[1].position)
            return tally->verified < body_size(part->run) ? verify_some(tally, part->run)
                                                          : count_some(tally, part);
        tally->verified = tally->crc = 0;
    }
    return ERR_END;
}

bool catalog_tally_is_current(const struct catalog_tally *tally, const struct catalog *catalog)
{
    struct catalog_view view = catalog_view(catalog);
    bool is_current = view.parts == tally->view.parts && view.count == tally->view.count;

    catalog_view_fini(&view);
    return is_current;
}
