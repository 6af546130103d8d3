/*
 * Workers update what a node knows about its peers, while others read it. No update may be lost, no
 * record may be torn, and an older one never replaces a newer one.
 */
#include <netinet/in.h>

#include "node/cluster/membership/members.h"
#include "node/cluster/membership/reports.h"
#include "replication/link/link.h"
#include "replication/link/link_book.h"
#include "replication/restart/restart_history.h"
#include "storage/base/log_line.h"
#include "tests/support/mem_disk.h"
#include "tests/support/threads.h"

enum { TURNS = 500, LAST = THREADS * TURNS };

/* ---- Members and their reports ------------------------------------------------------------- */

static struct members members;
static struct reports reports;

/* In each version of the map, the second member has another ID. */
static void replace_members(uint32_t number)
{
    struct site_map map;

    for (uint64_t version = number + 1; version <= LAST; version += THREADS) {
        members_map(&members, &map);
        CHECK(map.nodes[1].id == map.version + 2);
        map.version = version;
        map.nodes[1].id = version + 2;
        (void)members_set_map(&members, &map);
        CHECK(members_version(&members) >= version);
        CHECK(members_slot(&members, 1) == 0);
        MEMBERS_EACH (slot, id, &members)
            atomic_store(&members.list[slot].health.probed_ms, version);
    }
}

static void stress_members(void)
{
    static const struct options options = {
        .node.id = 1, .cluster = {.shards = 1, .node_count = 2, .nodes = {{1, "a"}, {2, "b"}}}};

    members_init(&members, &options);
    threads_run(replace_members);
    CHECK(members.count == 2);
    CHECK(members_slot(&members, LAST + 2) == 1);
}

static void put_reports(uint32_t number)
{
    for (uint64_t term = number + 1; term <= LAST; term += THREADS) {
        struct group_report group = {.term = term, .at_ms = 1, .bytes = term};
        struct node_report node = {.id = 1, .at_ms = term, .disk_free_bytes = term};

        (void)reports_put_group(&reports, 0, &group);
        group = reports_group(&reports, 0);
        CHECK(group.term >= term && group.bytes == group.term);
        reports_put_node(&reports, &node);
        node = reports_node(&reports, 1);
        CHECK(node.disk_free_bytes == node.at_ms);
    }
}

/* ---- Addresses ----------------------------------------------------------------------------- */

static struct link_book *book;

/* Each handshake is from a new incarnation of node 1. The name of node 2 is looked up meanwhile. */
static void connect_peers(uint32_t number)
{
    static const struct link_peer named = {.server = 2, .host = "localhost", .port = 7402};

    for (uint64_t start = number + 1; start <= LAST; start += THREADS) {
        struct sockaddr_storage address = {.ss_family = AF_INET};

        link_book_accepted(book, 1, start, &address);
        if (link_book_address(book, &named, (uint32_t)start, &address) == ERR_OK)
            CHECK(ntohs(((const struct sockaddr_in *)&address)->sin_port) == named.port);
    }
}

static void stress_link_book(void)
{
    CHECK(link_book_new(&(struct fixed_settings){0}, &book) == ERR_OK);
    threads_run(connect_peers);
    CHECK(link_book_news(book, 1) == LAST);
    link_book_free(book);
}

/* ---- Restart histories --------------------------------------------------------------------- */

static struct restart_history *histories[2];
static _Atomic uint64_t now_ms = 1;

/* Two threads work for each of two nodes, so reports overtake each other. */
static void exchange_histories(uint32_t number)
{
    uint32_t own = number % 2;

    for (uint64_t position = 1; position <= TURNS; position++) {
        struct bytes report = {0};

        restart_history_advance(histories[own], position);
        if (number == own)
            (void)restart_history_tick(histories[own], &(struct restart_history_facts){.led = true},
                                       ++now_ms);
        restart_history_encode(histories[own], &report);
        CHECK(restart_history_receive(histories[1 - own], own + 1, report.data, report.size) ==
              ERR_OK);
        CHECK(restart_history_view(histories[own], own + 1).standing != RESTART_STALE);
        CHECK(restart_history_save(histories[own], position % 16 == 0) == ERR_OK);
        bytes_fini(&report);
    }
}

static void stress_histories(void)
{
    struct mem_disk *disk = mem_disk_new();
    struct restart_history_options options = {
        .disk = mem_disk_table(disk), .servers = {1, 2}, .count = 2, .epoch = 1};

    for (uint32_t i = 0; i < 2; i++) {
        options.dir = i == 0 ? "/one" : "/two";
        options.server = options.start = i + 1;
        CHECK(options.disk->make_dir(options.disk->ctx, options.dir) == ERR_OK);
        CHECK(restart_history_open(&options, &histories[i]) == ERR_OK);
        CHECK(restart_history_begin(histories[i], 0) == ERR_OK);
    }
    threads_run(exchange_histories);
    for (uint32_t i = 0; i < 2; i++) {
        CHECK(restart_history_trusts(histories[i], 2 - i));
        restart_history_free(histories[i]);
    }
    mem_disk_free(disk);
}

int main(void)
{
    log_line_set_level(LOG_ERROR);
    stress_members();
    threads_run(put_reports);
    stress_link_book();
    stress_histories();
    return 0;
}
