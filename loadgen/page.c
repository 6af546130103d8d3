/*
 * page.c - a result as one page of HTML (report.h).
 */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "client/millrace.h"
#include "loadgen/capacity.h"
#include "loadgen/html.h"
#include "loadgen/report.h"
#include "loadgen/usage.h"

/* ---- Drawing a chart ------------------------------------------------------------------------- */

/*
 * Lines over time, as a section of a page (html.h).
 *
 * The lines are SVG that stretches with the page. Labels are HTML, so they keep their size.
 */

enum { CHART_POINTS_MAX = 300, CHART_LINES_MAX = ROSTER_NODES_MAX + 1 };

struct chart_line {
    const char *name;                /* Plain text, which is escaped. */
    const char *color;               /* A variable of the style, such as "c0". */
    double values[CHART_POINTS_MAX]; /* They are not negative. NAN leaves a gap. */
};

struct chart {
    const char *title, *unit; /* HTML. */
    bool wide;                /* It takes the page's whole width. */
    bool logarithmic;
    bool filled;              /* Fill the area below its lines, which must have no gaps. */
    double seconds, warmup_s; /* The length of the time axis, above 0, and of its shaded part. */
    uint32_t count, line_count;
    double at_s[CHART_POINTS_MAX]; /* Ascending. */
    struct chart_line lines[CHART_LINES_MAX];
};

/* The value axis. In a logarithmic chart, it holds logarithms. */
struct axis {
    double low, step;
    int steps;
};

/* Choose 1, 2 or 5 times a power of ten, so that at most five steps cover the range. */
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

/* Positions are in percent of the plot, from its upper left corner. */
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

/* A dot of that color, and the name. */
static void chart_label(FILE *out, const char *color, const char *name)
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

static void chart_write(FILE *out, const struct chart *chart)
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

/* ---- The page -------------------------------------------------------------------------------- */

static_assert((int)TIMELINE_STEPS_MAX <= CHART_POINTS_MAX, "a point for each step");
static_assert((int)USAGE_SAMPLES_MAX <= CHART_POINTS_MAX, "a point for each sample");

enum { MIB = 1 << 20 };

static const char *color_of(uint32_t node)
{
    static const char *const colors[] = {"c0", "c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8"};

    return colors[node % (sizeof colors / sizeof *colors)];
}

/* ---- At a glance --------------------------------------------------------------------------- */

static void write_verdict(FILE *out, const struct result *result)
{
    const struct run_verdict *verdict = &result->verdict;

    if (result_has_faults(result))
        fputs("<p class='verdict bad'><b>Failed.</b> ", out);
    else if (result->acknowledged == 0)
        fputs("<p class='verdict bad'><b>Nothing was acknowledged.</b> ", out);
    else if (verdict->done)
        fputs("<p class='verdict good'><b>Verified.</b> ", out);
    else
        fputs("<p class=verdict><b>Not verified.</b> The rows were not read back. ", out);
    if (verdict->done) {
        html_count(out, verdict->acknowledged);
        fputs(" rows acknowledged, ", out);
        html_count(out, verdict->read);
        fprintf(out, " read back: %" PRIu64 " lost, %" PRIu64 " doubled, %" PRIu64 " invented. ",
                verdict->lost, verdict->doubled, verdict->invented);
    }
    if (result->messages.misnumbered > 0)
        fprintf(out, "%" PRIu64 " answers named messages that were not under way. ",
                result->messages.misnumbered);
    if (verdict->surplus > 0)
        fprintf(out, "The shards applied %" PRIu64 " more rows: " REPORT_SURPLUS ". ",
                verdict->surplus);
    if (verdict->done && result->messages.sent_again > 0)
        fprintf(out, "%" PRIu64 " messages were sent again, %" PRIu64 " replaced themselves. ",
                result->messages.sent_again, verdict->replaced);
    if (result->devices.disconnected > 0)
        fprintf(out,
                "%" PRIu64 " devices were disconnected and made %.2f attempts each; %" PRIu64
                " stayed offline. ",
                result->devices.disconnected, result_attempts_per_device(&result->devices),
                result->devices.offline);
    html_text(out, verdict->first);
    fputs("</p>", out);
}

static void write_tile(FILE *out, const char *name, double value, const char *unit)
{
    fprintf(out, "<div><small>%s</small><b>", name);
    html_number(out, value);
    fprintf(out, " <small>%s</small></b></div>", unit);
}

static double latency_ms(const struct result *result, double percent)
{
    return result->tally.counts.rows == 0 ? NAN : tally_ms(&result->tally, percent);
}

static void write_amount(FILE *out, uint64_t count, const char *one, const char *many)
{
    html_count(out, count);
    fprintf(out, "&nbsp;%s &middot; ", count == 1 ? one : many);
}

