#include "loadgen/tally.h"

void tally_subtract(struct tally *tally, const struct tally *before)
{
    struct histogram *latency = &tally->latency;
    uint64_t count = 0;

    tally->seconds -= before->seconds;
    tally->counts.rows -= before->counts.rows;
    tally->counts.points -= before->counts.points;
    tally->counts.requests -= before->counts.requests;
    tally->counts.errors -= before->counts.errors;
    /* Writers went on while both were taken, so only the buckets tell how many values they hold. */
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        latency->buckets[i] -= before->latency.buckets[i];
        count += latency->buckets[i];
    }
    latency->count = count;
    latency->sum -= before->latency.sum;
    /* The greatest value may be gone: the last bucket that is left says it. */
    latency->max = count == 0 ? 0 : histogram_percentile(latency, 100 - 50 / (double)count);
}
