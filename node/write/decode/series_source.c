#include "node/write/decode/series_source.h"

#include "node/write/decode/native_histogram.h"

static void init(struct series_source *source, bool is_otlp)
{
    source->series = (struct remote_write_series){0};
    source->number = source->next_row = 0;
    source->item = SERIES_FLOATS;
    source->steps = source->work = 0;
    source->is_otlp = is_otlp;
    classic_point_init(&source->point, (struct slice){"", 0});
}

void series_source_init_write(struct series_source *source, const struct remote_write *start,
                              const char *ranges)
{
    init(source, false);
    source->write.position = *start;
    source->write.ranges = ranges;
    source->write.histograms = (struct remote_write_series){0};
}

void series_source_init_otlp(struct series_source *source, struct slice message,
                             const char *promote, const char *ranges)
{
    init(source, true);
    otlp_init(&source->otlp, message, promote, ranges);
}

/* ---- Points -------------------------------------------------------------------------------- */

static void next_row(struct series_source *source)
{
    source->series.head = classic_point_head(&source->point, source->next_row++);
    source->series.samples = 1;
}

/* Go to the first row of the point that was just read, with the result `err`. */
static enum err begin_point(struct series_source *source, enum series_item item, enum err err)
{
    source->item = item;
    source->next_row = 0;
    source->series.samples = err != ERR_OK;
    if (err != ERR_OK)
        source->point.row_count = 0;
    else if (source->point.fit == CLASSIC_OUTSIDE)
        classic_point_drop_buckets(&source->point);
    if (source->point.row_count > 0)
        next_row(source);
    return err;
}

uint32_t series_source_skip_point(struct series_source *source)
{
    uint32_t rows = source->point.row_count - source->next_row;

    source->next_row = source->point.row_count;
    if (source->is_otlp)
        otlp_forget_point(&source->otlp);
    return rows;
}

/* ---- Items --------------------------------------------------------------------------------- */

static enum err next_of_otlp(struct series_source *source)
{
    enum otlp_item item;
    enum err err = otlp_next(&source->otlp, &source->point, &item, &source->work);

    if (item == OTLP_NOTHING)
        return err;
    source->number++;
    return begin_point(source, item == OTLP_DATA_POINT ? SERIES_POINT : SERIES_TARGET_INFO, err);
}

static enum err next_histogram(struct series_source *source)
{
    struct remote_write_series *series = &source->write.histograms;
    struct slice message = remote_write_histogram(&source->write.position, series);

    source->work += series->head.size + message.size;
    return begin_point(
        source, SERIES_POINT,
        native_histogram_read(series->head, message, source->write.ranges, &source->point));
}

static enum err next_of_write(struct series_source *source)
{
    struct remote_write_series *series = &source->series;
    enum err err;

    source->number++;
    if (source->write.histograms.histograms > 0)
        return next_histogram(source);
    source->item = SERIES_FLOATS;
    err = remote_write_next(&source->write.position, source->write.head, series);
    if (err == ERR_LIMIT)
        source->work += REMOTE_WRITE_HEAD_MAX;
    if (err != ERR_OK) {
        series->samples += series->histograms;
    } else if (series->histograms > 0) {
        source->write.histograms = *series;
        if (series->samples == 0)
            return next_histogram(source);
    }
    return err;
}

enum err series_source_next(struct series_source *source)
{
    enum err err = ERR_OK;

    source->steps++;
    source->series = (struct remote_write_series){0};
    if (source->next_row < source->point.row_count)
        next_row(source);
    else
        err = source->is_otlp ? next_of_otlp(source) : next_of_write(source);
    source->work += source->series.head.size;
    return err;
}

enum err series_source_sample(struct series_source *source, struct line *line)
{
    if (source->item == SERIES_FLOATS)
        return remote_write_sample(&source->series, line);
    source->series.samples--;
    remote_write_set_value(line, source->point.rows[source->next_row - 1].bits);
    line->time_ns = source->point.time_ns;
    return ERR_OK;
}
