/*
 * Links of two or three nodes in one loop, over loopback sockets.
 */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <inttypes.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/net/tls.h"
#include "client/wire/level.h"
#include "client/wire/message.h"
#include "replication/link/link.h"
#include "replication/raft/group_message.h"
#include "replication/raft/raft_wire.h"
#include "tests/support/certs.h"
#include "tests/support/port.h"

enum { NODES_MAX = 3, CLUSTER = 77, WAIT_MS_MAX = 20000 };

struct node {
    struct site *site;
    uint64_t server;
    uint16_t port;
    uint64_t cluster;
    uint32_t more_shards;
    const char *address; /* Where it listens; NULL: 127.0.0.1. */
    const char *name;    /* How others find it; NULL: by address, or as localhost. */
    struct link_book *book;
    struct links *links;
    struct tls *tls;
    bool tls_demand;
    uint32_t up, down, twin; /* Calls. */
    uint32_t messages;       /* That came in. */
    uint64_t entry_bytes;
    uint64_t last_term;
    uint32_t frames;
    uint64_t frame_bytes;
    uint64_t last_request;
    uint32_t heartbeats_before_entries;

    /* Its site map, which is sent as these bytes. With version 0 all nodes are members. */
    struct map {
        uint64_t site, version;
        uint64_t members, retired; /* A bit for each id. */
    } map;
    uint32_t maps_taken;
    uint64_t claimed_by;
};

struct site {
    uv_loop_t loop;
    uv_timer_t watchdog;
    uint64_t opened_ms;
    struct node nodes[NODES_MAX];
    uint32_t count;
    uint32_t closed;
};

static uint8_t byte_at(size_t at)
{
    return (uint8_t)(at * 7 + (at >> 8) * 3);
}

/* ---- The nodes ----------------------------------------------------------------------------- */

static void message_cb(void *ctx, uint64_t from, uint32_t group, struct group_message *message)
{
    struct node *node = ctx;

    cr_assert_neq(from, node->server);
    cr_assert_eq(group, 5);
    node->messages++;
    node->last_term = message->term;
    if (message->kind == GROUP_APPEND && message->append.count == 0 && node->entry_bytes == 0)
        node->heartbeats_before_entries++;
    for (uint32_t i = 0; message->kind == GROUP_APPEND && i < message->append.count; i++) {
        const struct buf *payload = message->append.entries[i].payload;

        for (size_t at = 0; at < payload->size; at++)
            cr_assert_eq(payload->bytes[at], byte_at(at));
        node->entry_bytes += payload->size;
    }
    group_message_free(message);
}

static void frame_cb(void *ctx, uint64_t from, const struct frame_header *header,
                     struct buf *payload)
{
    struct node *node = ctx;

    cr_assert_neq(from, node->server);
    cr_assert_eq(header->size, payload->size);
    for (size_t at = 0; at < payload->size; at++)
        cr_assert_eq(payload->bytes[at], byte_at(at));
    node->frames++;
    node->frame_bytes += payload->size;
    node->last_request = header->request;
}

static void up_cb(void *ctx, uint64_t server)
{
    (void)server;
    ((struct node *)ctx)->up++;
}

static void down_cb(void *ctx, uint64_t server)
{
    (void)server;
    ((struct node *)ctx)->down++;
}

static bool has_begun_cb(void *ctx)
{
    return ((struct node *)ctx)->server == 1;
}

static void twin_cb(void *ctx, uint64_t server, struct slice where)
{
    cr_assert_eq(server, 1);
    cr_assert_gt(where.size, 0);
    ((struct node *)ctx)->twin++;
}

static struct link_site site_cb(void *ctx)
{
    const struct node *node = ctx;

    return (struct link_site){node->map.site, node->map.version};
}

static bool is_member(const struct node *node, uint64_t server)
{
    return node->map.version == 0 || (node->map.members >> server & 1) != 0;
}

