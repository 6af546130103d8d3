#include "node/rules/template/template.h"

#include <ctype.h>
#include <stdlib.h>

#include "node/query/core/arena.h"
#include "node/query/promql/series/promql_labels.h"
#include "node/rules/template/template_function.h"

enum {
    DEPTH_MAX = 32,
    VARIABLES_MAX = 64,
    /* The total cost of calls: three for each sample of the largest result. */
    CALLS_MAX = 30000,
    PARSED_MAX = 1 << 20, /* Bytes, counting the body of a range once for each turn. */
    MEMORY_MAX = 1 << 20,
};

enum ending { AT_EOF, AT_END, AT_ELSE };

struct variable {
    struct slice name; /* Without the dollar sign. */
    struct template_value value;
};

/* The state of one pass over a template. After the first error, all functions return without
 * progress, and all loops end. */
struct run {
    const char *at, *end;
    const struct template_data *data;
    bool live; /* If false, this part is only parsed, and all values are empty. */
    struct template_value dot;
    struct variable variables[VARIABLES_MAX];
    uint32_t variable_count, depth, calls;
    size_t parsed;
    struct arena arena;
    struct bytes scratch, out;
    enum err err;
};

/* ---- Tokens -------------------------------------------------------------------------------- */

static struct template_value fail(struct run *run, enum err err, const char *what,
                                  struct slice name)
{
    if (run->err == ERR_OK)
        run->err = err_set(err, "%s%.*s", what, (int)name.size, name.size > 0 ? name.data : "");
    return (struct template_value){0};
}

static struct template_value unexpected(struct run *run)
{
    size_t left = (size_t)(run->end - run->at);

    return fail(run, ERR_INVALID, left == 0 ? "unclosed action" : TEMPLATE_SYNTAX_ERROR,
                (struct slice){run->at, left < 20 ? left : 20});
}

static bool sees(const struct run *run, const char *text)
{
    return (size_t)(run->end - run->at) >= strlen(text) && memcmp(run->at, text, strlen(text)) == 0;
}

static void skip_space(struct run *run)
{
    while (run->at < run->end && isspace((unsigned char)*run->at))
        run->at++;
}

static bool takes(struct run *run, const char *text)
{
    skip_space(run);
    if (run->err != ERR_OK || !sees(run, text))
        return false;
    run->at += strlen(text);
    return true;
}

static struct slice take_word(struct run *run)
{
    const char *start = run->at;

    while (run->at < run->end &&
           (isalnum((unsigned char)*run->at) || *run->at == '_' || (*run->at & 0x80) != 0))
        run->at++;
    return (struct slice){start, (size_t)(run->at - start)};
}

static bool takes_keyword(struct run *run, const char *keyword)
{
    const char *start;

    skip_space(run);
    start = run->at;
    if (slice_is(take_word(run), keyword))
        return true;
    run->at = start;
    return false;
}

static void close_action(struct run *run)
{
    if (takes(run, "-}}"))
        skip_space(run);
    else if (!takes(run, "}}"))
        (void)unexpected(run);
}

static bool descend(struct run *run)
{
    if (++run->depth > DEPTH_MAX)
        (void)fail(run, ERR_LIMIT, "the template is nested too deeply", (struct slice){0});
    return run->err == ERR_OK;
}

/* ---- Operands ------------------------------------------------------------------------------ */

static struct template_value keep_scratch(struct run *run)
{
    struct slice text = {(const char *)run->scratch.data, run->scratch.size};

    if (text.size > 0 && text.size <= TEMPLATE_OUTPUT_MAX)
        text.data = arena_copy(&run->arena, text);
    if (run->scratch.failed || text.size > TEMPLATE_OUTPUT_MAX ||
        (text.size > 0 && text.data == NULL))
        return fail(run, ERR_LIMIT, "the template needs too much memory", (struct slice){0});
    return (struct template_value){.text = text.size > 0 ? text : (struct slice){0}};
}

static struct template_value read_string(struct run *run)
{
    static const char escapes[] = "ntrabfv\\\"", meanings[] = "\n\t\r\a\b\f\v\\\"";
    char quote = *run->at++;

