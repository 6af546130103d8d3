#include "client/postgresql/formula.h"

#include <float.h>
#include <math.h>

#include <catalog/pg_type.h>
#include <common/shortest_dec.h>
#include <nodes/nodeFuncs.h>
#include <utils/builtins.h>
#include <utils/fmgroids.h>

#include "client/postgresql/bounds.h"
#include "client/postgresql/strings.h"

enum { FORMULA_SIZE_MAX = 40 }; /* It stays below InfluxQL's limit on nesting. */

/* The magnitudes of the floats that formulas are computed for. No instrument exceeds them. */
#define FLOAT_LEAST 1e-50
#define FLOAT_MOST  1e50
/* Half of the range of int8, which leaves a margin for the rounding of the bounds. */
#define INTEGER_MOST 0x1p62

enum effect { EFFECT_NONE, EFFECT_ADD, EFFECT_MULTIPLY, EFFECT_DIVIDE }; /* On the magnitude. */

struct formula_operation {
    Oid function;
    enum effect effect;
    const char *before, *after; /* The InfluxQL around the left operand. */
};

static const struct formula_operation OPERATIONS[] = {
    {F_FLOAT8PL, EFFECT_ADD, "(", " + "},        {F_FLOAT8MI, EFFECT_ADD, "(", " - "},
    {F_FLOAT8MUL, EFFECT_MULTIPLY, "(", " * "},  {F_FLOAT8DIV, EFFECT_DIVIDE, "(", " / "},
    {F_FLOAT8UM, EFFECT_NONE, "(", " * -1.0"},   {F_ABS_FLOAT8, EFFECT_NONE, "abs(", ""},
    {F_FLOAT8_INT8, EFFECT_NONE, "(", " * 1.0"}, {F_INT8PL, EFFECT_ADD, "(", " + "},
    {F_INT84PL, EFFECT_ADD, "(", " + "},         {F_INT48PL, EFFECT_ADD, "(", " + "},
    {F_INT8MI, EFFECT_ADD, "(", " - "},          {F_INT84MI, EFFECT_ADD, "(", " - "},
    {F_INT48MI, EFFECT_ADD, "(", " - "},         {F_INT8MUL, EFFECT_MULTIPLY, "(", " * "},
    {F_INT84MUL, EFFECT_MULTIPLY, "(", " * "},   {F_INT48MUL, EFFECT_MULTIPLY, "(", " * "},
    {F_INT8UM, EFFECT_NONE, "(", " * -1"},       {F_ABS_INT8, EFFECT_NONE, "abs(", ""},
};

/* A value is 0, or its magnitude is within these bounds. */
struct magnitudes {
    double least, most;
};

/* The bounds that guards put on fields. The first that suffice are used, because they are the
 * cheapest to test and admit the most rows. */
static const struct limits {
    struct magnitudes floats, integers;
} LIMITS[] = {
    {{DBL_TRUE_MIN, FLOAT_MOST}, {1, 0x1p48}},
    {{FLOAT_LEAST, FLOAT_MOST}, {1, 0x1p48}},
    {{FLOAT_LEAST, FLOAT_MOST}, {1, 0x1p30}},
};

/* ---- Parsing ---- */

static struct formula *parse_operand(const struct scope *scope, Expr *expr)
{
    struct formula *leaf = palloc0(sizeof *leaf);

    leaf->type = exprType((Node *)expr);
    leaf->size = 1;
    leaf->column = scope_column(scope, expr);
    if (leaf->column != NULL) {
        leaf->fields = bms_make_singleton(leaf->column->number);
        return leaf->column->kind == COLUMN_FIELD ? leaf : NULL;
    }
    if (!scope_is_literal(expr))
        return formula_parse(scope, expr);
    return scope_operand(scope, expr, &leaf->constant) ? leaf : NULL;
}

struct formula *formula_parse(const struct scope *scope, Expr *expr)
{
    struct formula formula = {.type = exprType((Node *)expr)};
    List *args;
    Oid function = scope_call(expr, &args);

    check_stack_depth();
    for (size_t i = 0; i < lengthof(OPERATIONS); i++) {
        if (OPERATIONS[i].function == function)
            formula.operation = &OPERATIONS[i];
    }
    if (formula.operation == NULL || (formula.left = parse_operand(scope, linitial(args))) == NULL)
        return NULL;
    if (list_length(args) > 1 && (formula.right = parse_operand(scope, lsecond(args))) == NULL)
        return NULL;
    formula.fields = bms_union(formula.left->fields, formula.right ? formula.right->fields : NULL);
    formula.size = 1 + formula.left->size + (formula.right != NULL ? formula.right->size : 1);
    if (bms_is_empty(formula.fields) || formula.size > FORMULA_SIZE_MAX)
        return NULL;
    return memcpy(palloc(sizeof formula), &formula, sizeof formula);
}

