/* cli_db.c - `millrace db`: create, alter, drop and list databases. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_size.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/output/cli_centers.h"
#include "client/cli/output/cli_impact.h"
#include "client/cli/output/cli_loss.h"
#include "client/cli/output/cli_print.h"
#include "client/cli/output/cli_table.h"
#include "client/lib/client.h"
#include "client/lib/client_policy.h"
#include "storage/base/clk.h"
#include "storage/base/dead_letter_key.h"
#include "storage/base/err.h"
#include "storage/text/amount.h"
#include "storage/text/plural.h"
#include "storage/text/quote.h"
#include "storage/text/quoted_text.h"

static const char usage[] =
    "millrace db create NAME [options]      create a database\n"
    "millrace db alter NAME [options]       change its retention or series limit\n"
    "millrace db drop NAME                  delete a database and all its rows\n"
    "millrace db list [--json]              list the databases with their limits and sizes\n"
    "\n"
    "  --node HOST:PORT[,...]    nodes to connect to (default: $MILLRACE_NODE, 127.0.0.1:7400)\n"
    "  --retention DURATION      how long to keep rows, by their timestamps; 0: forever\n"
    "  --retention-bytes SIZE    size of one copy; the newest rows are kept; 0: no limit\n"
    "  --series-max N            reject new series above this number; 0: no limit\n"
    "  --if-not-exists           create: succeed if it exists, and leave its limits unchanged\n"
    "  --yes                     alter, drop: do not ask for confirmation; discard unread rows\n"
    "  --json                    list: print a JSON array\n"
    "\n"
    "DURATION  30min, 12h, 30d, 52w; at least one minute. Rows expire one time window at a time,\n"
    "          up to 1/24 of the duration late.\n"
    "SIZE      512MiB, 10GiB. SIZE and N are divided among the shards.\n"
    "NAME      DATABASE/POLICY, or a database name alone for its default retention policy.\n"
    "\n"
    "create succeeds if the database exists with the same limits. drop and alter first report any\n"
    "data loss, and ask for confirmation if standard input and standard error are terminals.\n"
    "Otherwise they require --yes to discard rows that a stalled uplink or continuous query "
    "needs.\n"
    "\n"
    "Writes of rows older than the retention period are rejected. Extending the retention does\n"
    "not restore expired rows. A dropped database rejects writes until it is created again.\n"
    "\n"
    "list shows series, stored rows and segment bytes. It counts one replica of each shard.\n"
    "Overwritten and deleted rows are included until their segment is removed.\n"
    "\n"
    "Examples\n"
    "  millrace db create plant --retention 30d --retention-bytes 10GiB\n"
    "  millrace db alter plant --retention 0 --series-max 2000000\n"
    "  millrace db list\n"
    "\n" CLI_EXIT_HELP;

enum { TEXT_SIZE = 40, CONTENTS_MS = 10000, GLANCE_MS = 2000 };

struct arguments {
    struct millrace_options connect;
    const char *verb, *name;
    uint64_t retention_ns, retention_bytes, series_max;
    bool json, yes, if_not_exists;
};

/* ---- Printing ------------------------------------------------------------------------------ */

/* Format a duration as "3min", which --retention accepts, or in words as "3 minutes". */
static void format_duration(uint64_t ns, bool words, char out[TEXT_SIZE])
{
    static const struct {
        const char *name, *word;
        uint64_t ns;
    } units[] = {{"d", " day", 86400 * NS_PER_S},   {"h", " hour", 3600 * NS_PER_S},
                 {"min", " minute", 60 * NS_PER_S}, {"s", " second", NS_PER_S},
                 {"ms", " millisecond", 1000000},   {"us", " microsecond", 1000},
                 {"ns", " nanosecond", 1}};
    size_t unit = 0;

    while (ns % units[unit].ns != 0)
        unit++;
    if (ns == 0)
        snprintf(out, TEXT_SIZE, "for ever");
    else
        snprintf(out, TEXT_SIZE, "%" PRIu64 "%s%s", ns / units[unit].ns,
                 words ? units[unit].word : units[unit].name,
                 words && ns > units[unit].ns ? "s" : "");
}

