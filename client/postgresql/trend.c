#include "client/postgresql/trend.h"

#include <math.h>

#include <catalog/pg_type.h>
#include <nodes/nodeFuncs.h>
#include <utils/builtins.h>
#include <utils/date.h>
#include <utils/fmgroids.h>
#include <utils/fmgrprotos.h>
#include <utils/timestamp.h>

#include "client/postgresql/local_bucket.h"
#include "client/postgresql/zone.h"

#define DAY_US ((double)USECS_PER_DAY)
/* No zone is further from UTC: a POSIX rule allows 167 hours. */
#define OFFSET_US_MAX (7 * DAY_US)
/* No row is further from PostgreSQL's epoch. */
#define TIME_US_MAX 1.1e16
/* Below this, which is 71 years, sums of a few microsecond counts are exact in a double. */
#define EXACT_US_MAX 0x1p51
/* The relative error of a step with numbers. A cast of float8 to numeric keeps only 15 digits. */
#define ROUNDING 1e-13

enum { STEPS_MAX = 32 };

enum step_kind {
    /* The results of these are times, dates or intervals. */
    STEP_SAME,
    STEP_TO_LOCAL,
    STEP_TO_UTC,
    STEP_DATE,
    STEP_TRUNCATE,
    STEP_BIN,
    STEP_LOCAL_BIN,
    STEP_SHIFT,      /* Add an interval. */
    STEP_DAYS,       /* Add a number of days. */
    STEP_SINCE,      /* Subtract a time. */
    STEP_FROM_EPOCH, /* This one and all after it can round. */
    /* The results of these are numbers. */
    STEP_EXTRACT,
    STEP_CAST,
    STEP_FLOOR,
    STEP_ROUND,
    STEP_ADD,
    STEP_MULTIPLY,
    STEP_DIVIDE,
    STEP_QUOTIENT,
};

/* A function that is a step. Its arguments have a letter each: `t` follows the time, `T` too but is
 * subtracted, `o` is the operand, `O` too but is subtracted, `z` names the zone, and `-` may be
 * any operand. */
struct form {
    Oid function;
    enum step_kind kind;
    const char *arguments;
};

