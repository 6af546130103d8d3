#include "client/remote/http/target_http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/remote/http/http_post.h"
#include "client/remote/target_page.h"
#include "client/wire/line_write.h"
#include "client/wire/quote.h"
#include "storage/base/clk.h"

enum {
    REQUESTS_MAX = 32, /* For finding the lines that a server rejects. */
    LINES_MAX = 32768, /* So that those requests can isolate one of them. */
    TEXT_MAX = 4 * 1024 * 1024,
    TEXT_MIN = 1024,
    VALUES_MAX = 64 * 1024, /* Of a page. */
    PROBE_MAX = 4096,       /* Bytes of a line that is worth sending again. */
};

struct line_info {
    uint32_t end;   /* In the text. */
    uint32_t table; /* Where its name is in `tables`. */
    uint32_t values;
    int64_t time_ns;
};

/* Lines `first` to `end` - 1. */
struct range {
    uint32_t first, end;
};

/* What becomes of one request, and of the parts that it is split into. */
struct search {
    uint32_t requests; /* That were sent, or that the parts so far will need. */
    bool accepted;     /* One of them was. */
    uint32_t failed_count;
    struct {
        struct range range;
        char text[ERR_DETAIL_MAX];
    } failed[REQUESTS_MAX];
};

struct http {
    struct target target; /* First, so that a pointer to it is one to this. */
    struct pace pace;
    struct http_post *post; /* Owned. */
    size_t text_max;        /* Of a request with more than one line. */
    struct bytes accepted;  /* The line that was accepted last in this claim, if it is short. */

    /* Collected, and not sent yet. */
    struct bytes text;
    struct bytes tables; /* Names, as strings. */
    uint32_t table;      /* Where the last of them is. */
    struct line_info *lines;
    uint32_t line_count, line_capacity;
    uint64_t values;
    struct bytes head; /* The table and tags of the series that is being written. */
};

static struct http *http_of(struct target *target)
{
    return (struct http *)target;
}

/* ---- Ranges of lines ----------------------------------------------------------------------- */

static struct slice text_of(const struct http *http, struct range range)
{
    uint32_t at = range.first == 0 ? 0 : http->lines[range.first - 1].end;

    return (struct slice){(const char *)http->text.data + at, http->lines[range.end - 1].end - at};
}

static struct slice table_at(const struct http *http, uint32_t at)
{
    struct reader reader = reader_on(http->tables.data + at, http->tables.size - at);

    return reader_slice(&reader, http->tables.size);
}

/* Where to split: between two tables, as near to the middle as possible; else in the middle. */
static uint32_t middle_of(const struct http *http, struct range range)
{
    uint32_t middle = range.first + (range.end - range.first) / 2;

    for (uint32_t distance = 0; middle + distance < range.end; distance++) {
        uint32_t after = middle + distance, before = middle - distance;

        if (http->lines[after].table != http->lines[after - 1].table)
            return after;
        if (distance < middle - range.first &&
            http->lines[before].table != http->lines[before - 1].table)
            return before;
    }
    return middle;
}

static void refuse(struct http *http, struct range range, enum target_reason reason,
                   const char *text)
{
    struct target_refusal refusal = {.reason = reason, .text = text};

    for (uint32_t i = range.first; i < range.end; i++) {
        const struct line_info *line = &http->lines[i];

        target_page_widen(&refusal, line->time_ns, line->values);
        if (i + 1 < range.end && line[1].table == line->table)
            continue;
        refusal.table = table_at(http, line->table);
        target_refuse(&http->target, &refusal);
        refusal.values = 0;
    }
}

/* ---- Requests ------------------------------------------------------------------------------ */

static bool is_success(long status)
{
    return status >= 200 && status < 300;
}

static bool blames_lines(long status)
{
    return status == 400 || status == 413 || status == 422;
}

static enum err failure_of(const struct http_post_response *response)
{
    return err_set(response->status == 401 || response->status == 403 ? ERR_DENIED
                                                                      : ERR_UNAVAILABLE,
                   "%s", response->text);
}

/* Check that the server accepts anything at all, before rows are refused for `why`. */
static enum err check_server(struct http *http, const char *why)
{
    struct http_post_response response;
    enum err err = http_post_send(http->post, (struct slice){"", 0}, &response);

    /* Some servers reject an empty request. The line is the last that was stored, so storing it
     * again overwrites nothing. */
    if (err == ERR_OK && !is_success(response.status) && http->accepted.size > 0)
        err = http_post_send(http->post,
                             (struct slice){(const char *)http->accepted.data, http->accepted.size},
                             &response);
    if (err != ERR_OK || is_success(response.status))
        return err;
    return err_set(ERR_UNAVAILABLE, "even an empty request fails, so check the URL: %s", why);
}

static enum err refuse_failed(struct http *http, struct search *search)
{
    enum err err = ERR_OK;

