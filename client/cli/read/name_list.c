#include "client/cli/read/name_list.h"

#include <stdlib.h>

#include "client/cli/read/cell.h"
#include "client/cli/read/csv_cells.h"
#include "client/cli/read/source.h"
#include "client/common/net/token.h"

#define SEPARATORS ",;\t|"

enum { FIRST_CAPACITY = 256, SHOWN_MAX = 70 };

struct rows {
    struct slice rest;   /* The text after the current row. */
    struct slice text;   /* The current row, without its line ending. */
    uint32_t line;       /* The line on which it begins. */
    uint32_t lines_read; /* The line on which it ends. */
};

/* Where a header has put the names. */
struct column {
    char separator;
    uint32_t at;
    uint32_t width;    /* The number of cells in the header. */
    uint32_t token_at; /* The column of the tokens; `width` if there is none. */
};

void name_list_fini(struct name_list *list)
{
    free(list->entries);
    bytes_fini(&list->tokens);
    key_index_fini(&list->index);
    key_index_fini(&list->by_token);
    *list = (struct name_list){0};
}

static struct slice name_at(const void *owner, uint32_t at)
{
    const struct name_list *list = owner;

    return slice_from_text(list->entries[at].name);
}

uint32_t name_list_find(const struct name_list *list, struct slice name)
{
    return key_index_find(&list->index, list, name_at, name, key_hash(name.data, name.size));
}

struct slice name_list_token(const struct name_list *list, uint32_t at)
{
    const struct name_list_entry *entry = &list->entries[at];

    return (struct slice){bytes_text(&list->tokens).data + entry->token_at, entry->token_size};
}

static struct slice token_head_at(const void *owner, uint32_t at)
{
    return (struct slice){name_list_token(owner, at).data, TOKEN_HEAD_SIZE};
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static bool is_separator(char c)
{
    return c != '\0' && strchr(SEPARATORS, c) != NULL;
}

/* A row ends at the first line ending outside a quoted cell. A comment has no cells. */
static void take_row(struct rows *rows)
{
    const char *start = rows->rest.data, *end = start + rows->rest.size, *at = start;
    bool is_quoted = false, may_quote = true;

    rows->line = ++rows->lines_read;
    for (; at < end && (is_quoted || (*at != '\n' && *at != '\r')); at++) {
        if (*at == '"' && may_quote && *start != '#')
            is_quoted = !is_quoted;
        else if (!is_quoted && *at != ' ')
            may_quote = is_separator(*at);
        rows->lines_read += *at == '\n';
    }
    rows->text = (struct slice){start, (size_t)(at - start)};
    at += at < end && *at == '\r';
    at += at < end && *at == '\n';
    rows->rest = (struct slice){at, (size_t)(end - at)};
}

/* A spreadsheet saves an empty row as separators. A lone # is the title of a column. */
static bool is_blank_or_comment(struct slice row)
{
    row = cell_trim(row);
    if (slice_starts_with(row, "#"))
        return row.size == 1 || !is_separator(row.data[1]);
    for (size_t i = 0; i < row.size; i++)
        if (!is_separator(row.data[i]) && row.data[i] != ' ' && row.data[i] != '"')
            return false;
    return true;
}

static bool next_row(struct rows *rows)
{
    while (rows->rest.size > 0) {
        take_row(rows);
        if (!is_blank_or_comment(rows->text))
            return true;
    }
    return false;
}

/* ---- The header ---------------------------------------------------------------------------- */

static struct slice cell_at(const struct csv_cells *cells, uint32_t at)
{
    return cell_trim(csv_cells_at(cells, at));
}

/* The first column with this title, or the number of columns. */
static uint32_t find_title(const struct csv_cells *cells, const char *title)
{
    uint32_t at = 0;

    while (at < cells->count && !slice_is_any_case(cell_at(cells, at), title))
        at++;
    return at;
}

/* Returns how many columns of the row have the title "name". */
static uint32_t find_column(struct slice row, struct csv_cells *cells, struct column *ret_column)
{
    uint32_t found = 0;

    for (const char *separator = SEPARATORS; *separator != '\0' && found == 0; separator++) {
        if (csv_cells_split(cells, row, *separator) != ERR_OK)
            continue;
        for (uint32_t at = 0; at < cells->count; at++) {
            if (slice_is_any_case(cell_at(cells, at), "name")) {
                *ret_column =
                    (struct column){*separator, at, cells->count, find_title(cells, "token")};
                found++;
            }
        }
    }
    return found;
}

/* If there is a header, move `rows` to it. */
static enum err find_header(struct rows *rows, struct csv_cells *cells, struct column *ret_column)
{
    struct rows ahead = *rows;
    uint32_t found = 0;