/* ---- Writing ---- */

struct writer {
    struct source *source;
    PlanState *scan;
    const struct limits *limits;
    List *guards;
};

/* InfluxQL's numbers have no exponent, and one without a point is an integer. */
static char *write_float(double value)
{
    Datum number =
        DirectFunctionCall3(numeric_in, CStringGetDatum(double_to_shortest_decimal(value)),
                            ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));
    char *digits = DatumGetCString(DirectFunctionCall1(numeric_out, number));

    return strchr(digits, '.') != NULL ? digits : psprintf("%s.0", digits);
}

static bool write_constant(struct writer *writer, struct formula *leaf, struct magnitudes *bounds)
{
    Datum value;
    double number;

    if (!scope_evaluate(&leaf->constant, writer->scan, &value))
        return false;
    if (leaf->type != FLOAT8OID) {
        number = fabs((double)bounds_integer(value, leaf->type));
        *bounds = (struct magnitudes){1, number};
        leaf->text = psprintf(INT64_FORMAT, bounds_integer(value, leaf->type));
        return number <= INTEGER_MOST;
    }
    number = DatumGetFloat8(value);
    if (number == 0 ? signbit(number) != 0
                    : !(fabs(number) >= FLOAT_LEAST && fabs(number) <= FLOAT_MOST))
        return false;
    *bounds = (struct magnitudes){number == 0 ? 1 : fabs(number), fabs(number)};
    leaf->text = write_float(number);
    return true;
}

static void write_field(struct writer *writer, struct formula *leaf, struct magnitudes *bounds)
{
    bool is_float = leaf->type == FLOAT8OID;
    const char *name = source_reference(writer->source, leaf->column), *most, *least;

    leaf->text = name;
    *bounds = is_float ? writer->limits->floats : writer->limits->integers;
    most = is_float ? write_float(bounds->most) : psprintf("%.0f", bounds->most);
    writer->guards =
        lappend(writer->guards, psprintf("%s >= -%s AND %s <= %s", name, most, name, most));
    if (!is_float || bounds->least == DBL_TRUE_MIN)
        return;
    least = write_float(bounds->least);
    writer->guards = lappend(writer->guards, psprintf("(%s >= %s OR %s <= -%s OR %s = 0)", name,
                                                      least, name, least, name));
}

/* Rounding is monotonic, so a result is within the rounded results of the bounds. A sum is a
 * multiple of the last digit of its lesser operand. */
static struct magnitudes combine(enum effect effect, struct magnitudes a, struct magnitudes b)
{
    switch (effect) {
    case EFFECT_ADD:
        return (struct magnitudes){Max(ldexp(Min(a.least, b.least), -DBL_MANT_DIG), DBL_TRUE_MIN),
                                   a.most + b.most};
    case EFFECT_MULTIPLY:
        return (struct magnitudes){a.least * b.least, a.most * b.most};
    case EFFECT_DIVIDE:
        return (struct magnitudes){b.most > 0 ? a.least / b.most : 0, a.most / b.least};
    default:
        return a;
    }
}

static bool write_node(struct writer *writer, struct formula *node, struct magnitudes *bounds)
{
    const struct formula_operation *operation = node->operation;
    struct magnitudes left = {0}, right = {0};

    if (node->column != NULL) {
        write_field(writer, node, bounds);
        return true;
    }
    if (operation == NULL)
        return write_constant(writer, node, bounds);
    if (!write_node(writer, node->left, &left) ||
        (node->right != NULL && !write_node(writer, node->right, &right)))
        return false;
    if (operation->effect == EFFECT_DIVIDE && !bms_is_empty(node->right->fields))
        writer->guards = lappend(writer->guards, psprintf("%s != 0", node->right->text));
    node->text = psprintf("%s%s%s%s)", operation->before, node->left->text, operation->after,
                          node->right != NULL ? node->right->text : "");
    *bounds = combine(operation->effect, left, right);
    return bounds->least > 0 && bounds->most <= (node->type == FLOAT8OID ? DBL_MAX : INTEGER_MOST);
}

bool formula_write(struct formula *formula, struct source *source, PlanState *scan, List **guards)
{
    for (size_t i = 0; i < lengthof(LIMITS); i++) {
        struct writer writer = {source, scan, &LIMITS[i], NIL};
        struct magnitudes bounds;
        ListCell *cell;

        if (!write_node(&writer, formula, &bounds))
            continue;
        foreach (cell, writer.guards)
            (void)strings_add_unique(guards, lfirst(cell));
        return true;
    }
    return false;
}
