#include "node/site/config/config_uplinks.h"

#include <stdlib.h>

#include "client/common/net/site_key.h"
#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/gateway_mark.h"
#include "client/common/uplink/uplink_document.h"
#include "node/site/authority/authority.h"

/* Errors other than a lack of memory leave the secret out, so that the other uplinks still run. */
static enum err add_secret(const struct node *node, struct document secret, struct documents *some)
{
    struct bytes plain = {0};
    enum err err =
        authority_decrypt(node, slice_from_text(secret.name), document_body(&secret), &plain);

    if (err == ERR_OK && (secret.body = buf_from(&plain)) == NULL)
        err = err_set(ERR_NO_MEMORY, "the token of an uplink");
    if (err == ERR_OK)
        some->items[some->count++] = secret;
    bytes_wipe(&plain);
    return err == ERR_NO_MEMORY ? err : ERR_OK;
}

/* A listing is sorted by name, and has each name once. */
static enum err add_secrets(const struct node *node, const struct documents *all,
                            struct documents *some)
{
    uint32_t count;
    const struct document *uplinks = documents_with_prefix(all, UPLINK_DOCUMENT_PREFIX, &count);
    bool *is_named = calloc(all->count + 1, sizeof *is_named);
    enum err err = ERR_OK;

    if (is_named == NULL)
        return err_set(ERR_NO_MEMORY, "a list of the site's uplinks");
    for (uint32_t i = 0; i < count; i++) {
        const struct document *secrets[UPLINK_DOCUMENT_SECRETS];

        uplink_document_secrets(all, &uplinks[i], secrets);
        for (size_t k = 0; k < UPLINK_DOCUMENT_SECRETS; k++)
            if (secrets[k] != NULL)
                is_named[secrets[k] - all->items] = true;
    }
    for (uint32_t i = 0; i < all->count && err == ERR_OK; i++)
        if (is_named[i])
            err = add_secret(node, all->items[i], some);
    free(is_named);
    return err;
}

static void add_all(const struct document *first, uint32_t count, struct documents *some)
{
    for (uint32_t i = 0; i < count; i++) {
        some->items[some->count++] = first[i];
        (void)buf_ref(first[i].body);
    }
}

enum err config_uplinks_list(const struct node *node, const struct documents *all,
                             struct slice client, struct bytes *out)
{
    struct config_listing listing = {.documents.version = all->version};
    struct documents *some = &listing.documents;
    uint32_t count, center_count;
    const struct document *uplinks = documents_with_prefix(all, UPLINK_DOCUMENT_PREFIX, &count);
    const struct document *centers = documents_with_prefix(all, CONFIG_CENTERS, &center_count);
    enum err err;

    if (!gateway_mark_exists(all, client))
        return err_set(ERR_DENIED, "only the client of a gateway, which millrace init or join has "
                                   "made, gets the tokens of stored uplinks");
    some->items = calloc(2 * (size_t)count + center_count + 1, sizeof *some->items);
    if (some->items == NULL)
        return err_set(ERR_NO_MEMORY, "a list of the site's uplinks");
    err = add_secrets(node, all, some);
    add_all(centers, center_count, some);
    add_all(uplinks, count, some);
    bytes_clear(out);
    if (err == ERR_OK)
        config_wire_put_listing(&listing, out);
    config_wire_erase_listing(&listing);
    return err;
}
