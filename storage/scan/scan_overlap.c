#include "storage/scan/scan_overlap.h"

#include <stdlib.h>

#include "storage/base/check.h"

enum { RUNS_FIRST = 1024 };
enum { HEAD_COST = 8 }; /* A row of the head takes about as long to read as so many sealed ones. */

/* ---- Sources that are alone ---------------------------------------------------------------- */

/* The times of a head block or a segment in the region. Its sources are `first` to end - 1. */
struct span {
    int64_t from_ns, last_ns;
    uint32_t first, end;
};

static int compare_spans(const void *a, const void *b)
{
    const struct span *left = a, *right = b;

    return (left->from_ns > right->from_ns) - (left->from_ns < right->from_ns);
}

static uint32_t find_spans(const struct scan_decode *decode, const struct scan_region *region,
                           struct span *spans)
{
    const struct snapshot *snapshot = decode->snapshot;
    uint32_t count = 0;

    for (uint32_t i = 0; i < snapshot->source_count; i++) {
        const struct snapshot_source *source = &snapshot->sources[i];
        struct span span = {source->time_min_ns, source->time_max_ns, i, i + 1};
        struct span *before = count > 0 ? &spans[count - 1] : NULL;

        if (!scan_decode_overlaps(decode, region, source))
            continue;
        span.from_ns = span.from_ns > region->from_ns ? span.from_ns : region->from_ns;
        span.last_ns = span.last_ns < region->last_ns ? span.last_ns : region->last_ns;
        if (before == NULL || source->segment == NULL ||
            snapshot->sources[before->first].segment != source->segment) {
            spans[count++] = span;
            continue;
        }
        before->from_ns = span.from_ns < before->from_ns ? span.from_ns : before->from_ns;
        before->last_ns = span.last_ns > before->last_ns ? span.last_ns : before->last_ns;
        before->end = span.end;
    }
    return count;
}

/* Find the segments that share no time with any other source. The spans are sorted by their start,
 * so a span is alone if all earlier ones end before it and the next one begins after it. A head
 * block is never alone: it may have the same row twice. */
static enum err find_alone(struct scan_overlap *overlap, const struct scan_decode *decode,
                           const struct scan_region *region)
{
    size_t sources = decode->snapshot->source_count;
    struct span *spans = malloc((sources + 1) * sizeof *spans);
    uint32_t count;
    int64_t latest_ns = INT64_MIN;

    overlap->alone = calloc(sources + 1, sizeof *overlap->alone);
    overlap->unshared = calloc(sources + 1, sizeof *overlap->unshared);
    if (spans == NULL || overlap->alone == NULL || overlap->unshared == NULL) {
        free(spans);
        return err_set(ERR_NO_MEMORY, "scan: no memory for the times of %zu sources", sources);
    }
    count = find_spans(decode, region, spans);
    qsort(spans, count, sizeof *spans, compare_spans);
    for (uint32_t i = 0; i < count; i++) {
        const struct span *span = &spans[i];
        bool alone = decode->snapshot->sources[span->first].segment != NULL &&
                     (i == 0 || latest_ns < span->from_ns) &&
                     (i + 1 == count || spans[i + 1].from_ns > span->last_ns);

        for (uint32_t at = span->first; at < span->end; at++) {
            overlap->alone[at] = alone;
            overlap->unshared[at] =
                (struct scan_span){latest_ns, i + 1 < count ? spans[i + 1].from_ns : INT64_MAX};
        }
        latest_ns = span->last_ns > latest_ns ? span->last_ns : latest_ns;
    }
    free(spans);
    return ERR_OK;
}

/* ---- Series out of order ------------------------------------------------------------------- */

bool scan_overlap_is_possible(const struct scan_overlap *overlap, const struct scan_decode *decode)
{
    const struct section *section = &decode->reader.section;
    size_t at = (size_t)(decode->source - decode->snapshot->sources);

    return !overlap->alone[at] && (decode->source->segment == NULL ||
                                   section->time_min_ns <= overlap->unshared[at].from_ns ||
                                   section->time_max_ns >= overlap->unshared[at].last_ns);
}

void scan_overlap_note(struct scan_overlap *overlap, const struct scan_decode *decode)
{
    for (uint32_t i = 0; i < decode->run_count; i++) {
        const struct scan_run *run = &decode->runs[i];

        if (overlap->seen[run->slot] && run->first_ns <= overlap->latest_ns[run->slot] &&
            !overlap->overlaps[run->slot]) {
            overlap->overlaps[run->slot] = true;
            overlap->count++;
        }
        overlap->seen[run->slot] = true;
        overlap->latest_ns[run->slot] = run->last_ns;
    }
}

