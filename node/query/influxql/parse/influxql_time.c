/*
 * influxql_time.c - evaluates a constant expression as a timestamp or a duration, in ns.
 *
 *     now() - 2 * 1h    1700000000000ms    1700000000000000000    '2024-03-31T12:00:00.5+02:00'
 *     '2024-03-31'    '2024-03-31 12:00:00'                       these two are in the zone of tz()
 *
 * A bare number is in ns. Where it is plainly meant otherwise, influxql_time_check() refuses it.
 *
 * Thread   Any.
 */
#include "node/query/influxql/parse/influxql_tree.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "storage/base/clk.h"
#include "storage/text/epoch.h"
#include "storage/text/quote.h"
#include "storage/text/rfc3339.h"
#include "storage/text/time_zone.h"

/* ---- Dates --------------------------------------------------------------------------------- */

static enum err incompatible(const struct influxql_expr *expr)
{
    static const char *const names[] = {
        [INFLUXQL_UNSIGNED] = "UnsignedLiteral", [INFLUXQL_BOOLEAN] = "BooleanLiteral",
        [INFLUXQL_TEXT] = "StringLiteral",       [INFLUXQL_PATTERN] = "RegexLiteral",
        [INFLUXQL_MONTHS] = "CalendarLiteral",   [INFLUXQL_NAME] = "VarRef",
        [INFLUXQL_WILDCARD] = "Wildcard",        [INFLUXQL_CALL] = "Call",
        [INFLUXQL_BINARY] = "BinaryExpr"};

    return err_set(ERR_INVALID, "invalid operation: time and *influxql.%s are not compatible",
                   names[expr->kind]);
}

static enum err read_date(const struct influxql_expr *expr, const struct time_zone *zone,
                          int64_t *ret_ns)
{
    struct rfc3339 time;
    enum err err = rfc3339_scan(expr->text, &time);
    int64_t s, ns;

    if (err != ERR_OK)
        return err == ERR_NOT_FOUND ? incompatible(expr)
                                    : err_set(ERR_INVALID, "invalid timestamp string");
    s = time.has_offset ? time.wall_s - time.east_s : time_zone_to_utc_s(zone, time.wall_s);
    if (!rfc3339_to_ns(s, time.fraction_ns, &ns))
        return err_set(ERR_INVALID, "time %.40s %s time literal", expr->text,
                       time.year < 1970 ? "underflows" : "overflows");
    *ret_ns = ns;
    return ERR_OK;
}

/* ---- Arithmetic ---------------------------------------------------------------------------- */

static bool to_integer(double number, int64_t *ret_value)
{
    if (!(fabs(number) < 0x1p63))
        return false;
    *ret_value = (int64_t)number;
    return true;
}

static bool is_zero(const struct influxql_expr *expr, int64_t value)
{
    return expr->kind == INFLUXQL_NUMBER ? expr->number == 0 : value == 0;
}

/* Apply an operator to the values of its operands. Returns false on overflow. */
static bool compute(const struct influxql_expr *expr, int64_t a, int64_t b, int64_t *ret_ns)
{
    const struct influxql_expr *left = expr->first, *right = left->next;
    double x = left->kind == INFLUXQL_NUMBER ? left->number : (double)a;
    double y = right->kind == INFLUXQL_NUMBER ? right->number : (double)b;

    if (expr->op == INFLUXQL_ADD)
        return !__builtin_add_overflow(a, b, ret_ns);
    if (expr->op == INFLUXQL_SUBTRACT)
        return !__builtin_sub_overflow(a, b, ret_ns);
    if (left->kind == INFLUXQL_NUMBER || right->kind == INFLUXQL_NUMBER)
        return to_integer(expr->op == INFLUXQL_MULTIPLY ? x * y : x / y, ret_ns);
    if (expr->op == INFLUXQL_MULTIPLY || b == -1)
        return !__builtin_mul_overflow(a, b, ret_ns);
    *ret_ns = a / b;
    return true;
}

