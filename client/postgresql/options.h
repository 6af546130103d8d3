/*
 * options.h - the options of servers, user mappings, foreign tables and columns.
 *
 * A backend runs as the server's account. An option that names a file or a socket would lend that
 * account's access to whoever sets it, so only superusers may. No error quotes an option's value,
 * because it could be a misplaced token.
 */
#ifndef CLIENT_POSTGRESQL_OPTIONS_H
#define CLIENT_POSTGRESQL_OPTIONS_H

#include "client/postgresql/compat.h"

#include <fmgr.h>
#include <nodes/pg_list.h>

/** Return the value of an option in a list of DefElem, or `fallback`. */
const char *options_get(List *options, const char *name, const char *fallback);

/** Return the option "timeout" of a server in milliseconds, or 0 if it has none. */
uint32 options_timeout_ms(List *options);

/** The wrapper's validator: raise an error for an unknown, invalid or forbidden option. */
Datum options_validate(FunctionCallInfo fcinfo);

#endif