static void write_load(FILE *out, const struct result *result)
{
    const struct plan *plan = &result->plan;

    fprintf(out, "Workload <b>%s</b>, protocol <b>%s</b> &middot; ",
            plan_workload_name(plan->workload), plan_protocol_name(plan->protocol));
    if (plan->workload != WORKLOAD_REPLAY) {
        write_amount(out, plan->series, "series", "series");
        write_amount(out, plan->fields, "field", "fields");
    }
    if (plan->metrics > 0)
        write_amount(out, plan->metrics, "metric", "metrics");
    write_amount(out, plan->connections, "connection", "connections");
    if (plan_has_messages(plan))
        write_amount(out, plan->in_flight, "in flight", "in flight");
    write_amount(out, plan->batch, "row at a time", "rows at a time");
    fprintf(out, "%.1f&nbsp;s", result->tally.seconds);
}

static void write_header(FILE *out, const struct result *result, const struct search *search)
{
    const struct tally *tally = &result->tally;

    fputs("<header><p class=brand>Millrace load test</p><h1>", out);
    if (search->count == 0) {
        html_number(out, tally_per_s(tally, tally->counts.rows));
        fputs(" rows a second", out);
        if (result->plan.rate != 0) { /* Otherwise the figure reads as the site's capacity. */
            fputs(", at a requested rate of ", out);
            html_number(out, (double)result->plan.rate);
        }
    } else if (search->best > 0) {
        html_number(out, (double)search->best);
        fprintf(out, " rows a second keep a P99 of %g&nbsp;ms", result->plan.p99_ms);
    } else {
        fprintf(out, "No rate kept a P99 of %g&nbsp;ms", result->plan.p99_ms);
    }
    fputs("</h1><p>", out);
    write_load(out, result);
    fputs("</p>", out);
    write_verdict(out, result);
    fputs("</header>\n<div class=tiles>", out);
    write_tile(out, "Acknowledged", tally_per_s(tally, tally->counts.points), "points/s");
    write_tile(out, "Median latency", latency_ms(result, 50), "ms");
    write_tile(out, "P99 latency", latency_ms(result, 99), "ms");
    write_tile(out, "The generator took", round(result->own_share * 1000) / 10, "% of the cores");
    fputs("</div>\n", out);
}

/* ---- Charts -------------------------------------------------------------------------------- */

static void begin_chart(struct chart *chart, const struct result *result, const char *title,
                        const char *unit)
{
    *chart = (struct chart){.title = title,
                            .unit = unit,
                            .seconds = result->whole_s,
                            .warmup_s = result->whole_s - result->tally.seconds};
}

static void add_line(struct chart *chart, const char *name, const char *color)
{
    chart->lines[chart->line_count].name = name;
    chart->lines[chart->line_count++].color = color;
}

static void write_rate(FILE *out, const struct result *result, bool errors)
{
    struct chart chart;

    begin_chart(&chart, result, errors ? "Errors" : "Rate",
                errors ? "a second" : "acknowledged rows a second");
    add_line(&chart, errors ? "errors/s" : "rows/s", errors ? "bad" : "c0");
    chart.wide = !errors;
    chart.filled = true;
    chart.count = result->timeline.count;
    for (uint32_t i = 0; i < chart.count; i++) {
        const struct timeline_step *step = &result->timeline.steps[i];

        chart.at_s[i] = step->end_s - step->seconds / 2;
        chart.lines[0].values[i] = (double)(errors ? step->errors : step->rows) / step->seconds;
    }
    chart_write(out, &chart);
}

static void write_latency(FILE *out, const struct result *result)
{
    struct chart chart;

    begin_chart(&chart, result, "Latency", "ms, logarithmic");
    add_line(&chart, "P50", "c0");
    add_line(&chart, "P99", "c1");
    add_line(&chart, "max", "soft");
    chart.logarithmic = true;
    chart.count = result->timeline.count;
    for (uint32_t i = 0; i < chart.count; i++) {
        const struct timeline_step *step = &result->timeline.steps[i];

        chart.at_s[i] = step->end_s - step->seconds / 2;
        chart.lines[0].values[i] = step->p50_ms;
        chart.lines[1].values[i] = step->p99_ms;
        chart.lines[2].values[i] = step->max_ms;
    }
    chart_write(out, &chart);
}

/* The CPU time that a node used between a sample and the next. It is NAN if the node did not
 * respond, or restarted. */
static double used_s(const struct usage_sample *sample, uint32_t node)
{
    double used = sample[1].cpu_s[node] - sample[0].cpu_s[node];

    return used >= 0 ? used : NAN;
}

