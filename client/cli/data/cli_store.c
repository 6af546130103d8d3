#include "client/cli/data/cli_store.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_progress.h"
#include "client/cli/data/cli_columns.h"
#include "client/cli/data/cli_dump.h"
#include "client/cli/data/cli_guard.h"
#include "client/cli/data/cli_input.h"
#include "client/cli/data/cli_refusals.h"
#include "client/cli/data/cli_understood.h"
#include "client/cli/output/cli_file.h"
#include "client/cli/read/dump.h"
#include "client/cli/read/logger.h"
#include "client/cli/read/promtool.h"
#include "client/cli/read/source.h"
#include "client/lib/lines.h"
#include "client/millrace.h"
#include "storage/base/clk.h"
#include "storage/query/marker.h"
#include "storage/text/epoch.h"
#include "storage/text/plural.h"
#include "storage/text/quote.h"

/* ---- The store ------------------------------------------------------------------------------- */

enum {
    SURVEY_MS = 500, /* The survey of a pipe reads what arrives within this time. */
    HOLD_MS = 500,   /* The rows of a slow pipe wait this long for their comparison. */
    /* Several files are all checked before the first is stored, up to this many bytes. */
    PREVIEW_SIZE = 8 << 20,
    COLUMNS_SHOWN = 40,
    COLUMNS_SHOWN_DRY = 2048,
    FIRST_LINE_MAX = 4096, /* Bytes that are enough to recognize the file of a logger. */
    BAD_NAMED_MAX = 10,
    NOTES_MAX = 30,
};

struct store_run {
    const struct cli_store_options *options;
    struct millrace_options connect;
    struct millrace *m;
    struct cli_dump destinations;
    char target[CLI_DUMP_TARGET_SIZE];   /* The database of `m`, if a dump has chosen it. */
    uint64_t stored_rows, stored_points; /* Stored through the connections before `m`. */
    uint64_t rows, bad, lost, notes;
    uint64_t dry_points;       /* The values that a dry run would store. */
    uint64_t previewed;        /* The bytes that have been checked in advance. */
    bool is_target_missing;    /* The dump's destination has not been created, so `m` is another. */
    struct bytes empty_scopes; /* Owned: the destinations that had no tables, as uint64_t. */
    struct cli_guard guard;    /* Its pass is that of the files. */
    uint64_t bytes;            /* The size of the earlier files. */
    uint64_t started_ns;
    uint32_t series;     /* The library's number for the series of the last row that was stored. */
    uint64_t series_row; /* The guard's number for that row. */
    struct intake_options read;
    struct intake_sink sink, survey_sink;
    struct intake *intake;   /* Owned: that of the present pass. */
    struct intake *surveyed; /* Owned: the one that has surveyed all files, or NULL. */

    /* The file that is being read. */
    const char *name;
    enum cli_row_format format;
    bool is_promtool;       /* The format is that of lines, but they are samples. */
    enum intake_step step;  /* For lines and samples. */
    enum encoding encoding; /* Of the lines. */
    struct lines lines;     /* For line protocol. */
    struct dump dump;
    struct promtool promtool;
    bool is_dump;        /* It has named a context, so it is a dump of InfluxDB. */
    int64_t previous_ns; /* The timestamp of the previous line, or 0. */
    bool doubted;        /* The user was told that its precision looks wrong. */

    struct cli_refusals *refusals; /* Owned. */
};

/* The earlier passes report nothing but what stops the import. */
static bool is_storing(const struct store_run *run)
{
    return run->guard.pass == CLI_GUARD_STORE && run->step == INTAKE_STORE;
}

/* ---- Responses ---- */

static bool is_hopeless(struct store_run *run)
{
    return cli_refusals_are_hopeless(run->refusals);
}

static void name_bad(void *ctx, uint64_t line)
{
    struct store_run *run = ctx;

    if (is_storing(run) && run->bad++ < BAD_NAMED_MAX)
        cli_error(run->options->command, 0, "%s: line %" PRIu64 ": %s", run->name, line,
                  err_detail());
}

static void name_lost(void *ctx, uint64_t line)
{
    struct store_run *run = ctx;

    if (is_storing(run) && run->lost++ < BAD_NAMED_MAX)
        cli_error(run->options->command, 0, "%s: line %" PRIu64 ": %s", run->name, line,
                  err_detail());
}

static void note(void *ctx, uint64_t line, const char *text)
{
    struct store_run *run = ctx;

    if (is_storing(run) && run->notes++ < NOTES_MAX)
        cli_error(run->options->command, 0, "%s: line %" PRIu64 ": note: %s", run->name, line,
                  text);
}

/* ---- Line protocol ------------------------------------------------------------------------- */

static void doubt_time(struct store_run *run, uint32_t number)
{
    const struct line *line = run->lines.line;
    char doubt[EPOCH_DOUBT_SIZE];

    if (run->lines.parser.time_unit_ns > 1 && !run->doubted && line->has_time &&
        epoch_doubt(line->time_ns, run->lines.parser.time_unit_ns, doubt)) {
        run->doubted = true;
        note(run, number, doubt);
    }
}

