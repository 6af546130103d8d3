#include "storage/block/row_set.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"

struct run {
    uint32_t series, count;
    int64_t first_ns;
    uint64_t step_ns;
};
static_assert(sizeof(struct run) == ROW_SET_RUN_SIZE, "stored on disk: the size cannot change");

static size_t run_count(struct slice set)
{
    return set.size / sizeof(struct run);
}

static struct run run_at(struct slice set, size_t at)
{
    struct run run;

    memcpy(&run, set.data + at * sizeof run, sizeof run);
    return run;
}

static int64_t last_of(struct run run)
{
    return (int64_t)((uint64_t)run.first_ns + (run.count == 0 ? 1 : run.count - 1) * run.step_ns);
}

/* Add a row to the last run. Returns false if it does not continue that run. */
static bool extend(struct bytes *set, uint32_t series, int64_t time_ns)
{
    uint8_t *at = set->data + set->size - sizeof(struct run);
    struct run run;
    uint64_t step_ns;

    memcpy(&run, at, sizeof run);
    CHECK(series > run.series || (series == run.series && time_ns > last_of(run)));
    step_ns = (uint64_t)time_ns - (uint64_t)last_of(run);
    if (series != run.series || run.count == UINT32_MAX ||
        (run.count > 1 && step_ns != run.step_ns))
        return false;
    run.count++;
    run.step_ns = step_ns;
    memcpy(at, &run, sizeof run);
    return true;
}

bool row_set_add(struct bytes *set, uint32_t series, int64_t time_ns)
{
    if (set->size > 0 && extend(set, series, time_ns))
        return true;
    if (set->size == ROW_SET_SIZE_MAX)
        return false;
    bytes_put(set, &(struct run){series, 1, time_ns, 0}, sizeof(struct run));
    return !set->failed;
}

void row_set_put_run(struct bytes *set, uint32_t series, int64_t first_ns, int64_t last_ns,
                     uint32_t count)
{
    uint64_t width_ns = (uint64_t)last_ns - (uint64_t)first_ns;
    struct run run = {series, count, first_ns, count > 1 ? width_ns / (count - 1) : width_ns};

    CHECK(last_of(run) == last_ns);
    bytes_put(set, &run, sizeof run);
}

bool row_set_has_ranges(struct slice set)
{
    for (size_t i = 0; i < run_count(set); i++) {
        if (run_at(set, i).count == 0)
            return true;
    }
    return false;
}

static bool is_valid_run(struct run run)
{
    uint64_t width_max_ns = (uint64_t)INT64_MAX - (uint64_t)run.first_ns;

    if (run.count == 1)
        return run.step_ns == 0;
    return run.step_ns > 0 && run.step_ns <= width_max_ns / (run.count == 0 ? 1 : run.count - 1);
}

static bool precedes(struct run a, struct run b)
{
    return a.series < b.series || (a.series == b.series && last_of(a) < b.first_ns);
}

bool row_set_is_valid(struct slice set)
{
    if (set.size == 0 || set.size > ROW_SET_SIZE_MAX || set.size % sizeof(struct run) != 0)
        return false;
    for (size_t i = 0; i < run_count(set); i++) {
        struct run run = run_at(set, i);

        if (!is_valid_run(run) || (i > 0 && !precedes(run_at(set, i - 1), run)))
            return false;
    }
    return true;
}

uint32_t row_set_run_of(struct slice set, uint32_t series, int64_t time_ns)
{
    size_t low = 0, high = run_count(set);

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        struct run run = run_at(set, middle);

        if (run.series < series || (run.series == series && run.first_ns <= time_ns))
            low = middle + 1;
        else
            high = middle;
    }
    return (uint32_t)low;
}

/* Find the last run that starts at or before the row. False: there is none. */
static bool find(struct slice set, uint32_t series, int64_t time_ns, struct run *ret_run)
{
    uint32_t position = row_set_run_of(set, series, time_ns);

    if (position > 0)
        *ret_run = run_at(set, position - 1);
    return position > 0;
}

bool row_set_has(struct slice set, uint32_t series, int64_t time_ns)
{
    struct run run;

    return find(set, series, time_ns, &run) && run.series == series && time_ns <= last_of(run) &&
           (run.count <= 1 || ((uint64_t)time_ns - (uint64_t)run.first_ns) % run.step_ns == 0);
}

bool row_set_has_series(struct slice set, uint32_t id_min, uint32_t id_max)
{
    struct run run;

    return find(set, id_max, INT64_MAX, &run) && run.series >= id_min;
}

void row_set_times(struct slice set, int64_t *ret_first_ns, int64_t *ret_last_ns)
{
    int64_t first_ns = INT64_MAX, last_ns = INT64_MIN;

    for (size_t i = 0; i < run_count(set); i++) {
        struct run run = run_at(set, i);

        first_ns = run.first_ns < first_ns ? run.first_ns : first_ns;
        last_ns = last_of(run) > last_ns ? last_of(run) : last_ns;
    }
    *ret_first_ns = first_ns;
    *ret_last_ns = last_ns;
}

static bool begins_series(struct slice set, size_t at)
{
    return at == 0 || run_at(set, at).series != run_at(set, at - 1).series;
}

uint32_t row_set_series_count(struct slice set)
{
    uint32_t count = 0;

    for (size_t i = 0; i < run_count(set); i++)
        count += begins_series(set, i);
    return count;
}

uint32_t row_set_series(struct slice set, uint32_t *ret_ids)
{
    uint32_t count = 0;

    for (size_t i = 0; i < run_count(set); i++) {
        if (begins_series(set, i))
            ret_ids[count++] = run_at(set, i).series;
    }
    return count;
}

static int compare_runs(const void *left, const void *right)
{
    const struct run *a = left, *b = right;

    if (a->series != b->series)
        return a->series < b->series ? -1 : 1;
    return (a->first_ns > b->first_ns) - (a->first_ns < b->first_ns);
}

void row_set_renumber(struct slice set, const uint32_t *ids, struct bytes *out)
{
    uint32_t id = ROW_SET_NONE;

    CHECK(out->size == 0);
    for (size_t i = 0; i < run_count(set); i++) {
        struct run run = run_at(set, i);

        if (begins_series(set, i))
            id = *ids++;
        run.series = id;
        if (id != ROW_SET_NONE)
            bytes_put(out, &run, sizeof run);
    }
    if (out->size > 0)
        qsort(out->data, out->size / sizeof(struct run), sizeof(struct run), compare_runs);
}
