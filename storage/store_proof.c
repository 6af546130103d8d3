#include "storage/store_proof.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/compaction/compact.h"
#include "storage/segment/segment.h"
#include "storage/store_internal.h"

/* ---- Which segments ------------------------------------------------------------------------ */

/* A delete whose rows are due to be erased. */
struct erased {
    uint64_t index;
    uint32_t database;
    int64_t first_ns, last_ns;
};

/* List the deletes up to a log index, once for all segments. */
static enum err list_erased(const struct store *store, uint64_t index, struct erased **ret_list,
                            uint32_t *ret_count)
{
    struct tombstone *tombstones = NULL;
    uint32_t count = 0;
    enum err err = tombstones_parse(&store->tombstones, index, &tombstones, &count);
    struct erased *list = err == ERR_OK ? calloc((size_t)count + 1, sizeof *list) : NULL;

    if (err == ERR_OK && list == NULL)
        err = err_set(ERR_NO_MEMORY, "%u deletes", count);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        list[i] = (struct erased){
            tombstones[i].index,
            database_map_find(&store->databases, database_map_name(tombstones[i].table_key)),
            tombstones[i].first_ns, tombstones[i].last_ns};
    free(tombstones);
    if (err != ERR_OK)
        return err;
    *ret_list = list;
    *ret_count = count;
    return ERR_OK;
}

static bool has_erased(const struct erased *list, uint32_t count, uint64_t after,
                       const struct segment_info *info)
{
    for (uint32_t i = 0; i < count; i++)
        if (list[i].index > after && list[i].database == info->database &&
            list[i].first_ns <= info->time_max_ns && list[i].last_ns >= info->time_min_ns)
            return true;
    return false;
}

static uint64_t known_index(const struct segment *segment)
{
    uint64_t clean_index = segment_clean_index(segment);
    uint64_t index = segment_proof(segment).index;

    return index > clean_index ? index : clean_index;
}

static bool needs_proof(const struct store *store, const struct erased *list, uint32_t count,
                        const struct segment *segment)
{
    return !segment_proof(segment).hit && !segment_is_damaged(segment) &&
           !store_is_gone(store, segment_info(segment)) &&
           has_erased(list, count, known_index(segment), segment_info(segment));
}

static void hold(const struct store *store, const struct erased *list, uint32_t count,
                 const uint64_t *inputs, uint32_t input_count, struct proof_job *job)
{
    for (uint32_t i = 0; i < store->segment_count && job->count < PROOF_SEGMENTS; i++) {
        struct segment *segment = store->segments[i];

        if (needs_proof(store, list, count, segment) &&
            !compactions_have(inputs, input_count, segment_info(segment)->number))
            job->items[job->count++] =
                (struct proof_item){.segment = segment_ref(segment), .after = known_index(segment)};
    }
}

enum err store_deleted_bytes(const struct store *store, uint32_t database, uint64_t *ret_bytes)
{
    struct erased *list = NULL;
    uint32_t count = 0;
    enum err err = list_erased(store, store->applied_index, &list, &count);

    if (err != ERR_OK)
        return err;
    *ret_bytes = 0;
    for (uint32_t i = 0; i < store->segment_count && count > 0; i++) {
        const struct segment *segment = store->segments[i];
        const struct segment_info *info = segment_info(segment);

        if (info->database == database && !store_is_gone(store, info) &&
            (segment_proof(segment).hit || has_erased(list, count, known_index(segment), info)))
            *ret_bytes += info->size;
    }
    free(list);
    return ERR_OK;
}

/* ---- The job ------------------------------------------------------------------------------- */

static enum err fill(const struct store *store, struct proof_job *job)
{
    struct erased *list = NULL;
    uint64_t *inputs = NULL;
    uint32_t count = 0, input_count = 0;
    enum err err = list_erased(store, job->upto, &list, &count);

    if (err == ERR_OK)
        err = compactions_inputs(&store->compactions, &inputs, &input_count);
    if (err == ERR_OK)
        hold(store, list, count, inputs, input_count, job);
    free(list);
    free(inputs);
    if (err != ERR_OK || job->count == 0)
        return err;
    job->series = catalog_view(store->catalog);
    return cutoffs_copy(&store->tombstones, &job->tombstones);
}

enum err store_proof_begin(struct store *store, uint64_t erase_index, struct proof_job **ret_job)
{
    struct proof_job *job;
    enum err err;

