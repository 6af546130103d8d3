#include "client/gateway/gateway_connection.h"

#include <errno.h>
#include <fcntl.h>
#include <modbus.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/common/protocol/gateway_flows.h"
#include "client/gateway/gateway_frame.h"
#include "client/gateway/gateway_lag.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"

/* A firewall may silently forget a connection that is idle for longer. */
#define IDLE_MAX_NS ((uint64_t)(120 * NS_PER_S))
/* The wait before a busy device is tried again. */
#define BUSY_NS ((uint64_t)(200 * NS_PER_MS))

enum { CHARACTER_BITS = 11, SILENCE_MIN_NS = 1750000 }; /* From the standard for serial lines. */
enum { DRAIN_READS_MAX = 64 };

enum repeat {
    REPEAT_NO,
    REPEAT_FAILED,    /* Another attempt may succeed. */
    REPEAT_DISCARDED, /* The response may have been that of an earlier request. */
};

/* What came back for a request. */
struct reply {
    struct gateway_response response;
    int error; /* The errno that left the response incomplete, or 0. */
    uint64_t sent_ns;
};

struct gateway_connection {
    const struct gateway_bus *bus;
    gateway_connection_gate_fn gate;
    void *ctx;
    modbus_t *modbus; /* Owned. */
    bool connected;
    int lock;             /* A descriptor of the serial port that holds its lock, or -1. */
    uint64_t free_ns;     /* When the next request may be sent. */
    uint16_t transaction; /* The transaction id of the last request. */
    bool is_inherited;    /* A converter may still have a response for the bus's previous user. */
    bool is_overdue[1 << 8]; /* For each unit, whether a response is missing. */
    /* The request that it belongs to; zeroed if there are several. */
    struct gateway_request overdue[1 << 8];
    struct gateway_lag lags[1 << 8]; /* By unit; only for RTU. */
};

/* ---- Connecting ---------------------------------------------------------------------------- */

struct gateway_connection *gateway_connection_new(const struct gateway_bus *bus,
                                                  gateway_connection_gate_fn gate, void *ctx)
{
    struct gateway_connection *connection = calloc(1, sizeof *connection);
    uint32_t s = (uint32_t)(bus->timeout_ns / NS_PER_S);
    uint32_t us = (uint32_t)(bus->timeout_ns % NS_PER_S / NS_PER_US);
    char port[8];

    if (connection == NULL)
        return NULL;
    *connection = (struct gateway_connection){.bus = bus, .gate = gate, .ctx = ctx, .lock = -1};
    connection->is_inherited = bus->is_transparent;
    (void)snprintf(port, sizeof port, "%u", (unsigned)bus->port);
    connection->modbus =
        bus->serial ? modbus_new_rtu(bus->address, bus->baud, bus->parity, 8, bus->stop_bits)
                    : modbus_new_tcp_pi(bus->address, port);
    if (connection->modbus == NULL) {
        free(connection);
        return NULL;
    }
    (void)modbus_set_response_timeout(connection->modbus, s, us); /* It applies to connecting. */
    return connection;
}

static void disconnect(struct gateway_connection *connection)
{
    if (connection->connected)
        modbus_close(connection->modbus);
    if (connection->lock >= 0)
        (void)close(connection->lock);
    connection->connected = false;
    connection->lock = -1;
}

void gateway_connection_close(struct gateway_connection *connection)
{
    disconnect(connection);
    connection->is_inherited = connection->bus->is_transparent;
}

void gateway_connection_free(struct gateway_connection *connection)
{
    if (connection == NULL)
        return;
    disconnect(connection);
    modbus_free(connection->modbus);
    free(connection);
}

/* This comes before libmodbus opens the port, which changes its settings. */
static enum err lock_port(struct gateway_connection *connection)
{
    const char *path = connection->bus->address;

    connection->lock = open(path, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (connection->lock < 0)
        return err_set(ERR_IO, "cannot open %s: %s", path, strerror(errno));
    if (!isatty(connection->lock))
        return err_set(ERR_IO, "%s is not a serial port", path);
    if (flock(connection->lock, LOCK_EX | LOCK_NB) != 0)
        return err_set(ERR_BUSY, "cannot lock %s: %s", path,
                       errno == EWOULDBLOCK ? "another process uses it" : strerror(errno));
    return ERR_OK;
}

/* libmodbus reports an unknown host as a refused connection, and a timeout as EINPROGRESS. */
static enum err explain_connect(const struct gateway_bus *bus, int error)
{
    struct addrinfo *found;
    int status;