    for (uint32_t i = 0; i < NAME_LIST_HEADER_ROWS && found == 0 && next_row(&ahead); i++)
        found = find_column(ahead.text, cells, ret_column);
    if (found > 0)
        *rows = ahead;
    return found <= 1 ? ERR_OK : err_set(ERR_INVALID, "several columns are called name; keep one");
}

/* Another title is a valid name too, and would become a client. */
static bool is_like_a_title(struct slice name)
{
    static const char *const titles[] = {
        "names",  "id",       "client",    "clients",       "client_id",   "clientid",
        "device", "devices",  "device_id", "deviceid",      "device_name", "devicename",
        "host",   "hostname", "serial",    "serial_number", "mac",         "deveui"};

    for (size_t i = 0; i < sizeof titles / sizeof *titles; i++)
        if (slice_is_any_case(name, titles[i]))
            return true;
    return false;
}

/* ---- Names --------------------------------------------------------------------------------- */

static enum err add_name(struct name_list *list, struct slice name, uint32_t line)
{
    uint32_t earlier = name_list_find(list, name);
    int shown = name.size < SHOWN_MAX ? (int)name.size : SHOWN_MAX;

    if (!access_is_name(name) && slice_contains(name, TOKEN_PREFIX))
        return err_set(ERR_INVALID,
                       "expected the columns name and token, with a comma between them");
    if (!access_is_name(name))
        return err_set(ERR_INVALID, "\"%.*s\": " ACCESS_NAME_RULE, shown, name.data);
    if (earlier != KEY_INDEX_NONE)
        return err_set(ERR_INVALID, "%.*s is also on line %u; each client needs its own name",
                       shown, name.data, list->entries[earlier].line);
    if (list->count == 0 && list->header_line == 0 && is_like_a_title(name))
        return err_set(ERR_INVALID,
                       "\"%.*s\" looks like a header; change it to \"name\", or put that line "
                       "above it if it is a client",
                       shown, name.data);
    if (list->count == ACCESS_CLIENTS_MAX)
        return err_set(ERR_LIMIT, "a site has at most %d clients", (int)ACCESS_CLIENTS_MAX);
    if (!ARRAY_GROW(list->entries, list->capacity, list->count, FIRST_CAPACITY) ||
        key_index_reserve(&list->index, 1) != ERR_OK)
        return err_set(ERR_NO_MEMORY, "no memory for %u names", list->count);
    list->entries[list->count] = (struct name_list_entry){.line = line};
    memcpy(list->entries[list->count].name, name.data, name.size);
    key_index_add(&list->index, key_hash(name.data, name.size), list->count++);
    return ERR_OK;
}

/* Give the last entry its token. A spreadsheet that fills a column counts up the end of a text, so
 * only the starts are compared. */
static enum err add_token(struct name_list *list, struct slice token)
{
    struct name_list_entry *entry = &list->entries[list->count - 1];
    struct slice head = {token.data, TOKEN_HEAD_SIZE};
    uint64_t hash;
    uint32_t earlier;

