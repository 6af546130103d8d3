#include "client/cli/output/cli_impact.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/cli/common/cli.h"
#include "client/cli/output/cli_loss.h"
#include "client/cli/output/cli_print.h"
#include "client/common/protocol/explain.h"
#include "client/common/protocol/time_limits.h"
#include "client/lib/arrow/cursor.h"
#include "client/lib/client.h"
#include "storage/base/clk.h"
#include "storage/text/quoted_text.h"

enum { RETRY_MS = 200 };

static struct bytes told; /* The lines that were printed, each after a newline. */

bool cli_impact_was_told(struct slice message)
{
    return message.size > 0 && told.size > 0 &&
           memmem(told.data, told.size, message.data, message.size) != NULL;
}

void cli_impact_say(const char *command, struct slice message)
{
    if (cli_impact_was_told(message))
        return;
    fprintf(stderr, "millrace %s: ", command);
    cli_print_clean_lines(stderr, message.data, message.size);
    fputc('\n', stderr);
    bytes_put_u8(&told, '\n');
    bytes_put(&told, message.data, message.size);
}

static void put_time(struct bytes *out, const char *op, int64_t time_ns)
{
    char text[64];

    (void)snprintf(text, sizeof text, "time %s %" PRId64 "%s", op, time_ns,
                   time_ns > INT64_MIN ? "ns" : "");
    bytes_put_text(out, text);
}

/* Append what precedes a condition of the WHERE clause that begins at `start`. */
static void put_joint(struct bytes *out, size_t start)
{
    bytes_put_text(out, out->size == start ? " WHERE " : " AND ");
}

void cli_impact_put_rows(struct bytes *out, const struct millrace *m, const struct cli_select *rows,
                         struct slice conditions)
{
    size_t start;

    bytes_put_text(out, " FROM ");
    quoted_text_influxql(out, '"', slice_from_text(m->database));
    bytes_put_text(out, "..");
    quoted_text_influxql(out, '"', slice_from_text(rows->table));
    start = out->size;
    for (size_t i = 0; i < rows->conditions.count; i++) {
        put_joint(out, start);
        quoted_text_influxql(out, '"', slice_from_text(rows->where[i].tag));
        bytes_put_text(out, "::tag ");
        bytes_put_text(out, rows->where[i].op);
        quoted_text_influxql(out, '\'', slice_from_text(rows->where[i].value));
    }
    if (rows->has_from) {
        put_joint(out, start);
        put_time(out, ">=", rows->from_ns);
    }
    if (rows->has_to) {
        put_joint(out, start);
        put_time(out, "<", rows->to_ns);
    }
    if (conditions.size > 0) {
        put_joint(out, start);
        bytes_put(out, conditions.data, conditions.size);
    }
}

struct bytes cli_impact_delete_of(const struct millrace *m, const struct cli_select *rows)
{
    struct bytes text = {0};

    bytes_put_text(&text, "DELETE ");
    cli_impact_put_rows(&text, m, rows, slice_from_text(""));
    return text;
}

static enum cli_impact impact_of(struct slice effect)
{
    if (slice_equal(effect, slice_from_text("refuses")))
        return CLI_IMPACT_REFUSED;
    if (slice_equal(effect, slice_from_text("loses")))
        return CLI_IMPACT_LOSS;
    if (slice_equal(effect, slice_from_text("unknown")))
        return CLI_IMPACT_UNKNOWN;
    return CLI_IMPACT_HARMLESS;
}

static enum cli_impact print_findings(const char *command, const struct bytes *items)
{
    struct reader reader = reader_on(items->data, items->size);
    enum cli_impact impact = CLI_IMPACT_HARMLESS;
    struct statement_item item;
    size_t cells = 0;

    while (statement_get_item(&reader, &item) == ERR_OK) {
        size_t column = cells % EXPLAIN_COLUMNS;

        if (item.kind == STATEMENT_SERIES &&
            slice_equal(item.name, slice_from_text(EXPLAIN_CENTERS)))
            break;
        if (item.kind > STATEMENT_TIME)
            continue;
        cells++;
        if (column == EXPLAIN_READER_EFFECT && impact_of(item.text) > impact)
            impact = impact_of(item.text);
        if (column == EXPLAIN_READER_MESSAGE)
            cli_impact_say(command, item.text);
    }
    return impact;
}

