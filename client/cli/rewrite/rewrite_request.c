#include "client/cli/rewrite/rewrite_request.h"

#include <stdlib.h>

#include "client/cli/common/cli_time.h"
#include "storage/text/shell_word.h"

/* ---- Options ------------------------------------------------------------------------------- */

static bool is_name(const char *name)
{
    return name[0] != '\0' && strlen(name) <= NAME_SIZE_MAX;
}

/* Cut "NAME=REST" at its first "=", and return the rest. NULL if a part is missing. */
static char *cut_name(char *text)
{
    char *sign = strchr(text, '=');

    if (sign == NULL || sign == text || sign - text > NAME_SIZE_MAX || sign[1] == '\0')
        return NULL;
    *sign = '\0';
    return sign + 1;
}

static int add_tag(struct rewrite_request *request, const char *name, const char *value)
{
    if (rewrite_request_tag(request, name) != NULL)
        return cli_usage("rewrite", "tag \"%s\" is changed twice", name);
    if (strchr(name, ',') != NULL || strcmp(name, "time") == 0)
        return cli_usage("rewrite", "\"%s\" is not the name of one tag", name);
    if (request->tag_count == REWRITE_TAGS_MAX)
        return cli_usage("rewrite", "one command changes up to %d tags", REWRITE_TAGS_MAX);
    request->tags[request->tag_count++] = (struct rewrite_tag){name, value};
    return CLI_OK;
}

int rewrite_request_set_tag(const struct cli_option *option, char *value)
{
    struct cli_list items = {0};
    int code = CLI_OK;

    if (!cli_list_add(&items, value))
        return cli_option_refuse(option, value, "expected TAG=VALUE");
    for (size_t i = 0; i < items.count && code == CLI_OK; i++) {
        char *name = (char *)(uintptr_t)items.items[i], *rest = cut_name(name);

        code = rest == NULL ? cli_option_refuse(option, name, "expected TAG=VALUE")
                            : add_tag(option->ctx, name, rest);
    }
    return code;
}

int rewrite_request_drop_tag(const struct cli_option *option, char *value)
{
    struct cli_list items = {0};
    int code = CLI_OK;

    if (!cli_list_add(&items, value))
        return cli_option_refuse(option, value, "expected the name of a tag");
    for (size_t i = 0; i < items.count && code == CLI_OK; i++)
        code = !is_name(items.items[i]) || strchr(items.items[i], '=') != NULL
                   ? cli_option_refuse(option, items.items[i],
                                       "expected the name of a tag; --where selects its value")
                   : add_tag(option->ctx, items.items[i], "");
    return code;
}

/* Returns NULL, after a message, if there are too many. */
static struct rewrite_field *add_field(struct rewrite_request *request, const char *name)
{
    const struct rewrite_field *known = rewrite_request_field(request, name);

    if (known != NULL)
        return &request->fields[known - request->fields];
    if (request->field_count == REWRITE_FIELDS_MAX) {
        cli_usage("rewrite", "one command changes up to %d fields", REWRITE_FIELDS_MAX);
        return NULL;
    }
    request->fields[request->field_count].name = name;
    return &request->fields[request->field_count++];
}

int rewrite_request_rename_field(const struct cli_option *option, char *value)
{
    const char *new_name = cut_name(value);
    struct rewrite_field *field;

    if (new_name == NULL || !is_name(new_name))
        return cli_option_refuse(option, value, "expected OLD=NEW");
    if (strchr(new_name, '=') != NULL)
        return cli_usage("rewrite", "give --rename-field once for each field");
    if (strcmp(value, new_name) == 0 || strcmp(new_name, "time") == 0)
        return cli_usage("rewrite", "field \"%s\" cannot be renamed to \"%s\"", value, new_name);
    if ((field = add_field(option->ctx, value)) == NULL)
        return CLI_USAGE;
    if (field->new_name != NULL)
        return cli_usage("rewrite", "field \"%s\" is renamed twice", value);
    field->new_name = new_name;
    return CLI_OK;
}

int rewrite_request_scale(const struct cli_option *option, char *value)
{
    const char *text = cut_name(value);
    struct rewrite_field *field;

    if (text == NULL)
        return cli_option_refuse(option, value, "expected FIELD=FACTOR[,OFFSET]");
    if ((field = add_field(option->ctx, value)) == NULL)
        return CLI_USAGE;
    if (field->scale_text != NULL)
        return cli_usage("rewrite", "field \"%s\" is scaled twice", value);
    if (rewrite_scale_parse(text, &field->scale) != ERR_OK)
        return cli_usage("rewrite", "--scale %s=%s: %s", value, text, err_detail());
    field->scale_text = text;
    return CLI_OK;
}

