/*
 * continuity.h - tells a reader whether its log indexes and series IDs still mean the same.
 *
 * A site whose disks were rolled back has the same name, ID and recovery generation as before, but
 * gives the same numbers to other rows and series. Nothing in its responses shows that. What does
 * show is that no connection survives a rollback. So a number is valid only on the connections
 * that were open when it was learned:
 *
 *     connection A  |----- call 1 ------------ call 2 ---X
 *     connection B                  |-------------------------- call 3 ---X
 *     connection C                                                           |--- call 4 fails
 *
 * Call 2 goes to A, since B is younger than call 1. Its response shows that the site had the same
 * history when B was open, so call 3 may use B. No call vouches for C, so the continuity is
 * *broken*. One node can thus fail without breaking it, if the client is connected to another one.
 *
 * A reader passes its continuity to each of its calls (call.h). Once it is broken, they fail with
 * ERR_UNAVAILABLE without being sent. The reader then drops its numbers, and calls
 * continuity_restart(). After that, calls fail with ERR_SEQUENCE if the site has another ID.
 *
 * Thread   The reader's, and the I/O thread's during a call.
 */
#ifndef CLIENT_LIB_CONTINUITY_H
#define CLIENT_LIB_CONTINUITY_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct io;
struct session;

/** A zeroed struct is ready for a first call. */
struct continuity {
    /* Set by a reader that can continue after a rollback. Only the site's ID is checked then. */
    bool allows_rollback;
    bool is_broken; /* A call has failed because no connection was old enough. */

    /* The remaining members are private. */
    bool has_stalled;    /* A call has timed out since the last response. */
    uint32_t site_id;    /* As in session_site_id(); 0 until a node has reported it. */
    uint64_t sent_ns;    /* When the latest call was sent. */
    uint64_t trusted_ns; /* The same for the latest one that has succeeded; 0 if none has. */
};

/** Accept any connection to the same site for the next call. */
static inline void continuity_restart(struct continuity *continuity)
{
    continuity->is_broken = false;
    continuity->trusted_ns = 0;
}

/** Check the ready session on which a call is about to be sent, and replace it if necessary. If
 * *session becomes NULL, the call has to wait. Errors: ERR_UNAVAILABLE, ERR_SEQUENCE. */
MUST_CHECK enum err continuity_route(struct continuity *continuity, struct io *io,
                                     struct session **session);
/** Note how a call has ended. `session` is the one that has responded, if `code` is ERR_OK. */
void continuity_conclude(struct continuity *continuity, const struct session *session,
                         enum err code);

#endif
