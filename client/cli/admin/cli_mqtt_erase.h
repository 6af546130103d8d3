/*
 * cli_mqtt_erase.h - deletes chosen values of one series with few InfluxQL statements.
 *
 *     cli_mqtt_erase_begin() --> cli_mqtt_erase_row() for each stored row, by time --> ..._end()
 *
 * RUNS     Each delete seals all shards, so a run of rows shares one, and so does a run of one
 *          field in rows that stay. It names a value of each row, which spares the rows between
 *          them, and others that are written into its range meanwhile.
 * NAMES    A condition has only names and values that InfluxQL reads back exactly. A row that has
 *          no such value is deleted by its timestamp. A series with another tag is left as it is.
 * Memory   2 MiB, and the statements.
 * Thread   The main one.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_MQTT_ERASE_H
#define CLIENT_CLI_ADMIN_CLI_MQTT_ERASE_H

#include "client/common/formats/line_protocol.h"
#include "client/millrace.h"

struct cli_mqtt_erase;

/** NULL: there is no memory. */
struct cli_mqtt_erase *cli_mqtt_erase_new(void);
void cli_mqtt_erase_free(struct cli_mqtt_erase *erase);

/** Begin a series, whose names are borrowed until its end. */
void cli_mqtt_erase_begin(struct cli_mqtt_erase *erase, const char *table,
                          const struct millrace_condition *tags, uint32_t tag_count);

/** Take the next row of the series. `goes` says of each field whether to delete it. */
void cli_mqtt_erase_row(struct cli_mqtt_erase *erase, const struct line *row, const bool *goes);

/** Take a row of a series that has further tags, and must not be affected. */
void cli_mqtt_erase_other(struct cli_mqtt_erase *erase, const struct line *row);

/** Delete in the database of `m`, and count the rows. Errors: the site's; ERR_NO_MEMORY. */
MUST_CHECK enum err cli_mqtt_erase_end(struct cli_mqtt_erase *erase, struct millrace *m,
                                       uint64_t *deleted, uint64_t *spared);

#endif