/* Called by scan_decode_region(). */
static enum err look_at_order(void *arg, struct scan_decode *decode)
{
    enum err err;

    if (!scan_overlap_is_possible(arg, decode))
        return ERR_OK;
    err = scan_decode_runs(decode);
    if (err == ERR_OK)
        scan_overlap_note(arg, decode);
    return err;
}

/* ---- Runs that share time ------------------------------------------------------------------- */

struct scan_overlap_run {
    int64_t first_ns, last_ns;
    uint32_t slot;
};

/* Remember a run. If there are more than the budget allows, forget all of them. */
static void note_run(struct scan_overlap *overlap, const struct scan_run *run)
{
    if (overlap->run_count == overlap->run_capacity) {
        size_t capacity = overlap->run_capacity == 0 ? RUNS_FIRST : 2 * overlap->run_capacity;
        struct scan_overlap_run *runs = NULL;

        capacity = capacity < overlap->run_max ? capacity : overlap->run_max;
        if (capacity > overlap->run_count)
            runs = realloc(overlap->runs, capacity * sizeof *runs);
        if (runs == NULL) {
            free(overlap->runs);
            overlap->runs = NULL;
            overlap->run_count = overlap->run_capacity = overlap->run_max = 0;
            return;
        }
        overlap->runs = runs;
        overlap->run_capacity = capacity;
    }
    overlap->runs[overlap->run_count++] =
        (struct scan_overlap_run){run->first_ns, run->last_ns, run->slot};
}

/* Remember the runs of a section. Called by scan_decode_region(). */
static enum err note_runs(void *arg, struct scan_decode *decode)
{
    struct scan_overlap *overlap = arg;
    enum err err = scan_decode_runs(decode);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < decode->run_count && overlap->run_max > 0; i++)
        note_run(overlap, &decode->runs[i]);
    return ERR_OK;
}

static int compare_runs(const void *a, const void *b)
{
    const struct scan_overlap_run *left = a, *right = b;

    if (left->slot != right->slot)
        return left->slot < right->slot ? -1 : 1;
    return (left->first_ns > right->first_ns) - (left->first_ns < right->first_ns);
}

/* Replace the runs by the times that each shares with earlier ones of its series. */
static void keep_shared(struct scan_overlap *overlap)
{
    struct scan_overlap_run *runs = overlap->runs;
    int64_t latest_ns = INT64_MIN; /* The latest time in the earlier runs of this series. */
    uint32_t slot = UINT32_MAX;
    size_t shared = 0;

    qsort(runs, overlap->run_count, sizeof *runs, compare_runs);
    for (size_t i = 0; i < overlap->run_count; i++) {
        const struct scan_overlap_run run = runs[i];

        if (run.slot == slot && run.first_ns <= latest_ns) {
            runs[shared] = run;
            if (latest_ns < run.last_ns)
                runs[shared].last_ns = latest_ns;
            shared++;
        }
        if (run.slot != slot || run.last_ns > latest_ns)
            latest_ns = run.last_ns;
        slot = run.slot;
    }
    overlap->run_count = shared;
}

/* Add a span that starts no earlier than those already there. */
static void add_span(struct scan_overlap *overlap, int64_t from_ns, int64_t last_ns)
{
    struct scan_span *spans = overlap->spans;
    uint32_t count = overlap->span_count;

    CHECK(from_ns <= last_ns);
    CHECK(count == 0 || from_ns >= spans[count - 1].from_ns);
    if (count > 0 && from_ns <= spans[count - 1].last_ns) {
        if (last_ns > spans[count - 1].last_ns)
            spans[count - 1].last_ns = last_ns;
        return;
    }
    if (count == SCAN_SPANS_MAX) { /* Join neighbours two by two. */
        count /= 2;
        for (uint32_t i = 0; i < count; i++)
            spans[i] = (struct scan_span){spans[2 * i].from_ns, spans[2 * i + 1].last_ns};
    }
    spans[count] = (struct scan_span){from_ns, last_ns};
    overlap->span_count = count + 1;
}

static int compare_first(const void *a, const void *b)
{
    const struct scan_overlap_run *left = a, *right = b;

    return (left->first_ns > right->first_ns) - (left->first_ns < right->first_ns);
}

/* All runs of the series that are out of order are known. Find out which of them overlap, and
 * when. */
static void compare_all(struct scan_overlap *overlap, size_t slots)
{
    keep_shared(overlap);
    for (size_t slot = 0; slot < slots; slot++)
        overlap->overlaps[slot] = false;
    overlap->count = 0;
    for (size_t i = 0; i < overlap->run_count; i++) {
        bool *overlaps = &overlap->overlaps[overlap->runs[i].slot];

        overlap->count += !*overlaps;
        *overlaps = true;
    }
    qsort(overlap->runs, overlap->run_count, sizeof *overlap->runs, compare_first);
    for (size_t i = 0; i < overlap->run_count; i++)
        add_span(overlap, overlap->runs[i].first_ns, overlap->runs[i].last_ns);
}

