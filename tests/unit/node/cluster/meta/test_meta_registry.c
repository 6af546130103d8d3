/* The registry of uplinks in the meta group: what the node adds to the rules, and what is saved. */
#include "node/cluster/meta/meta_registry.h"

#include "client/common/protocol/frame.h"
#include "client/common/protocol/level.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static struct bytes response;

static void responded_cb(struct route *route)
{
    struct order_request *request = (struct order_request *)route;

    last_code = route->answer.code;
    bytes_fini(&response);
    response = request->answer;
    bytes_fini(&request->message);
    free(request);
}

static enum err call(struct registry_request message)
{
    struct order_request *request = calloc(1, sizeof *request);

    request->route.done = responded_cb;
    request->frame = FRAME_REGISTRY;
    registry_wire_put_request(&message, &request->message);
    last_code = ERR_END;
    meta_order(meta, request);
    apply_all();
    return last_code;
}

static struct registry_view view_of(enum registry_op op, uint64_t version)
{
    struct registry_view view;

    cr_assert_eq(call((struct registry_request){
                     op, {"a", 1}, {"hq", 2}, {"\1t\1u", 4}, version, .state = {"s", 1}}),
                 ERR_OK);
    cr_assert_eq(registry_wire_get_view(bytes_text(&response), &view), ERR_OK);
    return view;
}

static struct registry_source claim(uint64_t place)
{
    struct registry_hop hop = {place, 0};
    struct registry_source source = {.into = {"a", 1},
                                     .table = {"t", 1},
                                     .field = {"x", 1},
                                     .hops = {(const char *)&hop, sizeof hop},
                                     .counter = 1,
                                     .nonce = 1};
    struct reader reader;

    cr_assert_eq(call((struct registry_request){.op = REGISTRY_CLAIM, .source = source}), ERR_OK);
    reader = reader_on(response.data, response.size);
    registry_wire_get_source(&reader, &source);
    cr_assert(reader_done(&reader));
    return source;
}

static void open_site(void)
{
    open_meta();
    meta->state.level = LEVEL_REGISTRY;
    meta->state.site.version = meta->state.site.site = 1;
}

static void close_site(void)
{
    close_meta();
    bytes_fini(&response);
}

TestSuite(meta_registry, .init = open_site, .fini = close_site);

Test(meta_registry, a_request_is_retried_until_the_site_has_its_id)
{
    meta->state.site.version = 0;
    cr_assert_eq(call((struct registry_request){.op = REGISTRY_SET, {"a", 1}, {"hq", 2}}),
                 ERR_BUSY);
    cr_assert_eq(proposed_count, 0);
}

Test(meta_registry, a_view_tells_what_exists_and_the_state_outlives_a_drop)
{
    struct registry_view view = view_of(REGISTRY_GET, 0);

    cr_assert(!view.exists && view.missing_count == 2 && view.version == 0);
    declare("a", "x", FIELD_INT);
    apply_all();
    view = view_of(REGISTRY_SET, 0);
    cr_assert(view.exists && !view.conflict && view.missing_count == 1 && view.incarnation == 0);
    cr_assert(slice_equal(view.missing, slice_from_text("u")));
    cr_assert(view_of(REGISTRY_SET, 0).conflict);
    change(DATABASE_DROP, "a", 0);
    view = view_of(REGISTRY_GET, 0);
    cr_assert(!view.exists && view.incarnation != 0 && view.state.size == 1);
    deposed = true;
    cr_assert_eq(call((struct registry_request){.op = REGISTRY_LIST}), ERR_UNAVAILABLE);
}

Test(meta_registry, a_claim_finds_its_cycle_and_keeps_a_renamed_field_while_that_exists)
{
    cr_assert_eq(claim(view_of(REGISTRY_GET, 0).place).state, REGISTRY_CYCLE);
    cr_assert_eq(view_of(REGISTRY_GET, 0).upstream.size, 0);
    cr_assert(claim(2).state == REGISTRY_ACTIVE && claim(2).field.size == 0);
    cr_assert_eq(view_of(REGISTRY_GET, 0).upstream.size, sizeof(struct registry_hop));
    declare("a", "x", FIELD_INT);
    apply_all();
    cr_assert_eq(claim(2).field.size, 1);
}

Test(meta_registry, the_golden_state_is_read_and_written)
{
    static struct meta_state state;
    struct bytes bytes = {0};
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(node.disk, GOLDEN_DIR "/meta_v7.bin", 4096, &golden, &size), ERR_OK);
    cr_assert_eq(meta_decode(golden, size, &state), ERR_OK, "%s", err_detail());
    cr_assert_not_null(
        registry_find_uplink(&state.registry, slice_from_text("plant"), slice_from_text("hq")));
    cr_assert(state.registry.count == 1 &&
              slice_equal(state.registry.entries[0].source.tag, slice_from_text("site=7")));
    meta_encode(&state, &bytes);
    cr_assert(slice_equal(bytes_text(&bytes), (struct slice){(char *)golden, size}));
    meta_state_fini(&state);
    bytes_fini(&bytes);
    free(golden);
}
