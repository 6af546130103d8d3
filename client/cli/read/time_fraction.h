/*
 * time_fraction.h - finds out whether the fractions of a file's timestamps lack leading zeros.
 *
 * Some loggers print milliseconds as a plain number. Read as decimal fractions, 5, 55 and 105 would
 * become .500, .550 and .105. One timestamp cannot show that, so the survey of a file decides.
 *
 * BARE     Digits without a decimal mark, as in a column of their own, count the unit of the
 *          longest: milliseconds for three digits. If they show no unit, the file is refused.
 * DECIMAL  Digits after a decimal mark are suspect if their lengths vary, none begins with a zero,
 *          and the order of rows within a series never contradicts that they are unpadded. Three
 *          signs then count: that order says so; some end in a zero, which a program that trims
 *          fractions would have removed; most of many have three digits. With two signs they are
 *          padded. One of the first two refuses the file, since a guess could move correct times.
 *
 * Memory   None is allocated.
 * Thread   One at a time for a survey.
 */
#ifndef CLIENT_CLI_READ_TIME_FRACTION_H
#define CLIENT_CLI_READ_TIME_FRACTION_H

#include "storage/text/calendar.h"

enum { TIME_FRACTION_SERIES = 64 }; /* The series whose last row is remembered, by hash. */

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
    uint64_t three_digits; /* How many of them have at least that length. */
    /* The steps within a series, forward and backward in time. Both readings agree on the first
     * kind. The second kind goes that way only if the fractions are unpadded. */
    uint64_t agreed[2], disputed[2];
    struct time_fraction_row {
        uint64_t series;               /* Its hash. */
        int64_t decimal_ns, padded_ns; /* Both readings; 0: there is no such row. */
    } current, previous[TIME_FRACTION_SERIES];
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
/** Compare that row with the previous one of its series. */
void time_fraction_order(struct time_fraction_survey *survey, uint64_t series);
/** Errors: ERR_CANCELED if the unit of the fractions is unknown. */
MUST_CHECK enum err time_fraction_check(const struct time_fraction_survey *survey);
/** Whether the file's fractions have to pass through time_fraction_pad(). */
bool time_fraction_needs_padding(const struct time_fraction_survey *survey);
/** Correct a time that was read with a decimal fraction. Errors: ERR_INVALID if the fraction is
 * longer than those of the survey. */
MUST_CHECK enum err time_fraction_pad(const struct time_fraction_survey *survey,
                                      struct time_fraction fraction, struct calendar_time *time);

#endif
