#include "storage/scan/scan_period.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/segment/segment.h"

/* The newest rows are often in several small segments that await their compaction. */
enum { SEGMENTS_FIRST = 4 };

static void set_sources(struct scan_period *period, struct bytes *sources)
{
    bytes_fini(&period->sources);
    period->sources = *sources;
    *sources = (struct bytes){0};
    period->snapshot.sources = (void *)period->sources.data;
    period->snapshot.source_count =
        (uint32_t)(period->sources.size / sizeof *period->snapshot.sources);
}

void scan_period_init(struct scan_period *period, const struct snapshot *snapshot,
                      const struct query *query, const struct scan_decode *decode,
                      struct bytes *sources)
{
    *period = (struct scan_period){
        .snapshot = *snapshot, .head_size = sources->size, .fields.decode = decode};
    period->snapshot.head = (struct head_view){0};
    set_sources(period, sources);
    if (snapshot->timeline == NULL)
        return;
    CHECK(query != NULL);
    period->cutoff = cutoffs_find(&snapshot->cutoffs, slice_from_text(query->database));
}

void scan_period_fini(struct scan_period *period)
{
    bytes_fini(&period->sources);
    scan_fields_fini(&period->fields);
}

void scan_period_restart(struct scan_period *period)
{
    if (period->fields.is_settled == NULL)
        return;
    scan_fields_fini(&period->fields);
    period->segments = 0;
}

/* ---- Loading ------------------------------------------------------------------------------- */

/* Whether a segment may have needed values of these series. */
static bool is_needed(struct scan_period *period, const struct segment *segment,
                      struct scan_period_ids ids)
{
    return segment_may_have_series(segment, ids.min, ids.max) &&
           segment_info(segment)->last_index >= period->cutoff.erased_index &&
           scan_fields_needs(&period->fields, segment);
}

static enum err load(struct scan_period *period, struct timeline_range times,
                     struct scan_period_ids ids)
{
    const struct scan_decode *decode = period->fields.decode;
    struct bytes sources = {0};
    struct segment *segment;
    uint32_t at = 0;
    enum err err = ERR_OK;

    while (err == ERR_OK &&
           (segment = timeline_next(period->snapshot.timeline, times, &at)) != NULL) {
        if (!is_needed(period, segment, ids))
            continue;
        err = scan_check(decode->limits);
        if (err == ERR_OK)
            err = snapshot_list_groups(segment, decode->match->table, &sources);
    }
    if (period->head_size > 0)
        bytes_put(&sources, period->sources.data + period->sources.size - period->head_size,
                  period->head_size);
    if (err == ERR_OK && sources.failed)
        err = err_set(ERR_NO_MEMORY, "scan: no memory for the sources of a period");
    if (err == ERR_OK) {
        set_sources(period, &sources);
        period->times = times;
        period->ids = ids;
    }
    bytes_fini(&sources);
    return err;
}

enum err scan_period_load(struct scan_period *period, struct timeline_range times)
{
    if (period->snapshot.timeline == NULL)
        return ERR_OK;
    scan_period_restart(period);
    period->segments = SEGMENTS_FIRST;
    return load(period, times, (struct scan_period_ids){0, UINT32_MAX});
}

/* ---- Choosing the next period -------------------------------------------------------------- */

static uint32_t doubled(uint32_t count)
{
    return (uint32_t)min_u64(2 * (uint64_t)count, UINT32_MAX);
}

/* Shrink a range to the times of the segments that are needed. False: none is. */
static bool clip_to_needed(struct scan_period *period, struct scan_period_ids ids,
                           struct timeline_range *times)
{
    struct timeline_range found = {INT64_MAX, INT64_MIN};
    const struct segment *segment;
    uint32_t at = 0;

    while ((segment = timeline_next(period->snapshot.timeline, *times, &at)) != NULL) {
        if (!is_needed(period, segment, ids))
            continue;
        found.from_ns = min_i64(found.from_ns, segment_info(segment)->time_min_ns);
        found.last_ns = max_i64(found.last_ns, segment_info(segment)->time_max_ns);
    }
    times->from_ns = max_i64(times->from_ns, found.from_ns);
    times->last_ns = min_i64(times->last_ns, found.last_ns);
    return found.from_ns <= found.last_ns;
}

/* Remove the segments that are not needed from one end of a range. This examines about as many as
 * it removes, and not the whole range. False: none is needed. */
static bool skip_to_needed(struct scan_period *period, bool newest, struct scan_period_ids ids,
                           struct timeline_range *times)
{
    for (uint32_t count = period->segments;; count = doubled(count)) {
        struct timeline_range edge =
            timeline_edge(period->snapshot.timeline, *times, newest, count);
        struct timeline_range needed = edge;

        if (clip_to_needed(period, ids, &needed)) {
            *times = newest ? (struct timeline_range){times->from_ns, needed.last_ns}
                            : (struct timeline_range){needed.from_ns, times->last_ns};
            return true;
        }
        if (!scan_period_leave(edge, times))
            return false;
    }
}

/* A series or a field that began late is in none of the oldest segments. If the periods doubled on
 * the way to it, the one that reaches it would have years of its rows. So the segments that are
 * known to lack it do not count. */
static struct timeline_range choose(struct scan_period *period, bool newest,
                                    struct scan_period_ids ids, struct timeline_range times)
{
    struct timeline_range rest = times, edge;

    if (!skip_to_needed(period, newest, ids, &rest))
        return times;
    edge = timeline_edge(period->snapshot.timeline, rest, newest, period->segments);
    return newest ? (struct timeline_range){edge.from_ns, times.last_ns}
                  : (struct timeline_range){times.from_ns, edge.last_ns};
}

enum err scan_period_enter(struct scan_period *period, bool newest, struct scan_period_ids ids,
                           struct timeline_range *times)
{
    int64_t end_ns = newest ? times->last_ns : times->from_ns;
    bool is_before = end_ns<period->times.from_ns, is_after = end_ns> period->times.last_ns;
    bool has_series = ids.min >= period->ids.min && ids.max <= period->ids.max;
    enum err err = ERR_OK;

    CHECK(times->from_ns <= times->last_ns);
    if (period->snapshot.timeline == NULL)
        return ERR_OK;
    if (period->segments == 0 || is_before || is_after || !has_series) {
        bool continues = period->segments > 0 && (newest ? is_before : is_after);

        period->segments = continues ? doubled(period->segments) : SEGMENTS_FIRST;
        err = load(period, choose(period, newest, ids, *times), ids);
    }
    times->from_ns = max_i64(times->from_ns, period->times.from_ns);
    times->last_ns = min_i64(times->last_ns, period->times.last_ns);
    return err;
}

bool scan_period_leave(struct timeline_range part, struct timeline_range *times)
{
    if (part.from_ns > times->from_ns)
        times->last_ns = part.from_ns - 1;
    else if (part.last_ns < times->last_ns)
        times->from_ns = part.last_ns + 1;
    else
        return false;
    return true;
}