/* ---- Lookups ------------------------------------------------------------------------------- */

const struct rewrite_tag *rewrite_request_tag(const struct rewrite_request *request,
                                              const char *name)
{
    for (uint32_t i = 0; i < request->tag_count; i++)
        if (strcmp(request->tags[i].name, name) == 0)
            return &request->tags[i];
    return NULL;
}

const struct rewrite_field *rewrite_request_field(const struct rewrite_request *request,
                                                  const char *name)
{
    for (uint32_t i = 0; i < request->field_count; i++)
        if (strcmp(request->fields[i].name, name) == 0)
            return &request->fields[i];
    return NULL;
}

bool rewrite_request_is_in_place(const struct rewrite_request *request)
{
    return !rewrite_request_moves_rows(request) && request->fields[0].new_name == NULL;
}

static bool is_negated(const struct millrace_condition *condition)
{
    return condition->op[0] == '!';
}

bool rewrite_request_fixes(const struct rewrite_request *request, const char *tag)
{
    const struct cli_select *rows = &request->rows;

    for (size_t i = 0; i < rows->conditions.count; i++)
        if (strcmp(rows->where[i].tag, tag) == 0 && !is_negated(&rows->where[i]))
            return true;
    return false;
}

/* ---- Checks -------------------------------------------------------------------------------- */

/* Whether a condition on a changed tag fails for its new value. */
static bool excludes_targets(const struct rewrite_request *request)
{
    for (size_t i = 0; i < request->rows.conditions.count; i++) {
        const struct millrace_condition *condition = &request->rows.where[i];
        const struct rewrite_tag *tag = rewrite_request_tag(request, condition->tag);

        if (tag != NULL && (strcmp(tag->value, condition->value) == 0) == is_negated(condition))
            return true;
    }
    return false;
}

static int check_selection(struct cli_select *rows)
{
    int code = rows->table == NULL ? cli_usage("rewrite", "--table is required")
                                   : cli_select_conditions(rows, false);

    if (code != CLI_OK)
        return code;
    if (rows->conditions.count > QUERY_TAGS_MAX)
        return cli_usage("rewrite", "--where takes up to %d conditions", QUERY_TAGS_MAX);
    for (size_t i = 0; i < rows->conditions.count; i++)
        if (strchr(rows->where[i].op, '~') != NULL)
            return cli_usage("rewrite", "--where takes no regular expression");
    rows->from_ns = rows->has_from ? rows->from_ns : INT64_MIN;
    rows->to_ns = rows->has_to ? rows->to_ns : INT64_MAX;
    return rows->from_ns < rows->to_ns ? CLI_OK
                                       : cli_usage("rewrite", "--from must be before --to");
}

static int check_field(const struct rewrite_request *request, const struct rewrite_field *field)
{
    const struct rewrite_field *first = &request->fields[0];

    if (request->field != NULL && strcmp(request->field, field->name) != 0)
        return cli_usage("rewrite", "--field %s leaves out field \"%s\"", request->field,
                         field->name);
    if (rewrite_request_moves_rows(request))
        return CLI_OK;
    if (field->new_name != NULL && rewrite_request_field(request, field->new_name) != NULL)
        return cli_usage("rewrite",
                         "\"%s\" is both an old and a new name: use the old name in --scale, and "
                         "one command for each step of a series of renames",
                         field->new_name);
    if ((field->new_name == NULL) != (first->new_name == NULL))
        return cli_usage("rewrite",
                         "one of the fields \"%s\" and \"%s\" is renamed, and the other is scaled "
                         "in place: use one command for each",
                         first->name, field->name);
    return CLI_OK;
}

static int compare_conditions(const void *left, const void *right)
{
    const struct millrace_condition *a = left, *b = right;
    int order = strcmp(a->tag, b->tag);

    order = order != 0 ? order : strcmp(a->op, b->op);
    return order != 0 ? order : strcmp(a->value, b->value);
}

