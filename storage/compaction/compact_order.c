#include "storage/compaction/compact_order.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/integers.h"
#include "storage/base/log_line.h"
#include "storage/compaction/compact_plan.h"

/* ---- Compactions --------------------------------------------------------------------------- */

/* The line-up, kept current while the compactions of one order are noted. */
struct line_up {
    struct segment_info *infos;       /* Owned, in log order. */
    struct compact_segment *segments; /* Owned: the same, for compact_plan_allows(). */
    uint32_t count;
};

static void line_up_set(struct line_up *line_up, uint32_t at, const struct segment_info *info)
{
    line_up->infos[at] = *info;
    line_up->segments[at] = (struct compact_segment){.number = info->number,
                                                     .database = info->database,
                                                     .last_index = info->last_index,
                                                     .window_first_ns = info->window_first_ns,
                                                     .window_last_ns = info->window_last_ns};
}

static enum err line_up_init(struct line_up *line_up, const struct manifest *manifest)
{
    const struct segment_info **infos = NULL;
    uint32_t count = 0;
    enum err err = manifest_line_up(manifest, &infos, &count);

    if (err != ERR_OK)
        return err;
    line_up->infos = malloc(((size_t)count + 1) * sizeof *line_up->infos);
    line_up->segments = malloc(((size_t)count + 1) * sizeof *line_up->segments);
    if (line_up->infos == NULL || line_up->segments == NULL)
        err = err_set(ERR_NO_MEMORY, "%u segments", count);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        line_up_set(line_up, line_up->count++, infos[i]);
    free(infos);
    return err;
}

/* Replace the inputs at these places by their output, which has the highest number. */
static void line_up_merge(struct line_up *line_up, const uint32_t *at, uint32_t count,
                          const struct segment_info *output)
{
    uint32_t kept = at[0], place = at[0], next = 0, rest;

    for (; place < line_up->count && line_up->infos[place].last_index <= output->last_index;
         place++) {
        if (next < count && place == at[next])
            next++;
        else
            line_up_set(line_up, kept++, &line_up->infos[place]);
    }
    line_up_set(line_up, kept++, output);
    rest = line_up->count - place;
    memmove(line_up->infos + kept, line_up->infos + place, rest * sizeof *line_up->infos);
    memmove(line_up->segments + kept, line_up->segments + place, rest * sizeof *line_up->segments);
    line_up->count = kept + rest;
}

/* What the manifest says of a merged segment that is not made yet: the times and log indexes of its
 * inputs together. */
static struct segment_info combine(const struct segment_info *infos, const uint32_t *at,
                                   uint32_t count)
{
    struct segment_info info = infos[at[0]];

    info.size = info.rows = info.points = info.hash = 0;
    info.groups = 0;
    for (uint32_t i = 1; i < count; i++) {
        const struct segment_info *input = &infos[at[i]];

        if (input->first_index < info.first_index)
            info.first_index = input->first_index;
        if (input->window_first_ns < info.window_first_ns)
            info.window_first_ns = input->window_first_ns;
        if (input->window_last_ns > info.window_last_ns)
            info.window_last_ns = input->window_last_ns;
        if (input->time_min_ns < info.time_min_ns)
            info.time_min_ns = input->time_min_ns;
        if (input->bound_ns > info.bound_ns)
            info.bound_ns = input->bound_ns;
        info.last_index = input->last_index;
    }
    info.time_max_ns = info.bound_ns;
    return info;
}

