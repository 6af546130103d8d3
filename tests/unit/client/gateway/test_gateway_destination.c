#include "client/gateway/gateway_destination.h"

#include <criterion/criterion.h>

#include "client/common/protocol/registry.h"
#include "client/common/protocol/uplink_destination.h"
#include "client/uplink/uplink_record.h"

static struct registry registry;
static uint64_t changes;

static enum err serve(struct uplink_source *source, const struct registry_request *request,
                      struct bytes *response)
{
    const struct registry_uplink *uplink;

    (void)source;
    if (request->op == REGISTRY_SET)
        cr_assert_eq(registry_set_uplink(&registry, request, ++changes), ERR_OK);
    uplink = registry_find_uplink(&registry, request->database, request->name);
    bytes_clear(response);
    registry_wire_put_view(
        &(struct registry_view){.version = uplink != NULL ? uplink->version : 0,
                                .state = uplink != NULL ? uplink->state : slice_from_text("")},
        response);
    return ERR_OK;
}

static struct uplink_destination stored(void)
{
    const struct registry_uplink *uplink = registry_find_uplink(
        &registry, slice_from_text("plant"), slice_from_text("hq" UPLINK_DESTINATION_SUFFIX));
    struct uplink_destination destination;

    cr_assert_not_null(uplink);
    cr_assert_eq(uplink_destination_get(uplink->state, &destination), ERR_OK);
    return destination;
}

Test(gateway_destination, it_has_the_bound_tag_and_the_guard_and_is_written_only_if_it_changes)
{
    struct uplink_source source = {&(struct uplink_source_ops){.registry = serve},
                                   .storage = "plant"};
    struct uplink_config config = {.target = {.name = "hq", .database = "plant"}};
    struct target_state target = {.is_site = true, .tag = {"site", "7"}};
    struct registry_request request = {
        .op = REGISTRY_SET, .database = {"plant", 5}, .name = {"hq", 2}};
    struct bytes record = {0};

    for (int i = 0; i < 2; i++)
        cr_assert_eq(gateway_destination_store(&source, &config, &target), ERR_OK);
    cr_assert_eq(changes, 1);
    cr_assert(slice_equal(stored().into, slice_from_text("plant")));
    cr_assert(slice_equal(stored().tag, slice_from_text("site=7")));
    cr_assert_eq(stored().guarded_ns, INT64_MIN);

    uplink_record_write(&(struct uplink_record){.guard.end_ns = 100}, &record);
    request.state = bytes_text(&record);
    cr_assert_eq(registry_set_uplink(&registry, &request, ++changes), ERR_OK);
    config.target.into = "fleet";
    config.tables = (const char *[]){"pump"};
    config.table_count = 1;
    cr_assert_eq(gateway_destination_store(&source, &config, &target), ERR_OK);
    cr_assert(slice_equal(stored().into, slice_from_text("fleet")));
    cr_assert(slice_equal(stored().tables, slice_from_text("\4pump")));
    cr_assert_eq(stored().guarded_ns, 100);
    bytes_fini(&record);
    registry_fini(&registry);
}
