/*
 * quote.h - a few bytes of what somebody sent, made fit for a message to them.
 *
 *     err_set(ERR_INVALID, "field \"%s\" has no value", quote(name).text);
 */
#ifndef STORAGE_TEXT_QUOTE_H
#define STORAGE_TEXT_QUOTE_H

#include "storage/base/types.h"

enum { QUOTE_MAX = 40 };

struct quote {
    char text[QUOTE_MAX + 4]; /* Ends with "..." if it was cut. */
};

/** Quote at most QUOTE_MAX bytes, cut between UTF-8 characters. Control bytes and those that are
 * not UTF-8 become '?'. */
struct quote quote(struct slice bytes);

/** A timestamp as RFC 3339 in UTC, rounded down to the second. */
struct quote quote_time(int64_t time_ns);
/** The same for a Unix time in seconds, or "an unknown time" if the calendar lacks it. */
struct quote quote_time_s(int64_t unix_s);

#endif