static void on_good_line(void *ctx, uint32_t number)
{
    struct store_run *run = ctx;

    run->rows++;
    doubt_time(run, number);
}

/* Report the line, and the cause if that affects the whole file. */
static void on_bad_line(void *ctx, uint32_t number)
{
    struct store_run *run = ctx;
    struct slice raw = run->lines.parser.raw;
    const char *blank;
    int64_t ns;

    if (run->encoding == ENCODING_UTF8 && encoding_valid(raw) < raw.size)
        (void)intake_reject_encoding(raw);
    name_bad(run, number);
    while (raw.size > 0 && (unsigned char)raw.data[raw.size - 1] <= ' ')
        raw.size--;
    if (raw.size == 0)
        return;
    blank = memrchr(raw.data, ' ', raw.size);
    if (number == 1 && (*raw.data == '{' || *raw.data == '[')) {
        note(run, number, "for JSON, use millrace import --format jsonl");
    } else if (number == 1 && memchr(raw.data, '=', raw.size) == NULL) {
        note(run, number, "for CSV, use millrace import --format csv");
    } else if (number == 1 && memchr(raw.data, '\r', raw.size) != NULL) {
        note(run, number,
             "lines end with a carriage return alone: pipe them through tr '\\r' '\\n'");
    } else if (blank != NULL && !run->doubted) {
        struct slice time = {blank + 1, (size_t)(raw.data + raw.size - blank - 1)};

        run->doubted = epoch_read(time, run->lines.parser.time_unit_ns, &ns) == ERR_INVALID;
        if (run->doubted)
            note(run, number, err_detail());
    }
}

/* Parse the next line. In a dump it mostly has the head of the previous one, whose table and tags
 * are then kept. `head` is that of the previous line if it can be reused, and otherwise empty. */
static enum err parse_line(struct store_run *run, struct slice *head, bool *ret_continues)
{
    struct line_parser *parser = &run->lines.parser;
    struct line *line = run->lines.line;
    struct slice table = line->table;
    uint32_t tag_count = line->tag_count;
    const char *start = parser->at;
    enum err err;

    if (head->size > 0 && (size_t)(parser->end - start) > head->size && start[head->size] == ' ' &&
        memcmp(start, head->data, head->size) == 0)
        parser->known = (struct slice){start, head->size};
    err = line_parser_next(parser, line);
    *ret_continues = err == ERR_OK && line->table.size == 0;
    if (*ret_continues) {
        line->table = table;
        line->tag_count = tag_count;
    } else {
        *head = err == ERR_OK && line->head.data == start &&
                        memchr(start, '\\', line->head.size) == NULL
                    ? line->head
                    : (struct slice){0};
    }
    return err;
}

/* A text that was cut within a line often ends with a valid one, whose timestamp is gone or has
 * lost digits. */
static enum err check_end(struct store_run *run, const struct line *line)
{
    const struct line_parser *parser = &run->lines.parser;
    int64_t before_ns = run->previous_ns;

    run->previous_ns = line->has_time ? line->time_ns : 0;
    if (parser->at < parser->end || parser->at[-1] == '\n' || before_ns <= 0 ||
        run->previous_ns > before_ns / 5)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "the last line has no line ending, and its timestamp is missing or short, so "
                   "the input may be truncated; if it is complete, add the line ending");
}

/* As lines_write(), but through the intake. */
static enum err import_lines(struct store_run *run, struct slice text, bool more, size_t *ret_used)
{
    struct line_parser *parser = &run->lines.parser;
    struct line *line = run->lines.line;
    struct intake_typed typed = {line, .any_bytes = run->encoding == ENCODING_BYTES,
                                 .may_replace = run->is_dump};
    struct slice head = {0};
    enum err err = ERR_OK;

    stamps_fini(&run->lines.stamps);
    line_parser_feed(parser, text.data, text.size, parser->lines);
    parser->more = more;
    parser->encoding = run->encoding;
    while (err == ERR_OK && (err = parse_line(run, &head, &typed.continues)) != ERR_END) {
        if (err == ERR_OK)
            err = check_end(run, line);
        if (err == ERR_OK && !line->has_time && !is_storing(run))
            line->time_ns = stamps_reserve(clk_wall_ns(), 1);
        else if (err == ERR_OK)
            err = lines_date(&run->lines, run->m, line);
        if (err == ERR_OK) {
            doubt_time(run, parser->number);
            typed.line = parser->number;
            err = intake_take(run->intake, run->step, &typed);
        } else if (err != ERR_NO_MEMORY) {
            on_bad_line(run, parser->number);
            err = ERR_OK;
        }
    }
    *ret_used = (size_t)(parser->at - text.data);
    return err == ERR_END ? ERR_OK : err;
}

static enum err store_lines(void *ctx, struct slice text, bool more, size_t *ret_used)
{
    struct store_run *run = ctx;
    const char *mark = memchr(text.data, '#', text.size);

