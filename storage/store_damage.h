/*
 * store_damage.h - a shard's files one by one, and how damaged ones are replaced.
 *
 *     a scan or merge fails ------.
 *     scrub: store_blame() -------+--> the segment is flagged --> store_check_damage() refuses
 *     store_open() ---------------'             |                 queries that need it
 *                                               v
 *                        store_next_damaged() --> repair --> store_install(): file in place
 *                                                                 |
 *     everything as before <-- store_take_segment(), store_take_run()
 *
 * A damaged file keeps its name until a good one takes its place, so that a restart finds it again.
 * No query leaves out damaged rows: either it does not need the segment, or it is refused.
 *
 * WAITING   Without its catalog a shard can do nothing. store_open_waiting() only reads the
 *           manifest, which tells what files there should be. Such a store applies and answers
 *           nothing. When the files are there, its owner opens it again.
 * Thread    As the headings say. Functions for any thread read the manifest, under the sealer's
 *           lock.
 */
#ifndef STORAGE_STORE_DAMAGE_H
#define STORAGE_STORE_DAMAGE_H

#include "storage/catalog/catalog_file.h"
#include "storage/query/query.h"
#include "storage/segment/segment.h"
#include "storage/store.h"

struct manifest;

enum store_file_kind { STORE_FILE_SEGMENT = 1, STORE_FILE_CATALOG = 2 };

/** A file that the manifest names. If kind, number and hash are the same on two replicas, so are
 * the contents. A segment's size also depends on the build that compressed it. A plain value. */
struct store_file {
    enum store_file_kind kind;
    uint64_t number; /* The segment's; of a catalog file the id after its last series. */
    uint64_t size;   /* Bytes. */
    uint64_t hash;   /* The hash of a segment's contents, or of a catalog file's header. */
    struct segment_info segment;  /* For STORE_FILE_SEGMENT. */
    struct catalog_file_info run; /* For STORE_FILE_CATALOG. */
};

enum { STORE_FILE_NAME_SIZE = SEGMENT_NAME_SIZE };

/** Whether two files have the same name and contents. */
bool store_file_is(const struct store_file *a, const struct store_file *b);
/** The same segment, compressed to another size. */
void store_file_resize(struct store_file *file, uint64_t size);
/** The name in the shard's folder, such as "00000017.mrs". */
void store_file_name(const struct store_file *file, char ret_name[STORE_FILE_NAME_SIZE]);
struct manifest;
/** Give the manifest's segments their full names (SEGMENT_NAME_WRAP). Call it before removing
 * unlisted files from `dir`. It can be repeated after a crash. Errors: those of the disk. */
MUST_CHECK enum err store_rename_wrapped(const struct disk *disk, const char *dir,
                                         const struct manifest *manifest);

/** As store_open(), for a shard whose catalog cannot be read: WAITING, above. The same errors. */
MUST_CHECK enum err store_open_waiting(const struct store_options *options,
                                       struct store **ret_store);

/* ---- Any thread ---------------------------------------------------------------------------- */

/** All files that the manifest names now, catalog first. free() the array. ERR_NO_MEMORY. */
MUST_CHECK enum err store_files(struct store *store, struct store_file **ret_files,
                                uint32_t *ret_count);
/** List the files that a manifest of another node names, as store_files() does. */
MUST_CHECK enum err store_files_of(const struct manifest *manifest, struct store_file **ret_files,
                                   uint32_t *ret_count);
/** Append the encoded manifest to `out`, and tell its sealed index. ERR_NO_MEMORY. */
MUST_CHECK enum err store_manifest(struct store *store, struct bytes *out, uint64_t *ret_index);
/** Whether the manifest names the file now, with this size. */
bool store_has_file(struct store *store, const struct store_file *file);
/** The shard's folder. */
const char *store_dir(const struct store *store);

/**
 * Verify a file at `path`: that it is the expected one, every checksum, the hash.
 *
 * disk     to read with: that of the store, or a paced one
 * Errors   ERR_CORRUPT names it, and where; ERR_IO, ERR_VERSION, ERR_NO_MEMORY
 */
MUST_CHECK enum err store_verify_file(const struct disk *disk, const char *path, uint32_t shard,
                                      const struct store_file *file);

/** As store_verify_file(), but a segment may have any size. If it is good, `file` gets that. */
MUST_CHECK enum err store_verify_contents(const struct disk *disk, const char *path, uint32_t shard,
                                          struct store_file *file);
/** Save the manifest with the new size of a segment, whose good file is in place. After a crash in
 * between the file counts as damaged until its contents are verified. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err store_note_size(struct store *store, const struct store_file *file);

/** Rename a good file, written and synced as `path` in the shard's folder, to its real name.
 * ERR_NOT_FOUND: the manifest neither names it nor has it ordered, so it was removed; ERR_IO. */
MUST_CHECK enum err store_install(struct store *store, const struct store_file *file,
                                  const char *path);

/** What the manifest says of a segment, for another node that has not made it yet. `rows` is 0 if
 * it was made and has none. ERR_NOT_FOUND: the manifest does not name it. */
MUST_CHECK enum err store_facts(struct store *store, uint64_t number,
                                struct segment_info *ret_info);
/** The numbers of ordered segments that a segment becomes a part of, the highest first. free() the
 * array. ERR_NO_MEMORY. */
MUST_CHECK enum err store_outputs(struct store *store, uint64_t number, uint64_t **ret_numbers,
                                  uint32_t *ret_count);

/** Check both copies of the manifest on the disk, and write them again if one is damaged.
 * ERR_CORRUPT: one was, and is mended; ERR_IO, ERR_DISK_FULL: it could not be mended. */
MUST_CHECK enum err store_check_manifest(struct store *store, const struct disk *disk);

/* ---- The worker ---------------------------------------------------------------------------- */

/** The store was opened without its catalog: WAITING, above. */
bool store_is_waiting(const struct store *store);
/** The catalog is missing or damaged: nothing can be looked up, and nothing may be applied. */
bool store_lacks_catalog(const struct store *store);
/** Refuse a query that needs a damaged file: ERR_CORRUPT names it. */
MUST_CHECK enum err store_check_damage(const struct store *store, const struct query *query);
/** The next damaged segment that has rows to keep. *at is 0 at first. False: there are no more. */
bool store_next_damaged(const struct store *store, uint32_t *at, struct store_file *ret_file);
/** Flag a file as damaged. */
void store_blame(struct store *store, const struct store_file *file);
/** All files of the catalog are good again. */
void store_catalog_mended(struct store *store);

/** Use a good segment in place of the damaged one; takes over the reference. False: the store has
 * no such segment any more. */
bool store_take_segment(struct store *store, struct segment *segment);
/** Use a good catalog file in place of the damaged one. ERR_BUSY: a seal is out, try again;
 * ERR_NOT_FOUND: the store has no such file any more; ERR_NO_MEMORY; ERR_CORRUPT: known keys got
 * new ids while the file was damaged, so the store has to be opened again, from the last seal
 * on. */
MUST_CHECK enum err store_take_run(struct store *store, struct catalog_run *run);

#endif
