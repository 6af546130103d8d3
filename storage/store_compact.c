#include "storage/store_compact.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/compaction/reclaim.h"
#include "storage/segment/segment.h"
#include "storage/store_forgetting.h"
#include "storage/store_internal.h"

enum {
    /* With more values in a byte, a segment has too few long floats to gain from version 4. */
    CONVERT_POINTS_PER_BYTE = 2,
    /* Only a segment with more bytes for each value than any number needs can be mostly index, and
     * so gain from version 5. A small one has that many anyway. */
    CONVERT_SPARSE_BYTES = 12,
    CONVERT_SPARSE_SIZE_MIN = 64 * 1024,
    /* The write budget counts a conversion with at most so many bytes for each value. The old size
     * would delay those longest that free the most. */
    CONVERTED_BYTES_MAX = 32,
};

/* ---- One at a time ------------------------------------------------------------------------- */

bool store_has_pending_compaction(const struct store *store)
{
    return compactions_next(&store->compactions) != NULL;
}

/* A merge omits the rows of forgotten series. The manifest's state may still show these rows until
 * the seal that follows the command, and a restart returns to that state. */
bool store_wants_compaction(const struct store *store)
{
    return !store->compacting && store_has_pending_compaction(store) &&
           !store_forgetting_is_pending(store) && clk_now_ns() >= store->compact_retry_ns;
}

