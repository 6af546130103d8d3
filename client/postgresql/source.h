/*
 * source.h - a table as its site has it now, for the duration of one scan and its rescans.
 *
 * InfluxQL returns no rows, and no error, for a table that was dropped or a condition of the wrong
 * type. So a scan first lists the table's fields, and compares them with the foreign table.
 */
#ifndef CLIENT_POSTGRESQL_SOURCE_H
#define CLIENT_POSTGRESQL_SOURCE_H

#include "client/postgresql/remote.h"
#include "client/postgresql/table.h"

struct source {
    const struct table *table;
    struct remote *remote;
    /* Whether the site has `row`, `exact_sum` and `first_time`. Without them, it can neither count
     * rows nor return those that lack the selected fields. */
    bool has_rows;
    List *fields; /* The names of all fields, including those that the foreign table lacks. */

    /* The other members are private. The sets hold attribute numbers. */
    MemoryContext memory;
    Bitmapset *changed;        /* Fields that have another type at the site. */
    Bitmapset *probed, *mixed; /* Tags that were searched for invalid UTF-8; those that have it. */
};

/** Connect with a role's user mapping. The source ends with the current memory context. Raises an
 * error if the site does not have the table. */
struct source *source_open(const struct table *table, Oid user);

/** Return the InfluxQL for a tag or field. Raises an error if a field's type has changed. */
char *source_reference(const struct source *source, const struct column *column);

/** Raise the error for a field whose type has changed. */
void source_fail_type(const struct source *source, const struct column *column)
    pg_attribute_noreturn();

/** Whether all values of a tag are valid UTF-8. The first call for a tag uses the remote. */
bool source_is_utf8(struct source *source, const struct column *tag);

#endif
