/*
 * Dumps of InfluxDB, cut into pieces of every size.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "client/cli/read/dump.h"
#include "client/common/formats/line_protocol.h"

enum { EVENTS_SIZE = 512 };

struct recorder {
    struct line_parser parser;
    char events[EVENTS_SIZE];
};

#define RECORD(recorder, ...)                                 \
    snprintf((recorder)->events + strlen((recorder)->events), \
             EVENTS_SIZE - strlen((recorder)->events), __VA_ARGS__)

static enum err on_declare(void *ctx, const struct dump_policy *policies, size_t count)
{
    for (const struct dump_policy *at = policies; at < policies + count; at++)
        RECORD((struct recorder *)ctx, "(%s|%s|%s%s)", at->database, at->name, at->duration,
               at->is_default ? "|default" : "");
    return ERR_OK;
}

static enum err on_select(void *ctx, const struct dump_policy *policy)
{
    RECORD((struct recorder *)ctx, "[%s|%s]", policy->database, policy->name);
    return ERR_OK;
}

/* Records the table and the line number of each row. */
static enum err on_lines(void *ctx, struct slice text, bool more, size_t *ret_used)
{
    static struct line line;
    struct recorder *recorder = ctx;
    struct line_parser *parser = &recorder->parser;
    enum err err;

    line_parser_feed(parser, text.data, text.size, parser->lines);
    parser->more = more;
    while ((err = line_parser_next(parser, &line)) == ERR_OK)
        RECORD(recorder, "%.*s%u ", (int)line.table.size, line.table.data, parser->number);
    *ret_used = (size_t)(parser->at - text.data);
    return err == ERR_END ? ERR_OK : err;
}

static void on_other(void *ctx, struct slice line, bool skipped)
{
    struct recorder *recorder = ctx;

    recorder->parser.lines++;
    if (skipped)
        RECORD(recorder, "<%.*s>", (int)line.size, line.data);
}

static enum err on_marker(void *ctx, struct slice line)
{
    RECORD((struct recorder *)ctx, "stale:");
    return on_lines(ctx, line, false, &(size_t){0});
}

static void check(const char *text, const char *wanted)
{
    size_t size = strlen(text);

    for (size_t step = 1; step <= size; step++) {
        struct recorder recorder = {0};
        struct dump_sink sink = {&recorder, on_declare, on_select, on_lines, on_other, on_marker};
        struct dump dump = {0};
        enum err err = ERR_OK;

        line_parser_init(&recorder.parser, 1);
        for (size_t at = 0, end = 0, used = 0; end < size && err == ERR_OK; at += used) {
            end = size - end > step ? end + step : size;
            err = dump_feed(&dump, &sink, (struct slice){text + at, end - at}, end < size, &used);
        }
        if (err != ERR_OK)
            RECORD(&recorder, "%s", err_name(err));
        dump_reset(&dump);
        line_parser_fini(&recorder.parser);
        cr_assert_str_eq(recorder.events, wanted, "pieces of %zu: %s", step, recorder.events);
    }
}

Test(dump, assigns_rows_to_their_context)
{
    check("# INFLUXDB EXPORT: a - b\n# DDL\nCREATE DATABASE m WITH NAME year\n# DML\n"
          "# CONTEXT-DATABASE:m\n# CONTEXT-RETENTION-POLICY:year\n# writing tsm data\na v=1 1\n"
          "# CONTEXT-DATABASE: my db\r\n\r\n# CONTEXT-RETENTION-POLICY:autogen\r\nb v=1 1",
          "(m|year|)[m|year]a8 [my db|autogen]b12 ");
}

Test(dump, leaves_plain_line_protocol_alone)
{
    check("# a comment\na,k=#1 v=1\n# DDL\nb v=1\n# DDL\n# DML\nset v=1\n", "a2 b4 set7 ");
}

Test(dump, ignores_a_directive_inside_a_string)
{
    check("a s=\"\n# CONTEXT-DATABASE:x\n# DDL\n\"\n# CONTEXT-DATABASE:y\nb v=1\n", "a1 [y|]b6 ");
}

Test(dump, parses_create_statements_and_skips_the_others)
{
    check(
        "# DDL\ncreate database \"a \\\"b\";\n\n# why\nDROP DATABASE a\n"
        "CREATE RETENTION POLICY \"1d\" ON a DURATION 1d REPLICATION 1 SHARD DURATION 1h DEFAULT\n"
        "CREATE USER u\nCREATE DATABASE c WITH DURATION 2w NAME name",
        "<DROP DATABASE a><CREATE USER u>(a \"b|autogen|)(a|1d|1d|default)(c|name|2w)");
}

Test(dump, stops_at_a_malformed_create_statement)
{
    check("# DDL\nCREATE DATABASE \"a\nb v=1\n", err_name(ERR_CORRUPT));
    check("# DDL\nCREATE DATABASE a; DROP DATABASE b\n", err_name(ERR_CORRUPT));
    check("# DDL\nCREATE DATABASE a WITH DURATION \"1d; DROP DATABASE b\"\n",
          err_name(ERR_CORRUPT));
}

Test(dump, finds_staleness_markers_outside_strings)
{
    check("# a comment\n" DUMP_MARKER "a v=true 1\nb s=\"\n" DUMP_MARKER "c v=true 1\n\"\n",
          "stale:a2 b3 ");
    check("# DDL\n" DUMP_MARKER "a v=true 1\n# CONTEXT-DATABASE:x\n" DUMP_MARKER "b v=true 1",
          "stale:a2 [x|]stale:b4 ");
}
