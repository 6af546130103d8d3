/*
 * A leader's seal can also order other work: a time before which rows are erased, a dropped
 * database, a delete, a compaction, and segments that a delete does not touch. This makes such
 * orders, and checks that replicas have the same rows and the same files in the end.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/row_set.h"
#include "storage/block/seal_order.h"
#include "storage/block/series_selector.h"
#include "storage/block/tombstone.h"
#include "storage/disk/spare.h"
#include "storage/scan/scan.h"
#include "storage/snapshot/cutoffs.h"
#include "storage/snapshot/snapshot.h"
#include "storage/store_compact.h"
#include "storage/store_internal.h"
#include "storage/store_proof.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_files.h"
#include "tests/support/scan_digest.h"

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

/* No batch that is still to be stored has an earlier row. */
static int64_t oldest_ms(const struct sim *sim, uint32_t number)
{
    uint64_t oldest = sim->now_ms;

    for (uint32_t i = 0; i < SIM_CLIENTS; i++) {
        const struct sim_client *client = &sim->clients[number][i];

        if (client->batch != NULL && client->made_at_ms < oldest)
            oldest = client->made_at_ms;
    }
    return (int64_t)oldest;
}

static void add_tombstone(struct sim *sim, uint32_t number, struct bytes *out)
{
    const struct sim_client *client = &sim->clients[number][sim_rand(sim, SIM_CLIENTS)];
    struct tombstone tombstone = {.first_ns = sim_rand(sim, (uint32_t)sim->now_ms)};
    uint8_t key[64];
    char value[48];
    bool prunes = false;

    tombstone.table_key = (struct slice){
        (const char *)key, key_write_table(text(SIM_DATABASE), text(SIM_TABLE), key, sizeof key)};
    tombstone.last_ns = tombstone.first_ns + sim_rand(sim, 1000);
    if (sim_chance(sim, 2, 3)) {
        /* A series that few segments have, or none: the delete touches hardly any. */
        (void)snprintf(value, sizeof value, "%" PRIu64 "-%u", client->producer,
                       sim_rand(sim, SIM_SERIES + 1));
        if (sim_chance(sim, 3, 4)) {
            tombstone.first_ns = 0;
            tombstone.last_ns = (int64_t)sim->now_ms;
        }
        tombstone.condition_count = 1;
        tombstone.conditions[0].tag = text("host");
        tombstone.conditions[0].value = text(value);
        tombstone.conditions[0].negate = sim_chance(sim, 1, 4);
    } else {
        prunes = tombstone.last_ns % 2 == 0; /* Pruning empties whole segments. */
    }
    tombstone.first_ns = prunes ? INT64_MIN : sim_row_ns(sim, tombstone.first_ns);
    tombstone.last_ns = sim_row_ns(sim, tombstone.last_ns);
    tombstone_put(&tombstone, out);
    sim->counters->deletes++;
}

/* A delete of one field, of a set of rows, or of one field in such rows. */
static void add_partial_tombstone(struct sim *sim, uint32_t number, struct bytes *out)
{
    struct slice table = text(SIM_TABLE), field = text(sim_chance(sim, 1, 2) ? "usage" : "load");
    struct tombstone tombstone = {.first_ns = sim_rand(sim, (uint32_t)sim->now_ms)};
    struct bytes key = {0}, tables = {0}, fields = {0}, rows = {0};
    uint32_t kind = sim_rand(sim, 3);

    tombstone.last_ns = tombstone.first_ns + sim_rand(sim, 2000);
    bytes_put_string(&key, SIM_DATABASE, strlen(SIM_DATABASE));
    series_selector_set_put(&table, 1, &tables);
    if (kind != 0)
        series_selector_set_put(&field, 1, &fields);
    for (uint32_t id = 0; kind != 1 && id < SIM_CLIENTS * SIM_SERIES; id += 1 + sim_rand(sim, 3)) {
        int64_t step_ns = 1 + sim_rand(sim, 3);

        for (int64_t at = tombstone.first_ns; at <= tombstone.last_ns; at += step_ns)
            CHECK(row_set_add(&rows, id, sim_row_ns(sim, at)));
        tombstone.shard = number;
    }
    tombstone.first_ns = sim_row_ns(sim, tombstone.first_ns);
    tombstone.last_ns = sim_row_ns(sim, tombstone.last_ns);
    tombstone.table_key = (struct slice){(const char *)key.data, key.size};
    tombstone.tables = (struct slice){(const char *)tables.data, tables.size};
    tombstone.fields = (struct slice){(const char *)fields.data, fields.size};
    tombstone.rows = (struct slice){(const char *)rows.data, rows.size};
    tombstone_put(&tombstone, out);
    bytes_fini(&key);
    bytes_fini(&tables);
    bytes_fini(&fields);
    bytes_fini(&rows);
    sim->counters->deletes++;
}

