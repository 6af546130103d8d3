#include "client/cli/data/cli_influxql.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/common/cli.h"
#include "client/cli/output/cli_impact.h"
#include "client/lib/arrow/cursor.h"

enum { CHANGE_TIMEOUT_MS = 3600 * 1000 }; /* A large delete has many steps. */

static struct millrace_text_options text_options(const struct millrace_query *options)
{
    return (struct millrace_text_options){.size = sizeof(struct millrace_text_options),
                                          .consistency = options->consistency,
                                          .timeout_ms = options->timeout_ms};
}

/* The next item of a series or a result. The CLI takes the types from the cells. */
static enum err next_item(struct millrace_cursor *cursor, struct statement_item *ret_item)
{
    enum err err;

    do
        err = cursor_next(cursor, ret_item);
    while (err == ERR_OK &&
           (ret_item->kind == STATEMENT_SHAPE || ret_item->kind == STATEMENT_TYPE));
    return err;
}

/* Such a text may quote stored names. */
static void tell(const char *command, const char *prefix, struct slice text)
{
    (void)fflush(stdout);
    fprintf(stderr, "millrace %s: %s", command, prefix);
    cli_print_clean(stderr, text.data, text.size);
    fputc('\n', stderr);
}

static enum err print_items(const char *command, struct millrace_cursor *cursor,
                            struct cli_sheet *sheet)
{
    struct statement_item item;
    enum err err;

    sheet->quiet = cursor->changes;
    while ((err = next_item(cursor, &item)) == ERR_OK) {
        if (item.kind == STATEMENT_WARNING && cli_impact_was_told(item.text))
            continue;
        if (item.kind == STATEMENT_WARNING)
            tell(command, "warning: ", item.text);
        else if ((err = cli_sheet_take(sheet, &item)) != ERR_OK)
            return err;
        if (cursor_is_in_block(cursor) && cli_sheet_fits(sheet, &cursor->block)) {
            if ((err = cli_sheet_take_block(sheet, &cursor->block, cursor->block_row)) != ERR_OK)
                return err;
            cursor->block_row = cursor->block.rows;
        }
        if (cursor->at == cursor->items.size && (fflush(sheet->out) != 0 || ferror(sheet->out)))
            return err_set(ERR_IO, "standard output cannot be written");
    }
    return err == ERR_END ? ERR_OK : err;
}

/* Print the response to a query that has started with `code`, and close its cursor. */
static int print_response(const char *command, enum millrace_code code,
                          struct millrace_cursor *cursor, struct cli_sheet *sheet)
{
    enum err err = code == MILLRACE_OK ? print_items(command, cursor, sheet) : (enum err)code;

    millrace_cursor_close(cursor);
    if (err == ERR_OK)
        return CLI_OK;
    tell(command, err == ERR_DENIED ? "denied: " : "",
         (struct slice){err_detail(), strlen(err_detail())});
    return err == ERR_UNAVAILABLE ? CLI_UNREACHABLE : CLI_FAILED;
}

static int print_all(const char *command, struct millrace *m, const char *text,
                     const struct millrace_query *options, struct cli_sheet *sheet)
{
    struct millrace_text_options with = text_options(options);
    struct millrace_cursor *cursor = NULL;
    enum millrace_code code = millrace_influxql(m, text, &with, &cursor);

    return print_response(command, code, cursor, sheet);
}

int cli_influxql_promql(struct millrace *m, const char *text, const struct millrace_query *options,
                        struct cli_sheet *sheet)
{
    struct millrace_text_options with = text_options(options);
    struct millrace_cursor *cursor = NULL;
    enum millrace_code code = millrace_promql(m, text, options->from_ns, options->to_ns,
                                              options->every_ns, &with, &cursor);

    return print_response("query", code, cursor, sheet);
}

/* Like print_response(), but print only the warnings. */
static enum err print_warnings(const char *command, const char *prefix, enum millrace_code code,
                               struct millrace_cursor *cursor)
{
    struct statement_item item;
    enum err err = (enum err)code;

    while (err == ERR_OK && (err = next_item(cursor, &item)) == ERR_OK) {
        if (item.kind == STATEMENT_WARNING)
            tell(command, prefix, item.text);
    }
    millrace_cursor_close(cursor);
    return err == ERR_END ? ERR_OK : err;
}

enum err cli_influxql_promql_warnings(const char *command, const char *prefix, struct millrace *m,
                                      const char *text, const struct millrace_query *options)
{
    struct millrace_text_options with = text_options(options);
    struct millrace_cursor *cursor = NULL;
    enum millrace_code code = millrace_promql(m, text, 0, options->to_ns, 0, &with, &cursor);

    return print_warnings(command, prefix, code, cursor);
}

void cli_influxql_warnings(const char *command, struct millrace *m, const char *text,
                           const struct millrace_query *options)
{
    struct millrace_text_options with = text_options(options);
    struct millrace_cursor *cursor = NULL;
    enum millrace_code code = millrace_influxql(m, text, &with, &cursor);

    (void)print_warnings(command, "warning: ", code, cursor);
}

int cli_influxql(struct millrace *m, const char *text, const struct millrace_query *options,
                 struct cli_sheet *sheet)
{
    return print_all("query", m, text, options, sheet);
}

int cli_influxql_change(const char *command, struct millrace *m, const char *text)
{
    struct cli_sheet sheet = {.out = stdout, .format = "table"};
    int code = print_all(command, m, text,
                         &(struct millrace_query){.timeout_ms = CHANGE_TIMEOUT_MS}, &sheet);

    cli_sheet_fini(&sheet);
    return code;
}

/* ---- For commands that use statements themselves ------------------------------------------- */

struct cli_influxql_name cli_influxql_name(const char *name)
{
    struct cli_influxql_name quoted = {"\""};
    size_t size = 1;

    for (size_t i = 0; name[i] != '\0' && i < NAME_SIZE_MAX; i++) {
        if (strchr("\"\\\n", name[i]) != NULL)
            quoted.text[size++] = '\\';
        quoted.text[size++] = name[i] == '\n' ? 'n' : name[i];
    }
    quoted.text[size] = '"';
    return quoted;
}

enum err cli_influxql_fetch(struct millrace *m, const char *text,
                            const struct millrace_query *options, struct bytes *items)
{
    static const struct millrace_query defaults;
    struct millrace_text_options with = text_options(options != NULL ? options : &defaults);
    struct millrace_cursor *cursor = NULL;
    struct statement_item item;
    enum err err = (enum err)millrace_influxql(m, text, &with, &cursor);

    while (err == ERR_OK && (err = next_item(cursor, &item)) == ERR_OK)
        statement_put_item(&item, items);
    millrace_cursor_close(cursor);
    if (err != ERR_END)
        return err;
    return items->failed ? err_set(ERR_NO_MEMORY, "no memory for the response") : ERR_OK;
}

bool cli_influxql_row(struct reader *items, struct statement_item *cells, size_t count)
{
    size_t at = 0;

    while (at < count && statement_get_item(items, &cells[at]) == ERR_OK)
        at += cells[at].kind <= STATEMENT_TIME;
    return at == count;
}
