#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "node/api/http/http_cors.h"
#include "node/api/http/http_internal.h"

void http_refuse(struct http_conn *conn, unsigned status, const char *format, ...)
{
    struct http_request *request = &conn->request;
    va_list args;

    if (request->refuse_status != 0)
        return; /* Only the first reason is reported. */
    request->refuse_status = (uint16_t)status;
    va_start(args, format);
    (void)vsnprintf(request->refuse_text, sizeof request->refuse_text, format, args);
    va_end(args);
}

/* ---- Line and headers ---------------------------------------------------------------------- */

static struct http_conn *conn_of(llhttp_t *parser)
{
    return parser->data;
}

/* Whether parsing has to stop, for now or for good. */
static bool must_stop(const struct http_request *request)
{
    return request->refuse_status != 0 || request->held || request->inflate_more ||
           request->complete;
}

/* The value that a parser callback has to return. */
static int go_on(const struct http_conn *conn)
{
    if (conn->request.refuse_status != 0)
        return HPE_USER;
    return must_stop(&conn->request) ? HPE_PAUSED : HPE_OK;
}

static int url_cb(llhttp_t *parser, const char *at, size_t size)
{
    struct http_conn *conn = conn_of(parser);
    struct http_request *request = &conn->request;
    size_t room = request->query.url.size > 0 ? 0 : HTTP_URL_MAX - request->url_size;
    size_t taken = size < room ? size : room;

    memcpy(request->url + request->url_size, at, taken);
    request->url_size += (uint32_t)taken;
    request->url[request->url_size] = '\0';
    if (taken < size)
        http_query_long_url(conn, at + taken, size - taken);
    return go_on(conn);
}

/* Append as much as fits into a string of `room` bytes. *whole_size also counts the rest. */
static void append(char *text, uint32_t *whole_size, size_t room, const char *at, size_t size)
{
    if (*whole_size < room) {
        size_t kept = size < room - 1 - *whole_size ? size : room - 1 - *whole_size;

        memcpy(text + *whole_size, at, kept);
        text[*whole_size + kept] = '\0';
    }
    *whole_size += (uint32_t)size;
}

static bool says_latin1(const char *type)
{
    const char *name = strcasestr(type, "charset=");
    enum encoding encoding;

    if (name == NULL)
        return false;
    name += strlen("charset=");
    name += *name == '"';
    return encoding_parse((struct slice){name, strcspn(name, "\"; \t")}, &encoding) &&
           encoding == ENCODING_LATIN1;
}

/* A header is complete. Keep what matters. */
static void note_header(struct http_request *request)
{
    size_t size = strlen(request->value);

    while (size > 0 && (request->value[size - 1] == ' ' || request->value[size - 1] == '\t'))
        request->value[--size] = '\0';
    http_link_header(&request->link, request->field, request->value);
    if (request->value_size >= sizeof request->value)
        request->value[0] = '\0'; /* The start of a value must not pass for all of it. */
    if (strcasecmp(request->field, "Content-Encoding") == 0) {
        request->is_gzip =
            strcasecmp(request->value, "gzip") == 0 || strcasecmp(request->value, "x-gzip") == 0;
        request->other_coding = !request->is_gzip && strcasecmp(request->value, "identity") != 0;
    } else if (strcasecmp(request->field, "Transfer-Encoding") == 0) {
        request->other_transfer |= strcasecmp(request->value, "chunked") != 0;
    } else if (strcasecmp(request->field, "Authorization") == 0) {
        http_access_header(request);
    } else if (strcasecmp(request->field, "Content-Type") == 0) {
        request->latin1 = says_latin1(request->value);
    } else if (strcasecmp(request->field, "Origin") == 0) {
        request->from_page = true;
    } else if (strcasecmp(request->field, "Expect") == 0) {
        request->expects = strcasecmp(request->value, "100-continue") == 0;
        request->other_expectation = !request->expects;
    }
    http_cors_header(&request->cors, request->field, request->value);
    http_prometheus_header(&request->prometheus, request->field, request->value);
    http_page_header(&request->page, request->field, request->value);
    http_query_header(&request->query, request->field, request->value);
}

