/*
 * audit_spool.h - the file in which a node keeps the audit entries that no shard has stored yet.
 *
 * It is needed most when the disk is full, so it has a fixed size and is overwritten in place. It
 * has two copies of its content, which are written and synced one after the other. So a torn write,
 * or corruption of one copy, loses nothing that an earlier save has stored.
 *
 * BYTES    See "The audit spool" in docs/internals/formats.md.
 * Thread   One at a time. The functions that take a disk block.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_SPOOL_H
#define NODE_SITE_AUDIT_AUDIT_SPOOL_H

#include "node/site/audit/audit_entry.h"

#define AUDIT_SPOOL_FILE "audit.spool"

enum { AUDIT_SPOOL_COPY_SIZE = 256 * 1024 };

struct disk;

/** The content of the file. A zeroed struct is empty and valid. */
struct audit_spool {
    struct bytes entries; /* Owned: each as audit_entry_put() writes it. */
    uint32_t omitted;     /* The number of entries that did not fit. */
};

/** Add an entry. False: it does not fit, and is counted as omitted. */
bool audit_spool_add(struct audit_spool *spool, const struct audit_entry *entry);

/** Replace the content of the file in `dir`, and create the file if necessary. ERR_NO_MEMORY, and
 * the errors of the disk. */
MUST_CHECK enum err audit_spool_save(const struct audit_spool *spool, const struct disk *disk,
                                     const char *dir);

/** Read the file. ERR_NOT_FOUND: no save has completed; ERR_CORRUPT: neither copy is intact;
 * ERR_NO_MEMORY, and the errors of the disk. */
MUST_CHECK enum err audit_spool_load(const struct disk *disk, const char *dir,
                                     struct audit_spool *ret_spool);

/** Decode one copy, which is untrusted. ERR_NOT_FOUND: it was never written; ERR_CORRUPT,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err audit_spool_decode(struct slice copy, struct audit_spool *ret_spool);

#endif
