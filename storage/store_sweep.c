#include "storage/store_sweep.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/retire_command.h"
#include "storage/catalog/catalog_choose.h"
#include "storage/scan/scan_alive.h"
#include "storage/store_damage.h"
#include "storage/store_internal.h"

enum {
    /* Each delete costs a pass over the catalog. Beyond these limits, it is cheaper to suspect all
     * series. */
    DELETES_MAX = 64,
    DELETES_BYTES_MAX = 256 * 1024,
    CHOOSE_NS = 1000 * 1000, /* catalog_choose() may run past the end of a range for this long. */
    RANGE_SERIES = RETIRE_COMMAND_SERIES, /* Without holes, one command is enough for a range. */
};

struct sweep_range {
    uint32_t layout;       /* That of the catalog when the range began. */
    uint32_t first, count; /* Its positions. */
    uint32_t end_id;       /* The ID at which the next range begins. */
    /* A bit for each position. Blocks clear those of their series, and the job clears those of
     * series with older rows. */
    uint8_t empty[];
};

struct sweep_job {
    const struct store_suspects *suspects; /* Borrowed. They do not change while a job exists. */
    struct snapshot *snapshot;             /* Owned. */
    struct scan_limits limits;
    uint32_t first, end; /* The range of positions; `end` is exclusive. */
    bool scans;          /* `alive` is in use. */
    struct scan_alive alive;
    uint8_t bits[]; /* From `first` on: the suspects, then the result. */
};

/* ---- Suspects ------------------------------------------------------------------------------ */

static void clear(struct store_suspects *suspects)
{
    bytes_fini(&suspects->deletes);
    bytes_fini(&suspects->databases);
    *suspects = (struct store_suspects){0};
}

/* Record that the entry at `index` has added suspects. Too many suspects only cost time, so after
 * any lack of memory all series become suspects. */
static void note(struct store_suspects *suspects, uint64_t index, bool all)
{
    uint64_t since = suspects->since != 0 ? suspects->since : index;

    if (all || suspects->all || suspects->deletes.failed || suspects->databases.failed) {
        clear(suspects);
        suspects->all = true;
    }
    suspects->since = since;
}

void store_suspect_all(struct store *store)
{
    if (catalog_count(store->catalog) > 0)
        note(&store->sweep.next, store->applied_index, true);
}

void store_suspect_delete(struct store *store, uint64_t index, struct slice tombstone)
{
    struct store_suspects *next = &store->sweep.next;

    tombstones_add(&next->deletes, index, tombstone);
    note(next, index, ++next->delete_count > DELETES_MAX || next->deletes.size > DELETES_BYTES_MAX);
}

void store_suspect_database(struct store *store, uint64_t index, struct slice name)
{
    struct bytes *databases = &store->sweep.next.databases;
    uint32_t number = database_map_find(&store->databases, name);

    if (number == DATABASE_NONE)
        return;
    while (databases->size <= number && !databases->failed)
        bytes_put_u8(databases, 0);
    if (!databases->failed)
        databases->data[number] = 1;
    note(&store->sweep.next, index, false);
}

void store_sweep_fini(struct store *store)
{
    CHECK(!store->sweep.job_out);
    clear(&store->sweep.now);
    clear(&store->sweep.next);
    free(store->sweep.range);
}

uint64_t store_sweep_index(const struct store *store)
{
    const struct store_sweep *sweep = &store->sweep;
    uint64_t since = sweep->now.since != 0 ? sweep->now.since : sweep->next.since;

    return since != 0 ? since - 1 : store->applied_index;
}

/* ---- In the pool --------------------------------------------------------------------------- */

static size_t size_of_bits(uint32_t count)
{
    return count / 8 + 1;
}

static bool has_bit(const uint8_t *bits, uint32_t at)
{
    return (bits[at / 8] >> at % 8 & 1) != 0;
}

static void set_bit(uint8_t *bits, uint32_t at)
{
    bits[at / 8] |= (uint8_t)(1u << at % 8);
}

static void clear_bit(uint8_t *bits, uint32_t at)
{
    bits[at / 8] &= (uint8_t) ~(1u << at % 8);
}

static void set_chosen(void *ctx, uint32_t first, uint64_t mask)
{
    struct sweep_job *job = ctx;

    DCHECK(first >= job->first);
    for (; mask != 0; mask &= mask - 1) {
        uint32_t position = first + (uint32_t)__builtin_ctzll(mask);

        if (position < job->end)
            set_bit(job->bits, position - job->first);
    }
}

static enum err choose_deleted(struct sweep_job *job)
{
    struct reader list = reader_on(job->suspects->deletes.data, job->suspects->deletes.size);
    struct tombstone tombstone;
    enum err err = ERR_OK;