    if (mark != NULL && !run->options->has_encoding &&
        memmem(mark, text.size - (size_t)(mark - text.data), CLI_ROW_BYTES, strlen(CLI_ROW_BYTES)))
        run->encoding = ENCODING_BYTES;
    if (run->options->is_import)
        return import_lines(run, text, more, ret_used);
    run->m->encoding = run->encoding;
    return lines_write(&run->lines, run->m, text.data, text.size, more, ret_used);
}

/* Releases up to 0.2.0 export line protocol into files of any name. */
static bool begins_with_line(struct store_run *run, struct slice text)
{
    struct line_parser parser;
    bool good;

    line_parser_init(&parser, 1);
    line_parser_feed(&parser, text.data, text.size, 0);
    good = line_parser_next(&parser, run->lines.line) == ERR_OK && run->lines.line->has_time;
    line_parser_fini(&parser);
    return good;
}

/* ---- Samples of Prometheus ----------------------------------------------------------------- */

static enum err import_samples(struct store_run *run, struct slice text, bool more,
                               size_t *ret_used)
{
    struct promtool *reader = &run->promtool;
    struct slice rest = text;
    enum err err = ERR_OK;

    while (err == ERR_OK &&
           (err = promtool_next(reader, &rest, more, run->lines.line)) != ERR_END) {
        if (err == ERR_OK) {
            err = intake_take(run->intake, run->step,
                              &(struct intake_typed){run->lines.line, reader->line,
                                                     .continues = reader->continues,
                                                     .keeps_own_tags = true});
        } else if (err != ERR_CORRUPT) {
            name_bad(run, reader->line);
            err = ERR_OK;
        }
    }
    *ret_used = text.size - rest.size;
    return err == ERR_END ? ERR_OK : err;
}

/* ---- Dumps of InfluxDB --------------------------------------------------------------------- */

/* A connection writes to one database, so it is replaced. An empty name stands for that of --db. */
static enum err switch_target(struct store_run *run, const char *target)
{
    struct millrace_options connect = run->connect;
    struct millrace_counts counts;
    enum millrace_code code;
    struct millrace *next;

    if (strcmp(target, run->target) == 0)
        return ERR_OK;
    code = millrace_flush(run->m, UINT32_MAX);
    millrace_counts(run->m, &counts);
    if (code != MILLRACE_OK && (counts.rows_failed == 0 || is_hopeless(run)))
        return err_set((enum err)code, "%s", millrace_last_error(run->m));
    if (*target != '\0')
        connect.database = target;
    code = millrace_open_as(&connect, NULL, &next);
    if (code != MILLRACE_OK)
        return err_set((enum err)code, "%s", millrace_last_error(NULL));
    run->stored_rows += counts.rows_acknowledged;
    run->stored_points += counts.points_acknowledged;
    next->encoding = run->m->encoding;
    millrace_close(run->m);
    run->m = next;
    (void)snprintf(run->target, sizeof run->target, "%s", target);
    return ERR_OK;
}

static void expect_rows(void *ctx, struct slice table, int64_t first_ns, int64_t last_ns)
{
    struct store_run *run = ctx;

    cli_guard_expect(&run->guard, table, (struct cli_vacancy_range){first_ns, last_ns});
}

/* A scope that is not listed for lack of memory is only guarded in vain. */
static bool was_empty(const struct store_run *run, uint64_t scope)
{
    struct slice list = bytes_text(&run->empty_scopes);

    for (struct reader scopes = reader_on(list.data, list.size); reader_left(&scopes) > 0;)
        if (reader_u64(&scopes) == scope)
            return true;
    return false;
}

/* Send the rows that follow to a target. With `is_missing`, it has yet to be created. */
static enum err aim(struct store_run *run, const char *target, uint64_t scope, bool is_missing)
{
    enum err err = is_missing ? ERR_OK : switch_target(run, target);
    bool is_unguarded = is_missing || run->read.replaces;

    if (is_missing && !was_empty(run, scope))
        bytes_put_u64(&run->empty_scopes, scope);
    run->is_target_missing = is_missing;
    run->guard.m = is_unguarded ? NULL : run->m;
    run->guard.was_empty = was_empty(run, scope);
    run->guard.may_withhold = run->is_dump && run->read.is_pipe;
    run->guard.scope = scope;
    run->survey_sink.expect = is_unguarded || run->guard.was_empty ? NULL : expect_rows;
    intake_set_scope(run->intake, scope);
    return err;
}

/* `millrace write` has one destination, so it must not merge the policies of a dump. */
static enum err check_policy(struct store_run *run, const struct dump_policy *policy)
{
    return run->options->is_import ? cli_dump_check(&run->destinations, policy)
                                   : cli_dump_check_single(&run->destinations, policy);
}

static enum err on_declare(void *ctx, const struct dump_policy *policies, size_t count)
{
    struct store_run *run = ctx;
    enum err err = ERR_OK;

    if (run->options->is_import && is_storing(run) && !run->options->dry_run)
        return cli_dump_declare(&run->destinations, run->m, policies, count);
    for (size_t i = 0; i < count && err == ERR_OK; i++)
        err = check_policy(run, &policies[i]);
    return err;
}

