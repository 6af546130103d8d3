/*
 * Parses arbitrary bytes as a text of promtool, at once and in pieces. The first byte sets the size
 * of the pieces, which must not change the rows.
 */
#include <stdlib.h>

#include "client/cli/read/promtool.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint64_t hash_text(uint64_t hash, struct slice text)
{
    CHECK(text.size > 0);
    CHECK(encoding_valid(text) == text.size);
    return 31 * hash + key_hash(text.data, text.size);
}

static uint64_t hash_row(uint64_t hash, const struct line *row)
{
    hash = hash_text(hash, row->table);
    for (uint32_t i = 0; i < row->tag_count; i++)
        hash = hash_text(hash_text(hash, row->tags[i].name), row->tags[i].value);
    return (31 * hash + (uint64_t)row->time_ns) * 31 + row->fields->bits;
}

static uint64_t read_all(struct slice text, size_t step)
{
    static struct promtool reader;
    static struct line row;
    enum err err = ERR_OK;
    uint64_t hash = 0;

    reader = (struct promtool){0};
    (void)promtool_detect(&reader, text);
    for (size_t at = 0, end = 0; end < text.size && err != ERR_CORRUPT;) {
        char *piece; /* It has the exact size, so that a sanitizer finds a read past its end. */
        struct slice rest;

        end = step > 0 && text.size - end > step && end < 4096 ? end + step : text.size;
        piece = malloc(end - at);
        CHECK(piece != NULL);
        rest = (struct slice){memcpy(piece, text.data + at, end - at), end - at};
        while ((err = promtool_next(&reader, &rest, end < text.size, &row)) != ERR_END &&
               err != ERR_CORRUPT)
            hash = err == ERR_OK ? hash_row(hash, &row) : 31 * hash + reader.line;
        at = end - rest.size;
        free(piece);
    }
    return hash;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0) {
        struct slice text = {(const char *)data + 1, size - 1};

        CHECK(read_all(text, 0) == read_all(text, data[0]));
    }
    return 0;
}
