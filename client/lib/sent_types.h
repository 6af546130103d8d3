/*
 * sent_types.h - the types that a program gives to fields which have another type in the site.
 *
 * Such values are converted before they are encoded. If their table is dropped, the I/O thread has
 * to undo that (client/common/protocol/converted_values.h), and finds the program's types here.
 *
 * Memory   One item for each field that ever had a conflict, until the client is closed.
 * Thread   The caller's thread adds and changes items, and the I/O thread reads them.
 */
#ifndef CLIENT_LIB_SENT_TYPES_H
#define CLIENT_LIB_SENT_TYPES_H

#include "client/lib/names.h"

struct batch;

/** A zeroed struct is empty. */
struct sent_types {
    struct sent_type *_Atomic first; /* Owned. */
};

void sent_types_fini(struct sent_types *types);

/** The program has given this type to a field of the table. ERR_NO_MEMORY. */
MUST_CHECK enum err sent_types_note(struct sent_types *types, const struct table *table,
                                    struct field *field, enum field_type type);

/** Whether no value has been converted, so far. */
bool sent_types_is_empty(const struct sent_types *types);

/** Give a batch's columns the types that the program has given to them last, where their values
 * fit. After an error, the batch is unchanged. ERR_NO_MEMORY. */
MUST_CHECK enum err sent_types_restore(const struct sent_types *types, struct batch *batch);

#endif
