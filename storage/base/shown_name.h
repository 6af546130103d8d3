/*
 * shown_name.h - how queries show and ask for a stored name that has a NUL.
 *
 * Releases before 0.3.0 took such names of tables, tags and fields. Queries and results carry names
 * as C strings, so there each NUL is U+2400, the sign for it; or the byte 0x1a, if the name would
 * get too long. What is stored never changes, and nothing that applies a log may use this.
 *
 * Thread  Any.
 */
#ifndef STORAGE_BASE_SHOWN_NAME_H
#define STORAGE_BASE_SHOWN_NAME_H

#include "storage/base/types.h"

/** The name without NULs: itself, or borrowed from `room`. */
struct slice shown_name(struct slice stored, char room[NAME_SIZE_MAX]);

/** The name with NULs that is shown so, else the name itself. `room` takes as many bytes. */
struct slice shown_name_stored(const char *shown, char *room);

/** Whether a query that says `asked` means this name. */
bool shown_name_is(struct slice stored, struct slice asked);

/** Whether `asked` may mean a name that has other bytes. */
bool shown_name_has_sign(const char *asked);

#endif