    bytes_clear(&run->scratch);
    while (run->at < run->end && *run->at != quote) {
        char byte = *run->at++;

        if (byte == '\\' && quote == '"' && run->at < run->end) {
            const char *escape = memchr(escapes, *run->at, sizeof escapes - 1);

            if (escape == NULL)
                return fail(run, ERR_LIMIT, "this escape is not supported: \\",
                            (struct slice){run->at, 1});
            byte = meanings[escape - escapes];
            run->at++;
        }
        bytes_put_u8(&run->scratch, (uint8_t)byte);
    }
    if (run->at == run->end)
        return fail(run, ERR_INVALID, "unterminated string", (struct slice){0});
    run->at++;
    return run->live ? keep_scratch(run) : (struct template_value){0};
}

static struct template_value read_number(struct run *run)
{
    struct template_value value = {.kind = TEMPLATE_INT};
    char text[64], *end;
    size_t size = 0;

    for (; run->at < run->end && size + 1 < sizeof text; run->at++) {
        if (!isalnum((unsigned char)*run->at) && memchr("+-._", *run->at, 4) == NULL)
            break;
        if (*run->at != '_')
            text[size++] = *run->at;
    }
    text[size] = '\0';
    value.number = strtod(text, &end);
    if (size == 0 || *end != '\0')
        return fail(run, ERR_LIMIT, "this number is not supported: ", (struct slice){text, size});
    if (strpbrk(text, "xX") == NULL && strpbrk(text, ".eE") != NULL)
        value.kind = TEMPLATE_FLOAT;
    return value;
}

static struct variable *find_variable(struct run *run, struct slice name)
{
    for (uint32_t i = run->variable_count; i-- > 0;) {
        if (slice_equal(run->variables[i].name, name))
            return &run->variables[i];
    }
    (void)fail(run, ERR_INVALID, "undefined variable $", name);
    return NULL;
}

static void declare(struct run *run, struct slice name, struct template_value value)
{
    if (run->variable_count == VARIABLES_MAX)
        (void)fail(run, ERR_LIMIT, "too many variables", (struct slice){0});
    else
        run->variables[run->variable_count++] = (struct variable){name, value};
}

static struct template_value field_of(struct run *run, struct template_value of, struct slice name)
{
    const struct template_data *data = run->data;

    if (!run->live)
        return (struct template_value){0};
    if (of.kind == TEMPLATE_LABELS)
        return (struct template_value){.text = template_function_label(data, of.text, name)};
    if (of.kind == TEMPLATE_SAMPLE && slice_is(name, "Labels"))
        return (struct template_value){.kind = TEMPLATE_LABELS, .text = of.text};
    if (of.kind == TEMPLATE_SAMPLE && slice_is(name, "Value"))
        return (struct template_value){.kind = TEMPLATE_FLOAT, .number = of.number};
    if (of.kind == TEMPLATE_ROOT && slice_is(name, "Labels"))
        return (struct template_value){.kind = TEMPLATE_LABELS, .text = data->labels};
    if (of.kind == TEMPLATE_ROOT && slice_is(name, "ExternalLabels"))
        return (struct template_value){.kind = TEMPLATE_LABELS, .text = data->external_labels};
    if (of.kind == TEMPLATE_ROOT && slice_is(name, "ExternalURL"))
        return (struct template_value){.text = data->external_url};
    if (of.kind == TEMPLATE_ROOT && slice_is(name, "Value"))
        return (struct template_value){.kind = TEMPLATE_FLOAT, .number = data->value};
    for (uint32_t i = 0; of.kind == TEMPLATE_ROOT && i < data->member_count; i++) {
        if (slice_is(name, data->members[i].field))
            return data->members[i].value;
    }
    return fail(run, ERR_INVALID, TEMPLATE_FIELD_ERROR, name);
}

static struct template_value call_function(struct run *run, struct slice name,
                                           struct template_call *call)
{
    const struct template_function *function = NULL;

