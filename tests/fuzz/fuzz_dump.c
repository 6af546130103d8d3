/*
 * Parses arbitrary bytes as an InfluxDB dump. The first byte sets the size of the pieces in which
 * the parser receives the rest.
 */
#include <stdlib.h>
#include <string.h>

#include "client/cli/read/dump.h"
#include "client/common/formats/line_protocol.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err on_select(void *ctx, const struct dump_policy *policy)
{
    (void)ctx;
    CHECK(strnlen(policy->database, sizeof policy->database) <= NAME_SIZE_MAX);
    CHECK(strnlen(policy->name, sizeof policy->name) <= NAME_SIZE_MAX);
    CHECK(strpbrk(policy->duration, " ;\"") == NULL); /* It becomes part of a statement. */
    return ERR_OK;
}

static enum err on_declare(void *ctx, const struct dump_policy *policies, size_t count)
{
    for (size_t i = 0; i < count; i++)
        CHECK(on_select(ctx, &policies[i]) == ERR_OK && policies[i].database[0] != '\0');
    return ERR_OK;
}

static enum err on_lines(void *ctx, struct slice text, bool more, size_t *ret_used)
{
    static struct line line;
    struct line_parser *parser = ctx;

    line_parser_feed(parser, text.data, text.size, parser->lines);
    parser->more = more;
    while (line_parser_next(parser, &line) != ERR_END)
        continue;
    *ret_used = (size_t)(parser->at - text.data);
    return ERR_OK;
}

static enum err on_marker(void *ctx, struct slice line)
{
    return on_lines(ctx, line, false, &(size_t){0});
}

static void on_other(void *ctx, struct slice line, bool skipped)
{
    (void)ctx;
    CHECK(line.size > 0 || !skipped);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct line_parser parser;
    const struct dump_sink sink = {&parser, on_declare, on_select, on_lines, on_other, on_marker};
    struct dump dump = {0};
    enum err err = ERR_OK;

    line_parser_init(&parser, 1);
    for (size_t at = 1, end = 1, used = 0; end < size && err == ERR_OK; at += used) {
        char *piece; /* It has the exact size, so that a sanitizer finds a read past its end. */

        end = data[0] > 0 && size - end > data[0] && end < 4096 ? end + data[0] : size;
        piece = malloc(end - at);
        CHECK(piece != NULL);
        memcpy(piece, data + at, end - at);
        err = dump_feed(&dump, &sink, (struct slice){piece, end - at}, end < size, &used);
        CHECK(err != ERR_OK || (end < size ? used <= end - at : used == end - at));
        free(piece);
    }
    dump_reset(&dump);
    line_parser_fini(&parser);
    return 0;
}