/* The place of the first segment whose last log index is at least `index`. */
static uint32_t first_from(const struct store *store, uint64_t index)
{
    uint32_t low = 0, high = store->segment_count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (segment_info(store->segments[middle])->last_index < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Take references to all inputs that have files. Compactions are made in the order of their
 * numbers, so all inputs of the next one have been made. */
static enum err hold_inputs(const struct store *store, const struct compaction *compaction,
                            struct compact_output *output)
{
    uint64_t *parts;
    uint32_t count, found = 0;
    enum err err = compactions_parts(&store->compactions, compaction, &parts, &count);

    if (err != ERR_OK)
        return err;
    output->inputs = malloc(((size_t)count + 1) * sizeof(struct segment *));
    if (output->inputs == NULL) {
        free(parts);
        return err_set(ERR_NO_MEMORY, "a compaction of %u segments", count);
    }
    for (uint32_t s = first_from(store, compaction->info.first_index); s < store->segment_count;
         s++) {
        const struct segment_info *info = segment_info(store->segments[s]);

        if (info->last_index > compaction->info.last_index)
            break;
        if (compactions_have(parts, count, info->number))
            output->inputs[output->input_count++] = segment_ref(store->segments[s]);
    }
    for (uint32_t i = 0; i < count; i++)
        found += compactions_find(&store->compactions, parts[i]) != NULL;
    free(parts);
    CHECK(found + output->input_count == count); /* A manifest names only inputs that exist. */
    return ERR_OK;
}

/* Whether a segment may shrink if it is rewritten in a later version. */
static bool is_outdated(const struct store *store, const struct segment_info *info,
                        uint16_t version)
{
    uint16_t own = compactions_version(&store->compactions, info->number);

    if (own >= version)
        return false;
    if (own < SEGMENT_VERSION_GRIDS)
        return info->size * CONVERT_POINTS_PER_BYTE > info->points;
    return info->size >= CONVERT_SPARSE_SIZE_MIN &&
           info->size / CONVERT_SPARSE_BYTES >= info->points;
}

/* Whether the compaction is a conversion or a span, as far as its inputs show. */
static bool is_optional(const struct store *store, const struct compact_output *output)
{
    if (output->input_count == 1)
        return is_outdated(store, segment_info(output->inputs[0]), output->version);
    for (uint32_t i = 0; i < output->input_count && output->info.window_first_ns != INT64_MIN; i++)
        if (segment_info(output->inputs[i])->window_last_ns != output->info.window_last_ns ||
            segment_info(output->inputs[i])->window_first_ns != output->info.window_first_ns)
            return true;
    return false;
}

static enum err add_output(const struct store *store, const struct compaction *compaction,
                           struct compact_job *job)
{
    struct compact_output *output = &job->outputs[job->output_count++];
    enum err err;

    *output = (struct compact_output){
        .info = compaction->info,
        .cutoff_ns = compaction->cutoff_ns,
        .exact_fields = compaction->exact_fields,
        .version = compactions_version(&store->compactions, compaction->info.number)};
    err = hold_inputs(store, compaction, output);
    job->is_optional |= is_optional(store, output);
    return err;
}

/* Whether an input of the compaction is not made yet. */
static bool waits_for_input(const struct store *store, const struct compaction *compaction)
{
    for (uint32_t i = 0; i < compaction->input_count; i++) {
        const struct compaction *input =
            compactions_find(&store->compactions, compaction->inputs[i]);

        if (input != NULL && input->input_count > 0)
            return true;
    }
    return false;
}

/* Add `first`, and up to `most` - 1 of the compactions after it: BATCHES in compact.h. */
static enum err add_outputs(const struct store *store, const struct compaction *first,
                            uint32_t most, struct compact_job *job)
{
    const struct compaction *end = store->compactions.items + store->compactions.count;
    uint64_t bytes = 0;

    job->outputs = malloc(most * sizeof *job->outputs);
    if (job->outputs == NULL)
        return err_set(ERR_NO_MEMORY, "%u compactions", most);
    for (const struct compaction *next = first;
         next < end && job->output_count < most && bytes < COMPACT_BATCH_BYTES; next++) {
        const struct compact_output *output = &job->outputs[job->output_count];
        enum err err;

        if (next->input_count == 0)
            continue;
        if (next != first && waits_for_input(store, next))
            break;
        err = add_output(store, next, job);
        if (err != ERR_OK)
            return err;
        for (uint32_t i = 0; i < output->input_count; i++)
            bytes += segment_info(output->inputs[i])->size;
    }
    return ERR_OK;
}

static enum err new_job(struct store *store, const struct compaction *first, uint32_t most,
                        struct compact_job **ret_job)
{
    struct compact_job *job = calloc(1, sizeof *job);
    enum err err;

    CHECK(!store->compacting);
    if (job == NULL)
        return err_set(ERR_NO_MEMORY, "a compaction");
    job->sealer = &store->sealer;
    job->disk = store->options.disk;
    job->dir = store->dir;
    job->shard = store->options.shard;
    job->memory = store->options.compact_memory;
    job->control.cancel = store->options.cancel;
    job->series = catalog_view(store->catalog);
    err = add_outputs(store, first, most, job);
    if (err == ERR_OK)
        err = cutoffs_copy(&store->tombstones, &job->tombstones);
    if (err != ERR_OK) {
        compact_job_free(job);
        return err;
    }
    store->compacting = true;
    *ret_job = job;
    return ERR_OK;
}

enum err store_compact_begin(struct store *store, struct compact_job **ret_job)
{
    const struct compaction *compaction = compactions_next(&store->compactions);

    CHECK(compaction != NULL);
    return new_job(store, compaction, SEAL_COMPACTIONS_MAX, ret_job);
}

/* Whether a fetched segment is the ordered one. The clean index may differ: another replica may
 * have raised it already. */
static bool is_as_ordered(const struct segment_info *ordered, const struct segment_info *made)
{
    return made->number == ordered->number && made->first_index == ordered->first_index &&
           made->last_index == ordered->last_index && made->database == ordered->database &&
           made->window_first_ns == ordered->window_first_ns &&
           made->window_last_ns == ordered->window_last_ns && made->bound_ns == ordered->bound_ns &&
           made->time_min_ns >= ordered->time_min_ns && made->time_max_ns <= ordered->time_max_ns;
}

enum err store_compact_fetched(struct store *store, uint64_t number, struct segment *segment,
                               struct compact_job **ret_job)
{
    const struct compaction *compaction = compactions_find(&store->compactions, number);
    enum err err;

    if (store->compacting || store->seals_out > 0 || store_forgetting_is_pending(store))
        err = err_set(ERR_BUSY, "%s: a seal or a compaction is in progress", store->dir);
    else if (compaction == NULL || compaction->input_count == 0)
        err = err_set(ERR_NOT_FOUND, "%s: no compaction into segment %" PRIu64 " is pending",
                      store->dir, number);
    else if (segment != NULL && !is_as_ordered(&compaction->info, segment_info(segment)))
        err = err_set(ERR_INVALID, "%s: segment %" PRIu64 " does not match the planned compaction",
                      store->dir, number);
    else
        err = new_job(store, compaction, 1, ret_job);
    if (err != ERR_OK) {
        segment_unref(segment);
        return err;
    }
    (*ret_job)->outputs[0].segment = segment;
    if (segment != NULL)
        (*ret_job)->outputs[0].info = *segment_info(segment);
    return ERR_OK;
}

bool store_compact_is_stale(const struct store *store, const struct compact_job *job)
{
    return store->seals_out > 0 ||
           compactions_find(&store->compactions, job->outputs[0].info.number) == NULL;
}

void store_compact_ready(struct store *store, struct compact_job *job)
{
    catalog_view_fini(&job->series);
    job->series = catalog_view(store->catalog);
    job->keeps_tombstones = store_forgetting_is_pending(store);
}

/* A new segment takes the place of several, or of one, so the array is large enough. */
static void insert_segment(struct store *store, struct compact_output *output)
{
    uint32_t at = first_from(store, output->info.last_index);

    CHECK(output->input_count > 0);
    while (at < store->segment_count &&
           manifest_compare(segment_info(store->segments[at]), &output->info) < 0)
        at++;
    memmove(store->segments + at + 1, store->segments + at,
            (store->segment_count - at) * sizeof(struct segment *));
    segment_set_clean_index(output->segment, output->info.clean_index);
    store->segments[at] = store_count_segment(store, output->segment);
    store->segment_count++;
    output->segment = NULL;
}

static void replace_segments(struct store *store, struct compact_job *job)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < store->segment_count; i++) {
        struct segment *segment = store->segments[i];

        if (compactions_have(job->replaced, job->replaced_count, segment_info(segment)->number))
            store_drop_segment(store, segment, "compact.remove");
        else
            store->segments[count++] = segment;
    }
    CHECK(count + job->replaced_count == store->segment_count);
    store->segment_count = count;
    for (uint32_t i = 0; i < job->output_count; i++)
        if (job->outputs[i].adopted && job->outputs[i].segment != NULL)
            insert_segment(store, &job->outputs[i]);
}

