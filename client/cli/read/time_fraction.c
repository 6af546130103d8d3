#include "client/cli/read/time_fraction.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/utf8.h"

enum {
    MS_DIGITS = 3,
    NS_DIGITS = 9,
    MANY = 100, /* One in ten padded fractions begins with a zero, so one of these would. */
    FEW = 4,    /* Fewer fractions that differ in style were probably typed by hand. */
};

/* What a 1 in the last place is worth, by the number of digits. */
static const int64_t units_ns[NS_DIGITS + 1] = {1000000000, 100000000, 10000000, 1000000, 100000,
                                                10000,      1000,      100,      10,      1};

struct time_fraction time_fraction_read(struct slice text, bool is_bare)
{
    struct time_fraction fraction = {.is_bare = is_bare};

    while (fraction.digits < min_size(text.size, NS_DIGITS) &&
           ascii_is_digit(text.data[fraction.digits]))
        fraction.value = fraction.value * 10 + (uint32_t)(text.data[fraction.digits++] - '0');
    return fraction;
}

struct time_fraction time_fraction_find(struct slice text)
{
    for (size_t at = 4; at < text.size; at++) {
        if (text.data[at - 4] == ':' && (text.data[at - 1] == '.' || text.data[at - 1] == ','))
            return time_fraction_read((struct slice){text.data + at, text.size - at}, false);
    }
    return (struct time_fraction){0};
}

/* How much earlier a time becomes if its fraction is padded to `digits`. */
static int64_t excess_ns(struct time_fraction fraction, uint32_t digits)
{
    CHECK(digits <= NS_DIGITS);
    return fraction.value *
           (units_ns[fraction.digits] - units_ns[max_u32(digits, fraction.digits)]);
}

static int compare(int64_t left, int64_t right)
{
    return (left > right) - (left < right);
}

void time_fraction_order(struct time_fraction_survey *survey, uint64_t series)
{
    struct time_fraction_row *previous = &survey->previous[series % TIME_FRACTION_SERIES];
    int decimal = compare(survey->current.decimal_ns, previous->decimal_ns);
    int padded = compare(survey->current.padded_ns, previous->padded_ns);

    if (survey->current.decimal_ns == 0)
        return;
    if (previous->decimal_ns != 0 && previous->series == series && decimal != 0 && padded != 0)
        (decimal == padded ? survey->agreed : survey->disputed)[padded < 0]++;
    *previous = survey->current;
    previous->series = series;
    survey->current.decimal_ns = 0;
}

void time_fraction_see(struct time_fraction_survey *survey, struct time_fraction fraction,
                       int64_t time_ns)
{
    /* Any unit gives the same order. */
    survey->current = (struct time_fraction_row){
        .decimal_ns = time_ns, .padded_ns = time_ns - excess_ns(fraction, NS_DIGITS)};
    survey->is_bare |= fraction.is_bare;
    survey->has_leading_zero |=
        fraction.digits > 1 && fraction.value * units_ns[fraction.digits] < units_ns[1];
    survey->nudge_ns = fraction.value > 0 && (fraction.digits < MS_DIGITS || fraction.is_bare)
                           ? fraction.digits % NS_DIGITS
                           : 0;
    if (fraction.value == 0)
        return;
    survey->has_trailing_zero |= fraction.value % 10 == 0;
    survey->three_digits += fraction.digits >= MS_DIGITS;
    survey->digits_min =
        survey->count++ == 0 ? fraction.digits : min_u32(survey->digits_min, fraction.digits);
    survey->digits_max = max_u32(survey->digits_max, fraction.digits);
}

enum verdict { DECIMAL, UNPADDED, UNKNOWN };

static enum verdict bare_verdict(const struct time_fraction_survey *survey)
{
    bool has_unit = survey->digits_min == survey->digits_max
                        ? survey->digits_max >= MS_DIGITS || survey->has_leading_zero
                        : survey->digits_max % MS_DIGITS == 0 && !survey->has_leading_zero;

    return survey->count == 0 || has_unit ? UNPADDED : UNKNOWN;
}

static enum verdict decimal_verdict(const struct time_fraction_survey *survey)
{
    bool is_backward = survey->agreed[1] > survey->agreed[0];
    bool has_order = survey->disputed[is_backward] > 0;
    /* Nine in ten unpadded milliseconds have three digits. */
    bool has_many = survey->count >= MANY && 4 * survey->three_digits >= 3 * survey->count;

    if (survey->has_leading_zero || survey->digits_min == survey->digits_max ||
        survey->disputed[!is_backward] > 0)
        return DECIMAL;
    if (survey->has_trailing_zero + has_order + has_many >= 2 &&
        survey->digits_max % MS_DIGITS == 0)
        return UNPADDED;
    return has_order || (survey->has_trailing_zero && survey->count >= FEW) ? UNKNOWN : DECIMAL;
}

static enum verdict verdict_of(const struct time_fraction_survey *survey)
{
    return survey->is_bare ? bare_verdict(survey) : decimal_verdict(survey);
}

enum err time_fraction_check(const struct time_fraction_survey *survey)
{
    if (verdict_of(survey) != UNKNOWN)
        return ERR_OK;
    if (survey->is_bare)
        return err_set(ERR_CANCELED,
                       "the digits of %%f follow no decimal mark and do not show their unit, so 5 "
                       "may mean .5 or .005: write them with three digits, as 500 or 005");
    return err_set(ERR_CANCELED,
                   "the fractions of a second may lack leading zeros, so .5 may mean .500 or .005: "
                   "write them with one length, or use --tags if the rows are of several devices");
}

bool time_fraction_needs_padding(const struct time_fraction_survey *survey)
{
    return verdict_of(survey) == UNPADDED;
}

enum err time_fraction_pad(const struct time_fraction_survey *survey, struct time_fraction fraction,
                           struct calendar_time *time)
{
    uint32_t digits = survey->count > 0 ? survey->digits_max : MS_DIGITS;

    if (fraction.digits > digits && fraction.value > 0)
        return err_set(ERR_INVALID, "its fraction of a second is longer than those at the start of "
                                    "the file; pad all of them to one length");
    time->first_ns -= excess_ns(fraction, digits);
    time->last_ns -= excess_ns(fraction, digits);
    return ERR_OK;
}
