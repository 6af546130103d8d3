#include "node/api/ports/keys.h"

#include "client/common/net/tls.h"
#include "storage/base/log_line.h"
#include "storage/text/number_text.h"

static void report(enum err err, const struct tls_keys *keys)
{
    char end[NUMBER_TEXT_SIZE];

    number_text_utc(keys->expires_s, 0, end);
    if (err == ERR_OK && tls_time_check(keys->period) != TLS_VALID)
        log_warn("loaded certificate %s for %s, but it %s", keys->serial, keys->own.uri,
                 err_detail());
    else if (err == ERR_OK)
        log_info("loaded certificate %s for %s, valid until %s", keys->serial, keys->own.uri, end);
    else
        log_every(
            60000, LOG_ERROR,
            "could not reload the TLS files: %s; certificate %s remains in use, valid until %s",
            err_detail(), keys->serial, end);
}

/* *ret_tls NULL: the settings name no certificate. */
static enum err read_files(const struct options *options, struct tls **ret_tls)
{
    const struct tls_options tls = {
        .files = {.cert = options->tls.cert,
                  .key = options->tls.key,
                  .ca = options->tls.ca,
                  .deny = options->tls.deny[0] == '\0' ? NULL : options->tls.deny},
        .site = options->cluster.id,
        .node = options->node.id,
        .report = report,
    };
    enum err err;

    *ret_tls = NULL;
    if (options->tls.cert[0] == '\0')
        return ERR_OK;
    err = tls_new(&tls, ret_tls);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "TLS");
}

enum err keys_check(const struct options *options)
{
    struct tls *tls;
    enum err err = read_files(options, &tls);

    tls_free(tls);
    return err;
}

/* Log which certificate is in use now. */
static void tell(const struct node *node, enum err err)
{
    struct tls_keys *keys = tls_take(node->tls);

    report(err, keys);
    tls_keys_unref(keys);
}

enum err keys_open(struct node *node)
{
    enum err err;

    if (node->options.tls.managed)
        return ERR_OK; /* authority_open() has made node->tls. */
    err = read_files(&node->options, &node->tls);
    if (err == ERR_OK && node->tls == NULL)
        log_warn("tls.cert is not set: anyone who can reach a port can read and write");
    else if (err == ERR_OK)
        tell(node, ERR_OK);
    return err;
}

void keys_close(struct node *node)
{
    tls_free(node->tls);
    node->tls = NULL;
}

void keys_reload(struct node *node)
{
    if (node->tls != NULL && !node->options.tls.managed)
        tell(node, tls_reload(node->tls));
}
