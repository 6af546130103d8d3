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

/* Positions in a row of the report. */
enum { COLUMN_EFFECT = 3, COLUMN_MESSAGE = 5, COLUMN_COUNT = 6 };
enum { RETRY_MS = 200 };

static char told[4096]; /* The first lines that were printed, each after a newline. */

bool cli_impact_was_told(struct slice message)
{
    return message.size > 0 && memmem(told, strlen(told), message.data, message.size) != NULL;
}

void cli_impact_quote(struct bytes *out, char mark, struct slice text)
{
    bytes_put(out, &mark, 1);
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == mark || text.data[i] == '\\' || text.data[i] == '\n')
            bytes_put_u8(out, '\\');
        bytes_put(out, text.data[i] == '\n' ? "n" : &text.data[i], 1);
    }
    bytes_put(out, &mark, 1);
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
    cli_impact_quote(out, '"', slice_from_text(m->database));
    bytes_put_text(out, "..");
    cli_impact_quote(out, '"', slice_from_text(rows->table));
    start = out->size;
    for (size_t i = 0; i < rows->conditions.count; i++) {
        put_joint(out, start);
        cli_impact_quote(out, '"', slice_from_text(rows->where[i].tag));
        bytes_put_text(out, "::tag ");
        bytes_put_text(out, rows->where[i].op);
        cli_impact_quote(out, '\'', slice_from_text(rows->where[i].value));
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

static enum err print_rows(const char *command, struct millrace_cursor *cursor,
                           enum cli_impact *impact)
{
    struct statement_item item;
    size_t cells = 0;
    enum err err;

    while ((err = cursor_next(cursor, &item)) == ERR_OK) {
        size_t column = cells % COLUMN_COUNT;

        if (item.kind > STATEMENT_TIME)
            continue;
        cells++;
        if (column == COLUMN_EFFECT && impact_of(item.text) > *impact)
            *impact = impact_of(item.text);
        if (column == COLUMN_MESSAGE && !cli_impact_was_told(item.text)) {
            fprintf(stderr, "millrace %s: ", command);
            cli_print_clean(stderr, item.text.data, item.text.size);
            fputc('\n', stderr);
            (void)snprintf(told + strlen(told), sizeof told - strlen(told), "\n%.*s",
                           (int)item.text.size, item.text.data);
        }
    }
    return err == ERR_END ? ERR_OK : err;
}

static enum err explain(const char *command, struct millrace *m, const char *text,
                        enum cli_impact *ret_impact)
{
    struct millrace_text_options options = {.size = sizeof options};
    struct millrace_cursor *cursor = NULL;
    enum err err = (enum err)millrace_influxql(m, text, &options, &cursor);

    *ret_impact = CLI_IMPACT_HARMLESS;
    if (err == ERR_OK)
        err = print_rows(command, cursor, ret_impact);
    millrace_cursor_close(cursor);
    return err;
}

/* A node waits only briefly for a shard's leader, but an election must not fail a script. */
static enum err explain_until(const char *command, struct millrace *m, const char *text,
                              uint64_t end_ns, enum cli_impact *ret_impact)
{
    enum err err = explain(command, m, text, ret_impact);

    while (err == ERR_OK && *ret_impact == CLI_IMPACT_UNKNOWN && clk_now_ns() < end_ns) {
        cli_sleep_ms(RETRY_MS);
        err = explain(command, m, text, ret_impact);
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
    struct bytes text = {0};
    enum err err;

    bytes_put_text(&text, EXPLAIN_READERS);
    bytes_put(&text, statement->data, statement->size);
    text.failed |= statement->failed;
    bytes_fini(statement);
    bytes_put_u8(&text, 0);
    err = text.failed ? err_set(ERR_NO_MEMORY, "out of memory")
                      : explain_until(command, m, (const char *)text.data, end_ns, &impact);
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
    bytes_fini(&text);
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
