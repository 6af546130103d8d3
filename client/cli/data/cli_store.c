#include "client/cli/data/cli_store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_progress.h"
#include "client/cli/data/cli_dump.h"
#include "client/cli/data/cli_influxql.h"
#include "client/cli/data/cli_understood.h"
#include "client/cli/output/cli_file.h"
#include "client/cli/read/dump.h"
#include "client/cli/read/logger.h"
#include "client/cli/read/source.h"
#include "client/lib/client_policy.h"
#include "client/lib/lines.h"
#include "client/millrace.h"
#include "storage/base/clk.h"
#include "storage/text/epoch.h"
#include "storage/text/plural.h"
#include "storage/text/quote.h"

/* ---- The store ------------------------------------------------------------------------------- */

enum {
    SURVEY_MS = 500, /* The survey of a pipe reads what arrives within this time. */
    /* Several files are all checked before the first is stored, up to this many bytes. */
    PREVIEW_SIZE = 8 << 20,
    COLUMNS_SHOWN = 40,
    COLUMNS_SHOWN_DRY = 2048,
    FIRST_LINE_MAX = 4096, /* Bytes that are enough to recognize the file of a logger. */
    BAD_NAMED_MAX = 10,
    NOTES_MAX = 30,
};

/* Rows that the site rejected for the same reason. */
struct refusal {
    uint64_t rows;
    char text[ERR_DETAIL_MAX]; /* The message of the first rejection. */
};

struct store_run {
    const struct cli_store_options *options;
    struct millrace_options connect;
    struct millrace *m;
    struct cli_dump destinations;
    char target[CLI_DUMP_TARGET_SIZE];   /* The database of `m`, if a dump has chosen it. */
    uint64_t stored_rows, stored_points; /* Stored through the connections before `m`. */
    uint64_t rows, bad, lost, notes;
    uint64_t dry_points; /* The values that a dry run would store. */
    uint64_t previewed;  /* The bytes that have been checked in advance. */
    bool is_preview;     /* Files are only surveyed. */
    uint64_t bytes;      /* The size of the earlier files. */
    uint64_t started_ns;
    struct intake_options read;
    struct intake *intake;   /* Owned. For CSV and JSON. */
    struct intake *surveyed; /* Owned: the one that has surveyed all files, or NULL. */

    /* The file that is being read. */
    const char *name;
    enum cli_row_format format;
    struct lines lines; /* For line protocol. */
    struct dump dump;
    bool doubted; /* The user was told that its precision looks wrong. */

    /* Written by the client library's thread, under `mutex`. */
    pthread_mutex_t mutex;
    struct refusal refusals[ERR_COUNT];
    bool hopeless; /* The error does not concern just one row, so all others would fail too. */
};

/* ---- Responses ---- */

static bool is_rows_own_fault(enum millrace_code code)
{
    return code == MILLRACE_TOO_OLD || code == MILLRACE_LIMIT || code == MILLRACE_TYPE_CONFLICT ||
           code == MILLRACE_INVALID || code == MILLRACE_TOO_LARGE;
}

static void on_ack(void *ctx, const struct millrace_ack *ack)
{
    struct store_run *run = ctx;

    if (ack->code == MILLRACE_OK || (int)ack->code >= ERR_COUNT)
        return;
    pthread_mutex_lock(&run->mutex);
    if (run->refusals[ack->code].rows == 0)
        (void)snprintf(run->refusals[ack->code].text, ERR_DETAIL_MAX, "%s", ack->text);
    run->refusals[ack->code].rows += ack->rows;
    run->hopeless |= !is_rows_own_fault(ack->code);
    pthread_mutex_unlock(&run->mutex);
}

static bool is_hopeless(struct store_run *run)
{
    bool hopeless;

    pthread_mutex_lock(&run->mutex);
    hopeless = run->hopeless;
    pthread_mutex_unlock(&run->mutex);
    return hopeless;
}

