#include "node/api/ports/native_drain.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/api/ports/native_internal.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"

#define FILE_NAME "drained"

struct saving {
    struct pool_job job;
    struct native_conn *conn; /* Kept by its count of requests. */
    uint64_t number;
    bool persists;
    struct err_note result;
};

static void path_of(const struct node *node, char ret_path[PATH_MAX])
{
    (void)snprintf(ret_path, PATH_MAX, "%s/" FILE_NAME, node->options.node.data_dir);
}

enum err native_drain_load(struct node *node)
{
    char path[PATH_MAX];
    struct file *file;
    enum err err;

    path_of(node, path);
    err = node->disk->open(node->disk->ctx, path, FILE_READ, &file);
    if (err != ERR_OK)
        return err == ERR_NOT_FOUND ? ERR_OK : err;
    node->disk->close(file);
    atomic_store(&node->drain_persists, true);
    atomic_store(&node->draining, true);
    log_info("node is drained, and leads nothing until millrace node undrain");
    return ERR_OK;
}

static enum err remove_file(const struct node *node)
{
    char path[PATH_MAX];
    enum err err;

    path_of(node, path);
    err = node->disk->remove(node->disk->ctx, path);
    if (err != ERR_OK && err != ERR_NOT_FOUND)
        return err;
    return node->disk->sync_dir(node->disk->ctx, node->options.node.data_dir);
}

static void save(struct pool_job *job)
{
    struct saving *saving = CONTAINER_OF(job, struct saving, job);
    const struct node *node = job->worker->node;
    enum err err = saving->persists
                       ? disk_replace(node->disk, node->options.node.data_dir, FILE_NAME, "", 0)
                       : remove_file(node);

    if (err != ERR_OK)
        err = err_wrap(err,
                       "the node is %s now, but may not be after a restart; repeat the command "
                       "when the disk works",
                       saving->persists ? "drained" : "undrained");
    err_save(&saving->result, err);
}

static void saved(struct pool_job *job)
{
    struct saving *saving = CONTAINER_OF(job, struct saving, job);
    struct native_conn *conn = saving->conn;
    struct node *node = job->worker->node;
    enum err err = err_restore(&saving->result);

    CHECK(node->saves_drain);
    node->saves_drain = false;
    atomic_store(&node->drain_persists, saving->persists || err != ERR_OK);
    if (!conn->gone && err == ERR_OK)
        frame_conn_send(&conn->frames, FRAME_DRAIN_OK, saving->number, NULL);
    else if (!conn->gone)
        native_refuse(conn, saving->number, err, 0);
    free(saving);
    native_request_ends(conn, 0);
}

static enum err begin_saving(struct native_conn *conn, uint64_t number, bool persists)
{
    struct saving *saving = malloc(sizeof *saving);

    if (saving == NULL)
        return err_set(ERR_NO_MEMORY, "a drain");
    *saving = (struct saving){
        .job = {.run = save, .done = saved}, .conn = conn, .number = number, .persists = persists};
    conn->requests++;
    conn->server->worker->node->saves_drain = true;
    worker_pool(conn->server->worker, &saving->job);
    return ERR_OK;
}

static enum err serve(struct native_conn *conn, uint64_t number, const struct buf *payload)
{
    struct node *node = conn->server->worker->node;
    struct reader reader = reader_on(payload->bytes, payload->size);
    uint8_t mode = reader_u8(&reader);

    if (!conn->admin)
        return err_set(ERR_INVALID, "this command requires the admin socket of the node");
    if (!reader_done(&reader) || mode > FRAME_DRAIN_PERSIST)
        return err_set(ERR_INVALID, "DRAIN: invalid payload of %u bytes", payload->size);
    CHECK(conn->server->worker->number == 0);
    if (node->saves_drain)
        return err_set(ERR_BUSY, "the last drain or undrain still waits for the disk; try again");
    atomic_store(&node->draining, mode != 0);
    log_info(mode != 0 ? "node is drained: it transfers leadership of its shards and does not take "
                         "it back"
                       : "node is no longer drained");
    if (mode == FRAME_DRAIN_PERSIST || (mode == 0 && atomic_load(&node->drain_persists)))
        return begin_saving(conn, number, mode != 0);
    frame_conn_send(&conn->frames, FRAME_DRAIN_OK, number, NULL);
    return ERR_OK;
}

void native_drain_serve(struct native_conn *conn, uint64_t number, const struct buf *payload)
{
    enum err err = serve(conn, number, payload);

    if (err != ERR_OK)
        native_refuse(conn, number, err, err == ERR_BUSY ? NATIVE_RETRY_MS : 0);
}
