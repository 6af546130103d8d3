#include "client/cli/rewrite/rewrite_readers.h"

#include "client/cli/common/cli_time.h"
#include "client/cli/data/cli_influxql.h"
#include "client/cli/output/cli_impact.h"
#include "client/common/protocol/explain.h"
#include "client/common/protocol/statement.h"
#include "client/lib/client_policy.h"
#include "storage/base/integers.h"
#include "storage/text/plural.h"
#include "storage/text/quote.h"
#include "storage/text/shell_word.h"
#include "storage/text/whole_word.h"

#define TELL(...) ((void)cli_error("rewrite", 0, __VA_ARGS__))

/* Columns of the series "readers" and "removed" of the report, and of SHOW CONTINUOUS QUERIES. */
enum {
    READER_NAME = 1,
    REMOVED_POLICY = 0,
    REMOVED_TABLE = 1,
    REMOVED_ROWS = 2,
    REMOVED_OLDEST = 3
};
enum { SHOWN_QUERY_NAME, SHOWN_QUERY_TEXT, SHOWN_QUERY_COLUMNS };

/* Read the next row of a series of the report. `series` remembers the present one. */
static bool next_report_row(struct reader *items, struct slice *series, const char *wanted,
                            struct statement_item ret_cells[EXPLAIN_COLUMNS])
{
    struct statement_item item;
    size_t count = 0;

    while (count < EXPLAIN_COLUMNS && statement_get_item(items, &item) == ERR_OK) {
        if (item.kind == STATEMENT_SERIES)
            *series = item.name;
        else if (item.kind <= STATEMENT_TIME && slice_is(*series, wanted))
            ret_cells[count++] = item;
    }
    return count == EXPLAIN_COLUMNS;
}

/* Find the first finding about a reader. An empty name or NULL stands for any. */
static bool find_reader(const struct rewrite_readers *readers, const char *kind, struct slice name,
                        const char *effect)
{
    struct reader items = reader_on(readers->centers.items.data, readers->centers.items.size);
    struct statement_item cells[EXPLAIN_COLUMNS];
    struct slice series = {"", 0};

    while (next_report_row(&items, &series, "readers", cells))
        if ((kind == NULL || slice_is(cells[EXPLAIN_READER_KIND].text, kind)) &&
            (name.size == 0 || slice_equal(cells[READER_NAME].text, name)) &&
            (effect == NULL || slice_is(cells[EXPLAIN_READER_EFFECT].text, effect)))
            return true;
    return false;
}

static bool next_query(const struct rewrite_readers *readers, struct reader *queries,
                       struct statement_item ret_cells[SHOWN_QUERY_COLUMNS])
{
    while (cli_influxql_row(queries, ret_cells, SHOWN_QUERY_COLUMNS))
        if (find_reader(readers, "continuous query", ret_cells[SHOWN_QUERY_NAME].text, NULL))
            return true;
    return false;
}

/* ---- Fetching ------------------------------------------------------------------------------ */

/* The widest "time(DURATION" of a query that is not above a limit. */
static int64_t widest_window(struct slice text, int64_t limit_ns)
{
    int64_t widest_ns = 0, width_ns;

    for (; text.size > 0; text.data++, text.size--) {
        char word[32];
        size_t size = 0;

        if (!slice_starts_with_any_case(text, "time("))
            continue;
        for (size_t at = 5; at < text.size && size + 1 < sizeof word; at++) {
            if (text.data[at] == ',' || text.data[at] == ')')
                break;
            word[size] = text.data[at];
            size += text.data[at] != ' ';
        }
        word[size] = '\0';
        if (cli_time_parse_duration(word, &width_ns) && width_ns <= limit_ns)
            widest_ns = max_i64(widest_ns, width_ns);
    }
    return widest_ns;
}

enum err rewrite_readers_fetch(struct rewrite_readers *readers, struct rewrite_job *job)
{
    const struct slice any = {"", 0};
    int64_t limit_ns =
        job->limits->retention_ns > 0 ? (int64_t)job->limits->retention_ns : INT64_MAX;
    struct statement_item cells[SHOWN_QUERY_COLUMNS];
    struct reader queries;
    enum err err = cli_centers_fetch(job->m, &job->request->rows, &readers->centers);

