/*
 * rejoin_rig.h - a node whose meta group begins again, on a disk in memory, and the other nodes
 * that it asks, played on the caller's thread. For one program each: it defines what rejoin calls.
 *
 *     rejoin's thread --question--> wait_said(), wait_started() on the caller's --> others[]
 */
#ifndef TESTS_SUPPORT_REJOIN_RIG_H
#define TESTS_SUPPORT_REJOIN_RIG_H

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/protocol/fetch.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/repair/rejoin_thread.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/cluster/replica/replica.h"
#include "node/cluster/routing/router.h"
#include "node/cluster/shard/shard.h"
#include "replication/raft/configuration.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "tests/support/mem_disk.h"

enum { NODES = 3, OWN = 2, PATIENCE_MS = 20000 };

/* ---- The other nodes ----------------------------------------------------------------------- */

static struct other {
    bool away;
    struct fetch_state state;
    struct fetch_known known;
    bool prepares;  /* As a leader, it does not admit a node yet. */
    uint64_t wants; /* Of the last request for a state. */
    unsigned asked;
} others[NODES + 1]; /* By server. */

static struct node node;
static struct worker worker = {.node = &node};
static struct replica_ops ops;
static struct replica replica = {.worker = &worker, .ops = &ops};
static struct replica *replicas[2] = {&replica, &replica};
static _Atomic uint64_t leaders[2];
static struct mem_disk *memory;
static struct rejoin *rejoin;
static struct rejoin_thread *rejoin_thread;
static struct group_state own;
static struct bytes snapshot;
static struct buf *configuration; /* In it. */
static _Atomic uint64_t installed_index;
static _Atomic int install_err; /* enum err */

static _Atomic uint64_t clock_ahead_ms;

uint64_t worker_now_ms(void)
{
    return clk_now_ns() / 1000000 + clock_ahead_ms;
}

void wakeup_send(struct wakeup *wakeup)
{
    (void)wakeup;
}

static bool shard_exists;

bool shard_has_dir(const struct node *of, uint32_t id)
{
    (void)of;
    (void)id;
    return shard_exists;
}

static _Atomic uint64_t own_sealed; /* The last entry of the state on the disk. */

enum err meta_install(const struct node *of, struct slice state, uint64_t index)
{
    (void)of;
    CHECK(state.size == 5);
    if (install_err != ERR_OK)
        return err_set((enum err)install_err, "told to");
    installed_index = own_sealed = index;
    return ERR_OK;
}

static enum err load(void *machine, uint64_t low, uint64_t high)
{
    (void)machine;
    return own_sealed >= low && own_sealed <= high ? ERR_OK : err_set(ERR_CORRUPT, "no fit");
}

void router_free_piece(struct piece_request *request)
{
    buf_unref(request->bytes);
    free(request);
}

static enum err answer(struct piece_request *request, const void *bytes, size_t size)
{
    request->bytes = buf_new((uint32_t)size);
    CHECK(request->bytes != NULL);
    memcpy(request->bytes->bytes, bytes, size);
    request->bytes->size = (uint32_t)size;
    return ERR_OK;
}

static enum err play(struct piece_request *request)
{
    const struct fetch_piece *piece = &request->piece;
    struct other *other = &others[request->server];
    struct bytes bytes = {0};

    if (piece->shard != FETCH_META)
        return err_set(ERR_BUSY, "the shard is not played");
    other->asked++;
    if (other->away)
        return err_set(ERR_UNAVAILABLE, "node %u is not connected", (unsigned)request->server);
    if (piece->kind == FETCH_KIND_KNOWN) {
        fetch_put_known(&other->known, &bytes);
        (void)answer(request, bytes.data, bytes.size);
        bytes_fini(&bytes);
        return ERR_OK;
    }
    if (piece->kind == FETCH_KIND_SNAPSHOT)
        return answer(request, snapshot.data + piece->offset, piece->length);
    CHECK(piece->kind == FETCH_KIND_STATE);
    other->wants = piece->number;
    if (other->prepares && piece->number == FETCH_WANTS_ADMISSION)
        return err_set(ERR_BUSY, "the leader prepares");
    if (other->state.leads) {
        other->state.snapshot_size = snapshot.size;
        other->state.snapshot_hash = key_hash(snapshot.data, snapshot.size);
    }
    fetch_put_state(&other->state, &bytes);
    (void)answer(request, bytes.data, bytes.size);
    bytes_fini(&bytes);
    return ERR_OK;
}

void router_piece(struct worker *of, struct piece_request *request)
{
    enum err err = play(request);

    (void)of;
    request->route.answer.code = err;
    (void)snprintf(request->route.answer.text, sizeof request->route.answer.text, "%s",
                   err == ERR_OK ? "" : err_detail());
    request->route.done(&request->route);
}

