/*
 * scrape_text.h - reads the samples of Prometheus's text format, versions 0.0.4 and 1.0.0.
 *
 *     # TYPE http_seconds histogram
 *     http_seconds_bucket{path="/a",le="1"} 7 1700000000000
 *     {"oven.temp","hall.name"="a"} NaN
 *
 * The result is what Prometheus 3 makes of the text. Labels with empty values are omitted. After
 * the TYPE of a histogram or summary, `le` or `quantile` is rewritten as a float, such as "1.0".
 * Other comments are skipped without being checked.
 *
 * `promtool tsdb dump` and `dump-openmetrics` print a dialect. The metric may be the label
 * __name__, strings have the escapes of Go, and a name may lack the quotes that it needs:
 *
 *     {__name__="oven.temp", "hall.name"="a\tb"} 7 1700000000000
 *     oven.temp{hall.name="a\tb"} 7 1700000000.000
 *
 * Memory   Nothing is allocated. A sample borrows from the text and the parser until the next call.
 * Thread   One at a time.
 */
#ifndef CLIENT_COMMON_FORMATS_SCRAPE_TEXT_H
#define CLIENT_COMMON_FORMATS_SCRAPE_TEXT_H

#include "storage/base/types.h"

struct scrape_sample {
    struct slice name;
    struct tag labels[TAG_COUNT_MAX]; /* In the order of the text. Their names differ. */
    uint32_t label_count;
    bool is_too_large; /* No series can have that many or such long labels, so some are missing. */
    uint64_t bits;     /* The value, a float. It is never a staleness marker. */
    bool has_time;
    int64_t time_ms; /* It is not set in the dialect. */

    /* Only for the dialect. */
    struct slice head;   /* The text of the name and the labels. */
    struct slice time;   /* The text of the timestamp, which is not checked. */
    bool has_name_label; /* The metric is the label __name__. */
    bool is_histogram;   /* The value is a native histogram, so `bits` and `time` are not set. */
};

struct scrape_text {
    const char *at, *end;    /* The rest of the current line. */
    struct slice rest;       /* The lines after it. */
    uint32_t line;           /* Its number, from 1. */
    const char *bound_label; /* The label that the last TYPE makes a float, or "". */
    bool is_dump;            /* The line is in the dialect. */
    size_t used;             /* The bytes of `scratch` that the current sample has taken. */
    char scratch[KEY_SIZE_MAX];
};

/** `body` is borrowed while the parser is in use. */
void scrape_text_init(struct scrape_text *text, struct slice body);

/** Read the next sample. ERR_END; ERR_INVALID, which names the line. */
MUST_CHECK enum err scrape_text_next(struct scrape_text *text, struct scrape_sample *sample);

/** Read one line of the dialect, without its line end. This needs no scrape_text_init(). ERR_END:
 * it is blank or a comment; ERR_INVALID.
 *
 * continues  The previous call has succeeded, its line is still in place, and this one begins with
 *            the same `head` and a blank. The name and the labels are then kept. */
MUST_CHECK enum err scrape_text_read_dumped(struct scrape_text *text, struct slice line,
                                            bool continues, struct scrape_sample *sample);

#endif
