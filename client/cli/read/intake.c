#include "client/cli/read/intake.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/read/csv.h"
#include "client/cli/read/json_row.h"
#include "storage/base/clk.h"
#include "storage/base/slice.h"

/* ---- The end of a record --------------------------------------------------------------------- */

/*
 * Finds where the next record of a CSV or JSON text ends.
 *
 * CSV    A record ends with its line, unless the line ends inside a quoted cell.
 * JSON   A record is an object, on one line or several. Blanks, commas and the brackets of arrays
 *        between objects are records of one byte. Anything else lasts to the end of its line.
 *
 * A malformed record must not swallow the good lines after it. A record with an unclosed quote
 * therefore ends with its first line, and an unclosed object ends before the next line that begins
 * with a brace. The work is linear in the size of the text, however it is cut into pieces.
 */

/* A zeroed struct is at the start of a text. */
struct cutter {
    size_t seen;       /* The bytes of the unfinished record that were scanned. */
    size_t first_line; /* CSV: the size of its first line, if that ended inside quotes. */
    /* CSV: the bytes ahead that an unclosed quote had covered. Each of their lines is a record, so
     * that they are not scanned again and again. */
    size_t doubted;
    size_t depth; /* JSON: the number of open braces. */
    int state;
};

enum { AT_START, IN_PLAIN, IN_QUOTES, AT_QUOTE, AT_ESCAPE };
enum { PLAIN_MAX = 4096 }; /* A text may have no line feed at all. */

static size_t cut(struct cutter *cutter, size_t size)
{
    *cutter = (struct cutter){.doubted = cutter->doubted > size ? cutter->doubted - size : 0};
    return size;
}

/* The opening quote was a mistake, so end the record with its first line. The line that revealed
 * the mistake may be good, with quotes of its own. */
static size_t cut_first_line(struct cutter *cutter, struct slice text)
{
    cutter->doubted = cutter->seen;
    while (text.data[cutter->doubted - 1] != '\n' && text.data[cutter->doubted - 1] != '\r')
        cutter->doubted--;
    return cut(cutter, cutter->first_line);
}

/* Whether each quote of a line opens a cell, or closes one, or is doubled within one. */
static bool closes_its_quotes(const char *start, const char *end, char separator)
{
    for (const char *at = start, *quote; (quote = memchr(at, '"', (size_t)(end - at))) != NULL;) {
        if (quote > at && (separator == 0 || quote[-1] != separator))
            return false;
        at = memchr(quote + 1, '"', (size_t)(end - quote - 1));
        if (at == NULL)
            return false;
        at++;
    }
    return true;
}

/* Return the size of the first line if it is plainly a whole record, or else 0. */
static size_t plain_line(struct slice text, char separator)
{
    const char *end = memchr(text.data, '\n', text.size < PLAIN_MAX ? text.size : PLAIN_MAX);
    size_t size = end == NULL ? 0 : (size_t)(end - text.data);

    if (size == 0 || !closes_its_quotes(text.data, end, separator) ||
        memchr(text.data, '\r', size - 1) != NULL)
        return 0;
    return size + 1;
}

/*
 * Return the size of the first record of `text`, which is not empty. If `more` is set, 0 means that
 * the record is incomplete: call again with more text from the same start.
 *
 * separator  It is 0 until it is known.
 * lone_cr    A carriage return ends a line, even without a line feed.
 */
static size_t cutter_csv(struct cutter *cutter, struct slice text, bool more, char separator,
                         bool lone_cr)
{
    size_t plain = cutter->seen == 0 ? plain_line(text, separator) : 0;

    if (plain > 0)
        return cut(cutter, plain);
    for (; cutter->seen < text.size; cutter->seen++) {
        size_t size = cutter->seen + 1;
        char c = text.data[cutter->seen];

        if (c == '\r' && size == text.size && more)
            return 0;
        if (c == '\n' || (c == '\r' && lone_cr && (size == text.size || text.data[size] != '\n'))) {
            if (cutter->state != IN_QUOTES || cutter->doubted > 0)
                return cut(cutter, size);
            if (cutter->first_line == 0)
                cutter->first_line = size;
        } else if (cutter->state == IN_QUOTES) {
            cutter->state = c == '"' ? AT_QUOTE : IN_QUOTES;
        } else if (separator != 0 ? c == separator : c == ',' || c == ';' || c == '\t') {
            cutter->state = AT_START;
        } else if (c == '"' && cutter->state != IN_PLAIN) {
            cutter->state = IN_QUOTES;
        } else if (c != ' ' && c != '\r') {
            if (cutter->state == AT_QUOTE && cutter->first_line > 0)
                return cut_first_line(cutter, text);
            cutter->state = IN_PLAIN;
        }
    }
    if (more)
        return 0;
    if (cutter->state == IN_QUOTES && cutter->first_line > 0)
        return cut_first_line(cutter, text);
    return cut(cutter, text.size);
}