static int count_header(struct http_conn *conn, size_t size)
{
    conn->request.header_size += (uint32_t)size;
    if (conn->request.header_size > HTTP_HEADERS_MAX)
        http_refuse(conn, HTTP_STATUS_REQUEST_HEADER_FIELDS_TOO_LARGE,
                    "the headers exceed %d bytes", HTTP_HEADERS_MAX);
    return go_on(conn);
}

static int header_field_cb(llhttp_t *parser, const char *at, size_t size)
{
    struct http_request *request = &conn_of(parser)->request;

    append(request->field, &request->field_size, sizeof request->field, at, size);
    return count_header(conn_of(parser), size);
}

static int header_value_cb(llhttp_t *parser, const char *at, size_t size)
{
    struct http_request *request = &conn_of(parser)->request;

    append(request->value, &request->value_size, sizeof request->value, at, size);
    return count_header(conn_of(parser), size);
}

static int header_complete_cb(llhttp_t *parser)
{
    struct http_request *request = &conn_of(parser)->request;

    if (!request->in_body) /* Trailers are ignored. */
        note_header(request);
    request->field[0] = request->value[0] = '\0';
    request->field_size = request->value_size = 0;
    return HPE_OK;
}

/* Refuse what is certain to fail before the body comes. */
static void check_headers(struct http_conn *conn)
{
    struct http_request *request = &conn->request;
    uint64_t max = conn->server->options.body_bytes;
    const char *objection = http_cors_objection(conn);

    if (objection != NULL)
        http_refuse(conn, HTTP_STATUS_FORBIDDEN, "%s", objection);
    else if (request->other_transfer)
        http_refuse(conn, HTTP_STATUS_NOT_IMPLEMENTED,
                    "Transfer-Encoding: only chunked is supported");
    else if (request->other_coding && request->route->body != NULL &&
             http_prometheus_route(request->url) != request->route)
        http_refuse(conn, HTTP_STATUS_UNSUPPORTED_MEDIA_TYPE,
                    "Content-Encoding: only gzip is supported");
    else if (request->other_expectation)
        http_refuse(conn, HTTP_STATUS_EXPECTATION_FAILED, "Expect: only 100-continue is supported");
    else if (conn->parser.content_length > max)
        http_refuse(conn, HTTP_STATUS_PAYLOAD_TOO_LARGE,
                    "the body has %" PRIu64 " bytes, but the limit is %" PRIu64
                    " (limits.body_bytes): split it into smaller requests",
                    conn->parser.content_length, max);
    else if (request->is_gzip && request->route->body != NULL &&
             gzip_new(max, &request->gzip) != ERR_OK)
        http_refuse(conn, HTTP_STATUS_SERVICE_UNAVAILABLE, "%s", err_detail());
}

static int headers_complete_cb(llhttp_t *parser)
{
    static const char carry_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    struct http_conn *conn = conn_of(parser);
    struct http_request *request = &conn->request;

    parser->upgrade = 0; /* Some clients offer an upgrade to HTTP/2. Ignore it. */
    request->in_body = true;
    /* An HTTP/1.0 proxy knows no chunks, so what follows them cannot be trusted (RFC 9112, 6.1). */
    request->keep_alive = llhttp_should_keep_alive(parser) != 0 &&
                          !(http_conn_is_old(conn) && (parser->flags & F_TRANSFER_ENCODING) != 0);
    http_url_drop_host(request);
    request->route = http_route_find(conn);
    if (request->route->roles == 0 || http_query_awaits_token(conn) ||
        http_access_allows(conn, request->route->roles, (struct slice){"", 0}))
        check_headers(conn);
    if (request->refuse_status == 0 && request->route->begin != NULL)
        request->route->begin(conn);
    if (request->refuse_status == 0 && request->expects) {
        /* The socket's buffer is empty, so it takes these bytes. If not, the sender goes on after a
         * while without them. */
        conn_try_write(&conn->conn, carry_on, sizeof carry_on - 1);
    }
    return go_on(conn);
}

/* ---- Its body ------------------------------------------------------------------------------ */

static void deliver(struct http_conn *conn, const char *text, size_t size)
{
    struct http_request *request = &conn->request;

    request->body_size += size;
    if (request->body_size > conn->server->options.body_bytes)
        http_refuse(conn, HTTP_STATUS_PAYLOAD_TOO_LARGE,
                    "the body exceeds %" PRIu64
                    " bytes (limits.body_bytes): split it into smaller requests",
                    conn->server->options.body_bytes);
    else if (request->route->body != NULL)
        request->route->body(conn, text, size);
}

