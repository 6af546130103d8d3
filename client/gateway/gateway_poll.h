/*
 * gateway_poll.h - plans the requests for one Modbus device, and makes a row of their responses.
 *
 * PLAN     Neighboring fields share a request, up to the limits of the protocol and the profile. A
 *          request spans unused addresses only as far as the profile's `gap` allows, and never
 *          splits a value, or a value from its exponent.
 * REFUSAL  If the device refuses the addresses or the size of a request, the request is halved, at
 *          a gap if it has one, for this poll and the later ones. A value that is refused alone is
 *          left out of the row, and named. It is requested again in each poll. When the device
 *          refuses everything, or stops refusing, the plan is made anew, since it may only have
 *          been starting.
 * FAILURE  Devices also refuse addresses with other exceptions, or with silence. While other
 *          requests work, such a request is halved too, and what still fails is suspended: it comes
 *          last, with a backoff of up to 30 s, and costs about one timeout in that time. The fault
 *          may have been transient, so the whole plan is tried again at growing intervals.
 * DEAD     A timeout or an error before any request has worked ends the poll, to spare the bus.
 *          There is no row: no zero and no old value. The fault may be that request's, so every
 *          second poll then begins with a probe for a single field, a different one each time.
 * BLANK    A field is blank if the device responds with NaN or a `missing` value. A poll in which
 *          all are blank has GATEWAY_REFUSED. An empty text is a value.
 * Thread   One at a time. All I/O is the callback's.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_POLL_H
#define CLIENT_GATEWAY_GATEWAY_POLL_H

#include "client/gateway/gateway_bus.h"

/** The outcome of a request or a poll. After all but GATEWAY_OK, err_detail() has the cause. */
enum gateway_outcome {
    GATEWAY_OK,
    /* For a request, it has illegal addresses. For a poll, some of its fields are missing. */
    GATEWAY_REFUSED,
    /* A request got any other exception except "busy". A poll never has this outcome. */
    GATEWAY_EXCEPTION,
    GATEWAY_ERROR,   /* The unit is busy, or the response is invalid. A poll has read nothing. */
    GATEWAY_TIMEOUT, /* The unit does not respond. */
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
    bool is_suspended;              /* See FAILURE. */
    bool is_done;                   /* It was sent in this poll. */
};

static inline bool gateway_poll_is_same_request(const struct gateway_request *a,
                                                const struct gateway_request *b)
{
    return a->area == b->area && a->address == b->address && a->count == b->count;
}

/** Send a request, and fill `count` words. A bit is a word of 0 or 1. */
typedef enum gateway_outcome (*gateway_read_fn)(void *ctx, uint8_t unit,
                                                const struct gateway_request *request,
                                                uint16_t *ret_words);

struct gateway_poll {
    const struct gateway_device *device; /* Borrowed. */
    struct gateway_request *requests;    /* Owned, with a capacity of one request for each field. */
    uint32_t request_count;
    /* Owned, for each field: 0 until it has had a value, and then 1 plus its blanks in a row. */
    uint32_t *blanks;
    char *text;        /* Owned: the buffer for the strings of a row. */
    uint32_t failures; /* The consecutive polls that have read nothing. */
    bool refused;      /* A request of this plan has failed that cannot be halved. */
    bool is_blank;     /* The last poll has read all fields, and has GATEWAY_REFUSED; see BLANK. */

    uint32_t rest;     /* Polls until the suspended requests are retried. */
    uint32_t backoff;  /* Polls between those retries. */
    uint32_t retry_at; /* The request with which that retry begins. */
    /* Polls until a plan that failures have split is rebuilt; 0 for never. */
    uint32_t replan_in;
    /* The last initial value of `replan_in`, or 0 if the plan has worked since. */
    uint32_t replan_after;

    uint32_t cause_at;     /* The first field that is known to fail, or UINT32_MAX. */
    struct err_note cause; /* Why it fails. */
};

/** Plan the requests. After ERR_NO_MEMORY gateway_poll_fini() is not needed. */
MUST_CHECK enum err gateway_poll_init(struct gateway_poll *poll,
                                      const struct gateway_device *device);
/** A zeroed struct is allowed. */
void gateway_poll_fini(struct gateway_poll *poll);

/** Poll once. The row has no timestamp, and borrows from `poll`. It has fields only after
 * GATEWAY_OK and GATEWAY_REFUSED, and even then it may have none. */
enum gateway_outcome gateway_poll_run(struct gateway_poll *poll, gateway_read_fn read, void *ctx,
                                      struct line *ret_row);

/** Count the fields that have had a value, and then were blank in over `polls` polls in a row.
 * `*ret_first` is set if there is one. */
uint32_t gateway_poll_blanks(const struct gateway_poll *poll, uint32_t polls,
                             const struct gateway_field **ret_first);

#endif
