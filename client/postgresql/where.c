#include "client/postgresql/where.h"

#include <math.h>

#include <catalog/pg_type.h>
#include <common/shortest_dec.h>
#include <utils/array.h>
#include <utils/builtins.h>
#include <utils/json.h>
#include <utils/numeric.h>

#include "client/postgresql/bounds.h"
#include "client/postgresql/strings.h"

/* These stay below the limits of an InfluxQL statement. */
enum {
    COMPARISONS_MAX = 1000,
    FIELD_COMPARISONS_MAX = 250,
    PATTERNS_MAX = 32,
    PARAMS_SIZE_MAX = 60 * 1024,
    CHAIN_MAX = 50, /* A longer list of a tag's values is sent as a pattern. */
    RANGES_MAX = 256,
};

/* These limits apply to all statements of a request together. */
enum { REQUEST_PATTERNS_MAX = 512, REQUEST_PARAMS_SIZE_MAX = 256 * 1024 };

/* A term is InfluxQL, or one of these two, which are compared by address. */
static const char ALWAYS[] = "true", NEVER[] = "false";

static const char *leave_out(struct where *where)
{
    where->is_exact = false;
    return ALWAYS;
}

static const char *join_terms(List *terms, bool is_or)
{
    const char *neutral = is_or ? NEVER : ALWAYS, *decisive = is_or ? ALWAYS : NEVER;
    List *kept = NIL;
    ListCell *cell;

    foreach (cell, terms) {
        if (lfirst(cell) == decisive)
            return decisive;
        if (lfirst(cell) != neutral)
            kept = lappend(kept, lfirst(cell));
    }
    if (list_length(kept) < 2)
        return kept == NIL ? neutral : linitial(kept);
    return psprintf("(%s)", strings_join(kept, is_or ? " OR " : " AND "));
}

static const char *join_two(const char *left, const char *right, bool is_or)
{
    return join_terms(list_make2((char *)left, (char *)right), is_or);
}

/* `value` is InfluxQL, or NULL if there is none for it. */
static const char *compare(struct where *where, const struct column *column, const char *operator_,
                           const char *value)
{
    const char *name = source_reference(where->source, column);

    if (value == NULL || ++where->comparisons > COMPARISONS_MAX ||
        (column->kind == COLUMN_FIELD && ++where->field_comparisons > FIELD_COMPARISONS_MAX))
        return leave_out(where);
    return psprintf("%s %s %s", name, operator_, value);
}

/* A missing tag is '' in InfluxQL. A missing field, or NaN, is not equal to itself. */
static const char *is_present(struct where *where, const struct column *column)
{
    if (column->kind == COLUMN_TIME)
        return ALWAYS;
    if (column->kind == COLUMN_TAG)
        return compare(where, column, "!=", "''");
    return compare(where, column, "=", source_reference(where->source, column));
}

/* ---- Values ---- */

/* The functions of this part return InfluxQL, or NULL if it cannot express the value. */

static const char *add_param(struct where *where, const char *json)
{
    int number = list_length(where->params) + 1;
    char *member = psprintf("\"p%d\":%s", number, json);

    if (where->params_size + strlen(member) + 1 > PARAMS_SIZE_MAX)
        return NULL;
    where->params_size += strlen(member) + 1;
    where->params = lappend(where->params, member);
    return psprintf("$p%d", number);
}

static char *json_string(const char *string)
{
    StringInfoData out;

    initStringInfo(&out);
    escape_json(&out, string);
    return out.data;
}

static const char *text_value(struct where *where, const char *string)
{
    if (strlen(string) > PARAMS_SIZE_MAX || !strings_has_known_spellings(string))
        return NULL;
    return add_param(where, json_string(string));
}

static const char *latin1_value(struct where *where, const char *latin1)
{
    const char *literal = strings_quote_text(latin1);

    if (where->params_size + strlen(literal) > PARAMS_SIZE_MAX)
        return NULL;
    where->params_size += strlen(literal);
    return literal;
}

/* InfluxQL's own numbers have no exponent. A JSON number without a point would be an integer. */
static const char *float_value(struct where *where, double value)
{
    const char *digits = double_to_shortest_decimal(value);

    if (!isfinite(value))
        return NULL;
    return add_param(where, strpbrk(digits, ".e") != NULL ? digits : psprintf("%s.0", digits));
}

static const char *unsigned_value(Numeric value)
{
    const char *digits = numeric_normalize(value);

    if (digits[strspn(digits, "0123456789")] != '\0')
        return NULL;
    errno = 0;
    (void)strtou64(digits, NULL, 10);
    return errno == 0 ? digits : NULL;
}