    if (run->err != ERR_OK)
        return (struct template_value){0};
    if (slice_is(name, "true") || slice_is(name, "false"))
        return (struct template_value){.kind = TEMPLATE_BOOL, .number = slice_is(name, "true")};
    if (slice_is(name, "externalURL"))
        return (struct template_value){.text = run->data->external_url};
    run->err = template_function_find(name, &function);
    if (run->err != ERR_OK || !run->live)
        return (struct template_value){0};
    run->calls += template_function_cost(function);
    if (run->calls > CALLS_MAX)
        return fail(run, ERR_LIMIT, "the template calls too many functions", (struct slice){0});
    bytes_clear(&run->scratch);
    call->text = &run->scratch;
    call->data = run->data;
    call->arena = &run->arena;
    run->err = template_function_call(function, call);
    return run->scratch.size > 0 || run->scratch.failed ? keep_scratch(run) : call->result;
}

static struct template_value read_pipeline(struct run *run);

static struct template_value read_term(struct run *run)
{
    int first = run->at < run->end ? (unsigned char)*run->at : 0;
    int second = run->end - run->at > 1 ? (unsigned char)run->at[1] : 0;
    struct template_value value = {0};
    struct variable *variable;

    if (first == '"' || first == '`')
        return read_string(run);
    if (isdigit(first) || first == '-' || first == '+' || (first == '.' && isdigit(second)))
        return read_number(run);
    if (isalpha(first))
        return call_function(run, take_word(run), &(struct template_call){.count = 0});
    if (first == '\'')
        return fail(run, ERR_LIMIT, "character constants are not supported", (struct slice){0});
    if (first == '.') {
        run->at += !isalpha(second) && second != '_' && second < 0x80;
        return run->dot;
    }
    if (takes(run, "$")) {
        variable = find_variable(run, take_word(run));
        return variable != NULL ? variable->value : value;
    }
    if (!takes(run, "("))
        return unexpected(run);
    if (descend(run))
        value = read_pipeline(run);
    run->depth--;
    return takes(run, ")") ? value : unexpected(run);
}

static struct template_value read_operand(struct run *run)
{
    struct template_value value = read_term(run);

    while (run->err == ERR_OK && sees(run, ".")) {
        struct slice name;

        run->at++;
        name = take_word(run);
        value = name.size > 0 ? field_of(run, value, name) : unexpected(run);
    }
    return value;
}

/* ---- Pipelines ----------------------------------------------------------------------------- */

static bool command_ends(struct run *run)
{
    skip_space(run);
    return run->err != ERR_OK || sees(run, "|") || sees(run, ")") || sees(run, "}}") ||
           sees(run, "-}}");
}

/* `piped` is the result of the command before; NULL: this is the first. */
static struct template_value read_command(struct run *run, const struct template_value *piped)
{
    struct template_call call = {.count = 0};
    struct slice name = {0};

    skip_space(run);
    if (run->at < run->end && isalpha((unsigned char)*run->at))
        name = take_word(run);
    while (!command_ends(run)) {
        if (call.count + 1 == TEMPLATE_ARGS_MAX)
            return fail(run, ERR_LIMIT, "too many arguments", (struct slice){0});
        call.args[call.count++] = read_operand(run);
    }
    if (name.size == 0 && call.count == 0)
        return unexpected(run);
    if (piped != NULL)
        call.args[call.count++] = *piped;
    if (name.size > 0)
        return call_function(run, name, &call);
    if (call.count > 1 && run->live)
        return fail(run, ERR_INVALID, "only a function takes arguments", (struct slice){0});
    return call.args[0];
}

static struct template_value read_pipeline(struct run *run)
{
    struct template_value value = read_command(run, NULL);

    while (takes(run, "|") && !command_ends(run))
        value = read_command(run, &value);
    return value;
}

/* Read "$a :=", "$a =" or "$a, $b :=", if it is there. Returns the number of names. */
static uint32_t read_names(struct run *run, struct slice names[2], bool *ret_assigns)
{
    const char *start = run->at;
    uint32_t count = 0;

    while (count < 2 && (count == 0 || takes(run, ",")) && takes(run, "$"))
        names[count++] = take_word(run);
    *ret_assigns = count > 0 && takes(run, "=");
    if (*ret_assigns || (count > 0 && takes(run, ":=")))
        return count;
    run->at = start;
    return 0;
}

