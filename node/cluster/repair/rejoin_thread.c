#include "node/cluster/repair/rejoin_thread.h"

#include <inttypes.h>
#include <stdlib.h>

#include "node/cluster/health/trust.h"
#include "node/cluster/membership/move.h"
#include "node/cluster/repair/rejoin_internal.h"
#include "node/cluster/replica/replica.h"
#include "node/cluster/shard/shard.h"
#include "storage/base/backoff.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/fault.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

enum {
    NICE = 10,
    PREPARING_MS = 100, /* The pause while a leader prepares. It takes one step in each tick. */
    /* The pause after a round that failed. It doubles with each further failure. */
    RETRY_MS = 300,
    RETRY_MS_MAX = 4800,
    /* Without a leader for this long, the group goes on with its own state: its vote may be what
     * the others lack. */
    GIVE_UP_MS = 10000,
    TELL_MS = 60000, /* The pause between two lines in the log about what is waited for. */
};

#define NEVER     UINT64_MAX
#define CREDIT_NS (UINT64_C(50) * 1000 * 1000)

static bool is_staging(const struct rejoin_thread *thread, uint32_t group)
{
    enum rejoin_state state = rejoin_state_of(thread, group);

    return state != REJOIN_NOT && state != REJOIN_READY;
}

static enum err set_state(struct rejoin_thread *thread, uint32_t group, enum rejoin_state state)
{
    return rejoin_set(thread->rejoin, group, (struct rejoin_entry){.state = state});
}

/* Change the list in memory only. */
static void relist(struct rejoin *rejoin, uint32_t group, enum rejoin_state state)
{
    (void)pthread_mutex_lock(&rejoin->lock);
    rejoin_list_set(&rejoin->list, group, state);
    (void)pthread_mutex_unlock(&rejoin->lock);
}

/* Whether this node should have a replica. Without the meta group it could not tell. */
static bool is_wanted(const struct rejoin_thread *thread, uint32_t group)
{
    const struct site_map *map = &thread->map;

    return group == META_GROUP || map->version == 0 ||
           (site_map_holders(map, group) & site_map_bit(map, thread->node->server)) != 0;
}

/* Shards wait for the meta group, which brings the current map. */
static bool waits_for_meta(const struct rejoin_thread *thread, uint32_t group)
{
    return group != META_GROUP && thread->has_map && is_staging(thread, META_GROUP);
}

/* Whether the replica has stopped, so that its folder is this thread's. If so, update `own`. */
static bool is_stopped(struct rejoin_thread *thread, uint32_t group)
{
    struct rejoin *rejoin = thread->rejoin;
    bool stopped;

    (void)pthread_mutex_lock(&rejoin->lock);
    stopped = rejoin->groups[group].stopped;
    if (stopped)
        thread->groups[group].own = rejoin->groups[group].own;
    (void)pthread_mutex_unlock(&rejoin->lock);
    return stopped;
}

static void forget_work(struct rejoin_work *work)
{
    bytes_fini(&work->staged.configuration);
    store_file_set_fini(&work->files);
    *work = (struct rejoin_work){0};
}

/* Show the error that this thread has set in the status and, if it is a failure, in the log. */
static void tell(struct rejoin_thread *thread, uint32_t group, bool failure)
{
    uint64_t now_ms = worker_now_ms();

    rejoin_say(thread->rejoin, group, "%s", err_detail());
    if (!failure || (thread->told_ms != 0 && now_ms - thread->told_ms < TELL_MS))
        return;
    thread->told_ms = now_ms;
    log_warn("group=%" PRIu32 " this replica cannot %s yet: %s", group,
             is_wanted(thread, group) ? "rejoin" : "be deleted", err_detail());
}

/* Take a group off the list. */
static enum err unlist(struct rejoin_thread *thread, uint32_t group)
{
    struct rejoin *rejoin = thread->rejoin;
    struct rejoin_group *shown = &rejoin->groups[group];
    enum err err;

    /* In any other state, only the list knows that the replica may have forgotten a promise. */
    DCHECK(rejoin_state_of(thread, group) == REJOIN_READY ||
           rejoin_state_of(thread, group) == REJOIN_JOINING);
    err = set_state(thread, group, REJOIN_NOT);
    if (err != ERR_OK)
        return err;
    (void)pthread_mutex_lock(&rejoin->lock);
    shown->what[0] = '\0';
    shown->source = shown->bytes_done = shown->bytes_total = 0;
    (void)pthread_mutex_unlock(&rejoin->lock);
    forget_work(&thread->groups[group]);
    if (rejoin_list_is_empty(&rejoin->list))
        rejoin_remove_logs(thread->node);
    return ERR_OK;
}

