#include "loadgen/chart.h"

#include <math.h>

#include "loadgen/html.h"

/* The axis of values; of their logarithms, if the chart says so. */
struct axis {
    double low, step;
    int steps;
};

/* 1, 2 or 5 times a power of ten, of which at most five cover the range. */
static double round_step(double range)
{
    double power = pow(10, floor(log10(range / 5)));

    if (range <= 5 * power)
        return power;
    if (range <= 10 * power)
        return 2 * power;
    return range <= 25 * power ? 5 * power : 10 * power;
}

static struct axis axis_of(const struct chart *chart)
{
    double least = INFINITY, most = 0, low;

    for (uint32_t l = 0; l < chart->line_count; l++) {
        for (uint32_t i = 0; i < chart->count; i++) {
            double value = chart->lines[l].values[i];

            if (value > 0 && isfinite(value)) {
                least = fmin(least, value);
                most = fmax(most, value);
            }
        }
    }
    if (most == 0)
        return (struct axis){0, 1, 1};
    if (!chart->logarithmic)
        return (struct axis){0, round_step(most), (int)ceil(most / round_step(most))};
    low = floor(log10(least));
    return (struct axis){low, 1, (int)(floor(log10(most)) - low) + 1};
}

/* Places are in percent of the plot, from its upper left corner. */
static double x_of(const struct chart *chart, uint32_t at)
{
    return fmin(100, 100 * chart->at_s[at] / chart->seconds);
}

static double y_of(const struct chart *chart, const struct axis *axis, double value)
{
    double above = (chart->logarithmic ? log10(value) : value) - axis->low;

    return 100 - 100 * fmax(0, above) / (axis->step * axis->steps);
}

static void write_points(FILE *out, const struct chart *chart, const struct axis *axis,
                         const double *values)
{
    for (uint32_t i = 0; i < chart->count; i++) {
        bool first = i == 0 || !isfinite(values[i - 1]);

        /* "h0" makes a dot of a point that stands alone. */
        if (isfinite(values[i]))
            fprintf(out, first ? "M%.2f %.2fh0" : "L%.2f %.2f", x_of(chart, i),
                    y_of(chart, axis, values[i]));
    }
}

static void write_lines(FILE *out, const struct chart *chart, const struct axis *axis)
{
    fprintf(
        out,
        "<svg viewBox='0 0 100 100' preserveAspectRatio=none role=img aria-label='%s over time'>",
        chart->title);
    for (int i = 0; i <= axis->steps; i++)
        fprintf(out, "<path class=rule d='M0 %.2fh100'/>", 100.0 * i / axis->steps);
    for (uint32_t l = chart->line_count; l-- > 0;) {
        fprintf(out, "\n<g style='color:var(--%s)'><path d='", chart->lines[l].color);
        write_points(out, chart, axis, chart->lines[l].values);
        if (chart->filled && chart->count > 0) {
            fputs("'/><path class=area d='", out);
            write_points(out, chart, axis, chart->lines[l].values);
            fprintf(out, "V100H%.2fz", x_of(chart, 0));
        }
        fputs("'/></g>", out);
    }
    fputs("</svg>\n", out);
}

static void write_axes(FILE *out, const struct chart *chart, const struct axis *axis)
{
    bool minutes = chart->seconds > 300;
    double range = minutes ? chart->seconds / 60 : chart->seconds, step = round_step(range * 0.8);

    for (int i = 0; i <= axis->steps; i++) {
        double value = axis->low + i * axis->step;

        fprintf(out, "<span class=y style='bottom:%.2f%%'>", 100.0 * i / axis->steps);
        html_number(out, chart->logarithmic ? pow(10, value) : value);
        fputs("</span>", out);
    }
    for (int i = 0; i * step <= range; i++)
        fprintf(out, "<span class=x style='left:%.2f%%'>%g %s</span>", 100 * i * step / range,
                i * step, minutes ? "min" : "s");
    if (chart->warmup_s > 0)
        fprintf(out, "<div class=warm style='width:%.2f%%'>warm-up</div>",
                100 * chart->warmup_s / chart->seconds);
}

void chart_label(FILE *out, const char *color, const char *name)
{
    fprintf(out, "<span><i style='color:var(--%s)'></i>", color);
    html_text(out, name);
    fputs("</span>", out);
}

/* A strip that shows the values of a point while the pointer is over it. */
static void write_strip(FILE *out, const struct chart *chart, uint32_t at)
{
    double x = x_of(chart, at);
    double left = at == 0 ? 0 : (x_of(chart, at - 1) + x) / 2;
    double right = at + 1 == chart->count ? 100 : (x + x_of(chart, at + 1)) / 2;

    fprintf(out, "\n<div class=at style='left:%.2f%%;width:%.2f%%'><div style='%s:100%%'>%.2f s",
            left, right - left, x < 50 ? "left" : "right", chart->at_s[at]);
    for (uint32_t l = 0; l < chart->line_count; l++) {
        fputs("<br>", out);
        chart_label(out, chart->lines[l].color, chart->lines[l].name);
        fputs(" <b>", out);
        html_number(out, chart->lines[l].values[at]);
        fputs("</b>", out);
    }
    fputs("</div></div>", out);
}

void chart_write(FILE *out, const struct chart *chart)
{
    struct axis axis = axis_of(chart);

    fprintf(out, "<section%s><h2>%s <small>%s</small></h2><div class=legend>",
            chart->wide ? " class=wide" : "", chart->title, chart->unit);
    for (uint32_t l = 0; !chart->filled && l < chart->line_count; l++)
        chart_label(out, chart->lines[l].color, chart->lines[l].name);
    fputs("</div>\n<div class=plot>", out);
    write_lines(out, chart, &axis);
    write_axes(out, chart, &axis);
    for (uint32_t i = 0; i < chart->count; i++)
        write_strip(out, chart, i);
    fputs("</div></section>\n", out);
}
