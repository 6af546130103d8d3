#include "node/cluster/repair/state/rejoin_state.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/worker/worker.h"
#include "replication/raft/group.h"
#include "storage/base/check.h"
#include "storage/base/thread.h"

/* ---- Start --------------------------------------------------------------------------------- */

enum err rejoin_save(const struct rejoin *rejoin)
{
    return rejoin_list_save(&rejoin->list, rejoin->node->disk, rejoin->node->options.node.data_dir);
}

void rejoin_set_all(struct rejoin *rejoin, enum rejoin_state state)
{
    for (uint32_t i = 0; i < rejoin->list.count; i++)
        rejoin_list_set(&rejoin->list, i, state);
}

enum err rejoin_open(struct node *node, bool fresh, struct rejoin **ret_rejoin)
{
    struct rejoin *rejoin = calloc(1, sizeof *rejoin);
    enum err err;

    if (rejoin == NULL)
        return err_set(ERR_NO_MEMORY, "groups that rejoin");
    rejoin->node = node;
    (void)pthread_mutex_init(&rejoin->lock, NULL);
    thread_cond_init(&rejoin->wake);
    *ret_rejoin = rejoin;
    rejoin->groups = calloc(node->groups, sizeof *rejoin->groups);
    if (rejoin->groups == NULL)
        return err_set(ERR_NO_MEMORY, "%u groups", node->groups);
    err = rejoin_list_init(&rejoin->list, node->groups);
    if (err == ERR_OK)
        err = rejoin_heard_open(rejoin);
    if (err == ERR_OK && fresh) {
        err = rejoin_check_no_log(node);
        /* No state of a group is worse, so it replaces what the list says. */
        rejoin_set_all(rejoin, REJOIN_LOST);
        return err == ERR_OK ? rejoin_save(rejoin) : err;
    }
    if (err == ERR_OK)
        err = rejoin_list_load(&rejoin->list, node->disk, node->options.node.data_dir);
    if (err == ERR_CORRUPT)
        err = err_wrap(
            err, "cannot tell which groups are rejoining; move %s/log away and start with --rejoin",
            node->options.node.data_dir);
    return err;
}

enum err rejoin_lose_log(struct rejoin *rejoin)
{
    enum err err;

    rejoin_set_all(rejoin, REJOIN_LOST);
    err = rejoin_save(rejoin);
    return err == ERR_OK ? rejoin_set_log_aside(rejoin->node) : err;
}

enum err rejoin_lose_state(struct rejoin *rejoin, uint32_t group)
{
    enum rejoin_state state;
    enum err err;

    (void)pthread_mutex_lock(&rejoin->lock); /* Several threads open groups. */
    /* A group that is ready may have made promises that only the list knows of. */
    state = rejoin->list.entries[group].state;
    rejoin_list_set(&rejoin->list, group,
                    state == REJOIN_LOST || state == REJOIN_READY ? REJOIN_LOST : REJOIN_BARE);
    err = rejoin_save(rejoin);
    (void)pthread_mutex_unlock(&rejoin->lock);
    return err;
}

enum err rejoin_lose_group(struct rejoin *rejoin, uint32_t group)
{
    return rejoin_set(rejoin, group, (struct rejoin_entry){.state = REJOIN_LOST});
}

struct group_install rejoin_install_of(const struct rejoin_entry *entry)
{
    return (struct group_install){
        .index = entry->index,
        .term = entry->term,
        .configuration_index = entry->configuration_index,
        .configuration = entry->configuration.data,
        .configuration_size = (uint32_t)entry->configuration.size,
        .until = entry->until,
        .until_term = entry->until_term,
    };
}

void rejoin_free(struct rejoin *rejoin)
{
    if (rejoin == NULL)
        return;
    free(rejoin->groups);
    rejoin_list_fini(&rejoin->list);
    (void)pthread_cond_destroy(&rejoin->wake);
    (void)pthread_mutex_destroy(&rejoin->lock);
    free(rejoin);
}

/* ---- The thread ---------------------------------------------------------------------------- */

