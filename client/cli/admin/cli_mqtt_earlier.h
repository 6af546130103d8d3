/*
 * cli_mqtt_earlier.h - deletes the rows that kept messages gave before a replay.
 *
 * A message is decoded by its old rule and by the current one. If the old rows have a value that
 * the new ones lack, they are looked up in the store:
 *
 *     cli_mqtt_earlier_add() --> the caller writes, with cli_mqtt_earlier_keep() --committed-->
 *                                                                    cli_mqtt_earlier_remove()
 *
 * ORDER    Nothing is deleted before the new rows of its message are committed, so a failure or an
 *          interruption can leave a value twice, but never lose it.
 * PROOF    A stored row is touched only if each of its values is a new one, or one that an old row
 *          has in that series and at that time, or where a tie has moved it. A row that also has a
 *          correction, or a value of another message, stays and is counted.
 * EQUALS   Only one message has rows at an arrival time. At a timestamp, another may have given an
 *          equal value, which leaves no trace. So such a row stays unless the new rows have all its
 *          values. A message that was kept for having no row (payload_clock.h) deletes nothing.
 * Memory   About 100 bytes for each value, and the tags of each row, until the next removal.
 * Thread   The main one.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_MQTT_EARLIER_H
#define CLIENT_CLI_ADMIN_CLI_MQTT_EARLIER_H

#include "client/common/payload/payload_ties.h"
#include "client/common/protocol/dead_letter.h"
#include "client/millrace.h"

struct cli_mqtt_earlier;

struct cli_mqtt_earlier_counts {
    uint64_t replaced, spared; /* Rows that were deleted, and that had to stay. */
};

/** NULL: there is no memory. */
struct cli_mqtt_earlier *cli_mqtt_earlier_new(void);
void cli_mqtt_earlier_free(struct cli_mqtt_earlier *earlier);

/**
 * Note the old rows of a letter.
 *
 * owner    identifies the letter until the next removal
 * current  has just decoded it into `count` rows; with `is_moved`, they go to another database
 * Errors   ERR_INVALID: its old rule cannot be read, or it had no row and would get none now;
 *          ERR_NO_MEMORY.
 */
MUST_CHECK enum err cli_mqtt_earlier_add(struct cli_mqtt_earlier *earlier, uint32_t owner,
                                         const struct dead_letter *letter,
                                         const struct payload_message *message,
                                         const struct payload *current, uint32_t count,
                                         bool is_moved);

bool cli_mqtt_earlier_is_empty(const struct cli_mqtt_earlier *earlier);

/** Whether a stored value in the series of `row` is one of the noted ones. */
bool cli_mqtt_earlier_has(struct cli_mqtt_earlier *earlier, const struct line *row,
                          const struct payload_ties_cell *stored);

/** Note a new row of the same database, at its final time. Its values are never deleted. */
void cli_mqtt_earlier_keep(struct cli_mqtt_earlier *earlier, const struct line *row);

/** The callbacks receive `ctx`. */
struct cli_mqtt_earlier_owners {
    bool (*is_stored)(void *ctx, uint32_t owner); /* All its new rows are committed. */
    /* Its old rows stay: it is not stored (ERR_OK), or a delete has failed with this error. */
    void (*on_stay)(void *ctx, uint32_t owner, enum err err);
    void *ctx;
};

/** Delete the noted rows from the database of `m`, add to `counts`, and forget the rows. Errors:
 * those of the site that would fail other series too. */
MUST_CHECK enum err cli_mqtt_earlier_remove(struct cli_mqtt_earlier *earlier, struct millrace *m,
                                            const struct cli_mqtt_earlier_owners *owners,
                                            struct cli_mqtt_earlier_counts *counts);

#endif
