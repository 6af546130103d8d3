#include "storage/text/number_text.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/clk.h"
#include "storage/base/int128.h"

#define ZEROS UINT64_C(0x3030303030303030)
#define E8    UINT64_C(100000000)

/* ---- Integers ------------------------------------------------------------------------------ */

/* The eight digits of a value below E8, one in each byte, the first in the lowest. Each line halves
 * all groups at once; the products are divisions by 100 and by 10. */
static inline uint64_t spread(uint64_t value)
{
    uint64_t fours = value / 10000 | value % 10000 << 32;
    uint64_t hundreds = fours * 10486 >> 20 & UINT64_C(0x7f0000007f);
    uint64_t twos = hundreds | (fours - 100 * hundreds) << 16;
    uint64_t tens = twos * 103 >> 10 & UINT64_C(0x000f000f000f000f);

    return tens | (twos - 10 * tens) << 8;
}

static inline char *put_eight(char *at, uint64_t value)
{
    uint64_t text = spread(value) | ZEROS;

    memcpy(at, &text, 8);
    return at + 8;
}

static inline char *put_up_to_eight(char *at, uint64_t value)
{
    uint64_t digits = spread(value);
    int zeros = __builtin_ctzll(digits | UINT64_C(1) << 56) / 8;
    uint64_t text = (digits | ZEROS) >> 8 * zeros;

    memcpy(at, &text, 8);
    return at + 8 - zeros;
}

static inline char *put_up_to_two(char *at, uint32_t value)
{
    uint32_t tens = value * 103 >> 10, has_tens = tens > 0;

    at[0] = (char)('0' + tens);
    at[has_tens] = (char)('0' + value - 10 * tens);
    return at + 1 + has_tens;
}

char *number_text_uint(char *at, uint64_t value)
{
    if (value < 100)
        return put_up_to_two(at, (uint32_t)value);
    if (value < E8)
        return put_up_to_eight(at, value);
    if (value < E8 * E8)
        at = put_up_to_eight(at, value / E8);
    else
        at = put_eight(put_up_to_eight(at, value / E8 / E8), value / E8 % E8);
    return put_eight(at, value % E8);
}

char *number_text_int(char *at, int64_t value)
{
    *at = '-';
    return number_text_uint(at + (value < 0), value < 0 ? -(uint64_t)value : (uint64_t)value);
}

char *number_text_near(char *at, int64_t value, struct number_text_prefix *prefix)
{
    if (value < (int64_t)E8)
        return number_text_int(at, value);
    if ((uint64_t)value - prefix->value >= E8) {
        prefix->value = (uint64_t)value / E8 * E8;
        prefix->size =
            (uint32_t)(number_text_uint(prefix->text, prefix->value / E8) - prefix->text);
    }
    memcpy(at, prefix->text, 16);
    return put_eight(at + prefix->size, (uint64_t)value - prefix->value);
}

/* ---- Powers of ten ------------------------------------------------------------------------- */

enum { POWER_MIN = -292, POWER_MAX = 324, POWER_EXACT_MAX = 55, LIMBS = 20 };

static struct int128
    powers[POWER_MAX - POWER_MIN + 1]; /* The first 128 bits of each, rounded up. */
static atomic_bool has_powers;

static struct int128 first_bits(const uint64_t limbs[LIMBS])
{
    int top = LIMBS - 1, shift;

    while (top > 2 && limbs[top] == 0)
        top--;
    shift = __builtin_clzll(limbs[top]);
    return int128_add(
        int128_shift_left(int128_of_words(limbs[top], limbs[top - 1]), (unsigned)shift),
        int128_of_words(0, limbs[top - 2] >> 1 >> (63 - shift)));
}

static void make_powers(void)
{
    uint64_t rising[LIMBS] = {[2] = 1}, falling[LIMBS] = {[LIMBS - 1] = 1};

    for (int power = 0; power <= POWER_MAX; power++) {
        uint64_t carry = 0;

        powers[power - POWER_MIN] =
            int128_add(first_bits(rising), int128_of(power > POWER_EXACT_MAX));
        for (int i = 0; i < LIMBS; i++) {
            struct int128 limb =
                int128_add(int128_product_unsigned(rising[i], 10), int128_of_words(0, carry));

            rising[i] = int128_low(limb);
            carry = int128_high(limb);
        }
    }
    for (int power = -1; power >= POWER_MIN; power--) {
        uint64_t rest = 0;

        for (int i = LIMBS - 1; i >= 0; i--)
            falling[i] =
                int128_low(int128_divide_unsigned(int128_of_words(rest, falling[i]), 10, &rest));
        powers[power - POWER_MIN] = int128_add(first_bits(falling), int128_of(1));
    }
    atomic_store_explicit(&has_powers, true, memory_order_release); /* For power_of_ten(). */
}

static inline struct int128 power_of_ten(int power)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (!atomic_load_explicit(&has_powers, memory_order_acquire)) /* From make_powers(). */
        (void)pthread_once(&once, make_powers);
    return powers[power - POWER_MIN];
}

/* ---- Floats -------------------------------------------------------------------------------- */

