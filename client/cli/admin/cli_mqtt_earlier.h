/*
 * cli_mqtt_earlier.h - deletes the rows that kept messages gave before a replay.
 *
 * A message is decoded by its old rule and by the current one. If the old rows have a value that
 * the new ones lack, they are looked up in the store:
 *
 * PROOF    A stored row is deleted only if each of its values is one that an old row has in that
 *          series and at that time, or where a tie has moved it. A row that also has a correction,
 *          or a value of another message, stays and is counted.
 * DELETES  Each delete seals all shards, so neighboring rows of a series share one. It names a
 *          value of each, which spares other rows that are written into its range meanwhile.
 * ORDER    The caller deletes first, since the new rows may lie between the old ones. The messages
 *          are still kept at that point, so an interrupted replay loses nothing.
 * Memory   About 100 bytes for each value, and the tags of each row, until the next removal.
 * Thread   The main one.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_MQTT_EARLIER_H
#define CLIENT_CLI_ADMIN_CLI_MQTT_EARLIER_H

#include "client/common/payload/payload.h"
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
 * current  has just decoded it into `count` rows, which are 0 if they go to another database
 * Errors   ERR_INVALID: its old rule cannot be read; ERR_NO_MEMORY.
 */
MUST_CHECK enum err cli_mqtt_earlier_add(struct cli_mqtt_earlier *earlier,
                                         const struct dead_letter *letter,
                                         const struct payload_message *message,
                                         const struct payload *current, uint32_t count);

bool cli_mqtt_earlier_is_empty(const struct cli_mqtt_earlier *earlier);

/** Delete the noted rows from the database of `m`, add to `counts`, and forget the rows. Errors:
 * the site's. */
MUST_CHECK enum err cli_mqtt_earlier_remove(struct cli_mqtt_earlier *earlier, struct millrace *m,
                                            struct cli_mqtt_earlier_counts *counts);

#endif