    if (token.size == 0)
        return ERR_OK;
    if (token_check(token.data, token.size) != ERR_OK)
        return err_wrap(ERR_INVALID, "%s", entry->name);
    hash = key_hash(head.data, head.size);
    earlier = key_index_find(&list->by_token, list, token_head_at, head, hash);
    if (earlier != KEY_INDEX_NONE)
        return err_set(ERR_INVALID,
                       "the token of %s is like that on line %u; each client needs its own",
                       entry->name, list->entries[earlier].line);
    entry->token_at = (uint32_t)list->tokens.size;
    entry->token_size = (uint32_t)token.size;
    bytes_put(&list->tokens, token.data, token.size);
    if (list->tokens.failed || key_index_reserve(&list->by_token, 1) != ERR_OK)
        return err_set(ERR_NO_MEMORY, "no memory for %u tokens", list->count);
    key_index_add(&list->by_token, hash, list->count - 1);
    return ERR_OK;
}

static enum err check_other_cells(const struct csv_cells *cells, struct column column)
{
    for (uint32_t at = 0; at < cells->count; at++) {
        struct slice cell = cell_at(cells, at);

        if ((at != column.token_at || at == column.width) &&
            slice_starts_with(cell, TOKEN_PREFIX) && token_check(cell.data, cell.size) == ERR_OK)
            return err_set(ERR_INVALID,
                           "column %u has a token; the header must call the column of "
                           "the clients \"name\", and only that of their tokens \"token\"",
                           at + 1);
    }
    return ERR_OK;
}

/* The column of a row that should have only one filled cell. */
static enum err split_single(struct slice row, struct csv_cells *cells, uint32_t *ret_at)
{
    uint32_t at = 0;
    char separator = ',';
    enum err err;

    for (size_t i = row.size; i > 0; i--)
        if (is_separator(row.data[i - 1]))
            separator = row.data[i - 1];
    err = csv_cells_split(cells, row, separator);
    if (err != ERR_OK)
        return err;
    if (cells->filled > 1)
        return err_set(ERR_INVALID, "the row has several columns; add a header in which that of "
                                    "the clients is called \"name\"");
    while (at < cells->count && cell_at(cells, at).size == 0)
        at++;
    *ret_at = at;
    return ERR_OK;
}

static enum err add_row(struct name_list *list, const struct rows *rows, struct column column,
                        struct csv_cells *cells)
{
    enum err err = column.width > 1 ? csv_cells_split(cells, rows->text, column.separator)
                                    : split_single(rows->text, cells, &column.at);

    if (err != ERR_OK)
        return err;
    /* A separator in an earlier cell would have moved another value into the column of names. */
    if (column.width > 1 && column.at > 0 && cell_at(cells, column.width).size > 0)
        return err_set(ERR_INVALID, "the row has more cells than the header; put quotes around "
                                    "those that contain the separator");
    if (slice_is_any_case(cell_at(cells, column.at), "name"))
        return ERR_OK;
    if (list->reads_tokens && check_other_cells(cells, column) != ERR_OK)
        return ERR_INVALID;
    err = add_name(list, cell_at(cells, column.at), rows->line);
    if (err != ERR_OK || !list->reads_tokens || column.token_at == column.width)
        return err;
    return add_token(list, cell_at(cells, column.token_at));
}

enum err name_list_parse(struct name_list *list, struct slice text)
{
    struct rows rows = {.rest = text};
    struct csv_cells cells = {0};
    struct column column = {0};
    enum err err = find_header(&rows, &cells, &column);

    list->header_line = rows.line;
    while (err == ERR_OK && next_row(&rows))
        err = add_row(list, &rows, column, &cells);
    csv_cells_fini(&cells);
    if (err != ERR_OK)
        return err_wrap(err, "line %u", rows.line);
    return list->count > 0 ? ERR_OK : err_set(ERR_INVALID, "no names; expected one on each line");
}

enum err name_list_read(struct name_list *list, int fd)
{
    struct source *source = source_new(fd);
    struct bytes text = {0};
    enum err err = source == NULL ? err_set(ERR_NO_MEMORY, "no memory to read a file") : ERR_OK;

    while (err == ERR_OK)
        err = text.size <= NAME_LIST_BYTES_MAX
                  ? source_read(source, &text)
                  : err_set(ERR_LIMIT, "the text exceeds %d MiB", NAME_LIST_BYTES_MAX >> 20);
    if (err == ERR_END)
        err = name_list_parse(list, bytes_text(&text));
    bytes_fini(&text);
    source_free(source);
    return err;
}