/* Read the rest of an action. Returns false if its value went into a variable, and so is not
 * printed. */
static bool read_statement(struct run *run, struct template_value *ret_value)
{
    struct slice names[2];
    bool assigns;
    uint32_t count = read_names(run, names, &assigns);
    struct variable *variable = assigns ? find_variable(run, names[0]) : NULL;

    *ret_value = read_pipeline(run);
    if (variable != NULL && run->live)
        variable->value = *ret_value;
    if (count > 0 && !assigns)
        declare(run, names[0], *ret_value);
    close_action(run);
    return count == 0;
}

/* ---- Control structures -------------------------------------------------------------------- */

static enum ending run_list(struct run *run);

static enum ending run_branch(struct run *run, bool taken, struct template_value dot)
{
    struct template_value outer_dot = run->dot;
    uint32_t variable_count = run->variable_count;
    bool live = run->live;
    enum ending ending = AT_END;

    run->live = live && taken;
    run->dot = dot;
    if (descend(run))
        ending = run_list(run);
    if (ending == AT_EOF)
        (void)fail(run, ERR_INVALID, "{{ end }} is missing", (struct slice){0});
    run->depth--;
    run->live = live;
    run->dot = outer_dot;
    run->variable_count = variable_count;
    return run->err == ERR_OK ? ending : AT_END;
}

static void run_else(struct run *run, bool taken)
{
    close_action(run);
    if (run_branch(run, taken, run->dot) != AT_END)
        (void)fail(run, ERR_INVALID, "a second {{ else }}", (struct slice){0});
}

static void run_conditional(struct run *run, bool is_with)
{
    bool live = run->live;

    for (;;) {
        struct template_value value;
        bool taken;

        (void)read_statement(run, &value);
        taken = template_value_is_true(value);
        if (run_branch(run, taken, is_with ? value : run->dot) == AT_END)
            break;
        run->live = run->live && !taken;
        is_with = takes_keyword(run, "with");
        if (!is_with && !takes_keyword(run, "if")) {
            run_else(run, true);
            break;
        }
    }
    run->live = live;
}

/* Take the first element off labels or samples. Without any, both results are empty. */
static void take_element(struct template_value *rest, uint32_t position,
                         struct template_value *ret_key, struct template_value *ret_element)
{
    struct tag label = {0};

    if (rest->count > 0) {
        *ret_key = (struct template_value){.kind = TEMPLATE_INT, .number = position};
        *ret_element = template_value_sample(rest->samples++);
        rest->count--;
        return;
    }
    (void)promql_labels_next(&rest->text, &label);
    *ret_key = (struct template_value){.text = label.name};
    *ret_element = (struct template_value){.text = label.value};
}

/* There is no syntax tree, so the body is parsed again for each element. Without elements, it is
 * parsed once to find its end. */
static void run_range(struct run *run)
{
    struct slice names[2];
    bool assigns, is_empty;
    uint32_t count = read_names(run, names, &assigns), variable_count = run->variable_count;
    uint32_t position = 0;
    struct template_value rest = read_pipeline(run);
    const char *body;
    enum ending ending;

    close_action(run);
    if (run->live && rest.kind != TEMPLATE_LABELS && rest.kind != TEMPLATE_SAMPLES)
        (void)fail(run, ERR_LIMIT, "range is supported only over labels and samples",
                   (struct slice){0});
    if (!run->live || run->err != ERR_OK)
        rest = (struct template_value){0};
    is_empty = !template_value_is_true(rest);
    body = run->at;
    do {
        struct template_value key, element;

        take_element(&rest, position++, &key, &element);
        run->variable_count = variable_count;
        for (uint32_t i = 0; i < count; i++)
            declare(run, names[i], i + 1 < count ? key : element);
        run->at = body;
        ending = run_branch(run, !is_empty, element);
        run->parsed += (size_t)(run->at - body);
        if (run->parsed > PARSED_MAX)
            (void)fail(run, ERR_LIMIT, "the template loops too often", (struct slice){0});
    } while (template_value_is_true(rest) && run->err == ERR_OK);
    if (ending == AT_ELSE)
        run_else(run, is_empty);
}

