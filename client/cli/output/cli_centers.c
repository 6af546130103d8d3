#include "client/cli/output/cli_centers.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/cli/common/cli_time.h"
#include "client/cli/output/cli_impact.h"
#include "client/common/protocol/access.h"
#include "client/common/protocol/explain.h"
#include "client/common/protocol/statement.h"
#include "client/common/protocol/uplink_destination.h"
#include "storage/text/quote.h"
#include "storage/text/shell_word.h"

/* One series of the report. It borrows from the items. */
struct kept_rows {
    struct quote uplink;
    struct statement_item cells[EXPLAIN_COLUMNS];
};

void cli_centers_fini(struct cli_centers *centers)
{
    bytes_fini(&centers->items);
}

static bool next_center(struct reader *items, struct kept_rows *ret_rows)
{
    struct statement_item item;
    bool is_center = false;
    size_t count = 0;

    while (count < EXPLAIN_COLUMNS && statement_get_item(items, &item) == ERR_OK) {
        if (item.kind == STATEMENT_SERIES)
            is_center = slice_equal(item.name, slice_from_text(EXPLAIN_CENTERS));
        else if (is_center && item.kind == STATEMENT_TAG)
            ret_rows->uplink = quote(item.text);
        else if (is_center && item.kind <= STATEMENT_TIME)
            ret_rows->cells[count++] = item;
    }
    return count == EXPLAIN_COLUMNS;
}

static void tell_remedy(const char *command, const struct kept_rows *center, struct slice remedy)
{
    size_t size = sizeof EXPLAIN_REMEDY + sizeof center->uplink + remedy.size;
    char *line = malloc(size);

    if (line == NULL) {
        cli_error(command, 0, "no memory for the command for uplink \"%s\"", center->uplink.text);
        return;
    }
    (void)snprintf(line, size, EXPLAIN_REMEDY, center->uplink.text, (int)remedy.size, remedy.data);
    cli_impact_say(command, slice_from_text(line));
    free(line);
}

/* ---- Deletes ------------------------------------------------------------------------------- */

void cli_centers_tell(const char *command, struct millrace *m, struct bytes *statement)
{
    struct bytes items = {0};
    enum err err = cli_impact_explain(m, statement, &items);
    struct reader reader = reader_on(items.data, items.size);
    struct kept_rows center = {0};

    if (err != ERR_OK && err != ERR_NOT_FOUND && err != ERR_DENIED)
        cli_error(command, 0, "cannot check which rows the centers of uplinks keep: %s",
                  err_detail());
    while (next_center(&reader, &center)) {
        if (center.cells[EXPLAIN_COMMAND].text.size > 0)
            tell_remedy(command, &center, center.cells[EXPLAIN_COMMAND].text);
    }
    bytes_fini(&items);
    bytes_fini(statement);
}

/* ---- Rewrites ------------------------------------------------------------------------------ */

enum err cli_centers_fetch(struct millrace *m, const struct cli_select *rows,
                           struct cli_centers *centers)
{
    struct bytes statement = cli_impact_delete_of(m, rows);
    enum err err = cli_impact_explain(m, &statement, &centers->items);

    bytes_fini(&statement);
    return err;
}

/* An uplink that gets no command has no series, so this reads the findings. */
bool cli_centers_ignoring(const struct cli_centers *centers)
{
    struct reader reader = reader_on(centers->items.data, centers->items.size);
    struct statement_item item;
    bool is_uplink = false;
    size_t count = 0;

    while (statement_get_item(&reader, &item) == ERR_OK) {
        size_t column = count % EXPLAIN_COLUMNS;

        if (item.kind > STATEMENT_TIME)
            continue;
        count++;
        if (column == EXPLAIN_READER_KIND)
            is_uplink = slice_equal(item.text, slice_from_text("uplink"));
        if (column == EXPLAIN_READER_EFFECT && is_uplink &&
            slice_equal(item.text, slice_from_text("keeps")))
            return true;
    }
    return false;
}

/* Append a part of an item of a list (cli_list.h). */
static void put_listed(struct bytes *out, struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == ',' || text.data[i] == '\\')
            bytes_put_u8(out, '\\');
        bytes_put(out, &text.data[i], 1);
    }
}

/* Append an option, and empty its value. */
static void put_option(struct bytes *out, const char *option, struct bytes *value)
{
    bytes_put_text(out, " --");
    bytes_put_text(out, option);
    shell_word_put(out, bytes_text(value));
    out->failed |= value->failed;
    bytes_fini(value);
}

