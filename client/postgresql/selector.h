/*
 * selector.h - the aggregates millrace.first(value, time) and millrace.last(value, time).
 *
 * They skip rows whose value or time is null. Their state is a bytea: the time, and then the
 * serialized value. A forged state would be read as any type, so only the extension's owner may
 * call these functions, and only within an aggregate.
 */
#ifndef CLIENT_POSTGRESQL_SELECTOR_H
#define CLIENT_POSTGRESQL_SELECTOR_H

#include "client/postgresql/compat.h"

#include <fmgr.h>

/* The transition functions, combine functions and the final function. */
Datum selector_first_add(FunctionCallInfo fcinfo);
Datum selector_last_add(FunctionCallInfo fcinfo);
Datum selector_first_combine(FunctionCallInfo fcinfo);
Datum selector_last_combine(FunctionCallInfo fcinfo);
Datum selector_value(FunctionCallInfo fcinfo);

#endif
