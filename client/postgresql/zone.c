#include "client/postgresql/zone.h"

#include <catalog/pg_type.h>
#include <optimizer/optimizer.h>
#include <utils/builtins.h>
#include <utils/fmgroids.h>

bool zone_is_time(const struct scope *scope, const void *node)
{
    return scope_is(scope, node, COLUMN_TIME) && scope_column(scope, node)->type == TIMESTAMPTZOID;
}

static bool is_cast_of_time(const struct scope *scope, const FuncExpr *call, Oid function,
                            struct operand *ret_name)
{
    if (call->funcid != function || !zone_is_time(scope, linitial(call->args)))
        return false;
    *ret_name = (struct operand){0};
    return true;
}

bool zone_parse_local(const struct scope *scope, const void *node, struct operand *ret_name)
{
    const FuncExpr *call = node;

    if (!IsA(node, FuncExpr))
        return false;
    if (call->funcid == F_TIMEZONE_TEXT_TIMESTAMPTZ)
        return zone_is_time(scope, lsecond(call->args)) &&
               !contain_var_clause(linitial(call->args)) &&
               scope_operand(scope, linitial(call->args), ret_name);
    return is_cast_of_time(scope, call, F_TIMESTAMP_TIMESTAMPTZ, ret_name);
}

bool zone_parse_date(const struct scope *scope, const void *node, struct operand *ret_name)
{
    const FuncExpr *call = node;

    if (!IsA(node, FuncExpr))
        return false;
    if (call->funcid == F_DATE_TIMESTAMP)
        return zone_parse_local(scope, linitial(call->args), ret_name);
    return is_cast_of_time(scope, call, F_DATE_TIMESTAMPTZ, ret_name);
}

/* Like AT TIME ZONE, this prefers an abbreviation: "CET" has no daylight saving time. */
pg_tz *zone_find(const char *name)
{
    int offset = 0;
    int kind = compat_zone_abbreviation(
        downcase_truncate_identifier(name, (int)strlen(name), false), &offset);

    if (kind == TZ || kind == DTZ)
        return pg_tzset_offset(-offset);
    return kind == DYNTZ ? NULL : pg_tzset(name);
}

pg_tz *zone_evaluate(struct operand *name, PlanState *scan)
{
    char string[TZ_STRLEN_MAX + 1];
    Datum value;

    if (name->expr == NULL)
        return session_timezone;
    if (!scope_evaluate(name, scan, &value))
        return NULL;
    text_to_cstring_buffer(DatumGetTextPP(value), string, sizeof string);
    return zone_find(string);
}

struct zone_survey zone_survey(const pg_tz *zone, struct range range)
{
    return zone_survey_around(zone, range, 0);
}

struct zone_survey zone_survey_around(const pg_tz *zone, struct range range, int64 margin_s)
{
    struct zone_survey survey = {.offset_min = PG_INT64_MAX, .offset_max = PG_INT64_MIN};
    pg_time_t time = range.from_ns / NANOS_PER_SECOND - 1 - margin_s;
    pg_time_t end = range.to_ns / NANOS_PER_SECOND + margin_s;

    for (;;) {
        pg_time_t change;
        long before, after;
        int was_dst, is_dst;
        int found = pg_next_dst_boundary(&time, &before, &was_dst, &change, &after, &is_dst, zone);

        if (found < 0)
            elog(ERROR, "cannot find the transitions of time zone \"%s\"",
                 pg_get_timezone_name((pg_tz *)zone));
        survey.offset_min = Min(survey.offset_min, before);
        survey.offset_max = Max(survey.offset_max, before);
        survey.divisor = nanos_gcd(survey.divisor, before);
        if (found == 0 || change > end)
            return survey;
        /* A zone's table may also have entries that change nothing, such as one in 2038. */
        if (after != before)
            survey.divisor = nanos_gcd(survey.divisor, change);
        time = change;
    }
}