    if (!bus->serial && error == ECONNREFUSED) {
        status = getaddrinfo(bus->address, NULL, NULL, &found);
        if (status != 0)
            return err_set(ERR_IO, GATEWAY_FLOWS_UNREACHABLE ": cannot resolve %s: %s",
                           bus->address, gai_strerror(status));
        freeaddrinfo(found);
    }
    return err_set(ERR_IO, "%s to %s: %s",
                   bus->serial ? "cannot connect" : GATEWAY_FLOWS_UNREACHABLE, bus->name,
                   strerror(error == EINPROGRESS ? ETIMEDOUT : error));
}

static enum err open_connection(struct gateway_connection *connection)
{
    enum err err = connection->bus->serial ? lock_port(connection) : ERR_OK;

    if (err == ERR_OK && modbus_connect(connection->modbus) != 0)
        err = explain_connect(connection->bus, errno);
    connection->connected = err == ERR_OK;
    if (err != ERR_OK)
        disconnect(connection);
    return err;
}

/* ---- One exchange -------------------------------------------------------------------------- */

static bool is_rtu(const struct gateway_bus *bus)
{
    return bus->serial || bus->is_transparent;
}

/* Drop the input that has arrived. Returns 0, or the errno of a broken connection. */
static int drain(struct gateway_connection *connection)
{
    uint8_t bytes[GATEWAY_FRAME_MAX];

    if (connection->bus->serial)
        return modbus_flush(connection->modbus) < 0 ? errno : 0;
    for (int i = 0; i < DRAIN_READS_MAX; i++) {
        ssize_t got =
            recv(modbus_get_socket(connection->modbus), bytes, sizeof bytes, MSG_DONTWAIT);

        if (got <= 0)
            return got == 0 ? ECONNRESET : errno == EAGAIN ? 0 : errno;
    }
    return EPROTO;
}

/* Returns 0 or an errno. */
static int send_request(struct gateway_connection *connection, const struct gateway_frame *frame)
{
    uint8_t bytes[GATEWAY_FRAME_MAX];
    size_t size = gateway_frame_put(frame, bytes);
    int fd = modbus_get_socket(connection->modbus);
    ssize_t sent =
        connection->bus->serial ? write(fd, bytes, size) : send(fd, bytes, size, MSG_NOSIGNAL);

    return sent < 0 ? errno : (size_t)sent < size ? EIO : 0;
}

/* Wait for input, and append it to `*size` bytes. Returns 0, possibly without any, or an errno. */
static int receive(struct gateway_connection *connection, uint64_t until_ns, uint8_t *bytes,
                   size_t *size)
{
    struct pollfd ready = {.fd = modbus_get_socket(connection->modbus), .events = POLLIN};
    uint64_t now_ns = clk_now_ns();
    int wait_ms = now_ns < until_ns ? (int)((until_ns - now_ns - 1) / NS_PER_MS + 1) : 0;
    ssize_t got = poll(&ready, 1, wait_ms);

    CHECK(*size < GATEWAY_FRAME_MAX);
    if (got == 0)
        return ETIMEDOUT;
    if (got > 0 && (got = read(ready.fd, bytes + *size, GATEWAY_FRAME_MAX - *size)) == 0)
        return ECONNRESET;
    if (got < 0)
        return errno != EINTR && errno != EAGAIN ? errno : wait_ms == 0 ? ETIMEDOUT : 0;
    *size += (size_t)got;
    return 0;
}

static struct reply exchange(struct gateway_connection *connection,
                             const struct gateway_frame *frame, uint16_t *words)
{
    struct reply reply = {.error = send_request(connection, frame)};
    uint64_t until_ns = clk_now_ns() + (uint64_t)connection->bus->timeout_ns;
    uint8_t bytes[GATEWAY_FRAME_MAX];
    size_t size = 0;

    reply.sent_ns = clk_now_ns();
    while (reply.error == 0 && reply.response.kind == GATEWAY_FRAME_INCOMPLETE) {
        size_t before = size;

        reply.error = receive(connection, until_ns, bytes, &size);
        if (size == before)
            continue;
        reply.response = gateway_frame_get(frame, bytes, size, words);
        /* A slow serial line may need longer than the timeout for a whole frame. */
        if (frame->is_rtu)
            until_ns = clk_now_ns() + (uint64_t)connection->bus->timeout_ns;
    }
    return reply;
}

/* ---- Matching responses to requests ---- */

static bool is_whole(const struct gateway_response *response)
{
    return response->kind == GATEWAY_FRAME_VALUES || response->kind == GATEWAY_FRAME_EXCEPTION;
}

static bool has_exception(const struct gateway_response *response, int first, int last)
{
    return response->kind == GATEWAY_FRAME_EXCEPTION && response->exception >= first &&
           response->exception <= last;
}

/* A converter says that it has no response from the unit. */
static bool is_absent(const struct gateway_response *response)
{
    return has_exception(response, MODBUS_EXCEPTION_GATEWAY_PATH, MODBUS_EXCEPTION_GATEWAY_TARGET);
}

static bool is_busy(const struct gateway_response *response)
{
    return has_exception(response, MODBUS_EXCEPTION_ACKNOWLEDGE,
                         MODBUS_EXCEPTION_SLAVE_OR_SERVER_BUSY);
}

/* Over TCP, the ids 0 and 255 stand for the server itself, which may use any id for itself. */
static bool is_same_unit(const struct gateway_bus *bus, uint8_t requested, uint8_t responding)
{
    if (responding == requested || is_rtu(bus))
        return responding == requested;
    for (uint32_t i = 0; i < bus->device_count; i++) {
        if (bus->devices[i].unit == responding)
            return false;
    }
    return requested == 0 || requested == UINT8_MAX || responding == 0 || responding == UINT8_MAX;
}

/* Track the overdue units; see LATE. Returns whether the response may be an earlier one. */
static bool may_be_late(struct gateway_connection *connection, const struct gateway_frame *frame,
                        const struct reply *reply)
{
    const struct gateway_response *response = &reply->response;
    struct gateway_request *overdue = &connection->overdue[frame->unit];
    bool *is_overdue = &connection->is_overdue[frame->unit];
    bool is_repeat = gateway_poll_is_same_request(overdue, frame->request), late;

    if (is_whole(response) && !is_absent(response)) {
        late = connection->is_inherited || (*is_overdue && (frame->is_rtu || !is_repeat));
        connection->is_inherited = *is_overdue = false;
        return late;
    }
    /* On a wire, a corrupt frame is the response. From a converter it may be part of another. */
    if (connection->bus->serial && response->kind == GATEWAY_FRAME_CORRUPT)
        return false;
    *overdue = !*is_overdue || is_repeat ? *frame->request : (struct gateway_request){0};
    *is_overdue = true;
    return false;
}

/* Update the unit's lag. `late` is what may_be_late() has returned. */
static void note_lag(struct gateway_connection *connection, const struct gateway_frame *frame,
                     const struct reply *reply, bool late)
{
    struct gateway_lag_exchange done = {.request = frame->request,
                                        .event =
                                            late ? GATEWAY_LAG_DISCARDED : GATEWAY_LAG_BELIEVED,
                                        .has_values = reply->response.kind == GATEWAY_FRAME_VALUES,
                                        .sent_ns = reply->sent_ns,
                                        .end_ns = clk_now_ns()};

    if (connection->is_overdue[frame->unit])
        done.event = GATEWAY_LAG_MISSING;
    gateway_lag_note(&connection->lags[frame->unit], &done, (uint64_t)connection->bus->timeout_ns);
}

/* ---- Requests ------------------------------------------------------------------------------ */

static enum gateway_outcome outcome_of(const struct gateway_connection *connection,
                                       const struct reply *reply)
{
    const struct gateway_response *response = &reply->response;

    if (response->kind == GATEWAY_FRAME_VALUES)
        return GATEWAY_OK;
    if (reply->error == ETIMEDOUT) {
        (void)err_set(ERR_TIMEOUT, "no response within %d ms",
                      (int)(connection->bus->timeout_ns / NS_PER_MS));
        return GATEWAY_TIMEOUT;
    }
    if (reply->error != 0) {
        (void)err_set(ERR_IO, "the connection failed: %s", strerror(reply->error));
        /* Some servers hang up on a request for an absent unit, which is no fault of the bus. */
        return GATEWAY_TIMEOUT;
    }
    if (response->kind != GATEWAY_FRAME_EXCEPTION) {
        if (response->fault != NULL)
            (void)err_set(ERR_IO, "invalid response: %s", response->fault);
        else
            (void)err_set(ERR_IO,
                          "invalid response: it is from unit %d; check unit, or raise timeout",
                          response->unit);
        return GATEWAY_ERROR;
    }
    (void)err_set(ERR_INVALID, "exception %d: %s", response->exception,
                  is_absent(response) || has_exception(response, MODBUS_EXCEPTION_ILLEGAL_FUNCTION,
                                                       MODBUS_EXCEPTION_MEMORY_PARITY)
                      ? modbus_strerror(MODBUS_ENOBASE + response->exception)
                      : "see the device's manual");
    /* The latter is for too many registers. */
    if (has_exception(response, MODBUS_EXCEPTION_ILLEGAL_DATA_ADDRESS,
                      MODBUS_EXCEPTION_ILLEGAL_DATA_VALUE))
        return GATEWAY_REFUSED;
    if (is_absent(response))
        return GATEWAY_TIMEOUT;
    return is_busy(response) ? GATEWAY_ERROR : GATEWAY_EXCEPTION;
}

static uint64_t silence_ns(const struct gateway_bus *bus)
{
    int64_t ns = 7 * CHARACTER_BITS * NS_PER_S / 2 / bus->baud;

    return !bus->serial ? 0 : (uint64_t)(ns > SILENCE_MIN_NS ? ns : SILENCE_MIN_NS);
}

/* Wait until a request may be sent, at `lag_ns` or later, on a connection without old input. */
static enum gateway_outcome prepare(struct gateway_connection *connection, uint64_t lag_ns,
                                    bool *ret_reused)
{
    const struct gateway_bus *bus = connection->bus;
    int64_t settle_ns = bus->settle_ns > bus->pause_ns ? bus->settle_ns : bus->pause_ns;

    if (!bus->serial && clk_now_ns() > connection->free_ns + IDLE_MAX_NS)
        disconnect(connection);
    if (!connection->gate(connection->ctx,
                          lag_ns > connection->free_ns ? lag_ns : connection->free_ns))
        return GATEWAY_CANCELED;
    if (connection->connected && drain(connection) != 0)
        disconnect(connection);
    *ret_reused = connection->connected;
    if (connection->connected)
        return GATEWAY_OK;
    if (open_connection(connection) != ERR_OK)
        return GATEWAY_UNREACHABLE;
    if (!connection->gate(connection->ctx, clk_now_ns() + silence_ns(bus) + (uint64_t)settle_ns))
        return GATEWAY_CANCELED;
    (void)drain(connection); /* If the connection is broken, the request fails. */
    return GATEWAY_OK;
}

/* Whether to reconnect after a failure. A transparent converter would keep the rest of a frame for
 * the new connection. */
static bool needs_reconnect(const struct gateway_bus *bus, const struct reply *reply)
{
    if (bus->serial)
        return reply->error != 0 && reply->error != ETIMEDOUT;
    return !bus->is_transparent || reply->error != 0;
}

/* Send a request once. */
static enum gateway_outcome attempt(struct gateway_connection *connection, uint8_t unit,
                                    const struct gateway_request *request, uint16_t *words,
                                    enum repeat *ret_repeat)
{
    const struct gateway_bus *bus = connection->bus;
    struct gateway_frame frame = {is_rtu(bus), unit, ++connection->transaction, request};
    bool reused = false, failed, late;
    uint64_t lag_ns = gateway_lag_free_ns(&connection->lags[unit], request);
    enum gateway_outcome outcome = prepare(connection, lag_ns, &reused);
    struct reply reply;

