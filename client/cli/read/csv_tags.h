/*
 * csv_tags.h - reads the column "tags" of InfluxDB 1.x, which has lists such as a=1,b=2.
 *
 * The HTTP API escapes a comma, a space or an equals sign with a backslash, but `influx -format
 * csv` escapes nothing. A comma therefore belongs to a value unless NAME= follows it. A value such
 * as x,b=y looks like two tags all the same. But `influx` gives all rows of a table the same names,
 * in sorted order. If the survey finds anything else, the lists are *irregular*, and only the names
 * of --tags begin a tag.
 *
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_CSV_TAGS_H
#define CLIENT_CLI_READ_CSV_TAGS_H

#include "client/cli/read/draft.h"

/** A zeroed struct has seen no list. All members are private. */
struct csv_tags {
    uint64_t table, names; /* Hashes of those of the previous list. */
    bool is_irregular;
};

/**
 * Add the tags of a list to the row. Their texts are kept in `buffer`.
 *
 * Errors  ERR_CANCELED: the lists are irregular, and --tags does not have the first name of this
 *         one. ERR_INVALID: it is no list. ERR_NO_MEMORY, and those of draft_tag().
 */
MUST_CHECK enum err csv_tags_add(struct csv_tags *tags, struct draft *draft, struct slice list,
                                 struct bytes *buffer);

#endif
