/*
 * cli_uplink.c - `millrace uplink`: show the uplinks of a site, rewind one, or remove one.
 *
 * Most of it works on the marks in the shards, so it needs neither a gateway nor its configuration.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_uplink.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_size.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/output/cli_table.h"
#include "client/cli/read/cell.h"
#include "client/common/monitoring/mark_status.h"
#include "client/lib/client_policy.h"
#include "client/lib/mark_call.h"
#include "client/uplink/uplink_record.h"
#include "client/uplink/uplink_spans.h"
#include "storage/base/clk.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace uplink invite NAME --into DB         at a center: invite a site; has a --help\n"
    "millrace uplink status [NAME]                 show lag, backlog, refusals and errors\n"
    "millrace uplink verify NAME                   compare the site with its center; has a --help\n"
    "millrace uplink resend NAME --from T --to T   send the rows of a time range again\n"
    "millrace uplink remove NAME                   remove a stored uplink and its position\n"
    "millrace uplink forget NAME                   remove the uplink's position from the site\n"
    "millrace uplink accept ID                     at a center: let a refused source send\n"
    "millrace uplink dismiss ID                    at a center: stop reporting a source that is "
    "gone\n"
    "\n"
    "  --db NAME               only the uplinks of this database, or DATABASE/POLICY\n"
    "  --from TIME, --to TIME  the range; its end is exclusive, and either may be omitted\n"
    "  --all                   with resend, in place of a range: send everything again\n"
    "  --repair                with resend: also overwrite values that differ at the center. It\n"
    "                          otherwise keeps its own if this site was restored or reinstalled\n"
    "  --shared                with accept: let all installations with that tag send\n"
    "  --json                  print JSON\n" CLI_SITE_HELP "\n"
    "millrace join stores an uplink in the site. Others are listed in gateway.yaml. Remove such\n"
    "an uplink there before you forget it: otherwise it starts over and sends everything again.\n"
    "\n"
    "status exits with 1 if an uplink has no sender, cannot send, or has skipped deletes. At a\n"
    "center it also lists the sources, which are the uplinks of other sites, and exits with 1 if\n"
    "one of them is refused.\n"
    "\n"
    "Examples\n"
    "  millrace uplink status\n"
    "  millrace uplink resend hq --from 2026-01-31 --to 2026-02-01\n"
    "\n" CLI_EXIT_HELP;

/* A running sender changes its mark with every page, so a rewind may lose a few times. */
enum { RESEND_ATTEMPTS = 100 };

struct command {
    struct millrace_options connect;
    const char *name; /* NULL selects all uplinks. */
    bool json, repair, shared;
    int64_t from_ns, to_ns;
    struct millrace *m;
};

static int fail(const struct command *command, enum err err)
{
    return cli_failed("uplink", command->m, client_fail(command->m, err));
}

/* ---- Finding uplinks ----------------------------------------------------------------------- */

static enum err list_shard(struct millrace *m, const struct mark_request *request,
                           struct bytes *list)
{
    struct mark_reply reply = {0};
    enum err err = mark_call(m, request, &reply);

    mark_request_put_response(&reply.response, list);
    bytes_put(list, reply.response.items.at, reader_left(&reply.response.items));
    mark_call_fini(&reply);
    return err == ERR_OK && list->failed ? err_set(ERR_NO_MEMORY, "the list of uplinks") : err;
}

enum err cli_uplink_list(struct millrace *m, struct slice storage, json_t **ret_uplinks)
{
    struct mark_request request = {.op = MARK_LIST,
                                   .mark.key = {.database = storage, .kind = MARK_UPLINK}};
    uint32_t shards = io_shards(m->io);
    struct bytes *lists = calloc(shards, sizeof *lists);
    json_t *uplinks = NULL;
    struct mark_statuses sums = {0};
    enum err err = ERR_OK;

    if (lists == NULL)
        return err_set(ERR_NO_MEMORY, "the list of uplinks");
    for (; request.shard < shards && err == ERR_OK; request.shard++)
        err = list_shard(m, &request, &lists[request.shard]);
    if (err == ERR_OK && mark_status_sum(lists, shards, clk_wall_ns(), &sums))
        uplinks = mark_status_json(&sums);
    free(sums.items);
    for (uint32_t i = 0; i < shards; i++)
        bytes_fini(&lists[i]);
    free(lists);
    if (uplinks == NULL)
        return err == ERR_OK ? err_set(ERR_NO_MEMORY, "the list of uplinks") : err;
    *ret_uplinks = uplinks;
    return ERR_OK;
}

