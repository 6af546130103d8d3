/* The routes that accept line protocol, in the dialects of InfluxDB 1, 2 and 3. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/formats/line_protocol.h"
#include "node/api/http/http_database.h"
#include "node/api/http/http_internal.h"
#include "node/api/http/http_report.h"
#include "storage/base/crc32c.h"

/* ---- Parameters ---------------------------------------------------------------------------- */

/* The unit of times, in ns. 0: the dialect has no such unit. */
static int64_t time_unit(enum http_dialect dialect, const char *name)
{
    static const char *const long_names[][2] = {
        {"nanosecond", "ns"}, {"microsecond", "us"}, {"millisecond", "ms"}, {"second", "s"}};

    for (size_t i = 0; dialect == HTTP_V3 && i < sizeof long_names / sizeof *long_names; i++) {
        if (strcmp(name, long_names[i][0]) == 0)
            name = long_names[i][1];
    }
    /* InfluxDB 1.x accepts the micro sign, and the Go client of InfluxDB 3 sends it with an s. */
    if (strcmp(name, "\xc2\xb5") == 0 || strcmp(name, "\xc2\xb5s") == 0)
        name = "us";
    return line_time_unit(name, strlen(name));
}

/* Parse a switch; "" means `initial`. False: it is not one. */
static bool parse_switch(const char *value, bool initial, bool *ret_value)
{
    *ret_value = value[0] == '\0' ? initial : strcmp(value, "true") == 0;
    return value[0] == '\0' || strcmp(value, "true") == 0 || strcmp(value, "false") == 0;
}

static enum err read_precision(const struct http_conn *conn, struct ingest_options *options)
{
    char value[HTTP_URL_MAX + 1];

    if (!http_parameter(conn, "precision", value))
        memcpy(value, "?", 2);
    options->time_unit_ns = conn->write.dialect == HTTP_V3 ? LINE_TIME_GUESSED : 1;
    options->lacks_unit = value[0] == '\0' && conn->write.dialect != HTTP_V3;
    if (value[0] == '\0' || (conn->write.dialect == HTTP_V3 && strcmp(value, "auto") == 0))
        return ERR_OK;
    options->time_unit_ns = time_unit(conn->write.dialect, value);
    if (options->time_unit_ns == 0)
        return err_set(ERR_INVALID, "invalid precision: %s",
                       conn->write.dialect == HTTP_V3
                           ? "use auto, nanosecond, microsecond, millisecond or second"
                           : "use ns, us, ms, s, m or h");
    return ERR_OK;
}

/* Read the parameters that say how to write. `consistency` and `no_sync` change nothing: a write is
 * acknowledged when a majority has it on disk, and every later query sees it. */
static enum err read_manner(struct http_conn *conn)
{
    char value[HTTP_URL_MAX + 1];
    bool accept_partial = true, no_sync = false;
    bool good;

    if (conn->write.dialect != HTTP_V3)
        return ERR_OK;
    good = http_parameter(conn, "accept_partial", value) &&
           parse_switch(value, true, &accept_partial) && http_parameter(conn, "no_sync", value) &&
           parse_switch(value, false, &no_sync);
    if (!good)
        return err_set(ERR_INVALID, "accept_partial and no_sync must be true or false");
    conn->write.whole = !accept_partial;
    return ERR_OK;
}

/* Clients say charset=utf-8 whatever they send, so that leaves the choice to the node. */
static enum err read_encoding(const struct http_conn *conn, struct ingest_options *options,
                              bool *ret_is_blocks)
{
    char value[HTTP_URL_MAX + 1];
    bool may_be_exact = conn->write.dialect == HTTP_V3 && http_parameter(conn, "encoding", value);

    /* These are encodings because a node rejects those that it does not know. It would ignore an
     * unknown parameter, and store the escapes. */
    *ret_is_blocks = may_be_exact && strcmp(value, "blocks") == 0;
    options->extended = *ret_is_blocks || (may_be_exact && strcmp(value, "extended") == 0);
    if (options->extended) {
        options->encoding = ENCODING_BYTES;
        options->has_encoding = true;
        return ERR_OK;
    }
    options->encoding = ENCODING_LATIN1;
    if (!http_parameter(conn, "encoding", value) ||
        (value[0] != '\0' &&
         !encoding_parse((struct slice){value, strlen(value)}, &options->encoding)))
        return err_set(ERR_INVALID, "invalid encoding: use " ENCODING_NAMES
                                    "; UTF-16 is detected from its first bytes");
    options->has_encoding = value[0] != '\0' || conn->request.latin1;
    return ERR_OK;
}