static const struct form FORMS[] = {
    {F_TIMESTAMP_DATE, STEP_SAME, "t"},
    {F_TIMESTAMP_TIMESTAMPTZ, STEP_TO_LOCAL, "t"},
    {F_TIMEZONE_TEXT_TIMESTAMPTZ, STEP_TO_LOCAL, "zt"},
    {F_TIMESTAMPTZ_TIMESTAMP, STEP_TO_UTC, "t"},
    {F_TIMESTAMPTZ_DATE, STEP_TO_UTC, "t"},
    {F_TIMEZONE_TEXT_TIMESTAMP, STEP_TO_UTC, "zt"},
    {F_DATE_TIMESTAMP, STEP_DATE, "t"},
    {F_DATE_TIMESTAMPTZ, STEP_DATE, "t"},
    {F_DATE_TRUNC_TEXT_TIMESTAMP, STEP_TRUNCATE, "ot"},
    {F_DATE_TRUNC_TEXT_TIMESTAMPTZ, STEP_TRUNCATE, "ot"},
    {F_DATE_TRUNC_TEXT_TIMESTAMPTZ_TEXT, STEP_TRUNCATE, "otz"},
    {F_DATE_BIN_INTERVAL_TIMESTAMP_TIMESTAMP, STEP_BIN, "ot-"},
    {F_DATE_BIN_INTERVAL_TIMESTAMPTZ_TIMESTAMPTZ, STEP_BIN, "ot-"},
    {F_TIMESTAMP_PL_INTERVAL, STEP_SHIFT, "to"},
    {F_TIMESTAMP_MI_INTERVAL, STEP_SHIFT, "tO"},
    {F_TIMESTAMPTZ_PL_INTERVAL, STEP_SHIFT, "to"},
    {F_TIMESTAMPTZ_MI_INTERVAL, STEP_SHIFT, "tO"},
    {F_DATE_PL_INTERVAL, STEP_SHIFT, "to"},
    {F_DATE_MI_INTERVAL, STEP_SHIFT, "tO"},
    {F_DATE_PLI, STEP_DAYS, "to"},
    {F_DATE_MII, STEP_DAYS, "tO"},
    {F_TIMESTAMP_MI, STEP_SINCE, "tO"},
    {F_TIMESTAMP_MI, STEP_SINCE, "oT"},
    {F_TIMESTAMPTZ_MI, STEP_SINCE, "tO"},
    {F_TIMESTAMPTZ_MI, STEP_SINCE, "oT"},
    {F_EXTRACT_TEXT_DATE, STEP_EXTRACT, "ot"},
    {F_EXTRACT_TEXT_TIMESTAMP, STEP_EXTRACT, "ot"},
    {F_EXTRACT_TEXT_TIMESTAMPTZ, STEP_EXTRACT, "ot"},
    {F_DATE_PART_TEXT_TIMESTAMP, STEP_EXTRACT, "ot"},
    {F_DATE_PART_TEXT_TIMESTAMPTZ, STEP_EXTRACT, "ot"},
    {F_TO_TIMESTAMP_FLOAT8, STEP_FROM_EPOCH, "t"},
    {F_FLOAT8_NUMERIC, STEP_CAST, "t"},
    {F_FLOAT8_INT8, STEP_CAST, "t"},
    {F_NUMERIC_FLOAT8, STEP_CAST, "t"},
    {F_NUMERIC_INT8, STEP_CAST, "t"},
    {F_INT4_NUMERIC, STEP_ROUND, "t"},
    {F_INT4_FLOAT8, STEP_ROUND, "t"},
    {F_INT8_NUMERIC, STEP_ROUND, "t"},
    {F_INT8_FLOAT8, STEP_ROUND, "t"},
    {F_FLOOR_NUMERIC, STEP_FLOOR, "t"},
    {F_FLOOR_FLOAT8, STEP_FLOOR, "t"},
    {F_CEIL_NUMERIC, STEP_ROUND, "t"},
    {F_CEIL_FLOAT8, STEP_ROUND, "t"},
    {F_ROUND_NUMERIC, STEP_ROUND, "t"},
    {F_ROUND_FLOAT8, STEP_ROUND, "t"},
    {F_TRUNC_NUMERIC, STEP_ROUND, "t"},
    {F_TRUNC_FLOAT8, STEP_ROUND, "t"},
    {F_NUMERIC_ADD, STEP_ADD, "to"},
    {F_NUMERIC_SUB, STEP_ADD, "tO"},
    {F_FLOAT8PL, STEP_ADD, "to"},
    {F_FLOAT8MI, STEP_ADD, "tO"},
    {F_NUMERIC_MUL, STEP_MULTIPLY, "to"},
    {F_NUMERIC_MUL, STEP_MULTIPLY, "ot"},
    {F_FLOAT8MUL, STEP_MULTIPLY, "to"},
    {F_FLOAT8MUL, STEP_MULTIPLY, "ot"},
    {F_INT8MUL, STEP_MULTIPLY, "to"},
    {F_INT84MUL, STEP_MULTIPLY, "to"},
    {F_NUMERIC_DIV, STEP_DIVIDE, "to"},
    {F_FLOAT8DIV, STEP_DIVIDE, "to"},
    {F_INT8DIV, STEP_QUOTIENT, "to"},
    {F_INT84DIV, STEP_QUOTIENT, "to"},
};

static const struct form LOCAL_BUCKET = {InvalidOid, STEP_LOCAL_BIN, "ot-z"};

struct step {
    enum step_kind kind;
    bool is_instant; /* Its input is a timestamptz, so its calendar is that of `zone`. */
    bool negates_input, negates_operand;
    struct operand operand, zone;
};

struct trend {
    const struct column *column;
    List *steps; /* From the column outward. */
};

/* ---- Parsing ---- */

/* Returns the argument that must follow the time, or NULL if the others do not fit the form. */
static Node *parse_step(const struct scope *scope, const struct form *form, List *arguments,
                        struct step *step)
{
    Node *input = NULL;
    ListCell *cell;