void store_compact_done(struct store *store, struct compact_job *job, bool failed)
{
    CHECK(store->compacting);
    CHECK(failed || job->adopted || job->gone);
    store->compacting = false;
    store->changes++;
    if (failed) {
        store->compact_retry_ns = clk_now_ns() + COMPACT_RETRY_S * (uint64_t)NS_PER_S;
    } else if (job->adopted) {
        replace_segments(store, job);
        compactions_fini(&store->compactions);
        store->compactions = job->compactions;
        job->compactions = (struct compactions){0};
        store_keep_tombstones(store, job->sealed_index, &job->tombstones);
    }
    compact_job_free(job);
}

/* ---- The leader's choice ------------------------------------------------------------------- */

static struct compact_segment describe(const struct store *store, const struct segment_info *info,
                                       bool waits)
{
    return (struct compact_segment){
        .number = info->number,
        .database = info->database,
        .window_first_ns = info->window_first_ns,
        .window_last_ns = info->window_last_ns,
        .time_min_ns = info->time_min_ns,
        .time_max_ns = info->time_max_ns,
        .last_index = info->last_index,
        .bytes = info->size,
        .busy = waits || store_is_gone(store, info),
    };
}

/* Segments and compactions in log order, without those that become part of another one. A seal
 * command that drops empty segments does so first, so those cannot be its inputs. */
