#include "client/postgresql/top.h"

#include <math.h>

#include <catalog/pg_type.h>
#include <nodes/makefuncs.h>
#include <nodes/nodeFuncs.h>
#include <optimizer/optimizer.h>
#include <utils/hsearch.h>

#include "client/postgresql/plan.h"
#include "client/postgresql/ranges.h"

#define WINDOW_US_MAX (3660 * USECS_PER_DAY)
#define ROUNDING_US   1000 /* Far more than a double loses of a time. */

enum {
    KEYS_MAX = 100000,
    SAVING_MIN = 2, /* The rows must span this many times the windows that are needed. */
};

struct top {
    PlanState *scan;
    struct trend *trend;
    struct operand key, count, offset;
    int order; /* 1 if the smallest keys are wanted, and -1 for the greatest. */

    /* These describe the current run. */
    enum { WANTS_ALL, WANTS_TOP, WANTS_REST } wants;
    double threshold;
    HTAB *keys;       /* The measures of the first keys that were accepted. */
    int missing_keys; /* That many more are needed. */
};

/* ---- Planning ---- */

static Node *make_number(int64 number)
{
    return (Node *)makeConst(INT8OID, -1, InvalidOid, sizeof number, Int64GetDatum(number), false,
                             FLOAT8PASSBYVAL);
}

/* Each key must give at least one row of the result, whatever the rows with other keys are. */
List *top_plan(const PlannerInfo *root, const RelOptInfo *rel)
{
    const Query *query = root->parse;
    struct scope scope = plan_scope(rel);
    List *expressions;
    Node *key;
    int order;

    if (query->limitCount == NULL || query->sortClause == NIL ||
        !bms_equal(root->all_baserels, rel->relids) || query->groupingSets != NIL ||
        root->hasHavingQual || query->hasWindowFuncs || query->hasTargetSRFs)
        return NIL;
    key = get_sortgroupclause_expr(linitial(query->sortClause), query->targetList);
    order = plan_direction(linitial(query->sortClause), key);
    expressions = list_make4(key, make_number(order), query->limitCount,
                             query->limitOffset != NULL ? query->limitOffset : make_number(0));
    if (order == 0 || !scope_is_repeatable(expressions) || trend_parse(&scope, key) == NULL)
        return NIL;
    return copyObjectImpl(expressions);
}

struct top *top_parse(const struct scope *scope, List *expressions, PlanState *scan)
{
    struct top *top;

    if (expressions == NIL)
        return NULL;
    top = palloc(sizeof *top);
    *top = (struct top){.scan = scan,
                        .trend = trend_parse(scope, linitial(expressions)),
                        .key = {.expr = linitial(expressions)},
                        .order = (int)DatumGetInt64(lsecond_node(Const, expressions)->constvalue),
                        .count = {.expr = lthird(expressions)},
                        .offset = {.expr = lfourth(expressions)}};
    if (top->trend == NULL)
        elog(ERROR, "the plan has a sort key that does not follow the time");
    return top;
}

/* ---- Searching ---- */

struct search {
    const struct where *where;
    struct rows *rows;
    int direction; /* That of time, in which the wanted keys come first. */
    int64 window_us;
};

/* Read up to `limit` rows, or windows with rows. Returns their number, and the time of the last. */
static int read_times(const struct search *search, struct range range, int direction,
                      int64 window_us, int limit, TimestampTz *ret_time)
{
    struct output time = {.kind = PARTIAL_NONE, .column = &table_time};
    struct request request = {.outputs = list_make1(&time),
                              .where = search->where,
                              .range = range,
                              .is_aggregated = window_us != 0,
                              .bin_us = window_us,
                              .direction = direction,
                              .limit = limit};
    int count = 0;
    Datum value;
    bool is_null;

    if (range.from_ns >= range.to_ns)
        return 0;
    rows_start(search->rows, statement_write(search->where->source, &request));
    for (; rows_next(search->rows, &value, &is_null); count++)
        *ret_time = DatumGetTimestampTz(value);
    return count;
}

static TimestampTz start_of_window(const struct search *search, TimestampTz time)
{
    int64 into_us = (time + NANOS_EPOCH_US) % search->window_us;

    return time - (into_us < 0 ? into_us + search->window_us : into_us);
}

/* Remove from a range what comes before a time in the direction of the search, and return it. */
static struct range take_until(const struct search *search, struct range *rest, TimestampTz time)
{
    int64 cut_ns = Max(rest->from_ns, Min(nanos_from_timestamp(time, 0), rest->to_ns));
    struct range taken = *rest;

    if (search->direction > 0)
        taken.to_ns = rest->from_ns = cut_ns;
    else
        taken.from_ns = rest->to_ns = cut_ns;
    return taken;
}

/* Find the far edge of window number `wanted` among those that have rows. Slices double in length,
 * and each starts at a row, so a gap costs nothing. */
