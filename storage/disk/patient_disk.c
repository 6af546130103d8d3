#include "storage/disk/patient_disk.h"

static const struct disk *below_of(const struct patient_disk *patient)
{
    return patient->below;
}

static bool repeats(const struct patient_disk *patient, enum err err, uint64_t tries)
{
    return err == ERR_NO_FILES && patient->again(patient->arg, tries);
}

/* ---- Calls that take a descriptor ---------------------------------------------------------- */

static enum err patient_open(void *ctx, const char *path, unsigned flags, struct file **ret_file)
{
    const struct disk *below = below_of(ctx);
    uint64_t tries = 0;
    enum err err;

    do {
        err = below->open(below->ctx, path, flags, ret_file);
    } while (repeats(ctx, err, ++tries));
    return err;
}

static enum err patient_sync_dir(void *ctx, const char *path)
{
    const struct disk *below = below_of(ctx);
    uint64_t tries = 0;
    enum err err;

    do {
        err = below->sync_dir(below->ctx, path);
    } while (repeats(ctx, err, ++tries));
    return err;
}

static enum err patient_list(void *ctx, const char *path, void (*each)(void *arg, const char *name),
                             void *arg)
{
    const struct disk *below = below_of(ctx);
    uint64_t tries = 0;
    enum err err;

    do {
        err = below->list(below->ctx, path, each, arg);
    } while (repeats(ctx, err, ++tries));
    return err;
}

/* ---- Others -------------------------------------------------------------------------------- */

static enum err patient_rename(void *ctx, const char *from, const char *to)
{
    return below_of(ctx)->rename(below_of(ctx)->ctx, from, to);
}

static enum err patient_exchange(void *ctx, const char *from, const char *to)
{
    return below_of(ctx)->exchange(below_of(ctx)->ctx, from, to);
}

static enum err patient_remove(void *ctx, const char *path)
{
    return below_of(ctx)->remove(below_of(ctx)->ctx, path);
}

static enum err patient_make_dir(void *ctx, const char *path)
{
    return below_of(ctx)->make_dir(below_of(ctx)->ctx, path);
}

static enum err patient_free_bytes(void *ctx, const char *path, uint64_t *ret_free,
                                   uint64_t *ret_total)
{
    return below_of(ctx)->free_bytes(below_of(ctx)->ctx, path, ret_free, ret_total);
}

const struct disk *patient_disk_init(struct patient_disk *patient, const struct disk *below,
                                     patient_disk_again again, void *arg)
{
    *patient = (struct patient_disk){.table = *below, .below = below, .again = again, .arg = arg};
    patient->table.ctx = patient;
    patient->table.open = patient_open;
    patient->table.sync_dir = patient_sync_dir;
    patient->table.list = patient_list;
    patient->table.rename = patient_rename;
    patient->table.exchange = patient_exchange;
    patient->table.remove = patient_remove;
    patient->table.make_dir = patient_make_dir;
    patient->table.free_bytes = patient_free_bytes;
    return &patient->table;
}
