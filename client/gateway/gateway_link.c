#include "client/gateway/gateway_link.h"

#include <errno.h>
#include <fcntl.h>
#include <modbus.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "storage/base/clk.h"

/* A firewall may have forgotten a connection that was idle for longer, without a word. */
#define IDLE_MAX_NS ((uint64_t)(120 * NS_PER_S))

enum { CHARACTER_BITS = 11, SILENCE_MIN_NS = 1750000 }; /* From the standard for serial lines. */

enum repeat {
    REPEAT_NO,
    REPEAT_FAILED,    /* Another try may go better. */
    REPEAT_DISCARDED, /* The response may have been that of an earlier request. */
};

struct gateway_link {
    const struct gateway_bus *bus;
    gateway_link_gate_fn gate;
    void *ctx;
    modbus_t *modbus; /* Owned. */
    bool connected;
    int lock;             /* A descriptor of the serial port that holds its lock; -1: none. */
    uint64_t free_ns;     /* When the next request may be sent. */
    bool overdue[1 << 8]; /* By unit: a response on a serial bus has not arrived. */
};

/* ---- Connecting ---------------------------------------------------------------------------- */

struct gateway_link *gateway_link_new(const struct gateway_bus *bus, gateway_link_gate_fn gate,
                                      void *ctx)
{
    struct gateway_link *link = calloc(1, sizeof *link);
    uint32_t s = (uint32_t)(bus->timeout_ns / NS_PER_S);
    uint32_t us = (uint32_t)(bus->timeout_ns % NS_PER_S / NS_PER_US);
    char port[8];

    if (link == NULL)
        return NULL;
    *link = (struct gateway_link){.bus = bus, .gate = gate, .ctx = ctx, .lock = -1};
    (void)snprintf(port, sizeof port, "%u", (unsigned)bus->port);
    link->modbus = bus->serial
                       ? modbus_new_rtu(bus->address, bus->baud, bus->parity, 8, bus->stop_bits)
                       : modbus_new_tcp_pi(bus->address, port);
    if (link->modbus == NULL) {
        free(link);
        return NULL;
    }
    (void)modbus_set_response_timeout(link->modbus, s, us);
    /* A slow serial line may need longer than the timeout for a whole frame. Without a byte
     * timeout, the response timeout is for the whole response. */
    (void)modbus_set_byte_timeout(link->modbus, bus->serial ? s : 0, bus->serial ? us : 0);
    return link;
}

void gateway_link_close(struct gateway_link *link)
{
    if (link->connected)
        modbus_close(link->modbus);
    if (link->lock >= 0)
        (void)close(link->lock);
    link->connected = false;
    link->lock = -1;
}

void gateway_link_free(struct gateway_link *link)
{
    if (link == NULL)
        return;
    gateway_link_close(link);
    modbus_free(link->modbus);
    free(link);
}

/* This comes before libmodbus opens the port, which changes its settings. */
static enum err lock_port(struct gateway_link *link)
{
    const char *path = link->bus->address;

    link->lock = open(path, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (link->lock < 0)
        return err_set(ERR_IO, "cannot open %s: %s", path, strerror(errno));
    if (!isatty(link->lock))
        return err_set(ERR_IO, "%s is not a serial port", path);
    if (flock(link->lock, LOCK_EX | LOCK_NB) != 0)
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
            return err_set(ERR_IO, "cannot resolve %s: %s", bus->address, gai_strerror(status));
        freeaddrinfo(found);
    }
    return err_set(ERR_IO, "cannot connect to %s: %s", bus->name,
                   strerror(error == EINPROGRESS ? ETIMEDOUT : error));
}

static enum err connect_link(struct gateway_link *link)
{
    enum err err = link->bus->serial ? lock_port(link) : ERR_OK;

    if (err == ERR_OK && modbus_connect(link->modbus) != 0)
        err = explain_connect(link->bus, errno);
    link->connected = err == ERR_OK;
    if (err != ERR_OK)
        gateway_link_close(link);
    return err;
}

/* ---- Requests ------------------------------------------------------------------------------ */