enum err cli_impact_explain(struct millrace *m, const struct bytes *statement, struct bytes *items)
{
    struct millrace_text_options options = {.size = sizeof options};
    struct millrace_cursor *cursor = NULL;
    struct statement_item item;
    struct bytes text = {0};
    enum err err;

    bytes_clear(items);
    bytes_put_text(&text, EXPLAIN_READERS);
    bytes_put(&text, statement->data, statement->size);
    bytes_put_u8(&text, 0);
    err = text.failed || statement->failed
              ? err_set(ERR_NO_MEMORY, "out of memory")
              : (enum err)millrace_influxql(m, (const char *)text.data, &options, &cursor);
    while (err == ERR_OK && (err = cursor_next(cursor, &item)) == ERR_OK)
        statement_put_item(&item, items);
    millrace_cursor_close(cursor);
    bytes_fini(&text);
    if (err != ERR_END)
        return err;
    return items->failed ? err_set(ERR_NO_MEMORY, "out of memory") : ERR_OK;
}

static enum err explain(const char *command, struct millrace *m, const struct bytes *statement,
                        enum cli_impact *ret_impact)
{
    struct bytes items = {0};
    struct err_note outcome;

    err_save(&outcome, cli_impact_explain(m, statement, &items));
    *ret_impact = print_findings(command, &items);
    bytes_fini(&items);
    return err_restore(&outcome);
}

/* A node waits only briefly for a shard's leader, but an election must not fail a script. */
static enum err explain_until(const char *command, struct millrace *m,
                              const struct bytes *statement, uint64_t end_ns,
                              enum cli_impact *ret_impact)
{
    enum err err = explain(command, m, statement, ret_impact);

    while (err == ERR_OK && *ret_impact == CLI_IMPACT_UNKNOWN && clk_now_ns() < end_ns) {
        cli_sleep_ms(RETRY_MS);
        err = explain(command, m, statement, ret_impact);
    }
    return err;
}

enum cli_impact cli_impact_tell(const char *command, struct millrace *m, struct bytes *statement,
                                bool yes)
{
    enum cli_impact impact = CLI_IMPACT_HARMLESS;
    bool is_delete = slice_starts_with(bytes_text(statement), "DELETE ");
    uint64_t patience_ns =
        cli_option_has_timeout() ? m->timeout_ns : TIME_LIMIT_REQUEST_MS * (uint64_t)NS_PER_MS;
    uint64_t end_ns = yes ? 0 : clk_now_ns() + patience_ns;
    enum err err = explain_until(command, m, statement, end_ns, &impact);

    if (err == ERR_INVALID && is_delete) {
        cli_error(command, 0, "%s", err_detail());
        impact = CLI_IMPACT_REFUSED;
    } else if (err != ERR_OK && err != ERR_NOT_FOUND && err != ERR_DENIED) {
        /* The command itself reports a missing database or permission. */
        cli_error(command, 0, "cannot check for uplinks, subscriptions and continuous queries: %s",
                  err_detail());
        if (impact == CLI_IMPACT_HARMLESS)
            impact = CLI_IMPACT_UNKNOWN;
    }
    bytes_fini(statement);
    return impact;
}

int cli_impact_confirm(const char *command, enum cli_impact impact, bool yes)
{
    if (impact == CLI_IMPACT_REFUSED)
        return cli_error(command, CLI_FAILED, "nothing was changed");
    if (impact == CLI_IMPACT_LOSS && !yes && !cli_loss_has_person())
        return cli_error(command, CLI_FAILED,
                         "nothing was changed: wait until those rows are read, or add --yes to "
                         "discard them");
    if (impact == CLI_IMPACT_UNKNOWN && !yes && !cli_loss_has_person())
        return cli_error(command, CLI_UNREACHABLE,
                         "nothing was changed, because the check for unread rows has failed: "
                         "repeat the command, or add --yes to discard any such rows");
    return cli_loss_confirm(command, yes);
}