/* The whole part of a product, made odd if there is a fraction. So it compares with even numbers as
 * the exact product does. */
static inline uint64_t scaled(struct int128 power, uint64_t value)
{
    uint64_t carry = int128_high(int128_product_unsigned(int128_low(power), value));
    struct int128 product =
        int128_add(int128_product_unsigned(int128_high(power), value), int128_of_words(0, carry));

    return int128_high(product) | (int128_low(product) > 1);
}

/* Giulietti's Schubfach method, for a positive float. The numbers that read back as it are scaled
 * to an interval of 1 to 10 units, counted in quarters. If a multiple of ten is inside, it is the
 * only one, and the shortest. Otherwise the nearest unit inside is taken. */
static inline uint64_t shortest(uint64_t bits, int *ret_power)
{
    int biased = (int)(bits >> 52), twos = (biased > 0 ? biased : 1) - 1075;
    uint64_t fraction = bits << 12 >> 12, odd = bits & 1;
    uint64_t quarters = 4 * (fraction | (uint64_t)(biased > 0) << 52);
    bool narrow = fraction == 0 && biased > 1; /* The float below is only half as far. */
    /* The factors are log10(2), log10(4/3) and log2(10). */
    int tens = (twos * 1262611 - (narrow ? 524031 : 0)) >> 22;
    int shift = twos + (-tens * 1741647 >> 19) + 1;
    struct int128 power = power_of_ten(-tens);
    uint64_t low = scaled(power, (quarters - 2 + narrow) << shift) + odd;
    uint64_t high = scaled(power, (quarters + 2) << shift) - odd;
    uint64_t exact = scaled(power, quarters << shift);
    uint64_t nearest = (exact + 1 + (exact >> 2 & 1)) / 4, round = high / 40;
    bool is_round = round * 40 >= low;

    *ret_power = tens + is_round;
    return is_round ? round : nearest + (nearest * 4 < low);
}

static inline uint64_t drop_zeros(uint64_t digits, uint64_t factor, int zeros, int *power)
{
    bool divides = digits % factor == 0;

    *power += divides ? zeros : 0;
    return divides ? digits / factor : digits;
}

/* Make a gap before up to 17 digits. */
static inline void shift_digits(char *at, int by)
{
    char digits[17];

    memcpy(digits, at, sizeof digits);
    memcpy(at + by, digits, sizeof digits);
}

/* A float has no exponent if it has from `whole_min` to `whole_max` digits before its point. Zeros
 * after the point count as negative. */
static const struct {
    int whole_min, whole_max;
    double few_end; /* put_few_decimals() takes floats below this. */
} spellings[] = {[NUMBER_PLAIN] = {-400, 400, 1e9},
                 [NUMBER_JSON] = {-5, 21, 1e9},
                 [NUMBER_COMPACT] = {-3, 6, 1e6},
                 [NUMBER_SCIENTIFIC] = {1, 0, 0},
                 [NUMBER_PRINTF] = {-3, 15, 1e9}};

static inline char *put_decimal(char *at, uint64_t digits, int power, enum number_spelling spelling)
{
    char *end = number_text_uint(at, digits);
    int count = (int)(end - at), whole = count + power;

    if (whole < spellings[spelling].whole_min ||
        (whole > spellings[spelling].whole_max && (spelling != NUMBER_PRINTF || power > 0))) {
        shift_digits(at + 1, 1);
        at[1] = '.';
        end += count > 1;
        *end++ = 'e';
        *end++ = whole > 0 ? '+' : '-';
        *end = '0';
        end += spelling != NUMBER_JSON && abs(whole - 1) < 10;
        return number_text_int(end, abs(whole - 1));
    }
    if (power >= 0) {
        for (; power > 0; power--)
            *end++ = '0';
        return end;
    }
    if (whole > 0) {
        shift_digits(at + whole, 1);
        at[whole] = '.';
        return end + 1;
    }
    shift_digits(at, 2 - whole);
    memset(at, '0', (size_t)(2 - whole));
    at[1] = '.';
    return end + 2 - whole;
}

/* Most readings have few decimals. Two numbers of up to 15 digits never read back as the same
 * float, so if one with six decimals does, it is the shortest text once its last zeros are dropped.
 * Returns NULL for any other float. */
static inline char *put_few_decimals(char *at, uint64_t size, double end)
{
    enum { E6 = 1000000 };
    uint64_t digits, decimals;
    double number;

    memcpy(&number, &size, sizeof number);
    if (number >= end || (number < 1e-4 && size != 0))
        return NULL;
    digits = (uint64_t)(int64_t)(number * (double)E6 + 0.5);
    if ((double)(int64_t)digits / (double)E6 != number)
        return NULL;
    at = number_text_uint(at, digits / E6);
    if (digits % E6 == 0)
        return at;
    decimals = spread(digits % E6) >> 16;
    digits = decimals | ZEROS;
    *at = '.';
    memcpy(at + 1, &digits, 8);
    return at + 9 - __builtin_clzll(decimals) / 8;
}