static enum err on_select(void *ctx, const struct dump_policy *policy)
{
    struct store_run *run = ctx;
    char target[CLI_DUMP_TARGET_SIZE] = "";
    uint64_t scope = cli_dump_scope(policy);
    bool exists = true;
    enum err err = check_policy(run, policy);

    if (err == ERR_OK && !run->options->is_import)
        note(run, run->lines.parser.lines,
             "the database and retention policy in this comment are ignored; millrace import keeps "
             "them apart");
    if (err != ERR_OK || !run->options->is_import)
        return err;
    run->is_dump = true;
    /* These surveys only count types, and need nothing of the site. */
    if (run->step != INTAKE_STORE && (run->read.is_pipe || run->read.replaces)) {
        intake_set_scope(run->intake, scope);
        return ERR_OK;
    }
    err = cli_guard_flush(&run->guard);
    if (err == ERR_OK && is_storing(run) && !run->options->dry_run)
        err = cli_dump_select(&run->destinations, run->m, policy, target);
    else if (err == ERR_OK)
        err = cli_dump_find(&run->destinations, run->m, policy, target, &exists);
    return err == ERR_OK ? aim(run, target, scope, !exists) : err;
}

static void on_other_line(void *ctx, struct slice line, bool skipped)
{
    struct store_run *run = ctx;
    char text[ERR_DETAIL_MAX];

    run->lines.parser.lines++;
    if (skipped) {
        (void)snprintf(text, sizeof text, "the statement \"%s\" is not executed", quote(line).text);
        note(run, run->lines.parser.lines, text);
    }
}

/* ---- The sink of the intake ---------------------------------------------------------------- */

static enum err fetch_tags(void *ctx, struct slice table, struct bytes *out)
{
    struct store_run *run = ctx;
    enum err err = cli_columns_tags(run->m, run->connect.timeout_ms, table, out);

    if (err != ERR_DENIED)
        return err;
    run->read.is_blind = true;
    run->read.keeps_last = false;
    if (run->read.replaces && run->read.tags != NULL)
        return ERR_OK;
    return err_set(ERR_CANCELED,
                   "this client may not read the database, so the import can check neither tags "
                   "nor stored values: check --db, give the client the role reader for it, or add "
                   "--replace and name all tag columns with --tags (--tags '' if there is none)");
}

static enum err look_up_types(void *ctx, struct line *row, bool any_bytes)
{
    struct store_run *run = ctx;
    enum err err = run->is_target_missing ? ERR_OK : cli_columns_look_up(run->m, row);

    (void)any_bytes;
    if (err == ERR_DENIED && !run->options->dry_run)
        return run->read.replaces ? ERR_OK : cli_guard_refuse_blind();
    return err != ERR_DENIED
               ? err
               : err_set(ERR_CANCELED, "this client may not read the database, so a dry run cannot "
                                       "tell what would be stored: give it the role reader too");
}

static enum err settle_types(void *ctx, struct line *row, bool any_bytes)
{
    struct store_run *run = ctx;

    return is_storing(run) && !run->options->dry_run ? cli_columns_declare(run->m, row, any_bytes)
                                                     : look_up_types(run, row, any_bytes);
}

static enum err store_row(void *ctx, const struct line *row, const struct cli_held_origin *origin)
{
    struct store_run *run = ctx;
    enum err err = ERR_OK;

    run->m->encoding = origin->any_bytes ? ENCODING_BYTES : ENCODING_UTF8;
    if (run->options->dry_run) {
        run->dry_points += row->field_count;
        run->rows++;
        return ERR_OK;
    }
    if (!origin->continues || run->series_row + 1 != origin->number)
        err = names_series(run->m->names, row->table, row->tags, row->tag_count, &run->series);
    if (err != ERR_OK)
        return err;
    run->series_row = origin->number;
    err = client_write_fitted(run->m, run->series, row->time_ns, row->fields, row->field_count);
    run->rows += err == ERR_OK;
    return err;
}

static enum err guard_row(void *ctx, const struct line *row, bool any_bytes)
{
    struct store_run *run = ctx;
    struct cli_held_origin origin = {.line = intake_line(run->intake),
                                     .any_bytes = any_bytes,
                                     .continues = intake_continues(run->intake),
                                     .is_doubtful = intake_is_doubtful(run->intake),
                                     .has_vague_nan = run->is_promtool};

    return cli_guard_row(&run->guard, row, origin);
}

/* ---- Staleness markers --------------------------------------------------------------------- */

static enum err parse_marker(struct store_run *run, struct slice text)
{
    struct line_parser *parser = &run->lines.parser;
    struct line *line = run->lines.line;
    enum err err;

    line_parser_feed(parser, text.data, text.size, parser->lines);
    parser->more = false;
    parser->encoding = run->encoding;
    err = line_parser_next(parser, line);
    if (err != ERR_OK)
        return err;
    if (!line->has_time)
        return err_set(ERR_INVALID, "the staleness marker has no timestamp");
    for (uint32_t i = 0; i < line->field_count; i++)
        line->fields[i] =
            (struct line_field){line->fields[i].name, FIELD_FLOAT, .bits = MARKER_BITS};
    return check_end(run, line);
}