static void swap_entry(struct rejoin *rejoin, uint32_t group, struct rejoin_entry *entry)
{
    struct rejoin_entry other = rejoin->list.entries[group];

    (void)pthread_mutex_lock(&rejoin->lock);
    rejoin->list.entries[group] = *entry;
    (void)pthread_mutex_unlock(&rejoin->lock);
    *entry = other;
}

/* The lock is not held while the list is written, since workers take it on each tick. */
enum err rejoin_set(struct rejoin *rejoin, uint32_t group, struct rejoin_entry entry)
{
    enum err err;

    swap_entry(rejoin, group, &entry);
    err = rejoin_save(rejoin);
    if (err != ERR_OK)
        swap_entry(rejoin, group, &entry);
    bytes_fini(&entry.configuration);
    return err;
}

enum err rejoin_give_command(struct rejoin *rejoin, uint32_t group, enum rejoin_command order)
{
    struct node *node = rejoin->node;
    enum err err;

    (void)pthread_mutex_lock(&rejoin->lock);
    DCHECK(rejoin->groups[group].stopped);
    DCHECK(atomic_load(&rejoin->command) == 0 || rejoin->stopping);
    atomic_store(&rejoin->command, group << 8 | (uint32_t)order);
    wakeup_send(&node->workers[node_owner(node, group)].bell);
    while (atomic_load(&rejoin->command) != 0 && !rejoin->stopping)
        (void)pthread_cond_wait(&rejoin->wake, &rejoin->lock);
    if (atomic_load(&rejoin->command) != 0)
        err = err_set(ERR_CANCELED, "the node is shutting down");
    else
        err = rejoin->outcome.code == ERR_OK ? ERR_OK : err_restore(&rejoin->outcome);
    (void)pthread_mutex_unlock(&rejoin->lock);
    return err;
}

void rejoin_say(struct rejoin *rejoin, uint32_t group, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)pthread_mutex_lock(&rejoin->lock);
    (void)vsnprintf(rejoin->groups[group].what, sizeof rejoin->groups[group].what, format,
                    arguments);
    (void)pthread_mutex_unlock(&rejoin->lock);
    va_end(arguments);
}

bool rejoin_is_stopping(struct rejoin *rejoin)
{
    bool stopping;

    (void)pthread_mutex_lock(&rejoin->lock);
    stopping = rejoin->stopping;
    (void)pthread_mutex_unlock(&rejoin->lock);
    return stopping;
}

void rejoin_sleep(struct rejoin *rejoin, uint64_t ms)
{
    (void)pthread_mutex_lock(&rejoin->lock);
    if (!rejoin->stopping)
        thread_wait(&rejoin->wake, &rejoin->lock, ms);
    (void)pthread_mutex_unlock(&rejoin->lock);
}

/* ---- Any thread ---------------------------------------------------------------------------- */

bool rejoin_is_staging(struct rejoin *rejoin, uint32_t group)
{
    enum rejoin_state state;

    (void)pthread_mutex_lock(&rejoin->lock);
    state = rejoin->list.entries[group].state;
    (void)pthread_mutex_unlock(&rejoin->lock);
    return state != REJOIN_NOT && state != REJOIN_READY;
}

bool rejoin_is_lost(struct rejoin *rejoin, uint32_t group)
{
    enum rejoin_state state;
    bool lost;

    (void)pthread_mutex_lock(&rejoin->lock);
    state = rejoin->list.entries[group].state;
    /* A ready group gets its term when it starts. */
    lost = state == REJOIN_LOST || state == REJOIN_JOINING ||
           (state == REJOIN_READY && rejoin->groups[group].stopped) || rejoin_holds(rejoin);
    (void)pthread_mutex_unlock(&rejoin->lock);
    return lost;
}

uint64_t rejoin_leader(const struct rejoin *rejoin, uint32_t group)
{
    return atomic_load_explicit(&rejoin->groups[group].leader, memory_order_relaxed);
}

bool rejoin_next(struct rejoin *rejoin, uint32_t *ret_group)
{
    uint32_t at = 0;

    (void)pthread_mutex_lock(&rejoin->lock);
    while (at < rejoin->list.count && rejoin->list.entries[at].state == REJOIN_NOT)
        at++;
    (void)pthread_mutex_unlock(&rejoin->lock);
    *ret_group = at;
    return at < rejoin->list.count;
}

