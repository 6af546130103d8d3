/*
 * target_http.h - a server that takes line protocol over HTTP, as the target of an uplink
 * (target.h).
 *
 * Rows are posted with gzip, one request at a time, with timestamps in nanoseconds.
 *
 *     2xx        the rows are stored
 *     413        the request is split in halves, and later ones are smaller
 *     400, 422   it is split by table, then in halves, in at most 32 requests; what still fails
 *                is refused
 *     all else   an error, so the rows are sent again later
 *
 * A wrong URL can cause 400 too. So rows are refused only if the server accepts something else at
 * that time: another part of the request, an empty one, or the line that it accepted last.
 *
 * There is no fence, delete or digest: a request that timed out may be applied after a later one.
 * NaN and infinities are refused. Unsigned values are sent as integers where they fit.
 */
#ifndef CLIENT_REMOTE_HTTP_TARGET_HTTP_H
#define CLIENT_REMOTE_HTTP_TARGET_HTTP_H

#include "client/remote/target.h"

/** Check the options and create the target, without connecting. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err target_http_new(const struct target_options *options,
                                    struct target **ret_target);

#endif