/* Skip whole words that have no mark other than quotes, and return the place after them. */
static size_t skip_words(struct cutter *cutter, struct slice text, size_t at)
{
    const uint64_t ones = UINT64_C(0x0101010101010101), lows = 0x7f * ones;
    uint64_t quotes = 0, word;

    for (; text.size - at >= sizeof word; at += sizeof word) {
        memcpy(&word, text.data + at, sizeof word);
        /* This finds bytes up to a line feed, backslashes, and those from '{' to 0x7f. */
        if (((word - ones * ('\n' + 1)) | ((word ^ ones * '\\') - ones) |
             ((word & lows) + ones * (0x80 - '{'))) &
            ~word & ~lows)
            break;
        word ^= ones * '"';
        quotes ^= ~(((word & lows) + lows) | word | lows);
    }
    if (__builtin_parityll(quotes))
        cutter->state = cutter->state == IN_QUOTES ? AT_START : IN_QUOTES;
    return at;
}

static size_t cutter_json(struct cutter *cutter, struct slice text, bool more)
{
    static const bool is_mark[256] = {
        ['\n'] = true, ['"'] = true, ['\\'] = true, ['{'] = true, ['}'] = true};
    bool object = text.data[0] == '{';

    if (text.data[0] != '\0' && strchr(" \t\r\n,[]", text.data[0]) != NULL)
        return 1;
    for (size_t at = cutter->seen, plain_at = at + 1; at < text.size; at++) {
        char c;

        if (at >= plain_at && cutter->state != AT_ESCAPE) {
            at = skip_words(cutter, text, at);
            plain_at = at + sizeof(uint64_t);
            if (at == text.size)
                break;
        }
        c = text.data[at];
        if (!is_mark[(uint8_t)c] && cutter->state != AT_ESCAPE)
            continue;
        if (c == '\n' && (!object || cutter->state != AT_START))
            return cut(cutter, at);
        if (cutter->state == IN_QUOTES)
            cutter->state = c == '"' ? AT_START : c == '\\' ? AT_ESCAPE : IN_QUOTES;
        else if (cutter->state == AT_ESCAPE || c == '"')
            cutter->state = IN_QUOTES;
        else if (c == '{' && at > 0 && text.data[at - 1] == '\n')
            return cut(cutter, at);
        else if (c == '{')
            cutter->depth++;
        else if (c == '}' && object && --cutter->depth == 0)
            return cut(cutter, at + 1);
    }
    cutter->seen = text.size;
    return more ? 0 : cut(cutter, text.size);
}

/* ---- The intake ------------------------------------------------------------------------------ */

/* A forecast may lie this far ahead. The clock of this machine may not have been set. */
#define AHEAD_NS   (366 * 86400 * NS_PER_S)
#define NOW_MIN_NS (INT64_C(1767225600) * NS_PER_S)

enum { WAITING_MAX = 64 }; /* The lines that a slow pipe may send before its first row. */

/* The findings of a CSV file that was surveyed in several pieces. */
struct long_file {
    const char *path; /* Borrowed from the options. */
    struct csv_findings findings;
};

struct intake {
    bool json;
    enum { STAGE_NEW, STAGE_SURVEY, STAGE_STORE } stage;
    bool skipping;       /* The rest of a line that was too long is being skipped. */
    bool has_unread;     /* An earlier text was surveyed only in part, and not fed. */
    uint32_t time_count; /* That of the summary before the survey, whose readings are tentative. */
    struct cutter cutter;
    struct bytes converted;        /* Owned: a Latin-1 record, converted to UTF-8. */
    struct bytes long_files;       /* Owned: an array of struct long_file. */
    const struct intake *surveyed; /* Borrowed: the one that has surveyed all files, or NULL. */
    bool is_first_pass;            /* This is that intake. */
    struct draft draft;
    struct csv csv;
    struct json_row rows;
    struct csv_layout_record records[CSV_LAYOUT_RECORDS];
};

