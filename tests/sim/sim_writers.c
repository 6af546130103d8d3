#include "tests/sim/sim_writers.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/rows.h"
#include "storage/base/check.h"
#include "tests/sim/sim_writers_internal.h"

enum {
    SERIES_AT_ONCE = 6,
    NEW_SERIES_MS = 700, /* So that programs get IDs that a backup lacks. */
    DELETE_MS = 400,     /* A delete takes a seal, which is slow to simulate. */
    CALM_WRITE_MS = 250,
    CHECK_MS = 4000,
    PAUSE_MS_MAX = 3000,
    /* Each program needs an acknowledgment so shortly before the end, after the last failover. */
    CONTINUES_MS = 5000,
};

bool sim_writers_choose(struct sim_options *options, const char *rule)
{
    static const char *const names[SIM_WRITERS_RULES_END] = {"", "EMPTY", "DEADLINE", "IDS"};

    options->store = options->writers = true;
    for (uint32_t i = SIM_WRITERS_EMPTY; rule != NULL && i < SIM_WRITERS_RULES_END; i++) {
        if (strcmp(rule, names[i]) == 0)
            options->writers_off = i;
    }
    return rule == NULL || options->writers_off != SIM_WRITERS_ALL_ON;
}

void sim_writers_begin(struct sim *sim)
{
    struct sim_writers *writers = calloc(1, sizeof *writers);

    CHECK(writers != NULL);
    sim->writers = writers;
    writers->p_stall = sim_rand(sim, 30);
    writers->p_lose = sim_rand(sim, 15);
    for (uint32_t i = 0; i < SIM_WRITERS; i++)
        sim_writers_client_init(&writers->writers[i], sim, i);
}

/* ---- What the programs write --------------------------------------------------------------- */

static void write_row(struct sim *sim, struct sim_writer *writer)
{
    struct sim_writers *writers = sim->writers;
    uint32_t own = writer->first_series + sim_rand(sim, SERIES_AT_ONCE);
    struct sim_write write = {.series = own * SIM_WRITERS + writer->number,
                              .time_ns = writers->write_count + 1,
                              .writer = writer->number};

    sim_writers_client_write(writer, sim_writers_ledger_add(writers, write));
}

/* Let another program correct or delete the row of a failed write. */
static void follow_failure(struct sim *sim, struct sim_write *failed)
{
    struct sim_write write = {
        .series = failed->series, .shard = failed->shard, .time_ns = failed->time_ns};

    write.is_delete = sim->writers->delete_at_ms <= sim->now_ms && sim_chance(sim, 1, 2);
    write.writer = (failed->writer + 1 + sim_rand(sim, SIM_WRITERS - 1)) % SIM_WRITERS;
    failed->next = sim_writers_ledger_add(sim->writers, write);
    if (write.is_delete) {
        sim->writers->delete_at_ms = sim->now_ms + DELETE_MS;
        sim_writers_port_delete(sim, failed->next);
    } else {
        sim_writers_client_write(&sim->writers->writers[write.writer], failed->next);
    }
}

static bool has_work(const struct sim *sim)
{
    return !sim->quiet && sim->writers->write_count + 1 < SIM_WRITES_MAX;
}

static void work(struct sim *sim)
{
    struct sim_writers *writers = sim->writers;

    while (writers->failed_count > 0 && has_work(sim)) {
        struct sim_write *failed = &writers->ledger[writers->failed[--writers->failed_count]];

        /* Otherwise, corrections that fail would pile up during an outage. */
        if (sim_chance(sim, 2, 3))
            follow_failure(sim, failed);
    }
    for (uint32_t i = 0; i < SIM_WRITERS; i++) {
        struct sim_writer *writer = &writers->writers[i];

        if (sim->now_ms % NEW_SERIES_MS == 0)
            writer->first_series++;
        if (has_work(sim) &&
            (sim->calm ? sim->now_ms % CALM_WRITE_MS == i : sim_chance(sim, 1, 70)))
            write_row(sim, writer);
        /* Rows linger, so some are encoded with the IDs of a connection that has closed since. */
        if (sim_chance(sim, 1, 60) || sim->quiet)
            CHECK(rows_cut_all(writer->rows) == ERR_OK);
    }
}

/* ---- What happens to the site -------------------------------------------------------------- */

