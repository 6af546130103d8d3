#include "client/cli/admin/cli_token_list.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/lib/client.h"
#include "client/lib/client_access.h"
#include "storage/base/clk.h"

#define ROW "%-24s %-5s  %-20s  %-20s  %-20s  %s\n"

enum { CLOCK_NEAR_S = 600 };

struct listing {
    const char *pattern;
    bool as_json;
    uint32_t now_s; /* The site's token time. */
    uint32_t clients, tokens;
    char name[ACCESS_NAME_MAX + 1]; /* The client that is being printed. */
};

struct date {
    char text[CLI_TIME_SIZE];
};

static struct date date_of(const struct listing *listing, uint32_t time_s, const char *missing)
{
    struct date date;

    if (time_s == 0)
        (void)snprintf(date.text, sizeof date.text, "%s", listing->as_json ? "null" : missing);
    else if (listing->as_json)
        (void)snprintf(date.text, sizeof date.text, "%" PRIu32, time_s);
    else
        cli_time_format((int64_t)time_s * NS_PER_S, date.text);
    return date;
}

static void print_start(const struct listing *listing)
{
    if (listing->as_json)
        printf("{\n  \"tokens\": [");
    else
        printf(ROW, "client", "token", "created", "last use", "expires", "state");
}

/* The name of a client needs no escaping. */
static void print_token(struct listing *listing, const struct access_list_tokens *client,
                        uint32_t at)
{
    const struct access_dates *dates = &client->dates[at];
    const char *which = client->count == 1 ? "only" : at == 0 ? "older" : "newer";
    bool has_expired = access_has_expired(dates, listing->now_s);
    struct date created = date_of(listing, dates->created_s, "unknown");
    /* A token without a creation time may have been used before uses were recorded. */
    struct date used =
        date_of(listing, dates->used_s, dates->created_s != 0 ? "never" : "not seen");
    struct date expires = date_of(listing, dates->expires_s, "never");

    if (listing->tokens++ == 0)
        print_start(listing);
    if (listing->as_json)
        printf("%s\n    {\"client\": \"%s\", \"token\": \"%s\", \"created_unix_s\": %s, "
               "\"last_use_unix_s\": %s, \"expires_unix_s\": %s, \"expired\": %s}",
               listing->tokens > 1 ? "," : "", listing->name, which, created.text, used.text,
               expires.text, has_expired ? "true" : "false");
    else
        printf(ROW, listing->name, which, created.text, used.text, expires.text,
               has_expired ? "expired" : "valid");
}

static void print_tokens_of(void *ctx, const struct access_list_tokens *client, uint32_t now_s)
{
    struct listing *listing = ctx;

    listing->now_s = now_s;
    (void)snprintf(listing->name, sizeof listing->name, "%.*s", (int)client->name.size,
                   client->name.data);
    if (fnmatch(listing->pattern, listing->name, 0) != 0)
        return;
    listing->clients++;
    for (uint32_t at = 0; at < client->count; at++)
        print_token(listing, client, at);
}

enum millrace_code cli_token_list_each(struct millrace *m, cli_token_list_visit visit, void *ctx)
{
    char after[ACCESS_NAME_MAX + 1] = "";
    struct bytes response = {0};
    enum millrace_code got = MILLRACE_OK;

    for (bool has_more = true; got == MILLRACE_OK && has_more;) {
        struct access_order request = {.op = ACCESS_DATES, .name = slice_from_text(after)};
        struct access_list_tokens client;
        struct reader page;
        uint32_t now_s;

        got = client_access(m, &request, &response);
        page = reader_on(response.data, response.size);
        has_more = reader_bool(&page);
        now_s = reader_u32(&page);
        if (got == MILLRACE_OK && (page.bad || (has_more && reader_left(&page) == 0)))
            got = client_fail(m, err_set(ERR_INVALID, "the list of tokens is malformed"));
        while (got == MILLRACE_OK && reader_left(&page) > 0) {
            if (access_list_get_tokens(&page, &client) != ERR_OK) {
                got = client_fail(m, ERR_INVALID);
                break;
            }
            (void)snprintf(after, sizeof after, "%.*s", (int)client.name.size, client.name.data);
            visit(ctx, &client, now_s);
        }
    }
    bytes_fini(&response);
    return got;
}

int cli_token_list(struct millrace *m, const char *pattern, bool as_json)
{
    struct listing listing = {.pattern = pattern != NULL ? pattern : "*", .as_json = as_json};
    enum millrace_code got = cli_token_list_each(m, print_tokens_of, &listing);
    char now[CLI_TIME_SIZE];

    if (got != MILLRACE_OK)
        return cli_failed("token", m, got);
    if (pattern != NULL && listing.clients == 0)
        return cli_error("token", CLI_FAILED, "no client matches \"%s\"", pattern);
    if (listing.tokens == 0)
        print_start(&listing);
    if (as_json)
        printf("%s]\n}\n", listing.tokens > 0 ? "\n  " : "");
    cli_time_format((int64_t)listing.now_s * NS_PER_S, now);
    if (listing.now_s != 0 && llabs(clk_wall_ns() / NS_PER_S - listing.now_s) > CLOCK_NEAR_S)
        cli_error("token", CLI_OK, "warning: by the clock of these dates, it is now %s", now);
    return CLI_OK;
}
