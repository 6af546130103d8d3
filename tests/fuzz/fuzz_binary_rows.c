/* The payload of a ROWS frame. A parser finds each row's own values in the line made of it. */
#include "client/common/formats/line_protocol.h"
#include "client/common/protocol/binary_rows.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_line(const struct binary_rows *rows, uint32_t at, struct slice text)
{
    static struct line line;
    struct line_parser parser;

    line_parser_init(&parser, 1);
    parser.encoding = ENCODING_BYTES;
    line_parser_feed(&parser, text.data, text.size, 0);
    if (line_parser_next(&parser, &line) == ERR_OK) {
        CHECK(parser.at == parser.end);
        CHECK(line.has_time && line.time_ns == rows->rows[at].time);
        CHECK(line.field_count == rows->field_count);
        for (uint32_t i = 0; i < line.field_count; i++) {
            CHECK(slice_equal(line.fields[i].name, rows->fields[i].name));
            CHECK(line.fields[i].type == rows->fields[i].type);
            CHECK(line.fields[i].bits == binary_row_value(&rows->rows[at], i));
        }
    }
    line_parser_fini(&parser);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct binary_rows rows;
    struct bytes text = {0};

    if (binary_rows_get(data, size, &rows) != ERR_OK) {
        CHECK(rows.count <= BINARY_ROWS_MAX);
        return 0;
    }
    CHECK(binary_rows_size(&rows, 0, rows.count) < size);
    for (uint32_t at = 0; at < rows.count; at++) {
        bytes_clear(&text);
        if (binary_rows_line(&rows, at, &text) == ERR_OK)
            check_line(&rows, at, bytes_text(&text));
    }
    bytes_fini(&text);
    return 0;
}
