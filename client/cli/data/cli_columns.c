#include "client/cli/data/cli_columns.h"

#include "client/cli/data/cli_influxql.h"
#include "client/cli/output/cli_row.h"
#include "client/lib/client_policy.h"

enum err cli_columns_tags(struct millrace *m, uint32_t timeout_ms, struct slice table,
                          struct bytes *out)
{
    char name[NAME_SIZE_MAX + 1];
    struct millrace_query query = {.table = name, .about = "labels", .timeout_ms = timeout_ms};
    struct millrace_result *result;
    struct millrace_value tag;
    enum millrace_code code;

    (void)snprintf(name, sizeof name, "%.*s", (int)table.size, table.data);
    code = millrace_query(m, &query, &result);
    if (code == MILLRACE_NOT_FOUND)
        return ERR_OK;
    if (code != MILLRACE_OK)
        return err_set((enum err)code, "cannot read the tag keys of the table: %s",
                       millrace_last_error(m));
    for (size_t i = 0; i < millrace_result_rows(result) && i < CLI_ROW_TAGS_MAX; i++)
        if (millrace_result_get(result, i, 0, &tag))
            bytes_put_string(out, tag.as.s.data, tag.as.s.size);
    millrace_result_free(result);
    return out->failed ? err_set(ERR_NO_MEMORY, "the tags of the table") : ERR_OK;
}

enum err cli_columns_declare(struct millrace *m, struct line *row, bool any_bytes)
{
    struct table *table;
    uint32_t series = 0;
    enum err err = client_policy_follow(m);

    if (err == ERR_OK)
        err = names_series(m->names, row->table, row->tags, row->tag_count, &series);
    if (err != ERR_OK)
        return err;
    m->encoding = any_bytes ? ENCODING_BYTES : ENCODING_UTF8;
    table = names_table(m->names, names_series_at(m->names, series)->table);
    err = client_declare(m, table, row->fields, row->field_count);
    for (uint32_t i = 0; i < row->field_count && err == ERR_OK; i++) {
        struct field *field;

        err = names_field(table, row->fields[i].name.data, row->fields[i].name.size, &field);
        if (err == ERR_OK)
            row->fields[i].type = field->type;
    }
    return err;
}

enum err cli_columns_look_up(struct millrace *m, struct line *row)
{
    char table[NAME_SIZE_MAX + 1], statement[CLI_INFLUXQL_NAME_SIZE + 128];
    struct statement_item cells[2];
    struct bytes response = {0};
    struct reader reader;
    enum err err;

    (void)snprintf(table, sizeof table, "%.*s", (int)row->table.size, row->table.data);
    (void)snprintf(statement, sizeof statement, "SHOW FIELD KEYS FROM %s",
                   cli_influxql_name(table).text);
    err = cli_influxql_fetch(m, statement, NULL, &response);
    reader = reader_on(response.data, response.size);
    while (err == ERR_OK && cli_influxql_row(&reader, cells, 2))
        for (uint32_t i = 0; i < row->field_count; i++)
            for (int type = FIELD_FLOAT;
                 type < FIELD_TYPE_END && slice_equal(cells[0].text, row->fields[i].name); type++)
                if (slice_is(cells[1].text, field_type_name((enum field_type)type)))
                    row->fields[i].type = (enum field_type)type;
    bytes_fini(&response);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

bool cli_columns_are_none(struct millrace *m, uint32_t timeout_ms)
{
    struct millrace_query query = {.about = "tables", .timeout_ms = timeout_ms};
    struct millrace_result *result = NULL;
    enum millrace_code code = millrace_query(m, &query, &result);
    bool are_none =
        code == MILLRACE_NOT_FOUND || (code == MILLRACE_OK && millrace_result_rows(result) == 0);

    millrace_result_free(result);
    return are_none;
}