static enum err take_one(struct manifest *manifest, struct line_up *line_up,
                         const struct seal_compaction *order, uint64_t index,
                         const struct seal_rule *rules, bool exact_fields)
{
    struct compaction compaction = {.exact_fields = exact_fields, .input_count = order->count};
    uint32_t at[SEAL_INPUTS_MAX];

    if (!compact_plan_allows(line_up->segments, line_up->count, order, at)) {
        log_debug("shard=%u skipped a compaction of %u segments starting with %" PRIu64
                  ", requested at log index %" PRIu64 ": its inputs no longer exist",
                  manifest->shard, order->count, order->inputs[0], index);
        return ERR_OK;
    }
    compaction.info = combine(line_up->infos, at, order->count);
    compaction.info.number = manifest->next_segment++;
    compaction.info.clean_index = index;
    compaction.cutoff_ns = rules[compaction.info.database].cutoff_ns;
    compaction.inputs = malloc(order->count * sizeof *compaction.inputs);
    if (compaction.inputs == NULL)
        return err_set(ERR_NO_MEMORY, "a compaction of %u segments", order->count);
    memcpy(compaction.inputs, order->inputs, order->count * sizeof *compaction.inputs);
    line_up_merge(line_up, at, order->count, &compaction.info);
    return compactions_add(&manifest->compactions, &compaction);
}

enum err compact_order_take(struct manifest *manifest, struct seal_order order, uint64_t index,
                            const struct seal_rule *rules)
{
    struct seal_compaction compaction;
    struct line_up line_up = {0};
    /* A new leader may not know the site's level yet, but a shard that has forgotten does. */
    bool exact_fields = order.extended || manifest->catalog.forgotten > 0;
    enum err err = order.compactions_left > 0 ? line_up_init(&line_up, manifest) : ERR_OK;

    while (err == ERR_OK && seal_order_compaction(&order, &compaction))
        err = take_one(manifest, &line_up, &compaction, index, rules, exact_fields);
    free(line_up.infos);
    free(line_up.segments);
    return err;
}

/* ---- Clean segments ------------------------------------------------------------------------ */

/* What the manifest says of a segment, made or not. NULL: it has no such segment. A leader lists
 * segments in log order, so the search begins at `*at`, where the previous one has ended. */
static struct segment_info *find_info(const struct manifest *manifest, uint64_t number,
                                      uint32_t *at)
{
    struct compaction *compaction = compactions_find(&manifest->compactions, number);

    if (compaction != NULL)
        return &compaction->info;
    for (uint32_t i = 0; i < manifest->segment_count; i++) {
        if (manifest->segments[*at].number == number)
            return &manifest->segments[*at];
        *at = *at + 1 < manifest->segment_count ? *at + 1 : 0;
    }
    return NULL;
}

enum err compact_order_clean(struct manifest *manifest, struct seal_order order, uint64_t index,
                             struct seal_clean *ret_taken, uint32_t *ret_count)
{
    struct seal_clean clean;
    uint64_t *inputs = NULL;
    uint32_t input_count = 0, count = 0, at = 0;
    enum err err = compactions_inputs(&manifest->compactions, &inputs, &input_count);

    if (err != ERR_OK)
        return err;
    while (seal_order_clean(&order, &clean)) {
        struct segment_info *info = find_info(manifest, clean.number, &at);

        /* Pass over inputs of a compaction: other replicas may have merged them already. */
        if (info == NULL || compactions_have(inputs, input_count, clean.number) ||
            clean.index <= info->clean_index || clean.index >= index) {
            log_debug("shard=%u skipped an outdated mark: segment %" PRIu64
                      " was marked clean up to log index %" PRIu64 " at log index %" PRIu64,
                      manifest->shard, clean.number, clean.index, index);
            continue;
        }
        info->clean_index = clean.index;
        ret_taken[count++] = clean;
    }
    free(inputs);
    *ret_count = count;
    return ERR_OK;
}

/* ---- Drops --------------------------------------------------------------------------------- */

/* The numbers of dropped segments and compactions, ascending. */
struct dead {
    uint64_t *numbers; /* Owned, large enough for all segments and compactions. */
    uint32_t count;
    /* How many remain in the line-up: in all, before the first dropped one, and before the last. */
    uint32_t kept, kept_before_first, kept_before_last;
};

