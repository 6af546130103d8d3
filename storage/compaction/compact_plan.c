#include "storage/compaction/compact_plan.h"

#include <stdlib.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/compaction/compact_sort.h"

enum {
    UNIT_BYTES = 1024, /* Segments smaller than this are all in the lowest tier. */
    /* The rest of a window is merged only if at most this many old bytes are written again for each
     * new one: those of the largest segment, for those of all others. */
    LAST_GROWS_BY = 16,
    EARLY_GROWS_BY = 2, /* The same for a merge of fewer than `fanout` segments of one tier. */
    SPAN_DAYS = 32,
    /* A segment with at most this many bytes for each day is small. A span thus has at most 1 MiB,
     * so a query for one of its days still reads little. */
    SMALL_BYTES = 32 * 1024,
    FILE_BYTES = 4096, /* What a file costs besides its contents: about a block of the disk. */
    SPANS_PER_RETENTION = 24, /* As for windows: schema_map_window_ns(). */
    SIZE_LIMIT_PART = 64,     /* A size limit evicts whole segments, so they must stay small. */
    EXPIRED_PART = 8,
    /* Removing segments rewrites the manifest, its copy and their spares, at 112 bytes a record. */
    MANIFEST_BYTES_PER_SEGMENT = 4 * 112,
    BATCH_OVERHEADS = 3, /* A batch of spans writes this many times its overhead, if it can. */
};

#define DAY_NS  SEAL_WINDOW_DEFAULT_NS
#define SPAN_NS (SPAN_DAYS * DAY_NS)

/* ---- Runs ---------------------------------------------------------------------------------- */

static bool overlap(const struct compact_segment *a, const struct compact_segment *b)
{
    return a->window_first_ns <= b->window_last_ns && b->window_first_ns <= a->window_last_ns;
}

/* Whether `between` may have rows of the same series and time as one of the inputs. */
static bool is_in_the_way(const struct compact_segment *segments, const uint32_t *at,
                          uint32_t count, const struct compact_segment *between)
{
    if (between->database != segments[at[0]].database)
        return false;
    for (uint32_t i = 0; i < count; i++)
        if (overlap(&segments[at[i]], between))
            return true;
    return false;
}

bool compact_plan_allows(const struct compact_segment *segments, uint32_t count,
                         const struct seal_compaction *compaction, uint32_t *ret_at)
{
    uint32_t place = 0, next = 0;
    uint64_t last_index;

    CHECK(compaction->count >= 1);
    CHECK(compaction->count <= SEAL_INPUTS_MAX);
    for (uint32_t i = 0; i < compaction->count; i++, place++) {
        while (place < count && segments[place].number != compaction->inputs[i])
            place++;
        if (place == count ||
            segments[place].database != segments[i == 0 ? place : ret_at[0]].database)
            return false;
        ret_at[i] = place;
    }
    /* The merged segment gets the highest number, so its place is after all others with the same
     * last index. */
    last_index = segments[ret_at[compaction->count - 1]].last_index;
    for (place = ret_at[0]; place < count && segments[place].last_index <= last_index; place++) {
        if (next < compaction->count && place == ret_at[next])
            next++;
        else if (is_in_the_way(segments, ret_at, compaction->count, &segments[place]))
            return false;
    }
    return true;
}

/* ---- The planner --------------------------------------------------------------------------- */

/* What the planner has found out about a segment. */
struct state {
    bool taken;   /* It is in a chosen compaction. */
    bool blocked; /* TIERS wanted to merge it with the next ones of its window, but could not. */
    bool crowded; /* At least `fanout` windows begin where its own does. */
    /* If it is the earliest in the log of a run for SPANS: 1 more than the run's start in
     * planner.order. Otherwise 0. */
    uint32_t span;
};

