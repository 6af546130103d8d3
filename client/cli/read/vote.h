/*
 * vote.h - the type that a new field gets from the values of its column.
 *
 * A faulty meter writes "I/O Timeout" or "#NV" in place of readings, perhaps for most of a file.
 * No list of such words is complete, but a column has only a few distinct ones, whereas remarks and
 * names have many. The first of these rules that applies decides:
 *
 *   1. Identifiers are strings: all numbers and codes have one width, none has a decimal separator,
 *      and more than one in 10,000 is written like 0316, 1E5A or 24E001 (field_fit.h).
 *      So are lists: beside 101,99,100, a value such as 118,119,121 or 4,5 is no number.
 *   2. Numbers, and then booleans, win unless more texts vote against them. *Words* do not vote if
 *      they are few. *Codes* always do. A code is a text that begins with a digit, such as 1.2.3.
 *      Among whole numbers, so is one such as A12. More booleans beat only whole numbers.
 *   3. Anything else is a string.
 *
 * Up to VOTE_WORDS_FEW distinct words are few. So are up to VOTE_WORDS_MAX if they occur twice on
 * average, or if a number has a decimal separator. Otherwise a short list of names would be numeric
 * because one name is 42.
 *
 * Numbers are floats, unless all are whole and one is beyond 2^53. They are then integers, or
 * strings if 64 bits cannot hold most of them.
 *
 * Missing values and quoted numbers do not vote. NaN and Inf are numbers, but too weak to silence
 * words, since pandas writes NaN for any missing value.
 *
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_VOTE_H
#define CLIENT_CLI_READ_VOTE_H

#include "client/cli/read/cell.h"

enum { VOTE_WORDS_FEW = 4, VOTE_WORDS_MAX = 8 };

/** A zeroed struct has seen no value. All members are private. */
struct vote {
    uint64_t integers, floats, booleans;
    uint64_t words, codes, identifiers;
    uint64_t lists, too_large; /* The values of CELL_LIST, and the numbers that no type holds. */
    uint64_t letter_codes;     /* The texts such as A12, which are either words or codes. */
    uint64_t padded;           /* The whole numbers of three or more digits that begin with 0. */
    uint16_t hashes[VOTE_WORDS_MAX]; /* Of the distinct words and letter codes. */
    uint8_t distinct;                /* Their number, up to VOTE_WORDS_MAX + 1. */
    uint8_t width; /* The bytes of each number and code; 0: there is none; UINT8_MAX: they vary. */
    bool has_digits;   /* A number was written with digits. */
    bool has_fraction; /* A number had a decimal separator. */
    bool has_point;    /* It could only be a point. */
    bool has_quoted;
    bool has_exponent, has_negative;
    bool has_large, has_unsigned; /* A whole number was beyond 2^53; from 2^63 to below 2^64. */
    uint8_t groups;               /* A bit for each enum cell_groups that has occurred. */
};

/** Count a trimmed value whose appearance tells its type. With `is_integer`, its format makes
 * a number an integer; otherwise it is a float. `plain` is its cell_scan(), or zeroed. */
void vote_add(struct vote *vote, struct slice text, struct cell_plain plain, bool is_integer);
/** Count a trimmed value that its file writes as a string. */
void vote_add_string(struct vote *vote, struct slice text);

/** Whether the values so far are identifiers, by the first rule. */
bool vote_has_identifiers(const struct vote *vote);
/** Whether all numbers are whole, and more than one in 10,000 is written like 007. Two digits do
 * not count, since months and hours are written like that. */
bool vote_has_padding(const struct vote *vote);
/** Whether the values leave open that a number with these groups is an amount, and not a list. */
bool vote_doubts(const struct vote *vote, enum cell_groups groups);
/** Whether it has values such as 4,5, and none that shows them to be numbers, such as 4.5. */
bool vote_has_only_couples(const struct vote *vote);
/** Whether a value with these groups has been counted. */
bool vote_has_groups(const struct vote *vote, enum cell_groups groups);
/** The type by the values so far. It is 0 if none has shown one. */
enum field_type vote_type(const struct vote *vote);

#endif
