#include "node/rollups/compute/influxql_remedy.h"

#include "node/query/influxql/parse/influxql_parse.h"
#include "storage/catalog/pattern.h"
#include "storage/text/number_text.h"
#include "storage/text/quoted_text.h"
#include "storage/text/shell_word.h"

struct remedy_writer {
    const struct influxql_remedy *remedy;
    struct tag tag; /* The uplink's. Its texts are empty if it adds none. */
    struct bytes text;
    uint32_t table_count;
    bool is_inexact; /* The condition has a part that would mean something else at the center. */
};

/* ---- Words --------------------------------------------------------------------------------- */

static void spell_name(struct bytes *out, struct slice name)
{
    if (influxql_parse_needs_quotes(name))
        quoted_text_influxql(out, '"', name);
    else
        bytes_put(out, name.data, name.size);
}

/* The lexer removes only the backslash before a slash, and ends a pattern at a newline. */
static void spell_pattern(struct bytes *out, const char *text)
{
    bytes_put_u8(out, '/');
    for (; *text != '\0'; text++) {
        bool is_escaped = *text == '\\' && text[1] != '\0';

        text += is_escaped;
        if (is_escaped || *text == '/' || *text == '\n')
            bytes_put_u8(out, '\\');
        bytes_put(out, *text == '\n' ? "n" : text, 1);
    }
    bytes_put_u8(out, '/');
}

static void spell_number(struct remedy_writer *writer, const struct influxql_expr *expr)
{
    char text[NUMBER_TEXT_CAPACITY];
    char *end = expr->kind == INFLUXQL_NUMBER     ? number_text_float(text, expr->bits, false)
                : expr->kind == INFLUXQL_UNSIGNED ? number_text_uint(text, expr->bits)
                                                  : number_text_int(text, expr->integer);

    bytes_put(&writer->text, text, (size_t)(end - text));
    if (expr->kind == INFLUXQL_NUMBER && memchr(text, '.', (size_t)(end - text)) == NULL)
        bytes_put_text(&writer->text, ".0");
    if (expr->kind == INFLUXQL_DURATION)
        bytes_put_text(&writer->text, "ns");
}

/* ---- The condition ------------------------------------------------------------------------- */

/* A tag gets a cast, since another site may have sent a field of its name. If this site has none
 * of the tables, only the center can tell what a name is. */
static void spell_column(struct remedy_writer *writer, const struct influxql_expr *expr)
{
    const struct influxql_from *from = writer->remedy->from;
    struct slice name = slice_from_text(expr->text);
    bool may_be_tag = expr->cast == INFLUXQL_CAST_NONE && strcmp(expr->text, "_name") != 0;
    unsigned cast = expr->cast;
    char renamed[NAME_SIZE_MAX + 1];

    for (uint32_t i = 0; may_be_tag && i < from->count; i++)
        may_be_tag = !influxql_where_has_field(expr, from->tables[i]);
    if (may_be_tag && from->count > 0)
        cast = INFLUXQL_CAST_TAG;
    if ((may_be_tag || cast == INFLUXQL_CAST_TAG) &&
        uplink_destination_renames(writer->tag.name, name)) {
        memcpy(renamed, name.data, name.size);
        renamed[name.size] = '_';
        name = (struct slice){renamed, name.size + 1};
    }
    writer->is_inexact |= cast >= INFLUXQL_CAST_ROW;
    spell_name(&writer->text, name);
    if (cast != INFLUXQL_CAST_NONE && cast < INFLUXQL_CAST_ROW) {
        bytes_put_text(&writer->text, "::");
        bytes_put_text(&writer->text, influxql_tree_cast_name(cast));
    }
}

static void spell_expr(struct remedy_writer *writer, const struct influxql_expr *expr);

