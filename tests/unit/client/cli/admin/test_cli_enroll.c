/*
 * Enrollment at a site in memory, which stops responding after some batches.
 */
#include <criterion/criterion.h>

#include "client/cli/admin/cli_enroll.h"
#include "client/cli/common/cli.h"
#include "client/common/net/token.h"
#include "client/lib/client_access.h"

enum { NAMES = ACCESS_BATCH_MAX + 10 };

static struct access site;
static unsigned batches_left = 100;

enum millrace_code client_access(struct millrace *m, const struct access_order *request,
                                 struct bytes *ret_response)
{
    (void)m;
    (void)ret_response;
    if (batches_left == 0)
        return MILLRACE_UNAVAILABLE;
    batches_left--;
    cr_assert_eq(access_apply(&site, request), ERR_OK, "%s", err_detail());
    return MILLRACE_OK;
}

enum millrace_code client_access_find(struct millrace *m, const struct slice *names, uint32_t count,
                                      access_list_visit visit, void *ctx)
{
    (void)m;
    for (uint32_t i = 0; i < count; i++)
        if (access_by_name(&site, names[i]) != NULL)
            visit(ctx, &(struct access_info){names[i], ACCESS_WRITER, .token_count = 1});
    return MILLRACE_OK;
}

static FILE *make_names(void)
{
    FILE *file = tmpfile();

    for (unsigned i = 0; i < NAMES; i++)
        fprintf(file, "d%u\n", i);
    cr_assert_eq(fflush(file), 0);
    return file;
}

static int enroll(FILE *names, enum cli_enroll_existing existing, FILE *out)
{
    char path[32];

    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fileno(names));
    return cli_enroll(NULL, path, &(struct access_order){.roles = ACCESS_WRITER}, existing, true,
                      out);
}

static unsigned count_valid(FILE *printed)
{
    char line[128];
    unsigned count = 0;

    rewind(printed);
    while (fgets(line, sizeof line, printed) != NULL) {
        char *token = line, *name = strsep(&token, ",");
        uint8_t hash[TOKEN_HASH_SIZE];
        const struct access_client *client;

        cr_assert_eq(token_hash(token, strcspn(token, "\n"), hash), ERR_OK);
        client = access_by_token(&site, hash);
        count += client != NULL && strcmp(client->name, name) == 0;
    }
    return count;
}

Test(cli_enroll, an_interrupted_run_loses_no_token_and_can_be_continued_or_replaced)
{
    FILE *names = make_names(), *first = tmpfile(), *rest = tmpfile(), *again = tmpfile();

    batches_left = 1;
    cr_assert_eq(enroll(names, CLI_ENROLL_FAIL, first), CLI_UNREACHABLE);
    cr_assert(site.count == ACCESS_BATCH_MAX && count_valid(first) == site.count);
    batches_left = 100;
    cr_assert_eq(enroll(names, CLI_ENROLL_FAIL, rest), CLI_FAILED);
    cr_assert(ftell(rest) == 0 && site.count == ACCESS_BATCH_MAX);
    cr_assert_eq(enroll(names, CLI_ENROLL_SKIP, rest), CLI_OK);
    cr_assert(count_valid(first) == ACCESS_BATCH_MAX && count_valid(rest) == 10);
    cr_assert_eq(enroll(first, CLI_ENROLL_REPLACE, again), CLI_OK);
    cr_assert(count_valid(first) + count_valid(rest) == 0 && count_valid(again) == NAMES);
}

Test(cli_enroll, nothing_changes_if_the_tokens_cannot_be_written)
{
    cr_assert_eq(enroll(make_names(), CLI_ENROLL_FAIL, fopen("/dev/null", "r")), CLI_FAILED);
    cr_assert_eq(site.count, 0);
}
