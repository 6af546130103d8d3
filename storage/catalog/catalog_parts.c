#include "storage/catalog/catalog_parts.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/catalog/position_set.h"

struct catalog_parts *catalog_parts_new(uint32_t count, const struct catalog_parts *like)
{
    static _Atomic uint64_t generations;
    struct catalog_parts *parts = calloc(1, sizeof *parts + count * sizeof parts->parts[0]);

    if (parts == NULL)
        return NULL;
    atomic_init(&parts->references, 1);
    parts->generation = atomic_fetch_add_explicit(&generations, 1, memory_order_relaxed);
    if (like != NULL) {
        parts->tables = catalog_tables_ref(like->tables);
        parts->forgotten = like->forgotten != NULL ? buf_ref(like->forgotten) : NULL;
        parts->pending = like->pending;
    }
    return parts;
}

struct catalog_parts *catalog_parts_ref(struct catalog_parts *parts)
{
    uint32_t before = atomic_fetch_add_explicit(&parts->references, 1, memory_order_relaxed);

    CHECK(before > 0); /* The caller has one. */
    return parts;
}

void catalog_parts_unref(struct catalog_parts *parts)
{
    /* Release, and acquire at the last one: what others read came before it is freed. */
    if (parts == NULL || atomic_fetch_sub_explicit(&parts->references, 1, memory_order_acq_rel) > 1)
        return;
    for (uint32_t i = 0; i < parts->count; i++) {
        catalog_run_unref(parts->parts[i].run);
        catalog_young_unref(parts->parts[i].young);
    }
    catalog_tables_unref(parts->tables);
    buf_unref(parts->forgotten);
    free(parts);
}

void catalog_parts_put(struct catalog_parts *parts, const struct catalog_part *part)
{
    struct catalog_part *copy = &parts->parts[parts->count++];

    copy->first = part->first;
    copy->position = parts->count > 1 ? copy[-1].position + catalog_part_size(&copy[-1]) : 0;
    if (part->run != NULL) {
        copy->run = catalog_run_ref(part->run);
        copy->ids = part->run->ids;
    }
    if (part->young != NULL)
        copy->young = catalog_young_ref(part->young);
}

struct catalog_parts *catalog_parts_copy(const struct catalog_parts *from)
{
    struct catalog_parts *parts = catalog_parts_new(from->count, from);

    for (uint32_t i = 0; parts != NULL && i < from->count; i++)
        catalog_parts_put(parts, &from->parts[i]);
    return parts;
}

uint32_t catalog_part_slot(const struct catalog_part *part, uint32_t id)
{
    DCHECK(id >= part->first);
    return part->ids != NULL ? catalog_run_seek(part->run, id) : id - part->first;
}

const struct catalog_part *catalog_parts_search(const struct catalog_parts *parts, uint32_t id,
                                                uint32_t *ret_slot)
{
    const struct catalog_part *part = catalog_parts_find(parts, id);
    uint32_t slot;

    if (part == NULL)
        return NULL;
    slot = catalog_part_slot(part, id);
    if (part != &parts->parts[parts->count - 1] &&
        (slot >= part[1].position - part->position || catalog_part_id(part, slot) != id))
        return NULL;
    *ret_slot = slot;
    return part;
}

/* ---- Forgetting ------------------------------------------------------------------------------ */

/* Give the parts a list of their own, without the tables that lose all of their series. */
static enum err keep_tables(struct catalog_parts *parts, const uint32_t *dropped)
{
    struct catalog_tables *old = parts->tables, *kept = NULL;
    enum err err = catalog_tables_new(&kept);

    for (uint32_t at = 0; at < old->count && err == ERR_OK; at++) {
        struct table_entry table = *catalog_tables_at(old, at);

        if (dropped[at] > table.series)
            err = err_set(ERR_CORRUPT, "the catalog is corrupt at table %u", table.number);
        table.series -= dropped[at];
        if (err == ERR_OK && table.series > 0)
            err = catalog_tables_append(kept, &table);
    }
    parts->tables = kept;
    catalog_tables_unref(old);
    return err;
}

/* Give the parts a set of pending series that no view shares, with those of the tally. */
static enum err add_pending(struct catalog_parts *parts, const struct catalog_tally *tally)
{
    uint32_t frozen = parts->parts[parts->count - 1].position;
    struct buf *shared = parts->forgotten;
    enum err err = position_set_copy(shared, frozen, &parts->forgotten);