    if (err == ERR_OK && find_reader(readers, NULL, any, "unknown"))
        err = err_set(ERR_UNAVAILABLE, "a shard has not named its uplinks and continuous queries");
    readers->has_rollups = find_reader(readers, "continuous query", any, NULL);
    readers->has_uplinks = find_reader(readers, "uplink", any, NULL);
    if (err == ERR_OK && readers->has_rollups)
        err = cli_influxql_fetch(job->m, "SHOW CONTINUOUS QUERIES", NULL, &readers->queries);
    queries = reader_on(readers->queries.data, readers->queries.size);
    while (err == ERR_OK && next_query(readers, &queries, cells))
        readers->width_ns =
            max_i64(readers->width_ns, widest_window(cells[SHOWN_QUERY_TEXT].text, limit_ns));
    return err;
}

void rewrite_readers_fini(struct rewrite_readers *readers)
{
    cli_centers_fini(&readers->centers);
    bytes_fini(&readers->queries);
}

/* ---- Names --------------------------------------------------------------------------------- */

static bool has_word(struct slice text, const char *word)
{
    return whole_word_is_in(text, slice_from_text(word));
}

/* The first table or field of a text that the rewrite renames, or NULL. */
static const char *renamed_name(const struct rewrite_request *request, struct slice text)
{
    if (request->new_table != NULL && has_word(text, request->rows.table))
        return request->rows.table;
    for (uint32_t i = 0; i < request->field_count; i++)
        if (request->fields[i].new_name != NULL && has_word(text, request->fields[i].name))
            return request->fields[i].name;
    return NULL;
}

/* Whether DATABASE/POLICY, as the report has it, is this policy. */
static bool is_policy(struct slice name, const struct millrace_database *database)
{
    const char *storage = client_policy_storage(database);

    return slice_is(name, storage) || (slice_is(policy_owner(name), storage) &&
                                       slice_is(policy_suffix(name), client_policy_name(database)));
}

/* ---- Telling ------------------------------------------------------------------------------- */

/* Print a line that ends with a command for another policy. */
static void tell_command(const struct rewrite_job *job, const char *line, struct slice policy,
                         struct slice table, unsigned parts, int64_t to_ns)
{
    char time[CLI_TIME_SIZE];
    struct bytes text = {0};

    bytes_put_text(&text, "millrace rewrite --db");
    shell_word_put(&text, policy);
    bytes_put_text(&text, " --table");
    shell_word_put(&text, table);
    if (to_ns != INT64_MAX) {
        cli_time_format(to_ns, time);
        bytes_put_text(&text, " --to ");
        bytes_put_text(&text, time);
    }
    rewrite_request_put(job->request, parts, &text);
    TELL("%s%.*s", line, (int)text.size, bytes_text(&text).data);
    bytes_fini(&text);
}

static void tell_queries(const struct rewrite_readers *readers, const struct rewrite_job *job)
{
    struct reader queries = reader_on(readers->queries.data, readers->queries.size);
    struct statement_item cells[SHOWN_QUERY_COLUMNS];

    while (next_query(readers, &queries, cells)) {
        const char *name = renamed_name(job->request, cells[SHOWN_QUERY_TEXT].text);
        struct quote query = quote(cells[SHOWN_QUERY_NAME].text);

        if (name != NULL)
            TELL("continuous query \"%s\" names \"%s\", so it loses its results for these rows: "
                 "create it again with the new name, and it computes them again",
                 query.text, name);
        else
            TELL("continuous query \"%s\" computes the windows of these rows again", query.text);
    }
}

/* A rollup's results from before the rewritten windows were computed from rows that have expired,
 * or will soon. They are of interest if the user has selected those times. */
static void tell_rollup(const struct rewrite_job *job, const struct statement_item *cells,
                        int64_t oldest_ns)
{
    const struct rewrite_request *request = job->request;
    struct slice policy = cells[REMOVED_POLICY].text, table = cells[REMOVED_TABLE].text;
    int64_t first_ns = (int64_t)cells[REMOVED_OLDEST].bits;
    char time[CLI_TIME_SIZE];

    cli_time_format(first_ns, time);
    TELL("rollup \"%s\" in \"%s\": up to %s from %s on", quote(table).text, quote(policy).text,
         plural_either(cells[REMOVED_ROWS].bits, "row changes", "rows change").text, time);
    if (job->pruned_ns > first_ns)
        TELL("pruning may have frozen some of those windows, which then stay as they are, like the "
             "earlier ones: see SHOW FROZEN WINDOWS, and rewrite those times in the rollup");
    else if (job->progress.entry.from_ns == request->rows.from_ns ||
             first_ns <= request->rows.from_ns)
        return;
    else if (request->field_count > 0 || request->field != NULL || request->filter_count > 0 ||
             first_ns > oldest_ns)
        TELL("its earlier rows stay as they are; once their raw rows have expired, rewrite them "
             "there, with the rollup's own field names");
    else
        tell_command(job,
                     "its earlier rows stay as they are; once their raw rows have expired, run: ",
                     policy, table,
                     REWRITE_WHERE | REWRITE_FROM | REWRITE_TAGS |
                         (slice_is(table, request->rows.table) ? REWRITE_REST : 0),
                     first_ns);
}

