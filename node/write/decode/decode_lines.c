#include "node/write/decode/decode_lines.h"

#include <stdio.h>
#include <string.h>

#include "node/write/decode/line_run.h"
#include "storage/base/check.h"

enum { AHEAD_BYTES = 256 * 1024 }; /* How much text is searched for new fields at a time. */

struct lines {
    struct ingest_request request;
    struct encoding_reader reader;
    struct line_parser parser;
    uint32_t newlines;    /* The number of newlines before the text that is parsed next. */
    uint32_t searched_to; /* Up to this line, a search would find nothing to declare. */
};

static struct lines *lines_of(struct ingest_request *request)
{
    return CONTAINER_OF(request, struct lines, request);
}

/* ---- Parsing ------------------------------------------------------------------------------- */

void decode_lines_parser(const struct ingest_request *request, const struct ingest_options *options,
                         struct line_parser *parser)
{
    line_parser_init(parser, options->time_unit_ns);
    parser->size_max = request->settings->limits.line_bytes;
    parser->v3 = options->v3;
    parser->extended = options->extended;
    parser->encoding = request->encoding;
}

/* While a line waits for its types, declare the new tables of the lines after it too. Otherwise
 * each new table would wait for a commit of its own. */
static void declare_ahead(struct lines *lines)
{
    struct ingest_request *request = &lines->request;
    const struct line_parser *own = &lines->parser;
    size_t size = (size_t)(own->end - own->at);
    struct ingest_ahead ahead;
    struct line_parser parser;
    enum err err;

    if (own->number < lines->searched_to || !ingest_ahead_begin(request, &ahead))
        return;
    line_parser_init(&parser, own->time_unit_ns);
    parser.size_max = own->size_max;
    parser.encoding = own->encoding;
    parser.v3 = own->v3;
    parser.extended = own->extended;
    line_parser_feed(&parser, own->at, size < AHEAD_BYTES ? size : AHEAD_BYTES, own->lines);
    parser.more = own->more || size > AHEAD_BYTES;
    while ((err = line_parser_next(&parser, request->row)) != ERR_END) {
        if (err == ERR_OK && !ingest_ahead_row(request, &ahead, request->row))
            break;
    }
    if (ahead.count == 1) /* A search from any of these lines would find nothing either. */
        lines->searched_to = parser.number;
    line_parser_fini(&parser);
}

/* Split the text at its next newlines. One inside a string ends no line, but the run leaves lines
 * with strings to the parser. */
static uint32_t split_lines(const struct line_parser *parser, struct slice *ret_lines)
{
    const char *at = parser->at, *end = parser->end;
    uint32_t count = 0;

    /* An unfinished line would be searched again for each piece. */
    if (parser->unfinished.at > 0 || parser->skipping)
        return 0;
    for (; count < LINE_RUN_MAX && at < end; count++) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));

        if (newline == NULL && parser->more)
            break;
        ret_lines[count] = (struct slice){at, (size_t)((newline != NULL ? newline + 1 : end) - at)};
        at += ret_lines[count].size;
    }
    return count;
}

/* Store the lines that the run can read itself, and move the parser past them. */
static void put_run(struct line_run *run, struct line_parser *parser)
{
    uint32_t first = run->at, number = parser->lines + 1;
    struct slice last;

    line_run_put(run, parser, false, (struct line_run_numbers){&number, NULL});
    if (run->at == first)
        return;
    last = run->lines[run->at - 1];
    parser->at = last.data + last.size;
    parser->lines += run->at - first - (parser->at[-1] != '\n');
}

/* Parse the next line, and store or reject it. False: there is no complete line. */
static bool put_parsed(struct lines *lines, struct line_run *run)
{
    struct ingest_request *request = &lines->request;
    struct line_parser *parser = &lines->parser;
    struct cached_series *series;
    enum err err = line_run_parse(run, parser, &series);

    if (err == ERR_END)
        return false;
    if (err == ERR_OK)
        err = ingest_put(request, request->row, series, parser->number);
    if (err == ERR_END) {
        const char *again = parser->raw.data;

        declare_ahead(lines);
        line_parser_feed(parser, again, (size_t)(parser->end - again), parser->number - 1);
    } else if (ingest_is_fatal(err)) {
        ingest_fail(request, err, err_detail());
    } else if (err != ERR_OK && (!request->checking || request->all_or_nothing)) {
        /* If this is only a check and not all or nothing, the second pass rejects the line. */
        ingest_reject(request, parser->number, err, err_detail(), parser->raw, 1);
    }
    return true;
}

/* Handle the next lines. False: no complete line is left. */
static bool put_some(struct lines *lines)
{
    struct line_parser *parser = &lines->parser;
    struct slice texts[LINE_RUN_MAX];
    struct line_run run;

    line_run_begin(&run, &lines->request, texts, split_lines(parser, texts));
    if (run.count == 0)
        return put_parsed(lines, &run);
    while (lines->request.state.now == INGEST_OPEN && run.at < run.count &&
           texts[run.at].data == parser->at) {
        put_run(&run, parser);
        if (run.at < run.count && !put_parsed(lines, &run))
            return false;
        /* The parser also skips comments, and reads strings with newlines. */
        while (run.at < run.count && texts[run.at].data < parser->at)
            run.at++;
    }
    return true;
}

