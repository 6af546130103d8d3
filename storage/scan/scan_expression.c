#include "storage/scan/scan_expression.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "storage/aggregate/aggregate_order.h"
#include "storage/base/check.h"
#include "storage/block/block_arena.h"
#include "storage/catalog/pattern.h"

enum {
    /* The work between two checks of the clock, in steps times rows. */
    WORK_A_CHECK = 1 << 17,
    PATTERN_WORK = 1 << 13, /* A pattern counts as this much, since it may take a millisecond. */
    STEP_WORK = 8,          /* Even without rows, a step counts as this much. */
    VARIANTS_MAX = 32,
    VARIANT_STEPS_MAX = ROW_FILTER_STEPS_MAX, /* The steps of all remembered variants together. */
    MATCH_BITS = 6, /* The results of a pattern are remembered for 2^MATCH_BITS strings. */
};

/* Once compiled, every constant is a step of this kind. */
#define CONSTANT ROW_FILTER_TEXT

struct step {
    enum row_filter_op op;
    /* In a variant: the position of the AND or OR whose left operand ends here, or 0. */
    uint16_t parent;
    bool is_tag; /* The step is a constant that borrows from the key of a series. */
    union {
        struct scan_value value; /* The value of a constant. */
        uint32_t field;          /* Position in `fields`, or SCAN_EXPRESSION_TIME. */
        const char *tag;
        struct pattern *pattern;           /* Owned by the step of the whole program. */
        struct scan_comparison comparison; /* For a step with two operands. */
    };
};

struct program {
    struct step *steps;
    uint32_t count;
};

/* A value on the stack of scan_expression_bound(). */
struct estimate {
    enum { IS_UNKNOWN, IS_CONSTANT, IS_FIELD } kind;
    struct scan_value value;   /* For IS_CONSTANT. */
    struct scan_bounds bounds; /* For IS_FIELD. */
};

/* A position of the stack. */
struct level {
    struct scan_vector vector;
    struct scan_vector_buffer *buffer; /* No other level's vector borrows from it. */
    struct estimate estimate;
};

struct scan_expression {
    const struct scan_limits *limits;
    struct block_arena arena; /* The memory of steps, names and buffers. */
    struct program whole;
    struct program folded; /* The result of the latest fold(). */
    bool has_tags, has_columns, is_plain;
    uint32_t work; /* The work since the last check of the clock. */

    uint32_t id;             /* The selected series, or CATALOG_NONE. */
    struct program *current; /* Its variant: `folded`, or one of `variants`. */
    struct program variants[VARIANTS_MAX];
    uint32_t variant_count, variant_steps;
    uint8_t *variant_of;      /* Owned: by position, 1 + the series' variant; 0: not remembered. */
    struct catalog_view view; /* A borrowed copy, which has the positions of `variant_of`. */

    struct level *levels;
    uint32_t depth;                   /* The most values on the stack. */
    struct scan_vector_buffer *spare; /* For the next result. NULL until the first run. */
    uint32_t field_count;

    /* The rest is large, and is not zeroed at first. */
    uint8_t ones[SCAN_VECTOR_ROWS]; /* The presence of timestamps. */
    struct slice fields[QUERY_FIELDS_MAX];
    struct key_parts parts;
    char key[CATALOG_KEY_ROOM]; /* `parts` and `folded` borrow from it. */
};

/* ---- Compiling ----------------------------------------------------------------------------- */

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for a condition");
}

static struct scan_value text_value(struct slice text)
{
    return (struct scan_value){
        .type = FIELD_STRING, .size = (uint32_t)text.size, .text = text.data};
}

static enum err copy_name(struct scan_expression *expression, struct slice name,
                          const char **ret_copy)
{
    char *copy = block_arena_take(&expression->arena, name.size + 1);

    if (copy == NULL)
        return no_memory();
    memcpy(copy, name.data, name.size);
    copy[name.size] = '\0';
    *ret_copy = copy;
    return ERR_OK;
}

