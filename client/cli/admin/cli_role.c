/*
 * cli_role.c - `millrace role`: which clients there are, and what they may do.
 */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/admin/cli_enroll.h"
#include "client/cli/admin/cli_site_socket.h"
#include "client/cli/common/cli.h"
#include "client/cli/output/cli_print.h"
#include "client/lib/client_access.h"
#include "storage/base/clk.h"

static const char usage[] =
    "millrace role set NAME ROLE[,ROLE] [options]      create a client or change its permissions\n"
    "millrace role enroll FILE ROLE[,ROLE] [options]   create many clients, each with a token\n"
    "millrace role drop NAME                           remove the client and revoke its tokens\n"
    "millrace role list [--json]                       list all clients\n"
    "\n" CLI_NODE_HELP
    "  --db DB                 set, enroll: allow only this database; repeat it for more\n"
    "  --all-databases         set: allow all databases, as is the default for a new client\n"
    "  --tag NAME=VALUE        set: make the client an uplink, limited to series with this tag\n"
    "  --no-tag                set: lift that limit\n"
    "  --rows-per-second N     set, enroll: rate limit for rows written\n"
    "  --bytes-per-second N    set, enroll: rate limit for bytes of blocks or line protocol\n"
    "  --series-per-minute N   set, enroll: rate limit for new series\n"
    "  --connections N         set, enroll: maximum number of open connections\n"
    "  --existing WHAT         enroll: skip the clients that have a token, add a second one, or\n"
    "                          replace their tokens with new ones (default: fail)\n"
    "  --expires DURATION      enroll: refuse the tokens after this time, such as 90d, or never\n"
    "  --json                  list: print a JSON object\n"
    "\n"
    "set keeps the databases, the tag and each limit whose option is omitted. A limit of 0 means\n"
    "no limit. Each node enforces the limits separately.\n"
    "\n"
    "ROLE  reader may query, writer may write rows, and admin may do everything in all databases.\n"
    "      editor may query, and change the dashboards and alarms of its databases.\n"
    "\n"
    "NAME is the name in the client's certificate, or a name that you choose for a token's owner.\n"
    "\n"
    "FILE has a name on each line, or is CSV with a column \"name\"; - is standard input. enroll\n"
    "takes --db and limits as set does, but never changes the permissions of an existing client.\n"
    "It prints name,token as CSV, and the tokens are valid once it has succeeded. If it was\n"
    "interrupted, enroll the printed file with --existing replace.\n"
    "\n"
    "If FILE also has a column \"token\", enroll registers those tokens, as is needed after a\n"
    "restore. It leaves out those that were revoked or replaced, names them, and exits with 1.\n"
    "--existing replace ignores that column.\n"
    "\n"
    "Examples\n"
    "  millrace role set press-7 writer --db plant\n"
    "  millrace token add press-7\n"
    "  millrace role set shift-lead editor --db plant\n"
    "  millrace role enroll meters.txt writer --db plant > tokens.csv\n"
    "  millrace role enroll tokens.csv writer --db plant > /dev/null\n"
    "  millrace role set ship-7 writer --db fleet --tag site=ship-7\n"
    "\n" CLI_EXIT_HELP;

#define LIMIT_OMITTED UINT64_MAX

struct arguments {
    struct millrace_options connect;
    struct bytes databases;
    const char *tag;
    uint64_t limits[ACCESS_LIMITS]; /* LIMIT_OMITTED: its option was not given. */
    enum cli_enroll_existing existing;
    int64_t lifetime_ns;
    bool json, all_databases, no_tag;
};

/* ---- Listing ------------------------------------------------------------------------------- */

static json_t *to_json(const struct access_info *info)
{
    struct reader reader = reader_on(info->databases.data, info->databases.size);
    json_t *its_roles = json_array(), *databases = json_array(), *limits = json_object();
    json_t *client;

    for (enum access_limit i = 0; i < ACCESS_LIMITS; i++)
        (void)json_object_set_new(limits, access_limit_name(i),
                                  json_integer((json_int_t)info->limits[i]));
    for (unsigned role = ACCESS_READER; role < ACCESS_ROLES; role *= 2)
        if ((info->roles & role) != 0)
            (void)json_array_append_new(its_roles, json_string(access_role_name(role)));
    while (reader_left(&reader) > 0) {
        size_t size;
        const char *name = reader_string(&reader, NAME_SIZE_MAX, &size);

        (void)json_array_append_new(databases, cli_print_json_text(name, size));
    }
    client = json_pack("{s:s%, s:o, s:o, s:i, s:o}", "name", info->name.data, info->name.size,
                       "roles", its_roles, "databases", databases, "tokens", (int)info->token_count,
                       "limits", limits);
    if (info->tag.size > 0)
        (void)json_object_set_new(client, "tag",
                                  cli_print_json_text(info->tag.data, info->tag.size));
    return client;
}