static void update_peers(void *ctx)
{
    struct node *node = ctx;
    const struct site *site = node->site;
    struct link_peer peers[NODES_MAX];
    uint32_t count = 0;

    for (uint32_t i = 0; i < site->count; i++) {
        const struct node *other = &site->nodes[i];

        if (other->server == node->server || !is_member(node, other->server))
            continue;
        peers[count] =
            (struct link_peer){.server = other->server,
                               .port = other->port,
                               .mapped = node->map.version != 0 && is_member(node, node->server)};
        (void)snprintf(peers[count].host, sizeof peers[count].host, "%s",
                       other->name != NULL ? other->name
                       : i % 2 == 0        ? "127.0.0.1"
                                           : "localhost");
        count++;
    }
    cr_assert_eq(links_set_peers(node->links, peers, count), ERR_OK);
}

static bool is_retired_cb(void *ctx, uint64_t server)
{
    return server < 64 && (((struct node *)ctx)->map.retired >> server & 1) != 0;
}

static void put_map_cb(void *ctx, struct bytes *out)
{
    bytes_put(out, &((struct node *)ctx)->map, sizeof(struct map));
}

static enum err take_map_cb(void *ctx, uint64_t from, struct slice bytes)
{
    struct node *node = ctx;

    cr_assert_neq(from, node->server);
    if (bytes.size != sizeof node->map)
        return err_set(ERR_CORRUPT, "not a map");
    memcpy(&node->map, bytes.data, bytes.size);
    node->maps_taken++;
    return ERR_OK;
}

static void claimed_cb(void *ctx, uint64_t from, struct link_site theirs)
{
    cr_assert_neq(theirs.id, 0);
    ((struct node *)ctx)->claimed_by = from;
}

/* Only after a map has changed, as a node does: tests move nodes without telling the others. */
static void update_peers_cb(void *ctx)
{
    if (((struct node *)ctx)->map.version != 0)
        update_peers(ctx);
}

static void start_node(struct node *node, uint64_t queue_bytes_max)
{
    struct site *site = node->site;
    struct link_options options = {.loop = &site->loop,
                                   .server = node->server,
                                   .cluster = node->cluster,
                                   .queue_bytes_max = queue_bytes_max,
                                   .listen_host = "127.0.0.1",
                                   .listen_port = node->port,
                                   .tls = node->tls,
                                   .tls_demand = node->tls_demand};
    const struct link_events events = {.ctx = node,
                                       .message = message_cb,
                                       .frame = frame_cb,
                                       .up = up_cb,
                                       .down = down_cb,
                                       .has_begun = has_begun_cb,
                                       .twin = twin_cb,
                                       .site = site_cb,
                                       .update_peers = update_peers_cb,
                                       .is_retired = is_retired_cb,
                                       .put_map = put_map_cb,
                                       .take_map = take_map_cb,
                                       .claimed = claimed_cb};
    struct charter charter = {.shards = 4 + node->more_shards, .producers_max = 64};

    for (uint32_t i = 0; i < site->count; i++)
        charter_add_node(&charter, site->nodes[i].server);
    if (node->address != NULL)
        (void)snprintf(options.listen_host, sizeof options.listen_host, "%s", node->address);
    cr_assert_eq(link_book_new(&charter, &node->book), ERR_OK);
    options.book = node->book;
    cr_assert_eq(links_new(&options, &events, &node->links), ERR_OK, "%s", err_detail());
    update_peers(node);
}

/* Also bounds each turn(), since links that are up have no timer of their own. */
static void watch(uv_timer_t *timer)
{
    struct site *site = CONTAINER_OF(timer, struct site, watchdog);

    cr_assert_lt(uv_now(&site->loop) - site->opened_ms, WAIT_MS_MAX, "it takes too long");
}

static void site_open(struct site *site, uint32_t count)
{
    *site = (struct site){.count = count};
    cr_assert_eq(uv_loop_init(&site->loop), 0);
    (void)uv_timer_init(&site->loop, &site->watchdog);
    site->opened_ms = uv_now(&site->loop);
    (void)uv_timer_start(&site->watchdog, watch, 100, 100);
    for (uint32_t i = 0; i < count; i++)
        site->nodes[i] =
            (struct node){.site = site, .server = i + 1, .cluster = CLUSTER, .port = port_hold()};
}