    *ret_repeat = REPEAT_NO;
    if (outcome != GATEWAY_OK)
        return outcome;
    reply = exchange(connection, &frame, words);
    if (is_whole(&reply.response) && !is_same_unit(bus, unit, reply.response.unit))
        reply.response.kind = GATEWAY_FRAME_FOREIGN;
    failed = !is_whole(&reply.response);
    late = may_be_late(connection, &frame, &reply);
    if (frame.is_rtu)
        note_lag(connection, &frame, &reply, late);
    connection->free_ns = clk_now_ns() + silence_ns(bus) + (uint64_t)bus->pause_ns;
    if (late || (failed && frame.is_rtu))
        connection->free_ns += (uint64_t)bus->timeout_ns;
    else if (is_busy(&reply.response))
        connection->free_ns += BUSY_NS;
    if (failed && needs_reconnect(bus, &reply))
        disconnect(connection);
    if (late)
        *ret_repeat = REPEAT_DISCARDED;
    else if (is_busy(&reply.response) || (failed && reply.error == 0) ||
             (failed && reused && reply.error != ETIMEDOUT))
        *ret_repeat = REPEAT_FAILED;
    return late ? GATEWAY_ERROR : outcome_of(connection, &reply);
}

enum gateway_outcome gateway_connection_read(void *ctx, uint8_t unit,
                                             const struct gateway_request *request,
                                             uint16_t *ret_words)
{
    enum gateway_outcome outcome;
    enum repeat repeat;
    int failures = 0;

    do { /* Two responses in a row are never discarded. */
        outcome = attempt(ctx, unit, request, ret_words, &repeat);
    } while (repeat == REPEAT_DISCARDED || (repeat == REPEAT_FAILED && ++failures == 1));
    return outcome;
}