/* An operand of AND needs parentheses only if it is an OR. */
static void spell_operand(struct remedy_writer *writer, const struct influxql_expr *operand,
                          bool is_in_list)
{
    bool is_bare = operand->kind != INFLUXQL_BINARY ||
                   (is_in_list && !influxql_tree_is_op(operand, INFLUXQL_OR));

    bytes_put_text(&writer->text, is_bare ? "" : "(");
    spell_expr(writer, operand);
    bytes_put_text(&writer->text, is_bare ? "" : ")");
}

/* The recursion is at most INFLUXQL_DEPTH_MAX deep. */
static void spell_expr(struct remedy_writer *writer, const struct influxql_expr *expr)
{
    struct bytes *out = &writer->text;

    if (expr->kind <= INFLUXQL_DURATION) {
        spell_number(writer, expr);
    } else if (expr->kind == INFLUXQL_BOOLEAN) {
        bytes_put_text(out, expr->integer != 0 ? "true" : "false");
    } else if (expr->kind == INFLUXQL_TEXT) {
        quoted_text_influxql(out, '\'', slice_from_text(expr->text));
    } else if (expr->kind == INFLUXQL_PATTERN) {
        spell_pattern(out, expr->text);
    } else if (expr->kind == INFLUXQL_NAME) {
        spell_column(writer, expr);
    } else if (expr->kind == INFLUXQL_BINARY) {
        for (const struct influxql_expr *one = expr->first; one != NULL; one = one->next) {
            spell_operand(writer, one, influxql_tree_is_list(expr));
            bytes_put_text(out, one->next != NULL ? " " : "");
            bytes_put_text(out, one->next != NULL ? influxql_tree_op_name(expr->op) : "");
            bytes_put_text(out, one->next != NULL ? " " : "");
        }
    } else if (expr->kind == INFLUXQL_CALL && strcmp(expr->text, "now") != 0) {
        spell_name(out, slice_from_text(expr->text));
        bytes_put_u8(out, '(');
        for (const struct influxql_expr *one = expr->first; one != NULL; one = one->next) {
            spell_expr(writer, one);
            bytes_put_text(out, one->next != NULL ? ", " : "");
        }
        bytes_put_u8(out, ')');
    } else {
        writer->is_inexact = true;
    }
}

static void spell_bound(struct bytes *out, const char *op, int64_t time_ns)
{
    char text[NUMBER_TEXT_CAPACITY];
    char *end = number_text_time(text, time_ns, 0, &(struct number_text_date){0});

    bytes_put_text(out, " AND time ");
    bytes_put_text(out, op);
    quoted_text_influxql(out, '\'', (struct slice){text, (size_t)(end - text)});
}

static void spell_where(struct remedy_writer *writer)
{
    const struct influxql_where *where = &writer->remedy->where;
    struct bytes *out = &writer->text;

    bytes_put_text(out, " WHERE ");
    spell_name(out, writer->tag.name);
    bytes_put_text(out, "::tag = ");
    quoted_text_influxql(out, '\'', writer->tag.value);
    if (where->rest != NULL) {
        bytes_put_text(out, " AND ");
        spell_operand(writer, where->rest, true);
    }
    if (where->from_ns != INT64_MIN)
        spell_bound(out, ">= ", where->from_ns);
    if (where->to_ns != INT64_MAX)
        spell_bound(out, "< ", where->to_ns);
}

/* ---- The tables ---------------------------------------------------------------------------- */

bool influxql_remedy_covers(const struct influxql_job *with, const struct influxql_source *source,
                            const struct job_database *policy)
{
    static const struct influxql_source unnamed = {.database = "", .policy = ""};
    const struct job_database *only;

    source = source != NULL ? source : &unnamed;
    if (!influxql_from_names_policy(with, source))
        return influxql_site_holds(with->site, slice_from_text(with->statement->database), policy);
    return influxql_from_policy(with, source, &only) == ERR_OK && only == policy;
}