static void closed_cb(void *ctx)
{
    struct node *node = ctx;

    node->links = NULL;
    link_book_free(node->book);
    node->site->closed++;
}

static void stop_node(struct node *node)
{
    links_close(node->links, closed_cb);
    while (node->links != NULL)
        (void)uv_run(&node->site->loop, UV_RUN_ONCE);
}

static void site_close(struct site *site)
{
    for (uint32_t i = 0; i < site->count; i++) {
        if (site->nodes[i].links != NULL)
            stop_node(&site->nodes[i]);
    }
    uv_close((uv_handle_t *)&site->watchdog, NULL);
    (void)uv_run(&site->loop, UV_RUN_DEFAULT);
    cr_assert_eq(uv_loop_close(&site->loop), 0);
}

static void turn(struct site *site)
{
    for (uint32_t i = 0; i < site->count; i++) {
        if (site->nodes[i].links != NULL)
            links_flush(site->nodes[i].links);
    }
    (void)uv_run(&site->loop, UV_RUN_ONCE);
}

static void wait_until_up(struct site *site)
{
    for (uint32_t i = 0; i < site->count; i++) {
        struct link_stats stats = {0};

        while (stats.connected < site->count - 1) {
            turn(site);
            links_stats(site->nodes[i].links, &stats);
        }
    }
}

/* ---- Messages ------------------------------------------------------------------------------ */

static struct buf *payload_of(uint32_t size)
{
    struct buf *payload = buf_new(size);

    cr_assert_not_null(payload);
    for (uint32_t i = 0; i < size; i++)
        payload->bytes[i] = byte_at(i);
    payload->size = size;
    return payload;
}

static struct group_message *append_of(uint64_t term, uint32_t count, uint32_t size)
{
    struct group_message *message = group_message_new(GROUP_APPEND, term, count);

    cr_assert_not_null(message);
    message->append.prev_index = 10;
    message->append.prev_term = 1;
    message->append.commit = 10;
    message->append.count = count;
    for (uint32_t i = 0; i < count; i++)
        message->append.entries[i] = (struct group_entry){
            .term = term, .type = GROUP_COMMAND, .size = size, .payload = payload_of(size)};
    return message;
}

Test(link, three_nodes_greet_and_pass_messages)
{
    struct site site;

    site_open(&site, 3);
    for (uint32_t i = 0; i < 3; i++)
        start_node(&site.nodes[i], 1 << 24);
    wait_until_up(&site);
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(site.nodes[i].up, 2);
        cr_assert_eq(links_level(site.nodes[i].links, i == 0 ? 2 : 1), LEVEL);
        for (uint64_t to = 1; to <= 3; to++) {
            if (to != site.nodes[i].server)
                links_message(site.nodes[i].links, to, 5, append_of(9, 0, 0), true);
        }
    }
    for (uint32_t i = 0; i < 3; i++) {
        while (site.nodes[i].messages < 2)
            turn(&site);
        cr_assert_eq(site.nodes[i].last_term, 9);
        cr_assert_eq(site.nodes[i].down, 0);
    }
    site_close(&site);
}

Test(link, messages_of_one_turn_leave_in_one_frame)
{
    struct site site;
    struct link_stats before, after;

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    wait_until_up(&site);
    links_stats(site.nodes[0].links, &before);
    for (int i = 0; i < 100; i++)
        links_message(site.nodes[0].links, 2, 5, append_of(3, 1, 50), false);
    cr_assert(links_queued(site.nodes[0].links, 2, 5));
    cr_assert_not(links_queued(site.nodes[0].links, 2, 4));
    while (site.nodes[1].messages < 100)
        turn(&site);
    links_stats(site.nodes[0].links, &after);
    cr_assert_eq(after.frames_out - before.frames_out, 1);
    cr_assert_not(links_queued(site.nodes[0].links, 2, 5));
    cr_assert_eq(site.nodes[1].entry_bytes, 100 * 50);
    site_close(&site);
}