/* What a database keeps, as text. */
struct limits {
    char retention[TEXT_SIZE], bytes[CLI_SIZE_SIZE], series[TEXT_SIZE];
};

static struct limits limits_of(const struct millrace_database *database, bool words)
{
    struct limits limits = {.bytes = "no limit", .series = "no limit"};

    format_duration(database->retention_ns, words, limits.retention);
    if (database->retention_bytes > 0)
        cli_size_format(database->retention_bytes, limits.bytes);
    if (database->series_max > 0)
        (void)snprintf(limits.series, sizeof limits.series, "%" PRIu64, database->series_max);
    return limits;
}

/* What all shards together hold of a database. */
struct contents {
    uint64_t series, rows, head_rows, segments, bytes;
    int64_t time_min_ns, time_max_ns; /* Times of the oldest and newest row, if there are any. */
};

static void put_contents(struct cli_table *table, const struct contents *contents)
{
    char bytes[CLI_SIZE_SIZE], first[CLI_TIME_SIZE] = "-", last[CLI_TIME_SIZE] = "-";

    cli_size_format(contents->bytes, bytes);
    if (contents->rows > 0) {
        cli_time_format(contents->time_min_ns / NS_PER_S * NS_PER_S, first);
        cli_time_format(contents->time_max_ns / NS_PER_S * NS_PER_S, last);
    }
    cli_table_cell(table, "%" PRIu64, contents->series);
    cli_table_cell(table, "%" PRIu64, contents->rows);
    cli_table_cell(table, "%s", bytes);
    cli_table_cell(table, "%s", first);
    cli_table_cell(table, "%s", last);
}

/* The name of a database does not show which policy it stands for. */
static void print_policy(const struct millrace_database *database)
{
    const char *policy = client_policy_name(database);
    struct slice name = {database->name, strlen(database->name)};
    char note[2 * ERR_DETAIL_MAX];

    if (strcmp(policy, POLICY_AUTOGEN) == 0 ||
        slice_equal(policy_suffix(name), (struct slice){policy, strlen(policy)}))
        return;
    (void)snprintf(note, sizeof note, "(the default retention policy of %s is %s)\n",
                   quote(name).text, quote((struct slice){policy, strlen(policy)}).text);
    cli_table_print_lines(note);
}

static int print_table(const struct millrace_database *databases, size_t count,
                       const struct contents *contents)
{
    static const struct cli_table_column columns[] = {
        {"database", -24, 0},
        {"retention", 10, 0},
        {"bytes a node", 12, 0},
        {"series max", 12, 0},
        {"window", 8, 0},
        {"series", 12, 0},
        {"rows", 14, CLI_TABLE_SECOND},
        {"on disk", 10, CLI_TABLE_SECOND},
        {"oldest", -20, CLI_TABLE_SECOND | CLI_TABLE_APART},
        {"newest", 0, CLI_TABLE_SECOND | CLI_TABLE_APART},
    };
    enum { LIMIT_COLUMNS = 5 };
    char window[TEXT_SIZE], note[128];
    struct cli_table table;
    uint64_t head_rows = 0;

    cli_table_init(&table, columns, contents ? sizeof columns / sizeof *columns : LIMIT_COLUMNS);
    for (size_t i = 0; i < count; i++) {
        struct limits limits = limits_of(&databases[i], false);

        format_duration(databases[i].window_ns, false, window);
        cli_table_row(&table);
        cli_table_cell(&table, "%s", databases[i].name);
        cli_table_cell(&table, "%s", limits.retention);
        cli_table_cell(&table, "%s", limits.bytes);
        cli_table_cell(&table, "%s", limits.series);
        cli_table_cell(&table, "%s", window);
        if (contents) {
            put_contents(&table, &contents[i]);
            head_rows += contents[i].head_rows;
        }
    }
    if (!cli_table_print(&table))
        return cli_error("db", CLI_FAILED, "out of memory for the list");
    (void)snprintf(note, sizeof note, "(%s in memory and in the log, not in segments yet)\n",
                   plural_either(head_rows, "of the rows is", "of the rows are").text);
    cli_table_print_lines(head_rows > 0 ? note : "");
    for (size_t i = 0; i < count; i++)
        print_policy(&databases[i]);
    return CLI_OK;
}

