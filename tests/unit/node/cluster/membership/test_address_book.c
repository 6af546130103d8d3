/*
 * The rules of the address book, one by one and in a seeded simulation of sites whose machines
 * move, swap addresses, restart and lie.
 */
#include "node/cluster/membership/address_book.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/support/seed.h"

/* ---- One book -------------------------------------------------------------------------------- */

static struct address_book book;
static struct site_map map;
static uint64_t now_ms;

static void open_book(void)
{
    map.node_count = 3;
    map.nodes[0] = (struct site_node){.id = 2, .host = "b", .key = {2}};
    map.nodes[1] = (struct site_node){.id = 3, .host = "c", .key = {3}};
    map.nodes[2] = (struct site_node){.id = 1, .host = "a", .key = {1}};
    book.self = 1;
    address_book_set_peers(&book, map.nodes, 2);
}

static void tell(struct address_book *to, uint64_t from, uint64_t about, const char *host)
{
    struct bytes payload = {0};

    bytes_put_u8(&payload, 1);
    bytes_put_u64(&payload, about);
    bytes_put_slice(&payload, slice_from_text(host));
    cr_assert_eq(address_book_receive(to, from, bytes_text(&payload)), ERR_OK);
    bytes_fini(&payload);
}

/* Returns the host that is then dialed for node 2. */
static const char *step(enum link_reach reach)
{
    address_book_step(&book, 0, reach, now_ms += ADDRESS_BOOK_DIAL_MS);
    return address_book_host(&book, &map.nodes[0]);
}

static bool updates_map(void)
{
    return address_book_update_map(&book, "a", &map);
}

TestSuite(address_book, .init = open_book);

Test(address_book, a_stated_address_is_dialed_after_a_failure_and_recorded_after_a_success)
{
    tell(&book, 2, 2, "new");
    cr_assert_str_eq(step(LINK_TRYING), "b");
    cr_assert_str_eq(step(LINK_FAILED), "new");
    cr_assert_not(updates_map());
    cr_assert_str_eq(step(LINK_REACHED), "new");
    cr_assert(updates_map());
    cr_assert_str_eq(map.nodes[0].host, "new");
    cr_assert_not(updates_map());
}

Test(address_book, a_third_node_can_neither_break_a_link_nor_change_the_map)
{
    tell(&book, 2, 2, "b");
    (void)step(LINK_REACHED);
    tell(&book, 3, 2, "proxy");
    tell(&book, 3, 1, "proxy");
    cr_assert_str_eq(step(LINK_REACHED), "b");
    cr_assert_str_eq(step(LINK_FAILED), "proxy");
    (void)step(LINK_REACHED);
    cr_assert_not(updates_map());
}

Test(address_book, a_translated_address_in_the_map_stays)
{
    (void)step(LINK_REACHED);
    tell(&book, 2, 2, "private");
    cr_assert_str_eq(step(LINK_REACHED), "b");
    cr_assert_not(updates_map());
}

Test(address_book, a_connected_peer_that_states_a_wrong_address_loses_its_link_once)
{
    tell(&book, 2, 2, "b");
    (void)step(LINK_REACHED);
    tell(&book, 2, 2, "typo");
    cr_assert_str_eq(step(LINK_TRYING), "typo");
    cr_assert_str_eq(step(LINK_FAILED), "b");
    (void)step(LINK_REACHED);
    tell(&book, 2, 2, "typo");
    cr_assert_str_eq(step(LINK_REACHED), "b");
    cr_assert_not(updates_map());
}

Test(address_book, what_a_revoked_or_replaced_key_has_stated_is_forgotten)
{
    for (uint8_t key = 0; key <= 9; key += 9) {
        open_book();
        tell(&book, 2, 2, "thief");
        (void)step(LINK_FAILED);
        cr_assert_str_eq(step(LINK_REACHED), "thief");
        map.nodes[0].key[0] = key;
        cr_assert_str_eq(address_book_host(&book, &map.nodes[0]), "b");
        cr_assert_not(updates_map());
        address_book_set_peers(&book, map.nodes, 2);
        cr_assert_str_eq(step(LINK_FAILED), "b");
    }
}

Test(address_book, a_frame_that_is_cut_off_or_from_no_member_has_no_effect)
{
    struct address_book sender = {.self = 2};
    struct bytes payload = {0};

    address_book_encode(&sender, "new", &payload);
    for (size_t size = 0; size < payload.size; size++)
        cr_assert_eq(address_book_receive(&book, 2, (struct slice){(char *)payload.data, size}),
                     ERR_INVALID);
    tell(&book, 7, 2, "new");
    cr_assert_str_eq(step(LINK_FAILED), "b");
    bytes_fini(&payload);
}