Test(link, urgent_messages_pass_large_entries_in_pieces)
{
    struct site site;

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 26);
    start_node(&site.nodes[1], 1 << 26);
    wait_until_up(&site);
    links_message(site.nodes[0].links, 2, 5, append_of(3, 1, ENTRY_SIZE_MAX), false);
    links_flush(site.nodes[0].links); /* The first pieces are on their way now. */
    links_message(site.nodes[0].links, 2, 5, append_of(3, 0, 0), true);
    while (site.nodes[1].entry_bytes < ENTRY_SIZE_MAX)
        turn(&site);
    cr_assert_eq(site.nodes[1].heartbeats_before_entries, 1);
    site_close(&site);
}

Test(link, other_frames_arrive_whole_with_their_request)
{
    struct site site;
    const uint32_t sizes[] = {0, 1, 1000, 300000, 5000000};
    struct buf *payload;

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 26);
    start_node(&site.nodes[1], 1 << 26);
    wait_until_up(&site);
    for (uint32_t i = 0; i < 5; i++) {
        payload = payload_of(sizes[i]);
        cr_assert_eq(links_frame(site.nodes[1].links, 1, FRAME_SHARD_ROWS, 40 + i, payload, false),
                     ERR_OK);
        buf_unref(payload);
    }
    while (site.nodes[0].frames < 5)
        turn(&site);
    cr_assert_eq(site.nodes[0].frame_bytes, 5301001);
    cr_assert_eq(site.nodes[0].last_request, 44);
    site_close(&site);
}

Test(link, queues_are_bounded_and_say_so)
{
    struct site site;
    struct link_stats stats;
    struct buf *payload = payload_of(1000);
    uint32_t taken = 0;

    site_open(&site, 2);
    start_node(&site.nodes[0], 20000);
    start_node(&site.nodes[1], 20000);
    cr_assert_eq(links_frame(site.nodes[0].links, 2, FRAME_PING, 1, payload, true),
                 ERR_UNAVAILABLE);
    wait_until_up(&site);
    while (links_frame(site.nodes[0].links, 2, FRAME_PING, 1, payload, true) == ERR_OK)
        taken++;
    cr_assert_leq(taken, 20);
    cr_assert_geq(taken, 10);
    for (int i = 0; i < 100; i++)
        links_message(site.nodes[0].links, 2, 5, append_of(1, 1, 1000), false);
    links_stats(site.nodes[0].links, &stats);
    cr_assert_gt(stats.dropped, 50);
    while (site.nodes[1].frames < taken || site.nodes[1].messages < 100 - stats.dropped)
        turn(&site);
    cr_assert_eq(links_frame(site.nodes[0].links, 2, FRAME_PING, 1, payload, true), ERR_OK);
    buf_unref(payload);
    site_close(&site);
}

Test(link, connects_again_after_a_peer_was_away_and_says_that_it_was)
{
    struct site site;

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    wait_until_up(&site);
    for (int round = 1; round <= 3; round++) {
        uint32_t messages = site.nodes[1].messages;

        stop_node(&site.nodes[1]);
        while (links_is_up(site.nodes[0].links, 2))
            turn(&site);
        cr_assert_geq(site.nodes[0].down, (uint32_t)round);
        links_message(site.nodes[0].links, 2, 5, append_of(1, 1, 1000), false); /* Dropped. */
        start_node(&site.nodes[1], 1 << 24);
        wait_until_up(&site);
        cr_assert_eq(site.nodes[1].messages, messages);
        links_message(site.nodes[0].links, 2, 5, append_of(1, 0, 0), true);
        while (site.nodes[1].messages == messages)
            turn(&site);
    }
    site_close(&site);
}