/* Look for segments that a delete does not touch. The result may be ordered later, or never. */
static void prove(struct sim_replica *replica)
{
    struct store *store = replica->store.real;
    uint64_t upto = sim_chance(replica->node->sim, 3, 4)
                        ? replica->store.index
                        : sim_rand(replica->node->sim, (uint32_t)replica->store.index);
    struct proof_job *job;
    enum err err;

    CHECK(store_proof_begin(store, upto, &job) == ERR_OK);
    if (job == NULL)
        return;
    err = proof_run(job);
    if (err != ERR_OK && err != ERR_NO_FILES) /* Without a descriptor it is tried again. */
        sim_found(replica->node->sim, replica, err_detail());
    store_proof_done(store, job, err != ERR_OK);
    replica->node->sim->counters->proofs++;
}

enum { UNUSED_DROPS = 6, UNUSED_NAME_SIZE = 32 };

/* Now and then raise or lower the database's cutoff, or drop it. */
static struct seal_database choose_drop(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct seal_database database = {text(SIM_DATABASE), SEAL_WINDOW_DEFAULT_NS, INT64_MIN, 0, 0};
    struct cutoff cutoff = store_database_cutoff(replica->store.real, database.name);

    /* Windows of several widths overlap, as the oldest parts of large seals do. */
    if (sim->options.days)
        database.window_ns *= 1 + sim_rand(sim, 3);
    if (sim_chance(sim, 1, 4)) {
        int64_t first_ms =
            cutoff.before_ns == INT64_MIN ? 0 : cutoff.before_ns / sim_row_ns(sim, 1);
        int64_t oldest = oldest_ms(sim, replica->number);

        if (oldest > first_ms)
            database.cutoff_ns =
                sim_row_ns(sim, first_ms + 1 + sim_rand(sim, (uint32_t)(oldest - first_ms)));
        sim->counters->cutoffs++;
    } else if (sim_chance(sim, 1, 8)) {
        database.drop = cutoff.drop + 1;
        database.flags = database.drop % 2 == 1 ? SEAL_RETIRES : 0;
        sim->counters->drops++;
    } else if (cutoff.before_ns > 0 && sim->now_ms % 4 == 0) {
        database.cutoff_ns = cutoff.before_ns / 2;
        database.flags = SEAL_REOPENS;
    }
    return database;
}

/* With --days, each command also drops databases that never had rows, so that shards forget drops.
 * Their numbers run ahead of those of SIM_DATABASE, whose drops thus arrive late. */
static uint32_t add_unused_drops(const struct sim_replica *replica,
                                 char names[UNUSED_DROPS][UNUSED_NAME_SIZE],
                                 struct seal_database *ret_databases)
{
    if (!replica->node->sim->options.days)
        return 0;
    for (uint32_t i = 0; i < UNUSED_DROPS; i++) {
        uint64_t drop = (replica->store.index + 1) * UNUSED_DROPS + i;

        (void)snprintf(names[i], UNUSED_NAME_SIZE, "unused%020" PRIu64, drop);
        ret_databases[i] =
            (struct seal_database){text(names[i]), SEAL_WINDOW_DEFAULT_NS, INT64_MIN, drop, 0};
    }
    return UNUSED_DROPS;
}

struct sim_order_drops sim_order_drops(const struct sim_replica *replica)
{
    const struct store *store = replica->store.real;

    return (struct sim_order_drops){.last = store_database_cutoff(store, text(SIM_DATABASE)).drop,
                                    .forgotten = store_database_cutoff(store, text("unknown")).drop,
                                    .is_held = store_database_find(store, text(SIM_DATABASE)) !=
                                               DATABASE_NONE};
}

void sim_order_check_drops(struct sim_replica *replica, uint64_t index,
                           struct sim_order_drops before)
{
    struct sim *sim = replica->node->sim;
    struct sim_order_drops after = sim_order_drops(replica);

