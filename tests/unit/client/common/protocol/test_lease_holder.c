/* The holder's rules, and a simulation of holders and leaders. LEASE_SEED repeats one run of it. */
#include "client/common/protocol/lease_holder.h"

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdlib.h>

#include "client/common/protocol/lease_table.h"
#include "storage/base/rand.h"
#include "tests/support/seed.h"

#define MS(ms) ((uint64_t)(ms)*NS_PER_MS)

static const char *const names[] = {"tcp://a:502", "tcp://b:502"};

/* ---- One holder ---------------------------------------------------------------------------- */

static struct lease_holder one;

static void init_one(void)
{
    lease_holder_init(&one, 1, names, 1);
}

static enum lease_op next_op(uint64_t now_ms)
{
    struct lease_request request;

    lease_holder_request(&one, MS(now_ms), &request);
    return request.items[0].op;
}

static void grant(uint64_t now_ms, int64_t site_ms)
{
    struct lease_response response = {site_ms * NS_PER_MS, 1, {LEASE_GRANTED}};

    lease_holder_take(&one, &response, MS(now_ms));
}

static int64_t site_ms_at(uint64_t now_ms)
{
    int64_t ns;

    return lease_holder_time(&one, MS(now_ms), &ns) ? ns / NS_PER_MS : -1;
}

TestSuite(lease_holder, .init = init_one);

Test(lease_holder, a_lease_counts_from_the_request_and_a_late_renewal_not_at_all)
{
    cr_assert_eq(next_op(1000), LEASE_ACQUIRE);
    grant(2000, 0);
    cr_assert(lease_holder_holds(&one, 0, MS(3999)));
    cr_assert_not(lease_holder_holds(&one, 0, MS(4000)));
    cr_assert_eq(next_op(3999), LEASE_RENEW);
    grant(4000, 0);
    cr_assert_not(lease_holder_holds(&one, 0, MS(4000)));
}

Test(lease_holder, a_release_outweighs_a_grant_in_flight_and_leaves_a_pause)
{
    cr_assert_eq(next_op(1000), LEASE_ACQUIRE);
    lease_holder_release(&one, 0, MS(1001));
    grant(1002, 0);
    cr_assert_not(lease_holder_holds(&one, 0, MS(1002)));
    cr_assert_eq(next_op(6000), LEASE_RELEASE);
    cr_assert_eq(next_op(6001), LEASE_ACQUIRE);
}

static void refuse(uint64_t now_ms, enum lease_verdict verdict)
{
    struct lease_response response = {0, 1, {(uint8_t)verdict}};

    (void)next_op(now_ms);
    lease_holder_take(&one, &response, MS(now_ms));
}

/* Hold the lease, and lose the site until 60 s. */
static void keep_through_an_outage(void)
{
    (void)next_op(1000);
    grant(1000, 0);
    for (uint64_t now_ms = 2000; now_ms <= 60000; now_ms += 2000) {
        cr_assert(lease_holder_keeps(&one, 0, MS(now_ms)));
        lease_holder_fail(&one, MS(now_ms));
    }
    cr_assert_eq(next_op(60000), LEASE_ACQUIRE, "a kept lease is not renewed");
}

Test(lease_holder, the_last_holder_keeps_a_lease_until_a_new_leader_grants_any)
{
    keep_through_an_outage();
    for (uint64_t now_ms = 60000; now_ms < 65000; now_ms += 250) {
        refuse(now_ms, LEASE_NOT_HELD);
        cr_assert(lease_holder_keeps(&one, 0, MS(now_ms)));
    }
    cr_assert_not(lease_holder_keeps(&one, 0, MS(65000)));
}

Test(lease_holder, keeping_ends_when_another_holder_is_named)
{
    keep_through_an_outage();
    refuse(60000, LEASE_TAKEN);
    cr_assert_not(lease_holder_keeps(&one, 0, MS(60000)));
}

Test(lease_holder, slow_responses_interrupt_no_work_that_may_overlap)
{
    (void)next_op(1000);
    for (uint64_t now_ms = 3500; now_ms < 30000; now_ms += 2500) {
        cr_assert(now_ms == 3500 || lease_holder_keeps(&one, 0, MS(now_ms)));
        grant(now_ms, 0);
        (void)next_op(now_ms);
        cr_assert_not(lease_holder_holds(&one, 0, MS(now_ms + 500)));
    }
    (void)next_op(32000);
    cr_assert_not(lease_holder_keeps(&one, 0, MS(32500)), "only the request after a grant counts");
}

Test(lease_holder, grants_that_all_come_too_late_are_kept_from_the_second_on)
{
    (void)next_op(1000);
    for (uint64_t now_ms = 4200; now_ms < 30000; now_ms += 3200) {
        cr_assert_eq(lease_holder_keeps(&one, 0, MS(now_ms)), now_ms > 7400);
        grant(now_ms, 0);
        (void)next_op(now_ms);
        cr_assert_not(lease_holder_holds(&one, 0, MS(now_ms)));
    }
    lease_holder_release(&one, 0, MS(30000));
    grant(33000, 0);
    cr_assert_not(lease_holder_keeps(&one, 0, MS(33000)));
}

