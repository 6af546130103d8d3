/*
 * promtool.h - reads the texts of `promtool tsdb dump` and `dump-openmetrics` as typed rows.
 *
 *     {__name__="up", job="a"} 1 1700000000000      both are the row of remote write:
 *     up{job="a"} 1 1700000000.000                  up,job=a value=1 1700000000000000000
 *
 * promtool prints a staleness marker as NaN, like any other. Prometheus writes a single marker when
 * a series stops, whereas a series that has real NaNs, such as an idle quantile, has runs of them.
 * So a NaN is taken for a marker unless it is the first sample of its series, and
 *
 *   - it follows a number, and no NaN follows it, or
 *   - it follows a real NaN, and the series then pauses for over one and a half of its intervals.
 *     At the end of a series, the pause lasts until the newest sample of the text so far.
 *
 * Memory    Nothing is allocated. A row borrows from the text and the reader until the next call.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_PROMTOOL_H
#define CLIENT_CLI_READ_PROMTOOL_H

#include "client/common/formats/line_protocol.h"
#include "client/common/formats/scrape_text.h"

/** A zeroed struct is at the start of a text. */
struct promtool {
    int64_t unit_ns; /* Set by the caller: the unit of the timestamps, or 0 for that of the text. */
    uint64_t line;   /* The number of the last line, from 1. */
    /* The last row has the table and the tags of the one before, in the same memory. */
    bool continues;

    /* The previous sample. */
    uint64_t head_hash;
    int64_t time_ns;
    uint64_t bits;

    int64_t newest_ns; /* The latest timestamp so far. */
    bool has_head;     /* `sample` is valid, and its line is in this piece of the text. */
    struct scrape_text parser;
    struct scrape_sample sample;
};

/** Whether the first line that is no comment is a sample with a timestamp. */
bool promtool_detect(struct promtool *reader, struct slice text);

/**
 * Take the next sample off the text. If `more` is set, the text continues, and its next piece
 * starts with what is left of `text` after ERR_END. Until then, pass the same `row` unchanged.
 *
 * Errors  ERR_END: there is no further sample yet. ERR_INVALID and ERR_LIMIT reject one line.
 *         ERR_CORRUPT: a line has over LINE_SIZE_MAX bytes, which ends the text.
 */
MUST_CHECK enum err promtool_next(struct promtool *reader, struct slice *text, bool more,
                                  struct line *row);

#endif
