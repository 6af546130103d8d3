/*
 * Exactly once, from end to end: each client numbers its batches, and repeats one until a leader
 * says that it is stored. In the end every row must be there once. Clients keep the IDs of series
 * that they no longer write, and send a key only when the leader has forgotten its ID.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/forgotten_ids.h"
#include "storage/base/check.h"
#include "storage/block/block_builder.h"
#include "storage/block/block_mixed.h"
#include "tests/sim/sim.h"
#include "tests/support/admit.h"

enum { ROWS_MAX = 5, AGAIN_MS = 400, FORECAST_DAYS = 6, RARE_FIELDS = 500 };

static uint32_t shards(const struct sim *sim)
{
    return sim->group_count;
}

/* ---- Batches ------------------------------------------------------------------------------- */

/* The keys of a client's series. Tag values are numbered; those whose keys belong to other shards
 * are left out. */
static void make_keys(const struct sim *sim, uint32_t number, struct sim_client *client)
{
    const struct slice database = {SIM_DATABASE, strlen(SIM_DATABASE)};

    for (uint32_t at = 0, found = 0; found < SIM_SERIES; at++) {
        struct sim_key *key = &client->keys[found];
        struct slice table = slice_from_text(found + 1 < SIM_SERIES ? SIM_TABLE : SIM_RARE_TABLE);
        char value[48];
        int size = snprintf(value, sizeof value, "%" PRIu64 "-%u", client->producer, at);
        struct tag tag = {{"host", 4}, {value, (size_t)size}};

        key->table_size = key_write_table(database, table, key->bytes, sizeof key->bytes);
        key->size = key_write(database, table, &tag, 1, key->bytes, sizeof key->bytes);
        CHECK(key->size > 0);
        key->hash = key_hash(key->bytes, key->size);
        found += key_shard(key->hash, shards(sim)) == number;
    }
}

/* Forecasts overwrite each other, so a merge that reorders segments changes what is read. */
static int64_t choose_time(struct sim *sim)
{
    int64_t ms = (int64_t)sim->now_ms;

    if (sim->options.days && sim_chance(sim, 1, 2))
        ms = (ms / SIM_DAY_MS + 1 + sim_rand(sim, FORECAST_DAYS)) * SIM_DAY_MS;
    return sim_row_ns(sim, ms);
}

/* `mixed` is the key of a mixed section, or empty. */
static void add_row(struct sim *sim, struct sim_client *client, struct slice mixed)
{
    uint32_t at = sim_rand(sim, client->writes);
    const struct sim_key *key = &client->keys[at];
    uint32_t id = sim_rand(sim, 2) ? client->ids[at] : BLOCK_ID_NONE;
    uint32_t series;
    char name[16];

    if (id != BLOCK_ID_NONE)
        client->batch_ids[at] = id;
    if (mixed.size > 0)
        CHECK(block_builder_mixed_series(sim->builder, mixed,
                                         (struct slice){(const char *)key->bytes, key->size},
                                         key->hash, id, &series) == ERR_OK);
    else
        CHECK(block_builder_series(sim->builder, key->bytes, key->size, key->table_size, key->hash,
                                   id, &series) == ERR_OK);
    CHECK(block_builder_row(sim->builder, series, choose_time(sim)) == ERR_OK);
    CHECK(block_builder_value(sim->builder, "usage", 5, FIELD_INT, ++sim->serial) == ERR_OK);
    if (mixed.size > 0 || sim->serial % 3 != 0) /* Some rows outlive a delete of the other field. */
        CHECK(block_builder_value(sim->builder, "load", 4, FIELD_INT, at) == ERR_OK);
    if (mixed.size > 0 || sim->serial % 2 == 0)
        return;
    /* Once a segment has enough of these, its table is merged value by value. */
    (void)snprintf(name, sizeof name, "rare%u", (unsigned)(sim->serial % RARE_FIELDS));
    CHECK(block_builder_value(sim->builder, name, strlen(name), FIELD_INT, sim->serial) == ERR_OK);
}

static void stamp(uint32_t number, struct sim_client *client)
{
    struct entry_header header = {.kind = ENTRY_BLOCK,
                                  .producer = client->producer,
                                  .epoch = 1,
                                  .shard = number,
                                  .sequence = client->sequence};

    CHECK(entry_write_header(&client->batch, &header) == ERR_OK);
}

