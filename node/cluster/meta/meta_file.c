/*
 * meta_file.c - the saved state of the meta group, and when it is written.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "node/cluster/meta/meta_internal.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "storage/disk/twin.h"

/* Every save rewrites the documents, which rarely change. So that they do not wear out a flash
 * disk, a save that can wait does so for a millisecond more for every four bytes of them. */
enum { META_SAVE_AFTER_MS = 5000, DOCUMENT_BYTES_PER_MS = 4 };
/* Likewise for a millisecond for each client of a large site. That is capped, because the shared
 * log keeps all files from the first entry that is not saved. */
enum { CLIENTS_DELAY_MS_MAX = 120000 };

/* ---- Reading ------------------------------------------------------------------------------- */

enum err meta_load(const struct node *node, struct meta_state *ret_state)
{
    return meta_state_load(node->disk, node->options.node.data_dir, ret_state);
}

enum err meta_peek(const char *dir, struct meta_state *ret_state)
{
    char path[OPTIONS_PATH_MAX + sizeof "/" META_FILE];
    uint8_t *bytes;
    size_t size;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/" META_FILE, dir);
    err = disk_read_all(disk_system(), path, META_FILE_MAX, &bytes, &size);
    if (err != ERR_OK)
        return err;
    err = meta_decode(bytes, size, ret_state);
    free(bytes);
    return err;
}

enum err meta_verify(const struct disk *disk, const char *dir)
{
    return twin_verify(disk, dir, META_FILE, META_FILE_MAX, meta_check);
}

/* ---- Saving -------------------------------------------------------------------------------- */

struct save_task {
    struct pool_job job;
    struct meta *meta;
    struct bytes bytes;
    struct access access; /* Owned. The pool encodes this snapshot, which may be large. */
    uint64_t applied;
    uint32_t level;
    enum err err;
    struct err_note note;
};

void meta_publish_level(struct meta *meta, uint32_t level)
{
    struct node *node = meta->replica->worker->node;
    uint32_t before = node_level(node);

    /* Relaxed: the level says something of the whole site, and nothing of other memory. */
    atomic_store_explicit(&node->level, level, memory_order_relaxed);
    if (before != 0 && level > before)
        log_info("the site is now at feature level %" PRIu32
                 "; rollback to a release without that level is no longer possible",
                 level);
}

static void save_run(struct pool_job *job)
{
    struct save_task *task = CONTAINER_OF(job, struct save_task, job);
    struct node *node = job->worker->node;

    meta_encode_tail(&task->access, &task->bytes);
    access_fini(&task->access);
    task->err = task->bytes.failed ? err_set(ERR_NO_MEMORY, "no memory to encode the clients")
                                   : twin_save(node->disk, node->options.node.data_dir, META_FILE,
                                               task->bytes.data, task->bytes.size);
    if (task->err != ERR_OK)
        err_save(&task->note, task->err);
}

static void save_done(struct pool_job *job)
{
    struct save_task *task = CONTAINER_OF(job, struct save_task, job);
    struct meta *meta = task->meta;

    DCHECK(meta->saving);
    DCHECK(task->applied >= meta->saved);
    DCHECK(task->applied <= meta->state.applied);
    meta->saving = false;
    if (task->err != ERR_OK) {
        log_error("failed to save the meta group's state, which remains in the log: %s",
                  task->note.detail);
        meta->changed_ms = worker_now_ms();
    } else {
        enum err err = group_sealed(meta->replica->group, task->applied);

        if (err != ERR_OK)
            log_warn("failed to prune the meta group's log: %s", err_detail());
        group_evict(meta->replica->group, task->applied);
        meta->saved = task->applied;
        meta_publish_level(meta, task->level);
    }
    bytes_fini(&task->bytes);
    free(task);
}

enum err meta_install(const struct node *node, struct slice state, uint64_t index)
{
    struct meta_state saved;
    enum err err = meta_decode(state.data, state.size, &saved);

    if (err != ERR_OK)
        return err;
    meta_state_fini(&saved);
    if (saved.applied != index)
        return err_set(ERR_INVALID,
                       "the meta group's snapshot ends at entry %" PRIu64 ", expected %" PRIu64,
                       saved.applied, index);
    return twin_save(node->disk, node->options.node.data_dir, META_FILE, state.data, state.size);
}

void meta_save_again(struct meta *meta)
{
    atomic_store(&meta->again, true);
}

static uint64_t save_delay_ms(const struct meta *meta)
{
    uint32_t clients = meta->state.access.count;
    uint64_t delay_ms =
        META_SAVE_AFTER_MS + documents_size(&meta->state.documents) / DOCUMENT_BYTES_PER_MS;

    /* A node that restarts without a quorum accepts the tokens of its saved state. */
    if (clients <= ACCESS_CLIENTS_FEW || meta->has_revoked)
        return delay_ms;
    return delay_ms + (clients < CLIENTS_DELAY_MS_MAX ? clients : CLIENTS_DELAY_MS_MAX);
}

static bool wants_save(struct meta *meta, uint64_t now_ms)
{
    bool changed = meta->changed_ms != 0 && now_ms - meta->changed_ms >= save_delay_ms(meta);

    return !meta->saving && (changed || atomic_load(&meta->again));
}

void meta_save_tick(struct meta *meta, uint64_t now_ms)
{
    struct save_task *task;

    if (!wants_save(meta, now_ms))
        return;
    task = calloc(1, sizeof *task);
    if (task == NULL)
        return; /* There is no memory. The next tick tries again. */
    meta_encode_head(&meta->state, &task->bytes);
    if (task->bytes.failed) {
        bytes_fini(&task->bytes);
        free(task);
        return;
    }
    task->job = (struct pool_job){.run = save_run, .done = save_done};
    task->meta = meta;
    task->access = access_share(&meta->state.access);
    task->applied = meta->state.applied;
    task->level = meta->state.level;
    meta->changed_ms = 0;
    meta->has_revoked = false;
    atomic_store(&meta->again, false);
    meta->saving = true;
    worker_pool(meta->replica->worker, &task->job);
}