Test(lease_holder, a_frozen_holder_keeps_nothing_but_the_only_machine_does)
{
    (void)next_op(1000);
    grant(1000, 0);
    lease_holder_fail(&one, MS(4000));
    cr_assert_not(lease_holder_keeps(&one, 0, MS(4000)));
    one.claims[0].machine = slice_from_text("a");
    lease_holder_fail(&one, MS(5000));
    cr_assert(lease_holder_keeps(&one, 0, MS(5000)));
}

Test(lease_holder, a_standby_lets_the_keeper_go_first)
{
    refuse(5000, LEASE_TAKEN);
    lease_holder_fail(&one, MS(6000));
    cr_assert_not(lease_holder_keeps(&one, 0, MS(6000)));
    refuse(60000, LEASE_NOT_HELD);
    cr_assert_eq(next_op(63999), LEASE_RELEASE);
    cr_assert_eq(next_op(64000), LEASE_ACQUIRE);
}

Test(lease_holder, the_time_changes_only_as_far_as_a_response_proves_it_wrong)
{
    (void)next_op(1000);
    grant(1010, 0);
    cr_assert_eq(site_ms_at(1010), -1, "the site does not know it");
    (void)next_op(2000);
    grant(3001, 52000);
    cr_assert_eq(site_ms_at(3001), -1, "the first response was too slow");
    (void)next_op(4000);
    grant(4100, 54000);
    cr_assert_eq(site_ms_at(5000), 54900);
    (void)next_op(5000);
    grant(5002, 55001);
    cr_assert_eq(site_ms_at(6000), 55999);
    (void)next_op(6000);
    grant(9000, 56001);
    cr_assert_eq(site_ms_at(9000), 58999, "a slow response changes nothing");
    (void)next_op(10000);
    grant(10002, 20001);
    cr_assert_eq(site_ms_at(10002), 20003, "the site's clock was set back");
}

Test(lease_holder, two_slow_responses_tell_the_time_by_the_better_one)
{
    (void)next_op(1000);
    grant(2200, 51600);
    (void)next_op(3000);
    grant(5000, 53600);
    cr_assert_eq(site_ms_at(5000), 54400);
}

/* ---- The simulation ------------------------------------------------------------------------ */

enum { HOLDERS = 3, NODES = 3, NAMES = 2, PACKETS = 128, STEP_MS = 10, RUNS = 60 };
enum { FAULTS_MS = 600000, RECOVERY_MS = 20000, CALM_MS = 10000, DELAY_MAX_MS = 9000 };

/* The rates of two clocks differ by less than 10%. */
struct clock {
    uint64_t start_ns, ns_per_ms;
};

struct packet {
    enum { REQUEST, CONFIRMATION, RESPONSE } stage;
    uint64_t due_ms, term, holder, sequence;
    uint32_t machine, node;
    struct lease_item items[NAMES];
    uint8_t verdicts[NAMES];
};

static struct {
    struct rand rand;
    uint64_t now_ms, term, ids, takeovers;
    bool faulty;
    struct machine {
        struct clock clock;
        struct lease_holder holder;
        uint64_t request_ms, frozen_ms, cut_ms;
    } machines[HOLDERS];
    struct sim_node {
        struct clock clock;
        struct lease_table table;
        uint64_t term; /* In which it believes that it leads; 0: it does not. */
    } nodes[NODES];
    struct packet packets[PACKETS];
    uint32_t packet_count;
} sim;

static uint64_t below(uint64_t bound)
{
    return rand_below(&sim.rand, bound);
}

/* True about once in `ms`, while there are faults. */
static bool once_in(uint64_t ms)
{
    return sim.faulty && below(ms / STEP_MS) == 0;
}

static struct clock new_clock(void)
{
    return (struct clock){MS(below(1000000)), below(2) == 0 ? 955000 : 1045000};
}

static uint64_t read_clock(struct clock clock)
{
    return clock.start_ns + sim.now_ms * clock.ns_per_ms;
}

static void send_packet(struct packet packet)
{
    bool lost = sim.now_ms < sim.machines[packet.machine].cut_ms || (sim.faulty && below(20) == 0);

    packet.due_ms = sim.now_ms + (sim.faulty && below(6) == 0 ? below(DELAY_MAX_MS) : below(20));
    if (!lost && sim.packet_count < PACKETS)
        sim.packets[sim.packet_count++] = packet;
}

static void decide(struct packet *packet)
{
    static struct lease_request request;
    struct sim_node *node = &sim.nodes[packet->node];
    struct lease_response response;

    request.holder = packet->holder;
    request.sequence = packet->sequence;
    request.count = NAMES;
    for (int i = 0; i < NAMES; i++)
        request.items[i] = packet->items[i];
    (void)lease_table_decide(&node->table, &request, read_clock(node->clock), &response);
    memcpy(packet->verdicts, response.verdicts, NAMES);
    packet->term = node->term;
}

