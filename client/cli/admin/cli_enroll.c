#include "client/cli/admin/cli_enroll.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/read/name_list.h"
#include "client/common/net/token.h"
#include "client/lib/client_access.h"
#include "storage/base/check.h"

#define COMMAND "role"

struct device {
    bool is_skipped;
    uint8_t hash[ACCESS_HASH_SIZE]; /* That of its new token. */
};

struct enrollment {
    struct millrace *m;          /* Borrowed. */
    struct access_order request; /* Without its batch. */
    enum cli_enroll_existing existing;
    struct name_list names;
    struct device *devices; /* Owned. One for each name. */
    uint32_t skipped, enrolled;
    struct err_note conflict; /* The first client that cannot be enrolled. */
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
    err = access_check_same(client, &job->request);
    if (err == ERR_OK && client->token_count > 0 && job->existing == CLI_ENROLL_FAIL)
        err = err_set(ERR_INVALID,
                      "client %s already has a token; --existing skip leaves such clients out, and "
                      "--existing replace revokes their tokens",
                      job->names.entries[at].name);
    if (err != ERR_OK)
        err_save(&job->conflict, err_wrap(err, "line %u", job->names.entries[at].line));
}

static int check_existing(struct enrollment *job)
{
    struct slice page[ACCESS_PAGE_MAX];

    for (uint32_t at = 0; at < job->names.count;) {
        enum millrace_code got;
        uint32_t count = 0;

        while (at < job->names.count && count < ACCESS_PAGE_MAX)
            page[count++] = slice_from_text(job->names.entries[at++].name);
        got = client_access_find(job->m, page, count, check_client, job);
        if (got != MILLRACE_OK)
            return cli_failed(COMMAND, job->m, got);
        if (job->conflict.code != ERR_OK)
            return cli_error(COMMAND, CLI_FAILED, "nothing was changed: %s", job->conflict.detail);
    }
    return CLI_OK;
}

static int print_tokens(struct enrollment *job, FILE *out)
{
    fputs("name,token\n", out);
    for (uint32_t at = 0; at < job->names.count; at++) {
        char token[TOKEN_SIZE + 1];

        if (job->devices[at].is_skipped)
            continue;
        if (token_make(token) != ERR_OK ||
            token_hash(token, TOKEN_SIZE, job->devices[at].hash) != ERR_OK)
            return cli_error(COMMAND, CLI_FAILED, "nothing was changed: %s", err_detail());
        fprintf(out, "%s,%s\n", job->names.entries[at].name, token);
    }
    /* A pipe or a terminal cannot be synced. */
    if (fflush(out) != 0 || ferror(out) || (fsync(fileno(out)) != 0 && errno != EINVAL))
        return cli_error(COMMAND, CLI_FAILED, "nothing was changed: cannot write the tokens: %s",
                         strerror(errno));
    return CLI_OK;
}

/* Register the next clients from *at on, of which there is at least one. */
static int register_batch(struct enrollment *job, uint32_t *at)
{
    struct access_order request = job->request;
    struct bytes batch = {0}, response = {0};
    enum millrace_code got;
    uint32_t count = 0;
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
        job->enrolled += count;
    bytes_fini(&batch);
    bytes_fini(&response);
    return code;
}

static int register_tokens(struct enrollment *job)
{
    uint32_t total = job->names.count - job->skipped, at = 0;
    int code = CLI_OK;

    while (job->enrolled < total && code == CLI_OK)
        code = register_batch(job, &at);
    if (code != CLI_OK)
        return cli_error(COMMAND, code,
                         "only the first %u of the %u printed tokens are known to be valid; to "
                         "start over, enroll the printed file with --existing replace",
                         job->enrolled, total);
    return cli_error(COMMAND, CLI_OK, "enrolled %u of %u clients%s", total, job->names.count,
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
               enum cli_enroll_existing existing, FILE *out)
{
    struct enrollment job = {.m = m, .request = *permissions, .existing = existing};
    int code = read_names(&job.names, path);

    job.request.op = existing == CLI_ENROLL_REPLACE ? ACCESS_REENROLL : ACCESS_ENROLL;
    if (code == CLI_OK)
        code = enroll_names(&job, out);
    name_list_fini(&job.names);
    return code;
}
