/*
 * What node 2 of a site of twelve tells its clients. Node 11 leads shard 0, and node 3 shard 1.
 */
#include <criterion/criterion.h>

#include "client/common/protocol/message.h"
#include "node/api/ports/native_internal.h"
#include "tests/support/partial_site.h"

enum { NODES = 12, HERE = 2, HIDDEN = 11, SHOWN = 3, NOW_MS = 100000 };

static _Atomic uint64_t leaders[3] = {1, NODES, 2};
static struct node node = {.server = HERE, .shards = 2, .groups = 3, .leaders = leaders};
static struct worker worker = {.node = &node};
static struct native_server server = {.worker = &worker};
static const struct native_conn current = {.server = &server};
static struct message_topology topology;

uint64_t worker_now_ms(void)
{
    return NOW_MS;
}

bool links_is_up(const struct links *links, uint64_t to)
{
    (void)links, (void)to;
    return true;
}

static enum err access_result;
static unsigned pushed;

enum err native_access_judge(const struct native_conn *conn, unsigned roles, struct slice database)
{
    (void)conn, (void)roles, (void)database;
    return access_result;
}

void native_refuse(struct native_conn *conn, uint64_t number, enum err code, uint32_t retry_ms)
{
    (void)conn, (void)number, (void)retry_ms;
    cr_assert_fail("%s", err_name(code));
}

void frame_conn_send_bytes(struct frame_conn *frames, uint16_t type, uint64_t request,
                           struct bytes *bytes)
{
    (void)frames;
    cr_assert(type == FRAME_TOPOLOGY_OK && request == 3);
    cr_assert_eq(message_get_topology(bytes->data, bytes->size, &topology), ERR_OK);
    bytes_fini(bytes);
    pushed++;
}

static void set_up(void)
{
    partial_site(&node, NODES, 7);
    for (uint64_t id = 1; id <= NODES; id++)
        reports_put_node(&node.reports, &(struct node_report){.id = id, .at_ms = NOW_MS});
}

TestSuite(native_topology, .init = set_up);

Test(native_topology, a_client_sees_every_node_and_finds_the_leaders_itself)
{
    native_topology(&current, &topology);
    cr_assert_eq(topology.nodes, NODES);
    cr_assert_str_eq(topology.node[NODES - 1].host, "node12");
    cr_assert_eq(topology.leader[0], NODES);
}

static unsigned pushes_after(struct native_conn *conn, uint64_t ms)
{
    partial_site_apply(&node);
    pushed = 0;
    native_topology_push(conn, NOW_MS + ms);
    return pushed;
}

Test(native_topology, a_library_with_a_role_is_told_of_changed_nodes_once_its_handshake_is_over)
{
    static struct native_conn library = {.server = &server}, device = {.server = &server};

    native_topology_greet(&library, slice_from_text("libmillrace 0.15.0"));
    native_topology_greet(&device, slice_from_text("libmillrace-like"));
    cr_assert_eq(pushes_after(&library, 5000), 0, "only the version is new");
    partial_map.nodes[0].native_port = 8400;
    cr_assert_eq(pushes_after(&device, 5000), 0);
    cr_assert_eq(pushes_after(&library, 2999), 0);
    cr_assert_eq(pushes_after(&library, 3000), 1);
    cr_assert_eq(topology.node[0].native_port, 8400);
    cr_assert_eq(pushes_after(&library, 5000), 0);
    partial_map.nodes[0].dead = true;
    access_result = ERR_DENIED;
    cr_assert_eq(pushes_after(&library, 5000), 0);
}
