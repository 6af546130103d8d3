#include "client/uplink/target/http/target_http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/formats/line_write.h"
#include "client/uplink/target/http/http_batch.h"
#include "client/uplink/target/target_page.h"
#include "storage/query/columns_cells.h"
#include "storage/text/quote.h"

enum { VALUES_MAX = 64 * 1024 }; /* The most values in a page. */

struct http {
    struct target target; /* Must be first, so that a pointer to it can be cast to this struct. */
    struct pace pace;
    struct http_post *post; /* Owned. */
    struct http_batch batch;
    struct bytes head;                /* The table and tags of the series that is being written. */
    struct columns_cells cells;       /* The values of the page. */
    struct bytes labels[COLUMNS_MAX]; /* The escaped names of its fields. */
};

static struct http *http_of(struct target *target)
{
    return (struct http *)target;
}

/* ---- Lines --------------------------------------------------------------------------------- */

/* The values of a row are written in up to three lines, one for each of these groups, which are bit
 * flags. InfluxDB 1.x rejects a whole line for one unsigned value above INT64_MAX. It also drops a
 * field named "time" without an error, unless the line has no other field. */
enum group { GROUP_USUAL = 1, GROUP_HUGE = 2, GROUP_TIME = 4 };

static bool is_huge(const struct column *column, uint32_t row)
{
    return column->type == FIELD_UINT && column->values[row] > INT64_MAX;
}

static enum group group_of(const struct column *column, uint32_t row)
{
    if (is_huge(column, row))
        return GROUP_HUGE;
    return strcmp(column->name, "time") == 0 ? GROUP_TIME : GROUP_USUAL;
}

static void skip_value(struct target_page_reader *reader, const struct column *column, uint32_t row)
{
    char why[ERR_DETAIL_MAX] = "";

    if (reader->skipped[TARGET_UNWRITABLE].values == 0)
        (void)snprintf(why, sizeof why,
                       "the server's line protocol cannot express the name or a value of field "
                       "\"%s\", such as NaN, infinity or a newline",
                       quote(slice_from_text(column->name)).text);
    target_page_skip(reader, TARGET_UNWRITABLE, row, column->type, column->values[row], why);
}

static bool put_field(struct http *http, const struct column *column, struct bytes *label,
                      uint32_t row, bool first)
{
    bool fits = column->type == FIELD_UINT && !is_huge(column, row);

    return line_write_field_as(http->batch.dialect, first, slice_from_text(column->name), label,
                               fits ? FIELD_INT : column->type, column->values[row],
                               column->type == FIELD_STRING ? columns_text(column, row)
                                                            : (struct slice){"", 0},
                               &http->batch.text);
}

/* Write the line for one group of a row's values, and add all groups that the row has to
 * *groups. */
static enum err put_line(struct http *http, struct target_page_reader *reader, uint32_t row,
                         enum group group, unsigned *groups)
{
    struct http_batch *batch = &http->batch;
    size_t before = batch->text.size;
    const uint32_t *starts = http->cells.starts + (row - reader->page->first);
    uint32_t values = 0;

    bytes_put(&batch->text, http->head.data, http->head.size);
    for (uint32_t i = starts[0]; i < starts[1]; i++) {
        const struct column *column = reader->fields[http->cells.places[i]];
        struct bytes *label = &http->labels[http->cells.places[i]];
        enum err err;

        if (!target_page_is_value(column->type, column->values[row]))
            continue;
        *groups |= (unsigned)group_of(column, row);
        if (group_of(column, row) != group)
            continue;
        if (put_field(http, column, label, row, values == 0)) {
            values++;
            continue;
        }
        err = http_batch_find_dialect(batch);
        if (err != ERR_OK)
            return err;
        if (put_field(http, column, label, row, values == 0))
            values++;
        else
            skip_value(reader, column, row);
    }
    if (values > 0)
        return http_batch_end_line(batch, reader->page->table, (int64_t)reader->times[row], values,
                                   group == GROUP_HUGE);
    batch->text.size = before;
    return ERR_OK;
}

/* Encode the table and tags of a series. *ret_why is set to the reason why it cannot be written, or
 * to ERR_OK. */
static enum err put_head(struct http *http, const struct target_page_reader *reader, uint32_t row,
                         struct err_note *ret_why)
{
    struct slice table = reader->page->table;
    struct tag tags[TAG_COUNT_MAX];
    size_t count = 0;
    enum err err = ERR_OK;

    bytes_clear(&http->head);
    err_save(ret_why, target_page_tags(reader, row, tags, &count));
    if (ret_why->code == ERR_OK &&
        !line_write_head_as(http->batch.dialect, table, tags, count, &http->head)) {
        err = http_batch_find_dialect(&http->batch);
        if (err == ERR_OK &&
            !line_write_head_as(http->batch.dialect, table, tags, count, &http->head))
            err_save(ret_why, err_set(ERR_INVALID,
                                      "the server's line protocol cannot express the table or a "
                                      "tag: it has a control character, a final or ambiguous "
                                      "backslash, or a leading #"));
    }
    return http->head.failed ? err_set(ERR_NO_MEMORY, "lines for the center") : err;
}