    if (search->failed_count > 0 && !search->accepted)
        err = check_server(http, search->failed[0].text);
    for (uint32_t i = 0; i < search->failed_count && err == ERR_OK; i++)
        refuse(http, search->failed[i].range, TARGET_REJECTED, search->failed[i].text);
    search->failed_count = 0;
    return err;
}

/* Splitting for size does not count as a request, so the list can fill up. */
static enum err note_failed(struct http *http, struct range range, const char *text,
                            struct search *search)
{
    search->failed[search->failed_count].range = range;
    memcpy(search->failed[search->failed_count].text, text, ERR_DETAIL_MAX);
    return ++search->failed_count < REQUESTS_MAX ? ERR_OK : refuse_failed(http, search);
}

static void note_stored(struct http *http, struct range range, size_t body_size,
                        struct pace_mark mark)
{
    struct slice last = text_of(http, (struct range){range.end - 1, range.end});
    uint64_t values = 0;

    for (uint32_t i = range.first; i < range.end; i++)
        values += http->lines[i].values;
    http->target.state.values_stored += values;
    pace_encoded(&http->pace, values, body_size);
    pace_acknowledged(&http->pace, mark, body_size, clk_now_ns());
    bytes_clear(&http->accepted);
    if (last.size <= PROBE_MAX)
        bytes_put(&http->accepted, last.data, last.size);
}

/* Parts are sent in order, since a later line may overwrite an earlier one. The depth is below
 * REQUESTS_MAX plus the logarithm of LINES_MAX. */
static enum err send_range(struct http *http, struct range range, struct search *search)
{
    struct pace_mark mark = pace_mark(&http->pace, true, clk_now_ns());
    bool is_single = range.end - range.first == 1;
    struct slice text = text_of(http, range);
    struct http_post_response response = {.status = 413};
    uint32_t middle = range.first + (range.end - range.first) / 2;
    enum err err = ERR_OK;

    if (is_single || text.size <= http->text_max)
        err = http_post_send(http->post, text, &response);
    if (err != ERR_OK)
        return err;
    if (is_success(response.status)) {
        note_stored(http, range, response.body_size, mark);
        search->accepted = true;
        return ERR_OK;
    }
    if (!blames_lines(response.status))
        return failure_of(&response);
    if (response.status == 413 && is_single) {
        err = search->accepted ? ERR_OK : check_server(http, response.text);
        if (err == ERR_OK)
            refuse(http, range, TARGET_TOO_LARGE, response.text);
        return err;
    }
    if (response.status == 413) {
        if (text.size <= http->text_max)
            http->text_max = text.size / 2 > TEXT_MIN ? text.size / 2 : TEXT_MIN;
    } else if (!is_single && search->requests + 2 <= REQUESTS_MAX) {
        search->requests += 2;
        middle = middle_of(http, range);
    } else {
        return note_failed(http, range, response.text, search);
    }
    err = send_range(http, (struct range){range.first, middle}, search);
    return err == ERR_OK ? send_range(http, (struct range){middle, range.end}, search) : err;
}

static void drop_lines(struct http *http)
{
    bytes_clear(&http->text);
    bytes_clear(&http->tables);
    http->line_count = 0;
    http->values = 0;
}

static enum err send_lines(struct http *http)
{
    struct search search = {.requests = 1};
    enum err err = ERR_OK;

    if (http->line_count > 0)
        err = send_range(http, (struct range){0, http->line_count}, &search);
    if (err == ERR_OK)
        err = refuse_failed(http, &search);
    drop_lines(http);
    return err;
}

/* ---- Lines --------------------------------------------------------------------------------- */

static enum err end_line(struct http *http, struct target_page_reader *reader, uint32_t row,
                         uint32_t values)
{
    struct slice table = reader->page->table;

    line_write_time((int64_t)reader->times[row], &http->text);
    if (http->tables.size == 0 || !slice_equal(table_at(http, http->table), table)) {
        http->table = (uint32_t)http->tables.size;
        bytes_put_string(&http->tables, table.data, table.size);
    }
    if (http->text.failed || http->tables.failed || http->head.failed ||
        !ARRAY_GROW(http->lines, http->line_capacity, http->line_count, 64))
        return err_set(ERR_NO_MEMORY, "lines for the center");
    http->lines[http->line_count++] = (struct line_info){(uint32_t)http->text.size, http->table,
                                                         values, (int64_t)reader->times[row]};
    http->values += values;
    return http->line_count == LINES_MAX || http->text.size >= TEXT_MAX ? send_lines(http) : ERR_OK;
}

/* InfluxDB 1.x rejects a whole line for such a value, so they get a line of their own. */
static bool is_huge(const struct column *column, uint32_t row)
{
    return column->type == FIELD_UINT && column->values[row] > INT64_MAX;
}

