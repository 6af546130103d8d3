/*
 * A connection keeps the order of its requests, and of its responses. It may stall or break, and a
 * stalled request still arrives after the program has closed the connection. The node's part
 * follows node/api/ports/native_server.c and node/cluster/shard/shard.c, and calls the same rules.
 */
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/block/tombstone.h"
#include "tests/sim/sim_writers_internal.h"
#include "tests/support/admit.h"

enum { DELAY_MS_MAX = 10, STALL_MS_MAX = 3000, NOTICE_MS_MAX = 2000, RETRY_MS = 20 };

/* Tells the tokens of this file's reads from those of sim_check.c. */
#define OWN_TOKEN (UINT64_C(1) << 62)

/* ---- Connections --------------------------------------------------------------------------- */

static uint32_t draw_delay_ms(struct sim *sim)
{
    uint32_t delay_ms = 1 + sim_rand(sim, DELAY_MS_MAX);

    if (!sim->calm && sim_chance(sim, sim->writers->p_stall, 1000))
        delay_ms += sim_rand(sim, STALL_MS_MAX);
    return delay_ms;
}

/* Put a request or its response on the connection. `last_ms` is the last arrival in that
 * direction. */
static void transmit(struct sim *sim, struct sim_request *request, uint64_t *last_ms)
{
    struct session *session = request->session;
    uint32_t delay_ms = draw_delay_ms(sim);

    if (!sim->calm && sim_chance(sim, sim->writers->p_lose, 1000))
        session->is_broken = true;
    if (session->close_at_ms == 0 &&
        (session->is_broken || (delay_ms > DELAY_MS_MAX && sim_chance(sim, 1, 2))))
        session->close_at_ms = sim->now_ms + 1 + sim_rand(sim, NOTICE_MS_MAX);
    if (session->is_broken) {
        request->stage = SIM_REQUEST_ENDED;
        return;
    }
    if (*last_ms < sim->now_ms + delay_ms)
        *last_ms = sim->now_ms + delay_ms;
    request->at_ms = *last_ms;
}

static struct sim_request *add_request(struct sim_writers *writers)
{
    struct sim_request *request = calloc(1, sizeof *request);

    CHECK(request != NULL);
    CHECK(ARRAY_GROW(writers->requests, writers->request_capacity, writers->request_count, 64));
    writers->requests[writers->request_count++] = request;
    return request;
}

void sim_writers_port_send(struct session *session, bool is_relayed, uint64_t number,
                           struct buf *entry)
{
    struct sim *sim = session->writer->sim;
    struct sim_request *request = add_request(sim->writers);

    *request = (struct sim_request){.write.entry = entry,
                                    .stage = SIM_REQUEST_SENT,
                                    .session = session,
                                    .connection = session->connection,
                                    .connection_start = session->node_start,
                                    .node = session->node,
                                    .node_start = session->node_start,
                                    .number = number,
                                    .is_relayed = is_relayed};
    CHECK(entry_check(entry->bytes, entry->size, &request->header) == ERR_OK);
    request->write.shard = request->header.shard;
    transmit(sim, request, &session->request_ms);
}

static void respond(struct sim *sim, struct sim_request *request)
{
    struct session *session = request->session;

    request->stage = SIM_REQUEST_ENDED;
    if (session == NULL || session->connection != request->connection ||
        sim->writers->starts[session->node] != request->connection_start)
        return;
    request->stage = SIM_REQUEST_RESPONDED;
    request->losses = sim->writers->losses;
    transmit(sim, request, &session->response_ms);
}

static void fail(struct sim *sim, struct sim_request *request, enum err code, uint64_t leader)
{
    answer_set(&request->write.route.answer, code, leader,
               code == ERR_INVALID || code == ERR_NOT_FOUND ? 0 : RETRY_MS);
    respond(sim, request);
}

/* ---- The leader's clock -------------------------------------------------------------------- */

static struct sim_leader_clock *clock_of(const struct sim_replica *replica)
{
    return &replica->node->sim->writers->clocks[replica->node->server - 1][replica->number];
}