static enum err list_segments(const struct store *store, const struct compact_rules *rules,
                              struct compact_segment **ret_segments, uint32_t *ret_count)
{
    struct compact_segment *segments =
        malloc(((size_t)store->segment_count + store->compactions.count + 1) * sizeof *segments);
    bool drops_empties = rules->extended;
    uint64_t *inputs = NULL;
    uint32_t input_count = 0, count = 0;
    enum err err = compactions_inputs(&store->compactions, &inputs, &input_count);

    if (err == ERR_OK && segments == NULL)
        err = err_set(ERR_NO_MEMORY, "a plan for %u segments", store->segment_count);
    for (uint32_t i = 0; i < store->segment_count && err == ERR_OK; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);

        if (compactions_have(inputs, input_count, info->number))
            continue;
        segments[count] =
            describe(store, info, drops_empties && segment_proof(store->segments[i]).emptied);
        segments[count].outdated =
            is_outdated(store, info, rules->sparse ? SEGMENT_VERSION : SEGMENT_VERSION_GRIDS);
        if (rules->sparse && info->size / CONVERTED_BYTES_MAX > info->points)
            segments[count].converted_bytes = info->points * CONVERTED_BYTES_MAX;
        segments[count].corrupt = segment_is_damaged(store->segments[i]);
        segments[count++].dead = segment_proof(store->segments[i]).hit;
    }
    for (uint32_t i = 0; i < store->compactions.count && err == ERR_OK; i++) {
        const struct compaction *compaction = &store->compactions.items[i];
        struct compact_segment own =
            describe(store, &compaction->info, drops_empties || compaction->input_count > 0);
        uint32_t at = count;

        if (compactions_have(inputs, input_count, own.number))
            continue;
        while (at > 0 && (segments[at - 1].last_index > own.last_index ||
                          (segments[at - 1].last_index == own.last_index &&
                           segments[at - 1].number > own.number)))
            at--;
        memmove(segments + at + 1, segments + at, (count++ - at) * sizeof *segments);
        segments[at] = own;
    }
    free(inputs);
    if (err != ERR_OK) {
        free(segments);
        return err;
    }
    *ret_segments = segments;
    *ret_count = count;
    return ERR_OK;
}

/* What a plan needs to know about a database. */
struct planned_database {
    struct store_cuts cuts;
    struct compact_retention retention;
    int64_t cutoff_ns;
};

static struct planned_database *new_database(const struct store *store,
                                             const struct compact_rules *rules, uint32_t number)
{
    struct planned_database *database = calloc(1, sizeof *database);
    struct slice name = store->databases.names[number];

    if (database == NULL)
        return NULL;
    store_marks_cuts(store, number, &database->cuts);
    if (rules->retention != NULL)
        database->retention = rules->retention(rules->ctx, name);
    database->cutoff_ns = store_database_cutoff(store, name).before_ns;
    return database;
}

/* Fill in what depends on a segment's database. */
static enum err describe_databases(const struct store *store, const struct compact_rules *rules,
                                   struct compact_segment *segments, uint32_t count)
{
    struct planned_database **databases =
        calloc((size_t)store->databases.count + 1, sizeof(struct planned_database *));
    uint32_t done = 0;

    for (; databases != NULL && done < count; done++) {
        struct compact_segment *segment = &segments[done];
        const struct planned_database *database;

        if (databases[segment->database] == NULL)
            databases[segment->database] = new_database(store, rules, segment->database);
        database = databases[segment->database];
        if (database == NULL)
            break;
        segment->retention = database->retention;
        segment->stretch = store_marks_cuts_below(&database->cuts, segment->last_index);
        if (database->cutoff_ns > segment->time_min_ns)
            segment->expired_ns = (uint64_t)database->cutoff_ns - (uint64_t)segment->time_min_ns;
    }
    for (uint32_t i = 0; databases != NULL && i < store->databases.count; i++)
        free(databases[i]);
    free(databases);
    return done == count
               ? ERR_OK
               : err_set(ERR_NO_MEMORY, "a plan for %u databases", store->databases.count);
}