struct planner {
    const struct compact_segment *segments;
    uint32_t count;
    const struct compact_rules *rules;
    uint32_t *order;      /* Owned: places of all segments, by database, window and place. */
    struct state *states; /* Owned: by place. */
    uint32_t *places;     /* Owned: space for the places of all segments. */
    int64_t *days;        /* Owned: space for two days of each segment. */
    uint32_t most;
    struct seal_compaction *compactions;
    uint32_t chosen;
    uint64_t bytes[SEAL_COMPACTIONS_MAX + 1]; /* At N: the input of the first N compactions. */
    uint32_t starts[SEAL_COMPACTIONS_MAX];    /* The place of each compaction's first input. */
    uint64_t needed_bytes;                    /* For compact_rules.ret_needed_bytes. */
};

/* Segments in log order that may become one or more segments of at most `bytes_max`. */
struct run {
    const uint32_t *places;
    uint32_t count;
    uint64_t bytes_max;
};

static const struct compact_segment *in_order(const struct planner *planner, uint32_t at)
{
    return &planner->segments[planner->order[at]];
}

static bool is_free(const struct planner *planner, uint32_t place)
{
    return !planner->segments[place].busy && !planner->states[place].taken;
}

static bool is_quiet(const struct planner *planner, uint32_t place)
{
    return planner->segments[place].last_index <= planner->rules->quiet_index;
}

static bool has_capacity(const struct planner *planner)
{
    return planner->chosen < planner->most &&
           (planner->chosen < COMPACT_LARGE_MAX ||
            planner->bytes[planner->chosen] < COMPACT_BATCH_BYTES);
}

/* The length of the segment's window, less one nanosecond. */
static uint64_t width_of(const struct compact_segment *segment)
{
    return (uint64_t)segment->window_last_ns - (uint64_t)segment->window_first_ns;
}

/* The largest result of a merge across the windows of the segment's database. */
static uint64_t bytes_max_across(const struct planner *planner,
                                 const struct compact_segment *segment)
{
    if (segment->retention.bytes == 0)
        return planner->rules->bytes_max;
    return min_u64(planner->rules->bytes_max, segment->retention.bytes / SIZE_LIMIT_PART);
}

static unsigned tier_of(const struct planner *planner, uint32_t place)
{
    uint64_t bytes = planner->segments[place].bytes / UNIT_BYTES;
    unsigned tier = 0;

    for (; bytes >= planner->rules->fanout; bytes /= planner->rules->fanout)
        tier++;
    return tier;
}

static struct run skip(struct run run, uint32_t count)
{
    return (struct run){run.places + count, run.count - count, run.bytes_max};
}

/* The place of the first segment that keeps these from being merged, or UINT32_MAX.
 *
 * This is stricter than RUNS in one case. A segment that is rewritten moves after all others with
 * its last index. If a merged window overlapped one of those, that one could never be rewritten. */
static uint32_t find_obstacle(const struct planner *planner, const uint32_t *places, uint32_t count)
{
    const struct compact_segment *segments = planner->segments;
    struct compact_segment merged = segments[places[count - 1]];
    uint32_t place = places[0], next = 0;

    for (uint32_t i = 0; i < count; i++) {
        merged.window_first_ns =
            min_i64(merged.window_first_ns, segments[places[i]].window_first_ns);
        merged.window_last_ns = max_i64(merged.window_last_ns, segments[places[i]].window_last_ns);
    }
    while (place > 0 && segments[place - 1].last_index == merged.last_index)
        place--;
    for (; place < planner->count && segments[place].last_index <= merged.last_index; place++) {
        const struct compact_segment *other = &segments[place];

        if (next < count && place == places[next])
            next++;
        else if (other->database == merged.database && overlap(other, &merged) &&
                 (other->last_index == merged.last_index ||
                  is_in_the_way(segments, places, count, other)))
            return place;
    }
    return UINT32_MAX;
}