/* ---- The simulation -------------------------------------------------------------------------- */

enum { NODES_MAX = 7, SEEDS = 60, FAULT_STEPS = 60, CALM_STEPS = 300 };

/* Node N has the ID N + 1. A step takes ADDRESS_BOOK_DIAL_MS. */
struct machine {
    bool is_on;
    char host[SITE_HOST_MAX];
    struct address_book book;
    struct peer_hints hints;         /* On its disk, like the map. */
    struct site_node map[NODES_MAX]; /* The newest that it has seen. */
    uint64_t version;
    bool reaches[NODES_MAX];
};

static struct {
    uint64_t random;
    uint32_t count, hosts_made;
    bool relays, has_liar; /* The liar is node 0. */
    struct machine machines[NODES_MAX];
    uint64_t version; /* Of `map`, which is the committed one. */
} site;

static uint32_t below(uint32_t bound)
{
    return (uint32_t)seed_below(&site.random, bound);
}

static void take_map(struct machine *machine, const struct site_node *nodes, uint64_t version)
{
    struct site_node peers[NODES_MAX];
    uint32_t count = 0;

    if (version > machine->version) {
        memcpy(machine->map, nodes, sizeof machine->map);
        machine->version = version;
    }
    for (uint32_t n = 0; n < site.count; n++) {
        if (n + 1 != machine->book.self)
            peers[count++] = machine->map[n];
    }
    address_book_set_peers(&machine->book, peers, count);
}

static void restart(uint32_t n)
{
    struct machine *machine = &site.machines[n];

    machine->is_on = true;
    machine->book = (struct address_book){.self = n + 1};
    memset(machine->reaches, 0, sizeof machine->reaches);
    take_map(machine, map.nodes, 0);
}

static void make_host(char ret_host[SITE_HOST_MAX])
{
    (void)snprintf(ret_host, SITE_HOST_MAX, "host-%u", site.hosts_made++);
}

static void found_site(uint64_t seed, bool relays)
{
    memset(&site, 0, sizeof site);
    site.random = seed;
    site.relays = relays;
    site.count = map.node_count = 2 + below(NODES_MAX - 1);
    site.version = 1;
    for (uint32_t n = 0; n < site.count; n++) {
        map.nodes[n] = (struct site_node){.id = n + 1, .key = {(uint8_t)(n + 1)}};
        make_host(map.nodes[n].host);
        memcpy(site.machines[n].host, map.nodes[n].host, SITE_HOST_MAX);
    }
    for (uint32_t n = 0; n < site.count; n++) {
        restart(n);
        take_map(&site.machines[n], map.nodes, site.version);
    }
}

/* A connection succeeds only to the machine that has both the address and the key. */
static void connect_peers(uint32_t n)
{
    struct machine *machine = &site.machines[n];

    machine->book.hints = machine->hints;
    (void)snprintf(machine->book.former_host, SITE_HOST_MAX, "%s",
                   strcmp(machine->map[n].host, machine->host) != 0 ? machine->map[n].host : "");
    for (uint32_t at = 0; at < machine->book.count; at++) {
        uint64_t p = machine->book.peers[at].id - 1;
        struct machine *peer = &site.machines[p];
        bool was_up = machine->reaches[p];

        machine->reaches[p] =
            peer->is_on && strcmp(machine->book.peers[at].dialed, peer->host) == 0;
        address_book_step(&machine->book, at, machine->reaches[p] ? LINK_REACHED : LINK_FAILED,
                          now_ms);
        if (machine->reaches[p] && !was_up) {
            take_map(machine, peer->map, peer->version);
            take_map(peer, machine->map, machine->version);
        }
    }
}

static void send_addresses(uint32_t n)
{
    struct machine *machine = &site.machines[n];
    struct bytes payload = {0};

    address_book_encode(&machine->book, machine->host, &payload);
    for (uint32_t p = 0; p < site.count; p++) {
        struct address_book *to = &site.machines[p].book;

        if (!machine->reaches[p] || below(4) == 0)
            continue;
        if (site.relays)
            cr_assert_eq(address_book_receive(to, n + 1, bytes_text(&payload)), ERR_OK);
        else
            tell(to, n + 1, n + 1, machine->host);
        if (site.has_liar && n == 0)
            tell(to, 1, 2 + below(site.count - 1), site.machines[below(site.count)].host);
    }
    bytes_fini(&payload);
}

static bool is_linked(uint32_t a, uint32_t b)
{
    return a == b || (site.machines[a].reaches[b] && site.machines[b].reaches[a]);
}

