#include "client/postgresql/bins.h"

#include <nodes/nodeFuncs.h>
#include <optimizer/optimizer.h>
#include <utils/builtins.h>
#include <utils/fmgroids.h>
#include <utils/lsyscache.h>
#include <utils/numeric.h>
#include <utils/timestamp.h>

#include "client/postgresql/zone.h"

/* Wider bins would gain nothing, and InfluxQL's durations end at 292 years. */
#define WIDTH_US_MAX (3660 * USECS_PER_DAY)

enum bucket_kind {
    BUCKET_DATE,   /* time::date */
    BUCKET_UNIT,   /* date_trunc(size, time), extract(size FROM time) */
    BUCKET_STRIDE, /* date_bin(size, time, origin) */
    BUCKET_EPOCH,  /* floor(extract(epoch FROM time) / size), which Grafana writes */
};

struct bucket {
    enum bucket_kind kind;
    bool is_local; /* Its boundaries are on the clock of `zone`. */
    struct operand size, origin, zone;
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

/* ---- Parsing ---- */

/* Unlike the operand of a condition, an argument cannot come from another table: a bucket may be
 * evaluated above the join. */
static bool parse_argument(const struct scope *scope, const FuncExpr *call, int at,
                           struct operand *ret_operand)
{
    Node *node = list_nth(call->args, at);

    return !contain_var_clause(node) && scope_operand(scope, node, ret_operand);
}

static bool is_constant(const void *node, const char *word)
{
    const Const *constant = node;

    return IsA(node, Const) && !constant->constisnull &&
           pg_strcasecmp(TextDatumGetCString(constant->constvalue), word) == 0;
}

static bool parse_epoch(const struct scope *scope, const FuncExpr *call, struct bucket *bucket)
{
    const OpExpr *division = linitial(call->args);
    const FuncExpr *extract;

    if (!IsA(division, OpExpr) || get_opcode(division->opno) != F_NUMERIC_DIV)
        return false;
    extract = linitial(division->args);
    return IsA(extract, FuncExpr) && extract->funcid == F_EXTRACT_TEXT_TIMESTAMPTZ &&
           is_constant(linitial(extract->args), "epoch") &&
           zone_is_time(scope, lsecond(extract->args)) &&
           !contain_var_clause(lsecond(division->args)) &&
           scope_operand(scope, lsecond(division->args), &bucket->size);
}

static bool parse_unit(const struct scope *scope, const FuncExpr *call, struct bucket *bucket)
{
    const Const *unit = linitial(call->args);
    const Node *time = lsecond(call->args);

    if (IsA(unit, Const) && (unit->constisnull || unit_width_us(unit->constvalue) == 0))
        return false;
    return parse_argument(scope, call, 0, &bucket->size) &&
           (zone_is_time(scope, time) || zone_parse_local(scope, time, &bucket->zone)) &&
           (list_length(call->args) == 2 || parse_argument(scope, call, 2, &bucket->zone));
}

static bool parse_stride(const struct scope *scope, const FuncExpr *call, struct bucket *bucket)
{
    const Node *time = lsecond(call->args);

    bucket->is_local = zone_parse_local(scope, time, &bucket->zone);
    return (bucket->is_local || zone_is_time(scope, time)) &&
           parse_argument(scope, call, 0, &bucket->size) &&
           parse_argument(scope, call, 2, &bucket->origin);
}

static bool parse_bucket(const struct scope *scope, const FuncExpr *call, struct bucket *bucket)
{
    switch (call->funcid) {
    case F_DATE_TRUNC_TEXT_TIMESTAMPTZ:
    case F_DATE_TRUNC_TEXT_TIMESTAMPTZ_TEXT:
    case F_DATE_TRUNC_TEXT_TIMESTAMP:
    case F_EXTRACT_TEXT_TIMESTAMPTZ:
    case F_EXTRACT_TEXT_TIMESTAMP:
    case F_DATE_PART_TEXT_TIMESTAMPTZ:
    case F_DATE_PART_TEXT_TIMESTAMP:
        *bucket = (struct bucket){.kind = BUCKET_UNIT, .is_local = true};
        return parse_unit(scope, call, bucket);
    case F_DATE_BIN_INTERVAL_TIMESTAMPTZ_TIMESTAMPTZ:
    case F_DATE_BIN_INTERVAL_TIMESTAMP_TIMESTAMP:
        *bucket = (struct bucket){.kind = BUCKET_STRIDE};
        return parse_stride(scope, call, bucket);
    case F_FLOOR_NUMERIC:
        *bucket = (struct bucket){.kind = BUCKET_EPOCH};
        return parse_epoch(scope, call, bucket);
    default:
        *bucket = (struct bucket){.kind = BUCKET_DATE, .is_local = true};
        return zone_parse_date(scope, call, &bucket->zone);
    }
}

List *bins_parse(const struct scope *scope, List *calls)
{
    List *buckets = NIL;
    ListCell *cell;

    foreach (cell, calls) {
        struct bucket *bucket = palloc(sizeof *bucket);

        if (!parse_bucket(scope, lfirst_node(FuncExpr, cell), bucket))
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
    if (!IsA(node, FuncExpr) || !parse_bucket(proof->scope, (FuncExpr *)node, &bucket))
        return expression_tree_walker(node, varies, proof);
    *proof->calls = list_append_unique(*proof->calls, node);
    return false;
}

bool bins_prove(const struct scope *scope, const void *node, List **calls)
{
    struct proof proof = {scope, calls};

    return scope_is_repeatable(node) && !varies((Node *)node, &proof);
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
    if (bucket->kind == BUCKET_EPOCH)
        return epoch_width_us(size);
    if (!scope_evaluate(&bucket->origin, scan, &origin))
        return 0;
    return stride_width_us(DatumGetIntervalP(size), DatumGetTimestamp(origin));
}

bool bins_add(struct bins *bins, List *buckets, PlanState *scan)
{
    ListCell *cell;

    foreach (cell, buckets) {
        struct bucket *bucket = lfirst(cell);
        int64 width_us = bucket_width_us(bucket, scan);
        pg_tz *zone = bucket->is_local ? zone_evaluate(&bucket->zone, scan) : NULL;

        if (width_us == 0 || (bucket->is_local && zone == NULL))
            return false;
        bins->width_us = nanos_gcd(bins->width_us, width_us);
        if (zone != NULL)
            bins->zones = list_append_unique_ptr(bins->zones, zone);
    }
    return true;
}

int64 bins_width_us(const struct bins *bins, struct range range)
{
    int64 width_us = bins->width_us;
    ListCell *cell;

    foreach (cell, bins->zones)
        width_us = nanos_gcd(width_us, zone_survey(lfirst(cell), range).divisor * USECS_PER_SEC);
    return width_us;
}
