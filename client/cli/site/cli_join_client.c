/*
 * cli_join_client.c - joins a site as a client.
 *
 *    FILE.joining   the client's new token, saved before the site learns of it
 *    FILE.ca.crt    the site's CA
 *    FILE           the client file, which comes last
 *
 * The first line of FILE and FILE.joining names the site and the invitation. It is a comment, so
 * older programs can read the file.
 */
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/site/cli_join.h"
#include "client/cli/site/cli_private_file.h"
#include "client/common/net/token.h"

enum { SUFFIX_MAX = 32, TEXT_MAX = PATH_MAX + 1024 };

struct joiner {
    const struct invitation_token *token;
    /* They are absolute, since the file names the CA by its path. */
    char path[PATH_MAX], pending[PATH_MAX + SUFFIX_MAX], ca[PATH_MAX + SUFFIX_MAX];
    char heading[96];
    size_t site_size; /* The bytes of `heading` that name the site. */
    struct join_request request;
    bool made_token; /* No earlier run can have sent it. */
    struct cli_redeemed redeemed;
};

/* ---- Files ----------------------------------------------------------------------------------- */

static enum err choose_paths(struct joiner *joiner, const char *config)
{
    const char *home = getenv("HOME");
    char dir[PATH_MAX];
    int size;

    if (config == NULL)
        config = getenv("MILLRACE_CONFIG");
    if (config != NULL && config[0] == '/')
        size = snprintf(joiner->path, PATH_MAX, "%s", config);
    else if (config != NULL && config[0] != '\0' && getcwd(dir, PATH_MAX) != NULL)
        size = snprintf(joiner->path, PATH_MAX, "%s/%s", dir, config);
    else if (config == NULL && home != NULL && home[0] == '/')
        size = snprintf(joiner->path, PATH_MAX, "%s/.config/millrace/client.conf", home);
    else
        return err_set(ERR_INVALID, "there is no default client file; name one with --config FILE");
    if (size >= PATH_MAX - 2 * SUFFIX_MAX || strpbrk(joiner->path, "\r\n") != NULL)
        return err_set(ERR_INVALID, "the path of the client file is too long, or has a line break");
    (void)snprintf(joiner->pending, sizeof joiner->pending, "%s.joining", joiner->path);
    (void)snprintf(joiner->ca, sizeof joiner->ca, "%s.ca.crt", joiner->path);
    return ERR_OK;
}

/* ---- Joining --------------------------------------------------------------------------------- */

/* Take the token from a file that an earlier run with this invitation has written. */
static bool take_token(struct joiner *joiner, const char *text)
{
    const char *line = strstr(text, "\ntoken = ");

    if (!text_starts_with(text, joiner->heading) || line == NULL)
        return false;
    line += strlen("\ntoken = ");
    (void)snprintf(joiner->request.token, sizeof joiner->request.token, "%.*s",
                   (int)strcspn(line, "\r\n"), line);
    return true;
}

static enum err prepare_token(struct joiner *joiner)
{
    char text[TEXT_MAX];
    enum err err = cli_private_file_read(joiner->path, text, sizeof text);

    if (err != ERR_OK && err != ERR_NOT_FOUND)
        return err;
    if (text[0] != '\0' && strncmp(text, joiner->heading, joiner->site_size) != 0)
        return err_set(ERR_INVALID,
                       "the client file is for another site, or was written by hand; write a "
                       "second one with --config FILE, or remove %s",
                       joiner->path);
    if (take_token(joiner, text) ||
        (cli_private_file_read(joiner->pending, text, sizeof text) == ERR_OK &&
         take_token(joiner, text)))
        return ERR_OK;
    err = token_make(joiner->request.token);
    (void)snprintf(text, sizeof text, "%stoken = %s\n", joiner->heading, joiner->request.token);
    joiner->made_token = true;
    return err == ERR_OK ? cli_private_file_write(joiner->pending, text) : err;
}

static enum err save(const struct joiner *joiner)
{
    char nodes[CLI_REDEEM_NODES_MAX], text[TEXT_MAX];
    enum err err = cli_private_file_write(joiner->ca, joiner->redeemed.response.ca);

    cli_redeem_format_nodes(joiner->token, nodes);
    (void)snprintf(text, sizeof text, "%snode = %s\ntls-ca = %s\ntoken = %s\n", joiner->heading,
                   nodes, joiner->ca, joiner->request.token);
    if (err == ERR_OK)
        err = cli_private_file_write(joiner->path, text);
    if (err != ERR_OK)
        return err_wrap(err, "the site has admitted this client; to finish, run the same command "
                             "again after fixing this");
    (void)unlink(joiner->pending);
    return ERR_OK;
}

static enum err join(struct joiner *joiner, const char *config, uint32_t timeout_ms)
{
    enum err err = choose_paths(joiner, config);

    joiner->site_size =
        (size_t)snprintf(joiner->heading, sizeof joiner->heading,
                         "# millrace join: site %016" PRIx64, joiner->token->site.id);
    (void)snprintf(joiner->heading + joiner->site_size, sizeof joiner->heading - joiner->site_size,
                   ", invitation %s\n", cli_redeem_id(joiner->token).text);
    if (err == ERR_OK)
        err = prepare_token(joiner);
    if (err != ERR_OK)
        return err;
    err = cli_redeem(joiner->token, &joiner->request, timeout_ms, &joiner->redeemed);
    if (err != ERR_OK && err != ERR_TIMEOUT && joiner->made_token)
        (void)unlink(joiner->pending);
    return err == ERR_OK ? save(joiner) : err;
}

int cli_join_client(const struct invitation_token *token, const char *config, uint32_t timeout_ms)
{
    struct joiner *joiner = calloc(1, sizeof *joiner);
    int code = CLI_OK;
    enum err err;

    if (joiner == NULL)
        return cli_error("join", CLI_FAILED, "out of memory");
    joiner->token = token;
    err = join(joiner, config, timeout_ms);
    if (err == ERR_OK)
        printf("This machine has joined as the client %s. Its settings are in %s.\n",
               joiner->redeemed.response.client, joiner->path);
    else
        code = cli_error("join", err == ERR_IO || err == ERR_TIMEOUT ? CLI_UNREACHABLE : CLI_FAILED,
                         "%s", err_detail());
    explicit_bzero(joiner, sizeof *joiner);
    free(joiner);
    return code;
}