static enum err store_marker(void *ctx, struct slice text)
{
    struct store_run *run = ctx;
    struct intake_typed typed = {run->lines.line, .any_bytes = run->encoding == ENCODING_BYTES};
    enum err err = parse_marker(run, text);

    typed.line = run->lines.parser.number;
    if (err == ERR_OK && run->options->is_import)
        return intake_take(run->intake, run->step, &typed);
    if (err == ERR_OK)
        err = store_row(run, run->lines.line,
                        &(struct cli_held_origin){.any_bytes = typed.any_bytes});
    if (!lines_is_bad(err))
        return err == ERR_END ? ERR_OK : err;
    name_bad(run, typed.line);
    return ERR_OK;
}

/* ---- Files --------------------------------------------------------------------------------- */

static void drop_start(struct bytes *text, size_t size)
{
    text->size -= size;
    if (size > 0)
        memmove(text->data, text->data + size, text->size);
}

/* Report the error that has ended a pass. Returns an exit code. */
static int fail(struct store_run *run, enum err err)
{
    const char *command = run->options->command;
    const struct cli_guard *guard = &run->guard;

    if (err == ERR_CANCELED && guard->differences > 0 && guard->refusal[0] != '\0') {
        cli_error(command, 0, "%s", guard->refusal);
        return cli_error(command, CLI_USAGE,
                         "the import would replace at least %s, so it stops. If the rows are of "
                         "another device, give them a tag with --tag NAME=VALUE, or choose another "
                         "table or database. If they are corrections, add --replace",
                         plural(guard->differences, "stored value").text);
    }
    if (err == ERR_CANCELED || err == ERR_CORRUPT)
        return cli_error(command, err == ERR_CANCELED ? CLI_USAGE : CLI_FAILED, "%s: %s", run->name,
                         err_detail());
    return cli_failed(command, run->m, client_fail(run->m, err));
}

/* Take the complete records of a text. */
static enum err feed(struct store_run *run, struct slice text, bool more, size_t *ret_used)
{
    const struct dump_sink sink = {run,         on_declare,    on_select,
                                   store_lines, on_other_line, store_marker};

    if (run->is_promtool)
        return import_samples(run, text, more, ret_used);
    if (run->format == CLI_ROW_LINE)
        return dump_feed(&run->dump, &sink, text, more, ret_used);
    if (run->step == INTAKE_STORE)
        return intake_feed(run->intake, text, more, ret_used);
    return intake_survey(run->intake, text, more, run->step == INTAKE_CHECK, ret_used);
}

/* Return to the start of the file. Errors: ERR_NO_MEMORY, and those of the site. */
static enum err begin_text(struct store_run *run)
{
    enum err err;

    dump_reset(&run->dump);
    lines_fini(&run->lines);
    err = lines_init(&run->lines, run->read.unit_ns, "--precision ");
    run->lines.on_bad = on_bad_line;
    run->lines.on_row = on_good_line;
    run->lines.ctx = run;
    run->promtool = (struct promtool){.unit_ns = run->read.unit_ns};
    run->encoding = run->read.encoding;
    run->doubted = run->is_dump = false;
    run->previous_ns = 0;
    return err == ERR_OK ? aim(run, "", 0, false) : err;
}

static enum err read_survey(struct source *source, struct bytes *text)
{
    enum err err = text->size > 0 ? ERR_OK : source_read(source, text);
    uint64_t until_ms = clk_now_ns() / NS_PER_MS + SURVEY_MS;

    while (err == ERR_OK && text->size < INTAKE_SURVEY_SIZE) {
        uint64_t now_ms = clk_now_ns() / NS_PER_MS;

        if (!source_is_ready(source, now_ms < until_ms ? (int)(until_ms - now_ms) : 0))
            break;
        err = source_read(source, text);
    }
    return err;
}

/* Read the start of the file, and correct the format that its name or the default has given. */
static void detect_format(struct store_run *run, struct source *source, struct bytes *text,
                          struct err_note *ret_read)
{
    bool detects = run->options->by_name && run->read.table == NULL;
    enum err err = ERR_OK;

    while (detects && err == ERR_OK && text->size < FIRST_LINE_MAX &&
           memchr(bytes_text(text).data, '\n', text->size) == NULL)
        err = source_read(source, text);
    if (detects && logger_detect(bytes_text(text)) != LOGGER_NONE)
        run->format = CLI_ROW_CSV;
    if (err == ERR_OK && run->options->is_import)
        err = read_survey(source, text);
    err_save(ret_read, err);
    run->is_promtool = run->options->is_promtool ||
                       (run->options->by_name && promtool_detect(&run->promtool, bytes_text(text)));
    if (run->is_promtool || (detects && begins_with_line(run, bytes_text(text))))
        run->format = CLI_ROW_LINE;
}

