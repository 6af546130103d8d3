/*
 * series_walk.h - reads all series of a source, for the fuzzers of remote write and OTLP.
 */
#ifndef TESTS_FUZZ_SERIES_WALK_H
#define TESTS_FUZZ_SERIES_WALK_H

#include "node/write/decode/series_source.h"
#include "storage/base/check.h"

/** As series_source_next(), but also check that the fast path finds the same, if it applies. */
static inline enum err series_walk_next(struct series_source *source)
{
    static struct line fast, general;
    size_t size = series_source_peek_single(source, &fast);
    struct remote_write_series series;
    const uint8_t *end;

    if (size == 0)
        return series_source_next(source);
    end = source->write.position.rest.at + size;
    CHECK(series_source_next(source) == ERR_OK);
    CHECK(source->write.position.rest.at == end);
    CHECK(source->item == SERIES_FLOATS);
    series = source->series;
    CHECK(slice_equal(series.head, fast.head));
    CHECK(series.samples == 1);
    CHECK(series.histograms + series.exemplars == 0);
    CHECK(remote_write_sample(&series, &general) == ERR_OK);
    CHECK(general.time_ns == fast.time_ns);
    CHECK(general.fields[0].bits == fast.fields[0].bits);
    return ERR_OK;
}

/** Call `check`, unless it is NULL, with the labels of each valid series. */
static inline void series_walk(struct series_source *source, void (*check)(const struct line *line))
{
    static struct line line;
    enum err err;

    while ((err = series_walk_next(source)) != ERR_END) {
        if (err != ERR_OK || source->series.head.size == 0)
            continue;
        CHECK(source->series.head.data[0] == '\n');
        if (remote_write_labels(source->series.head, &line) != ERR_OK) {
            if (source->item != SERIES_FLOATS)
                (void)series_source_skip_point(source);
            continue;
        }
        if (check != NULL)
            check(&line);
        while (source->series.samples > 0)
            (void)!series_source_sample(source, &line);
        CHECK(!source->series.rest.bad);
    }
}

#endif
