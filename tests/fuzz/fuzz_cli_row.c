/*
 * Any bytes as a file of CSV or JSON, perhaps packed: what is read as a row reads the same when it
 * is printed and read again. The first byte chooses format, options and the size of the pieces.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "client/cli/output/cli_row.h"
#include "client/cli/read/intake.h"
#include "client/cli/read/source.h"
#include "storage/base/check.h"
#include "storage/text/amount.h"
#include "storage/text/zone.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { TEXT_MAX = 1 << 18, CHECKED_MAX = 20 };

static struct line line;
static unsigned printed, compared;

static void print(struct cli_row_printer *printer)
{
    static struct cli_row_field fields[LINE_FIELDS_MAX];
    static struct cli_row_cell cells[LINE_FIELDS_MAX];

    for (uint32_t i = 0; i < line.field_count; i++) {
        fields[i] = (struct cli_row_field){line.fields[i].name, line.fields[i].type};
        cells[i] = (struct cli_row_cell){i, line.fields[i].bits, line.fields[i].text};
    }
    CHECK(cli_row_fields(printer, fields, line.field_count));
    CHECK(cli_row_series(printer,
                         &(struct cli_row_series){{"", 0}, line.table, line.tags, line.tag_count}));
    CHECK(cli_row_print(printer, line.time_ns, cells, line.field_count));
}

static enum err no_tags(void *ctx, struct slice table, struct bytes *out)
{
    (void)ctx, (void)table, (void)out;
    return ERR_OK;
}

static enum err keep_types(void *ctx, struct line *row, bool any_bytes)
{
    (void)ctx, (void)any_bytes;
    for (uint32_t i = 0; i < row->field_count; i++)
        CHECK(row->fields[i].type >= FIELD_FLOAT && row->fields[i].type < FIELD_TYPE_END);
    return ERR_OK;
}

static enum err find_no_field(void *ctx, struct line *row, bool any_bytes)
{
    (void)ctx, (void)any_bytes;
    CHECK(row->field_count == 1);
    return ERR_OK;
}

static void on_bad(void *ctx, uint64_t number)
{
    (void)ctx;
    CHECK(number > 0);
}

static void on_note(void *ctx, uint64_t number, const char *text)
{
    (void)text;
    on_bad(ctx, number);
}

static enum err compare_row(void *ctx, const struct line *again, bool any_bytes)
{
    (void)ctx, (void)any_bytes;
    CHECK(slice_equal(again->table, line.table) && again->time_ns == line.time_ns);
    CHECK(again->tag_count == line.tag_count && again->field_count == line.field_count);
    for (uint32_t i = 0; i < line.tag_count; i++)
        CHECK(slice_equal(again->tags[i].value, line.tags[i].value));
    for (uint32_t i = 0; i < line.field_count; i++) {
        CHECK(slice_equal(again->fields[i].name, line.fields[i].name));
        CHECK(again->fields[i].type == line.fields[i].type);
        if (line.fields[i].type == FIELD_STRING)
            CHECK(slice_equal(again->fields[i].text, line.fields[i].text));
        else
            CHECK(again->fields[i].bits == line.fields[i].bits);
    }
    compared++;
    return ERR_OK;
}

static bool fits_a_site(const struct line *row)
{
    for (uint32_t i = 0; i < row->field_count; i++) {
        if (row->fields[i].name.size > NAME_SIZE_MAX)
            return false;
        for (uint32_t j = 0; j < i; j++)
            if (slice_equal(row->fields[i].name, row->fields[j].name))
                return false;
    }
    return row->table.size <= NAME_SIZE_MAX;
}

static enum err check_row(void *ctx, const struct line *row, bool any_bytes)
{
    static const struct intake_sink sink = {NULL,    no_tags, keep_types,    compare_row, on_bad,
                                            on_note, on_bad,  find_no_field, NULL};
    static const struct intake_options options;
    struct cli_row_printer printer = {.format = CLI_ROW_JSONL};
    struct intake *second;
    char *text;
    size_t size, used;

    (void)ctx, (void)any_bytes;
    if (printed == CHECKED_MAX || !fits_a_site(row))
        return ERR_OK;
    line = *row;
    printer.out = open_memstream(&text, &size);
    second = intake_new(&options, &sink);
    CHECK(printer.out != NULL && second != NULL);
    print(&printer);
    printed++;
    CHECK(fclose(printer.out) == 0);
    intake_begin(second, true);
    CHECK(intake_feed(second, (struct slice){text, size}, false, &used) == ERR_OK);
    CHECK(compared == printed);
    intake_free(second);
    cli_row_fini(&printer);
    free(text);
    return ERR_OK;
}

static void read_file(const uint8_t *data, size_t size, struct bytes *text)
{
    int fd = memfd_create("file", MFD_CLOEXEC);
    struct source *source = source_new(fd);

    CHECK(source != NULL && pwrite(fd, data, size, 0) == (ssize_t)size);
    while (text->size < TEXT_MAX && source_read(source, text) == ERR_OK)
        continue;
    source_free(source);
    close(fd);
}

static void read_rows(uint8_t choice, const struct bytes *text)
{
    static const struct intake_sink sink = {NULL,    no_tags, keep_types,    check_row, on_bad,
                                            on_note, on_bad,  find_no_field, NULL};
    static const char *const tags[] = {"host"};
    struct intake_options options = {.table = choice & 2 ? NULL : "t",
                                     .tags = choice & 4 ? tags : NULL,
                                     .tag_count = choice >> 2 & 1,
                                     .zone = choice & 4 ? "Europe/Berlin" : NULL,
                                     .time_format =
                                         choice >> 3 == 3 ? "%d%b%y %I.%M.%S,%f%p%z/%*" : NULL,
                                     .time = choice >> 3 == 7 ? "2" : NULL,
                                     .encoding = (choice >> 3 & 3) % 3};
    struct intake *intake = intake_new(&options, &sink);
    size_t step = choice >> 5 ? choice >> 5 : text->size;
    enum err err = ERR_OK;

    CHECK(intake != NULL);
    intake_begin(intake, choice % 2 == 0);
    for (size_t at = 0, end = 0, used = 0; end < text->size && err == ERR_OK; at += used) {
        char *piece; /* Of the exact size, so that a read past its end is found. */

        end = text->size - end > step && end < 4096 ? end + step : text->size;
        piece = malloc(end - at);
        CHECK(piece != NULL);
        memcpy(piece, text->data + at, end - at);
        err = intake_feed(intake, (struct slice){piece, end - at}, end < text->size, &used);
        CHECK(err != ERR_OK || (end < text->size ? used <= end - at : used == end - at));
        free(piece);
    }
    intake_free(intake);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = {0};
    uint64_t bytes;
    int64_t ns;

    if (size < 1)
        return 0;
    if (zone_offset_s(0) == 0)
        CHECK(zone_set("Europe/Berlin") == ERR_OK);
    printed = compared = 0;
    read_file(data + 1, size - 1, &text);
    read_rows(data[0], &text);
    bytes_put_u8(&text, 0);
    CHECK(amount_duration((char *)text.data, &ns) != ERR_OK || ns >= 0);
    CHECK(amount_size((char *)text.data, &bytes) != ERR_OK || bytes <= INT64_MAX);
    bytes_fini(&text);
    return 0;
}