/* Put the complete lines of the text into blocks. Returns the number of bytes consumed. */
static size_t parse(struct lines *lines, const char *text, size_t size)
{
    struct ingest_request *request = &lines->request;
    struct line_parser *parser = &lines->parser;

    CHECK(request->state.now == INGEST_OPEN);
    ingest_begin_rows(request);
    line_parser_feed(parser, text, size, lines->newlines);
    parser->more = !request->input_ended;
    while (request->state.now == INGEST_OPEN && put_some(lines))
        continue;
    line_parser_rest(parser); /* Free its buffers, which no budget accounts for. */
    lines->newlines = parser->lines;
    if (!request->checking)
        ingest_charge(request, (uint64_t)(parser->at - text));
    return request->state.now == INGEST_FAILED ? size : (size_t)(parser->at - text);
}

static size_t parse_kept(struct lines *lines)
{
    struct slice text = bytes_text(&lines->request.input);

    return parse(lines, text.data, text.size);
}

/* Validate all lines before any is stored. Returns ERR_END if a line waits for its types, and
 * ERR_INVALID if nothing may be stored. */
static enum err check_all(struct lines *lines)
{
    struct ingest_request *request = &lines->request;
    struct ingest_result *result = &request->result;

    (void)parse_kept(lines);
    lines->newlines = 0;
    if (request->state.now == INGEST_FAILED)
        return ERR_INVALID;
    if (request->state.now == INGEST_WAITING) { /* The check will start over. */
        result->rejected = 0;
        result->error_count = 0;
        return ERR_END;
    }
    request->checking = false;
    if (result->rejected == 0)
        return ERR_OK;
    result->code = ERR_INVALID;
    (void)snprintf(result->text, sizeof result->text, "%llu invalid lines; nothing was stored",
                   (unsigned long long)result->rejected);
    return ERR_INVALID;
}

/* ---- The decoder --------------------------------------------------------------------------- */

static void resume(struct ingest_request *request)
{
    enum err err = request->state.now == INGEST_FAILED ? ERR_INVALID : ERR_OK;

    if (err == ERR_OK && request->checking)
        err = request->input_ended ? check_all(lines_of(request)) : ERR_END;
    if (err == ERR_INVALID)
        ingest_consume(request, request->input.size);
    else if (err == ERR_OK && request->input.size > 0)
        ingest_consume(request, parse_kept(lines_of(request)));
}

/* Complete the line that the last piece ended in, so that the rest of this piece can be parsed
 * without a copy. Returns that rest. */
static struct slice finish_kept_line(struct ingest_request *request, struct slice text)
{
    const char *newline = memchr(text.data, '\n', text.size);
    size_t size = newline != NULL ? (size_t)(newline + 1 - text.data) : 0;

    if (size > 0)
        ingest_keep(request, (struct slice){text.data, size});
    return (struct slice){text.data + size, text.size - size};
}

static void take_text(struct lines *lines, struct slice text, bool last)
{
    struct ingest_request *request = &lines->request;

    if (request->input.size > 0 && text.size > 0 && !last && !request->checking)
        text = finish_kept_line(request, text);
    if (request->input.size == 0 && request->state.now == INGEST_OPEN && !request->checking) {
        size_t used = text.size > 0 ? parse(lines, text.data, text.size)
                      : last        ? parse(lines, "", 0)
                                    : 0;

        if (used == text.size) {
            ingest_settle(request);
            return;
        }
        text = (struct slice){text.data + used, text.size - used};
    }
    ingest_keep(request, text);
}

static void input(struct ingest_request *request, struct slice piece, bool last)
{
    struct lines *lines = lines_of(request);
    struct bytes converted = {0};

    piece = encoding_read(&lines->reader, piece, last, &converted);
    if (lines->reader.width > 1) /* A broken UTF-16 character must not be read as Latin-1. */
        lines->parser.encoding = request->encoding = ENCODING_UTF8;
    if (converted.failed &&
        (request->state.now == INGEST_OPEN || request->state.now == INGEST_WAITING))
        ingest_fail(request, ERR_NO_MEMORY, "no memory to read UTF-16");
    if (ingest_admit(request, piece.size, last))
        take_text(lines, piece, last);
    bytes_fini(&converted);
}

void decode_lines_row_rejected(struct ingest_request *request, uint32_t number,
                               const struct cached_series *series, const struct answer *response)
{
    struct slice head = {"", 0};

    if (series != NULL)
        head = (struct slice){series->head, series->head_size};
    ingest_reject(request, number, response->code, response->text, head, 1);
}

static void close_lines(struct ingest_request *request)
{
    line_parser_fini(&lines_of(request)->parser);
}

enum err decode_lines_begin(struct ingest *ingest, const struct ingest_options *options,
                            ingest_done_cb done, void *ctx, struct ingest_request **ret_request)
{
    static const struct ingest_decoder decoder = {.size = sizeof(struct lines),
                                                  .input = input,
                                                  .resume = resume,
                                                  .row_rejected = decode_lines_row_rejected,
                                                  .close = close_lines};
    enum err err = ingest_begin(ingest, &decoder, options, done, ctx, ret_request);

    if (err == ERR_OK)
        decode_lines_parser(*ret_request, options, &lines_of(*ret_request)->parser);
    return err;
}
