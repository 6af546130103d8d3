#include "node/site/audit/audit_spool.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/crc32c.h"
#include "storage/disk/file.h"

#define MAGIC 0x3141524du /* "MRA1" */

enum {
    CHECKED_AT = 8, /* The checksum covers the bytes from here to the end of the entries. */
    HEADER_SIZE = 16,
    FILE_SIZE = 2 * AUDIT_SPOOL_COPY_SIZE,
};

/* ---- Saving -------------------------------------------------------------------------------- */

bool audit_spool_add(struct audit_spool *spool, const struct audit_entry *entry)
{
    size_t before = spool->entries.size;

    audit_entry_put(entry, &spool->entries);
    if (spool->entries.size <= AUDIT_SPOOL_COPY_SIZE - HEADER_SIZE)
        return true;
    spool->entries.size = before;
    spool->omitted++;
    return false;
}

static void encode(const struct audit_spool *spool, struct bytes *out)
{
    uint32_t crc;

    bytes_put_u32(out, MAGIC);
    bytes_put_u32(out, 0);
    bytes_put_u32(out, spool->omitted);
    bytes_put_u32(out, (uint32_t)spool->entries.size);
    bytes_put(out, spool->entries.data, spool->entries.size);
    if (out->failed)
        return;
    crc = crc32c(0, out->data + CHECKED_AT, out->size - CHECKED_AT);
    memcpy(out->data + sizeof(uint32_t), &crc, sizeof crc);
}

static enum err write_copies(const struct disk *disk, const char *dir, struct file *file,
                             const struct bytes *copy)
{
    uint64_t size = 0;
    enum err err = disk->size(file, &size);

    if (err == ERR_OK && size != FILE_SIZE) {
        err = disk->sync_dir(disk->ctx, dir);
        if (err == ERR_OK)
            err = disk->truncate(file, FILE_SIZE);
    }
    for (uint64_t at = 0; at < FILE_SIZE && err == ERR_OK; at += AUDIT_SPOOL_COPY_SIZE) {
        err = disk->write(file, at, copy->data, copy->size);
        if (err == ERR_OK)
            err = disk->sync(file);
    }
    return err;
}

enum err audit_spool_save(const struct audit_spool *spool, const struct disk *disk, const char *dir)
{
    const unsigned flags = FILE_WRITE | FILE_ALLOCATE;
    char path[PATH_MAX];
    struct bytes copy = {0};
    struct file *file = NULL;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/" AUDIT_SPOOL_FILE, dir);
    encode(spool, &copy);
    err = copy.failed || spool->entries.failed
              ? err_set(ERR_NO_MEMORY, "no memory to write " AUDIT_SPOOL_FILE)
              : disk->open(disk->ctx, path, flags, &file);
    if (err == ERR_NOT_FOUND)
        err = disk->open(disk->ctx, path, flags | FILE_CREATE | FILE_IN_PLACE, &file);
    if (err == ERR_OK) {
        err = write_copies(disk, dir, file, &copy);
        disk->close(file);
    }
    bytes_fini(&copy);
    return err;
}

/* ---- Loading ------------------------------------------------------------------------------- */

static bool are_entries(const uint8_t *bytes, size_t size)
{
    struct reader reader = reader_on(bytes, size);
    struct audit_entry entry;

    while (reader_left(&reader) > 0)
        audit_entry_get(&reader, &entry);
    return reader_done(&reader);
}

enum err audit_spool_decode(struct slice copy, struct audit_spool *ret_spool)
{
    struct reader reader = reader_on(copy.data, copy.size);
    uint32_t magic = reader_u32(&reader), crc = reader_u32(&reader);
    struct audit_spool spool = {.omitted = reader_u32(&reader)};
    uint32_t size = reader_u32(&reader);
    const uint8_t *entries = reader_take(&reader, size);

    if (magic == 0 && crc == 0)
        return err_set(ERR_NOT_FOUND, AUDIT_SPOOL_FILE " was never written");
    if (reader.bad || magic != MAGIC ||
        crc != crc32c(0, copy.data + CHECKED_AT, HEADER_SIZE - CHECKED_AT + (size_t)size) ||
        !are_entries(entries, size))
        return err_set(ERR_CORRUPT, AUDIT_SPOOL_FILE " is corrupt");
    bytes_put(&spool.entries, entries, size);
    if (spool.entries.failed)
        return err_set(ERR_NO_MEMORY, "no memory to read " AUDIT_SPOOL_FILE);
    *ret_spool = spool;
    return ERR_OK;
}

enum err audit_spool_load(const struct disk *disk, const char *dir, struct audit_spool *ret_spool)
{
    char path[PATH_MAX];
    uint8_t *bytes = NULL;
    size_t size = 0, first;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/" AUDIT_SPOOL_FILE, dir);
    err = disk_read_all(disk, path, FILE_SIZE, &bytes, &size);
    if (err != ERR_OK)
        return err;
    first = size < AUDIT_SPOOL_COPY_SIZE ? size : AUDIT_SPOOL_COPY_SIZE;
    err = audit_spool_decode((struct slice){(const char *)bytes, first}, ret_spool);
    if ((err == ERR_CORRUPT || err == ERR_NOT_FOUND) && size > first)
        err = audit_spool_decode((struct slice){(const char *)bytes + first, size - first},
                                 ret_spool);
    free(bytes);
    return err;
}
