#include "client/uplink/uplink_stored.h"

#include <stdio.h>

#include "client/lib/client_config.h"
#include "client/uplink/local_site.h"
#include "client/uplink/target/center_directory.h"

enum { FETCH_TIMEOUT_MS = 10000 };

enum err uplink_stored_read(struct yaml_config *yaml, const struct documents *listing,
                            const struct document *uplink, struct uplink_config *ret_config)
{
    struct uplink_config config = {0};
    struct uplink_document document;
    const struct document *secret;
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
    secret = documents_find(listing, slice_from_text(document.secret));
    if (secret != NULL) {
        char *token = yaml_config_alloc(yaml, (size_t)secret->body->size + 1, 1);

        if (token == NULL)
            return yaml_config_error(yaml);
        config.target.token = memcpy(token, secret->body->bytes, secret->body->size);
    }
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
    if (config->target.token != NULL)
        explicit_bzero((void *)(uintptr_t)config->target.token, strlen(config->target.token));
    center_directory_free(config->target.directory);
}