/* ---- Taking text in ------------------------------------------------------------------------ */

static void done_cb(void *ctx, const struct ingest_result *result);

static enum err begin(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    char database[HTTP_URL_MAX + 1];
    struct ingest_options options = {.database = database, .writer = &conn->writer};
    enum err err = http_database_read(conn, database);
    bool is_blocks = false;

    /* A client without permission does not learn which policies exist. */
    if ((err == ERR_OK || err == ERR_NOT_FOUND) &&
        !http_access_allows(conn, ACCESS_WRITER, (struct slice){database, strlen(database)}))
        return ERR_DENIED;
    if (err == ERR_OK)
        err = read_precision(conn, &options);
    if (err == ERR_OK)
        err = read_manner(conn);
    if (err == ERR_OK)
        err = read_encoding(conn, &options, &is_blocks);
    if (err == ERR_OK && handlers->check_settings != NULL)
        err = handlers->check_settings(handlers->ctx);
    if (err != ERR_OK)
        return err;
    options.v3 = conn->write.dialect == HTTP_V3;
    options.allowance = conn->seat;
    options.held_ms = http_database_held_ms(conn);
    if (err == ERR_OK)
        http_access_note_write(conn);
    options.all_or_nothing = conn->write.whole;
    return (is_blocks ? handlers->begin_blocks : handlers->begin_lines)(
        handlers->ingest, &options, done_cb, conn, &conn->write.ingest);
}

static void answer_result(struct http_conn *conn, const struct ingest_result *result);

static void answer_failure(struct http_conn *conn)
{
    struct ingest_result result = {.code = conn->write.failed.code, .retry_s = 1};

    (void)snprintf(result.text, sizeof result.text, "%s", conn->write.failed.detail);
    answer_result(conn, &result);
}

void http_write_begin(struct http_conn *conn)
{
    const char *path = conn->request.route->path;
    enum err err;

    conn->write.dialect = strcmp(path, "/write") == 0          ? HTTP_V1
                          : strcmp(path, "/api/v2/write") == 0 ? HTTP_V2
                                                               : HTTP_V3;
    err = begin(conn);
    if (err == ERR_END)
        http_route_hold(conn);
    else if (err != ERR_OK && err != ERR_DENIED) /* That is answered already. */
        /* The rest of the body is read and dropped, so that the connection can be kept. */
        err_save(&conn->write.failed, err);
}

void http_write_body(struct http_conn *conn, const char *text, size_t size)
{
    conn->request.digest = crc32c((uint32_t)conn->request.digest, text, size);
    if (conn->write.ingest != NULL)
        conn->server->handlers.ingest_input(conn->write.ingest, text, size, false);
}

void http_write_end(struct http_conn *conn)
{
    if (conn->write.ingest == NULL)
        answer_failure(conn);
    else
        conn->server->handlers.ingest_input(conn->write.ingest, "", 0, true);
}

static void done_cb(void *ctx, const struct ingest_result *result)
{
    struct http_conn *conn = ctx;

    conn->write.ingest = NULL;
    answer_result(conn, result);
}

void http_write_reset(struct http_conn *conn)
{
    if (conn->write.ingest != NULL)
        conn->server->handlers.ingest_abandon(conn->write.ingest);
    conn->write = (struct http_write){0};
}

/* ---- Answers ------------------------------------------------------------------------------- */

static bool is_semantic(enum err code)
{
    return code == ERR_TYPE_CONFLICT || code == ERR_LIMIT || code == ERR_TOO_OLD;
}