/* How many segments from the start of a run can become one. It is 1 if no two can. */
static uint32_t count_mergeable(const struct planner *planner, struct run run)
{
    const struct compact_segment *start = &planner->segments[run.places[0]];
    uint64_t bytes = start->bytes;
    uint32_t count = 1, obstacle;

    for (; count < run.count && count < SEAL_INPUTS_MAX; count++) {
        const struct compact_segment *next = &planner->segments[run.places[count]];

        bytes += next->bytes;
        if (bytes > run.bytes_max || next->stretch != start->stretch)
            break;
    }
    while (count > 1 && (obstacle = find_obstacle(planner, run.places, count)) != UINT32_MAX) {
        do
            count--;
        while (count > 1 && run.places[count - 1] > obstacle);
    }
    return count;
}

/* Whether a merge rewrites at most `ratio` bytes of its largest input for each byte of the others,
 * which count `file_bytes` more each. */
static bool is_worthwhile(const struct planner *planner, const uint32_t *places, uint32_t count,
                          uint64_t ratio, uint64_t file_bytes)
{
    uint64_t bytes = 0, largest = 0;

    for (uint32_t i = 0; i < count; i++) {
        bytes += planner->segments[places[i]].bytes;
        largest = max_u64(largest, planner->segments[places[i]].bytes);
    }
    return count >= 2 && (bytes - largest + (count - 1) * file_bytes) * ratio >= largest;
}

static void choose(struct planner *planner, const uint32_t *places, uint32_t count)
{
    struct seal_compaction *compaction = &planner->compactions[planner->chosen];
    uint64_t bytes = planner->bytes[planner->chosen];

    CHECK(planner->chosen < planner->most);
    CHECK(count <= SEAL_INPUTS_MAX);
    compaction->count = count;
    planner->starts[planner->chosen] = places[0];
    for (uint32_t i = 0; i < count; i++) {
        compaction->inputs[i] = planner->segments[places[i]].number;
        planner->states[places[i]].taken = true;
        bytes += planner->segments[places[i]].bytes;
    }
    planner->bytes[++planner->chosen] = bytes;
}

/* Whether the allowance covers these bytes. If it does not, the caller of the plan is told. */
static bool can_afford(struct planner *planner, uint64_t bytes)
{
    if (bytes <= planner->rules->convert_bytes)
        return true;
    if (planner->needed_bytes == 0 || bytes < planner->needed_bytes)
        planner->needed_bytes = bytes;
    return false;
}

/* Merge what can be merged of a run, except where one input would be nearly all of the result. */
static void merge_rest(struct planner *planner, struct run run, uint64_t ratio, uint64_t file_bytes)
{
    if (!is_worthwhile(planner, run.places, run.count, ratio, file_bytes))
        return;
    while (run.count >= 2 && has_capacity(planner)) {
        uint32_t count = count_mergeable(planner, run);

        if (is_worthwhile(planner, run.places, count, ratio, file_bytes))
            choose(planner, run.places, count);
        run = skip(run, count);
    }
}

/* ---- Tiers --------------------------------------------------------------------------------- */

static uint32_t count_tier(const struct planner *planner, const uint32_t *places, uint32_t count,
                           unsigned tier)
{
    uint32_t equal = 0;

    for (uint32_t i = 0; i < count; i++)
        equal += tier_of(planner, places[i]) == tier;
    return equal;
}

/* Merge a run of one tier and smaller segments, as long as it has enough of that tier.
 *
 * A run before a larger segment is `closed`: it gets no more members. If those were left alone,
 * each gap of one tier could hold nearly `fanout` gaps of the next lower one. */
static void merge_tier(struct planner *planner, struct run run, unsigned tier, bool closed)
{
    uint32_t equal = count_tier(planner, run.places, run.count, tier);

    if (closed && equal < planner->rules->fanout && run.count >= planner->rules->fanout)
        merge_rest(planner, run, EARLY_GROWS_BY, 0);
    while (equal >= planner->rules->fanout && has_capacity(planner)) {
        uint32_t count = count_mergeable(planner, run);

        if (count_tier(planner, run.places, count, tier) >= planner->rules->fanout ||
            is_worthwhile(planner, run.places, count, EARLY_GROWS_BY, 0)) {
            choose(planner, run.places, count);
        } else {
            planner->states[run.places[0]].blocked = true;
            count = 1;
        }
        equal -= count_tier(planner, run.places, count, tier);
        run = skip(run, count);
    }
}

