/*
 * native_keep.h - keeps the rejected rows of a microcontroller's outbox (client/embedded).
 *
 * A device erases a row after an error for which native_keep_erases() holds, and then has no other
 * copy. So such an error is sent only once the row is committed as a dead letter
 * (client/common/protocol/dead_letter.h), like a rejected MQTT message. If it cannot be kept, the
 * response is ERR_LIMIT, after which the firmware of every release leaves the row in its flash.
 *
 *     native_keep_add() for each row of a run --> native_keep_reject() --> native_keep_finish()
 *
 * Limits   The letters share mqtt.rejected_bytes with those of MQTT, under the topic "outbox".
 * Memory   A copy of each row, and NATIVE_KEEP_ROW_BYTES more. The caller counts both as in flight.
 * Thread   The worker's.
 */
#ifndef NODE_API_PORTS_NATIVE_KEEP_H
#define NODE_API_PORTS_NATIVE_KEEP_H

#include <stdint.h>

#include "storage/base/err.h"
#include "storage/base/slice.h"

enum { NATIVE_KEEP_ROW_BYTES = ERR_DETAIL_MAX + 32 };

struct native_conn;
struct native_keep;

/** Whether a device erases a row that gets this error. */
static inline bool native_keep_erases(enum err code)
{
    return err_is_rejection(code) && code != ERR_LIMIT;
}

/** Begin with the row whose request ID is `first`. `conn` is borrowed. NULL: there is no memory. */
struct native_keep *native_keep_new(struct native_conn *conn, uint64_t first);
/** Drop the rows that have no response yet. `keep` may be NULL. */
void native_keep_free(struct native_keep *keep);

/** Copy row `at`, which follows the last one or replaces it. False: there is no memory. */
MUST_CHECK bool native_keep_add(struct native_keep *keep, uint32_t at, struct slice text);
/** Take over the response to row `at`. err_detail() describes `code`. */
void native_keep_reject(struct native_keep *keep, uint32_t at, enum err code);

/** Keep the rejected rows, and respond to each. Then call `done`, perhaps before returning. */
void native_keep_finish(struct native_keep *keep, void (*done)(void *ctx), void *ctx);

#endif
