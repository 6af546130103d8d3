/*
 * Line protocol from anybody, whole and then in pieces as a socket cuts it. The first two bytes
 * choose the size of pieces and the longest line; the rest is text. Every slice that comes out is
 * read, so a sanitizer sees one that points nowhere.
 */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/formats/line_ends.h"
#include "client/common/formats/line_protocol.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static volatile uint8_t sink;

static void read_slice(struct slice slice)
{
    for (size_t i = 0; i < slice.size; i++)
        sink = (uint8_t)slice.data[i];
}

static void read_line(const struct line *line)
{
    CHECK(line->field_count > 0);
    CHECK(line->table.size > 0);
    read_slice(line->table);
    read_slice(line->head);
    for (uint32_t i = 0; i < line->tag_count; i++) {
        CHECK(line->tags[i].name.size > 0);
        CHECK(line->tags[i].value.size > 0);
        read_slice(line->tags[i].name);
        read_slice(line->tags[i].value);
    }
    for (uint32_t i = 0; i < line->field_count; i++) {
        CHECK(line->fields[i].name.size > 0);
        CHECK(line->fields[i].type < FIELD_TYPE_END);
        read_slice(line->fields[i].name);
        read_slice(line->fields[i].text);
    }
}

static void check_text(const struct line *line, enum encoding encoding)
{
    CHECK(memchr(line->table.data, 0, line->table.size) == NULL);
    if (encoding == ENCODING_BYTES)
        return;
    CHECK(encoding_valid(line->head) == line->head.size);
    for (uint32_t i = 0; i < line->field_count; i++)
        CHECK(encoding_valid(line->fields[i].text) == line->fields[i].text.size);
}

/* Marks and wide units give the same text, wherever it is cut. */
static void decode(struct slice text, size_t cut)
{
    struct encoding_reader reader = {0};
    struct bytes rooms[3] = {0};
    struct slice all = encoding_read(&(struct encoding_reader){0}, text, true, &rooms[0]);
    struct slice first = encoding_read(&reader, (struct slice){text.data, cut}, false, &rooms[1]);
    struct slice rest =
        encoding_read(&reader, (struct slice){text.data + cut, text.size - cut}, true, &rooms[2]);

    CHECK(all.size == first.size + rest.size);
    CHECK(memcmp(all.data, first.data, first.size) == 0);
    CHECK(memcmp(all.data + first.size, rest.data, rest.size) == 0);
    for (size_t i = 0; i < 3; i++)
        bytes_fini(&rooms[i]);
}

/* The text before the first space, unless it has a backslash or a newline. */
static struct slice head_of(const struct line_parser *parser)
{
    const char *at = parser->at;

    while (at < parser->end && *at != ' ' && *at != '\n' && *at != '\\')
        at++;
    return (struct slice){parser->at,
                          at < parser->end && *at == ' ' ? (size_t)(at - parser->at) : 0};
}

/* A good line says the same when its head is known. */
static void parse_known(const struct line_parser *first, const struct line *whole)
{
    static struct line line;
    struct line_parser parser;

    line_parser_init(&parser, first->time_unit_ns);
    parser.encoding = first->encoding;
    parser.v3 = first->v3;
    parser.extended = first->extended;
    line_parser_feed(&parser, first->raw.data, first->raw.size, 0);
    parser.known = head_of(&parser);
    if (parser.known.size > 0 && whole->head.data == first->raw.data) {
        CHECK(line_parser_next(&parser, &line) == ERR_OK);
        CHECK(slice_equal(line.head, whole->head));
        CHECK(line.has_time == whole->has_time);
        CHECK(line.time_ns == whole->time_ns);
        CHECK(line.field_count == whole->field_count);
        for (uint32_t i = 0; i < line.field_count; i++) {
            CHECK(slice_equal(line.fields[i].name, whole->fields[i].name));
            CHECK(slice_equal(line.fields[i].text, whole->fields[i].text));
            CHECK(line.fields[i].type == whole->fields[i].type);
            CHECK(line.fields[i].bits == whole->fields[i].bits);
        }
    }
    line_parser_fini(&parser);
}

static void drain(struct line_parser *parser)
{
    static struct line line;
    enum err err;

    while ((err = line_parser_next(parser, &line)) != ERR_END) {
        if (err == ERR_OK) {
            read_line(&line);
            check_text(&line, parser->encoding);
            parse_known(parser, &line);
        }
        CHECK(parser->number <= parser->lines + 1);
        read_slice(parser->raw);
    }
}

/* The last whole line of a stream ends at one place, however the stream is cut. */
static void find_ends(const char *text, size_t size, size_t piece)
{
    struct line_ends ends = {0};
    size_t whole = 0;

    for (size_t at = 0; at < size; at += piece) {
        size_t found = line_ends_find(&ends, text + at, piece < size - at ? piece : size - at);

        whole = found > 0 ? at + found : whole;
    }
    CHECK(whole == line_ends_find(&(struct line_ends){0}, text, size));
    CHECK(whole == 0 || text[whole - 1] == '\n');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct line_parser parser;
    size_t piece, carried = 0, at = 2;
    char *room;

    if (size < 2)
        return 0;
    piece = data[0] + (size_t)1;
    find_ends((const char *)data + 2, size - 2, piece);
    room = malloc(size); /* Not a byte more: reading past the end is an error. */
    CHECK(room != NULL);

    decode((struct slice){(const char *)data + 2, size - 2}, piece % (size - 1));
    line_parser_init(&parser, 1000);
    parser.encoding = (enum encoding)(data[0] % 3);
    parser.v3 = data[1] % 2 == 1;
    parser.extended = data[1] % 4 == 3;
    memcpy(room, data + 2, size - 2);
    line_parser_feed(&parser, room, size - 2, 0);
    drain(&parser);
    CHECK(parser.at == parser.end);
    line_parser_fini(&parser);

    line_parser_init(&parser, 1);
    parser.v3 = data[0] % 2 == 1;
    parser.extended = data[0] % 4 == 3;
    parser.size_max = data[1] + UINT32_C(1);
    while (at < size) {
        size_t take = piece < size - at ? piece : size - at;

        memcpy(room + carried, data + at, take);
        at += take;
        line_parser_feed(&parser, room, carried + take, parser.lines);
        parser.more = at < size;
        drain(&parser);
        carried = (size_t)(parser.end - parser.at);
        CHECK(carried <= parser.size_max);
        memmove(room, parser.at, carried);
    }
    CHECK(carried == 0);
    line_parser_fini(&parser);
    free(room);
    return 0;
}
