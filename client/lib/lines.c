#include "client/lib/lines.h"

#include <stdlib.h>
#include <time.h>

#include "client/millrace_arrow.h"
#include "storage/base/clk.h"
#include "storage/text/epoch.h"

/* An export of the longest line that a node takes is longer: it has a time, escapes, UTF-8 for
 * Latin-1, and fields from other lines. */
enum { EXPORTED_SIZE_MAX = 4 * LINE_SIZE_MAX };

enum err lines_init(struct lines *lines, int64_t unit_ns, const char *unit_option)
{
    *lines = (struct lines){.line = malloc(sizeof *lines->line),
                            .unit_option = unit_ns == 0 ? unit_option : NULL};
    if (!lines->line)
        return err_set(ERR_NO_MEMORY, "a line");
    line_parser_init(&lines->parser, unit_ns == 0 ? 1 : unit_ns);
    lines->parser.size_max = EXPORTED_SIZE_MAX;
    return ERR_OK;
}

void lines_fini(struct lines *lines)
{
    line_parser_fini(&lines->parser);
    stamps_fini(&lines->stamps);
    free(lines->fields);
    free(lines->line);
}

static enum err assign_time(struct lines *lines, struct millrace *m, uint32_t series,
                            struct line *line)
{
    struct table *table = names_table_of(m->names, series);
    uint64_t number = (uint64_t)series + 1;

    if (lines->fields == NULL && (lines->fields = malloc(sizeof *lines->fields)) == NULL)
        return err_set(ERR_NO_MEMORY, "the fields of a line");
    stamps_fields_clear(lines->fields);
    for (uint32_t i = 0; i < line->field_count; i++) {
        struct slice name = line->fields[i].name;
        struct field *field = i < table->field_count ? &table->fields[i] : NULL;

        if (field == NULL || !slice_equal_short((struct slice){field->name, field->size}, name)) {
            enum err err = names_field(table, name.data, name.size, &field);

            if (err != ERR_OK)
                return err;
        }
        stamps_fields_add(lines->fields, (uint32_t)(field - table->fields));
    }
    if (!stamps_has_begun(&lines->stamps) || lines->names != m->names)
        stamps_begin(&lines->stamps, stamps_reserve(clk_wall_ns(), STAMPS_RANGE_MIN),
                     STAMPS_RANGE_MIN);
    lines->names = m->names;
    if (!stamps_try(&lines->stamps, number, lines->fields, &line->time_ns))
        line->time_ns = stamps_take(&lines->stamps, number, lines->fields);
    return ERR_OK;
}

static inline enum err check_unit(const struct lines *lines, const struct line *line)
{
    return line->time_ns < EPOCH_BARE_END_NS && lines->unit_option != NULL
               ? epoch_check_bare(line->time_ns, lines->unit_option)
               : ERR_OK;
}

enum err lines_date(struct lines *lines, struct millrace *m, struct line *line)
{
    uint32_t series = 0;
    enum err err;

    if (line->has_time)
        return check_unit(lines, line);
    err = names_series(m->names, line->table, line->tags, line->tag_count, &series);
    return err == ERR_OK ? assign_time(lines, m, series, line) : err;
}

static enum err write_line(struct lines *lines, struct millrace *m, struct line *line)
{
    uint32_t series = 0;
    enum err err = names_series(m->names, line->table, line->tags, line->tag_count, &series);

    if (err == ERR_OK)
        err = line->has_time ? check_unit(lines, line) : assign_time(lines, m, series, line);
    if (err != ERR_OK)
        return err;
    return client_write_fitted(m, series, line->time_ns, line->fields, line->field_count);
}

bool lines_is_bad(enum err err)
{
    return err == ERR_INVALID || err == ERR_LIMIT || err == ERR_TYPE_CONFLICT;
}

enum err lines_write(struct lines *lines, struct millrace *m, const char *text, size_t size,
                     bool more, size_t *ret_used)
{
    struct line_parser *parser = &lines->parser;
    enum err err = ERR_OK;

    line_parser_feed(parser, text, size, parser->lines);
    parser->more = more;
    parser->encoding = m->encoding;
    stamps_fini(&lines->stamps);
    while (err == ERR_OK) {
        err = line_parser_next(parser, lines->line);
        if (err == ERR_END)
            break;
        if (err == ERR_OK)
            err = write_line(lines, m, lines->line);
        if (err == ERR_OK) {
            lines->rows++;
            if (lines->on_row)
                lines->on_row(lines->ctx, parser->number);
        } else if (lines_is_bad(err)) {
            lines->bad++;
            if (lines->on_bad)
                lines->on_bad(lines->ctx, parser->number);
            err = ERR_OK;
        }
    }
    *ret_used = (size_t)(parser->at - text);
    return err == ERR_END ? ERR_OK : err;
}

/* ---- millrace.h ---------------------------------------------------------------------------- */

int64_t millrace_now(void)
{
    return stamps_reserve(clk_wall_ns(), 1);
}

static void keep_first(void *ctx, uint32_t number)
{
    struct err_note *first = ctx;

    if (first->code == ERR_OK)
        err_save(first, err_wrap(ERR_INVALID, "line %u", (unsigned)number));
}

enum millrace_code millrace_write_lines(struct millrace *m, const char *text, size_t size,
                                        int64_t unit_ns, uint64_t *ret_rows, uint64_t *ret_bad)
{
    struct err_note first = {.code = ERR_OK};
    struct lines lines = {0};
    size_t used;
    struct bytes room = {0};
    struct slice all =
        encoding_read(&(struct encoding_reader){0}, (struct slice){text, size}, true, &room);
    enum err err = room.failed ? err_set(ERR_NO_MEMORY, "no memory to read UTF-16")
                               : lines_init(&lines, unit_ns, "the precision ");

    if (err == ERR_OK) {
        lines.on_bad = keep_first;
        lines.ctx = &first;
        err = lines_write(&lines, m, all.data, all.size, false, &used);
        lines_fini(&lines);
    }
    bytes_fini(&room);
    if (err == ERR_OK && first.code != ERR_OK)
        err = err_restore(&first);
    if (ret_rows)
        *ret_rows = lines.rows;
    if (ret_bad)
        *ret_bad = lines.bad;
    return err == ERR_OK ? MILLRACE_OK : client_fail(m, err);
}