static void name_bad(void *ctx, uint64_t line)
{
    struct store_run *run = ctx;

    if (run->bad++ < BAD_NAMED_MAX)
        cli_error(run->options->command, 0, "%s: line %" PRIu64 ": %s", run->name, line,
                  err_detail());
}

static void name_lost(void *ctx, uint64_t line)
{
    struct store_run *run = ctx;

    if (run->lost++ < BAD_NAMED_MAX)
        cli_error(run->options->command, 0, "%s: line %" PRIu64 ": %s", run->name, line,
                  err_detail());
}

static void note(void *ctx, uint64_t line, const char *text)
{
    struct store_run *run = ctx;

    if (!run->is_preview && run->notes++ < NOTES_MAX)
        cli_error(run->options->command, 0, "%s: line %" PRIu64 ": note: %s", run->name, line,
                  text);
}

/* ---- Line protocol ------------------------------------------------------------------------- */

static void on_good_line(void *ctx, uint32_t number)
{
    struct store_run *run = ctx;
    const struct line *line = run->lines.line;
    char doubt[EPOCH_DOUBT_SIZE];

    run->rows++;
    if (!run->doubted && line->has_time &&
        epoch_doubt(line->time_ns, run->lines.parser.time_unit_ns, doubt)) {
        run->doubted = true;
        note(run, number, doubt);
    }
}

