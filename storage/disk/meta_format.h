/*
 * meta_format.h - the header of meta.mrc, which nodes write and the offline commands read.
 *
 *     u32 magic | u32 CRC-32C of all that follows | u32 version | u64 last log index | the state
 *
 * A site writes the oldest version that can hold its state, so that it can be rolled back.
 */
#ifndef STORAGE_DISK_META_FORMAT_H
#define STORAGE_DISK_META_FORMAT_H

#define META_FILE  "meta.mrc"
#define META_MAGIC 0x3147524du /* "MRG1" */

enum {
    META_INDEX_AT = 12,
    META_HEADER_SIZE = 20,
    META_FILE_MAX = 512 * 1024 * 1024, /* The limits on its contents keep the file smaller. */
    META_VERSION_1 = 2,                /* At level 1. */
    META_VERSION_2 = 3,                /* At levels 2 to 4. It adds the level. */
    META_VERSION_5 = 4,                /* At level 5. It adds each database's policies. */
    META_VERSION_6 = 5,                /* From level 6. It adds the site map. */
    /* At level 6, after the first continuous query. It adds their list. */
    META_VERSION_ROLLUPS = 6,
    META_VERSION_7 = 7, /* At level 7. It always has that list, and adds the registry of uplinks. */
    META_VERSION_8 = 8, /* At level 8. It adds the documents, after the site map. */
    META_VERSION_9 = 9, /* At level 9. It may have over 1,024 clients. */
    META_VERSION = 10,  /* From level 10. Tokens may have dates. */
};

#endif