static enum err find_field(struct scan_expression *expression, struct slice name,
                           uint32_t *ret_field)
{
    uint32_t at = 0;

    while (at < expression->field_count && !slice_equal(expression->fields[at], name))
        at++;
    if (at == QUERY_FIELDS_MAX)
        return err_set(ERR_LIMIT, "the condition is over the limit of %d fields: simplify it",
                       QUERY_FIELDS_MAX);
    *ret_field = at;
    if (at < expression->field_count)
        return ERR_OK;
    expression->fields[expression->field_count++].size = name.size;
    return copy_name(expression, name, &expression->fields[at].data);
}

static enum err compile(struct scan_expression *expression, const struct row_filter_step *from,
                        struct step *step)
{
    static const enum field_type types[] = {[ROW_FILTER_FLOAT] = FIELD_FLOAT,
                                            [ROW_FILTER_INT] = FIELD_INT,
                                            [ROW_FILTER_UINT] = FIELD_UINT,
                                            [ROW_FILTER_BOOL] = FIELD_BOOL};

    memset(step, 0, sizeof *step);
    step->op = from->op;
    expression->has_tags |= from->op == ROW_FILTER_TAG;
    expression->has_columns |= from->op == ROW_FILTER_FIELD || from->op == ROW_FILTER_TIME;
    if (from->op == ROW_FILTER_FIELD)
        return find_field(expression, from->text, &step->field);
    if (from->op == ROW_FILTER_TAG)
        return copy_name(expression, from->text, &step->tag);
    if (row_filter_has_pattern(from->op))
        return pattern_new(from->text, PATTERN_ANYWHERE, "a condition", &step->pattern);
    if (from->op == ROW_FILTER_TIME)
        *step = (struct step){ROW_FILTER_FIELD, .field = SCAN_EXPRESSION_TIME};
    else if (from->op == ROW_FILTER_TEXT)
        step->value = text_value(from->text);
    else if (from->op <= ROW_FILTER_BOOL)
        *step = (struct step){CONSTANT, .value = {.type = types[from->op], .bits = from->bits}};
    return ERR_OK;
}

/* Allocate the steps and the stack of a valid program. */
static enum err reserve(struct scan_expression *expression, struct slice program)
{
    struct reader reader = reader_on(program.data, program.size);
    struct row_filter_step step;
    size_t count = 0;

    expression->is_plain = true;
    for (uint32_t depth = 0; row_filter_next(&reader, &step); count++) {
        depth = depth + 1 - row_filter_takes(step.op);
        expression->depth = depth > expression->depth ? depth : expression->depth;
        expression->is_plain &= step.op != ROW_FILTER_TIME && !row_filter_has_pattern(step.op);
    }
    expression->whole.steps = block_arena_take(&expression->arena, count * sizeof(struct step));
    expression->folded.steps = block_arena_take(&expression->arena, count * sizeof(struct step));
    expression->levels =
        block_arena_take(&expression->arena, expression->depth * sizeof(struct level));
    if (expression->whole.steps == NULL || expression->folded.steps == NULL ||
        expression->levels == NULL)
        return no_memory();
    return ERR_OK;
}

static enum err fold(struct scan_expression *expression);

static enum err compile_all(struct scan_expression *expression, struct slice program)
{
    struct reader reader = reader_on(program.data, program.size);
    struct program *whole = &expression->whole;
    struct row_filter_step step;
    bool has_fields;
    enum err err = row_filter_check(program, &has_fields);

    if (err == ERR_OK)
        err = reserve(expression, program);
    while (err == ERR_OK && row_filter_next(&reader, &step))
        err = compile(expression, &step, &whole->steps[whole->count++]);
    return err == ERR_OK && !expression->has_tags ? fold(expression) : err;
}

enum err scan_expression_new(struct slice program, const struct scan_limits *limits,
                             struct scan_expression **ret_expression)
{
    struct scan_expression *expression = malloc(sizeof *expression);
    enum err err;

    if (expression == NULL)
        return no_memory();
    memset(expression, 0, offsetof(struct scan_expression, ones));
    expression->limits = limits;
    expression->id = CATALOG_NONE;
    err = compile_all(expression, program);
    if (err != ERR_OK) {
        scan_expression_free(expression);
        return err;
    }
    *ret_expression = expression;
    return ERR_OK;
}

void scan_expression_free(struct scan_expression *expression)
{
    if (expression == NULL)
        return;
    for (uint32_t i = 0; i < expression->whole.count; i++)
        if (row_filter_has_pattern(expression->whole.steps[i].op))
            pattern_free(expression->whole.steps[i].pattern);
    block_arena_fini(&expression->arena);
    free(expression->variant_of);
    free(expression);
}

