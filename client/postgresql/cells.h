/*
 * cells.h - one column of an Arrow batch as SQL values.
 *
 * Memory   Values that are passed by reference are in the memory context of the call. Tags are the
 *          exception: they are converted once, in that of cells_bind().
 */
#ifndef CLIENT_POSTGRESQL_CELLS_H
#define CLIENT_POSTGRESQL_CELLS_H

#include "client/postgresql/remote.h"

/** Zeroed, it is a column of nulls. It is valid as long as its batch. */
struct cells {
    Oid type;                       /* The SQL type of its values; InvalidOid: all are null. */
    const struct ArrowArray *array; /* Borrowed. */
    const uint8 *validity;          /* A bit for each row; NULL: no value is null. */
    Datum *dictionary;              /* The values of a tag; NULL for other columns. */
};

/** Return the index of the column with this name among [from, to) of a result, or -1. */
int cells_find(const struct remote *remote, const char *name, int from, int to);

/** Return a column of the current batch. One that does not exist, such as -1, is all nulls. */
struct cells cells_bind(const struct remote *remote, int index);

static inline bool cells_is_null(const struct cells *cells, int64 row)
{
    return cells->type == InvalidOid ||
           (cells->validity != NULL && (cells->validity[row / 8] >> row % 8 & 1) == 0);
}

/** Return a value that is not null. */
Datum cells_value(const struct cells *cells, int64 row);

/** Return an int8, or a time in nanoseconds since 1970, that is not null. */
static inline int64 cells_integer(const struct cells *cells, int64 row)
{
    return ((const int64 *)cells->array->buffers[1])[row];
}

/** Return a value as a C string. Anything but text is "". */
char *cells_string(const struct cells *cells, int64 row);

#endif