struct intake *intake_new(const struct intake_options *options, const struct intake_sink *sink)
{
    struct intake *intake = calloc(1, sizeof *intake);
    int64_t now_ns = clk_wall_ns();

    if (intake != NULL) {
        intake->draft.guess_max_ns = (now_ns > NOW_MIN_NS ? now_ns : NOW_MIN_NS) + AHEAD_NS;
        intake->draft.options = options;
        intake->draft.sink = sink;
    }
    return intake;
}

void intake_free(struct intake *intake)
{
    if (intake == NULL)
        return;
    csv_reset(&intake->csv);
    json_row_fini(&intake->rows);
    draft_fini(&intake->draft);
    bytes_fini(&intake->converted);
    bytes_fini(&intake->long_files);
    free(intake);
}

static void go_to_start(struct intake *intake, bool surveying)
{
    intake->cutter = (struct cutter){0};
    intake->skipping = false;
    json_row_rewind(&intake->rows, surveying);
    csv_reset(&intake->csv);
    intake->draft.line = 1;
    intake->draft.surveying = surveying;
    intake->draft.logger = (struct logger){0};
    draft_fold_clear(&intake->draft.fold);
}

void intake_begin(struct intake *intake, bool json)
{
    intake->json = json;
    intake->stage = STAGE_NEW;
    intake->csv.layout = (struct csv_layout){0};
    intake->csv.findings = (struct csv_findings){0};
    draft_reset(&intake->draft);
}

const struct intake_summary *intake_summary(struct intake *intake)
{
    struct draft *draft = &intake->draft;

    draft->summary.known = &draft->known;
    return &draft->summary;
}

enum err intake_reject_encoding(struct slice line)
{
    size_t valid = encoding_valid(line);

    return err_set(ERR_INVALID,
                   "the line is not UTF-8 (its byte %zu is 0x%02X): if it is Latin-1 or "
                   "Windows-1252, use --encoding latin1",
                   valid + 1, (unsigned)(uint8_t)line.data[valid]);
}

static enum err read_record(struct intake *intake, struct slice record)
{
    enum encoding encoding = intake->draft.options->encoding;

    if (encoding != ENCODING_BYTES && encoding_valid(record) < record.size) {
        /* The programs of loggers run on Windows, and units such as degrees are not ASCII. */
        if (encoding == ENCODING_UTF8 && !intake->json &&
            csv_logger_of(&intake->csv, &intake->draft, record) != LOGGER_NONE) {
            draft_note(&intake->draft, DRAFT_ENCODING,
                       "text that is not UTF-8 is read as Windows-1252");
        } else if (encoding == ENCODING_UTF8) {
            enum err err = intake_reject_encoding(record);

            /* It may be the header, without which no row can be read. */
            return intake->json || intake->csv.state != CSV_ABOVE ? err : ERR_CORRUPT;
        }
        record = encoding_as_utf8(record, &intake->converted);
        if (intake->converted.failed)
            return err_set(ERR_NO_MEMORY, "no memory to read a record as Latin-1");
    }
    if (record.size >= 3 && memcmp(record.data, "```", 3) == 0)
        return err_set(ERR_INVALID, "the line is a Markdown code fence: remove it");
    return intake->json ? json_row_read(&intake->rows, &intake->draft, record)
                        : csv_read(&intake->csv, &intake->draft, record);
}

/* Read the first record of the text. *ret_size is its size, or 0 if it is incomplete. */
static enum err take_record(struct intake *intake, struct slice text, bool more, size_t *ret_size)
{
    size_t size_max = intake->json ? INTAKE_JSON_MAX : INTAKE_CSV_MAX;