/* Whether the report has a rollup in this table of a policy. */
static bool is_rollup(const struct bytes *report, const struct millrace_database *database,
                      const char *table)
{
    struct reader items = reader_on(report->data, report->size);
    struct statement_item cells[EXPLAIN_COLUMNS];
    struct slice series = {"", 0};

    while (next_report_row(&items, &series, "removed", cells))
        if (slice_is(cells[REMOVED_TABLE].text, table) &&
            is_policy(cells[REMOVED_POLICY].text, database))
            return true;
    return false;
}

static enum err fetch_rollups(struct rewrite_job *job, int64_t oldest_ns, struct bytes *report)
{
    struct cli_select rows = job->request->rows;
    struct bytes text = {0};
    enum err err;

    rows.from_ns = oldest_ns;
    rows.has_from = true;
    bytes_put_text(&text, "EXPLAIN DELETE ");
    cli_impact_put_rows(&text, job->m, &rows, slice_from_text(""));
    bytes_put_u8(&text, 0);
    err = text.failed ? err_set(ERR_NO_MEMORY, "a statement")
                      : cli_influxql_fetch(job->m, (const char *)text.data, NULL, report);
    bytes_fini(&text);
    return err;
}

static void tell_rollups(const struct rewrite_job *job, const struct bytes *report,
                         int64_t oldest_ns)
{
    struct reader items = reader_on(report->data, report->size);
    struct statement_item cells[EXPLAIN_COLUMNS];
    struct slice series = {"", 0};

    while (next_report_row(&items, &series, "removed", cells))
        if (cells[REMOVED_OLDEST].kind == STATEMENT_TIME &&
            !(slice_is(cells[REMOVED_TABLE].text, job->request->rows.table) &&
              is_policy(cells[REMOVED_POLICY].text, job->limits)))
            tell_rollup(job, cells, oldest_ns);
}

static struct slice database_of(const char *name)
{
    struct slice owner = policy_owner(slice_from_text(name));

    return owner.size > 0 ? owner : slice_from_text(name);
}

static enum err tell_policies(struct rewrite_job *job, const struct bytes *report)
{
    const struct cli_select *rows = &job->request->rows;
    enum err err = ERR_OK;

    for (size_t i = 0; i < job->database_count && err == ERR_OK; i++) {
        const struct millrace_database *other = &job->databases[i];
        const char *storage = client_policy_storage(other);
        struct query *query;
        uint64_t count = 0;
        char line[160];

        if (!slice_equal(database_of(storage), database_of(job->storage.text)) ||
            strcmp(storage, job->storage.text) == 0 || is_rollup(report, other, rows->table))
            continue;
        if ((query = rewrite_job_count_query(job, rows->from_ns, rows->to_ns)) != NULL)
            query->database = storage;
        err = rewrite_job_count(job, query, &count);
        (void)snprintf(line, sizeof line, "policy \"%s\" keeps %s unchanged; to change them, run: ",
                       quote(slice_from_text(other->name)).text, plural(count, "such value").text);
        if (count > 0)
            tell_command(job, line, slice_from_text(other->name), slice_from_text(rows->table),
                         REWRITE_ALL, INT64_MAX);
    }
    return err;
}

static enum err tell_rules_with(const struct rewrite_job *job, const char *name)
{
    struct config_listing listing;
    enum err err = rewrite_record_find_rules(job->m, job->request->rows.table, name, &listing);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < listing.documents.count; i++) {
        const char *file = listing.documents.items[i].name;

        TELL("%s %s names \"%s\", and is not changed: check its names and limits",
             text_has_suffix(file, ".alarm") ? "alarm" : "rule file", file, name);
    }
    documents_fini(&listing.documents);
    return ERR_OK;
}

