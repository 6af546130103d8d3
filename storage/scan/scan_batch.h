/*
 * scan_batch.h - the rows that leave a scan, as columns of about 1 MiB.
 *
 * A batch has the time, then tags, then fields. It starts with all tags and fields known so far,
 * and with the tags of the next thousand series. A new field is appended. A new tag starts a new
 * batch, since tags are before fields. Values are packed (columns.h) while a batch is built.
 *
 * SPARSE   A scan meets the fields of all series that share a chunk with the selected ones. Once a
 *          page has met over 64, or another query more than a result can have, a batch gets only
 *          the fields that its rows have. An empty cell of such a page counts one byte instead of
 *          nine, unless its reader has limited the size of the decoded columns.
 * WIDE     Readers of pages do not know the fields in advance, and must not get stuck. Their batch
 *          ends when its columns are full. If a single row has too many fields, consecutive batches
 *          have the same rows with a share of them.
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_BATCH_H
#define STORAGE_SCAN_SCAN_BATCH_H

#include "storage/scan/scan_collect.h"

enum { SCAN_BATCH_BYTES = 1 << 20 }; /* A batch is handed out once it has this many bytes. */

struct scan_batch_pick;

struct scan_batch {
    const struct scan_decode *decode; /* Borrowed. */
    scan_batch_cb take;
    void *arg;
    uint64_t rows_left;      /* Rows until the query's limit is reached. */
    uint64_t bytes_left;     /* Bytes until the limits' result_bytes are reached. */
    uint64_t page_left;      /* Bytes until the query's page is full. */
    struct query_place next; /* Where the next page starts, if this one is full. */

    struct columns columns; /* Kept from batch to batch, so that its memory is touched once. */
    size_t size;            /* Bytes of the rows in `columns`. */
    bool shared;            /* A name has a NUL, so two may share a column (shown_name.h). */
    bool begun; /* `columns` has the tags and fields of the batch that is being built. */

    struct block_arena arena; /* The memory of `tags`. */
    struct key_map tags;      /* Name -> number: tag N is column 1 + N. */
    uint32_t tag_columns;     /* How many of the tags have a column in the batch. */
    uint32_t *field_at;       /* Owned: column of the scan -> column here, or SCAN_COLUMN_NONE. */
    uint32_t field_capacity;
    struct scan_batch_pick *picks; /* Owned: the fields of the chunk that is being added. */
    uint32_t pick_capacity;

    /* The current series. */
    uint32_t id;
    struct key_parts parts;
    char key[CATALOG_KEY_ROOM]; /* `parts` borrows from it, or from the catalog's memory. */
    uint32_t tag_numbers[TAG_COUNT_MAX];
    /** The values of the series' tags, as in `columns`. Valid with `has_tags`. */
    uint64_t tag_bits[TAG_COUNT_MAX];
    bool has_tags; /* The batch has the texts of the series' tags. */
};

void scan_batch_init(struct scan_batch *batch, const struct scan_decode *decode, scan_batch_cb take,
                     void *arg);
void scan_batch_fini(struct scan_batch *batch);

/**
 * Add rows of one series. Rows without any value are left out. The arguments are those of
 * scan_merge_cb; `batch` is a struct scan_batch.
 *
 * Errors  ERR_END: the query's limit is reached, or its page is full; ERR_LIMIT: result_bytes, or
 *         too many columns; ERR_NO_MEMORY; those of the callback
 */
MUST_CHECK enum err scan_batch_add(void *batch, uint32_t id, const struct scan_chunk *chunk,
                                   uint32_t start, uint32_t rows);

/** Hand out the rows that are left. */
MUST_CHECK enum err scan_batch_flush(struct scan_batch *batch);

#endif