    while (err == ERR_OK && tombstones_next(&list, &tombstone, NULL))
        for (uint32_t next = job->first; next < job->end && err == ERR_OK;)
            err = catalog_choose(job->snapshot->series, &tombstone, CHOOSE_NS, set_chosen, job,
                                 &next);
    return err;
}

static bool is_suspect(const struct sweep_job *job, uint32_t position)
{
    const struct catalog_view *view = job->snapshot->series;
    const struct bytes *databases = &job->suspects->databases;
    uint32_t database;

    if (retired_has(job->snapshot->retired, position))
        return false;
    if (job->suspects->all || has_bit(job->bits, position - job->first))
        return true;
    if (databases->size == 0)
        return false;
    database =
        catalog_view_database(view, catalog_view_table(view, catalog_view_id(view, position)));
    return database < databases->size && databases->data[database] != 0;
}

/* A series that has been silent for years keeps the scan going until its last row. So leave out the
 * segments of databases without a suspect. Without memory, all stay. */
static void skip_other_databases(struct snapshot *snapshot, const uint32_t *ids, uint32_t count)
{
    const struct catalog_view *view = snapshot->series;
    uint32_t capacity = 0, kept = 0;
    bool *wanted = NULL;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t database = catalog_view_database(view, catalog_view_table(view, ids[i]));

        if (database == CATALOG_NONE || !ARRAY_RESERVE_ZEROED(wanted, capacity, database + 1)) {
            free(wanted);
            return;
        }
        wanted[database] = true;
    }
    for (uint32_t i = 0; i < snapshot->segment_count; i++) {
        uint32_t database = segment_info(snapshot->segments[i])->database;

        if (database < capacity && wanted[database])
            snapshot->segments[kept++] = snapshot->segments[i];
        else
            segment_unref(snapshot->segments[i]);
    }
    snapshot->segment_count = kept;
    free(wanted);
}

static enum err begin_scan(struct sweep_job *job)
{
    uint32_t *ids, count = 0;
    enum err err = choose_deleted(job);

    if (err != ERR_OK)
        return err;
    ids = malloc(((size_t)job->end - job->first + 1) * sizeof *ids);
    if (ids == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to check %u series", job->end - job->first);
    for (uint32_t position = job->first; position < job->end; position++)
        if (is_suspect(job, position))
            ids[count++] = catalog_view_id(job->snapshot->series, position);
    skip_other_databases(job->snapshot, ids, count);
    job->scans = true;
    return scan_alive_init(&job->alive, job->snapshot, &job->limits, ids, count);
}

enum err store_sweep_run(struct sweep_job *job, uint64_t time_ns)
{
    enum err err = job->scans ? ERR_OK : begin_scan(job);

    if (err == ERR_OK)
        err = scan_alive_step(&job->alive, time_ns);
    if (err != ERR_OK)
        return err;
    memset(job->bits, 0, size_of_bits(job->end - job->first));
    for (uint32_t i = 0; i < job->alive.match.count; i++)
        set_bit(job->bits,
                catalog_view_position(job->snapshot->series, job->alive.match.ids[i]) - job->first);
    return ERR_OK;
}

/* ---- On the worker ------------------------------------------------------------------------- */

/* The next range of the sweep, in which every series counts as empty. NULL: no memory. */
static struct sweep_range *new_range(const struct store_sweep *sweep,
                                     const struct catalog_view *view)
{
    uint32_t first = catalog_view_seek(view, sweep->first);
    uint32_t left = catalog_view_seek(view, sweep->end) - first,
             count = min_u32(left, RANGE_SERIES);
    struct sweep_range *range = malloc(sizeof *range + size_of_bits(count));

    if (range == NULL)
        return NULL;
    *range = (struct sweep_range){.layout = catalog_view_layout(view),
                                  .first = first,
                                  .count = count,
                                  .end_id = count < left ? catalog_view_id(view, first + count)
                                                         : sweep->end};
    memset(range->empty, 0xff, size_of_bits(count));
    return range;
}

static void end_range(struct store_sweep *sweep)
{
    free(sweep->range);
    sweep->range = NULL;
}

enum err store_sweep_begin(struct store *store, struct sweep_job **ret_job)
{
    struct store_sweep *sweep = &store->sweep;
    struct sweep_job *job = NULL;
    struct snapshot *snapshot;