static void write_cpu(FILE *out, const struct result *result)
{
    const struct usage *usage = &result->usage;
    struct chart chart;

    begin_chart(&chart, result, "CPU", "% of one core");
    for (uint32_t n = 0; n < usage->node_count; n++)
        add_line(&chart, usage->nodes[n].name, color_of(n));
    add_line(&chart, "generator", "soft");
    chart.wide = usage->node_count == 0;
    for (uint32_t i = 0; i + 1 < usage->count; i++) {
        const struct usage_sample *sample = &usage->samples[i];
        double seconds = sample[1].at_s - sample[0].at_s;

        chart.at_s[chart.count++] = sample->at_s + seconds / 2;
        for (uint32_t n = 0; n < usage->node_count; n++)
            chart.lines[n].values[i] = 100 * used_s(sample, n) / seconds;
        chart.lines[usage->node_count].values[i] =
            100 * (sample[1].own_cpu_s - sample[0].own_cpu_s) / seconds;
    }
    chart_write(out, &chart);
}

static void write_memory(FILE *out, const struct result *result)
{
    const struct usage *usage = &result->usage;
    struct chart chart;

    begin_chart(&chart, result, "Memory", "MiB resident");
    for (uint32_t n = 0; n < usage->node_count; n++)
        add_line(&chart, usage->nodes[n].name, color_of(n));
    for (uint32_t i = 0; i < usage->count; i++) {
        chart.at_s[chart.count++] = usage->samples[i].at_s;
        for (uint32_t n = 0; n < usage->node_count; n++)
            chart.lines[n].values[i] = usage->samples[i].memory_bytes[n] / (double)MIB;
    }
    chart_write(out, &chart);
}

/* ---- Tables -------------------------------------------------------------------------------- */

static void write_cell(FILE *out, double value, const char *unit)
{
    fputs("<td>", out);
    html_number(out, value);
    fprintf(out, " %s", isfinite(value) ? unit : "");
}

static void write_percentiles(FILE *out, const struct result *result)
{
    static const double percents[] = {50, 75, 90, 99, 99.9, 99.99, 100};
    double most = tally_ms(&result->tally, 100);

    fprintf(out, "<section><h2>Percentiles <small>from %s to the answer</small></h2><table>",
            result->plan.rate > 0 ? "the time due" : "the request");
    for (size_t i = 0; i < sizeof percents / sizeof *percents; i++) {
        if (percents[i] < 100)
            fprintf(out, "\n<tr><th>P%g", percents[i]);
        else
            fputs("\n<tr><th>max", out);
        fprintf(out, "<td class=bar><div style='width:%.1f%%'></div>",
                most > 0 ? 100 * tally_ms(&result->tally, percents[i]) / most : 0);
        write_cell(out, latency_ms(result, percents[i]), "ms");
    }
    fputs("</table></section>\n", out);
}

static void write_queries(FILE *out, const struct result_queries *queries)
{
    static const double percents[] = {50, 99, 100};

    fputs("<section class=wide><h2>Queries <small>from the time due to the response</small></h2>"
          "<div class=scroll><table><tr><th>kind<th>count<th>P50<th>P99<th>max",
          out);
    for (uint32_t kind = 0; kind < RESULT_QUERY_KINDS; kind++) {
        const struct histogram *latency = &queries->latency[kind];

        fprintf(out, "\n<tr><td>%s<td>", result_query_name(kind));
        html_count(out, histogram_count(latency));
        for (size_t i = 0; i < sizeof percents / sizeof *percents; i++)
            write_cell(out,
                       histogram_count(latency) == 0
                           ? NAN
                           : (double)histogram_percentile(latency, percents[i]) / 1e6,
                       "ms");
    }
    fputs("</table></div>", out);
    if (queries->errors > 0) {
        fprintf(out, "<p class=bad>%" PRIu64 " failed. The last error: <code>", queries->errors);
        html_text(out, queries->last_error);
        fputs("</code></p>", out);
    }
    fputs("</section>\n", out);
}

static void write_search(FILE *out, const struct search *search)
{
    fputs("<section class=wide><h2>Rates tried <small>rows a second</small></h2><div class=scroll>"
          "<table><tr><th>asked<th>got<th>P99<th>outcome",
          out);
    for (uint32_t i = 0; i < search->count; i++) {
        const struct search_trial *trial = &search->trials[i];
        bool kept = trial->outcome == SEARCH_KEPT;

        fputs(kept ? "\n<tr class=good>" : "\n<tr>", out);
        write_cell(out, trial->rate > 0 ? (double)trial->rate : NAN, "");
        write_cell(out, trial->rows_per_s, "");
        write_cell(out, trial->p99_ms, "ms");
        fprintf(out, kept && trial->rate == search->best ? "<td><b>highest %s</b>" : "<td>%s",
                search_outcome_name(trial->outcome));
    }
    fputs("</table></div></section>\n", out);
}