enum err store_replaced_bytes(const struct store *store, uint32_t database, uint64_t size_limit,
                              uint64_t bytes_max, uint64_t *ret_bytes)
{
    struct compact_segment *segments =
        malloc(((size_t)store->segment_count + 1) * sizeof *segments);
    struct reclaim reclaim = {.size_limit = size_limit, .bytes_max = bytes_max};
    uint32_t count = 0;

    if (segments == NULL)
        return err_set(ERR_NO_MEMORY, "a plan for %u segments", store->segment_count);
    for (uint32_t i = 0; i < store->segment_count; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);

        if (info->database == database && !store_is_gone(store, info))
            segments[count++] = describe(store, info, false);
    }
    reclaim_plan(&reclaim, segments, count);
    free(segments);
    *ret_bytes = reclaim.replaced_bytes;
    return ERR_OK;
}

static int compare_databases(const void *a, const void *b)
{
    const struct compact_segment *left = a, *right = b;

    return (left->database > right->database) - (left->database < right->database);
}

static bool is_input(const struct seal_compaction *compactions, uint32_t count, uint64_t number)
{
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t at = 0; at < compactions[i].count; at++)
            if (compactions[i].inputs[at] == number)
                return true;
    return false;
}

/* Append merges for the databases that exceed their size limits. This reorders the segments. */
static void plan_reclaims(const struct store *store, const struct compact_rules *rules,
                          struct compact_segment *segments, uint32_t count,
                          struct seal_compaction *compactions, uint32_t *planned)
{
    qsort(segments, count, sizeof *segments, compare_databases);
    for (uint32_t first = 0, end; first < count; first = end) {
        uint32_t database = segments[first].database;
        struct reclaim reclaim = {
            .size_limit = rules->size_limit(rules->ctx, store->databases.names[database]),
            .bytes_max = rules->bytes_max,
            .compactions = compactions + *planned,
            .capacity =
                (rules->extended ? SEAL_COMPACTIONS_MAX : SEAL_COMPACTIONS_PLAIN_MAX) - *planned,
        };
        uint64_t bytes = 0;

        for (end = first; end < count && segments[end].database == database; end++)
            bytes += segments[end].bytes;
        if (bytes <= reclaim.size_limit)
            continue;
        for (uint32_t i = first; i < end; i++)
            segments[i].busy |= is_input(compactions, *planned, segments[i].number);
        reclaim_plan(&reclaim, segments + first, end - first);
        if (reclaim.replaced_bytes > reclaim.size_limit / RECLAIM_SLACK_PART)
            *planned += reclaim.count;
    }
}

enum err store_plan_compactions(const struct store *store, const struct compact_rules *rules,
                                struct seal_compaction *ret_compactions, uint32_t *ret_count)
{
    struct compact_segment *segments = NULL;
    uint32_t count = 0;
    enum err err;

    *ret_count = 0;
    /* Plan only once everything that was ordered is made. */
    if (store->seals != NULL || store_has_pending_compaction(store))
        return ERR_OK;
    err = list_segments(store, rules, &segments, &count);
    if (err == ERR_OK)
        err = describe_databases(store, rules, segments, count);
    if (err == ERR_OK)
        err = compact_plan(segments, count, rules,
                           rules->extended ? SEAL_COMPACTIONS_MAX : COMPACT_LARGE_MAX,
                           ret_compactions, ret_count);
    if (err == ERR_OK && rules->size_limit != NULL)
        plan_reclaims(store, rules, segments, count, ret_compactions, ret_count);
    free(segments);
    return err;
}