static json_t *json_of(const struct millrace_database *database, const struct contents *contents)
{
    const char *policy = client_policy_name(database);
    json_t *object =
        json_pack("{s:o, s:I, s:I, s:I, s:I}", "name",
                  cli_print_json_text(database->name, strlen(database->name)), "retention_ns",
                  (json_int_t)database->retention_ns, "retention_bytes",
                  (json_int_t)database->retention_bytes, "series_max",
                  (json_int_t)database->series_max, "window_ns", (json_int_t)database->window_ns);

    if (object && strcmp(policy, POLICY_AUTOGEN) != 0)
        (void)json_object_set_new(object, "policy", cli_print_json_text(policy, strlen(policy)));
    if (!object || !contents)
        return object;
    (void)json_object_set_new(object, "series", json_integer((json_int_t)contents->series));
    (void)json_object_set_new(object, "rows", json_integer((json_int_t)contents->rows));
    (void)json_object_set_new(object, "head_rows", json_integer((json_int_t)contents->head_rows));
    (void)json_object_set_new(object, "segments", json_integer((json_int_t)contents->segments));
    (void)json_object_set_new(object, "bytes", json_integer((json_int_t)contents->bytes));
    if (contents->rows > 0) {
        (void)json_object_set_new(object, "time_min_ns", json_integer(contents->time_min_ns));
        (void)json_object_set_new(object, "time_max_ns", json_integer(contents->time_max_ns));
    }
    return object;
}

static int print_json(const struct millrace_database *databases, size_t count,
                      const struct contents *contents)
{
    json_t *list = json_array();
    char *text;

    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, json_of(&databases[i], contents ? &contents[i] : NULL));
    text = json_array_size(list) == count ? json_dumps(list, JSON_INDENT(2)) : NULL;
    json_decref(list);
    if (!text)
        return cli_error("db", CLI_FAILED, "out of memory for the list");
    puts(text);
    free(text);
    return CLI_OK;
}

/* ---- Contents ---- */

static void add_field(struct contents *contents, bool first, const char *name,
                      const struct millrace_value *value)
{
    if (strcmp(name, "series") == 0)
        contents->series += value->as.u;
    else if (strcmp(name, "rows") == 0)
        contents->rows += value->as.u;
    else if (strcmp(name, "head_rows") == 0)
        contents->head_rows += value->as.u;
    else if (strcmp(name, "segments") == 0)
        contents->segments += value->as.u;
    else if (strcmp(name, "bytes") == 0)
        contents->bytes += value->as.u;
    else if (strcmp(name, "time_min") == 0 && (first || value->as.i < contents->time_min_ns))
        contents->time_min_ns = value->as.i;
    else if (strcmp(name, "time_max") == 0 && (first || value->as.i > contents->time_max_ns))
        contents->time_max_ns = value->as.i;
}

static void add_row(const struct millrace_result *result, size_t row, struct contents *contents)
{
    bool first = contents->rows == 0;
    struct millrace_value value;

    for (size_t column = 0; column < millrace_result_columns(result); column++)
        if (millrace_result_kind(result, column) == MILLRACE_FIELD &&
            millrace_result_get(result, row, column, &value))
            add_field(contents, first, millrace_result_name(result, column), &value);
}

static bool is_named(const struct millrace_value *value, const char *name)
{
    return strlen(name) == value->as.s.size &&
           memcmp(name, value->as.s.data, value->as.s.size) == 0;
}

/* Add up what the shards report for each database. The caller frees the result. If they do not
 * respond, print why and return NULL. */
static struct contents *fetch_contents(struct millrace *m,
                                       const struct millrace_database *databases, size_t count,
                                       uint32_t timeout_ms)
{
    struct contents *contents = calloc(count + 1, sizeof *contents);
    struct millrace_query query = {.about = "databases", .timeout_ms = timeout_ms};
    struct millrace_result *result;
    struct millrace_value name;
    enum millrace_code got = contents ? millrace_query(m, &query, &result) : MILLRACE_NO_MEMORY;

    if (got != MILLRACE_OK) {
        cli_error("db", 0, "cannot determine what is stored: %s", millrace_last_error(m));
        free(contents);
        return NULL;
    }
    for (size_t row = 0; row < millrace_result_rows(result); row++)
        for (size_t i = 0; i < count && millrace_result_get(result, row, 0, &name); i++)
            if (is_named(&name, client_policy_storage(&databases[i])))
                add_row(result, row, &contents[i]);
    millrace_result_free(result);
    return contents;
}