static void write_nodes(FILE *out, const struct result *result)
{
    const struct usage *usage = &result->usage;
    struct capacity capacity = capacity_of(result);

    fputs("<section class=wide><h2>Nodes</h2><div class=scroll><table>"
          "<tr><th>name<th>peak memory<th>cores used<th>bytes written a day<th>bytes stored in ",
          out);
    html_text(out, result->plan.retention);
    fputs("<th>workers<th>version<th>address", out);
    for (uint32_t n = 0; n < usage->node_count; n++) {
        const struct usage_node *node = &usage->nodes[n];
        const struct capacity_node *needs = &capacity.nodes[n];
        bool has_responded = node->version[0] != '\0';

        fputs("\n<tr><td>", out);
        chart_label(out, color_of(n), node->name);
        write_cell(out, needs->peak_memory_bytes / (double)MIB, "MiB");
        write_cell(out, needs->cores, "");
        write_cell(out, capacity_applies(result) ? needs->written_bytes_per_day : NAN, "");
        write_cell(out, capacity_applies(result) ? needs->disk_bytes : NAN, "");
        write_cell(out, has_responded ? (double)node->workers : NAN, "");
        fputs("<td>", out);
        html_text(out, has_responded ? node->version : "no answer");
        fputs("<td>", out);
        html_text(out, node->address);
    }
    fputs("</table></div><p>Bytes a value: ", out);
    html_number(out, capacity.value_bytes);
    fprintf(out, ", %s.</p></section>\n", capacity_source(&capacity));
}

static void write_errors(FILE *out, const struct result *result)
{
    if (result->timeline.last.counts.errors == 0) {
        fputs("<section class=wide><h2>Errors</h2><p>None.</p></section>\n", out);
        return;
    }
    write_rate(out, result, true);
    fputs("<section><h2>Errors <small>by kind</small></h2><table>", out);
    for (int c = 0; c < RUN_CODES; c++) {
        if (result->errors[c] == 0)
            continue;
        fprintf(out, "<tr><td class=bad>%s<td>", millrace_code_name((enum millrace_code)c));
        html_count(out, result->errors[c]);
    }
    fputs("</table>", out);
    if (result_failed(result) > 0)
        fprintf(out, "<p class=bad>%" PRIu64 " rows failed, after waiting for up to %.0f ms.</p>",
                result_failed(result), (double)result->failed_wait_ns / 1e6);
    fputs("<p>The last one: <code>", out);
    html_text(out, result->last_error);
    fputs("</code></p></section>\n", out);
}

static void write_setting(FILE *out, const struct result *result, int argc, char **argv)
{
    time_t began = (time_t)(result->began_ns / 1000000000);
    char text[512], *command = NULL;
    size_t size = 0;
    FILE *memory = open_memstream(&command, &size);
    struct tm parts = {0};

    fputs("<section class=wide><h2>This run</h2><dl><dt>Command<dd><code>", out);
    if (memory != NULL) {
        plan_print_command(memory, argc, argv);
        if (fclose(memory) == 0 && command != NULL)
            html_text(out, command);
        free(command);
    }
    fputs("</code>\n<dt>Machine<dd>", out);
    usage_describe(text, sizeof text);
    html_text(out, text);
    (void)gmtime_r(&began, &parts);
    (void)strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", &parts);
    fprintf(out, "\n<dt>Began<dd>%s, at a load average of %.1f\n", text, result->load);
    fputs("<dt>Generator<dd>millrace-loadgen " MILLRACE_VERSION_TEXT "</dl></section>\n", out);
}

bool page_write(const struct result *result, const struct search *search, int argc, char **argv)
{
    FILE *out = fopen(result->plan.html, "we");
    bool good = out != NULL;

    if (good) {
        html_begin(out, "Millrace load test");
        write_header(out, result, search);
        write_rate(out, result, false);
        write_latency(out, result);
        write_percentiles(out, result);
        write_cpu(out, result);
        if (result->usage.node_count > 0)
            write_memory(out, result);
        if (result->plan.queries > 0)
            write_queries(out, &result->queries);
        if (search->count > 0)
            write_search(out, search);
        write_errors(out, result);
        write_setting(out, result, argc, argv);
        if (result->usage.node_count > 0)
            write_nodes(out, result);
        html_end(out);
        good = !ferror(out);
        good = fclose(out) == 0 && good;
    }
    if (!good)
        fprintf(stderr, "millrace-loadgen: --html %s: %s\n", result->plan.html, strerror(errno));
    return good;
}
