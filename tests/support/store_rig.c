#include "tests/support/store_rig.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/scan/scan.h"
#include "storage/store_compact.h"
#include "storage/store_forgetting.h"
#include "storage/store_proof.h"
#include "storage/store_sweep.h"
#include "tests/support/admit.h"

void store_rig_init(struct store_rig *replica)
{
    *replica = (struct store_rig){.disk = mem_disk_new(),
                                  .options = {.dir = "data",
                                              .series_max = 1 << 20,
                                              .head_bytes_max = 64 << 20,
                                              .seal_bytes = 16 << 20,
                                              .compact_memory = 16 << 20,
                                              .producers_max = 64}};
    replica->options.disk = mem_disk_table(replica->disk);
}

void store_rig_fini(struct store_rig *replica)
{
    store_rig_close(replica);
    for (size_t i = 0; i < replica->log_count; i++)
        buf_unref(replica->log[i]);
    free(replica->log);
    mem_disk_free(replica->disk);
}

void store_rig_close(struct store_rig *replica)
{
    if (replica->store != NULL)
        store_close(replica->store);
    replica->store = NULL;
}

static enum err apply_at(struct store_rig *replica, uint64_t index, enum store_outcome *ret_outcome)
{
    struct seal_job *job = NULL;
    enum err err = store_apply(replica->store, index, replica->log[index - 1], ret_outcome, &job);

    if (err == ERR_OK && job != NULL) {
        err = seal_run(job);
        store_seal_done(replica->store, job, err != ERR_OK);
    }
    return err;
}

enum err store_rig_open(struct store_rig *replica)
{
    enum err err = store_open(&replica->options, &replica->store);

    for (uint64_t index = 0; err == ERR_OK && index < replica->log_count; index++) {
        enum store_outcome outcome;

        if (index >= store_applied_index(replica->store))
            err = apply_at(replica, index + 1, &outcome);
    }
    return err;
}

enum err store_rig_apply(struct store_rig *replica, struct buf *entry,
                         enum store_outcome *ret_outcome)
{
    replica->log = realloc(replica->log, (replica->log_count + 1) * sizeof(struct buf *));
    CHECK(replica->log != NULL);
    replica->log[replica->log_count++] = entry;
    return apply_at(replica, replica->log_count, ret_outcome);
}

void store_rig_write(struct store_rig *replica, const struct entries_from *from,
                     const struct entries_value *values, size_t count)
{
    struct buf *entry = entries_block(from, values, count);
    enum store_outcome outcome = STORE_NOTHING;
    bool duplicate = true;
    enum err err = store_admit(replica->store, entry, 1, &duplicate);

    if (err == ERR_OK && !duplicate)
        err = store_rig_apply(replica, entry, &outcome);
    if (err != ERR_OK || outcome != STORE_APPLIED) {
        (void)fprintf(stderr, "store_rig_write: %s: %s\n", err_name(err), err_detail());
        abort();
    }
}

enum err store_rig_seal(struct store_rig *replica)
{
    enum store_outcome outcome;

    return store_rig_apply(replica, entries_seal(replica->options.shard, replica->log_count),
                           &outcome);
}

enum err store_rig_compact(struct store_rig *replica)
{
    struct store_stats stats;
    enum err err = ERR_OK;

    for (store_stats(replica->store, &stats); err == ERR_OK && stats.compactions > 0;
         store_stats(replica->store, &stats)) {
        struct compact_job *job;

        err = store_compact_begin(replica->store, &job);
        if (err != ERR_OK)
            break;
        err = compact_run(job);
        store_compact_ready(replica->store, job);
        if (err == ERR_OK)
            err = compact_adopt(job);
        store_compact_done(replica->store, job, err != ERR_OK);
    }
    return err;
}

enum err store_rig_prove(struct store_rig *replica, uint64_t erase_index)
{
    struct proof_job *job;
    enum err err = store_proof_begin(replica->store, erase_index, &job);

    if (err != ERR_OK || job == NULL)
        return err;
    err = proof_run(job);
    store_proof_done(replica->store, job, err != ERR_OK);
    return err;
}

void store_rig_sweep(struct store_rig *replica)
{
    while (store_sweep_index(replica->store) < store_applied_index(replica->store)) {
        enum store_outcome outcome;
        struct sweep_job *job;
        struct buf *entry;

        CHECK(store_sweep_begin(replica->store, &job) == ERR_OK);
        if (job != NULL) {
            CHECK(store_sweep_run(job, UINT64_MAX / 2) == ERR_OK);
            store_sweep_done(replica->store, job, false);
        }
        CHECK(store_sweep_command(replica->store, &entry) == ERR_OK);
        CHECK(entry == NULL || store_rig_apply(replica, entry, &outcome) == ERR_OK);
    }
}

bool store_rig_forget(struct store_rig *replica)
{
    struct forgetting_job *job;
    enum store_outcome outcome;
    struct buf *entry;

    CHECK(store_forgetting_begin(replica->store, &job) == ERR_OK);
    if (job != NULL) {
        CHECK(store_forgetting_run(job, UINT64_MAX) == ERR_OK);
        store_forgetting_done(replica->store, job, false);
    }
    CHECK(store_forgetting_command(replica->store, &entry) == ERR_OK);
    CHECK(entry == NULL || store_rig_apply(replica, entry, &outcome) == ERR_OK);
    return entry != NULL;
}

enum err store_rig_read(struct store_rig *replica, struct contents *ret_contents)
{
    struct snapshot *snapshot = store_snapshot(replica->store, NULL);
    enum err err;

    CHECK(snapshot != NULL);
    err = scan_load(snapshot, NULL, &(struct scan_limits){0});
    if (err == ERR_OK)
        err = contents_read(snapshot, ret_contents);
    snapshot_free(snapshot);
    return err;
}