static struct leader_time read_clock(const struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_leader_clock *clock = clock_of(replica);

    if (clock->id == 0) {
        clock->id = WRITE_DEADLINE_UNKNOWN_CLOCK + ++sim->serial;
        clock->offset_ms = rand_next(&sim->rand) >> 32;
    }
    return (struct leader_time){clock->id, clock->offset_ms + sim->now_ms};
}

/* The clock of a paused virtual machine stands still. A leader can notice that only by losing its
 * term, so here it stands still only while another node leads. */
static void hold_clocks(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->node_count; i++) {
        struct sim_node *node = &sim->nodes[i];

        for (uint32_t k = 0; node->up && !sim_node_runs(node) && k < sim->group_count; k++) {
            const struct sim_replica *leader = sim_leader(sim, k);

            if (leader != NULL && leader->node != node)
                clock_of(&node->replicas[k])->offset_ms--;
        }
    }
}

/* ---- A write on its leader ----------------------------------------------------------------- */

static struct block_view view_of(const struct write_request *write)
{
    return block_view_again(write->entry->bytes + sizeof(struct entry_header),
                            write->entry->size - sizeof(struct entry_header));
}

static void acknowledge(struct sim_replica *replica, struct sim_request *request)
{
    struct write_request *write = &request->write;
    struct block_view view = view_of(write);

    write->id_count = view.header.fresh;
    write->ids = calloc(write->id_count + 1, sizeof *write->ids);
    CHECK(write->ids != NULL);
    store_fresh_ids(replica->store.real, &view, write->ids);
    write->time = read_clock(replica);
    replica->node->sim->counters->duplicates += write->duplicate;
    respond(replica->node->sim, request);
}

static void reject_forgotten(struct sim_replica *replica, struct sim_request *request)
{
    struct write_request *write = &request->write;
    struct block_view view = view_of(write);

    write->ids = calloc(view.header.known, sizeof *write->ids);
    CHECK(write->ids != NULL);
    write->id_count = store_forgotten_ids(replica->store.real, &view, write->ids);
    write->route.answer.reason = REASON_FORGOTTEN;
    fail(replica->node->sim, request, ERR_NOT_FOUND, 0);
}

/* A deposed leader lacks recent entries too, so only a quorum can tell that a block is absent. */
static void reject_gap(struct sim_replica *replica, struct sim_request *request)
{
    struct sim *sim = replica->node->sim;

    sim->counters->gaps++;
    answer_set(&request->write.route.answer, ERR_SEQUENCE, 0, RETRY_MS);
    request->token = OWN_TOKEN | ++sim->serial;
    if ((request->header.flags & ENTRY_IN_DOUBT) == 0 ||
        !store_never_applied(replica->store.real, request->write.entry) ||
        group_read(replica->group, request->token) != ERR_OK)
        respond(sim, request);
}

/* The entry that the request waits for is applied. */
static void finish(struct sim_replica *replica, struct sim_request *request,
                   enum store_outcome outcome)
{
    struct sim *sim = replica->node->sim;
    struct write_request *write = &request->write;

    if (request->deletion != 0) {
        sim_writers_ledger_acknowledge(sim, request->deletion, sim->writers->losses);
        request->stage = SIM_REQUEST_ENDED;
    } else if (write->duplicate ? store_has_applied(replica->store.real, write->entry)
                                : outcome != STORE_GAP) {
        write->duplicate |= outcome == STORE_DUPLICATE;
        acknowledge(replica, request);
    } else {
        fail(sim, request, err_set(ERR_SEQUENCE, "an earlier batch is missing"), 0);
    }
}

static void admit(struct sim_replica *replica, struct sim_request *request)
{
    struct sim *sim = replica->node->sim;
    struct write_request *write = &request->write;
    struct group_state state;
    enum err err;

    entry_end_transit(write->entry);
    err = store_admit(replica->store.real, write->entry, sim->group_count, &write->duplicate);
    request->stage = SIM_REQUEST_WAITING;
    if (err == ERR_NOT_FOUND) {
        reject_forgotten(replica, request);
    } else if (err == ERR_SEQUENCE) {
        reject_gap(replica, request);
    } else if (err != ERR_OK) {
        fail(sim, request, err, 0);
    } else if (write->duplicate) {
        group_state(replica->group, &state);
        write->wait_index = state.last;
        if (write->wait_index <= replica->store.index)
            finish(replica, request, STORE_NOTHING);
    } else if (group_propose(replica->group, &write->entry, 1, &write->wait_index) != ERR_OK) {
        store_retract(replica->store.real);
        fail(sim, request, ERR_BUSY, 0);
    }
}

