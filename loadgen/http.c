/* Rows as line protocol or remote write over HTTP/1.1: one request at a time on each connection,
 * kept alive. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/formats/line_protocol.h"
#include "loadgen/channel.h"
#include "loadgen/remote_write.h"
#include "loadgen/run.h"
#include "loadgen/scribe.h"
#include "storage/base/bytes.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum { ANSWER_MAX = 64 * 1024, HEAD_MAX = 1024, RECONNECT_US = 50000 };

struct http {
    struct run_writer *writer;
    struct channel channel;
    uint32_t node;
    struct bytes request; /* HEAD_MAX bytes of room for the head, then the body. */
    struct scribe scribe;
    struct workload_batch batch;
    uint64_t answered_ns; /* When the last answer came. */
    struct bytes answer;
    bool last; /* The node takes no more requests on this connection. */
};

/* ---- Requests and responses ------------------------------------------------------------------ */

static void disconnect(struct http *http)
{
    channel_close(&http->channel);
    http->node = roster_pick(&http->writer->run->roster, http->node + 1);
}

/* Read one whole answer. Returns its status, or -1. The body is at *ret_body, NUL-terminated. */
static int read_answer(struct http *http, const char **ret_body)
{
    struct bytes *answer = &http->answer;
    enum err err = ERR_OK;

    bytes_clear(answer);
    while (err == ERR_OK && answer->size < ANSWER_MAX) {
        const char *text, *end, *length, *last;
        unsigned long body_size = 0;

        /* With TLS, a whole answer and the end of the connection can arrive in one call. */
        err = channel_receive(&http->channel, answer);
        bytes_put_u8(answer, 0);
        if (answer->failed)
            return -1;
        answer->size--;
        text = (const char *)answer->data;
        end = strstr(text, "\r\n\r\n");
        if (end == NULL)
            continue;
        length = strcasestr(text, "content-length:");
        if (length != NULL && length < end)
            body_size = strtoul(length + strlen("content-length:"), NULL, 10);
        last = strcasestr(text, "connection: close");
        http->last = err != ERR_OK || (last != NULL && last < end);
        *ret_body = end + 4;
        if (answer->size >= (size_t)(end + 4 - text) + body_size)
            return strncmp(text, "HTTP/1.1 ", 9) == 0 ? (int)strtoul(text + 9, NULL, 10) : -1;
    }
    return -1;
}

static enum millrace_code code_of(int status)
{
    switch (status) {
    case 401:
    case 403:
        return MILLRACE_DENIED;
    case 429:
        return MILLRACE_BUSY;
    case 503:
        return MILLRACE_UNAVAILABLE;
    case 413:
        return MILLRACE_TOO_LARGE;
    case 404:
        return MILLRACE_NOT_FOUND;
    case 422:
        return MILLRACE_LIMIT;
    default:
        return MILLRACE_INVALID;
    }
}

static void clear_request(struct http *http)
{
    bytes_clear(&http->request);
    (void)bytes_add(&http->request, HEAD_MAX);
}

/* Head and body leave together: the server wakes up once. */
static enum err send_request(struct http *http, const char *head, size_t size)
{
    size_t unused = HEAD_MAX - size;
    struct bytes used = {.data = http->request.data + unused, .size = http->request.size - unused};

    memcpy(used.data, head, size);
    return channel_send(&http->channel, &used);
}

