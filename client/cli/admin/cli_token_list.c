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
    char after[ACCESS_NAME_MAX + 1]; /* The last client that has arrived. */
    bool has_more;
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
               listing->tokens > 1 ? "," : "", listing->after, which, created.text, used.text,
               expires.text, has_expired ? "true" : "false");
    else
        printf(ROW, listing->after, which, created.text, used.text, expires.text,
               has_expired ? "expired" : "valid");
}

static enum err print_page(struct listing *listing, struct reader page)
{
    listing->has_more = reader_bool(&page);
    listing->now_s = reader_u32(&page);
    if (page.bad || (listing->has_more && reader_left(&page) == 0))
        return err_set(ERR_INVALID, "the list of tokens is malformed");
    while (reader_left(&page) > 0) {
        struct access_list_tokens client;
        enum err err = access_list_get_tokens(&page, &client);

        if (err != ERR_OK)
            return err;
        (void)snprintf(listing->after, sizeof listing->after, "%.*s", (int)client.name.size,
                       client.name.data);
        if (fnmatch(listing->pattern, listing->after, 0) != 0)
            continue;
        listing->clients++;
        for (uint32_t at = 0; at < client.count; at++)
            print_token(listing, &client, at);
    }
    return ERR_OK;
}

int cli_token_list(struct millrace *m, const char *pattern, bool as_json)
{
    struct listing listing = {
        .pattern = pattern != NULL ? pattern : "*", .as_json = as_json, .has_more = true};
    struct bytes response = {0};
    enum millrace_code got = MILLRACE_OK;
    char now[CLI_TIME_SIZE];

    while (got == MILLRACE_OK && listing.has_more) {
        struct access_order request = {.op = ACCESS_DATES, .name = slice_from_text(listing.after)};

        got = client_access(m, &request, &response);
        if (got == MILLRACE_OK &&
            print_page(&listing, reader_on(response.data, response.size)) != ERR_OK)
            got = client_fail(m, ERR_INVALID);
    }
    bytes_fini(&response);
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