static void print_list(const char *title, const json_t *names, int width)
{
    char text[256] = "";
    size_t at, used = 0;
    const json_t *name;

    json_array_foreach(names, at, name)
    {
        int size = snprintf(text + used, sizeof text - used, "%s%s", at > 0 ? "," : "",
                            json_string_value(name));

        used += size > 0 ? (size_t)size : 0;
        if (used >= sizeof text)
            break; /* The rest does not fit on a line. */
    }
    printf("%-*s", width, at == 0 ? title : text);
}

static void print_limits(const json_t *limits)
{
    for (enum access_limit i = 0; i < ACCESS_LIMITS; i++) {
        json_int_t value = json_integer_value(json_object_get(limits, access_limit_name(i)));

        if (value != 0)
            printf("  %s=%lld", access_limit_name(i), (long long)value);
    }
}

/* Clients are printed as they arrive, since a site may have a million. */
struct listing {
    bool as_json;
    bool failed; /* There was no memory for a client. */
    uint32_t count;
};

static void print_start(const struct listing *listing)
{
    if (listing->as_json)
        printf("{\n  \"clients\": [");
    else
        printf("%-24s %-20s %6s  %s\n", "client", "roles", "tokens", "databases, limits");
}

static void print_row(const json_t *client)
{
    printf("%-24s ", json_string_value(json_object_get(client, "name")));
    print_list("", json_object_get(client, "roles"), 20);
    printf(" %6d  ", (int)json_integer_value(json_object_get(client, "tokens")));
    print_list("all", json_object_get(client, "databases"), 0);
    if (json_object_get(client, "tag") != NULL)
        printf("  tag %s", json_string_value(json_object_get(client, "tag")));
    print_limits(json_object_get(client, "limits"));
    putchar('\n');
}

/* Print an element of the array, indented by two levels. False: there is no memory. */
static bool print_element(const json_t *client, bool is_first)
{
    char *text = json_dumps(client, JSON_INDENT(2)), *rest = text;

    if (text == NULL)
        return false;
    if (!is_first)
        putchar(',');
    while (rest != NULL)
        printf("\n    %s", strsep(&rest, "\n"));
    free(text);
    return true;
}

static void print_client(void *ctx, const struct access_info *info)
{
    struct listing *listing = ctx;
    json_t *client = to_json(info);

    if (listing->count++ == 0)
        print_start(listing);
    if (client == NULL)
        listing->failed = true;
    else if (listing->as_json)
        listing->failed |= !print_element(client, listing->count == 1);
    else
        print_row(client);
    json_decref(client);
}

static int list(struct millrace *m, bool as_json)
{
    struct listing listing = {.as_json = as_json};
    enum millrace_code got = client_access_each(m, print_client, &listing);

    if (got != MILLRACE_OK)
        return cli_failed("role", m, got);
    if (listing.failed)
        return cli_error("role", CLI_FAILED, "no memory to list all clients");
    if (listing.count == 0)
        print_start(&listing);
    if (as_json)
        printf("%s]\n}\n", listing.count > 0 ? "\n  " : "");
    return CLI_OK;
}

/* ---- The command --------------------------------------------------------------------------- */

uint8_t cli_role_parse(const char *text)
{
    uint8_t bits = 0;

    for (;;) {
        size_t size = strcspn(text, ",");
        unsigned role = ACCESS_READER;

        while (role < ACCESS_ROLES && !slice_is((struct slice){text, size}, access_role_name(role)))
            role *= 2;
        if (role > ACCESS_ROLES)
            return 0;
        bits |= (uint8_t)role;
        if (text[size] == '\0')
            return bits;
        text += size + 1;
    }
}

static bool has_database(const struct millrace_database *all, size_t count, struct slice name)
{
    for (size_t i = 0; i < count; i++) {
        if (slice_is(name, all[i].name))
            return true;
    }
    return false;
}