static const char *any_value(struct where *where, const struct filter *filter, Datum value)
{
    switch (filter->value_type) {
    case FLOAT8OID:
        return float_value(where, DatumGetFloat8(value));
    case FLOAT4OID:
        return float_value(where, DatumGetFloat4(value));
    case NUMERICOID:
        return unsigned_value(DatumGetNumeric(value));
    case BOOLOID:
        return DatumGetBool(value) ? "true" : "false";
    default:
        return psprintf(INT64_FORMAT, bounds_integer(value, filter->value_type));
    }
}

/* ---- Comparisons ---- */

/* Compare with the spellings of a text that have Latin-1. Without one, the term changes nothing. */
static const char *compare_latin1(struct where *where, const struct filter *filter,
                                  const char *string)
{
    List *spellings = strings_other_spellings(string), *terms = NIL;
    bool is_equal = filter->test != TEST_NE;
    ListCell *cell;

    foreach (cell, spellings)
        terms = lappend(terms, (char *)compare(where, filter->column, is_equal ? "=" : "!=",
                                               latin1_value(where, lfirst(cell))));
    return join_terms(terms, is_equal);
}

/* For a tag, "not equal" also holds where it is missing. The caller excludes those rows. */
static const char *compare_text(struct where *where, const struct filter *filter,
                                const char *string)
{
    bool is_equal = filter->test != TEST_NE;
    const char *term;

    if (filter->column->kind == COLUMN_TAG && string[0] == '\0')
        return is_equal ? NEVER : ALWAYS;
    term = compare(where, filter->column, is_equal ? "=" : "!=", text_value(where, string));
    return join_two(term, compare_latin1(where, filter, string), is_equal);
}

static const char *compare_value(struct where *where, const struct filter *filter, Datum value)
{
    static const char *const operators[] = {[TEST_LT] = "<",  [TEST_LE] = "<=", [TEST_EQ] = "=",
                                            [TEST_GE] = ">=", [TEST_GT] = ">",  [TEST_NE] = "!="};

    if (filter->value_type == TEXTOID)
        return compare_text(where, filter, TextDatumGetCString(value));
    return compare(where, filter->column, operators[filter->test], any_value(where, filter, value));
}

/* "Not equal" must not hold for a missing tag, nor for NaN, which is read as null. */
static const char *exclude_nulls(struct where *where, const struct filter *filter, const char *term)
{
    const struct column *column = filter->column;

    if (filter->test != TEST_NE || (column->kind != COLUMN_TAG && column->type != FLOAT8OID))
        return term;
    return join_two(is_present(where, column), term, false);
}

/* Millrace looks up an anchored list of literals in a set. */
static const char *match_strings(struct where *where, const struct filter *filter, List *strings)
{
    bool is_equal = filter->test != TEST_NE;
    StringInfoData pattern;
    ListCell *cell;

    initStringInfo(&pattern);
    foreach (cell, strings) {
        const char *string = lfirst(cell);

        if ((size_t)pattern.len + strlen(string) > PARAMS_SIZE_MAX ||
            !strings_has_known_spellings(string))
            return leave_out(where);
        if (string[0] != '\0' && pattern.len > 0)
            appendStringInfoChar(&pattern, '|');
        for (; *string != '\0'; string++)
            appendStringInfo(&pattern, "%s%c", strchr("\\.[](){}*+?^$|", *string) ? "\\" : "",
                             *string);
    }
    if (pattern.len == 0)
        return is_equal ? NEVER : ALWAYS;
    if (++where->patterns > PATTERNS_MAX)
        return leave_out(where);
    return compare(where, filter->column, is_equal ? "=~" : "!~",
                   add_param(where, psprintf("{\"regex\":%s}",
                                             json_string(psprintf("^(%s)$", pattern.data)))));
}

/* Compare a tag with a list. Unless the filter's test is "not equal", any of them may match. */
static const char *compare_strings(struct where *where, const struct filter *filter, List *strings)
{
    bool is_long = list_length(strings) > CHAIN_MAX;
    List *terms = is_long ? list_make1((char *)match_strings(where, filter, strings)) : NIL;
    ListCell *cell;

    if (is_long && linitial(terms) == ALWAYS)
        return ALWAYS;
    foreach (cell, strings)
        terms = lappend(terms, (char *)(is_long ? compare_latin1(where, filter, lfirst(cell))
                                                : compare_text(where, filter, lfirst(cell))));
    return join_terms(terms, filter->test != TEST_NE);
}