static void drop_backups(struct sim_writers *writers)
{
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        if (writers->backups[i] != NULL)
            mem_disk_free(writers->backups[i]);
        writers->backups[i] = NULL;
    }
    writers->backup_ms = 0;
}

/* All disks are copied in the same instant, so the backup has all that was acknowledged. */
static void back_up(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->node_count; i++) {
        if (sim->nodes[i].disk != NULL)
            sim->writers->backups[i] = mem_disk_clone(sim->nodes[i].disk);
    }
    sim->writers->backup_ms = sim->now_ms;
}

/* One program turns to new series, and the others are held back until it has taken their IDs. */
static void let_one_go_first(struct sim *sim)
{
    struct sim_writer *first = &sim->writers->writers[sim_rand(sim, SIM_WRITERS)];

    for (uint32_t i = 0; i < SIM_WRITERS; i++)
        sim->writers->writers[i].held_until_ms = sim->now_ms + sim_rand(sim, 2500);
    first->held_until_ms = 0;
    first->first_series += SERIES_AT_ONCE;
}

/* Roll the site back to its backup. Without one, it is made anew. */
static void lose_state(struct sim *sim)
{
    struct sim_writers *writers = sim->writers;

    sim_writers_ledger_check(sim);
    if (sim->finding[0] != '\0')
        return;
    for (uint32_t i = 0; i < sim->node_count; i++) {
        struct sim_node *node = &sim->nodes[i];

        if (node->up)
            sim_node_crash(node, MEM_DISK_POWER);
        sim_node_end(node);
        node->disk = writers->backups[i];
        writers->backups[i] = NULL;
        node->start_at_ms = sim->now_ms + 1 + sim_rand(sim, 200);
        node->paused_until_ms = 0;
    }
    sim_net_end(sim);
    memset(sim->queued, 0, sizeof sim->queued);
    sim_check_fini(sim); /* Indexes and terms are used again. */
    sim_writers_ledger_roll_back(writers, writers->backup_ms);
    ++*(writers->backup_ms != 0 ? &sim->counters->rolled_back : &sim->counters->made_anew);
    writers->backup_ms = 0;
    writers->losses++;
    let_one_go_first(sim);
}

static void cause_faults(struct sim *sim)
{
    if (sim_chance(sim, 1, 6000)) {
        struct sim_replica *leader = sim_leader(sim, sim_rand(sim, sim->group_count));

        if (leader != NULL)
            leader->node->paused_until_ms = sim->now_ms + sim_rand(sim, PAUSE_MS_MAX);
    }
    if (sim->writers->backup_ms == 0 && sim_chance(sim, 1, 3000))
        back_up(sim);
    if (sim_chance(sim, 1, 6000))
        lose_state(sim);
}

/* ---- A run --------------------------------------------------------------------------------- */

void sim_writers_turn(struct sim *sim)
{
    for (uint32_t i = 0; i < SIM_WRITERS; i++)
        sim_writers_client_turn(&sim->writers->writers[i]);
    sim_writers_port_turn(sim);
    work(sim);
    if (sim->now_ms % CHECK_MS == 0)
        sim_writers_ledger_check(sim);
    if (!sim->calm)
        cause_faults(sim);
}

void sim_writers_check_end(struct sim *sim)
{
    const struct sim_writers *writers = sim->writers;

    sim_writers_ledger_check(sim);
    if (writers->rejection[0] != '\0')
        sim_found(sim, NULL, writers->rejection);
    for (uint32_t i = 0; i < SIM_WRITERS; i++) {
        const struct sim_writer *writer = &writers->writers[i];

        if (writer->acknowledged_ms + CONTINUES_MS < sim->now_ms)
            sim_found(sim, NULL, "LIVENESS: a program does not continue after the faults");
        for (uint32_t k = 0; k < sim->group_count; k++) {
            if (writer->senders[k].sender.first != NULL)
                sim_found(sim, NULL, "LIVENESS: a batch is still being sent after the calm");
        }
    }
}

void sim_writers_fini(struct sim *sim)
{
    if (sim->writers == NULL)
        return;
    for (uint32_t i = 0; i < SIM_WRITERS; i++)
        sim_writers_client_fini(&sim->writers->writers[i]);
    sim_writers_port_fini(sim->writers);
    drop_backups(sim->writers);
    free(sim->writers);
    sim->writers = NULL;
}
