#include "client/cli/output/cli_loss.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/output/cli_print.h"
#include "client/lib/query.h"
#include "storage/base/clk.h"

enum {
    PERSON_MS = 10000,
    SCRIPT_MS = 3000,
    /* Up to this many rows times fields are fetched, to count the rows exactly. */
    FETCHED_CELLS_MAX = 1 << 18,
    /* Each count uses windows this many times narrower than the previous one. */
    NARROWS = 128,
};

struct loss {
    struct query_requester requester;
    struct millrace_result result;
    uint64_t rows;
    bool more;         /* There may be more rows than that. */
    int64_t oldest_ns; /* Rounded down to a second. */
};

bool cli_loss_has_person(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

/* Each window has at least as many rows as its most frequent field has values. */
static uint64_t rows_at_least(const struct millrace_result *counts)
{
    uint64_t rows = 0;

    for (size_t row = 0; row < counts->row_count; row++) {
        struct millrace_value value;
        uint64_t most = 0;

        for (size_t column = 1; column < counts->columns.count; column++)
            if (millrace_result_get(counts, row, column, &value) && value.as.u > most)
                most = value.as.u;
        rows += most;
    }
    return rows;
}

/* Find the oldest row: count again within the first window of loss->result, until that window is
 * one second wide. */
static enum err find_oldest(struct loss *loss, struct query *counts)
{
    enum err err = ERR_OK;

    counts->limit = 1;
    while (err == ERR_OK && loss->result.row_count > 0) {
        int64_t start_ns = result_time_ns(&loss->result, 0), end_ns;

        if (counts->every_ns == NS_PER_S && start_ns < loss->oldest_ns)
            loss->oldest_ns = start_ns;
        if (start_ns >= loss->oldest_ns)
            break;
        if (!__builtin_add_overflow(start_ns, counts->every_ns, &end_ns) && end_ns < counts->to_ns)
            counts->to_ns = end_ns;
        counts->every_ns /= NARROWS;
        err = query_fetch(&loss->requester, counts, &loss->result);
    }
    return err;
}

static enum err count_table(struct loss *loss, const struct query *query)
{
    struct query other = *query;
    uint64_t rows, fields;
    enum err err;

    other.agg = QUERY_COUNT;
    other.every_ns = NS_PER_S * NARROWS * NARROWS * NARROWS;
    err = query_fetch(&loss->requester, &other, &loss->result);
    if (err == ERR_LIMIT && other.field_count == 0) { /* There are too many to count each. */
        other.row_field = true;
        other.fields[other.field_count++] = QUERY_ROW_FIELD;
        err = query_fetch(&loss->requester, &other, &loss->result);
    }
    if (err != ERR_OK || loss->result.columns.count < 2)
        return err;
    rows = rows_at_least(&loss->result);
    fields = loss->result.columns.count - 1;
    err = find_oldest(loss, &other);
    other = *query;
    other.limit = FETCHED_CELLS_MAX / fields;
    if (err == ERR_OK && fields > 1 && rows < other.limit &&
        query_fetch(&loss->requester, &other, &loss->result) == ERR_OK) {
        rows = loss->result.row_count;
        loss->more |= rows == other.limit;
    } else {
        loss->more |= fields > 1;
    }
    loss->rows += rows;
    return err;
}

static enum err count_tables(struct loss *loss, const struct query *query)
{
    struct millrace_result tables = {0};
    struct query one = *query;
    char table[NAME_SIZE_MAX + 1];
    enum err err = query_fetch(&loss->requester, query, &tables);

    one.about = QUERY_ROWS;
    one.table = table;
    for (uint32_t i = 0; err == ERR_OK && i < tables.row_count; i++) {
        struct slice name = result_text(&tables, i, 0);

        (void)snprintf(table, sizeof table, "%.*s", (int)name.size, name.data);
        err = count_table(loss, &one);
    }
    result_fini(&tables);
    return err;
}

static bool tell(const char *command, struct millrace *m, const char *database,
                 const struct millrace_query *rows, struct slice filter)
{
    const char *unit = rows->field_count > 0 ? "value" : "row";
    struct loss loss = {
        .requester = {.m = m, .timeout_ms = cli_loss_has_person() ? PERSON_MS : SCRIPT_MS},
        .oldest_ns = INT64_MAX};
    struct millrace_query from = *rows;
    struct query *query = NULL;
    char oldest[CLI_PRINT_CELL_MAX];
    enum err err;

    from.about = rows->table ? "rows" : "tables";
    err = query_make(m, &from, &query);
    if (err == ERR_OK) {
        query->database = database ? database : query->database;
        query->filter = filter;
        err = rows->table ? count_table(&loss, query) : count_tables(&loss, query);
    }
    free(query);
    result_fini(&loss.result);
    cli_print_time(loss.oldest_ns, oldest);
    if (err == ERR_INVALID && rows->table != NULL)
        return false; /* The delete itself is refused, with a better reason. */
    if (err != ERR_OK && loss.rows > 0)
        cli_error(command, 0,
                  "at least %" PRIu64 " %ss will be deleted; counting stopped early: %s", loss.rows,
                  unit, err_detail());
    else if (err != ERR_OK)
        cli_error(command, 0, "cannot count the %ss that will be deleted: %s", unit, err_detail());
    else if (loss.rows == 0 || loss.oldest_ns == INT64_MAX)
        cli_error(command, 0, "no %ss currently match", unit);
    else
        cli_error(command, 0, "%s%" PRIu64 " %s%s will be deleted, the oldest from %s",
                  loss.more ? "at least " : "", loss.rows, unit, loss.rows == 1 ? "" : "s", oldest);
    return err == ERR_OK;
}

bool cli_loss_tell(const char *command, struct millrace *m, const char *database,
                   const struct millrace_query *rows)
{
    return tell(command, m, database, rows, (struct slice){"", 0});
}

bool cli_loss_tell_filtered(const char *command, struct millrace *m,
                            const struct millrace_query *rows, struct slice filter)
{
    return tell(command, m, NULL, rows, filter);
}

int cli_loss_confirm(const char *command, bool yes)
{
    char reply[64] = "";

    if (yes || !cli_loss_has_person())
        return CLI_OK;
    fputs("Continue? [y/N] ", stderr);
    if (fgets(reply, sizeof reply, stdin) == NULL)
        fputc('\n', stderr);
    reply[strcspn(reply, "\r\n")] = '\0';
    if (strcasecmp(reply, "y") == 0 || strcasecmp(reply, "yes") == 0)
        return CLI_OK;
    return cli_error(command, CLI_FAILED, "nothing was changed");
}