/* Merge neighbors of the same tier once there are enough, with the smaller segments between them.
 * Begin with the lowest tier. */
static void merge_tiers(struct planner *planner, struct run run)
{
    bool has_larger = run.count >= planner->rules->fanout;

    for (unsigned tier = 0; has_larger; tier++) {
        has_larger = false;
        for (uint32_t first = 0, i = 0; i <= run.count; i++) {
            bool is_larger = i < run.count && tier_of(planner, run.places[i]) > tier;

            if (i < run.count && !is_larger && is_free(planner, run.places[i]))
                continue;
            merge_tier(planner, (struct run){run.places + first, i - first, run.bytes_max}, tier,
                       is_larger);
            has_larger |= is_larger;
            first = i + 1;
        }
    }
}

/* ---- Windows ------------------------------------------------------------------------------- */

static bool is_over(const struct planner *planner, struct run run)
{
    for (uint32_t i = 0; i < run.count; i++)
        if (!is_free(planner, run.places[i]) || !is_quiet(planner, run.places[i]))
            return false;
    return planner->segments[run.places[0]].window_last_ns < planner->rules->now_ns;
}

static bool joins_window(const struct planner *planner, uint32_t first, uint32_t at)
{
    const struct compact_segment *start = in_order(planner, first), *next = in_order(planner, at);

    return next->database == start->database && next->window_first_ns == start->window_first_ns &&
           next->window_last_ns == start->window_last_ns && next->stretch == start->stretch &&
           next->bytes <= planner->rules->bytes_max / 2 && is_free(planner, planner->order[at]);
}

static void plan_windows(struct planner *planner)
{
    for (uint32_t first = 0, count; first < planner->count; first += max_u32(count, 1)) {
        struct run run;

        for (count = 0;
             first + count < planner->count && joins_window(planner, first, first + count);)
            count++;
        if (count < 2)
            continue;
        run = (struct run){planner->order + first, count, planner->rules->bytes_max};
        merge_tiers(planner, run);
        if (is_over(planner, run))
            merge_rest(planner, run, LAST_GROWS_BY, 0);
    }
}

/* ---- Piles --------------------------------------------------------------------------------- */

/* The segments of one database, as a range of planner.order, and days that many of them cover. */
struct pile {
    uint32_t first, end;
    int64_t first_day, last_day;
    uint64_t bytes_max;
};

static int64_t day_of(int64_t time_ns)
{
    return floor_divide(time_ns, DAY_NS);
}

/* Whether the segment adds to the height of a pile: it may be in the way of others, or they in its
 * way. The segments of an undisturbed window are left to TIERS, however many there are. */
static bool is_layer(const struct planner *planner, const struct pile *pile, uint32_t at)
{
    const struct compact_segment *segment = in_order(planner, at);

    return (width_of(segment) >= (uint64_t)DAY_NS || planner->states[planner->order[at]].blocked) &&
           segment->bytes <= pile->bytes_max / 2 && is_free(planner, planner->order[at]);
}

/* Whether a pile may absorb the segment. Queries and retention profit from a large segment with a
 * narrow window, and there are only a few of those for each window. */
static bool is_loose(const struct planner *planner, const struct pile *pile, uint32_t place)
{
    const struct compact_segment *segment = &planner->segments[place];

    return (segment->bytes <= SMALL_BYTES || width_of(segment) >= (uint64_t)SPAN_NS ||
            planner->states[place].crowded) &&
           segment->bytes <= pile->bytes_max / 2 && !segment->corrupt;
}

static void mark_crowded(struct planner *planner, const struct pile *pile)
{
    for (uint32_t first = pile->first, end; first < pile->end; first = end) {
        for (end = first + 1; end < pile->end && in_order(planner, end)->window_first_ns ==
                                                     in_order(planner, first)->window_first_ns;)
            end++;
        for (uint32_t i = first; i < end; i++)
            planner->states[planner->order[i]].crowded = end - first >= planner->rules->fanout;
    }
}