static int check_options(const struct store_run *run)
{
    const char *stray = cli_option_given("table tags time omit zone dates decimal time-format ");

    if (run->format != CLI_ROW_LINE || stray == NULL)
        return CLI_OK;
    return cli_error(
        run->options->command, CLI_USAGE,
        "%s: --%s does not apply to %s; for other input, use --format csv or --format jsonl",
        run->name, stray, run->is_promtool ? "promtool's samples" : "line protocol");
}

/* Stop only for a missing option. Other errors are reported when the file has its turn. What
 * follows a file that could not be checked is not checked either, since that may add tags. */
static int survey_text(struct store_run *run, struct source *source, struct bytes *text,
                       enum err read)
{
    enum err err = ERR_OK;

    run->step = run->previewed < PREVIEW_SIZE || (run->format == CLI_ROW_LINE && run->bytes == 0)
                    ? INTAKE_CHECK
                    : INTAKE_COUNT;
    run->previewed += text->size;
    while (err == ERR_OK && (read == ERR_OK || read == ERR_END)) {
        size_t used = 0;

        err = feed(run, bytes_text(text), read == ERR_OK, &used);
        drop_start(text, used);
        if (used > 0 && err == ERR_OK)
            run->step = INTAKE_COUNT;
        cli_progress_show(run->bytes + source_bytes(source), 0);
        if (err == ERR_OK && read == ERR_END)
            err = ERR_END;
        if (err == ERR_OK)
            read = source_read(source, text);
    }
    if (err == ERR_CANCELED && (run->step == INTAKE_CHECK || run->format == CLI_ROW_LINE))
        return fail(run, err);
    if (err != ERR_END)
        run->previewed = PREVIEW_SIZE;
    if (err != ERR_END && err != ERR_OK && !run->read.replaces)
        cli_guard_expect_anything(&run->guard);
    return CLI_OK;
}

/* A pipe cannot be surveyed to its end, so the lines at its start decide the types. Their errors
 * will come again, so only a conflict among them ends the import here. */
static enum err survey_start(struct store_run *run, struct slice text, bool more)
{
    enum err err;

    run->step = INTAKE_CHECK;
    err = feed(run, text, more, &(size_t){0});
    run->step = INTAKE_STORE;
    return err == ERR_CANCELED ? err : begin_text(run);
}

/* A pipe may stay open for days, so rows must not wait for a full batch. */
static bool is_flush_due(const struct store_run *run, const struct source *source)
{
    uint64_t held_ms = (clk_now_ns() - run->guard.held_since_ns) / NS_PER_MS;

    return run->read.is_pipe && run->guard.held_since_ns != 0 &&
           !source_is_ready(source, held_ms < HOLD_MS ? (int)(HOLD_MS - held_ms) : 0);
}

/* The rows before a corrupt part are stored, so the earlier passes check them and go on. */
static int read_text(struct store_run *run, struct source *source, struct bytes *text,
                     struct err_note *read)
{
    enum err err = ERR_OK;

    if (run->options->is_import && run->read.is_pipe && run->format == CLI_ROW_LINE)
        err = survey_start(run, bytes_text(text), read->code != ERR_END);
    while (err == ERR_OK) {
        size_t used = 0;

        err = feed(run, bytes_text(text), read->code != ERR_END, &used);
        if (err != ERR_OK || read->code != ERR_OK || run->guard.has_enough || is_hopeless(run))
            break;
        drop_start(text, used);
        cli_progress_show(run->bytes + source_bytes(source), run->rows);
        if (is_flush_due(run, source))
            err = cli_guard_flush(&run->guard);
        if (err == ERR_OK)
            err_save(read, source_read(source, text));
    }
    if (err != ERR_OK && (err != ERR_CORRUPT || is_storing(run)))
        return fail(run, err);
    if (read->code != ERR_OK && read->code != ERR_END && is_storing(run))
        return cli_error(run->options->command, CLI_FAILED, "%s: %s", run->name, read->detail);
    return CLI_OK;
}

static int read_source(struct store_run *run, struct source *source)
{
    struct bytes text = {0};
    struct err_note read;
    enum err err;
    int code;

    detect_format(run, source, &text, &read);
    intake_begin(run->intake, run->format == CLI_ROW_JSONL);
    code = cli_input_check_start(bytes_text(&text)) == ERR_OK ? check_options(run)
                                                              : fail(run, ERR_CORRUPT);
    if (code == CLI_OK && run->guard.pass == CLI_GUARD_SURVEY)
        code = survey_text(run, source, &text, read.code);
    else if (code == CLI_OK)
        code = read_text(run, source, &text, &read);
    if ((code == CLI_OK || code == CLI_FAILED) && (err = cli_guard_end(&run->guard)) != ERR_OK)
        code = fail(run, err);
    run->bytes += source_bytes(source);
    bytes_fini(&text);
    return code;
}

