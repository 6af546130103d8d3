#include "client/postgresql/bins.h"

#include <math.h>

#include <catalog/pg_type.h>
#include <nodes/nodeFuncs.h>
#include <optimizer/optimizer.h>
#include <utils/builtins.h>
#include <utils/date.h>
#include <utils/fmgroids.h>
#include <utils/numeric.h>
#include <utils/timestamp.h>

#include "client/postgresql/local_bucket.h"
#include "client/postgresql/zone.h"

/* Wider bins would gain nothing, and InfluxQL's durations end at 292 years. */
#define WIDTH_US_MAX (3660 * USECS_PER_DAY)

/* The offsets of two zones differ by less than this: a POSIX rule allows 167 hours. */
#define STEP_REACH_US (16 * USECS_PER_DAY)

enum bucket_kind {
    BUCKET_DATE,   /* time::date */
    BUCKET_UNIT,   /* date_trunc(size, time), extract(size FROM time) */
    BUCKET_FORMAT, /* to_char(time, size) */
    BUCKET_CLOCK,  /* time::time < size, time::time >= size */
    BUCKET_STRIDE, /* date_bin(size, time, origin) */
    BUCKET_EPOCH,  /* floor(extract(epoch FROM time) / size), which Grafana writes */
};

struct bucket {
    enum bucket_kind kind;
    struct operand size, origin;
    List *zones;   /* Operands: the clocks that it and its steps use. */
    List *shifts;  /* Operands: the intervals that its steps add or subtract. */
    int steps_far; /* The steps that do more than read the time on a local clock. */
};

/* Returns the interval at whose multiples a unit can change, or 0. */
static int64 unit_width_us(Datum unit)
{
    static const char *const daily[] = {"day",     "dow",  "isodow",  "doy",    "week",   "month",
                                        "quarter", "year", "isoyear", "decade", "century"};
    const char *name = TextDatumGetCString(unit);

    for (size_t i = 0; i < lengthof(daily); i++) {
        if (pg_strcasecmp(name, daily[i]) == 0)
            return USECS_PER_DAY;
    }
    if (pg_strcasecmp(name, "hour") == 0)
        return USECS_PER_HOUR;
    return pg_strcasecmp(name, "minute") == 0 ? USECS_PER_MINUTE : 0;
}

/* The same for a format. Every pattern for seconds or their parts has an S or FF. TZ is the zone's
 * abbreviation, which can change without its offset. */
static int64 format_width_us(Datum format)
{
    char *letters = TextDatumGetCString(format);

    for (char *at = letters; *at != '\0'; at++)
        *at = (char)pg_ascii_toupper((unsigned char)*at);
    if (strpbrk(letters, "SZ") != NULL || strstr(letters, "FF") != NULL)
        return 0;
    if (strstr(letters, "MI") != NULL)
        return USECS_PER_MINUTE;
    return strpbrk(letters, "HP") != NULL || strstr(letters, "AM") != NULL ||
                   strstr(letters, "A.M.") != NULL
               ? USECS_PER_HOUR
               : USECS_PER_DAY;
}

/* ---- Parsing ---- */

/* Unlike the operand of a condition, an argument cannot come from another table: a bucket may be
 * evaluated above the join. */
static bool parse_argument(const struct scope *scope, Node *node, struct operand *ret_operand)
{
    return !contain_var_clause(node) && scope_operand(scope, node, ret_operand);
}

/* NULL stands for the session's zone. */
static bool add_argument(const struct scope *scope, Node *node, List **operands)
{
    struct operand *operand = palloc0(sizeof *operand);

    *operands = lappend(*operands, operand);
    return node == NULL || parse_argument(scope, node, operand);
}

