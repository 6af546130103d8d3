/*
 * Databases in the meta group: checked by the leader, decided by the log, told to every worker of
 * every node.
 *
 *    NONE --create--> THERE --alter--> THERE --drop--> DROPPED --create, some time later--> THERE
 *
 * A dropped one keeps its place: writes under its name are refused, and do not make it again.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/wire/message.h"
#include "client/wire/policy.h"
#include "node/shard/meta_internal.h"
#include "node/shard/shard_internal.h"
#include "storage/base/check.h"

/* Wait this long after a drop before the name may be used again. By then the leaders of all shards
 * have heard of the drop, so none will erase rows of the new database together with the old
 * ones. */
enum { SETTLE_MS = 10000 };

#define NAME(slice) (int)(slice).size, (slice).data

/* ---- Checking ------------------------------------------------------------------------------ */

static enum err check_limits(const struct message_database *message)
{
    if (message->sets_retention && message->retention_ns != 0 &&
        (message->retention_ns < SCHEMA_RETENTION_MIN_NS ||
         message->retention_ns > SCHEMA_RETENTION_MAX_NS))
        return err_set(ERR_INVALID,
                       "database \"%.*s\": a retention of %" PRIu64
                       " ns; allowed are one minute to 100 years, and 0 forever",
                       NAME(message->name), message->retention_ns);
    return ERR_OK;
}

/* Check that the operation is possible with what there is now. Called before it is proposed, for
 * the answer, and again when it is applied, for the decision. */
static enum err check_state(const struct meta *meta, const struct message_database *message)
{
    const struct schema_database *known = schema_map_database(&meta->state.map, message->name);

    if (message->op == DATABASE_CREATE && known != NULL && !known->dropped)
        return err_set(ERR_INVALID, "database \"%.*s\" exists; millrace db alter changes it",
                       NAME(message->name));
    if (message->op != DATABASE_CREATE && (known == NULL || known->dropped))
        return err_set(ERR_NOT_FOUND, "there is no database \"%.*s\"%s", NAME(message->name),
                       known == NULL ? "" : ": it was dropped");
    return ERR_OK;
}

static enum err check_settled(const struct meta *meta, const struct message_database *message)
{
    const struct schema_database *known = schema_map_database(&meta->state.map, message->name);
    uint64_t now_ms = worker_now_ms();

    if (message->op == DATABASE_CREATE && known != NULL && known->dropped &&
        now_ms - known->dropped_ms < SETTLE_MS)
        return err_set(ERR_UNAVAILABLE,
                       "database \"%.*s\" was dropped a moment ago, and its rows are being erased: "
                       "make it again in %" PRIu64 " s",
                       NAME(message->name),
                       (SETTLE_MS - (now_ms - known->dropped_ms) + 999) / 1000);
    return ERR_OK;
}

/* ---- Answers ------------------------------------------------------------------------------- */

struct message_database_info meta_database_info(const struct schema_database *database)
{
    return (struct message_database_info){
        .name = {database->name, strlen(database->name)},
        .retention_ns = database->retention_ns,
        .retention_bytes = database->retention_bytes,
        .series_max = database->series_max,
        .window_ns = (uint64_t)schema_map_window_ns(database->retention_ns),
    };
}

static void put_info(const struct schema_database *database, struct bytes *out)
{
    struct message_database_info info = meta_database_info(database);

    message_put_database_info(&info, out);
}

static void answer_list(struct meta *meta, struct order_request *request)
{
    for (uint32_t i = 0; i < meta->state.map.database_count; i++)
        if (!meta->state.map.databases[i].dropped)
            put_info(&meta->state.map.databases[i], &request->answer);
    meta_order_end(meta, request, ERR_OK);
}

/* ---- Proposing ----------------------------------------------------------------------------- */

static enum err propose(struct meta *meta, struct message_database *message, uint64_t *ret_index)
{
    const struct options *options = &meta->shard->worker->node->options;
    const struct schema_database *known = schema_map_database(&meta->state.map, message->name);
    struct bytes bytes = {0};
    enum err err;