/* Treat the first `count` of planner.places as the segments of one window. */
static void merge_loose(struct planner *planner, const struct pile *pile, uint32_t count)
{
    const uint32_t *places = planner->places;

    qsort(planner->places, count, sizeof *places, array_compare_u32);
    for (uint32_t first = 0, i = 0; i <= count; i++) {
        if (i < count && is_loose(planner, pile, places[i]))
            continue;
        merge_tiers(planner, (struct run){places + first, i - first, pile->bytes_max});
        first = i + 1;
    }
}

/* Take the seals from the pile's first layer to its last, and of those all segments whose windows
 * are linked to the pile's days by overlaps. No other segment can be in the way of these. */
static void merge_pile(struct planner *planner, const struct pile *pile)
{
    uint64_t first_index = UINT64_MAX, last_index = 0;
    int64_t last_ns = INT64_MIN;
    uint32_t count = 0;

    for (uint32_t i = pile->first; i < pile->end; i++) {
        const struct compact_segment *segment = in_order(planner, i);

        if (is_layer(planner, pile, i) && day_of(segment->time_min_ns) <= pile->last_day &&
            day_of(segment->time_max_ns) >= pile->first_day) {
            first_index = min_u64(first_index, segment->last_index);
            last_index = max_u64(last_index, segment->last_index);
        }
    }
    for (uint32_t i = pile->first; i < pile->end; i++) {
        const struct compact_segment *segment = in_order(planner, i);

        if (segment->last_index < first_index || segment->last_index > last_index)
            continue;
        if (count > 0 && segment->window_first_ns > last_ns) {
            if (day_of(last_ns) >= pile->first_day)
                merge_loose(planner, pile, count);
            count = 0;
        }
        if (count == 0 && day_of(segment->window_first_ns) > pile->last_day)
            break;
        planner->places[count++] = planner->order[i];
        last_ns = max_i64(last_ns, segment->window_last_ns);
    }
    if (day_of(last_ns) >= pile->first_day)
        merge_loose(planner, pile, count);
}

/* Find each range of days that `fanout` layers have rows of. */
static void find_piles(struct planner *planner, struct pile pile)
{
    int64_t *firsts = planner->days, *lasts = planner->days + planner->count;
    uint32_t count = 0, fanout = planner->rules->fanout;

    for (uint32_t i = pile.first; i < pile.end; i++) {
        if (!is_layer(planner, &pile, i))
            continue;
        firsts[count] = day_of(in_order(planner, i)->time_min_ns);
        lasts[count++] = day_of(in_order(planner, i)->time_max_ns);
    }
    if (count < fanout)
        return;
    mark_crowded(planner, &pile);
    qsort(firsts, count, sizeof *firsts, array_compare_i64);
    qsort(lasts, count, sizeof *lasts, array_compare_i64);
    for (uint32_t begun = 0, ended = 0; ended < count && has_capacity(planner);) {
        if (begun < count && firsts[begun] <= lasts[ended]) {
            if (++begun - ended == fanout)
                pile.first_day = firsts[begun - 1];
        } else {
            pile.last_day = lasts[ended];
            if (begun - ended++ == fanout)
                merge_pile(planner, &pile);
        }
    }
}

static void plan_piles(struct planner *planner)
{
    for (uint32_t first = 0, end; first < planner->count; first = end) {
        const struct compact_segment *start = in_order(planner, first);

        for (end = first + 1;
             end < planner->count && in_order(planner, end)->database == start->database;)
            end++;
        find_piles(planner, (struct pile){.first = first,
                                          .end = end,
                                          .bytes_max = bytes_max_across(planner, start)});
    }
}

/* ---- Spans --------------------------------------------------------------------------------- */

/* The width of a database's past spans; 0: its windows are not merged. */
static int64_t span_width(const struct compact_retention *retention)
{
    int64_t width_ns = SPAN_NS;

    if (!retention->allows_spans)
        return 0;
    while (retention->age_ns > 0 && width_ns > DAY_NS &&
           (uint64_t)width_ns > retention->age_ns / SPANS_PER_RETENTION)
        width_ns /= 2;
    return width_ns > DAY_NS ? width_ns : 0;
}

