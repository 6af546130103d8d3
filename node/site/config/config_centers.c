#include "node/site/config/config_centers.h"

#include "client/common/net/site_directory.h"
#include "client/common/protocol/gateway_mark.h"
#include "client/common/uplink/uplink_document.h"

static struct slice name_of(const char *prefix, struct slice uplink,
                            char ret_name[DOCUMENT_NAME_MAX + 1])
{
    (void)snprintf(ret_name, DOCUMENT_NAME_MAX + 1, "%s%.*s", prefix, (int)uplink.size,
                   uplink.data);
    return slice_from_text(ret_name);
}

static const struct document *find_uplink(const struct documents *all, struct slice uplink)
{
    char name[DOCUMENT_NAME_MAX + 1];

    return documents_find(all, name_of(UPLINK_DOCUMENT_PREFIX, uplink, name));
}

static enum err check_invitation(const struct document *uplink,
                                 const struct site_directory *learned)
{
    struct yaml_config *yaml = yaml_config_new();
    struct uplink_document parsed;
    struct site_directory invited;
    bool is_same;

    if (yaml == NULL)
        return err_set(ERR_NO_MEMORY, "an uplink");
    is_same = uplink != NULL &&
              uplink_document_parse(yaml, uplink->name, document_body(uplink), &parsed) == ERR_OK &&
              site_directory_init(&invited, parsed.invitation, parsed.to,
                                  slice_from_text(parsed.ca)) == ERR_OK &&
              invited.invitation == learned->invitation && invited.addresses == learned->addresses;
    yaml_config_free(yaml);
    return is_same ? ERR_OK
                   : err_set(ERR_NOT_FOUND,
                             "the uplink was dropped, or has another invitation or address");
}

static bool is_news(const struct document *saved, const struct site_directory *learned)
{
    struct site_directory old;

    return saved == NULL || site_directory_get(document_body(saved), &old) != ERR_OK ||
           !site_directory_adopt(&old, learned) ||
           (site_directory_digest(&old) != site_directory_digest(learned) &&
            !site_directory_is_behind(learned, &old));
}

/* Returns the number of edits, at most UPLINKS_MAX. */
static uint32_t drop_unused(const struct documents *all, struct document_edit *ret_edits)
{
    uint32_t count, used = 0;
    const struct document *centers = documents_with_prefix(all, CONFIG_CENTERS, &count);

    for (uint32_t i = 0; i < count && used < UPLINKS_MAX; i++)
        if (find_uplink(all, slice_from_text(centers[i].name + strlen(CONFIG_CENTERS))) == NULL)
            ret_edits[used++] =
                (struct document_edit){.name = slice_from_text(centers[i].name), .drop = true};
    return used;
}

enum err config_centers_save(struct meta *meta, struct slice client,
                             const struct config_request *config, struct order_request *request)
{
    const struct documents *all = &meta_state(meta)->documents;
    struct document_edit edits[1 + UPLINKS_MAX];
    struct meta_change change = {.client = client, .edits = edits};
    char name[DOCUMENT_NAME_MAX + 1];
    struct site_directory learned;
    enum err err;

    if (!gateway_mark_exists(all, client))
        return err_set(ERR_DENIED, "only the client of a gateway may save the members of a center");
    if (config->prefix.size == 0 || config->prefix.size > UPLINK_NAME_MAX)
        return err_set(ERR_INVALID, "the name of an uplink has 1 to %d bytes", UPLINK_NAME_MAX);
    err = site_directory_get(config->report, &learned);
    if (err == ERR_OK)
        err = check_invitation(find_uplink(all, config->prefix), &learned);
    if (err != ERR_OK)
        return err;
    bytes_clear(&request->answer);
    edits[0] = (struct document_edit){.name = name_of(CONFIG_CENTERS, config->prefix, name),
                                      .body = config->report};
    if (!is_news(documents_find(all, edits[0].name), &learned))
        return meta_service_confirm(meta, request);
    change.edit_count = 1 + drop_unused(all, edits + 1);
    return meta_service_commit(meta, &change, request);
}