static void refuse_gzip(struct http_conn *conn, enum err err)
{
    unsigned status = err == ERR_TOO_LARGE   ? HTTP_STATUS_PAYLOAD_TOO_LARGE
                      : err == ERR_NO_MEMORY ? HTTP_STATUS_SERVICE_UNAVAILABLE
                                             : HTTP_STATUS_BAD_REQUEST;

    http_refuse(conn, status, "%s", err_detail());
}

size_t http_request_inflate(struct http_conn *conn, const char *in, size_t in_size)
{
    struct http_request *request = &conn->request;
    char *room = conn->server->inflated;
    size_t used_total = 0, out_total = 0;

    request->inflate_more = true;
    while (request->inflate_more && out_total < HTTP_TURN_MAX && request->refuse_status == 0) {
        size_t used = 0, size = 0;
        enum err err = gzip_step(request->gzip, in + used_total, in_size - used_total, room,
                                 HTTP_ROOM, &used, &size);

        if (err != ERR_OK) {
            refuse_gzip(conn, err);
            break;
        }
        used_total += used;
        out_total += size;
        if (size > 0)
            deliver(conn, room, size);
        request->inflate_more = used_total < in_size || size == HTTP_ROOM;
    }
    return used_total;
}

static int body_cb(llhttp_t *parser, const char *at, size_t size)
{
    struct http_conn *conn = conn_of(parser);
    size_t used;

    if (size == 0)
        return HPE_OK;
    conn->request.wire_size += size;
    if (conn->request.gzip == NULL) {
        deliver(conn, at, size);
        return go_on(conn);
    }
    used = http_request_inflate(conn, at, size);
    if (conn->request.refuse_status == 0 && conn->request.inflate_more)
        bytes_put(&conn->packed, at + used, size - used);
    return go_on(conn);
}

static int chunk_header_cb(llhttp_t *parser)
{
    if (parser->content_length > 0)
        return HPE_OK;
    /* That was the last chunk, so trailers follow. */
    conn_of(parser)->request.lines = (struct http_lines){.part = HTTP_LINES_FIELDS};
    return HPE_PAUSED; /* The rest of this piece has not been through next_piece(). */
}

static int message_complete_cb(llhttp_t *parser)
{
    struct http_conn *conn = conn_of(parser);
    /* Some clients say gzip with every request, also with a query that has no body. */
    bool packed = conn->request.gzip != NULL &&
                  (conn->request.wire_size > 0 || strncmp(conn->request.url, "/query?", 7) != 0);
    enum err err = packed ? gzip_end(conn->request.gzip) : ERR_OK;

    if (err != ERR_OK)
        refuse_gzip(conn, err);
    else if (conn->request.query.awaits_token)
        (void)http_access_allows(conn, conn->request.route->roles, (struct slice){"", 0});
    conn->request.complete = true; /* The next request has to wait for the response. */
    return go_on(conn);
}

/* ---- The line filter ------------------------------------------------------------------------ */

/*
 * llhttp 8.1 and 9.2 differ in what they accept. These rules make them agree, and keep simple
 * devices working that both would reject:
 *
 *   a byte above 127 in the request line   is percent-encoded
 *   a bare LF                              becomes CRLF if the request line ends in one, which no
 *                                          proxy sends; otherwise, and in trailers, it is an error
 *   a line that starts with white space    is an error (obsolete line folding)
 *   a header without a name                is an error
 *
 * Bodies and chunk sizes go to llhttp as they are.
 */

static void end_line(struct http_lines *lines)
{
    if (lines->part == HTTP_LINES_REQUEST && lines->has_text) {
        lines->part = HTTP_LINES_FIELDS;
        lines->bare_lf = !lines->after_cr;
    } else if (lines->part == HTTP_LINES_FIELDS && !lines->has_text) {
        lines->part = HTTP_LINES_BODY;
    }
    lines->has_text = false;
}

static void advance(struct http_lines *lines, uint8_t byte)
{
    if (byte == '\n')
        end_line(lines);
    else if (byte != '\r')
        lines->has_text = true;
    lines->after_cr = byte == '\r';
}