static bool is_far_ahead(const struct planner *planner, const struct compact_segment *segment)
{
    uint64_t far_ns =
        segment->retention.age_ns > 0 ? min_u64(segment->retention.age_ns, SPAN_NS) : SPAN_NS;

    return segment->retention.allows_spans && segment->window_first_ns > planner->rules->now_ns &&
           (uint64_t)segment->window_first_ns - (uint64_t)planner->rules->now_ns > far_ns;
}

/* Whether the segment is small, and lies within the span of this width that `start` begins in. */
static bool joins_span(const struct planner *planner, const struct compact_segment *start,
                       int64_t width_ns, uint32_t place)
{
    const struct compact_segment *segment = &planner->segments[place];

    return segment->database == start->database && !segment->corrupt && is_free(planner, place) &&
           floor_divide(segment->window_last_ns, width_ns) ==
               floor_divide(start->window_first_ns, width_ns) &&
           segment->bytes <= (width_of(segment) / DAY_NS + 1) * SMALL_BYTES;
}

/* Collect the small segments from planner.order[first] on, and return how many were passed. One
 * that is not small ends the run. A merged segment that covered its window could otherwise come to
 * lie between it and a later one of that window, and keep the two apart. */
static uint32_t find_span(struct planner *planner, uint32_t first, struct run *ret_run)
{
    const struct compact_segment *start = in_order(planner, first);
    int64_t width_ns = SPAN_NS;
    uint32_t at = first;

    *ret_run = (struct run){planner->places, 0, planner->rules->bytes_max};
    if (!is_far_ahead(planner, start)) {
        width_ns = span_width(&start->retention);
        ret_run->bytes_max = bytes_max_across(planner, start);
        if (width_ns == 0 || floor_divide(start->window_first_ns, width_ns) >=
                                 floor_divide(planner->rules->now_ns, width_ns))
            return 0;
    }
    for (uint64_t bytes = 0; at < planner->count; at++) {
        bytes += in_order(planner, at)->bytes;
        if (bytes > ret_run->bytes_max || !joins_span(planner, start, width_ns, planner->order[at]))
            break;
        if (is_quiet(planner, planner->order[at]))
            planner->places[ret_run->count++] = planner->order[at];
    }
    qsort(planner->places, ret_run->count, sizeof *planner->places, array_compare_u32);
    return at - first;
}

/* Keep the longest batch of the compactions from `first` on that the allowance covers. A batch that
 * leaves some of them out must be worth its overhead. */
static void keep_to_budget(struct planner *planner, uint32_t first)
{
    uint32_t start = planner->count, removed = 0, kept = first;

    for (uint32_t end = first + 1; end <= planner->chosen; end++) {
        uint64_t bytes =
            planner->bytes[end] - planner->bytes[first] + (uint64_t)(end - first) * FILE_BYTES;
        uint64_t overhead;

        start = min_u32(start, planner->starts[end - 1]);
        removed += planner->compactions[end - 1].count - 1;
        overhead = COMPACT_CONVERT_OVERHEAD +
                   (uint64_t)(planner->count - start - removed) * MANIFEST_BYTES_PER_SEGMENT;
        if ((end == planner->chosen || bytes >= BATCH_OVERHEADS * overhead) &&
            can_afford(planner, bytes + overhead))
            kept = end;
    }
    planner->chosen = kept;
}

/* Returns whether any span is due, even if it has to wait. */
static bool plan_spans(struct planner *planner)
{
    uint32_t before = planner->chosen;
    struct run run;

    for (uint32_t first = 0, passed; first < planner->count; first += max_u32(passed, 1)) {
        passed = find_span(planner, first, &run);
        if (run.count >= 2)
            planner->states[run.places[0]].span = first + 1;
    }
    for (uint32_t place = planner->count; place-- > 0 && has_capacity(planner);) {
        if (planner->states[place].span == 0)
            continue;
        (void)find_span(planner, planner->states[place].span - 1, &run);
        merge_rest(planner, run, LAST_GROWS_BY, FILE_BYTES);
    }
    if (planner->chosen == before)
        return false;
    if (planner->rules->has_budget)
        keep_to_budget(planner, before);
    return true;
}