static char *put_any_float(char *at, uint64_t bits, enum number_spelling spelling)
{
    uint64_t size = bits << 1 >> 1, digits;
    char *end;
    int power;

    if (!number_text_is_finite(bits) && spelling == NUMBER_PRINTF)
        return stpcpy(stpcpy(at, bits == size ? "" : "-"), bits << 12 != 0 ? "nan" : "inf");
    if (!number_text_is_finite(bits))
        return stpcpy(at, bits << 12 != 0 ? "NaN" : bits == size ? "+Inf" : "-Inf");
    *at = '-';
    at += bits >> 63;
    end = put_few_decimals(at, size, spellings[spelling].few_end);
    if (end != NULL)
        return end;
    if (size == 0)
        return stpcpy(at, "0e+00");
    digits = shortest(size, &power);
    if (digits % 10 == 0) { /* It has at most 16 digits then. */
        digits = drop_zeros(digits, E8, 8, &power);
        digits = drop_zeros(digits, 10000, 4, &power);
        digits = drop_zeros(digits, 100, 2, &power);
        digits = drop_zeros(digits, 10, 1, &power);
    }
    return put_decimal(at, digits, power, spelling);
}

char *number_text_float(char *at, uint64_t bits, bool exponents)
{
    return put_any_float(at, bits, exponents ? NUMBER_JSON : NUMBER_PLAIN);
}

char *number_text_as(char *at, enum field_type type, uint64_t bits, enum number_spelling spelling)
{
    if (type == FIELD_FLOAT)
        return put_any_float(at, bits, spelling);
    if (type == FIELD_BOOL)
        return stpcpy(at, bits != 0 ? "true" : "false");
    return type == FIELD_INT ? number_text_int(at, (int64_t)bits) : number_text_uint(at, bits);
}

void number_text_put(struct bytes *out, struct slice before, enum field_type type, uint64_t bits)
{
    char *at = number_text_reserve(out, before.size + NUMBER_TEXT_VALUE_SIZE);

    if (at == NULL)
        return;
    if (before.size == 1)
        *at = *before.data;
    else if (before.size > 0)
        memcpy(at, before.data, before.size);
    out->size = (size_t)(number_text_value(at + before.size, type, bits) - (char *)out->data);
}

/* ---- Times --------------------------------------------------------------------------------- */

enum { DAY_S = 86400, DAYS_TO_1970 = 865565 /* From 1 March -400. */ };

#define YEAR_0_S     INT64_C(-62167219200)
#define YEAR_10000_S INT64_C(253402300800)

static inline char *put_two(char *at, char before, uint32_t value)
{
    at[0] = before;
    at[1] = (char)('0' + value / 10);
    at[2] = (char)('0' + value % 10);
    return at + 3;
}

/* Years begin in March here, so that a leap day is the last of its year. */
static char *put_date(char *at, uint32_t day)
{
    uint32_t century = (4 * day + 3) / 146097, of_century = (4 * day + 3) % 146097 | 3;
    uint32_t of_year = of_century % 1461 / 4, month = (5 * of_year + 2) / 153;

    at = number_text_uint(at, 100 * century - 400 + of_century / 1461 + (month >= 10));
    at = put_two(at, '-', (month + 2) % 12 + 1);
    return put_two(at, '-', of_year - (153 * month + 2) / 5 + 1);
}

static inline char *put_time_of_day(char *at, uint32_t of_day, uint64_t fraction)
{
    at = put_two(at, 'T', of_day / 3600);
    at = put_two(put_two(at, ':', of_day / 60 % 60), ':', of_day % 60);
    if (fraction != 0) {
        *at++ = '.';
        *at++ = (char)('0' + fraction / E8);
        at = put_eight(at, fraction % E8);
        while (at[-1] == '0')
            at--;
    }
    return at;
}

char *number_text_time(char *at, int64_t ns, int32_t offset_s, struct number_text_date *date)
{
    int64_t rest = ns % NS_PER_S;
    int64_t s = ns / NS_PER_S - (rest < 0) + offset_s + (int64_t)DAYS_TO_1970 * DAY_S;
    uint64_t fraction = (uint64_t)(rest < 0 ? rest + NS_PER_S : rest);
    uint32_t of_day = (uint32_t)(s % DAY_S), minutes = (uint32_t)abs(offset_s) / 60;

    if (date->day != s / DAY_S) {
        date->day = s / DAY_S;
        (void)put_date(date->text, (uint32_t)date->day);
    }
    memcpy(at, date->text, sizeof date->text);
    at = put_time_of_day(at + strlen("1970-01-01"), of_day, fraction);
    if (offset_s != 0)
        return put_two(put_two(at, offset_s < 0 ? '-' : '+', minutes / 60), ':', minutes % 60);
    *at = 'Z';
    return at + 1;
}

void number_text_utc(int64_t unix_s, uint32_t ns, char out[static NUMBER_TEXT_SIZE])
{
    char *at = out;

    if (unix_s >= YEAR_0_S && unix_s < YEAR_10000_S) {
        int64_t s = unix_s + (int64_t)DAYS_TO_1970 * DAY_S;

        at = put_time_of_day(put_date(at, (uint32_t)(s / DAY_S)), (uint32_t)(s % DAY_S), ns);
        *at++ = 'Z';
    }
    *at = '\0';
}