bool rejoin_blocks_ready(struct rejoin *rejoin, uint32_t *ret_group)
{
    return rejoin_next(rejoin, ret_group) &&
           (*ret_group == META_GROUP || members_version(&rejoin->node->members) == 0);
}

void rejoin_each(struct rejoin *rejoin,
                 void (*each)(void *arg, const struct rejoin_progress *progress), void *arg)
{
    (void)pthread_mutex_lock(&rejoin->lock);
    if (rejoin_holds(rejoin))
        each(arg, &(struct rejoin_progress){.state = REJOIN_NOT, .what = rejoin->first.what});
    for (uint32_t i = 0; i < rejoin->list.count && !rejoin_holds(rejoin); i++) {
        const struct rejoin_group *group = &rejoin->groups[i];
        struct rejoin_progress progress = {.group = i,
                                           .state = rejoin->list.entries[i].state,
                                           .what = group->what,
                                           .source = group->source,
                                           .bytes_done = group->bytes_done,
                                           .bytes_total = group->bytes_total};

        if (progress.state != REJOIN_NOT)
            each(arg, &progress);
    }
    (void)pthread_mutex_unlock(&rejoin->lock);
}

/* ---- Workers ------------------------------------------------------------------------------- */

bool rejoin_install(struct rejoin *rejoin, uint32_t group, struct group_install *ret_install)
{
    bool ready;

    (void)pthread_mutex_lock(&rejoin->lock);
    ready = rejoin->list.entries[group].state == REJOIN_READY;
    if (ready)
        *ret_install = rejoin_install_of(&rejoin->list.entries[group]);
    (void)pthread_mutex_unlock(&rejoin->lock);
    return ready;
}

static void tell_and_unlock(struct rejoin *rejoin)
{
    rejoin->told = true;
    (void)pthread_cond_signal(&rejoin->wake);
    (void)pthread_mutex_unlock(&rejoin->lock);
}

void rejoin_behind(struct rejoin *rejoin, uint32_t group, uint64_t commit)
{
    (void)pthread_mutex_lock(&rejoin->lock);
    rejoin->groups[group].behind = commit;
    tell_and_unlock(rejoin);
}

void rejoin_removed(struct rejoin *rejoin, uint32_t group)
{
    (void)pthread_mutex_lock(&rejoin->lock);
    rejoin->groups[group].removed = true;
    tell_and_unlock(rejoin);
}

void rejoin_stopped(struct rejoin *rejoin, const struct group_state *state)
{
    struct rejoin_group *group = &rejoin->groups[state->number];

    (void)pthread_mutex_lock(&rejoin->lock);
    group->stopped = true;
    group->behind = 0;
    group->done = false;
    group->own =
        (struct rejoin_own){.term = state->term,
                            .last_term = state->last_term,
                            .last = state->last > state->snapshot ? state->last : state->snapshot,
                            .snapshot = state->snapshot,
                            .configuration_index = state->configuration_index};
    tell_and_unlock(rejoin);
}

void rejoin_done(struct rejoin *rejoin, uint32_t group)
{
    (void)pthread_mutex_lock(&rejoin->lock);
    rejoin->groups[group].done = true;
    tell_and_unlock(rejoin);
}

void rejoin_wake(struct rejoin *rejoin)
{
    (void)pthread_mutex_lock(&rejoin->lock);
    tell_and_unlock(rejoin);
}

enum rejoin_command rejoin_command(const struct rejoin *rejoin, uint32_t *ret_group)
{
    uint32_t order = atomic_load(&rejoin->command);

    *ret_group = order >> 8;
    return (enum rejoin_command)(order & 0xff);
}

void rejoin_end_command(struct rejoin *rejoin, enum err err)
{
    uint32_t group;

    (void)pthread_mutex_lock(&rejoin->lock);
    if (rejoin_command(rejoin, &group) == REJOIN_START && err == ERR_OK)
        rejoin->groups[group].stopped = false;
    err_save(&rejoin->outcome, err);
    atomic_store(&rejoin->command, 0);
    tell_and_unlock(rejoin);
}