int rewrite_request_check(struct rewrite_request *request)
{
    struct cli_select *rows = &request->rows;
    const struct rewrite_tag *tag = &request->tags[0];
    int code = check_selection(rows);

    if (code != CLI_OK)
        return code;
    if (!rewrite_request_moves_rows(request) && request->field_count == 0)
        return cli_usage("rewrite", "say what to change, with --set-tag, --drop-tag, "
                                    "--rename-table, --rename-field or --scale");
    if (request->new_table != NULL &&
        (!is_name(request->new_table) || strcmp(request->new_table, rows->table) == 0))
        return cli_usage("rewrite", "--rename-table needs a new name of 1 to %d bytes",
                         NAME_SIZE_MAX);
    /* Tags and fields begin with their names. */
    qsort(request->tags, request->tag_count, sizeof *request->tags, array_compare_text);
    qsort(request->fields, request->field_count, sizeof *request->fields, array_compare_text);
    qsort(request->filters, request->filter_count, sizeof *request->filters, array_compare_text);
    qsort(rows->where, rows->conditions.count, sizeof *rows->where, compare_conditions);
    for (uint32_t i = 0; i < request->field_count && code == CLI_OK; i++)
        code = check_field(request, &request->fields[i]);
    if (code == CLI_OK && request->new_table == NULL && request->tag_count > 0 &&
        request->field_count > 0 && !excludes_targets(request))
        return cli_usage("rewrite",
                         "the selection would include the rows that get the new tags, so their "
                         "fields could be converted twice: select the old value of tag \"%s\" with "
                         "--where, or change the fields first, and the tags with a second command",
                         tag->name);
    if (code == CLI_OK && rewrite_request_is_in_place(request))
        return cli_option_forbid("rewrite", "replace allow-duplicates ",
                                 "a scale in place moves no rows");
    return code;
}

/* ---- As text ------------------------------------------------------------------------------- */

/* The value is `name`, `joint` and `value`. Options on tags take lists (cli_list.h). */
static void list_option(struct bytes *out, const char *option, const char *name, const char *joint,
                        const char *value)
{
    const char *parts[] = {name, joint, value};
    bool is_list = strcmp(option, "where") == 0 || text_has_suffix(option, "-tag");

    bytes_put(out, option, strlen(option) + 1);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        for (const char *at = parts[i]; *at != '\0'; at++) {
            if (is_list && (*at == ',' || *at == '\\'))
                bytes_put_text(out, "\\");
            bytes_put(out, at, 1);
        }
    }
    bytes_put_u8(out, 0);
}

/* A relative time stays as it was typed, so that a later repeat has the same text. */
static void put_bound(struct bytes *out, const char *option, const char *typed, int64_t time_ns)
{
    char text[CLI_TIME_SIZE];
    bool is_relative = typed[0] == '-' || typed[0] == '+' ||
                       slice_starts_with_any_case(slice_from_text(typed), "now");

    cli_time_format(time_ns, text);
    list_option(out, option, is_relative ? typed : text, "", "");
}

void rewrite_request_list(const struct rewrite_request *request, unsigned parts, struct bytes *out)
{
    const struct cli_select *rows = &request->rows;
    bool rest = (parts & REWRITE_REST) != 0;

    for (size_t i = 0; (parts & REWRITE_WHERE) != 0 && i < rows->conditions.count; i++)
        list_option(out, "where", rows->where[i].tag, rows->where[i].op, rows->where[i].value);
    if ((parts & REWRITE_FROM) != 0 && rows->has_from)
        put_bound(out, "from", rows->from, rows->from_ns);
    if ((parts & REWRITE_TO) != 0 && rows->has_to)
        put_bound(out, "to", rows->to, rows->to_ns);
    for (uint32_t i = 0; rest && i < request->filter_count; i++)
        list_option(out, "if", request->filters[i], "", "");
    if (rest && request->field != NULL)
        list_option(out, "field", request->field, "", "");
    if (rest && request->new_table != NULL)
        list_option(out, "rename-table", request->new_table, "", "");
    for (uint32_t i = 0; (parts & REWRITE_TAGS) != 0 && i < request->tag_count; i++) {
        const struct rewrite_tag *tag = &request->tags[i];
        bool drops = tag->value[0] == '\0';

        list_option(out, drops ? "drop-tag" : "set-tag", tag->name, drops ? "" : "=", tag->value);
    }
    for (uint32_t i = 0; rest && i < request->field_count; i++) {
        const struct rewrite_field *field = &request->fields[i];

        if (field->scale_text != NULL)
            list_option(out, "scale", field->name, "=", field->scale_text);
        if (field->new_name != NULL)
            list_option(out, "rename-field", field->name, "=", field->new_name);
    }
}

void rewrite_request_put(const struct rewrite_request *request, unsigned parts, struct bytes *out)
{
    struct bytes list = {0};
    struct slice value;

    rewrite_request_list(request, parts, &list);
    for (size_t at = 0; at < list.size && !list.failed; at += value.size + 1) {
        const char *option = (const char *)list.data + at;

        at += strlen(option) + 1;
        value = slice_from_text((const char *)list.data + at);
        bytes_put_text(out, " --");
        bytes_put_text(out, option);
        shell_word_put(out, value);
    }
    out->failed |= list.failed;
    bytes_fini(&list);
}