const struct slice *scan_expression_fields(const struct scan_expression *expression,
                                           uint32_t *ret_count)
{
    *ret_count = expression->field_count;
    return expression->fields;
}

bool scan_expression_is_plain(const struct scan_expression *expression)
{
    return expression->is_plain;
}

/* ---- Series -------------------------------------------------------------------------------- */

static enum err count_work(struct scan_expression *expression, uint32_t work)
{
    expression->work += work;
    if (expression->work < WORK_A_CHECK)
        return ERR_OK;
    expression->work = 0;
    return scan_check(expression->limits);
}

/* Execute a step that has one operand, for a single value. */
static enum err change(struct scan_expression *expression, const struct step *step,
                       struct scan_value *value)
{
    bool found = false;
    enum err err;

    if (step->op == ROW_FILTER_ABS || value->type != FIELD_STRING) {
        *value = step->op == ROW_FILTER_ABS ? scan_value_abs(*value) : scan_value_bool(false);
        return ERR_OK;
    }
    err = pattern_test(step->pattern, (struct slice){value->text, value->size}, &found);
    *value = scan_value_bool(found == (step->op == ROW_FILTER_FINDS));
    return err == ERR_OK ? count_work(expression, PATTERN_WORK) : err;
}

static bool is_logical(enum row_filter_op op)
{
    return op == ROW_FILTER_AND || op == ROW_FILTER_OR;
}

/* Whether one operand of an AND or OR decides the result by itself. */
static bool decides(enum row_filter_op op, struct scan_value side)
{
    return is_logical(op) && scan_value_is_true(side) == (op == ROW_FILTER_OR);
}

/* Append a step with two operands, whose steps begin at `first` and `second`. An operand is known
 * if its last step is a constant, which is then its only step. If the result is known too, it
 * replaces both operands. */
static void fold_two(struct program *folded, const struct step *step, uint32_t first,
                     uint32_t second)
{
    struct step *a = &folded->steps[second - 1], *b = &folded->steps[folded->count - 1];
    struct scan_value value;

    if (a->op == CONSTANT && b->op == CONSTANT) {
        value = scan_value_join(step->op, a->value, b->value);
    } else if ((a->op == CONSTANT && decides(step->op, a->value)) ||
               (b->op == CONSTANT && decides(step->op, b->value))) {
        value = scan_value_bool(step->op == ROW_FILTER_OR);
    } else {
        a->parent = is_logical(step->op) ? (uint16_t)folded->count : 0;
        folded->steps[folded->count++] = *step;
        return;
    }
    folded->steps[first] = (struct step){CONSTANT, .value = value};
    folded->count = first + 1;
}

/* Specialize the program for the series in `parts`: replace its tags with constants, and fold what
 * then becomes constant. `starts` has the position at which each value on the stack begins. */
static enum err fold(struct scan_expression *expression)
{
    struct program *folded = &expression->folded;
    uint32_t starts[ROW_FILTER_DEPTH_MAX + 1] = {0}, depth = 0;
    enum err err = count_work(expression, expression->whole.count * STEP_WORK);

    expression->current = folded;
    folded->count = 0;
    for (uint32_t i = 0; i < expression->whole.count && err == ERR_OK; i++) {
        const struct step *step = &expression->whole.steps[i];
        struct step *end = &folded->steps[folded->count];
        uint32_t takes = row_filter_takes(step->op);

        if (takes == 0)
            starts[++depth] = folded->count;
        if (takes == 2 && depth-- > 1) {
            fold_two(folded, step, starts[depth], starts[depth + 1]);
        } else if (takes == 1 && end[-1].op == CONSTANT) {
            end[-1].is_tag = false;
            err = change(expression, step, &end[-1].value);
        } else if (step->op == ROW_FILTER_TAG) {
            folded->steps[folded->count++] =
                (struct step){CONSTANT, .is_tag = true,
                              .value = text_value(key_tag(&expression->parts, step->tag))};
        } else {
            folded->steps[folded->count++] = *step;
        }
    }
    return err;
}