/* Post the body. Returns true if its rows were acknowledged. If not, they may still be stored. */
static bool post(struct http *http)
{
    struct run_writer *writer = http->writer;
    const char *body = "";
    const char *token = login_token(&writer->run->login);
    char head[HEAD_MAX], text[RUN_TEXT_MAX];
    size_t body_size = http->request.size - HEAD_MAX;
    bool is_remote = writer->run->plan.protocol == PLAN_REMOTE_WRITE;
    int size, status;

    /* Right after an answer, that has said whether the connection goes on. */
    if (clk_now_ns() - http->answered_ns > RUN_TICK_NS && channel_has_ended(&http->channel))
        disconnect(http);
    if (roster_should_leave(&writer->run->roster, http->node))
        disconnect(http);
    if (channel_is_outdated(&http->channel, writer->run->tls))
        channel_close(&http->channel);
    for (uint32_t tries = 0; !http->channel.open && tries < writer->run->roster.count; tries++) {
        const struct roster_node *node = &writer->run->roster.nodes[http->node];

        if (channel_connect(&http->channel, node->host, node->http_port, writer->run->tls) !=
            ERR_OK)
            disconnect(http); /* The next node may be up. */
    }
    if (!http->channel.open) {
        run_error(writer, MILLRACE_IO, err_detail());
        (void)usleep(RECONNECT_US);
        return false;
    }
    size = snprintf(head, sizeof head,
                    "POST %s?db=%s%s HTTP/1.1\r\nHost: %s%s%s\r\n"
                    "User-Agent: millrace-loadgen\r\n%sContent-Length: %zu\r\n\r\n",
                    is_remote ? "/api/v1/write" : "/write", writer->run->plan.database,
                    is_remote ? "" : "&precision=ns", writer->run->roster.nodes[http->node].host,
                    token != NULL ? "\r\nAuthorization: Token " : "", token != NULL ? token : "",
                    is_remote ? REMOTE_WRITE_HEADERS : "", body_size);
    if (size < 0 || (size_t)size >= sizeof head ||
        send_request(http, head, (size_t)size) != ERR_OK ||
        (status = read_answer(http, &body)) < 0) {
        run_error(writer, MILLRACE_IO, "the connection was lost before the response arrived");
        disconnect(http);
        return false;
    }
    http->answered_ns = clk_now_ns();
    if (http->last)
        disconnect(http);
    if (status >= 200 && status < 300)
        return true;
    (void)snprintf(text, sizeof text, "HTTP %d: %.200s", status, body);
    run_error(writer, code_of(status), text);
    if (status == 429 || status == 503)
        (void)usleep(RECONNECT_US);
    return false;
}

/* ---- The loop ------------------------------------------------------------------------------ */

static void count(struct http *http, uint64_t first, uint32_t rows, uint64_t points,
                  uint64_t since_ns)
{
    struct run_writer *writer = http->writer;

    run_count(writer, rows, points, 1);
    histogram_record(&writer->latency, http->answered_ns - since_ns);
    if (writer->run->plan.verify)
        ledger_acknowledge_many(&writer->ledger, first, rows);
}

/* Wait for the rows of the next request. Returns their number; 0: the run is over. */
static uint32_t await_rows(struct run_writer *writer, uint64_t row)
{
    const struct plan *plan = &writer->run->plan;
    uint64_t left = workload_rows(&writer->run->workload, writer->number) - row;
    uint32_t most = left < plan->batch ? (uint32_t)left : plan->batch, rows = 1;
    bool full = plan->rate == 0 || plan_awaits_batches(plan);

    if (most == 0 || !run_pace(writer, full ? row + most - 1 : row))
        return 0;
    if (full)
        return most;
    while (rows < most && run_due_ns(writer, row + rows) <= writer->now_ns)
        rows++;
    return rows;
}

static void put_rows(struct http *http, uint64_t row, uint32_t rows)
{
    const struct run *run = http->writer->run;
    bool is_remote = run->plan.protocol == PLAN_REMOTE_WRITE;

    clear_request(http);
    if (is_remote)
        remote_write_begin(rows, &http->request);
    for (uint32_t i = 0; i < rows; i += WORKLOAD_BATCH_MAX) {
        http->batch.count = 0;
        workload_batch_add(&run->workload, http->writer->number, row + i,
                           min_u32(rows - i, WORKLOAD_BATCH_MAX), &http->batch);
        if (is_remote)
            remote_write_put(&run->workload, &http->batch, &http->request);
        else
            scribe_put_lines(&http->scribe, &http->batch, &http->request);
    }
}

