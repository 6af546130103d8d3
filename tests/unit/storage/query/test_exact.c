#include "storage/query/exact.h"

#include <criterion/criterion.h>
#include <float.h>
#include <math.h>
#include <string.h>

#include "tests/support/seed.h"

static struct exact of_unsigned(uint64_t value)
{
    return exact_load(FIELD_UINT, value);
}

static struct exact of_signed(int64_t value)
{
    return exact_load(FIELD_INT, (uint64_t)value);
}

static struct exact of_float(double value)
{
    uint64_t bits;

    memcpy(&bits, &value, sizeof bits);
    return exact_load(FIELD_FLOAT, bits);
}

static bool is_stored_as(struct exact value, unsigned type, uint64_t bits)
{
    uint64_t stored;

    return exact_store(value, &stored) == type && stored == bits;
}

static bool is_float(struct exact value, double expected)
{
    uint64_t bits;

    memcpy(&bits, &expected, sizeof bits);
    return is_stored_as(value, FIELD_FLOAT, bits);
}

Test(exact, a_result_takes_the_first_type_that_holds_it)
{
    const struct exact most = of_unsigned(UINT64_MAX), one = of_unsigned(1);

    cr_assert(
        is_stored_as(exact_compute(ROW_FILTER_SUBTRACT, most, one), FIELD_UINT, UINT64_MAX - 1));
    cr_assert(is_stored_as(exact_compute(ROW_FILTER_SUBTRACT, one, of_unsigned(6)), FIELD_INT,
                           (uint64_t)-5));
    cr_assert(is_stored_as(exact_abs(of_signed(INT64_MIN)), FIELD_UINT, UINT64_C(1) << 63));
    cr_assert(is_stored_as(of_float(-2.9), FIELD_INT, (uint64_t)-2));
    cr_assert(is_float(exact_compute(ROW_FILTER_ADD, most, one), 0x1p64));
    cr_assert(is_float(exact_compute(ROW_FILTER_SUBTRACT, of_signed(INT64_MIN), one), -0x1p63));
    cr_assert(is_float(exact_compute(ROW_FILTER_MULTIPLY, most, most), 0x1p128));
    cr_assert(is_float(exact_compute(ROW_FILTER_MULTIPLY, most, of_signed(INT64_MIN)), -0x1p127));
}

Test(exact, a_float_can_return_to_64_bits)
{
    const struct exact beyond = of_float(0x1p64), huge = of_float(-1e300), seven = of_unsigned(7);

    cr_assert(is_stored_as(exact_compute(ROW_FILTER_SUBTRACT, beyond, seven), FIELD_UINT,
                           UINT64_MAX - 6));
    cr_assert(
        is_stored_as(exact_compute(ROW_FILTER_DIVIDE, beyond, seven), FIELD_UINT, UINT64_MAX / 7));
    cr_assert(is_stored_as(exact_compute(ROW_FILTER_MODULO, beyond, seven), FIELD_UINT, 2));
    cr_assert(is_stored_as(exact_compute(ROW_FILTER_MODULO, of_unsigned(UINT64_MAX), huge),
                           FIELD_UINT, UINT64_MAX));
    cr_assert(
        is_stored_as(exact_compute(ROW_FILTER_DIVIDE, of_float(0x1.cp65), beyond), FIELD_UINT, 3));
    cr_assert(is_stored_as(exact_compute(ROW_FILTER_DIVIDE, huge, huge), FIELD_UINT, 1));
    cr_assert(is_float(exact_compute(ROW_FILTER_ADD, exact_abs(huge), seven), 1e300));
}

#if LDBL_MANT_DIG >= 64
static long double reference(enum row_filter_op op, long double x, long double y)
{
    if (op == ROW_FILTER_ADD || op == ROW_FILTER_SUBTRACT)
        return op == ROW_FILTER_ADD ? x + y : x - y;
    if (op == ROW_FILTER_MULTIPLY)
        return x * y;
    return op == ROW_FILTER_DIVIDE ? (x - fmodl(x, y)) / y : fmodl(x, y);
}

Test(exact, agrees_with_long_double)
{
    uint64_t state = seed_of_run("exact");

    for (int i = 0; i < 100000; i++) {
        enum row_filter_op op = (enum row_filter_op)(ROW_FILTER_ADD + seed_below(&state, 5));
        uint64_t x = seed_next(&state), y = seed_next(&state), bits;
        int64_t signed_y = (int64_t)y >> seed_below(&state, 64);
        long double want;
        unsigned type;
        double got;

        if (signed_y == 0 && op >= ROW_FILTER_DIVIDE)
            continue;
        x >>= seed_below(&state, 64);
        want = reference(op, (long double)x, (long double)signed_y);
        type = exact_store(exact_compute(op, of_unsigned(x), of_signed(signed_y)), &bits);
        memcpy(&got, &bits, sizeof got);
        if (type == FIELD_FLOAT) /* The reference may have been rounded too. */
            cr_assert(fabsl(got - want) <= fabsl(want) * DBL_EPSILON);
        else if (want != (type == FIELD_INT ? (long double)(int64_t)bits : (long double)bits))
            cr_assert_fail("case %d: not %Lf", i, want);
    }
}
#endif
