#include "storage/compaction/proof.h"

#include <stdlib.h>

#include "storage/block/series_selector.h"
#include "storage/catalog/catalog_deleted.h"
#include "storage/segment/segment.h"
#include "storage/segment/segment_cursor.h"

/* The state of one proof_run(). */
struct prover {
    const struct proof_job *job;
    struct tombstone *tombstones; /* Owned: all deletes of the job. */
    uint32_t tombstone_count;
    struct catalog_deleted *deleted; /* Owned: their series. */
    const struct tombstone **some;   /* Owned: deletes that may hide rows of the current group. */
    uint32_t some_count;
    struct segment_cursor cursor;
    uint32_t groups; /* How many groups were opened. */
    uint32_t ids[SEGMENT_CHUNK_ROWS], counts[SEGMENT_CHUNK_ROWS];
};

void proof_job_free(struct proof_job *job)
{
    if (job == NULL)
        return;
    for (uint32_t i = 0; i < job->count; i++)
        segment_unref(job->items[i].segment);
    catalog_view_fini(&job->series);
    bytes_fini(&job->tombstones);
    free(job);
}

static enum err corrupt(const struct segment *segment, const char *what, uint32_t number)
{
    segment_set_damaged(segment);
    return err_set(ERR_CORRUPT, "%s: its %s %u is not in the catalog", segment_path(segment), what,
                   number);
}

static bool has_times(const struct tombstone *tombstone, int64_t first_ns, int64_t last_ns)
{
    return tombstone->first_ns <= last_ns && tombstone->last_ns >= first_ns;
}

/* ---- One chunk ----------------------------------------------------------------------------- */

static enum err ask_series(const struct prover *prover, const struct segment_chunk *chunk,
                           uint32_t id, bool *ret_hit)
{
    enum err err = id < prover->job->series.count ? ERR_OK : ERR_CORRUPT;

    for (uint32_t i = 0; i < prover->some_count && err == ERR_OK && !*ret_hit; i++)
        if (has_times(prover->some[i], chunk->time_min_ns, chunk->time_max_ns))
            err = catalog_deleted_has(prover->deleted, prover->some[i], id, ret_hit);
    return err == ERR_CORRUPT ? corrupt(prover->cursor.segment, "series", id) : err;
}

static bool has_some_times(const struct prover *prover, const struct segment_chunk *chunk)
{
    for (uint32_t i = 0; i < prover->some_count; i++)
        if (has_times(prover->some[i], chunk->time_min_ns, chunk->time_max_ns))
            return true;
    return false;
}

static enum err ask_chunk(struct prover *prover, uint32_t at, bool *ret_hit)
{
    const struct segment_chunk *chunk = &prover->cursor.chunks[at];
    enum err err;

    if (!has_some_times(prover, chunk))
        return ERR_OK;
    err = segment_cursor_runs(&prover->cursor, at, prover->ids, prover->counts);
    for (uint32_t run = 0; run < chunk->runs && err == ERR_OK && !*ret_hit; run++)
        err = ask_series(prover, chunk, prover->ids[run], ret_hit);
    return err;
}

/* ---- One segment --------------------------------------------------------------------------- */

static bool has_fields(const struct tombstone *tombstone, const struct segment_table *table)
{
    bool has = tombstone->fields.size == 0;

    for (uint32_t i = 0; i < table->field_count && !has; i++)
        has = series_selector_set_has(tombstone->fields, table->fields[i].name);
    return has;
}

/* Find the deletes that may hide rows of the group, by its table, fields and times. */
static enum err choose(struct prover *prover, const struct proof_item *item, uint32_t at)
{
    const struct segment_group *group = segment_group(item->segment, at);
    uint32_t table = segment_table(item->segment, at)->number;
    struct slice table_key;

