#include "client/common/payload/payload_lines.h"

#include <stdlib.h>

/* Copy what the parser has unescaped, since its next line overwrites that. */
static enum err keep(struct payload *payload, struct slice text, struct slice *part)
{
    if ((uintptr_t)part->data - (uintptr_t)text.data < text.size)
        return ERR_OK;
    return payload_build_join(payload, *part, PAYLOAD_TEXT(""), PAYLOAD_TEXT(""), part);
}

/* Other text can pass for line protocol, and would then get a table for each message. */
static enum err check_table(struct payload *payload, const struct line *line)
{
    if (memchr(line->table.data, '=', line->table.size) != NULL) /* As in "T=21.5 H=40". */
        return err_set(ERR_INVALID, "it begins with NAME=VALUE instead of a table");
    if (payload->has_table)
        return ERR_OK;
    if (!payload_tables_is_name(line->table))
        return err_set(ERR_INVALID, "its table does not look like a name");
    if (payload_tables_admit(&payload->tables, payload->message->topic, line))
        return ERR_OK;
    /* Earlier messages of the topic became fields, so the user has to learn of the change. */
    payload_build_leave_out(
        payload, PAYLOAD_TEXT("table"),
        "the topic has named too many tables, so the message is stored as text; "
        "set table or format in a rule");
    return err_set(ERR_INVALID, "it names yet another table");
}

static enum err add_series(struct payload *payload, struct slice text, struct line *line)
{
    enum err err = payload->rule->format == PAYLOAD_AUTO ? check_table(payload, line) : ERR_OK;

    if (err == ERR_OK && !payload->has_table) {
        err = keep(payload, text, &line->table);
        payload->table = line->table;
    }
    for (struct tag *tag = line->tags; tag < line->tags + line->tag_count; tag++) {
        if (err == ERR_OK)
            err = keep(payload, text, &tag->name);
        if (err == ERR_OK)
            err = keep(payload, text, &tag->value);
        if (err == ERR_OK)
            err = payload_build_tag(payload, tag->name, tag->value);
    }
    return err == ERR_OK ? payload_build_series(payload) : err;
}

static enum err add_fields(struct payload *payload, struct slice text, struct line *line)
{
    struct payload_time time = {.ns = line->has_time ? line->time_ns : 0, .is_own = line->has_time};
    uint32_t row = 0;
    enum err err = payload_build_row(payload, time, &row);

    for (uint32_t i = 0; i < line->field_count && err == ERR_OK; i++) {
        struct line_field *field = &line->fields[i];

        err = keep(payload, text, &field->name);
        field->is_inferred = false;
        if (field->type != FIELD_STRING)
            field->text = (struct slice){0};
        else if (err == ERR_OK)
            err = keep(payload, text, &field->text);
        if (err == ERR_OK)
            err = payload_build_value(payload, row, field);
    }
    return err;
}

enum err payload_lines_rows(struct payload *payload, struct slice text)
{
    uint32_t tag_count = payload->tag_count - !payload->rule->omits_topic; /* Without `topic`. */
    struct tag tags[TAG_COUNT_MAX];
    struct line_parser parser;
    enum err err;

    if (payload->line == NULL && (payload->line = malloc(sizeof *payload->line)) == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a line");
    memcpy(tags, payload->tags, tag_count * sizeof *tags);
    if (payload->rule->adds_topic) /* The whole topic, since {_field} names no field of a line. */
        tags[tag_count++] = (struct tag){PAYLOAD_SLICE("topic"), payload->message->topic};
    payload->is_verbatim = true;
    line_parser_init(&parser, LINE_TIME_GUESSED);
    line_parser_feed(&parser, text.data, text.size, 0);
    for (;;) {
        if ((err = line_parser_next(&parser, payload->line)) != ERR_OK) {
            err = err == ERR_LIMIT ? ERR_INVALID : err; /* Long text looks like a long name. */
            break;
        }
        memcpy(payload->tags, tags, tag_count * sizeof *tags);
        payload->tag_count = tag_count;
        if ((err = add_series(payload, text, payload->line)) != ERR_OK ||
            (err = add_fields(payload, text, payload->line)) != ERR_OK)
            break;
    }
    err = err == ERR_END ? ERR_OK : err_wrap(err, "line %u", parser.number);
    line_parser_fini(&parser);
    return err;
}
