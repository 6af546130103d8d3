/*
 * time_format.h - reads timestamps by the pattern of --time-format, and proposes such a pattern.
 *
 *     %Y %y     year of four or two digits     %H %I %p   hour of 24 or of 12, AM or PM
 *     %m %b     month as a number or a name    %M %S %f   minute, second, its fraction
 *     %d %j     day of the month or the year   %z         Z, +01, +0100 or +01:00
 *     %*        anything, up to the pattern's next character or the end        %%   a %
 *
 * A space matches any number of spaces. A number may lack its leading zeros, unless it touches
 * another one. %H%M and %H%M%S count as one number, so 950 is 09:50. A month or a year without a
 * day means its first day.
 *
 * Unlike strptime(), this has fractions, and does not depend on the locale.
 *
 * Thread    Any.
 */
#ifndef CLIENT_CLI_READ_TIME_FORMAT_H
#define CLIENT_CLI_READ_TIME_FORMAT_H

#include "client/cli/read/time_fraction.h"

enum { TIME_FORMAT_SIZE = 48 };

/** Errors: ERR_INVALID if the pattern has an unknown directive, or skips a part of the date. */
MUST_CHECK enum err time_format_check(const char *format);

/** As calendar_read_local(), by a pattern that has passed the check. Errors: ERR_INVALID. */
MUST_CHECK enum err time_format_read(const char *format, struct slice text, const int32_t *east_s,
                                     struct calendar_time *ret_time);

/** The %f of a text that time_format_read() has accepted. */
struct time_fraction time_format_fraction(const char *format, struct slice text);

/** Derive a pattern from the digits of a text, which makes it a time from 1800 to 2099. The day
 * comes before the month, unless `order` or the text says otherwise. False: there is none. */
bool time_format_propose(struct slice text, enum calendar_order order,
                         char ret_format[TIME_FORMAT_SIZE]);

#endif