/* Whether a write was rejected for the meaning of its lines and not their syntax: they contradict
 * the schema, exceed a limit or are too old. */
static bool all_semantic(const struct ingest_result *result)
{
    if (is_semantic(result->code))
        return true;
    for (uint32_t i = 0; i < result->error_count; i++) {
        if (!is_semantic(result->errors[i].code))
            return false;
    }
    return result->error_count > 0 && result->accepted == 0;
}

/* InfluxDB 1.x sends neither 422 nor 429, and its clients misread both: Home Assistant takes 422
 * for a lost connection, and Telegraf drops its batch after 429. */
static unsigned status_of(enum http_dialect dialect, const struct ingest_result *result)
{
    bool bad_lines = result->code == ERR_OK && result->rejected > 0;
    unsigned status = http_status_of(bad_lines ? ERR_INVALID : result->code);

    if (dialect == HTTP_V1)
        return status;
    if (status == HTTP_STATUS_BAD_REQUEST && all_semantic(result))
        return HTTP_STATUS_UNPROCESSABLE_ENTITY;
    return result->code == ERR_BUSY ? HTTP_STATUS_TOO_MANY_REQUESTS : status;
}

static void put_number(struct bytes *out, const char *name, uint64_t number)
{
    char text[64];

    (void)snprintf(text, sizeof text, ",\"%s\":%" PRIu64, name, number);
    bytes_put_text(out, text);
}

enum { MESSAGE_MAX = 1024 };

/* Make the single sentence that clients of 1.x and 2.x expect. */
static void make_message(enum http_dialect dialect, const struct ingest_result *result, char *out)
{
    const struct ingest_error *first = result->error_count > 0 ? &result->errors[0] : NULL;

    if (result->code == ERR_NOT_FOUND) /* At these words Telegraf makes the database. */
        (void)snprintf(out, MESSAGE_MAX, "database not found: %s", result->text);
    else if (first == NULL || (result->code != ERR_OK && result->code != ERR_INVALID))
        (void)snprintf(out, MESSAGE_MAX, "%s", result->text);
    else if (dialect == HTTP_V2)
        (void)snprintf(out, MESSAGE_MAX,
                       "failed to parse line protocol: errors encountered on line(s): error "
                       "parsing line %" PRIu32 " (1-based): %s",
                       first->line, first->text);
    else if (first->code == ERR_INVALID)
        (void)snprintf(out, MESSAGE_MAX, "%sunable to parse '%s': %s dropped=%" PRIu64,
                       result->accepted > 0 ? "partial write: " : "", first->original, first->text,
                       result->rejected);
    else /* Clients of InfluxDB 1.x match on these words. */
        (void)snprintf(out, MESSAGE_MAX, "partial write: %s%s dropped=%" PRIu64,
                       first->code == ERR_TOO_OLD ? "points beyond retention policy: " : "",
                       first->text, result->rejected);
}

static void put_line(struct bytes *out, const struct ingest_error *error)
{
    bytes_put_text(out, "{\"original_line\":");
    http_put_json_string(out, error->original);
    put_number(out, "line_number", error->line);
    bytes_put_text(out, ",\"error_message\":");
    http_put_json_string(out, error->text);
    bytes_put_text(out, ",\"reason\":");
    http_put_json_string(out, err_name(err_public(error->code)));
    if (error->conflict.field != 0) {
        put_number(out, "field_number", error->conflict.field);
        bytes_put_text(out, ",\"field_type\":");
        http_put_json_string(out, field_type_name(error->conflict.type));
    }
    bytes_put_text(out, "}");
}

/* Append the bad lines as an array. With accept_partial=false only the first one. */
static void put_lines(struct bytes *out, const char *name, const struct ingest_result *result,
                      bool alone)
{
    uint32_t count = alone ? 1 : result->error_count;

    bytes_put_text(out, ",\"");
    bytes_put_text(out, name);
    bytes_put_text(out, alone ? "\":" : "\":[");
    for (uint32_t i = 0; i < count; i++) {
        bytes_put_text(out, i > 0 ? "," : "");
        put_line(out, &result->errors[i]);
    }
    bytes_put_text(out, alone ? "" : "]");
}

