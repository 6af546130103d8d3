/*
 * Links of two or three nodes in one loop, over loopback sockets.
 */
#include <dlfcn.h>
#include <inttypes.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "replication/link/link.h"
#include "replication/raft/group_message.h"
#include "tests/support/link_rig.h"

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
    for (int i = 0; i < 60; i++)
        links_message(site.nodes[0].links, 2, 5, append_of(3, 1, 50), false);
    cr_assert(links_queued(site.nodes[0].links, 2, 5));
    cr_assert_not(links_queued(site.nodes[0].links, 2, 4));
    while (site.nodes[1].messages < 60)
        turn(&site);
    links_stats(site.nodes[0].links, &after);
    cr_assert_eq(after.frames_out - before.frames_out, 1);
    cr_assert_not(links_queued(site.nodes[0].links, 2, 5));
    cr_assert_eq(site.nodes[1].entry_bytes, 60 * 50);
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
    cr_assert_not(first.is_outdated || second.is_outdated);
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
    while (second.duplicates < 2 && second.up == 0)
        turn(&site);
    cr_assert_eq(second.up, 0);
    cr_assert_eq(site.nodes[0].down + site.nodes[1].down + site.nodes[1].duplicates, 0);
    stop_node(&second);
    site_close(&site);
}

Test(link, only_one_process_with_an_id_is_heard_while_neither_can_be_reached)
{
    struct site site;
    struct node first = {.site = &site, .server = 2, .cluster = CLUSTER, .port = port_hold()};
    struct node second = {.site = &site, .server = 2, .cluster = CLUSTER, .port = port_hold()};

    site_open(&site, 2);
    start_node(&site.nodes[0], 1 << 24);
    start_node(&first, 1 << 24);
    while (first.up == 0)
        turn(&site);
    start_node(&second, 1 << 24);
    while (second.up == 0)
        turn(&site);
    cr_assert_gt(site.nodes[0].down, 0, "the connection of the first process is still open");
    while (first.up < 2)
        turn(&site);
    cr_assert_gt(site.nodes[0].down, 1, "the connection of the second process is still open");
    cr_assert_eq(first.duplicates + second.duplicates, 0);
    stop_node(&first);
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
    cr_assert_eq(after->duplicates, 0);
    /* It was only frozen. The process at the node's address is the node. */
    while (after->duplicates == 0) {
        (void)uv_run(&site.loop, UV_RUN_NOWAIT);
        (void)uv_run(&cut_off.loop, UV_RUN_NOWAIT);
    }
    cr_assert_eq(before->duplicates, 0);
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
