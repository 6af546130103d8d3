#include "loadgen/census.h"

#include <inttypes.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/rand.h"

/* A set of timestamps. */
struct times {
    uint64_t count, digest;
    int64_t last_ns;
};

struct census_series {
    int64_t sent_ns; /* The latest timestamp that was sent. */
    struct times acknowledged;
    struct times read; /* Its count and digest end at the last acknowledged timestamp. */
};

bool census_init(struct census *census, uint32_t series_count)
{
    census->series = calloc(series_count, sizeof *census->series);
    census->count = census->series != NULL ? series_count : 0;
    return census->series != NULL;
}

void census_fini(struct census *census)
{
    free(census->series);
    *census = (struct census){0};
}

static struct census_series *series_at(struct census *census, uint32_t series)
{
    DCHECK(series < census->count);
    return &census->series[series];
}

static void add(struct times *times, int64_t time_ns)
{
    times->count++;
    times->digest += rand_mix((uint64_t)time_ns);
    times->last_ns = time_ns;
}

void census_send(struct census *census, uint32_t series, int64_t time_ns)
{
    struct census_series *entry = series_at(census, series);

    DCHECK(time_ns > entry->sent_ns);
    entry->sent_ns = time_ns;
}

void census_acknowledge(struct census *census, uint32_t series, int64_t time_ns)
{
    add(&series_at(census, series)->acknowledged, time_ns);
}

enum census_finding census_read(struct census *census, uint32_t series, int64_t time_ns,
                                struct run_verdict *verdict)
{
    struct census_series *entry = series_at(census, series);

    if (time_ns > entry->sent_ns)
        return CENSUS_NEVER_SENT;
    if (time_ns <= entry->read.last_ns)
        return CENSUS_DUPLICATE;
    verdict->read++;
    if (time_ns <= entry->acknowledged.last_ns) {
        add(&entry->read, time_ns);
    } else {
        entry->read.last_ns = time_ns;
        verdict->unknown++;
    }
    return CENSUS_EXPECTED;
}

static void count_difference(const struct census_series *entry, uint32_t series,
                             struct run_verdict *verdict)
{
    uint64_t acknowledged = entry->acknowledged.count, read = entry->read.count;

    if (read == acknowledged) { /* At least one row stands in for another. */
        verdict->lost++;
        verdict->invented++;
    } else if (read < acknowledged) {
        verdict->lost += acknowledged - read;
    } else {
        verdict->invented += read - acknowledged;
    }
    if (verdict->first[0] == '\0')
        (void)snprintf(verdict->first, sizeof verdict->first,
                       "%s: the %" PRIu64 " rows of series %u are not the %" PRIu64
                       " that were acknowledged",
                       read > acknowledged ? "unexpected row" : "lost", read, series, acknowledged);
}

void census_conclude(struct census *census, struct run_verdict *verdict)
{
    for (uint32_t series = 0; series < census->count; series++) {
        struct census_series *entry = &census->series[series];

        verdict->acknowledged += entry->acknowledged.count;
        if (entry->read.count != entry->acknowledged.count ||
            entry->read.digest != entry->acknowledged.digest)
            count_difference(entry, series, verdict);
        entry->read = (struct times){0};
    }
}