/* Parse the time column after any number of steps. */
static bool parse_time(const struct scope *scope, const Node *node, struct bucket *bucket)
{
    List *args;
    Oid function = scope_call(node, &args);

    check_stack_depth();
    switch (function) {
    case F_TIMESTAMP_TIMESTAMPTZ:
    case F_TIMESTAMPTZ_TIMESTAMP:
        bucket->steps_far += function == F_TIMESTAMPTZ_TIMESTAMP;
        return add_argument(scope, NULL, &bucket->zones) &&
               parse_time(scope, linitial(args), bucket);
    case F_TIMEZONE_TEXT_TIMESTAMPTZ:
    case F_TIMEZONE_TEXT_TIMESTAMP:
        bucket->steps_far += function == F_TIMEZONE_TEXT_TIMESTAMP;
        return add_argument(scope, linitial(args), &bucket->zones) &&
               parse_time(scope, lsecond(args), bucket);
    case F_TIMESTAMPTZ_PL_INTERVAL:
    case F_TIMESTAMPTZ_MI_INTERVAL:
    case F_TIMESTAMP_PL_INTERVAL:
    case F_TIMESTAMP_MI_INTERVAL:
        bucket->steps_far++;
        return (exprType(node) == TIMESTAMPOID || add_argument(scope, NULL, &bucket->zones)) &&
               add_argument(scope, lsecond(args), &bucket->shifts) &&
               parse_time(scope, linitial(args), bucket);
    default:
        return zone_is_time(scope, node);
    }
}

/* The same for a function that reads a timestamptz on the session's clock. */
static bool parse_local_time(const struct scope *scope, const Node *node, struct bucket *bucket)
{
    return parse_time(scope, node, bucket) &&
           (exprType(node) == TIMESTAMPOID || add_argument(scope, NULL, &bucket->zones));
}

static bool is_constant(const void *node, const char *word)
{
    const Const *constant = node;

    return IsA(node, Const) && !constant->constisnull &&
           pg_strcasecmp(TextDatumGetCString(constant->constvalue), word) == 0;
}

static bool parse_epoch(const struct scope *scope, const Node *quotient, struct bucket *bucket)
{
    List *division, *extract;

    return scope_call(quotient, &division) == F_NUMERIC_DIV &&
           scope_call(linitial(division), &extract) == F_EXTRACT_TEXT_TIMESTAMPTZ &&
           is_constant(linitial(extract), "epoch") && parse_time(scope, lsecond(extract), bucket) &&
           parse_argument(scope, lsecond(division), &bucket->size);
}

/* Parse a unit or a format. A constant that has no width is refused at once. */
static bool parse_size(const struct scope *scope, Node *node, int64 (*width_us)(Datum),
                       struct bucket *bucket)
{
    const Const *size = (const Const *)node;

    if (IsA(node, Const) && (size->constisnull || width_us(size->constvalue) == 0))
        return false;
    return parse_argument(scope, node, &bucket->size);
}

static bool parse_unit(const struct scope *scope, const List *args, struct bucket *bucket)
{
    if (!parse_size(scope, linitial(args), unit_width_us, bucket))
        return false;
    if (list_length(args) == 2)
        return parse_local_time(scope, lsecond(args), bucket);
    return parse_time(scope, lsecond(args), bucket) &&
           add_argument(scope, lthird(args), &bucket->zones);
}

static bool parse_clock(const struct scope *scope, const List *args, struct bucket *bucket)
{
    List *cast;
    Oid function = scope_call(linitial(args), &cast);

    return (function == F_TIME_TIMESTAMPTZ || function == F_TIME_TIMESTAMP) &&
           parse_local_time(scope, linitial(cast), bucket) &&
           parse_argument(scope, lsecond(args), &bucket->size);
}

static bool parse_stride(const struct scope *scope, const List *args, struct bucket *bucket)
{
    return parse_time(scope, lsecond(args), bucket) &&
           parse_argument(scope, linitial(args), &bucket->size) &&
           parse_argument(scope, lthird(args), &bucket->origin);
}