/* The problem stays listed for a moment after its acknowledgment. */
bool cli_uplink_is_withheld(struct millrace *m)
{
    json_t *node = NULL, *problem;
    bool is_withheld = false;
    size_t at;

    if (cli_uplink_stored_site(m, &node) != ERR_OK)
        return false;
    json_array_foreach(json_object_get(node, "problems"), at, problem)
    {
        is_withheld |= strcmp(cli_json_string(problem, "subject"), RESTORE_RECORD_SUBJECT) == 0 &&
                       !cli_json_flag(problem, "acknowledged");
    }
    json_decref(node);
    return is_withheld;
}

/* The status of the uplinks that the command names. If it names none, also that of the sources. */
static enum err find(const struct command *command, json_t **ret_uplinks, json_t **ret_sources)
{
    struct policy_storage storage;
    struct slice database = {0};
    json_t *uplinks = NULL;
    enum err err = ERR_OK;

    if (command->connect.database != NULL)
        err = client_policy_resolve(command->m, command->connect.database, &storage);
    if (command->connect.database != NULL && err == ERR_OK)
        database = policy_storage_name(&storage);
    if (err == ERR_OK)
        err = cli_uplink_list(command->m, database, &uplinks);
    if (err != ERR_OK)
        return err;
    /* The backlog matters most during an outage, when the meta group may have no leader. */
    if (command->name == NULL &&
        cli_uplink_sources_find(command->m, database, ret_sources) != ERR_OK)
        (void)cli_error("uplink", CLI_FAILED, "cannot list the sources: %s", err_detail());
    else if (cli_uplink_stored_add(command->m, database, uplinks) != ERR_OK)
        (void)cli_error("uplink", CLI_FAILED, "cannot list the stored uplinks: %s", err_detail());
    for (size_t i = json_array_size(uplinks); command->name != NULL && i-- > 0;)
        if (strcmp(cli_json_string(json_array_get(uplinks, i), "name"), command->name) != 0)
            (void)json_array_remove(uplinks, i);
    *ret_uplinks = uplinks;
    return ERR_OK;
}

/* ---- status -------------------------------------------------------------------------------- */

static void put_duration(struct cli_table *table, const json_t *seconds)
{
    char text[CLI_TIME_SIZE];

    cli_time_format_duration(json_number_value(seconds), text);
    cli_table_cell(table, "%s", json_is_null(seconds) ? "-" : text);
}

static void format_end(const json_t *gap, const char *key, char text[CLI_TIME_SIZE])
{
    int64_t time_ns = cli_json_integer(gap, key);

    if (time_ns == INT64_MIN || time_ns == INT64_MAX)
        (void)snprintf(text, CLI_TIME_SIZE, "the %s", time_ns < 0 ? "beginning" : "end");
    else
        cli_time_format(time_ns, text);
}

static void note_gap(struct cli_table *table, const json_t *gap, const char *what, const char *more)
{
    char first[CLI_TIME_SIZE], last[CLI_TIME_SIZE];

    if (json_is_null(gap))
        return;
    format_end(gap, "first_ns", first);
    format_end(gap, "last_ns", last);
    cli_table_note(table, "  %s (%" PRId64 "), from %s to %s%s%s\n", what,
                   cli_json_integer(gap, "count"), first, last, more[0] != '\0' ? ": " : "", more);
}

