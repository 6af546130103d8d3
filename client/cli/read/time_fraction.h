/*
 * time_fraction.h - finds out whether the fractions of a file's timestamps lack leading zeros.
 *
 * Some loggers print milliseconds as a plain number. Read as decimal fractions, 5, 55 and 105 would
 * become .500, .550 and .105. One timestamp cannot show that, so the survey of a file decides.
 *
 * BARE     Digits without a decimal mark, as in a column of their own, count the unit of the
 *          longest: milliseconds for three digits. If they show no unit, the file is refused.
 * DECIMAL  Digits after a decimal mark are milliseconds only if none begins with a zero, and either
 *          the order of the rows says so, or there are many and some end in a zero. A program that
 *          trims fractions would have removed that zero.
 *
 * Memory   None is allocated.
 * Thread   One at a time for a survey.
 */
#ifndef CLIENT_CLI_READ_TIME_FRACTION_H
#define CLIENT_CLI_READ_TIME_FRACTION_H

#include "storage/text/calendar.h"

/** The part of a timestamp that follows the seconds. Zeroed, it has none. */
struct time_fraction {
    uint32_t value;
    uint32_t digits; /* At most 9. Further ones are ignored. */
    bool is_bare;    /* Something other than a decimal mark separates it from the seconds. */
};

/** What the fractions of a file have shown. Zeroed, it has seen none. */
struct time_fraction_survey {
    uint64_t count;                  /* The fractions that are not 0, */
    uint32_t digits_min, digits_max; /* and their lengths. */
    bool is_bare, has_leading_zero, has_trailing_zero;
    /* The steps between rows that keep the file's direction only as milliseconds, less those that
     * keep it only as decimal fractions. */
    int64_t votes;
    int direction; /* The sign of the last step that is the same in both readings. */
    int64_t decimal_ns, padded_ns; /* Both readings of the previous row. */
    /* Until the survey ends, 5, 50 and 500 may differ. Added to the time of the last row, this
     * keeps them from counting as repeated timestamps. */
    uint32_t nudge_ns;
};

/** Read the digits at the start of a text. */
struct time_fraction time_fraction_read(struct slice text, bool is_bare);
/** Find the fraction in a text that calendar.h has accepted. */
struct time_fraction time_fraction_find(struct slice text);

/** Add a row, whose time was read with a decimal fraction. */
void time_fraction_see(struct time_fraction_survey *survey, struct time_fraction fraction,
                       int64_t time_ns);
/** Errors: ERR_CANCELED if the unit of the fractions is unknown. */
MUST_CHECK enum err time_fraction_check(const struct time_fraction_survey *survey);
/** Whether the file's fractions have to pass through time_fraction_pad(). */
bool time_fraction_needs_padding(const struct time_fraction_survey *survey);
/** Correct a time that was read with a decimal fraction. Errors: ERR_INVALID if the fraction is
 * longer than those of the survey. */
MUST_CHECK enum err time_fraction_pad(const struct time_fraction_survey *survey,
                                      struct time_fraction fraction, struct calendar_time *time);

#endif
