/*
 * What a child inherits of its parent's deletes and marks.
 *
 * Log indexes stay as they are. Whatever names single series is narrowed to those of the child: a
 * tombstone's set of rows, and the record of what a delete has removed.
 */
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/block/removal.h"
#include "storage/block/row_set.h"
#include "storage/snapshot/marks.h"
#include "storage/snapshot/marks_removed.h"
#include "storage/split/split_internal.h"

/* ---- Tombstones ---------------------------------------------------------------------------- */

static void narrow_rows(const struct split_parent *parent, uint32_t shard, struct slice rows,
                        struct bytes *out)
{
    uint32_t ids[ROW_SET_RUNS_MAX], count = row_set_series(rows, ids);

    for (uint32_t i = 0; i < count; i++) {
        if (split_series_find(parent, ids[i], &ids[i]) != shard)
            ids[i] = ROW_SET_NONE;
    }
    row_set_renumber(rows, ids, out);
}

static void put_tombstones(const struct split_parent *parent, uint32_t shard, struct slice list,
                           struct bytes *out)
{
    struct reader reader = reader_on(list.data, list.size);
    struct tombstone tombstone;
    struct slice bytes;

    while (tombstones_next(&reader, &tombstone, &bytes)) {
        struct bytes rows = {0}, narrowed = {0};

        if (tombstone.rows.size == 0) {
            tombstones_add(out, tombstone.index, bytes);
            continue;
        }
        narrow_rows(parent, shard, tombstone.rows, &rows);
        tombstone.rows = bytes_slice(&rows);
        tombstone.shard = shard;
        if (rows.size > 0) { /* Without a set, the tombstone would hide all rows. */
            tombstone_put(&tombstone, &narrowed);
            tombstones_add(out, tombstone.index, bytes_slice(&narrowed));
        }
        out->failed |= rows.failed || narrowed.failed;
        bytes_fini(&rows);
        bytes_fini(&narrowed);
    }
}

/* ---- Removals ------------------------------------------------------------------------------ */

/* Append the series that belong to a shard, and return their rows. */
static struct mark_gap put_series(const struct split_parent *parent, uint32_t shard,
                                  struct reader list, struct bytes *out)
{
    struct mark_gap rows = {0};
    struct removal_series series;
    struct removal_span span;

    while (removal_next_series(&list, &series)) {
        if (split_shard_of(parent->options, series.key) != shard)
            continue;
        removal_put_renamed(&series, series.key, out);
        while (removal_next_span(&series, &span))
            mark_gap_add(&rows, span.rows, span.first_ns, span.last_ns);
    }
    return rows;
}

static bool names_all_rows(const struct removal *removal)
{
    struct reader list = removal->series;
    struct removal_series series;
    struct removal_span span;
    uint64_t rows = 0;

    while (removal_next_series(&list, &series)) {
        while (removal_next_span(&series, &span))
            rows += span.rows;
    }
    return (removal->flags & (REMOVAL_PENDING | REMOVAL_INCOMPLETE)) == 0 &&
           rows == removal->rows.count;
}

/* Rows that are in no span may belong to any series, so every child gets such a record. */
static void put_removal(const struct split_parent *parent, uint32_t shard, struct removal removal,
                        struct bytes *out)
{
    bool is_complete = names_all_rows(&removal);
    struct bytes series = {0}, bytes = {0};
    struct mark_gap rows = put_series(parent, shard, removal.series, &series);

    removal.shard = shard;
    removal.series = reader_on(series.data, series.size);
    if (is_complete)
        removal.rows = rows;
    if (!is_complete || rows.count > 0) {
        removal_put(&removal, &bytes);
        bytes_put_string(out, bytes.data, bytes.size);
    }
    out->failed |= series.failed || bytes.failed;
    bytes_fini(&series);
    bytes_fini(&bytes);
}

/* ---- Marks --------------------------------------------------------------------------------- */

/* An owner merges the gaps of all shards, and the status adds them up. A horizon is different: each
 * shard reads its own. */
static void leave_out_gaps(struct mark *mark)
{
    if (mark->key.kind == MARK_HORIZON)
        return;
    mark->refused = mark->lost = mark->overflow = (struct mark_gap){0};
    mark->refusal.size = 0;
}

static enum err put_mark(const struct split_parent *parent, struct split_child *child,
                         struct mark mark)
{
    struct reader list = reader_on(mark.removals.data, mark.removals.size);
    struct bytes state = {0}, deletes = {0}, removals = {0};
    uint32_t shard = child->manifest.shard;
    struct removal removal;
    enum err err = parent->options->put_state(&mark, &state);

    put_tombstones(parent, shard, mark.deletes, &deletes);
    while (removals_next_any(&list, &removal, NULL))
        put_removal(parent, shard, removal, &removals);
    if (err == ERR_OK && (state.failed || deletes.failed || removals.failed))
        err = err_set(ERR_NO_MEMORY, "no memory for a mark");
    if (err == ERR_OK) {
        mark.state = bytes_text(&state);
        mark.deletes = bytes_text(&deletes);
        mark.removals = bytes_text(&removals);
        mark.delete_count = tombstones_count(&deletes) + marks_removed_count(mark.removals);
        if (!split_is_first(parent, child))
            leave_out_gaps(&mark);
        mark_put(&mark, &child->manifest.marks);
    }
    bytes_fini(&state);
    bytes_fini(&deletes);
    bytes_fini(&removals);
    return err;
}

static enum err put_marks(const struct split_parent *parent, struct split_child *child)
{
    struct marks marks = {0};
    enum err err = marks_load(&marks, &parent->manifest.marks);

    for (uint32_t i = 0; i < marks.count && err == ERR_OK; i++)
        err = put_mark(parent, child, marks.items[i].mark);
    /* The receipts come last. A delete that the parent has applied is done in all children. */
    marks_encode(&(struct marks){.receipts = marks.receipts}, &child->manifest.marks);
    marks_fini(&marks);
    return err;
}

enum err split_marks_inherit(const struct split_parent *parent, struct split_child *child)
{
    struct manifest *manifest = &child->manifest;
    enum err err = put_marks(parent, child);

    put_tombstones(parent, manifest->shard, bytes_slice(&parent->manifest.tombstones),
                   &manifest->tombstones);
    if (err == ERR_OK && (manifest->marks.failed || manifest->tombstones.failed))
        err = err_set(ERR_NO_MEMORY, "no memory for marks and tombstones");
    if (err != ERR_OK)
        return err;
    DCHECK(marks_check(manifest->marks.data, manifest->marks.size) == ERR_OK);
    return manifest_keep_tombstones(manifest, &child->databases, &manifest->tombstones,
                                    &manifest->tombstones);
}
