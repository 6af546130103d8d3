/*
 * When a shard's leader orders a seal: its head is full, memory or the log needs it, there are rows
 * to drop, many series lack an index, or it is the shard's turn. shard_manifest.c runs the seal on
 * every replica.
 *
 *     heads, if each waits until it is full        if they take turns
 *        /|  /|  all at once: the pool has            /| / | / |   as much in all, evenly spread:
 *       / | / |  four seals to run, then none        / |/  |/  |   the pool has one at a time
 *
 * Shards with the same load fill at the same rate. Their seals would begin together on all nodes,
 * and take the processor from the threads that writers wait for. If `count` shards take turns,
 * their heads hold seal_bytes * (count + 1) / 2 together just when the fullest one is full. So
 * whenever they hold that much, the fullest one is sealed, full or not, and they fall out of step.
 */
#include "node/cluster/shard/shard_internal.h"
#include "node/cluster/shard/shard_memory.h"
#include "storage/base/check.h"

enum {
    /* The pause between two seals of a shard that only free files of the log. */
    PRESS_AGAIN_MS = 10000,
    SHARDS_MAX = NODE_GROUPS_MAX - 1,
    /* A query reads so many bytes of new keys in about a millisecond. */
    UNINDEXED_BYTES = 1 << 20,
    QUIET_MS = 1000,
    QUIET_BYTES = 256 * 1024, /* The most by which the head of a quiet shard grows in that time. */
};

/* Propose a seal if `wanted` is set, or if there is something to drop or merge. */
static void propose_seal(struct shard *shard, bool wanted)
{
    bool drops;
    struct buf *entry = shard_seal_order(shard, (struct slice){NULL, 0}, &drops);
    uint64_t index;
    enum err err;

    if (entry == NULL)
        return; /* There is no memory. The next tick tries again. */
    /* While seals fail here, further orders would only use up the reserve of the log. */
    if ((wanted && !atomic_load(shard_seals_fail(shard))) || drops) {
        err = replica_propose(shard->replica, entry, &index);
        shard->seal_index = err == ERR_OK ? index : 0;
    }
    buf_unref(entry);
}

void shard_seal_now(struct shard *shard)
{
    if (shard->worker->phase == WORKER_RUNNING)
        propose_seal(shard, true);
}

/* A shard that writes little keeps old files of the shared log from being released. So it seals the
 * little that it has when its oldest rows are overdue. */
static bool holds_the_log(struct shard *shard, const struct store_stats *stats, uint64_t now_ms)
{
    const struct node *node = shard->worker->node;
    uint64_t oldest = group_position(shard->replica->group, stats->sealed_index + 1);

    if (stats->applied_index == stats->sealed_index || stats->sealing || oldest == 0 ||
        now_ms - shard->pressed_ms < PRESS_AGAIN_MS || !log_is_overdue(node->log, oldest))
        return false;
    shard->pressed_ms = now_ms;
    return true;
}

/* Only a seal indexes new series. Until then, each query reads all their keys, and so does each
 * page of a long result, which takes quadratic time. A busy shard is sealed soon in any case, but a
 * quiet one would stay like that for hours. The seal waits for a pause in new series, so that a
 * burst of them causes only one. */
static bool needs_index(struct shard *shard, uint64_t now_ms)
{
    struct store_memory before = shard->period_memory, now;

    if (now_ms - shard->period_ms < QUIET_MS)
        return false;
    now = store_memory(shard->store);
    shard->period_ms = now_ms;
    shard->period_memory = now;
    return !now.frozen && now.series_bytes >= UNINDEXED_BYTES &&
           now.series_bytes == before.series_bytes && now.bytes <= before.bytes + QUIET_BYTES;
}

uint32_t shard_seal_turn(const struct seal_turn *shards, uint32_t count, uint64_t seal_bytes)
{
    uint32_t fullest = count;
    uint64_t sum = 0;

    for (uint32_t i = 0; i < count; i++) {
        if (shards[i].sealing)
            continue;
        sum += shards[i].head_bytes;
        /* If several are equally full, take the first, so that leaders on different nodes choose
         * the same. */
        if (fullest == count || shards[i].head_bytes > shards[fullest].head_bytes)
            fullest = i;
    }
    if (fullest == count || shards[fullest].head_bytes < seal_bytes / 2 ||
        sum < seal_bytes * (count + 1) / 2)
        return count;
    return fullest;
}

/* The sizes are from the board, so each is as old as the last tick of its shard. */
void shard_seal_schedule(struct worker *worker)
{
    struct node *node = worker->node;
    uint32_t count = 0, next, ids[SHARDS_MAX];
    struct seal_turn turns[SHARDS_MAX];

    CHECK(node->shards <= SHARDS_MAX);
    uv_mutex_lock(&node->board_lock);
    for (uint32_t id = 0; id < node->shards; id++) {
        const struct store_stats *store = &node->board[group_of_shard(id)].store;

        if (!node_hosts(node, group_of_shard(id)))
            continue;
        ids[count] = id;
        turns[count++] = (struct seal_turn){store->head_bytes, store->sealing};
    }
    uv_mutex_unlock(&node->board_lock);
    next = shard_seal_turn(turns, count, shard_memory_seal_bytes(node));
    for (uint32_t i = 0; i < count; i++)
        if (node_owner(node, group_of_shard(ids[i])) == worker->number)
            shard_of(node, ids[i])->seals_next = i == next;
}

void shard_seal_tick(struct shard *shard, const struct board_group *board, uint64_t now_ms)
{
    const struct store_stats *stats = &board->store;
    bool wanted = store_wants_seal(shard->store, shard->seals_next) ||
                  shard_memory_wants_seal(shard) || holds_the_log(shard, stats, now_ms) ||
                  needs_index(shard, now_ms) ||
                  (!stats->sealing &&
                   replica_wants_save(shard->replica, &board->group, stats->sealed_index, now_ms));

    if (wanted || shard_looks_for_drops(shard, now_ms))
        propose_seal(shard, wanted);
}