    *step = (struct step){.kind = form->kind,
                          .negates_input = strchr(form->arguments, 'T') != NULL,
                          .negates_operand = strchr(form->arguments, 'O') != NULL};
    foreach (cell, arguments) {
        char role =
            (char)pg_ascii_tolower((unsigned char)form->arguments[foreach_current_index(cell)]);
        struct operand unused;
        struct operand *operand = role == 'o'   ? &step->operand
                                  : role == 'z' ? &step->zone
                                                : &unused;

        if (role == 't')
            input = lfirst(cell);
        else if (!scope_operand(scope, lfirst(cell), operand))
            return NULL;
    }
    step->is_instant = exprType(input) == TIMESTAMPTZOID;
    return input;
}

static Node *parse_call(const struct scope *scope, const Node *node, struct step *step)
{
    List *arguments;
    Oid function = scope_call(node, &arguments);
    Node *input = NULL;

    if (local_bucket_is(function))
        return parse_step(scope, &LOCAL_BUCKET, arguments, step);
    for (size_t i = 0; i < lengthof(FORMS) && input == NULL; i++) {
        if (FORMS[i].function == function)
            input = parse_step(scope, &FORMS[i], arguments, step);
    }
    return input;
}

struct trend *trend_parse(const struct scope *scope, Node *node)
{
    struct trend *trend = palloc0(sizeof *trend);

    while (!scope_is(scope, node, COLUMN_TIME)) {
        struct step *step = palloc(sizeof *step);

        node = parse_call(scope, node, step);
        if (node == NULL || list_length(trend->steps) == STEPS_MAX)
            return NULL;
        trend->steps = lcons(step, trend->steps);
    }
    trend->column = scope_column(scope, node);
    return trend;
}

void trend_to_session_zone(struct trend *trend)
{
    struct step *step = palloc0(sizeof *step);

    step->kind = STEP_TO_UTC;
    trend->steps = lappend(trend->steps, step);
}

/* ---- Values ---- */

/* This is also how PostgreSQL compares intervals. */
static double interval_us(const Interval *interval)
{
    return ((double)interval->month * DAYS_PER_MONTH + interval->day) * DAY_US +
           (double)interval->time;
}

double trend_measure(Datum value, Oid type)
{
    switch (type) {
    case TIMESTAMPTZOID:
    case TIMESTAMPOID:
    case INT8OID:
        return (double)DatumGetInt64(value);
    case DATEOID:
        return DatumGetDateADT(value) * DAY_US;
    case INTERVALOID:
        return interval_us(DatumGetIntervalP(value));
    case INT4OID:
        return DatumGetInt32(value);
    case INT2OID:
        return DatumGetInt16(value);
    case FLOAT8OID:
        return DatumGetFloat8(value);
    case FLOAT4OID:
        return DatumGetFloat4(value);
    case NUMERICOID:
        return DatumGetFloat8(DirectFunctionCall1(numeric_float8_no_overflow, value));
    default:
        return NAN;
    }
}

static int64 to_nanos(double time, int direction, int64 more_us)
{
    if (fabs(time) > TIME_US_MAX)
        return time < 0 ? PG_INT64_MIN : PG_INT64_MAX;
    return nanos_from_timestamp((int64)time,
                                more_us + (fabs(time) < EXACT_US_MAX ? 0 : direction * 1000));
}

struct range trend_range(double first, double last)
{
    return (struct range){to_nanos(floor(first), -1, 0), to_nanos(ceil(last), 1, 1)};
}

/* Returns a DTK_ constant, or -1. */
static int decode_unit(Datum name)
{
    const char *string = TextDatumGetCString(name);
    char *lower = downcase_truncate_identifier(string, (int)strlen(string), false);
    int unit;

    if (strcmp(lower, "epoch") == 0)
        return DTK_EPOCH;
    return DecodeUnits(0, lower, &unit) == UNITS ? unit : -1;
}