static void serve(struct sim_replica *replica, struct sim_request *request)
{
    struct sim *sim = replica->node->sim;
    struct answer *response = &request->write.route.answer;
    struct leader_time now = read_clock(replica);

    if (sim->options.writers_off == SIM_WRITERS_DEADLINE ||
        write_deadline_allows(&request->header, now)) {
        admit(replica, request);
        return;
    }
    sim->counters->too_late += request->header.clock == now.clock;
    response->reason = REASON_DEADLINE;
    response->about = now.clock;
    response->leader_ms = now.ms;
    fail(sim, request, err_set(ERR_BUSY, "the write did not reach the leader in time"), 0);
}

static void arrive(struct sim *sim, struct sim_request *request)
{
    struct sim_replica *replica = &sim->nodes[request->node].replicas[request->write.shard];
    uint64_t leader = group_leader(replica->group);

    if (group_is_ready(replica->group)) {
        serve(replica, request);
    } else if (leader == 0 || leader == replica->node->server) {
        fail(sim, request, err_set(ERR_UNAVAILABLE, "there is no leader"), 0);
    } else if (request->stage == SIM_REQUEST_SENT && request->is_relayed) {
        request->stage = SIM_REQUEST_FORWARDED;
        request->node = (uint32_t)leader - 1;
        request->node_start = sim->writers->starts[request->node];
        request->at_ms = sim->now_ms + draw_delay_ms(sim);
        sim->counters->relayed++;
    } else {
        fail(sim, request, err_set(ERR_NOT_LEADER, "another node leads"), leader);
    }
}

/* ---- Deletes ------------------------------------------------------------------------------- */

struct buf *sim_writers_seal_entry(const struct sim_replica *replica, struct slice tombstone)
{
    struct seal_database database = {.name = slice_from_text(SIM_DATABASE),
                                     .window_ns = SEAL_WINDOW_DEFAULT_NS,
                                     .cutoff_ns = INT64_MIN};
    struct buf *entry =
        seal_order_entry(replica->number, replica->store.index,
                         &(struct seal_content){
                             .databases = &database, .database_count = 1, .tombstone = tombstone});

    CHECK(entry != NULL);
    return entry;
}

static struct buf *delete_entry(const struct sim_replica *leader, const struct sim_write *write)
{
    struct tombstone tombstone = {
        .first_ns = write->time_ns, .last_ns = write->time_ns, .condition_count = 1};
    struct bytes bytes = {0};
    char key[SIM_KEY_MAX], value[16];
    struct buf *entry;

    (void)snprintf(value, sizeof value, "%u", write->series);
    tombstone.table_key =
        (struct slice){key, key_write_table(slice_from_text(SIM_DATABASE),
                                            slice_from_text(SIM_TABLE), key, sizeof key)};
    tombstone.conditions[0].tag = slice_from_text("host");
    tombstone.conditions[0].value = slice_from_text(value);
    tombstone_put(&tombstone, &bytes);
    CHECK(!bytes.failed);
    entry = sim_writers_seal_entry(leader, bytes_slice(&bytes));
    bytes_fini(&bytes);
    return entry;
}

void sim_writers_port_delete(struct sim *sim, uint32_t place)
{
    const struct sim_write *write = &sim->writers->ledger[place];
    struct sim_replica *leader = sim_leader(sim, write->shard);
    struct sim_request *request;

    if (leader == NULL || !sim_node_runs(leader->node) || !group_is_ready(leader->group))
        return;
    request = add_request(sim->writers);
    *request =
        (struct sim_request){.write = {.shard = write->shard, .entry = delete_entry(leader, write)},
                             .stage = SIM_REQUEST_WAITING,
                             .node = (uint32_t)leader->node->server - 1,
                             .deletion = place};
    if (group_propose(leader->group, &request->write.entry, 1, &request->write.wait_index) !=
        ERR_OK)
        request->stage = SIM_REQUEST_ENDED;
}