enum err influxql_time_of(const struct influxql_expr *expr, int64_t now_ns,
                          const struct time_zone *zone, int64_t *ret_ns)
{
    int64_t ns = 0, other_ns = 0;
    bool fits = true;
    enum err err = ERR_OK;

    if (expr->kind == INFLUXQL_TEXT) {
        err = read_date(expr, zone, &ns);
    } else if (expr->kind == INFLUXQL_INTEGER || expr->kind == INFLUXQL_DURATION) {
        ns = expr->integer;
    } else if (expr->kind == INFLUXQL_NUMBER) {
        fits = to_integer(expr->number, &ns);
    } else if (expr->kind == INFLUXQL_CALL && expr->count == 0 && strcmp(expr->text, "now") == 0) {
        ns = now_ns;
    } else if (expr->kind == INFLUXQL_BINARY && expr->op <= INFLUXQL_DIVIDE) {
        err = influxql_time_of(expr->first, now_ns, zone, &ns);
        if (err == ERR_OK)
            err = influxql_time_of(expr->first->next, now_ns, zone, &other_ns);
        if (err == ERR_OK && expr->op == INFLUXQL_DIVIDE && is_zero(expr->first->next, other_ns))
            err = err_set(ERR_INVALID, "time %s divides by zero", influxql_tree_show(expr).text);
        fits = err != ERR_OK || compute(expr, ns, other_ns, &ns);
    } else {
        err = incompatible(expr);
    }
    if (!fits)
        err = err_set(ERR_INVALID, "time %s is outside the years 1677 to 2262",
                      influxql_tree_show(expr).text);
    if (err == ERR_OK)
        *ret_ns = ns;
    return err;
}

/* ---- Bounds in another unit ------------------------------------------------------------------ */

#define MODERN_NS (EPOCH_1990_S * (int64_t)NS_PER_S)

/* What the leaves of an expression are, as a set of bits. */
enum { HAS_MOMENT = 1, HAS_NS = 2, HAS_SECONDS = 4, HAS_MINUTES = 8 };

static unsigned units_of(const struct influxql_expr *expr)
{
    if (expr->kind == INFLUXQL_BINARY)
        return units_of(expr->first) | units_of(expr->first->next);
    if (expr->kind != INFLUXQL_DURATION)
        return expr->kind <= INFLUXQL_NUMBER ? 0 : HAS_MOMENT;
    if (expr->text[0] == '\0') /* A parameter, such as a timedelta of Python. */
        return HAS_MINUTES;
    if (strcmp(expr->text, "ns") == 0)
        return HAS_NS;
    return expr->text[1] == '\0' && strchr("mhdw", expr->text[0]) ? HAS_MINUTES : HAS_SECONDS;
}

bool influxql_time_is_length(const struct influxql_expr *expr, bool any_unit, bool is_negative)
{
    unsigned units = units_of(expr), explicit = any_unit && is_negative ? 0 : HAS_NS;

    return (units & (HAS_MOMENT | explicit)) == 0 && (any_unit || (units & HAS_MINUTES) != 0);
}

/* The suffix of a likely unit. */
static const char *suffix_of(int64_t unit_ns)
{
    return unit_ns == 1000 ? "u" : epoch_unit_name(unit_ns);
}

/* Refuse a number, written in `unit_ns`, that looks like a Unix time in a larger unit. */
static enum err check_unit(int64_t at_ns, int64_t unit_ns)
{
    int64_t number = at_ns / unit_ns, likely_ns = epoch_likely_unit(number);

    if (likely_ns <= unit_ns)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "time %" PRId64 "%s is read as %s: write %" PRId64 "%s for %s, or %" PRId64
                   "ns if you mean 1970",
                   number, unit_ns > 1 ? suffix_of(unit_ns) : "", quote_time(at_ns).text, number,
                   suffix_of(likely_ns), quote_time_s(number / (NS_PER_S / likely_ns)).text, at_ns);
}

/* Write the date that 20260108, 20260108120000, 2026-01-08 or 2026/01/08 stands for, if any. */
static bool spell_date(const struct influxql_expr *expr, char text[32])
{
    int64_t parts[3] = {0};
    struct rfc3339 unused;

    if (expr->kind == INFLUXQL_INTEGER) {
        int64_t day = expr->integer / (expr->integer > INT32_MAX ? 1000000 : 1);

        parts[0] = day / 10000;
        parts[1] = day / 100 % 100;
        parts[2] = day % 100;
    } else if (expr->kind == INFLUXQL_BINARY && expr->first->kind == INFLUXQL_BINARY) {
        const struct influxql_expr *leaves[] = {expr->first->first, expr->first->first->next,
                                                expr->first->next};

        for (size_t i = 0; i < 3; i++)
            parts[i] = leaves[i]->kind == INFLUXQL_INTEGER ? leaves[i]->integer : 0;
    }
    if (parts[0] < 1990 || parts[0] >= 2100 || (uint64_t)parts[1] > 12 || (uint64_t)parts[2] > 31)
        return false;
    (void)snprintf(text, 32, "%d-%02d-%02d", (int)parts[0], (int)parts[1], (int)parts[2]);
    return rfc3339_scan(text, &unused) == ERR_OK;
}