/* Series were found out of order: read their runs, and compare them. */
static enum err find_shared(struct scan_overlap *overlap, struct scan_decode *decode,
                            const struct scan_region *whole, uint64_t budget)
{
    struct scan_region region = *whole;
    enum err err;

    /* qsort() may take as much again. */
    overlap->run_max = (size_t)(budget / (2 * sizeof *overlap->runs));
    region.only = overlap->overlaps;
    region.want = true;
    err = scan_decode_region(decode, &region, note_runs, overlap);
    if (err == ERR_OK && overlap->runs != NULL)
        compare_all(overlap, whole->hi - whole->lo);
    else if (err == ERR_OK)
        add_span(overlap, whole->from_ns, whole->last_ns);
    free(overlap->runs);
    overlap->runs = NULL;
    return err;
}

/* -------------------------------------------------------------------------------------------- */

enum err scan_overlap_init(struct scan_overlap *overlap, const struct scan_decode *decode,
                           const struct scan_region *region)
{
    size_t slots = region->hi - region->lo;

    *overlap = (struct scan_overlap){0};
    overlap->latest_ns = malloc(slots * sizeof *overlap->latest_ns);
    overlap->seen = calloc(slots, sizeof *overlap->seen);
    overlap->overlaps = calloc(slots, sizeof *overlap->overlaps);
    if (overlap->latest_ns == NULL || overlap->seen == NULL || overlap->overlaps == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for the times of %zu series", slots);
    return find_alone(overlap, decode, region);
}

static enum err find(struct scan_overlap *overlap, struct scan_decode *decode,
                     const struct scan_region *whole, uint64_t budget, bool with_head)
{
    uint64_t slot_bytes = (uint64_t)(whole->hi - whole->lo) * SCAN_OVERLAP_SLOT_BYTES;
    struct scan_region region = *whole;
    enum err err;

    if (slot_bytes > budget) {
        *overlap = (struct scan_overlap){.full = true};
        return ERR_OK;
    }
    err = scan_overlap_init(overlap, decode, whole);
    for (uint32_t i = 0; i < decode->snapshot->source_count && !with_head && err == ERR_OK; i++)
        overlap->alone[i] |= decode->snapshot->sources[i].segment == NULL;
    region.pass = overlap->alone;
    if (err == ERR_OK)
        err = scan_decode_region(decode, &region, look_at_order, overlap);
    return err == ERR_OK && overlap->count > 0 && with_head
               ? find_shared(overlap, decode, &region, budget - slot_bytes)
               : err;
}

enum err scan_overlap_find(struct scan_overlap *overlap, struct scan_decode *decode,
                           const struct scan_region *region, uint64_t budget)
{
    return find(overlap, decode, region, budget, true);
}

bool scan_overlap_has_segments(const struct scan_decode *decode, const struct scan_region *region)
{
    const struct snapshot_source *before = NULL;

    for (uint32_t i = 0; i < decode->snapshot->source_count; i++) {
        const struct snapshot_source *source = &decode->snapshot->sources[i];

        if (source->segment == NULL || !scan_decode_overlaps(decode, region, source))
            continue;
        if (before != NULL && before->segment != source->segment &&
            before->time_max_ns >= source->time_min_ns &&
            before->time_min_ns <= source->time_max_ns)
            return true;
        before = source;
    }
    return false;
}

bool scan_overlap_is_costly(const struct scan_decode *decode, const struct scan_region *region)
{
    uint64_t rows = 0, in_head = 0;

    for (uint32_t i = 0; i < decode->snapshot->source_count; i++) {
        const struct snapshot_source *source = &decode->snapshot->sources[i];

        if (scan_decode_overlaps(decode, region, source)) {
            rows += source->rows;
            in_head += source->segment == NULL ? source->rows : 0;
        }
    }
    return in_head > rows / HEAD_COST;
}

enum err scan_overlap_begin(struct scan_overlap *overlap, struct scan_decode *decode,
                            const struct scan_region *region, uint64_t budget)
{
    return find(overlap, decode, region, budget, false);
}

void scan_overlap_fini(struct scan_overlap *overlap)
{
    free(overlap->latest_ns);
    free(overlap->seen);
    free(overlap->overlaps);
    free(overlap->alone);
    free(overlap->unshared);
    *overlap = (struct scan_overlap){0};
}
