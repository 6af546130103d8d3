/*
 * table.h - what a foreign table's definition says about a table in Millrace.
 *
 * A definition may be written by hand. Everything that reads values relies on the kinds and types
 * here, so a column of any other type is an error.
 *
 *     kind    types
 *     time    timestamptz, rounded down to microseconds; or int8, in nanoseconds since 1970
 *     tag     text
 *     field   float8, int8, numeric (unsigned), bool, text
 */
#ifndef CLIENT_POSTGRESQL_TABLE_H
#define CLIENT_POSTGRESQL_TABLE_H

#include "client/postgresql/compat.h"

enum column_kind { COLUMN_DROPPED, COLUMN_TIME, COLUMN_TAG, COLUMN_FIELD };

struct column {
    enum column_kind kind;
    const char *name; /* Its name in Millrace, in the database's encoding. */
    Oid type;
    int number; /* Its attribute number. */
};

struct table {
    Oid id, server;
    const char *name;   /* Its name in Millrace, in the database's encoding. */
    const char *policy; /* Its retention policy, or NULL for that of the server's database. */
    int column_count;
    struct column *columns; /* Indexed by attribute number, from 1. */
};

/** A time column for any table, even one that is defined without it. */
extern const struct column table_time;

/** Describe a foreign table that the caller has locked, in the current memory context. */
struct table *table_describe(Oid id);

/** Parse the option "kind" of a column. */
bool table_parse_kind(const char *name, enum column_kind *ret_kind);

/** Return the SQL type for a type of SHOW FIELD KEYS, or InvalidOid. */
Oid table_field_type(const char *name);

#endif