static const char *compare_list(struct where *where, const struct filter *filter, Datum array)
{
    ArrayIterator items = array_create_iterator(DatumGetArrayTypeP(array), 0, NULL);
    bool is_tag = filter->column->kind == COLUMN_TAG;
    List *values = NIL, *terms = NIL;
    ListCell *cell;
    Datum item;
    bool is_null;

    while (array_iterate(items, &item, &is_null)) {
        if (is_null && filter->kind == FILTER_NONE)
            return NEVER;
        if (!is_null)
            values = lappend(values, is_tag ? TextDatumGetCString(item)
                                            : memcpy(palloc(sizeof item), &item, sizeof item));
    }
    if (values == NIL) /* <> ALL of an empty array is true even for null. */
        return filter->kind == FILTER_ANY ? NEVER : ALWAYS;
    if (is_tag)
        return exclude_nulls(where, filter, compare_strings(where, filter, values));
    if (list_length(values) > FIELD_COMPARISONS_MAX)
        return leave_out(where);
    foreach (cell, values)
        terms = lappend(terms, (char *)compare_value(where, filter, *(Datum *)lfirst(cell)));
    return exclude_nulls(where, filter, join_terms(terms, filter->kind == FILTER_ANY));
}

static const char *test_tag(struct where *where, const struct filter *filter)
{
    struct tag_test *test = filter->tag_test;
    const char *term;

    if (!tag_test_run(test, where->source, where->scan))
        return leave_out(where);
    term = compare_strings(where, filter, test->passing);
    return test->passes_null ? join_two(term, compare(where, test->tag, "=", "''"), true) : term;
}

/* ---- Filters ---- */

/* A condition on the time counts as true. */
static const char *write_term(struct where *where, struct filter *filter)
{
    List *terms = NIL;
    ListCell *cell;
    Datum value;

    switch (filter->kind) {
    case FILTER_AND:
    case FILTER_OR:
        foreach (cell, filter->operands)
            terms = lappend(terms, (char *)write_term(where, lfirst(cell)));
        return join_terms(terms, filter->kind == FILTER_OR);
    case FILTER_TIME:
    case FILTER_ANY_TIME:
        return ALWAYS;
    case FILTER_UNKNOWN:
        return leave_out(where);
    case FILTER_TAG:
        return test_tag(where, filter);
    case FILTER_NULL:
        return compare(where, filter->column, "=", "''");
    case FILTER_PRESENT:
        return is_present(where, filter->column);
    case FILTER_TRUE:
    case FILTER_FALSE:
        return compare(where, filter->column, "=", filter->kind == FILTER_TRUE ? "true" : "false");
    default:
        if (!scope_evaluate(&filter->value, where->scan, &value))
            return NEVER;
        if (filter->kind != FILTER_COMPARE)
            return compare_list(where, filter, value);
        return exclude_nulls(where, filter, compare_value(where, filter, value));
    }
}

void where_init(struct where *where, struct source *source, PlanState *scan)
{
    *where = (struct where){.ranges = ranges_of(NANOS_ALL_TIME),
                            .range = NANOS_ALL_TIME,
                            .source = source,
                            .scan = scan};
}

void where_restrict(struct where *where, const List *ranges)
{
    where->ranges = ranges_intersect(where->ranges, ranges);
    where->range = ranges_hull(where->ranges);
}

static void add_times(struct where *where, struct filter *filter)
{
    List *ranges =
        ranges_intersect(where->ranges, bounds_find(filter, where->scan, &where->is_exact));

    /* The gaps of earlier filters open again below, so those filters stay exact. */
    if (list_length(ranges) > RANGES_MAX) {
        ranges = ranges_coarsen(ranges, RANGES_MAX);
        where->is_exact = false;
    }
    where_restrict(where, ranges);
}

/* The times and the terms are independent, so they cannot say which term goes with which range. */
bool where_add(struct where *where, struct filter *filter)
{
    const char *term;

    where->is_exact = !(filter->has_time && filter->has_rest);
    if (filter->limits_time)
        add_times(where, filter);
    term = filter->limits_rest ? write_term(where, filter) : ALWAYS;
    if (term == NEVER) {
        where_restrict(where, NIL);
    } else if (term != ALWAYS) {
        where->terms = lappend(where->terms, (char *)term);
        if (filter->column != NULL && filter->column->kind == COLUMN_FIELD)
            where->present = bms_add_member(where->present, filter->column->number);
    }
    return where->is_exact;
}

bool where_fits(const struct where *where, int count)
{
    return where->patterns * count <= REQUEST_PATTERNS_MAX &&
           where->params_size * (size_t)count <= REQUEST_PARAMS_SIZE_MAX;
}