/* Whether the parser can take this byte as it is. */
static bool is_plain(const struct http_lines *lines, uint8_t byte)
{
    if (byte == '\n')
        return lines->after_cr;
    if (lines->part == HTTP_LINES_REQUEST)
        return byte < 0x80;
    return lines->has_text || (byte != ' ' && byte != '\t' && byte != ':');
}

/* Find what stands for a byte that is not plain. ERR_INVALID: nothing does. */
static enum err replace(struct http_lines *lines, uint8_t byte, struct slice *ret_piece)
{
    if (byte == '\n' && (lines->part == HTTP_LINES_REQUEST || lines->bare_lf)) {
        *ret_piece = (struct slice){"\r\n", 2};
        return ERR_OK;
    }
    if (byte == '\n')
        return err_set(ERR_INVALID, "a line ends in LF without CR; end every line in CRLF");
    if (byte == ':')
        return err_set(ERR_INVALID, "a header has no name");
    if (byte < 0x80)
        return err_set(ERR_INVALID, "a header starts with white space; send it on one line");
    (void)snprintf(lines->escape, sizeof lines->escape, "%%%02X", byte);
    *ret_piece = (struct slice){lines->escape, 3};
    return ERR_OK;
}

/*
 * Take the next piece for the parser from the start of `input`. A piece never goes beyond the empty
 * line that ends headers or trailers.
 *
 * Returns  *ret_piece, borrowed until the next call, stands for *ret_used bytes of the input. Both
 *          are empty only if the input is.
 * Errors   ERR_INVALID
 */
static enum err next_piece(struct http_lines *lines, struct slice input, struct slice *ret_piece,
                           size_t *ret_used)
{
    const uint8_t *bytes = (const uint8_t *)input.data;
    size_t used = lines->part == HTTP_LINES_BODY ? input.size : 0;
    enum err err;

    while (used < input.size && lines->part != HTTP_LINES_BODY && is_plain(lines, bytes[used]))
        advance(lines, bytes[used++]);
    if (used > 0 || input.size == 0) {
        *ret_piece = (struct slice){input.data, used};
        *ret_used = used;
        return ERR_OK;
    }
    err = replace(lines, bytes[0], ret_piece);
    if (err != ERR_OK)
        return err;
    advance(lines, bytes[0]);
    *ret_used = 1;
    return ERR_OK;
}

/* ---- Parsing ------------------------------------------------------------------------------- */

void http_request_begin(struct http_conn *conn)
{
    static const llhttp_settings_t callbacks = {
        .on_url = url_cb,
        .on_header_field = header_field_cb,
        .on_header_value = header_value_cb,
        .on_header_value_complete = header_complete_cb,
        .on_headers_complete = headers_complete_cb,
        .on_chunk_header = chunk_header_cb,
        .on_body = body_cb,
        .on_message_complete = message_complete_cb,
    };

    llhttp_init(&conn->parser, HTTP_REQUEST, &callbacks);
    conn->parser.data = conn;
}

static void refuse_malformed(struct http_conn *conn, const char *why)
{
    http_refuse(conn, HTTP_STATUS_BAD_REQUEST, "malformed HTTP request: %s", why);
}

/* Returns the bytes used: at least one, unless there are none or parsing has to stop. */
static size_t parse_piece(struct http_conn *conn, struct slice input)
{
    struct slice piece = {0};
    size_t used = 0;
    llhttp_errno_t code;

    if (next_piece(&conn->request.lines, input, &piece, &used) != ERR_OK) {
        refuse_malformed(conn, err_detail());
        return 0;
    }
    llhttp_resume(&conn->parser);
    code = llhttp_execute(&conn->parser, piece.data, piece.size);
    if (code == HPE_PAUSED && piece.data == input.data) /* A replacement is used whole. */
        return (size_t)(llhttp_get_error_pos(&conn->parser) - piece.data);
    if (code != HPE_OK && code != HPE_PAUSED)
        refuse_malformed(conn, llhttp_get_error_reason(&conn->parser));
    return used;
}

size_t http_request_parse(struct http_conn *conn, const char *data, size_t size)
{
    size_t used = 0;

    do {
        used += parse_piece(conn, (struct slice){data + used, size - used});
    } while (used < size && !must_stop(&conn->request));
    return used;
}