/* Just after its start a node may ask over its own connection before ours to it stands. */
Test(link, answers_wait_for_a_link_that_is_being_made)
{
    struct site site;
    struct buf *payload = payload_of(1000);

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    wait_until_up(&site);
    stop_node(&site.nodes[1]);
    while (links_is_up(site.nodes[0].links, 2))
        turn(&site);
    cr_assert_eq(links_answer(site.nodes[0].links, 2, FRAME_SHARD_END, 6, payload, true), ERR_OK);
    for (int i = 0; i < 20; i++) /* Attempts that fail. */
        turn(&site);
    start_node(&site.nodes[1], 1 << 24);
    cr_assert_eq(links_frame(site.nodes[0].links, 2, FRAME_SHARD_END, 7, payload, true),
                 ERR_UNAVAILABLE);
    cr_assert_eq(links_answer(site.nodes[0].links, 2, FRAME_SHARD_END, 8, payload, true), ERR_OK);
    cr_assert_eq(links_answer(site.nodes[0].links, 9, FRAME_SHARD_END, 9, payload, true),
                 ERR_UNAVAILABLE);
    while (site.nodes[1].frames < 2)
        turn(&site);
    cr_assert_eq(site.nodes[1].last_request, 8);
    cr_assert_eq(site.nodes[1].frame_bytes, 2000);
    buf_unref(payload);
    site_close(&site);
}

Test(link, drops_what_was_queued_for_a_peer_that_died)
{
    struct site site;

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 26);
    start_node(&site.nodes[1], 1 << 26);
    wait_until_up(&site);
    for (int i = 0; i < 3; i++)
        links_message(site.nodes[0].links, 2, 5, append_of(3, 1, ENTRY_SIZE_MAX), false);
    links_flush(site.nodes[0].links);
    stop_node(&site.nodes[1]);
    while (links_is_up(site.nodes[0].links, 2) || links_queued(site.nodes[0].links, 2, 5))
        turn(&site);
    site_close(&site);
}

/* ---- Strangers ----------------------------------------------------------------------------- */

Test(link, nodes_of_two_clusters_do_not_mix)
{
    struct site site;

    site_open(&site, 2);
    site.nodes[1].cluster++;
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    for (int i = 0; i < 25; i++) {
        turn(&site);
        cr_assert_not(links_is_up(site.nodes[0].links, 2));
        cr_assert_not(links_is_up(site.nodes[1].links, 1));
    }
    site_close(&site);
}

Test(link, a_node_under_another_id_is_refused)
{
    struct site site;

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 24);
    site.nodes[1].server = 9; /* Node 1 expects 2. */
    start_node(&site.nodes[1], 1 << 24);
    for (int i = 0; i < 25; i++) {
        turn(&site);
        cr_assert_eq(site.nodes[0].up, 0);
        cr_assert_eq(site.nodes[1].up, 0);
    }
    site_close(&site);
}