static void put_notes(struct cli_table *table, const json_t *uplink, bool is_withheld)
{
    const json_t *expires = json_object_get(uplink, "expires_s");
    int64_t expires_s = json_integer_value(expires);

    if (is_withheld)
        cli_table_note(table, "  it waits: " RESTORE_RECORD_REFUSAL "\n");
    else if (cli_json_string(uplink, "sender")[0] == '\0' && cli_json_flag(uplink, "stored"))
        cli_table_note(
            table, "  no gateway is sending: start millrace-gateway and read its log, or "
                   "run millrace uplink remove if the uplink is no longer needed. After a restore, "
                   "also run millrace uplink invite --replace at the center, and join again\n");
    else if (cli_json_string(uplink, "sender")[0] == '\0' &&
             json_is_false(json_object_get(uplink, "stored")))
        cli_table_note(table,
                       "  no gateway is sending, and the site does not store this uplink: "
                       "run millrace uplink invite --replace at the center and join "
                       "again, start the gateway whose gateway.yaml lists it, or run millrace "
                       "uplink forget\n");
    else if (cli_json_string(uplink, "sender")[0] == '\0')
        cli_table_note(table, "  no gateway is sending: start millrace-gateway, or forget the "
                              "uplink if it is no longer needed\n");
    if (cli_json_string(uplink, "error")[0] != '\0')
        cli_table_note(table, "  error: %s\n", cli_json_string(uplink, "error"));
    /* With a short retention, even the newest rows expire within a day. */
    if (!json_is_null(expires) && expires_s < 86400 &&
        expires_s < cli_json_integer(uplink, "backlog_age_s"))
        cli_table_note(table, "  retention is about to remove unsent rows: repair the link, or "
                              "extend the retention with millrace db alter\n");
    note_gap(table, json_object_get(uplink, "lost"),
             "losses of unsent rows to retention or deletes", "");
    note_gap(table, json_object_get(uplink, "refused"),
             "rows and deletes that did not reach the target", cli_json_string(uplink, "refusal"));
    note_gap(table, json_object_get(uplink, "deletes_skipped"), "deletes that were not forwarded",
             "repeat them at the center, or run millrace uplink verify --repair --exact");
    if (cli_json_integer(uplink, "shards_missing") > 0)
        cli_table_note(table, "  shards without a position (%" PRId64 ") are not counted\n",
                       cli_json_integer(uplink, "shards_missing"));
    if (cli_json_string(uplink, "notice")[0] != '\0')
        cli_table_note(table, "  %s\n", cli_json_string(uplink, "notice"));
}

static void put_row(struct cli_table *table, const json_t *uplink, bool is_withheld)
{
    const char *sender = cli_json_string(uplink, "sender");
    char size[CLI_SIZE_SIZE];

    cli_size_format((uint64_t)cli_json_integer(uplink, "backlog_bytes"), size);
    cli_table_row(table);
    cli_table_cell(table, "%s", cli_json_string(uplink, "name"));
    cli_table_cell(table, "%s", cli_json_string(uplink, "database"));
    cli_table_cell(table, "%s", cli_json_string(uplink, "state"));
    cli_table_cell(table, "%s", sender[0] != '\0' ? sender : "-");
    put_duration(table, json_object_get(uplink, "lag_s"));
    cli_table_cell(table, "%" PRId64, cli_json_integer(uplink, "backlog_rows"));
    cli_table_cell(table, "%s", size);
    put_duration(table, json_object_get(uplink, "expires_s"));
    cli_table_cell(table, "%" PRId64, cli_json_integer(uplink, "deletes_waiting"));
    put_notes(table, uplink, is_withheld);
}

/* A drop removes the marks of an uplink, so only the node remembers what it had not sent. */
static void print_dropped(const struct command *command)
{
    char note[2 * ERR_DETAIL_MAX];
    json_t *reader, *node = NULL;
    size_t at;

    if (cli_uplink_stored_site(command->m, &node) != ERR_OK)
        return;
    json_array_foreach(json_object_get(node, "dropped_unread"), at, reader)
    {
        if (strcmp(cli_json_string(reader, "kind"), "uplink") != 0)
            continue;
        (void)snprintf(note, sizeof note, "uplink %.200s lost about %s when %.200s was dropped\n",
                       cli_json_string(reader, "name"),
                       plural((uint64_t)cli_json_integer(reader, "rows"), "unsent row").text,
                       cli_json_string(reader, "database"));
        cli_table_print_lines(note);
    }
    json_decref(node);
}

