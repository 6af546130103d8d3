/*
 * chart.h - lines over time, as a section of a page (html.h).
 *
 * The lines are SVG that stretches with the page. Labels are HTML, so they keep their size.
 *
 * Thread   Any.
 */
#ifndef LOADGEN_CHART_H
#define LOADGEN_CHART_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum { CHART_POINTS_MAX = 300, CHART_LINES_MAX = 10 };

struct chart_line {
    const char *name;                /* Any text. */
    const char *color;               /* A variable of the style, such as "c0". */
    double values[CHART_POINTS_MAX]; /* Not negative; NAN leaves a gap. */
};

struct chart {
    const char *title, *unit; /* HTML. */
    bool wide;                /* It takes the page's whole width. */
    bool logarithmic;
    bool filled;              /* The area below its lines, which have no gaps. */
    double seconds, warmup_s; /* The whole axis, above 0, and the part that is shaded. */
    uint32_t count, line_count;
    double at_s[CHART_POINTS_MAX]; /* Ascending. */
    struct chart_line lines[CHART_LINES_MAX];
};

void chart_write(FILE *out, const struct chart *chart);
/** A dot of that color, and the name. */
void chart_label(FILE *out, const char *color, const char *name);

#endif