static int connect_raw(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    cr_assert_geq(fd, 0);
    cr_assert_eq(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    return fd;
}

/* Send the bytes; turn the loop until the other side has closed. Returns bytes it answered. */
static size_t send_and_wait_for_close(struct site *site, const void *bytes, size_t size)
{
    int fd = connect_raw(site->nodes[0].port);
    size_t answered = 0;

    cr_assert_eq(send(fd, bytes, size, MSG_NOSIGNAL), (ssize_t)size);
    for (;;) {
        uint8_t answer[512];
        ssize_t got = recv(fd, answer, sizeof answer, MSG_DONTWAIT);

        if (got == 0 || (got < 0 && errno == ECONNRESET))
            break;
        if (got > 0)
            answered += (size_t)got;
        (void)uv_run(&site->loop, UV_RUN_NOWAIT);
    }
    (void)close(fd);
    return answered;
}

static void put_frame(struct bytes *out, uint16_t type, const struct bytes *payload)
{
    struct frame_header header = {.type = type};

    frame_seal(&header, payload->data, payload->size);
    bytes_put(out, &header, sizeof header);
    bytes_put(out, payload->data, payload->size);
}

static char agent[64] = "test";

static void put_hello(struct bytes *out, uint8_t role, uint64_t cluster, uint64_t server)
{
    const struct message_hello hello = {.version = PROTOCOL_VERSION,
                                        .role = role,
                                        .cluster = cluster,
                                        .server = server,
                                        .agent = {agent, strlen(agent)}};
    struct bytes payload = {0};

    message_put_hello(&hello, &payload);
    put_frame(out, FRAME_HELLO, &payload);
    bytes_fini(&payload);
}

Test(link, garbage_and_strangers_are_closed_and_the_rest_goes_on)
{
    struct site site;
    struct bytes bytes = {0}, empty = {0};
    uint8_t garbage[1000];

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    wait_until_up(&site);
    for (size_t i = 0; i < sizeof garbage; i++)
        garbage[i] = (uint8_t)(i * 31 + 5);
    cr_assert_eq(send_and_wait_for_close(&site, garbage, sizeof garbage), 0);

    /* Refused with a reason: another role, cluster, an unknown server, no greeting at all. */
    put_hello(&bytes, ROLE_CLIENT, CLUSTER, 2);
    cr_assert_gt(send_and_wait_for_close(&site, bytes.data, bytes.size), 24);
    bytes_clear(&bytes);
    put_hello(&bytes, ROLE_PEER, CLUSTER + 1, 2);
    cr_assert_gt(send_and_wait_for_close(&site, bytes.data, bytes.size), 24);
    bytes_clear(&bytes);
    put_hello(&bytes, ROLE_PEER, CLUSTER, 8);
    cr_assert_gt(send_and_wait_for_close(&site, bytes.data, bytes.size), 24);
    bytes_clear(&bytes);
    put_frame(&bytes, FRAME_PING, &empty);
    cr_assert_gt(send_and_wait_for_close(&site, bytes.data, bytes.size), 24);

    /* A peer's greeting, then no Raft message, or a second greeting. */
    (void)snprintf(agent, sizeof agent, "start=%" PRIu64, link_book_start(site.nodes[1].book));
    bytes_clear(&bytes);
    put_hello(&bytes, ROLE_PEER, CLUSTER, 2);
    put_frame(&bytes, FRAME_RAFT, &(struct bytes){.data = garbage, .size = sizeof garbage});
    (void)send_and_wait_for_close(&site, bytes.data, bytes.size);
    bytes_clear(&bytes);
    put_hello(&bytes, ROLE_PEER, CLUSTER, 2);
    put_hello(&bytes, ROLE_PEER, CLUSTER, 2);
    (void)send_and_wait_for_close(&site, bytes.data, bytes.size);

    cr_assert(links_is_up(site.nodes[0].links, 2));
    links_message(site.nodes[1].links, 1, 5, append_of(4, 0, 0), true);
    while (site.nodes[0].messages == 0)
        turn(&site);
    cr_assert_eq(site.nodes[0].messages, 1);
    bytes_fini(&bytes);
    site_close(&site);
}

Test(link, a_large_frame_before_the_greeting_is_refused_by_its_header)
{
    struct site site;
    struct bytes bytes = {0};
    uint8_t *zeros = calloc(1, 1 << 20);

    cr_assert_not_null(zeros);
    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 24);
    put_frame(&bytes, FRAME_HELLO, &(struct bytes){.data = zeros, .size = 1 << 20});
    cr_assert_eq(send_and_wait_for_close(&site, bytes.data, sizeof(struct frame_header)), 0);
    bytes_fini(&bytes);
    free(zeros);
    site_close(&site);
}

Test(link, says_which_address_cannot_be_listened_on)
{
    struct site site;
    struct links *links = NULL;
    struct link_options options = {.server = 1, .listen_host = "192.0.2.1", .listen_port = 1};
    const struct link_events events = {0};

    site_open(&site, 1);
    options.loop = &site.loop;
    cr_assert_eq(links_new(&options, &events, &links), ERR_IO);
    cr_assert_not_null(strstr(err_detail(), "192.0.2.1"), "%s", err_detail());
    (void)uv_run(&site.loop, UV_RUN_NOWAIT);
    site_close(&site);
}

/* ---- TLS ----------------------------------------------------------------------------------- */