static void make_batch(struct sim *sim, uint32_t number, struct sim_client *client)
{
    struct bytes mixed = {0};

    if (client->sequence % 3 == 0)
        block_mixed_begin_key(slice_from_text(SIM_DATABASE), &mixed);
    if (sim_chance(sim, 1, 30))
        client->writes = 1 + sim_rand(sim, sim_chance(sim, 1, 2) ? 1 : SIM_SERIES);
    memset(client->batch_ids, 0xff, sizeof client->batch_ids);
    client->made_at_ms = sim->now_ms;
    client->rows = 1 + sim_rand(sim, ROWS_MAX);
    for (uint32_t i = 0; i < client->rows; i++)
        add_row(sim, client, bytes_slice(&mixed));
    bytes_fini(&mixed);
    CHECK(block_builder_finish(sim->builder, sizeof(struct entry_header), &client->batch, NULL) ==
          ERR_OK);
    block_builder_reset(sim->builder);
    stamp(number, client);
    sim->counters->batches++;
}

/* The leader has forgotten IDs of the batch. An earlier copy with them may still be in some log. */
static void send_keys(struct sim *sim, struct sim_client *client, const struct sim_replica *replica)
{
    struct block_view view = block_view_again(client->batch->bytes + sizeof(struct entry_header),
                                              client->batch->size - sizeof(struct entry_header));
    uint32_t ids[ROWS_MAX];
    struct forgotten_ids list;
    struct block_trimmed copy;

    CHECK(forgotten_ids_init(&list, ids, store_forgotten_ids(replica->store.real, &view, ids)) ==
          ERR_OK);
    for (uint32_t i = 0; i < SIM_SERIES; i++) {
        const struct sim_key *key = &client->keys[i];
        uint32_t at = forgotten_ids_find(&list, client->batch_ids[i]);

        if (at == list.count)
            continue;
        forgotten_ids_set_key(&list, at, (struct slice){(const char *)key->bytes, key->size});
        client->ids[i] = client->batch_ids[i] = BLOCK_ID_NONE;
    }
    CHECK(forgotten_ids_replace(&list, client->batch, &copy) == ERR_OK);
    sim->counters->keys_again += list.count;
    forgotten_ids_fini(&list);
    free(copy.fresh);
    buf_unref(client->batch);
    client->batch = copy.buf;
    stamp(replica->number, client);
    client->again_at_ms = sim->now_ms + 1;
}

void sim_client_return(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_client *client = &sim->clients[replica->number][sim_rand(sim, SIM_CLIENTS)];

    if (client->batch != NULL || sim_chance(sim, 1, 2))
        return;
    client->writes = SIM_SERIES;
    client->again_at_ms = sim->now_ms;
}

/* ---- Answers ------------------------------------------------------------------------------- */

static void learn_ids(struct sim_client *client, const struct sim_replica *replica)
{
    for (uint32_t i = 0; i < SIM_SERIES; i++) {
        const struct sim_key *key = &client->keys[i];
        uint32_t id = store_find_series(replica->store.real, key->bytes, key->size, key->hash);

        if (id != BLOCK_ID_NONE)
            client->ids[i] = id;
    }
}

static void done(struct sim *sim, uint32_t number, struct sim_client *client,
                 const struct sim_replica *replica)
{
    struct sim_chain *chain = &sim->chains[number];

    learn_ids(client, replica);
    if (chain->acknowledged < replica->store.index)
        chain->acknowledged = replica->store.index;
    buf_unref(client->batch);
    client->batch = NULL;
    client->asked = NULL;
    client->rows_done += client->rows;
    client->sequence++;
    client->again_at_ms = sim->now_ms + sim_rand(sim, 1 + 20000 / sim->p_load);
}

static void lost(struct sim *sim, struct sim_client *client)
{
    client->asked = NULL;
    client->again_at_ms = sim->now_ms + 1 + sim_rand(sim, AGAIN_MS);
}

/* The batch has just been applied, so each of its IDs must be that of its key. */
static void check_ids(const struct sim_client *client, const struct sim_replica *replica)
{
    for (uint32_t i = 0; i < SIM_SERIES; i++) {
        const struct sim_key *key = &client->keys[i];

        if (client->batch_ids[i] != BLOCK_ID_NONE &&
            client->batch_ids[i] !=
                store_find_series(replica->store.real, key->bytes, key->size, key->hash))
            sim_found(replica->node->sim, replica, "SERIES: a row is stored under a stale ID");
    }
}

void sim_client_applied(struct sim_replica *replica, uint64_t index, enum store_outcome outcome)
{
    struct sim *sim = replica->node->sim;

    for (uint32_t i = 0; i < SIM_CLIENTS; i++) {
        struct sim_client *client = &sim->clients[replica->number][i];

        if (client->asked != replica || client->index > index)
            continue;
        if (client->duplicate && store_has_applied(replica->store.real, client->batch)) {
            done(sim, replica->number, client, replica);
        } else if (!client->duplicate && client->index == index &&
                   (outcome == STORE_APPLIED || outcome == STORE_DUPLICATE)) {
            sim->counters->duplicates += outcome == STORE_DUPLICATE;
            if (outcome == STORE_APPLIED)
                check_ids(client, replica);
            done(sim, replica->number, client, replica);
        } else {
            sim->counters->gaps += outcome == STORE_GAP;
            lost(sim, client);
        }
    }
}