/* `sources` is NULL if they were not requested, or could not be listed. */
static int status(const struct command *command, json_t *uplinks, json_t *sources)
{
    static const struct cli_table_column columns[] = {
        {"uplink", -12, 0},
        {"database", -12, 0},
        {"state", -9, 0},
        {"sender", -12, CLI_TABLE_SECOND},
        {"lag", 8, 0},
        {"unsent rows", 12, 0},
        {"size", 10, CLI_TABLE_SECOND},
        {"expire in", 9, 0},
        {"deletes", 7, CLI_TABLE_SECOND},
    };
    struct cli_table table;
    bool lacks_sources = command->name == NULL && sources == NULL;
    int code = lacks_sources || cli_uplink_sources_conflict(sources) ? CLI_FAILED : CLI_OK;

    for (size_t i = 0; i < json_array_size(uplinks); i++) {
        const json_t *uplink = json_array_get(uplinks, i);

        if (strcmp(cli_json_string(uplink, "state"), "sending") != 0 ||
            !json_is_null(json_object_get(uplink, "deletes_skipped")))
            code = CLI_FAILED;
    }
    if (command->json) {
        json_t *root = json_pack("{s:O, s:O*}", "uplinks", uplinks, "sources",
                                 json_array_size(sources) > 0 ? sources : NULL);

        cli_json_print(root);
        json_decref(root);
    } else if (json_array_size(uplinks) + json_array_size(sources) == 0) {
        puts("no uplinks: none has been started in millrace-gateway");
    } else if (json_array_size(uplinks) > 0) {
        bool is_withheld = cli_uplink_is_withheld(command->m);

        cli_table_init(&table, columns, sizeof columns / sizeof *columns);
        for (size_t i = 0; i < json_array_size(uplinks); i++)
            put_row(&table, json_array_get(uplinks, i), is_withheld);
        if (!cli_table_print(&table))
            return cli_error("uplink", CLI_FAILED, "out of memory");
        if (json_array_size(sources) > 0)
            putchar('\n');
    }
    if (!command->json && json_array_size(sources) > 0 && !cli_uplink_sources_print(sources))
        return cli_error("uplink", CLI_FAILED, "out of memory");
    if (!command->json && command->name == NULL)
        print_dropped(command);
    return code;
}

/* ---- resend and forget --------------------------------------------------------------------- */

static enum err rewind_shard(struct millrace *m, struct mark_key key, uint32_t shard,
                             int64_t from_ns, int64_t to_ns)
{
    struct mark_reply reply = {0};
    struct bytes state = {0};
    enum err err = mark_call_get(m, shard, key, &reply);

    /* A shard without the mark sends everything anyway. */
    for (uint32_t attempt = 1; err == ERR_OK && reply.mark.version != 0; attempt++) {
        err = uplink_spans_resend(&reply.mark, from_ns, to_ns, &state);
        if (err == ERR_OK)
            err = mark_call_set(m, shard, &reply.mark, &reply);
        if (err != ERR_SEQUENCE || attempt == RESEND_ATTEMPTS)
            break;
        err = ERR_OK;
    }
    bytes_fini(&state);
    mark_call_fini(&reply);
    return err;
}

enum err cli_uplink_rewind(struct millrace *m, struct mark_key key, int64_t from_ns, int64_t to_ns)
{
    enum err err = ERR_OK;

    for (uint32_t shard = 0; shard < io_shards(m->io) && err == ERR_OK; shard++)
        err = rewind_shard(m, key, shard, from_ns, to_ns);
    return err;
}

static int change(const struct command *command, const json_t *uplinks, bool forgets)
{
    const char *database = cli_json_string(json_array_get(uplinks, 0), "database");
    const char *name = cli_json_string(json_array_get(uplinks, 0), "name");
    struct mark_key key = {slice_from_text(database), MARK_UPLINK, slice_from_text(name)};
    struct uplink_guard guard;
    enum err err = ERR_OK;

    if (json_array_size(uplinks) > 1)
        return cli_usage("uplink", "%zu databases have an uplink \"%s\": choose one with --db",
                         json_array_size(uplinks), name);
    if (command->repair)
        err = uplink_record_repair(command->m, key, command->from_ns, command->to_ns, &guard);
    if (forgets)
        err = mark_call_remove(command->m, key);
    else if (err == ERR_OK)
        err = cli_uplink_rewind(command->m, key, command->from_ns, command->to_ns);
    if (err == ERR_DENIED)
        return fail(command, err);
    if (err != ERR_OK)
        return fail(command, err_wrap(err, "not all shards were changed; run the command again"));
    if (command->json) {
        json_t *root = json_pack("{s:s, s:s, s:s}", "name", name, "database", database, "result",
                                 forgets ? "forgotten" : "rewound");

        cli_json_print(root);
        json_decref(root);
    } else {
        printf("uplink %s of database %s %s\n", name, database,
               forgets ? "is forgotten" : "will send those rows again");
    }
    return CLI_OK;
}

/* ---- The command --------------------------------------------------------------------------- */

