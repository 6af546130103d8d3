#include "storage/scan/scan_hidden.h"

#include <stdlib.h>
#include <string.h>

#include "storage/snapshot/section_mask.h"

static void add_remainder(struct scan_decode *decode, struct scan_run *runs, uint32_t *count,
                          uint32_t slot, uint32_t start, uint32_t rows)
{
    const int64_t *times_ns = decode->times_ns + start;

    if (rows == 0)
        return;
    runs[(*count)++] = (struct scan_run){slot, start, rows, times_ns[0], times_ns[rows - 1]};
    decode->kept += rows;
}

/* Cut the deleted times out of each run of a deleted series. Other runs stay whole. */
static enum err cut_deleted(struct scan_decode *decode, const struct tombstone *tombstone,
                            struct scan_run *runs)
{
    uint32_t count = 0;

    decode->kept = 0;
    for (uint32_t i = 0; i < decode->run_count; i++) {
        struct scan_run run = decode->runs[i];
        const int64_t *times_ns = decode->times_ns + run.start;
        uint32_t id = decode->match->ids[decode->region.lo + run.slot];
        uint32_t first = run.rows, after = run.rows;
        bool has = false;
        enum err err = catalog_deleted_has(decode->deleted, tombstone, id, &has);

        if (err != ERR_OK)
            return err;
        if (has) {
            first = scan_decode_find_time(times_ns, run.rows, tombstone->first_ns);
            if (tombstone->last_ns < INT64_MAX)
                after = scan_decode_find_time(times_ns, run.rows, tombstone->last_ns + 1);
        }
        if (first == after) /* None of its rows is deleted. */
            first = after = run.rows;
        add_remainder(decode, runs, &count, run.slot, run.start, first);
        add_remainder(decode, runs, &count, run.slot, run.start + after, run.rows - after);
    }
    memcpy(decode->runs, runs, count * sizeof *runs);
    decode->run_count = count;
    return ERR_OK;
}

/* Cut the rows that the section's mask hides out of each run. */
static enum err cut_masked(struct scan_decode *decode, const uint8_t *hidden)
{
    struct scan_run *runs = malloc(((size_t)decode->kept + 1) * sizeof *runs);
    uint32_t count = 0;
    enum err err = runs == NULL ? err_set(ERR_NO_MEMORY, "scan: no memory to leave rows out")
                                : scan_decode_times(decode);

    if (err != ERR_OK) {
        free(runs);
        return err;
    }
    decode->kept = 0;
    for (uint32_t i = 0; i < decode->run_count; i++) {
        struct scan_run run = decode->runs[i];

        for (uint32_t row = run.start, start = row, end = row + run.rows; row <= end; row++) {
            if (row < end && !hidden[row])
                continue;
            add_remainder(decode, runs, &count, run.slot, start, row - start);
            start = row + 1;
        }
    }
    memcpy(decode->runs, runs, count * sizeof *runs);
    decode->run_count = count;
    free(runs);
    return ERR_OK;
}

static const struct tombstone *next_tombstone(const struct scan_decode *decode, uint32_t *at)
{
    const struct section *section = &decode->reader.section;
    const struct tombstone *tombstone;

    do {
        tombstone = snapshot_hides(decode->snapshot, decode->source, section->table_key,
                                   section->time_min_ns, section->time_max_ns, at);
    } while (tombstone != NULL && decode->deleted != NULL &&
             catalog_deleted_spares(decode->deleted, tombstone, section->series_min,
                                    section->series_max));
    return tombstone;
}

bool scan_decode_has_hidden(const struct scan_decode *decode)
{
    uint32_t at = 0;

    return next_tombstone(decode, &at) != NULL;
}

static const struct tombstone *next_of_kind(const struct scan_decode *decode, bool partial,
                                            uint32_t *at)
{
    const struct tombstone *tombstone;

    do {
        tombstone = next_tombstone(decode, at);
    } while (tombstone != NULL && tombstone_is_partial(tombstone) != partial);
    return tombstone;
}

static enum err prepare_deleted(struct scan_decode *decode)
{
    const struct snapshot *snapshot = decode->snapshot;
    enum err err = scan_check(decode->limits);

    if (err != ERR_OK || decode->deleted != NULL)
        return err;
    return catalog_deleted_new(snapshot->series, snapshot->tombstones, snapshot->tombstone_count,
                               &decode->deleted);
}

enum err scan_hidden_mask(struct scan_decode *decode)
{
    uint32_t at = 0;
    enum err err;

    if (next_of_kind(decode, true, &at) == NULL)
        return ERR_OK;
    err = prepare_deleted(decode);
    return err != ERR_OK ? err
                         : section_mask_apply(&decode->reader, decode->snapshot->tombstones,
                                              decode->snapshot->tombstone_count, decode->deleted);
}

enum err scan_hidden_cut(struct scan_decode *decode)
{
    const uint8_t *hidden = section_mask_rows(&decode->reader);
    const struct tombstone *tombstone;
    uint32_t at = 0;

    while ((tombstone = next_of_kind(decode, false, &at)) != NULL) {
        struct scan_run *runs = malloc((2 * (size_t)decode->run_count + 1) * sizeof *runs);
        enum err err = runs == NULL ? err_set(ERR_NO_MEMORY, "scan: no memory to leave rows out")
                                    : scan_decode_times(decode);

        if (err == ERR_OK)
            err = prepare_deleted(decode);
        if (err == ERR_OK)
            err = cut_deleted(decode, tombstone, runs);
        free(runs);
        if (err != ERR_OK)
            return err;
    }
    return hidden == NULL ? ERR_OK : cut_masked(decode, hidden);
}