/* A database may be created later, so a name without one is no error. But it is often a typo. */
static void warn_of_missing(struct millrace *m, struct slice databases)
{
    struct reader reader = reader_on(databases.data, databases.size);
    struct millrace_database *all;
    size_t count;

    if (databases.size == 0 || millrace_databases(m, &all, &count) != MILLRACE_OK)
        return;
    while (reader_left(&reader) > 0 && !reader.bad) {
        struct slice name;

        name.data = reader_string(&reader, NAME_SIZE_MAX, &name.size);
        if (!reader.bad && !has_database(all, count, name))
            cli_error("role", 0, "warning: the database \"%.*s\" does not exist yet%s",
                      (int)name.size, name.data,
                      slice_contains(name, ",") ? "; to name several, repeat --db for each" : "");
    }
    free(all);
}

/* ACCESS_SET replaces all restrictions, so it has to repeat those that are to stay. */
struct update {
    const struct arguments *arguments;
    struct access_order order;
    struct bytes databases, tag; /* Owned. Those that are kept. */
};

static void keep_restrictions(void *ctx, const struct access_info *client)
{
    struct update *update = ctx;
    struct access_order *order = &update->order;

    if (order->databases.size == 0 && !update->arguments->all_databases) {
        bytes_put(&update->databases, client->databases.data, client->databases.size);
        order->databases = bytes_text(&update->databases);
    }
    if (order->tag.size == 0 && !update->arguments->no_tag) {
        bytes_put(&update->tag, client->tag.data, client->tag.size);
        order->tag = bytes_text(&update->tag);
    }
    for (enum access_limit i = 0; i < ACCESS_LIMITS; i++)
        if (update->arguments->limits[i] == LIMIT_OMITTED)
            order->limits[i] = client->limits[i];
}

static int check_kept(const struct update *update)
{
    const char *name = update->order.name.data;

    if (update->databases.failed || update->tag.failed)
        return cli_error("role", CLI_FAILED, "no memory for the restrictions of %s", name);
    if (update->databases.size > 0 && (update->order.roles & ACCESS_ADMIN) != 0)
        return cli_error("role", CLI_FAILED,
                         "%s is restricted to some databases, which an admin cannot be; add "
                         "--all-databases to lift that",
                         name);
    if (update->tag.size > 0 && update->order.roles != ACCESS_WRITER)
        return cli_error("role", CLI_FAILED,
                         "%s is bound to a tag, which needs the role writer alone; add --no-tag to "
                         "lift that",
                         name);
    return CLI_OK;
}

static int change(struct millrace *m, const struct arguments *arguments, struct access_order order,
                  const char *name)
{
    struct update update = {.arguments = arguments, .order = order};
    struct bytes response = {0};
    enum millrace_code got = MILLRACE_OK;
    int code;

    update.order.name = slice_from_text(name);
    if (order.op == ACCESS_SET && access_is_name(update.order.name))
        got = client_access_get(m, update.order.name, keep_restrictions, &update);
    /* Who may not read clients may not change them, and the audit trail records the attempt. */
    code = got == MILLRACE_OK || got == MILLRACE_DENIED ? check_kept(&update)
                                                        : cli_failed("role", m, got);
    if (code == CLI_OK && (got = client_access(m, &update.order, &response)) != MILLRACE_OK)
        code = cli_failed("role", m, got);
    bytes_fini(&response);
    bytes_fini(&update.tag);
    bytes_fini(&update.databases);
    return code;
}

/* `operand` is the NAME or the FILE. */
static int run(const struct arguments *arguments, const struct access_order *order,
               const char *operand)
{
    struct millrace *m;
    int code = cli_site_socket_open("role", &arguments->connect, &m);

    if (code != CLI_OK)
        return code;
    if (order->op == ACCESS_PAGE)
        code = list(m, arguments->json);
    else if (order->op == ACCESS_ENROLL)
        code = cli_enroll(m, operand, order, arguments->existing,
                          cli_option_given("expires ") != NULL, stdout);
    else
        code = change(m, arguments, *order, operand);
    if (code == CLI_OK)
        warn_of_missing(m, order->databases);
    millrace_close(m);
    return code;
}

