/*
 * Line protocol over a TCP stream: one worker's share of tcp.port.
 *
 *     read --> complete lines become a piece (line_queue.h) --stored--> read again
 *         '--> the *rest*: an unfinished line, which waits for its end
 *
 * ORDERING  A connection has one piece in flight, and is not read in the meantime. This keeps its
 *           lines in order and provides backpressure.
 * CLOSING   Neither an invalid line nor silence closes a connection, because the sender would
 *           notice only by losing its next lines. A missing database or permission does close it.
 * LIMITS    Connections count toward limits.connections, and take up to half of it. Each may always
 *           hold a little text, so only long lines wait for the memory of other connections.
 */
#include <stdlib.h>
#include <string.h>

#include "client/common/formats/line_ends.h"
#include "client/common/net/admission.h"
#include "client/common/net/conn.h"
#include "node/api/ports/line_queue.h"
#include "node/api/ports/ports.h"
#include "node/worker/gate.h"
#include "node/worker/memory.h"
#include "storage/base/check.h"
#include "storage/base/metric.h"

enum {
    READ_BYTES_MAX = 256 * 1024,
    LITTLE_BYTES = 1024, /* A connection may always read and keep this much. */
    REST_PARTS = 16,     /* Long unfinished lines share 1 / REST_PARTS of the ingest budget. */
    LINE_PARTS = 8,      /* The line that has priority may take 1 / LINE_PARTS of it. */
    QUOTE_MS = 5000,     /* How long lines wait behind a string that has no closing quote. */
    DRAIN_MS = 600,      /* This is less than a stopping node needs to hand over leadership. */
    PROBE_AFTER_S = 60,
};

struct line_conn {
    struct line_tcp *tcp;
    struct line_conn *next, **link;
    struct conn conn;
    struct line_source source;
    struct allowance *seat;
    struct line_ends ends;
    struct bytes rest;     /* Owned: the unfinished line. */
    uint64_t rest_bytes;   /* The memory that is counted for it. */
    uint64_t passed_bytes; /* The same for the rest that became part of the piece in flight. */
    uint64_t since_ms;     /* When the wait for the end of the line began. */
    bool rest_has_newline;
    bool had_line; /* The sender ends its lines with newlines. */
    bool skips;    /* A line was dropped, and its remainder must be skipped. */
    bool waits;    /* A piece of this connection is in the queue. */
    bool is_over;  /* The connection closes once that piece has ended. */
};

struct line_tcp {
    struct part part;
    struct line_queue queue;
    struct listener listener;
    struct line_conn *conns;
    struct line_conn *cursor; /* Where the next tick goes on; NULL: at the first. */
    bool accept_later;        /* There was no memory for a connection. */
    uint64_t end_ms;          /* When draining ends; 0 until it begins. */
    uint64_t counted;         /* What memory_hold() has counted for this struct. */
    size_t buffer_size;
    uint8_t buffer[]; /* All connections share it, since input is copied at once. */
};

/* All workers share these. */
static atomic_uint conn_count;
static _Atomic uint64_t all_rest_bytes; /* The sum of all rest_bytes and passed_bytes. */
/* The connection that has priority, or NULL. It is only compared, never dereferenced. */
static struct line_conn *_Atomic goes_first;

/* ---- The unfinished line ------------------------------------------------------------------- */

static void count_rest(struct line_conn *conn)
{
    uint64_t bytes = conn->rest.size > LITTLE_BYTES ? conn->rest.capacity : 0;

    /* A negative difference wraps, and so subtracts. */
    atomic_fetch_add(&all_rest_bytes, bytes - conn->rest_bytes);
    memory_hold(BUDGET_INGEST, &conn->rest_bytes, bytes);
}

static bool is_crowded(void)
{
    return atomic_load(&all_rest_bytes) > memory_budget(BUDGET_INGEST) / REST_PARTS;
}

static void give_way(struct line_conn *conn)
{
    (void)atomic_compare_exchange_strong(&goes_first, &conn, NULL);
}

/* Resume or pause reading. Long lines wait while their shared memory is used up. One of them gets
 * priority and continues, or they would all wait for each other forever. */
static void read_on(struct line_conn *conn)
{
    struct line_conn *first = NULL;
    bool reads = !conn->waits &&
                 (conn->rest_bytes == 0 || !is_crowded() ||
                  atomic_compare_exchange_strong(&goes_first, &first, conn) || first == conn);

    if (!conn->conn.reading) /* The pause was ours, so it does not count against the sender. */
        conn->since_ms = worker_now_ms();
    conn_read(&conn->conn, reads);
}

