/* Changes to documents in the meta group: they are atomic with the map and the clients. */
#include "node/cluster/meta/meta_service.h"

#include "client/common/protocol/level.h"
#include "tests/support/many_clients.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static const struct document_edit edit = {{"rules/a", 7}, {"groups: []", 10}, false};
static struct meta_change wanted = {.client = {"me", 2}, .edits = &edit, .edit_count = 1};
static const struct access_order orders[] = {
    {.op = ACCESS_SET, .name = {"new", 3}, .roles = ACCESS_READER},
    {.op = ACCESS_DROP, .name = {"old", 3}}};
static unsigned changes;

static enum err serve_cb(struct meta_service *service, const struct service_call *call,
                         struct order_request *request)
{
    (void)service;
    cr_assert(call->is_privileged && slice_is(call->payload, "x"));
    return meta_service_commit(meta, &wanted, request);
}

static void changed_cb(struct meta_service *service)
{
    (void)service;
    changes++;
}

static void send_call(void)
{
    struct order_request *request = calloc(1, sizeof *request);

    request->route.done = database_done_cb;
    request->frame = FRAME_CONFIG;
    service_call_put(&(struct service_call){.is_privileged = true, .payload = {"x", 1}},
                     &request->message);
    last_code = ERR_END;
    meta_order(meta, request);
}

static void open_site(void)
{
    static struct meta_service service = {FRAME_CONFIG, serve_cb, changed_cb, NULL};

    node.options.node.id = 1;
    node.options.cluster.shards = 1;
    node.options.cluster.node_count = 1;
    node.options.cluster.nodes[0] = (struct options_node){1, "edge", 1, 2, 3};
    members_init(&node.members, &node.options);
    open_meta();
    meta->state.level = LEVEL_DOCUMENTS;
    members_map(&node.members, &meta->state.site);
    meta->state.site.version = meta->state.site.site = 1;
    cr_assert_eq(access_apply(&meta->state.access, &(struct access_order){.op = ACCESS_SET,
                                                                          .name = {"old", 3},
                                                                          .roles = ACCESS_READER}),
                 ERR_OK);
    meta_service_add(meta, &service);
}

TestSuite(meta_service, .init = open_site, .fini = close_meta);

static void change_everything(void)
{
    static struct site_map map;

    map = meta->state.site;
    map.settings.move_rate = 5000000;
    wanted.map = &map;
    wanted.orders = orders;
    wanted.order_count = 2;
    send_call();
}

Test(meta_service, one_entry_changes_documents_the_map_and_clients)
{
    change_everything();
    apply_all();
    meta_answer_orders(meta, UINT64_MAX);
    cr_assert(last_code == ERR_OK && proposed_count == 1 && changes == 1, "%s", last_text);
    cr_assert_not_null(documents_find(&meta->state.documents, edit.name));
    cr_assert(meta->state.site.version == 2 && meta->state.site.settings.move_rate == 5000000);
    cr_assert_str_eq(access_next(&meta->state.access, NULL)->name, "new");
}

Test(meta_service, a_site_with_many_clients_is_saved_at_once_for_a_rule_but_not_for_an_alert)
{
    const struct document_edit queue = {slice_from_text(META_SERVICE_QUEUES "a"), {"x", 1}, false};

    meta->state.level = LEVEL_MANY_CLIENTS;
    many_clients_add(&meta->state.access, 0, ACCESS_CLIENTS_FEW);
    for (unsigned round = 1; round <= 2; round++) {
        wanted.edits = round == 1 ? &queue : &edit;
        send_call();
        apply_all();
        cr_assert(changes == round && atomic_load(&meta->again) == (round == 2));
    }
}

static void expect_no_effect(void)
{
    apply_all();
    cr_assert(last_code == ERR_BUSY && changes == 0 && meta->state.documents.count == 0);
    cr_assert_neq(meta->state.site.settings.move_rate, 5000000);
}

Test(meta_service, nothing_takes_effect_if_the_map_has_changed_meanwhile)
{
    change_everything();
    meta->state.site.version++;
    expect_no_effect();
    cr_assert_str_eq(access_next(&meta->state.access, NULL)->name, "old");
}

Test(meta_service, nothing_takes_effect_if_a_client_is_gone_meanwhile)
{
    change_everything();
    cr_assert_eq(access_apply(&meta->state.access, &orders[1]), ERR_OK);
    expect_no_effect();
    cr_assert_eq(meta->state.access.count, 0);
}

Test(meta_service, a_call_waits_for_the_change_in_flight)
{
    send_call();
    send_call();
    cr_assert(last_code == ERR_BUSY && proposed_count == 1);
    apply_all();
}

Test(meta_service, a_call_to_a_new_site_is_retried_until_its_level_has_risen)
{
    atomic_store(&node.founding.active, true);
    meta->state.level = LEVEL_FIRST;
    send_call();
    cr_assert(last_code == ERR_BUSY && last_retry_ms > 0 && proposed_count == 0);
}

Test(meta_service, the_golden_state_is_read_and_written)
{
    static struct meta_state state;
    struct bytes bytes = {0};
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(node.disk, GOLDEN_DIR "/meta_v8.bin", 4096, &golden, &size), ERR_OK);
    cr_assert_eq(meta_decode(golden, size, &state), ERR_OK, "%s", err_detail());
    cr_assert(slice_equal(document_body(documents_find(&state.documents, edit.name)), edit.body));
    cr_assert(state.documents.history_count == 2 && state.documents.history[1].before != NULL);
    meta_encode(&state, &bytes);
    cr_assert(slice_equal(bytes_text(&bytes), (struct slice){(char *)golden, size}));
    meta_state_fini(&state);
    bytes_fini(&bytes);
    free(golden);
}