/* A source that names its database and no policy stands for just the policy of that name. */
static void begin_source(struct remedy_writer *writer)
{
    bytes_put_text(&writer->text, writer->table_count++ == 0 ? " FROM " : ", ");
    spell_name(&writer->text, writer->remedy->destination->into);
    bytes_put_text(&writer->text, "..");
}

/* Append those of the uplink's tables that a name or a pattern matches. NULL matches all. */
static enum err spell_listed(struct remedy_writer *writer, const struct influxql_expr *table)
{
    struct slice list = writer->remedy->destination->tables;
    struct reader names = reader_on(list.data, list.size);
    struct pattern *pattern = NULL;
    enum err err = ERR_OK;

    if (table != NULL && table->kind == INFLUXQL_PATTERN)
        err = pattern_new(slice_from_text(table->text), PATTERN_ANYWHERE, "tables", &pattern);
    while (err == ERR_OK && reader_left(&names) > 0) {
        struct slice name = reader_slice(&names, NAME_SIZE_MAX);
        bool matches = table == NULL || slice_equal(name, slice_from_text(table->text));

        if (pattern != NULL)
            err = pattern_test(pattern, name, &matches);
        if (err == ERR_OK && matches) {
            begin_source(writer);
            spell_name(&writer->text, name);
        }
    }
    pattern_free(pattern);
    return err;
}

static enum err spell_table(struct remedy_writer *writer, const struct influxql_expr *table)
{
    if (writer->remedy->destination->tables.size > 0)
        return spell_listed(writer, table);
    begin_source(writer);
    if (table == NULL || table->kind == INFLUXQL_PATTERN)
        spell_pattern(&writer->text, table != NULL ? table->text : ".*");
    else
        spell_name(&writer->text, slice_from_text(table->text));
    return ERR_OK;
}

/* ---- The command --------------------------------------------------------------------------- */

static enum err spell_statement(struct remedy_writer *writer)
{
    const struct influxql_remedy *remedy = writer->remedy;
    const struct influxql_clauses *clauses = &remedy->with->statement->clauses;
    enum err err = ERR_OK;

    bytes_put_text(&writer->text, "DELETE");
    if (clauses->fields != NULL) {
        bytes_put_text(&writer->text, " FIELD ");
        spell_name(&writer->text, slice_from_text(clauses->fields->text));
    }
    if (clauses->sources == NULL)
        err = spell_table(writer, NULL);
    for (const struct influxql_source *source = clauses->sources;
         source != NULL && err == ERR_OK && writer->text.size <= INFLUXQL_REMEDY_SIZE_MAX;
         source = source->next) {
        if (influxql_remedy_covers(remedy->with, source, remedy->policy))
            err = spell_table(writer, source->table);
    }
    if (err != ERR_OK || writer->table_count == 0)
        return err != ERR_OK ? err : ERR_END;
    if (!remedy->destination->is_site)
        return err_set(ERR_INVALID, "it is not a Millrace site, so use its own tools");
    if (!access_split_tag(remedy->destination->tag, &writer->tag))
        return err_set(ERR_INVALID, "the uplink adds no tag, so repeat the delete there only if no "
                                    "other site writes such rows");
    spell_where(writer);
    if (writer->text.failed)
        return err_set(ERR_NO_MEMORY, "there is no memory for the command");
    if (writer->is_inexact || writer->text.size > INFLUXQL_REMEDY_SIZE_MAX)
        return err_set(ERR_LIMIT, "repeat the delete there, with the site's tag as a condition");
    return ERR_OK;
}

enum err influxql_remedy_put(const struct influxql_remedy *remedy, struct bytes *out)
{
    struct remedy_writer writer = {.remedy = remedy};
    enum err err = spell_statement(&writer);

    if (err == ERR_OK) {
        bytes_put_text(out, "millrace query");
        shell_word_put(out, bytes_text(&writer.text));
        if (out->failed)
            err = err_set(ERR_NO_MEMORY, "there is no memory for the command");
    }
    bytes_fini(&writer.text);
    return err;
}