static struct tls *open_tls(uint64_t server)
{
    struct tls_options options = {.files = {.ca = certs_path("ca.crt")}};
    struct tls *tls = NULL;
    char text[128];

    (void)snprintf(text, sizeof text, "leaf n%d ca spiffe://a.example/site/s/node/%d", (int)server,
                   (int)server);
    certs_make(text);
    (void)snprintf(text, sizeof text, "n%d.crt", (int)server);
    options.files.cert = certs_path(text);
    (void)snprintf(text, sizeof text, "n%d.key", (int)server);
    options.files.key = certs_path(text);
    cr_assert_eq(tls_new(&options, &tls), ERR_OK, "%s", err_detail());
    return tls;
}

static void close_tls(struct site *site)
{
    for (uint32_t i = 0; i < site->count; i++)
        tls_free(site->nodes[i].tls);
    certs_close();
}

static void run_for(struct site *site, uint64_t ms)
{
    uint64_t until_ms = uv_now(&site->loop) + ms;

    while (uv_now(&site->loop) < until_ms)
        turn(site);
}

/* Node 3 begins without TLS, as all did once. Then it learns it, and at last all demand it. */
Test(link, a_site_changes_over_to_tls_node_by_node)
{
    struct site site;

    (void)certs_open();
    site_open(&site, 3);
    for (uint32_t i = 0; i < 3; i++) {
        site.nodes[i].tls = i == 2 ? NULL : open_tls(i + 1);
        start_node(&site.nodes[i], 1 << 24);
    }
    wait_until_up(&site);
    for (uint32_t step = 0; step < 4; step++) { /* Node 3 gets TLS; all three demand it. */
        struct node *node = &site.nodes[step == 0 ? 2 : step - 1];

        stop_node(node);
        if (step == 0)
            node->tls = open_tls(3);
        node->tls_demand = step > 0;
        start_node(node, 1 << 24);
        wait_until_up(&site);
    }
    links_message(site.nodes[0].links, 3, 5, append_of(9, 3, 100000), false);
    while (site.nodes[2].messages == 0)
        turn(&site);
    cr_assert_eq(site.nodes[2].entry_bytes, 300000);
    site_close(&site);
    close_tls(&site);
}

Test(link, where_tls_is_demanded_a_peer_without_it_stays_outside)
{
    struct site site;

    (void)certs_open();
    site_open(&site, 2);
    site.nodes[0].tls = open_tls(1);
    site.nodes[0].tls_demand = true;
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    run_for(&site, 500);
    cr_assert_eq(site.nodes[0].up + site.nodes[1].up, 0);
    site_close(&site);
    close_tls(&site);
}

Test(link, a_node_cannot_pass_for_another_one)
{
    struct site site;

    (void)certs_open();
    site_open(&site, 2);
    site.nodes[0].tls = open_tls(1);
    site.nodes[1].tls = open_tls(3);
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    run_for(&site, 500);
    cr_assert_eq(site.nodes[0].up + site.nodes[1].up, 0);
    site_close(&site);
    close_tls(&site);
}

/* ---- Charters and twins -------------------------------------------------------------------- */

Test(link, nodes_with_two_charters_do_not_mix_and_both_know_why)
{
    struct site site;
    struct link_difference first, second;

    site_open(&site, 2);
    site.nodes[1].more_shards = 4;
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    while (!link_book_differs(site.nodes[0].book, 2, &second) ||
           !link_book_differs(site.nodes[1].book, 1, &first))
        turn(&site);
    cr_assert_eq(site.nodes[0].up + site.nodes[1].up, 0);
    cr_assert_not_null(strstr(second.text, "cluster.shards is 4 here, but 8 on node 2"));
    cr_assert(first.begun && !second.begun);
    stop_node(&site.nodes[1]);
    site.nodes[1].more_shards = 0;
    start_node(&site.nodes[1], 1 << 24);
    wait_until_up(&site);
    cr_assert_not(link_book_differs(site.nodes[0].book, 2, &second));
    site_close(&site);
}