    sim->counters->drops_forgotten += after.forgotten != before.forgotten;
    if (after.last < before.last || after.forgotten < before.forgotten)
        sim_found(sim, replica, "DROPS: a drop could be applied twice");
    if (after.is_held && before.is_held && after.last != before.last &&
        store_database_cutoff(replica->store.real, text(SIM_DATABASE)).erased_index != index)
        sim_found(sim, replica, "DROPS: a drop counts as applied, but has not erased the rows");
}

/* The retention only chooses the width of spans, from 2 to 16 days. choose_drop() sets cutoffs. */
static struct compact_retention retention(const void *ctx, struct slice database)
{
    const struct sim_replica *replica = ctx;
    uint64_t days = UINT64_C(48) << replica->store.index % 4;

    (void)database;
    return (struct compact_retention){.allows_spans = true,
                                      .age_ns = days * SEAL_WINDOW_DEFAULT_NS};
}

static bool crosses_windows(const struct store *store, const struct seal_compaction *compaction)
{
    const struct segment_info *first = NULL;

    for (uint32_t i = 0; i < store->segment_count; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);

        for (uint32_t at = 0; at < compaction->count; at++) {
            if (info->number != compaction->inputs[at])
                continue;
            first = first == NULL ? info : first;
            if (info->window_first_ns != first->window_first_ns ||
                info->window_last_ns != first->window_last_ns)
                return true;
        }
    }
    return false;
}

/* With --days, some plans have spans. In the others, only piles are merged across windows. */
static uint32_t plan(struct sim_replica *replica, struct compact_rules rules,
                     struct seal_compaction *ret_compactions)
{
    struct sim *sim = replica->node->sim;
    uint32_t count = 0;

    if (sim->options.days) {
        rules.now_ns = sim_row_ns(sim, (int64_t)sim->now_ms);
        rules.retention = sim_chance(sim, 1, 2) ? retention : NULL;
        rules.ctx = replica;
    }
    CHECK(store_plan_compactions(replica->store.real, &rules, ret_compactions, &count) == ERR_OK);
    for (uint32_t i = 0; i < count; i++) {
        if (crosses_windows(replica->store.real, &ret_compactions[i]))
            ++*(rules.retention != NULL ? &sim->counters->spans : &sim->counters->piles);
    }
    return count;
}

struct buf *sim_order_entry(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    char names[UNUSED_DROPS][UNUSED_NAME_SIZE];
    struct seal_database databases[1 + UNUSED_DROPS] = {choose_drop(replica)};
    uint32_t database_count = 1 + add_unused_drops(replica, names, databases + 1);
    struct compact_rules rules = {
        .fanout = 3,
        .bytes_max = 1 << 20,
        .now_ns = INT64_MAX,
        .quiet_index = UINT64_MAX,
        /* Logs of earlier releases order the older forms, so the forms alternate. */
        .extended = replica->store.index % 4 != 0,
        .sparse = replica->store.index % 4 == 3};
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    struct seal_clean cleans[SEAL_CLEANS_MAX];
    uint64_t empties[SEAL_EMPTIES_MAX];
    uint32_t compaction_count = 0, clean_count = 0, empty_count = 0;
    struct bytes tombstone = {0}, cuts = {0};
    struct buf *entry;

    if (sim_chance(sim, 1, 3))
        add_tombstone(sim, replica->number, &tombstone);
    else if (sim_chance(sim, 1, 4))
        add_partial_tombstone(sim, replica->number, &tombstone);
    if (sim_chance(sim, 1, 2))
        prove(replica);
    if (sim_chance(sim, 1, 3))
        compaction_count = plan(replica, rules, compactions);
    if (sim_chance(sim, 1, 2))
        CHECK(store_plan_cleans(replica->store.real, cleans, &clean_count) == ERR_OK);
    if (rules.extended)
        CHECK(store_plan_empties(replica->store.real, empties, &empty_count) == ERR_OK);
    sim->counters->compactions += compaction_count;
    sim->counters->cleans += clean_count;
    if (replica->store.index > 4 && replica->store.index % 3 == 0)
        seal_order_put_cuts(
            &(struct seal_cuts){
                databases[0].name, 2, {replica->store.index - 4, replica->store.index - 1}},
            &cuts);
    entry = seal_order_entry(
        replica->number, replica->store.index,
        &(struct seal_content){.databases = databases,
                               .database_count = database_count,
                               .tombstone = {(const char *)tombstone.data, tombstone.size},
                               .compactions = compactions,
                               .compaction_count = compaction_count,
                               .cleans = cleans,
                               .clean_count = clean_count,
                               .cuts = {(const char *)cuts.data, cuts.size},
                               .upgrades = rules.extended,
                               .extended = rules.extended,
                               .sparse = rules.sparse,
                               .empties = empties,
                               .empty_count = empty_count});
    CHECK(entry != NULL && !tombstone.failed && !cuts.failed);
    bytes_fini(&cuts);
    bytes_fini(&tombstone);
    return entry;
}