/* Returns the greatest length of a unit on the clock, or NaN. */
static double unit_us(int unit)
{
    static const struct {
        int unit;
        double us;
    } lengths[] = {
        {DTK_MILLISEC, 1000},       {DTK_SECOND, USECS_PER_SEC}, {DTK_MINUTE, USECS_PER_MINUTE},
        {DTK_HOUR, USECS_PER_HOUR}, {DTK_DAY, DAY_US},           {DTK_WEEK, 7 * DAY_US},
        {DTK_MONTH, 31 * DAY_US},   {DTK_QUARTER, 92 * DAY_US},  {DTK_YEAR, 366 * DAY_US}};

    for (size_t i = 0; i < lengthof(lengths); i++) {
        if (lengths[i].unit == unit)
            return lengths[i].us;
    }
    return NAN;
}

/* ---- Steps ---- */

/* A band on its way through the steps. A step that knows no bound makes it NaN. */
struct walk {
    struct band band;
    PlanState *scan;
    struct range range;
};

struct offsets {
    double min, max;
};

static void add(struct band *band, double low, double high)
{
    band->low += low;
    band->high += high;
}

static void multiply(struct band *band, double factor)
{
    double a = band->low * factor, b = band->high * factor;

    *band = (struct band){band->slope * factor, factor < 0 ? b : a, factor < 0 ? a : b};
}

/* Return the offsets that a step's zone has within `reach_us` of any input of the step. */
static struct offsets find_offsets(const struct walk *walk, struct step *step, double reach_us)
{
    const struct offsets any = {-OFFSET_US_MAX, OFFSET_US_MAX};
    double a = walk->band.slope * (double)nanos_to_timestamp(walk->range.from_ns);
    double b = walk->band.slope * (double)nanos_to_timestamp(walk->range.to_ns);
    double margin_us = reach_us + OFFSET_US_MAX + DAY_US;
    struct zone_survey survey;
    struct range inputs;
    const pg_tz *zone;

    if (!isfinite(margin_us))
        return any;
    inputs = trend_range(Min(a, b) + walk->band.low - margin_us,
                         Max(a, b) + walk->band.high + margin_us);
    if (inputs.from_ns == PG_INT64_MIN || inputs.to_ns == PG_INT64_MAX ||
        (zone = zone_evaluate(&step->zone, walk->scan)) == NULL)
        return any;
    survey = zone_survey(zone, inputs);
    return (struct offsets){(double)(survey.offset_min * USECS_PER_SEC),
                            (double)(survey.offset_max * USECS_PER_SEC)};
}

/* Return the most by which a conversion to the step's calendar and back can move a time. */
static double find_leap_us(const struct walk *walk, struct step *step, double reach_us)
{
    struct offsets offsets =
        step->is_instant ? find_offsets(walk, step, reach_us) : (struct offsets){0};

    return offsets.max - offsets.min;
}

/* Below a day, date_trunc keeps the offset of its input. */
static void truncate_to(struct walk *walk, struct step *step, double length_us)
{
    double leap_us = length_us >= DAY_US ? find_leap_us(walk, step, length_us) : 0;

    add(&walk->band, 1 - length_us - leap_us, leap_us);
}

/* A change of the clock lengthens a bucket. Short ones start again in the repeated time, so even a
 * change and its reversal add at most a width each. */
static void bin_locally(struct walk *walk, struct step *step, double width_us)
{
    double leap_us = find_leap_us(walk, step, width_us);

    add(&walk->band,
        -width_us - (width_us <= USECS_PER_HOUR ? Min(leap_us, 2 * width_us) : leap_us), 0);
}

/* Months and days are added on the calendar, one after the other. */
static void shift(struct walk *walk, struct step *step, const Interval *interval)
{
    double sign = step->negates_operand ? -1 : 1;
    double months_us = sign * interval->month * DAY_US, days_us = sign * interval->day * DAY_US;
    double reach_us = 31 * fabs(months_us) + fabs(days_us);
    double leap_us = reach_us > 0 ? 2 * find_leap_us(walk, step, reach_us) : 0;
    double rest_us = days_us + sign * (double)interval->time;

    if (reach_us > EXACT_US_MAX)
        rest_us = NAN;
    add(&walk->band, rest_us + Min(28 * months_us, 31 * months_us) - leap_us,
        rest_us + Max(28 * months_us, 31 * months_us) + leap_us);
}

/* A year starts within three days of its place on the line, plus the offset of a zone. That
 * holds only since the year 1, which a steeper line could leave behind. */