static int run_words(const struct arguments *arguments, int count, char **words)
{
    struct access_order order = {
        .databases = {(const char *)arguments->databases.data, arguments->databases.size}};

    if (count == 1 && strcmp(words[0], "list") == 0) {
        order.op = ACCESS_PAGE;
    } else if (count == 2 && strcmp(words[0], "drop") == 0) {
        order.op = ACCESS_DROP;
    } else if (count == 3 && (strcmp(words[0], "set") == 0 || strcmp(words[0], "enroll") == 0)) {
        order.op = strcmp(words[0], "set") == 0 ? ACCESS_SET : ACCESS_ENROLL;
        order.roles = cli_role_parse(words[2]);
        if (order.roles == 0)
            return cli_usage(
                "role",
                "invalid role \"%s\": expected one or more of reader, writer, editor and admin",
                words[2]);
    } else {
        return cli_usage("role", "expected set NAME ROLE, enroll FILE ROLE, drop NAME or list");
    }
    if (order.roles == 0 &&
        cli_option_given("db rows-per-second bytes-per-second series-per-minute connections "))
        return cli_usage("role", "--db and limits apply only to set and enroll");
    if (order.op != ACCESS_ENROLL && cli_option_given("existing "))
        return cli_usage("role", "--existing applies only to enroll");
    if (order.op != ACCESS_ENROLL && cli_option_given("expires "))
        return cli_usage("role", "--expires applies only to enroll and to millrace token add");
    if (order.op != ACCESS_PAGE && arguments->json)
        return cli_usage("role", "--json applies only to list");
    if (order.op != ACCESS_SET && (arguments->all_databases || arguments->no_tag))
        return cli_usage("role", "--all-databases and --no-tag apply only to set");
    if (arguments->all_databases && order.databases.size > 0)
        return cli_usage("role", "give either --db or --all-databases");
    if (arguments->no_tag && arguments->tag != NULL)
        return cli_usage("role", "give either --tag or --no-tag");
    if (arguments->tag != NULL) {
        struct tag tag;

        order.tag = slice_from_text(arguments->tag);
        if (order.op != ACCESS_SET || order.roles != ACCESS_WRITER)
            return cli_usage("role", "--tag applies only to set with the role writer alone");
        if (!access_split_tag(order.tag, &tag))
            return cli_usage("role", "invalid --tag \"%s\": " ACCESS_TAG_RULE, arguments->tag);
    }
    order.lifetime_s = (uint32_t)(arguments->lifetime_ns / NS_PER_S);
    for (enum access_limit i = 0; i < ACCESS_LIMITS; i++)
        order.limits[i] = arguments->limits[i] == LIMIT_OMITTED ? 0 : arguments->limits[i];
    return run(arguments, &order, count > 1 ? words[1] : "");
}

static int parse_existing(const struct cli_option *option, char *value)
{
    enum cli_enroll_existing *existing = option->ctx;

    if (strcmp(value, "skip") == 0)
        *existing = CLI_ENROLL_SKIP;
    else if (strcmp(value, "add") == 0)
        *existing = CLI_ENROLL_ADD;
    else if (strcmp(value, "replace") == 0)
        *existing = CLI_ENROLL_REPLACE;
    else
        return cli_option_refuse(option, value, "expected skip, add or replace");
    return CLI_OK;
}

static int parse_database(const struct cli_option *option, char *value)
{
    bytes_put_string(option->ctx, value, strlen(value));
    return CLI_OK;
}

static int parse_limit(const struct cli_option *option, char *value)
{
    if (!cli_number(value, 0, ACCESS_LIMIT_MAX, option->ctx))
        return cli_usage("role", "a limit must be a number from 0 to 10^12, not \"%s\"", value);
    return CLI_OK;
}

int cli_role(int argc, char **argv)
{
    struct arguments arguments = {.connect = {.timeout_ms = 10000}};
    const struct cli_option options[] = {
        CLI_NODE_OPTION(&arguments.connect),
        {"db", .parse = parse_database, .repeats = true, .ctx = &arguments.databases},
        {"all-databases", .flag = &arguments.all_databases},
        {"tag", .text = &arguments.tag},
        {"no-tag", .flag = &arguments.no_tag},
        {"rows-per-second", .parse = parse_limit, .ctx = &arguments.limits[ACCESS_ROWS]},
        {"bytes-per-second", .parse = parse_limit, .ctx = &arguments.limits[ACCESS_BYTES]},
        {"series-per-minute", .parse = parse_limit, .ctx = &arguments.limits[ACCESS_SERIES]},
        {"connections", .parse = parse_limit, .ctx = &arguments.limits[ACCESS_CONNECTIONS]},
        {"existing", .parse = parse_existing, .ctx = &arguments.existing},
        {"expires", .parse = cli_token_parse_lifetime, .ctx = &arguments.lifetime_ns},
        {"json", .flag = &arguments.json},
        {0},
    };
    int code;

    for (enum access_limit i = 0; i < ACCESS_LIMITS; i++)
        arguments.limits[i] = LIMIT_OMITTED;
    code = cli_option_parse("role", usage, options, &argc, &argv);
    if (code == CLI_OK)
        code = run_words(&arguments, argc, argv);
    bytes_fini(&arguments.databases);
    return code;
}