/* Check an expression without any unit that stands for a whole timestamp. */
static enum err check_bare(const struct influxql_expr *expr, int64_t at_ns)
{
    char date[32];
    enum err err = check_unit(at_ns, 1);
    bool is_date = spell_date(expr, date);

    if (err != ERR_OK ||
        (!is_date && (expr->kind != INFLUXQL_BINARY || at_ns >= MODERN_NS || at_ns <= -MODERN_NS)))
        return err;
    if (!is_date)
        (void)snprintf(date, sizeof date, "YYYY-MM-DD");
    return err_set(ERR_INVALID,
                   "time %s is read as %" PRId64 " ns after 1970: write a date in single quotes, "
                   "as '%s', or give the number a unit",
                   influxql_tree_show(expr).text, at_ns, date);
}

static enum err check_units(const struct influxql_expr *expr);

/* Check an operand of a sum that has a unit or a moment. */
static enum err check_term(const struct influxql_expr *term, const struct influxql_expr *sum)
{
    int64_t ns = 0;

    if (term->kind == INFLUXQL_DURATION && term != sum->first)
        return ERR_OK; /* It is a length, however large. */
    if (units_of(term) != 0)
        return check_units(term);
    if (influxql_time_of(term, 0, NULL, &ns) != ERR_OK || ns == 0)
        return ERR_OK;
    if ((units_of(sum) & HAS_MOMENT) == 0 &&
        (epoch_likely_unit(ns) != 0 || ns >= MODERN_NS ||
         (term == sum->first && term->kind == INFLUXQL_BINARY)))
        return check_bare(term, ns);
    if (ns >= NS_PER_S) /* No larger unit would fit. */
        return err_set(
            ERR_INVALID, "%s has no unit in time %s: for nanoseconds, write %s",
            influxql_tree_show(term).text, influxql_tree_show(sum).text,
            influxql_tree_show(&(struct influxql_expr){.kind = INFLUXQL_DURATION, .integer = ns})
                .text);
    return err_set(ERR_INVALID,
                   "%s has no unit in time %s, and is read as nanoseconds: write %" PRId64
                   "s, %" PRId64 "m, %" PRId64 "h, %" PRId64 "d or %" PRId64 "ns",
                   influxql_tree_show(term).text, influxql_tree_show(sum).text, ns, ns, ns, ns, ns);
}

/* Check an expression that has a unit or a moment. */
static enum err check_units(const struct influxql_expr *expr)
{
    bool is_sum = expr->op == INFLUXQL_ADD || expr->op == INFLUXQL_SUBTRACT;
    enum err err = ERR_OK;

    if (expr->kind == INFLUXQL_DURATION && strcmp(expr->text, "ms") == 0)
        return check_unit(expr->integer, NS_PER_MS);
    if (expr->kind == INFLUXQL_DURATION && strcmp(expr->text, "u") == 0)
        return check_unit(expr->integer, 1000);
    for (const struct influxql_expr *one = expr->first; one != NULL && err == ERR_OK;
         one = one->next) {
        if (is_sum)
            err = check_term(one, expr);
        else if (one->kind == INFLUXQL_BINARY && units_of(one) != 0)
            err = check_units(one);
    }
    return err;
}

/* Whether a moment is multiplied, divided or subtracted, as in now() / 1000 or 1h - now(). */
static bool scales_moment(const struct influxql_expr *expr)
{
    if (expr->kind != INFLUXQL_BINARY)
        return false;
    if (expr->op != INFLUXQL_ADD &&
        (units_of(expr->op == INFLUXQL_SUBTRACT ? expr->first->next : expr) & HAS_MOMENT) != 0)
        return true;
    return scales_moment(expr->first) || scales_moment(expr->first->next);
}

enum err influxql_time_check(const struct influxql_expr *expr, int64_t at_ns)
{
    if (units_of(expr) == 0)
        return check_bare(expr, at_ns);
    if (at_ns < MODERN_NS && scales_moment(expr))
        return err_set(ERR_INVALID,
                       "time %s is %s: for a time before now, write now() - 1h; timestamps need no "
                       "conversion",
                       influxql_tree_show(expr).text, quote_time(at_ns).text);
    return check_units(expr);
}
