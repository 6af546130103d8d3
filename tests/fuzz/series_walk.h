/*
 * series_walk.h - reads all series of a source, for the fuzzers of remote write and OTLP.
 */
#ifndef TESTS_FUZZ_SERIES_WALK_H
#define TESTS_FUZZ_SERIES_WALK_H

#include "node/write/decode/series_source.h"
#include "storage/base/check.h"

/** Call `check`, unless it is NULL, with the labels of each valid series. */
static inline void series_walk(struct series_source *source, void (*check)(const struct line *line))
{
    static struct line line;
    enum err err;

    while ((err = series_source_next(source)) != ERR_END) {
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