/* Any node with a quorum may lead. It may write only addresses that the machines have now. */
static void lead(uint32_t n)
{
    struct machine *leader = &site.machines[n];
    struct site_node before[NODES_MAX];
    uint32_t votes = 0;

    for (uint32_t p = 0; p < site.count; p++)
        votes += site.machines[p].is_on && is_linked(n, p);
    if (!leader->is_on || 2 * votes <= site.count)
        return;
    memcpy(before, map.nodes, sizeof before);
    site.version += address_book_update_map(&leader->book, leader->host, &map);
    for (uint32_t p = 0; p < site.count; p++) {
        if (strcmp(before[p].host, map.nodes[p].host) != 0)
            cr_assert_str_eq(map.nodes[p].host, site.machines[p].host);
        if (site.machines[p].is_on && is_linked(n, p))
            take_map(&site.machines[p], map.nodes, site.version);
    }
}

static void run_step(uint32_t leader)
{
    now_ms += ADDRESS_BOOK_DIAL_MS;
    for (uint32_t n = 0; n < site.count; n++) {
        if (site.machines[n].is_on)
            connect_peers(n);
    }
    for (uint32_t n = 0; n < site.count; n++) {
        if (site.machines[n].is_on)
            send_addresses(n);
    }
    lead(leader);
}

static void swap_hosts(struct machine *a, struct machine *b)
{
    char host[SITE_HOST_MAX];

    memcpy(host, a->host, sizeof host);
    memmove(a->host, b->host, sizeof host);
    memcpy(b->host, host, sizeof host);
}

static void inject_fault(void)
{
    uint32_t n = below(site.count), fault = below(12);

    if (fault < 2)
        make_host(site.machines[n].host);
    else if (fault == 2)
        swap_hosts(&site.machines[n], &site.machines[below(site.count)]);
    else if (fault == 3)
        site.machines[n].is_on = false;
    if (fault == 0 || fault == 4 || fault == 5)
        restart(n);
}

static bool is_settled(void)
{
    for (uint32_t n = 0; n < site.count; n++) {
        if (strcmp(map.nodes[n].host, site.machines[n].host) != 0 ||
            !address_book_is_settled(&site.machines[n].book))
            return false;
    }
    return true;
}

/* Returns whether the site comes to rest with all links up, and the right addresses in its map. */
static bool settles(void)
{
    uint64_t version;
    uint32_t steps = 0;

    do
        run_step(below(site.count));
    while (!is_settled() && ++steps < CALM_STEPS);
    version = site.version;
    for (uint32_t n = 0; n < site.count; n++)
        run_step(n);
    return is_settled() && site.version == version;
}

/* Each machine but the first is told the address of one before it. */
static void give_hints(bool is_chain)
{
    for (uint32_t n = 1; n < site.count; n++) {
        site.machines[n].hints.count = 1;
        memcpy(site.machines[n].hints.hosts[0], site.machines[is_chain ? n - 1 : below(n)].host,
               SITE_HOST_MAX);
    }
}

Test(address_book, after_any_faults_one_hint_for_each_machine_suffices)
{
    uint64_t first = seed_of_run("address_book");

    for (uint64_t seed = first; seed < first + SEEDS; seed++) {
        found_site(seed, true);
        site.has_liar = below(2) == 0;
        for (uint32_t i = 0; i < FAULT_STEPS; i++) {
            inject_fault();
            run_step(below(site.count));
        }
        site.has_liar = false;
        for (uint32_t n = 0; n < site.count; n++) {
            if (!site.machines[n].is_on)
                restart(n);
        }
        give_hints(false);
        cr_assert(settles(), "seed %llu", (unsigned long long)seed);
    }
}

Test(address_book, no_hint_is_needed_if_one_address_stays_or_all_are_shuffled)
{
    uint64_t first = seed_of_run("address_book");

    for (uint64_t seed = first; seed < first + SEEDS; seed++) {
        bool shuffles = seed % 2 == 0;

        found_site(seed, true);
        for (uint32_t n = 1; n < site.count; n++) {
            if (shuffles)
                swap_hosts(&site.machines[n], &site.machines[below(n)]);
            else
                make_host(site.machines[n].host);
        }
        cr_assert(settles(), "seed %llu", (unsigned long long)seed);
    }
}

/* No node of a long chain has a quorum among its neighbors. */
Test(address_book, a_chain_of_hints_needs_relayed_addresses)
{
    for (int relays = 0; relays <= 1; relays++) {
        for (uint64_t seed = 1; seed == 1 || site.count < NODES_MAX; seed++)
            found_site(seed, relays);
        for (uint32_t n = 0; n < site.count; n++)
            make_host(site.machines[n].host);
        give_hints(true);
        cr_assert_eq(settles(), relays);
    }
}
