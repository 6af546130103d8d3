/*
 * Applies a sequence of requests, each encoded as a string, to the registry of uplinks. The
 * registry must survive a round trip afterwards. The same bytes also go to the module's other
 * decoders.
 */
#include "client/common/protocol/registry_claim.h"
#include "client/common/protocol/registry_hops.h"
#include "client/common/protocol/uplink_destination.h"
#include "client/uplink/uplink_record.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err apply(struct registry *registry, struct registry_request *request, uint64_t index)
{
    struct registry_source source;

    request->source.storage = request->source.into;
    if (request->op == REGISTRY_SET)
        return registry_set_uplink(registry, request, index);
    if (request->op == REGISTRY_CLAIM)
        return registry_claim_decide(registry, request,
                                     registry_hops_include(request->source.hops, 0), &source);
    if (request->op == REGISTRY_GET || request->op == REGISTRY_LIST || registry->count == 0)
        return ERR_OK;
    request->id = registry->entries[request->id % registry->count].source.id;
    return registry_claim_resolve(registry, request, index);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice whole = {(const char *)data, size};
    struct reader input = reader_on(data, size);
    struct registry registry = {0};
    struct registry_request request;
    struct uplink_destination destination;
    struct uplink_record record;
    struct registry_view view;
    struct bytes bytes = {0};

    if (registry_wire_get_view(whole, &view) == ERR_OK)
        registry_hops_extend(&view, (const char *[]){"t"}, 1, &bytes);
    if (uplink_record_read(whole, &record) == ERR_OK)
        uplink_record_write(&record, &bytes);
    if (uplink_destination_get(whole, &destination) == ERR_OK)
        uplink_destination_put(&destination, &bytes);
    if (registry_get(whole, &registry) != ERR_OK)
        registry_fini(&registry);
    for (uint64_t index = 1; reader_left(&input) > 0; index++) {
        if (registry_wire_get_request(reader_slice(&input, size), &request) == ERR_OK)
            CHECK(apply(&registry, &request, index) != ERR_NO_MEMORY);
    }
    registry_hops_upstream(&registry, slice_from_text("d"), &bytes);
    bytes_clear(&bytes);
    registry_put(&registry, &bytes);
    registry_fini(&registry);
    CHECK(registry_get(bytes_text(&bytes), &registry) == ERR_OK);
    registry_fini(&registry);
    bytes_fini(&bytes);
    return 0;
}
