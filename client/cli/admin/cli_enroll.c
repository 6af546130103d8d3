#include "client/cli/admin/cli_enroll.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/admin/cli_token_list.h"
#include "client/cli/common/cli.h"
#include "client/cli/read/name_list.h"
#include "client/common/net/token.h"
#include "client/common/protocol/access_register.h"
#include "client/lib/client_access.h"
#include "storage/base/check.h"
#include "storage/text/plural.h"

#define COMMAND "role"

enum { NAMED_MAX = 50 }; /* The tokens that are named for each reason to leave one out. */

struct device {
    bool is_skipped;
    uint8_t hash[ACCESS_HASH_SIZE]; /* That of its token. */
};

struct enrollment {
    struct millrace *m;          /* Borrowed. */
    struct access_order request; /* Without its batch. */
    enum cli_enroll_existing existing;
    bool checks_lifetimes; /* A new token could outlast the one that it follows. */
    struct name_list names;
    struct device *devices; /* Owned. One for each name. */
    uint32_t skipped, sent;
    uint32_t made;                             /* The tokens that are not from the file. */
    uint32_t results[ACCESS_REGISTER_RESULTS]; /* The number of tokens that have each. */
    struct err_note conflict;                  /* The first client that cannot be enrolled. */
};

static int read_names(struct name_list *names, const char *path)
{
    bool is_stdin = strcmp(path, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    enum err err;

    if (fd < 0)
        return cli_error(COMMAND, CLI_FAILED, "cannot open %s: %s", path, strerror(errno));
    err = name_list_read(names, fd);
    if (!is_stdin)
        (void)close(fd);
    if (err != ERR_OK)
        return cli_error(COMMAND, CLI_FAILED, "%s: %s", is_stdin ? "standard input" : path,
                         err_detail());
    if (names->header_line > 1)
        cli_error(COMMAND, CLI_OK, "skipped the lines above the header on line %u",
                  names->header_line);
    return CLI_OK;
}

static void check_client(void *ctx, const struct access_info *client)
{
    struct enrollment *job = ctx;
    uint32_t at = name_list_find(&job->names, client->name);
    enum err err;

    if (at == KEY_INDEX_NONE || job->conflict.code != ERR_OK)
        return;
    if (client->token_count > 0 && job->existing == CLI_ENROLL_SKIP) {
        job->devices[at].is_skipped = true;
        job->skipped++;
        return;
    }
    err = access_op_registers(job->request.op) ? access_register_check(client, &job->request)
                                               : access_check_same(client, &job->request);
    /* Only the site can tell whether a token of the file is the one that its client has. */
    if (err == ERR_OK && client->token_count > 0 && job->existing == CLI_ENROLL_FAIL &&
        name_list_token(&job->names, at).size == 0)
        err = err_set(ERR_INVALID,
                      "client %s already has a token; --existing skip leaves such clients out, and "
                      "--existing replace revokes their tokens",
                      job->names.entries[at].name);
    if (err != ERR_OK)
        err_save(&job->conflict, err_wrap(err, "line %u", job->names.entries[at].line));
}

/* The tokens of a batch have one lifetime, so they cannot keep those of their clients. */
static void check_lifetime(void *ctx, const struct access_list_tokens *client, uint32_t now_s)
{
    struct enrollment *job = ctx;
    uint32_t at = name_list_find(&job->names, client->name);

    (void)now_s;
    if (at != KEY_INDEX_NONE && job->conflict.code == ERR_OK &&
        access_list_lifetime_s(client->dates, client->count) != 0)
        err_save(&job->conflict,
                 err_set(ERR_INVALID,
                         "line %u: the token of %s has an expiry; give the new one --expires "
                         "DURATION, or --expires never",
                         job->names.entries[at].line, job->names.entries[at].name));
}

static int check_existing(struct enrollment *job)
{
    struct slice page[ACCESS_PAGE_MAX];
    enum millrace_code got =
        job->checks_lifetimes ? cli_token_list_each(job->m, check_lifetime, job) : MILLRACE_OK;

    for (uint32_t at = 0;
         at < job->names.count && got == MILLRACE_OK && job->conflict.code == ERR_OK;) {
        uint32_t count = 0;

        while (at < job->names.count && count < ACCESS_PAGE_MAX)
            page[count++] = slice_from_text(job->names.entries[at++].name);
        got = client_access_find(job->m, page, count, check_client, job);
    }
    if (got != MILLRACE_OK)
        return cli_failed(COMMAND, job->m, got);
    if (job->conflict.code != ERR_OK)
        return cli_error(COMMAND, CLI_FAILED, "nothing was changed: %s", job->conflict.detail);
    return CLI_OK;
}

static int print_tokens(struct enrollment *job, FILE *out)
{
    fputs("name,token\n", out);
    for (uint32_t at = 0; at < job->names.count; at++) {
        struct slice token = name_list_token(&job->names, at);
        char made[TOKEN_SIZE + 1];
        enum err err = ERR_OK;

        if (job->devices[at].is_skipped)
            continue;
        if (token.size == 0) {
            err = token_make(made);
            token = (struct slice){made, TOKEN_SIZE};
            job->made++;
        }
        if (err != ERR_OK || token_hash(token.data, token.size, job->devices[at].hash) != ERR_OK)
            return cli_error(COMMAND, CLI_FAILED, "nothing was changed: %s", err_detail());
        fprintf(out, "%s,%.*s\n", job->names.entries[at].name, (int)token.size, token.data);
    }
    /* A pipe or a terminal cannot be synced. */
    if (fflush(out) != 0 || ferror(out) || (fsync(fileno(out)) != 0 && errno != EINVAL))
        return cli_error(COMMAND, CLI_FAILED, "nothing was changed: cannot write the tokens: %s",
                         strerror(errno));
    return CLI_OK;
}

/* `results` belongs to the clients from `at` on that are not skipped. */
static void take_results(struct enrollment *job, uint32_t at, struct reader results)
{
    static const char *const reasons[ACCESS_REGISTER_RESULTS] = {
        [ACCESS_REGISTER_EXPIRED] = "it has expired",
        [ACCESS_REGISTER_REVOKED] = "it was revoked",
        [ACCESS_REGISTER_TAKEN] = "it belongs to another client",
        [ACCESS_REGISTER_REPLACED] = "the client has another one; --existing add allows a second"};

    for (; at < job->names.count && reader_left(&results) > 0; at++) {
        const struct name_list_entry *entry = &job->names.entries[at];
        uint8_t result;

        if (job->devices[at].is_skipped)
            continue;
        result = reader_u8(&results);
        if (result < ACCESS_REGISTER_RESULTS && ++job->results[result] <= NAMED_MAX &&
            result != ACCESS_REGISTER_VALID)
            cli_error(COMMAND, CLI_OK, "line %u: left out the token of %s: %s", entry->line,
                      entry->name, reasons[result]);
    }
}

/* Register the next clients from *at on, of which there is at least one. */
static int register_batch(struct enrollment *job, uint32_t *at)
{
    struct access_order request = job->request;
    struct bytes batch = {0}, response = {0};
    enum millrace_code got;
    uint32_t count = 0, first = *at;
    int code = CLI_OK;

    for (; *at < job->names.count && count < ACCESS_BATCH_MAX; ++*at) {
        if (job->devices[*at].is_skipped)
            continue;
        bytes_put_slice(&batch, slice_from_text(job->names.entries[*at].name));
        bytes_put(&batch, job->devices[*at].hash, ACCESS_HASH_SIZE);
        count++;
    }
    request.batch = bytes_text(&batch);
    if (batch.failed)
        code = cli_error(COMMAND, CLI_FAILED, "no memory for %u clients", count);
    else if ((got = client_access(job->m, &request, &response)) != MILLRACE_OK)
        code = cli_failed(COMMAND, job->m, got);
    else
        job->sent += count;
    take_results(job, first, reader_on(response.data, response.size));
    bytes_fini(&batch);
    bytes_fini(&response);
    return code;
}

static int report_registered(const struct enrollment *job)
{
    const uint32_t *results = job->results;
    uint32_t valid = results[ACCESS_REGISTER_VALID];

    if (valid == job->sent)
        return cli_error(COMMAND, CLI_OK, "registered %s of the file, and %s%s",
                         plural(valid - job->made, "token").text, plural(job->made, "new one").text,
                         job->skipped > 0 ? "; the other clients keep their tokens" : "");
    return cli_error(COMMAND, CLI_FAILED,
                     "%u of the %u printed tokens are valid; left out: %u revoked, %u expired, %u "
                     "replaced, %u of other clients",
                     valid, job->sent, results[ACCESS_REGISTER_REVOKED],
                     results[ACCESS_REGISTER_EXPIRED], results[ACCESS_REGISTER_REPLACED],
                     results[ACCESS_REGISTER_TAKEN]);
}

static int register_tokens(struct enrollment *job)
{
    uint32_t total = job->names.count - job->skipped, at = 0;
    int code = CLI_OK;

    while (job->sent < total && code == CLI_OK)
        code = register_batch(job, &at);
    if (access_op_registers(job->request.op))
        return code == CLI_OK ? report_registered(job)
                              : cli_error(COMMAND, code,
                                          "the site has processed only the first %u of the %u "
                                          "printed tokens; to continue, enroll the printed file",
                                          job->sent, total);
    if (code != CLI_OK)
        return cli_error(COMMAND, code,
                         "only the first %u of the %u printed tokens are known to be valid; to "
                         "start over, enroll the printed file with --existing replace",
                         job->sent, total);
    return cli_error(COMMAND, CLI_OK, "enrolled %u of %s%s", total,
                     plural(job->names.count, "client").text,
                     job->skipped > 0 ? "; the others keep their tokens" : "");
}

static int enroll_names(struct enrollment *job, FILE *out)
{
    int code;

    CHECK(job->names.count > 0);
    job->devices = calloc(job->names.count, sizeof *job->devices);
    if (job->devices == NULL)
        return cli_error(COMMAND, CLI_FAILED, "no memory for %u clients", job->names.count);
    code = check_existing(job);
    if (code == CLI_OK)
        code = print_tokens(job, out);
    if (code == CLI_OK)
        code = register_tokens(job);
    free(job->devices);
    return code;
}

int cli_enroll(struct millrace *m, const char *path, const struct access_order *permissions,
               enum cli_enroll_existing existing, bool has_lifetime, FILE *out)
{
    struct enrollment job = {.m = m, .request = *permissions, .existing = existing};
    int code;

    job.checks_lifetimes =
        !has_lifetime && (existing == CLI_ENROLL_ADD || existing == CLI_ENROLL_REPLACE);
    job.names.reads_tokens = existing != CLI_ENROLL_REPLACE;
    code = read_names(&job.names, path);
    job.request.op = existing == CLI_ENROLL_REPLACE ? ACCESS_REENROLL
                     : existing == CLI_ENROLL_ADD   ? ACCESS_REGISTER_NEXT
                     : job.names.tokens.size > 0    ? ACCESS_REGISTER
                                                    : ACCESS_ENROLL;
    if (code == CLI_OK)
        code = enroll_names(&job, out);
    name_list_fini(&job.names);
    return code;
}