Test(link, a_second_process_with_an_id_is_refused_and_the_first_notices_nothing)
{
    struct site site;
    struct node second = {.site = &site, .server = 2, .cluster = CLUSTER, .port = port_hold()};

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 24);
    start_node(&site.nodes[1], 1 << 24);
    wait_until_up(&site);
    start_node(&second, 1 << 24);
    while (second.twin < 2 && second.up == 0)
        turn(&site);
    cr_assert_eq(second.up, 0);
    cr_assert_eq(site.nodes[0].down + site.nodes[1].down + site.nodes[1].twin, 0);
    stop_node(&second);
    site_close(&site);
}

Test(link, a_node_gets_in_while_its_old_connections_look_open)
{
    struct site site, cut_off; /* The second loop stands still, as a machine without power does. */
    struct node *before = &cut_off.nodes[1], *after = &site.nodes[1];

    site_open(&site, 2);
    site_open(&cut_off, 2);
    cut_off.nodes[0].port = site.nodes[0].port;
    before->port = after->port;
    start_node(&site.nodes[0], 1 << 24);
    start_node(before, 1 << 24);
    while (site.nodes[0].up == 0 || before->up == 0) {
        (void)uv_run(&site.loop, UV_RUN_NOWAIT);
        (void)uv_run(&cut_off.loop, UV_RUN_NOWAIT);
    }
    after->port = port_hold();
    start_node(after, 1 << 24);
    while (after->up == 0)
        turn(&site);
    cr_assert_eq(after->twin, 0);
    /* It was only frozen. The process at the node's address is the node. */
    while (after->twin == 0) {
        (void)uv_run(&site.loop, UV_RUN_NOWAIT);
        (void)uv_run(&cut_off.loop, UV_RUN_NOWAIT);
    }
    cr_assert_eq(before->twin, 0);
    site_close(&cut_off);
    site_close(&site);
}

/* ---- Names --------------------------------------------------------------------------------- */

#define NAME "peer.test"

static const char *_Atomic name_address = "127.0.0.1"; /* NULL: the resolver hangs. */
static atomic_uint hanging;

/* Stands in for the C library's, which never gets to see NAME. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    const char *asked = strcmp(name, NAME) == 0 ? name_address : name;

    memcpy(&real, &symbol, sizeof real);
    if (asked != NULL)
        return real(asked, service, req, pai);
    hanging++;
    for (;;)
        (void)pause();
}

static void start_named(struct site *site)
{
    site_open(site, 2);
    site->nodes[1].name = NAME;
    start_node(&site->nodes[0], 1 << 24);
    start_node(&site->nodes[1], 1 << 24);
    wait_until_up(site);
}

static void restart_second(struct site *site)
{
    stop_node(&site->nodes[1]);
    while (links_is_up(site->nodes[0].links, 2))
        turn(site);
    start_node(&site->nodes[1], 1 << 24);
    wait_until_up(site);
}

Test(link, named_peers_find_each_other_after_a_restart_while_the_resolver_hangs)
{
    struct site site;

    start_named(&site);
    name_address = NULL;
    site.nodes[0].name = NAME; /* The one that restarts never gets an address for it. */
    for (int round = 0; round < 3; round++)
        restart_second(&site);
    cr_assert_leq(hanging, 1 + 3, "one lookup for each start");
    site_close(&site);
}

static void wait_in_pool(uv_work_t *work)
{
    (void)sem_wait(work->data);
}

Test(link, a_name_is_followed_to_a_new_address_while_the_pool_is_full)
{
    struct site site;
    uv_work_t jobs[64];
    sem_t gate;

    start_named(&site);
    cr_assert_eq(sem_init(&gate, 0, 0), 0);
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++) {
        jobs[i].data = &gate;
        cr_assert_eq(uv_queue_work(&site.loop, &jobs[i], wait_in_pool, NULL), 0);
    }
    name_address = site.nodes[1].address = "127.0.0.2";
    restart_second(&site);
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++)
        (void)sem_post(&gate);
    site_close(&site);
}