static void print(struct run *run, struct template_value value)
{
    if (run->live && run->err == ERR_OK)
        template_value_print(&run->out, value);
    if (run->out.size > TEMPLATE_OUTPUT_MAX || run->out.failed)
        (void)fail(run, ERR_LIMIT, "the output is too long", (struct slice){0});
}

/* Print the text before the next action, and open that action. Returns false if there is none. */
static bool open_action(struct run *run)
{
    struct slice text = {run->at, 0};
    bool found;

    while (run->at < run->end && !sees(run, "{{"))
        run->at++;
    text.size = (size_t)(run->at - text.data);
    found = takes(run, "{{");
    if (found && run->end - run->at > 1 && *run->at == '-' && isspace((unsigned char)run->at[1])) {
        run->at++;
        while (text.size > 0 && isspace((unsigned char)text.data[text.size - 1]))
            text.size--;
    }
    print(run, (struct template_value){.text = text});
    return found && run->err == ERR_OK;
}

static void run_action(struct run *run)
{
    uint32_t variable_count = run->variable_count;
    struct template_value value;

    if (takes(run, "/*")) {
        while (run->at < run->end && !sees(run, "*/"))
            run->at++;
        (void)takes(run, "*/");
        close_action(run);
    } else if (takes_keyword(run, "if")) {
        run_conditional(run, false);
    } else if (takes_keyword(run, "with")) {
        run_conditional(run, true);
    } else if (takes_keyword(run, "range")) {
        run_range(run);
    } else {
        if (read_statement(run, &value))
            print(run, value);
        return;
    }
    run->variable_count = variable_count;
}

/* After AT_ELSE, that action is still open. */
static enum ending run_list(struct run *run)
{
    while (open_action(run)) {
        if (takes_keyword(run, "else"))
            return AT_ELSE;
        if (takes_keyword(run, "end")) {
            close_action(run);
            return AT_END;
        }
        run_action(run);
    }
    return AT_EOF;
}

/* ---- A whole template ---------------------------------------------------------------------- */

/* Without `out`, only parse. */
static enum err run_template(struct slice text, const struct template_data *data, struct bytes *out)
{
    static const char *const fields[][2] = {{"labels", "Labels"},
                                            {"externalLabels", "ExternalLabels"},
                                            {"externalURL", "ExternalURL"},
                                            {"value", "Value"}};
    struct job_memory memory = {.limit = MEMORY_MAX};
    struct run run = {.at = text.data,
                      .end = text.data + text.size,
                      .data = data,
                      .live = out != NULL,
                      .dot.kind = TEMPLATE_ROOT,
                      .arena = {.memory = &memory, .what = "a template"}};

    declare(&run, (struct slice){0}, run.dot);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        declare(&run, slice_from_text(fields[i][0]),
                field_of(&run, run.dot, slice_from_text(fields[i][1])));
    for (uint32_t i = 0; i < data->member_count; i++)
        declare(&run, slice_from_text(data->members[i].variable), data->members[i].value);
    if (run_list(&run) != AT_EOF)
        (void)fail(&run, ERR_INVALID, "unexpected {{ end }} or {{ else }}", (struct slice){0});
    if (out != NULL && run.err == ERR_OK)
        bytes_put(out, run.out.data, run.out.size);
    bytes_fini(&run.out);
    bytes_fini(&run.scratch);
    arena_fini(&run.arena);
    return run.err;
}

enum err template_check(struct slice text)
{
    return template_check_with(text, &(struct template_data){.value = 0});
}

enum err template_check_with(struct slice text, const struct template_data *data)
{
    return text.size == 0 ? ERR_OK : run_template(text, data, NULL);
}

enum err template_expand(struct slice text, const struct template_data *data, struct bytes *out)
{
    enum err err = text.size == 0 ? ERR_OK : run_template(text, data, out);

    if (err != ERR_OK && err != ERR_END)
        template_value_put(out, "<error expanding template: %s>", err_detail());
    return err;
}
