#include "client/cli/admin/cli_token_drop.h"

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/lib/client_access.h"
#include "storage/base/clk.h"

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

/* The results are unchanged if the site has no such client, or no dates. */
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
    return got == MILLRACE_VERSION ? MILLRACE_OK : got;
}

static int report(const char *name, const struct access_list_tokens *tokens, uint32_t at,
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
                     is_left ? "the other one stays valid" : "the client has no valid token now");
}

int cli_token_drop(struct millrace *m, const char *name)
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
    return got == MILLRACE_OK ? report(name, &tokens, at, now_s) : cli_failed("token", m, got);
}