static void extract(struct band *band, int unit)
{
    if (unit == DTK_YEAR && fabs(band->slope) < 1.001) {
        multiply(band, 1 / (365.2425 * DAY_US));
        add(band, 1999 - 0.03, 2000 + 0.03);
    } else {
        add(band, NANOS_EPOCH_US, NANOS_EPOCH_US);
        multiply(band, unit == DTK_EPOCH ? 1.0 / USECS_PER_SEC : (double)NAN);
    }
}

static void change_clock(struct walk *walk, struct step *step, bool to_local)
{
    struct offsets offsets = find_offsets(walk, step, 0);

    if (to_local)
        add(&walk->band, offsets.min, offsets.max);
    else
        add(&walk->band, -offsets.max, -offsets.min);
}

static void take_step(struct walk *walk, struct step *step, Datum operand, double number)
{
    struct band *band = &walk->band;

    switch (step->kind) {
    case STEP_SAME:
    case STEP_CAST:
        break;
    case STEP_TO_LOCAL:
    case STEP_TO_UTC:
        change_clock(walk, step, step->kind == STEP_TO_LOCAL);
        break;
    case STEP_DATE:
        if (step->is_instant)
            change_clock(walk, step, true);
        add(band, 1 - DAY_US, 0);
        break;
    case STEP_TRUNCATE:
        truncate_to(walk, step, unit_us(decode_unit(operand)));
        break;
    case STEP_BIN: /* Before its origin, date_bin of older servers can go back a whole stride. */
        add(band, number > 0 ? -number : (double)NAN, 0);
        break;
    case STEP_LOCAL_BIN:
        bin_locally(walk, step, number > 0 ? number : (double)NAN);
        break;
    case STEP_SHIFT:
        shift(walk, step, DatumGetIntervalP(operand));
        break;
    case STEP_DAYS:
        add(band, number * DAY_US, number * DAY_US);
        break;
    case STEP_SINCE:
    case STEP_ADD:
        multiply(band, step->negates_input ? -1 : 1);
        add(band, number, number);
        break;
    case STEP_EXTRACT:
        extract(band, decode_unit(operand));
        break;
    case STEP_FROM_EPOCH:
        multiply(band, USECS_PER_SEC);
        add(band, -NANOS_EPOCH_US - 1, -NANOS_EPOCH_US + 1);
        break;
    case STEP_FLOOR:
    case STEP_ROUND:
        add(band, -1, step->kind == STEP_ROUND);
        break;
    case STEP_MULTIPLY:
        multiply(band, number);
        break;
    case STEP_DIVIDE:
    case STEP_QUOTIENT:
        multiply(band, number != 0 ? 1 / number : (double)NAN);
        if (step->kind == STEP_QUOTIENT)
            add(band, -1, 1);
        break;
    }
}

static void allow_rounding(struct band *band)
{
    double error =
        ROUNDING * (fabs(band->slope) * TIME_US_MAX + fabs(band->low) + fabs(band->high));

    add(band, -error, error);
}

bool trend_band(struct trend *trend, PlanState *scan, struct range range, struct band *ret_band)
{
    struct walk walk = {.band = {.slope = 1}, .scan = scan, .range = range};
    struct band *band = &walk.band;
    ListCell *cell;

    if (trend->column->type == INT8OID) {
        add(band, NANOS_EPOCH_US, NANOS_EPOCH_US + 1);
        multiply(band, 1000);
        allow_rounding(band);
    }
    foreach (cell, trend->steps) {
        struct step *step = lfirst(cell);
        Datum operand = 0;
        double number = 0;

        if (step->operand.expr != NULL) {
            if (!scope_evaluate(&step->operand, scan, &operand))
                return false;
            number = trend_measure(operand, exprType((Node *)step->operand.expr));
        }
        take_step(&walk, step, operand, step->negates_operand ? -number : number);
        if (step->kind >= STEP_FROM_EPOCH)
            allow_rounding(band);
        if (step->kind <= STEP_FROM_EPOCH && Max(-band->low, band->high) > EXACT_US_MAX)
            return false;
        if (!isnormal(band->slope) || !isfinite(band->low) || !isfinite(band->high))
            return false;
    }
    *ret_band = *band;
    return true;
}