/* Report the line, and the cause if that affects the whole file. */
static void on_bad_line(void *ctx, uint32_t number)
{
    struct store_run *run = ctx;
    struct slice raw = run->lines.parser.raw;
    const char *blank;
    int64_t ns;

    if (run->m->encoding == ENCODING_UTF8 && encoding_valid(raw) < raw.size)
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

/* As lines_write(), for a dry run. */
static enum err check_lines(struct store_run *run, struct slice text, bool more, size_t *ret_used)
{
    struct line_parser *parser = &run->lines.parser;
    enum err err;

    line_parser_feed(parser, text.data, text.size, parser->lines);
    parser->more = more;
    parser->encoding = run->m->encoding;
    while ((err = line_parser_next(parser, run->lines.line)) != ERR_END && err != ERR_NO_MEMORY) {
        if (err == ERR_OK) {
            run->dry_points += run->lines.line->field_count;
            on_good_line(run, parser->number);
        } else {
            on_bad_line(run, parser->number);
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
        run->m->encoding = ENCODING_BYTES;
    if (run->options->dry_run)
        return check_lines(run, text, more, ret_used);
    run->lines.now_ns = clk_wall_ns();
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
    code = millrace_flush(run->m, connect.timeout_ms + 1000);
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

static enum err on_declare(void *ctx, const struct dump_policy *policies, size_t count)
{
    struct store_run *run = ctx;
    enum err err = ERR_OK;

    for (size_t i = 0; run->options->dry_run && i < count && err == ERR_OK; i++)
        err = cli_dump_check(&run->destinations, &policies[i]);
    return !run->options->reads_dumps || run->options->dry_run
               ? err
               : cli_dump_declare(&run->destinations, run->m, policies, count);
}

static enum err on_select(void *ctx, const struct dump_policy *policy)
{
    struct store_run *run = ctx;
    char target[CLI_DUMP_TARGET_SIZE];
    enum err err;

    if (!run->options->reads_dumps) {
        note(run, run->lines.parser.lines,
             "the database and retention policy in this comment are ignored; millrace import keeps "
             "them apart");
        return ERR_OK;
    }
    if (run->options->dry_run)
        return cli_dump_check(&run->destinations, policy);
    err = cli_dump_select(&run->destinations, run->m, policy, target);
    return err == ERR_OK ? switch_target(run, target) : err;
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

/* ---- CSV and JSON -------------------------------------------------------------------------- */

static enum err fetch_tags(void *ctx, struct slice table, struct bytes *out)
{
    struct store_run *run = ctx;
    char name[NAME_SIZE_MAX + 1];
    struct millrace_query query = {
        .table = name, .about = "labels", .timeout_ms = run->options->connect.timeout_ms};
    struct millrace_result *result;
    struct millrace_value tag;
    enum millrace_code code;

    (void)snprintf(name, sizeof name, "%.*s", (int)table.size, table.data);
    code = millrace_query(run->m, &query, &result);
    if (code == MILLRACE_DENIED && run->read.tags == NULL)
        note(run, 1, "no permission to read the tag keys of the table: specify them with --tags");
    if (code == MILLRACE_NOT_FOUND || code == MILLRACE_DENIED)
        return ERR_OK;
    if (code != MILLRACE_OK)
        return err_set((enum err)code, "cannot read the tag keys of the table: %s",
                       millrace_last_error(run->m));
    for (size_t i = 0; i < millrace_result_rows(result) && i < CLI_ROW_TAGS_MAX; i++)
        if (millrace_result_get(result, i, 0, &tag))
            bytes_put_string(out, tag.as.s.data, tag.as.s.size);
    millrace_result_free(result);
    return out->failed ? err_set(ERR_NO_MEMORY, "the tags of the table") : ERR_OK;
}

static enum err fetch_types(void *ctx, struct line *row, bool any_bytes)
{
    struct millrace *m = ((struct store_run *)ctx)->m;
    struct table *table;
    uint32_t series = 0;
    enum err err = client_policy_follow(m);

    if (err == ERR_OK)
        err = names_series(m->names, row->table, row->tags, row->tag_count, &series);
    if (err != ERR_OK)
        return err;
    m->encoding = any_bytes ? ENCODING_BYTES : ENCODING_UTF8;
    table = names_table(m->names, names_series_at(m->names, series)->table);
    err = client_declare(m, table, row->fields, row->field_count);
    for (uint32_t i = 0; i < row->field_count && err == ERR_OK; i++) {
        struct field *field;

        err = names_field(table, row->fields[i].name.data, row->fields[i].name.size, &field);
        if (err == ERR_OK)
            row->fields[i].type = field->type;
    }
    return err;
}

/* As fetch_types(), but without creating a field or the database. */
static enum err look_up_types(void *ctx, struct line *row, bool any_bytes)
{
    struct store_run *run = ctx;
    char table[NAME_SIZE_MAX + 1], statement[CLI_INFLUXQL_NAME_SIZE + 128];
    struct statement_item cells[2];
    struct bytes response = {0};
    struct reader reader;
    enum err err;

    (void)any_bytes;
    (void)snprintf(table, sizeof table, "%.*s", (int)row->table.size, row->table.data);
    (void)snprintf(statement, sizeof statement, "SHOW FIELD KEYS FROM %s",
                   cli_influxql_name(table).text);
    err = cli_influxql_fetch(run->m, statement, NULL, &response);
    reader = reader_on(response.data, response.size);
    while (err == ERR_OK && cli_influxql_row(&reader, cells, 2))
        for (uint32_t i = 0; i < row->field_count; i++)
            for (int type = FIELD_FLOAT;
                 type < FIELD_TYPE_END && slice_equal(cells[0].text, row->fields[i].name); type++)
                if (slice_is(cells[1].text, field_type_name((enum field_type)type)))
                    row->fields[i].type = (enum field_type)type;
    bytes_fini(&response);
    if (err == ERR_DENIED)
        note(run, 1, "no permission to read the types of the table, which may be different");
    return err == ERR_NOT_FOUND || err == ERR_DENIED ? ERR_OK : err;
}

static enum err count_row(void *ctx, const struct line *row, bool any_bytes)
{
    struct store_run *run = ctx;

    (void)any_bytes;
    run->rows++;
    run->dry_points += row->field_count;
    return ERR_OK;
}

static enum err store_row(void *ctx, const struct line *row, bool any_bytes)
{
    struct store_run *run = ctx;
    enum err err;

    run->m->encoding = any_bytes ? ENCODING_BYTES : ENCODING_UTF8;
    err = lines_write_row(run->m, row, 0);
    run->rows += err == ERR_OK;
    return err;
}

/* ---- Files --------------------------------------------------------------------------------- */

static void drop_start(struct bytes *text, size_t size)
{
    text->size -= size;
    if (size > 0)
        memmove(text->data, text->data + size, text->size);
}

/* Store the complete records of the text, and leave the rest in it. */
static int store_text(struct store_run *run, struct bytes *text, bool more)
{
    const char *command = run->options->command;
    const struct dump_sink sink = {run, on_declare, on_select, store_lines, on_other_line};
    size_t used = 0;
    enum err err = run->format == CLI_ROW_LINE
                       ? dump_feed(&run->dump, &sink, bytes_text(text), more, &used)
                       : intake_feed(run->intake, bytes_text(text), more, &used);

    if (err == ERR_CANCELED || err == ERR_CORRUPT)
        return cli_error(command, err == ERR_CANCELED ? CLI_USAGE : CLI_FAILED, "%s: %s", run->name,
                         err_detail());
    if (err != ERR_OK)
        return cli_failed(command, run->m, client_fail(run->m, err));
    drop_start(text, used);
    return CLI_OK;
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
static enum err detect_format(struct store_run *run, struct source *source, struct bytes *text)
{
    bool detects = run->options->by_name && run->read.table == NULL;
    enum err err = ERR_OK;

    while (detects && err == ERR_OK && text->size < FIRST_LINE_MAX &&
           memchr(bytes_text(text).data, '\n', text->size) == NULL)
        err = source_read(source, text);
    if (detects && logger_detect(bytes_text(text)) != LOGGER_NONE)
        run->format = CLI_ROW_CSV;
    if (err == ERR_OK && run->format != CLI_ROW_LINE)
        err = read_survey(source, text);
    if (detects && begins_with_line(run, bytes_text(text)))
        run->format = CLI_ROW_LINE;
    return err;
}

/* Stop only for a missing option. Other errors are reported when the file has its turn. What
 * follows a file that could not be checked is not checked either, since that may add tags. */
static int preview_source(struct store_run *run, struct source *source)
{
    struct bytes text = {0};
    enum err read = detect_format(run, source, &text);
    enum err err = run->format == CLI_ROW_LINE ? ERR_INVALID : ERR_OK;
    bool checks = run->previewed < PREVIEW_SIZE;

    run->previewed += text.size;
    intake_begin(run->intake, run->format == CLI_ROW_JSONL);
    while (err == ERR_OK && (read == ERR_OK || read == ERR_END)) {
        size_t used = 0;

        err = intake_survey(run->intake, bytes_text(&text), read == ERR_OK, checks, &used);
        drop_start(&text, used);
        checks &= used == 0 || err != ERR_OK;
        cli_progress_show(run->bytes + source_bytes(source), 0);
        if (err == ERR_OK)
            read = source_read(source, &text);
    }
    if (err != ERR_END)
        run->previewed = PREVIEW_SIZE;
    run->bytes += source_bytes(source);
    bytes_fini(&text);
    return err == ERR_CANCELED && checks
               ? cli_error(run->options->command, CLI_USAGE, "%s: %s", run->name, err_detail())
               : CLI_OK;
}

static int store_source(struct store_run *run, struct source *source)
{
    const char *stray = cli_option_given("tag omit zone dates decimal time-format ");
    struct bytes text = {0};
    struct err_note read;
    int code;

    err_save(&read, detect_format(run, source, &text));
    if (run->format == CLI_ROW_LINE && stray != NULL) {
        bytes_fini(&text);
        return cli_error(run->options->command, CLI_USAGE,
                         "%s: --%s does not apply to line protocol; for other input, "
                         "use --format csv or --format jsonl",
                         run->name, stray);
    }
    intake_begin(run->intake, run->format == CLI_ROW_JSONL);
    while ((code = store_text(run, &text, read.code != ERR_END)) == CLI_OK && read.code == ERR_OK &&
           !is_hopeless(run)) {
        cli_progress_show(run->bytes + source_bytes(source), run->rows);
        err_save(&read, source_read(source, &text));
    }
    if (read.code != ERR_OK && read.code != ERR_END)
        code = cli_error(run->options->command, CLI_FAILED, "%s: %s", run->name, read.detail);
    run->bytes += source_bytes(source);
    bytes_fini(&text);
    dump_reset(&run->dump);
    return code;
}

static int store_named(struct store_run *run, const char *name)
{
    bool is_stdin = strcmp(name, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(name, O_RDONLY | O_CLOEXEC);
    uint64_t records = run->rows + run->bad + run->lost;
    struct source *source;
    int code;

    if (fd < 0)
        return cli_error(run->options->command, CLI_FAILED, "%s: %s", name, strerror(errno));
    if (isatty(fd))
        cli_progress_stop();
    run->name = is_stdin ? "standard input" : name;
    run->read.path = is_stdin ? NULL : name;
    run->doubted = false;
    run->m->encoding = run->read.encoding;
    if (!run->options->by_name || !cli_file_format(name, &run->format))
        run->format = run->options->format;
    source = source_new(fd);
    if (source == NULL ||
        lines_init(&run->lines, run->read.unit_ns != 0 ? run->read.unit_ns : 1) != ERR_OK) {
        code = cli_error(run->options->command, CLI_FAILED, "out of memory");
    } else {
        run->lines.on_bad = on_bad_line;
        run->lines.on_row = on_good_line;
        run->lines.ctx = run;
        code = run->is_preview ? preview_source(run, source) : store_source(run, source);
        lines_fini(&run->lines);
    }
    if (code == CLI_OK && !is_stdin && !run->is_preview &&
        run->rows + run->bad + run->lost == records && !is_hopeless(run))
        cli_error(run->options->command, 0, "%s: note: the input has no rows", name);
    source_free(source);
    if (!is_stdin)
        close(fd);
    return code;
}

/* Return the total size of the files, or 0 if it is unknown. */
static uint64_t size_of(char **names, int count)
{
    uint64_t total = 0;

    for (int i = 0; i == 0 || i < count; i++) {
        bool is_stdin = count == 0 || strcmp(names[i], "-") == 0;
        struct stat file;

        if ((is_stdin ? fstat(STDIN_FILENO, &file) : stat(names[i], &file)) != 0 ||
            !S_ISREG(file.st_mode))
            return 0;
        total += (uint64_t)file.st_size;
    }
    return total;
}

/* ---- The summary --------------------------------------------------------------------------- */

static int name_refusals(struct store_run *run, int code)
{
    for (size_t i = 0; i < ERR_COUNT; i++) {
        const struct refusal *refusal = &run->refusals[i];
        const char *failed = refusal->rows == 1 ? "was not stored" : "were not stored";

        if (refusal->rows == 0)
            continue;
        cli_error(run->options->command, 0, "%s %s: %s", plural(refusal->rows, "row").text,
                  i == MILLRACE_TIMEOUT ? "may or may not be stored" : failed, refusal->text);
        if (code == CLI_OK)
            code = i == MILLRACE_UNAVAILABLE ? CLI_UNREACHABLE : CLI_FAILED;
    }
    if (run->hopeless)
        cli_error(run->options->command, 0,
                  "the remaining input was not read; repeating the command creates no duplicates "
                  "if the rows have timestamps");
    return code;
}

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
                taken < run->rows ? "; other rows were NOT stored:" : "");
    }
    (void)fflush(stdout);
}

static int finish(struct store_run *run, int code)
{
    const struct cli_store_options *options = run->options;
    enum millrace_code flushed = millrace_flush(run->m, options->connect.timeout_ms + 1000);
    uint64_t replaced = intake_summary(run->intake)->conflicts;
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
    if (replaced > 0)
        cli_error(
            options->command, 0,
            "%s with the same tags and timestamp; if that is intended, add --tags ''",
            plural_either(replaced, "row replaced an earlier one", "rows replaced earlier ones")
                .text);
    if (flushed != MILLRACE_OK && counts.rows_failed == 0 && code == CLI_OK)
        code = cli_failed(options->command, run->m, flushed);
    code = name_refusals(run, code);
    return code == CLI_OK && run->bad + run->lost + replaced > 0 ? CLI_FAILED : code;
}

static bool is_file(char *name)
{
    return strcmp(name, "-") != 0 && size_of(&name, 1) > 0 && access(name, R_OK) == 0;
}

/* Survey the files with an intake of their own. If they fail, that one stays for the summary. */
static int preview(struct store_run *run, const struct intake_sink *sink, char **names, int count)
{
    struct intake *intake = run->intake;
    int code = CLI_OK;

    run->surveyed = intake_new(&run->read, sink);
    if (run->surveyed == NULL)
        return cli_error(run->options->command, CLI_FAILED, "out of memory");
    run->intake = run->surveyed;
    run->is_preview = true;
    run->previewed = count > 1 ? 0 : PREVIEW_SIZE; /* A single file is checked in its turn. */
    cli_progress_start("import (survey)", "rows", size_of(names, count));
    for (int i = 0; i < count && code == CLI_OK; i++) {
        run->read.has_more_texts = i + 1 < count;
        if (is_file(names[i]))
            code = store_named(run, names[i]);
        else
            run->previewed = PREVIEW_SIZE;
    }
    cli_progress_stop();
    run->is_preview = false;
    run->bytes = 0;
    if (code != CLI_OK) {
        run->surveyed = intake;
        return code;
    }
    run->intake = intake;
    intake_use_survey(intake, run->surveyed);
    return CLI_OK;
}

static int store_all(struct store_run *run, const struct intake_sink *sink, char **names, int count)
{
    int code = CLI_OK;

    if (!run->options->has_encoding)
        run->read.encoding = run->m->encoding;
    run->started_ns = clk_now_ns();
    if (count > 0)
        code = preview(run, sink, names, count);
    cli_progress_start(run->options->command, "rows", size_of(names, count));
    if (count == 0)
        code = store_named(run, "-");
    for (int i = 0; i < count && code == CLI_OK; i++) {
        enum err err = switch_target(run, "");

        run->read.has_more_texts = i + 1 < count;
        run->read.is_pipe = !is_file(names[i]);
        code = err == ERR_OK ? store_named(run, names[i])
                             : cli_failed(run->options->command, run->m, client_fail(run->m, err));
    }
    return finish(run, code);
}

int cli_store(const struct cli_store_options *options, char **names, int count)
{
    struct store_run *run = calloc(1, sizeof *run);
    struct intake_sink sink = {run,
                               fetch_tags,
                               options->dry_run ? look_up_types : fetch_types,
                               options->dry_run ? count_row : store_row,
                               name_bad,
                               note,
                               name_lost,
                               look_up_types};
    int code;

    if (run == NULL)
        return cli_error(options->command, CLI_FAILED, "out of memory");
    run->options = options;
    pthread_mutex_init(&run->mutex, NULL);
    run->read = options->read;
    run->intake = intake_new(&run->read, &sink);
    run->destinations.rename = options->connect.database;
    run->connect = options->connect;
    run->connect.on_ack = on_ack;
    run->connect.ctx = run;
    code = run->intake == NULL ? cli_error(options->command, CLI_FAILED, "out of memory")
                               : cli_open(options->command, &run->connect, &run->m);
    if (code == CLI_OK) {
        code = store_all(run, &sink, names, count);
        millrace_close(run->m); /* Every row was acknowledged, or its failure was reported. */
    }
    intake_free(run->intake);
    intake_free(run->surveyed);
    pthread_mutex_destroy(&run->mutex);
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