/* ---- Before a loss ------------------------------------------------------------------------- */

/* Whether a name is "DATABASE/POLICY" of a policy that is listed as DATABASE. */
static bool is_spelled_out(const struct millrace_database *database, const char *name)
{
    size_t size = strlen(database->name);

    return strncmp(name, database->name, size) == 0 && name[size] == '/' &&
           strcmp(name + size + 1, client_policy_name(database)) == 0;
}

/* Find what a command is about. A drop takes the name as a storage name if it is one. The result is
 * in *ret_list, which the caller frees. MILLRACE_NOT_FOUND keeps the last error of `m`. */
static enum millrace_code find(struct millrace *m, const struct arguments *arguments,
                               struct millrace_database **ret_list,
                               const struct millrace_database **ret_database)
{
    bool drops = strcmp(arguments->verb, "drop") == 0;
    size_t count = 0;
    enum millrace_code got = millrace_databases(m, ret_list, &count);
    unsigned best = 0;

    for (size_t i = 0; i < count; i++) {
        const struct millrace_database *database = &(*ret_list)[i];
        unsigned fit = drops && strcmp(client_policy_storage(database), arguments->name) == 0 ? 3
                       : strcmp(database->name, arguments->name) == 0
                           ? 2
                           : is_spelled_out(database, arguments->name);

        if (fit > best) {
            best = fit;
            *ret_database = database;
        }
    }
    return got == MILLRACE_OK && best == 0 ? MILLRACE_NOT_FOUND : got;
}

/* Print what `db list` would show, which is known at once however large the database is. Returns
 * the time before which rows expire at this size limit if they are spread evenly, or INT64_MIN if
 * none do. */
static int64_t tell_stored(struct millrace *m, const struct millrace_database *database,
                           uint64_t limit)
{
    struct contents *contents = fetch_contents(m, database, 1, GLANCE_MS);
    char bytes[CLI_SIZE_SIZE], oldest[CLI_TIME_SIZE];
    int64_t cutoff_ns = INT64_MIN;

    if (contents != NULL && contents->rows > 0) {
        cli_size_format(contents->bytes, bytes);
        cli_time_format(contents->time_min_ns / NS_PER_S * NS_PER_S, oldest);
        cli_error("db", 0, "it stores %s, %s on disk, the oldest from %s",
                  plural(contents->rows, "row").text, bytes, oldest);
    }
    if (contents != NULL && limit > 0 && contents->bytes > limit) {
        int64_t first_s = contents->time_min_ns / NS_PER_S,
                last_s = contents->time_max_ns / NS_PER_S;
        double share = (double)limit / (double)contents->bytes;

        cutoff_ns = (last_s - (int64_t)(share * (double)(last_s - first_s))) * NS_PER_S;
    }
    free(contents);
    return cutoff_ns;
}

static bool is_lower(uint64_t limit, uint64_t before)
{
    return limit != 0 && (before == 0 || limit < before);
}