    if (err != ERR_OK)
        return err;
    buf_unref(shared);
    position_set_add_from(parts->forgotten, tally->positions, 0, frozen);
    parts->pending += tally->count;
    return ERR_OK;
}

enum err catalog_parts_drop(const struct catalog_tally *tally, struct catalog_parts **ret_parts)
{
    struct catalog_parts *parts = catalog_parts_copy(tally->view.parts);
    enum err err =
        parts != NULL ? add_pending(parts, tally) : err_set(ERR_NO_MEMORY, "parts of a catalog");

    if (err == ERR_OK)
        err = keep_tables(parts, tally->of_table);
    if (err == ERR_OK)
        *ret_parts = parts;
    else
        catalog_parts_unref(parts);
    return err;
}

/* ---- Replacing ------------------------------------------------------------------------------- */

static bool is_replaced(const struct catalog_part *part, const struct catalog_change *change)
{
    return part->first >= change->first && part->first < change->end;
}

/* Set the positions of the series that the change removes. */
static void find_gone(const struct catalog_parts *old, const struct catalog_change *change,
                      struct buf *gone)
{
    const struct catalog_run *run = change->run;
    uint32_t next = 0, count = run != NULL ? run->header.count : 0;

    for (const struct catalog_part *part = old->parts; part < old->parts + old->count; part++) {
        uint32_t size = is_replaced(part, change) ? catalog_part_size(part) : 0;

        for (uint32_t slot = 0; slot < size; slot++) {
            if (next < count && catalog_run_id(run, next) == catalog_part_id(part, slot)) {
                next++;
                continue;
            }
            CHECK(position_set_has(old->forgotten, part->position + slot));
            position_set_add(gone, part->position + slot);
        }
    }
    CHECK(next == count);
}

/* Convert the pending series of the new parts, and another set, to the positions of these parts. */
static enum err shift_positions(const struct catalog_parts *from,
                                const struct catalog_change *change, struct catalog_parts *parts,
                                struct buf **positions)
{
    const struct catalog_part *young = &from->parts[from->count - 1];
    uint32_t count = young->position + catalog_part_size(young);
    uint32_t gone_count = young->position - parts->parts[parts->count - 1].position;
    struct buf *gone = NULL, *forgotten = NULL, *shifted = NULL;
    enum err err;

    if (gone_count == 0)
        return ERR_OK;
    CHECK(positions != NULL);
    err = position_set_copy(NULL, count, &gone);
    if (err != ERR_OK)
        return err;
    if (gone_count == parts->pending) {
        position_set_add_from(gone, parts->forgotten, 0, count);
    } else { /* This replica has applied another command while the seal was running. */
        find_gone(from, change, gone);
        err = position_set_squeeze(parts->forgotten, count, gone, gone_count, &forgotten);
    }
    if (err == ERR_OK)
        err = position_set_squeeze(*positions, count, gone, gone_count, &shifted);
    buf_unref(gone);
    buf_unref(parts->forgotten);
    parts->forgotten = forgotten;
    parts->pending -= gone_count;
    if (err != ERR_OK)
        return err;
    buf_unref(*positions);
    *positions = shifted;
    return ERR_OK;
}

enum err catalog_parts_replace(const struct catalog_parts *from,
                               const struct catalog_change *change, struct buf **positions,
                               struct catalog_parts **ret_parts)
{
    struct catalog_parts *parts;
    bool placed = change->run == NULL;
    enum err err;

    CHECK(change->end <= from->parts[from->count - 1].first);
    parts = catalog_parts_new(from->count + 1, from);
    if (parts == NULL)
        return err_set(ERR_NO_MEMORY, "parts of a catalog");
    for (uint32_t i = 0; i < from->count; i++) {
        const struct catalog_part *old = &from->parts[i];

        if (!placed && old->first >= change->first) {
            CHECK(old->first == change->first);
            catalog_parts_put(parts,
                              &(struct catalog_part){.first = change->first, .run = change->run});
            placed = true;
        }
        if (!is_replaced(old, change))
            catalog_parts_put(parts, old);
    }
    err = shift_positions(from, change, parts, positions);
    if (err == ERR_OK)
        *ret_parts = parts;
    else
        catalog_parts_unref(parts);
    return err;
}
