/*
 * source.h - a table as its site has it now, for the duration of one scan and its rescans.
 *
 * InfluxQL returns no rows, and no error, for a table that was dropped or a condition of the wrong
 * type, and nulls for a tag that is read as a field or the reverse. So a scan first lists the
 * table's fields, and compares them with the foreign table. It lists the tags too if the fields
 * leave the kind of a column in doubt.
 */
#ifndef CLIENT_POSTGRESQL_SOURCE_H
#define CLIENT_POSTGRESQL_SOURCE_H

#include "client/postgresql/remote.h"
#include "client/postgresql/table.h"

struct source {
    const struct table *table;
    struct remote *remote;
    const char *policy; /* The retention policy that scans read; NULL if there is none. */
    List *fields;       /* The names of all fields, including those that the foreign table lacks. */
    bool has_tested_tag; /* tag_test.h sets it once statements may name values of any row. */

    /* The other members are private. The sets hold attribute numbers. */
    const char *qualified_name; /* The table in InfluxQL, with the policy that scans read. */
    Bitmapset *changed;         /* Fields that have another type at the site. */
    Bitmapset *miscast;         /* Tags that are fields at the site, and the reverse. */
    Bitmapset *absent;          /* Fields that the site lacks, until a warning has named them. */
};

/** Connect with a role's user mapping. The source ends with the current memory context. If the site
 * does not have the table, it warns and leaves `fields` empty, and the caller reads no rows. */
struct source *source_open(const struct table *table, Oid user);

/** Return the names of the tags that the table has now, in the policy that scans read. */
List *source_list_tags(const struct source *source);

/** Raise an error if a column has another kind or type at the site, and warn if it has no field. */
void source_check(struct source *source, const struct column *column);

/** Return the InfluxQL for a tag or field, after source_check(). */
char *source_reference(struct source *source, const struct column *column);

/** Raise the error for a field whose type has changed. */
_Noreturn void source_fail_type(const struct source *source, const struct column *column);

/** List the values that a tag has now, as strings. Returns false if it has over `count_max`. */
bool source_list_values(struct source *source, const struct column *tag, int count_max,
                        List **ret_values);

#endif