static bool find_edge(const struct search *search, TimestampTz row, int wanted,
                      TimestampTz *ret_edge)
{
    int64 ahead_us = search->direction > 0 ? search->window_us : 0;
    struct range rest = search->where->range;
    TimestampTz last = row;

    for (int64 length_us = wanted * search->window_us;; length_us *= 2) {
        struct range slice =
            take_until(search, &rest, start_of_window(search, row) + search->direction * length_us);

        wanted -= read_times(search, slice, search->direction, search->window_us, wanted, &last);
        if (wanted <= 0) {
            *ret_edge = start_of_window(search, last) + ahead_us;
            return true;
        }
        if (read_times(search, rest, search->direction, 0, 1, &row) == 0)
            return false;
    }
}

/* Returns the number of keys that LIMIT and OFFSET can need, or 0 if it is unknown or large. */
static int count_keys(struct top *top)
{
    Datum count, offset = Int64GetDatum(0);

    if (!scope_evaluate(&top->count, top->scan, &count))
        return 0;
    (void)scope_evaluate(&top->offset, top->scan, &offset);
    if ((uint64)DatumGetInt64(count) > KEYS_MAX || (uint64)DatumGetInt64(offset) > KEYS_MAX)
        return 0;
    return (int)(DatumGetInt64(count) + DatumGetInt64(offset));
}

/* Returns the width of windows for the rows in a range, or 0 if it has too few to save much. */
static int64 choose_window_us(struct top *top, struct range range, int wanted, struct band *band)
{
    double span_us = ((double)range.to_ns - (double)range.from_ns) / 1000, width_us;

    if (!trend_band(top->trend, top->scan, range, band))
        return 0;
    width_us = (band->high - band->low) / fabs(band->slope) + 2 * ROUNDING_US;
    if (width_us > WINDOW_US_MAX || width_us * wanted * (double)SAVING_MIN > span_us)
        return 0;
    return (int64)ceil(width_us / USECS_PER_SEC) * USECS_PER_SEC;
}

void top_narrow(struct top *top, struct where *where, bool is_exact, struct rows *rows)
{
    struct search search = {.where = where, .rows = rows};
    int key_count = count_keys(top), wanted = 2 * key_count - 1;
    HASHCTL set = {
        .keysize = sizeof(double), .entrysize = sizeof(double), .hcxt = CurrentMemoryContext};
    TimestampTz first = 0, last = 0, edge;
    struct range rest = where->range;
    struct band band;

    if (top->wants == WANTS_REST || !is_exact || wanted < 1 || list_length(where->ranges) != 1 ||
        choose_window_us(top, where->range, wanted, &band) == 0 ||
        read_times(&search, where->range, 1, 0, 1, &first) == 0 ||
        read_times(&search, where->range, -1, 0, 1, &last) == 0)
        return;
    /* The band holds only for these times, so a row that arrives beyond them must not be read. */
    rest.from_ns = Max(rest.from_ns, nanos_from_timestamp(first, 0));
    rest.to_ns = Min(rest.to_ns, nanos_from_timestamp(last, 1));
    search.window_us = choose_window_us(top, rest, wanted, &band);
    if (search.window_us == 0)
        return;
    where_restrict(where, ranges_of(rest));
    search.direction = band.slope > 0 ? top->order : -top->order;
    if (!find_edge(&search, search.direction > 0 ? first : last, wanted, &edge))
        return;
    top->wants = WANTS_TOP;
    top->keys =
        hash_create("Millrace keys", key_count, &set, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
    top->missing_keys = key_count;
    top->threshold = band.slope * (double)(edge + search.direction * ROUNDING_US) +
                     (top->order > 0 ? band.high : band.low);
    where_restrict(
        where, ranges_of(take_until(&search, &rest, edge + search.direction * search.window_us)));
}

/* ---- Reading ---- */

bool top_accepts(struct top *top)
{
    double measure;
    bool is_known;
    Datum key;

    if (top->wants == WANTS_ALL || !scope_evaluate(&top->key, top->scan, &key))
        return true;
    /* The addition turns -0 into 0, so equal keys have equal bytes. */
    measure = trend_measure(key, exprType((Node *)top->key.expr)) + 0.0;
    if (top->order * (top->threshold - measure) < 0)
        return top->wants == WANTS_REST;
    if (top->wants == WANTS_TOP && top->missing_keys > 0) {
        (void)hash_search(top->keys, &measure, HASH_ENTER, &is_known);
        top->missing_keys -= !is_known;
    }
    return top->wants == WANTS_TOP;
}

bool top_turn_to_rest(struct top *top)
{
    if (top->wants != WANTS_TOP || top->missing_keys == 0)
        return false;
    top->wants = WANTS_REST;
    return true;
}

void top_reset(struct top *top)
{
    top->wants = WANTS_ALL;
}
