/*
 * catalog_writer.h - write a run (catalog_run.h), into a file or into memory, front to back.
 *
 *     catalog_writer_holes         for version 4; then, if it has holes, catalog_writer_id ...
 *     for each name, ascending:    catalog_writer_name, catalog_writer_value ..., (ascending)
 *     catalog_writer_table ...     ascending numbers
 *     catalog_writer_shape ...
 *     catalog_writer_series ...    exactly `count`
 *     catalog_writer_finish
 *
 * MEMORY   6 bytes a series for the hash table, and a window of the file; or the whole run, if it
 *          is written into memory.
 * ERRORS   The first error is kept: calls after it do nothing, and catalog_writer_finish() returns
 *          it.
 * Thread   One at a time.
 */
#ifndef STORAGE_CATALOG_CATALOG_WRITER_H
#define STORAGE_CATALOG_CATALOG_WRITER_H

#include "storage/base/bytes.h"
#include "storage/catalog/catalog_run.h"

struct catalog_writer;

/** A run of `count` series, whose first id is `first`. `file`, of `disk`, is written from offset 0;
 * NULL: into memory. Both borrowed. ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_writer_new(const struct disk *disk, struct file *file, uint32_t shard,
                                       uint32_t first, uint32_t count,
                                       struct catalog_writer **ret_writer);
void catalog_writer_free(struct catalog_writer *writer); /* NULL is allowed. */

/** Write version 4, with a range of ids that is `holes` longer than the run's count. */
void catalog_writer_holes(struct catalog_writer *writer, uint32_t holes);
/** Add the id of the next series. They ascend. */
void catalog_writer_id(struct catalog_writer *writer, uint32_t id);

/** Start the next name, which gets at most `values_max` values: long lists are front-coded. */
void catalog_writer_name(struct catalog_writer *writer, struct slice name, uint64_t values_max);
/** Add the next value of the name. Their ranks are 0, 1, 2, ... */
void catalog_writer_value(struct catalog_writer *writer, struct slice value);

/** Add a table. The run will have `series` series of it. Version 3 omits `database`. */
void catalog_writer_table(struct catalog_writer *writer, uint32_t number, struct slice key,
                          uint32_t series, uint32_t database);
/** Add a shape: a table and the names of its tags, by their positions in the order of writing. */
void catalog_writer_shape(struct catalog_writer *writer, uint32_t table, const uint32_t *names,
                          uint32_t count);

/** Add a series: the position of its shape, the ranks of its tags' values, the hash of its key. */
void catalog_writer_series(struct catalog_writer *writer, uint32_t shape, const uint32_t *ranks,
                           uint32_t tags, uint64_t hash);

/**
 * Write the rest of the run. The file is not synced.
 *
 * ret_header  the run's header
 * ret_bytes   of a run in memory: its bytes, malloc'ed and owned by the caller; of a file: NULL
 * Errors      ERR_NO_MEMORY, those of writing; ERR_LIMIT: over 4 GiB of values of one name
 */
MUST_CHECK enum err catalog_writer_finish(struct catalog_writer *writer,
                                          struct catalog_run_header *ret_header,
                                          uint8_t **ret_bytes);

#endif