/* ---- Single segments ----------------------------------------------------------------------- */

/* A span that expires day by day is not rewritten, since it is soon dropped as a whole. Neither is
 * a corrupt segment, whose compaction would hold up all later ones until it is repaired. */
static bool has_expired_rows(const struct compact_segment *segment)
{
    uint64_t age_ns = segment->retention.age_ns;

    if (segment->expired_ns == 0 || segment->corrupt ||
        (age_ns > 0 && width_of(segment) >= (uint64_t)DAY_NS &&
         width_of(segment) < (uint64_t)span_width(&segment->retention)))
        return false;
    return segment->expired_ns >
               ((uint64_t)segment->time_max_ns - (uint64_t)segment->time_min_ns) / 2 ||
           (age_ns > 0 && segment->expired_ns > age_ns / EXPIRED_PART);
}

static void rewrite_dead(struct planner *planner)
{
    for (uint32_t i = 0; i < planner->count && has_capacity(planner); i++)
        if ((planner->segments[i].dead || has_expired_rows(&planner->segments[i])) &&
            is_free(planner, i))
            choose(planner, &i, 1);
}

static void convert_outdated(struct planner *planner)
{
    uint64_t spent = 0;

    for (uint32_t i = planner->count; i-- > 0 && has_capacity(planner);) {
        const struct compact_segment *segment = &planner->segments[i];
        uint64_t bytes =
            (segment->converted_bytes > 0 ? segment->converted_bytes : segment->bytes) +
            COMPACT_CONVERT_OVERHEAD;

        if (!segment->outdated || segment->busy || segment->corrupt || !is_quiet(planner, i) ||
            find_obstacle(planner, &i, 1) != UINT32_MAX || !can_afford(planner, spent + bytes))
            continue;
        spent += bytes;
        choose(planner, &i, 1);
    }
}

/* ---- The plan ------------------------------------------------------------------------------ */

static void plan(struct planner *planner)
{
    plan_windows(planner);
    plan_piles(planner);
    rewrite_dead(planner);
    /* Conversions would spend the allowance that waiting spans are saving up. */
    if (!plan_spans(planner) && planner->chosen == 0)
        convert_outdated(planner);
}

enum err compact_plan(const struct compact_segment *segments, uint32_t count,
                      const struct compact_rules *rules, uint32_t most,
                      struct seal_compaction *ret_compactions, uint32_t *ret_count)
{
    struct planner planner = {.segments = segments,
                              .count = count,
                              .rules = rules,
                              .most = most,
                              .compactions = ret_compactions};
    size_t size = (size_t)count + 1;
    enum err err;

    CHECK(rules->fanout >= 2); /* Otherwise tier_of() never ends. */
    CHECK(most <= SEAL_COMPACTIONS_MAX);
    planner.order = malloc(size * sizeof *planner.order);
    planner.states = calloc(size, sizeof *planner.states);
    planner.places = malloc(size * sizeof *planner.places);
    planner.days = malloc(2 * size * sizeof *planner.days);
    if (planner.order == NULL || planner.states == NULL || planner.places == NULL ||
        planner.days == NULL)
        err = err_set(ERR_NO_MEMORY, "a plan for %u segments", count);
    else
        err = compact_sort(segments, count, planner.places, planner.order);
    if (err == ERR_OK) {
        plan(&planner);
        *ret_count = planner.chosen;
        if (rules->ret_needed_bytes != NULL)
            *rules->ret_needed_bytes = planner.needed_bytes;
    }
    free(planner.order);
    free(planner.states);
    free(planner.places);
    free(planner.days);
    return err;
}