static int run(struct command *command, const char *verb)
{
    json_t *uplinks = NULL, *sources = NULL;
    enum err err;
    int code = cli_open("uplink", &command->connect, &command->m);

    if (code != CLI_OK)
        return code;
    if (strcmp(verb, "accept") == 0 || strcmp(verb, "dismiss") == 0) {
        enum registry_op accept = command->shared ? REGISTRY_SHARE : REGISTRY_ACCEPT;

        code = cli_uplink_sources_resolve(command->m,
                                          strcmp(verb, "accept") == 0 ? accept : REGISTRY_DISMISS,
                                          command->name, command->json);
        millrace_close(command->m);
        return code;
    }
    if (strcmp(verb, "remove") == 0) {
        code = cli_uplink_stored_remove(command->m, command->name, command->json);
        millrace_close(command->m);
        return code;
    }
    err = find(command, &uplinks, &sources);
    if (err != ERR_OK)
        code = fail(command, err);
    else if (command->name != NULL && json_array_size(uplinks) == 0)
        code = cli_error("uplink", CLI_FAILED,
                         "there is no uplink \"%s\"; millrace uplink status lists them",
                         command->name);
    else if (strcmp(verb, "status") == 0)
        code = status(command, uplinks, sources);
    else
        code = change(command, uplinks, strcmp(verb, "forget") == 0);
    json_decref(uplinks);
    json_decref(sources);
    millrace_close(command->m);
    return code;
}

static int read_range(struct command *command, const char *from, const char *to, bool all)
{
    int64_t now_ns = clk_wall_ns();
    int code = CLI_OK;

    if (all == (from != NULL || to != NULL))
        return cli_usage("uplink", "resend requires either --from or --to, or else --all");
    if (from != NULL)
        code = cli_time_option("uplink", "from", from, now_ns, &command->from_ns);
    if (code == CLI_OK && to != NULL)
        code = cli_time_option("uplink", "to", to, now_ns, &command->to_ns);
    if (code == CLI_OK && command->from_ns >= command->to_ns)
        return cli_usage("uplink", "the time range is empty: --to must be after --from");
    return code;
}

static bool is_verb(const char *word)
{
    static const char *const verbs[] = {"status", "resend", "remove",
                                        "forget", "accept", "dismiss"};

    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++) {
        if (strcmp(word, verbs[i]) == 0)
            return true;
    }
    return false;
}

/* Some verbs have options of their own, so this is decided before they are parsed. */
static const char *find_verb(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "verify") == 0 || strcmp(argv[i], "invite") == 0 || is_verb(argv[i]))
            return argv[i];
    }
    return "";
}

int cli_uplink(int argc, char **argv)
{
    struct command command = {
        .connect.timeout_ms = 10000, .from_ns = INT64_MIN, .to_ns = INT64_MAX};
    const char *from = NULL, *to = NULL, *verb;
    bool all = false;
    const struct cli_option options[] = {
        CLI_CONNECT_OPTIONS(&command.connect),
        {"from", .text = &from},
        {"to", .text = &to},
        {"all", .flag = &all},
        {"repair", .flag = &command.repair},
        {"shared", .flag = &command.shared},
        {"json", .flag = &command.json},
        {0},
    };
    int code;

    if (strcmp(find_verb(argc, argv), "invite") == 0)
        return cli_uplink_invite(argc, argv);
    if (strcmp(find_verb(argc, argv), "verify") == 0)
        return cli_uplink_verify(argc, argv);
    code = cli_option_parse("uplink", usage, options, &argc, &argv);
    if (code != CLI_OK)
        return code;
    verb = argc > 0 ? argv[0] : "";
    command.name = argc == 2 ? argv[1] : NULL;
    if (!is_verb(verb) || (strcmp(verb, "status") == 0 ? argc > 2 : argc != 2))
        return cli_usage("uplink",
                         "expected status, verify NAME, resend NAME or forget NAME; or "
                         "remove NAME; or at a center, invite NAME, accept ID or dismiss ID");
    if (command.shared && strcmp(verb, "accept") != 0)
        return cli_usage("uplink", "--shared does not apply to %s", verb);
    if (cell_among(slice_from_text(verb), "remove accept dismiss ") &&
        cli_option_forbid("uplink", "db ", "the name alone selects what is changed") != CLI_OK)
        return CLI_USAGE;
    if (strcmp(verb, "resend") == 0)
        code = read_range(&command, from, to, all);
    else if (cli_option_given("from to all repair ") != NULL)
        code = cli_usage("uplink", "--%s does not apply to %s",
                         cli_option_given("from to all repair "), verb);
    return code == CLI_OK ? run(&command, verb) : code;
}