static bool is_same_step(const struct step *a, const struct step *b)
{
    if (a->op != b->op)
        return false;
    if (a->op == ROW_FILTER_FIELD)
        return a->field == b->field;
    if (a->op != CONSTANT)
        return !row_filter_has_pattern(a->op) || a->pattern == b->pattern;
    if (a->value.type != b->value.type || a->value.size != b->value.size)
        return false;
    return a->value.type == FIELD_STRING ? a->value.text == b->value.text
                                         : a->value.bits == b->value.bits;
}

static bool is_same_program(const struct program *a, const struct program *b)
{
    for (uint32_t i = 0; i < a->count && a->count == b->count; i++)
        if (!is_same_step(&a->steps[i], &b->steps[i]))
            return false;
    return a->count == b->count;
}

/* Find or add the variant that equals `folded`. Returns its position + 1, or 0 if it cannot be
 * remembered, which only costs time. */
static uint8_t find_variant(struct scan_expression *expression)
{
    const struct program *folded = &expression->folded;
    size_t size = folded->count * sizeof *folded->steps;
    struct step *steps;

    for (uint32_t i = 0; i < folded->count; i++)
        if (folded->steps[i].is_tag)
            return 0;
    for (uint32_t i = 0; i < expression->variant_count; i++)
        if (is_same_program(&expression->variants[i], folded))
            return (uint8_t)(i + 1);
    if (expression->variant_count == VARIANTS_MAX ||
        expression->variant_steps + folded->count > VARIANT_STEPS_MAX)
        return 0;
    steps = block_arena_take(&expression->arena, size);
    if (steps == NULL)
        return 0;
    expression->variants[expression->variant_count] =
        (struct program){memcpy(steps, folded->steps, size), folded->count};
    expression->variant_steps += folded->count;
    return (uint8_t)++expression->variant_count;
}

/* The variant of a series plus 1, or 0 if it is not remembered. */
static uint8_t variant_of(const struct scan_expression *expression, uint32_t id)
{
    uint32_t position = catalog_view_position(&expression->view, id);

    return position != CATALOG_NONE ? expression->variant_of[position] : 0;
}

static enum err fold_series(struct scan_expression *expression, const struct catalog_view *view,
                            uint32_t id)
{
    struct slice key = catalog_view_key(view, id, expression->key);
    enum err err = key_parse(key.data, key.size, &expression->parts) == 0
                       ? fold(expression)
                       : err_set(ERR_CORRUPT, "series %u has no canonical key", id);
    uint32_t position;

    if (err != ERR_OK || !expression->has_columns)
        return err;
    if (expression->variant_of == NULL) {
        expression->variant_of = calloc(view->series, sizeof *expression->variant_of);
        if (expression->variant_of == NULL)
            return no_memory();
        expression->view = *view;
    }
    position = catalog_view_position(&expression->view, id);
    if (position != CATALOG_NONE)
        expression->variant_of[position] = find_variant(expression);
    return ERR_OK;
}

static enum scan_filter_rows rows_of(struct scan_value value)
{
    return scan_value_is_true(value) ? SCAN_FILTER_ALL : SCAN_FILTER_NONE;
}

enum err scan_expression_series(struct scan_expression *expression, const struct catalog_view *view,
                                uint32_t id, enum scan_filter_rows *ret_rows)
{
    const struct step *last;

    if (expression->has_tags && id != expression->id) {
        uint8_t variant = variant_of(expression, id);
        enum err err = variant == 0 ? fold_series(expression, view, id) : ERR_OK;

        expression->id = err == ERR_OK ? id : CATALOG_NONE;
        if (err != ERR_OK)
            return err;
        if (variant > 0 || (variant = variant_of(expression, id)) > 0)
            expression->current = &expression->variants[variant - 1];
    }
    last = &expression->current->steps[expression->current->count - 1];
    *ret_rows = last->op == CONSTANT ? rows_of(last->value) : SCAN_FILTER_SOME;
    return ERR_OK;
}

