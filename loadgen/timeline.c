#include "loadgen/timeline.h"

#include <math.h>

void timeline_mark_second(struct timeline_seconds *timed, double seconds, uint64_t rows)
{
    /* After the generator itself was held up, the marks that it has missed follow each other
     * closely. Their rates would be noise, so they count for the next second. */
    bool is_short = seconds - timed->marked_s < 0.5;

    if (timed->marks++ > 0) {
        double rate = (double)(rows - timed->marked_rows) / (seconds - timed->marked_s);

        if (is_short && timed->marks > 2)
            return;
        if (timed->marks == 2 || rate < timed->slowest_rows_per_s)
            timed->slowest_rows_per_s = rate;
    }
    timed->marked_s = seconds;
    timed->marked_rows = rows;
}

void timeline_init(struct timeline *timeline, double seconds)
{
    timeline->every_s = seconds <= 5 ? 0.1 : 0.25;
}

bool timeline_is_due(const struct timeline *timeline, double seconds)
{
    return floor(seconds / timeline->every_s) > floor(timeline->last.seconds / timeline->every_s);
}

static struct timeline_step join(const struct timeline_step *a, const struct timeline_step *b)
{
    return (struct timeline_step){.end_s = b->end_s,
                                  .seconds = a->seconds + b->seconds,
                                  .rows = a->rows + b->rows,
                                  .errors = a->errors + b->errors,
                                  .p50_ms = fmax(a->p50_ms, b->p50_ms),
                                  .p99_ms = fmax(a->p99_ms, b->p99_ms),
                                  .max_ms = fmax(a->max_ms, b->max_ms)};
}

void timeline_add(struct timeline *timeline, const struct tally *tally)
{
    struct timeline_step *steps = timeline->steps, step;
    struct tally part = *tally;

    timeline_subtract(&part, &timeline->last);
    timeline->last = *tally;
    step = (struct timeline_step){
        tally->seconds, part.seconds, part.counts.rows, part.counts.errors, NAN, NAN, NAN};
    if (histogram_count(&part.latency) > 0) {
        step.p50_ms = tally_ms(&part, 50);
        step.p99_ms = tally_ms(&part, 99);
        step.max_ms = tally_ms(&part, 100);
    }
    /* The rate of a short final step would be mostly noise. */
    if (timeline->count > 0 && step.seconds < timeline->every_s / 2)
        step = join(&steps[--timeline->count], &step);
    steps[timeline->count++] = step;
    if (timeline->count < TIMELINE_STEPS_MAX)
        return;
    timeline->count /= 2;
    timeline->every_s *= 2;
    for (uint64_t i = 0; i < timeline->count; i++)
        steps[i] = join(&steps[2 * i], &steps[2 * i + 1]);
}

void timeline_subtract(struct tally *tally, const struct tally *before)
{
    struct histogram *latency = &tally->latency;
    uint64_t count = 0;

    tally->seconds -= before->seconds;
    tally->counts.rows -= before->counts.rows;
    tally->counts.points -= before->counts.points;
    tally->counts.requests -= before->counts.requests;
    tally->counts.errors -= before->counts.errors;
    /* Writers kept running while both tallies were taken, so only the buckets give a reliable
     * count. */
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        latency->buckets[i] -= before->latency.buckets[i];
        count += latency->buckets[i];
    }
    latency->count = count;
    /* The maximum may have been subtracted, so take it from the highest bucket that is left. */
    latency->max = count == 0 ? 0 : histogram_percentile(latency, 100 - 50 / (double)count);
}