/* A row that moves leaves the series of every rule on its table. */
static enum err tell_rules(const struct rewrite_job *job)
{
    enum err err = job->field_count == 0 ? tell_rules_with(job, job->request->rows.table) : ERR_OK;

    for (uint32_t i = 0; i < job->field_count && err == ERR_OK; i++)
        err = tell_rules_with(job, job->fields[i]);
    return err;
}

static void tell_uplinks(const struct rewrite_readers *readers, const struct rewrite_job *job)
{
    struct reader items = reader_on(readers->centers.items.data, readers->centers.items.size);
    struct statement_item cells[EXPLAIN_COLUMNS];
    struct slice series = {"", 0}, told = {"", 0};

    while (next_report_row(&items, &series, "readers", cells)) {
        struct slice name = cells[READER_NAME].text;

        if (!slice_is(cells[EXPLAIN_READER_KIND].text, "uplink") || slice_equal(name, told))
            continue;
        told = name;
        if (rewrite_request_is_in_place(job->request))
            TELL("uplink \"%s\" sends the new values, which replace the old ones",
                 quote(name).text);
        else if (find_reader(readers, "uplink", name, "keeps"))
            TELL("uplink \"%s\" sends the new rows, but ignores deletes, so its center keeps the "
                 "old ones too",
                 quote(name).text);
        else
            TELL("uplink \"%s\" sends the new rows%s, and deletes the old ones at its center",
                 quote(name).text,
                 job->request->new_table != NULL ? " unless its `tables` omit their table" : "");
    }
}

static enum err tell_subscriptions(struct rewrite_job *job)
{
    struct mark_key key = {job->progress.entry.storage, MARK_POSITION, {"", 0}};
    struct mark_reply reply = {0};
    struct mark_item item;
    enum err err = mark_call(
        job->m, &(struct mark_request){.op = MARK_LIST, .mark = mark_initial(key)}, &reply);

    while (err == ERR_OK && mark_request_next(&reply.response, &item))
        if (!slice_is(item.mark.key.name, REWRITE_MARK_NAME))
            TELL("subscription \"%s\" receives the changed values as new ones",
                 quote(item.mark.key.name).text);
    mark_call_fini(&reply);
    return err;
}

enum err rewrite_readers_tell(const struct rewrite_readers *readers, struct rewrite_job *job,
                              int64_t oldest_ns)
{
    struct bytes report = {0};
    enum err err = readers->has_rollups ? fetch_rollups(job, oldest_ns, &report) : ERR_OK;

    if (err == ERR_OK)
        err = tell_policies(job, &report);
    if (err == ERR_OK) {
        tell_queries(readers, job);
        tell_rollups(job, &report, oldest_ns);
        err = tell_rules(job);
    }
    if (err == ERR_OK)
        err = tell_subscriptions(job);
    if (err == ERR_OK)
        tell_uplinks(readers, job);
    bytes_fini(&report);
    return err;
}

void rewrite_readers_tell_centers(const struct rewrite_readers *readers,
                                  const struct rewrite_job *job)
{
    const struct rewrite_entry *entry = &job->progress.entry;
    struct cli_centers_change changes[REWRITE_OPTIONS_MAX];
    struct cli_select rows = job->request->rows;
    struct bytes list = {0};
    size_t count = 0;

    /* Relative times refer to the moment at which the rewrite began. */
    if (rows.has_from)
        (void)cli_time_parse(rows.from, entry->time_ns, &rows.from_ns);
    if (rows.has_to)
        (void)cli_time_parse(rows.to, entry->time_ns, &rows.to_ns);
    rewrite_request_list(job->request, REWRITE_TAGS | REWRITE_REST, &list);
    for (size_t at = 0; at < list.size && !list.failed; count++) {
        changes[count].option = (const char *)list.data + at;
        at += strlen(changes[count].option) + 1;
        changes[count].value = (const char *)list.data + at;
        at += strlen(changes[count].value) + 1;
    }
    if (list.failed)
        TELL("no memory for the commands for centers");
    else
        cli_centers_tell_rewrite(&readers->centers, &rows, entry->from_ns, changes, count,
                                 !rewrite_request_is_in_place(job->request));
    bytes_fini(&list);
}