bool scan_expression_covers(const struct scan_expression *expression, uint32_t id)
{
    uint8_t variant;

    if (!expression->has_tags || id == CATALOG_NONE)
        return !expression->has_tags;
    if (id == expression->id)
        return true;
    variant = variant_of(expression, id);
    return variant > 0 && &expression->variants[variant - 1] == expression->current;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static enum err make_buffers(struct scan_expression *expression)
{
    struct scan_vector_buffer *buffers =
        block_arena_take(&expression->arena, (expression->depth + 1) * sizeof *buffers);

    if (buffers == NULL)
        return no_memory();
    for (uint32_t i = 0; i < expression->depth; i++)
        expression->levels[i].buffer = &buffers[i];
    expression->spare = &buffers[expression->depth];
    memset(expression->ones, 1, sizeof expression->ones);
    return ERR_OK;
}

/* Replace the vector of a level with one that was computed in the spare buffer. */
static void set_result(struct scan_expression *expression, struct level *level,
                       struct scan_vector result)
{
    struct scan_vector_buffer *unused = level->buffer;

    level->vector = result;
    level->buffer = expression->spare;
    expression->spare = unused;
}

/* Equal strings of a dictionary have equal bits, so the pattern runs about once for each entry. */
static enum err match_strings(struct scan_expression *expression, const struct step *step,
                              const struct scan_vector *strings, uint32_t rows, uint8_t *ret_mask)
{
    uint64_t known[1 << MATCH_BITS];
    bool results[1 << MATCH_BITS] = {false};

    memset(known, 0xff, sizeof known);
    for (uint32_t row = 0; row < rows; row++) {
        uint64_t bits = strings->bits[row];
        uint64_t at = bits * UINT64_C(0x9e3779b97f4a7c15) >> (64 - MATCH_BITS);

        if (strings->present[row] && known[at] != bits) {
            struct scan_value value = scan_vector_at(strings, row);
            enum err err = change(expression, step, &value);

            if (err != ERR_OK)
                return err;
            known[at] = bits;
            results[at] = scan_value_is_true(value);
        }
        ret_mask[row] = strings->present[row] & results[at];
    }
    return ERR_OK;
}

static enum err run_one(struct scan_expression *expression, const struct step *step, uint32_t rows,
                        struct level *level)
{
    struct scan_value value = level->vector.constant;
    enum err err = ERR_OK;

    if (step->op == ROW_FILTER_ABS) {
        set_result(expression, level, scan_vector_abs(&level->vector, rows, expression->spare));
    } else if (level->vector.type != FIELD_STRING) {
        level->vector = scan_vector_constant(scan_value_bool(false));
    } else if (level->vector.form == SCAN_VECTOR_CONSTANT) {
        err = change(expression, step, &value);
        level->vector = scan_vector_constant(value);
    } else {
        err = match_strings(expression, step, &level->vector, rows, expression->spare->present);
        set_result(expression, level, scan_vector_mask(expression->spare->present));
    }
    return err;
}

static bool decides_all(enum row_filter_op op, const struct scan_vector *side, uint32_t rows)
{
    if (side->form == SCAN_VECTOR_CONSTANT)
        return decides(op, side->constant);
    return side->form == SCAN_VECTOR_MASK &&
           memchr(side->present, op == ROW_FILTER_AND, rows) == NULL;
}

enum err scan_expression_run(struct scan_expression *expression, uint32_t rows,
                             scan_expression_cb load, void *arg, struct scan_vector *ret_vector)
{
    struct step *steps = expression->current->steps;
    struct level *end = expression->levels;
    enum err err = expression->spare == NULL ? make_buffers(expression) : ERR_OK;

    CHECK(rows <= SCAN_VECTOR_ROWS);
    for (uint32_t i = 0; i < expression->current->count && err == ERR_OK; i++) {
        struct step *step = &steps[i];

        if (step->op == CONSTANT) {
            (end++)->vector = scan_vector_constant(step->value);
        } else if (step->op == ROW_FILTER_FIELD) {
            end->vector =
                (struct scan_vector){SCAN_VECTOR_VALUES, FIELD_INT, .present = expression->ones};
            err = load(arg, step->field, &(end++)->vector);
        } else if (row_filter_takes(step->op) == 1) {
            err = run_one(expression, step, rows, end - 1);
        } else {
            end--;
            set_result(expression, end - 1,
                       scan_vector_join(step->op, &end[-1].vector, &end->vector, rows,
                                        &step->comparison, expression->spare));
        }
        if (err == ERR_OK)
            err = count_work(expression, rows + STEP_WORK);
        while (err == ERR_OK && steps[i].parent > 0 &&
               decides_all(steps[steps[i].parent].op, &end[-1].vector, rows)) {
            i = steps[i].parent;
            end[-1].vector = scan_vector_constant(scan_value_bool(steps[i].op == ROW_FILTER_OR));
        }
    }
    DCHECK(err != ERR_OK || end == expression->levels + 1);
    if (err == ERR_OK)
        *ret_vector = expression->levels->vector;
    return err;
}

/* ---- Bounds -------------------------------------------------------------------------------- */

static struct estimate known_as(struct scan_value value)
{
    return (struct estimate){IS_CONSTANT, .value = value};
}

static struct estimate compare_bounds(struct step *step, enum row_filter_op op,
                                      const struct scan_bounds *bounds, struct scan_value constant)
{
    const struct scan_interval *interval =
        scan_vector_interval(&step->comparison, op, bounds->type, constant);
    uint64_t min = aggregate_order(bounds->type, bounds->min);
    uint64_t max = aggregate_order(bounds->type, bounds->max);
    bool is_inside, holds;

    if (interval == NULL || !bounds->has_extremes)
        return (struct estimate){.kind = IS_UNKNOWN};
    is_inside = interval->low <= min && max <= interval->high;
    if (!is_inside && max >= interval->low && min <= interval->high)
        return (struct estimate){.kind = IS_UNKNOWN};
    holds = is_inside != interval->is_inverted;
    /* A null fails every comparison, and a NaN passes only NOT_EQUAL. */
    if ((holds && bounds->may_be_null) ||
        (bounds->may_be_nan && holds != (op == ROW_FILTER_NOT_EQUAL)))
        return (struct estimate){.kind = IS_UNKNOWN};
    return known_as(scan_value_bool(holds));
}

static struct estimate join_estimates(struct step *step, const struct estimate *a,
                                      const struct estimate *b)
{
    static const struct scan_value null;
    const struct estimate *constant = a->kind == IS_CONSTANT ? a : b;
    const struct estimate *other = constant == a ? b : a;

    if (constant->kind != IS_CONSTANT)
        return (struct estimate){.kind = IS_UNKNOWN};
    if (other->kind == IS_CONSTANT)
        return known_as(scan_value_join(step->op, a->value, b->value));
    if (decides(step->op, constant->value))
        return known_as(scan_value_bool(step->op == ROW_FILTER_OR));
    if (!is_logical(step->op) && constant->value.type == 0)
        return known_as(scan_value_join(step->op, null, null));
    if (!row_filter_compares(step->op) || other->kind != IS_FIELD)
        return (struct estimate){.kind = IS_UNKNOWN};
    return compare_bounds(step, constant == a ? row_filter_mirror(step->op) : step->op,
                          &other->bounds, constant->value);
}

enum err scan_expression_bound(struct scan_expression *expression, scan_expression_bounds_cb bounds,
                               void *arg, enum scan_filter_rows *ret_rows)
{
    const struct estimate *result = &expression->levels->estimate;
    struct level *end = expression->levels;
    enum err err = count_work(expression, expression->current->count * STEP_WORK);

    for (uint32_t i = 0; i < expression->current->count && err == ERR_OK; i++) {
        struct step *step = &expression->current->steps[i];

        if (step->op == CONSTANT) {
            (end++)->estimate = known_as(step->value);
        } else if (step->op == ROW_FILTER_FIELD) {
            struct scan_bounds found = bounds(arg, step->field);

            (end++)->estimate =
                (struct estimate){found.type == 0 ? IS_CONSTANT : IS_FIELD, .bounds = found};
        } else if (row_filter_takes(step->op) == 2) {
            end--;
            end[-1].estimate = join_estimates(step, &end[-1].estimate, &end->estimate);
        } else if (end[-1].estimate.kind == IS_CONSTANT) {
            err = change(expression, step, &end[-1].estimate.value);
        } else {
            end[-1].estimate.kind = IS_UNKNOWN;
        }
    }
    if (err == ERR_OK)
        *ret_rows = result->kind == IS_CONSTANT ? rows_of(result->value) : SCAN_FILTER_SOME;
    return err;
}