    if (intake->skipping) {
        const char *end = memchr(text.data, '\n', text.size);

        intake->skipping = end == NULL;
        *ret_size = end == NULL ? text.size : (size_t)(end + 1 - text.data);
        return ERR_OK;
    }
    /* Concatenated files have byte order marks in the middle. */
    if (text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0) {
        intake->cutter = (struct cutter){0};
        *ret_size = 3;
        return ERR_OK;
    }
    if (text.size >= size_max) {
        text.size = size_max;
        more = false;
    }
    *ret_size = intake->json ? cutter_json(&intake->cutter, text, more)
                             : cutter_csv(&intake->cutter, text, more, intake->csv.separator,
                                          !intake->csv.cr_is_text);
    if (*ret_size < size_max)
        return *ret_size == 0 ? ERR_OK : read_record(intake, (struct slice){text.data, *ret_size});
    intake->skipping = text.data[size_max - 1] != '\n';
    return err_set(ERR_LIMIT, "the line is %zu MiB or longer%s", size_max >> 20,
                   intake->json ? "; export from VictoriaMetrics with max_rows_per_line=100000"
                                : "");
}

static uint64_t count_lines(const struct intake *intake, const char *at, const char *end)
{
    uint64_t count = !intake->json && end > at && end[-1] == '\r';

    for (; (at = memchr(at, '\n', (size_t)(end - at))) != NULL; at++)
        count++;
    return count;
}

static enum err read_records(struct intake *intake, struct slice text, bool more, size_t *ret_used)
{
    size_t size = 1;

    for (*ret_used = 0; *ret_used < text.size && size > 0; *ret_used += size) {
        struct slice rest = {text.data + *ret_used, text.size - *ret_used};
        enum err err = draft_blame(&intake->draft, take_record(intake, rest, more, &size));

        if (err != ERR_OK)
            return err_wrap(err, "line %" PRIu64, intake->draft.line);
        intake->draft.line += count_lines(intake, rest.data, rest.data + size);
    }
    return ERR_OK;
}

/* Find the layout of a CSV text. Returns false if it is worth waiting for more of the text. */
static bool find_layout(struct intake *intake, struct slice text, bool more)
{
    bool has_more = more && text.size < INTAKE_SURVEY_SIZE;
    struct cutter cutter = {0};
    size_t count = 0, size;
    uint64_t line = 1;

    for (; text.size > 0 && count < CSV_LAYOUT_RECORDS; text.data += size, text.size -= size) {
        struct slice record = {text.data, size = cutter_csv(&cutter, text, more, 0, true)};

        if (size == 0 || size >= INTAKE_CSV_MAX)
            break;
        while (record.size > 0 && memchr("\r\n", record.data[record.size - 1], 2) != NULL)
            record.size--;
        if (!csv_layout_is_empty(record))
            intake->records[count++] = (struct csv_layout_record){record, line};
        line += count_lines(intake, text.data, text.data + size);
    }
    intake->draft.logger = (struct logger){0};
    return csv_layout_find(&intake->csv.layout, &intake->draft, intake->records, count,
                           &intake->csv.cells) ||
           !has_more || count > WAITING_MAX;
}

static enum err keep_findings(struct intake *intake)
{
    struct long_file file = {intake->draft.options->path, intake->csv.findings};

    if (!intake->json && file.path != NULL)
        bytes_put(&intake->long_files, &file, sizeof file);
    return intake->long_files.failed ? err_set(ERR_NO_MEMORY, "the survey of a file") : ERR_OK;
}

/* Replace the findings of the first piece with those of the whole file, if there are any. */
static void recall_findings(struct intake *intake)
{
    const char *path = intake->draft.options->path;
    struct long_file file;

    if (intake->surveyed == NULL || path == NULL)
        return;
    for (size_t at = 0; at < intake->surveyed->long_files.size; at += sizeof file) {
        memcpy(&file, intake->surveyed->long_files.data + at, sizeof file);
        if (strcmp(file.path, path) == 0)
            intake->csv.findings = file.findings;
    }
}

/* Add the names that the survey of all files has met. Returns false if it has not read this one. */
static bool recall_names(struct intake *intake)
{
    const struct intake_options *options = intake->draft.options;
    struct draft_names *names = &intake->draft.names;

    if (intake->surveyed == NULL || options->path == NULL || options->is_pipe)
        return false;
    for (size_t i = 0; i < INTAKE_NAMES_MAX; i++) {
        names->tags[i] |= intake->surveyed->draft.names.tags[i];
        names->omitted[i] |= intake->surveyed->draft.names.omitted[i];
    }
    return true;
}

/* Returns ERR_END if the text has no row yet, and will be passed again when it has grown. */
static enum err survey(struct intake *intake, struct slice text, bool more, size_t *ret_used)
{
    enum err err;

