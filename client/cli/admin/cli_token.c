/*
 * cli_token.c - `millrace token`: secrets for clients that have no certificate.
 */
#include <ctype.h>
#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/admin/cli_site_socket.h"
#include "client/cli/admin/cli_token_list.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/lib/client_access.h"
#include "storage/base/clk.h"

static const char usage[] =
    "millrace token add NAME                create and print a new token for the client\n"
    "millrace token drop NAME               revoke an expired token, or else the older one\n"
    "millrace token list [NAME] [--json]    list the creation, last use and expiry of tokens\n"
    "\n"
    "  --expires DURATION      add: refuse the token after this time, such as 90d, or never\n"
    "                          (default: the lifetime of the client's newest token, or never)\n"
    "  --json                  list: print a JSON object\n"
    "  --role ROLE[,...]       add: first create the client with these roles, if it is "
    "missing\n" CLI_SITE_HELP "\n"
    "A client can have two tokens. To rotate a token, add a new one, deploy it, and drop the old\n"
    "one. A token has the permissions of its client, which millrace role set grants and\n"
    "restricts. A token is printed only once; the site stores only its hash.\n"
    "To give many devices a token each, or to register existing ones, use millrace role enroll.\n"
    "\n"
    "For list, NAME may have wildcards. A first use is listed within seconds. Later ones can lag\n"
    "by 90 minutes, and by up to 30 hours in a site with many thousands of clients. An open\n"
    "connection counts as a use. An expired token remains until you drop it.\n"
    "\n"
    "Examples\n"
    "  millrace role set telegraf writer --db plant\n"
    "  millrace token add telegraf\n"
    "  millrace token add meter-7 --role writer --expires 90d\n"
    "  millrace token list 'meter-*'\n"
    "\n" CLI_EXIT_HELP;

static void note_roles(void *ctx, const struct access_info *client)
{
    uint8_t *roles = ctx;

    *roles = client->roles;
}

/* Setting the roles of an existing client would lift its restrictions. A site that cannot list the
 * dates of tokens would refuse one that expires, and leave the new client without a token. */
static int create_client(struct millrace *m, struct slice name, uint8_t roles, bool expires)
{
    const struct access_order dates = {.op = ACCESS_DATES, .name = name};
    const struct access_order set = {.op = ACCESS_SET, .name = name, .roles = roles};
    struct bytes response = {0};
    uint8_t existing = 0;
    enum millrace_code got = client_access_get(m, name, note_roles, &existing);

    if (existing != 0 && existing != roles)
        return cli_error("token", CLI_FAILED,
                         "the client exists with other roles; omit --role, or change them with "
                         "millrace role set");
    if (got == MILLRACE_OK && existing == 0 && expires)
        got = client_access(m, &dates, &response);
    if (got == MILLRACE_OK && existing == 0)
        got = client_access(m, &set, &response);
    bytes_fini(&response);
    return got == MILLRACE_OK ? CLI_OK : cli_failed("token", m, got);
}

/* A page of dates begins after a name, so this finds the last possible one before `name`. */
static struct slice name_before(struct slice name, char buffer[ACCESS_NAME_MAX])
{
    char *last = buffer + name.size - 1;

    memset(buffer, 'z', ACCESS_NAME_MAX);
    memcpy(buffer, name.data, name.size);
    for (--*last; *last > 0; --*last)
        if (access_is_name((struct slice){last, 1}))
            return (struct slice){buffer, ACCESS_NAME_MAX};
    return (struct slice){buffer, name.size - 1};
}

/* The results are unchanged if the site has no such client. */
static enum millrace_code find_tokens(struct millrace *m, struct slice name,
                                      struct access_list_tokens *ret_tokens, uint32_t *ret_now_s)
{
    char before[ACCESS_NAME_MAX];
    const struct access_order request = {.op = ACCESS_DATES, .name = name_before(name, before)};
    struct bytes response = {0};
    enum millrace_code got = client_access(m, &request, &response);
    struct reader page = reader_on(response.data, response.size);
    struct access_list_tokens first;
    uint32_t now_s;

    (void)reader_bool(&page);
    now_s = reader_u32(&page);
    if (got == MILLRACE_OK && access_list_get_tokens(&page, &first) == ERR_OK &&
        slice_equal(first.name, name)) {
        *ret_tokens = first;
        ret_tokens->name = name;
        *ret_now_s = now_s;
    }
    bytes_fini(&response);
    return got;
}

/* Without --expires, a rotation must not turn access for a time into access for good. */
static int add(struct millrace *m, const char *name, uint8_t roles, uint32_t lifetime_s)
{
    struct slice client = slice_from_text(name);
    int code = roles != 0 ? create_client(m, client, roles, lifetime_s != 0) : CLI_OK;
    struct access_list_tokens tokens = {0};
    char token[CLIENT_ACCESS_TOKEN];
    enum millrace_code got = MILLRACE_OK;
    uint32_t kept_s;

    if (code != CLI_OK)
        return code;
    if (cli_option_given("expires ") == NULL && access_is_name(client))
        got = find_tokens(m, client, &tokens, &(uint32_t){0});
    kept_s = access_list_lifetime_s(tokens.dates, tokens.count);
    if (got == MILLRACE_OK || got == MILLRACE_DENIED) /* The audit trail records the attempt. */
        got = client_access_token(m, name, kept_s != 0 ? kept_s : lifetime_s, token);
    if (got != MILLRACE_OK)
        return cli_failed("token", m, got);
    puts(token);
    if (kept_s != 0)
        cli_error("token", CLI_OK,
                  "note: this token has the lifetime of the previous one; millrace token list "
                  "shows when it expires");
    return CLI_OK;
}