/* ---- Deleting a replica --------------------------------------------------------------------- */

/* Whether a replica that has not run since its log or state was lost is known to be removed. */
static bool may_delete(const struct rejoin_thread *thread, uint32_t group)
{
    const struct node *node = thread->node;
    const struct rejoin_own *own = &thread->groups[group].own;
    struct group_report report = reports_group(&node->reports, group);
    struct group_state state = {.number = group,
                                .server = node->server,
                                .term = own->term,
                                .last_term = own->last_term,
                                .configuration_index = own->configuration_index};

    /* A lost log may have had any configuration, and the folder may be the only copy. So the map is
     * not enough: another node has to report that it leads the group without this one. */
    if ((rejoin_state_of(thread, group) == REJOIN_LOST || own->last == 0) &&
        shard_has_dir(node, shard_of_group(group))) {
        state.configuration_index = UINT64_MAX;
        state.term = state.last_term = 0;
    }
    return trust_map_is_applied(node) &&
           move_may_drop(&thread->map, trust_has(node, report.leader) ? &report : NULL, &state);
}

/* Whether to copy a group that is staging. A replica with a log may still be a voter that the
 * quorum needs, even if the map no longer wants it here. */
static bool is_needed(const struct rejoin_thread *thread, uint32_t group)
{
    enum rejoin_state state = rejoin_state_of(thread, group);

    return is_wanted(thread, group) ||
           ((state == REJOIN_BEHIND || state == REJOIN_BARE) && !may_delete(thread, group));
}

/* The list already says that folder and log are void. The folder goes first, since the log may need
 * its space. */
static enum err delete_replica(struct rejoin_thread *thread, uint32_t group)
{
    bool had_log = thread->groups[group].own.last != 0;
    enum err err;

    DCHECK(rejoin_state_of(thread, group) == REJOIN_JOINING);
    DCHECK(!is_wanted(thread, group));
    err = rejoin_files_delete(thread->node, shard_of_group(group));
    if (err == ERR_OK && FAULT("rejoin.drop"))
        err = err_set(ERR_IO, "injected before the log's record");
    if (err == ERR_OK)
        err = rejoin_give_command(thread->rejoin, group, REJOIN_DROP);
    if (err == ERR_OK && FAULT("rejoin.dropped"))
        err = err_set(ERR_IO, "injected before the list");
    if (err == ERR_OK)
        err = unlist(thread, group);
    if (err == ERR_OK && had_log) {
        metric_add(METRIC_REPLICA_DROPPED, 1);
        log_info("group=%" PRIu32 " deleted this replica, which was removed from its group", group);
    }
    return err;
}

/* For a stopped replica on the list that this node should not have. */
static enum err discard(struct rejoin_thread *thread, uint32_t group)
{
    enum err err = ERR_OK;

    if (rejoin_state_of(thread, group) != REJOIN_JOINING) {
        if (!may_delete(thread, group))
            return err_set(ERR_BUSY, "waiting for a leader to confirm that it was removed");
        err = set_state(thread, group, REJOIN_JOINING);
    }
    return err == ERR_OK ? delete_replica(thread, group) : err;
}

/* ---- What workers and the map say ----------------------------------------------------------- */

/* Whether a running replica has all that it may have promised, so that its log is enough. */
static bool owes_nothing(const struct rejoin_thread *thread, uint32_t group)
{
    const struct rejoin_entry *entry = &thread->rejoin->list.entries[group];

    return entry->state == REJOIN_NOT || entry->until <= entry->index;
}

/* Act on a worker's reports. After an error they stay for the next attempt. */
static enum err take_reports(struct rejoin_thread *thread, uint32_t group)
{
    struct rejoin *rejoin = thread->rejoin;
    struct rejoin_group *told = &rejoin->groups[group];
    enum rejoin_state state = rejoin_state_of(thread, group);
    bool done, removed;
    uint64_t behind;
    enum err err = ERR_OK;

    (void)pthread_mutex_lock(&rejoin->lock);
    done = told->done;
    removed = told->removed && told->stopped;
    behind = told->behind;
    told->behind = 0; /* The worker repeats this one. */
    (void)pthread_mutex_unlock(&rejoin->lock);