static void drop_rest(struct line_conn *conn, const char *why)
{
    if (conn->rest.size > 0)
        line_source_drop(&conn->source, conn->rest.size, why);
    bytes_fini(&conn->rest);
    count_rest(conn);
    conn->ends = (struct line_ends){0};
    conn->rest_has_newline = false;
    conn->skips = true;
    give_way(conn);
}

static void keep(struct line_conn *conn, const char *text, size_t size)
{
    if (conn->rest.size == 0)
        conn->since_ms = worker_now_ms();
    if (size > 0) {
        bytes_put(&conn->rest, text, size);
        conn->rest_has_newline |= memchr(text, '\n', size) != NULL;
    }
    count_rest(conn);
    if (conn->rest.failed)
        drop_rest(conn, "no memory");
}

/* Queue the first `size` bytes of the rest, followed by `tail`. */
static void pass_on(struct line_conn *conn, size_t size, struct slice tail)
{
    struct bytes before = conn->rest;
    const char *text = before.size > 0 ? (const char *)before.data : "";

    DCHECK(!conn->waits); /* A second piece in flight could overtake the first. */
    conn->waits =
        line_queue_add(&conn->tcp->queue, &conn->source, (struct slice){text, size}, tail, conn);
    if (conn->waits) {
        conn->passed_bytes = conn->rest_bytes;
        atomic_fetch_add(&all_rest_bytes, conn->passed_bytes);
    }
    conn->had_line = true;
    conn->rest = (struct bytes){0};
    conn->rest_has_newline = false;
    keep(conn, text + size, before.size - size);
    bytes_fini(&before);
}

/* Stop waiting for the closing quote of a string, and queue the text up to its last newline. The
 * parser rejects the line with the open string, and accepts those after it. */
static void give_up_string(struct line_conn *conn)
{
    const char *text = (const char *)conn->rest.data;
    size_t size = (size_t)((const char *)memrchr(text, '\n', conn->rest.size) - text) + 1;

    conn->ends = (struct line_ends){0};
    (void)line_ends_find(&conn->ends, text + size, conn->rest.size - size);
    pass_on(conn, size, (struct slice){0});
}

/* Return why the rest cannot be kept any longer, or NULL if it can. */
static const char *rest_fault(const struct line_conn *conn, uint64_t now_ms)
{
    const struct options_limits *limits = &conn->tcp->queue.worker->node->options.limits;

    if (conn->rest.size <= LITTLE_BYTES)
        return NULL;
    if (conn->rest.size > limits->line_bytes)
        return "a line is longer than limits.line_bytes";
    if (conn->rest.size > memory_budget(BUDGET_INGEST) / LINE_PARTS)
        return "a line is too long for this memory.limit";
    return now_ms > conn->since_ms + limits->idle_ms
               ? "a long line was not completed within limits.idle"
               : NULL;
}

static void check_rest(struct line_conn *conn, uint64_t now_ms)
{
    const char *fault = rest_fault(conn, now_ms);

    if (conn->waits)
        return;
    if (conn->rest_has_newline && (fault != NULL || now_ms > conn->since_ms + QUOTE_MS))
        give_up_string(conn);
    else if (fault != NULL)
        drop_rest(conn, fault);
}

/* ---- Ending -------------------------------------------------------------------------------- */

static void closed(struct conn *of)
{
    struct line_conn *conn = CONTAINER_OF(of, struct line_conn, conn);
    struct worker *worker = conn->tcp->queue.worker;

    free(conn);
    atomic_fetch_sub(&conn_count, 1);
    atomic_fetch_sub(&worker->node->connections, 1);
    metric_sub(METRIC_CONN_OPEN, 1);
    worker->closing--;
}

/* Close the connection now, or once its piece has ended. */
static void finish(struct line_conn *conn)
{
    conn->is_over = true;
    conn_read(&conn->conn, false);
    if (conn->waits)
        return;
    drop_rest(conn, "the connection closed in the middle of a line; end every line with a newline");
    allowance_leave(conn->seat);
    if (conn->tcp->cursor == conn)
        conn->tcp->cursor = conn->next;
    *conn->link = conn->next;
    if (conn->next != NULL)
        conn->next->link = conn->link;
    conn->tcp->queue.worker->closing++;
    conn_close(&conn->conn);
}

/* A last line without a newline may be truncated: "v=12" could be the start of "v=123". So it is
 * stored only if the sender uses no newlines at all, and opens a connection for each line. */
