#include "node/cluster/health/remote_cutoffs.h"

#include <stdlib.h>
#include <string.h>

#include "node/cluster/membership/reports_wire.h"

static struct report_cutoff cutoff_of(const struct schema_database *database, uint32_t shard)
{
    return (struct report_cutoff){
        .database = {database->name, strlen(database->name)},
        .drop = database->drop,
        .before_ns = database->cutoffs_ns == NULL ? INT64_MIN : database->cutoffs_ns[shard]};
}

static bool has_cutoff(const struct schema_database *database, uint32_t shard)
{
    return database->cutoffs_ns != NULL && database->cutoffs_ns[shard] != INT64_MIN;
}

uint64_t remote_cutoffs_digest(const struct schema_map *schema, uint32_t shard)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < schema_map_live_count(schema); i++) {
        const struct schema_database *database = schema_map_live(schema, i);

        if (has_cutoff(database, shard)) {
            uint64_t words[] = {key_hash(database->name, strlen(database->name)), database->drop,
                                (uint64_t)database->cutoffs_ns[shard]};

            digest ^= key_hash(words, sizeof words);
        }
    }
    return digest;
}

static void send_frame(struct worker *worker, uint64_t to, uint16_t type, struct bytes *bytes)
{
    struct buf *payload = worker->phase == WORKER_CLOSING ? NULL : buf_from(bytes);

    if (payload != NULL)
        (void)(links_frame(worker->links, to, type, 0, payload, true) == ERR_OK);
    buf_unref(payload);
    bytes_fini(bytes);
}

void remote_cutoffs_compare(struct worker *worker, uint32_t shard, uint64_t leader, uint64_t digest)
{
    struct bytes bytes = {0};

    if (remote_cutoffs_digest(&worker->schema, shard) == digest)
        return;
    bytes_put_u32(&bytes, shard);
    send_frame(worker, leader, FRAME_CUTOFFS, &bytes);
}

void remote_cutoffs_receive_request(struct worker *worker, uint64_t from,
                                    const struct frame_header *header, struct buf *payload)
{
    struct reader reader = reader_on(payload->bytes, payload->size);
    uint32_t shard = reader_u32(&reader);
    struct bytes bytes = {0};

    (void)header;
    if (!reader_done(&reader) || shard >= worker->node->shards)
        return;
    bytes_put_u32(&bytes, shard);
    for (uint32_t i = 0; i < worker->schema.database_count; i++) {
        struct report_cutoff cutoff = cutoff_of(&worker->schema.databases[i], shard);

        if (cutoff.before_ns != INT64_MIN)
            reports_wire_put_cutoff(&cutoff, &bytes);
    }
    send_frame(worker, from, FRAME_CUTOFFS_OK, &bytes);
}

/* The listed cutoffs, by the index of their database in the schema. Those of a database that is
 * unknown here, or that only one side has seen dropped, are skipped. NULL: no memory. */
static int64_t *read_cutoffs(const struct schema_map *schema, struct reader *list)
{
    int64_t *cutoffs_ns = malloc((schema->database_count + 1) * sizeof *cutoffs_ns);
    struct report_cutoff cutoff;

    if (cutoffs_ns == NULL)
        return NULL;
    for (uint32_t i = 0; i < schema->database_count; i++)
        cutoffs_ns[i] = INT64_MIN;
    while (reports_wire_next_cutoff(list, &cutoff)) {
        const struct schema_database *database = schema_map_database(schema, cutoff.database);

        if (database != NULL && database->drop == cutoff.drop)
            cutoffs_ns[database - schema->databases] = cutoff.before_ns;
    }
    return cutoffs_ns;
}

void remote_cutoffs_receive(struct worker *worker, uint64_t from, const struct frame_header *header,
                            struct buf *payload)
{
    struct node *node = worker->node;
    int64_t *cutoffs_ns;
    struct reader list;
    uint32_t shard;

    (void)from;
    (void)header;
    if (reports_wire_open_cutoffs(reader_on(payload->bytes, payload->size), node->shards, &shard,
                                  &list) != ERR_OK ||
        node_hosts(node, group_of_shard(shard)))
        return;
    cutoffs_ns = read_cutoffs(&worker->schema, &list);
    for (uint32_t i = 0; cutoffs_ns != NULL && i < worker->schema.database_count; i++) {
        struct report_cutoff own = cutoff_of(&worker->schema.databases[i], shard);

        for (uint32_t w = 0; own.before_ns != cutoffs_ns[i] && w < node->worker_count; w++)
            worker_teach_cutoff(worker, &node->workers[w], own.database, shard, cutoffs_ns[i]);
    }
    free(cutoffs_ns);
}