    if (removed) {
        err = set_state(thread, group, REJOIN_JOINING);
    } else if (done && state == REJOIN_READY) {
        err = FAULT("rejoin.done") ? err_set(ERR_IO, "injected before the list")
                                   : unlist(thread, group);
        if (err == ERR_OK)
            log_info("group=%" PRIu32 " this replica has caught up", group);
    } else if (behind != 0 && !is_staging(thread, group) &&
               rejoin_is_behind(thread, group, behind)) {
        thread->groups[group].committed = behind;
        err = set_state(thread, group, owes_nothing(thread, group) ? REJOIN_BEHIND : REJOIN_BARE);
    }
    if (err != ERR_OK)
        return err;
    (void)pthread_mutex_lock(&rejoin->lock);
    told->removed &= !removed;
    told->done &= !done;
    (void)pthread_mutex_unlock(&rejoin->lock);
    return ERR_OK;
}

/* Bring a group's place on the list up to date, and delete its replica if that is due. */
static enum err tend_group(struct rejoin_thread *thread, uint32_t group)
{
    enum err err = take_reports(thread, group);

    if (err != ERR_OK || waits_for_meta(thread, group) || !is_stopped(thread, group))
        return err;
    if (!is_wanted(thread, group))
        return is_staging(thread, group) ? discard(thread, group) : ERR_OK;
    if (rejoin_state_of(thread, group) != REJOIN_NOT || thread->groups[group].own.last != 0)
        return ERR_OK;
    return set_state(thread, group, REJOIN_JOINING);
}

/* Everything but copying. It also runs during a copy. Returns when it is due again. */
static uint64_t tend(struct rejoin_thread *thread)
{
    const struct members *members = &thread->node->members;
    uint64_t now_ms = worker_now_ms(), due_ms = NEVER;

    if (thread->map.version != members_version(members))
        members_map(members, &thread->map);
    thread->has_map |= thread->map.version != 0;
    for (uint32_t group = 0; group < thread->node->groups; group++) {
        struct rejoin_work *work = &thread->groups[group];
        enum err err = ERR_OK;

        if (group != thread->copying && work->tend_ms <= now_ms) {
            work->tend_ms = 0;
            err = tend_group(thread, group);
        }
        if (err == ERR_CANCELED)
            break;
        if (err != ERR_OK) {
            work->tend_ms = now_ms + RETRY_MS;
            if (err != ERR_BUSY || !is_needed(thread, group))
                tell(thread, group, err != ERR_BUSY);
        }
        if (work->tend_ms != 0 && work->tend_ms < due_ms)
            due_ms = work->tend_ms;
    }
    return due_ms;
}

/* Whether a worker has reported anything since the last call. */
static bool take_told(struct rejoin *rejoin)
{
    bool told;

    (void)pthread_mutex_lock(&rejoin->lock);
    told = rejoin->told;
    rejoin->told = false;
    (void)pthread_mutex_unlock(&rejoin->lock);
    return told;
}

/* ---- Copying a replica ---------------------------------------------------------------------- */

static void count_piece(struct rejoin_thread *thread, uint32_t size)
{
    struct rejoin_group *shown = &thread->rejoin->groups[thread->copying];

    metric_add(METRIC_REPLICA_COPIED_BYTES, size);
    (void)pthread_mutex_lock(&thread->rejoin->lock);
    if (shown->bytes_done + size <= shown->bytes_total)
        shown->bytes_done += size;
    (void)pthread_mutex_unlock(&thread->rejoin->lock);
}

/* Bytes per second; 0: no limit. */
static double rate_of(const struct rejoin_thread *thread)
{
    if (thread->map.version == 0)
        return 0;
    return (double)thread->map.settings.move_rate *
           (double)(UINT32_C(1) << thread->groups[thread->copying].doubled);
}

/* After each piece of a file: keep to the rate, and end the round if the copy has to give way. */
static enum err after_piece(struct fetcher *fetcher, uint32_t size)
{
    struct rejoin_thread *thread = CONTAINER_OF(fetcher, struct rejoin_thread, fetcher);

    for (;;) {
        uint64_t now_ns, due_ns = thread->paced_ns;

        if (take_told(thread->rejoin))
            (void)tend(thread);
        if (rejoin_is_stopping(thread->rejoin) || !is_needed(thread, thread->copying) ||
            waits_for_meta(thread, thread->copying))
            return err_set(ERR_CANCELED, "the copy was interrupted");
        if (rate_of(thread) > 0)
            due_ns += (uint64_t)(size / rate_of(thread) * 1e9);
        now_ns = clk_now_ns();
        if (due_ns <= now_ns) {
            /* A little credit makes up for sleeping too long, and for syncing a file. */
            thread->paced_ns = now_ns - due_ns > CREDIT_NS ? now_ns - CREDIT_NS : due_ns;
            count_piece(thread, size);
            return ERR_OK;
        }
        rejoin_sleep(thread->rejoin, (due_ns - now_ns) / (uint64_t)NS_PER_MS + 1);
    }
}

