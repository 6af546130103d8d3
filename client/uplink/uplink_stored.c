#include "client/uplink/uplink_stored.h"

#include <stdio.h>

#include "client/lib/client_config.h"
#include "client/uplink/local_site.h"
#include "client/uplink/target/center_directory.h"

enum { FETCH_TIMEOUT_MS = 10000 };

/* NULL: the listing lacks it, or `yaml` has an error. */
static const char *copy_secret(struct yaml_config *yaml, const struct documents *listing,
                               const char *name)
{
    const struct document *secret = documents_find(listing, slice_from_text(name));
    char *copy = secret != NULL ? yaml_config_alloc(yaml, (size_t)secret->body->size + 1, 1) : NULL;

    return copy != NULL ? memcpy(copy, secret->body->bytes, secret->body->size) : NULL;
}

static void erase_text(const char *text)
{
    if (text != NULL)
        explicit_bzero((void *)(uintptr_t)text, strlen(text));
}

enum err uplink_stored_read(struct yaml_config *yaml, const struct documents *listing,
                            const struct document *uplink, struct uplink_config *ret_config)
{
    struct uplink_config config = {0};
    struct uplink_document document;
    enum err err = uplink_document_parse(yaml, uplink->name, document_body(uplink), &document);

    if (err != ERR_OK)
        return err;
    uplink_config_take_keys(&config, &document.keys);
    config.target.name = document.name;
    config.target.to = document.to;
    config.target.center = document.center;
    config.target.center_ca = document.ca;
    if (document.invitation[0] != '\0')
        config.invitation = key_hash(document.invitation, strlen(document.invitation));
    config.target.token = copy_secret(yaml, listing, document.secret);
    config.target.proxy =
        document.proxy != NULL ? document.proxy : copy_secret(yaml, listing, document.proxy_secret);
    err = yaml_config_error(yaml);
    if (err == ERR_OK && document.proxy_secret[0] != '\0' &&
        (config.target.proxy == NULL || config.target.proxy[0] == '\0'))
        err = err_set(ERR_INVALID, "the URL of its proxy is missing; run millrace config put %s -",
                      document.proxy_secret);
    if (err == ERR_OK)
        err = center_directory_new(document.invitation, document.to, document.ca,
                                   &config.target.directory);
    if (err != ERR_OK) {
        uplink_stored_erase(&config);
        return err;
    }
    uplink_stored_restore(&config, listing);
    *ret_config = config;
    return ERR_OK;
}

void uplink_stored_restore(const struct uplink_config *config, const struct documents *listing)
{
    char name[DOCUMENT_NAME_MAX + 1];
    const struct document *saved;

    (void)snprintf(name, sizeof name, CONFIG_CENTERS "%s", config->target.name);
    saved = documents_find(listing, slice_from_text(name));
    if (saved != NULL && config->target.directory != NULL)
        center_directory_restore(config->target.directory, document_body(saved));
}

enum err uplink_stored_fetch(struct yaml_config *yaml, const char *path, const char *name,
                             struct uplink_config *ret_config)
{
    struct local_site site = {.login.size = sizeof site.login};
    struct millrace_options options = {.timeout_ms = FETCH_TIMEOUT_MS};
    char whole[DOCUMENT_NAME_MAX + 1];
    struct config_listing listing;
    const struct document *uplink;
    struct millrace *m = NULL;
    enum err err;

    local_site_load_joined(yaml, path, &site);
    err = yaml_config_error(yaml);
    if (err != ERR_OK || !site.has_joined)
        return err != ERR_OK ? err : err_set(ERR_NOT_FOUND, "no gateway has joined a site here");
    err = local_site_open(&site, &options, &m);
    if (err == ERR_OK)
        err = client_config_uplinks(m, &listing);
    (void)millrace_close(m);
    if (err != ERR_OK)
        return err;
    (void)snprintf(whole, sizeof whole, UPLINK_DOCUMENT_PREFIX "%s", name);
    uplink = documents_find(&listing.documents, slice_from_text(whole));
    err = uplink != NULL ? uplink_stored_read(yaml, &listing.documents, uplink, ret_config)
                         : err_set(ERR_NOT_FOUND, "the site does not store %s", whole);
    config_wire_erase_listing(&listing);
    return err;
}

void uplink_stored_erase(const struct uplink_config *config)
{
    erase_text(config->target.token);
    erase_text(config->target.proxy);
    center_directory_free(config->target.directory);
}