static enum err put_rows(struct http *http, struct target_page_reader *reader)
{
    const struct target_page *page = reader->page;
    struct err_note head = {.code = ERR_OK};
    enum err err = ERR_OK;

    if (!columns_cells_list(&http->cells, reader->fields, reader->field_count, page->first,
                            page->count))
        return err_set(ERR_NO_MEMORY, "lines for the center");
    for (uint32_t i = 0; i < reader->field_count; i++)
        bytes_clear(&http->labels[i]);
    for (uint32_t row = page->first; row < page->first + page->count && err == ERR_OK; row++) {
        unsigned groups = GROUP_USUAL;

        if (target_page_begins_series(reader, row))
            err = put_head(http, reader, row, &head);
        if (err != ERR_OK)
            return err;
        if (head.code != ERR_OK) {
            target_page_skip_row(reader,
                                 head.code == ERR_LIMIT ? TARGET_TOO_LARGE : TARGET_UNWRITABLE, row,
                                 head.detail);
            continue;
        }
        for (unsigned group = GROUP_USUAL; group <= groups && err == ERR_OK; group *= 2) {
            if ((groups & group) != 0)
                err = put_line(http, reader, row, (enum group)group, &groups);
        }
    }
    return err;
}

/* ---- The target ---------------------------------------------------------------------------- */

static enum err http_connect(struct target *target)
{
    pace_restart(&http_of(target)->pace);
    return http_post_log_in(http_of(target)->post);
}

static void http_release(struct target *target)
{
    http_batch_reset(&http_of(target)->batch);
}

/* Only one request is in flight at a time, so it may take the whole window. */
static uint64_t request_values(const struct http *http)
{
    double values = (double)pace_window(&http->pace) / http->pace.value_bytes;

    return values < 1 ? 1 : values > (double)VALUES_MAX ? VALUES_MAX : (uint64_t)values;
}

static uint64_t http_capacity(struct target *target)
{
    const struct http *http = http_of(target);

    return request_values(http) > http->batch.values ? request_values(http) - http->batch.values
                                                     : 0;
}

static enum err settle(struct http *http)
{
    enum err err = http_batch_send(&http->batch);

    if (err == ERR_OK)
        http->target.state.settled = http->target.state.written;
    return err;
}

static enum err http_write(struct target *target, const struct target_page *page)
{
    struct http *http = http_of(target);
    struct target_page_reader reader;
    enum err err = target_page_open(&reader, target, page);
    struct err_note note;

    if (err == ERR_OK)
        err = put_rows(http, &reader);
    err_save(&note, err);
    target_page_close(&reader);
    if (err != ERR_OK)
        return err_restore(&note);
    return http->batch.values >= request_values(http) ? settle(http) : ERR_OK;
}

static enum err http_wait(struct target *target, uint64_t page, uint64_t until_ns)
{
    struct http *http = http_of(target);
    enum err err = target->state.claimed ? settle(http) : ERR_OK;

    return err != ERR_OK || target->state.settled >= page ? err
                                                          : http_post_sleep(http->post, until_ns);
}

static void http_interrupt(struct target *target)
{
    http_post_interrupt(http_of(target)->post);
}

static void http_free(struct target *target)
{
    struct http *http = http_of(target);

    http_post_free(http->post);
    http_batch_fini(&http->batch);
    bytes_fini(&http->head);
    columns_cells_fini(&http->cells);
    for (uint32_t i = 0; i < COLUMNS_MAX; i++)
        bytes_fini(&http->labels[i]);
    free(http);
}

enum err target_http_new(const struct target_options *options, struct target **ret_target)
{
    static const struct target_ops ops = {.connect = http_connect,
                                          .claim = http_connect,
                                          .release = http_release,
                                          .capacity = http_capacity,
                                          .write = http_write,
                                          .wait = http_wait,
                                          .interrupt = http_interrupt,
                                          .free = http_free};
    struct http *http = calloc(1, sizeof *http);
    enum err err;

    if (http == NULL)
        return err_set(ERR_NO_MEMORY, "the target of an uplink");
    err = target_init(&http->target, &ops, options);
    pace_init(&http->pace, options->bytes_per_second);
    if (err == ERR_OK)
        err = http_post_new(&http->target, &http->pace, &http->post);
    if (err != ERR_OK) {
        target_free(&http->target);
        return err;
    }
    http_batch_init(&http->batch, &http->target, &http->pace, http->post);
    *ret_target = &http->target;
    return ERR_OK;
}
