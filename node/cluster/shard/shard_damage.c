/*
 * Corrupt files of a shard: it reports those that readers have found to the scrub, lets a healthy
 * node lead until they are repaired, and serves pieces of its own files to other nodes.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/fetch.h"
#include "node/cluster/shard/shard_internal.h"
#include "node/worker/query_pool.h"
#include "storage/compaction/manifest.h"

static_assert((int)MANIFEST_SEGMENT_SIZE == (int)FETCH_FACTS_SIZE,
              "facts are sent as they are kept");

enum {
    /* Wait this long before leaving: a small file is repaired faster than another leader is
     * elected. */
    LEAVE_AFTER_MS = 250,
    PATH_SIZE = 4096,
};

/* ---- Here ---------------------------------------------------------------------------------- */

/* Report the files in which readers have found damage since the last tick. */
static void report(struct shard *shard)
{
    struct store_file file;
    uint32_t at = 0;

    while (store_next_damaged(shard->store, &at, &file))
        scrub_report(shard->worker->node->scrub_list, shard->id, &file,
                     "a read found corrupt data, or the file could not be opened");
}

bool shard_check_damage(struct shard *shard, const struct group_state *state, uint64_t now_ms)
{
    struct node *node = shard->worker->node;
    struct scrub_list *list = node->scrub_list;
    bool corrupt;

    if (!node_hosts(node, shard->replica->number))
        return false; /* The replica is being closed, and its store taken from the scrub. */
    scrub_lend(list, shard->id, shard->store);
    report(shard);
    if (shard_take_repairs(shard, list))
        shard_teach_cutoffs(shard, NULL);
    corrupt = scrub_count(list, shard->id) > 0;
    atomic_store(&members_own_health(&node->members)->corrupt[shard->replica->number], corrupt);
    if (!corrupt && !store_lacks_catalog(shard->store)) {
        if (shard->damaged_ms != 0)
            group_poke(
                shard->replica->group); /* The group may have waited for the shard's catalog. */
        shard->damaged_ms = 0;
        return false;
    }
    if (shard->damaged_ms == 0)
        shard->damaged_ms = now_ms;
    if (state->leading && now_ms - shard->damaged_ms >= LEAVE_AFTER_MS)
        replica_leave(shard->replica, state, now_ms);
    return true;
}

/* ---- For others ---------------------------------------------------------------------------- */

struct piece_task {
    struct pool_job job;
    struct shard *shard;
    struct piece_request *request;
    char path[PATH_SIZE];
    enum err err;
    struct err_note note;
};

static enum err read_piece(struct piece_task *task)
{
    const struct disk *disk = task->shard->worker->node->disk;
    const struct fetch_piece *piece = &task->request->piece;
    struct file *file;
    struct buf *bytes = buf_new(piece->length);
    enum err err;

    if (bytes == NULL)
        return err_set(ERR_NO_MEMORY, "a piece of a file");
    err = disk->open(disk->ctx, task->path, FILE_READ, &file);
    if (err == ERR_OK) {
        err = disk->read(file, piece->offset, bytes->bytes, piece->length);
        disk->close(file);
    }
    if (err != ERR_OK) {
        buf_unref(bytes);
        return err == ERR_END ? err_set(ERR_CORRUPT, "%s", err_detail()) : err;
    }
    bytes->size = piece->length;
    task->request->bytes = bytes;
    return ERR_OK;
}

static void piece_in_pool(struct pool_job *job)
{
    struct piece_task *task = CONTAINER_OF(job, struct piece_task, job);

    task->err = read_piece(task);
    if (task->err != ERR_OK)
        err_save(&task->note, task->err);
}

static void piece_done(struct pool_job *job)
{
    struct piece_task *task = CONTAINER_OF(job, struct piece_task, job);
    struct worker *worker = task->shard->worker;

    task->shard->tasks--;
    if (task->err == ERR_OK)
        router_answer(worker, &task->request->route);
    else
        router_fail(worker, &task->request->route, err_restore(&task->note), 0);
    free(task);
}

static enum err read_facts(struct store *store, struct piece_request *request)
{
    struct segment_info info;
    struct bytes bytes = {0};
    enum err err = store_facts(store, request->piece.number, &info);

    if (err != ERR_OK)
        return err;
    manifest_put_segment(&info, &bytes);
    request->bytes = buf_from(&bytes);
    bytes_fini(&bytes);
    return request->bytes != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "what is known of a segment");
}

static void answer_facts(struct shard *shard, struct piece_request *request)
{
    enum err err = read_facts(shard->store, request);

    if (err == ERR_OK)
        router_answer(shard->worker, &request->route);
    else
        router_fail(shard->worker, &request->route, err, 0);
}

void shard_piece(struct shard *shard, struct piece_request *request)
{
    const struct fetch_piece *piece = &request->piece;
    struct store_file file = {.kind = (enum store_file_kind)piece->kind,
                              .number = piece->number,
                              .size = piece->size,
                              .hash = piece->hash};
    char name[STORE_FILE_NAME_SIZE];
    struct piece_task *task;

    THREAD_OWNED(&shard->worker->owner);
    if (piece->kind == FETCH_KIND_FACTS) {
        answer_facts(shard, request);
        return;
    }
    store_file_name(&file, name);
    if (!store_has_file(shard->store, &file)) {
        router_fail(shard->worker, &request->route,
                    err_set(ERR_NOT_FOUND, "shard %u has no %s with hash %016" PRIx64, piece->shard,
                            name, piece->hash),
                    0);
        return;
    }
    task = calloc(1, sizeof *task);
    if (task == NULL) {
        router_fail(shard->worker, &request->route, err_set(ERR_NO_MEMORY, "a piece of %s", name),
                    0);
        return;
    }
    task->job = (struct pool_job){.run = piece_in_pool, .done = piece_done};
    task->shard = shard;
    task->request = request;
    (void)snprintf(task->path, sizeof task->path, "%s/%s", store_dir(shard->store), name);
    shard->tasks++;
    /* If each piece waited for a seal or a scan, no copy would outrun heavy writes. */
    query_pool_run(shard->worker, QUERY_WORK_EXPRESS, &task->job);
}