static void put_body(const struct http_write *write, unsigned status, const char *message,
                     const struct ingest_result *result, struct bytes *out)
{
    bool lines = result->error_count > 0;

    if (write->dialect == HTTP_V3) {
        bytes_put_text(out, "{\"error\":");
        http_put_json_string(out, !lines || result->code == ERR_NOT_FOUND ? message
                                  : write->whole ? "parsing failed for write_lp endpoint"
                                                 : "partial write of line protocol occurred");
        if (lines)
            put_lines(out, "data", result, write->whole);
    } else if (write->dialect == HTTP_V2) {
        bytes_put_text(out, "{\"code\":");
        http_put_json_string(out, http_status_code(status));
        bytes_put_text(out, ",\"message\":");
        http_put_json_string(out, message);
        if (lines)
            put_number(out, "line", result->errors[0].line);
    } else {
        bytes_put_text(out, "{\"error\":");
        http_put_json_string(out, message);
    }
    if (lines && write->dialect != HTTP_V3)
        put_lines(out, "lines", result, false);
    put_number(out, "accepted", result->accepted);
    put_number(out, "rejected", result->rejected);
    bytes_put_text(out, "}\n");
}

static uint32_t retry_of(const struct http_conn *conn, const struct ingest_result *result)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    uint32_t wait_s = 1;

    if (result->code == ERR_BUSY && handlers->wait_s != NULL)
        wait_s = handlers->wait_s(handlers->ctx);
    return result->retry_s > wait_s ? result->retry_s : wait_s;
}

/* The reason code of the whole response (docs/reference/error-codes.md). */
static const char *reason_of(const struct ingest_result *result)
{
    bool is_about_lines = result->code == ERR_OK || err_is_rejection(result->code);

    if (is_about_lines && result->met_capacity)
        return "capacity";
    if (result->error_count > 0 && (result->code == ERR_OK || result->code == ERR_INVALID))
        return err_name(err_public(result->errors[0].code));
    return err_name(result->code == ERR_OK ? ERR_INVALID : err_public(result->code));
}

/* Make the headers: Retry-After, the reason, and the message as one line of ASCII. */
static void make_headers(unsigned status, uint32_t retry_s, const char *reason, const char *message,
                         char *out, size_t room)
{
    char text[ERR_DETAIL_MAX];
    bool transient =
        status == HTTP_STATUS_TOO_MANY_REQUESTS || status == HTTP_STATUS_SERVICE_UNAVAILABLE;
    char retry[40] = "";

    (void)snprintf(text, sizeof text, "%.*s", (int)sizeof text - 1, message);
    for (char *at = text; *at != '\0'; at++)
        *at = 0x20 <= *at && *at < 0x7f ? *at : '?';
    if (transient)
        (void)snprintf(retry, sizeof retry, "Retry-After: %" PRIu32 "\r\n", retry_s);
    (void)snprintf(out, room, "%sX-Millrace-Reason: %s\r\nX-Influxdb-Error: %s\r\n", retry, reason,
                   text);
}

static void answer_result(struct http_conn *conn, const struct ingest_result *result)
{
    unsigned status = status_of(conn->write.dialect, result);
    char message[MESSAGE_MAX], headers[ERR_DETAIL_MAX + 128];
    struct bytes body = {0};

    http_report_result(conn, result);
    if (status == HTTP_STATUS_NO_CONTENT) {
        http_answer(conn, &(struct http_answer){.status = status, .at_once = true});
        return;
    }
    make_message(conn->write.dialect, result, message);
    make_headers(status, retry_of(conn, result), reason_of(result), message, headers,
                 sizeof headers);
    put_body(&conn->write, status, message, result, &body);
    http_answer(conn, &(struct http_answer){.status = status,
                                            .type = "application/json",
                                            .headers = headers,
                                            .body = {(const char *)body.data, body.size},
                                            .problem = message});
    bytes_fini(&body);
}