    if (table >= prover->job->series.table_end)
        return corrupt(item->segment, "table", table);
    table_key = catalog_view_table_key(&prover->job->series, table);
    prover->some_count = 0;
    for (uint32_t i = 0; i < prover->tombstone_count; i++) {
        const struct tombstone *tombstone = &prover->tombstones[i];

        if (tombstone->index > item->after &&
            has_times(tombstone, group->time_min_ns, group->time_max_ns) &&
            tombstone_has_table(tombstone, table_key) &&
            has_fields(tombstone, segment_table(item->segment, at)))
            prover->some[prover->some_count++] = tombstone;
    }
    return ERR_OK;
}

static enum err ask_group(struct prover *prover, const struct proof_item *item, uint32_t at,
                          bool *ret_hit)
{
    enum err err = choose(prover, item, at);

    if (err != ERR_OK || prover->some_count == 0)
        return err;
    if (prover->job->cancel != NULL &&
        atomic_load_explicit(prover->job->cancel, memory_order_relaxed))
        return err_set(ERR_CANCELED, "the node is shutting down");
    prover->groups++;
    err = segment_cursor_open(&prover->cursor, item->segment, at);
    for (uint32_t chunk = 0; err == ERR_OK && !*ret_hit && chunk < prover->cursor.group->chunks;
         chunk++)
        err = ask_chunk(prover, chunk, ret_hit);
    return err;
}

static bool hides_group(const struct tombstone *tombstone, const struct segment_group *group)
{
    return tombstone->condition_count == 0 && tombstone->choice.size == 0 &&
           !tombstone_is_partial(tombstone) && tombstone->first_ns <= group->time_min_ns &&
           tombstone->last_ns >= group->time_max_ns;
}

static enum err check_emptied(struct prover *prover, const struct proof_item *item,
                              bool *ret_emptied)
{
    bool emptied = true;

    for (uint32_t at = 0; emptied && at < segment_groups(item->segment); at++) {
        enum err err = choose(prover, item, at);

        if (err != ERR_OK)
            return err;
        emptied = false;
        for (uint32_t i = 0; i < prover->some_count && !emptied; i++)
            emptied = hides_group(prover->some[i], segment_group(item->segment, at));
    }
    *ret_emptied = emptied;
    return ERR_OK;
}

static enum err ask(struct prover *prover, struct proof_item *item)
{
    bool hit, emptied = false;
    enum err err = segment_hold(item->segment);

    if (err != ERR_OK)
        return err;
    err = check_emptied(prover, item, &emptied);
    hit = emptied;
    for (uint32_t i = 0; err == ERR_OK && !hit && i < segment_groups(item->segment); i++)
        err = ask_group(prover, item, i, &hit);
    segment_release(item->segment);
    if (err != ERR_OK)
        return err;
    item->asked = true;
    item->hit = hit;
    item->emptied = emptied;
    return ERR_OK;
}

enum err proof_run(struct proof_job *job)
{
    struct prover *prover = calloc(1, sizeof *prover);
    enum err err = prover == NULL ? err_set(ERR_NO_MEMORY, "a proof") : ERR_OK;

    if (err == ERR_OK) {
        prover->job = job;
        err = tombstones_parse(&job->tombstones, job->upto, &prover->tombstones,
                               &prover->tombstone_count);
    }
    if (err == ERR_OK)
        err = catalog_deleted_new(&job->series, prover->tombstones, prover->tombstone_count,
                                  &prover->deleted);
    if (err == ERR_OK) {
        prover->some = malloc(((size_t)prover->tombstone_count + 1) * sizeof *prover->some);
        if (prover->some == NULL)
            err = err_set(ERR_NO_MEMORY, "%u deletes", prover->tombstone_count);
    }
    for (uint32_t i = 0; err == ERR_OK && i < job->count && prover->groups < PROOF_GROUPS; i++)
        err = ask(prover, &job->items[i]);
    if (prover != NULL) {
        segment_cursor_fini(&prover->cursor);
        catalog_deleted_free(prover->deleted);
        free(prover->tombstones);
        free(prover->some);
        free(prover);
    }
    return err == ERR_OK
               ? ERR_OK
               : err_wrap(err, "shard %u: checking segments for deleted rows", job->shard);
}