static int report_drop(const char *name, const struct access_list_tokens *tokens, uint32_t at,
                       uint32_t now_s)
{
    const struct access_dates *dates = &tokens->dates[at];
    char created[CLI_TIME_SIZE] = "an unknown time";
    bool is_left = tokens->count > 1 && !access_has_expired(&tokens->dates[1 - at], now_s);

    if (tokens->count == 0)
        return cli_error("token", CLI_OK, "dropped the oldest token of %s", name);
    if (dates->created_s != 0)
        cli_time_format((int64_t)dates->created_s * NS_PER_S, created);
    return cli_error("token", CLI_OK,
                     "dropped the %s token of %s, which was created at %s and %s; %s",
                     tokens->count == 1 ? "only"
                     : at == 0          ? "older"
                                        : "newer",
                     name, created, access_has_expired(dates, now_s) ? "had expired" : "was valid",
                     is_left ? "the other one stays valid"
                     : tokens->count == 1 && dates->expires_s != 0
                         ? "the client has no valid token now, and its next one expires only if "
                           "you pass --expires"
                         : "the client has no valid token now");
}

/* Revoke the older one of two tokens, unless only the newer one has expired, and say which. The
 * request names its position, so the message is true even if a token expires meanwhile. */
static int drop(struct millrace *m, const char *name)
{
    struct access_order request = {.name = slice_from_text(name)};
    struct access_list_tokens tokens = {0};
    struct bytes response = {0};
    uint32_t now_s = 0, at;
    enum millrace_code got;

    if (!access_is_name(request.name))
        return cli_error("token", CLI_FAILED, ACCESS_NAME_RULE);
    got = find_tokens(m, request.name, &tokens, &now_s);
    at = access_newer_ends_first(tokens.dates, tokens.count, now_s);
    request.op = at == 0 ? ACCESS_DROP_TOKEN : ACCESS_DROP_NEWER;
    if (got == MILLRACE_OK)
        got = client_access(m, &request, &response);
    bytes_fini(&response);
    return got == MILLRACE_OK ? report_drop(name, &tokens, at, now_s) : cli_failed("token", m, got);
}

/* A bare number would mean seconds, but people think of days. */
int cli_token_parse_lifetime(const struct cli_option *option, char *value)
{
    int64_t ns;

    if (strcmp(value, "never") == 0)
        ns = 0;
    else if (!cli_option_duration(value, &ns) ||
             !isalpha((unsigned char)value[strlen(value) - 1]) || ns < NS_PER_S ||
             (uint64_t)ns > ACCESS_LIFETIME_MAX_S * (uint64_t)NS_PER_S)
        return cli_option_refuse(
            option, value,
            "expected a duration of 1s to 20 years with its unit, such as 90d, or never");
    *(int64_t *)option->ctx = ns;
    return CLI_OK;
}

int cli_token(int argc, char **argv)
{
    struct millrace_options connect = {.timeout_ms = 10000};
    const char *role = NULL;
    struct millrace *m;
    uint8_t roles;
    int64_t lifetime_ns = 0;
    bool adds, lists, as_json = false;
    const struct cli_option options[] = {
        CLI_SITE_OPTIONS(&connect, "a token has the permissions of its client; restrict them with "
                                   "millrace role set NAME ROLE --db DB"),
        {"role", .text = &role},
        {"expires", .parse = cli_token_parse_lifetime, .ctx = &lifetime_ns},
        {"json", .flag = &as_json},
        {0},
    };
    int code = cli_option_parse("token", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    adds = argc > 0 && strcmp(argv[0], "add") == 0;
    lists = argc > 0 && strcmp(argv[0], "list") == 0;
    if (lists ? argc > 2 : argc != 2 || (!adds && strcmp(argv[0], "drop") != 0))
        return cli_usage("token", "expected add NAME or drop NAME, or list [NAME]");
    roles = role != NULL ? cli_role_parse(role) : 0;
    if (role != NULL && (!adds || roles == 0))
        return cli_usage("token", "--role is for add, and expects roles such as reader,writer");
    if (cli_option_given("expires ") && !adds)
        return cli_usage("token", "--expires applies only to add");
    if (as_json && !lists)
        return cli_usage("token", "--json applies only to list");
    code = cli_site_socket_open("token", &connect, &m);
    if (code != CLI_OK)
        return code;
    if (lists)
        code = cli_token_list(m, argc == 2 ? argv[1] : NULL, as_json);
    else if (adds)
        code = add(m, argv[1], roles, (uint32_t)(lifetime_ns / NS_PER_S));
    else
        code = drop(m, argv[1]);
    millrace_close(m);
    return code;
}
