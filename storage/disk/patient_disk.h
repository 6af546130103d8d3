/*
 * patient_disk.h - a disk whose calls make room, or wait, when there is no descriptor.
 *
 *     open, sync_dir, list --ERR_NO_FILES--> again()? --yes--> the same call
 *                                               '--no--> ERR_NO_FILES
 *
 * Such a call has done nothing, so it can be repeated where the work around it cannot: the log has
 * renamed a file, and has to sync its folder. All other calls are those of the disk below.
 *
 * Thread    Any, if again() allows that.
 */
#ifndef STORAGE_DISK_PATIENT_DISK_H
#define STORAGE_DISK_PATIENT_DISK_H

#include "storage/disk/file.h"

/** Close something or wait, and say whether to try again. `tries` have failed, from 1. It leaves
 * the error's detail alone. */
typedef bool (*patient_disk_again)(void *arg, uint64_t tries);

struct patient_disk {
    struct disk table;
    const struct disk *below;
    patient_disk_again again;
    void *arg;
};

/** Returns the table to use. `patient`, `below` and `arg` are borrowed while it is used. */
const struct disk *patient_disk_init(struct patient_disk *patient, const struct disk *below,
                                     patient_disk_again again, void *arg);

#endif