/* The report for a drop, a retention that is not 0, or else the rows before `cutoff_ns`. */
static enum cli_impact tell_impact(struct millrace *m, const struct millrace_database *database,
                                   uint64_t retention_ns, int64_t cutoff_ns, bool yes)
{
    struct slice owner = slice_from_text(client_policy_storage(database));
    struct slice policy = slice_from_text(client_policy_name(database));
    bool drops = retention_ns == 0 && cutoff_ns == INT64_MAX;
    struct bytes text = {0}, copy = {0};
    enum cli_impact impact;
    char end[TEXT_SIZE + TEXT_SIZE] = "";

    if (slice_equal(policy_suffix(owner), policy))
        owner = policy_owner(owner);
    if (drops || retention_ns > 0) {
        bytes_put_text(&text, drops ? "DROP RETENTION POLICY " : "ALTER RETENTION POLICY ");
        quoted_text_influxql(&text, '"', policy);
        bytes_put_text(&text, " ON ");
        quoted_text_influxql(&text, '"', owner);
        (void)snprintf(end, sizeof end, " DURATION %" PRIu64 "ns", retention_ns);
    } else {
        bytes_put_text(&text, "DELETE LOCAL FROM ");
        quoted_text_influxql(&text, '"', owner);
        bytes_put_text(&text, ".");
        quoted_text_influxql(&text, '"', policy);
        (void)snprintf(end, sizeof end, "./.*/ WHERE time < %" PRId64 "ns", cutoff_ns);
    }
    bytes_put_text(&text, drops ? "" : end);
    bytes_put(&copy, text.data, text.size);
    impact = cli_impact_tell("db", m, &text, yes);
    /* A drop removes the uplinks' positions, so the site cannot report them afterward. */
    if (drops && impact != CLI_IMPACT_UNKNOWN)
        cli_centers_tell("db", m, &copy);
    bytes_fini(&copy);
    return impact;
}

/* Report the kept messages whose retention is shortened with that of their rows. */
static void tell_letters(struct millrace *m, const struct millrace_database *before,
                         const struct millrace_query *rows)
{
    struct millrace_database *list = NULL;
    size_t count = 0;

    if (millrace_databases(m, &list, &count) != MILLRACE_OK)
        cli_error("db", 0, "cannot check for kept messages: %s", err_detail());
    for (size_t i = 0; i < count; i++) {
        struct slice name = slice_from_text(list[i].name), owner = policy_owner(name);
        char text[NAME_SIZE_MAX + 1];

        (void)snprintf(text, sizeof text, "%.*s", (int)owner.size, owner.data);
        if (!dead_letter_key_is_policy(name) || list[i].retention_ns != before->retention_ns ||
            (strcmp(before->name, text) != 0 && !is_spelled_out(before, text)))
            continue;
        cli_error("db", 0, "the kept messages in \"%s\" expire at the same age", list[i].name);
        (void)cli_loss_tell("db", m, list[i].name, rows);
    }
    free(list);
}

/* Report what a drop or an alter removes. Returns false if it removes nothing. */
static bool tell_loss(struct millrace *m, const struct arguments *arguments,
                      const struct millrace_database *before, enum cli_impact *ret_impact)
{
    bool drops = strcmp(arguments->verb, "drop") == 0;
    bool shorter = is_lower(arguments->retention_ns, before->retention_ns);
    bool smaller = is_lower(arguments->retention_bytes, before->retention_bytes);
    struct millrace_query rows = {.from_ns = INT64_MIN, .to_ns = INT64_MAX};
    struct limits old = limits_of(before, true);
    char limit[TEXT_SIZE], cutoff[CLI_TIME_SIZE];
    int64_t full_ns = INT64_MIN;
    bool counted;

    if (drops)
        cli_error("db", 0, "database \"%s\" and all its rows will be deleted", before->name);
    if (shorter) {
        rows.to_ns = clk_wall_ns() / NS_PER_S * NS_PER_S - (int64_t)arguments->retention_ns;
        format_duration(arguments->retention_ns, true, limit);
        cli_time_format(rows.to_ns, cutoff);
        cli_error("db", 0, "\"%s\" will keep rows for %s (was: %s); rows before %s expire",
                  before->name, limit, old.retention, cutoff);
    }
    counted = !(drops || shorter) || cli_loss_tell("db", m, before->name, &rows);
    if (shorter)
        tell_letters(m, before, &rows);
    if (smaller) {
        cli_size_format(arguments->retention_bytes, limit);
        cli_error("db", 0, "\"%s\" will keep %s (was: %s); above that, the oldest rows expire",
                  before->name, limit, old.bytes);
    }
    if (smaller || !counted)
        full_ns = tell_stored(m, before, smaller ? arguments->retention_bytes : 0);
    *ret_impact = CLI_IMPACT_HARMLESS;
    if (drops || shorter)
        *ret_impact = tell_impact(m, before, arguments->retention_ns, INT64_MAX, arguments->yes);
    if (*ret_impact == CLI_IMPACT_HARMLESS && full_ns > (shorter ? rows.to_ns : INT64_MIN))
        *ret_impact = tell_impact(m, before, 0, full_ns, arguments->yes);
    return drops || shorter || smaller;
}