    *ret_job = NULL;
    if (sweep->range != NULL || (sweep->now.since == 0 && sweep->next.since == 0) ||
        store_lacks_catalog(store))
        return ERR_OK;
    if (sweep->now.since == 0) {
        sweep->now = sweep->next;
        sweep->next = (struct store_suspects){0};
        sweep->first = 0;
        sweep->end = catalog_count(store->catalog);
    }
    snapshot = store_snapshot(store, NULL);
    if (snapshot != NULL && (sweep->range = new_range(sweep, snapshot->series)) != NULL)
        job = calloc(1, sizeof *job + size_of_bits(sweep->range->count));
    if (job == NULL) {
        snapshot_free(snapshot);
        end_range(sweep);
        return err_set(ERR_NO_MEMORY, "no memory to look for series without rows");
    }
    job->suspects = &sweep->now;
    job->snapshot = snapshot;
    job->limits.stop = store->options.cancel;
    job->first = sweep->range->first;
    job->end = job->first + sweep->range->count;
    sweep->job_out = true;
    *ret_job = job;
    return ERR_OK;
}

void store_sweep_done(struct store *store, struct sweep_job *job, bool failed)
{
    struct store_sweep *sweep = &store->sweep;

    CHECK(sweep->job_out);
    sweep->job_out = false;
    /* The job may have read a catalog file that has turned out to be corrupt since. */
    if (failed || store_lacks_catalog(store)) {
        end_range(sweep);
    } else {
        for (size_t i = 0; i < size_of_bits(sweep->range->count); i++)
            sweep->range->empty[i] &= job->bits[i];
        store_sweep_settle(store);
    }
    scan_alive_fini(&job->alive);
    snapshot_free(job->snapshot);
    free(job);
}

void store_sweep_spare(struct store *store, const struct block_view *block)
{
    struct sweep_range *range = store->sweep.range;
    struct catalog_view view;

    if (range == NULL)
        return;
    /* If the layout has changed, these are the wrong bits, but the range is discarded anyway. */
    view = catalog_view(store->catalog);
    for (uint32_t place = 0; place < block->header.known + block->header.fresh; place++) {
        uint32_t at = catalog_view_position(&view, block_view_id(block, place)) - range->first;

        if (at < range->count)
            clear_bit(range->empty, at);
    }
    catalog_view_fini(&view);
}

/* The first series of the range from `at` on that has no rows and is not retired yet. */
static uint32_t next_due(const struct store *store, uint32_t at)
{
    const struct sweep_range *range = store->sweep.range;

    for (; at < range->count; at++) {
        if (range->empty[at / 8] == 0)
            at |= 7;
        else if (has_bit(range->empty, at) && !retired_has(store->retired.ids, range->first + at))
            return at;
    }
    return range->count;
}

void store_sweep_settle(struct store *store)
{
    struct store_sweep *sweep = &store->sweep;
    struct catalog_view view;
    bool has_shifted;

    if (sweep->range == NULL || sweep->job_out)
        return;
    view = catalog_view(store->catalog);
    has_shifted = catalog_view_layout(&view) != sweep->range->layout;
    catalog_view_fini(&view);
    if (!has_shifted && next_due(store, 0) < sweep->range->count)
        return;
    if (!has_shifted)
        sweep->first = sweep->range->end_id;
    if (!has_shifted && sweep->first == sweep->end)
        clear(&sweep->now);
    end_range(sweep);
}

/* The command for the first series that are due, as far as one command reaches. */
static struct retire_command list_due(const struct store *store, uint8_t *bits)
{
    const struct sweep_range *range = store->sweep.range;
    struct catalog_view view = catalog_view(store->catalog);
    struct retire_command command = {.as_of = store->applied_index, .bits = bits};

    for (uint32_t at = next_due(store, 0); at < range->count; at = next_due(store, at + 1)) {
        uint32_t id = catalog_view_id(&view, range->first + at);

        if (command.size == 0)
            command.first = id / 8 * 8;
        if (id - command.first >= RETIRE_COMMAND_SERIES)
            break;
        set_bit(bits, id - command.first);
        command.size = (id - command.first) / 8 + 1;
    }
    catalog_view_fini(&view);
    CHECK(command.size > 0);
    return command;
}

enum err store_sweep_command(struct store *store, struct buf **ret_entry)
{
    uint8_t *bits;

    *ret_entry = NULL;
    store_sweep_settle(store); /* Blocks or a drop may have left nothing to retire. */
    if (store->sweep.range == NULL || store->sweep.job_out)
        return ERR_OK;
    bits = calloc(RETIRE_COMMAND_SERIES / 8, 1);
    if (bits != NULL) {
        struct retire_command command = list_due(store, bits);

        *ret_entry = retire_command_entry(store->options.shard, &command);
    }
    free(bits);
    return *ret_entry != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "an order to retire series");
}
