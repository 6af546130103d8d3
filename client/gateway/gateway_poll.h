/*
 * gateway_poll.h - plans the requests for one Modbus device, and makes a row of their responses.
 *
 * PLAN     Neighboring fields share a request, up to the limits of the protocol and the profile. A
 *          request spans unused addresses only as far as the profile's `gap` allows, and never
 *          splits a value.
 * REFUSAL  If the device refuses the addresses or the size of a request, the request is halved, for
 *          this poll and the later ones. A value that is refused alone is left out of the row, and
 *          named. It is requested again in each poll. When the device refuses everything, or stops
 *          refusing, the plan is made anew, since it may only have been starting.
 * FAILURE  Any other error ends the poll, and there is no row: no zero and no old value.
 * Thread   One at a time. All I/O is the callback's.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_POLL_H
#define CLIENT_GATEWAY_GATEWAY_POLL_H

#include "client/gateway/gateway_bus.h"

/** Of a request or a poll. After all but GATEWAY_OK, err_detail() has the cause. */
enum gateway_outcome {
    GATEWAY_OK,
    GATEWAY_REFUSED,     /* A request has illegal addresses. A poll lacks some of its fields. */
    GATEWAY_ERROR,       /* Another exception, or an invalid response. */
    GATEWAY_TIMEOUT,     /* The unit does not respond. */
    GATEWAY_UNREACHABLE, /* There is no connection to the bus. */
    GATEWAY_CANCELED,    /* This process may no longer use the bus. */
};

static inline bool gateway_poll_has_failed(enum gateway_outcome outcome)
{
    return outcome != GATEWAY_OK && outcome != GATEWAY_REFUSED;
}

struct gateway_request {
    enum gateway_area area;
    uint16_t address, count;
    uint16_t field_at, field_count; /* Its fields in the profile. */
};

/** Send a request, and fill `count` words. A bit is a word of 0 or 1. */
typedef enum gateway_outcome (*gateway_read_fn)(void *ctx, uint8_t unit,
                                                const struct gateway_request *request,
                                                uint16_t *ret_words);

struct gateway_poll {
    const struct gateway_device *device; /* Borrowed. */
    struct gateway_request *requests;    /* Owned, with room for one a field. */
    uint32_t request_count;
    bool refused; /* The last complete poll lacked fields. */
    char *text;   /* Owned: room for the strings of a row. */
};

/** Plan the requests. After ERR_NO_MEMORY gateway_poll_fini() is not needed. */
MUST_CHECK enum err gateway_poll_init(struct gateway_poll *poll,
                                      const struct gateway_device *device);
/** A zeroed struct is allowed. */
void gateway_poll_fini(struct gateway_poll *poll);

/** Poll once. The row has no timestamp, and borrows from `poll`. It has fields only after
 * GATEWAY_OK and GATEWAY_REFUSED, and even then all values may be missing. */
enum gateway_outcome gateway_poll_run(struct gateway_poll *poll, gateway_read_fn read, void *ctx,
                                      struct line *ret_row);

#endif