void sim_client_lost(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;

    for (uint32_t i = 0; i < SIM_CLIENTS; i++) {
        if (sim->clients[replica->number][i].asked == replica)
            lost(sim, &sim->clients[replica->number][i]);
    }
    if (replica->store.real != NULL)
        store_forget_tentative(replica->store.real);
}

/* ---- Asking -------------------------------------------------------------------------------- */

static struct buf *copy(const struct buf *batch)
{
    struct buf *copied = buf_new(batch->size);

    CHECK(copied != NULL);
    memcpy(copied->bytes, batch->bytes, batch->size);
    copied->size = batch->size;
    return copied;
}

/* As the leader's node does. */
static void ask(struct sim *sim, struct sim_client *client, struct sim_replica *replica)
{
    struct buf *entry = copy(client->batch);
    struct group_state state;
    enum err err =
        store_admit(replica->store.real, entry, replica->node->settings.shards, &client->duplicate);

    sim->counters->resent++;
    group_state(replica->group, &state);
    if (err == ERR_OK && client->duplicate) {
        client->index = state.last; /* The first copy of the batch is not after this entry. */
        client->asked = replica;
        sim->counters->duplicates++;
        if (client->index <= replica->store.index)
            sim_client_applied(replica, replica->store.index, STORE_NOTHING);
    } else if (err == ERR_OK) {
        err = group_propose(replica->group, &entry, 1, &client->index);
        if (err == ERR_OK)
            client->asked = replica;
        else
            store_retract(replica->store.real);
    } else if (err == ERR_NOT_FOUND) {
        send_keys(sim, client, replica);
    } else if (err != ERR_BUSY && err != ERR_SEQUENCE) {
        sim_found(sim, replica, err_detail());
    }
    buf_unref(entry);
}

static void turn(struct sim *sim, uint32_t number, struct sim_client *client)
{
    struct sim_replica *leader;

    if (client->again_at_ms > sim->now_ms || (client->batch == NULL && sim->quiet))
        return;
    if (client->batch == NULL)
        make_batch(sim, number, client);
    client->again_at_ms = sim->now_ms + AGAIN_MS; /* If there is no answer until then. */
    leader = sim_leader(sim, number);
    if (leader == NULL || !sim_node_runs(leader->node) || !group_is_ready(leader->group) ||
        sim_disk_refuses(leader->node))
        return;
    client->asked = NULL;
    ask(sim, client, leader);
}

void sim_client_turn(struct sim *sim)
{
    for (uint32_t k = 0; k < sim->group_count; k++) {
        for (uint32_t i = 0; i < SIM_CLIENTS && sim->finding[0] == '\0'; i++)
            turn(sim, k, &sim->clients[k][i]);
    }
}

/* ---- Begin and end ------------------------------------------------------------------------- */

void sim_client_begin(struct sim *sim)
{
    CHECK(block_builder_new(&sim->builder) == ERR_OK);
    for (uint32_t k = 0; k < sim->group_count; k++) {
        for (uint32_t i = 0; i < SIM_CLIENTS; i++) {
            struct sim_client *client = &sim->clients[k][i];

            client->producer = 1 + k * SIM_CLIENTS + i;
            client->sequence = 1;
            client->writes = SIM_SERIES;
            make_keys(sim, k, client);
            client->again_at_ms = sim->now_ms + 1;
            for (uint32_t s = 0; s < SIM_SERIES; s++)
                client->ids[s] = BLOCK_ID_NONE;
        }
    }
}

void sim_client_check_end(struct sim *sim)
{
    for (uint32_t k = 0; k < sim->group_count; k++) {
        const struct sim_replica *leader = sim_leader(sim, k);
        struct store_stats stats;
        uint64_t rows = 0;

        for (uint32_t i = 0; i < SIM_CLIENTS; i++) {
            if (sim->clients[k][i].batch != NULL)
                sim_found(sim, leader, "LIVENESS: a batch is not stored after the calm");
            rows += sim->clients[k][i].rows_done;
        }
        store_stats(leader->store.real, &stats);
        if (stats.rows < rows)
            sim_found(sim, leader, "LOSS: rows that were acknowledged are not there");
        else if (stats.rows > rows)
            sim_found(sim, leader, "TWICE: more rows are there than were sent");
    }
}

void sim_client_fini(struct sim *sim)
{
    for (uint32_t k = 0; k < SIM_GROUPS_MAX; k++) {
        for (uint32_t i = 0; i < SIM_CLIENTS; i++)
            buf_unref(sim->clients[k][i].batch);
    }
    block_builder_free(sim->builder);
}
