/*
 * link_rig.h - the links of up to three nodes in one loop, over loopback sockets.
 */
#ifndef TESTS_SUPPORT_LINK_RIG_H
#define TESTS_SUPPORT_LINK_RIG_H

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/common/net/tls.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/message.h"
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
    const char *address; /* The listen address; NULL means 127.0.0.1. */
    const char *name;    /* The name that peers use; NULL means its address or localhost. */
    struct link_book *book;
    struct links *links;
    struct tls *tls;
    bool tls_demand;
    uint32_t up, down, duplicates; /* How often each callback was called. */
    uint32_t messages;             /* How many it has received. */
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

static inline uint8_t byte_at(size_t at)
{
    return (uint8_t)(at * 7 + (at >> 8) * 3);
}

/* ---- The nodes ----------------------------------------------------------------------------- */

static inline void message_cb(void *ctx, uint64_t from, uint32_t group,
                              struct group_message *message)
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

static inline void frame_cb(void *ctx, uint64_t from, const struct frame_header *header,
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

static inline void up_cb(void *ctx, uint64_t server)
{
    (void)server;
    ((struct node *)ctx)->up++;
}

static inline void down_cb(void *ctx, uint64_t server)
{
    (void)server;
    ((struct node *)ctx)->down++;
}

static inline bool has_begun_cb(void *ctx)
{
    return ((struct node *)ctx)->server == 1;
}

static inline void duplicate_cb(void *ctx, uint64_t server, struct slice where)
{
    cr_assert_eq(server, 1);
    cr_assert_gt(where.size, 0);
    ((struct node *)ctx)->duplicates++;
}

static inline struct link_site site_cb(void *ctx)
{
    const struct node *node = ctx;

    return (struct link_site){node->map.site, node->map.version};
}

static inline bool is_member(const struct node *node, uint64_t server)
{
    return node->map.version == 0 || (node->map.members >> server & 1) != 0;
}

static inline void update_peers(void *ctx)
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

static inline bool is_retired_cb(void *ctx, uint64_t server)
{
    return server < 64 && (((struct node *)ctx)->map.retired >> server & 1) != 0;
}

static inline void put_map_cb(void *ctx, struct bytes *out)
{
    bytes_put(out, &((struct node *)ctx)->map, sizeof(struct map));
}

static inline enum err take_map_cb(void *ctx, uint64_t from, struct slice bytes)
{
    struct node *node = ctx;

    cr_assert_neq(from, node->server);
    if (bytes.size != sizeof node->map)
        return err_set(ERR_CORRUPT, "not a map");
    memcpy(&node->map, bytes.data, bytes.size);
    node->maps_taken++;
    return ERR_OK;
}

static inline void claimed_cb(void *ctx, uint64_t from, struct link_site theirs)
{
    cr_assert_neq(theirs.id, 0);
    ((struct node *)ctx)->claimed_by = from;
}

/* Like a node, update the peers only after the map has changed, because tests move nodes without
 * telling the others. */
static inline void update_peers_cb(void *ctx)
{
    if (((struct node *)ctx)->map.version != 0)
        update_peers(ctx);
}

static inline void start_node(struct node *node, uint64_t queue_bytes_max)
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
                                       .twin = duplicate_cb,
                                       .site = site_cb,
                                       .update_peers = update_peers_cb,
                                       .is_retired = is_retired_cb,
                                       .put_map = put_map_cb,
                                       .take_map = take_map_cb,
                                       .claimed = claimed_cb};
    struct fixed_settings fixed = {.shards = 4 + node->more_shards, .producers_max = 64};

    for (uint32_t i = 0; i < site->count; i++)
        fixed_settings_add_node(&fixed, site->nodes[i].server);
    if (node->address != NULL)
        (void)snprintf(options.listen_host, sizeof options.listen_host, "%s", node->address);
    cr_assert_eq(link_book_new(&fixed, &node->book), ERR_OK);
    options.book = node->book;
    cr_assert_eq(links_new(&options, &events, &node->links), ERR_OK, "%s", err_detail());
    update_peers(node);
}

/* This timer also bounds each turn(), because established links have no timer of their own. */
static inline void watch(uv_timer_t *timer)
{
    struct site *site = CONTAINER_OF(timer, struct site, watchdog);

    cr_assert_lt(uv_now(&site->loop) - site->opened_ms, WAIT_MS_MAX, "it takes too long");
}

static inline void site_open(struct site *site, uint32_t count)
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

static inline void closed_cb(void *ctx)
{
    struct node *node = ctx;

    node->links = NULL;
    link_book_free(node->book);
    node->site->closed++;
}

static inline void stop_node(struct node *node)
{
    links_close(node->links, closed_cb);
    while (node->links != NULL)
        (void)uv_run(&node->site->loop, UV_RUN_ONCE);
}

static inline void site_close(struct site *site)
{
    for (uint32_t i = 0; i < site->count; i++) {
        if (site->nodes[i].links != NULL)
            stop_node(&site->nodes[i]);
    }
    uv_close((uv_handle_t *)&site->watchdog, NULL);
    (void)uv_run(&site->loop, UV_RUN_DEFAULT);
    cr_assert_eq(uv_loop_close(&site->loop), 0);
}

static inline void turn(struct site *site)
{
    for (uint32_t i = 0; i < site->count; i++) {
        if (site->nodes[i].links != NULL)
            links_flush(site->nodes[i].links);
    }
    (void)uv_run(&site->loop, UV_RUN_ONCE);
}

static inline void wait_until_up(struct site *site)
{
    for (uint32_t i = 0; i < site->count; i++) {
        struct link_stats stats = {0};

        while (stats.connected < site->count - 1) {
            turn(site);
            links_stats(site->nodes[i].links, &stats);
        }
    }
}

/* ---- Raw connections ----------------------------------------------------------------------- */

static inline int connect_raw(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    cr_assert_geq(fd, 0);
    cr_assert_eq(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    return fd;
}

/* Send the bytes, and run the loop until the other side closes the connection. Returns the size of
 * its response. */
static inline size_t send_and_wait_for_close(struct site *site, const void *bytes, size_t size)
{
    int fd = connect_raw(site->nodes[0].port);
    size_t received = 0;

    cr_assert_eq(send(fd, bytes, size, MSG_NOSIGNAL), (ssize_t)size);
    for (;;) {
        uint8_t response[512];
        ssize_t got = recv(fd, response, sizeof response, MSG_DONTWAIT);

        if (got == 0 || (got < 0 && errno == ECONNRESET))
            break;
        if (got > 0)
            received += (size_t)got;
        (void)uv_run(&site->loop, UV_RUN_NOWAIT);
    }
    (void)close(fd);
    return received;
}

static inline void put_frame(struct bytes *out, uint16_t type, const struct bytes *payload)
{
    struct frame_header header = {.type = type};

    frame_seal(&header, payload->data, payload->size);
    bytes_put(out, &header, sizeof header);
    bytes_put(out, payload->data, payload->size);
}

static char agent[64] = "test";

static inline void put_hello(struct bytes *out, uint8_t role, uint64_t cluster, uint64_t server)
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

/* ---- TLS ----------------------------------------------------------------------------------- */

static inline struct tls *open_tls(uint64_t server)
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

static inline void close_tls(struct site *site)
{
    for (uint32_t i = 0; i < site->count; i++)
        tls_free(site->nodes[i].tls);
    certs_close();
}

static inline void run_for(struct site *site, uint64_t ms)
{
    uint64_t until_ms = uv_now(&site->loop) + ms;

    while (uv_now(&site->loop) < until_ms)
        turn(site);
}

#endif