    if (intake->stage == STAGE_NEW) {
        if (!intake->json && !find_layout(intake, text, more))
            return ERR_END;
        go_to_start(intake, true);
        intake->time_count = intake->draft.summary.time_count;
        intake->stage = STAGE_SURVEY;
    }
    err = read_records(intake, text, more, ret_used);
    if (err == ERR_OK && more && *ret_used == 0)
        return ERR_END;
    if (intake->draft.only_counts)
        return err;
    recall_findings(intake);
    if (err == ERR_OK && !(more && intake->is_first_pass))
        err = csv_width_check(&intake->csv.findings.width, &intake->draft);
    if (err == ERR_OK)
        err = draft_time_check(&intake->draft);
    if (err == ERR_OK && !(more && intake->is_first_pass))
        err = draft_check_lists(&intake->draft);
    if (err == ERR_OK && !(more && intake->is_first_pass))
        err = draft_codes_check(&intake->draft);
    if (err != ERR_OK || intake->has_unread || intake->draft.options->has_more_texts)
        return err;
    return more && !recall_names(intake) ? ERR_OK : draft_check_names(&intake->draft);
}

/* Say what the survey has left in doubt. */
static void report_survey(struct draft *draft)
{
    draft_rivals_report(draft);
    if (!draft->options->has_more_texts && draft_check_names(draft) != ERR_OK)
        draft_note(draft, DRAFT_NAMES, "%s so far", err_detail());
}

enum err intake_survey(struct intake *intake, struct slice text, bool more, bool checks,
                       size_t *ret_used)
{
    bool is_last_of_several = !more && intake->stage == STAGE_SURVEY;
    enum err err;

    *ret_used = 0;
    intake->is_first_pass = true;
    intake->draft.only_counts |= !checks;
    err = survey(intake, text, more, ret_used);
    if (err == ERR_OK && is_last_of_several)
        err = keep_findings(intake);
    intake->has_unread |= more;
    if (err != ERR_OK)
        return err == ERR_END ? ERR_OK : err;
    intake->draft.only_counts = true;
    /* An export states its types, or has the same one throughout. */
    return (intake->draft.ours && intake->draft.sink->expect == NULL) || !more ? ERR_END : ERR_OK;
}

void intake_use_survey(struct intake *intake, const struct intake *surveyed)
{
    intake->surveyed = surveyed;
    intake->draft.counted = &surveyed->draft.known;
}

enum err intake_feed(struct intake *intake, struct slice text, bool more, size_t *ret_used)
{
    enum err err = ERR_OK;

    *ret_used = 0;
    if (intake->stage != STAGE_STORE) {
        err = survey(intake, text, more, &(size_t){0});
        if (err == ERR_END)
            return ERR_OK;
        intake->draft.surveyed_lines = intake->draft.line;
        if (err == ERR_OK)
            intake->draft.summary.time_count = intake->time_count;
        repeats_clear(&intake->draft.surveyed);
        go_to_start(intake, false);
        intake->stage = STAGE_STORE;
        if (err == ERR_OK)
            report_survey(&intake->draft);
    }
    if (err == ERR_OK)
        err = read_records(intake, text, more, ret_used);
    if (err != ERR_OK || more)
        return err;
    if (intake->rows.arrays > 0)
        return err_set(ERR_CORRUPT, "unterminated array: the file is truncated");
    err = csv_end(&intake->csv, &intake->draft);
    return err != ERR_OK || intake->draft.options->has_more_texts
               ? err
               : draft_check_names(&intake->draft);
}

enum err intake_take(struct intake *intake, enum intake_step step, const struct intake_typed *typed)
{
    struct draft *draft = &intake->draft;
    enum err err;

    draft->line = typed->line;
    draft->surveying = step != INTAKE_STORE;
    draft->only_counts = step == INTAKE_COUNT;
    err = draft_blame(draft, draft_typed_row(draft, typed));
    return err == ERR_OK ? ERR_OK : err_wrap(err, "line %" PRIu64, typed->line);
}

void intake_set_scope(struct intake *intake, uint64_t scope)
{
    intake->draft.known.scope = scope;
}

uint64_t intake_line(const struct intake *intake)
{
    return intake->draft.line;
}

bool intake_is_doubtful(const struct intake *intake)
{
    return intake->draft.is_doubtful;
}

bool intake_continues(const struct intake *intake)
{
    return intake->draft.continues;
}