static void end(struct conn *of, enum err err)
{
    struct line_conn *conn = CONTAINER_OF(of, struct line_conn, conn);

    if (!conn->waits && conn->rest_has_newline)
        give_up_string(conn);
    else if (err == ERR_END && !conn->had_line && conn->rest.size > 0)
        pass_on(conn, conn->rest.size, (struct slice){0});
    finish(conn);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void get_buffer(struct conn *of, uint8_t **ret_buffer, size_t *ret_size)
{
    struct line_conn *conn = CONTAINER_OF(of, struct line_conn, conn);
    struct line_tcp *tcp = conn->tcp;
    uint64_t size =
        is_crowded() && atomic_load(&goes_first) != conn ? 0 : line_queue_space(&tcp->queue) / 2;

    *ret_buffer = tcp->buffer;
    *ret_size = size < LITTLE_BYTES       ? LITTLE_BYTES
                : size < tcp->buffer_size ? (size_t)size
                                          : tcp->buffer_size;
}

/* Recognize an HTTP request. Its sender would wait for a response forever, while the body was
 * stored in the wrong database. A web page can choose a URL so long that a read ends within the
 * version, so a browser's requests are known by their start. */
static bool is_http(const char *text, size_t size, bool is_start)
{
    static const char *const starts[] = {"GET /", "HEAD /", "POST /", "OPTIONS /",
                                         "\x16\x03" /* The handshake of HTTPS. */};
    static const char mark[] = " HTTP/1.1\r\n";
    const char *found = memmem(text, size, mark, sizeof mark - 1);

    for (size_t i = 0; is_start && i < sizeof starts / sizeof *starts; i++) {
        if (slice_starts_with((struct slice){text, size}, starts[i]))
            return true;
    }
    return found != NULL && memchr(text, '\n', (size_t)(found - text)) == NULL &&
           memchr(text, '"', (size_t)(found - text)) == NULL;
}

static void read_bytes(struct conn *of, const uint8_t *bytes, size_t size)
{
    struct line_conn *conn = CONTAINER_OF(of, struct line_conn, conn);
    const char *text = (const char *)bytes;
    size_t whole;

    line_source_add(&conn->source, LINE_BYTES, size);
    if (!conn->had_line && conn->ends.place != LINE_ENDS_STRING &&
        is_http(text, size, conn->rest.size == 0)) {
        /* An HTTP client notices that it gets no response, so this is no loss. */
        line_source_add(&conn->source, LINE_DROPPED_BYTES, size);
        line_source_report(
            &conn->source, 0,
            "dropped %zu bytes: received an HTTP request; send it to listen.http_port", size);
        finish(conn);
        return;
    }
    if (!conn->had_line && conn->rest.size == 0 && encoding_is_wide((struct slice){text, size})) {
        line_source_drop(&conn->source, size, "received UTF-16; send UTF-8, or use HTTP");
        finish(conn);
        return;
    }
    if (conn->skips) {
        const char *newline = memchr(text, '\n', size);
        size_t skipped = newline == NULL ? size : (size_t)(newline - text) + 1;

        line_source_add(&conn->source, LINE_DROPPED_BYTES, skipped);
        conn->skips = newline == NULL;
        conn->had_line = true;
        text += skipped;
        size -= skipped;
    }
    whole = line_ends_find(&conn->ends, text, size);
    if (whole > 0)
        pass_on(conn, conn->rest.size, (struct slice){text, whole});
    keep(conn, text + whole, size - whole);
    check_rest(conn, conn->since_ms); /* With this time, only its size is checked. */
    read_on(conn);
}

static void piece_ended(void *owner, enum err err)
{
    struct line_conn *conn = owner;

    conn->waits = false;
    atomic_fetch_sub(&all_rest_bytes, conn->passed_bytes);
    give_way(conn);
    if (conn->is_over || err == ERR_CANCELED || err == ERR_DENIED || err == ERR_NOT_FOUND)
        finish(conn);
    else
        read_on(conn);
}

/* ---- Accepting ----------------------------------------------------------------------------- */

static bool admits(struct line_conn *conn)
{
    struct line_queue *queue = &conn->tcp->queue;
    struct node *node = queue->worker->node;
    struct sockaddr_storage from = conn_remote(&conn->conn);
    uint32_t max = node_connections_max(node);
    enum err err = ERR_OK;

    if (from.ss_family == AF_UNSPEC || !line_queue_admits(queue, &from, &conn->source))
        return false;
    if (atomic_load(&node->connections) > max || atomic_load(&conn_count) > (max + 1) / 2)
        err = err_set(ERR_BUSY, "this port may use half of limits.connections; raise the limit");
    else if (worker_options(queue->worker)->access.required)
        err = gate_seat(queue->worker, &queue->key, &conn->seat);
    if (err != ERR_OK)
        line_source_report(&conn->source, 0, "connection rejected: %s", err_detail());
    return err == ERR_OK;
}

static void accept_one(struct listener *listener)
{
    static const struct conn_events events = {.room = get_buffer,
                                              .read = read_bytes,
                                              .end = end,
                                              .closed = closed,
                                              .probe_after_s = PROBE_AFTER_S};
    struct line_tcp *tcp = CONTAINER_OF(listener, struct line_tcp, listener);
    struct worker *worker = tcp->queue.worker;
    struct line_conn *conn = malloc(sizeof *conn);

    tcp->accept_later = conn == NULL;
    if (conn == NULL)
        return;
    *conn = (struct line_conn){.tcp = tcp, .next = tcp->conns, .link = &tcp->conns};
    if (conn->next != NULL)
        conn->next->link = &conn->next;
    tcp->conns = conn;
    atomic_fetch_add(&conn_count, 1);
    atomic_fetch_add(&worker->node->connections, 1);
    metric_add(METRIC_CONN_OPEN, 1);
    conn_init(&conn->conn, &worker->loop, &events);
    if (conn_accept(&conn->conn, listener) == ERR_OK && admits(conn))
        conn_read(&conn->conn, true);
    else
        finish(conn);
}

/* ---- Life cycle ------------------------------------------------------------------------------ */

static void tick(struct part *part, uint64_t now_ms)
{
    struct line_tcp *tcp = CONTAINER_OF(part, struct line_tcp, part);

    line_queue_tick(&tcp->queue, now_ms);
    if (tcp->cursor == NULL)
        tcp->cursor = tcp->conns;
    for (uint32_t i = 0; i < ADMISSION_SLICE && tcp->cursor != NULL; i++) {
        struct line_conn *conn = tcp->cursor;

        tcp->cursor = conn->next;
        if (tcp->end_ms == 0 || now_ms < tcp->end_ms) {
            check_rest(conn, now_ms);
            read_on(conn);
            continue;
        }
        if (conn->waits)
            log_every(
                1000, LOG_WARN,
                "port=tcp a sender was disconnected and may lose lines: the node is shutting down");
        end(&conn->conn, ERR_CANCELED);
    }
    if (tcp->accept_later && tcp->listener.open)
        accept_one(&tcp->listener);
}

static void listener_closed(struct listener *listener)
{
    CONTAINER_OF(listener, struct line_tcp, listener)->queue.worker->closing--;
}

/* Accept no new connections, shut down the sending side so that senders close theirs, and read for
 * a moment longer. */
static void drain(struct part *part)
{
    struct line_tcp *tcp = CONTAINER_OF(part, struct line_tcp, part);

    tcp->end_ms = worker_now_ms() + DRAIN_MS;
    tcp->queue.worker->closing += listener_close(&tcp->listener, listener_closed);
    for (struct line_conn *conn = tcp->conns, *next; conn != NULL; conn = next) {
        next = conn->next;
        if (conn_finish(&conn->conn) != ERR_OK)
            finish(conn);
    }
}

static bool has_writes(struct part *part)
{
    return CONTAINER_OF(part, struct line_tcp, part)->conns != NULL;
}

static void cancel(struct part *part)
{
    struct line_tcp *tcp = CONTAINER_OF(part, struct line_tcp, part);

    line_queue_fini(&tcp->queue);
    while (tcp->conns != NULL)
        finish(tcp->conns);
}

static void free_tcp(struct part *part)
{
    struct line_tcp *tcp = CONTAINER_OF(part, struct line_tcp, part);

    memory_hold(BUDGET_INGEST, &tcp->counted, 0);
    free(tcp);
}

enum err line_tcp_open(struct worker *worker)
{
    static const struct part_ops ops = {
        .tick = tick, .drain = drain, .has_writes = has_writes, .cancel = cancel, .free = free_tcp};
    const struct node *node = worker->node;
    size_t buffer_size =
        LITTLE_BYTES +
        (size_t)budget_part(memory_limit(), BUDGET_INGEST, 32 * node->worker_count, READ_BYTES_MAX);
    struct line_tcp *tcp;
    enum err err;

    if (node->options.tcp.port == 0 || !node_takes_clients(node, worker->number))
        return ERR_OK;
    tcp = calloc(1, sizeof *tcp + buffer_size);
    if (tcp == NULL)
        return err_set(ERR_NO_MEMORY, "tcp.port");
    tcp->buffer_size = buffer_size;
    line_queue_init(&tcp->queue, worker, LINE_TCP, node->worker_count);
    tcp->queue.ended = piece_ended;
    err = listener_open(&tcp->listener, &worker->loop, node->options.listen.host,
                        node->options.tcp.port, true, accept_one);
    if (err != ERR_OK) {
        free(tcp);
        return err_wrap(err, "tcp.port");
    }
    memory_hold(BUDGET_INGEST, &tcp->counted, sizeof *tcp + buffer_size);
    part_add(&worker->parts, &tcp->part, &ops);
    return ERR_OK;
}
