/*
 * cli_columns.h - queries the site for the tags and the types of an import's tables, as the sink of
 * intake.h has to.
 *
 * Errors    ERR_DENIED: the client may not read. Others are those of the site.
 * Thread    The one that uses the client.
 */
#ifndef CLIENT_CLI_DATA_CLI_COLUMNS_H
#define CLIENT_CLI_DATA_CLI_COLUMNS_H

#include "client/common/formats/line_protocol.h"
#include "client/millrace.h"

/** Append the names of a table's tags, each with bytes_put_string(). */
MUST_CHECK enum err cli_columns_tags(struct millrace *m, uint32_t timeout_ms, struct slice table,
                                     struct bytes *out);

/** Replace each field's type with the one in the table. New fields are created with theirs. */
MUST_CHECK enum err cli_columns_declare(struct millrace *m, struct line *row, bool any_bytes);

/** The same without creating a field or the database. */
MUST_CHECK enum err cli_columns_look_up(struct millrace *m, struct line *row);

/** Whether the database is known to have no table. */
bool cli_columns_are_none(struct millrace *m, uint32_t timeout_ms);

#endif