static int read_named(struct store_run *run, const char *name)
{
    bool is_stdin = strcmp(name, "-") == 0;
    uint64_t records = run->rows + run->bad + run->lost;
    struct source *source;
    enum err err;
    int fd, code;

    run->name = run->guard.name = is_stdin ? "standard input" : name;
    run->read.path = is_stdin ? NULL : name;
    run->step = INTAKE_STORE;
    if (cli_input_open(name, &fd) != ERR_OK)
        return cli_error(run->options->command, CLI_FAILED, "%s: %s", run->name, err_detail());
    if (isatty(fd))
        cli_progress_stop();
    if (!run->options->by_name || !cli_file_format(name, &run->format))
        run->format = run->options->format;
    source = source_new(fd);
    err = source != NULL ? begin_text(run) : err_set(ERR_NO_MEMORY, "out of memory");
    code = err == ERR_OK ? read_source(run, source) : fail(run, err);
    if (code == CLI_OK && (!is_stdin || run->options->is_import) && is_storing(run) &&
        run->rows + run->bad + run->lost == records && !is_hopeless(run))
        cli_error(run->options->command, 0, "%s: note: the input has no rows", run->name);
    source_free(source);
    close(fd);
    return code;
}

/* ---- The summary --------------------------------------------------------------------------- */

static uint64_t subtract(uint64_t from, uint64_t count)
{
    return from > count ? from - count : 0;
}

/* A row that replaces or repeats another is acknowledged, but adds none to the site. */
static void print_counts(struct store_run *run, const struct millrace_counts *counts)
{
    const struct intake_summary *summary = intake_summary(run->intake);
    const struct cli_store_options *options = run->options;
    double seconds = (double)(clk_now_ns() - run->started_ns) / 1e9;
    uint64_t taken = options->dry_run ? run->rows : counts->rows_acknowledged + run->stored_rows;
    uint64_t rows = subtract(taken, summary->replaced + summary->duplicates);
    uint64_t points = subtract(counts->points_acknowledged + run->stored_points + run->dry_points,
                               summary->repeated_values);

    if (options->json) {
        printf("{\"rows\":%" PRIu64 ",\"stored\":%" PRIu64 ",\"points\":%" PRIu64
               ",\"failed\":%" PRIu64 ",\"bad_lines\":%" PRIu64 ",\"seconds\":%.3f",
               run->rows, options->dry_run ? 0 : rows, options->dry_run ? 0 : points,
               run->rows - taken, run->bad, seconds);
        if (summary->known->index.used > 0) {
            printf(",\"bad_values\":%" PRIu64 ",\"replaced\":%" PRIu64 ",\"duplicates\":%" PRIu64
                   ",\"understood\":",
                   run->lost, summary->replaced, summary->duplicates);
            cli_understood_print_json(stdout, summary);
        }
        puts("}");
    } else if (options->dry_run) {
        cli_understood_print(stdout, summary, COLUMNS_SHOWN_DRY);
        printf("%s (%s) would be stored; nothing was changed\n", plural(rows, "row").text,
               plural(points, "point").text);
    } else {
        cli_understood_print(stderr, summary, COLUMNS_SHOWN);
        fprintf(stderr, "%s (%s) stored in %.1f s, %.0f rows/s%s\n", plural(rows, "row").text,
                plural(points, "point").text, seconds, (double)taken / (seconds > 0 ? seconds : 1),
                taken < run->rows ? "; other rows were NOT acknowledged:" : "");
    }
    (void)fflush(stdout);
}

static int finish(struct store_run *run, int code)
{
    const struct cli_store_options *options = run->options;
    enum millrace_code flushed = millrace_flush(run->m, UINT32_MAX);
    struct millrace_counts counts;

    millrace_counts(run->m, &counts);
    cli_progress_stop();
    if (run->notes > NOTES_MAX)
        cli_error(options->command, 0, "%s not shown",
                  plural_either(run->notes - NOTES_MAX, "more note is", "more notes are").text);
    print_counts(run, &counts);
    if (run->bad > 0)
        cli_error(options->command, 0, "%s skipped%s",
                  plural_either(run->bad, "invalid line was", "invalid lines were").text,
                  run->bad > BAD_NAMED_MAX ? "; the first ones are listed above" : "");
    if (run->lost > 0)
        cli_error(options->command, 0, "%s skipped%s",
                  plural_either(run->lost, "invalid value was", "invalid values were").text,
                  run->lost > BAD_NAMED_MAX ? "; the first ones are listed above" : "");
    if (flushed != MILLRACE_OK && counts.rows_failed == 0 && code == CLI_OK)
        code = cli_failed(options->command, run->m, flushed);
    code = cli_refusals_print(run->refusals, options->command, code);
    return code == CLI_OK && run->bad + run->lost > 0 ? CLI_FAILED : code;
}

/* ---- Passes -------------------------------------------------------------------------------- */

/* Each pass has an intake of its own. That of the last one, or of one that fails, stays for the
 * summary. Only the last one reads pipes. */