/* ---- Rows and files ------------------------------------------------------------------------ */

uint64_t sim_order_digest(struct sim_replica *replica)
{
    struct scan_limits limits = {.memory_bytes = 1 << 20, .result_bytes = 1 << 20};
    uint64_t digest = 0, rows;
    enum err err;

    do {
        struct snapshot *snapshot = store_snapshot(replica->store.real, NULL);

        CHECK(snapshot != NULL);
        err = scan_load(snapshot, NULL, &limits);
        if (err == ERR_OK)
            err = scan_digest(snapshot, &limits, &digest, &rows);
        snapshot_free(snapshot);
    } while (sim_files_again(replica, err));
    if (err != ERR_OK)
        sim_found(replica->node->sim, replica, err_detail());
    return digest;
}

enum { NAMES_MAX = 4096 };

struct names {
    char names[NAMES_MAX][48];
    uint32_t count;
};

static void add_name(void *arg, const char *name)
{
    struct names *names = arg;

    if (strstr(name, SPARE_SUFFIX) != NULL)
        return; /* Spares depend on when a replica has started and merged. */
    CHECK(names->count < NAMES_MAX && strlen(name) < 48);
    memcpy(names->names[names->count++], name, strlen(name) + 1);
}

static void list_files(struct sim_replica *replica, struct names *ret_names)
{
    const struct disk *disk = mem_disk_table(replica->node->disk);
    char dir[32];

    ret_names->count = 0;
    (void)snprintf(dir, sizeof dir, "/shard-%u", replica->number);
    CHECK(disk->list(disk->ctx, dir, add_name, ret_names) == ERR_OK);
}

static bool same_file(struct sim_replica *a, struct sim_replica *b, const char *name)
{
    char path[96];
    size_t a_size = 0, b_size = 0;
    uint8_t *a_bytes, *b_bytes;
    bool same;

    (void)snprintf(path, sizeof path, "/shard-%u/%s", a->number, name);
    a_bytes = mem_disk_get(a->node->disk, path, &a_size);
    b_bytes = mem_disk_get(b->node->disk, path, &b_size);
    same = a_bytes != NULL && b_bytes != NULL && a_size == b_size &&
           memcmp(a_bytes, b_bytes, a_size) == 0;
    free(a_bytes);
    free(b_bytes);
    return same;
}

static void compare_files(struct sim_replica *replica, struct sim_replica *leading)
{
    struct names *names = calloc(2, sizeof *names);

    CHECK(names != NULL);
    list_files(replica, &names[0]);
    list_files(leading, &names[1]);
    if (names[0].count != names[1].count)
        sim_found(replica->node->sim, replica, "FILES: replicas have different ones");
    for (uint32_t i = 0; i < names[0].count && replica->node->sim->finding[0] == '\0'; i++) {
        char what[SIM_FINDING_MAX];

        (void)snprintf(what, sizeof what, "FILES: %s differs", names[0].names[i]);
        if (!same_file(replica, leading, names[0].names[i]))
            sim_found(replica->node->sim, replica, what);
    }
    replica->node->sim->counters->files += names[0].count;
    free(names);
}

static bool waits_for_compactions(const struct sim_replica *replica)
{
    struct store_stats stats;

    store_stats(replica->store.real, &stats);
    return stats.compactions > 0;
}

void sim_order_compare(struct sim_replica *replica, struct sim_replica *leading)
{
    if (sim_order_digest(replica) != sim_order_digest(leading))
        sim_found(replica->node->sim, replica, "DIVERGENCE: replicas have different rows");
    else if (replica->store.jobs == NULL && leading->store.jobs == NULL &&
             replica->store.sealed_index == leading->store.sealed_index &&
             !waits_for_compactions(replica) && !waits_for_compactions(leading))
        compare_files(replica, leading);
}