    *ret_job = NULL;
    CHECK(erase_index <= store->applied_index);
    if (store->compacting || store->tombstones.size == 0 || clk_now_ns() < store->compact_retry_ns)
        return ERR_OK;
    if (store->proved_changes == store_changes(store) && store->proved_index == erase_index)
        return ERR_OK;
    job = calloc(1, sizeof *job);
    if (job == NULL)
        return err_set(ERR_NO_MEMORY, "a proof");
    job->shard = store->options.shard;
    job->cancel = store->options.cancel;
    job->upto = erase_index;
    err = fill(store, job);
    if (err == ERR_OK && job->count == 0) {
        store->proved_changes = store_changes(store);
        store->proved_index = erase_index;
    }
    if (err != ERR_OK || job->count == 0) {
        proof_job_free(job);
        return err;
    }
    store->compacting = true;
    *ret_job = job;
    return ERR_OK;
}

void store_proof_done(struct store *store, struct proof_job *job, bool failed)
{
    CHECK(store->compacting);
    store->compacting = false;
    store->changes++;
    if (failed)
        store->compact_retry_ns = clk_now_ns() + COMPACT_RETRY_S * (uint64_t)NS_PER_S;
    for (uint32_t i = 0; i < job->count; i++)
        if (job->items[i].asked)
            segment_set_proof(
                job->items[i].segment,
                (struct segment_proof){job->upto, job->items[i].hit, job->items[i].emptied});
    proof_job_free(job);
}

enum err store_plan_cleans(const struct store *store, struct seal_clean *ret_cleans,
                           uint32_t *ret_count)
{
    uint64_t *inputs = NULL;
    uint32_t input_count = 0, count = 0;
    enum err err;

    *ret_count = 0;
    /* An order that is not sealed yet may name these segments already. Without tombstones, a clean
     * index has no effect. */
    if (store->seals != NULL || store->tombstones.size == 0)
        return ERR_OK;
    err = compactions_inputs(&store->compactions, &inputs, &input_count);
    for (uint32_t i = 0; i < store->segment_count && err == ERR_OK && count < SEAL_CLEANS_MAX;
         i++) {
        const struct segment *segment = store->segments[i];
        struct segment_proof proof = segment_proof(segment);
        uint64_t number = segment_info(segment)->number;

        if (!proof.hit && proof.index > segment_clean_index(segment) &&
            !compactions_have(inputs, input_count, number))
            ret_cleans[count++] = (struct seal_clean){number, proof.index};
    }
    free(inputs);
    *ret_count = count;
    return err;
}

/* Whether some segment has not been compared with the deletes up to a log index yet. */
static enum err check_unproved(const struct store *store, uint64_t index, bool *ret_unproved)
{
    struct erased *list = NULL;
    uint32_t count = 0;
    enum err err = list_erased(store, index, &list, &count);

    *ret_unproved = false;
    for (uint32_t i = 0; i < store->segment_count && count > 0 && !*ret_unproved; i++)
        *ret_unproved = needs_proof(store, list, count, store->segments[i]);
    free(list);
    return err;
}

enum err store_plan_empties(const struct store *store, uint64_t *ret_numbers, uint32_t *ret_count)
{
    uint32_t searched = store->tombstones.size > 0 ? store->segment_count : 0, count = 0;
    uint64_t index = UINT64_MAX;
    bool waits = false;
    enum err err = ERR_OK;

    *ret_count = 0;
    /* Otherwise they might be listed already, or be inputs of a compaction. */
    if (store->seals != NULL || compactions_next(&store->compactions) != NULL)
        return ERR_OK;
    for (uint32_t i = 0; i < searched && count < SEAL_EMPTIES_MAX; i++) {
        struct segment_proof proof = segment_proof(store->segments[i]);

        if (!proof.emptied)
            continue;
        ret_numbers[count++] = segment_info(store->segments[i])->number;
        index = proof.index < index ? proof.index : index;
    }
    /* Each command rewrites the manifest, so it waits for all segments that a delete empties. */
    if (count > 0 && count < SEAL_EMPTIES_MAX)
        err = check_unproved(store, index, &waits);
    if (err != ERR_OK || waits)
        return err;
    for (uint32_t i = 0; i < store->compactions.count && count < SEAL_EMPTIES_MAX; i++)
        ret_numbers[count++] = store->compactions.items[i].info.number;
    *ret_count = count;
    return ERR_OK;
}

size_t store_proof_backlog(const struct store *store)
{
    return store->tombstones.size;
}
