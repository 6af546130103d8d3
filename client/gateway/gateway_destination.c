#include "client/gateway/gateway_destination.h"

#include <stdio.h>

#include "client/common/protocol/uplink_destination.h"
#include "client/uplink/uplink_record.h"

/* The view borrows from `response`. */
static enum err call_registry(struct uplink_source *source, const struct registry_request *request,
                              struct bytes *response, struct registry_view *ret_view)
{
    enum err err = source->ops->registry(source, request, response);

    return err == ERR_OK ? registry_wire_get_view(bytes_text(response), ret_view) : err;
}

static enum err encode_destination(const struct uplink_config *config,
                                   const struct target_state *target, int64_t guarded_ns,
                                   struct bytes *out)
{
    const char *into = config->target.into != NULL ? config->target.into : config->target.database;
    char tag[REGISTRY_TAG_MAX + 1] = "";
    struct bytes tables = {0};

    if (target->tag.name[0] != '\0')
        (void)snprintf(tag, sizeof tag, "%s=%s", target->tag.name, target->tag.value);
    for (uint32_t i = 0; i < config->table_count; i++)
        bytes_put_slice(&tables, slice_from_text(config->tables[i]));
    uplink_destination_put(&(struct uplink_destination){.is_site = target->is_site,
                                                        .guarded_ns = guarded_ns,
                                                        .into = slice_from_text(into),
                                                        .tag = slice_from_text(tag),
                                                        .tables = bytes_text(&tables)},
                           out);
    out->failed |= tables.failed;
    bytes_fini(&tables);
    return out->failed ? err_set(ERR_NO_MEMORY, "no memory for the uplink's destination") : ERR_OK;
}

enum err gateway_destination_store(struct uplink_source *source, const struct uplink_config *config,
                                   const struct target_state *target)
{
    char name[UPLINK_NAME_MAX + sizeof UPLINK_DESTINATION_SUFFIX];
    struct registry_request request = {.op = REGISTRY_GET,
                                       .database = slice_from_text(source->storage),
                                       .name = slice_from_text(config->target.name)};
    struct bytes response = {0}, state = {0};
    struct registry_view view = {0};
    struct uplink_record record;
    enum err err = call_registry(source, &request, &response, &view);

    if (err == ERR_OK)
        err = uplink_record_read(view.state, &record);
    if (err == ERR_OK)
        err = encode_destination(config, target, record.guard.end_ns, &state);
    (void)snprintf(name, sizeof name, "%s" UPLINK_DESTINATION_SUFFIX, config->target.name);
    request.name = slice_from_text(name);
    if (err == ERR_OK)
        err = call_registry(source, &request, &response, &view);
    if (err == ERR_OK && !slice_equal(view.state, bytes_text(&state))) {
        request.op = REGISTRY_SET;
        request.version = view.version;
        request.state = bytes_text(&state);
        err = call_registry(source, &request, &response, &view);
        if (err == ERR_OK && view.conflict)
            err = err_set(ERR_SEQUENCE, "another gateway has changed the uplink's destination");
    }
    bytes_fini(&response);
    bytes_fini(&state);
    return err;
}