static void deliver(struct packet packet)
{
    struct machine *machine = &sim.machines[packet.machine];

    if (packet.stage == REQUEST && sim.nodes[packet.node].term != 0) {
        decide(&packet);
        packet.stage = CONFIRMATION;
        send_packet(packet);
    } else if (packet.stage == CONFIRMATION && packet.term == sim.term) {
        packet.stage = RESPONSE;
        send_packet(packet);
    } else if (packet.stage == RESPONSE && packet.holder == machine->holder.id &&
               packet.sequence == machine->holder.sequence) {
        struct lease_response response = {.count = NAMES};

        memcpy(response.verdicts, packet.verdicts, NAMES);
        lease_holder_take(&machine->holder, &response, read_clock(machine->clock));
    }
}

static void run_network(void)
{
    for (uint32_t i = sim.packet_count; i-- > 0;) {
        struct packet packet = sim.packets[i];

        if (packet.due_ms > sim.now_ms)
            continue;
        sim.packets[i] = sim.packets[--sim.packet_count];
        deliver(packet);
    }
}

/* The old leader notices only later that it was deposed. */
static void elect(void)
{
    struct sim_node *node = &sim.nodes[below(NODES)];

    node->term = ++sim.term;
    lease_table_start(&node->table, read_clock(node->clock));
}

static void run_machine(uint32_t at)
{
    static struct lease_request request;
    struct machine *machine = &sim.machines[at];
    uint64_t now_ns = read_clock(machine->clock);
    struct packet packet = {.machine = at};

    if (machine->holder.id == 0 || once_in(120000))
        lease_holder_init(&machine->holder, ++sim.ids, names, NAMES);
    /* The first machine requests no scopes. */
    for (int i = 0; i < NAMES; i++)
        machine->holder.claims[i].database = slice_from_text(at > 0 ? "plant" : "");
    if (once_in(30000))
        machine->frozen_ms = sim.now_ms + below(6000);
    if (once_in(30000))
        machine->cut_ms = sim.now_ms + below(6000);
    if (once_in(15000))
        lease_holder_release(&machine->holder, (uint32_t)below(NAMES), now_ns);
    if (sim.now_ms < machine->frozen_ms || sim.now_ms < machine->request_ms)
        return;
    machine->request_ms = sim.now_ms + 100 + below(sim.faulty && below(3) == 0 ? 3000 : 400);
    lease_holder_request(&machine->holder, now_ns, &request);
    packet.holder = request.holder;
    packet.sequence = request.sequence;
    for (int i = 0; i < NAMES; i++)
        packet.items[i] = request.items[i];
    for (packet.node = 0; packet.node < NODES; packet.node++)
        if (sim.nodes[packet.node].term != 0)
            send_packet(packet);
}

/* The ID of the one holder of a lease; 0: there is none. */
static uint64_t holder_of(uint32_t name, uint64_t seed)
{
    uint64_t id = 0;

    for (struct machine *machine = sim.machines; machine < sim.machines + HOLDERS; machine++) {
        if (!lease_holder_holds(&machine->holder, name, read_clock(machine->clock)))
            continue;
        if (id != 0)
            cr_assert_fail("LEASE_SEED=%" PRIu64 ": two holders at %" PRIu64 " ms", seed,
                           sim.now_ms);
        id = machine->holder.id;
    }
    return id;
}

static void simulate(uint64_t seed)
{
    uint64_t last[NAMES] = {0}, election_ms;

    memset(&sim, 0, sizeof sim);
    rand_init(&sim.rand, seed);
    election_ms = 2000 + below(20000);
    for (int i = 0; i < HOLDERS; i++)
        sim.machines[i].clock = new_clock();
    for (int i = 0; i < NODES; i++)
        sim.nodes[i].clock = new_clock();
    for (; sim.now_ms < FAULTS_MS + RECOVERY_MS + CALM_MS; sim.now_ms += STEP_MS) {
        bool calm = sim.now_ms >= FAULTS_MS + RECOVERY_MS;

        sim.faulty = sim.now_ms < FAULTS_MS;
        if (sim.term == 0 || once_in(election_ms) || (calm && sim.now_ms % 2000 == 0))
            elect();
        for (int i = 0; i < NODES; i++)
            if (sim.nodes[i].term != sim.term && once_in(5000))
                sim.nodes[i].term = 0;
        for (uint32_t i = 0; i < HOLDERS; i++)
            run_machine(i);
        run_network();
        for (uint32_t name = 0; name < NAMES; name++) {
            uint64_t id = holder_of(name, seed);

            if (calm && (id == 0 || id != last[name]))
                cr_assert_fail("LEASE_SEED=%" PRIu64 ": a lease was interrupted", seed);
            sim.takeovers += id != 0 && id != last[name];
            last[name] = id != 0 ? id : last[name];
        }
    }
    cr_assert_geq(sim.takeovers, 10, "LEASE_SEED=%" PRIu64 " tests too little", seed);
}

Test(lease_holder, holders_never_overlap_and_elections_alone_interrupt_none)
{
    const char *seed = getenv("LEASE_SEED");

    if (seed != NULL)
        simulate(strtoull(seed, NULL, 10));
    for (uint64_t run = 0; seed == NULL && run < (uint64_t)seed_rounds(RUNS); run++)
        simulate(run);
}