/* Load the state on the disk, put `entry` on the list, and have the worker start the replica. Takes
 * over the entry. The state has to end at an entry from `low` to `high`. */
static enum err start(struct rejoin_thread *thread, uint32_t group, struct rejoin_entry entry,
                      uint64_t low, uint64_t high)
{
    enum rejoin_state before = rejoin_state_of(thread, group);
    struct err_note note;
    /* No store holds entry 1, the first configuration. */
    enum err err = replica_load(replica_of(thread->node, group), low > 1 ? low : 0, high);

    if (err == ERR_OK)
        err = trust_begin_incarnation(thread->node);
    if (err == ERR_OK && FAULT("rejoin.ready"))
        err = err_set(ERR_IO, "injected before the list");
    if (err != ERR_OK) {
        bytes_fini(&entry.configuration);
        return err;
    }
    err = rejoin_set(thread->rejoin, group, entry);
    if (err != ERR_OK)
        return err;
    err = FAULT("rejoin.again") ? err_set(ERR_IO, "injected after the list")
                                : rejoin_give_command(thread->rejoin, group, REJOIN_START);
    if (err == ERR_OK || err == ERR_CANCELED)
        return err;
    /* The replica has not run, so nothing was promised. The file follows with the next change. */
    err_save(&note, err);
    relist(thread->rejoin, group, before);
    (void)(rejoin_save(thread->rejoin) == ERR_OK);
    return err_restore(&note);
}

static enum err start_staged(struct rejoin_thread *thread, uint32_t group)
{
    struct rejoin_work *work = &thread->groups[group];
    struct rejoin_entry entry = work->staged;
    enum err err;

    DCHECK(entry.state == REJOIN_READY);
    work->staged = (struct rejoin_entry){0};
    err = start(thread, group, entry, entry.index, entry.index);
    if (err != ERR_OK)
        return err;
    metric_add(METRIC_REPLICA_ADDED, 1);
    rejoin_say(thread->rejoin, group, "started from a snapshot at entry %" PRIu64, entry.index);
    log_info("group=%" PRIu32 " this replica started from a snapshot at entry %" PRIu64, group,
             entry.index);
    return ERR_OK;
}

/* Let the group start with its own state. It has forgotten nothing. If it is still behind, it will
 * notice that again. */
static enum err give_up(struct rejoin_thread *thread, uint32_t group)
{
    struct rejoin_work *work = &thread->groups[group];
    struct err_note why;
    enum err err;

    err_save(&why, ERR_END);
    err = start(thread, group, (struct rejoin_entry){0}, work->own.snapshot, work->own.last);
    if (err == ERR_OK)
        log_info("group=%" PRIu32 " rejoin canceled; continuing with the local data: %s", group,
                 why.detail);
    /* An earlier start of the node has replaced the state. */
    work->touched |= err == ERR_CORRUPT;
    return err;
}

/* Run one round, and start the replica if that completes its copy. */
static void copy(struct rejoin_thread *thread, uint32_t group)
{
    struct rejoin_work *work = &thread->groups[group];
    uint32_t files = work->fetched;
    enum err err;

    DCHECK(thread->copying == UINT32_MAX);
    if (work->leader_ms == 0)
        work->leader_ms = worker_now_ms();
    thread->copying = group;
    thread->paced_ns = clk_now_ns();
    err = rejoin_stage(thread, group);
    thread->copying = UINT32_MAX;
    if (err == ERR_OK)
        err = start_staged(thread, group);
    else if (err != ERR_CANCELED && work->fetched == files && rejoin_may_go_on(thread, group) &&
             (err == ERR_END || worker_now_ms() - work->leader_ms > GIVE_UP_MS))
        err = give_up(thread, group);

    if (err == ERR_OK) {
        forget_work(work);
    } else if (err == ERR_CANCELED || work->fetched != files) {
        work->tries = 0; /* The next round follows at once, before any other shard's. */
        work->leader_ms = worker_now_ms();
    } else if (err == ERR_BUSY) {
        work->tries = 0;
        work->retry_ms = worker_now_ms() + PREPARING_MS;
        tell(thread, group, false);
    } else {
        work->tries++;
        work->retry_ms = worker_now_ms() + backoff_after(work->tries, RETRY_MS, RETRY_MS_MAX);
        tell(thread, group, true);
    }
}

