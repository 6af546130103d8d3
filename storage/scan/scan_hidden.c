#include "storage/scan/scan_hidden.h"

#include <stdlib.h>
#include <string.h>

static void add(struct scan_decode *decode, struct scan_run *runs, uint32_t *count, uint32_t slot,
                uint32_t start, uint32_t rows)
{
    const int64_t *times_ns = decode->times_ns + start;

    if (rows == 0)
        return;
    runs[(*count)++] = (struct scan_run){slot, start, rows, times_ns[0], times_ns[rows - 1]};
    decode->kept += rows;
}

/* Cut the deleted times out of each run of a deleted series. Other runs stay whole. */
static enum err cut(struct scan_decode *decode, const struct tombstone *tombstone,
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
        add(decode, runs, &count, run.slot, run.start, first);
        add(decode, runs, &count, run.slot, run.start + after, run.rows - after);
    }
    memcpy(decode->runs, runs, count * sizeof *runs);
    decode->run_count = count;
    return ERR_OK;
}

static const struct tombstone *next(const struct scan_decode *decode, uint32_t *at)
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

bool scan_hidden_some(const struct scan_decode *decode)
{
    uint32_t at = 0;

    return next(decode, &at) != NULL;
}

enum err scan_hidden_cut(struct scan_decode *decode)
{
    const struct snapshot *snapshot = decode->snapshot;
    const struct tombstone *tombstone;
    uint32_t at = 0;

    while ((tombstone = next(decode, &at)) != NULL) {
        struct scan_run *runs = malloc((2 * (size_t)decode->run_count + 1) * sizeof *runs);
        enum err err = runs == NULL ? err_set(ERR_NO_MEMORY, "scan: no memory to leave rows out")
                                    : scan_decode_times(decode);

        if (err == ERR_OK && decode->deleted == NULL)
            err = catalog_deleted_new(snapshot->series, snapshot->tombstones,
                                      snapshot->tombstone_count, &decode->deleted);
        if (err == ERR_OK)
            err = scan_check(decode->limits);
        if (err == ERR_OK)
            err = cut(decode, tombstone, runs);
        free(runs);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}