/* ---- What happens to a replica ------------------------------------------------------------- */

static bool waits_at(const struct sim_request *request, const struct sim_replica *replica)
{
    return request->stage == SIM_REQUEST_WAITING && request->node + 1 == replica->node->server &&
           request->write.shard == replica->number;
}

void sim_writers_applied(struct sim_replica *replica, uint64_t index, enum store_outcome outcome)
{
    struct sim_writers *writers = replica->node->sim->writers;

    for (uint32_t i = 0; writers != NULL && i < writers->request_count; i++) {
        struct sim_request *request = writers->requests[i];

        if (waits_at(request, replica) && request->write.wait_index == index)
            finish(replica, request, outcome);
    }
}

bool sim_writers_read_done(struct sim_replica *replica, uint64_t token, bool is_confirmed)
{
    struct sim *sim = replica->node->sim;

    if (sim->writers == NULL || (token & OWN_TOKEN) == 0)
        return false;
    for (uint32_t i = 0; i < sim->writers->request_count; i++) {
        struct sim_request *request = sim->writers->requests[i];

        if (!waits_at(request, replica) || request->token != token)
            continue;
        request->write.route.answer.reason = is_confirmed ? REASON_ABSENT : REASON_NONE;
        sim->counters->absent += is_confirmed;
        respond(sim, request);
    }
    return true;
}

void sim_writers_step_down(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;

    if (sim->writers == NULL)
        return;
    clock_of(replica)->id = 0;
    for (uint32_t i = 0; i < sim->writers->request_count; i++) {
        if (waits_at(sim->writers->requests[i], replica))
            fail(sim, sim->writers->requests[i], err_set(ERR_UNAVAILABLE, "the leader changed"), 0);
    }
}

/* Its own connections end first, so only relays respond to the requests that it had. */
void sim_writers_stopped(struct sim_node *node)
{
    if (node->sim->writers == NULL)
        return;
    node->sim->writers->starts[node->server - 1]++;
    for (uint32_t k = 0; k < node->sim->group_count; k++)
        sim_writers_step_down(&node->replicas[k]);
}

/* ---- A turn -------------------------------------------------------------------------------- */

static void deliver(struct sim *sim, struct sim_request *request)
{
    const struct sim_node *node = &sim->nodes[request->node];

    if (request->stage == SIM_REQUEST_RESPONDED) {
        request->stage = SIM_REQUEST_ENDED;
        if (request->session->connection == request->connection)
            sim_writers_client_receive(request);
    } else if (!node->up || sim->writers->starts[request->node] != request->node_start) {
        fail(sim, request, err_set(ERR_UNAVAILABLE, "the relay has lost its connection"), 0);
    } else if (sim_node_runs(node)) {
        arrive(sim, request);
    }
}

static void free_request(struct sim_request *request)
{
    buf_unref(request->write.entry);
    free(request->write.ids);
    free(request);
}

void sim_writers_port_turn(struct sim *sim)
{
    struct sim_writers *writers = sim->writers;
    uint32_t kept = 0;

    hold_clocks(sim);
    for (uint32_t i = 0; i < writers->request_count; i++) {
        struct sim_request *request = writers->requests[i];

        if (request->at_ms <= sim->now_ms && request->stage != SIM_REQUEST_WAITING &&
            request->stage != SIM_REQUEST_ENDED)
            deliver(sim, request);
    }
    for (uint32_t i = 0; i < writers->request_count; i++) {
        if (writers->requests[i]->stage == SIM_REQUEST_ENDED)
            free_request(writers->requests[i]);
        else
            writers->requests[kept++] = writers->requests[i];
    }
    writers->request_count = kept;
}

void sim_writers_port_fini(struct sim_writers *writers)
{
    for (uint32_t i = 0; i < writers->request_count; i++)
        free_request(writers->requests[i]);
    free(writers->requests);
}
