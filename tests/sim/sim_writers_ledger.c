/*
 * Each write has a value of its own, so a stored row tells which write it is from. A row is written
 * again only after a failure. Of all its writes, only the last one can thus be acknowledged.
 */
#include <stdio.h>

#include "storage/base/check.h"
#include "storage/scan/scan.h"
#include "storage/scan/scan_regions.h"
#include "tests/sim/sim_files.h"
#include "tests/sim/sim_writers_internal.h"

/* ---- What the programs were told ----------------------------------------------------------- */

uint32_t sim_writers_ledger_add(struct sim_writers *writers, struct sim_write write)
{
    CHECK(writers->write_count + 1 < SIM_WRITES_MAX);
    writers->ledger[++writers->write_count] = write;
    return writers->write_count;
}

void sim_writers_ledger_acknowledge(struct sim *sim, uint32_t place, uint32_t losses)
{
    struct sim_write *write = &sim->writers->ledger[place];

    /* An acknowledgment may still be on its way when the site loses its state. */
    write->state = losses == sim->writers->losses ? SIM_WRITE_ACKNOWLEDGED : SIM_WRITE_ROLLED_BACK;
    write->stored_ms = sim->now_ms;
    sim->counters->deletes += write->is_delete;
    sim->counters->corrections += !write->is_delete && write->time_ns != place;
}

void sim_writers_ledger_roll_back(struct sim_writers *writers, uint64_t since_ms)
{
    for (uint32_t place = 1; place <= writers->write_count; place++) {
        struct sim_write *write = &writers->ledger[place];

        if (write->state == SIM_WRITE_ACKNOWLEDGED && write->stored_ms >= since_ms)
            write->state = SIM_WRITE_ROLLED_BACK;
    }
}

/* ---- What the stores have ------------------------------------------------------------------ */

struct reading {
    struct sim_replica *replica;
    struct scan_regions regions;
};

/* What is wrong with a stored row; NULL: nothing. `host` is the value of its tag. */
static const char *check_row(struct sim_writers *writers, struct slice host, int64_t time_ns,
                             uint64_t value)
{
    struct sim_write *write, *last;
    char expected[16];

    if (value == 0 || value > writers->write_count || writers->ledger[value].time_ns != time_ns)
        return "ROWS: a row was never written";
    write = &writers->ledger[value];
    write->is_seen = true;
    (void)snprintf(expected, sizeof expected, "%u", write->series);
    if (!slice_equal(host, slice_from_text(expected)))
        return "SERIES: a row is stored in another series";
    for (last = write; last->next != 0;)
        last = &writers->ledger[last->next];
    if (last != write && last->state == SIM_WRITE_ACKNOWLEDGED)
        return last->is_delete ? "LATE: a failed write has brought back a deleted row"
                               : "LATE: a failed write has replaced its correction";
    if (write->state == SIM_WRITE_NOT_STORED)
        return "ROWS: a write is stored, though it was reported as not stored";
    return NULL;
}

static enum err check_series(void *arg, uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                             uint32_t rows)
{
    struct reading *reading = arg;
    struct sim *sim = reading->replica->node->sim;
    char buffer[CATALOG_KEY_ROOM];
    struct slice key = catalog_view_key(reading->regions.decode.snapshot->series, id, buffer);
    struct key_parts parts;

    CHECK(key_parse(key.data, key.size, &parts) == 0);
    CHECK(chunk->field_count == 1);
    for (uint32_t i = start; i < start + rows; i++) {
        const char *what = check_row(sim->writers, parts.tags[0].value, chunk->times_ns[i],
                                     chunk->fields[0].bits[i]);

        if (what != NULL)
            sim_found(sim, reading->replica, what);
    }
    return ERR_OK;
}

static enum err check_region(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct reading *reading = arg;

    return scan_regions_collect(&reading->regions, region, check_series, reading, ret_fit);
}

static enum err check_rows(struct sim_replica *replica)
{
    struct scan_limits limits = {.memory_bytes = 1 << 24, .result_bytes = 1 << 24};
    struct snapshot *snapshot = store_snapshot(replica->store.real, NULL);
    struct reading reading = {.replica = replica};
    enum err err;

    CHECK(snapshot != NULL);
    err = scan_load(snapshot, NULL, &limits);
    if (err == ERR_OK)
        err = scan_regions_init(&reading.regions, snapshot, NULL, &limits);
    if (err == ERR_OK) {
        err = scan_regions_run(&reading.regions, SCAN_BY_TIME, check_region, &reading);
        scan_regions_fini(&reading.regions);
    }
    snapshot_free(snapshot);
    return err;
}

static void check_shard(struct sim *sim, struct sim_replica *leader)
{
    struct sim_writers *writers = sim->writers;
    enum err err;

    do {
        err = check_rows(leader);
    } while (sim_files_again(leader, err));
    if (err != ERR_OK)
        sim_found(sim, leader, err_detail());
    for (uint32_t place = 1; place <= writers->write_count; place++) {
        struct sim_write *write = &writers->ledger[place];

        if (write->shard == leader->number && write->state == SIM_WRITE_ACKNOWLEDGED &&
            !write->is_delete && !write->is_seen)
            sim_found(sim, leader, "LOSS: an acknowledged row is missing");
        write->is_seen = false;
    }
}

void sim_writers_ledger_check(struct sim *sim)
{
    for (uint32_t k = 0; k < sim->group_count; k++) {
        struct sim_replica *leader = sim_leader(sim, k);

        if (leader != NULL && group_is_ready(leader->group) &&
            leader->store.index >= sim->chains[k].last)
            check_shard(sim, leader);
    }
}