static bool parse_bucket(const struct scope *scope, const Node *node, struct bucket *bucket)
{
    List *args;
    Oid function = scope_call(node, &args);

    switch (function) {
    case F_DATE_TIMESTAMPTZ:
    case F_DATE_TIMESTAMP:
        *bucket = (struct bucket){.kind = BUCKET_DATE};
        return parse_local_time(scope, linitial(args), bucket);
    case F_DATE_TRUNC_TEXT_TIMESTAMPTZ:
    case F_DATE_TRUNC_TEXT_TIMESTAMPTZ_TEXT:
    case F_DATE_TRUNC_TEXT_TIMESTAMP:
    case F_EXTRACT_TEXT_TIMESTAMPTZ:
    case F_EXTRACT_TEXT_TIMESTAMP:
    case F_DATE_PART_TEXT_TIMESTAMPTZ:
    case F_DATE_PART_TEXT_TIMESTAMP:
        *bucket = (struct bucket){.kind = BUCKET_UNIT};
        return parse_unit(scope, args, bucket);
    case F_TO_CHAR_TIMESTAMPTZ_TEXT:
    case F_TO_CHAR_TIMESTAMP_TEXT:
        *bucket = (struct bucket){.kind = BUCKET_FORMAT};
        return parse_local_time(scope, linitial(args), bucket) &&
               parse_size(scope, lsecond(args), format_width_us, bucket);
    case F_TIME_LT:
    case F_TIME_GE:
        *bucket = (struct bucket){.kind = BUCKET_CLOCK};
        return parse_clock(scope, args, bucket);
    case F_DATE_BIN_INTERVAL_TIMESTAMPTZ_TIMESTAMPTZ:
    case F_DATE_BIN_INTERVAL_TIMESTAMP_TIMESTAMP:
        *bucket = (struct bucket){.kind = BUCKET_STRIDE};
        return parse_stride(scope, args, bucket);
    case F_FLOOR_NUMERIC:
        *bucket = (struct bucket){.kind = BUCKET_EPOCH};
        return parse_epoch(scope, linitial(args), bucket);
    default:
        *bucket = (struct bucket){.kind = BUCKET_STRIDE};
        return local_bucket_is(function) && parse_stride(scope, args, bucket) &&
               add_argument(scope, lfourth(args), &bucket->zones);
    }
}

List *bins_parse(const struct scope *scope, List *calls)
{
    List *buckets = NIL;
    ListCell *cell;

    foreach (cell, calls) {
        struct bucket *bucket = palloc(sizeof *bucket);

        if (!parse_bucket(scope, lfirst(cell), bucket))
            elog(ERROR, "the plan has a call that is not a bucket");
        buckets = lappend(buckets, bucket);
    }
    return buckets;
}

/* ---- The proof ---- */

struct proof {
    const struct scope *scope;
    List **calls;
};

static bool varies(Node *node, void *ctx)
{
    struct proof *proof = ctx;
    struct operand of_another_table;
    struct bucket bucket;

    if (node == NULL)
        return false;
    if (IsA(node, PlaceHolderVar))
        return true;
    if (IsA(node, Var))
        return !scope_is(proof->scope, node, COLUMN_TAG) &&
               !scope_operand(proof->scope, node, &of_another_table);
    if (!parse_bucket(proof->scope, node, &bucket))
        return expression_tree_walker(node, varies, proof);
    *proof->calls = list_append_unique(*proof->calls, node);
    return false;
}

static bool has_literal_arguments(struct bucket *bucket)
{
    List *operands = list_concat(list_make2(&bucket->size, &bucket->origin),
                                 list_concat_copy(bucket->zones, bucket->shifts));
    ListCell *cell;

    foreach (cell, operands) {
        const struct operand *operand = lfirst(cell);

        if (operand->expr != NULL && !scope_is_literal(operand->expr))
            return false;
    }
    return true;
}

static bool has_computed_argument(Node *node, void *scope)
{
    struct bucket bucket;

    if (node == NULL)
        return false;
    if (parse_bucket(scope, node, &bucket))
        return !has_literal_arguments(&bucket);
    return expression_tree_walker(node, has_computed_argument, scope);
}

static bool may_fail_early(Node *node, void *scope)
{
    if (node == NULL)
        return false;
    if (IsA(node, CaseExpr) || IsA(node, CoalesceExpr))
        return has_computed_argument(node, scope);
    if (IsA(node, Aggref) && ((Aggref *)node)->aggfilter != NULL &&
        has_computed_argument((Node *)((Aggref *)node)->args, scope))
        return true;
    return expression_tree_walker(node, may_fail_early, scope);
}

bool bins_may_fail_early(const struct scope *scope, const void *node)
{
    return may_fail_early((Node *)node, (void *)scope);
}

bool bins_prove(const struct scope *scope, const void *node, List **calls)
{
    struct proof proof = {scope, calls};

    return scope_is_repeatable(node) && !varies((Node *)node, &proof) &&
           !bins_may_fail_early(scope, node);
}

bool bins_needs_only_tags(const struct scope *scope, const void *node)
{
    List *calls = NIL;

    return bins_prove(scope, node, &calls) && calls == NIL;
}

/* ---- Widths ---- */

