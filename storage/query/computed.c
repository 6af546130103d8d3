#include "storage/query/computed.h"

static void put_windows(const struct computed_windows *windows, struct bytes *out)
{
    bytes_put_u8(out, (uint8_t)windows->agg);
    if (windows->agg == QUERY_RAW)
        return;
    bytes_put_u64(out, (uint64_t)windows->every_ns);
    bytes_put_u64(out, (uint64_t)windows->origin_ns);
    bytes_put_u8(out, (uint8_t)windows->tag_count);
    for (uint32_t i = 0; i < windows->tag_count; i++)
        bytes_put_string(out, windows->tags[i].data, windows->tags[i].size);
}

static void put_filter(const struct computed *computed, struct bytes *out)
{
    bytes_put_string(out, computed->filter.size > 0 ? computed->filter.data : "",
                     computed->filter.size);
    bytes_put_u8(out, (uint8_t)computed->operand_count);
    for (uint32_t i = 0; i < computed->operand_count; i++) {
        bytes_put_string(out, computed->operands[i].name.data, computed->operands[i].name.size);
        bytes_put_u8(out, (uint8_t)computed->operands[i].term);
    }
}

void computed_put(const struct computed *computed, struct bytes *out)
{
    bytes_put_u64(out, (uint64_t)computed->from_ns);
    bytes_put_u64(out, (uint64_t)computed->to_ns);
    put_windows(&computed->windows, out);
    bytes_put_u8(out, (uint8_t)computed->input_count);
    for (uint32_t i = 0; i < computed->input_count; i++) {
        const struct computed_input *input = &computed->inputs[i];

        bytes_put_string(out, input->field.data, input->field.size);
        bytes_put_u8(out, (uint8_t)input->type);
        bytes_put_u8(out, input->has_transform);
        if (!input->has_transform)
            continue;
        bytes_put_u8(out, (uint8_t)input->rule.kind);
        bytes_put_u8(out, input->rule.non_negative);
        bytes_put_u64(out, (uint64_t)input->rule.argument);
    }
    bytes_put_u8(out, (uint8_t)computed->term_count);
    for (uint32_t i = 0; i < computed->term_count; i++) {
        const struct formula_term *term = &computed->terms[i];

        bytes_put_u8(out, (uint8_t)term->kind);
        if (term->kind == FORMULA_CONSTANT) {
            bytes_put_u8(out, (uint8_t)term->type);
            bytes_put_u64(out, term->bits);
            continue;
        }
        bytes_put_u8(out, (uint8_t)term->left);
        if (term->kind == FORMULA_ARITH) {
            bytes_put_u8(out, (uint8_t)term->right);
            bytes_put_u8(out, (uint8_t)term->op);
        }
    }
    bytes_put_string(out, computed->results, computed->result_count);
    put_filter(computed, out);
}

/* ---- Decoding ------------------------------------------------------------------------------- */

/* Read a byte that must be less than `end`. Returns 0 if the reader is bad. */
static uint8_t get_below(struct reader *reader, uint32_t end)
{
    uint8_t number = reader_u8(reader);

    reader->bad |= number >= end;
    return reader->bad ? 0 : number;
}

static void get_windows(struct reader *reader, struct computed_windows *windows)
{
    windows->agg = (enum query_agg)get_below(reader, QUERY_LAST + 1);
    windows->tag_count = 0;
    if (windows->agg == QUERY_RAW)
        return;
    windows->every_ns = (int64_t)reader_u64(reader);
    windows->origin_ns = (int64_t)reader_u64(reader);
    windows->tag_count = get_below(reader, QUERY_TAGS_MAX + 1);
    for (uint32_t i = 0; i < windows->tag_count; i++)
        windows->tags[i] = reader_text(reader, 1, NAME_SIZE_MAX);
    reader->bad |= windows->every_ns <= 0;
}

static void get_input(struct reader *reader, struct computed_input *input)
{
    struct transform_rule *rule = &input->rule;

    *input = (struct computed_input){.field = reader_text(reader, 1, NAME_SIZE_MAX)};
    input->type = reader_u8(reader);
    input->has_transform = reader_bool(reader);
    reader->bad |= !field_type_is_number(input->type);
    if (!input->has_transform)
        return;
    rule->kind = (enum transform_kind)get_below(reader, TRANSFORM_ELAPSED + 1);
    rule->non_negative = reader_bool(reader);
    rule->argument = (int64_t)reader_u64(reader);
    reader->bad |= rule->argument < 1 && rule->kind != TRANSFORM_DIFFERENCE &&
                   rule->kind != TRANSFORM_CUMULATIVE_SUM;
    reader->bad |= rule->kind == TRANSFORM_MOVING_AVERAGE && rule->argument > COMPUTED_AVERAGE_MAX;
}

