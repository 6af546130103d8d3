/*
 * payload_history.h - reads from the store what payload_ties.h needs to know about a series.
 *
 *     payload_history_new() --> run a query --> payload_history_add() ... --> payload_history_end()
 *                                   ^                                              | ERR_END
 *                                   '----------------------------------------------'
 *
 * The first query reads all rows from the earliest time that the message needs, up to a limit.
 * Usually there are none, and the series then needs no further reads. If the limit cuts off the row
 * that is being placed, a second query reads only its millisecond.
 *
 * If the source watches for other writers, the first query begins five minutes earlier, to find
 * rows of other nodes. A review of a watched series is one such query, and a guess skips it.
 *
 * Memory  About 300 bytes, the series key, and up to 256 KiB for the values.
 * Thread  One at a time.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_HISTORY_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_HISTORY_H

#include "client/common/payload/payload_ties.h"
#include "storage/query/columns.h"
#include "storage/query/query.h"

/** A row of the message that was just decoded, as payload_row() has given it. */
struct payload_history_row {
    const struct payload *payload;
    uint32_t at;
    struct slice database;
    int64_t arrival_ns;
    struct line *line;
};

struct payload_history {
    uint64_t key_hash;            /* The hash of the series key, for key_shard(). */
    bool is_forgotten;            /* The caller should let its writes in flight finish first. */
    struct payload_history *next; /* Owned: see payload_history_look_ahead(). */
    struct bytes cells;           /* Owned: what has been read. */

    /* The rest is private to this folder. */
    bool is_review;
    struct payload_ties_rival rival; /* Zeroed: the series is not to be watched. */
    int64_t from_ns; /* All cells are needed from this time on. The query may begin earlier. */
    struct payload_ties_source source;
    uint64_t series;
    int64_t needed_ns;
    int64_t cut_ns; /* The time of the first row that did not fit; INT64_MAX if all did. */
    int64_t last_ns;
    int64_t arrival_ns;
    uint64_t tags_hash; /* As payload_history_tags_hash() gives it for a row of the series. */
    uint32_t size;      /* The bytes of this allocation, which ends with the strings. */
    /* The parts of the query. A whole `struct query` would be ten times as large. */
    int64_t query_from_ns, query_to_ns;
    const char *database, *table;
    uint32_t where_count;
    struct query_match where[];
};

/** Begin to read for a row that payload_ties_place() has not placed. NULL: there is no memory. */
struct payload_history *payload_history_new(const struct payload_ties_source *source,
                                            const struct payload_history_row *row,
                                            enum payload_ties_verdict verdict);
/** Chain the histories of up to 255 further series that the message needs, so that they can be read
 * together. This overwrites the line. */
void payload_history_look_ahead(struct payload_history *history,
                                const struct payload_history_row *row);
/** The memory of a chain. */
size_t payload_history_bytes(const struct payload_history *history);
/** Free a chain. NULL is allowed. */
void payload_history_free(struct payload_history *history);

/** Do not begin to watch the series, which saves reading its last five minutes. */
void payload_history_unwatch(struct payload_history *history);
/** Get the query, which borrows from the history. The caller gives it a limit, or makes it a page
 * of the series' shard. */
void payload_history_query(const struct payload_history *history, struct query *ret_query);

/** A hash of a name and a value. */
uint64_t payload_history_hash(const char *name, struct slice value);
/** A hash of the tags in a row of a result, which identifies its series within the table. */
uint64_t payload_history_tags_hash(const struct columns *columns, uint32_t row);
/** The text in a row of a column of strings; empty if it has none. Borrowed. */
struct slice payload_history_text(const struct column *column, uint32_t row);
/** The cell of a field that is present in a row. */
struct payload_ties_cell payload_history_cell(const struct column *column, uint32_t row,
                                              int64_t time_ns);

/** Add a batch of the query's result. */
void payload_history_add(struct payload_history *history, const struct columns *columns);
/** Add the rows from `first` to before `end`, which are of this series. The first column is the
 * time. Rows before the history's own query are skipped. */
void payload_history_add_rows(struct payload_history *history, const struct columns *columns,
                              uint32_t first, uint32_t end);
/** Discard what was added, so that the query can run again. */
void payload_history_rewind(struct payload_history *history);

/**
 * Pass the query's result on to payload_ties.h.
 *
 * is_whole  False: it may have stopped early, at a limit or at the end of a page.
 * Errors    ERR_END: run the query again, which has changed; ERR_NO_MEMORY.
 */
MUST_CHECK enum err payload_history_end(struct payload_history *history, bool is_whole);

/** How often this process has found a series to be shared with another node. */
uint64_t payload_history_shared_count(void);

/** The store cannot be read. If the row's timestamp may be taken, assume that it is, which keeps
 * both rows but may store one twice. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err payload_history_guess(struct payload_history *history);

/** Whether the error of a query shows that its series is empty. A node refuses a condition on a tag
 * that no series has yet as invalid, if the table has a field or a similar tag of that name. */
static inline bool payload_history_finds_none(enum err err)
{
    return err == ERR_NOT_FOUND || err == ERR_INVALID;
}

/** Run a query and wait for it. After an error that does not show an empty series,
 * payload_history_guess() applies. The caller keeps the columns until the next call. */
typedef enum err (*payload_history_read_fn)(void *ctx, const struct query *query,
                                            const struct columns **ret_columns);

/** Place a row, for a caller that may block. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err payload_history_place(struct payload_ties_source *source,
                                          const struct payload_history_row *row,
                                          payload_history_read_fn read, void *ctx);

#endif