static enum err find_dead(const struct manifest *manifest, struct seal_order order,
                          const struct seal_rule *rules, struct dead *dead)
{
    uint64_t *empties = malloc(((size_t)order.empties_left + 1) * sizeof *empties);
    const struct segment_info **infos = NULL;
    uint32_t count = 0, empty_count = 0;
    enum err err;

    if (empties == NULL)
        return err_set(ERR_NO_MEMORY, "%u empty segments", order.empties_left);
    while (seal_order_empty(&order, &empties[empty_count]))
        empty_count++;
    compactions_sort(empties, empty_count);
    err = manifest_line_up(manifest, &infos, &count);
    for (uint32_t i = 0; i < count; i++) {
        const struct seal_rule *rule = &rules[infos[i]->database];

        if (rule->gone || infos[i]->bound_ns < rule->cutoff_ns ||
            (empty_count > 0 && compactions_have(empties, empty_count, infos[i]->number))) {
            if (dead->count == 0)
                dead->kept_before_first = dead->kept;
            dead->kept_before_last = dead->kept;
            dead->numbers[dead->count++] = infos[i]->number;
        } else {
            dead->kept++;
        }
    }
    compactions_sort(dead->numbers, dead->count);
    free(infos);
    free(empties);
    return err;
}

/* SLOTS in manifest.h. A drop moves either the records before it or those after it, whichever are
 * fewer. The slots are given up once they would take a third of the file. */
static uint32_t count_slots(uint32_t slots, const struct dead *dead)
{
    if (dead->kept < MANIFEST_SLOTS_FROM)
        return 0;
    slots = max_u32(slots, MANIFEST_SLOTS_MIN);
    if (dead->kept_before_last < dead->kept - dead->kept_before_first)
        slots += dead->count;
    return slots > dead->kept / 2 ? MANIFEST_SLOTS_MIN : slots;
}

/* Drop the inputs of dropped compactions, too. Inputs have lower numbers, so going from high to low
 * also finds inputs of inputs. */
static void drop_compactions(struct compactions *list, struct dead *dead)
{
    for (uint32_t i = list->count; i-- > 0;) {
        struct compaction *compaction = &list->items[i];

        if (!compactions_have(dead->numbers, dead->count, compaction->info.number))
            continue;
        for (uint32_t n = 0; n < compaction->input_count; n++)
            dead->numbers[dead->count++] = compaction->inputs[n];
        if (compaction->input_count > 0)
            compactions_sort(dead->numbers, dead->count);
        compactions_remove(list, compaction->info.number);
    }
}

enum err compact_order_drop(struct manifest *manifest, struct seal_order order,
                            const struct seal_rule *rules, uint64_t **ret_dropped,
                            uint32_t *ret_count)
{
    size_t most = (size_t)manifest->segment_count + manifest->compactions.count;
    struct dead dead = {.numbers = malloc((most + 1) * sizeof *dead.numbers)};
    uint64_t *dropped = malloc((most + 1) * sizeof *dropped);
    uint32_t count = 0;
    enum err err = dead.numbers == NULL || dropped == NULL
                       ? err_set(ERR_NO_MEMORY, "%zu segments", most)
                       : find_dead(manifest, order, rules, &dead);

    if (err != ERR_OK) {
        free(dead.numbers);
        free(dropped);
        return err;
    }
    if (order.extended)
        manifest->slots = count_slots(manifest->slots, &dead);
    drop_compactions(&manifest->compactions, &dead);
    for (uint32_t i = 0; i < manifest->segment_count && dead.count > 0; i++)
        if (compactions_have(dead.numbers, dead.count, manifest->segments[i].number))
            dropped[count++] = manifest->segments[i].number;
    manifest_remove(manifest, dead.numbers, dead.count);
    free(dead.numbers);
    compactions_sort(dropped, count);
    *ret_dropped = dropped;
    *ret_count = count;
    return ERR_OK;
}