static void put_text_option(struct bytes *out, const char *option, struct slice text)
{
    struct bytes value = {0};

    bytes_put(&value, text.data, text.size);
    put_option(out, option, &value);
}

static void put_time_option(struct bytes *out, const char *option, int64_t time_ns)
{
    char text[CLI_TIME_SIZE];

    cli_time_format(time_ns, text);
    put_text_option(out, option, slice_from_text(text));
}

static void put_series_options(struct bytes *out, const struct cli_select *rows, struct tag own)
{
    struct bytes value = {0};

    put_listed(&value, own.name);
    bytes_put_u8(&value, '=');
    put_listed(&value, own.value);
    for (size_t i = 0; i < rows->conditions.count; i++) {
        struct slice name = slice_from_text(rows->where[i].tag);

        bytes_put_u8(&value, ',');
        put_listed(&value, name);
        bytes_put_text(&value, uplink_destination_renames(own.name, name) ? "_" : "");
        bytes_put_text(&value, rows->where[i].op);
        put_listed(&value, slice_from_text(rows->where[i].value));
    }
    put_option(out, "where", &value);
}

static void put_change(struct bytes *out, const struct cli_centers_change *change, struct tag own)
{
    bool is_set = strcmp(change->option, "set-tag") == 0;
    struct slice name = {change->value,
                         is_set ? strcspn(change->value, "=") : strlen(change->value)};
    struct bytes value = {0};

    bytes_put(&value, name.data, name.size);
    if ((is_set || strcmp(change->option, "drop-tag") == 0) &&
        uplink_destination_renames(own.name, name))
        bytes_put_u8(&value, '_');
    bytes_put_text(&value, change->value + name.size);
    put_option(out, change->option, &value);
}

static int64_t bound_of(const struct statement_item *cell)
{
    return cell->kind == STATEMENT_TIME ? (int64_t)cell->bits : INT64_MIN;
}

/* The end of the times that the center has to rewrite itself. The site does not overwrite guarded
 * rows there, so those are among them. A move may overlap the site's, and so also takes the times
 * of which the site had only some rows. */
static int64_t end_of_rewrite(const struct kept_rows *center, const struct cli_select *rows,
                              int64_t covered_ns, bool only_moves)
{
    int64_t guarded_ns = bound_of(&center->cells[EXPLAIN_GUARDED]);
    int64_t cutoff_ns = bound_of(&center->cells[EXPLAIN_CUTOFF]), end_ns = covered_ns;

    if (covered_ns == INT64_MIN || (only_moves && cutoff_ns > covered_ns))
        end_ns = cutoff_ns;
    end_ns = guarded_ns > end_ns ? guarded_ns : end_ns;
    return rows->has_to && rows->to_ns < end_ns ? rows->to_ns : end_ns;
}

void cli_centers_tell_rewrite(const struct cli_centers *centers, const struct cli_select *rows,
                              int64_t covered_ns, const struct cli_centers_change *changes,
                              size_t count, bool only_moves)
{
    struct reader reader = reader_on(centers->items.data, centers->items.size);
    struct kept_rows center = {0};

    while (next_center(&reader, &center)) {
        bool keeps_all = slice_equal(center.cells[EXPLAIN_KEEPS].text, slice_from_text("all"));
        int64_t end_ns = end_of_rewrite(
            &center, rows, only_moves && keeps_all ? INT64_MAX : covered_ns, only_moves);
        struct bytes text = {0};
        struct tag own;

        if (end_ns <= (rows->has_from ? rows->from_ns : INT64_MIN) ||
            !access_split_tag(center.cells[EXPLAIN_TAG].text, &own))
            continue;
        bytes_put_text(&text, "millrace rewrite");
        put_text_option(&text, "db", center.cells[EXPLAIN_INTO].text);
        put_text_option(&text, "table", slice_from_text(rows->table));
        put_series_options(&text, rows, own);
        if (rows->has_from)
            put_time_option(&text, "from", rows->from_ns);
        if (end_ns != INT64_MAX)
            put_time_option(&text, "to", end_ns);
        for (size_t i = 0; i < count; i++)
            put_change(&text, &changes[i], own);
        /* The center has the site's copies already, which a rewrite would otherwise refuse. */
        if (only_moves && keeps_all)
            bytes_put_text(&text, " --again");
        if (text.failed)
            cli_error("rewrite", 0, "no memory for the command for uplink \"%s\"",
                      center.uplink.text);
        else
            tell_remedy("rewrite", &center, bytes_text(&text));
        bytes_fini(&text);
    }
}