static void get_term(struct reader *reader, struct computed *computed, uint32_t at)
{
    struct formula_term term = {.kind = (enum formula_kind)get_below(reader, FORMULA_ARITH + 1)};

    if (term.kind == FORMULA_CONSTANT) {
        term.type = reader_u8(reader);
        term.bits = reader_u64(reader);
    } else if (term.kind == FORMULA_INPUT) {
        const struct computed_input *input;

        term.left = get_below(reader, computed->input_count);
        input = &computed->inputs[term.left];
        if (!reader->bad)
            term.type =
                input->has_transform ? transform_type(input->rule.kind, input->type) : input->type;
    } else {
        term.left = get_below(reader, at);
        term.right = get_below(reader, at);
        term.op = (enum arith_op)get_below(reader, ARITH_OP_END);
        if (!reader->bad)
            term.type = arith_type(term.op, computed->terms[term.left].type,
                                   computed->terms[term.right].type);
    }
    reader->bad |= !field_type_is_number(term.type);
    computed->terms[at] = term;
}

static void get_filter(struct reader *reader, struct computed *computed)
{
    computed->filter = reader_slice(reader, QUERY_COMPUTED_SIZE_MAX);
    computed->operand_count = get_below(reader, COMPUTED_INPUTS_MAX + 1);
    for (uint32_t i = 0; i < computed->operand_count; i++) {
        struct computed_operand *operand = &computed->operands[i];

        operand->name = reader_text(reader, 1, NAME_SIZE_MAX);
        operand->term = get_below(reader, computed->term_count);
        reader->bad = reader->bad || computed->terms[operand->term].type == FIELD_UINT;
    }
}

static enum err check_filter(struct slice filter)
{
    bool has_fields;
    enum err err = row_filter_check(filter, &has_fields);

    if (err == ERR_OK && row_filter_has(filter, ROW_FILTER_TAG))
        return err_set(ERR_INVALID, "query: the filter of computed columns cannot test tags");
    return err;
}

enum err computed_get(struct slice bytes, struct computed *computed)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct slice results;

    computed->from_ns = (int64_t)reader_u64(&reader);
    computed->to_ns = (int64_t)reader_u64(&reader);
    get_windows(&reader, &computed->windows);
    computed->input_count = get_below(&reader, COMPUTED_INPUTS_MAX + 1);
    for (uint32_t i = 0; i < computed->input_count; i++)
        get_input(&reader, &computed->inputs[i]);
    computed->term_count = get_below(&reader, COMPUTED_TERMS_MAX + 1);
    for (uint32_t i = 0; i < computed->term_count; i++)
        get_term(&reader, computed, i);
    results = reader_slice(&reader, QUERY_FIELDS_MAX);
    get_filter(&reader, computed);
    if (!reader_done(&reader) || computed->input_count == 0 || results.size == 0)
        return err_set(ERR_INVALID, "query: the computed columns are malformed");
    computed->result_count = (uint32_t)results.size;
    memcpy(computed->results, results.data, results.size);
    for (uint32_t i = 0; i < computed->result_count; i++) {
        uint32_t term = computed->results[i];

        if (term >= computed->term_count || computed->terms[term].type == FIELD_UINT)
            return err_set(ERR_INVALID, "query: computed column %u is not a float or an integer",
                           i);
    }
    return computed->filter.size > 0 ? check_filter(computed->filter) : ERR_OK;
}

enum err computed_check(const struct query *query)
{
    struct computed computed = {0};
    enum err err;

    if (query->about != QUERY_ROWS || query->agg == QUERY_RAW || query->agg > QUERY_LAST ||
        query->page.on || query->but || query->tables.names.size > 0 || !query->skip_nan)
        return err_set(ERR_INVALID, "query: computed columns require an aggregate that skips NaN");
    err = computed_get(query->computed, &computed);
    if (err == ERR_OK && computed.result_count != query->field_count)
        return err_set(ERR_INVALID, "query: there are %u computed columns for %u fields",
                       computed.result_count, query->field_count);
    return err;
}