/* Returns 0, or the errno of libmodbus. */
static int exchange(struct gateway_link *link, uint8_t unit, const struct gateway_request *request,
                    uint16_t *words)
{
    modbus_t *modbus = link->modbus;
    uint8_t bits[GATEWAY_BITS_MAX];
    int got;

    if (modbus_set_slave(modbus, unit) != 0 || (link->bus->serial && modbus_flush(modbus) < 0))
        return errno;
    errno = 0;
    if (request->area == GATEWAY_HOLDING)
        got = modbus_read_registers(modbus, request->address, request->count, words);
    else if (request->area == GATEWAY_INPUT)
        got = modbus_read_input_registers(modbus, request->address, request->count, words);
    else if (request->area == GATEWAY_COIL)
        got = modbus_read_bits(modbus, request->address, request->count, bits);
    else
        got = modbus_read_input_bits(modbus, request->address, request->count, bits);
    if (got != request->count)
        return got < 0 && errno != 0 ? errno : EMBBADDATA;
    for (int i = 0; gateway_field_area_has_bits(request->area) && i < got; i++)
        words[i] = bits[i];
    return 0;
}

static bool is_exception(int error)
{
    return error >= MODBUS_ENOBASE && error <= EMBXGTAR;
}

static enum gateway_outcome judge(const struct gateway_link *link, int error)
{
    if (error == 0)
        return GATEWAY_OK;
    if (error == ETIMEDOUT) {
        (void)err_set(ERR_TIMEOUT, "no response within %d ms",
                      (int)(link->bus->timeout_ns / NS_PER_MS));
        return GATEWAY_TIMEOUT;
    }
    if (!is_exception(error)) {
        (void)err_set(ERR_IO, "%s: %s",
                      error > MODBUS_ENOBASE ? "invalid response" : "the connection failed",
                      modbus_strerror(error));
        /* Some servers hang up on a request for an absent unit, which is no fault of the bus. */
        return error > MODBUS_ENOBASE ? GATEWAY_ERROR : GATEWAY_TIMEOUT;
    }
    (void)err_set(ERR_INVALID, "exception %d: %s", error - MODBUS_ENOBASE, modbus_strerror(error));
    if (error == EMBXILADD || error == EMBXILVAL) /* The latter is for too many registers. */
        return GATEWAY_REFUSED;
    return error == EMBXGPATH || error == EMBXGTAR ? GATEWAY_TIMEOUT : GATEWAY_ERROR;
}

static uint64_t silence_ns(const struct gateway_bus *bus)
{
    int64_t ns = 7 * CHARACTER_BITS * NS_PER_S / 2 / bus->baud;

    return !bus->serial ? 0 : (uint64_t)(ns > SILENCE_MIN_NS ? ns : SILENCE_MIN_NS);
}

/* Send a request once. */
static enum gateway_outcome attempt(struct gateway_link *link, uint8_t unit,
                                    const struct gateway_request *request, uint16_t *words,
                                    enum repeat *ret_repeat)
{
    const struct gateway_bus *bus = link->bus;
    bool reused, framed, stale;
    int error;

    *ret_repeat = REPEAT_NO;
    if (!bus->serial && clk_now_ns() > link->free_ns + IDLE_MAX_NS)
        gateway_link_close(link);
    reused = link->connected;
    if (!link->gate(link->ctx, link->free_ns))
        return GATEWAY_CANCELED;
    if (!reused && connect_link(link) != ERR_OK)
        return GATEWAY_UNREACHABLE;
    if (!reused && !link->gate(link->ctx, clk_now_ns() + silence_ns(bus)))
        return GATEWAY_CANCELED;
    error = exchange(link, unit, request, words);
    framed = error == 0 || is_exception(error);
    stale = framed && link->overdue[unit];
    if (bus->serial && (framed || error == ETIMEDOUT || error == EMBBADSLAVE))
        link->overdue[unit] = !framed;
    link->free_ns = clk_now_ns() + silence_ns(bus) + (uint64_t)bus->pause_ns;
    if (bus->serial && (!framed || stale))
        link->free_ns += (uint64_t)bus->timeout_ns;
    if (!framed && (!bus->serial || (error != ETIMEDOUT && error < MODBUS_ENOBASE)))
        gateway_link_close(link);
    if (stale)
        *ret_repeat = REPEAT_DISCARDED;
    else if (!framed && error != ETIMEDOUT && (reused || error > MODBUS_ENOBASE))
        *ret_repeat = REPEAT_FAILED;
    return judge(link, stale ? EMBBADDATA : error);
}

enum gateway_outcome gateway_link_read(void *ctx, uint8_t unit,
                                       const struct gateway_request *request, uint16_t *ret_words)
{
    enum gateway_outcome outcome;
    enum repeat repeat;
    int failures = 0;

    do { /* Two responses in a row are never discarded. */
        outcome = attempt(ctx, unit, request, ret_words, &repeat);
    } while (repeat == REPEAT_DISCARDED || (repeat == REPEAT_FAILED && ++failures == 1));
    return outcome;
}