static int run_pass(struct store_run *run, char **names, int count)
{
    static const char *const titles[] = {[CLI_GUARD_SURVEY] = "import (survey)",
                                         [CLI_GUARD_COMPARE] = "import (comparison)",
                                         [CLI_GUARD_CONFIRM] = "import (comparison)"};
    enum cli_guard_pass pass = run->guard.pass;
    struct intake *intake =
        intake_new(&run->read, pass == CLI_GUARD_SURVEY ? &run->survey_sink : &run->sink);
    int code = CLI_OK;

    if (intake == NULL)
        return cli_error(run->options->command, CLI_FAILED, "out of memory");
    if (run->intake != run->surveyed)
        intake_free(run->intake);
    run->intake = intake;
    if (pass == CLI_GUARD_SURVEY)
        run->surveyed = intake;
    else if (run->surveyed != NULL)
        intake_use_survey(intake, run->surveyed);
    run->bytes = 0;
    cli_progress_start(pass == CLI_GUARD_STORE ? run->options->command : titles[pass], "rows",
                       cli_input_size(names, count));
    for (int i = 0; i < count && code == CLI_OK && !run->guard.has_enough; i++) {
        run->read.has_more_texts = i + 1 < count;
        run->read.is_pipe = run->guard.is_pipe = !cli_input_is_file(names[i]);
        if (pass == CLI_GUARD_STORE || !run->read.is_pipe)
            code = read_named(run, names[i]);
        else
            run->previewed = PREVIEW_SIZE;
    }
    cli_progress_stop();
    return code;
}

static int store_all(struct store_run *run, char **names, int count)
{
    bool is_last = false;
    int code = CLI_OK;

    for (int i = 0; i < count; i++)
        if (strcmp(names[i], "-") != 0 && access(names[i], R_OK) != 0)
            return cli_error(run->options->command, CLI_FAILED, "%s: %s", names[i],
                             strerror(errno));
    if (!run->options->has_encoding)
        run->read.encoding = run->m->encoding;
    run->started_ns = clk_now_ns();
    run->previewed = count > 1 ? 0 : PREVIEW_SIZE; /* A single file is checked in its turn. */
    run->guard.pass = run->options->is_import ? CLI_GUARD_SURVEY : CLI_GUARD_STORE;
    if (run->options->is_import && !run->read.replaces &&
        cli_columns_are_none(run->m, run->connect.timeout_ms))
        bytes_put_u64(&run->empty_scopes, 0);
    while (code == CLI_OK && !is_last) {
        enum err err;

        is_last = run->guard.pass == CLI_GUARD_STORE;
        code = run_pass(run, names, count);
        if (code == CLI_OK && !is_last && (err = cli_guard_advance(&run->guard)) != ERR_OK)
            code = fail(run, err);
    }
    return run->intake != NULL ? finish(run, code) : code;
}

int cli_store(const struct cli_store_options *options, char **names, int count)
{
    static char dash[] = "-", *standard_input[] = {dash};
    struct store_run *run = calloc(1, sizeof *run);
    int code;

    if (run == NULL || (run->refusals = cli_refusals_new()) == NULL) {
        free(run);
        return cli_error(options->command, CLI_FAILED, "out of memory");
    }
    run->options = options;
    run->read = options->read;
    run->sink = (struct intake_sink){.ctx = run,
                                     .tags = fetch_tags,
                                     .types = settle_types,
                                     .row = guard_row,
                                     .bad = name_bad,
                                     .note = note,
                                     .lost = name_lost,
                                     .peek = look_up_types};
    run->survey_sink = run->sink;
    run->guard.release = store_row;
    run->guard.reject = name_bad;
    run->guard.ctx = run;
    run->guard.timeout_ms = options->connect.timeout_ms;
    run->destinations.rename = options->connect.database;
    run->connect = options->connect;
    run->connect.on_ack = cli_refusals_on_ack;
    run->connect.ctx = run->refusals;
    code = cli_open(options->command, &run->connect, &run->m);
    if (code == CLI_OK) {
        code = count > 0 ? store_all(run, names, count) : store_all(run, standard_input, 1);
        millrace_close(run->m); /* Every row was acknowledged, or its failure was reported. */
    }
    if (run->intake != run->surveyed)
        intake_free(run->intake);
    intake_free(run->surveyed);
    cli_guard_fini(&run->guard);
    bytes_fini(&run->empty_scopes);
    dump_reset(&run->dump);
    lines_fini(&run->lines);
    cli_refusals_free(run->refusals);
    free(run);
    return code;
}

/* ---- Options ------------------------------------------------------------------------------- */

int cli_store_precision(const struct cli_option *option, char *value)
{
    struct cli_store_options *store = option->ctx;

    store->read.unit_ns = line_time_unit(value, strlen(value));
    if (store->read.unit_ns == 0)
        return cli_option_refuse(option, value, "expected ns, us, ms, s, m or h");
    return CLI_OK;
}

int cli_store_encoding(const struct cli_option *option, char *value)
{
    struct cli_store_options *store = option->ctx;

    store->has_encoding = true;
    if (!encoding_parse((struct slice){value, strlen(value)}, &store->read.encoding))
        return cli_option_refuse(option, value,
                                 "expected " ENCODING_NAMES "; UTF-16 needs no option");
    return CLI_OK;
}