static int confirm(struct millrace *m, const struct arguments *arguments)
{
    struct millrace_database *list = NULL;
    const struct millrace_database *before = NULL;
    enum cli_impact impact;
    enum millrace_code got;
    int code = CLI_OK;

    if (strcmp(arguments->verb, "alter") == 0 && arguments->retention_ns == 0 &&
        arguments->retention_bytes == 0)
        return CLI_OK;
    got = find(m, arguments, &list, &before);
    /* If the database is not found or access is denied, let the site reject the change with its own
     * message. After any other error, the change would go to the same leader and fail in the same
     * way. */
    if (got != MILLRACE_OK && got != MILLRACE_NOT_FOUND && got != MILLRACE_DENIED)
        code = cli_failed("db", m, got);
    else if (got == MILLRACE_OK && tell_loss(m, arguments, before, &impact))
        code = cli_impact_confirm("db", impact, arguments->yes);
    free(list);
    return code;
}

/* ---- Creating ---- */

static uint64_t default_retention_ns(struct millrace *m)
{
    json_t *node = NULL;
    json_int_t ms;

    (void)client_status(m, false, &node);
    ms = json_integer_value(json_object_get(node, "default_retention_ms"));
    json_decref(node);
    return (uint64_t)ms * 1000000;
}

/* A create was rejected as invalid. That is fine if the database already exists with the requested
 * settings. */
static int check_existing(struct millrace *m, const struct arguments *arguments)
{
    struct millrace_database there = {0}, *list = NULL;
    const struct millrace_database *found = NULL;
    enum millrace_code got = find(m, arguments, &list, &found);
    struct limits limits;

    if (got == MILLRACE_OK)
        there = *found;
    free(list);
    if (got != MILLRACE_OK)
        return cli_failed("db", m, MILLRACE_INVALID);
    if (there.retention_bytes == arguments->retention_bytes &&
        there.series_max == arguments->series_max &&
        there.retention_ns ==
            (cli_option_given("retention ") ? arguments->retention_ns : default_retention_ns(m)))
        return CLI_OK;
    limits = limits_of(&there, false);
    return cli_error("db", arguments->if_not_exists ? CLI_OK : CLI_FAILED,
                     "database \"%s\" exists; use millrace db alter to change it. Its limits "
                     "differ (retention: %s, bytes: %s, series: %s)",
                     arguments->name, limits.retention, limits.bytes, limits.series);
}

/* ---- Running ------------------------------------------------------------------------------- */

static int compare_names(const void *a, const void *b)
{
    const struct millrace_database *left = a, *right = b;

    return strcmp(left->name, right->name);
}

static int list(struct millrace *m, bool as_json)
{
    struct millrace_database *databases;
    struct contents *contents;
    size_t count;
    enum millrace_code got = millrace_databases(m, &databases, &count);
    int code = CLI_OK;

    if (got != MILLRACE_OK)
        return cli_failed("db", m, got);
    qsort(databases, count, sizeof *databases, compare_names);
    contents = fetch_contents(m, databases, count, CONTENTS_MS);
    if (as_json)
        code = print_json(databases, count, contents);
    else
        code = print_table(databases, count, contents);
    free(contents);
    free(databases);
    return code;
}

static int run(const struct arguments *arguments)
{
    const uint64_t *retention_ns = cli_option_given("retention ") ? &arguments->retention_ns : NULL;
    const uint64_t *bytes =
        cli_option_given("retention-bytes ") ? &arguments->retention_bytes : NULL;
    const uint64_t *series = cli_option_given("series-max ") ? &arguments->series_max : NULL;
    bool creates = strcmp(arguments->verb, "create") == 0;
    enum millrace_code got = MILLRACE_OK;
    struct millrace *m;
    int code = cli_open_admin("db", &arguments->connect, &m);

    if (code != CLI_OK)
        return code;
    if (strcmp(arguments->verb, "list") == 0) {
        code = list(m, arguments->json);
    } else if (creates) {
        got = millrace_database_create(m, arguments->name, retention_ns, bytes, series);
    } else {
        code = confirm(m, arguments);
        if (code == CLI_OK && strcmp(arguments->verb, "alter") == 0)
            got = millrace_database_alter(m, arguments->name, retention_ns, bytes, series);
        else if (code == CLI_OK)
            got = millrace_database_drop(m, arguments->name);
    }
    if (creates && got == MILLRACE_INVALID)
        code = check_existing(m, arguments);
    else if (got != MILLRACE_OK)
        code = cli_failed("db", m, got);
    millrace_close(m);
    return code;
}

