/*
 * catalog_file.h - the runs of a shard's catalog as files, and which of them count.
 *
 *     seal:  new keys --> run, merged with older runs --> SERIES.mrc --> named by the manifest
 *
 * A new run is merged with the runs before it that have less than four times its series, or few
 * series anyway. So each run has at least four times the series of the next one: there are at most
 * thirteen runs, a lookup searches few, and a series is written only a few times in its life. A
 * seal also rewrites the runs from the first one that has a forgotten series, without those.
 *
 * A file never changes. It is named for the id after its range, plus the number of series that the
 * shard had forgotten when it was written. That sum grows with each file.
 *
 * CHECKS    When a file is opened, all of it is read and its checksums are verified. Then it is
 *           mapped.
 * CRASH     Files that the manifest does not name are left over from a crash. The start removes
 *           them.
 * Thread    Any, one at a time. Blocks on the disk.
 */
#ifndef STORAGE_CATALOG_CATALOG_FILE_H
#define STORAGE_CATALOG_CATALOG_FILE_H

#include <stdatomic.h>
#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/catalog/catalog.h"
#include "storage/disk/file.h"

enum {
    CATALOG_FILES_MAX = 16, /* More than the thirteen that there can be. */
    CATALOG_FILE_NAME_SIZE = 25,
    CATALOG_FILE_SMALL = 1 << 10, /* Series: a run of fewer is always merged with the next one. */
    CATALOG_FILE_SMALL_LEVEL_9 = 1 << 16, /* The same for seal commands before level 10. */
    CATALOG_FILE_GROWTH = 4,
    CATALOG_FILE_LONG = 1 << 20, /* Series: writing a run of more takes long, so another job of the
                                    pool may run meanwhile (storage/base/turnstile.h). */
};

#define CATALOG_FILE_SUFFIX ".mrc"

struct catalog_file_info {
    uint32_t first, count; /* The first id of its range, and how many series it has. */
    uint64_t size;         /* Bytes. */
    uint32_t crc;          /* The header's checksum. The header has that of the rest. */
    uint32_t holes;        /* Forgotten ids in its range. */
    uint32_t forgotten;    /* Series that the shard had forgotten when the file was written. */
};

/** The files of a catalog as the manifest names them, oldest first. A plain value. */
struct catalog_files {
    uint32_t count;
    struct catalog_file_info files[CATALOG_FILES_MAX];
    uint32_t forgotten; /* Ids that no file has any more. */
    uint32_t table_end; /* The number of the next new table; 0 unless some ids are forgotten. */
};

/** Series in all of them. */
uint32_t catalog_files_series(const struct catalog_files *files);
/** The id of the next new series. */
uint32_t catalog_files_end(const struct catalog_files *files);
/** Append u32 count, then for each file u32 first, u32 count, u64 size, u32 crc. If any ids are
 * forgotten, each file also has u32 holes, u32 forgotten; and u32 forgotten, u32 table_end
 * follow. */
void catalog_files_encode(const struct catalog_files *files, struct bytes *out);
/** Read what catalog_files_encode() wrote, with or without forgotten ids. ERR_CORRUPT. */
MUST_CHECK enum err catalog_files_decode(struct reader *reader, bool has_forgotten,
                                         struct catalog_files *ret_files);
/** Complete a catalog that has loaded the runs of these files. The errors of catalog_load_end(). */
MUST_CHECK enum err catalog_files_loaded(const struct catalog_files *files,
                                         struct catalog *catalog);

/** The number in a file's name. */
uint64_t catalog_file_number(const struct catalog_file_info *info);
/** The name in the shard's folder, such as "00012345.mrc". */
void catalog_file_name(const struct catalog_file_info *info, char ret_name[CATALOG_FILE_NAME_SIZE]);
/** The same by the number, which may be any. */
void catalog_file_name_of(uint64_t number, char ret_name[CATALOG_FILE_NAME_SIZE]);

/** Verify and map. ERR_CORRUPT names the file; ERR_VERSION, ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_file_open(const struct disk *disk, const char *dir, uint32_t shard,
                                      const struct catalog_file_info *info,
                                      struct catalog_run **ret_run);

/** Verify a file by reading all of it. `path` need not be its usual name. The errors of
 * catalog_file_open(). */
MUST_CHECK enum err catalog_file_verify(const struct disk *disk, const char *path, uint32_t shard,
                                        const struct catalog_file_info *info);

/** Where and how a run is written. All pointers are borrowed. */
struct catalog_file_options {
    const struct disk *disk;
    const char *dir;
    uint32_t shard;
    uint32_t small;            /* CATALOG_FILE_SMALL, or its older value. */
    const atomic_bool *cancel; /* May be NULL. */
};

/**
 * Bring the files up to date with a view: add its new series, and remove its forgotten ones. That
 * takes at most one new file, which is synced, under its name, and opened.
 *
 * files       the files so far, whose runs are `runs`; the new file takes the place of those that
 *             were merged into it. Unchanged on failure
 * ret_change  for catalog_replace(); its run is counted
 * Errors      ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY, ERR_CANCELED, ERR_CORRUPT
 */
MUST_CHECK enum err catalog_file_write(const struct catalog_file_options *options,
                                       const struct catalog_view *view, struct catalog_files *files,
                                       struct catalog_run *const *runs,
                                       struct catalog_change *ret_change);

/** Write all series of a view that has only runs, except for the forgotten ones, as the only file
 * of another folder or shard. `small` is ignored. The errors of catalog_file_write(). */
MUST_CHECK enum err catalog_file_rewrite(const struct catalog_file_options *options,
                                         const struct catalog_view *view,
                                         struct catalog_files *ret_files);

#endif
