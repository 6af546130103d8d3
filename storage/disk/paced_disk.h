/*
 * paced_disk.h - a disk that is read at a limited rate and without the page cache. For scrubs,
 * which read everything and must not slow down anything else.
 *
 *     verify --read(offset, 100 bytes)--> window of 1 MiB <--O_DIRECT-- disk
 *                                           '-- then sleep until the rate allows the next one
 *
 * So a scrub sees the bytes on the disk, not those in the cache, and does not evict what queries
 * use. If the file system has no O_DIRECT, a file is dropped from the cache when it is opened.
 *
 * The table has its own functions to open files for reading, and to close them, read them and get
 * their size. All others are those of the disk below.
 *
 * Thread    One at a time.
 */
#ifndef STORAGE_DISK_PACED_DISK_H
#define STORAGE_DISK_PACED_DISK_H

#include "storage/disk/file.h"

enum { PACED_DISK_WINDOW = 1024 * 1024 };

struct paced_disk {
    struct disk table;
    const struct disk *below;
    /* Called before each window: waits until `size` more bytes may be read. If it returns
     * ERR_CANCELED, so does the read. `arg` is borrowed. */
    enum err (*wait)(void *arg, size_t size);
    void *arg;
    uint8_t *window;       /* Owned. */
    const struct file *of; /* The file whose bytes are in the window; NULL: it is empty. */
    uint64_t offset;       /* Where the window begins in the file. */
    size_t filled;         /* Bytes in the window. */
};

/** *ret_disk is the table to read with. `below` and `paced` are borrowed while it is used.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err paced_disk_init(struct paced_disk *paced, const struct disk *below,
                                    enum err (*wait)(void *arg, size_t size), void *arg,
                                    const struct disk **ret_disk);
void paced_disk_fini(struct paced_disk *paced); /* A zeroed struct is valid. */

#endif