static int64 stride_width_us(const Interval *stride, Timestamp origin)
{
    int64 width_us;

    if (stride->month != 0 || TIMESTAMP_NOT_FINITE(origin) ||
        pg_mul_s64_overflow(stride->day, USECS_PER_DAY, &width_us) ||
        pg_add_s64_overflow(width_us, stride->time, &width_us) || width_us <= 0)
        return 0;
    if (width_us > WIDTH_US_MAX)
        width_us = nanos_gcd(width_us, USECS_PER_DAY);
    return nanos_gcd(width_us, origin % width_us + NANOS_EPOCH_US);
}

/* The quotient has at least 17 digits, so it is never rounded up to the next integer. */
static int64 epoch_width_us(Datum divisor)
{
    const char *digits = numeric_normalize(DatumGetNumeric(divisor));
    char *end;
    long seconds = strtol(digits, &end, 10);

    return *end == '\0' && seconds > 0 && seconds <= WIDTH_US_MAX / USECS_PER_SEC
               ? seconds * USECS_PER_SEC
               : 0;
}

/* Returns 0 if the boundaries are unknown. */
static int64 bucket_width_us(struct bucket *bucket, PlanState *scan)
{
    Datum size, origin;

    if (bucket->kind == BUCKET_DATE)
        return USECS_PER_DAY;
    if (!scope_evaluate(&bucket->size, scan, &size))
        return 0;
    if (bucket->kind == BUCKET_UNIT)
        return unit_width_us(size);
    if (bucket->kind == BUCKET_FORMAT)
        return format_width_us(size);
    if (bucket->kind == BUCKET_CLOCK)
        return nanos_gcd(USECS_PER_DAY, DatumGetTimeADT(size));
    if (bucket->kind == BUCKET_EPOCH)
        return epoch_width_us(size);
    if (!scope_evaluate(&bucket->origin, scan, &origin))
        return 0;
    return stride_width_us(DatumGetIntervalP(size), DatumGetTimestamp(origin));
}

static bool add_zones(struct bins *bins, const struct bucket *bucket, PlanState *scan)
{
    ListCell *cell;

    foreach (cell, bucket->zones) {
        pg_tz *zone = zone_evaluate(lfirst(cell), scan);

        if (zone == NULL)
            return false;
        bins->zones = list_append_unique_ptr(bins->zones, zone);
    }
    return true;
}

/* The limit on the reach also excludes infinite intervals, and sums that are out of range. */
static bool add_steps(struct bins *bins, const struct bucket *bucket, PlanState *scan)
{
    double reach_us = (double)bucket->steps_far * STEP_REACH_US;
    ListCell *cell;

    if (bucket->steps_far > 0)
        bins->width_us = nanos_gcd(bins->width_us, USECS_PER_DAY);
    foreach (cell, bucket->shifts) {
        const Interval *shift;
        Datum value;

        if (!scope_evaluate(lfirst(cell), scan, &value))
            return false;
        shift = DatumGetIntervalP(value);
        reach_us += (fabs(shift->month * 31.0) + fabs((double)shift->day)) * USECS_PER_DAY +
                    fabs((double)shift->time);
        bins->width_us = nanos_gcd(bins->width_us, shift->time % USECS_PER_DAY);
    }
    if (reach_us > WIDTH_US_MAX)
        return false;
    bins->reach_us = Max(bins->reach_us, (int64)reach_us);
    return true;
}

bool bins_add(struct bins *bins, List *buckets, PlanState *scan)
{
    ListCell *cell;

    foreach (cell, buckets) {
        struct bucket *bucket = lfirst(cell);
        int64 width_us = bucket_width_us(bucket, scan);

        if (width_us == 0 || !add_zones(bins, bucket, scan) || !add_steps(bins, bucket, scan))
            return false;
        bins->width_us = nanos_gcd(bins->width_us, width_us);
    }
    return true;
}

int64 bins_width_us(const struct bins *bins, struct range range)
{
    int64 width_us = bins->width_us;
    ListCell *cell;

    foreach (cell, bins->zones) {
        struct zone_survey survey =
            zone_survey_around(lfirst(cell), range, bins->reach_us / USECS_PER_SEC);

        width_us = nanos_gcd(width_us, survey.divisor * USECS_PER_SEC);
    }
    return width_us;
}