/* Each round of `metrics` takes a millisecond of their time. If that ran ahead of the clock, the
 * next run would overwrite these rows. A request begins at most one round, so the wait is short. */
static void await_clock(const struct run_writer *writer, uint64_t row)
{
    int64_t ahead_ns = workload_time(&writer->run->workload, writer->number, row) - clk_wall_ns();

    if (ahead_ns > 0)
        (void)usleep((useconds_t)(min_i64(ahead_ns, NS_PER_MS) / 1000));
}

static void generate(struct http *http)
{
    struct run_writer *writer = http->writer;
    const struct plan *plan = &writer->run->plan;
    uint64_t row = 0;
    uint32_t rows;

    while ((rows = await_rows(writer, row)) > 0) {
        uint64_t due_ns = run_due_ns(writer, row);
        uint64_t since_ns;

        put_rows(http, row, rows);
        if (plan->workload == WORKLOAD_METRICS)
            await_clock(writer, row + rows - 1);
        if (plan->verify && ledger_reserve(&writer->ledger, row + rows) != ERR_OK)
            http->request.failed = true;
        if (http->request.failed) {
            run_error(writer, MILLRACE_NO_MEMORY, "no memory for a request or its ledger");
            break;
        }
        since_ns = clk_now_ns();
        since_ns = due_ns != 0 && due_ns < since_ns ? due_ns : since_ns;
        if (post(http))
            count(http, row, rows, (uint64_t)rows * plan->fields, since_ns);
        else
            run_fail(writer, since_ns);
        row += rows;
    }
    writer->sent = row;
}

/* Count the good rows of a text, and their fields. */
static void count_lines(const char *text, size_t size, uint32_t *ret_rows, uint64_t *ret_points)
{
    static _Thread_local struct line line; /* Too large for the stack. */
    struct line_parser parser;
    enum err err;

    *ret_rows = 0;
    *ret_points = 0;
    line_parser_init(&parser, 1);
    line_parser_feed(&parser, text, size, 0);
    while ((err = line_parser_next(&parser, &line)) != ERR_END) {
        if (err != ERR_OK)
            continue;
        (*ret_rows)++;
        *ret_points += line.field_count;
    }
    line_parser_fini(&parser);
}

static void replay(struct http *http)
{
    struct run_writer *writer = http->writer;
    const char *text;
    uint32_t rows;
    uint64_t points, last_row;
    size_t size;

    while ((size = run_replay(writer, &text, &last_row)) > 0) {
        uint64_t due_ns = run_due_ns(writer, last_row), since_ns;

        count_lines(text, size, &rows, &points);
        clear_request(http);
        bytes_put(&http->request, text, size);
        if (http->request.failed) {
            run_error(writer, MILLRACE_NO_MEMORY, "no memory for a request");
            break;
        }
        since_ns = due_ns != 0 ? due_ns : clk_now_ns();
        if (post(http))
            count(http, 0, rows, points, since_ns);
        else
            run_fail(writer, since_ns);
        writer->sent += rows;
    }
}

void http_writer(struct run_writer *writer)
{
    struct http *http = calloc(1, sizeof *http);

    if (http == NULL || !scribe_init(&http->scribe, &writer->run->workload)) {
        free(http);
        run_error(writer, MILLRACE_NO_MEMORY, "no memory for a writer");
        return;
    }
    http->writer = writer;
    http->node = roster_pick(&writer->run->roster, writer->number);
    run_begin(writer);
    if (writer->run->plan.workload == WORKLOAD_REPLAY)
        replay(http);
    else
        generate(http);
    channel_close(&http->channel);
    scribe_fini(&http->scribe);
    bytes_fini(&http->request);
    bytes_fini(&http->answer);
    free(http);
}