/* This duration needs a unit: if 30 was meant as days, reading it as seconds would erase data. */
static int parse_retention(const struct cli_option *option, char *value)
{
    uint64_t *retention_ns = option->ctx;
    int64_t ns = 0;

    if (strcmp(value, "0") != 0 && !cli_time_parse_duration(value, &ns))
        return cli_usage("db", "--retention %s: %s; or 0", value, err_detail());
    if (amount_check_retention(slice_from_text(value)) != ERR_OK)
        return cli_option_refuse(option, value, err_detail());
    *retention_ns = (uint64_t)ns;
    return CLI_OK;
}

static int parse_bytes(const struct cli_option *option, char *value)
{
    if (!cli_size_parse(value, option->ctx))
        return cli_usage("db", "--retention-bytes %s: %s; or 0", value, err_detail());
    return CLI_OK;
}

static int parse_series(const struct cli_option *option, char *value)
{
    uint64_t *series_max = option->ctx;
    char *end;

    *series_max = strtoull(value, &end, 10);
    if (value[0] < '0' || value[0] > '9' || *end != '\0')
        return cli_option_refuse(option, value, "expected a number, or 0");
    return CLI_OK;
}

static int check(const struct arguments *arguments)
{
    bool lists = strcmp(arguments->verb, "list") == 0;
    bool alters = strcmp(arguments->verb, "alter") == 0;
    bool sets = cli_option_given("retention retention-bytes series-max ") != NULL;

    if (*arguments->verb == '\0')
        return cli_usage("db", "expected create, alter, drop or list");
    if (!lists && !alters && strcmp(arguments->verb, "create") != 0 &&
        strcmp(arguments->verb, "drop") != 0)
        return cli_usage("db", "\"%s\": expected create, alter, drop or list", arguments->verb);
    if (!lists && !arguments->name)
        return cli_usage("db", "%s requires a database name", arguments->verb);
    if (lists && arguments->name)
        return cli_usage("db", "unexpected argument \"%s\"", arguments->name);
    if (arguments->if_not_exists && strcmp(arguments->verb, "create") != 0)
        return cli_usage("db", "--if-not-exists applies only to create");
    if (arguments->yes && !alters && strcmp(arguments->verb, "drop") != 0)
        return cli_usage("db", "--yes applies only to alter and drop");
    if (arguments->json && !lists)
        return cli_usage("db", "--json applies only to list");
    if (alters && !sets)
        return cli_usage("db", "alter requires --retention, --retention-bytes or --series-max");
    if (sets && !alters && strcmp(arguments->verb, "create") != 0)
        return cli_usage("db", "%s does not accept retention or series limits", arguments->verb);
    return CLI_OK;
}

int cli_db(int argc, char **argv)
{
    struct arguments arguments = {0};
    const struct cli_option options[] = {
        CLI_NODE_OPTION(&arguments.connect),
        {"retention", .parse = parse_retention, .ctx = &arguments.retention_ns},
        {"retention-bytes", .parse = parse_bytes, .ctx = &arguments.retention_bytes},
        {"series-max", .parse = parse_series, .ctx = &arguments.series_max},
        {"json", .flag = &arguments.json},
        {"if-not-exists", .flag = &arguments.if_not_exists},
        {"yes", .flag = &arguments.yes},
        {0},
    };
    int code = cli_option_parse("db", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (argc > 2)
        return cli_usage("db", "unexpected argument \"%s\"", argv[2]);
    arguments.verb = argc > 0 ? argv[0] : "";
    arguments.name = argc > 1 ? argv[1] : NULL;
    code = check(&arguments);
    return code == CLI_OK ? run(&arguments) : code;
}
