#include "node/site/audit/audit_writer.h"

#include <inttypes.h>
#include <stdlib.h>

#include "node/cluster/routing/router.h"
#include "storage/base/audit_key.h"
#include "storage/base/backoff.h"
#include "storage/base/clk.h"
#include "storage/block/block_builder.h"
#include "storage/block/entry.h"

enum {
    PAUSE_MIN_MS = 100,
    PAUSE_MAX_MS = 1000,
    KEY_CAPACITY = 128,
    /* Each start of the node counts from another number, since a machine without a battery may
     * begin at the same time again. */
    NUMBERS_PER_START = 10007,
};

struct audit_write {
    struct write_request request; /* First, so that both are freed together. */
    struct audit_writer *writer;
};

int64_t audit_writer_now_ns(const struct audit_writer *writer)
{
    int64_t now_ns = site_time_now(&writer->worker->node->time);

    return now_ns > SITE_TIME_UNKNOWN ? now_ns : clk_wall_ns();
}

int64_t audit_writer_stamp(const struct audit_writer *writer, int64_t time_ns, uint64_t number)
{
    const int64_t ms_ns = NS_PER_MS;

    number += (uint64_t)writer->worker->node->epoch * NUMBERS_PER_START;
    return time_ns - time_ns % ms_ns + (int64_t)(number % (uint64_t)ms_ns);
}

static void finish(struct audit_writer *writer, enum err err)
{
    writer->is_in_flight = false;
    err_save(&writer->failure, err);
    writer->pause_ms =
        err == ERR_OK ? 0 : backoff_next(writer->pause_ms, PAUSE_MIN_MS, PAUSE_MAX_MS);
    writer->retry_ms = err == ERR_OK ? 0 : worker_now_ms() + writer->pause_ms;
    writer->done(writer);
}

static void written(struct route *route)
{
    struct audit_write *write = (struct audit_write *)route;
    enum err code = route->answer.code;

    write->writer->cutoff_ns = route->answer.cutoff_ns;
    finish(write->writer, code == ERR_OK ? ERR_OK : err_set(code, "%s", route->answer.text));
    router_free_write(&write->request);
}

static enum err build(struct audit_writer *writer, struct block_builder *builder,
                      struct write_request *request)
{
    const struct node *node = writer->worker->node;
    struct entry_header header = {.kind = ENTRY_BLOCK, .sequence = AUDIT_KEY_SEQUENCE};
    char id[24], key[KEY_CAPACITY];
    struct tag tag = {slice_from_text("node"), {id, 0}};
    uint32_t series = 0;
    uint64_t hash;
    size_t size;
    enum err err;

    tag.value.size = (size_t)snprintf(id, sizeof id, "%" PRIu64, node->server);
    size = key_write(slice_from_text(writer->database), slice_from_text(writer->table), &tag, 1,
                     key, sizeof key);
    CHECK(size > 0);
    hash = key_hash(key, size);
    request->shard = header.shard = key_shard(hash, node->shards);
    err = block_builder_series(builder, key, size, key_table_size(key, size), hash, BLOCK_ID_NONE,
                               &series);
    if (err == ERR_OK)
        err = writer->fill(writer, builder, series);
    if (err == ERR_OK)
        err = block_builder_finish(builder, sizeof header, &request->entry, NULL);
    return err != ERR_OK ? err : entry_write_header(&request->entry, &header);
}

void audit_writer_send(struct audit_writer *writer, uint64_t now_ms)
{
    struct block_builder *builder = NULL;
    struct audit_write *write;
    enum err err;

    if (writer->is_in_flight || now_ms < writer->retry_ms)
        return;
    write = calloc(1, sizeof *write);
    if (write == NULL) {
        finish(writer, err_set(ERR_NO_MEMORY, "no memory for a write request"));
        return;
    }
    err = block_builder_new(&builder);
    if (err == ERR_OK)
        err = build(writer, builder, &write->request);
    block_builder_free(builder);
    if (err != ERR_OK) {
        router_free_write(&write->request);
        finish(writer, err);
        return;
    }
    write->writer = writer;
    write->request.route =
        (struct route){.kind = ROUTE_WRITE, .origin = writer->worker, .done = written};
    writer->is_in_flight = true;
    router_write(writer->worker, &write->request);
}