/* Run a round for the group that has been due longest. Returns when the next one is due. */
static uint64_t copy_next(struct rejoin_thread *thread)
{
    uint64_t due_ms = NEVER;
    uint32_t next = 0;

    for (uint32_t group = 0; group < thread->node->groups; group++) {
        if (!is_staging(thread, group) || !is_stopped(thread, group) || !is_needed(thread, group))
            continue;
        if (waits_for_meta(thread, group)) {
            rejoin_say(thread->rejoin, group, "waiting for the meta group");
        } else if (thread->groups[group].retry_ms < due_ms) {
            due_ms = thread->groups[group].retry_ms;
            next = group;
        }
    }
    if (due_ms > worker_now_ms())
        return due_ms;
    copy(thread, next);
    return 0;
}

/* ---- The thread ----------------------------------------------------------------------------- */

/* The node does not found a site: it has lost its disk, or joins one. */
static void copy_everything(struct rejoin_thread *thread)
{
    struct rejoin *rejoin = thread->rejoin;
    struct node *node = thread->node;
    bool joins = rejoin->first.joins && members_version(&node->members) != 0;

    (void)pthread_mutex_lock(&rejoin->lock);
    rejoin_set_all(rejoin, joins ? REJOIN_JOINING : REJOIN_LOST);
    (void)pthread_mutex_unlock(&rejoin->lock);
    /* A folder without a log may be the last copy of its shard. */
    for (uint32_t shard = 0; joins && shard < node->shards; shard++)
        if (shard_has_dir(node, shard))
            relist(rejoin, group_of_shard(shard), REJOIN_LOST);
    while (rejoin_save(rejoin) != ERR_OK) {
        log_every(TELL_MS, LOG_ERROR, "failed to save the list of rejoining groups: %s",
                  err_detail());
        rejoin_sleep(rejoin, RETRY_MS_MAX);
        if (rejoin_is_stopping(rejoin))
            return;
    }
    atomic_store(&rejoin->first.holds, false);
    for (uint32_t i = 0; i < node->worker_count; i++)
        wakeup_send(&node->workers[i].bell);
}

static void wait_until(struct rejoin *rejoin, uint64_t due_ms)
{
    uint64_t now_ms = worker_now_ms();

    (void)pthread_mutex_lock(&rejoin->lock);
    if (!rejoin->stopping && !rejoin->told && due_ms == NEVER)
        (void)pthread_cond_wait(&rejoin->wake, &rejoin->lock);
    else if (!rejoin->stopping && !rejoin->told && due_ms > now_ms)
        thread_wait(&rejoin->wake, &rejoin->lock, due_ms - now_ms);
    rejoin->told = false;
    (void)pthread_mutex_unlock(&rejoin->lock);
}

static void run(void *arg)
{
    struct rejoin_thread *thread = arg;
    struct rejoin *rejoin = thread->rejoin;

    if (rejoin_holds(rejoin) && rejoin_first_ask(thread))
        copy_everything(thread);
    while (!rejoin_is_stopping(rejoin)) {
        uint64_t tend_ms = tend(thread), copy_ms = copy_next(thread);

        wait_until(rejoin, tend_ms < copy_ms ? tend_ms : copy_ms);
    }
}

enum err rejoin_thread_start(struct node *node, struct rejoin_thread **ret_thread)
{
    struct rejoin_thread *thread = calloc(1, sizeof *thread);
    enum err err;

    if (thread != NULL)
        thread->groups = calloc(node->groups, sizeof *thread->groups);
    if (thread == NULL || thread->groups == NULL) {
        free(thread);
        return err_set(ERR_NO_MEMORY, "groups that rejoin");
    }
    thread->node = node;
    thread->rejoin = node->rejoin;
    thread->copying = UINT32_MAX;
    fetcher_init(&thread->fetcher, node);
    thread->fetcher.received = after_piece;
    if (rejoin_list_is_empty(&node->rejoin->list))
        rejoin_remove_logs(node); /* A crash may have left them. */
    err = thread_start(&thread->thread, "rejoin", NICE, run, thread);
    if (err != ERR_OK) {
        rejoin_thread_free(thread);
        return err;
    }
    *ret_thread = thread;
    return ERR_OK;
}

void rejoin_thread_stop(struct rejoin_thread *thread)
{
    struct rejoin *rejoin = thread->rejoin;

    (void)pthread_mutex_lock(&rejoin->lock);
    rejoin->stopping = true;
    (void)pthread_cond_broadcast(&rejoin->wake);
    (void)pthread_mutex_unlock(&rejoin->lock);
    fetcher_stop(&thread->fetcher);
    thread_join(&thread->thread);
}

void rejoin_thread_free(struct rejoin_thread *thread)
{
    if (thread == NULL)
        return;
    for (uint32_t i = 0; i < thread->node->groups; i++)
        forget_work(&thread->groups[i]);
    free(thread->groups);
    fetcher_fini(&thread->fetcher);
    free(thread);
}
