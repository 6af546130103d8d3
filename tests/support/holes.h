/*
 * holes.h - gives the catalog of a store_rig the holes that years of forgetting would leave.
 *
 * Errors   Every function aborts on failure.
 */
#ifndef TESTS_SUPPORT_HOLES_H
#define TESTS_SUPPORT_HOLES_H

#include <sys/resource.h>

#include "storage/base/check.h"
#include "storage/block/forget_command.h"
#include "storage/store_internal.h"
#include "tests/support/store_rig.h"

/** Seal, and then skip this many series IDs and table numbers, as if they were forgotten. */
static inline void holes_skip(struct store_rig *rig, uint32_t ids, uint32_t tables)
{
    struct catalog_files *files;
    struct catalog_view view;

    CHECK(store_rig_seal(rig) == ERR_OK);
    files = &rig->store->sealer.manifest.catalog;
    view = catalog_view(rig->store->catalog);
    files->forgotten += ids;
    files->table_end = view.table_end + tables;
    catalog_view_fini(&view);
    CHECK(catalog_files_loaded(files, rig->store->catalog) == ERR_OK);
}

/** Forget all retired series that are sealed, even if segments still have their hidden rows, as on
 * a replica that lags behind with its compactions. They stay pending until the next seal. */
static inline void holes_forget(struct store_rig *rig)
{
    struct forget_command_writer writer = {0};
    enum store_outcome outcome;

    forget_command_add(&writer, 0, catalog_frozen(rig->store->catalog));
    CHECK(store_rig_apply(rig, forget_command_entry(&writer, rig->options.shard, rig->log_count),
                          &outcome) == ERR_OK);
    CHECK(outcome != STORE_REFUSED);
}

/** Make it impossible to allocate even one bit for each of three billion IDs. Sanitizers and
 * emulators need more address space than that. */
static inline void holes_limit_memory(void)
{
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__) && !defined(__clang__) && \
    !defined(EMULATED)
    CHECK(setrlimit(RLIMIT_DATA, &(struct rlimit){350 << 20, 350 << 20}) == 0);
#endif
}

#endif