static void skip_value(struct target_page_reader *reader, const struct column *column, uint32_t row)
{
    char why[ERR_DETAIL_MAX] = "";

    if (reader->skipped[TARGET_UNWRITABLE].values == 0)
        (void)snprintf(why, sizeof why,
                       "line protocol cannot express the name or a value of field \"%s\", such as "
                       "NaN or infinity",
                       quote(slice_from_text(column->name)).text);
    target_page_skip(reader, TARGET_UNWRITABLE, row, 1, why);
}

/* Write either the huge values of a row, or the others. Sets *has_huge if there are any. */
static enum err put_line(struct http *http, struct target_page_reader *reader, uint32_t row,
                         bool huge, bool *has_huge)
{
    size_t before = http->text.size;
    uint32_t values = 0;

    bytes_put(&http->text, http->head.data, http->head.size);
    for (uint32_t i = 0; i < reader->field_count; i++) {
        const struct column *column = reader->fields[i];
        enum field_type type = column->type == FIELD_UINT && !huge ? FIELD_INT : column->type;

        if (!column->present[row])
            continue;
        *has_huge |= is_huge(column, row);
        if (is_huge(column, row) != huge)
            continue;
        if (line_write_field(values == 0, slice_from_text(column->name), type, column->values[row],
                             type == FIELD_STRING ? target_page_text(column, row)
                                                  : (struct slice){"", 0},
                             &http->text))
            values++;
        else
            skip_value(reader, column, row);
    }
    if (values > 0)
        return end_line(http, reader, row, values);
    http->text.size = before;
    return ERR_OK;
}

/* Returns why the series cannot be written, or ERR_OK. */
static enum err put_head(struct http *http, const struct target_page_reader *reader, uint32_t row)
{
    struct tag tags[TAG_COUNT_MAX];
    size_t count = 0;
    enum err err = target_page_tags(reader, row, tags, &count);

    bytes_clear(&http->head);
    if (err == ERR_OK && !line_write_head(reader->page->table, tags, count, &http->head))
        return err_set(ERR_INVALID, "line protocol cannot express the table or a tag: it has a "
                                    "control character, a final backslash or a leading #");
    return err;
}

static enum err put_rows(struct http *http, struct target_page_reader *reader)
{
    const struct target_page *page = reader->page;
    struct err_note head = {.code = ERR_OK};
    enum err err = ERR_OK;

    for (uint32_t row = page->first; row < page->first + page->count && err == ERR_OK; row++) {
        bool has_huge = false;

        if (target_page_begins_series(reader, row))
            err_save(&head, put_head(http, reader, row));
        if (head.code != ERR_OK) {
            target_page_skip_row(reader,
                                 head.code == ERR_LIMIT ? TARGET_TOO_LARGE : TARGET_UNWRITABLE, row,
                                 head.detail);
            continue;
        }
        err = put_line(http, reader, row, false, &has_huge);
        if (err == ERR_OK && has_huge)
            err = put_line(http, reader, row, true, &has_huge);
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
    struct http *http = http_of(target);

    drop_lines(http);
    bytes_clear(&http->accepted);
}

/* With one request at a time, a request takes the whole window. */
static uint64_t request_values(const struct http *http)
{
    double values = (double)pace_window(&http->pace) / http->pace.value_bytes;

    return values < 1 ? 1 : values > VALUES_MAX ? VALUES_MAX : (uint64_t)values;
}

static uint64_t http_room(struct target *target)
{
    const struct http *http = http_of(target);

    return request_values(http) > http->values ? request_values(http) - http->values : 0;
}

static enum err settle(struct http *http)
{
    enum err err = send_lines(http);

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
    return http->values >= request_values(http) ? settle(http) : ERR_OK;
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
    bytes_fini(&http->accepted);
    bytes_fini(&http->text);
    bytes_fini(&http->tables);
    bytes_fini(&http->head);
    free(http->lines);
    free(http);
}

enum err target_http_new(const struct target_options *options, struct target **ret_target)
{
    static const struct target_ops ops = {.connect = http_connect,
                                          .claim = http_connect,
                                          .release = http_release,
                                          .room = http_room,
                                          .write = http_write,
                                          .wait = http_wait,
                                          .interrupt = http_interrupt,
                                          .free = http_free};
    struct http *http = calloc(1, sizeof *http);
    enum err err;

    if (http == NULL)
        return err_set(ERR_NO_MEMORY, "the target of an uplink");
    err = target_init(&http->target, &ops, options);
    http->text_max = SIZE_MAX;
    pace_init(&http->pace, options->bytes_per_second);
    if (err == ERR_OK)
        err = http_post_new(&http->target, &http->pace, &http->post);
    if (err != ERR_OK) {
        target_free(&http->target);
        return err;
    }
    *ret_target = &http->target;
    return ERR_OK;
}