/* ---- The node ------------------------------------------------------------------------------ */

static inline void rejoin_rig_init(void)
{
    static const uint64_t voters[NODES] = {1, 2, 3};
    struct fetch_snapshot of = {
        .index = 70, .term = 4, .configuration_index = 1, .state = {"state", 5}};

    memory = mem_disk_new();
    node.disk = mem_disk_table(memory);
    CHECK(node.disk->make_dir(node.disk->ctx, "data") == ERR_OK);
    (void)snprintf(node.options.node.data_dir, sizeof node.options.node.data_dir, "data");
    node.server = OWN;
    node.groups = 1;
    node.worker_count = 1;
    node.workers = &worker;
    worker.replicas = replicas;
    ops.load = load;
    node.leaders = leaders;
    node.members.count = NODES;
    node.members.self = OWN - 1;
    node.options.cluster.node_count = NODES;
    for (unsigned i = 0; i < NODES; i++)
        node.members.list[i].id = node.options.cluster.nodes[i].id = i + 1;
    (void)uv_mutex_init(&node.board_lock);
    node.board = calloc(1, sizeof *node.board);
    CHECK(configuration_encode(voters, NODES, &configuration) == ERR_OK);
    of.configuration = (struct slice){(const char *)configuration->bytes, configuration->size};
    fetch_put_snapshot(&of, &snapshot);
    others[1].state = (struct fetch_state){.term = 5, .first = 60, .last = 90, .leads = true};
    others[3].state = (struct fetch_state){.term = 5, .first = 60, .last = 88};
    others[1].known.start = 11;
    others[3].known.start = 33;
}

static bool runs[2];                 /* By group. */
static struct group_install started; /* What the meta group last started with; zeroed: its own. */
static unsigned starts, drops;       /* Orders that were carried out. */
static enum err start_err;

static inline void close_replica(uint32_t group, struct group_state state)
{
    runs[group] = false;
    state.number = group;
    rejoin_stopped(rejoin, &state);
}

/* One turn of the worker. */
static inline void turn(void)
{
    uint32_t group;
    enum rejoin_command order = rejoin_command(rejoin, &group);

    parts_bell(&worker.parts);
    if (order == REJOIN_START) {
        CHECK(!runs[group]);
        started = (struct group_install){0};
        (void)rejoin_install(rejoin, group, &started);
        runs[group] = start_err == ERR_OK;
        starts += runs[group];
        rejoin_end_command(rejoin, runs[group] ? ERR_OK : err_set(start_err, "cannot start"));
    } else if (order == REJOIN_DROP) {
        CHECK(!runs[group]);
        drops++;
        close_replica(group, (struct group_state){0});
        rejoin_end_command(rejoin, ERR_OK);
    }
    for (group = 0; group < node.groups; group++)
        if (runs[group] && rejoin_is_staging(rejoin, group))
            close_replica(group, own);
    (void)usleep(100);
}

/* Take turns until a condition holds. */
#define TURN_UNTIL(condition)                                                                      \
    for (uint64_t until_ns = clk_now_ns() + PATIENCE_MS * UINT64_C(1000000); !(condition); turn()) \
    CHECK(clk_now_ns() < until_ns)

/* After rejoin_open(). */
static inline void start_thread(void)
{
    node.rejoin = rejoin;
    starts = 0;
    runs[0] = runs[1] = true;
    CHECK(rejoin_thread_start(&node, &rejoin_thread) == ERR_OK);
}

static inline void stop(void)
{
    rejoin_thread_stop(rejoin_thread);
    rejoin_thread_free(rejoin_thread);
    rejoin_free(rejoin);
    rejoin = NULL;
}

static inline void rejoin_rig_fini(void)
{
    stop();
    bytes_fini(&snapshot);
    buf_unref(configuration);
    free(node.board);
    uv_mutex_destroy(&node.board_lock);
    mem_disk_free(memory);
}

static inline void start(bool fresh)
{
    CHECK(rejoin_open(&node, fresh, &rejoin) == ERR_OK);
    start_thread();
}

static char said[ERR_DETAIL_MAX];
static enum rejoin_state listed;

static inline void note(void *arg, const struct rejoin_progress *progress)
{
    (void)arg;
    listed = progress->state;
    (void)snprintf(said, sizeof said, "%s", progress->what);
}

/* Whether the last group on the list shows this text. */
static inline bool has_said(const char *what)
{
    rejoin_each(rejoin, note, NULL);
    return strstr(said, what) != NULL;
}

static inline void wait_said(const char *what)
{
    TURN_UNTIL(has_said(what));
}

/* Until a replica starts once more. */
static inline void wait_started(void)
{
    unsigned before = starts;

    TURN_UNTIL(starts > before);
}

#endif