    if (message->op == DATABASE_CREATE && !message->sets_retention)
        message->retention_ns = options->databases.retention_ms * UINT64_C(1000000);
    if (message->op == DATABASE_CREATE && !message->sets_bytes)
        message->retention_bytes = 0;
    if (message->op == DATABASE_CREATE && !message->sets_series)
        message->series_max = 0;
    if (message->op == DATABASE_ALTER && message->sets_bytes && known->is_policy)
        message->retention_bytes = policy_mark(message->retention_bytes);
    message_put_database(message, &bytes);
    err = meta_propose(meta, ENTRY_DATABASE, &bytes, ret_index);
    bytes_fini(&bytes);
    return err;
}

enum err meta_create_default(struct meta *meta, struct slice name)
{
    struct message_database message = {.op = DATABASE_CREATE, .name = name};
    uint64_t index;

    return propose(meta, &message, &index);
}

void meta_database(struct meta *meta, struct order_request *request)
{
    struct message_database message;
    enum err err = message_get_database(request->message.data, request->message.size, &message);

    if (err == ERR_OK)
        err = check_limits(&message);
    if (err == ERR_OK && !shard_can_propose(meta->shard, &request->route.answer)) {
        router_answer(meta->shard->worker, &request->route);
        return;
    }
    if (err == ERR_OK && message.op == DATABASE_LIST) {
        answer_list(meta, request);
        return;
    }
    if (err == ERR_OK)
        err = check_state(meta, &message);
    if (err == ERR_OK)
        err = check_settled(meta, &message);
    if (err == ERR_OK)
        err = propose(meta, &message, &request->wait_index);
    if (err != ERR_OK) {
        meta_order_end(meta, request, err);
        return;
    }
    meta_order_wait(meta, request);
}

/* ---- Applying ------------------------------------------------------------------------------ */

static enum err change(struct meta *meta, uint64_t index, const struct message_database *message)
{
    const struct schema_database *known = schema_map_database(&meta->state.map, message->name);
    struct schema_database database = known == NULL ? (struct schema_database){0} : *known;
    bool creates = message->op == DATABASE_CREATE;

    if (creates || message->sets_retention)
        database.retention_ns = message->retention_ns;
    if (creates || message->sets_bytes) {
        database.retention_bytes = message->retention_bytes;
        database.is_policy = policy_take_mark(message->name, &database.retention_bytes);
    }
    if (creates || message->sets_series)
        database.series_max = message->series_max;
    if (!creates && message->sets_retention)
        database.altered = index;
    /* Again when it is made: a declaration may have been on its way during the drop. */
    if (meta->state.level >= 2 && (message->op == DATABASE_DROP || database.dropped))
        meta_forget_types(meta, message->name, (struct slice){"", 0});
    database.dropped = message->op == DATABASE_DROP;
    if (database.dropped) {
        database.drop = index;
        database.dropped_ms = worker_now_ms();
    }
    return schema_map_set_database(&meta->state.map, message->name, &database);
}

/* Apply one change. ERR_INVALID, ERR_NOT_FOUND, ERR_LIMIT: it is not possible, on any replica. */
static enum err apply(struct meta *meta, uint64_t index, const struct message_database *message)
{
    struct worker *worker = meta->shard->worker;
    enum err err = check_state(meta, message);

    if (err == ERR_OK)
        err = change(meta, index, message);
    if (err == ERR_OK) {
        const struct schema_database *now = schema_map_database(&meta->state.map, message->name);

        for (uint32_t i = 0; i < worker->node->worker_count; i++)
            worker_teach_database(worker, &worker->node->workers[i], now);
    }
    return err;
}

enum err meta_apply_database(struct meta *meta, uint64_t index, const void *body, size_t size)
{
    struct order_request *request;
    struct message_database message;
    enum err err = message_get_database(body, size, &message);

    if (err != ERR_OK)
        return err;
    err = apply(meta, index, &message);
    if (err == ERR_NO_MEMORY)
        return err;
    request = meta_order_applied(meta, index);
    if (request == NULL)
        return ERR_OK; /* The request was made at another node, or has ended. */
    if (err != ERR_OK) {
        meta_order_end(meta, request, err);
        return ERR_OK;
    }
    if (message.op != DATABASE_DROP)
        put_info(schema_map_database(&meta->state.map, message.name), &request->answer);
    meta_order_done(meta, request);
    return ERR_OK;
}
